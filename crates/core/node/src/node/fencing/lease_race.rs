//! Makes a host of two that lacks the lease disk lose the fencing race.
//!
//! If it won, it would go on without storage, and the healthy host would be off. But it cannot wait for long, because only a
//! fencing keeps it from being reset if the other host is dead. So the other host drops its own delays.
//!
//! That needs both hosts to agree on their roles, or both could fence at once. So the roles follow from the reports that both had
//! as members, and do not change while the hosts are apart. A host that cannot know the other's role outwaits all its delays.

use hafen_api::lease::{DiskState, HostLease};
use hafen_protocol::HostId;

use crate::fence_devices::RaceRole;
use crate::node::Node;
use crate::replica::{HostRecord, HostState};

fn has_disk(lease: &HostLease) -> bool {
    lease.state.is_held() && lease.disk == DiskState::Working
}

impl Node {
    /// Notes which host of two lacks the disk that the other has, while both are members.
    pub(super) fn step_race(&mut self) {
        let hosts = &self.replica.hosts;
        let is_down = |record: &HostRecord| matches!(record.state(), HostState::Down { .. });
        if self.replica.configured.len() != 2 || self.other_hosts().any(|(_, record)| is_down(record)) {
            self.lease.race_loser = None;
            return;
        }
        let member = |host: &HostId| {
            let record = hosts.get(host).filter(|record| *record.state() == HostState::Member)?;
            Some((*host, self.lease_of(record)))
        };
        let members: Vec<(HostId, Option<HostLease>)> =
            self.replica.configured.keys().filter_map(member).collect();
        if members.len() == 2 && self.majority_is_here() {
            let leases = || members.iter().filter_map(|(host, lease)| Some((*host, lease.as_ref()?)));
            let lacking = leases().find(|(_, lease)| lease.disk != DiskState::Working).map(|(host, _)| host);
            self.lease.race_loser = lacking.filter(|_| leases().any(|(_, lease)| has_disk(lease)));
        }
    }

    /// Returns this host's role in the race with a lost host. `None` if the configured delays decide it.
    pub(super) fn race_role(&self, target: &str) -> Option<RaceRole> {
        let (other, record) = self.other_hosts().find(|(_, record)| record.uname == target)?;
        let is_lost = matches!(record.state(), HostState::Unclean { .. });
        if self.replica.configured.len() != 2 || !is_lost || self.majority_is_here() {
            return None;
        }
        match self.lease.race_loser {
            Some(loser) if loser == other => Some(RaceRole::Winner),
            // The other host has stored the stage, so it has this host's report.
            Some(_) if self.lease.survival.is_degraded_on_both => Some(RaceRole::Loser),
            Some(_) => Some(RaceRole::UnconfirmedLoser),
            None => {
                // While the lease is degraded, the other host may have missed the report that the disk is back.
                let yields = self.lease.lacks_disk() || self.is_lease_degraded();
                let is_healthy = self.lease_of(record).is_some_and(|lease| has_disk(&lease));
                (yields && is_healthy).then_some(RaceRole::UnconfirmedLoser)
            }
        }
    }
}
