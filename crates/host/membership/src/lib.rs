//! Shell: changes which hosts form a cluster, and keeps their corosync.conf, keys and synchronised files the same.
//!
//! Every function can be repeated: finished steps are skipped, and interrupted ones are completed or reported. The functions block.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a shell")]

pub mod change;
pub mod fencing;
pub mod files;
pub mod init;
pub mod interrupted;
pub mod join;
pub mod joiner_release;
pub mod leave;
pub mod link;
pub mod measure;
pub mod offer;
pub mod pending;
pub mod quorum_device;
pub mod rejoin;
pub mod remote_admit;
pub mod remote_join;
pub mod renewal;
pub mod ring_check;
pub mod running;
pub mod start;
pub mod state;
pub mod switch_over_state;
pub mod synced_files;
pub mod timing;
pub mod tune;

pub use state::Membership;
