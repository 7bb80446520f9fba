//! Shell: keeps the data on shared and replicated volumes safe while the cluster runs, with LVM locks and DRBD roles.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a shell")]

pub mod disks;
pub mod drbd;
pub mod growth;
pub mod inventory;
pub mod lease_disk;
pub mod requests;
mod space;
pub mod volumes;

pub use space::space;
