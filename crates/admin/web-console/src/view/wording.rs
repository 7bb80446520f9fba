//! The title and the text of a problem, built from its data. They name no command, because a page has buttons. The output of agents
//! and the daemon's own sentences go into the details.

use hafen_api::{
    Absence, Advice, FailedOperation, FenceOutcome, FenceRecord, HostReport, LEFT_RUNNING, NodeState,
    OperationName, ProofLevel,
};
use hafen_operations::{ClusterSnapshot, Problem, ProblemSource, Urgency};
use hafen_scheduler::{Leftover, LeftoverKind, readable};

/// More resources than this are counted in a sentence, instead of named.
const NAMED_MAXIMUM: usize = 4;
/// A longer reason of an agent is shown only in the details.
const REASON_BYTES_MAXIMUM: usize = 160;
/// A longer sentence of the daemon is split into a title and a text at its first colon.
const TITLE_BYTES_MAXIMUM: usize = 60;
/// Pacemaker's `op-status` of an operation that has timed out.
const TIMED_OUT: i32 = 2;

/// A problem in words.
#[derive(Debug, Default)]
pub(super) struct Wording {
    pub(super) title: String,
    pub(super) sentences: Vec<String>,
    pub(super) details: Vec<String>,
}

impl Wording {
    fn new(title: impl Into<String>) -> Self {
        Self { title: title.into(), ..Self::default() }
    }

    fn and(mut self, sentence: impl Into<String>) -> Self {
        let sentence: String = sentence.into();
        let sentence = sentence.trim().trim_end_matches('.');
        self.sentences.extend((!sentence.is_empty()).then(|| format!("{sentence}.")));
        self
    }

    /// Adds sentences that were written for a terminal. Those with a command go into the details.
    fn and_plain(mut self, text: &str) -> Self {
        for sentence in text.split(". ") {
            match sentence.contains('`') {
                true => self.details.push(sentence.to_owned()),
                false => self = self.and(sentence),
            }
        }
        self
    }

    /// Splits a text that exists only as sentences.
    fn of_plain(text: &str) -> Self {
        let (first, rest) = text.split_once(". ").unwrap_or((text, ""));
        let is_long = first.len() > TITLE_BYTES_MAXIMUM || first.contains('`');
        let (title, tail) = first.split_once(": ").filter(|_| is_long).unwrap_or((first, ""));
        Self::new(title).and_plain(tail).and_plain(rest)
    }
}

/// Joins names as in a sentence, or counts them if they are many.
pub(super) fn listed(names: &[impl AsRef<str>], plural: &str) -> String {
    let names: Vec<&str> = names.iter().map(AsRef::as_ref).collect();
    match names.split_last() {
        _ if names.len() > NAMED_MAXIMUM => format!("{} {plural}", names.len()),
        Some((last, others)) if !others.is_empty() => format!("{} and {last}", others.join(", ")),
        _ => names.concat(),
    }
}

/// The data that problems are worded from.
pub(super) struct Situation<'a> {
    pub(super) snapshot: &'a ClusterSnapshot,
    pub(super) moment: &'a dyn Fn(u64) -> String,
}

