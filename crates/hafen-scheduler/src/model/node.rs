//! A node, in parts by the phase that writes them.

use std::ops::Deref;

use super::{Amounts, ResourceId};
use crate::input::failures::FailuresByName;
use crate::input::nvpairs::Values;
use crate::{assign, input};

/// A host, or a node without a cluster stack. It reads as its facts.
#[derive(Clone, Debug)]
pub struct Node {
    pub(crate) facts: input::Sealed<NodeFacts>,
    pub(crate) usage: assign::Sealed<Usage>,
}

impl Deref for Node {
    type Target = NodeFacts;

    #[inline]
    fn deref(&self) -> &NodeFacts {
        &self.facts
    }
}

/// What the assignment has given to a node.
#[derive(Clone, Debug, Default)]
pub(crate) struct Usage {
    /// The capacity that is left.
    pub(crate) utilization: Amounts,
    /// How many resources run, or are planned to run, here; breaks ties.
    pub(crate) load: u32,
    pub(crate) assigned: Vec<ResourceId>,
}

/// What the input says of a node.
#[derive(Clone, Debug, Default)]
#[allow(clippy::struct_excessive_bools, reason = "independent facts of a node's state")]
pub struct NodeFacts {
    pub id: String,
    pub uname: String,
    pub ping: bool,
    /// It has no cluster stack: a member speaks for it.
    pub remote: bool,
    /// Likewise, and it is inside of a machine or container that the cluster runs.
    pub guest: bool,
    /// That container is a bundle's.
    pub(crate) bundled: bool,
    /// Nothing that was read so far has made it a node.
    pub latent: bool,
    /// It has no cluster stack, and this run decides nothing for such nodes.
    pub(crate) left_alone: bool,
    pub(crate) link: Remote,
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
    /// What everything prefers the node by, from the start.
    pub(crate) score: i32,
    /// Permanent, transient and built-in (`#uname`) attributes.
    pub attributes: Values,
    pub failures: FailuresByName,
    pub running: Vec<ResourceId>,
    /// The priorities of what is active here and has not failed, all together.
    pub(crate) priority: i32,
}

/// What is known of a node without a cluster stack.
#[derive(Clone, Copy, Debug, Default)]
#[allow(clippy::struct_excessive_bools, reason = "independent facts of a node's state")]
pub(crate) struct Remote {
    /// The running cluster manages it: it has joined.
    pub(crate) is_managed: bool,
    /// And does not know what runs there.
    pub(crate) is_doubted: bool,
    /// The resource that connects to it, which has its name.
    pub(crate) connection: Option<ResourceId>,
    /// It has to be switched off before it counts as empty.
    pub(crate) needs_reset: bool,
    /// It was fenced, and has not been connected since.
    pub(crate) was_fenced: bool,
    /// Something failed inside of it, for which its bundle's container restarts.
    pub(crate) restarts: bool,
    /// It was told that it is in maintenance.
    pub(crate) knows_maintenance: bool,
    pub(crate) is_not_probed: bool,
}

impl NodeFacts {
    /// Whether resources may run here at all (`standby`, shutting down, lost and similar say no).
    pub(crate) fn available(&self) -> bool {
        let ready = self.online && !self.shutdown && !self.unclean;
        ready && !self.standby && !self.maintenance && !self.pending && !self.left_alone
    }

    /// Whether it counts as in maintenance only because its daemon is away or still joining.
    pub(crate) fn lacks_daemon(&self) -> bool {
        self.attributes.contains_key(crate::LEFT_ALONE)
    }
}
