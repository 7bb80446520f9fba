//! An edit that is applied in steps, to a definition and to its running VM.
//!
//! A step can be repeated, and both can change between two steps. So a device is found by what stays the same: a disk by its source,
//! a card by its MAC address. Each step is derived from the present state of both.

#[cfg(test)]
mod tests;

use hafen_cib::Element;
use hafen_vm_config::XlConfig;
use serde::{Deserialize, Serialize};

use super::pci::controllers;
use super::{ColdReason, DeviceEdit, EditError, HotPlug, Live, boot, find_card, find_drive};
use crate::xl::{disk, list, option};
use crate::{
    Card, DiskFormat, Drive, DriveKind, Hypervisor, ListedCard, ListedDrive, Mac, Requirement, VmDefinition,
};

/// A [`DeviceEdit`] that is safe to repeat.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeviceChange {
    /// It names a new drive's target, and a card by its MAC address if it has one.
    edit: DeviceEdit,
    /// The source of the disk that is removed or changed.
    disk: Option<String>,
    /// The number of cards before the change. It shows whether a card without a MAC address is removed already.
    cards: usize,
}

impl DeviceChange {
    /// Checks an edit. It may also remove a device that only the running VM has.
    pub fn new(
        mut edit: DeviceEdit,
        defined: &VmDefinition,
        running: Option<&VmDefinition>,
    ) -> Result<Self, EditError> {
        let is_removal = matches!(edit, DeviceEdit::RemoveDrive { .. } | DeviceEdit::RemoveCard { .. });
        let (holder, edited) = match (defined.edited(&edit, running), running) {
            (Err(missing @ (EditError::NoDrive { .. } | EditError::NoCard { .. })), Some(running))
                if is_removal =>
            {
                (running, running.edited(&edit, None).map_err(|_| missing)?)
            }
            (outcome, _) => (defined, outcome?),
        };
        let (drives, cards, mut disk) = (holder.drives(), holder.cards(), None);
        match &mut edit {
            DeviceEdit::AddDrive(drive) => drive.target = Some(edited.device),
            DeviceEdit::AddCard(_) => {}
            DeviceEdit::RemoveDrive { target }
            | DeviceEdit::SetDrive { target, .. }
            | DeviceEdit::SetMedium { target, .. } => {
                let drive = &drives[find_drive(&drives, target)?];
                target.clone_from(&drive.target);
                disk = drive.source.clone().filter(|_| drive.kind == DriveKind::Disk);
            }
            DeviceEdit::RemoveCard { card } | DeviceEdit::SetCard { card, .. } => {
                if let Some(mac) = &cards[find_card(&cards, card)?].mac {
                    card.clone_from(mac);
                }
            }
        }
        Ok(Self { edit, disk, cards: cards.len() })
    }

    pub fn edit(&self) -> &DeviceEdit {
        &self.edit
    }

    /// The source of the disk that is removed.
    pub fn removed_disk(&self) -> Option<&str> {
        self.disk.as_deref().filter(|_| matches!(self.edit, DeviceEdit::RemoveDrive { .. }))
    }

    /// The source of the disk or CD that the VM gets.
    pub fn new_source(&self) -> Option<&str> {
        match &self.edit {
            DeviceEdit::AddDrive(Drive { source, .. }) | DeviceEdit::SetMedium { source, .. } => {
                source.as_deref()
            }
            _ => None,
        }
    }

    /// The drive's target, or the card's MAC address or number.
    pub fn device(&self) -> &str {
        match &self.edit {
            DeviceEdit::AddDrive(drive) => drive.target.as_deref().unwrap_or_default(),
            DeviceEdit::AddCard(card) => card.mac.as_ref().map_or("", Mac::as_str),
            DeviceEdit::RemoveDrive { target }
            | DeviceEdit::SetDrive { target, .. }
            | DeviceEdit::SetMedium { target, .. } => target,
            DeviceEdit::RemoveCard { card } | DeviceEdit::SetCard { card, .. } => card,
        }
    }

    /// Returns the edit with the name that its device has in `vm`, or `None` if `vm` lacks the device.
    fn edit_for(&self, vm: &VmDefinition) -> Option<DeviceEdit> {
        let mut edit = self.edit.clone();
        match &mut edit {
            DeviceEdit::AddDrive(_) | DeviceEdit::AddCard(_) => {}
            DeviceEdit::RemoveDrive { target }
            | DeviceEdit::SetDrive { target, .. }
            | DeviceEdit::SetMedium { target, .. } => {
                let is_it = |drive: &ListedDrive| match drive.kind {
                    DriveKind::Disk => self.disk.is_some() && drive.source == self.disk,
                    DriveKind::Cd => self.disk.is_none() && drive.target == self.device(),
                };
                *target = vm.drives().into_iter().find(is_it)?.target;
            }
            DeviceEdit::RemoveCard { card } if card.parse::<Mac>().is_err() => {
                return (vm.cards().len() >= self.cards).then(|| self.edit.clone());
            }
            DeviceEdit::RemoveCard { card } => _ = find_card(&vm.cards(), card).ok()?,
            DeviceEdit::SetCard { card, change } => {
                let names = std::iter::once(card.clone()).chain(change.mac.as_ref().map(Mac::to_string));
                *card = names.into_iter().find(|name| find_card(&vm.cards(), name).is_ok())?;
            }
        }
        Some(edit)
    }

