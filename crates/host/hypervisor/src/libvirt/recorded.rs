//! Reads the state of a QEMU domain from libvirtd's files, which costs neither libvirtd nor QEMU anything, and cannot hang.

use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};
use std::time::Duration;

use hafen_cib::{Document, Element};
use hafen_health::guest::RunState;
use hafen_sys::ProcessIdentity;

use super::client::blocks::PIVOT_NAMESPACE;
use super::guest::AGENT_CHANNEL;
use super::identity::DomainIdentity;
use super::qemu::STATUS_DIR;

/// Linux has no process id with more bits.
const PID_BITS: u32 = 22;

fn pid_file(identity: &DomainIdentity) -> PathBuf {
    Path::new(STATUS_DIR).join(format!("{}.pid", identity.name))
}

/// Returns how long ago a domain's QEMU started.
pub fn uptime(identity: &DomainIdentity) -> Option<Duration> {
    pid_file(identity).metadata().ok()?.modified().ok()?.elapsed().ok()
}

/// Returns the process of a domain, and a number that distinguishes this run from all others on the host.
pub fn run_of(identity: &DomainIdentity) -> Option<(u32, u64)> {
    let text = fs::read_to_string(pid_file(identity)).ok()?;
    let process = ProcessIdentity::of(text.trim().parse().ok()?).ok()?;
    Some((process.pid, process.start_time_ticks << PID_BITS | u64::from(process.pid)))
}

/// The parts of a domain's status file that matter for the watch of its guest.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RecordedDomain {
    pub state: RunState,
    /// Whether it is migrating, or its state is being saved. A backup does not count, since the guest runs as usual.
    pub has_job: bool,
    /// Whether it has the mark of a pause for a pivot.
    pub is_pivoting: bool,
    /// Whether a guest agent has opened its channel.
    pub has_agent: bool,
    /// Whether it has a channel for an agent, open or not.
    pub has_agent_channel: bool,
    /// The host's ends of its network cards.
    pub taps: Vec<String>,
    /// Whether it has a device whose I/O passes neither a tap nor QEMU's disks.
    pub has_hidden_io: bool,
    /// Whether QEMU itself connects to the server of a disk, which no probe reads.
    pub has_network_disk: bool,
    pub has_screen: bool,
    /// The hash of the file.
    digest: u64,
}

fn is_tap(card: Element<'_>) -> bool {
    let kind = card.child("actual").unwrap_or(card).attribute("type");
    matches!(kind, Some("bridge" | "network" | "ethernet"))
}

impl RecordedDomain {
    /// Reads the status file. `known` saves parsing it again.
    pub fn read(identity: &DomainIdentity, known: Option<&Self>) -> Option<Self> {
        let bytes = fs::read(Path::new(STATUS_DIR).join(format!("{}.xml", identity.name))).ok()?;
        let mut hasher = DefaultHasher::new();
        bytes.hash(&mut hasher);
        let digest = hasher.finish();
        match known {
            Some(known) if known.digest == digest => Some(known.clone()),
            _ => Some(Self { digest, ..Self::of(Document::parse_bytes(&bytes).ok()?.root())? }),
        }
    }

