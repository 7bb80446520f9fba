//! An incident in sentences, and its report.

use std::fmt::Write;

use hafen_api::{FenceRecord, ProofLevel};
use hafen_vm_config::format_until;
use serde::Serialize;
use utoipa::ToSchema;

use super::case::{Case, Outage, Step, StepKind, add};
use super::log::SAME_EVENT_MS;
use super::words::{list, span, times, verb};
use super::{Facts, PlanReference, Tone};
use crate::released_texts::user_of;

/// An ID names an incident that began within this time of its own.
const SAME_INCIDENT_MS: u64 = 60_000;
/// Limit of the plans that an incident lists.
const PLANS_MAXIMUM: usize = 20;
/// Limit of an agent's reason in a title.
const CAUSE_BYTES_MAXIMUM: usize = 80;
/// The coordinator may date its first plan before the loss, because its clock differs.
const EARLY_PLAN_MS: u64 = 500;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum IncidentKind {
    /// Hosts were lost or fenced.
    Host,
    /// The remaining hosts had no quorum.
    Quorum,
    /// VMs or other resources failed on healthy hosts.
    Resource,
}

/// The fate of an affected resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum OutageState {
    /// It may still be running.
    Unknown,
    Down,
    Restarted,
    KeptRunning,
    /// It was stopped on purpose or deleted before it ran again.
    Stopped,
}

/// A resource that an incident has affected.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
pub struct Downtime {
    pub name: String,
    pub state: OutageState,
    #[schema(required)]
    pub from: Option<String>,
    /// The host on which it was restarted.
    #[schema(required)]
    pub to: Option<String>,
    /// When the cluster noticed its failure.
    pub noticed_ms: u64,
    /// The beginning of its downtime. `null` unless it was down.
    #[schema(required)]
    pub down_since_ms: Option<u64>,
    /// The time until it was started again, or until now. `null` if that is unknown.
    #[schema(required)]
    pub down_ms: Option<u64>,
}

/// One failure and its consequences. Times are in milliseconds since the Unix epoch.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
pub struct IncidentSummary {
    pub id: String,
    pub kind: IncidentKind,
    pub title: String,
    /// The cause, the cluster's reaction and the impact.
    pub summary: String,
    /// The sentences on the affected VMs alone.
    pub impact: String,
    /// The first of `hosts`.
    #[schema(required)]
    pub host: Option<String>,
    /// The hosts that were lost or fenced.
    pub hosts: Vec<String>,
    pub began_ms: u64,
    /// `null` while it lasts.
    #[schema(required)]
    pub ended_ms: Option<u64>,
    pub vms: Vec<Downtime>,
}

