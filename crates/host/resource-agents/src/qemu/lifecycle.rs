//! The actions `start`, `stop` and `monitor` of `ocf:hafen:qemu`.

use std::path::PathBuf;
use std::process::Child;
use std::time::Duration;

use hafen_hypervisor::outcome::{AgentError, OcfCode};
use hafen_hypervisor::power::shutdown;
use hafen_hypervisor::qemu::instance::{Instance, InstanceStatus, StateFile, has_ended};
use hafen_hypervisor::qmp::{Qmp, QmpError};
use hafen_sys::{Deadline, ProcessIdentity};
use hafen_vm_config::PauseReason;
use hafen_vm_definition::{Disk, VmDefinition};
use serde_json::Value;

use super::command::StartMode;
use super::launch::Launch;
use super::migration::{self, MigrationOutcome};
use super::parameters::Parameters;
use crate::operation::OperationMeta;
use crate::{absence, accel, cluster, image_locks, lost_locks, shared_disks};

/// Upper bound of a monitor's default timeout for QEMU.
const QMP_LIMIT: Duration = Duration::from_secs(20);
/// Timeout for QEMU's replies in a stop, after which the stop uses force.
const STOP_QMP_LIMIT: Duration = Duration::from_secs(5);
/// Interval at which the power button is pressed again, since a guest that is still booting misses it.
const POWER_BUTTON_INTERVAL: Duration = Duration::from_secs(2);
/// Timeout for QEMU to quit.
const QUIT_LIMIT: Duration = Duration::from_secs(3);

