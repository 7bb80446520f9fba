//! The list of all VMs, in time linear in their number.

use std::collections::{BTreeMap, BTreeSet};

use hafen_api::{ResourceReport, ResourceState, StatusReport};
use hafen_cib::Cib;
use hafen_vm_config::{
    DEFINITION, GuestShutdown, PauseReason, VirtualMachine, is_stopped_by_guest, is_template,
    virtual_machines,
};
use hafen_vm_definition::Sizes;
use serde::Serialize;

use crate::tags_by_object;

/// A VM in `hafen vm list`. docs/reference/json.md describes the fields.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct VmListing {
    pub name: String,
    pub agent: &'static str,
    pub state: ResourceState,
    pub reason: String,
    pub paused: Option<PauseReason>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub impairment: Option<crate::Impairment>,
    pub should_run: bool,
    pub stopped_by_guest: bool,
    pub template: bool,
    pub on_guest_shutdown: GuestShutdown,
    pub hosts: Vec<String>,
    pub migrates_to: Option<String>,
    pub live_migration: bool,
    pub memory_mib: Option<u64>,
    pub cpus: Option<u64>,
    pub since_ms: Option<u64>,
    pub used_memory_mib: Option<u64>,
    pub cpu_percent: Option<u32>,
    pub tags: BTreeSet<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_backup_ms: Option<u64>,
}

/// Returns all VMs, in the order of the configuration.
#[must_use]
pub fn list_vms(cib: &Cib, status: &StatusReport) -> Vec<VmListing> {
    let reports: BTreeMap<&str, &ResourceReport> =
        status.resources.iter().map(|one| (one.id.as_str(), one)).collect();
    let mut tags = tags_by_object(cib);
    let impaired = crate::impaired_vms(status);
    let backups = crate::backups::backup_states(cib, status, crate::cluster::now());
    let listing = |vm: VirtualMachine| {
        let (resource, report) = (cib.resource(&vm.id)?, reports.get(vm.id.as_str()).copied());
        let stored = resource.meta(DEFINITION).and_then(Sizes::unpack).map(|one| (one.memory_mib, one.cpus));
        let (memory_mib, cpus) =
            stored.or(vm.definition.map(|one| (one.memory_mib, one.cpus.into()))).unzip();
        Some(VmListing {
            agent: vm.agent.as_str(),
            state: report.map_or(ResourceState::Unknown, ResourceReport::resource_state),
            reason: report.map(|one| one.reason.clone()).unwrap_or_default(),
            paused: report.and_then(|one| one.paused),
            impairment: impaired.get(&vm.id).copied(),
            should_run: vm.should_run,
            stopped_by_guest: is_stopped_by_guest(resource),
            template: is_template(resource),
            on_guest_shutdown: GuestShutdown::of(cib, resource),
            hosts: report.map(|one| one.hosts.clone()).unwrap_or_default(),
            migrates_to: report.and_then(|one| one.migrates_to.clone()),
            live_migration: vm.allow_migrate,
            memory_mib,
            cpus,
            since_ms: report.and_then(|one| one.since_ms),
            used_memory_mib: report.and_then(|one| one.memory_mib),
            cpu_percent: report.and_then(|one| one.cpu_percent),
            tags: tags.remove(vm.id.as_str()).unwrap_or_default(),
            last_backup_ms: crate::backups::last_good_backup(&backups, &vm.id)
                .map(|time| time.saturating_mul(1000)),
            name: vm.id,
        })
    };
    virtual_machines(cib).into_iter().filter_map(listing).collect()
}
