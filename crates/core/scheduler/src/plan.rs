//! The plan: the scheduler's decision, as data that the driver executes and that can be printed as Pacemaker's transition graph.

mod attributes;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use hafen_operation_name::OperationName;

use crate::ledger::Ledger;

pub use attributes::Attributes;

/// Everything that should happen next, with its order.
///
/// An action may begin when every action named in its `inputs` is complete. Nothing else orders actions.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Plan {
    /// The actions, ordered by `id`.
    pub actions: Vec<Action>,
    /// Actions that are not part of the plan although actions in it wait for them, such as the start of an unmanaged resource.
    /// They never run, so their dependents do not either. Empty in plans from `schedule`.
    pub outside: Vec<Action>,
    /// Seconds after the planning time at which time alone may change the decision, through date rules or `failure-timeout`. Does
    /// not include `cluster-recheck-interval`. `None` means never.
    pub recheck_after: Option<u64>,
    /// Whether the partition that the CIB describes has quorum.
    pub have_quorum: bool,
    /// Whether the partition lacks quorum and `no-quorum-policy` is `stop` or `demote`.
    pub stops_all: bool,
    /// For each managed remote node that is connected: the resources that have yet to be probed there, by this plan or a later one.
    pub unprobed: BTreeMap<String, Vec<String>>,
    /// The resources that could migrate, but whose move an ordering has turned into a stop and a start.
    pub lost_migrations: BTreeSet<String>,
    /// The IDs of the nodes that the pseudo-action `maintenance_nodes` notifies, and whether each is in maintenance.
    pub maintenance: Vec<(String, bool)>,
    /// The attributes of the graph's root element.
    pub parameters: GraphParameters,
    /// Problems of the configuration, worded for its administrator.
    pub warnings: Vec<String>,
    /// The score ledger. Empty unless `Options::explain` is set.
    pub ledger: Ledger,
}

/// The graph's parameters for the driver.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GraphParameters {
    /// `cluster-delay` as configured, for example `60s`.
    pub cluster_delay: String,
    /// `stonith-timeout` as configured.
    pub stonith_timeout: String,
    /// `INFINITY`, or `1` when start-failure-is-fatal is off.
    pub failed_start_offset: String,
    /// `INFINITY`, as in Pacemaker.
    pub failed_stop_offset: String,
    /// Limit of concurrent actions; 0 lets the driver decide.
    pub batch_limit: String,
    /// Limit of concurrent migrations per node; -1 for no limit.
    pub migration_limit: Option<String>,
}

/// A node as the graph names it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct NodeRef {
    /// The node's id in the CIB.
    pub id: String,
    /// The node's name.
    pub uname: String,
}

/// A resource as the graph names it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResourceRef {
    /// The name that history and agents know (without an instance number for anonymous clones).
    pub id: String,
    /// The scheduler's name of the instance (`drbd0:1`) where it differs from `id`.
    pub long_id: Option<String>,
    /// `ocf`, `stonith`, `systemd`, ...
    pub class: String,
    /// The provider of an OCF agent.
    pub provider: Option<String>,
    /// The agent's name.
    pub type_: String,
}

/// The fencing action to apply to a target.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FenceAction {
    /// Off, then on again.
    Reboot,
    /// Off.
    Off,
    /// Unfencing: on.
    On,
}

