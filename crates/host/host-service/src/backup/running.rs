//! Backs up a running VM, through a pull-mode backup of libvirt.
//!
//! Each backup adds a dirty bitmap before its point in time, and the next one reads that after its own. So a bitmap has at least
//! all changes in between. It is only in QEMU's memory and on the disk's top layer, so it is gone in any doubt: after a stop, a
//! migration, a failover or a new layer. Its name has the backup's id, so no other backup can be mistaken for its start.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Duration;

use hafen_cib::Document;
use hafen_cib::xml::escaped_value;
use hafen_hypervisor::backup::{DomainStatus, Record};
use hafen_hypervisor::device_lock;
use hafen_hypervisor::libvirt::QEMU_URI;
use hafen_hypervisor::libvirt::client::{Client, Domain, XML_MIGRATABLE};
use hafen_hypervisor::libvirt::freeze::{FROZEN_MAXIMUM, Quiesced, while_frozen};
use hafen_hypervisor::libvirt::identity::DomainIdentity;
use hafen_hypervisor::libvirt::recorded::{self, RecordedDomain};
use hafen_hypervisor::libvirt::wire::CallError;
use hafen_operations::hypervisor::{BackupError, Consistency, ListedBackup, TPM_ITEM, UEFI_ITEM};
use hafen_sys::{Deadline, SharedDisk};
use hafen_vm_definition::{FIRMWARE_STATE_MIB, Hypervisor, VmDefinition};
use serde_json::{Value, json};

use super::nbd::{ALLOCATION, Nbd};
use super::pieces::{PIECE_BYTES, Source};
use super::store::{Backup, unreadable};
use super::{Outcome, SCRATCH_DIR, interrupted, scratch_folder, supervisor, unsupported};
use crate::deadline;

const LOCK_WAIT: Duration = Duration::from_secs(3);
/// libvirt compiles the VM's AppArmor profile once for each disk's scratch file. The guest is frozen meanwhile, so this ends before
/// the guard thaws it, with a margin for the freeze and the thaw.
const BEGIN_TIMEOUT: Duration = FROZEN_MAXIMUM.saturating_sub(Duration::from_secs(15));
/// Limit of the attempts to read a firmware state that is being saved.
const STATE_ATTEMPTS: u32 = 5;
/// The time after QEMU's start in which a guest's agent is expected to connect.
const AGENT_START_TIME: Duration = Duration::from_secs(120);
const AGENT_POLL_INTERVAL: Duration = Duration::from_millis(250);
const PORT_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Waits for libvirt to end an earlier backup. Otherwise one interruption would use up several of the task's attempts.
pub(super) fn await_earlier_backup(vm: &VmDefinition) {
    let end = Deadline::after(hafen_hypervisor::backup::JOB_END_WAIT);
    while !end.has_passed() && hafen_hypervisor::backup::has_job(&vm.name) {
        thread::sleep(AGENT_POLL_INTERVAL);
    }
}

/// Waits for the agent of a guest that may still be booting. It holds no lock, so the supervisor can end the worker at any time.
pub(super) fn await_agent(vm: &VmDefinition) {
    let identity = DomainIdentity { name: vm.name.clone(), uuid: None };
    let Some(uptime) = recorded::uptime(&identity) else { return };
    let end = Deadline::after(AGENT_START_TIME.saturating_sub(uptime));
    let lacks_agent = |domain: RecordedDomain| domain.has_agent_channel && !domain.has_agent;
    while !end.has_passed() && RecordedDomain::read(&identity, None).is_some_and(lacks_agent) {
        thread::sleep(AGENT_POLL_INTERVAL);
    }
}

/// Ends the job when the guest's agent connects or disconnects, as at a reboot. The task then runs it again.
///
/// libvirtd cannot handle that event during a backup, and drops it after 30 s. The end of the job waits behind it, so only later
/// events are saved. After a dropped disconnect, libvirtd would keep its dead connection to the agent, and no later backup or
/// snapshot would be frozen. So QEMU closes that connection, and libvirtd opens another when the agent is back.
fn end_when_agent_changes(record: Record, domain: &Domain, port: String) -> Result<(), CallError> {
    let mut client = Client::open(QEMU_URI, deadline())?;
    client.watch_ports(domain)?;
    let error = interrupted(format!("the guest agent of {} has connected or disconnected", domain.name));
    let domain = domain.clone();
    thread::spawn(move || {
        // A libvirtd that restarts asks QEMU for the port's state.
        while let Ok(change) = client.until(deadline()).port_change(&port) {
            if change == Some(false) {
                let socket = json!({ "instances": [{ "type": "chardev", "id": format!("char{port}") }] });
                let _ = Client::open(QEMU_URI, deadline())
                    .and_then(|mut other| other.monitor_command(&domain, "yank", &socket));
            }
            if change.is_some() {
                return record.stop(&error);
            }
            thread::sleep(PORT_POLL_INTERVAL);
        }
        Ok(())
    });
    Ok(())
}

