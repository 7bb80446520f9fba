//! Prepares a host before a domain starts or arrives there, and cleans up after the domain has left.

use std::time::Duration;

use hafen_hypervisor::firmware::{self, Trouble};
use hafen_hypervisor::outcome::AgentError;
use hafen_operations::hypervisor::PrepareFirmware;
use hafen_sys::Deadline;
use hafen_vm_definition::{VmDefinition, keeping_tpm_state};

use super::vm::VmContext;
use crate::cluster;

/// How long a VM that is about to run waits for a keeper's last save, and for its end.
const KEEPER_WAIT: Duration = Duration::from_secs(3);

/// Why a domain is no longer on this host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Departure {
    /// It runs nowhere.
    Stopped,
    /// A migration has succeeded, and the other host's copy is paused until this operation has ended.
    Sent,
    /// A migration has ended, and the other host's copy may run. Nothing may be written to the VM's storage from here.
    Migrated,
}

/// Prepares this host for one attempt to start a domain. Returns the XML to start.
pub(super) fn before_start(vm: &VmContext, xml: &str) -> Result<String, AgentError> {
    let xml = keeping_tpm_state(xml).unwrap_or_else(|| xml.to_owned());
    // libvirt may accept a file that Hafen cannot read.
    let Ok(defined) = VmDefinition::of_running(&xml) else { return Ok(xml) };
    let (xml, defined) = match defined.without_chain() {
        Ok(plain) if plain != defined => (plain.text.clone(), plain),
        _ => (xml, defined),
    };
    let (xml, defined) = match crate::cloud_init::prepare_start(&vm.parameters.resource, &defined)? {
        Some(started) => (started.text.clone(), started),
        None => (xml, defined),
    };
    crate::vlans::make_here(&defined)?;
    if !defined.has_firmware_state() {
        // The monitor would take the working copies of an earlier definition for this run's.
        remove_firmware(vm, vm.deadline.at_most(KEEPER_WAIT));
        return Ok(xml);
    }
    firmware::prepare_start(&defined, vm.deadline).map_err(AgentError::generic)
}

/// Prepares the target of a migration. Runs on the source.
pub(super) fn before_migration(
    vm: &VmContext,
    running: &VmDefinition,
    target: &str,
) -> Result<(), AgentError> {
    if let Some(trouble) = firmware::trouble(&vm.identity).filter(Trouble::prevents_migration) {
        return Err(AgentError::generic(trouble.describe(&vm.parameters.resource)));
    }
    crate::vlans::make_on(target, hafen_hypervisor::vlans::needed_by(running))?;
    if let Some(path) = running.cloud_init_path() {
        crate::cloud_init::send(&vm.parameters.resource, &path, target)?;
    }
    if running.has_firmware_state() {
        let failed =
            |why: String| AgentError::generic(format!("cannot prepare its firmware on {target}: {why}"));
        let mut daemon =
            cluster::daemon().ok_or_else(|| failed("this host's daemon does not answer".to_owned()))?;
        let call = PrepareFirmware { running: running.text.clone() };
        daemon.call(target, &call).map_err(|failure| failed(failure.to_string()))?;
    }
    Ok(())
}

fn remove_firmware(vm: &VmContext, deadline: Deadline) {
    if let Err(why) = firmware::clean_up(&vm.identity, deadline) {
        eprintln!("WARNING: {why}");
    }
}

/// Cleans up once the domain is gone from this host.
///
/// It never fails, since a failed stop would fence the host for storage that is only slow. If the storage is silent, the probes
/// find that during the wait, and the cluster holds the VM.
pub(super) fn after_leaving(vm: &VmContext, how: Departure) {
    hafen_hypervisor::cloud_init::remove(&vm.parameters.resource);
    let half = || vm.deadline.at_most(vm.deadline.left() / 2);
    match how {
        Departure::Stopped => {
            firmware::await_last_save(&vm.identity, half());
            remove_firmware(vm, half());
        }
        Departure::Sent => {
            firmware::await_last_save(&vm.identity, half().at_most(KEEPER_WAIT));
            remove_firmware(vm, vm.deadline.at_most(KEEPER_WAIT));
        }
        Departure::Migrated => remove_firmware(vm, vm.deadline.at_most(KEEPER_WAIT)),
    }
}
