//! Converts the node's orders into the executor's operations, and its results back. An order for a remote node becomes a call to
//! that node, since its agent must never run on the host.

use std::collections::BTreeMap;

use hafen_executor_core::name::REMOTE_CALL;
use hafen_executor_core::outcome::last_line;
use hafen_executor_core::{AgentName, wire};
use hafen_protocol::message::{Execute, OUTPUT_BYTES_MAXIMUM, OperationResult};
use hafen_protocol::ownership::IDENTITY_LINE;
use hafen_protocol::remote::{ORDER, STATUS_LINE};

/// Length limit for an exit reason that is taken from an unmarked line of the agent's output.
const REASON_CHARACTERS_MAXIMUM: usize = 200;
/// An order that is too large for the executor keeps only the options up to this length.
const SHORT_VALUE_BYTES_MAXIMUM: usize = 256;
/// The placeholder for an agent of an unsupported class. It is installed nowhere, so every operation ends with "not installed"
/// instead of never ending.
const UNSUPPORTED_AGENT: &str = "class-not-supported";

/// Extra time for a call to a remote node, which enforces the operation's timeout itself and must still report the result.
const CALL_MARGIN_MS: u64 = 15_000;

/// Whether an order is for a remote node, or for the connection to one.
pub(crate) fn calls_a_node(order: &Execute) -> bool {
    order.remote_node.is_some() || order.is_of_connection()
}

/// Returns the `op-status` of an operation. For a remote node, a status that the call reports takes precedence.
fn op_status(order: &Execute, end: &wire::End) -> i32 {
    let reported_status = end.stdout.trim().strip_prefix(STATUS_LINE).and_then(|status| status.parse().ok());
    reported_status.filter(|_| order.remote_node.is_some()).unwrap_or(end.op_status.code().into())
}

/// Converts an order into the executor's operation. The order is embedded in it, and comes back with the result. An invalid agent
/// name is replaced by a placeholder that is not installed, and so is the agent of an order that is too large for the executor.
pub fn to_operation(order: &Execute) -> Result<wire::Operation, String> {
    let operation = convert(order)?;
    if fits(&operation) {
        return Ok(operation);
    }
    // The operation is too large. The executor would drop the connection, and the host would be fenced because it never ends.
    // It fails like an agent that is not installed instead.
    let mut short = Execute { parameters: BTreeMap::new(), ..order.clone() };
    short.meta.retain(|_, value| value.len() <= SHORT_VALUE_BYTES_MAXIMUM);
    Ok(wire::Operation { agent: unsupported_agent()?, meta: BTreeMap::new(), ..convert(&short)? })
}

/// Whether the executor accepts an operation of this size, with room for what the daemon adds to a bundle's.
fn fits(operation: &wire::Operation) -> bool {
    let limit = wire::OPERATION_LENGTH_LIMIT_BYTES - 1024;
    // The other fields repeat parts of `user_data`, so a short one needs no measuring.
    operation.user_data.len() < limit / 8
        || serde_json::to_vec(operation).is_ok_and(|json| json.len() <= limit)
}

fn unsupported_agent() -> Result<AgentName, String> {
    AgentName::new("ocf", Some("hafen"), UNSUPPORTED_AGENT).map_err(|error| error.to_string())
}

fn convert(order: &Execute) -> Result<wire::Operation, String> {
    let (mut meta, mut timeout_ms) = (order.meta.clone(), order.timeout_ms);
    let named = if calls_a_node(order) {
        let bare = Execute { parameters: BTreeMap::new(), ..order.clone() };
        meta = BTreeMap::from([(
            ORDER.to_owned(),
            serde_json::to_string(&bare).map_err(|error| error.to_string())?,
        )]);
        timeout_ms = timeout_ms.saturating_add(CALL_MARGIN_MS);
        AgentName::new("ocf", Some("hafen"), REMOTE_CALL).ok()
    } else {
        AgentName::new(&order.class, order.provider.as_deref(), &order.agent).ok()
    };
    let agent = named.map_or_else(unsupported_agent, Ok)?;
    Ok(wire::Operation {
        resource: order.executor_name(),
        agent,
        task: order.task.clone(),
        interval_ms: order.interval_ms,
        timeout_ms,
        start_delay_ms: 0,
        parameters: order.parameters.clone(),
        meta,
        transition_key: order.transition_key.clone(),
        user_data: serde_json::to_string(order).map_err(|error| error.to_string())?,
    })
}

/// The order that an operation was made from.
pub fn to_order(operation: &wire::Operation) -> Option<Execute> {
    serde_json::from_str(&operation.user_data).ok()
}

pub(crate) fn accepted_order(known: wire::KnownOperation) -> Option<Execute> {
    match known {
        wire::KnownOperation::Queued { operation, .. }
        | wire::KnownOperation::Running { operation, .. }
        | wire::KnownOperation::Recurring { operation, .. } => to_order(&operation),
        _ => None,
    }
}

/// Returns the end of an agent's output, from the start of a line if possible.
fn ending(text: &str) -> String {
    let text = text.trim_end();
    let least = text.len().saturating_sub(OUTPUT_BYTES_MAXIMUM);
    let cut = (least..=text.len()).find(|cut| text.is_char_boundary(*cut)).unwrap_or(text.len());
    let rest = text.get(cut..).unwrap_or_default();
    let whole_lines = rest.split_once('\n').map(|(_, whole)| whole).filter(|_| cut > 0);
    whole_lines.unwrap_or(rest).to_owned()
}