/// Returns the items of a VM's firmware state, each with its file or volume.
pub(super) fn firmware_items(vm: &VmDefinition) -> impl Iterator<Item = (&'static str, &str)> {
    let state = &vm.firmware_state;
    [(UEFI_ITEM, &state.variables), (TPM_ITEM, &state.tpm)]
        .into_iter()
        .filter_map(|(item, path)| Some((item, path.as_deref()?)))
}

/// Refuses a VM whose backup would lack something, or would store an encrypted disk in another form.
pub(super) fn must_be_supported(vm: &VmDefinition) -> Outcome<()> {
    let document = Document::parse(&vm.text).ok();
    let disks =
        document.iter().flat_map(|document| document.root().descendants()).filter(|one| one.name() == "disk");
    if disks.flat_map(|disk| disk.descendants()).any(|one| one.name() == "encryption") {
        return Err(unsupported(format!(
            "libvirt encrypts a disk of {}. Back it up from inside the guest",
            vm.name
        )));
    }
    Ok(())
}

fn read_firmware(path: &str) -> io::Result<Vec<u8>> {
    let disk = SharedDisk::open_read_only(Path::new(path))?;
    let read = || disk.read(0, (FIRMWARE_STATE_MIB << 20) as usize);
    for _ in 0..STATE_ATTEMPTS {
        let state = read()?;
        if state == read()? {
            return Ok(state);
        }
    }
    Err(io::Error::other("it changes all the time"))
}

fn failed(error: CallError) -> BackupError {
    match error {
        CallError::Refused { text, .. } => format!("libvirt refuses the backup: {text}").into(),
        other => interrupted(other.to_string()),
    }
}

/// A running domain.
struct Qemu {
    client: Client,
    domain: Domain,
    /// The start of the names of this VM's bitmaps for this repository.
    prefix: String,
    socket: PathBuf,
}

impl Qemu {
    fn command(&mut self, command: &str, arguments: &Value) -> Result<Value, CallError> {
        self.client.until(deadline()).monitor_command(&self.domain, command, arguments)
    }

    /// Adds this backup's bitmap to each node, and removes those of all others but the parent. Returns the nodes that have that.
    fn renew_bitmaps(
        &mut self,
        nodes: &BTreeSet<&str>,
        id: &str,
        parent: Option<&str>,
    ) -> Result<BTreeSet<String>, CallError> {
        let (all, mut usable) =
            (self.command("query-named-block-nodes", &json!({ "flat": true }))?, BTreeSet::new());
        for node in all.as_array().into_iter().flatten() {
            let name = node["node-name"].as_str().unwrap_or_default();
            for bitmap in node["dirty-bitmaps"].as_array().into_iter().flatten() {
                let Some(own) = bitmap["name"].as_str().and_then(|own| own.strip_prefix(&self.prefix)) else {
                    continue;
                };
                if Some(own) == parent && bitmap["recording"] == true && bitmap["inconsistent"] != true {
                    usable.insert(name.to_owned());
                } else {
                    self.command(
                        "block-dirty-bitmap-remove",
                        &json!({ "node": name, "name": bitmap["name"] }),
                    )?;
                }
            }
        }
        for node in nodes {
            let bitmap = json!({ "node": node, "name": format!("{}{id}", self.prefix), "granularity": PIECE_BYTES, "persistent": false });
            self.command("block-dirty-bitmap-add", &bitmap)?;
        }
        Ok(usable)
    }

    /// Calls `take` with an export of the parent's bitmap, if QEMU can provide one. It exports a copy, because the bitmap itself
    /// must go on recording in case this backup fails.
    fn with_changes<T>(&mut self, node: &str, parent: &str, take: impl FnOnce(Option<Nbd>) -> T) -> T {
        let (copy, export) = (format!("{}copy", self.prefix), format!("hafen-{node}"));
        let actions = json!({ "actions": [
            { "type": "block-dirty-bitmap-add", "data": { "node": node, "name": copy, "granularity": PIECE_BYTES, "disabled": true } },
            { "type": "block-dirty-bitmap-merge", "data": { "node": node, "target": copy, "bitmaps": [format!("{}{parent}", self.prefix)] } },
        ] });
        let options =
            json!({ "type": "nbd", "id": export, "node-name": node, "name": export, "bitmaps": [copy] });
        let exported =
            self.command("transaction", &actions).and_then(|_| self.command("block-export-add", &options));
        let taken = take(
            exported
                .ok()
                .and_then(|_| Nbd::open(&self.socket, &export, &format!("qemu:dirty-bitmap:{copy}")).ok()),
        );
        // The end of libvirt's job removes the export too, and the next backup the copy.
        let _ = self.command("block-export-del", &json!({ "id": export, "mode": "hard" }));
        let _ = self.command("block-dirty-bitmap-remove", &json!({ "node": node, "name": copy }));
        taken
    }

