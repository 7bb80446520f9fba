//! The cluster's past: incidents, downtimes and activity, derived from the event logs of its hosts.
//!
//! [`Timeline::of`] is pure, and reads only the typed fields of events. It merges the logs, since a host that was lost has not
//! seen its own recovery, and then replays them in order.

mod activity;
mod case;
mod changes;
mod incident;
mod log;
mod replay;
#[cfg(test)]
mod tests;
mod words;

use std::collections::{BTreeMap, BTreeSet};

use hafen_api::{EventKind, FenceRecord, NodeState, StatusReport};
use serde::Serialize;
use utoipa::ToSchema;

pub use self::activity::{ActivityEntry, ActivityKind};
pub use self::changes::DescribedChange;
pub use self::incident::{Downtime, Incident, IncidentKind, IncidentStep, IncidentSummary, OutageState};
pub use self::log::HostLog;
pub use self::words::span;
use crate::{Cluster, Failure, ListEvents};

/// Limit of the incidents that are listed. The newest are kept.
const INCIDENTS_MAXIMUM: usize = 200;
/// Limit of the hosts whose logs are read besides the local one. All members of a partition log the same events.
const OTHER_LOGS_MAXIMUM: usize = 7;
/// The number of these hosts that are chosen by name, so that all consoles read the same logs.
const COMMON_LOGS: usize = 4;
/// Limit of the marks for one chart. The newest are kept.
const MARKS_MAXIMUM: usize = 200;

/// The colour of an entry.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
#[schema(as = EntryTone)]
pub enum Tone {
    Good,
    Warning,
    Bad,
    Busy,
    #[default]
    Neutral,
}

/// The state of a host or resource during a [`Stretch`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Presence {
    Running,
    /// Stopped or shut down on purpose.
    Stopped,
    /// Not running after a failure. For a host, fenced or confirmed off.
    Down,
    /// A lost host that is not known to be off, or a resource that may still run.
    Unknown,
}

/// A period in one state. It lasts until the next one begins.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
pub struct Stretch {
    pub from_ms: u64,
    pub state: Presence,
    /// The hosts on which the resource runs, or ran last.
    pub hosts: Vec<String>,
}

/// A plan of the scheduler, which its host may still keep.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
pub struct PlanReference {
    pub host: String,
    pub number: u64,
    pub at_ms: u64,
    pub cause: String,
}

/// The share of time for which a VM ran while it should.
#[derive(Debug, Clone, PartialEq, Serialize, ToSchema)]
pub struct Availability {
    /// The beginning of the period for which the logs show the VM's state.
    pub since_ms: u64,
    /// `null` if the VM was never meant to run in that period, or if its state is unknown now.
    #[schema(required)]
    pub percent: Option<f64>,
    #[schema(required)]
    pub last_failover: Option<LastFailover>,
}

/// The last restart of a VM after a failure.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
pub struct LastFailover {
    /// The ID of the incident.
    pub incident: String,
    pub at_ms: u64,
    #[schema(required)]
    pub down_ms: Option<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ChartMarkKind {
    Migration,
    Failover,
}

/// A migration or failover, for a chart of the load.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
pub struct ChartMark {
    pub at_ms: u64,
    pub kind: ChartMarkKind,
    pub text: String,
}

/// The facts that events lack.
#[derive(Debug, Clone, Default)]
pub struct Facts {
    pub now_ms: u64,
    pub status: StatusReport,
    pub fencings: Vec<FenceRecord>,
    /// The last changes of the configuration, newest first.
    pub changes: Vec<DescribedChange>,
    /// The resources that are stopped on purpose.
    disabled: BTreeSet<String>,
    /// The configuration that `changes` and `disabled` belong to.
    configuration: String,
}

impl Facts {
    /// Reads the facts again. Only new changes are described, since each takes a copy of the configuration.
    pub fn update(&mut self, cluster: &mut Cluster, now_ms: u64) -> Result<(), Failure> {
        self.now_ms = now_ms;
        self.status = cluster.running()?.status()?;
        self.fencings = cluster.running()?.fence_history(None)?;
        // The last number of a version also counts changes of the status.
        let epochs = self.status.version.rsplit_once('.').map_or("", |(epochs, _)| epochs);
        let configuration = format!("{epochs} {}", self.status.digest);
        // Without the records, entries only lack the words for their changes.
        if configuration != self.configuration
            && let Ok((records, present)) = cluster.records()
        {
            self.disabled = changes::disabled(&present);
            self.changes = changes::describe(&records, present, &self.changes);
            self.configuration = configuration;
        }
        Ok(())
    }

