//! The scheduler's view of the cluster, readable between the steps of a run. It exists for `hafen-pacemaker-formats`, which prints it,
//! and for `hafen-analysis`, which explains it. For a single question, use one of the crate's other functions.
//!
//! Outside the scheduler it is read-only: the only access is the `&Cluster` that a [`SchedulerRun`] returns.

use hafen_cib::Cib;

use crate::plan::Plan;
use crate::run::{Options, decide, unpack};

pub use crate::actions::{Action, ActionFlags, DEFAULT_STOP_REASON, Flag, Reason, Task, hashed_fewer};
pub use crate::input::bundle::container_of;
pub use crate::input::nvpairs::Values;
pub use crate::input::record::{Record, active_range, key_of, sorted, sorted_as_listed};
pub use crate::input::status::base_name;
pub use crate::model::{
    ActionId, Cluster, Colocation, NoQuorumPolicy, Node, NodeIndex, ReplicaResources, Resource, ResourceId,
    Role, Variant,
};
pub use crate::model::{
    CloneOptions, ConfiguredOperation, NodeFacts, Placement, Placing, ResourceFacts, Weight,
};
pub use crate::names::by_name;
pub use crate::order::relation;
pub use crate::transition::{NodeChange, ResourceChange, Verb};

/// A run of the scheduler, step by step.
pub struct SchedulerRun<'a> {
    cluster: Cluster<'a>,
}

impl<'a> SchedulerRun<'a> {
    /// Unpacks a CIB's nodes, resources and status. `now` is in seconds since 1970.
    #[must_use]
    pub fn of(cib: &'a Cib, now: u64, options: Options) -> SchedulerRun<'a> {
        SchedulerRun { cluster: unpack(cib, i64::try_from(now).unwrap_or(i64::MAX), options) }
    }

    /// Runs all steps as [`schedule`](crate::schedule) does.
    #[must_use]
    pub fn decided(cib: &'a Cib, now: u64, options: Options) -> SchedulerRun<'a> {
        SchedulerRun { cluster: decide(cib, i64::try_from(now).unwrap_or(i64::MAX), options) }
    }

    /// Returns the cluster's state after the steps done so far.
    #[must_use]
    pub fn cluster(&self) -> &Cluster<'a> {
        &self.cluster
    }

    /// Unpacks the constraints, for callers that need them without a plan.
    pub fn take_constraints(&mut self) {
        self.cluster.unpack_constraints();
    }

    /// Applies the effects of missing tickets. Call this after `take_constraints`.
    pub fn apply_tickets(&mut self) {
        self.cluster.apply_tickets();
    }

    /// Gives each resource its ranked colocations. Call this after `take_constraints`.
    pub fn rank_colocations(&mut self) {
        self.cluster.rank_colocations();
    }

    /// Returns the timeout of a resource's operation.
    pub fn timeout_ms(&mut self, resource: ResourceId, task: Task, interval_ms: u64) -> u64 {
        self.cluster.settings_for(Some(resource), task, interval_ms).timeout_ms
    }

    /// Runs all steps of [`SchedulerRun::plan`] but the last, which builds the plan.
    pub fn run_all(&mut self) {
        self.cluster.run_all();
    }

    /// Runs all steps from the unpacked CIB to the plan, as [`report`](crate::report) does.
    pub fn plan(&mut self) -> Plan {
        self.cluster.run_all();
        self.cluster.build_plan()
    }
}
