//! The actions `start`, `stop` and `monitor` of `ocf:hafen:libvirt`.
//!
//! libvirtd may hang and complete a request later, and a broken migration may leave a paused copy that is older than the disks.
//! So `start` destroys a leftover copy instead of resuming it, and creates the domain paused before it resumes it. `stop`
//! succeeds only when the VM is gone. Otherwise the VM could run twice, or from outdated memory.

use std::thread;
use std::time::Duration;

use hafen_health::guest::GuestFault;
use hafen_hypervisor::libvirt::client::{Client, Domain};
use hafen_hypervisor::libvirt::identity::{Definition, DomainIdentity};
use hafen_hypervisor::libvirt::state::{DomainState, Presence};
use hafen_hypervisor::libvirt::{LibvirtDriver, disks, qemu, recorded, xen};
use hafen_hypervisor::outcome::{AgentError, OcfCode};
use hafen_hypervisor::power::shutdown;
use hafen_hypervisor::{backup, firmware, verdicts};
use hafen_sys::Deadline;
use hafen_vm_definition::VmDefinition;

use super::naming;
use super::preparation::{Departure, after_leaving, before_start};
use super::settle::settle_disks;
use super::vm::{VmContext, VmStatus};
use crate::operation::stored_definition;
use crate::{absence, cluster, guest_failure, image_locks, lost_locks, monitor_scripts, shared_disks};

/// Interval at which the power button is pressed again, since a guest that is still booting misses it.
const BUTTON_INTERVAL: Duration = Duration::from_secs(5);
/// The part of a stop's timeout that is reserved for powering a small VM off.
const FORCE_RESERVE: Duration = Duration::from_secs(30);
/// Minimum rate at which the kernel frees a killed process's memory, in bytes per second.
const FREED_PER_SECOND: u64 = 4 << 30;
/// The part of a stop's timeout that is reserved, at most, for reporting a failure.
const REPORT_RESERVE: Duration = Duration::from_secs(5);
/// Time to wait for a rebooting Xen VM. libvirt reports it as off between the end of one domain and the start of the next.
const XEN_REBOOT_WAIT: Duration = Duration::from_secs(10);
/// The time that the probes get to notice the storage trouble behind an I/O error.
const PROBE_WAIT: Duration = Duration::from_secs(6);
/// The longest wait of a stop for the end of a disk's move or merge.
const PIVOT_WAIT: Duration = Duration::from_secs(3);
const SCRIPT_INTERVAL: Duration = Duration::from_secs(1);

pub(super) fn start(vm: &mut VmContext) -> Result<(), AgentError> {
    let stored = stored_definition(vm.parameters.config.as_os_str().is_empty())?;
    let is_stored = stored.is_some();
    let definition = match stored {
        Some(text) => {
            Definition::parse(text.into_bytes()).map_err(|why| AgentError::generic(why.to_string()))?
        }
        None => {
            Definition::read(&vm.parameters.config).inspect_err(|_| naming::mark_reported(&vm.parameters))?
        }
    };
    vm.identity = definition.identity;
    let mut status = vm.probe()?;
    let is_there =
        status.state == DomainState::Running || vm.is_noted && status.presence() == Presence::Owned;
    if !is_there {
        // A paused copy here may be older than its disks.
        vm.destroy(&mut status)?;
        let (mut client, _) = status.libvirt.map_err(AgentError::generic)?;
        if let Ok(defined) = VmDefinition::of_running(&definition.xml) {
            let layers = [defined.disks.clone(), defined.snapshot_layers()].concat();
            shared_disks::refuse_disks_in_use(&layers, vm.deadline)?;
            cluster::refuse_stale_disks(&vm.parameters.resource, &defined, is_stored)?;
            cluster::refuse_missing_tpm(&defined)?;
        }
        // Create it paused: a hung libvirtd may complete the call after the cluster has started the VM elsewhere.
        let xml = definition.xml;
        let domain = image_locks::when_unlocked(&vm.operation, vm.deadline, || {
            create_paused(vm, &mut client, &before_start(vm, &xml)?)
        })?;
        if let Err(why) = disks::begin_baseline(&mut client, &domain) {
            eprintln!("WARNING: cannot note the hardware of {}: {why}", domain.name);
        }
        vm.note(&domain);
        client.disable_autostart(&domain)?;
        // Clear any migration mark: the definition may have been saved during a migration.
        client.set_metadata(&domain, None)?;
        client.resume(&domain)?;
        if let Err(why) = super::boot_key::press(vm, &mut client, &domain, &xml) {
            eprintln!("WARNING: cannot press a key for the CD of {}: {why}", domain.name);
        }
    }
    loop {
        match monitor_scripts::run_for_start(&vm.parameters.monitor_scripts, vm.deadline) {
            Err(_) if vm.deadline.left() > 2 * SCRIPT_INTERVAL => thread::sleep(SCRIPT_INTERVAL),
            outcome => return outcome,
        }
    }
}

