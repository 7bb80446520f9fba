//! `ocf:hafen:initiator`: logs in to a SAN that the same cluster runs.

use std::fs;
use std::path::{Path, PathBuf};

use hafen_hypervisor::outcome::{AgentError, OcfCode};
use hafen_storage::inventory::quick_facts;

use super::Tools;

/// Folder with a marker file for each target for which the agent is started.
const MARKS_DIR: &str = "/run/hafen/initiators";

fn mark(iqn: &str) -> PathBuf {
    Path::new(MARKS_DIR).join(iqn)
}

/// Logs in without waiting, so that a dead path causes no delay. Errors are ignored, because iscsiadm also fails if the sessions
/// already exist.
fn log_in(tools: &Tools, iqn: &str) {
    let _ = tools.run(&format!("iscsiadm -m node -T {iqn} --login --no_wait"));
}

/// Waits until each LUN has its multipath device.
pub(super) fn start(tools: &Tools, iqn: &str) -> Result<(), AgentError> {
    tools.until(&format!("no LUN of {iqn} has a multipath device. See `hafen site check`"), || {
        let disks = quick_facts("").map(|facts| facts.disks).unwrap_or_default();
        let mut own = disks.values().filter(|disk| disk.target.as_deref() == Some(iqn)).peekable();
        let is_there = own.peek().is_some() && own.all(|disk| disk.map.is_some());
        if !is_there {
            log_in(tools, iqn);
            std::thread::sleep(std::time::Duration::from_secs(1));
        }
        is_there
    })?;
    let marked = hafen_sys::closed_folder(MARKS_DIR.as_ref()).and_then(|()| fs::write(mark(iqn), ""));
    marked.map_err(|error| AgentError::generic(format!("cannot write to {MARKS_DIR}: {error}")))
}

/// Removes only the marker file. The sessions stay, so that a host in standby keeps its paths.
pub(super) fn stop(iqn: &str) {
    let _ = fs::remove_file(mark(iqn));
}

/// Logs in again, to retry a path that was down at the start. A lost path is not a failure.
pub(super) fn monitor(tools: &Tools, iqn: &str) -> OcfCode {
    if !mark(iqn).exists() {
        return OcfCode::NotRunning;
    }
    // A timeout would stop the VMs, so a busy host needs time to answer after a slow log-in.
    log_in(&Tools(tools.0.at_most(tools.0.left() / 2)), iqn);
    OcfCode::Success
}
