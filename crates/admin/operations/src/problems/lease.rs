//! The problems of the lease. Hosts with the same fault share one row.

use hafen_api::StatusReport;
use hafen_api::lease::{DiskState, HostLease, LeaseState, LeaseStatus, Stage};

use super::{Problem, Urgency, names};
use crate::Condition;
use crate::self_fencing::LeaseFacts;

/// The beginning of the kinds of these problems.
pub const LEASE_PROBLEM: &str = "lease-";

fn problem(urgency: Urgency, kind: &'static str, cause: String, why: &str, fix: String) -> Problem {
    let condition = if urgency == Urgency::Risk { Condition::Warn } else { Condition::Wrong };
    Problem { fix, ..Problem::new(urgency, condition, kind, cause, why) }
}

/// The reports of the hosts that are up. Those of the others are out of date.
struct Reports<'a> {
    status: &'a StatusReport,
    lease: &'a LeaseStatus,
    hosts: Vec<(&'a str, Option<&'a HostLease>)>,
}

/// Returns the problems of the lease, at most one of each kind.
#[must_use]
pub fn lease_problems(status: &StatusReport) -> Vec<Problem> {
    let Some(lease) = &status.lease else { return Vec::new() };
    let members = status.hosts.iter().filter(|host| host.is_member());
    let hosts = members
        .map(|host| (host.name.as_str(), lease.hosts.get(&host.name).and_then(Option::as_ref)))
        .collect();
    let reports = Reports { status, lease, hosts };
    let faults = [
        reports.waits(),
        reports.twin(),
        reports.header(),
        reports.disk(),
        reports.watchdog(),
        reports.excluded(),
    ];
    let mut all: Vec<Problem> =
        faults.into_iter().chain([reports.slot(), reports.network()]).flatten().collect();
    if all.is_empty() {
        all.extend(reports.inactive());
    }
    all
}

