//! The backups in a repository. Each is two of restic's snapshots with the same tag `backup=ID`: the data, and then the manifest.
//!
//! restic also stores a snapshot when it could not read a file. So only the manifest, which follows a complete read, makes a backup.
//! Each snapshot has the path of its own job, so with restic's default grouping, no `restic forget --keep-...` removes one of the two.

use std::collections::BTreeSet;

use hafen_operations::hypervisor::{BackupErrorKind, Consistency, ListedBackup, Manifest};
use serde::Deserialize;

use super::Outcome;
use super::restic::{Restic, failure};

pub(super) const DATA_TAG: &str = "hafen-data";
pub(super) const MANIFEST_TAG: &str = "hafen-manifest";
pub(super) const MANIFEST_FILE: &str = "manifest.json";
pub(super) const FORMAT_VERSION: u32 = 1;
/// Data without a manifest is kept for as long as its job could still write one.
const ORPHAN_LIFETIME_S: u64 = 8 * 24 * 3600;
/// Limit of the snapshots in one command line.
const FORGET_BATCH: usize = 1000;
const CONSISTENCIES: [(Consistency, &str); 3] =
    [(Consistency::Stopped, "stopped"), (Consistency::Frozen, "frozen"), (Consistency::Crash, "crash")];

#[derive(Deserialize)]
struct Snapshot {
    id: String,
    #[serde(default)]
    tags: Vec<String>,
}

impl Snapshot {
    fn is(&self, kind: &str) -> bool {
        self.tags.iter().any(|tag| tag == kind)
    }

    fn tag(&self, name: &str) -> &str {
        self.tags.iter().find_map(|tag| tag.strip_prefix(name)?.strip_prefix('=')).unwrap_or_default()
    }

    fn number(&self, name: &str) -> u64 {
        self.tag(name).parse().unwrap_or(0)
    }

    fn listed(&self) -> ListedBackup {
        let consistency = CONSISTENCIES.iter().find(|(_, word)| *word == self.tag("consistency"));
        ListedBackup {
            id: self.tag("backup").to_owned(),
            name: self.tag("name").to_owned(),
            uuid: self.tag("uuid").to_owned(),
            owner: self.tag("owner").to_owned(),
            time_s: self.number("time"),
            consistency: consistency.map(|(consistency, _)| *consistency).unwrap_or_default(),
            bytes: self.number("bytes"),
            read_bytes: self.number("read"),
            added_bytes: self.number("added"),
        }
    }
}

/// Returns the tags of a backup's snapshot. They hold all that a list shows, so that needs no manifests.
pub(super) fn tags(kind: &str, backup: &ListedBackup) -> String {
    let ListedBackup { id, name, uuid, owner, time_s, bytes, read_bytes, added_bytes, .. } = backup;
    let common = format!("{kind},backup={id},name={name},owner={owner},time={time_s}");
    if kind == DATA_TAG {
        return common;
    }
    let word = CONSISTENCIES.iter().find(|(one, _)| *one == backup.consistency).map_or("", |(_, word)| word);
    format!("{common},uuid={uuid},consistency={word},bytes={bytes},read={read_bytes},added={added_bytes}")
}

/// Returns the filter for one snapshot of a backup.
pub(super) fn filter(kind: &str, backup: &str) -> Outcome<String> {
    if backup.is_empty() || !backup.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return Err(failure(BackupErrorKind::NoSuchBackup, &format!("{backup:?} is not an id")));
    }
    Ok(format!("--tag={kind},backup={backup}"))
}

fn snapshots(restic: &Restic<'_>) -> Outcome<Vec<Snapshot>> {
    let json = restic.read(&["snapshots", "--json", "--tag", DATA_TAG, "--tag", MANIFEST_TAG])?;
    let all: Option<Vec<Snapshot>> = serde_json::from_str(&json)
        .map_err(|error| format!("restic's list of snapshots cannot be read: {error}"))?;
    Ok(all.unwrap_or_default())
}

fn backups_with<'s>(all: &'s [Snapshot], kind: &str) -> BTreeSet<&'s str> {
    all.iter().filter(|one| one.is(kind)).map(|one| one.tag("backup")).collect()
}

/// Returns the manifests whose data exists, and those whose data does not. A backup of files has none.
fn manifests(all: &[Snapshot]) -> (Vec<&Snapshot>, Vec<&Snapshot>) {
    let data = backups_with(all, DATA_TAG);
    all.iter()
        .filter(|one| one.is(MANIFEST_TAG))
        .partition(|one| one.number("bytes") == 0 || data.contains(one.tag("backup")))
}