impl Situation<'_> {
    /// Words a problem. For a lost host, `attempts` are the fencings since the loss, and `needs_person` says whether one of them
    /// waits for a person.
    pub(super) fn word(&self, problem: &Problem, attempts: &[&FenceRecord], needs_person: bool) -> Wording {
        let host = self.snapshot.nodes().find(|host| problem.host.as_ref() == Some(&host.name));
        let resource = problem.resource.as_deref().unwrap_or_default();
        match (&problem.source, problem.kind, host) {
            (ProblemSource::Failures(failures), ..) => failed(problem, failures),
            (ProblemSource::Leftover(leftover), ..) => left_over(leftover, self.snapshot.seen_at),
            (ProblemSource::Task { .. }, ..) => Wording::new(&problem.cause).and_plain(&problem.why),
            (_, "host-lost", Some(host)) if host.state == NodeState::DaemonLost => daemon_lost(host),
            (_, "host-lost", Some(host)) => self.lost(problem, host, attempts, needs_person),
            (_, "host", Some(host)) if host.absence.is_some() => absent(host),
            (_, "no-quorum" | "cut-off", _) => self.isolated(problem),
            (_, "no-coordinator", _) => {
                Wording::new("The hosts are electing a coordinator").and("No VM starts until one is elected")
            }
            (_, "runs-twice", _) if problem.act.is_some() => Wording::new(&problem.cause)
                .and(&problem.why)
                .and(format!("Check the disks of {resource} before you acknowledge this alarm")),
            (_, "fencing", _) => self.fencing(problem),
            (_, "blocked", _) => Wording::new(&problem.cause)
                .and(format!("Make sure that {resource} is stopped there, then clear its failures")),
            (_, "not-running" | "waits", _) => match problem.holds_up.len() {
                0 => Wording::new(format!("{resource} is not running")).and_plain(&problem.why),
                count => Wording::new(format!("{count} resources are not running")).and_plain(&problem.why),
            },
            (_, "not-protected", _) => Wording::of_plain(&problem.why).and_plain(&problem.fix),
            _ => Wording::of_plain(&problem.cause).and_plain(&problem.why).and_plain(&problem.fix),
        }
    }

    /// Names the VMs among some resources.
    fn vms(&self, resources: &[String]) -> Vec<&str> {
        let vms = self.snapshot.status.resources.iter().filter(|one| one.virtual_machine);
        vms.filter(|one| resources.contains(&one.id)).map(|one| one.id.as_str()).collect()
    }

    fn lost(
        &self,
        problem: &Problem,
        host: &HostReport,
        attempts: &[&FenceRecord],
        needs_person: bool,
    ) -> Wording {
        let (name, status) = (&host.name, &self.snapshot.status);
        let count = |outcome| attempts.iter().filter(|one| one.outcome == outcome).count();
        let gap = status.protection.iter().find(|gap| gap.host.as_ref() == Some(name));
        let is_pending = count(FenceOutcome::Pending) > 0;
        let trouble = match count(FenceOutcome::Failed) {
            _ if count(FenceOutcome::TooWeak) > 0 => {
                ", and its fence device cannot prove that it is off".to_owned()
            }
            0 if gap.is_some() && !is_pending => ", and cannot be fenced".to_owned(),
            0 => String::new(),
            1 => ", and fencing failed".to_owned(),
            times => format!(", and fencing failed {times} times"),
        };
        let mut wording = Wording::new(format!("{name} is not responding{trouble}"));
        if trouble.is_empty() && is_pending && !needs_person {
            wording = wording.and("Fencing is in progress");
        }
        let last_seen: Vec<String> = self.snapshot.lost_with(name).map(|one| one.id.clone()).collect();
        let vms = self.vms(&last_seen);
        if !vms.is_empty() {
            let vms = listed(&vms, "VMs");
            wording = wording.and(format!(
                "{vms} may still be running there, and cannot restart until {name} is confirmed off"
            ));
        }
        if status.advice.contains(&Advice::Restart { host: name.clone() }) {
            wording = wording.and(format!(
                "Corosync still sees {name}, so it is on. Start Hafen on it, or restart the host"
            ));
        } else if needs_person {
            wording = wording.and(format!("Switch {name} off, then confirm that it is off"));
        }
        wording.details.extend([problem.why.clone()].into_iter().chain(gap.map(|gap| gap.what.clone())));
        wording
    }

    fn isolated(&self, problem: &Problem) -> Wording {
        let (status, own) = (&self.snapshot.status, &self.snapshot.status.host);
        let unseen =
            status.hosts.iter().filter(|host| matches!(host.state, NodeState::Unclean | NodeState::Offline));
        let unseen: Vec<&str> = unseen.map(|host| host.name.as_str()).collect();
        let mut wording = match unseen.is_empty() || status.bus_lost.is_some() {
            true => Wording::new(format!("{own} has no contact with a majority of the hosts")),
            false => Wording::new(format!("{own} cannot reach {}", listed(&unseen, "hosts"))),
        };
        wording = wording.and("The other hosts and their VMs may still be running");
        if let Some(seconds) = status.stops_in_seconds {
            wording = wording.and(format!("Without quorum, {own} stops its own VMs in {seconds} s"));
        }
        if status.advice.contains(&Advice::LookAtNetwork) {
            wording = wording.and(format!("Check the network of {own} first"));
        }
        wording.details.extend(status.bus_lost.as_ref().map(|_| problem.why.clone()));
        wording
    }

    /// Words a fencing of a host that is not lost.
    fn fencing(&self, problem: &Problem) -> Wording {
        let name = problem.host.as_deref().unwrap_or_default();
        match self.snapshot.fencings.iter().rfind(|one| one.target == name).map(|one| one.outcome) {
            Some(FenceOutcome::Pending) => Wording::new(format!("{name} is being fenced")),
            Some(FenceOutcome::Failed) => Wording::new(format!("The last fencing of {name} failed")),
            _ => Wording::new(format!("The last fencing of {name} did not prove that it is off")),
        }
    }

    /// Words a successful fencing.
    pub(super) fn fenced(&self, record: &FenceRecord) -> Wording {
        let (name, time) = (&record.target, (self.moment)(record.ended_ms.unwrap_or(record.began_ms)));
        let wording = match record.proof {
            Some(ProofLevel::Human) => Wording::new(format!("{name} was confirmed off at {time}")),
            Some(ProofLevel::OffVerified) => {
                Wording::new(format!("{name} was fenced at {time}")).and("Power-off confirmed")
            }
            _ => Wording::new(format!("{name} was fenced at {time}")),
        };
        match self.snapshot.nodes().find(|host| host.name == *name) {
            Some(host) if host.is_member() => wording.and(format!("{name} has rejoined")),
            Some(_) => wording.and(format!("{name} has not rejoined")),
            None => wording,
        }
    }
}

