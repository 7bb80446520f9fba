//! Freezes a guest's file systems for a moment, through its agent.
//!
//! A guest that stays frozen looks alive and serves nobody. So a second process, the guard, starts before the freeze. It thaws the
//! guest unless the caller reports in time that it has done so. The caller's death closes the guard's input, which needs no daemon.

use std::fs::File;
use std::io::{self, Read, Write};
use std::os::unix::process::CommandExt;
use std::process::{ChildStdin, Command, Stdio};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use hafen_sys::{CommandHooks, Deadline};

use super::QEMU_URI;
use super::client::{Client, Domain};
use super::identity::DomainIdentity;
use super::recorded::RecordedDomain;
use super::wire::CallError;

/// Makes `hafen hypervisor` the guard of the domain with this identity.
pub const GUARD_VARIABLE: &str = "HAFEN_THAW";
/// Timeouts of the agent. A freeze first writes out the guest's caches.
const FREEZE_SECONDS: u32 = 30;
const THAW_SECONDS: u32 = 10;
/// The time that libvirt may need on top of those, to synchronize with the agent.
const SYNC_TIME: Duration = Duration::from_secs(10);
/// The guard thaws after this time, even if the caller lives.
pub const FROZEN_MAXIMUM: Duration = Duration::from_secs(60);
/// How long the guard tries, as while libvirtd is down.
const GUARD_TIMEOUT: Duration = Duration::from_secs(3600);
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// The guard thaws this many times, since a dead caller's freeze may still be on its way.
const GUARD_THAWS: u32 = 3;

/// Whether the guest's file systems were frozen. Otherwise its disks were as after a power cut.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Quiesced {
    Frozen,
    NoAgent,
    /// With the error.
    Failed(String),
}

fn ask(client: &mut Client, domain: &Domain, command: &str, seconds: u32) -> Result<String, CallError> {
    let deadline = Deadline::after(Duration::from_secs(seconds.into()) + SYNC_TIME);
    client.until(deadline).agent_command(domain, command, seconds)
}

fn thaw(client: &mut Client, domain: &Domain) -> Result<String, CallError> {
    ask(client, domain, "guest-fsfreeze-thaw", THAW_SECONDS)
}

/// Returns the number of file systems in the agent's reply.
fn file_systems(reply: &str) -> Option<u64> {
    serde_json::from_str::<serde_json::Value>(reply).ok()?.get("return")?.as_u64()
}

/// Takes the lock that a domain's guard holds.
fn guard_lock(name: &str, deadline: Deadline) -> io::Result<Option<File>> {
    crate::device_lock::lock(&format!("frozen:{name}"), deadline)
}

/// Waits for a domain's guard, if it has one. After a migration, the guard could not thaw the guest any more.
pub fn await_thaw(domain: &Domain, deadline: Deadline) {
    let wait = deadline.at_most(Duration::from_secs(FREEZE_SECONDS.into()) + SYNC_TIME);
    let identity = DomainIdentity { name: domain.name.clone(), uuid: Some(domain.uuid) };
    outlast_guard(|| guard_lock(&domain.name, wait), || connect_and_thaw(&identity));
}

/// Thaws the guest in place of a guard that keeps its lock. A failure must not hold up a drain.
fn outlast_guard(
    lock: impl FnOnce() -> io::Result<Option<File>>,
    try_thaw: impl FnOnce() -> Result<(), CallError>,
) {
    if matches!(lock(), Ok(None))
        && let Err(error) = try_thaw()
    {
        eprintln!("WARNING: the guest's file systems may still be frozen: {error}");
    }
}

fn connect_and_thaw(identity: &DomainIdentity) -> Result<(), CallError> {
    let mut client = Client::open(QEMU_URI, Deadline::after(SYNC_TIME))?;
    let domain = client.find(identity)?.ok_or(CallError::Silent)?;
    thaw(&mut client, &domain).map(drop)
}

/// Returns the guard's input. A byte on it dismisses the guard.
fn start_guard(identity: &DomainIdentity) -> io::Result<ChildStdin> {
    let lock = guard_lock(&identity.name, Deadline::after(SYNC_TIME))?;
    let lock = lock.ok_or_else(|| io::Error::other("an earlier freeze has not ended"))?;
    let mut command = Command::new("/proc/self/exe");
    command.arg0("hafen").arg("hypervisor").env_clear().env(GUARD_VARIABLE, serde_json::to_string(identity)?);
    command.stdin(Stdio::piped()).stdout(lock).stderr(Stdio::null());
    let mut child = command.new_session().spawn()?;
    let input = child.stdin.take().ok_or(io::ErrorKind::BrokenPipe)?;
    thread::spawn(move || child.wait());
    Ok(input)
}

