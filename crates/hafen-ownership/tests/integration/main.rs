//! The ledger's rules by example, and all of its states for a small cluster.

mod rules;