    /// Chooses the hosts whose logs complete the local one: the first by name, the coordinator with its plans, and the hosts that
    /// were lost last, which alone know what they did meanwhile.
    #[must_use]
    pub fn hosts_to_read(&self, own: &HostLog) -> Vec<String> {
        let hosts =
            self.status.hosts.iter().filter(|host| host.is_member() || host.state == NodeState::Joining);
        let present: BTreeSet<&str> = hosts.map(|host| host.name.as_str()).collect();
        let lost = own.events().rev().filter(|event| event.kind == EventKind::HostLost);
        let wanted = present.iter().copied().take(COMMON_LOGS).chain(self.status.coordinator.as_deref());
        let mut chosen: Vec<String> = Vec::new();
        for host in wanted.chain(lost.map(|event| event.subject.as_str())).chain(present.iter().copied()) {
            let is_new =
                present.contains(host) && host != self.status.host && !chosen.iter().any(|one| one == host);
            if is_new && chosen.len() < OTHER_LOGS_MAXIMUM {
                chosen.push(host.to_owned());
            }
        }
        chosen
    }
}

impl Cluster {
    /// Reads the event logs of these hosts. A host that does not answer, or has the previous release, is left out.
    pub fn read_logs(&mut self, hosts: &[String]) -> Result<BTreeMap<String, HostLog>, Failure> {
        let replies = hosts.iter().zip(self.read_all(hosts, &ListEvents {})?);
        Ok(replies.filter_map(|(host, events)| Some((host.clone(), HostLog::of(events.ok()?)))).collect())
    }
}

/// The past, as far as the logs reach.
#[derive(Debug, Clone, Default)]
pub struct Timeline {
    pub since_ms: u64,
    pub now_ms: u64,
    /// Newest first.
    pub incidents: Vec<Incident>,
    /// The stretches of each host that has left or was lost, and of each resource, oldest first.
    pub hosts: BTreeMap<String, Vec<Stretch>>,
    pub resources: BTreeMap<String, Vec<Stretch>>,
    /// Oldest first.
    pub plans: Vec<PlanReference>,
    /// For each resource, the end of the last period in which it was down for an unknown time.
    known_since_ms: BTreeMap<String, u64>,
    /// The outages of each resource, oldest first, each with the ID of its incident.
    outages: BTreeMap<String, Vec<(String, Downtime)>>,
    /// The events in words, oldest first.
    entries: Vec<ActivityEntry>,
}

impl Timeline {
    /// Derives the past from the logs of any number of hosts, which are keyed by their names.
    #[must_use]
    pub fn of(logs: &BTreeMap<&str, &HostLog>, facts: &Facts) -> Self {
        let merged = log::merge(logs, facts.now_ms);
        let replayed = replay::replay(&merged, facts);
        let plans = merged.events.iter().filter(|one| one.event.kind == EventKind::Plan).filter_map(|one| {
            let (host, cause) = (one.event.host.clone(), one.event.cause.clone());
            Some(PlanReference { host, number: one.event.transition_number()?, at_ms: one.at_ms, cause })
        });
        let mut timeline = Self {
            since_ms: merged.since_ms,
            now_ms: facts.now_ms,
            plans: plans.collect(),
            entries: activity::of_events(&merged.events, &replayed.is_explained),
            hosts: replayed.hosts,
            resources: replayed.resources,
            known_since_ms: replayed.known_since_ms,
            ..Self::default()
        };
        for case in &replayed.cases {
            if !case.is_incident {
                timeline.entries.push(activity::of_interruption(case));
                continue;
            }
            let incident = Incident::of(case, &timeline.plans, facts);
            timeline.entries.extend(activity::of_incident(&incident));
            for downtime in incident.downtimes() {
                let outages = timeline.outages.entry(downtime.name.clone()).or_default();
                outages.push((incident.summary.id.clone(), downtime.clone()));
            }
            timeline.incidents.push(incident);
        }
        timeline.entries.sort_by_key(|entry| entry.at_ms);
        timeline.incidents.reverse();
        timeline.incidents.truncate(INCIDENTS_MAXIMUM);
        timeline
    }

