//! Detects the configuration that prevents all starts and stops: fencing without a fence device.

use hafen_fix::{Fix, Hint};

use crate::model::Properties;

/// Returns the warning that fencing is enabled without a fence device, and its hint.
pub fn no_fence_device() -> (&'static str, Hint) {
    let hint = Fix::AddFenceDevice { target: None }.hint(|command| {
        format!("Add one with {command}, or set stonith-enabled=false where nothing is shared")
    });
    ("Nothing is started or stopped: fencing is enabled, but there is no fence device", hint)
}

impl Properties {
    /// Whether fencing is enabled with neither a fence device nor a watchdog.
    pub fn lacks_fence_device(&self, has_devices: bool) -> bool {
        self.stonith && !has_devices && !self.watchdog
    }
}
