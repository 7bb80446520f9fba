//! The model of a resource, split by the phase that writes each part.

use std::collections::BTreeSet;
use std::ops::Deref;

use hafen_cib::xml::Element;

use super::{ActionId, Amounts, NodeIndex, ResourceId, Role};
use crate::input::nvpairs::Values;
use crate::{actions, assign, input};

/// A primitive, group, clone or bundle, or a part of one. Dereferences to its [`ResourceFacts`].
#[derive(Clone, Debug)]
pub struct Resource<'a> {
    pub(crate) facts: input::PhaseOutput<ResourceFacts<'a>>,
    pub placing: assign::PhaseOutput<Placing>,
    pub actions: actions::PhaseOutput<Vec<ActionId>>,
    pub(crate) reload: actions::PhaseOutput<bool>,
}

impl<'a> Deref for Resource<'a> {
    type Target = ResourceFacts<'a>;

    #[inline]
    fn deref(&self) -> &ResourceFacts<'a> {
        &self.facts
    }
}

/// A resource's assignment: its scores, node and next role, and the progress of the decision.
#[derive(Clone, Debug, Default)]
#[allow(clippy::struct_excessive_bools, reason = "independent facts of a decision")]
pub struct Placing {
    pub next_role: Role,
    pub allowed: Vec<Weight>,
    pub(crate) provisional: bool,
    pub(crate) assigning: bool,
    pub assigned_to: Option<NodeIndex>,
    /// The score on the assigned node.
    pub assigned_score: i32,
    /// Set while its colocation preferences are being merged, to prevent endless recursion.
    pub(crate) merged: bool,
    /// The score that a correction has added on the nodes that it does not avoid.
    pub(crate) not_avoided_score: i32,
    /// An instance's promotion score, from its agent, constraints and colocations.
    pub(crate) promotion_priority: i32,
    /// Sort key that ranks an instance among the candidates for promotion.
    pub(crate) promotion_index: i32,
    /// Whether a promotable clone has added the promotion scores.
    pub(crate) promotion_scores_added: bool,
    /// Whether a clone's instances are assigned and the choice of their roles has begun.
    pub(crate) chooses_roles: bool,
}

/// The `resource-discovery` setting, which controls where a resource is probed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Discovery {
    #[default]
    Always,
    Never,
    Exclusive,
}

/// A resource's score and discovery setting on one node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Weight {
    pub score: i32,
    /// Whether the node is in the resource's table at all.
    pub present: bool,
    pub(crate) discovery: Discovery,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Variant {
    Primitive,
    Group,
    Clone,
    Bundle,
}

/// One container of a bundle, with its related resources.
#[derive(Clone, Debug)]
pub struct ReplicaResources {
    pub container: ResourceId,
    pub ip: Option<ResourceId>,
    /// The connection to the node inside.
    pub connection: Option<ResourceId>,
    /// The instance that runs inside.
    pub inside: Option<ResourceId>,
    pub(crate) node: Option<NodeIndex>,
    pub address: Option<String>,
}

impl ReplicaResources {
    /// Its parts, in the order in which they are listed.
    pub fn parts(&self) -> impl Iterator<Item = ResourceId> + use<> {
        [self.ip, self.inside, Some(self.container), self.connection].into_iter().flatten()
    }
}

/// The `multiple-active` setting.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Recovery {
    #[default]
    StopStart,
    StopOnly,
    Block,
    StopUnexpected,
}

/// Settings of a clone.
#[derive(Clone, Debug, Default)]
#[allow(clippy::struct_excessive_bools, reason = "independent options")]
pub struct CloneOptions {
    pub max: i32,
    pub(crate) node_max: i32,
    pub(crate) min: i32,
    pub(crate) promoted_max: i32,
    pub(crate) promoted_node_max: i32,
    pub(crate) promotable: bool,
    pub(crate) unique: bool,
    /// Whether the clone is configured as unique, but has a part whose agent can only be cloned anonymously.
    pub(crate) forced_anonymous: bool,
    pub(crate) notify: bool,
    pub(crate) ordered: bool,
    pub(crate) interleave: bool,
}

