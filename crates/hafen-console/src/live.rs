//! The picture that pages are shown, kept for each user that looks: one connection to the daemon, however many pages there are. Pages are told
//! what differs; one that was away for a moment goes on where it was.

use std::collections::{HashMap, VecDeque};
use std::error::Error;
use std::sync::mpsc::{self, RecvTimeoutError, SyncSender};
use std::sync::{Arc, Mutex, Weak};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use axum::body::Bytes;
use hafen_client::{Client, ClientError, Hangup};
use hafen_operations::{Cluster, Failure};
use hafen_protocol::client::{Event, Request};
use serde::Serialize;
use serde_json::{Map, Value, json};
use tokio::sync::broadcast;

use crate::hour::Hour;
use crate::past::is_told;
use crate::view::View;
use crate::worker::Worker;
use crate::{Connect, locked};

/// How often pages hear that they are still told everything.
const PULSE_INTERVAL: Duration = Duration::from_secs(1);
/// The picture is looked at anew after so long, also where no event asks for it: for processors and memory.
const LOOK_INTERVAL: Duration = Duration::from_secs(10);
/// Events come in bursts: what belongs together is told together.
const GATHER: Duration = Duration::from_millis(15);
/// After a look the daemon has rest for so many times as long: a large cluster is not kept busy by being looked at.
const REST_FACTOR: u32 = 4;
/// A daemon that does not answer within this counts as gone.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
const RECONNECT_INTERVAL: Duration = Duration::from_millis(500);
/// A picture that nobody looks at is given up after so long.
const UNWATCHED_MAXIMUM: Duration = Duration::from_secs(60);
/// So many changes a page may have missed, and so many bytes of them are kept.
const RECENT_MAXIMUM: usize = 256;
const RECENT_BYTES_MAXIMUM: usize = 2 << 20;
/// A page that is so far behind begins anew.
const BEHIND_MAXIMUM: usize = 512;
/// So many events are remembered.
const EVENTS_MAXIMUM: usize = 2_000;
/// How often it is noted how busy machines are.
const MINUTE: Duration = Duration::from_secs(60);
/// Boards with more machines show no curves: nobody is sent them.
const CURVES_MAXIMUM: usize = 80;
/// What is told entry by entry.
const BY_NAME: [&str; 3] = ["hosts", "machines", "resources"];

/// The pictures of all users.
pub(crate) struct Live {
    connect: Connect,
    worker: Worker,
    feeds: Arc<Feeds>,
    hour: Arc<Mutex<Hour>>,
}

type Feeds = Mutex<HashMap<String, Arc<Feed>>>;

/// What one user sees.
pub(crate) struct Feed {
    state: Mutex<State>,
    pages: broadcast::Sender<Bytes>,
    hour: Arc<Mutex<Hour>>,
}

struct State {
    /// Counts changes from the time on at which this picture was begun: no other picture has the same numbers.
    sequence: u64,
    /// The picture as JSON, which takes far less memory than its tree. Empty before the first one.
    picture: Bytes,
    /// The machines that pages draw curves of.
    curves: Vec<String>,
    recent: VecDeque<(u64, Bytes)>,
    /// When the daemon answered last.
    heard_ms: u64,
    /// Why there is no picture of now.
    failure: Option<String>,
    /// The watcher has given it up.
    is_over: bool,
}

pub(crate) fn now_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}

/// A message of a stream of events.
fn frame(kind: &str, sequence: Option<u64>, data: &impl Serialize) -> Bytes {
    let data = serde_json::to_string(data).unwrap_or_default();
    let id = sequence.map(|sequence| format!("id: {sequence}\n")).unwrap_or_default();
    format!("{id}event: {kind}\ndata: {data}\n\n").into()
}

impl Default for State {
    fn default() -> Self {
        Self {
            sequence: now_ms(),
            picture: Bytes::new(),
            curves: Vec::new(),
            recent: VecDeque::new(),
            heard_ms: 0,
            failure: None,
            is_over: false,
        }
    }
}

impl Live {
    pub(crate) fn new(connect: Connect) -> Self {
        let (feeds, hour) = (Arc::<Feeds>::default(), Arc::default());
        let (own, noted, told) = (Arc::clone(&connect), Arc::clone(&hour), Arc::downgrade(&feeds));
        std::thread::spawn(move || {
            while note_minute(&own, &noted, &told) {
                // Hosts tell of their machines some seconds after they have begun.
                std::thread::sleep(if locked(&noted).is_blank() { LOOK_INTERVAL } else { MINUTE });
            }
        });
        Self { connect, worker: Worker::start(), feeds, hour }
    }

