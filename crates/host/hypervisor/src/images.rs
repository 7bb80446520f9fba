//! Inspects the parts of a disk on this host: its image, backing files and data file, or its device and the underlying devices.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::os::unix::fs::{FileExt, FileTypeExt, MetadataExt};
use std::path::{Path, PathBuf};

use hafen_operations::hypervisor::Footprint;
use ring::digest::{Context, SHA256};

use crate::files::{real, resolved};

const QCOW2: &[u8] = b"QFI\xfb";
const FORMATS: [(&[u8], &str); 5] = [
    (QCOW2, "qcow2"),
    (b"KDMV", "VMDK image"),
    (b"# Disk Desc", "VMDK image"),
    (b"vhdxfile", "VHDX image"),
    (b"<<< ", "VDI image"),
];
/// The type of the header extension that names a qcow2 image's data file.
const DATA_FILE_EXTENSION: u32 = 0x4441_5441;
/// The type of the header extension that names the backing file's format.
const BACKING_FORMAT_EXTENSION: u32 = 0xe279_2aca;
const VERSION_2_HEADER_BYTES: usize = 72;
/// The header and its extensions are in the first cluster. Images have them within this many bytes.
const HEADER_BYTES: u64 = 4096;
/// Limit of the length of a backing chain, as in libvirt.
const BASES_MAXIMUM: usize = 200;
/// Number of samples by which copies of a file are compared. They cover a file of up to 8 MiB completely.
const SAMPLES: u64 = 128;
const SAMPLE_BYTES: u64 = 64 << 10;
/// Limit of the levels of devices below a disk.
const DEVICE_LEVELS_MAXIMUM: usize = 8;

fn header(path: &Path) -> io::Result<(File, Vec<u8>)> {
    let (file, mut head) = (File::open(path)?, Vec::new());
    (&file).take(HEADER_BYTES).read_to_end(&mut head)?;
    Ok((file, head))
}

pub fn format(path: &Path) -> io::Result<&'static str> {
    let (_, head) = header(path)?;
    Ok(FORMATS.iter().find(|(magic, _)| head.starts_with(magic)).map_or("raw", |(_, name)| name))
}

fn qcow2_header(image: &Path) -> Option<(File, Vec<u8>)> {
    fs::metadata(image).ok().filter(|found| found.is_file() || found.file_type().is_block_device())?;
    header(image).ok().filter(|(_, head)| head.starts_with(QCOW2))
}

fn number(head: &[u8], at: usize) -> Option<u32> {
    Some(u32::from_be_bytes(head.get(at..at.checked_add(4)?)?.try_into().ok()?))
}

/// Resolves a file name in an image's header. Returns `None` for a name with a protocol, which is not a file.
fn named_by(image: &Path, name: Vec<u8>) -> Option<PathBuf> {
    let name = String::from_utf8(name).ok().filter(|name| name.starts_with('/') || !name.contains(':'))?;
    let path = image.parent()?.join(name);
    Some(fs::canonicalize(&path).unwrap_or(path))
}

/// Returns the data of the header extension of type `wanted`.
fn extension(head: &[u8], wanted: u32) -> Option<&[u8]> {
    let mut at = match number(head, 4)? {
        0 | 1 => return None,
        2 => VERSION_2_HEADER_BYTES,
        _ => number(head, 100)? as usize,
    };
    loop {
        let (kind, length) = (number(head, at).filter(|kind| *kind != 0)?, number(head, at + 4)? as usize);
        if kind == wanted {
            return head.get(at + 8..at + 8 + length);
        }
        at += 8 + length.next_multiple_of(8);
    }
}

/// A disk's image, or one of its backing files.
pub struct Layer {
    pub image: PathBuf,
    /// The file with the guest's data, if that is not the image itself.
    pub data_file: Option<PathBuf>,
    pub is_encrypted: bool,
}

impl Layer {
    pub fn files(&self) -> impl Iterator<Item = &PathBuf> {
        std::iter::once(&self.image).chain(&self.data_file)
    }
}

