//! Commits the edits of a VM's chain, and deletes the layers that it has dropped.
//!
//! A deleted layer that a definition needs is lost data. So the sweeper never searches a pool. It deletes only files that the
//! definition records as unused, once that record is on enough disks, and only while they have the identity that they had then.

use std::collections::BTreeSet;

use hafen_cib::Cib;
use hafen_vm_config::DEFINITION;
use hafen_vm_definition::{ChainError, SnapshotState, VmDefinition};

use super::{Hosts, PreparedChange, all_stored, refuse, stored};
use crate::capacity::set_value;
use crate::hypervisor::{DiskPath, IdentifyDisk, KeepsChains, RemoveDisk};
use crate::pools::pool_of_volume;
use crate::{Cluster, Failure};

/// The age from which a snapshot causes a warning. Its layers slow the VM down, and can fill the pool.
const OLD_SNAPSHOT_DAYS: u64 = 7;
const DAY_SECONDS: u64 = 24 * 3600;

impl From<ChainError> for Failure {
    fn from(error: ChainError) -> Self {
        let letters = if matches!(error, ChainError::Name(_)) { ". The letters are a-z and A-Z" } else { "" };
        Self::Machine(format!("{error}{letters}"))
    }
}

/// Returns the warning about a VM's snapshots, if one is old, or is of no use because its task has failed.
pub(super) fn snapshot_warning(vm: &str, definition: &VmDefinition, now: u64) -> Option<String> {
    let snapshots = definition.chain.snapshots.iter().filter(|_| definition.chain.job.is_none());
    let mut problems = snapshots.filter_map(|snapshot| {
        let problem = match snapshot.state {
            SnapshotState::Complete
                if now.saturating_sub(snapshot.created) < OLD_SNAPSHOT_DAYS * DAY_SECONDS =>
            {
                return None;
            }
            SnapshotState::Complete => {
                format!("is over {OLD_SNAPSHOT_DAYS} days old, and slows its disks down")
            }
            SnapshotState::Creating => "was not completed".to_owned(),
            SnapshotState::Deleting => "is partly deleted".to_owned(),
            SnapshotState::Damaged => "is damaged, because another tool has changed its layers".to_owned(),
        };
        Some((&snapshot.name, problem))
    });
    let (name, problem) = problems.next()?;
    Some(format!(
        "the snapshot {name} of {vm} {problem}. Delete it with `hafen vm snapshot delete {vm} {name}`"
    ))
}

/// Stores a definition in place of `old`, with the sizes that follow from it.
fn store(cib: &mut Cib, vm: &str, old: &VmDefinition, new: &VmDefinition) {
    let Some(primitive) = cib.resource(vm).map(|resource| resource.element().node()) else { return };
    set_value(cib, primitive, "meta_attributes", DEFINITION, new.packed());
    if new.sizes != old.sizes {
        let mut change = PreparedChange::unchanged(cib.clone(), Hosts::default());
        change.set_guest_sizes(primitive, new);
        *cib = change.work;
    }
}

/// An unused file that exists, and that only the VM's record names.
struct Garbage {
    /// As in the record.
    path: String,
    disk: DiskPath,
    identity: String,
}

impl PreparedChange {
    /// Refuses the cluster's first change of layers while a host is away, because it may return with the previous release. After
    /// that change all hosts are known to keep chains, since there is no downgrade.
    pub(super) fn must_know_all_releases(&self) -> Result<(), Failure> {
        match self.hosts.absent.first() {
            Some(why) if all_stored(&self.base).all(|(_, vm)| vm.chain.generation == 0) => refuse(format!(
                "before the cluster's first snapshot, disk move or restore in place, every host must show that it is upgraded, \
                 but {why}. Start that host, or remove it from the cluster"
            )),
            _ => Ok(()),
        }
    }

    /// Sorts a VM's unused files into those to delete on `host`, and those to forget: they are gone, or are not the cluster's to
    /// delete. One that the VM still has open is in neither list.
    fn sort_unused(
        &mut self,
        host: &str,
        vm: &str,
        defined: &VmDefinition,
    ) -> Result<(Vec<Garbage>, Vec<String>), Failure> {
        let copies = self.hosts.found().filter(|(_, found)| found.name == defined.name);
        let own = copies.filter_map(|(_, found)| found.live.clone()).chain([defined.without_chain()?]);
        let own: Vec<_> = own.map(|one| (vm.to_owned(), one)).collect();
        let others = self.hosts.others(&self.base, &defined.name);
        let (open, mut foreign) = (self.used_files(host, own)?, self.used_files(host, others)?);
        foreign.extend(crate::images::all(&self.base).into_iter().map(|image| image.path));
        let (mut garbage, mut forgotten) = (Vec::new(), Vec::new());
        for (path, real) in self.hosts.resolve(host, defined.chain.unused.iter().cloned())? {
            let is_volume = pool_of_volume(&self.base, &real).is_some();
            if foreign.contains(&real) || real.starts_with("/dev/") && !is_volume {
                forgotten.push(path);
            } else if !open.contains(&real) {
                let disk = DiskPath { path: real, is_volume };
                match self.hosts.ask(host, &IdentifyDisk { disk: disk.clone() })? {
                    Some(identity) => garbage.push(Garbage { path, disk, identity }),
                    None => forgotten.push(path),
                }
            }
        }
        Ok((garbage, forgotten))
    }
}