/// The `requires` setting: the precondition for starting a resource.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Requires {
    Nothing,
    Quorum,
    #[default]
    Fencing,
    Unfencing,
}

/// A resource's configuration and state.
#[derive(Clone, Debug)]
#[allow(clippy::struct_excessive_bools, reason = "independent facts of a resource's state")]
pub struct ResourceFacts<'a> {
    pub id: String,
    /// The name that history uses, without an instance number where instances are interchangeable.
    pub history_id: String,
    pub variant: Variant,
    pub element: Element<'a>,
    pub(crate) template: Option<Element<'a>>,
    /// The group or clone that it is a part of.
    pub parent: Option<ResourceId>,
    /// The bundle that has it among its children.
    pub bundle: Option<ResourceId>,
    pub replicas: Vec<ReplicaResources>,
    /// The parameters of an implied primitive, which has no XML of its own. `element` is then the element that implies it.
    pub(crate) implied: Option<Values>,
    /// For a connection resource, its remote or guest node.
    pub connects: Option<NodeIndex>,
    /// Whether a failed connection waits for `reconnect_interval` before it is retried.
    pub(crate) reconnects_later: bool,
    pub children: Vec<ResourceId>,
    /// The resource that this one runs inside (the meta attribute `container`).
    pub(crate) container: Option<ResourceId>,
    /// The resources whose `container` is this one.
    pub(crate) fillers: Vec<ResourceId>,
    pub class: String,
    pub provider: Option<String>,
    pub type_: String,
    pub meta: Values,
    pub clone: Option<CloneOptions>,
    /// The number of an instance.
    pub instance: Option<u32>,
    pub ops: Vec<ConfiguredOperation<'a>>,
    pub unique: bool,
    pub(crate) notify: bool,
    pub managed: bool,
    /// Whether it is left alone because of an unjoined node (`input/left_alone.rs`).
    pub left_alone: bool,
    /// For the connection to a guest node, the ID of the VM.
    pub guest_of: Option<String>,
    pub blocked: bool,
    pub maintenance: bool,
    pub orphan: bool,
    pub orphan_filler: bool,
    pub failed: bool,
    pub failure_ignored: bool,
    pub(crate) start_pending: bool,
    pub(crate) stop_on_fail: bool,
    pub allow_migrate: bool,
    pub(crate) critical: bool,
    pub stonith_device: bool,
    pub(crate) fence_device_unfences: bool,
    pub(crate) requires: Requires,
    pub(crate) priority: i32,
    pub stickiness: i32,
    pub migration_threshold: i32,
    pub(crate) failure_timeout_seconds: i64,
    pub(crate) recovery: Recovery,
    pub role: Role,
    pub running_on: Vec<NodeIndex>,
    pub(crate) dangling_migrations: Vec<NodeIndex>,
    pub(crate) migration_source: Option<NodeIndex>,
    pub(crate) migration_target: Option<NodeIndex>,
    pub pending_task: Option<(String, NodeIndex)>,
    pub known_on: BTreeSet<NodeIndex>,
    /// The colocations in which it is the dependent, in the order in which they are applied.
    pub this_with: Vec<usize>,
    /// The colocations in which it is the primary, in the order in which they are applied.
    pub with_this: Vec<usize>,
    pub locations: Vec<usize>,
    pub(crate) tickets: Vec<usize>,
    pub utilization: Amounts,
    pub lock_node: Option<NodeIndex>,
    pub(crate) lock_time: i64,
}

impl ResourceFacts<'_> {
    /// Whether its agent is `ocf:pacemaker:remote`.
    #[must_use]
    pub fn is_connection(&self) -> bool {
        self.type_ == "remote" && self.class == "ocf" && self.provider.as_deref() == Some("pacemaker")
    }
}

/// A configured operation of a resource.
#[derive(Clone, Debug)]
pub struct ConfiguredOperation<'a> {
    /// `None` for an operation of an implied resource.
    pub(crate) element: Option<Element<'a>>,
    pub(crate) implied_timeout: Option<String>,
    pub name: String,
    pub interval_ms: u64,
    pub enabled: bool,
    pub(crate) role: Option<Role>,
    /// Whether another operation of the resource has the same name and interval.
    pub(crate) ambiguous: bool,
}
