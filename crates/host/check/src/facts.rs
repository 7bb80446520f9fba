//! The facts that a host reports about itself for `hafen check`.

use std::collections::BTreeMap;
use std::net::{IpAddr, ToSocketAddrs};
use std::path::Path;
use std::sync::mpsc;
use std::time::{Duration, Instant};
use std::{fs, thread};

use hafen_membership::{renewal, ring_check};
use hafen_peer::request::facts::{CheckFacts, InterfaceFacts, WatchdogFacts};
use hafen_system::disk::sha256_hex;
use hafen_system::{Host, corosync_links};

/// Timeout for resolving all names together.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(3);
/// Limit of reported network interfaces.
const INTERFACES_MAXIMUM: usize = 128;
/// Limit of reported storage paths of each kind.
const STORAGE_PATHS_MAXIMUM: usize = 64;

/// Gathers this host's facts. Those that cannot be determined stay empty.
pub(crate) fn gather(host: &Host) -> CheckFacts {
    let text = host.corosync_text().ok().flatten();
    let conf = host.corosync_conf().ok();
    let mut names: Vec<String> = conf.iter().flat_map(|conf| conf.nodes()).map(|node| node.name).collect();
    names.push(host.name.clone());
    names.retain(|name| !name.is_empty());
    names.sort();
    names.dedup();
    CheckFacts {
        names: resolve(names, RESOLVE_TIMEOUT),
        corosync_conf: text.map(|text| sha256_hex(text.as_bytes())),
        running_config_version: host.services.running_config_version(),
        corosync: host.services.corosync_version(),
        interfaces: interfaces(&host.paths.at("/sys/class/net")),
        links: corosync_links::links(host),
        watchdog: watchdog(host),
        storage: storage(&host.paths.at("/sys/class")),
        renewal_under_way: renewal::is_under_way(host).unwrap_or(true),
        key_renewal_under_way: renewal::corosync::is_under_way(host),
        kept_out: ring_check::reason(&host.paths),
        enabled_lock_units: enabled_lock_units(&host.paths.at("/etc/systemd/system")),
        has_real_time_on_one_cpu: has_real_time_on_one_cpu(&host.paths.at("/")).unwrap_or(false),
    }
}

fn has_real_time_on_one_cpu(root: &Path) -> Option<bool> {
    let pid: u32 = read_trimmed(&root.join("run/corosync.pid"))?.parse().ok()?;
    let stat = read_trimmed(&root.join(format!("proc/{pid}/stat")))?;
    // See proc_pid_stat(5): field 40 is the real-time priority.
    let priority = stat.split_once("(corosync) ")?.1.split(' ').nth(37)?;
    Some(priority != "0" && read_trimmed(&root.join("sys/devices/system/cpu/online"))? == "0")
}

/// Reads the links in systemd's folder. A masked unit keeps the link that has enabled it.
fn enabled_lock_units(folder: &Path) -> Vec<String> {
    let is_enabled = |unit: &&str| {
        let file = format!("{unit}.service");
        let is_masked = fs::read_link(folder.join(&file)).is_ok_and(|to| to == Path::new("/dev/null"));
        !is_masked && folder.join("multi-user.target.wants").join(&file).exists()
    };
    crate::dlm::LOCK_UNITS.into_iter().map(|(unit, _)| unit).filter(is_enabled).map(str::to_owned).collect()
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

pub(crate) fn watchdog(host: &Host) -> WatchdogFacts {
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
    fn two_ports_of_a_card_are_one_piece_of_hardware() {
        assert_eq!(card("0000:03:00.1"), card("0000:03:00.0"));
        assert_eq!(card("virtio0"), "virtio0");
    }

    #[test]
    fn real_time_priority_counts_only_on_a_single_cpu() {
        let root = tempfile::tempdir().expect("a folder");
        let found = |cpus: &str, priority_and_policy: &str| {
            let stat = format!("7 (corosync) S {}{priority_and_policy} 0 0\n", "5 ".repeat(36));
            for (path, text) in
                [("run/corosync.pid", "7\n"), ("proc/7/stat", &stat), ("sys/devices/system/cpu/online", cpus)]
            {
                let path = root.path().join(path);
                fs::create_dir_all(path.parent().expect("a folder")).expect("made");
                fs::write(path, text).expect("written");
            }
            has_real_time_on_one_cpu(root.path())
        };
        assert_eq!(
            [found("0\n", "99 2"), found("0\n", "0 0"), found("0-3\n", "99 2")],
            [true, false, false].map(Some)
        );
    }

    #[test]
    fn a_masked_lock_unit_is_not_enabled() {
        let folder = tempfile::tempdir().expect("a folder");
        let wants = folder.path().join("multi-user.target.wants");
        fs::create_dir_all(&wants).expect("made");
        for file in ["dlm.service", "lvmlockd.service", "ssh.service"] {
            fs::write(wants.join(file), "").expect("written");
        }
        std::os::unix::fs::symlink("/dev/null", folder.path().join("dlm.service")).expect("masked");
        assert_eq!(enabled_lock_units(folder.path()), ["lvmlockd"]);
    }

    #[test]
    fn a_name_that_does_not_resolve_is_there_with_nothing() {
        let found = resolve(vec!["no.such.name.invalid".into(), "localhost".into()], Duration::from_secs(20));
        assert!(found["no.such.name.invalid"].is_empty());
        assert!(!found["localhost"].is_empty());
    }

    #[test]
    fn a_watchdog_is_inspected_without_opening_it() {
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
