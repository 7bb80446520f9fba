//! Stops for a power cut: stopping single VMs until the hosts boot again, and stopping everything before a battery runs out.

use std::collections::BTreeMap;

use hafen_api::StatusReport;
use hafen_cib::views::Resource;
use hafen_cib::{Cib, Element};
use hafen_scheduler::score;

use crate::capacity::set_value;
use crate::power::UnmanagedVm;
use crate::{Cluster, Failure, Switch, TransientChange, switch};

/// The meta attribute of a resource that is stopped only until all hosts have booted.
pub const STOPPED_UNTIL_BOOT: &str = "stopped-until-boot";
/// The attribute of the hosts that have not booted since such a stop.
const NOT_BOOTED: &str = "#not-booted-since-stop";
/// The time that each round of a shutdown needs beyond the guests' own, for powering them off, in milliseconds.
const ROUND_OVERHEAD_MS: u64 = 5_000;

fn marked(cib: &Cib) -> impl Iterator<Item = Resource<'_>> {
    cib.primitives().filter(|one| one.meta(STOPPED_UNTIL_BOOT).is_some())
}

fn is_stopped(resource: Resource<'_>) -> bool {
    resource.meta("target-role").is_some_and(|role| role.eq_ignore_ascii_case("Stopped"))
}

/// Removes the marks that give the cause of a stop.
pub(crate) fn unmark(cib: &mut Cib, id: &str) {
    let sets = cib.resource(id).into_iter().flat_map(|one| one.element().children_named("meta_attributes"));
    let is_mark = |name: &str| [STOPPED_UNTIL_BOOT, hafen_vm_config::STOPPED_BY_GUEST].contains(&name);
    let marks = sets.flat_map(Element::children).filter(|pair| pair.attribute("name").is_some_and(is_mark));
    marks.map(Element::node).collect::<Vec<_>>().into_iter().for_each(|mark| cib.document_mut().remove(mark));
}

fn has_booted<'a>(mut attributes: impl Iterator<Item = &'a BTreeMap<String, String>>) -> bool {
    attributes.all(|one| !one.contains_key(NOT_BOOTED))
}

/// Whether a stop until the next boot is over, by a boot or by a start. `attributes` are those of the members.
pub fn has_ended_stops<'a>(
    cib: &Cib,
    attributes: impl Iterator<Item = &'a BTreeMap<String, String>>,
) -> bool {
    let has_booted = has_booted(attributes);
    marked(cib).any(|one| has_booted || !is_stopped(one))
}

/// Returns the length of the longest chain of VMs that must stop one after the other.
fn order_depth(cib: &Cib) -> u64 {
    let orders = cib.constraints().into_iter().flat_map(|all| all.children_named("rsc_order"));
    let is_vm = |id: &&str| hafen_vm_config::virtual_machine(cib, id).is_some();
    let (mut pairs, mut depth) = (Vec::new(), 1);
    for order in orders {
        let in_sets = order.descendants().filter(|one| one.name() == "resource_ref").filter_map(Element::id);
        let chain: Vec<&str> = ["first", "then"]
            .iter()
            .filter_map(|name| order.attribute(name))
            .chain(in_sets)
            .filter(is_vm)
            .collect();
        pairs.extend(chain.windows(2).map(|pair| (pair[0], pair[1])));
    }
    for _ in 0..pairs.len() {
        let earlier: Vec<&str> = pairs.iter().map(|(_, then)| *then).collect();
        depth += u64::from(!pairs.is_empty());
        pairs.retain(|(first, _)| earlier.contains(first));
    }
    depth
}

/// Returns the number of sequential rounds that stopping all VMs takes at most, given priorities, order constraints and each
/// host's limit of operations.
fn rounds(cib: &Cib, status: &StatusReport, at_once: impl Fn(&str) -> u64) -> u64 {
    let mut by_priority: BTreeMap<i32, BTreeMap<&str, u64>> = BTreeMap::new();
    for vm in status.resources.iter().filter(|one| one.virtual_machine) {
        let priority = cib.resource(&vm.id).and_then(|one| score::parse(one.meta("priority")?)).unwrap_or(0);
        vm.hosts
            .iter()
            .for_each(|host| *by_priority.entry(priority).or_default().entry(host).or_default() += 1);
    }
    let longest = |hosts: &BTreeMap<&str, u64>| {
        hosts.iter().map(|(host, count)| count.div_ceil(at_once(host).max(1))).max().unwrap_or(0)
    };
    by_priority.values().map(longest).sum::<u64>().max(1) + order_depth(cib) - 1
}

impl Cluster {
    /// Stops a VM until a user starts it, or all hosts have booted again.
    pub fn stop_until_boot(&mut self, vm: &str) -> Result<(), Failure> {
        for host in self.running()?.status()?.hosts.iter().filter(|host| host.is_member()) {
            self.set_transient(&TransientChange {
                host: Some(&host.name),
                name: NOT_BOOTED,
                value: Some("true"),
                ..TransientChange::default()
            })?;
        }
        let is_restarting = self.is_held_for_restart(vm)?;
        self.change(|cib| {
            let resource = cib.resource(vm).ok_or_else(|| Failure::NoSuchResource(vm.to_owned()))?;
            // A VM that is already stopped permanently stays so.
            if !is_stopped(resource) || is_restarting {
                let node = resource.element().node();
                switch(cib, vm, Switch::Stop);
                set_value(cib, node, "meta_attributes", STOPPED_UNTIL_BOOT, true);
            }
            Ok(())
        })
    }

