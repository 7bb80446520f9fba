//! This host's side of the lease on a shared disk: the order for its executor, and what follows from the executor's report.
//!
//! The executor renews the lease, and proves other hosts off. The node must only never free this host from a lease on which another
//! may still rely. So a lease ends when the configuration without it is committed, and one host of two commits a change only once
//! its slot says `alone`. Otherwise the other could boot with the older configuration, find this host silent, and take over.

use std::collections::BTreeMap;

use hafen_api::lease::{
    DiskState, HostLease, LeaseState, LeaseStatus, Leave, Order, ProofKind, ProofRequest, Report, Setup,
    Stage, Verdict,
};
use hafen_api::{Edit, LEFT_RUNNING, ProofLevel};
use hafen_cib::views::LeaseActivation;
use hafen_protocol::message::{ChangeSpec, ForwardedChange, Message};
use hafen_protocol::{HostId, Transmission};

use super::lease_survival::Survival;
use crate::api::Output;
use crate::events;
use crate::membership::Phase;
use crate::node::Node;
use crate::node::clients::advice::AdviceList;
use crate::node::log::Cause;
use crate::replica::{HostRecord, HostState};

/// The transient attribute with a host's [`HostLease`], as JSON.
const ATTRIBUTE: &str = "#lease";

/// The lease's state between the node and its executor.
#[derive(Debug, Default)]
pub(crate) struct LeaseLink {
    /// The executor's report, while its lease is on.
    report: Option<Box<Report>>,
    ordered: Option<Order>,
    /// The report as the value of the attribute.
    attribute: Option<String>,
    /// Whether that value was sent in this view.
    is_sent: bool,
    /// The position of the last change of the configuration in this view.
    changed_at: Option<u64>,
    /// The coordinator's succession and the configuration's epoch at the last request in this view to suspend the lease.
    suspension_asked: Option<(u32, u64)>,
    /// Since when no other host could take over. It is the number of [`Order::alone`].
    alone_since_ms: Option<u64>,
    /// The ID of the request to watch the other host of two.
    watch: Option<String>,
    is_watch_done: bool,
    /// Since when the executor has been able to watch, while the verdict is open.
    watching_since_ms: Option<u64>,
    /// The number of IDs and of periods alone so far.
    last_number: u64,
    pub(super) survival: Survival,
    /// The host of two that lacked the disk while the other had it, when both were last members.
    pub(super) race_loser: Option<HostId>,
}

impl LeaseLink {
    pub(crate) fn reported(&mut self, report: Option<Box<Report>>) {
        let attribute = report.as_ref().and_then(|report| serde_json::to_string(&report.own).ok());
        self.is_sent &= attribute == self.attribute;
        (self.report, self.attribute) = (report, attribute);
    }

    pub(crate) fn view_changed(&mut self) {
        (self.is_sent, self.changed_at, self.suspension_asked) = (false, None, None);
    }

    pub(crate) fn change_applied(&mut self, position: u64) {
        self.changed_at = Some(position);
    }

    /// Whether the end of the lease is committed.
    pub(super) fn is_off(&self) -> bool {
        self.ordered.as_ref().is_some_and(|order| order.setup == Setup::Off)
    }

    /// Whether the lease counts, and the executor holds none.
    pub(crate) fn is_missing(&self) -> bool {
        self.report.as_ref().is_some_and(|report| report.counts && !report.own.state.is_held())
    }

    pub(super) fn lacks_disk(&self) -> bool {
        self.report.as_ref().is_some_and(|report| report.own.disk != DiskState::Working)
    }

    pub(crate) fn verdict(&self, id: &str) -> Option<Verdict> {
        self.report.as_ref()?.verdicts.get(id).copied()
    }

    fn watch_verdict(&self) -> Option<Verdict> {
        self.verdict(self.watch.as_ref()?)
    }

    fn time_watch(&mut self, now_ms: u64) {
        let is_able = self.report.as_ref().is_some_and(|report| {
            let own = &report.own;
            own.disk == DiskState::Working && (own.state.is_held() || own.state == LeaseState::Acquiring)
        });
        let is_open = self.watch.is_some() && !self.is_watch_done && self.watch_verdict().is_none();
        self.watching_since_ms = (is_able && is_open).then_some(self.watching_since_ms.unwrap_or(now_ms));
    }
}

