//! A host that cannot be fenced blocks only the resources that it may be running, and their dependents.
//!
//! A lost host could have started something new only as part of a majority. So its claims are complete if more than half of the
//! hosts are here, and their daemons have had quorum in no ring since the one that they shared with it.
//!
//! A remote node acts only on a host's call. Its claims are complete if it was connected in the current view of such a majority.

use std::collections::BTreeSet;

use hafen_cib::Cib;
use hafen_ownership::{Claim, Claims, Role};
use hafen_protocol::HostId;
use hafen_scheduler::{ActionKind, FenceAction, Plan};

use crate::dependencies::Dependencies;
use crate::node::Node;
use crate::replica::{HostRecord, HostState, RemoteState};

/// The resources that a host or remote node blocks until it is fenced.
pub(crate) struct BlockedResources<'a> {
    claims: &'a Claims,
    /// The units that it may run, and their dependents.
    units: BTreeSet<&'a str>,
}

impl BlockedResources<'_> {
    pub(crate) fn includes(&self, resource: &str, dependencies: &Dependencies<'_>) -> bool {
        self.claims.claim(resource, Role::Started) != Claim::Clear
            || self.units.contains(dependencies.unit(resource))
    }
}

impl Node {
    /// The resources that a host or remote node blocks. `None` means all.
    pub(crate) fn reach_of<'a>(
        &'a self,
        site: HostId,
        dependencies: &Dependencies<'a>,
    ) -> Option<BlockedResources<'a>> {
        let claims = match self.replica.hosts.get(&site) {
            Some(record) if *record.state() == HostState::Member => {
                self.all_have_ledger().then_some(&record.status.claims)
            }
            Some(record) => self.lost_hosts_are_known().then_some(&record.status.claims),
            None => self.complete_claims_of_remote(self.replica.remote_name(site)?),
        }?;
        let own: BTreeSet<&str> = claims.raised().map(|name| dependencies.unit(name)).collect();
        let units =
            own.iter().flat_map(|unit| dependencies.dependents(unit)).chain(own.iter().copied()).collect();
        Some(BlockedResources { claims, units })
    }

    /// Records that a remote node has a session in the current view.
    pub(crate) fn note_connected(&mut self, name: &str) {
        if matches!(self.replica.remote_state(name), RemoteState::Connected(_, record, _) if *record.state() == HostState::Member)
        {
            self.fencer.remote_connected(name);
        }
    }

    pub(crate) fn complete_claims_of_remote(&self, name: &str) -> Option<&Claims> {
        let (RemoteState::Connected(_, _, last) | RemoteState::Unknown(Some(last))) =
            self.replica.remote_state(name)
        else {
            return None;
        };
        let is_complete =
            self.fencer.was_connected(name) && self.majority_is_here() && self.minority_starts_nothing();
        is_complete.then_some(&last.status.claims)
    }

    fn minority_starts_nothing(&self) -> bool {
        let properties = self.replica.properties();
        let stops = matches!(properties.no_quorum_policy.as_deref(), Some("stop" | "freeze"));
        stops && properties.fencing_enabled && self.quorate() && self.all_have_ledger()
    }

    /// Whether there are lost hosts, and none of them can have started anything that this member does not know of.
    pub(crate) fn lost_hosts_are_known(&self) -> bool {
        let is_witnessed = |record: &HostRecord| {
            let hellos = self.membership.hellos.iter();
            let witnesses = hellos.filter(|(member, hello)| {
                self.replica.configured.contains_key(&member.host) && hello.quorate_ring == record.heard_in
            });
            record.heard_in > 0 && witnesses.count() * 2 > self.replica.configured.len()
        };
        let mut lost = self.replica.lost_hosts().peekable();
        lost.peek().is_some()
            && self.minority_starts_nothing()
            && lost.all(|record| record.has_complete_claims() && is_witnessed(record))
    }

    /// Lets actions that a host does not block go ahead of its fencing, if that has failed or is in `waiting`. Returns the IDs of
    /// those fencings.
    pub(crate) fn bypass_stuck_fencings(
        &self,
        plan: &mut Plan,
        waiting: &BTreeSet<u32>,
        dependencies: &Dependencies<'_>,
    ) -> BTreeSet<u32> {
        let stuck = plan.actions.iter().filter_map(|action| {
            let ActionKind::Fence { target, action: kind } = &action.kind else { return None };
            let host = self.replica.node_by_name(&target.uname).filter(|_| *kind != FenceAction::On)?;
            let is_stuck = || waiting.contains(&action.id) || self.fencing_trouble(host).is_some();
            (self.quorate() && is_stuck()).then_some((action.id, host))
        });
        let stuck: Vec<(u32, HostId)> = stuck.collect();
        for (fencing, host) in &stuck {
            let Some(reach) = self.reach_of(*host, dependencies) else { continue };
            for action in &mut plan.actions {
                if let ActionKind::Resource { resource, .. } = &action.kind
                    && !reach.includes(&resource.id, dependencies)
                {
                    action.inputs.retain(|input| input != fencing);
                }
            }
        }
        stuck.into_iter().map(|(fencing, _)| fencing).collect()
    }

    /// With `no-quorum-policy=suicide`, a partition that cannot fence all of its hosts stops its resources instead.
    pub(crate) fn stop_if_suicide_fails(&self, cib: &mut Cib) {
        if !self.fences_own_partition() {
            return;
        }
        let fails = |host: &HostId| {
            self.fencer.has_failed(*host)
                || self.fencing_held_back(*host, "off").is_some()
                || self.choose_fencing(&self.replica.uname(*host), "off").is_err()
        };
        // The scheduler also fences hosts that are still joining, or have lost their daemon.
        let is_online = |record: &HostRecord| {
            matches!(record.state(), HostState::Member | HostState::Joining | HostState::DaemonLost)
        };
        if self.replica.hosts.iter().any(|(host, record)| is_online(record) && fails(host)) {
            let root = cib.root().node();
            cib.document_mut().set_attribute(root, "no-quorum-panic", "false");
        }
    }
}
