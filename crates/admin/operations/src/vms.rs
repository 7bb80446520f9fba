//! The life cycle of VMs whose definitions the cluster stores. Each change is first [`PreparedChange`], which changes nothing, and then
//! applied by a task: the files are created and the configuration is committed, all or nothing.

mod abilities;
mod advice;
mod baseline;
mod chain;
mod change;
mod clone;
mod commit;
mod create;
mod delete;
mod devices;
mod disk_host;
mod disks;
mod firmware;
mod follow;
mod foreign;
mod host_fit;
mod hosts;
mod import;
mod labels;
mod offline;
mod outdated;
mod plain;
mod planned_disks;
mod recheck;
mod rename;
mod resource;
mod restore;
mod selftest;
mod sizes;
mod snapshots;
mod space;
mod spec;
mod storage;
mod template;
mod trim;
mod undo;
mod writers;

use hafen_analysis::{Preview, preview};
use hafen_cib::Cib;
use hafen_fix::{Fix, Objection};
use hafen_vm_config::{PlainVmDefinition, VmAgent, virtual_machine, virtual_machines};
use hafen_vm_definition::{StateKind, VmDefinition};

use crate::cluster::now;
use crate::hypervisor::{HostAction, NewFile};
use crate::{ChangePreview, Cluster, Failure, reconfigured};

pub use abilities::{Abilities, default_disk_mib};
pub use change::{GUESTS_BUSY, Resize};
pub use clone::CloneSpec;
pub use commit::{ChangeVm, CloneVm, CreateVm, RestoreVm, VmWork};
pub use delete::DeleteVm;
pub use devices::{CardListing, ChangeDevices, DeviceSpec, DriveListing, Pending, TpmChange};
pub(crate) use disks::{NewDisks, is_silent};
pub use firmware::{FirmwareSources, vms_with_unsynced_tpm};
pub use foreign::{ForeignSpec, ImportVm, PreparedImport};
pub(crate) use hosts::{Hosts, in_parallel};
pub use import::Import;
pub use labels::{
    NOTES_BYTES_MAXIMUM, TAGS_MAXIMUM, notes_of, set_notes, set_tags, tags_by_object, tags_of, vms_with_tag,
};
pub use offline::OfflineState;
pub use outdated::{NewerDefinitions, PackedDefinitions};
pub use recheck::VM_TROUBLES;
pub use rename::RenameVm;
pub use resource::is_unfit;
pub(crate) use restore::settings_file;
pub use restore::{
    ConfigurationPart, MissingVms, RestoreInPlace, RestoreInSeries, RestoreSpec, TestReport, TestRestore,
};
pub use selftest::Survey;
pub(crate) use sizes::fill_host;
pub use sizes::largest_host;
pub use snapshots::{ChangeSnapshot, LayerSpec, LayerWork, MoveDisk, SnapshotListing, snapshots_of};
pub use spec::{DiskSource, DiskSpec, Storage, VmKind, VmSpec, default_sizes, parse_disk_mib};
pub use storage::OLD_STORAGE;
pub(crate) use template::{refuse_during_clones, refuse_template_start, template_cannot_start};
pub(crate) use undo::{disk_warnings, refuse_old_chains};

/// A change that has been checked on all hosts.
pub struct PreparedChange {
    /// A description of the change for the user, with warnings.
    pub lines: Vec<String>,
    /// Instructions for the user, shown once the change is made.
    pub next_steps: Vec<String>,
    /// Whether a running VM gets a change of a device only at its next start.
    pub waits_for_start: bool,
    /// The actions that the cluster will then take.
    pub preview: Preview,
    /// The VMs that are left out, with causes and fixes.
    pub refused: Vec<Objection>,
    /// The CIB with its status, before and after the change.
    states: (Cib, Cib),
    base: Cib,
    work: Cib,
    hosts: Hosts,
    /// The definitions to store, by resource.
    guests: Vec<(String, VmDefinition)>,
    /// A plain QEMU machine to add.
    plain: Option<PlainVmDefinition>,
    /// The host that creates files before the commit, and those files.
    files: Option<(String, Vec<NewFile>)>,
    /// The known sizes of the images that those files are made from, by the new file's path.
    source_bytes: std::collections::BTreeMap<String, u64>,
    /// The firmware states that are copied from a disk that holds none.
    empty_states: Vec<StateKind>,
    /// The other hosts that are known to see those files.
    sharers: Vec<String>,
    /// The resource whose disks are copied, and its packed definition.
    original: Option<(String, String)>,
    /// Whether the original is a template, which other tasks may copy at the same time.
    is_original_shared: bool,
    /// The task's title, in place of the one that follows from the change.
    title: Option<String>,
    /// Set for the import of a VM from another hypervisor.
    import: Option<foreign::ImportSteps>,
    /// Set for a restore from a backup.
    restore: Option<restore::RestoreTask>,
    /// A disk to enlarge instead of a configuration change: the resource, the disk's name, and the size in MiB.
    growth: Option<(String, String, u64)>,
    /// Requests to send after the commit: the host, the request, and the message if it fails.
    afterwards: Vec<(String, HostAction, String)>,
    /// The id of the constraint that chooses the host of a new VM's first start.
    first_start: Option<String>,
    /// A change of a device. Its task stores the definition by itself.
    devices: Option<ChangeDevices>,
    /// A snapshot or a move of a disk, whose task does so too.
    layers: Option<LayerWork>,
}

