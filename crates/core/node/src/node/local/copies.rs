//! Finds foreign copies, which the cluster did not start, and pauses those of VMs.
//!
//! A user can start a resource by hand on a second host, where no monitor checks it. So each host lists its domains and probes
//! its other resources again. These checks stay outside the total order: only a finding is published (`replica/copies.rs`).
//!
//! Two hosts' checks happen at different times, and a VM can migrate between them. An overlap therefore needs three checks in
//! causal order. This host finds the copy and publishes a challenge. Another host then finds its own copy running, and confirms.
//! This host then finds the same instance still running. Without the last two, a `virsh migrate` would raise an alarm and pause
//! the only copy.

mod probes;

use std::collections::{BTreeMap, BTreeSet};

use hafen_ownership::Admitted;
use hafen_protocol::message::{Execute, Message};
use hafen_protocol::{HostId, ViewId};
use hafen_vm_config::{DomainListing, VmCopy};

use crate::api::Output;
use crate::events;
use crate::membership::Phase;
use crate::node::Node;
use crate::node::state::replicated::InOrder;
use crate::replica::copies::{
    ActiveSince, COPIES_ATTRIBUTE, Confirmation, CopyReport, ExpectedState, ForeignCopy,
};
use crate::replica::{HostState, Replica};

/// The time between two listings.
const LISTING_INTERVAL_MS: u64 = 5_000;
/// A confirmation permits a pause only this long after its challenge was made.
const CONFIRMATION_VALID_MS: u64 = 5_000;
/// The time until a copy is paused again.
const PAUSE_INTERVAL_MS: u64 = 3_000;
/// The time until a failed pause is retried.
const PAUSE_RETRY_MS: u64 = 30_000;
/// A copy's start time counts as exact if it appeared between two listings at most this far apart.
const EXACT_WITHIN_S: u64 = 15;
/// Limit of a host's foreign copies, so that its report stays small.
const FOREIGN_COPIES_MAXIMUM: usize = 200;
/// Limit of the unprotected VMs that a host names.
const UNPROTECTED_MAXIMUM: usize = 50;
/// Limit of the paused VMs that a host names.
const PAUSED_MAXIMUM: usize = 500;

/// A command to the daemon in the search for foreign copies.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CopyCommand {
    /// List the host's domains, without the state of these resources. Answered by [`CopyResult::Listed`].
    List(BTreeSet<String>),
    /// Pause this instance of a resource's VM. Answered by [`CopyResult::Paused`].
    Pause(String, u64),
    /// Run a probe outside of the executor. Answered by [`CopyResult::Probed`].
    Probe(Box<Admitted<Execute>>),
    /// Kill the running probe. It is still answered.
    CancelProbe,
}

/// The daemon's report in the search for foreign copies.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CopyResult {
    /// The daemon can carry out commands. The node issues none before this.
    Ready,
    /// The host's domains, or `None` if the listing failed.
    Listed(Option<DomainListing>),
    /// The resource, and the result of pausing its copy.
    Paused(String, Result<(), String>),
    /// The probe's exit status, or `None` if the agent did not exit by itself.
    Probed(Option<i32>),
}

/// The other hosts' reports as of the start of a check. A check can answer only challenges that were known before it began.
type Reports = BTreeMap<HostId, CopyReport>;

/// This host's search for foreign copies.
#[derive(Debug, Default)]
pub(crate) struct Copies {
    is_enabled: bool,
    /// This host's findings. They begin as those of the previous daemon.
    report: CopyReport,
    /// The report as the attribute's value.
    value: Option<String>,
    /// The value that was sent and is not delivered yet.
    sent: Option<(ViewId, Option<String>)>,
    /// When each current challenge was made, on the monotonic clock.
    challenged_at: BTreeMap<String, u64>,
    /// When each copy may be paused again, on the monotonic clock.
    pause_at: BTreeMap<String, u64>,
    listing: Option<Reports>,
    listing_at: u64,
    /// The last listing, and when it arrived in seconds since the Unix epoch.
    previous: Option<(DomainListing, u64)>,
    probes: probes::Probes,
}

