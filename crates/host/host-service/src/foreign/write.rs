//! Writes a new file with each kind of content.

use std::io::Read;
use std::thread;

use hafen_operations::hypervisor::{
    COPY_TIMEOUT, Checksum, Content, EXACT_BYTES_MAXIMUM, ForeignImage, HashKind, ImageFault, ImageFormat,
    NewFile, Origin, qcow2_bytes,
};
use hafen_operations::images::{ImageKind, StoredImage};
use hafen_storage::volumes::named;
use hafen_sys::Deadline;
use hafen_vm_config::format_mib;
use hafen_vm_definition::{DiskFormat, Layer};

use super::disk::{DISK_BYTES_MAXIMUM, Disk, copy_data};
use super::in_use::while_unused;
use super::nbd::Export;
use super::stream::{self, Hashed};
use super::target::{Made, Target};
use super::upload::Upload;
use super::window::{Source, Window};
use super::{Error, Outcome, download, header, joined, qemu, vmdk};
use crate::backup::restore::StoredItem;
use crate::files::Transfer;

/// Writes and syncs a file that has a content other than [`Content::Plain`].
pub(crate) fn write(wanted: &NewFile, transfer: &Transfer) -> Result<Made, String> {
    let (source, made) = match &wanted.content {
        Content::Plain | Content::EmptyQcow2 => {
            (String::new(), write_disk(None, DiskFormat::Qcow2, wanted, transfer))
        }
        Content::Layer { bytes, backing } => {
            (String::new(), write_layer(*bytes, backing.as_ref(), wanted, transfer))
        }
        Content::Converted { source, format } => {
            let copy = |disk: &Disk| write_disk(Some(disk), *format, wanted, transfer);
            let write = || with_disk(source, Some(&wanted.path), transfer, copy);
            (source.to_string(), while_unused(source, transfer, write))
        }
        Content::Exact { source, bytes } => {
            (source.to_string(), write_exact(source, *bytes, wanted, transfer))
        }
        Content::Selftest => (String::new(), write_selftest(wanted, transfer)),
        Content::Restored { source, format } => {
            return super::restore(&StoredItem::find(source)?, *format, wanted, transfer);
        }
        Content::Image { origin, checksum } => {
            (origin.to_string(), write_image(origin, checksum.as_ref(), wanted, transfer))
        }
    };
    made.map_err(|error| match error {
        Error::Image(fault) => format!("{source} {fault}"),
        Error::Other(why) => format!("cannot write {}: {why}", wanted.path),
    })
}

fn check_sums(sums: &[(&Window, &Checksum)], transfer: &Transfer) -> Outcome<()> {
    sums.iter().try_for_each(|&(window, sum)| {
        Hashed::new(window.reader(), Some(sum.kind), transfer).finish(Some(sum)).map(drop)
    })
}

/// Calls `take` with the disk in an image, and checks the image's checksum. `path` is the file that the disk is for.
fn with_disk<T>(
    image: &ForeignImage,
    path: Option<&str>,
    transfer: &Transfer,
    take: impl FnOnce(&Disk) -> Outcome<T>,
) -> Outcome<T> {
    let (source, checksum) = (Source::open(image)?, image.checksum.as_ref());
    let (window, kind) = (&source.window, checksum.map(|checksum| checksum.kind));
    let open = |window: &Window| -> Outcome<Disk> {
        let disk = Disk::open(window, image.format, source.folder.as_deref(), transfer)?;
        disk.must_be_whole(image)?;
        // A conversion finds the faults of the other formats by itself.
        if disk.format == ImageFormat::Qcow2 {
            disk.check_tables(transfer)?;
        }
        Ok(disk)
    };
    let chunks = window.chunks().iter().zip(&image.chunks);
    let mut sums: Vec<(&Window, &Checksum)> =
        chunks.filter_map(|(part, chunk)| Some((part, chunk.checksum.as_ref()?))).collect();
    if let Some(program) = source.unpacker {
        transfer.expect(window.bytes);
        check_sums(&sums, transfer)?;
        transfer.expect(window.bytes);
        let (mut packed, mut stage) =
            (Hashed::new(window.reader(), kind, transfer), Target::stage(path, transfer)?);
        let bytes = stream::unpack(program, &mut packed, &mut stage, transfer)?;
        packed.finish(checksum)?;
        window.must_be_unchanged()?;
        return take(&open(&stage.window(bytes)?)?);
    }
    let disk = open(window)?;
    // The checksum is computed beside the copy, which then finds the data in the cache. It does not count as progress.
    let hashing = Transfer::default();
    sums.extend(checksum.map(|checksum| (window, checksum)));
    thread::scope(|scope| {
        let hasher = (!sums.is_empty()).then(|| scope.spawn(|| check_sums(&sums, &hashing)));
        let taken = take(&disk);
        if let Some(hasher) = &hasher {
            let is_over = || taken.is_err() || transfer.is_cancelled() || hasher.is_finished();
            Deadline::after(COPY_TIMEOUT).poll(|| is_over().then_some(()));
            hashing.cancel();
        }
        let hashed = hasher.map(joined).transpose();
        taken.and_then(|value| hashed.map(|_| value))
    })
}

