//! The rows of the problem list: one for each cause, with its symptoms in the details.

use std::collections::BTreeSet;

use hafen_api::{
    Advice, Event, EventKind, EventResult, FailedDevice, FenceOutcome, FenceRecord, NodeState, failed_devices,
};
use hafen_cib::Cib;
use hafen_fix::Fix;
use hafen_operations::acknowledgements::Acknowledgements;
use hafen_operations::tasks::{Subject, Task, TaskState};
use hafen_operations::{
    ClusterSnapshot, Condition, OfferedAction, Problem, ProblemSource, Proposal, Urgency, fencing_details,
    problems,
};
use hafen_scheduler::{Leftover, LeftoverKind};
use serde::Serialize;
use utoipa::ToSchema;

use super::State;
use super::wording::{Situation, Wording, failed_device};
use crate::outcome::fingerprint;

/// A successful fencing is listed for this long, so that an administrator who checks the next morning learns of it.
const FENCED_SHOWN_SECONDS: u64 = 12 * 3_600;
/// Lifetime of an acknowledgement if the time of the problem is not known, so that a new occurrence cannot be recognised.
const UNDATED_ACKNOWLEDGED_MS: u64 = 24 * 3_600_000;
/// Allowance for the difference between the clocks of two hosts.
const CLOCKS_DIFFER_MS: u64 = 2_000;

/// A problem.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct ProblemView {
    /// Identifies the problem on all hosts.
    key: String,
    /// `human`, `stuck`, `mending`, `risk`, `leftover`.
    urgency: &'static str,
    condition: State,
    kind: &'static str,
    /// The cause, worded for a page.
    title: String,
    /// The sentences below `title`. They name no command.
    sentences: Vec<String>,
    /// The cause and the reason, worded for a terminal.
    cause: String,
    why: String,
    host: Option<String>,
    resource: Option<String>,
    holds_up: Vec<String>,
    since_ms: Option<u64>,
    fix: String,
    /// The step of `fix`, as data: `do` names it, and the other fields are its arguments.
    #[schema(value_type = Option<Object>)]
    remedy: Option<Fix>,
    /// A change that resolves the problem.
    #[schema(value_type = Option<Object>)]
    proposal: Option<Proposal>,
    /// The records to acknowledge: `alarms` of a resource, or `fencings` of a host.
    acknowledges: Option<&'static str>,
    /// The host whose power state an operator should check.
    asks_about: Option<String>,
    /// The ID of the task that has halted.
    task: Option<String>,
    /// Whether it is a warning that can be acknowledged by its key.
    can_acknowledge: bool,
    acknowledged: Option<AcknowledgedView>,
    details: Vec<String>,
    /// The time of its latest occurrence, if known.
    #[serde(skip)]
    occurred_ms: Option<u64>,
}

/// An acknowledgement that is in effect.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct AcknowledgedView {
    user: String,
    at_ms: u64,
}

/// Removes the constraints of migrations that are under way, which are no leftovers. `tasks` were read after the snapshot, which
/// began at `began_ms`.
pub(crate) fn ignore_migrations(snapshot: &mut ClusterSnapshot, tasks: &[Task], began_ms: u64) {
    let is_current = |task: &&Task| {
        task.state != TaskState::Halted
            && task.ended_ms.is_none_or(|ended| ended + CLOCKS_DIFFER_MS >= began_ms)
    };
    let subjects: BTreeSet<&Subject> =
        tasks.iter().filter(is_current).flat_map(|task| &task.subjects).collect();
    // A constraint is committed just before its task, and the previous release has no tasks.
    let is_heading_there = |leftover: &Leftover| {
        let mut all = snapshot.resources.iter().zip(&snapshot.conditions);
        leftover.kind == LeftoverKind::Prefer
            && snapshot.status.waiting_for.is_some()
            && all.any(|(one, condition)| {
                one.name == leftover.resource
                    && (*condition == Condition::Busy || !one.hosts.contains(&leftover.host))
            })
    };
    let is_left = |one: &&Leftover| {
        !subjects.contains(&Subject::Resource(one.resource.clone())) && !is_heading_there(one)
    };
    let left = snapshot.leftovers.iter().filter(is_left).cloned().collect();
    snapshot.leftovers = left;
}

