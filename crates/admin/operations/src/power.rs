//! The daily commands on VMs: selecting and listing them, their power state, and their affinity.

mod affinity;
mod listing;
mod task;
mod unmanaged;

use std::collections::BTreeSet;
use std::time::{SystemTime, UNIX_EPOCH};

use hafen_api::tasks::{OnConflict, Task};
use hafen_api::{NodeState, ResourceState, StatusReport};
use hafen_cib::Cib;
use hafen_cib::views::{Resource, ResourceKind};
use hafen_vm_config::{
    GuestShutdown, ON_GUEST_SHUTDOWN, STOPPED_BY_GUEST, VmAgent, agent_name, is_template, uses_libvirt_xen,
    virtual_machine, virtual_machines,
};
use serde::{Deserialize, Serialize};

pub use affinity::{Affinity, AffinityRule, affinity_rules};
pub use hafen_procedures::power::{ActReply, PowerAction};
pub use listing::{VmListing, list_vms};
pub use task::Power;
pub use unmanaged::UnmanagedVm;

use crate::capacity::set_value;
use crate::{Cluster, Failure, Switch, switch, vms_with_tag};

/// Limit of the VMs of one task.
const TASK_VMS_MAXIMUM: usize = 200;
/// Timeout of a call. The host gives its hypervisor 20 s.
const CALL_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(30);

hafen_rpc::calls! {
    /// Returns the ID of the VM's instance on this host, if it has one.
    "vm.locate" => LocateVm { vm: VmTarget } -> Option<String>, timeout = CALL_TIMEOUT;
    /// Acts on one instance of a VM, once for each value of `request`.
    "vm.power" => PowerVm { vm: VmTarget, instance: String, action: PowerAction, request: String } -> ActReply, timeout = CALL_TIMEOUT;
}

/// The way in which a host runs a VM.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum VmBackend {
    Libvirt,
    LibvirtXen,
    Xl,
    Qemu { name: String, state_dir: Option<String> },
}

/// A VM of one of Hafen's agents, as its host finds it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VmTarget {
    pub resource: String,
    pub backend: VmBackend,
}

impl VmTarget {
    /// Returns the VM for an action on its host, or the reason why that action would cause a failure.
    fn of(cib: &Cib, vm: Resource<'_>, action: PowerAction) -> Result<Self, String> {
        let id = vm.id();
        let parameter = |name| vm.instance_attribute(name).map(str::trim).filter(|value| !value.is_empty());
        let backend = match VmAgent::named(&agent_name(cib, vm.element())) {
            Some(VmAgent::HafenLibvirt) if uses_libvirt_xen(vm) => VmBackend::LibvirtXen,
            Some(VmAgent::HafenLibvirt) => VmBackend::Libvirt,
            Some(VmAgent::HafenXen) => VmBackend::Xl,
            Some(VmAgent::HafenQemu) => VmBackend::Qemu {
                name: parameter("name").unwrap_or(id).to_owned(),
                state_dir: parameter("state_dir").map(str::to_owned),
            },
            _ => return Err(format!("{id} needs Hafen's own agent for that. Run `hafen vm adopt {id}`")),
        };
        let target = Self { resource: id.to_owned(), backend };
        let mut parents = std::iter::successors(vm.parent(), |parent| parent.parent());
        let boots_in_place =
            action == PowerAction::Reboot || action == PowerAction::Reset && target.has_reset_button();
        let why = match action {
            _ if parents.any(|parent| parent.kind() == ResourceKind::Clone) => "is a clone",
            PowerAction::Resume | PowerAction::Stop => return Ok(target),
            _ if vm.meta("remote-node").is_some() => "is a guest node, whose connection would fail",
            _ if boots_in_place && parameter("monitor_scripts").is_some() => {
                "has monitor_scripts, which would fail while it boots"
            }
            _ => return Ok(target),
        };
        Err(format!("{id} {why}. Use `hafen vm stop` or `hafen vm restart`"))
    }

    fn has_reset_button(&self) -> bool {
        !matches!(self.backend, VmBackend::Xl | VmBackend::LibvirtXen)
    }
}

/// Returns the named VMs and those with one of the tags, each once. A tag selects no templates.
///
/// # Errors
/// A name is no VM, or one of the tags selects none.
pub fn select_vms(cib: &Cib, names: &[String], tags: &[String]) -> Result<Vec<String>, Failure> {
    if let Some(unknown) = names.iter().find(|name| virtual_machine(cib, name).is_none()) {
        let all: Vec<String> = virtual_machines(cib).into_iter().map(|one| one.id).collect();
        let all = if all.is_empty() { "none".to_owned() } else { all.join(", ") };
        let hint = match vms_with_tag(cib, unknown).is_empty() {
            true => String::new(),
            false => format!(". For the tag, write --tag {unknown}"),
        };
        return Err(Failure::Machine(format!(
            "there is no virtual machine '{unknown}': there are {all}{hint}"
        )));
    }
    let mut selected = names.to_vec();
    for tag in tags {
        let mut tagged = vms_with_tag(cib, tag);
        if tagged.is_empty() {
            return Err(Failure::Machine(format!("no VM has the tag '{tag}'")));
        }
        tagged.retain(|vm| !cib.resource(vm).is_some_and(is_template));
        if tagged.is_empty() {
            return Err(Failure::Machine(format!("only templates have the tag '{tag}'")));
        }
        selected.extend(tagged);
    }
    let mut seen = BTreeSet::new();
    selected.retain(|vm| seen.insert(vm.clone()));
    Ok(selected)
}

