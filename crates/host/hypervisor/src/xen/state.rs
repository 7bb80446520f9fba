//! Classifies a Xen domain by its name and flags.

use super::names::INCOMING;
use super::xl::Domain;

/// The state of a copy. If there are several copies, the one with the earliest variant counts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum CopyState {
    /// Running, or paused by a user.
    Running,
    /// The source's copy at the end of a transfer.
    Suspended,
    /// Paused, and has never run here: it has arrived, or is being created.
    Arrived,
    /// Shut down, crashed or dying.
    Ended,
    /// Must never run: an incoming copy that was not handed over, so that the source may have resumed its own, or a paused
    /// foreign copy.
    Incoming,
}

impl CopyState {
    pub fn of(domain: &Domain) -> Self {
        let is_incoming = domain.name.ends_with(INCOMING);
        match domain.flags {
            _ if is_incoming && !domain.has_run => Self::Incoming,
            [_, _, _, b's', b's', b'-'] => Self::Suspended,
            [_, _, b'p', b'-', b'-', b'-'] if !domain.has_run => Self::Arrived,
            [_, _, _, b'-', b'-', b'-'] => Self::Running,
            _ => Self::Ended,
        }
    }
}
