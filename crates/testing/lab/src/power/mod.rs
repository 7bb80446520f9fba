//! The power switch, which is the lab's fence device. It starts and kills hosts. It reports `off` only when no process of the
//! host is left: otherwise the cluster could recover a VM that still runs.

mod client;
mod host;
mod journal;
mod server;
mod watchdog;
mod wire;

pub use client::PowerSwitch;
pub use host::PidNamespace;
pub use journal::{PowerEvent, power_events};
pub use server::run;
pub use wire::{HostPower, PowerReply, Request};
