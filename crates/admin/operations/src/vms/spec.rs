//! The specs of a new VM and its disks.

use std::str::FromStr;

use hafen_vm_config::{PlainVmDefinition, parse_mib};
use hafen_vm_definition::{Bus, CloudInit, DefinitionSpec, DiskFormat, Drive, GuestOs, Hypervisor, Sizes};

use super::FirmwareSources;
use crate::hypervisor::ForeignImage;

/// The content of a disk.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum DiskSource {
    #[default]
    Empty,
    /// A file or device that is used where it is.
    Existing(String),
    /// A copy of the cluster's image with this name.
    Image(String),
    /// A copy of an image from outside, which has been inspected. `mib` is the size that a guest sees, if that is known.
    Foreign { image: Box<ForeignImage>, mib: Option<u64> },
    /// The program of the selftest's VM. The disk must be raw.
    Selftest,
}

/// The spec of a disk that a VM gets.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DiskSpec {
    pub source: DiskSource,
    /// The pool of a new disk; by default the place that [`Storage`] names.
    pub pool: Option<String>,
    /// The size of a new disk. A copy has the size of its source by default.
    pub mib: Option<u64>,
    /// By default a new disk is raw, and the format of an existing one is detected.
    pub format: Option<DiskFormat>,
    pub bus: Option<Bus>,
    pub serial: Option<String>,
    /// Its place among the devices that the firmware tries, from 1.
    pub boot_order: Option<u32>,
    /// Whether blocks that the guest discards are given back to the storage.
    pub discard: Option<bool>,
    pub is_read_only: bool,
}

/// Parses the size of a disk, which needs a unit.
pub fn parse_disk_mib(text: &str) -> Result<u64, String> {
    let mib = parse_mib(text)?;
    if text.contains(char::is_alphabetic) { Ok(mib) } else { Err(format!("give a unit, as in {text}G")) }
}

impl DiskSpec {
    /// An empty disk.
    #[must_use]
    pub fn empty(pool: Option<String>, mib: u64) -> Self {
        Self { pool, mib: Some(mib), ..Self::default() }
    }

    /// Parses `PATH`, `PATH,format=raw` or `PATH,format=qcow2`.
    pub fn existing(text: &str) -> Result<Self, String> {
        let (path, format) = match text.rsplit_once(",format=") {
            Some((path, format)) => (path, Some(format.parse()?)),
            None => (text, None),
        };
        Ok(Self { source: DiskSource::Existing(path.to_owned()), format, ..Self::default() })
    }

    /// The path of an existing disk. `None` for a new one.
    #[must_use]
    pub fn path(&self) -> Option<&str> {
        if let DiskSource::Existing(path) = &self.source { Some(path) } else { None }
    }

    /// Whether it is an existing disk without options, which a plain QEMU VM can have.
    #[must_use]
    pub fn is_plain(&self) -> bool {
        self.path().is_some() && *self == Self { source: self.source.clone(), ..Self::default() }
    }
}

impl FromStr for DiskSpec {
    type Err = String;

    /// Parses `[POOL:]SIZE` or `PATH`, followed by `,format=F` and `,bus=B` in any order. A path may contain other commas.
    fn from_str(text: &str) -> Result<Self, String> {
        let (mut disk, mut head) = (Self::default(), text);
        while let Some((before, (key, value))) =
            head.rsplit_once(',').and_then(|(before, last)| Some((before, last.split_once('=')?)))
        {
            match key.trim().to_ascii_lowercase().as_str() {
                "format" if disk.format.is_none() => disk.format = Some(value.parse()?),
                "bus" if disk.bus.is_none() => disk.bus = Some(value.parse()?),
                "format" | "bus" => return Err(format!("the disk has two values for {}", key.trim())),
                _ if head.contains('/') => break,
                _ => return Err(format!("the options of a disk are format and bus, not '{}'", key.trim())),
            }
            head = before;
        }
        let is_path = head.contains('/');
        match head.split_once(':').filter(|_| !is_path) {
            Some((pool, size)) => {
                (disk.pool, disk.mib) = (Some(pool.trim().to_owned()), Some(parse_disk_mib(size)?));
            }
            None if head.trim().is_empty() => return Err("give a size, such as 20G, or a path".to_owned()),
            None if !is_path
                && (head.starts_with(|first: char| first.is_ascii_digit()) || parse_mib(head).is_ok()) =>
            {
                disk.mib = Some(parse_disk_mib(head)?);
            }
            None => disk.source = DiskSource::Existing(head.to_owned()),
        }
        Ok(disk)
    }
}

