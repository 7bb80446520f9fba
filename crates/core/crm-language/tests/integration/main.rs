//! Tests of the crm language.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "tests of a shell")]

mod common;
mod complete;
mod differential;
mod growth;
mod inverse;
mod language;
mod loading;
mod mutations;
mod recorded;
mod rewriting;