/// A line of an incident, with all its repetitions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
pub struct IncidentStep {
    pub at_ms: u64,
    /// The time of the last repetition.
    pub last_ms: u64,
    pub tone: Tone,
    pub text: String,
    /// The messages of agents and fence devices.
    pub output: Vec<String>,
    /// The hosts and resources that it is about.
    pub names: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
pub struct Incident {
    #[serde(flatten)]
    pub summary: IncidentSummary,
    /// A sentence on the event that ended the incident. `null` while the incident is open.
    #[schema(required)]
    pub ending: Option<String>,
    /// Whether the logs lack its beginning, so that its downtimes are unknown.
    pub is_truncated: bool,
    /// The affected resources that are not VMs.
    pub resources: Vec<Downtime>,
    pub steps: Vec<IncidentStep>,
    /// The first plans that were made during it.
    pub plans: Vec<PlanReference>,
}

impl Incident {
    pub(super) fn of(case: &Case<'_>, plans: &[PlanReference], facts: &Facts) -> Self {
        let kind = match (case.without_quorum(), case.hosts.first()) {
            (Some(_), _) => IncidentKind::Quorum,
            (None, Some(_)) => IncidentKind::Host,
            (None, None) => IncidentKind::Resource,
        };
        let hosts: Vec<String> = case.hosts.iter().map(|host| host.name.to_owned()).collect();
        let subject = match kind {
            IncidentKind::Quorum => Some("quorum"),
            IncidentKind::Host => hosts.iter().map(String::as_str).min(),
            IncidentKind::Resource => case.outages.first().map(|outage| outage.resource),
        };
        let id = format!("{}-{}", subject.unwrap_or_default(), case.began_ms / 1000);
        let downtimes = |is_vm: bool| -> Vec<Downtime> {
            let outages = case.outages.iter().filter(|outage| outage.is_vm == is_vm);
            outages.map(|outage| downtime(outage, case.is_truncated, facts.now_ms)).collect()
        };
        let (vms, resources) = (downtimes(true), downtimes(false));
        let impact = impact(if vms.is_empty() { &resources } else { &vms });
        let mut sorted: Vec<&Step<'_>> = case.steps.iter().collect();
        sorted.sort_by_key(|step| step.at_ms);
        let ended_ms = case.ended_ms();
        let period = case.began_ms.saturating_sub(EARLY_PLAN_MS)..=ended_ms.unwrap_or(u64::MAX);
        let main = sorted.iter().filter(|step| is_in_summary(step.kind, case, ended_ms));
        let sentences: Vec<String> =
            main.map(|step| format!("{}. ", describe(step, &facts.fencings).1)).collect();
        Self {
            summary: IncidentSummary {
                id,
                kind,
                title: title(case, kind, &sorted, &facts.fencings),
                summary: sentences.concat() + &impact,
                impact,
                host: hosts.first().cloned(),
                hosts,
                began_ms: case.began_ms,
                ended_ms,
                vms,
            },
            ending: ended_ms.map(|_| ending(case, &facts.fencings)),
            is_truncated: case.is_truncated,
            resources,
            steps: sorted.iter().map(|step| step_of(step, case, &facts.fencings)).collect(),
            plans: plans
                .iter()
                .filter(|plan| period.contains(&plan.at_ms))
                .take(PLANS_MAXIMUM)
                .cloned()
                .collect(),
        }
    }

    /// The affected VMs, then the other resources.
    pub fn downtimes(&self) -> impl Iterator<Item = &Downtime> {
        self.summary.vms.iter().chain(&self.resources)
    }

    /// Whether another host may have given it this name and time. A host that is cut off sees its own loss as a loss of quorum.
    pub(super) fn answers_to(&self, subject: &str, at_ms: u64) -> bool {
        let IncidentSummary { hosts, began_ms, ended_ms, .. } = &self.summary;
        let is_named = hosts.iter().any(|host| host == subject)
            || subject == "quorum" && !hosts.is_empty()
            || hosts.is_empty() && self.downtimes().any(|one| one.name == subject);
        let last_ms = ended_ms.unwrap_or(u64::MAX).max(began_ms + SAME_INCIDENT_MS);
        is_named && (began_ms.saturating_sub(SAME_INCIDENT_MS)..=last_ms).contains(&at_ms)
    }