    /// The picture of a user, which is kept from now on.
    pub(crate) fn of(&self, user: &str) -> Arc<Feed> {
        let mut feeds = locked(&self.feeds);
        feeds.retain(|_, feed| !locked(&feed.state).is_over);
        let feed = feeds.entry(user.to_owned()).or_insert_with(|| {
            let (pages, hour) = (broadcast::channel(BEHIND_MAXIMUM).0, Arc::clone(&self.hour));
            let feed = Arc::new(Feed { state: Mutex::default(), pages, hour });
            let (watched, connect, user) = (Arc::clone(&feed), Arc::clone(&self.connect), user.to_owned());
            let watcher = Watcher::new(watched, connect, self.worker.clone(), user);
            std::thread::spawn(move || watcher.run());
            feed
        });
        Arc::clone(feed)
    }
}

/// Notes how busy machines are, also while nobody looks. False once there is no server any more.
fn note_minute(connect: &Connect, hour: &Mutex<Hour>, feeds: &Weak<Feeds>) -> bool {
    let status = connect(ANSWER_TIMEOUT).and_then(|mut client| client.status()).ok();
    let machines = status.as_ref().map(|status| {
        let machines = status.resources.iter().filter(|report| report.virtual_machine);
        machines.map(|report| (report.id.as_str(), report.cpu_percent))
    });
    locked(hour).pass(machines);
    let Some(feeds) = feeds.upgrade() else { return false };
    locked(&feeds).values().for_each(|feed| feed.tell_minute());
    true
}

impl Feed {
    /// What a page is told first, and what it is told from then on. `after` is the last change that it knows.
    pub(crate) fn join(&self, after: Option<u64>) -> (Vec<Bytes>, broadcast::Receiver<Bytes>) {
        let state = locked(&self.state);
        let missed = after.and_then(|after| state.since(after));
        let first =
            missed.unwrap_or_else(|| if state.picture.is_empty() { Vec::new() } else { state.whole() });
        let hour = state.curves().and_then(|names| self.whole_hour(names));
        (first.into_iter().chain(hour).chain([state.pulse()]).collect(), self.pages.subscribe())
    }

    /// How busy machines were, up to now.
    fn whole_hour(&self, names: &[String]) -> Option<Bytes> {
        let all = locked(&self.hour).all(names.iter());
        (!all.is_empty()).then(|| frame("hour", None, &all))
    }

    fn tell_minute(&self) {
        let state = locked(&self.state);
        if let Some(names) = state.curves() {
            let _ = self.pages.send(frame("minute", None, &locked(&self.hour).last(names.iter())));
        }
    }

    /// The picture as it is; nothing before the first one.
    pub(crate) fn picture(&self) -> Option<Bytes> {
        let state = locked(&self.state);
        (!state.picture.is_empty() && state.failure.is_none()).then(|| state.picture.clone())
    }

    /// Takes a new picture, and tells pages what differs.
    fn show(&self, picture: Map<String, Value>) {
        let mut state = locked(&self.state);
        let difference = difference(&serde_json::from_slice(&state.picture).unwrap_or_default(), &picture);
        let is_first = state.picture.is_empty();
        if difference.is_empty() {
            return;
        }
        state.sequence += 1;
        let machines =
            picture.get("machines").and_then(Value::as_object).filter(|all| all.len() <= CURVES_MAXIMUM);
        state.curves = machines.into_iter().flat_map(Map::keys).cloned().collect();
        state.picture = Value::Object(picture).to_string().into();
        let sequence = state.sequence;
        let told = if is_first {
            state.whole().concat().into()
        } else {
            frame("change", Some(sequence), &difference)
        };
        state.recent.push_back((sequence, told.clone()));
        while state.recent.len() > RECENT_MAXIMUM || state.recent_bytes() > RECENT_BYTES_MAXIMUM {
            state.recent.pop_front();
        }
        // Nobody may be there.
        let _ = self.pages.send(told);
        if let Some(hour) = state.curves().filter(|_| is_first).and_then(|names| self.whole_hour(names)) {
            let _ = self.pages.send(hour);
        }
    }

    fn pulse(&self, failure: Option<String>) {
        let mut state = locked(&self.state);
        if failure.is_none() {
            state.heard_ms = now_ms();
        }
        state.failure = failure;
        let _ = self.pages.send(state.pulse());
    }
}

impl State {
    /// The event with the whole picture, in pieces: all pages share the large one.
    fn whole(&self) -> Vec<Bytes> {
        let head = format!("id: {}\nevent: picture\ndata: ", self.sequence);
        vec![head.into(), self.picture.clone(), Bytes::from_static(b"\n\n")]
    }

