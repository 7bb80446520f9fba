//! Decides when the lease counts, and for which host.
//!
//! A silent slot proves nothing about a host that runs without a lease. So the coordinator activates the lease only after every
//! executor has reported one, and it fences only a host whose last report was a lease, or that ran nothing.

use std::collections::BTreeSet;

use hafen_api::lease::{DiskState, HostLease, LeaseState, Timings};
use hafen_api::{Failure, ProofLevel};
use hafen_cib::Cib;
use hafen_cib::views::LeaseActivation;
use hafen_operation_name::OperationName;
use hafen_protocol::HostId;
use hafen_protocol::message::FenceStart;
use hafen_scheduler::corrections::{Correction, CorrectionEffect};

use super::lease::reported_by;
use crate::driver::Command;
use crate::fence_devices::{self, LeaseLevel};
use crate::node::Node;
use crate::replica::{HostRecord, HostState};

fn is_member(record: &HostRecord) -> bool {
    *record.state() == HostState::Member
}

fn is_leaving(record: &HostRecord) -> bool {
    is_member(record) && record.status.attributes.contains_key("shutdown")
}

/// Whether a host is reset unless it renews its lease.
fn is_bound(lease: &HostLease) -> bool {
    lease.state.is_held() || lease.state == LeaseState::Resetting
}

impl Node {
    /// A host's last report, if it is about the configured activation.
    pub(super) fn lease_of(&self, record: &HostRecord) -> Option<HostLease> {
        let activation = self.replica.properties().lease.as_ref()?.activation;
        reported_by(record).filter(|lease| lease.activation == activation)
    }

    pub(super) fn holds_lease(&self, record: &HostRecord) -> bool {
        is_member(record) && self.lease_of(record).is_some_and(|lease| lease.state.is_held())
    }

    /// Whether the lease counts, and could prove a member off without resetting it.
    pub(crate) fn would_lease_spare(&self, record: &HostRecord) -> bool {
        self.lease_counts() && !self.lease_of(record).is_some_and(|lease| is_bound(&lease))
    }

    /// Returns the other members that hold a lease. One without the disk proves nothing until that returns, so it counts only if
    /// none has the disk.
    fn provers_of(&self, uname: &str) -> Vec<String> {
        let holders =
            || self.replica.hosts.values().filter(|one| one.uname != uname && self.holds_lease(one));
        let has_disk =
            |one: &HostRecord| self.lease_of(one).is_some_and(|own| own.disk == DiskState::Working);
        let is_readable = holders().any(has_disk);
        holders().filter(|one| !is_readable || has_disk(one)).map(|one| one.uname.clone()).collect()
    }

    /// Returns the lease as a fencing level for a target, or the reason why it is none. `None` without a lease disk.
    pub(super) fn lease_level(&self, uname: &str) -> Option<Result<LeaseLevel, String>> {
        self.replica.properties().has_lease.then(|| {
            let settings = self.replica.properties().lease.as_ref().filter(|settings| settings.counts);
            let timings =
                settings.ok_or("counts only after every host has reported that it holds one")?.timings;
            let target = self
                .replica
                .host_by_name(uname)
                .and_then(|host| Some((host, self.replica.hosts.get(&host)?)));
            let (host, record) = target.ok_or("counts only for hosts")?;
            if self.is_lease_degraded() && !self.quorum.has_met_majority() {
                return Err(format!(
                    "does not count, because {uname} may have gone on without the lease disk"
                ));
            }
            // A majority may have ended the lease, or moved it to another disk, and left silent slots behind.
            if self.replica.configured.len() > 2 && !self.quorum.has_met_majority() {
                return Err("counts only after a majority of the hosts has met".to_owned());
            }
            if self.is_slot_doubted(host) {
                return Err(format!("does not count, because {uname} may run a release without it"));
            }
            let lease = self.lease_of(record).unwrap_or_default();
            let is_idle =
                !record.status.claims.may_run_something() && !self.membership.present().contains(&host);
            if !is_bound(&lease) && !is_idle || record.unguarded_arrival().is_some() {
                return Err(format!("does not count, because {uname} has none"));
            }
            let holders = self.provers_of(uname);
            if holders.is_empty() {
                return Err("needs another member that holds one".to_owned());
            }
            // The target may renew once more before it reads the request to stop.
            let longest =
                Timings { lease_ms: lease.lease_ms.max(timings.lease_ms), ..timings }.effective(None);
            Ok(LeaseLevel { holders, timeout_ms: longest.takeover_ms() * 2 })
        })
    }

    /// Whether a fencing that is at the lease must be called off. A host that has rejoined after a reboot, with a new lease, would
    /// otherwise be reset again. One that has rejoined with an earlier release would count as off while it runs.
    #[must_use]
    pub fn is_lease_fencing_needless(&self, start: &FenceStart) -> bool {
        let has_rejoined =
            |record: &HostRecord| record.boot_id != start.target_boot && self.holds_lease(record);
        self.is_fencing_needless(start)
            || self.knows_no_lease(&start.target_uname)
            || self.replica.hosts.get(&start.target).is_some_and(has_rejoined)
    }

