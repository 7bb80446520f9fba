//! Checks the disks of a definition that comes back from the past, by an undo or with a loaded configuration.
//!
//! The files do not come back with it, and the running VM does not change. The next failover would show that: the VM would lack a
//! disk that its guest has written, fail to start for a deleted one, or write one that another VM has now.

use std::collections::BTreeSet;

use hafen_api::Edit;
use hafen_cib::Cib;
use hafen_vm_config::DEFINITION;
use hafen_vm_config::chain_guard::{self, OldChain};
use hafen_vm_definition::{Disk, PathRole, Requirement, VmDefinition};

use super::{PreparedChange, all_stored, refuse};
use crate::problems::names;
use crate::{Cluster, Failure};

/// A VM whose disks or CDs differ between two configurations.
struct Redefined {
    id: String,
    /// `None` if it had no definition.
    old: Option<VmDefinition>,
    new: VmDefinition,
    /// The disks that it wrote, and no longer has.
    lost: Vec<String>,
    gained: Vec<String>,
}

fn only_in(one: &[Disk], other: &[Disk], is_meant: impl Fn(&Disk) -> bool) -> Vec<String> {
    let is_missing = |disk: &&Disk| is_meant(disk) && other.iter().all(|theirs| theirs.source != disk.source);
    one.iter().filter(is_missing).map(|disk| disk.source.clone()).collect()
}

fn redefined(before: &Cib, after: &Cib) -> Vec<Redefined> {
    let mut all = Vec::new();
    for resource in after.primitives() {
        let Some(packed) = resource.meta(DEFINITION) else { continue };
        let earlier = before.resource(resource.id()).and_then(|old| old.meta(DEFINITION));
        if earlier == Some(packed) {
            continue;
        }
        let Ok(new) = VmDefinition::unpack(packed) else { continue };
        let old = earlier.and_then(|packed| VmDefinition::unpack(packed).ok());
        let (then, now) = (old.as_ref().map(VmDefinition::all_disks).unwrap_or_default(), new.all_disks());
        let lost = only_in(&then, &now, |disk| disk.role == PathRole::Disk);
        let gained = only_in(&now, &then, Disk::is_local);
        if !lost.is_empty() || !gained.is_empty() {
            all.push(Redefined { id: resource.id().to_owned(), old, new, lost, gained });
        }
    }
    all
}

/// Refuses a change that the coordinator would refuse for an old chain of layers, before the user is asked to confirm it.
pub(crate) fn refuse_old_chains(before: &Cib, after: &Cib) -> Result<(), Failure> {
    chain_guard::check(before, after).or_else(|old| refuse(old_chain_text(&old)))
}

/// Words the refusal for an undo, a load and an edit alike.
fn old_chain_text(old: &OldChain) -> String {
    let cause = match old {
        OldChain::Earlier(vm) => format!(
            "this would take {vm} back to the disks that it had before a snapshot, a move or a restore, so it would lose its latest writes"
        ),
        OldChain::Changed(_) => old.to_string(),
        OldChain::Removed(_) => return format!("{old}. {}", old.hint()),
    };
    format!(
        "{cause}. Use `hafen vm snapshot revert` to go back to a snapshot, `hafen vm snapshot delete` to remove one, \
         or `hafen vm edit` to change the hardware"
    )
}

/// Returns a warning for each VM that keeps a definition, but with other disks. No host is asked.
pub(crate) fn disk_warnings(before: &Cib, after: &Cib) -> Vec<String> {
    let mut warnings = Vec::new();
    for Redefined { id, lost, gained, .. } in redefined(before, after).iter().filter(|vm| vm.old.is_some()) {
        if !lost.is_empty() {
            warnings.push(format!("after its next start or failover, {id} no longer has {}", names(lost)));
        }
        if !gained.is_empty() {
            warnings.push(format!("{id} needs {} for its next start or failover", names(gained)));
        }
    }
    warnings
}

/// Refuses a load that replaces a disk that a VM runs with. `survey` asks the hosts, and is called only if a disk is replaced.
fn refuse_swapped_disks(
    before: &Cib,
    after: &Cib,
    survey: impl FnOnce() -> Result<PreparedChange, Failure>,
) -> Result<(), Failure> {
    let mut swapped = redefined(before, after);
    swapped.retain(|vm| !vm.lost.is_empty() && !vm.gained.is_empty());
    if swapped.is_empty() {
        return Ok(());
    }
    let survey = survey()?;
    swapped.iter().try_for_each(|vm| survey.must_keep_written_disks(vm, "load"))
}

impl Redefined {
    /// Returns a lost disk that the running VM has. `live` is `None` if its host does not report its disks.
    fn lost_in_use(&self, live: Option<&VmDefinition>) -> Option<&String> {
        let disks = live.map(VmDefinition::all_disks);
        self.lost
            .iter()
            .find(|path| disks.as_ref().is_none_or(|all| all.iter().any(|disk| disk.source == **path)))
    }

