//! The transport.

mod transport;
