//! Changes the devices of the VMs that run on this host.
//!
//! A call can arrive late or twice. So each one takes the lock of the VM's devices, reads what the VM runs with, and does only what
//! is still missing. Only the copy that the agent has seen running counts as the VM.

pub(crate) mod libvirt;
mod xl;

use std::fs::File;
use std::time::Duration;

use hafen_hypervisor::{device_lock, vlans};
use hafen_operations::hypervisor::{
    InspectDevices, MakeVlanBridges, PlugDevice, Plugged, ReleaseUnusedVolumes, RunningVm, SettleDevices,
};
use hafen_storage::volumes::{self, LockMode};
use hafen_sys::Deadline;
use hafen_vm_definition::{DeviceChange, HotPlug, Hypervisor, Live, Requirement, VmDefinition};

use crate::methods::Methods;

/// The time for which a call waits for another one. A start or a migration keeps the lock for longer.
const LOCK_WAIT: Duration = Duration::from_millis(300);

pub(crate) fn add_to(methods: &mut Methods) {
    methods.add(|InspectDevices { resource, vm }| Ok(open(&resource, &vm)?.map(|held| held.running)));
    methods.add(plug);
    methods.add(settle);
    methods.add(release_unused);
    methods.add(|MakeVlanBridges { bridges }| vlans::make(&bridges));
}

/// The result of one step.
enum Step {
    Done,
    /// The guest has not released the device yet.
    Pending,
    /// The hypervisor has not answered, and may still do it.
    Unknown,
    Refused(String),
}

/// A domain of one hypervisor.
trait Backend {
    /// Returns `None` unless the domain runs or is paused here, and is no copy of a migration.
    fn inspect(&mut self, vm: &VmDefinition) -> Result<Option<RunningVm>, String>;

    fn apply(&mut self, step: &HotPlug, is_forced: bool) -> Step;

    /// Adds to the baseline what the domain has in common with its definition.
    fn agree(&mut self, vm: &VmDefinition, running: &VmDefinition) -> Result<(), String>;
}

/// A VM whose devices nobody else in the cluster changes.
struct Held {
    _lock: File,
    domain: Box<dyn Backend>,
    running: RunningVm,
}

fn open(resource: &str, vm: &VmDefinition) -> Result<Option<Held>, String> {
    let lock = device_lock::lock(resource, Deadline::after(LOCK_WAIT));
    let Some(lock) = lock.map_err(|error| format!("cannot lock the devices of {resource}: {error}"))? else {
        return Ok(None);
    };
    let found = if vm.hypervisor == Hypervisor::Xl { xl::find(vm)? } else { libvirt::find(resource, vm)? };
    let Some(mut domain) = found else { return Ok(None) };
    Ok(domain.inspect(vm)?.map(|running| Held { _lock: lock, domain, running }))
}

/// Provides the volumes and VLANs that a VM needs after a change, and lacks before it.
fn provide(resource: &str, change: &DeviceChange, running: &VmDefinition) -> Result<(), String> {
    let volume = change.new_source().and_then(volumes::named);
    if let Some(volume) = volume {
        // Not `own`: it would make a migration's target release the VM's other volumes.
        volumes::activate(resource, std::slice::from_ref(&volume), LockMode::Exclusive)
            .map_err(|error| format!("/dev/{volume} cannot be activated: {error}"))?;
    }
    let changed = change.applied_to(running, None).ok().flatten();
    let mut bridges = changed.as_ref().map(vlans::needed_by).unwrap_or_default();
    bridges.retain(|name| !vlans::needed_by(running).contains(name));
    vlans::make(&bridges)
}

