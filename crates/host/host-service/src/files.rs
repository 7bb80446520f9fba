//! The files that a helper session creates: disks, and marker files by which hosts detect that they share a folder.
//!
//! They are removed when the session ends, unless the client has asked to keep them. So a change that fails leaves no files.

use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Seek, SeekFrom};
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::time::Duration;

use hafen_hypervisor::files::real;
use hafen_hypervisor::images;
use hafen_hypervisor::libvirt::identity::Uuid;
use hafen_operations::hypervisor::{Content, NewFile};
use hafen_operations::images::StoredImage;
use hafen_storage::volumes::named;
use hafen_vm_config::format_mib;
use hafen_vm_definition::{PathRole, Requirement};
use rustix::fs::{FallocateFlags, fallocate, fstatvfs};
use rustix::io::Errno;

use crate::foreign::{self, Made};
use crate::merge::Merge;
use crate::volumes::{self, ActivationGuard, NewVolume};

const SCRATCH_DIR: &str = "/run/hafen/hypervisor";
pub(crate) const COPY_BYTES: usize = 1 << 20;
/// New data leaves a fiftieth of a file system free, or this much. Filling it would pause the VMs on it.
const SPARE_BYTES_MAXIMUM: u64 = 1 << 30;
const MARK_PREFIX: &str = ".hafen-";
/// A marker file is needed for seconds. An older one was left by a session that was killed.
const MARK_AGE_MAXIMUM: Duration = Duration::from_secs(15 * 60);

/// A file that is removed when this is dropped.
pub(crate) struct TemporaryFile(pub(crate) PathBuf);

impl TemporaryFile {
    /// Writes a private temporary file for a tool that reads only files. The text may contain a password.
    pub(crate) fn with(text: &str) -> Result<Self, String> {
        Self::in_folder(Path::new(SCRATCH_DIR), text)
    }

    fn in_folder(folder: &Path, text: &str) -> Result<Self, String> {
        let scratch = Self(folder.join(std::process::id().to_string()));
        hafen_sys::closed_folder(folder)
            .and_then(|()| hafen_sys::write_private(&scratch.0, text.as_bytes()))
            .map_err(|error| format!("cannot write to {}: {error}", folder.display()))?;
        Ok(scratch)
    }

    pub(crate) fn create(path: &Path) -> io::Result<(Self, File)> {
        let file = OpenOptions::new().read(true).write(true).create_new(true).mode(0o600).open(path)?;
        Ok((Self(path.to_owned()), file))
    }
}

impl Drop for TemporaryFile {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.0);
    }
}

/// Returns the folder that gets the marker files for a path, or `None` for a device.
pub(crate) fn marked_folder(real: &Path) -> Option<&Path> {
    if real.is_dir() { Some(real) } else { real.parent().filter(|_| real.is_file()) }
}

/// Creates a marker file, and removes abandoned ones. Their age is measured against the new file, since a file server has its own clock.
fn create_mark(folder: &Path, name: &str) -> io::Result<TemporaryFile> {
    let (mark, file) = TemporaryFile::create(&folder.join(name))?;
    let now = file.metadata()?.modified()?;
    let is_mark = |name: &str| name.strip_prefix(MARK_PREFIX).and_then(Uuid::parse).is_some();
    let is_abandoned = |found: fs::Metadata| {
        let age = found.modified().ok().and_then(|modified| now.duration_since(modified).ok());
        found.is_file() && found.len() == 0 && age.is_some_and(|age| age > MARK_AGE_MAXIMUM)
    };
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        if entry.file_name().to_str().is_some_and(is_mark) && entry.metadata().is_ok_and(is_abandoned) {
            let _ = fs::remove_file(entry.path());
        }
    }
    Ok(mark)
}

pub(crate) fn remove(path: &str) -> Result<(), String> {
    if let Some(volume) = named(path) {
        return volumes::remove(&volume);
    }
    let removed = match fs::symlink_metadata(path) {
        Ok(found) if !found.is_file() => Err(io::Error::other("it is not a regular file")),
        _ => fs::remove_file(path),
    };
    removed.map_err(|error| format!("cannot delete {path}: {error}"))
}

pub(crate) fn exists_already(path: &str) -> String {
    format!("{path} exists already. Delete it, or choose another name")
}