    /// Whether a definition has the change.
    pub fn is_in(&self, vm: &VmDefinition) -> bool {
        match (&self.edit, self.edit_for(vm)) {
            (DeviceEdit::AddDrive(new), _) => {
                let is_it = |drive: &ListedDrive| {
                    (drive.kind, &drive.source) == (new.kind, &new.source)
                        && (new.kind == DriveKind::Disk || drive.target == self.device())
                };
                // A snapshot turns a disk into a backing file.
                let is_base = |path: &String| vm.backing_files().any(|base| base == path);
                let is_written = new.kind == DriveKind::Disk && !new.is_read_only;
                vm.drives().iter().any(is_it) || is_written && new.source.as_ref().is_some_and(is_base)
            }
            (DeviceEdit::AddCard(Card { bridge, vlan, .. }), _) => {
                let link =
                    vlan.map_or_else(|| crate::vlan::xl_read(bridge), |tag| (bridge.clone(), Some(tag)));
                let is_it = |card: &ListedCard| {
                    card.mac.as_deref() == Some(self.device())
                        && (card.bridge.as_ref(), card.vlan) == (Some(&link.0), link.1)
                };
                vm.cards().iter().any(is_it)
            }
            (DeviceEdit::RemoveDrive { target }, edit) => {
                edit.is_none() && vm.drives().iter().all(|drive| drive.target != *target)
            }
            (DeviceEdit::RemoveCard { .. }, edit) => edit.is_none(),
            (_, edit) => edit.and_then(|edit| vm.edited(&edit, None).ok()).is_some_and(|new| {
                new.definition.drives() == vm.drives() && new.definition.cards() == vm.cards()
            }),
        }
    }

    /// Returns the definition with the change. `None` if its device has been replaced or removed meanwhile.
    pub fn applied_to(
        &self,
        defined: &VmDefinition,
        running: Option<&VmDefinition>,
    ) -> Result<Option<VmDefinition>, EditError> {
        if self.is_in(defined) {
            return Ok(Some(defined.clone()));
        }
        self.edit_for(defined)
            .map(|edit| defined.edited(&edit, running).map(|new| new.definition))
            .transpose()
    }

    /// Returns the definition without the device that the change has added.
    pub fn reverted(&self, defined: &VmDefinition) -> Result<VmDefinition, EditError> {
        let name = self.device().to_owned();
        let edit = match self.edit {
            DeviceEdit::AddCard(_) => DeviceEdit::RemoveCard { card: name },
            _ => DeviceEdit::RemoveDrive { target: name },
        };
        Ok(defined.edited(&edit, None)?.definition)
    }

    /// Returns the definition with the removed disk, as the VM runs with it.
    pub fn restored(
        &self,
        defined: &VmDefinition,
        running: &VmDefinition,
    ) -> Result<VmDefinition, EditError> {
        let is_it = |drive: &ListedDrive| drive.kind == DriveKind::Disk && drive.source == self.disk;
        let Some(drive) = running.drives().into_iter().find(is_it) else { return Ok(defined.clone()) };
        if defined.drives().iter().any(|other| other.target == drive.target) {
            return Err(EditError::TargetTaken(drive.target));
        }
        if defined.hypervisor != Hypervisor::Xl {
            return defined.with_disk_of(running, &drive.target).map_err(EditError::Invalid);
        }
        let plain = Drive::disk(
            drive.source.as_deref().unwrap_or_default(),
            drive.format.parse().unwrap_or(DiskFormat::Raw),
        );
        let edit = DeviceEdit::AddDrive(Drive {
            target: Some(drive.target),
            is_read_only: drive.is_read_only,
            ..plain
        });
        Ok(defined.edited(&edit, None)?.definition)
    }

    /// Returns what the running VM still needs, whether or not the definition has the change.
    pub fn steps(&self, defined: &VmDefinition, running: &VmDefinition) -> Result<Live, EditError> {
        let differs = Live::NextStart(ColdReason::Differs);
        match (&self.edit, self.edit_for(running)) {
            (DeviceEdit::RemoveCard { card } | DeviceEdit::SetCard { card, .. }, _)
                if card.parse::<Mac>().is_err() =>
            {
                Ok(Live::NextStart(ColdReason::NoMac))
            }
            (DeviceEdit::RemoveDrive { .. } | DeviceEdit::RemoveCard { .. }, None) => {
                Ok(Live::Now(Vec::new()))
            }
            (_, None) => Ok(differs),
            _ if self.is_in(running) => Ok(Live::Now(Vec::new())),
            // Adding it again to the definition as it was gives it the same address.
            (DeviceEdit::AddDrive(_) | DeviceEdit::AddCard(_), Some(edit)) => {
                let before = if self.is_in(defined) {
                    without_new_controllers(self.reverted(defined)?, running)
                } else {
                    defined.clone()
                };
                Ok(before.edited(&edit, Some(running)).map_or(differs, |new| new.live))
            }
            (_, Some(edit)) => Ok(running.edited(&edit, None)?.live),
        }
    }
}

