//! The numbers of the simulation's own requests to a daemon. Clients number theirs from 1.

/// Request to leave the cluster. The reply is ignored.
pub(super) const LEAVE: u64 = u64::MAX - 1;
/// Status request, to compare the report with what really runs.
pub(super) const STATUS: u64 = u64::MAX - 2;
/// Status request by the operator.
pub(super) const OPERATOR_STATUS: u64 = u64::MAX - 3;
/// An operator's confirmation that a host is off. The reply is ignored.
pub(super) const OPERATOR_CONFIRMATION: u64 = u64::MAX - 4;
/// Request to leave the cluster permanently. The reply is ignored.
pub(super) const LEAVE_FOR_GOOD: u64 = u64::MAX - 5;
/// Request to enable or disable maintenance mode. The reply is ignored.
pub(super) const MODE: u64 = u64::MAX - 6;
/// First number for cleanup requests. Their replies are ignored.
pub(super) const CLEANUPS: u64 = 1 << 61;
