//! The node: the state of one cluster member, and the dispatch of its inputs.
//!
//! All members must reach the same verdicts, or one could start what another still runs. So a member multicasts each decision,
//! and acts on it only when the bus delivers it in the total order. `handle` passes an input to its module, then `step` lets each
//! module react to the new state. A host failure goes through `view` (lost, unclean), `plan` (schedule, then `step_driver`),
//! `fence` and `delivered` (fence, proof, execute, result), and `plan` again (nothing left to do).

mod access;
mod admission;
mod advice;
mod alarms;
mod alerts;
mod attributes;
mod change_queue;
mod changes;
pub(crate) mod copies;
mod corrections;
mod delivered;
mod disarming;
mod disk;
mod election;
mod failed_stops;
mod fence;
mod fencing_report;
mod graph;
mod greeting;
mod handovers;
mod holding;
mod hosts;
mod in_flight;
mod leaving;
mod live_cib;
mod load;
mod local;
mod log;
mod machines;
mod operator;
mod overdue;
mod plan;
mod planner;
mod progress;
mod pulse;
mod quorum;
mod recall;
mod refresh;
mod remote_report;
mod remotes;
mod replicated;
mod report;
mod requests;
mod retries;
mod room;
#[cfg(feature = "mistakes")]
mod sabotage;
mod solo;
mod starts;
mod startup;
mod steps;
mod stopwatches;
mod unfenced;
mod view;
mod waits;
mod witness;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use hafen_cib::Cib;
use hafen_protocol::transport::Decode;
use hafen_protocol::{HostId, Machine, MemberId, Message, Now, QuorumJoiner, Transmission, Transport};

use crate::api::{Identity, Input, Output, Settings, StoredFiles};
use crate::events;
use crate::fence_devices::Learned;
use crate::membership::{Membership, Phase};
use crate::replica::{Follow, Replica};
use crate::store::Store;
use crate::testing::Mistake;

pub use local::Checkpoint;

/// Minimum delay before a retry after the bus had no room for a message, in milliseconds.
const SEND_AGAIN_MS: u64 = 100;

/// One member of a cluster.
pub struct Node {
    identity: Identity,
    settings: Settings,
    now: Now,
    outputs: VecDeque<Output>,
    transport: Transport,
    quorum: QuorumJoiner,
    membership: Membership,
    replica: replicated::Replicated,
    /// Time at which quorum was lost, on the monotonic clock. `None` once it is back.
    quorum_lost_at: Option<u64>,
    /// Time at which quorum returned after a longer loss, on the monotonic clock.
    quorum_back_at: Option<u64>,
    /// When the ring last gained a host, on the monotonic clock.
    ring_grown_at: Option<u64>,
    /// Sequence number of the last quorate ring in which this member was synchronised.
    quorate_ring: u64,
    /// Whether this run of the daemon was synchronised with a majority of the configured hosts at least once.
    met_majority: bool,
    /// The configured hosts as the bus reports them (Corosync's node list). `None` if the bus has not reported any.
    nodelist: Option<BTreeMap<HostId, String>>,
    /// Absent hosts that an operator has given up with `proceed-without`. Their votes are not expected.
    gone_for_good: BTreeSet<HostId>,
    /// Whether this member has evidence that absent hosts are still off.
    witness: witness::Witness,
    /// When the bus last had no room for a message, on the monotonic clock.
    refused_at: Option<u64>,
    /// Set while the connection to the bus is lost.
    lost: Option<solo::LostBus>,
    /// Number of local views that this host has formed without a bus.
    alone_views: u64,
    /// The timer for the other members' hellos.
    greeting_wait: greeting::GreetingWait,
    /// The hosts' load.
    load: load::Load,
    /// Whether resources may start on this host.
    starts: starts::Starts,
    /// The search for copies that the cluster did not start.
    copies: copies::Copies,
    /// The liveness of the view's members.
    pulse: pulse::Pulse,
    /// Hosts whose daemons use another protocol version, with that version. An entry is removed when the host sends a compatible
    /// hello.
    foreigners: BTreeMap<HostId, u32>,
    /// Deadline for sending this member's own hello, on the monotonic clock.
    greet_by: Option<u64>,
    /// Time at which this member began to wait for a copy of the state, on the monotonic clock.
    copying_since: Option<u64>,
    /// Whether this member's state is usable. False if the store was damaged or the replicas diverged, which calls for a full
    /// copy.
    complete: bool,
    store: Store,
    disk: disk::Disk,
    local: local::Local,
    admission: admission::Admission,
    planner: planner::Planner,
    retries: retries::Retries,
    stopwatches: stopwatches::Stopwatches,
    requests: requests::Requests,
    /// The change requests that this member has queued as the coordinator.
    change_queue: change_queue::ChangeQueue,
    /// Bookkeeping for the event log.
    log: log::Log,
    /// The fence devices' reports to this host.
    learned: Learned,
    /// A deliberate bug, for testing the simulation.
    pub(crate) mistake: Option<Mistake>,
}

