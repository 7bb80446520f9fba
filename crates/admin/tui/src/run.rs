//! The shell around the screen: the terminal, a thread that polls the cluster, a thread that follows events, and signals.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::thread;
use std::time::{Duration, Instant};

use hafen_api::Event;
use hafen_operations::{ClusterSnapshot, OfferedAction};
use ratatui::crossterm::event::{self, Event as Input};
use tokio::signal::unix::{SignalKind, signal};

use crate::feed::{Events, Feed};
use crate::screen::{Screen, ScreenReply, ScreenRequest};
use crate::{ViewSettings, draw};

/// Time to wait for a key before checking for messages.
const TICK: Duration = Duration::from_millis(100);
/// Minimum time between redraws for new data, because the connection may be slow. A key press redraws at once.
const FRAME_INTERVAL: Duration = Duration::from_millis(300);
/// Minimum time between two snapshots, however many events arrive.
const LOOK_INTERVAL_MINIMUM: Duration = Duration::from_millis(400);
/// Time between attempts to reach a daemon.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// Time after a signal until the process exits even if the screen has not closed. Reading from a vanished terminal never ends.
const EXIT_TIMEOUT: Duration = Duration::from_secs(2);
/// Limit of the messages handled before checking for keys again.
const MESSAGES_MAXIMUM: usize = 2000;

/// A message from a background thread to the UI loop.
enum Message {
    Seen(Box<ClusterSnapshot>),
    Lost(String),
    /// The event stream restarts from its beginning.
    EventsBegin,
    Happened(Box<Event>),
    Answered(ScreenReply),
}

/// A command for the polling thread.
enum PollCommand {
    Ask(ScreenRequest),
    /// An event arrived, so take a new snapshot.
    Look,
}

/// Shows the cluster until the user quits or a signal arrives, and then restores the terminal.
///
/// # Errors
///
/// The terminal cannot be used.
pub fn run(feed: Box<dyn Feed>, view: ViewSettings, interval: Duration) -> io::Result<()> {
    let is_over = Arc::new(AtomicBool::new(false));
    let is_shown = Arc::new(AtomicBool::new(true));
    end_on_signals(Arc::clone(&is_over), Arc::clone(&is_shown))?;
    let (tell, messages) = mpsc::channel();
    let (order, orders) = mpsc::channel();
    let again = order.clone();
    let looks = Arc::new(AtomicBool::new(true));
    let alive = AliveGuard(Arc::clone(&looks));
    thread::Builder::new().name("look".to_owned()).spawn(move || {
        let _alive = alive;
        Poller { feed, interval, tell, order: again, follows: Arc::default() }.run(&orders);
    })?;
    // This installs a panic hook, which restores the terminal before any thread's panic message is printed.
    let mut terminal = ratatui::try_init()?;
    let goes_on = || match (is_over.load(Ordering::SeqCst), looks.load(Ordering::SeqCst)) {
        (true, _) => Ok(false),
        (false, true) => Ok(true),
        (false, false) => Err(poller_ended()),
    };
    let ended = show(&mut terminal, Screen::new(view), &messages, &order, goes_on);
    is_shown.store(false, Ordering::SeqCst);
    let restored = ratatui::try_restore();
    ended.and(restored)
}

/// Clears a flag when its thread ends, also by a panic. The UI would otherwise keep drawing over the panic message.
struct AliveGuard(Arc<AtomicBool>);

impl Drop for AliveGuard {
    fn drop(&mut self) {
        self.0.store(false, Ordering::SeqCst);
    }
}

/// Makes termination signals close the screen, so that the terminal is restored.
fn end_on_signals(is_over: Arc<AtomicBool>, is_shown: Arc<AtomicBool>) -> io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let streams = {
        let _entered = runtime.enter();
        [SignalKind::terminate(), SignalKind::hangup(), SignalKind::interrupt()]
            .into_iter()
            .map(signal)
            .collect::<io::Result<Vec<_>>>()?
    };
    thread::Builder::new().name("signals".to_owned()).spawn(move || {
        runtime.block_on(async {
            let mut waiting = tokio::task::JoinSet::new();
            for mut stream in streams {
                waiting.spawn(async move { stream.recv().await });
            }
            waiting.join_next().await;
        });
        is_over.store(true, Ordering::SeqCst);
        thread::sleep(EXIT_TIMEOUT);
        if is_shown.load(Ordering::SeqCst) {
            std::process::exit(0);
        }
    })?;
    Ok(())
}

fn show(
    terminal: &mut ratatui::DefaultTerminal,
    mut screen: Screen,
    messages: &Receiver<Message>,
    order: &Sender<PollCommand>,
    goes_on: impl Fn() -> io::Result<bool>,
) -> io::Result<()> {
    let (mut at_once, mut is_stale) = (true, true);
    let mut drawn = Instant::now();
    while goes_on()? {
        if at_once || (is_stale && drawn.elapsed() >= FRAME_INTERVAL) {
            // Only the differences from the last frame are written.
            terminal.draw(|frame| draw(&screen, frame))?;
            (at_once, is_stale, drawn) = (false, false, Instant::now());
        }
        if event::poll(TICK)? {
            match event::read()? {
                Input::Key(key) => match screen.handle(key) {
                    Some(ScreenRequest::Quit) => return Ok(()),
                    Some(ask) => order.send(PollCommand::Ask(ask)).map_err(|_| poller_ended())?,
                    None => {}
                },
                Input::Resize(..) => {}
                _ => continue,
            }
            at_once = true;
        }
        for _ in 0..MESSAGES_MAXIMUM {
            match messages.try_recv() {
                Ok(message) => {
                    // The user is waiting for a reply, so draw it at once.
                    at_once |= matches!(message, Message::Answered(_));
                    is_stale |= take(&mut screen, message);
                }
                Err(mpsc::TryRecvError::Empty) => break,
                Err(mpsc::TryRecvError::Disconnected) => return Err(poller_ended()),
            }
        }
    }
    Ok(())
}

