//! open-iscsi's node records, one file for each target and portal.

use std::path::PathBuf;

use hafen_site_config::{Portal, facts};
use hafen_system::inspect::entries;
use hafen_system::{HostError, Paths, disk};

/// The folders of node records. Newer releases of open-iscsi use the second.
const FOLDERS: [&str; 2] = ["/etc/iscsi/nodes", "/var/lib/iscsi/nodes"];
const PASSWORD: &str = "node.session.auth.password = ";

pub(super) fn files(paths: &Paths) -> impl Iterator<Item = PathBuf> {
    let portals = FOLDERS.map(|folder| paths.at(folder)).into_iter().flat_map(entries).flat_map(entries);
    portals.flat_map(|path| if path.is_dir() { entries(path) } else { [path].into() })
}

/// Sets the CHAP password in the records of a target and portal. Each file is replaced atomically.
pub(super) fn set_password(
    paths: &Paths,
    target: &str,
    portal: Portal,
    password: &str,
) -> Result<(), HostError> {
    let is_wanted = |record: &String| {
        facts::node(record).is_some_and(|node| node.target == target && node.portal == portal)
    };
    let mut is_set = false;
    for file in files(paths) {
        // The record of another target may be unreadable.
        if let Some(record) = disk::read_text_optional(&file).ok().flatten().filter(is_wanted) {
            disk::write_whole(&file, with_password(&record, password).as_bytes(), 0o600)?;
            is_set = true;
        }
    }
    let what = format!(
        "the CHAP password cannot be set: {} has no record of {target} at {portal}",
        FOLDERS.join(" or ")
    );
    is_set.then_some(()).ok_or_else(|| HostError::state(what, ""))
}

fn with_password(record: &str, password: &str) -> String {
    let setting = format!("{PASSWORD}{password}");
    let mut lines: Vec<&str> = record.lines().filter(|line| !line.starts_with(PASSWORD)).collect();
    let end = lines.iter().position(|line| line.starts_with("# END RECORD")).unwrap_or(lines.len());
    lines.insert(end, &setting);
    lines.join("\n") + "\n"
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn the_password_is_set_and_replaced_only_in_the_record_of_its_portal() {
        let root = tempfile::tempdir().unwrap();
        let paths = Paths::new(root.path());
        let portal = Portal("10.0.2.1:3260".parse().unwrap());
        let file = |address: &str| paths.at(format!("/var/lib/iscsi/nodes/iqn.a/{address},3260,1/default"));
        let record = |address: &str, more: &str| {
            format!(
                "node.name = iqn.a\nnode.conn[0].address = {address}\nnode.conn[0].port = 3260\n{more}# END RECORD\n"
            )
        };
        disk::write_whole(&file("10.0.3.1"), record("10.0.3.1", "").as_bytes(), 0o600).unwrap();
        disk::write_whole(&file("10.0.4.1"), b"\xff", 0o600).unwrap();
        assert!(set_password(&paths, "iqn.a", portal, "a secret").is_err());

        disk::write_whole(&file("10.0.2.1"), record("10.0.2.1", "").as_bytes(), 0o600).unwrap();
        for password in ["a secret", "another"] {
            set_password(&paths, "iqn.a", portal, password).unwrap();
            let expected = record("10.0.2.1", &format!("{PASSWORD}{password}\n"));
            assert_eq!(fs::read_to_string(file("10.0.2.1")).unwrap(), expected);
        }
        assert_eq!(fs::read_to_string(file("10.0.3.1")).unwrap(), record("10.0.3.1", ""));
    }
}
