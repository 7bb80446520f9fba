//! The protocol between daemon and executor: frames over a Unix stream socket.
//!
//! A frame is a big-endian `u32` length, then one JSON object: a [`ExecutorRequest`] from the daemon, or an [`ExecutorEvent`] from the executor.
//! The daemon's first request is [`ExecutorRequest::Hello`], and the executor's first event is [`ExecutorEvent::Welcome`] or [`ExecutorEvent::Rejected`].
//! There is one daemon at a time: a new connection ends the previous one.
//!
//! Results are delivered at least once. The executor keeps each, even across its own crash, until the daemon has acknowledged its
//! `sequence`. It sends them again to each new daemon, in order, right after the welcome. Requests are delivered at most once. An
//! [`Operation`] that is sent again with the same non-empty transition key is not run again.

use std::collections::BTreeMap;

use crate::{AgentName, OcfExitCode, OpStatus};
use hafen_operation_name::OperationName;
use serde::{Deserialize, Serialize};

/// The version of this protocol. Both sides must speak the same.
pub const PROTOCOL_VERSION: u32 = 1;
/// Size limit of a frame, without its length prefix.
pub const FRAME_LENGTH_LIMIT_BYTES: usize = 2 * 1024 * 1024;
/// Size limit of an operation, as JSON.
pub const OPERATION_LENGTH_LIMIT_BYTES: usize = 64 * 1024;
/// Limit of an agent's standard output in a result.
pub const STDOUT_EXCERPT_BYTES: usize = 4 * 1024;
/// Limit of an agent's standard error in a result.
pub const STDERR_EXCERPT_BYTES: usize = 4 * 1024;

/// A request from the daemon to the executor.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "request", rename_all = "snake_case")]
pub enum ExecutorRequest {
    /// The first request of a connection.
    Hello {
        /// [`PROTOCOL_VERSION`] of the daemon.
        protocol: u32,
    },
    /// Run an operation of a resource. A recurring one runs again one interval after each end, until it is cancelled.
    Execute(Operation),
    /// Run a fence agent.
    Fence(FenceOperation),
    /// Cancel a recurring operation. The reply is [`ExecutorEvent::Cancelled`]. A run in progress finishes, and its result is dropped.
    CancelRecurring { resource: String, task: OperationName, interval_ms: u64 },
    /// Run a resource's recurring monitor now. There is no reply. Only for an executor whose welcome has `knows_monitor_now`,
    /// because an unknown request ends the connection.
    MonitorNow { resource: String },
    /// Kill the agent of the operation with this key, if it runs. The operation then fails. Only for an executor whose welcome has
    /// `knows_abort`.
    Abort { transition_key: String },
    /// Erase the history of a resource, or of one of its tasks. This cancels the recurring operations that it covers.
    ForgetResource {
        resource: String,
        /// Only this task and interval in milliseconds.
        only: Option<(OperationName, u64)>,
    },
    /// List everything that the executor knows. The reply is one or more [`ExecutorEvent::Snapshot`]s.
    List,
    /// Acknowledge the result with this sequence number, so that the executor does not send it again.
    Acknowledge {
        /// [`AgentResult::sequence`] or [`FenceAgentResult::sequence`].
        sequence: u64,
    },
    /// The daemon's heartbeat, which reports whether the watchdog may be fed.
    Report {
        /// True if the host has quorum, the policy permits it, or everything is stopped.
        allow_watchdog: bool,
        /// The requested watchdog timeout. 0 disarms the watchdog, because no host relies on it or this host has left with
        /// everything stopped. `None` if the daemon does not know yet.
        #[serde(default)]
        watchdog_timeout_ms: Option<u64>,
        /// The longest timeout with which this host is reset before the other hosts assume that it was. An older daemon sends
        /// `None`, and the limit is then the requested timeout.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        watchdog_limit_ms: Option<u64>,
        /// How long this report allows feeding. Without it, and in an older executor, the executor's own setting applies.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        lifetime: Option<crate::watchdog::ReportLifetime>,
        /// Whether the daemon knows [`ExecutorEvent::Lease`].
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        knows_lease: bool,
        /// The order for the lease on a shared disk. Without one, the last order holds. An older executor ignores it.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        lease: Option<Box<hafen_lease::Order>>,
    },
    /// Get the metadata of an agent. The reply is [`ExecutorEvent::Metadata`].
    Metadata {
        /// Returned with the reply.
        request_id: u64,
        agent: AgentName,
    },
    /// Exit once no operation is in progress. Recurring operations end at once. The journal is kept.
    Shutdown,
}