/// Returns the manifests without data: those that are the newest of their VM, and the others. The first are damage, because the
/// status still counts them as good. The others are the rest of a backup that somebody has removed.
fn manifests_without_data(all: &[Snapshot]) -> (Vec<&Snapshot>, Vec<&Snapshot>) {
    manifests(all).1.into_iter().partition(|one| {
        !all.iter().rev().any(|other| {
            other.is(MANIFEST_TAG)
                && ["name", "owner"].iter().all(|tag| other.tag(tag) == one.tag(tag))
                && other.number("time") > one.number("time")
        })
    })
}

pub(super) fn list(restic: &Restic<'_>, name: Option<&str>) -> Outcome<Vec<ListedBackup>> {
    let all = snapshots(restic)?;
    // restic lists the oldest first, which decides within a second.
    let mut backups: Vec<ListedBackup> = manifests(&all).0.into_iter().rev().map(Snapshot::listed).collect();
    backups.retain(|backup| name.is_none_or(|name| backup.name == name));
    backups.sort_by_key(|backup| std::cmp::Reverse(backup.time_s));
    Ok(backups)
}

pub(super) fn manifest(restic: &Restic<'_>, backup: &str) -> Outcome<Manifest> {
    let json =
        restic.read(&["dump", &filter(MANIFEST_TAG, backup)?, "latest", &format!("/{MANIFEST_FILE}")])?;
    match serde_json::from_str::<Manifest>(&json) {
        Ok(manifest) if manifest.version == FORMAT_VERSION => Ok(manifest),
        _ => Err(super::unsupported(format!("this release cannot read the backup {backup}. Upgrade Hafen"))),
    }
}

pub(super) fn forget(restic: &Restic<'_>, backups: &[String], prunes: bool) -> Outcome<()> {
    let (all, now_s) = (snapshots(restic)?, hafen_system::clock::wall_seconds());
    let complete = backups_with(&all, MANIFEST_TAG);
    let is_orphan = |one: &Snapshot| {
        !complete.contains(one.tag("backup")) && one.number("time") + ORPHAN_LIFETIME_S < now_s
    };
    let leftovers = manifests_without_data(&all).1.into_iter().map(|one| one.tag("backup"));
    let removed: BTreeSet<&str> = backups.iter().map(String::as_str).chain(leftovers).collect();
    let is_meant = |one: &&Snapshot| removed.contains(one.tag("backup")) || is_orphan(one);
    // The manifests go first, so that an interruption leaves no backup without its data.
    for kind in [MANIFEST_TAG, DATA_TAG] {
        let ids: Vec<&str> =
            all.iter().filter(|one| one.is(kind)).filter(is_meant).map(|one| one.id.as_str()).collect();
        for batch in ids.chunks(FORGET_BATCH) {
            restic.change(&[&["forget", "--quiet"], batch].concat(), None, &|| false)?;
        }
    }
    if prunes { restic.change(&["prune", "--quiet"], None, &|| false).map(drop) } else { Ok(()) }
}

pub(super) fn verify(restic: &Restic<'_>, reads_data: bool) -> Outcome<()> {
    let arguments: &[&str] =
        if reads_data { &["check", "--quiet", "--read-data"] } else { &["check", "--quiet"] };
    restic.change(arguments, None, &|| false)?;
    let all = snapshots(restic)?;
    match manifests_without_data(&all).0.first() {
        None => Ok(()),
        Some(one) => Err(hafen_operations::hypervisor::BackupError::new(
            BackupErrorKind::Damaged,
            format!(
                "the data of the newest backup {} of {} was removed from the repository. Back the VM up again, or remove the rest with `restic forget {}`",
                one.tag("backup"),
                one.tag("name"),
                one.id
            ),
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tags_of_a_manifest_keep_the_uuid() {
        for uuid in ["5d2c0a3e-0000-4000-8000-000000000001", ""] {
            let backup = ListedBackup { uuid: uuid.to_owned(), time_s: 7, ..ListedBackup::default() };
            let tags = tags(MANIFEST_TAG, &backup).split(',').map(str::to_owned).collect();
            assert_eq!(Snapshot { id: String::new(), tags }.listed(), backup);
        }
    }
}
