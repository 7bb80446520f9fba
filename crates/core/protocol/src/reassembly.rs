//! Reassembles each sender's fragments into messages. An invalid or out-of-sequence fragment drops that sender's incomplete
//! message. The outcome depends only on the delivered frames, since members that dropped different messages would diverge.

use std::collections::BTreeMap;

use crate::frame::{FRAGMENT_BYTES_MAXIMUM, Fragment, GarbageError};
use crate::transport::WHOLE_MESSAGE_BYTES_MAXIMUM;
use crate::view::MemberId;

/// Size limit for the incomplete messages of all senders together (256 MiB).
pub const REASSEMBLY_BYTES_MAXIMUM: usize = 4 * WHOLE_MESSAGE_BYTES_MAXIMUM;

/// The number of fragments in the longest allowed message.
#[expect(clippy::cast_possible_truncation, reason = "64 MiB / 1 MiB")]
const FRAGMENTS_MAXIMUM: u32 = WHOLE_MESSAGE_BYTES_MAXIMUM.div_ceil(FRAGMENT_BYTES_MAXIMUM) as u32;

/// Incomplete messages, at most one for each sender. The contents depend only on the delivered frames, so all members of a view
/// drop the same messages.
#[derive(Debug, Default)]
pub(crate) struct Reassembly {
    partial: BTreeMap<MemberId, Partial>,
    bytes: usize,
}

#[derive(Debug)]
struct Partial {
    number: u64,
    count: u32,
    next_index: u32,
    body: Vec<u8>,
}

impl Reassembly {
    /// Forgets all unfinished messages.
    pub(crate) fn clear(&mut self) {
        self.partial.clear();
        self.bytes = 0;
    }

    /// Adds a frame, and returns the message's bytes once they are complete. A fragment is ignored without an error if the first
    /// one is missing, as when that came before the view changed.
    pub(crate) fn add(&mut self, from: MemberId, bytes: &[u8]) -> Result<Option<Vec<u8>>, GarbageError> {
        let fragment = match Fragment::parse(bytes) {
            Ok(fragment) => fragment,
            Err(error) => {
                self.forget(from);
                return Err(error);
            }
        };
        let (index, count) = (fragment.index, fragment.count);
        if count > FRAGMENTS_MAXIMUM {
            self.forget(from);
            return Err(GarbageError::Header { index, count, bytes: fragment.payload.len() });
        }
        if index == 0 {
            self.forget(from);
            if count == 1 {
                return Ok(Some(fragment.payload.to_vec()));
            }
            self.partial
                .insert(from, Partial { number: fragment.number, count, next_index: 0, body: Vec::new() });
        }
        self.append(from, fragment)
    }

    fn append(&mut self, from: MemberId, fragment: Fragment<'_>) -> Result<Option<Vec<u8>>, GarbageError> {
        let Some(partial) = self.partial.get_mut(&from) else { return Ok(None) };
        if (partial.number, partial.next_index, partial.count)
            != (fragment.number, fragment.index, fragment.count)
        {
            // The bus keeps a sender's order, so this is invalid. Ignore this sender's fragments until its next message begins.
            return self.contradiction(from, fragment);
        }
        if self.bytes + fragment.payload.len() > REASSEMBLY_BYTES_MAXIMUM {
            self.forget(from);
            return Err(GarbageError::TooMuch(REASSEMBLY_BYTES_MAXIMUM));
        }
        partial.body.extend_from_slice(fragment.payload);
        partial.next_index += 1;
        self.bytes += fragment.payload.len();
        if partial.next_index < partial.count {
            return Ok(None);
        }
        Ok(self.forget(from))
    }

    fn contradiction(
        &mut self,
        from: MemberId,
        fragment: Fragment<'_>,
    ) -> Result<Option<Vec<u8>>, GarbageError> {
        let expected = self.partial.get(&from).map_or(0, |partial| partial.next_index);
        self.forget(from);
        Err(GarbageError::Sequence { number: fragment.number, index: fragment.index, expected })
    }

    fn forget(&mut self, from: MemberId) -> Option<Vec<u8>> {
        let partial = self.partial.remove(&from)?;
        self.bytes -= partial.body.len();
        Some(partial.body)
    }
}
