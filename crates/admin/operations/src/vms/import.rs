//! Imports VMs that are defined in libvirt or xl.

use std::collections::BTreeSet;

use hafen_fix::Objection;
use hafen_vm_config::{VirtualMachine, VmAgent, process_name, virtual_machine, virtual_machines};
use hafen_vm_definition::{Hypervisor, UpdatedDefinition, VmDefinition};

use super::create::sizes_in_words;
use super::host_fit::needs_of;
use super::{PreparedChange, refuse};
use crate::hypervisor::{FollowDisks, HostAction, ReleaseDefinition, ReportedVm, SetBaseline};
use crate::{Cluster, Failure};

/// The VMs to import.
#[derive(Debug, Clone)]
pub enum Import {
    /// Every VM on every host that is not a resource yet.
    All,
    /// A domain, or a resource that starts from a file.
    Named(String),
    /// A definition that the user supplies.
    Given(Box<VmDefinition>),
}

impl PreparedChange {
    fn domain_of(&self, vm: &VirtualMachine) -> Option<String> {
        let resource = self.work.resource(&vm.id)?;
        let stored = || Some(VmDefinition::stored(&self.work, &vm.id)?.ok()?.name);
        let in_file = || self.hosts.file_of(&self.work, vm).map(|guest| guest.name.clone());
        let named = resource.instance_attribute("name").map(str::to_owned);
        named.or_else(stored).or_else(in_file).or_else(|| process_name(&self.work, resource.element()))
    }

    fn resource_of(&self, domain: &str) -> Option<VirtualMachine> {
        virtual_machines(&self.work).into_iter().find(|vm| self.domain_of(vm).as_deref() == Some(domain))
    }

    /// Chooses among the hosts' definitions. If the VM runs, its host's definition is used. Otherwise all must agree.
    fn choose(
        &self,
        name: &str,
        running: Option<&(String, ReportedVm)>,
        is_resource: bool,
    ) -> Result<VmDefinition, Failure> {
        let counts = |host: &str, found: &ReportedVm| {
            found.name == name
                && found.file.is_some() == is_resource
                && running.is_none_or(|(there, _)| there == host)
        };
        let mut all = self
            .hosts
            .found()
            .filter(|(host, found)| counts(host, found))
            .filter_map(|(host, found)| Some((host, found.defined.as_ref()?)));
        let Some((host, guest)) = all.next() else {
            return refuse(match running {
                Some((host, _)) => {
                    format!("{name} runs on {host}, but its file was not found. Run `hafen vm import FILE`")
                        .into()
                }
                None => Objection::new(
                    &format!("no host has a guest named '{name}'"),
                    ". `hafen vm import --all --dry-run` lists them",
                    "",
                ),
            });
        };
        match all.find(|(_, other)| other.text != guest.text) {
            Some((other, _)) => refuse(format!(
                "{name} has different definitions on {host} and {other}. Remove the wrong one, or import the right one as a file"
            )),
            None => Ok(guest.clone()),
        }
    }

