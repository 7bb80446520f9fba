//! A simulation of hosts with leases: a disk with delays, hangs, errors and late writes, a network that loses, delays and repeats
//! packets, clocks that drift, and watchdogs that are fed at the worst moment.
//!
//! Its daemons are hostile. They start a VM whenever the lease allows it, and ask for proofs at random. The lease alone must keep
//! its promise: a host that is proven off runs nothing, and starts nothing until its prover admits it again, or has
//! given up its own lease.

mod faults;
mod io;
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use self::io::{Cells, DiskFault, Io};
use crate::{
    Host, Key, Lease, LeaseState, Order, Output, Packet, ProofKind, Report, Saved, Settings, Setup, Timings,
    Verdict,
};

/// A deliberate bug. Each leaves out one rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mistake {
    /// The watchdog is fed until the lease expires.
    FeedUntilExpiry,
    /// The watchdog's timeout counts once, without a delayed or last feed.
    CountWatchdogOnce,
    /// A renewal by disk counts from the end of its round.
    RenewFromEnd,
    /// A renewal by network counts from the answer.
    RenewFromAnswer,
    RenewWithMinority,
    /// An answer to an earlier boot renews the lease.
    AnswerOfAnyBoot,
    /// A renewal by network uses terms that are not on the disk yet.
    UnwrittenTerms,
    /// A shorter lease is written while the longer one still holds.
    KeepLongerLease,
    /// A host is bound by `armed` only when the write has completed.
    BindAfterWrite,
    /// A host without a lease writes `released` although it runs something.
    ReleaseWhileRunning,
    StartWithoutLease,
    /// A lease is taken by a round that has outlasted it.
    AcquireLate,
    IgnoreExclusion,
    /// A proof rests on a read from before the exclusion.
    JudgeBeforeExclusion,
    IgnoreLastAnswer,
    /// A new executor assumes that nobody was answered before it.
    ForgetAnswers,
    OneVoterSuffices,
    HangIsSilence,
    NoMargin,
    /// The observer waits for its own lease time, and not for that in the slot.
    OwnLeaseTime,
    ReadOneCopy,
    AnyActivation,
    IgnoreAlone,
    IgnoreExempt,
    IgnoreVersion,
    /// A host without quorum gives its lease up although it runs something.
    GiveUpWhileRunning,
    /// It gives up a lease that does not count for it yet, and so can start without one.
    GiveUpUncounted,
    /// It drops its deadline, and still counts as holding the lease.
    GiveUpOnlyDeadline,
}

/// SplitMix64.
struct Random(u64);

impl Random {
    fn below(&mut self, limit: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (mixed ^ (mixed >> 31)) % limit
    }

    fn percent(&mut self, percent: u64) -> bool {
        self.below(100) < percent
    }
}

enum Event {
    /// The executor's timer, which is void unless it is the host's latest.
    Wake(Host),
    Io(Box<Io>),
    Arrives(Box<Packet>),
    WatchdogExpires(Host),
    Boots(Host),
    ExecutorStarts(Host, u64),
    Fault,
}

/// A host. Times are real, unless they come from `clock_ms`.
#[derive(Default)]
struct Machine {
    /// When it booted, while it is on.
    booted_ms: Option<u64>,
    boots: u64,
    /// The speed of its clock, in thousandths.
    rate: u64,
    /// Its executor, and the number of that process.
    lease: Option<Lease>,
    process: u64,
    saved: Option<Saved>,
    wake_ms: u64,
    /// Its executor hangs until then.
    hangs_until_ms: u64,
    /// The timeout of its watchdog, and when that resets it.
    watchdog: Option<(u64, u64)>,
    is_watchdog_open: bool,
    /// Whether the watchdog gets one more feed just before it expires.
    has_last_feed: bool,
    order: Order,
    settings: Option<Settings>,
    report: Option<Report>,
    /// Until when its VM writes to the disk.
    runs_until_ms: u64,
    starts_at_once: bool,
    /// The hosts that it has proven off, and whose VMs it may run.
    taken_over: BTreeSet<Host>,
    disk: DiskFault,
    /// The fault that begins when the next round has returned.
    next_disk: Option<DiskFault>,
    resets: u32,
}

