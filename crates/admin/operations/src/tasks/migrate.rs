//! The task that moves resources, shows their migrations, and can cancel them. `hafen_procedures::migrate` has its logic.

mod observation;

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use hafen_analysis::{Preview, preview};
use hafen_api::{FailuresOf, OperationName};
use hafen_cib::Cib;
pub use hafen_procedures::migrate::MoveEnd;
use hafen_procedures::migrate::{MoveEffect, MoveFacts, MovePhase, MoveState, Placement};
use hafen_procedures::stopwatch::Stopwatch;
use hafen_scheduler::{Leftover, ResourceStatus, leftovers, resource_statuses};
use hafen_vm_config::format_until;
use serde::{Deserialize, Serialize};

use super::{FailureCause, Flow, Procedure, Progress, Subject, Task, TaskContext, TaskKind};
use crate::cluster::now;
use crate::migrations::{abort_transfer, read_transfer};
use crate::moves::{remove, restore};
use crate::restart::primitives;
use crate::{Cluster, Failure, Move, hosts};
use observation::{Observation, failed_migration};

/// Timeout of a wait during which the cluster migrates nothing, in milliseconds.
const IDLE_MAXIMUM_MS: u64 = 30 * 60_000;
/// Timeout of a wait behind the migrations of other resources, in milliseconds.
const AGE_MAXIMUM_MS: u64 = 24 * 3_600_000;
const POLL_INTERVAL: Duration = Duration::from_millis(250);
const POLL_INTERVAL_MAXIMUM: Duration = Duration::from_secs(5);
/// The polling interval during a transfer. Each poll calls the source.
const TRANSFER_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Limit of the failures that a result describes, since each may take a plan.
const FAILURES_MAXIMUM: usize = 5;

/// How long a move keeps its resource on the target.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Hold {
    /// The constraint is removed on arrival.
    Once,
    Forever,
    /// Until this time, in seconds since the Unix epoch.
    Until(i64),
}

/// The request to move resources.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Migrate {
    moves: Vec<MoveOrder>,
    /// The state before each move, if the client has placed the constraints. Otherwise the task does.
    origins: Option<Vec<Origin>>,
}

/// A move whose constraint the client has placed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlacedMove {
    pub planned: Move,
    /// Whether the task removes the constraint on arrival.
    pub is_once: bool,
    /// Whether a restart on the target counts as a failure.
    pub is_live: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct MoveOrder {
    resource: String,
    host: String,
    is_once: bool,
    /// When the constraint expires, in the CIB's format.
    end: Option<String>,
    /// The host that the move also bans the resource from.
    banned: Option<String>,
}

/// The state before a move.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Origin {
    /// The hosts of the resource's active primitives, one entry for each.
    hosts: Vec<String>,
    is_live: bool,
    /// The XML of the constraints that a cancel restores.
    replaced: Vec<String>,
    /// The key of the failed migration that was on record.
    failure: Option<String>,
}

/// The recorded state of a [`Migrate`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MigrateRun {
    states: Vec<MoveState>,
    /// Empty if the request has them.
    origins: Vec<Origin>,
    /// Descriptions of the first moves that have failed.
    failures: Vec<String>,
    age: Stopwatch,
    idle: Stopwatch,
}

/// Reads the CIB with its status, in the current schema.
pub(super) fn read_cib(cluster: &mut Cluster) -> Result<Cib, Failure> {
    let mut cib = cluster.cib(true)?;
    hafen_cib::upgrade::upgrade(&mut cib);
    Ok(cib)
}

/// Returns the pause after a poll. A large or busy cluster is polled less often.
pub(super) fn poll_pause(took: Duration) -> Duration {
    took.saturating_mul(4).clamp(POLL_INTERVAL, POLL_INTERVAL_MAXIMUM)
}

