//! Reads the operation history in the status section, and matches it to resources.

use std::ops::Bound;

use hafen_cib::xml::Element;

use super::blank::blank;
use super::find::{Guess, Guesses};
use super::history::NodeHistory;
use super::record::{self, Record};
use crate::ledger::Cause;
use crate::model::{Cluster, NodeIndex, Requires, ResourceId, Role, Task, Variant};
use crate::score;

/// Attribute of a `node_state` that replaces the records of probes with the result "not running". It lists the IDs of primitives
/// outside clones, separated by spaces. Only the coordinator's own input has it.
pub const PROBED_ABSENT: &str = "hafen-probed-absent";

impl<'a> Cluster<'a> {
    /// Reads all operation history.
    pub(crate) fn unpack_history(&mut self) {
        let status = self.document.root().child("status").into_iter();
        let mut unread: Vec<(NodeIndex, Element<'a>)> = status
            .flat_map(|status| status.children_named("node_state"))
            .filter_map(|state| Some((self.node_of_state(state)?, state)))
            .collect();
        // Without fencing, an offline node is assumed to run no resources. Its history is still needed for shutdown locks.
        let all = self.properties.stonith || self.properties.shutdown_lock;
        let mut guesses = Guesses::default();
        self.find_remote_history();
        // Whether a remote or guest node is up depends on the histories of other nodes, so repeat until a round reads no more.
        for _ in 0..unread.len() {
            let before = unread.len();
            unread.retain(|&(node, state)| {
                let known = self.node(node);
                let is_due = if known.remote { self.is_connected(node) } else { all || known.online };
                if is_due {
                    self.unpack_node_history(node, state, &mut guesses);
                }
                !is_due
            });
            if unread.len() == before {
                break;
            }
        }
        for (node, state) in unread {
            if self.properties.stonith && !self.node(node).latent {
                self.unpack_node_history(node, state, &mut guesses);
            }
        }
        self.settle_remote_nodes();
        if self.decides_remote {
            self.strip_unread_nodes();
        }
    }

    /// Removes all attributes except `#kind` from remote and guest nodes that are not in the `nodes` section and whose state was
    /// not read. Rules then cannot match them by name.
    fn strip_unread_nodes(&mut self) {
        let nodes = self.document.root().child("configuration").and_then(|known| known.child("nodes"));
        let listed = |name: &str| {
            let mut nodes = nodes.into_iter().flat_map(|nodes| nodes.children_named("node"));
            nodes.any(|node| node.attribute("uname") == Some(name))
        };
        for node in self.nodes_mut().filter(|node| node.remote && !node.unpacked && !listed(&node.uname)) {
            node.attributes.retain(|name, _| name == "#kind");
        }
    }

    fn unpack_node_history(&mut self, node: NodeIndex, state: Element<'a>, guesses: &mut Guesses) {
        if self.node(node).remote {
            self.unpack_remote_state(node, state);
        }
        self.unpack_failed_migrations(node, state);
        let mut has_orphans = false;
        for (at, record) in records(state).enumerate() {
            has_orphans |=
                self.unpack_record(node, record, guesses.at(at)).is_some_and(|known| self.rsc(known).orphan);
        }
        if has_orphans {
            records(state).for_each(|record| self.link_former_container(record));
        }
        for resource in self.resources_listed(state.attribute(PROBED_ABSENT).unwrap_or_default()) {
            self.unpack_absence(resource, node);
        }
    }

    /// Resolves a list of IDs. It is usually sorted and nearly complete, so the previous match's successor is tried before a
    /// lookup.
    fn resources_listed(&self, ids: &str) -> Vec<ResourceId> {
        let from = |id: &str| self.by_id.range::<str, _>((Bound::Included(id), Bound::Unbounded));
        let mut rest = from("");
        let find = |id: &str| {
            let is_it = |(known, _): &(&String, &ResourceId)| *known == id;
            let found = rest.next().filter(is_it).or_else(|| {
                rest = from(id);
                rest.next().filter(is_it)
            });
            found.map(|(_, resource)| *resource)
        };
        ids.split_ascii_whitespace().filter_map(find).collect()
    }

    /// Has the same effect as a history with one probe that returned "not running".
    fn unpack_absence(&mut self, resource: ResourceId, node: NodeIndex) {
        let saved = std::mem::replace(&mut self.rsc_mut(resource).role, Role::Stopped);
        self.set_next_role(resource, Role::Unknown);
        self.finish_history(&NodeHistory::new(resource, node), saved);
    }

    /// Applies a history that has been read. The resource keeps the highest role that it has on any node.
    fn finish_history(&mut self, history: &NodeHistory<'a>, role_elsewhere: Role) {
        self.settle_state(history);
        self.apply_target_role(history.resource);
        if role_elsewhere > self.rsc(history.resource).role {
            self.rsc_mut(history.resource).role = role_elsewhere;
        }
    }

    fn unpack_record(
        &mut self,
        node: NodeIndex,
        element: Element<'a>,
        guess: &mut Guess,
    ) -> Option<ResourceId> {
        let id = element.attribute("id")?;
        let operations = record::sorted(element);
        let locks = self.properties.shutdown_lock;
        if operations.is_empty() && !locks {
            return None;
        }
        let found = self.resource_of_record(node, id, guess);
        let orphan = || if operations.is_empty() { None } else { Some(()) };
        let resource = found.or_else(|| orphan().and_then(|()| self.adopt_orphan(id, element)))?;
        if locks && let Some(time) = element.attribute("shutdown-lock").and_then(score::leading_integer) {
            self.apply_shutdown_lock(resource, node, time);
        }
        let saved = self.rsc(resource).role;
        self.rsc_mut(resource).role = Role::Unknown;
        let mut history = NodeHistory::new(resource, node);
        for operation in &operations {
            self.unpack_operation(&mut history, *operation);
        }
        self.note_active_operations(&history, &operations);
        self.finish_history(&history, saved);
        Some(resource)
    }

    /// Records the recurring operations that the history shows as active. Marks those with an expired failure for a restart,
    /// unless the history has an older result of the same operation since the last start.
    fn note_active_operations(&mut self, history: &NodeHistory<'a>, operations: &[Record<'a>]) {
        let (resource, node) = (history.resource, history.node);
        if !self.node(node).online {
            return;
        }
        let (start, stop) = record::active_range(operations);
        let begin = start.unwrap_or(0);
        for expired in &history.expired_recurring {
            let first = operations.iter().skip(begin).find(|operation| operation.same_operation(expired));
            if (self.connects_by_host(resource)
                || first.is_some_and(|first| first.element.node() == expired.element.node()))
                && expired.element.attribute("op-digest").is_some()
            {
                let task = self.task(expired.task);
                self.renew_recurring(resource, node, task, expired.interval_ms);
            }
        }
        for (at, operation) in operations.iter().enumerate() {
            let over = start < stop && stop.is_some_and(|stop| at <= stop);
            if over || at < begin || operation.interval_ms == 0 || operation.status == record::status::PENDING
            {
                continue;
            }
            let task = self.task(operation.task);
            let interval_ms = operation.interval_ms;
            self.input.0.active_recurring.insert((resource, node, task, interval_ms));
            // Create its action here, so that it precedes all actions created later.
            self.running_recurring(resource, node, task, interval_ms);
        }
    }

