//! Live migration with libvirt, and the steps that recover a broken one (`hafen_protocol::handover`).
//!
//! During a migration both hosts have a copy of the VM, and after a failure libvirt by itself could run both. So the VM arrives
//! paused, `migrate_to` succeeds only when the source's copy is gone, and only `migrate_from` resumes the target's. Each recovery
//! step acts on its own host and reports what it finds there, and the cluster decides which copy continues. Two running copies
//! would corrupt the disks.

use std::net::{IpAddr, TcpStream};
use std::thread;
use std::time::Duration;

use hafen_hypervisor::backup;
use hafen_hypervisor::libvirt::client::{self, Client, Domain, Route, XML_LIVE};
use hafen_hypervisor::libvirt::disks::OwnedFiles;
use hafen_hypervisor::libvirt::state::{DomainState, MigrationMark, Presence};
use hafen_hypervisor::libvirt::wire::CallError;
use hafen_hypervisor::libvirt::{LibvirtDriver, qemu};
use hafen_hypervisor::outcome::AgentError;
use hafen_protocol::handover::{RecoveryStep, VmCopyState};
use hafen_sys::Deadline;
use hafen_system::Paths;
use hafen_system::corosync_conf::CorosyncConf;
use hafen_system::network::resolve;
use hafen_vm_definition::{Disk, Requirement};

use super::daemon;
use super::nvram::Nvram;
use super::parameters::Parameters;
use super::preparation::{Departure, after_leaving, before_migration};
use super::settle::{cancel_chain_job, must_know_overlays, settle_disks};
use super::streams::Streams;
use super::transfer::{self, TransferEnd};
use super::vm::{VmContext, VmStatus};
use crate::cluster;

const ABORT_INTERVAL: Duration = Duration::from_millis(200);
/// Limit of the attempts to resume a copy that has arrived, and the pause between them.
const RESUME_ATTEMPTS: u32 = 10;
const RESUME_INTERVAL: Duration = Duration::from_millis(200);
const LIBVIRT_TLS_PORT: u16 = 16514;
/// The time that the target has to accept a connection on one link.
const LINK_TIMEOUT: Duration = Duration::from_secs(1);

/// Returns a host's first Corosync address, because its name need not resolve. While a bridge of this host fails, that link may
/// be on the same dead cable, so the others are tried too.
fn address_of(host: &str) -> Option<String> {
    let conf: CorosyncConf = std::fs::read_to_string(Paths::default().corosync_conf()).ok()?.parse().ok()?;
    let has_choice = conf.main_links().len() > 1 && cluster::has_failed_bridge();
    choose_address(&conf, host, |address| has_choice && accepts_connection(address)).map(in_uri)
}

/// Returns the address on the first main link that works, or else the first address. A fallback link never carries a migration,
/// which would starve the storage.
fn choose_address(conf: &CorosyncConf, host: &str, works: impl Fn(&str) -> bool) -> Option<String> {
    let addresses = conf.node(host)?.addresses;
    let mut main = conf.main_links().into_iter().filter_map(|link| addresses.get(&link));
    main.find(|address| works(address)).or(addresses.values().next()).cloned()
}

fn accepts_connection(address: &str) -> bool {
    let socket = resolve(address, LIBVIRT_TLS_PORT).ok().and_then(|all| all.first().copied());
    socket.is_some_and(|socket| TcpStream::connect_timeout(&socket, LINK_TIMEOUT).is_ok())
}

fn in_uri(address: String) -> String {
    if address.contains(':') { format!("[{address}]") } else { address }
}

