//! Prepares a change by its operation, and submits it. Both versions of the API use this.

use hafen_operations::hypervisor::Origin;
use hafen_operations::images::{PreparedImage, PreparedRemoval};
use hafen_operations::tasks::Task;
use hafen_operations::{
    CloneSpec, Cluster, DeviceSpec, Failure, Import, LayerSpec, PreparedChange, PreparedImport, RenameVm,
    Resize, Storage, TpmChange, names,
};
use hafen_vm_definition::{Card, CardChange, DriveChange, IdentitySeed, Mac, VmDefinition};

use super::VmChange;
use super::options::{
    DiskImport, NewImage, absolute, cd_source, cloud_init, given, optional_size, path_on_host, size, word,
};
use crate::api::v2::uploads::Uploads;
use crate::outcome::fingerprint;

/// A prepared request.
pub(crate) enum PreparedAction {
    Change(Box<PreparedChange>),
    Import(Box<PreparedImport>),
    /// The VM, the files to delete with it, and the other resources that its shutdown interrupts.
    Deletion(String, Vec<String>, Vec<String>),
    /// With the effects of the VM's shutdown, as sentences.
    Renaming(RenameVm, Vec<String>),
    AddImage {
        image: Box<PreparedImage>,
        is_upload: bool,
    },
    RemoveImage(Box<PreparedRemoval>),
}

impl PreparedAction {
    pub(crate) fn change(&self) -> Option<&PreparedChange> {
        match self {
            Self::Change(change) => Some(&**change),
            Self::Import(import) => Some(&import.change),
            _ => None,
        }
    }

    /// Describes the action. Empty if there is nothing to do.
    pub(crate) fn steps(&self) -> Vec<String> {
        match self {
            Self::Change(change) if change.is_empty() => Vec::new(),
            Self::Change(change) => change.lines.clone(),
            Self::Import(import) => import.change.lines.clone(),
            Self::AddImage { image, .. } => image.lines.clone(),
            Self::RemoveImage(removal) => removal.lines.clone(),
            Self::Renaming(RenameVm { old, new, may_restart }, effects) => {
                let mut steps = vec![format!("Rename {old} to {new}. Its files keep their names.")];
                steps.extend(may_restart.then(|| format!("{old} will be shut down and started again.")));
                steps.extend(effects.iter().cloned());
                steps
            }
            Self::Deletion(vm, files, others) => {
                let others =
                    (!others.is_empty()).then(|| format!("The shutdown also interrupts {}.", names(others)));
                let first = format!(
                    "Shut {vm} down, and delete it with its constraints.{}",
                    if files.is_empty() { " Its disks are kept." } else { "" }
                );
                let files = files.iter().map(|file| format!("Delete {file}. That cannot be undone."));
                [first].into_iter().chain(others).chain(files).collect()
            }
        }
    }

    /// Submits the action. The task of an upload then waits for data from `user`.
    pub(crate) fn submit(
        self,
        cluster: &mut Cluster,
        uploads: &Uploads,
        user: &str,
    ) -> Result<Task, Failure> {
        match self {
            Self::Change(change) => cluster.submit_prepared(*change, true),
            Self::Import(import) => cluster.submit_prepared(import.change, true),
            Self::Deletion(vm, files, _) => cluster.submit_deletion(&vm, &files),
            Self::Renaming(request, _) => cluster.submit_rename(&request),
            Self::AddImage { image, is_upload: true } => uploads.begin(cluster, &image, user),
            Self::AddImage { image, is_upload: false } => cluster.submit_image(&image),
            Self::RemoveImage(removal) => cluster.submit_image_removal(&removal),
        }
    }
}

fn parsed(text: &str) -> Result<VmDefinition, Failure> {
    VmDefinition::parse(text).map_err(Failure::Machine)
}

/// Chooses the address of a new card from what the VM has, so that the preview and the change get the same one.
fn next_mac(cluster: &mut Cluster, vm: &str) -> Result<Mac, Failure> {
    let taken: Vec<_> = cluster.list_cards(vm)?.into_iter().map(|card| card.mac).collect();
    let digits = fingerprint(&(cluster.definition(vm)?.text, taken));
    Ok(IdentitySeed(u128::from_str_radix(&digits, 16).unwrap_or_default()).new_mac())
}

fn import(
    cluster: &mut Cluster,
    names: &[String],
    definition: Option<&str>,
    restrict: bool,
) -> Result<PreparedChange, Failure> {
    let own = definition.map(parsed).transpose()?.map(|guest| Import::Given(Box::new(guest)));
    let wanted: Vec<Import> = names.iter().cloned().map(Import::Named).chain(own).collect();
    cluster.prepare_import(if wanted.is_empty() { &[Import::All] } else { &wanted }, restrict)
}