/// Returns the last report of a host's executor.
pub(super) fn reported_by(record: &HostRecord) -> Option<HostLease> {
    serde_json::from_str(record.status.attributes.get(ATTRIBUTE)?).ok()
}

impl Node {
    /// Updates the executor's order and this host's attribute. It runs before any start is passed to the executor.
    pub(crate) fn step_lease(&mut self) {
        self.publish_lease();
        self.step_survival(self.lease.changed_at);
        self.step_race();
        let is_used = self.replica.properties().lease.is_some() || self.lease.report.is_some();
        if !is_used && self.lease.ordered.as_ref().is_none_or(|order| order.setup == Setup::Off)
            || !self.local.knows_its_host()
        {
            return;
        }
        self.ask_for_suspension();
        self.doubt_own_state();
        self.step_watch();
        self.lease.time_watch(self.now.monotonic_ms);
        // A number from the clock is not one that an earlier daemon has used.
        let fresh = self.now.monotonic_ms.max(self.lease.last_number + 1);
        self.lease.alone_since_ms = self.is_last_host().then(|| self.lease.alone_since_ms.unwrap_or(fresh));
        self.lease.last_number = self.lease.last_number.max(self.lease.alone_since_ms.unwrap_or(0));
        let order = self.lease_order();
        if self.lease.ordered.as_ref() != Some(&order) {
            self.outputs.push_back(Output::Lease(Box::new(order.clone())));
            self.lease.ordered = Some(order);
        }
    }

    /// Asks a coordinator that knows no lease to suspend it. To that coordinator, the activation is a property like any other.
    fn ask_for_suspension(&mut self) {
        let Some(coordinator) = self.membership.coordinator else { return };
        let is_open = self.membership.phase == Phase::Synchronised && self.membership.term_open;
        let is_needed = self.lease_counts() && self.knows_no_lease(&self.replica.uname(coordinator.host));
        if !is_open || !is_needed || !self.may_end_lease() {
            return;
        }
        let (succession, epoch) = (self.membership.successions, self.replica.version().epoch);
        if self.lease.suspension_asked == Some((succession, epoch)) {
            return;
        }
        let asking = ChangeSpec {
            edits: vec![Edit::Property {
                name: "have-lease".to_owned(),
                value: Some("suspended".to_owned()),
            }],
            without_quorum: false,
            origin: "the lease".to_owned(),
            written: None,
            user: None,
        };
        // No client's request has this number, so the answer is dropped.
        let asked = ForwardedChange { request: u64::MAX, succession, asking };
        if self.multicast(&Message::ChangeAsked(Box::new(asked))) {
            self.lease.suspension_asked = Some((succession, epoch));
        }
    }

    fn publish_lease(&mut self) {
        let host = self.me().host;
        let Some(record) = self.replica.hosts.get(&host) else { return };
        let is_current = record.status.attributes.get(ATTRIBUTE) == self.lease.attribute.as_ref();
        if is_current {
            self.lease.is_sent = false;
        } else if !self.lease.is_sent && self.membership.phase == Phase::Synchronised {
            let values = BTreeMap::from([(ATTRIBUTE.to_owned(), self.lease.attribute.clone())]);
            self.lease.is_sent = self.multicast(&Message::Attributes { host, values, transition_key: None });
        }
    }

    /// The records of the other configured hosts.
    pub(super) fn other_hosts(&self) -> impl Iterator<Item = (HostId, &HostRecord)> {
        let is_other = |host: &HostId| *host != self.me().host && self.replica.configured.contains_key(host);
        self.replica
            .hosts
            .iter()
            .filter(move |(host, _)| is_other(host))
            .map(|(host, record)| (*host, record))
    }

    /// Whether this host is to write `alone`. Without quorum, the hosts that it counts as gone may have formed a majority since.
    fn is_last_host(&self) -> bool {
        (self.replica.configured.len() <= 2 || self.quorate()) && self.goes_on_alone(self.me().host)
    }

