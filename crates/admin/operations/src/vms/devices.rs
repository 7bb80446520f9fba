//! Adds, changes and removes the disks, network cards and CDs of a VM, in its definition and while it runs.

pub(super) mod choice;
mod definition;
mod listing;
mod task;
mod tpm;

use hafen_api::ResourceState;
use hafen_cib::Cib;
use hafen_fix::Objection;
use hafen_vm_definition::{
    Bus, Card, CardChange, ColdReason, DeviceChange, DeviceEdit, Drive, DriveChange, DriveKind, HotPlug,
    Hypervisor, ListedDrive, Live, VmDefinition,
};

use self::choice::{choose_cd_drive, find_drive, noun};
use super::advice::seems_linux;
use super::disks::{NewDisks, is_silent};
use super::{DiskSource, DiskSpec, PreparedChange, Storage, refuse, stored};
use crate::hypervisor::{
    DiskPath, ForeignImage, IdentifyDisk, ImageFormat, InspectDevices, NewFile, RunningVm, identities,
};
use crate::pools::{pool_of_volume, pools};
use crate::{Cluster, Failure, images};

pub use listing::{CardListing, DriveListing, Pending};
pub use task::ChangeDevices;
pub use tpm::TpmChange;

/// Limit of the names that are tried for a new disk. A removed disk that was kept still has its name.
const NAMES_MAXIMUM: usize = 100;

/// A change of one device. A drive is named by its target or its path, and needs no name if it is the only one of its kind. A card
/// is named by its MAC address or its number from 1. A medium is a path, or the name of one of the cluster's images.
#[derive(Debug, Clone)]
pub enum DeviceSpec {
    AddDisk {
        disk: DiskSpec,
        storage: Storage,
    },
    AddCd {
        medium: Option<String>,
        bus: Option<Bus>,
    },
    /// With `deletes`, a disk's file or volume is deleted too.
    RemoveDrive {
        kind: DriveKind,
        drive: Option<String>,
        deletes: bool,
    },
    SetDrive {
        kind: DriveKind,
        drive: Option<String>,
        change: DriveChange,
    },
    /// Inserts a CD, or ejects it. `is_forced` overrides a tray that the guest has locked.
    SetMedium {
        drive: Option<String>,
        medium: Option<String>,
        is_forced: bool,
    },
    /// A card without a MAC address gets a random one.
    AddCard(Card),
    RemoveCard {
        card: String,
    },
    SetCard {
        card: String,
        change: CardChange,
    },
}

/// The state of a VM, with its host if it runs.
pub(super) enum Place {
    Off,
    /// It starts, stops or migrates, or its state is unknown.
    Unsteady,
    On(String, Box<RunningVm>),
}

impl Place {
    fn running(&self) -> Option<&VmDefinition> {
        if let Self::On(_, running) = self { Some(&running.definition) } else { None }
    }
}

impl Cluster {
    pub(super) fn place_of(&mut self, vm: &str, defined: &VmDefinition) -> Result<Place, Failure> {
        let status = self.running()?.brief_status()?;
        let Some(report) = status.resources.iter().find(|one| one.id == vm).filter(|_| status.quorate) else {
            return Ok(Place::Unsteady);
        };
        match (report.resource_state(), &report.hosts[..]) {
            (ResourceState::Stopped | ResourceState::Failed, []) => Ok(Place::Off),
            (ResourceState::Running | ResourceState::Paused, [host]) => {
                match self.call(host, &InspectDevices { resource: vm.to_owned(), vm: defined.clone() }) {
                    Ok(Some(running)) => Ok(Place::On(host.clone(), Box::new(running))),
                    Err(failure) if !is_silent(&failure) => Err(failure),
                    _ => Ok(Place::Unsteady),
                }
            }
            _ => Ok(Place::Unsteady),
        }
    }
}

