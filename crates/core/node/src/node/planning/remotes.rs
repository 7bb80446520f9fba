//! Additions to Pacemaker's rules for remote nodes and guest nodes.
//!
//! The scheduler takes a disconnected node for empty, although it may still run resources. Starting them elsewhere would run them
//! twice. So a node in an unknown state is first probed or fenced, in a separate plan. This module also paces reconnection
//! attempts, and adds the connection data to orders.

use std::collections::{BTreeMap, BTreeSet};

use hafen_operation_name::OperationName;
use hafen_ownership::{Claim, Role};
use hafen_protocol::HostId;
use hafen_protocol::message::{Execute, OperationResult};
use hafen_protocol::remote::{
    BUNDLE_NODE, CONNECT_LIMIT, LEAVES_EMPTY, Link, PORT_DEFAULT, STATUS_NOT_CONNECTED,
};
use hafen_scheduler::{Action, ActionKind, FenceAction, Plan};

use super::graph::with_inputs;
use crate::driver::probe_of;
use crate::history;
use crate::node::Node;
use crate::node::state::replicated::InOrder;
use crate::properties::Remote;
use crate::replica::{HostRecord, HostState, RemoteState};

/// Pause before a failed connection attempt is retried, unless the connection has a `reconnect_interval`, in milliseconds.
const RECONNECT_PAUSE_MS: u64 = 30_000;
/// Timeout for connecting to a node that runs nothing, in milliseconds. The next plan waits for the attempt.
const RECONNECT_TIMEOUT_MS: u64 = 2_000;
/// Timeout for reaching a guest node without quorum, in milliseconds. The stop of its VM waits for the attempt.
const GUEST_CALL_WITHOUT_QUORUM_MS: u64 = 10_000;
/// Number of hosts that must fail to connect before a node that may run resources is fenced.
const HOSTS_THAT_TRY: usize = 2;

/// The resource and the task of an action.
fn operation(action: &Action) -> Option<(&str, &OperationName)> {
    let ActionKind::Resource { resource, task, .. } = &action.kind else { return None };
    Some((&resource.id, task))
}

/// Returns the node that an action fences. Unfencing does not count.
fn fenced(action: &Action) -> Option<&str> {
    let ActionKind::Fence { target, action } = &action.kind else { return None };
    (*action != FenceAction::On).then_some(&target.uname)
}

fn starts(plan: &Plan, resource: &str) -> bool {
    plan.actions.iter().any(|action| operation(action) == Some((resource, &OperationName::Start)))
}

impl Node {
    /// Whether it is unknown what a remote node runs. A guest node runs nothing while its VM or container is off.
    pub(crate) fn is_state_unknown(&self, name: &str) -> bool {
        matches!(self.replica.remote_state(name), RemoteState::Unknown(_))
            && self.replica.vm_of(name).is_none_or(|vm| self.replica.may_be_active_here(vm))
    }

    /// Returns the time until the next connection attempt to a remote node, in milliseconds. `None` if there is no pause.
    fn reconnect_in_ms(&self, name: &str) -> Option<u64> {
        let connection = &self.replica.properties().remotes.get(name)?.connection;
        let members = || self.replica.hosts.iter().filter(|(_, record)| *record.state() == HostState::Member);
        let failure_age_ms = |(host, record): (&HostId, &HostRecord)| {
            let failure = history::last_failure(record.status.resources.get(name)?)?;
            (failure.task == OperationName::Start).then(|| self.age_ms(*host, failure.last_rc_change * 1000))
        };
        let failed: Vec<u64> = members().filter_map(failure_age_ms).collect();
        let last_ms = failed.iter().min().copied();
        let age_ms = match self.replica.remote_state(name) {
            _ if connection.vm.is_some() => None,
            RemoteState::Connected(..) => None,
            RemoteState::Empty(Some(_), wall_ms) if connection.reconnect_ms > 0 => {
                last_ms.into_iter().chain([self.age_ms(HostId::of_remote(name), wall_ms)]).min()
            }
            RemoteState::Empty(..) => last_ms,
            RemoteState::Unknown(_) => {
                last_ms.filter(|_| failed.len() >= HOSTS_THAT_TRY.min(members().count()))
            }
        }?;
        let pause_ms = if connection.reconnect_ms > 0 { connection.reconnect_ms } else { RECONNECT_PAUSE_MS };
        pause_ms.checked_sub(age_ms).filter(|left_ms| *left_ms > 0)
    }

