//! Why each step of a plan waits, and which ones wait in vain.

use std::collections::BTreeSet;
use std::fmt;

use hafen_protocol::{HostId, Now, handover};
use hafen_scheduler::{Action, ActionKind};

use super::{Driver, Outcome, Step, command, limits};

/// A step that has not ended, and why.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Waiting {
    /// The action's number in its plan.
    pub action: u32,
    /// Its key (`vm1_start_0`).
    pub operation_key: String,
    /// The name of the node that it is about, if it is about one.
    pub node: Option<String>,
    /// What it waits for.
    pub reason: WaitingFor,
}

/// What a step waits for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WaitingFor {
    /// It has begun and has not ended.
    Answer {
        /// When it began.
        since: Now,
    },
    /// These actions have to be complete before.
    Inputs(Vec<u32>),
    /// One of its inputs failed: it will never begin.
    FailedInput(u32),
    /// `batch-limit` is reached.
    BatchLimit,
    /// The host has enough to do.
    HostLimit(HostId),
    /// `migration-limit` is reached on the host, or on the target of its migration.
    MigrationLimit(HostId),
    /// Machines of another priority come first.
    Priority,
    /// `vm-start-limit` is reached.
    StartLimit,
    /// Its host shuts down, and migrates other machines first.
    Drain,
    /// A VM that it must not share a host with is still leaving the target.
    Apart,
    /// The plan was aborted: it will never begin.
    Aborted(String),
    /// Nothing; it begins with the next poll.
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
            WaitingFor::BatchLimit => f.write_str("waits for a place within batch-limit"),
            WaitingFor::HostLimit(host) => write!(f, "waits for a place on host {host}"),
            WaitingFor::MigrationLimit(host) => write!(f, "waits for migration-limit on host {host}"),
            WaitingFor::Priority => f.write_str("waits for its turn by priority"),
            WaitingFor::StartLimit => f.write_str("waits for a place within vm-start-limit"),
            WaitingFor::Drain => f.write_str("waits for its host's live migrations"),
            WaitingFor::Apart => f.write_str("waits for another VM to leave its target"),
            WaitingFor::Aborted(cause) => write!(f, "never begins: {cause}"),
            WaitingFor::Turn => f.write_str("begins next"),
        }
    }
}

impl Driver {
    /// Why each step that has not ended waits, in the order of the plan.
    #[must_use]
    pub fn explain_waiting(&self) -> Vec<Waiting> {
        let explain = |action: &hafen_scheduler::Action| {
            Some(Waiting {
                action: action.id,
                operation_key: action.operation_key().into_owned(),
                node: action.node.as_ref().map(|node| node.uname.clone()),
                reason: self.waits_for(action.id, &action.inputs)?,
            })
        };
        self.plan.actions.iter().filter_map(explain).collect()
    }

    /// The cluster goes on without the daemons of these hosts: what they were to do has failed, and the plan is aborted if that was
    /// anything. Their operations' time-outs may be minutes away, and no other host is to wait for them.
    pub fn go_without(&mut self, silent: &BTreeSet<HostId>) {
        let theirs = |id: &u32| {
            let action = self.plan.action(*id)?;
            let of_agent = matches!(action.kind, ActionKind::Resource { .. });
            (of_agent && silent.contains(&command::host_of(action).ok()?)).then_some(action)
        };
        let lost = self.keys.iter().filter_map(|(key, id)| {
            let action = theirs(id)?;
            let node = action.node.as_ref().map_or("", |node| node.uname.as_str());
            Some((key.clone(), format!("{node} tells nothing of {}", action.operation_key())))
        });
        for (key, what) in lost.collect::<Vec<_>>() {
            self.abort(&what);
            self.completed(&key, Outcome::Failed(what));
        }
    }

    fn waits_for(&self, id: u32, inputs: &[u32]) -> Option<WaitingFor> {
        let aborted = || self.aborted.clone().filter(|_| !self.goes_on(id)).map(WaitingFor::Aborted);
        match self.steps.get(&id)? {
            Step::Done | Step::Failed(_) => None,
            Step::InFlight { since, .. } => Some(WaitingFor::Answer { since: *since }),
            Step::Ready => aborted().or_else(|| self.held_back(id)).or(Some(WaitingFor::Turn)),
            Step::Waiting { .. } => {
                let failed =
                    inputs.iter().find(|input| matches!(self.steps.get(input), Some(Step::Failed(_))));
                let open = |input: &&u32| !matches!(self.steps.get(input), Some(Step::Done));
                failed
                    .map(|input| WaitingFor::FailedInput(*input))
                    .or_else(aborted)
                    .or_else(|| Some(WaitingFor::Inputs(inputs.iter().filter(open).copied().collect())))
            }
        }
    }

    /// Which limit an action that is ready runs into.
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

    /// Whether no place is free in the cluster. Unless the user set the limit, stops and migrations hold up only others that `depart`.
    pub(super) fn is_batch_full(&self, departs: bool) -> bool {
        let loads = || self.load.values().chain(self.others.load.values());
        let all = || loads().map(|load| load.places(departs || self.settings.batch_limit > 0)).sum::<usize>();
        limits::in_all(&self.settings, &self.loads).is_some_and(|limit| all() >= limit)
    }

    /// The same for a host.
    pub(super) fn is_full(&self, host: HostId, departs: bool) -> bool {
        let taken =
            self.loads_on(host).map(|load| load.places(departs || self.settings.node_action_limit > 0));
        taken.sum::<usize>() >= limits::on_host(&self.settings, self.loads.get(&host))
    }
}

/// The host whose limits hold for an action. None does for the end of a migration: the guest is paused until then.
pub(super) fn limited_host(action: &Action) -> Option<HostId> {
    let ActionKind::Resource { task, resource, .. } = &action.kind else { return None };
    let resumes =
        task == "migrate_from" && handover::is_kept_by(resource.provider.as_deref(), &resource.type_);
    command::host_of(action).ok().filter(|_| !resumes)
}

pub(super) fn is_migration(task: &str) -> bool {
    matches!(task, "migrate_to" | "migrate_from")
}
