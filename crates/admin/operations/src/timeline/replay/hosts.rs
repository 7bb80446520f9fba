//! Replays the losses, fencings and returns of hosts, and derives whether the others kept quorum.

use std::collections::{BTreeMap, BTreeSet};

use hafen_api::{EventKind, FenceOutcome, NodeState};

use super::{Replay, enter};
use crate::timeline::Presence;
use crate::timeline::case::{Case, Minority, StepKind};
use crate::timeline::log::{MergedEvent, SAME_EVENT_MS};

/// Hosts that are lost within this time belong to one incident.
const TOGETHER_MS: u64 = 10_000;
/// An event of a lost host shows that it is back only after this time. An earlier one may be dated by a clock that is ahead.
const SIGN_OF_LIFE_MS: u64 = 2_000;
/// Attempts to fence a member belong to one incident if they follow each other within this time.
const SAME_FENCING_MS: u64 = 10 * 60_000;

/// A fencing within this time after the cluster's start is that of a host which has not appeared.
const STARTUP_MS: u64 = 30_000;
/// The action of the lease and of the watchdog in the record of a fencing.
const WAIT_ACTION: &str = "wait";

/// A change of the members. If the network has split, each side logs the loss of the other.
pub(super) struct Split<'a> {
    /// The index of the first event after it.
    end: usize,
    /// The hosts that the largest side has lost.
    lost: BTreeSet<&'a str>,
    /// The hosts that have logged a loss, and so were running.
    running: BTreeSet<&'a str>,
    case: Option<usize>,
}

