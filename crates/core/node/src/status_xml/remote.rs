//! Writes the `node_state` elements of remote nodes and guest nodes.

use hafen_cib::Cib;
use hafen_protocol::message::HostStatus;
use hafen_protocol::remote::DisconnectedState;
use hafen_scheduler::LEFT_ALONE;
use hafen_scheduler::joined::{DOUBTED, MANAGED};

use super::{ORIGIN, operation, write_attributes, write_history};
use crate::replica::{HostState, RemoteState, Replica};

/// Adds the states of all remote nodes and guest nodes to the status section.
pub(crate) fn write_remotes(cib: &mut Cib, replica: &Replica) {
    let managed = replica.managed_remotes();
    let nothing = HostStatus::default();
    for &name in &managed {
        let mut state_attributes = vec![("in_ccm", "false".to_owned()), (MANAGED, "true".to_owned())];
        match replica.remote_state(name) {
            RemoteState::Connected(_, record, remote) => {
                state_attributes[0].1 = "true".to_owned();
                write_state(
                    cib,
                    name,
                    &state_attributes,
                    &remote.status,
                    *record.state() != HostState::Member,
                );
            }
            RemoteState::Empty(proof, wall_ms) => {
                state_attributes.extend(proof.map(|_| ("node_fenced", (wall_ms / 1000).to_string())));
                write_state(cib, name, &state_attributes, &nothing, false);
            }
            RemoteState::Unknown(last) => {
                DOUBTED.clone_into(&mut state_attributes[1].1);
                let attributes = last.map(|last| last.status.attributes.clone()).unwrap_or_default();
                let mut status = HostStatus { attributes, ..HostStatus::default() };
                // A clean shutdown needs a connection.
                status.attributes.remove("shutdown");
                write_state(cib, name, &state_attributes, &status, false);
            }
        }
    }
    // The resources of a node that was removed from the configuration are left alone, unless they have ended with its container.
    for (name, closed) in replica.closed.iter().filter(|(name, _)| !managed.contains(name.as_str())) {
        if let DisconnectedState::Lost(last) = closed
            && last.link.container.is_none()
        {
            write_state(cib, name, &[], &last.status, true);
        }
    }
}

/// Writes one node's state, with the additional attributes in `state_attributes`. `left_alone` puts it into maintenance because no daemon
/// manages it, like a host without a daemon.
fn write_state(
    cib: &mut Cib,
    name: &str,
    state_attributes: &[(&str, String)],
    status: &HostStatus,
    left_alone: bool,
) {
    let section = cib.status_or_new();
    let document = cib.document_mut();
    let state = document.append_new(section, "node_state").with("remote_node", "true").with("id", name);
    let state = state.with("uname", name).with("crm-debug-origin", ORIGIN);
    let state = state_attributes.iter().fold(state, |state, (name, value)| state.with(name, value)).node();
    let mut attributes = status.attributes.clone();
    if left_alone {
        attributes.extend(["maintenance", LEFT_ALONE].map(|name| (name.to_owned(), "true".to_owned())));
        attributes.remove("shutdown");
    }
    write_attributes(document, state, name, &attributes);
    let lrm = document.append_new(state, "lrm").with("id", name).node();
    let resources = document.append_element(lrm, "lrm_resources");
    let shape = operation::shape(document);
    for (resource, history) in &status.resources {
        write_history(document, &shape, resources, resource, history, name, left_alone);
    }
}
