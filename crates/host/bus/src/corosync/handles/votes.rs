//! Lowers the expected votes after an operator has confirmed that hosts are off.
//!
//! Corosync never expects fewer votes than the members and the quorum device have together, even if the device has failed. The
//! last of two hosts could then never regain quorum. So the device's votes are set to 0 until the members have a majority without
//! them.

use std::collections::BTreeSet;

use hafen_protocol::HostId;
use rust_corosync::{NodeId, cmap, cpg, votequorum};

use super::{CorosyncError, Handles, failure, refusal};

const DEVICE_VOTES: &str = "quorum.device.votes";
/// Key that saves the device's votes while they are suspended. It is in Corosync's map, so it lasts exactly as long as the
/// change.
const SUSPENDED: &str = "hafen.suspended_device_votes";

/// The current votes, as Corosync counts them.
struct Votes {
    handle: votequorum::Handle,
    own: votequorum::NodeInfo,
    /// The votes of the hosts in the ring.
    present: u32,
    /// The other configured hosts, with their votes.
    missing: Vec<(HostId, u32)>,
}

impl Votes {
    fn lower_to(&self, expected: u32) -> Result<(), CorosyncError> {
        votequorum::set_expected(&self.handle, expected.max(1))
            .map_err(|error| failure("lower the expected votes", error))
    }
}

impl Handles {
    fn votes(&self) -> Result<Votes, CorosyncError> {
        let callbacks = votequorum::Callbacks {
            quorum_notification_fn: None,
            nodelist_notification_fn: None,
            expectedvotes_notification_fn: None,
        };
        let handle = votequorum::initialize(&callbacks).map_err(refusal)?;
        let id = cpg::local_get(&self.cpg).map_err(|error| failure("ask for this host's nodeid", error))?;
        let own = votequorum::get_info(&handle, id).map_err(|error| failure("ask for votes", error))?;
        let (mut present, mut missing) = (0, Vec::new());
        for host in self.node_list()?.hosts.into_keys() {
            match votequorum::get_info(&handle, NodeId::from(host.0)) {
                Ok(info) if matches!(info.node_state, votequorum::NodeState::Member) => {
                    present += info.node_votes
                }
                info => missing.push((host, info.map_or(1, |info| info.node_votes.max(1)))),
            }
        }
        Ok(Votes { handle, own, present, missing })
    }

    fn set_votes(&self, key: &str, votes: u32) -> Result<(), CorosyncError> {
        cmap::set_number(&self.cmap, key, votes)
            .map_err(|error| failure("change the quorum device's votes", error))
    }

    /// Cancels `wait_for_all` and, if the ring has no quorum, stops expecting the votes of these hosts.
    pub(in crate::corosync) fn proceed_without(
        &self,
        without: &BTreeSet<HostId>,
    ) -> Result<(), CorosyncError> {
        cmap::set_number(&self.cmap, "quorum.cancel_wait_for_all", 1_u8)
            .map_err(|error| failure("cancel the wait for all hosts", error))?;
        let votes = self.votes()?;
        if votes.own.flags.contains(votequorum::NodeInfoFlags::VOTEQUORUM_INFO_QUORATE) {
            return Ok(());
        }
        let device = self.number(DEVICE_VOTES).unwrap_or(0);
        if votes.missing.iter().all(|(host, _)| without.contains(host)) {
            // All missing hosts are off, so the device has no other partition to vote for.
            if device > 0 && votes.present <= device {
                self.set_votes(SUSPENDED, device)?;
                self.set_votes(DEVICE_VOTES, 0)?;
            }
            return votes.lower_to(votes.present);
        }
        let off: u32 =
            votes.missing.iter().filter(|(host, _)| without.contains(host)).map(|(_, count)| count).sum();
        // The expected votes may have been lowered before, for some of the same hosts.
        let configured = votes.present + device + votes.missing.iter().map(|(_, count)| count).sum::<u32>();
        votes.lower_to(votes.own.highest_expected.max(votes.own.node_expected_votes).max(configured) - off)
    }

    /// Restores a suspended device's votes once that cannot cost quorum. Until then, suspends them again if a reload of
    /// corosync.conf has restored them.
    pub(in crate::corosync) fn follow_suspended_device(&self) -> Result<(), CorosyncError> {
        let Some(device) = self.number(SUSPENDED).filter(|votes| *votes > 0) else { return Ok(()) };
        let votes = self.votes()?;
        if cmap::get(&self.cmap, "quorum.device.model").is_err() {
            self.set_votes(SUSPENDED, 0)
        } else if votes.present > device {
            self.set_votes(DEVICE_VOTES, device)?;
            self.set_votes(SUSPENDED, 0)
        } else if self.number(DEVICE_VOTES) != Some(0) && votes.own.highest_expected <= votes.present + device
        {
            self.set_votes(DEVICE_VOTES, 0)?;
            votes.lower_to(votes.present)
        } else {
            Ok(())
        }
    }
}