fn create_paused(vm: &VmContext, client: &mut Client, xml: &str) -> Result<Domain, AgentError> {
    let offset = qemu::log_length(&vm.identity);
    client.until(vm.deadline).create_paused(xml).map_err(|error| {
        let has_run = qemu::log_length(&vm.identity) != offset;
        let logged = has_run.then(|| qemu::start_error(&vm.identity, offset, vm.deadline)).flatten();
        AgentError::generic(logged.map_or_else(|| error.to_string(), |logged| format!("{logged} ({error})")))
    })
}

/// Returns two times before a stop's timeout: when the VM is powered off, and when the agent gives up. A failed stop fences the
/// host, so the time between them must be enough to end a process with this much memory.
fn stop_reserves(timeout: Duration, resident_bytes: u64) -> (Duration, Duration) {
    let force = FORCE_RESERVE + Duration::from_secs(resident_bytes / FREED_PER_SECOND);
    (force.min(timeout / 2), REPORT_RESERVE.min(timeout / 10))
}

pub(super) fn stop(vm: &mut VmContext) -> Result<(), AgentError> {
    let timeout = vm.operation.timeout;
    let left = vm.deadline.left() + (timeout - vm.operation.own_limit());
    let (force, report) = stop_reserves(timeout, qemu::resident_bytes(&vm.identity));
    let latest = Deadline::after(left.saturating_sub(force));
    vm.deadline = Deadline::after(left.saturating_sub(report));
    let mut status = vm.probe()?;
    // A guest that is paused for a pivot is about to resume, and can then shut down.
    if status.state == DomainState::Suspended {
        drop(hafen_hypervisor::device_lock::lock(&vm.parameters.resource, latest.at_most(PIVOT_WAIT)));
        status = vm.probe()?;
    }
    // A guest that hangs would only make the stop wait for its timeout.
    let fault = verdicts::restart(&vm.parameters.resource, || vm.run(&status));
    let is_silent = fault == Some(GuestFault::QemuSilent);
    if status.presence() == Presence::Owned && !is_silent {
        firmware::revive(&vm.identity);
        settle_disks(vm);
    }
    let shutdown_deadline =
        latest.at_most(vm.operation.shutdown_wait(vm.parameters.shutdown_timeout.unwrap_or(timeout)));
    if status.state == DomainState::Running
        && !vm.parameters.force_stop
        && fault.is_none()
        && !shut_down(vm, &mut status, shutdown_deadline)
    {
        eprintln!("WARNING: {} did not shut down; powering it off", vm.identity.name);
    }
    vm.power_off(&mut status, is_silent)?;
    after_leaving(vm, Departure::Stopped);
    Ok(())
}

