//! The times after which a fault counts, and after which a recovery is trusted.

/// Storage must be gone, or a bridge must fail, for this long. By then another host has noticed the same fault, if it has it.
pub const CONFIRMED_AFTER_MS: u64 = 10_000;
/// A bridge that has failed counts as good again after this long.
pub const BRIDGE_TRUSTED_AFTER_MS: u64 = 300_000;
/// A bridge that has failed takes VMs that are cut off after this long. Links that flap in turn must not pass VMs back and forth.
pub(crate) const BRIDGE_STEADY_AFTER_MS: u64 = 60_000;
/// Running VMs return to a host this long after a fault of their storage there.
pub const STORAGE_TRUSTED_AFTER_MS: u64 = 300_000;
/// Operations may fail for this long after their storage has returned, while its queues drain.
pub const STORAGE_SETTLES_MS: u64 = 10_000;
/// Limit of the wait for the first results of a daemon that has started.
pub const FIRST_RESULTS_MS: u64 = 10_000;
/// Interval of each host's reports while a fault affects a VM.
pub const URGENT_REPORT_EVERY_MS: u64 = 2_000;
/// An older report is no evidence that justifies an action.
pub(crate) const REPORT_FRESH_MS: u64 = 5_000;

/// The timings that follow from the property `storage-loss-timeout`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timings {
    /// Time for which storage must be silent.
    pub silent_ms: u64,
    /// Time for which another host must have read the storage, if it has not done so throughout the fault. After a common outage,
    /// hosts recover minutes apart, because iSCSI and NFS back off between their attempts.
    pub recovered_ms: u64,
    /// Time after the fencing of one host before the next is fenced.
    pub between_hosts_ms: u64,
}

impl Timings {
    /// Returns the timings for a value of the property. Less than [`CONFIRMED_AFTER_MS`] counts as that.
    pub fn of(timeout_ms: u64) -> Self {
        let silent_ms = timeout_ms.max(CONFIRMED_AFTER_MS);
        Self { silent_ms, recovered_ms: silent_ms.saturating_mul(10), between_hosts_ms: silent_ms }
    }
}
