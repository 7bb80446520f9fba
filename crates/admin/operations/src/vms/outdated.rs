//! Keeps the definitions that the configuration has replaced by ones with an older chain of layers.
//!
//! The coordinator refuses such a change, but not if it has the previous release. A whole configuration can also give way to an
//! older one. The next start would then lose writes. So each host keeps the newer definition that it has seen, and starts no VM
//! from an older one.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{fs, io};

use hafen_cib::Cib;
use hafen_sys::Fsync;
use hafen_vm_config::DEFINITION;
use hafen_vm_definition::VmDefinition;

use crate::{Cluster, Failure};

const FOLDER: &str = "newer-definitions";
const SUFFIX: &str = ".definition";

/// The packed definitions of a configuration, by resource.
#[derive(Debug, Default)]
pub struct PackedDefinitions<'a>(BTreeMap<Cow<'a, str>, Cow<'a, str>>);

impl<'a> PackedDefinitions<'a> {
    /// Borrows the definitions.
    #[must_use]
    pub fn of(cib: &'a Cib) -> Self {
        let all = cib
            .primitives()
            .filter_map(|vm| Some((Cow::Borrowed(vm.id()), Cow::Borrowed(vm.meta(DEFINITION)?))));
        Self(all.collect())
    }

    /// Makes these definitions equal to `now`, and copies only those that differ.
    pub fn update(&mut self, now: &PackedDefinitions<'_>) {
        self.0.retain(|id, packed| now.get(id) == Some(&**packed));
        for (id, packed) in &now.0 {
            if self.get(id).is_none() {
                self.0.insert(Cow::Owned(id.to_string()), Cow::Owned(packed.to_string()));
            }
        }
    }

    fn get(&self, id: &str) -> Option<&str> {
        self.0.get(id).map(|packed| &**packed)
    }

    fn differing(&self, other: &Self) -> Vec<(String, VmDefinition)> {
        let changed = self.0.iter().filter(|(id, packed)| other.get(id) != Some(&***packed));
        changed
            .filter_map(|(id, packed)| Some((id.to_string(), VmDefinition::unpack(packed).ok()?)))
            .collect()
    }

    /// Returns the VMs that have an earlier generation in `after`, each with its newer and its older definition.
    fn set_back_in(&self, after: &Self) -> Vec<(String, VmDefinition, VmDefinition)> {
        let mut replaced = self.differing(after);
        replaced.retain(|(_, vm)| vm.chain.generation > 0);
        if replaced.is_empty() {
            return Vec::new();
        }
        let with_newer = |(id, older): (String, VmDefinition)| {
            let (_, newer) = replaced.iter().find(|(_, newer)| is_newer(newer, &older))?;
            Some((id, newer.clone(), older))
        };
        after.differing(self).into_iter().filter_map(with_newer).collect()
    }
}

/// Whether `one` is a later generation of the same VM.
fn is_newer(one: &VmDefinition, other: &VmDefinition) -> bool {
    one.uuid.is_some() && one.uuid == other.uuid && one.chain.generation > other.chain.generation
}

/// The folder in which a host keeps newer definitions, one file for each resource. It is in memory, and the daemon keeps a copy on disk.
#[derive(Debug, Clone)]
pub struct NewerDefinitions(PathBuf);

impl NewerDefinitions {
    #[must_use]
    pub fn in_run_dir(run_dir: &Path) -> Self {
        Self(run_dir.join(FOLDER))
    }

    /// The copy that outlasts a reboot.
    #[must_use]
    pub fn in_store_dir(store_dir: &Path) -> Self {
        Self(store_dir.join(FOLDER))
    }

    /// Fills this folder from `saved` after a reboot. While it exists, a file that it lacks was deleted on purpose.
    pub fn load(&self, saved: &Self) -> io::Result<()> {
        if self.0.exists() || saved.vms().is_empty() {
            return Ok(());
        }
        let partial = Self(self.0.with_extension("new"));
        saved.copy_to(&partial)?;
        fs::rename(&partial.0, &self.0)
    }

    /// Makes another folder equal to this one. It writes only what differs.
    pub fn copy_to(&self, other: &Self) -> io::Result<()> {
        hafen_sys::closed_folder(&other.0)?;
        let vms = self.vms();
        for vm in &vms {
            let (bytes, path) = (fs::read(self.path(vm))?, other.path(vm));
            if fs::read(&path).ok().as_ref() != Some(&bytes) {
                hafen_sys::write_atomic(
                    &path,
                    &path.with_extension("new"),
                    0o600,
                    Fsync::FileAndFolder,
                    &bytes,
                )?;
            }
        }
        other.vms().iter().filter(|vm| !vms.contains(vm)).try_for_each(|vm| fs::remove_file(other.path(vm)))
    }

    fn path(&self, vm: &str) -> PathBuf {
        self.0.join(format!("{vm}{SUFFIX}"))
    }

