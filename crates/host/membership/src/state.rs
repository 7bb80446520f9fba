//! Determines whether this host is in a cluster, and whether Hafen set that cluster up.

use hafen_peer::pki::{self, Authority};
use hafen_system::corosync_conf::{CorosyncConf, NodeEntry};
use hafen_system::surroundings::{can_be_member, pacemaker_runs};
use hafen_system::{Host, HostError, disk};

use crate::pending::{Pending, SetupCommand};

/// The kind of cluster that this host belongs to.
#[derive(Debug)]
pub enum Membership {
    /// In no cluster. Corosync's own example configuration may be there.
    None,
    /// In a cluster that Hafen set up.
    Ours {
        conf: Box<CorosyncConf>,
        /// SHA-256 of the CA certificate. `None` if it cannot be read.
        fingerprint: Option<[u8; 32]>,
    },
    /// In a cluster that something else set up.
    Foreign {
        /// The cluster's name.
        cluster: String,
    },
}

impl Membership {
    /// Determines this host's membership from its files.
    ///
    /// # Errors
    /// If its configuration cannot be parsed.
    pub fn of(host: &Host) -> Result<Self, HostError> {
        let certificate = host.pki_dir()?.join(pki::HOST_FILE);
        let Some(_) = host.corosync_text()? else { return Ok(Self::None) };
        let known = disk::read_optional(&certificate)?.is_some();
        let conf = host.corosync_conf()?;
        if known {
            let fingerprint =
                Authority::load(&host.pki_dir()?).and_then(|authority| authority.fingerprint()).ok();
            return Ok(Self::Ours { conf: Box::new(conf), fingerprint });
        }
        if is_example(&conf.nodes()) {
            return Ok(Self::None);
        }
        Ok(Self::Foreign { cluster: conf.cluster_name().unwrap_or("without a name").to_owned() })
    }
}

/// Whether the node list is like the example in Corosync's package: at most one host, on the loopback interface.
pub(crate) fn is_example(nodes: &[NodeEntry]) -> bool {
    let own = |address: &String| address.starts_with("127.") || address == "::1" || address == "localhost";
    nodes.len() <= 1 && nodes.iter().all(|node| node.addresses.values().all(own))
}

/// Returns the error for a host in a cluster that Hafen did not set up.
pub(crate) fn in_foreign_cluster(host: &Host, cluster: &str) -> HostError {
    if pacemaker_runs(&host.paths) {
        return beside_pacemaker();
    }
    HostError::state(
        format!("this host is in the cluster '{cluster}' already, which Hafen did not set up"),
        "To take a Pacemaker cluster over, see 'hafen switch-over --help'. If it is not wanted any more, stop its services \
         and move /etc/corosync/corosync.conf away",
    )
}

fn beside_pacemaker() -> HostError {
    HostError::state(
        "Pacemaker runs on this host: it and Hafen would start the same resources",
        "To take its cluster over while the resources keep running, start with 'hafen switch-over check'. If it manages \
         nothing, stop it with 'systemctl disable --now pacemaker'",
    )
}

/// Checks that this host is free to create or join a cluster. Refuses if Pacemaker runs, the host is a remote node, Corosync runs
/// with other hosts, or a needed port or disk space is unavailable.
pub(crate) fn nothing_runs(host: &Host) -> Result<(), HostError> {
    if pacemaker_runs(&host.paths) {
        return Err(beside_pacemaker());
    }
    if hafen_system::host::is_remote_node(&host.paths) {
        return Err(HostError::state(
            "this machine is a remote node of a cluster",
            "Run 'hafen leave' here first",
        ));
    }
    let nodes = host.services.running_nodes();
    let others: Vec<&str> =
        nodes.iter().map(|node| node.name.as_str()).filter(|name| *name != host.name).collect();
    if nodes.len() > 1 {
        return Err(HostError::state(
            format!("Corosync runs on this host, in a cluster with {}", others.join(", ")),
            "To leave that cluster, stop it with 'systemctl stop corosync', then run this command again",
        ));
    }
    can_be_member(host)
}

/// Returns the interrupted run of the command `wanted`, if any. Fails if a different command was interrupted.
pub fn interrupted(host: &Host, wanted: SetupCommand) -> Result<Option<Pending>, HostError> {
    match Pending::load(&host.paths)? {
        Some(pending) if pending.operation() == wanted => Ok(Some(pending)),
        Some(pending) if pending.operation() == SetupCommand::SwitchOver => Err(switch_over_interrupted()),
        Some(pending) => Err(HostError::state(
            format!("'{}' was begun on this host and interrupted", pending.operation()),
            format!("Run '{}' again to complete it, or 'hafen leave' to drop it", pending.operation()),
        )),
        None => Ok(None),
    }
}

/// Fails if Corosync and its files belong to Pacemaker.
pub(crate) fn not_pacemakers(host: &Host) -> Result<(), HostError> {
    if Pending::begun(&host.paths) == Some(SetupCommand::SwitchOver) {
        return Err(switch_over_interrupted());
    }
    if pacemaker_runs(&host.paths) && !host.paths.daemon_json().exists() {
        return Err(HostError::state(
            "this host is in a cluster of Pacemaker, not of Hafen",
            "Nothing was changed",
        ));
    }
    Ok(())
}

fn switch_over_interrupted() -> HostError {
    HostError::state(
        "the switch-over of this host was interrupted",
        "Run its command again to complete it, or 'hafen switch-over cancel' to go back to Pacemaker",
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use hafen_system::Paths;
    use hafen_system::services::Services;

    #[test]
    fn a_host_on_which_pacemaker_runs_is_not_free() {
        let root = tempfile::tempdir().expect("a folder");
        let paths = Paths::new(root.path());
        let services = Services::find(&paths).expect("found").with_tools(root.path());
        disk::write_whole(&root.path().join("corosync-cmapctl"), b"#!/bin/sh\n", 0o755).expect("written");
        let host = Host { name: "host1".into(), addresses: Vec::new(), paths, services, peer_port: 1 };
        assert!(nothing_runs(&host).is_ok());
        disk::write_whole(&host.paths.at("/proc/7/comm"), b"pacemaker-based\n", 0o644).expect("written");
        let refused = nothing_runs(&host).expect_err("refused").to_string();
        assert!(refused.contains("Pacemaker runs on this host"), "{refused}");
    }
}
