//! The lease disk and the executors' renewals, in runs of the kind `lease`. The disk stalls and fails, for one host or for all, and
//! an administrator changes its timings, replaces it and removes it. The simulation of `hafen-lease` adds late writes and drift.

use std::collections::BTreeMap;

use hafen_api::lease::disk::{Copies, Reading, Round, SlotCopy};
use hafen_api::lease::{Output, Packet, ResetCause, Verdict};
use hafen_api::{Edit, Request};
use hafen_executor_core::wire::ExecutorEvent;
use hafen_node::Input;
use hafen_protocol::{HostId, MemberId};

use super::{ScheduledEvent, World, requests};
use crate::configuration::fencing::Fencing;
use crate::host::Host;
use crate::invariants::Invariant;
use crate::options::{CALM_START_MS, Options};
use crate::rng::{Bounds, SeededRng, bounds};
use crate::seed::Kind;

const ROUND_MS: Bounds = bounds(1, 40);
const PACKET_MS: Bounds = bounds(1, 20);
const FAULT_EVERY_MS: Bounds = bounds(20_000, 200_000);
const OUTAGE_MAXIMUM_MS: u64 = 90_000;
const OUTAGE_MS: Bounds = bounds(2_000, OUTAGE_MAXIMUM_MS);
/// A host may lose the disk for this many times as long. It then boots, and is cut off, without a lease.
const LOSS_FACTOR: u64 = 10;
/// The longest lease that the administrator sets.
const LEASE_MAXIMUM_MS: u64 = 45_000;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum LeaseEvent {
    /// A round of the executor with this number ends, unless the disk stalls.
    RoundEnds(HostId, u64, Box<Round>),
    Arrives(Box<Packet>),
    Fault,
}

/// An outage of the disk on one host.
#[derive(Debug, Clone, Copy, Default)]
struct Outage {
    until_ms: u64,
    /// Whether I/O fails. Otherwise it waits.
    fails: bool,
}

pub(super) struct LeaseDisks {
    /// The slots of each disk, by its path.
    slots: BTreeMap<(String, u32), Copies>,
    outages: BTreeMap<HostId, Outage>,
    /// The number of each host's executor. The round of an earlier one never ends.
    executors: BTreeMap<HostId, u64>,
    rng: SeededRng,
}

impl LeaseDisks {
    pub(super) fn new(options: &Options) -> Self {
        let rng = SeededRng::new(options.run_seed(), "lease disk");
        Self { slots: BTreeMap::new(), outages: BTreeMap::new(), executors: BTreeMap::new(), rng }
    }

    /// Ends the losses of the disk no later than any other outage.
    pub(super) fn end_losses(&mut self, now_ms: u64) {
        for outage in self.outages.values_mut() {
            outage.until_ms = outage.until_ms.min(now_ms + OUTAGE_MAXIMUM_MS);
        }
    }

    pub(super) fn executor_started(&mut self, id: HostId) {
        *self.executors.entry(id).or_default() += 1;
    }
}

impl World {
    pub(super) fn begin_lease_faults(&mut self) {
        if self.options.seed.kind == Kind::Lease {
            self.after_ms(CALM_START_MS, ScheduledEvent::Lease(LeaseEvent::Fault));
        }
    }

    pub(super) fn lease_event(&mut self, event: LeaseEvent) {
        match event {
            LeaseEvent::RoundEnds(id, executor, round) => self.lease_round_ends(id, executor, round),
            LeaseEvent::Arrives(packet) => {
                let (id, from) = (HostId(packet.to), HostId(packet.from));
                let (now_ms, cuts) = (self.now_of(id).monotonic_ms, self.sequencer.cuts());
                let is_cut = cuts.contains(&(from, id)) || cuts.contains(&(id, from));
                if let Some(host) = self.hosts.get_mut(&id).filter(|host| host.executor.alive && !is_cut) {
                    host.executor.lease.receive_packet(*packet, now_ms);
                    self.tend_watchdog(id);
                    self.executor_runs(id);
                }
            }
            LeaseEvent::Fault => self.lease_fault(),
        }
    }

    /// Carries out the outputs of a host's lease.
    pub(super) fn lease_runs(&mut self, id: HostId) {
        while let Some(host) = self.hosts.get_mut(&id)
            && let Some(output) = host.executor.lease.poll_output()
        {
            match output {
                Output::Save(saved) => host.executor.saved_lease = Some(*saved),
                Output::Round(round) => {
                    let executor = self.lease.executors.get(&id).copied().unwrap_or(0);
                    let ms = self.lease.rng.within(ROUND_MS);
                    self.after_ms(ms, ScheduledEvent::Lease(LeaseEvent::RoundEnds(id, executor, round)));
                }
                Output::Send(packet) => {
                    let ms = self.lease.rng.within(PACKET_MS);
                    self.after_ms(ms, ScheduledEvent::Lease(LeaseEvent::Arrives(packet)));
                }
                Output::Report(report) => {
                    // A host that has watched the other one fall silent may fence it, although it has booted.
                    let mut verdicts = report.iter().flat_map(|report| &report.verdicts);
                    host.may_fence |=
                        verdicts.any(|(id, verdict)| id.starts_with("watch") && *verdict == Verdict::Off);
                    let state = report
                        .as_ref()
                        .map(|one| (one.own.state, one.own.disk, one.own.network, &one.verdicts));
                    self.note(Some(id), format_args!("lease: {state:?}"));
                    self.send_to_daemon(id, ExecutorEvent::Lease { report });
                }
            }
        }
    }