/// Builds the destination and options of a migration. `network` is the target's address in the site file's migration network.
fn route(parameters: &Parameters, target: &str, address: &str, network: Option<IpAddr>) -> Route {
    let dedicated = parameters.migration_network_suffix.as_ref().map(|suffix| match target.split_once('.') {
        Some((host, domain)) => format!("{host}{suffix}.{domain}"),
        None => format!("{target}{suffix}"),
    });
    let network = network.map(|address| in_uri(address.to_string()));
    let scheme = if parameters.driver == LibvirtDriver::Qemu { "qemu" } else { "xen" };
    let uri = match parameters.migrates_by_ssh {
        // Use the host name, to match known_hosts.
        true => format!("{scheme}+ssh://{}/system?no_tty=1", dedicated.as_deref().unwrap_or(target)),
        false => format!("{scheme}+tls://{address}/system"),
    };
    // The memory goes through the encrypted connection between the daemons, unless QEMU can encrypt it itself.
    let mut route = Route { uri, flags: client::MIGRATE_TUNNELLED, ..Route::default() };
    if parameters.driver == LibvirtDriver::Xen {
        return route;
    }
    if !parameters.migrates_by_ssh {
        route.flags = client::MIGRATE_TLS;
        let data = format!("tcp://{}", dedicated.or(network).as_deref().unwrap_or(address));
        route.parameters = vec![("migrate_uri", data), ("tls.destination", target.to_owned())];
    }
    route.flags |= client::MIGRATE_ABORT_ON_ERROR | client::MIGRATE_AUTO_CONVERGE;
    if parameters.assume_shared_storage {
        route.flags |= client::MIGRATE_UNSAFE;
    }
    Route { speed: Some(parameters.migration_speed_mib).filter(|speed| *speed > 0), ..route }
}

pub(super) fn migrate_to(vm: &VmContext) -> Result<(), AgentError> {
    let parameters = &vm.parameters;
    let target =
        vm.operation.migrate_target.as_deref().ok_or_else(|| AgentError::generic("no target is given"))?;
    let mut route = route(
        parameters,
        target,
        address_of(target).as_deref().unwrap_or(target),
        cluster::migration_address(target),
    );
    let mut status = probe_after_backup(vm)?;
    let _protected = daemon::protect_migration().map_err(|error| AgentError::generic(error.to_string()))?;
    let is_suspended = status.state == DomainState::Suspended;
    let (client, domain) = status.domain()?;
    hafen_hypervisor::libvirt::freeze::await_thaw(domain, vm.deadline);
    let running = client.until(vm.soon()).xml(domain, XML_LIVE)?;
    let running = running.and_then(|xml| hafen_vm_definition::VmDefinition::of_running(&xml).ok());
    if running.as_ref().is_some_and(|running| running.needs.contains(&Requirement::HostCpu)) {
        cluster::refuse_lesser_cpu(target)?;
    }
    if running.as_ref().is_some_and(|running| running.needs.contains(&Requirement::CpuVendor)) {
        cluster::refuse_other_vendor(target)?;
    }
    if let Some(running) = &running {
        must_know_overlays(vm, running)?;
        cancel_chain_job(vm, client, domain, &running.disks);
    }
    if parameters.driver == LibvirtDriver::Qemu && cluster::is_draining() {
        cancel_hindrances(vm, client, domain, running.as_ref().map_or(&[], |running| &running.disks))?;
    }
    if client.until(vm.soon()).job(domain)?.is_some() {
        return Err(AgentError::generic("libvirt is busy with another job on this VM, such as a backup"));
    }
    let nvram = running.as_ref().map_or(Ok(None), |running| Nvram::before_migration(vm, running))?;
    if let Some(running) = &running {
        before_migration(vm, running, target)?;
    }
    let streams = (route.flags & client::MIGRATE_TLS != 0).then(|| Streams::plan(vm)).flatten();
    route.streams = streams.as_ref().map(Streams::count);
    client.until(vm.soon()).set_metadata(domain, Some(&MigrationMark::xml(is_suspended)))?;
    if parameters.migration_downtime_ms > 0 && parameters.driver == LibvirtDriver::Qemu {
        client.set_downtime(domain, parameters.migration_downtime_ms)?;
    }
    if transfer::run(vm, domain, route, streams)? == TransferEnd::Returned
        && client
            .until(vm.soon())
            .state(domain)?
            .is_some_and(|state| DomainState::of(state) != DomainState::Off)
    {
        return Err(AgentError::generic("libvirt reports success, but the VM is still here"));
    }
    if let Some(nvram) = nvram {
        nvram.send_changes(vm, target);
    }
    after_leaving(vm, Departure::Sent);
    Ok(())
}

