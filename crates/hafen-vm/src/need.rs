//! What a guest needs of a host, and what to do where that is missing.

use serde::{Deserialize, Serialize};

/// What a path is to a guest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Role {
    /// A disk that it writes.
    Disk,
    /// The folder of its UEFI variables.
    Uefi,
    /// The folder of its TPM's state.
    Tpm,
    /// A folder that it writes, or that gets its disks.
    Folder,
    /// A CD image.
    Iso,
    /// Anything else that it only reads.
    File,
}

impl Role {
    /// Whether all hosts must reach the very same data. Otherwise a copy will do.
    pub fn is_written(self) -> bool {
        !matches!(self, Self::Iso | Self::File)
    }
}

/// Something that can tie a guest to a host.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Need {
    /// An absolute path, or libvirt's `POOL/VOLUME`.
    Path(Role, String),
    /// A bridge or another network device.
    Bridge(String),
    /// A network of libvirt.
    Network(String),
    /// A secret of libvirt, by its UUID or usage.
    Secret(String),
    /// Hardware that is passed through.
    Device(String),
    /// A domain type, an architecture and a machine type.
    Machine(String, String, String),
    /// A domain type and a `<cpu>` element.
    Cpu(String, String),
    /// All features of the CPU on which it was started. That matters only for live migration.
    HostCpu,
}

impl Need {
    /// Its name in a sentence.
    pub fn subject(&self) -> String {
        match self {
            Self::Path(Role::Disk, path) => format!("the disk {path}"),
            Self::Path(Role::Uefi, path) => format!("the folder of its UEFI variables, {path},"),
            Self::Path(Role::Tpm, path) => format!("its TPM state in {path}"),
            Self::Path(Role::Folder, path) => format!("the folder {path}"),
            Self::Path(Role::Iso, path) => format!("the ISO image {path}"),
            Self::Path(Role::File, path) => format!("the file {path}"),
            Self::Bridge(name) => format!("the bridge {name}"),
            Self::Network(name) => format!("libvirt's network {name}"),
            Self::Secret(name) => format!("libvirt's secret {name}"),
            Self::Device(kind) => format!("its passed-through {kind} device"),
            Self::Machine(kind, _, machine) => format!("the machine type {machine} ({kind})"),
            Self::Cpu(..) | Self::HostCpu => "the CPU".to_owned(),
        }
    }

    /// How to meet it.
    pub fn fix(&self) -> &'static str {
        match self {
            Self::Path(_, volume) if !volume.starts_with('/') => {
                "Its pool must be on shared storage, and be defined, started and refreshed there (`virsh pool-refresh`)"
            }
            Self::Path(Role::Disk | Role::Folder, _) => {
                "Put it on shared storage, with the same path on all hosts"
            }
            Self::Path(Role::Uefi, _) => {
                "Shut the VM down, move its file to shared storage, and set that path in <nvram>"
            }
            Self::Path(Role::Tpm, _) => {
                "Shut the VM down, move that folder to shared storage, and mount it there on all hosts"
            }
            Self::Path(Role::Iso, _) => "Copy it to all hosts, or go without it",
            Self::Path(Role::File, _) => "Copy or install it there",
            Self::Bridge(_) => "Create it there",
            Self::Network(_) => {
                "Start it there with `virsh net-start` and `virsh net-autostart`, or use a bridge"
            }
            Self::Secret(_) => "Add it there with `virsh secret-define` and `virsh secret-set-value`",
            Self::Device(_) => "Remove the device",
            Self::Machine(..) => "Install the same QEMU there, and enable virtualization in the firmware",
            Self::Cpu(..) | Self::HostCpu => {
                "Give the VM a CPU model that all hosts have (`virsh hypervisor-cpu-baseline`)"
            }
        }
    }
}
