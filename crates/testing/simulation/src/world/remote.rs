//! Simulated remote nodes and guest nodes: their power, their network, and the session from which they accept operations.

use std::collections::{BTreeMap, BTreeSet};

use hafen_api::{NodeState, StatusReport};
use hafen_operation_name::OperationName;
use hafen_protocol::HostId;
use hafen_protocol::message::Execute;
use hafen_protocol::remote::{CONNECT_LIMIT, Link, STATUS_NOT_CONNECTED};

use super::{ScheduledEvent, World};
use crate::agents::{OperationCourse, RC_ERROR, RC_NOT_RUNNING, RC_OK, ResultKind, STATUS_DONE};
use crate::configuration::remote::{BUNDLED, is_bundled, nodes_of};
use crate::configuration::uname;
use crate::options::{BOOT_MS, OPERATOR_MS};
use crate::rng::{Bounds, bounds};
use crate::seed::Kind;

/// Interval between two faults of these nodes. `FAULT_MS` is the duration of one.
const FAULT_EVERY_MS: Bounds = bounds(10_000, 150_000);
const FAULT_MS: Bounds = bounds(500, 90_000);
/// Time from the start of a guest node's VM or container until its daemon listens.
const GUEST_BOOT_MS: Bounds = bounds(1_000, 15_000);
/// How long a call takes, in milliseconds.
const CALL_MS: Bounds = bounds(5, 300);

/// A remote node or guest node.
#[derive(Debug, Default)]
pub(super) struct Remote {
    /// The id of the VM or container, for a guest node.
    machine: Option<&'static str>,
    /// Time from which its daemon listens, in simulated milliseconds. `None` if the node has no power.
    listens_from_ms: Option<u64>,
    /// The hosts that cannot reach the node, each with the end of the outage.
    cut_until_ms: BTreeMap<HostId, u64>,
    /// The latest session that has connected since the node booted.
    session: Option<String>,
}

impl Remote {
    pub(super) fn has_power(&self) -> bool {
        self.listens_from_ms.is_some()
    }
}

/// Returns the remote nodes and guest nodes that a kind of run has.
pub(super) fn nodes(kind: Kind) -> BTreeMap<HostId, Remote> {
    let node = |(name, machine)| {
        let listens_from_ms = Option::is_none(&machine).then_some(0);
        (HostId::of_remote(name), Remote { machine, listens_from_ms, ..Remote::default() })
    };
    nodes_of(kind).iter().copied().map(node).collect()
}

/// Returns the remote node or guest node that an order calls, if any.
pub(super) fn called(order: &Execute) -> Option<HostId> {
    order
        .remote_node
        .as_ref()
        .or(order.is_of_connection().then_some(&order.resource))
        .map(|name| HostId::of_remote(name))
}

fn connects(order: &Execute) -> bool {
    order.is_of_connection() && matches!(order.task, OperationName::Start | OperationName::MigrateFrom)
}

impl World {
    /// Returns the earliest time at which a host can reach a node, given the current faults. `None` if the node has no power.
    fn reached_from_ms(&self, node: HostId, host: HostId) -> Option<u64> {
        let remote = self.remotes.get(&node)?;
        Some(remote.listens_from_ms?.max(remote.cut_until_ms.get(&host).copied().unwrap_or(0)))
    }

    fn reaches(&self, node: HostId, order: &Execute) -> bool {
        let reaches = |node| self.reached_from_ms(node, order.host).is_some_and(|ms| ms <= self.now_ms());
        let bundled = BUNDLED.into_iter().find(|one| is_bundled(*one) && HostId::of_remote(one.0) == node);
        let Some((_, Some(container))) = bundled else { return reaches(node) };
        // The socket of a bundle's node is on the host or remote node that runs the container.
        let server =
            Link::read(|name| order.meta.get(name).cloned()).map(|link| link.server).unwrap_or_default();
        let runner = if server.is_empty() { order.host } else { HostId::of_remote(&server) };
        reaches(node) && self.agents.is_active(runner, container) && (server.is_empty() || reaches(runner))
    }

    fn obeys(&self, node: HostId, order: &Execute) -> bool {
        let session = self.remotes.get(&node).and_then(|remote| remote.session.as_deref());
        let is_current = session.is_some() && session == order.session();
        self.reaches(node, order) && is_current
    }

    /// Returns the course of a call, which is retried until the node replies or the timeout expires.
    pub(super) fn call_course(
        &mut self,
        node: HostId,
        order: &Execute,
        course: OperationCourse,
    ) -> OperationCourse {
        let limit_ms =
            order.meta.get(CONNECT_LIMIT).and_then(|ms| ms.parse().ok()).unwrap_or(order.timeout_ms);
        let is_local = order.session().is_none()
            || order.remote_node.is_none() && order.task == OperationName::MigrateTo;
        let waits_ms =
            self.reached_from_ms(node, order.host).map_or(limit_ms, |ms| ms.saturating_sub(self.now_ms()));
        let waits_ms = if is_local { 0 } else { waits_ms.min(limit_ms) };
        let call_ms = self.remote_rng.within(CALL_MS);
        let own = OperationCourse {
            holds_after_ms: Some(call_ms),
            ends_after_ms: call_ms + 1,
            answer: ResultKind::Truth,
        };
        let course = if order.remote_node.is_some() { course } else { own };
        let holds_after_ms = course.holds_after_ms.map(|ms| ms + waits_ms);
        OperationCourse { holds_after_ms, ends_after_ms: course.ends_after_ms + waits_ms, ..course }
    }

