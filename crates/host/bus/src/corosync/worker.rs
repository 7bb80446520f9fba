//! The thread that owns the connections to Corosync, and drives the `Group` state machine. Calls into Corosync's libraries can
//! block, so they must not run on the daemon's runtime. When a connection ends, the thread reports the view as lost and
//! reconnects with backoff. Messages sent without a view are dropped, because a message is valid only in its own view.

use std::collections::{BTreeSet, VecDeque};
use std::io;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use hafen_protocol::{Delivery, HostId, MemberId, Now};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, sleep_until};

use super::CorosyncError;
use super::group::{Group, Input, Output};
use super::handles::{Event, Handles, SendResult, corosync_process, corosync_run, ending};
use super::nodelist::NodeList;
use super::pulse::Heartbeat;

/// First delay before reconnecting to Corosync. It doubles up to `BACKOFF_MAXIMUM`.
const BACKOFF_MINIMUM: Duration = Duration::from_millis(50);
const BACKOFF_MAXIMUM: Duration = Duration::from_secs(2);
/// Time that a daemon stays out of a group in which a member uses an older protocol.
const WITHDRAWN_PAUSE: Duration = Duration::from_secs(10);
/// Delay before retrying a call that Corosync was too busy for.
const LATER: Duration = Duration::from_millis(2);
/// Interval of the checks that Corosync responds.
const PING_INTERVAL: Duration = Duration::from_secs(1);
/// The thread wakes up at least this often, to record a heartbeat.
const PULSE_INTERVAL: Duration = Duration::from_millis(250);
/// A changed node list is read after this time without further changes, because a reload updates it key by key.
const NODE_LIST_QUIET: Duration = Duration::from_millis(300);
/// Time that unsent data may delay leaving the group.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(3);
/// Time to wait for Corosync to exit after its connection has ended.
const END_TIMEOUT: Duration = Duration::from_secs(2);
/// Interval of the checks whether it has exited.
const END_INTERVAL: Duration = Duration::from_millis(20);

/// Commands are accepted only while fewer bytes than this wait for Corosync or for the next view.
const QUEUE_BYTES_MAXIMUM: usize = 1 << 20;
/// The group's events are dispatched only while fewer bytes than this wait for the daemon.
const OUTBOX_BYTES_MAXIMUM: usize = 64 << 20;
/// Capacity of the channel from this thread to the `front` task.
const REPORTS_MAXIMUM: usize = 32;
/// Capacity of the channel from the `front` task to this thread.
const COMMANDS_MAXIMUM: usize = 16;

/// A request from the `front` task.
#[derive(Debug)]
pub(super) enum Command {
    Multicast(Vec<u8>),
    ProceedWithout(BTreeSet<HostId>),
    Leave,
}

/// A message from the thread to the `front` task. The channel closes after the thread has left the group.
#[derive(Debug)]
pub(super) enum Report {
    Delivery(Delivery),
    ConfiguredHosts(NodeList),
    /// Confirms a reset. The reports that follow are current again.
    Reset,
}

/// Handle of the thread. Dropping it ends the thread.
#[derive(Debug)]
pub(super) struct Worker {
    pub(super) commands: mpsc::Sender<Command>,
    pub(super) reports: mpsc::Receiver<Report>,
    pub(super) pulse: Arc<Heartbeat>,
}

pub(super) fn start(group: String, member: MemberId, silence_limit: Duration) -> io::Result<Worker> {
    let (commands, orders) = mpsc::channel(COMMANDS_MAXIMUM);
    let (teller, reports) = mpsc::channel(REPORTS_MAXIMUM);
    let pulse = Arc::new(Heartbeat::default());
    pulse.set_silence_limit(silence_limit);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let thread = Thread {
        name: group,
        member,
        group: Group::new(member, std::process::id()),
        commands: orders,
        reports: teller,
        pulse: Arc::clone(&pulse),
        started: Instant::now(),
        packets: VecDeque::new(),
        packets_bytes: 0,
        outbox: VecDeque::new(),
        outbox_bytes: 0,
        hosts: None,
        leaving: None,
        withdrawn: false,
        corosync: None,
    };
    thread::Builder::new().name("corosync".to_owned()).spawn(move || {
        hafen_sys::raise_thread_priority();
        runtime.block_on(thread.run())
    })?;
    Ok(Worker { commands, reports, pulse })
}