/// The pool of a VM's first disk, which is the default for further ones.
fn usual_pool(cib: &Cib, defined: &VmDefinition) -> Option<String> {
    let first = defined.disks.iter().find(|disk| disk.is_exclusive())?;
    let holders = pools(cib)
        .into_iter()
        .filter(|(_, pool)| std::path::Path::new(&first.source).starts_with(pool.folder()));
    holders.max_by_key(|(_, pool)| pool.folder().len()).map(|(name, _)| name)
}

/// An edit with what else its task needs.
struct Planned {
    edit: DeviceEdit,
    title: String,
    file: Option<NewFile>,
    /// The disk or CD that the drive has before the edit.
    old_source: Option<String>,
}

impl PreparedChange {
    /// Plans a further disk. A new one gets the first name that no file has.
    fn plan_further_disk(
        &mut self,
        vm: &str,
        defined: &VmDefinition,
        disk: &DiskSpec,
        storage: &Storage,
    ) -> Result<(Drive, Option<NewFile>), Failure> {
        let pool = storage
            .pool
            .clone()
            .or_else(|| usual_pool(&self.base, defined).filter(|_| storage.folder.is_none()));
        let storage = Storage { pool, ..storage.clone() };
        // A discard would release the reserved space of a preallocated disk.
        let disk = DiskSpec { discard: disk.discard.or(storage.is_thin.then_some(true)), ..disk.clone() };
        let host = self
            .hosts
            .running(&defined.name)?
            .map(|(host, _)| host)
            .or_else(|| self.homes(vm, &[]).into_iter().next());
        let first = defined.drives().iter().filter(|drive| drive.kind == DriveKind::Disk).count() + 1;
        for number in first..first + NAMES_MAXIMUM {
            let planned = self.plan_disk(defined.hypervisor, vm, number, &disk, &storage)?;
            let is_taken = planned.file.as_ref().zip(host.as_ref()).is_some_and(|(file, host)| {
                let disk = DiskPath {
                    path: file.path.clone(),
                    is_volume: pool_of_volume(&self.base, &file.path).is_some(),
                };
                // An error here shows again in the check of the folder, or in the writer.
                matches!(self.hosts.ask(host, &IdentifyDisk { disk }), Ok(Some(_)))
            });
            if !is_taken {
                return Ok((planned.drive, planned.file));
            }
        }
        refuse(format!(
            "{NAMES_MAXIMUM} names for a new disk of {vm} are in use. Delete the disks that it no longer has"
        ))
    }

    fn plan_edit(
        &mut self,
        vm: &str,
        defined: &VmDefinition,
        running: Option<&VmDefinition>,
        spec: &DeviceSpec,
    ) -> Result<Planned, Failure> {
        let find = |kind: DriveKind, name: &Option<String>, more: Option<&VmDefinition>| {
            let is_removal = matches!(spec, DeviceSpec::RemoveDrive { .. });
            find_drive(vm, std::iter::once(defined).chain(more), kind, name.as_deref(), is_removal)
        };
        let path = |cib: &Cib, medium: &Option<String>| {
            medium.as_deref().map(|text| images::cd_path(cib, text)).transpose()
        };
        let (mut file, mut old_source) = (None, None);
        let (edit, title) = match spec {
            DeviceSpec::AddDisk { disk, storage } => {
                let (drive, new) = self.plan_further_disk(vm, defined, disk, storage)?;
                file = new;
                (DeviceEdit::AddDrive(drive), format!("Add a disk to {vm}"))
            }
            DeviceSpec::AddCd { medium, bus } => {
                let drive = Drive { bus: *bus, ..Drive::cd(path(&self.base, medium)?.as_deref()) };
                (DeviceEdit::AddDrive(drive), format!("Add a CD drive to {vm}"))
            }
            DeviceSpec::RemoveDrive { kind, drive, .. } => {
                let ListedDrive { target, source, .. } = find(*kind, drive, running)?;
                let title = format!("Remove the {} {target} from {vm}", noun(*kind));
                old_source = source;
                (DeviceEdit::RemoveDrive { target }, title)
            }
            DeviceSpec::SetDrive { kind, drive, change } => {
                let target = find(*kind, drive, None)?.target;
                let title = format!("Change the {} {target} of {vm}", noun(*kind));
                (DeviceEdit::SetDrive { target, change: change.clone() }, title)
            }
            DeviceSpec::SetMedium { drive, medium, .. } => {
                let medium = path(&self.base, medium)?;
                let ListedDrive { target, source, .. } = match drive {
                    Some(_) => find(DriveKind::Cd, drive, None)?,
                    None => choose_cd_drive(vm, defined, medium.as_deref())?,
                };
                let title = format!(
                    "{} the CD in {target} of {vm}",
                    if medium.is_some() { "Change" } else { "Eject" }
                );
                old_source = source;
                (DeviceEdit::SetMedium { target, source: medium }, title)
            }
            DeviceSpec::AddCard(card) => {
                let mac = card.mac.clone().unwrap_or_else(|| identities().new_mac());
                (
                    DeviceEdit::AddCard(Card { mac: Some(mac), ..card.clone() }),
                    format!("Add a network card to {vm}"),
                )
            }
            DeviceSpec::RemoveCard { card } => (
                DeviceEdit::RemoveCard { card: card.clone() },
                format!("Remove the network card {card} from {vm}"),
            ),
            DeviceSpec::SetCard { card, change } => (
                DeviceEdit::SetCard { card: card.clone(), change: change.clone() },
                format!("Change the network card {card} of {vm}"),
            ),
        };
        Ok(Planned { edit, title, file, old_source })
    }
}

