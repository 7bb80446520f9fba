//! Lists Xen's domains, and pauses a copy that the cluster did not start.

use hafen_sys::Deadline;
use hafen_vm_config::{DomainId, PauseReason, VmCopy};

use super::names::base_name;
use super::notes::{Note, Notes};
use super::state::CopyState;
use super::xl::{Xl, is_no_xen_host};

/// Returns the domain that the agent last identified as this resource.
pub fn noted(resource: &str) -> Option<DomainId> {
    Notes::of(resource).read(Note::Name).map(|name| DomainId { name, uuid: None })
}

/// Returns the domains that can still run, including libvirt's, each with the reason of its pause, if any. Ignores the pauses of
/// a start, a reboot or a migration.
pub fn domains(deadline: Deadline) -> Result<Vec<(DomainId, VmCopy, Option<PauseReason>)>, String> {
    if is_no_xen_host() {
        return Ok(Vec::new());
    }
    let living =
        Xl { deadline }.guests()?.into_iter().filter(|domain| CopyState::of(domain) != CopyState::Ended);
    let listed = living.map(|domain| {
        let name = base_name(&domain.name).to_owned();
        let copy = VmCopy {
            instance: domain.id.into(),
            is_running: CopyState::of(&domain) == CopyState::Running && !domain.is_paused(),
            is_migrating: name != domain.name,
            started: None,
        };
        let is_paused =
            CopyState::of(&domain) == CopyState::Running && domain.is_paused() && !copy.is_migrating;
        (DomainId { name, uuid: None }, copy, is_paused.then_some(PauseReason::Other))
    });
    Ok(listed.collect())
}

/// Pauses a domain. The note keeps later probes from reporting it as running.
pub fn pause(resource: &str, domain_id: u64, deadline: Deadline) -> Result<(), String> {
    let id = domain_id.to_string();
    Notes::of(resource).try_write(Note::Foreign, &id);
    Ok(Xl { deadline }.run("pause", &[&id]).map(drop)?)
}
