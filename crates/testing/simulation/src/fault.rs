//! The faults of a run. Each has a kind, a duration and an aim, and is drawn from the seed before the run begins.

use std::fmt;

use crate::rng::{Bounds, SeededRng, bounds};

/// The kinds of faults.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum FaultKind {
    /// A host's daemon is killed, and restarts after the fault's duration.
    DaemonKilled,
    /// A host's daemon is killed, and restarts almost at once.
    DaemonBlinks,
    /// A host's executor is killed, and restarts after the fault's duration.
    ExecutorKilled,
    /// A host's daemon and executor are killed together.
    DaemonAndExecutorKilled,
    /// A host leaves cleanly, and its daemon restarts after the fault's duration.
    DaemonLeaves,
    /// The cluster is in maintenance mode for the fault's duration, and a host is stopped meanwhile, as for an upgrade.
    Maintenance,
    /// A host loses power for the fault's duration.
    PowerCut,
    /// All hosts lose power at once.
    PowerCutOfAll,
    /// The network splits into two or three partitions.
    Partition,
    /// One host is cut off from the network.
    Isolation,
    /// A daemon loses its connection to the bus.
    BusLost,
    /// A host's Corosync is killed while its daemon runs, and restarts after the fault's duration.
    CorosyncKilled,
    /// A host receives packets, but its own are lost. It is isolated, and its ring keeps re-forming.
    Mute,
    /// A host sends packets, but receives none. It is isolated, and the other hosts' ring keeps re-forming.
    Deaf,
    /// A daemon hangs for the fault's duration.
    DaemonHangs,
    /// A daemon hangs until its host is reset or it is killed.
    DaemonHangsForGood,
    /// All hosts lose power, and one gets it back long before the others.
    OneAlone,
    /// All hosts lose power, and one gets it back only when the fault ends.
    OneDead,
    /// The server of the quorum device is unreachable, for one host or for all.
    DeviceServerLost,
    /// A new host joins the cluster.
    HostJoins,
    /// A host is removed from the cluster.
    HostRemoved,
    /// Messages are delayed.
    SlowNetwork,
    /// All I/O on a host's disk is slow.
    SlowDisk,
    /// All I/O on a host's disk fails.
    FailingDisk,
    FullDisk,
    FailingAgents,
    HangingAgents,
    /// Agents report false results.
    LyingAgents,
    /// A resource crashes.
    ResourceDies,
    /// Fence devices fail.
    FailingDevice,
    /// Fence devices hang.
    HangingDevice,
    /// Fence devices reply late.
    LateDevice,
    /// Probes, promotes and demotes fail.
    FailingProbes,
    /// An administrator refreshes or cleans up a few resources.
    Refresh,
    /// A host's wall clock is set forward or back, by up to an hour.
    ClockStep,
}

/// The host state that a fault waits for, so that it strikes at a critical moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum FaultTrigger {
    /// Any host, at once.
    Anyone,
    /// The coordinator, at once.
    Coordinator,
    /// A host that is exchanging hellos in a new view.
    JoiningHost,
    /// A host that waits for a full copy of the state.
    ReceiverOfCopy,
    /// The coordinator, while a fencing is in flight.
    FencingCoordinator,
    /// The host that executes a fencing.
    Fencer,
    /// A host that a resource migrates from.
    MigrationSource,
    /// The coordinator, while a term is being opened.
    ElectedOfNewTerm,
    /// A host that is running a non-recurring operation.
    BusyHost,
    /// A host with pending disk I/O.
    WritingHost,
    /// A host whose client waits for the reply to a change.
    ChangingHost,
}

/// One fault of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Fault {
    /// Time at which the fault is armed, in simulated milliseconds.
    pub at_ms: u64,
    pub kind: FaultKind,
    /// The state that the fault waits for, for at most `TRIGGER_TIMEOUT_MS`.
    pub trigger: FaultTrigger,
    pub lasts_ms: u64,
    /// Seed of the random choices made when the fault strikes, such as its victim.
    pub roll: u64,
}

