//! Backs up a stopped VM, through a `qemu-nbd` for each disk.
//!
//! A start must never wait for a backup, on any host. So this takes no lock: it opens files as shared, and reads a volume from the
//! devices below it, without activating it. Instead, the backup gets a manifest only if the cluster shows that the VM stayed stopped.

use std::fs;
use std::io::Read;
use std::io::Seek;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::{Command, Stdio};
use std::thread;
use std::time::Duration;

use hafen_api::ResourceState;
use hafen_hypervisor::backup::Record;
use hafen_hypervisor::files::real;
use hafen_hypervisor::program;
use hafen_operations::Cluster;
use hafen_operations::hypervisor::{Consistency, ListedBackup};
use hafen_storage::drbd::pool::Volume;
use hafen_storage::volumes::{lvm, named};
use hafen_sys::{CommandHooks, Signal};
use hafen_vm_definition::{FIRMWARE_STATE_MIB, Layer, VmDefinition};
use serde_json::{Value, json};

use super::nbd::{ALLOCATION, Nbd};
use super::pieces::Source;
use super::running::{firmware_items, must_be_supported};
use super::store::{Backup, unreadable};
use super::{Outcome, interrupted, unsupported};
use crate::deadline;
use crate::host_requests::daemon;

const WATCH_INTERVAL: Duration = Duration::from_secs(1);
const SECTOR_BYTES: u64 = 512;

/// A part of a volume on a device. The numbers count sectors.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Extent {
    pub(super) device: String,
    pub(super) offset: u64,
    pub(super) length: u64,
}

const SEGMENT_FIELDS: &str = "lv_name,segtype,pv_name,pe_start,pvseg_start,vg_extent_size,seg_start,seg_size";

/// Parses a volume's rows of [`SEGMENT_FIELDS`]. `None` unless it is linear and whole.
pub(super) fn linear_extents(rows: &str, volume: &str) -> Option<Vec<Extent>> {
    let mut extents = Vec::new();
    for row in
        rows.lines().map(|row| row.trim().split('|').collect::<Vec<_>>()).filter(|row| row[0] == volume)
    {
        let [_, "linear", device, numbers @ ..] = &row[..] else { return None };
        let numbers = numbers.iter().map(|number| number.parse().ok()).collect::<Option<Vec<u64>>>()?;
        let [data_start, first_extent, extent_length, start, length] = numbers[..] else { return None };
        extents.push((
            start,
            Extent {
                device: (*device).to_owned(),
                offset: data_start + first_extent * extent_length,
                length,
            },
        ));
    }
    extents.sort_by_key(|(start, _)| *start);
    let end =
        extents.iter().try_fold(0, |end, (start, extent)| (*start == end).then_some(end + extent.length))?;
    (end > 0).then(|| extents.into_iter().map(|(_, extent)| extent).collect())
}

fn extents(volume: &str) -> Outcome<Vec<Extent>> {
    if let Some(replicated) = Volume::of(volume) {
        let (device, bytes) = replicated.current_copy().map_err(|error| error.to_string())?;
        return Ok(vec![Extent { device, offset: 0, length: bytes / SECTOR_BYTES }]);
    }
    let (group, name) = volume.split_once('/').unwrap_or_default();
    let select = format!("vg_name={group}");
    let words = [
        "pvs",
        "--segments",
        "--noheadings",
        "--nosuffix",
        "--units",
        "s",
        "--separator",
        "|",
        "-o",
        SEGMENT_FIELDS,
        "-S",
        &select,
    ];
    let rows = lvm(&words).map_err(|error| error.to_string())?;
    linear_extents(&rows, name).ok_or_else(|| {
        unsupported(format!("/dev/{volume} is missing or not linear. Back its VM up while it runs"))
    })
}

/// Returns QEMU's options for the concatenation of extents. A VMDK descriptor is its way to write one down.
pub(super) fn concatenation(extents: &[Extent], descriptor: &Path, is_direct: bool) -> Outcome<Value> {
    let lines = extents
        .iter()
        .map(|Extent { device, offset, length }| format!("RW {length} FLAT \"{device}\" {offset}\n"));
    let head = "# Disk DescriptorFile\nversion=1\nCID=1\nparentCID=ffffffff\ncreateType=\"monolithicFlat\"\n"
        .to_owned();
    fs::write(descriptor, std::iter::once(head).chain(lines).collect::<String>())?;
    let file = json!({ "driver": "file", "filename": descriptor, "cache": { "direct": false } });
    Ok(json!({ "driver": "vmdk", "cache": { "direct": is_direct }, "file": file }))
}

/// Returns QEMU's options for a chain of layers, whose first is the top. `stem` begins the paths of the files that this creates.
fn image(layers: &[Layer], stem: &str) -> Outcome<Value> {
    let Some((Layer { path, format }, lower)) = layers.split_first() else {
        return Err("a disk has no file".to_owned().into());
    };
    // Devices are read past this host's cache, since another host may have written them.
    let file = match named(path) {
        Some(volume) => {
            concatenation(&extents(&volume)?, format!("{stem}.{}.vmdk", lower.len()).as_ref(), true)?
        }
        None => match real(path).map_err(|error| unreadable(path, &error))? {
            file if file.is_file() => json!({ "driver": "file", "filename": file }),
            device => json!({ "driver": "host_device", "filename": device, "cache": { "direct": true } }),
        },
    };
    let mut options = json!({ "driver": if format == "vhd" { "vpc" } else { format.as_str() }, "file": file, "force-share": true });
    if !lower.is_empty() {
        options["backing"] = image(lower, stem)?;
    }
    Ok(options)
}