/// Whether a preview migrates a resource live to a host.
pub(crate) fn migrates_live(preview: &Preview, resource: &str, host: &str) -> bool {
    let mut its =
        preview.consequences.iter().filter(|one| one.subject == resource && one.to.as_deref() == Some(host));
    its.any(|one| !one.interrupts && !one.is_blocked && one.from.as_deref().is_some_and(|from| from != host))
}

impl MoveOrder {
    fn planned(&self) -> Move {
        let Self { resource, host, end, banned, .. } = self.clone();
        Move { resource, role: "Started", end, preferred: Some(host), banned }
    }

    fn origin(&self, cib: &Cib, all: &[ResourceStatus], is_live: bool) -> Origin {
        let mut before = cib.clone();
        // An earlier move to the same host would start the migration again after a cancel.
        if self.placement(&leftovers(cib), true) == Placement::Placed {
            remove(&mut before, &[self.constraint()]);
        }
        Origin {
            hosts: primitives(all, &self.resource).flat_map(|part| part.hosts.clone()).collect(),
            is_live,
            replaced: self.planned().replaced(&before),
            failure: failed_migration(cib, &self.resource).map(|(_, key)| key.to_owned()),
        }
    }

    fn constraint(&self) -> String {
        format!("cli-prefer-{}", self.resource)
    }

    fn placement(&self, constraints: &[Leftover], ignores_end: bool) -> Placement {
        let id = self.constraint();
        match constraints.iter().find(|one| one.id == id) {
            None => Placement::Absent,
            Some(one)
                if one.host == self.host && one.role.is_none() && (ignores_end || one.until == self.end) =>
            {
                Placement::Placed
            }
            Some(_) => Placement::Replaced,
        }
    }

    /// Replaces the move's constraints by `earlier`, unless a user has changed them.
    fn take_back(&self, cib: &mut Cib, earlier: &[String]) -> Result<(), Failure> {
        if self.placement(&leftovers(cib), false) != Placement::Placed {
            return Ok(());
        }
        remove(cib, &self.planned().ids());
        restore(cib, earlier)
    }
}

impl Migrate {
    /// Moves a resource. The task places the constraint.
    #[must_use]
    pub fn one(resource: impl Into<String>, host: impl Into<String>, hold: Hold) -> Self {
        Self::all(vec![(resource.into(), host.into())], hold)
    }

    /// Moves resources, each to its host. The task places the constraints.
    #[must_use]
    pub fn all(moves: Vec<(String, String)>, hold: Hold) -> Self {
        let end = if let Hold::Until(until) = hold { format_until(until) } else { None };
        let order = |(resource, host)| MoveOrder {
            resource,
            host,
            is_once: hold == Hold::Once,
            end: end.clone(),
            banned: None,
        };
        Self { moves: moves.into_iter().map(order).collect(), origins: None }
    }

    /// Follows moves whose constraints are in the configuration. `before` is the CIB with its status, without them.
    #[must_use]
    pub fn placed(before: &Cib, moves: Vec<PlacedMove>) -> Self {
        let all = resource_statuses(before, now());
        let orders = moves.into_iter().filter_map(|PlacedMove { planned, is_once, is_live }| {
            let Move { resource, end, preferred, banned, .. } = planned;
            let order = MoveOrder { resource, host: preferred?, is_once, end, banned };
            let origin = order.origin(before, &all, is_live);
            Some((order, origin))
        });
        let (moves, origins) = orders.unzip();
        Self { moves, origins: Some(origins) }
    }

    /// Returns how the first move of a task has ended.
    #[must_use]
    pub fn end_of(task: &Task) -> Option<MoveEnd> {
        serde_json::from_value::<Vec<MoveEnd>>(task.output.clone()?).ok()?.first().copied()
    }

