//! The scheduler on whole CIBs.

mod bad_input;
mod cases;
mod cordon;
mod cycles;
mod migration;
mod parameters;
mod patterns;
mod remote;
