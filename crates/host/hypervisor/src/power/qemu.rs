//! Power actions on the VMs of `ocf:hafen:qemu`.

use std::fs;

use hafen_operations::power::{ActReply, PowerAction};
use hafen_sys::{Deadline, ProcessIdentity};
use hafen_vm_config::PauseReason;
use serde_json::{Value, json};

use super::{IO_ERROR, IS_PAUSED, REBOOT_ENDS_IT, SECOND_COPY, UNFINISHED_MIGRATION};
use crate::qemu::STATE_DIR;
use crate::qemu::instance::{Instance, InstanceStatus, Outgoing, StateFile};

pub(super) fn instance(name: &str, state_dir: Option<&str>) -> Instance {
    Instance::in_state_dir(state_dir.unwrap_or(STATE_DIR).as_ref(), name)
}

/// Whether QEMU's command line makes it exit at a reboot.
fn ends_at_reboot(process: ProcessIdentity) -> bool {
    let line = fs::read(format!("/proc/{}/cmdline", process.pid)).unwrap_or_default();
    let ends = |word: &str| word.ends_with("-no-reboot") || word.contains("reboot=shutdown");
    String::from_utf8_lossy(&line).split('\0').any(ends)
}

pub(super) fn act(
    resource: &str,
    instance: &Instance,
    process: ProcessIdentity,
    action: PowerAction,
    deadline: Deadline,
) -> Result<ActReply, String> {
    if action == PowerAction::ForceOff {
        // Without the lock, which a stop holds while it waits for the guest.
        return super::force_off(resource, || super::end_process(process, deadline));
    }
    let _lock = instance.lock(deadline)?;
    let (run_state, mut qmp) = match instance.probe(&instance.control_socket(), deadline)? {
        InstanceStatus::Seen(found, run_state, qmp) if found == process => (run_state, qmp),
        InstanceStatus::Unreachable(_, error) => return Err(format!("QEMU does not answer: {error}")),
        InstanceStatus::Seen(..) | InstanceStatus::Absent => return Ok(ActReply::Gone),
    };
    let is_leaving = run_state != "running" && instance.note::<Outgoing>(StateFile::Outgoing).is_some();
    let keys = ["ctrl", "alt", "delete"].map(|key| json!({ "type": "qcode", "data": key }));
    let (command, arguments) = match (run_state.as_str(), action) {
        _ if is_leaving || instance.awaits_arrival() => return Err(UNFINISHED_MIGRATION.to_owned()),
        (state, _) if instance.must_not_run(state) => return Err(SECOND_COPY.to_owned()),
        ("io-error", _) => return Err(IO_ERROR.to_owned()),
        ("running", PowerAction::Resume) | ("paused", PowerAction::Pause) => return Ok(ActReply::Done),
        ("paused", PowerAction::Resume) => ("cont", Value::Null),
        ("paused", _) => return Err(IS_PAUSED.to_owned()),
        ("running", PowerAction::Pause) => ("stop", Value::Null),
        (_, PowerAction::Reboot | PowerAction::Reset) if ends_at_reboot(process) => {
            return Err(REBOOT_ENDS_IT.to_owned());
        }
        ("running", PowerAction::Reboot) => ("send-key", json!({ "keys": keys })),
        ("running", PowerAction::Stop) => ("system_powerdown", Value::Null),
        ("running", PowerAction::Reset) => ("system_reset", Value::Null),
        (state, _) => return Err(format!("QEMU is in the run state '{state}'")),
    };
    qmp.execute(command, arguments, deadline).map_err(|error| error.to_string())?;
    // The next monitor would do the same. This only shows the state sooner.
    let _ = match action {
        PowerAction::Pause => instance.write_note(StateFile::Pause, &PauseReason::User),
        _ => instance.remove_note(StateFile::Pause),
    };
    Ok(ActReply::Done)
}
