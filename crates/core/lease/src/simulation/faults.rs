//! The faults of a simulated cluster, and the random acts of its daemons.

use super::io::{DiskFault, Fault};
use super::{Event, Mistake, World};
use crate::disk::SlotCopy;
use crate::{Host, Leave, ProofKind, ProofRequest};

/// The length of a run.
const RUN_MS: u64 = 400_000;
/// The error of a clock, in thousandths. Real clocks are a hundred times better.
const DRIFT: u64 = 20;

impl World {
    /// Runs a seed.
    pub(super) fn play(seed: u64, mistake: Option<Mistake>) -> Self {
        let hosts = [2, 2, 3, 2, 4, 2, 3, 5][(seed % 8) as usize];
        let mut world = Self::new(hosts, seed, mistake);
        (world.is_hostile, world.lists_differ) = (true, hosts > 2 && seed.is_multiple_of(3));
        world.loses_quorum = seed.is_multiple_of(5);
        for host in 1..=hosts {
            let rate = 1_000 - DRIFT + world.random.below(3) * DRIFT;
            let starts_at_once = world.random.percent(80);
            (world.machine(host).rate, world.machine(host).starts_at_once) = (rate, starts_at_once);
        }
        world.after(2_000, Event::Fault);
        world.run(RUN_MS);
        world
    }

    fn any_host(&mut self) -> Host {
        1 + self.random.below(self.machines.len() as u64) as Host
    }

    fn other_host(&mut self, host: Host) -> Host {
        let count = self.machines.len() as Host;
        1 + (host + self.random.below(u64::from(count) - 1) as Host) % count
    }

    /// Strikes a host with up to three faults and acts at once.
    pub(super) fn fault(&mut self) {
        let pause_ms = self.random.below(25_000);
        self.after(pause_ms, Event::Fault);
        let host = self.any_host();
        let other = self.other_host(host);
        for _ in 0..=self.random.below(3) {
            if self.random.percent(50) {
                self.break_something(host, other)
            } else {
                self.daemon_acts(host, other)
            }
        }
        if self.random.percent(50) {
            let kind = if self.random.percent(60) { ProofKind::Fence } else { ProofKind::Watch };
            self.ask_for_proof(other, host, kind);
        }
    }

    fn break_something(&mut self, host: Host, other: Host) {
        let lasts_ms = 1_000 + self.random.below(100_000);
        let kind = [Fault::Stalls, Fault::HoldsAnswer, Fault::Fails][self.random.below(3) as usize];
        match self.random.below(14) {
            0..=2 => self.break_disk(host, kind, lasts_ms),
            3 => self.cut_network(host, lasts_ms),
            4..=6 => {
                self.break_disk(host, kind, lasts_ms);
                self.cut_network(host, lasts_ms);
            }
            7 => {
                // The path delivers a held answer, and then stalls.
                self.break_disk(host, Fault::HoldsAnswer, lasts_ms / 4);
                self.cut_network(host, lasts_ms);
                self.machine(host).next_disk =
                    Some(DiskFault { until_ms: self.now_ms + lasts_ms, kind: Fault::Stalls });
            }
            8 => {
                let delay_ms = self.random.percent(50).then(|| self.random.below(20_000));
                self.links.insert((other, host), (self.now_ms + lasts_ms, delay_ms));
            }
            9 => {
                self.power_off(host);
                self.after(2_000 + lasts_ms / 2, Event::Boots(host));
                if self.random.percent(30) && self.is_up(other) {
                    self.machine(other).order.off.insert(host);
                    self.send_order(other);
                }
            }
            10 | 11 => self.kill_executor(other, lasts_ms / 25),
            12 => self.machine(host).hangs_until_ms = self.now_ms + lasts_ms / 12,
            _ => self.spoil(host, (lasts_ms % 2) as usize, SlotCopy::Damaged(lasts_ms)),
        }
    }

    pub(super) fn break_disk(&mut self, host: Host, kind: Fault, lasts_ms: u64) {
        self.machine(host).disk = DiskFault { until_ms: self.now_ms + lasts_ms, kind };
    }

    pub(super) fn cut_network(&mut self, host: Host, lasts_ms: u64) {
        for other in self.slots.keys() {
            self.links
                .extend([(host, *other), (*other, host)].map(|link| (link, (self.now_ms + lasts_ms, None))));
        }
    }

