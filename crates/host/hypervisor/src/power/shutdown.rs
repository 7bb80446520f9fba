//! Finds out whether a VM that is gone was shut down by its guest.
//!
//! A VM that stays off after a crash is an outage. So each check needs positive evidence from the hypervisor's log of the last run,
//! and anything else counts as a crash. The logs serve because a transient domain leaves no state behind, and events need a
//! listener that is never away.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, SystemTime};

use hafen_cib::{Document, Element};
use hafen_sys::Deadline;
use rustix::time::{ClockId, clock_gettime};

use super::notes::PowerNote;
use crate::libvirt::identity::{self, DomainIdentity};
use crate::libvirt::qemu;
use crate::program;
use crate::qemu::instance::{Instance, StateFile};
use crate::xen::notes::{Note, Notes};

/// The trace event by which a plain QEMU logs the cause of a shutdown.
pub const QEMU_TRACE: &str = "qemu_system_shutdown_request";
/// The end of that event's line for QEMU's `ShutdownCause` `guest-shutdown`.
const QEMU_GUEST_SHUTDOWN: &str = " reason=6";
/// How long libvirtd gets to log the end of a domain.
const LOG_WAIT: Duration = Duration::from_secs(1);
const LIBVIRT_PID_FILES: [&str; 2] = ["/run/libvirtd.pid", "/run/virtqemud.pid"];
const LOGGER_PID_FILE: &str = "/run/virtlogd.pid";
/// With less free space, a line of the log may have been lost.
const LOG_ROOM_BYTES: u64 = 1 << 20;
const XEN_LOG_DIR: &str = "/var/log/xen";
/// The services that shut all guests down when they stop.
const GUEST_SERVICES: [&str; 2] = ["libvirt-guests.service", "xendomains.service"];
/// A shutdown may be the work of such a service for this long after it began to stop.
const SERVICE_STOP_LIMIT: Duration = Duration::from_secs(900);
const SYSTEMCTL_TIMEOUT: Duration = Duration::from_secs(3);

fn modified(path: &Path) -> Option<SystemTime> {
    path.metadata().ok()?.modified().ok()
}

/// Whether a log was written after the agent's note of the run. On a full disk, its end may describe an earlier run.
fn is_current(log: &Path, note: &Path) -> bool {
    modified(log).zip(modified(note)).is_some_and(|(log, note)| log >= note)
}

/// Whether a missing line in a domain's log is evidence. QEMU's lines are lost on a full disk, and after a restart of virtlogd,
/// which had the other end of its pipe. libvirtd's own lines arrive again after both.
fn is_complete(log: &Path, note: &Path, logger_pid_file: &Path) -> bool {
    let has_room = rustix::fs::statvfs(log)
        .is_ok_and(|disk| disk.f_bavail.saturating_mul(disk.f_frsize) >= LOG_ROOM_BYTES);
    has_room
        && modified(logger_pid_file).is_none_or(|started| modified(note).is_some_and(|note| started <= note))
}

/// Whether libvirt ends this domain when its guest reboots.
pub(super) fn ends_at_reboot(domain: Element<'_>) -> bool {
    domain.child("on_reboot").is_some_and(|action| !action.text().trim().ends_with("restart"))
}

/// Whether a reboot or a watchdog ends this libvirt domain just as a shutdown does.
pub fn is_ambiguous(xml: &str) -> bool {
    let Ok(document) = Document::parse(xml) else { return true };
    let mut devices = document.root().children_named("devices").flat_map(Element::children);
    ends_at_reboot(document.root())
        || devices.any(|one| one.name() == "watchdog" && one.attribute("action") == Some("shutdown"))
}

/// Records whether a running domain [`is_ambiguous`]. Its definition may change before it ends.
pub fn note_ambiguity(resource: &str, identity: &DomainIdentity) {
    match qemu::recorded_xml(identity) {
        Some(xml) if is_ambiguous(&xml) => PowerNote::Ambiguous.try_write(resource, ""),
        _ => PowerNote::Ambiguous.remove(resource),
    }
}

