//! The report of a selftest, and its form for publication.

use std::collections::BTreeMap;

use hafen_api::tasks::limits::LOG_BYTES_MAXIMUM;
use hafen_procedures::selftest::report::{Check, Finding, Findings, Network, Outcome, Way};
use serde::{Deserialize, Serialize};

use super::calls::Hardware;
use crate::tasks::Task;

/// The output of a selftest's task. docs/reference/json.md describes the fields.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Report {
    pub time_s: u64,
    /// Whether the test has run to its end.
    pub is_complete: bool,
    pub is_disruptive: bool,
    pub passed: usize,
    pub failed: usize,
    pub skipped: usize,
    /// The number of findings that are left out for the size limit.
    pub omitted: usize,
    pub hosts: Vec<String>,
    /// The type of each pool.
    pub pools: BTreeMap<String, String>,
    pub findings: Vec<Finding>,
    pub hardware: Vec<HostGroup>,
}

/// Hosts with the same hardware and versions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostGroup {
    pub hosts: Vec<String>,
    #[serde(flatten)]
    pub hardware: Hardware,
}

/// Replaces names by their kind and a number, in the order of their first use.
#[derive(Default)]
struct Aliases(BTreeMap<&'static str, Vec<String>>);

impl Aliases {
    fn number(&mut self, kind: &'static str, name: &str) -> usize {
        let known = self.0.entry(kind).or_default();
        if !known.iter().any(|one| one == name) {
            known.push(name.to_owned());
        }
        known.iter().take_while(|one| *one != name).count() + 1
    }

    fn of(&mut self, kind: &'static str, name: &str) -> String {
        if name.is_empty() { String::new() } else { format!("{kind} {}", self.number(kind, name)) }
    }

    fn hosts(&mut self, names: &[String]) -> Vec<String> {
        names.iter().map(|name| self.of("host", name)).collect()
    }

    fn way(&mut self, way: &Way) -> Way {
        match way {
            Way::Device(id) => Way::Device(self.of("device", id)),
            Way::Watchdog | Way::Lease => way.clone(),
        }
    }

    fn check(&mut self, check: &Check) -> Check {
        match check {
            Check::Host | Check::Recovery => check.clone(),
            Check::Start(pool) => Check::Start(self.of("pool", pool)),
            Check::Migration(from) => Check::Migration(self.of("host", from)),
            Check::Network(Network { bridge, vlan }) => Check::Network(Network {
                bridge: self.of("bridge", bridge),
                vlan: vlan.and_then(|tag| u16::try_from(self.number("VLAN", &tag.to_string())).ok()),
            }),
            Check::Snapshot(pool) => Check::Snapshot(self.of("pool", pool)),
            Check::Backup(target) => Check::Backup(self.of("target", target)),
            Check::Fencing(way) => Check::Fencing(self.way(way)),
            Check::Failover(way) => Check::Failover(self.way(way)),
        }
    }
}

impl HostGroup {
    /// Describes the hardware and the versions in one line.
    #[must_use]
    pub fn text(&self) -> String {
        let all = &self.hardware;
        let (threads, memory) = (all.cpu_threads, hafen_vm_config::format_mib(all.memory_mib));
        let sizes = format!("{threads} thread{}, {memory} of memory", if threads == 1 { "" } else { "s" });
        let mut counts: BTreeMap<String, u32> = BTreeMap::new();
        for card in &all.cards {
            let speed = card.speed_mbit.map(|speed| format!(" at {speed} Mbit/s")).unwrap_or_default();
            *counts.entry(format!("{}{speed}", card.driver)).or_default() += 1;
        }
        let cards = counts.into_iter().map(|(card, count)| format!("{count} x {card}"));
        let watchdogs = all.watchdog_drivers.iter().map(|driver| format!("watchdog {driver}"));
        let programs = [
            ("kernel", &all.kernel),
            ("libvirt", &all.libvirt),
            ("QEMU", &all.qemu),
            ("Xen", &all.xen),
            ("Corosync", &all.corosync),
        ];
        let versions =
            programs.into_iter().filter_map(|(name, version)| Some(format!("{name} {}", version.as_ref()?)));
        let parts =
            all.model.iter().chain(&all.cpu_model).cloned().chain([sizes]).chain(cards).chain(watchdogs);
        Vec::from_iter(
            parts.chain(all.system.clone()).chain(versions).chain([format!("Hafen {}", all.hafen)]),
        )
        .join(", ")
    }
}

impl Report {
    pub(super) fn new(findings: Findings, time_s: u64) -> Self {
        let [passed, failed, skipped] = findings.counts();
        Self {
            time_s,
            passed,
            failed,
            skipped,
            omitted: findings.omitted,
            findings: findings.all,
            ..Self::default()
        }
    }

    /// Returns the report of a selftest that has ended.
    #[must_use]
    pub fn of(task: &Task) -> Option<Self> {
        // Until then, the output can be that of one of its parts.
        serde_json::from_value::<Self>(task.output.clone()?).ok().filter(|report| !report.hosts.is_empty())
    }

    pub(super) fn add_host(&mut self, name: String, hardware: Option<Hardware>) {
        self.hosts.push(name.clone());
        let Some(hardware) = hardware else { return };
        match self.hardware.iter_mut().find(|group| group.hardware == hardware) {
            Some(group) => group.hosts.push(name),
            None => self.hardware.push(HostGroup { hosts: vec![name], hardware }),
        }
    }

    /// Leaves findings out until a task can hold the report. The failures go last.
    pub(super) fn shrink(&mut self) {
        fn bytes(value: &impl Serialize) -> usize {
            serde_json::to_string(value).map_or(0, |text| text.len())
        }
        // The count of the omitted ones grows by a few digits.
        let mut excess = (bytes(&*self) + 8).saturating_sub(LOG_BYTES_MAXIMUM);
        while excess > 0 && !self.findings.is_empty() {
            let at =
                self.findings.iter().rposition(|one| !one.has_failed()).unwrap_or(self.findings.len() - 1);
            excess = excess.saturating_sub(bytes(&self.findings.remove(at)));
            self.omitted += 1;
        }
    }

    /// Counts the checks, as a sentence without a full stop.
    #[must_use]
    pub fn summary(&self) -> String {
        let Self { passed, failed, skipped, .. } = self;
        let omitted = if self.omitted > 0 {
            format!(". {} findings are not listed", self.omitted)
        } else {
            String::new()
        };
        let end = if self.is_complete { "" } else { ". The test has not run to its end" };
        format!("Checks: {passed} passed, {failed} failed, {skipped} skipped{omitted}{end}")
    }

    /// Returns a sentence for each main part of a selftest that this one has not tried at all.
    #[must_use]
    pub fn gaps(&self) -> Vec<&'static str> {
        let is_start = |one: &Finding| matches!(one.check, Check::Start(_)) && one.outcome == Outcome::Passed;
        let has_started = self.omitted > 0 || self.findings.iter().any(is_start);
        let vm = (!has_started).then_some("No VM was started.");
        let switching =
            "The test switched no host off. Only `hafen selftest --disruptive` shows that fencing works.";
        vm.into_iter().chain((!self.is_disruptive).then_some(switching)).collect()
    }

    /// Returns the report without any name or free text from the cluster.
    #[must_use]
    pub fn publishable(&self) -> Self {
        let mut aliases = Aliases::default();
        let hosts = aliases.hosts(&self.hosts);
        let pools = self.pools.iter().map(|(name, kind)| (aliases.of("pool", name), kind.clone())).collect();
        let finding = |one: &Finding| Finding {
            check: aliases.check(&one.check),
            hosts: aliases.hosts(&one.hosts),
            outcome: one.outcome,
            measured_ms: one.measured_ms,
            detail: String::new(),
        };
        let findings = self.findings.iter().map(finding).collect();
        let group =
            |one: &HostGroup| HostGroup { hosts: aliases.hosts(&one.hosts), hardware: one.hardware.clone() };
        let hardware = self.hardware.iter().map(group).collect();
        Self { hosts, pools, findings, hardware, ..*self }
    }

    /// Returns a finding's outcome, its check with the hosts, and its time or else its cause with the next step.
    #[must_use]
    pub fn row(&self, finding: &Finding) -> [String; 3] {
        let pool = |name: &str| {
            self.pools.get(name).map_or_else(|| "a pool".to_owned(), |kind| format!("{name} ({kind})"))
        };
        let way = |way: &Way| match way {
            Way::Device(id) if id.is_empty() => "the devices".to_owned(),
            Way::Device(id) => id.clone(),
            Way::Watchdog => "the watchdog".to_owned(),
            Way::Lease => "the lease".to_owned(),
        };
        let (what, link, time) = match &finding.check {
            Check::Host => ("Tests".to_owned(), "of", ""),
            Check::Start(name) => (format!("Start from {}", pool(name)), "on", "up to "),
            Check::Migration(from) => (format!("Migration from {from}"), "to", "pause of "),
            Check::Network(Network { bridge, vlan: Some(tag) }) => {
                (format!("Network VLAN {tag} of {bridge}"), "on", "")
            }
            Check::Network(Network { bridge, vlan: None }) => (format!("Network {bridge}"), "on", ""),
            Check::Snapshot(name) => (format!("Snapshot in {}", pool(name)), "on", ""),
            Check::Backup(target) if target.is_empty() => ("Backup".to_owned(), "on", ""),
            Check::Backup(target) => (format!("Backup to {target}"), "on", ""),
            Check::Fencing(by) => (format!("Query of {}", way(by)), "for", ""),
            Check::Failover(by) => (format!("Failover by {}", way(by)), "of", "recovery in "),
            Check::Recovery => ("Recovery of a VM after the loss".to_owned(), "of", ""),
        };
        let hosts = if finding.hosts.is_empty() {
            String::new()
        } else {
            format!(" {link} {}", finding.hosts.join(", "))
        };
        let (outcome, cause) = match finding.outcome {
            Outcome::Passed => ("passed", None),
            Outcome::Failed(cause) => ("FAILED", Some(cause)),
            Outcome::Skipped(cause) => ("skipped", Some(cause)),
        };
        let detail = finding.detail.trim_end_matches('.');
        let detail = if detail.is_empty() { String::new() } else { format!(" ({detail})") };
        let result = match (cause, finding.measured_ms) {
            (Some(cause), _) => format!("{}{detail}. {}.", cause.text(), cause.next_step()),
            (None, Some(ms)) if ms < 1000 => format!("{time}{ms} ms"),
            (None, Some(ms)) => format!("{time}{}.{} s", ms / 1000, ms % 1000 / 100),
            (None, None) => String::new(),
        };
        [outcome.to_owned(), format!("{}{hosts}", what.trim_end()), result]
    }

    /// Formats [`Self::publishable`] as Markdown.
    #[must_use]
    pub fn markdown(&self) -> String {
        let public = self.publishable();
        let kind = if self.is_disruptive { "with" } else { "without" };
        let (time, summary) = (crate::backups::utc(self.time_s), self.summary());
        let mut lines = vec![format!("# Hafen selftest\n\n{time}, {kind} host failures. {summary}.\n")];
        lines.push("| Outcome | Check | Result |\n|---|---|---|".to_owned());
        lines.extend(public.findings.iter().map(|one| format!("| {} |", public.row(one).join(" | "))));
        lines.push("\n## Hardware and versions\n".to_owned());
        lines.extend(
            public.hardware.iter().map(|group| format!("- {}: {}", group.hosts.join(", "), group.text())),
        );
        lines.join("\n") + "\n"
    }
}

