//! Replaces a file by renaming a temporary one over it, so that readers find either all of the old content or all of the new.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use crate::files::folder_of;

/// The extent to which a write is synced to the disk before it returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fsync {
    /// The write is atomic if the process dies, but not if the host loses power.
    Nothing,
    /// After a loss of power, the file has its old or its new content.
    File,
    /// After a loss of power, the file has its new content.
    FileAndFolder,
}

/// Replaces `path` by a file that holds `bytes`. See [`write_atomic_with`].
pub fn write_atomic(path: &Path, temporary: &Path, mode: u32, fsync: Fsync, bytes: &[u8]) -> io::Result<()> {
    write_atomic_with(path, temporary, mode, fsync, |file| file.write_all(bytes)).map(drop)
}

/// Creates `temporary` with `mode` less the umask, lets `fill` write it, and renames it to `path`. Returns the file, open for
/// reading and appending. `temporary` must be in the folder of `path`, and concurrent writers need one each.
///
/// # Errors
/// On an I/O error. The old content is then intact and `temporary` is removed, unless only the sync of the folder failed.
pub fn write_atomic_with(
    path: &Path,
    temporary: &Path,
    mode: u32,
    fsync: Fsync,
    fill: impl FnOnce(&mut File) -> io::Result<()>,
) -> io::Result<File> {
    let create = || File::options().create_new(true).read(true).append(true).mode(mode).open(temporary);
    let mut file = match create() {
        // What a killed writer left may have the wrong mode, or be a link.
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
            fs::remove_file(temporary).and_then(|()| create())
        }
        created => created,
    }?;
    fill(&mut file)
        .and_then(|()| if fsync == Fsync::Nothing { Ok(()) } else { file.sync_all() })
        .and_then(|()| fs::rename(temporary, path))
        .inspect_err(|_| drop(fs::remove_file(temporary)))?;
    if fsync == Fsync::FileAndFolder {
        File::open(folder_of(path))?.sync_all()?;
    }
    Ok(file)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{PermissionsExt, symlink};

    use super::*;

    #[test]
    fn the_mode_is_set_before_the_content_and_nothing_is_left() {
        let folder = tempfile::tempdir().expect("a folder");
        let (path, temporary) = (folder.path().join("file"), folder.path().join("file.new"));
        for fsync in [Fsync::Nothing, Fsync::File, Fsync::FileAndFolder] {
            fs::write(&path, "the old content").expect("written");
            fs::write(&temporary, "a leftover").expect("written");
            let fill = |file: &mut File| {
                assert_eq!(file.metadata()?.permissions().mode() & 0o777, 0o600);
                assert_eq!(fs::read(&path)?, b"the old content");
                file.write_all(b"new")
            };
            let mut file = write_atomic_with(&path, &temporary, 0o600, fsync, fill).expect("written");
            file.write_all(b"er").expect("appended");
            assert_eq!(fs::read(&path).expect("read"), b"newer");
            assert!(!temporary.exists());
        }
    }

    #[test]
    fn a_failed_write_keeps_the_old_content() {
        let folder = tempfile::tempdir().expect("a folder");
        let (path, temporary) = (folder.path().join("file"), folder.path().join("file.new"));
        fs::write(&path, "old").expect("written");
        let fill = |file: &mut File| file.write_all(b"half").and(Err(io::ErrorKind::StorageFull.into()));
        write_atomic_with(&path, &temporary, 0o600, Fsync::File, fill).expect_err("it fails");
        assert_eq!(fs::read(&path).expect("read"), b"old");
        assert!(!temporary.exists());
    }

    #[test]
    fn a_link_at_the_temporary_name_is_not_followed() {
        let folder = tempfile::tempdir().expect("a folder");
        let at = |name| folder.path().join(name);
        fs::write(at("other"), "other").expect("written");
        symlink("other", at("file.new")).expect("a link");
        write_atomic(&at("file"), &at("file.new"), 0o600, Fsync::Nothing, b"new").expect("written");
        assert_eq!(fs::read(at("other")).expect("read"), b"other");
        assert_eq!(fs::read(at("file")).expect("read"), b"new");
    }
}
