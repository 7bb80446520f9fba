//! Renewal by disk: one round at a time writes this host's slot, and then reads all slots.
//!
//! The others may see a write from the moment it begins, and may never see one that has not completed. So a record that binds this
//! host takes effect before its write, and one that frees it only afterwards.

use std::collections::{BTreeMap, BTreeSet};

use super::{Lease, Timings};
use crate::disk::{Copies, Mode, Reading, Round, Slot, Terms};
use crate::{DiskState, Host, Leave, ProofKind, ResetCause};

/// Limit of the terms that are kept while no write completes. Beyond it, the last ones are written again.
const TERMS_MAXIMUM: usize = 8;
/// Limit of the characters that are kept of an error.
const ERROR_LENGTH_MAXIMUM: usize = 200;

/// A slot as this host has last read it.
#[derive(Debug)]
pub(super) struct Seen {
    pub(super) copies: Copies,
    /// The end of the first read with this content.
    pub(super) since_ms: u64,
    /// Whether the daemon has proven its host off since then.
    pub(super) is_proven_off: bool,
}

/// A round that has begun.
#[derive(Debug)]
pub(super) struct Begun {
    number: u64,
    pub(super) at_ms: u64,
    slot: Option<Slot>,
    /// The IDs of the wanted proofs whose hosts the written record excludes.
    pub(super) proofs: BTreeSet<String>,
}

/// The state of the renewals by disk.
#[derive(Debug, Default)]
pub(super) struct Disk {
    pub(super) due_ms: u64,
    /// When the latest round began.
    pub(super) began_ms: u64,
    running: Option<Begun>,
    /// The round that `seen` is from.
    pub(super) last: Option<Begun>,
    pub(super) seen: BTreeMap<Host, Seen>,
    /// Whether the last round has read this cluster's header. After an error, the path may lead to another disk.
    is_verified: bool,
    has_wrong_header: bool,
    /// Whether a record of this executor has reached the disk.
    has_written: bool,
    pub(super) error: Option<String>,
    pub(super) twin_until_ms: u64,
    pub(super) has_written_leave: bool,
    /// Whether a lease that is off has tried its last write.
    pub(super) is_closed: bool,
}

impl Disk {
    pub(super) fn new(now_ms: u64, is_closed: bool) -> Self {
        Self { due_ms: now_ms, is_closed, ..Self::default() }
    }

    pub(super) fn failed(&mut self, error: &str) {
        (self.running, self.is_verified) = (None, false);
        self.error = Some(error.chars().take(ERROR_LENGTH_MAXIMUM).collect());
    }

    pub(super) fn state(&self, now_ms: u64, timings: Timings) -> DiskState {
        match &self.running {
            Some(round) if now_ms >= round.at_ms + timings.overdue_ms() => DiskState::Stalled,
            _ if self.error.is_some() => DiskState::Failed,
            _ if self.has_wrong_header => DiskState::WrongHeader,
            _ => DiskState::Working,
        }
    }

    /// The hosts whose slots stay damaged. A single read may have met a write.
    pub(super) fn damaged(&self, now_ms: u64, timings: Timings) -> BTreeSet<Host> {
        let lasts = |seen: &Seen| seen.copies.is_damaged() && now_ms >= seen.since_ms + timings.overdue_ms();
        self.seen.iter().filter(|(_, seen)| lasts(seen)).map(|(host, _)| *host).collect()
    }
}

impl Lease {
    pub(super) fn round_due_ms(&self) -> Option<u64> {
        let is_free = self.disk.running.is_none() && !self.disk.is_closed;
        // A host that is about to be reset stays silent, so that the wait of the others begins.
        self.state.settings.as_ref().filter(|_| is_free && self.state.reset.is_none())?;
        Some(self.disk.due_ms.min(self.proof_due_ms().unwrap_or(u64::MAX)))
    }

    pub(super) fn begin_round(&mut self) -> Option<Round> {
        self.round_due_ms().filter(|due_ms| *due_ms <= self.now_ms)?;
        let settings = self.state.settings.clone()?;
        self.disk.is_closed = self.state.is_off;
        self.disk.due_ms = self.now_ms + self.timings().interval_ms();
        (self.disk.began_ms, self.rounds_begun) = (self.now_ms, self.rounds_begun + 1);
        let slot = self.disk.is_verified.then(|| self.next_record(settings.activation)).flatten();
        let excludes = slot.as_ref().is_some_and(|_| self.state.is_held);
        let proofs = self.state.order.proofs.keys().filter(|_| excludes).cloned().collect();
        let number = self.rounds_begun;
        self.disk.running = Some(Begun { number, at_ms: self.now_ms, slot: slot.clone(), proofs });
        let order = &self.state.order;
        let hosts = order.hosts.iter().copied().chain([order.host]).collect();
        Some(Round { number, path: settings.path, key: settings.key, slot, hosts })
    }

