//! The numbers of the world's own requests to a daemon. Clients count theirs from 1.

/// To leave; nobody waits for its answer.
pub(super) const LEAVE: u64 = u64::MAX - 1;
/// For a status, to check what a host says.
pub(super) const STATUS: u64 = u64::MAX - 2;
/// An operator's, for a status.
pub(super) const LOOK: u64 = u64::MAX - 3;
/// An operator's word; nobody waits for its answer.
pub(super) const WORD: u64 = u64::MAX - 4;
/// To leave for good; nobody waits for its answer.
pub(super) const LEAVE_FOR_GOOD: u64 = u64::MAX - 5;
/// To switch maintenance mode on or off; nobody waits for its answer.
pub(super) const MODE: u64 = u64::MAX - 6;
/// Cleanups are numbered from here; nobody waits for their answers.
pub(super) const CLEANUPS: u64 = 1 << 61;