/// Timeout after which an aimed fault strikes any host, if none has matched its aim.
pub const TRIGGER_TIMEOUT_MS: u64 = 90_000;

/// Number of faults in a run.
pub const FAULTS: Bounds = bounds(21, 34);

/// Number of kinds of faults that are drawn for a storm.
const STORM_KINDS: Bounds = bounds(3, 8);

/// The kinds of faults, each with its weight and its duration in milliseconds.
const KINDS: &[(FaultKind, u64, Bounds)] = &[
    (FaultKind::DaemonKilled, 14, bounds(100, 45_000)),
    (FaultKind::DaemonBlinks, 5, bounds(10, 400)),
    (FaultKind::ExecutorKilled, 5, bounds(100, 5_000)),
    (FaultKind::DaemonAndExecutorKilled, 7, bounds(100, 30_000)),
    (FaultKind::DaemonLeaves, 4, bounds(5_000, 120_000)),
    (FaultKind::PowerCut, 12, bounds(3_000, 120_000)),
    (FaultKind::PowerCutOfAll, 3, bounds(3_000, 60_000)),
    (FaultKind::Partition, 9, bounds(2_000, 180_000)),
    (FaultKind::Isolation, 8, bounds(500, 120_000)),
    (FaultKind::BusLost, 3, bounds(500, 20_000)),
    (FaultKind::CorosyncKilled, 5, bounds(300, 40_000)),
    (FaultKind::Mute, 3, bounds(2_000, 90_000)),
    (FaultKind::Deaf, 3, bounds(2_000, 90_000)),
    (FaultKind::DaemonHangs, 6, bounds(500, 60_000)),
    (FaultKind::DaemonHangsForGood, 3, bounds(1, 1)),
    (FaultKind::OneAlone, 2, bounds(60_000, 240_000)),
    (FaultKind::OneDead, 2, bounds(400_000, 1_200_000)),
    (FaultKind::HostJoins, 2, bounds(1, 1)),
    (FaultKind::HostRemoved, 2, bounds(1, 1)),
    (FaultKind::DeviceServerLost, 6, bounds(5_000, 240_000)),
    (FaultKind::SlowNetwork, 3, bounds(10_000, 60_000)),
    (FaultKind::SlowDisk, 4, bounds(10_000, 90_000)),
    (FaultKind::FailingDisk, 4, bounds(5_000, 90_000)),
    (FaultKind::FullDisk, 6, bounds(5_000, 120_000)),
    (FaultKind::FailingAgents, 5, bounds(20_000, 120_000)),
    (FaultKind::HangingAgents, 4, bounds(20_000, 120_000)),
    (FaultKind::LyingAgents, 4, bounds(20_000, 120_000)),
    (FaultKind::ResourceDies, 5, bounds(1, 1)),
    (FaultKind::FailingDevice, 4, bounds(60_000, 240_000)),
    (FaultKind::HangingDevice, 4, bounds(60_000, 240_000)),
    (FaultKind::LateDevice, 7, bounds(60_000, 300_000)),
];