impl Node {
    pub(crate) fn copy_result(&mut self, result: CopyResult) {
        let now_ms = self.now.monotonic_ms;
        match result {
            CopyResult::Ready => {
                let report = self.published_report();
                let probes = probes::Probes::new(now_ms);
                self.local.copies = Copies { is_enabled: true, report, probes, ..Copies::default() };
            }
            CopyResult::Listed(listing) => {
                if let (Some(reports), Some(listing)) = (self.local.copies.listing.take(), listing) {
                    self.listing_ended(listing, &reports);
                }
            }
            CopyResult::Paused(resource, outcome) => {
                self.log(events::foreign_copy_paused(&resource, &self.identity.uname, &outcome));
                match outcome {
                    Ok(()) => self.local.copies.listing_at = now_ms,
                    Err(_) => drop(self.local.copies.pause_at.insert(resource, now_ms + PAUSE_RETRY_MS)),
                }
            }
            CopyResult::Probed(rc) => self.probe_ended(rc),
        }
        self.encode_report();
    }

    fn published_report(&self) -> CopyReport {
        self.replica.hosts.get(&self.me().host).and_then(CopyReport::of).unwrap_or_default()
    }

    fn encode_report(&mut self) {
        let report = Some(&self.local.copies.report).filter(|report| **report != CopyReport::default());
        self.local.copies.value = report.and_then(|report| serde_json::to_string(report).ok());
    }

    fn reports_of_others(&self) -> Reports {
        self.replica.copy_reports().filter(|(host, _)| *host != self.me().host).collect()
    }

    fn checks_copies(&self) -> bool {
        self.local.copies.is_enabled && self.membership.phase == Phase::Synchronised
    }

    /// Publishes this host's findings, and begins the checks that are due.
    pub(crate) fn step_copies(&mut self) {
        self.cancel_overtaken_probe();
        if !self.checks_copies() {
            return;
        }
        self.publish_copies();
        self.step_probes();
        if self.local.copies.listing.is_some() || self.now.monotonic_ms < self.local.copies.listing_at {
            return;
        }
        let (host, reports) = (self.me().host, self.reports_of_others());
        let resources =
            self.replica.hosts.get(&host).into_iter().flat_map(|record| record.status.resources.keys());
        let is_disputed =
            |resource: &String| reports.values().any(|report| report.foreign.contains_key(resource));
        let skip = resources
            .filter(|id| self.replica.expected(host, id) == ExpectedState::Active && !is_disputed(id));
        self.outputs.push_back(Output::Copies(CopyCommand::List(skip.cloned().collect())));
        self.local.copies.listing = Some(reports);
        self.local.copies.listing_at = self.now.monotonic_ms + LISTING_INTERVAL_MS;
    }

    pub(crate) fn copies_timeout(&self) -> Option<u64> {
        let listing = self.local.copies.listing.is_none().then_some(self.local.copies.listing_at);
        self.checks_copies().then(|| listing.into_iter().chain(self.probes_timeout()).min())?
    }

    fn publish_copies(&mut self) {
        let host = self.me().host;
        let (Some(view), Some(record)) = (&self.membership.view, self.replica.hosts.get(&host)) else {
            return;
        };
        if record.status.attributes.get(COPIES_ATTRIBUTE) == self.local.copies.value.as_ref() {
            self.local.copies.sent = None;
            return;
        }
        let update = (view.id(), self.local.copies.value.clone());
        let values = BTreeMap::from([(COPIES_ATTRIBUTE.to_owned(), update.1.clone())]);
        if self.local.copies.sent.as_ref() != Some(&update)
            && self.multicast(&Message::Attributes { host, values, transition_key: None })
        {
            self.local.copies.sent = Some(update);
        }
    }