/// An operation of a resource.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Operation {
    /// The resource's id, for an instance of a clone with its number: `vm1`, `ping:0`.
    pub resource: String,
    pub agent: AgentName,
    /// The agent's action: `start`, `stop`, `monitor`, `migrate_to`, ...
    pub task: OperationName,
    /// For a recurring operation, the time from the end of one run to the start of the next. Otherwise 0.
    pub interval_ms: u64,
    pub timeout_ms: u64,
    /// Delay before the first run.
    #[serde(default)]
    pub start_delay_ms: u64,
    /// The resource's parameters (`OCF_RESKEY_NAME`).
    pub parameters: BTreeMap<String, String>,
    /// Meta attributes (`OCF_RESKEY_CRM_meta_NAME`), by their names without the prefix `CRM_meta_`.
    pub meta: BTreeMap<String, String>,
    /// Identifies the action and its transition, and is returned with the result. May be empty.
    pub transition_key: String,
    /// Opaque data of the daemon, returned with the result.
    #[serde(default)]
    pub user_data: String,
}

/// A run of a fence agent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FenceOperation {
    /// The fencing's id. A request with the id of a fencing in progress is ignored.
    pub id: String,
    /// The fence device's resource id.
    pub device: String,
    /// The fence agent: `fence_ipmilan`.
    pub agent: String,
    /// `on`, `off`, `reboot`, `status`, `monitor` or `list`.
    pub action: String,
    /// The target's name in the cluster (`nodename`).
    pub target: Option<String>,
    /// The target's name at the device (`port` and `plug`), if that differs.
    pub port: Option<String>,
    /// The device's parameters.
    pub parameters: BTreeMap<String, String>,
    pub timeout_ms: u64,
    /// Delay before the run. The executor does not evaluate `pcmk_delay_base` and `pcmk_delay_max`: the daemon does.
    #[serde(default)]
    pub delay_ms: u64,
}

/// A message from the executor to the daemon.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "event", rename_all = "snake_case")]
pub enum ExecutorEvent {
    /// The first event of an accepted connection.
    Welcome {
        /// [`PROTOCOL_VERSION`] of the executor.
        protocol: u32,
        executor_pid: u32,
        /// The kernel's boot ID.
        boot_id: String,
        /// Operations that were in progress when the previous executor was lost. Their processes are gone. Monitors and stops run
        /// again, and a failed result follows for each other one.
        recovered: Vec<OperationKey>,
        /// Records of the journal that could not be read.
        journal_records_lost: u64,
        /// Whether the executor knows [`ExecutorRequest::MonitorNow`].
        #[serde(default)]
        knows_monitor_now: bool,
        /// Whether the executor knows [`ExecutorRequest::Abort`].
        #[serde(default)]
        knows_abort: bool,
    },
    /// The only event of a rejected connection.
    Rejected { reason: String },
    /// An operation ended. A recurring one reports its first result, and then each result that differs from the previous one.
    Result(Box<AgentResult>),
    /// A run of a fence agent ended.
    FenceResult(Box<FenceAgentResult>),
    /// An operation was not accepted. No result follows.
    Refused {
        /// The resource's id, or the fencing's.
        id: String,
        /// The task or action.
        task: OperationName,
        /// The transition key of the request.
        transition_key: String,
        reason: String,
    },
    /// Whether resources may start on this host. Sent after the first [`ExecutorRequest::Report`] with a `watchdog_limit_ms`, and on each
    /// change. Daemons without that field do not know this event.
    Starts {
        /// The reason if starts are refused.
        refused: Option<String>,
    },
    /// The state of the lease. Sent after the first [`ExecutorRequest::Report`] with `knows_lease` if the lease is on, and on each
    /// change.
    Lease {
        /// `None` if the lease was switched off.
        report: Option<Box<hafen_lease::Report>>,
    },
    /// A recurring operation was cancelled, on request or because another operation changed its resource's state.
    Cancelled {
        key: OperationKey,
        /// Whether such an operation existed.
        found: bool,
    },
    /// One part of the reply to [`ExecutorRequest::List`]. Results are in order of their sequence numbers.
    Snapshot {
        operations: Vec<KnownOperation>,
        /// Whether this is the last part.
        last: bool,
    },
    /// The metadata of an agent.
    Metadata {
        request_id: u64,
        /// The XML, or the error.
        outcome: Result<String, String>,
    },
}

