//! Converts between messages and the bus's frames: encoding, fragmentation, reassembly and flow control.
//!
//! Messages are JSON, because members of two releases share a view in a rolling upgrade. With named fields, the older one skips a
//! field that it does not know, and the newer one fills in a missing one (`#[serde(default)]`). A positional binary format allows
//! neither, and a person could not read a captured frame. The extra bytes are few compared with the patchsets' XML.
//!
//! A message longer than a frame travels in fragments. The bus keeps a sender's frames in order, so a sender has at most one
//! incomplete message at a time. Senders and receivers reset when the view changes. Every message names its view, so one from the
//! old view would be ignored anyway.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};

use crate::frame::{FRAGMENT_BYTES_MAXIMUM, Fragment, GarbageError};
use crate::message::{Envelope, Message, PROTOCOL_VERSION};
use crate::reassembly::Reassembly;
use crate::view::{MemberId, View, ViewId};

/// Size limit of an encoded message (64 MiB). A full copy of the largest configuration stays well below it.
pub const WHOLE_MESSAGE_BYTES_MAXIMUM: usize = 64 << 20;

/// Size limit of the window: this member's frames that were sent and not yet delivered back (4 MiB).
pub const WINDOW_BYTES_MAXIMUM: usize = 4 << 20;

/// Limit of frames in the window.
pub const WINDOW_FRAMES_MAXIMUM: usize = 256;

/// Size limit for the frames that wait for room in the window: twice the longest message.
pub const QUEUE_BYTES_MAXIMUM: usize = 2 * WHOLE_MESSAGE_BYTES_MAXIMUM;

/// Limit of frames that wait for room in the window.
pub const QUEUE_FRAMES_MAXIMUM: usize = 8192;

/// A message to one member, sent on a stream.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum StreamMessage {
    /// The coordinator's full copy of the replicated state.
    Copy(StateCopy),
}

/// A full copy of the replicated state, and the position in the total order at which it was taken.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct StateCopy {
    /// The view in which the copy was taken. A receiver in another view ignores it.
    pub view: ViewId,
    /// The count of messages that the sender had delivered in that view when it took the copy; the receiver applies
    /// what it has buffered after this position.
    pub position: u64,
    /// The state, in the node's own encoding.
    pub payload: String,
}

/// An error in queueing a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SendError {
    /// The queue is full. The caller must wait or drop its message.
    #[error("the queue of messages to the bus is full ({bytes} bytes in {frames} frames wait)")]
    QueueFull {
        /// Bytes in the queue.
        bytes: usize,
        /// Frames in the queue.
        frames: usize,
    },
    /// The message exceeds the size limit.
    #[error("a message of {bytes} bytes is longer than {WHOLE_MESSAGE_BYTES_MAXIMUM}")]
    TooLong {
        /// The encoded length.
        bytes: usize,
    },
}

/// Decodes the body of a multicast message.
pub type Decode = fn(&[u8]) -> serde_json::Result<Envelope>;

/// One member's end of the transport. It does no I/O: frames go in and come out as bytes.
#[derive(Debug)]
pub struct Transport {
    me: MemberId,
    next_number: u64,
    queue: VecDeque<Vec<u8>>,
    queue_bytes: usize,
    window: VecDeque<Outstanding>,
    window_bytes: usize,
    multicasts: Reassembly,
    streams: Reassembly,
    decode: Decode,
}

/// A frame of this member that was handed to the bus and not yet delivered back.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Outstanding {
    number: u64,
    index: u32,
    bytes: usize,
}

impl Transport {
    pub fn new(me: MemberId) -> Transport {
        Transport {
            me,
            next_number: 0,
            queue: VecDeque::new(),
            queue_bytes: 0,
            window: VecDeque::new(),
            window_bytes: 0,
            multicasts: Reassembly::default(),
            streams: Reassembly::default(),
            decode: |body| serde_json::from_slice(body),
        }
    }

    /// Replaces the decoder. The new one must give the same results.
    pub fn decode_with(&mut self, decode: Decode) {
        self.decode = decode;
    }

