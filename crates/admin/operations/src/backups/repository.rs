//! Reads a target's repository, and checks that every host can use it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

use hafen_cib::Cib;
use serde::{Deserialize, Serialize};

use super::{BackupTarget, CLUSTER, named_target, refuse, schedules, targets, utc};
use crate::cluster::now;
use crate::hypervisor::{
    BackupError, BackupErrorKind, ListBackups, ListedBackup, Manifest, OpenRepository, ReadManifest,
};
use crate::{Cluster, Failure, names};

const INSPECT_TIMEOUT: Duration = Duration::from_secs(15);
/// Limit of the backups that one prune removes. The next one removes more.
const REMOVED_MAXIMUM: usize = 2000;

/// A host's view of a target's folder.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FolderFacts {
    /// Whether the folder, or else the nearest one above it, is on the root file system.
    pub is_on_root: bool,
    /// The SHA-256 of the repository's `config` file, which no two repositories share.
    pub identity: Option<String>,
    /// Whether the folder above it is missing, as after a typing error.
    #[serde(default)]
    pub lacks_parent: bool,
    #[serde(default)]
    pub is_missing: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TargetFacts {
    pub has_restic: bool,
    /// A folder that does not answer in time is missing.
    pub folders: BTreeMap<String, FolderFacts>,
}

hafen_rpc::calls! {
    "backup.inspect" => InspectTargets { folders: Vec<String> } -> TargetFacts, timeout = INSPECT_TIMEOUT;
    /// Removes a repository that has just been created, unless it holds anything. Returns whether it is gone.
    "backup.discard" => DiscardRepository { folder: String, removes_folder: bool } -> bool, timeout = INSPECT_TIMEOUT;
}

/// Returns the host for a job that needs no VM.
pub fn any_host(cluster: &mut Cluster) -> Result<String, Failure> {
    Ok(cluster.running()?.brief_status()?.host)
}

fn of_target<T>(target: &BackupTarget, reply: Result<T, BackupError>) -> Result<T, Failure> {
    reply.or_else(|error| refuse(format!("backup target {}: {error}", target.name)))
}

/// Returns what keeps hosts from using these targets, each with its fix. Without `exists`, the repository is still to be created.
pub(super) fn defects(
    all: &[BackupTarget],
    hosts: &BTreeMap<String, TargetFacts>,
    exists: bool,
) -> Vec<(String, String)> {
    let those = |test: &dyn Fn(&TargetFacts) -> bool| {
        let found: Vec<&String> =
            hosts.iter().filter(|(_, facts)| test(facts)).map(|(host, _)| host).collect();
        (!found.is_empty()).then(|| names(&found))
    };
    let missing = those(&|facts| !facts.has_restic);
    let mut found = Vec::from_iter(
        missing.map(|on| (format!("restic is missing on {on}"), "Run `apt install restic` there".to_owned())),
    );
    for (target, folder) in all.iter().filter_map(|target| Some((target, target.folder()?))) {
        let seen =
            |test: fn(&FolderFacts) -> bool| those(&|facts| facts.folders.get(folder).is_some_and(test));
        let identities: BTreeSet<_> =
            hosts.values().filter_map(|facts| facts.folders.get(folder)?.identity.as_ref()).collect();
        let mount = "Mount the same shared file system there on every host";
        let (defect, fix) = if let Some(on) = those(&|facts| !facts.folders.contains_key(folder)) {
            (format!("does not answer on {on}"), mount.to_owned())
        } else if let Some(on) = seen(|facts| facts.lacks_parent).filter(|_| !exists) {
            let parent = Path::new(folder).parent().unwrap_or(Path::new("/")).display();
            let fix = "Check the spelling, or mount or create that folder".to_owned();
            (format!("is in {parent}, which does not exist on {on}"), fix)
        } else if let Some(on) = seen(|facts| facts.is_on_root).filter(|_| target.needs_mount) {
            let fix = format!("{mount}, or turn off the target's mount check with --no-mount-check");
            (format!("is on the root file system of {on}, which backups would fill"), fix)
        } else if let Some(on) = seen(|facts| facts.identity.is_none()).filter(|_| exists) {
            (format!("has no repository on {on}"), mount.to_owned())
        } else if identities.len() > 1 {
            ("has different repositories on different hosts".to_owned(), mount.to_owned())
        } else {
            continue;
        };
        found.push((format!("the folder {folder} of the backup target {} {defect}", target.name), fix));
    }
    found
}

