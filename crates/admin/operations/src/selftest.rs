//! `hafen selftest`, which proves a cluster with a small VM of its own.

pub mod calls;
pub mod measured;
