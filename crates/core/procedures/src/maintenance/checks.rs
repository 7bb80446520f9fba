//! The conditions for taking a host out, and for trusting it again.

use super::{
    ClusterFacts, Finding, Goal, HostFacts, IfBlocked, Job, NoAnswer, Observer, Obstacle, Presence,
    RebootPolicy, Refusal, Remedy, RunState,
};

/// Limit of the names or reasons in one message.
const LISTED_MAXIMUM: usize = 12;

/// The result of checking a job.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Schedule {
    /// The hosts in their order.
    pub hosts: Vec<String>,
    /// The hosts that would be skipped, each with the reason.
    pub skipped: Vec<(String, String)>,
    /// Interruptions that the job allows, and protection that is missing while it runs.
    pub warnings: Vec<String>,
    /// The reasons why the job cannot begin.
    pub refusals: Vec<Refusal>,
}

impl Schedule {
    /// Returns the refusals as one message, if there are any. `word` makes the text of each.
    #[must_use]
    pub fn refusal(&self, word: impl Fn(&Refusal) -> String) -> Option<String> {
        (!self.refusals.is_empty()).then(|| joined(self.refusals.iter().map(word), "\n"))
    }

    fn refuse(&mut self, why: Option<Refusal>) {
        self.refusals.extend(why.filter(|why| !self.refusals.contains(why)));
    }
}

pub(super) fn joined(items: impl IntoIterator<Item = impl AsRef<str>>, separator: &str) -> String {
    let mut items = items.into_iter();
    let first: Vec<String> = items.by_ref().take(LISTED_MAXIMUM).map(|one| one.as_ref().to_owned()).collect();
    match items.count() {
        0 => first.join(separator),
        more => format!("{}{separator}and {more} more", first.join(separator)),
    }
}

pub(crate) fn listed(names: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    joined(names, ", ")
}

/// The verdict on emptying a host.
pub(super) enum Verdict {
    /// Holds the interruptions that the job allows.
    Go(Vec<Obstacle>),
    Skip(String),
    Refuse(Refusal),
}

/// Checks a whole job. Changes nothing.
pub fn schedule<O: Observer>(job: &Job, observer: &mut O) -> Result<Schedule, O::Error> {
    let cluster = observer.cluster()?;
    let mut schedule = Schedule::default();
    for unknown in job.hosts.iter().filter(|host| !cluster.hosts.contains_key(*host)) {
        schedule.refuse(Some(format!("{unknown} is not a host of this cluster").into()));
    }
    let is_wanted = |host: &&String| job.hosts.contains(host) || job.hosts.is_empty();
    let mut hosts: Vec<&String> = cluster.hosts.keys().filter(is_wanted).collect();
    hosts.sort_by_key(|host| cluster.coordinator.as_ref() == Some(*host));
    for host in hosts {
        match can_empty(job, host, observer)? {
            Verdict::Go(interruptions) => {
                schedule.warnings.extend(interruptions.into_iter().map(|one| one.text))
            }
            Verdict::Refuse(why) => schedule.refuse(Some(why)),
            Verdict::Skip(why) => {
                schedule.skipped.push((host.clone(), why));
                continue;
            }
        }
        schedule.refuse(may_leave(job, &cluster, host, observer).err());
        // `hafen check` covers all hosts, so one run is enough.
        if !job.ignores_errors && schedule.refusals.is_empty() {
            let found = errors(host, schedule.hosts.is_empty(), observer);
            schedule.refuse(found.map_err(Refusal::from).and_then(|found| refuse_errors(&found)).err());
        }
        schedule.hosts.push(host.clone());
    }
    if schedule.hosts.is_empty() && schedule.refusals.is_empty() {
        schedule.refusals = schedule.skipped.iter().map(|(_, why)| why.clone().into()).collect();
        schedule.refusals.push("no host is left to update".to_owned().into());
    }
    if job.goal != Goal::Drain && cluster.hosts.len() == 2 {
        schedule
            .warnings
            .push("while one of two hosts is out, a failure of the other stops all VMs".to_owned());
    }
    Ok(schedule)
}

pub(super) fn refuse_errors(found: &[Finding]) -> Result<(), Refusal> {
    if found.is_empty() {
        return Ok(());
    }
    let texts = joined(found.iter().map(|one| &one.text), "; ");
    Err(Refusal::new(format!("the cluster has errors ({texts})"), Remedy::IgnoreErrors))
}

