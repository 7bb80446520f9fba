//! Power actions on libvirt's domains.

use hafen_cib::Document;
use hafen_operations::power::{ActReply, PowerAction};
use hafen_sys::{Deadline, ProcessIdentity};

use super::shutdown::ends_at_reboot;
use super::{Handle, IO_ERROR, IS_PAUSED, REBOOT_ENDS_IT, SECOND_COPY, UNFINISHED_MIGRATION};
use crate::libvirt::client::{Client, Domain, XML_LIVE};
use crate::libvirt::identity::DomainIdentity;
use crate::libvirt::state::{DomainState, MigrationMark, Presence};
use crate::libvirt::{LibvirtDriver, qemu};

/// Returns the QEMU process of the domain that the agent has seen running as this resource.
pub(super) fn process(resource: &str) -> Result<Option<ProcessIdentity>, String> {
    let Some(identity) = DomainIdentity::noted(resource) else { return Ok(None) };
    let all = qemu::active().map_err(|error| format!("cannot list libvirt's domains: {error}"))?;
    let found = all.into_iter().find(|(_, uuid, _)| Some(*uuid) == identity.uuid);
    Ok(found.and_then(|(_, _, pid)| ProcessIdentity::of(pid).ok()))
}

pub(super) fn act(
    resource: &str,
    handle: Handle,
    action: PowerAction,
    deadline: Deadline,
) -> Result<ActReply, String> {
    let Some(identity) = DomainIdentity::noted(resource) else { return Ok(ActReply::Gone) };
    let driver = match handle {
        Handle::Process(_) if qemu::is_migrating(&identity) => return Ok(ActReply::Migrating),
        // Not through libvirtd, which may be the reason why a stop hangs.
        Handle::Process(process) if action == PowerAction::ForceOff => {
            return super::force_off(resource, || super::end_process(process, deadline));
        }
        Handle::Process(_) => LibvirtDriver::Qemu,
        Handle::XenDomain(_) => LibvirtDriver::Xen,
    };
    let mut client = Client::open(driver.uri(), deadline)?;
    let Some(domain) = client.find(&identity)? else { return Ok(ActReply::Gone) };
    let state = client.state(&domain)?.map_or(DomainState::Off, DomainState::of);
    let element = client.metadata(&domain)?.and_then(|xml| Document::parse(&xml).ok());
    // libvirtd may have been slow to answer, so check the instance again.
    let is_same = match handle {
        Handle::Process(process) => process.is_running(),
        Handle::XenDomain(id) => domain.id() == id,
    };
    if !is_same || state == DomainState::Off {
        return Ok(ActReply::Gone);
    }
    if action == PowerAction::ForceOff {
        return super::force_off(resource, || Ok(client.destroy(&domain)?));
    }
    // The guest must not write before its new chain is stored.
    if driver == LibvirtDriver::Qemu
        && state == DomainState::Suspended
        && client.pivot_mark(&domain)?.is_some()
    {
        return Err(
            "it is paused for the switch of a disk, and resumes by itself. See `hafen status`".to_owned()
        );
    }
    if is_needed(action, state, element.map(|element| MigrationMark::of(element.root())))? {
        call(&mut client, &domain, action)?;
    }
    Ok(ActReply::Done)
}

/// Returns whether an action would change a domain in this state, or the reason why it is refused.
fn is_needed(
    action: PowerAction,
    state: DomainState,
    mark: Option<MigrationMark>,
) -> Result<bool, &'static str> {
    match (state, action) {
        (DomainState::Running, action) => Ok(action != PowerAction::Resume),
        _ if mark.is_some_and(|mark| mark.is_foreign) => Err(SECOND_COPY),
        _ if Presence::of(state, mark) != Presence::Owned => Err(UNFINISHED_MIGRATION),
        (DomainState::PausedByMigration, _) => Err(UNFINISHED_MIGRATION),
        (DomainState::PausedByIoError, _) => Err(IO_ERROR),
        (DomainState::Suspended, PowerAction::Resume) => Ok(true),
        (DomainState::Suspended, PowerAction::Pause) => Ok(false),
        (DomainState::Suspended, _) => Err(IS_PAUSED),
        (DomainState::Broken(why), _) => Err(why),
        (DomainState::Paused | DomainState::Off, _) => {
            Err("libvirt has paused it for a job, such as a snapshot")
        }
    }
}

fn call(client: &mut Client, domain: &Domain, action: PowerAction) -> Result<(), String> {
    if matches!(action, PowerAction::Reboot | PowerAction::Reset) {
        let xml = client.xml(domain, XML_LIVE)?.and_then(|xml| Document::parse(&xml).ok());
        if xml.is_none_or(|xml| ends_at_reboot(xml.root())) {
            return Err(REBOOT_ENDS_IT.to_owned());
        }
    }
    match action {
        PowerAction::Reboot => client.reboot(domain)?,
        PowerAction::Reset => client.reset(domain)?,
        PowerAction::Pause => client.suspend(domain)?,
        PowerAction::Resume => client.resume(domain)?,
        PowerAction::Stop => client.shut_down(domain)?,
        PowerAction::Start | PowerAction::ForceOff => {
            return Err(super::unsupported(action));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_users_pause_of_the_owned_copy_is_resumed() {
        let mark =
            |has_arrived, is_foreign| Some(MigrationMark { has_arrived, was_suspended: true, is_foreign });
        for (state, mark, expected) in [
            (DomainState::Suspended, None, Ok(true)),
            (DomainState::Running, None, Ok(false)),
            (DomainState::Suspended, mark(true, true), Err(SECOND_COPY)),
            (DomainState::Suspended, mark(true, false), Err(UNFINISHED_MIGRATION)),
            (DomainState::PausedByMigration, mark(false, false), Err(UNFINISHED_MIGRATION)),
            (DomainState::PausedByMigration, None, Err(UNFINISHED_MIGRATION)),
            (DomainState::PausedByIoError, None, Err(IO_ERROR)),
        ] {
            assert_eq!(is_needed(PowerAction::Resume, state, mark), expected, "{state:?} {mark:?}");
        }
    }
}
