//! The configuration is read-only while some hosts still run Pacemaker.

use hafen_api::{Failure, Request};
use hafen_membership::switch_over_state::{MAINTENANCE, UNFINISHED};
use hafen_node::Node;
use hafen_node::replica::HostState;
use hafen_system::Paths;

/// Returns the refusal of a configuration change during the switch-over. Neither cluster manager sees the other's hosts, so each
/// would start the resources that run there a second time.
pub(crate) fn refusal(node: &Node, request: &Request) -> Option<Failure> {
    if !matches!(request, Request::Change { .. }) || !node.replica().cib().property_boolean(MAINTENANCE) {
        return None;
    }
    let view = node.membership().view.as_ref()?;
    // A daemon that has left stays in the view for a moment.
    let has_left = |host| {
        node.replica().hosts.get(host).is_some_and(|one| matches!(one.state(), HostState::Down { .. }))
    };
    let other = view.hosts.iter().find(|host| !view.members.contains_key(host) || has_left(*host))?;
    Paths::default().at(UNFINISHED).exists().then(|| {
        let message = format!(
            "the configuration is read-only during the switch-over: {} does not run Hafen yet",
            node.replica().uname(*other)
        );
        Failure::invalid(message, "`hafen switch-over begin` prints the line to run there")
    })
}
