//! Keeps ordinary recovery away from resources whose storage fails.
//!
//! Monitors hang on dead storage. Recovery would stop the VM, the stop would hang too, and the host would be fenced, even if all
//! hosts have the fault. So such failures are excused until the storage is back, and the operations are then repeated.
//!
//! A VM that has stopped while its storage was silent may have left writes in its host's queues. It starts nowhere until they
//! have landed or the host is off. Otherwise they would later overwrite what the VM has written since.

use std::collections::{BTreeMap, BTreeSet};

use super::situation::{Decision, Directive, HostFacts, Presence, Situation};
use crate::StorageState;

/// The state that must outlast a fault's report. Every member keeps it, so that a new coordinator has it.
#[derive(Debug, Default)]
pub(super) struct Shield {
    /// By host and resource.
    excused: BTreeSet<(String, String)>,
    /// For each VM that may have writes queued: the host, and its boot.
    pub(super) queued: BTreeMap<String, (String, String)>,
    /// Those of them that ran nowhere when that host's state was last certain.
    ended: BTreeSet<String>,
}

/// Whether some of this storage fails on a host, or has just failed.
fn is_troubled(facts: &HostFacts, storage: &BTreeSet<String>) -> bool {
    storage.iter().any(|name| facts.storage(name).is_some_and(|one| one.is_troubled))
}

/// Whether some of this storage does not answer on a host.
fn is_silent(facts: &HostFacts, storage: &BTreeSet<String>) -> bool {
    storage.iter().any(|name| facts.storage(name).is_some_and(|one| one.state == StorageState::Silent))
}

/// Whether tools can hang on a host. `lvs` and libvirt touch all storage, not only that of the resource in question.
fn can_hang(facts: &HostFacts) -> bool {
    let mut readings = facts.report.iter().flat_map(|report| report.storage.values());
    readings.any(|one| one.is_troubled && one.state != StorageState::Gone)
}

/// Whether a resource's failure on a host may come from storage that is not back yet.
fn is_explained(facts: &HostFacts, resource: &str, storage: &BTreeSet<String>) -> bool {
    is_troubled(facts, storage) || facts.timed_out.contains(resource) && can_hang(facts)
}

/// Whether a host has no results, so that what was known before still holds.
fn is_unreported(facts: &HostFacts) -> bool {
    facts.report.as_ref().is_none_or(|report| report.is_starting)
}

impl Shield {
    pub(super) fn is_empty(&self) -> bool {
        self.excused.is_empty() && self.queued.is_empty()
    }

    /// Returns the host that may hold writes of a VM.
    pub(super) fn queued_on(&self, vm: &str) -> Option<&str> {
        self.queued.get(vm).map(|(host, _)| host.as_str())
    }

