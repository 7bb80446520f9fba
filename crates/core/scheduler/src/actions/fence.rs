//! Schedules fencing, and orders other actions around it.
//!
//! An unclean node may still run resources, and cannot be asked to stop them. The fencing therefore replaces its stops and
//! demotions, and starts and promotions that require fencing wait for it. Without that order, a resource could run on two nodes
//! at once.

use std::collections::BTreeMap;

use crate::model::{ActionId, Cluster, NoQuorumPolicy, NodeIndex, Requires, ResourceId, Task, Variant};
use crate::order::relation::{INTERNAL, ORDERED, UNRUNNABLE_FIRST_BLOCKS};

/// Fencing reason for a node that has left the membership. Only then can both sides of a split fence each other, so only then
/// does `priority-fencing-delay` apply.
const GONE: &str = "peer is no longer part of the cluster";

/// The actions of all managed primitives that wait for a fencing or are implied by one.
#[derive(Default)]
struct Fenceable {
    /// Actions that require quorum, fencing or unfencing.
    waiting: Vec<ActionId>,
    stops: BTreeMap<NodeIndex, Vec<ActionId>>,
    demotes: BTreeMap<NodeIndex, Vec<ActionId>>,
}

impl<'a> Cluster<'a> {
    /// Creates the fencing of unclean nodes, and the shutdown of nodes that requested it.
    pub(crate) fn create_fencing_and_shutdowns(&mut self) {
        // If no resource is managed, fencing would recover nothing.
        let managed = self.resources.iter().any(|resource| resource.managed);
        let fenceable = self.fenceable();
        let all_stops = self.stops_by_node();
        let (mut of_dc, mut fencings, mut shutdowns) = (None, Vec::new(), Vec::new());
        for node in self.node_indices() {
            let known = self.node(node);
            let is_dc = known.is_dc;
            if known.ping || known.left_alone {
                continue;
            }
            if known.guest {
                if known.link.needs_reset
                    && managed
                    && self.can_fence(node)
                    && let Some(fencing) = self.fencing_of_guest(node)
                {
                    self.order_around_fencing(fencing, node, &fenceable);
                }
            } else if known.unclean && managed && self.can_fence(node) {
                let fencing = self.required_fencing(node);
                self.order_around_fencing(fencing, node, &fenceable);
                if is_dc {
                    of_dc = Some(fencing);
                } else {
                    if !self.properties.concurrent_fencing
                        && let Some(&last) = fencings.last()
                    {
                        self.order_actions(last, fencing, ORDERED);
                    }
                    fencings.push(fencing);
                }
            } else if known.online && known.shutdown && !known.remote {
                let shutdown = self.create_shutdown(node);
                self.order_stops_before_shutdown(node, shutdown, &all_stops);
                if is_dc {
                    of_dc = Some(shutdown);
                } else {
                    shutdowns.push(shutdown);
                }
            }
        }
        let Some(of_dc) = of_dc else { return };
        // The coordinator goes last, to avoid an election after every step. Its fencing need not wait for shutdowns.
        if self.act(of_dc).task == Task::Shutdown {
            for shutdown in shutdowns {
                self.order_actions(shutdown, of_dc, ORDERED);
            }
        }
        // Serial fencings are already ordered among themselves, so waiting for the last one is enough.
        let from = if self.properties.concurrent_fencing { 0 } else { fencings.len().saturating_sub(1) };
        for fencing in &fencings[from..] {
            self.order_actions(*fencing, of_dc, ORDERED);
        }
    }

    fn fenceable(&self) -> Fenceable {
        let mut found = Fenceable::default();
        if !self.nodes.iter().any(|node| node.unclean || node.link.needs_reset) {
            return found;
        }
        for resource in &self.resources {
            if resource.variant != Variant::Primitive || !resource.managed {
                continue;
            }
            for &action in resource.actions.iter() {
                let known = self.act(action);
                if known.requires != Requires::Nothing {
                    found.waiting.push(action);
                }
                let list = match known.task {
                    Task::Stop => &mut found.stops,
                    Task::Demote => &mut found.demotes,
                    _ => continue,
                };
                if let Some(node) = known.node {
                    list.entry(node).or_default().push(action);
                }
            }
        }
        found
    }

