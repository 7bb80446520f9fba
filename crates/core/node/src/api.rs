//! The inputs and outputs of a node.
//!
//! The node does no I/O, so that the same code runs in the daemon and in the simulation. Its shell passes in every event as an
//! [`Input`] and carries out every [`Output`].

use std::collections::BTreeMap;
use std::sync::Arc;

use hafen_api::{Event, Reply, Request};
use hafen_cib::Cib;
use hafen_cib::acl::User;
use hafen_operation_name::OperationName;
use hafen_ownership::Admitted;
use hafen_protocol::message::{Execute, FenceResult, FenceStart, HostUsage, OperationResult};
use hafen_protocol::{Delivery, HostId, Incarnation, Transmission};

use crate::fence_devices::DeviceKnowledge;
use crate::node::Checkpoint;
pub use crate::node::local::copies::{CopyCommand, CopyResult};
pub use crate::node::{LiveDrain, TaskDelivery};
use crate::replica::Configuration;

/// Identity of this member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Identity {
    /// The host's node ID.
    pub host: HostId,
    /// The host's name (`uname -n`).
    pub uname: String,
    /// Number of this run of the daemon. It is higher than that of every earlier run on this host.
    pub incarnation: Incarnation,
    /// ID of the host's current boot.
    pub boot_id: String,
}

/// Settings that do not come from the CIB.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Settings {
    pub cluster: String,
    /// The configured hosts (Corosync's node list), by node ID and name. Majorities are counted over these.
    pub hosts: BTreeMap<HostId, String>,
    /// Time for which a host may be without its daemon before it counts as unclean, in milliseconds.
    pub daemon_restart_timeout_ms: u64,
    /// Time for which a starting cluster waits for its configured hosts before it plans without them, in milliseconds
    /// (Pacemaker's `dc-deadtime`).
    pub startup_wait_ms: u64,
    /// The CIB to begin with if the store is empty, as XML.
    pub initial_cib: String,
    /// The UUID in the transition keys of this run of the daemon.
    pub transition_uuid: String,
}

/// Names and contents of the files in the store's directory when the daemon started.
pub type StoredFiles = BTreeMap<String, Vec<u8>>;

/// An event that the shell passes to the node.
#[derive(Debug, Clone, PartialEq)]
pub enum Input {
    /// A delivery from the bus.
    Bus(Delivery),
    /// The storage effect with `token` has ended. Effects end in the order in which the node emitted them. After a failure, the
    /// shell skips all effects that it has queued and answers them with `StorageError::Cancelled`.
    Storage { token: u64, result: Result<(), StorageError> },
    /// The executor has connected and reports its state. Until then the node runs no operation and does not join.
    ExecutorConnected {
        /// Operations that the executor has accepted (by transition key) and that have not ended, including recurring ones.
        accepted: Vec<Execute>,
        /// Results that no daemon has acknowledged yet.
        results: Vec<OperationResult>,
        /// Whether this is a new executor that had to end the operations of one that died.
        recovered: bool,
    },
    /// The connection to the executor broke; the shell starts a new one and connects again.
    ExecutorLost,
    /// An operation ended.
    OperationEnded(Box<OperationResult>),
    /// A fencing that this member runs has ended.
    FenceEnded(Box<FenceResult>),
    /// A fence device has reported its capabilities. Until then it counts as able to fence any host that its configuration does
    /// not rule out.
    FenceDeviceLearned {
        /// The device's ID.
        device: String,
        knowledge: DeviceKnowledge,
    },
    /// The fence devices were checked. The failures replace those of the last check as warnings in the status.
    FenceDevicesChecked {
        /// One sentence for each device that failed its check.
        failures: Vec<String>,
    },
    /// The executor reports whether resources may start on this host.
    Starts {
        /// The reason why starts are refused, or `None` if they are allowed.
        refused: Option<String>,
    },
    /// The executor reports its lease on a shared disk, or `None` if that was switched off.
    Lease(Option<Box<hafen_api::lease::Report>>),
    /// Whether this host was removed from the cluster. The shell finds out by asking hosts that are not in the ring.
    Removed(bool),
    /// A periodic sample of the host's load.
    Load {
        /// The one-minute load average (`/proc/loadavg`), in hundredths.
        load_hundredths: u64,
        /// Number of CPU cores.
        cores: u32,
    },
    /// This host's measured usage, which the node sends to the other members.
    Usage(Box<HostUsage>),
    /// The results of this host's probes of storage and bridges. A shell that probes passes the first before the node joins.
    Health(Box<hafen_health::Samples>),
    /// Whether this host would keep its quorum with exactly half of the hosts, by `two_node` or by a quorum device's vote.
    HalfHasQuorum(bool),
    /// The hosts that tasks are draining. It replaces the last list.
    LiveDrains(Vec<LiveDrain>),
    /// A result of the search for copies that the cluster did not start.
    Copies(CopyResult),
    /// A client's request.
    Client {
        /// The shell's number for the request; `Output::Reply` carries it.
        request: u64,
        body: Request,
    },
    /// A request of a user whom access control lists may restrict.
    ClientAs {
        /// The shell's number for the request.
        request: u64,
        user: User,
        body: Request,
    },
    /// The client that sent a request has disconnected.
    ClientGone {
        /// The shell's number for the request.
        request: u64,
    },
}

