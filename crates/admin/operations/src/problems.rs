//! The list of a cluster's problems, shared by the status, the terminal UI and the web console. Each cause is one row, with the
//! affected resources and the next step. Problems that wait for an operator come first.

mod backups;
mod failures;
mod fallback_links;
mod health;
mod hosts;
mod lease;
mod remotes;
mod resources;
mod tasks;

use hafen_api::tasks::TaskId;
use hafen_api::{Advice, FailedOperation, GapExtent, NodeState, ProtectionGap, StatusReport};
use hafen_fix::{Fix, Hint};
use hafen_scheduler::Leftover;
use serde::Serialize;

use crate::restart::released_ban::Halt;
use crate::{ClusterSnapshot, Condition};

pub use backups::{BACKUP_PROBLEM, backup_problems};
pub use failures::failure_words;
pub use health::{
    GUEST_FAILED, Impairment, NETWORK_LOST, STORAGE_LOST, explain_faults, health_problems, impaired_vms,
};
pub use hosts::{cordon_problem, fencing_details, fencing_words};
pub use lease::{LEASE_PROBLEM, lease_problems, lease_summary};

/// Limit of names listed in one line.
const NAMES_MAXIMUM: usize = 40;

/// How urgent a problem is, the most urgent first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Urgency {
    /// The cluster waits for an operator, or protects nothing until one acts.
    Human,
    /// Something stays down, and the cluster does nothing more about it.
    Stuck,
    /// The cluster is recovering by itself.
    #[serde(rename = "mending")]
    Recovering,
    /// Nothing is down, but the next failure may cause an outage.
    Risk,
    /// A remnant of a past event.
    Leftover,
}

/// An action that a front end can offer for a problem.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case", tag = "do")]
pub enum OfferedAction {
    /// Move a resource to a host.
    Move { resource: String, host: String },
    /// Clear a resource's failures, so that it is probed again.
    CleanUp { resource: String },
    /// Acknowledge that a resource ran on several hosts at once.
    Acknowledge { resource: String },
    /// Clear the fencing history of a host.
    ForgetFencings { host: String },
}

impl OfferedAction {
    /// The label of the action.
    #[must_use]
    pub fn words(&self) -> String {
        match self {
            OfferedAction::Move { resource, host } => format!("Move {resource} to {host}"),
            OfferedAction::CleanUp { resource } => format!("Clean up {resource}"),
            OfferedAction::Acknowledge { resource } => format!("Acknowledge the alarm for {resource}"),
            OfferedAction::ForgetFencings { host } => format!("Delete the fencing history of {host}"),
        }
    }
}

/// The records behind a problem, for a front end that words it in its own way.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProblemSource {
    /// The problem's kind, host and resource identify them.
    Status,
    /// Failed operations that differ only in their host.
    Failures(Vec<FailedOperation>),
    Leftover(Leftover),
    /// A task that has halted.
    Task {
        id: TaskId,
    },
}

/// One row in the list of problems.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Problem {
    pub urgency: Urgency,
    pub condition: Condition,
    /// A stable identifier for programs.
    pub kind: &'static str,
    /// The cause, in a few words.
    pub cause: String,
    /// The reason and its consequences, without a full stop. May be empty.
    pub why: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resource: Option<String>,
    /// The resources that do not run because of the problem, or whose state is unknown.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub holds_up: Vec<String>,
    /// When the problem began, in milliseconds since the Unix epoch, if known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub since_ms: Option<u64>,
    /// The next step, in a sentence. Empty if the cluster recovers by itself.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub fix: String,
    /// The command that `fix` names, as data.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub remedy: Option<Fix>,
    /// The action that resolves the problem immediately.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub act: Option<OfferedAction>,
    /// Further details, line by line.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub details: Vec<String>,
    #[serde(skip)]
    pub source: ProblemSource,
}

impl Problem {
    fn new(
        urgency: Urgency,
        condition: Condition,
        kind: &'static str,
        cause: impl Into<String>,
        why: impl Into<String>,
    ) -> Self {
        Self {
            urgency,
            condition,
            kind,
            cause: cause.into(),
            why: why.into(),
            host: None,
            resource: None,
            holds_up: Vec::new(),
            since_ms: None,
            fix: String::new(),
            remedy: None,
            act: None,
            details: Vec::new(),
            source: ProblemSource::Status,
        }
    }

    fn with_hint(self, hint: Hint) -> Self {
        Self { fix: hint.text, remedy: hint.remedy, ..self }
    }

    /// Returns [`Self::text`] followed by the next step.
    #[must_use]
    pub fn text_with_fix(&self) -> String {
        if self.fix.is_empty() { self.text() } else { format!("{}. {}", self.text(), self.fix) }
    }

