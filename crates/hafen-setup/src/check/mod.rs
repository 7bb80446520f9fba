//! What stands between a cluster and its purpose: facts of all hosts, judged line by line, each with what mends it.
//!
//! [`collect()`] asks, [`judge`] is pure. Both work before there is a cluster, on one host, and with hosts that are down.

mod collect;
mod facts;
mod fencing;
mod hosts;
mod links;
mod machines;
mod patterns;
mod quorum;
mod rights;

use std::collections::BTreeMap;

use hafen_cib::Cib;
use hafen_cib::views::Resource;
use hafen_protocol::client::{FailedDevice, FenceCheck};
use hafen_scheduler::explain::names;
use hafen_scheduler::{Extent, protection};
use serde::{Deserialize, Serialize};

use crate::comeback;
use crate::corosync_conf::{CorosyncConf, Finding};
use crate::facts::Facts;
use crate::migration::Survey;
use crate::peer::NOT_LISTED;
use crate::timing::LinkMeasure;

pub use collect::collect;
pub use facts::{CheckFacts, InterfaceFacts, LinkState, WatchdogFacts};
pub use links::{links, lost_links};

/// How bad a line is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Level {
    /// As it should be.
    Ok,
    /// Not known, or could be better.
    Advice,
    /// Works now, and will not when something else fails.
    Warning,
    /// Does not work.
    Error,
}

/// What a line is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Topic {
    /// What protects the cluster against failures is switched on.
    Protection,
    /// Whether there is a cluster, and its daemon.
    Cluster,
    /// corosync.conf, the same everywhere.
    Configuration,
    /// Hosts that answer.
    Hosts,
    /// Names resolve.
    Names,
    /// Clocks agree.
    Clocks,
    /// Versions agree.
    Versions,
    /// Ports are reachable, both ways, on every link.
    Ports,
    /// The size of packets.
    Mtu,
    /// Fencing is configured and its devices answer.
    Fencing,
    /// Watchdogs.
    Watchdog,
    /// The arithmetic of votes.
    Quorum,
    /// What takes everything with it when it fails.
    SinglePoint,
    /// libvirt and Xen.
    Machines,
    /// The hosts are as the site file says.
    Site,
}

impl Topic {
    /// The word before the line.
    pub fn name(self) -> &'static str {
        match self {
            Self::Protection => "protect",
            Self::Cluster => "cluster",
            Self::Configuration => "files",
            Self::Hosts => "hosts",
            Self::Names => "names",
            Self::Clocks => "clocks",
            Self::Versions => "versions",
            Self::Ports => "ports",
            Self::Mtu => "mtu",
            Self::Fencing => "fencing",
            Self::Watchdog => "watchdog",
            Self::Quorum => "quorum",
            Self::SinglePoint => "single",
            Self::Machines => "vms",
            Self::Site => "site",
        }
    }
}

/// One finding.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Line {
    /// What it is about.
    pub topic: Topic,
    /// How bad it is.
    pub level: Level,
    /// What was found and where, in a sentence without its full stop.
    pub what: String,
    /// What to do; empty where nothing is to be done.
    pub mend: String,
}

/// What another host said, or why it said nothing.
#[derive(Debug, Clone, PartialEq)]
pub enum Answer {
    /// Its facts.
    Facts {
        /// As it told them.
        facts: Box<Facts>,
        /// By how much its clock is ahead of ours, in milliseconds.
        ahead_ms: i64,
        /// How long it took to ask, in milliseconds: the offset is no better known than that.
        took_ms: u64,
    },
    /// What was wrong, and what to do.
    Silent {
        /// What was wrong.
        what: String,
        /// What to do.
        mend: String,
    },
}

/// What this host's own daemon says.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DaemonView {
    /// Why it says nothing.
    pub silent: Option<String>,
    /// Whether this part of the cluster has quorum.
    pub quorate: bool,
    /// Its warnings.
    pub warnings: Vec<String>,
    /// The resources that do not run because they failed.
    pub failed: Vec<String>,
    /// The hosts that are lost and not known to be off, each with what is told of it.
    pub unclean: Vec<(String, String)>,
    /// The fence devices that failed when they were needed last.
    pub failed_devices: Vec<FailedDevice>,
    /// What the fence devices answered; why they were not asked.
    pub drill: Option<Result<Vec<FenceCheck>, String>>,
}

