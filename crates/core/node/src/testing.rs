//! Simulated hardware for tests of the node and for the simulation of whole clusters. Not part of the node.

pub mod disk;
pub mod mistake;

pub use disk::SimulatedDisk;
pub use mistake::Mistake;
