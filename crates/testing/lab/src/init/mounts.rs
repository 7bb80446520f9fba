//! The mounts of a host: the machine's file systems, with private mounts over everything that hosts must not share.

use std::fs;
use std::os::fd::{AsRawFd, OwnedFd};
use std::path::Path;

use rustix::fs::{CWD, Mode, OFlags};
use rustix::mount::{
    MountFlags, MountPropagationFlags, mount, mount_bind, mount_bind_recursive, mount_change, mount_remount,
};

use crate::layout::{RUN, STORE};
use crate::{LabError, LabSpec, Layout};

/// Private tmpfs mounts of each host, empty at every boot, with their mount options.
const OWN_FOLDERS: [(&str, &std::ffi::CStr); 3] =
    [("/run", c"mode=755,size=128m"), ("/tmp", c"mode=1777,size=256m"), ("/dev/shm", c"mode=1777,size=256m")];
/// A further tmpfs, for hosts without their own networks.
const COROSYNC_FOLDER: (&str, &std::ffi::CStr) = ("/etc/corosync", c"mode=755,size=4m");
/// Directories that a host with its own network overlays. It sees the machine's files, and its changes go to its own disk.
const INSTALLED_FOLDERS: [&str; 4] = ["/etc", "/root", "/usr", "/var/lib"];
/// Directories that services expect, empty at every boot.
const RUN_FOLDERS: [&str; 4] = ["/run/corosync", "/run/corosync-qdevice", "/run/corosync-qnetd", "/run/lock"];
/// Directories in the overlays that are emptied at the first boot, whatever the machine has in them.
const EMPTY_FOLDERS: [&str; 5] =
    ["/etc/corosync", "/etc/hafen", "/etc/xen", "/var/lib/corosync", "/var/lib/hafen"];
/// Like [`EMPTY_FOLDERS`], but only if they exist. A host would otherwise start the machine's own VMs on their real disks, run its
/// hooks, and bring up its pools and networks.
const MACHINE_FOLDERS: [&str; 7] = [
    "/etc/libvirt/hooks",
    "/etc/libvirt/libxl",
    "/etc/libvirt/lxc",
    "/etc/libvirt/qemu",
    "/etc/libvirt/secrets",
    "/etc/libvirt/storage",
    "/etc/network/interfaces.d",
];
/// Mount point of the whole disk in a host with its own network.
pub(super) const DISK: &str = "/run/disk";
/// State directory of OCF agents. On a real host it is created at boot (tmpfiles.d of resource-agents).
const AGENTS_RUN: &str = "/run/resource-agents";
/// Files that are hidden from hosts, because they act on the whole machine.
const MASKED: [&str; 3] = ["/proc/sysrq-trigger", "/dev/watchdog", "/dev/watchdog0"];

/// Sets up a host's mounts in the current mount namespace, which must be new.
pub(super) fn prepare(layout: &Layout, spec: &LabSpec, name: &str) -> Result<(), LabError> {
    let private = MountPropagationFlags::PRIVATE | MountPropagationFlags::REC;
    mount_change("/", private).map_err(LabError::errno("make private", "/"))?;
    // Keep these open across the mounts below, which may cover the lab's directory.
    let root = open_folder(layout.root())?;
    let disk = open_folder(&layout.disk(name))?;
    let libvirt = spec.libvirt().map(open_folder).transpose()?;
    let pool = spec.demo().map(|_| open_folder(&layout.pool())).transpose()?;
    let san = spec.has_san().then(|| open_folder(&layout.san_path(name))).transpose()?;
    let is_installed = spec.net.is_some();
    for (path, options) in OWN_FOLDERS.into_iter().chain((!is_installed).then_some(COROSYNC_FOLDER)) {
        mount("tmpfs", path, "tmpfs", MountFlags::NOSUID | MountFlags::NODEV, options)
            .map_err(LabError::errno("mount a tmpfs at", path))?;
    }
    if is_installed {
        bind_open(&disk, Path::new(DISK))?;
        let image = layout.image(name);
        let image = image.strip_prefix(layout.root()).unwrap_or(&image);
        lay_over(
            &Path::new("/proc/self/fd").join(root.as_raw_fd().to_string()).join(image),
            libvirt.as_ref(),
        )?;
        for path in RUN_FOLDERS {
            fs::create_dir_all(path).map_err(LabError::system("create", path))?;
        }
    } else {
        bind_open(&disk, Path::new(STORE))?;
    }
    if let Some(pool) = &pool {
        bind_open(pool, Path::new(crate::demo::POOL))?;
    }
    if let Some(san) = &san {
        bind_open(san, Path::new(crate::san::FOLDER))?;
    }
    bind_open(&root, layout.root())?;
    for path in [RUN, AGENTS_RUN] {
        fs::create_dir_all(path).map_err(LabError::system("create", path))?;
    }
    prepare_proc()
}

