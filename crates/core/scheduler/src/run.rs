//! The scheduler's entry points, which run all steps from the CIB to the plan.

use std::collections::BTreeSet;

use hafen_cib::Cib;

use crate::build::{await_own_probes_alone, break_cycles, migrations_on_cycles, prune_unrunnable};
use crate::date::Seconds;
pub(crate) use crate::input::unpack;
use crate::model::{ActionId, Cluster, Task};
use crate::plan::{ActionKind, Plan};
use crate::score_rows::ScoreRow;

/// Options of a scheduler run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Options {
    /// Fill `Plan::ledger`.
    pub explain: bool,
    /// Fill `Report::scores` with scores.
    pub scores: bool,
    /// Fill `Report::scores` with capacities and utilization.
    pub utilization: bool,
    /// Secrets in the CIB may have been redacted. Do not treat that as a parameter change.
    pub sanitized: bool,
    /// Schedule all remote nodes and guest nodes, as Pacemaker does. A running cluster leaves unjoined ones alone.
    pub remote_nodes: bool,
}

/// A plan, with the scores recorded while it was computed.
#[derive(Clone, Debug, Default)]
pub struct Report {
    pub plan: Plan,
    /// The requested scores and capacities, in the order in which they were computed.
    pub scores: Vec<ScoreRow>,
}

/// Decides what the cluster does next. `now` is in seconds since 1970.
#[must_use]
pub fn schedule(cib: &Cib, now: u64) -> Plan {
    let mut plan = decide(cib, i64::try_from(now).unwrap_or(i64::MAX), Options::default()).build_plan();
    prune_unrunnable(&mut plan);
    await_own_probes_alone(&mut plan);
    break_cycles(&mut plan.actions, &mut plan.warnings);
    // A plan with only pseudo-actions changes nothing. Return it empty, or the coordinator would plan for ever.
    if plan.actions.iter().all(|action| matches!(action.kind, ActionKind::Pseudo { .. })) {
        plan.actions.clear();
    }
    plan
}

/// Runs all steps as a cluster does. Pacemaker's rules can migrate a resource while one that it is ordered after restarts. That
/// cycle cannot be executed, so the resource is stopped and started instead.
pub(crate) fn decide(cib: &Cib, now: Seconds, options: Options) -> Cluster<'_> {
    let mut restarted = BTreeSet::new();
    loop {
        let mut cluster = unpack(cib, now, options);
        restarted.iter().for_each(|id: &String| cluster.forbid_migration(id));
        cluster.run_all();
        let count = restarted.len();
        if cluster.has_ordered_migration() {
            restarted.extend(migrations_on_cycles(&cluster.build_plan()));
        }
        if restarted.len() == count {
            return cluster;
        }
    }
}

/// Returns Pacemaker's exact decision, with the requested scores. Unlike [`schedule`], it keeps actions that cannot be executed.
#[must_use]
pub fn report(cib: &Cib, now: u64, options: Options) -> Report {
    let mut cluster = unpack(cib, i64::try_from(now).unwrap_or(i64::MAX), options);
    cluster.run_all();
    let scores = cluster.take_score_rows();
    let plan = cluster.build_plan();
    Report { plan, scores }
}

/// Returns one sentence for each resource that is left alone because of an unjoined remote or guest node. `now` is in seconds
/// since 1970.
#[must_use]
pub fn left_alone(cib: &Cib, now: u64) -> Vec<String> {
    let mut cluster = unpack(cib, i64::try_from(now).unwrap_or(i64::MAX), Options::default());
    cluster.unpack_constraints();
    cluster.leave_remote_nodes_alone();
    cluster.left_alone_lines()
}

/// Returns the unmanaged resources on a host, except fence devices. They would keep running if the host left the cluster, as in
/// maintenance mode. `now` is in seconds since 1970.
#[must_use]
pub fn unmanaged_on(cib: &Cib, now: u64, host: &str) -> Vec<String> {
    let cluster = unpack(cib, i64::try_from(now).unwrap_or(i64::MAX), Options::default());
    let node = cluster.nodes.iter().find(|node| node.uname == host);
    let running = node.into_iter().flat_map(|node| node.running.iter().map(|&id| cluster.rsc(id)));
    running.filter(|known| !known.managed && !known.stonith_device).map(|known| known.id.clone()).collect()
}

impl Cluster<'_> {
    /// Whether a migration waits for another resource.
    fn has_ordered_migration(&self) -> bool {
        let all = (0..u32::try_from(self.actions.len()).unwrap_or(u32::MAX)).map(ActionId);
        all.filter(|id| self.act(*id).task == Task::MigrateTo).any(|id| {
            let mut firsts = self.before(id).iter().map(|(first, _)| self.act(*first));
            firsts.any(|first| {
                !first.optional && first.resource.is_some() && first.resource != self.act(id).resource
            })
        })
    }

    pub(crate) fn run_all(&mut self) {
        self.hold_still_without_devices();
        self.add_health();
        self.unpack_constraints();
        self.leave_remote_nodes_alone();
        self.order_anti_colocated();
        self.apply_tickets();
        // A fail count that is cleared because the definition changed still counts in this run.
        self.apply_criteria();
        self.add_internal_colocations();
        self.create_internal_orders();
        self.check_history(false);
        self.assign_all();
        self.check_history(true);
        self.create_probes();
        self.clear_failures_of_orphans();
        self.create_actions();
        self.order_around_connections();
        self.create_fencing_and_shutdowns();
        self.order_migrations();
        self.resolve_orders();
        self.order_probes_before_restarts();
        self.order_probes_before_thens();
        self.update_all_actions();
        self.drop_orders_into_own_guest();
        self.create_notifications();
        self.create_maintenance_update();
        self.break_load_loops();
    }
}
