//! Prints what a command is waiting for, if the wait takes more than a moment.

use std::io::{self, Write};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError, Sender, TryRecvError};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::Duration;

/// Delay before the first message, and interval of updates.
const MOMENT: Duration = Duration::from_secs(2);

static TELLS: AtomicBool = AtomicBool::new(false);

/// Turns the messages on standard error on or off for this process. Daemons and full-screen programs have them off.
pub fn report_waits(tells: bool) {
    TELLS.store(tells, Ordering::Relaxed);
}

/// Reports a wait until it is dropped.
#[derive(Debug)]
pub struct Waiting {
    text: Arc<Mutex<String>>,
    /// Dropping this ends the thread.
    _end: Option<Sender<()>>,
}

impl Waiting {
    /// `what` completes the message "Waiting for".
    pub fn new(what: impl Into<String>) -> Self {
        let text = Arc::new(Mutex::new(what.into()));
        let present = Arc::clone(&text);
        let end = tell(move || present.lock().unwrap_or_else(PoisonError::into_inner).clone());
        Self { text, _end: end }
    }

    /// Like [`Waiting::new`], but calls `what` for the text before each message.
    pub(crate) fn asking(what: impl FnMut() -> String + Send + 'static) -> Self {
        Self { text: Arc::default(), _end: tell(what) }
    }

    /// Changes the text.
    pub fn is_for(&self, what: impl Into<String>) {
        *self.text.lock().unwrap_or_else(PoisonError::into_inner) = what.into();
    }
}

fn tell(mut what: impl FnMut() -> String + Send + 'static) -> Option<Sender<()>> {
    if !TELLS.load(Ordering::Relaxed) {
        return None;
    }
    let (end, ended) = mpsc::channel();
    // If the thread cannot be started, only the messages are missing.
    let _ = thread::Builder::new().name("waiting".to_owned()).spawn(move || {
        let mut printed = String::new();
        while ended.recv_timeout(MOMENT) == Err(RecvTimeoutError::Timeout) {
            let text = what();
            let goes_on = ended.try_recv() == Err(TryRecvError::Empty) && TELLS.load(Ordering::Relaxed);
            if goes_on && text != printed && !text.is_empty() {
                let _ = writeln!(io::stderr(), "Waiting for {text} ...");
                printed = text;
            }
        }
    });
    Some(end)
}
