//! Two simulated operators. One follows the advice in the status exactly, as soon as its precondition is true. The other wrongly
//! confirms that a running host is off.
//!
//! A confirmation is handled as on real hosts: the fence devices are queried first, and it is refused
//! if one reports "on". The wrong operator does not act if the device that could refuse him does not reply, because nothing would
//! then protect the cluster from his mistake.

use std::collections::BTreeSet;

use hafen_api::{Advice, FenceCheck, Request, StatusReport};
use hafen_bus_model::sequencer::Input as NetworkInput;
use hafen_protocol::{HostId, MemberId, Transmission};

use super::{ScheduledEvent, World, requests};
use crate::configuration::uname;
use crate::device::PowerScope;
use crate::fault::FaultKind;
use crate::invariants::Invariant;
use crate::mutant::Mutant;
use crate::rng::{Bounds, bounds};
use crate::situations::Situation;

use hafen_node::Input;

/// Interval at which the operator requests a status.
const STATUS_INTERVAL_MS: Bounds = bounds(40_000, 90_000);
/// Interval at which the operator reads a node's advice directly.
const HURRIES_MS: Bounds = bounds(1_000, 20_000);
/// Interval between wrong confirmations.
const ERRS_MS: Bounds = bounds(20_000, 300_000);
/// Time for which a host is off when it is power-cycled by hand.
const BY_HAND_MS: u64 = 3_000;
/// Duration of the queries to the fence devices before a confirmation counts.
const ASKED_MS: Bounds = bounds(200, 4_000);
/// Time after a confirmation within which a double run of a resource that it released is attributed to it, in microseconds.
const CONFIRMATION_US: u64 = 300_000_000;

fn host_of(name: &str) -> Option<HostId> {
    name.strip_prefix("host")?.parse().ok().map(HostId)
}

impl World {
    /// Requests the status of a random host for the operator.
    pub(super) fn operator_checks_status(&mut self) {
        let ms = self.rng.within(STATUS_INTERVAL_MS);
        self.after_ms(ms, ScheduledEvent::OperatorChecksStatus);
        let daemons: Vec<MemberId> = self.hosts.values().filter_map(|host| host.member()).collect();
        let Some(&to) = self.rng.pick(&daemons) else { return };
        self.feed(to, Input::Client { request: requests::OPERATOR_STATUS, body: Request::Status });
    }

    /// Reads a random node's advice, often enough that advice is also followed at the worst moment. This sends no request, so it
    /// does not affect the node.
    pub(super) fn operator_hurries(&mut self) {
        let ms = self.operator_rng.within(HURRIES_MS);
        self.after_ms(ms, ScheduledEvent::OperatorHurries);
        self.repair_kept_off();
        let daemons: Vec<MemberId> = self.hosts.values().filter_map(|host| host.member()).collect();
        let Some(&at) = self.operator_rng.pick(&daemons) else { return };
        let daemon = self.hosts.get(&at.host).and_then(|host| host.daemon.as_ref());
        if let Some(advice) = daemon.filter(|daemon| !daemon.hangs).map(|daemon| daemon.node.advice()) {
            self.operator_reads(at, &advice);
        }
    }

    /// Follows each piece of advice whose precondition is true.
    pub(super) fn operator_reads(&mut self, at: MemberId, advice: &[Advice]) {
        for advice in advice {
            if let Advice::Restart { host } = advice {
                self.restart_by_hand(host);
            }
            let host = advice.needs_off().and_then(host_of);
            let Some(host) = host.filter(|&host| self.is_without_power(host)) else { continue };
            if matches!(advice, Advice::ProceedWithout { .. }) {
                self.keep_off(host);
            }
            self.submit_confirmation(at, host, advice.clone());
        }
    }

    /// Power-cycles a host.
    fn restart_by_hand(&mut self, name: &str) {
        let Some(id) = host_of(name) else { return };
        if self.power_off(id, "restarted by hand") {
            self.reach(Situation::RestartedByHand);
            self.after_ms(BY_HAND_MS, ScheduledEvent::PowerOn(id));
        }
    }