    /// Records the state before the moves, and places nothing yet.
    fn plan(&self, run: &mut MigrateRun, context: &mut TaskContext) -> Result<(), Failure> {
        let cib = read_cib(context.root())?;
        let mut placed = cib.clone();
        for order in &self.moves {
            cib.resource(&order.resource).ok_or_else(|| Failure::NoSuchResource(order.resource.clone()))?;
            hosts::known(&cib, &order.host)?;
            order.planned().put(&mut placed);
        }
        let (all, preview) = (resource_statuses(&cib, now()), preview(&cib, &placed, now()));
        let origin = |order: &MoveOrder| {
            order.origin(&cib, &all, migrates_live(&preview, &order.resource, &order.host))
        };
        run.origins = self.moves.iter().map(origin).collect();
        run.states = vec![MoveState::default(); self.moves.len()];
        Ok(())
    }

    /// Advances all moves, or cancels them.
    fn advance(
        &self,
        run: &mut MigrateRun,
        context: &mut TaskContext,
        cancels: bool,
    ) -> Result<Flow, Failure> {
        let began = Instant::now();
        let origins = self.origins.clone().unwrap_or_else(|| run.origins.clone());
        let moves: Vec<(&MoveOrder, &Origin)> = self.moves.iter().zip(&origins).collect();
        if run.states.is_empty() {
            run.states = vec![MoveState::placed(); moves.len()];
        }
        let observation = Observation::of(context.root())?;
        let facts = run.gather(&moves, &observation, context, cancels)?;
        let next = |(state, facts): (&MoveState, &MoveFacts)| {
            if cancels { state.cancel(facts) } else { state.step(facts) }
        };
        let steps: Vec<_> = run.states.iter().zip(&facts).map(next).collect();
        let mut effects: BTreeMap<MoveEffect, Vec<(&MoveOrder, &Origin)>> = BTreeMap::new();
        for ((_, effect), one) in steps.iter().zip(&moves) {
            effect.iter().for_each(|effect| effects.entry(*effect).or_default().push(*one));
        }
        for (effect, moves) in &effects {
            carry_out(*effect, moves, &observation, context)?;
        }
        let has_advanced = run.states.iter().zip(&steps).any(|(state, (next, _))| state.phase != next.phase);
        for (at, (next, _)) in steps.into_iter().enumerate() {
            run.take_on(at, next, moves[at], &observation, context);
        }
        if run.states.iter().all(|state| state.phase != MovePhase::Planned) {
            context.mark_committed();
        }
        if let Some(ends) = run.states.iter().map(MoveState::end).collect::<Option<Vec<MoveEnd>>>() {
            context.set_output(&ends);
            return Ok(Flow::Done(String::new()));
        }
        if has_advanced {
            return Ok(Flow::Continue);
        }
        let pause = poll_pause(began.elapsed());
        let is_sending = self.show_progress(run, &observation, context);
        Ok(Flow::Wait(if is_sending && !cancels { pause.max(TRANSFER_POLL_INTERVAL) } else { pause }))
    }

    /// Reports the first transfer, or else what the cluster waits for. Returns whether there is a transfer.
    fn show_progress(&self, run: &MigrateRun, observation: &Observation, context: &mut TaskContext) -> bool {
        let open = self.moves.iter().zip(&run.states).filter(|(_, state)| state.end().is_none());
        let open: Vec<&MoveOrder> = open.map(|(order, _)| order).collect();
        let transfer = open.iter().find_map(|order| observation.transfer_of(order));
        let mut progress = match transfer {
            Some(migration) => read_transfer(context.root(), migration).progress(migration),
            None => Progress {
                step: format!(
                    "Waiting for {}",
                    observation.status.waiting_for.as_deref().unwrap_or("the cluster")
                ),
                target: open.first().map(|order| order.host.clone()),
                ..Progress::default()
            },
        };
        if self.moves.len() > 1 {
            progress.step +=
                &format!(" ({} of {} moves done)", self.moves.len() - open.len(), self.moves.len());
        }
        context.progress(progress);
        transfer.is_some()
    }