fn poller_ended() -> io::Error {
    io::Error::other("the thread that polls the cluster has ended")
}

/// Applies a message to the screen. Returns whether a redraw may be needed.
fn take(screen: &mut Screen, message: Message) -> bool {
    match message {
        Message::Seen(snapshot) => screen.show(*snapshot),
        Message::Lost(why) => screen.lose(why),
        Message::EventsBegin => screen.forget_events(),
        Message::Happened(event) => screen.happened(*event),
        Message::Answered(answer) => screen.answer(answer),
    }
    true
}

/// The polling thread. It takes snapshots periodically, after events and on request.
struct Poller {
    feed: Box<dyn Feed>,
    interval: Duration,
    tell: Sender<Message>,
    order: Sender<PollCommand>,
    /// Whether a thread follows the events.
    follows: Arc<AtomicBool>,
}

impl Poller {
    /// Polls the cluster until the screen is closed.
    fn run(mut self, orders: &Receiver<PollCommand>) {
        loop {
            let began = Instant::now();
            let seen = self.feed.snapshot();
            let pause = if seen.is_ok() { self.interval } else { RETRY_INTERVAL.min(self.interval) };
            let message = match seen {
                Ok(snapshot) => Message::Seen(Box::new(snapshot)),
                Err(why) => Message::Lost(why),
            };
            let is_there = matches!(message, Message::Seen(_));
            if self.tell.send(message).is_err() || (is_there && self.follow().is_err()) {
                return;
            }
            // Pause at least as long as the snapshot took, so that polling does not keep a large cluster busy.
            let not_before = Instant::now() + LOOK_INTERVAL_MINIMUM.max(began.elapsed());
            if self.rest(orders, not_before, Instant::now() + pause).is_err() {
                return;
            }
        }
    }

    /// Handles requests until the next snapshot is due.
    fn rest(
        &mut self,
        orders: &Receiver<PollCommand>,
        not_before: Instant,
        latest: Instant,
    ) -> Result<(), ()> {
        let mut due = latest;
        loop {
            let left = due.max(not_before).saturating_duration_since(Instant::now());
            match orders.recv_timeout(left) {
                Ok(PollCommand::Ask(ask)) => {
                    if let Some(answer) = self.answer(ask) {
                        self.tell.send(Message::Answered(answer)).map_err(drop)?;
                    }
                    due = Instant::now();
                }
                Ok(PollCommand::Look) => due = Instant::now(),
                Err(RecvTimeoutError::Timeout) => return Ok(()),
                Err(RecvTimeoutError::Disconnected) => return Err(()),
            }
        }
    }

    fn answer(&mut self, ask: ScreenRequest) -> Option<ScreenReply> {
        Some(match ask {
            ScreenRequest::Quit | ScreenRequest::Look => return None,
            ScreenRequest::Explain { resource } => {
                let text = self.feed.explain(&resource);
                ScreenReply::Explained { resource, text }
            }
            ScreenRequest::Preview(act) => {
                let lines = match &act {
                    OfferedAction::Move { resource, host } => self.feed.preview_move(resource, host),
                    OfferedAction::CleanUp { resource } => self.feed.preview_clean_up(resource),
                    OfferedAction::Acknowledge { resource } => Ok(vec![
                        format!("{resource} ran on two hosts at once. Both may have written to its disks."),
                        "Check the disks first: see `hafen alarm ack --help`.".to_owned(),
                    ]),
                    OfferedAction::ForgetFencings { host } => {
                        Ok(vec![format!("The fencing history of {host} is deleted on all hosts.")])
                    }
                };
                ScreenReply::Previewed { act, lines }
            }
            ScreenRequest::Act(act) => {
                let output = match &act {
                    OfferedAction::Move { resource, host } => self.feed.make_move(resource, host),
                    OfferedAction::CleanUp { resource } => self.feed.clean_up(resource),
                    OfferedAction::Acknowledge { resource } => self.feed.acknowledge(resource),
                    OfferedAction::ForgetFencings { host } => self.feed.forget_fencings(host),
                };
                ScreenReply::Acted { act, output }
            }
        })
    }

    /// Starts the thread that follows events, unless it is running.
    fn follow(&mut self) -> Result<(), ()> {
        if self.follows.load(Ordering::SeqCst) {
            return Ok(());
        }
        // On failure, the next poll retries.
        let Ok(events) = self.feed.events() else { return Ok(()) };
        self.tell.send(Message::EventsBegin).map_err(drop)?;
        self.follows.store(true, Ordering::SeqCst);
        let (tell, order, follows) = (self.tell.clone(), self.order.clone(), Arc::clone(&self.follows));
        let follower = thread::Builder::new().name("events".to_owned());
        let started = follower.spawn(move || {
            pass_on(events, &tell, &order);
            follows.store(false, Ordering::SeqCst);
            // The daemon may be gone. The next snapshot detects that.
            let _ = order.send(PollCommand::Look);
        });
        started.map(drop).map_err(drop)
    }
}

fn pass_on(events: Events, tell: &Sender<Message>, order: &Sender<PollCommand>) {
    for event in events {
        let Ok(event) = event else { return };
        if tell.send(Message::Happened(Box::new(event))).is_err() || order.send(PollCommand::Look).is_err() {
            return;
        }
    }
}
