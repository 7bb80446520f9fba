//! A host that cannot be fenced blocks only what it may be running, and what depends on that.
//!
//! A lost host could have started something new only as part of a majority. So its claims are complete if more than half of the hosts
//! are here, and their daemons have had quorum in no ring since the one that they shared with it.

use std::collections::BTreeSet;

use hafen_cib::Cib;
use hafen_ownership::{Claim, Role};
use hafen_protocol::HostId;
use hafen_scheduler::{ActionKind, FenceAction, Plan};

use super::Node;
use crate::dependencies::Dependencies;
use crate::replica::{HostRecord, HostState};

impl Node {
    /// Whether there are lost hosts, and none of them can have started anything that this member does not know of.
    pub(super) fn lost_hosts_are_known(&self) -> bool {
        let properties = self.replica.properties();
        let stops = matches!(properties.no_quorum_policy.as_deref(), Some("stop" | "freeze"));
        let is_witnessed = |record: &HostRecord| {
            let hellos = self.membership.hellos.iter();
            let witnesses = hellos.filter(|(member, hello)| {
                self.replica.configured.contains_key(&member.host) && hello.quorate_ring == record.heard_in
            });
            record.heard_in > 0 && witnesses.count() * 2 > self.replica.configured.len()
        };
        let mut lost = self.replica.lost_hosts().peekable();
        lost.peek().is_some()
            && stops
            && properties.fencing_enabled
            && self.quorate()
            && self.all_have_ledger()
            && lost.all(|record| record.has_complete_claims() && is_witnessed(record))
    }

    /// Lets the starts that a host cannot be in the way of go ahead of its fencing, if that has failed or is `waiting`.
    /// Returns those fencings.
    pub(super) fn bypass_stuck_fencings(
        &self,
        plan: &mut Plan,
        waiting: &BTreeSet<u32>,
        dependencies: &Dependencies<'_>,
    ) -> BTreeSet<u32> {
        let stuck = plan.actions.iter().filter_map(|action| {
            let ActionKind::Fence { target, action: kind } = &action.kind else { return None };
            let host = self.replica.host_by_name(&target.uname).filter(|_| *kind != FenceAction::On)?;
            let is_stuck = || waiting.contains(&action.id) || self.fencing_trouble(host).is_some();
            (self.quorate() && is_stuck()).then_some((action.id, host))
        });
        let stuck: Vec<(u32, HostId)> = stuck.collect();
        for (fencing, host) in &stuck {
            let is_known = |record: &&HostRecord| match record.state {
                HostState::Member => self.all_have_ledger(),
                _ => self.lost_hosts_are_known(),
            };
            let Some(HostRecord { status, .. }) = self.replica.hosts.get(host).filter(is_known) else {
                continue;
            };
            let own: BTreeSet<&str> = status.claims.raised().map(|name| dependencies.unit(name)).collect();
            let mut blocked: BTreeSet<&str> =
                own.iter().flat_map(|unit| dependencies.dependents(unit)).collect();
            blocked.extend(own);
            for action in &mut plan.actions {
                if let ActionKind::Resource { resource, .. } = &action.kind
                    && status.claims.claim(&resource.id, Role::Started) == Claim::Clear
                    && !blocked.contains(dependencies.unit(&resource.id))
                {
                    action.inputs.retain(|input| input != fencing);
                }
            }
        }
        stuck.into_iter().map(|(fencing, _)| fencing).collect()
    }

    /// With `no-quorum-policy=suicide`, a partition that cannot fence all of its hosts stops its resources instead.
    pub(super) fn stop_if_suicide_fails(&self, cib: &mut Cib) {
        let is_suicide =
            matches!(self.replica.properties().no_quorum_policy.as_deref(), Some("suicide" | "fence"));
        if self.quorate() || !is_suicide {
            return;
        }
        let fails = |host: &HostId| {
            self.planner.attempts.contains_key(host)
                || self.fencing_held_back(*host, "off").is_some()
                || self.choose_fencing(&self.replica.uname(*host), "off").is_err()
        };
        if self.membership.synchronised.iter().any(fails) {
            let root = cib.root().node();
            cib.document_mut().set_attribute(root, "no-quorum-panic", "false");
        }
    }
}
