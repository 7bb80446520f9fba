//! Pure: the steps of each kind of task. A procedure gets its recorded state and the observed facts, and returns the next effect.
//!
//! A daemon can die between an effect and the record of the new state. So every effect must be safe to repeat.

pub mod apply_vm;
pub mod backup;
pub mod layers;
pub mod lifecycle;
pub mod maintenance;
pub mod migrate;
pub mod power;
pub mod restart;
pub mod restore;
pub mod selftest;
pub mod stopwatch;