    fn stops_by_node(&self) -> BTreeMap<NodeIndex, Vec<ActionId>> {
        let mut stops: BTreeMap<NodeIndex, Vec<ActionId>> = BTreeMap::new();
        if self.nodes.iter().any(|node| node.shutdown) {
            for resource in &self.resources {
                for &action in resource.actions.iter() {
                    let known = self.act(action);
                    if let (Task::Stop, Some(node)) = (known.task, known.node) {
                        stops.entry(node).or_default().push(action);
                    }
                }
            }
        }
        stops
    }

    /// Marks all online nodes as unclean if the partition has lost quorum and `no-quorum-policy` demands that it fence itself.
    pub(crate) fn fence_without_quorum(&mut self) {
        if self.properties.have_quorum || self.properties.no_quorum != NoQuorumPolicy::Suicide {
            return;
        }
        let was_quorate =
            self.document.root().attribute("no-quorum-panic").is_some_and(crate::score::is_true);
        if !was_quorate {
            return;
        }
        for node in self.node_indices() {
            if self.node(node).online {
                self.mark_unclean(node, "cluster does not have quorum");
            }
        }
    }

    /// Whether a node can be fenced. That needs quorum, unless quorum is ignored or the node is in this partition. A guest node
    /// is fenced by stopping its VM or container, so each host of that must be online or fenceable.
    pub(crate) fn can_fence(&self, node: NodeIndex) -> bool {
        if let Some(guest_resource) = self.guest_resource_of(node) {
            let mut hosts = self.rsc(guest_resource).running_on.iter();
            return hosts.all(|&host| self.node(host).online || self.can_fence_by_device(host));
        }
        self.can_fence_by_device(node)
    }

    fn can_fence_by_device(&self, node: NodeIndex) -> bool {
        self.properties.stonith
            && (self.have_stonith_devices || self.properties.watchdog)
            && (self.properties.have_quorum
                || self.properties.no_quorum == NoQuorumPolicy::Ignore
                || self.node(node).online)
    }

    /// Returns the fencing action of a node, and creates it as optional if it does not exist.
    pub(crate) fn possible_fencing(&mut self, node: NodeIndex) -> ActionId {
        let kind = self.properties.stonith_action.clone();
        self.fence_action(node, &kind)
    }

    pub(super) fn required_fencing(&mut self, node: NodeIndex) -> ActionId {
        let fencing = self.possible_fencing(node);
        let reason = self.node(node).fence_reason.clone();
        if self.properties.priority_fencing_delay_seconds > 0 && reason.as_deref() == Some(GONE) {
            let delay_seconds = self.priority_delay_seconds(node);
            self.act_mut(fencing).meta.insert("priority_fencing_delay".into(), delay_seconds.to_string());
        }
        self.require(fencing);
        self.give_reason(fencing, reason.as_deref().unwrap_or("node is unclean"), false);
        fencing
    }

    /// Returns the node's fencing action of the given kind: `reboot`, `off`, or `on` to unfence. A new action is optional.
    pub(super) fn fence_action(&mut self, node: NodeIndex, kind: &str) -> ActionId {
        let found = self.catalogue.free_actions.iter().copied().find(|action| {
            let action = self.act(*action);
            action.task == Task::Fence
                && action.node == Some(node)
                && action.meta.get("stonith_action").is_some_and(|known| known == kind)
        });
        if let Some(found) = found {
            return found;
        }
        let key = format!("stonith-{}-{kind}", self.node(node).uname);
        let fencing = self.free_action(Task::Fence, &key, Some(node), true);
        self.act_mut(fencing).meta.insert("stonith_action".into(), kind.to_owned());
        self.add_device_digests(fencing, node);
        fencing
    }

    /// Returns the `priority-fencing-delay` if the target is a lost cluster node with the highest priority, otherwise 0. There is
    /// no delay if this partition has more than half of the nodes, or if all nodes have the same priority.
    fn priority_delay_seconds(&self, target: NodeIndex) -> i64 {
        if self.node(target).online || self.node(target).remote {
            return 0;
        }
        let members = self.nodes.iter().filter(|node| !node.ping && !node.remote);
        let here = members.clone().filter(|node| node.online).count();
        let all = members.clone().map(|node| node.priority);
        let (least, most) = (all.clone().min().unwrap_or(0), all.max().unwrap_or(0));
        let spared = here <= members.count() / 2 && least != most && self.node(target).priority >= most;
        if spared { self.properties.priority_fencing_delay_seconds } else { 0 }
    }

