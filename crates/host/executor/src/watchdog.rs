//! The watchdog: armed before anything starts, fed while the daemon allows it, and left armed by an executor that dies. With
//! watchdog fencing, the other hosts take over this host's resources after a timeout, which is safe only if the host was reset by
//! then.
//!
//! A separate thread drives the device, because a device, or the socket that replaces it, may hang. The pure [`WatchdogFeeder`] decides,
//! [`Keeper`] is the thread's handle, and [`Watchdog`] is the device's interface.

use std::io;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

mod device;
mod keeper;
mod memory;
mod reset;
mod socket;

pub use hafen_executor_core::watchdog::{
    IDLE_TIMEOUT_MS, ReportLifetime, StartRefusal, TimeoutSpec, WatchdogCommand, WatchdogFeeder,
    WatchdogOutcome,
};
pub(crate) use keeper::Keeper;
pub(crate) use memory::{Memory, SavedWatchdog};
pub(crate) use reset::{Note, NoteWriter};
pub use reset::{Reset, ResetCause, last_reset, record_reset};

/// The watchdog that a host uses.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum WatchdogConfig {
    /// The kernel's device.
    Device(PathBuf),
    /// The socket of a power switch, and the host's name there.
    Socket(PathBuf, String),
}

/// The state of a host's watchdog, as its executor reports it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WatchdogState {
    /// The executor's process.
    pub pid: u32,
    pub watchdog: Option<WatchdogConfig>,
    /// Whether the watchdog resets the host once the daemon no longer allows feeding it.
    pub armed: bool,
    /// The effective timeout, if the watchdog runs or was tried, and its driver reports one.
    pub timeout_ms: Option<u64>,
    /// The error of the last call to the watchdog.
    pub failure: Option<String>,
}

/// The result of disarming a watchdog.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DisarmOutcome {
    /// The watchdog has stopped, and needs no more feeding.
    Stopped,
    /// The watchdog cannot be stopped until the host is off. It runs with this timeout in milliseconds, if known.
    GoesOn(Option<u64>),
}

/// A device that resets the host when it is not fed.
pub trait Watchdog: Send {
    /// Starts the watchdog, or changes its timeout. Returns the effective timeout in milliseconds, if known. It may be longer
    /// than requested.
    ///
    /// # Errors
    /// The watchdog does not run. An unsuitable timeout is no error, because a running watchdog has to be fed.
    fn arm(&mut self, spec: TimeoutSpec) -> io::Result<Option<u64>>;
    /// Restarts the watchdog's timer.
    fn feed(&mut self) -> io::Result<()>;
    /// Stops the watchdog, if that is possible.
    fn disarm(&mut self) -> io::Result<DisarmOutcome>;
}

impl WatchdogConfig {
    /// Creates the watchdog's handle, without opening anything.
    pub fn watchdog(&self) -> Box<dyn Watchdog> {
        match self {
            Self::Device(path) => Box::new(device::Device::at(path.clone())),
            Self::Socket(path, host) => Box::new(socket::Socket::at(path.clone(), host.clone())),
        }
    }
}
