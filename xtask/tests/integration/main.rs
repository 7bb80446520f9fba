//! Rules for the whole workspace, and its scripts.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "tests of a shell")]

mod architecture;
mod common;
mod hygiene;
mod json;
mod links;
mod packages;
mod scripts;
mod units;
