//! Counts the corner cases that runs reach, to show that the simulation covers them.

use std::collections::BTreeMap;

/// A corner case that a cluster can get into.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Situation {
    /// The view changed while members exchanged hellos.
    ViewChangeDuringJoin,
    /// The view changed on a member that was waiting for a full copy of the state.
    ViewChangeDuringTransfer,
    /// The coordinator was lost while a fencing was in flight.
    CoordinatorLostWithFencingInFlight,
    /// The member that executed a fencing was lost before the device replied.
    FencerLostWithFencingInFlight,
    /// A daemon was killed while its host migrated a resource.
    DaemonKilledInMidMigration,
    /// Daemon and executor were killed while an operation was under way.
    ExecutorKilledToo,
    /// A daemon came back while an operation of its predecessor was still under way.
    DaemonBackBeforeOperationEnded,
    /// Two partitions merged after each had changed the configuration.
    MergeAfterChangesOnBothSides,
    /// The coordinator needed its disk while that was full.
    DiskFullOnCoordinator,
    /// The view changed after a term was proposed and before it was open.
    TermElectionInterrupted,
    PowerCutOfAllHosts,
    /// A host lost power with unsynced writes, so that its files differed after the crash.
    TornFilesOnRecovery,
    /// The result of a successful fencing arrived after its target had rejoined.
    FenceResultAfterTargetRejoined,
    FencingFailed,
    /// A stop failed, and the host was fenced for it.
    FencedForFailedStop,
    /// A migration was under way when its source or target lost power.
    PowerLostInMidMigration,
    /// The network was partitioned while a configuration change waited for its acknowledgement.
    PartitionWithChangeInFlight,
    /// A daemon was killed while its executor held unacknowledged results.
    DaemonKilledWithUnacknowledgedResults,
    /// No partition had quorum.
    NobodyQuorate,
    /// A host was fenced while another fencing was in flight.
    TwoFencingsInFlight,
    /// Two partitions had quorum at once.
    TwoPartsQuorate,
    /// A host's Corosync died while its daemon was connected.
    CorosyncDied,
    /// A ring re-formed with the same hosts, because of a one-way link.
    RingReformed,
    /// A daemon hung, and then continued.
    DaemonHung,
    /// After a power cut of all hosts, one had power long before the others.
    OneAlone,
    /// After a power cut of all hosts, one stayed off.
    OneDead,
    /// A request went to a BMC that had lost power together with its host.
    BoardWithoutPower,
    /// The devices of a level failed, and the next level was tried.
    FencedByLaterLevel,
    /// An operator confirmed that a host is off, as the status advised.
    OperatorProceeds,
    /// An operator's confirmation that a host is off was refused, because a fence device reported that it has power.
    WordRefused,
    /// An operator power-cycled a host that nothing could fence, as the status advised.
    RestartedByHand,
    /// A host joined the running cluster.
    HostJoined,
    /// A host was removed from the running cluster.
    HostRemoved,
    /// A host booted with an old node list.
    OldNodeList,
    /// A watchdog reset its host.
    WatchdogReset,
    /// A host was without quorum for so long that its resources had to be stopped.
    LongWithoutQuorum,
}

/// All situations, with their labels in the table.
pub const SITUATIONS: [(Situation, &str); 36] = [
    (Situation::ViewChangeDuringJoin, "view change during join"),
    (Situation::ViewChangeDuringTransfer, "view change during state transfer"),
    (Situation::CoordinatorLostWithFencingInFlight, "coordinator lost with fencing in flight"),
    (Situation::FencerLostWithFencingInFlight, "fencer lost with fencing in flight"),
    (Situation::DaemonKilledInMidMigration, "daemon killed in mid-migration"),
    (Situation::ExecutorKilledToo, "executor killed together with its daemon, operation under way"),
    (Situation::DaemonBackBeforeOperationEnded, "daemon back before an operation of its predecessor ended"),
    (Situation::MergeAfterChangesOnBothSides, "merge after changes on both sides"),
    (Situation::DiskFullOnCoordinator, "disk full on the coordinator"),
    (Situation::TermElectionInterrupted, "term election interrupted"),
    (Situation::PowerCutOfAllHosts, "power cut of all hosts"),
    (Situation::TornFilesOnRecovery, "torn files on recovery"),
    (Situation::FenceResultAfterTargetRejoined, "fence result after the target rejoined"),
    (Situation::FencingFailed, "fencing failed"),
    (Situation::FencedForFailedStop, "fenced for a failed stop"),
    (Situation::PowerLostInMidMigration, "power lost in mid-migration"),
    (Situation::PartitionWithChangeInFlight, "partition with a change in flight"),
    (Situation::DaemonKilledWithUnacknowledgedResults, "daemon killed with unacknowledged results"),
    (Situation::NobodyQuorate, "no part quorate"),
    (Situation::TwoFencingsInFlight, "two fencings in flight"),
    (Situation::TwoPartsQuorate, "two parts quorate at once"),
    (Situation::CorosyncDied, "corosync died under its daemon"),
    (Situation::RingReformed, "ring formed again of the same hosts"),
    (Situation::DaemonHung, "daemon hung and went on"),
    (Situation::OneAlone, "one host alone with power"),
    (Situation::OneDead, "power back with one host dead"),
    (Situation::BoardWithoutPower, "fence device without power, as its target"),
    (Situation::FencedByLaterLevel, "fenced by a later level"),
    (Situation::OperatorProceeds, "an operator gave the confirmation that a status asked for"),
    (Situation::WordRefused, "an operator's wrong confirmation was refused"),
    (Situation::RestartedByHand, "restarted by hand, since nothing could fence it"),
    (Situation::HostJoined, "host joined"),
    (Situation::HostRemoved, "host removed"),
    (Situation::OldNodeList, "booted with an old node list"),
    (Situation::WatchdogReset, "reset by its own watchdog"),
    (Situation::LongWithoutQuorum, "long without quorum"),
];

/// How often each situation was reached.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Table {
    counts: BTreeMap<Situation, u64>,
}

impl Table {
    /// Counts one occurrence of a situation.
    pub fn reach(&mut self, situation: Situation) {
        *self.counts.entry(situation).or_default() += 1;
    }

    /// How often a situation was reached.
    pub fn count(&self, situation: Situation) -> u64 {
        self.counts.get(&situation).copied().unwrap_or(0)
    }

    /// Adds the counts of another run.
    pub fn add(&mut self, other: &Table) {
        for (&situation, &count) in &other.counts {
            *self.counts.entry(situation).or_default() += count;
        }
    }
}
