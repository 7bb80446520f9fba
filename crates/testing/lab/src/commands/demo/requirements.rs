//! Checks the prerequisites of `hafen demo`, and builds its guest system.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::Context;

use crate::LabError;

const CACHE: &str = "/var/cache/hafen";
/// Debian's folder of programs for root. The `PATH` of a user lacks it.
const SYSTEM_PROGRAMS: &str = "/usr/sbin";

macro_rules! guest_files {
    ($($name:literal),*) => {
        [$(($name, include_str!(concat!("../../../../../../guest/", $name)))),*]
    };
}

const SOURCES: [(&str, &str); 10] = guest_files![
    "build.sh",
    "init",
    "libvirt.sh",
    "qemu-wrapper.sh",
    "writer.c",
    "demo/init",
    "demo/agent",
    "demo/work",
    "demo/status",
    "demo/index.html"
];

/// Programs with their Debian packages.
const FOR_HOSTS: [(&str, &str); 2] = [("ip", "iproute2"), ("mount", "mount")];
const FOR_CLUSTER: [(&str, &str); 3] =
    [("corosync", "corosync"), ("ifup", "ifupdown"), ("brctl", "bridge-utils")];
const FOR_VMS: [(&str, &str); 1] = [("qemu-system-x86_64", "qemu-system-x86")];
const FOR_BUILD: [(&str, &str); 4] =
    [("busybox", "busybox-static"), ("cpio", "cpio"), ("gzip", "gzip"), ("xz", "xz-utils")];

/// The features that a demo needs.
#[derive(Debug, Clone, Copy)]
pub(super) struct Needs {
    pub(super) vms: bool,
    pub(super) builds_guest: bool,
    /// Whether its hosts run Corosync, as those of the interactive demo do.
    pub(super) cluster: bool,
}

fn find(program: &str) -> Option<PathBuf> {
    let folders = std::env::var_os("PATH").unwrap_or_default();
    let is_program =
        |path: &PathBuf| fs::metadata(path).is_ok_and(|file| file.is_file() && file.mode() & 0o111 != 0);
    std::env::split_paths(&folders)
        .chain([SYSTEM_PROGRAMS.into()])
        .map(|folder| folder.join(program))
        .find(is_program)
}

/// Whether a program needs a dynamic loader, which the guest does not have. The loader's name is in the first page of an ELF
/// file.
fn is_dynamic(program: &Path) -> bool {
    fs::read(program).is_ok_and(|bytes| bytes.windows(4).take(4096).any(|word| word == b"/ld-"))
}

/// Checks the prerequisites. The error lists all that are missing.
pub(super) fn check(needs: Needs) -> Result<(), LabError> {
    check_with(needs, find)
}

fn check_with(needs: Needs, find: fn(&str) -> Option<PathBuf>) -> Result<(), LabError> {
    let Needs { vms: has_vms, builds_guest, cluster } = needs;
    let (mut missing, mut packages) = (Vec::new(), Vec::new());
    if !rustix::process::geteuid().is_root() {
        missing.push("root privileges, for namespaces and mounts: run it with sudo".to_owned());
    }
    if builds_guest && (std::env::consts::ARCH != "x86_64" || find("apt-get").is_none()) {
        missing.push("Debian on amd64, for the guest's kernel: elsewhere, use --guest or --vms 0".to_owned());
    }
    let needed = FOR_HOSTS.iter().chain(FOR_CLUSTER.iter().filter(|_| cluster));
    let needed = needed.chain(FOR_VMS.iter().filter(|_| has_vms));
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

/// Checks the prerequisites of the interactive demo. Returns the folders of the guest and of libvirt, unless there is no guest.
/// Files that the given folder lacks come from the cache.
pub(super) fn for_cluster(given: Option<PathBuf>) -> anyhow::Result<Option<(PathBuf, PathBuf)>> {
    if let Some(folder) = given.as_ref().filter(|folder| !folder.join("kernel").exists()) {
        return Err(crate::guests::no_guest(folder).into());
    }
    let builds_guest = given.as_ref().is_some_and(|folder| !folder.join(crate::demo::INITRD).exists());
    check(Needs { vms: given.is_some(), builds_guest, cluster: true })?;
    let Some(given) = given.map(std::path::absolute).transpose()? else { return Ok(None) };
    let mut libvirt = given.join("libvirt");
    if !libvirt.exists() {
        let note = "unpacking libvirt and QEMU in {}: this downloads their packages, and installs nothing";
        libvirt = build("libvirt.sh", "libvirt", "usr", note)?;
    }
    Ok(Some((if builds_guest { guest()? } else { given }, libvirt)))
}

/// Builds the guest unless the cache has a current one. Returns its directory.
pub(super) fn guest() -> anyhow::Result<PathBuf> {
    build(
        "build.sh",
        "guest",
        "stamp",
        "building the guest in {}: this downloads a kernel package, and installs nothing",
    )
}

/// Runs a script that fills a folder of the cache, and returns that folder. Prints `note` unless the folder has the entry `finished`.
fn build(script: &str, name: &str, finished: &str, note: &str) -> anyhow::Result<PathBuf> {
    hafen_sys::close_umask();
    let cache = Path::new(CACHE);
    let (sources, result) = (cache.join("guest-sources"), cache.join(name));
    for folder in [cache, &sources, &sources.join("demo"), &result] {
        // Root runs and boots these files, so no other user may be able to write them.
        if fs::metadata(folder).is_ok_and(|found| found.uid() != 0 || found.mode() & 0o022 != 0) {
            let text = format!("users other than root can write to {}: remove it", folder.display());
            return Err(LabError::State(text).into());
        }
        // libvirt.sh takes an existing folder for a finished one.
        if folder != result {
            hafen_sys::closed_folder(folder)
                .with_context(|| format!("cannot create {}", folder.display()))?;
        }
    }
    let cannot_write = || format!("cannot write to {}", sources.display());
    let lock = hafen_sys::lock_file(&sources.join("lock")).with_context(cannot_write)?;
    lock.lock()?;
    for (name, text) in SOURCES {
        fs::write(sources.join(name), text).with_context(cannot_write)?;
    }
    if !result.join(finished).exists() {
        outln!("{}", note.replace("{}", &result.to_string_lossy()));
    }
    let status =
        Command::new("/bin/sh").arg(sources.join(script)).arg(&result).stdin(Stdio::null()).status()?;
    if !status.success() {
        return Err(
            LabError::State(format!("{script} failed to fill {} ({status})", result.display())).into()
        );
    }
    Ok(result)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_program_has_each_file_that_its_scripts_read() {
        let read = SOURCES.iter().flat_map(|(_, text)| text.split("\"$here/").skip(1));
        let names: Vec<&str> = read.filter_map(|rest| rest.split('"').next()).collect();
        assert!(names.contains(&"init"), "the scripts name their files in another way");
        for name in names {
            assert!(SOURCES.iter().any(|(own, _)| *own == name), "{name}");
        }
    }

    #[test]
    fn only_the_interactive_demo_needs_corosync_and_ifupdown() {
        let refusal = |cluster| {
            let outcome = check_with(Needs { vms: false, builds_guest: false, cluster }, |_| None);
            outcome.expect_err("nothing is installed").to_string()
        };
        assert!(refusal(true).ends_with("apt install iproute2 mount corosync ifupdown bridge-utils"));
        assert!(refusal(false).ends_with("apt install iproute2 mount"));
    }
}
