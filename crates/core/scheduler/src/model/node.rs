//! The model of a node, split by the phase that writes each part.

use std::ops::Deref;

use super::{Amounts, ResourceId};
use crate::input::failures::FailuresByName;
use crate::input::nvpairs::Values;
use crate::{assign, input};

/// A host, remote node or guest node. Dereferences to its [`NodeFacts`].
#[derive(Clone, Debug)]
pub struct Node {
    pub(crate) facts: input::PhaseOutput<NodeFacts>,
    pub usage: assign::PhaseOutput<Usage>,
}

impl Deref for Node {
    type Target = NodeFacts;

    #[inline]
    fn deref(&self) -> &NodeFacts {
        &self.facts
    }
}

/// The resources assigned to a node, and its remaining capacity.
#[derive(Clone, Debug, Default)]
pub struct Usage {
    /// Remaining capacity.
    pub utilization: Amounts,
    /// Number of resources assigned here. Breaks ties.
    pub(crate) load: u32,
    pub(crate) assigned: Vec<ResourceId>,
}

/// A node's configuration and state.
#[derive(Clone, Debug, Default)]
#[allow(clippy::struct_excessive_bools, reason = "independent facts of a node's state")]
pub struct NodeFacts {
    pub id: String,
    pub uname: String,
    pub ping: bool,
    /// Whether it is a remote or guest node, which runs no cluster stack and is reached through a member.
    pub remote: bool,
    /// Whether it is a guest node, inside a VM or container that the cluster runs.
    pub guest: bool,
    /// Whether it is the guest node of a bundle.
    pub bundled: bool,
    /// Whether it is only a placeholder, because its bundle or connection has not been read yet.
    pub latent: bool,
    /// Whether it is an unjoined remote or guest node, which this run does not schedule.
    pub left_alone: bool,
    pub link: Remote,
    pub online: bool,
    pub standby: bool,
    pub standby_on_fail: bool,
    pub pending: bool,
    pub unclean: bool,
    pub(crate) unseen: bool,
    pub shutdown: bool,
    pub expected_up: bool,
    pub maintenance: bool,
    pub is_dc: bool,
    pub(crate) unpacked: bool,
    pub(crate) fence_reason: Option<String>,
    pub(crate) health: i32,
    /// Initial score of every resource on this node.
    pub(crate) score: i32,
    /// Permanent, transient and built-in (`#uname`) attributes.
    pub attributes: Values,
    pub failures: FailuresByName,
    pub running: Vec<ResourceId>,
    /// Sum of the priorities of the resources that are active here and have not failed.
    pub(crate) priority: i32,
}

/// State of a remote or guest node.
#[derive(Clone, Copy, Debug, Default)]
#[allow(clippy::struct_excessive_bools, reason = "independent facts of a node's state")]
pub struct Remote {
    /// Whether the node has joined, so that the running cluster manages it.
    pub is_managed: bool,
    /// Whether the node has joined but the state of its resources is unknown.
    pub is_doubted: bool,
    /// The connection resource, which has the node's name.
    pub connection: Option<ResourceId>,
    /// Whether the node must be fenced before its resources count as stopped.
    pub(crate) needs_reset: bool,
    /// Whether the node was fenced and has not been connected since.
    pub(crate) was_fenced: bool,
    /// Whether its bundle container must restart because of a failure inside.
    pub(crate) restarts: bool,
    /// Whether the node has been notified that it is in maintenance.
    pub(crate) knows_maintenance: bool,
    pub(crate) is_not_probed: bool,
}

impl NodeFacts {
    /// Whether the node can run resources at all: it is online, and not in standby, shutting down, unclean or similar.
    pub fn available(&self) -> bool {
        let ready = self.online && !self.shutdown && !self.unclean;
        ready && !self.standby && !self.maintenance && !self.pending && !self.left_alone
    }

    /// Whether it counts as in maintenance only because its daemon is away or still joining.
    pub fn lacks_daemon(&self) -> bool {
        self.attributes.contains_key(crate::LEFT_ALONE)
    }
}
