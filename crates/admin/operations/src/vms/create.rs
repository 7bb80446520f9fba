//! Creates VMs, from a recipe or as a copy of another VM.

use std::path::Path;

use hafen_fix::Objection;
use hafen_vm_config::{PlainVmDefinition, check_name, format_mib, free_id, virtual_machine};
use hafen_vm_definition::{DefinitionSpec, Disk, Hypervisor, PathRole, Requirement, VmDefinition};

use super::disks::unused_path;
use super::host_fit::Fit;
use super::resource::{constrain, is_banned};
use super::{PreparedChange, all_stored, refuse, stored};
use crate::hypervisor::{CompleteDefinition, GetBases, NewFile, identities};
use crate::pools::{pool_of_volume, pools};
use crate::problems::names;
use crate::{Cluster, Failure};

const FORMATS: [&str; 2] = ["raw", "qcow2"];

/// The spec of a new VM's disk.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DiskSpec {
    /// An empty disk, with its size in MiB.
    New(u64),
    /// An empty disk in a pool of the site file: the pool, and the size in MiB.
    InPool(String, u64),
    /// A file or device, and its format if that is given.
    Existing(String, Option<&'static str>),
}

impl DiskSpec {
    /// Parses `PATH`, `PATH,format=raw` or `PATH,format=qcow2`.
    pub fn existing(text: &str) -> Result<Self, String> {
        let Some((path, given)) = text.rsplit_once(",format=") else {
            return Ok(Self::Existing(text.to_owned(), None));
        };
        let format = FORMATS.into_iter().find(|format| given.eq_ignore_ascii_case(format));
        let format = format.ok_or_else(|| format!("the format must be raw or qcow2, not '{given}'"))?;
        Ok(Self::Existing(path.to_owned(), Some(format)))
    }

    /// The path of an existing disk. `None` for a new one.
    #[must_use]
    pub fn path(&self) -> Option<&str> {
        if let Self::Existing(path, _) = self { Some(path) } else { None }
    }
}

/// Returns the format of an existing disk. `detected` is the format that its first bytes indicate.
fn format_of(path: &str, given: Option<&str>, detected: &str) -> Result<String, Failure> {
    match given {
        Some("qcow2") if detected != "qcow2" => refuse(format!("{path} is not a qcow2 image")),
        None if !FORMATS.contains(&detected) => {
            refuse(format!("{path} is a {detected}. A disk must be a device, a raw image or a qcow2 image"))
        }
        _ => Ok(given.unwrap_or(detected).to_owned()),
    }
}

/// Returns the preview lines for an existing disk. A header that names further files is trusted only if the user or the file name
/// specifies qcow2: a guest can write such a header to its raw disk, and the new VM would get access to those files.
fn describe_existing(
    path: &str,
    given: Option<&str>,
    format: &str,
    fit: &Fit,
) -> Result<Vec<String>, Failure> {
    let offer = fit.offers.get(&Requirement::Path(PathRole::Disk, path.to_owned()));
    let parts: Vec<String> =
        offer.iter().flat_map(|offer| &offer.parts).map(|part| part.path.clone()).collect();
    let is_guessed = format == "qcow2" && given.is_none() && !path.to_lowercase().ends_with(".qcow2");
    if is_guessed && (offer.is_none() || !parts.is_empty()) {
        let files = if parts.is_empty() { "a file that cannot be read".to_owned() } else { names(&parts) };
        return refuse(format!(
            "{path} looks like a qcow2 image that includes {files}. A guest can make its raw disk look so. \
             Give the disk as {path},format=qcow2 or as {path},format=raw"
        ));
    }
    let included = parts.iter().map(|part| format!("    It includes {part}."));
    Ok(std::iter::once(format!("  Use the disk {path} ({format}).")).chain(included).collect())
}

/// Options for new disks.
#[derive(Debug, Clone, Default)]
pub struct Storage {
    /// The shared folder; by default `vm-folder`.
    pub folder: Option<String>,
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
    /// Everything but the disks.
    pub recipe: DefinitionSpec,
    /// In the order in which the guest sees them.
    pub disks: Vec<DiskSpec>,
    /// For new disks.
    pub storage: Storage,
    pub kind: VmKind,
    /// The `priority` meta attribute.
    pub priority: Option<i32>,
    /// Whether the VM stays off after its creation.
    pub is_stopped: bool,
}