pub(super) fn failed_device(device: &str, target: &str) -> Wording {
    Wording::new(format!("Fence device \"{device}\" failed on its last use"))
        .and(format!("It could not fence {target}. Repair the device, then test it"))
}

fn daemon_lost(host: &HostReport) -> Wording {
    let name = &host.name;
    let mut wording = Wording::new(format!("Hafen on {name} is not responding"))
        .and(format!("The VMs on {name} may still be running, but are not monitored"));
    if host.attributes.contains_key(LEFT_RUNNING) {
        wording = wording.and(format!("Hafen was stopped there. Start it on {name} again"));
    }
    wording.details.push(host.reason.clone());
    wording
}

fn absent(host: &HostReport) -> Wording {
    let name = &host.name;
    let wording = match host.absence {
        Some(Absence::ShutDown) => Wording::new(format!("{name} has left the cluster")),
        Some(Absence::Unseen) => Wording::new(format!("{name} has not been seen since the cluster started")),
        _ => Wording::new(format!("{name} is offline")),
    };
    wording.and(format!("Start {name}, or check its network. The host rejoins by itself"))
}

fn left_over(leftover: &Leftover, now: u64) -> Wording {
    let Leftover { id, resource, host, .. } = leftover;
    if leftover.has_ended(i64::try_from(now).unwrap_or(i64::MAX)) {
        return Wording::new(format!("A placement rule for {resource} has expired"))
            .and(format!("The rule {id} has no effect"));
    }
    let title = match leftover.kind {
        LeftoverKind::Prefer => format!("{resource} is pinned to {host}"),
        LeftoverKind::Ban => format!("{resource} is banned from {host}"),
    };
    let end = leftover.until.as_ref().map_or_else(|| "it is removed".to_owned(), Clone::clone);
    Wording::new(title).and(format!("The rule {id} applies until {end}"))
}

fn failed(problem: &Problem, failures: &[FailedOperation]) -> Wording {
    let Some(first) = failures.first() else { return Wording::new(&problem.cause) };
    let hosts: Vec<&str> = failures.iter().map(|one| one.host.as_str()).collect();
    let (name, hosts) = (problem.resource.as_ref().unwrap_or(&first.resource), listed(&hosts, "hosts"));
    let title = match (&first.task, first.interval_ms) {
        (OperationName::Monitor, 0) => format!("Could not probe {name} on {hosts}"),
        (OperationName::Monitor | OperationName::ReportedFailure, _) => format!("{name} failed on {hosts}"),
        (task, _) if task.belongs_to_migration() => format!("The migration of {name} failed on {hosts}"),
        (task, _) => format!("Could not {} {name} on {hosts}", task.as_str()),
    };
    let is_readable = first.reason.len() <= REASON_BYTES_MAXIMUM && first.reason.matches(": ").count() <= 1;
    let cause = match (first.op_status, first.rc) {
        (TIMED_OUT, _) => format!("The operation timed out after {}", readable(first.took_ms)),
        _ if is_readable && !first.reason.is_empty() => first.reason.clone(),
        (0, 2 | 6) => "A setting is invalid, or names something that was not found".to_owned(),
        (0, 4) => "A permission is missing".to_owned(),
        (0, 5) => "A program or file that it needs was not found".to_owned(),
        (0, 7) => format!("{name} stopped unexpectedly"),
        _ => "The agent reported an error".to_owned(),
    };
    let mut wording = Wording::new(title).and(cause);
    if problem.urgency == Urgency::Leftover {
        wording = wording.and("The failure stays on record until it is cleared");
    }
    wording.details.push(problem.why.clone());
    wording
}
