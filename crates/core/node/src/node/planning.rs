//! The coordinator's work: when it plans, what it adds to the scheduler's plan, and how it carries that out.

mod corrections;
mod dangling;
pub(super) mod duties;
pub(super) mod graph;
mod handovers;
mod holding;
pub(super) mod in_flight;
mod live_drains;
mod overdue;
mod plan;
pub(super) mod planner;
mod postponed_moves;
mod refresh;
mod remotes;
pub(super) mod retries;
mod room;
#[cfg(feature = "mutants")]
mod sabotage;
mod startup;
mod steps;
mod vms;
