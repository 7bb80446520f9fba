//! Shell: administrative operations on a cluster. Every front end uses them through a [`Cluster`], which is a running daemon, a
//! file, or a draft in memory.
//!
//! This crate prints nothing, reads no command line and has no global state. Requests and results are typed.
//! [`Cluster::forecast`] previews an operation on a draft.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a shell")]

mod adopt;
pub mod alert_targets;
mod attributes;
mod budgets;
mod capacity;
mod cluster;
mod commit;
mod condition;
mod consent;
mod considered;
mod failure;
mod failures;
mod fencing;
mod guests;
mod hindsight;
mod history;
mod hosts;
pub mod hypervisor;
mod inquiry;
mod moves;
mod passing;
mod picture;
mod pitfalls;
mod pools;
mod power_cut;
mod problems;
mod proposals;
mod prospects;
mod resource;
mod restart;
mod rewriting;
mod rights;
mod switches;
mod together;
mod users;
mod validity;
mod values;

pub use adopt::adoption;
pub use attributes::{Attribute, Holder, Host, Scope};
pub use budgets::shortening;
pub use capacity::CapacityReport;
pub use cluster::{Cluster, read_plain, read_text, read_within, valid_cib};
pub use commit::merged;
pub use condition::Condition;
pub use consent::{Consent, Danger, Unasked, danger, fencings_after_maintenance, named_parts, reconfigured};
pub use considered::{CarriedOut, Considered, Disputed, Obstacle, Staying};
pub use failure::{Failure, Refusal};
pub use failures::{Forget, forgotten};
pub use fencing::{Drilled, Fence};
pub use guests::{
    DiskWish, GUESTS_BUSY, Import, NewGuest, OLD_STORAGE, Prepared, Resize, Storage, VM_TROUBLES, VmKind,
    is_unfit,
};
pub use hindsight::Regret;
pub use history::{ChangedObject, PastChange};
pub use hosts::{HostMode, POWER_OFF, Transient, known as known_host};
pub use inquiry::{
    Detection, Inquiry, Mend, PlanEffect, PlanStep, PlanSummary, Printed, SiteOrder, SitePlan,
};
pub use moves::{Move, Wish, clear_moves};
pub use passing::Passing;
pub use picture::{Picture, condition_of_host, is_fence_device, word_of_host};
pub use pitfalls::{HOST_DANGERS, dangers_of, pitfalls};
pub use pools::pool_spaces;
pub use power_cut::{STOPPED_UNTIL_BOOT, has_ended_stops};
pub use problems::{
    Act, Overview, Problem, Urgency, failure_words, fencing_details, fencing_words, names, problems,
};
pub use proposals::{PROPOSALS_MAXIMUM, Proposal};
pub use prospects::{Outcome, Prospect, Stranded, Way};
pub use resource::Named;
pub use restart::{Attendant, Cause, Restart, Restored, Step, Stop, Unfinished};
pub use rewriting::hiding;
pub use rights::{administers, refuse_beyond_role};
pub use switches::{Kept, Switch, switch};
pub use together::Together;
pub use users::{Accounts, HostAccounts, grant, without_role};
pub use validity::{conforms, would_start_twice};
pub use values::{ChangedValue, Instead, ResourceValue, ValueChange, ValueOf, resource_element};
