//! Capacity and balance of a cluster, and the sizes that they are computed from.

use std::thread;
use std::time::Duration;

use hafen_analysis::balance::{Balance, ProposedMove, balance};
use hafen_analysis::capacity;
use hafen_analysis::capacity::{CASES_MAXIMUM, CPU, Capacity, HostLoad, MEMORY, Shortfall};
use hafen_cib::{Cib, Element};
use hafen_client::{Client, Waiting};
use hafen_fix::Hint;
use hafen_vm_config::{DEFINITION, VirtualMachine, free_id, virtual_machines};
use hafen_vm_definition::{Sizes, VmDefinition};

use crate::cluster::now;
use crate::hypervisor::GetFacts;
use crate::tasks::{Hold, Migrate, OnConflict, Until, outcome};
use crate::vms::{Hosts, fill_host};
use crate::{Cluster, Failure, MoveOptions, reconfigured};

/// Limit of shortfalls that get advice, since each takes several plans.
const ADVISED_MAXIMUM: usize = 8;

/// The result of `hafen capacity`.
#[derive(Debug, Clone)]
pub struct CapacityReport {
    /// The hosts that may run resources.
    pub hosts: Vec<HostLoad>,
    /// The number of hosts assumed lost.
    pub hosts_lost: usize,
    /// The smallest sets of lost hosts that cause a shortfall, each with advice.
    pub shortfalls: Vec<(Shortfall, Vec<Hint>)>,
    /// VMs whose size is not known.
    pub unsized_vms: Vec<String>,
    /// The number of hosts that would be left, and the number of all hosts.
    pub votes: (usize, usize),
}

impl CapacityReport {
    /// Whether at least half of the hosts would be left. With exactly half, quorum depends on Corosync's settings too.
    #[must_use]
    pub fn keeps_quorum(&self) -> bool {
        2 * self.votes.0 >= self.votes.1
    }

    /// Whether all VMs survive any such loss.
    #[must_use]
    pub fn holds(&self) -> bool {
        self.shortfalls.is_empty() && self.unsized_vms.is_empty() && self.keeps_quorum()
    }
}

/// Returns a VM's memory in MiB and its CPUs. A stored definition is slow to unpack, so the utilization comes first.
#[must_use]
pub fn vm_sizes(cib: &Cib, vm: &VirtualMachine) -> (Option<u64>, Option<u32>) {
    if let Some(plain) = &vm.definition {
        return (Some(plain.memory_mib), Some(plain.cpus));
    }
    let (memory_mib, cpus) = (needed(cib, &vm.id, &["memory", MEMORY]), needed(cib, &vm.id, &[CPU]));
    let packed = cib.resource(&vm.id).filter(|_| memory_mib.is_none()).and_then(|one| one.meta(DEFINITION));
    match packed.and_then(Sizes::unpack) {
        Some(stored) => (Some(stored.memory_mib), u32::try_from(stored.cpus).ok()),
        None => (memory_mib, cpus),
    }
}

/// Returns the value of the resource's first utilization attribute that has one of these names.
fn needed<T: std::str::FromStr>(cib: &Cib, resource: &str, names: &[&str]) -> Option<T> {
    let needs = cib.resource(resource)?.utilization();
    needs.into_iter().find(|(name, _)| names.contains(name))?.1.parse().ok()
}

/// Sets a value of a resource or a host.
pub(crate) fn set_value(
    cib: &mut Cib,
    owner: hafen_cib::NodeId,
    kind: &str,
    name: &str,
    value: impl ToString,
) {
    let element = cib.document().element(owner);
    let prefix = if element.name() == "node" { "nodes-" } else { "" };
    let known = element
        .children_named(kind)
        .filter(|set| set.child("rule").is_none())
        .find_map(Element::id)
        .map(str::to_owned);
    let set = known.unwrap_or_else(|| {
        free_id(cib.document(), &format!("{prefix}{}-{kind}", element.id().unwrap_or_default()))
    });
    cib.set_pair(owner, kind, &set, name, &value.to_string());
}