    /// Returns the report in Markdown, with times in UTC.
    #[must_use]
    pub fn report(&self, cluster: &str) -> String {
        let IncidentSummary { id, title, summary, began_ms, ended_ms, .. } = &self.summary;
        let mut text = format!("# {title}\n\n{summary}\n\n- Cluster: {cluster}\n- Incident: {id}\n");
        let began = if self.is_truncated { "First logged event" } else { "Began" };
        let _ = writeln!(text, "- {began}: {}", utc(*began_ms));
        let _ = match ended_ms.zip(self.ending.as_ref()) {
            Some((at_ms, ending)) if self.is_truncated => writeln!(text, "- Ended: {}. {ending}", utc(at_ms)),
            Some((at_ms, ending)) => {
                writeln!(text, "- Ended: {}, after {}. {ending}", utc(at_ms), span(at_ms - began_ms))
            }
            None => writeln!(text, "- Ongoing"),
        };
        for (heading, all) in [("VMs", &self.summary.vms), ("resources", &self.resources)] {
            if !all.is_empty() {
                let _ = write!(
                    text,
                    "\n## Affected {heading}\n\n| Name | Host | Outcome | Downtime |\n|---|---|---|---|\n"
                );
            }
            for one in all {
                let down = one.down_ms.map_or_else(|| "unknown".to_owned(), span);
                let _ = writeln!(
                    text,
                    "| {} | {} | {} | {down} |",
                    one.name,
                    one.from.as_deref().unwrap_or(""),
                    one.outcome()
                );
            }
        }
        text += "\n## Timeline\n\n";
        for step in &self.steps {
            let until = if step.last_ms >= step.at_ms + 1000 {
                format!(" (until {})", utc(step.last_ms))
            } else {
                String::new()
            };
            let _ = writeln!(text, "- {}: {}{until}.", utc(step.at_ms), step.text);
            // An indented block keeps an agent's output from being read as Markdown.
            for output in &step.output {
                let lines: Vec<String> =
                    output.split(['\n', '\r']).map(|line| format!("      {line}\n")).collect();
                let _ = write!(text, "\n{}\n", lines.concat());
            }
        }
        text
    }
}

impl Downtime {
    fn outcome(&self) -> String {
        match self.state {
            OutageState::Unknown => "may still be running".to_owned(),
            OutageState::Down => "down".to_owned(),
            OutageState::Restarted => {
                format!("restarted on {}", self.to.as_deref().unwrap_or("an unknown host"))
            }
            OutageState::KeptRunning => "kept running".to_owned(),
            OutageState::Stopped => "stopped on purpose".to_owned(),
        }
    }
}

fn utc(at_ms: u64) -> String {
    format_until((at_ms / 1000).cast_signed()).unwrap_or_default().replace('Z', " UTC")
}

fn downtime(outage: &Outage<'_>, is_truncated: bool, now_ms: u64) -> Downtime {
    let was_down = !matches!(outage.state, OutageState::Unknown | OutageState::KeptRunning);
    let down_since_ms = outage.down_since_ms.filter(|_| was_down && !is_truncated);
    let until_ms = if outage.state == OutageState::Down { Some(now_ms) } else { outage.ended_ms };
    let measured = down_since_ms.zip(until_ms).map(|(since, until)| until.saturating_sub(since));
    Downtime {
        name: outage.resource.to_owned(),
        state: outage.state,
        from: Some(outage.from.to_owned()),
        to: outage.to.map(str::to_owned),
        noticed_ms: outage.noticed_ms,
        down_since_ms,
        down_ms: if outage.state == OutageState::KeptRunning { Some(0) } else { measured },
    }
}

/// Describes the fate of the affected resources, with a sentence for each fate.
fn impact(all: &[Downtime]) -> String {
    use OutageState::{Down, KeptRunning, Restarted, Stopped, Unknown};
    let sentence = |state: OutageState| {
        let these: Vec<&Downtime> = all.iter().filter(|one| one.state == state).collect();
        let names: Vec<&str> = these.iter().map(|one| one.name.as_str()).collect();
        let mut hosts = Vec::new();
        for one in &these {
            add(
                &mut hosts,
                (if state == Restarted { &one.to } else { &one.from }).as_deref().unwrap_or_default(),
            );
        }
        let longest =
            these.iter().map(|one| one.down_ms).try_fold(0_u64, |longest, one| Some(longest.max(one?)));
        let word = verb(&names, "after", "within");
        let after = longest.map(|longest| format!(" {word} {}", span(longest))).unwrap_or_default();
        let (who, was, hosts) = (list(&names), verb(&names, "was", "were"), list(&hosts));
        (!these.is_empty()).then(|| match state {
            Unknown => format!("{who} may still be running on {hosts}."),
            Down => format!("{who} {} down.", verb(&names, "is", "are")),
            Restarted => format!("{who} {was} restarted on {hosts}{after}."),
            KeptRunning => format!("{who} kept running."),
            Stopped => format!("{who} {was} stopped on purpose."),
        })
    };
    let sentences: Vec<String> =
        [Unknown, Down, Restarted, Stopped, KeptRunning].into_iter().filter_map(sentence).collect();
    if sentences.is_empty() { "No VM is known to be affected.".to_owned() } else { sentences.join(" ") }
}

fn is_in_summary(kind: StepKind, case: &Case<'_>, ended_ms: Option<u64>) -> bool {
    let is_off = case.find(StepKind::Fenced).or(case.find(StepKind::Confirmed)).is_some();
    match kind {
        StepKind::Returned => !is_off && case.without_quorum().is_none(),
        StepKind::FenceBegan => !is_off && case.find(StepKind::FenceFailed).is_none(),
        StepKind::AwaitsReset | StepKind::FenceHeld => ended_ms.is_none() && !is_off,
        StepKind::Isolated
        | StepKind::Coordinator
        | StepKind::Stopped
        | StepKind::Started
        | StepKind::Disabled => false,
        _ => true,
    }
}

fn title(case: &Case<'_>, kind: IncidentKind, steps: &[&Step<'_>], fencings: &[FenceRecord]) -> String {
    let hosts: Vec<&str> = case.hosts.iter().map(|host| host.name).collect();
    let first = steps.first();
    match kind {
        IncidentKind::Quorum => format!("Quorum lost without {}", list(&hosts)),
        IncidentKind::Host if first.is_some_and(|step| step.kind == StepKind::Lost) => {
            format!("{} stopped responding", list(&hosts))
        }
        IncidentKind::Host if case.find(StepKind::StorageLost).is_some() => {
            format!("{} lost its storage", list(&hosts))
        }
        IncidentKind::Host if case.find(StepKind::Confirmed).is_some() => {
            format!("{} was confirmed off", list(&hosts))
        }
        IncidentKind::Host if case.find(StepKind::Fenced).is_some() => format!("{} was fenced", list(&hosts)),
        IncidentKind::Host if case.find(StepKind::FenceFailed).is_some() => {
            format!("Fencing of {} failed", list(&hosts))
        }
        IncidentKind::Host => format!("Fencing of {}", list(&hosts)),
        IncidentKind::Resource => match first {
            Some(step) if step.kind == StepKind::StartFailed => {
                format!("{} failed to start", list(&step.resources))
            }
            Some(step) => describe(step, fencings).1,
            None => "A resource failed".to_owned(),
        },
    }
}