pub(super) fn sizes_in_words(guest: &VmDefinition) -> String {
    let sizes = guest.sizes;
    let most = if sizes.max_memory_mib > sizes.memory_mib {
        format!(" (up to {})", format_mib(sizes.max_memory_mib))
    } else {
        String::new()
    };
    format!(
        "{} of memory{most} and {} CPU{}",
        format_mib(sizes.memory_mib),
        sizes.cpus,
        if sizes.cpus == 1 { "" } else { "s" }
    )
}

fn folder_of(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(folder, _)| folder)
}

impl PreparedChange {
    fn must_be_free(&self, name: &str) -> Result<(), Failure> {
        check_name(name).map_err(Failure::NoMachine)?;
        if self.base.document().by_id(name).is_some()
            || all_stored(&self.base).any(|(_, guest)| guest.name == name)
        {
            return refuse(format!("'{name}' exists already. Choose another name"));
        }
        match self.hosts.found().find(|(_, found)| found.name == name) {
            Some((host, _)) => refuse(format!(
                "{host} has a guest named {name}. Choose another name, or run `hafen vm import {name}`"
            )),
            None => Ok(()),
        }
    }

    /// Returns the path of a new file. The first folder that a user ever gives becomes the default, `vm-folder`.
    fn new_path(&mut self, storage: &Storage, beside: Option<&str>, file: &str) -> Result<String, Failure> {
        let Some(folder) = storage.folder.as_deref().or(beside).or(self.base.property("vm-folder")) else {
            return match &Vec::from_iter(pools(&self.base).into_keys())[..] {
                [] => refuse(Objection::new(
                    "new disks need a folder that all hosts share. ",
                    "Add --folder PATH; it is remembered",
                    "Name it",
                )),
                [only] => self.path_in_pool(only, file),
                all => {
                    let choices = format!(". There are {}", names(all));
                    let example = format!(", as in --disk {}:20G{choices}", all[0]);
                    refuse(Objection::new("name the pool of a new disk", &example, &choices))
                }
            };
        };
        if storage.folder.is_some() && self.work.property("vm-folder").is_none() {
            self.work.set_property("vm-folder", folder);
        }
        Ok(Path::new(folder).join(file).display().to_string())
    }

    /// The path of a new disk in a pool. A volume has no suffix.
    fn path_in_pool(&self, name: &str, file: &str) -> Result<String, Failure> {
        let all = pools(&self.base);
        match all.get(name) {
            Some(pool) if pool.has_volumes() => {
                Ok(format!("{}/{}", pool.folder(), file.trim_end_matches(".img")))
            }
            Some(pool) => Ok(format!("{}/{file}", pool.folder())),
            None if all.is_empty() => refuse(Objection::new(
                &format!("there is no pool '{name}'. Pools are defined in the site file"),
                ": see `hafen site --help`",
                ", on the page Site",
            )),
            None => {
                refuse(format!("there is no pool '{name}', only {}", names(&Vec::from_iter(all.into_keys()))))
            }
        }
    }

    /// Checks on the hosts whether they can run a VM, some of whose files do not exist yet.
    fn fit_new(&mut self, guest: &VmDefinition, files: &[NewFile]) -> Result<Fit, Failure> {
        let needs = guest.needs.iter().map(|need| match need {
            Requirement::Path(_, path) if files.iter().any(|file| file.path == *path) => {
                Requirement::Path(PathRole::Folder, folder_of(path).to_owned())
            }
            other => other.clone(),
        });
        self.hosts.fit(&self.base, guest.hypervisor, &needs.collect(), &[])
    }

    fn start_on(&mut self, vm: &str, host: &str) -> Result<(), Failure> {
        crate::hosts::known(&self.base, host)?;
        if is_banned(&self.work, vm, host) {
            return refuse(format!("{host} lacks something that {vm} needs. Choose another host"));
        }
        let id = free_id(self.work.document(), &format!("{vm}-first-start"));
        constrain(&mut self.work, "rsc_location", &id, &[("rsc", vm), ("node", host), ("score", "INFINITY")]);
        self.lines.push(format!("  Start {vm} on {host} if possible. No rule keeps {vm} there afterwards."));
        self.first_start = Some(id);
        Ok(())
    }