    /// Raises and ends alarms after a host's report has changed, and makes this host check again at once.
    pub(crate) fn copies_delivered(&mut self, in_order: InOrder, host: HostId, changed: &[String]) {
        if !changed.iter().any(|name| name == COPIES_ATTRIBUTE) {
            return;
        }
        for alarm in self.replica.change(in_order).update_foreign_alarms(host) {
            self.report_alarm(&alarm, "it was started or promoted outside of the cluster");
        }
        if host == self.me().host {
            let delivered = self.published_report().ended;
            self.local.copies.report.ended.retain(|resource, at| delivered.get(resource) != Some(at));
            self.encode_report();
        }
        self.local.copies.listing_at = self.now.monotonic_ms;
        self.local.copies.probes.follow_up_now(self.now.monotonic_ms);
    }

    fn listing_ended(&mut self, listing: DomainListing, reports: &Reports) {
        let now = self.now.epoch_seconds();
        let (previous, previous_at) = self.local.copies.previous.take().unwrap_or_default();
        let own = &self.local.copies.report;
        let all = listing.copies.keys().chain(own.foreign.keys()).chain(own.confirmed.keys());
        let known = all.filter(|id| self.replica.is_listed(id) && !listing.unknown.contains(*id));
        for resource in known.cloned().collect::<BTreeSet<String>>() {
            let copy = listing.copies.get(&resource).copied();
            let before = previous
                .copies
                .get(&resource)
                .filter(|old| copy.is_some_and(|new| new.instance == old.instance));
            let is_recent =
                now.saturating_sub(previous_at) <= EXACT_WITHIN_S && !previous.unknown.contains(&resource);
            let since = match (before, copy.and_then(|copy| copy.started)) {
                (Some(before), _) if !before.is_running => ActiveSince { at: now, is_exact: is_recent },
                (_, Some(at)) => ActiveSince { at, is_exact: true },
                (before, None) => ActiveSince { at: now, is_exact: is_recent && before.is_none() },
            };
            self.copy_checked(&resource, copy, since, before.is_some(), reports);
            if copy.is_some_and(|copy| copy.is_running && !copy.is_migrating) {
                self.pause_if_safe(&resource, reports);
            }
        }
        // A domain that is being imported or deleted has no resource for a moment.
        let kept = |name: &&String| {
            previous.unprotected.contains(*name) || self.local.copies.report.unprotected.contains(*name)
        };
        self.local.copies.report.unprotected =
            listing.unprotected.iter().filter(kept).take(UNPROTECTED_MAXIMUM).cloned().collect();
        let is_own = |id: &str| self.replica.expected(self.me().host, id) == ExpectedState::Active;
        let paused = listing.paused.iter().filter(|(id, _)| is_own(id)).take(PAUSED_MAXIMUM);
        self.local.copies.report.paused = paused.map(|(id, pause)| (id.clone(), *pause)).collect();
        self.local.copies.previous = Some((listing, now));
    }

    /// Updates the report with what a check has found of one resource on this host.
    fn copy_checked(
        &mut self,
        resource: &str,
        copy: Option<VmCopy>,
        since: ActiveSince,
        is_repeated: bool,
        reports: &Reports,
    ) {
        let host = self.me().host;
        let expected = self.replica.expected(host, resource);
        let foreign = &self.local.copies.report.foreign;
        let is_foreign = copy.is_some_and(|copy| match expected {
            ExpectedState::Active => false,
            _ if foreign.contains_key(resource) => true,
            _ if foreign.len() >= FOREIGN_COPIES_MAXIMUM => false,
            ExpectedState::Undecided => false,
            ExpectedState::Inactive if copy.is_running => !self.replica.is_recovering_to(host, resource),
            // A migration leaves a paused copy for a moment, and a refresh leaves no history.
            ExpectedState::Inactive | ExpectedState::Unprobed => {
                is_repeated && !self.replica.is_migrating(resource)
            }
        });
        self.update_foreign_copy(resource, copy.filter(|_| is_foreign), since, reports);
        let challenge_of = |(other, report): (&HostId, &CopyReport)| {
            let theirs = report.foreign.get(resource).filter(|theirs| theirs.is_running)?;
            Some((self.replica.uname(*other), theirs.challenge))
        };
        let challenges: BTreeMap<String, u64> = reports.iter().filter_map(challenge_of).collect();
        let report = &mut self.local.copies.report;
        let old = report.confirmed.remove(resource);
        let Some(copy) = copy.filter(|copy| copy.is_running && !challenges.is_empty()) else { return };
        // In maintenance, the history can describe a copy that has ended since.
        let recorded = self.replica.active_since(host, resource).filter(|recorded| match copy.started {
            Some(started) => recorded.is_exact && recorded.at >= started,
            None => true,
        });
        let known = report.foreign.get(resource).map(|own| own.since).or(old.map(|old| old.since));
        let since = known.or(recorded).unwrap_or(since);
        report
            .confirmed
            .insert(resource.to_owned(), Confirmation { challenges, since, is_migrating: copy.is_migrating });
    }