/// All that is judged.
#[derive(Debug, Clone, Default)]
pub struct Situation {
    /// This host's name.
    pub own: String,
    /// This host's own facts.
    pub facts: Facts,
    /// This host's corosync.conf, with what is wrong in it; none when there is none.
    pub conf: Option<CorosyncConf>,
    /// What is wrong in it.
    pub conf_findings: Vec<Finding>,
    /// Why corosync.conf or the certificates cannot be read: what, and what to do.
    pub faults: Vec<(String, String)>,
    /// The other hosts, by name.
    pub others: BTreeMap<String, Answer>,
    /// What was measured, from this host and from the others.
    pub measures: Vec<LinkMeasure>,
    /// The TCP port of the daemons.
    pub peer_port: u16,
    /// This host's daemon; none where there is no cluster.
    pub daemon: Option<DaemonView>,
    /// The configuration with its status.
    pub cib: Option<Cib>,
    /// Whether a member has sent a corosync.conf that no longer lists this host.
    pub has_removal_notice: bool,
    /// The users and former hosts with access to the cluster.
    pub access: rights::Access,
    /// What the hosts say about libvirt and Xen.
    pub machines: Survey,
    /// How the hosts differ from the site file; none where there is none.
    pub site: Option<hafen_site::Findings>,
    /// When all of it was asked for, in seconds since 1970.
    pub now: u64,
}

impl Situation {
    /// The facts of all hosts that said something, this one's first.
    fn known(&self) -> Vec<&Facts> {
        let others = self.others.values().filter_map(|answer| match answer {
            Answer::Facts { facts, .. } => Some(&**facts),
            Answer::Silent { .. } => None,
        });
        std::iter::once(&self.facts).chain(others).collect()
    }

    /// Whether the hosts that answer say that this one is none of theirs.
    fn was_removed(&self) -> bool {
        let strange =
            |answer: &Answer| matches!(answer, Answer::Silent { what, .. } if what.contains(NOT_LISTED));
        self.has_removal_notice || self.others.values().any(strange) && self.known().len() == 1
    }
}

/// Collects lines.
#[derive(Default)]
struct Lines(Vec<Line>);

impl Lines {
    fn add(&mut self, topic: Topic, level: Level, what: impl Into<String>, mend: impl Into<String>) {
        self.0.push(Line { topic, level, what: what.into(), mend: mend.into() });
    }

    fn ok(&mut self, topic: Topic, what: impl Into<String>) {
        self.add(topic, Level::Ok, what, "");
    }

    fn advice(&mut self, topic: Topic, what: impl Into<String>, mend: impl Into<String>) {
        self.add(topic, Level::Advice, what, mend);
    }

    fn warning(&mut self, topic: Topic, what: impl Into<String>, mend: impl Into<String>) {
        self.add(topic, Level::Warning, what, mend);
    }

    fn error(&mut self, topic: Topic, what: impl Into<String>, mend: impl Into<String>) {
        self.add(topic, Level::Error, what, mend);
    }

    /// Says that a topic is as it should be, unless something else was said about it.
    fn ok_unless_told(&mut self, topic: Topic, what: impl Into<String>) {
        if self.0.iter().all(|line| line.topic != topic || line.level < Level::Warning) {
            self.ok(topic, what);
        }
    }
}

/// Judges a situation: at least one line for each topic that can be judged, by topic, the worst first.
#[must_use]
pub fn judge(situation: &Situation) -> Vec<Line> {
    let mut lines = Lines::default();
    if situation.was_removed() {
        // All else follows from it.
        lines.error(Topic::Cluster, comeback::REMOVED, "");
        return lines.0;
    }
    protected(situation, &mut lines);
    cluster(situation, &mut lines);
    hosts::judge(situation, &mut lines);
    links::judge(situation, &mut lines);
    fencing::judge(situation, &mut lines);
    quorum::judge(situation, &mut lines);
    machines::judge(situation, &mut lines);
    site(situation, &mut lines);
    let mut lines = lines.0;
    lines.sort_by(|left, right| {
        (left.topic, std::cmp::Reverse(left.level)).cmp(&(right.topic, std::cmp::Reverse(right.level)))
    });
    lines.dedup();
    lines
}

/// The worst level of some lines.
pub fn worst(lines: &[Line]) -> Level {
    lines.iter().map(|line| line.level).max().unwrap_or(Level::Ok)
}

