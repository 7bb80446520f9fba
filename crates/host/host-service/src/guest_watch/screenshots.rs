//! Keeps the screens of failed guests, as `SECONDS-VM.png`.

use std::fs::{self, DirBuilder, File};
use std::io::{self, Read};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hafen_hypervisor::libvirt::QEMU_URI;
use hafen_hypervisor::libvirt::identity::{DomainIdentity, Uuid};
use hafen_hypervisor::{program, verdicts};
use hafen_operations::guest_health::{ReadScreenshot, SCREENSHOT_FOLDER as FOLDER, Screenshot};
use hafen_sys::Deadline;

/// Limit of the screenshots that a host keeps. The oldest are deleted.
const SCREENSHOTS_MAXIMUM: usize = 50;
/// Limit of the size of one screenshot.
const SCREENSHOT_BYTES_MAXIMUM: u64 = 2 << 20;
/// The file of the watch with the reason why the last screenshot has failed. A helper has no log.
const ERROR_FILE: &str = "screenshot-error.json";
const PNG_SIGNATURE: &[u8] = b"\x89PNG\r\n\x1a\n";

/// Returns the time, the VM and the path of each screenshot, oldest first.
fn list(folder: &Path) -> Vec<(u64, String, PathBuf)> {
    let parse = |entry: fs::DirEntry| {
        let name = entry.file_name().into_string().ok()?;
        let (seconds, vm) = name.strip_suffix(".png")?.split_once('-')?;
        Some((seconds.parse().ok()?, vm.to_owned(), entry.path()))
    };
    let mut all: Vec<_> = fs::read_dir(folder).into_iter().flatten().flatten().filter_map(parse).collect();
    all.sort();
    all
}

fn read_png(path: &Path) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    let length = File::open(path)?.take(SCREENSHOT_BYTES_MAXIMUM + 1).read_to_end(&mut bytes)?;
    match length as u64 <= SCREENSHOT_BYTES_MAXIMUM && bytes.starts_with(PNG_SIGNATURE) {
        true => Ok(bytes),
        false => Err(io::Error::other("it is too large, or is not a PNG image")),
    }
}

/// Has `write` write a file, and keeps it if it is a PNG image within the limit.
fn keep(
    folder: &Path,
    vm: &str,
    seconds: u64,
    write: impl FnOnce(&Path) -> io::Result<()>,
) -> io::Result<()> {
    // A screen can show secrets.
    DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
    let (new, path) = (folder.join("new"), folder.join(Screenshot::file_name(vm, seconds)));
    let kept = write(&new).and_then(|()| read_png(&new)).and_then(|_| fs::rename(&new, &path));
    // The file exists only after a failure.
    let _ = fs::remove_file(&new);
    kept?;
    let others = list(folder).into_iter().filter(|(.., other)| *other != path);
    others.rev().skip(SCREENSHOTS_MAXIMUM - 1).try_for_each(|(.., old)| fs::remove_file(old))
}

/// virsh takes anything else for a name, and a name can look like a domain's ID.
fn with_dashes(uuid: Uuid) -> String {
    let digits = format!("{:032x}", u128::from_be_bytes(uuid.0));
    [0..8, 8..12, 12..16, 16..20, 20..32].map(|part| &digits[part]).join("-")
}

/// Returns whether a screenshot was kept. A failure must not delay the VM's restart, so it is only recorded.
pub(super) fn take(vm: &str, identity: &DomainIdentity, deadline: Deadline) -> bool {
    let Some(uuid) = identity.uuid.map(with_dashes) else { return false };
    let write = |file: &Path| {
        let mut command = Command::new("virsh");
        program::output(command.args(["-q", "-c", QEMU_URI, "screenshot", &uuid]).arg(file), deadline)
            .map(drop)
    };
    let kept = keep(Path::new(FOLDER), vm, hafen_system::clock::wall_seconds(), write);
    kept.inspect_err(|error| drop(verdicts::save(ERROR_FILE, &format!("{vm}: {error}")))).is_ok()
}

pub(crate) fn read(call: ReadScreenshot) -> Result<Option<Screenshot>, String> {
    find(Path::new(FOLDER), &call).map_err(|error| format!("cannot read the screenshot: {error}"))
}

fn find(folder: &Path, call: &ReadScreenshot) -> io::Result<Option<Screenshot>> {
    let span = call.from_seconds..=call.to_seconds;
    let last = list(folder).into_iter().rfind(|(seconds, vm, _)| *vm == call.vm && span.contains(seconds));
    let Some((taken_seconds, _, path)) = last else { return Ok(None) };
    Ok(Some(Screenshot { taken_seconds, png: STANDARD.encode(read_png(&path)?) }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_screenshots_are_kept_and_found_by_their_time() {
        let top = tempfile::tempdir().expect("a folder");
        let folder = top.path().join("screenshots");
        let store = |vm: &str, seconds, bytes: &[u8]| {
            keep(&folder, vm, seconds, |file| fs::write(file, bytes)).is_ok()
        };
        assert!((1..=60).all(|seconds| store("web-1", seconds, PNG_SIGNATURE)));
        let large = [PNG_SIGNATURE, &vec![0; SCREENSHOT_BYTES_MAXIMUM as usize]].concat();
        assert!(!store("db", 61, b"P6 720 400") && !store("db", 61, &large));
        assert_eq!(fs::read_dir(&folder).expect("read").count(), SCREENSHOTS_MAXIMUM);
        let taken = |vm: &str, from_seconds, to_seconds| {
            let found = find(&folder, &ReadScreenshot { vm: vm.to_owned(), from_seconds, to_seconds });
            found.expect("read").map(|screenshot| screenshot.taken_seconds)
        };
        assert_eq!(
            [taken("web-1", 20, 30), taken("web-1", 0, 10), taken("web", 0, 99)],
            [Some(30), None, None]
        );
    }
}
