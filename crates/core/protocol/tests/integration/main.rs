//! The bus contract, the sequencer and the transport.

mod conformance;
mod sequencer;
mod transport;