    /// Finds an incident by an ID from any host. Another host may have read other logs, and so have dated or named it differently.
    #[must_use]
    pub fn incident(&self, id: &str) -> Option<&Incident> {
        if let Some(same) = self.incidents.iter().find(|one| one.summary.id == id) {
            return Some(same);
        }
        let (subject, seconds) = id.rsplit_once('-')?;
        let at_ms = seconds.parse::<u64>().ok()?.checked_mul(1000)?;
        let near = self.incidents.iter().filter(|one| one.answers_to(subject, at_ms));
        near.min_by_key(|one| one.summary.began_ms.abs_diff(at_ms))
    }

    /// Returns the host on which a resource ran at a time.
    fn host_at(&self, resource: &str, at_ms: u64) -> Option<&str> {
        let stretch = self.resources.get(resource)?.iter().rfind(|one| one.from_ms <= at_ms)?;
        stretch.hosts.first().filter(|_| stretch.state == Presence::Running).map(String::as_str)
    }

    /// Returns a VM's availability. Time in which it was stopped on purpose does not count.
    #[must_use]
    pub fn availability(&self, vm: &str) -> Availability {
        let stretches = self.resources.get(vm).map_or(&[][..], Vec::as_slice);
        let outages = self.outages.get(vm).map_or(&[][..], Vec::as_slice);
        let first_ms = stretches.first().map_or(self.since_ms, |first| first.from_ms);
        let since_ms = first_ms.max(self.known_since_ms.get(vm).copied().unwrap_or(0));
        let ends = stretches.iter().skip(1).map(|next| next.from_ms).chain([self.now_ms]);
        let wanted = stretches.iter().zip(ends).filter(|(one, _)| one.state != Presence::Stopped);
        let wanted_ms: u64 = wanted.map(|(one, end)| end.saturating_sub(one.from_ms.max(since_ms))).sum();
        let counted = outages.iter().filter(|(_, one)| one.noticed_ms >= since_ms);
        let down_ms: u64 = counted.filter_map(|(_, one)| one.down_ms).sum();
        let is_known = wanted_ms > 0 && stretches.last().is_some_and(|last| last.state != Presence::Unknown);
        let last = outages.iter().rfind(|(_, one)| one.state == OutageState::Restarted);
        Availability {
            since_ms,
            percent: is_known.then(|| 100.0 * wanted_ms.saturating_sub(down_ms) as f64 / wanted_ms as f64),
            last_failover: last.map(|(incident, one)| LastFailover {
                incident: incident.clone(),
                at_ms: one.noticed_ms,
                down_ms: one.down_ms,
            }),
        }
    }

    /// Returns the migrations and failovers of a VM or host, or else of the cluster, oldest first.
    #[must_use]
    pub fn marks(&self, about: Option<&str>, from_ms: u64) -> Vec<ChartMark> {
        let is_wanted = |names: &[String]| about.is_none_or(|name| names.iter().any(|one| one == name));
        let moves = self.entries.iter().filter(|entry| entry.is_migration() && is_wanted(&entry.names));
        let mut marks: Vec<ChartMark> = moves
            .map(|entry| ChartMark {
                at_ms: entry.at_ms,
                kind: ChartMarkKind::Migration,
                text: entry.text.clone(),
            })
            .collect();
        for incident in &self.incidents {
            let restarted = incident.downtimes().filter(|one| one.state == OutageState::Restarted);
            let names: Vec<String> = restarted
                .flat_map(|one| [Some(&one.name), one.from.as_ref(), one.to.as_ref()])
                .flatten()
                .cloned()
                .collect();
            if !names.is_empty() && is_wanted(&names) {
                let text = format!("{}. {}", incident.summary.title, incident.summary.impact);
                marks.push(ChartMark {
                    at_ms: incident.summary.began_ms,
                    kind: ChartMarkKind::Failover,
                    text,
                });
            }
        }
        marks.retain(|mark| mark.at_ms >= from_ms);
        marks.sort_by_key(|mark| mark.at_ms);
        marks.split_off(marks.len().saturating_sub(MARKS_MAXIMUM))
    }
}
