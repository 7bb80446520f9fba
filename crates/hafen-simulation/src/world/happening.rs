//! What stands on the agenda.

use hafen_node::api::{CopyCommand, CopyResult};
use hafen_protocol::client::Advice;
use hafen_protocol::message::OperationResult;
use hafen_protocol::view::{RingId, ViewId};
use hafen_protocol::{HostId, Incarnation, MemberId};

use super::devices;

/// What happens at some time. What concerns a run of a daemon, or a boot, names it, and is void after its end.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Happening {
    /// The network has something due.
    Network,
    /// A node's time-out is due.
    Wake(HostId, Incarnation),
    /// The disk has carried out the first effect in a daemon's queue.
    EffectEnds(HostId, Incarnation),
    /// A daemon connects to its executor.
    Connect(HostId, Incarnation),
    /// A daemon's engine of the bus is back.
    Attach(HostId, Incarnation),
    /// A host has booted.
    Booted(HostId, u64),
    /// A daemon starts.
    DaemonStarts(HostId, u64),
    /// A new executor takes over.
    ExecutorStarts(HostId, u64),
    /// What an operation does takes hold.
    OperationHolds(HostId, u64, u64),
    /// An operation ends.
    OperationEnds(HostId, u64, u64),
    /// A result that was held back reaches its daemon (a mutant).
    ResultArrives(MemberId, Box<OperationResult>),
    /// A migration job that has outlived its agent ends.
    JobEnds(HostId, String, u64),
    /// A search for foreign copies reads what runs.
    CopyCheckReads(MemberId, CopyCommand),
    /// Its result reaches the node.
    CopyCheckEnds(MemberId, CopyResult),
    /// An executor's timeout is due.
    ExecutorWakes(HostId, u64),
    /// A daemon handles what its executor has sent.
    LinkEvents(MemberId),
    /// A fence device does what it was asked.
    DeviceHolds(devices::Request),
    /// A fence device answers.
    DeviceAnswers(devices::Request),
    /// A host's watchdog resets it, unless it is fed.
    WatchdogExpires(HostId, u64),
    /// A host that lost quorum at that time must have stopped what it runs.
    MustHaveStopped(HostId, u64, u64),
    /// The resources of a host that this coordinator knows to be off must be starting.
    MustRecover(MemberId, ViewId, HostId),
    /// A host that was reset comes back.
    ComesBack(HostId),
    /// Somebody gives a host its power back, if it has none.
    PowerOn(HostId),
    /// A fault is armed.
    FaultArmed(usize),
    /// An aimed fault has waited long enough.
    PatienceEnds(usize),
    /// A fault ends.
    FaultEnds(usize),
    /// A host is stopped in maintenance mode, and its daemon starts again after so many milliseconds.
    StoppedInMaintenance(HostId, u64),
    /// Maintenance mode is to end.
    MaintenanceEnds,
    /// Something goes wrong with a remote node.
    RemoteFault,
    /// Somebody gives a remote node its power back, if it has none.
    RemoteOn(HostId),
    /// A client does something.
    Client,
    /// A client goes away without waiting for its answer.
    ClientGone(MemberId, u64),
    /// All faults end, whatever they are.
    Quiet,
    /// A daemon is told of the quorum of a ring.
    QuorumTold(MemberId, RingId),
    /// The server of the quorum device decides, unless something changed since it began to.
    DeviceDecides(u64),
    /// The ring of a host forms again, as long as a fault lasts.
    RingReforms(usize),
    /// A host's Corosync starts again.
    CorosyncStarts(HostId, u64),
    /// The operator looks at the status.
    OperatorLooks,
    /// The operator looks at the status, in a hurry.
    OperatorHurries,
    /// Another operator says that a host is off which runs.
    OperatorErrs,
    /// No fence device contradicts an operator's word.
    WordCounts(MemberId, Advice),
    /// A host reads the node list as it is now.
    ListReloads(HostId),
    /// A host that was to leave for good has not left in time.
    RemovalEnds(HostId),
    /// A host that has left for good is taken away.
    HostGone(HostId),
    /// A daemon that hung goes on.
    DaemonGoesOn(HostId, Incarnation),
    /// A daemon hangs for too long.
    HungDaemonEnds(HostId, Incarnation),
    /// From now on the cluster must be settled.
    Settled,
    /// Look whether it still is.
    StillSettled,
    /// The run is over.
    End,
}