/// Whether the guest has shut down the QEMU domain that the agent last saw running as this resource.
pub fn of_libvirt(resource: &str, deadline: Deadline) -> bool {
    let Some(identity) = DomainIdentity::noted(resource) else { return false };
    let pids: Vec<String> =
        LIBVIRT_PID_FILES.iter().filter_map(|path| fs::read_to_string(path).ok()).collect();
    let log = || qemu::log_end(&identity, 0).unwrap_or_default();
    let verdict = || libvirt_verdict(&log(), &pids);
    // QEMU logs no signal if libvirtd's arrives while it still handles the guest's shutdown. It logs any signal that comes first.
    let (file, note) = (qemu::log_file(&identity), identity::note_path(resource));
    let is_unsignalled =
        || end_reason(&log()) == Some("shutdown") && is_complete(&file, &note, Path::new(LOGGER_PID_FILE));
    PowerNote::Ambiguous.read(resource).is_none()
        && deadline.at_most(LOG_WAIT).poll(verdict).unwrap_or_else(is_unsignalled)
        && is_current(&file, &note)
}

fn last_run(log: &str) -> &str {
    log.rsplit(": starting up").next().unwrap_or(log)
}

/// Returns libvirt's reason for the end of a domain's last run.
fn end_reason(log: &str) -> Option<&str> {
    last_run(log).lines().rev().find_map(|line| Some(line.split_once(": shutting down, reason=")?.1))
}

/// Reads from a domain's log whether its last run ended by the guest's shutdown. `None` if the log may not be complete yet.
///
/// libvirt also gives the reason `shutdown` if somebody has sent SIGTERM to QEMU. But QEMU logs the sender, and after a guest's
/// shutdown that is libvirtd.
fn libvirt_verdict(log: &str, libvirt_pids: &[String]) -> Option<bool> {
    if end_reason(log)? != "shutdown" {
        return Some(false);
    }
    let signal = last_run(log).lines().find_map(|line| line.split_once(": terminating on signal "))?.1;
    let Some((pid, program)) = signal.strip_prefix("15 from pid ").and_then(|rest| rest.split_once(' '))
    else {
        return Some(false);
    };
    let is_libvirt = program.ends_with("libvirtd)") || program.ends_with("virtqemud)");
    Some(is_libvirt || libvirt_pids.iter().any(|known| known.trim() == pid))
}

/// Whether the guest has shut down a plain QEMU that the agent has not stopped since. Each start empties the log.
pub fn of_qemu(instance: &Instance) -> bool {
    instance.note::<serde_json::Value>(StateFile::Launch).is_some() && qemu_verdict(&instance.log_tail())
}

fn qemu_verdict(tail: &str) -> bool {
    tail.strip_suffix(QEMU_GUEST_SHUTDOWN).is_some_and(|rest| rest.ends_with(QEMU_TRACE))
}

/// Whether the guest has shut down the Xen domain that the agent last saw running.
pub fn of_xl(notes: &Notes, name: &str) -> bool {
    let Some(id) = notes.read(Note::Running) else { return false };
    // The `xl` of a domain that has migrated here keeps the log of the incoming copy.
    ["", crate::xen::names::INCOMING].iter().any(|suffix| {
        let log = Path::new(XEN_LOG_DIR).join(format!("xl-{name}{suffix}.log"));
        is_current(&log, &notes.path(Note::Running))
            && fs::read_to_string(&log).is_ok_and(|text| xl_verdict(&text, &id))
    })
}

/// Reads xl's log, in which the reason code is 0 for a power-off, 1 for a reboot, 3 for a crash and 4 for the watchdog.
fn xl_verdict(log: &str, id: &str) -> bool {
    let last = log.lines().rfind(|line| line.contains(" has shut down, reason code "));
    last.is_some_and(|line| line.starts_with(&format!("Domain {id} has shut down, reason code 0 ")))
}

/// Whether this host may have asked its guests to shut down: it is shutting down itself, or has stopped libvirt-guests or
/// xendomains. True if systemd does not answer.
pub fn may_be_hosts_doing() -> bool {
    if !Path::new("/run/systemd/system").exists() {
        return false;
    }
    let deadline = Deadline::after(SYSTEMCTL_TIMEOUT);
    let show = |property: &str, units: &[&str]| {
        program::run(
            Command::new("systemctl").args(["show", "--value", "--property", property]).args(units),
            deadline,
        )
    };
    let now = Duration::try_from(clock_gettime(ClockId::Monotonic)).unwrap_or_default();
    match (show("SystemState", &[]), show("ActiveExitTimestampMonotonic", &GUEST_SERVICES)) {
        (Ok(state), Ok(stops)) => is_stopping(&state, &stops, now),
        _ => true,
    }
}

