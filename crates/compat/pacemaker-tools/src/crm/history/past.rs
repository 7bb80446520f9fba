//! Reads the history from the daemons: their events, their transitions and the saved transition inputs.

use std::collections::BTreeMap;
use std::path::PathBuf;

use hafen_api::{Event, EventKind};
use hafen_cib::Cib;
use hafen_scheduler::{ResourceStatus, resource_statuses};

use crate::crm_node::own_host;
use crate::output::{self, CrmExit, Failed};

/// Largest time difference at which identical events from several hosts count as one.
const SAME_EVENT_MS: u64 = 5000;
/// Tolerance between a saved input's time and its `plan` event, which may be logged in the next second.
const SAME_PLAN_SECONDS: u64 = 1;

/// A host whose daemon supplied its event log.
pub(super) struct LogSource {
    pub(super) host: String,
    socket: PathBuf,
}

/// An event, and the hosts that logged it.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Entry {
    pub(super) event: Event,
    pub(super) hosts: Vec<String>,
}

/// A transition that a host planned.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Transition {
    /// The host that planned it.
    pub(super) host: String,
    pub(super) number: u64,
    /// Its `plan` event.
    pub(super) plan: Event,
    /// The event that ended it. `None` while it runs, or if its host stopped first.
    pub(super) end: Option<Event>,
    /// Number of operations that did not end as expected.
    pub(super) failures: usize,
    /// Whether this is the host's latest transition with this number. Numbering restarts with the daemon.
    pub(super) is_newest: bool,
}

/// The recorded history, oldest first.
pub(super) struct RecordedHistory {
    pub(super) sources: Vec<LogSource>,
    /// Cluster hosts that supplied no log.
    pub(super) silent: Vec<String>,
    pub(super) entries: Vec<Entry>,
    pub(super) transitions: Vec<Transition>,
    /// For each configured resource, the IDs of the resource itself, its members and its instances.
    parts: BTreeMap<String, Vec<String>>,
}

impl RecordedHistory {
    /// Fetches the history from the daemons.
    pub(super) fn read() -> Result<Self, Failed> {
        let failed = |error: &hafen_client::ClientError| output::failed_request("the daemon", error);
        let clients = output::connect_all().map_err(|error| failed(&error))?;
        let (mut sources, mut logs, mut silent) = (Vec::new(), Vec::new(), Vec::new());
        let mut parts = BTreeMap::new();
        for mut client in clients {
            let host = own_host(&mut client)?.name;
            if silent.is_empty() {
                let status = client.status().map_err(|error| failed(&error))?;
                silent = status.hosts.into_iter().map(|host| host.name).collect();
                let xml = client.cib(false).map_err(|error| failed(&error))?;
                parts = Cib::parse(&xml)
                    .map(|cib| parts_of(&resource_statuses(&cib, output::now())))
                    .unwrap_or_default();
            }
            let socket = client.path().to_owned();
            let events = client.events(None, false).map_err(|error| failed(&error))?;
            logs.push(events.collect::<Result<Vec<Event>, _>>().map_err(|error| failed(&error))?);
            sources.push(LogSource { host, socket });
        }
        silent.retain(|host| !sources.iter().any(|log_source| log_source.host == *host));
        let mut transitions: Vec<Transition> = logs.iter().flat_map(|log| transitions_of(log)).collect();
        transitions.sort_by_key(|transition| transition.plan.wall_ms);
        Ok(Self { sources, silent, entries: merged(logs), transitions, parts })
    }

    /// Fetches a transition's saved input from the host that planned it.
    pub(super) fn input(&self, transition: &Transition) -> Result<String, Failed> {
        let gone = || {
            let text = format!(
                "the input of transition {} of {} is not kept any more: a daemon keeps its last hundred, and counts from its \
                 start",
                transition.number, transition.host
            );
            Failed::new(CrmExit::NoSuchObject, text)
        };
        let log_source = self.sources.iter().find(|log_source| log_source.host == transition.host);
        let Some(log_source) = log_source.filter(|_| transition.is_newest) else { return Err(gone()) };
        let mut client = output::connect_at(&log_source.socket)
            .map_err(|error| output::failed_request("the daemon", &error))?;
        let xml = client.transition_input(transition.number).map_err(|_| gone())?;
        let planned = transition.plan.wall_ms / 1000;
        let is_its_own = time_of(&xml).is_some_and(|time| time.abs_diff(planned) <= SAME_PLAN_SECONDS);
        if is_its_own { Ok(xml) } else { Err(gone()) }
    }

    /// Returns the IDs under which events may refer to a resource.
    pub(super) fn parts_of(&self, resource: &str) -> Vec<String> {
        self.parts.get(resource).cloned().unwrap_or_else(|| vec![resource.to_owned()])
    }
}

