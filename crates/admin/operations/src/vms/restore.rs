//! Restores a VM from a backup. Its disks are always written to new files or volumes, and verified before anything uses them.

mod configuration;
mod in_place;
mod other_cluster;
mod series;
mod settings;
mod test;

use std::collections::BTreeSet;

use hafen_cib::Cib;
use hafen_fix::Objection;
use hafen_vm_definition::{
    CloudInit, DiskFormat, FIRMWARE_STATE_MIB, Hypervisor, PathRole, Requirement, RestorePlan, StateKind,
    VmDefinition,
};
use serde::{Deserialize, Serialize};

use self::other_cluster::OtherCluster;
use self::settings::SavedSettings;
use super::disks::named_files;
use super::firmware::blank;
use super::planned_disks::folder_of;
use super::{PreparedChange, Storage, all_stored, refuse};
use crate::backups::named_target;
use crate::cluster::now;
use crate::hypervisor::{
    Consistency, Content, DiskPath, IdentifyDisk, ListedBackup, Manifest, NewFile, ReadManifest,
    RestoreSource, TPM_ITEM, UEFI_ITEM, identities,
};
use crate::pools::{pool_of_volume, pools};
use crate::problems::names;
use crate::{Cluster, Failure, images};

pub use configuration::ConfigurationPart;
pub use in_place::RestoreInPlace;
pub use series::{MissingVms, RestoreInSeries};
pub(crate) use settings::settings_file;
pub use test::{TestReport, TestRestore};

/// Limit of the numbers that are tried for the name of a new disk.
const NAMES_MAXIMUM: usize = 100;

/// The spec of a restore.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct RestoreSpec {
    /// The VM's name in the backup.
    pub vm: String,
    /// By default the only target.
    pub target: Option<String>,
    /// The backup's id, or the beginning of it. By default the newest backup.
    pub backup: Option<String>,
    /// The name of the new VM, or the present name of the VM that is replaced.
    pub name: Option<String>,
    pub is_in_place: bool,
    /// Whether a restore in place deletes the disks that it replaces.
    pub deletes_replaced: bool,
    /// By default each disk returns to its pool or folder, if this cluster has that.
    pub storage: Storage,
    /// Pairs of an old and a new pool or folder.
    pub pools: Vec<(String, String)>,
    /// Pairs of an old and a new bridge or network.
    pub bridges: Vec<(String, String)>,
    pub starts: bool,
    /// Whether the VM keeps the files and devices of the host that its backup names.
    pub is_trusted: bool,
    /// Whether the restore fails, instead of making a copy, if another VM has the backup's UUID or one of its MAC addresses.
    pub refuses_copy: bool,
    /// The name of another cluster that has had the VM, which the user has typed to confirm that it is gone.
    pub gone_cluster: Option<String>,
    /// When the user has asked for a restore that is planned later, in seconds since the Unix epoch.
    pub requested_s: Option<u64>,
}

/// The task that applies a prepared restore.
pub(super) enum RestoreTask {
    NewVm { tags: BTreeSet<String>, last_backup: Option<(String, u64)> },
    InPlace(Box<RestoreInPlace>),
}

struct FoundBackup {
    target: String,
    id: String,
    listed: ListedBackup,
    manifest: Manifest,
}

impl FoundBackup {
    fn find(
        cluster: &mut Cluster,
        name: &str,
        target: Option<&str>,
        id: Option<&str>,
    ) -> Result<Self, Failure> {
        let (target, backup, manifest) = cluster.find_backup(target, name, id)?;
        Ok(Self { target: target.name, id: backup.id.clone(), listed: backup, manifest })
    }

    fn other_cluster(&self, cluster: &mut Cluster) -> Result<Option<OtherCluster>, Failure> {
        let target = named_target(&cluster.cib(false)?, Some(self.target.as_str()))?;
        let mark = target.mark(&cluster.running()?.brief_status()?.cluster);
        Ok(OtherCluster::of(&self.listed, &cluster.list_backups(&target, None)?, &mark))
    }

