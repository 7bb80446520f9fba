//! Shell: `hafen check`, which evaluates the facts of all hosts, and reports each problem with a hint for fixing it.
//!
//! [`collect()`] does the I/O, and [`judge`] is pure. Both work before a cluster exists, on a single host, and while hosts are
//! down.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a shell")]

mod backups;
mod collect;
pub mod details;
pub mod detection;
mod dlm;
mod facts;
mod fencing;
mod health;
pub mod host_facts;
mod hosts;
mod links;
mod patterns;
mod pitfalls;
pub mod prerequisites;
mod quorum;
mod rights;
mod self_fencing;
mod switches;
mod vms;
pub mod warnings;

use std::collections::BTreeMap;

use hafen_analysis::explain::names;
use hafen_analysis::{GapSeverity, protection};
use hafen_api::{FailedDevice, FenceCheck};
use hafen_cib::Cib;
use hafen_cib::views::Resource;
use hafen_fix::{Fix, Hint};
use hafen_libvirt_setup::LibvirtSurvey;
use hafen_membership::rejoin;
use hafen_peer::request::facts::{HostFacts, LinkMeasure};
use hafen_system::Code;
use hafen_system::corosync_conf::{ConfFinding, CorosyncConf};
use serde::{Deserialize, Serialize};

pub use collect::collect;
pub use links::lost_links;

hafen_rpc::calls! {
    /// Returns the findings of `hafen check`, without asking the fence devices.
    "host.check" => RunCheck {} -> Vec<CheckResult>;
}

/// Severity of a finding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Level {
    Ok,
    /// Unknown, or could be better.
    Advice,
    /// Works now, but not after another failure.
    Warning,
    /// Does not work.
    Error,
}

/// Subject of a finding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Topic {
    /// The protections against failures are enabled.
    Protection,
    /// A cluster exists, and its daemon responds.
    Cluster,
    /// corosync.conf is valid and identical on all hosts.
    Configuration,
    /// The hosts are reachable.
    Hosts,
    /// Names resolve.
    Names,
    /// Clocks agree.
    Clocks,
    /// Versions agree.
    Versions,
    /// Ports are reachable in both directions on every link.
    Ports,
    /// MTUs agree on each link.
    Mtu,
    /// Fencing is configured, and its devices respond.
    Fencing,
    Watchdog,
    /// Votes and quorum settings.
    Quorum,
    /// Single points of failure.
    SinglePoint,
    /// libvirt and Xen.
    #[serde(rename = "machines")]
    Vms,
    /// The hosts match the site file.
    Site,
}

impl Topic {
    /// The label printed before a finding.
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
            Self::Vms => "vms",
            Self::Site => "site",
        }
    }
}

/// One finding.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct CheckResult {
    pub topic: Topic,
    pub level: Level,
    /// The problem and its location, as a sentence without a full stop.
    pub what: String,
    /// Hint for fixing it. Empty if no action is needed.
    #[serde(rename = "mend")]
    pub hint: String,
    /// The step of the hint, as data.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remedy: Option<Fix>,
}

/// Another host's reply, or the reason why there is none.
#[derive(Debug, Clone, PartialEq)]
pub enum HostResponse {
    Facts {
        facts: Box<HostFacts>,
        /// Offset of the host's clock from ours, in milliseconds. Positive if it is ahead.
        ahead_ms: i64,
        /// Round-trip time in milliseconds, which is the uncertainty of the offset.
        took_ms: u64,
    },
    /// The host could not be queried.
    Silent {
        code: Code,
        /// The error message.
        what: String,
        /// Hint for fixing it.
        hint: String,
    },
}

/// The cluster's state as the local daemon reports it.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DaemonView {
    /// The error, if the daemon could not be queried.
    pub silent: Option<String>,
    /// Whether this partition has quorum.
    pub quorate: bool,
    pub warnings: Vec<String>,
    /// Lost storage, lost networks and failed guests.
    pub health: Vec<hafen_operations::Problem>,
    /// Resources that are not running because they failed.
    pub failed: Vec<String>,
    /// Hosts that are lost and not known to be off, each with the reason.
    pub unclean: Vec<(String, String)>,
    /// Fence devices whose last fencing failed.
    pub failed_devices: Vec<FailedDevice>,
    pub fencings: Vec<hafen_api::FenceRecord>,
    /// The problems of the lease.
    pub lease: Vec<hafen_operations::Problem>,
    pub lease_facts: hafen_operations::self_fencing::LeaseFacts,
    /// Weaknesses of the watchdogs and of the lease disk, each with its fix.
    pub weaknesses: Vec<hafen_operations::self_fencing::Weakness>,
    /// Defects of the backup targets, each with its fix.
    pub backups: Vec<(String, String)>,
    /// Replies of the fence devices, or the error that prevented the drill. `None` if no drill was attempted.
    pub drill: Option<Result<Vec<FenceCheck>, String>>,
}

