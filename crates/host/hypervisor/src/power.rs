//! Shuts down, powers off, reboots, resets, pauses and resumes the VMs that Hafen's agents run on this host.
//!
//! A request can arrive late or twice. So it names one instance of the VM, and its ID is recorded before it is carried out.
//! Only the copy that the agent has seen running counts as the VM. Otherwise a resume could run a second copy.

mod libvirt;
pub mod notes;
mod qemu;
pub mod shutdown;
mod xen;

use std::time::Duration;

use hafen_operations::power::{ActReply, LocateVm, PowerAction, PowerVm, VmBackend, VmTarget};
use hafen_sys::{Deadline, PidFd, ProcessIdentity};

use notes::PowerNote;

/// Timeout of the hypervisor for one request.
const TIMEOUT: Duration = Duration::from_secs(20);

const IS_PAUSED: &str = "it is paused. Resume it first";
const IO_ERROR: &str = "an I/O error has paused it. It continues by itself when its storage has space again";
const SECOND_COPY: &str = "the cluster has paused this copy, because the VM also ran on another host";
const UNFINISHED_MIGRATION: &str =
    "a migration has paused it, and only the cluster can know which copy may run";
const REBOOT_ENDS_IT: &str = "its definition ends the VM at a reboot. Use `hafen vm restart`";

/// The handle of a VM's instance.
#[derive(Clone, Copy)]
enum Handle {
    Process(ProcessIdentity),
    XenDomain(u32),
}

impl Handle {
    fn find(vm: &VmTarget, deadline: Deadline) -> Result<Option<Self>, String> {
        Ok(match &vm.backend {
            VmBackend::Libvirt => libvirt::process(&vm.resource)?.map(Self::Process),
            VmBackend::Qemu { name, state_dir } => {
                qemu::instance(name, state_dir.as_deref()).process()?.map(Self::Process)
            }
            VmBackend::LibvirtXen | VmBackend::Xl => {
                xen::domain(vm, deadline)?.map(|one| Self::XenDomain(one.id))
            }
        })
    }

    /// Returns the instance's ID. Process and domain IDs repeat after a boot of the host.
    fn id(self) -> Result<String, String> {
        let boot = hafen_sys::boot_id().map_err(|error| format!("cannot read the boot ID: {error}"))?;
        Ok(match self {
            Self::Process(process) => format!("{boot}/{}/{}", process.pid, process.start_time_ticks),
            Self::XenDomain(id) => format!("{boot}/{id}"),
        })
    }
}

/// Returns the ID of a VM's instance, if this host has one.
pub fn locate(call: LocateVm) -> Result<Option<String>, String> {
    Handle::find(&call.vm, Deadline::after(TIMEOUT))?.map(Handle::id).transpose()
}

/// Carries a request out, unless that was done before.
pub fn act(call: PowerVm) -> Result<ActReply, String> {
    let (resource, deadline) = (call.vm.resource.as_str(), Deadline::after(TIMEOUT));
    if call.action == PowerAction::ForceOff {
        // Safe to repeat, and it must not wait for a request that hangs.
        return act_on_instance(&call, deadline);
    }
    let _lock = notes::lock(resource, deadline)?;
    let done = format!("{} done", call.request);
    match PowerNote::Request.read(resource) {
        Some(note) if note == done => return Ok(ActReply::Done),
        Some(note) if note == call.request => {
            return Err("an earlier attempt was interrupted, and may have taken effect".to_owned());
        }
        _ => PowerNote::Request.write(resource, &call.request)?,
    }
    let reply = act_on_instance(&call, deadline)?;
    match reply {
        ActReply::Done => PowerNote::Request.try_write(resource, &done),
        ActReply::Gone | ActReply::Migrating => PowerNote::Request.remove(resource),
    }
    Ok(reply)
}

fn act_on_instance(call: &PowerVm, deadline: Deadline) -> Result<ActReply, String> {
    let PowerVm { vm, action, .. } = call;
    let handle = match Handle::find(vm, deadline)? {
        Some(handle) if handle.id()? == call.instance => handle,
        _ => return Ok(ActReply::Gone),
    };
    match (&vm.backend, handle) {
        (VmBackend::Qemu { name, state_dir }, Handle::Process(process)) => {
            qemu::act(&vm.resource, &qemu::instance(name, state_dir.as_deref()), process, *action, deadline)
        }
        (VmBackend::Xl, Handle::XenDomain(id)) => xen::act(vm, id, *action, deadline),
        _ => libvirt::act(&vm.resource, handle, *action, deadline),
    }
}

/// Runs `end`, after leaving the note by which the VM's monitor knows that this is no failure.
fn force_off(resource: &str, end: impl FnOnce() -> Result<(), String>) -> Result<ActReply, String> {
    PowerNote::Ended.try_write(resource, "");
    end().map(|()| ActReply::Done)
}

/// Ends a QEMU process, which gets a moment to flush its disks.
fn end_process(process: ProcessIdentity, deadline: Deadline) -> Result<(), String> {
    match PidFd::open(process.pid) {
        Ok(handle) if process.is_running() => {
            crate::libvirt::qemu::end(&[handle], deadline).map_err(|error| error.to_string())
        }
        Err(error) if process.is_running() => Err(error.to_string()),
        _ => Ok(()),
    }
}

fn unsupported(action: PowerAction) -> String {
    format!("this hypervisor has no action {action:?}")
}
