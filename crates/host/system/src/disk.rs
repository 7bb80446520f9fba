//! File helpers. Writes are atomic: a temporary file beside the target is synced, then renamed over it.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};

use hafen_sys::{Fsync, write_atomic_with};

use crate::HostError;

/// Suffix of temporary files.
pub const PARTIAL_SUFFIX: &str = ".hafen-new";
/// Size limit of the files that Hafen reads here (4 MiB).
pub const FILE_BYTES_MAXIMUM: u64 = 4 << 20;

/// Writes a file atomically: afterwards it holds either its old content or all of `bytes`. Each writer has its own temporary
/// file, so the last of several concurrent writers wins.
///
/// # Errors
/// On an I/O error. The old content is intact, unless only the final sync of the directory failed.
pub fn write_whole(path: &Path, bytes: &[u8], mode: u32) -> Result<(), HostError> {
    static WRITES: AtomicU64 = AtomicU64::new(0);
    let folder = path.parent().unwrap_or(Path::new("/"));
    create_folder(folder, 0o755)?;
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    remove_leftovers(folder, &name);
    let (process, number) = (std::process::id(), WRITES.fetch_add(1, Ordering::Relaxed));
    let partial = folder.join(format!("{name}.{process}-{number}{PARTIAL_SUFFIX}"));
    // The umask must not narrow the mode.
    let fill = |file: &mut File| {
        file.set_permissions(fs::Permissions::from_mode(mode)).and_then(|()| file.write_all(bytes))
    };
    write_atomic_with(path, &partial, mode, Fsync::FileAndFolder, fill)
        .map(drop)
        .map_err(HostError::system("write", path))
}

/// Removes the temporary files of killed writers. Errors are ignored, since a leftover is harmless.
fn remove_leftovers(folder: &Path, name: &str) {
    let has_ended = |writer: &str| {
        let process: u32 = writer.strip_prefix('.')?.split_once('-')?.0.parse().ok()?;
        Some(process != std::process::id() && !Path::new(&format!("/proc/{process}")).exists())
    };
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        let found = entry.file_name();
        let writer = found.to_str().and_then(|found| found.strip_prefix(name)?.strip_suffix(PARTIAL_SUFFIX));
        // Temporary files of earlier releases have no process ID in their name.
        if writer.is_some_and(|writer| writer.is_empty() || has_ended(writer) == Some(true)) {
            let _ = fs::remove_file(entry.path());
        }
    }
}

/// Syncs a directory, which makes its entries durable.
pub fn sync_folder(folder: &Path) -> Result<(), HostError> {
    File::open(folder).and_then(|file| file.sync_all()).map_err(HostError::system("sync", folder))
}

/// Creates a directory and its parents. `mode` is set only on the directory itself, and only if it is new.
pub fn create_folder(folder: &Path, mode: u32) -> Result<(), HostError> {
    if folder.is_dir() {
        return Ok(());
    }
    fs::create_dir_all(folder).map_err(HostError::system("create", folder))?;
    fs::set_permissions(folder, fs::Permissions::from_mode(mode))
        .map_err(HostError::system("set the mode of", folder))
}

/// Reads a file. Returns `None` if it does not exist.
///
/// # Errors
/// If it cannot be read, or is longer than [`FILE_BYTES_MAXIMUM`].
pub fn read_optional(path: &Path) -> Result<Option<Vec<u8>>, HostError> {
    let file = match File::open(path) {
        Ok(file) => file,
        Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => {
            return Ok(None);
        }
        Err(error) => return Err(HostError::system("read", path)(error)),
    };
    let mut bytes = Vec::new();
    file.take(FILE_BYTES_MAXIMUM + 1).read_to_end(&mut bytes).map_err(HostError::system("read", path))?;
    if bytes.len() as u64 > FILE_BYTES_MAXIMUM {
        return Err(HostError::input(
            format!("{} is longer than {FILE_BYTES_MAXIMUM} bytes", path.display()),
            "No file of that size is expected there. Check what it contains",
        ));
    }
    Ok(Some(bytes))
}

/// Like [`read_optional`], but a missing file is an error.
pub fn read(path: &Path) -> Result<Vec<u8>, HostError> {
    read_optional(path)?.ok_or_else(|| HostError::system("read", path)(io::ErrorKind::NotFound.into()))
}

/// Like [`read_optional`], but the content must be UTF-8.
pub fn read_text_optional(path: &Path) -> Result<Option<String>, HostError> {
    let Some(bytes) = read_optional(path)? else { return Ok(None) };
    String::from_utf8(bytes).map(Some).map_err(|_| {
        HostError::input(format!("{} is not text (UTF-8)", path.display()), "Fix or restore the file")
    })
}

/// Removes a file. A missing file is not an error.
pub fn remove(path: &Path) -> Result<(), HostError> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(HostError::system("remove", path)(error))
        }
        _ => Ok(()),
    }
}

/// Removes a directory recursively. A missing directory is not an error.
pub fn remove_folder(path: &Path) -> Result<(), HostError> {
    match fs::remove_dir_all(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(HostError::system("remove", path)(error))
        }
        _ => Ok(()),
    }
}

/// Returns the SHA-256 of `bytes` in hexadecimal.
pub fn sha256_hex(bytes: &[u8]) -> String {
    let digest = ring::digest::digest(&ring::digest::SHA256, bytes);
    digest.as_ref().iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Returns random bytes from the kernel.
pub fn random<const N: usize>() -> Result<[u8; N], HostError> {
    let mut bytes = [0; N];
    ring::rand::SecureRandom::fill(&ring::rand::SystemRandom::new(), &mut bytes).map_err(|_| {
        HostError::state("the system provides no random numbers", "Check that /dev/urandom exists")
    })?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn writers_of_one_file_do_not_disturb_each_other() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = &folder.path().join("file");
        std::thread::scope(|scope| {
            for byte in 1..=4 {
                scope.spawn(move || {
                    for _ in 0..50 {
                        write_whole(path, &[byte; 4096], 0o600).expect("written");
                        let found = read(path).expect("read");
                        assert_eq!(found, [found[0]; 4096]);
                    }
                });
            }
        });
        assert_eq!(fs::read_dir(folder.path()).expect("listed").count(), 1);
    }

    #[test]
    fn the_next_write_removes_what_a_killed_writer_left() {
        let folder = tempfile::tempdir().expect("a folder");
        // Process 1 always runs, and 99999999 is above any process ID.
        let kept = ["file.1-0.hafen-new", "file.99999999-0", "other.99999999-0.hafen-new"];
        for name in kept.iter().chain(&["file.99999999-0.hafen-new", "file.hafen-new"]) {
            fs::write(folder.path().join(name), "half").expect("written");
        }
        write_whole(&folder.path().join("file"), b"whole", 0o600).expect("written");
        assert!(kept.iter().all(|name| folder.path().join(name).exists()));
        assert_eq!(fs::read_dir(folder.path()).expect("listed").count(), kept.len() + 1);
    }
}