/// The input of [`judge`].
#[derive(Debug, Clone, Default)]
pub struct CheckInput {
    /// This host's name.
    pub own: String,
    /// This host's own facts.
    pub facts: HostFacts,
    /// This host's corosync.conf, if it has a readable one.
    pub conf: Option<CorosyncConf>,
    /// Problems found in `conf`.
    pub conf_findings: Vec<ConfFinding>,
    /// Errors from reading corosync.conf or parsing the CIB, each as message and hint.
    pub faults: Vec<(String, String)>,
    /// The other hosts, by name.
    pub others: BTreeMap<String, HostResponse>,
    /// Link measurements, taken from this host and from the others.
    pub measures: Vec<LinkMeasure>,
    /// The TCP port of the daemons.
    pub peer_port: u16,
    /// State reported by the local daemon. `None` if there is no cluster.
    pub daemon: Option<DaemonView>,
    /// The configuration with its status.
    pub cib: Option<Cib>,
    /// Whether a member has sent a corosync.conf that omits this host.
    pub has_removal_notice: bool,
    /// The users and former hosts with access to the cluster.
    pub access: rights::AccessFacts,
    /// The hosts' facts about libvirt and Xen.
    pub vms: LibvirtSurvey,
    /// Differences between the hosts and the site file. `None` without a site file.
    pub site: Option<hafen_site_config::SiteFindings>,
    /// The cards and switches of each host. Empty without a lease.
    pub cabling: BTreeMap<String, hafen_peer::request::links::Cabling>,
    /// The facts of the hosts that run the DLM.
    pub dlm: BTreeMap<String, hafen_peer::request::links::DlmFacts>,
    /// The reasons why the DLM cannot connect the hosts over SCTP.
    pub sctp_faults: Vec<hafen_membership::link::sctp::SctpFault>,
    pub prerequisites: prerequisites::Prerequisites,
    /// Time of collection, in seconds since the Unix epoch.
    pub now: u64,
}

impl CheckInput {
    /// Returns the facts of all hosts that replied, beginning with this host's.
    fn known(&self) -> Vec<&HostFacts> {
        let others = self.others.values().filter_map(|answer| match answer {
            HostResponse::Facts { facts, .. } => Some(&**facts),
            HostResponse::Silent { .. } => None,
        });
        std::iter::once(&self.facts).chain(others).collect()
    }

    /// Whether this host was removed: it has a removal notice, or a host refuses it as unlisted and none accepts it.
    fn was_removed(&self) -> bool {
        let strange = |answer: &HostResponse| matches!(answer, HostResponse::Silent { code, .. } if code.is_not_a_member());
        self.has_removal_notice || self.others.values().any(strange) && self.known().len() == 1
    }
}

/// Collects lines.
#[derive(Default)]
struct CheckResults(Vec<CheckResult>);

impl CheckResults {
    fn add(&mut self, topic: Topic, level: Level, what: impl Into<String>, hint: impl Into<Hint>) {
        let Hint { text: hint, remedy } = hint.into();
        self.0.push(CheckResult { topic, level, what: what.into(), hint, remedy });
    }

    fn ok(&mut self, topic: Topic, what: impl Into<String>) {
        self.add(topic, Level::Ok, what, "");
    }

    fn advice(&mut self, topic: Topic, what: impl Into<String>, hint: impl Into<Hint>) {
        self.add(topic, Level::Advice, what, hint);
    }

    fn warning(&mut self, topic: Topic, what: impl Into<String>, hint: impl Into<Hint>) {
        self.add(topic, Level::Warning, what, hint);
    }

    fn error(&mut self, topic: Topic, what: impl Into<String>, hint: impl Into<Hint>) {
        self.add(topic, Level::Error, what, hint);
    }

    /// Adds an OK line for a topic, unless the topic has a warning or an error.
    fn ok_unless_reported(&mut self, topic: Topic, what: impl Into<String>) {
        if self.0.iter().all(|line| line.topic != topic || line.level < Level::Warning) {
            self.ok(topic, what);
        }
    }
}

