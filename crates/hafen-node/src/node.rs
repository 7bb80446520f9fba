//! The node: its parts, and the way of an input through them.
//!
//! `handle` gives the input to the module that it concerns, then `step` lets each part say what follows from the new
//! state. A host's failure walks `view` (lost, unclean) → `plan` (schedule, then `step_driver`) → `fence` and `delivered` (fence,
//! proof, execute, result) → `plan` (nothing left to do).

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

/// How long a node sleeps at least after the bus had no room for a message, in milliseconds.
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
    /// Since when there is no quorum, on the monotonic clock.
    quorum_lost_at: Option<u64>,
    /// When quorum came back after it was away for a while, on the monotonic clock.
    quorum_back_at: Option<u64>,
    /// When the ring last gained a host, on the monotonic clock.
    ring_grown_at: Option<u64>,
    /// The last ring with quorum in which this member was synchronised.
    quorate_ring: u64,
    /// Whether this run of the daemon was synchronised with a majority of the configured hosts at least once.
    met_majority: bool,
    /// The hosts that the engine of the bus says are configured; nothing where it never says so.
    nodelist: Option<BTreeMap<HostId, String>>,
    /// Absent hosts without which an operator has the cluster go on: their votes are not expected.
    gone_for_good: BTreeSet<HostId>,
    /// Whether this member can tell that absent hosts are still off.
    witness: witness::Witness,
    /// When the bus last had no room for a message, on the monotonic clock.
    refused_at: Option<u64>,
    /// What was lost, while there is no bus.
    lost: Option<solo::LostBus>,
    /// How often this host went on alone.
    alone_views: u64,
    /// How long the others' greetings are waited for.
    greeting_wait: greeting::GreetingWait,
    /// How busy the hosts are.
    load: load::Load,
    /// Whether anything may be started here.
    starts: starts::Starts,
    /// The search for copies that the cluster did not start.
    copies: copies::Copies,
    /// Who of the view was heard of late.
    pulse: pulse::Pulse,
    /// Daemons of other hosts that speak another version of the messages, until they greet in this one.
    foreigners: BTreeMap<HostId, u32>,
    /// When a member that could not greet gives up, on the monotonic clock.
    greet_by: Option<u64>,
    /// Since when this member waits for a copy, on the monotonic clock.
    copying_since: Option<u64>,
    /// False after the replicas were found to differ: then a full copy is needed.
    complete: bool,
    store: Store,
    disk: disk::Disk,
    local: local::Local,
    admission: admission::Admission,
    planner: planner::Planner,
    retries: retries::Retries,
    stopwatches: stopwatches::Stopwatches,
    requests: requests::Requests,
    /// What this member was asked to change, where it coordinates.
    change_queue: change_queue::ChangeQueue,
    /// What the event log was told.
    log: log::Log,
    /// What the fence devices told this host.
    learned: Learned,
    /// What it does wrong, for tests of the simulation.
    pub(crate) mistake: Option<Mistake>,
}

impl Node {
    /// A daemon that starts: `files` is what its store's directory holds, `remembered` what an earlier run of the daemon
    /// in the same boot of the host put out as `Output::Remember`.
    ///
    /// # Errors
    /// When the disk holds no configuration, and the initial one is no CIB.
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

    /// Reads messages in another way, which must come to the same: a simulation reads each once for all members.
    #[doc(hidden)]
    pub fn decode_with(&mut self, decode: Decode) {
        self.transport.decode_with(decode);
    }

    /// Makes states of the configuration in another way, which must come to the same: a simulation makes each once for all
    /// members.
    #[doc(hidden)]
    pub fn follow_with(&mut self, follow: Follow) {
        self.replica.follow_with(follow);
    }

    /// This run of this host's daemon.
    pub fn me(&self) -> MemberId {
        MemberId { host: self.identity.host, incarnation: self.identity.incarnation }
    }

    /// The replicated state, for those who look from outside.
    pub fn replica(&self) -> &Replica {
        &self.replica
    }

    /// How far this member is in its view, for those who look from outside.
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

    /// Whether the view has quorum; false while that is not known.
    pub fn quorate(&self) -> bool {
        self.quorum.quorate().unwrap_or(false)
    }

    /// Multicasts a message in the current view. Nothing happens here: every member, this one too, acts on it in `delivered.rs` when it
    /// comes back in the total order. False: there is no room or no view, and it must be sent again later.
    fn multicast(&mut self, message: &Message) -> bool {
        let Some(view) = &self.membership.view else { return false };
        let sent = self.transport.send(message, view.id()).is_ok();
        self.membership.unheard_orders += usize::from(sent && message.is_order());
        if !sent {
            self.refused_at = Some(self.now.monotonic_ms);
        }
        sent
    }

    /// What follows from the state, after every input.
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
        // What could not be sent stays due.
        Some(self.refused_at.map_or(due, |at| due.max(at + SEND_AGAIN_MS)))
    }
}

/// The configuration, and the state of tickets: the rest of the status comes from the hosts, and is never kept.
pub(crate) fn without_status(mut cib: Cib) -> Cib {
    crate::status_xml::cleared(&mut cib);
    cib
}
