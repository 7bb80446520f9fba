//! Drain, reboot and rolling update of hosts.
//!
//! Taking a host out can stop VMs that cannot migrate, cost quorum, or remove the only good copy of a disk. So a host goes into
//! standby only after a preview, and is updated or rebooted only while it is empty and the others keep quorum without it. These
//! conditions are checked again right before each effect, since the cluster changes while a task runs.
//!
//! An update replaces the daemon that runs it, so neighbouring releases read each other's [`State`]. Keep the serialized names, give
//! new fields a default, and add no [`Phase`] that the previous release can meet.

mod checks;
mod facts;
mod refusal;
mod steps;
#[cfg(test)]
mod tests;
mod vms;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

pub(crate) use checks::listed;
pub use checks::{Schedule, schedule};
pub use facts::{
    ClusterFacts, FailedOperation, Finding, HostFacts, NoAnswer, Observer, Obstacle, Presence, ResourceFacts,
    RunState, Votes,
};
pub use refusal::{Refusal, Remedy};
pub use steps::{next, undo};

/// The work to do on each host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Goal {
    Drain,
    Reboot,
    Update,
}

/// The handling of a host whose drain would stop or restart a VM.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum IfBlocked {
    #[default]
    Refuse,
    /// The VM is shut down, and starts on another host if it can.
    Stop,
    /// The host is not updated.
    Skip,
}

/// When an updated host is rebooted.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RebootPolicy {
    #[default]
    IfNeeded,
    Always,
    Never,
}

/// A request for a drain, a reboot or an update.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Job {
    pub goal: Goal,
    /// The hosts. Empty means all.
    pub hosts: Vec<String>,
    pub if_blocked: IfBlocked,
    pub reboot: RebootPolicy,
    /// How long the first VM on an updated host is watched. With 0, no VM is moved there as a trial.
    pub watch_ms: u64,
    /// Whether errors that a host has before its turn are accepted.
    pub ignores_errors: bool,
}

impl Job {
    /// Returns the job of draining or rebooting one host.
    #[must_use]
    pub fn of_host(goal: Goal, host: &str, allow_stop: bool) -> Self {
        Self {
            goal,
            hosts: vec![host.to_owned()],
            if_blocked: if allow_stop { IfBlocked::Stop } else { IfBlocked::Refuse },
            reboot: RebootPolicy::Always,
            watch_ms: 0,
            // A reboot is often meant to fix an error.
            ignores_errors: true,
        }
    }
}

/// The next step of a task.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Phase {
    /// Check the whole job, and record where the VMs run.
    #[default]
    Plan,
    /// Choose the next host, and check that it may be taken out.
    Ready,
    Standby,
    /// Wait until the host is empty.
    Drain,
    /// End the standby of a host whose drain has failed.
    Withdraw,
    /// Report that failure.
    Report,
    Update,
    Reboot,
    /// Check the host while it is in standby.
    Check,
    Online,
    /// Check the host with its pools and replicas started.
    Verify,
    /// Choose a VM to try the host with.
    Canary,
    /// Start the migrations in [`State::moves`].
    Move,
    /// Wait until they have ended.
    Arrive,
    Watch,
    /// Choose the next VMs to move back.
    Return,
}

/// The host whose turn it is.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Turn {
    pub host: String,
    /// Whether the host was in standby before, and so stays in it.
    was_standby: bool,
    /// The number of hosts that were up when the turn began.
    hosts_up: usize,
    /// The numbers of its VMs at the beginning and now.
    vms: u64,
    vms_left: u64,
    /// The time of the newest failed operation that does not count, in seconds since the Unix epoch.
    failures_until: u64,
    /// The topics in which the host had errors before.
    known_errors: BTreeSet<String>,
    /// The boot that the reboot ends.
    boot_id: String,
    /// The VMs that are to leave the host by live migration.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    live_vms: BTreeSet<String>,
    /// Whether the job allows the interruption of other resources.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    may_stop: bool,
    /// Whether the drain has ended because the cluster did nothing more.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    is_stuck: bool,
}

/// The recorded state of a task.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct State {
    pub phase: Phase,
    /// When the phase began or last made progress, in milliseconds since the Unix epoch.
    since_ms: u64,
    /// Since when the cluster has done nothing about a host that is not empty.
    idle_since_ms: Option<u64>,
    is_halted: bool,
    is_undoing: bool,
    /// The hosts that wait for their turn.
    waiting: Vec<String>,
    pub turn: Option<Turn>,
    finished: Vec<String>,
    skipped: Vec<String>,
    /// The host that a cancel has left in standby, because it was not checked.
    unchecked: Option<String>,
    /// The number of the update program's run. A host runs its program once for each number.
    pub run: u32,
    /// The reason for the halt or failure that is reported next.
    problem: Option<String>,
    /// The VMs that are to end on their first host, each with that host.
    homes: BTreeMap<String, String>,
    /// The last entry of `homes` that this pass has tried.
    cursor: String,
    /// Whether this pass has moved a VM, which may have made room for another.
    has_moved: bool,
    /// The migrations in progress, as VM and target.
    pub moves: Vec<(String, String)>,
    /// The VMs whose migration back has failed.
    stranded: Vec<String>,
}

