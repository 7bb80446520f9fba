//! pure: decides what the cluster does next. A CIB and the time go in, a complete, immutable [`Plan`] comes out.
//!
//! The phases are `input`, `assign`, `actions`, `order` and `build`. Each of the first four can write only its own results
//! (`model.rs`), and the plan is built from `&self`. Pacemaker's decisions need a few changes across phases, and each is a named
//! method: `input/revisions.rs` revises the input, `actions/requests.rs` adds actions, and `order/requests.rs` adds relations.
//! `actions` sets whether an action is required and runnable, and `order` propagates that, both through `actions/outlook.rs`.
//! Remote nodes, guest nodes and bundles are in each phase's `remote.rs` and `bundle.rs`.
//!
//! [`report`] returns Pacemaker's exact decision, as `crm_simulate` prints it. A cluster uses [`schedule`], which removes what cannot
//! be executed: inputs that close a cycle, actions that wait for one outside the plan, and plans with only pseudo-actions.

mod actions;
mod assign;
mod build;
pub mod bundles;
pub mod cluster;
pub mod corrections;
pub mod date;
mod fencing;
mod hash_order;
mod host_attributes;
mod host_corrections;
mod input;
pub mod joined;
mod ledger;
pub mod leftovers;
mod lint;
mod model;
mod names;
pub mod obstacles;
mod order;
mod plan;
mod resource_statuses;
mod results;
mod role;
pub mod rule_date;
mod run;
pub mod score;
mod score_rows;
mod second_starts;
mod sequence;
pub mod simulation;
mod standstill;
mod state;
mod transition;

pub use actions::parameters_digest;
pub use assign::cordon::CORDONED;
pub use date::readable;
pub use fencing::{FencingFacts, fencing_facts};
pub use hash_order::hash_order;
pub use host_attributes::{LEFT_ALONE, SHUTDOWN_ALL, SHUTDOWN_STOP_LIMIT};
pub use input::failed_migrations::FAILED_MIGRATION;
pub use input::failures::FAILED_AT;
pub use input::rules::rule_holds_at;
pub use input::status::PROBED_ABSENT;
pub use ledger::{Decision, Entry, Ledger, Measure, ScoreChange, ScoreReason};
pub use leftovers::{Leftover, LeftoverKind, leftovers};
pub use lint::{PlanViolation, lint};
pub use plan::{
    Action, ActionKind, Attributes, FenceAction, GraphParameters, NodeRef, Plan, ResourceRef, TransitionKey,
    transition_magic,
};
pub use resource_statuses::{ResourceStatus, resource_statuses, resource_statuses_with};
pub use results::{execution_status, exit_status};
pub use run::{Options, Report, left_alone, report, schedule, unmanaged_on};
pub use score_rows::ScoreRow;
pub use second_starts::{SecondStarts, second_starts};
pub use standstill::no_fence_device;
pub use transition::Verb;