    fn update_foreign_copy(
        &mut self,
        resource: &str,
        copy: Option<VmCopy>,
        since: ActiveSince,
        reports: &Reports,
    ) {
        let old = self.local.copies.report.foreign.remove(resource);
        let had_overlap = old.as_ref().is_some_and(|old| !old.overlap.is_empty());
        let new = copy.map(|copy| {
            let same = old.filter(|old| (old.instance, old.is_running) == (copy.instance, copy.is_running));
            let mut new = same.unwrap_or_else(|| ForeignCopy {
                instance: copy.instance,
                is_running: copy.is_running,
                since,
                challenge: self.new_challenge(resource, reports),
                overlap: BTreeMap::new(),
            });
            self.update_overlap(resource, &mut new, reports);
            new
        });
        if had_overlap && new.as_ref().is_none_or(|new| new.overlap.is_empty()) {
            self.local.copies.report.ended.insert(resource.to_owned(), self.now.epoch_seconds());
        }
        if let Some(new) = new {
            self.local.copies.report.foreign.insert(resource.to_owned(), new);
        } else {
            self.local.copies.challenged_at.remove(resource);
            self.local.copies.pause_at.remove(resource);
        }
    }

    /// Returns a new challenge, higher than any that a host has answered.
    fn new_challenge(&mut self, resource: &str, reports: &Reports) -> u64 {
        self.local.copies.challenged_at.insert(resource.to_owned(), self.now.monotonic_ms);
        let answered =
            self.confirmations(resource, reports).map(|(_, _, challenge)| challenge.saturating_add(1));
        answered.fold(self.now.wall_ms, u64::max)
    }

