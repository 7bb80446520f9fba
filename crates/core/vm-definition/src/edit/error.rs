//! The reasons why hardware is refused.

use std::fmt;

use crate::{Bus, CardModel, Mac};

/// Hardware that Xen does not have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum XlLimit {
    Bus(Bus),
    CardModel(CardModel),
    /// An HVM guest has four emulated drives, and only these can be CD drives.
    EmulatedDrives,
    /// xl does not start an HVM guest with a read-only disk in one of those places.
    ReadOnlyEmulated,
    EmptyCd,
    Serial,
    BootOrder,
    LinkState,
    PciSlot,
    Uefi,
    Tpm,
    CpuModel,
    Topology,
    MachineType,
    Rng,
    Smbios,
    GenerationId,
    /// Hyper-V features are only for HVM guests.
    HyperV,
}

impl fmt::Display for XlLimit {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Bus(bus) => {
                return write!(formatter, "this Xen guest cannot have the bus {bus}. Leave the bus out to use Xen's own");
            }
            Self::CardModel(model) => {
                return write!(formatter, "this Xen guest cannot have a card of the model {model}. Leave the model out to use Xen's own");
            }
            Self::EmulatedDrives => "Xen emulates only four drives, and all are in use. Remove a disk or a CD drive",
            Self::ReadOnlyEmulated => "Xen emulates the drives a to d of an HVM guest, and such a disk cannot be read-only",
            Self::EmptyCd => "a Xen guest without HVM cannot have an empty CD drive. Give it an image, or remove the drive",
            Self::Serial => "Xen cannot give a disk a serial number",
            Self::BootOrder => "Xen has no boot order for single devices. It boots from the first disk, then from a CD",
            Self::LinkState => "Xen cannot unplug the cable of a card. Remove the card instead",
            Self::PciSlot => "Xen cannot put a card into a given PCI slot",
            Self::Uefi => "UEFI and Secure Boot need KVM, because Debian's UEFI firmware does not boot on Xen",
            Self::Tpm => "a TPM needs KVM, because Xen cannot migrate one",
            Self::CpuModel => "Xen has no CPU models. Its guests see the host's CPU",
            Self::Topology => "Xen cannot divide a guest's CPUs into sockets and threads",
            Self::MachineType => "Xen has no machine types",
            Self::Rng => "Xen has no random device for guests",
            Self::Smbios => "SMBIOS entries need KVM",
            Self::GenerationId => "Xen cannot give a guest a fixed generation id",
            Self::HyperV => "Xen has Hyper-V features only for HVM guests",
        })
    }
}

/// Why a device cannot be added, changed or removed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum EditError {
    NoDrive {
        target: String,
        known: Vec<String>,
    },
    NoCard {
        card: String,
        count: usize,
    },
    NotCd(String),
    TargetTaken(String),
    /// A name that does not fit the bus, and the prefix of those that do.
    Target {
        target: String,
        prefix: &'static str,
    },
    BusFull(String),
    NoIde,
    VirtioCd,
    ReadOnlyBus(String),
    WritableCd,
    Path(String),
    Serial {
        serial: String,
        maximum: usize,
    },
    /// A block job is moving this disk.
    BlockJob(String),
    Chain(crate::ChainError),
    Bridge(String),
    /// A card that is not on a bridge cannot get a VLAN tag.
    NoBridge,
    /// The reason why a bridge cannot have a tag.
    Vlan(String),
    NoMac,
    MacTaken(Mac),
    PciSlot(u8),
    Xl(XlLimit),
    /// The reason why the definition cannot be read or stored.
    Invalid(String),
}

impl fmt::Display for EditError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoDrive { target, known } if known.is_empty() => {
                write!(out, "the VM has no drive '{target}'")
            }
            Self::NoDrive { target, known } => {
                write!(out, "the VM has no drive '{target}', only {}", known.join(", "))
            }
            Self::NoCard { card, count: 0 } => write!(out, "the VM has no network card '{card}'"),
            Self::NoCard { card, count } => {
                write!(
                    out,
                    "the VM has no network card '{card}'. Give a card's MAC address, or its number, at most {count}"
                )
            }
            Self::NotCd(target) => write!(out, "{target} is a disk, not a CD drive"),
            Self::TargetTaken(target) => write!(out, "the name {target} is in use by another drive"),
            Self::Target { target, prefix } => {
                write!(out, "a drive on this bus has a name such as {prefix}b, not '{target}'")
            }
            Self::BusFull(bus) => write!(out, "the bus {bus} is full. Choose another bus"),
            Self::NoIde => {
                out.write_str("a q35 machine has no IDE. Choose the bus sata, or the machine type i440fx")
            }
            Self::VirtioCd => out.write_str("a CD drive cannot have the bus virtio. Choose sata or scsi"),
            Self::ReadOnlyBus(bus) => {
                write!(out, "a disk on the bus {bus} cannot be read-only. Choose virtio or scsi")
            }
            Self::WritableCd => out.write_str("a CD drive is always read-only"),
            Self::Path(path) => write!(out, "{path:?} is not the path of a file or device"),
            Self::Serial { serial, maximum } => {
                write!(
                    out,
                    "a serial number has at most {maximum} letters, digits, spaces and _.+- on this bus, unlike {serial:?}"
                )
            }
            Self::BlockJob(target) => {
                write!(out, "a block job is moving the disk {target}. Try again when it has ended")
            }
            Self::Bridge(name) => write!(out, "'{name}' is not the name of a bridge"),
            Self::NoBridge => out.write_str("the card is not on a bridge. Give a bridge with the VLAN tag"),
            Self::NoMac => out.write_str("a new card needs a MAC address"),
            Self::MacTaken(mac) => write!(out, "another card of the VM has the MAC address {mac}"),
            Self::PciSlot(slot) => {
                write!(out, "the PCI slot {slot} is not free. Choose a free one from 3 to 30")
            }
            Self::Chain(error) => write!(out, "{error}"),
            Self::Xl(limit) => write!(out, "{limit}"),
            Self::Vlan(why) | Self::Invalid(why) => out.write_str(why),
        }
    }
}

impl std::error::Error for EditError {}

impl From<XlLimit> for EditError {
    fn from(limit: XlLimit) -> Self {
        Self::Xl(limit)
    }
}

impl From<EditError> for String {
    fn from(error: EditError) -> Self {
        error.to_string()
    }
}

/// Fails with the first limit that applies.
pub(crate) fn refuse_first(limits: &[(bool, XlLimit)]) -> Result<(), EditError> {
    limits.iter().find(|(applies, _)| *applies).map_or(Ok(()), |(_, limit)| Err(EditError::Xl(*limit)))
}