    fn lease_order(&self) -> Order {
        let is_current = self.membership.phase == Phase::Synchronised && self.quorate();
        let wanted = self.replica.properties().lease.as_ref().map(|settings| settings.activation);
        // A new view forgets the position, but not what was committed. The executor may not have that order yet.
        let was_committed = match self.lease.ordered.as_ref().map(|order| &order.setup) {
            Some(Setup::Off) => wanted.is_none(),
            Some(Setup::Use(settings)) => wanted == Some(settings.activation),
            _ => false,
        };
        let is_committed =
            was_committed || self.lease.changed_at.is_some_and(|position| self.is_committed(position, false));
        let setup = match self.replica.properties().lease.clone() {
            // All hosts have had the activation that counts, so no host relies on an earlier one.
            Some(settings)
                if is_committed || settings.counts && is_current && self.quorum.has_met_majority() =>
            {
                Setup::Use(settings)
            }
            Some(settings) => Setup::Start(settings),
            None if is_committed => Setup::Off,
            None => Setup::Keep,
        };
        let with = |is_wanted: &dyn Fn(HostId, &HostState) -> bool| {
            self.other_hosts()
                .filter(|(host, record)| is_wanted(*host, record.state()))
                .map(|(host, _)| host.0)
                .collect()
        };
        let is_fenced = |host| self.replica.fencings.values().any(|start| start.target == host);
        let watched = self.lease.watch.clone().zip(self.other_hosts().next());
        let version = self.replica.version();
        Order {
            host: self.me().host.0,
            boot: self.identity.boot_id.clone(),
            setup,
            hosts: self.replica.configured.keys().map(|host| host.0).collect(),
            members: with(&|host, state| is_current && *state == HostState::Member && !is_fenced(host)),
            off: with(&|_, state| matches!(state, HostState::Down { proof: Some(_) })),
            alone: self.lease.alone_since_ms,
            runs_nothing: self.runs_nothing() && !self.may_write_unclaimed(),
            without_quorum: self.quorum.quorate() == Some(false) || self.membership.phase == Phase::Detached,
            version: [
                version.admin_epoch,
                version.lineage.term,
                version.lineage.host.into(),
                version.epoch,
                version.num_updates,
            ],
            proofs: watched
                .map(|(id, (host, _))| (id, ProofRequest { host: host.0, kind: ProofKind::Watch }))
                .into_iter()
                .chain(self.watches_of_doubted_hosts())
                .collect(),
            leave: None,
        }
    }

    /// Treats this daemon like one that has just started, while it is one of two and has no lease. The other host can prove it off
    /// without resetting it, and commit changes alone.
    fn doubt_own_state(&mut self) {
        if self.lease.is_missing()
            && self.replica.configured.len() == 2
            && !self.majority_is_here()
            && !self.are_others_confirmed_off()
        {
            self.quorum.forget_majority();
        }
    }

    /// Whether an operator has confirmed that a host is off and stays off. One that boots could take this host's slot as proof.
    pub(crate) fn stays_off(&self, host: HostId) -> bool {
        let state = self.replica.hosts.get(&host).map(HostRecord::state);
        state == Some(&HostState::Down { proof: Some(ProofLevel::Human) })
            && self.quorum.given_up().contains(&host)
    }

    fn are_others_confirmed_off(&self) -> bool {
        self.other_hosts().all(|(host, _)| self.stays_off(host))
    }

    /// Lets one host of two start without the other, as after a power failure. The other must be silent, and have no newer
    /// configuration. That only replaces the meeting of the two: the other host is still fenced before anything starts.
    fn step_watch(&mut self) {
        let counts = self.replica.properties().lease.as_ref().is_some_and(|settings| settings.counts);
        let is_joined =
            self.membership.phase == Phase::Synchronised && !self.link.is_alone() && !self.local.is_removed();
        let is_stuck = self.quorum.quorate() == Some(false) || !self.quorum.has_met_majority();
        let is_wanted = counts
            && is_joined
            && is_stuck
            && self.replica.configured.len() == 2
            && !self.is_lease_degraded();
        let other = self.other_hosts().map(|(host, _)| host).next();
        let is_watchable = |other: &HostId| !self.membership.in_ring(*other) && !self.is_slot_doubted(*other);
        let Some(other) = other.filter(|other| is_wanted && is_watchable(other)) else {
            (self.lease.watch, self.lease.is_watch_done) = (None, false);
            return;
        };
        if self.lease.watch.is_none() {
            self.lease.last_number += 1;
            self.lease.watch = Some(format!("watch-{}-{}", self.me().incarnation.0, self.lease.last_number));
        }
        if self.lease.is_watch_done || self.lease.watch_verdict() != Some(Verdict::Off) {
            return;
        }
        self.lease.is_watch_done = true;
        self.quorum.meet_majority();
        self.local.seen_quorum_with_others();
        self.fencer.release_all();
        if !self.quorate() {
            self.quorum.give_up([other]);
            self.outputs.push_back(Output::Bus(Transmission::ProceedWithout(self.quorum.given_up().clone())));
        }
        let name = self.replica.uname(other);
        let event = self.log(events::starts_without(&name));
        self.planner.request_replan(Cause::of_event(format!("{name} is silent on the lease disk"), event));
    }

