//! Alarms for resources that were found running on several hosts at once.
//!
//! An alarm is raised when the hosts' reports show the overlap. Reports that may be stale are first checked by a probe, where
//! possible. The alarm stays until an operator acknowledges it. Alarms are not
//! part of a state copy. Every member takes the same ones from the hellos of a view, whatever the coordinator's release.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use hafen_api::Alarm;
use hafen_cib::Element;
use hafen_cib::views::{Resource, ResourceKind};
use hafen_protocol::message::{Acknowledgement, Hello, ResourceHistory};
use hafen_protocol::{HostId, MemberId};

use super::copies::{ActiveSince, CopyReport, promoted_since, running_since};
use super::{HostRecord, HostState, Replica};
use crate::history;

/// Limit of stored alarms. Acknowledged ones are dropped first, then the oldest.
const ALARMS_MAXIMUM: usize = 50;

/// A resource that runs twice according to the hosts' histories. One copy may have ended unnoticed, such as while a daemon was
/// down. So the hosts probe it again before any alarm or stop.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct PossibleDouble {
    /// Since when the resource has been running on each host, according to its history.
    since: BTreeMap<HostId, ActiveSince>,
    /// The hosts whose history has not been erased for the probe yet.
    unasked: BTreeSet<HostId>,
}

impl Replica {
    /// Merges the alarms from all hellos. An alarm counts as acknowledged if any member reports it as acknowledged.
    pub fn take_alarms(&mut self, hellos: &BTreeMap<MemberId, Hello>) {
        let mut all: BTreeMap<(u64, String), Alarm> = BTreeMap::new();
        for alarm in hellos.values().flat_map(|hello| &hello.alarms) {
            let key = (alarm.since, alarm.resource.clone());
            let Some(known) = all.get_mut(&key) else {
                all.insert(key, alarm.clone());
                continue;
            };
            for (host, since) in &alarm.hosts {
                let earliest = known.hosts.entry(host.clone()).or_insert(*since);
                *earliest = (*earliest).min(*since);
            }
            known.beginning_unknown |= alarm.beginning_unknown;
            known.promoted |= alarm.promoted;
            known.until = known.until.max(alarm.until);
            known.acknowledged = known.acknowledged.take().max(alarm.acknowledged.clone());
        }
        self.alarms = all.into_values().collect();
        self.bound_alarms();
    }

    /// Checks all resources for double runs after the hellos of a view. Returns the new alarms. An overlap in the histories is
    /// only a suspicion if a probe can resolve it.
    pub fn find_doubles(&mut self) -> Vec<Alarm> {
        self.possible_doubles.clear();
        self.outstanding_results = self.operations_under_way();
        let present = self.hosts.values().filter(|record| speaks_for_itself(record));
        let mut seen = BTreeSet::new();
        let mut twice = BTreeSet::new();
        for resource in present.flat_map(|record| record.status.resources.keys()) {
            if !seen.insert(resource) {
                twice.insert(resource.clone());
            }
        }
        let probes = self.probes_always();
        twice.into_iter().filter_map(|resource| self.suspect_double_run(resource, probes, None)).collect()
    }

    /// Records an overlap in the histories as a suspicion if probes can resolve it. Otherwise it raises the alarm at once.
    fn suspect_double_run(&mut self, resource: String, probes: bool, at: Option<u64>) -> Option<Alarm> {
        let (since, allowed) = self.limited_copies(&resource, false);
        let is_reported = self.alarms.iter().any(|alarm| alarm.resource == resource && alarm.until.is_none());
        if !probes || is_reported || since.keys().any(|host| self.has_failed(*host, &resource)) {
            return self.find_double(&resource, at);
        }
        if since.len() > allowed {
            let unasked = since.keys().copied().collect();
            self.possible_doubles.insert(resource, PossibleDouble { since, unasked });
        }
        None
    }

    /// The resources on each host for which an operation has no result yet.
    fn operations_under_way(&self) -> BTreeSet<(HostId, String)> {
        let mut found = BTreeSet::new();
        for (&host, record) in self.hosts.iter().filter(|(_, record)| speaks_for_itself(record)) {
            let busy = record.status.resources.iter().filter(|(_, history)| !history.pending.is_empty());
            found.extend(busy.map(|(resource, _)| (host, resource.clone())));
        }
        found
    }

