//! Creates files and folders whose permissions matter: lock files, and files that may hold passwords.

use std::fs::{self, DirBuilder, File, Metadata, OpenOptions, Permissions};
use std::hash::{BuildHasher, RandomState};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

use rustix::fs::{Mode, XattrFlags};

use crate::{Fsync, write_atomic_with};

/// Mode of a file that only its owner can access.
const PRIVATE: u32 = 0o600;
/// Mode of a folder that others can enter but not write to.
const CLOSED_FOLDER: u32 = 0o755;
/// The write bits of group and others.
const OTHERS_WRITE: u32 = 0o022;
/// All permission bits of group and others.
const OTHERS: u32 = 0o077;
/// The sticky bit: in such a folder, only a file's owner can remove it.
const STICKY: u32 = 0o1000;
/// Limit of attempts to open a lock file that another process creates or removes concurrently.
const LOCK_FILE_ATTEMPTS: u32 = 16;
/// The extended attribute that holds a file's POSIX ACL.
const ACL: &str = "system.posix_acl_access";
/// The kernel's size limit for an extended attribute.
const ACL_BYTES_MAXIMUM: usize = 64 << 10;

/// Adds the write bits of group and others to the umask of this process and its children.
pub fn close_umask() {
    // The umask can be read only by setting it.
    let before = rustix::process::umask(Mode::from_raw_mode(OTHERS_WRITE));
    rustix::process::umask(before | Mode::from_raw_mode(OTHERS_WRITE));
}

/// Creates a folder and its parents, writable only by the owner whatever the umask. Removes the write access of others from an
/// existing folder of this user, unless it is sticky.
pub fn closed_folder(folder: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(CLOSED_FOLDER).create(folder)?;
    let found = fs::metadata(folder)?;
    let mode = found.permissions().mode();
    if mode & OTHERS_WRITE != 0 && mode & STICKY == 0 && is_own(&found) {
        fs::set_permissions(folder, Permissions::from_mode(mode & 0o7777 & !OTHERS_WRITE))?;
    }
    Ok(())
}

