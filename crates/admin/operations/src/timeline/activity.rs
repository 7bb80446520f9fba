//! Events, changes and tasks as one list. An action has one entry, even if it left traces in all three.

use std::collections::{BTreeMap, BTreeSet};

use hafen_api::tasks::{Subject, Task, TaskKind, TaskState};
use hafen_api::{EventKind, OperationName};
use serde::Serialize;
use utoipa::ToSchema;

use super::case::Case;
use super::changes::{Effect, Part};
use super::log::{MergedEvent, Outcome};
use super::words::{self, list, span};
use super::{DescribedChange, Incident, Timeline, Tone};
use crate::Proposal;
use crate::released_texts::user_of;

/// An event with the same text within this time is a repetition.
const REPEATED_MS: u64 = 10 * 60_000;
/// A task's first change may come this long before its record, and the clocks of its hosts may differ by that.
const TASK_SLACK_MS: u64 = 5_000;
/// A cancelled task ends within this time after it has aborted its migration.
const CANCEL_MS: u64 = 60_000;
/// A migration that begins within this time after a move's constraint belongs to that move.
const MOVE_MS: u64 = 10 * 60_000;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ActivityKind {
    #[default]
    Event,
    Incident,
    Migration,
    Change,
    Task,
}

/// Something that has happened, in words.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, ToSchema)]
pub struct ActivityEntry {
    pub at_ms: u64,
    pub kind: ActivityKind,
    pub tone: Tone,
    pub text: String,
    /// The message of a task, an agent or the daemon.
    pub detail: Option<String>,
    pub user: Option<String>,
    /// The state of its task, or the outcome of its migration: `succeeded`, `failed`, `cancelled` and so on.
    #[schema(value_type = Option<String>)]
    pub result: Option<TaskState>,
    pub took_ms: Option<u64>,
    /// The number of equal events that it stands for.
    pub count: usize,
    /// Whether it is routine.
    pub is_minor: bool,
    pub incident: Option<String>,
    pub task: Option<String>,
    /// The version of the configuration that it led to, if the change is on record.
    pub version: Option<String>,
    /// The proposal that takes it back. For a move, that is the move back.
    #[schema(value_type = Option<Object>)]
    pub undo: Option<Proposal>,
    /// The hosts and resources that it is about. A migration has its resource, its source and its target.
    #[serde(skip)]
    pub names: Vec<String>,
}

impl ActivityEntry {
    fn new(at_ms: u64, kind: ActivityKind, tone: Tone, text: String) -> Self {
        Self { at_ms, kind, tone, text, count: 1, ..Self::default() }
    }

    /// Whether it is a migration that has arrived.
    pub(super) fn is_migration(&self) -> bool {
        self.kind == ActivityKind::Migration && self.result == Some(TaskState::Succeeded)
    }

    fn name(&self, index: usize) -> &str {
        self.names.get(index).map_or("", String::as_str)
    }
}

