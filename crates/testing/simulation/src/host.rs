//! The state of one simulated host.
//!
//! The disk survives a reboot. `/run`, with the daemon's checkpoint and the executor's journal, lasts for one boot. The daemon's
//! other state ends with its process.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use hafen_dispatch::{Dispatcher, LinkEvent, Session};
use hafen_node::api::StorageEffect;
use hafen_node::node::Checkpoint;
use hafen_node::testing::disk::SimulatedDisk;
use hafen_node::{Input, Node};
use hafen_protocol::{Delivery, HostId, Incarnation, MemberId, Now, View};

use crate::agents::AgentFaultRates;
use crate::executor::Executor;
use crate::invariants::same_order_same_state::Delivered;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DiskCondition {
    Healthy,
    Slow,
    /// Writes fail for lack of space.
    Full,
    /// All I/O fails.
    Failing,
}

/// One daemon process.
pub struct Daemon {
    pub node: Node,
    pub incarnation: Incarnation,
    /// Time at which the node last received the result of each host's fencing, by host name, in simulated microseconds.
    pub proofs_us: BTreeMap<String, u64>,
    /// Time of the next scheduled wake-up, in simulated microseconds.
    pub wake_us: Option<u64>,
    /// Storage effects queued for the disk, with their tokens. The first one is in progress.
    pub effects: VecDeque<(u64, StorageEffect)>,
    pub dispatcher: Dispatcher,
    /// The connection to the executor, with its number.
    pub session: Option<(u64, Session)>,
    /// Events from the executor that are not handled yet.
    pub inbox: VecDeque<LinkEvent>,
    /// Whether the daemon has joined the process group of the bus.
    pub attached: bool,
    /// The last view delivered to the daemon.
    pub view: Option<View>,
    /// A message that the `ApplyOutOfOrder` mutant holds back until after the next one.
    pub held_back: Option<Delivery>,
    /// Whether the node was coordinator with an open term at the last check.
    pub term_was_open: bool,
    /// The digests of the node's configuration since the network was partitioned, oldest first.
    pub since_parted: Option<Vec<String>>,
    /// The messages that the network has delivered to the daemon in its view.
    pub delivered: Delivered,
    /// The number of its own multicasts in this view that the network has yet to deliver to it.
    pub undelivered: usize,
    /// Time of the last wake-up, in simulated microseconds.
    pub woken_us: u64,
    /// Number of earlier wake-ups in the same millisecond.
    pub wakes: u32,
    /// Whether the daemon hangs. Its inputs are queued meanwhile.
    pub hangs: bool,
    /// Inputs that arrived while the daemon hung.
    pub waiting: VecDeque<Input>,
}

/// Limit of digests recorded per daemon during one network partition.
const DIGESTS_MAXIMUM: usize = 256;

impl Daemon {
    /// Begins to record the configuration's digests, because the network is partitioned.
    pub fn parted(&mut self) {
        let digest = self.node.replica().digest().to_owned();
        self.since_parted.get_or_insert_with(|| vec![digest]);
    }

    /// Records the configuration's digest if it has changed, while the network is partitioned.
    pub fn note_digest(&mut self) {
        let Some(digests) = &mut self.since_parted else { return };
        let digest = self.node.replica().digest();
        if digests.len() < DIGESTS_MAXIMUM && digests.last().is_none_or(|last| last != digest) {
            digests.push(digest.to_owned());
        }
    }

    pub fn new(node: Node, incarnation: Incarnation, uname: String, now: Now) -> Daemon {
        Daemon {
            node,
            incarnation,
            proofs_us: BTreeMap::new(),
            wake_us: None,
            effects: VecDeque::new(),
            dispatcher: Dispatcher::new(uname, now),
            session: None,
            inbox: VecDeque::new(),
            attached: false,
            view: None,
            held_back: None,
            term_was_open: false,
            since_parted: None,
            delivered: Delivered::default(),
            undelivered: 0,
            woken_us: 0,
            wakes: 0,
            hangs: false,
            waiting: VecDeque::new(),
        }
    }
}