    /// The state of a member whose executor refuses starts, because it has no lease.
    pub(crate) fn lacks_lease(&self, record: &HostRecord) -> Option<LeaseState> {
        self.replica.properties().lease.as_ref().filter(|settings| settings.counts && is_member(record))?;
        self.lease_of(record).map(|lease| lease.state).filter(|state| !state.is_held())
    }

    /// Returns the reason why the lease holds a command back.
    pub(crate) fn awaits_lease(&self, command: &Command) -> Option<String> {
        self.migration_awaits_lease(command).or_else(|| self.start_awaits_end_of_lease(command))
    }

    /// Returns the reason why a migration must not begin yet. A target without a lease would refuse to resume the VM, after the
    /// source has given it up.
    fn migration_awaits_lease(&self, command: &Command) -> Option<String> {
        let Command::Execute(order) = command else { return None };
        let target = self.replica.hosts.get(&self.replica.target_of(order)?)?;
        self.lacks_lease(target)
            .map(|_| format!("{} does not migrate yet: {} has no lease", order.resource, target.uname))
    }

    /// Whether a member runs a release without the lease, which is one without the ledger. It never writes its slot, so what an
    /// earlier daemon has left there proves nothing.
    pub(super) fn knows_no_lease(&self, uname: &str) -> bool {
        self.membership.hellos.values().any(|hello| hello.uname == uname && !hello.has_ledger)
    }

    /// Returns the reason why a host that knows no lease must not get a resource yet. Enough disks must say that the lease does not
    /// count, or a daemon that restarts would rely on that host's slot.
    fn start_awaits_end_of_lease(&self, command: &Command) -> Option<String> {
        let Command::Execute(order) = command else { return None };
        if !self.replica.properties().has_lease || order.class == "stonith" {
            return None;
        }
        let name = self.replica.uname(match &order.task {
            OperationName::Start | OperationName::Promote => order.host,
            _ => self.replica.target_of(order)?,
        });
        let has_ended = !self.lease_counts() && self.membership.term_open && !self.own_change_is_open();
        (self.knows_no_lease(&name) && !has_ended)
            .then(|| format!("{} does not go to {name} yet: its release knows no lease", order.resource))
    }

    pub(super) fn lease_counts(&self) -> bool {
        self.replica.properties().lease.as_ref().is_some_and(|settings| settings.counts)
    }

    /// Keeps the resources that run on other hosts away from one that has failed to take a lease, or knows none.
    pub(crate) fn lease_corrections(&self) -> Vec<Correction> {
        let mut corrections = Vec::new();
        let members = || self.replica.hosts.values().filter(|record| is_member(record));
        let has_none = |record: &HostRecord| {
            self.lacks_lease(record).is_some_and(LeaseState::is_failed)
                || self.lease_counts() && self.knows_no_lease(&record.uname)
        };
        for record in members().filter(|record| has_none(record)) {
            let running: BTreeSet<&str> = members().flat_map(|other| other.status.claims.raised()).collect();
            let is_elsewhere = |id: &&str| self.replica.runs_once(id) && !record.status.claims.may_run(id);
            let text = format!("does not go to {}, which has no lease", record.uname);
            corrections.extend(running.into_iter().filter(is_elsewhere).map(|id| Correction {
                host: Some(record.uname.clone()),
                ..Correction::new(id, CorrectionEffect::Ban, &text)
            }));
        }
        corrections
    }

    /// Returns the activation that the coordinator has to put into the configuration, if it must change.
    pub(crate) fn lease_activation_due(&self) -> Option<LeaseActivation> {
        if !self.replica.properties().has_lease {
            return None;
        }
        let cib = self.replica.cib();
        let number = fence_devices::random_of(&self.settings.transition_uuid, cib.version().epoch);
        let all = |test: &dyn Fn(&HostRecord) -> bool| {
            self.replica.configured.keys().all(|host| self.replica.hosts.get(host).is_some_and(test))
        };
        match cib.lease_activation() {
            None => Some(LeaseActivation::Starting(number)),
            Some(LeaseActivation::Suspended) => {
                // A host with a failed stop cannot leave, and may need the lease to be fenced.
                let stays = |record: &HostRecord| !is_leaving(record) || self.has_failed_stop(&record.uname);
                all(&|record| is_member(record) && stays(record)).then_some(LeaseActivation::Starting(number))
            }
            Some(stage) if self.lease_counts() && !self.may_end_lease() => self.stage_after(stage),
            Some(_) if self.would_shutdown_reset_a_host() || self.would_host_change_strand_a_host() => {
                Some(LeaseActivation::Suspended)
            }
            Some(_) if self.would_earlier_release_reset_a_host() => Some(LeaseActivation::Suspended),
            Some(LeaseActivation::Starting(_)) if !self.all_have_ledger() => None,
            Some(_) if !self.all_have_ledger() => Some(LeaseActivation::Starting(number)),
            Some(LeaseActivation::Starting(number)) => {
                all(&|record| self.holds_lease(record)).then_some(LeaseActivation::Active(number))
            }
            // A lease that no host can take would keep all resources down.
            Some(stage) => {
                let cannot_help = |record: &HostRecord| match record.state() {
                    HostState::Member => self.lease_of(record).is_some_and(|lease| lease.state.is_failed()),
                    HostState::Down { proof } => *proof == Some(ProofLevel::Human) || self.majority_is_here(),
                    _ => false,
                };
                all(&cannot_help)
                    .then_some(LeaseActivation::Starting(number))
                    .or_else(|| self.stage_after(stage))
            }
        }
    }

