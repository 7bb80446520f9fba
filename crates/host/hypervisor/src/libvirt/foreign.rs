//! Lists libvirt's QEMU domains, and pauses a copy that the cluster did not start.
//!
//! The list comes from libvirt's PID files. A connection would start libvirtd through its socket unit, and would wait for one
//! that hangs. libvirtd is asked only about a domain whose state matters.

use hafen_sys::{Deadline, ProcessIdentity};
use hafen_vm_config::{DomainId, PauseReason};

use super::client::Client;
use super::identity::{DomainIdentity, Uuid};
use super::state::{DomainState, MigrationMark};
use super::{LibvirtDriver, qemu};

pub fn domain_id(name: String, uuid: Option<Uuid>) -> DomainId {
    DomainId { name, uuid: uuid.map(|uuid| format!("{:032x}", u128::from_be_bytes(uuid.0))) }
}

/// Returns the domain that was last seen running as this resource.
pub fn noted(resource: &str) -> Option<DomainId> {
    DomainIdentity::noted(resource).map(|identity| domain_id(identity.name, identity.uuid))
}

/// Returns the QEMU domains that have a process.
pub fn domains() -> Result<Vec<(DomainId, ProcessIdentity)>, String> {
    let all = qemu::active().map_err(|error| format!("cannot list libvirt's domains: {error}"))?;
    let with_process =
        |(name, uuid, pid)| Some((domain_id(name, Some(uuid)), ProcessIdentity::of(pid).ok()?));
    Ok(all.into_iter().filter_map(with_process).collect())
}

/// Returns the reason why a QEMU domain is paused, from libvirtd's status file. Ignores the short pauses of a start, a migration,
/// a snapshot or a shutdown.
pub fn pause_of(name: &str) -> Option<PauseReason> {
    match qemu::pause_reason(name)?.as_str() {
        "user" => qemu::suspension(name),
        "ioerror" => Some(PauseReason::IoError),
        "migration" | "starting up" | "shutdown" | "snapshot" => None,
        _ => Some(PauseReason::Other),
    }
}

/// Whether a QEMU domain runs, and whether it is migrating.
pub fn inspect(name: &str, deadline: Deadline) -> Result<(bool, bool), String> {
    let identity = DomainIdentity { name: name.to_owned(), uuid: None };
    let mut client = Client::open(LibvirtDriver::Qemu.uri(), deadline)?;
    let domain = client.find(&identity)?.ok_or("libvirtd does not know the domain")?;
    let is_running = client.state(&domain)?.map(DomainState::of) == Some(DomainState::Running);
    Ok((is_running, qemu::is_migrating(&identity)))
}

/// Pauses a domain, and marks it as foreign so that later probes do not report it as running.
pub fn pause(resource: &str, name: &str, is_xen: bool, deadline: Deadline) -> Result<(), String> {
    let driver = if is_xen { LibvirtDriver::Xen } else { LibvirtDriver::Qemu };
    let mut client = Client::open(driver.uri(), deadline)?;
    let identity = DomainIdentity { name: name.to_owned(), uuid: None };
    let domain = client.find(&identity)?.ok_or("libvirtd does not know the domain")?;
    DomainIdentity::forget(resource);
    let marked = client.set_metadata(&domain, Some(MigrationMark::FOREIGN_XML));
    client.suspend(&domain)?;
    marked.map_err(|error| format!("it is paused, but could not be marked: {error}"))
}
