//! One host's lease.
//!
//! The other hosts take over once this one has been silent for longer than its lease, so it must have been reset by then. It
//! therefore has a deadline whenever its slot may say `armed` while it may run something, and the deadline bounds every feed of its
//! watchdog. Only a write of `alone` or `exempt` lifts the deadline, or the certainty that nothing runs here.
//!
//! `rounds` renews on the disk, `network` through the peers, and `proof` judges the other hosts. All times are this host's uptime
//! in milliseconds. No two clocks are compared.

/// Whether a lease has a deliberate bug, which its simulation must find.
#[cfg(test)]
macro_rules! makes {
    ($lease:expr, $mistake:ident) => {
        $lease.mistake == Some($crate::simulation::Mistake::$mistake)
    };
}

#[cfg(not(test))]
macro_rules! makes {
    ($lease:expr, $mistake:ident) => {
        false
    };
}

mod network;
mod proof;
mod rounds;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use serde::{Deserialize, Serialize};

use self::network::Network;
use self::rounds::Disk;
use crate::disk::{Round, Sequence, Terms};
use crate::{
    DiskState, Host, HostLease, LeaseState, Leave, Order, Packet, Report, ResetCause, Settings, Setup,
    Timings, Verdict,
};

/// An effect for the shell. They must be carried out in order, and all of them before the watchdog is fed or a start is accepted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Store this for the next executor of this boot. It contains the key. If that fails, call [`Lease::save_failed`].
    Save(Box<Saved>),
    /// Do this I/O, and call [`Lease::round_ended`]. No other round begins before that, unless the lease was switched off or
    /// activated again.
    Round(Box<Round>),
    /// Send [`Lease::encode`] of this packet to all addresses of its receiver.
    Send(Box<Packet>),
    /// Pass this to the daemon. `None` means that the lease is off.
    Report(Option<Box<Report>>),
}

/// The state that outlives an executor, but not a boot.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Saved {
    order: Order,
    settings: Option<Settings>,
    /// Whether the lease is off. The settings remain for a last write, and to answer peers that switch off later.
    is_off: bool,
    /// The deadline E. `None` while this host's silence cannot release anything that it runs.
    until_ms: Option<u64>,
    /// Whether this host has taken the lease, and so may start resources and prove other hosts off.
    is_held: bool,
    /// Set for the rest of the boot once the watchdog must reset this host.
    reset: Option<ResetCause>,
    /// The sequence of the last record, or `None` before the own slot was read. The counter stays 0 until a write has completed, so
    /// that a write which lands after a reboot cannot outrank a record that counts.
    sequence: Option<Sequence>,
    is_claimed: bool,
    /// The terms of all records that may be the newest on the disk. A renewal by network must meet each.
    terms: Vec<Terms>,
    excluded: BTreeSet<Host>,
    watchdog_ms: Option<u64>,
}

/// The watchdog timeout that the lease needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WatchdogDemand {
    pub timeout_ms: u64,
    /// The longest timeout that does not lengthen the lease.
    pub limit_ms: u64,
}

/// The reason why nothing may start on this host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StartRefusal {
    pub reason: &'static str,
    /// False while the lease is being taken.
    pub lasting: bool,
}

/// The holder of this host's lease, and the observer of all others.
#[derive(Debug)]
pub struct Lease {
    state: Saved,
    /// The state of the last [`Output::Save`].
    saved: Saved,
    is_unsaved: bool,
    now_ms: u64,
    /// Since when this host has wanted a lease and has had none.
    waiting_since_ms: u64,
    disk: Disk,
    network: Network,
    verdicts: BTreeMap<String, Verdict>,
    reported: Option<Report>,
    rounds_begun: u64,
    outputs: VecDeque<Output>,
    #[cfg(test)]
    pub(crate) mistake: Option<crate::simulation::Mistake>,
}

