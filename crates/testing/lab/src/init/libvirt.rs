//! Sets up libvirt on a host.

use crate::LabError;

const BOOT: &str = include_str!("../../assets/libvirt-host");

/// Name and shell command of each service. Without systemd's socket activation, libvirtd needs `--listen`.
pub(super) const SERVICES: [(&str, &str); 3] = [
    ("virtlogd", "exec virtlogd"),
    ("virtlockd", "exec virtlockd"),
    ("libvirtd", "exec libvirtd $(grep -q '^listen_tls *= *1' /etc/libvirt/libvirtd.conf && echo --listen)"),
];

/// Prepares a host for libvirt. Its file systems and interfaces must be set up already.
pub(super) fn prepare() -> Result<(), LabError> {
    super::shell("the set-up of libvirt", BOOT)
}
