//! The subcommands of `hafen vm` for disks, network cards, CDs and the TPM.

use std::path::PathBuf;

use clap::{ArgGroup, Args, Subcommand};
use hafen_operations::hypervisor::ImageFormat;
use hafen_operations::{DiskSpec, parse_disk_mib};
use hafen_vm_definition::{Bus, Card, CardModel, DiskFormat, Mac, parse_switch};

use super::create::disk;
use super::snapshot::{LayerOptions, SnapshotCommand};
use super::{NewDisks, PreviewOptions};

#[derive(Debug, Subcommand)]
pub(crate) enum DeviceCommand {
    /// List, add, import, change, move and remove the disks of a virtual machine
    #[command(subcommand)]
    Disk(DiskCommand),
    /// Create, list and delete the snapshots of a virtual machine, and go back to one
    #[command(subcommand)]
    Snapshot(SnapshotCommand),
    /// List, add, change and remove the network cards of a virtual machine
    #[command(subcommand)]
    Nic(NicCommand),
    /// List, add and remove the CD drives of a virtual machine, and change their CDs
    #[command(subcommand)]
    Cd(CdCommand),
    /// Add or remove the TPM of a virtual machine
    #[command(subcommand)]
    Tpm(TpmCommand),
}

impl DeviceCommand {
    pub(crate) fn changes_anything(&self) -> bool {
        !matches!(
            self,
            Self::Disk(DiskCommand::List(_))
                | Self::Snapshot(SnapshotCommand::List(_))
                | Self::Nic(NicCommand::List(_))
                | Self::Cd(CdCommand::List(_))
        )
    }
}

#[derive(Debug, Args)]
pub(crate) struct DeviceList {
    /// Name of the VM
    pub(crate) vm: String,
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Subcommand)]
pub(crate) enum TpmCommand {
    /// Add a TPM 2.0 from the next start, or take over the one that libvirt runs for an imported VM
    ///
    /// The cluster keeps its state beside the VM's first disk, so it follows a live migration and a failover. The VM must be off
    /// if a state is copied.
    #[command(
        after_help = "Examples:\n  hafen vm tpm add win\n  hafen vm tpm add win --state /srv/vms/win-tpm.img"
    )]
    Add {
        /// Name of the VM
        vm: String,
        /// Begin with a copy of this state: that of a removed TPM, swtpm's tpm2-00.permall, or Proxmox's tpmstate0
        #[arg(long, value_name = "PATH")]
        state: Option<PathBuf>,
        /// Keep the state in this pool
        #[arg(long, value_name = "POOL", conflicts_with = "folder")]
        pool: Option<String>,
        /// Keep the state in this shared folder
        #[arg(long, value_name = "FOLDER")]
        folder: Option<PathBuf>,
        #[command(flatten)]
        how: PreviewOptions,
    },
    /// Remove the TPM from the next start. Its state is kept
    Remove {
        /// Name of the VM
        vm: String,
        #[command(flatten)]
        how: PreviewOptions,
    },
}