    fn curves(&self) -> Option<&[String]> {
        (!self.curves.is_empty()).then_some(&self.curves)
    }

    fn recent_bytes(&self) -> usize {
        self.recent.iter().map(|(_, told)| told.len()).sum()
    }

    /// What came after a change; nothing where that is not known any more.
    fn since(&self, after: u64) -> Option<Vec<Bytes>> {
        let oldest = self.recent.front()?.0;
        let is_known = after.saturating_add(1) >= oldest && after <= self.sequence;
        let later = self.recent.iter().filter(|(sequence, _)| *sequence > after);
        is_known.then(|| later.map(|(_, told)| told.clone()).collect())
    }

    fn pulse(&self) -> Bytes {
        frame(
            "pulse",
            None,
            &json!({ "now_ms": now_ms(), "heard_ms": self.heard_ms, "failure": self.failure }),
        )
    }
}

/// What has to be said to make the one picture the other; `null` for what is gone.
fn difference(before: &Map<String, Value>, after: &Map<String, Value>) -> Map<String, Value> {
    let mut told = Map::new();
    for (name, new) in after {
        match (before.get(name), new) {
            (Some(old), new) if old == new => {}
            (Some(Value::Object(old)), Value::Object(new)) if BY_NAME.contains(&name.as_str()) => {
                let changed = new.iter().filter(|(key, value)| old.get(*key) != Some(value));
                let gone = old.keys().filter(|key| !new.contains_key(*key));
                let entries = changed.map(|(key, value)| (key.clone(), value.clone()));
                let entries = entries.chain(gone.map(|key| (key.clone(), Value::Null)));
                told.insert(name.clone(), Value::Object(entries.collect()));
            }
            _ => drop(told.insert(name.clone(), new.clone())),
        }
    }
    told
}

/// Keeps a picture up to date, on a thread of its own.
#[derive(Clone)]
struct Watcher {
    feed: Arc<Feed>,
    connect: Connect,
    worker: Worker,
    user: String,
    events: VecDeque<Arc<Event>>,
    watched_at: Instant,
}

impl Watcher {
    fn new(feed: Arc<Feed>, connect: Connect, worker: Worker, user: String) -> Self {
        Self { feed, connect, worker, user, events: VecDeque::new(), watched_at: Instant::now() }
    }

    fn client(&self) -> Result<Client, ClientError> {
        let mut client = (self.connect)(ANSWER_TIMEOUT)?;
        client.act_as(&self.user);
        Ok(client)
    }

    fn run(mut self) {
        loop {
            if let Err(error) = self.watch() {
                self.feed.pulse(Some(error.to_string()));
            }
            if self.is_unwatched() {
                break;
            }
            std::thread::sleep(RECONNECT_INTERVAL);
        }
        locked(&self.feed.state).is_over = true;
    }

    fn is_unwatched(&mut self) -> bool {
        if self.feed.pages.receiver_count() > 0 {
            self.watched_at = Instant::now();
        }
        self.watched_at.elapsed() >= UNWATCHED_MAXIMUM
    }

    /// Looks as long as the connection holds and somebody is there.
    fn watch(&mut self) -> Result<(), Box<dyn Error>> {
        let mut cluster = Cluster::of_daemon(self.client()?);
        let (sender, news) = mpsc::sync_channel(EVENTS_MAXIMUM);
        let _followed = self.follow(sender)?;
        let mut looked_at: Option<Instant> = None;
        let mut not_before = Instant::now() + GATHER;
        let mut is_due = true;
        let mut interval = LOOK_INTERVAL;
        loop {
            let pause =
                if is_due { not_before.saturating_duration_since(Instant::now()) } else { PULSE_INTERVAL };
            let is_new = match news.recv_timeout(pause.min(PULSE_INTERVAL)) {
                Ok(event) => {
                    let mut is_new = self.remember(event);
                    std::thread::sleep(GATHER);
                    while let Ok(event) = news.try_recv() {
                        is_new |= self.remember(event);
                    }
                    is_new
                }
                Err(RecvTimeoutError::Timeout) => false,
                // Who may not read events is shown the rest, by polling.
                Err(RecvTimeoutError::Disconnected) => {
                    std::thread::sleep(PULSE_INTERVAL);
                    cluster.running()?.request(Request::WhoAmI)?;
                    true
                }
            };
            is_due |= is_new || looked_at.is_none_or(|at| at.elapsed() >= interval);
            if is_due && Instant::now() >= not_before {
                let began = Instant::now();
                interval = self.look()?;
                (looked_at, is_due) = (Some(Instant::now()), false);
                not_before = Instant::now() + began.elapsed() * REST_FACTOR;
            } else {
                cluster.running()?.request(Request::WhoAmI)?;
            }
            self.feed.pulse(None);
            if self.is_unwatched() {
                return Ok(());
            }
        }
    }