fn edit(
    cluster: &mut Cluster,
    vm: &str,
    text: &str,
    was: &str,
    restrict: bool,
) -> Result<PreparedChange, Failure> {
    let old = cluster.definition(vm)?;
    if fingerprint(&old.text) != was {
        return Err(Failure::Machine(format!(
            "{vm} was changed after you opened it. Copy your text, and reload this page"
        )));
    }
    cluster.prepare_edit(vm, &old, parsed(text)?, restrict)
}

fn import_disk(cluster: &mut Cluster, disk: &DiskImport, restrict: bool) -> Result<PreparedChange, Failure> {
    let source = (given(&disk.host), path_on_host(&disk.path)?, word(&disk.source_format)?);
    let storage = Storage { is_thin: disk.is_thin == Some(true), ..Storage::default() };
    cluster.prepare_disk_import(&disk.vm, source, (disk.copy()?, storage), restrict)
}

fn new_tpm(pool: &Option<String>, state: &Option<String>) -> Result<TpmChange, Failure> {
    let storage = Storage { pool: given(pool).map(str::to_owned), ..Storage::default() };
    Ok(TpmChange::Add { storage, state: absolute(state)? })
}

fn rename(cluster: &mut Cluster, vm: &str, name: &str) -> Result<PreparedAction, Failure> {
    let request = RenameVm { old: vm.to_owned(), new: name.to_owned(), may_restart: true };
    let shutdown = cluster.preview_rename(&request)?;
    let others = shutdown.iter().flat_map(|preview| &preview.consequences).filter(|one| one.subject != vm);
    let effects = others.map(ToString::to_string).collect();
    Ok(PreparedAction::Renaming(RenameVm { may_restart: shutdown.is_some(), ..request }, effects))
}

fn delete(cluster: &mut Cluster, vm: &str, with_disks: bool) -> Result<PreparedAction, Failure> {
    hafen_vm_config::virtual_machine(&cluster.cib(false)?, vm)
        .ok_or_else(|| Failure::NoSuchResource(vm.to_owned()))?;
    let files = if with_disks { cluster.deletable_files(vm)? } else { Vec::new() };
    Ok(PreparedAction::Deletion(vm.to_owned(), files, cluster.interrupted_by_deletion(vm)?))
}

fn add_image(cluster: &mut Cluster, name: &str, new: &NewImage) -> Result<PreparedAction, Failure> {
    cluster.must_administer()?;
    let spec = new.spec(name)?;
    let image = Box::new(cluster.prepare_image_from(&spec, given(&new.host))?);
    Ok(PreparedAction::AddImage { image, is_upload: matches!(spec.origin, Origin::Upload(_)) })
}

/// Returns the VM and the spec of a change of a device, and `None` for any other change.
fn device_spec<'c>(
    cluster: &mut Cluster,
    change: &'c VmChange,
) -> Result<Option<(&'c String, DeviceSpec)>, Failure> {
    Ok(Some(match change {
        VmChange::AddDisk { vm, disk, is_thin } => {
            let storage = Storage { is_thin: *is_thin == Some(true), ..Storage::default() };
            (vm, DeviceSpec::AddDisk { disk: disk.spec()?, storage })
        }
        VmChange::SetDrive { vm, kind, drive, bus, discard, boot_order } => {
            let change = DriveChange {
                bus: word(bus)?,
                discard: *discard,
                boot_order: *boot_order,
                ..DriveChange::default()
            };
            (vm, DeviceSpec::SetDrive { kind: *kind, drive: Some(drive.clone()), change })
        }
        VmChange::RemoveDrive { vm, kind, drive, deletes } => {
            let deletes = *deletes == Some(true);
            (vm, DeviceSpec::RemoveDrive { kind: *kind, drive: Some(drive.clone()), deletes })
        }
        VmChange::AddCd { vm, medium, bus } => {
            (vm, DeviceSpec::AddCd { medium: cd_source(medium)?, bus: word(bus)? })
        }
        VmChange::SetMedium { vm, drive, medium, is_forced } => {
            let (drive, is_forced) = (Some(drive.clone()), *is_forced == Some(true));
            (vm, DeviceSpec::SetMedium { drive, medium: cd_source(medium)?, is_forced })
        }
        VmChange::AddCard { vm, card } => {
            let card = card.spec()?;
            let mac = card.mac.clone().map_or_else(|| next_mac(cluster, vm), Ok)?;
            (vm, DeviceSpec::AddCard(Card { mac: Some(mac), ..card }))
        }
        VmChange::SetCard { vm, card, bridge, vlan, model, mac, link_up } => {
            let change = CardChange {
                bridge: given(bridge).map(str::to_owned),
                vlan: vlan.map(|tag| (tag != 0).then_some(tag)),
                model: word(model)?,
                mac: word(mac)?,
                is_down: link_up.map(|is_up| !is_up),
            };
            (vm, DeviceSpec::SetCard { card: card.clone(), change })
        }
        VmChange::RemoveCard { vm, card } => (vm, DeviceSpec::RemoveCard { card: card.clone() }),
        _ => return Ok(None),
    }))
}

