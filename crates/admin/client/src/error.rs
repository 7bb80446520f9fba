//! The errors of a client's requests.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use hafen_api::{ErrorCode, Failure};

/// An error of a request. Its message gives the cause, the location and the next step.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// The client cannot connect to the socket.
    #[error("no daemon answers at {path}: {source}. {}", connect_hint(source))]
    Connect { path: PathBuf, source: io::Error },
    /// The connection broke, so the request's outcome is unknown.
    #[error(
        "the connection to the daemon at {path} broke: {source}. The daemon may have ended; whether the request was carried out is \
         not known: look with `hafen status`, then ask again"
    )]
    Broken { path: PathBuf, source: io::Error },
    #[error(
        "the daemon at {path} did not answer within {} s. It may be waiting for quorum or for other hosts: look with \
         `hafen status` and `hafen events`, or allow more time with --timeout",
        .after.as_secs_f32()
    )]
    TimedOut { path: PathBuf, after: Duration },
    /// The reply cannot be parsed or is unexpected, probably because the versions differ.
    #[error(
        "the daemon at {path} answered what this program does not understand ({what}). Use a program of the daemon's version"
    )]
    Nonsense {
        path: PathBuf,
        /// The parse error, or the beginning of the reply.
        what: String,
    },
    /// The daemon refused the request, or failed to carry it out.
    #[error("{}{}{}", .0.message, if .0.hint.is_empty() { "" } else { ". " }, .0.hint)]
    Refused(Failure),
}

impl ClientError {
    /// Returns a stable error code for programs. For a refusal, it is the daemon's code.
    pub fn kind(&self) -> ErrorCode {
        match self {
            Self::Connect { .. } => ErrorCode::NoDaemon,
            Self::Broken { .. } => ErrorCode::UnknownOutcome,
            Self::TimedOut { .. } => ErrorCode::Timeout,
            Self::Nonsense { .. } => ErrorCode::Version,
            Self::Refused(failure) => failure.kind.clone(),
        }
    }
}

fn connect_hint(error: &io::Error) -> &'static str {
    match error.kind() {
        io::ErrorKind::NotFound => {
            "Start it (`hafen daemon`, or a lab with `hafen lab up`), or name a lab's host with --host"
        }
        io::ErrorKind::PermissionDenied => "Only root may talk to it: try again as root or with sudo",
        io::ErrorKind::ConnectionRefused => {
            "If it is being restarted, try again in a few seconds. If it was stopped, run `systemctl start hafen`"
        }
        _ => "Check that it runs, and read its log",
    }
}
