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

use hafen_health::guest::RunState;
use hafen_sys::{CommandHooks, Deadline};

use super::QEMU_URI;
use super::client::liveness::{ERRORS_OF_AGENT, ERRORS_OF_SILENT_AGENT};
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

const AGENT_SILENT: &str =
    "the guest agent did not answer. Check that qemu-guest-agent is installed and has started";
const AGENT_REFUSED: &str = "the guest agent refused. Check that qemu-guest-agent allows guest-fsfreeze-freeze, and read its log in the guest";
const EARLIER_FREEZE: &str =
    "the guest agent has not confirmed the thaw after an earlier freeze. Check that qemu-guest-agent runs";

/// Whether the guest's file systems were frozen. Otherwise its disks were as after a power cut.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Quiesced {
    Frozen,
    NoAgent,
    /// With the cause, and the next step if there is one.
    Failed(String),
}

fn ask(client: &mut Client, domain: &Domain, command: &str, seconds: u32) -> Result<String, CallError> {
    let deadline = Deadline::after(Duration::from_secs(seconds.into()) + SYNC_TIME);
    client.until(deadline).agent_command(domain, command, seconds)
}

fn thaw(client: &mut Client, domain: &Domain) -> Result<String, CallError> {
    ask(client, domain, "guest-fsfreeze-thaw", THAW_SECONDS)
}

/// Whether the error is the agent's own reply. The command is then over, unlike after a timeout.
fn is_from_agent(error: &CallError) -> bool {
    matches!(error, CallError::Refused { code, .. } if ERRORS_OF_AGENT.contains(code))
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
    let thawed = thaw(&mut client, &domain);
    confirm_thaw(thawed, || ask(&mut client, &domain, "guest-fsfreeze-status", THAW_SECONDS))
}

/// A thaw that the agent refuses counts as done if the agent reports that nothing is frozen.
fn confirm_thaw(
    thawed: Result<String, CallError>,
    status: impl FnOnce() -> Result<String, CallError>,
) -> Result<(), CallError> {
    let is_thawed = |reply: String| {
        serde_json::from_str::<serde_json::Value>(&reply).is_ok_and(|reply| reply["return"] == "thawed")
    };
    match thawed {
        Err(error) if is_from_agent(&error) && status().is_ok_and(is_thawed) => Ok(()),
        other => other.map(drop),
    }
}

/// Returns the guard's input. A byte on it dismisses the guard.
fn start_guard(identity: &DomainIdentity) -> io::Result<ChildStdin> {
    let lock = guard_lock(&identity.name, Deadline::after(SYNC_TIME))?;
    let lock = lock.ok_or_else(|| io::Error::other(EARLIER_FREEZE))?;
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
    if let Some(quiesced) = obstacle(&RecordedDomain::read(&identity, None).unwrap_or_default()) {
        return (act(client), quiesced);
    }
    let mut guard = match start_guard(&identity) {
        Ok(guard) => guard,
        Err(error) => return (act(client), Quiesced::Failed(error.to_string())),
    };
    let frozen = ask(client, domain, "guest-fsfreeze-freeze", FREEZE_SECONDS);
    let value = act(client);
    let thawed = thaw(client, domain);
    if is_surely_thawed(&frozen, &thawed) {
        // A guard that has ended needs no dismissal.
        let _ = guard.write_all(b"\n");
    }
    (value, outcome(frozen, thawed))
}

/// Returns why a guest cannot be asked to freeze.
fn obstacle(recorded: &RecordedDomain) -> Option<Quiesced> {
    if !recorded.has_agent_channel {
        Some(Quiesced::NoAgent)
    } else if recorded.state != RunState::Running {
        Some(Quiesced::Failed("the VM is paused".to_owned()))
    } else {
        (!recorded.has_agent).then(|| Quiesced::Failed(AGENT_SILENT.to_owned()))
    }
}

/// Whether the guard has nothing left to do. An agent that refuses a freeze leaves nothing frozen, and one without that command
/// refuses the thaw too. A freeze that has timed out may still take effect.
fn is_surely_thawed(frozen: &Result<String, CallError>, thawed: &Result<String, CallError>) -> bool {
    match (frozen, thawed) {
        (Ok(_), _) => thawed.is_ok(),
        (Err(freeze), Ok(_)) => is_from_agent(freeze),
        (Err(freeze), Err(thaw)) => is_from_agent(freeze) && is_from_agent(thaw),
    }
}

fn outcome(frozen: Result<String, CallError>, thawed: Result<String, CallError>) -> Quiesced {
    Quiesced::Failed(match (frozen, thawed) {
        (Ok(frozen), Ok(thawed)) => match (file_systems(&frozen), file_systems(&thawed)) {
            (Some(1..), Some(0)) => "they were thawed too early".to_owned(),
            _ => return Quiesced::Frozen,
        },
        (Err(error), _) if is_from_agent(&error) => AGENT_REFUSED.to_owned(),
        (Err(CallError::Refused { code, .. }), _) if ERRORS_OF_SILENT_AGENT.contains(&code) => {
            AGENT_SILENT.to_owned()
        }
        // Windows fails a thaw if it has ended the freeze by itself.
        (Err(error), _) | (_, Err(error)) => error.to_string(),
    })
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

    /// Returns a reply of the agent for the code 0, and otherwise libvirt's error.
    fn reply(code: u32) -> Result<String, CallError> {
        if code == 0 {
            Ok(r#"{"return":1}"#.to_owned())
        } else {
            Err(CallError::Refused { code, text: "raw".to_owned() })
        }
    }

    #[test]
    fn the_guard_is_dismissed_only_if_nothing_can_be_frozen() {
        let is_dismissed = |(freeze, thaw)| is_surely_thawed(&reply(freeze), &reply(thaw));
        assert_eq!([(0, 0), (1, 0), (1, 1), (113, 113)].map(is_dismissed), [true; 4]);
        assert_eq!([(0, 1), (0, 86), (86, 0), (86, 1), (112, 0), (1, 86)].map(is_dismissed), [false; 6]);
        assert!(!is_surely_thawed(&Err(CallError::Silent), &reply(0)));
    }

    #[test]
    fn a_refused_thaw_counts_only_if_the_agent_reports_thawed() {
        let counts = |code, status: &str| {
            confirm_thaw(reply(code), || Ok(format!(r#"{{"return":"{status}"}}"#))).is_ok()
        };
        assert_eq!([counts(1, "thawed"), counts(1, "frozen"), counts(86, "thawed")], [true, false, false]);
        assert!(confirm_thaw(reply(1), || reply(1)).is_err());
    }

    #[test]
    fn a_guest_that_was_not_frozen_has_a_cause() {
        let failed = |why: &str| Quiesced::Failed(why.to_owned());
        assert_eq!(outcome(reply(0), reply(0)), Quiesced::Frozen);
        assert_eq!(outcome(reply(1), reply(1)), failed(AGENT_REFUSED));
        assert_eq!(outcome(reply(86), reply(0)), failed(AGENT_SILENT));
        let mut recorded = RecordedDomain::default();
        assert_eq!(obstacle(&recorded), Some(Quiesced::NoAgent));
        (recorded.state, recorded.has_agent_channel) = (RunState::Running, true);
        assert_eq!(obstacle(&recorded), Some(failed(AGENT_SILENT)));
        recorded.has_agent = true;
        assert_eq!(obstacle(&recorded), None);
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
