//! libvirt: a client of libvirtd, and ways to inspect and stop a domain while libvirtd is down.

pub mod apparmor;
pub mod client;
pub mod disks;
pub mod foreign;
pub mod freeze;
pub mod guest;
pub mod identity;
pub mod qemu;
pub mod recorded;
pub mod state;
pub mod wire;
pub mod xen;

use std::io;
use std::process::Command;
use std::time::Duration;

use hafen_sys::Deadline;

use crate::program;
use crate::xen::xl::is_no_xen_host;

pub const QEMU_URI: &str = "qemu:///system";
const VIRSH_TIMEOUT: Duration = Duration::from_secs(100);

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum LibvirtDriver {
    #[default]
    Qemu,
    Xen,
}

impl LibvirtDriver {
    pub fn uri(self) -> &'static str {
        match self {
            Self::Qemu => QEMU_URI,
            Self::Xen => "xen:///system",
        }
    }
}

/// Runs virsh. Meant for infrequent queries.
pub fn virsh(words: &[&str]) -> Result<String, String> {
    virsh_output(words).map_err(|error| error.to_string())
}

/// Like [`virsh`], but returns the error of [`program::output`].
pub fn virsh_output(words: &[&str]) -> io::Result<String> {
    let driver = if is_no_xen_host() { LibvirtDriver::Qemu } else { LibvirtDriver::Xen };
    program::output(
        Command::new("virsh").env("LC_ALL", "C").args(["-q", "-c", driver.uri()]).args(words),
        Deadline::after(VIRSH_TIMEOUT),
    )
}
