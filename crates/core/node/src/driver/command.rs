//! Converts the actions of a plan into the commands that carry them out.

use std::collections::BTreeMap;

use hafen_operation_name::OperationName;
use hafen_protocol::message::Execute;
use hafen_protocol::{HostId, Now};
use hafen_scheduler::{Action, ActionKind, FenceAction, NodeRef, ResourceRef};

/// The prefix of attributes that are not an agent's parameters.
const META_PREFIX: &str = "CRM_meta_";
/// The meta attribute with the exit status that the plan expects. It is not passed to the agent.
const EXPECTED_RC: &str = "op_target_rc";

/// A command to dispatch. Each has the transition key under which its end is reported to the driver.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Command {
    /// Run an operation of an agent on a host.
    Execute(Box<Execute>),
    /// Fence a host.
    Fence { target: HostId, target_uname: String, action: FenceAction, transition_key: String },
    /// Cancel a recurring operation, or delete a resource's history.
    Forget {
        /// The host or remote node.
        host: HostId,
        resource: String,
        /// The task and interval of the recurring operation to cancel, or `None` to delete the whole history.
        operation: Option<(OperationName, u64)>,
        transition_key: String,
    },
    /// Clear the fail count of a resource.
    ClearFailcount {
        /// The host or remote node.
        host: HostId,
        resource: String,
        transition_key: String,
    },
    /// The host has stopped everything and may leave the cluster.
    Shutdown { host: HostId, transition_key: String },
}

impl Command {
    /// Returns the key under which the command's end is reported to the driver.
    #[must_use]
    pub fn transition_key(&self) -> &str {
        match self {
            Command::Execute(execute) => &execute.transition_key,
            Command::Fence { transition_key, .. }
            | Command::Forget { transition_key, .. }
            | Command::ClearFailcount { transition_key, .. }
            | Command::Shutdown { transition_key, .. } => transition_key,
        }
    }
}

/// Returns the host and the resource of a probe, or `None` for any other action.
pub(crate) fn probe_of(action: &Action) -> Option<(HostId, &str)> {
    let ActionKind::Resource { resource, task, interval_ms: 0, .. } = &action.kind else { return None };
    (*task == OperationName::Monitor).then(|| Some((host_of(action).ok()?, known_name(resource))))?
}

/// The order for a probe that runs outside of any transition.
pub(crate) fn probe_order(action: &Action, now: Now) -> Option<Execute> {
    probe_of(action).and_then(|_| order_of(action, now))
}

/// The order for an agent's operation that runs outside of any transition. It has no transition key yet.
pub(crate) fn order_of(action: &Action, now: Now) -> Option<Execute> {
    match execute(action, host_of(action).ok()?, String::new(), now) {
        Ok(Command::Execute(order)) => Some(*order),
        _ => None,
    }
}

/// Returns the command for an action, or `None` if there is nothing to do.
pub(super) fn command(action: &Action, key: &str, now: Now) -> Result<Option<Command>, String> {
    let transition_key = key.to_owned();
    match &action.kind {
        ActionKind::Pseudo { .. } => Ok(None),
        ActionKind::Fence { target, action } => Ok(Some(Command::Fence {
            target: number_of(target),
            target_uname: target.uname.clone(),
            action: *action,
            transition_key,
        })),
        ActionKind::Resource { resource, task, operation_key, .. } => {
            let (host, node_id) = (host_of(action)?, node_id_of(action)?);
            let forget = |operation| Command::Forget {
                host: node_id,
                resource: known_name(resource).to_owned(),
                operation,
                transition_key: key.to_owned(),
            };
            match task {
                OperationName::Delete => Ok(Some(forget(None))),
                OperationName::Cancel => Ok(Some(forget(Some(recurring(resource, operation_key)?)))),
                _ => execute(action, host, transition_key, now).map(Some),
            }
        }
        ActionKind::Cluster { task, resource, .. } => {
            cluster(action, task, resource.as_deref(), transition_key)
        }
    }
}

