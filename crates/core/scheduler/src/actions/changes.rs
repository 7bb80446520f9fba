//! Compares the operation history with the configuration, and schedules what follows from changed parameters, changed agents, and
//! removed operations and resources.

use std::collections::BTreeMap;

use hafen_cib::xml::Element;

use super::Key;
use super::digests::Verdict;
use crate::input::record::{self, Record};
use crate::model::{Cluster, NodeIndex, ResourceId, Task, Variant};
use crate::order::{End, relation};

/// Reason reported for a restart or reload after a configuration change.
const CHANGED: &str = "resource definition change";

impl<'a> Cluster<'a> {
    /// Compares every node's history with the configuration. On a node that cannot run operations, only maintenance mode has an
    /// effect.
    ///
    /// The scheduler calls this before the assignment and again after it, with `assigned` set. The second pass checks only
    /// connections whose address is their container's host, which is unknown earlier.
    pub(crate) fn check_history(&mut self, assigned: bool) {
        if assigned && !self.decides_remote {
            return;
        }
        let Some(status) = self.document.root().child("status") else { return };
        let mut states: Vec<(NodeIndex, Element<'a>)> = status
            .children_named("node_state")
            .filter_map(|state| Some((self.node_of_state(state)?, state)))
            .filter(|(node, _)| assigned || self.can_act(*node))
            .collect();
        states.sort_by_key(|(node, _)| *node);
        let names = self.history_names();
        // Cache the lookups by position: most nodes list the same resources in the same order.
        let mut guesses: Vec<Option<(&String, &Vec<ResourceId>)>> = Vec::new();
        for (node, state) in states {
            let histories = state.child("lrm").and_then(|lrm| lrm.child("lrm_resources"));
            let histories = histories.into_iter().flat_map(|all| all.children_named("lrm_resource"));
            for (at, history) in histories.enumerate() {
                if history.child("lrm_rsc_op").is_none() {
                    continue;
                }
                let Some(id) = history.attribute("id") else { continue };
                if guesses.len() <= at {
                    guesses.resize(at + 1, None);
                }
                let known = guesses[at].filter(|(name, _)| *name == id).or_else(|| names.get_key_value(id));
                guesses[at] = known;
                for &resource in known.into_iter().flat_map(|(_, resources)| resources) {
                    if self.connects_by_host(resource) == assigned {
                        self.check_resource_history(resource, node, history);
                    }
                }
            }
        }
    }

    /// Whether a node's history may cause actions: the node is available or in maintenance.
    fn can_act(&self, node: NodeIndex) -> bool {
        self.node(node).available() || self.node(node).maintenance
    }

    /// Clears the fail count of a connection that failed with another address, unless the failures have expired. This applies to
    /// every node whose history counts.
    fn forget_failures_at_old_address(
        &mut self,
        resource: ResourceId,
        node: NodeIndex,
        history: Element<'a>,
    ) {
        if !self.node(node).online && !self.properties.stonith {
            return;
        }
        let counts = self.fail_count(resource, node, true).count > 0;
        let timeout = self.rsc(resource).failure_timeout_seconds;
        let is_fresh =
            |known: &Record<'a>| counts || timeout == 0 || !self.is_past_timeout(resource, node, known);
        let mut records = record::sorted(history).into_iter().filter(is_fresh);
        if records.any(|failure| self.failed_with_other_parameters(resource, node, &failure)) {
            self.forget_failures(resource, node);
        }
    }

    /// Requires the resource's stale recurring operations on the node. An operation found stale only after the assignment is
    /// restarted even if its resource stops or is blocked.
    fn require_stale_recurring(&mut self, resource: ResourceId, node: NodeIndex) {
        let stale =
            self.catalogue.stale_recurring.iter().filter(|known| (known.0, known.1) == (resource, node));
        for (_, _, task, interval_ms) in stale.copied().collect::<Vec<_>>() {
            self.action_for(Some(resource), task, interval_ms, Key::Operation, Some(node), false);
        }
    }

    /// Indexes the primitives by the names that they may have in the history.
    fn history_names(&self) -> BTreeMap<String, Vec<ResourceId>> {
        let mut names: BTreeMap<String, Vec<ResourceId>> = BTreeMap::new();
        for id in self.resource_ids() {
            let known = self.rsc(id);
            if known.variant != Variant::Primitive {
                continue;
            }
            names.entry(known.id.clone()).or_default().push(id);
            if known.history_id != known.id {
                names.entry(known.history_id.clone()).or_default().push(id);
            }
        }
        names
    }

    fn check_resource_history(&mut self, resource: ResourceId, node: NodeIndex, history: Element<'a>) {
        let known = self.rsc(resource);
        if known.orphan {
            // A surplus instance of an anonymous clone shares its history with the instances that remain.
            let shared = self.clone_of(resource).is_some_and(|clone| !self.rsc(clone).unique);
            if !shared {
                self.forget_history(resource, node, "orphan");
            }
            return;
        }
        let active = known.running_on.contains(&node);
        if self.connects_by_host(resource) {
            self.forget_failures_at_old_address(resource, node, history);
            if !self.can_act(node) {
                return;
            }
        }
        if self.agent_changed(resource, history) {
            self.unfence_for(resource, Some(node), "Device definition changed");
            if active {
                // The resource is stopped with the old agent, which started it.
                self.resource_action(resource, Task::Stop, Some(node), false);
                self.expect_start(resource);
            }
            self.forget_history(resource, node, "agent changed");
        }
        if active {
            self.check_operations(resource, node, history);
            let moves = self.rsc(resource).placing.assigned_to.is_some_and(|place| place != node);
            if !moves && self.connects_by_host(resource) {
                self.require_stale_recurring(resource, node);
            }
        } else if self.rsc(resource).running_on.is_empty() {
            self.doubt_absence(resource, node, history);
        }
    }

    /// Probes an inactive VM again if its last operation ran with other parameters, such as a mistyped file name. The VM may be
    /// running on the node after all.
    fn doubt_absence(&mut self, resource: ResourceId, node: NodeIndex, history: Element<'a>) {
        let known = self.rsc(resource);
        if known.provider.as_deref() == Some("hafen")
            && matches!(known.type_.as_str(), "libvirt" | "xen")
            && record::sorted(history)
                .last()
                .is_some_and(|last| self.ran_with_other_parameters(resource, node, last))
        {
            self.doubt_state(resource, node);
        }
    }

    /// Whether the history records another agent for the resource than the configured one.
    fn agent_changed(&self, resource: ResourceId, history: Element<'a>) -> bool {
        let known = self.rsc(resource);
        let given = |name: &str| history.attribute(name).filter(|value| !value.is_empty());
        given("type").unwrap_or("") != known.type_
            || given("provider") != known.provider.as_deref()
            || given("class").unwrap_or("") != known.class
    }

    /// Schedules deleting a resource's history on a node, after its stop and before its next start.
    fn forget_history(&mut self, resource: ResourceId, node: NodeIndex, why: &str) {
        if self.rsc(resource).failed || self.node(node).unclean || !self.node(node).online {
            return;
        }
        let delete = self.resource_action(resource, Task::Delete, Some(node), false);
        self.give_reason(delete, why, false);
        self.order_tasks((resource, Task::Stop), (resource, Task::Delete), relation::ORDERED);
        self.order_tasks((resource, Task::Delete), (resource, Task::Start), relation::ORDERED);
    }

    /// Checks the operations recorded since the resource's last start for configuration changes.
    fn check_operations(&mut self, resource: ResourceId, node: NodeIndex, history: Element<'a>) {
        let operations = record::sorted(history);
        let (start, stop) = record::active_range(&operations);
        if start < stop {
            return;
        }
        for operation in operations.get(start.unwrap_or(0)..).unwrap_or_default() {
            let recurring = operation.interval_ms > 0;
            if recurring && (self.rsc(resource).maintenance || self.node(node).maintenance) {
                self.cancel_recorded(resource, node, operation, "maintenance mode");
            } else if (recurring
                || matches!(operation.task, "monitor" | "start" | "promote" | "migrate_from"))
                && self.check_operation(resource, node, operation)
                && self.fail_count(resource, node, true).count != 0
            {
                self.forget_failures(resource, node);
            }
        }
    }

    /// Cancels a recurring operation from the history. The cancellation is ordered after the resource's stop.
    fn cancel_recorded(&mut self, resource: ResourceId, node: NodeIndex, operation: &Record<'a>, why: &str) {
        let task = self.task(operation.task);
        let cancel = self.cancel(resource, node, task, operation.interval_ms, why);
        if let Some(call) = operation.element.attribute("call-id") {
            self.act_mut(cancel).meta.insert("call_id".into(), call.to_owned());
        }
        self.order(End::Task(resource, Task::Stop), End::Action(cancel), relation::ORDERED);
    }

    /// Returns whether an operation's configuration has changed, and schedules the resulting actions.
    fn check_operation(&mut self, resource: ResourceId, node: NodeIndex, operation: &Record<'a>) -> bool {
        if operation.interval_ms > 0
            && self.configured_operation(resource, operation.task, operation.interval_ms).is_none()
        {
            if self.properties.cancel_orphans {
                self.cancel_recorded(resource, node, operation, "orphan");
            }
            return true;
        }
        match self.compare_digests(resource, node, operation) {
            Verdict::Same => {
                if self.unfencing && operation.interval_ms > 0 {
                    // A fence device whose monitor is restarted counts as changed.
                    let task = self.task(operation.task);
                    if self.catalogue.stale_recurring.contains(&(resource, node, task, operation.interval_ms))
                    {
                        self.unfence_for(resource, Some(node), "Device parameters changed (reschedule)");
                    }
                }
                return false;
            }
            Verdict::Restart => self.force_restart(resource, node, operation),
            Verdict::Changed | Verdict::Unknown => {
                if operation.interval_ms > 0 {
                    self.unfence_for(resource, Some(node), "Device parameters changed (reschedule)");
                    let task = self.task(operation.task);
                    self.renew_recurring(resource, node, task, operation.interval_ms);
                } else if operation.element.attribute("op-restart-digest").is_some() {
                    self.unfence_for(resource, None, "Device parameters changed (reload)");
                    self.schedule_reload(resource, node);
                } else {
                    self.force_restart(resource, node, operation);
                }
            }
        }
        true
    }

    /// Requires a recurring operation again, on whichever node the resource is assigned to. For any other operation, requires a
    /// start, which implies the stop before it.
    fn force_restart(&mut self, resource: ResourceId, node: NodeIndex, operation: &Record<'a>) {
        let task = if operation.interval_ms > 0 { self.task(operation.task) } else { Task::Start };
        let required =
            self.action_for(Some(resource), task, operation.interval_ms, Key::Operation, None, false);
        self.give_reason(required, CHANGED, true);
        self.unfence_for(resource, Some(node), "Device parameters changed");
    }

    fn schedule_reload(&mut self, resource: ResourceId, node: NodeIndex) {
        let known = self.rsc(resource);
        if !known.managed || known.failed {
            return;
        }
        if known.start_pending {
            // The pending start uses the old parameters. Only a restart is certain to apply the new ones.
            let stop = self.resource_action(resource, Task::Stop, Some(node), false);
            self.give_reason(stop, CHANGED, true);
            return;
        }
        self.resources[resource.0 as usize].reload.0 = true;
        let reload = self.resource_action(resource, Task::ReloadAgent, Some(node), false);
        self.give_reason(reload, CHANGED, false);
        // A restart or demotion applies the new parameters anyway, so it cancels the reload.
        let relation = relation::ORDERED | relation::THEN_CANCELS_FIRST;
        self.order(End::Action(reload), End::Task(resource, Task::Stop), relation);
        self.order(End::Action(reload), End::Task(resource, Task::Demote), relation);
    }
}
