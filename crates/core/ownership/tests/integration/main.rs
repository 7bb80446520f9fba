//! Tests of the ledger's rules by example.

mod rules;
