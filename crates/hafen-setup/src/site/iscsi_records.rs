//! open-iscsi's node records, one file for each target and portal.

use std::path::PathBuf;

use super::gather::entries;
use crate::{Paths, SetupError, disk};

/// Newer releases of open-iscsi use the second.
const FOLDERS: [&str; 2] = ["/etc/iscsi/nodes", "/var/lib/iscsi/nodes"];

pub(super) fn files(paths: &Paths) -> impl Iterator<Item = PathBuf> {
    let portals = FOLDERS.map(|folder| paths.at(folder)).into_iter().flat_map(entries).flat_map(entries);
    portals.flat_map(|path| if path.is_dir() { entries(path) } else { [path].into() })
}

/// `iscsiadm` takes a password only on its command line, which all users can read. So `update` gets a placeholder for it, and that is
/// then replaced in the records.
pub(super) fn set_password(
    paths: &Paths,
    password: &str,
    update: impl FnOnce(&str) -> Result<(), SetupError>,
) -> Result<(), SetupError> {
    let placeholder = hafen_cib::hexadecimal(disk::random()?);
    update(&placeholder)?;
    let mut is_set = false;
    for file in files(paths) {
        // Another record that cannot be read must not leave the placeholder in this one.
        let record = disk::read_text_optional(&file).ok().flatten();
        if let Some(record) = record.filter(|text| text.contains(&placeholder)) {
            disk::write_whole(&file, record.replace(&placeholder, password).as_bytes(), 0o600)?;
            is_set = true;
        }
    }
    let what = format!("the CHAP password cannot be set: iscsiadm has no record in {}", FOLDERS.join(" or "));
    is_set.then_some(()).ok_or_else(|| SetupError::state(what, ""))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn the_password_reaches_the_record_and_not_the_command() {
        let root = tempfile::tempdir().unwrap();
        let paths = Paths::new(root.path());
        let record = paths.at("/var/lib/iscsi/nodes/iqn.a/10.0.2.1,3260,1/default");
        assert!(set_password(&paths, "a secret", |_| Ok(())).is_err());
        let update = |word: &str| {
            assert!(!word.contains("secret"));
            disk::write_whole(&record, format!("node.session.auth.password = {word}\n").as_bytes(), 0o600)
        };
        set_password(&paths, "a secret", update).unwrap();
        assert_eq!(fs::read_to_string(&record).unwrap(), "node.session.auth.password = a secret\n");
    }
}
