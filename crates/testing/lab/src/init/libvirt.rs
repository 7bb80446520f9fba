//! Sets up libvirt on a host.

use std::process::Command;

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
    let output = Command::new("/bin/sh").args(["-c", BOOT]).env("PATH", super::PATH).output();
    let output = output.map_err(LabError::system("run", "/bin/sh"))?;
    if output.status.success() {
        return Ok(());
    }
    let detail = String::from_utf8_lossy(&output.stderr).trim().to_owned();
    Err(LabError::Program { command: "the set-up of libvirt".to_owned(), detail })
}