    /// The hosts that have answered any challenge of this host, with that challenge.
    fn confirmations<'a>(
        &'a self,
        resource: &'a str,
        reports: &'a Reports,
    ) -> impl Iterator<Item = (HostId, &'a Confirmation, u64)> {
        reports.iter().filter_map(move |(&host, report)| {
            let confirmation = report.confirmed.get(resource)?;
            Some((host, confirmation, *confirmation.challenges.get(&self.identity.uname)?))
        })
    }

    /// Updates the hosts on which copies overlap. An overlap begins with answers to the current challenge, and lasts while the
    /// other copies run.
    fn update_overlap(&self, resource: &str, copy: &mut ForeignCopy, reports: &Reports) {
        let counts =
            |challenge: u64| copy.is_running && (challenge == copy.challenge || !copy.overlap.is_empty());
        let others = self.confirmations(resource, reports).filter(|(.., challenge)| counts(*challenge));
        let mut overlap: BTreeMap<String, ActiveSince> =
            others.map(|(host, answer, _)| (self.replica.uname(host), answer.since)).collect();
        overlap.insert(self.identity.uname.clone(), copy.since);
        if overlap.len() <= self.replica.promoted_max(resource).unwrap_or(1) {
            overlap.clear();
        }
        copy.overlap = overlap;
    }

    /// Pauses this host's running foreign copy, if the rightful one was just confirmed and the cluster manages it.
    fn pause_if_safe(&mut self, resource: &str, reports: &Reports) {
        let now_ms = self.now.monotonic_ms;
        let Some(copy) = self.local.copies.report.foreign.get(resource) else { return };
        let (instance, challenge) = (copy.instance, copy.challenge);
        // Wait for the alarm first. A report that is replaced before its delivery would raise none.
        let is_alarmed =
            self.published_report().foreign.get(resource).is_some_and(|own| !own.overlap.is_empty());
        let is_due = self.local.copies.pause_at.get(resource).is_none_or(|at| now_ms >= *at);
        if copy.overlap.is_empty() || !is_alarmed || !is_due {
            return;
        }
        let is_rightful = |host: HostId| {
            self.replica.hosts.get(&host).is_some_and(|record| *record.state() == HostState::Member)
                && self.replica.active_since(host, resource).is_some()
        };
        let Some((owner, answer, answered)) =
            self.confirmations(resource, reports).find(|(host, ..)| is_rightful(*host))
        else {
            return;
        };
        if answer.is_migrating || !self.may_pause(resource, owner) {
            return;
        }
        let is_fresh = self
            .local
            .copies
            .challenged_at
            .get(resource)
            .is_some_and(|at| now_ms < at + CONFIRMATION_VALID_MS);
        if answered == challenge && is_fresh {
            self.local.copies.pause_at.insert(resource.to_owned(), now_ms + PAUSE_INTERVAL_MS);
            self.outputs.push_back(Output::Copies(CopyCommand::Pause(resource.to_owned(), instance)));
        } else if answered == challenge {
            let challenge = self.new_challenge(resource, reports);
            self.local
                .copies
                .report
                .foreign
                .entry(resource.to_owned())
                .and_modify(|copy| copy.challenge = challenge);
        }
    }

    /// Whether the cluster manages a VM on both hosts, and is not changing its state.
    fn may_pause(&self, resource: &str, owner: HostId) -> bool {
        let replica: &Replica = &self.replica;
        let is_busy = replica.hosts.keys().any(|host| replica.has_pending_operation(*host, resource));
        if !self.quorate() || !self.checks_copies() || is_busy || replica.is_migrating(resource) {
            return false;
        }
        if self.is_in_maintenance(self.me().host, resource) || self.is_in_maintenance(owner, resource) {
            return false;
        }
        // The scheduler also evaluates rules, and knows of failures that block a resource.
        let unmanaged =
            hafen_scheduler::unmanaged_on(&self.live_cib(), self.now.epoch_seconds(), &replica.uname(owner));
        !unmanaged.iter().any(|id| id == resource)
    }

    /// Whether the cluster, a host or a resource is in maintenance.
    fn is_in_maintenance(&self, host: HostId, resource: &str) -> bool {
        let (cib, Some(record)) = (self.replica.cib(), self.replica.hosts.get(&host)) else { return true };
        let transient = record.status.attributes.get("maintenance");
        let id = resource.split_once(':').map_or(resource, |(id, _)| id);
        cib.property_boolean("maintenance-mode")
            || cib.configured_node(&record.uname).is_some_and(|node| node.is_maintenance())
            || transient.is_some_and(|value| hafen_cib::values::parse_boolean(value) == Some(true))
            || cib.resource(id).is_some_and(|resource| resource.meta_boolean("maintenance"))
    }

    /// The status lines about foreign copies and unprotected VMs.
    pub(crate) fn copy_warnings(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for (host, report) in self.replica.copy_reports() {
            let host = self.replica.uname(host);
            lines.extend(report.foreign.iter().map(|(resource, copy)| {
                let state = if self.replica.promoted_max(resource).is_some() { "is promoted" } else { "runs" };
                match (copy.is_running, copy.overlap.is_empty()) {
                    (true, true) => format!(
                        "{resource} {state} on {host} outside of the cluster's control. Stop it there, or if it is the only \
                         copy, run `hafen crm resource refresh {resource}`"
                    ),
                    (true, false) => {
                        format!("{resource} still {state} on {host} outside of the cluster's control. Stop it there")
                    }
                    (false, _) => format!(
                        "{host} has a paused copy of {resource} that the cluster did not start. Do not resume it. Destroy it \
                         there, unless it is migrating"
                    ),
                }
            }));
            if !report.unprotected.is_empty() {
                let names = Vec::from_iter(report.unprotected).join(", ");
                lines.push(format!(
                    "{host} runs VMs that the cluster does not protect: {names}. See `hafen vm import`"
                ));
            }
        }
        lines
    }
}
