//! Limits the fencings that failed stops cause.
//!
//! A failed stop fences its host, and the resource then starts on another. If its stop fails everywhere, one host after the other
//! would be fenced, with all their healthy resources. So the resource is blocked instead, after two such fencings in 24 hours or
//! when its stop has failed on two hosts at once.

use std::collections::{BTreeMap, BTreeSet};

use hafen_operation_name::OperationName;
use hafen_protocol::HostId;
use hafen_protocol::message::{FenceReason, Message};
use hafen_protocol::remote::STATUS_NOT_CONNECTED;

use crate::history;
use crate::node::Node;
use crate::replica::HostState;

/// A resource is blocked after this many fencings for its failed stops, or with this many failed stops at once.
const FAILURES_MAXIMUM: usize = 2;
/// A fencing counts for this long (24 hours), in milliseconds.
const COUNTS_FOR_MS: u64 = 24 * 3_600_000;

/// The prefix of the transient attribute that has the transition key of a blocked stop.
const BLOCKED: &str = "#stop-blocked-";

struct FailedStop<'a> {
    resource: &'a str,
    /// The host or remote node.
    node: HostId,
    /// The name and the value of the attribute that marks it as blocked.
    attribute: String,
    key: &'a str,
    is_marked: bool,
}

impl Node {
    /// The resources for whose failed stops the limit of fencings has been reached.
    fn fenced_too_often(&self) -> BTreeSet<&str> {
        repeated(self.replica.fence_history.iter().filter_map(|entry| {
            let Some(FenceReason::FailedStop(resource)) = &entry.start.reason else { return None };
            let is_recent = self.age_ms(entry.start.target, entry.start.wall_ms) < COUNTS_FOR_MS;
            (is_recent && entry.result.outcome.is_ok()).then_some(resource.as_str())
        }))
    }

    /// The VMs of guest nodes that are not started again, because their next failed stop could not be blocked.
    pub(crate) fn guests_kept_off(&self) -> BTreeSet<&str> {
        let mut guests = self.fenced_too_often();
        guests.retain(|id| {
            self.replica.guest_in(id).is_some()
                && self.replica.cib().resource(id).is_some()
                && !self
                    .replica
                    .node_entries()
                    .any(|node| node.status.resources.get(*id).is_some_and(history::is_healthy))
        });
        guests
    }

    /// Returns the resources whose failed stop causes no fencing: too many hosts were fenced for it, or it has failed on several
    /// at once.
    pub(crate) fn failing_everywhere(&self) -> BTreeSet<&str> {
        let failed = self.failed_stops();
        let on_nodes: BTreeSet<_> = failed.iter().map(|stop| (stop.resource, stop.node)).collect();
        let mut blocked =
            &self.fenced_too_often() | &repeated(on_nodes.into_iter().map(|(resource, _)| resource));
        blocked.extend(failed.iter().filter(|stop| stop.is_marked).map(|stop| stop.resource));
        // A guest node that cannot be stopped keeps every other resource from starting. Only a fencing ends that, so it is never
        // blocked.
        let in_guest = |stop: &FailedStop<'_>| {
            let remote = self
                .replica
                .remote_name(stop.node)
                .and_then(|name| self.replica.properties().remotes.get(name));
            remote.is_some_and(|remote| remote.connection.vm.is_some())
        };
        blocked.retain(|id| {
            self.replica.guest_in(id).is_none()
                && !failed.iter().any(|stop| stop.resource == *id && in_guest(stop))
        });
        blocked
    }

    /// Returns the stops that have failed on members and on connected remote nodes.
    fn failed_stops(&self) -> Vec<FailedStop<'_>> {
        let mut found = Vec::new();
        for node in self.replica.node_entries().filter(|node| *node.state == HostState::Member) {
            // A host records each failure in an attribute, and has far fewer attributes than histories to search.
            if node.id == node.host && !node.status.attributes.keys().any(|name| name.ends_with("#stop_0")) {
                continue;
            }
            for (name, history) in &node.status.resources {
                let Some(failure) = history::reported_failure(history) else { continue };
                if failure.task == OperationName::Stop && failure.op_status != STATUS_NOT_CONNECTED {
                    let (attribute, key) = (format!("{BLOCKED}{name}"), failure.transition_key.as_str());
                    let is_marked = node.status.attributes.get(&attribute).is_some_and(|value| value == key);
                    let resource = name.split(':').next().unwrap_or(name);
                    found.push(FailedStop { resource, node: node.id, attribute, key, is_marked });
                }
            }
        }
        found
    }

    pub(super) fn has_failed_stop(&self, uname: &str) -> bool {
        let host = self.replica.host_by_name(uname);
        self.failed_stops().iter().any(|stop| Some(stop.node) == host)
    }

    /// Marks the blocked stops, so that they stay blocked until they are cleaned up. Otherwise a cleanup on the other hosts, or
    /// the end of the 24 hours, would fence their host.
    pub(crate) fn mark_blocked_stops(&mut self) {
        let mut failed = self.failed_stops();
        failed.retain(|stop| !stop.is_marked);
        let blocked = if failed.is_empty() { BTreeSet::new() } else { self.failing_everywhere() };
        let mark = |stop: FailedStop<'_>| {
            let values = BTreeMap::from([(stop.attribute, Some(stop.key.to_owned()))]);
            Message::Attributes { host: stop.node, values, transition_key: None }
        };
        let marks: Vec<Message> =
            failed.into_iter().filter(|stop| blocked.contains(stop.resource)).map(mark).collect();
        for message in marks {
            self.multicast(&message);
        }
    }

    /// Returns the status lines for resources that are blocked or kept off because of failed stops.
    pub(crate) fn blocked_stop_warnings(&self) -> Vec<String> {
        let (blocked, failed) = (self.failing_everywhere(), self.failed_stops());
        let line = |id: &str| {
            let hosts: Vec<String> = failed
                .iter()
                .filter(|stop| stop.resource == id)
                .map(|stop| self.replica.uname(stop.node))
                .collect();
            (!hosts.is_empty() && self.fencing_enabled()).then(|| format!(
                "{id} is blocked on {}: its stop keeps failing, so no more hosts are fenced for it. Fix the cause, \
                 stop it there yourself, then run `hafen crm resource cleanup {id}`",
                hosts.join(", ")
            ))
        };
        let kept_off = self.guests_kept_off().into_iter().map(|id| {
            format!("{id} stays off: its failed stops have caused two fencings. Fix the cause, then run `hafen fence forget --all`")
        });
        blocked.into_iter().filter_map(line).chain(kept_off).collect()
    }
}

/// The names that occur at least [`FAILURES_MAXIMUM`] times.
fn repeated<'a>(names: impl Iterator<Item = &'a str>) -> BTreeSet<&'a str> {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    names.for_each(|name| *counts.entry(name).or_default() += 1);
    counts.into_iter().filter(|(_, count)| *count >= FAILURES_MAXIMUM).map(|(name, _)| name).collect()
}
