//! `hafen link list`: the links in corosync.conf, with their state as this host's Corosync reports it.

use hafen_system::corosync_conf::{CorosyncConf, FallbackKind};
use hafen_system::corosync_links::{self, LinkState};
use hafen_system::network::InterfaceAddress;
use hafen_system::{Host, HostError};
use serde::Serialize;

/// One of Corosync's links.
#[derive(Debug, Serialize)]
pub struct ListedLink {
    pub link: u8,
    /// The network, or the lease disk's path. If no interface has this host's address, that address as it is written.
    pub network: String,
    /// `cluster`, `storage` or `disk`.
    pub kind: &'static str,
    /// `up`, `down` or `unknown`.
    pub state: &'static str,
    /// The hosts that the link does not reach.
    pub down_to: Vec<String>,
}

/// Returns the cluster's links. It asks no other host, so it also works while links are down.
///
/// # Errors
/// If this host is in no cluster.
pub fn list(host: &Host) -> Result<Vec<ListedLink>, HostError> {
    Ok(listed(&host.corosync_conf()?, &host.name, &host.addresses, &corosync_links::links(host)))
}

fn listed(
    conf: &CorosyncConf,
    name: &str,
    present: &[InterfaceAddress],
    states: &[LinkState],
) -> Vec<ListedLink> {
    let (nodes, fallback) = (conf.nodes(), conf.fallback_links());
    let own = conf.node(name).map(|node| node.addresses).unwrap_or_default();
    let describe = |link: u8| {
        let address = own.get(&link).cloned().unwrap_or_default();
        let range =
            present.iter().find(|one| one.address.to_string() == address).map(InterfaceAddress::range);
        let disk = conf.disk_link().filter(|disk| disk.link == link).map(|disk| disk.path);
        let is_down = |id: u32| states.contains(&LinkState { link, to: id, connected: false });
        let down_to: Vec<String> =
            nodes.iter().filter(|node| is_down(node.id)).map(|node| node.name.clone()).collect();
        let kind = match fallback.get(&link) {
            None => "cluster",
            Some(FallbackKind::Storage) => "storage",
            Some(FallbackKind::Disk) => "disk",
        };
        let state = match (states.iter().any(|one| one.link == link), down_to.is_empty()) {
            (false, _) => "unknown",
            (true, true) => "up",
            (true, false) => "down",
        };
        ListedLink { link, network: disk.or(range).unwrap_or(address), kind, state, down_to }
    };
    conf.links().into_iter().map(describe).collect()
}

#[cfg(test)]
mod tests {
    use super::super::tests::{conf, connected};
    use super::*;

    #[test]
    fn each_link_is_listed_with_its_network_kind_and_state() {
        let mut conf = conf();
        conf.set_link_disk("/dev/l", "id");
        let present =
            [InterfaceAddress { interface: "eth0".into(), address: [10, 0, 0, 1].into(), prefix: 24 }];
        let all = listed(&conf, "a", &present, &connected(2, &[0, 6, 7]));
        let rows: Vec<_> =
            all.iter().map(|one| (one.link, one.network.as_str(), one.kind, one.state)).collect();
        let wanted = [
            (0, "10.0.0.0/24", "cluster", "up"),
            (1, "10.0.1.1", "cluster", "down"),
            (6, "10.0.6.1", "storage", "up"),
            (7, "/dev/l", "disk", "up"),
        ];
        assert_eq!(rows, wanted);
        assert_eq!(all[1].down_to, ["b"]);
        assert!(listed(&conf, "a", &present, &[]).iter().all(|one| one.state == "unknown"));
    }
}
