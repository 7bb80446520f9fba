//! Power actions on the VMs of `ocf:hafen:xen`.

use hafen_operations::power::{ActReply, PowerAction, VmBackend, VmTarget};
use hafen_sys::Deadline;

use super::{IS_PAUSED, REBOOT_ENDS_IT, SECOND_COPY, UNFINISHED_MIGRATION};
use crate::libvirt::identity::DomainIdentity;
use crate::xen::notes::{Note, Notes};
use crate::xen::state::CopyState;
use crate::xen::xl::{Domain, Xl};

/// Returns the VM's domain. One that a migration has renamed does not count.
pub(super) fn domain(vm: &VmTarget, deadline: Deadline) -> Result<Option<Domain>, String> {
    let name = match vm.backend {
        VmBackend::Xl => Notes::of(&vm.resource).read(Note::Name),
        _ => DomainIdentity::noted(&vm.resource).map(|identity| identity.name),
    };
    let Some(name) = name else { return Ok(None) };
    Ok(Xl { deadline }.guests()?.into_iter().find(|domain| domain.name == name))
}

pub(super) fn act(
    vm: &VmTarget,
    id: u32,
    action: PowerAction,
    deadline: Deadline,
) -> Result<ActReply, String> {
    let (xl, notes) = (Xl { deadline }, Notes::of(&vm.resource));
    let Some(domain) = domain(vm, deadline)?.filter(|domain| domain.id == id) else {
        return Ok(ActReply::Gone);
    };
    let state = CopyState::of(&domain);
    match (action, domain.is_paused()) {
        _ if state == CopyState::Suspended => return Ok(ActReply::Migrating),
        (PowerAction::ForceOff, _) => {
            return super::force_off(&vm.resource, || Ok(xl.on(&domain, "destroy", &[])?));
        }
        _ if state == CopyState::Ended => return Ok(ActReply::Gone),
        (_, true) if notes.read(Note::Foreign) == Some(id.to_string()) => return Err(SECOND_COPY.to_owned()),
        (_, true) if state != CopyState::Running || notes.read(Note::Left).is_some() => {
            return Err(UNFINISHED_MIGRATION.to_owned());
        }
        (PowerAction::Pause, true) | (PowerAction::Resume, false) => {}
        (PowerAction::Resume, true) => xl.on(&domain, "unpause", &[])?,
        (_, true) => return Err(IS_PAUSED.to_owned()),
        // The monitor takes a paused domain without CPU time for a failed start.
        (PowerAction::Pause, false) if !domain.has_run => return Err("it has only just started".to_owned()),
        (PowerAction::Pause, false) => xl.on(&domain, "pause", &[])?,
        (PowerAction::Reboot, false) if xl.config(&domain)?["on_reboot"] != "restart" => {
            return Err(REBOOT_ENDS_IT.to_owned());
        }
        (PowerAction::Reboot, false) => drop(xl.run("reboot", &["-F", &id.to_string()])?),
        (PowerAction::Stop, false) => drop(xl.run("shutdown", &["-F", &id.to_string()])?),
        (PowerAction::Start | PowerAction::Reset, false) => {
            return Err(super::unsupported(action));
        }
    }
    Ok(ActReply::Done)
}
