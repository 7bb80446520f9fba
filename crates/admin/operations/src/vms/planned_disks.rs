//! Plans the disks that a VM gets: the place and content of a new one, and the format of an existing one.

use std::path::Path;

use hafen_fix::Objection;
use hafen_vm_config::format_mib;
use hafen_vm_definition::{DiskFormat, Drive, Hypervisor, PathRole, Requirement, VmDefinition};

use super::disks::unused_path;
use super::host_fit::Fit;
use super::{DiskSource, DiskSpec, PreparedChange, Storage, refuse};
use crate::hypervisor::{Content, HostSupport, NewFile};
use crate::pools::pools;
use crate::problems::names;
use crate::{Failure, images};

/// A disk as the definition gets it.
pub(super) struct PlannedDisk {
    pub(super) drive: Drive,
    /// The file or volume to write. `None` for an existing disk.
    pub(super) file: Option<NewFile>,
}

pub(super) fn folder_of(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(folder, _)| folder)
}

/// Returns the format of an existing disk. `detected` is the format that its first bytes indicate.
fn format_of(path: &str, given: Option<DiskFormat>, detected: &str) -> Result<DiskFormat, Failure> {
    match (given, detected.parse::<DiskFormat>().ok()) {
        (Some(DiskFormat::Qcow2), found) if found != given => refuse(format!("{path} is not a qcow2 image")),
        (Some(format), _) | (None, Some(format)) => Ok(format),
        (None, None) => {
            refuse(format!("{path} is a {detected}. A disk must be a device, a raw image or a qcow2 image"))
        }
    }
}

/// Returns the preview lines for an existing disk. A header that names further files is trusted only if the user or the file name
/// specifies qcow2: a guest can write such a header to its raw disk, and the new VM would get access to those files.
fn describe_existing(
    path: &str,
    given: Option<DiskFormat>,
    format: DiskFormat,
    offer: Option<&HostSupport>,
) -> Result<Vec<String>, Failure> {
    let parts: Vec<String> =
        offer.iter().flat_map(|offer| &offer.parts).map(|part| part.path.clone()).collect();
    let is_guessed =
        format == DiskFormat::Qcow2 && given.is_none() && !path.to_lowercase().ends_with(".qcow2");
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

impl PreparedChange {
    /// Returns the path of a new file: where `storage` says, or else in the folder `beside`, or else in the default place. The
    /// first folder that a user ever gives becomes the default, `vm-folder`.
    pub(super) fn new_path(
        &mut self,
        storage: &Storage,
        beside: Option<&str>,
        file: &str,
    ) -> Result<String, Failure> {
        if let Some(pool) = &storage.pool {
            return self.path_in_pool(pool, file);
        }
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
    pub(super) fn path_in_pool(&self, name: &str, file: &str) -> Result<String, Failure> {
        let all = pools(&self.base);
        match all.get(name) {
            Some(pool) if pool.has_volumes() => {
                Ok(format!("{}/{}", pool.folder(), file.trim_end_matches(".img").trim_end_matches(".qcow2")))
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

    /// Plans the disk with this number, from 1, of the VM `vm`. An existing disk is examined on the hosts, and gets its lines in
    /// the preview. One that is missing is left to [`Self::judge`].
    pub(super) fn plan_disk(
        &mut self,
        hypervisor: Hypervisor,
        vm: &str,
        number: usize,
        disk: &DiskSpec,
        storage: &Storage,
    ) -> Result<PlannedDisk, Failure> {
        let (drive, file) = match disk.path() {
            Some(path) => (Drive::disk(path, self.existing_format(hypervisor, path, disk.format)?), None),
            None => {
                let format = disk.format.unwrap_or(DiskFormat::Raw);
                let file = self.plan_file(&format!("{vm}-disk{number}"), disk, format, storage)?;
                (Drive::disk(&file.path, format), Some(file))
            }
        };
        let DiskSpec { bus, serial, boot_order, discard, is_read_only, .. } = disk.clone();
        Ok(PlannedDisk { drive: Drive { bus, serial, boot_order, discard, is_read_only, ..drive }, file })
    }

    fn existing_format(
        &mut self,
        hypervisor: Hypervisor,
        path: &str,
        given: Option<DiskFormat>,
    ) -> Result<DiskFormat, Failure> {
        self.hosts.must_be_complete()?;
        let need = Requirement::Path(PathRole::Disk, path.to_owned());
        let mut fit = self.hosts.fit(&self.base, hypervisor, &[need.clone()].into(), &[])?;
        let Some(offer) = fit.offers.get(&need) else { return Ok(given.unwrap_or(DiskFormat::Raw)) };
        let format = format_of(path, given, &offer.format)?;
        if format == DiskFormat::Qcow2 {
            let needs = [need.clone(), Requirement::Qcow(path.to_owned())];
            fit = self.hosts.fit(&self.base, hypervisor, &needs.into(), &[])?;
        }
        self.lines.extend(describe_existing(path, given, format, fit.offers.get(&need))?);
        Ok(format)
    }

    fn plan_file(
        &mut self,
        stem: &str,
        disk: &DiskSpec,
        format: DiskFormat,
        storage: &Storage,
    ) -> Result<NewFile, Failure> {
        if disk.mib == Some(0) {
            return refuse("a disk cannot have the size 0");
        }
        let source = match &disk.source {
            DiskSource::Image(name) => {
                let image = images::disk_image(&self.base, name)?;
                Some((image.source(), Some(image.mib())))
            }
            DiskSource::Foreign { image, mib } => Some(((**image).clone(), *mib)),
            DiskSource::Empty | DiskSource::Existing(_) | DiskSource::Selftest => None,
        };
        let name = format!("{stem}.{}", if format == DiskFormat::Qcow2 { "qcow2" } else { "img" });
        let path = match &disk.pool {
            Some(pool) => self.path_in_pool(pool, &name)?,
            None => self.new_path(storage, None, &name)?,
        };
        let path = unused_path(&self.base, path);
        if let Some((_, Some(mib))) = &source {
            self.source_bytes.insert(path.clone(), mib.saturating_mul(1 << 20));
        }
        match (source, disk.mib) {
            (None, None) => refuse("an empty disk needs a size"),
            (None, Some(mib)) if disk.source == DiskSource::Selftest => Ok(NewFile {
                content: Content::Selftest,
                ..NewFile::empty(path, mib, format, storage.is_thin)
            }),
            (None, Some(mib)) => Ok(NewFile::empty(path, mib, format, storage.is_thin)),
            (Some((image, Some(least))), Some(mib)) if mib < least => refuse(format!(
                "{image} needs a disk of at least {}, not {}",
                format_mib(least),
                format_mib(mib)
            )),
            (Some((image, _)), mib) => Ok(NewFile::converted(path, image, format, mib, storage.is_thin)),
        }
    }

    /// Checks on the hosts whether they can run a VM, some of whose files do not exist yet. The reference host, which also writes
    /// them, is one of `homes` if there are any.
    pub(super) fn fit_new(
        &mut self,
        guest: &VmDefinition,
        files: &[NewFile],
        homes: &[String],
    ) -> Result<Fit, Failure> {
        let needs = guest.needs.iter().map(|need| match need {
            Requirement::Path(_, path) if files.iter().any(|file| file.path == *path) => {
                Requirement::Path(PathRole::Folder, folder_of(path).to_owned())
            }
            other => other.clone(),
        });
        self.hosts.fit(&self.base, guest.hypervisor, &needs.collect(), homes)
    }
}
