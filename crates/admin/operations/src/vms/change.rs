//! Reads and changes a VM's definition. No change restarts the VM.

use hafen_analysis::GUESTS_DIFFER;
use hafen_api::ChangeRecord;
use hafen_cib::Cib;
use hafen_fix::Objection;
use hafen_vm_config::format_mib;
use hafen_vm_definition::{Hypervisor, Sizes, UpdatedDefinition, VmDefinition};

use super::create::sizes_in_words;
use super::host_fit::Fit;
use super::resource::Ban;
use super::storage::{leave, named_by, needed_by, old_storage};
use super::{PreparedChange, refuse, stored};
use crate::history::state_before;
use crate::hypervisor::{
    AcceptChanges, Balloon, CompareDefinitions, CompleteDefinition, GetDiskSize, GetLiveDefinition, GrowDisk,
    HostAction, ListBusyDomains, ReleaseUnusedVolumes, Session, SetBaseline,
};
use crate::problems::names;
use crate::{Cluster, Failure, TransientChange};

/// The node attribute that lists a host's domains that temporarily cannot migrate. When it changes, all VMs are checked again.
pub const GUESTS_BUSY: &str = "#guests-busy";
/// Limit of characters that describe how one VM differs from its definition.
const DIFFERENCE_LETTERS_MAXIMUM: usize = 400;

/// Returns the lines of [`GUESTS_DIFFER`] about one VM. Its differences wait for the next start if accepting changes nothing.
fn difference_lines(session: &mut Session, vm: &str, defined: &VmDefinition, how: &str) -> String {
    let short: String =
        how.chars().filter(|sign| !sign.is_control()).take(DIFFERENCE_LETTERS_MAXIMUM).collect();
    match session.ask(&GetLiveDefinition { vm: defined.clone() }) {
        Ok(accepted) if accepted.against(defined).is_none() => format!("{vm} {short}\n{vm}"),
        _ => format!("{vm} {short}"),
    }
}

/// New sizes. `None` keeps the current value.
#[derive(Debug, Clone, Copy, Default)]
pub struct Resize {
    pub memory_mib: Option<u64>,
    /// The limit up to which memory can grow while the VM runs.
    pub max_memory_mib: Option<u64>,
    pub cpus: Option<u64>,
}

impl PreparedChange {
    /// Has the hypervisor validate a definition, and fill in the values that must stay the same at each start: MAC and PCI
    /// addresses, and the machine type.
    pub(super) fn complete(
        &mut self,
        host: &str,
        mut guest: VmDefinition,
        is_strict: bool,
    ) -> Result<VmDefinition, Failure> {
        if let Some(uuid) = guest.uuid.as_ref().filter(|_| guest.hypervisor != Hypervisor::Xl) {
            guest.text = guest.renamed(&guest.name, uuid).map_err(Failure::Machine)?;
        }
        self.hosts.ask(host, &CompleteDefinition { vm: guest, is_strict })
    }

    /// Returns the hosts that a stopped VM is not banned from for unmet needs: among `holders`, or among all hosts if that is
    /// empty.
    pub(super) fn homes(&self, id: &str, holders: &[String]) -> Vec<String> {
        let all = self
            .hosts
            .all
            .iter()
            .map(|host| host.name().to_owned())
            .filter(|host| holders.is_empty() || holders.contains(host));
        all.filter(|host| {
            [Ban::Unfit, Ban::Lacking]
                .iter()
                .all(|ban| self.base.document().by_id(&ban.id(id, host)).is_none())
        })
        .collect()
    }

