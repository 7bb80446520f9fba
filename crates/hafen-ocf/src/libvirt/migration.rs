//! Live migration, and the steps that settle a broken one (`hafen_protocol::handover`).

use std::os::unix::fs::{MetadataExt, chown};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

use hafen_cib::Document;
use hafen_protocol::handover::{Found, Step};
use hafen_setup::Paths;
use hafen_setup::corosync_conf::CorosyncConf;

use super::client::{self, Client, Domain, Route};
use super::guest::{Guest, Sight};
use super::parameters::{Driver, Parameters};
use super::state::{Mark, Presence, State};
use super::wire::CallError;
use super::{daemon, qemu};
use crate::hypervisor::real;
use crate::outcome::AgentError;

/// A transfer that sends nothing for this long has failed.
const STALL_LIMIT: Duration = Duration::from_secs(60);
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);
const ABORT_INTERVAL: Duration = Duration::from_millis(200);

/// A host's first Corosync address: its name need not resolve.
fn address_of(host: &str) -> Option<String> {
    let conf: CorosyncConf = std::fs::read_to_string(Paths::default().corosync_conf()).ok()?.parse().ok()?;
    let address = conf.node(host)?.addresses.into_values().next()?;
    Some(if address.contains(':') { format!("[{address}]") } else { address })
}

fn route(parameters: &Parameters, target: &str, address: &str) -> Route {
    let dedicated = parameters.migration_network_suffix.as_ref().map(|suffix| match target.split_once('.') {
        Some((host, domain)) => format!("{host}{suffix}.{domain}"),
        None => format!("{target}{suffix}"),
    });
    let scheme = if parameters.driver == Driver::Qemu { "qemu" } else { "xen" };
    let uri = match parameters.migrates_by_ssh {
        // By name, as in known_hosts.
        true => format!("{scheme}+ssh://{}/system?no_tty=1", dedicated.as_deref().unwrap_or(target)),
        false => format!("{scheme}+tls://{address}/system"),
    };
    // The memory goes through the encrypted connection between the daemons, unless QEMU can encrypt it itself.
    let mut route = Route { uri, flags: client::MIGRATE_TUNNELLED, ..Route::default() };
    if parameters.driver == Driver::Xen {
        return route;
    }
    if !parameters.migrates_by_ssh {
        route.flags = client::MIGRATE_TLS;
        let data = format!("tcp://{}", dedicated.as_deref().unwrap_or(address));
        route.parameters = vec![("migrate_uri", data), ("tls.destination", target.to_owned())];
    }
    route.flags |= client::MIGRATE_ABORT_ON_ERROR | client::MIGRATE_AUTO_CONVERGE;
    if parameters.assume_shared_storage {
        route.flags |= client::MIGRATE_UNSAFE;
    }
    Route { speed: Some(parameters.migration_speed_mib).filter(|speed| *speed > 0), ..route }
}

pub(super) fn migrate_to(guest: &Guest) -> Result<(), AgentError> {
    let parameters = &guest.parameters;
    let target =
        guest.operation.migrate_target.as_deref().ok_or_else(|| AgentError::generic("no target is given"))?;
    let route = route(parameters, target, address_of(target).as_deref().unwrap_or(target));
    let mut sight = guest.look()?;
    let _protected = daemon::protect_migration().map_err(|error| AgentError::generic(error.to_string()))?;
    let is_suspended = sight.state == State::Suspended;
    let (client, domain) = sight.domain()?;
    if client.until(guest.soon()).job(domain)?.is_some() {
        return Err(AgentError::generic("libvirt is busy with another job on this VM, such as a backup"));
    }
    client.set_metadata(domain, Some(&Mark::xml(is_suspended)))?;
    if parameters.migration_downtime_ms > 0 && parameters.driver == Driver::Qemu {
        client.set_downtime(domain, parameters.migration_downtime_ms)?;
    }
    transfer(guest, client, domain, route)?;
    match client.until(guest.soon()).state(domain)?.map(State::of) {
        None | Some(State::Off) => Ok(()),
        Some(_) => Err(AgentError::generic("libvirt reports success, but the VM is still here")),
    }
}