impl PreparedChange {
    fn unchanged(base: Cib, hosts: Hosts) -> Self {
        Self {
            hosts,
            states: (base.clone(), base.clone()),
            work: base.clone(),
            base,
            lines: Vec::new(),
            next_steps: Vec::new(),
            waits_for_start: false,
            preview: Preview::default(),
            refused: Vec::new(),
            guests: Vec::new(),
            plain: None,
            files: None,
            original: None,
            is_original_shared: false,
            title: None,
            import: None,
            restore: None,
            source_bytes: std::collections::BTreeMap::new(),
            empty_states: Vec::new(),
            sharers: Vec::new(),
            growth: None,
            afterwards: Vec::new(),
            first_start: None,
            devices: None,
            layers: None,
        }
    }

    /// Returns the preview in the form used for configuration changes.
    #[must_use]
    pub fn change_preview(&self) -> ChangePreview {
        let (before, after) = self.states.clone();
        ChangePreview { before, after, preview: self.preview.clone(), ..ChangePreview::default() }
    }

    /// The names of the VMs whose definitions the change stores.
    #[must_use]
    pub fn names(&self) -> Vec<String> {
        self.guests.iter().map(|(_, guest)| guest.name.clone()).collect()
    }

    /// Whether it changes nothing.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.base == self.work
            && self.devices.is_none()
            && self.layers.is_none()
            && self.afterwards.is_empty()
            && self.growth.is_none()
            && self.plain.is_none()
    }
}

fn refuse<T>(why: impl Into<Objection>) -> Result<T, Failure> {
    Err(Failure::Objected(Box::new(why.into())))
}

fn stored(cib: &Cib, vm: &str) -> Result<VmDefinition, Failure> {
    if virtual_machine(cib, vm).ok_or_else(|| Failure::NoSuchResource(vm.to_owned()))?.agent
        == VmAgent::HafenQemu
    {
        let edit = Fix::Edit { id: vm.to_owned() };
        return refuse(edit.hint(|command| {
            format!("{vm} is a plain QEMU machine. Its definition is its parameters: {command}")
        }));
    }
    let Some(guest) = VmDefinition::stored(cib, vm) else {
        let import = Fix::Import { vm: Some(vm.to_owned()) };
        return refuse(import.hint(|command| {
            format!("the cluster does not keep the definition of {vm}. {command} changes that")
        }));
    };
    guest.map_err(Failure::Machine)
}

fn all_stored(cib: &Cib) -> impl Iterator<Item = (String, VmDefinition)> {
    virtual_machines(cib)
        .into_iter()
        .filter_map(|vm| VmDefinition::stored(cib, &vm.id)?.ok().map(|guest| (vm.id, guest)))
}

impl Cluster {
    fn prepare(&mut self) -> Result<PreparedChange, Failure> {
        let base = self.cib(false)?;
        let hosts = Hosts::survey(self, &base)?;
        Ok(PreparedChange::unchanged(base, hosts))
    }

    /// Adds the sizes of the hosts and the preview.
    fn foresee(&mut self, mut change: PreparedChange) -> Result<PreparedChange, Failure> {
        if change.guests.is_empty() {
            return Ok(change);
        }
        let live = self.cib(true)?;
        change.count_capacity(&live);
        let after = change.as_probed(reconfigured(&live, &change.work));
        change.preview = preview(&live, &after, now());
        change.states = (live, after);
        crate::capacity::admit(self.running()?, &change.base, &change.work)?;
        let skipped = change.hosts.absent.iter().map(|why| format!("Not checked: {why}"));
        change.lines.extend(skipped);
        Ok(change)
    }
}
