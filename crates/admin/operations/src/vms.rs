//! The life cycle of VMs whose definitions the cluster stores. Each change is first [`PreparedChange`], which changes nothing, and then
//! applied: the files are created and the configuration is committed, all or nothing.

mod change;
mod create;
mod delete;
mod follow;
mod host_fit;
mod hosts;
mod import;
mod plain;
mod recheck;
mod resource;
mod sizes;
mod storage;

use hafen_analysis::{Preview, preview};
use hafen_api::ErrorCode;
use hafen_cib::Cib;
use hafen_client::Waiting;
use hafen_fix::{Fix, Objection};
use hafen_vm_config::{PlainVmDefinition, VmAgent, virtual_machine, virtual_machines};
use hafen_vm_definition::VmDefinition;

use crate::cluster::now;
use crate::hypervisor::{HypervisorRequest, NewFile};
use crate::{ChangePreview, Cluster, Failure, merged, reconfigured};

pub use change::{GUESTS_BUSY, Resize};
pub use create::{DiskSpec, Storage, VmKind, VmSpec};
pub(crate) use hosts::Hosts;
pub use import::Import;
pub use recheck::VM_TROUBLES;
pub use resource::is_unfit;
pub(crate) use sizes::fill_host;
pub use storage::OLD_STORAGE;

/// How long an import waits for the probes.
const PROBE_SECONDS: u64 = 20;

/// A change that has been checked on all hosts.
pub struct PreparedChange {
    /// A description of the change for the user, with warnings.
    pub lines: Vec<String>,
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
    /// The resource whose disks are copied.
    original: Option<String>,
    /// A host and the request that it carries out instead of a configuration change.
    act: Option<(String, HypervisorRequest)>,
    /// Requests to send after the commit: the host, the request, and the message if it fails.
    afterwards: Vec<(String, HypervisorRequest, String)>,
}

impl PreparedChange {
    fn unchanged(base: Cib, hosts: Hosts) -> Self {
        Self {
            hosts,
            states: (base.clone(), base.clone()),
            work: base.clone(),
            base,
            lines: Vec::new(),
            preview: Preview::default(),
            refused: Vec::new(),
            guests: Vec::new(),
            plain: None,
            files: None,
            original: None,
            act: None,
            afterwards: Vec::new(),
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
        self.base == self.work && self.afterwards.is_empty() && self.act.is_none() && self.plain.is_none()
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

    /// Creates the files and commits the change, all or nothing. Returns the errors of the steps after the commit.
    pub fn apply_prepared(&mut self, mut change: PreparedChange) -> Result<Vec<String>, Failure> {
        if let Some(definition) = &change.plain {
            return self.create_plain_vm(definition).map(|()| Vec::new());
        }
        if let Some((host, question)) = change.act.take() {
            return change.hosts.ask(&host, &question).map(|()| Vec::new());
        }
        let (home, files) = change.files.take().unwrap_or_default();
        let mut made = Vec::new();
        let making = files.into_iter().try_for_each(|file| {
            let (_waiting, path) =
                (Waiting::new(format!("{home} to write {}", file.path)), file.path.clone());
            change.hosts.ask(&home, &HypervisorRequest::Make(file)).map(|()| made.push(path))
        });
        let kept = making.and_then(|()| {
            if made.is_empty() { Ok(()) } else { change.hosts.ask(&home, &HypervisorRequest::Keep) }
        });
        match kept.and_then(|()| self.commit_guests(&change)) {
            Ok(()) => {}
            // The commit may have taken effect, and then the VM needs its disks.
            Err(Failure::Daemon(error))
                if !matches!(
                    error.kind(),
                    ErrorCode::NoQuorum | ErrorCode::Invalid | ErrorCode::Permission
                ) =>
            {
                return Err(error.into());
            }
            Err(failure) => {
                made.into_iter()
                    .for_each(|path| drop(change.hosts.ask::<()>(&home, &HypervisorRequest::Remove(path))));
                return Err(failure);
            }
        }
        let is_imported = |(id, guest): &(String, VmDefinition)| {
            change.base.resource(id).is_none()
                && change.hosts.running(&guest.name).is_ok_and(|place| place.is_some())
        };
        if change.guests.iter().any(is_imported) {
            // Until it is probed, the VM would be listed as stopped.
            let _ = self.quiet("the cluster to find the guests", PROBE_SECONDS);
        }
        let failed = change.afterwards.iter().filter_map(|(host, question, meaning)| {
            change.hosts.ask::<()>(host, question).err().map(|why| format!("{meaning} ({why})"))
        });
        Ok(failed.collect())
    }

    fn commit_guests(&mut self, change: &PreparedChange) -> Result<(), Failure> {
        self.change_unasked(|cib| {
            if let Some(vm) =
                change.original.as_ref().filter(|vm| virtual_machine(cib, vm).is_some_and(|vm| vm.should_run))
            {
                return refuse(format!("{vm} was started while its disks were copied"));
            }
            for (other, theirs) in all_stored(cib).filter(|(id, _)| change.work.resource(id).is_none()) {
                if let Some(what) =
                    change.guests.iter().find_map(|(_, guest)| guest.clash(&theirs, |_, _| false))
                {
                    return refuse(format!("{other} was added meanwhile, and has {what}"));
                }
            }
            merged(&change.base, &change.work, cib).map_err(Failure::Conflicts)
        })
    }
}