/// Removes the SCSI controllers from a definition whose first SCSI drive has been taken out again, if the running VM has none.
fn without_new_controllers(defined: VmDefinition, running: &VmDefinition) -> VmDefinition {
    let has_none =
        crate::domain::parse(&running.text).is_ok_and(|live| controllers(live.root(), "scsi").is_empty());
    if !has_none || defined.drives().iter().any(|drive| drive.bus == "scsi") {
        return defined;
    }
    let without = defined.with_tree(|document| {
        let nodes: Vec<_> = controllers(document.root(), "scsi").into_iter().map(Element::node).collect();
        nodes.into_iter().for_each(|node| document.remove(node));
    });
    without.unwrap_or(defined)
}

impl HotPlug {
    /// Whether the step takes a device away, which needs a guest that runs.
    pub fn is_unplug(&self) -> bool {
        matches!(self, Self::Detach(_) | Self::BlockDetach(_) | Self::NetworkDetach(_))
    }
}

impl VmDefinition {
    /// Returns this xl definition, which has the disks of a running domain, with that domain's empty CD drives and cards. The
    /// latter are specifications. A card keeps the settings of its definition that the domain does not report.
    pub fn with_xl_devices(&self, empty_drives: &[String], cards: &[String]) -> Result<Self, String> {
        let config = XlConfig::parse(&self.text);
        let is_filled = |spec: &&str| disk(spec).is_some() || spec.contains(crate::CLOUD_INIT_FOLDER);
        let filled = config.values("disk").into_iter().filter(is_filled).map(str::to_owned);
        let disks = list(
            filled.chain(empty_drives.iter().map(|target| format!("vdev={target},devtype=cdrom,target="))),
        );
        let (own, mac) = (config.values("vif"), |spec: &str| option(spec, "mac").map(str::to_lowercase));
        // Which running card belongs to one without a MAC address is not known.
        let unnamed: Vec<String> =
            own.iter().filter(|spec| mac(spec).is_none()).map(|spec| (*spec).to_owned()).collect();
        let merged = |live: &String| {
            let Some(spec) = own.iter().find(|spec| mac(spec) == mac(live)) else {
                return unnamed.is_empty().then(|| live.clone());
            };
            let is_kept =
                |word: &&str| ["mac", "bridge", "model"].iter().all(|key| option(word, key).is_none());
            Some(spec.split(',').filter(is_kept).chain([live.as_str()]).collect::<Vec<_>>().join(","))
        };
        let cards = list(cards.iter().filter_map(merged).chain(unnamed.iter().cloned()));
        Self::parse(&config.with("disk", &disks).with("vif", &cards).into_text())
    }

    /// Describes the settings of devices that a running VM would change at its next start, beyond those of its parts.
    pub(crate) fn settings_against(&self, running: &Self) -> Vec<String> {
        let (drives, cards, mut changes) = (running.drives(), running.cards(), Vec::new());
        let defined = self.drives();
        for (verb, these, others) in [("lose", &drives, &defined), ("get", &defined, &drives)] {
            for drive in these.iter().filter(|one| one.kind == DriveKind::Cd && one.source.is_none()) {
                if others.iter().all(|other| other.target != drive.target) {
                    changes.push(format!("{verb} the CD drive {}", drive.target));
                }
            }
        }
        if self.hypervisor != Hypervisor::Xl
            && let (Ok(own), Ok(live)) =
                (crate::domain::parse(&self.text), crate::domain::parse(&running.text))
            && let Some(order) = boot::against(own.root(), live.root())
        {
            changes.push(format!("boot from {}", order.join(" or else ")));
        }
        for own in defined.iter().filter(|own| own.kind == DriveKind::Disk) {
            let live = drives.iter().find(|live| (&live.target, &live.source) == (&own.target, &own.source));
            if live.is_some_and(|live| live.discards != own.discards) {
                changes.push(format!(
                    "turn discard {} for {}",
                    if own.discards { "on" } else { "off" },
                    own.target
                ));
            }
        }
        for own in self.cards() {
            let Some((mac, live)) = own.mac.as_ref().zip(cards.iter().find(|live| live.mac == own.mac))
            else {
                continue;
            };
            if let Some(model) =
                own.model.as_ref().filter(|_| live.model.is_some() && live.model != own.model)
            {
                changes.push(format!("use the model {model} for the network card {mac}"));
            }
            let is_moved = self.hypervisor == Hypervisor::Xl
                && live.bridge.is_some()
                && (&live.bridge, live.vlan) != (&own.bridge, own.vlan);
            if let Some(bridge) = own.bridge.as_ref().filter(|_| is_moved) {
                let place = Requirement::Bridge(crate::vlan::xl_bridge(bridge, own.vlan)).subject();
                changes.push(format!("move the network card {mac} to {place}"));
            }
        }
        changes
    }
}
