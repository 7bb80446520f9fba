//! `ocf:hafen:xen` against a fake `xl` and `ssh`. The scenarios `machines/scenarios/xen-*` run it on Xen.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a test of processes")]

mod host;
mod lifecycle;
mod migration;
