//! The cluster as the scheduler sees it: nodes, resources, constraints and actions in arenas, named by small indices.

#![allow(missing_docs, reason = "fields and variants have the names that the CIB has for them")]

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use hafen_cib::xml::{Document, Element};

pub(crate) use crate::actions::Task;
use crate::actions::{Action, Settings};
use crate::build::Seen;
use crate::date::Seconds;
use crate::input::failures::FailuresByName;
use crate::input::left_alone::{LeftAlone, RemoteHistory};
use crate::input::nvpairs::Values;
use crate::input::rules::NextChange;
use crate::ledger::Journal;
use crate::order::{Order, Worklist};
pub use crate::role::Role;
pub(crate) use crate::score_rows::Amounts;
use crate::score_rows::ScoreRow;

/// A node's place in `Cluster::nodes`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct NodeIndex(pub u32);

/// A resource's place in `Cluster::resources`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ResourceId(pub(crate) u32);

/// An action's place in `Cluster::actions`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ActionId(pub u32);

impl NodeIndex {
    pub fn at(self) -> usize {
        self.0 as usize
    }
}

/// What a partition without quorum does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoQuorumPolicy {
    Stop,
    Freeze,
    Ignore,
    Demote,
    Suicide,
}

/// How load is spread.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Placement {
    Default,
    Utilization,
    Balanced,
    Minimal,
}

/// Cluster options, decoded.
#[derive(Clone, Debug)]
pub struct Properties {
    pub values: Values,
    pub have_quorum: bool,
    pub no_quorum: NoQuorumPolicy,
    pub symmetric: bool,
    pub stonith: bool,
    pub(crate) stonith_action: String,
    pub(crate) concurrent_fencing: bool,
    pub(crate) startup_fencing: bool,
    /// A lost node is counted on to be reset by its own watchdog.
    pub(crate) watchdog: bool,
    pub maintenance: bool,
    pub(crate) managed_default: bool,
    pub stop_all: bool,
    pub(crate) stop_orphans: bool,
    pub(crate) cancel_orphans: bool,
    pub(crate) probe: bool,
    pub(crate) start_failure_is_fatal: bool,
    pub(crate) placement: Placement,
    pub(crate) shutdown_lock: bool,
    pub(crate) shutdown_lock_limit_seconds: i64,
    pub(crate) node_pending_timeout_seconds: i64,
    pub priority_fencing_delay_seconds: i64,
}

/// A cluster member.
#[derive(Clone, Debug, Default)]
#[allow(clippy::struct_excessive_bools, reason = "independent facts of a node's state")]
pub struct Node {
    pub id: String,
    pub uname: String,
    pub ping: bool,
    /// It has no cluster stack: a member speaks for it.
    pub remote: bool,
    /// Likewise, and it is inside of a machine or container that the cluster runs.
    pub guest: bool,
    /// That container is a bundle's.
    pub(crate) bundled: bool,
    /// Nothing that was read so far has made it a node.
    pub latent: bool,
    /// It has no cluster stack, and this run decides nothing for such nodes.
    pub(crate) left_alone: bool,
    pub(crate) link: Remote,
    pub online: bool,
    pub standby: bool,
    pub standby_on_fail: bool,
    pub pending: bool,
    pub unclean: bool,
    pub(crate) unseen: bool,
    pub shutdown: bool,
    pub expected_up: bool,
    pub maintenance: bool,
    pub is_dc: bool,
    pub(crate) unpacked: bool,
    pub(crate) fence_reason: Option<String>,
    pub(crate) health: i32,
    /// What everything prefers the node by, from the start.
    pub(crate) score: i32,
    /// Permanent, transient and built-in (`#uname`) attributes.
    pub attributes: Values,
    pub(crate) utilization: Amounts,
    pub failures: FailuresByName,
    /// How many resources run, or are planned to run, here; breaks ties.
    pub(crate) load: u32,
    pub running: Vec<ResourceId>,
    /// The priorities of what is active here and has not failed, all together.
    pub(crate) priority: i32,
    pub(crate) assigned: Vec<ResourceId>,
}