/// Identifies an operation on a host. An operation replaces the one with the same key.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct OperationKey {
    pub resource: String,
    pub task: OperationName,
    /// The interval in milliseconds, 0 for an operation that does not recur.
    pub interval_ms: u64,
}

impl Operation {
    pub fn key(&self) -> OperationKey {
        OperationKey {
            resource: self.resource.clone(),
            task: self.task.clone(),
            interval_ms: self.interval_ms,
        }
    }
}

/// The result of an operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AgentResult {
    /// Increases with every result of a boot. The daemon acknowledges this number.
    pub sequence: u64,
    /// Increases with every operation of a boot. All results of one recurring operation have the same.
    pub call_id: u64,
    /// The operation, including its parameters.
    pub operation: Operation,
    #[serde(flatten)]
    pub end: End,
    /// The last change of the return code, in seconds since the Unix epoch (`last-rc-change`).
    pub last_rc_change_seconds: u64,
    /// Time from the acceptance to the start of the run.
    pub queue_time_ms: u64,
}

/// The result of a fence agent's run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FenceAgentResult {
    /// Increases with every result of a boot. The daemon acknowledges this number.
    pub sequence: u64,
    pub operation: FenceOperation,
    /// For `status`, rc 0 means on and 2 means off.
    #[serde(flatten)]
    pub end: End,
}

/// The outcome of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct End {
    /// The agent's exit code, or the OCF code for the error that prevented one.
    pub rc: OcfExitCode,
    pub op_status: OpStatus,
    pub exit_reason: Option<String>,
    /// At most [`STDOUT_EXCERPT_BYTES`] of the standard output.
    pub stdout: String,
    /// At most [`STDERR_EXCERPT_BYTES`] of the standard error.
    pub stderr: String,
    /// The run's start time, in seconds since the Unix epoch (`last-run`).
    pub started_at_seconds: u64,
    pub exec_time_ms: u64,
}

/// An operation that the executor knows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "state", rename_all = "snake_case")]
pub enum KnownOperation {
    /// Waiting for another operation of its resource, for its delay, or for a free slot.
    Queued { call_id: u64, operation: Operation },
    /// The operation's agent is running.
    Running { call_id: u64, operation: Operation },
    /// A recurring operation between two runs.
    Recurring { call_id: u64, operation: Operation },
    /// A fencing is running, or waits for its delay.
    Fencing { operation: FenceOperation },
    /// The last result of an operation with this key.
    LastResult(Box<AgentResult>),
    /// The last failure of an operation with this key, if that is not also its last result.
    LastFailure(Box<AgentResult>),
}

#[cfg(test)]
mod tests {
    use super::*;

