//! The `actions` phase creates every action that may be needed. The `order` phase then decides which of the optional ones are
//! required.

mod attributes;
mod bundle;
mod changes;
mod clone;
mod digests;
mod failcounts;
mod fence;
mod group;
mod migrate;
mod notify;
mod outlook;
mod primitive;
mod probe;
mod reason;
mod recurring;
mod remote;
mod requests;
mod settings;
mod shutdown;
mod task;
mod unfence;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;
use std::rc::Rc;

use crate::input::nvpairs::Values;
use crate::model::{ActionId, Cluster, NoQuorumPolicy, NodeIndex, Requires, ResourceId, Role, Variant};

/// A result of the `actions` phase. Any module can read it, but only this one can write it.
#[derive(Clone, Debug, Default)]
pub struct PhaseOutput<T>(T);

impl<T> Deref for PhaseOutput<T> {
    type Target = T;

    #[inline]
    fn deref(&self) -> &T {
        &self.0
    }
}

/// Indexes and caches for creating and finding actions. Only this module can write them.
#[derive(Debug, Default)]
pub(crate) struct Catalogue {
    /// Actions that belong to no resource.
    free_actions: Vec<ActionId>,
    /// The resources that still need a probe on a managed remote node, even if this plan cannot run it.
    unprobed: Vec<(NodeIndex, ResourceId)>,
    /// The names of agent-specific tasks, indexed by `Task::Other`.
    task_names: Vec<String>,
    /// The configured settings of each resource's operations, by task and interval in milliseconds.
    settings: Vec<BTreeMap<(Task, u64), Rc<Settings>>>,
    /// Recurring operations that must be restarted although the history shows them as running: resource, node, task, interval in
    /// milliseconds.
    stale_recurring: BTreeSet<(ResourceId, NodeIndex, Task, u64)>,
}

/// A step that may become part of the plan. Dereferences to its `ActionFlags`.
#[derive(Clone, Debug)]
pub struct Action {
    pub(crate) key: Key,
    pub task: Task,
    /// The task that a cancellation cancels. Equals `task` for other actions.
    pub(crate) cancels: Task,
    pub node: Option<NodeIndex>,
    pub resource: Option<ResourceId>,
    pub interval_ms: u64,
    pub(crate) requires: Requires,
    pub(crate) priority: i32,
    /// Additional `CRM_meta_*` values for the graph.
    pub meta: Values,
    pub(crate) settings: Rc<Settings>,
    /// The expected exit code, if it is not 0.
    pub(crate) target_rc: Option<u8>,
    /// The notification variables for clone instances, named without the prefix `CRM_meta_notify_`.
    pub(crate) notify: Option<Rc<Values>>,
    outlook: outlook::ProtectedFlags,
}

impl Deref for Action {
    type Target = ActionFlags;

    #[inline]
    fn deref(&self) -> &ActionFlags {
        &self.outlook
    }
}

impl Action {
    /// Whether the graph names the action's node. The only pseudo-action with a node is the fencing of a guest node.
    pub(crate) fn is_on_node(&self) -> bool {
        !self.pseudo || self.task == Task::Fence
    }
}

impl<'a> Cluster<'a> {
    /// Returns the action with the given ID.
    #[must_use]
    pub fn act(&self, action: ActionId) -> &Action {
        &self.actions[action.0 as usize]
    }

    fn act_mut(&mut self, action: ActionId) -> &mut Action {
        &mut self.actions.0[action.0 as usize]
    }

    /// Returns the actions that belong to no resource, in creation order.
    pub(crate) fn free_actions(&self) -> &[ActionId] {
        &self.catalogue.free_actions
    }

    /// Returns the oldest matching action. `None` as the node, in the argument or in the action, matches any node.
    fn find_action(
        &self,
        resource: Option<ResourceId>,
        task: Task,
        interval_ms: u64,
        key: &Key,
        node: Option<NodeIndex>,
    ) -> Option<ActionId> {
        let known = match resource {
            Some(resource) => &*self.rsc(resource).actions,
            None => &self.catalogue.free_actions,
        };
        known.iter().copied().find(|action| {
            let action = self.act(*action);
            action.task == task
                && action.interval_ms == interval_ms
                && (action.node == node || action.node.is_none() || node.is_none())
                && action.key == *key
        })
    }

