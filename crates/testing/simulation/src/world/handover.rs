//! Simulated libvirt VMs. A migration pauses the source's copy, completes the target's, and removes the source's. It can break at
//! each point.
//!
//! The agent follows `hafen_protocol::handover`. It may fail or hang, but never reports a false state.

use std::collections::BTreeMap;

use hafen_operation_name::OperationName;
use hafen_protocol::HostId;
use hafen_protocol::handover::{self, RecoveryStep, VmCopyState};
use hafen_protocol::message::Execute;

use super::{ScheduledEvent, World};
use crate::agents::{
    AgentFaultRates, Agents, OperationCourse, RC_ERROR, RC_OK, ResultKind, STATUS_DONE, migration_target,
};
use crate::invariants::Invariant;
use crate::mutant::Mutant;
use crate::rng::{Bounds, bounds};

/// Share of migrations that break until all faults end, in per mille.
const BREAKS: u64 = 500;
/// Share of hand-over steps that fail without a finding during that time, in per mille.
const UNKNOWN: u64 = 150;
/// Time by which a libvirt job outlives its agent.
const JOB_MS: Bounds = bounds(0, 30_000);

/// The remains of a VM on a host where it is not running.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum LeftoverCopy {
    /// The source's copy, paused.
    Outgoing,
    /// The target's copy, complete and paused.
    Arrived,
    /// The log entry that the VM has migrated away.
    Left,
}

/// A job that libvirt on the source continues after the agent has ended.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Job {
    /// The transfer to the named host.
    Transfers(String),
    /// libvirt waits for a hung target, and then resumes the VM on the source.
    GivesUp,
}

/// The ways in which a migration can break after it has begun.
#[derive(Clone, Copy)]
enum MigrationFault {
    AgentDiesEarly,
    AgentDiesLate,
    TargetHangs,
    SourceDaemonDies,
}

type CopyKey = (HostId, String);

/// The paused copies, log entries and jobs that migrations have left behind.
#[derive(Debug, Default)]
pub(super) struct Copies {
    /// The flag is set if the VM has run since, which makes the copy outdated.
    remains: BTreeMap<CopyKey, (LeftoverCopy, bool)>,
    jobs: BTreeMap<CopyKey, (u64, Job)>,
    jobs_begun: u64,
}

impl Copies {
    pub(super) fn power_lost(&mut self, host: HostId) {
        self.remains.retain(|(on, _), _| *on != host);
        self.jobs.retain(|(on, _), _| *on != host);
    }

    fn at(&self, place: &CopyKey) -> Option<LeftoverCopy> {
        self.remains.get(place).map(|(remains, _)| *remains)
    }

    /// Describes a copy that is still paused, if there is one.
    pub(super) fn paused(&self) -> Option<String> {
        let ((host, resource), _) =
            self.remains.iter().find(|(_, (remains, _))| *remains != LeftoverCopy::Left)?;
        Some(format!("a copy of {resource} is still paused on host{host}"))
    }
}

/// Whether an order is for a libvirt VM.
pub(super) fn is_for_vm(order: &Execute) -> bool {
    handover::is_kept_by(order.provider.as_deref(), &order.agent)
}

impl World {
    /// Draws the course of an operation on a VM.
    pub(super) fn vm_course(&mut self, order: &Execute, fault_rates: AgentFaultRates) -> OperationCourse {
        let honest = AgentFaultRates { start_lies: 0, stop_lies: 0, monitor_lies: 0, ..fault_rates };
        let course = Agents::begin(order, &honest, &mut self.agent_rng);
        let is_step = RecoveryStep::of(&order.task).is_some();
        let chance = if order.task == OperationName::MigrateTo {
            BREAKS
        } else if is_step {
            UNKNOWN
        } else {
            0
        };
        if self.now_ms() >= self.options.faults_until_ms || !self.agent_rng.chance(chance) {
            return course;
        }
        let holds_after_ms = course.holds_after_ms.filter(|_| self.agent_rng.chance(700));
        OperationCourse { holds_after_ms, answer: ResultKind::Error, ..course }
    }

    /// Applies the effect of an operation on a VM.
    pub(super) fn vm_holds(&mut self, order: &Execute, answer: ResultKind) {
        let here = (order.host, order.resource.clone());
        let step = RecoveryStep::of(&order.task);
        if step.is_some_and(|step| !step.is_on_target())
            && let Some((_, Job::GivesUp)) = self.copies.jobs.remove(&here)
        {
            self.run_vm(&here);
        }
        match (&order.task, step, self.copies.at(&here)) {
            (OperationName::Start | OperationName::Stop, ..) => {
                self.copies.jobs.remove(&here);
                self.copies.remains.remove(&here);
                self.agents.die(order.host, &order.resource);
                if order.task == OperationName::Start {
                    self.run_vm(&here);
                }
            }
            (OperationName::MigrateTo, ..) => {
                self.vm_leaves(here, migration_target(order).unwrap_or_default(), answer)
            }
            (OperationName::MigrateFrom, _, Some(LeftoverCopy::Arrived)) => {
                let is_source = |place: &&CopyKey| {
                    place.1 == here.1 && self.copies.at(place) == Some(LeftoverCopy::Outgoing)
                };
                if let Some((source, resource)) = self.copies.remains.keys().find(is_source).cloned() {
                    self.endangered(format!(
                        "{resource} is resumed before its copy on host{source} is destroyed"
                    ));
                }
                self.run_vm(&here);
            }
            (_, Some(RecoveryStep::Resume), Some(LeftoverCopy::Outgoing)) => self.run_vm(&here),
            (_, Some(RecoveryStep::Release), Some(LeftoverCopy::Outgoing)) => self.vm_has_left(here),
            (_, Some(RecoveryStep::Discard), Some(LeftoverCopy::Arrived)) => {
                self.copies.remains.remove(&here);
            }
            _ => {}
        }
    }

