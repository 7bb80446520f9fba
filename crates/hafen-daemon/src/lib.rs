//! Shell: a host's daemon. One event loop feeds one `Node` and carries out what comes out of it.
//!
//! Nothing is decided here. The parts: `shell` (the loop), `storage` (effects on the disk, in order), `executor` (the link to
//! the process that runs agents), `fencing` (fence agents of one fencing, one after the other), `clients` (the socket),
//! `log` (events and saved inputs), `bus` (its engine), `memory` (what outlives this process but not this boot), `config`.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a shell")]

mod alerts;
pub mod bundles;
mod bus;
mod changes;
mod clients;
mod clock;
mod config;
mod consoles;
mod copies;
mod dangers;
mod error;
mod executor;
mod guests;
mod log;
mod memory;
mod notify;
#[cfg(feature = "corosync")]
mod peer;
mod place;
mod private;
#[cfg(test)]
mod released;
pub mod remote;
mod shell;
mod site;
mod storage;
mod switch_over;
mod times;
mod usage;
mod users;

pub use config::{BOOT_ID_VARIABLE, BusConfig, DaemonConfig, HostEntry, WatchdogSettings};
pub use error::DaemonError;
pub use notify::deliver;
pub use shell::run;