/// Words the events that no incident explains. The steps of a migration become one entry, and so do repetitions.
pub(super) fn of_events(events: &[MergedEvent<'_>], is_explained: &[bool]) -> Vec<ActivityEntry> {
    let mut entries: Vec<ActivityEntry> = Vec::new();
    let mut departures: BTreeMap<&str, &MergedEvent<'_>> = BTreeMap::new();
    let mut repeatable: BTreeMap<String, usize> = BTreeMap::new();
    for (one, _) in events.iter().zip(is_explained).filter(|(_, is_explained)| !**is_explained) {
        let (event, subject) = (one.event, one.event.subject.as_str());
        let host = event.about_host.as_deref().unwrap_or(&event.host);
        let migration = |tone, text, result, names: &[&str]| ActivityEntry {
            result: Some(result),
            names: names.iter().map(|&name| name.to_owned()).collect(),
            ..ActivityEntry::new(one.at_ms, ActivityKind::Migration, tone, text)
        };
        match Outcome::of(event) {
            Some(Outcome::Done(OperationName::MigrateTo)) => _ = departures.insert(subject, one),
            Some(Outcome::Done(OperationName::MigrateFrom)) => {
                let left = departures.remove(subject).map(|left| left.event);
                let from = left.and_then(|left| left.about_host.as_deref()).unwrap_or_default();
                let source = if from.is_empty() { String::new() } else { format!(" from {from}") };
                let text = format!("{subject} migrated live{source} to {host}");
                let took_ms = left.and_then(|left| Some(left.took_ms? + event.took_ms?));
                entries.push(ActivityEntry {
                    took_ms,
                    ..migration(Tone::Good, text, TaskState::Succeeded, &[subject, from, host])
                });
            }
            Some(
                Outcome::Failed(OperationName::MigrateTo) | Outcome::Cancelled(OperationName::MigrateTo),
            ) => {
                let text = format!("The migration of {subject} from {host} failed");
                let entry = migration(Tone::Bad, text, TaskState::Failed, &[subject, host]);
                entries.push(ActivityEntry { took_ms: event.took_ms, detail: event.reason.clone(), ..entry });
            }
            _ if event.kind == EventKind::Change => entries.push(of_change_event(one)),
            _ => {
                let Some(wording) = words::of_event(event) else { continue };
                let earlier = repeatable.get(&wording.text).and_then(|&index| entries.get_mut(index));
                let is_repeatable = wording.is_minor || matches!(wording.tone, Tone::Bad | Tone::Warning);
                if let Some(same) =
                    earlier.filter(|same| is_repeatable && one.at_ms <= same.at_ms + REPEATED_MS)
                {
                    (same.at_ms, same.count, same.detail) = (one.at_ms, same.count + 1, wording.detail);
                    continue;
                }
                repeatable.insert(wording.text.clone(), entries.len());
                entries.push(ActivityEntry {
                    detail: wording.detail,
                    is_minor: wording.is_minor || event.kind == EventKind::MigrationSettled,
                    took_ms: event.took_ms,
                    names: vec![subject.to_owned(), host.to_owned()],
                    ..ActivityEntry::new(one.at_ms, ActivityKind::Event, wording.tone, wording.text)
                });
            }
        }
    }
    entries
}

/// The entry for a change of which this host has no record, because it was away or the change is old.
fn of_change_event(one: &MergedEvent<'_>) -> ActivityEntry {
    let user = user_of(&one.event.cause);
    let text = format!("{} changed the configuration", user.unwrap_or("Hafen"));
    ActivityEntry {
        user: user.map(str::to_owned),
        is_minor: user.is_none(),
        version: one.event.version.clone(),
        ..ActivityEntry::new(one.at_ms, ActivityKind::Change, Tone::Neutral, text)
    }
}

/// The entry for a loss without consequences, such as the restart of a daemon.
pub(super) fn of_interruption(case: &Case<'_>) -> ActivityEntry {
    let names: Vec<String> = case.hosts.iter().map(|host| host.name.to_owned()).collect();
    let (tone, text) = match case.ended_ms().map(|ended_ms| ended_ms - case.began_ms) {
        None => (Tone::Warning, format!("Contact with {} was lost", list(&names))),
        Some(0) => (Tone::Neutral, format!("Contact with {} was interrupted", list(&names))),
        Some(took_ms) => {
            (Tone::Neutral, format!("Contact with {} was interrupted for {}", list(&names), span(took_ms)))
        }
    };
    ActivityEntry { names, ..ActivityEntry::new(case.began_ms, ActivityKind::Event, tone, text) }
}

pub(super) fn of_incident(incident: &Incident) -> impl Iterator<Item = ActivityEntry> {
    incident.steps.iter().map(|step| ActivityEntry {
        detail: (!step.output.is_empty()).then(|| step.output.join("\n")),
        incident: Some(incident.summary.id.clone()),
        names: step.names.clone(),
        ..ActivityEntry::new(step.at_ms, ActivityKind::Incident, step.tone, step.text.clone())
    })
}

fn was_open(task: &Task, at_ms: u64) -> bool {
    task.created_ms <= at_ms + TASK_SLACK_MS
        && task.ended_ms.is_none_or(|ended_ms| at_ms <= ended_ms + TASK_SLACK_MS)
}

fn works_on(task: &Task, name: &str) -> bool {
    task.subjects.iter().any(|subject| match subject {
        Subject::Resource(own) | Subject::Shared(own) | Subject::Host(own) => own == name,
        Subject::AllHosts | Subject::Site => false,
    })
}

fn evacuates(task: &Task) -> bool {
    matches!(task.kind, TaskKind::Drain | TaskKind::RebootHost | TaskKind::Update)
}

/// Returns the task that best fits a time: one that was open then, or else the nearest.
fn nearest<'t>(tasks: impl Iterator<Item = &'t Task>, at_ms: u64) -> Option<&'t Task> {
    let distance = |task: &&Task| {
        task.created_ms.saturating_sub(at_ms).max(at_ms.saturating_sub(task.ended_ms.unwrap_or(at_ms)))
    };
    tasks.filter(|task| was_open(task, at_ms)).min_by_key(distance)
}

