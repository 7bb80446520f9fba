//! Limits of concurrent operations on each host and in the cluster, based on the hosts' load (Pacemaker's throttling).

use std::collections::BTreeMap;

use hafen_operation_name::OperationName;
use hafen_protocol::HostId;
use hafen_protocol::message::{HostLoad, LoadLevel};

use super::{DriverSettings, OPERATIONS_PER_HOST_MAXIMUM};

/// The load that each host has reported.
pub type Loads = BTreeMap<HostId, HostLoad>;

/// Whether a task takes a resource off its host. For a VM that may take minutes, mostly of waiting.
pub(super) fn is_departure(task: &OperationName) -> bool {
    matches!(task, OperationName::Stop | OperationName::MigrateTo)
}

/// The number of operations in flight on a host.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) struct Load {
    pub(super) operations: usize,
    pub(super) migrations: usize,
    pub(super) departures: usize,
}

impl Load {
    /// Updates the counts with `change`, when an operation begins or ends.
    pub(super) fn count(&mut self, task: &OperationName, change: impl Fn(usize) -> usize) {
        self.operations = change(self.operations);
        if super::waiting::is_migration(task) {
            self.migrations = change(self.migrations);
        }
        if is_departure(task) {
            self.departures = change(self.departures);
        }
    }

    /// Returns the number of slots in use, with or without stops and outgoing migrations.
    pub(super) fn slots(self, with_departures: bool) -> usize {
        self.operations - if with_departures { 0 } else { self.departures }
    }
}

/// The operations that earlier plans have in flight.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct EarlierOperations {
    pub(super) load: BTreeMap<HostId, Load>,
    /// The number of migrations to each host, by its name.
    pub(super) arrivals: BTreeMap<String, usize>,
    /// The resources that are starting.
    pub(super) starting: Vec<String>,
}

impl EarlierOperations {
    /// Adds an operation.
    pub fn add(&mut self, host: HostId, task: &OperationName, resource: &str) {
        self.load.entry(host).or_default().count(task, |count| count + 1);
        self.starting.extend((*task == OperationName::Start).then(|| resource.to_owned()));
    }

    /// Adds the target of a migration.
    pub fn add_arrival(&mut self, host: &str) {
        *self.arrivals.entry(host.to_owned()).or_default() += 1;
    }
}

/// Returns the limit of concurrent operations on a host: `node-action-limit`, or else two for each core. A busy host gets fewer,
/// but at least one.
pub(super) fn on_host(settings: &DriverSettings, load: Option<&HostLoad>) -> usize {
    let configured = usize::try_from(settings.node_action_limit).ok().filter(|limit| *limit > 0);
    let by_cores = load.map(|load| (load.cores as usize).saturating_mul(2)).filter(|limit| *limit > 0);
    let most = configured.or(by_cores).unwrap_or(OPERATIONS_PER_HOST_MAXIMUM);
    let least_one = |limit: usize| limit.max(1);
    match load.map_or(LoadLevel::None, |load| load.level) {
        LoadLevel::None => most,
        LoadLevel::Low => least_one(most / 2),
        LoadLevel::Medium => least_one(most / 4),
        LoadLevel::High => 1,
    }
}

/// Returns the limit of concurrent operations in the cluster (`batch-limit`), or `None` for no limit. With 0, a limit applies
/// only while a host's load is high. Negative means no limit.
pub(super) fn in_all(settings: &DriverSettings, loads: &Loads) -> Option<usize> {
    match settings.batch_limit {
        0 => {
            let is_high = loads.values().any(|load| load.level == LoadLevel::High);
            is_high.then(|| (loads.len() / 2).max(1))
        }
        limit => usize::try_from(limit).ok(),
    }
}