    /// The connections that have just failed, and stay stopped. Otherwise each host would try in turn, and all other work would wait.
    pub(super) fn paused_connections(&self) -> impl Iterator<Item = &str> {
        let names = self.replica.properties().remotes.keys().map(String::as_str);
        names.filter(|name| self.reconnect_in_ms(name).is_some())
    }

    /// Reduces a plan to the probing or fencing of nodes in an unknown state, because the rest of it assumes that they run
    /// nothing. Also orders the start of a connection after the fencing of its node.
    pub(super) fn ask_remotes_first(&self, plan: &mut Plan) {
        let managed = self.replica.managed_remotes();
        if managed.is_empty() {
            return;
        }
        let pauses = managed.iter().filter_map(|name| self.reconnect_in_ms(name));
        plan.recheck_after = pauses.map(|left_ms| left_ms.div_ceil(1000)).chain(plan.recheck_after).min();
        let fencings: Vec<(String, u32)> =
            plan.actions.iter().filter_map(|action| Some((fenced(action)?.to_owned(), action.id))).collect();
        for action in &mut plan.actions {
            let started =
                operation(action).filter(|(_, task)| **task == OperationName::Start).map(|(name, _)| name);
            let before = fencings
                .iter()
                .find(|(name, _)| Some(name.as_str()) == started && managed.contains(name.as_str()));
            action.inputs.extend(before.map(|(_, fencing)| *fencing));
        }
        self.stop_silent_guests_at_once(plan);
        self.await_guests_off(plan);
        if plan.stops_all && !self.may_hand_over() {
            self.stop_around_silent_nodes(plan, &managed);
        }
        // A connection that waits for a failing fencing cannot reveal the node's state.
        let is_stuck = |name: &str| {
            fencings.iter().any(|(fenced, _)| fenced == name)
                && self.complete_claims_of_remote(name).is_some()
                && self.fencing_trouble(HostId::of_remote(name)).is_some()
        };
        let helps = |action: &Action| {
            let mut names = operation(action)
                .map(|(name, _)| name)
                .into_iter()
                .chain(action.node.iter().map(|node| node.uname.as_str()));
            self.ends_doubt(action) && !names.any(is_stuck)
        };
        // Without quorum nothing starts, and the stops must not wait.
        if !self.may_hand_over() || !plan.actions.iter().any(helps) {
            return;
        }
        let is_first = |action: &&Action| {
            self.ends_doubt(action)
                || fenced(action).is_some()
                || probe_of(action).is_some() && action.inputs.is_empty()
        };
        let kept = with_inputs(plan, plan.actions.iter().filter(is_first).map(|action| action.id));
        plan.actions.retain(|action| kept.contains(&action.id));
    }

    /// Without quorum no remote node is fenced, and no stop waits for one that does not answer. The order of the other actions stays.
    fn stop_around_silent_nodes(&self, plan: &mut Plan, managed: &BTreeSet<&str>) {
        let is_skipped = |action: &&Action| match fenced(action) {
            Some(name) => managed.contains(name),
            None => operation(action).is_some() && self.need_not_end(action),
        };
        let skipped: BTreeMap<u32, Vec<u32>> =
            plan.actions.iter().filter(is_skipped).map(|action| (action.id, action.inputs.clone())).collect();
        for action in plan.actions.iter_mut().filter(|action| !skipped.contains_key(&action.id)) {
            let (mut open, mut seen) = (std::mem::take(&mut action.inputs), BTreeSet::new());
            while let Some(input) = open.pop() {
                open.extend(skipped.get(&input).filter(|_| !seen.contains(&input)).into_iter().flatten());
                seen.insert(input);
            }
            action.inputs.extend(seen.into_iter().filter(|input| !skipped.contains_key(input)));
        }
    }

    /// The VM of a guest node that has failed or does not answer stops without waiting for the connection's stop, which a hanging monitor holds up.
    fn stop_silent_guests_at_once(&self, plan: &mut Plan) {
        let is_healthy = |vm: &str| {
            self.replica
                .node_entries()
                .any(|entry| entry.status.resources.get(vm).is_some_and(history::is_healthy))
        };
        let is_silent = |name: &str| {
            self.replica
                .vm_of(name)
                .is_some_and(|vm| self.replica.connection_has_failed(name) || !is_healthy(vm))
        };
        let closings: BTreeMap<u32, String> = (plan.actions.iter())
            .filter_map(|action| match operation(action)? {
                (name, OperationName::Stop) if is_silent(name) => {
                    Some((action.id, self.replica.vm_of(name)?.to_owned()))
                }
                _ => None,
            })
            .collect();
        for action in &mut plan.actions {
            let ActionKind::Resource { resource, task, .. } = &action.kind else { continue };
            action
                .inputs
                .retain(|input| *task != OperationName::Stop || closings.get(input) != Some(&resource.id));
        }
    }