/// Refuses a change of the configuration that `capacity-policy` forbids.
pub(crate) fn admit(client: &mut Client, before: &Cib, after: &Cib) -> Result<(), Failure> {
    if after.property("capacity-policy") != Some("refuse") || !capacity::concerns(before, after) {
        return Ok(());
    }
    let live = Cib::parse(&client.cib(true)?).map_err(|error| Failure::Unreadable(error.to_string()))?;
    capacity::broken_by(&live, &reconfigured(&live, after), now())
        .map_or(Ok(()), |one| Err(Failure::NoCapacity(one.to_string())))
}

impl Cluster {
    /// Fills in the utilization of a host with a hypervisor.
    pub fn measure_host(&mut self, host: &str) -> Result<(), Failure> {
        let facts = self.call(host, &GetFacts {})?;
        if facts.hypervisors.is_empty() {
            return Ok(());
        }
        self.change_unasked(|cib| {
            fill_host(cib, host, &facts);
            Ok(())
        })
    }

    /// Returns the CIB with its status and all sizes that can be determined, and the VMs that remain without a size.
    fn sized(&mut self) -> Result<(Cib, Vec<String>), Failure> {
        let mut cib = self.cib(true)?;
        hafen_cib::upgrade::upgrade(&mut cib);
        let mut missing = virtual_machines(&cib);
        missing.retain(|vm| {
            vm.should_run && cib.resource(&vm.id).is_some_and(|one| one.utilization().is_empty())
        });
        // If the cluster places by utilization, it lacks these sizes too. A copy that had them would be planned differently.
        let may_fill = cib.property("placement-strategy") == Some("default") && self.client().is_some();
        let mut hosts = Hosts::default();
        if may_fill {
            hosts = Hosts::survey(self, &cib)?;
            hosts.all.iter().for_each(|host| fill_host(&mut cib, host.name(), &host.facts));
            if let Some(why) = hosts.silent.first() {
                return Err(Failure::Silent(format!("the size of a host is not known: {why}")));
            }
        }
        let mut unsized_vms = Vec::new();
        for vm in missing {
            let guest = VmDefinition::stored(&cib, &vm.id)
                .and_then(Result::ok)
                .or_else(|| hosts.file_of(&cib, &vm).cloned());
            let sizes = guest.map(|guest| (guest.sizes.memory_mib, guest.sizes.cpus));
            let sizes =
                sizes.or(vm.definition.map(|one| (one.memory_mib, one.cpus.into()))).filter(|_| may_fill);
            let Some(node) = cib.resource(&vm.id).map(|one| one.element().node()) else { continue };
            let (memory_mib, cpus) = sizes.unwrap_or_default();
            set_value(&mut cib, node, "utilization", MEMORY, memory_mib);
            set_value(&mut cib, node, "utilization", CPU, cpus);
            unsized_vms.extend(sizes.is_none().then_some(vm.id));
        }
        Ok((cib, unsized_vms))
    }

