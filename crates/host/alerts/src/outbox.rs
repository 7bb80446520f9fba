//! Delivery: one message at a time for each target, in order, with retries.

use std::collections::{BTreeMap, BTreeSet};

use hafen_api::EventKind;
use hafen_protocol::Now;

use crate::{AlertLedger, LedgerScope, Output};

/// Limit of queued messages. Beyond it, the oldest is dropped.
pub(crate) const QUEUE_MAXIMUM: usize = 32;
/// Age at which a queued message is dropped.
pub(crate) const AGE_MAXIMUM_MS: u64 = 24 * 3_600_000;
const RETRY_FIRST_MS: u64 = 5_000;
const RETRY_MAXIMUM_MS: u64 = 300_000;

/// This host's delivery attempts, by target.
#[derive(Debug, Default)]
pub(crate) struct Outbox(BTreeMap<String, Attempts>);

#[derive(Debug, Default)]
struct Attempts {
    /// The id and subject of the message that is being delivered.
    current: Option<(String, String)>,
    /// The result of that delivery, kept until this host may write it to the ledger.
    result: Option<Result<(), String>>,
    pause_ms: u64,
    next_ms: u64,
}

impl Outbox {
    pub(crate) fn ended(&mut self, target: &str, result: Result<(), String>) {
        if let Some(attempts) = self.0.get_mut(target) {
            attempts.result = Some(result);
        }
    }

    /// Records results, drops messages beyond the limits, and starts the attempts that are due.
    pub(crate) fn step(
        &mut self,
        now: Now,
        scope: LedgerScope,
        ledger: &mut AlertLedger,
        targets: &BTreeSet<String>,
    ) -> Vec<Output> {
        let mut outputs = Vec::new();
        for (target, attempts) in &mut self.0 {
            outputs.extend(attempts.record(now, target, ledger));
        }
        self.0.retain(|target, attempts| targets.contains(target) || attempts.current.is_some());
        ledger.errors.retain(|target, _| targets.contains(target));
        ledger.delivered_ms.retain(|target, _| targets.contains(target));
        ledger.queue.retain_mut(|queued| {
            queued.targets.retain(|target| targets.contains(target));
            !queued.targets.is_empty()
        });
        while let Some(oldest) = ledger.queue.front() {
            let is_old = now.wall_ms.saturating_sub(oldest.message.time_ms) > AGE_MAXIMUM_MS;
            if !is_old && ledger.queue.len() <= QUEUE_MAXIMUM {
                break;
            }
            for target in &oldest.targets {
                let text = format!("gave up an alert for {target}: {}", oldest.message.subject);
                outputs.push(Output::Event { kind: EventKind::AlertDropped, target: target.clone(), text });
            }
            ledger.queue.pop_front();
        }
        for target in targets {
            let Some(next) = ledger.queue.iter().find(|one| one.targets.contains(target)) else { continue };
            let attempts = self.0.entry(target.clone()).or_default();
            if attempts.current.is_none() && attempts.next_ms <= now.monotonic_ms {
                let message = Box::new(next.message.clone());
                attempts.current = Some((message.id.clone(), message.subject.clone()));
                outputs.push(Output::Deliver { scope, target: target.clone(), message });
            }
        }
        outputs
    }
}

impl Attempts {
    /// Writes a result to the ledger. Of a series of failures only the first is an event.
    fn record(&mut self, now: Now, target: &str, ledger: &mut AlertLedger) -> Option<Output> {
        let (result, (id, subject)) = (self.result.take()?, self.current.take()?);
        let target = target.to_owned();
        if let Err(error) = result {
            let is_first = self.pause_ms == 0;
            self.pause_ms = (self.pause_ms * 2).clamp(RETRY_FIRST_MS, RETRY_MAXIMUM_MS);
            self.next_ms = now.monotonic_ms + self.pause_ms;
            let text = format!("cannot deliver an alert to {target}, will retry: {error}");
            // Ignore digits: errors contain durations, and each change of the ledger triggers a new plan.
            let words = |text: &str| text.replace(|char: char| char.is_ascii_digit(), "");
            if ledger.errors.get(&target).is_none_or(|known| words(known) != words(&error)) {
                ledger.errors.insert(target.clone(), error);
            }
            return is_first.then_some(Output::Event { kind: EventKind::AlertFailed, target, text });
        }
        self.pause_ms = 0;
        for queued in ledger.queue.iter_mut().filter(|queued| queued.message.id == id) {
            queued.targets.remove(&target);
        }
        ledger.errors.remove(&target);
        ledger.delivered_ms.insert(target.clone(), now.wall_ms);
        let text = format!("sent an alert to {target}: {subject}");
        Some(Output::Event { kind: EventKind::AlertSent, target, text })
    }
}