impl Lease {
    /// Creates the lease of a starting executor. `saved` is the last [`Output::Save`] of this boot. Without it, the lease does
    /// nothing until it gets an order.
    pub fn new(saved: Option<Saved>, now_ms: u64) -> Self {
        // A released lease binds nobody, as after a boot. The host may have been removed since, and its slot be another's.
        let matters = |saved: &Saved| saved.order.leave != Some(Leave::Released) || saved.reset.is_some();
        let state = saved.filter(matters).unwrap_or_default();
        Self {
            saved: state.clone(),
            is_unsaved: false,
            now_ms,
            waiting_since_ms: now_ms,
            disk: Disk::new(now_ms, state.is_off),
            network: Network::new(now_ms),
            state,
            verdicts: BTreeMap::new(),
            reported: None,
            rounds_begun: 0,
            outputs: VecDeque::new(),
            #[cfg(test)]
            mistake: None,
        }
    }

    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// When to call [`Self::handle_timeout`].
    pub fn poll_timeout(&self) -> Option<u64> {
        let request_ms = self.settings().map(|_| self.network.request_due_ms);
        let expiry_ms = self.state.until_ms.filter(|_| self.state.reset.is_none());
        [request_ms, expiry_ms, self.give_up_due_ms(), self.round_due_ms()].into_iter().flatten().min()
    }

    pub fn handle_timeout(&mut self, now_ms: u64) {
        self.advance(now_ms);
        self.step();
    }

    /// Repeats the report for a daemon that has connected. A lease that is off reports nothing.
    pub fn daemon_connected(&mut self, now_ms: u64) {
        self.reported = None;
        self.handle_timeout(now_ms);
    }

    /// Applies the daemon's order.
    pub fn order(&mut self, mut order: Order, now_ms: u64) {
        self.advance(now_ms);
        // The settings may be those of a cluster that this host has left. Their disk must not be written again.
        let is_former = self.state.order.host != order.host
            || self.state.order.leave == Some(Leave::Released) && order.leave.is_none();
        let in_use = self.settings().filter(|_| !is_former).map(|settings| settings.activation);
        match std::mem::take(&mut order.setup) {
            Setup::Keep if is_former => {
                self.switch_off();
                self.disk.is_closed = true;
            }
            Setup::Keep => {}
            Setup::Start(new) if in_use.is_some_and(|activation| activation != new.activation) => {}
            Setup::Start(settings) | Setup::Use(settings) => self.use_settings(settings),
            Setup::Off => self.switch_off(),
        }
        if self.state.settings.is_none() {
            return;
        }
        let before = &self.state.order;
        if (&before.proofs, before.alone, before.leave, &before.members)
            != (&order.proofs, order.alone, order.leave, &order.members)
        {
            self.disk.due_ms = now_ms;
        }
        if before.leave.is_some() && order.leave.is_none() {
            self.waiting_since_ms = now_ms;
        }
        self.follow_proof_requests(&order);
        if order.leave == Some(Leave::Released) {
            (self.state.until_ms, self.state.is_held) = (None, false);
        }
        self.state.order = order;
        self.step();
    }

    fn use_settings(&mut self, settings: Settings) {
        let same = |old: &Settings| {
            (old.activation, old.key, &old.path) == (settings.activation, settings.key, &settings.path)
        };
        if !self.settings().is_some_and(same) {
            let Saved { reset, watchdog_ms, .. } = self.state;
            self.state = Saved { reset, watchdog_ms, ..Saved::default() };
            (self.disk, self.network) = (Disk::new(self.now_ms, false), Network::new(self.now_ms));
            self.waiting_since_ms = self.now_ms;
            self.verdicts.clear();
        }
        self.state.settings = Some(settings);
    }

    fn switch_off(&mut self) {
        if self.settings().is_some() {
            (self.state.is_off, self.state.until_ms, self.state.is_held) = (true, None, false);
            self.disk.due_ms = self.now_ms;
        }
    }

    /// Takes the watchdog's effective timeout. `None` means that it does not run, or that its timeout is unknown.
    pub fn set_watchdog(&mut self, timeout_ms: Option<u64>, now_ms: u64) {
        if self.settings().is_some() && self.state.watchdog_ms != timeout_ms {
            self.state.watchdog_ms = timeout_ms;
            self.disk.due_ms = now_ms;
            self.handle_timeout(now_ms);
        } else if self.settings().is_none() {
            self.state.watchdog_ms = None;
        }
    }