/// Returns the fence devices that failed on their last use.
pub(super) fn failed_devices_of(snapshot: &ClusterSnapshot) -> Vec<FailedDevice> {
    let ended = snapshot.fencings.iter().filter(|record| record.outcome != FenceOutcome::Pending);
    failed_devices(ended.map(|record| (record.target.as_str(), record.tried.as_slice())))
}

/// Builds the rows, the most urgent first. `events` are oldest first.
pub(super) fn rows(
    snapshot: &ClusterSnapshot,
    cib: &Cib,
    events: &[&Event],
    moment: &dyn Fn(u64) -> String,
) -> Vec<ProblemView> {
    let builder = Builder { snapshot, cib, events, situation: Situation { snapshot, moment } };
    // Omit unreachable hosts: the quorum row lists them, and they may be healthy.
    let is_unseen = |one: &Problem| {
        let host = snapshot.status.hosts.iter().find(|host| Some(&host.name) == one.host.as_ref());
        !snapshot.sees_all()
            && one.kind == "host"
            && host.is_some_and(|host| host.state == NodeState::Offline)
    };
    let all = problems(snapshot, moment).into_iter().filter(|one| !is_unseen(one));
    let mut rows: Vec<ProblemView> = all.map(|one| builder.row(one)).collect();
    builder.word_failed_devices(&mut rows);
    builder.add_fenced_hosts(&mut rows);
    fold_symptoms(&mut rows);
    let acknowledgements = Acknowledgements::of(&snapshot.status);
    for row in rows.iter_mut().filter(|row| row.can_acknowledge) {
        let found = acknowledgements.get(&row.key).filter(|one| match row.occurred_ms {
            Some(occurred_ms) => occurred_ms <= one.at_ms,
            None => {
                snapshot.seen_at.saturating_mul(1_000) < one.at_ms.saturating_add(UNDATED_ACKNOWLEDGED_MS)
            }
        });
        row.acknowledged = found.map(|one| AcknowledgedView { user: one.user.clone(), at_ms: one.at_ms });
    }
    rows
}

/// Moves the rows that only repeat another row's cause into its details.
fn fold_symptoms(rows: &mut Vec<ProblemView>) {
    let explains = |cause: &ProblemView, symptom: &ProblemView| match (cause.kind, symptom.kind) {
        // The daemon's warnings have no type. Without quorum, one of them repeats that, and none can be acted on.
        ("no-quorum" | "cut-off", "warning") => true,
        ("host-lost", "fence-device") => cause.host == symptom.host,
        // A fence device that fails is also a gap in the protection.
        ("not-protected" | "weakness", "failure") => {
            matches!(&cause.remedy, Some(Fix::CleanUp { resource }) if symptom.resource.as_ref() == Some(resource))
                && symptom.holds_up.iter().all(|held| symptom.resource.as_ref() == Some(held))
                && cause.urgency == "human"
        }
        _ => false,
    };
    for at in (0..rows.len()).rev() {
        let Some(cause) = rows.iter().position(|cause| explains(cause, &rows[at])) else { continue };
        let symptom = rows.remove(at);
        let details = &mut rows[cause - usize::from(cause > at)].details;
        details.push([vec![symptom.title + "."], symptom.sentences].concat().join(" "));
        details.extend(symptom.details);
    }
}

struct Builder<'a> {
    snapshot: &'a ClusterSnapshot,
    cib: &'a Cib,
    events: &'a [&'a Event],
    situation: Situation<'a>,
}

