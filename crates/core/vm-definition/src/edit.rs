//! Changes of a definition's drives and network cards, and how each is applied to the running VM.

pub(crate) mod boot;
mod cards;
mod change;
mod drives;
mod error;
mod pci;
#[cfg(test)]
mod tests;
pub(crate) mod xl;

use std::fmt;

use hafen_cib::{Document, Element, NodeId};
use serde::{Deserialize, Serialize};

use crate::device::is_bridge_name;
use crate::domain::{parse, remove_child, text_of};
use crate::{
    Bus, Card, CardModel, Drive, DriveKind, Hypervisor, ListedCard, ListedDrive, Mac, VlanBridge,
    VmDefinition,
};

pub(crate) use cards::append as append_card;
pub use change::DeviceChange;
pub(crate) use drives::append as append_drive;
pub(crate) use error::refuse_first;
pub use error::{EditError, XlLimit};

/// The drive names from `a` to `zz`.
const NAMES_MAXIMUM: u32 = 27 * 26;
/// The longest serial number that virtio, SATA and IDE pass to the guest.
const SERIAL_BYTES_MAXIMUM: usize = 20;
/// The longest serial number of a SCSI disk.
const SCSI_SERIAL_BYTES_MAXIMUM: usize = 36;

/// A change of one device. A card is named by its MAC address, or by its number from 1.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DeviceEdit {
    AddDrive(Drive),
    RemoveDrive {
        target: String,
    },
    SetDrive {
        target: String,
        change: DriveChange,
    },
    /// Inserts a CD, or ejects it.
    SetMedium {
        target: String,
        source: Option<String>,
    },
    /// The card needs a MAC address, such as [`crate::IdentitySeed::new_mac`].
    AddCard(Card),
    RemoveCard {
        card: String,
    },
    SetCard {
        card: String,
        change: CardChange,
    },
}

/// New settings of a drive. `None` keeps a setting.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DriveChange {
    pub bus: Option<Bus>,
    /// An empty one removes the serial number.
    pub serial: Option<String>,
    pub discard: Option<bool>,
    /// The devices from this place on move back by one. 0 takes the drive out of the boot order.
    pub boot_order: Option<u32>,
    pub is_read_only: Option<bool>,
}

/// New settings of a network card. `None` keeps a setting.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CardChange {
    pub bridge: Option<String>,
    /// `Some(None)` removes the tag.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub vlan: Option<Option<u16>>,
    pub model: Option<CardModel>,
    pub mac: Option<Mac>,
    pub is_down: Option<bool>,
}

/// Reads a field that is present, so that `null` differs from its absence.
fn present<'de, D: serde::Deserializer<'de>>(source: D) -> Result<Option<Option<u16>>, D::Error> {
    Option::<u16>::deserialize(source).map(Some)
}

/// The result of a [`DeviceEdit`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Edited {
    pub definition: VmDefinition,
    /// The drive's target or the card's MAC address, after the edit.
    pub device: String,
    pub live: Live,
}

/// Whether an edit can be applied to a running VM.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Live {
    /// By these steps, in their order. There are none if the VM runs that way already.
    Now(Vec<HotPlug>),
    NextStart(ColdReason),
}

/// A step that changes a running VM: a call of libvirt with a device's XML, or a subcommand of `xl`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HotPlug {
    Attach(String),
    Detach(String),
    Update(String),
    /// With a disk specification.
    BlockAttach(String),
    /// With a target.
    BlockDetach(String),
    /// With a network specification.
    NetworkAttach(String),
    /// With a MAC address.
    NetworkDetach(String),
    CdInsert {
        target: String,
        source: String,
    },
    /// With a target.
    CdEject(String),
}

/// Why an edit waits for the VM's next start.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ColdReason {
    /// This bus has no hot-plugging.
    Bus(String),
    NoFreeSlot,
    /// The device is in a PCI slot without hot-plugging.
    FixedSlot,
    /// libvirt's Xen driver takes a disk away by force if the guest has not released it within 10 s.
    WouldBeForced,
    /// The hypervisor reads this setting only when it creates the device.
    Setting,
    /// The running VM lacks the device, or has another one in its place.
    Differs,
    /// The definition gives the card no MAC address, by which it could be found.
    NoMac,
}

impl fmt::Display for ColdReason {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Bus(bus) => return write!(formatter, "the bus {bus} has no hot-plugging"),
            Self::NoFreeSlot => "the running VM has no free PCI slot for the device",
            Self::FixedSlot => "the device's PCI slot has no hot-plugging",
            Self::WouldBeForced => "libvirt would take the drive away from a Xen guest that still uses it",
            Self::Setting => "this setting cannot change while the VM runs",
            Self::Differs => "the VM runs with other devices than its definition has",
            Self::NoMac => "the card has no fixed MAC address",
        })
    }
}

/// An edit's device and its steps.
type Outcome = Result<(String, Live), EditError>;