/// Runs all checks. Returns at least one line for each topic that can be checked, sorted by topic and then worst first.
#[must_use]
pub fn judge(situation: &CheckInput) -> Vec<CheckResult> {
    let mut lines = CheckResults::default();
    if situation.was_removed() {
        // All other findings would be consequences of the removal.
        lines.error(Topic::Cluster, rejoin::REMOVED, "");
        return lines.0;
    }
    protected(situation, &mut lines);
    cluster(situation, &mut lines);
    hosts::judge(situation, &mut lines);
    switches::judge(situation, &mut lines);
    dlm::judge(situation, &mut lines);
    links::judge(situation, &mut lines);
    fencing::judge(situation, &mut lines);
    quorum::judge(situation, &mut lines);
    self_fencing::judge(situation, &mut lines);
    vms::judge(situation, &mut lines);
    if let Some(cib) = &situation.cib {
        prerequisites::judge(&situation.prerequisites, cib, &mut lines);
    }
    health::judge(situation, &mut lines);
    backups::judge(situation, &mut lines);
    site(situation, &mut lines);
    let mut lines = lines.0;
    lines.sort_by(|left, right| {
        (left.topic, std::cmp::Reverse(left.level)).cmp(&(right.topic, std::cmp::Reverse(right.level)))
    });
    lines.dedup();
    lines
}

/// Returns the worst level among `lines`.
pub fn worst(lines: &[CheckResult]) -> Level {
    lines.iter().map(|line| line.level).max().unwrap_or(Level::Ok)
}

fn site(situation: &CheckInput, lines: &mut CheckResults) {
    let Some(findings) = &situation.site else { return };
    for one in &findings.0 {
        // Skip duplicates: the daemons report failed cables and paths too.
        if lines.0.iter().all(|line| line.what != one.what) {
            lines.add(
                Topic::Site,
                if one.is_error { Level::Error } else { Level::Warning },
                if one.line.is_some() { format!("site file, {}", one.text()) } else { one.text() },
                Hint::new(&one.fix, one.remedy.clone().unwrap_or(Fix::CheckSite)),
            );
        }
    }
    if !findings.has_errors() {
        lines.ok(Topic::Site, "the hosts are as the site file says");
    }
}

/// Reports protections that are disabled or missing.
fn protected(situation: &CheckInput, lines: &mut CheckResults) {
    let Some(cib) = &situation.cib else { return };
    patterns::judge(cib, lines);
    pitfalls::judge(cib, lines);
    rights::judge(cib, &situation.access, lines);
    let gaps = protection(cib, situation.now);
    let unwatched = unwatched(cib);
    if let Some(first) = unwatched.first() {
        let (have, they) = if unwatched.len() == 1 { ("has", "it fails") } else { ("have", "they fail") };
        lines.warning(
            Topic::Protection,
            format!("{} {have} no monitor: the cluster does not notice when {they}", names(&unwatched)),
            Fix::AddMonitor { resource: first.clone() }.hint(|command| format!("Add one with {command}")),
        );
    } else if gaps.is_empty() {
        lines.ok(Topic::Protection, "fencing, monitoring and recovery are switched on");
    }
    for gap in gaps {
        let level = if gap.extent == GapSeverity::Off { Level::Error } else { Level::Warning };
        lines.add(Topic::Protection, level, gap.what, Hint { text: gap.fix, remedy: gap.remedy });
    }
    let mut ended = cib.clone();
    ended.set_property("maintenance-mode", "false");
    let preview = || Some(hafen_analysis::preview(cib, &ended, situation.now));
    for what in hafen_operations::fencings_after_maintenance(cib, &ended, preview) {
        lines.warning(Topic::Protection, what, "Bring it back first");
    }
}

/// Returns the resources without a recurring monitor. The cluster does not notice when they fail.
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

fn cluster(situation: &CheckInput, lines: &mut CheckResults) {
    for (what, hint) in &situation.faults {
        lines.error(Topic::Cluster, what, hint);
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
                "Start it with `systemctl start hafen` and check its log",
            );
        }
        Some(DaemonView { quorate: false, .. }) => {
            lines.error(
                Topic::Cluster,
                format!("cluster {name}: this part has no quorum"),
                Fix::ShowQuorum.hint(|command| format!("{command} shows which hosts are missing")),
            );
        }
        Some(DaemonView { failed, .. }) if !failed.is_empty() => {
            lines.error(
                Topic::Cluster,
                format!("failed, and not running: {}", names(failed)),
                Fix::Explain { resource: failed[0].clone() }.hint(|command| format!("{command} says why")),
            );
        }
        _ => lines.ok(Topic::Cluster, format!("cluster {name}: the daemon answers, with quorum")),
    }
    // Without quorum, the daemon's warnings are about the loss of quorum, which is reported above.
    for warning in situation.daemon.iter().filter(|daemon| daemon.quorate).flat_map(|daemon| &daemon.warnings)
    {
        lines.warning(
            Topic::Cluster,
            warning,
            Fix::ShowStatus.hint(|command| format!("Fix this; {command} shows it until then")),
        );
    }
    for finding in &situation.conf_findings {
        let level = if finding.is_error { Level::Error } else { Level::Warning };
        lines.add(Topic::Configuration, level, format!("corosync.conf: {}", finding.what), &finding.hint);
    }
}

#[cfg(test)]
mod tests;