    fn import(&mut self, name: &str, given: Option<&VmDefinition>, restrict: bool) -> Result<(), Failure> {
        let (running, resource) = (self.hosts.running(name)?, self.resource_of(name));
        if let Some((host, why)) = self
            .hosts
            .found()
            .filter(|(_, found)| found.name == name)
            .find_map(|(host, found)| Some((host, found.obstacle.as_ref()?)))
        {
            return refuse(format!("{name} on {host} {why}"));
        }
        let stored = resource.as_ref().and_then(|vm| VmDefinition::stored(&self.work, &vm.id)?.ok());
        match resource.as_ref().map(|vm| (&vm.id, vm.agent)) {
            Some((id, VmAgent::HafenQemu)) => {
                return refuse(format!("{id} is run by ocf:hafen:qemu, which has no definition to import"));
            }
            Some((id, VmAgent::VirtualDomain | VmAgent::Xen)) => {
                return refuse(format!("{id} needs Hafen's agent first: `hafen vm adopt {id}`"));
            }
            Some((id, _)) if stored.is_some() && given.is_some() => {
                let problem = format!("the cluster has {name} already. Change it ");
                return refuse(Objection::new(
                    &problem,
                    &format!("with `hafen vm edit {id} --file FILE`"),
                    "from its menu",
                ));
            }
            _ => {}
        }
        let mut guest = given
            .or(stored.as_ref())
            .cloned()
            .map_or_else(|| self.choose(name, running.as_ref(), resource.is_some()), Ok)?;
        let id = resource.as_ref().map_or_else(|| guest.id(), |vm| vm.id.clone());
        if resource.is_none() && self.work.document().by_id(&id).is_some() {
            return refuse(format!("{name} needs the id '{id}', which is in use. Rename one of them"));
        }
        let live = running.as_ref().and_then(|(_, found)| found.live.as_ref());
        guest.uuid = guest.uuid.or(live.and_then(|live| live.uuid.clone()));
        let own: Vec<_> =
            self.hosts.found().filter(|(_, found)| found.name == name && found.file.is_none()).collect();
        let is_another = |other: &VmDefinition| {
            other.uuid != guest.uuid
                && other.clash(&guest, |_, _| false).is_none()
                && other.disks != guest.disks
        };
        if let Some((host, _)) = own.iter().find(|(_, found)| found.defined.as_ref().is_some_and(is_another))
        {
            return refuse(format!(
                "{host} has another guest that is named {name} too. Rename or remove one of them"
            ));
        }
        let holders: Vec<String> = own.iter().map(|(host, _)| (*host).to_owned()).collect();
        if let Some((host, _)) = running
            .as_ref()
            .filter(|(host, _)| guest.hypervisor != Hypervisor::Xl && self.hosts.is_current(host))
        {
            let UpdatedDefinition { definition, baseline } =
                self.hosts.ask(host, &FollowDisks { vm: guest.clone() })?;
            let meaning = format!("changes of the disks of {name} are compared with its definition");
            self.afterwards.push((
                host.clone(),
                HostAction::SetBaseline(SetBaseline { vm: guest, baseline }),
                meaning,
            ));
            // The disks of a running domain are current.
            guest = definition.after_removed(&self.base)?;
        }
        let homes =
            running.as_ref().map_or_else(|| self.homes(&id, &holders), |(host, _)| vec![host.clone()]);
        let fit = self.hosts.fit(&self.base, guest.hypervisor, &needs_of(&guest, live), &homes)?;
        self.judge(&id, &guest, &fit, restrict)?;
        if stored.is_none() {
            guest = self.complete(&fit.home, guest, false)?;
        }
        let state = running
            .as_ref()
            .map_or("It is off".to_owned(), |(host, _)| format!("It keeps running on {host}"));
        let alias = if id == name { String::new() } else { format!(" as {id}") };
        let verb = if stored.is_some() { "Check" } else { "Import" };
        self.lines.push(format!("{verb} {name}{alias}, with {}. {state}.", sizes_in_words(&guest)));
        self.lines.extend(
            live.and_then(|live| guest.against(live)).map(|how| {
                format!("  At its next start it would {how}. `hafen vm accept {id}` prevents that.")
            }),
        );
        if resource.is_none() {
            self.add(&guest, running.is_none().then_some(("target-role", "Stopped")).as_slice());
        }
        let file = self.work.resource(&id).and_then(|one| one.instance_attribute("xmfile"));
        // The resource needs that file to find its VM.
        let stays = file.is_some_and(|path| path.starts_with("/etc/xen/auto/"));
        for host in holders.into_iter().filter(|_| !stays) {
            let meaning =
                format!("{host} can still start {name} past the cluster. Run `hafen vm import {id}` again");
            self.afterwards.push((
                host,
                HostAction::ReleaseDefinition(ReleaseDefinition { vm: guest.clone() }),
                meaning,
            ));
        }
        self.store(&id, guest, &fit);
        Ok(())
    }
}

impl Cluster {
    /// Prepares the import of VMs. Running ones are not touched, and the others stay off.
    pub fn prepare_import(&mut self, wanted: &[Import], restrict: bool) -> Result<PreparedChange, Failure> {
        let mut change = self.prepare()?;
        change.hosts.must_be_complete()?;
        for one in wanted {
            let (names, given): (BTreeSet<String>, _) = match one {
                Import::All => {
                    let known: BTreeSet<String> =
                        virtual_machines(&change.work).iter().filter_map(|vm| change.domain_of(vm)).collect();
                    let all = change
                        .hosts
                        .found()
                        .filter(|(_, found)| found.file.is_none())
                        .map(|(_, found)| found.name.clone());
                    (&all.collect() - &known, None)
                }
                Import::Named(name) => {
                    let domain = virtual_machine(&change.work, name).and_then(|vm| change.domain_of(&vm));
                    ([domain.unwrap_or_else(|| name.clone())].into(), None)
                }
                Import::Given(guest) => ([guest.name.clone()].into(), Some(&**guest)),
            };
            for name in names {
                let steps = change.afterwards.len();
                match change.import(&name, given, restrict).inspect_err(|_| change.afterwards.truncate(steps))
                {
                    Err(Failure::Machine(why)) => change.refused.push(naming(&name, why.into())),
                    Err(Failure::Objected(why)) => change.refused.push(naming(&name, *why)),
                    other => other?,
                }
            }
        }
        let change = self.foresee(change)?;
        let is_imported = |id: &String| change.guests.iter().any(|(own, _)| own == id);
        match change.preview.consequences.iter().find(|one| one.interrupts && is_imported(&one.subject)) {
            Some(harm) => refuse(format!(
                "the import would interrupt a guest: {harm}. Its host must be online and have room for it: see `hafen capacity`"
            )),
            None => Ok(change),
        }
    }
}

/// Adds the name of a guest to the reason why it is left out, unless that has it.
fn naming(name: &str, why: Objection) -> Objection {
    let is_named = why.text.split_whitespace().any(|word| word.trim_matches(['\'', '.', ',']) == name);
    if is_named { why } else { why.after(&format!("{name} is left out. ")) }
}