    fn get(&self, vm: &str) -> Option<VmDefinition> {
        VmDefinition::parse(&fs::read_to_string(self.path(vm)).ok()?).ok()
    }

    /// Returns the resources that have a file.
    #[must_use]
    pub fn vms(&self) -> Vec<String> {
        let files = fs::read_dir(&self.0).into_iter().flatten().flatten();
        let mut all: Vec<String> = files
            .filter_map(|file| Some(file.file_name().to_str()?.strip_suffix(SUFFIX)?.to_owned()))
            .collect();
        all.sort();
        all
    }

    /// Returns false if the resource's file has a still newer definition.
    fn keep(&self, vm: &str, newer: &VmDefinition) -> io::Result<bool> {
        if self.get(vm).is_some_and(|kept| is_newer(&kept, newer)) {
            return Ok(false);
        }
        hafen_sys::closed_folder(&self.0)?;
        let (path, text) = (self.path(vm), newer.text.as_bytes());
        hafen_sys::write_atomic(&path, &path.with_extension("new"), 0o600, Fsync::Nothing, text)
            .map(|()| true)
    }

    /// Keeps the definitions that one change has set back. Returns the VMs for [`Cluster::restore_newer_definition`].
    pub fn note_change(
        &self,
        before: &PackedDefinitions<'_>,
        after: &PackedDefinitions<'_>,
    ) -> io::Result<Vec<String>> {
        let mut restorable = Vec::new();
        for (vm, newer, older) in before.set_back_in(after) {
            if self.keep(&vm, &newer)? && newer.name == older.name {
                restorable.push(vm);
            }
        }
        Ok(restorable)
    }

    /// Keeps the definitions that another host's configuration has set back, and drops those that are no longer newer.
    ///
    /// The VM may have run on the older disks since, so only a person can choose. While the older definition has a job, the newer one
    /// is a step that this host has applied and the cluster has not stored. The task repeats it.
    pub fn note_configuration(
        &self,
        before: &PackedDefinitions<'_>,
        now: &PackedDefinitions<'_>,
    ) -> io::Result<()> {
        let files = |vm: &VmDefinition| Vec::from_iter(vm.disks.iter().map(|disk| disk.source.clone()));
        for (vm, newer, older) in before.set_back_in(now) {
            if older.chain.job.is_none() && files(&newer) != files(&older) {
                self.keep(&vm, &newer)?;
            }
        }
        for vm in self.vms() {
            let [last, current] = [before, now].map(|all| VmDefinition::unpack(all.get(&vm)?).ok());
            // An edit can return to the newer disks in a generation that is still lower.
            let has_returned = |current: &VmDefinition| {
                last.is_some_and(|last| is_newer(current, &last) && files(&last) != files(current))
                    && self.get(&vm).is_some_and(|kept| files(&kept) == files(current))
            };
            if current.is_none_or(|current| self.refusal(&vm, &current).is_none() || has_returned(&current)) {
                fs::remove_file(self.path(&vm))?;
            }
        }
        Ok(())
    }

    /// Describes the problem of a VM that has a file, with the next step.
    #[must_use]
    pub fn warning(&self, vm: &str) -> String {
        let path = self.path(vm);
        let path = path.display();
        format!(
            "{vm} does not start, because the configuration has gone back to its older disks, which lack its latest writes. \
             Run `hafen vm edit {vm} --file {path}` on that host. To keep the older disks, delete that file"
        )
    }

    /// Returns the reason why a VM must not start from this definition.
    #[must_use]
    pub fn refusal(&self, vm: &str, definition: &VmDefinition) -> Option<String> {
        self.get(vm).filter(|kept| is_newer(kept, definition)).map(|_| self.warning(vm))
    }
}

impl Cluster {
    /// Stores the definition that this host has kept for a VM, unless the configuration has caught up.
    pub fn restore_newer_definition(&mut self, kept: &NewerDefinitions, vm: &str) -> Result<(), Failure> {
        let Some(newer) = kept.get(vm) else { return Ok(()) };
        self.edit_chain(vm, |now| Ok(if is_newer(&newer, now) { newer.clone() } else { now.clone() }))
            .map(drop)
    }
}

#[cfg(test)]
mod tests {
    use hafen_vm_definition::{Chain, ChainJobKind};

    use super::*;

    fn web(uuid: &str, generation: u64, disk: &str) -> VmDefinition {
        let xml = format!(
            "<domain type='kvm'><name>web</name><uuid>{}</uuid><memory>65536</memory><devices>
            <disk><source file='{disk}'/><target dev='vda'/></disk></devices></domain>",
            uuid.repeat(32)
        );
        let chain = Chain { generation, ..Chain::default() };
        VmDefinition::parse(&xml).and_then(|vm| vm.with_chain(&chain)).expect("a domain")
    }

