//! Reads a VM from another hypervisor, and finds the files of its disks. Nothing is written, and an OVA is not unpacked.

pub(crate) mod conversion;
mod package;
#[cfg(test)]
mod tests;

use std::fs;
use std::path::Path;

use hafen_operations::hypervisor::{
    Checksum, ForeignImage, FoundVm, HashKind, ImageFormat, ImportableFile, ImportableFiles, ImportableKind,
    ListBridges, ListImportable, ReadForeignVm,
};
use hafen_vm_import::{
    COMPRESSED_SUFFIXES, DiskFile, ForeignDisk, ForeignVm, Maker, Manifest, ManifestEntry, Obstacle, Place,
    Refusal, Storages, has_suffix, is_disk_name, is_importable_name, lock_among, places,
};
use ring::digest;

use self::package::{Package, content_of, names_in};
use crate::methods::Methods;

/// Limit of the entries that a listing returns.
const LISTED_MAXIMUM: usize = 1000;
/// Limit of the chunks of one disk, each of which is kept open.
const CHUNKS_MAXIMUM: u64 = 512;

pub(crate) fn add_to(methods: &mut Methods) {
    methods.add(|call: ReadForeignVm| {
        let bridges = hafen_hypervisor::vlans::bridges()?;
        Ok(read(&call).map(|found| FoundVm {
            bridges,
            lacks_for_conversion: conversion::lacks(found.vm.system.is_windows()),
            ..found
        }))
    });
    methods.add(|ListImportable { folder }| list(&folder));
    methods.add(|ListBridges {}| hafen_hypervisor::vlans::bridges());
    conversion::add_to(methods);
}

fn list(folder: &str) -> Result<ImportableFiles, String> {
    let mut names = names_in(Path::new(folder)).map_err(|refusal| refusal.to_string())?;
    names.sort();
    let entry = |name: &String| {
        let path = Path::new(folder).join(name);
        let found = fs::metadata(&path)
            .ok()
            .filter(|found| found.is_dir() || found.is_file() && ImportableKind::of(name).is_some())?;
        Some(ImportableFile {
            path: path.display().to_string(),
            bytes: found.is_file().then_some(found.len()),
        })
    };
    let mut all = names.iter().filter(|name| !name.starts_with('.')).filter_map(entry);
    let entries = all.by_ref().take(LISTED_MAXIMUM).collect();
    Ok(ImportableFiles { entries, is_truncated: all.next().is_some() })
}

fn checksum(entry: &ManifestEntry) -> Checksum {
    let kind = match entry.sha {
        1 => HashKind::Sha1,
        256 => HashKind::Sha256,
        _ => HashKind::Sha512,
    };
    Checksum { kind, hex: entry.hex.clone() }
}

/// Returns the manifest of an OVF, after checking the OVF itself against it.
fn manifest(package: &Package, content: &[u8]) -> Result<Manifest, Refusal> {
    let Some(file) = package.manifest()? else { return Ok(Manifest::default()) };
    let manifest = Manifest::read(content_of(&file)?)?;
    if let Some(expected) = manifest.of(&package.name).map(checksum) {
        let algorithm = match expected.kind {
            HashKind::Sha1 => &digest::SHA1_FOR_LEGACY_USE_ONLY,
            HashKind::Sha256 => &digest::SHA256,
            HashKind::Sha512 => &digest::SHA512,
        };
        let found: String =
            digest::digest(algorithm, content).as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
        if found != expected.hex {
            return Err(Refusal::WrongChecksum(package.name.clone()));
        }
    }
    Ok(manifest)
}

/// Returns the storages of Proxmox, from beside the configuration or from where a copy of `/etc/pve` has them.
fn storages(package: &Package, path: &Path) -> Result<Storages, Refusal> {
    let is_in_tree = path.parent().is_some_and(|folder| folder.ends_with("qemu-server"));
    let above = path.ancestors().skip(2).take(if is_in_tree { 3 } else { 0 });
    let above = above.map(|folder| folder.join("storage.cfg")).find(|file| file.is_file());
    match package.find("storage.cfg")?.or(above.map(|file| ForeignImage::file(&file.to_string_lossy(), None)))
    {
        Some(file) => Storages::read(content_of(&file)?),
        None => Ok(Storages::default()),
    }
}