    /// Applies the effect of a call on its node.
    pub(super) fn call_holds(&mut self, node: HostId, order: &Execute) {
        let (reaches, obeys) = (self.reaches(node, order), self.obeys(node, order));
        let Some(remote) = self.remotes.get_mut(&node) else { return };
        if connects(order) && reaches {
            remote.session = order.session().map(str::to_owned);
        } else if obeys && order.remote_node.is_some() {
            self.agents.hold(&Execute { host: node, ..order.clone() }, self.now_us / 1_000, &BTreeMap::new());
        } else if obeys && order.task == OperationName::Stop {
            remote.session = None;
        }
    }

    /// Ends a call, and returns its exit code and op-status.
    pub(super) fn call_answers(
        &mut self,
        node: HostId,
        order: &Execute,
        course: &OperationCourse,
    ) -> (i32, i32) {
        let obeys = self.obeys(node, order);
        let rc = match &order.task {
            _ if order.remote_node.is_some() && obeys => {
                return self.agents.end(&Execute { host: node, ..order.clone() }, course);
            }
            _ if order.remote_node.is_some() => return (RC_ERROR, STATUS_NOT_CONNECTED),
            OperationName::Stop | OperationName::MigrateTo => RC_OK,
            OperationName::Monitor if order.session().is_none() || !obeys && self.reaches(node, order) => {
                RC_NOT_RUNNING
            }
            _ if obeys => RC_OK,
            _ => RC_ERROR,
        };
        (rc, STATUS_DONE)
    }

    /// Powers a node on or off.
    pub(super) fn switch_remote(&mut self, node: HostId, on: bool) {
        let Some(remote) =
            self.remotes.get_mut(&node).filter(|remote| remote.listens_from_ms.is_some() != on)
        else {
            return;
        };
        let boot_ms = self.remote_rng.within(if remote.machine.is_some() { GUEST_BOOT_MS } else { BOOT_MS });
        (remote.listens_from_ms, remote.session) = (on.then_some(self.now_us / 1_000 + boot_ms), None);
        if !on && remote.machine.is_none() {
            let ms = self.remote_rng.within(OPERATOR_MS);
            self.after_ms(ms, ScheduledEvent::RemoteOn(node));
        }
        self.agents.power_lost(node);
        let text = if on { "has power" } else { "loses its power" };
        self.note(Some(node), text);
        self.narrate(format_args!("{} {text}", uname(node.0)));
    }

    /// Keeps each guest node powered exactly while its VM or container runs.
    pub(super) fn follow_vms(&mut self) {
        let guests = self.remotes.iter().filter_map(|(&node, remote)| Some((node, remote.machine?)));
        for (node, machine) in guests.collect::<Vec<_>>() {
            self.switch_remote(node, !self.agents.openly_active(machine).is_empty());
        }
    }

    /// Injects a fault: a node loses power, or is cut off from one host or from all.
    pub(super) fn remote_fault(&mut self) {
        if self.quiet {
            return;
        }
        let ms = self.remote_rng.within(FAULT_EVERY_MS);
        self.after_ms(ms, ScheduledEvent::RemoteFault);
        let (nodes, hosts): (Vec<HostId>, Vec<HostId>) =
            (self.remotes.keys().copied().collect(), self.hosts.keys().copied().collect());
        let (Some(&node), Some(&host)) = (self.remote_rng.pick(&nodes), self.remote_rng.pick(&hosts)) else {
            return;
        };
        let lasts_ms = self.remote_rng.within(FAULT_MS);
        let Some(remote) = self.remotes.get_mut(&node) else { return };
        if remote.machine.is_none() && self.remote_rng.chance(350) {
            self.after_ms(lasts_ms, ScheduledEvent::RemoteOn(node));
            return self.switch_remote(node, false);
        }
        let cut = if self.remote_rng.chance(500) { vec![host] } else { hosts };
        remote.cut_until_ms.extend(cut.iter().map(|&host| (host, self.now_us / 1_000 + lasts_ms)));
        let text =
            format!("{} is cut off from {} for {lasts_ms} ms", uname(node.0), crate::story::names(cut));
        self.note(None, &text);
        self.narrate(text);
    }

    /// Describes a remote node that is not online in a settled cluster, although its connection is not configured as stopped.
    pub(super) fn unused_remote(&self, report: &StatusReport) -> Option<String> {
        let online = report.remote_nodes.iter().filter(|node| node.state == NodeState::Online);
        let online: BTreeSet<HostId> = online.map(|node| HostId::of_remote(&node.name)).collect();
        let coordinator =
            self.hosts.values().filter_map(|host| host.node()).find(|node| node.is_coordinator());
        let is_stopped = |node: HostId| {
            let connection =
                coordinator.and_then(|coordinator| coordinator.replica().cib().resource(&uname(node.0)));
            // A shrunk run may have no connection at all.
            connection.is_none_or(|connection| connection.meta("target-role") == Some("Stopped"))
        };
        let mut remotes =
            self.remotes.iter().filter(|(node, remote)| remote.machine.is_none() && !is_stopped(**node));
        remotes
            .find(|(node, _)| !online.contains(node))
            .map(|(node, _)| format!("{} is not online", uname(node.0)))
    }
}
