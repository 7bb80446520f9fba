//! Checks the prerequisites of `hafen demo`, and builds its guest system.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::Context;

use crate::LabError;

const CACHE: &str = "/var/cache/hafen";
const SOURCES: [(&str, &str); 2] = [
    ("build.sh", include_str!("../../../../../../guest/build.sh")),
    ("init", include_str!("../../../../../../guest/init")),
];

/// Programs with their Debian packages.
const FOR_HOSTS: [(&str, &str); 2] = [("ip", "iproute2"), ("mount", "mount")];
const FOR_VMS: [(&str, &str); 1] = [("qemu-system-x86_64", "qemu-system-x86")];
const FOR_BUILD: [(&str, &str); 4] =
    [("busybox", "busybox-static"), ("cpio", "cpio"), ("gzip", "gzip"), ("xz", "xz-utils")];

fn find(program: &str) -> Option<PathBuf> {
    let folders = std::env::var_os("PATH").unwrap_or_default();
    let is_program =
        |path: &PathBuf| fs::metadata(path).is_ok_and(|file| file.is_file() && file.mode() & 0o111 != 0);
    std::env::split_paths(&folders).map(|folder| folder.join(program)).find(is_program)
}

/// Whether a program needs a dynamic loader, which the guest does not have. The loader's name is in the first page of an ELF
/// file.
fn is_dynamic(program: &Path) -> bool {
    fs::read(program).is_ok_and(|bytes| bytes.windows(4).take(4096).any(|word| word == b"/ld-"))
}

/// Checks the prerequisites. The error lists all that are missing.
pub(super) fn check(has_vms: bool, builds_guest: bool) -> Result<(), LabError> {
    let (mut missing, mut packages) = (Vec::new(), Vec::new());
    if !rustix::process::geteuid().is_root() {
        missing.push("root privileges, for namespaces and mounts: run it with sudo".to_owned());
    }
    if builds_guest && (std::env::consts::ARCH != "x86_64" || find("apt-get").is_none()) {
        missing.push("Debian on amd64, for the guest's kernel: elsewhere, use --guest or --vms 0".to_owned());
    }
    let needed = FOR_HOSTS.iter().chain(FOR_VMS.iter().filter(|_| has_vms));
    for &(program, package) in needed.chain(FOR_BUILD.iter().filter(|_| builds_guest)) {
        let detail = match find(program) {
            None => "",
            Some(path) if program == "busybox" && is_dynamic(&path) => ", statically linked",
            Some(_) => continue,
        };
        missing.push(format!("{program}{detail} (package {package})"));
        packages.push(package);
    }
    if missing.is_empty() {
        return Ok(());
    }
    let mut text = format!("the demo cannot start. It needs:\n  - {}", missing.join("\n  - "));
    if !packages.is_empty() {
        text += &format!("\nInstall the packages as root:\n  apt install {}", packages.join(" "));
    }
    Err(LabError::State(text))
}

/// Builds the guest unless the cache has a current one. Returns its directory.
pub(super) fn guest() -> anyhow::Result<PathBuf> {
    hafen_sys::close_umask();
    let cache = Path::new(CACHE);
    let (sources, guest) = (cache.join("guest-sources"), cache.join("guest"));
    for folder in [cache, &sources, &guest] {
        // Root runs and boots these files, so no other user may be able to write them.
        if fs::metadata(folder).is_ok_and(|found| found.uid() != 0 || found.mode() & 0o022 != 0) {
            let text = format!("users other than root can write to {}: remove it", folder.display());
            return Err(LabError::State(text).into());
        }
        hafen_sys::closed_folder(folder).with_context(|| format!("cannot create {}", folder.display()))?;
    }
    let cannot_write = || format!("cannot write to {}", sources.display());
    let lock = hafen_sys::lock_file(&sources.join("lock")).with_context(cannot_write)?;
    lock.lock()?;
    for (name, text) in SOURCES {
        fs::write(sources.join(name), text).with_context(cannot_write)?;
    }
    if !guest.join("stamp").exists() {
        outln!(
            "building the guest in {}: this downloads a kernel package, and installs nothing",
            guest.display()
        );
    }
    let status =
        Command::new("/bin/sh").arg(sources.join("build.sh")).arg(&guest).stdin(Stdio::null()).status()?;
    if !status.success() {
        return Err(LabError::State(format!("building the guest failed ({status})")).into());
    }
    Ok(guest)
}