    /// A guest node counts as fenced when its VM has stopped on every host that may have it, and was not found on a remote node.
    /// Pacemaker's rules wait for one stop. Without quorum nothing starts, so no probe is awaited.
    fn await_guests_off(&self, plan: &mut Plan) {
        let fencings = plan.actions.iter().filter_map(|action| match &action.kind {
            ActionKind::Pseudo { task, .. } if *task == OperationName::Fence => {
                Some((action.id, self.replica.vm_of(&action.node.as_ref()?.uname)?))
            }
            _ => None,
        });
        for (fencing, vm) in fencings.collect::<Vec<_>>() {
            let key = format!("{vm}_stop_0");
            let is_stop = |action: &&Action| {
                operation(action) == Some((vm, &OperationName::Stop))
                    || matches!(&action.kind, ActionKind::Pseudo { operation_key, .. } if *operation_key == key)
            };
            let is_remote_probe = |action: &Action| {
                action.router.is_some() && probe_of(action).is_some_and(|(_, probed)| probed == vm)
            };
            let is_awaited =
                |action: &&Action| is_stop(action) || self.may_hand_over() && is_remote_probe(action);
            let mut awaited: BTreeSet<u32> =
                plan.actions.iter().filter(is_awaited).map(|action| action.id).collect();
            awaited.retain(|id| !with_inputs(plan, [*id]).contains(&fencing));
            if let Some(action) = plan.actions.iter_mut().find(|action| action.id == fencing) {
                awaited.retain(|id| !action.inputs.contains(id));
                action.inputs.extend(awaited);
            }
        }
    }

    /// Whether an action helps to determine what a node in an unknown state runs.
    fn ends_doubt(&self, action: &Action) -> bool {
        let Some((resource, task)) = operation(action) else { return false };
        let is_probe = probe_of(action).is_some();
        if let Some(node) = action.node.as_ref().filter(|_| is_probe && action.router.is_some()) {
            return !matches!(self.replica.remote_state(&node.uname), RemoteState::Empty(..));
        }
        let is_unknown = |name: &str| matches!(self.replica.remote_state(name), RemoteState::Unknown(_));
        match (task, self.replica.guest_in(resource)) {
            (OperationName::Start, None) => {
                self.replica.properties().remotes.contains_key(resource) && self.is_state_unknown(resource)
            }
            (OperationName::Stop, Some(guest)) => self.is_state_unknown(guest),
            (_, Some(guest)) => is_probe && is_unknown(guest),
            _ => false,
        }
    }

    /// Adds the connection data of a remote node to an order. Fails if the node is not connected, or has not joined.
    pub(super) fn complete_for_remote(&self, order: &mut Execute, plan: &Plan) -> Result<(), String> {
        let replica =
            self.replica.properties().replicas.iter().find(|replica| replica.container == order.resource);
        if let Some(inside) = replica.and_then(|replica| replica.inside.as_ref()) {
            order.meta.insert(BUNDLE_NODE.to_owned(), inside.node.clone());
        }
        if let Some(remote_name) = &order.remote_node {
            let RemoteState::Connected(host, _, remote) = self.replica.remote_state(remote_name) else {
                return Err(format!("no host is connected to {remote_name}"));
            };
            order.host = host;
            let is_guest = self.replica.vm_of(remote_name).is_some();
            remote.link.clone().write(order);
            if is_guest && plan.stops_all && !self.may_hand_over() {
                order.meta.insert(CONNECT_LIMIT.to_owned(), GUEST_CALL_WITHOUT_QUORUM_MS.to_string());
            }
        } else if order.is_of_connection() {
            let name = order.resource.clone();
            match &order.task {
                OperationName::Start | OperationName::MigrateFrom => self.begin_session(&name, order)?,
                _ => self.continue_session(&name, order, plan),
            }
        }
        Ok(())
    }

