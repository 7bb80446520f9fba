//! Runs the VM of a test restore.
//!
//! The cluster does not manage this VM, so nothing else would stop it, and it would keep memory that a failover needs. So it belongs
//! to a session: libvirt destroys it when the session's process ends, however that happens, and the process limits its own life.

use std::time::Duration;
use std::{fs, process, thread};

use hafen_hypervisor::firmware;
use hafen_hypervisor::libvirt::client::{Client, Domain};
use hafen_hypervisor::libvirt::identity::DomainIdentity;
use hafen_hypervisor::libvirt::state::DomainState;
use hafen_hypervisor::libvirt::{QEMU_URI, qemu};
use hafen_operations::hypervisor::{BootObservation, ObserveTestVm, RemoveTestVm, StartTestVm};
use hafen_vm_definition::TEST_RESTORE_PREFIX;

use crate::deadline;
use crate::methods::Methods;
use crate::volumes::ActivationGuard;

pub(crate) struct TestVm {
    client: Client,
    domain: Domain,
    /// Dropped after the domain has ended.
    _volumes: Vec<ActivationGuard>,
}

impl Drop for TestVm {
    fn drop(&mut self) {
        // The task repeats this in a session of its own, and reports the error.
        let _ = remove(&self.domain.name);
    }
}

pub(crate) fn add_to(methods: &mut Methods) {
    methods.add_with_state(|state, call: StartTestVm| {
        state.test_vm = Some(start(&call)?);
        Ok(())
    });
    methods
        .add_with_state(|state, _: ObserveTestVm| observe(state.test_vm.as_mut().ok_or("no test VM runs")?));
    methods.add_with_state(|state, RemoveTestVm { name }| {
        state.test_vm = None;
        remove(&name)
    });
}

fn start(StartTestVm { vm, lifetime_seconds }: &StartTestVm) -> Result<TestVm, String> {
    remove(&vm.name)?;
    let lifetime = Duration::from_secs(*lifetime_seconds);
    thread::spawn(move || {
        thread::sleep(lifetime);
        process::exit(1)
    });
    let volumes: Result<Vec<_>, _> =
        vm.all_disks().iter().map(|disk| ActivationGuard::of(&disk.source)).collect();
    let volumes = volumes?;
    let xml =
        if vm.has_firmware_state() { firmware::prepare_start(vm, deadline())? } else { vm.text.clone() };
    let mut client = Client::open(QEMU_URI, deadline())?;
    let domain =
        client.create_for_connection(&xml).map_err(|error| format!("libvirt cannot start it: {error}"))?;
    // If the host runs out of memory, the kernel must not choose another VM.
    for (_, _, pid) in qemu::active().unwrap_or_default().into_iter().filter(|(name, ..)| *name == vm.name) {
        let _ = fs::write(format!("/proc/{pid}/oom_score_adj"), "1000");
    }
    Ok(TestVm { client, domain, _volumes: volumes })
}

fn observe(TestVm { client, domain, .. }: &mut TestVm) -> Result<BootObservation, String> {
    match client.until(deadline()).state(domain)?.map(DomainState::of) {
        Some(DomainState::Running | DomainState::Paused) => Ok(BootObservation {
            is_running: true,
            agent_answers: client.agent_answers(domain),
            // The domain may have ended just now, which the next call reports.
            written_bytes: client.bytes_written(domain).unwrap_or(0),
        }),
        _ => Ok(BootObservation::default()),
    }
}

/// Destroys the domain, and removes the working copies of its firmware.
fn remove(name: &str) -> Result<(), String> {
    if !name.starts_with(TEST_RESTORE_PREFIX) || name.contains('/') {
        return Err(format!("{name} is not the VM of a test restore"));
    }
    let identity = DomainIdentity { name: name.to_owned(), uuid: None };
    let mut client = Client::open(QEMU_URI, deadline())?;
    if let Some(domain) = client.find(&identity)? {
        // libvirt may be destroying it already.
        let destroyed = client.destroy(&domain);
        if client.find(&identity)?.is_some() {
            destroyed?;
        }
    }
    firmware::clean_up(&identity, deadline())
}
