//! Orders VM starts and stops by priority where the plan leaves the order open, and limits their rate to protect the storage.
//!
//! An action is held back only for one that is ready or in flight, or for a timer. So this cannot block a plan.

use std::collections::{BTreeMap, BTreeSet};

use hafen_operation_name::OperationName;
use hafen_protocol::{HostId, Now};
use hafen_scheduler::{Action, ActionKind, Plan};

use super::limits::is_departure;
use super::{Driver, WaitingFor, command};

/// The settings and state for pacing VMs.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Pacing {
    /// The priorities of the VMs that the plan changes, and of those that are busy or booting.
    pub priorities: BTreeMap<String, i32>,
    /// `vm-start-limit`; 0 means no limit.
    pub start_limit: usize,
    /// `vm-boot-time`.
    pub boot_ms: u64,
    /// For each started VM, the monotonic time until which it counts as booting.
    pub booting: BTreeMap<String, u64>,
    /// The limit of a host's VM migrations in each direction, unless `migration-limit` is set.
    pub migration_limit: Option<usize>,
    /// For each VM that the plan migrates, the resources that must not share a host with it.
    pub apart: BTreeMap<String, BTreeSet<String>>,
    /// The hosts that are shutting down.
    pub draining: BTreeSet<HostId>,
    /// Whether `hafen shutdown --all` is stopping everything. The lowest priority then stops first.
    pub is_cluster_shutdown: bool,
}

impl Pacing {
    /// Returns the VM of an action, if the action has the task `wanted` and its resource is a VM.
    fn subject<'a>(&self, action: &'a Action, wanted: &OperationName) -> Option<&'a String> {
        let ActionKind::Resource { resource, task, .. } = &action.kind else { return None };
        (task == wanted && self.priorities.contains_key(&resource.id)).then_some(&resource.id)
    }

    pub(super) fn default_migration_limit(&self, action: &Action) -> Option<usize> {
        self.subject(action, &OperationName::MigrateTo).and(self.migration_limit)
    }

    /// Returns the rank of each action: that of the most urgent VM that waits for it.
    pub(super) fn ranks(&self, plan: &Plan) -> BTreeMap<u32, i32> {
        let (task, sign) =
            if self.is_cluster_shutdown { (OperationName::Stop, -1) } else { (OperationName::Start, 1) };
        let own =
            |action: &Action| Some((sign * self.priorities.get(self.subject(action, &task)?)?, action.id));
        let mut open: Vec<(i32, u32)> = plan.actions.iter().filter_map(own).collect();
        open.sort_unstable();
        let mut ranks = BTreeMap::new();
        if open.first().map(|(rank, _)| rank) == open.last().map(|(rank, _)| rank) {
            return ranks;
        }
        let mut seen = BTreeSet::new();
        while let Some((rank, id)) = open.pop() {
            let Some(action) = plan.action(id).filter(|_| seen.insert(id)) else { continue };
            open.extend(action.inputs.iter().map(|input| (rank, *input)));
            // A start must not wait for the slow stop, migration or fencing of something else.
            let counts = match &action.kind {
                ActionKind::Resource { task, .. } => {
                    self.is_cluster_shutdown
                        || matches!(
                            task,
                            OperationName::Start
                                | OperationName::Promote
                                | OperationName::Monitor
                                | OperationName::Notify
                        )
                }
                other => matches!(other, ActionKind::Pseudo { .. }),
            };
            ranks.extend(counts.then_some((id, rank)));
        }
        ranks
    }
}

/// A summary of the actions that are ready or in flight.
#[derive(Debug, Clone, Default)]
pub(super) struct Traffic {
    top_rank: Option<i32>,
    booting: usize,
    /// Hosts that are shutting down and still have VMs to migrate. Stops on them wait for those migrations.
    migrating: BTreeSet<HostId>,
}

impl Driver {
    /// Returns the VMs that are still booting, for the next plan.
    #[must_use]
    pub fn booting(&self) -> &BTreeMap<String, u64> {
        &self.settings.pacing.booting
    }