    /// Builds the next record, and accepts the deadline that it implies.
    fn next_record(&mut self, activation: u64) -> Option<Slot> {
        let (generation, counter) = self.state.sequence?;
        let sequence = (generation, counter + u64::from(self.state.is_claimed));
        self.state.sequence = Some(sequence);
        let mode = self.next_mode();
        let terms = self.next_terms();
        let may_run = self.state.is_held || !self.state.order.runs_nothing;
        let until_ms = self.now_ms + terms.lease_ms;
        self.state.until_ms = match self.state.until_ms {
            Some(old_ms) if makes!(self, KeepLongerLease) => Some(old_ms),
            Some(old_ms) => Some(old_ms.min(until_ms)),
            None => (mode == Mode::Armed && may_run && !makes!(self, BindAfterWrite)).then_some(until_ms),
        };
        let order = &self.state.order;
        let fenced = order.proofs.values().filter(|request| request.kind == ProofKind::Fence);
        Some(Slot {
            host: order.host,
            boot: order.boot.clone(),
            sequence,
            activation,
            mode,
            terms,
            watchdog_ms: self.state.watchdog_ms,
            version: order.version,
            excluded: self.state.excluded.clone(),
            stop: fenced.filter(|_| self.state.is_held).map(|request| request.host).collect(),
        })
    }

    fn next_terms(&mut self) -> Terms {
        let order = &self.state.order;
        let voters = order.hosts.iter().copied().chain([order.host]).collect();
        let wanted = Terms { lease_ms: self.timings().lease_ms, voters };
        if !self.state.terms.contains(&wanted) {
            if let Some(last) = self.state.terms.get(TERMS_MAXIMUM - 1) {
                return last.clone();
            }
            self.state.terms.push(wanted.clone());
        }
        wanted
    }

    fn next_mode(&self) -> Mode {
        let state = &self.state;
        let runs_nothing = state.order.runs_nothing || makes!(self, ReleaseWhileRunning);
        let is_free = !state.is_held && state.until_ms.is_none();
        let without_lease = if runs_nothing && is_free { Mode::Released } else { Mode::Exempt };
        // `armed` would bind a host that runs something, and only another write frees it. So a write must have worked first.
        let is_writable = self.disk.has_written && self.disk.error.is_none();
        // `alone` on an idle host would only keep the others from starting without it.
        let stays_alone = state.order.members.is_empty() && !self.is_idle();
        match state.order.leave {
            _ if state.is_off => Mode::Exempt,
            Some(Leave::Released) => Mode::Released,
            Some(Leave::Exempt) => Mode::Exempt,
            None if !state.is_claimed || !self.has_watchdog() => without_lease,
            None if is_free && !state.order.runs_nothing && !is_writable => without_lease,
            None if !state.is_held && (self.is_excluded() || self.awaits_peers()) => without_lease,
            None if state.is_held && state.order.alone.is_some() => Mode::Alone,
            // Without a working disk, the deadline could not be lifted again.
            None if self.is_alone() && (stays_alone || self.disk.error.is_some()) => Mode::Alone,
            None => Mode::Armed,
        }
    }

    /// Takes the result of a round: what it has read, or the first error.
    pub fn round_ended(&mut self, number: u64, result: Result<Reading, String>, now_ms: u64) {
        self.advance(now_ms);
        if let Some(round) = self.disk.running.take_if(|round| round.number == number) {
            match result {
                Ok(reading) if reading.is_ours => self.round_succeeded(round, reading),
                Ok(_) => {
                    (self.disk.is_verified, self.disk.has_wrong_header, self.disk.error) = (false, true, None)
                }
                Err(error) => self.disk.failed(&error),
            }
        }
        self.step();
    }

    fn round_succeeded(&mut self, mut round: Begun, reading: Reading) {
        (self.disk.is_verified, self.disk.has_wrong_header) = (true, false);
        let is_written = self.check_own_slot(round.slot.as_ref(), &reading);
        if !is_written {
            round.proofs.clear();
        }
        self.disk.seen.retain(|host, _| reading.slots.contains_key(host));
        reading.slots.into_iter().for_each(|(host, copies)| self.slot_read(host, copies));
        let (at_ms, slot) = (round.at_ms, round.slot.take());
        self.disk.last = Some(round);
        match slot {
            Some(slot) if is_written => self.record_written(&slot, at_ms),
            Some(_) => self.disk.error = Some("the disk does not return what was written".to_owned()),
            // The header is verified, so the write can follow. After an error it waits, or a read-only disk would cause a busy loop.
            None if self.disk.error.is_none() => self.disk.due_ms = self.now_ms,
            None => {}
        }
    }