/// Returns the task that has caused a migration.
fn task_of_migration<'t>(tasks: &'t [Task], entry: &ActivityEntry) -> Option<&'t Task> {
    let moves = tasks.iter().filter(|task| task.kind == TaskKind::Migrate && works_on(task, entry.name(0)));
    let empties = tasks.iter().filter(|task| {
        evacuates(task) && (task.subjects.contains(&Subject::AllHosts) || works_on(task, entry.name(1)))
    });
    nearest(moves, entry.at_ms).or_else(|| nearest(empties, entry.at_ms))
}

/// Returns the task that has made a part of a change.
fn task_of_part<'t>(tasks: &'t [Task], change: &DescribedChange, part: &Part) -> Option<&'t Task> {
    let is_move = matches!(part.effect, Effect::Move | Effect::Release);
    let is_its = |task: &&Task| {
        let is_subject = part.names.iter().any(|name| works_on(task, name));
        let is_same_user = change.user.is_none() || user_of(&task.origin) == change.user.as_deref();
        // A later change within the slack is the user's next action.
        let is_in_time = task.ended_ms.is_none_or(|ended_ms| change.at_ms <= ended_ms);
        match task.kind {
            TaskKind::Migrate => is_move && is_subject,
            // A start or stop is in the configuration before its task is.
            TaskKind::Power if matches!(part.effect, Effect::Start | Effect::Stop) => {
                is_subject && is_same_user && is_in_time
            }
            _ if is_move => evacuates(task) && is_same_user,
            _ => is_subject && is_same_user && is_in_time && task.created_ms <= change.at_ms,
        }
    };
    nearest(tasks.iter().filter(is_its), change.at_ms)
}

fn of_task(task: &Task) -> ActivityEntry {
    let tone = match task.state {
        TaskState::Queued | TaskState::Cancelled => Tone::Neutral,
        TaskState::Running => Tone::Busy,
        TaskState::Halted | TaskState::Undoing => Tone::Warning,
        TaskState::Succeeded => Tone::Good,
        TaskState::Failed => Tone::Bad,
    };
    let message =
        task.result.as_ref().filter(|result| result.cause.is_some() && task.state != TaskState::Cancelled);
    ActivityEntry {
        detail: message.map(|result| result.message.clone()),
        user: Some(task.user.clone()),
        result: Some(task.state),
        took_ms: task.ended_ms.map(|ended_ms| ended_ms.saturating_sub(task.created_ms)),
        task: Some(task.id.to_string()),
        names: task.subjects.iter().map(ToString::to_string).collect(),
        ..ActivityEntry::new(task.created_ms, ActivityKind::Task, tone, task.title.clone())
    }
}

impl Timeline {
    /// Returns the events with the changes and tasks, newest first.
    #[must_use]
    pub fn activity(&self, changes: &[DescribedChange], tasks: &[Task]) -> Vec<ActivityEntry> {
        let recorded: BTreeSet<&str> = changes.iter().map(|change| change.version.as_str()).collect();
        let mut entries = self.entries.clone();
        entries.retain_mut(|entry| {
            entry.version.take().is_none_or(|version| !recorded.contains(version.as_str()))
        });
        let mut merged = BTreeSet::new();
        for entry in entries.iter_mut().filter(|entry| entry.kind == ActivityKind::Migration) {
            entry.undo = self.way_back(entry.name(0), entry.name(1), entry.name(2));
            let Some(task) = task_of_migration(tasks, entry) else { continue };
            (entry.user, entry.task) = (Some(task.user.clone()), Some(task.id.to_string()));
            let is_aborted = (task.is_cancel_requested || task.state == TaskState::Cancelled)
                && task.ended_ms.is_none_or(|ended_ms| ended_ms <= entry.at_ms + CANCEL_MS);
            if is_aborted && !entry.is_migration() {
                entry.text =
                    format!("The migration of {} from {} was cancelled", entry.name(0), entry.name(1));
                (entry.tone, entry.result, entry.detail) = (Tone::Neutral, Some(TaskState::Cancelled), None);
            }
            let agrees =
                entry.result == Some(task.state) || !task.state.is_ended() && entry.tone != Tone::Bad;
            if task.kind == TaskKind::Migrate && task.subjects.len() == 1 && agrees {
                merged.insert(task.id);
            }
        }
        for task in tasks.iter().filter(|task| !merged.contains(&task.id)) {
            let mut entry = of_task(task);
            if let (TaskKind::Migrate, 1, Some(ended_ms)) = (task.kind, task.subjects.len(), task.ended_ms) {
                let [from, to] = [task.created_ms, ended_ms]
                    .map(|at_ms| self.host_at(entry.name(0), at_ms).unwrap_or_default());
                entry.undo = self.way_back(entry.name(0), from, to);
            }
            entries.push(entry);
        }
        changes.iter().rev().for_each(|change| self.add_change(&mut entries, change, tasks));
        entries.sort_by_key(|entry| entry.at_ms);
        entries.reverse();
        entries
    }

