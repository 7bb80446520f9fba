//! Reads and writes the layers of a definition's disks.

use hafen_cib::{Document, Element, NodeId};
use hafen_vm_config::XlConfig;

use super::{ChainError, Layer, Merge};
use crate::disk::source_of;
use crate::domain::{attribute, devices, parse, remove_child};
use crate::tree::{add, ensure};
use crate::{Disk, DiskLog, Hypervisor, PathRole, Requirement, VmDefinition};

/// Marks the name of each file that a job creates. Only such a file is deleted if the job fails.
pub(super) const LAYER_MARK: &str = "-layer-";
/// Limit of the part of a layer's name that comes from the VM's. LVM limits the length of a volume's name.
const NAME_PREFIX_CHARS_MAXIMUM: usize = 40;

pub(super) fn find_disk<'a>(domain: Element<'a>, target: &str) -> Option<Element<'a>> {
    devices(domain).find(|one| one.name() == "disk" && attribute(*one, "target", "dev") == Some(target))
}

fn holders(disk: Element<'_>) -> impl Iterator<Item = Element<'_>> {
    std::iter::successors(Some(disk), |holder| holder.child("backingStore"))
}

/// The layers of a `<disk>`, the top one first.
pub(super) fn layers_of(disk: Element<'_>) -> Vec<Layer> {
    let layer = |holder: Element<'_>| {
        let format = attribute(holder, if holder.name() == "disk" { "driver" } else { "format" }, "type");
        Some(Layer { path: source_of(holder)?, format: format.unwrap_or("raw").to_owned() })
    };
    holders(disk).map_while(layer).collect()
}

/// Gives a disk these layers, each with the security labels of its present source. `keeps_end` keeps an empty `<backingStore>`,
/// which stops libvirt from reading the last layer's header.
pub(super) fn set_layers(
    domain: &mut Document,
    from: Element<'_>,
    disk: NodeId,
    layers: &[Layer],
    keeps_end: bool,
) {
    let has_end = holders(from).last().is_some_and(|last| source_of(last).is_none());
    remove_child(domain, disk, "source");
    remove_child(domain, disk, "backingStore");
    let mut holder = disk;
    for (depth, layer) in layers.iter().enumerate() {
        if depth > 0 {
            holder = add(domain, holder, "backingStore", &[]);
        }
        let (kind, key) = if layer.path.starts_with("/dev/") { ("block", "dev") } else { ("file", "file") };
        domain.set_attribute(holder, "type", kind);
        ensure(domain, holder, if depth == 0 { "driver" } else { "format" }, &[("type", &layer.format)]);
        let source = add(domain, holder, "source", &[(key, &layer.path)]);
        for label in from.children_named("source").flat_map(|old| old.children_named("seclabel")) {
            domain.append_copy(source, label);
        }
    }
    if keeps_end && has_end {
        add(domain, holder, "backingStore", &[]);
    }
}

