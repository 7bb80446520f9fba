//! The clean shutdown of a host.
//!
//! A host that has left cleanly is not fenced, so a resource that still runs there could start a second time. The host is
//! therefore probed first, and counts as off only if the ownership ledger has no claim for it. Otherwise it stays on record with
//! its claims, as in maintenance mode, and nothing that it may run starts elsewhere.

use std::collections::BTreeSet;

use hafen_api::LEFT_RUNNING;
use hafen_operation_name::OperationName;
use hafen_ownership::{Claim, Role};
use hafen_protocol::message::Message;
use hafen_protocol::{HostId, MemberId};
use hafen_scheduler::{Action, ActionKind, Plan};

use crate::api::Output;
use crate::driver::probe_of;
use crate::node::Node;
use crate::node::log::Cause;
use crate::node::planning::graph::Graph;
use crate::node::state::replicated::InOrder;
use crate::replica::{HostEvent, HostRecord, HostState};
use crate::{events, history};

/// The coordinator's work for hosts that want to leave.
#[derive(Debug, Default)]
pub(crate) struct Departures {
    /// The resources that were refreshed so that their host can leave.
    refreshed: BTreeSet<(HostId, String)>,
}

impl Node {
    /// Makes a host's shutdown wait for its probes, which Pacemaker's rules do not. Otherwise the host would count as off,
    /// whatever they find. A shutdown that will be refused waits for all other actions, because the refusal would end the plan
    /// before they begin.
    pub(crate) fn probe_before_leaving(&self, plan: &mut Plan) {
        let shutdowns = plan.actions.iter().filter(|action| *action.task() == OperationName::Shutdown);
        let shutdowns: Vec<(u32, HostId)> = shutdowns
            .filter_map(|action| Some((action.id, self.replica.host_by_name(&action.node.as_ref()?.uname)?)))
            .collect();
        for (shutdown, host) in shutdowns {
            let later = Graph::of(plan).with_followers([shutdown]);
            let will_be_refused = self.is_kept_despite(plan, host);
            let is_awaited = |action: &&Action| {
                let is_own_probe =
                    action.router.is_none() && probe_of(action).is_some_and(|(at, _)| at == host);
                (is_own_probe || will_be_refused) && action.id != shutdown && !later.contains(&action.id)
            };
            let mut inputs: BTreeSet<u32> =
                plan.actions.iter().filter(is_awaited).map(|action| action.id).collect();
            if let Some(action) = plan.actions.iter_mut().find(|action| action.id == shutdown) {
                inputs.extend(&action.inputs);
                action.inputs = inputs.into_iter().collect();
            }
        }
    }

    /// Whether a resource keeps a host from leaving, and the plan has no action for it there.
    fn is_kept_despite(&self, plan: &Plan, host: HostId) -> bool {
        let Some(HostRecord { uname, status, .. }) = self.replica.hosts.get(&host) else { return false };
        let is_planned = |id: &str| {
            let mut there = plan
                .actions
                .iter()
                .filter(|action| action.node.as_ref().is_some_and(|node| node.uname == *uname));
            there.any(
                |action| matches!(&action.kind, ActionKind::Resource { resource, .. } if resource.id == id),
            )
        };
        let shared = self.shared_with_silent_host(host).map(|(resource, _)| resource);
        !status.arriving.keys().map(String::as_str).chain(shared).all(is_planned)
    }

    /// Returns a resource of this host that a host without a daemon may run too, and that host's name. Plans leave such a
    /// resource alone everywhere.
    fn shared_with_silent_host(&self, host: HostId) -> Option<(&str, &str)> {
        let claims = &self.replica.hosts.get(&host)?.status.claims;
        let is_silent =
            |record: &HostRecord| matches!(record.state(), HostState::DaemonLost | HostState::Joining);
        let mut silent =
            self.replica.hosts.iter().filter(|(other, record)| **other != host && is_silent(record));
        silent.find_map(|(_, other)| {
            // A daemon that was stopped may never come back, and a clone is meant to run on both.
            let was_stopped = other.status.attributes.contains_key(LEFT_RUNNING);
            let matters = |resource: &str| !was_stopped || self.replica.runs_once(resource);
            let resource = claims.raised().find(|one| other.status.claims.may_run(one) && matters(one))?;
            Some((resource, other.uname.as_str()))
        })
    }

