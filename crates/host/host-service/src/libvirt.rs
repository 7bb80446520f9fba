//! The libvirt calls behind `hafen vm`: listing domains, reading and changing their definitions, and finding their consoles.

use std::fs;

use hafen_api::ConsoleKind;
use hafen_cib::xml::escaped_value;
use hafen_cib::{Document, Element};
use hafen_hypervisor::libvirt::client::{Client, Domain, SOCKET, XML_DEFINED, XML_LIVE, XML_MIGRATABLE};
use hafen_hypervisor::libvirt::identity::DomainIdentity;
use hafen_hypervisor::libvirt::state::DomainState;
use hafen_hypervisor::libvirt::wire::CallError;
use hafen_hypervisor::libvirt::{LibvirtDriver, disks, qemu};
use hafen_hypervisor::xen::xl::is_no_xen_host;
use hafen_operations::hypervisor::{ReportedVm, identities};
use hafen_vm_definition::{
    ChangeScope, Hardware, Hypervisor, UpdatedDefinition, VmDefinition, keeping_tpm_state,
};

use crate::console::Endpoint;
use crate::deadline;

/// Name prefix of a domain that is defined only briefly, to have libvirt validate it. The process id follows.
const TRIAL: &str = "hafen-trial-";

pub(crate) struct Libvirt(Client);

