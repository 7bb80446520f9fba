//! The scheduler and its analyses.

mod bad_input;
mod capacity;
mod cases;
mod cycles;
mod explain;
mod joined;
mod migration;
mod parameters;
mod patterns;
mod remote;
