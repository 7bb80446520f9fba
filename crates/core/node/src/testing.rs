//! Simulated hardware for tests of the node and for the simulation of whole clusters. Only built with the feature `test-doubles`.

pub mod disk;
#[cfg(feature = "mutants")]
pub mod mistake;

pub use disk::SimulatedDisk;
#[cfg(feature = "mutants")]
pub use mistake::Mistake;