impl Cluster {
    /// Applies an edit to a VM's current definition, and returns the result. The edit may be called several times.
    pub fn edit_chain(
        &mut self,
        vm: &str,
        mut edit: impl FnMut(&VmDefinition) -> Result<VmDefinition, ChainError>,
    ) -> Result<VmDefinition, Failure> {
        let mut outcome = None;
        self.record(|cib| {
            let old = stored(cib, vm)?;
            let new = edit(&old)?;
            if new != old {
                store(cib, vm, &old, &new);
            }
            outcome = Some((old, new));
            Ok(())
        })?;
        let (old, new) = outcome.ok_or(Failure::Overtaken)?;
        if new == old {
            // An earlier attempt may have made the edit, and lost its reply.
            self.await_stored()?;
            // Another host's configuration may have replaced this one during that wait.
            if stored(&self.cib(false)?, vm)?.chain.generation < new.chain.generation {
                return Err(Failure::Overtaken);
            }
        } else if !new.needs.is_subset(&old.needs) {
            // The caller may keep a guest paused until it learns of the commit, so this must not fail the edit.
            let added = new.needs.difference(&old.needs);
            let _ = self.cib(false).and_then(|cib| self.order_after_new_storage(&cib, vm, added));
        }
        Ok(new)
    }

    /// Waits until this host has all changes that the coordinator has made, and until those are on enough disks.
    fn await_stored(&mut self) -> Result<(), Failure> {
        let origin = self.origin().to_owned();
        self.running()?.change(Vec::new(), false, &origin)?;
        Ok(())
    }

    /// Refuses a change of layers while a host has the previous release. That host would activate only the top layers, and as the
    /// coordinator it would accept an old chain.
    pub fn must_all_keep_chains(&mut self) -> Result<(), Failure> {
        let hosts = self.running()?.status()?.hosts;
        hosts
            .iter()
            .filter(|host| host.is_member())
            .try_for_each(|host| self.call(&host.name, &KeepsChains {}))
    }

    /// Deletes the files that a VM's definition records as unused. Returns their paths.
    pub fn sweep_layers(&mut self, vm: &str) -> Result<Vec<String>, Failure> {
        if self.definition(vm)?.chain.unused.is_empty() {
            return Ok(Vec::new());
        }
        let mut survey = self.prepare()?;
        let defined = stored(&survey.base, vm)?;
        if let Some(why) = survey.hosts.silent.first() {
            return Err(Failure::Silent(format!(
                "every host must report the files that its VMs use, but {why}"
            )));
        }
        let homes = survey.homes_of(vm, &defined.name)?;
        let host = survey.hosts.fit(&survey.base, defined.hypervisor, &defined.needs, &homes)?.home;
        let (garbage, mut settled) = survey.sort_unused(&host, vm, &defined)?;
        // If the record still has a path after this, the path had no other owner when its identity was read.
        self.await_stored()?;
        let cib = self.cib(false)?;
        let unused = stored(&cib, vm)?.chain.unused;
        let needed: BTreeSet<String> = needed_files(&cib, &unused);
        let (mut deleted, mut failure) = (Vec::new(), None);
        for Garbage { path, disk, identity } in garbage {
            if !unused.contains(&path) || needed.contains(&path) {
                continue;
            }
            match survey.hosts.ask(&host, &RemoveDisk { disk, identity }) {
                Ok(()) => deleted.push(path),
                Err(error) => failure = Some(error),
            }
        }
        settled.extend(deleted.iter().cloned());
        self.edit_chain(vm, |now| now.without_unused(&settled))?;
        failure.map_or(Ok(deleted), Err)
    }