/// Returns the VM's state once Hafen's backup job on it has ended. libvirt would refuse the migration until then.
fn probe_after_backup(vm: &VmContext) -> Result<VmStatus, AgentError> {
    // This restarts a libvirtd that hangs, which could not end the job.
    let status = vm.probe()?;
    let name = &vm.identity.name;
    if status.state == DomainState::Off
        || status.libvirt.is_err()
        || !outlast_backup(vm.deadline, || backup::abort_own_job(name, vm.soon()))
    {
        return Ok(status);
    }
    // The supervisor's last abort must not hit the migration.
    backup::interrupt(name, vm.soon());
    vm.probe()
}

/// Waits while libvirt holds an aborted backup job, as after a reboot of the guest. Leaves at least half of the time until
/// `deadline` for the transfer. Returns whether there was such a job.
fn outlast_backup(deadline: Deadline, mut is_held: impl FnMut() -> bool) -> bool {
    let end = deadline.at_most(backup::JOB_END_WAIT.min(deadline.left() / 2));
    let mut was_held = false;
    while is_held() {
        was_held = true;
        if end.has_passed() {
            break;
        }
        thread::sleep(ABORT_INTERVAL.min(end.left()));
    }
    was_held
}

/// Cancels the jobs and removes the snapshot records that make libvirt refuse a migration. A drain would otherwise stop the VM,
/// which ends them too. Waiting for a job would hold up the host's other VMs.
fn cancel_hindrances(
    vm: &VmContext,
    client: &mut Client,
    domain: &Domain,
    disks: &[Disk],
) -> Result<(), CallError> {
    if client.until(vm.soon()).job(domain)?.is_some() {
        eprintln!(
            "WARNING: this host shuts down, so libvirt's job on the VM, such as a backup, is cancelled"
        );
        // libvirt refuses this if the job has just ended.
        let _ = client.abort_job(domain);
        vm.soon().poll(|| client.job(domain).is_ok_and(|job| job.is_none()).then_some(()));
        // Hafen's own backup has had its wait already.
        if !backup::abort_own_job(&domain.name, vm.soon()) {
            outlast_backup(vm.deadline, || backup::has_job(&domain.name));
        }
    }
    for disk in disks {
        // The domain's XML does not show all kinds of block jobs. libvirt refuses this for a disk that has none.
        if client.until(vm.soon()).abort_block_job(domain, &disk.target).is_ok() {
            eprintln!("WARNING: this host shuts down, so the block job of {} is cancelled", disk.target);
        }
    }
    settle_disks(vm);
    for name in client.until(vm.soon()).forget_snapshots(domain)? {
        eprintln!("WARNING: this host shuts down, so libvirt forgets the snapshot {name}. Its data stays");
    }
    Ok(())
}

/// Gives the VM's files back to QEMU's user. The other host may have failed after ending its copy and before restoring their
/// owner.
fn reclaim_disks(vm: &VmContext) {
    OwnedFiles::of(&vm.identity).into_iter().for_each(OwnedFiles::restore);
}

/// Repeats `attempt` while libvirt refuses it. The source's libvirtd gives the files back to root only after its QEMU has ended, and
/// so may do that after [`reclaim_disks`]. QEMU then cannot reopen them, and the VM would be restarted.
fn despite_refusals(mut attempt: impl FnMut() -> Result<(), CallError>) -> Result<(), CallError> {
    for _ in 1..RESUME_ATTEMPTS {
        match attempt() {
            Err(CallError::Refused { .. }) => thread::sleep(RESUME_INTERVAL),
            outcome => return outcome,
        }
    }
    attempt()
}