    /// Describes the cause, the reason and the affected resources, without a final full stop.
    #[must_use]
    pub fn text(&self) -> String {
        let why = if self.why.is_empty() { String::new() } else { format!(": {}", self.why) };
        let held = if self.holds_up.is_empty() {
            String::new()
        } else {
            format!(". Affected: {}", names(&self.holds_up))
        };
        format!("{}{why}{held}", self.cause)
    }
}

/// Joins names for one line, and only counts those beyond the limit.
pub fn names(ids: &[impl AsRef<str>]) -> String {
    let more = ids.len().saturating_sub(NAMES_MAXIMUM);
    let listed: Vec<&str> = ids.iter().take(NAMES_MAXIMUM).map(AsRef::as_ref).collect();
    let more = if more > 0 { format!(" and {more} more") } else { String::new() };
    listed.join(", ") + &more
}

fn explain(resource: &str) -> Hint {
    Fix::Explain { resource: resource.to_owned() }.hint(|command| format!("{command} tells why"))
}

/// The state of the cluster for programs: the daemon's status, and the problems as users see them.
#[derive(Debug, Serialize)]
pub struct Overview<'p> {
    #[serde(flatten)]
    pub status: &'p StatusReport,
    /// Whether the VMs run, in one line.
    pub headline: Option<String>,
    /// The problems, the most urgent first.
    pub problems: Vec<Problem>,
    /// The space of the site file's pools.
    #[serde(skip_serializing_if = "std::collections::BTreeMap::is_empty")]
    pub pools: std::collections::BTreeMap<String, hafen_site_config::Space>,
    /// The last results of the backups.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub backups: Vec<crate::backups::BackupState>,
}

impl<'p> Overview<'p> {
    /// `moment` formats a time in milliseconds since the Unix epoch.
    #[must_use]
    pub fn of(snapshot: &'p ClusterSnapshot, moment: &dyn Fn(u64) -> String) -> Self {
        Self {
            status: &snapshot.status,
            headline: snapshot.headline(),
            problems: problems(snapshot, moment),
            pools: crate::pool_spaces(&snapshot.status),
            backups: snapshot.backups.clone(),
        }
    }
}

/// Returns all problems, the most urgent first. `moment` formats a time in milliseconds since the Unix epoch.
#[must_use]
pub fn problems(snapshot: &ClusterSnapshot, moment: &dyn Fn(u64) -> String) -> Vec<Problem> {
    let status = &snapshot.status;
    let mut all: Vec<Problem> = status
        .alarms
        .iter()
        .map(|alarm| {
            let (resource, cause) = (alarm.resource.clone(), alarm.summary());
            Problem {
                act: Some(OfferedAction::Acknowledge { resource: resource.clone() }),
                fix: format!("Check its disks, then `hafen alarm ack {resource}`"),
                since_ms: Some(alarm.since.saturating_mul(1000)),
                resource: Some(resource),
                ..Problem::new(Urgency::Human, Condition::Wrong, "runs-twice", cause, alarm.span(moment))
            }
        })
        .collect();
    // The quorum, hosts and resources of its former cluster mean nothing on a removed host.
    if status.advice.contains(&Advice::Leave) {
        let cause = "This host was removed from the cluster";
        let removed = Problem::new(Urgency::Human, Condition::Wrong, "removed", cause, "");
        all.insert(0, Problem { fix: Advice::Leave.text(), ..removed });
        return all;
    }
    // A gap that concerns a lost host or remote node is reported in that node's row.
    let gaps = status.protection.iter().filter(|gap| gap.host.is_none());
    all.extend(gaps.map(|gap| unprotected(gap, status)));
    all.extend(without_cluster(snapshot));
    hosts::problems(snapshot, moment, &mut all);
    all.extend(fallback_links::problem(status));
    all.extend(lease_problems(status));
    all.extend(status.halted_tasks.iter().map(halted_task));
    remotes::problems(snapshot, moment, &mut all);
    all.extend(health_problems(status, snapshot.seen_at, None));
    failures::problems(snapshot, moment, &mut all);
    resources::problems(snapshot, &mut all);
    all.extend(backup_problems(&snapshot.backups, moment).into_iter().map(|(_, problem)| problem));
    all.extend(snapshot.forgotten_restarts().map(|halt| standing_still(halt, moment)));
    let warning = |text: &String| Problem::new(Urgency::Risk, Condition::Warn, "warning", text, "");
    all.extend(status.other_warnings().map(warning));
    let is_of_selftest =
        |one: &&Leftover| one.resource == crate::selftest::VM && tasks::selftest(status).is_some();
    all.extend(
        snapshot
            .leftovers
            .iter()
            .filter(|one| !is_of_selftest(one))
            .map(|one| left_over(one, snapshot.seen_at)),
    );
    // Within an urgency, problems that affect more resources come first. Otherwise the order above holds.
    all.sort_by_key(|problem| (problem.urgency, std::cmp::Reverse(problem.holds_up.len())));
    all
}