    /// Has a VM that returns to its own cluster, with its name and UUID, count this backup as its last one.
    fn count_as_last(&self, cluster: &mut Cluster, change: &mut PreparedChange) -> Result<(), Failure> {
        let target = named_target(&change.base, Some(self.target.as_str()))?;
        let is_own = self.listed.owner == target.mark(&cluster.running()?.brief_status()?.cluster);
        let is_same = change.guests.first().is_some_and(|(id, vm)| {
            *id == self.listed.name
                && vm.uuid.as_deref().unwrap_or_default().eq_ignore_ascii_case(&self.listed.uuid)
        });
        if let Some(RestoreTask::NewVm { last_backup, .. }) = &mut change.restore {
            *last_backup = (is_own && is_same).then_some((target.name, self.listed.time_s));
        }
        Ok(())
    }

    fn definition(&self) -> Result<VmDefinition, Failure> {
        let parsed = VmDefinition::parse(&self.manifest.definition).map_err(|why| {
            Failure::Machine(format!("the backup {} has no valid definition of a VM ({why})", self.id))
        });
        Ok(parsed?.flattened()?)
    }

    /// Returns the new file for an item, if the backup has it.
    fn file(&self, item: &str, path: &str, format: DiskFormat) -> Option<NewFile> {
        let mib = self.manifest.items.iter().find(|one| one.name == item)?.bytes.div_ceil(1 << 20);
        let source =
            RestoreSource { target: self.target.clone(), backup: self.id.clone(), item: item.to_owned() };
        let content = Content::Restored { source, format };
        Some(NewFile { path: path.to_owned(), mib, content, ..NewFile::default() })
    }

    fn time(&self) -> String {
        crate::backups::utc(self.manifest.time_s)
    }

    fn describe(&self) -> String {
        let time = self.time();
        let state = match self.manifest.consistency {
            Consistency::Stopped => "The VM was off",
            Consistency::Frozen => "Its file systems were frozen",
            Consistency::Crash => "Its file systems are as after a power cut",
        };
        format!(
            "Use the backup {} of {} in {}, from {time}. {state}.",
            self.id, self.manifest.name, self.target
        )
    }
}

/// The purpose of a restored definition.
#[derive(Clone, Copy)]
enum Purpose<'a> {
    NewVm,
    Replacing(&'a VmDefinition),
    Test,
}

/// Returns the cluster's CD images, and the files that the original of a backup reads while it exists.
fn readable_files(cib: &Cib, saved: &VmDefinition) -> BTreeSet<String> {
    let originals = all_stored(cib)
        .filter(|(_, vm)| vm.uuid == saved.uuid && (vm.uuid.is_some() || vm.name == saved.name));
    let read = originals.flat_map(|(_, vm)| vm.needs).filter_map(|need| match need {
        Requirement::Path(PathRole::File | PathRole::Iso, path) => Some(path),
        _ => None,
    });
    read.chain(images::all(cib).into_iter().map(|image| image.path)).collect()
}

impl PreparedChange {
    /// Returns the path of the new file for a disk that was at `old`. A folder from a backup is used only if the cluster has VMs
    /// there, since it may be any folder of a host.
    fn restored_path(&mut self, spec: &RestoreSpec, old: &str, file: &str) -> Result<String, Failure> {
        let (all, folder) = (pools(&self.base), folder_of(old));
        let last = folder.rsplit('/').next().unwrap_or_default();
        let own = all.iter().find(|(_, pool)| pool.folder() == folder).map(|(name, _)| name.as_str());
        let mapped = spec
            .pools
            .iter()
            .find(|(from, _)| [Some(folder), Some(last), own].contains(&Some(from.as_str())));
        let is_chosen = spec.storage.pool.is_some() || spec.storage.folder.is_some();
        let is_in_use = !folder.starts_with("/dev")
            && all_stored(&self.base).flat_map(|(_, vm)| vm.disks).any(|disk| {
                disk.is_exclusive() && disk.source.starts_with('/') && folder_of(&disk.source) == folder
            });
        let same = own.or(Some(last).filter(|name| !is_in_use && all.contains_key(*name)));
        let path = match (mapped, same) {
            (Some((_, to)), _) if to.starts_with('/') => format!("{}/{file}", to.trim_end_matches('/')),
            (Some((_, pool)), _) => self.path_in_pool(pool, file)?,
            (None, Some(pool)) if !is_chosen => self.path_in_pool(pool, file)?,
            _ => self.new_path(&spec.storage, is_in_use.then_some(folder), file)?,
        };
        self.free_path(&path)
    }