struct Thread {
    name: String,
    member: MemberId,
    group: Group,
    commands: mpsc::Receiver<Command>,
    reports: mpsc::Sender<Report>,
    pulse: Arc<Heartbeat>,
    started: Instant,
    /// Packets that wait for Corosync.
    packets: VecDeque<Vec<u8>>,
    packets_bytes: usize,
    /// Reports that wait for room in the channel.
    outbox: VecDeque<Report>,
    outbox_bytes: usize,
    /// The node list that was reported last.
    hosts: Option<NodeList>,
    /// The time at which the daemon asked to leave.
    leaving: Option<Instant>,
    withdrawn: bool,
    /// Process ID of the Corosync that the last connection was to.
    corosync: Option<u32>,
}

/// The reason why a connection to Corosync ended.
enum DisconnectReason {
    /// The member has left, or the `front` task has ended.
    Over,
    Lost(CorosyncError),
    /// Another member uses an older protocol.
    Withdrawn,
}

/// Timers and pending work of a connection.
struct PendingWork {
    joined: bool,
    ping: Instant,
    node_list: Option<Instant>,
    /// Whether a call must be retried.
    later: bool,
    /// Whether more events may be pending.
    more: bool,
}

impl Thread {
    async fn run(mut self) {
        let mut backoff = BACKOFF_MINIMUM;
        let mut reported: Option<CorosyncError> = None;
        loop {
            let end = self.connection().await;
            self.heed_reset();
            self.packets.clear();
            self.packets_bytes = 0;
            let pause = match end {
                DisconnectReason::Over => {
                    // Flush the remaining reports, if they still have a receiver.
                    while let Some(report) = self.outbox.pop_front() {
                        if self.reports.send(report).await.is_err() {
                            break;
                        }
                    }
                    return;
                }
                DisconnectReason::Withdrawn => {
                    self.group.disconnected("");
                    WITHDRAWN_PAUSE
                }
                DisconnectReason::Lost(error) => {
                    let error = if error == CorosyncError::Gone { self.cause().await } else { error };
                    if self.group.has_view() {
                        (backoff, reported) = (BACKOFF_MINIMUM, None);
                    }
                    self.group.disconnected(&error.to_string());
                    let delivered = self.drain_group();
                    if !delivered && reported.as_ref() != Some(&error) {
                        self.report(Report::Delivery(Delivery::Lost { reason: error.to_string() }));
                    }
                    reported = Some(error);
                    backoff
                }
            };
            if self.leaving.is_some() || !self.rest(pause).await {
                return;
            }
            backoff = BACKOFF_MAXIMUM.min(backoff * 2);
        }
    }

    /// Determines why an established connection ended. Waits up to [`END_TIMEOUT`] for Corosync to exit.
    async fn cause(&self) -> CorosyncError {
        let begin = Instant::now();
        loop {
            if let Some(cause) = ending(self.corosync) {
                return cause;
            }
            if begin.elapsed() >= END_TIMEOUT {
                return CorosyncError::Gone;
            }
            self.pulse.beat();
            sleep(END_INTERVAL).await;
        }
    }

    /// Waits for `pause`, and drops commands meanwhile, since there is no view. Returns false if the daemon leaves or the `front`
    /// task has ended.
    async fn rest(&mut self, pause: Duration) -> bool {
        let end = Instant::now() + pause;
        loop {
            self.pulse.beat();
            let wake = end.min(Instant::now() + PULSE_INTERVAL);
            tokio::select! {
                () = sleep_until(wake) => {
                    if Instant::now() >= end {
                        return true;
                    }
                }
                command = self.commands.recv() => match command {
                    None | Some(Command::Leave) => return false,
                    Some(_) => {}
                },
                permit = self.reports.reserve(), if !self.outbox.is_empty() => if permit.is_err() {
                    return false;
                },
            }
            self.pour();
        }
    }

    /// Connects to Corosync, and runs until the connection ends.
    async fn connection(&mut self) -> DisconnectReason {
        let mut handles = match Handles::open(&self.name, self.member.host) {
            Ok(handles) => handles,
            Err(error) => return DisconnectReason::Lost(error),
        };
        self.corosync = corosync_process();
        self.group.connected(corosync_run());
        self.pulse.set_silence_limit(handles.silence_limit());
        match handles.node_list() {
            Ok(list) => self.report_hosts(list),
            Err(error) => return DisconnectReason::Lost(error),
        }
        let now = Instant::now();
        let mut duties = PendingWork { joined: false, ping: now, node_list: None, later: false, more: false };
        loop {
            match self.turn(&mut handles, &mut duties) {
                Ok(None) => {}
                Ok(Some(end)) => return end,
                Err(error) => return DisconnectReason::Lost(error),
            }
            if let Err(end) = self.wait(&handles, &mut duties).await {
                return end;
            }
        }
    }

