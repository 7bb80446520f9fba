//! Appends records to the current log, in batches that share a sync.

use super::format::{Chain, Record, SyncMark, encode_record};
use super::{
    EffectUpdate, LOG_BYTES_MAXIMUM, LOG_RECORDS_MAXIMUM, Store, StoredState, WritePosition, log_name,
};
use crate::api::StorageEffect;

impl Store {
    pub(super) fn append<S: StoredState>(&mut self, record: &Record, state: &S) -> WritePosition {
        let ticket = self.next_ticket();
        if self.is_failed() {
            return ticket;
        }
        let Some((bytes, chain)) = encode_record(record, self.chain) else {
            self.begin_generation(state);
            return ticket;
        };
        self.gather(&bytes, chain);
        self.log_records += 1;
        self.needs_sync = true;
        if self.log_records >= LOG_RECORDS_MAXIMUM
            || self.log_bytes > LOG_BYTES_MAXIMUM.max(self.snapshot_bytes)
        {
            self.begin_generation(state);
        }
        ticket
    }

    /// Queues the batched records and a sync, which covers all writes so far.
    pub(super) fn flush(&mut self) {
        self.flush_as(EffectUpdate::Synced {
            ticket: self.given,
            generation: self.generation,
            bytes: self.log_bytes,
        });
    }

    pub(super) fn flush_as(&mut self, meaning: EffectUpdate) {
        if self.gathered.is_empty() {
            return;
        }
        let file = log_name(self.generation);
        let bytes = std::mem::take(&mut self.gathered);
        self.put(StorageEffect::Append { file: file.clone(), bytes });
        if std::mem::take(&mut self.needs_sync) {
            self.queued.push_back((StorageEffect::Sync { file }, meaning));
        }
    }

    /// Records in the log that its first `bytes` are on disk.
    pub(super) fn mark_synced(&mut self, generation: u64, bytes: usize) {
        let mark = Record::Promise { term: 0, synced: Some(SyncMark::new(generation, bytes)) };
        if generation == self.generation
            && let Some((bytes, chain)) = encode_record(&mark, self.chain)
        {
            self.gather(&bytes, chain);
        }
    }

    fn gather(&mut self, bytes: &[u8], chain: Chain) {
        self.chain = chain;
        self.log_bytes += bytes.len();
        self.gathered.extend_from_slice(bytes);
    }
}
