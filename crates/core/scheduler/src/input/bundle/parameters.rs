//! Builds the agent parameters of a bundle's containers and IP addresses.

use std::fmt::Write as _;
use std::net::{IpAddr, Ipv4Addr};

use hafen_cib::xml::Element;

use super::{container_of, positive, replica_count};
use crate::input::nvpairs::Values;
use crate::score;

const DEFAULT_CONTROL_PORT: &str = "3121";
/// Default `run-command` of a container with a primitive.
pub const REMOTE_DAEMON: &str = "/usr/sbin/pacemaker-remoted";
/// Authentication key of the remote daemon. Containers with a primitive mount it.
pub const REMOTE_KEY: &str = "/etc/pacemaker/authkey";
/// Parent of the directories that the replicas mount as `/var/log`.
const LOG_ROOT: &str = "/var/log/pacemaker/bundles";

/// A bundle's configuration.
pub(crate) struct Layout<'a> {
    pub(crate) id: &'a str,
    pub(crate) element: Element<'a>,
    pub(crate) container: Element<'a>,
    pub(crate) replicas: u32,
    pub(crate) has_primitive: bool,
    /// IP addresses, indexed by replica number.
    addresses: Vec<IpAddr>,
}

/// Returns the next address, skipping IPv4 addresses that end in 0 or 255.
fn next_address(address: &IpAddr) -> Option<IpAddr> {
    Some(match *address {
        IpAddr::V4(address) => {
            let later = (1..=3).filter_map(|step| u32::from(address).checked_add(step)).map(Ipv4Addr::from);
            later.into_iter().find(|next| !matches!(next.octets()[3], 0 | 255))?.into()
        }
        IpAddr::V6(address) => IpAddr::V6(u128::from(address).checked_add(1)?.into()),
    })
}

fn values<'v>(pairs: impl IntoIterator<Item = (&'v str, Option<&'v str>)>) -> Values {
    pairs.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?.to_owned()))).collect()
}

impl<'a> Layout<'a> {
    pub(crate) fn of(element: Element<'a>) -> Option<Layout<'a>> {
        let container = container_of(element)?;
        let replicas = replica_count(container);
        let first = element.child("network").and_then(|network| network.attribute("ip-range-start"));
        let addresses =
            std::iter::successors(first.and_then(|first| first.trim().parse().ok()), next_address);
        Some(Layout {
            id: element.id()?,
            element,
            container,
            replicas,
            has_primitive: element.child("primitive").is_some(),
            addresses: addresses.take(replicas as usize).collect(),
        })
    }

    fn network(&self, name: &str) -> Option<&'a str> {
        self.element.child("network")?.attribute(name)
    }

    /// Whether the node inside, if there is one, has an address or a port.
    pub(crate) fn is_usable(&self) -> bool {
        !self.has_primitive || !self.addresses.is_empty() || self.network("control-port").is_some()
    }

    pub(crate) fn container_id(&self, replica: u32) -> String {
        format!("{}-{}-{replica}", self.id, self.container.name())
    }

    pub(crate) fn address_id(&self, address: &str) -> String {
        format!("{}-ip-{address}", self.id)
    }

    pub(crate) fn node_name(&self, replica: u32) -> String {
        format!("{}-{replica}", self.id)
    }

    /// Replicas that are reached by their host's address cannot share a host.
    pub(crate) fn replicas_per_host(&self) -> u32 {
        let shares_port = self.has_primitive && self.addresses.is_empty();
        positive(self.container, "replicas-per-host").filter(|_| !shares_port).unwrap_or(1)
    }

