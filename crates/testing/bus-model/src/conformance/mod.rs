//! Conformance tests for every bus implementation: scripts that drive a cluster, and named checks of all deliveries.
//!
//! An implementation's own tests implement [`Cluster`] and run [`SCRIPTS`] and [`storm`]. Nothing here panics: a violation is an
//! error that names the check.

mod harness;
mod history;
mod scripts;

use std::collections::BTreeSet;

use hafen_protocol::view::{Delivery, HostId, MemberId, Transmission};

pub use harness::Harness;
pub use history::{History, check};
pub use scripts::{SCRIPTS, Script, storm};

/// The number of hosts that the scripts use, numbered from 1. A cluster under test has exactly these, all off at first, and needs
/// a majority for quorum.
pub const HOSTS: u32 = 3;

/// The interface through which the tests drive a bus implementation.
pub trait Cluster {
    /// Boots a host: it takes part in rings, without a daemon yet.
    fn host_up(&mut self, host: HostId);
    /// Cuts a host's power: its daemon ends with it.
    fn host_down(&mut self, host: HostId);
    /// Starts a daemon on a host that is up.
    fn join(&mut self, member: MemberId);
    /// Kills a daemon.
    fn kill(&mut self, member: MemberId);
    /// Makes a daemon send a transmission.
    fn transmit(&mut self, from: MemberId, transmission: Transmission);
    /// Partitions the network: only hosts in the same part reach each other.
    fn partition(&mut self, parts: &[BTreeSet<HostId>]);
    /// Heals all links.
    fn heal(&mut self);
    /// Advances time by at most `milliseconds`, and returns the deliveries in that time, in order for each member.
    fn advance(&mut self, milliseconds: u64) -> Vec<(MemberId, Delivery)>;
    /// Whether a stream message arrives in exactly the view in which the test saw its sender. Only an implementation that is
    /// driven without concurrency can guarantee that.
    fn exact_streams(&self) -> bool;
}
