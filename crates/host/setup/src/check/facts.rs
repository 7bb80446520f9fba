//! The facts that a host reports about itself for `hafen check`.

use std::collections::BTreeMap;
use std::fs;
use std::net::{IpAddr, ToSocketAddrs};
use std::path::Path;
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

use crate::disk::sha256_hex;
use crate::host::Host;
use crate::{renewal, ring_check};

/// Timeout for resolving all names together.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(3);
/// Limit of reported network interfaces.
const INTERFACES_MAXIMUM: usize = 128;
/// Limit of reported storage paths of each kind.
const STORAGE_PATHS_MAXIMUM: usize = 64;

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct InterfaceFacts {
    /// For example `eth0`.
    pub name: String,
    pub mtu: u32,
    /// The underlying devices. PCI addresses omit the function number, so that two ports of a card count as one device.
    pub hardware: Vec<String>,
    /// The member interfaces of a bond or bridge.
    pub ports: Vec<String>,
}

/// State of a Corosync link to another host, as this host sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkState {
    pub link: u8,
    /// Node ID of the other host.
    pub to: u32,
    /// Whether packets go both ways.
    pub connected: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct WatchdogFacts {
    /// The device or socket configured for the daemon, if any.
    pub configured: Option<String>,
    /// Whether the configured device or socket exists.
    pub present: bool,
    /// A default watchdog device that exists, whether or not it is configured.
    pub available: Option<String>,
    /// Whether the configured device cannot be disarmed once it is active.
    pub nowayout: bool,
    /// Timeout of the configured device in seconds. `None` while it is not active.
    pub timeout_s: Option<u64>,
}

/// One host's facts for `hafen check`. New fields must have defaults.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct CheckFacts {
    /// Resolved addresses of the names in the node list, and of the host's own name. An empty list means that the name does not
    /// resolve.
    pub names: BTreeMap<String, Vec<IpAddr>>,
    /// SHA-256 of corosync.conf.
    pub corosync_conf: Option<String>,
    /// The `config_version` that the running Corosync has loaded.
    pub running_config_version: Option<u64>,
    /// Version of Corosync.
    pub corosync: Option<String>,
    pub interfaces: Vec<InterfaceFacts>,
    /// State of Corosync's links.
    pub links: Vec<LinkState>,
    pub watchdog: WatchdogFacts,
    /// Number of paths to shared storage by target: iSCSI sessions and Fibre Channel ports.
    pub storage: BTreeMap<String, u32>,
    /// Whether a renewal of the certificates is incomplete.
    pub renewal_under_way: bool,
    /// Whether a renewal of Corosync's key is incomplete.
    pub key_renewal_under_way: bool,
    /// The reason, if the ring check keeps Corosync from starting.
    pub kept_out: Option<String>,
}

impl CheckFacts {
    /// Gathers this host's facts. Those that cannot be determined stay empty.
    pub fn gather(host: &Host) -> Self {
        let text = host.corosync_text().ok().flatten();
        let conf = host.corosync_conf().ok();
        let mut names: Vec<String> =
            conf.iter().flat_map(|conf| conf.nodes()).map(|node| node.name).collect();
        names.push(host.name.clone());
        names.retain(|name| !name.is_empty());
        names.sort();
        names.dedup();
        Self {
            names: resolve(names, RESOLVE_TIMEOUT),
            corosync_conf: text.map(|text| sha256_hex(text.as_bytes())),
            running_config_version: host.services.running_config_version(),
            corosync: host.services.corosync_version(),
            interfaces: interfaces(&host.paths.at("/sys/class/net")),
            links: Self::links(host),
            watchdog: watchdog(host),
            storage: storage(&host.paths.at("/sys/class")),
            renewal_under_way: renewal::is_under_way(host).unwrap_or(true),
            key_renewal_under_way: renewal::corosync::is_under_way(host),
            kept_out: ring_check::reason(&host.paths),
        }
    }

    /// Returns the links of the local Corosync, or an empty list if it does not respond.
    pub(crate) fn links(host: &Host) -> Vec<LinkState> {
        host.services.ask("corosync-cfgtool", &["-s"]).map(|said| links(&said.text)).unwrap_or_default()
    }

    pub fn interface(&self, name: &str) -> Option<&InterfaceFacts> {
        self.interfaces.iter().find(|interface| interface.name == name)
    }
}

