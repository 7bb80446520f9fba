//! Keeps Pacemaker from starting anything while a host runs Hafen, even if a user ends its maintenance mode.
//!
//! Pacemaker does not see resources on the hosts that were switched over, and would start them a second time. So each of its
//! nodes gets the attribute `maintenance`, in a set that outranks the user's own. The last host that returns to Pacemaker removes
//! these sets.

use std::thread;
use std::time::{Duration, Instant};

use hafen_cib::{Cib, Element};
use hafen_client::Waiting;
use hafen_system::{Host, HostError};

use crate::pacemaker::{self, TIMEOUT, tool};

/// The ID prefix of these sets and their attributes.
const ID_PREFIX: &str = "hafen-switch-over-";
/// Polling interval while Pacemaker starts.
const PAUSE: Duration = Duration::from_millis(500);

/// Puts all nodes in maintenance, in one CIB update. Idempotent.
pub(crate) fn begin(host: &Host) -> Result<(), HostError> {
    let cib = pacemaker::cib(host)?;
    let node = |id: u32| {
        format!(
            r#"<node id="{id}"><instance_attributes id="{ID_PREFIX}{id}" score="INFINITY">
               <nvpair id="{ID_PREFIX}{id}-maintenance" name="maintenance" value="true"/></instance_attributes></node>"#
        )
    };
    let nodes: String = cib.configured_nodes().filter_map(|one| one.id().parse().ok()).map(node).collect();
    let xml = format!("<nodes>{nodes}</nodes>");
    tool(host, "cibadmin", &["--modify", "--scope", "nodes", "--xml-text", &xml]).map(drop)
}

/// Waits until this host's Pacemaker has joined its cluster, and ends the nodes' maintenance if all hosts have. Returns the hosts
/// that have not.
///
/// # Errors
///
/// Pacemaker does not join, or rejects the change.
pub fn end_node_maintenance(host: &Host) -> Result<Vec<String>, HostError> {
    let cib = await_join(host)?;
    let names = host.corosync_conf()?.nodes().into_iter().map(|node| node.name);
    let missing: Vec<String> = names.filter(|name| !has_joined(&cib, name)).collect();
    if missing.is_empty() {
        // Delete only our attributes, then the empty sets: a tool may have added a user's attribute to one of them.
        let own = format!("[starts-with(@id, '{ID_PREFIX}')]");
        for path in [format!("//nodes//nvpair{own}"), format!("//nodes//instance_attributes{own}[not(*)]")] {
            tool(host, "cibadmin", &["--delete-all", "--force", "--xpath", &path])?;
        }
    }
    Ok(missing)
}

/// Whether Pacemaker runs on this host, and its CIB has these maintenance attributes.
pub(super) fn is_on(host: &Host) -> bool {
    pacemaker::cib(host).is_ok_and(|cib| own(&cib, "nvpair").next().is_some())
}

/// Removes these maintenance attributes from a copy of Pacemaker's CIB.
pub(super) fn remove_from(cib: &mut Cib) {
    for name in ["nvpair", "instance_attributes"] {
        let empty = own(cib, name).filter(|element| element.children().next().is_none());
        for element in empty.map(Element::node).collect::<Vec<_>>() {
            cib.document_mut().remove(element);
        }
    }
}

fn own<'a>(cib: &'a Cib, name: &'a str) -> impl Iterator<Item = Element<'a>> {
    let elements = cib.configured_nodes().flat_map(|node| node.element().descendants());
    elements.filter(move |one| one.name() == name && one.id().is_some_and(|id| id.starts_with(ID_PREFIX)))
}

fn has_joined(cib: &Cib, name: &str) -> bool {
    cib.node_state(name).is_some_and(|state| state.is_member() && state.is_peer() && state.join() == "member")
}

fn await_join(host: &Host) -> Result<Cib, HostError> {
    let end = Instant::now() + TIMEOUT;
    let _waiting = Waiting::new("Pacemaker to join its cluster");
    while Instant::now() < end {
        if let Some(cib) = pacemaker::cib(host).ok().filter(|cib| has_joined(cib, &host.name)) {
            return Ok(cib);
        }
        thread::sleep(PAUSE);
    }
    Err(HostError::unreachable(
        "Pacemaker was started, but has not joined its cluster. Its nodes stay in maintenance",
        "See 'journalctl -u pacemaker', then run this command again",
    ))
}