    fn cib(vm: &VmDefinition) -> Cib {
        let mut cib = Cib::new();
        vm.add_to(&mut cib, &[(DEFINITION, vm.packed().as_str())]);
        cib
    }

    fn packed(vm: &VmDefinition) -> PackedDefinitions<'static> {
        let mut owned = PackedDefinitions::default();
        owned.update(&PackedDefinitions::of(&cib(vm)));
        owned
    }

    #[test]
    fn an_update_copies_only_the_definitions_that_differ() {
        let (old, new) = (cib(&web("a", 3, "/one")), web("a", 6, "/two"));
        let mut last = PackedDefinitions::of(&old);
        last.update(&PackedDefinitions::of(&old));
        assert!(matches!(last.0.get("web"), Some(Cow::Borrowed(_))));
        last.update(&packed(&new));
        assert_eq!(last.get("web"), Some(new.packed().as_str()));
        last.update(&PackedDefinitions::default());
        assert!(last.0.is_empty());
    }

    #[test]
    fn an_old_chain_that_a_coordinator_has_accepted_is_not_started_and_is_replaced() {
        let folder = tempfile::tempdir().expect("a folder");
        let kept = NewerDefinitions::in_run_dir(folder.path());
        let (oldest, old, new) = (web("a", 0, "/base"), web("a", 3, "/one"), web("a", 6, "/two"));
        let change = |before, after| kept.note_change(&packed(before), &packed(after)).expect("noted");
        assert!(change(&old, &new).is_empty() && kept.vms().is_empty());
        assert_eq!(change(&new, &old), ["web"]);
        assert!(change(&old, &oldest).is_empty(), "the newest one stays");
        kept.note_configuration(&packed(&old), &packed(&oldest)).expect("noted");
        assert_eq!([&oldest, &old, &new].map(|vm| kept.refusal("web", vm).is_some()), [true, true, false]);

        let mut cluster = Cluster::of_draft(cib(&oldest));
        cluster.restore_newer_definition(&kept, "web").expect("stored");
        let restored = cluster.cib(false).expect("a draft");
        let stored = VmDefinition::stored(&restored, "web").expect("a definition").expect("readable");
        assert_eq!((stored.chain.generation, stored.disks[0].source.as_str()), (6, "/two"));
        kept.note_configuration(&packed(&oldest), &PackedDefinitions::of(&restored)).expect("noted");
        assert!(kept.vms().is_empty());
    }

    #[test]
    fn a_start_is_still_held_after_a_reboot_unless_the_file_was_deleted() {
        let folder = tempfile::tempdir().expect("a folder");
        let saved = NewerDefinitions::in_store_dir(folder.path());
        let boot = |name: &str| {
            let kept = NewerDefinitions::in_run_dir(&folder.path().join(name));
            kept.load(&saved).expect("loaded");
            kept
        };
        let (first, old) = (boot("first"), web("a", 3, "/one"));
        first.note_configuration(&packed(&web("a", 6, "/two")), &packed(&old)).expect("noted");
        first.copy_to(&saved).expect("saved");
        let second = boot("second");
        assert!(second.refusal("web", &old).is_some());
        fs::remove_file(second.path("web")).expect("deleted");
        assert!(boot("second").vms().is_empty(), "a restart of the daemon");
        second.copy_to(&saved).expect("saved");
        assert!(boot("third").vms().is_empty());
    }

    #[test]
    fn a_start_is_no_longer_held_once_an_edit_returns_to_the_newer_disks() {
        let folder = tempfile::tempdir().expect("a folder");
        let kept = NewerDefinitions::in_run_dir(folder.path());
        let steps = [web("a", 6, "/two"), web("a", 3, "/one"), web("a", 4, "/one"), web("a", 5, "/two")];
        let held = [1, 2, 3].map(|at| {
            kept.note_configuration(&packed(&steps[at - 1]), &packed(&steps[at])).expect("noted");
            kept.refusal("web", &steps[at]).is_some()
        });
        assert_eq!(held, [true, true, false]);
    }

    #[test]
    fn an_older_configuration_holds_a_start_only_if_writes_are_at_stake() {
        let is_held = |now: &VmDefinition| {
            let folder = tempfile::tempdir().expect("a folder");
            let kept = NewerDefinitions::in_run_dir(folder.path());
            kept.note_configuration(&packed(&web("a", 6, "/two")), &packed(now)).expect("noted");
            kept.refusal("web", now).is_some()
        };
        assert!(is_held(&web("a", 3, "/one")));
        assert!(!is_held(&web("a", 3, "/two")), "the same disks");
        assert!(!is_held(&web("b", 0, "/one")), "another VM of that name");
        let in_job = web("a", 3, "/one").begin_job("1", ChainJobKind::Restore, &[]).expect("a job");
        assert!(!is_held(&in_job), "a step that was never stored");
    }
}
