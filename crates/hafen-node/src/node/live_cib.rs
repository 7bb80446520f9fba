//! The whole CIB, as this member knows it, and what its properties say.

use hafen_cib::Cib;

use super::Node;
use crate::replica::{HostState, Replica};
use crate::status_xml;

impl Node {
    /// Whether hosts are fenced.
    pub(super) fn fencing_enabled(&self) -> bool {
        self.replica.properties().fencing_enabled
    }

    /// How long a host may be without its daemon, in milliseconds: the property `daemon-restart-timeout`, else the
    /// daemon's own setting.
    pub(super) fn daemon_restart_timeout_ms(&self) -> u64 {
        let configured_ms = self.replica.properties().daemon_restart_timeout_ms;
        configured_ms.unwrap_or(self.settings.daemon_restart_timeout_ms)
    }

    /// Which proof frees what a fenced host ran.
    pub(super) fn proof_minimum(&self) -> hafen_protocol::message::ProofLevel {
        self.replica.properties().proof_minimum
    }

    /// Pacemaker's `start-failure-is-fatal`.
    pub(super) fn start_failure_is_fatal(&self) -> bool {
        self.replica.properties().start_failure_is_fatal
    }

    /// The whole CIB: the configuration, and the status as this member knows it.
    pub fn live_cib(&self) -> Cib {
        self.cib_of(&self.replica)
    }

    fn cib_of(&self, replica: &Replica) -> Cib {
        let mut cib = self.replica.cib().clone();
        let root = cib.root().node();
        let quorate = if self.quorate() { "1" } else { "0" };
        cib.document_mut().set_attribute(root, "have-quorum", quorate);
        if let Some(coordinator) = self.membership.coordinator {
            cib.document_mut().set_attribute(root, "dc-uuid", &coordinator.host.to_string());
        }
        if !self.quorate() && self.quorate_ring > 0 {
            // What no-quorum-policy=fence looks at: quorum was lost, it is not just awaited.
            cib.document_mut().set_attribute(root, "no-quorum-panic", "true");
        }
        let snapshots = replica.hosts.iter().map(|(&host, record)| status_xml::HostSnapshot {
            host,
            uname: &record.uname,
            host_state: &record.state,
            status: &record.status,
        });
        status_xml::write(&mut cib, snapshots);
        status_xml::write_remotes(&mut cib, replica);
        cib
    }

    /// Nodes of the configuration that are no hosts of this cluster, by id and name: a text from another cluster brought them.
    pub(super) fn strangers(&self) -> Vec<(String, String)> {
        let known = |name: &str| self.replica.host_by_name(name).is_some();
        let nodes = self.replica.cib().nodes().into_iter().flat_map(|nodes| nodes.children_named("node"));
        let members = nodes.filter(|node| matches!(node.attribute("type"), None | Some("member" | "normal")));
        let names = members.filter_map(|node| {
            let name = node.attribute("uname").or_else(|| node.id())?;
            Some((node.id()?.to_owned(), name.to_owned()))
        });
        names.filter(|(_, name)| !known(name)).collect()
    }

    /// The whole CIB as plans need it: with a node for each host that may run something. A configuration from before a
    /// host joined does not know it, and what the host runs would start a second time elsewhere. And without those that are no
    /// hosts here: they would be fenced for ever.
    pub fn planning_cib(&self) -> Cib {
        self.planning_cib_of(&self.replica)
    }

    /// The same with the status of another replica.
    pub(super) fn planning_cib_of(&self, replica: &Replica) -> Cib {
        let mut cib = self.cib_of(replica);
        let known = |state: &HostState| !matches!(state, HostState::Unseen | HostState::Down { .. });
        let records = self.replica.hosts.iter().filter(|(_, record)| known(&record.state));
        let hosts = records.map(|(&host, record)| (host, record.uname.clone())).collect();
        crate::edits::ensure_nodes(&mut cib, &hosts);
        self.strangers().iter().for_each(|(id, _)| crate::edits::drop_node(&mut cib, id));
        self.pause_connections(&mut cib);
        self.block_failing_stops(&mut cib);
        cib
    }
}
