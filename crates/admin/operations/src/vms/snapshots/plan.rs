//! Plans the files that a snapshot, a revert or a move needs. A task plans when it begins, since a disk may grow after the preview.

use std::collections::BTreeMap;

use hafen_vm_definition::{
    ChainError, ChainJobKind, DiskFormat, DriveKind, Layer, NewSnapshot, SavedFirmware, VmDefinition,
};
use serde::{Deserialize, Serialize};

use super::super::devices::choice::find_drive;
use super::super::disks::NewDisks;
use super::super::planned_disks::folder_of;
use super::super::{PreparedChange, refuse};
use super::{LayerSpec, PREVIEW_TASK};
use crate::Failure;
use crate::hypervisor::{Content, LayerSize, MeasureLayer, NewFile, identities};
use crate::pools::pool_of_volume;

/// LVM rounds a volume up to this size, and QEMU copies only to an image of exactly the same size.
const EXTENT_BYTES: u64 = 4 << 20;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Plan {
    pub(super) kind: ChainJobKind,
    /// The new files, and the host that works on the layers while the VM is off.
    pub(super) disks: NewDisks,
    /// The new top layers, by the disk's target.
    pub(super) overlays: BTreeMap<String, String>,
    pub(super) firmware: SavedFirmware,
    /// The image that a move leaves.
    pub(super) left: Option<Layer>,
}

/// A plan never changes, and its nonce is unique.
impl PartialEq for Plan {
    fn eq(&self, other: &Self) -> bool {
        self.disks.nonce == other.disks.nonce
    }
}

impl Plan {
    pub(super) fn paths(&self) -> Vec<String> {
        self.disks.files.iter().map(|(file, _)| file.path.clone()).collect()
    }

    pub(super) fn snapshot(&self, name: &str, description: &str, created: u64) -> NewSnapshot {
        let (overlays, firmware) = (self.overlays.clone(), self.firmware.clone());
        NewSnapshot {
            name: name.to_owned(),
            description: description.to_owned(),
            created,
            overlays,
            firmware,
        }
    }
}

fn qcow2(path: String, size: LayerSize, backing: Option<Layer>) -> NewFile {
    let (is_thin, bytes) = (backing.is_some() || size.is_sparse, size.bytes);
    NewFile {
        path,
        mib: bytes.div_ceil(1 << 20),
        is_thin,
        content: Content::Layer { bytes, backing },
        ..NewFile::default()
    }
}

struct Planner<'a> {
    change: &'a mut PreparedChange,
    defined: &'a VmDefinition,
    host: String,
    seed: u64,
    files: Vec<NewFile>,
}