/// Writes an empty disk, or a copy of `disk`.
fn write_disk(
    disk: Option<&Disk>,
    format: DiskFormat,
    wanted: &NewFile,
    transfer: &Transfer,
) -> Outcome<Made> {
    let needed = disk.map_or(0, |disk| disk.bytes.next_multiple_of(512));
    let bytes = if wanted.mib > 0 { wanted.mib.saturating_mul(1 << 20) } else { needed };
    if bytes < needed {
        let [size, needed] = [wanted.mib, needed.div_ceil(1 << 20)].map(format_mib);
        return Err(Error::Other(format!("its size is {size}, and the image needs {needed}")));
    }
    if bytes > DISK_BYTES_MAXIMUM {
        return Err(Error::Other(format!("a disk can have at most {} TiB", DISK_BYTES_MAXIMUM >> 40)));
    }
    let is_raw = format == DiskFormat::Raw;
    let mut target = Target::create(wanted, Some(if is_raw { bytes } else { qcow2_bytes(bytes) }), transfer)?;
    if !is_raw {
        target.write(&qemu::empty_qcow2(bytes, transfer)?, 0)?;
    }
    if let Some(disk) = disk {
        disk.copy(needed, format, &mut target, transfer)?;
    }
    target.finish(&wanted.path, is_raw.then_some(bytes))
}

fn write_layer(bytes: u64, backing: Option<&Layer>, wanted: &NewFile, transfer: &Transfer) -> Outcome<Made> {
    let image = qemu::qcow2_above(backing, bytes, transfer)?;
    let mut target = Target::create(wanted, Some(qcow2_bytes(bytes)), transfer)?;
    target.write(&image, 0)?;
    target.finish(&wanted.path, None)
}

/// Returns up to `bytes` from the start of the disk in an image.
pub(super) fn start_of(image: &ForeignImage, bytes: u64, transfer: &Transfer) -> Outcome<Vec<u8>> {
    if bytes > EXACT_BYTES_MAXIMUM {
        return Err(Error::Other(format!(
            "an exact copy can have at most {} MiB",
            EXACT_BYTES_MAXIMUM >> 20
        )));
    }
    with_disk(image, None, transfer, |disk| {
        let bytes = bytes.min(disk.bytes);
        let mut memory = Target::of(hafen_sys::memory_file(&[])?, bytes, false, transfer);
        disk.copy(bytes, DiskFormat::Raw, &mut memory, transfer)?;
        Ok(memory.window(bytes)?.at(0, bytes as usize)?)
    })
}

fn write_exact(image: &ForeignImage, bytes: u64, wanted: &NewFile, transfer: &Transfer) -> Outcome<Made> {
    let data = start_of(image, bytes, transfer)?;
    if (data.len() as u64) < bytes {
        return Err(ImageFault::CutOff.into());
    }
    let mut target = Target::create(wanted, Some(bytes), transfer)?;
    target.write(&data, 0)?;
    target.finish(&wanted.path, Some(bytes))
}

fn write_selftest(wanted: &NewFile, transfer: &Transfer) -> Outcome<Made> {
    let bytes = wanted.mib.saturating_mul(1 << 20).min(DISK_BYTES_MAXIMUM);
    let mut target = Target::create(wanted, Some(bytes), transfer)?;
    target.write(crate::selftest::PROGRAM, 0)?;
    target.finish(&wanted.path, Some(bytes))
}

