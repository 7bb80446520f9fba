//! The utilization attributes of hosts and VMs.

use hafen_analysis::capacity::{CPU, MEMORY};
use hafen_cib::{Cib, NodeId};
use hafen_vm_definition::VmDefinition;

use super::PreparedChange;
use crate::capacity::set_value;
use crate::hypervisor::HypervisorFacts;

/// The utilization for reserved huge pages, in MiB. VMs without huge pages cannot use that memory.
pub(super) const HUGE_PAGES: &str = "hv_hugepages";
/// The host attribute with the last measurement of memory and CPUs. A utilization that differs from it was set by hand, and stays.
const MEASURED: &str = "hafen-measured";
/// The number of virtual CPUs that may share one thread of a host.
const CPUS_PER_THREAD: u64 = 4;
/// A host's memory varies a little from boot to boot. A relative change of up to 1/`TOLERANCE` is ignored.
const TOLERANCE: u64 = 100;

/// Sets the utilization attributes that a host does not have yet.
pub(crate) fn fill_host(cib: &mut Cib, host: &str, facts: &HypervisorFacts) {
    for (name, amount) in amounts(facts) {
        if let Some(node) = cib.configured_node(host).filter(|node| node.utilization().get(name).is_none()) {
            set_value(cib, node.element().node(), "utilization", name, amount);
        }
    }
}

/// Returns the most memory in MiB, including huge pages, and the most CPUs that any host has for VMs. Each is `None` unless all
/// hosts have that utilization.
#[must_use]
pub fn largest_host(cib: &Cib) -> (Option<u64>, Option<u64>) {
    let most = |name: &str, extra: Option<&str>| {
        let amounts = cib.configured_nodes().map(|host| {
            let amount = |name: &str| host.utilization().get(name)?.parse::<u64>().ok();
            Some(amount(name)?.saturating_add(extra.and_then(amount).unwrap_or(0)))
        });
        amounts.collect::<Option<Vec<u64>>>()?.into_iter().max()
    };
    (most(MEMORY, Some(HUGE_PAGES)), most(CPU, None))
}

fn amounts(facts: &HypervisorFacts) -> Vec<(&'static str, u64)> {
    let memory_mib = facts.memory_mib.saturating_sub(facts.huge_pages_mib);
    // ocf:heartbeat:VirtualDomain also sets `host_memory` on its VMs. If no host offered any, they would be stopped.
    let all = [(MEMORY, memory_mib), ("host_memory", memory_mib), (CPU, facts.cpus * CPUS_PER_THREAD)];
    all.into_iter().chain((facts.huge_pages_mib > 0).then_some((HUGE_PAGES, facts.huge_pages_mib))).collect()
}

/// Fills in a host's sizes, and updates those that come from an earlier measurement.
pub(super) fn measure(cib: &mut Cib, host: &str, facts: &HypervisorFacts) {
    fill_host(cib, host, facts);
    let Some(node) = cib.configured_node(host) else { return };
    let (element, noted) = (node.element().node(), node.attributes().get(MEASURED).map(str::to_owned));
    let (memory_mib, cpus) =
        (facts.memory_mib.saturating_sub(facts.huge_pages_mib), facts.cpus * CPUS_PER_THREAD);
    let earlier = noted
        .as_deref()
        .and_then(|text| text.split_once(','))
        .and_then(|(memory, cpus)| memory.parse().ok().zip(cpus.parse().ok()));
    // An earlier release counted the huge pages as memory, and recorded no measurement.
    let (old_memory_mib, old_cpus): (u64, u64) = earlier.unwrap_or((facts.memory_mib, cpus));
    let is_near = |one: u64, other: u64| one.abs_diff(other) <= one / TOLERANCE;
    let value = |cib: &Cib, name| cib.configured_node(host)?.utilization().get(name)?.parse::<u64>().ok();
    if value(cib, HUGE_PAGES).is_some() {
        set_value(cib, element, "utilization", HUGE_PAGES, facts.huge_pages_mib);
    }
    if earlier.is_some() && is_near(old_memory_mib, memory_mib) && old_cpus == cpus {
        return;
    }
    for (name, old, new) in [
        (MEMORY, old_memory_mib, memory_mib),
        ("host_memory", old_memory_mib, memory_mib),
        (CPU, old_cpus, cpus),
    ] {
        if value(cib, name).is_some_and(|value| is_near(value, old)) {
            set_value(cib, element, "utilization", name, new);
        }
    }
    set_value(cib, element, "instance_attributes", MEASURED, format!("{memory_mib},{cpus}"));
}