impl Reports<'_> {
    fn hosts_where(&self, holds: impl Fn(&HostLease) -> bool) -> Option<String> {
        let hosts = self.hosts.iter().filter(|(_, lease)| lease.is_some_and(&holds));
        let hosts: Vec<&str> = hosts.map(|(name, _)| *name).collect();
        (!hosts.is_empty()).then(|| names(&hosts))
    }

    fn waits(&self) -> Option<Problem> {
        let (host, obstacle) = self.lease.waits_for.as_ref()?;
        let cause = format!("{} cannot start without {host}", self.status.host);
        let fix = format!(
            "Start {host}. If it stays off, make sure that it has no power, and run `hafen quorum proceed-without {host}`"
        );
        Some(problem(Urgency::Human, "lease-waits", cause, &obstacle.to_string(), fix))
    }

    fn twin(&self) -> Option<Problem> {
        let hosts = self.hosts_where(|host| host.twin)?;
        Some(problem(
            Urgency::Human,
            "lease-twin",
            format!("something else writes the slot of {hosts} on the lease disk"),
            "a clone of that host may be running its VMs too",
            format!(
                "Find the clone and switch it off. Let only this cluster's hosts see {}",
                self.lease.disk
            ),
        ))
    }

    fn header(&self) -> Option<Problem> {
        let (hosts, disk) = (self.hosts_where(|host| host.disk == DiskState::WrongHeader)?, &self.lease.disk);
        Some(problem(
            Urgency::Human,
            "lease-header",
            format!("on {hosts}, {disk} is not this cluster's lease disk"),
            "it was overwritten, or the name leads to another disk. The lease cannot fence, and a failed network resets that host",
            format!("`hafen fence add disk {disk}` shows what it holds, and repairs it"),
        ))
    }

    fn disk(&self) -> Option<Problem> {
        let is_down = |host: &HostLease| matches!(host.disk, DiskState::Stalled | DiskState::Failed);
        let hosts = self.hosts_where(is_down)?;
        let error = self.hosts.iter().find_map(|(_, lease)| lease.and_then(|lease| lease.error.as_deref()));
        let (urgency, follows) = match self
            .hosts_where(|host| is_down(host) && host.state == LeaseState::NoDisk)
        {
            Some(idle) if self.lease.stage == Stage::Active => {
                (Urgency::Stuck, format!("Nothing starts on {idle}"))
            }
            _ => (
                Urgency::Risk,
                "The lease cannot fence from there, and a failed network would reset that host".to_owned(),
            ),
        };
        Some(problem(
            urgency,
            "lease-disk",
            format!("on {hosts}, the lease disk {} fails", self.lease.disk),
            &format!("{}. {follows}", error.unwrap_or("it does not answer")),
            "Repair the storage or its paths before you touch the network. If the disk is gone for good, run \
             `hafen fence remove disk --force`"
                .to_owned(),
        ))
    }

    fn watchdog(&self) -> Option<Problem> {
        let hosts = self.hosts_where(|host| host.state == LeaseState::NoWatchdog)?;
        let why = if self.lease.stage == Stage::Active {
            "nothing starts there"
        } else {
            "the lease does not count yet"
        };
        let fix = format!(
            "`hafen fence add disk {}` finds and arms it, or shows what is in the way",
            self.lease.disk
        );
        Some(problem(
            Urgency::Stuck,
            "lease-watchdog",
            format!("no watchdog guards the lease of {hosts}"),
            why,
            fix,
        ))
    }

    fn excluded(&self) -> Option<Problem> {
        let hosts = self.hosts_where(|host| host.state == LeaseState::Excluded)?;
        Some(problem(
            Urgency::Stuck,
            "lease-excluded",
            format!("another host counts {hosts} as off"),
            "nothing starts there until the two see each other again",
            "Start that host, or repair the cluster's network".to_owned(),
        ))
    }

    fn slot(&self) -> Option<Problem> {
        let is_damaged = |id: &u32| {
            self.hosts.iter().any(|(_, lease)| lease.is_some_and(|lease| lease.damaged.contains(id)))
        };
        let owners: Vec<&String> =
            self.status.hosts.iter().filter(|host| is_damaged(&host.id)).map(|host| &host.name).collect();
        (!owners.is_empty()).then(|| {
            problem(
                Urgency::Risk,
                "lease-slot",
                format!("the slot of {} on the lease disk is damaged", names(&owners)),
                "the lease cannot prove that host off",
                format!("A host repairs its slot when Hafen runs there. If the damage returns, find what else writes to {}", self.lease.disk),
            )
        })
    }

    fn network(&self) -> Option<Problem> {
        let has_peers = self.hosts.len() > 1
            && self.hosts.len() == self.status.hosts.len()
            && self.lease.stage == Stage::Active;
        let hosts = self.hosts_where(|host| {
            host.state == LeaseState::NoPeers || has_peers && host.state == LeaseState::Held && !host.network
        })?;
        Some(problem(
            Urgency::Risk,
            "lease-network",
            format!("the other hosts do not renew the lease of {hosts}"),
            if self.lease.stage == Stage::Active {
                "a stall of the SAN would reset that host"
            } else {
                "the lease does not count yet"
            },
            "Allow the lease's UDP port, by default 5415, between all hosts".to_owned(),
        ))
    }

    fn inactive(&self) -> Option<Problem> {
        let silent = self.status.hosts.iter().filter(|host| {
            !host.is_member()
                || self.lease.stage == Stage::Starting
                    && self.lease.hosts.get(&host.name).is_none_or(Option::is_none)
        });
        let silent: Vec<&String> = silent.map(|host| &host.name).collect();
        (self.lease.stage != Stage::Active && !silent.is_empty()).then(|| {
            problem(
                Urgency::Risk,
                "lease-inactive",
                "the lease does not count".to_owned(),
                &format!("it waits for {}", names(&silent)),
                "Start Hafen there, or upgrade it".to_owned(),
            )
        })
    }
}

