//! Repeated probes of the resources that a listing does not cover.
//!
//! Each host probes its stopped resources once in each `cluster-recheck-interval`, one at a time. The results never enter the operation
//! history, so a probe that fails or times out changes nothing.

use std::collections::{BTreeMap, BTreeSet};

use hafen_ownership::Admitted;
use hafen_protocol::message::{Execute, HostStatus};
use hafen_vm_config::VmCopy;

use super::{CopyCommand, Node, Reports};
use crate::api::Output;
use crate::replica::HostState;
use crate::replica::copies::{ActiveSince, ExpectedState, is_promoted};
use crate::{driver, history, properties, status_xml};

/// The bounds of the time between two probes of a round.
const GAP_MS: (u64, u64) = (100, 1_000);
/// The interval for probing a resource with a foreign copy, on that host and on the one where it should run.
const FOLLOW_UP_INTERVAL_MS: u64 = 10_000;
/// The minimum time between two runs of the scheduler, in case the configuration keeps changing.
const REPLAN_INTERVAL_MS: u64 = 10_000;

/// The probe that is running.
#[derive(Debug)]
struct Running {
    resource: String,
    reports: Reports,
    is_cancelled: bool,
}

/// This host's repeated probes. Times are on the monotonic clock.
#[derive(Debug, Default)]
pub(super) struct Probes {
    /// The probe of each resource that may be probed here.
    orders: BTreeMap<String, Execute>,
    /// The digest of the configuration that `orders` were made from, and when.
    planned: Option<(String, u64)>,
    /// The resources that are left in this round.
    round: BTreeSet<String>,
    round_began_at: u64,
    gap_ms: u64,
    next_at: u64,
    follow_ups: BTreeSet<String>,
    follow_up_at: u64,
    running: Option<Running>,
}

impl Probes {
    pub(super) fn new(now_ms: u64) -> Self {
        Self { round_began_at: now_ms, ..Self::default() }
    }

    pub(super) fn follow_up_now(&mut self, now_ms: u64) {
        self.follow_up_at = now_ms;
    }
}

impl Node {
    pub(super) fn probes_timeout(&self) -> Option<u64> {
        let probes = &self.local.copies.probes;
        let round = (!probes.round.is_empty()).then_some(probes.next_at);
        probes.running.is_none().then(|| round.map_or(probes.follow_up_at, |at| at.min(probes.follow_up_at)))
    }

    /// Begins the next probe, if one is due.
    pub(super) fn step_probes(&mut self) {
        let now_ms = self.now.monotonic_ms;
        if self.local.copies.probes.running.is_some() {
            return;
        }
        if now_ms >= self.local.copies.probes.follow_up_at {
            self.queue_probes();
        }
        let probes = &mut self.local.copies.probes;
        if now_ms >= probes.next_at
            && let Some(resource) = probes.round.first().cloned()
        {
            probes.next_at = now_ms + probes.gap_ms;
            if self.plan_probes() {
                self.local.copies.probes.round.remove(&resource);
                if self.replica.expected(self.me().host, &resource) == ExpectedState::Inactive {
                    self.begin_probe(resource);
                }
            }
        }
        while self.local.copies.probes.running.is_none()
            && let Some(resource) = self.local.copies.probes.follow_ups.pop_first()
            && self.plan_probes()
        {
            self.begin_probe(resource);
        }
    }

    /// Queues the resources with foreign copies, and a new round when its time has come.
    fn queue_probes(&mut self) {
        let (host, now_ms, replica) = (self.me().host, self.now.monotonic_ms, &self.replica);
        let of_others = self.reports_of_others().into_values().flat_map(|report| report.foreign.into_keys());
        let own = &self.local.copies.report;
        let disputed = of_others.filter(|resource| replica.active_since(host, resource).is_some());
        let follow_ups = disputed.chain(own.foreign.keys().chain(own.confirmed.keys()).cloned());
        let probes = &mut self.local.copies.probes;
        probes.follow_ups = follow_ups.filter(|resource| !replica.is_listed(resource)).collect();
        let interval_ms = properties::recheck_interval_ms(replica.cib());
        if probes.round.is_empty() && now_ms >= probes.round_began_at.saturating_add(interval_ms) {
            let resources =
                replica.hosts.get(&host).into_iter().flat_map(|record| record.status.resources.keys());
            let is_limited = |id: &str| replica.runs_once(id) || replica.promoted_max(id).is_some();
            probes.round = resources.filter(|id| is_limited(id) && !replica.is_listed(id)).cloned().collect();
            probes.gap_ms = (interval_ms / probes.round.len().max(1) as u64).clamp(GAP_MS.0, GAP_MS.1);
            // Rules can depend on the time, and on node attributes.
            (probes.round_began_at, probes.planned) = (now_ms, None);
        }
        let next_round_at = Some(probes.round_began_at.saturating_add(interval_ms)).filter(|at| *at > now_ms);
        probes.follow_up_at = next_round_at.unwrap_or(u64::MAX).min(now_ms + FOLLOW_UP_INTERVAL_MS);
    }

