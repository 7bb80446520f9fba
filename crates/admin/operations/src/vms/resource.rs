//! A VM in the configuration: its resource, definition, sizes and constraints.

use std::collections::BTreeMap;

use hafen_analysis::capacity::{CPU, Capacity, MEMORY};
use hafen_analysis::explain::names;
use hafen_analysis::preview;
use hafen_cib::views::{Resource, ResourceKind};
use hafen_cib::{Cib, Element};
use hafen_fix::{Fix, Objection};
use hafen_health::guest::{ON_GUEST_FAILURE, OnFailure};
use hafen_scheduler::{Verb, parameters_digest};
use hafen_vm_config::{DEFINITION, XlConfig, format_mib, free_id};
use hafen_vm_definition::{Hypervisor, PathRole, Requirement, VmDefinition};

use super::host_fit::Fit;
use super::storage::order_after;
use super::{PreparedChange, all_stored, fill_host, refuse};
use crate::capacity::set_value;
use crate::cluster::now;
use crate::{Failure, reconfigured};

/// The `migrate_to` timeout that the previous release gave to all VMs.
const OLD_MIGRATION_TIMEOUT: &str = "1200s";

pub(super) fn constrain(cib: &mut Cib, kind: &str, id: &str, attributes: &[(&str, &str)]) -> bool {
    let section = cib.section_or_new("constraints");
    let is_same =
        |one: Element<'_>| attributes.iter().all(|(name, value)| one.attribute(name) == Some(value));
    if cib.document().element(section).children_named(kind).any(is_same) {
        return false;
    }
    let id = free_id(cib.document(), id);
    let new = cib.document_mut().append_new(section, kind).with("id", &id);
    attributes.iter().fold(new, |new, (name, value)| new.with(name, value));
    true
}

/// A constraint by which the checks keep a VM off a host.
#[derive(Clone, Copy)]
pub(super) enum Ban {
    /// Lifted only by a comparison with a host that the VM may run on.
    Unfit,
    /// The host lacks something. Lifted as soon as the host has it.
    Lacking,
}

impl Ban {
    pub(super) fn id(self, vm: &str, host: &str) -> String {
        format!("{vm}-{}-{host}", if matches!(self, Self::Unfit) { "unfit" } else { "lacks-on" })
    }

    pub(super) fn add(self, cib: &mut Cib, vm: &str, host: &str) {
        constrain(
            cib,
            "rsc_location",
            &self.id(vm, host),
            &[("rsc", vm), ("node", host), ("score", "-INFINITY")],
        );
    }
}

/// Whether the checks have found that a host cannot run a VM.
#[must_use]
pub fn is_unfit(cib: &Cib, vm: &str, host: &str) -> bool {
    [Ban::Unfit, Ban::Lacking].iter().any(|ban| cib.document().by_id(&ban.id(vm, host)).is_some())
}

/// Whether any constraint that names the VM and the host bans the VM there.
pub(super) fn is_banned(cib: &Cib, vm: &str, host: &str) -> bool {
    let wanted = [("rsc", vm), ("node", host), ("score", "-INFINITY")];
    cib.constraints()
        .into_iter()
        .flat_map(Element::children)
        .any(|one| wanted.iter().all(|(name, value)| one.attribute(name) == Some(value)))
}

