//! The ordering phase: relations between actions, and the propagation of action flags along them.

mod blocked;
mod configured;
mod flags;
mod instances;
mod links;
mod load;
mod migrations;
mod ordered;
mod probes;
mod remote;
mod requests;
mod resolve;
mod update;

use links::Links;
use update::Worklist;

use crate::model::{ActionId, ResourceId, Task};

/// Bit flags of a relation between two actions, called "first" and "then".
pub mod relation {
    /// If both happen, first comes first.
    pub(crate) const ORDERED: u32 = 1;
    /// If first is required, so is then.
    pub(crate) const FIRST_IMPLIES_THEN: u32 = 1 << 1;
    /// If then is required, so is first.
    pub(crate) const THEN_IMPLIES_FIRST: u32 = 1 << 2;
    /// Like `THEN_IMPLIES_FIRST`, but only if then's resource is promoted.
    pub(crate) const PROMOTED_THEN_IMPLIES_FIRST: u32 = 1 << 3;
    /// Then cannot run when first cannot.
    pub const UNRUNNABLE_FIRST_BLOCKS: u32 = 1 << 4;
    /// First is unrunnable unless then is runnable and part of a migration.
    pub(crate) const UNMIGRATABLE_THEN_BLOCKS: u32 = 1 << 5;
    /// Only on the same node.
    pub(crate) const IF_ON_SAME_NODE: u32 = 1 << 6;
    /// Only on the same node, or the migration target.
    pub const IF_ON_SAME_NODE_OR_TARGET: u32 = 1 << 7;
    /// Only if first is not part of a migration.
    pub(crate) const IF_FIRST_UNMIGRATABLE: u32 = 1 << 8;
    /// If first is required, then is required on the same node.
    pub(crate) const FIRST_IMPLIES_SAME_NODE_THEN: u32 = 1 << 9;
    /// If first runs, then is included in the graph even if it is optional.
    pub(crate) const FIRST_IMPLIES_THEN_GRAPHED: u32 = 1 << 10;
    /// If then is required, first is included in the graph even if it is optional.
    pub(crate) const THEN_IMPLIES_FIRST_GRAPHED: u32 = 1 << 11;
    /// First is the stop of a restart, and then is the start.
    pub(crate) const INTERMEDIATE_STOP: u32 = 1 << 12;
    /// Then needs a minimum number of runnable firsts.
    pub(crate) const MIN_RUNNABLE: u32 = 1 << 13;
    /// The relation has no inverse (`symmetrical=false`).
    pub(crate) const ASYMMETRIC: u32 = 1 << 14;
    /// Not at the same time.
    pub(crate) const SERIALIZE: u32 = 1 << 15;
    /// Only if first is required and both are on the same node.
    pub const IF_REQUIRED_ON_SAME_NODE: u32 = 1 << 16;
    /// If then is required, first is not needed.
    pub(crate) const THEN_CANCELS_FIRST: u32 = 1 << 17;
    /// If first cannot run, then runs instead, and changes from a pseudo-action to a real one.
    pub(crate) const FIRST_ELSE_THEN: u32 = 1 << 18;
    /// Created by the scheduler, not configured. Only such a relation may make a guest node's VM wait for an action inside it.
    pub(crate) const INTERNAL: u32 = 1 << 19;
    /// Then is the probe of a connection, and first is the start of its container. Disabled if the container is running and its
    /// start is unrunnable.
    pub(crate) const AFTER_CONTAINER_START: u32 = 1 << 20;
}

/// One end of a relation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum End {
    Action(ActionId),
    /// All non-recurring actions of a resource with this task, resolved once they exist.
    Task(ResourceId, Task),
}

/// A relation, not yet resolved to actions.
#[derive(Clone, Debug)]
struct Order {
    first: End,
    then: End,
    flags: u32,
}

/// The relations of a run. Only this module can write them; other phases call the methods of `requests.rs`.
#[derive(Debug, Default)]
pub(crate) struct Relations {
    orders: Vec<Order>,
    /// Indexed by action. Actions beyond the end have no relations yet.
    links: Vec<Links>,
    /// Actions whose relations must be evaluated again.
    worklist: Worklist,
}