    /// Returns the reason why a host must stay although the plan lets it leave, if there is one.
    pub(crate) fn cannot_leave(&mut self, host: HostId) -> Option<String> {
        let HostRecord { uname: name, status, .. } = self.replica.hosts.get(&host)?;
        if !status.arriving.is_empty() {
            return Some(format!("{name} cannot leave yet: a migration may have brought it something"));
        }
        // A recurring monitor's "not running" is no evidence, and no stop follows it for an unmanaged resource. A probe decides.
        let is_unconfirmed = |resource: &&str| {
            let is_inactive = status.resources.get(*resource).is_some_and(|one| !history::is_active(one));
            is_inactive && status.claims.claim(resource, Role::Started) != Claim::Possible
        };
        let unconfirmed = status.claims.raised().find(is_unconfirmed).map(str::to_owned);
        if let Some(resource) =
            unconfirmed.filter(|resource| self.duties.departures.refreshed.insert((host, resource.clone())))
        {
            let why = format!("{name} cannot leave yet: {resource} is probed there first");
            self.multicast(&Message::Forget { host, resource, operation: None, transition_key: None });
            return Some(why);
        }
        let shared = self.shared_with_silent_host(host).map(|(resource, other)| {
            format!("{name} cannot leave yet: it runs {resource}, and {other} may run it, too")
        });
        let why =
            format!("{name} cannot leave yet: the others first record that its watchdog will be disarmed");
        let suspends = format!(
            "{name} cannot leave yet: the lease is suspended first, because a host lacks the lease disk"
        );
        shared
            .or_else(|| self.awaits_lease_suspension(host).then_some(suspends))
            .or_else(|| self.awaits_disarming(host).then_some(why))
    }

    pub(crate) fn member_leaves(&mut self, in_order: InOrder, from: MemberId, position: u64) {
        let left = self.left_behind(from.host);
        if left.is_empty() {
            self.replica.change(in_order).release_remotes(from.host);
            self.replica.change(in_order).mark_down(from.host, None);
        } else if let Some(record) = self.replica.change(in_order).hosts.get_mut(&from.host) {
            record.apply(HostEvent::LeftWithResources);
            record.status.attributes.remove("shutdown");
            record.status.attributes.remove(hafen_scheduler::SHUTDOWN_ALL);
            record.status.attributes.insert(LEFT_RUNNING.to_owned(), left.join(", "));
        }
        self.fencer.host_left(from.host);
        self.local.mark_dirty();
        let name = self.replica.uname(from.host);
        let event = self.log(events::left(&name, &left));
        if from == self.me() {
            self.left();
            // Write the checkpoint before the daemon exits, so that its next run does not find the shutdown request.
            self.remember();
            let reason = "left the cluster in good order".to_string();
            self.outputs.push_back(Output::Bus(hafen_protocol::Transmission::Leave));
            self.outputs.push_back(Output::Exit { reason });
        }
        self.request_replan(position, Cause::of_event(format!("{name} left"), event));
    }

    /// The resources that may keep running on a host that leaves. A fence device has nothing that could run twice.
    pub(crate) fn left_behind(&self, host: HostId) -> Vec<String> {
        let Some(HostRecord { status, .. }) = self.replica.hosts.get(&host) else { return Vec::new() };
        let is_device =
            |name: &str| self.replica.cib().resource(name).is_some_and(|one| one.is_fencing_device());
        let is_hidden = |name: &str| {
            makes!(self, NoLedger) && !status.resources.get(name).is_some_and(history::is_active)
        };
        status
            .claims
            .raised()
            .filter(|name| !is_device(name) && !is_hidden(name))
            .map(str::to_owned)
            .collect()
    }
}