    /// Stores a new definition, and returns its completed form.
    pub(super) fn redefine(
        &mut self,
        vm: &str,
        mut new: VmDefinition,
        is_strict: bool,
        restrict: bool,
    ) -> Result<VmDefinition, Failure> {
        let old = stored(&self.base, vm)?;
        new.uuid = new.uuid.or(old.uuid.clone());
        if (&new.name, new.hypervisor) != (&old.name, old.hypervisor)
            || old.uuid.is_some() && new.uuid != old.uuid
        {
            return refuse(
                "the name, the UUID and the hypervisor of a VM cannot change. `hafen vm clone` makes a new VM",
            );
        }
        let new = new.succeeding(&old)?;
        let running = self.hosts.running(&old.name)?;
        let homes = running.as_ref().map_or_else(|| self.homes(vm, &[]), |(host, _)| vec![host.clone()]);
        let fit = self.hosts.fit(&self.base, new.hypervisor, &new.needs, &homes)?;
        let new = self.complete(&fit.home, new, is_strict)?;
        self.judge(vm, &new, &fit, restrict)?;
        self.lines.push(format!("Change the definition of {vm}. It has {}.", sizes_in_words(&new)));
        let variables = new.nvram.as_ref().filter(|_| new.nvram != old.nvram);
        self.lines.extend(
            variables.map(|path| {
                format!("  Its UEFI variables will be {path}. If that is missing, they are reset.")
            }),
        );
        self.lines.extend(super::firmware::dropped_state(&old, &new));
        let is_running = running.is_some();
        let pending = running.and_then(|(_, found)| new.against(&found.live?));
        self.lines.extend(pending.map(|how| format!("  At its next start it will {how}.")));
        self.store(vm, new.clone(), &fit);
        self.leave_storage(vm, (&old, &new), &fit, is_running);
        Ok(new)
    }

    /// Removes a VM's dependencies on storage that its new definition does not need. The old files are not opened, since their
    /// server may be gone. A running VM still uses them, so the periodic check removes its dependencies later.
    pub(super) fn leave_storage(
        &mut self,
        vm: &str,
        (old, new): (&VmDefinition, &VmDefinition),
        fit: &Fit,
        is_running: bool,
    ) {
        let mut before = old_storage(&self.base, vm);
        before.extend(named_by(&self.base, old).into_iter().map(str::to_owned));
        let is_deferred = is_running || fit.partly_checked.contains(&fit.home);
        let needed = needed_by(&self.base, new, fit);
        let freed = leave(&mut self.work, vm, before.difference(&needed), |_| is_deferred);
        let kept = old_storage(&self.work, vm);
        self.lines.extend(kept.iter().map(|id| format!("  It depends on {id} as long as it may use that.")));
        self.lines.extend(freed.iter().map(|id| format!("  It no longer depends on {id}.")));
    }
}

impl PreparedChange {
    /// The host that can enlarge a disk, and the disk's size in MiB.
    fn disk_size(&mut self, vm: &str, guest: &VmDefinition, disk: &str) -> Result<(String, u64), Failure> {
        self.hosts.must_be_complete()?;
        let host = match self.hosts.running(&guest.name)? {
            Some((host, _)) => host,
            None => self.hosts.fit(&self.base, guest.hypervisor, &guest.needs, &self.homes(vm, &[]))?.home,
        };
        let mib = self.hosts.ask(&host, &GetDiskSize { vm: guest.clone(), target: disk.to_owned() })?;
        Ok((host, mib))
    }
}

impl Cluster {
    /// Returns the stored definition that a VM starts from.
    pub fn definition(&mut self, vm: &str) -> Result<VmDefinition, Failure> {
        stored(&self.cib(false)?, vm)
    }

    /// Returns the recorded changes of a definition, newest first, each with the text before and after.
    pub fn definition_history(&mut self, vm: &str) -> Result<Vec<(ChangeRecord, String, String)>, Failure> {
        self.definition(vm)?;
        self.history_of(|cib| stored(cib, vm).unwrap_or_default().text)
    }

    /// Like [`Self::definition_history`], for any text derived from the configuration.
    pub fn history_of(
        &mut self,
        text: impl Fn(&Cib) -> String,
    ) -> Result<Vec<(ChangeRecord, String, String)>, Failure> {
        let (records, mut cib) = self.records()?;
        let (mut after, mut found) = (text(&cib), Vec::new());
        for record in records {
            let Some(earlier) = state_before(cib, &record) else { break };
            let before = text(&earlier);
            if before != after {
                found.push((record, before.clone(), after));
            }
            (cib, after) = (earlier, before);
        }
        Ok(found)
    }

    /// The size of a VM's disk, in MiB.
    pub fn disk_size(&mut self, vm: &str, disk: &str) -> Result<u64, Failure> {
        let mut change = self.prepare()?;
        let guest = stored(&change.base, vm)?;
        Ok(change.disk_size(vm, &guest, disk)?.1)
    }