/// Sets the size and format of a disk's file. A name decides the format before the description does, except for a volume of Proxmox.
fn set_format(image: &mut ForeignImage, disk: &ForeignDisk, place: &Place) {
    let name = place.path().to_ascii_lowercase();
    let is_given = matches!(place, Place::Given(_));
    let unpacked = COMPRESSED_SUFFIXES.iter().find_map(|suffix| name.strip_suffix(suffix)?.strip_suffix('.'));
    image.is_compressed = unpacked.is_some() || disk.is_compressed && !is_given;
    let name = unpacked.unwrap_or(&name);
    image.described = disk.size;
    let described = disk.format.as_deref().and_then(|format| format.parse::<ImageFormat>().ok());
    let by_name = name.rsplit_once('.').and_then(|(_, suffix)| suffix.parse::<ImageFormat>().ok());
    image.format = match (&disk.file, by_name) {
        (DiskFile::Volume { .. }, _) if !is_given => described,
        _ if is_given && name.ends_with("-flat.vmdk") => Some(ImageFormat::Raw),
        (_, None)
            if is_given && (disk.obstacle == Some(Obstacle::RawMapping) || name.starts_with("/dev/")) =>
        {
            described.filter(|format| *format == ImageFormat::Qcow2).or(Some(ImageFormat::Raw))
        }
        _ => by_name.or(described),
    };
}

/// Finds a file that the description names, or else its chunks.
fn find_inside(
    package: &Package,
    manifest: &Manifest,
    disk: &ForeignDisk,
    name: &str,
) -> Result<Option<ForeignImage>, Refusal> {
    let find = |name: &str| -> Result<Option<ForeignImage>, Refusal> {
        let checksum = manifest.of(name).map(checksum);
        Ok(package.find(name)?.map(|image| ForeignImage { checksum, ..image }))
    };
    let whole = find(name)?;
    let Some(least) = disk.chunks.filter(|_| whole.is_none()) else { return Ok(whole) };
    let mut chunks = Vec::new();
    for number in 0..=CHUNKS_MAXIMUM {
        let part = format!("{name}.{number:09}");
        match find(&part)? {
            Some(chunk) => chunks.push(chunk),
            None if number > 0 && (number < least || manifest.of(&part).is_some()) => {
                return Err(Refusal::MissingFile {
                    disk: disk.key.clone(),
                    tried: vec![package.describe(&part)],
                });
            }
            None => {
                let has_sums = chunks.iter().all(|chunk| chunk.checksum.is_some());
                let checksum = manifest.of(name).filter(|_| !has_sums).map(checksum);
                let first = chunks.first().cloned();
                return Ok(first.map(|first| ForeignImage { chunks, checksum, ..first }));
            }
        }
    }
    let why = format!("it has more than {CHUNKS_MAXIMUM} chunks. Join them with cat");
    Err(Refusal::BadImage { disk: disk.key.clone(), why })
}

/// Returns the file of a disk, at the first of its places that exists.
fn locate(
    package: &Package,
    manifest: &Manifest,
    disk: &ForeignDisk,
    all: &[Place],
) -> Result<ForeignImage, Refusal> {
    for place in all {
        let found = match place {
            Place::Inside(name) => match find_inside(package, manifest, disk, name)? {
                Some(image) if image.member.is_none() && !is_disk_name(name) => {
                    let why =
                        format!("{image} is not named like a disk image, and could be any file of this host");
                    return Err(Refusal::BadImage { disk: disk.key.clone(), why });
                }
                found => found,
            },
            Place::Storage(path) => {
                let image = ForeignImage {
                    must_be_plain: !path.starts_with("/dev/") || path.starts_with("/dev/shm/"),
                    ..ForeignImage::file(path, None)
                };
                Path::new(path).exists().then_some(image)
            }
            Place::Given(path) => Some(ForeignImage::file(path, None)),
        };
        if let Some(mut image) = found {
            set_format(&mut image, disk, place);
            return Ok(image);
        }
    }
    // Of the many names that a copied volume may have, only the plainest is shown.
    let inside = all
        .iter()
        .filter(|place| matches!(place, Place::Inside(_)))
        .map(Place::path)
        .min_by_key(|name| name.len());
    let stored =
        all.iter().filter(|place| matches!(place, Place::Storage(_))).map(|place| place.path().to_owned());
    let tried = inside.map(|name| package.describe(name)).into_iter().chain(stored).collect();
    Err(Refusal::MissingFile { disk: disk.key.clone(), tried })
}

/// Refuses a VM of VMware that has a lock beside its VMX file or beside a disk.
pub(crate) fn must_be_off(path: &str, images: &[(String, ForeignImage)]) -> Result<(), Refusal> {
    for file in std::iter::once(path).chain(images.iter().map(|(_, image)| image.path.as_str())) {
        let Some((folder, name)) = file.rsplit_once('/') else { continue };
        // A disk's folder that cannot be read is reported when the disk is inspected.
        let files = names_in(Path::new(folder)).unwrap_or_default();
        if let Some(lock) = lock_among(&files, &[name]) {
            return Err(Refusal::Running(format!("{folder}/{lock}")));
        }
    }
    Ok(())
}