pub(crate) fn check_drive(drive: &Drive) -> Result<(), EditError> {
    match &drive.source {
        None if drive.kind == DriveKind::Disk => Err(EditError::Path(String::new())),
        None => Ok(()),
        Some(path) => check_path(path),
    }
}

fn check_path(path: &str) -> Result<(), EditError> {
    if path.is_empty() || path.contains(char::is_control) {
        Err(EditError::Path(path.to_owned()))
    } else {
        Ok(())
    }
}

fn check_serial(serial: &str, bus: &str) -> Result<(), EditError> {
    let maximum = if bus == "scsi" { SCSI_SERIAL_BYTES_MAXIMUM } else { SERIAL_BYTES_MAXIMUM };
    let is_allowed = |sign: char| sign.is_ascii_alphanumeric() || "_.+- ".contains(sign);
    if serial.len() <= maximum && serial.chars().all(is_allowed) {
        return Ok(());
    }
    Err(EditError::Serial { serial: serial.to_owned(), maximum })
}

pub(crate) fn check_link(bridge: &str, vlan: Option<u16>) -> Result<(), EditError> {
    if !is_bridge_name(bridge) {
        return Err(EditError::Bridge(bridge.to_owned()));
    }
    vlan.map_or(Ok(()), |tag| VlanBridge::new(bridge, tag).map(drop).map_err(EditError::Vlan))
}

/// The position of a drive's name in the sequence `a`, …, `z`, `aa`, …, whatever its prefix and partition.
fn index_of(target: &str) -> Option<u32> {
    let letters = ["xvd", "vd", "sd", "hd"].into_iter().find_map(|prefix| target.strip_prefix(prefix))?;
    let letters = letters.trim_end_matches(|sign: char| sign.is_ascii_digit());
    if !(1..=2).contains(&letters.len()) || !letters.bytes().all(|letter| letter.is_ascii_lowercase()) {
        return None;
    }
    Some(letters.bytes().fold(0, |sum, letter| sum * 26 + u32::from(letter - b'a') + 1) - 1)
}

/// The drive name at a position: `vda`, …, `vdz`, `vdaa`.
fn name_at(prefix: &str, index: u32) -> String {
    let letter = |number: u32| char::from(b'a' + (number % 26) as u8);
    match index / 26 {
        0 => format!("{prefix}{}", letter(index)),
        first => format!("{prefix}{}{}", letter(first - 1), letter(index)),
    }
}

/// Checks the name that is given for a drive of QEMU, or returns the first free one.
fn free_name(prefix: &'static str, given: Option<&str>, taken: &[String]) -> Result<String, EditError> {
    let Some(target) = given.map(str::to_ascii_lowercase) else {
        let mut all = (0..NAMES_MAXIMUM).map(|index| name_at(prefix, index));
        return all.find(|name| !taken.contains(name)).ok_or_else(|| EditError::BusFull(prefix.to_owned()));
    };
    if index_of(&target).is_none_or(|index| name_at(prefix, index) != target) {
        return Err(EditError::Target { target, prefix });
    }
    if taken.contains(&target) { Err(EditError::TargetTaken(target)) } else { Ok(target) }
}

/// The position of a defined drive among those of the running VM. A disk that waits for another bus has another name there.
fn find_running(running: &[ListedDrive], drive: &ListedDrive) -> Result<Option<usize>, ColdReason> {
    let is_same = |one: &ListedDrive| {
        one.kind == drive.kind && (one.kind == DriveKind::Cd || one.source == drive.source)
    };
    match running.iter().position(|one| one.target == drive.target) {
        Some(at) if is_same(&running[at]) => Ok(Some(at)),
        Some(_) => Err(ColdReason::Differs),
        None => Ok(running.iter().position(|one| drive.kind == DriveKind::Disk && is_same(one))),
    }
}

/// The position of the drive with this target.
fn find_drive(drives: &[ListedDrive], target: &str) -> Result<usize, EditError> {
    drives.iter().position(|drive| drive.target.eq_ignore_ascii_case(target.trim())).ok_or_else(|| {
        let known = drives.iter().map(|drive| drive.target.clone()).collect();
        EditError::NoDrive { target: target.to_owned(), known }
    })
}

/// The position of the card with this MAC address or number.
fn find_card(cards: &[ListedCard], card: &str) -> Result<usize, EditError> {
    let position = match card.parse::<Mac>() {
        Ok(mac) => cards.iter().position(|one| one.mac.as_deref() == Some(mac.as_str())),
        Err(_) => card.trim().parse::<usize>().ok().and_then(|number| number.checked_sub(1)),
    };
    let missing = || EditError::NoCard { card: card.to_owned(), count: cards.len() };
    position.filter(|position| *position < cards.len()).ok_or_else(missing)
}

impl VmDefinition {
    /// The disks and CD drives, also the empty ones.
    pub fn drives(&self) -> Vec<ListedDrive> {
        match self.hypervisor {
            Hypervisor::Xl => xl::list_drives(&self.text),
            _ => parse(&self.text).map(|document| drives::list(document.root())).unwrap_or_default(),
        }
    }

