//! Records of fixed size: little-endian fields, zeros, and a checksum in the last four bytes.

const CHECKSUM_BYTES: usize = 4;

/// Returns the FNV-1a hash. It is part of the files' names and contents, so it must never change.
pub(crate) fn hash(bytes: &[u8]) -> u64 {
    let step = |hash: u64, byte: &u8| (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
    bytes.iter().fold(0xcbf2_9ce4_8422_2325, step)
}

fn checksum(body: &[u8]) -> [u8; CHECKSUM_BYTES] {
    let hash = hash(body);
    ((hash ^ (hash >> 32)) as u32).to_le_bytes()
}

/// Completes a record of `length` bytes.
pub(crate) fn seal(mut fields: Vec<u8>, length: usize) -> Vec<u8> {
    debug_assert!(fields.len() + CHECKSUM_BYTES <= length);
    fields.resize(length - CHECKSUM_BYTES, 0);
    fields.extend(checksum(&fields));
    fields
}

/// The unread fields of a record.
pub(crate) struct Fields<'a>(&'a [u8]);

impl<'a> Fields<'a> {
    /// `None` if the record is damaged, or was never written.
    pub(crate) fn of(record: &'a [u8]) -> Option<Self> {
        let (body, stored) = record.split_last_chunk::<CHECKSUM_BYTES>()?;
        (*stored == checksum(body)).then_some(Self(body))
    }

    pub(crate) fn take<const N: usize>(&mut self) -> Option<[u8; N]> {
        let (field, rest) = self.0.split_first_chunk::<N>()?;
        self.0 = rest;
        Some(*field)
    }
}