    /// Queues a message for all members of the view. `poll_frame` returns its frames.
    ///
    /// # Errors
    /// The queue is full or the message is too long. Nothing is queued then.
    pub fn send(&mut self, message: &Message, view: ViewId) -> Result<(), SendError> {
        /// An `Envelope` that borrows its message.
        #[derive(Serialize)]
        struct Borrowed<'a> {
            view: ViewId,
            message: &'a Message,
        }
        let frames = self.encode(&Borrowed { view, message })?;
        let bytes: usize = frames.iter().map(Vec::len).sum();
        if self.queue_bytes + bytes > QUEUE_BYTES_MAXIMUM
            || self.queue.len() + frames.len() > QUEUE_FRAMES_MAXIMUM
        {
            return Err(SendError::QueueFull { bytes: self.queue_bytes, frames: self.queue.len() });
        }
        self.queue_bytes += bytes;
        self.queue.extend(frames);
        Ok(())
    }

    /// The next frame to multicast, if the window has room for it.
    pub fn poll_frame(&mut self) -> Option<Vec<u8>> {
        let bytes = self.queue.front()?.len();
        let full =
            self.window.len() >= WINDOW_FRAMES_MAXIMUM || self.window_bytes + bytes > WINDOW_BYTES_MAXIMUM;
        if full && !self.window.is_empty() {
            return None;
        }
        let frame = self.queue.pop_front()?;
        self.queue_bytes -= bytes;
        if let Ok(fragment) = Fragment::parse(&frame) {
            self.window.push_back(Outstanding { number: fragment.number, index: fragment.index, bytes });
            self.window_bytes += bytes;
        }
        Some(frame)
    }

    /// Handles a delivered frame, and returns the message if this was its last fragment. The member's own frames must be passed
    /// too, because they free room in the window.
    ///
    /// # Errors
    /// The frame or message is invalid. The frame is dropped, together with the sender's incomplete message.
    pub fn receive(&mut self, from: MemberId, bytes: &[u8]) -> Result<Option<Envelope>, GarbageError> {
        if from == self.me {
            self.open_window(bytes);
        }
        take(&mut self.multicasts, from, bytes, self.decode)
    }

    /// Encodes a message to one member. The frames must be handed to the bus in this order. Fails if the message is too long.
    pub fn stream_frames(&mut self, message: &StreamMessage) -> Result<Vec<Vec<u8>>, SendError> {
        self.encode(message)
    }

    /// Handles a frame of a stream, and returns the message if this was its last fragment.
    ///
    /// # Errors
    /// The frame or message is invalid. The frame is dropped, together with the sender's incomplete message.
    pub fn receive_stream(
        &mut self,
        from: MemberId,
        bytes: &[u8],
    ) -> Result<Option<StreamMessage>, GarbageError> {
        take(&mut self.streams, from, bytes, |body| serde_json::from_slice(body))
    }

    /// Resets for a new view. Drops the incomplete messages of all senders, and the queue, whose messages are for the old view
    /// and would be ignored. Empties the window, since frames in flight may be lost.
    pub fn view_changed(&mut self, _view: &View) {
        self.reset();
    }

    /// Drops the queue, the window and all incomplete messages, as after a loss of the bus.
    pub fn reset(&mut self) {
        self.queue.clear();
        self.queue_bytes = 0;
        self.window.clear();
        self.window_bytes = 0;
        self.multicasts.clear();
        self.streams.clear();
    }

    /// Bytes that wait for room in the window.
    pub fn queued_bytes(&self) -> usize {
        self.queue_bytes
    }

    /// Bytes that were sent and not yet delivered back.
    pub fn window_bytes(&self) -> usize {
        self.window_bytes
    }

    fn encode<T: Serialize>(&mut self, message: &T) -> Result<Vec<Vec<u8>>, SendError> {
        // Serialization into memory fails only for maps without string keys; the types of this crate have none, and
        // the tests encode each of them.
        let body = serde_json::to_vec(message).unwrap_or_default();
        if body.len() > WHOLE_MESSAGE_BYTES_MAXIMUM {
            return Err(SendError::TooLong { bytes: body.len() });
        }
        let number = self.next_number;
        self.next_number += 1;
        let count = u32::try_from(body.len().div_ceil(FRAGMENT_BYTES_MAXIMUM).max(1)).unwrap_or(u32::MAX);
        let mut pieces = body.chunks(FRAGMENT_BYTES_MAXIMUM);
        Ok((0..count)
            .map(|index| {
                Fragment { number, index, count, payload: pieces.next().unwrap_or_default() }.to_bytes()
            })
            .collect())
    }

    /// Removes a delivered frame of this member from the window, with all earlier ones, since the bus keeps the order. A frame
    /// that is not in the window belongs to an earlier view.
    fn open_window(&mut self, bytes: &[u8]) {
        let Ok(fragment) = Fragment::parse(bytes) else { return };
        let same = |own: &Outstanding| own.number == fragment.number && own.index == fragment.index;
        let Some(position) = self.window.iter().position(same) else { return };
        for own in self.window.drain(..=position) {
            self.window_bytes -= own.bytes;
        }
    }
}

fn take<T>(
    reassembly: &mut Reassembly,
    from: MemberId,
    bytes: &[u8],
    decode: impl Fn(&[u8]) -> serde_json::Result<T>,
) -> Result<Option<T>, GarbageError> {
    let Some(body) = reassembly.add(from, bytes)? else { return Ok(None) };
    match decode(&body) {
        Ok(message) => Ok(Some(message)),
        Err(error) => Err(match protocol_of(&body) {
            Some(protocol) if protocol != PROTOCOL_VERSION => GarbageError::Protocol(protocol),
            _ => GarbageError::Message(error.to_string()),
        }),
    }
}

/// Extracts the protocol version from a hello. This field has the same path in every version.
fn protocol_of(body: &[u8]) -> Option<u32> {
    let envelope: serde_json::Value = serde_json::from_slice(body).ok()?;
    let version = envelope.pointer("/message/Hello/protocol")?.as_u64()?;
    u32::try_from(version).ok()
}
