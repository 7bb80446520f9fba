//! Reads this host's history of load, and stores the copy of another host's samples.

use std::path::{Path, PathBuf};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::time::Duration;

use hafen_client::{SOCKET_PATH, SOCKET_VARIABLE};
use hafen_load_history::{CopyLoad, History, LoadReply, ReadLoad};

use crate::methods::SessionState;

/// A session that has brought copies ends after this time without one. A host that loses power never closes its connection, and
/// each such session would keep one of the daemon's slots for ever.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);

fn history() -> History {
    let socket = std::env::var_os(SOCKET_VARIABLE).map_or_else(|| SOCKET_PATH.into(), PathBuf::from);
    History::of_daemon(socket.parent().unwrap_or(Path::new("")))
}

pub(crate) fn read(call: ReadLoad) -> Result<LoadReply, String> {
    Ok(history().read(&call))
}

pub(crate) fn copy(state: &mut SessionState, CopyLoad { host, samples }: CopyLoad) -> Result<(), String> {
    if state.idle_timer.as_ref().is_none_or(|timer| timer.send(()).is_err()) {
        state.idle_timer =
            Some(start_idle_timer().map_err(|error| format!("cannot start a thread: {error}"))?);
        crate::load::name_process();
    }
    history().record(&host, &samples).map_err(|error| format!("cannot store the copy: {error}"))
}

/// Ends the process unless a message arrives within each [`IDLE_TIMEOUT`].
fn start_idle_timer() -> std::io::Result<Sender<()>> {
    let (sender, receiver) = channel();
    std::thread::Builder::new().spawn(move || {
        let error = std::iter::repeat_with(|| receiver.recv_timeout(IDLE_TIMEOUT)).find_map(Result::err);
        if error == Some(RecvTimeoutError::Timeout) {
            std::process::exit(0);
        }
    })?;
    Ok(sender)
}