    /// Lets the second operator wrongly confirm that a running host is off.
    pub(super) fn operator_errs(&mut self) {
        let ms = self.operator_rng.within(ERRS_MS);
        self.after_ms(ms, ScheduledEvent::OperatorErrs);
        let running: Vec<HostId> =
            self.hosts.values().filter(|host| host.powered).map(|host| host.id).collect();
        let Some(&host) = self.operator_rng.pick(&running) else { return };
        let others = self.hosts.values().filter(|other| other.id != host);
        let daemons: Vec<MemberId> = others.filter_map(|host| host.member()).collect();
        let Some(&at) = self.operator_rng.pick(&daemons) else { return };
        let name = uname(host.0);
        let proceeds = self.operator_rng.chance(500);
        let advice =
            if proceeds { Advice::ProceedWithout { host: name } } else { Advice::ConfirmOff { host: name } };
        let believed = self.mutant == Some(Mutant::BelieveHumans);
        let checks = self.read_power(at, host);
        let all_answer = !checks.is_empty() && checks.iter().all(|check| check.succeeded);
        if believed || FenceCheck::contradicting(&uname(host.0), &checks).is_some() || all_answer {
            self.verify_with_devices(at, host, advice, &checks);
        }
    }

    /// Submits a confirmation that a host is off. It is refused if a fence device reports that the host has power.
    fn submit_confirmation(&mut self, at: MemberId, host: HostId, advice: Advice) {
        let checks = self.read_power(at, host);
        self.verify_with_devices(at, host, advice, &checks);
    }

    fn verify_with_devices(&mut self, at: MemberId, host: HostId, advice: Advice, checks: &[FenceCheck]) {
        let name = uname(host.0);
        if FenceCheck::contradicting(&name, checks).is_some() && self.mutant != Some(Mutant::BelieveHumans) {
            self.note(Some(at.host), format_args!("the confirmation that {name} is off is refused"));
            return self.reach(Situation::WordRefused);
        }
        let ms = self.operator_rng.within(ASKED_MS);
        self.after_ms(ms, ScheduledEvent::ConfirmationAccepted(at, advice));
    }

    /// Passes a confirmation to the node, after no fence device has contradicted it.
    pub(super) fn accept_confirmation(&mut self, at: MemberId, advice: &Advice) {
        let Some(name) = advice.needs_off().filter(|_| self.still_runs(at)) else { return };
        let (host, origin) = (name.to_owned(), "operator".to_owned());
        let (text, body) = match advice {
            Advice::ProceedWithout { .. } => ("proceeds without", Request::ProceedWithout { host, origin }),
            _ => ("confirms the end of", Request::ConfirmOff { host, origin }),
        };
        self.note(Some(at.host), format_args!("an operator {text} {name}"));
        self.narrate(format_args!("an operator at host{} {text} {name}", at.host));
        self.reach(Situation::OperatorProceeds);
        // A host that has power after all keeps running, unaware of the confirmation.
        let divides =
            |left: &HostId| matches!(advice, Advice::ProceedWithout { .. }) || !self.is_without_power(*left);
        if let Some(left) = host_of(name).filter(divides) {
            self.divided.insert((at.host, left));
        }
        self.note_set_free(at, name);
        self.on_manual_confirmation(at.host);
        self.feed(at, Input::Client { request: requests::OPERATOR_CONFIRMATION, body });
    }

    /// Records the resources that a confirmation may let start elsewhere, as the receiving node knows them.
    fn note_set_free(&mut self, at: MemberId, name: &str) {
        let Some(node) = self.hosts.get(&at.host).and_then(|host| host.node()) else { return };
        let record = node.replica().hosts.values().find(|record| record.uname == name);
        let free: Vec<String> =
            record.into_iter().flat_map(|record| record.status.resources.keys().cloned()).collect();
        let now_us = self.now_us;
        self.set_free.extend(free.into_iter().map(|resource| (resource, now_us)));
    }

    /// Returns the invariant that a double run of this resource violates.
    pub(super) fn blame(&self, resource: &str) -> Invariant {
        match self.set_free.get(resource) {
            Some(&us) if us + CONFIRMATION_US > self.now_us => Invariant::AdviceIsSafe,
            _ if self.agents.active(resource).iter().any(|node| self.remotes.contains_key(node)) => {
                Invariant::RemoteRunsOnce
            }
            _ => Invariant::AtMostOneActive,
        }
    }

