//! The view model of remote nodes and guest nodes.

use hafen_operations::{ClusterSnapshot, condition_of_host};
use serde::Serialize;
use utoipa::ToSchema;

use crate::view::State;

/// A remote node or guest node.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct RemoteView {
    name: String,
    condition: State,
    /// `online`, `standby`, `maintenance`, `unclean`, `offline`.
    state: String,
    reason: String,
    /// The host that holds the node's connection.
    host: Option<String>,
    /// The VM of a guest node.
    machine: Option<String>,
}

pub(crate) fn remote_nodes(snapshot: &ClusterSnapshot) -> Vec<RemoteView> {
    let as_hosts = snapshot.remotes();
    let views = snapshot.status.remote_nodes.iter().zip(as_hosts).map(|(node, as_host)| RemoteView {
        name: node.name.clone(),
        condition: condition_of_host(as_host).into(),
        state: node.state.to_string(),
        reason: node.reason.clone(),
        host: node.host.clone(),
        machine: node.machine.clone(),
    });
    views.collect()
}

#[cfg(test)]
mod tests {
    use hafen_api::{HostReport, RemoteReport, StatusReport};
    use hafen_cib::Cib;

    use super::*;

    #[test]
    fn a_lost_remote_node_is_listed_as_wrong() {
        let host = HostReport { name: "a".into(), state: "online".into(), ..HostReport::default() };
        let far = RemoteReport { name: "far".into(), state: "unclean".into(), ..RemoteReport::default() };
        let status = StatusReport { hosts: vec![host], remote_nodes: vec![far], ..StatusReport::default() };
        let views = remote_nodes(&ClusterSnapshot::of(status, &Cib::default(), Vec::new(), 0));
        assert!(
            matches!(&views[..], [one] if one.name == "far" && one.condition == State::Wrong),
            "{views:?}"
        );
    }
}