/// Resumes the copy that has arrived. The cluster orders this once it has on record that the source's copy is gone.
pub(super) fn migrate_from(vm: &VmContext) -> Result<(), AgentError> {
    let mut status = vm.probe()?;
    if status.libvirt.is_err() && status.presence() != Presence::Absent {
        // This is the only copy, so wait for libvirtd until the deadline.
        status = vm.deadline.poll(|| vm.ask(vm.deadline).ok()).unwrap_or(status);
    }
    let (presence, stays_paused) = (status.presence(), status.mark.is_some_and(|mark| mark.was_suspended));
    let (client, domain) = status.domain()?;
    if presence == Presence::Arrived
        && let Err(error) = hafen_hypervisor::firmware::complete_arrival(&vm.identity)
    {
        eprintln!("WARNING: UEFI variables that were written during the migration may be lost: {error}");
    }
    match presence {
        Presence::Arrived => despite_refusals(|| {
            reclaim_disks(vm);
            if stays_paused { Ok(()) } else { client.resume(domain) }
        })?,
        Presence::Owned => {}
        _ => return Err(AgentError::generic("the VM has not arrived")),
    }
    vm.note(domain);
    if let Err(error) = client.set_metadata(domain, None) {
        eprintln!("WARNING: the VM is still marked as migrating: {error}");
    }
    Ok(())
}

/// Aborts the migration job and waits for its end. Until then libvirtd may resume or destroy the source's copy by itself.
fn end_job(vm: &VmContext) -> Result<VmStatus, AgentError> {
    let mut status = vm.probe()?;
    if status.state == DomainState::Off {
        return Ok(status);
    }
    let (client, domain) = status.domain()?;
    // Without the agent's mark, the job is not the cluster's migration.
    while client.metadata(domain)?.is_some() && client.job(domain)?.is_some() {
        if vm.deadline.left() < vm.operation.timeout / 4 {
            return Err(AgentError::generic("libvirt does not end the migration job"));
        }
        // libvirt refuses this in the migration's last phase.
        let _ = client.abort_job(domain);
        thread::sleep(ABORT_INTERVAL);
    }
    Ok(vm.ask(vm.soon())?)
}

pub(super) fn step(vm: &VmContext, step: RecoveryStep) -> Result<VmCopyState, AgentError> {
    let found = if step.is_on_target() { on_target(vm, step) } else { on_source(vm, step) }?;
    if found == VmCopyState::Left || found == VmCopyState::Absent && step == RecoveryStep::Discard {
        after_leaving(vm, Departure::Migrated);
    }
    Ok(found)
}

fn on_source(vm: &VmContext, step: RecoveryStep) -> Result<VmCopyState, AgentError> {
    let mut status = end_job(vm)?;
    match (status.presence(), step) {
        (Presence::Absent, _)
            if vm.parameters.driver == LibvirtDriver::Qemu && qemu::has_migrated(&vm.identity) =>
        {
            Ok(VmCopyState::Left)
        }
        (Presence::Absent | Presence::Incoming | Presence::Arrived, _) => Ok(VmCopyState::Absent),
        (Presence::Outgoing, RecoveryStep::Release) => vm.destroy(&mut status).map(|()| VmCopyState::Left),
        (presence, RecoveryStep::Resume) => {
            let (client, domain) = status.domain()?;
            reclaim_disks(vm);
            if presence == Presence::Outgoing {
                client.resume(domain)?;
            }
            client.set_metadata(domain, None)?;
            Ok(VmCopyState::Running)
        }
        (Presence::Outgoing, _) => Ok(VmCopyState::Held),
        (Presence::Owned, _) => Ok(VmCopyState::Running),
    }
}

