//! Shell: the privileged helper `hafen hypervisor`, the back end of `hafen vm` and of the web console.
//!
//! It serves the calls in `methods.rs` on standard input and output. The daemon does the handshake, and
//! starts one process for each session that makes a call, so that hung storage or a hung libvirtd cannot block the daemon.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a shell")]

mod alerts;
mod backup;
mod backup_targets;
mod changes;
mod console;
mod details;
mod devices;
mod files;
mod foreign;
mod grow;
mod guest_watch;
mod hardware;
mod host_requests;
mod import;
mod layers;
mod lease_disk;
mod libvirt;
mod listing;
mod load;
mod load_history;
mod maintenance;
mod merge;
mod methods;
mod migrations;
mod new_disks;
mod offers;
mod platform;
mod sandbox;
mod self_failure;
mod selftest;
mod test_restore;
mod vm_requests;
mod volume_users;
mod volumes;
mod watchdog;
mod worker;
mod xl;
mod xl_disks;

use std::fs::File;
use std::io::{self, BufRead, BufReader, Write};
use std::os::fd::AsFd;
use std::time::Duration;

use hafen_libvirt_setup::start_hook;
use hafen_operations::hypervisor::released;
use hafen_rpc::frame::{self, CLIENT_BYTES_MAXIMUM};
use hafen_rpc::{Request, Welcome};
use hafen_sys::Deadline;
use hafen_vm_definition::{Hypervisor, VmDefinition};

use libvirt::Libvirt;
use methods::SessionState;

/// Timeout of the hypervisor for one request.
const LIMIT: Duration = Duration::from_secs(100);

fn deadline() -> Deadline {
    Deadline::after(LIMIT)
}

/// Lists the methods, for the daemon's handshake.
pub fn welcome() -> Welcome {
    methods::all().welcome()
}

/// Lists the methods that any user who may read the cluster can call.
pub fn readable() -> Welcome {
    let mut readable = methods::Methods::default();
    methods::readable(&mut readable);
    readable.welcome()
}

/// Serves one session, or does the work that a session has ordered: writes a disk, or converts a guest.
pub fn serve() -> io::Result<()> {
    if let Some(record) = std::env::var_os(new_disks::WRITER_VARIABLE) {
        return new_disks::Record(record.into()).run_writer().map_err(io::Error::other);
    }
    if let Ok(token) = std::env::var(import::conversion::WORKER_VARIABLE) {
        return import::conversion::work(&token).map_err(io::Error::other);
    }
    if let Some(result) = backup::serve_job() {
        return result;
    }
    if let Ok(order) = std::env::var(layers::offline::WORKER_VARIABLE) {
        return layers::offline::work(&order);
    }
    if let Ok(order) = std::env::var(selftest::watch::WORKER_VARIABLE) {
        return selftest::watch::work(&order);
    }
    if std::env::var_os(self_failure::power_guard::WORKER_VARIABLE).is_some() {
        return self_failure::power_guard::work();
    }
    if let Ok(domain) = std::env::var(start_hook::VARIABLE) {
        let refusal = start_hook::refusal(&hafen_system::Paths::default(), &domain);
        return io::stdout().write_all(refusal.unwrap_or_default().as_bytes());
    }
    if let Ok(domain) = std::env::var(hafen_hypervisor::libvirt::freeze::GUARD_VARIABLE) {
        return hafen_hypervisor::libvirt::freeze::run_guard(&domain);
    }
    let mut input = BufReader::new(File::from(io::stdin().as_fd().try_clone_to_owned()?));
    let mut output = File::from(io::stdout().as_fd().try_clone_to_owned()?);
    let (methods, mut state) = (methods::all(), SessionState::default());
    // A line of the previous release begins with a printable character, and the head of a frame never does.
    let is_released = input.fill_buf()?.first().is_some_and(|first| *first >= b' ');
    loop {
        let serve = |request| methods.serve(&mut state, request);
        let reply = if is_released {
            let Some(line) = released::read_line(&mut input)? else { return Ok(()) };
            released::answer(&line, serve)?.into_bytes()
        } else {
            let Some(body) = frame::read_body(&mut input, CLIENT_BYTES_MAXIMUM)? else { return Ok(()) };
            frame::encode_response(&Request::parse(&body).and_then(serve), CLIENT_BYTES_MAXIMUM)?
        };
        output.write_all(&reply)?;
        if let Some(console) = state.console.take() {
            return console::relay(console, input, output);
        }
    }
}

/// Returns a VM's live definition, or `None` if it does not run on this host.
fn running(vm: &VmDefinition) -> Result<Option<VmDefinition>, String> {
    match vm.hypervisor {
        Hypervisor::Xl => xl::running(vm),
        _ => Libvirt::of(vm)?.running(&vm.name),
    }
}