    /// Runs the scheduler to plan this host's probes as if it had no history. They then obey `resource-discovery` and
    /// `enable-startup-probes`, and get the same parameters as any other probe. Returns false if the orders are outdated and it
    /// is too early to plan again.
    fn plan_probes(&mut self) -> bool {
        let (host, now_ms) = (self.me().host, self.now.monotonic_ms);
        match &self.local.copies.probes.planned {
            Some((digest, _)) if digest == self.replica.digest() => return true,
            Some((_, at)) if now_ms < at + REPLAN_INTERVAL_MS => return false,
            _ => {}
        }
        let Some(own) = self.replica.hosts.get(&host) else { return false };
        let status = HostStatus { attributes: own.status.attributes.clone(), ..HostStatus::default() };
        let (empty, down) = (HostStatus::default(), HostState::Down { proof: None });
        let snapshots = self.replica.hosts.iter().map(|(&id, record)| {
            let (host_state, status) =
                if id == host { (&HostState::Member, &status) } else { (&down, &empty) };
            status_xml::HostSnapshot { host: id, uname: &record.uname, host_state, status }
        });
        let mut cib = self.replica.cib().clone();
        let root = cib.root().node();
        cib.document_mut().set_attribute(root, "have-quorum", "1");
        status_xml::write(&mut cib, snapshots);
        let plan = hafen_scheduler::schedule(&cib, self.now.epoch_seconds());
        let orders = plan.actions.iter().filter_map(|action| driver::probe_order(action, self.now));
        let local = orders
            .filter(|order| order.host == host && order.remote_node.is_none() && !order.is_of_connection());
        self.local.copies.probes.orders = local.map(|order| (order.resource.clone(), order)).collect();
        self.local.copies.probes.planned = Some((self.replica.digest().to_owned(), now_ms));
        true
    }

    fn begin_probe(&mut self, resource: String) {
        let (host, reports) = (self.me().host, self.reports_of_others());
        if self.is_in_maintenance(host, &resource) || self.replica.has_pending_operation(host, &resource) {
            return;
        }
        let Some(order) =
            self.local.copies.probes.orders.get(&resource).cloned().and_then(Admitted::without_claim)
        else {
            // The resource was deleted, or must not be probed here any more.
            self.record_probe(&resource, false, &reports);
            return self.encode_report();
        };
        self.outputs.push_back(Output::Copies(CopyCommand::Probe(Box::new(order))));
        self.local.copies.probes.running = Some(Running { resource, reports, is_cancelled: false });
    }

    /// Kills the probe of a resource that the cluster begins to operate on. Agents do not expect two actions at a time.
    pub(super) fn cancel_overtaken_probe(&mut self) {
        let host = self.me().host;
        if let Some(running) = &mut self.local.copies.probes.running
            && !running.is_cancelled
            && self.replica.has_pending_operation(host, &running.resource)
        {
            running.is_cancelled = true;
            self.outputs.push_back(Output::Copies(CopyCommand::CancelProbe));
        }
    }

    pub(super) fn probe_ended(&mut self, rc: Option<i32>) {
        let probes = &mut self.local.copies.probes;
        // After a slow probe, a follow-up gets its turn before the round goes on.
        probes.next_at = probes.next_at.max(self.now.monotonic_ms + 1);
        let Some(running) = probes.running.take().filter(|running| !running.is_cancelled) else { return };
        let is_active = match rc {
            Some(history::RC_NOT_RUNNING) => false,
            Some(0 | history::RC_DEGRADED) => self.replica.promoted_max(&running.resource).is_none(),
            Some(rc) if is_promoted(rc) => true,
            _ => return,
        };
        self.record_probe(&running.resource, is_active, &running.reports);
    }

    fn record_probe(&mut self, resource: &str, is_active: bool, reports: &Reports) {
        let copy = is_active.then(|| VmCopy { is_running: true, ..VmCopy::default() });
        self.copy_checked(
            resource,
            copy,
            ActiveSince { at: self.now.epoch_seconds(), is_exact: false },
            false,
            reports,
        );
    }
}