/// What is known of a node without a cluster stack.
#[derive(Clone, Copy, Debug, Default)]
#[allow(clippy::struct_excessive_bools, reason = "independent facts of a node's state")]
pub(crate) struct Remote {
    /// The resource that connects to it, which has its name.
    pub(crate) connection: Option<ResourceId>,
    /// It has to be switched off before it counts as empty.
    pub(crate) needs_reset: bool,
    /// It was fenced, and has not been connected since.
    pub(crate) was_fenced: bool,
    /// Something failed inside of it, for which its bundle's container restarts.
    pub(crate) restarts: bool,
    /// It was told that it is in maintenance.
    pub(crate) knows_maintenance: bool,
    pub(crate) is_not_probed: bool,
}

impl Node {
    /// Whether resources may run here at all (`standby`, shutting down, lost and similar say no).
    pub(crate) fn available(&self) -> bool {
        let ready = self.online && !self.shutdown && !self.unclean;
        ready && !self.standby && !self.maintenance && !self.pending && !self.left_alone
    }
}

/// Where probes of a resource are allowed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Discovery {
    #[default]
    Always,
    Never,
    Exclusive,
}

/// A resource's standing on a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Weight {
    pub(crate) score: i32,
    /// Whether the node is in the resource's table at all.
    pub present: bool,
    pub(crate) discovery: Discovery,
}

/// What kind of thing a resource is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Variant {
    Primitive,
    Group,
    Clone,
    Bundle,
}

/// One container of a bundle, with what belongs to it.
#[derive(Clone, Debug)]
pub struct Replica {
    pub container: ResourceId,
    pub ip: Option<ResourceId>,
    /// The connection to the node inside.
    pub connection: Option<ResourceId>,
    /// The instance that runs inside.
    pub inside: Option<ResourceId>,
    pub(crate) node: Option<NodeIndex>,
    pub address: Option<String>,
}

impl Replica {
    /// Its parts, in the order in which they are listed.
    pub fn parts(&self) -> impl Iterator<Item = ResourceId> + use<> {
        [self.ip, self.inside, Some(self.container), self.connection].into_iter().flatten()
    }
}

/// What to do with a resource that is active in several places.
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
    /// It was to be unique, but has a part whose agent can only be cloned anonymously.
    pub(crate) forced_anonymous: bool,
    pub(crate) notify: bool,
    pub(crate) ordered: bool,
    pub(crate) interleave: bool,
    /// How many instances are (to be) promoted.
    pub(crate) promoted_count: i32,
    /// Its instances are placed, and their roles are being chosen or were.
    pub(crate) chooses_roles: bool,
}

/// What an action waits for before it may run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Requires {
    Nothing,
    Quorum,
    #[default]
    Fencing,
    Unfencing,
}