    /// Reports that an [`Output::Save`] has failed. The next executor would act on an older state, so the round that follows is
    /// dropped, and nothing starts until a save succeeds.
    pub fn save_failed(&mut self) {
        self.is_unsaved = true;
        if self.outputs.iter().any(|output| matches!(output, Output::Round(_))) {
            self.outputs.retain(|output| !matches!(output, Output::Round(_)));
            self.disk.failed("the state of the lease cannot be saved in /run");
        }
    }

    /// The watchdog that the lease needs, if any.
    pub fn watchdog(&self) -> Option<WatchdogDemand> {
        let has_left = self.state.order.leave.is_some() && self.state.until_ms.is_none();
        let is_needed = self.settings().is_some() && !has_left || self.state.reset.is_some();
        let configured = self.state.settings.as_ref().filter(|_| is_needed)?.timings.effective(None);
        let limit_ms = (configured.lease_ms - Timings::lease_minimum_ms(0)) / 2;
        Some(WatchdogDemand { timeout_ms: configured.watchdog_ms, limit_ms })
    }

    /// Whether the watchdog may be fed now, or be opened or set to `new_timeout_ms`, which feeds it too.
    ///
    /// The timeout counts twice. A feed that was permitted may be delayed until just before the reset, and so may the death of the
    /// executor, at which the kernel feeds the watchdog once more.
    pub fn may_feed(&self, new_timeout_ms: Option<u64>, now_ms: u64) -> bool {
        let timeout_ms = self.state.watchdog_ms.max(new_timeout_ms).unwrap_or(0);
        let times =
            u64::from(!makes!(self, FeedUntilExpiry)) * if makes!(self, CountWatchdogOnce) { 1 } else { 2 };
        let reset_ms = now_ms.saturating_add(timeout_ms.saturating_mul(times));
        self.state.reset.is_none() && self.state.until_ms.is_none_or(|until_ms| reset_ms <= until_ms)
    }

    /// The reason why the lease keeps the watchdog from being fed, if it does.
    pub fn reset_cause(&self, now_ms: u64) -> Option<ResetCause> {
        self.state.reset.or_else(|| (!self.may_feed(None, now_ms)).then_some(ResetCause::NotRenewed))
    }

    /// Whether the host is reset unless an executor keeps renewing. The executor must not exit then.
    pub fn needs_renewals(&self) -> bool {
        self.state.until_ms.is_some()
    }

    /// Whether the slot has the last record of a host that leaves, or none is due. An executor should wait briefly for that.
    pub fn is_settled(&self) -> bool {
        self.settings().is_none() || self.state.order.leave.is_none() || self.disk.has_written_leave
    }

    /// Whether the lease is switched on.
    pub fn is_on(&self) -> bool {
        self.settings().is_some()
    }

    /// The reason why nothing may start on this host, if any.
    pub fn refusal(&self) -> Option<StartRefusal> {
        self.settings().filter(|settings| settings.counts && !makes!(self, StartWithoutLease))?;
        let state = self.own_state();
        if state.is_held() && !self.is_unsaved {
            return None;
        }
        // The text is the same in all states, because the daemon finds the failed starts by it when it clears them.
        let reason = "this host holds no lease";
        let is_changing = matches!(state, LeaseState::Acquiring | LeaseState::Leaving);
        Some(StartRefusal { reason, lasting: !is_changing })
    }

    /// The present state, or `None` if the lease is off.
    pub fn report(&self) -> Option<Report> {
        let settings = self.settings()?;
        let disk = self.disk.state(self.now_ms, self.timings());
        let own = HostLease {
            activation: settings.activation,
            state: self.own_state(),
            disk,
            error: self.disk.error.clone().filter(|_| disk == DiskState::Failed),
            network: self.peers_answer(),
            lease_ms: self.timings().lease_ms,
            watchdog_ms: self.state.watchdog_ms,
            damaged: self.disk.damaged(self.now_ms, self.timings()),
            twin: self.disk.twin_until_ms > self.now_ms,
        };
        let alone = self.state.order.alone.filter(|_| self.is_alone());
        Some(Report { own, counts: settings.counts, alone, verdicts: self.verdicts.clone() })
    }