/// Describes a restart whose initiator is gone.
fn standing_still(halt: &Halt, moment: &dyn Fn(u64) -> String) -> Problem {
    let name = &halt.resource;
    let why = format!("it starts again by itself at {}", moment(halt.end.saturating_mul(1000)));
    let cause = format!("{name} is stopped for a restart");
    let hint = Fix::Clear { resource: name.clone() }.hint(|command| format!("{command} starts it now"));
    let problem = Problem::new(Urgency::Recovering, Condition::Busy, "restart", cause, why);
    Problem { resource: Some(name.clone()), ..problem.with_hint(hint) }
}

/// Describes a task that waits to be resumed or cancelled.
pub fn halted_task(task: &hafen_api::tasks::Task) -> Problem {
    let (id, why) = (task.id, task.result.as_ref().map_or("", |result| result.message.trim_end_matches('.')));
    let cause = format!("\"{}\" has halted", task.title);
    Problem {
        fix: format!("Fix the cause and run `hafen task resume {id}`, or run `hafen task cancel {id}`"),
        source: ProblemSource::Task { id },
        ..Problem::new(Urgency::Human, Condition::Warn, "task-halted", cause, why)
    }
}

/// A constraint that a move or a ban left behind.
fn left_over(one: &Leftover, now: u64) -> Problem {
    let cause = format!("{}: {}", one.id, one.effect(i64::try_from(now).unwrap_or(i64::MAX)));
    Problem {
        fix: format!("`{}` removes it", one.remedy()),
        resource: Some(one.resource.clone()),
        source: ProblemSource::Leftover(one.clone()),
        ..Problem::new(Urgency::Leftover, Condition::Warn, "move", cause, "")
    }
}

/// A gap in the cluster's protection.
fn unprotected(gap: &ProtectionGap, status: &StatusReport) -> Problem {
    let (urgency, condition) = match gap.extent {
        GapExtent::Off => (Urgency::Human, Condition::Wrong),
        GapExtent::Weak | GapExtent::Part => (Urgency::Risk, Condition::Warn),
    };
    let problem = match gap.extent {
        GapExtent::Off => {
            Problem::new(urgency, condition, "not-protected", "the cluster is not protected", &gap.what)
        }
        GapExtent::Weak | GapExtent::Part => Problem::new(urgency, condition, "weakness", &gap.what, ""),
    };
    match tasks::for_maintenance_mode(status).filter(|_| gap.is_maintenance_mode()) {
        Some(fix) => Problem { fix, ..problem },
        None => Problem { fix: gap.fix.clone(), remedy: gap.remedy.clone(), ..problem },
    }
}

/// Returns the problem that blocks the whole cluster: no contact, no quorum or no coordinator.
fn without_cluster(snapshot: &ClusterSnapshot) -> Option<Problem> {
    let status = &snapshot.status;
    let stuck =
        |kind, cause: String, why: &str| Problem::new(Urgency::Human, Condition::Wrong, kind, cause, why);
    let problem = if let Some(lost) = &status.bus_lost {
        stuck("cut-off", format!("{} has lost contact with the other hosts", status.host), lost)
    } else if !status.quorate {
        let unseen =
            status.hosts.iter().filter(|host| matches!(host.state, NodeState::Unclean | NodeState::Offline));
        let unseen: Vec<&str> = unseen.map(|host| host.name.as_str()).collect();
        let mut why = match unseen.as_slice() {
            [] => "a majority of hosts is missing".to_owned(),
            unseen => format!("it does not see {}; what runs there is unknown", names(unseen)),
        };
        if let Some(seconds) = status.stops_in_seconds {
            why += &format!("; what runs on {} is stopped in {seconds} s", status.host);
        }
        stuck("no-quorum", format!("{} has no quorum", status.host), &why)
    } else if status.coordinator.is_none() {
        let (cause, why) =
            ("no host coordinates", "the hosts are electing one, and nothing starts until then");
        return Some(Problem::new(Urgency::Recovering, Condition::Wrong, "no-coordinator", cause, why));
    } else {
        return None;
    };
    let is_step = |advice: &&Advice| matches!(advice, Advice::ProceedWithout { .. } | Advice::LookAtNetwork);
    let fix = status.advice.iter().find(is_step).map(Advice::text).unwrap_or_default();
    Some(Problem {
        fix,
        holds_up: snapshot.idle().map(|(resource, _)| resource.id.clone()).collect(),
        ..problem
    })
}