/// Presses the power button until the guest has shut down. Returns whether it did so in time.
fn shut_down(vm: &VmContext, status: &mut VmStatus, shutdown_deadline: Deadline) -> bool {
    // While libvirtd holds an aborted backup job, it also reports QEMU's end late. So watch the process too.
    let is_held = backup::has_job(&vm.identity.name);
    let watched = if is_held { qemu::processes(&vm.identity).unwrap_or_default() } else { Vec::new() };
    let has_exited = || {
        !watched.is_empty()
            && watched.iter().all(|process| process.wait(Some(Duration::ZERO)).unwrap_or(false))
    };
    while !shutdown_deadline.has_passed() {
        let round = shutdown_deadline.at_most(BUTTON_INTERVAL);
        if let Ok((client, domain)) = status.domain() {
            // libvirt refuses the call while the guest is shutting down.
            let _ = client.until(shutdown_deadline).shut_down(domain);
            let ended = round.poll(|| match client.until(vm.soon()).state(domain) {
                Ok(_) if has_exited() => Some(Ok(())),
                Ok(state) => {
                    state.is_none_or(|state| DomainState::of(state) == DomainState::Off).then_some(Ok(()))
                }
                Err(error) => Some(Err(error)),
            });
            match ended {
                Some(Ok(())) => return true,
                Some(Err(error)) => status.libvirt = Err(error.to_string()),
                None => {}
            }
            continue;
        }
        let is_down = match vm.parameters.driver {
            LibvirtDriver::Qemu => qemu::press_button(&vm.identity, round),
            LibvirtDriver::Xen => xen::press_button(&vm.identity, round),
        };
        match is_down {
            Some(true) => return true,
            Some(false) => thread::sleep(round.left()),
            // libvirtd may be back, and hold QEMU's monitor again.
            None => match vm.ask(round) {
                Ok(again) if matches!(again.libvirt, Ok((_, Some(_)))) => *status = again,
                _ => return false,
            },
        }
    }
    false
}

/// Whether a Xen VM that libvirtd has reported as off gets a new domain. libvirtd reports that one only when it is built, which takes long for a large VM.
/// Until then, Xen lists it as paused.
fn is_rebooting(vm: &VmContext) -> bool {
    let wait = vm.deadline.at_most(XEN_REBOOT_WAIT);
    let outcome = wait.poll(|| match vm.ask(vm.soon()).map(|again| again.state) {
        Ok(DomainState::Off) => {
            matches!(xen::probe(&vm.identity, vm.soon()), Ok(DomainState::Paused)).then_some(true)
        }
        Ok(DomainState::Broken(_)) | Err(_) => Some(false),
        Ok(_) => Some(true),
    });
    outcome.unwrap_or(false)
}

/// Whether the guest has shut down a VM that is gone.
fn has_shut_down(vm: &VmContext) -> bool {
    let resource = &vm.parameters.resource;
    // The previous release has left no note about the VMs that it started, so check the definition too.
    let definition = || match VmDefinition::stored(&cluster::configuration()?, resource) {
        Some(stored) => stored.ok().map(|stored| stored.text),
        None => Definition::read(&vm.parameters.config).ok().map(|file| file.xml),
    };
    vm.parameters.driver == LibvirtDriver::Qemu
        && shutdown::of_libvirt(resource, vm.soon())
        && definition().is_some_and(|xml| !shutdown::is_ambiguous(&xml))
}

pub(super) fn monitor(vm: &VmContext, is_probe: bool) -> Result<OcfCode, AgentError> {
    let degraded = |reason: String| AgentError::new(OcfCode::Degraded, reason);
    // A VM that ran here counts as running until the opposite is known.
    let mut status = vm.probe().map_err(|error| if vm.is_noted { degraded(error.reason) } else { error })?;
    let is_in_doubt = status.state == DomainState::Off || status.libvirt.is_err();
    if is_in_doubt && vm.is_noted && vm.parameters.driver == LibvirtDriver::Xen && is_rebooting(vm) {
        return Ok(OcfCode::Success);
    }
    let presence = status.presence();
    if let Ok((client, domain)) = status.domain() {
        if is_probe && let Err(error) = client.until(vm.soon()).disable_autostart(domain) {
            eprintln!("WARNING: cannot turn autostart off: {error}");
        }
        if presence == Presence::Owned && !vm.is_noted {
            vm.note(domain);
        }
    }
    match (presence, status.state) {
        (Presence::Absent, _)
            if absence::monitor_result(&vm.parameters.resource, || has_shut_down(vm)) == OcfCode::Success =>
        {
            return Ok(OcfCode::Success);
        }
        (Presence::Absent | Presence::Incoming, _) => {
            DomainIdentity::forget(&vm.parameters.resource);
            return Ok(OcfCode::NotRunning);
        }
        (Presence::Arrived, _) => {
            return Err(AgentError::generic("a broken migration left a paused copy here"));
        }
        (_, DomainState::Broken(why)) => return after_halt(vm, &status, why),
        (_, DomainState::PausedByIoError) => return Err(after_io_error(vm, &mut status, is_probe)),
        (_, DomainState::Running) if !is_probe => {
            guest_failure::check_running(&vm.parameters.resource, || vm.run(&status))?;
            monitor_scripts::run(&vm.parameters.monitor_scripts, vm.deadline)?;
            firmware::revive(&vm.identity);
            if let Some((pid, _)) = recorded::run_of(&vm.identity) {
                lost_locks::check(&vm.parameters.resource, pid, vm.deadline)?;
            }
            // The guest works on without its TPM, so a restart is left to the administrator.
            if let Some(trouble) = firmware::trouble(&vm.identity) {
                let why = trouble.describe(&vm.parameters.resource);
                return Err(degraded(format!("the VM runs, but {why}")));
            }
        }
        _ => {}
    }
    status.libvirt.map(|_| OcfCode::Success).map_err(|why| degraded(format!("the VM runs, but {why}")))
}