/// Returns the time at which a saved input was planned, in seconds since 1970.
pub(super) fn time_of(xml: &str) -> Option<u64> {
    Cib::parse(xml).ok()?.root().attribute("execution-date")?.trim().parse().ok()
}

fn parts_of(all: &[ResourceStatus]) -> BTreeMap<String, Vec<String>> {
    let mut parts: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for one in all {
        let mut at = Some(one);
        while let Some(outer) = at {
            let known = parts.entry(outer.name.clone()).or_default();
            for id in [&one.name, &one.id] {
                if !known.contains(id) {
                    known.push(id.clone());
                }
            }
            at = outer.parent.and_then(|parent| all.get(parent));
        }
    }
    parts
}

/// Extracts the transitions from one host's log, in log order.
fn transitions_of(log: &[Event]) -> Vec<Transition> {
    let mut found: Vec<Transition> = Vec::new();
    let mut is_open = false;
    for event in log {
        match (&event.kind, event.transition_number()) {
            (EventKind::Plan, Some(number)) => {
                found.iter_mut().filter(|one| one.number == number).for_each(|one| one.is_newest = false);
                let (host, plan) = (event.host.clone(), event.clone());
                found.push(Transition { host, number, plan, end: None, failures: 0, is_newest: true });
                is_open = true;
            }
            (EventKind::PlanEnded | EventKind::PlanRefused, Some(number)) => {
                if let Some(last) = found.last_mut().filter(|last| is_open && last.number == number) {
                    last.end = Some(event.clone());
                }
                is_open = false;
            }
            _ if is_open && event.is_failed_operation() => {
                if let Some(last) = found.last_mut() {
                    last.failures += 1;
                }
            }
            _ => {}
        }
    }
    found
}

/// Merges the logs in time order. An event that several hosts logged appears once.
fn merged(logs: Vec<Vec<Event>>) -> Vec<Entry> {
    let mut events: Vec<Event> = logs.into_iter().flatten().collect();
    events.sort_by_key(|event| (event.wall_ms, event.number));
    let mut entries: Vec<Entry> = Vec::new();
    for event in events {
        let is_same = |entry: &&mut Entry| {
            let known = &entry.event;
            known.kind == event.kind
                && known.subject == event.subject
                && known.text == event.text
                && known.cause == event.cause
                && !entry.hosts.contains(&event.host)
        };
        let recent =
            entries.iter_mut().rev().take_while(|entry| entry.event.wall_ms + SAME_EVENT_MS >= event.wall_ms);
        match recent.into_iter().find(is_same) {
            Some(entry) => entry.hosts.push(event.host),
            None => entries.push(Entry { hosts: vec![event.host.clone()], event }),
        }
    }
    entries
}

#[cfg(test)]
mod tests {
    use super::*;

    fn event(host: &str, number: u64, wall_ms: u64, kind: &str, text: &str) -> Event {
        let word = |text: &str| text.to_owned();
        let (host, kind, text) = (word(host), kind.into(), word(text));
        Event { number, wall_ms, host, kind, text, ..Event::default() }
    }

    #[test]
    fn transitions_are_found_with_their_ends_and_failures() {
        let log = [
            event("h", 1, 10, "plan", "transition 1 has 3 steps"),
            event("h", 2, 20, "result", "start a on h ended: status 1 (broken)"),
            event("h", 3, 21, "result", "start b on h ended: as expected"),
            event("h", 4, 30, "plan-ended", "transition 1 is complete"),
            event("h", 5, 31, "result", "monitor a on h ended: timed out"),
            event("h", 6, 40, "plan", "transition 2 has 1 steps"),
            // The daemon was restarted.
            event("h", 7, 50, "plan", "transition 1 has 2 steps"),
        ];
        let found = transitions_of(&log);
        let actual: Vec<_> =
            found.iter().map(|one| (one.number, one.failures, one.end.is_some(), one.is_newest)).collect();
        assert_eq!(actual, [(1, 1, true, false), (2, 0, false, true), (1, 0, false, true)]);
    }

    #[test]
    fn an_event_that_several_hosts_logged_is_listed_once() {
        let ours = vec![event("a", 7, 100, "view", "a b"), event("a", 8, 9000, "view", "a b")];
        let theirs = vec![event("b", 3, 90, "view", "a b"), event("b", 4, 95, "joined", "b has joined")];
        let entries = merged(vec![ours, theirs]);
        let actual: Vec<_> = entries.iter().map(|one| (one.event.wall_ms, one.hosts.join("+"))).collect();
        assert_eq!(actual, [(90, "b+a".to_owned()), (95, "b".to_owned()), (9000, "a".to_owned())]);
    }
}