    fn result(&self, run: &MigrateRun) -> Result<Flow, Failure> {
        let ends: Vec<MoveEnd> = run.states.iter().filter_map(MoveState::end).collect();
        let failed = ends.iter().filter(|end| !end.is_success()).count();
        let message = match (self.moves.as_slice(), ends.as_slice()) {
            ([order], [MoveEnd::Off]) => {
                format!("{} is stopped, and will start on {}", order.resource, order.host)
            }
            ([order], [MoveEnd::Arrived]) => format!("{} runs on {}", order.resource, order.host),
            ([_], [_]) => run.failures.concat(),
            _ if failed == 0 => format!("All {} moves are done", ends.len()),
            _ => format!("{failed} of {} moves failed. {}", ends.len(), run.failures.join(". ")),
        };
        match failed {
            0 => Ok(Flow::Done(message)),
            _ if ends.contains(&MoveEnd::Replaced) => {
                Err(Failure::Task { cause: FailureCause::Conflict, message })
            }
            _ => Err(Failure::Task { cause: FailureCause::Invalid, message }),
        }
    }
}

impl MigrateRun {
    fn gather(
        &mut self,
        moves: &[(&MoveOrder, &Origin)],
        observation: &Observation,
        context: &mut TaskContext,
        cancels: bool,
    ) -> Result<Vec<MoveFacts>, Failure> {
        let now_ms = context.now_ms();
        let is_sending = moves.iter().any(|(order, _)| observation.transfer_of(order).is_some());
        self.age = self.age.running(!is_sending, now_ms);
        self.idle = self.idle.running(observation.transfers.is_empty(), now_ms);
        let is_stalled =
            self.idle.has_reached(IDLE_MAXIMUM_MS, now_ms) || self.age.has_reached(AGE_MAXIMUM_MS, now_ms);
        let mut all = Vec::new();
        for (order, origin) in moves {
            let transfer = observation.transfer_of(order).filter(|_| cancels);
            let can_abort =
                transfer.is_some_and(|migration| read_transfer(context.root(), migration).can_abort);
            all.push(MoveFacts { now_ms, is_stalled, can_abort, ..observation.facts(order, origin) });
        }
        if !self.states.iter().zip(&all).any(|(state, facts)| state.needs_plan(facts, cancels)) {
            return Ok(all);
        }
        // One plan serves all moves, without the constraints that are about to go.
        let mut without = observation.cib.clone();
        for (((order, origin), state), facts) in moves.iter().zip(&self.states).zip(&all) {
            if facts.is_there && state.needs_plan(facts, cancels) {
                order.take_back(&mut without, &[])?;
            } else if cancels && !facts.has_left && state.end().is_none() {
                order.take_back(&mut without, &origin.replaced)?;
            }
        }
        let disturbed = observation::disturbed(&without);
        for ((order, _), facts) in moves.iter().zip(&mut all) {
            facts.would_stay =
                primitives(&observation.all, &order.resource).all(|part| !disturbed.contains(&part.history));
        }
        Ok(all)
    }

    /// Takes on the next state of a move, and reports its end as soon as that is decided.
    fn take_on(
        &mut self,
        at: usize,
        next: MoveState,
        (order, origin): (&MoveOrder, &Origin),
        observation: &Observation,
        context: &mut TaskContext,
    ) {
        let before = std::mem::replace(&mut self.states[at], next).phase;
        let MoveOrder { resource, host, .. } = order;
        match (before, next.phase) {
            _ if before == next.phase => {}
            (_, MovePhase::Finishing) => {
                context.warn(format!("the move of {resource} to {host} cannot be aborted now, and goes on"))
            }
            (_, MovePhase::Aborting) => context.log(format!("Aborting the migration of {resource}")),
            (MovePhase::Releasing(_), _) | (_, MovePhase::Releasing(MoveEnd::Arrived)) => {}
            (_, MovePhase::Releasing(end) | MovePhase::Ended(end)) => {
                let is_listed = !end.is_success() && self.failures.len() < FAILURES_MAXIMUM;
                let text = match (end, origin.hosts.as_slice()) {
                    (MoveEnd::Arrived, [source]) if origin.is_live => {
                        format!("{resource} runs on {host}, after a live migration from {source}")
                    }
                    (MoveEnd::Arrived, [source]) if source != host => {
                        format!("{resource} runs on {host}, and has left {source}")
                    }
                    _ => observation.describe(order, end, is_listed),
                };
                self.failures.extend(is_listed.then(|| text.clone()));
                if end == MoveEnd::TooLate { context.warn(text) } else { context.log(text) }
            }
            _ => {}
        }
    }
}

