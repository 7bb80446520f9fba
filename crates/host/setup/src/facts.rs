//! The facts that a host reports about itself, for cluster-wide checks.

use serde::{Deserialize, Serialize};

use crate::check::CheckFacts;
use crate::clock;
use crate::host::Host;
use crate::network::InterfaceAddress;

/// Facts of one host. New fields must have defaults, so that different releases can exchange them.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Facts {
    pub name: String,
    /// Version of Hafen.
    pub version: String,
    /// The host's clock, in milliseconds since the Unix epoch.
    pub wall_ms: u64,
    pub addresses: Vec<InterfaceAddress>,
    /// Node IDs of the hosts that its Corosync sees.
    pub ring_members: Vec<u32>,
    /// Whether its Corosync has quorum. `None` if Corosync does not respond.
    pub quorate: Option<bool>,
    /// Whether a quorum device is configured and does not vote for this host.
    #[serde(default)]
    pub lacks_device_vote: bool,
    /// Further facts for `hafen check`.
    pub check: CheckFacts,
}

/// The problem and the hint for [`lacks_device_vote`].
pub const NO_DEVICE_VOTE: (&str, &str) = (
    "the quorum device does not vote for this host, so stopping or losing a host can cost quorum and stop all resources",
    "Check corosync-qnetd on the device's machine, corosync-qdevice here, and the network between them",
);

/// Whether a quorum device is configured and does not vote for this host.
#[must_use]
pub fn lacks_device_vote(host: &Host) -> bool {
    host.corosync_conf().is_ok_and(|conf| conf.has_quorum_device())
        && host.services.quorum_device_votes() == Some(false)
}

/// Gathers this host's facts. Those that cannot be determined stay empty.
pub fn gather(host: &Host) -> Facts {
    Facts {
        name: host.name.clone(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        wall_ms: clock::wall_ms(),
        addresses: host.addresses.clone(),
        ring_members: host.services.ring_members().unwrap_or_default(),
        quorate: host.services.quorate().unwrap_or_default(),
        lacks_device_vote: lacks_device_vote(host),
        check: CheckFacts::gather(host),
    }
}
