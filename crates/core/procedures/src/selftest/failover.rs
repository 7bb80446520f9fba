//! The disruptive part of a selftest, for one host: it is drained, and failed by each way of fencing.
//!
//! With swapped outlets, fencing an empty host cuts the power of one that runs VMs. The cluster fences every lost host by its
//! devices, so that holds for a reset by the watchdog too. A host is therefore failed only while nothing else runs in the cluster,
//! or when all its devices are proven to be its own. A management card is proven without harm: the host shuts down, and the card
//! must then report it as off.
//!
//! An unproven device is tried in maintenance mode. Nothing starts then, and the cluster does not fence a wrong host in turn, which
//! with swapped outlets would never end. The host is in standby during all these trials, so it holds no storage if it survives.
//!
//! Only after all that does it fail with the test VM on it, and only in an idle cluster: it then has its pools, whose loss can
//! freeze the disks of other VMs. It resets itself for that, so it is gone whatever the fencing does.

mod attempt;
mod gate;
mod steps;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

pub use self::steps::next;
use super::report::{Cause, Check, Finding, Outcome, Way};
use crate::maintenance;

/// The host to fail, and the test VM.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Job {
    pub host: String,
    /// `None` if no test VM can be reached from another host. No recovery is measured then.
    pub vm: Option<String>,
}

/// A way of fencing, with all devices of its level.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Level {
    Devices(Vec<String>),
    Watchdog,
    Lease,
}

/// The fencing that is configured for the host.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Setup {
    /// The ways to test. Devices come first, and the watchdog before the lease, since each relies on those before it.
    pub levels: Vec<Level>,
    /// The ways that cannot be tested, each with the reason.
    pub untestable: Vec<(Level, String)>,
    /// Whether the host has only one device, and that is a management card.
    pub has_only_card: bool,
    /// The timeout of the watchdog, if it is armed.
    pub watchdog_ms: Option<u64>,
}

/// The facts that decide whether the host may be failed now, besides those of a reboot.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Activity {
    /// The active VMs and resources, except the test VM, storage and fence devices.
    pub others: Vec<String>,
    /// The enabled devices that may target the host.
    pub devices: BTreeSet<String>,
    pub is_in_maintenance: bool,
    /// A reason to wait, such as another task.
    pub hindrance: Option<String>,
}

/// A host's present boot.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Boot {
    pub id: String,
    /// The time since the host accepted the attempt in question, if it did so in this boot.
    pub accepted_ms_ago: Option<u64>,
}

/// A device's report about the host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Power {
    On,
    Off,
    /// The device has not been asked, or reports no power state.
    Unknown,
    Error(String),
}

/// A fencing of the host.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Fencing {
    pub id: String,
    pub began_ms: u64,
    /// `None` while it is in progress.
    pub ended_ms: Option<u64>,
    /// The level that has succeeded.
    pub level: Option<Level>,
    /// The errors of its devices.
    pub errors: String,
}

/// The test VM, as the watch on another host has heard it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Pulse {
    Answered,
    /// It has answered from a new boot, after this gap, which began so long ago.
    Recovered {
        gap_ms: u64,
        failed_ms_ago: u64,
    },
}

/// The source of facts, besides those of a reboot.
pub trait Observer: maintenance::Observer {
    fn setup(&mut self, host: &str) -> Result<Setup, Self::Error>;

    fn activity(&mut self, job: &Job) -> Result<Activity, Self::Error>;

    /// Returns `None` if the host does not answer.
    fn boot(&mut self, host: &str, attempt: u32) -> Option<Boot>;

    /// Queries a device about `host`, from the host `from`.
    fn power(&mut self, from: &str, host: &str, device: &str) -> Power;

    /// Returns the recorded fencings of a host, oldest first.
    fn fencings(&mut self, host: &str) -> Result<Vec<Fencing>, Self::Error>;

    /// Reads the watch that runs on this host. Returns `None` until the test VM has answered.
    fn pulse(&mut self, from: &str) -> Option<Pulse>;
}

/// The manner in which the host is failed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Act {
    /// The cluster fences it by its devices.
    #[default]
    Fence,
    FenceByLease,
    StopFeeding,
    /// It shuts down cleanly, to prove its management card.
    PowerOff,
    /// It resets itself, with the test VM on it.
    Reset,
}

/// A change of the cluster or of a host. Each is safe to repeat.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    Maintenance(maintenance::Effect),
    /// Begin maintenance mode, and disable these fence devices.
    Isolate(Vec<String>),
    /// End maintenance mode, and enable these fence devices.
    Restore(Vec<String>),
    /// Fail the host, if it has this boot ID, is empty, and has not accepted this attempt before.
    Fail {
        boot_id: String,
        attempt: u32,
        act: Act,
    },
    ResumeFeeding,
    /// Switch on the devices that are configured for these hosts.
    SwitchOn(Vec<String>),
    /// Start the test VM on the host, and let it fail over.
    StartVm,
    StopVm,
    /// Watch the test VM from this host.
    StartWatch(String),
    StopWatch(String),
}