fn ending(case: &Case<'_>, fencings: &[FenceRecord]) -> String {
    let has = |state: OutageState| case.outages.iter().any(|outage| outage.state == state);
    let recovery = if has(OutageState::Restarted) { ", and Hafen restarted what was down" } else { "" };
    let causes = [StepKind::QuorumBack, StepKind::Confirmed, StepKind::Fenced, StepKind::Returned];
    match causes.into_iter().find_map(|kind| case.find(kind)) {
        Some(step) if step.kind == StepKind::Fenced => format!("{} was fenced{recovery}.", list(&step.hosts)),
        Some(step) => format!("{}{recovery}.", describe(step, fencings).1),
        None if has(OutageState::Restarted) => "Hafen restarted what was down.".to_owned(),
        None if has(OutageState::Stopped) => "What had failed was stopped on purpose.".to_owned(),
        None if has(OutageState::KeptRunning) => "The resources were found running.".to_owned(),
        None => "The logs do not show what ended it.".to_owned(),
    }
}

fn step_of(step: &Step<'_>, case: &Case<'_>, fencings: &[FenceRecord]) -> IncidentStep {
    let (tone, text) = describe(step, fencings);
    // A host's failure is also an event of each resource on it.
    let is_hit =
        matches!(step.kind, StepKind::Lost | StepKind::Fenced | StepKind::Confirmed | StepKind::FenceFailed);
    let hit = case
        .outages
        .iter()
        .filter(|outage| is_hit && step.hosts.contains(&outage.from) || step.kind == StepKind::QuorumLost);
    let names = step.hosts.iter().chain(&step.resources).copied().chain(hit.map(|outage| outage.resource));
    IncidentStep {
        at_ms: step.at_ms,
        last_ms: if step.kind == StepKind::FenceBegan { step.at_ms } else { step.last_ms },
        tone,
        text,
        output: step.outputs.iter().map(|&output| output.to_owned()).collect(),
        names: names.map(str::to_owned).collect(),
    }
}

/// Finds the record of a step's fencing, which alone names the user and the proof. The cluster keeps only the last records.
fn record<'f>(step: &Step<'_>, fencings: &'f [FenceRecord]) -> Option<&'f FenceRecord> {
    let distance = |record: &&FenceRecord| match step.kind {
        StepKind::FenceBegan => record.began_ms.abs_diff(step.at_ms),
        _ => record.ended_ms.map_or(u64::MAX, |ended_ms| ended_ms.abs_diff(step.at_ms)),
    };
    let has_proof = |record: &&FenceRecord| step.kind == StepKind::FenceBegan || record.proof.is_some();
    let same = fencings.iter().filter(|record| step.hosts.contains(&record.target.as_str()));
    same.filter(has_proof).min_by_key(distance).filter(|record| distance(record) <= SAME_EVENT_MS)
}

