//! The drop-in that the cluster adds to a unit while it manages it. It lasts only until the next boot.

use std::io;
use std::path::{Path, PathBuf};

/// The drop-in's text. The ordering makes a host's shutdown stop the daemon first, which then stops the resources in their order.
/// `SERVICE` disables systemd's own restarts, which would start a service that the cluster considers stopped.
const CONTENT: &str = "# Written by hafen while the cluster runs this unit.\n[Unit]\nBefore=hafen.service\n";
const SERVICE: &str = "[Service]\nRestart=no\n";
/// The drop-in's file name. Drop-ins apply in the order of their names, whatever folder they are in (`systemd.unit(5)`), so this
/// one comes after the `override.conf` of `systemctl edit`.
pub(super) const NAME: &str = "zzz-hafen.conf";
/// The drop-in's file name in earlier releases.
const OLD_NAME: &str = "50-hafen.conf";
/// The drop-in that Pacemaker leaves behind when a cluster switches to Hafen.
const PACEMAKERS_NAME: &str = "50-pacemaker.conf";

fn folder(units: &Path, unit: &str) -> PathBuf {
    units.join(format!("{unit}.d"))
}

/// Writes the drop-in. Refuses a unit name with a slash.
pub(super) fn write(units: &Path, unit: &str) -> io::Result<()> {
    if unit.contains('/') {
        return Err(io::ErrorKind::InvalidInput.into());
    }
    let folder = folder(units, unit);
    std::fs::create_dir_all(&folder)?;
    let service = if unit.ends_with(".service") { SERVICE } else { "" };
    std::fs::write(folder.join(NAME), format!("{CONTENT}{service}"))?;
    let _ = std::fs::remove_file(folder.join(OLD_NAME));
    Ok(())
}

/// Whether the unit has an earlier release's drop-in, or only Pacemaker's. Other drop-ins may override those.
pub(super) fn is_old(units: &Path, unit: &str) -> bool {
    let has = |name: &str| folder(units, unit).join(name).exists();
    has(OLD_NAME) || has(PACEMAKERS_NAME) && !has(NAME)
}

/// Removes the drop-in, also under its other names. Returns whether there was one.
pub(super) fn remove(units: &Path, unit: &str) -> bool {
    let folder = folder(units, unit);
    let was = [NAME, OLD_NAME, PACEMAKERS_NAME]
        .map(|name| std::fs::remove_file(folder.join(name)).is_ok())
        .contains(&true);
    // This fails, and keeps the folder, if it has other drop-ins.
    let _ = std::fs::remove_dir(folder);
    was
}