/// Returns the backing file that a header names, and whether it is opened as qcow or qcow2.
fn base_of(image: &Path, file: &File, head: &[u8]) -> Option<(PathBuf, bool)> {
    let at = u64::from(number(head, 8)?) << 32 | u64::from(number(head, 12)?);
    // The format's own limit.
    let mut name = vec![0; Some(number(head, 16)? as usize).filter(|length| (1..1024).contains(length))?];
    file.read_exact_at(&mut name, at).ok()?;
    Some((
        named_by(image, name)?,
        extension(head, BACKING_FORMAT_EXTENSION).is_none_or(|name| name.starts_with(b"qcow")),
    ))
}

/// Returns an image and its backing chain. The last file may not exist.
///
/// Only files that are opened as qcow or qcow2 have their header parsed, because a guest can write anything to a raw image.
pub fn layers(image: &Path, is_qcow: bool) -> Vec<Layer> {
    let (mut all, mut next) = (Vec::new(), Some((image.to_owned(), is_qcow)));
    while let Some((image, is_qcow)) = next.filter(|_| all.len() <= BASES_MAXIMUM) {
        let header = is_qcow.then(|| qcow2_header(&image)).flatten();
        let name = header.as_ref().and_then(|(_, head)| extension(head, DATA_FILE_EXTENSION));
        let data_file = name.and_then(|name| named_by(&image, name.to_vec()));
        let is_encrypted = header.as_ref().is_some_and(|(_, head)| number(head, 32) > Some(0));
        next = header.and_then(|(file, head)| base_of(&image, &file, &head));
        all.push(Layer { image, data_file, is_encrypted });
    }
    all
}

/// Whether a qcow2 image names a backing file or a data file, even one on a network server.
pub fn has_parts(image: &Path) -> bool {
    qcow2_header(image).is_some_and(|(_, head)| {
        number(&head, 16) > Some(0) || extension(&head, DATA_FILE_EXTENSION).is_some()
    })
}

/// Returns the backing chain of a qcow2 image, nearest file first.
pub fn bases(image: &Path) -> Vec<PathBuf> {
    layers(image, true).into_iter().skip(1).map(|layer| layer.image).collect()
}

/// Returns a file's size with a digest of evenly spaced samples.
pub fn content_digest(path: &Path) -> io::Result<String> {
    let mut file = File::open(path)?;
    let (size, mut digest) = (file.seek(SeekFrom::End(0))?, Context::new(&SHA256));
    for sample in 0..SAMPLES {
        let mut bytes = Vec::new();
        file.seek(SeekFrom::Start(size.saturating_sub(SAMPLE_BYTES) / (SAMPLES - 1) * sample))?;
        (&file).take(SAMPLE_BYTES + SAMPLES).read_to_end(&mut bytes)?;
        digest.update(&bytes);
    }
    Ok(digest.finish().as_ref().iter().fold(format!("{size} "), |text, byte| format!("{text}{byte:02x}")))
}

fn device_folder(number: u64) -> PathBuf {
    format!("/sys/dev/block/{}:{}", rustix::fs::major(number), rustix::fs::minor(number)).into()
}

fn attribute(device: &Path, name: &str) -> String {
    fs::read_to_string(device.join(name)).unwrap_or_default()
}

/// Returns an id of a device that is the same on all hosts. If the kernel knows no id, devices differ only by size and partition
/// number.
pub fn device_identity(number: u64) -> String {
    let device = device_folder(number);
    let partition = attribute(&device, "partition");
    let disk = device.join(if partition.is_empty() { "." } else { ".." });
    let mut ids = ["dm/uuid", "wwid", "device/wwid", "serial"].into_iter().map(|id| attribute(&disk, id));
    attribute(&device, "size") + &partition + &ids.find(|id| !id.trim().is_empty()).unwrap_or_default()
}

fn file_key(path: &Path) -> Option<String> {
    let found = fs::metadata(path).ok()?;
    Some(format!("file {} {}", found.dev(), found.ino()))
}

/// Returns keys that identify a device under any of its names, and through any path to its LUN.
fn device_keys(device: &Path) -> impl Iterator<Item = String> {
    let wwid = ["wwid", "device/wwid"]
        .into_iter()
        .map(|name| attribute(device, name))
        .find(|id| !id.trim().is_empty());
    let file = file_key(attribute(device, "loop/backing_file").trim().as_ref());
    [
        Some(format!("device {}", attribute(device, "dev").trim())),
        wwid.map(|id| format!("wwid {}", id.trim())),
        file,
    ]
    .into_iter()
    .flatten()
}