    pub(super) fn update(&mut self, situation: &Situation<'_>) {
        let inventory = situation.inventory;
        self.excused.retain(|(host, resource)| {
            let facts = situation.hosts.get(host).filter(|_| inventory.storage_of(resource).is_some());
            facts.is_some_and(|facts| match facts.presence {
                Presence::Member => facts.failed.contains(resource),
                Presence::Uncertain => true,
                Presence::Away | Presence::Off => false,
            })
        });
        let reports = situation.members().filter_map(|(_, facts)| facts.report.as_ref());
        for (vm, place) in reports.flat_map(|report| &report.queued_writes) {
            self.queued.entry(vm.clone()).or_insert_with(|| place.clone());
        }
        self.queued.retain(|vm, (host, boot_id)| {
            let (Some(facts), Some(needs)) = (situation.hosts.get(host), inventory.vms.get(vm)) else {
                return false;
            };
            let runs_elsewhere = situation.vms.get(vm).is_some_and(|vm| vm.host.is_some() && !vm.is_on(host));
            // A definite error has failed the queued writes too.
            let may_queue = |name: &String| {
                facts.storage(name).is_some_and(|one| one.is_troubled && one.state != StorageState::Gone)
            };
            let is_same_boot = facts.presence != Presence::Off && facts.boot_id == *boot_id;
            is_same_boot && !runs_elsewhere && (is_unreported(facts) || needs.storage.iter().any(may_queue))
        });
        for (host, facts) in situation.members() {
            let providers = inventory.providers.iter().filter(|(_, storage)| is_troubled(facts, storage));
            self.excused.extend(providers.map(|(resource, _)| (host.clone(), resource.clone())));
            let failed = facts.failed.iter().filter(|resource| {
                inventory.storage_of(resource).is_some_and(|storage| is_explained(facts, resource, storage))
            });
            self.excused.extend(failed.map(|resource| (host.clone(), resource.clone())));
            for (vm, needs) in inventory.vms.iter().filter(|(_, needs)| is_troubled(facts, &needs.storage)) {
                let is_here = situation.vms.get(vm).is_some_and(|vm| vm.is_on(host));
                if is_here {
                    self.excused.insert((host.clone(), vm.clone()));
                }
                if is_here && is_silent(facts, &needs.storage) {
                    self.queued.insert(vm.clone(), (host.clone(), facts.boot_id.clone()));
                }
            }
        }
    }

    /// Notes which VMs with queued writes have ended. Call it after [`Self::update`].
    pub(super) fn note_ends(&mut self, situation: &Situation<'_>) {
        let has_ended = |(vm, (host, _)): &(&String, &(String, String))| {
            let is_lost =
                situation.hosts.get(host).is_some_and(|facts| facts.presence == Presence::Uncertain);
            let is_down = situation.vms.get(*vm).is_some_and(|place| place.host.is_none());
            is_down && (!is_lost || self.ended.contains(*vm))
        };
        self.ended = self.queued.iter().filter(has_ended).map(|(vm, _)| vm.clone()).collect();
    }

    pub(super) fn direct(&self, situation: &Situation<'_>, decision: &mut Decision) {
        for (host, resource) in &self.excused {
            // A host that shuts down must stop everything, or be fenced.
            let is_staying = |facts: &&HostFacts| facts.presence == Presence::Member && !facts.is_leaving;
            let Some(facts) = situation.hosts.get(host).filter(is_staying) else { continue };
            let Some(storage) = situation.inventory.storage_of(resource) else { continue };
            if !is_unreported(facts) && !is_explained(facts, resource, storage) {
                decision.repeat.push((host.clone(), resource.clone()));
            }
            decision.directives.push(Directive::Excuse { resource: resource.clone(), host: host.clone() });
            // The stop after a failed start is tried, like one that the user has asked for. A migration is finished.
            let vm = situation.vms.get(resource).filter(|vm| vm.is_on(host) && vm.target.is_none());
            let would_hang = is_unreported(facts) || is_troubled(facts, storage);
            if would_hang && vm.is_some_and(|vm| vm.should_run && !vm.has_failed_start) {
                decision.directives.push(Directive::Freeze { vm: resource.clone(), host: host.clone() });
            }
        }
        for (vm, (host, _)) in &self.queued {
            let (Some(facts), Some(place)) = (situation.hosts.get(host), situation.vms.get(vm)) else {
                continue;
            };
            // A VM that is still on record there is frozen, unless it is stopped anyway. That plan must not start it too.
            let is_stopping = place.is_on(host)
                && place.target.is_none()
                && (facts.is_leaving || place.has_failed_start)
                && situation.inventory.storage_of(vm).is_some_and(|storage| is_silent(facts, storage));
            // A VM on a lost host waits for its fencing anyway. One that has ended would not, if only the daemon restarts.
            if self.ended.contains(vm) || is_stopping && facts.presence != Presence::Uncertain {
                decision.directives.push(Directive::KeepStopped { vm: vm.clone(), host: host.clone() });
            }
        }
    }
}
