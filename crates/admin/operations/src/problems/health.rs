//! Problems for storage and bridges that a host has lost, and for guests that have failed.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use hafen_analysis::explain::Explanation;
use hafen_api::health::guest::{self, GuestFault, GuestTrouble, Verdict};
use hafen_api::health::{BridgeFault, BridgeState, Obstacle, Response, StorageFault, StorageState};
use hafen_api::{NodeState, StatusReport};
use hafen_fix::{Fix, Hint};

use super::{Problem, Urgency, names};
use crate::{Condition, guest_health};

/// The kinds of these problems.
pub const STORAGE_LOST: &str = "storage-lost";
pub const NETWORK_LOST: &str = "network-lost";
pub const GUEST_FAILED: &str = "guest-failed";

/// The reason why a VM does not work although it is active.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Impairment {
    Storage,
    Network,
    Guest(GuestFault),
}

impl Impairment {
    /// Returns the word for programs.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Storage => "storage",
            Self::Network => "network",
            Self::Guest(fault) => fault.as_str(),
        }
    }

    /// Returns the words that stand for the VM's state.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Self::Storage => "no storage",
            Self::Network => "no network",
            Self::Guest(GuestFault::Panic) => "crashed",
            Self::Guest(_) => "not responding",
        }
    }
}

impl serde::Serialize for Impairment {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.as_str())
    }
}

/// Returns the VMs that are active and do not work, each with the most basic reason.
#[must_use]
pub fn impaired_vms(status: &StatusReport) -> BTreeMap<String, Impairment> {
    let mut all = BTreeMap::new();
    for fault in status.health.bridge_faults.iter().filter(|fault| is_certain(fault)) {
        all.extend(fault.vms.iter().map(|vm| (vm.clone(), Impairment::Network)));
    }
    for (vm, state) in guest_health::states(status) {
        let trouble = state.trouble.filter(|trouble| !guest_may_work(trouble));
        all.extend(trouble.map(|trouble| (vm, Impairment::Guest(trouble.fault))));
    }
    for fault in &status.health.storage_faults {
        all.extend(fault.vms.iter().map(|vm| (vm.clone(), Impairment::Storage)));
    }
    all
}

/// Whether the VMs on a bridge are known to be cut off. If no host hears another, a switch may only filter the probes.
fn is_certain(fault: &BridgeFault) -> bool {
    fault.state.is_fault() && !(fault.state == BridgeState::Isolated && fault.response == Response::Common)
}

fn guest_may_work(trouble: &GuestTrouble) -> bool {
    use guest::Obstacle::{Active, NeverPassed, Resumed, UnknownActivity, UnknownNetwork};
    matches!(
        trouble.verdict,
        Verdict::Leave(Active | NeverPassed | Resumed | UnknownActivity | UnknownNetwork)
    )
}

/// Returns the problems of all hosts, or of one. `now` is in seconds since the Unix epoch.
#[must_use]
pub fn health_problems(status: &StatusReport, now: u64, only: Option<&str>) -> Vec<Problem> {
    // What a host in standby lacks matters to no VM, and may be due to work on it.
    let is_shown = |host: &str, vms: &[String]| {
        let takes_vms = status.hosts.iter().any(|one| one.name == host && one.state == NodeState::Online);
        only.is_none_or(|only| only == host) && (takes_vms || !vms.is_empty())
    };
    let storage = status.health.storage_faults.iter().filter(|fault| is_shown(&fault.host, &fault.vms));
    let bridges = status.health.bridge_faults.iter().filter(|fault| is_shown(&fault.host, &fault.vms));
    let rows = merged(storage.map(Row::of_storage).chain(bridges.map(Row::of_bridge)).collect());
    let guests = guest_health::states(status)
        .into_iter()
        .filter(|(_, state)| only.is_none_or(|only| only == state.host));
    let guests = guests.filter_map(|(vm, state)| of_guest(&vm, &state.host, state.trouble.as_ref()?));
    rows.iter().map(|row| row.problem(now)).chain(guests).collect()
}

