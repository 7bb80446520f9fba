//! Selects, prepares and opens the bus engine that the configuration names.

use std::io;
use std::path::PathBuf;

use hafen_bus::Bus;
use hafen_protocol::MemberId;

use crate::DaemonError;
use crate::config::{BusConfig, DaemonConfig};

/// Connections between hosts that the program supplies, in place of Corosync and the peer port.
pub struct InjectedNetwork {
    /// Joins the group. It is called once, in the daemon's runtime.
    pub open_bus: Box<dyn FnOnce(MemberId) -> Bus>,
    /// A folder that all hosts share. Each offers its VMs' consoles to the others on a socket there.
    pub console_sockets: PathBuf,
}

/// A bus engine that is ready to be opened.
pub(crate) enum Engine {
    Supplied(InjectedNetwork),
    /// This host's Corosync.
    #[cfg(feature = "corosync")]
    Corosync(hafen_bus::corosync::CorosyncSettings, hafen_bus::streams::Streams),
}

impl Engine {
    /// Prepares the configured engine. For Corosync, this opens the peer port.
    pub(crate) async fn prepare(
        config: &DaemonConfig,
        network: Option<InjectedNetwork>,
    ) -> Result<Self, DaemonError> {
        match &config.bus {
            BusConfig::Local { .. } => network.map(Self::Supplied).ok_or_else(|| without_engine("local")),
            #[cfg(feature = "corosync")]
            BusConfig::Corosync { plain_streams } => {
                let conf = hafen_system::Host::this(hafen_system::Paths::default())
                    .and_then(|host| host.corosync_conf());
                let detection_ms = conf.as_ref().map_or(0, hafen_membership::timing::detection_ms_of);
                let (cluster, detection) =
                    (config.cluster.clone(), std::time::Duration::from_millis(detection_ms));
                let settings = hafen_bus::corosync::CorosyncSettings { cluster, detection };
                Ok(Self::Corosync(settings, corosync::streams(config, *plain_streams).await?))
            }
            #[cfg(not(feature = "corosync"))]
            BusConfig::Corosync { .. } => Err(without_engine("corosync")),
        }
    }

    /// The folder through which hosts reach each other's consoles. `None` means the peer port.
    pub(crate) fn console_sockets(&self) -> Option<PathBuf> {
        match self {
            Self::Supplied(network) => Some(network.console_sockets.clone()),
            #[cfg(feature = "corosync")]
            Self::Corosync(..) => None,
        }
    }

    /// Joins the group.
    pub(crate) fn open(self, member: MemberId) -> io::Result<Bus> {
        match self {
            Self::Supplied(network) => Ok((network.open_bus)(member)),
            #[cfg(feature = "corosync")]
            Self::Corosync(settings, streams) => Bus::open_corosync(&settings, member, streams),
        }
    }
}

/// Fills in the hosts and this host's name from Corosync's node list. Blocks briefly.
pub(crate) fn complete(config: DaemonConfig) -> Result<DaemonConfig, DaemonError> {
    if !matches!(config.bus, BusConfig::Corosync { .. }) || !config.hosts.is_empty() {
        return Ok(config);
    }
    #[cfg(feature = "corosync")]
    return corosync::complete(config);
    #[cfg(not(feature = "corosync"))]
    return Err(without_engine("corosync"));
}

fn without_engine(name: &str) -> DaemonError {
    DaemonError::Hosts(format!(
        "this build of hafen has no engine \"{name}\": use one that was built with it"
    ))
}

#[cfg(feature = "corosync")]
mod corosync {
    use std::net::{Ipv4Addr, Ipv6Addr};

    use hafen_bus::corosync::{NodeList, configured_hosts};
    use hafen_bus::streams::{PlainTransport, Streams};
    use hafen_protocol::HostId;

    use crate::DaemonError;
    use crate::config::{DaemonConfig, HostEntry};
    use crate::peer::{self, PeerSettings};

    pub(super) fn complete(mut config: DaemonConfig) -> Result<DaemonConfig, DaemonError> {
        let list = configured_hosts().map_err(|error| DaemonError::Hosts(error.to_string()))?;
        config.host = own_name(&list, &config.host).map_err(DaemonError::Hosts)?;
        config.hosts =
            list.hosts.iter().map(|(id, host)| HostEntry { id: id.0, name: host.name.clone() }).collect();
        config.check().map_err(|detail| DaemonError::Hosts(format!("Corosync's node list: {detail}")))?;
        Ok(config)
    }

    /// Returns this host's name in the node list.
    pub(super) fn own_name(list: &NodeList, uname: &str) -> Result<String, String> {
        let own = list.by_name(uname).or(list.own);
        if let (Some(own), Some(actual)) = (own, list.own)
            && own != actual
        {
            let name = |id: HostId| list.hosts.get(&id).map_or("", |host| host.name.as_str());
            return Err(format!(
                "this host is named '{uname}', which is host {own} in Corosync's node list, but by its addresses it is \
                 host {actual} ('{}'): fix the host's name or the node list",
                name(actual)
            ));
        }
        own.and_then(|own| list.hosts.get(&own)).map(|host| host.name.clone()).ok_or_else(|| {
            let names: Vec<&str> = list.hosts.values().map(|host| host.name.as_str()).collect();
            format!(
                "this host is named '{uname}' (uname -n), and Corosync's node list has no such host (it has {}): set the \
                 host's name, or fix the nodelist in /etc/corosync/corosync.conf",
                names.join(", ")
            )
        })
    }

    /// Opens the peer port, and returns its streams.
    pub(super) async fn streams(config: &DaemonConfig, plain: bool) -> Result<Streams, DaemonError> {
        let port = config.peer_port;
        if !plain {
            let consoles = config.run_dir.join("consoles");
            let mut settings = PeerSettings { port, consoles, ..PeerSettings::default() };
            if let Some(folder) = &config.pki_dir {
                settings.pki_dir.clone_from(folder);
            }
            return Ok(peer::open(&settings));
        }
        let own = config.own_id().unwrap_or(HostId(0));
        match PlainTransport::listen(own, Ipv6Addr::UNSPECIFIED.into(), port).await {
            Ok(streams) => Ok(streams),
            // Fall back to IPv4 on a system without IPv6.
            Err(_) => PlainTransport::listen(own, Ipv4Addr::UNSPECIFIED.into(), port)
                .await
                .map_err(|error| DaemonError::Port { port, source: error }),
        }
    }

    #[cfg(test)]
    mod tests {
        use hafen_bus::corosync::ListedHost;

        use super::*;

        fn list(own: Option<u32>) -> NodeList {
            let host = |name: &str| ListedHost { name: name.to_owned(), addresses: Vec::new() };
            let hosts = [(HostId(1), host("one.example.org")), (HostId(2), host("two"))].into();
            NodeList { hosts, own: own.map(HostId) }
        }

        #[test]
        fn the_node_list_names_this_host() {
            assert_eq!(own_name(&list(None), "two").as_deref(), Ok("two"));
            assert_eq!(own_name(&list(Some(1)), "one").as_deref(), Ok("one.example.org"));
            assert_eq!(own_name(&list(Some(2)), "elsewhere").as_deref(), Ok("two"), "by its addresses");
            let error = own_name(&list(None), "three").unwrap_err();
            assert!(error.contains("three") && error.contains("one.example.org, two"), "{error}");
            let error = own_name(&list(Some(1)), "two").unwrap_err();
            assert!(error.contains("host 1"), "{error}");
        }
    }
}