    /// Whether an alarm or a suspicion may be affected if a resource is found stopped.
    pub(crate) fn watches_for_double(&self, resource: &str) -> bool {
        !self.outstanding_results.is_empty()
            || self.possible_doubles.contains_key(resource)
            || self.alarms.iter().any(|alarm| alarm.resource == resource)
    }

    /// Checks a resource for a double run after a host's result. A result that was outstanding when the view began may be stale,
    /// because it may have waited for the host's daemon. It therefore only raises a suspicion.
    pub fn find_double_after_result(&mut self, host: HostId, resource: &str, at: u64) -> Option<Alarm> {
        if self.outstanding_results.is_empty()
            || !self.outstanding_results.remove(&(host, resource.to_owned()))
        {
            return self.find_double(resource, Some(at));
        }
        let (running, allowed) = self.limited_copies(resource, false);
        match (self.possible_doubles.get_mut(resource), running.get(&host)) {
            (Some(doubt), Some(&since)) if !doubt.since.contains_key(&host) => {
                doubt.since.insert(host, since);
                doubt.unasked.insert(host);
                None
            }
            (None, Some(_)) if running.len() > allowed => {
                self.suspect_double_run(resource.to_owned(), self.probes_always(), Some(at))
            }
            _ => self.find_double(resource, Some(at)),
        }
    }

    /// Checks one resource for a double run. `at` is the time of the new information, in seconds since the Unix epoch. Returns
    /// the alarm if it is new.
    fn find_double(&mut self, resource: &str, at: Option<u64>) -> Option<Alarm> {
        if self.possible_doubles.get(resource).is_some_and(|doubt| !doubt.unasked.is_empty()) {
            return None;
        }
        // A failed monitor shows neither that a copy runs nor that it has ended. So it raises no alarm, and ends none.
        let (mut running, allowed) =
            self.limited_copies_where(resource, true, |one| !history::is_in_doubt(one));
        if running.len() <= allowed {
            let (possible, allowed) = self.limited_copies(resource, true);
            if possible.len() <= allowed {
                self.end_alarms(resource, at);
            }
            if self.possible_doubles.get(resource).is_some_and(|doubt| self.is_answered(doubt, resource)) {
                self.possible_doubles.remove(resource);
            }
            return None;
        }
        // Instances that the cluster promoted itself exceed a `promoted-max` that was just lowered.
        if at.is_some() && running.values().all(|since| since.is_exact) && !self.runs_once(resource) {
            return None;
        }
        // A probe shows that the resource runs, but not since when.
        for (host, earlier) in
            self.possible_doubles.remove(resource).into_iter().flat_map(|doubt| doubt.since)
        {
            if let Some(since) = running.get_mut(&host).filter(|since| earlier.at <= since.at) {
                *since = earlier;
            }
        }
        let hosts = running.into_iter().map(|(host, since)| (self.uname(host), since)).collect();
        self.raise_alarm(resource, hosts)
    }

    /// Raises and ends alarms by a host's report of foreign copies. Returns those that are new.
    pub(crate) fn update_foreign_alarms(&mut self, host: HostId) -> Vec<Alarm> {
        let Some(report) = self.hosts.get(&host).and_then(CopyReport::of) else { return Vec::new() };
        for (resource, at) in report.ended {
            let (running, allowed) = self.limited_copies(&resource, true);
            if running.len() <= allowed {
                self.end_alarms(&resource, Some(at));
            }
        }
        report
            .foreign
            .into_iter()
            .filter_map(|(resource, copy)| self.raise_alarm(&resource, copy.overlap))
            .collect()
    }

    /// Records the end of a resource's alarms, unless a foreign copy still runs beside another one.
    fn end_alarms(&mut self, resource: &str, at: Option<u64>) {
        let is_open = |alarm: &Alarm| alarm.resource == resource && alarm.until.is_none();
        if self.alarms.iter().any(is_open) && !self.has_foreign_overlap(resource) {
            self.alarms.iter_mut().filter(|alarm| is_open(alarm)).for_each(|alarm| alarm.until = at);
        }
    }