/// Describes the lease and each host's part in it, for the status.
#[must_use]
pub fn lease_summary(status: &StatusReport) -> Option<String> {
    let lease = status.lease.as_ref()?;
    let alone = lease
        .hosts
        .iter()
        .filter(|(_, host)| host.as_ref().is_some_and(|host| host.state == LeaseState::Alone));
    let is_absent = |name: &String| status.hosts.iter().any(|host| host.name == *name && !host.is_member());
    let alone: Vec<&String> = alone.map(|(name, _)| name).filter(|name| !is_absent(name)).collect();
    let state = match lease.stage {
        Stage::Active if !alone.is_empty() => format!("{} went on alone", names(&alone)),
        Stage::Active => {
            let takeover_ms = LeaseFacts::reported(lease.timings, status).slowest.takeover_ms();
            format!("active, takeover after {} s", takeover_ms.div_ceil(1000))
        }
        Stage::Starting => "starting".to_owned(),
        Stage::Suspended | Stage::Other => "suspended".to_owned(),
    };
    Some(format!("Lease on {}: {state}", lease.disk))
}

#[cfg(test)]
mod tests {
    use hafen_api::lease::Obstacle;
    use hafen_api::{HostReport, NodeState};

    use super::*;

    /// Two hosts with an active lease, after a change to the report of h2.
    fn status(change: impl FnOnce(&mut HostLease)) -> StatusReport {
        let first = HostLease { state: LeaseState::Held, network: true, ..HostLease::default() };
        let mut second = first.clone();
        change(&mut second);
        let hosts = [("h1".to_owned(), Some(first)), ("h2".to_owned(), Some(second))].into();
        let host = |id: u32| HostReport {
            name: format!("h{id}"),
            id,
            state: NodeState::Online,
            ..HostReport::default()
        };
        StatusReport {
            host: "h1".into(),
            hosts: vec![host(1), host(2)],
            lease: Some(LeaseStatus {
                disk: "/dev/l".into(),
                stage: Stage::Active,
                hosts,
                ..LeaseStatus::default()
            }),
            ..StatusReport::default()
        }
    }

    fn texts(status: &StatusReport) -> Vec<String> {
        lease_problems(status).iter().map(Problem::text_with_fix).collect()
    }

    #[test]
    fn each_fault_is_one_problem_with_a_fix() {
        assert_eq!(texts(&status(|_| {})), Vec::<String>::new());
        assert_eq!(
            lease_summary(&status(|_| {})).as_deref(),
            Some("Lease on /dev/l: active, takeover after 34 s")
        );
        for (status, text) in [
            (status(|host| host.twin = true), "writes the slot of h2"),
            (status(|host| host.disk = DiskState::WrongHeader), "`hafen fence add disk /dev/l`"),
            (
                status(|host| host.disk = DiskState::Stalled),
                "on h2, the lease disk /dev/l fails: it does not answer",
            ),
            (
                status(|host| (host.disk, host.state) = (DiskState::Failed, LeaseState::NoDisk)),
                "Nothing starts on h2",
            ),
            (status(|host| host.state = LeaseState::NoWatchdog), "no watchdog guards the lease of h2"),
            (status(|host| host.state = LeaseState::Excluded), "counts h2 as off"),
            (status(|host| host.damaged = [1].into()), "the slot of h1 on the lease disk is damaged"),
            (status(|host| host.network = false), "UDP"),
            (status(|host| host.state = LeaseState::NoPeers), "UDP"),
        ] {
            let found = lease_problems(&status);
            let is_right = |one: &Problem| {
                one.kind.starts_with(LEASE_PROBLEM)
                    && !one.fix.is_empty()
                    && one.text_with_fix().contains(text)
            };
            assert!(matches!(&found[..], [one] if is_right(one)), "{text}: {found:?}");
        }
    }

    #[test]
    fn a_lost_host_is_no_fault_of_the_lease_unless_the_lease_needs_it() {
        let mut status = status(|host| host.disk = DiskState::Stalled);
        status.hosts[1].state = NodeState::Unclean;
        assert_eq!(texts(&status), Vec::<String>::new());
        status.lease.as_mut().expect("a lease").stage = Stage::Starting;
        assert!(texts(&status).concat().contains("does not count: it waits for h2"));
        status.lease.as_mut().expect("a lease").waits_for = Some(("h2".into(), Obstacle::Alone));
        assert!(texts(&status).concat().contains("went on alone. Start h2"));
    }
}