fn write_image(
    origin: &Origin,
    checksum: Option<&Checksum>,
    wanted: &NewFile,
    transfer: &Transfer,
) -> Outcome<Made> {
    let store = |reader: &mut (dyn Read + Send), length: Option<u64>| {
        store(reader, length, checksum, wanted, transfer)
    };
    match origin {
        Origin::Url { url, proxies } => {
            download::with_body((url, proxies.as_slice()), checksum.is_some(), transfer, store)
        }
        Origin::Upload(bytes) => {
            let record = transfer.record.as_deref().ok_or_else(|| "an upload needs a task".to_owned())?;
            store(&mut Upload::listen(record, *bytes, transfer)?, Some(*bytes))
        }
        Origin::File(path) => {
            let image = ForeignImage { checksum: checksum.cloned(), ..ForeignImage::file(path, None) };
            let source = Source::open(&image)?;
            if source.unpacker.is_none() && vmdk::descriptor(&source.window)?.is_some() {
                return store_extents(&image, wanted, transfer);
            }
            let made = store(&mut source.window.reader(), Some(source.window.bytes))?;
            source.window.must_be_unchanged()?;
            Ok(made)
        }
    }
}

/// Stores a VMDK that consists of several files, as one raw image.
fn store_extents(image: &ForeignImage, wanted: &NewFile, transfer: &Transfer) -> Outcome<Made> {
    with_disk(image, Some(&wanted.path), transfer, |disk| {
        let (kind, format, checksum) = (ImageKind::Disk, ImageFormat::Raw, image.checksum.clone());
        transfer.stored.get_or_init(|| StoredImage {
            kind,
            format,
            bytes: disk.bytes,
            virtual_bytes: disk.bytes,
            checksum,
        });
        write_disk(Some(disk), DiskFormat::Raw, wanted, transfer)
    })
}

/// Unpacks and stores an image, and then checks all of it.
fn store(
    reader: &mut (dyn Read + Send),
    length: Option<u64>,
    expected: Option<&Checksum>,
    wanted: &NewFile,
    transfer: &Transfer,
) -> Outcome<Made> {
    transfer.expect(length.unwrap_or(0));
    let mut hashed =
        Hashed::new(reader, Some(expected.map_or(HashKind::Sha256, |checksum| checksum.kind)), transfer);
    let mut head = vec![0; header::HEAD_BYTES];
    let read = stream::fill(&mut hashed, &mut head)?;
    head.truncate(read);
    header::must_be_image(&head)?;
    let unpacker = header::unpacker(&head);
    let known = length.filter(|_| unpacker.is_none());
    // A volume needs its size in advance.
    let is_staged = known.is_none() && named(&wanted.path).is_some();
    let mut target =
        if is_staged { Target::stage(None, transfer)? } else { Target::create(wanted, known, transfer)? };
    if !matches!(wanted.content, Content::Image { origin: Origin::File(_), .. }) {
        target.must_have_room(length.unwrap_or(0))?;
    }
    let all = head.as_slice().chain(&mut hashed);
    let bytes = match unpacker {
        Some(program) => stream::unpack(program, all, &mut target, transfer)?,
        None => stream::pour(all, &mut target)?,
    };
    let checksum = hashed.finish(expected)?;
    let window = target.window(bytes)?;
    let disk = Disk::open(&window, None, None, transfer)?;
    disk.must_be_plausible()?;
    disk.check_tables(transfer)?;
    disk.check_data(transfer)?;
    let kind = if disk.is_iso { ImageKind::Iso } else { ImageKind::Disk };
    transfer.stored.get_or_init(|| StoredImage {
        kind,
        format: disk.format,
        bytes,
        virtual_bytes: disk.bytes,
        checksum,
    });
    if is_staged {
        target = Target::create(wanted, Some(bytes), transfer)?;
        transfer.expect(window.data_bytes());
        copy_data(&window, 0, &mut target, transfer)?;
    }
    // A volume cannot be deactivated while it is open.
    drop((disk, window));
    if kind == ImageKind::Iso {
        target.make_public()?;
    }
    target.finish(&wanted.path, Some(bytes))
}
