//! Keeps virtlockd able to grant leases.
//!
//! libvirtd registers the folder of the leases only when it starts. A virtlockd that was killed and started again does not know it, and
//! refuses every start and migration on this host.

use std::io::{self, Read, Write};
use std::os::unix::net::UnixStream;
use std::thread;
use std::time::Duration;

use hafen_system::Paths;
use hafen_system::surroundings::processes_named;

use crate::facts::older_than_virtlockd;
use crate::settings::Settings;

const SOCKET: &str = "/run/libvirt/virtlockd-sock";
const INTERVAL: Duration = Duration::from_secs(5);
/// The header of a call in virtlockd's protocol: program, version, the procedure that creates a lockspace, type, serial number, status.
const CREATE_LOCKSPACE: [u32; 6] = [0x0EA7_BEEF, 1, 8, 0, 1, 0];

fn folder(paths: &Paths) -> Option<String> {
    Settings::load(paths).ok()?.leases()
}

/// Registers the lease directory with virtlockd, which systemd starts if necessary. The reply is ignored: it is an error if the
/// directory is already registered.
fn register(paths: &Paths, folder: &str) -> io::Result<()> {
    let length = |bytes: usize| u32::try_from(bytes).map(u32::to_be_bytes).map_err(io::Error::other);
    let mut call: Vec<u8> = CREATE_LOCKSPACE.into_iter().flat_map(u32::to_be_bytes).collect();
    call.extend(length(folder.len())?.into_iter().chain(folder.bytes()));
    call.resize(call.len().next_multiple_of(4), 0);
    let mut stream = UnixStream::connect(paths.at(SOCKET))?;
    stream.set_read_timeout(Some(INTERVAL))?;
    stream.write_all(&[&length(call.len() + 4)?[..], &call].concat())?;
    stream.read_exact(&mut [0; 4])
}

/// Runs for ever, in a thread of the daemon. It registers the folder once with each new virtlockd.
pub fn keep_lockspace(paths: &Paths) -> ! {
    let mut registered = None;
    loop {
        thread::sleep(INTERVAL);
        let Some(folder) = folder(paths) else { continue };
        let processes = processes_named(paths, "virtlockd");
        if processes.is_empty() || registered.as_ref() != Some(&processes) {
            registered = register(paths, &folder).ok().map(|()| processes);
        }
    }
}

/// Returns a message with a fix if leases do not work on this host.
pub fn lease_danger(paths: &Paths) -> Option<String> {
    folder(paths)?;
    if processes_named(paths, "virtlockd").is_empty() {
        return Some(
            "virtlockd does not run, so no VM has a lease or can start: run `systemctl start virtlockd`"
                .to_owned(),
        );
    }
    let vms = Some(older_than_virtlockd(paths).join(", ")).filter(|names| !names.is_empty())?;
    Some(format!("virtlockd holds no lease of {vms}: a VM gets one when it migrates or starts"))
}
