//! Tests of the simulation itself: its checks detect bugs, and its runs are reproducible.

mod double_shoot;
mod enumeration;
mod models;
mod mutants;
mod replay;
mod shrink;
