//! The sequencer, and the bus contract that it keeps.

mod conformance;
mod sequencer;