    fn begin_session(&self, name: &str, order: &mut Execute) -> Result<(), String> {
        let Remote { connection, certificate, primitive } =
            self.replica.properties().remotes.get(name).ok_or_else(|| format!("{name} has not joined"))?;
        if connection.vm.is_none() && matches!(self.replica.remote_state(name), RemoteState::Empty(..)) {
            order.meta.insert(CONNECT_LIMIT.to_owned(), RECONNECT_TIMEOUT_MS.to_string());
        }
        let link = match connection.vm.as_ref().filter(|_| primitive.is_some()) {
            Some(container) => Link { container: Some(container.clone()), ..self.link_to_runner(container) },
            None => {
                let (server, port) = (connection.server.clone(), connection.port.unwrap_or(PORT_DEFAULT));
                Link { server, port, certificate: certificate.clone(), ..Link::default() }
            }
        };
        Link { session: order.transition_key.clone(), ..link }.write(order);
        Ok(())
    }

    /// Returns the link to the remote node that runs a container. It is empty if a host runs the container, because the
    /// connection is then on that host too.
    fn link_to_runner(&self, container: &str) -> Link {
        let mut remotes = self.replica.hosts.values().flat_map(|record| record.status.remotes.values());
        let runner = remotes.find(|remote| remote.status.claims.may_run(container));
        runner.map(|remote| remote.link.clone()).unwrap_or_default()
    }

    /// Adds the link of this host's session to an order. Without a session the order gets no link, and its agent reports the
    /// connection as stopped.
    fn continue_session(&self, name: &str, order: &mut Execute, plan: &Plan) {
        let Some(status) = self.replica.hosts.get(&order.host).map(|record| &record.status) else { return };
        let Some(remote) = status.remotes.get(name) else { return };
        remote.link.clone().write(order);
        // A node is empty only after the last stop of a healthy connection, with quorum, and with an answer to every probe.
        let goes_on = starts(plan, name) || plan.actions.iter().any(|action| fenced(action) == Some(name));
        let is_unknown = |id: &String| remote.status.claims.claim(id, Role::Started) == Claim::Unknown;
        if order.task == OperationName::Stop
            && !goes_on
            && !plan.unprobed.get(name).into_iter().flatten().any(is_unknown)
            && self.may_hand_over()
            && !self.replica.connection_has_failed(name)
        {
            order.meta.insert(LEAVES_EMPTY.to_owned(), "true".to_owned());
        }
    }

    /// Marks a guest node as empty when the start of its VM or container is ordered.
    pub(crate) fn vm_ordered(&mut self, in_order: InOrder, order: &Execute) {
        if order.task == OperationName::Start {
            self.guest_is_off(in_order, order, order.ordered_at * 1000);
        }
    }

    /// Updates the state of a remote node from a recorded result.
    pub(crate) fn remote_result_delivered(
        &mut self,
        in_order: InOrder,
        host: HostId,
        result: &OperationResult,
    ) {
        let order = &result.order;
        if order.is_of_connection() {
            self.note_connected(&order.resource);
            self.replica.change(in_order).connection_ended(host, result);
            if makes!(self, TrustClosedConnections)
                && order.task == OperationName::Stop
                && self.is_state_unknown(&order.resource)
            {
                self.replica.change(in_order).remote_is_off(&order.resource, None, result.ended_wall_ms);
            }
            self.local.mark_dirty();
        } else if let Some(name) =
            order.remote_node.as_ref().filter(|_| result.op_status == STATUS_NOT_CONNECTED)
        {
            self.note_connected(name);
            // The connection counts as failed too, so the node is fenced, or its VM or container is restarted.
            if let Some(record) = self.replica.change(in_order).hosts.get_mut(&host) {
                history::record_asserted_failure(
                    &mut record.status,
                    name,
                    &record.uname,
                    result.ended_wall_ms,
                    &result.exit_reason,
                );
            }
        } else if (&order.task, result.rc, result.op_status) == (&OperationName::Stop, 0, 0) {
            self.guest_is_off(in_order, order, result.ended_wall_ms);
        }
    }

    /// Marks a guest node as empty if its VM or container runs nowhere. The stop that ends a live migration leaves the guest
    /// running, even if the target is lost.
    fn guest_is_off(&mut self, in_order: InOrder, order: &Execute, wall_ms: u64) {
        let vm = &order.resource;
        let guest = self.replica.guest_in(vm).filter(|_| self.replica.is_vm_off(vm, order));
        if let Some(guest) = guest.map(str::to_owned) {
            self.replica.change(in_order).remote_is_off(&guest, None, wall_ms);
            self.local.mark_dirty();
        }
    }
}