/// Whether the cluster starts and stops a VM that is on these hosts.
fn is_managed(cib: &Cib, status: &StatusReport, vm: Resource<'_>, hosts: &[String]) -> bool {
    let mut in_maintenance = status.hosts.iter().filter(|host| host.state == NodeState::Maintenance);
    vm.meta_boolean("is-managed")
        && !vm.meta_boolean("maintenance")
        && !cib.property_boolean("maintenance-mode")
        && !in_maintenance.any(|host| hosts.contains(&host.name))
}

fn vm_resource<'a>(cib: &'a Cib, vm: &str) -> Result<Resource<'a>, Failure> {
    let resource = cib.resource(vm).filter(|_| virtual_machine(cib, vm).is_some());
    resource.ok_or_else(|| Failure::NoSuchResource(vm.to_owned()))
}

impl Cluster {
    /// Changes the power state of VMs, and returns the tasks that see it through. A start or stop is configured when this returns.
    pub fn power(&mut self, vms: &[&str], action: PowerAction) -> Result<Vec<Task>, Failure> {
        self.check_power(vms, action)?;
        if let Some(should_run) = action.wanted() {
            self.switch(vms, if should_run { Switch::Start } else { Switch::Stop })?;
        }
        self.submit_power(vms, action)
    }

    /// Submits the tasks of [`Self::power`], for a start or stop that is already configured.
    pub fn submit_power(&mut self, vms: &[&str], action: PowerAction) -> Result<Vec<Task>, Failure> {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let requested_ms = u64::try_from(now.as_millis()).unwrap_or(u64::MAX);
        let submit = |part: &[&str]| {
            let vms = part.iter().map(|vm| (*vm).to_owned()).collect();
            self.submit(&Power { action, vms, requested_ms }, OnConflict::Refuse)
        };
        vms.chunks(TASK_VMS_MAXIMUM).map(submit).collect()
    }

    /// Refuses an action that cannot work on one of the VMs, so that none of them is changed.
    pub fn check_power(&mut self, vms: &[&str], action: PowerAction) -> Result<(), Failure> {
        let cib = self.cib(false)?;
        let resources: Vec<_> = vms.iter().map(|vm| vm_resource(&cib, vm)).collect::<Result<_, _>>()?;
        if matches!(action, PowerAction::Start | PowerAction::Stop) {
            return Ok(());
        }
        let (status, mut cycled) = (self.running()?.brief_status()?, Vec::new());
        for resource in resources {
            let (id, target) =
                (resource.id(), VmTarget::of(&cib, resource, action).map_err(Failure::Machine)?);
            let Some(report) = status.resources.iter().find(|one| one.id == id) else { continue };
            let is_cycled = action == PowerAction::Reset && !target.has_reset_button();
            let needs_stop = is_cycled || action == PowerAction::ForceOff;
            if needs_stop && !is_managed(&cib, &status, resource, &report.hosts) {
                return Err(Failure::Machine(format!("{id} is unmanaged or in maintenance")));
            }
            if action != PowerAction::ForceOff && report.state != ResourceState::Running {
                return Err(Failure::Machine(format!(
                    "{id} is not running: it is {}",
                    report.state.as_str()
                )));
            }
            cycled.extend(is_cycled.then_some(id));
        }
        if cycled.is_empty() { Ok(()) } else { self.refuse_to_stop_others(&cycled) }
    }

    fn refuse_to_stop_others(&mut self, vms: &[&str]) -> Result<(), Failure> {
        let (_, preview) = self.forecast(|draft| draft.switch(vms, Switch::Stop))?;
        let mut interrupted = preview.consequences.iter().filter(|one| one.interrupts);
        match interrupted.find(|one| !vms.contains(&one.subject.as_str())) {
            Some(other) => Err(Failure::Machine(format!(
                "Xen resets a VM by a stop and a start, which would interrupt {}. Use `hafen vm stop --force` and `hafen vm start`",
                other.subject
            ))),
            None => Ok(()),
        }
    }

    /// Sets what follows a shutdown from inside these VMs' guests.
    pub fn set_guest_shutdown(&mut self, vms: &[&str], reaction: GuestShutdown) -> Result<(), Failure> {
        self.change(|cib| {
            for vm in vms {
                let resource = vm_resource(cib, vm)?;
                if let Some(why) =
                    GuestShutdown::obstacle(cib, resource).filter(|_| reaction == GuestShutdown::StayOff)
                {
                    return Err(Failure::Machine(format!("{vm} cannot stay off after a shutdown: {why}")));
                }
                let node = resource.element().node();
                set_value(cib, node, "meta_attributes", ON_GUEST_SHUTDOWN, reaction.as_str());
            }
            Ok(())
        })
    }

    /// Keeps a VM off whose guest has shut down, if its setting says so. Returns whether it does.
    pub fn keep_off_after_shutdown(&mut self, vm: &str) -> Result<bool, Failure> {
        let mut is_kept_off = false;
        self.record(|cib| {
            let resource = vm_resource(cib, vm)?;
            is_kept_off = GuestShutdown::of(cib, resource) == GuestShutdown::StayOff
                && is_managed(cib, &StatusReport::default(), resource, &[]);
            if is_kept_off && virtual_machine(cib, vm).is_some_and(|vm| vm.should_run) {
                let node = resource.element().node();
                switch(cib, vm, Switch::Stop);
                set_value(cib, node, "meta_attributes", STOPPED_BY_GUEST, true);
            }
            Ok(())
        })?;
        Ok(is_kept_off)
    }
}

#[cfg(test)]
mod tests;
