//! Creates a VM as a full copy of a stopped VM or a template.

use hafen_vm_config::is_template;
use hafen_vm_definition::{CloudInit, VmDefinition};

use super::disks::unused_path;
use super::planned_disks::folder_of;
use super::{PreparedChange, Storage, advice, refuse, stored};
use crate::capacity::set_value;
use crate::hypervisor::{GetBases, NewFile, identities};
use crate::pools::pool_of_volume;
use crate::{Cluster, Failure};

/// The agent's parameters that a copy does not inherit.
const OWN_PARAMETERS: [&str; 6] =
    ["name", "config", "xmfile", "uri", "assume_shared_storage", "monitor_scripts"];

/// The spec of a copy for `hafen vm clone`.
#[derive(Debug, Clone, Default)]
pub struct CloneSpec {
    pub name: String,
    /// By default each disk is copied to the pool or folder of its original.
    pub storage: Storage,
    /// The inputs that replace those of the original. The original's addresses are never inherited.
    pub cloud_init: CloudInit,
    /// Whether the copy starts at once.
    pub starts: bool,
}

impl PreparedChange {
    /// Plans the copies of the disks that only the original writes, and of the UEFI variables that libvirt keeps for it.
    fn plan_copies(&mut self, original: &VmDefinition, spec: &CloneSpec) -> Result<Vec<NewFile>, Failure> {
        let CloneSpec { name, storage, .. } = spec;
        let disks =
            (1..).zip(original.disks.iter().filter(|disk| disk.is_exclusive())).map(|(number, disk)| {
                let suffix = if disk.source.ends_with(".qcow2") { "qcow2" } else { "img" };
                (&disk.source, format!("{name}-disk{number}.{suffix}"), disk.format == "qcow2")
            });
        let has_place = storage.folder.is_some() || storage.pool.is_some();
        let variables = original.nvram.iter().map(|old| (old, format!("{name}_VARS.fd"), false));
        let mut files = Vec::new();
        for (old, file, is_qcow2) in disks.chain(variables) {
            if !old.starts_with('/') {
                return refuse(format!("{old} cannot be copied: it is not given as a file or device"));
            }
            let beside = (!old.starts_with("/dev/")).then_some(folder_of(old));
            let mut path = match pool_of_volume(&self.base, old).filter(|_| !has_place) {
                Some(pool) => self.path_in_pool(&pool, &file)?,
                None => self.new_path(storage, beside, &file)?,
            };
            // libvirt's variables must be a file of the firmware's size.
            if original.nvram.as_ref() == Some(old) && pool_of_volume(&self.base, &path).is_some() {
                path = self.new_path(&Storage::default(), beside, &file)?;
            }
            let (path, original) = (unused_path(&self.base, path), Some(old.clone()));
            files.push(NewFile { path, original, is_qcow2, is_thin: storage.is_thin, ..NewFile::default() });
        }
        Ok(files)
    }

    fn inherit_parameters(&mut self, original: &str, copy: &str) {
        let copy = self.work.resource(copy).map(|one| one.element().node());
        let Some((from, to)) = self.base.resource(original).zip(copy) else { return };
        for (name, value) in from.instance_attributes() {
            if !OWN_PARAMETERS.contains(&name) {
                set_value(&mut self.work, to, "instance_attributes", name, value);
            }
        }
    }
}

