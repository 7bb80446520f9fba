//! Enlarges a disk of a running or stopped VM.

use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::os::unix::fs::FileExt;
use std::process::Command;

use hafen_hypervisor::files::real;
use hafen_hypervisor::libvirt::virsh;
use hafen_hypervisor::program;
use hafen_operations::Cluster;
use hafen_operations::apply_vm::configured_vm;
use hafen_operations::guests::ReadDiskSizes;
use hafen_operations::hypervisor::qcow2_bytes;
use hafen_storage::volumes::named;
use hafen_vm_definition::{Disk, Hypervisor, VmDefinition};

use crate::files::reserve;
use crate::host_requests::daemon;
use crate::volumes::ActivationGuard;
use crate::{deadline, running, volumes};

/// Offset of the virtual disk size in a qcow2 header.
pub(crate) const QCOW2_SIZE_OFFSET: u64 = 24;

fn disk<'g>(vm: &'g VmDefinition, target: &str) -> Result<&'g Disk, String> {
    vm.disks
        .iter()
        .find(|disk| disk.target == target)
        .ok_or_else(|| format!("{} has no disk {target}", vm.name))
}

/// Returns an image's path and format. The format comes from the definition, because a guest can write any header to a raw image.
fn image(disk: &Disk) -> Result<(String, &'static str), String> {
    let path = real(&disk.source).ok().filter(|path| path.is_file());
    let path = path.ok_or_else(|| {
        format!("{} is neither an image nor a volume of a pool. Enlarge it on its storage", disk.source)
    })?;
    let is_qcow2 = disk.format == "qcow2";
    Ok((path.display().to_string(), if is_qcow2 { "qcow2" } else { "raw" }))
}

/// Returns a disk's size as the guest sees it.
pub(crate) fn size_mib(vm: &VmDefinition, target: &str) -> Result<u64, String> {
    let disk = disk(vm, target)?;
    let _active = disk.is_qcow().then(|| ActivationGuard::of(&disk.source)).transpose()?;
    size_of_disk(disk)
}

/// Returns the sizes of a VM's own disks. Any reader may ask, so the paths come from the cluster's configuration.
pub(crate) fn read_sizes(ReadDiskSizes { vm }: ReadDiskSizes) -> Result<BTreeMap<String, u64>, String> {
    let cib = Cluster::of_daemon(daemon()?).cib(false).map_err(|error| error.to_string())?;
    let disks = match VmDefinition::stored(&cib, &vm) {
        Some(definition) => definition?.disks,
        // A plain QEMU VM opens its disks as raw.
        None => {
            let disks = configured_vm(&cib, &vm).map(|vm| vm.settings.disks).unwrap_or_default();
            disks.iter().map(|disk| Disk::raw(&disk.name, &disk.path)).collect()
        }
    };
    let own = disks.iter().filter(|disk| disk.is_exclusive());
    Ok(own.filter_map(|disk| Some((disk.target.clone(), size_of_disk(disk).ok()?))).collect())
}

fn size_of_disk(disk: &Disk) -> Result<u64, String> {
    let (path, format) = match named(&disk.source) {
        Some(_) if disk.format == "qcow2" => (disk.source.clone(), "qcow2"),
        Some(volume) => return volumes::size_mib(&volume),
        None => image(disk)?,
    };
    let bytes = File::open(&path).and_then(|file| {
        let mut size = [0; 8];
        match format {
            "raw" => Ok(file.metadata()?.len()),
            _ => file.read_exact_at(&mut size, QCOW2_SIZE_OFFSET).map(|()| u64::from_be_bytes(size)),
        }
    });
    Ok(bytes.map_err(|error| format!("cannot read {path}: {error}"))?.div_ceil(1 << 20))
}

pub(crate) fn grow(vm: &VmDefinition, target: &str, mib: u64) -> Result<(), String> {
    vm.chain.must_not_hold(target).map_err(|error| error.to_string())?;
    if mib < size_mib(vm, target)? {
        return Err("a disk cannot shrink".to_owned());
    }
    hafen_hypervisor::backup::interrupt(&vm.name, deadline());
    let (disk, live) = (disk(vm, target)?, running(vm)?);
    // The running VM has another name for a disk that waits for another bus, and lacks one that waits for the next start.
    let attached = live.iter().flat_map(|live| &live.disks).find(|one| one.source == disk.source);
    let (target, runs) = (attached.map_or(target, |one| one.target.as_str()), attached.is_some());
    let notify_qemu = |mib: u64| {
        virsh(&["blockresize", "--domain", &vm.name, "--path", target, "--size", &format!("{mib}MiB")])
            .map(drop)
    };
    let notifies_qemu = runs && vm.hypervisor == Hypervisor::Kvm;
    let volume = named(&disk.source);
    if let Some(volume) = volume.as_ref().filter(|_| disk.format != "qcow2") {
        // Xen's backend detects the new size by itself.
        return volumes::grow(volume, mib)
            .and_then(|()| if notifies_qemu { notify_qemu(volumes::size_mib(volume)?) } else { Ok(()) });
    }
    let (path, format) = if volume.is_some() { (disk.source.clone(), "qcow2") } else { image(disk)? };
    if runs && !notifies_qemu {
        return Err("Xen cannot enlarge an image while its guest runs. Stop the guest first".to_owned());
    }
    let _active = ActivationGuard::of(&disk.source)?;
    if let Some(volume) = &volume {
        volumes::grow(volume, qcow2_bytes(mib << 20).div_ceil(1 << 20))?;
    }
    if format == "raw" {
        let enlarge = |file: File| {
            reserve(&file, file.metadata()?.len(), mib << 20).and_then(|()| file.set_len(mib << 20))
        };
        OpenOptions::new()
            .write(true)
            .open(&path)
            .and_then(enlarge)
            .map_err(|error| format!("cannot enlarge {path}: {error}"))?;
    } else if !notifies_qemu {
        let resized = program::run(
            Command::new("qemu-img").args(["resize", "-f", format, &path, &format!("{mib}M")]),
            deadline(),
        );
        resized
            .map_err(|why| format!("qemu-img, of the package qemu-utils, cannot enlarge {path}: {why}"))?;
    }
    if notifies_qemu { notify_qemu(mib) } else { Ok(()) }
}