    /// Adds a number to a path that is taken, as by the disks that an earlier restore or a deletion has kept.
    fn free_path(&mut self, path: &str) -> Result<String, Failure> {
        let mut named = named_files(&self.base);
        named.extend(all_stored(&self.base).flat_map(|(_, vm)| vm.spare_files()));
        let suffix = [".img", ".qcow2"].into_iter().find(|suffix| path.ends_with(suffix)).unwrap_or_default();
        let numbered = (2..=NAMES_MAXIMUM)
            .map(|number| format!("{}-{number}{suffix}", &path[..path.len() - suffix.len()]));
        let is_volume = pool_of_volume(&self.base, path).is_some();
        let mut candidates =
            std::iter::once(path.to_owned()).chain(numbered).filter(|one| !named.contains(one));
        let free = candidates.find(|path| {
            let call = IdentifyDisk { disk: DiskPath { path: path.clone(), is_volume } };
            let mut able = self.hosts.all.iter_mut().filter(|host| !host.facts.hypervisors.is_empty());
            !able.any(|host| matches!(host.session.ask(&call), Ok(Some(_))))
        });
        free.ok_or_else(|| {
            Failure::Machine(format!("{path} and {NAMES_MAXIMUM} files like it exist. Delete some"))
        })
    }

    /// Plans the files of the UEFI variables and the TPM state, beside the disk that was at `beside`.
    fn plan_restored_firmware(
        &mut self,
        (found, saved): (&FoundBackup, &VmDefinition),
        (spec, name, beside): (&RestoreSpec, &str, &str),
        plan: &mut RestorePlan,
    ) -> Result<Vec<NewFile>, Failure> {
        let (state, mut files) = (&saved.firmware_state, Vec::new());
        let has_nvram = saved.nvram.is_some() && saved.hypervisor == Hypervisor::Kvm;
        plan.firmware.finds_loaders = state.finds_loaders;
        for (item, what, is_kept, is_in_libvirt) in [
            (UEFI_ITEM, "UEFI variables", state.variables.is_some(), has_nvram),
            (TPM_ITEM, "TPM state", state.tpm.is_some(), saved.lacks_place_for(StateKind::Tpm)),
        ] {
            let is_saved = found.manifest.items.iter().any(|one| one.name == item);
            // What libvirt keeps for the replaced VM is better than nothing.
            let stays = plan.replaced.as_ref().is_some_and(|vm| match item {
                UEFI_ITEM => vm.nvram == saved.nvram,
                _ => vm.lacks_place_for(StateKind::Tpm),
            });
            if !is_kept && (!is_in_libvirt || stays && !is_saved) {
                continue;
            }
            let path = self.restored_path(spec, beside, &format!("{name}-{item}.img"))?;
            let file = found.file(item, &path, DiskFormat::Raw).unwrap_or_else(|| blank(&path));
            files.push(NewFile { mib: file.mib.max(FIRMWARE_STATE_MIB), ..file });
            self.lines.extend(
                (!is_saved).then(|| format!("Warning: the backup has no {what}, so {name} starts without.")),
            );
            if item == UEFI_ITEM {
                plan.firmware.finds_loaders |= !is_saved;
                plan.firmware.variables = Some(path);
            } else {
                plan.firmware.tpm = Some(path);
            }
        }
        Ok(files)
    }