    fn operation() -> Operation {
        Operation {
            resource: "vm1".to_owned(),
            agent: "ocf:hafen:qemu".parse().expect("a name"),
            task: OperationName::Start,
            interval_ms: 0,
            timeout_ms: u64::MAX,
            start_delay_ms: 1,
            parameters: BTreeMap::from([("a".to_owned(), "\n\"\\\u{1f}\u{e9}".to_owned())]),
            meta: BTreeMap::new(),
            transition_key: "1:2:0:u".to_owned(),
            user_data: String::new(),
        }
    }

    fn end(op_status: OpStatus) -> End {
        End {
            rc: OcfExitCode(191),
            op_status,
            exit_reason: None,
            stdout: "out".to_owned(),
            stderr: String::new(),
            started_at_seconds: 1,
            exec_time_ms: u64::MAX,
        }
    }

    #[test]
    fn events_with_results_survive_the_wire() {
        for op_status in (-1..=9).map(|code| OpStatus::try_from(code).expect("a status")) {
            let result = AgentResult {
                sequence: u64::MAX,
                call_id: 2,
                operation: operation(),
                end: end(op_status),
                last_rc_change_seconds: 3,
                queue_time_ms: 4,
            };
            let known = vec![
                KnownOperation::LastFailure(Box::new(result.clone())),
                KnownOperation::Queued { call_id: 1, operation: operation() },
            ];
            for event in [
                ExecutorEvent::Result(Box::new(result)),
                ExecutorEvent::Snapshot { operations: known, last: true },
                ExecutorEvent::Metadata { request_id: 1, outcome: Err("no".to_owned()) },
                ExecutorEvent::Cancelled { key: operation().key(), found: false },
            ] {
                let text = serde_json::to_string(&event).expect("JSON");
                assert_eq!(serde_json::from_str::<ExecutorEvent>(&text).expect("an event"), event, "{text}");
            }
        }
        assert!(serde_json::from_str::<OpStatus>("10").is_err());
    }

    #[test]
    fn a_report_of_an_older_daemon_is_understood() {
        let text = r#"{"request":"report","allow_watchdog":true,"watchdog_timeout_ms":5000}"#;
        let report = ExecutorRequest::Report {
            allow_watchdog: true,
            watchdog_timeout_ms: Some(5000),
            watchdog_limit_ms: None,
            lifetime: None,
            knows_lease: false,
            lease: None,
        };
        assert_eq!(serde_json::from_str::<ExecutorRequest>(text).expect("a request"), report);
        assert_eq!(serde_json::to_string(&report).expect("JSON"), text);
    }

    #[test]
    fn an_older_executor_does_not_know_later_requests() {
        let text = r#"{"event":"welcome","protocol":1,"executor_pid":2,"boot_id":"b","recovered":[],"journal_records_lost":0}"#;
        let welcome: ExecutorEvent = serde_json::from_str(text).expect("an event");
        assert!(matches!(
            welcome,
            ExecutorEvent::Welcome { knows_monitor_now: false, knows_abort: false, .. }
        ));
    }

    #[test]
    fn requests_survive_the_wire() {
        let only = Some((OperationName::Monitor, 10_000));
        for request in [
            ExecutorRequest::Execute(operation()),
            ExecutorRequest::ForgetResource { resource: "vm1".to_owned(), only },
            ExecutorRequest::MonitorNow { resource: "vm1".to_owned() },
            ExecutorRequest::List,
            ExecutorRequest::Report {
                allow_watchdog: true,
                watchdog_timeout_ms: Some(5000),
                watchdog_limit_ms: Some(7000),
                lifetime: Some(crate::watchdog::ReportLifetime {
                    restart_ms: 9,
                    drained_restart_ms: Some(99),
                }),
                knows_lease: true,
                lease: Some(Box::default()),
            },
            ExecutorRequest::Metadata { request_id: 3, agent: "stonith:fence_x".parse().expect("a name") },
        ] {
            let text = serde_json::to_string(&request).expect("JSON");
            assert_eq!(serde_json::from_str::<ExecutorRequest>(&text).expect("a request"), request, "{text}");
        }
    }
}
