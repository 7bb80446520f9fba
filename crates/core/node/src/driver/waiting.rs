//! Finds what each unfinished action of a plan waits for, applies the limits, and stops waiting for unresponsive hosts.

use std::collections::BTreeSet;
use std::fmt;

use hafen_operation_name::OperationName;
use hafen_protocol::{HostId, Now, handover};
use hafen_scheduler::{Action, ActionKind};

use super::{ActionOutcome, ActionState, Driver, command, limits};

/// An unfinished action and what it waits for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WaitingAction {
    /// The action's ID in its plan.
    pub action: u32,
    /// The operation key, such as `vm1_start_0`.
    pub operation_key: String,
    /// Name of the action's node, if it has one.
    pub node: Option<String>,
    pub reason: WaitingFor,
}

/// The reason why an action waits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WaitingFor {
    /// The action is in flight and waits for its result.
    Answer { since: Now },
    /// These actions must complete first.
    Inputs(Vec<u32>),
    /// This input failed, so the action will never begin.
    FailedInput(u32),
    /// `batch-limit` is reached.
    BatchLimit,
    /// The host's limit of concurrent operations is reached.
    HostLimit(HostId),
    /// `migration-limit` is reached on the host, or on the target of its migration.
    MigrationLimit(HostId),
    /// VMs of another priority come first.
    Priority,
    /// `vm-start-limit` is reached.
    StartLimit,
    /// The host is shutting down, and migrates other VMs first.
    Drain,
    /// A VM that must not share a host with this one is still leaving the target.
    Apart,
    /// The plan was aborted, so the action will never begin.
    Aborted(String),
    /// The action begins with the next poll.
    Turn,
}

impl fmt::Display for WaitingFor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            WaitingFor::Answer { since } => write!(f, "running since {}", since.epoch_seconds()),
            WaitingFor::Inputs(inputs) => {
                let inputs: Vec<String> = inputs.iter().map(u32::to_string).collect();
                write!(f, "waits for {}", inputs.join(", "))
            }
            WaitingFor::FailedInput(input) => write!(f, "never begins: {input} failed"),
            WaitingFor::BatchLimit => f.write_str("waits for a slot within batch-limit"),
            WaitingFor::HostLimit(host) => write!(f, "waits for a slot on host {host}"),
            WaitingFor::MigrationLimit(host) => write!(f, "waits for migration-limit on host {host}"),
            WaitingFor::Priority => f.write_str("waits for its turn by priority"),
            WaitingFor::StartLimit => f.write_str("waits for a slot within vm-start-limit"),
            WaitingFor::Drain => f.write_str("waits for its host's live migrations"),
            WaitingFor::Apart => f.write_str("waits for another VM to leave its target"),
            WaitingFor::Aborted(cause) => write!(f, "never begins: {cause}"),
            WaitingFor::Turn => f.write_str("begins next"),
        }
    }
}

impl Driver {
    /// Returns the reason why each unfinished action waits, in plan order.
    #[must_use]
    pub fn explain_waiting(&self) -> Vec<WaitingAction> {
        let explain = |action: &hafen_scheduler::Action| {
            Some(WaitingAction {
                action: action.id,
                operation_key: action.operation_key().into_owned(),
                node: action.node.as_ref().map(|node| node.uname.clone()),
                reason: self.waits_for(action.id, &action.inputs)?,
            })
        };
        self.plan.actions.iter().filter_map(explain).collect()
    }

    /// Fails the operations in flight on hosts whose daemons the cluster goes on without, and aborts the plan if there were any.
    /// Their timeouts may be minutes away, and other hosts must not wait that long.
    pub fn go_without(&mut self, silent: &BTreeSet<HostId>) {
        let theirs = |id: &u32| {
            let action = self.plan.action(*id)?;
            let of_agent = matches!(action.kind, ActionKind::Resource { .. });
            (of_agent && silent.contains(&command::host_of(action).ok()?)).then_some(action)
        };
        let lost = self.keys.iter().filter_map(|(key, id)| {
            let action = theirs(id)?;
            let node = action.node.as_ref().map_or("", |node| node.uname.as_str());
            Some((key.clone(), format!("{node} reports no result of {}", action.operation_key())))
        });
        for (key, what) in lost.collect::<Vec<_>>() {
            self.abort(&what);
            self.completed(&key, ActionOutcome::Failed(what));
        }
    }

