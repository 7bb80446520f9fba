//! Clusters in namespaces. They need root. `.config/nextest.toml` says how many run side by side.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "tests of a shell")]

mod alerts;
mod clients;
mod console;
mod debian_guest;
mod demo;
mod lab;
mod libvirt;
mod net;
mod ping;
mod setup;
mod site;
mod stand;
mod support;
