//! QEMU without libvirt, as `ocf:hafen:qemu` runs it.

pub mod foreign;
pub mod instance;

use std::path::Path;

/// The default state folder of running VMs.
pub const STATE_DIR: &str = "/run/hafen/qemu";

/// Escapes text for an option's value. QEMU reads a doubled comma as a literal one.
pub fn value(text: &str) -> String {
    text.replace(',', ",,")
}

pub fn path_value(path: &Path) -> String {
    value(&path.to_string_lossy())
}