    /// Returns the backup's definition with new files, whose names begin with `name`. It still has the identity of the original.
    fn plan_restore(
        &mut self,
        found: &FoundBackup,
        spec: &RestoreSpec,
        name: &str,
        purpose: Purpose<'_>,
    ) -> Result<(VmDefinition, Vec<NewFile>), Failure> {
        let saved = found.definition()?;
        let replaced = if let Purpose::Replacing(vm) = purpose { Some(vm.flattened()?) } else { None };
        let (bridges, readable) = (spec.bridges.clone(), readable_files(&self.base, &saved));
        let mut plan = RestorePlan {
            bridges,
            readable,
            replaced,
            is_trusted: spec.is_trusted,
            ..RestorePlan::default()
        };
        let (mut files, mut beside) = (Vec::new(), None);
        let is_saved = |target: &str| found.manifest.items.iter().any(|item| item.name == target);
        for (number, disk) in (1..).zip(saved.disks.iter().filter(|disk| is_saved(&disk.target))) {
            // The disk may have been moved since the backup.
            let present = plan.replaced.iter().flat_map(|vm| &vm.disks).find(|one| one.target == disk.target);
            let old = present.unwrap_or(disk).source.clone();
            let is_qcow2 = disk.format == "qcow2" && !matches!(purpose, Purpose::Test);
            let file = format!("{name}-disk{number}.{}", if is_qcow2 { "qcow2" } else { "img" });
            let path = self.restored_path(spec, &old, &file)?;
            let format =
                if is_qcow2 && !path.starts_with("/dev/") { DiskFormat::Qcow2 } else { DiskFormat::Raw };
            let is_thin = spec.storage.is_thin;
            files.extend(found.file(&disk.target, &path, format).map(|file| NewFile { is_thin, ..file }));
            plan.disks.insert(disk.target.clone(), (path, format));
            beside.get_or_insert(old);
        }
        let beside = beside.or(saved.firmware_state.paths().next().cloned()).unwrap_or_default();
        files.extend(self.plan_restored_firmware((found, &saved), (spec, name, &beside), &mut plan)?);
        let restored = saved.restored(&plan).map_err(Failure::Machine)?;
        if !restored.untrusted.is_empty() {
            let used = names(&Vec::from_iter(restored.untrusted));
            let problem = format!("the backup of {} gives the VM access to {used} on its host", spec.vm);
            return refuse(match purpose {
                Purpose::Test => problem.into(),
                _ => Objection::new(
                    &problem,
                    ". If that is right, add --trust-definition",
                    ". If that is right, trust the definition",
                ),
            });
        }
        self.lines
            .extend(restored.left_out.iter().map(|what| format!("Warning: the restored VM lacks {what}.")));
        Ok((restored.definition, files))
    }

    /// Returns the hosts whose release can restore, among `hosts`.
    fn restoring_hosts(&self, hosts: Vec<String>) -> Vec<String> {
        let can = |name: &String| {
            self.hosts.all.iter().any(|host| host.name() == name && host.session.offers::<ReadManifest>())
        };
        hosts.into_iter().filter(can).collect()
    }

    /// Returns a restored definition under its name, with the VM's settings and the lines of the preview. A copy beside its original
    /// gets a new identity and no settings: it would join the original's schedules and constraints, and check the original's address.
    ///
    /// `other` is another cluster that has had the VM. It is cleared for a copy.
    fn identify_restored(
        &self,
        found: &FoundBackup,
        vm: VmDefinition,
        (name, spec): (&str, &RestoreSpec),
        other: &mut Option<OtherCluster>,
    ) -> Result<(VmDefinition, SavedSettings, Vec<String>), Failure> {
        let shares_identity = |(_, other): &(String, VmDefinition)| {
            vm.uuid.is_some() && other.uuid == vm.uuid || other.macs.iter().any(|mac| vm.macs.contains(mac))
        };
        let here = self.hosts.others(&self.base, name).into_iter().find(shares_identity).map(|(id, _)| id);
        let elsewhere = other.as_ref().filter(|_| name != spec.vm && spec.gone_cluster.is_none());
        let elsewhere = elsewhere.map(|cluster| format!("{} of the cluster {}", spec.vm, cluster.name));
        if let Some(original) = here.or(elsewhere) {
            *other = None;
            if spec.refuses_copy {
                return refuse(format!(
                    "{original} has the UUID or a MAC address of {name}. For a copy, restore {name} alone"
                ));
            }
            let lines = vec![
                format!("  {original} exists, so {name} gets its own UUID and MAC addresses."),
                format!("  It is a copy, without the tags, notes, settings and constraints of {original}."),
                format!("Warning: a fixed IP address that is set inside {name} is still that of {original}."),
            ];
            let copy = vm.cloned(name, &[], identities()).map_err(Failure::Machine)?;
            return Ok((
                copy.with_renewed_cloud_init(&CloudInit::default())?,
                SavedSettings::default(),
                lines,
            ));
        }
        let settings = SavedSettings::read(found);
        let mut lines = vec![
            "  It keeps its UUID and MAC addresses. The original must not run in another cluster.".to_owned(),
        ];
        lines.extend(other.as_ref().map(|cluster| cluster.check(spec, now())).transpose()?);
        lines.extend(
            settings.is_none().then(|| format!("Warning: the backup lacks the tags and settings of {name}.")),
        );
        let vm = vm.with_name(name).map_err(Failure::Machine)?.after_removed(&self.base)?;
        Ok((vm, settings.unwrap_or_default(), lines))
    }

