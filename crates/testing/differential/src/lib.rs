//! Shell: the differential test. It generates random valid CIBs, on which our scheduler and Debian 13's `crm_simulate` must
//! agree.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a shell")]

pub mod book;
pub mod case;
pub mod generate;
pub mod graph;
pub mod measure;
pub mod oracle;
pub mod ours;
pub mod play;
mod rng;
pub mod shell;
pub mod shrink;
pub mod themes;
pub mod tree;