impl FaultKind {
    /// Returns the aims that suit this kind, with their weights.
    fn aims(self) -> &'static [(FaultTrigger, u64)] {
        use FaultTrigger::*;
        match self {
            // Strike during an operation, so that the next daemon finds it in progress.
            FaultKind::DaemonBlinks => &[(BusyHost, 1)],
            FaultKind::DaemonKilled => &[
                (Anyone, 3),
                (Coordinator, 2),
                (JoiningHost, 1),
                (ReceiverOfCopy, 2),
                (FencingCoordinator, 2),
                (Fencer, 2),
                (MigrationSource, 4),
                (ElectedOfNewTerm, 2),
                (BusyHost, 3),
            ],
            FaultKind::DaemonHangs | FaultKind::DaemonHangsForGood => &[
                (Anyone, 3),
                (Coordinator, 3),
                (JoiningHost, 3),
                (ReceiverOfCopy, 1),
                (Fencer, 1),
                (MigrationSource, 1),
                (ElectedOfNewTerm, 1),
                (BusyHost, 2),
            ],
            FaultKind::DaemonAndExecutorKilled | FaultKind::ExecutorKilled => {
                &[(Anyone, 1), (BusyHost, 4), (MigrationSource, 2)]
            }
            FaultKind::PowerCut | FaultKind::Isolation => &[
                (Anyone, 4),
                (Coordinator, 2),
                (JoiningHost, 2),
                (ReceiverOfCopy, 2),
                (FencingCoordinator, 2),
                (Fencer, 1),
                (MigrationSource, 1),
                (ElectedOfNewTerm, 2),
                (WritingHost, 2),
            ],
            FaultKind::PowerCutOfAll => &[(Anyone, 1), (WritingHost, 2)],
            FaultKind::Partition => {
                &[(Anyone, 4), (WritingHost, 3), (ChangingHost, 6), (JoiningHost, 1), (FencingCoordinator, 1)]
            }
            FaultKind::SlowDisk | FaultKind::FailingDisk | FaultKind::FullDisk => {
                &[(Anyone, 1), (Coordinator, 2)]
            }
            _ => &[(Anyone, 1)],
        }
    }
}

/// The features of a cluster that decide which faults apply to it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClusterFeatures {
    /// Fencing is enabled.
    pub fencing: bool,
    /// The cluster has fence devices.
    pub device: bool,
    /// The cluster has a quorum device.
    pub quorum_device: bool,
}

impl ClusterFeatures {
    fn to(self, kind: FaultKind) -> bool {
        match kind {
            FaultKind::FailingDevice | FaultKind::HangingDevice | FaultKind::LateDevice => self.device,
            // Without fencing, nothing would end the hang.
            FaultKind::DaemonHangsForGood => self.fencing,
            FaultKind::DeviceServerLost => self.quorum_device,
            _ => true,
        }
    }
}

/// The kinds of faults that a run draws from.
#[derive(Debug, Clone)]
pub struct Kinds {
    /// Indexes into `KINDS`, with their weights.
    weights: Vec<(usize, u64)>,
    fencing: bool,
}

impl Kinds {
    /// Returns all kinds that apply to a cluster.
    pub fn all(exposed: ClusterFeatures) -> Kinds {
        let possible = KINDS.iter().enumerate().filter(|(_, (kind, ..))| exposed.to(*kind));
        let weights = possible.map(|(index, &(_, weight, _))| (index, weight)).collect();
        Kinds { weights, fencing: exposed.fencing }
    }

    /// Keeps only the kinds in `wanted`.
    pub fn only(mut self, wanted: &[FaultKind]) -> Kinds {
        self.weights.retain(|(index, _)| wanted.contains(&KINDS[*index].0));
        self
    }

    /// Keeps a few random kinds. In a run with all kinds, the three that break a cluster together would seldom coincide.
    pub fn few(self, rng: &mut SeededRng) -> Kinds {
        let picks = (0..rng.within(STORM_KINDS)).filter_map(|_| rng.pick_weighted(&self.weights));
        Kinds { weights: picks.map(|index| (index, KINDS[index].1)).collect(), fencing: self.fencing }
    }
}

impl Fault {
    fn draw(at_ms: u64, kinds: &Kinds, rng: &mut SeededRng) -> Fault {
        let fencing = kinds.fencing;
        let index = rng.pick_weighted(&kinds.weights).unwrap_or(0);
        let (kind, _, lasting) = KINDS[index];
        let trigger = rng.pick_weighted(kind.aims()).unwrap_or(FaultTrigger::Anyone);
        let trigger =
            if fencing || !matches!(trigger, FaultTrigger::FencingCoordinator | FaultTrigger::Fencer) {
                trigger
            } else {
                FaultTrigger::Anyone
            };
        Fault { at_ms, kind, trigger, lasts_ms: rng.within(lasting), roll: rng.number() }
    }
}

