//! Shell: the drivers for libvirt, Xen and QEMU, which the VM agents and the host service share.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a shell")]

pub mod backup;
pub mod cloud_init;
pub mod device_lock;
pub mod files;
pub mod firmware;
pub mod identify;
pub mod images;
pub mod libvirt;
pub mod outcome;
pub mod overlays;
pub mod power;
pub mod program;
pub mod qemu;
pub mod qmp;
pub mod verdicts;
pub mod vlans;
pub mod xen;