#[cfg(test)]
mod tests {
    use hafen_procedures::selftest::report::{Cause, FINDINGS_MAXIMUM};

    use super::*;
    use crate::selftest::calls::PhysicalCard;

    #[test]
    fn the_publishable_report_has_no_name_and_no_free_text() {
        let (name, mut findings) = (|| "secret".to_owned(), Findings::default());
        let network = Network { bridge: name(), vlan: Some(3777) };
        for check in [
            Check::Host,
            Check::Start(name()),
            Check::Migration(name()),
            Check::Network(network),
            Check::Snapshot(name()),
            Check::Backup(name()),
            Check::Fencing(Way::Device(name())),
            Check::Failover(Way::Device(name())),
        ] {
            findings.add(
                Finding::new(check, "secret2", Outcome::Failed(Cause::NetworkCut)).with_detail("secret"),
            );
        }
        let mut report = Report::new(findings, 0);
        report.pools.insert(name(), "lvm".to_owned());
        report.add_host(name(), Some(Hardware::default()));
        let text = report.markdown() + &serde_json::to_string(&report.publishable()).expect("JSON");
        assert!(!text.contains("secret") && !text.contains("3777"), "{text}");
        assert!(
            text.contains("Start from pool 1 (lvm) on host 2")
                && text.contains("Migration from host 1 to host 2"),
            "{text}"
        );
    }