/// Returns the backups that no retention keeps, the oldest first. Only this cluster's backups of what an enabled schedule selects
/// can be among them, and never the newest of a VM. The retentions of disabled schedules still protect.
pub(super) fn expired(
    cib: &Cib,
    target: &BackupTarget,
    mark: &str,
    all: &[ListedBackup],
    now_s: u64,
) -> Vec<ListedBackup> {
    let mut own = schedules(cib);
    own.retain(|schedule| schedule.target == target.name && !target.is_append_only);
    let (mut managed, mut kept) = (BTreeSet::new(), BTreeSet::new());
    for schedule in &own {
        for name in schedule.selected(cib).into_iter().chain([CLUSTER.to_owned()]) {
            let times = all
                .iter()
                .filter(|one| one.owner == mark && one.name == name)
                .map(|one| one.time_s)
                .collect();
            kept.extend(
                schedule
                    .keep
                    .kept(&times, now_s, &schedule.zone())
                    .into_iter()
                    .map(|time| (name.clone(), time)),
            );
            managed.extend(schedule.is_enabled.then_some(name));
        }
    }
    let is_expired = |one: &&ListedBackup| {
        one.owner == mark && managed.contains(&one.name) && !kept.contains(&(one.name.clone(), one.time_s))
    };
    let mut found: Vec<ListedBackup> = all.iter().filter(is_expired).cloned().collect();
    found.sort_by_key(|one| one.time_s);
    found.truncate(REMOVED_MAXIMUM);
    found
}

/// Names what a backup is of, for a message.
fn subject(name: &str) -> &str {
    if name == CLUSTER { "the cluster's configuration" } else { name }
}

/// Returns the error for a backup that a target lacks.
pub(super) fn no_backup(target: &str, name: &str, id: Option<&str>) -> String {
    let what = subject(name);
    match id {
        Some(id) => format!("{target} has no backup {id} of {what}. See `hafen backup list`"),
        None if name == CLUSTER => {
            format!(
                "{target} has no backup of {what} yet. Run `hafen backup run --cluster --target {target}`"
            )
        }
        None => format!("{target} has no backup of {what}. See `hafen backup list`"),
    }
}

impl Cluster {
    /// Lists the complete backups of a VM or of all, the newest first.
    pub fn list_backups(
        &mut self,
        target: &BackupTarget,
        vm: Option<&str>,
    ) -> Result<Vec<ListedBackup>, Failure> {
        let (host, call) =
            (any_host(self)?, ListBackups { repository: target.repository(), name: vm.map(str::to_owned) });
        of_target(target, self.call(&host, &call)?)
    }

    /// Returns the backup whose id begins with `id`. By default it is the newest that this cluster has made, or else of any cluster.
    pub fn find_backup(
        &mut self,
        target: Option<&str>,
        vm: &str,
        id: Option<&str>,
    ) -> Result<(BackupTarget, ListedBackup, Manifest), Failure> {
        let (target, status) = (named_target(&self.cib(false)?, target)?, self.running()?.brief_status()?);
        let (mut all, name) = (self.list_backups(&target, Some(vm))?, &target.name);
        all.retain(|one| id.is_none_or(|id| one.id.starts_with(id)));
        let mark = target.mark(&status.cluster);
        let backup = match (id, all.iter().find(|one| one.owner == mark).or(all.first())) {
            (Some(id), _) if all.len() > 1 => {
                return refuse(format!(
                    "several backups of {} begin with {id}. Give more digits",
                    subject(vm)
                ));
            }
            (_, Some(backup)) => backup.clone(),
            (_, None) => return refuse(no_backup(name, vm, id)),
        };
        let call = ReadManifest { repository: target.repository(), backup: backup.id.clone() };
        let manifest = of_target(&target, self.call(&status.host, &call)?)?;
        Ok((target, backup, manifest))
    }