    /// Handles all pending events, timers and packets.
    fn turn(
        &mut self,
        handles: &mut Handles,
        duties: &mut PendingWork,
    ) -> Result<Option<DisconnectReason>, CorosyncError> {
        self.pulse.beat();
        self.heed_reset();
        let (events, more) = handles.dispatch(self.outbox_bytes < OUTBOX_BYTES_MAXIMUM)?;
        duties.more = more;
        for event in events {
            self.event(event, duties);
        }
        let now = self.now();
        if self.group.poll_timeout().is_some_and(|due| due <= now.monotonic_ms) {
            self.group.handle_timeout(now);
        }
        self.drain_group();
        if self.withdrawn {
            self.withdrawn = false;
            handles.leave()?;
            return Ok(Some(DisconnectReason::Withdrawn));
        }
        let instant = Instant::now();
        if duties.node_list.is_some_and(|due| due <= instant) {
            duties.node_list = None;
            match handles.node_list() {
                Ok(list) => self.report_hosts(list),
                Err(error) => tracing::warn!("the changed node list cannot be read: {error}"),
            }
        }
        if duties.ping <= instant {
            handles.ping()?;
            if let Err(error) = handles.follow_suspended_device() {
                tracing::warn!("the quorum device's votes will be checked again: {error}");
            }
            // A reload of corosync.conf can change the limit.
            self.pulse.set_silence_limit(handles.silence_limit());
            duties.ping = instant + PING_INTERVAL;
        }
        duties.later = !self.send(handles, duties)?;
        self.leave(handles, duties)
    }

    /// Joins the group if needed, and passes queued packets to Corosync. Returns false if Corosync is busy.
    fn send(&mut self, handles: &Handles, duties: &mut PendingWork) -> Result<bool, CorosyncError> {
        if !duties.joined {
            match handles.join()? {
                SendResult::Done => duties.joined = true,
                SendResult::Later => return Ok(false),
            }
        }
        while let Some(packet) = self.packets.front() {
            match handles.cast(packet)? {
                SendResult::Done => self.packets_bytes -= packet.len(),
                SendResult::Later => return Ok(false),
            }
            self.packets.pop_front();
        }
        Ok(true)
    }

    /// Leaves the group if the daemon has asked for it. Pending data is sent first, for up to [`LEAVE_TIMEOUT`].
    fn leave(
        &mut self,
        handles: &Handles,
        duties: &mut PendingWork,
    ) -> Result<Option<DisconnectReason>, CorosyncError> {
        let Some(since) = self.leaving else { return Ok(None) };
        let waits = !self.packets.is_empty() || self.group.holds_data();
        if waits && since.elapsed() < LEAVE_TIMEOUT {
            return Ok(None);
        }
        match handles.leave()? {
            SendResult::Done => Ok(Some(DisconnectReason::Over)),
            SendResult::Later if since.elapsed() < LEAVE_TIMEOUT => {
                duties.later = true;
                Ok(None)
            }
            SendResult::Later => Ok(Some(DisconnectReason::Over)),
        }
    }

    /// Waits for the next event, command or timer.
    async fn wait(&mut self, handles: &Handles, duties: &mut PendingWork) -> Result<(), DisconnectReason> {
        let now = Instant::now();
        let mut wake = now + PULSE_INTERVAL;
        if duties.more && self.outbox_bytes < OUTBOX_BYTES_MAXIMUM {
            wake = now;
        } else if duties.later {
            wake = now + LATER;
        }
        wake = duties.node_list.map_or(wake, |due| wake.min(due)).min(duties.ping);
        if let Some(due_ms) = self.group.poll_timeout() {
            wake = wake.min(self.started + Duration::from_millis(due_ms));
        }
        let room =
            self.packets_bytes + self.group.held_bytes() < QUEUE_BYTES_MAXIMUM && self.leaving.is_none();
        let mut command = None;
        tokio::select! {
            () = handles.wait() => {}
            () = sleep_until(wake) => {}
            order = self.commands.recv(), if room => match order {
                Some(order) => command = Some(order),
                None => return Err(DisconnectReason::Over),
            },
            permit = self.reports.reserve(), if !self.outbox.is_empty() => if permit.is_err() {
                return Err(DisconnectReason::Over);
            },
            () = self.reports.closed() => return Err(DisconnectReason::Over),
        }
        if let Some(command) = command {
            self.command(handles, command);
        }
        self.pour();
        Ok(())
    }