fn plug(PlugDevice { resource, vm, change, is_forced }: PlugDevice) -> Result<Plugged, String> {
    let Some(mut held) = open(&resource, &vm)? else { return Ok(Plugged::Busy) };
    let steps = match change.steps(&vm, &held.running.definition).map_err(|error| error.to_string())? {
        Live::Now(steps) if steps.is_empty() => return Ok(Plugged::Accepted),
        Live::Now(steps) => steps,
        Live::NextStart(_) => return Ok(Plugged::Busy),
    };
    if held.running.is_paused && (vm.hypervisor != Hypervisor::Kvm || steps.iter().any(HotPlug::is_unplug)) {
        return Ok(Plugged::Refused(format!("{resource} is paused")));
    }
    if let Err(why) = provide(&resource, &change, &held.running.definition) {
        return Ok(Plugged::Refused(why));
    }
    if steps.iter().any(HotPlug::is_unplug) {
        hafen_hypervisor::backup::interrupt(&vm.name, crate::deadline());
    }
    for step in &steps {
        match held.domain.apply(step, is_forced) {
            Step::Done => {}
            Step::Pending => break,
            Step::Unknown => return Ok(Plugged::Busy),
            // An earlier request may have completed meanwhile, or the VM has ended.
            Step::Refused(why) => {
                return Ok(match held.domain.inspect(&vm)? {
                    Some(now) if change.is_in(&now.definition) => Plugged::Accepted,
                    Some(_) => Plugged::Refused(why),
                    None => Plugged::Busy,
                });
            }
        }
    }
    Ok(Plugged::Accepted)
}

/// Removes from `candidates` the volumes that a VM has in any role. `named` gives the volume of a path.
fn drop_used(candidates: &mut Vec<String>, vm: &VmDefinition, named: impl Fn(&str) -> Option<String>) {
    for need in &vm.needs {
        if let Requirement::Path(_, path) = need
            && let Some(used) = named(path)
        {
            candidates.retain(|volume| *volume != used);
        }
    }
    let of_job: Vec<String> =
        vm.chain.job.iter().flat_map(|job| &job.files).filter_map(|path| named(path)).collect();
    candidates.retain(|volume| !of_job.contains(volume));
}

impl Held {
    /// Releases those of the volumes that the running VM does not have.
    fn release(&self, resource: &str, mut candidates: Vec<String>) -> Result<(), String> {
        drop_used(&mut candidates, &self.running.definition, volumes::named);
        candidates.iter().try_for_each(|volume| {
            volumes::release_one(resource, volume)
                .map_err(|error| format!("/dev/{volume} stays locked: {error}"))
        })
    }
}

fn settle(SettleDevices { resource, vm, sources }: SettleDevices) -> Result<bool, String> {
    let Some(mut held) = open(&resource, &vm)? else { return Ok(false) };
    let mut candidates: Vec<String> = sources.iter().filter_map(|source| volumes::named(source)).collect();
    drop_used(&mut candidates, &vm, volumes::named);
    held.release(&resource, candidates)?;
    held.domain.agree(&vm, &held.running.definition).map(|()| true)
}

/// Releases the volumes of disks that have left a VM outside of a task, such as one that its guest has released late. The next
/// migration would otherwise share such a volume, and fail if it is deleted.
fn release_unused(ReleaseUnusedVolumes { vms }: ReleaseUnusedVolumes) -> Result<(), String> {
    let release = |(resource, packed): &(String, String)| -> Result<(), String> {
        let mut candidates = volumes::with_noted(resource, &[]);
        if candidates.is_empty() {
            return Ok(());
        }
        let vm = VmDefinition::unpack(packed)?;
        drop_used(&mut candidates, &vm, volumes::named);
        if candidates.is_empty() {
            return Ok(());
        }
        open(resource, &vm)?.map_or(Ok(()), |held| held.release(resource, candidates))
    };
    // An error with one VM must not hold up the others.
    let outcomes: Vec<_> = vms.iter().map(release).collect();
    outcomes.into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_volume_is_kept_as_a_disk_a_backing_file_or_a_cd() {
        let xml = "<domain type='kvm'><name>a</name><memory>65536</memory><devices>
            <disk><source dev='/dev/san/top'/><backingStore><source dev='/dev/san/base'/></backingStore><target dev='vda'/></disk>
            <disk device='cdrom'><source dev='/dev/san/cd.image'/><target dev='sda'/></disk></devices></domain>";
        let mut noted = Vec::from(["san/base", "san/cd.image", "san/removed", "san/top"].map(str::to_owned));
        let vm = VmDefinition::parse(xml).expect("a domain");
        drop_used(&mut noted, &vm, |path| path.strip_prefix("/dev/").map(str::to_owned));
        assert_eq!(noted, ["san/removed"]);
    }
}