    /// Returns the backups that a prune would remove now.
    pub fn expired_backups(&mut self, target: &BackupTarget) -> Result<Vec<ListedBackup>, Failure> {
        let (all, status) = (self.list_backups(target, None)?, self.running()?.brief_status()?);
        Ok(expired(&self.cib(false)?, target, &target.mark(&status.cluster), &all, now()))
    }

    /// Returns the preview of a prune.
    pub fn preview_prune(&mut self, target: &BackupTarget) -> Result<Vec<String>, Failure> {
        let name = &target.name;
        if target.is_append_only {
            return Ok(vec![format!("{name} is append-only, so nothing is removed.")]);
        }
        let line = |one: &ListedBackup| {
            format!("Remove {}, the backup of {} from {}.", one.id, one.name, utc(one.time_s))
        };
        let mut lines: Vec<String> = self.expired_backups(target)?.iter().map(line).collect();
        lines.push(format!("Free the space that no backup on {name} needs."));
        Ok(lines)
    }

    /// Returns what keeps hosts from using the targets, each with its fix.
    pub fn backup_defects(&mut self, cib: &Cib) -> Vec<(String, String)> {
        let all = targets(cib);
        if all.is_empty() {
            return Vec::new();
        }
        defects(&all, &self.inspect_targets(&all).unwrap_or_default(), true)
    }

    /// Leaves out the hosts that are away, or have the previous release.
    fn inspect_targets(&mut self, all: &[BackupTarget]) -> Result<BTreeMap<String, TargetFacts>, Failure> {
        let call = InspectTargets {
            folders: all.iter().filter_map(BackupTarget::folder).map(str::to_owned).collect(),
        };
        let members = self.running()?.brief_status()?.hosts.into_iter().filter(|host| host.is_member());
        Ok(members
            .filter_map(|host| self.call(&host.name, &call).ok().map(|facts| (host.name, facts)))
            .collect())
    }

    /// Opens a repository, or with `creates` makes it, and checks that all hosts see it. A refusal removes the new repository.
    /// Sets `has_created` if a new repository may exist afterwards.
    pub(super) fn try_target(
        &mut self,
        target: &BackupTarget,
        creates: bool,
        has_created: &mut bool,
    ) -> Result<(), Failure> {
        let all = std::slice::from_ref(target);
        let before = self.inspect_targets(all)?;
        if let Some((what, fix)) = defects(all, &before, false).pop() {
            return refuse(format!("{what}. {fix}"));
        }
        let host = any_host(self)?;
        // Without a reply, nobody knows.
        *has_created = creates;
        let opened = self.call(&host, &OpenRepository { repository: target.repository(), creates })?;
        *has_created = opened == Ok(true);
        if !creates && opened.as_ref().is_err_and(|error| error.kind == BackupErrorKind::NoRepository) {
            return refuse(format!(
                "there is no repository at {}. Check the address, and that its storage is mounted. To create one there, run \
                 `hafen backup target add NAME REPOSITORY`, and then `hafen backup schedule set SCHEDULE --target NAME`",
                target.location()
            ));
        }
        of_target(target, opened)?;
        let Some(folder) = target.folder().filter(|_| target.needs_mount) else { return Ok(()) };
        let Some((what, fix)) = defects(all, &self.inspect_targets(all)?, true).pop() else { return Ok(()) };
        if !*has_created {
            return refuse(format!("{what}. {fix}"));
        }
        let own = before.get(&host).and_then(|facts| facts.folders.get(folder));
        let removes_folder = own.is_some_and(|facts| facts.is_missing);
        let call = DiscardRepository { folder: folder.to_owned(), removes_folder };
        *has_created = !self.call(&host, &call).unwrap_or(false);
        let outcome = if *has_created { "could not be removed" } else { "was removed again" };
        refuse(format!("{what}. {fix}. The new, empty repository on {host} {outcome}"))
    }
}
