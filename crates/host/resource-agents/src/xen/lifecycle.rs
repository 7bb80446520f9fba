//! The actions `start`, `stop` and `monitor` of `ocf:hafen:xen`.

use std::time::Duration;

use hafen_hypervisor::files::definition;
use hafen_hypervisor::outcome::{AgentError, OcfCode};
use hafen_hypervisor::power::shutdown;
use hafen_hypervisor::verdicts;
use hafen_hypervisor::xen::names::parse_name;
use hafen_hypervisor::xen::notes::Note;
use hafen_hypervisor::xen::state::CopyState;
use hafen_hypervisor::xen::transfer::Transfer;
use hafen_hypervisor::xen::xl::{self, Domain, Xl};
use hafen_sys::Deadline;

use super::config::Config;
use super::parameters::Parameters;
use super::vm::{VmContext, pause};
use super::{sessions, sizing};
use crate::operation::OperationMeta;
use crate::{absence, cloud_init, cluster, guest_failure, monitor_scripts, shared_disks};

/// Interval at which the shutdown request is repeated, since a guest that is still booting misses it.
const SHUTDOWN_INTERVAL: Duration = Duration::from_secs(10);
/// The part of a stop's timeout that is reserved, at most, for destroying the domain.
const DESTROY_RESERVE: Duration = Duration::from_secs(30);

/// Checks that the VM could start on this host, and returns its configuration.
pub(super) fn validate(
    parameters: &Parameters,
    stored: Option<String>,
    xl: Xl,
) -> Result<Config, AgentError> {
    let missing = |reason: String| AgentError::new(OcfCode::NotInstalled, reason);
    let config = stored
        .map_or_else(|| Config::read(&parameters.xmfile, xl.deadline), |text| Ok(Config::stored(text)))
        .map_err(|error| missing(format!("cannot read xmfile {}: {error}", parameters.xmfile.display())))?;
    if let (None, Some(name)) = (&parameters.name, config.settings.value("name")) {
        parse_name("xmfile: name", name)?;
    }
    if xl::is_no_xen_host() {
        return Err(missing(
            "this host does not run Xen. Install it, and choose it in the boot menu".to_owned(),
        ));
    }
    Ok(config)
}

pub(super) fn start(vm: &VmContext<'_>, config: &Config, stored: Option<String>) -> Result<(), AgentError> {
    vm.abort_transfer()?;
    vm.notes.forget_migration()?;
    match vm.probe()? {
        Some((CopyState::Running, _)) => vm.notes.remove(Note::Foreign)?,
        _ => {
            let defined = stored.as_deref().map_or_else(
                || definition(&vm.parameters.xmfile),
                |text| hafen_vm_definition::VmDefinition::parse(text).ok(),
            );
            // `is_stored` is false below: only libvirt's definitions can record the user's choice between two files of a disk.
            defined.as_ref().map_or(Ok(()), |defined| {
                shared_disks::refuse_disks_in_use(&defined.disks, vm.xl.deadline)?;
                crate::vlans::make_here(defined)?;
                cluster::refuse_stale_disks(&vm.parameters.resource, defined, false)
            })?;
            let prepared =
                defined.map(|defined| cloud_init::prepare_start(&vm.parameters.resource, &defined));
            let own = prepared.transpose()?.flatten().map(|started| Config::stored(started.text));
            create(vm, own.as_ref().unwrap_or(config))?;
        }
    }
    while let Err(error) = monitor_scripts::run_for_start(&vm.parameters.monitor_scripts, vm.xl.deadline) {
        pause(vm.xl.deadline);
        if vm.xl.deadline.has_passed() {
            return Err(error);
        }
    }
    Ok(())
}

fn create(vm: &VmContext<'_>, config: &Config) -> Result<(), AgentError> {
    vm.destroy_all()?;
    // A stop needs the name if the file is gone by then.
    vm.notes.write(Note::Name, &vm.name)?;
    let file = match &config.cleaned {
        Some(content) => vm.notes.write(Note::Config, content).map(|()| vm.notes.path(Note::Config))?,
        None => vm.parameters.xmfile.clone(),
    };
    sizing::share_memory(vm, 1);
    vm.xl.run("create", &[&file.to_string_lossy(), &format!("name=\"{}\"", vm.name)])?;
    sizing::share_memory(vm, 0);
    match vm.probe_past_reboot()? {
        Some((CopyState::Running, _)) => Ok(()),
        _ => Err(vm.error("ended right after its start. See /var/log/xen and xl dmesg")),
    }
}

