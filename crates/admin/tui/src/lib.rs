//! Shell: the full-screen terminal UI, with an overview of the cluster and keys to act on it.
//!
//! The core does no I/O. A [`Screen`] takes cluster snapshots, events and keys, returns requests for the cluster, and can be
//! drawn. [`run`] is the thin shell around it, which handles the terminal, threads and signals.

mod draw;
mod entries;
mod feed;
mod keys;
mod rows;
#[allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a shell")]
mod run;
mod screen;
mod text;
mod theme;

pub use draw::draw;
pub use feed::{Events, Feed};
pub use run::run;
pub use screen::{Screen, ScreenReply, ScreenRequest, ViewSettings};