/// The writing of one disk, which another thread can watch and cancel.
#[derive(Default)]
pub(crate) struct Transfer {
    /// The name under which a file is written, instead of its own.
    pub(crate) temporary: Option<PathBuf>,
    /// The tag for an LVM volume.
    pub(crate) tag: Option<String>,
    /// The folder of the writer's record, where it receives an upload.
    pub(crate) record: Option<PathBuf>,
    /// The writer's facts about an image, for the catalogue.
    pub(crate) stored: OnceLock<StoredImage>,
    done: AtomicU64,
    total: AtomicU64,
    is_cancelled: AtomicBool,
    /// Whether `qemu-img` writes the disk. It must be killed to cancel.
    pub(crate) is_merging: AtomicBool,
}

impl Transfer {
    pub(crate) fn new(temporary: PathBuf, tag: String, record: PathBuf) -> Self {
        Self { temporary: Some(temporary), tag: Some(tag), record: Some(record), ..Self::default() }
    }

    pub(crate) fn cancel(&self) {
        self.is_cancelled.store(true, Relaxed);
    }

    pub(crate) fn is_cancelled(&self) -> bool {
        self.is_cancelled.load(Relaxed)
    }

    /// Begins a further pass over this many bytes.
    pub(crate) fn expect(&self, bytes: u64) {
        self.total.store(self.done.load(Relaxed) + bytes, Relaxed);
    }

    /// Counts bytes as done. Fails after a cancel.
    pub(crate) fn advance(&self, bytes: u64) -> io::Result<()> {
        self.done.fetch_add(bytes, Relaxed);
        if self.is_cancelled() { Err(io::Error::other("it was cancelled")) } else { Ok(()) }
    }

    /// Returns the bytes that are done, and their total.
    pub(crate) fn bytes(&self) -> (u64, u64) {
        let total = self.total.load(Relaxed);
        if !self.is_merging.load(Relaxed) {
            let done = self.done.load(Relaxed);
            return (if total > 0 { done.min(total) } else { done }, total);
        }
        // The progress of a merge into a volume is not known.
        let file = self.temporary.as_ref().and_then(|path| path.metadata().ok());
        file.map_or((0, 0), |file| (total.min(file.blocks() * 512), total))
    }

    fn merge(&self, merge: &Merge<'_>, target: &Path) -> io::Result<()> {
        self.total.store(merge.size.required, Relaxed);
        self.is_merging.store(true, Relaxed);
        let written = merge.write(target);
        self.is_merging.store(false, Relaxed);
        self.done.store(merge.size.required, Relaxed);
        written
    }
}

#[derive(Default)]
pub(crate) struct Files {
    /// This host's marker file in each folder, or the error from creating it.
    marks: BTreeMap<PathBuf, io::Result<TemporaryFile>>,
    made: Vec<TemporaryFile>,
    volumes: Vec<NewVolume>,
}

impl Files {
    pub(crate) fn mark(&mut self, needs: &[Requirement], name: &str) -> Result<(), String> {
        if !name.starts_with(MARK_PREFIX) || name.contains('/') {
            return Err(format!("'{name}' is not the name of a mark"));
        }
        self.marks.clear();
        for need in needs {
            let Requirement::Path(role, path) = need else { continue };
            let Some(image) = real(path).ok().filter(|_| role.is_written() || *role == PathRole::Base) else {
                continue;
            };
            let layers = images::layers(&image, needs.contains(&Requirement::Qcow(path.clone())));
            for folder in layers.iter().flat_map(images::Layer::files).filter_map(|file| marked_folder(file))
            {
                self.marks.entry(folder.to_owned()).or_insert_with(|| create_mark(folder, name));
            }
        }
        Ok(())
    }

    pub(crate) fn why_unmarked(&self, folder: &Path) -> Option<&io::Error> {
        self.marks.get(folder)?.as_ref().err()
    }

    pub(crate) fn make(&mut self, wanted: &NewFile) -> Result<(), String> {
        self.write(wanted, &Transfer::default())
    }

    pub(crate) fn write(&mut self, wanted: &NewFile, transfer: &Transfer) -> Result<(), String> {
        if wanted.content != Content::Plain {
            match foreign::write(wanted, transfer)? {
                Made::File(file) => self.made.push(file),
                Made::Volume(volume) => self.volumes.push(volume),
            }
            return Ok(());
        }
        let path = &wanted.path;
        let _original = wanted.original.as_deref().map(ActivationGuard::of).transpose()?;
        let merge = Merge::of(wanted).map_err(|why| format!("cannot make {path}: {why}"))?;
        if let Some(volume) = named(path) {
            return self
                .make_volume(&volume, wanted, merge, transfer)
                .map_err(|why| format!("cannot make {path}: {why}"));
        }
        let target = transfer.temporary.as_deref().unwrap_or(path.as_ref());
        let (scratch, file) = TemporaryFile::create(target).map_err(|error| match error.kind() {
            io::ErrorKind::AlreadyExists => exists_already(path),
            _ => format!("cannot create {path}: {error}"),
        })?;
        let written = match merge {
            Some(merge) => {
                must_have_room(&file, merge.size.required).and_then(|()| transfer.merge(&merge, target))
            }
            None => fill(&file, wanted, transfer),
        };
        let sync_folder = || Path::new(path).parent().map_or(Ok(()), |folder| File::open(folder)?.sync_all());
        let written = written.and_then(|()| file.sync_all()).and_then(|()| sync_folder());
        written.map_err(|error| format!("cannot write {path}: {error}"))?;
        self.made.push(scratch);
        Ok(())
    }

