//! Facts that the fence devices report about themselves when the shell queries them.

use std::collections::BTreeMap;

/// The reports of all devices.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DeviceReports {
    /// The reports by device ID.
    pub devices: BTreeMap<String, DeviceKnowledge>,
    /// The failures of the last device check, one sentence for each.
    pub failures: Vec<String>,
}

/// A device's report about itself (`list`, `status`, `metadata`).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DeviceKnowledge {
    /// Whether the device can fence a host, by the host's name in lower case. For a host that is missing here, the device counts
    /// as able, and the attempt will show.
    pub targets: BTreeMap<String, bool>,
    /// Whether the device's `on` action unfences returning hosts automatically (`automatic="1"`, `required="1"`).
    pub unfences: bool,
    /// Whether the `on` action must run on the target itself (`on_target="1"`).
    pub on_target: bool,
}

impl DeviceReports {
    /// Whether a device has reported that it cannot fence a host.
    pub(super) fn refuses(&self, device: &str, uname: &str) -> bool {
        let known = self.devices.get(device).and_then(|known| known.targets.get(&uname.to_ascii_lowercase()));
        known == Some(&false)
    }

    pub(super) fn unfences(&self, device: &str) -> bool {
        self.devices.get(device).is_some_and(|known| known.unfences)
    }

    pub(super) fn is_on_target(&self, device: &str) -> bool {
        self.devices.get(device).is_some_and(|known| known.on_target)
    }
}