/// Options for new disks. Without a folder or a pool, they go to `vm-folder`, or else to the only pool.
#[derive(Debug, Clone, Default, serde::Serialize, serde::Deserialize)]
#[serde(default)]
pub struct Storage {
    /// A shared folder.
    pub folder: Option<String>,
    /// A pool of the site file.
    pub pool: Option<String>,
    /// Whether space is allocated only when it is written.
    pub is_thin: bool,
}

/// The hypervisor of a new VM.
#[derive(Debug, Clone, Default)]
pub enum VmKind {
    /// libvirt or Xen, whichever the hosts have.
    #[default]
    Detected,
    Hypervisor(Hypervisor),
    /// The agent `ocf:hafen:qemu`, without a network. It migrates live only through a shared folder.
    PlainQemu {
        migrate_dir: Option<String>,
    },
    /// Plain QEMU with a complete definition, which replaces the rest of the spec.
    Template(Box<PlainVmDefinition>),
}

/// The spec of a VM for `hafen vm create`.
#[derive(Debug, Clone, Default)]
pub struct VmSpec {
    /// Everything but the disks. Its `iso` and `drivers` are each a path, or the name of one of the cluster's images.
    pub recipe: DefinitionSpec,
    /// In the order in which the guest sees them.
    pub disks: Vec<DiskSpec>,
    /// Further CD drives.
    pub cds: Vec<Drive>,
    /// The cluster's image that the VM boots from. It fills the first disk if that is empty, and otherwise gets a disk of its own.
    pub image: Option<String>,
    /// The guest gets cloud-init's volume if there is any input, or an image.
    pub cloud_init: CloudInit,
    /// The UEFI variables and TPM state that the VM starts with.
    pub firmware: FirmwareSources,
    /// For new disks.
    pub storage: Storage,
    pub kind: VmKind,
    /// The `priority` meta attribute.
    pub priority: Option<i32>,
    /// Whether the VM stays off after its creation.
    pub is_stopped: bool,
}

/// Returns the sizes of a VM for which none are given.
#[must_use]
pub fn default_sizes(os: Option<GuestOs>, has_image: bool) -> Sizes {
    let (memory_mib, cpus) = match os {
        Some(GuestOs::Windows) => (super::advice::WINDOWS_MEMORY_MIB, super::advice::WINDOWS_CPUS),
        _ if has_image => (1024, 1),
        _ => (512, 1),
    };
    Sizes { memory_mib, max_memory_mib: memory_mib, cpus }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_is_a_size_or_a_path_with_options() {
        let path =
            |path: &str| DiskSpec { source: DiskSource::Existing(path.to_owned()), ..DiskSpec::default() };
        let (format, bus) = (Some(DiskFormat::Qcow2), Some(Bus::Sata));
        for (text, disk) in [
            ("20G", DiskSpec::empty(None, 20 << 10)),
            ("san:1.5g", DiskSpec::empty(Some("san".to_owned()), 1536)),
            (
                "san:8M, Bus=SATA,format=qcow2",
                DiskSpec { format, bus, ..DiskSpec::empty(Some("san".to_owned()), 8) },
            ),
            ("web.img", path("web.img")),
            ("/srv/a,b=c/1: d.img", path("/srv/a,b=c/1: d.img")),
            ("/srv/a,b=c,format=qcow2", DiskSpec { format, ..path("/srv/a,b=c") }),
            ("./20G,bus=sata", DiskSpec { bus, ..path("./20G") }),
        ] {
            assert_eq!(text.parse::<DiskSpec>(), Ok(disk), "{text}");
        }
        assert!(
            path("/a").is_plain()
                && !DiskSpec { bus, ..path("/a") }.is_plain()
                && !DiskSpec::empty(None, 1).is_plain()
        );
    }

    #[test]
    fn a_wrong_disk_is_refused_with_the_cause() {
        for (text, cause) in [
            ("20", "as in 20G"),
            ("san:", "expected a size"),
            ("20X", "expected a size"),
            (",bus=ide", "give a size"),
            ("20G,format=vmdk", "raw or qcow2"),
            ("/a.img,bus=usb", "not 'usb'"),
            ("20G,cache=none", "not 'cache'"),
            ("20G,bus=ide,bus=sata", "two values"),
        ] {
            let why = text.parse::<DiskSpec>().expect_err(text);
            assert!(why.contains(cause), "{text}: {why}");
        }
    }
}
