//! Makes a migration over several connections (multifd) safe to break.
//!
//! QEMU 10.0 does not close these connections when the migration is cancelled. After a network cut it waits for them until TCP
//! gives up, after about 15 minutes. Its main thread can wait too, which freezes the guest. So the agent gives QEMU's sockets a
//! timeout, which the kernel enforces even if QEMU hangs or the agent dies.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::net::{SocketAddr, TcpStream};
use std::os::fd::RawFd;
use std::path::PathBuf;
use std::time::Duration;

use hafen_hypervisor::libvirt::qemu;
use hafen_sys::PidFd;
use rustix::net::sockopt::set_tcp_user_timeout;

use super::vm::VmContext;

/// An older QEMU can crash, with its VM, when several encrypted connections break.
const QEMU_MINIMUM: u32 = 9;
/// A connection fails if its data is not acknowledged for this long. libvirt's keepalive ends the migration at about that time.
const STALL_LIMIT: Duration = Duration::from_secs(10);

/// The connections that a process is about to open for a migration.
pub(super) struct Streams {
    count: u8,
    pid: u32,
    process: PidFd,
    /// The sockets from before the migration, such as those to the storage.
    earlier: BTreeSet<PathBuf>,
}

impl Streams {
    /// Returns `None` for a single connection, with a warning if the user has asked for more.
    pub(super) fn plan(vm: &VmContext) -> Option<Self> {
        let count = Some(vm.parameters.migration_streams).filter(|count| *count > 1)?;
        let planned = qemu::pid(&vm.identity)
            .ok_or_else(|| "QEMU's process is unknown".to_owned())
            .and_then(|pid| Self::of(pid, qemu::major_version(pid, vm.soon()), count));
        planned.inspect_err(|why| eprintln!("WARNING: the migration uses one connection: {why}")).ok()
    }

    fn of(pid: u32, major_version: Option<u32>, count: u8) -> Result<Self, String> {
        if major_version.is_none_or(|version| version < QEMU_MINIMUM) {
            return Err(format!("QEMU before version {QEMU_MINIMUM} can crash when several break"));
        }
        let process = PidFd::open(pid).and_then(|process| process.descriptor(0).map(|_| process));
        let process =
            process.map_err(|error| format!("QEMU's sockets cannot be given a timeout: {error}"))?;
        Ok(Self { count, pid, process, earlier: sockets(pid).map(|(_, socket)| socket).collect() })
    }

    pub(super) fn count(&self) -> u32 {
        self.count.into()
    }

    /// Sets the timeout on the migration's connections so far, and returns whether all have it now. They are the new ones that
    /// share their destination: one for each stream, and one for control.
    pub(super) fn set_timeouts(&self) -> bool {
        let mut by_peer: BTreeMap<SocketAddr, Vec<TcpStream>> = BTreeMap::new();
        for (number, _) in sockets(self.pid).filter(|(_, socket)| !self.earlier.contains(socket)) {
            if let Ok(connection) = self.process.descriptor(number).map(TcpStream::from)
                && let Ok(peer) = connection.peer_addr()
            {
                by_peer.entry(peer).or_default().push(connection);
            }
        }
        let limit_ms = u32::try_from(STALL_LIMIT.as_millis()).unwrap_or(u32::MAX);
        let shared = by_peer.values().filter(|connections| connections.len() > 1);
        let set =
            shared.map(|all| all.iter().filter(|one| set_tcp_user_timeout(one, limit_ms).is_ok()).count());
        set.max().is_some_and(|most| most > self.count.into())
    }
}

/// Returns the descriptor and the kernel's name of each socket of a process.
fn sockets(pid: u32) -> impl Iterator<Item = (RawFd, PathBuf)> {
    fs::read_dir(format!("/proc/{pid}/fd")).into_iter().flatten().flatten().filter_map(|entry| {
        let name =
            entry.path().read_link().ok().filter(|name| name.to_string_lossy().starts_with("socket:"))?;
        Some((entry.file_name().to_str()?.parse().ok()?, name))
    })
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use rustix::net::sockopt::tcp_user_timeout;

    use super::*;

    #[test]
    fn an_old_or_unknown_qemu_gets_one_connection() {
        let is_parallel = |version| Streams::of(std::process::id(), version, 2).is_ok();
        assert_eq!([None, Some(7), Some(8), Some(9)].map(is_parallel), [false, false, false, true]);
    }

    #[test]
    fn only_the_connections_of_the_migration_get_a_timeout() {
        let [storage, target] = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").expect("a port"));
        let connect = |to: &TcpListener| {
            TcpStream::connect(to.local_addr().expect("an address")).expect("a connection")
        };
        let timeout_ms = |connection: &TcpStream| tcp_user_timeout(connection).expect("a TCP socket");
        let mut others = vec![connect(&storage), connect(&storage)];
        let streams = Streams::of(std::process::id(), Some(10), 2).expect("access to the sockets");
        assert!(!streams.set_timeouts());

        others.push(connect(&storage));
        let mut own = vec![connect(&target), connect(&target)];
        assert!(!streams.set_timeouts(), "one is missing");
        assert_eq!(own.iter().map(timeout_ms).collect::<Vec<_>>(), [10_000; 2]);
        own.push(connect(&target));
        assert!(streams.set_timeouts());
        assert_eq!(own.iter().map(timeout_ms).collect::<Vec<_>>(), [10_000; 3]);
        assert_eq!(others.iter().map(timeout_ms).collect::<Vec<_>>(), [0; 3]);
    }
}