/// Whether a disk that the running VM cannot release leaves its definition now, and the VM at its next start. Until then, no other
/// VM gets the disk, since the hosts report it in use. They cannot do that for a guest of xl that has migrated.
fn removal_waits(
    change: &DeviceChange,
    defined: &VmDefinition,
    running: Option<&VmDefinition>,
    deletes: bool,
) -> bool {
    change.removed_disk().is_some()
        && !deletes
        && defined.hypervisor != Hypervisor::Xl
        && running.is_some_and(|running| matches!(change.steps(defined, running), Ok(Live::NextStart(_))))
}

/// Describes when the VM gets a change. Refuses one that cannot be made safely now. Returns `None` if the VM needs nothing.
fn describe_timing(
    vm: &str,
    change: &DeviceChange,
    defined: &VmDefinition,
    place: &Place,
    waits: bool,
) -> Result<Option<String>, Failure> {
    let (host, running) = match place {
        Place::Off => return Ok(None),
        Place::Unsteady => {
            return Ok(Some(format!("  The change waits until {vm} runs on one host, or is off.")));
        }
        Place::On(host, running) => (host, running),
    };
    match change.steps(defined, &running.definition).map_err(Objection::from)? {
        Live::Now(steps) if steps.is_empty() => Ok(None),
        Live::Now(steps)
            if running.is_paused
                && (defined.hypervisor != Hypervisor::Kvm || steps.iter().any(HotPlug::is_unplug)) =>
        {
            refuse(format!(
                "{vm} is paused, so its guest cannot take this change. Run `hafen vm resume {vm}`"
            ))
        }
        Live::Now(steps)
            if steps
                .iter()
                .any(|step| matches!(step, HotPlug::BlockAttach(_) | HotPlug::NetworkAttach(_)))
                && hafen_vm_config::XlConfig::parse(&defined.text).is_hvm() =>
        {
            Ok(Some(format!(
                "  This applies at once, on {host}. A guest without Xen's drivers does not see it before its next start."
            )))
        }
        Live::Now(_) => Ok(Some(format!("  This applies at once, on {host}."))),
        Live::NextStart(why) if waits => Ok(Some(format!(
            "  {vm} keeps the disk until its next start, which may be a failover, because {why}."
        ))),
        Live::NextStart(why) if change.removed_disk().is_some() => {
            refuse(task::cannot_unplug(vm, change, &why))
        }
        Live::NextStart(why) => {
            let reason = listing::reason_in_words(&why, defined, &running.definition);
            // The new disk needs a SCSI controller that only the definition has.
            let lacks_controller = why == ColdReason::Differs
                && defined.hypervisor == Hypervisor::Kvm
                && matches!(change.edit(), DeviceEdit::AddDrive(Drive { kind: DriveKind::Disk, .. }));
            let other = if lacks_controller { " A disk on the bus virtio needs no restart." } else { "" };
            Ok(Some(format!(
                "  This applies from the next start of {vm}, because {reason}. Run `hafen vm restart {vm}` to apply it.{other}"
            )))
        }
    }
}

