//! Runs work that may hang, on storage or on a busy host, so that the agent can answer before its timeout.

use std::sync::mpsc;
use std::thread;

use hafen_sys::Deadline;

/// Returns the result of `work`, or `None` at the deadline. Unfinished work ends with the agent's process.
pub(crate) fn within<T: Send + 'static>(
    deadline: Deadline,
    work: impl FnOnce() -> T + Send + 'static,
) -> Option<T> {
    let (done, outcome) = mpsc::channel();
    thread::spawn(move || done.send(work()).ok());
    outcome.recv_timeout(deadline.left()).ok()
}
