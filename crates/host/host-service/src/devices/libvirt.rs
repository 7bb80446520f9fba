//! Hot-plugging with libvirt.

use hafen_cib::Document;
use hafen_hypervisor::libvirt::client::{Client, Domain, XML_LIVE};
use hafen_hypervisor::libvirt::identity::DomainIdentity;
use hafen_hypervisor::libvirt::state::{DomainState, MigrationMark, Presence};
use hafen_hypervisor::libvirt::wire::CallError;
use hafen_hypervisor::libvirt::{LibvirtDriver, disks};
use hafen_operations::hypervisor::RunningVm;
use hafen_vm_definition::{HotPlug, Hypervisor, VmDefinition};

use super::{Backend, Step};
use crate::deadline;

/// libvirt has given up waiting for another job on the domain, which may be an earlier try of the same step.
pub(crate) const ERROR_OPERATION_TIMEOUT: u32 = 68;

struct OfLibvirt {
    client: Client,
    domain: Domain,
}

pub(super) fn find(resource: &str, vm: &VmDefinition) -> Result<Option<Box<dyn Backend>>, String> {
    let Some(identity) = DomainIdentity::noted(resource) else { return Ok(None) };
    let driver = if vm.hypervisor == Hypervisor::Kvm { LibvirtDriver::Qemu } else { LibvirtDriver::Xen };
    let mut client = Client::open(driver.uri(), deadline())?;
    let Some(domain) = client.find(&identity)? else { return Ok(None) };
    Ok(Some(Box::new(OfLibvirt { client, domain })))
}

impl Backend for OfLibvirt {
    fn inspect(&mut self, _: &VmDefinition) -> Result<Option<RunningVm>, String> {
        let (client, domain) = (self.client.until(deadline()), &self.domain);
        let state = client.state(domain)?.map_or(DomainState::Off, DomainState::of);
        let mark = client.metadata(domain)?.and_then(|xml| Document::parse(&xml).ok());
        let presence = Presence::of(state, mark.map(|mark| MigrationMark::of(mark.root())));
        // libvirt pauses a domain briefly for a start or a snapshot.
        if presence != Presence::Owned
            || matches!(state, DomainState::Paused | DomainState::PausedByMigration)
        {
            return Ok(None);
        }
        let Some(xml) = client.xml(domain, XML_LIVE)? else { return Ok(None) };
        Ok(Some(RunningVm {
            definition: VmDefinition::of_running(&xml)?,
            is_paused: state != DomainState::Running,
        }))
    }

    fn apply(&mut self, step: &HotPlug, is_forced: bool) -> Step {
        let (client, domain) = (self.client.until(deadline()), &self.domain);
        let outcome = match step {
            HotPlug::Attach(xml) => client.attach_device(domain, xml),
            HotPlug::Detach(xml) => client.detach_device(domain, xml),
            HotPlug::Update(xml) => client.update_device(domain, xml, is_forced),
            _ => return Step::Refused("this step is for xl, not for libvirt".to_owned()),
        };
        match outcome {
            Ok(()) if step.is_unplug() => Step::Pending,
            Ok(()) => Step::Done,
            Err(CallError::Refused { code, text }) if code != ERROR_OPERATION_TIMEOUT => Step::Refused(text),
            Err(_) => Step::Unknown,
        }
    }

    fn agree(&mut self, vm: &VmDefinition, running: &VmDefinition) -> Result<(), String> {
        match vm.agreed_baseline(running) {
            Some(baseline) => disks::set_baseline(self.client.until(deadline()), &self.domain, &baseline),
            None => Ok(()),
        }
    }
}
