//! The simulation itself: its checks can fail, and its runs repeat.

mod double_shoot;
mod enumeration;
mod models;
mod mutants;
mod replay;
mod shrink;