impl PreparedChange {
    /// Refuses a VM that could not run. Unless `restrict` is set, also refuses one that cannot run on all hosts that it is
    /// allowed on.
    pub(super) fn judge(
        &mut self,
        id: &str,
        guest: &VmDefinition,
        fit: &Fit,
        restrict: bool,
    ) -> Result<(), Failure> {
        self.check_firmware_support(guest)?;
        let (name, unfit) = (&guest.name, fit.unfit());
        if unfit.contains(fit.home.as_str()) {
            return refuse(format!("{name} cannot run:{}", fit.words()));
        }
        if !restrict && !unfit.iter().all(|host| is_banned(&self.work, id, host)) {
            let objection = Objection::new(
                &format!("{name} cannot run on all hosts:{}", fit.words()),
                "\n  Or add --restrict, which keeps it off those hosts.",
                " Or keep it off those hosts, with the box below.",
            );
            return refuse(Objection { remedy: Some(Fix::Restrict), ..objection });
        }
        self.check_formats(guest, fit)?;
        let mut sized = self.work.clone();
        let able = self.hosts.all.iter().filter(|host| {
            host.facts.hypervisors.contains(&guest.hypervisor) && !unfit.contains(host.name())
        });
        able.clone().for_each(|host| fill_host(&mut sized, host.name(), &host.facts));
        let most = |kind| {
            able.clone()
                .filter_map(|host| sized.configured_node(host.name())?.utilization().get(kind)?.parse().ok())
                .max()
                .unwrap_or(0)
        };
        if guest.sizes.max_memory_mib.saturating_sub(self.huge_pages_of(guest)) > most(MEMORY) {
            let [wanted, most] = [guest.sizes.max_memory_mib, most(MEMORY)].map(format_mib);
            return refuse(format!(
                "{name} needs up to {wanted} of memory, and the largest host has {most} for VMs (its utilization {MEMORY})"
            ));
        }
        if guest.sizes.cpus > most(CPU) {
            return refuse(format!(
                "{name} needs {} CPUs, and the largest host has {} for VMs (its utilization {CPU})",
                guest.sizes.cpus,
                most(CPU)
            ));
        }
        if guest.needs_balloon_driver() {
            self.lines.push(format!(
                "Warning: {name} starts with less than its maximum memory. Xen then crashes a system that has no balloon driver, such as Windows Setup."
            ));
        }
        self.hosts.must_be_unique(&self.work, &fit.home, guest)
    }

    /// Compares the format of each image with the one in the definition. That of a device is not known.
    fn check_formats(&mut self, guest: &VmDefinition, fit: &Fit) -> Result<(), Failure> {
        for disk in &guest.disks {
            let offer = fit.offers.get(&Requirement::Path(PathRole::Disk, disk.source.clone()));
            let Some(offer) =
                offer.filter(|offer| !offer.path.is_empty() && !offer.path.starts_with("/dev/"))
            else {
                continue;
            };
            let (name, file) = (&guest.name, &disk.source);
            match (disk.format.as_str(), offer.format.as_str()) {
                ("raw" | "qcow2", "folder") => {
                    return refuse(format!("{name} cannot run: its disk {file} is a folder"));
                }
                ("qcow2", "raw") => {
                    return refuse(format!(
                        "{name} cannot run: its definition says that {file} is qcow2, and it is not"
                    ));
                }
                ("raw", "qcow2") => self
                    .lines
                    .push(format!("Warning: {name} opens {file} as raw, although it looks like qcow2.")),
                _ => {}
            }
        }
        Ok(())
    }

    pub(super) fn why_immovable(&self, guest: &VmDefinition, fit: &Fit) -> Option<String> {
        let is_pv = guest.hypervisor == Hypervisor::Xl && XlConfig::parse(&guest.text).is_pv();
        let pv = (is_pv && self.hosts.all.iter().all(|host| !host.facts.migrates_pv))
            .then_some("this Xen cannot migrate PV guests");
        let mut storage = guest.needs.iter().flat_map(|need| fit.storage(&self.work, need));
        let single = storage
            .find(|one| one.kind() != ResourceKind::Clone)
            .map(|one| format!("{} runs on one host at a time", one.id()));
        let has_old_swtpm = fit
            .ties
            .iter()
            .any(|((need, _), hosts)| *need == Requirement::TpmMigration && hosts.contains(&fit.home));
        let tpm = has_old_swtpm.then_some("swtpm before 0.8 cannot hand over its TPM");
        guest.immovable.clone().or(pv.or(tpm).map(str::to_owned)).or(single)
    }

    /// Adds a resource for a VM.
    pub(super) fn add(&mut self, guest: &VmDefinition, meta: &[(&str, &str)]) {
        let id = guest.id();
        let mut all: Vec<(&str, &str)> = hafen_vm_config::recovery_defaults(&self.work);
        all.retain(|(name, _)| meta.iter().all(|(given, _)| given != name));
        let primitive = guest.add_to(&mut self.work, &[meta, &all].concat());
        set_value(&mut self.work, primitive, "meta_attributes", "allow-migrate", true);
        if self.work.resource(&id).is_some_and(|one| one.meta(ON_GUEST_FAILURE).is_none()) {
            set_value(
                &mut self.work,
                primitive,
                "meta_attributes",
                ON_GUEST_FAILURE,
                OnFailure::Restart.as_str(),
            );
        }
        if self
            .work
            .resource(&id)
            .is_some_and(|one| matches!(one.meta("resource-stickiness"), None | Some("0")))
        {
            set_value(&mut self.work, primitive, "meta_attributes", "resource-stickiness", 1);
        }
        for host in self.base.configured_nodes().filter(|_| !self.base.property_boolean("symmetric-cluster"))
        {
            let host = host.uname();
            constrain(
                &mut self.work,
                "rsc_location",
                &format!("{id}-on-{host}"),
                &[("rsc", &id), ("node", host), ("score", "0")],
            );
        }
    }