    fn of(status: Element<'_>) -> Option<Self> {
        let devices: Vec<Element<'_>> = status.child("domain")?.child("devices")?.children().collect();
        let named = |name: &'static str| devices.iter().copied().filter(move |device| device.name() == name);
        let tap = |card: Element<'_>| {
            Some(card.child("target")?.attribute("dev").filter(|_| is_tap(card))?.to_owned())
        };
        let taps: Vec<String> = named("interface").filter_map(tap).collect();
        let has_disk = |kinds: &[&str]| {
            named("disk").any(|disk| disk.attribute("type").is_some_and(|kind| kinds.contains(&kind)))
        };
        let agent_channel = named("channel")
            .filter_map(|channel| channel.child("target"))
            .find(|target| target.attribute("name") == Some(AGENT_CHANNEL));
        let job = status.child("job").and_then(|job| job.attribute("async"));
        let mut marks = status.child("domain")?.child("metadata").into_iter().flat_map(Element::children);
        Some(Self {
            is_pivoting: marks.any(|mark| mark.attribute("xmlns:hafen") == Some(PIVOT_NAMESPACE)),
            state: match (status.attribute("state")?, status.attribute("reason")) {
                ("running", _) => RunState::Running,
                ("crashed", _) | ("paused", Some("crashed")) => RunState::Crashed,
                ("paused", Some("watchdog")) => RunState::PausedByWatchdog,
                _ => RunState::Paused,
            },
            has_job: job.is_some_and(|job| !["none", "backup"].contains(&job)),
            has_agent: agent_channel.is_some_and(|target| target.attribute("state") == Some("connected")),
            has_agent_channel: agent_channel.is_some(),
            has_hidden_io: taps.len() < named("interface").count()
                || named("hostdev").chain(named("filesystem")).next().is_some()
                || has_disk(&["vhostuser", "vhostvdpa"]),
            has_network_disk: has_disk(&["network", "nvme", "vhostuser", "vhostvdpa"]),
            has_screen: named("video")
                .any(|video| video.child("model").and_then(|model| model.attribute("type")) != Some("none")),
            taps,
            digest: 0,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn recorded(state: &str, job: &str, devices: &str) -> RecordedDomain {
        let xml =
            format!("<domstatus {state}>{job}<domain><devices>{devices}</devices></domain></domstatus>");
        RecordedDomain::of(Document::parse(&xml).expect("XML").root()).expect("a status")
    }

    #[test]
    fn only_a_crash_and_the_watchdog_are_failures() {
        for (state, reason, expected) in [
            ("running", "booted", RunState::Running),
            ("crashed", "panicked", RunState::Crashed),
            ("paused", "crashed", RunState::Crashed),
            ("paused", "watchdog", RunState::PausedByWatchdog),
            ("paused", "ioerror", RunState::Paused),
            ("pmsuspended", "unknown", RunState::Paused),
            ("shutdown", "user", RunState::Paused),
        ] {
            assert_eq!(recorded(&format!("state='{state}' reason='{reason}'"), "", "").state, expected);
        }
        let has_job = |job: &str| recorded("state='running'", &format!("<job async='{job}'/>"), "").has_job;
        assert_eq!(["none", "backup", "migration out", "snapshot"].map(has_job), [false, false, true, true]);
    }

    #[test]
    fn the_mark_of_a_pivot_differs_from_other_metadata() {
        let is_pivoting = |namespace: &str| {
            let xml = format!(
                "<domstatus state='paused' reason='user'><domain><metadata><hafen:pivot xmlns:hafen='{namespace}' to='/a'/>
                </metadata><devices/></domain></domstatus>"
            );
            RecordedDomain::of(Document::parse(&xml).expect("XML").root()).expect("a status").is_pivoting
        };
        assert_eq!([PIVOT_NAMESPACE, "urn:hafen:hardware:1"].map(is_pivoting), [true, false]);
    }

    #[test]
    fn a_closed_agent_channel_differs_from_none() {
        let with = |name: &str, state: &str| {
            let channel = format!("<channel><target name='{name}' state='{state}'/></channel>");
            let domain = recorded("state='running'", "", &channel);
            (domain.has_agent_channel, domain.has_agent)
        };
        assert_eq!(with(AGENT_CHANNEL, "connected"), (true, true));
        assert_eq!(with(AGENT_CHANNEL, "disconnected"), (true, false));
        assert_eq!(with("com.redhat.spice.0", "connected"), (false, false));
    }

    #[test]
    fn io_that_the_host_cannot_count_is_noticed() {
        let with = |devices: &str| recorded("state='running'", "", devices);
        let plain = with("<interface type='bridge'><target dev='vnet3'/></interface><disk type='block'/>");
        assert_eq!(
            (plain.taps, plain.has_hidden_io, plain.has_network_disk),
            (vec!["vnet3".to_owned()], false, false)
        );
        for device in [
            "<interface type='user'/>",
            "<interface type='network'><actual type='direct'/><target dev='macvtap0'/></interface>",
            "<hostdev type='pci'/>",
            "<filesystem/>",
        ] {
            assert!(with(device).has_hidden_io, "{device}");
        }
        assert!(with("<disk type='network'/>").has_network_disk);
    }
}
