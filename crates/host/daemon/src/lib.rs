//! Shell: a host's daemon. One event loop feeds inputs to one `Node` and executes its outputs.
//!
//! The node and the dispatcher make the decisions. The main modules are `shell` (the loop), `storage` (ordered disk writes),
//! `executor` (the link to the process that runs agents), `clients` (the socket), `log` (events and saved scheduler inputs),
//! `bus` (opening the bus), `memory` (state that survives a daemon restart but not a reboot) and `config`.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a shell")]

mod alerts;
mod backups;
pub mod bundles;
mod bus;
mod chain_watch;
mod changes;
mod clients;
mod clock;
mod config;
mod consoles;
mod copies;
mod dangers;
mod error;
mod executor;
mod fallback_links;
mod guest_watch;
mod image_watch;
mod log;
mod membership_watch;
mod memory;
mod metrics;
mod notify;
#[cfg(feature = "corosync")]
mod peer;
mod private;
mod probes;
#[cfg(test)]
mod released;
pub mod remote;
mod rotated_log;
mod shell;
mod site;
mod storage;
mod switch_over;
mod task_store;
mod times;
mod users;
mod vm_watch;

pub use bus::InjectedNetwork;
pub use config::{BusConfig, DaemonConfig, HostEntry, WatchdogSettings};
pub use error::DaemonError;
pub use hafen_system::host::BOOT_ID_VARIABLE;
pub use shell::run;
