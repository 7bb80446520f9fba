//! The socket of a bundle node. It is in a folder that the container shares with its host or remote node, so it needs no key.

use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::os::unix::net::UnixStream;
use std::path::PathBuf;

use hafen_system::Paths;
use rustix::fs::{Mode, OFlags};
use rustix::mount::MountFlags;

/// The shared folder's path inside the container.
pub const FOLDER_INSIDE: &str = "/run/hafen-bundle";
pub(super) const SOCKET_FILE: &str = "calls.sock";

/// Returns the shared folder's path outside the container.
pub fn folder_outside(paths: &Paths, node: &str) -> PathBuf {
    paths.run_dir().join("bundles").join(node.replace('/', "_"))
}

/// Mounts a small tmpfs on the shared folder. A container that fills `/run` would keep all resources of its host from starting.
pub fn limit_folder(paths: &Paths, node: &str) -> io::Result<()> {
    let folder = folder_outside(paths, node);
    hafen_sys::closed_folder(&folder)?;
    // A mount would hide the socket of a container that an older release has started.
    if folder.metadata()?.dev() != folder.join("..").metadata()?.dev() || folder.read_dir()?.next().is_some()
    {
        return Ok(());
    }
    let flags = MountFlags::NOSUID | MountFlags::NODEV | MountFlags::NOEXEC;
    Ok(rustix::mount::mount("tmpfs", &folder, "tmpfs", flags, c"size=1m,nr_inodes=64,mode=755")?)
}

/// Connects to the daemon in a local container. The container controls the folder, so symlinks are not followed.
pub(super) fn connect(paths: &Paths, node: &str) -> io::Result<UnixStream> {
    let flags = OFlags::PATH | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    let file =
        File::from(rustix::fs::open(folder_outside(paths, node).join(SOCKET_FILE), flags, Mode::empty())?);
    if !file.metadata()?.file_type().is_socket() {
        return Err(io::Error::other("it is no socket"));
    }
    UnixStream::connect(format!("/proc/self/fd/{}", file.as_raw_fd()))
}

/// Returns the error message for a container whose daemon does not answer.
pub(super) fn silence(node: &str, error: &io::Error) -> String {
    format!("the daemon in the container of {node} does not answer: {error}")
}

#[cfg(test)]
mod tests {
    use std::os::unix::net::UnixListener;

    use super::*;

    #[test]
    fn a_container_cannot_lead_calls_to_another_socket() {
        let root = tempfile::tempdir().unwrap();
        let paths = Paths::new(root.path());
        let [own, linked] = ["web-0", "web-1"].map(|node| folder_outside(&paths, node));
        [&own, &linked].iter().for_each(|folder| std::fs::create_dir_all(folder).unwrap());
        let _listener = UnixListener::bind(own.join(SOCKET_FILE)).unwrap();
        std::os::unix::fs::symlink(own.join(SOCKET_FILE), linked.join(SOCKET_FILE)).unwrap();
        assert!(connect(&paths, "web-0").is_ok());
        assert_eq!(connect(&paths, "web-1").unwrap_err().to_string(), "it is no socket");
    }
}
