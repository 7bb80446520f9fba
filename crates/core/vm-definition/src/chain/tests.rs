use std::collections::{BTreeMap, BTreeSet};

use hafen_cib::Cib;
use hafen_vm_config::DEFINITION;
use hafen_vm_config::chain_guard::{self, OldChain};
use proptest::prelude::*;

use super::*;
use crate::{ChangeScope, DeviceEdit, EditError, IdentitySeed, VmDefinition};

const TASK: &str = "0000002a";

fn domain(more: &str) -> VmDefinition {
    let xml = format!(
        "<domain type='kvm'><name>web</name><uuid>0123456789abcdef0123456789abcdef</uuid><memory>65536</memory><devices>
        <disk type='file'><driver type='raw' cache='none'/><source file='/pool/a.img'/><target dev='vda'/></disk>
        <disk type='block'><driver type='raw'/><source dev='/dev/san/b'/><target dev='vdb'/></disk>{more}</devices></domain>"
    );
    VmDefinition::parse(&xml).expect("a domain")
}

fn paths(vm: &VmDefinition, target: &str) -> Vec<String> {
    vm.layers(target).into_iter().map(|layer| layer.path).collect()
}

fn seen(vm: &VmDefinition) -> ChainJob {
    vm.chain.job.clone().expect("a job")
}

fn overlays(vm: &VmDefinition) -> BTreeMap<String, String> {
    let path = |(target, folder): (&str, &str)| {
        (target.to_owned(), format!("{folder}/{}", vm.layer_name(target, vm.chain.generation)))
    };
    [("vda", "/pool"), ("vdb", "/dev/san")].map(path).into()
}

fn creating(vm: &VmDefinition, name: &str) -> Result<VmDefinition, ChainError> {
    let new = NewSnapshot { name: name.to_owned(), overlays: overlays(vm), ..NewSnapshot::default() };
    let files = Vec::from_iter(new.overlays.values().cloned());
    vm.begin_job(TASK, ChainJobKind::Create { snapshot: name.to_owned() }, &files)?.with_snapshot(TASK, &new)
}

fn snapshot(vm: &VmDefinition, name: &str) -> VmDefinition {
    let complete = creating(vm, name).and_then(|vm| vm.with_snapshot_complete(TASK, true));
    complete.and_then(|vm| vm.end_job(TASK)).expect("a snapshot")
}

fn deleting(vm: &VmDefinition, name: &str) -> VmDefinition {
    vm.begin_job(TASK, ChainJobKind::Delete { snapshot: name.to_owned() }, &[]).expect("a job")
}

fn configured(vms: &[&VmDefinition]) -> Cib {
    let mut cib = Cib::new();
    for vm in vms {
        vm.add_to(&mut cib, &[(DEFINITION, vm.packed().as_str())]);
    }
    cib
}

fn guard(old: &VmDefinition, new: &VmDefinition) -> Result<(), OldChain> {
    chain_guard::check(&configured(&[old]), &configured(&[new]))
}

/// Returns the domain that was started as `started`, and now has the disks of `now`.
fn running(started: &VmDefinition, now: &VmDefinition) -> VmDefinition {
    let baseline = started.hardware().expect("hardware").to_xml();
    let baseline =
        baseline.replace("<baseline>", &format!("<baseline xmlns='{}'>", crate::BASELINE_NAMESPACE));
    let text = now.without_chain().expect("plain").text;
    VmDefinition::parse(&text.replace("<devices>", &format!("<metadata>{baseline}</metadata><devices>")))
        .expect("a domain")
}

fn followed(vm: &VmDefinition, live: &VmDefinition) -> VmDefinition {
    vm.following(live, ChangeScope::Disks, |_| Some(1)).expect("followed").definition
}