    pub(super) fn check_traffic(&mut self) {
        let pacing = &self.settings.pacing;
        if self.ranks.is_empty() && pacing.start_limit == 0 && pacing.draining.is_empty() {
            return;
        }
        let active = || self.keys.values().chain(self.ready.ids());
        let starting =
            self.keys.values().filter_map(|id| pacing.subject(self.plan.action(*id)?, &OperationName::Start));
        let starting =
            starting.chain(self.others.starting.iter().filter(|id| pacing.priorities.contains_key(*id)));
        let leaving = active()
            .filter_map(|id| self.plan.action(*id))
            .filter(|one| pacing.subject(one, &OperationName::MigrateTo).is_some());
        let mut traffic = Traffic {
            top_rank: active().filter_map(|id| self.ranks.get(id)).max().copied(),
            booting: pacing.booting.len() + starting.filter(|vm| !pacing.booting.contains_key(*vm)).count(),
            migrating: leaving
                .filter_map(|one| command::host_of(one).ok())
                .filter(|host| pacing.draining.contains(host))
                .collect(),
        };
        let migrates = |host: &&HostId| self.others.load.get(host).is_some_and(|load| load.migrations > 0);
        traffic.migrating.extend(pacing.draining.iter().filter(migrates));
        // The next migration may be waiting for a VM that is just arriving.
        if active()
            .filter_map(|id| self.plan.action(*id))
            .any(|one| pacing.subject(one, &OperationName::MigrateFrom).is_some())
        {
            traffic.migrating.clone_from(&pacing.draining);
        }
        self.traffic = traffic;
    }

    pub(super) fn paced(&self, action: &Action, host: HostId) -> Option<WaitingFor> {
        let pacing = &self.settings.pacing;
        let [starts, stops] =
            [OperationName::Start, OperationName::Stop].map(|task| pacing.subject(action, &task).is_some());
        let priority = |vm: &String| pacing.priorities.get(vm);
        let own = pacing.subject(action, &OperationName::Start).and_then(priority);
        if stops && self.ends_migration(action) {
            None
        } else if starts && self.others.starting.iter().any(|other| priority(other) > own)
            || (starts || stops)
                && self.ranks.get(&action.id).is_some_and(|rank| Some(*rank) < self.traffic.top_rank)
        {
            Some(WaitingFor::Priority)
        } else if starts && (1..=self.traffic.booting).contains(&pacing.start_limit) {
            Some(WaitingFor::StartLimit)
        } else if self.waits_for_departure(action) {
            Some(WaitingFor::Apart)
        } else {
            (stops && self.traffic.migrating.contains(&host)).then_some(WaitingFor::Drain)
        }
    }

    /// Returns a ready or running stop or migration that clears this migration's target of a resource that the VM must not share
    /// a host with.
    fn departure_before(&self, migration: &Action) -> Option<&Action> {
        let pacing = &self.settings.pacing;
        let (apart, target) = (
            pacing.apart.get(pacing.subject(migration, &OperationName::MigrateTo)?)?,
            migration.migration_target()?,
        );
        self.keys.values().chain(self.ready.ids()).filter_map(|id| self.plan.action(*id)).find(|other| {
            matches!(&other.kind, ActionKind::Resource { resource, task, .. } if is_departure(task) && apart.contains(&resource.id))
                && other.node.as_ref().is_some_and(|node| node.uname == target)
        })
    }

    /// Whether a migration waits for a chain of departures whose first one can proceed. VMs that swap hosts form a cycle, which
    /// has no first one.
    fn waits_for_departure(&self, migration: &Action) -> bool {
        let chain = std::iter::successors(self.departure_before(migration), |one| self.departure_before(one));
        for departure in chain.take(self.settings.pacing.apart.len()) {
            if self.keys.values().any(|id| *id == departure.id) {
                return true;
            }
            if self.departure_before(departure).is_none() {
                return command::host_of(departure).is_ok_and(|host| self.paced(departure, host).is_none());
            }
        }
        false
    }

    pub(super) fn note_boot(&mut self, id: u32, now: Now) {
        let pacing = &mut self.settings.pacing;
        if let Some(vm) =
            self.plan.action(id).and_then(|action| pacing.subject(action, &OperationName::Start))
            && pacing.start_limit > 0
            && pacing.boot_ms > 0
        {
            pacing.booting.insert(vm.clone(), now.monotonic_ms.saturating_add(pacing.boot_ms));
        }
    }
}