    /// Returns the matching action, and creates it if there is none. With `node` as `None`, an action on any node matches. An
    /// existing action becomes required unless `optional` is set, and gets `node` if it has none.
    fn action_for(
        &mut self,
        resource: Option<ResourceId>,
        task: Task,
        interval_ms: u64,
        key: Key,
        node: Option<NodeIndex>,
        optional: bool,
    ) -> ActionId {
        let action = match self.find_action(resource, task, interval_ms, &key, node) {
            Some(action) => action,
            None => self.new_action(resource, task, interval_ms, key, node, optional),
        };
        if node.is_some() && self.act(action).node.is_none() {
            self.act_mut(action).node = node;
        }
        self.settle_optional(action, optional);
        self.judge_runnable(action);
        action
    }

    /// Requires the action unless `optional` is set. An action that would change an unmanaged resource is always made optional.
    fn settle_optional(&mut self, action: ActionId, optional: bool) {
        let known = self.act(action);
        let unmanaged = known.resource.is_some_and(|resource| !self.rsc(resource).managed);
        if unmanaged && known.node.is_some() && !known.pseudo && known.interval_ms == 0 {
            self.waive(action);
        } else if !optional {
            self.require(action);
        }
    }

    /// Finds or creates an action that belongs to no resource.
    fn free_action(&mut self, task: Task, name: &str, node: Option<NodeIndex>, optional: bool) -> ActionId {
        self.action_for(None, task, 0, Key::Named(name.into()), node, optional)
    }

    /// Finds or creates a pseudo-action of a resource.
    fn pseudo_action(
        &mut self,
        resource: ResourceId,
        task: Task,
        optional: bool,
        runnable: bool,
    ) -> ActionId {
        let action = self.resource_action(resource, task, None, optional);
        self.make_pseudo(action);
        self.set_runnable(action, runnable);
        action
    }

    fn new_action(
        &mut self,
        resource: Option<ResourceId>,
        task: Task,
        interval_ms: u64,
        key: Key,
        node: Option<NodeIndex>,
        optional: bool,
    ) -> ActionId {
        let id = ActionId(u32::try_from(self.actions.len()).unwrap_or(u32::MAX));
        let settings = self.settings_for(resource, task, interval_ms);
        let requires = match resource {
            Some(resource) => self.requires(resource, task, &settings),
            None => Requires::Nothing,
        };
        self.actions.0.push(Action {
            key,
            task,
            cancels: task,
            node,
            resource,
            interval_ms,
            requires,
            priority: 0,
            meta: Values::new(),
            settings,
            target_rc: None,
            notify: None,
            outlook: outlook::begin(optional),
        });
        match resource {
            Some(resource) => self.resources[resource.0 as usize].actions.0.push(id),
            None => self.catalogue.free_actions.push(id),
        }
        id
    }

    fn requires(&self, resource: ResourceId, task: Task, settings: &Settings) -> Requires {
        if !matches!(task, Task::Start | Task::Promote) {
            return Requires::Nothing;
        }
        match settings.values.get("requires").map(String::as_str) {
            Some("nothing") => Requires::Nothing,
            Some("quorum") => Requires::Quorum,
            Some("fencing") => Requires::Fencing,
            Some("unfencing") => Requires::Unfencing,
            _ => self.rsc(resource).requires,
        }
    }

