//! Shell: sets up a cluster and keeps its hosts consistent. Covers corosync.conf, certificates, tokens, joining and leaving,
//! synchronised files, timings from measured links, and the peer port between hosts.
//!
//! Every function can be repeated: finished steps are skipped, and interrupted ones are completed or reported. The functions
//! block. Only [`peer::PeerPort`] and [`peer::StreamConnector`] are meant for an event loop.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a shell")]

pub mod accounts;
pub mod agreed;
pub mod alerts;
pub mod change;
pub mod check;
pub mod clock;
pub mod comeback;
pub mod corosync_conf;
pub mod detection;
pub mod disk;
mod error;
pub mod facts;
pub mod fencing;
pub mod files;
mod host;
pub mod init;
pub mod interrupted;
pub mod join;
pub mod leave;
pub mod link;
pub mod measure;
mod membership;
pub mod migration;
pub mod network;
pub mod offer;
mod paths;
pub mod peer;
mod pending;
pub mod pki;
pub mod remote;
pub mod renewal;
pub mod request;
pub mod ring_check;
mod roster;
pub mod running;
pub mod server;
pub mod services;
pub mod site;
mod start;
pub mod surroundings;
pub mod switch_over;
pub mod timing;
pub mod token;
pub mod tune;

pub use error::{Kind, SetupError};
pub use host::{Host, SetupLock};
pub use membership::Membership;
pub use paths::Paths;
pub(crate) use peer::resolve;
