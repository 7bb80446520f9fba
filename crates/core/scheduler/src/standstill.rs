//! Detects the configuration that prevents all starts and stops: fencing without a fence device.

use crate::model::Properties;

/// Warning that fencing is enabled without a fence device.
pub(crate) const NO_FENCE_DEVICE: &str = "Nothing is started or stopped: fencing is enabled, but there is no fence device. \
                                          Add one with `hafen fence add`, or set stonith-enabled=false where nothing is shared";

impl Properties {
    /// Whether fencing is enabled with neither a fence device nor a watchdog.
    pub(crate) fn lacks_fence_device(&self, has_devices: bool) -> bool {
        self.stonith && !has_devices && !self.watchdog
    }
}
