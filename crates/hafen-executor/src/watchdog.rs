//! The watchdog: armed before anything starts, fed while the daemon allows it, and left armed by an executor that dies.
//!
//! A thread of its own speaks to the device, because a device, or the socket that stands for one, may hang. [`Feeding`] decides, and
//! is pure; [`Keeper`] is the thread's handle; [`Watchdog`] is what it speaks to.

use std::io;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

mod device;
mod keeper;
mod memory;
mod socket;

pub use hafen_engine::watchdog::{Done, Feeding, IDLE_TIMEOUT_MS, Order, Refusal, Wish};
pub(crate) use keeper::Keeper;
pub(crate) use memory::{Left, Memory};

/// Which watchdog a host has.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum WatchdogConfig {
    /// The kernel's device.
    Device(PathBuf),
    /// A socket of a power switch, with the host's name there (in labs).
    Socket(PathBuf, String),
}

/// What became of stopping a watchdog.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Disarmed {
    /// The host may live on without feeding it.
    Stopped,
    /// It cannot be stopped before the host is off. Its timeout in milliseconds, if it is known.
    GoesOn(Option<u64>),
}

/// Something that resets the host when it is not fed.
pub trait Watchdog: Send {
    /// Starts it, or sets another timeout. Gives the timeout in force in milliseconds, if it is known: it may be longer than wanted.
    ///
    /// # Errors
    /// Where it does not run. Whatever runs has to be fed.
    fn arm(&mut self, wish: Wish) -> io::Result<Option<u64>>;
    /// Its time begins anew.
    fn feed(&mut self) -> io::Result<()>;
    /// Stops it, where that is possible.
    fn disarm(&mut self) -> io::Result<Disarmed>;
}

impl WatchdogConfig {
    /// The watchdog itself; nothing is opened yet.
    pub fn watchdog(&self) -> Box<dyn Watchdog> {
        match self {
            Self::Device(path) => Box::new(device::Device::at(path.clone())),
            Self::Socket(path, host) => Box::new(socket::Socket::at(path.clone(), host.clone())),
        }
    }
}