/// Returns why a `<disk>` cannot get or lose a layer.
fn obstacle(disk: Element<'_>) -> Option<&'static str> {
    let has = |name: &str| disk.descendants().any(|one| one.name() == name);
    let layers = layers_of(disk);
    let obstacles = [
        (layers.iter().any(|layer| !layer.path.starts_with('/')), "it is not given as a file or device"),
        (layers.iter().any(|layer| layer.path.starts_with("/dev/hafen/")), "it is in a drbd pool"),
        (
            layers.iter().any(|layer| !matches!(layer.format.as_str(), "raw" | "qcow2")),
            "it is neither raw nor qcow2",
        ),
        (has("shareable"), "several VMs may write it"),
        (disk.attribute("device") == Some("lun"), "the guest sends SCSI commands to it"),
        (has("encryption"), "it is encrypted"),
        (has("transient"), "it is transient"),
        (has("slices") || has("dataStore"), "its data is a slice of a file, or in a separate file"),
    ];
    obstacles.into_iter().find_map(|(applies, why)| applies.then_some(why))
}

impl VmDefinition {
    /// The layers that the definition lists for a disk, the top one first. The header of the last can name further ones.
    pub fn layers(&self, target: &str) -> Vec<Layer> {
        let Some(disk) = self.disks.iter().find(|disk| disk.target == target) else { return Vec::new() };
        let top = Layer { path: disk.source.clone(), format: disk.format.clone() };
        std::iter::once(top).chain(self.backing.get(target).into_iter().flatten().cloned()).collect()
    }

    /// Reads the layers below the top ones. Hosts need those of snapshots as they need disks, because a merge writes them.
    pub(crate) fn read_layers(&mut self, domain: Element<'_>) {
        for disk in devices(domain).filter(|one| one.name() == "disk" && one.child("backingStore").is_some())
        {
            let below: Vec<Layer> = layers_of(disk).into_iter().skip(1).collect();
            if let Some(target) = attribute(disk, "target", "dev").filter(|_| !below.is_empty()) {
                self.backing.insert(target.to_owned(), below);
            }
        }
        for disk in self.snapshot_layers() {
            self.needs.remove(&Requirement::Path(PathRole::Base, disk.source.clone()));
            self.needs.insert(Requirement::Path(PathRole::Disk, disk.source));
        }
    }

    /// The layers of a disk that belong to this VM: down to that of its oldest snapshot. Lower ones may be shared.
    pub(super) fn own_layers(&self, target: &str) -> Vec<Layer> {
        let mut layers = self.layers(target);
        let is_frozen = |layer: &Layer| {
            self.chain.snapshots.iter().any(|one| one.layers.get(target) == Some(&layer.path))
        };
        layers.truncate(layers.iter().rposition(is_frozen).unwrap_or(0) + 1);
        layers
    }

    /// The layers that its snapshots have put below the top ones, as disks.
    pub fn snapshot_layers(&self) -> Vec<Disk> {
        let below = self.backing.keys().flat_map(|target| self.own_layers(target).into_iter().skip(1));
        below.map(|layer| Disk { format: layer.format, ..Disk::raw("", &layer.path) }).collect()
    }

    /// The paths of all layers that the definition lists below the top ones, also shared ones.
    pub fn backing_files(&self) -> impl Iterator<Item = &String> {
        self.backing.values().flatten().map(|layer| &layer.path)
    }

    /// The files that belong to the VM although a start does not need them: its snapshots' UEFI variables and TPM state, the files
    /// of its job, and those that wait for deletion. Some may not exist.
    pub fn spare_files(&self) -> Vec<String> {
        let saved = self.chain.snapshots.iter().flat_map(|snapshot| snapshot.firmware.paths());
        let of_job = self.chain.job.iter().flat_map(|job| &job.files).filter(|path| !self.uses(path));
        saved.chain(of_job).chain(&self.chain.unused).cloned().collect()
    }

    /// Whether a start or a snapshot of the VM needs this file.
    pub fn uses(&self, path: &str) -> bool {
        let saved = self.chain.snapshots.iter().flat_map(|snapshot| snapshot.firmware.paths());
        let sources = self.disks.iter().map(|disk| &disk.source).chain(self.backing_files());
        sources.chain(self.firmware_state.paths()).chain(&self.nvram).chain(saved).any(|own| own == path)
    }

    /// Returns a name for a file of a job. `part` is a disk's target, `uefi` or `tpm`.
    pub fn layer_name(&self, part: &str, seed: u64) -> String {
        let prefix: String = self.id().chars().take(NAME_PREFIX_CHARS_MAXIMUM).collect();
        format!("{prefix}-{part}{LAYER_MARK}{seed:08x}")
    }

    /// Refuses a disk that cannot get or lose a layer.
    pub(super) fn must_be_layerable(&self, target: &str) -> Result<(), ChainError> {
        if self.hypervisor != Hypervisor::Kvm {
            return Err(ChainError::Xen);
        }
        let document = parse(&self.text)?;
        let is_written = self.disks.iter().any(|disk| disk.target == target && disk.role == PathRole::Disk);
        let disk = find_disk(document.root(), target).filter(|_| is_written);
        let disk = disk.ok_or_else(|| ChainError::NoDisk(target.to_owned()))?;
        obstacle(disk).map_or(Ok(()), |why| Err(ChainError::Disk(target.to_owned(), why)))
    }

    /// Returns the disks that a snapshot includes: all that the guest writes.
    pub fn snapshot_disks(&self) -> Result<Vec<&Disk>, ChainError> {
        let disks: Vec<&Disk> = self.disks.iter().filter(|disk| disk.role == PathRole::Disk).collect();
        disks.iter().try_for_each(|disk| self.must_be_layerable(&disk.target))?;
        if self.nvram.is_some() || self.needs.contains(&Requirement::TpmMigration) {
            return Err(ChainError::Firmware);
        }
        if disks.is_empty() { Err(ChainError::NoDisks) } else { Ok(disks) }
    }

    /// Returns the merges that are left until a snapshot is deleted.
    pub fn merges(&self, snapshot: &str) -> Result<Vec<Merge>, ChainError> {
        let found =
            self.chain.snapshot(snapshot).ok_or_else(|| ChainError::NoSnapshot(snapshot.to_owned()))?;
        let merge = |(target, path): (&String, &String)| {
            let layers = self.layers(target);
            let above = layers.iter().position(|layer| layer.path == *path)?.checked_sub(1)?;
            let (upper, lower) = (layers[above].clone(), layers[above + 1].clone());
            Some(Merge { target: target.clone(), upper, lower, is_top: above == 0 })
        };
        Ok(found.layers.iter().filter_map(merge).collect())
    }

    /// Returns this definition for a copy of its disks: without snapshots, records and the backing files of those disks.
    pub fn flattened(&self) -> Result<Self, ChainError> {
        let plain = self.without_chain()?;
        if self.hypervisor == Hypervisor::Xl {
            return Ok(plain);
        }
        Ok(plain.with_tree(|domain| {
            DiskLog::default().write(domain);
            for disk in self.disks.iter().filter(|disk| disk.is_exclusive()) {
                if let Some(node) = find_disk(domain.root(), &disk.target).map(Element::node) {
                    remove_child(domain, node, "backingStore");
                }
            }
        })?)
    }

    /// Returns this definition with a single image as a disk. It changes no record.
    pub fn with_disk(&self, target: &str, image: &Layer) -> Result<Self, ChainError> {
        let missing = || ChainError::NoDisk(target.to_owned());
        if self.hypervisor == Hypervisor::Xl {
            self.disks.iter().find(|disk| disk.target == target).ok_or_else(missing)?;
            let config = XlConfig::parse(&self.text);
            let specifications = config.values("disk").into_iter().map(|old| match crate::xl::disk(old) {
                Some(disk) if disk.target == target => {
                    format!("format={},vdev={target},access=rw,target={}", image.format, image.path)
                }
                _ => old.to_owned(),
            });
            let list = crate::xl::list(specifications);
            return Ok(Self::parse(&config.with("disk", &list).into_text())?);
        }
        let old = parse(&self.text)?;
        let (disk, mut new) = (find_disk(old.root(), target).ok_or_else(missing)?, old.clone());
        set_layers(&mut new, disk, disk.node(), std::slice::from_ref(image), false);
        for name in ["auth", "encryption"] {
            remove_child(&mut new, disk.node(), name);
        }
        Ok(Self::parse(&new.to_xml())?)
    }

    /// Returns this definition with other layers for one disk.
    pub(super) fn with_layers(&self, target: &str, layers: &[Layer]) -> Result<Self, ChainError> {
        let old = parse(&self.text)?;
        let disk = find_disk(old.root(), target).ok_or_else(|| ChainError::NoDisk(target.to_owned()))?;
        let mut new = old.clone();
        set_layers(&mut new, disk, disk.node(), layers, true);
        Ok(Self::parse(&new.to_xml())?)
    }
}