impl Cluster {
    /// Prepares a copy of a stopped VM and its disks.
    pub fn prepare_clone(
        &mut self,
        vm: &str,
        spec: &CloneSpec,
        restrict: bool,
    ) -> Result<PreparedChange, Failure> {
        let (mut change, name) = (self.prepare()?, &spec.name);
        let original = stored(&change.base, vm)?;
        change.must_be_free(name)?;
        self.must_be_off(&change, vm, &original, "while its disks are copied")?;
        if original
            .snapshot_layers()
            .iter()
            .any(|layer| pool_of_volume(&change.base, &layer.source).is_some())
        {
            return refuse(format!(
                "{vm} has snapshots on volumes, which cannot be cloned. Delete them first"
            ));
        }
        let mut files = change.plan_copies(&original, spec)?;
        let copies: Vec<(String, String)> =
            files.iter().filter_map(|file| Some((file.original.clone()?, file.path.clone()))).collect();
        let guest = original.cloned(name, &copies, identities()).map_err(Failure::Machine)?;
        let guest = guest.with_renewed_cloud_init(&spec.cloud_init)?;
        let (guest, state_files) = change.plan_cloned_firmware(guest, &spec.storage)?;
        files.extend(state_files);
        change.is_original_shared =
            change.base.resource(vm).is_some_and(is_template) && can_be_read_by_several(&original);
        let fit = change.fit_new(&guest, &files, &change.homes(vm, &[]))?;
        change.judge(name, &guest, &fit, restrict)?;
        must_be_able_to_merge(&fit.home, change.hosts.is_current(&fit.home), &files, |image| {
            change.hosts.ask(&fit.home, &GetBases { images: vec![image.to_owned()] })
        })?;
        change.original = Some((vm.to_owned(), original.packed()));
        let (id, notes) = (guest.id(), advice::clone_notes(vm, &original, spec));
        change.add_new(
            guest,
            &fit,
            files,
            (!spec.starts).then_some(("target-role", "Stopped")).as_slice(),
        )?;
        change.lines.extend(notes);
        change.inherit_parameters(vm, &id);
        self.foresee(change)
    }
}

/// Whether several hosts can copy a VM's disks at once. A volume is active on one host at a time, so its copies take turns.
fn can_be_read_by_several(original: &VmDefinition) -> bool {
    !original.all_disks().iter().any(|disk| disk.is_exclusive() && disk.source.starts_with("/dev/"))
}

/// Refuses a clone that a host with the previous release would get wrong. That release copies only the top image, so the copy
/// would share backing files that the original may write.
fn must_be_able_to_merge(
    home: &str,
    is_current: bool,
    files: &[NewFile],
    mut bases: impl FnMut(&str) -> Result<Vec<Vec<String>>, Failure>,
) -> Result<(), Failure> {
    for image in
        files.iter().filter(|file| file.is_qcow2 && !is_current).filter_map(|file| file.original.as_deref())
    {
        // That release reports no backing files of a device.
        if image.starts_with("/dev/") || !bases(image)?.concat().is_empty() {
            return refuse(format!(
                "{home} has an older release, which cannot merge {image} with its backing files. Upgrade {home}"
            ));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_clones_of_a_template_in_a_volume_take_turns() {
        let is_shared = |disks: &str| {
            can_be_read_by_several(
                &VmDefinition::parse(&format!("name = 'a'\ndisk = [ {disks} ]")).expect("read"),
            )
        };
        assert!(is_shared("'/srv/a,raw,xvda,w', '/dev/san/cd.image,raw,xvdd:cdrom,r'"));
        assert!(!is_shared("'/srv/a,raw,xvda,w', '/dev/san/b,raw,xvdb,w'"));
    }

    #[test]
    fn an_older_host_does_not_clone_an_image_that_may_have_backing_files() {
        let check = |is_current, image: &str, is_qcow2| {
            let original = Some(image.to_owned());
            let file = NewFile { path: "/copy".to_owned(), original, is_qcow2, ..NewFile::default() };
            must_be_able_to_merge("host2", is_current, &[file], |image| {
                Ok(vec![if image == "/top" { vec!["/base".to_owned()] } else { Vec::new() }])
            })
        };
        for image in ["/top", "/dev/vg/disk"] {
            let why = check(false, image, true).expect_err("refused").to_string();
            assert!(why.contains(image) && why.contains("Upgrade host2"), "{why}");
            assert!(check(true, image, true).is_ok() && check(false, image, false).is_ok());
        }
        assert!(check(false, "/single", true).is_ok());
    }
}