    /// Whether a host's executor takes orders.
    fn is_up(&self, host: Host) -> bool {
        let machine = &self.machines[&host];
        machine.lease.is_some() && machine.hangs_until_ms <= self.now_ms
    }

    pub(super) fn ask_for_proof(&mut self, prover: Host, host: Host, kind: ProofKind) {
        let (id, is_up) = (self.events.to_string(), self.is_up(prover));
        let order = &mut self.machine(prover).order;
        if is_up && order.leave.is_none() && order.hosts.contains(&host) {
            order.members.remove(&host);
            order.proofs.retain(|_, request| request.host != host);
            order.proofs.insert(id, ProofRequest { host, kind });
            self.send_order(prover);
        }
    }

    /// Lets a host count another as a member.
    pub(super) fn admit(&mut self, host: Host, other: Host) {
        let machine = self.machine(host);
        machine.taken_over.remove(&other);
        machine.order.proofs.retain(|_, request| request.host != other);
        machine.order.members.insert(other);
        machine.order.off.remove(&other);
        (machine.order.alone, machine.order.without_quorum) = (None, false);
        self.send_order(host);
    }

    /// Lets a host lose quorum, and perhaps stop its VM.
    pub(super) fn lose_quorum(&mut self, host: Host, stops_vm: bool) {
        let machine = self.machine(host);
        machine.order.members.clear();
        (machine.order.alone, machine.order.without_quorum) = (None, true);
        if stops_vm {
            machine.runs_until_ms = 0;
        }
        self.send_order(host);
    }

    fn daemon_acts(&mut self, host: Host, other: Host) {
        if !self.is_up(host) {
            return;
        }
        let (now_ms, roll, lists_differ) = (self.now_ms, self.random.below(1_000), self.lists_differ);
        let (act, loses_quorum) = (self.random.below(16), self.loses_quorum);
        let machine = self.machine(host);
        match act {
            0 | 1 | 14 if loses_quorum => self.lose_quorum(host, roll < 800),
            0..=4 => self.admit(host, other),
            5 | 6 => machine.order.alone = Some(now_ms),
            7 => self.commit_alone(host),
            8 | 9 => {
                if let Some(settings) = &mut machine.settings {
                    settings.timings.lease_ms = [12_000, 30_000, 60_000][(roll % 3) as usize];
                    settings.timings.margin_ms = settings.timings.lease_ms / 8 + 500;
                    settings.timings.watchdog_ms = [2_000, 5_000][(roll % 2) as usize];
                }
            }
            10 if machine.order.leave.is_none() => {
                let leave = if roll < 500 { Leave::Released } else { Leave::Exempt };
                machine.runs_until_ms = if leave == Leave::Released { 0 } else { machine.runs_until_ms };
                machine.order.leave = Some(leave);
                machine.order.proofs.clear();
                machine.taken_over.clear();
            }
            11 if lists_differ => {
                let _ = machine.order.hosts.remove(&other) || machine.order.hosts.insert(other);
                machine.order.proofs.retain(|_, request| request.host != other);
            }
            12 if roll < 300 => self.switch_off(),
            13 => self.start_vm(host),
            _ => machine.order.leave = None,
        }
        let settings = self.settings();
        self.machine(host).settings.get_or_insert(settings);
        self.send_order(host);
    }

    /// Commits a change on one host, if its slot says `alone`.
    fn commit_alone(&mut self, host: Host) {
        let now_ms = self.now_ms;
        let machine = self.machine(host);
        let is_written = machine.report.as_ref().is_some_and(|report| report.alone == machine.order.alone);
        if is_written && machine.order.alone.is_some() {
            machine.order.version[1] = now_ms;
        }
    }

    /// Commits the removal of the lease. Each host takes the next activation at a later time of its own.
    fn switch_off(&mut self) {
        let hosts: Vec<Host> = self.machines.keys().copied().collect();
        if hosts.iter().any(|host| self.machines[host].booted_ms.is_some() && !self.is_up(*host)) {
            return;
        }
        self.activation += 1;
        for machine in self.machines.values_mut() {
            (machine.settings, machine.order.proofs) = Default::default();
            machine.taken_over.clear();
        }
        hosts.into_iter().for_each(|host| self.send_order(host));
    }
}