impl Builder<'_> {
    /// Returns when a host that has not returned was lost, if this host's log has it.
    fn lost_ms(&self, host: &str) -> Option<u64> {
        let its = self.events.iter().rev().filter(|event| event.about_host.as_deref() == Some(host));
        let since_return =
            its.take_while(|event| !matches!(event.kind, EventKind::Joined | EventKind::HostBack));
        since_return.filter(|event| event.kind == EventKind::HostLost).map(|event| event.wall_ms).min()
    }

    /// Returns the fencings of a host since its loss, the newest first.
    fn attempts(&self, host: &str, lost_ms: Option<u64>) -> Vec<&FenceRecord> {
        let its = self.snapshot.fencings.iter().rev().filter(|one| one.target == host);
        let is_recent =
            |one: &&FenceRecord| lost_ms.is_none_or(|lost| one.began_ms + CLOCKS_DIFFER_MS >= lost);
        its.take_while(|one| one.outcome != FenceOutcome::Succeeded).filter(is_recent).collect()
    }

    /// Returns the time of a problem's latest occurrence.
    fn occurred_ms(&self, problem: &Problem) -> Option<u64> {
        let is_occurrence = |event: &&&Event| match problem.kind {
            "host" => {
                matches!(event.kind, EventKind::HostLost | EventKind::Left)
                    && event.about_host == problem.host
            }
            "failure" => event.result == Some(EventResult::Failed) && event.resource == problem.resource,
            _ => false,
        };
        let recorded = match &problem.source {
            ProblemSource::Failures(failures) => {
                failures.iter().map(|one| one.at.saturating_mul(1_000)).max()
            }
            _ => problem.since_ms,
        };
        recorded.max(self.events.iter().rfind(is_occurrence).map(|event| event.wall_ms))
    }

    fn row(&self, mut found: Problem) -> ProblemView {
        let host = found.host.clone().filter(|_| found.resource.is_none()).unwrap_or_default();
        let lost_ms = self.lost_ms(&host).filter(|_| found.kind == "host-lost");
        let attempts = self.attempts(&host, lost_ms);
        let waits_for_person = attempts.iter().any(|one| one.outcome == FenceOutcome::Pending)
            && self.cib.fencing_devices().any(|one| one.agent() == "meatware" && one.may_target(&host));
        let mut asks = self.snapshot.status.advice.iter().filter_map(Advice::needs_off);
        let asked =
            asks.find(|asked| found.host.as_deref().map_or(found.kind == "no-quorum", |own| own == *asked));
        let asks_about = asked.map(str::to_owned).or_else(|| waits_for_person.then(|| host.clone()));
        let Wording { title, sentences, mut details } =
            self.situation.word(&found, &attempts, waits_for_person);
        details.append(&mut found.details);
        details.retain(|line| !line.is_empty());
        let (proposal, acknowledges) = step(&found);
        ProblemView {
            key: fingerprint(&(found.kind, &found.host, &found.resource, &found.cause)),
            urgency: match found.urgency {
                Urgency::Human => "human",
                Urgency::Stuck => "stuck",
                Urgency::Recovering => "mending",
                Urgency::Risk => "risk",
                Urgency::Leftover => "leftover",
            },
            // A user ends a pause or a standby, and may begin it again at any time without an event that shows it.
            can_acknowledge: found.urgency >= Urgency::Risk && !["paused", "last-host"].contains(&found.kind),
            acknowledged: None,
            occurred_ms: self.occurred_ms(&found),
            task: if let ProblemSource::Task { id } = &found.source { Some(id.to_string()) } else { None },
            condition: found.condition.into(),
            kind: found.kind,
            cause: found.cause,
            why: found.why,
            host: found.host,
            resource: found.resource,
            holds_up: found.holds_up,
            since_ms: lost_ms.or(found.since_ms),
            fix: found.fix,
            remedy: found.remedy,
            title,
            sentences,
            proposal,
            acknowledges,
            asks_about,
            details,
        }
    }

    /// Gives the daemon's warnings about failed fence devices their data. The daemon builds them with the same function.
    fn word_failed_devices(&self, rows: &mut [ProblemView]) {
        for FailedDevice { device, what, hint } in failed_devices_of(self.snapshot) {
            let warning = format!("{what}. {hint}");
            let Some(row) = rows.iter_mut().find(|row| row.kind == "warning" && row.cause == warning) else {
                continue;
            };
            let Some(Fix::RealDrill { host }) = &hint.remedy else { continue };
            let used = self
                .snapshot
                .fencings
                .iter()
                .rfind(|one| one.tried.iter().any(|tried| tried.device == device));
            let Wording { title, sentences, .. } = failed_device(&device, host);
            (row.kind, row.title, row.sentences, row.details) =
                ("fence-device", title, sentences, vec![what]);
            (row.key, row.host) = (fingerprint(&(row.kind, &device)), Some(host.clone()));
            row.since_ms = used.map(|one| one.began_ms);
            (row.occurred_ms, row.remedy) = (row.since_ms, hint.remedy);
        }
    }

    /// Adds a row for each host that was fenced recently. It replaces the row of a host that is still offline.
    fn add_fenced_hosts(&self, rows: &mut Vec<ProblemView>) {
        let mut seen = BTreeSet::new();
        for record in self.snapshot.fencings.iter().rev().filter(|one| one.action != "on") {
            let is_recent =
                self.snapshot.seen_at.saturating_sub(record.began_ms / 1_000) < FENCED_SHOWN_SECONDS;
            if !seen.insert(&record.target) || record.outcome != FenceOutcome::Succeeded || !is_recent {
                continue;
            }
            let own = rows
                .iter()
                .position(|row| row.host.as_ref() == Some(&record.target) && row.resource.is_none());
            let mut fenced = self.fenced(record);
            match own.and_then(|at| rows.get_mut(at)) {
                Some(row) if row.kind == "host-lost" => {}
                Some(row) if row.kind == "host" && self.is_offline(&record.target) => {
                    (fenced.kind, fenced.urgency, fenced.can_acknowledge) =
                        (row.kind, row.urgency, row.can_acknowledge);
                    (fenced.why, fenced.fix) = (std::mem::take(&mut row.why), std::mem::take(&mut row.fix));
                    (fenced.cause, fenced.remedy) = (std::mem::take(&mut row.cause), row.remedy.take());
                    fenced.holds_up = std::mem::take(&mut row.holds_up);
                    fenced.occurred_ms = fenced.occurred_ms.max(row.occurred_ms);
                    *row = fenced;
                }
                _ => rows.push(fenced),
            }
        }
    }

    fn is_offline(&self, name: &str) -> bool {
        self.snapshot
            .nodes()
            .any(|host| host.name == name && host.state == NodeState::Offline && host.absence.is_none())
    }

    fn fenced(&self, record: &FenceRecord) -> ProblemView {
        let Wording { title, sentences, .. } = self.situation.fenced(record);
        let fenced_ms = record.ended_ms.unwrap_or(record.began_ms);
        ProblemView {
            key: fingerprint(&("fenced", &record.target)),
            urgency: "leftover",
            condition: State::Warn,
            kind: "fenced",
            cause: format!("{} was fenced at {}", record.target, (self.situation.moment)(fenced_ms)),
            why: String::new(),
            host: Some(record.target.clone()),
            resource: None,
            holds_up: Vec::new(),
            since_ms: Some(fenced_ms),
            fix: String::new(),
            remedy: None,
            proposal: None,
            acknowledges: None,
            asks_about: None,
            task: None,
            can_acknowledge: true,
            acknowledged: None,
            details: fencing_details(record, self.situation.moment),
            occurred_ms: Some(record.began_ms),
            title,
            sentences,
        }
    }
}

/// Returns the change that resolves a problem, or the records that have to be acknowledged.
fn step(found: &Problem) -> (Option<Proposal>, Option<&'static str>) {
    match (found.act.clone(), &found.remedy) {
        (Some(OfferedAction::Move { resource, host }), _) => {
            (Some(Proposal::Move { resource, host, until: None }), None)
        }
        (Some(OfferedAction::CleanUp { resource }), _) => {
            (Some(Proposal::CleanUp { resource, host: None }), None)
        }
        (Some(OfferedAction::Acknowledge { .. }), _) => (None, Some("alarms")),
        (Some(OfferedAction::ForgetFencings { .. }), _) => (None, Some("fencings")),
        (None, _) if ["move", "restart"].contains(&found.kind) => {
            (found.resource.clone().map(|resource| Proposal::Clear { resource }), None)
        }
        (None, Some(Fix::EndHostMaintenance { host })) => {
            (Some(Proposal::Online { host: host.clone() }), None)
        }
        (None, _) => (None, None),
    }
}

#[cfg(test)]
mod tests;