    /// Stores a resource's definition, with the sizes, constraints and settings derived from it.
    pub(super) fn store(&mut self, id: &str, guest: VmDefinition, fit: &Fit) {
        let Some(resource) = self.work.resource(id) else { return };
        let primitive = resource.element().node();
        let old_default = resource.operation("migrate_to", 0).map(|one| one.element());
        let old_default = old_default
            .filter(|one| one.attribute("timeout") == Some(OLD_MIGRATION_TIMEOUT))
            .map(Element::node);
        let is_undecided = resource.instance_attribute("assume_shared_storage").is_none();
        let old = VmDefinition::stored(&self.base, id).and_then(Result::ok).unwrap_or_default();
        match (self.why_immovable(&guest, fit), resource.meta_boolean("allow-migrate")) {
            (Some(why), true) => {
                self.lines.push(format!("  It moves by shutdown and start, because {why}."));
                set_value(&mut self.work, primitive, "meta_attributes", "allow-migrate", false);
            }
            (None, false) if old.immovable.is_some() => {
                self.lines.push(
                    "  It migrates live from now on, unless it still runs with the old definition."
                        .to_owned(),
                );
                set_value(&mut self.work, primitive, "meta_attributes", "allow-migrate", true);
            }
            _ => {}
        }
        // The hosts have just proved that the storage is shared, which libvirt cannot detect.
        let is_shared = fit.offers.values().any(|offer| offer.looks_local)
            && fit.unconfirmed.is_empty()
            && self.hosts.all.len() > fit.unfit().len() + 1;
        if guest.hypervisor == Hypervisor::Kvm && is_shared && is_undecided {
            set_value(&mut self.work, primitive, "instance_attributes", "assume_shared_storage", true);
        }
        set_value(&mut self.work, primitive, "meta_attributes", DEFINITION, guest.packed());
        self.set_guest_sizes(primitive, &guest);
        old_default
            .into_iter()
            .for_each(|op| self.work.document_mut().set_attribute(op, "timeout", &guest.migration_timeout()));
        for storage in guest.needs.iter().flat_map(|need| fit.storage(&self.base, need)).map(Resource::id) {
            if order_after(&mut self.work, id, storage) {
                self.lines.push(format!("  It starts after {storage}, and on the same host."));
            }
        }
        self.lines.extend(fit.words().lines().skip(1).map(str::to_owned));
        let unchecked: Vec<String> = guest.unchecked.difference(&old.unchecked).cloned().collect();
        if !unchecked.is_empty() {
            self.lines.push(format!(
                "  Not checked on the hosts: {}. Hafen has no test for that, so a problem shows only when the VM starts there.",
                names(&unchecked)
            ));
        }
        let older = fit
            .partly_checked
            .iter()
            .map(|host| format!("  Not all was checked on {host}, which has an older release."));
        self.lines.extend(older);
        self.set_bans(id, &guest, fit);
        self.guests.push((id.to_owned(), guest));
    }

    fn set_bans(&mut self, id: &str, guest: &VmDefinition, fit: &Fit) {
        let mut banned = Vec::new();
        for host in &self.hosts.all {
            if !host.facts.hypervisors.contains(&guest.hypervisor) || fit.unfit().contains(host.name()) {
                Ban::Unfit.add(&mut self.work, id, host.name());
                banned.push(host.name().to_owned());
            } else if !fit.unconfirmed.contains(host.name())
                && [Ban::Unfit, Ban::Lacking]
                    .map(|ban| self.work.delete_id(&ban.id(id, host.name())))
                    .contains(&true)
            {
                self.lines.push(format!("  It may run on {} again.", host.name()));
            }
        }
        self.lines.extend((!banned.is_empty()).then(|| format!("  It is kept off {}.", names(&banned))));
    }

