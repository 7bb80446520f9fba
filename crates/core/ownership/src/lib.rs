//! Pure: the ownership ledger, which keeps a resource from running twice.
//!
//! A plan comes from a large scheduler and from an operation history that users can erase. Either can be wrong. The ledger trusts
//! neither, and knows no CIB and no clock. Each site (a host or a remote node) has [`Claims`], which record what it may run. An
//! operation that can bring up a copy is [admitted](admit) only if the other sites are known not to have one. Its claim counts
//! from then on, and only [`Evidence`] clears it.
//!
//! An executor takes only an [`Admitted`] operation, which only this crate can make. `docs/concepts/safety.md` has the whole argument.

mod admission;
mod claims;

pub use admission::{Admitted, Holder, LostSites, Obstacle, Permit, Refusal, Rule, SiteState, admit};
pub use claims::{Claim, Claims, Evidence, Role};

/// An operation of a resource agent, as far as the ledger needs to know it.
pub trait LedgerOperation {
    /// The resource's name on its site.
    fn resource(&self) -> &str;
    /// An ID that is unique among all operations.
    fn id(&self) -> &str;
    /// The operation's effect on ownership. With `None` it has no effect, and its result can only raise a claim.
    fn act(&self) -> Option<OperationKind>;
}

/// The effect of an operation on ownership.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum OperationKind {
    /// Starts a copy.
    Start,
    /// Promotes this site's copy.
    Promote,
    /// Migrates this site's copy to another site.
    Send,
    /// Completes a migration on its target. Some agents start a copy here.
    Receive,
    /// Resumes this site's paused copy, if it has one.
    Resume,
    /// Stops, demotes or probes. It is always admitted, and its result may be evidence.
    Check,
}