/// Leaves out the disks that the user does not want, and returns the files that the user gives for others.
fn apply_rules(vm: &mut ForeignVm, call: &ReadForeignVm) -> Result<Vec<(String, String)>, Refusal> {
    let mut given = Vec::new();
    for rule in &call.disks {
        let key = vm.disk(&rule.disk)?.key.clone();
        vm.may_be_outdated |= rule.path.is_some() && vm.disk(&key)?.is_snapshot();
        match &rule.path {
            Some(path) => given.push((key, path.clone())),
            None => vm.leave_out(&key),
        }
    }
    Ok(given)
}

/// Returns the path of the only description in a folder.
fn description_in(folder: &Path) -> Result<String, Refusal> {
    let mut names = names_in(folder)?;
    names.retain(|name| is_importable_name(name) && !name.starts_with('.') && folder.join(name).is_file());
    names.sort();
    names.truncate(LISTED_MAXIMUM);
    match &names[..] {
        [] => Err(Refusal::NoDescription),
        [only] => Ok(folder.join(only).display().to_string()),
        _ => Err(Refusal::SeveralDescriptions(names)),
    }
}

/// Returns a VM for a disk image without a description.
fn read_disk(call: &ReadForeignVm, folder: &str, name: &str) -> Result<FoundVm, Refusal> {
    if !call.disks.is_empty() {
        return Err(Refusal::Unreadable("it is a disk image, so no other disk can be named".to_owned()));
    }
    let (mut vm, mut image) = (ForeignVm::of_disk(name), ForeignImage::file(&call.path, None));
    set_format(&mut image, &vm.disks[0], &Place::Given(call.path.clone()));
    let images = vec![(vm.disks[0].key.clone(), image)];
    if has_suffix(name, "vmdk") {
        must_be_off(&call.path, &images)?;
        let snapshot = format!("{}-0000", vm.name.trim_end_matches("-flat"));
        vm.may_be_outdated =
            names_in(Path::new(folder)).unwrap_or_default().iter().any(|other| other.starts_with(&snapshot));
    }
    Ok(FoundVm { vm, images, ..FoundVm::default() })
}

fn read(call: &ReadForeignVm) -> Result<FoundVm, Refusal> {
    let (folder, name) = call.path.rsplit_once('/').unwrap_or(("", call.path.as_str()));
    match () {
        () if Path::new(&call.path).is_dir() => {
            let path = description_in(Path::new(&call.path))?;
            read_described(&ReadForeignVm { path, choice: call.choice.clone(), disks: call.disks.clone() })
        }
        () if ImportableKind::of(name) == Some(ImportableKind::Iso) => Err(Refusal::Iso),
        () if is_disk_name(name) => read_disk(call, folder, name),
        () => read_described(call),
    }
}

fn read_described(call: &ReadForeignVm) -> Result<FoundVm, Refusal> {
    let package = Package::open(&call.path)?;
    let content = content_of(&package.description)?;
    let is_ovf = has_suffix(&package.name, "ovf");
    let manifest = if is_ovf { manifest(&package, &content)? } else { Manifest::default() };
    let mut vm = hafen_vm_import::read(content, call.choice.as_deref())?;
    // Only a configuration of Proxmox leads out of its folder, so an appliance must not pose as one.
    let poses = ["ovf", "vmx", "vmtx"].iter().any(|suffix| has_suffix(&package.name, suffix));
    if vm.maker == Maker::Proxmox && poses {
        return Err(Refusal::UnknownFormat);
    }
    let given = apply_rules(&mut vm, call)?;
    let storages = if vm.maker == Maker::Proxmox {
        storages(&package, Path::new(&call.path))?
    } else {
        Storages::default()
    };
    let mut images: Vec<(String, ForeignImage)> = Vec::new();
    for disk in vm.all_disks() {
        let path = given.iter().rfind(|(key, _)| *key == disk.key).map(|(_, path)| path.as_str());
        let all = places(&vm, disk, &storages, path)?;
        if all.is_empty() {
            continue;
        }
        let image = locate(&package, &manifest, disk, &all)?;
        if let Some((other, _)) =
            images.iter().find(|(_, other)| other.path == image.path && other.member == image.member)
        {
            return Err(Refusal::SameFile { disk: disk.key.clone(), other: other.clone() });
        }
        images.push((disk.key.clone(), image));
    }
    if vm.maker == Maker::Vmware && !is_ovf {
        must_be_off(&call.path, &images)?;
    }
    Ok(FoundVm { vm, images, ..FoundVm::default() })
}