    /// Fixes the point in time of all disks.
    fn begin(&mut self, disks: &BTreeMap<String, String>, scratch: &Path) -> Outcome<Consistency> {
        let text = |path: &Path| escaped_value(&path.to_string_lossy());
        let disk = |name: &String| {
            format!(
                "<disk name='{}' backup='yes' type='file'><scratch file='{}'/></disk>",
                escaped_value(name),
                text(&scratch.join(name))
            )
        };
        let (server, disks) = (text(&self.socket), disks.values().map(disk).collect::<String>());
        let xml = format!(
            "<domainbackup mode='pull'><server transport='unix' socket='{server}'/><disks>{disks}</disks></domainbackup>"
        );
        let domain = &self.domain;
        let (begun, quiesced) = while_frozen(&mut self.client, domain, |client| {
            client.until(Deadline::after(BEGIN_TIMEOUT)).begin_backup(domain, &xml)
        });
        begun.map_err(failed)?;
        Ok(if matches!(quiesced, Quiesced::Frozen) { Consistency::Frozen } else { Consistency::Crash })
    }
}

fn create_scratch_folder(folder: &Path, like: &Path) -> Outcome<()> {
    let owner = fs::metadata(like)?;
    fs::create_dir_all(folder)?;
    fs::set_permissions(SCRATCH_DIR, Permissions::from_mode(0o711))?;
    fs::set_permissions(folder, Permissions::from_mode(0o700))?;
    chown(folder, Some(owner.uid()), Some(owner.gid()))?;
    supervisor::must_have_scratch_room()
}

/// Returns the name that each disk of the definition has in the running domain. They differ while a disk waits for another bus.
fn running_names(vm: &VmDefinition, running: &VmDefinition) -> Outcome<BTreeMap<String, String>> {
    let disks = vm.disks.iter().filter(|disk| disk.is_exclusive());
    let names = disks.map(|disk| match running.disks.iter().find(|one| one.source == disk.source) {
        Some(one) => Ok((disk.target.clone(), one.target.clone())),
        None => Err(unsupported(format!(
            "{} does not run with the disk {} of its definition yet. Restart it, or back it up while it is stopped",
            vm.name, disk.target
        ))),
    });
    names.collect()
}

pub(super) fn back_up(
    record: &Record,
    vm: &VmDefinition,
    key: &str,
    mut backup: Backup<'_>,
) -> Outcome<ListedBackup> {
    let name = backup.order.name.clone();
    if vm.hypervisor != Hypervisor::Kvm {
        return Err(unsupported(format!("Xen cannot back up a running VM. Stop {name} for its backup")));
    }
    must_be_supported(vm)?;
    let busy = || interrupted(format!("{name} is busy with another operation, or has left this host"));
    // The agent holds this lock during a migration, and ends any backup once it has it.
    let lock = device_lock::lock(&name, Deadline::after(LOCK_WAIT))?.ok_or_else(busy)?;
    let status = DomainStatus::read(&vm.name).filter(|status| status.job.is_none()).ok_or_else(busy)?;
    let mut client = Client::open(QEMU_URI, deadline()).map_err(failed)?;
    let domain = client
        .find(&DomainIdentity { name: vm.name.clone(), uuid: None })
        .map_err(failed)?
        .ok_or_else(busy)?;
    let running =
        VmDefinition::parse(&client.xml(&domain, XML_MIGRATABLE).map_err(failed)?.ok_or_else(busy)?)?;
    let disks = running_names(vm, &running)?;
    let nodes = disks
        .values()
        .map(|disk| status.nodes.get(disk).map(String::as_str))
        .collect::<Option<BTreeSet<_>>>();
    let nodes = nodes
        .ok_or_else(|| unsupported(format!("a disk of {name} is not an image that QEMU can back up")))?;
    let mut qemu = Qemu {
        client,
        domain,
        prefix: format!("hafen-{key}-"),
        socket: status.folder.join(record.socket_name()),
    };
    let parent = backup.parent().map(str::to_owned);
    let usable = qemu.renew_bitmaps(&nodes, &backup.listed.id, parent.as_deref()).map_err(failed)?;
    if !disks.is_empty() {
        if let Some(port) = status.agent_port.clone().filter(|_| !backup.order.ignores_agent) {
            end_when_agent_changes(record.clone(), &qemu.domain, port).map_err(failed)?;
        }
        create_scratch_folder(&scratch_folder(record), &status.folder)?;
        backup.listed.consistency = qemu.begin(&disks, &scratch_folder(record))?;
    }
    // With a new top layer, the bitmaps would lack writes.
    DomainStatus::read(&vm.name)
        .filter(|now| now.nodes == status.nodes && now.folder == status.folder)
        .ok_or_else(busy)?;
    drop(lock);
    for (item, path) in firmware_items(vm) {
        let state = read_firmware(path).map_err(|error| unreadable(path, &error))?;
        backup.add(item, Source::Memory(state), None)?;
    }
    for (item, disk) in &disks {
        let source =
            Source::Nbd(Nbd::open(&qemu.socket, disk, ALLOCATION).map_err(|error| unreadable(item, &error))?);
        match status.nodes.get(disk).filter(|node| usable.contains(*node)).zip(parent.as_deref()) {
            Some((node, parent)) => {
                qemu.with_changes(node, parent, |bitmap| backup.add(item, source, bitmap))?
            }
            None => backup.add(item, source, None)?,
        }
    }
    drop(qemu);
    backup.store_items()?;
    backup.commit()
}