impl PreparedChange {
    /// Returns the memory that a VM takes as huge pages. Hosts of the previous release do not report theirs, so with such a host
    /// it counts as ordinary memory.
    pub(super) fn huge_pages_of(&self, guest: &VmDefinition) -> u64 {
        if self.hosts.all.iter().all(super::hosts::Host::is_current) { guest.huge_pages_mib() } else { 0 }
    }

    pub(super) fn set_guest_sizes(&mut self, primitive: NodeId, guest: &VmDefinition) {
        let huge_mib = self.huge_pages_of(guest);
        let pairs = self
            .work
            .document()
            .element(primitive)
            .children_named("utilization")
            .flat_map(|set| set.children());
        let is_counted = pairs.into_iter().any(|pair| pair.attribute("name") == Some(HUGE_PAGES));
        if is_counted || huge_mib > 0 {
            set_value(&mut self.work, primitive, "utilization", HUGE_PAGES, huge_mib);
        }
        set_value(
            &mut self.work,
            primitive,
            "utilization",
            MEMORY,
            guest.sizes.memory_mib.saturating_sub(huge_mib),
        );
        set_value(&mut self.work, primitive, "utilization", CPU, guest.sizes.cpus);
    }

    pub(super) fn measure_hosts(&mut self) {
        for host in self.hosts.all.iter().filter(|host| !host.facts.hypervisors.is_empty()) {
            measure(&mut self.work, host.name(), &host.facts);
        }
    }

    /// Measures the hosts, and adds the huge pages of VMs that an earlier release has stored.
    pub(super) fn update_sizes(&mut self, stored: &[(&str, &VmDefinition)]) {
        if stored.is_empty() || self.hosts.all.iter().any(|host| !host.is_current()) {
            return;
        }
        self.measure_hosts();
        for (id, guest) in stored.iter().filter(|(_, guest)| guest.huge_pages_mib() > 0) {
            if let Some(resource) = self
                .work
                .resource(id)
                .filter(|one| one.utilization().iter().all(|(name, _)| *name != HUGE_PAGES))
            {
                self.set_guest_sizes(resource.element().node(), guest);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_measured_size_follows_the_host_and_one_set_by_hand_stays() {
        let mut cib = Cib::parse(
            r#"<cib><configuration><nodes><node id="1" uname="a"/></nodes></configuration></cib>"#,
        )
        .expect("a CIB");
        let sizes_after = |cib: &mut Cib, memory_mib, huge_pages_mib, cpus| {
            measure(
                cib,
                "a",
                &HypervisorFacts { memory_mib, huge_pages_mib, cpus, ..HypervisorFacts::default() },
            );
            let host = cib.configured_node("a").expect("a host");
            [MEMORY, HUGE_PAGES, CPU].map(|name| host.utilization().get(name).unwrap_or("-")).join(" ")
        };
        assert_eq!(largest_host(&cib), (None, None));
        assert_eq!(sizes_after(&mut cib, 8000, 0, 2), "8000 - 8");
        assert_eq!(sizes_after(&mut cib, 7990, 0, 2), "8000 - 8");
        assert_eq!(sizes_after(&mut cib, 16_000, 4096, 2), "11904 4096 8");
        assert_eq!(largest_host(&cib), (Some(16_000), Some(8)));
        let node = cib.configured_node("a").expect("a host").element().node();
        set_value(&mut cib, node, "utilization", MEMORY, 50_000);
        assert_eq!(sizes_after(&mut cib, 32_000, 0, 4), "50000 0 16");
    }
}