fn on_target(vm: &VmContext, step: RecoveryStep) -> Result<VmCopyState, AgentError> {
    let mut status = vm.probe()?;
    match (status.presence(), step) {
        // Only libvirtd knows whether the VM runs, and only it could resume the VM. Fail without it.
        (Presence::Owned | Presence::Outgoing, _) => status.domain().map(|_| VmCopyState::Running),
        (Presence::Arrived, RecoveryStep::Inspect) => status.domain().map(|_| VmCopyState::Held),
        (Presence::Absent, _) | (Presence::Incoming, RecoveryStep::Inspect) => Ok(VmCopyState::Absent),
        (Presence::Incoming | Presence::Arrived, _) => {
            vm.destroy(&mut status)?;
            if status.libvirt.is_err() {
                // The migration is over, so this check may restart libvirtd.
                vm.probe()?;
            }
            Ok(VmCopyState::Absent)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_migration_waits_until_the_backup_job_has_ended() {
        let deadline = Deadline::after(Duration::from_secs(3600));
        assert!(!outlast_backup(deadline, || false));
        let mut answers = [true, true, false].into_iter();
        assert!(outlast_backup(deadline, || answers.next().expect("no check after the end")));
        assert_eq!(answers.next(), None);
    }

    #[test]
    fn the_wait_for_a_backup_job_ends_with_the_timeout() {
        let mut answers = [true].into_iter();
        let is_held = || answers.next().expect("no check after the timeout");
        assert!(outlast_backup(Deadline::after(Duration::ZERO), is_held));
    }

    #[test]
    fn only_a_refused_resume_is_repeated() {
        let refused = || Err(CallError::Refused { code: 1, text: "Permission denied".to_owned() });
        let mut outcomes = [refused(), Ok(()), Err(CallError::Silent), Ok(())].into_iter();
        let mut next = || outcomes.next().expect("an outcome");
        assert!(despite_refusals(&mut next).is_ok());
        assert!(matches!(despite_refusals(&mut next), Err(CallError::Silent)));
        assert!(despite_refusals(refused).is_err());
    }

    #[test]
    fn the_memory_is_encrypted_on_every_route() {
        for driver in [LibvirtDriver::Qemu, LibvirtDriver::Xen] {
            for migrates_by_ssh in [false, true] {
                let route = route(
                    &Parameters { driver, migrates_by_ssh, ..Parameters::default() },
                    "b",
                    "10.0.0.2",
                    None,
                );
                assert_ne!(route.flags & (client::MIGRATE_TLS | client::MIGRATE_TUNNELLED), 0, "{route:?}");
            }
        }
    }

    #[test]
    fn the_memory_goes_over_the_migration_network() {
        let route = route(&Parameters::default(), "b", "10.0.0.2", "fd05::2".parse().ok());
        assert_eq!((&*route.uri, &*route.parameters[0].1), ("qemu+tls://10.0.0.2/system", "tcp://[fd05::2]"));
    }

    #[test]
    fn a_dead_first_link_is_replaced_by_a_main_link_only() {
        let text = "hafen {\n link1: storage\n}\nnodelist {\n node {\n name: b\n nodeid: 2\n\
                    ring0_addr: 10.0.0.2\n ring1_addr: 10.0.1.2\n ring2_addr: 10.0.2.2\n }\n}\n";
        let conf: CorosyncConf = text.parse().expect("a configuration");
        let chosen = |working: &[&str]| choose_address(&conf, "b", |address| working.contains(&address));
        assert_eq!(chosen(&["10.0.0.2", "10.0.2.2"]).as_deref(), Some("10.0.0.2"));
        assert_eq!(chosen(&["10.0.1.2", "10.0.2.2"]).as_deref(), Some("10.0.2.2"));
        assert_eq!(chosen(&["10.0.1.2"]).as_deref(), Some("10.0.0.2"));
    }

    #[test]
    fn the_suffix_goes_before_the_domain() {
        let parameters =
            Parameters { migration_network_suffix: Some("-fast".into()), ..Parameters::default() };
        let route = route(&parameters, "b.example", "[fd00::2]", "10.0.5.2".parse().ok());
        assert_eq!(
            (&*route.uri, &*route.parameters[0].1),
            ("qemu+tls://[fd00::2]/system", "tcp://b-fast.example")
        );
    }
}