/// Runs `act`, with the guest frozen if that is possible. It changes the client's deadline, and works only in `hafen hypervisor`.
pub fn while_frozen<T>(
    client: &mut Client,
    domain: &Domain,
    act: impl FnOnce(&mut Client) -> T,
) -> (T, Quiesced) {
    let identity = DomainIdentity { name: domain.name.clone(), uuid: Some(domain.uuid) };
    let can_freeze = |recorded: RecordedDomain| {
        recorded.has_agent && recorded.state == hafen_health::guest::RunState::Running
    };
    if !RecordedDomain::read(&identity, None).is_some_and(can_freeze) {
        return (act(client), Quiesced::NoAgent);
    }
    let mut guard = match start_guard(&identity) {
        Ok(guard) => guard,
        Err(error) => return (act(client), Quiesced::Failed(error.to_string())),
    };
    let frozen = ask(client, domain, "guest-fsfreeze-freeze", FREEZE_SECONDS);
    let value = act(client);
    let quiesced = match (frozen, thaw(client, domain)) {
        (Ok(frozen), Ok(thawed)) => {
            // A guard that has ended needs no dismissal.
            let _ = guard.write_all(b"\n");
            match (file_systems(&frozen), file_systems(&thawed)) {
                (Some(1..), Some(0)) => Quiesced::Failed("they were thawed too early".to_owned()),
                _ => Quiesced::Frozen,
            }
        }
        // A freeze that has timed out may still take effect. Windows fails a thaw if it has ended the freeze by itself.
        (Err(error), _) | (_, Err(error)) => Quiesced::Failed(error.to_string()),
    };
    (value, quiesced)
}

/// The guard's work. `identity` is the value of [`GUARD_VARIABLE`].
pub fn run_guard(identity: &str) -> io::Result<()> {
    let identity: DomainIdentity = serde_json::from_str(identity)?;
    let run = super::recorded::run_of(&identity);
    let is_same_run = || super::recorded::run_of(&identity) == run;
    guard(io::stdin(), (FROZEN_MAXIMUM, RETRY_INTERVAL), is_same_run, || connect_and_thaw(&identity));
    Ok(())
}

/// Thaws the guest unless a byte arrives on `input` within the timeout.
fn guard(
    mut input: impl Read + Send + 'static,
    (timeout, retry_interval): (Duration, Duration),
    is_same_run: impl Fn() -> bool,
    mut try_thaw: impl FnMut() -> Result<(), CallError>,
) {
    let (sender, dismissal) = mpsc::channel();
    thread::spawn(move || sender.send(input.read_exact(&mut [0]).is_ok()));
    if dismissal.recv_timeout(timeout) == Ok(true) {
        return;
    }
    let (deadline, mut thaws) = (Deadline::after(GUARD_TIMEOUT), 0);
    while thaws < GUARD_THAWS && !deadline.has_passed() && is_same_run() {
        thaws += u32::from(try_thaw().is_ok());
        thread::sleep(retry_interval);
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::net::UnixStream;
    use std::sync::atomic::{AtomicU32, Ordering};

    use super::*;
    use crate::device_lock::lock_in;

    const LONG: Duration = Duration::from_secs(600);

    /// Returns the guard's attempts at a thaw. The first two fail.
    fn attempts(input: impl Read + Send + 'static, timeout: Duration, is_same_run: bool) -> u32 {
        let mut count = 0;
        let try_thaw = || {
            count += 1;
            if count > 2 { Ok(()) } else { Err(CallError::Silent) }
        };
        guard(input, (timeout, Duration::ZERO), || is_same_run, try_thaw);
        count
    }

    #[test]
    fn the_guard_thaws_if_its_caller_dies_or_hangs() {
        assert_eq!(attempts(io::repeat(b'\n'), LONG, true), 0, "it was dismissed");
        assert_eq!(attempts(io::empty(), LONG, true), 2 + GUARD_THAWS);
        assert_eq!(attempts(io::empty(), LONG, false), 0, "the VM has restarted");
        let (_caller, input) = UnixStream::pair().expect("a pair");
        assert_eq!(attempts(input, Duration::ZERO, true), 2 + GUARD_THAWS);
    }

    #[test]
    fn a_drain_during_a_freeze_always_thaws() {
        let folder = tempfile::tempdir().expect("a folder");
        let lock = |wait| lock_in(folder.path(), "frozen:web", Deadline::after(wait));
        let thaws = AtomicU32::new(0);
        let try_thaw = || -> Result<(), CallError> {
            thaws.fetch_add(1, Ordering::SeqCst);
            Ok(())
        };
        outlast_guard(|| lock(Duration::ZERO), try_thaw);
        assert_eq!(thaws.load(Ordering::SeqCst), 0, "nothing was frozen");

        let held = lock(Duration::ZERO).expect("a file").expect("it is free");
        outlast_guard(|| lock(Duration::ZERO), try_thaw);
        assert_eq!(thaws.swap(0, Ordering::SeqCst), 1, "the guard is late, so the migration thaws");

        // The caller of the freeze dies while the migration waits.
        let (caller, input) = UnixStream::pair().expect("a pair");
        thread::scope(|scope| {
            scope.spawn(move || {
                guard(input, (LONG, Duration::ZERO), || true, try_thaw);
                drop(held);
            });
            let wait = || {
                drop(caller);
                lock(LONG)
            };
            outlast_guard(wait, try_thaw);
            assert_eq!(thaws.load(Ordering::SeqCst), GUARD_THAWS);
        });
    }
}
