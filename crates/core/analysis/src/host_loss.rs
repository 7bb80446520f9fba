//! Builds copies of a CIB in which a host is lost or fenced, for simulations.

pub(crate) mod remote;

use hafen_cib::{Cib, NodeId};

/// The kind of simulated host loss.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LossKind {
    /// The host has left the membership, and its state is unknown.
    Lost,
    /// The host was lost and has been fenced. Its history is removed.
    Fenced,
}

/// Returns a copy of the CIB in which a host and its guest nodes are gone, or `None` if there is no such host.
pub(crate) fn without_host(cib: &Cib, uname: &str, gone: LossKind) -> Option<Cib> {
    // A bundle's node is not in the `nodes` section.
    let node = cib.configured_nodes().find(|node| node.uname().eq_ignore_ascii_case(uname));
    let uname = node.map_or(uname, |node| node.uname()).to_owned();
    let mut changed = cib.clone();
    if gone == LossKind::Fenced && remote::is_managed(cib, &uname) {
        remote::switch_off(&mut changed, &uname);
        return Some(changed);
    }
    let id = node?.id().to_owned();
    // If the host is only lost, the scheduler itself treats its guest nodes as down.
    if gone == LossKind::Fenced {
        remote::guests_on(cib, &uname).iter().for_each(|guest| remote::switch_off(&mut changed, guest));
    }
    let found = changed.node_states().find(|state| state.id() == Some(id.as_str())).map(|state| state.node());
    let state = match found {
        Some(state) => state,
        None => {
            let status = changed.status_or_new();
            let state = changed.document_mut().append_element(status, "node_state");
            changed.document_mut().set_attribute(state, "id", &id);
            changed.document_mut().set_attribute(state, "uname", &uname);
            state
        }
    };
    let (join, expected) = match gone {
        LossKind::Lost => ("member", "member"),
        LossKind::Fenced => ("down", "down"),
    };
    for (name, value) in [("in_ccm", "false"), ("crmd", "offline"), ("join", join), ("expected", expected)] {
        changed.document_mut().set_attribute(state, name, value);
    }
    let parts: Vec<NodeId> = changed
        .node_states()
        .filter(|element| element.node() == state)
        .flat_map(|element| element.children().map(|child| (child.name() == "lrm", child.node())))
        .filter(|(is_history, _)| gone == LossKind::Fenced || !is_history)
        .map(|(_, child)| child)
        .collect();
    for part in parts {
        changed.document_mut().remove(part);
    }
    Some(changed)
}