    /// Whether the members may end a lease that counts. A minority may only if its slots can say so: the other hosts could boot
    /// out of its reach, and would take silent slots as proof.
    pub(super) fn may_end_lease(&self) -> bool {
        self.majority_is_here() || self.members_that_cannot_mark().next().is_none()
    }

    fn members_that_cannot_mark(&self) -> impl Iterator<Item = &HostRecord> {
        let can_mark = |record: &HostRecord| self.lease_of(record).is_some_and(|lease| lease.can_mark_slot());
        self.replica.hosts.values().filter(move |record| is_member(record) && !can_mark(record))
    }

    /// Refuses a user's change that ends the lease against [`Self::may_end_lease`].
    pub(crate) fn refuse_unseen_lease_end(&self, before: &Cib, after: &Cib) -> Result<(), Failure> {
        if !after.ends_reachable_lease(before) || self.may_end_lease() {
            return Ok(());
        }
        let diskless: Vec<&str> = self.members_that_cannot_mark().map(|record| &*record.uname).collect();
        let is_absent = |host: &&HostId| !self.replica.hosts.get(host).is_some_and(is_member);
        let absent = self.replica.configured.keys().filter(is_absent).map(|host| self.replica.uname(*host));
        let absent = absent.collect::<Vec<_>>().join(", ");
        Err(Failure::invalid(
            format!(
                "this change ends the lease, but {} cannot reach {} to record that. {absent} could boot with the disk and \
                 without the cluster network, and start the same VMs",
                diskless.join(", "),
                before.lease_disk().unwrap_or_default()
            ),
            &format!(
                "repair the paths to the disk, or start {absent}. If no host can reach the disk again, run \
                 `hafen fence remove disk --force --disk-is-gone`"
            ),
        ))
    }

    /// Whether a host has a lease, and only its peers renew it.
    pub(super) fn lives_on_answers(&self, record: &HostRecord) -> bool {
        self.lease_of(record).is_some_and(|lease| lease.depends_on_peers())
    }

    /// Whether a host lives on the answers of its peers, and too few will remain after the requested shutdowns. One that leaves
    /// with its resources stays bound without the disk, and has no daemon to learn of a later suspension.
    fn would_shutdown_reset_a_host(&self) -> bool {
        let hosts = || self.replica.hosts.iter().filter(|(_, record)| is_member(record));
        let staying = hosts().filter(|(_, record)| !is_leaving(record)).count();
        let needs_peers = |(host, record): (&HostId, &HostRecord)| {
            hosts().any(|(other, one)| other != host && is_leaving(one)) && self.lives_on_answers(record)
        };
        let leaves_bound = |(host, record): (&HostId, &HostRecord)| {
            is_leaving(record) && self.fencer.is_disarming(*host) && self.lives_on_answers(record)
        };
        staying * 2 <= self.replica.configured.len() && hosts().any(needs_peers) || hosts().any(leaves_bound)
    }

    /// Whether the list of hosts is about to change while a host lacks the disk. Its slot would keep the old list, and so it would
    /// need the answers of hosts that the cluster can do without.
    fn would_host_change_strand_a_host(&self) -> bool {
        self.next_host_change().is_some()
            && self.replica.hosts.values().any(|record| is_member(record) && self.lives_on_answers(record))
    }

    /// Whether a host has neither the disk nor enough answers, while a member knows no lease and so answers nobody.
    fn would_earlier_release_reset_a_host(&self) -> bool {
        let members = || self.replica.hosts.values().filter(|record| is_member(record));
        let expires = |record: &HostRecord| {
            self.lives_on_answers(record) && self.lease_of(record).is_some_and(|lease| !lease.network)
        };
        members().any(expires) && members().any(|record| reported_by(record).is_none())
    }

    /// Whether a host that leaves must wait until the suspension of the lease is committed.
    pub(crate) fn awaits_lease_suspension(&mut self, host: HostId) -> bool {
        let lacks_disk = self.replica.hosts.get(&host).is_some_and(|record| self.lives_on_answers(record));
        if lacks_disk && !self.left_behind(host).is_empty() {
            self.fencer.expect_disarming(host);
        }
        let is_suspended = self.replica.cib().lease_activation() == Some(LeaseActivation::Suspended);
        let is_due = self.lease_activation_due() == Some(LeaseActivation::Suspended);
        self.quorate() && self.membership.term_open && (is_due || is_suspended && self.own_change_is_open())
    }
}