    fn lease_round_ends(&mut self, id: HostId, executor: u64, round: Box<Round>) {
        let is_alive = self.hosts.get(&id).is_some_and(|host| host.executor.alive);
        if !is_alive || self.lease.executors.get(&id) != Some(&executor) {
            return;
        }
        let outage = self.lease.outages.get(&id).copied().unwrap_or_default();
        let left_ms = outage.until_ms.saturating_sub(self.now_ms()).min(OUTAGE_MAXIMUM_MS);
        if left_ms > 0 && !outage.fails {
            return self.after_ms(left_ms, ScheduledEvent::Lease(LeaseEvent::RoundEnds(id, executor, round)));
        }
        let slots = &mut self.lease.slots;
        if let Some(slot) = round.slot.as_ref().filter(|_| left_ms == 0) {
            let copy = SlotCopy::Valid(slot.clone());
            slots.insert((round.path.clone(), slot.host), Copies([copy.clone(), copy]));
        }
        let read = |host: &u32| {
            let copies = slots.get(&(round.path.clone(), *host)).cloned();
            (*host, copies.unwrap_or(Copies([SlotCopy::Blank, SlotCopy::Blank])))
        };
        let reading = Reading { is_ours: true, slots: round.hosts.iter().map(read).collect() };
        let result = if left_ms == 0 { Ok(reading) } else { Err("I/O error".to_owned()) };
        let now_ms = self.now_of(id).monotonic_ms;
        if let Some(host) = self.hosts.get_mut(&id) {
            host.executor.lease.round_ended(round.number, result, now_ms);
        }
        self.tend_watchdog(id);
        self.executor_runs(id);
    }

    /// Lets the disk fail, or the administrator change the lease. A removed lease disk is always added again first.
    fn lease_fault(&mut self) {
        let ms = self.lease.rng.within(if self.quiet { bounds(20_000, 30_000) } else { FAULT_EVERY_MS });
        self.after_ms(ms, ScheduledEvent::Lease(LeaseEvent::Fault));
        let members: Vec<MemberId> = self.hosts.values().filter_map(Host::member).collect();
        let Some(&member) = self.lease.rng.pick(&members) else { return };
        let node = self.hosts.get(&member.host).and_then(Host::node);
        let is_removed = node.is_some_and(|node| node.replica().cib().lease_disk().is_none());
        let rng = &mut self.lease.rng;
        let (name, value) = match rng.within(bounds(0, 9)) {
            _ if is_removed => ("lease-disk", Some("/dev/lease0".to_owned())),
            _ if self.quiet => return,
            0 => ("lease-timeout", Some(format!("{}s", rng.within(bounds(15, LEASE_MAXIMUM_MS / 1_000))))),
            1 => ("lease-disk", Some(format!("/dev/lease{}", rng.within(bounds(0, 1))))),
            2 if self.options.configuration.how != Fencing::Lease => ("lease-disk", None),
            _ => return self.lease_disk_fails(member.host),
        };
        let text = format!("the administrator sets {name} to {}", value.as_deref().unwrap_or("nothing"));
        self.note(Some(member.host), &text);
        self.narrate(text);
        let (edits, origin) =
            (vec![Edit::Property { name: name.to_owned(), value }], "the administrator".to_owned());
        let body = Request::Change { edits, without_quorum: false, origin, written: None };
        let request = requests::CLEANUPS + self.agenda_counter;
        self.feed(member, Input::Client { request, body });
    }

    fn lease_disk_fails(&mut self, victim: HostId) {
        let (is_for_all, fails) = (self.lease.rng.chance(500), self.lease.rng.chance(400));
        let factor = if fails && !is_for_all { LOSS_FACTOR } else { 1 };
        let lasts_ms = self.lease.rng.within(OUTAGE_MS) * factor;
        let outage = Outage { until_ms: self.now_ms() + lasts_ms, fails };
        for id in self.hosts.keys().filter(|id| is_for_all || **id == victim) {
            let known = self.lease.outages.entry(*id).or_default();
            *known = Outage { until_ms: known.until_ms.max(outage.until_ms), fails };
        }
        let hosts = if is_for_all { "all hosts".to_owned() } else { format!("host{victim}") };
        let text =
            format!("the lease disk {} on {hosts} for {lasts_ms} ms", if fails { "fails" } else { "stalls" });
        self.note(None, &text);
        self.narrate(text);
    }

    /// Checks a reset by the watchdog: a lease expires only on a host that has lacked the disk or its executor.
    pub(super) fn check_lease_reset(&mut self, id: HostId) {
        let (uptime_ms, now_ms) = (self.now_of(id).monotonic_ms, self.now_ms());
        let Some(host) = self.hosts.get(&id).filter(|_| self.options.seed.kind == Kind::Lease) else {
            return;
        };
        let is_recent = |at_ms: u64| at_ms + LEASE_MAXIMUM_MS > now_ms;
        let lacked_disk = self.lease.outages.get(&id).is_some_and(|outage| is_recent(outage.until_ms));
        let is_explained = match host.executor.lease.reset_cause(uptime_ms) {
            _ if !host.executor.alive => true,
            Some(ResetCause::RequestedBy(_)) => true,
            Some(ResetCause::NotRenewed) | None => lacked_disk,
        };
        if !is_explained {
            self.violate(
                Invariant::NoFencingStorm,
                format!("host{id} is reset, although it could renew its lease"),
            );
        }
    }

    /// Returns the reason why the lease has not settled: it must count again once all faults have ended.
    pub(super) fn lease_unsettled(&self) -> Option<String> {
        let mut nodes = self.hosts.values().filter_map(Host::node);
        let is_wrong = self.options.seed.kind == Kind::Lease
            && nodes.any(|node| !node.replica().cib().counts_on_lease());
        is_wrong.then(|| "the lease does not count".to_owned())
    }
}