/// Adds the faults of storage, bridges and guests to an explanation. The scheduler does not know them.
pub fn explain_faults(explanation: &mut Explanation, status: &StatusReport) {
    let impaired = impaired_vms(status);
    for part in &mut explanation.parts {
        let (vm, [host]) = (&part.resource, &part.running_on[..]) else { continue };
        let Some(&impairment) = impaired.get(vm) else { continue };
        if impairment == Impairment::Storage {
            // The simulations keep the VM held on its host, although that ends with the fault or a fencing.
            explanation.counterfactuals.clear();
            explanation.complete = true;
        }
        if part.planned_on.as_ref() == Some(host) {
            let state = match impairment {
                Impairment::Guest(fault) => fault.text().to_owned(),
                _ => format!("has {}", impairment.label()),
            };
            part.headline = format!("{vm} is on {host}, but {state}.");
        }
        let problems = health_problems(status, 0, Some(host.as_str()));
        let its =
            problems.iter().filter(|one| one.resource.as_ref() == Some(vm) || one.holds_up.contains(vm));
        let sentences: Vec<String> = its.map(|one| format!("Fault: {}.", one.text_with_fix())).collect();
        part.because = [sentences, std::mem::take(&mut part.because)].concat();
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Symptom {
    Storage(StorageState),
    Bridge(BridgeState),
}

/// Faults that share a problem.
struct Row<'s> {
    symptom: Symptom,
    response: &'s Response,
    hosts: BTreeSet<&'s str>,
    /// The pools, disks or bridges.
    subjects: BTreeSet<&'s str>,
    vms: BTreeSet<&'s str>,
    details: BTreeSet<&'s str>,
    for_seconds: u64,
    is_certain: bool,
}

/// Merges the faults of each host that differ only in their subject, and then those on which no host acts.
fn merged(rows: Vec<Row<'_>>) -> Vec<Row<'_>> {
    let by_host = merged_if(rows, |one, other| one.hosts == other.hosts);
    merged_if(by_host, |one, other| {
        one.subjects == other.subjects && matches!(one.response, Response::Common | Response::Avoided)
    })
}

fn merged_if<'s>(rows: Vec<Row<'s>>, belong_together: fn(&Row<'s>, &Row<'s>) -> bool) -> Vec<Row<'s>> {
    let mut all: Vec<Row<'s>> = Vec::new();
    for row in rows {
        let is_alike = |known: &&mut Row<'s>| {
            let both_wait =
                [known.response, row.response].iter().all(|one| matches!(one, Response::Waiting { .. }));
            known.symptom == row.symptom
                && (both_wait || known.response == row.response)
                && belong_together(known, &row)
        };
        let Some(known) = all.iter_mut().find(is_alike) else {
            all.push(row);
            continue;
        };
        known.for_seconds = known.for_seconds.max(row.for_seconds);
        known.hosts.extend(row.hosts);
        known.subjects.extend(row.subjects);
        known.vms.extend(row.vms);
        known.details.extend(row.details);
    }
    all
}

fn listed(set: &BTreeSet<&str>) -> String {
    names(&Vec::from_iter(set))
}

impl<'s> Row<'s> {
    fn of_storage(fault: &'s StorageFault) -> Self {
        Self {
            symptom: Symptom::Storage(fault.state),
            response: &fault.response,
            hosts: [fault.host.as_str()].into(),
            subjects: [fault.storage.as_str()].into(),
            vms: fault.vms.iter().map(String::as_str).collect(),
            details: Some(fault.detail.as_str()).into_iter().filter(|detail| !detail.is_empty()).collect(),
            for_seconds: fault.for_seconds,
            is_certain: true,
        }
    }

    fn of_bridge(fault: &'s BridgeFault) -> Self {
        Self {
            symptom: Symptom::Bridge(fault.state),
            response: &fault.response,
            hosts: [fault.host.as_str()].into(),
            subjects: [fault.bridge.as_str()].into(),
            vms: fault.vms.iter().map(String::as_str).collect(),
            details: BTreeSet::new(),
            for_seconds: fault.for_seconds,
            is_certain: is_certain(fault),
        }
    }