    /// Prepares to enlarge a disk, named as in the definition. A VM's only disk needs no name.
    pub fn prepare_growth(
        &mut self,
        vm: &str,
        disk: Option<&str>,
        mib: u64,
    ) -> Result<PreparedChange, Failure> {
        let mut change = self.prepare()?;
        let guest = stored(&change.base, vm)?;
        let all: Vec<&String> =
            guest.disks.iter().filter(|one| one.is_exclusive()).map(|one| &one.target).collect();
        let target =
            match all.iter().filter(|one| disk.is_none_or(|disk| **one == disk)).collect::<Vec<_>>()[..] {
                [one] => (*one).clone(),
                _ if all.is_empty() => return refuse(format!("{vm} has no disk of its own")),
                _ => {
                    let problem = format!("{vm} has the disks {}. Name one", names(&all));
                    return refuse(Objection::new(&problem, &format!(", as in --disk {}=30G", all[0]), ""));
                }
            };
        let (_, now) = change.disk_size(vm, &guest, &target)?;
        if mib < now {
            return refuse(format!("{target} of {vm} has {}, and a disk cannot shrink", format_mib(now)));
        }
        if mib > now {
            // The layer of a snapshot would be too small for the merge.
            guest.chain.must_not_hold(&target)?;
            change.lines.push(format!(
                "Enlarge {target} of {vm} from {} to {}. That cannot be undone.",
                format_mib(now),
                format_mib(mib)
            ));
            change
                .lines
                .push("  Its partitions and file systems are enlarged from within the guest.".to_owned());
            change.growth = Some((vm.to_owned(), target, mib));
        }
        Ok(change)
    }

    /// Enlarges a disk on the host that has the VM now. A repeat still notifies the hypervisor of the new size.
    pub(super) fn grow_disk(&mut self, vm: &str, disk: &str, mib: u64) -> Result<(), Failure> {
        let mut change = self.prepare()?;
        let guest = stored(&change.base, vm)?;
        let (host, now) = change.disk_size(vm, &guest, disk)?;
        change.hosts.ask(&host, &GrowDisk { vm: guest, target: disk.to_owned(), mib: mib.max(now) })
    }

    /// Prepares to replace a definition. Fails if the stored one differs from `old`, which the edit is based on.
    pub fn prepare_edit(
        &mut self,
        vm: &str,
        old: &VmDefinition,
        new: VmDefinition,
        restrict: bool,
    ) -> Result<PreparedChange, Failure> {
        let mut change = self.prepare()?;
        if stored(&change.base, vm)? != *old {
            return Err(Failure::Outdated);
        }
        change.redefine(vm, new, true, restrict)?;
        self.foresee(change)
    }

    /// Prepares a resize. Memory changes immediately, up to the maximum that the VM was started with.
    pub fn prepare_resize(
        &mut self,
        vm: &str,
        spec: Resize,
        restrict: bool,
    ) -> Result<PreparedChange, Failure> {
        let mut change = self.prepare()?;
        let old = stored(&change.base, vm)?;
        let sizes = Sizes {
            memory_mib: spec.memory_mib.unwrap_or(old.sizes.memory_mib),
            max_memory_mib: spec.max_memory_mib.unwrap_or(old.sizes.max_memory_mib),
            cpus: spec.cpus.unwrap_or(old.sizes.cpus),
        };
        let new = change.redefine(vm, old.resized(sizes)?, false, restrict)?;
        if new.sizes != sizes {
            let problem = format!("{vm} cannot have that size. Without a balloon device, give ");
            let step =
                |field| format!("{field} the same value. NUMA cells are changed with `hafen vm edit {vm}`");
            return refuse(Objection::new(&problem, &step("--max-memory"), &step("Maximum memory")));
        }
        if let Some((host, found)) = change.hosts.running(&old.name)?.filter(|_| spec.memory_mib.is_some()) {
            let fits = sizes.memory_mib <= found.live.unwrap_or(old).sizes.max_memory_mib;
            change.lines.push(format!(
                "  Its memory changes {}.",
                if fits { "now, if it has a balloon driver" } else { "at its next start" }
            ));
            change.afterwards.extend(fits.then(|| {
                (
                    host,
                    HostAction::Balloon(Balloon { vm: new }),
                    format!("the memory of {vm} changes only at its next start"),
                )
            }));
        }
        self.foresee(change)
    }

