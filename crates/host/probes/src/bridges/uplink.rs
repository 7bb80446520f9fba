//! Reads the state of a bridge's uplinks from sysfs.

use std::path::{Path, PathBuf};

use hafen_health::Uplink;
use hafen_system::inspect::{entries, name_of, text};

/// The usual beginnings of the names of ports that lead to a VM or a container.
const GUEST_PORTS: [&str; 4] = ["vnet", "vif", "tap", "veth"];
/// `IFF_UP`
const IS_UP: u32 = 1;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Interface {
    pub(super) index: u32,
    pub(super) mac: [u8; 6],
    pub(super) uplink: Uplink,
    /// Whether the host's own frames may fail to pass although those of VMs do. A bridge that filters VLANs needs the host as a
    /// member of the VLAN, even of the untagged one, and sysfs does not show the ports of Open vSwitch.
    pub(super) may_drop_frames: bool,
    /// The folder of an interface whose carrier has shown that the uplink is up.
    carrying: Option<PathBuf>,
}

impl Interface {
    /// Reads an interface below the folder `all`. Returns `None` if there is none of that name.
    pub(super) fn read(all: &Path, name: &str) -> Option<Self> {
        let folder = all.join(name);
        let index = text(folder.join("ifindex")).parse().ok()?;
        let filters = text(folder.join("bridge/vlan_filtering"));
        let mac = mac(&folder);
        let ((uplink, carrying), may_drop_frames) = if folder.join("brif").exists() {
            (of_bridge(all, &folder), filters == "1")
        } else {
            let is_wired = entries(&folder)
                .iter()
                .map(|path| name_of(path))
                .any(|name| name == "device" || name.starts_with("lower_"));
            let without_carrier = if is_wired { Uplink::Down } else { Uplink::None };
            (
                if has_carrier(&folder) { (Uplink::Up, Some(folder)) } else { (without_carrier, None) },
                !is_wired,
            )
        };
        Some(Self { index, mac, uplink, may_drop_frames, carrying })
    }

    /// Whether the uplink that was up has lost its carrier since. This reads one file.
    pub(super) fn has_lost_carrier(&self) -> bool {
        self.carrying.as_ref().is_some_and(|port| !has_carrier(port))
    }
}

/// The file cannot be read while the interface is down.
fn has_carrier(interface: &Path) -> bool {
    text(interface.join("carrier")) == "1"
}

fn mac(interface: &Path) -> [u8; 6] {
    let address = text(interface.join("address"));
    let bytes: Vec<u8> = address.split(':').filter_map(|byte| u8::from_str_radix(byte, 16).ok()).collect();
    bytes.try_into().unwrap_or_default()
}

/// The bridge's own carrier is of no use, because the port of any running VM gives it one.
fn of_bridge(all: &Path, bridge: &Path) -> (Uplink, Option<PathBuf>) {
    let ports = entries(bridge.join("brif")).into_iter().map(|port| name_of(&port));
    // Older versions of libvirt give each of their bridges a port that leads nowhere.
    let ports = ports
        .filter(|port| !GUEST_PORTS.iter().any(|start| port.starts_with(start)) && !port.ends_with("-nic"));
    // A definition can name its port. libvirt begins the MAC address of a tap with this byte, and Xen has a fixed one.
    let is_guests = |port: &Path| match mac(port) {
        [0xfe, 0xff, 0xff, 0xff, 0xff, 0xff] => true,
        [0xfe, ..] => port.join("tun_flags").exists(),
        _ => false,
    };
    let uplinks: Vec<_> = ports.map(|port| all.join(port)).filter(|port| !is_guests(port)).collect();
    let flags = u32::from_str_radix(text(bridge.join("flags")).trim_start_matches("0x"), 16).unwrap_or(IS_UP);
    match uplinks.iter().find(|port| has_carrier(port)) {
        _ if uplinks.is_empty() => (Uplink::None, None),
        Some(port) if flags & IS_UP != 0 => (Uplink::Up, Some(port.clone())),
        _ => (Uplink::Down, None),
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn a_lost_carrier_shows_without_a_new_inspection() {
        let all = tempfile::tempdir().expect("a folder");
        for folder in ["br0/brif/eth0", "eth0"] {
            fs::create_dir_all(all.path().join(folder)).expect("created");
        }
        let write = |file: &str, text: &str| fs::write(all.path().join(file), text).expect("written");
        write("br0/ifindex", "7");
        write("eth0/carrier", "1");
        let bridge = Interface::read(all.path(), "br0").expect("a bridge");
        assert!(bridge.uplink == Uplink::Up && !bridge.has_lost_carrier());
        write("eth0/carrier", "0");
        assert!(bridge.has_lost_carrier());
    }

    #[test]
    fn a_bridge_that_filters_vlans_may_drop_the_frames_of_its_host() {
        let all = tempfile::tempdir().expect("a folder");
        let bridge = all.path().join("br0");
        for folder in ["brif", "bridge"] {
            fs::create_dir_all(bridge.join(folder)).expect("created");
        }
        fs::write(bridge.join("ifindex"), "7").expect("written");
        for (filters, may_drop) in [("0", false), ("1", true)] {
            fs::write(bridge.join("bridge/vlan_filtering"), filters).expect("written");
            assert_eq!(Interface::read(all.path(), "br0").map(|one| one.may_drop_frames), Some(may_drop));
        }
    }
}