fn cluster(
    action: &Action,
    task: &OperationName,
    resource: Option<&ResourceRef>,
    transition_key: String,
) -> Result<Option<Command>, String> {
    let host = || node_id_of(action);
    let resource = || {
        let missing = || format!("{} names no resource", action.operation_key());
        resource.map(|resource| known_name(resource).to_owned()).ok_or_else(missing)
    };
    match task {
        OperationName::ClearFailcount => {
            Ok(Some(Command::ClearFailcount { host: host()?, resource: resource()?, transition_key }))
        }
        OperationName::LrmDelete => Ok(Some(Command::Forget {
            host: host()?,
            resource: resource()?,
            operation: None,
            transition_key,
        })),
        OperationName::Shutdown => Ok(Some(Command::Shutdown { host: host()?, transition_key })),
        // Remote nodes need no notification of maintenance mode.
        _ => Ok(None),
    }
}

fn execute(action: &Action, host: HostId, transition_key: String, now: Now) -> Result<Command, String> {
    let ActionKind::Resource { resource, task, interval_ms, timeout_ms, .. } = &action.kind else {
        return Err(format!("{} is no operation of an agent", action.operation_key()));
    };
    let mut parameters = BTreeMap::new();
    let mut meta = BTreeMap::new();
    for (name, value) in action.attributes.iter() {
        match name.strip_prefix(META_PREFIX) {
            Some(EXPECTED_RC) => {}
            Some(name) => drop(meta.insert(name.to_owned(), value.to_owned())),
            None if name == "crm_feature_set" => {}
            None => drop(parameters.insert(name.to_owned(), value.to_owned())),
        }
    }
    Ok(Command::Execute(Box::new(Execute {
        host,
        remote_node: action.node.as_ref().filter(|_| action.router.is_some()).map(|node| node.uname.clone()),
        resource: known_name(resource).to_owned(),
        class: resource.class.clone(),
        provider: resource.provider.clone(),
        agent: resource.type_.clone(),
        task: task.clone(),
        interval_ms: *interval_ms,
        timeout_ms: *timeout_ms,
        operation_key: format!("{}_{task}_{interval_ms}", known_name(resource)),
        transition_key,
        parameters,
        meta,
        ordered_at: now.epoch_seconds(),
    })))
}

/// The host whose daemon carries the action out.
pub(super) fn host_of(action: &Action) -> Result<HostId, String> {
    let node = action.router.as_ref().or(action.node.as_ref());
    let node = node.ok_or_else(|| format!("{} names no node", action.operation_key()))?;
    host_number(&node.id)
}

/// The host or remote node that the action is about.
fn node_id_of(action: &Action) -> Result<HostId, String> {
    action.node.as_deref().map(number_of).ok_or_else(|| format!("{} names no node", action.operation_key()))
}

/// Returns the ID of a host or remote node. A remote node's ID is derived from its name.
fn number_of(node: &NodeRef) -> HostId {
    host_number(&node.id).unwrap_or_else(|_| HostId::of_remote(&node.uname))
}

fn host_number(id: &str) -> Result<HostId, String> {
    id.parse().map(HostId).map_err(|_| format!("the node id {id} is not the number of a host"))
}

/// Returns the name by which the history and agents know a resource. The graph names surplus instances of an anonymous clone, and
/// their operations, by number (`web:3`, with the long ID `web`).
fn known_name(resource: &ResourceRef) -> &str {
    let base = resource
        .long_id
        .as_deref()
        .filter(|long| resource.id.strip_prefix(*long).is_some_and(|rest| rest.starts_with(':')));
    base.unwrap_or(&resource.id)
}

/// Parses the task and interval from a recurring operation's key, such as `R_monitor_10000` or `R:3_monitor_10000`.
fn recurring(resource: &ResourceRef, operation_key: &str) -> Result<(OperationName, u64), String> {
    operation_key
        .strip_prefix(known_name(resource))
        .and_then(|rest| rest.rsplit_once('_'))
        .and_then(|(rest, interval)| Some((rest.rsplit_once('_')?.1.into(), interval.parse().ok()?)))
        .ok_or_else(|| format!("{operation_key} names no recurring operation of {}", resource.id))
}