    fn must_not_clash(&self, after: &Cib) -> Result<(), Failure> {
        for (other, theirs) in all_stored(after).filter(|(id, _)| *id != self.id) {
            if let Some(what) = self.new.clash(&theirs, |_, _| false) {
                return refuse(format!("after that undo, {} and {other} would both have {what}", self.id));
            }
        }
        Ok(())
    }
}

impl PreparedChange {
    fn must_keep_written_disks(&self, vm: &Redefined, change: &str) -> Result<(), Failure> {
        let id = &vm.id;
        if let Some(why) = self.hosts.silent.first().filter(|_| !vm.lost.is_empty()) {
            return Err(Failure::Silent(format!("every host must report the disks of {id}, but {why}")));
        }
        let running = self.hosts.running(&vm.new.name)?;
        match running.and_then(|(_, found)| vm.lost_in_use(found.live.as_ref())) {
            Some(path) => refuse(format!(
                "{id} runs with {path}, and after that {change} a failover would start it without. \
                 Use `hafen vm disk remove`, or stop {id} for the {change}"
            )),
            None => Ok(()),
        }
    }

    fn must_have_gained_disks(&mut self, vm: &Redefined, after: &Cib) -> Result<(), Failure> {
        if vm.gained.is_empty() {
            return Ok(());
        }
        let need = |path: &String| Requirement::Path(PathRole::File, path.clone());
        let needs: BTreeSet<Requirement> = vm.gained.iter().map(need).collect();
        let homes = self.homes_of(&vm.id, &vm.new.name)?;
        let fit = self.hosts.fit(&self.base, vm.new.hypervisor, &needs, &homes)?;
        if let Some(path) = vm.gained.iter().find(|path| !fit.offers.contains_key(&need(path))) {
            return refuse(format!(
                "after that undo, {} could not start, because {path} is missing on {}. An undo brings no file back",
                vm.id, fit.home
            ));
        }
        self.hosts.must_be_unique(after, &fit.home, &vm.new)
    }
}

impl Cluster {
    /// Describes what an undo has left as it was: the files of dropped disks, and the running VMs. `before` is the configuration
    /// before it.
    pub fn left_by_undo(&mut self, before: &Cib) -> Vec<String> {
        let Ok(after) = self.cib(false) else { return Vec::new() };
        let mut lines = Vec::new();
        for vm in redefined(before, &after) {
            lines.extend(vm.lost.iter().map(|path| format!("{path} is kept, with its data.")));
        }
        for resource in after.primitives() {
            let id = resource.id();
            let earlier = before.resource(id).and_then(|old| old.meta(DEFINITION));
            if earlier.is_some()
                && earlier != resource.meta(DEFINITION)
                && let Ok((defined, Some(running))) = self.both_definitions(id)
                && let Some(how) = defined.against(&running)
            {
                lines.push(format!(
                    "This applies from the next start of {id}, which may be a failover. Then it will {how}."
                ));
            }
        }
        lines
    }

    /// Refuses to load a configuration that replaces a disk that a VM runs with by another one.
    pub(crate) fn check_loaded_disks(&mut self, edits: &[Edit]) -> Result<(), Failure> {
        if !edits.iter().any(|edit| matches!(edit, Edit::ReplaceAll { .. })) || self.running().is_err() {
            return Ok(());
        }
        // The daemon reports why a configuration cannot be read or loaded.
        let Ok(before) = self.cib(false) else { return Ok(()) };
        let Ok(after) = hafen_api::edited(&before, edits) else { return Ok(()) };
        refuse_old_chains(&before, &after)?;
        refuse_swapped_disks(&before, &after, || self.prepare())
    }

    /// Refuses an undo after which a VM lacks a disk that it runs with, or has one that is gone or belongs to another VM. A deleted
    /// VM may come back without its files, which its owner may be about to restore.
    pub(crate) fn check_undone_disks(&mut self, before: &Cib, after: &Cib) -> Result<(), Failure> {
        refuse_old_chains(before, after)?;
        let (kept, returned): (Vec<_>, Vec<_>) =
            redefined(before, after).into_iter().partition(|vm| vm.old.is_some());
        returned.iter().try_for_each(|vm| vm.must_not_clash(after))?;
        if kept.is_empty() {
            return Ok(());
        }
        let mut survey = self.prepare()?;
        for vm in &kept {
            survey.must_keep_written_disks(vm, "undo")?;
            survey.must_have_gained_disks(vm, after)?;
        }
        Ok(())
    }
}

#[cfg(test)]
pub(super) mod tests {
    use std::os::unix::net::UnixStream;
    use std::time::Duration;

    use hafen_rpc::frame::{self, HANDSHAKE_BYTES_MAXIMUM};
    use hafen_rpc::{Response, Welcome};