    /// Sets whether an action is runnable on its node. A managed resource's stop on an offline node marks that node as unclean.
    fn judge_runnable(&mut self, action: ActionId) {
        let known = self.act(action);
        let Some(resource) = known.resource else { return };
        if known.pseudo {
            return;
        }
        let (task, requires) = (known.task, known.requires);
        let Some(node) = known.node else {
            self.set_runnable(action, false);
            return;
        };
        let place = self.node(node);
        let done_there = task != Task::LrmDelete;
        // An offline guest node comes up when its VM or container starts.
        let (online, unclean) = (place.online || place.guest && !place.link.needs_reset, place.unclean);
        if done_there && !online {
            self.set_runnable(action, false);
            let known = self.rsc(resource);
            if known.managed && !known.left_alone && task == Task::Stop && !unclean {
                self.mark_unclean(node, "resource actions are unrunnable");
            }
        } else if done_there && place.pending && !self.is_kept_without_daemon(resource, task, node) {
            self.set_runnable(action, false);
        } else if requires == Requires::Nothing {
            let is_beyond_reach = place.guest && !self.can_fence(node);
            self.forget_reason(action);
            self.set_runnable(action, !is_beyond_reach);
        } else {
            self.judge_by_quorum(action, resource);
        }
    }

    /// Whether the task is the start or promotion for a role that the resource already has on a host whose daemon is down. If
    /// that task were unrunnable, everything ordered after the resource would be stopped.
    fn is_kept_without_daemon(&self, resource: ResourceId, task: Task, node: NodeIndex) -> bool {
        let known = self.rsc(resource);
        let has_role = task == Task::Start || task == Task::Promote && known.role == Role::Promoted;
        has_role && known.running_on.contains(&node) && self.node(node).lacks_daemon()
    }

    /// Applies `no-quorum-policy` to an action that requires quorum.
    fn judge_by_quorum(&mut self, action: ActionId, resource: ResourceId) {
        let mut policy = self.properties.no_quorum;
        if self.properties.have_quorum {
            policy = NoQuorumPolicy::Ignore;
        } else if policy == NoQuorumPolicy::Demote {
            policy = NoQuorumPolicy::Stop;
            if self.rsc(resource).role > Role::Started {
                policy = NoQuorumPolicy::Ignore;
                self.set_next_role(resource, self.rsc(resource).placing.next_role.min(Role::Unpromoted));
            }
        }
        let blocked = match policy {
            NoQuorumPolicy::Stop => Some("no quorum"),
            NoQuorumPolicy::Freeze => {
                let known = self.rsc(resource);
                let grows = !self.is_wholly_active(resource) || known.placing.next_role > known.role;
                grows.then_some("quorum freeze")
            }
            _ => None,
        };
        if let Some(reason) = blocked {
            self.set_runnable(action, false);
            self.give_reason(action, reason, true);
        } else if policy != NoQuorumPolicy::Freeze {
            // Under `freeze`, an action that was found unrunnable stays unrunnable.
            self.set_runnable(action, true);
        }
    }

    /// Whether a resource is active on a node that is online or unclean. For an unmanaged resource, any node counts.
    fn is_wholly_active(&self, resource: ResourceId) -> bool {
        let known = self.rsc(resource);
        known.running_on.iter().any(|node| {
            let place = self.node(*node);
            place.unclean || place.online || !known.managed
        })
    }

    /// Creates the actions of all resources.
    pub(crate) fn create_actions(&mut self) {
        for resource in self.top.clone() {
            self.create_resource_actions(resource);
        }
    }

    fn create_resource_actions(&mut self, resource: ResourceId) {
        match self.rsc(resource).variant {
            Variant::Primitive => self.create_primitive_actions(resource),
            Variant::Group => self.create_group_actions(resource),
            Variant::Clone => self.create_clone_actions(resource),
            Variant::Bundle => self.create_bundle_actions(resource),
        }
    }

    pub(crate) fn create_internal_orders(&mut self) {
        for resource in self.top.clone() {
            self.create_resource_orders(resource);
        }
    }

    fn create_resource_orders(&mut self, resource: ResourceId) {
        match self.rsc(resource).variant {
            Variant::Primitive => self.create_primitive_orders(resource),
            Variant::Group => self.create_group_orders(resource),
            Variant::Clone => self.create_clone_orders(resource),
            Variant::Bundle => self.create_bundle_orders(resource),
        }
    }
}

pub(crate) use attributes::Shared;
pub use digests::{hashed_fewer, parameters_digest};
pub use outlook::ActionFlags;
pub use reason::{DEFAULT_STOP_REASON, Flag, Reason};
pub(crate) use settings::Settings;
pub use task::Task;
pub(crate) use task::{Key, operation_key};