/// Describes the device as the new definition has it, with the warnings about the change.
fn describe_device(
    change: &DeviceChange,
    (old, new): (&VmDefinition, &VmDefinition),
    is_live: bool,
) -> Vec<String> {
    let mut lines = Vec::new();
    let (before, cards) = (old.drives(), old.cards());
    let is_changed = |drive: &ListedDrive| {
        before.iter().all(|other| ListedDrive { boot_order: drive.boot_order, ..other.clone() } != *drive)
            || drive.target == change.device() && !before.contains(drive)
    };
    lines.extend(
        new.drives()
            .iter()
            .filter(|drive| is_changed(drive))
            .map(|drive| format!("  {}.", listing::drive_in_words(drive))),
    );
    lines.extend(
        new.cards()
            .iter()
            .filter(|card| !cards.contains(card))
            .map(|card| format!("  {}.", listing::card_in_words(card))),
    );
    if let DeviceEdit::SetDrive { target, .. } = change.edit()
        && let Some(renamed) =
            new.drives().iter().find(|drive| before.iter().all(|old| old.target != drive.target))
    {
        lines.insert(0, format!("  {target} becomes {}.", renamed.target));
    }
    let first = before
        .iter()
        .filter(|drive| !drive.is_read_only)
        .min_by_key(|drive| drive.boot_order.unwrap_or(u32::MAX));
    let is_first = first.is_some_and(|drive| drive.target == change.device());
    match change.edit() {
        DeviceEdit::RemoveDrive { target } if change.removed_disk().is_some() => {
            lines.extend(
                is_first.then(|| format!("Warning: {target} is the disk that {} boots from.", old.name)),
            );
            lines.extend(is_live.then(|| {
                "Warning: a guest that has the disk mounted loses what it has not written yet.".to_owned()
            }));
        }
        DeviceEdit::SetDrive {
            change: DriveChange { bus: Some(bus @ (Bus::Virtio | Bus::Scsi)), .. },
            ..
        } if is_first
            && !seems_linux(old)
            && before.iter().all(|drive| drive.bus != bus.as_str() || drive.is_read_only) =>
        {
            lines.push(format!(
                "Warning: if the guest is Windows, it boots from the bus {bus} only after it has run with a disk there. Add a small one with `hafen vm disk add`."
            ));
        }
        _ => {}
    }
    lines
}

