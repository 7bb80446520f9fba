//! The warnings about a running host's surroundings, for the daemon's status and alerts.

use hafen_system::Host;
use hafen_system::surroundings::{pacemaker_runs, port_is_free};

/// Conditions on this host that can let a resource run twice, each with its fix.
pub fn dangers(host: &Host) -> Vec<String> {
    let mut all = Vec::new();
    if pacemaker_runs(&host.paths) {
        all.push(
            "Pacemaker runs beside Hafen, and may start resources a second time. A normal stop would \
             stop them: run `hafen switch-over kill-pacemaker`"
                .to_owned(),
        );
    }
    all.extend(hafen_libvirt_setup::lease_danger(&host.paths));
    all
}

/// The warnings for a running host's status, each with its fix.
pub fn warnings(host: &Host) -> Vec<String> {
    let mut all = dangers(host);
    if let Err(error) = port_is_free(&host.paths, "tcp", host.peer_port, "hafen") {
        all.push(error.to_string());
    }
    if host.paths.users().is_some_and(|users| users.group("haclient").is_none()) {
        all.push(
            "the group haclient is missing, so only root can use the cluster. Run `dpkg-reconfigure hafen`, or add \
             the group and restart hafen"
                .to_owned(),
        );
    }
    all.into_iter().map(|text| format!("on {}, {text}", host.name)).collect()
}
