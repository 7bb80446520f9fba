//! The warnings about a running host's surroundings, for the daemon's status and alerts.

use hafen_operations::NewerDefinitions;
use hafen_system::Host;
use hafen_system::surroundings::{pacemaker_runs, port_is_free};

/// The file in the run folder with a line for each VM that stays paused for the switch of a disk.
pub const PAUSED_VMS: &str = "paused-vms";
/// Limit of the VMs that are reported for one cause.
const HELD_VMS_MAXIMUM: usize = 10;

/// Conditions on this host that can let a resource run twice, or that hold up a VM, each with its fix.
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
    let run_dir = host.paths.run_dir();
    let paused = std::fs::read_to_string(run_dir.join(PAUSED_VMS)).unwrap_or_default();
    all.extend(paused.lines().take(HELD_VMS_MAXIMUM).map(str::to_owned));
    let newer = NewerDefinitions::in_run_dir(&run_dir);
    all.extend(newer.vms().iter().take(HELD_VMS_MAXIMUM).map(|vm| newer.warning(vm)));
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