/// Starts a server for an image. It ends with the connection, or with this thread.
pub(super) fn serve(image: &Value, socket: &Path, context: &str, more: &[&str]) -> Outcome<Nbd> {
    let mut errors = hafen_sys::memory_file(&[])?;
    let mut command = Command::new("qemu-nbd");
    command.arg("--read-only").args(more).arg("--socket").arg(socket).arg(format!("json:{image}"));
    command
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(errors.try_clone()?)
        .die_with_parent(Signal::KILL);
    let mut server = command
        .spawn()
        .map_err(|error| format!("cannot run qemu-nbd, of the package qemu-utils: {error}"))?;
    let connected = deadline().poll(|| {
        UnixStream::connect(socket).ok().map(Some).or_else(|| server.try_wait().ok()?.map(|_| None))
    });
    let nbd = connected.flatten().and_then(|socket| Nbd::negotiate(socket, "", context).ok());
    let _ = fs::remove_file(socket);
    thread::spawn(move || server.wait());
    nbd.ok_or_else(|| {
        let mut text = String::new();
        let _ = errors.rewind().and_then(|()| errors.read_to_string(&mut text));
        format!("cannot open a disk: {}", program::summary(&text)).into()
    })
}

pub(super) fn open(layers: &[Layer], stem: &Path, socket: &Path) -> Outcome<Nbd> {
    serve(&image(layers, &stem.to_string_lossy())?, socket, ALLOCATION, &[])
}

fn must_be_stopped(name: &str) -> Outcome<()> {
    let status = daemon()
        .and_then(|mut daemon| daemon.status().map_err(|error| error.to_string()))
        .map_err(interrupted)?;
    let resource = status.resources.iter().find(|resource| resource.id == name).filter(|_| status.quorate);
    let is_stopped = resource.is_some_and(|one| {
        one.hosts.is_empty() && matches!(one.state, ResourceState::Stopped | ResourceState::Failed)
    });
    if is_stopped { Ok(()) } else { Err(interrupted(format!("{name} is not certainly stopped any more"))) }
}

/// Returns a text that changes with each start and stop of a VM. Fails unless it is stopped, and has these disks.
fn history(name: &str, vm: &VmDefinition) -> Outcome<Vec<String>> {
    let cib = Cluster::of_daemon(daemon().map_err(interrupted)?)
        .cib(true)
        .map_err(|error| interrupted(error.to_string()))?;
    must_be_stopped(name)?;
    let stored = VmDefinition::stored(&cib, name).and_then(Result::ok);
    if stored
        .is_some_and(|now| now.all_disks() != vm.all_disks() || now.chain.generation != vm.chain.generation)
    {
        return Err(interrupted(format!("the disks of {name} have changed")));
    }
    let records = cib
        .document()
        .root()
        .descendants()
        .filter(|one| one.name() == "lrm_resource" && one.id() == Some(name));
    let operations = records
        .flat_map(|record| record.children())
        .filter(|one| one.attribute("operation") != Some("monitor"));
    Ok(operations
        .map(|one| {
            ["operation", "call-id", "transition-key"]
                .map(|name| one.attribute(name).unwrap_or_default())
                .join(" ")
        })
        .collect())
}

pub(super) fn back_up(record: &Record, vm: &VmDefinition, mut backup: Backup<'_>) -> Outcome<ListedBackup> {
    must_be_supported(vm)?;
    let (name, socket) = (backup.order.name.clone(), record.0.join("nbd"));
    let before = history(&name, vm)?;
    let (watched, own) = (name.clone(), record.clone());
    thread::spawn(move || {
        loop {
            thread::sleep(WATCH_INTERVAL);
            if let Err(error) = must_be_stopped(&watched) {
                return own.stop(&error);
            }
        }
    });
    for disk in vm.disks.iter().filter(|disk| disk.is_exclusive()) {
        if !disk.is_local() {
            return Err(unsupported(format!(
                "only QEMU can reach {}. Back {name} up while it runs",
                disk.source
            )));
        }
        let nbd = open(&vm.layers(&disk.target), &backup.folder.join(disk.target.replace('/', "")), &socket)?;
        backup.add(&disk.target, Source::Nbd(nbd), None)?;
    }
    for (item, path) in firmware_items(vm) {
        let mut nbd = open(
            &[Layer { path: path.to_owned(), format: "raw".to_owned() }],
            &backup.folder.join(item),
            &socket,
        )?;
        let state =
            nbd.read(0, nbd.bytes.min(FIRMWARE_STATE_MIB << 20)).map_err(|error| unreadable(path, &error))?;
        backup.add(item, Source::Memory(state), None)?;
    }
    backup.listed.consistency = Consistency::Stopped;
    backup.store_items()?;
    if history(&name, vm)? != before {
        return Err(interrupted(format!("{name} was started during its backup")));
    }
    backup.commit()
}
