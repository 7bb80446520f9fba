//! Tests of the CIB generator, the comparison with Pacemaker's tools, and the cost of planning.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "tests of a shell")]

mod cases;
mod generator;
mod instructions;
mod oracle;
mod schema;