/// Migrates on a second connection, and watches the progress on the first.
fn transfer(guest: &Guest, watcher: &mut Client, domain: &Domain, route: Route) -> Result<(), AgentError> {
    let (done, result) = mpsc::channel();
    let (mut sender, sent, deadline) = (guest.connect(guest.soon())?, domain.clone(), guest.deadline);
    thread::spawn(move || done.send(sender.until(deadline).migrate(&sent, &route)).ok());
    let mut progress = (None, Instant::now());
    loop {
        let reason = match result.recv_timeout(PROGRESS_INTERVAL) {
            Ok(Ok(())) => return Ok(()),
            Ok(Err(CallError::Silent)) | Err(RecvTimeoutError::Disconnected) => {
                format!(
                    "it takes longer than the {} s that `op migrate_to timeout` allows",
                    guest.operation.timeout.as_secs()
                )
            }
            Ok(Err(CallError::Refused { code: client::ERROR_MIGRATE_UNSAFE, text })) => {
                format!("{text}. If all hosts do share its disks, set assume_shared_storage=true")
            }
            Ok(Err(CallError::Refused { text, .. })) if text.contains("connect to remote") => {
                format!("{text}. `hafen check` tests the channel")
            }
            Ok(Err(error)) => error.to_string(),
            // libvirt reports no progress for Xen.
            Err(RecvTimeoutError::Timeout) if guest.parameters.driver == Driver::Xen => continue,
            Err(RecvTimeoutError::Timeout) => {
                let bytes = watcher.until(guest.soon()).job(domain).ok().flatten();
                if bytes > progress.0 {
                    progress = (bytes, Instant::now());
                }
                if progress.1.elapsed() < STALL_LIMIT {
                    continue;
                }
                format!("nothing was sent for {} s", STALL_LIMIT.as_secs())
            }
        };
        return Err(AgentError::generic(reason));
    }
}

/// When the other copy ends, its libvirt gives the files that it does not know as shared back to root. QEMU could not reopen them.
fn reclaim_disks(guest: &Guest, client: &mut Client, domain: &Domain) {
    let xml =
        guest.parameters.assume_shared_storage.then(|| client.xml(domain, client::XML_LIVE).ok()?).flatten();
    let Some((xml, (uid, gid))) = xml.as_deref().and_then(|xml| Some((xml, owner_of_images(xml)?))) else {
        return;
    };
    let running = hafen_vm::Guest::parse(xml).unwrap_or_default();
    let disks = running.disks.into_iter().filter(hafen_vm::Disk::is_exclusive).map(|disk| disk.source);
    for path in disks.chain(running.nvram).filter_map(|path| real(&path).ok()) {
        if path.metadata().is_ok_and(|file| file.is_file() && file.uid() == 0)
            && let Err(error) = chown(&path, Some(uid), Some(gid))
        {
            eprintln!("WARNING: cannot give {} to QEMU's user: {error}", path.display());
        }
    }
}

/// The user and group to whom libvirt gives a running domain's files, if it does.
fn owner_of_images(xml: &str) -> Option<(u32, u32)> {
    let document = Document::parse(xml).ok()?;
    let label =
        document.root().children_named("seclabel").find(|one| one.attribute("model") == Some("dac"))?;
    let text = label.child("imagelabel")?.text();
    let (uid, gid) = text.split_once(':')?;
    uid.parse().ok().zip(gid.parse().ok())
}

