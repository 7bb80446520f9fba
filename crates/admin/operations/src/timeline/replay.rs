//! Replays the merged log, and follows the state of hosts and resources.
//!
//! The loss of a host opens a [`Case`]. Events do not say whether the host or only its daemon is gone, so a case becomes an
//! incident by its consequences: a fencing, the loss of quorum, or a resource that stops.

mod hosts;
mod resources;
mod storage;

use std::collections::{BTreeMap, BTreeSet};

use hafen_api::{EventKind, ResourceReport};

use super::case::Case;
use super::log::{MergedEvent, MergedLog};
use super::{Facts, Presence, Stretch};

/// The result of a replay.
#[derive(Debug, Default)]
pub(super) struct Replayed<'a> {
    /// Oldest first.
    pub(super) cases: Vec<Case<'a>>,
    /// For each event, whether a case tells of it, or it is only the view of a host that was cut off.
    pub(super) is_explained: Vec<bool>,
    pub(super) hosts: BTreeMap<String, Vec<Stretch>>,
    pub(super) resources: BTreeMap<String, Vec<Stretch>>,
    pub(super) known_since_ms: BTreeMap<String, u64>,
}

struct Replay<'a> {
    facts: &'a Facts,
    log: &'a MergedLog<'a>,
    reports: BTreeMap<&'a str, &'a ResourceReport>,
    /// The hosts that are not members, each with the time since when.
    away: BTreeMap<&'a str, u64>,
    /// The case of each host that is lost, off after a loss, or being fenced.
    case_of_host: BTreeMap<&'a str, usize>,
    /// The first event about each pool or disk that a host cannot read, by host and storage.
    lost_storage: BTreeMap<(&'a str, &'a str), &'a MergedEvent<'a>>,
    /// The losses that are being noticed.
    split: Option<hosts::Split<'a>>,
    /// The case during which the remaining hosts are a minority.
    minority: Option<usize>,
    coordinator: Option<&'a str>,
    /// The hosts on which each resource runs.
    places: BTreeMap<&'a str, BTreeSet<&'a str>>,
    /// The indexes of the case and the outage of each interrupted resource.
    open: BTreeMap<&'a str, (usize, usize)>,
    /// The resources that a change has stopped on purpose.
    disabled: BTreeSet<&'a str>,
    /// The time of the last change of the configuration. Later stops may be planned.
    changed_ms: u64,
    /// The time at which the cluster last started. No host has logged what failed before that.
    started_ms: Option<u64>,
    /// The last case of a host that was missing when the others came up, as after a power cut of all hosts.
    blackout: Option<usize>,
    done: Replayed<'a>,
}

pub(super) fn replay<'a>(log: &'a MergedLog<'a>, facts: &'a Facts) -> Replayed<'a> {
    let mut replay = Replay {
        facts,
        log,
        reports: facts.status.resources.iter().map(|report| (report.id.as_str(), report)).collect(),
        away: BTreeMap::new(),
        case_of_host: BTreeMap::new(),
        lost_storage: BTreeMap::new(),
        split: None,
        minority: None,
        coordinator: None,
        places: BTreeMap::new(),
        open: BTreeMap::new(),
        disabled: BTreeSet::new(),
        changed_ms: 0,
        started_ms: None,
        blackout: None,
        done: Replayed::default(),
    };
    replay.assume_hosts();
    replay.assume_places();
    for (index, one) in log.events.iter().enumerate() {
        let is_explained = replay.apply(index, one);
        replay.done.is_explained.push(is_explained);
    }
    replay.settle_hosts();
    replay.settle_outages();
    replay.done
}

/// Begins a stretch, unless the last one is the same.
fn enter(
    lanes: &mut BTreeMap<String, Vec<Stretch>>,
    name: &str,
    from_ms: u64,
    state: Presence,
    hosts: &[&str],
) {
    let lane = lanes.entry(name.to_owned()).or_default();
    let from_ms = lane.last().map_or(from_ms, |last| last.from_ms.max(from_ms));
    if lane.last().is_none_or(|last| last.state != state || last.hosts != hosts) {
        lane.push(Stretch { from_ms, state, hosts: hosts.iter().map(|&host| host.to_owned()).collect() });
    }
}

impl<'a> Replay<'a> {
    /// Applies an event. Returns whether it needs no entry of its own.
    fn apply(&mut self, index: usize, one: &'a MergedEvent<'a>) -> bool {
        match one.event.kind {
            EventKind::Result => self.operation_ended(one),
            EventKind::Change => {
                self.changed_ms = one.at_ms;
                self.configuration_changed(one);
                false
            }
            EventKind::Plan => true,
            EventKind::StorageHealth => {
                self.storage_changed(one);
                false
            }
            EventKind::Joined | EventKind::Left => {
                self.forget_storage_of(&one.event.subject);
                self.host_event(index, one)
            }
            _ => self.host_event(index, one),
        }
    }

    fn new_case(&mut self, began_ms: u64) -> usize {
        self.done.cases.push(Case { began_ms, ..Case::default() });
        self.done.cases.len() - 1
    }

    /// Whether the cluster has logged the event, and not only hosts that were cut off from it. Lost hosts that form a majority
    /// have become the cluster.
    fn is_seen_by_member(&self, one: &MergedEvent<'_>) -> bool {
        let is_lost = |host: &&str| self.away.contains_key(*host) && self.case_of_host.contains_key(*host);
        !one.witnesses.iter().all(is_lost) || 2 * one.witnesses.len() > self.facts.status.hosts.len()
    }
}