/// The meaning of a QMP run state for the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum VmState {
    /// The VM runs here.
    Running,
    /// QEMU exists, but does not have the VM yet, or not any more. The text is the reason.
    NotHere(&'static str),
    /// The VM has been migrated away, or nearly so: see [`migration::settle`].
    SentAway,
    /// The VM is here, but does not run. The text describes its state.
    Broken(&'static str),
}

/// Interprets a run state. `incoming` is true if this copy must not run: it is still arriving, or is a paused foreign copy.
pub(crate) fn vm_state(run_state: &str, incoming: bool) -> VmState {
    match run_state {
        _ if incoming => VmState::NotHere("this copy is still arriving, or was paused as a second copy"),
        // `finish-migrate` is the short pause at the end of a live migration. `suspended` is a guest that has put itself to
        // sleep.
        "running" | "save-vm" | "restore-vm" | "debug" | "colo" | "suspended" | "finish-migrate" => {
            VmState::Running
        }
        "inmigrate" => VmState::NotHere("QEMU waits for a guest to arrive by live migration"),
        "shutdown" => VmState::NotHere("the guest has shut down"),
        "postmigrate" => VmState::SentAway,
        "paused" => VmState::Broken("paused"),
        "prelaunch" => VmState::Broken("not started yet"),
        "internal-error" => VmState::Broken("stopped by an internal error of QEMU or KVM"),
        "io-error" => VmState::Broken("stopped because a disk failed or is full"),
        "guest-panicked" => VmState::Broken("panicked"),
        "watchdog" => VmState::Broken("stopped by its watchdog device"),
        _ => VmState::Broken("in a run state that this agent does not know"),
    }
}

fn unreachable(process: ProcessIdentity, error: &QmpError) -> AgentError {
    AgentError::generic(format!("QEMU (process {}) runs but does not answer: {error}", process.pid))
}

/// Reports whether the VM runs here.
pub(crate) fn monitor(parameters: &Parameters, operation: &OperationMeta) -> Result<OcfCode, AgentError> {
    let limit = parameters.qmp_timeout.unwrap_or_else(|| operation.two_thirds().min(QMP_LIMIT));
    let deadline = Deadline::after(limit.max(Duration::from_millis(100)));
    let instance = parameters.instance();
    match instance.probe(&instance.monitor_socket(), deadline)? {
        InstanceStatus::Absent => Ok(std::env::var("OCF_RESOURCE_INSTANCE")
            .map_or(OcfCode::NotRunning, |resource| {
                absence::monitor_result(&resource, || shutdown::of_qemu(&instance))
            })),
        InstanceStatus::Unreachable(process, error) => Err(unreachable(process, &error)),
        InstanceStatus::Seen(process, run_state, mut qmp) => {
            match vm_state(&run_state, instance.must_not_run(&run_state)) {
                // A restart would lose the unwritten data, and the storage would still be full. So resume the VM: QEMU pauses it
                // again until there is space.
                VmState::Broken(_) if run_state == "io-error" && lacks_only_space(&mut qmp, deadline) => {
                    note_pause(&instance, PauseReason::IoError);
                    let _ = qmp.execute("cont", Value::Null, deadline);
                    Err(AgentError::new(
                        OcfCode::Degraded,
                        "the VM is paused because its storage is full. It continues when there is space",
                    ))
                }
                VmState::Broken(_) if run_state == "paused" => {
                    note_pause(&instance, PauseReason::User);
                    Ok(OcfCode::Success)
                }
                VmState::Running => {
                    instance.remove_note(StateFile::Pause)?;
                    // A foreign copy that runs again is adopted.
                    instance.remove_note(StateFile::Foreign)?;
                    if let Ok(resource) = std::env::var("OCF_RESOURCE_INSTANCE") {
                        lost_locks::check(&resource, process.pid, deadline)?;
                    }
                    Ok(OcfCode::Success)
                }
                VmState::NotHere(why) => {
                    eprintln!("INFO: {}: {why}", parameters.name);
                    Ok(OcfCode::NotRunning)
                }
                VmState::SentAway => settle_sent_away(parameters, &instance, deadline),
                VmState::Broken(why) => {
                    Err(AgentError::generic(format!("the guest is {why} (QEMU calls it '{run_state}')")))
                }
            }
        }
    }
}

/// Records the reason of a pause. The note serves only the status, so a full disk must not fail the monitor.
fn note_pause(instance: &Instance, pause: PauseReason) {
    if let Err(error) = instance.write_note(StateFile::Pause, &pause) {
        eprintln!("WARNING: {error}");
    }
}

fn lacks_only_space(qmp: &mut Qmp, deadline: Deadline) -> bool {
    let disks = qmp.execute("query-block", Value::Null, deadline).unwrap_or_default();
    let has = |status: &str| disks.as_array().into_iter().flatten().any(|disk| disk["io-status"] == status);
    has("nospace") && !has("failed")
}

/// Resolves a VM in `postmigrate`. Either its migration is just ending, or the agent that sent it died before it learned the
/// result.
fn settle_sent_away(
    parameters: &Parameters,
    instance: &Instance,
    deadline: Deadline,
) -> Result<OcfCode, AgentError> {
    let _lock = instance.lock(deadline)?;
    match instance.probe(&instance.control_socket(), deadline)? {
        InstanceStatus::Absent => Ok(OcfCode::NotRunning),
        InstanceStatus::Unreachable(process, error) => Err(unreachable(process, &error)),
        InstanceStatus::Seen(_, run_state, _) if run_state == "running" => Ok(OcfCode::Success),
        InstanceStatus::Seen(process, _, mut qmp) => {
            match migration::settle(parameters, instance, process, &mut qmp, deadline)? {
                MigrationOutcome::RunsHere => Ok(OcfCode::Success),
                MigrationOutcome::RunsThere => Ok(OcfCode::NotRunning),
            }
        }
    }
}

/// Starts the VM unless it is running, and returns when QEMU runs it.
pub(crate) fn start(parameters: &Parameters, operation: &OperationMeta) -> Result<OcfCode, AgentError> {
    parameters.check_files()?;
    let deadline = Deadline::after(operation.own_limit());
    let instance = parameters.instance();
    let _lock = instance.lock(deadline)?;
    match instance.probe(&instance.control_socket(), deadline)? {
        InstanceStatus::Absent => {}
        InstanceStatus::Unreachable(process, error) => return Err(unreachable(process, &error)),
        InstanceStatus::Seen(process, run_state, mut qmp) => {
            if start_over(parameters, &instance, (process, &run_state, &mut qmp), deadline)? {
                return Ok(OcfCode::Success);
            }
        }
    }
    instance.clean()?;
    let disk = |file: &PathBuf| Disk {
        format: parameters.disk_format.clone(),
        ..Disk::raw("", &file.to_string_lossy())
    };
    let disks: Vec<_> = parameters.disks.iter().map(disk).collect();
    shared_disks::refuse_disks_in_use(&disks, deadline)?;
    let mut plain = VmDefinition::default();
    plain.disks.clone_from(&disks);
    cluster::refuse_stale_disks(&parameters.name, &plain, false)?;
    // The VM is about to run here, so the receiver must not report to an earlier sender that it never did.
    instance.remove_note(StateFile::Arrival)?;
    let accel = accel::choose(parameters)?;
    let launch = Launch { parameters: parameters.clone(), accel };
    image_locks::when_unlocked(operation, deadline, || {
        await_running(&instance, launch.start(&instance, StartMode::Boot)?, deadline)
    })?;
    Ok(OcfCode::Success)
}

/// Handles a start that finds an existing QEMU. Returns true if the VM runs in it, and false if that QEMU was killed.
fn start_over(
    parameters: &Parameters,
    instance: &Instance,
    (process, run_state, qmp): (ProcessIdentity, &str, &mut Qmp),
    deadline: Deadline,
) -> Result<bool, AgentError> {
    match vm_state(run_state, instance.must_not_run(run_state)) {
        VmState::Running => Ok(true),
        VmState::NotHere(_) => instance.kill(process).map(|()| false),
        VmState::SentAway => match migration::settle(parameters, instance, process, qmp, deadline)? {
            MigrationOutcome::RunsHere => Ok(true),
            MigrationOutcome::RunsThere => {
                Err(AgentError::generic(format!("{} runs where it was sent to", parameters.name)))
            }
        },
        VmState::Broken(_) if ["paused", "prelaunch"].contains(&run_state) => {
            let resumed = qmp.execute("cont", Value::Null, deadline);
            resumed.map_err(|error| AgentError::generic(format!("cannot resume the guest: {error}")))?;
            Ok(true)
        }
        VmState::Broken(why) => {
            Err(AgentError::generic(format!("the guest is {why}: it needs a stop first")))
        }
    }
}

/// Waits until QEMU runs the VM. Kills QEMU if that fails.
fn await_running(instance: &Instance, mut child: Child, deadline: Deadline) -> Result<(), AgentError> {
    let mut last = String::from("no reply yet");
    let running = deadline.poll(|| {
        if let Ok(Some(status)) = child.try_wait() {
            return Some(Err(AgentError::generic(format!("QEMU ended ({status}): {}", instance.log_tail()))));
        }
        match Qmp::connect(&instance.control_socket(), deadline).and_then(|mut qmp| qmp.run_state(deadline)) {
            Ok(run_state) if run_state == "running" => Some(Ok(())),
            Ok(run_state) => {
                last = format!("the guest is in the run state '{run_state}'");
                None
            }
            Err(error) => {
                last = error.to_string();
                None
            }
        }
    });
    let failed = match running {
        Some(Ok(())) => return Ok(()),
        Some(Err(error)) => error,
        None => AgentError::generic(format!("QEMU did not run the guest in time: {last}")),
    };
    // A failed start leaves nothing behind. The kill fails if QEMU has already exited.
    let _ = child.kill();
    let _ = child.wait();
    instance.clean()?;
    Err(failed)
}

/// Stops the VM: first with the power button, then by force.
pub(crate) fn stop(parameters: &Parameters, operation: &OperationMeta) -> Result<OcfCode, AgentError> {
    let deadline = Deadline::after(operation.own_limit());
    let instance = parameters.instance();
    let _lock = instance.lock(deadline)?;
    let probe_limit = deadline.at_most(STOP_QMP_LIMIT);
    let process = match instance.probe(&instance.control_socket(), probe_limit)? {
        InstanceStatus::Absent => {
            instance.clean()?;
            return Ok(OcfCode::Success);
        }
        InstanceStatus::Unreachable(process, error) => {
            eprintln!("WARNING: {}; it is ended by force", unreachable(process, &error));
            process
        }
        InstanceStatus::Seen(process, run_state, mut qmp) => {
            if vm_state(&run_state, instance.must_not_run(&run_state)) == VmState::Running {
                let limit = parameters.shutdown_timeout.unwrap_or_else(|| operation.two_thirds());
                press_power_button(&mut qmp, process, deadline.at_most(operation.shutdown_wait(limit)));
            }
            // QEMU may exit before it replies. The next call checks for that.
            let _ = qmp.execute("quit", Value::Null, deadline.at_most(QUIT_LIMIT));
            has_ended(process, deadline.at_most(QUIT_LIMIT));
            process
        }
    };
    instance.kill(process)?;
    Ok(OcfCode::Success)
}

/// Presses the power button until the guest has shut down and QEMU has exited, or the deadline passes.
fn press_power_button(qmp: &mut Qmp, process: ProcessIdentity, deadline: Deadline) {
    while !deadline.has_passed() {
        if qmp.execute("system_powerdown", Value::Null, deadline.at_most(STOP_QMP_LIMIT)).is_err() {
            // QEMU has exited or does not answer. The caller then uses force.
            return;
        }
        if has_ended(process, deadline.at_most(POWER_BUTTON_INTERVAL)) {
            return;
        }
    }
    eprintln!("WARNING: the guest did not end after the power button; it is ended by force");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_waits_for_a_guest_is_not_running() {
        for run_state in ["inmigrate", "paused", "running"] {
            assert!(matches!(vm_state(run_state, true), VmState::NotHere(_)), "{run_state}");
        }
        assert!(matches!(vm_state("inmigrate", false), VmState::NotHere(_)));
        assert_eq!(vm_state("running", false), VmState::Running);
        assert_eq!(vm_state("postmigrate", false), VmState::SentAway);
    }

    #[test]
    fn a_guest_that_does_not_run_is_an_error_that_says_why() {
        let states =
            ["paused", "internal-error", "io-error", "guest-panicked", "watchdog", "brand-new-state"];
        let mut reasons = std::collections::BTreeSet::new();
        for run_state in states {
            let VmState::Broken(why) = vm_state(run_state, false) else { panic!("{run_state} is an error") };
            reasons.insert(why);
        }
        assert_eq!(reasons.len(), states.len(), "each has its own reason");
    }
}