    /// Whether an operator on site would find the host without power, or removed.
    fn is_without_power(&self, id: HostId) -> bool {
        self.hosts.get(&id).is_none_or(|host| !host.powered)
    }

    /// Keeps a host off, as an operator must who proceeds without it.
    fn keep_off(&mut self, id: HostId) {
        if let Some(host) = self.hosts.get_mut(&id).filter(|host| host.repairable) {
            host.repairable = false;
            host.cut = true;
            self.kept_off.insert(id);
        }
    }

    /// Repairs the hosts that were kept off, unless the network is partitioned.
    fn repair_kept_off(&mut self) {
        let parts = |index: &usize| {
            let kind = self.fault(*index).kind;
            matches!(kind, FaultKind::Partition | FaultKind::Isolation | FaultKind::Mute | FaultKind::Deaf)
        };
        if !self.active.keys().any(parts) {
            for id in std::mem::take(&mut self.kept_off) {
                self.repair(id);
            }
        }
    }

    /// Returns the power state of host `id` as each fence device reports it to the daemon `at`.
    fn read_power(&mut self, at: MemberId, id: HostId) -> Vec<FenceCheck> {
        let name = uname(id.0);
        let Some(node) = self.hosts.get(&at.host).and_then(|host| host.node()) else { return Vec::new() };
        let mut checks = Vec::new();
        for check in node.fence_checks() {
            if !check.allowed || !check.targets.iter().any(|(target, _)| *target == name) {
                continue;
            }
            let fault_rates = self.devices.fault_rates;
            let reach = PowerScope::of(&check.device.agent, &check.device.parameters);
            let behaves = fault_rates.boards_only && reach != Some(PowerScope::Board);
            let silent =
                !behaves && self.operator_rng.chance((fault_rates.fails + fault_rates.hangs).min(999));
            let power = reach.filter(|_| !silent).and_then(|reach| self.has_power(reach, id));
            checks.push(FenceCheck {
                device: check.device.id,
                target: Some(name.clone()),
                by: uname(at.host.0),
                action: "status".to_owned(),
                succeeded: power.is_some(),
                answer: power.map_or("", |on| if on { "on" } else { "off" }).to_owned(),
                took_ms: 0,
            });
        }
        checks
    }

    /// Handles a node's request to the bus to proceed without some hosts: their votes are not expected any more.
    pub(super) fn proceed_without(&mut self, from: MemberId, hosts: BTreeSet<HostId>) {
        self.quorum.proceed(from.host, &hosts);
        self.count_quorum();
        self.quorum_moves();
        self.network(NetworkInput::Transmit { from, transmission: Transmission::ProceedWithout(hosts) });
    }

    /// Applies an operator's confirmation to the checks: the hosts in this partition may fence, and changes acknowledged earlier
    /// may be lost.
    fn on_manual_confirmation(&mut self, at: HostId) {
        self.clients.promises_end();
        let ring = self.quorum.ring(at);
        let ids: Vec<HostId> = self
            .hosts
            .keys()
            .copied()
            .filter(|&id| id == at || (ring.is_some() && self.quorum.ring(id) == ring))
            .collect();
        for id in ids {
            if let Some(host) = self.hosts.get_mut(&id) {
                host.may_fence = true;
            }
        }
    }

    /// Checks that every resource with an alarm really ran twice. Skipped in runs with lying agents or a mutant.
    pub(super) fn check_alarms(&mut self, report: &StatusReport) {
        let lie = self.options.faults.iter().any(|fault| fault.kind == FaultKind::LyingAgents);
        let untrue = |alarm: &&hafen_api::Alarm| !self.ran_twice.contains(&alarm.resource);
        if lie || self.mutant.is_some() {
            return;
        }
        if let Some(alarm) = report.alarms.iter().find(untrue) {
            let text = format!("{} is reported to have run on {}", alarm.resource, alarm.hosts_in_words());
            self.violate(Invariant::AlarmsAreTrue, text);
        }
    }
}
