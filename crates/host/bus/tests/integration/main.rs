//! The buses: the hub, and real Corosyncs in namespaces.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "tests of a shell")]

mod conformance;
mod corosync;
mod hub;
mod support;