impl FenceAction {
    /// Returns the action's name for fence agents.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            FenceAction::Reboot => "reboot",
            FenceAction::Off => "off",
            FenceAction::On => "on",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ActionKind {
    /// An agent's operation on `Action::node`, run by that node's executor.
    Resource {
        resource: Arc<ResourceRef>,
        /// `start`, `stop`, `monitor`, `migrate_to`, `migrate_from`, `promote`, `demote`, `notify`, `reload-agent`,
        /// `delete` (forget the history) or `cancel` (of a recurring monitor; `operation_key` names what to cancel).
        task: OperationName,
        /// Milliseconds; 0 for an operation that runs once.
        interval_ms: u64,
        /// Milliseconds.
        timeout_ms: u64,
        /// `RESOURCE_TASK_INTERVAL`, as history names it.
        operation_key: String,
        /// The same key with the scheduler's instance name, where it differs.
        internal_operation_key: Option<String>,
        /// The result that counts as success (7 for most probes).
        expected_rc: i32,
    },
    /// A pseudo-action, which only orders other actions.
    Pseudo { task: OperationName, operation_key: String },
    /// An action that the controller performs itself: `clear_failcount`, `lrm_delete`, `do_shutdown`.
    Cluster {
        task: OperationName,
        operation_key: String,
        /// The affected resource, if any.
        resource: Option<Arc<ResourceRef>>,
    },
    /// Fencing; `Action::node` is the target too.
    Fence { target: Arc<NodeRef>, action: FenceAction },
}

/// One step of a plan.
#[derive(Clone, Debug, PartialEq)]
pub struct Action {
    /// The number in the graph.
    pub id: u32,
    pub kind: ActionKind,
    /// The node that the action applies to; `None` for pseudo-actions.
    pub node: Option<Arc<NodeRef>>,
    /// Another node whose controller executes the action for `node` (a guest's or remote node's host).
    pub router: Option<Arc<NodeRef>>,
    /// Actions that must be complete before this one begins, ordered.
    pub inputs: Vec<u32>,
    /// The synapse's priority; higher ones continue after an abort.
    pub priority: i32,
    /// Whether a failure is expected to be possible and harmless (`CRM_meta_can_fail`).
    pub can_fail: bool,
    /// Nodes that are down when this action is complete.
    pub downed: Vec<String>,
    /// The graph's `attributes`: the resource's parameters, and `CRM_meta_*`.
    pub attributes: Attributes,
}

/// A transition key: `ACTION:TRANSITION:EXPECTED_RC:UUID`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransitionKey {
    /// The action's number in its graph.
    pub action: u32,
    /// The transition's number.
    pub transition: u64,
    /// The result that counts as success.
    pub expected_rc: i32,
    /// The controller that drives the transition, 36 characters.
    pub uuid: String,
}

impl fmt::Display for TransitionKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}:{}:{:<36}", self.action, self.transition, self.expected_rc, self.uuid)
    }
}

impl TransitionKey {
    /// Reads a key; `None` when it is not of the form `ACTION:TRANSITION:EXPECTED_RC:UUID`.
    #[must_use]
    pub fn parse(text: &str) -> Option<TransitionKey> {
        let mut parts = text.splitn(4, ':');
        let action = parts.next()?.parse().ok()?;
        let transition = parts.next()?.parse().ok()?;
        let expected_rc = parts.next()?.parse().ok()?;
        let uuid = parts.next()?.trim_end().to_owned();
        Some(TransitionKey { action, transition, expected_rc, uuid })
    }
}

/// The text of an operation's `transition-magic`: `OP_STATUS:RC;KEY`.
#[must_use]
pub fn transition_magic(op_status: i32, rc: i32, key: &TransitionKey) -> String {
    format!("{op_status}:{rc};{key}")
}

impl Plan {
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.actions.is_empty()
    }

    /// The action of that number.
    #[must_use]
    pub fn action(&self, id: u32) -> Option<&Action> {
        self.actions.binary_search_by_key(&id, |action| action.id).ok().map(|at| &self.actions[at])
    }
}

impl Action {
    /// Returns the target host of a `migrate_to`, or `None` for other actions.
    #[must_use]
    pub fn migration_target(&self) -> Option<&str> {
        let attributes = (*self.task() == OperationName::MigrateTo).then_some(&self.attributes)?;
        attributes.iter().find(|(name, _)| *name == "CRM_meta_migrate_target").map(|(_, target)| target)
    }

    /// The key under which history and events know this action.
    #[must_use]
    pub fn operation_key(&self) -> Cow<'_, str> {
        match &self.kind {
            ActionKind::Resource { operation_key, .. }
            | ActionKind::Pseudo { operation_key, .. }
            | ActionKind::Cluster { operation_key, .. } => operation_key.into(),
            ActionKind::Fence { target, action } => {
                format!("stonith-{}-{}", target.uname, action.as_str()).into()
            }
        }
    }

    /// The operation's name as the graph prints it.
    #[must_use]
    pub fn task(&self) -> &OperationName {
        match &self.kind {
            ActionKind::Resource { task, .. }
            | ActionKind::Pseudo { task, .. }
            | ActionKind::Cluster { task, .. } => task,
            ActionKind::Fence { .. } => &OperationName::Fence,
        }
    }

    /// The result that counts as success.
    #[must_use]
    pub fn expected_rc(&self) -> i32 {
        match &self.kind {
            ActionKind::Resource { expected_rc, .. } => *expected_rc,
            _ => 0,
        }
    }

    /// This action's key within a transition.
    #[must_use]
    pub fn transition_key(&self, transition: u64, uuid: &str) -> TransitionKey {
        TransitionKey { action: self.id, transition, expected_rc: self.expected_rc(), uuid: uuid.to_owned() }
    }
}
