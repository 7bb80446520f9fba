//! Inspects and stops a Xen domain with `xl`, without libvirtd.

use std::io;

use hafen_sys::Deadline;

use super::identity::DomainIdentity;
use super::state::DomainState;
use crate::xen::xl::{Domain, Xl};

fn find(identity: &DomainIdentity, deadline: Deadline) -> io::Result<Option<Domain>> {
    let guests = Xl { deadline }.guests().map_err(io::Error::other)?;
    Ok(guests.into_iter().find(|domain| domain.name == identity.name))
}

pub fn probe(identity: &DomainIdentity, deadline: Deadline) -> io::Result<DomainState> {
    Ok(match find(identity, deadline)? {
        None => DomainState::Off,
        Some(domain) if domain.is_paused() => DomainState::Paused,
        Some(_) => DomainState::Running,
    })
}

/// Asks the guest to shut down, and returns whether it has. Returns `None` if the domain cannot be found.
pub fn press_button(identity: &DomainIdentity, deadline: Deadline) -> Option<bool> {
    let domain = find(identity, deadline).ok()??;
    Some(Xl { deadline }.run("shutdown", &["--wait", "-F", &domain.id.to_string()]).is_ok())
}

pub fn destroy(identity: &DomainIdentity, deadline: Deadline) -> io::Result<()> {
    let Some(domain) = find(identity, deadline)? else { return Ok(()) };
    let destroyed = Xl { deadline }.on(&domain, "destroy", &[]).map_err(io::Error::other);
    match find(identity, deadline)? {
        None => Ok(()),
        Some(_) => destroyed.and(Err(io::Error::other("Xen still lists it"))),
    }
}
