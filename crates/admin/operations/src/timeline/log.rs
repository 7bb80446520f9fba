//! The event logs of hosts, and their merge into one.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use hafen_api::{Event, EventKind, EventResult, OperationName};

/// Limit of the events that are kept of one log, without routine.
const EVENTS_MAXIMUM: usize = 4096;
/// Equal events of two hosts are the same if their times differ by less. This allows for clocks that differ.
pub(super) const SAME_EVENT_MS: u64 = 10_000;
/// The exit statuses of a monitor that finds its resource running, and the one for a resource that does not run.
const RC_RUNNING: [i32; 2] = [0, 8];
const RC_NOT_RUNNING: i32 = 7;

/// A host's event log without routine events.
#[derive(Debug, Clone, Default)]
pub struct HostLog {
    events: VecDeque<Event>,
    /// The time from which it is complete.
    first_ms: Option<u64>,
    /// Whether older events were dropped.
    is_truncated: bool,
    /// The number and time of the last event, routine or not.
    last: Option<(u64, u64)>,
}

impl HostLog {
    #[must_use]
    pub fn of(events: Vec<Event>) -> Self {
        let first = events.first();
        let (first_ms, is_truncated) =
            (first.map(|one| one.wall_ms), first.is_some_and(|one| one.number > 1));
        let mut log = Self { first_ms, is_truncated, ..Self::default() };
        events.into_iter().for_each(|event| log.push(event));
        log
    }

    /// Adds the new events. `read` returns those after a number, or all.
    pub fn update<E>(&mut self, mut read: impl FnMut(Option<u64>) -> Result<Vec<Event>, E>) -> Result<(), E> {
        if let Some(last) = self.last {
            let mut new = read(Some(last.0.saturating_sub(1)))?.into_iter();
            // The daemon may have dropped events meanwhile, or lost its last ones in a power cut and used their numbers again.
            if new.next().is_some_and(|first| (first.number, first.wall_ms) == last) {
                new.for_each(|event| self.push(event));
                return Ok(());
            }
        }
        *self = Self::of(read(None)?);
        Ok(())
    }

    fn push(&mut self, event: Event) {
        self.last = Some((event.number, event.wall_ms));
        if event.kind == EventKind::Result && event.result.is_none() {
            // Release 0.1.0 logged results only as sentences, so nothing is known up to here.
            self.events.clear();
            (self.first_ms, self.is_truncated) = (Some(event.wall_ms), true);
        } else if !is_routine(&event) {
            self.events.push_back(event);
        }
        if self.events.len() > EVENTS_MAXIMUM {
            self.first_ms = self.events.pop_front().map(|dropped| dropped.wall_ms);
            self.is_truncated = true;
        }
    }

    pub(super) fn events(&self) -> impl DoubleEndedIterator<Item = &Event> {
        self.events.iter()
    }

    fn last_of(&self, is_wanted: impl Fn(&Event) -> bool) -> Option<&Event> {
        self.events.iter().rev().find(|event| is_wanted(event))
    }

    /// The number and time of the last event that is not routine.
    #[must_use]
    pub fn last_news(&self) -> Option<(u64, u64)> {
        self.events.back().map(|event| (event.number, event.wall_ms))
    }

    /// The time of the last failure or change of the members. The other logs may add to it.
    #[must_use]
    pub fn last_trouble_ms(&self) -> Option<u64> {
        let is_trouble = |event: &Event| {
            matches!(event.kind, EventKind::HostLost | EventKind::Joined | EventKind::FenceResult)
                || matches!(Outcome::of(event), Some(Outcome::Failed(_) | Outcome::Crashed))
        };
        self.last_of(is_trouble).map(|event| event.wall_ms)
    }

    /// The time at which the host last caught up with the others. Its log may lack events before that.
    #[must_use]
    pub fn last_gap_ms(&self) -> Option<u64> {
        self.last_of(|event| event.kind == EventKind::Copied).map(|event| event.wall_ms)
    }
}