/// Returns the agent's reason as the end of a sentence, if it is the only one, is short, and cannot be read as Markdown.
fn cause(step: &Step<'_>) -> String {
    let is_plain = |text: &str| text.chars().all(|one| one.is_alphanumeric() || " ,'-".contains(one));
    match step.outputs[..] {
        [reason] if (1..=CAUSE_BYTES_MAXIMUM).contains(&reason.len()) && is_plain(reason) => {
            format!(": {reason}")
        }
        _ => String::new(),
    }
}

fn describe(step: &Step<'_>, fencings: &[FenceRecord]) -> (Tone, String) {
    let (hosts, resources) = (list(&step.hosts), list(&step.resources));
    let was = verb(&step.resources, "was", "were");
    let record = || record(step, fencings);
    let user = || {
        record().and_then(|record| record.origin.as_deref()).map(|origin| user_of(origin).unwrap_or(origin))
    };
    match step.kind {
        StepKind::Lost => (Tone::Bad, format!("{hosts} stopped responding")),
        StepKind::Isolated => {
            (Tone::Warning, format!("{hosts} was still running, but cut off from the other hosts"))
        }
        StepKind::DaemonAway => (Tone::Bad, format!("The daemon of {hosts} did not return in time")),
        StepKind::StorageLost => (Tone::Bad, format!("{hosts} could not read {resources}")),
        StepKind::QuorumLost => (Tone::Bad, "The remaining hosts had no quorum".to_owned()),
        StepKind::QuorumBack => (Tone::Good, format!("Quorum returned when {hosts} rejoined")),
        StepKind::Coordinator => (Tone::Neutral, format!("{hosts} took over as coordinator")),
        StepKind::FenceBegan => match user() {
            Some(user) => (Tone::Busy, format!("{user} requested the fencing of {hosts}")),
            None => (Tone::Busy, format!("Hafen began to fence {hosts}")),
        },
        StepKind::FenceFailed => (Tone::Bad, format!("Fencing of {hosts} failed{}", times(step.count))),
        StepKind::FenceHeld => (Tone::Warning, format!("Fencing of {hosts} was held back")),
        StepKind::AwaitsReset => (Tone::Warning, format!("Hafen asked for a manual reset of {hosts}")),
        StepKind::WatchdogReset => (Tone::Warning, format!("{hosts} booted after a reset by its watchdog")),
        StepKind::Fenced => match record().and_then(|record| record.proof) {
            Some(ProofLevel::OffVerified) => (Tone::Good, format!("{hosts} was fenced; power-off confirmed")),
            Some(ProofLevel::Human) => {
                (Tone::Good, format!("An administrator confirmed the reset of {hosts}"))
            }
            _ => (Tone::Good, format!("{hosts} was fenced")),
        },
        StepKind::Confirmed => {
            (Tone::Good, format!("{} confirmed that {hosts} is off", user().unwrap_or("An administrator")))
        }
        StepKind::PowerOnFailed => (Tone::Warning, format!("{hosts} could not be powered on again")),
        StepKind::Returned => (Tone::Good, format!("{hosts} rejoined the cluster")),
        StepKind::Crashed => (Tone::Bad, format!("{resources} stopped unexpectedly on {hosts}")),
        StepKind::Unhealthy => (Tone::Bad, format!("{resources} failed on {hosts}{}", cause(step))),
        StepKind::StartFailed => {
            let attempts = if step.count > step.resources.len() {
                format!(" ({} attempts)", step.count)
            } else {
                String::new()
            };
            (Tone::Bad, format!("{resources} failed to start on {hosts}{attempts}"))
        }
        StepKind::StopFailed => (Tone::Bad, format!("{resources} failed to stop on {hosts}")),
        StepKind::ArrivalFailed => {
            (Tone::Bad, format!("{resources} failed to resume on {hosts} after a migration"))
        }
        StepKind::Stopped => (Tone::Warning, format!("{resources} {was} stopped on {hosts}")),
        StepKind::Started => (Tone::Good, format!("{resources} started on {hosts}")),
        StepKind::Disabled => (Tone::Neutral, format!("{resources} {was} stopped on purpose")),
    }
}