/// Returns the disk of a partition, or the underlying devices of a mapped device.
fn devices_below(device: &Path) -> Vec<PathBuf> {
    let parts = fs::read_dir(device.join("slaves")).into_iter().flatten().flatten().map(|entry| entry.path());
    parts.chain(device.join("partition").exists().then(|| device.join(".."))).collect()
}

fn add_to_footprint(path: &Path, footprint: &mut Footprint) {
    let Some(found) = fs::metadata(path).ok().filter(|found| found.file_type().is_block_device()) else {
        return footprint.own.extend(file_key(path));
    };
    let mut level = vec![device_folder(found.rdev())];
    footprint.own.extend(device_keys(&level[0]));
    for _ in 0..DEVICE_LEVELS_MAXIMUM {
        level = level.iter().flat_map(|device| devices_below(device)).collect();
        footprint.below.extend(level.iter().flat_map(|device| device_keys(device)));
    }
}

/// Returns the files and devices that a disk's source occupies, whatever links, mounts or paths lead to it.
pub fn footprint(source: &str, is_qcow: bool) -> Footprint {
    let mut footprint = Footprint { own: BTreeSet::from([resolved(source)]), ..Footprint::default() };
    let Ok(image) = real(source) else { return footprint };
    let (layers, mut of_bases) = (layers(&image, is_qcow), Footprint::default());
    layers[0].files().for_each(|path| add_to_footprint(path, &mut footprint));
    for base in &layers[1..] {
        of_bases.own.insert(base.image.display().to_string());
        base.files().for_each(|path| add_to_footprint(path, &mut of_bases));
    }
    Footprint { bases: of_bases.own, ..footprint }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// Writes the header of a qcow2 image.
    pub(crate) fn qcow2(path: &Path, base: &str, data_file: &str) {
        let mut head = vec![0; 1024];
        let mut put = |at: usize, bytes: &[u8]| head[at..at + bytes.len()].copy_from_slice(bytes);
        put(0, QCOW2);
        for (at, value) in
            [(4, 3), (12, 512), (16, base.len() as u32), (100, 104), (104, 0x6803_f857), (108, 3)]
        {
            put(at, &value.to_be_bytes());
        }
        if !data_file.is_empty() {
            put(120, &[DATA_FILE_EXTENSION.to_be_bytes(), (data_file.len() as u32).to_be_bytes()].concat());
            put(128, data_file.as_bytes());
        }
        put(512, base.as_bytes());
        fs::write(path, head).expect("written");
    }

    #[test]
    fn a_disk_is_the_same_under_any_name_and_includes_its_data_file() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = |name: &str| folder.path().join(name);
        ["base", "data", "other"].iter().for_each(|name| fs::write(path(name), name).expect("written"));
        fs::hard_link(path("data"), path("link")).expect("linked");
        qcow2(&path("top"), "base", "data");
        let [top, link, base, other] =
            ["top", "link", "base", "other"].map(|name| footprint(&path(name).to_string_lossy(), true));
        assert!(top.overlaps(&link) && !top.overlaps(&other) && !top.overlaps(&base));
        assert!(!top.bases.is_disjoint(&base.own));
        let raw = footprint(&path("top").to_string_lossy(), false);
        assert!(raw.overlaps(&top) && !raw.overlaps(&link) && raw.bases.is_empty());
    }

    #[test]
    fn a_copy_has_the_same_digest_and_a_changed_one_has_another() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        file.as_file().set_len(5 << 20).expect("sized");
        let mut seen = BTreeSet::from([content_digest(file.path()).expect("read")]);
        assert!(seen.contains(&content_digest(file.path()).expect("read")));
        for at in [0, 3_000_001, (5 << 20) - 1] {
            file.as_file().write_all_at(b"x", at).expect("written");
            assert!(seen.insert(content_digest(file.path()).expect("read")), "{at}");
        }
    }
}
