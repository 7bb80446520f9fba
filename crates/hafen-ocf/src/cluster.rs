//! Questions of the VM agents to their cluster before a start or a migration. Without a daemon they go on as if nothing were known.

use std::time::Duration;

use hafen_cib::Cib;
use hafen_client::{Client, SOCKET_PATH};
use hafen_domain::Guest;
use hafen_operations::Cluster;
use hafen_site::Site;

use crate::hypervisor::{overlays, real};
use crate::outcome::{AgentError, OcfCode};

const DAEMON_TIMEOUT: Duration = Duration::from_secs(5);

fn daemon() -> Option<Cluster> {
    Client::connect(SOCKET_PATH.as_ref(), DAEMON_TIMEOUT).ok().map(Cluster::of_daemon)
}

pub(crate) fn configuration() -> Option<Cib> {
    daemon()?.cib(false).ok()
}

/// A host's address in the site file's migration network.
pub(crate) fn migration_address(host: &str) -> Option<std::net::IpAddr> {
    Site::stored(&configuration()?).ok()??.migration_addresses.remove(host)
}

/// Whether this host is shutting down, so that a guest which does not migrate is stopped.
pub(crate) fn is_draining() -> bool {
    let status = daemon().and_then(|mut cluster| cluster.client()?.status().ok());
    status.is_some_and(|status| {
        status.hosts.iter().any(|host| host.name == status.host && host.attributes.contains_key("shutdown"))
    })
}

/// Refuses the migration of a guest that has this host's own CPU to a host that lacks some of its features. The hypervisor would not, and
/// the guest would crash when it uses one.
pub(crate) fn refuse_lesser_cpu(target: &str) -> Result<(), AgentError> {
    match daemon().and_then(|mut cluster| cluster.cpu_features_lacking_on(target).ok()) {
        Some(lacking) if !lacking.is_empty() => Err(AgentError::generic(format!(
            "the VM uses this host's CPU, and that of {target} lacks {}",
            lacking.join(", ")
        ))),
        _ => Ok(()),
    }
}

/// Refuses a start from a disk that may be older than the guest's last writes.
pub(crate) fn refuse_stale_disks(resource: &str, guest: &Guest, is_stored: bool) -> Result<(), AgentError> {
    let refuse = |what: String| {
        let fix = match is_stored {
            true => format!("Choose one with `hafen vm resolve {resource} --keep FILE`"),
            false => "Put the right one into the VM's file, and move the other away".to_owned(),
        };
        Err(AgentError::new(OcfCode::Configured, format!("{what}. {fix}")))
    };
    if let Some(job) = guest.disk_log.jobs.first() {
        return refuse(format!(
            "{} was being moved from {} to {} when the VM ended, so either may be outdated",
            job.target, job.from, job.to
        ));
    }
    let mut found = overlays::newer(guest);
    if !found.is_empty() {
        // A guest can make its raw disk look like an overlay of any file.
        let cib = configuration().unwrap_or_default();
        let others = cib
            .primitives()
            .filter_map(|one| Guest::stored(&cib, one.id())?.ok())
            .flat_map(|other| other.disks);
        let raw: Vec<_> =
            others.filter(|disk| disk.format == "raw").filter_map(|disk| real(&disk.source).ok()).collect();
        found.retain(|overlay| raw.iter().all(|path| path.as_os_str() != overlay.file.as_str()));
    }
    found.first().map_or(Ok(()), |overlay| {
        refuse(format!("the disk {} has the newer overlay {}", overlay.base, overlay.file))
    })
}
