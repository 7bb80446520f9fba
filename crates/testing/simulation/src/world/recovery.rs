//! Simulates operations that take minutes, and checks `recovers_in_time`: they must not delay an unrelated recovery.

use hafen_node::Node;
use hafen_node::replica::HostState;
use hafen_operation_name::OperationName;
use hafen_protocol::message::Execute;
use hafen_protocol::{HostId, MemberId, ViewId};
use hafen_scheduler::ActionKind;

use super::{ScheduledEvent, World};
use crate::agents::{OperationCourse, ResultKind};
use crate::invariants::Invariant;
use crate::rng::{Bounds, bounds};
use crate::seed::Kind;

/// How long a slow stop or migration takes, in milliseconds.
const SLOW_MS: Bounds = bounds(30_000, 150_000);
/// Share of stops and migrations that are slow, in per mille.
const SLOW_CHANCE: u64 = 200;
/// Time allowed from the proof that a host is off to the first operation for each of its resources.
const RECOVERS_WITHIN_MS: u64 = 2_000;
const STALL_POLL_MS: u64 = 10;

/// Returns the group that a resource belongs to, or else the resource itself.
fn outermost(resource: &str) -> &str {
    resource.split_once("-m").map_or(resource, |(group, _)| group)
}

/// Whether no ordering or colocation constraint names a resource.
fn is_independent(node: &Node, resource: &str) -> bool {
    let constraints = node.replica().cib().constraints().into_iter().flat_map(|section| section.children());
    let mut ties = constraints.filter(|one| one.name() != "rsc_location");
    !ties.any(|tie| {
        ["rsc", "with-rsc", "first", "then"].iter().any(|end| tie.attribute(end) == Some(resource))
    })
}

/// The resources that the scheduler would start now.
fn planned_starts(node: &Node, now: u64) -> Vec<String> {
    let actions = hafen_scheduler::schedule(&node.planning_cib(), now).actions.into_iter();
    let starts = actions.filter_map(|action| match action.kind {
        ActionKind::Resource { resource, task: OperationName::Start, .. } => Some(resource.id.clone()),
        _ => None,
    });
    starts.collect()
}

impl World {
    /// Makes some stops and migrations slow.
    pub(super) fn slow_down(&mut self, order: &Execute, course: OperationCourse) -> OperationCourse {
        let may_be_slow = self.options.seed.kind == Kind::Slow
            && !self.quiet
            && course.answer == ResultKind::Truth
            && matches!(order.task, OperationName::Stop | OperationName::MigrateTo)
            && order.timeout_ms > 200_000;
        if !may_be_slow || !self.agent_rng.chance(SLOW_CHANCE) {
            return course;
        }
        let ends_after_ms = self.agent_rng.within(SLOW_MS);
        OperationCourse { holds_after_ms: Some(ends_after_ms - 10), ends_after_ms, ..course }
    }

    /// Records the resources of a host that loses power as needing recovery.
    pub(super) fn note_lost_resources(&mut self, host: HostId) {
        let exclusive = &self.options.configuration.exclusive;
        let lost = self.agents.active_on(host).filter(|(name, _)| exclusive.contains(*name));
        self.to_recover.extend(lost.map(|(name, _)| (name.to_owned(), host)));
    }

    /// Marks a resource and its group as recovering when a non-recurring operation begins.
    pub(super) fn note_progress(&mut self, order: &Execute) {
        if order.interval_ms == 0 {
            self.to_recover.retain(|name, _| outermost(name) != outermost(&order.resource));
        }
    }

    /// Schedules the `recovers_in_time` check when the coordinator receives the result of a fencing.
    pub(super) fn fencing_delivered(&mut self, member: MemberId, target: &str) {
        let Some(node) = self.hosts.get(&member.host).and_then(|host| host.node()) else { return };
        if let Some((host, view)) = node.replica().host_by_name(target).zip(self.view_of(member.host))
            && node.is_coordinator()
            && self.options.seed.kind == Kind::Slow
            && is_calm(node)
        {
            let busy: Vec<&str> =
                node.replica().awaited_orders(true).map(|order| outermost(&order.resource)).collect();
            // Only the starts that are possible now are due. One that a later change allows, such as the end of a standby, is not
            // late.
            let starts = planned_starts(node, self.now_of(member.host).epoch_seconds());
            self.to_recover.retain(|name, _| starts.contains(name) && !busy.contains(&outermost(name)));
            self.after_ms(RECOVERS_WITHIN_MS, ScheduledEvent::MustRecover(member, view, host));
        }
    }

    /// Checks that an operation has begun for each resource of the lost host that the scheduler would start, unless it depends on
    /// another resource or is busy.
    pub(super) fn must_recover(&mut self, member: MemberId, view: ViewId, lost: HostId) {
        let Some(node) = self.hosts.get(&member.host).and_then(|host| host.node()) else { return };
        let mut ring = node.membership().present().into_iter();
        let reachable = self.reachable(member.host);
        let is_whole = ring.all(|host| {
            self.view_of(host) == Some(view)
                && (host == member.host || reachable.values().any(|one| *one == host))
        });
        if self.view_of(member.host) != Some(view) || !is_whole || !is_calm(node) {
            return;
        }
        // The network can stall for up to two seconds, and may be holding the order that is due.
        if self
            .hosts
            .get(&member.host)
            .and_then(|host| host.daemon.as_ref())
            .is_some_and(|daemon| daemon.undelivered > 0)
        {
            return self.after_ms(STALL_POLL_MS, ScheduledEvent::MustRecover(member, view, lost));
        }
        let starts = planned_starts(node, self.now_of(member.host).epoch_seconds());
        let is_busy =
            |unit: &str| node.replica().awaited_orders(true).any(|one| outermost(&one.resource) == unit);
        // A start waits for its probe, and a freshly booted host runs only a limited number of probes at a time.
        let awaits_probe = |id: &str| {
            let mut probing = node.replica().hosts.values().filter(|host| {
                host.status.orders().any(|one| one.task == OperationName::Monitor && one.interval_ms == 0)
            });
            probing.any(|host| !host.status.resources.contains_key(id))
        };
        let late = starts.into_iter().find(|id| {
            let (unit, is_due) = (outermost(id), self.to_recover.get(id) == Some(&lost));
            is_due && is_independent(node, unit) && !is_busy(unit) && !awaits_probe(id)
        });
        if let Some(resource) = late {
            let text = format!(
                "host{lost} has been off for {RECOVERS_WITHIN_MS} ms, and {resource} is not starting"
            );
            self.violate(Invariant::RecoversInTime, text);
        }
    }
}

/// Whether a member has quorum, and every host is a member or off.
fn is_calm(node: &Node) -> bool {
    let mut states = node.replica().hosts.values().map(|record| record.state());
    node.quorate()
        && node.replica().fencings.is_empty()
        && states.all(|state| matches!(state, HostState::Member | HostState::Down { .. }))
}
