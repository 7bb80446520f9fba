//! Shell: the client of the daemon's socket. It has requests, the event stream, and errors that give the cause and the next step.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a shell")]

mod connection;
mod error;
mod fencing;
mod waiting;

use std::time::Duration;

pub use connection::{CTIME, Client, EventStream, Hangup, written_now};
pub use error::ClientError;
pub use waiting::{Waiting, report_waits};

/// Default path of the daemon's socket.
pub const SOCKET_PATH: &str = "/run/hafen/daemon.sock";
/// Environment variable that overrides [`SOCKET_PATH`].
pub const SOCKET_VARIABLE: &str = "HAFEN_SOCKET";
/// How long a program on the daemon's host waits for a reply.
pub const REPLY_TIMEOUT: Duration = Duration::from_secs(10);
/// Like [`REPLY_TIMEOUT`], for a program that can go on without the daemon.
pub const SHORT_REPLY_TIMEOUT: Duration = Duration::from_secs(5);
/// Size limit of a protocol line (64 MiB). A CIB with 4,000 resources takes a tenth of that.
pub const LINE_BYTES_MAXIMUM: u64 = 64 << 20;