    /// Returns whether the slot has the record that was written. Outranks any other record there from now on.
    fn check_own_slot(&mut self, written: Option<&Slot>, reading: &Reading) -> bool {
        let Some(copies) = reading.slots.get(&self.state.order.host) else { return false };
        let order = &self.state.order;
        let is_own = |slot: &Slot| slot.host == order.host && slot.boot == order.boot;
        let highest = copies.newest().map_or((0, 0), |slot| slot.sequence);
        let is_written = written.is_some_and(|written| copies.valid().any(|slot| slot == written));
        let is_outranked = self.state.sequence.is_none_or(|own| highest > own);
        let is_foreign = copies.newest().is_some_and(|slot| !is_own(slot));
        if self.state.is_claimed && is_foreign && (is_outranked || !is_written) {
            self.disk.twin_until_ms = self.now_ms + self.timings().lease_ms;
        }
        if is_outranked {
            self.state.sequence = Some((highest.0.saturating_add(1), 0));
        }
        is_written && !is_outranked
    }

    fn slot_read(&mut self, host: Host, copies: Copies) {
        let before = self.disk.seen.get(&host);
        if before.is_some_and(|seen| seen.copies == copies) {
            return;
        }
        let (since_ms, old) = (before.map_or(0, |seen| seen.since_ms), self.record_of(host).cloned());
        self.disk.seen.insert(host, Seen { copies, since_ms: self.now_ms, is_proven_off: false });
        // A request counts only if its writer repeats it, so one that a dead host has left on the disk resets nobody.
        let me = self.state.order.host;
        let is_repeated = old.zip(self.record_of(host)).is_some_and(|(old, new)| {
            old.sequence < new.sequence && old.stop.contains(&me) && new.stop.contains(&me)
        });
        let is_recent = self.now_ms < since_ms + self.timings().lease_ms / 2;
        // Of two hosts that fence each other, the one with the lower node ID goes on.
        let wins = me < host && self.is_fencing(host);
        if is_repeated && is_recent && !wins && self.state.is_held && self.state.until_ms.is_some() {
            self.state.reset.get_or_insert(ResetCause::RequestedBy(host));
        }
    }

    /// Applies a record that is on the disk. Its round began at `at_ms`.
    fn record_written(&mut self, slot: &Slot, at_ms: u64) {
        let had_failed = self.disk.error.take().is_some();
        if !std::mem::replace(&mut self.state.is_claimed, true) || had_failed {
            self.disk.due_ms = self.now_ms;
        }
        self.disk.has_written = true;
        self.state.terms = vec![slot.terms.clone()];
        self.disk.has_written_leave = match self.state.order.leave {
            Some(Leave::Released) => slot.mode == Mode::Released,
            Some(Leave::Exempt) => slot.mode == Mode::Exempt,
            None => false,
        };
        match slot.mode {
            _ if self.state.is_off || self.state.reset.is_some() => {}
            Mode::Armed => {
                self.armed(if makes!(self, RenewFromEnd) { self.now_ms } else { at_ms } + slot.terms.lease_ms)
            }
            Mode::Alone => self.state.until_ms = None,
            Mode::Exempt => {
                if std::mem::take(&mut self.state.is_held) {
                    self.waiting_since_ms = self.now_ms;
                }
                self.state.until_ms = None;
            }
            Mode::Released => {}
        }
    }

    /// Renews the lease, or takes it. A host that is about to count this one as off has written that before its last read, so
    /// either it has seen this record, or this round has seen the exclusion.
    fn armed(&mut self, until_ms: u64) {
        let is_wanted = self.state.order.leave.is_none() && self.has_watchdog();
        let is_in_time =
            self.now_ms + self.timings().watchdog_ms * 2 <= until_ms || makes!(self, AcquireLate);
        if !self.state.is_held && is_wanted && is_in_time && !self.is_excluded() {
            self.state.is_held = true;
            self.disk.due_ms = self.now_ms;
        }
        if self.state.is_held || self.state.until_ms.is_some() {
            self.state.until_ms = self.state.until_ms.max(Some(until_ms));
        }
    }

    /// The newest record of a host, if it is from this activation.
    pub(super) fn record_of(&self, host: Host) -> Option<&Slot> {
        let activation = self.settings()?.activation;
        let copies = &self.disk.seen.get(&host)?.copies;
        let newest = if makes!(self, ReadOneCopy) { copies.valid().next() } else { copies.newest() };
        newest.filter(|slot| {
            slot.host == host && (slot.activation == activation || makes!(self, AnyActivation))
        })
    }
}