fn site(situation: &Situation, lines: &mut Lines) {
    let Some(findings) = &situation.site else { return };
    for one in &findings.0 {
        // The hosts tell lost cables and paths themselves.
        if lines.0.iter().all(|line| line.what != one.what) {
            lines.add(
                Topic::Site,
                if one.is_error { Level::Error } else { Level::Warning },
                one.text(),
                &one.fix,
            );
        }
    }
    if !findings.has_errors() {
        lines.ok(Topic::Site, "the hosts are as the site file says");
    }
}

/// What should protect the cluster and does not.
fn protected(situation: &Situation, lines: &mut Lines) {
    let Some(cib) = &situation.cib else { return };
    patterns::judge(cib, lines);
    rights::judge(cib, &situation.access, lines);
    let gaps = protection(cib, situation.now);
    let unwatched = unwatched(cib);
    if let Some(first) = unwatched.first() {
        let (have, they) = if unwatched.len() == 1 { ("has", "it fails") } else { ("have", "they fail") };
        lines.warning(
            Topic::Protection,
            format!("{} {have} no monitor: the cluster does not notice when {they}", names(&unwatched)),
            format!("Add one with `hafen crm configure monitor {first} 10s`"),
        );
    } else if gaps.is_empty() {
        lines.ok(Topic::Protection, "fencing, monitoring and recovery are switched on");
    }
    for gap in gaps {
        let level = if gap.extent == Extent::Off { Level::Error } else { Level::Warning };
        lines.add(Topic::Protection, level, gap.what, gap.fix);
    }
    let mut ended = cib.clone();
    ended.set_property("maintenance-mode", "false");
    let preview = || Some(hafen_scheduler::preview(cib, &ended, situation.now));
    for what in hafen_operations::fencings_after_maintenance(cib, &ended, preview) {
        lines.warning(Topic::Protection, what, "Bring it back first");
    }
}

/// Resources whose failure the cluster does not notice: only a recurring monitor tells it.
fn unwatched(cib: &Cib) -> Vec<String> {
    let is_watched = |resource: &Resource<'_>| {
        let operations = resource.operations();
        operations.iter().any(|one| one.name() == "monitor" && one.interval_ms() > 0 && one.is_enabled())
    };
    let is_wanted = |resource: &Resource<'_>| {
        !resource.is_fencing_device()
            && resource.meta("target-role").is_none_or(|role| !role.eq_ignore_ascii_case("stopped"))
    };
    cib.primitives().filter(is_wanted).filter(|one| !is_watched(one)).map(|one| one.id().to_owned()).collect()
}

fn cluster(situation: &Situation, lines: &mut Lines) {
    for (what, mend) in &situation.faults {
        lines.error(Topic::Cluster, what, mend);
    }
    let Some(conf) = &situation.conf else {
        if situation.faults.is_empty() {
            lines.advice(
                Topic::Cluster,
                "this host is in no cluster yet",
                "Begin one with `hafen init`, or join one with `hafen join HOST`",
            );
        }
        return;
    };
    let name = conf.cluster_name().unwrap_or("without a name");
    match &situation.daemon {
        Some(DaemonView { silent: Some(why), .. }) => {
            lines.error(
                Topic::Cluster,
                format!("this host's daemon does not answer: {why}"),
                "Start it with `systemctl start hafen` and look at its log",
            );
        }
        Some(DaemonView { quorate: false, .. }) => {
            lines.error(
                Topic::Cluster,
                format!("cluster {name}: this part has no quorum"),
                "`hafen quorum` tells who is missing",
            );
        }
        Some(DaemonView { failed, .. }) if !failed.is_empty() => {
            lines.error(
                Topic::Cluster,
                format!("failed, and not running: {}", names(failed)),
                format!("`hafen explain {}` says why", failed[0]),
            );
        }
        _ => lines.ok(Topic::Cluster, format!("cluster {name}: the daemon answers, with quorum")),
    }
    // Without quorum they are about that.
    for warning in situation.daemon.iter().filter(|daemon| daemon.quorate).flat_map(|daemon| &daemon.warnings)
    {
        lines.warning(Topic::Cluster, warning, "Fix this; `hafen status` shows it until then");
    }
    for finding in &situation.conf_findings {
        let level = if finding.is_error { Level::Error } else { Level::Warning };
        lines.add(Topic::Configuration, level, format!("corosync.conf: {}", finding.what), &finding.mend);
    }
}

#[cfg(test)]
mod tests;
