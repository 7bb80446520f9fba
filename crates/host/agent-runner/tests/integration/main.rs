//! Resource agents and fence agents, run as real processes.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "tests of a shell")]

mod common;
mod debian_agents;
mod external_ssh;
mod fencing;
mod running;