    /// Returns the tags that the new VM should get.
    fn restore_as_new(
        &mut self,
        found: &FoundBackup,
        spec: &RestoreSpec,
        restrict: bool,
        other: &mut Option<OtherCluster>,
    ) -> Result<BTreeSet<String>, Failure> {
        let name = spec.name.as_ref().unwrap_or(&spec.vm);
        if spec.name.is_none() && self.base.resource(name).is_some() {
            return refuse(Objection::new(
                &format!("{name} exists already. "),
                "Add --as NAME for a second VM, or --in-place to replace its disks",
                "Give the new VM another name, or restore in place",
            ));
        }
        self.must_be_free(name)?;
        let (vm, files) = self.plan_restore(found, spec, name, Purpose::NewVm)?;
        let (vm, settings, notes) = self.identify_restored(found, vm, (name, spec), other)?;
        let starts = spec.starts && !settings.is_template;
        let homes = self.restoring_hosts(self.homes(name, &[]));
        let fit = self.fit_new(&vm, &files, &homes)?;
        self.judge(name, &vm, &fit, restrict)?;
        self.add_new(vm, &fit, files, (!starts).then_some(("target-role", "Stopped")).as_slice())?;
        self.lines.extend(notes);
        self.lines.extend(settings.apply(&mut self.work, name));
        self.next_steps = Vec::from_iter(
            (!starts && !settings.is_template)
                .then(|| format!("{name} is off. Start it with `hafen vm start {name}`.")),
        );
        self.title = Some(if *name == spec.vm {
            format!("Restore {name}")
        } else {
            format!("Restore {} as {name}", spec.vm)
        });
        Ok(settings.tags)
    }
}

impl Cluster {
    /// Prepares a restore. With `restrict`, the VM is banned from the hosts that lack something it needs.
    pub fn prepare_restore(&mut self, spec: &RestoreSpec, restrict: bool) -> Result<PreparedChange, Failure> {
        let (change, other) = self.prepare_unconfirmed_restore(spec, restrict)?;
        other.map_or(Ok(()), |cluster| spec.must_confirm_gone(&cluster)).map(|()| change)
    }

    /// Like [`Self::prepare_restore`], for a caller that asks afterwards. Also returns the cluster of which the user must confirm
    /// that it is gone.
    pub fn prepare_unconfirmed_restore(
        &mut self,
        spec: &RestoreSpec,
        restrict: bool,
    ) -> Result<(PreparedChange, Option<String>), Failure> {
        let found = FoundBackup::find(self, &spec.vm, spec.target.as_deref(), spec.backup.as_deref())?;
        // In place, this cluster has the VM's identity already.
        let mut other = if spec.is_in_place { None } else { found.other_cluster(self)? };
        let mut change = self.prepare()?;
        if spec.is_in_place {
            self.prepare_in_place(&mut change, &found, spec, restrict)?;
        } else {
            let tags = change.restore_as_new(&found, spec, restrict, &mut other)?;
            change = self.foresee(change)?;
            change.restore_tags(spec.name.as_ref().unwrap_or(&spec.vm), &tags);
            found.count_as_last(self, &mut change)?;
        }
        change.lines.insert(0, found.describe());
        Ok((change, other.map(|cluster| cluster.name)))
    }
}