    fn apply_target_role(&mut self, resource: ResourceId) {
        let Some(wanted) = self.target_role(resource) else { return };
        let next_role = self.rsc(resource).placing.next_role;
        if next_role == Role::Unknown || wanted < next_role {
            self.set_next_role(resource, wanted);
        }
    }

    /// Returns `target-role` if it restricts the resource. `Started` and `Promoted` give `None`, because they are the default
    /// behavior.
    pub fn target_role(&self, resource: ResourceId) -> Option<Role> {
        match Role::parse(self.rsc(resource).meta.get("target-role")?)? {
            Role::Stopped => Some(Role::Stopped),
            Role::Unpromoted if self.is_promotable_part(resource) => Some(Role::Unpromoted),
            _ => None,
        }
    }

    /// Whether a resource is a promotable clone, or a part of one.
    pub fn is_promotable_part(&self, resource: ResourceId) -> bool {
        self.in_promotable(resource)
    }

    fn apply_shutdown_lock(&mut self, resource: ResourceId, node: NodeIndex, time: i64) {
        if !self.properties.shutdown_lock || time <= 0 {
            return;
        }
        let limit = self.properties.shutdown_lock_limit_seconds;
        if limit > 0 && self.now > time.saturating_add(limit) {
            // The lock has expired, so delete the resource's history on the node.
            self.resource_action(resource, Task::LrmDelete, Some(node), false);
            return;
        }
        let resource = self.rsc_mut(resource);
        resource.lock_node = Some(node);
        resource.lock_time = time;
    }

    /// Returns the resource that a history belongs to. Instances of anonymous clones are matched by node.
    fn resource_of_record(&mut self, node: NodeIndex, id: &str, guess: &mut Guess) -> Option<ResourceId> {
        let found = match self.recorded_name(id, guess) {
            // The ID names a group, clone or bundle, so the history belongs to a removed primitive.
            Some(found) if self.rsc(found).variant != Variant::Primitive => return None,
            Some(found) => found,
            None => {
                // Even a clone without instances has a first one to match.
                let first = *self.by_id.get(&format!("{}:0", base_name(id)))?;
                if self.rsc(first).unique || self.rsc(first).variant != Variant::Primitive {
                    return None;
                }
                first
            }
        };
        let clone = self.clone_of(found).filter(|clone| !self.rsc(*clone).unique);
        let found = match clone {
            Some(clone) if self.rsc(clone).bundle.is_some() => {
                let is_here = |instance: &ResourceId| {
                    self.replica_of(*instance).is_some_and(|its| its.node == Some(node))
                };
                self.rsc(clone).children.iter().copied().find(is_here)?
            }
            Some(clone) => self.instance_for(clone, node, base_name(id))?,
            None => found,
        };
        if id != self.rsc(found).id && id != self.rsc(found).history_id {
            id.clone_into(&mut self.rsc_mut(found).history_id);
        }
        Some(found)
    }