    /// Fills in the hosts' sizes. With its first VM, a cluster begins to place by utilization, unless that would disturb
    /// anything.
    pub(super) fn count_capacity(&mut self, live: &Cib) {
        self.measure_hosts();
        if all_stored(&self.base).next().is_some() {
            return;
        }
        let mut after = self.as_probed(reconfigured(live, &self.work));
        after.set_property("placement-strategy", "balanced");
        let is_harmless = preview(live, &after, now()).consequences.iter().all(|one| one.is(Verb::Start))
            && Capacity::of(&after, now()).shortfall(&[]).is_none();
        let settings = [
            ("placement-strategy", "balanced", is_harmless, "VMs start only where they fit"),
            ("capacity-policy", "warn", true, "you are warned when VMs would not survive the loss of a host"),
        ];
        for (name, value, is_wanted, effect) in settings {
            if is_wanted && self.work.configured_property(name).is_none() {
                self.work.set_property(name, value);
                self.lines.push(format!("Set {name}={value}: {effect}."));
            }
        }
    }

    /// Returns the CIB with a status in which the new resources are started on the hosts where their VMs already run.
    pub(super) fn as_probed(&self, mut cib: Cib) -> Cib {
        for (id, guest) in self.guests.iter().filter(|(id, _)| self.base.resource(id).is_none()) {
            let (Ok(Some((host, _))), Some(resource)) =
                (self.hosts.running(&guest.name), self.work.resource(id))
            else {
                continue;
            };
            let state = cib.node_states().find(|state| state.attribute("uname") == Some(&host));
            let Some(histories) =
                state.and_then(|state| state.child("lrm")?.child("lrm_resources")).map(Element::node)
            else {
                continue;
            };
            let parameters: BTreeMap<_, _> = resource
                .instance_attributes()
                .into_iter()
                .map(|(name, value)| (name.to_owned(), value.to_owned()))
                .collect();
            let history =
                cib.document_mut().append_new(histories, "lrm_resource").with("id", id).with("class", "ocf");
            let history = history.with("provider", "hafen").with("type", resource.agent_type()).node();
            let start = cib
                .document_mut()
                .append_new(history, "lrm_rsc_op")
                .with("id", &format!("{id}_start_0"))
                .with("operation", "start");
            let start = ["call-id", "rc-code", "op-status", "interval"]
                .iter()
                .fold(start, |start, name| start.with(name, "0"));
            start.with("transition-key", "0:0:0:import").with("op-digest", &parameters_digest(&parameters));
        }
        cib
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::vms::Hosts;

    /// Stores a definition of `web` with these devices, and returns whether the VM may then migrate.
    fn migrates_with(cib: &mut Cib, devices: &str) -> bool {
        let xml = format!(
            "<domain type='kvm'><name>web</name><memory unit='GiB'>1</memory><vcpu>1</vcpu>\
             <os><type arch='x86_64' machine='q35'>hvm</type></os><devices>{devices}</devices></domain>"
        );
        let guest = VmDefinition::parse(&xml).expect("a definition");
        let fit = Fit {
            home: "a".to_owned(),
            offers: BTreeMap::new(),
            ties: BTreeMap::new(),
            partly_checked: BTreeSet::new(),
            unconfirmed: BTreeSet::new(),
        };
        let mut change = PreparedChange::unchanged(cib.clone(), Hosts::default());
        if cib.resource("web").is_none() {
            change.add(&guest, &[]);
        }
        change.store("web", guest, &fit);
        *cib = change.work;
        cib.resource("web").expect("the VM").meta_boolean("allow-migrate")
    }

    #[test]
    fn a_vm_migrates_again_without_its_passed_through_device_unless_the_user_forbids_it() {
        let mut cib = Cib::new();
        assert!(!migrates_with(&mut cib, "<hostdev type='usb'/>"));
        assert!(migrates_with(&mut cib, ""));
        let primitive = cib.resource("web").expect("the VM").element().node();
        set_value(&mut cib, primitive, "meta_attributes", "allow-migrate", false);
        assert!(!migrates_with(&mut cib, ""));
    }
}
