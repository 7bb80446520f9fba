//! Setting up and changing a cluster, with mocks for its services.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "tests of a shell")]

mod cluster;
mod guards;
mod libvirt_setup;
mod members;
mod offers;
mod pipe;
mod port;
mod renewal;
mod rpc;
mod stage;