pub struct Host {
    pub id: HostId,
    pub uname: String,
    pub powered: bool,
    /// Number of the current boot. Events scheduled for an earlier boot are ignored.
    pub boot: u64,
    pub booted: bool,
    /// Whether Corosync is running.
    pub corosync: bool,
    /// Whether the host may fence: since its boot it has been in a quorate view with another host, or has received an operator's
    /// confirmation.
    pub may_fence: bool,
    /// Time at which its Corosync lost quorum, in simulated microseconds.
    pub without_quorum_us: Option<u64>,
    /// Last time at which a fault may have kept the host from acting, in simulated microseconds.
    pub disturbed_us: u64,
    /// When its daemon last entered a view with a host that was not in its previous one, in simulated microseconds.
    pub joined_us: u64,
    /// Whether a stop has failed on this host. With fencing enabled, a loss of power clears this.
    pub stop_failed: bool,
    /// Whether the host is being removed from the cluster.
    pub leaves_for_good: bool,
    /// Time at which the watchdog resets the host unless it is fed, in simulated microseconds. `None` if it is not armed.
    pub reset_at_us: Option<u64>,
    /// When its watchdog was last armed, in simulated microseconds.
    pub armed_us: u64,
    /// The numbers of its power supplies.
    pub supplies: BTreeSet<u8>,
    /// The power supplies that a fence device has switched off.
    pub supplies_off: BTreeSet<u8>,
    /// Whether its mains power is cut.
    pub cut: bool,
    /// Whether an operator can restore its power. Otherwise it stays off until it is repaired, at the latest when all faults end.
    pub repairable: bool,
    /// Delay before the daemon restarts after it has left the cluster.
    pub returns_after_ms: Option<u64>,
    /// Time of the last power-on, in simulated microseconds.
    pub powered_us: u64,
    pub disk: SimulatedDisk,
    pub condition: DiskCondition,
    /// The checkpoint that the daemon has written to `/run`.
    pub remembered: Option<Box<Checkpoint>>,
    pub executor: Executor,
    /// The daemon, while it runs.
    pub daemon: Option<Daemon>,
    /// The incarnation number of the latest daemon.
    pub incarnations: u64,
    /// The fault rates of its agents.
    pub fault_rates: AgentFaultRates,
    /// Offset of its wall clock from the true time.
    pub ahead_ms: i64,
}

impl Host {
    /// Creates a host without power and with an empty disk.
    pub fn new(id: HostId, uname: String, ahead_ms: u64) -> Host {
        Host {
            id,
            uname,
            powered: false,
            boot: 0,
            booted: false,
            corosync: false,
            may_fence: false,
            without_quorum_us: None,
            disturbed_us: 0,
            joined_us: 0,
            stop_failed: false,
            leaves_for_good: false,
            reset_at_us: None,
            armed_us: 0,
            supplies: BTreeSet::from([0, 1]),
            supplies_off: BTreeSet::new(),
            cut: false,
            repairable: true,
            returns_after_ms: None,
            powered_us: 0,
            disk: SimulatedDisk::new(),
            condition: DiskCondition::Healthy,
            remembered: None,
            executor: Executor::default(),
            daemon: None,
            incarnations: 0,
            fault_rates: AgentFaultRates::default(),
            ahead_ms: ahead_ms.cast_signed(),
        }
    }

    /// Whether mains power reaches the host through at least one supply.
    pub fn supplied(&self) -> bool {
        !self.cut && self.supplies_off != self.supplies
    }

    /// Returns the member id of its daemon, if that runs.
    pub fn member(&self) -> Option<MemberId> {
        self.daemon.as_ref().map(|daemon| MemberId { host: self.id, incarnation: daemon.incarnation })
    }

    pub fn hangs(&self) -> bool {
        self.daemon.as_ref().is_some_and(|daemon| daemon.hangs)
    }

    /// Returns its node, if the daemon runs.
    pub fn node(&self) -> Option<&Node> {
        self.daemon.as_ref().map(|daemon| &daemon.node)
    }

    /// Returns its daemon, if that is still the given incarnation.
    pub fn daemon_mut(&mut self, incarnation: Incarnation) -> Option<&mut Daemon> {
        self.daemon.as_mut().filter(|daemon| daemon.incarnation == incarnation)
    }
}