    /// Records that these hosts run a resource at the same time, if they are too many. Returns the alarm if it is new.
    fn raise_alarm(&mut self, resource: &str, hosts: BTreeMap<String, ActiveSince>) -> Option<Alarm> {
        let promoted_max = self.promoted_max(resource);
        let mut times: Vec<ActiveSince> = hosts.values().copied().collect();
        times.sort_by_key(|since| (since.at, since.is_exact));
        // The overlap began with the first copy too many. Any later one that was only found may be older than that.
        let excess = times.get(promoted_max.unwrap_or(1)..)?;
        let (since, beginning_unknown) = (excess.first()?.at, excess.iter().any(|since| !since.is_exact));
        let hosts: BTreeMap<String, u64> = hosts.into_iter().map(|(host, since)| (host, since.at)).collect();
        let is_it = |alarm: &&mut Alarm| {
            let seen_to = alarm.acknowledged.as_ref().is_some_and(|&(at, _)| since > at);
            alarm.resource == resource && (!seen_to || alarm.since == since)
        };
        if let Some(known) = self.alarms.iter_mut().find(is_it) {
            known.until = None;
            for (host, since) in hosts {
                known.hosts.entry(host).or_insert(since);
            }
            return None;
        }
        let alarm = Alarm {
            resource: resource.to_owned(),
            since,
            beginning_unknown,
            promoted: promoted_max.is_some(),
            hosts,
            ..Alarm::default()
        };
        self.alarms.push(alarm.clone());
        self.bound_alarms();
        Some(alarm)
    }

    /// Returns each host that must probe a resource again, that resource, and whether the host is ready for it.
    pub fn possible_doubles(&self) -> impl Iterator<Item = (HostId, &str, bool)> {
        let unasked = self
            .possible_doubles
            .iter()
            .flat_map(|(resource, doubt)| doubt.unasked.iter().map(move |&host| (host, resource.as_str())));
        unasked.filter_map(|(host, resource)| {
            let record = self.hosts.get(&host).filter(|record| speaks_for_itself(record))?;
            Some((host, resource, *record.state() == HostState::Member))
        })
    }

    /// Records that a host's history of a resource was erased, so its next result is current.
    pub fn history_erased(&mut self, host: HostId, resource: &str) {
        if let Some(doubt) = self.possible_doubles.get_mut(resource) {
            doubt.unasked.remove(&host);
        }
    }

    /// Returns the copies of a resource that count towards a limit, and that limit. These are the running copies, or the promoted
    /// ones of a promotable clone. Other clones have no limit.
    pub(super) fn limited_copies(
        &self,
        resource: &str,
        with_remotes: bool,
    ) -> (BTreeMap<HostId, ActiveSince>, usize) {
        self.limited_copies_where(resource, with_remotes, |_| true)
    }

    /// Like [`Self::limited_copies`], but only with the histories for which `counts` is true.
    fn limited_copies_where(
        &self,
        resource: &str,
        with_remotes: bool,
        counts: fn(&ResourceHistory) -> bool,
    ) -> (BTreeMap<HostId, ActiveSince>, usize) {
        let copies = |since: fn(&ResourceHistory) -> Option<ActiveSince>| {
            self.recorded_copies(resource, with_remotes, |history| since(history).filter(|_| counts(history)))
        };
        let running = copies(running_since);
        if running.len() < 2 || self.runs_once(resource) {
            return (running, 1);
        }
        self.promoted_max(resource).map_or((BTreeMap::new(), 1), |maximum| (copies(promoted_since), maximum))
    }

