//! Members, views and deliveries: the interface between a node and a bus implementation. A host, a run of its daemon, a ring and
//! a view each have their own ID. Without that, a restarted daemon could be taken for its predecessor, or a message from an old
//! view for a current one.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};

/// A host's number in the cluster (Corosync's `nodeid`), unique and never 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct HostId(pub u32);

impl fmt::Display for HostId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

/// Identifies one run of a host's daemon. A later run on the same host has a higher number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Incarnation(pub u64);

/// A process in the group: one run of a host's daemon.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct MemberId {
    pub host: HostId,
    pub incarnation: Incarnation,
}

/// Identifies a ring of hosts. A later ring has a higher sequence.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RingId {
    /// Grows with every change of the ring that this host takes part in.
    pub sequence: u64,
    /// The host that formed the ring. It is needed because two partitions may reach the same sequence.
    pub representative: HostId,
}

/// The membership of the group, as agreed by all of its members.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct View {
    /// The ring that this view belongs to.
    pub ring: RingId,
    /// The view's number within its ring. A process may join or leave while the ring stays.
    pub sequence: u64,
    /// The hosts in the ring, whether or not a daemon runs on them.
    pub hosts: BTreeSet<HostId>,
    /// The daemons in the group, one for each host at most.
    pub members: BTreeMap<HostId, Incarnation>,
}

impl View {
    /// The view's ID, which is equal on all members that share the view, and on no others.
    pub fn id(&self) -> ViewId {
        ViewId { ring: self.ring, sequence: self.sequence }
    }

    /// Whether exactly this run of the daemon is in the group.
    pub fn contains(&self, member: MemberId) -> bool {
        self.members.get(&member.host) == Some(&member.incarnation)
    }

    /// The members in the order of their hosts.
    pub fn member_ids(&self) -> impl Iterator<Item = MemberId> + '_ {
        self.members.iter().map(|(&host, &incarnation)| MemberId { host, incarnation })
    }
}

/// Identifies a view.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ViewId {
    pub ring: RingId,
    /// The view's number within its ring.
    pub sequence: u64,
}

/// An event that the bus delivers to its node. Views and messages are in the total order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Delivery {
    /// The membership changed. Messages that follow were sent by members of this view (but may have been sent
    /// before their sender knew of it).
    View(View),
    /// The quorum status of a ring. It may arrive before or after the ring's view.
    Quorum { ring: RingId, quorate: bool },
    /// A member's message, in the total order. The sender gets its own messages this way too.
    Message {
        from: MemberId,
        /// At most `MESSAGE_BYTES_MAXIMUM`.
        bytes: Vec<u8>,
    },
    /// A message to this member alone, in its sender's order but outside the total order. It arrives in the view that the bus had
    /// last given to the sender, or never. The bus holds it back until this member is in that view. A sender that lags behind its
    /// bus should name the intended view in the message.
    Stream {
        from: MemberId,
        /// At most `MESSAGE_BYTES_MAXIMUM`.
        bytes: Vec<u8>,
    },
    /// The configured hosts (Corosync's node list), with their names. It arrives before the first view and after every change,
    /// outside the total order. The `local` bus never sends it.
    Hosts(BTreeMap<HostId, String>),
    /// The bus is lost, for example because Corosync died. No view is known until the next one arrives.
    Lost {
        /// A description of what was lost.
        reason: String,
    },
}

/// A request from a node to its bus.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Transmission {
    /// To all members of the view, in the total order.
    Multicast(Vec<u8>),
    /// To one member, on a stream.
    Stream {
        to: MemberId,
        /// At most `MESSAGE_BYTES_MAXIMUM`.
        bytes: Vec<u8>,
    },
    /// An operator has confirmed that these hosts are off, so quorum must stop waiting for them.
    ProceedWithout(BTreeSet<HostId>),
    /// Leaves the group cleanly.
    Leave,
}

/// Size limit of a message on the bus (1 MiB). A longer one travels in fragments.
pub const MESSAGE_BYTES_MAXIMUM: usize = 1 << 20;
