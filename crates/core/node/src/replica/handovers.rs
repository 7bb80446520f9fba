//! Records broken migrations, and derives each recovery step from what the source and the target have found
//! (`hafen_protocol::handover`).
//!
//! A failed `migrate_to` does not enter the history, because the scheduler would then stop the resource on both hosts. For plans,
//! the resource still runs on its source. The migration enters the history as a success once the source's copy has
//! [`VmCopyState::Left`].

use hafen_operation_name::OperationName;
use hafen_ownership::{Claim, Role};
use hafen_protocol::HostId;
use hafen_protocol::handover::{self, BrokenMigration, RecoveryStep, VmCopyState};
use hafen_protocol::message::{Execute, OperationResult};

use super::{HostRecord, Replica};
use crate::history;

/// The state of a broken migration after a result.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Progress {
    /// The recovery is not finished.
    Open,
    /// The source keeps the VM.
    Stayed,
    /// The target owns the VM.
    Moved,
}

/// Returns the state that a recovery step found, or `None` if it is unknown.
pub(crate) fn found_by(result: &OperationResult) -> Option<VmCopyState> {
    VmCopyState::of_status(result.rc).filter(|_| result.op_status == 0)
}

/// Returns the next step, or the final outcome as `Err`. A step that destroys or resumes a copy is repeated while its finding is
/// unknown.
fn after(step: RecoveryStep, found: Option<VmCopyState>) -> Result<RecoveryStep, Progress> {
    match (step, found) {
        (RecoveryStep::Abort | RecoveryStep::Release, Some(VmCopyState::Left)) => Err(Progress::Moved),
        // If the VM kept running on its source, the target's copy is outdated.
        (RecoveryStep::Abort | RecoveryStep::Release, Some(VmCopyState::Running | VmCopyState::Absent)) => {
            Ok(RecoveryStep::Discard)
        }
        (RecoveryStep::Abort, Some(VmCopyState::Held) | None) => Ok(RecoveryStep::Inspect),
        (RecoveryStep::Inspect, Some(VmCopyState::Held | VmCopyState::Running)) => Ok(RecoveryStep::Release),
        (RecoveryStep::Inspect, _) => Ok(RecoveryStep::Discard),
        (RecoveryStep::Discard, Some(VmCopyState::Absent | VmCopyState::Left)) => Ok(RecoveryStep::Resume),
        // Do not resume the source beside a running copy. The target is probed next, and a double run raises the alarm.
        (RecoveryStep::Discard, Some(VmCopyState::Running)) => Err(Progress::Stayed),
        (
            RecoveryStep::Release | RecoveryStep::Discard | RecoveryStep::Resume,
            Some(VmCopyState::Held) | None,
        ) => Ok(step),
        (RecoveryStep::Resume, Some(_)) => Err(Progress::Stayed),
    }
}

impl Replica {
    /// All broken migrations with their sources.
    pub(crate) fn broken_migrations(&self) -> impl Iterator<Item = (HostId, &BrokenMigration)> {
        let hosts = self.hosts.iter();
        hosts.flat_map(|(&host, record)| record.status.broken_migrations.values().map(move |one| (host, one)))
    }

    /// Returns the targets and orders of the migrations whose VM has left its source, and waits untouched on its target.
    pub(crate) fn handed_over(&self) -> Vec<(HostId, Execute)> {
        let waits = |order: &Execute| {
            let history_on = |host: &HostId| self.hosts.get(host)?.status.resources.get(&order.resource);
            let records = history_on(&order.host).into_iter().flat_map(|history| history.operations.values());
            let has_left = records.max_by_key(|record| record.call_id).is_some_and(|last| {
                last.transition_key == order.transition_key && (last.rc, last.op_status) == (0, 0)
            });
            let has_it = |record: &HostRecord| {
                record.status.claims.claim(&order.resource, Role::Started) > Claim::Incoming
            };
            has_left && !self.hosts.values().any(has_it)
        };
        let arrivals = self
            .hosts
            .iter()
            .flat_map(|(&host, record)| record.status.arriving.values().map(move |order| (host, order)));
        arrivals
            .filter(|(_, order)| {
                handover::is_kept_by(order.provider.as_deref(), &order.agent) && waits(order)
            })
            .map(|(host, order)| (host, order.clone()))
            .collect()
    }