/// The error of a failed storage effect.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StorageError {
    /// No space left (`ENOSPC`, `EDQUOT`).
    Full,
    /// Any other error, with the system's message.
    Failed(String),
    /// Skipped, because an earlier effect failed.
    Cancelled,
}

/// A file operation in the store's directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StorageEffect {
    /// Creates or truncates a file and writes all of it.
    Write { file: String, bytes: Vec<u8> },
    /// Appends to a file.
    Append { file: String, bytes: Vec<u8> },
    /// Truncates a file, to remove a torn tail or the remains of a failed append.
    Truncate {
        file: String,
        /// The new length in bytes.
        length: u64,
    },
    /// `fdatasync` of a file.
    Sync { file: String },
    /// Renames a file over another.
    Rename { from: String, to: String },
    /// Deletes a file. A missing file is not an error.
    Remove { file: String },
    /// `fsync` of the directory, which makes earlier creations, renames and deletions durable.
    SyncDirectory,
}

/// A call of an alert agent (`<alert>`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AlertCall {
    /// The alert's ID.
    pub alert: String,
    /// Path of the agent.
    pub path: String,
    /// The agent's environment. The shell adds the time and the sequence number.
    pub environment: BTreeMap<String, String>,
    /// Format of `CRM_alert_timestamp` (as for `date`), if one is configured.
    pub timestamp_format: Option<String>,
    /// The agent's timeout in milliseconds.
    pub timeout_ms: u64,
    /// Time of the event, in milliseconds since the Unix epoch.
    pub wall_ms: u64,
}

/// A change of the configuration.
#[derive(Debug, Clone, PartialEq)]
pub struct ConfigurationChanged {
    pub before: Arc<Configuration>,
    pub after: Arc<Configuration>,
    /// The user and the tool that made the change.
    pub origin: String,
    /// Time of the change, in milliseconds since the Unix epoch.
    pub wall_ms: u64,
}

/// An effect that the shell must carry out for the node.
#[derive(Debug, Clone, PartialEq)]
pub enum Output {
    /// Send this to the bus.
    Bus(Transmission),
    /// Carry out a file operation. The shell answers each one with `Input::Storage`.
    Storage {
        /// Identifies the effect in the answer.
        token: u64,
        effect: StorageEffect,
    },
    /// Store the checkpoint for the daemon's next run, in `/run`. It replaces the previous one atomically. It must survive a
    /// crash of the daemon, but not a reboot of the host.
    Remember(Box<Checkpoint>),
    /// Run an operation on this host. A recurring one repeats until it is cancelled.
    Run(Box<Admitted<Execute>>),
    /// Cancel a recurring operation.
    Cancel { resource: String, task: OperationName, interval_ms: u64 },
    /// The results up to this sequence number are recorded, so the executor may drop them.
    AcknowledgeResults {
        /// `OperationResult::sequence`.
        through: u64,
    },
    /// Run fence agents. The shell answers with `Input::FenceEnded`.
    Fence(Box<FenceStart>),
    /// Search for copies that the cluster did not start, or pause one.
    Copies(CopyCommand),
    /// Reply to a client.
    Reply {
        /// The shell's number for the request.
        request: u64,
        reply: Box<Reply>,
    },
    /// Run an alert agent. The node does not wait for it to end.
    Alert(Box<AlertCall>),
    /// An entry for the event log. The node numbers the event and its causes with its own counter; the log has separate numbers.
    Event(Box<Event>),
    /// Record a change of the configuration.
    ConfigurationChanged(Box<ConfigurationChanged>),
    /// Save a transition's input (`pe-input-N`).
    SaveInput {
        /// The N in the file name.
        number: u64,
        /// The CIB that the scheduler was given.
        cib: Box<Cib>,
        /// The histories to restore in it before it is saved.
        absences: crate::status_xml::Absences,
        /// The time that the scheduler was given, in seconds since the Unix epoch.
        now: u64,
    },
    /// Report to the executor whether its watchdog may be fed.
    Watchdog {
        /// Whether the host has quorum, runs nothing, or may go on under its `no-quorum-policy`. False while it fences itself.
        feed: bool,
        /// The watchdog's timeout in milliseconds, or 0 if no watchdog is needed. While it is not 0, a host that cannot arm its
        /// watchdog must start nothing, because the other hosts rely on it.
        timeout_ms: u64,
        /// The longest device timeout that still resets this host before the others treat it as reset, in milliseconds.
        limit_ms: u64,
        /// How long the watchdog is fed without another report, in milliseconds.
        restart_ms: u64,
        /// The longer time for a drained host whose daemon has ended.
        drained_restart_ms: Option<u64>,
    },
    /// The order for the executor's lease on a shared disk. It replaces the previous one.
    Lease(Box<hafen_api::lease::Order>),
    /// The daemon has left the cluster cleanly and may exit.
    Exit { reason: String },
}