impl Machine {
    fn clock_ms(&self, now_ms: u64) -> u64 {
        1_000 + (now_ms - self.booted_ms.unwrap_or(now_ms)) * self.rate / 1_000
    }
}

struct World {
    now_ms: u64,
    random: Random,
    agenda: BTreeMap<(u64, u64), Event>,
    events: u64,
    mistake: Option<Mistake>,
    machines: BTreeMap<Host, Machine>,
    slots: BTreeMap<Host, Cells>,
    /// Until when packets from one host to another are lost, or else delayed by the given time.
    links: BTreeMap<(Host, Host), (u64, Option<u64>)>,
    /// Whether writes land late and packets are repeated.
    is_hostile: bool,
    /// Whether the hosts' lists may differ. A host cannot see the exclusion by one that it does not know.
    lists_differ: bool,
    /// Whether daemons report at random that they lack quorum.
    loses_quorum: bool,
    activation: u64,
    proofs: u32,
    violation: Option<String>,
}

impl World {
    /// Boots the hosts of a cluster without faults.
    fn new(hosts: u32, seed: u64, mistake: Option<Mistake>) -> Self {
        let mut world = Self {
            now_ms: 0,
            random: Random(seed),
            agenda: BTreeMap::new(),
            events: 0,
            mistake,
            machines: BTreeMap::new(),
            slots: (1..=hosts).map(|host| (host, Cells::default())).collect(),
            links: BTreeMap::new(),
            is_hostile: false,
            lists_differ: false,
            loses_quorum: false,
            activation: 1,
            proofs: 0,
            violation: None,
        };
        for host in 1..=hosts {
            let order = Order { host, hosts: (1..=hosts).collect(), ..Order::default() };
            let settings = Some(world.settings());
            world.machines.insert(
                host,
                Machine { rate: 1_000, order, settings, starts_at_once: true, ..Machine::default() },
            );
            let after_ms = world.random.below(1_000);
            world.after(after_ms, Event::Boots(host));
        }
        world
    }

    fn settings(&self) -> Settings {
        let (key, timings) = (Key::from_random([7; 16]), Timings::default());
        Settings { path: String::new(), key, activation: self.activation, timings, counts: true }
    }

    fn machine(&mut self, host: Host) -> &mut Machine {
        self.machines.get_mut(&host).expect("a host")
    }

    fn after(&mut self, after_ms: u64, event: Event) {
        self.events += 1;
        self.agenda.insert((self.now_ms + after_ms, self.events), event);
    }

    /// Runs for a time, or until the condition holds or the promise is broken. Returns the time that has passed.
    fn run_until(&mut self, limit_ms: u64, condition: impl Fn(&Self) -> bool) -> u64 {
        let began_ms = self.now_ms;
        while self.violation.is_none() && !condition(self) {
            let Some(next) = self.agenda.first_entry().filter(|next| next.key().0 <= began_ms + limit_ms)
            else {
                self.now_ms = began_ms + limit_ms;
                break;
            };
            let ((at_ms, _), event) = next.remove_entry();
            self.now_ms = at_ms;
            self.happen(event);
            assert!(self.events < 1_000 + self.now_ms, "the hosts are busy without a pause");
        }
        self.now_ms - began_ms
    }

    fn run(&mut self, ms: u64) {
        self.run_until(ms, |_| false);
    }

    fn happen(&mut self, event: Event) {
        let now_ms = self.now_ms;
        match event {
            Event::Wake(host) if self.machines[&host].wake_ms == now_ms => {
                self.machine(host).wake_ms = 0;
                self.input(host, Lease::handle_timeout);
            }
            Event::Wake(_) => {}
            Event::Io(io) => self.io_proceeds(*io),
            Event::Arrives(packet) => {
                self.input(packet.to, |lease, now_ms| lease.receive_packet(*packet, now_ms))
            }
            Event::WatchdogExpires(host) => self.watchdog_expires(host),
            Event::Boots(host) => self.boot(host),
            Event::ExecutorStarts(host, boots) if self.machines[&host].boots == boots => {
                self.start_executor(host)
            }
            Event::ExecutorStarts(..) => {}
            Event::Fault => self.fault(),
        }
    }

