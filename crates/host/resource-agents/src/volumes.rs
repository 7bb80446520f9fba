//! Activates and releases a VM's pool volumes around the actions of its agent.
//!
//! A volume must be active on one host while the VM runs, and on two during a migration, which no resource can express. So the
//! agent activates the volumes exclusively before a start, and shares them with the target before `migrate_to`. It makes them
//! exclusive again when the migration has ended, and releases them after a stop. Only a failure before the action fails it: a
//! stop that failed for hung storage would get the host fenced.

use std::path::Path;
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use hafen_hypervisor::files::definition;
use hafen_hypervisor::outcome::AgentError;
use hafen_hypervisor::{backup, device_lock};
use hafen_protocol::handover::{RecoveryStep, VmCopyState};
use hafen_storage::volumes::{self, POOLS_DIR};
use hafen_sys::Deadline;
use hafen_system::HostError;

use crate::chain;
use crate::operation::OperationMeta;

/// Timeout for changing the locks after an action. Hung storage must not make a stop fail.
const AFTERWARDS: Duration = Duration::from_secs(20);
/// The longest wait for a hot-plug that is in progress.
const HOT_PLUG_WAIT: Duration = Duration::from_secs(20);

/// Returns the volumes in a VM's definition, and those that were activated for it.
fn of(resource: &str, file_parameter: &str) -> Vec<String> {
    let variable = |name: &str| std::env::var(format!("{}{name}", crate::PARAMETER)).ok();
    let known = chain::ordered().and_then(Result::ok).or_else(|| chain::stored(resource));
    let guest = known.or_else(|| definition(variable(file_parameter)?.as_ref())).unwrap_or_default();
    let disks = guest.all_disks();
    let paths = disks.iter().map(|disk| &disk.source).chain(guest.backing_files());
    let defined: Vec<String> = paths.filter_map(|path| volumes::named(path)).collect();
    let mut all = volumes::with_noted(resource, &defined);
    // A layer that the VM has dropped may be deleted already.
    all.retain(|volume| defined.contains(volume) || Path::new("/dev").join(volume).exists());
    all
}

/// Runs an agent's action, with the volume changes before and after it. `file_parameter` is the parameter that has the path of
/// the VM's definition file.
pub(crate) fn with_volumes(
    action: &str,
    file_parameter: &str,
    act: fn(&str) -> Result<i32, AgentError>,
) -> Result<i32, AgentError> {
    let step = RecoveryStep::named(action);
    let matters = ["start", "stop", "migrate_to", "migrate_from"].contains(&action)
        || matches!(step, Some(RecoveryStep::Discard | RecoveryStep::Resume));
    if !matters {
        return act(action);
    }
    let operation = OperationMeta::from_variables(|name| std::env::var(name).ok());
    let (resource, deadline) =
        (std::env::var("OCF_RESOURCE_INSTANCE").unwrap_or_default(), Deadline::after(operation.own_limit()));
    // A backup may hold the lock, and another may begin until the agent has it. Only a migration must wait for its end.
    let end_backup = |wait| backup::interrupt_resource(&resource, deadline.at_most(wait));
    end_backup(Duration::ZERO);
    // A job's worker holds the lock until it sees the start.
    if action == "start" {
        chain::begin_start(&resource, deadline)?;
    }
    // The action goes on without the lock: a hot-plug that hangs must not keep the VM from starting or leaving.
    let _no_hot_plug = matches!(action, "start" | "migrate_to")
        .then(|| device_lock::lock(&resource, deadline.at_most(HOT_PLUG_WAIT.min(operation.timeout / 6))));
    if action == "migrate_to" {
        end_backup(operation.timeout / 6);
    }
    if !Path::new(POOLS_DIR).exists() {
        return act(action);
    }
    let before = |work: &dyn Fn(&[String]) -> Result<(), HostError>| match &of(&resource, file_parameter)[..]
    {
        [] => Ok(()),
        all => work(all).map_err(|error| AgentError::generic(format!("cannot activate its disks: {error}"))),
    };
    match (action, &operation.migrate_target) {
        ("start", _) => chain::retry_during_job(deadline, || before(&|all| volumes::own(&resource, all)))?,
        ("migrate_to", Some(target)) => before(&|all| volumes::share(&resource, all, target))?,
        _ => {}
    }
    let status = act(action)?;
    let afterwards = match (action, step, VmCopyState::of_status(status)) {
        ("stop", ..) | (_, Some(RecoveryStep::Discard), Some(VmCopyState::Absent)) => volumes::release,
        ("migrate_from", ..) | (_, Some(RecoveryStep::Resume), Some(VmCopyState::Running)) => volumes::own,
        _ => return Ok(status),
    };
    let (all, (done, outcome)) = (of(&resource, file_parameter), mpsc::channel());
    if !all.is_empty() {
        thread::spawn(move || done.send(afterwards(&resource, &all).map_err(|error| error.to_string())));
        let outcome = outcome.recv_timeout(deadline.at_most(AFTERWARDS).left());
        if let Err(why) = outcome.unwrap_or_else(|_| Err("the storage does not answer".to_owned())) {
            eprintln!("WARNING: the locks of its disks stay as they were: {why}");
        }
    }
    Ok(status)
}