impl Planner<'_> {
    /// Returns the path of a new file or volume in a folder or volume group.
    fn path_in(&self, folder: &str, part: &str, suffix: &str) -> Result<String, Failure> {
        let path = format!("{}/{}", folder.trim_end_matches('/'), self.defined.layer_name(part, self.seed));
        match pool_of_volume(&self.change.base, &path) {
            _ if path.starts_with("/dev/hafen/") => {
                refuse("a drbd pool cannot take snapshots or a moved disk. Use another pool")
            }
            Some(_) => Ok(path),
            None if path.starts_with("/dev/") => refuse(format!(
                "{folder} is not a pool, so it cannot take a new layer for {part}. Move the disk into a pool with `hafen vm disk move`"
            )),
            None => Ok(path + suffix),
        }
    }

    fn measure(&mut self, layer: &Layer) -> Result<LayerSize, Failure> {
        self.change.hosts.ask(&self.host, &MeasureLayer { layer: layer.clone() })
    }

    /// Plans an overlay on each of these layers, and copies of these states.
    fn stack(
        &mut self,
        layers: &BTreeMap<String, String>,
        firmware: &SavedFirmware,
    ) -> Result<(BTreeMap<String, String>, SavedFirmware), Failure> {
        let mut overlays = BTreeMap::new();
        for (target, path) in layers {
            let layer = self.defined.layers(target).into_iter().find(|layer| layer.path == *path);
            let layer = layer.ok_or_else(|| ChainError::NoDisk(target.clone()))?;
            let (overlay, size) = (self.path_in(folder_of(path), target, ".qcow2")?, self.measure(&layer)?);
            overlays.insert(target.clone(), overlay.clone());
            self.files.push(qcow2(overlay, size, Some(layer)));
        }
        let mut copy = |part: &str, original: &Option<String>| -> Result<Option<String>, Failure> {
            let Some(original) = original else { return Ok(None) };
            let path = self.path_in(folder_of(original), part, ".img")?;
            self.files.push(NewFile {
                path: path.clone(),
                original: Some(original.clone()),
                ..NewFile::default()
            });
            Ok(Some(path))
        };
        let (variables, tpm) = (copy("uefi", &firmware.variables)?, copy("tpm", &firmware.tpm)?);
        Ok((overlays, SavedFirmware { variables, tpm }))
    }

    /// Plans the copy of a disk. Returns the job, and the disk's present image.
    fn copy(&mut self, vm: &str, disk: &str, pool: &str) -> Result<(ChainJobKind, Layer), Failure> {
        let target =
            find_drive(vm, std::iter::once(self.defined), DriveKind::Disk, Some(disk), false)?.target;
        let from = self
            .defined
            .layers(&target)
            .into_iter()
            .next()
            .ok_or_else(|| ChainError::NoDisk(target.clone()))?;
        let folder = match pool.starts_with('/') {
            true => pool.to_owned(),
            false => folder_of(&self.change.path_in_pool(pool, "disk")?).to_owned(),
        };
        let path = self.path_in(&folder, &target, "")?;
        self.defined.begin_job(
            PREVIEW_TASK,
            ChainJobKind::Move { target: target.clone(), to: Layer::qcow2(&path) },
            &[],
        )?;
        if folder_of(&path) == folder_of(&from.path) {
            return refuse(format!("{target} of {vm} is in {pool} already"));
        }
        let (size, unit) =
            (self.measure(&from)?, if path.starts_with("/dev/") { EXTENT_BYTES } else { 1 << 20 });
        let (format, file) = if from.format == "raw" && size.bytes.is_multiple_of(unit) {
            let path = self.path_in(&folder, &target, ".img")?;
            ("raw", NewFile::empty(path, size.bytes >> 20, DiskFormat::Raw, size.is_sparse))
        } else {
            ("qcow2", qcow2(self.path_in(&folder, &target, ".qcow2")?, size, None))
        };
        let to = Layer { path: file.path.clone(), format: format.to_owned() };
        self.files.push(file);
        Ok((ChainJobKind::Move { target, to }, from))
    }

    /// Refuses a merge into a layer that another VM reads.
    fn check_merges(&mut self, snapshot: &str) -> Result<(), Failure> {
        let others = self.change.hosts.others(&self.change.base, &self.defined.name);
        let used = self.change.used_files(&self.host, others)?;
        let lower = self.defined.merges(snapshot)?.into_iter().map(|merge| merge.lower.path);
        match self.change.hosts.resolve(&self.host, lower)?.into_values().find(|path| used.contains(path)) {
            Some(path) => refuse(format!(
                "another VM uses {path}, which the deletion would overwrite. Give that VM a copy with `hafen vm disk move`"
            )),
            None => Ok(()),
        }
    }
}

impl PreparedChange {
    /// Returns the VM's host, or one that can reach its disks.
    pub(super) fn layer_host(&mut self, vm: &str, defined: &VmDefinition) -> Result<String, Failure> {
        match self.hosts.running(&defined.name)? {
            Some((host, _)) => Ok(host),
            None => {
                Ok(self.hosts.fit(&self.base, defined.hypervisor, &defined.needs, &self.homes(vm, &[]))?.home)
            }
        }
    }