/// Resolves names in parallel. A name without a reply in time counts as unresolved, and its thread is left to finish by itself.
fn resolve(names: Vec<String>, timeout: Duration) -> BTreeMap<String, Vec<IpAddr>> {
    let (sender, receiver) = mpsc::channel();
    let mut found: BTreeMap<String, Vec<IpAddr>> =
        names.iter().map(|name| (name.clone(), Vec::new())).collect();
    for name in names {
        let sender = sender.clone();
        thread::spawn(move || {
            let addresses = (name.as_str(), 0).to_socket_addrs();
            let mut addresses: Vec<IpAddr> =
                addresses.map(|all| all.map(|one| one.ip()).collect()).unwrap_or_default();
            addresses.sort();
            addresses.dedup();
            let _ = sender.send((name, addresses));
        });
    }
    drop(sender);
    let deadline = Instant::now() + timeout;
    while let Ok((name, addresses)) =
        receiver.recv_timeout(deadline.saturating_duration_since(Instant::now()))
    {
        found.insert(name, addresses);
    }
    found
}

/// Parses the output of `corosync-cfgtool -s`.
pub(super) fn links(text: &str) -> Vec<LinkState> {
    let mut link = 0;
    let mut found = Vec::new();
    for line in text.lines().map(str::trim) {
        if let Some(rest) = line.strip_prefix("LINK ID ") {
            link = rest.split_whitespace().next().and_then(|word| word.parse().ok()).unwrap_or(0);
        } else if let Some(rest) = line.strip_prefix("nodeid:") {
            let mut words = rest.split(':').map(str::trim);
            let id = words.next().and_then(|word| word.parse().ok());
            let state = words.next().unwrap_or_default();
            if let (Some(to), false) = (id, state == "localhost") {
                found.push(LinkState { link, to, connected: state == "connected" });
            }
        }
    }
    found
}

fn read_trimmed(path: &Path) -> Option<String> {
    Some(fs::read_to_string(path).ok()?.trim().to_owned()).filter(|text| !text.is_empty())
}

fn names_in(folder: &Path) -> Vec<String> {
    let entries = fs::read_dir(folder).map(|all| all.flatten().collect::<Vec<_>>()).unwrap_or_default();
    let mut names: Vec<String> =
        entries.into_iter().filter_map(|entry| entry.file_name().into_string().ok()).collect();
    names.sort();
    names
}

fn interfaces(folder: &Path) -> Vec<InterfaceFacts> {
    let names = names_in(folder).into_iter().filter(|name| name != "lo").take(INTERFACES_MAXIMUM);
    let interface = |name: String| {
        let own = folder.join(&name);
        let below =
            names_in(&own).into_iter().filter_map(|entry| Some(entry.strip_prefix("lower_")?.to_owned()));
        let ports: Vec<String> = below.collect();
        let mut hardware: Vec<String> = std::iter::once(&name)
            .chain(&ports)
            .filter_map(|one| fs::canonicalize(folder.join(one).join("device")).ok())
            .filter_map(|path| Some(card(path.file_name()?.to_str()?)))
            .collect();
        hardware.sort();
        hardware.dedup();
        let mtu = read_trimmed(&own.join("mtu")).and_then(|text| text.parse().ok()).unwrap_or(0);
        InterfaceFacts { name, mtu, hardware, ports }
    };
    names.map(interface).collect()
}

/// Strips the function from a PCI address: `0000:03:00.1` becomes `0000:03:00`.
fn card(device: &str) -> String {
    match device.split_once('.') {
        Some((card, function)) if function.len() == 1 && card.contains(':') => card.to_owned(),
        _ => device.to_owned(),
    }
}

fn watchdog(host: &Host) -> WatchdogFacts {
    let config = fs::read(host.paths.daemon_json()).ok();
    let config = config.and_then(|bytes| serde_json::from_slice::<serde_json::Value>(&bytes).ok());
    let named = config.as_ref().and_then(|config| {
        let watchdog = config.get("watchdog")?;
        ["device", "socket"].iter().find_map(|key| watchdog.get(key)?.as_str()).map(str::to_owned)
    });
    // Do not open the device: that would arm it.
    let present = named.as_ref().is_some_and(|path| fs::metadata(host.paths.at(path)).is_ok());
    let available = ["/dev/watchdog", "/dev/watchdog0"]
        .iter()
        .find(|path| fs::metadata(host.paths.at(path)).is_ok())
        .map(|path| (*path).to_owned());
    let (nowayout, timeout_s) = named
        .as_deref()
        .map_or((false, None), |device| running_watchdog(&host.paths.at("/sys/class/watchdog"), device));
    WatchdogFacts { configured: named, present, available, nowayout, timeout_s }
}