    #[test]
    fn a_test_that_started_no_vm_and_failed_no_host_says_so() {
        let mut report = Report::default();
        assert!(
            matches!(report.gaps()[..], [vm, fencing] if vm.contains("No VM") && fencing.contains("--disruptive"))
        );
        report.findings.push(Finding::new(Check::Start("pool".to_owned()), "h1", Outcome::Passed));
        report.is_disruptive = true;
        assert!(report.gaps().is_empty());
    }

    #[test]
    fn equal_cards_are_counted() {
        let card = |speed_mbit| PhysicalCard { driver: "igb".to_owned(), speed_mbit };
        let cards = vec![card(Some(1000)), card(None), card(Some(1000))];
        let mut report = Report::new(Findings::default(), 0);
        report.add_host("h1".to_owned(), Some(Hardware { cpu_threads: 1, cards, ..Hardware::default() }));
        let text = report.markdown();
        assert!(text.contains("1 thread, ") && text.contains("1 x igb, 2 x igb at 1000 Mbit/s"), "{text}");
    }

    #[test]
    fn a_large_report_fits_a_task_and_keeps_its_failures() {
        let mut findings = Findings::default();
        for number in 1..FINDINGS_MAXIMUM {
            findings.add(Finding::new(Check::Migration(format!("{number:060}")), "h1", Outcome::Passed));
        }
        findings.add(Finding::new(Check::Host, "h1", Outcome::Failed(Cause::NotCovered)));
        let mut report = Report::new(findings, 0);
        report.shrink();
        assert!(serde_json::to_string(&report).expect("JSON").len() <= LOG_BYTES_MAXIMUM);
        assert!(report.omitted > 0 && report.findings.last().is_some_and(Finding::has_failed));
        assert_eq!((report.passed, report.failed), (FINDINGS_MAXIMUM - 1, 1));
    }
}
