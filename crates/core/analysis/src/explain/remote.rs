//! Explanation texts for remote nodes and guest nodes that have joined.

use hafen_scheduler::cluster::{NodeIndex, ResourceId};

use crate::view::ClusterView;

impl ClusterView<'_> {
    /// Returns the reason why a remote or guest node cannot run resources, or `None` if it can.
    pub(crate) fn remote_unavailable(&self, node: NodeIndex) -> Option<&'static str> {
        let known = self.node(node);
        let words = |remote, guest| Some(if known.guest { guest } else { remote });
        let is_off = |guest_resource: ResourceId| !self.rsc(guest_resource).placing.next_role.is_active();
        match () {
            () if known.unclean => words(
                "the state of the remote node is unknown, so it must answer or be fenced first",
                "the state of the guest node is unknown, so its VM must be stopped first",
            ),
            () if !known.online && self.guest_resource_of(node).is_some_and(is_off) => {
                Some("the guest node is offline, because its VM is not running")
            }
            () if !known.online => words("the remote node is offline", "the guest node is offline"),
            () if known.shutdown => {
                words("the connection to the remote node is being stopped", "the guest node is being stopped")
            }
            () if known.standby => words("the remote node is in standby", "the guest node is in standby"),
            () if known.maintenance => {
                words("the remote node is in maintenance", "the guest node is in maintenance")
            }
            () => None,
        }
    }

    /// Returns the managed remote nodes that no host is connected to. Call this before planning, because a plan treats the nodes
    /// that it connects to as online.
    pub(super) fn unconnected_remotes(&self) -> Vec<NodeIndex> {
        let is_it = |node: &NodeIndex| {
            let known = self.node(*node);
            known.link.is_managed && !known.guest && !known.online
        };
        self.node_indices().filter(is_it).collect()
    }

    /// Returns a note on how an unconnected remote node affects these resources.
    pub(super) fn unconnected_note(&self, node: NodeIndex, parts: &[ResourceId]) -> Option<String> {
        let known = self.node(node);
        let name = &known.uname;
        if known.link.is_doubted {
            let or = if self.properties.stonith { ", and fences it if that fails" } else { "" };
            return Some(format!(
                "Nobody knows what runs on the remote node {name}. The cluster first tries to connect to it{or}."
            ));
        }
        let is_meant = parts.iter().any(|part| self.rsc(*part).placing.assigned_to == Some(node));
        is_meant.then(|| format!("The remote node {name} is offline. Nothing starts there until it answers."))
    }
}
