//! What happened in a run, in plain sentences: for people who want to know what went wrong, not how.

use std::collections::BTreeMap;
use std::fmt;

use hafen_protocol::HostId;

use crate::configuration::fencing::Fencing;
use crate::configuration::uname;
use crate::fault::{Fault, FaultKind};
use crate::invariants::{Invariant, Violation};
use crate::options::Options;
use crate::trace::Clock;

/// A story has so many sentences at most: its beginning and its end.
pub const SENTENCES_MAXIMUM: usize = 40;
/// So many of them are of its beginning.
const BEGINNING: usize = 12;

/// What happens again and again is told so often, and when it happens last.
const REPEATED: usize = 3;

/// A sentence.
#[derive(Debug)]
struct Sentence {
    at_ms: u64,
    /// What it is about: told only where the promise that broke is about it, too.
    about: Option<String>,
    text: String,
}

/// The story of one run.
#[derive(Debug, Default)]
pub struct Story {
    /// `None`: nobody listens.
    told: Option<Vec<Sentence>>,
}

impl Story {
    /// A story that is told, or not.
    pub fn new(told: bool) -> Story {
        Story { told: told.then(Vec::new) }
    }

    /// Whether anybody listens.
    pub fn is_told(&self) -> bool {
        self.told.is_some()
    }

    /// Tells something that matters whatever breaks.
    pub fn tell(&mut self, at_ms: u64, text: impl fmt::Display) {
        self.add(at_ms, None, text);
    }

    /// Tells something about a resource, or about a change by its key.
    pub fn tell_about(&mut self, at_ms: u64, about: impl fmt::Display, text: impl fmt::Display) {
        self.add(at_ms, Some(&about), text);
    }

    fn add(&mut self, at_ms: u64, about: Option<&dyn fmt::Display>, text: impl fmt::Display) {
        if let Some(told) = &mut self.told {
            let about = about.map(|about| about.to_string());
            told.push(Sentence { at_ms, about, text: text.to_string() });
        }
    }

    /// The story of how a promise broke, a sentence in each line.
    pub fn lines(&self, violation: &Violation) -> Vec<String> {
        let concerns = |about: &str| {
            let ends = |rest: &str| !rest.starts_with(|next: char| next.is_ascii_alphanumeric());
            violation.text.match_indices(about).any(|(at, _)| ends(&violation.text[at + about.len()..]))
        };
        let told = self.told.iter().flatten().filter(|one| one.about.as_deref().is_none_or(concerns));
        let mut times: BTreeMap<&str, usize> = BTreeMap::new();
        told.clone().for_each(|one| *times.entry(&one.text).or_default() += 1);
        let mut so_far: BTreeMap<&str, usize> = BTreeMap::new();
        let mut lines: Vec<String> = Vec::new();
        for one in told {
            let (count, all) = (so_far.entry(&one.text).or_default(), times[one.text.as_str()]);
            *count += 1;
            if *count <= REPEATED || *count == all {
                let more = if *count == REPEATED && all > REPEATED + 1 { ", again and again" } else { "" };
                lines.push(format!("{}  {}{more}", Clock(one.at_ms), one.text));
            }
        }
        if lines.len() > SENTENCES_MAXIMUM {
            let end = lines.len() - (SENTENCES_MAXIMUM - BEGINNING);
            lines.splice(BEGINNING..end, [format!("({} more sentences)", end - BEGINNING)]);
        }
        lines
    }
}

/// Names in a row: "host1, host2 and host3".
pub fn names(hosts: impl IntoIterator<Item = HostId>) -> String {
    let names: Vec<String> = hosts.into_iter().map(|host| uname(host.0)).collect();
    match names.split_last() {
        Some((last, first)) if !first.is_empty() => format!("{} and {last}", first.join(", ")),
        _ => names.concat(),
    }
}

/// What a run's cluster is.
pub fn cluster(options: &Options) -> String {
    let quorum = match (options.quorum.device, options.hosts, options.quorum.wait_for_all) {
        (true, ..) => "a quorum device",
        (false, 2, _) => "two_node",
        (false, _, true) => "wait_for_all",
        (false, _, false) => "quorum by majority",
    };
    let fencing = match options.configuration.how {
        Fencing::None => "no fencing",
        Fencing::Switch => "fencing by a power switch",
        Fencing::Outlets => "fencing by two outlets for each host",
        Fencing::BoardsThenSwitch => "fencing by a board in each host, then by a power switch",
        Fencing::Boards => "fencing by a board in each host",
        Fencing::Watchdogs => "fencing by the hosts' watchdogs",
    };
    let policy = options.configuration.policy;
    let resources: Vec<&str> = options.configuration.exclusive.iter().map(String::as_str).collect();
    let resources = if resources.is_empty() { "none".to_owned() } else { resources.join(", ") };
    format!("{} hosts, {quorum}, {fencing}, no-quorum-policy={policy}; resources: {resources}", options.hosts)
}

