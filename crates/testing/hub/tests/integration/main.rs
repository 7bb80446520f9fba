//! The hub and its bus engine, over real sockets.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "tests of a shell")]

mod conformance;
mod hub;
mod support;
