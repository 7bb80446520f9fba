//! Waits for a host to become usable after it is powered on.

use std::fs;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use crate::init::SERVICES_SOCKET;
use crate::power::PowerSwitch;
use crate::{LabError, Layout};

/// Timeout for a host's init to prepare the host.
const BOOT_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// Number of bytes from the end of a host's console log that are shown if it fails to boot.
const CONSOLE_BYTES: usize = 2_000;

/// Waits until the host's init accepts requests.
pub(crate) fn wait(layout: &Layout, host: &str) -> Result<(), LabError> {
    let switch = PowerSwitch::at(layout.power_socket());
    let deadline = Instant::now() + BOOT_TIMEOUT;
    loop {
        // `/proc/PID/root` shows the host's own file systems.
        let init = switch.init_of(host);
        let is_there = |init: u32| PathBuf::from(format!("/proc/{init}/root{SERVICES_SOCKET}")).exists();
        if init.as_ref().is_ok_and(|init| is_there(*init)) {
            return Ok(());
        }
        if init.is_err() || Instant::now() > deadline {
            let console = fs::read(layout.console(host)).unwrap_or_default();
            let last = &console[console.len().saturating_sub(CONSOLE_BYTES)..];
            let last_line = String::from_utf8_lossy(last);
            return Err(LabError::State(format!(
                "{host} does not come up; last console output: {}",
                last_line.trim()
            )));
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}