/// A fault that strikes, where nothing else tells of it.
pub fn fault(fault: &Fault, victim: HostId) -> Option<String> {
    let host = uname(victim.0);
    let text = match fault.kind {
        FaultKind::DaemonKilled | FaultKind::DaemonBlinks => format!("the daemon of {host} is killed"),
        FaultKind::ExecutorKilled => format!("the executor of {host} is killed"),
        FaultKind::FailingProbes => "probes, promotes and demotes begin to fail".to_owned(),
        FaultKind::Refresh | FaultKind::ClockStep => return None,
        FaultKind::DaemonAndExecutorKilled => format!("daemon and executor of {host} are killed"),
        FaultKind::DaemonLeaves => format!("{host} is told to leave the cluster"),
        FaultKind::Maintenance => format!("the cluster is in maintenance mode, and {host} is stopped in it,"),
        FaultKind::Isolation => format!("{host} is cut off from the network"),
        FaultKind::BusLost => format!("the daemon of {host} loses its connection to Corosync"),
        FaultKind::CorosyncKilled => format!("Corosync on {host} is killed"),
        FaultKind::Mute => format!("{host} hears the others, and they do not hear it"),
        FaultKind::Deaf => format!("{host} does not hear the others, and they hear it"),
        FaultKind::DaemonHangs => format!("the daemon of {host} hangs"),
        FaultKind::DaemonHangsForGood => return Some(format!("the daemon of {host} hangs for good")),
        FaultKind::DeviceServerLost => "the server of the quorum device is out of reach".to_owned(),
        FaultKind::SlowNetwork => "the network is slow".to_owned(),
        FaultKind::SlowDisk => format!("the disk of {host} is slow"),
        FaultKind::FailingDisk => format!("the disk of {host} fails"),
        FaultKind::FullDisk => format!("the disk of {host} is full"),
        FaultKind::FailingAgents => format!("agents fail now and then, on {host} at least"),
        FaultKind::HangingAgents => format!("agents hang now and then, on {host} at least"),
        FaultKind::LyingAgents => format!("agents say the wrong thing now and then, on {host} at least"),
        FaultKind::FailingDevice => "fence devices fail now and then".to_owned(),
        FaultKind::HangingDevice => "fence devices hang now and then".to_owned(),
        FaultKind::LateDevice => "fence devices answer late now and then".to_owned(),
        FaultKind::PowerCut
        | FaultKind::PowerCutOfAll
        | FaultKind::OneAlone
        | FaultKind::OneDead
        | FaultKind::Partition
        | FaultKind::HostJoins
        | FaultKind::HostRemoved
        | FaultKind::ResourceDies => return None,
    };
    Some(format!("{text} for {} s", fault.lasts_ms.div_ceil(1_000)))
}

/// What users are promised.
pub fn promise(invariant: Invariant) -> &'static str {
    match invariant {
        Invariant::AtMostOneActive => "nothing runs on two hosts at once",
        Invariant::RemoteRunsOnce => "what runs on a remote node runs nowhere else",
        Invariant::AcknowledgedChangesSurvive => "a change that was acknowledged stays",
        Invariant::SameOrderSameState => "all members have the same state",
        Invariant::Settles => "some time after the last fault everything runs as it is configured to",
        Invariant::NoFencingStorm => "a host is fenced only for a cause, and once for each",
        Invariant::StopsInTime => "a host that has lost quorum stops in time what it runs, or is reset",
        Invariant::RecoversInTime => "recovery waits for nothing unrelated",
        Invariant::InputsReplay => "a saved input gives the same plan",
        Invariant::NoPingPong => "a host that has just booted fences nobody before it has seen its cluster",
        Invariant::OneSurvives => "of two hosts that shoot each other one survives",
        Invariant::OffIsOff => "a host that is said to be off is off",
        Invariant::AdviceIsSafe => "who does what the status advises starts nothing twice",
        Invariant::AlarmsAreTrue => "what is told to have run twice did",
        Invariant::PlansAreAdmitted => "no plan asks for a second copy of a resource",
        Invariant::Sound => "the program does not fail by itself",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn violation(text: &str) -> Violation {
        Violation { invariant: Invariant::AtMostOneActive, at_ms: 0, text: text.to_owned() }
    }

    #[test]
    fn a_story_tells_what_the_broken_promise_is_about() {
        let mut story = Story::new(true);
        story.tell(1_000, "host1 has booted");
        story.tell_about(2_000, "vm1", "vm1 runs on host1");
        story.tell_about(3_000, "vm12", "vm12 runs on host1");
        let lines = story.lines(&violation("vm12 is active on host1 and host2"));
        assert_eq!(lines, ["0:00:01.000  host1 has booted", "0:00:03.000  vm12 runs on host1"]);
    }

    #[test]
    fn a_story_stays_short() {
        let mut story = Story::new(true);
        (0..9).for_each(|at_s| story.tell(at_s * 1_000, "host1 has booted"));
        let lines = story.lines(&violation(""));
        assert_eq!(lines.len(), REPEATED + 1, "{lines:?}");
        assert_eq!(lines.last().map(String::as_str), Some("0:00:08.000  host1 has booted"));
        (0..99).for_each(|resource| story.tell(0, format_args!("vm{resource} starts")));
        assert_eq!(story.lines(&violation("")).len(), SENTENCES_MAXIMUM + 1, "and a word on those left out");
    }
}