    /// Returns where a resource is running or promoted, as `since` selects, and since when. Leaves out copies that are arriving or
    /// may be paused by a broken migration, connections to remote nodes, and remote nodes whose connection has failed.
    fn recorded_copies(
        &self,
        resource: &str,
        with_remotes: bool,
        since: impl Fn(&ResourceHistory) -> Option<ActiveSince>,
    ) -> BTreeMap<HostId, ActiveSince> {
        // Of two connections to a remote node only the later one works.
        let is_connection = self.properties().remotes.contains_key(resource);
        let present = || self.hosts.iter().filter(|(_, record)| speaks_for_itself(record));
        let on_hosts = present().filter(|_| !is_connection).filter_map(|(&host, record)| {
            let arrives = record.status.arriving.contains_key(resource);
            let may_be_paused =
                record.status.broken_migrations.get(resource).is_some_and(|one| one.next.is_some());
            let history = record.status.resources.get(resource).filter(|_| !arrives && !may_be_paused)?;
            Some((host, since(history)?))
        });
        let remotes = present().filter(|_| with_remotes).flat_map(|(_, record)| &record.status.remotes);
        // The record of a node that does not answer may be from before its fencing.
        let on_remotes =
            remotes.filter(|(name, _)| !self.connection_has_failed(name)).filter_map(|(name, remote)| {
                Some((HostId::of_remote(name), since(remote.status.resources.get(resource)?)?))
            });
        on_hosts.chain(on_remotes).collect()
    }

    /// Whether every resource is probed on every host. Otherwise a resource whose history is erased might never be found again,
    /// and be started twice.
    pub(super) fn probes_always(&self) -> bool {
        let confines = |location: Element<'_>| {
            location.attribute("resource-discovery").is_some_and(|discovery| discovery != "always")
        };
        let mut constraints = self.cib().constraints().into_iter().flat_map(Element::children);
        self.cib().property_boolean("enable-startup-probes") && !constraints.any(confines)
    }

    /// Whether a host has a failure that must not be erased, because no restart has followed it.
    fn has_failed(&self, host: HostId, resource: &str) -> bool {
        let history = self.hosts.get(&host).and_then(|record| record.status.resources.get(resource));
        history.is_some_and(|history| {
            history::reported_failure(history).is_some() && !history::is_healthy(history)
        })
    }

    /// Whether every suspected host has a result for the resource again.
    fn is_answered(&self, doubt: &PossibleDouble, resource: &str) -> bool {
        doubt.since.keys().all(|host| {
            let history = self.hosts.get(host).and_then(|record| record.status.resources.get(resource));
            history.is_some_and(|history| !history.operations.is_empty())
        })
    }

    /// Applies an operator's acknowledgement: marks the alarms, and removes the finished fencings from the history.
    pub fn acknowledge(&mut self, what: &Acknowledgement) {
        let by = (what.wall_ms / 1000, what.origin.clone());
        let open = self.alarms.iter_mut().filter(|alarm| alarm.acknowledged.is_none());
        for alarm in open.filter(|alarm| what.alarms.contains(&alarm.resource)) {
            alarm.acknowledged = Some(by.clone());
        }
        self.fence_history.retain(|entry| !what.fencings.contains(&entry.start.target_uname));
    }

    /// Whether a resource must not run on two hosts. Fence devices, anonymous clones and the primitives of bundles may.
    pub(crate) fn runs_once(&self, name: &str) -> bool {
        let id = name.split_once(':').map_or(name, |(id, _)| id);
        let Some(resource) = self.cib().resource(name).or_else(|| self.cib().resource(id)) else {
            let mut replicas = self.properties().replicas.iter();
            return replicas
                .any(|replica| replica.container == name || replica.address.as_deref() == Some(name));
        };
        let mut around = std::iter::successors(resource.parent(), |inner| inner.parent());
        let shared = |outer: &Resource<'_>| match outer.kind() {
            ResourceKind::Clone => !outer.meta_boolean("globally-unique"),
            ResourceKind::Bundle => true,
            _ => false,
        };
        !resource.is_fencing_device() && !around.any(|outer| shared(&outer))
    }

    fn bound_alarms(&mut self) {
        while self.alarms.len() > ALARMS_MAXIMUM {
            let seen_to = self.alarms.iter().position(|alarm| alarm.acknowledged.is_some());
            self.alarms.remove(seen_to.unwrap_or(0));
        }
    }
}

/// Whether a host's record comes from its own reports in this view.
fn speaks_for_itself(record: &HostRecord) -> bool {
    matches!(record.state(), HostState::Joining | HostState::Member)
}