    /// The source of the migration that an order belongs to, and its record.
    fn broken_by(&mut self, order: &Execute) -> Option<(HostId, &mut BrokenMigration)> {
        let source = self.host_by_name(order.meta.get("migrate_source")?)?;
        Some((source, self.hosts.get_mut(&source)?.status.broken_migrations.get_mut(&order.resource)?))
    }

    /// Records the resume of the source's copy when it is ordered, so that no later answer of the target counts.
    pub(crate) fn handover_ordered(&mut self, order: &Execute) {
        if RecoveryStep::of(&order.task) == Some(RecoveryStep::Resume)
            && let Some((_, broken)) = self.broken_by(order)
        {
            broken.next = Some(RecoveryStep::Resume);
        }
    }

    /// Applies a result to the record of broken migrations. Returns `None` if the result belongs in the operation history
    /// instead.
    pub(crate) fn handover_result(&mut self, result: &OperationResult) -> Option<Progress> {
        let order = Some(&result.order).filter(|order| order.remote_node.is_none())?;
        let is_kept = handover::is_kept_by(order.provider.as_deref(), &order.agent);
        let has_failed = (result.rc, result.op_status) != (0, 0);
        let breaks = is_kept
            && order.task == OperationName::MigrateTo
            && has_failed
            && self.runs_once(&order.resource);
        let status = &mut self.hosts.get_mut(&order.host)?.status;
        if let Some(step) = RecoveryStep::of(&order.task) {
            history::drop_pending(status, order);
            return Some(self.step_ended(step, result).unwrap_or(Progress::Open));
        }
        if breaks {
            history::record_stay(status, order);
            let before = status.broken_migrations.get(&order.resource).map_or(0, |broken| broken.count);
            let (failure, count) = (result.clone(), before.saturating_add(1));
            let broken = BrokenMigration {
                failure,
                next: Some(RecoveryStep::Abort),
                trouble: None,
                count,
                went_back: false,
                ran_on_target: false,
            };
            status.broken_migrations.insert(order.resource.clone(), broken);
            return Some(Progress::Open);
        }
        if matches!(order.task, OperationName::Stop | OperationName::MigrateTo)
            || found_by(result) == Some(VmCopyState::Absent)
        {
            match &mut status.broken_migrations.get_mut(&order.resource)?.next {
                None => drop(status.broken_migrations.remove(&order.resource)),
                Some(RecoveryStep::Resume) => {}
                // The VM may start anywhere after this, so the target's copy must never run.
                next => *next = Some(RecoveryStep::Discard),
            }
        }
        None
    }

    fn step_ended(&mut self, step: RecoveryStep, result: &OperationResult) -> Option<Progress> {
        let (source, broken) =
            self.broken_by(&result.order).filter(|(_, broken)| broken.next == Some(step))?;
        let mut next = after(step, found_by(result));
        let again = match (step, found_by(result)) {
            // The transfer ended only after the target was inspected.
            (RecoveryStep::Resume, Some(VmCopyState::Left)) => Some(RecoveryStep::Discard),
            // The VM was started on the target meanwhile, so a copy that the source still holds is outdated.
            (RecoveryStep::Discard, Some(VmCopyState::Running)) => Some(RecoveryStep::Release),
            _ => None,
        };
        if let Some(again) = again.filter(|_| !broken.went_back) {
            (next, broken.went_back) = (Ok(again), true);
        }
        broken.ran_on_target |= step.is_on_target() && found_by(result) == Some(VmCopyState::Running);
        broken.next = next.ok();
        broken.trouble = (next == Ok(step)).then(|| result.exit_reason.clone());
        let failure = broken.failure.clone();
        if next == Err(Progress::Moved) {
            self.migration_ended(&failure.order);
            let record = self.hosts.get_mut(&source)?;
            record.status.broken_migrations.remove(&failure.order.resource);
            history::record_pending(&mut record.status, &failure.order);
            let (exit_reason, ended_wall_ms) = (String::new(), result.ended_wall_ms);
            let success = OperationResult { rc: 0, op_status: 0, exit_reason, ended_wall_ms, ..failure };
            history::record_result(&mut record.status, &success, &record.uname, false);
        } else if step == RecoveryStep::Discard && next == Ok(RecoveryStep::Resume) {
            self.hosts.get_mut(&result.order.host)?.status.arriving.remove(&result.order.resource);
        }
        next.err()
    }
}