pub(super) fn can_empty<O: Observer>(job: &Job, host: &str, observer: &mut O) -> Result<Verdict, O::Error> {
    let obstacles = observer.obstacles(host)?;
    let can_stop = obstacles.iter().all(|one| one.can_stop);
    if obstacles.is_empty() || can_stop && job.if_blocked == IfBlocked::Stop {
        return Ok(Verdict::Go(obstacles));
    }
    let why = format!("{host} cannot be drained: {}", joined(obstacles.iter().map(|one| &one.text), "; "));
    Ok(match (job.if_blocked, job.goal, can_stop) {
        (IfBlocked::Skip, ..) => Verdict::Skip(why),
        (_, Goal::Update, true) => Verdict::Refuse(Refusal::new(why, Remedy::AllowStopOrSkip)),
        (_, Goal::Update, false) => Verdict::Refuse(Refusal::new(why, Remedy::Skip)),
        (.., true) => Verdict::Refuse(Refusal::new(why, Remedy::AllowStop)),
        (.., false) => Verdict::Refuse(why.into()),
    })
}

/// Checks that the cluster can do without a host, and that the host can do its part of the job.
pub(super) fn may_leave(
    job: &Job,
    cluster: &ClusterFacts,
    host: &str,
    observer: &mut impl Observer,
) -> Result<(), Refusal> {
    if !cluster.is_quorate {
        return Err("the cluster has no quorum".to_owned().into());
    }
    for (name, presence) in &cluster.hosts {
        let is_own = name == host;
        match presence {
            Presence::Lost => return Err(format!("{name} is lost, and not known to be off").into()),
            Presence::Maintenance if is_own => {
                let remedy = Remedy::EndMaintenance { host: name.clone() };
                return Err(Refusal::new(format!("{name} is in maintenance"), remedy));
            }
            _ if job.goal == Goal::Drain => {}
            Presence::Joining => {
                return Err(format!("the daemon of {name} has not joined the cluster").into());
            }
            Presence::Offline if is_own || job.goal == Goal::Update => {
                return Err(format!("{name} is offline").into());
            }
            _ => {}
        }
    }
    let own = observer.host(host, 0);
    if job.goal == Goal::Drain {
        // A host that is off, or has an older release, can be drained too.
        return own.map_or(Ok(()), |own| may_stop_storage(job, host, &own)).map_err(Refusal::from);
    }
    let own = own.map_err(|error| error.text(host))?;
    may_stop_storage(job, host, &own)?;
    let cannot_update = own.cannot_update.filter(|_| job.goal == Goal::Update);
    if let Some(why) = cannot_update.or(own.cannot_reboot.filter(|_| job.reboot != RebootPolicy::Never)) {
        return Err(format!("on {host}, {why}").into());
    }
    // Each host counts for itself, because a quorum device may vote for one and not for another.
    for (name, _) in cluster.hosts.iter().filter(|(_, presence)| presence.is_member()) {
        let facts = match observer.host(name, 0) {
            Err(NoAnswer::Unsupported) => continue,
            answer => answer.map_err(|error| error.text(name))?,
        };
        let (Some(votes), Some(leaving)) = (facts.votes, own.votes) else {
            let silent = if own.votes.is_none() { host } else { name };
            return Err(format!("Corosync does not answer on {silent}").into());
        };
        if facts.is_rebooting {
            return Err(format!("{name} is rebooting").into());
        } else if facts.run == RunState::Running {
            return Err(format!("the update program of {name} is running").into());
        } else if !votes.can_spare(leaving.own) {
            let (total, needed) = (votes.total, votes.needed);
            let cause = format!(
                "the cluster would lose quorum without {host}: {name} counts {total} votes, and needs {needed}"
            );
            return Err(Refusal::new(cause, Remedy::ShowQuorum));
        }
    }
    Ok(())
}

/// Checks that a host's pools may stop, as they do in standby. That takes its DRBD copies down, and kills what uses its mounts.
fn may_stop_storage(job: &Job, host: &str, own: &HostFacts) -> Result<(), String> {
    if !own.sole_copies.is_empty() {
        return Err(format!("{host} has the only good copy of {}", listed(&own.sole_copies)));
    }
    if !own.other_vms.is_empty() && job.if_blocked != IfBlocked::Stop {
        let vms = listed(&own.other_vms);
        return Err(format!(
            "{host} runs {vms}, which the cluster does not manage. Shut that down, or import it"
        ));
    }
    Ok(())
}

/// Returns a host's own errors, and with `is_full` also those of `hafen check`.
pub(super) fn errors(
    host: &str,
    is_full: bool,
    observer: &mut impl Observer,
) -> Result<Vec<Finding>, String> {
    let mut found = observer.host(host, 0).map_err(|error| error.text(host))?.troubles;
    if is_full {
        found.extend(observer.check(host).map_err(|error| error.text(host))?);
    }
    Ok(found)
}