/// The meaning of an operation's result.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Outcome {
    Done(OperationName),
    /// A monitor or probe has found the resource running.
    Running,
    /// A monitor has found that the resource no longer runs.
    Crashed,
    FailedProbe,
    /// A failure that a client has reported counts as a failed monitor.
    Failed(OperationName),
    Cancelled(OperationName),
}

impl Outcome {
    /// Returns `None` for other events, and for a check that finds a resource stopped as expected.
    pub(super) fn of(event: &Event) -> Option<Self> {
        let result = event.result.filter(|_| event.kind == EventKind::Result)?;
        let operation = event.operation.as_deref().map_or(OperationName::Monitor, OperationName::from);
        let is_probe = event.interval_ms.is_none() && event.operation.is_some();
        Some(match (result, operation) {
            (EventResult::Other, _) => return None,
            (EventResult::Cancelled, operation) => Self::Cancelled(operation),
            // A probe expects a stopped resource, so the log calls it failed if the resource runs.
            (_, OperationName::Monitor) if event.rc.is_some_and(|rc| RC_RUNNING.contains(&rc)) => {
                Self::Running
            }
            (EventResult::Ok, OperationName::Monitor) => return None,
            (_, OperationName::Monitor) if is_probe && event.rc == Some(RC_NOT_RUNNING) => return None,
            (_, OperationName::Monitor) if is_probe => Self::FailedProbe,
            (_, OperationName::Monitor) if event.rc == Some(RC_NOT_RUNNING) => Self::Crashed,
            (EventResult::Ok, operation) => Self::Done(operation),
            (EventResult::Failed, OperationName::ReportedFailure) => Self::Failed(OperationName::Monitor),
            (EventResult::Failed, operation) => Self::Failed(operation),
        })
    }
}

fn is_routine(event: &Event) -> bool {
    match event.kind {
        EventKind::Result => match Outcome::of(event) {
            Some(Outcome::Cancelled(operation)) => operation != OperationName::MigrateTo,
            Some(outcome) => outcome == Outcome::Done(OperationName::Notify),
            None => true,
        },
        EventKind::Load => !event.is_about_high_load(),
        EventKind::Execute
        | EventKind::PlanEnded
        | EventKind::Settled
        | EventKind::Copy
        | EventKind::Executor
        | EventKind::Attribute
        | EventKind::Hosts
        | EventKind::View
        | EventKind::ViewChangeDuringJoin
        | EventKind::ViewChangeDuringTerm
        | EventKind::ViewChangeDuringTransfer => true,
        _ => false,
    }
}

/// An event that one or more hosts have logged.
#[derive(Debug)]
pub(super) struct MergedEvent<'a> {
    /// The time in the log of the first host by name, so that it does not depend on the host that merges.
    pub(super) at_ms: u64,
    pub(super) event: &'a Event,
    pub(super) witnesses: Vec<&'a str>,
    /// For a start: the host whose fencing had stopped the resource.
    pub(super) fenced_host: Option<&'a str>,
}

#[derive(Debug)]
pub(super) struct MergedLog<'a> {
    /// Oldest first.
    pub(super) events: Vec<MergedEvent<'a>>,
    /// The time from which the logs together are complete.
    pub(super) since_ms: u64,
    /// Whether the cluster is older than that.
    pub(super) is_truncated: bool,
}

/// The fields in which the entries of different hosts for one event agree.
type Identity<'a> = (&'a str, &'a str, [Option<&'a str>; 4], Option<i32>, Option<u64>);