/// A resource: a primitive, group, clone or bundle, or a part of one.
#[derive(Clone, Debug)]
#[allow(clippy::struct_excessive_bools, reason = "independent facts of a resource's state")]
pub struct Resource<'a> {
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
    pub replicas: Vec<Replica>,
    /// The parameters of a primitive that has no element of its own: `element` only implies it.
    pub(crate) implied: Option<Values>,
    /// The node without a cluster stack that it connects to.
    pub(crate) connects: Option<NodeIndex>,
    /// After a failure it connects again only when `reconnect_interval` has passed.
    pub(crate) reconnects_later: bool,
    pub children: Vec<ResourceId>,
    /// What it runs inside of (the meta attribute `container`).
    pub(crate) container: Option<ResourceId>,
    /// What runs inside of it.
    pub(crate) fillers: Vec<ResourceId>,
    pub class: String,
    pub provider: Option<String>,
    pub type_: String,
    pub meta: Values,
    pub clone: Option<CloneOptions>,
    /// The number of an instance.
    pub instance: Option<u32>,
    pub ops: Vec<Operation<'a>>,
    pub unique: bool,
    pub(crate) notify: bool,
    pub managed: bool,
    /// Nothing is done about it, because of nodes that are not managed yet (`input/left_alone.rs`).
    pub(crate) left_alone: bool,
    /// The machine that the node is to which this connects.
    pub guest_of: Option<String>,
    pub blocked: bool,
    pub maintenance: bool,
    pub orphan: bool,
    pub(crate) orphan_filler: bool,
    pub failed: bool,
    pub failure_ignored: bool,
    pub(crate) start_pending: bool,
    pub(crate) stop_on_fail: bool,
    pub(crate) allow_migrate: bool,
    pub(crate) critical: bool,
    pub(crate) stonith_device: bool,
    pub(crate) fence_device_unfences: bool,
    pub(crate) reload: bool,
    pub(crate) requires: Requires,
    pub(crate) priority: i32,
    pub(crate) stickiness: i32,
    pub migration_threshold: i32,
    pub(crate) failure_timeout_seconds: i64,
    pub(crate) recovery: Recovery,
    pub role: Role,
    pub(crate) next_role: Role,
    pub running_on: Vec<NodeIndex>,
    pub(crate) dangling_migrations: Vec<NodeIndex>,
    pub(crate) migration_source: Option<NodeIndex>,
    pub(crate) migration_target: Option<NodeIndex>,
    pub(crate) pending_task: Option<(String, NodeIndex)>,
    pub known_on: BTreeSet<NodeIndex>,
    pub allowed: Vec<Weight>,
    pub(crate) provisional: bool,
    pub(crate) assigning: bool,
    pub(crate) assigned_to: Option<NodeIndex>,
    /// The score that it had where it was assigned.
    pub(crate) assigned_score: i32,
    /// Its wishes are just being taken in, so do not go round in a circle.
    pub(crate) merged: bool,
    /// The colocations in which it is the dependent, as they are to be applied.
    pub this_with: Vec<usize>,
    /// The colocations in which it is the primary, likewise.
    pub with_this: Vec<usize>,
    pub locations: Vec<usize>,
    pub(crate) tickets: Vec<usize>,
    pub(crate) actions: Vec<ActionId>,
    pub(crate) utilization: Amounts,
    /// What an instance's agent, constraints and colocations say about promoting it.
    pub(crate) promotion_priority: i32,
    /// An instance's standing among those that may be promoted.
    pub(crate) promotion_index: i32,
    /// Whether a promotable clone has taken in the promotion scores.
    pub(crate) promotion_scores_added: bool,
    pub lock_node: Option<NodeIndex>,
    pub(crate) lock_time: i64,
}

impl Resource<'_> {
    /// Whether its agent is the one that connects to nodes without a cluster stack.
    #[must_use]
    pub fn is_connection(&self) -> bool {
        self.type_ == "remote" && self.class == "ocf" && self.provider.as_deref() == Some("pacemaker")
    }
}

/// A configured operation of a resource.
#[derive(Clone, Debug)]
pub struct Operation<'a> {
    /// An implied resource's operations have none.
    pub(crate) element: Option<Element<'a>>,
    pub(crate) implied_timeout: Option<String>,
    pub name: String,
    pub interval_ms: u64,
    pub(crate) enabled: bool,
    pub(crate) role: Option<Role>,
    /// Another operation of the resource has the same name and interval: which one is meant nobody knows.
    pub(crate) ambiguous: bool,
}

/// A location preference, already evaluated where it does not depend on the node.
#[derive(Clone, Debug)]
pub struct Location {
    pub id: String,
    pub resource: ResourceId,
    pub role: Option<Role>,
    pub(crate) discovery: Discovery,
    pub nodes: Vec<(NodeIndex, i32)>,
    /// The id of the rule that it comes from.
    pub rule: Option<String>,
    /// It is no constraint, but the effect of the nodes' health.
    pub(crate) health: bool,
}

/// "Dependent runs where primary runs", with its weight.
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
    /// Whether it is configured; if not, it follows from a group or a container.
    pub(crate) explicit: bool,
    /// Its place among the colocations of one dependent, and among those of one primary; equal ones have the same.
    pub(crate) rank: (u32, u32),
}

/// What happens to a resource whose ticket is lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LossPolicy {
    Stop,
    Fence,
    Demote,
    Freeze,
}

/// A resource's dependence on a ticket.
#[derive(Clone, Debug)]
pub(crate) struct TicketConstraint {
    pub(crate) id: String,
    pub(crate) resource: ResourceId,
    pub(crate) role: Option<Role>,
    pub(crate) ticket: String,
    pub(crate) loss: LossPolicy,
}

/// A site's ticket.
#[derive(Clone, Debug, Default)]
pub(crate) struct Ticket {
    pub(crate) granted: bool,
    pub(crate) standby: bool,
}

