//! `start`, `stop` and `monitor`.

use std::process::Command;
use std::thread;
use std::time::Duration;

use super::guest::{Guest, Sight};
use super::identity::{Definition, Identity};
use super::parameters::Driver;
use super::state::{Presence, State};
use super::{naming, qemu, xen};
use crate::deadline::Deadline;
use crate::operation::stored_definition;
use crate::outcome::{AgentError, OcfCode};
use crate::program;

/// A guest that still boots misses the power button, so it is pressed again after this time.
const BUTTON_INTERVAL: Duration = Duration::from_secs(5);
/// The part of a stop's timeout that is kept for powering off; at most half of it.
const FORCE_RESERVE: Duration = Duration::from_secs(30);
const SCRIPT_INTERVAL: Duration = Duration::from_secs(1);

pub(super) fn start(guest: &mut Guest) -> Result<(), AgentError> {
    let definition = match stored_definition(guest.parameters.config.as_os_str().is_empty())? {
        Some(text) => {
            Definition::parse(text.into_bytes()).map_err(|why| AgentError::generic(why.to_string()))?
        }
        None => Definition::read(&guest.parameters.config)
            .inspect_err(|_| naming::mark_reported(&guest.parameters))?,
    };
    guest.identity = definition.identity;
    let mut sight = guest.look()?;
    let is_there = sight.state == State::Running || guest.is_noted && sight.presence() == Presence::Owned;
    if !is_there {
        // What is paused here may be older than its disks.
        guest.destroy(&mut sight)?;
        let (mut client, _) = sight.libvirt.map_err(AgentError::generic)?;
        // Paused: a libvirtd that hangs may create it after the cluster has started it elsewhere.
        let xml = hafen_vm::keeping_tpm_state(&definition.xml).unwrap_or(definition.xml);
        let domain = client.until(guest.deadline).create_paused(&xml)?;
        guest.note(&domain);
        client.disable_autostart(&domain)?;
        // The file may have been saved during a migration.
        client.set_metadata(&domain, None)?;
        client.resume(&domain)?;
    }
    loop {
        match run_scripts(guest) {
            Err(_) if guest.deadline.left() > 2 * SCRIPT_INTERVAL => thread::sleep(SCRIPT_INTERVAL),
            outcome => return outcome,
        }
    }
}

fn run_scripts(guest: &Guest) -> Result<(), AgentError> {
    guest.parameters.monitor_scripts.iter().try_for_each(|script| {
        let ran = program::run(&mut Command::new(script), guest.deadline);
        ran.map(drop).map_err(|why| AgentError::generic(format!("monitor script {script}: {why}")))
    })
}

pub(super) fn stop(guest: &Guest) -> Result<(), AgentError> {
    let timeout = guest.operation.timeout;
    let latest = Deadline::after(timeout - FORCE_RESERVE.min(timeout / 2));
    let mut sight = guest.look()?;
    let patience = latest.at_most(guest.parameters.shutdown_timeout.unwrap_or(timeout));
    if sight.state == State::Running
        && !guest.parameters.force_stop
        && !shut_down(guest, &mut sight, patience)
    {
        eprintln!("WARNING: {} did not shut down; powering it off", guest.identity.name);
    }
    guest.destroy(&mut sight)
}

/// Whether the guest shut down in time.
fn shut_down(guest: &Guest, sight: &mut Sight, patience: Deadline) -> bool {
    while !patience.has_passed() {
        let round = patience.at_most(BUTTON_INTERVAL);
        if let Ok((client, domain)) = sight.domain() {
            // It is refused while the guest goes down.
            let _ = client.until(patience).shut_down(domain);
            let ended = round.poll(|| match client.until(guest.soon()).state(domain) {
                Ok(state) => state.is_none_or(|state| State::of(state) == State::Off).then_some(Ok(())),
                Err(error) => Some(Err(error)),
            });
            match ended {
                Some(Ok(())) => return true,
                Some(Err(error)) => sight.libvirt = Err(error.to_string()),
                None => {}
            }
            continue;
        }
        let is_down = match guest.parameters.driver {
            Driver::Qemu => qemu::press_button(&guest.identity, round),
            Driver::Xen => xen::press_button(&guest.identity, round),
        };
        match is_down {
            Some(true) => return true,
            Some(false) => thread::sleep(round.left()),
            // libvirtd may be back, and hold QEMU's monitor again.
            None => match guest.ask(round) {
                Ok(again) if matches!(again.libvirt, Ok((_, Some(_)))) => *sight = again,
                _ => return false,
            },
        }
    }
    false
}

pub(super) fn monitor(guest: &Guest, is_probe: bool) -> Result<OcfCode, AgentError> {
    let degraded = |reason: String| AgentError::new(OcfCode::Degraded, reason);
    // What ran here counts as running until the opposite is known.
    let mut sight =
        guest.look().map_err(|error| if guest.is_noted { degraded(error.reason) } else { error })?;
    let presence = sight.presence();
    if let Ok((client, domain)) = sight.domain() {
        if is_probe && let Err(error) = client.until(guest.soon()).disable_autostart(domain) {
            eprintln!("WARNING: cannot turn autostart off: {error}");
        }
        if presence == Presence::Owned && !guest.is_noted {
            guest.note(domain);
        }
    }
    match (presence, sight.state) {
        (Presence::Absent | Presence::Incoming, _) => {
            Identity::forget(&guest.parameters.resource);
            return Ok(OcfCode::NotRunning);
        }
        (Presence::Arrived, _) => {
            return Err(AgentError::generic("a broken migration left a paused copy here"));
        }
        (_, State::Broken(why)) => return Err(AgentError::generic(why)),
        (_, State::Running) if !is_probe => run_scripts(guest)?,
        _ => {}
    }
    sight.libvirt.map(|_| OcfCode::Success).map_err(|why| degraded(format!("the VM runs, but {why}")))
}