    /// Plans the loss of every set of up to `hosts_lost` hosts. The default is `capacity-hosts-lost`.
    pub fn capacity(&mut self, hosts_lost: Option<usize>) -> Result<CapacityReport, Failure> {
        let (cib, unsized_vms) = self.sized()?;
        let (capacity, hosts_lost) =
            (Capacity::of(&cib, now()), hosts_lost.unwrap_or(capacity::hosts_lost(&cib)));
        let too_many = || {
            Failure::Machine(format!(
                "there are over {CASES_MAXIMUM} ways to lose {hosts_lost} hosts. Ask for fewer"
            ))
        };
        let cases = capacity.cases(hosts_lost).ok_or_else(too_many)?;
        let _waiting = Waiting::new(format!("{} plans", cases.len()));
        let mut shortfalls: Vec<(Shortfall, Vec<Hint>)> = Vec::new();
        for lost in &cases {
            if !shortfalls.iter().any(|(known, _)| known.lost.iter().all(|host| lost.contains(host)))
                && let Some(shortfall) = capacity.shortfall(lost)
            {
                let advice =
                    if shortfalls.len() < ADVISED_MAXIMUM { capacity.advice(lost) } else { Vec::new() };
                shortfalls.push((shortfall, advice));
            }
        }
        let present = cib
            .node_states()
            // Remote nodes and guest nodes have no vote.
            .filter(|state| state.attribute("remote_node") != Some("true"))
            .filter(|state| !matches!(state.attribute("in_ccm"), None | Some("false" | "0")))
            .count();
        let all = cib.host_names().count();
        Ok(CapacityReport {
            hosts: capacity.hosts,
            hosts_lost,
            shortfalls,
            unsized_vms,
            votes: (present.saturating_sub(hosts_lost), all),
        })
    }

    /// Live migrations that would even out the hosts, and the VMs whose size is not known. The `excluded` VMs stay.
    pub fn balance(&mut self, excluded: &[String]) -> Result<(Balance, Vec<String>), Failure> {
        let (mut cib, unsized_vms) = self.sized()?;
        exclude(&mut cib, excluded)?;
        let mut found = balance(&cib, now(), |shift| self.check_move(&shift.resource, &shift.to).is_ok());
        found.immovable.retain(|vm| !excluded.contains(vm));
        Ok((found, unsized_vms))
    }

    /// Carries out one move from `balance` and waits for it. Leaves no constraint.
    pub fn shift(&mut self, ProposedMove { resource, to, .. }: &ProposedMove) -> Result<(), Failure> {
        let planned = self.planned_move(resource, to, &MoveOptions::default())?;
        self.check_move(resource, to)?;
        self.confirm(|cib| {
            planned.put(cib);
            Ok(())
        })?;
        let _waiting = Waiting::new(format!("{resource} to reach {to}"));
        let task = self.submit(&Migrate::one(resource, to, Hold::Once), OnConflict::Queue)?;
        outcome(&self.wait_task(task.id, Until::Ended, |_| {})?)
            .map_err(|failure| Failure::Machine(failure.to_string()))
    }

    /// Waits until the cluster has settled or lost quorum, for at most `seconds`, and returns the status.
    pub(crate) fn quiet(&mut self, what: &str, seconds: u64) -> Result<hafen_api::StatusReport, Failure> {
        let (_waiting, end) = (Waiting::new(what), now() + seconds);
        loop {
            let status = self.running()?.status()?;
            if status.waiting_for.is_none() || !status.quorate || now() >= end {
                return Ok(status);
            }
            thread::sleep(Duration::from_millis(250));
        }
    }
}

/// Marks VMs as unable to migrate in a copy of the CIB, so that no move is proposed for them.
fn exclude(cib: &mut Cib, vms: &[String]) -> Result<(), Failure> {
    for vm in vms {
        let Some(primitive) = cib.primitives().find(|one| one.id() == vm).map(|one| one.element().node())
        else {
            return Err(Failure::Machine(format!("there is no VM {vm} to exclude. See `hafen vm list`")));
        };
        set_value(cib, primitive, "meta_attributes", "allow-migrate", false);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_excluded_vm_cannot_migrate_and_a_mistyped_name_is_refused() {
        let mut cib = Cib::new();
        let text =
            ["web", "db"].map(|vm| format!("primitive {vm} ocf:hafen:libvirt meta allow-migrate=true"));
        crate::rewriting::replace(&mut cib, &[], &text.join("\n")).expect("valid");
        exclude(&mut cib, &["db".to_owned()]).expect("a VM");
        let migrates = |vm| cib.resource(vm).expect("a VM").meta_boolean("allow-migrate");
        assert_eq!([migrates("web"), migrates("db")], [true, false]);
        assert!(exclude(&mut cib, &["bd".to_owned()]).is_err());
    }
}
