//! The agent by which a host calls a remote node: for the connection itself, and for each operation there.

mod requests;

use std::thread;
use std::time::{Duration, Instant};

use hafen_hypervisor::outcome::{AgentError, OcfCode};
use hafen_operation_name::OperationName;
use hafen_protocol::message::Execute;
use hafen_protocol::remote::{CONNECT_LIMIT, LEAVES_EMPTY, Link, ORDER, STATUS_LINE, STATUS_NOT_CONNECTED};
use hafen_remote_link::{Call, CallReply, RemoteConnection};
use hafen_system::{Host, Paths};

use crate::PARAMETER;

/// Timeout of one connection attempt.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const RETRY_PAUSE: Duration = Duration::from_millis(250);
/// Time that the node gets beyond an operation's timeout, to end the agent and report that.
const ANSWER_MARGIN: Duration = Duration::from_secs(8);
/// Timeout of a stop's attempt to notify the node. The stop succeeds even if that fails.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) fn main() -> i32 {
    let order = std::env::var(format!("{PARAMETER}CRM_meta_{ORDER}")).unwrap_or_default();
    let Ok(order) = serde_json::from_str::<Execute>(&order) else {
        return AgentError::new(OcfCode::Arguments, "only the daemon runs this agent").report();
    };
    let link = Link::read(|name| order.meta.get(name).cloned());
    match (order.remote_node.clone(), link) {
        (Some(node), Some(link)) => run(&node, &link, order),
        (None, Some(link)) => connection(&link, &order).map_or_else(|error| error.report(), |()| 0),
        (None, None) if order.task == OperationName::Monitor => OcfCode::NotRunning.exit_status(),
        (None, None) if matches!(order.task, OperationName::Stop | OperationName::MigrateTo) => 0,
        _ => AgentError::generic("the request has no address for its node").report(),
    }
}

/// Returns how long an operation tries to reach its node.
fn connect_limit(order: &Execute) -> Duration {
    let limit_ms = order.meta.get(CONNECT_LIMIT).and_then(|ms| ms.parse().ok());
    Duration::from_millis(limit_ms.unwrap_or(order.timeout_ms).min(order.timeout_ms))
}

fn connection(link: &Link, order: &Execute) -> Result<(), AgentError> {
    let (node, session) = (&order.resource, link.session.clone());
    let asked = match order.task.as_str() {
        "start" | "migrate_from" => Call::Connect { session },
        "monitor" => Call::Check { session },
        "stop" => {
            let _ = call(
                node,
                link,
                &Call::Close { session, empty: order.meta.contains_key(LEAVES_EMPTY) },
                CLOSE_TIMEOUT,
                Duration::ZERO,
            );
            return Ok(());
        }
        // The target takes the session over.
        _ => return Ok(()),
    };
    match call(node, link, &asked, connect_limit(order), Duration::ZERO).map_err(AgentError::generic)? {
        CallReply::Done => Ok(()),
        _ => Err(AgentError::new(OcfCode::NotRunning, disowned(node))),
    }
}

fn disowned(node: &str) -> String {
    format!("{node} has restarted, or another host has connected to it")
}

/// Runs an operation once on the node, and returns the exit status of its agent.
fn run(node: &str, link: &Link, mut order: Execute) -> i32 {
    // Take the parameters from the environment: the executor has added the secrets, and the parameters that a stop needs.
    for (variable, value) in std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
    {
        let name = variable.strip_prefix(PARAMETER).or((variable == "OCF_CHECK_LEVEL").then_some(&variable));
        let name = name.filter(|name| !name.starts_with("CRM_meta_") && *name != "crm_feature_set");
        order.parameters.extend(name.map(|name| (name.to_owned(), value)));
    }
    if order.task == OperationName::Monitor {
        // Each run of a recurring monitor is a separate operation on the node, so it needs its own key.
        order.transition_key += &format!("/{}/{}", std::process::id(), hafen_system::clock::wall_ms());
    }
    let limit = connect_limit(&order);
    let margin = Duration::from_millis(order.timeout_ms).saturating_sub(limit) + ANSWER_MARGIN;
    order.meta.retain(|name, _| !name.starts_with("hafen_"));
    let asked = Call::Run {
        session: link.session.clone(),
        order: Box::new(Execute { remote_node: None, interval_ms: 0, ..order }),
    };
    let (rc, op_status, reason) = match call(node, link, &asked, limit, margin) {
        Ok(CallReply::Ended { rc, op_status, reason, output }) => {
            eprintln!("{output}");
            (rc, op_status, reason)
        }
        Ok(_) => (1, STATUS_NOT_CONNECTED, disowned(node)),
        Err(why) => (1, STATUS_NOT_CONNECTED, why),
    };
    println!("{STATUS_LINE}{op_status}");
    if !reason.is_empty() {
        AgentError::generic(reason).report();
    }
    rc
}

/// Retries a call until the node replies or `timeout` has passed. The reply may take `margin` longer.
fn call(
    node: &str,
    link: &Link,
    asked: &Call,
    timeout: Duration,
    margin: Duration,
) -> Result<CallReply, String> {
    let end = Instant::now() + timeout;
    let left = || end.saturating_duration_since(Instant::now()).max(RETRY_PAUSE);
    let host = Host::this(Paths::default()).map_err(|error| error.to_string())?;
    loop {
        let line = RemoteConnection::open(&host, node, link, left().min(CONNECT_TIMEOUT));
        let reply = |request| requests::reply(node, request);
        let why = match line.and_then(|line| line.call(asked, left() + margin, reply)) {
            Ok(CallReply::Refused { why }) => format!("{node} refuses: {why}"),
            Ok(answer) => return Ok(answer),
            Err(error) => error.to_string(),
        };
        if Instant::now() + RETRY_PAUSE >= end {
            return Err(why);
        }
        thread::sleep(RETRY_PAUSE);
    }
}