/// Returns a device's `nowayout` flag, and its timeout in seconds if it is active. Reads sysfs, so the device is not opened.
fn running_watchdog(class: &Path, device: &str) -> (bool, Option<u64>) {
    let name = device.rsplit('/').next().unwrap_or_default();
    // `/dev/watchdog` is an alias of `/dev/watchdog0`.
    let own = class.join(if name == "watchdog" { "watchdog0" } else { name });
    let says = |file: &str| read_trimmed(&own.join(file));
    let runs = says("state").as_deref() == Some("active");
    let timeout_s = says("timeout").and_then(|text| text.parse().ok()).filter(|_| runs);
    (says("nowayout").as_deref() == Some("1"), timeout_s)
}

/// Counts the paths to each shared storage target.
fn storage(class: &Path) -> BTreeMap<String, u32> {
    let mut paths: BTreeMap<String, u32> = BTreeMap::new();
    let mut count = |target: String| *paths.entry(target).or_default() += 1;
    let sessions = class.join("iscsi_session");
    for session in names_in(&sessions).into_iter().take(STORAGE_PATHS_MAXIMUM) {
        if let Some(target) = read_trimmed(&sessions.join(session).join("targetname")) {
            count(target);
        }
    }
    let ports = class.join("fc_host");
    for port in names_in(&ports).into_iter().take(STORAGE_PATHS_MAXIMUM) {
        if read_trimmed(&ports.join(port).join("port_state")).as_deref() == Some("Online") {
            count("Fibre Channel".to_owned());
        }
    }
    paths
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_are_read_from_corosyncs_tool() {
        let text = "Local node ID 1, transport knet\nLINK ID 0 udp\n\taddr\t= 10.77.0.1\n\tstatus:\n\
            \t\tnodeid:          1:\tlocalhost\n\t\tnodeid:          2:\tconnected\n\
            LINK ID 1 udp\n\taddr\t= 10.77.1.1\n\tstatus:\n\t\tnodeid:          1:\tlocalhost\n\
            \t\tnodeid:          2:\tdisconnected\n";
        let wanted =
            [LinkState { link: 0, to: 2, connected: true }, LinkState { link: 1, to: 2, connected: false }];
        assert_eq!(links(text), wanted);
        assert!(links("Could not initialize corosync configuration API error 2\n").is_empty());
    }

    #[test]
    fn two_ports_of_a_card_are_one_piece_of_hardware() {
        assert_eq!(card("0000:03:00.1"), card("0000:03:00.0"));
        assert_eq!(card("virtio0"), "virtio0");
    }

    #[test]
    fn a_name_that_does_not_resolve_is_there_with_nothing() {
        let found = resolve(vec!["no.such.name.invalid".into(), "localhost".into()], Duration::from_secs(20));
        assert!(found["no.such.name.invalid"].is_empty());
        assert!(!found["localhost"].is_empty());
    }

    #[test]
    fn a_watchdog_is_looked_at_without_opening_it() {
        let folder = tempfile::tempdir().expect("a folder");
        let own = folder.path().join("watchdog0");
        fs::create_dir_all(&own).expect("made");
        for (file, text) in [("state", "active\n"), ("timeout", "30\n"), ("nowayout", "1\n")] {
            fs::write(own.join(file), text).expect("written");
        }
        assert_eq!(running_watchdog(folder.path(), "/dev/watchdog"), (true, Some(30)));
        fs::write(own.join("state"), "inactive\n").expect("written");
        assert_eq!(running_watchdog(folder.path(), "/dev/watchdog0"), (true, None));
        assert_eq!(running_watchdog(folder.path(), "/dev/watchdog1"), (false, None));
    }

    #[test]
    fn storage_and_interfaces_are_read_from_sysfs() {
        let folder = tempfile::tempdir().expect("a folder");
        let write = |path: &str, text: &str| {
            let path = folder.path().join(path);
            fs::create_dir_all(path.parent().expect("a folder")).expect("made");
            fs::write(path, text).expect("written");
        };
        write("iscsi_session/session1/targetname", "iqn.a\n");
        write("iscsi_session/session2/targetname", "iqn.a\n");
        write("fc_host/host1/port_state", "Online\n");
        write("fc_host/host2/port_state", "Linkdown\n");
        assert_eq!(storage(folder.path()), [("Fibre Channel".to_owned(), 1), ("iqn.a".to_owned(), 2)].into());
        write("net/bond0/mtu", "9000\n");
        write("net/bond0/lower_eth0/x", "");
        write("net/lo/mtu", "65536\n");
        let found = interfaces(&folder.path().join("net"));
        assert_eq!(
            (found.len(), found[0].mtu, found[0].ports.as_slice()),
            (1, 9000, &["eth0".to_owned()][..])
        );
    }
}