impl Cluster {
    /// Prepares a change of one device. With `restrict`, the VM is banned from the hosts that lack something for it.
    pub fn prepare_device_change(
        &mut self,
        vm: &str,
        spec: &DeviceSpec,
        restrict: bool,
    ) -> Result<PreparedChange, Failure> {
        let mut prepared = self.prepare()?;
        let old = stored(&prepared.base, vm)?;
        let place = self.place_of(vm, &old)?;
        let Planned { edit, title, file, old_source } =
            prepared.plan_edit(vm, &old, place.running(), spec)?;
        let change = DeviceChange::new(edit, &old, place.running()).map_err(Objection::from)?;
        let is_stored = change.is_in(&old);
        if let (true, DeviceEdit::AddDrive(Drive { source: Some(path), .. })) = (is_stored, change.edit()) {
            return refuse(format!("{vm} has the disk {path} already"));
        }
        let deletes =
            matches!(spec, DeviceSpec::RemoveDrive { deletes: true, .. }) && change.removed_disk().is_some();
        let waits = removal_waits(&change, &old, place.running(), deletes);
        let timing = describe_timing(vm, &change, &old, &place, waits)?;
        if is_stored && (waits || timing.is_none()) {
            return Ok(PreparedChange::unchanged(prepared.base, prepared.hosts));
        }
        let new =
            change.applied_to(&old, place.running()).map_err(Objection::from)?.ok_or(Failure::Outdated)?;
        let mut lines = vec![format!("{title}.")];
        lines.extend(file.iter().map(|file| format!("  {}", file.describe())));
        match change.removed_disk() {
            Some(path) if deletes => {
                let (_, disk) = prepared.deletable_disk(vm, path, Some(&new))?;
                lines.push(format!("  Delete {}. That cannot be undone.", disk.path));
            }
            Some(path) => lines.push(format!("  Its data stays in {path}.")),
            None => {}
        }
        lines.extend(timing);
        lines.extend(describe_device(&change, (&old, &new), place.running().is_some() && !waits));
        prepared.lines.splice(0..0, lines);
        let steps = place.running().map(|running| change.steps(&old, running));
        prepared.waits_for_start = matches!(steps, Some(Ok(Live::NextStart(_))));

        let files = Vec::from_iter(file);
        let fit = prepared.store_devices(vm, (&old, new), &files, restrict)?;
        prepared.hosts.check_writers(&fit.home, &files)?;
        let warnings =
            prepared.hosts.check_space(&prepared.base, &fit.home, &files, &prepared.source_bytes)?;
        prepared.lines.extend(warnings);
        let sharers = prepared.sharers_of(old.hypervisor, &fit, &files);
        let folder =
            prepared.work.property("vm-folder").filter(|_| prepared.base.property("vm-folder").is_none());
        prepared.devices = Some(ChangeDevices {
            vm: vm.to_owned(),
            title,
            old_source,
            disks: NewDisks::of(&prepared.base, fit.home, sharers, files),
            deletes,
            waits,
            is_delay_announced: prepared.waits_for_start,
            is_forced: matches!(spec, DeviceSpec::SetMedium { is_forced: true, .. }),
            restrict,
            folder: folder.map(str::to_owned),
            change,
        });
        self.foresee_harmless(vm, prepared)
    }

    /// Prepares a copy of an image file as a further disk. The file is on `host`, or else on the host that the client is connected
    /// to. `disk` gives the place, size, format and bus of the copy.
    pub fn prepare_disk_import(
        &mut self,
        vm: &str,
        (host, path, format): (Option<&str>, &str, Option<ImageFormat>),
        (disk, storage): (DiskSpec, Storage),
        restrict: bool,
    ) -> Result<PreparedChange, Failure> {
        let host = self.source_host(host)?;
        let mut image = ForeignImage { format, ..ForeignImage::file(path, Some(&host)) };
        let info = self.inspect_image(&mut image)?;
        if info.is_iso && format.is_none() {
            return refuse(format!("{path} is a CD image. `hafen vm cd set {vm}` inserts one"));
        }
        let disk =
            DiskSpec { source: DiskSource::Foreign { image: Box::new(image), mib: info.mib() }, ..disk };
        self.prepare_device_change(vm, &DeviceSpec::AddDisk { disk, storage }, restrict)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_removal_waits_unless_the_disk_could_be_deleted_or_given_away_meanwhile() {
        let waits = |text: &str, target: &str, deletes: bool| {
            let vm = VmDefinition::parse(text).expect("a definition");
            let edit = DeviceEdit::RemoveDrive { target: target.to_owned() };
            removal_waits(&DeviceChange::new(edit, &vm, Some(&vm)).expect("valid"), &vm, Some(&vm), deletes)
        };
        let kvm = "<domain type='kvm'><name>a</name><memory>65536</memory><devices>
            <disk><source file='/a'/><target dev='sda' bus='sata'/></disk>
            <disk><source file='/b'/><target dev='vda' bus='virtio'/></disk></devices></domain>";
        assert!(waits(kvm, "sda", false) && !waits(kvm, "sda", true) && !waits(kvm, "vda", false));
        assert!(!waits("name = 'a'\ntype = 'hvm'\ndisk = [ '/a,raw,hda,w' ]", "hda", false));
    }
}