    fn is_storage(&self) -> bool {
        matches!(self.symptom, Symptom::Storage(_))
    }

    fn is_over(&self) -> bool {
        matches!(self.symptom, Symptom::Bridge(state) if !state.is_fault())
    }

    fn problem(&self, now: u64) -> Problem {
        let is_harmful = self.is_certain && !self.vms.is_empty();
        let (urgency, condition) = match self.response {
            Response::Migrating { .. } | Response::Fencing => (Urgency::Recovering, Condition::Wrong),
            _ if self.is_over() => (Urgency::Leftover, Condition::Warn),
            _ if !is_harmful => (Urgency::Risk, Condition::Warn),
            Response::Waiting { .. } => (Urgency::Recovering, Condition::Wrong),
            _ => (Urgency::Human, Condition::Wrong),
        };
        let kind = if self.is_storage() { STORAGE_LOST } else { NETWORK_LOST };
        Problem {
            host: self.hosts.first().filter(|_| self.hosts.len() == 1).map(|host| (*host).to_owned()),
            holds_up: self.vms.iter().filter(|_| is_harmful).map(|vm| (*vm).to_owned()).collect(),
            since_ms: Some(now.saturating_sub(self.for_seconds).saturating_mul(1000)),
            details: self.details.iter().map(|detail| (*detail).to_owned()).collect(),
            ..Problem::new(urgency, condition, kind, self.cause(), self.reaction()).with_hint(self.hint())
        }
    }

    fn cause(&self) -> String {
        let noun = match self.symptom {
            Symptom::Bridge(_) => "bridge",
            Symptom::Storage(_) if self.subjects.iter().all(|name| name.contains('/')) => "disk",
            Symptom::Storage(_) if self.subjects.iter().any(|name| name.contains('/')) => "storage location",
            Symptom::Storage(_) => "pool",
        };
        let (subject, hosts) = (listed(&self.subjects), listed(&self.hosts));
        let subject = match self.subjects.len() {
            1 => format!("the {noun} {subject}"),
            2..=3 => format!("the {noun}s {subject}"),
            count => format!("{count} {noun}s, such as {}", self.subjects.first().unwrap_or(&"")),
        };
        match self.symptom {
            Symptom::Storage(StorageState::Silent) => {
                format!("on {hosts}, there is no answer from {subject}")
            }
            Symptom::Storage(_) => format!("{hosts} cannot read {subject}"),
            Symptom::Bridge(BridgeState::Missing) => format!("{hosts} cannot find {subject}"),
            Symptom::Bridge(BridgeState::NoCarrier) => {
                format!("on {hosts}, the uplink is down for {subject}")
            }
            Symptom::Bridge(BridgeState::Isolated) => {
                format!("{hosts} cannot reach other hosts on {subject}")
            }
            Symptom::Bridge(BridgeState::NoGateway) => {
                format!("{hosts} cannot reach the gateway on {subject}")
            }
            Symptom::Bridge(_) => format!("{hosts} recently lost {subject}"),
        }
    }

    fn reaction(&self) -> String {
        let (hosts, is_storage) = (listed(&self.hosts), self.is_storage());
        match self.response {
            Response::Migrating { vms } if is_storage => {
                format!("{hosts} is fenced after the migration of {}", names(vms))
            }
            Response::Migrating { vms } => format!("Hafen migrates {}", names(vms)),
            Response::Fencing => format!("Hafen fences {hosts}, and then starts its VMs elsewhere"),
            _ if self.is_over() => format!("VMs avoid {hosts} until the network has worked for some minutes"),
            Response::Avoided if is_storage => format!("VMs that need it do not start on {hosts}"),
            Response::Avoided => format!("VMs that need it avoid {hosts}"),
            Response::Common => "no other host is known to be better off, so no VM is moved".to_owned(),
            Response::Waiting { .. } if is_storage => {
                "the VMs wait. If that lasts, Hafen tries to restart them elsewhere".to_owned()
            }
            Response::Waiting { seconds_left } => bridge_wait(*seconds_left, self.for_seconds),
            Response::Blocked { obstacles } => {
                format!(
                    "the VMs stay, because {}",
                    names(&Vec::from_iter(obstacles.iter().map(Obstacle::to_string)))
                )
            }
            Response::Other => String::new(),
        }
    }