    fn order_around_fencing(&mut self, fencing: ActionId, target: NodeIndex, fenceable: &Fenceable) {
        for &action in &fenceable.waiting {
            let known = self.act(action);
            let Some(resource) = known.resource else { continue };
            match known.requires {
                Requires::Nothing => {}
                Requires::Fencing | Requires::Unfencing => self.order_actions(fencing, action, ORDERED),
                // Waiting for a fencing that cannot run would stop a healthy connection or device.
                Requires::Quorum if self.is_unrelated_to_remote(resource, target) => {}
                Requires::Quorum => {
                    // The resource may be active on the target if its state there is unknown.
                    if known.task == Task::Start
                        && self.rsc(resource).placing.allowed[target.at()].present
                        && !self.is_state_known(resource, target)
                    {
                        self.order_actions(fencing, action, ORDERED | UNRUNNABLE_FIRST_BLOCKS);
                    }
                }
            }
        }
        for &stop in fenceable.stops.get(&target).into_iter().flatten() {
            self.imply_stop(fencing, stop);
        }
        for &demote in fenceable.demotes.get(&target).into_iter().flatten() {
            self.imply_demote(fencing, demote);
        }
    }

    /// Whether a resource can neither run on a managed remote node nor is the connection to it.
    fn is_unrelated_to_remote(&self, resource: ResourceId, node: NodeIndex) -> bool {
        let link = self.node(node).link;
        link.is_managed && self.needs_member(resource) && link.connection != Some(resource)
    }

    /// Whether a resource's state on a node is known. For an anonymous clone, any instance counts.
    fn is_state_known(&self, resource: ResourceId, node: NodeIndex) -> bool {
        let known = self.rsc(resource);
        // This excludes members of a cloned group: the clone does not record which members are known on the node.
        known.known_on.contains(&node)
            || known.parent.is_some_and(|parent| {
                let parent = self.rsc(parent);
                parent.variant == Variant::Clone && !parent.unique && parent.known_on.contains(&node)
            })
    }

    fn waits_for_fencing(&self, resource: ResourceId, fencing: ActionId) -> bool {
        matches!(self.rsc(resource).requires, Requires::Fencing | Requires::Unfencing)
            || self.act(fencing).node.is_some_and(|node| self.node(node).guest)
    }

    /// Turns a stop on the fenced node into a pseudo-action. If the resource requires fencing, it and its top-level parent count
    /// as stopped only after the fencing.
    fn imply_stop(&mut self, fencing: ActionId, stop: ActionId) {
        let Some(resource) = self.act(stop).resource else { return };
        self.make_pseudo(stop);
        self.set_runnable(stop, true);
        if self.waits_for_fencing(resource, fencing) {
            // Inside a bundle, this ordering could create a cycle.
            if self.bundle_of(resource).is_none() {
                self.order_actions(fencing, stop, ORDERED | INTERNAL);
            }
            let outer = self.actions_of(self.top_of(resource), Task::Stop, 0).last();
            if let Some(outer) = outer {
                self.order_actions(fencing, outer, ORDERED | INTERNAL);
            }
        }
        if self.rsc(resource).notify {
            self.notify_after_fencing(stop, fencing);
        }
    }

    fn imply_demote(&mut self, fencing: ActionId, demote: ActionId) {
        let (Some(resource), Some(node)) = (self.act(demote).resource, self.act(demote).node) else { return };
        let lost = !self.node(node).online || self.node(node).unclean;
        if !(lost || self.rsc(resource).failed) {
            return;
        }
        self.make_pseudo(demote);
        self.set_runnable(demote, true);
        if self.waits_for_fencing(resource, fencing) && self.bundle_of(resource).is_none() {
            self.order_actions(fencing, demote, ORDERED | INTERNAL);
        }
    }
}