    /// Moves reports from the outbox to the channel until that is full.
    fn pour(&mut self) {
        while let Some(report) = self.outbox.pop_front() {
            let bytes = size(&report);
            match self.reports.try_send(report) {
                Ok(()) => self.outbox_bytes -= bytes,
                Err(mpsc::error::TrySendError::Full(report) | mpsc::error::TrySendError::Closed(report)) => {
                    self.outbox.push_front(report);
                    return;
                }
            }
        }
    }

    fn command(&mut self, handles: &Handles, command: Command) {
        match command {
            Command::Multicast(message) => {
                let now = self.now();
                self.group.handle(now, Input::Send(message));
            }
            Command::ProceedWithout(hosts) => {
                if let Err(error) = handles.proceed_without(&hosts) {
                    tracing::error!("the wait for absent hosts cannot be ended: {error}");
                }
            }
            Command::Leave => self.leaving = Some(Instant::now()),
        }
    }

    fn event(&mut self, event: Event, duties: &mut PendingWork) {
        let input = match event {
            Event::Processes { processes, ring_follows } => Input::Processes { processes, ring_follows },
            Event::Ring { id, hosts } => Input::Ring { id, hosts },
            Event::Message { from, bytes } => Input::Packet { from, bytes },
            Event::RingMembers { ring, hosts, left } => Input::Hosts { ring, hosts, left },
            Event::Quorum { ring, quorate } => Input::Quorum { ring, quorate },
            Event::NodeListChanged => {
                duties.node_list = Some(Instant::now() + NODE_LIST_QUIET);
                return;
            }
            Event::ShutdownAsked => return,
        };
        let now = self.now();
        self.group.handle(now, input);
    }

    /// Handles the group's outputs. Returns true if one of them reports the loss of the view.
    fn drain_group(&mut self) -> bool {
        let mut lost = false;
        while let Some(output) = self.group.poll_output() {
            match output {
                Output::Cast(packet) => {
                    self.packets_bytes += packet.len();
                    self.packets.push_back(packet);
                }
                Output::Deliver(delivery) => {
                    lost |= matches!(delivery, Delivery::Lost { .. });
                    self.report(Report::Delivery(delivery));
                }
                Output::Withdraw => self.withdrawn = true,
            }
        }
        lost
    }

    fn report(&mut self, report: Report) {
        self.outbox_bytes += size(&report);
        self.outbox.push_back(report);
    }

    fn report_hosts(&mut self, list: NodeList) {
        if self.hosts.as_ref() != Some(&list) {
            self.hosts = Some(list.clone());
            self.report(Report::ConfiguredHosts(list));
        }
    }

    /// Handles a requested reset. The daemon already knows that the view is lost, so the view and all queued deliveries are
    /// dropped.
    fn heed_reset(&mut self) {
        if self.pulse.was_reset() {
            tracing::warn!("the bus engine restarts");
            self.outbox.retain(|report| matches!(report, Report::ConfiguredHosts(_)));
            self.outbox_bytes = 0;
            let now = self.now();
            self.group.handle(now, Input::Reset);
            self.report(Report::Reset);
        }
    }

    fn now(&self) -> Now {
        let wall = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let monotonic = self.started.elapsed();
        Now {
            monotonic_ms: u64::try_from(monotonic.as_millis()).unwrap_or(u64::MAX),
            wall_ms: u64::try_from(wall.as_millis()).unwrap_or(u64::MAX),
        }
    }
}

/// Returns the bytes that a report counts against [`OUTBOX_BYTES_MAXIMUM`].
fn size(report: &Report) -> usize {
    match report {
        Report::Delivery(Delivery::Message { bytes, .. }) => bytes.len() + 64,
        Report::Delivery(_) => 64,
        Report::ConfiguredHosts(_) | Report::Reset => 0,
    }
}