    fn hint(&self) -> Hint {
        let (host, subject) = (self.hosts.first().unwrap_or(&""), self.subjects.first().unwrap_or(&""));
        match (self.symptom, self.response) {
            _ if self.is_over() => Hint::default(),
            (Symptom::Storage(_), Response::Common) => "Check the storage. The VMs go on when it is back".into(),
            (Symptom::Storage(_), Response::Blocked { .. }) => {
                format!("Check the host's paths to the storage. To restart all its VMs elsewhere, run `hafen fence now {host}`").into()
            }
            (Symptom::Storage(_), _) => "Check the host's paths to the storage".into(),
            (Symptom::Bridge(BridgeState::Missing), _) => "Create the bridge there".into(),
            (Symptom::Bridge(BridgeState::NoCarrier), _) => "Check the cable and the switch".into(),
            (Symptom::Bridge(BridgeState::Isolated), Response::Common) => format!(
                "Check the switch and its VLANs. To find the faulty host, name a gateway with `hafen vm bridge`. \
                 If the switch isolates its ports, run `hafen vm bridge {subject} uplink`"
            )
            .into(),
            (Symptom::Bridge(BridgeState::NoGateway), Response::Common) => "Check the gateway".into(),
            (Symptom::Bridge(_), _) => "Check the VLANs of the host's switch port".into(),
        }
    }
}

/// Says how long the VMs on a failed bridge wait, and why. The time is rounded up, so that the text seldom changes.
fn bridge_wait(seconds_left: u64, for_seconds: u64) -> String {
    // A fault counts after 10 s, and reports take a few more.
    let why = match for_seconds.saturating_add(seconds_left) {
        0..=15 => "the fault may be brief",
        _ if seconds_left == 0 => "it needs new reports from the hosts",
        _ => "the network of the other hosts has not worked for long enough",
    };
    let seconds = seconds_left.max(1).div_ceil(10).saturating_mul(10);
    format!("Hafen waits up to {seconds} s, because {why}. Then it tries to migrate the VMs")
}

fn of_guest(vm: &str, host: &str, trouble: &GuestTrouble) -> Option<Problem> {
    use guest::Obstacle::{Job, ReportOnly, Storage, Waiting};
    let (urgency, condition) = match trouble.verdict {
        // The problem of the storage lists the VM.
        Verdict::Leave(Storage) => return None,
        Verdict::Restart | Verdict::Leave(Waiting | Job) => (Urgency::Recovering, Condition::Wrong),
        _ if guest_may_work(trouble) => (Urgency::Risk, Condition::Warn),
        Verdict::Leave(_) => (Urgency::Human, Condition::Wrong),
    };
    let mut check = format!("Check the guest with `hafen vm console {vm}`");
    // The stop of a QEMU that does not answer may hang, which fences its host.
    if trouble.fault != GuestFault::QemuSilent
        && matches!(trouble.verdict, Verdict::Leave(ReportOnly | guest::Obstacle::Limit))
    {
        check += &format!(", or restart it with `hafen vm restart {vm}`");
    }
    let hint = match trouble.verdict {
        _ if urgency == Urgency::Recovering => Hint::default(),
        Verdict::Leave(ReportOnly) => Fix::MonitorGuests { vms: vec![vm.to_owned()] }
            .hint(|command| format!("{check}. To allow restarts, run {command}")),
        _ => check.into(),
    };
    let cause = format!("{vm} is on {host}, and {}", trouble.fault.text());
    let mut why = trouble.verdict.text().to_owned();
    why.get_mut(..1).into_iter().for_each(str::make_ascii_lowercase);
    Some(Problem {
        host: Some(host.to_owned()),
        resource: Some(vm.to_owned()),
        since_ms: Some(trouble.since_seconds.saturating_mul(1000)),
        ..Problem::new(urgency, condition, GUEST_FAILED, cause, why).with_hint(hint)
    })
}