    /// Picks the primitive of an anonymous clone for a history on `node`: from the instance known to be on that node, else from
    /// the first inactive instance, else from a new one.
    fn instance_for(&mut self, clone: ResourceId, node: NodeIndex, base: &str) -> Option<ResourceId> {
        let mut inactive: Option<ResourceId> = None;
        let mut taken = false;
        let mut active: Option<ResourceId> = None;
        for instance in self.rsc(clone).children.clone() {
            match self.known_place(instance) {
                Some(place) if place == node => {
                    let Some(member) = self.member_named(instance, base) else { continue };
                    if self.rsc(member).running_on.is_empty() {
                        active = Some(member);
                        break;
                    }
                    // The node has several histories of this clone, left from when it was globally unique.
                    taken = true;
                }
                Some(_) => {}
                None if !taken && inactive.is_none() && !self.rsc(instance).blocked => {
                    inactive = self.member_named(instance, base).filter(|member| {
                        self.rsc(*member).pending_task.as_ref().is_none_or(|(_, place)| *place == node)
                    });
                }
                None => {}
            }
        }
        let mut found = active.or(if taken { None } else { inactive });
        if let Some(member) = found {
            // Instances that need no fencing may start elsewhere while a lost node still runs one, so count that one as an extra
            // instance.
            let fenced_first = matches!(self.rsc(member).requires, Requires::Fencing | Requires::Unfencing);
            // A guest node is always fenced first, by stopping its VM.
            let lost = (self.node(node).unclean || !self.node(node).online) && !self.node(node).guest;
            if !fenced_first && lost && !self.is_everywhere(clone) {
                found = None;
            }
        }
        found.or_else(|| {
            let number = u32::try_from(self.rsc(clone).children.len()).unwrap_or(u32::MAX);
            let options = self.rsc(clone).clone.as_ref();
            let beyond = options.is_some_and(|options| i64::from(number) >= i64::from(options.max));
            let instance = self.add_instance(clone, number, beyond)?;
            self.member_named(instance, base)
        })
    }

    /// Returns a node where any part of an instance is active or has a pending operation.
    fn known_place(&self, instance: ResourceId) -> Option<NodeIndex> {
        self.family(instance).into_iter().find_map(|member| {
            let known = self.rsc(member);
            known.running_on.first().copied().or_else(|| known.pending_task.as_ref().map(|(_, node)| *node))
        })
    }

    fn member_named(&self, instance: ResourceId, base: &str) -> Option<ResourceId> {
        self.family(instance).into_iter().find(|member| {
            self.rsc(*member).variant == Variant::Primitive && base_name(&self.rsc(*member).id) == base
        })
    }

    /// Whether `clone-max` equals the number of nodes.
    fn is_everywhere(&self, clone: ResourceId) -> bool {
        let nodes = self.nodes.iter().filter(|node| !node.ping && !node.latent).count();
        self.rsc(clone)
            .clone
            .as_ref()
            .is_some_and(|options| usize::try_from(options.max).unwrap_or(0) == nodes)
    }

    /// Adds an orphan: a resource that has a history but no configuration.
    fn adopt_orphan(&mut self, id: &str, record: Element<'a>) -> Option<ResourceId> {
        let class = record.attribute("class")?;
        let type_ = record.attribute("type")?;
        let mut resource = blank(id.to_owned(), record, Variant::Primitive);
        resource.class = class.to_owned();
        resource.type_ = type_.to_owned();
        resource.provider =
            record.attribute("provider").filter(|provider| !provider.is_empty()).map(str::to_owned);
        resource.orphan = true;
        resource.stonith_device = class == "stonith";
        // An orphaned fence device can still fence.
        self.input.0.have_stonith_devices |= class == "stonith";
        self.add_meta(&mut resource);
        let handle = self.add_resource(resource);
        self.input.0.top.push(handle);
        self.link_connection(handle);
        if let Some(why) = self.reason_to_leave(handle) {
            self.leave_alone(handle, why);
        } else if !self.properties.stop_orphans {
            self.rsc_mut(handle).managed = false;
        } else {
            for node in self.node_indices() {
                self.ban(handle, node, Cause::Orphan);
            }
        }
        Some(handle)
    }
}

/// A resource's name without an instance number.
pub fn base_name(id: &str) -> &str {
    match id.rsplit_once(':') {
        Some((base, number)) if !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit()) => {
            base
        }
        _ => id,
    }
}

pub(super) fn records(state: Element<'_>) -> impl Iterator<Item = Element<'_>> {
    state
        .child("lrm")
        .and_then(|lrm| lrm.child("lrm_resources"))
        .into_iter()
        .flat_map(|resources| resources.children_named("lrm_resource").collect::<Vec<_>>())
}