/// Overlays the host's disk on the machine's directories and on the unpacked packages. Installs the host's image at the first
/// boot.
fn lay_over(image: &Path, unpacked: Option<&OwnedFd>) -> Result<(), LabError> {
    let installed = Path::new(DISK).join("installed");
    let is_first = !installed.exists();
    // An interrupted first boot starts from scratch.
    for folder in INSTALLED_FOLDERS {
        let part = format!("{DISK}/{}", folder.trim_start_matches('/').replace('/', "-"));
        let [upper, work] = ["upper", "work"].map(|kind| format!("{part}/{kind}"));
        if is_first && Path::new(&part).exists() {
            fs::remove_dir_all(&part).map_err(LabError::system("remove", &part))?;
        }
        for path in [&upper, &work] {
            fs::create_dir_all(path).map_err(LabError::system("create", path))?;
        }
        let packages = unpacked.map(|root| format!("/proc/self/fd/{}{folder}", root.as_raw_fd()));
        let packages =
            packages.filter(|path| Path::new(path).exists()).map_or_else(String::new, |path| path + ":");
        let options = format!("lowerdir={packages}{folder},upperdir={upper},workdir={work}");
        let options = std::ffi::CString::new(options).unwrap_or_default();
        mount("overlay", folder, "overlay", MountFlags::empty(), &*options)
            .map_err(LabError::errno("lay the host's disk over", folder))?;
    }
    if is_first {
        let present = MACHINE_FOLDERS.map(Path::new).into_iter().filter(|folder| exists_in_place(folder));
        for folder in EMPTY_FOLDERS.map(Path::new).into_iter().chain(present) {
            if folder.exists() {
                fs::remove_dir_all(folder).map_err(LabError::system("empty", folder))?;
            }
            fs::create_dir_all(folder).map_err(LabError::system("create", folder))?;
        }
        super::image::install(image, Path::new("/"))?;
        super::image::add_group()?;
        fs::write(&installed, "").map_err(LabError::system("write", &installed))?;
    }
    Ok(())
}

/// Whether a folder exists, and no link leads to its parent. Such a link could lead out of the overlays, to the machine's files.
fn exists_in_place(folder: &Path) -> bool {
    let is_real = |parent: &Path| fs::canonicalize(parent).is_ok_and(|real| real.as_path() == parent);
    folder.is_dir() && folder.parent().is_some_and(is_real)
}

fn open_folder(path: &Path) -> Result<OwnedFd, LabError> {
    let flags = OFlags::PATH | OFlags::DIRECTORY | OFlags::CLOEXEC;
    rustix::fs::openat(CWD, path, flags, Mode::empty()).map_err(LabError::errno("open", path))
}

/// Bind-mounts an open directory at `path`, which is created if it is missing.
fn bind_open(folder: &OwnedFd, path: &Path) -> Result<(), LabError> {
    fs::create_dir_all(path).map_err(LabError::system("create", path))?;
    let source = format!("/proc/self/fd/{}", folder.as_raw_fd());
    mount_bind(source, path).map_err(LabError::errno("bind at", path))
}

/// Mounts `/proc` for this PID namespace, and blocks access to its machine-wide controls.
fn prepare_proc() -> Result<(), LabError> {
    let flags = MountFlags::NOSUID | MountFlags::NODEV | MountFlags::NOEXEC;
    mount("proc", "/proc", "proc", flags, None).map_err(LabError::errno("mount", "/proc"))?;
    let switches = "/proc/sys";
    mount_bind_recursive(switches, switches).map_err(LabError::errno("bind", switches))?;
    mount_remount(switches, MountFlags::BIND | MountFlags::RDONLY | flags, c"")
        .map_err(LabError::errno("make read-only", switches))?;
    for path in MASKED.into_iter().filter(|path| Path::new(path).exists()) {
        mount_bind("/dev/null", path).map_err(LabError::errno("mask", path))?;
    }
    // sysfs shows the interfaces of the namespace that mounts it. Mount it again, so that agents find the host's own.
    if let Err(error) = mount("sysfs", "/sys", "sysfs", flags, None) {
        eprintln!("{}: /sys stays the machine's: {error}", Path::new("/sys").display());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_behind_a_link_is_not_emptied() {
        let folder = tempfile::tempdir().expect("a folder");
        let root = fs::canonicalize(folder.path()).expect("its real path");
        fs::create_dir_all(root.join("real/qemu")).expect("created");
        std::os::unix::fs::symlink("real", root.join("link")).expect("linked");
        let found = ["real/qemu", "link/qemu", "real/none"].map(|path| exists_in_place(&root.join(path)));
        assert_eq!(found, [true, false, false]);
    }
}