    fn add_new(
        &mut self,
        guest: VmDefinition,
        fit: &Fit,
        files: Vec<NewFile>,
        meta: &[(&str, &str)],
    ) -> Result<(), Failure> {
        let guest: VmDefinition =
            self.hosts.ask(&fit.home, &CompleteDefinition { vm: guest, is_strict: false })?;
        self.lines.insert(0, format!("Create {} with {}.", guest.name, sizes_in_words(&guest)));
        self.lines.extend(files.iter().map(|file| match &file.original {
            Some(original) => format!("  Copy {original} to {}.", file.path),
            None => format!("  Make the disk {} of {}.", file.path, format_mib(file.mib)),
        }));
        self.sharers = self.sharers_of(guest.hypervisor, fit, &files);
        self.files = Some((fit.home.clone(), files));
        self.add(&guest, meta);
        self.store(&guest.id(), guest, fit);
        Ok(())
    }
}

impl Cluster {
    /// Prepares a new VM. With `restrict`, it is banned from the hosts that lack something it needs.
    pub fn prepare_creation(&mut self, spec: &VmSpec, restrict: bool) -> Result<PreparedChange, Failure> {
        self.prepare_creation_on(spec, restrict, None)
    }

    /// Like [`Self::prepare_creation`]. A libvirt or xl VM first starts on `host` if it can, and is not held there afterwards.
    pub fn prepare_creation_on(
        &mut self,
        spec: &VmSpec,
        restrict: bool,
        host: Option<&str>,
    ) -> Result<PreparedChange, Failure> {
        if let Some(definition) = spec.plain_definition()? {
            return self.prepare_plain(definition);
        }
        let mut change = self.prepare_stored(spec, restrict)?;
        if let Some(host) = host.filter(|_| !spec.is_stopped) {
            change.start_on(&spec.recipe.name, host)?;
        }
        self.foresee(change)
    }

    fn prepare_stored(&mut self, spec: &VmSpec, restrict: bool) -> Result<PreparedChange, Failure> {
        let (mut change, name) = (self.prepare()?, &spec.recipe.name);
        change.must_be_free(name)?;
        let has = |kind| change.hosts.all.iter().any(|host| host.facts.hypervisors.contains(&kind));
        let hypervisor = match spec.kind {
            VmKind::Hypervisor(chosen) => chosen,
            _ if has(Hypervisor::Xl) => Hypervisor::Xl,
            _ => Hypervisor::Kvm,
        };
        if hypervisor == Hypervisor::Xl && has(Hypervisor::LibvirtXen) {
            return refuse(
                "libvirt manages Xen here. Create the guest with virt-install, then run `hafen vm import`. \
                 To use xl instead, remove the package libvirt-daemon-driver-xen",
            );
        }
        let has_hardware = change
            .hosts
            .all
            .iter()
            .any(|host| host.facts.has_hardware && host.facts.hypervisors.contains(&hypervisor));
        if !has_hardware && hypervisor == Hypervisor::Kvm {
            change.lines.push("  No host has KVM, so it is emulated and slow.".to_owned());
        }
        let (mut disks, mut files) = (Vec::new(), Vec::new());
        for (number, disk) in (1..).zip(&spec.disks) {
            let path = match disk {
                DiskSpec::Existing(path, _) => change.hosts.must_be_complete().map(|()| path.clone())?,
                DiskSpec::New(0) | DiskSpec::InPool(_, 0) => return refuse("a disk cannot have the size 0"),
                DiskSpec::New(mib) | DiskSpec::InPool(_, mib) => {
                    let file = format!("{name}-disk{number}.img");
                    let path = match disk {
                        DiskSpec::InPool(pool, _) => change.path_in_pool(pool, &file)?,
                        _ => change.new_path(&spec.storage, None, &file)?,
                    };
                    let path = unused_path(&change.base, path);
                    files.push(NewFile {
                        path: path.clone(),
                        mib: *mib,
                        original: None,
                        is_qcow2: false,
                        is_thin: spec.storage.is_thin,
                    });
                    path
                }
            };
            disks.push((path, "raw".to_owned()));
        }
        let identities = identities();
        // A discard would release the reserved space of a preallocated disk.
        let recipe = DefinitionSpec { discards: spec.storage.is_thin, ..spec.recipe.clone() };
        let define = |disks: &[_]| recipe.definition(hypervisor, has_hardware, disks, identities);
        let mut fit = change.fit_new(&define(&disks)?, &files)?;
        let mut existing = Vec::new();
        for ((path, format), disk) in disks.iter_mut().zip(&spec.disks) {
            let offer = fit.offers.get(&Requirement::Path(PathRole::Disk, path.clone()));
            if let (DiskSpec::Existing(_, given), Some(offer)) = (disk, offer) {
                *format = format_of(path, *given, &offer.format)?;
                existing.push((path.clone(), *given, format.clone()));
            }
        }
        let guest = define(&disks)?;
        if guest.disks.iter().any(Disk::is_qcow) {
            fit = change.fit_new(&guest, &files)?;
        }
        for (path, given, format) in &existing {
            change.lines.extend(describe_existing(path, *given, format, &fit)?);
        }
        change.judge(name, &guest, &fit, restrict)?;
        let priority = spec.priority.map(|priority| priority.to_string());
        let meta = [
            priority.as_deref().map(|priority| ("priority", priority)),
            spec.is_stopped.then_some(("target-role", "Stopped")),
        ];
        change.add_new(guest, &fit, files, &meta.into_iter().flatten().collect::<Vec<_>>())?;
        Ok(change)
    }