    use super::*;
    use crate::hypervisor::{HypervisorFacts, ReportedVm, Session};
    use crate::vms::hosts::{Host, Hosts};

    #[test]
    fn the_refusal_of_an_old_chain_names_the_snapshot_commands() {
        for old in [OldChain::Earlier("web".into()), OldChain::Changed("web".into())] {
            let text = old_chain_text(&old);
            assert!(
                ["web", "snapshot revert", "snapshot delete"].iter().all(|part| text.contains(part)),
                "{text}"
            );
            assert!(!text.contains("meta attribute"), "{text}");
        }
    }

    fn domain(name: &str, disks: &[&str]) -> VmDefinition {
        let disk = |(letter, path): (char, &&str)| {
            let device = if path.ends_with(".iso") { "cdrom" } else { "disk" };
            format!("<disk device='{device}'><source file='{path}'/><target dev='sd{letter}'/></disk>")
        };
        let devices: String = ('a'..).zip(disks).map(disk).collect();
        let xml = format!(
            "<domain type='kvm'><name>{name}</name><memory>65536</memory><devices>{devices}</devices></domain>"
        );
        VmDefinition::parse(&xml).expect("a domain")
    }

    fn with(vms: &[VmDefinition]) -> Cib {
        let mut cib = Cib::new();
        for vm in vms {
            vm.add_to(&mut cib, &[(DEFINITION, vm.packed().as_str())]);
        }
        cib
    }

    #[test]
    fn only_a_written_disk_that_the_vm_runs_with_is_lost() {
        let (old, new) = (domain("web", &["/a", "/b", "/c.iso"]), domain("web", &["/a", "/d"]));
        let (before, after) = (with(std::slice::from_ref(&old)), with(std::slice::from_ref(&new)));
        let found = redefined(&before, &after);
        assert_eq!([found[0].lost.concat(), found[0].gained.concat()], ["/b", "/d"]);
        let in_use = [Some(&old), None, Some(&new)].map(|live| found[0].lost_in_use(live).is_some());
        assert_eq!(in_use, [true, true, false]);
        let warnings = disk_warnings(&before, &after);
        assert!(warnings[0].contains("no longer has /b") && warnings[1].contains("needs /d"), "{warnings:?}");
        assert!(disk_warnings(&before, &before).is_empty() && disk_warnings(&Cib::new(), &after).is_empty());
    }

    /// Returns one host, which runs this VM.
    pub(in crate::vms) fn hosts_with(running: Option<&VmDefinition>) -> Hosts {
        let (near, mut far) = UnixStream::pair().expect("a pair");
        let welcome: Response<Welcome> = Ok(Welcome::default());
        frame::write(&mut far, &welcome, HANDSHAKE_BYTES_MAXIMUM).expect("written");
        let session = Session::welcomed(near, "host1", Duration::from_secs(600)).expect("a session");
        let guests = Vec::from_iter(running.map(|vm| ReportedVm {
            name: vm.name.clone(),
            is_running: true,
            live: Some(vm.clone()),
            ..ReportedVm::default()
        }));
        Hosts { all: vec![Host { session, facts: HypervisorFacts::default(), guests }], ..Hosts::default() }
    }

    #[test]
    fn a_load_does_not_swap_a_disk_that_a_vm_runs_with() {
        let (old, new) = (domain("web", &["/a", "/b"]), domain("web", &["/a", "/c"]));
        let before = with(std::slice::from_ref(&old));
        let load = |vm: &VmDefinition, hosts: Hosts| {
            let survey = || Ok(PreparedChange::unchanged(before.clone(), hosts));
            refuse_swapped_disks(&before, &with(std::slice::from_ref(vm)), survey)
        };
        let refused = load(&new, hosts_with(Some(&old))).expect_err("it runs with /b").to_string();
        assert!(refused.contains("web runs with /b") && refused.contains("for the load"), "{refused}");
        assert!(load(&new, hosts_with(None)).is_ok(), "it is off");
        assert!(load(&new, hosts_with(Some(&new))).is_ok(), "it runs with the loaded disks");
        let silent = || Hosts { silent: vec!["host1 does not answer".to_owned()], ..Hosts::default() };
        assert!(matches!(load(&new, silent()), Err(Failure::Silent(_))));
        assert!(load(&domain("web", &["/a", "/b", "/c"]), silent()).is_ok(), "no disk is replaced");
    }

    #[test]
    fn a_deleted_vm_does_not_come_back_with_the_disk_of_another() {
        let (db, before) = (domain("db", &["/a"]), with(&[domain("db", &["/a"])]));
        let undo = |disk: &str| {
            let after = with(&[db.clone(), domain("web", &[disk])]);
            Cluster::of_draft(before.clone()).check_undone_disks(&before, &after)
        };
        assert!(undo("/a").is_err_and(|why| why.to_string().contains("both have the disk /a")));
        assert!(undo("/b").is_ok());
    }
}
