//! The scheduler's model of the cluster. Nodes, resources, constraints and actions are stored in arenas and referenced by index.

mod node;
mod resource;

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;
use std::rc::Rc;

use hafen_cib::xml::{Document, Element};

pub(crate) use crate::actions::Task;
use crate::actions::{Action, Catalogue};
use crate::build::FlagChanges;
use crate::date::Seconds;
use crate::input::left_alone::{LeftAlone, RemoteHistory};
use crate::input::nvpairs::Values;
use crate::input::rules::NextChange;
use crate::ledger::Journal;
use crate::order::Relations;
pub use crate::role::Role;
pub(crate) use crate::score_rows::Amounts;
use crate::score_rows::ScoreRow;
use crate::{actions, assign, input};
pub use node::{Node, NodeFacts};
pub(crate) use node::{Remote, Usage};
pub use resource::{
    CloneOptions, ConfiguredOperation, Placing, ReplicaResources, Resource, ResourceFacts, Variant, Weight,
};
pub(crate) use resource::{Discovery, Recovery, Requires};

/// Index into `Cluster::nodes`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct NodeIndex(pub u32);

/// Index into `Cluster::resources`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ResourceId(pub(crate) u32);

/// Index into `Cluster::actions`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ActionId(pub u32);

impl ResourceId {
    /// The position in `Cluster::resources`.
    pub fn at(self) -> usize {
        self.0 as usize
    }
}

impl NodeIndex {
    pub fn at(self) -> usize {
        self.0 as usize
    }
}

/// The `no-quorum-policy` option.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoQuorumPolicy {
    Stop,
    Freeze,
    Ignore,
    Demote,
    Suicide,
}

/// The `placement-strategy` option.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Placement {
    Default,
    Utilization,
    Balanced,
    Minimal,
}

/// The parsed cluster options.
#[derive(Clone, Debug)]
pub struct Properties {
    pub values: Values,
    pub have_quorum: bool,
    pub no_quorum: NoQuorumPolicy,
    pub symmetric: bool,
    pub stonith: bool,
    pub(crate) stonith_action: String,
    pub(crate) concurrent_fencing: bool,
    pub startup_fencing: bool,
    /// `have-watchdog`: a lost node is trusted to be reset by its own watchdog.
    pub(crate) watchdog: bool,
    pub maintenance: bool,
    pub managed_default: bool,
    pub stop_all: bool,
    pub(crate) stop_orphans: bool,
    pub(crate) cancel_orphans: bool,
    pub probe: bool,
    pub(crate) start_failure_is_fatal: bool,
    pub placement: Placement,
    pub(crate) shutdown_lock: bool,
    pub(crate) shutdown_lock_limit_seconds: i64,
    pub(crate) node_pending_timeout_seconds: i64,
    pub priority_fencing_delay_seconds: i64,
}

/// A location constraint, evaluated to a score per node.
#[derive(Clone, Debug)]
pub struct Location {
    pub id: String,
    pub resource: ResourceId,
    pub role: Option<Role>,
    pub(crate) discovery: Discovery,
    pub nodes: Vec<(NodeIndex, i32)>,
    /// The id of the rule that it comes from.
    pub rule: Option<String>,
    /// Whether it comes from node health instead of a constraint.
    pub(crate) health: bool,
}

/// A colocation of a dependent resource with a primary one.
#[derive(Clone, Debug)]
pub struct Colocation {
    pub id: String,
    pub dependent: ResourceId,
    pub primary: ResourceId,
    pub score: i32,
    pub dependent_role: Option<Role>,
    pub primary_role: Option<Role>,
    pub node_attribute: Option<String>,
    /// Whether the dependent's preferences move the primary.
    pub(crate) influence: bool,
    /// Whether it is configured, as opposed to implied by a group or container.
    pub(crate) explicit: bool,
    /// Rank among the dependent's colocations, and rank among the primary's. Ties share a rank.
    pub(crate) rank: (u32, u32),
}

/// A ticket constraint's `loss-policy`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LossPolicy {
    Stop,
    Fence,
    Demote,
    Freeze,
}

/// A resource's dependence on a ticket.
#[derive(Clone, Debug)]
pub struct TicketConstraint {
    pub id: String,
    pub resource: ResourceId,
    pub(crate) role: Option<Role>,
    pub ticket: String,
    pub(crate) loss: LossPolicy,
}

/// A site's ticket.
#[derive(Clone, Debug, Default)]
pub(crate) struct Ticket {
    pub(crate) granted: bool,
    pub(crate) standby: bool,
}