    /// Removes the mark of a job whose task has ended without doing so.
    fn end_abandoned_job(&mut self, vm: &str, defined: &VmDefinition) -> Result<(), Failure> {
        let Some(job) = &defined.chain.job else { return Ok(()) };
        // The task is recorded before its mark, and the tasks are read after the definition.
        if self.tasks()?.iter().any(|task| task.id.to_string() == job.task && !task.state.is_ended()) {
            return Ok(());
        }
        let survey = self.prepare()?;
        let mut ended = defined.clone();
        match survey.hosts.running(&defined.name)?.map(|(_, found)| found.live) {
            Some(Some(live)) if live.running_jobs().is_empty() => ended = ended.with_pivots_of(&live)?,
            Some(_) => return Ok(()),
            None => {
                let resources = self.running()?.status()?.resources;
                if resources.iter().any(|one| one.id == vm && !one.hosts.is_empty()) {
                    return Ok(());
                }
            }
        }
        let ended = ended.end_job(&job.task)?;
        self.edit_chain(vm, |now| Ok(if now == defined { ended.clone() } else { now.clone() })).map(drop)
    }

    /// Ends the abandoned jobs of all VMs, and deletes their unused files. Returns whether any VM has had a job or such a file.
    pub fn sweep_all_layers(&mut self) -> Result<bool, Failure> {
        let cib = self.cib(false)?;
        let pending: Vec<_> = all_stored(&cib)
            .filter(|(_, vm)| vm.chain.job.is_some() || !vm.chain.unused.is_empty())
            .collect();
        // An error with one VM must not hold up the others.
        let outcomes: Vec<_> = pending
            .iter()
            .map(|(vm, defined)| self.end_abandoned_job(vm, defined).and_then(|()| self.sweep_layers(vm)))
            .collect();
        outcomes.into_iter().collect::<Result<Vec<_>, _>>().map(|all| !all.is_empty())
    }
}

/// Returns those of the paths that a VM of the configuration needs.
fn needed_files(cib: &Cib, paths: &[String]) -> BTreeSet<String> {
    let all: Vec<_> = all_stored(cib).collect();
    paths.iter().filter(|path| all.iter().any(|(_, vm)| vm.uses(path))).cloned().collect()
}

#[cfg(test)]
mod tests {
    use hafen_vm_definition::{Chain, ChainJobKind, NewSnapshot};

    use super::*;

    #[test]
    fn a_refused_name_says_which_letters_are_allowed() {
        assert!(Failure::from(ChainError::Name("Änderung".to_owned())).to_string().contains("a-z"));
    }

    #[test]
    fn only_the_first_change_of_layers_needs_every_host() {
        let is_allowed = |generation, absent: &[&str]| {
            let xml = "<domain type='kvm'><name>web</name><memory>65536</memory><devices/></domain>";
            let chain = Chain { generation, ..Chain::default() };
            let vm = VmDefinition::parse(xml).and_then(|vm| vm.with_chain(&chain)).expect("a domain");
            let mut cib = Cib::new();
            vm.add_to(&mut cib, &[(DEFINITION, vm.packed().as_str())]);
            let hosts =
                Hosts { absent: absent.iter().copied().map(str::to_owned).collect(), ..Hosts::default() };
            PreparedChange::unchanged(cib, hosts).must_know_all_releases().is_ok()
        };
        assert!(!is_allowed(0, &["host2 is offline"]));
        assert!(is_allowed(0, &[]) && is_allowed(1, &["host2 is offline"]));
    }

    #[test]
    fn an_old_or_unfinished_snapshot_causes_a_warning_once_its_task_has_ended() {
        let xml = "<domain type='kvm'><name>web</name><memory>65536</memory><devices>
            <disk><source file='/pool/web.img'/><target dev='vda'/></disk></devices></domain>";
        let overlays = [("vda".to_owned(), "/pool/web-vda-layer-1".to_owned())].into();
        let new = NewSnapshot { name: "a".to_owned(), created: 100, overlays, ..NewSnapshot::default() };
        let begun = VmDefinition::parse(xml)
            .expect("a domain")
            .begin_job("1", ChainJobKind::Create { snapshot: "a".to_owned() }, &[])
            .and_then(|vm| vm.with_snapshot("1", &new))
            .expect("a snapshot");
        assert_eq!(snapshot_warning("web", &begun, 100), None);
        let failed = snapshot_warning("web", &begun.end_job("1").expect("ended"), 100);
        assert!(failed.is_some_and(|text| text.contains("was not completed")));
        let done = begun.with_snapshot_complete("1", false).and_then(|vm| vm.end_job("1")).expect("ended");
        assert_eq!(snapshot_warning("web", &done, 99 + 7 * DAY_SECONDS), None);
        let old = snapshot_warning("web", &done, 100 + 7 * DAY_SECONDS);
        assert!(old.is_some_and(|text| text.contains("snapshot delete web a")));
    }
}
