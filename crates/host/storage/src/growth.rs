//! Lets an `lvm` pool use the new space of its enlarged LUN.
//!
//! A host that still has the old size cannot activate a volume in the new space, so its VM could not fail over there. The volume
//! group therefore grows only after all hosts have reported the same size.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use hafen_peer::calls::RescanLun;
use hafen_system::inspect::{entries, name_of, text};
use hafen_system::{Host, HostError, services};

use crate::requests::send_to_all;
use crate::volumes::{is_name, lvm};

const TIMEOUT: Duration = Duration::from_secs(45);
const SECTOR_BYTES: u64 = 512;

fn size_of(device: &Path) -> u64 {
    text(device.join("size")).trim().parse::<u64>().unwrap_or(0).saturating_mul(SECTOR_BYTES)
}

/// Rereads the size of each path of a multipath device, which is a folder in sysfs. Returns that size if all paths agree.
fn rescan_paths(device: &Path) -> Result<u64, HostError> {
    let mut sizes = Vec::new();
    for path in entries(device.join("slaves")) {
        let trigger = path.join("device/rescan");
        fs::write(&trigger, "1").map_err(HostError::system("write", &trigger))?;
        sizes.push((name_of(&path), size_of(&path)));
    }
    same_size(&sizes, "the paths", "Repair the failed path. `multipath -ll` shows it")
}

fn same_size(sizes: &[(String, u64)], whose: &str, hint: &str) -> Result<u64, HostError> {
    let mut names: BTreeMap<u64, Vec<&str>> = BTreeMap::new();
    for (name, size) in sizes {
        names.entry(*size).or_default().push(name);
    }
    if let [size] = Vec::from_iter(names.keys())[..] {
        return Ok(*size);
    }
    let each = names.iter().map(|(size, names)| format!("{} MiB on {}", size >> 20, names.join(", ")));
    Err(HostError::state(
        format!("{whose} do not agree on the LUN's size: {}", Vec::from_iter(each).join("; ")),
        hint,
    ))
}

/// Makes this host use the present size of a LUN, and returns it in bytes.
pub fn rescan(_: &Host, call: RescanLun) -> Result<u64, HostError> {
    let missing = || HostError::state(format!("there is no LUN {}", call.lun), "See `hafen site check`");
    let link = Some(&call.lun).filter(|lun| is_name(lun)).map(|lun| format!("/dev/mapper/{lun}"));
    let node = link.and_then(|link| fs::canonicalize(link).ok()).ok_or_else(missing)?;
    let device = PathBuf::from("/sys/block").join(name_of(&node));
    let folder = device.clone();
    let size = services::in_time("the LUN", TIMEOUT, move || rescan_paths(&folder))?;
    if size < size_of(&device) {
        let what = format!("{} has shrunk to {} MiB", call.lun, size >> 20);
        return Err(HostError::state(what, "Give it its old size on the SAN"));
    } else if size > size_of(&device) {
        services::output(Path::new("multipathd"), &["resize", "map", &call.lun], TIMEOUT)?;
    }
    match size_of(&device) {
        now if now == size => Ok(size),
        _ => Err(HostError::state(
            format!("multipath has not resized {}", call.lun),
            "See `journalctl -u multipathd`",
        )),
    }
}

/// Has all hosts use the present size of a LUN, and then grows the volume group on it.
pub fn grow(host: &Host, lun: &str) -> Result<(), HostError> {
    let mut sizes = Vec::new();
    for (name, answer) in send_to_all(host, &RescanLun { lun: lun.to_owned() }, rescan)? {
        let failed = |error| {
            HostError::state(
                format!("{name}: {error}"),
                "The pool grows only when all hosts see the new size",
            )
        };
        sizes.push((name.clone(), answer.map_err(failed)?));
    }
    same_size(&sizes, "the hosts", "Check that the SAN shows the same LUN to all hosts")?;
    lvm(&["pvresize", &format!("/dev/mapper/{lun}")]).map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_paths_are_rescanned_and_must_agree() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = |name: &str, sectors: u64| {
            let path = folder.path().join("slaves").join(name);
            fs::create_dir_all(path.join("device")).expect("made");
            fs::write(path.join("size"), format!("{sectors}\n")).expect("written");
            path
        };
        assert!(rescan_paths(folder.path()).is_err(), "no path");
        let paths = [path("sda", 4096), path("sdb", 4096)];
        assert_eq!(rescan_paths(folder.path()).ok(), Some(2 << 20));
        assert!(paths.iter().all(|path| text(path.join("device/rescan")) == "1"));
        path("sdc", 2048);
        let error = rescan_paths(folder.path()).expect_err("a failed path keeps its size").to_string();
        assert!(error.contains("1 MiB on sdc; 2 MiB on sda, sdb"), "{error}");
    }
}
