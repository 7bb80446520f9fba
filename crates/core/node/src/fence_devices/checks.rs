//! Lists the harmless checks by which a host verifies that its fence devices would work.

use hafen_cib::Cib;
use hafen_cib::views::FencingDevice;
use hafen_protocol::message::FenceDevice;
use hafen_scheduler::FencingFacts;

use super::device::Device;

/// The way to find a device's targets (`pcmk_host_check`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CheckKind {
    /// The configuration lists them (`static-list`).
    Static,
    /// The device lists them (`dynamic-list`), as configured by the operator.
    List,
    /// The device is queried for each host (`status`), as configured by the operator.
    Status,
    /// The device can fence any host (`none`).
    Any,
    /// Not configured. Use `list` if the device supports it, else `status`, else assume any host.
    Default,
}

/// A device to check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeviceCheck {
    /// The device, without a target.
    pub device: FenceDevice,
    pub kind: CheckKind,
    /// The possible targets, each as the host's name and its port on the device.
    pub targets: Vec<(String, String)>,
    /// Whether this host may use the device.
    pub allowed: bool,
}

/// Returns the enabled devices, with the hosts that each may have to fence. `here` is the host that runs the checks.
#[must_use]
pub fn checks(cib: &Cib, facts: &FencingFacts, hosts: &[String], here: &str) -> Vec<DeviceCheck> {
    let usable = cib.fencing_devices().filter(|device| device.is_enabled() && !device.is_watchdog());
    let check = |configured: FencingDevice<'_>| {
        let device = Device::Configured(configured);
        let named = hosts.iter().filter(|uname| configured.may_target(uname));
        let targets = named.map(|uname| (uname.clone(), device.for_target(cib, uname).port)).collect();
        let kind = match configured.parameter("pcmk_host_check") {
            Some("static-list") => CheckKind::Static,
            Some("dynamic-list") => CheckKind::List,
            Some("status") => CheckKind::Status,
            Some("none") => CheckKind::Any,
            _ if configured.listed_targets().is_some() => CheckKind::Static,
            _ => CheckKind::Default,
        };
        DeviceCheck {
            device: device.as_it_is(cib),
            kind,
            targets,
            allowed: facts.may_use(configured.id(), here),
        }
    };
    usable.map(check).collect()
}