    fn boot(&mut self, host: Host) {
        let (now_ms, has_last_feed) = (self.now_ms, self.is_hostile && self.random.percent(60));
        let machine = self.machine(host);
        if machine.booted_ms.is_some() {
            return;
        }
        (machine.booted_ms, machine.boots, machine.has_last_feed) =
            (Some(now_ms), machine.boots + 1, has_last_feed);
        let Order { hosts, version, .. } = std::mem::take(&mut machine.order);
        machine.order = Order { host, boot: machine.boots.to_string(), hosts, version, ..Order::default() };
        self.start_executor(host);
    }

    fn start_executor(&mut self, host: Host) {
        let (now_ms, mistake) = (self.now_ms, self.mistake);
        let machine = self.machine(host);
        if machine.booted_ms.is_some() && machine.lease.is_none() {
            let mut lease = Lease::new(machine.saved.clone(), machine.clock_ms(now_ms));
            lease.mistake = mistake;
            (machine.lease, machine.process, machine.hangs_until_ms) = (Some(lease), machine.process + 1, 0);
            self.send_order(host);
        }
    }

    /// Cuts a host's power. The array may still hold writes of its VM.
    fn power_off(&mut self, host: Host) {
        let lag_ms = if self.is_hostile { 1_000 } else { 0 };
        let now_ms = self.now_ms;
        let machine = self.machine(host);
        machine.runs_until_ms = machine.runs_until_ms.min(now_ms + lag_ms);
        (machine.booted_ms, machine.lease, machine.saved, machine.report) = (None, None, None, None);
        (machine.watchdog, machine.is_watchdog_open) = (None, false);
        machine.taken_over.clear();
    }

    fn watchdog_expires(&mut self, host: Host) {
        let now_ms = self.now_ms;
        let machine = self.machine(host);
        let Some((timeout_ms, at_ms)) = machine.watchdog else { return };
        if at_ms > now_ms {
            return self.after(at_ms - now_ms, Event::WatchdogExpires(host));
        }
        if machine.has_last_feed && machine.is_watchdog_open {
            self.kill_executor(host, timeout_ms / 2);
            return self.after(0, Event::WatchdogExpires(host));
        }
        machine.resets += 1;
        self.power_off(host);
        let boot_ms = 5_000 + self.random.below(60_000);
        self.after(boot_ms, Event::Boots(host));
    }

    /// Kills an executor. The kernel feeds the watchdog when it closes the device.
    fn kill_executor(&mut self, host: Host, back_after_ms: u64) {
        let now_ms = self.now_ms;
        let machine = self.machine(host);
        machine.lease = None;
        if std::mem::take(&mut machine.is_watchdog_open) {
            machine.watchdog = machine.watchdog.map(|(timeout_ms, _)| (timeout_ms, now_ms + timeout_ms));
        }
        let boots = machine.boots;
        self.after(back_after_ms, Event::ExecutorStarts(host, boots));
    }

    fn send_order(&mut self, host: Host) {
        let now_ms = self.now_ms;
        let machine = self.machine(host);
        let setup = machine.settings.clone().map_or(Setup::Off, Setup::Use);
        let order = Order { setup, runs_nothing: machine.runs_until_ms <= now_ms, ..machine.order.clone() };
        self.input(host, |lease, now_ms| lease.order(order, now_ms));
    }

    /// Passes an input to a host's lease, and does what a shell does afterwards. A hung executor loses it.
    fn input(&mut self, host: Host, input: impl FnOnce(&mut Lease, u64)) {
        let now_ms = self.now_ms;
        let machine = self.machine(host);
        let clock_ms = machine.clock_ms(now_ms);
        let Some(lease) = machine.lease.as_mut() else { return };
        let mut pause_ms = machine.hangs_until_ms.saturating_sub(now_ms);
        if pause_ms == 0 {
            input(lease, clock_ms);
            self.tend_watchdog(host);
            while let Some(output) = self.machine(host).lease.as_mut().and_then(Lease::poll_output) {
                self.carry_out(host, output);
            }
            let due_ms = self.machine(host).lease.as_ref().and_then(Lease::poll_timeout).unwrap_or(u64::MAX);
            pause_ms = due_ms.saturating_sub(clock_ms).clamp(1, 1_000);
        }
        let machine = self.machine(host);
        if machine.wake_ms <= now_ms || now_ms + pause_ms < machine.wake_ms {
            machine.wake_ms = now_ms + pause_ms;
            self.after(pause_ms, Event::Wake(host));
        }
        if self.machines[&host].starts_at_once && !self.machines[&host].order.without_quorum {
            self.start_vm(host);
        }
    }