#[derive(Debug, Subcommand)]
pub(crate) enum DiskCommand {
    /// List the disks, and what the next start changes
    List(DeviceList),
    /// Add a new or an existing disk. A running VM gets it at once, unless its bus is SATA or IDE
    ///
    /// By default, the disk is on the bus of the VM's first disk, and a new one is in that disk's pool.
    #[command(
        after_help = "Examples:\n  hafen vm disk add web 50G\n  hafen vm disk add web san:50G,bus=scsi\n  hafen vm disk add web /srv/vms/data.qcow2"
    )]
    Add {
        /// Name of the VM
        vm: String,
        /// A size, or a file or device that all hosts share. ,format=raw|qcow2 and ,bus=virtio|scsi|sata|ide may follow
        #[arg(value_name = "[POOL:]SIZE|PATH", value_parser = disk)]
        disk: DiskSpec,
        /// Give blocks that the guest discards back to the storage (default: on with --thin)
        #[arg(long, value_name = "on|off", value_parser = parse_switch)]
        discard: Option<bool>,
        #[command(flatten)]
        how: PreviewOptions,
        #[command(flatten)]
        storage: NewDisks,
    },
    /// Copy a disk image of this host into a pool, and add the copy as a further disk
    ///
    /// The image can be raw, qcow2, VMDK, VHD, VHDX or VDI. It is not changed.
    #[command(after_help = "Example:\n  hafen vm disk import web ./data.vmdk --pool san")]
    Import(DiskImport),
    /// Change the bus, the discard or the boot order of a disk from the next start, or enlarge it at once
    #[command(group = ArgGroup::new("setting").required(true).multiple(true))]
    #[command(
        after_help = "Examples:\n  hafen vm disk set web vdb --size 80G\n  hafen vm disk set win sda --bus virtio"
    )]
    Set {
        /// Name of the VM
        vm: String,
        /// Name of the disk, such as vdb. A VM's only disk needs none
        disk: Option<String>,
        /// The bus. The disk gets another name with it
        #[arg(long, group = "setting", value_name = "virtio|scsi|sata|ide")]
        bus: Option<Bus>,
        /// Give blocks that the guest discards back to the storage
        #[arg(long, group = "setting", value_name = "on|off", value_parser = parse_switch)]
        discard: Option<bool>,
        /// Its place among the devices that the firmware tries, from 1. 0 takes it out
        #[arg(long, group = "setting", value_name = "NUMBER")]
        boot_order: Option<u32>,
        /// The new size. A disk can only grow
        #[arg(long, group = "setting", value_name = "SIZE", value_parser = size, conflicts_with_all = ["bus", "discard", "boot_order"])]
        size: Option<u64>,
        #[command(flatten)]
        how: PreviewOptions,
    },
    /// Move a disk to another pool, and delete the old copy. The VM may run meanwhile
    #[command(
        after_help = "Examples:\n  hafen vm disk move web vda san\n  hafen vm disk move web vda /srv/vms"
    )]
    Move {
        /// Name of the VM
        vm: String,
        /// Name of the disk, such as vdb, or its path
        disk: String,
        /// Name of a pool, or a folder that all hosts share
        pool: String,
        #[command(flatten)]
        how: LayerOptions,
    },
    /// Remove a disk, once the guest has released it. Its data stays unless you give --delete
    Remove {
        /// Name of the VM
        vm: String,
        /// Name of the disk, such as vdb, or its path
        disk: String,
        /// Delete its file or pool volume too. That cannot be undone
        #[arg(long)]
        delete: bool,
        #[command(flatten)]
        how: PreviewOptions,
    },
}

#[derive(Debug, Args)]
pub(crate) struct DiskImport {
    /// Name of the VM
    pub(crate) vm: String,
    /// The image
    pub(crate) file: PathBuf,
    /// Format of the image (default: detected)
    #[arg(long, value_name = "FORMAT")]
    pub(crate) source_format: Option<ImageFormat>,
    /// Format of the copy (default: raw)
    #[arg(long, value_name = "raw|qcow2")]
    pub(crate) format: Option<DiskFormat>,
    /// Size of the copy (default: that of the image)
    #[arg(long, value_name = "SIZE", value_parser = size)]
    pub(crate) size: Option<u64>,
    /// The bus (default: that of the VM's first disk)
    #[arg(long, value_name = "virtio|scsi|sata|ide")]
    pub(crate) bus: Option<Bus>,
    /// Give blocks that the guest discards back to the storage (default: on with --thin)
    #[arg(long, value_name = "on|off", value_parser = parse_switch)]
    pub(crate) discard: Option<bool>,
    #[command(flatten)]
    pub(crate) how: PreviewOptions,
    #[command(flatten)]
    pub(crate) storage: NewDisks,
}

#[derive(Debug, Subcommand)]
pub(crate) enum NicCommand {
    /// List the network cards, and what the next start changes
    List(DeviceList),
    /// Add a network card. A running VM gets it at once
    #[command(
        after_help = "Examples:\n  hafen vm nic add web br0\n  hafen vm nic add web br0,vlan=10,model=e1000e"
    )]
    Add {
        /// Name of the VM
        vm: String,
        /// The bridge. ,vlan=N, ,model=M, ,mac=A and ,link=down may follow
        #[arg(value_name = "BRIDGE")]
        card: Card,
        #[command(flatten)]
        how: PreviewOptions,
    },
    /// Change a network card. With KVM, its bridge, VLAN and link change at once, and the rest from the next start
    #[command(
        after_help = "Examples:\n  hafen vm nic set web 1 --vlan 20\n  hafen vm nic set web 52:54:00:12:34:56 --link down"
    )]
    Set(NicSet),
    /// Remove a network card
    Remove {
        /// Name of the VM
        vm: String,
        /// Number of the card, from 1, or its MAC address
        card: String,
        #[command(flatten)]
        how: PreviewOptions,
    },
}