    /// Returns the move that takes a resource back, as long as it runs where it was moved to. Undoing the move's change would do
    /// nothing, because its constraint is gone.
    fn way_back(&self, resource: &str, from: &str, to: &str) -> Option<Proposal> {
        let is_there = !from.is_empty() && from != to && self.host_at(resource, u64::MAX) == Some(to);
        is_there.then(|| Proposal::Move { resource: resource.to_owned(), host: from.to_owned(), until: None })
    }

    /// Adds the parts of a change that no task or migration has an entry for.
    fn add_change(&self, entries: &mut Vec<ActivityEntry>, change: &DescribedChange, tasks: &[Task]) {
        let undo = (change.user.is_some() && !change.is_undone)
            .then(|| Proposal::Undo { version: change.version.clone() });
        let mut parts: Vec<&Part> = Vec::new();
        for part in &change.parts {
            let task = task_of_part(tasks, change, part);
            let id = task.map(|task| task.id.to_string());
            let is_its = |entry: &&mut ActivityEntry| match part.effect {
                Effect::Move if id.is_none() => {
                    let began_ms = entry.at_ms.saturating_sub(entry.took_ms.unwrap_or(0));
                    let is_soon = entry.at_ms >= change.at_ms && began_ms <= change.at_ms + MOVE_MS;
                    is_soon
                        && entry.is_migration()
                        && entry.user.is_none()
                        && part.names == [entry.name(0), entry.name(2)]
                }
                _ => id.is_some() && entry.task == id,
            };
            let Some(entry) = entries.iter_mut().find(is_its) else {
                parts.push(part);
                continue;
            };
            // The undo of a change takes a task back only if the task did nothing else.
            if !matches!(part.effect, Effect::Move | Effect::Release)
                && entry.version.as_ref() != Some(&change.version)
            {
                let is_setting = task.is_some_and(|task| {
                    task.state == TaskState::Succeeded
                        && matches!(task.kind, TaskKind::Power | TaskKind::Drain)
                });
                entry.undo = undo.clone().filter(|_| is_setting && entry.version.is_none());
            }
            entry.version.get_or_insert_with(|| change.version.clone());
            entry.user = entry.user.take().or_else(|| change.user.clone());
        }
        if parts.is_empty() && !change.parts.is_empty() {
            return;
        }
        let phrases: Vec<&str> = parts.iter().map(|part| part.words.as_str()).collect();
        let what = match &phrases[..] {
            [] => "changed the configuration".to_owned(),
            [first, second, _, _, ..] => {
                format!("{first}, {second} and made {} more changes", phrases.len() - 2)
            }
            few => list(few),
        };
        let text = format!("{} {what}", change.user.as_deref().unwrap_or("Hafen"));
        let undo = match parts[..] {
            [Part { effect: Effect::Move, names, .. }] if names.len() == 2 => {
                self.way_back(&names[0], self.host_at(&names[0], change.at_ms).unwrap_or_default(), &names[1])
            }
            [Part { effect: Effect::Token, .. }, ..] => None,
            _ => undo,
        };
        let undone = change.is_undone.then(|| "Undone later".to_owned());
        entries.push(ActivityEntry {
            detail: undone
                .or_else(|| change.undoes.as_ref().map(|version| format!("Undoes the change to {version}"))),
            user: change.user.clone(),
            is_minor: change.user.is_none()
                || !parts.is_empty() && parts.iter().all(|part| part.effect == Effect::Release),
            version: Some(change.version.clone()),
            undo,
            names: parts.iter().flat_map(|part| part.names.clone()).collect(),
            ..ActivityEntry::new(change.at_ms, ActivityKind::Change, Tone::Neutral, text)
        });
    }
}