impl Node {
    /// Creates the node of a starting daemon. `files` are the contents of the store's directory. `remembered` is the last
    /// `Output::Remember` of an earlier run of the daemon in this boot.
    ///
    /// # Errors
    ///
    /// The store has no configuration, and the initial one is not a valid CIB.
    pub fn new(
        identity: Identity,
        settings: Settings,
        files: &StoredFiles,
        remembered: Option<&[u8]>,
        now: Now,
    ) -> Result<Node, String> {
        let initial = || {
            let cib = Cib::parse(&settings.initial_cib).map_err(|error| error.to_string())?;
            let mut initial = without_status(cib);
            crate::edits::ensure_nodes(&mut initial, &settings.hosts);
            Ok(initial)
        };
        let (store, recovered) = Store::recover(files, initial)?;
        let configured = recovered.hosts.unwrap_or_else(|| settings.hosts.clone());
        let mut replica = Replica::new(recovered.state, recovered.lineage, &configured);
        replica.alarms = recovered.alarms;
        replica.fence_history = recovered.fencings;
        let local = local::Local::recall(remembered, &identity, &mut replica);
        let me = MemberId { host: identity.host, incarnation: identity.incarnation };
        let mut node = Node {
            identity,
            settings,
            now,
            outputs: VecDeque::new(),
            transport: Transport::new(me),
            quorum: QuorumJoiner::new(),
            membership: Membership::default(),
            replica: replicated::Replicated::new(replica),
            quorum_lost_at: None,
            quorum_back_at: None,
            ring_grown_at: None,
            quorate_ring: 0,
            met_majority: false,
            nodelist: None,
            gone_for_good: BTreeSet::new(),
            witness: witness::Witness::default(),
            refused_at: None,
            lost: None,
            alone_views: 0,
            greeting_wait: greeting::GreetingWait::default(),
            load: load::Load::default(),
            starts: starts::Starts::default(),
            copies: copies::Copies::default(),
            pulse: pulse::Pulse::default(),
            foreigners: BTreeMap::new(),
            greet_by: None,
            copying_since: None,
            complete: !recovered.damaged,
            store,
            disk: disk::Disk::default(),
            local,
            admission: admission::Admission::default(),
            planner: planner::Planner::default(),
            retries: retries::Retries::default(),
            stopwatches: stopwatches::Stopwatches::default(),
            requests: requests::Requests::default(),
            change_queue: change_queue::ChangeQueue::default(),
            log: log::Log::default(),
            learned: Learned::default(),
            mistake: None,
        };
        for note in recovered.notes {
            node.log(events::store(note));
        }
        node.step();
        Ok(node)
    }

    /// Replaces the message decoder with an equivalent one. The simulation uses this to decode each message once for all members.
    #[doc(hidden)]
    pub fn decode_with(&mut self, decode: Decode) {
        self.transport.decode_with(decode);
    }

    /// Replaces the function that builds each state of the configuration with an equivalent one. The simulation uses this to
    /// build each state once for all members.
    #[doc(hidden)]
    pub fn follow_with(&mut self, follow: Follow) {
        self.replica.follow_with(follow);
    }

    /// Returns this member's ID: the host and this run of its daemon.
    pub fn me(&self) -> MemberId {
        MemberId { host: self.identity.host, incarnation: self.identity.incarnation }
    }

    pub fn replica(&self) -> &Replica {
        &self.replica
    }

    pub fn membership(&self) -> &Membership {
        &self.membership
    }