fn identity(event: &Event) -> Identity<'_> {
    let extra = match event.kind {
        // These are about the host that logs them.
        EventKind::Quorum
        | EventKind::BusLost
        | EventKind::Alone
        | EventKind::Copied
        | EventKind::Load
        | EventKind::Starts
        | EventKind::Store
        | EventKind::Leaving
        | EventKind::Diverged
        | EventKind::Conflict
        | EventKind::Plan => Some(event.host.as_str()),
        // Only their texts tell these apart.
        EventKind::Alarm | EventKind::Site | EventKind::Task | EventKind::Refused | EventKind::Other(_) => {
            Some(event.text.as_str())
        }
        _ => None,
    };
    let fields = [event.about_host.as_deref(), event.operation.as_deref(), event.version.as_deref(), extra];
    (event.kind.as_str(), event.subject.as_str(), fields, event.rc, event.transition)
}

/// Returns the time from which the logs are complete, and whether there were earlier events.
fn coverage(logs: &BTreeMap<&str, &HostLog>) -> Option<(u64, bool)> {
    let truncated = logs.values().filter(|log| log.is_truncated).filter_map(|log| log.first_ms).max();
    let Some(latest) = truncated else {
        return logs.values().filter_map(|log| log.first_ms).min().map(|first_ms| (first_ms, false));
    };
    // A log that reaches further back counts only since its host last missed events.
    let reaching = logs.values().filter(|log| log.last.is_some_and(|(_, at_ms)| at_ms >= latest));
    let unbroken = reaching.filter_map(|log| log.last_gap_ms().or(log.first_ms));
    Some((unbroken.fold(latest, u64::min), true))
}

/// Returns for each event the time of the next equal one.
fn repetitions(events: &[&Event]) -> Vec<Option<u64>> {
    let mut next = BTreeMap::new();
    let mut times: Vec<Option<u64>> =
        events.iter().rev().map(|event| next.insert(identity(event), event.wall_ms)).collect();
    times.reverse();
    times
}

pub(super) fn merge<'a>(logs: &BTreeMap<&'a str, &'a HostLog>, now_ms: u64) -> MergedLog<'a> {
    let (since_ms, is_truncated) = coverage(logs).unwrap_or((now_ms, false));
    let mut events: Vec<MergedEvent<'a>> = Vec::new();
    let mut known: BTreeMap<Identity<'a>, BTreeSet<(u64, usize)>> = BTreeMap::new();
    for (&host, &log) in logs {
        let mut fencings: BTreeMap<u64, &str> = BTreeMap::new();
        let own: Vec<&Event> = log.events().filter(|event| event.wall_ms >= since_ms).collect();
        for (&event, again_ms) in own.iter().zip(repetitions(&own)) {
            if event.kind == EventKind::FenceResult {
                fencings.insert(event.number, &event.subject);
            }
            let fenced_host = event.causes.iter().find_map(|cause| fencings.get(cause)).copied();
            let (at_ms, equal) = (event.wall_ms, known.entry(identity(event)).or_default());
            let near = equal
                .range((at_ms.saturating_sub(SAME_EVENT_MS), 0)..(at_ms.saturating_add(SAME_EVENT_MS), 0));
            // The other host may have missed this event, and logged only its repetition.
            let is_nearest = |other_ms: u64| {
                again_ms.is_none_or(|again_ms| at_ms.abs_diff(other_ms) <= again_ms.abs_diff(other_ms))
            };
            let unseen = near.filter(|(other_ms, index)| {
                is_nearest(*other_ms) && !events[*index].witnesses.contains(&host)
            });
            match unseen.min_by_key(|(other_ms, _)| other_ms.abs_diff(at_ms)).copied() {
                Some((_, index)) => {
                    let same = &mut events[index];
                    same.witnesses.push(host);
                    same.fenced_host = same.fenced_host.or(fenced_host);
                }
                None => {
                    equal.insert((at_ms, events.len()));
                    events.push(MergedEvent { at_ms, event, witnesses: vec![host], fenced_host });
                }
            }
        }
    }
    events.sort_by_key(|one| one.at_ms);
    MergedLog { events, since_ms, is_truncated }
}