    fn make_volume(
        &mut self,
        volume: &str,
        wanted: &NewFile,
        merge: Option<Merge<'_>>,
        transfer: &Transfer,
    ) -> Result<(), String> {
        let text = |error: io::Error| error.to_string();
        let mut original = wanted.original.as_ref().map(File::open).transpose().map_err(text)?;
        let bytes =
            original.as_mut().map_or(Ok(wanted.mib << 20), |one| one.seek(SeekFrom::End(0))).map_err(text)?;
        let bytes = merge.as_ref().map_or(bytes, |merge| bytes.max(merge.size.fully_allocated));
        let (new, _active) = NewVolume::create(volume, bytes.div_ceil(1 << 20), transfer.tag.as_deref())?;
        if let Some(merge) = merge {
            transfer.merge(&merge, wanted.path.as_ref()).map_err(text)?;
        } else if let Some(original) = original {
            // A new volume is zeroed, so only the data must be written.
            let copy = OpenOptions::new().write(true).open(&wanted.path).map_err(text)?;
            let copied = data_blocks(&original, bytes, transfer, |block, at| copy.write_all_at(block, at));
            copied.and_then(|_| copy.sync_all()).map_err(text)?;
        }
        self.volumes.push(new);
        Ok(())
    }

    pub(crate) fn keep(&mut self) {
        self.volumes.drain(..).for_each(std::mem::forget);
        self.made.drain(..).for_each(std::mem::forget);
    }
}

/// Returns the bytes that new data may take in a file's file system, which is the free space less the reserve.
pub(crate) fn usable_bytes(file: &File) -> io::Result<u64> {
    let room = fstatvfs(file)?;
    let [free, all] = [room.f_bavail, room.f_blocks].map(|blocks| blocks.saturating_mul(room.f_frsize));
    Ok(free.saturating_sub(SPARE_BYTES_MAXIMUM.min(all / 50)))
}

/// Fails if `bytes` more would take from the reserve.
fn must_have_room(file: &File, bytes: u64) -> io::Result<()> {
    let free = usable_bytes(file)?;
    if free < bytes {
        let [needed, free] = [bytes.div_ceil(1 << 20), free >> 20].map(format_mib);
        return Err(io::Error::other(format!("it needs {needed}, and {free} are free for it")));
    }
    Ok(())
}

