//! Pure: one member of a cluster as a state machine.
//!
//! `Node` takes inputs from the bus, the disk, the executor, fence agents and clients. It returns the messages to send, the files
//! to write, the operations to run and the replies. It does no I/O itself; `api` defines the boundary.

pub mod api;
mod claims;
mod dependencies;
mod digest;
pub mod driver;
pub mod fence_devices;
pub mod history;
pub mod status_xml;
pub mod store;
#[cfg(feature = "test-doubles")]
pub mod testing;

mod edits;
pub mod events;
pub mod membership;
pub mod node;
mod properties;
mod released_texts;
pub mod replica;
mod stored;

pub use api::{Identity, Input, Output, Settings};
pub use node::Node;