    /// Describes the watch of the other host, unless it cannot succeed or is overdue. Until then an operator need not act.
    pub(crate) fn lease_watch_note(&self) -> Option<String> {
        let (since_ms, (_, other)) = (self.lease.watching_since_ms?, self.other_hosts().next()?);
        let watchdog_ms = self.lease.report.as_ref()?.own.watchdog_ms;
        let takeover_ms = hafen_api::lease_timings(self.replica.cib()).effective(watchdog_ms).takeover_ms();
        (self.now.monotonic_ms < since_ms + takeover_ms * 2).then(|| {
            format!(
                "The lease is checking whether {} is off, which takes about {} s. If it is, this host goes on by itself",
                other.uname,
                takeover_ms.div_ceil(1000)
            )
        })
    }

    /// Whether the lease permits one host of two to commit a change that only its own disk has. An operator's confirmation that the
    /// other stays off always does, or a dead lease disk could not be removed.
    pub(crate) fn lease_permits_commit(&self) -> bool {
        let counts = self.replica.properties().lease.as_ref().is_some_and(|settings| settings.counts);
        let permits = match &self.lease.report {
            Some(report) if report.alone.is_some() && report.alone == self.lease.alone_since_ms => true,
            Some(report) if report.own.state == LeaseState::Held && self.is_other_barred() => true,
            Some(report) => !counts && !report.counts && !report.own.state.is_held(),
            None => !counts,
        };
        permits || self.replica.configured.len() != 2 || self.are_others_confirmed_off()
    }

    /// Returns a warning if this host has no lease and cannot take one, so that it neither starts nor changes anything.
    pub(crate) fn lease_warning(&self, advice_list: &mut AdviceList) -> Option<String> {
        self.lease
            .report
            .as_ref()
            .filter(|report| report.own.state.is_failed() && !self.lease_permits_commit())?;
        let (_, other) =
            self.other_hosts().find(|(_, record)| matches!(record.state(), HostState::Down { .. }))?;
        let (me, other) = (&self.identity.uname, &other.uname);
        let way_out = self.advise_proceeding(other, advice_list);
        Some(format!(
            "{me} has no lease, so it cannot record on the lease disk that it goes on alone. Nothing starts, and the \
             configuration cannot be changed. Start {other}. {way_out}"
        ))
    }

    /// How this host gives up its lease when the daemon exits. `None` if the executor has to keep it.
    #[must_use]
    pub fn lease_leave(&self) -> Option<Leave> {
        let record = self.replica.hosts.get(&self.me().host);
        let has_left = record.is_some_and(|record| record.status.attributes.contains_key(LEFT_RUNNING));
        if self.runs_nothing_for_certain() {
            // The others would take a released lease for proof that no write of this host can land.
            Some(if self.may_write_unclaimed() { Leave::Exempt } else { Leave::Released })
        } else {
            has_left.then_some(Leave::Exempt)
        }
    }

    /// The lease for the status, if one is configured.
    pub(crate) fn lease_status(&self) -> Option<LeaseStatus> {
        let cib = self.replica.cib();
        let disk = cib.lease_disk()?.to_owned();
        let stage = match cib.lease_activation() {
            Some(activation) if activation.counts() => Stage::Active,
            Some(LeaseActivation::Starting(_)) | None if cib.has_lease() => Stage::Starting,
            _ => Stage::Suspended,
        };
        let of_host = |(host, name): (&HostId, &String)| {
            let own = self
                .lease
                .report
                .as_ref()
                .filter(|_| *host == self.me().host)
                .map(|report| report.own.clone());
            (name.clone(), own.or_else(|| reported_by(self.replica.hosts.get(host)?)))
        };
        let obstacle = match self.lease.watch_verdict() {
            Some(Verdict::Blocked(obstacle)) => Some(obstacle),
            Some(Verdict::Off) | None => None,
        };
        Some(LeaseStatus {
            disk,
            stage,
            timings: hafen_api::lease_timings(cib),
            hosts: self.replica.configured.iter().map(of_host).collect(),
            waits_for: self.other_hosts().next().map(|(_, record)| record.uname.clone()).zip(obstacle),
        })
    }
}