/// Allocates the space between two offsets, if the file system supports that.
pub(crate) fn reserve(file: &File, from: u64, to: u64) -> io::Result<()> {
    let bytes = to.saturating_sub(from);
    must_have_room(file, bytes)?;
    match if bytes > 0 { fallocate(file, FallocateFlags::empty(), from, bytes) } else { Ok(()) } {
        Ok(()) | Err(Errno::OPNOTSUPP) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

fn unreadable(error: io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("its original cannot be read: {error}"))
}

/// Calls `take` with each block that is not all zeros, and its offset. Returns the total size of those blocks.
fn data_blocks(
    original: &File,
    bytes: u64,
    transfer: &Transfer,
    take: impl Fn(&[u8], u64) -> io::Result<()>,
) -> io::Result<u64> {
    let (mut block, zeros, mut total) = (vec![0; COPY_BYTES], vec![0; COPY_BYTES], 0);
    transfer.total.store(bytes, Relaxed);
    for at in (0..bytes).step_by(COPY_BYTES) {
        transfer.advance(0)?;
        let block = &mut block[..(bytes - at).min(COPY_BYTES as u64) as usize];
        original.read_exact_at(block, at).map_err(unreadable)?;
        if *block != zeros[..block.len()] {
            take(block, at)?;
            total += block.len() as u64;
        }
        transfer.done.store(at + block.len() as u64, Relaxed);
    }
    Ok(total)
}

fn fill(file: &File, wanted: &NewFile, transfer: &Transfer) -> io::Result<()> {
    let mut original = wanted.original.as_ref().map(File::open).transpose().map_err(unreadable)?;
    // A device has no length in its metadata.
    let bytes = original.as_mut().map_or(Ok(wanted.mib << 20), |one| one.seek(SeekFrom::End(0)))?;
    if !wanted.is_thin {
        reserve(file, 0, bytes)?;
    } else if let Some(original) = original.as_ref().filter(|_| must_have_room(file, bytes).is_err()) {
        must_have_room(file, data_blocks(original, bytes, transfer, |_, _| Ok(()))?)?;
    }
    file.set_len(bytes)?;
    original
        .map_or(Ok(0), |original| {
            data_blocks(&original, bytes, transfer, |block, at| {
                // Others write to the file system meanwhile.
                if wanted.is_thin {
                    must_have_room(file, block.len() as u64)?;
                }
                file.write_all_at(block, at)
            })
        })
        .map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn new_file(path: &Path, mib: u64, original: Option<&Path>) -> NewFile {
        let text = |path: &Path| path.display().to_string();
        NewFile { path: text(path), mib, original: original.map(text), ..NewFile::default() }
    }

    #[test]
    fn only_its_owner_can_read_a_scratch_file() {
        use std::os::unix::fs::MetadataExt;

        let folder = tempfile::tempdir().expect("a folder");
        let scratch =
            TemporaryFile::in_folder(&folder.path().join("scratch"), "vncpasswd='a'").expect("written");
        assert_eq!(fs::metadata(&scratch.0).expect("a file").mode() & 0o777, 0o600);
    }

    #[test]
    fn marking_a_folder_removes_only_the_marks_of_killed_sessions() {
        let folder = tempfile::tempdir().expect("a folder");
        let mark = |digit: u8| format!(".hafen-{digit}0000000-0000-4000-8000-000000000000");
        let hour = Duration::from_secs(3600);
        let kept = [
            (mark(1), "", Duration::ZERO),
            (mark(2), "data", hour),
            (format!("{}.stage", mark(3)), "", hour),
            (".hafen-lock-test-1".to_owned(), "", hour),
        ];
        for (name, text, age) in kept.iter().chain(&[(mark(4), "", hour)]) {
            let path = folder.path().join(name);
            fs::write(&path, text).expect("written");
            let file = File::open(path).expect("it opens");
            file.set_modified(file.metadata().and_then(|file| file.modified()).expect("a time") - *age)
                .expect("set");
        }
        let needs = [Requirement::Path(PathRole::Folder, folder.path().display().to_string())];
        Files::default().mark(&needs, &mark(5)).expect("marked");
        let left = fs::read_dir(folder.path()).expect("a folder").flatten();
        let mut left: Vec<_> = left.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect();
        left.sort();
        assert_eq!(left, kept.map(|(name, ..)| name));
    }

    #[test]
    fn an_encrypted_backing_chain_is_not_cloned() {
        let folder = tempfile::tempdir().expect("a folder");
        let [top, base, copy] = ["top", "base", "copy"].map(|name| folder.path().join(name));
        let image = |backing: &[u8], is_encrypted: bool| {
            let mut head = vec![0; 512];
            head[..8].copy_from_slice(b"QFI\xfb\0\0\0\x02");
            head[15] = if backing.is_empty() { 0 } else { 128 };
            head[19] = u8::try_from(backing.len()).expect("short");
            head[35] = u8::from(is_encrypted);
            head[128..128 + backing.len()].copy_from_slice(backing);
            head
        };
        for is_top in [true, false] {
            fs::write(&top, image(b"base", is_top)).expect("written");
            fs::write(&base, image(b"", !is_top)).expect("written");
            let wanted = NewFile { is_qcow2: true, ..new_file(&copy, 0, Some(&top)) };
            let why = Files::default().make(&wanted).expect_err("refused");
            assert!(why.contains("is encrypted") && !copy.exists(), "{why}");
        }
    }

    #[test]
    fn only_files_that_are_kept_outlive_the_session() {
        let folder = tempfile::tempdir().expect("a folder");
        let [original, copy, unkept] = ["a", "b", "c"].map(|name| folder.path().join(name));
        let content = [vec![0; COPY_BYTES], b"end".to_vec()].concat();
        fs::write(&original, &content).expect("written");
        let mut files = Files::default();
        files.make(&new_file(&copy, 0, Some(&original))).expect("copied");
        files.keep();
        assert!(files.make(&new_file(&copy, 1, None)).is_err_and(|why| why.contains("exists already")));
        assert!(
            files.make(&new_file(&unkept, u32::MAX.into(), None)).is_err_and(|why| why.contains("are free"))
        );
        files.make(&new_file(&unkept, 1, None)).expect("made");
        drop(files);
        assert!(fs::read(copy).expect("kept") == content && !unkept.exists());
    }
}