/// How far a job is, as its task's output.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct JobProgress {
    /// The hosts of the request. Empty means all.
    pub hosts: Vec<String>,
    /// The host whose turn it is.
    pub current: Option<String>,
    pub waiting: Vec<String>,
    pub finished: Vec<String>,
    pub skipped: Vec<String>,
    /// The VMs that a drain or a reboot takes off its host. A reboot drops each when it has moved it back.
    pub vms: Vec<String>,
}

/// A change of the cluster or of a host. Each is safe to repeat.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    BeginStandby(String),
    EndStandby(String),
    /// Start the host's update program, unless this run has begun.
    RunUpdate {
        host: String,
        run: u32,
    },
    /// Reboot the host if it still has this boot ID.
    Reboot {
        host: String,
        boot_id: String,
    },
    /// Migrate VMs live, and leave no constraint.
    Move(Vec<(String, String)>),
}

/// The outcome of a step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// Carry out the effect, and only then record the state.
    Do(Effect),
    Continue,
    Wait,
    Done(String),
    Halt(String),
    Fail(String),
}

impl State {
    /// Records that a host has refused an effect. The next step halts.
    pub fn refused(&mut self, why: String) {
        self.problem = Some(why);
    }

    /// Goes on at a later phase, for a procedure that takes the host down by itself.
    pub(crate) fn resume_at(&mut self, phase: Phase, now_ms: u64) {
        (self.phase, self.since_ms) = (phase, now_ms);
    }

    /// Returns the host whose standby the cluster must not carry out at the cost of a stop. If the job allows stops, that holds
    /// only for the VMs that come with it. It is recorded before the standby begins, and until it has ended.
    #[must_use]
    pub fn live_drain(&self) -> Option<(&str, Option<&BTreeSet<String>>)> {
        let is_draining = matches!(self.phase, Phase::Standby | Phase::Drain | Phase::Withdraw);
        let turn = self.turn.as_ref().filter(|turn| is_draining && !turn.was_standby)?;
        Some((turn.host.as_str(), turn.may_stop.then_some(&turn.live_vms)))
    }

    /// Describes the current step.
    #[must_use]
    pub fn activity(&self) -> String {
        let host = self.turn.as_ref().map_or("", |turn| turn.host.as_str());
        let vms = || checks::listed(self.moves.iter().map(|(vm, _)| vm));
        match self.phase {
            Phase::Plan | Phase::Ready => "Checking the cluster".to_owned(),
            Phase::Standby | Phase::Drain => format!("Draining {host}"),
            Phase::Withdraw | Phase::Report => format!("Ending the drain of {host}"),
            Phase::Update => format!("Running the update program of {host}"),
            Phase::Reboot => format!("Rebooting {host}"),
            Phase::Check => format!("Checking {host}"),
            Phase::Online | Phase::Verify | Phase::Canary => format!("Bringing {host} online"),
            Phase::Move | Phase::Arrive if self.turn.is_some() => format!("Migrating {} to {host}", vms()),
            Phase::Watch => format!("Watching {} on {host}", vms()),
            Phase::Move | Phase::Arrive | Phase::Return => "Moving the VMs back".to_owned(),
        }
    }

    #[must_use]
    pub fn progress(&self, job: &Job) -> JobProgress {
        JobProgress {
            hosts: job.hosts.clone(),
            current: self.turn.as_ref().map(|turn| turn.host.clone()).or_else(|| self.unchecked.clone()),
            waiting: self.waiting.clone(),
            finished: self.finished.clone(),
            skipped: self.skipped.clone(),
            vms: self.homes.keys().filter(|_| job.goal != Goal::Update).cloned().collect(),
        }
    }

    /// Returns the finished and the total amount of work: VMs in a drain, and otherwise the hosts of an update.
    #[must_use]
    pub fn counts(&self) -> Option<(u64, u64)> {
        let done = (self.finished.len() + self.skipped.len()) as u64;
        let total = done + self.waiting.len() as u64 + u64::from(self.turn.is_some());
        match &self.turn {
            Some(turn) if self.phase == Phase::Drain && turn.vms > 0 => {
                Some((turn.vms.saturating_sub(turn.vms_left), turn.vms))
            }
            _ => (total > 1).then_some((done, total)),
        }
    }
}
