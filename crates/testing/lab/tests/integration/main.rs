//! The parts of the lab that need no running lab.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "tests of a shell")]

mod fence_agent;