/// `stops` has the times at which the services began to stop, in microseconds on the monotonic clock, or 0 for never.
fn is_stopping(system_state: &str, stops: &str, now: Duration) -> bool {
    let is_recent =
        |micros: u64| micros > 0 && now.saturating_sub(Duration::from_micros(micros)) < SERVICE_STOP_LIMIT;
    system_state.trim() == "stopping"
        || stops.split_whitespace().any(|time| time.parse().map_or(true, is_recent))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_guests_shutdown_in_the_last_run_counts_for_libvirt() {
        let signal = |from: &str| format!("T qemu-system-x86_64: terminating on signal 15 from pid {from}\n");
        let end = |reason: &str| format!("T: shutting down, reason={reason}\n");
        let (start, libvirtd) = ("T: starting up libvirt\n", signal("7 (/usr/sbin/libvirtd)"));
        let clean = format!("{start}{libvirtd}{}", end("shutdown"));
        for (rest, expected) in [
            (String::new(), None),
            (libvirtd.clone() + &end("shutdown"), Some(true)),
            (end("shutdown") + &signal("7 (<unknown process>)"), Some(true)),
            (end("shutdown"), None),
            (signal("8 (-bash)") + &libvirtd + &end("shutdown"), Some(false)),
            (signal("1 (/sbin/init)") + &end("shutdown"), Some(false)),
            (libvirtd.clone() + &end("destroyed"), Some(false)),
            (end("crashed"), Some(false)),
        ] {
            assert_eq!(
                libvirt_verdict(&format!("{clean}{start}{rest}"), &["7\n".to_owned()]),
                expected,
                "{rest}"
            );
        }
    }

    #[test]
    fn a_log_is_incomplete_if_virtlogd_has_started_after_the_domain() {
        let folder = tempfile::tempdir().expect("a folder");
        let written_at = |name: &str, seconds: u64| {
            let path = folder.path().join(name);
            let file = fs::File::create(&path).expect("created");
            file.set_modified(SystemTime::UNIX_EPOCH + Duration::from_secs(seconds)).expect("dated");
            path
        };
        let (log, note) = (written_at("log", 300), written_at("note", 200));
        assert!(is_complete(&log, &note, &written_at("pid", 100)));
        assert!(!is_complete(&log, &note, &written_at("pid", 250)));
        assert!(is_complete(&log, &note, &folder.path().join("no virtlogd")));
        assert!(!is_complete(&folder.path().join("no log"), &note, &written_at("pid", 100)));
    }

    #[test]
    fn a_domain_that_ends_at_a_reboot_or_by_its_watchdog_is_ambiguous() {
        let with = |part: &str| is_ambiguous(&format!("<domain>{part}</domain>"));
        assert!(
            !with("<on_reboot>restart</on_reboot><devices><watchdog action='reset'/></devices>") && !with("")
        );
        assert!(
            with("<on_reboot>destroy</on_reboot>")
                && with("<devices><watchdog action='shutdown'/></devices>")
        );
        assert!(with("<"));
    }

    #[test]
    fn reboots_crashes_and_signals_are_no_shutdown_for_xl_and_qemu() {
        let end =
            |id: u32, code: u32| format!("Domain {id} has shut down, reason code {code} 0x{code}\nDone.\n");
        assert!(xl_verdict(&(end(4, 1) + &end(5, 0)), "5"));
        for log in [
            end(5, 1),
            end(5, 3),
            end(4, 0),
            end(5, 1) + &end(6, 3),
            "Domain 5 has been destroyed.".to_owned(),
        ] {
            assert!(!xl_verdict(&log, "5"), "{log}");
        }
        assert!(qemu_verdict("27886@1798815092.667815:qemu_system_shutdown_request reason=6"));
        for tail in ["its log is empty", "qemu_system_shutdown_request reason=8", "terminating on signal 15"]
        {
            assert!(!qemu_verdict(tail), "{tail}");
        }
    }

    #[test]
    fn a_hosts_shutdown_or_a_recent_stop_of_libvirt_guests_raises_doubt() {
        let now = Duration::from_secs(2_000);
        assert!(
            !is_stopping("running\n", "0\n\n0\n", now) && !is_stopping("degraded\n", "5000000\n\n0\n", now)
        );
        assert!(is_stopping("stopping\n", "0\n", now) && is_stopping("running\n", "0\n\n1990000000\n", now));
    }
}
