//! Test model of the bus: a seeded sequencer that produces the worst that the bus contract allows, and the conformance tests
//! that every engine must pass. It does no I/O.

pub mod conformance;
pub mod sequencer;

pub use sequencer::Sequencer;