    pub fn cards(&self) -> Vec<ListedCard> {
        match self.hypervisor {
            Hypervisor::Xl => xl::list_cards(&self.text),
            _ => parse(&self.text).map(|document| cards::list(document.root())).unwrap_or_default(),
        }
    }

    /// Returns this definition with one device changed, and everything else as it is.
    ///
    /// `running` is the definition that the VM runs with. A new device gets a name and an address that are free in both. Without
    /// it, [`Edited::live`] is for a VM that runs as it is defined.
    pub fn edited(&self, edit: &DeviceEdit, running: Option<&Self>) -> Result<Edited, EditError> {
        let running = running.unwrap_or(self);
        self.check_edit(edit, running)?;
        let (text, (device, live)) = if self.hypervisor == Hypervisor::Xl {
            xl::apply(self, running, edit)?
        } else {
            let mut document = parse(&self.text).map_err(EditError::Invalid)?;
            let live = parse(&running.text).map_err(EditError::Invalid)?;
            let outcome = apply(&mut document, live.root(), edit)?;
            (document.to_xml(), outcome)
        };
        Ok(Edited { definition: Self::parse(&text).map_err(EditError::Invalid)?, device, live })
    }

    /// Checks what is the same for all hypervisors.
    fn check_edit(&self, edit: &DeviceEdit, running: &Self) -> Result<(), EditError> {
        let must_be_free = |mac: &Mac, others: &[String]| match others.contains(&mac.0) {
            true => Err(EditError::MacTaken(mac.clone())),
            false => Ok(()),
        };
        match edit {
            DeviceEdit::AddDrive(drive) => {
                self.chain.must_not_hold("").map_err(EditError::Chain)?;
                check_drive(drive)
            }
            DeviceEdit::RemoveDrive { target } | DeviceEdit::SetDrive { target, .. } => {
                let keeps_layers = matches!(edit, DeviceEdit::SetDrive { change, .. } if change.bus.is_none() && change.is_read_only.is_none());
                if !keeps_layers {
                    self.chain
                        .must_not_hold(&target.trim().to_ascii_lowercase())
                        .map_err(EditError::Chain)?;
                }
                let mut jobs = self.disk_log.jobs.iter().cloned().chain(running.running_jobs());
                let job = jobs.find(|job| job.target.eq_ignore_ascii_case(target.trim()));
                job.map_or(Ok(()), |job| Err(EditError::BlockJob(job.target)))
            }
            DeviceEdit::SetMedium { target, source } => {
                let drives = self.drives();
                if drives[find_drive(&drives, target)?].kind != DriveKind::Cd {
                    return Err(EditError::NotCd(target.clone()));
                }
                source.as_deref().map_or(Ok(()), check_path)
            }
            DeviceEdit::AddCard(card) => {
                check_link(&card.bridge, card.vlan)?;
                must_be_free(card.mac.as_ref().ok_or(EditError::NoMac)?, &self.macs)
            }
            DeviceEdit::RemoveCard { .. } => Ok(()),
            DeviceEdit::SetCard { card, change } => {
                let mut cards = self.cards();
                let position = find_card(&cards, card)?;
                cards.remove(position);
                let others: Vec<String> = cards.into_iter().filter_map(|card| card.mac).collect();
                change.mac.as_ref().map_or(Ok(()), |mac| must_be_free(mac, &others))
            }
        }
    }
}

fn apply(document: &mut Document, live: Element<'_>, edit: &DeviceEdit) -> Outcome {
    match edit {
        DeviceEdit::AddDrive(drive) => drives::add_drive(document, live, drive),
        DeviceEdit::RemoveDrive { target } => drives::remove(document, live, target),
        DeviceEdit::SetDrive { target, change } => drives::set(document, live, target, change),
        DeviceEdit::SetMedium { target, source } => {
            drives::set_medium(document, live, target, source.as_deref())
        }
        DeviceEdit::AddCard(card) => cards::add_card(document, live, card),
        DeviceEdit::RemoveCard { card } => cards::remove(document, live, card),
        DeviceEdit::SetCard { card, change } => cards::set(document, live, card, change),
    }
}

/// Whether libvirt runs this domain with Xen.
fn is_xen(domain: Element<'_>) -> bool {
    domain.attribute("type") == Some("xen")
}

fn is_hvm(domain: Element<'_>) -> bool {
    domain.child("os").and_then(|os| text_of(os, "type")).as_deref() == Some("hvm")
}

/// Copies a device into a document of its own, and returns that with its root.
fn alone(device: Element<'_>) -> (Document, NodeId) {
    let mut document = Document::new("device");
    document.replace_root(device);
    let root = document.root().node();
    (document, root)
}

/// The XML that attaches a new device. It has no boot order, which could conflict with that of the running domain.
fn plug_xml(device: Element<'_>) -> String {
    let (mut document, root) = alone(device);
    remove_child(&mut document, root, "boot");
    document.root().to_xml()
}
