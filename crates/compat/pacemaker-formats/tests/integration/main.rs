//! Compares the reports with recorded output.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "tests of a shell")]

mod common;
mod fuzz;
mod ratchet;
mod texts;