    /// Whether this member coordinates its view.
    pub fn is_coordinator(&self) -> bool {
        self.membership.phase == Phase::Synchronised && self.membership.coordinator == Some(self.me())
    }

    /// Whether the coordinator has found nothing left to do.
    pub fn is_settled(&self) -> bool {
        self.membership.phase == Phase::Synchronised && self.requests.is_settled()
    }

    /// Whether the view has quorum. False while that is unknown.
    pub fn quorate(&self) -> bool {
        self.quorum.quorate().unwrap_or(false)
    }

    /// Multicasts a message in the current view. It has no effect yet: every member, including this one, applies it in
    /// `delivered.rs` when the bus delivers it. Returns false if there is no room or no view; the caller must then retry.
    fn multicast(&mut self, message: &Message) -> bool {
        let Some(view) = &self.membership.view else { return false };
        let sent = self.transport.send(message, view.id()).is_ok();
        self.membership.unheard_orders += usize::from(sent && message.is_order());
        if !sent {
            self.refused_at = Some(self.now.monotonic_ms);
        }
        sent
    }

    /// Lets each module react to the current state. Runs after every input.
    fn step(&mut self) {
        self.step_alone();
        self.step_greeting();
        self.step_disk();
        self.step_admission();
        self.step_local();
        self.step_starts();
        self.step_load();
        self.step_copies();
        self.step_stopwatches();
        self.step_retries();
        self.step_plan();
        self.step_clean_hosts();
        self.step_dampings();
        self.step_pulse();
        self.step_requests();
        self.store.keep_records(&self.replica.alarms, &self.replica.fence_history, self.replica.cib());
        self.step_disk();
        while let Some(frame) = self.transport.poll_frame() {
            if !self.keep_to_oneself(&frame) {
                self.outputs.push_back(Output::Bus(Transmission::Multicast(frame)));
            }
        }
    }
}

impl Machine for Node {
    type Input = Input;
    type Output = Output;

    fn handle(&mut self, now: Now, input: Input) {
        self.now = now;
        match input {
            Input::Bus(delivery) => self.bus(delivery),
            Input::Storage { token, result } => self.storage_ended(token, result),
            Input::ExecutorConnected { accepted, results, recovered } => {
                self.executor_connected(&accepted, results, recovered);
            }
            Input::ExecutorLost => self.executor_lost(),
            Input::OperationEnded(result) => self.operation_ended(*result),
            Input::FenceEnded(result) => self.fence_ended_here(*result),
            Input::FenceDeviceLearned { device, knowledge } => {
                self.learned.devices.insert(device, knowledge);
                self.learned.devices.retain(|id, _| self.replica.cib().resource(id).is_some());
            }
            Input::Load { load_hundredths, cores } => self.load_measured(load_hundredths, cores),
            Input::Usage(usage) => self.load.measured_usage(*usage),
            Input::Starts { refused } => self.starts_told(refused),
            Input::Copies(result) => self.copy_result(result),
            Input::Removed(removed) => self.local.set_removed(removed),
            Input::FenceDevicesChecked { failures } => self.learned.failures = failures,
            Input::Client { request, body } => self.client_asks(request, body),
            Input::ClientAs { request, user, body } => self.user_asks(request, user, body),
            Input::ClientGone { request } => self.client_gone(request),
        }
        self.step();
    }

    fn handle_timeout(&mut self, now: Now) {
        self.now = now;
        self.hear_oneself();
        self.step();
    }

    fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    fn poll_timeout(&self) -> Option<u64> {
        let own = [self.store.poll_timeout(), self.plan_timeout(), self.requests_timeout(), self.greet_by];
        let waits = [
            self.copy_timeout(),
            self.alone_timeout(),
            self.greeting_wait_timeout(),
            self.damping_timeout(),
            self.pulse_timeout(),
            self.copies_timeout(),
            self.retries_timeout(),
        ];
        let due = own.into_iter().chain(waits).flatten().min()?;
        // A timer whose message could not be sent stays due, so delay the retry.
        Some(self.refused_at.map_or(due, |at| due.max(at + SEND_AGAIN_MS)))
    }
}

/// Clears the status section, except for ticket state. All other status comes from the hosts, and is never stored.
pub(crate) fn without_status(mut cib: Cib) -> Cib {
    crate::status_xml::cleared(&mut cib);
    cib
}
