//! The steps of `hafen selftest`, and its result.

pub mod failover;
pub mod report;
pub mod run;