    /// Prepares to copy the hardware of a running VM into its definition.
    pub fn prepare_accept(&mut self, vm: &str, restrict: bool) -> Result<PreparedChange, Failure> {
        let mut change = self.prepare()?;
        let old = stored(&change.base, vm)?;
        let Some((host, _)) = change.hosts.running(&old.name)? else {
            change.hosts.must_be_complete()?;
            return refuse(format!("{vm} is not running"));
        };
        let live = if old.hypervisor != Hypervisor::Xl && change.hosts.is_current(&host) {
            let UpdatedDefinition { definition, baseline } =
                change.hosts.ask(&host, &AcceptChanges { vm: old.clone() })?;
            let meaning = format!("the next `hafen vm accept {vm}` takes these changes again");
            change.afterwards.push((
                host,
                HostAction::SetBaseline(SetBaseline { vm: old.clone(), baseline }),
                meaning,
            ));
            definition
        } else {
            change.hosts.ask(&host, &GetLiveDefinition { vm: old.clone() })?
        };
        // After a migration, an xl domain's host cannot distinguish a disk that an edit has removed from an attached one.
        if old.hypervisor == Hypervisor::Xl && live.disks != old.disks {
            let history = self.definition_history(vm)?;
            let earlier: Vec<_> =
                history.iter().filter_map(|(_, before, _)| VmDefinition::parse(before).ok()).collect();
            old.must_not_regain_xl_disks(&live, &earlier).map_err(Failure::Machine)?;
        }
        let how = change.redefine(vm, live, false, restrict)?.against(&old);
        change.lines.extend(how.map(|how| format!("  The definition will {how}.")));
        self.foresee(change)
    }

    /// Reports at once how one VM on a host differs from its definition.
    pub(super) fn report_difference(
        &mut self,
        host: &str,
        vm: &str,
        defined: &VmDefinition,
    ) -> Result<(), Failure> {
        let mut session = Session::open(self.running()?, host)?;
        let found: Vec<Option<String>> = session.ask(&CompareDefinitions { vms: vec![defined.clone()] })?;
        let own = found.iter().flatten().next().map(|how| difference_lines(&mut session, vm, defined, how));
        let hosts = self.running()?.status()?.hosts;
        let before =
            hosts.iter().find(|one| one.name == host).and_then(|one| one.attributes.get(GUESTS_DIFFER));
        let before = before.map_or("", String::as_str);
        let others = before.lines().filter(|line| line.split(' ').next() != Some(vm)).map(str::to_owned);
        let text = others.chain(own).collect::<Vec<_>>().join("\n");
        if text != before {
            let value = Some(text.as_str()).filter(|text| !text.is_empty());
            self.set_transient(&TransientChange {
                host: Some(host),
                name: GUESTS_DIFFER,
                value,
                ..TransientChange::default()
            })?;
        }
        Ok(())
    }

    /// Reports to the cluster how the VMs on a host differ from their packed definitions, and which temporarily cannot migrate.
    /// `reported` holds the current values of those two attributes. Then releases the volumes that those VMs no longer have.
    pub fn report_differences(
        &mut self,
        host: &str,
        running: &[(String, String)],
        reported: &[String; 2],
    ) -> Result<(), Failure> {
        let (ids, guests): (Vec<_>, Vec<_>) =
            running.iter().filter_map(|(id, packed)| Some((id, VmDefinition::unpack(packed).ok()?))).unzip();
        let mut session = Session::open(self.running()?, host)?;
        let found: Vec<Option<String>> = session.ask(&CompareDefinitions { vms: guests.clone() })?;
        for ((id, guest), how) in ids.iter().zip(&guests).zip(&found) {
            if guest.hypervisor == Hypervisor::Xl && how.is_some() {
                // xl has no events. If this fails, the difference stays reported, and the next comparison tries again.
                let _ = self.follow(&mut session, id);
            }
        }
        let busy: Vec<String> = session.ask(&ListBusyDomains {})?;
        let text = ids
            .iter()
            .zip(&guests)
            .zip(found)
            .filter_map(|((id, guest), how)| Some(difference_lines(&mut session, id, guest, &how?)))
            .collect::<Vec<_>>()
            .join("\n");
        for ((name, value), before) in
            [(GUESTS_DIFFER, text), (GUESTS_BUSY, busy.join(" "))].iter().zip(reported)
        {
            if value != before {
                self.set_transient(&TransientChange {
                    name,
                    value: Some(value.as_str()).filter(|text| !text.is_empty()),
                    ..TransientChange::default()
                })?;
            }
        }
        session.ask(&ReleaseUnusedVolumes { vms: running.to_vec() })
    }
}
