//! The bus, with real Corosyncs in namespaces.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "tests of a shell")]

mod corosync;
