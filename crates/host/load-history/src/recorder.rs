//! Records a host's samples. One thread writes to the disk and another to the network, so sampling waits for neither.

use std::io;
use std::path::PathBuf;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::thread;
use std::time::{Duration, Instant};

use hafen_operations::Failure;
use hafen_operations::load::HostSession;

use crate::calls::CopyLoad;
use crate::history::History;
use crate::rates::Reading;
use crate::series::SeriesId;

const FLUSH_INTERVAL: Duration = Duration::from_secs(300);
/// Limit of the copies that wait to be sent. Further ones are dropped.
const QUEUED_COPIES_MAXIMUM: usize = 3;
/// The pause after a host has not taken the first copy of a session, and the one after it has turned out to be of an older release.
const RETRY_PAUSE: Duration = Duration::from_secs(30);
const UNSUPPORTED_PAUSE: Duration = Duration::from_secs(600);

/// Orders the other hosts as the holders of `host`'s copy: by name, beginning after it. The first one that is a member gets the copy.
pub fn copy_holders<'a>(host: &str, hosts: impl IntoIterator<Item = &'a str>) -> Vec<&'a str> {
    let mut others: Vec<&str> = hosts.into_iter().filter(|other| *other != host).collect();
    others.sort_by_key(|other| (*other < host, *other));
    others
}

/// Records readings. Its threads end when it is dropped.
pub struct Recorder {
    history: History,
    host: String,
    before: Option<Reading>,
    /// Each copy with the host that gets it.
    copies: SyncSender<(String, CopyLoad)>,
    _keeps_flushing: SyncSender<()>,
    trouble: Trouble,
}

impl Recorder {
    /// Starts the threads. `socket` is that of this host's daemon.
    pub fn start(history: History, socket: PathBuf, host: String) -> io::Result<Self> {
        let ((copies, queue), (keeps_flushing, dropped)) =
            (sync_channel(QUEUED_COPIES_MAXIMUM), sync_channel(0));
        let flushed = history.clone();
        thread::Builder::new().name("load history".to_owned()).spawn(move || flush(&flushed, &dropped))?;
        thread::Builder::new().name("load copy".to_owned()).spawn(move || {
            let mut copier = Copier::default();
            for (holder, copy) in queue {
                let open = |holder: &str| HostSession::open(&socket, holder);
                copier.send(holder, Instant::now(), open, |session| session.ask(&copy));
            }
        })?;
        Ok(Self {
            history,
            host,
            before: None,
            copies,
            _keeps_flushing: keeps_flushing,
            trouble: Trouble::default(),
        })
    }

    /// Records the time since the last reading, and queues a copy for `holder`.
    pub fn record(&mut self, reading: Reading, holder: Option<String>) {
        let before = self.before.take();
        let mut samples = before.map(|before| reading.samples_since(&before, &self.host)).unwrap_or_default();
        self.before = Some(reading);
        if samples.is_empty() {
            return;
        }
        let recorded = self.history.prepare().and_then(|()| self.history.record(&self.host, &samples));
        self.trouble.log("record the load", recorded);
        // Every host records the cluster's series itself.
        let cluster = SeriesId::of_cluster();
        samples.retain(|sample| sample.series != cluster);
        if let Some(holder) = holder {
            let _ = self.copies.try_send((holder, CopyLoad { host: self.host.clone(), samples }));
        }
    }
}

/// Flushes at once, for the journals of an earlier daemon, and then at intervals.
fn flush(history: &History, dropped: &Receiver<()>) {
    let mut trouble = Trouble::default();
    loop {
        trouble.log("store the history of the load", history.prepare().and_then(|()| history.flush()));
        if dropped.recv_timeout(FLUSH_INTERVAL) != Err(RecvTimeoutError::Timeout) {
            return;
        }
    }
}

/// Logs only the first of several errors in a row.
#[derive(Default)]
struct Trouble(bool);

impl Trouble {
    fn log(&mut self, what: &str, result: io::Result<()>) {
        let was_failing = std::mem::replace(&mut self.0, result.is_err());
        if let (Err(error), false) = (result, was_failing) {
            tracing::warn!("cannot {what}: {error}");
        }
    }
}

/// Keeps the session with the holder of the copy.
pub(crate) struct Copier<S> {
    holder: String,
    session: Option<S>,
    paused_until: Option<Instant>,
}

impl<S> Default for Copier<S> {
    fn default() -> Self {
        Self { holder: String::new(), session: None, paused_until: None }
    }
}

impl<S> Copier<S> {
    /// Sends one copy. After a failure it is dropped: the measuring host still has those samples.
    pub(crate) fn send(
        &mut self,
        holder: String,
        now: Instant,
        open: impl FnOnce(&str) -> Result<S, Failure>,
        ask: impl Fn(&mut S) -> Result<(), Failure>,
    ) {
        if holder != self.holder {
            *self = Self { holder, ..Self::default() };
        }
        // The session also ends when the holder's daemon restarts.
        self.session.take_if(|session| ask(session).is_err());
        if self.session.is_some() || self.paused_until.is_some_and(|until| now < until) {
            return;
        }
        match open(&self.holder).and_then(|mut session| ask(&mut session).map(|()| session)) {
            Ok(session) => self.session = Some(session),
            Err(error) => {
                tracing::debug!("cannot copy the load to {}: {error}", self.holder);
                let is_older = matches!(error, Failure::Unsupported { .. });
                self.paused_until = Some(now + if is_older { UNSUPPORTED_PAUSE } else { RETRY_PAUSE });
            }
        }
    }
}