/// Handles a VM that has crashed or that its watchdog has paused. The host's watch may resume it meanwhile.
fn after_halt(vm: &VmContext, status: &VmStatus, why: &str) -> Result<OcfCode, AgentError> {
    let error = guest_failure::after_halt(&vm.parameters.resource, vm.run(status), why, vm.deadline);
    let runs = || vm.ask(vm.soon()).is_ok_and(|again| again.state == DomainState::Running);
    if error.code == OcfCode::Degraded && runs() { Ok(OcfCode::Success) } else { Err(error) }
}

/// Handles a VM that QEMU has paused for an I/O error.
///
/// A restart or another host does not help with full storage, and powering off would lose the unwritten data. So the monitor
/// resumes the VM, and QEMU pauses it again until there is space. The same holds while this host's probes find the storage in
/// trouble, which the cluster deals with. Any other error counts as a failure.
fn after_io_error(vm: &VmContext, status: &mut VmStatus, is_probe: bool) -> AgentError {
    let degraded = |reason| AgentError::new(OcfCode::Degraded, reason);
    let resume_if_full = |(client, domain): (&mut Client, &Domain)| {
        let (full, has_other) = client.until(vm.soon()).disk_errors(domain)?;
        if has_other && !verdicts::awaits_storage(&vm.parameters.resource, vm.soon().at_most(PROBE_WAIT)) {
            return Ok(AgentError::generic("it is paused by an I/O error: check its storage"));
        }
        // During a pivot, the guest must not write before the cluster has stored its new chain.
        let lock =
            hafen_hypervisor::device_lock::lock(&vm.parameters.resource, Deadline::after(Duration::ZERO));
        let is_pivoting = matches!(lock, Ok(None)) || client.until(vm.soon()).pivot_mark(domain)?.is_some();
        if !is_probe
            && !is_pivoting
            && let Err(error) = client.until(vm.soon()).resume(domain)
        {
            eprintln!("WARNING: cannot resume {}: {error}", domain.name);
        }
        if has_other {
            return Ok(degraded(
                "the VM is paused by an I/O error. It continues when its storage is back".to_owned(),
            ));
        }
        let disks = full.join(", ");
        Ok(degraded(format!(
            "the VM is paused because its storage is full ({disks}). It continues when there is space"
        )))
    };
    let outcome: Result<_, AgentError> = status.domain().and_then(resume_if_full);
    outcome.unwrap_or_else(|error| {
        degraded(format!("the VM is paused by an unknown I/O error: {}", error.reason))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stop_leaves_time_for_powering_off() {
        let time_s = |timeout_s, gib: u64| {
            let (force, report) = stop_reserves(Duration::from_secs(timeout_s), gib << 30);
            (force - report).as_secs()
        };
        assert_eq!([20, 60, 180, 300, 3_600].map(|timeout_s| time_s(timeout_s, 2)), [8, 25, 25, 25, 25]);
        assert_eq!([180, 600].map(|timeout_s| time_s(timeout_s, 256)), [85, 89]);
    }
}