/// Returns the reason of a failure: the agent's exit reason, or else the last line of its standard error.
fn reason(expected_rc: Option<i32>, end: &wire::End) -> String {
    let marked = end.exit_reason.clone().filter(|reason| !reason.is_empty());
    // Neither success nor the expected code is a failure, as when a probe finds nothing.
    let has_failed = end.rc.0 != 0 && expected_rc != Some(end.rc.0.into());
    let written = || last_line(&end.stderr).filter(|_| has_failed).map(|line| shortened(&line));
    marked.or_else(written).unwrap_or_default()
}

/// The UUID that a VM's agent has reported.
fn identity(stdout: &str) -> Option<String> {
    let uuid = stdout.lines().find_map(|line| line.strip_prefix(IDENTITY_LINE))?;
    (uuid.len() == 32 && uuid.bytes().all(|digit| digit.is_ascii_hexdigit()))
        .then(|| uuid.to_ascii_lowercase())
}

fn shortened(line: &str) -> String {
    match line.char_indices().nth(REASON_CHARACTERS_MAXIMUM) {
        Some((cut, _)) => format!("{}…", line.get(..cut).unwrap_or_default()),
        None => line.to_owned(),
    }
}

/// Converts the executor's result into the node's.
pub fn to_result(result: &wire::AgentResult) -> Option<OperationResult> {
    let order = to_order(&result.operation)?;
    let started_wall_ms = result.end.started_at_seconds.saturating_mul(1000);
    let failed = result.end.rc.0 != 0 || result.end.op_status.code() != 0;
    Some(OperationResult {
        rc: result.end.rc.0.into(),
        op_status: op_status(&order, &result.end),
        exit_reason: reason(order.expected_rc(), &result.end),
        order,
        output: if failed { ending(&result.end.stderr) } else { String::new() },
        started_wall_ms,
        ended_wall_ms: started_wall_ms.saturating_add(result.end.exec_time_ms),
        queue_time_ms: result.queue_time_ms,
        restart_parameters: None,
        identity: identity(&result.end.stdout),
        sequence: result.sequence,
    })
}

#[cfg(test)]
mod tests {
    use hafen_executor_core::{OcfExitCode, OpStatus};

    use super::*;

    #[test]
    fn what_is_ordered_on_another_node_never_runs_on_the_host() {
        let order = |remote_field: &str| -> Execute {
            serde_json::from_str(&format!(
                r#"{{"host":1,{remote_field}"resource":"vm1","class":"ocf","provider":"hafen","type":"qemu","task":"start","interval_ms":0,
                "timeout_ms":1,"operation_key":"vm1_start_0","transition_key":"1:1:0:uuid","parameters":{{}},"meta":{{}},
                "ordered_at":0}}"#
            ))
            .expect("an order")
        };
        let agent = |remote_field| to_operation(&order(remote_field)).expect("an operation").agent.kind;
        assert_eq!(agent(""), "qemu");
        assert_eq!(agent(r#""place":"remote1","#), REMOTE_CALL);

        // An order that the executor would not accept fails, and runs no agent.
        for (bytes, wanted) in [(30_000, "qemu"), (33_000, UNSUPPORTED_AGENT)] {
            let large = BTreeMap::from([("definition".to_owned(), "x".repeat(bytes))]);
            for order in
                [Execute { parameters: large.clone(), ..order("") }, Execute { meta: large, ..order("") }]
            {
                let operation = to_operation(&order).expect("an operation");
                assert!(
                    serde_json::to_vec(&operation).expect("JSON").len() <= wire::OPERATION_LENGTH_LIMIT_BYTES
                );
                assert_eq!(operation.agent.kind, wanted);
                assert_eq!(to_order(&operation).expect("an order").transition_key, order.transition_key);
            }
        }
    }

    #[test]
    fn the_last_line_of_an_agent_without_a_reason_is_the_reason() {
        let end = |rc, exit_reason: Option<&str>, stderr: &str| wire::End {
            rc: OcfExitCode(rc),
            op_status: OpStatus::Done,
            exit_reason: exit_reason.map(str::to_owned),
            stdout: String::new(),
            stderr: stderr.to_owned(),
            started_at_seconds: 0,
            exec_time_ms: 0,
        };
        let stderr = "noise\ncannot open disk7\n\n";
        assert_eq!(reason(Some(0), &end(1, None, stderr)), "cannot open disk7");
        assert_eq!(reason(Some(0), &end(1, Some("no disk"), stderr)), "no disk");
        assert_eq!(reason(Some(7), &end(7, None, stderr)), "", "nothing was there, as expected");
        assert_eq!(reason(Some(7), &end(0, None, stderr)), "", "something was there");
        let long = reason(Some(0), &end(1, None, &"ä".repeat(300)));
        assert_eq!(long.chars().count(), REASON_CHARACTERS_MAXIMUM + 1);
    }

    #[test]
    fn of_what_an_agent_wrote_the_end_is_kept_in_whole_lines() {
        assert_eq!(ending("one\ntwo\n"), "one\ntwo");
        assert_eq!(ending(""), "");
        let long = format!("{}\nthe cause\n", "ä".repeat(OUTPUT_BYTES_MAXIMUM));
        assert_eq!(ending(&long), "the cause");
        let one_line = "ä".repeat(OUTPUT_BYTES_MAXIMUM);
        assert_eq!(
            ending(&one_line).len(),
            OUTPUT_BYTES_MAXIMUM,
            "without a line's beginning as much as fits"
        );
        assert!(ending(&format!("x{one_line}")).len() <= OUTPUT_BYTES_MAXIMUM);
    }
}