/// Returns the VM and the spec of a change of snapshots or of a disk's pool, and `None` for any other change.
fn layer_spec(change: &VmChange) -> Option<(&String, LayerSpec)> {
    Some(match change {
        VmChange::MoveDisk { vm, drive, pool } => {
            (vm, LayerSpec::MoveDisk { disk: drive.clone(), pool: pool.clone() })
        }
        VmChange::CreateSnapshot { vm, name, description } => (
            vm,
            LayerSpec::CreateSnapshot {
                name: name.clone(),
                description: description.clone().unwrap_or_default(),
            },
        ),
        VmChange::RevertSnapshot { vm, name } => (vm, LayerSpec::RevertSnapshot { name: name.clone() }),
        VmChange::DeleteSnapshot { vm, name } => (vm, LayerSpec::DeleteSnapshot { name: name.clone() }),
        _ => return None,
    })
}

/// Prepares a change of a VM's devices or snapshots.
fn change_part(cluster: &mut Cluster, wanted: &VmChange, restrict: bool) -> Result<PreparedChange, Failure> {
    if let Some((vm, spec)) = layer_spec(wanted) {
        return cluster.prepare_layer_change(vm, &spec);
    }
    let (vm, spec) = device_spec(cluster, wanted)?.ok_or(Failure::Outdated)?;
    cluster.prepare_device_change(vm, &spec, restrict)
}

/// Checks a change on the hosts, and changes nothing. With `restrict`, a VM is banned from the hosts that lack something it needs.
pub(crate) fn prepare(
    cluster: &mut Cluster,
    wanted: &VmChange,
    restrict: bool,
) -> Result<PreparedAction, Failure> {
    let change = match wanted {
        VmChange::Create(new) => cluster.prepare_creation_on(&new.spec()?, restrict, new.host.as_deref()),
        VmChange::Import { names, definition } => import(cluster, names, definition.as_deref(), restrict),
        VmChange::Resize { vm, memory, max_memory, cpus } => {
            let (memory_mib, max_memory_mib) =
                (optional_size("Memory", memory)?, optional_size("Maximum memory", max_memory)?);
            cluster.prepare_resize(vm, Resize { memory_mib, max_memory_mib, cpus: *cpus }, restrict)
        }
        VmChange::Grow { vm, disk, size: text } => {
            cluster.prepare_growth(vm, Some(disk), size("Disk", text)?)
        }
        VmChange::Edit { vm, definition, was } => edit(cluster, vm, definition, was, restrict),
        VmChange::Accept { vm } => cluster.prepare_accept(vm, restrict),
        VmChange::Clone { vm, name, pool, is_thin, starts, cloud_init: options } => {
            let (pool, is_thin) = (given(pool).map(str::to_owned), *is_thin == Some(true));
            let spec = CloneSpec {
                name: name.clone(),
                storage: Storage { pool, is_thin, folder: None },
                cloud_init: cloud_init(options)?,
                starts: *starts == Some(true),
            };
            cluster.prepare_clone(vm, &spec, restrict)
        }
        VmChange::Template { vm, is_template } => cluster.prepare_template(vm, *is_template),
        VmChange::SetTpm { vm, has_tpm: false, .. } => {
            cluster.prepare_tpm_change(vm, &TpmChange::Remove, restrict)
        }
        VmChange::SetTpm { vm, pool, state, .. } => {
            cluster.prepare_tpm_change(vm, &new_tpm(pool, state)?, restrict)
        }
        VmChange::Restore { restore } => cluster.prepare_restore(&restore.spec()?, restrict),
        VmChange::ImportDisk(disk) => import_disk(cluster, disk, restrict),
        VmChange::Rename { vm, name } => return rename(cluster, vm, name),
        VmChange::Delete { vm, with_disks } => return delete(cluster, vm, *with_disks),
        VmChange::AddImage { name, image } => return add_image(cluster, name, image),
        VmChange::RemoveImage { name } => {
            cluster.must_administer()?;
            return Ok(PreparedAction::RemoveImage(Box::new(cluster.prepare_image_removal(name)?)));
        }
        VmChange::ImportForeign { vm } => {
            return Ok(PreparedAction::Import(Box::new(
                cluster.prepare_foreign_import(&vm.spec()?, restrict)?,
            )));
        }
        VmChange::AddDisk { .. }
        | VmChange::SetDrive { .. }
        | VmChange::RemoveDrive { .. }
        | VmChange::AddCd { .. }
        | VmChange::SetMedium { .. }
        | VmChange::AddCard { .. }
        | VmChange::SetCard { .. }
        | VmChange::RemoveCard { .. }
        | VmChange::MoveDisk { .. }
        | VmChange::CreateSnapshot { .. }
        | VmChange::RevertSnapshot { .. }
        | VmChange::DeleteSnapshot { .. } => change_part(cluster, wanted, restrict),
    };
    change.map(Box::new).map(PreparedAction::Change)
}