    /// Prepares a copy of a stopped VM and its disks. The copy stays off.
    pub fn prepare_clone(
        &mut self,
        vm: &str,
        name: &str,
        storage: &Storage,
        restrict: bool,
    ) -> Result<PreparedChange, Failure> {
        let mut change = self.prepare()?;
        let original = stored(&change.base, vm)?;
        change.must_be_free(name)?;
        let is_active =
            self.running()?.status()?.resources.iter().any(|one| one.id == vm && !one.hosts.is_empty());
        if is_active
            || virtual_machine(&change.base, vm).is_some_and(|vm| vm.should_run)
            || change.hosts.running(&original.name)?.is_some()
        {
            return refuse(format!(
                "{vm} must be off while its disks are copied. Run `hafen vm stop {vm}`, and wait for it"
            ));
        }
        if !original.disk_log.jobs.is_empty() {
            return refuse(format!(
                "a disk of {vm} may be outdated. Choose the right file with `hafen vm resolve`"
            ));
        }
        let disks = (1..).zip(original.disks.iter().filter(|disk| disk.is_exclusive()));
        let disks = disks.map(|(number, disk)| {
            (
                &disk.source,
                format!(
                    "{name}-disk{number}.{}",
                    if disk.source.ends_with(".qcow2") { "qcow2" } else { "img" }
                ),
            )
        });
        let mut copies = Vec::new();
        for (old, file) in disks.chain(original.nvram.iter().map(|old| (old, format!("{name}_VARS.fd")))) {
            if !old.starts_with('/') {
                return refuse(format!("{old} cannot be copied: it is not given as a file or device"));
            }
            let beside = Some(folder_of(old)).filter(|_| !old.starts_with("/dev/"));
            let path = match pool_of_volume(&change.base, old).filter(|_| storage.folder.is_none()) {
                Some(pool) => change.path_in_pool(&pool, &file)?,
                None => change.new_path(storage, beside, &file)?,
            };
            copies.push((old.clone(), unused_path(&change.base, path)));
        }
        let guest = original.cloned(name, &copies, identities()).map_err(Failure::Machine)?;
        let is_qcow2 =
            |file: &str| original.disks.iter().any(|disk| disk.source == file && disk.format == "qcow2");
        let files: Vec<_> = copies
            .into_iter()
            .map(|(old, path)| NewFile {
                path,
                mib: 0,
                is_qcow2: is_qcow2(&old),
                original: Some(old),
                is_thin: storage.is_thin,
            })
            .collect();
        let fit = change.fit_new(&guest, &files)?;
        change.judge(name, &guest, &fit, restrict)?;
        must_be_able_to_merge(&fit.home, change.hosts.is_current(&fit.home), &files, |image| {
            change.hosts.ask(&fit.home, &GetBases { images: vec![image.to_owned()] })
        })?;
        change.original = Some((vm.to_owned(), original.packed()));
        let id = guest.id();
        change.add_new(guest, &fit, files, &[("target-role", "Stopped")])?;
        if let Some((from, to)) =
            change.base.resource(vm).zip(change.work.resource(&id).map(|one| one.element().node()))
        {
            let is_own = |name: &str| {
                ["name", "config", "xmfile", "uri", "assume_shared_storage", "monitor_scripts"]
                    .contains(&name)
            };
            for (name, value) in from.instance_attributes().into_iter().filter(|(name, _)| !is_own(name)) {
                crate::capacity::set_value(&mut change.work, to, "instance_attributes", name, value);
            }
        }
        self.foresee(change)
    }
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
    fn an_older_host_does_not_clone_an_image_that_may_have_backing_files() {
        let check = |is_current, image: &str, is_qcow2| {
            let original = Some(image.to_owned());
            let file = NewFile { path: "/copy".to_owned(), mib: 0, original, is_qcow2, is_thin: false };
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