    fn own_state(&self) -> LeaseState {
        let timings = self.timings();
        match () {
            () if self.state.reset.is_some() => LeaseState::Resetting,
            () if self.state.order.leave.is_some() => LeaseState::Leaving,
            () if self.state.is_held && !self.has_watchdog() => LeaseState::NoWatchdog,
            () if self.is_alone() => LeaseState::Alone,
            () if self.state.is_held => LeaseState::Held,
            () if self.now_ms < self.waiting_since_ms + timings.lease_ms / 3 => LeaseState::Acquiring,
            () if !self.has_watchdog() => LeaseState::NoWatchdog,
            () if self.disk_works() && self.is_excluded() => LeaseState::Excluded,
            () if self.disk_works() && self.awaits_peers() => LeaseState::NoPeers,
            () if self.disk_works() => LeaseState::Acquiring,
            () => LeaseState::NoDisk,
        }
    }

    /// The settings, while the lease is on.
    fn settings(&self) -> Option<&Settings> {
        self.state.settings.as_ref().filter(|_| !self.state.is_off)
    }

    fn timings(&self) -> Timings {
        let configured =
            self.state.settings.as_ref().map_or_else(Timings::default, |settings| settings.timings);
        configured.effective(self.state.watchdog_ms)
    }

    fn has_watchdog(&self) -> bool {
        self.state.watchdog_ms.is_some_and(|timeout_ms| timeout_ms <= Timings::WATCHDOG_MAXIMUM_MS)
    }

    fn is_alone(&self) -> bool {
        self.state.is_held && self.state.until_ms.is_none()
    }

    fn disk_works(&self) -> bool {
        self.disk.state(self.now_ms, self.timings()) == DiskState::Working
    }

    fn is_idle(&self) -> bool {
        let order = &self.state.order;
        order.without_quorum && (order.runs_nothing || makes!(self, GiveUpWhileRunning))
    }

    /// When an idle host gives its lease up, instead of being reset: at the last moment at which it may feed its watchdog. It is
    /// then like a host that has booted. The lease must count, because only then is a start without it refused.
    fn give_up_due_ms(&self) -> Option<u64> {
        let counts = self.settings()?.counts || makes!(self, GiveUpUncounted);
        let until_ms =
            self.state.until_ms.filter(|_| counts && self.is_idle() && self.state.reset.is_none())?;
        Some(until_ms.saturating_sub(self.state.watchdog_ms.unwrap_or(0).saturating_mul(2)))
    }

    /// Moves the clock. A lease that has expired is never renewed, because the others may have taken over.
    fn advance(&mut self, now_ms: u64) {
        self.now_ms = now_ms;
        if self.give_up_due_ms().is_some_and(|due_ms| due_ms <= now_ms) {
            (self.state.until_ms, self.state.is_held) = (None, makes!(self, GiveUpOnlyDeadline));
            self.waiting_since_ms = now_ms;
            self.verdicts.clear();
        }
        if self.state.until_ms.is_some_and(|until_ms| until_ms <= now_ms) {
            self.state.reset.get_or_insert(ResetCause::NotRenewed);
        }
    }

    /// Does what is due. Runs after every input.
    fn step(&mut self) {
        if self.state.settings.is_none() {
            return;
        }
        self.judge();
        let round = self.begin_round();
        if self.state != self.saved || self.is_unsaved {
            (self.saved, self.is_unsaved) = (self.state.clone(), false);
            self.outputs.push_back(Output::Save(Box::new(self.state.clone())));
        }
        self.outputs.extend(round.map(|round| Output::Round(Box::new(round))));
        self.ask_peers();
        let report = self.report();
        if report != self.reported {
            self.outputs.push_back(Output::Report(report.clone().map(Box::new)));
            self.reported = report;
        }
    }
}