/// Draws the faults of a run between two simulated times, sorted by time. Some come in bursts, because clusters tend to break
/// when a fault interrupts the recovery from another.
pub fn draw(from_ms: u64, to_ms: u64, kinds: &Kinds, rng: &mut SeededRng) -> Vec<Fault> {
    let count = rng.within(FAULTS);
    let mut faults: Vec<Fault> = Vec::new();
    let mut previous_ms = from_ms;
    for _ in 0..count {
        let burst = rng.chance(350);
        let soon = bounds(previous_ms, (previous_ms + 25_000).min(to_ms));
        let at_ms = rng.within(if burst { soon } else { bounds(from_ms, to_ms) });
        previous_ms = at_ms;
        faults.push(Fault::draw(at_ms, kinds, rng));
    }
    faults.sort_by_key(|fault| fault.at_ms);
    faults
}

/// Draws a maintenance window for one run in eight, independently of the other faults.
pub fn draw_maintenance(from_ms: u64, to_ms: u64, rng: &mut SeededRng) -> Option<Fault> {
    rng.chance(125).then(|| Fault {
        at_ms: rng.within(bounds(from_ms, to_ms)),
        kind: FaultKind::Maintenance,
        trigger: FaultTrigger::Anyone,
        lasts_ms: rng.within(bounds(15_000, 240_000)),
        roll: rng.number(),
    })
}

/// The faults that come from administration, each with its duration in milliseconds and its weight.
const ADMINISTRATION: &[((FaultKind, Bounds), u64)] = &[
    ((FaultKind::Refresh, bounds(1, 1)), 10),
    ((FaultKind::FailingProbes, bounds(10_000, 90_000)), 3),
    ((FaultKind::Maintenance, bounds(15_000, 90_000)), 3),
    ((FaultKind::ClockStep, bounds(1, 1)), 2),
];

/// Draws cleanups, maintenance windows, failing probes and clock steps. Half of them closely follow the previous one, and a third
/// of the refreshes coincide with a daemon's restart. Half of the maintenance windows also break a host's agents, as an upgrade
/// does, and refresh that host.
pub fn draw_administration(from_ms: u64, to_ms: u64, rng: &mut SeededRng) -> Vec<Fault> {
    let (mut faults, mut at_ms) = (Vec::new(), from_ms);
    for _ in 0..rng.within(FAULTS) {
        let Some((kind, lasting)) = rng.pick_weighted(ADMINISTRATION) else { continue };
        let soon = bounds(at_ms, (at_ms + 5_000).min(to_ms));
        at_ms = if rng.chance(500) { rng.within(soon) } else { rng.within(bounds(from_ms, to_ms)) };
        let fault = Fault {
            at_ms,
            kind,
            trigger: FaultTrigger::Anyone,
            lasts_ms: rng.within(lasting),
            roll: rng.number(),
        };
        faults.push(fault);
        if kind == FaultKind::Maintenance && rng.chance(500) {
            // The same roll strikes the same host.
            faults.push(Fault { kind: FaultKind::FailingProbes, ..fault });
            faults.push(Fault { kind: FaultKind::Refresh, at_ms: at_ms + 500, lasts_ms: 1, ..fault });
        }
        if kind == FaultKind::Refresh && rng.chance(330) {
            let lasts_ms = rng.within(bounds(500, 15_000));
            faults.push(Fault {
                at_ms,
                kind: FaultKind::DaemonKilled,
                trigger: FaultTrigger::BusyHost,
                lasts_ms,
                roll: rng.number(),
            });
        }
    }
    faults
}

impl fmt::Display for Fault {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{:?} aimed at {:?} for {} ms", self.kind, self.trigger, self.lasts_ms)
    }
}
