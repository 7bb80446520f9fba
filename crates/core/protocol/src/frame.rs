//! The layout of a frame: a short header, then a fragment of an encoded message. The bus limits the size of what it carries, so a
//! long message is split into several frames. Parsing validates the header, so an invalid frame is an error and never becomes
//! part of a message.

use crate::message::PROTOCOL_VERSION;
use crate::view::MESSAGE_BYTES_MAXIMUM;

/// The first byte of every frame. A different layout needs a different number.
pub const FRAME_VERSION: u8 = 1;

/// Size of the header: version (1), message number (8), fragment index (4), fragment count (4). Numbers are big-endian.
pub const HEADER_BYTES: usize = 17;

/// Limit of payload bytes in one frame.
pub const FRAGMENT_BYTES_MAXIMUM: usize = MESSAGE_BYTES_MAXIMUM - HEADER_BYTES;

/// An invalid frame or message.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum GarbageError {
    /// Shorter than a header, or longer than the bus allows.
    #[error("a frame of {0} bytes")]
    Length(usize),
    /// The frame version is unknown to this build.
    #[error("frame version {0}, known is {FRAME_VERSION}")]
    Version(u8),
    /// A hello in a protocol version that this build cannot read.
    #[error("it speaks protocol {0}, this daemon speaks {PROTOCOL_VERSION}")]
    Protocol(u32),
    /// The index exceeds the count, the count is too high for any message, or a fragment before the last is not full.
    #[error("fragment {index} of {count} with {bytes} bytes")]
    Header {
        index: u32,
        count: u32,
        /// The length of the payload.
        bytes: usize,
    },
    /// A fragment that contradicts those before it.
    #[error("fragment {index} of message {number} where {expected} was next")]
    Sequence {
        /// The message's number.
        number: u64,
        /// The index that was received.
        index: u32,
        expected: u32,
    },
    /// The incomplete messages of all senders exceed the size limit.
    #[error("unfinished messages of all senders exceed {0} bytes")]
    TooMuch(usize),
    /// The reassembled message cannot be decoded.
    #[error("unreadable message: {0}")]
    Message(String),
}

/// A fragment of a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Fragment<'a> {
    /// The message's sequence number at its sender.
    pub(crate) number: u64,
    /// Counted from 0.
    pub(crate) index: u32,
    /// The number of fragments in the message, at least 1.
    pub(crate) count: u32,
    /// Full in all fragments but the last.
    pub(crate) payload: &'a [u8],
}

impl<'a> Fragment<'a> {
    pub(crate) fn to_bytes(self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(HEADER_BYTES + self.payload.len());
        bytes.push(FRAME_VERSION);
        bytes.extend_from_slice(&self.number.to_be_bytes());
        bytes.extend_from_slice(&self.index.to_be_bytes());
        bytes.extend_from_slice(&self.count.to_be_bytes());
        bytes.extend_from_slice(self.payload);
        bytes
    }

    pub(crate) fn parse(bytes: &'a [u8]) -> Result<Fragment<'a>, GarbageError> {
        if bytes.len() > MESSAGE_BYTES_MAXIMUM {
            return Err(GarbageError::Length(bytes.len()));
        }
        let short = || GarbageError::Length(bytes.len());
        let (&version, rest) = bytes.split_first().ok_or_else(short)?;
        if version != FRAME_VERSION {
            return Err(GarbageError::Version(version));
        }
        let (number, rest) = rest.split_first_chunk::<8>().ok_or_else(short)?;
        let (index, rest) = rest.split_first_chunk::<4>().ok_or_else(short)?;
        let (count, payload) = rest.split_first_chunk::<4>().ok_or_else(short)?;
        let fragment = Fragment {
            number: u64::from_be_bytes(*number),
            index: u32::from_be_bytes(*index),
            count: u32::from_be_bytes(*count),
            payload,
        };
        fragment.check().then_some(fragment).ok_or(GarbageError::Header {
            index: fragment.index,
            count: fragment.count,
            bytes: payload.len(),
        })
    }

    fn check(&self) -> bool {
        let last = self.index.checked_add(1) == Some(self.count);
        self.index < self.count && (last || self.payload.len() == FRAGMENT_BYTES_MAXIMUM)
    }
}