    pub(crate) fn control_port(&self) -> &'a str {
        self.network("control-port").unwrap_or(DEFAULT_CONTROL_PORT)
    }

    pub(crate) fn address(&self, replica: u32) -> Option<String> {
        self.addresses.get(replica as usize).map(IpAddr::to_string)
    }

    pub(crate) fn address_parameters(&self, address: &str) -> Values {
        let netmask = self.network("host-netmask").or(Some("32"));
        values([("ip", Some(address)), ("nic", self.network("host-interface")), ("cidr_netmask", netmask)])
    }

    pub(crate) fn container_parameters(&self, replica: u32) -> Values {
        let name = self.node_name(replica);
        let mut options = String::new();
        if self.container.name() == "docker" {
            options.push_str(" --restart=no");
        }
        if !self.addresses.is_empty() {
            let _ = write!(options, " -h {name}");
        }
        options.push_str(" -e PCMK_stderr=1");
        if let Some(network) = self.container.attribute("network") {
            let _ = write!(options, " --net={network}");
        }
        let _ = write!(options, " -e PCMK_remote_port={}", self.control_port());
        let own_folders = self.add_mounts(&name, &mut options);
        self.add_ports(replica, &mut options);
        if let Some(own) = self.container.attribute("options") {
            let _ = write!(options, " {own}");
        }
        options.push(' ');
        self.add_host_names(&mut options);
        let command = self.container.attribute("run-command").or(self.has_primitive.then_some(REMOTE_DAEMON));
        values([
            ("image", self.container.attribute("image")),
            ("allow_pull", Some("true")),
            ("force_kill", Some("false")),
            ("reuse", Some("false")),
            ("run_opts", Some(&options)),
            ("mount_points", Some(&own_folders.join(","))),
            ("run_cmd", command),
            ("monitor_cmd", Some("/bin/true")),
        ])
    }

    /// Appends the volume options. Returns the replica's private directories, which its agent creates.
    fn add_mounts(&self, name: &str, options: &mut String) -> Vec<String> {
        let storage = self.element.child("storage").into_iter();
        let configured =
            storage.flat_map(|storage| storage.children_named("storage-mapping")).map(|mapping| {
                ["source-dir", "source-dir-root", "target-dir", "options"].map(|name| mapping.attribute(name))
            });
        let for_daemon = [
            [Some(REMOTE_KEY), None, Some(REMOTE_KEY), None],
            [None, Some(LOG_ROOT), Some("/var/log"), None],
        ];
        let mut own_folders = Vec::new();
        for [shared, root, target, how] in
            configured.chain(for_daemon.into_iter().filter(|_| self.has_primitive))
        {
            let own = root.filter(|_| shared.is_none()).map(|root| format!("{root}/{name}"));
            let (Some(source), Some(target)) = (shared.or(own.as_deref()), target) else { continue };
            let _ = write!(options, " -v {source}:{target}");
            if let Some(how) = how {
                let _ = write!(options, ":{how}");
            }
            own_folders.extend(own);
        }
        own_folders
    }

    fn add_ports(&self, replica: u32, options: &mut String) {
        let address = self.address(replica).map(|address| format!("{address}:"));
        if address.is_none() && self.container.attribute("network") == Some("host") {
            return;
        }
        let network = self.element.child("network").into_iter();
        let configured =
            network.flat_map(|network| network.children_named("port-mapping")).filter_map(|mapping| {
                match (mapping.attribute("port"), mapping.attribute("range")) {
                    (Some(port), _) => Some((port, mapping.attribute("internal-port").unwrap_or(port))),
                    (None, range) => range.zip(range),
                }
            });
        let control = self.has_primitive.then(|| (self.control_port(), self.control_port()));
        for (outside, inside) in configured.chain(control) {
            let _ = write!(options, " -p {}{outside}:{inside}", address.as_deref().unwrap_or_default());
        }
    }

    /// Appends host entries, so that each replica can resolve the names of all replicas.
    fn add_host_names(&self, options: &mut String) {
        let add_host = self.network("add-host").is_none_or(score::is_true);
        for (number, address) in self.addresses.iter().enumerate() {
            let _ = match add_host {
                true => write!(options, " --add-host={}-{number}:{address}", self.id),
                false => write!(options, " --hosts-entry={address}={}-{number}", self.id),
            };
        }
    }
}