    /// Renews the picture. How long it holds if no event comes.
    fn look(&self) -> Result<Duration, Box<dyn Error>> {
        let own = self.clone();
        let looked = self.worker.run(move || {
            let (picture, cib) = Cluster::of_daemon(own.client()?).look()?;
            let view = View::of(&picture, &cib, own.events.iter().map(Arc::as_ref), &moment);
            // A countdown has no events.
            let interval = picture.status.stops_in_seconds.map_or(LOOK_INTERVAL, |_| PULSE_INTERVAL);
            drop((picture, cib));
            if let Ok(Value::Object(view)) = serde_json::to_value(view) {
                own.feed.show(view);
            }
            Ok::<_, Failure>(interval)
        });
        Ok(looked.ok_or("the console has failed")??)
    }

    /// Whether an event may change what pages show.
    fn remember(&mut self, event: Event) -> bool {
        let is_routine = event.kind == "result" && !is_told(&event);
        if is_told(&event) {
            if self.events.len() >= EVENTS_MAXIMUM {
                self.events.pop_front();
            }
            self.events.push_back(Arc::new(event));
        }
        !is_routine
    }

    /// Has a thread of its own wait for events, until what is given back is dropped.
    fn follow(&self, sender: SyncSender<Event>) -> Result<Hangup, Failure> {
        let after = self.events.back().map(|event| event.number);
        let events = self.client()?.events(after, true)?;
        let hangup = events.hangup()?;
        std::thread::spawn(move || {
            for event in events.map_while(Result::ok) {
                if sender.send(event).is_err() {
                    return;
                }
            }
        });
        Ok(hangup)
    }
}

/// A time as pages write it: they make it that of the reader.
pub(crate) fn moment(wall_ms: u64) -> String {
    format!("@{wall_ms}")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn map(value: Value) -> Map<String, Value> {
        match value {
            Value::Object(map) => map,
            other => panic!("{other}"),
        }
    }

    fn feed() -> Feed {
        Feed { state: Mutex::default(), pages: broadcast::channel(8).0, hour: Arc::default() }
    }

    fn text(bytes: &Bytes) -> String {
        String::from_utf8(bytes.to_vec()).expect("text")
    }

    #[test]
    fn pages_are_told_what_differs() {
        let one = map(json!({ "machines": { "a": 1, "b": 1 }, "about": { "x": 1, "y": 1 } }));
        let two = map(json!({ "machines": { "a": 1, "c": 1 }, "about": { "x": 2, "y": 1 } }));
        let told = map(json!({ "machines": { "b": null, "c": 1 }, "about": { "x": 2, "y": 1 } }));
        assert_eq!(difference(&one, &two), told);
        assert!(difference(&two, &two).is_empty());
    }

    #[test]
    fn a_page_goes_on_where_it_was() {
        let feed = feed();
        assert_eq!(feed.join(None).0.len(), 1, "there is only a pulse before the first picture");
        let first = locked(&feed.state).sequence;
        for number in 1..=4 {
            feed.show(map(json!({ "machines": { "a": number } })));
        }
        let id = format!("id: {}\n", first + 4);
        let (told, mut later) = feed.join(Some(first + 3));
        assert!(text(&told[0]).starts_with(&(id.clone() + "event: change\n")) && told.len() == 2, "{told:?}");
        let (told, _) = feed.join(None);
        assert!(text(&told[0]).starts_with(&(id + "event: picture\n")), "{told:?}");
        // From another picture.
        let (told, _) = feed.join(Some(9));
        assert!(text(&told[0]).contains("event: picture"), "{told:?}");
        feed.show(map(json!({ "machines": { "a": 4 } })));
        feed.show(map(json!({ "machines": {} })));
        assert!(text(&later.try_recv().expect("told")).contains(r#"{"machines":{"a":null}}"#));
        for number in 0..RECENT_MAXIMUM {
            feed.show(map(json!({ "machines": { "a": number } })));
        }
        assert_eq!(locked(&feed.state).recent.len(), RECENT_MAXIMUM);
        let (told, _) = feed.join(Some(first + 1));
        assert!(text(&told[0]).contains("event: picture"), "that is too long ago");
        feed.show(map(json!({ "machines": { "a": "x".repeat(RECENT_BYTES_MAXIMUM) } })));
        assert!(locked(&feed.state).recent.is_empty(), "that is too much to keep");
    }
}