    fn tend_watchdog(&mut self, host: Host) {
        let now_ms = self.now_ms;
        let machine = self.machine(host);
        let (clock_ms, before) = (machine.clock_ms(now_ms), machine.watchdog);
        let Some(lease) = machine.lease.as_mut() else { return };
        let wanted_ms = lease.watchdog().map(|demand| demand.timeout_ms);
        let timeouts = [wanted_ms, before.map(|(timeout_ms, _)| timeout_ms)];
        if wanted_ms.is_none() {
            (machine.watchdog, machine.is_watchdog_open) = (None, false);
        } else if let Some(timeout_ms) =
            timeouts.into_iter().flatten().find(|ms| lease.may_feed(Some(*ms), clock_ms))
        {
            (machine.watchdog, machine.is_watchdog_open) = (Some((timeout_ms, now_ms + timeout_ms)), true);
        }
        lease.set_watchdog(machine.watchdog.map(|(timeout_ms, _)| timeout_ms), clock_ms);
        if let Some((_, at_ms)) =
            machine.watchdog.filter(|(_, at_ms)| before.is_none_or(|old| *at_ms < old.1))
        {
            self.after(at_ms - now_ms, Event::WatchdogExpires(host));
        }
    }

    fn carry_out(&mut self, host: Host, output: Output) {
        match output {
            Output::Save(saved) => self.machine(host).saved = Some(*saved),
            Output::Round(round) => self.round_begins(host, *round),
            Output::Send(packet) => self.send(packet),
            Output::Report(report) => {
                let proven = report
                    .iter()
                    .flat_map(|report| &report.verdicts)
                    .filter(|(_, one)| **one == Verdict::Off);
                let proven: Vec<String> = proven.map(|(id, _)| id.clone()).collect();
                let has_no_lease = report.as_ref().is_some_and(|one| one.own.state == LeaseState::Acquiring);
                if has_no_lease && self.loses_quorum {
                    self.machine(host).taken_over.clear();
                }
                self.machine(host).report = report.map(|report| *report);
                proven.iter().for_each(|id| self.proven_off(host, id));
            }
        }
    }

    fn proven_off(&mut self, prover: Host, id: &str) {
        let Some(request) = self.machine(prover).order.proofs.remove(id) else { return };
        let (own, other) = (&self.machines[&prover], &self.machines[&request.host]);
        if other.runs_until_ms > self.now_ms {
            self.violation =
                Some(format!("host {prover} takes over from host {}, whose VM runs", request.host));
        } else if request.kind == ProofKind::Watch && other.order.version > own.order.version {
            self.violation = Some(format!("host {prover} starts without a change of host {}", request.host));
        }
        self.proofs += 1;
        self.machine(prover).taken_over.insert(request.host);
    }

    /// Starts a host's VM, if its executor accepts that.
    fn start_vm(&mut self, host: Host) {
        let machine = &self.machines[&host];
        let is_accepted = machine.lease.as_ref().is_some_and(|lease| lease.refusal().is_none());
        let is_idle = machine.runs_until_ms <= self.now_ms && machine.order.leave.is_none();
        if !is_accepted || !is_idle || machine.hangs_until_ms > self.now_ms {
            return;
        }
        let prover = self.machines.iter().find(|(_, other)| other.taken_over.contains(&host));
        if let Some((prover, _)) = prover.filter(|_| !self.lists_differ) {
            self.violation = Some(format!("host {host} starts its VM, which host {prover} has taken over"));
        }
        self.machine(host).runs_until_ms = u64::MAX;
        self.send_order(host);
    }
}
