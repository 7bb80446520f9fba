//! What the cluster adds to a unit while it owns it, for this boot only.

use std::io;
use std::path::{Path, PathBuf};

/// The unit's own restarts would start what the cluster has stopped elsewhere; and a host that shuts down ends the cluster's
/// daemon first, which stops its resources in their order.
const CONTENT: &str = "# Written by hafen while the cluster runs this unit.\n[Unit]\nBefore=hafen.service\n";
const SERVICE: &str = "[Service]\nRestart=no\n";
/// Drop-ins apply in the order of their names, whatever folder they are in (`systemd.unit(5)`): this one comes after the
/// `override.conf` of `systemctl edit`.
pub(super) const NAME: &str = "zzz-hafen.conf";
/// The name under which earlier releases wrote it.
const OLD_NAME: &str = "50-hafen.conf";
/// What Pacemaker has left, after a switch-over.
const PACEMAKERS_NAME: &str = "50-pacemaker.conf";

fn folder(units: &Path, unit: &str) -> PathBuf {
    units.join(format!("{unit}.d"))
}

/// Writes it. A name that is not one file's is refused.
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

/// Whether an earlier release or only Pacemaker wrote it: then it may be without effect.
pub(super) fn is_old(units: &Path, unit: &str) -> bool {
    let has = |name: &str| folder(units, unit).join(name).exists();
    has(OLD_NAME) || has(PACEMAKERS_NAME) && !has(NAME)
}

/// Takes it away; whether there was one.
pub(super) fn remove(units: &Path, unit: &str) -> bool {
    let folder = folder(units, unit);
    let was = [NAME, OLD_NAME, PACEMAKERS_NAME]
        .map(|name| std::fs::remove_file(folder.join(name)).is_ok())
        .contains(&true);
    // Other programs' files keep the folder.
    let _ = std::fs::remove_dir(folder);
    was
}
