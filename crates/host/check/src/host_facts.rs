//! The facts that a host reports about itself, for cluster-wide checks.

use hafen_peer::request::facts::HostFacts;
use hafen_system::{Host, clock};

use crate::facts;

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
pub fn gather(host: &Host) -> HostFacts {
    HostFacts {
        name: host.name.clone(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        wall_ms: clock::wall_ms(),
        addresses: host.addresses.clone(),
        ring_members: host.services.ring_members().unwrap_or_default(),
        quorate: host.services.quorate().unwrap_or_default(),
        lacks_device_vote: lacks_device_vote(host),
        check: facts::gather(host),
    }
}