impl<'a> Replay<'a> {
    /// Finds the hosts that were away when the logs begin.
    pub(super) fn assume_hosts(&mut self) {
        let (log, facts) = (self.log, self.facts);
        for host in &facts.status.hosts {
            let is_about = |one: &&MergedEvent<'_>| {
                one.event.about_host.as_ref() == Some(&host.name)
                    && matches!(
                        one.event.kind,
                        EventKind::Joined | EventKind::HostLost | EventKind::Left | EventKind::Result
                    )
            };
            let was_away = match log.events.iter().find(is_about) {
                Some(first) => first.event.kind == EventKind::Joined,
                None => host.state == NodeState::Offline,
            };
            if was_away {
                self.away.insert(&host.name, log.since_ms);
            }
        }
    }

    pub(super) fn host_event(&mut self, index: usize, one: &'a MergedEvent<'a>) -> bool {
        let (host, at_ms) = (one.event.subject.as_str(), one.at_ms);
        let is_seen = self.is_seen_by_member(one);
        match one.event.kind {
            EventKind::HostLost => self.loss_logged(index, one),
            EventKind::Joined | EventKind::Coordinator | EventKind::Copied => return self.members_met(one),
            EventKind::Started => {
                self.started_ms = Some(at_ms);
                one.witnesses.iter().for_each(|witness| self.comes_back(witness, at_ms));
                return false;
            }
            EventKind::Left if is_seen => {
                if self.recent_case(host, at_ms).is_none() {
                    self.case_of_host.remove(host);
                }
                self.away.insert(host, at_ms);
                self.enter_host(host, at_ms, Presence::Stopped);
                return false;
            }
            // The event does not say whether there is quorum. It shows that hosts have left, and not only their daemons.
            EventKind::Quorum if is_seen => {
                if let Some(minority) = self.minority_now() {
                    minority.lacks_quorum |=
                        minority.is_below_half && at_ms <= minority.since_ms + SAME_EVENT_MS;
                }
            }
            EventKind::FenceStart | EventKind::FenceFailed | EventKind::FenceResult => {
                if one.event.operation.as_deref() == Some("on") {
                    return false;
                }
                if is_seen {
                    self.fencing_event(index, one);
                }
            }
            EventKind::DaemonTimeout if is_seen => return self.note(StepKind::DaemonAway, one),
            EventKind::FenceHeld if is_seen => return self.note(StepKind::FenceHeld, one),
            EventKind::FenceHuman if is_seen => return self.note(StepKind::AwaitsReset, one),
            // A booting host's daemon may start before its Corosync.
            EventKind::BusLost => return self.away.contains_key(one.event.host.as_str()),
            EventKind::WatchdogReset => {
                let Some(case) = self.recent_case(host, at_ms) else { return false };
                self.done.cases[case].date_back_to_loss(host);
                return self.note(StepKind::WatchdogReset, one);
            }
            EventKind::FenceOn => return self.note(StepKind::PowerOnFailed, one),
            EventKind::Quorum | EventKind::DaemonTimeout | EventKind::FenceHeld | EventKind::FenceHuman => {}
            _ => return false,
        }
        true
    }

    /// Adds a step to the case of the event's host. Returns whether it has one.
    fn note(&mut self, kind: StepKind, one: &'a MergedEvent<'a>) -> bool {
        let host = one.event.subject.as_str();
        let Some(&index) = self.case_of_host.get(host) else { return false };
        let case = &mut self.done.cases[index];
        case.is_incident = true;
        let has_output =
            matches!(kind, StepKind::FenceHeld | StepKind::PowerOnFailed | StepKind::WatchdogReset);
        case.step(kind, one.at_ms, host).output(has_output.then_some(one.event.text.as_str()));
        if kind == StepKind::DaemonAway {
            case.host(host).is_alive = true;
            case.outages
                .iter_mut()
                .filter(|outage| outage.from == host)
                .for_each(|outage| outage.down_since_ms = None);
        }
        true
    }

    fn enter_host(&mut self, host: &str, at_ms: u64, state: Presence) {
        if state != Presence::Running && !self.done.hosts.contains_key(host) {
            enter(&mut self.done.hosts, host, self.log.since_ms, Presence::Running, &[]);
        }
        enter(&mut self.done.hosts, host, at_ms, state, &[]);
    }

    /// Chooses the side whose view counts: the largest, and of equal ones the one that was not fenced.
    fn split_at(&self, index: usize) -> Split<'a> {
        let events = &self.log.events[index..];
        let until_ms = events.first().map_or(0, |first| first.at_ms + TOGETHER_MS);
        let count = events
            .iter()
            .take_while(|one| one.at_ms <= until_ms && one.event.kind != EventKind::Joined)
            .count();
        let mut lost_by: BTreeMap<&'a str, BTreeSet<&'a str>> = BTreeMap::new();
        for one in events[..count].iter().filter(|one| one.event.kind == EventKind::HostLost) {
            for &witness in one.witnesses.iter().filter(|host| !self.away.contains_key(**host)) {
                lost_by.entry(witness).or_default().insert(&one.event.subject);
            }
        }
        // A host that did not notice its own separation has failed, and its view is outdated.
        let has_failed = |host: &str, lost: &BTreeSet<&str>| {
            lost_by.iter().any(|(other, theirs)| theirs.contains(host) && !lost.contains(*other))
        };
        let mut later = events.iter().take_while(|one| one.event.kind != EventKind::Joined);
        let fenced =
            later.find(|one| one.event.kind == EventKind::FenceResult).map(|one| one.event.subject.as_str());
        let main = lost_by
            .iter()
            .min_by_key(|&(&host, lost)| (has_failed(host, lost), lost.len(), fenced == Some(host)));
        let lost = main.map(|(_, lost)| lost.clone()).unwrap_or_default();
        let running = lost_by
            .iter()
            .filter(|&(&host, theirs)| !has_failed(host, theirs))
            .map(|(&host, _)| host)
            .collect();
        Split { end: index + count, lost, running, case: None }
    }

    fn loss_logged(&mut self, index: usize, one: &'a MergedEvent<'a>) {
        let (host, at_ms) = (one.event.subject.as_str(), one.at_ms);
        let was_member = !self.away.contains_key(host);
        if !self.is_seen_by_member(one) || !was_member && self.case_of_host.contains_key(host) {
            return;
        }
        let mut split =
            self.split.take().filter(|split| index < split.end).unwrap_or_else(|| self.split_at(index));
        if one
            .witnesses
            .iter()
            .any(|witness| !split.lost.contains(witness) && !self.away.contains_key(*witness))
        {
            let known = self.recent_case(host, at_ms).or(split.case);
            let case = known.unwrap_or_else(|| self.new_case(at_ms));
            split.case = Some(case);
            self.done.cases[case].step(StepKind::Lost, at_ms, host);
            if split.running.contains(host) {
                self.done.cases[case].step(StepKind::Isolated, at_ms, host);
                self.done.cases[case].host(host).is_alive = true;
            }
            self.lose(case, host, at_ms);
            if was_member {
                self.count_members(case, at_ms);
            }
        }
        self.split = Some(split);
    }

    fn recent_case(&self, host: &str, at_ms: u64) -> Option<usize> {
        let is_current = |index: &usize| {
            self.away.contains_key(host) || at_ms <= self.done.cases[*index].last_ms() + SAME_FENCING_MS
        };
        self.case_of_host.get(host).copied().filter(is_current)
    }

    fn lose(&mut self, case: usize, host: &'a str, at_ms: u64) {
        self.away.insert(host, at_ms);
        self.case_of_host.insert(host, case);
        self.done.cases[case].host(host).settled_ms = None;
        self.enter_host(host, at_ms, Presence::Unknown);
        self.lose_resources(case, host, at_ms);
    }

    /// Returns the number of members, and that of all hosts.
    fn members(&self) -> (usize, usize) {
        let all = &self.facts.status.hosts;
        (all.iter().filter(|host| !self.away.contains_key(host.name.as_str())).count(), all.len())
    }

    fn count_members(&mut self, case: usize, at_ms: u64) {
        let (members, all) = self.members();
        if 2 * members > all {
            return;
        }
        let case = *self.minority.get_or_insert(case);
        let new = Minority { since_ms: at_ms, is_below_half: false, lacks_quorum: false, until_ms: None };
        self.done.cases[case].minority.get_or_insert(new).is_below_half = 2 * members < all;
    }

    pub(super) fn minority_now(&mut self) -> Option<&mut Minority> {
        self.done.cases[self.minority?].minority.as_mut()
    }

    /// Ends the period of a minority, which is over or has turned out to have quorum.
    pub(super) fn end_minority(&mut self, at_ms: u64) {
        if let Some(minority) = self.minority_now() {
            minority.until_ms = Some(at_ms);
        }
        self.minority = None;
    }

    fn fencing_event(&mut self, index: usize, one: &'a MergedEvent<'a>) {
        let (event, host, at_ms) = (one.event, one.event.subject.as_str(), one.at_ms);
        let log = self.log;
        let is_late = |next: &MergedEvent<'_>| {
            next.event.kind == EventKind::FenceResultAfterRejoin && next.event.subject == host
        };
        if event.kind == EventKind::FenceResult && log.events[index..].iter().take(3).any(is_late) {
            let case = self.done.cases.iter_mut().rfind(|case| case.hosts.iter().any(|one| one.name == host));
            if let Some(case) = case {
                case.step(StepKind::Fenced, at_ms, host);
            }
            return;
        }
        let case = self.recent_case(host, at_ms).unwrap_or_else(|| self.case_of_fencing(index, host, at_ms));
        self.done.cases[case].is_incident = true;
        // A device's result has its duration. A confirmation has none.
        let kind = match (&event.kind, event.took_ms) {
            (EventKind::FenceStart, _) => StepKind::FenceBegan,
            (EventKind::FenceFailed, _) => StepKind::FenceFailed,
            (_, Some(_)) => StepKind::Fenced,
            (_, None) => StepKind::Confirmed,
        };
        let output = if kind == StepKind::FenceBegan { None } else { event.reason.as_deref() };
        self.done.cases[case].step(kind, at_ms, host).output(output);
        // Hosts without quorum do not fence. So these have had it all the time, unless they have stopped resources.
        let is_attempt =
            kind == StepKind::FenceBegan || kind == StepKind::FenceFailed && event.operation.is_none();
        if let Some(own) = self.minority.filter(|_| is_attempt) {
            let has_stopped = self.done.cases[own].find(StepKind::Stopped).is_some();
            self.minority_now().into_iter().for_each(|minority| minority.lacks_quorum &= has_stopped);
            self.end_minority(at_ms);
        }
        if event.kind == EventKind::FenceResult {
            if !self.away.contains_key(host) {
                self.lose(case, host, at_ms);
            }
            self.done.cases[case].host(host).settled_ms.get_or_insert(at_ms);
            self.enter_host(host, at_ms, Presence::Down);
            self.resources_are_off(host, at_ms);
            if kind == StepKind::Confirmed || self.was_waited_out(host, at_ms) {
                self.done.cases[case].date_back_to_loss(host);
            }
            self.date_back_to_lost_storage(case, host);
        }
    }

    /// Whether the lease or the watchdog has ended a fencing. Their proof comes some time after the host went off.
    fn was_waited_out(&self, host: &str, at_ms: u64) -> bool {
        self.facts.fencings.iter().any(|record| {
            record.target == host
                && record.ended_ms.is_some_and(|ended_ms| ended_ms.abs_diff(at_ms) <= SAME_EVENT_MS)
                && record.tried.iter().any(|one| one.succeeded && one.action == WAIT_ACTION)
        })
    }

    /// Opens the case of a fencing that follows no logged loss.
    fn case_of_fencing(&mut self, index: usize, host: &'a str, at_ms: u64) -> usize {
        let case = self.new_case(at_ms);
        self.case_of_host.insert(host, case);
        self.done.cases[case].host(host);
        self.add_lost_storage(case, host);
        let is_first = self.log.events[..index].iter().all(|one| one.event.kind == EventKind::Plan);
        if self.log.is_truncated && is_first {
            self.done.cases[case].is_truncated = true;
            self.lose(case, host, at_ms);
        }
        // A starting cluster fences the hosts that it has not seen. An administrator's fencing belongs to no plan.
        let event = self.log.events[index].event;
        let is_at_start = event.transition.is_some()
            && self.started_ms.is_some_and(|started_ms| at_ms <= started_ms + STARTUP_MS);
        // Only a host that is gone can be confirmed off, so the logs lack its loss.
        let is_confirmed = event.kind == EventKind::FenceResult && event.took_ms.is_none();
        if is_at_start || is_confirmed && !self.away.contains_key(host) {
            self.done.cases[case].is_truncated = true;
            self.blackout = Some(case);
        }
        case
    }

    /// Applies an event that shows which hosts are together. Returns whether it needs no entry of its own.
    fn members_met(&mut self, one: &'a MergedEvent<'a>) -> bool {
        let (host, at_ms) = (one.event.subject.as_str(), one.at_ms);
        let is_joining = one.event.kind == EventKind::Joined;
        let is_in_case = self.case_of_host.contains_key(host) && self.away.contains_key(host);
        // Without another log, a host's own entry is the only record of its return.
        if !(self.is_seen_by_member(one) || is_joining && one.witnesses == [host]) {
            return !is_joining;
        }
        if one.event.kind == EventKind::Coordinator && !host.is_empty() {
            let before = self
                .coordinator
                .replace(host)
                .filter(|before| *before != host && self.away.contains_key(*before));
            if let Some(&case) = before.and_then(|before| self.case_of_host.get(before)) {
                self.done.cases[case].step(StepKind::Coordinator, at_ms, host);
            }
        }
        let was_away = self.away.contains_key(host);
        for &member in one.witnesses.iter().chain([&host]) {
            match one.event.kind {
                EventKind::Coordinator => self.shows_life(member, at_ms),
                _ => self.comes_back(member, at_ms),
            }
        }
        // The election or the copy just before may have shown the return already.
        let has_step = |case: &Case<'_>| {
            case.steps.iter().any(|step| {
                step.kind == StepKind::Returned && step.hosts == [host] && at_ms <= step.at_ms + SAME_EVENT_MS
            })
        };
        !is_joining || is_in_case || !was_away && self.done.cases.iter().any(has_step)
    }

    /// Notes an event that only a member can cause.
    pub(super) fn shows_life(&mut self, host: &'a str, at_ms: u64) {
        let is_proof =
            |since_ms: &u64| !self.case_of_host.contains_key(host) || at_ms > since_ms + SIGN_OF_LIFE_MS;
        if self.away.get(host).is_some_and(is_proof) {
            self.comes_back(host, at_ms);
        }
    }

    fn comes_back(&mut self, host: &'a str, at_ms: u64) {
        if self.away.remove(host).is_none() {
            return;
        }
        if self.done.hosts.contains_key(host) {
            self.enter_host(host, at_ms, Presence::Running);
        }
        if let Some(case) = self.case_of_host.remove(host) {
            self.done.cases[case].step(StepKind::Returned, at_ms, host);
            self.done.cases[case].host(host).settled_ms.get_or_insert(at_ms);
            self.host_is_back(host, at_ms);
        }
        let (members, all) = self.members();
        if let Some(case) = self.minority.filter(|_| 2 * members > all) {
            if self.done.cases[case].without_quorum().is_some() {
                self.done.cases[case].step(StepKind::QuorumBack, at_ms, host);
            }
            self.end_minority(at_ms);
        }
    }

    /// Completes the cases from the present status, since the logs may lack their end.
    pub(super) fn settle_hosts(&mut self) {
        let facts = self.facts;
        let status = &facts.status;
        if let Some(case) = self.minority {
            let last_ms = self.done.cases[case].last_ms();
            match status.quorate {
                true => self.end_minority(last_ms),
                false => self.minority_now().into_iter().for_each(|minority| minority.lacks_quorum = true),
            }
        }
        let hosts = status.hosts.iter().map(|host| (host.name.as_str(), &host.state));
        let remotes = status.remote_nodes.iter().map(|node| (node.name.as_str(), &node.state));
        let states: BTreeMap<&str, &NodeState> = hosts.chain(remotes).collect();
        let is_being_fenced = |host: &str| {
            facts.fencings.iter().any(|one| one.target == host && one.outcome == FenceOutcome::Pending)
        };
        for index in 0..self.done.cases.len() {
            let last_ms = self.done.cases[index].last_ms();
            let unsettled = self.done.cases[index].hosts.iter().filter(|host| host.settled_ms.is_none());
            for host in unsettled.map(|host| host.name).collect::<Vec<_>>() {
                let is_current = self.case_of_host.get(host) == Some(&index);
                match states.get(host) {
                    Some(NodeState::Unclean) if is_current => self.done.cases[index].is_incident = true,
                    Some(NodeState::DaemonLost | NodeState::Joining) if is_current => {}
                    Some(NodeState::Offline) if is_current && !status.quorate => {}
                    _ if is_current && is_being_fenced(host) => {}
                    Some(NodeState::Online | NodeState::Standby | NodeState::Maintenance) if is_current => {
                        self.done.cases[index].host(host).settled_ms = Some(last_ms);
                        self.enter_host(host, last_ms, Presence::Running);
                        self.host_is_back(host, last_ms);
                    }
                    _ => self.done.cases[index].host(host).settled_ms = Some(last_ms),
                }
            }
            let case = &mut self.done.cases[index];
            if let Some(minority) = case.without_quorum() {
                case.is_incident = true;
                case.step(StepKind::QuorumLost, minority.since_ms, "");
            }
        }
    }
}
