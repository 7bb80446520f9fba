//! Finds and pauses a QEMU that was started outside the cluster, by calling the agent directly.

use hafen_sys::{Deadline, ProcessIdentity};
use hafen_vm_config::WatchedVm;
use serde_json::Value;

use super::STATE_DIR;
use super::instance::{Instance, StateFile};
use crate::qmp::{Qmp, QmpError};

/// Returns a VM's instance and process, if it has a process on this host.
pub fn find(vm: &WatchedVm) -> Option<(Instance, ProcessIdentity)> {
    let folder = vm.state_dir.as_deref().unwrap_or(STATE_DIR);
    let instance = Instance::in_state_dir(folder.as_ref(), vm.name.as_ref().unwrap_or(&vm.id));
    let process = instance.recorded_process().filter(|process| process.is_running())?;
    Some((instance, process))
}

/// Whether the VM runs, and whether it is migrating.
pub fn inspect(instance: &Instance, deadline: Deadline) -> Result<(bool, bool), QmpError> {
    let mut qmp = Qmp::connect(&instance.monitor_socket(), deadline)?;
    let migration = qmp.execute("query-migrate", Value::Null, deadline)?;
    let is_idle =
        matches!(migration["status"].as_str(), None | Some("none" | "completed" | "failed" | "cancelled"));
    Ok((qmp.run_state(deadline)? == "running", !is_idle))
}

/// Pauses the VM. The note [`StateFile::Foreign`] makes later probes report this copy as not running.
pub fn pause(instance: &Instance, deadline: Deadline) -> Result<(), String> {
    let _lock = instance.lock(deadline)?;
    instance.write_note(StateFile::Foreign, &true)?;
    let qmp = Qmp::connect(&instance.control_socket(), deadline);
    qmp.and_then(|mut qmp| qmp.execute("stop", Value::Null, deadline))
        .map(drop)
        .map_err(|error| error.to_string())
}
