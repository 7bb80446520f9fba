//! Test network of `hafen lab`: the hub, which is the seeded sequencer behind a Unix socket, and the bus engine `local` that
//! connects a daemon to it.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a shell")]

pub mod control;
mod local;
pub mod ring_agent;
pub mod server;
pub mod wire;

use std::path::PathBuf;

use hafen_bus::Bus;
use hafen_protocol::MemberId;

/// Joins the group at the hub's socket, in a task of the current tokio runtime. If the connection is lost, the bus delivers
/// `Delivery::Lost` and retries for ever.
pub fn open_bus(socket: PathBuf, member: MemberId) -> Bus {
    Bus::spawn(|transmissions, deliveries| {
        local::LocalEngine::new(socket, member, transmissions, deliveries).run()
    })
}