pub(super) fn stop(vm: &VmContext<'_>, operation: &OperationMeta) -> Result<(), AgentError> {
    let left = vm.xl.deadline.left();
    let wanted = operation.shutdown_wait(vm.parameters.shutdown_timeout.unwrap_or(operation.two_thirds()));
    let shutdown_deadline = Deadline::after(wanted.min(left - DESTROY_RESERVE.min(left / 4)));
    if let Some(transfer) = Transfer::noted(vm.notes)
        && !transfer.cut(shutdown_deadline)
    {
        transfer.kill();
    }
    let running = || {
        let (_, domain) = vm.probe().ok()?.filter(|(state, _)| *state == CopyState::Running)?;
        Some(u64::from(domain.id))
    };
    // A guest that hangs would only make the stop wait for its timeout.
    if verdicts::restart(&vm.parameters.resource, running).is_none() {
        shut_down(&VmContext { name: vm.name.clone(), xl: Xl { deadline: shutdown_deadline }, ..*vm });
    }
    vm.destroy_all()?;
    hafen_hypervisor::cloud_init::remove(&vm.parameters.resource);
    sizing::share_memory(vm, 0);
    vm.notes.forget_migration()
}

/// Repeats the shutdown request until the guest has shut down or the deadline passes.
fn shut_down(vm: &VmContext<'_>) {
    let shutdown_deadline = vm.xl.deadline;
    let interval = SHUTDOWN_INTERVAL.min(shutdown_deadline.left() / 3);
    let mut next = Deadline::after(Duration::ZERO);
    while !shutdown_deadline.has_passed() {
        match vm.probe() {
            Ok(Some((CopyState::Running, domain))) if next.has_passed() => {
                if let Err(error) = ask(vm, &domain) {
                    eprintln!("WARNING: {error}");
                }
                next = Deadline::after(interval);
            }
            Ok(Some((CopyState::Running, _))) | Err(_) => pause(shutdown_deadline),
            // `xl` is removing the domain, or writing its core dump.
            Ok(Some((CopyState::Ended, _))) if vm.watchers().is_ok_and(|all| !all.is_empty()) => {
                pause(shutdown_deadline)
            }
            Ok(_) => return,
        }
    }
    eprintln!("WARNING: {} has not shut down in time and is destroyed", vm.name);
}

fn ask(vm: &VmContext<'_>, domain: &Domain) -> Result<(), AgentError> {
    if domain.is_paused() {
        // Do not resume it for a clean shutdown: it may have been paused because it also runs elsewhere.
        return vm.xl.on(domain, "destroy", &[]);
    }
    // Only HVM guests have a power button.
    if vm.parameters.shutdown_acpi && vm.xl.on(domain, "trigger", &["power"]).is_ok() {
        return Ok(());
    }
    vm.xl.run("shutdown", &["-F", &domain.id.to_string()]).map(drop)
}

pub(super) fn monitor(vm: &VmContext<'_>, is_probe: bool) -> Result<OcfCode, AgentError> {
    match vm.probe_past_reboot()? {
        None => Ok(absence::monitor_result(&vm.parameters.resource, || shutdown::of_xl(vm.notes, &vm.name))),
        Some((CopyState::Incoming, _)) => Ok(OcfCode::NotRunning),
        Some((CopyState::Suspended, _)) => Ok(OcfCode::Success),
        Some((CopyState::Arrived, _)) => {
            Err(vm.error("is paused and has never run here: a migration or a start did not finish"))
        }
        Some((CopyState::Ended, domain)) => {
            let error = vm.error("has crashed or shut down, and Xen keeps its domain. See /var/log/xen");
            let (resource, run) = (&vm.parameters.resource, Some(domain.id.into()));
            Err(match domain.flags {
                [.., b'c' | b'w', b'-'] => {
                    guest_failure::after_halt(resource, run, &error.reason, vm.xl.deadline)
                }
                _ => error,
            })
        }
        Some((CopyState::Running, domain)) => {
            if !domain.is_paused() {
                // A foreign copy that runs again is adopted.
                vm.notes.remove(Note::Foreign)?;
            }
            vm.notes.try_write(Note::Running, &domain.id.to_string());
            if is_probe {
                sessions::leave(vm, &domain);
            }
            sizing::set_utilization(vm, &domain);
            if !domain.is_paused() {
                guest_failure::check_running(&vm.parameters.resource, || Some(domain.id.into()))?;
                monitor_scripts::run(&vm.parameters.monitor_scripts, vm.xl.deadline)?;
            }
            Ok(OcfCode::Success)
        }
    }
}