    fn waits_for(&self, id: u32, inputs: &[u32]) -> Option<WaitingFor> {
        let aborted = || self.aborted.clone().filter(|_| !self.goes_on(id)).map(WaitingFor::Aborted);
        match self.steps.get(&id)? {
            ActionState::Done | ActionState::Failed(_) => None,
            ActionState::InFlight { since, .. } => Some(WaitingFor::Answer { since: *since }),
            ActionState::Ready => aborted().or_else(|| self.held_back(id)).or(Some(WaitingFor::Turn)),
            ActionState::Waiting { .. } => {
                let failed =
                    inputs.iter().find(|input| matches!(self.steps.get(input), Some(ActionState::Failed(_))));
                let open = |input: &&u32| !matches!(self.steps.get(input), Some(ActionState::Done));
                failed
                    .map(|input| WaitingFor::FailedInput(*input))
                    .or_else(aborted)
                    .or_else(|| Some(WaitingFor::Inputs(inputs.iter().filter(open).copied().collect())))
            }
        }
    }

    /// Returns the limit that holds back a ready action, if any.
    pub(super) fn held_back(&self, id: u32) -> Option<WaitingFor> {
        let action = self.plan.action(id)?;
        let host = limited_host(action)?;
        let departs = limits::is_departure(action.task());
        if self.is_batch_full(departs) {
            Some(WaitingFor::BatchLimit)
        } else if self.is_full(host, departs) {
            Some(WaitingFor::HostLimit(host))
        } else if is_migration(action.task()) && self.has_enough_migrations(action, host) {
            Some(WaitingFor::MigrationLimit(host))
        } else {
            self.paced(action, host)
        }
    }

    /// Whether `migration-limit` is reached on the host of a migration's step, or on the target of one that begins.
    fn has_enough_migrations(&self, action: &Action, host: HostId) -> bool {
        let configured = usize::try_from(self.settings.migration_limit).ok();
        let Some(limit) = configured.or_else(|| self.settings.pacing.default_migration_limit(action)) else {
            return false;
        };
        let arrivals =
            |target| [&self.arrivals, &self.others.arrivals].iter().filter_map(|all| all.get(target)).sum();
        let here: usize = self.loads_on(host).map(|load| load.migrations).sum();
        here.max(action.migration_target().map_or(0, arrivals)) >= limit
    }

    fn loads_on(&self, host: HostId) -> impl Iterator<Item = &limits::Load> {
        self.load.get(&host).into_iter().chain(self.others.load.get(&host))
    }

    /// Whether the cluster has no free slot. Unless the user set the limit, stops and outgoing migrations count only against
    /// other such actions (`departs`).
    pub(super) fn is_batch_full(&self, departs: bool) -> bool {
        let loads = || self.load.values().chain(self.others.load.values());
        let all = || loads().map(|load| load.slots(departs || self.settings.batch_limit > 0)).sum::<usize>();
        limits::in_all(&self.settings, &self.loads).is_some_and(|limit| all() >= limit)
    }

    /// Whether a host has no free slot. Departures count as in `is_batch_full`.
    pub(super) fn is_full(&self, host: HostId, departs: bool) -> bool {
        let taken =
            self.loads_on(host).map(|load| load.slots(departs || self.settings.node_action_limit > 0));
        taken.sum::<usize>() >= limits::on_host(&self.settings, self.loads.get(&host))
    }
}

/// Returns the host whose limits apply to an action. No limit applies to a `migrate_from` that resumes the VM, because the VM is
/// paused until then.
pub(super) fn limited_host(action: &Action) -> Option<HostId> {
    let ActionKind::Resource { task, resource, .. } = &action.kind else { return None };
    let resumes = *task == OperationName::MigrateFrom
        && handover::is_kept_by(resource.provider.as_deref(), &resource.type_);
    command::host_of(action).ok().filter(|_| !resumes)
}

pub(super) fn is_migration(task: &OperationName) -> bool {
    matches!(task, OperationName::MigrateTo | OperationName::MigrateFrom)
}