    fn vm_leaves(&mut self, here: CopyKey, target: &str, answer: ResultKind) {
        let ways = [
            MigrationFault::AgentDiesLate,
            MigrationFault::AgentDiesEarly,
            MigrationFault::TargetHangs,
            MigrationFault::SourceDaemonDies,
        ];
        let way = if answer == ResultKind::Truth { None } else { self.agent_rng.pick(&ways).copied() };
        let job = match way {
            Some(MigrationFault::AgentDiesEarly) => Job::Transfers(target.to_owned()),
            _ if !self.hand_over(&here, target) => return,
            Some(MigrationFault::TargetHangs) => Job::GivesUp,
            Some(MigrationFault::SourceDaemonDies) => return,
            _ => return self.vm_has_left(here),
        };
        self.copies.jobs_begun += 1;
        let (serial, ms) = (self.copies.jobs_begun, self.agent_rng.within(JOB_MS));
        self.after_ms(ms, ScheduledEvent::JobEnds(here.0, here.1.clone(), serial));
        self.copies.jobs.insert(here, (serial, job));
    }

    /// Pauses the VM on the source and completes its copy on the target. Returns false if the transfer is not possible.
    fn hand_over(&mut self, here: &CopyKey, target: &str) -> bool {
        let Some(&target) = self.reachable(here.0).get(target) else { return false };
        let there = (target, here.1.clone());
        let is_free = matches!(self.copies.at(&there), None | Some(LeftoverCopy::Left))
            && !self.agents.is_active(target, &here.1);
        if !is_free || !self.agents.die(here.0, &here.1) {
            return false;
        }
        self.note(Some(here.0), format_args!("{} is paused here and on host{target}", here.1));
        self.copies.remains.insert(here.clone(), (LeftoverCopy::Outgoing, false));
        self.copies.remains.insert(there.clone(), (LeftoverCopy::Arrived, false));
        if self.mutant == Some(Mutant::ResumeOnArrival) {
            self.run_vm(&there);
        }
        true
    }

    fn vm_has_left(&mut self, here: CopyKey) {
        self.copies.remains.insert(here, (LeftoverCopy::Left, false));
    }

    /// Boots or resumes the VM. All other copies of its memory become outdated, because they do not match its disk any more.
    fn run_vm(&mut self, here: &CopyKey) {
        let (host, resource) = here;
        self.agents.run(*host, resource, self.now_ms());
        self.check_active(resource);
        if let Some((LeftoverCopy::Outgoing | LeftoverCopy::Arrived, true)) = self.copies.remains.remove(here)
        {
            self.endangered(format!("{resource} is resumed on host{host} from an outdated copy"));
        }
        for (_, (_, is_outdated)) in
            self.copies.remains.iter_mut().filter(|((_, other), _)| other == resource)
        {
            *is_outdated = true;
        }
    }

    fn endangered(&mut self, text: String) {
        if self.options.configuration.fencing {
            self.violate(Invariant::AtMostOneActive, text);
        }
    }

    pub(super) fn job_ends(&mut self, host: HostId, resource: &str, serial: u64) {
        let here = (host, resource.to_owned());
        if self.copies.jobs.get(&here).is_none_or(|(running, _)| *running != serial) {
            return;
        }
        match self.copies.jobs.remove(&here) {
            Some((_, Job::GivesUp)) => self.run_vm(&here),
            Some((_, Job::Transfers(target))) if self.hand_over(&here, &target) => self.vm_has_left(here),
            _ => {}
        }
    }

    /// Ends an operation on a VM, and returns its exit code and op-status.
    pub(super) fn vm_answers(&mut self, order: &Execute, course: &OperationCourse) -> (i32, i32) {
        let remains = self.copies.at(&(order.host, order.resource.clone()));
        let rc = match (&order.task, remains) {
            _ if course.answer != ResultKind::Truth => return self.agents.end(order, course),
            (OperationName::MigrateTo, Some(LeftoverCopy::Left))
            | (OperationName::Monitor, Some(LeftoverCopy::Outgoing)) => RC_OK,
            (OperationName::MigrateTo, _) | (OperationName::Monitor, Some(LeftoverCopy::Arrived)) => RC_ERROR,
            (task, _) if RecoveryStep::of(task).is_none() => return self.agents.end(order, course),
            (_, Some(LeftoverCopy::Left)) => VmCopyState::Left as i32,
            (_, Some(_)) => VmCopyState::Held as i32,
            _ if self.agents.is_active(order.host, &order.resource) => VmCopyState::Running as i32,
            _ => VmCopyState::Absent as i32,
        };
        (rc, STATUS_DONE)
    }
}