/// A VLAN tag, or none.
#[derive(Debug, Clone, Copy)]
pub(crate) struct VlanTag(pub(crate) Option<u16>);

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("setting").required(true).multiple(true))]
pub(crate) struct NicSet {
    /// Name of the VM
    pub(crate) vm: String,
    /// Number of the card, from 1, or its MAC address
    pub(crate) card: String,
    /// Another bridge. The card keeps its VLAN unless you give one
    #[arg(long, group = "setting", value_name = "NAME")]
    pub(crate) bridge: Option<Card>,
    /// A VLAN tag from 1 to 4094, or none
    #[arg(long, group = "setting", value_name = "TAG|none", value_parser = vlan)]
    pub(crate) vlan: Option<VlanTag>,
    /// The model, such as virtio or e1000e
    #[arg(long, group = "setting", value_name = "MODEL")]
    pub(crate) model: Option<CardModel>,
    /// The MAC address
    #[arg(long, group = "setting", value_name = "ADDRESS")]
    pub(crate) mac: Option<Mac>,
    /// down is like a pulled cable
    #[arg(long, group = "setting", value_name = "up|down", value_parser = is_up)]
    pub(crate) link: Option<bool>,
    #[command(flatten)]
    pub(crate) how: PreviewOptions,
}

#[derive(Debug, Subcommand)]
pub(crate) enum CdCommand {
    /// List the CD drives, and what the next start changes
    List(DeviceList),
    /// Add a CD drive. On SATA and IDE, a running VM gets it at its next start
    Add {
        /// Name of the VM
        vm: String,
        /// The CD: one of the cluster's images, or a file that all hosts have (default: none)
        #[arg(value_name = "IMAGE|PATH")]
        medium: Option<String>,
        /// The bus (default: sata; on i440fx, ide)
        #[arg(long, value_name = "scsi|sata|ide")]
        bus: Option<Bus>,
        #[command(flatten)]
        how: PreviewOptions,
    },
    /// Insert or eject a CD, at once
    #[command(group = ArgGroup::new("setting").required(true), after_help = "Examples:\n  hafen vm cd set web debian-13\n  hafen vm cd set web --eject")]
    Set {
        /// Name of the VM
        vm: String,
        /// The CD: one of the cluster's images, or a file that all hosts have
        #[arg(group = "setting", value_name = "IMAGE|PATH")]
        medium: Option<String>,
        /// Take the CD out
        #[arg(long, group = "setting")]
        eject: bool,
        /// The drive's place among the devices that the firmware tries, from 1 and from the next start. 0 takes it out
        #[arg(long, group = "setting", value_name = "NUMBER")]
        boot_order: Option<u32>,
        /// Name of the drive, such as sda. By default the first empty one, or with --eject the only full one
        #[arg(long, value_name = "NAME")]
        drive: Option<String>,
        /// Change the CD although the guest has locked the tray
        #[arg(long, conflicts_with = "boot_order")]
        force: bool,
        #[command(flatten)]
        how: PreviewOptions,
    },
    /// Remove a CD drive. Its image stays
    Remove {
        /// Name of the VM
        vm: String,
        /// Name of the drive, such as sda. A VM's only CD drive needs none
        drive: Option<String>,
        #[command(flatten)]
        how: PreviewOptions,
    },
}

fn size(text: &str) -> Result<u64, String> {
    if text.starts_with('+') {
        Err("give the new size, not what is added".to_owned())
    } else {
        parse_disk_mib(text)
    }
}

fn vlan(text: &str) -> Result<VlanTag, String> {
    match text.trim().parse::<u16>() {
        Ok(tag @ 1..=4094) => Ok(VlanTag(Some(tag))),
        _ if text.trim().eq_ignore_ascii_case("none") => Ok(VlanTag(None)),
        _ => Err("give a number from 1 to 4094, or none".to_owned()),
    }
}

fn is_up(text: &str) -> Result<bool, String> {
    match text.trim().to_ascii_lowercase().as_str() {
        "up" => Ok(true),
        "down" => Ok(false),
        _ => Err("give up or down".to_owned()),
    }
}