/// The whole working state of one run.
pub struct Cluster<'a> {
    pub document: &'a Document,
    pub(crate) now: Seconds,
    pub(crate) next_change: NextChange,
    pub properties: Properties,
    pub nodes: Vec<Node>,
    pub resources: Vec<Resource<'a>>,
    /// There are nodes without a cluster stack, and this run decides for them.
    pub(crate) decides_remote: bool,
    /// This run leaves alone what has to do with such nodes, and all bundles.
    pub(crate) leaves_alone: bool,
    pub(crate) remote_history: RemoteHistory,
    /// The outermost resources that are left alone, and why.
    pub(crate) left_alone: Vec<(ResourceId, LeftAlone)>,
    /// Resources without a parent, in configuration order, orphans last.
    pub top: Vec<ResourceId>,
    pub by_id: BTreeMap<String, ResourceId>,
    pub locations: Vec<Location>,
    pub colocations: Vec<Colocation>,
    pub(crate) ticket_constraints: Vec<TicketConstraint>,
    pub(crate) tickets: BTreeMap<String, Ticket>,
    /// Resources by template, or anything by tag.
    pub(crate) tags: BTreeMap<String, Vec<String>>,
    pub actions: Vec<Action>,
    /// Actions that belong to no resource.
    pub(crate) free_actions: Vec<ActionId>,
    /// The names of tasks that only agents know.
    pub(crate) task_names: Vec<String>,
    /// The configured settings of operations, by resource, task and interval in milliseconds.
    pub(crate) settings: BTreeMap<(ResourceId, Task, u64), Rc<Settings>>,
    pub(crate) orders: Vec<Order>,
    /// Each node's history of each resource by its name there, once one of them is asked for.
    pub(crate) histories: OnceCell<BTreeMap<(NodeIndex, &'a str), Element<'a>>>,
    /// Tables of weights that are not in use.
    pub(crate) spare_tables: Vec<Vec<Weight>>,
    /// By the name of a resource: where a probe found that it cannot work, and with which result.
    pub failed_probes: BTreeMap<String, Vec<(NodeIndex, i32)>>,
    /// Operations whose failure counts, by the node that recorded them.
    pub failed_operations: Vec<(NodeIndex, Element<'a>)>,
    pub(crate) unfencing: bool,
    pub(crate) have_stonith_devices: bool,
    pub(crate) warnings: Vec<String>,
    pub(crate) journal: Journal,
    /// The scores and capacities that are wanted, in the order in which they came up.
    pub score_rows: Vec<ScoreRow>,
    /// Whether the scores are wanted.
    pub(crate) want_scores: bool,
    /// Whether capacities are wanted.
    pub(crate) want_utilization: bool,
    /// Nothing is started or stopped: fencing is enabled, and there is no device.
    pub(crate) hold_still: bool,
    /// The colocations of each resource, as dependent and as primary, once they were asked for.
    pub(crate) colocation_lists: Vec<[Option<Rc<[usize]>>; 2]>,
    /// Recurring operations that history shows as running.
    pub(crate) active_recurring: BTreeSet<(ResourceId, NodeIndex, Task, u64)>,
    /// Of these, those whose parameters have changed.
    pub(crate) stale_recurring: BTreeSet<(ResourceId, NodeIndex, Task, u64)>,
    /// Actions whose relations are to be looked at again.
    pub(crate) worklist: Worklist,
    pub(crate) seen: Seen,
    /// Whether secrets in the CIB may be blotted out.
    pub(crate) sanitized: bool,
}

impl<'a> Cluster<'a> {
    pub fn node(&self, node: NodeIndex) -> &Node {
        &self.nodes[node.at()]
    }

    pub(crate) fn node_mut(&mut self, node: NodeIndex) -> &mut Node {
        &mut self.nodes[node.at()]
    }

    pub fn rsc(&self, resource: ResourceId) -> &Resource<'a> {
        &self.resources[resource.0 as usize]
    }

    pub(crate) fn rsc_mut(&mut self, resource: ResourceId) -> &mut Resource<'a> {
        &mut self.resources[resource.0 as usize]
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

    /// The same, or the bundle around that.
    pub fn outermost(&self, resource: ResourceId) -> ResourceId {
        let top = self.top_of(resource);
        self.rsc(top).bundle.unwrap_or(top)
    }

    /// The clone that a resource is, or is an instance of.
    pub(crate) fn clone_of(&self, resource: ResourceId) -> Option<ResourceId> {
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