#[test]
fn a_snapshot_lists_each_layer_with_its_format_and_kind() {
    let vm = snapshot(&domain(""), "first");
    let compact = crate::domain::parse(&vm.text).expect("XML").root().to_xml_compact();
    let below = r#"<backingStore type="block"><format type="raw"/><source dev="/dev/san/b"/></backingStore>"#;
    assert!(
        compact.contains(below) && compact.contains(r#"<driver type="qcow2" cache="none"/>"#),
        "{compact}"
    );
    let all: Vec<String> = vm.all_disks().into_iter().map(|disk| disk.source).collect();
    assert_eq!(all[2..], ["/pool/a.img", "/dev/san/b"]);
    assert!(vm.chain.unused.is_empty() && vm.clash(&domain(""), |_, _| false).is_some());
    let files = [(all[0].clone(), "/pool/copy".to_owned())];
    let copy = vm.cloned("copy", &files, IdentitySeed(1)).expect("a copy");
    assert_eq!((paths(&copy, "vda"), copy.chain), (vec!["/pool/copy".to_owned()], Chain::default()));
    assert_eq!(vm.flattened().expect("flat").backing_files().count(), 0);
}

#[test]
fn eight_snapshots_store_one_copy_of_an_unchanged_definition() {
    let full = (0..SNAPSHOTS_MAXIMUM).fold(domain(""), |vm, number| snapshot(&vm, &format!("s{number}")));
    assert_eq!(full.text.matches("<hafen:definition>").count(), 1);
    assert!(full.packed().len() < domain("").packed().len() + 1500, "{}", full.packed().len());
    assert_eq!(creating(&full, "more"), Err(ChainError::TooManySnapshots));
}

#[test]
fn what_would_break_a_snapshot_is_refused() {
    let vm = snapshot(&domain(""), "a");
    assert_eq!(creating(&vm, "a"), Err(ChainError::Exists("a".into())));
    assert!(matches!(creating(&vm, "<b>"), Err(ChainError::Name(_))));
    let removal = vm.edited(&DeviceEdit::RemoveDrive { target: "vdb".into() }, None);
    assert_eq!(removal, Err(EditError::Chain(ChainError::HasSnapshots("vdb".into()))));
    assert_eq!(domain("").succeeding(&vm), Err(ChainError::Outdated));
    assert_eq!(
        vm.flattened().and_then(|new| new.succeeding(&vm)),
        Err(ChainError::HasSnapshots("vda".into()))
    );
    assert_eq!(
        vm.without_chain().and_then(|new| new.succeeding(&vm)).expect("the same disks").chain,
        vm.chain
    );
    let busy = deleting(&vm, "a").begin_job("other", ChainJobKind::Restore, &[]);
    assert_eq!(busy, Err(ChainError::Busy(TASK.into())));
    let foreign = vm.begin_job(TASK, ChainJobKind::Restore, &["/pool/db.img".to_owned()]);
    assert!(matches!(foreign, Err(ChainError::File(_))), "a failed job would delete that file");
    let shared = domain("<disk><source file='/pool/c'/><target dev='vdc'/><shareable/></disk>");
    assert!(matches!(creating(&shared, "a"), Err(ChainError::Disk(..))));
}

#[test]
fn the_follower_leaves_a_job_alone_but_stores_its_pivot() {
    let plain = domain("");
    let begun = creating(&plain, "a").expect("a snapshot");
    assert_eq!(followed(&begun, &plain), begun, "the VM has not switched yet");
    assert_eq!(followed(&begun, &running(&plain, &begun)), begun);
    let vm = deleting(&snapshot(&plain, "a"), "a");
    let mirror =
        "<mirror type='file' job='active-commit' ready='yes'><source file='/pool/a.img'/></mirror></disk>";
    let merging =
        VmDefinition::parse(&running(&vm, &vm).text.replacen("</disk>", mirror, 1)).expect("a domain");
    assert_eq!(followed(&vm, &merging), vm, "a failover during the merge must start the VM");
    let merged = vm.with_merged(&seen(&vm), "vda").expect("merged");
    assert_eq!(followed(&vm, &running(&vm, &merged)), merged);
}

#[test]
fn a_merge_by_another_tool_is_stored_and_damages_the_snapshot() {
    let vm = snapshot(&snapshot(&domain(""), "a"), "b");
    let live = vm.with_layers("vda", &vm.layers("vda")[1..]).expect("merged");
    let new = followed(&vm, &running(&vm, &live));
    let states: Vec<_> = new.chain.snapshots.iter().map(|one| one.state).collect();
    assert_eq!(states, [SnapshotState::Complete, SnapshotState::Damaged]);
    assert_eq!((paths(&new, "vda"), guard(&vm, &new)), (paths(&live, "vda"), Ok(())));
    assert!(guard(&new, &vm).is_err());
    assert_eq!(deleting(&new, "b").merges("b").expect("merges").len(), 1);
}

#[test]
fn a_revert_brings_back_the_hardware_and_replaces_the_firmware_state() {
    let tpm = domain(
        "<tpm><backend type='emulator'/></tpm><disk device='cdrom'><source file='/a.iso'/><target dev='sda'/></disk>",
    );
    let state = crate::FirmwareState { tpm: Some("/pool/tpm".into()), ..Default::default() };
    let vm = tpm.with_firmware_state(&state).expect("a state");
    let saved = |path: &str| SavedFirmware { variables: None, tpm: Some(path.to_owned()) };
    let new = NewSnapshot {
        name: "a".into(),
        overlays: overlays(&vm),
        firmware: saved("/pool/saved"),
        ..Default::default()
    };
    let begun = vm.begin_job(TASK, ChainJobKind::Create { snapshot: "a".into() }, &[]).expect("a job");
    let done =
        begun.with_snapshot(TASK, &new).and_then(|vm| vm.with_snapshot_complete(TASK, false)?.end_job(TASK));
    let later = done.expect("a snapshot").resized(crate::Sizes { cpus: 4, ..vm.sizes }).expect("resized");
    let ejected =
        later.edited(&DeviceEdit::SetMedium { target: "sda".into(), source: None }, None).expect("ejected");
    let renamed = ejected.definition.with_name("shop").expect("renamed");
    let job = renamed.begin_job(TASK, ChainJobKind::Revert { snapshot: "a".into() }, &[]).expect("a job");
    let back = job.reverted(&seen(&job), &overlays(&job), &saved("/pool/copy")).expect("reverted");
    assert_eq!((back.name.as_str(), back.sizes.cpus, back.disks.len()), ("shop", 1, 2));
    assert_eq!(back.firmware_state.tpm.as_deref(), Some("/pool/copy"));
    assert!(back.chain.unused.contains(&"/pool/tpm".to_owned()) && back.uses("/pool/saved"));
}

#[test]
fn a_restore_in_place_cannot_be_undone_for_xl_either() {
    let old =
        VmDefinition::parse("name = 'web'\nmemory = 64\ndisk = [ '/pool/a.img,raw,xvda,rw' ]").expect("a VM");
    let job = old.begin_job(TASK, ChainJobKind::Restore, &[]).expect("a job");
    let restored = old.with_disk("xvda", &Layer::qcow2("/pool/new")).expect("a disk");
    let new = restored.replacing(&job, &seen(&job), true).and_then(|vm| vm.end_job(TASK)).expect("replaced");
    assert_eq!(
        (paths(&new, "xvda").concat(), new.chain.unused.concat()),
        ("/pool/new".into(), "/pool/a.img".into())
    );
    assert_eq!((guard(&old, &new), guard(&new, &old)), (Ok(()), Err(OldChain::Earlier("web".into()))));
}

#[test]
fn the_guard_follows_a_rename_and_remembers_a_removed_vm() {
    let (old, vm) = (domain(""), snapshot(&domain(""), "a"));
    let renamed = vm.with_name("shop").expect("renamed");
    assert_eq!((guard(&vm, &renamed), guard(&renamed, &old)), (Ok(()), Err(OldChain::Earlier("web".into()))));
    let forged = VmDefinition::parse(&vm.text.replace("file=\"/pool/a.img\"", "file=\"/pool/other\""))
        .expect("a domain");
    assert_eq!(guard(&vm, &forged), Err(OldChain::Changed("web".into())));
    let mut empty = Cib::new();
    chain_guard::enforce(&configured(&[&vm]), &mut empty).expect("a removal");
    assert_eq!(chain_guard::check(&empty, &configured(&[&old])), Err(OldChain::Removed("web".into())));
    assert_eq!(chain_guard::check(&empty, &configured(&[&vm])), Ok(()));
    let successor = old.after_removed(&empty).expect("a new VM");
    assert_eq!(chain_guard::check(&empty, &configured(&[&successor])), Ok(()));
}

/// A VM with the writes that each of its files holds.
struct Model {
    history: Vec<VmDefinition>,
    files: BTreeMap<String, BTreeSet<usize>>,
    acknowledged: BTreeSet<usize>,
    /// The acknowledged writes at each snapshot.
    saved: BTreeMap<String, BTreeSet<usize>>,
    /// The number of steps until the VM's host fails, and the VM starts from the stored definition.
    failure_in: u8,
}

impl Model {
    fn vm(&self) -> VmDefinition {
        self.history.last().expect("a definition").clone()
    }

    fn content(&self, layers: &[String]) -> BTreeSet<usize> {
        layers.iter().filter_map(|path| self.files.get(path)).flatten().copied().collect()
    }

    fn write(&mut self) {
        let number = self.history.len();
        self.acknowledged.insert(number);
        for disk in self.vm().disks {
            self.files.entry(disk.source).or_default().insert(number);
        }
    }

    /// Commits an edit, which a failover may precede, and runs the sweeper.
    fn commit(
        &mut self,
        edit: impl Fn(&VmDefinition) -> Result<VmDefinition, ChainError>,
    ) -> Result<(), ChainError> {
        self.failure_in = self.failure_in.wrapping_sub(1);
        if self.failure_in == 0 {
            self.history.push(self.vm().with_start_noted()?);
            self.write();
        }
        let new = edit(&self.vm())?;
        assert_eq!((guard(&self.vm(), &new), edit(&new).as_ref()), (Ok(()), Ok(&new)));
        self.files.retain(|path, _| !new.chain.unused.contains(path));
        self.history.push(new);
        Ok(())
    }

    fn copy(&mut self, from: &str, to: &str) {
        let content = self.content(&[from.to_owned()]);
        self.files.entry(to.to_owned()).or_default().extend(content);
    }

    fn run(&mut self, operation: u8, name: &str) -> Result<(), ChainError> {
        let (new, snapshot) = (overlays(&self.vm()), name.to_owned());
        let kind = match operation {
            0..=2 => ChainJobKind::Create { snapshot },
            3..=4 => ChainJobKind::Delete { snapshot },
            5 => ChainJobKind::Revert { snapshot },
            _ => ChainJobKind::Move { target: "vda".to_owned(), to: Layer::qcow2(&new["vda"]) },
        };
        self.commit(|vm| vm.begin_job(TASK, kind.clone(), &Vec::from_iter(new.values().cloned())))?;
        let job = seen(&self.vm());
        match kind {
            ChainJobKind::Create { snapshot } => {
                let new = NewSnapshot { name: snapshot, overlays: new, ..NewSnapshot::default() };
                self.commit(|vm| vm.with_snapshot(TASK, &new))?;
                self.saved.insert(new.name, self.acknowledged.clone());
                self.commit(|vm| vm.with_snapshot_complete(TASK, false))
            }
            ChainJobKind::Delete { .. } => self.vm().merges(name)?.iter().try_for_each(|merge| {
                self.copy(&merge.upper.path, &merge.lower.path);
                self.commit(|vm| vm.with_merged(&job, &merge.target))
            }),
            ChainJobKind::Revert { .. } => {
                self.commit(|vm| vm.reverted(&job, &new, &SavedFirmware::default()))?;
                self.acknowledged = self.saved[name].clone();
                Ok(())
            }
            _ => {
                self.copy(&paths(&self.vm(), "vda")[0], &new["vda"]);
                self.commit(|vm| vm.with_moved(&job))
            }
        }
    }

    fn check(&self) {
        let vm = self.vm();
        for target in ["vda", "vdb"] {
            let layers = paths(&vm, target);
            assert_eq!(self.content(&layers), self.acknowledged, "{}", vm.text);
            for one in vm.chain.snapshots.iter().filter(|one| one.state == SnapshotState::Complete) {
                let depth = layers.iter().position(|path| *path == one.layers[target]).expect("its layer");
                assert_eq!(self.content(&layers[depth..]), self.saved[&one.name], "{}", vm.text);
            }
        }
        assert!(self.files.keys().all(|path| vm.uses(path)), "a file is left behind: {}", vm.text);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn no_sequence_of_jobs_and_failovers_loses_a_write_or_allows_an_old_chain(
        jobs in prop::collection::vec((0..7_u8, 0..3_u8, 0..10_u8), 1..16),
    ) {
        let history = vec![domain("")];
        let mut model =
            Model { history, files: BTreeMap::new(), acknowledged: BTreeSet::new(), saved: BTreeMap::new(), failure_in: 0 };
        for (operation, name, failure_in) in jobs {
            model.write();
            model.failure_in = failure_in;
            let outcome = model.run(operation, &format!("s{name}"));
            assert!(!matches!(outcome, Err(ChainError::Invalid(_) | ChainError::File(_) | ChainError::NoJob)), "{outcome:?}");
            model.commit(|vm| vm.end_job(TASK)).expect("ended");
            model.check();
        }
        let last = model.vm();
        prop_assert!(model.history.iter().all(|old| *old == last || guard(&last, old).is_err()));
    }
}