fn carry_out(
    effect: MoveEffect,
    moves: &[(&MoveOrder, &Origin)],
    observation: &Observation,
    context: &mut TaskContext,
) -> Result<(), Failure> {
    match effect {
        MoveEffect::Place => context.cluster().change_unasked(|cib| {
            moves.iter().for_each(|(order, _)| order.planned().put(cib));
            Ok(())
        }),
        // The constraint must go even if its user has lost the right meanwhile.
        MoveEffect::Release => {
            context.root().record(|cib| moves.iter().try_for_each(|(order, _)| order.take_back(cib, &[])))
        }
        // The earlier constraints come from the client, so its rights apply.
        MoveEffect::Restore => context.cluster().record(|cib| {
            moves.iter().try_for_each(|(order, origin)| order.take_back(cib, &origin.replaced))
        }),
        MoveEffect::Abort => {
            for migration in moves.iter().filter_map(|(order, _)| observation.transfer_of(order)) {
                // The next step tries again, or finds that the VM has arrived.
                if let Err(failure) = abort_transfer(context.root(), migration) {
                    context
                        .log(format!("The migration of {} was not aborted: {failure}", migration.resource));
                }
            }
            Ok(())
        }
        MoveEffect::ClearFailure => moves.iter().try_for_each(|(order, _)| {
            let Some((source, _)) = failed_migration(&observation.cib, &order.resource) else {
                return Ok(());
            };
            let failures = FailuresOf::Operation { task: OperationName::MigrateTo, interval_ms: 0 };
            context.root().forget_history(&order.resource, Some(source), Some(&failures))
        }),
    }
}

impl Procedure for Migrate {
    const KIND: TaskKind = TaskKind::Migrate;
    type State = MigrateRun;

    fn title(&self) -> String {
        let targets: BTreeSet<&str> = self.moves.iter().map(|order| order.host.as_str()).collect();
        match (self.moves.as_slice(), targets.first().filter(|_| targets.len() == 1)) {
            ([order], _) => format!("Migrate {} to {}", order.resource, order.host),
            (all, Some(host)) => format!("Migrate {} resources to {host}", all.len()),
            (all, None) => format!("Migrate {} resources", all.len()),
        }
    }

    fn subjects(&self) -> BTreeSet<Subject> {
        self.moves.iter().map(|order| Subject::Resource(order.resource.clone())).collect()
    }

    fn has_begun(&self) -> bool {
        self.origins.is_some()
    }

    fn step(&self, run: &mut MigrateRun, context: &mut TaskContext) -> Result<Flow, Failure> {
        if self.origins.is_none() && run.origins.len() < self.moves.len() {
            return self.plan(run, context).map(|()| Flow::Continue);
        }
        match self.advance(run, context, false)? {
            Flow::Done(_) => self.result(run),
            flow => Ok(flow),
        }
    }

    fn undo(&self, run: &mut MigrateRun, context: &mut TaskContext) -> Result<Flow, Failure> {
        if context.failure().is_none() {
            return self.advance(run, context, true);
        }
        // After a failure, a move that was to hold stays in effect, and the cluster tries it again.
        let is_planned = self.origins.is_some() || !run.origins.is_empty();
        let is_open = |at: usize| is_planned && run.states.get(at).is_none_or(|state| state.end().is_none());
        let open: Vec<_> =
            self.moves.iter().enumerate().filter(|(at, order)| order.is_once && is_open(*at)).collect();
        if !open.is_empty() {
            context.root().record(|cib| open.iter().try_for_each(|(_, order)| order.take_back(cib, &[])))?;
        }
        Ok(Flow::Done(String::new()))
    }
}