/// Connects to each libvirt driver of this host. An error means that libvirt may have VMs but cannot be queried.
pub(crate) fn connections() -> Result<Vec<(Hypervisor, Libvirt)>, String> {
    if !fs::exists(SOCKET).unwrap_or(true) && !qemu::has_records() {
        return Ok(Vec::new());
    }
    let mut all = Vec::new();
    let xen = (!is_no_xen_host()).then_some((Hypervisor::LibvirtXen, LibvirtDriver::Xen));
    for (hypervisor, driver) in [(Hypervisor::Kvm, LibvirtDriver::Qemu)].into_iter().chain(xen) {
        match Client::open(driver.uri(), deadline()) {
            Ok(client) => all.push((hypervisor, Libvirt(client))),
            // That driver is not installed.
            Err(CallError::Refused { .. }) if driver == LibvirtDriver::Xen || !qemu::has_records() => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(all)
}

impl Libvirt {
    pub(crate) fn of(vm: &VmDefinition) -> Result<Self, String> {
        let driver = if vm.hypervisor == Hypervisor::Kvm { LibvirtDriver::Qemu } else { LibvirtDriver::Xen };
        Ok(Self(Client::open(driver.uri(), deadline())?))
    }

    fn find(&mut self, name: &str) -> Result<Option<Domain>, String> {
        Ok(self.0.find(&DomainIdentity { name: name.to_owned(), uuid: None })?)
    }

    /// Returns a domain's XML, or `None` if it is not running.
    fn live_xml(&mut self, domain: &Domain, flags: u32) -> Result<Option<String>, String> {
        match self.0.state(domain)?.map(DomainState::of) {
            None | Some(DomainState::Off) => Ok(None),
            Some(_) => Ok(self.0.xml(domain, flags)?),
        }
    }

    pub(crate) fn running(&mut self, name: &str) -> Result<Option<VmDefinition>, String> {
        let Some(domain) = self.find(name)? else { return Ok(None) };
        self.live_xml(&domain, XML_MIGRATABLE)?.as_deref().map(VmDefinition::parse).transpose()
    }

    pub(crate) fn guests(&mut self) -> Result<Vec<ReportedVm>, String> {
        let mut all = Vec::new();
        let is_listed =
            |name: &str| name != "Domain-0" && !name.starts_with(hafen_vm_definition::TEST_RESTORE_PREFIX);
        for domain in self.0.all()?.into_iter().filter(|domain| is_listed(&domain.name)) {
            if let Some(pid) = domain.name.strip_prefix(TRIAL) {
                if !pid.parse().is_ok_and(hafen_sys::is_running) {
                    // A killed session left this domain behind. Another session may be removing it too.
                    let _ = self.0.undefine(&domain);
                }
            } else if let Some(defined) = self.0.xml(&domain, XML_DEFINED)? {
                let live = self.live_xml(&domain, XML_MIGRATABLE)?;
                let defined = VmDefinition::parse(&defined);
                let obstacle = match &defined {
                    Ok(_) => self.obstacle(&domain, live.as_deref()),
                    Err(why) => Some(format!("cannot be read: {why}")),
                };
                all.push(ReportedVm {
                    busy: live.as_ref().and_then(|_| self.why_busy(&domain)),
                    is_running: live.is_some(),
                    defined: defined.ok(),
                    live: live.and_then(|xml| VmDefinition::parse(&xml).ok()),
                    file: None,
                    obstacle,
                    name: domain.name,
                });
            }
        }
        Ok(all)
    }

    /// Returns the reason why a running domain cannot migrate at the moment.
    fn why_busy(&mut self, domain: &Domain) -> Option<String> {
        let has_job = || disks::has_block_job(&DomainIdentity { name: domain.name.clone(), uuid: None });
        let why = match self.0.has_snapshots(domain) {
            true => {
                "libvirt has snapshots of it. `virsh snapshot-delete` removes one; with --metadata its data stays"
            }
            false => has_job().then_some("a block job is moving one of its disks")?,
        };
        Some(why.to_owned())
    }

    /// Returns the names of the domains that cannot migrate at the moment.
    pub(crate) fn busy_domains(&mut self) -> Result<Vec<String>, String> {
        let all = self.0.all()?.into_iter();
        Ok(all.filter(|domain| self.why_busy(domain).is_some()).map(|domain| domain.name).collect())
    }

    /// Returns the definition, updated with the changes of its running domain.
    pub(crate) fn follow(
        &mut self,
        vm: &VmDefinition,
        scope: ChangeScope,
    ) -> Result<UpdatedDefinition, String> {
        let domain = self.find(&vm.name)?.ok_or_else(|| format!("{} is not running", vm.name))?;
        disks::follow(&mut self.0, &domain, vm, scope)
    }

    pub(crate) fn set_baseline(&mut self, vm: &VmDefinition, baseline: &Hardware) -> Result<(), String> {
        let domain = self.find(&vm.name)?.ok_or("it is not here any more")?;
        disks::set_baseline(&mut self.0, &domain, baseline)
    }

    fn obstacle(&mut self, domain: &Domain, live: Option<&str>) -> Option<String> {
        let why = if self.0.has_saved_state(domain) {
            "is saved to this host's disk. Start it first"
        } else if self.0.has_snapshots(domain) {
            "has snapshots that only this host knows of. Remove them with `virsh snapshot-delete`; with --metadata they stay in the image"
        } else if live.and_then(keeping_tpm_state).is_some() {
            "has a TPM whose state libvirt would delete at the next stop. Shut it down for the import"
        } else {
            return None;
        };
        Some(why.to_owned())
    }

    /// Returns the definition as libvirt would store it. Defines a temporary domain, because libvirt has no call that only
    /// validates.
    pub(crate) fn complete(&mut self, vm: &VmDefinition, is_strict: bool) -> Result<VmDefinition, String> {
        let name = format!("{TRIAL}{}", std::process::id());
        let trial = vm.renamed(&name, &identities().uuid())?;
        let trial = keeping_tpm_state(&trial).unwrap_or(trial);
        let domain =
            self.0.define(&trial, is_strict).map_err(|error| format!("libvirt refuses it: {error}"))?;
        let xml = self.0.xml(&domain, XML_DEFINED);
        self.0.undefine(&domain)?;
        // The name is also in the paths that libvirt has chosen.
        let xml = xml?.ok_or("libvirt has lost the definition")?.replace(&name, &escaped_value(&vm.name));
        let uuid = vm.uuid.clone().unwrap_or_else(|| identities().uuid());
        VmDefinition::parse(&VmDefinition::parse(&xml)?.renamed(&vm.name, &uuid)?)
    }

    pub(crate) fn balloon(&mut self, vm: &VmDefinition) -> Result<(), String> {
        let domain = self.find(&vm.name)?.ok_or("it is not here any more")?;
        Ok(self.0.set_memory(&domain, vm.sizes.memory_mib << 10)?)
    }

    /// Removes libvirt's own definition and autostart flag, and keeps a backup of the file. A running VM keeps running.
    pub(crate) fn release(&mut self, vm: &VmDefinition) -> Result<(), String> {
        let Some(domain) = self.find(&vm.name)? else { return Ok(()) };
        self.0.disable_autostart(&domain)?;
        let folder = if vm.hypervisor == Hypervisor::Kvm { "qemu" } else { "libxl" };
        let file = format!("/etc/libvirt/{folder}/{}.xml", domain.name);
        if fs::exists(&file).unwrap_or(false) {
            fs::copy(&file, format!("{file}.before-hafen"))
                .map_err(|error| format!("cannot keep a copy of {file}: {error}"))?;
        }
        Ok(self.0.undefine(&domain)?)
    }
}

/// Returns a resource's console, or `None` if libvirt does not run it on this host.
pub(crate) fn console(resource: &str, kind: ConsoleKind) -> Result<Option<Endpoint>, String> {
    let Some(identity) = DomainIdentity::noted(resource) else { return Ok(None) };
    for (_, mut libvirt) in connections()? {
        let Some(domain) = libvirt.0.find(&identity)? else { continue };
        let Some(xml) = libvirt.live_xml(&domain, XML_LIVE)? else { continue };
        let document = Document::parse(&xml).map_err(|error| error.to_string())?;
        let mut devices = document.root().children_named("devices").flat_map(Element::children);
        let (found, device) = match kind {
            ConsoleKind::Serial => (devices.find_map(serial_port), "<serial type='pty'/>"),
            ConsoleKind::Screen => (devices.find_map(screen), "<graphics type='vnc'/>"),
        };
        let missing = || {
            format!("{resource} has no {device}. Add it with `hafen vm edit {resource}`, then restart the VM")
        };
        return found.map(Some).ok_or_else(missing);
    }
    Ok(None)
}

fn serial_port(device: Element<'_>) -> Option<Endpoint> {
    let source = device.child("source").filter(|_| matches!(device.name(), "serial" | "console"))?;
    let path = source.attribute("path")?.to_owned();
    match device.attribute("type")? {
        "pty" => Some(Endpoint::Terminal(path)),
        "unix" if source.attribute("mode") == Some("bind") => Some(Endpoint::Socket(path)),
        _ => None,
    }
}

fn screen(device: Element<'_>) -> Option<Endpoint> {
    let device =
        Some(device).filter(|one| one.name() == "graphics" && one.attribute("type") == Some("vnc"))?;
    let listen = |name| device.child("listen")?.attribute(name);
    let socket = listen("socket").map(|path| Endpoint::Socket(path.to_owned()));
    let address = listen("address").and_then(|address| address.parse().ok());
    socket.or_else(|| Some(Endpoint::Port(address, device.attribute("port")?.parse().ok()?)))
}