    pub(super) fn plan_layers(
        &mut self,
        vm: &str,
        defined: &VmDefinition,
        spec: &LayerSpec,
    ) -> Result<Plan, Failure> {
        let (host, seed) = (self.layer_host(vm, defined)?, (identities().0 >> 96) as u64);
        let mut planner = Planner { change: self, defined, host, seed, files: Vec::new() };
        let checked = |kind: ChainJobKind| defined.begin_job(PREVIEW_TASK, kind.clone(), &[]).map(|_| kind);
        let (kind, (overlays, firmware), left) = match spec {
            LayerSpec::CreateSnapshot { name, .. } => {
                let (kind, state) =
                    (checked(ChainJobKind::Create { snapshot: name.clone() })?, &defined.firmware_state);
                let tops = defined
                    .snapshot_disks()?
                    .into_iter()
                    .map(|disk| (disk.target.clone(), disk.source.clone()));
                let firmware = SavedFirmware { variables: state.variables.clone(), tpm: state.tpm.clone() };
                (kind, planner.stack(&tops.collect(), &firmware)?, None)
            }
            LayerSpec::RevertSnapshot { name } => {
                let kind = checked(ChainJobKind::Revert { snapshot: name.clone() })?;
                let snapshot =
                    defined.chain.snapshot(name).ok_or_else(|| ChainError::NoSnapshot(name.clone()))?;
                (kind, planner.stack(&snapshot.layers, &snapshot.firmware)?, None)
            }
            LayerSpec::DeleteSnapshot { name } => {
                let kind = checked(ChainJobKind::Delete { snapshot: name.clone() })?;
                planner.check_merges(name)?;
                (kind, Default::default(), None)
            }
            LayerSpec::MoveDisk { disk, pool } => {
                let (kind, from) = planner.copy(vm, disk, pool)?;
                (kind, Default::default(), Some(from))
            }
        };
        let Planner { host, files, .. } = planner;
        // They remove a half-written file if its host is lost. A file that they do not see counts as removed.
        let sharers = self.homes(vm, &[]).into_iter().filter(|other| *other != host).collect();
        Ok(Plan { kind, disks: NewDisks::of(&self.base, host, sharers, files), overlays, firmware, left })
    }
}

#[cfg(test)]
mod tests {
    use hafen_cib::Cib;

    use super::*;
    use crate::vms::undo::tests::hosts_with;

    fn kvm(disk: &str) -> String {
        let disk = format!("<disk device='disk'><source {disk}/><target dev='vda'/></disk>");
        format!("<domain type='kvm'><name>web</name><memory>65536</memory><devices>{disk}</devices></domain>")
    }

    fn move_to(disk: &str, pool: &str) -> LayerSpec {
        LayerSpec::MoveDisk { disk: disk.to_owned(), pool: pool.to_owned() }
    }

    #[test]
    fn xen_vms_and_drbd_pools_get_no_snapshot_and_no_move() {
        let snapshot = || LayerSpec::CreateSnapshot { name: "first".to_owned(), description: String::new() };
        let xen = "name = 'web'\nmemory = 64\ndisk = [ '/pool/a.img,raw,xvda,rw' ]".to_owned();
        let (in_drbd, in_folder) = (kvm("dev='/dev/hafen/mirror/a'"), kvm("file='/pool/a.img'"));
        for (text, spec, wanted) in [
            (&xen, snapshot(), "need KVM"),
            (&xen, move_to("xvda", "/other"), "need KVM"),
            (&in_drbd, snapshot(), "because it is in a drbd pool"),
            (&in_drbd, move_to("vda", "/other"), "because it is in a drbd pool"),
            (&in_folder, move_to("vda", "/dev/hafen/mirror"), "a drbd pool cannot take"),
        ] {
            let vm = VmDefinition::parse(text).expect("a VM");
            let mut change = PreparedChange::unchanged(Cib::new(), hosts_with(Some(&vm)));
            let refusal = change.plan_layers("web", &vm, &spec).expect_err("refused").to_string();
            assert!(refusal.contains(wanted), "{spec:?} of {text}: {refusal}");
        }
    }
}