/// Opens or creates a lock file that only its owner can open, because any user who can open it could hold the lock and block all
/// others. Fixes the mode of an existing file.
///
/// # Errors
/// If a system call fails, or the path is not a regular file.
pub fn lock_file(path: &Path) -> io::Result<File> {
    let nofollow = rustix::fs::OFlags::NOFOLLOW.bits().cast_signed();
    let options = || {
        let mut options = OpenOptions::new();
        options.read(true).write(true).mode(PRIVATE).custom_flags(nofollow);
        options
    };
    for _ in 0..LOCK_FILE_ATTEMPTS {
        // Try without `O_CREAT` first. With it, the kernel does not let root open another user's file in a folder like /tmp.
        match options().open(path) {
            Ok(file) => {
                let found = file.metadata()?;
                if !found.is_file() {
                    return Err(io::Error::new(
                        io::ErrorKind::InvalidInput,
                        "it exists and is not a regular file",
                    ));
                }
                let was_open = found.permissions().mode() & OTHERS != 0;
                if was_open && is_own(&found) {
                    file.set_permissions(Permissions::from_mode(PRIVATE))?;
                }
                let is_foreign = !is_own(&found) && others_write_beside(path)?;
                // Replace a file that another user has created or locked, since that user may hold it for ever.
                if is_foreign || (was_open && only_others_hold(&found)) {
                    fs::remove_file(path)?;
                } else {
                    return Ok(file);
                }
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
        match options().create_new(true).open(path) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            made => return made,
        }
    }
    Err(io::Error::new(io::ErrorKind::ResourceBusy, "another program removes it again and again"))
}

/// Whether a file is locked, and only by processes of other users.
fn only_others_hold(found: &Metadata) -> bool {
    let (major, minor) = (rustix::fs::major(found.dev()), rustix::fs::minor(found.dev()));
    let place = format!("{major:02x}:{minor:02x}:{}", found.ino());
    let locks = fs::read_to_string("/proc/locks").unwrap_or_default();
    let holder = |line: &str| {
        let words: Vec<&str> = line.split_whitespace().collect();
        let is_it = words.get(1) == Some(&"FLOCK") && words.get(5) == Some(&place.as_str());
        words.get(4).filter(|_| is_it).map(|pid| fs::metadata(format!("/proc/{pid}")))
    };
    let mut holders = locks.lines().filter_map(holder).peekable();
    holders.peek().is_some() && holders.all(|process| process.is_ok_and(|process| !is_own(&process)))
}

fn is_own(found: &Metadata) -> bool {
    found.uid() == rustix::process::geteuid().as_raw()
}

pub(crate) fn folder_of(path: &Path) -> &Path {
    path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

fn others_write_beside(path: &Path) -> io::Result<bool> {
    Ok(fs::metadata(folder_of(path))?.permissions().mode() & OTHERS_WRITE != 0)
}

/// Writes a file that may hold passwords. A new file is accessible only to its owner. An existing one keeps its mode, owner and
/// ACL, and links to it stay valid. The write is atomic, unless replacing the file would lose one of these. Then it is written in
/// place.
pub fn write_private(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let found = match fs::metadata(path) {
        Ok(found) => found,
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            return match fs::symlink_metadata(path) {
                // A symbolic link whose target does not exist yet.
                Ok(_) => private_file(path)?.write_all(bytes),
                Err(_) => replace(path, bytes, |_| Ok(())),
            };
        }
        Err(error) => return Err(error),
    };
    // `/dev/stdout` may point to a file that this process keeps writing to.
    if !found.is_file() || found.nlink() > 1 || path.starts_with("/dev") || path.starts_with("/proc") {
        return rewrite(path, bytes);
    }
    let target: PathBuf = fs::canonicalize(path)?;
    match replace(&target, bytes, |new| keep(&target, &found, new)) {
        Err(error) if replacing_failed(error.kind()) => rewrite(&target, bytes),
        other => other,
    }
}

/// Creates or truncates a file. A new one is accessible only to its owner, and an existing one keeps its mode.
pub fn private_file(path: &Path) -> io::Result<File> {
    OpenOptions::new().write(true).create(true).truncate(true).mode(PRIVATE).open(path)
}

/// Whether a file that could not be replaced may still be writable in place: its folder or the file belongs to another user, the
/// file system has no ACLs, or the file is mounted into a container.
fn replacing_failed(kind: io::ErrorKind) -> bool {
    use io::ErrorKind::{PermissionDenied, ReadOnlyFilesystem, ResourceBusy, Unsupported};
    matches!(kind, PermissionDenied | ReadOnlyFilesystem | ResourceBusy | Unsupported)
}

/// Writes a private temporary file in the same folder, calls `complete` on it, syncs it, and renames it to `path`.
fn replace(path: &Path, bytes: &[u8], complete: impl FnOnce(&File) -> io::Result<()>) -> io::Result<()> {
    // A random name, since other users or other hosts may write to the folder.
    let temporary = folder_of(path).join(format!(".hafen-{:016x}", RandomState::new().hash_one(path)));
    let fill = |new: &mut File| new.write_all(bytes).and_then(|()| complete(new));
    write_atomic_with(path, &temporary, PRIVATE, Fsync::File, fill).map(drop)
}

/// Copies the owner, mode and ACL of the replaced file to the new one.
fn keep(path: &Path, found: &Metadata, new: &File) -> io::Result<()> {
    let own = new.metadata()?;
    if (own.uid(), own.gid()) != (found.uid(), found.gid()) {
        std::os::unix::fs::fchown(new, Some(found.uid()), Some(found.gid()))?;
    }
    new.set_permissions(Permissions::from_mode(found.permissions().mode() & 0o7777))?;
    let mut acl = vec![0; ACL_BYTES_MAXIMUM];
    // The file has no ACL, or the file system has no ACL support.
    let Ok(length) = rustix::fs::getxattr(path, ACL, acl.as_mut_slice()) else { return Ok(()) };
    Ok(rustix::fs::fsetxattr(new, ACL, acl.get(..length).unwrap_or_default(), XattrFlags::empty())?)
}

/// Overwrites an existing file in place. Also works for a device or a pipe.
fn rewrite(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut file = OpenOptions::new().write(true).open(path)?;
    file.write_all(bytes)?;
    if file.metadata()?.is_file() { file.set_len(bytes.len() as u64) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mode(path: &Path) -> u32 {
        fs::metadata(path).expect("it is there").permissions().mode() & 0o7777
    }

    fn set_mode(path: &Path, mode: u32) {
        fs::set_permissions(path, Permissions::from_mode(mode)).expect("set");
    }

    #[test]
    fn a_lock_file_is_for_its_owner_alone_also_where_an_earlier_one_was_not() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("a.lock");
        lock_file(&path).expect("made");
        assert_eq!(mode(&path), 0o600);
        set_mode(&path, 0o644);
        let first = lock_file(&path).expect("opened");
        assert_eq!(mode(&path), 0o600);
        first.try_lock().expect("free");
        let second = lock_file(&path).expect("opened");
        assert!(second.try_lock().is_err(), "both are the same file");
    }

    #[test]
    fn what_is_no_file_is_no_lock() {
        let folder = tempfile::tempdir().expect("a folder");
        let (file, link) = (folder.path().join("file"), folder.path().join("link"));
        fs::write(&file, "content").expect("written");
        std::os::unix::fs::symlink(&file, &link).expect("a link");
        lock_file(&link).expect_err("a link leads anywhere");
        lock_file(folder.path()).expect_err("a folder");
        assert_eq!(fs::read_to_string(&file).expect("read"), "content");
    }

    #[test]
    fn another_users_lock_holds_nobody_up_where_everybody_can_write() {
        if !hafen_test_support::require_root() {
            return;
        }
        let folder = tempfile::tempdir().expect("a folder");
        set_mode(folder.path(), 0o1777);
        let path = folder.path().join("a.lock");
        fs::write(&path, "").expect("written");
        std::os::unix::fs::chown(&path, Some(65_534), None).expect("given away");
        let foreign = File::open(&path).expect("opened");
        foreign.lock().expect("held");
        lock_file(&path).expect("replaced").try_lock().expect("free");
        assert_eq!(fs::metadata(&path).expect("it is there").uid(), 0);
    }

    #[test]
    fn who_locked_an_open_file_of_an_earlier_release_holds_nobody_up() {
        if !hafen_test_support::require_root() {
            return;
        }
        let folder = tempfile::tempdir().expect("a folder");
        set_mode(folder.path(), 0o755);
        let path = folder.path().join("a.lock");
        fs::write(&path, "").expect("written");
        set_mode(&path, 0o644);
        let mut other = std::process::Command::new("flock");
        std::os::unix::process::CommandExt::uid(&mut other, 65_534);
        let mut other =
            other.arg("--no-fork").arg(&path).args(["sleep", "600"]).spawn().expect("util-linux has `flock`");
        let held = (0..1000).any(|_| {
            std::thread::sleep(std::time::Duration::from_millis(10));
            File::open(&path).expect("it is there").try_lock().is_err()
        });
        let lock = lock_file(&path).expect("created again");
        let free = lock.try_lock();
        other.kill().and_then(|()| other.wait()).expect("ended");
        assert!(held);
        free.expect("nobody holds it");
        // A lock file that this user holds is not replaced.
        set_mode(&path, 0o644);
        assert!(lock_file(&path).expect("opened").try_lock().is_err());
    }

    #[test]
    fn a_folder_of_our_own_is_closed_to_others() {
        let folder = tempfile::tempdir().expect("a folder");
        let own = folder.path().join("a/b");
        closed_folder(&own).expect("made");
        assert_eq!(mode(&own) & OTHERS_WRITE, 0);
        set_mode(&own, 0o777);
        closed_folder(&own).expect("repaired");
        assert_eq!(mode(&own), 0o755);
        set_mode(&own, 0o1777);
        closed_folder(&own).expect("left alone");
        assert_eq!(mode(&own), 0o1777, "a folder like /tmp is everybody's on purpose");
    }

    #[test]
    fn a_new_file_is_private_and_one_that_is_there_stays_as_it_is() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("cib.xml");
        write_private(&path, b"first").expect("written");
        assert_eq!(mode(&path), 0o600);
        set_mode(&path, 0o640);
        if rustix::process::geteuid().is_root() {
            std::os::unix::fs::chown(&path, Some(65_534), Some(65_534)).expect("given away");
        }
        let before = fs::metadata(&path).expect("it is there");
        write_private(&path, b"2").expect("written");
        let after = fs::metadata(&path).expect("it is there");
        assert_eq!((after.uid(), after.gid(), mode(&path)), (before.uid(), before.gid(), 0o640));
        assert_eq!(fs::read(&path).expect("read"), b"2");
        assert_eq!(fs::read_dir(folder.path()).expect("a folder").count(), 1, "nothing is left beside it");
    }

    #[test]
    fn links_stay_links() {
        let folder = tempfile::tempdir().expect("a folder");
        let at = |name: &str| folder.path().join(name);
        fs::write(at("file"), "a long first text").expect("written");
        std::os::unix::fs::symlink("file", at("soft")).expect("a link");
        fs::hard_link(at("file"), at("hard")).expect("a link");
        std::os::unix::fs::symlink("absent", at("early")).expect("a link");
        write_private(&at("hard"), b"second").expect("written");
        assert_eq!(fs::read(at("file")).expect("read"), b"second");
        fs::remove_file(at("hard")).expect("removed");
        write_private(&at("soft"), b"third").expect("written");
        assert_eq!(fs::read(at("file")).expect("read"), b"third");
        assert!(fs::symlink_metadata(at("soft")).expect("it is there").is_symlink());
        write_private(&at("early"), b"fourth").expect("written");
        assert_eq!((fs::read(at("absent")).expect("read"), mode(&at("absent"))), (b"fourth".to_vec(), 0o600));
    }

    #[test]
    fn an_access_control_list_is_kept() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("cib.xml");
        fs::write(&path, "first").expect("written");
        // Version 2, then tag, permissions and ID of each entry: owner rw, user 65534 r, group none, mask r, others none.
        let entries: [(u16, u16, u32); 5] =
            [(1, 6, u32::MAX), (2, 4, 65_534), (4, 0, u32::MAX), (16, 4, u32::MAX), (32, 0, u32::MAX)];
        let mut acl = 2_u32.to_le_bytes().to_vec();
        for (tag, permissions, id) in entries {
            acl.extend(tag.to_le_bytes());
            acl.extend(permissions.to_le_bytes());
            acl.extend(id.to_le_bytes());
        }
        if rustix::fs::setxattr(&path, ACL, &acl, XattrFlags::empty()).is_err() {
            return hafen_test_support::skip("this file system has no ACLs");
        }
        write_private(&path, b"second").expect("written");
        let mut kept = vec![0; ACL_BYTES_MAXIMUM];
        let length = rustix::fs::getxattr(&path, ACL, kept.as_mut_slice()).expect("it has one");
        assert_eq!(&kept[..length], acl);
    }
}
