//! The steps of `hafen selftest`, and its result.

pub mod report;