/// The data read from the CIB, apart from nodes and resources.
#[allow(clippy::struct_excessive_bools, reason = "independent facts of the input")]
pub struct Input<'a> {
    pub document: &'a Document,
    pub now: Seconds,
    pub(crate) next_change: NextChange,
    pub properties: Properties,
    /// Whether this run schedules any remote or guest nodes.
    pub(crate) decides_remote: bool,
    /// Whether this run leaves alone unjoined nodes and the resources tied to them.
    pub(crate) leaves_alone: bool,
    pub(crate) remote_history: RemoteHistory,
    /// The outermost resources that are left alone, and why.
    pub(crate) left_alone: Vec<(ResourceId, LeftAlone)>,
    /// Resources without a parent, by priority and then in configuration order. Orphans are appended.
    pub top: Vec<ResourceId>,
    pub by_id: BTreeMap<String, ResourceId>,
    pub locations: Vec<Location>,
    pub colocations: Vec<Colocation>,
    pub ticket_constraints: Vec<TicketConstraint>,
    pub(crate) tickets: BTreeMap<String, Ticket>,
    /// The IDs of each template's resources and each tag's members.
    pub(crate) tags: BTreeMap<String, Vec<String>>,
    /// Index of `lrm_resource` elements by node and ID, built on first use.
    pub(crate) histories: OnceCell<BTreeMap<(NodeIndex, &'a str), Element<'a>>>,
    /// For each resource name, the nodes where a probe found that the agent cannot work, with the exit code.
    pub failed_probes: BTreeMap<String, Vec<(NodeIndex, i32)>>,
    /// Failed operations to report, each with the node that recorded it.
    pub failed_operations: Vec<(NodeIndex, Element<'a>)>,
    pub(crate) unfencing: bool,
    pub(crate) have_stonith_devices: bool,
    /// Nothing is started or stopped: fencing is enabled, and there is no device.
    pub hold_still: bool,
    /// Recurring operations that history shows as running.
    pub(crate) active_recurring: BTreeSet<(ResourceId, NodeIndex, Task, u64)>,
    /// Whether secrets in the CIB may have been redacted.
    pub(crate) sanitized: bool,
}

/// Records and working data of the assignment phase.
#[derive(Default)]
pub struct Assignment {
    pub(crate) journal: Journal,
    /// The requested scores and capacities, in the order in which they were computed.
    pub score_rows: Vec<ScoreRow>,
    pub(crate) want_scores: bool,
    pub(crate) want_utilization: bool,
    pub(crate) has_cordons: bool,
    /// Pool of unused weight tables.
    pub(crate) spare_tables: Vec<Vec<Weight>>,
    /// Cache of each resource's colocations, as dependent and as primary.
    pub(crate) colocation_lists: Vec<[Option<Rc<[usize]>>; 2]>,
}

/// The whole working state of one run. Dereferences to its [`Input`].
///
/// Each phase's results are sealed: only that phase's module can write them. Another phase that needs a change calls a method of
/// `input/revisions.rs`, `actions/requests.rs`, `actions/outlook.rs` or `order/requests.rs`.
pub struct Cluster<'a> {
    pub(crate) input: input::PhaseOutput<Input<'a>>,
    pub assignment: assign::PhaseOutput<Assignment>,
    pub nodes: Vec<Node>,
    pub resources: Vec<Resource<'a>>,
    pub actions: actions::PhaseOutput<Vec<Action>>,
    pub(crate) catalogue: Catalogue,
    pub(crate) relations: Relations,
    pub(crate) warnings: Vec<String>,
    pub(crate) seen: FlagChanges,
}

impl<'a> Deref for Cluster<'a> {
    type Target = Input<'a>;

    #[inline]
    fn deref(&self) -> &Input<'a> {
        &self.input
    }
}

impl<'a> Cluster<'a> {
    pub fn node(&self, node: NodeIndex) -> &Node {
        &self.nodes[node.at()]
    }

    pub fn rsc(&self, resource: ResourceId) -> &Resource<'a> {
        &self.resources[resource.0 as usize]
    }

    pub fn node_indices(&self) -> impl Iterator<Item = NodeIndex> + use<> {
        (0..u32::try_from(self.nodes.len()).unwrap_or(u32::MAX)).map(NodeIndex)
    }

    pub fn resource_ids(&self) -> impl Iterator<Item = ResourceId> + use<> {
        (0..u32::try_from(self.resources.len()).unwrap_or(u32::MAX)).map(ResourceId)
    }

    pub fn node_by_name(&self, name: &str) -> Option<NodeIndex> {
        self.nodes
            .iter()
            .position(|node| node.uname.eq_ignore_ascii_case(name))
            .or_else(|| self.nodes.iter().position(|node| node.id == name))
            .map(|at| NodeIndex(u32::try_from(at).unwrap_or(u32::MAX)))
    }

    /// The outermost group or clone that contains this resource, or else itself.
    pub fn top_of(&self, resource: ResourceId) -> ResourceId {
        let mut at = resource;
        while let Some(parent) = self.rsc(at).parent {
            at = parent;
        }
        at
    }

    /// Like `top_of`, but returns the enclosing bundle if there is one.
    pub fn outermost(&self, resource: ResourceId) -> ResourceId {
        let top = self.top_of(resource);
        self.rsc(top).bundle.unwrap_or(top)
    }

    /// The clone that a resource is, or is an instance of.
    pub fn clone_of(&self, resource: ResourceId) -> Option<ResourceId> {
        let top = self.top_of(resource);
        (self.rsc(top).variant == Variant::Clone).then_some(top)
    }

    /// The resource and all that it contains, outermost first.
    pub fn family(&self, resource: ResourceId) -> Vec<ResourceId> {
        let mut family = vec![resource];
        let mut at = 0;
        while at < family.len() {
            family.extend(self.rsc(family[at]).children.iter().copied());
            at += 1;
        }
        family
    }
}