/// The outcome of a step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// Carry out the effect, and only then record the state.
    Do(Effect),
    Continue,
    Wait,
    Done,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Phase {
    #[default]
    Plan,
    /// Wait until the test VM has stopped.
    Park,
    Drain,
    /// Choose the next attempt, and record what it will change.
    Choose,
    Isolate,
    Fail,
    /// Wait for the effect of the attempt.
    Await,
    /// Switch the host on after its shutdown.
    SwitchOn,
    /// Wait until all hosts are back, and judge the attempt.
    Return,
    Restore,
    /// Check the host, bring it online, and move its VMs back.
    Check,
    /// The same without the checks, after a failure or a cancel.
    Abandon,
    /// Start the test VM on the host.
    Place,
    /// Wait until the test VM runs there, and start the watch.
    Watch,
    /// Wait until the watch has had an answer.
    Listen,
    EndWatch,
    EndVm,
    Done,
}

/// One failure of the host.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
struct Attempt {
    number: u32,
    act: Act,
    /// The boot IDs of all hosts before it.
    boots: BTreeMap<String, String>,
    /// The IDs of the host's earlier fencings.
    known: BTreeSet<String>,
    /// The devices that are disabled for it. `None` if it needs no maintenance mode.
    disabled: Option<Vec<String>>,
    /// The reason why the host or the cluster has refused it.
    refusal: Option<String>,
    /// The first failure that it has shown.
    fault: Option<(Cause, String)>,
    has_switched_on: bool,
    /// When the test VM fell silent, in milliseconds since the Unix epoch.
    failed_at_ms: Option<u64>,
    answer_ms: Option<u64>,
}

/// The result of one way of fencing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trial {
    pub level: Level,
    /// Whether this is about the recovery of the test VM, after the level has passed.
    #[serde(default)]
    pub is_recovery: bool,
    pub outcome: Outcome,
    pub detail: String,
    /// From the failure until the fencing began, and until the test VM answered again.
    pub notice_ms: Option<u64>,
    pub answer_ms: Option<u64>,
    /// The duration of the fencing.
    pub fence_ms: Option<u64>,
}

/// The recorded state of one host's turn.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct State {
    phase: Phase,
    /// When the phase began, in milliseconds since the Unix epoch.
    since_ms: u64,
    /// The steps around the trials, which are those of a reboot.
    pub maintenance: maintenance::State,
    /// Its levels are those that wait for their turn.
    setup: Setup,
    /// The devices that may target the host, and those of them that are proven to be its own.
    devices: BTreeSet<String>,
    proven: BTreeSet<String>,
    /// The host that queries devices and watches the test VM.
    witness: String,
    attempt: Attempt,
    /// Whether the host's watchdog has failed, so that no VM may run there.
    keeps_standby: bool,
    pub trials: Vec<Trial>,
}

impl Trial {
    fn new(level: Level, outcome: Outcome, detail: &str) -> Self {
        let detail = detail.to_owned();
        Self { level, is_recovery: false, outcome, detail, notice_ms: None, answer_ms: None, fence_ms: None }
    }
}

impl State {
    /// Records that the host or the cluster has refused [`Effect::Fail`].
    pub fn refused(&mut self, why: String) {
        self.attempt.refusal = Some(why);
    }

    /// Whether no further host may be failed.
    #[must_use]
    pub fn ends_the_test(&self) -> bool {
        let is_grave =
            |one: &Trial| matches!(one.outcome, Outcome::Failed(Cause::WrongHost | Cause::HostStaysOff));
        self.keeps_standby || self.trials.iter().any(is_grave)
    }

    #[must_use]
    pub fn findings(&self, host: &str) -> Vec<Finding> {
        let mut findings = Vec::new();
        for trial in &self.trials {
            let checks = match &trial.level {
                _ if trial.is_recovery => vec![Check::Recovery],
                Level::Devices(ids) => ids.iter().cloned().map(Way::Device).map(Check::Failover).collect(),
                Level::Watchdog => vec![Check::Failover(Way::Watchdog)],
                Level::Lease => vec![Check::Failover(Way::Lease)],
            };
            findings.extend(checks.into_iter().map(|check| {
                let finding = Finding::new(check, host, trial.outcome);
                finding.with_detail(&trial.detail).measured(trial.answer_ms)
            }));
        }
        findings
    }

    /// Describes the current step.
    #[must_use]
    pub fn activity(&self, host: &str) -> String {
        match (self.phase, self.attempt.act) {
            (Phase::Plan | Phase::Park | Phase::Choose, _) => format!("Checking that {host} may be failed"),
            (Phase::Drain, _) => format!("Draining {host}"),
            (Phase::Check | Phase::Abandon, _) => self.maintenance.activity(),
            (Phase::SwitchOn | Phase::Return | Phase::Restore, _) => {
                format!("Waiting for {host} to come back")
            }
            (Phase::Place | Phase::Watch | Phase::Listen, _) => format!("Starting the test VM on {host}"),
            (Phase::EndWatch | Phase::EndVm | Phase::Done, _) => format!("Ending the test of {host}"),
            (_, Act::Fence) => format!("Fencing {host} by its devices"),
            (_, Act::FenceByLease) => format!("Fencing {host} by the lease"),
            (_, Act::StopFeeding) => format!("Letting the watchdog reset {host}"),
            (_, Act::PowerOff) => format!("Shutting {host} down, to prove its management card"),
            (_, Act::Reset) => format!("Resetting {host} with the test VM on it"),
        }
    }
}