    /// Starts the VMs that were stopped until a boot that has happened, and removes the marks that are out of date.
    pub fn end_stops_until_boot(&mut self) -> Result<(), Failure> {
        // Read the marks first: the hosts get their attribute before a VM gets its mark.
        let known: Vec<String> = marked(&self.cib(false)?).map(|one| one.id().to_owned()).collect();
        let hosts = self.running()?.status()?.hosts;
        let has_booted =
            has_booted(hosts.iter().filter(|host| host.is_member()).map(|host| &host.attributes));
        self.record(|cib| {
            let ended = marked(cib)
                .filter(|one| known.iter().any(|id| id == one.id()) && (has_booted || !is_stopped(*one)));
            let to = |vm| if hafen_vm_config::is_template(vm) { Switch::Stop } else { Switch::Start };
            let ended: Vec<_> = ended.map(|one| (one.id().to_owned(), to(one))).collect();
            ended.into_iter().for_each(|(id, to)| drop(switch(cib, &id, to)));
            Ok(())
        })
    }

    /// Divides the time of a shutdown. Returns how long the unmanaged guests may take, which go first, and the time that is left
    /// for the other VMs if any run. All times are in milliseconds.
    pub fn divide_shutdown_ms(
        &mut self,
        within_ms: u64,
        unmanaged: &[UnmanagedVm],
    ) -> Result<(u64, Option<u64>), Failure> {
        if unmanaged.is_empty() {
            return Ok((0, Some(within_ms)));
        }
        let status = self.running()?.status()?;
        let mut running = status.resources.iter().filter(|one| one.virtual_machine && !one.hosts.is_empty());
        let has_others = running.any(|one| unmanaged.iter().all(|vm| vm.id != one.id));
        let rest_ms = has_others.then_some(within_ms / 2);
        Ok(((within_ms - rest_ms.unwrap_or(0)).saturating_sub(ROUND_OVERHEAD_MS), rest_ms))
    }

    /// Returns how long each guest may take to shut down if all must be off within `within_ms`, in milliseconds.
    pub fn shutdown_limit_ms(&mut self, within_ms: u64) -> Result<u64, Failure> {
        let (cib, status) = (self.cib(false)?, self.running()?.status()?);
        let limit =
            |name| cib.property(name).and_then(|text| text.parse::<u64>().ok()).filter(|limit| *limit > 0);
        // A host runs two operations per CPU thread, and its `cpu` utilization is four per thread.
        let by_size = |host: &str| {
            cib.configured_node(host)?.utilization().get("cpu")?.parse::<u64>().ok().map(|cpus| cpus / 2)
        };
        let share = limit("batch-limit").map_or(u64::MAX, |all| all / status.hosts.len().max(1) as u64);
        let rounds = rounds(&cib, &status, |host| {
            limit("node-action-limit").or_else(|| by_size(host)).unwrap_or(2).min(share)
        });
        Ok((within_ms / rounds).saturating_sub(ROUND_OVERHEAD_MS))
    }
}

#[cfg(test)]
mod tests {
    use hafen_api::ResourceReport;

    use super::*;

    fn cib(text: &str) -> Cib {
        let mut cib = Cib::new();
        hafen_crm_language::apply(
            &mut cib,
            &hafen_crm_language::parse(text).expect("a text"),
            hafen_crm_language::Mode::Update,
        )
        .expect("it fits");
        cib
    }

    #[test]
    fn priorities_orders_and_a_busy_host_each_add_rounds() {
        let vms = ["a", "b", "c", "d"];
        let report = |id: &str| ResourceReport {
            id: id.into(),
            virtual_machine: true,
            hosts: vec!["h".into()],
            ..ResourceReport::default()
        };
        let status = StatusReport { resources: vms.map(report).into(), ..StatusReport::default() };
        let plain = vms.map(|id| format!("primitive {id} ocf:hafen:libvirt\n")).concat();
        assert_eq!([4, 3, 1].map(|at_once| rounds(&cib(&plain), &status, |_| at_once)), [1, 2, 4]);
        assert_eq!(rounds(&cib(&plain.replacen('\n', " meta priority=5\n", 1)), &status, |_| 4), 2);
        assert_eq!(
            rounds(&cib(&format!("{plain}order ab Mandatory: a b\norder bc Mandatory: b c")), &status, |_| 4),
            3
        );
    }

    #[test]
    fn a_stop_until_boot_ends_when_all_hosts_have_booted_or_by_a_start() {
        let mut cib = cib("primitive a ocf:hafen:libvirt meta target-role=Stopped stopped-until-boot=true");
        let (booted, running) =
            (BTreeMap::new(), BTreeMap::from([(NOT_BOOTED.to_owned(), "true".to_owned())]));
        assert!(
            !has_ended_stops(&cib, [&booted, &running].into_iter())
                && has_ended_stops(&cib, [&booted, &booted].into_iter())
        );
        switch(&mut cib, "a", Switch::Stop);
        assert!(!has_ended_stops(&cib, [&booted].into_iter()), "it is stopped for good now");
    }
}