/// The cluster orders this when it has on record that the source's copy is gone.
pub(super) fn migrate_from(guest: &Guest) -> Result<(), AgentError> {
    let mut sight = guest.look()?;
    if sight.libvirt.is_err() && sight.presence() != Presence::Absent {
        // This is the only copy, so it is worth the wait.
        sight = guest.deadline.poll(|| guest.ask(guest.deadline).ok()).unwrap_or(sight);
    }
    let (presence, stays_paused) = (sight.presence(), sight.mark.is_some_and(|mark| mark.was_suspended));
    let (client, domain) = sight.domain()?;
    match presence {
        Presence::Arrived => {
            reclaim_disks(guest, client, domain);
            if !stays_paused {
                client.resume(domain)?;
            }
        }
        Presence::Owned => {}
        _ => return Err(AgentError::generic("the VM has not arrived")),
    }
    guest.note(domain);
    if let Err(error) = client.set_metadata(domain, None) {
        eprintln!("WARNING: the VM is still marked as migrating: {error}");
    }
    Ok(())
}

/// Ends the migration's job. Until then libvirtd may resume or destroy the source's copy by itself.
fn end_job(guest: &Guest) -> Result<Sight, AgentError> {
    let mut sight = guest.look()?;
    if sight.state == State::Off {
        return Ok(sight);
    }
    let (client, domain) = sight.domain()?;
    // Without the mark the job is somebody else's.
    while client.metadata(domain)?.is_some() && client.job(domain)?.is_some() {
        if guest.deadline.left() < guest.operation.timeout / 4 {
            return Err(AgentError::generic("libvirt does not end the migration job"));
        }
        // It is refused in the last phase.
        let _ = client.abort_job(domain);
        thread::sleep(ABORT_INTERVAL);
    }
    Ok(guest.ask(guest.soon())?)
}

pub(super) fn step(guest: &Guest, step: Step) -> Result<Found, AgentError> {
    if step.is_on_target() {
        return on_target(guest, step);
    }
    let mut sight = end_job(guest)?;
    match (sight.presence(), step) {
        (Presence::Absent, _)
            if guest.parameters.driver == Driver::Qemu && qemu::has_migrated(&guest.identity) =>
        {
            Ok(Found::Left)
        }
        (Presence::Absent | Presence::Incoming | Presence::Arrived, _) => Ok(Found::Absent),
        (Presence::Outgoing, Step::Release) => guest.destroy(&mut sight).map(|()| Found::Left),
        (presence, Step::Resume) => {
            let (client, domain) = sight.domain()?;
            if presence == Presence::Outgoing {
                reclaim_disks(guest, client, domain);
                client.resume(domain)?;
            }
            client.set_metadata(domain, None)?;
            Ok(Found::Running)
        }
        (Presence::Outgoing, _) => Ok(Found::Held),
        (Presence::Owned, _) => Ok(Found::Running),
    }
}

fn on_target(guest: &Guest, step: Step) -> Result<Found, AgentError> {
    let mut sight = guest.look()?;
    match (sight.presence(), step) {
        // Only libvirtd knows whether it runs, or could resume it.
        (Presence::Owned | Presence::Outgoing, _) => sight.domain().map(|_| Found::Running),
        (Presence::Arrived, Step::Inspect) => sight.domain().map(|_| Found::Held),
        (Presence::Absent, _) | (Presence::Incoming, Step::Inspect) => Ok(Found::Absent),
        (Presence::Incoming | Presence::Arrived, _) => {
            guest.destroy(&mut sight)?;
            if sight.libvirt.is_err() {
                // The migration is over, so this look may restart it.
                guest.look()?;
            }
            Ok(Found::Absent)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_memory_is_encrypted_on_every_route() {
        for driver in [Driver::Qemu, Driver::Xen] {
            for migrates_by_ssh in [false, true] {
                let route =
                    route(&Parameters { driver, migrates_by_ssh, ..Parameters::default() }, "b", "10.0.0.2");
                assert_ne!(route.flags & (client::MIGRATE_TLS | client::MIGRATE_TUNNELLED), 0, "{route:?}");
            }
        }
    }

    #[test]
    fn the_suffix_goes_before_the_domain() {
        let parameters =
            Parameters { migration_network_suffix: Some("-fast".into()), ..Parameters::default() };
        let route = route(&parameters, "b.example", "[fd00::2]");
        assert_eq!(
            (&*route.uri, &*route.parameters[0].1),
            ("qemu+tls://[fd00::2]/system", "tcp://b-fast.example")
        );
    }
}
