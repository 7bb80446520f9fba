//! A resource whose stop fails everywhere must not have one host after the other fenced.

use std::collections::{BTreeMap, BTreeSet};

use hafen_cib::Cib;
use hafen_protocol::message::{FenceReason, ResourceHistory};
use hafen_protocol::remote::STATUS_NOT_CONNECTED;

use super::Node;
use crate::history;
use crate::replica::HostState;

/// A resource is blocked after this many fencings for its failed stops, or with this many failed stops at once.
const FAILURES_MAXIMUM: usize = 2;
/// A fencing counts for this long (24 hours), in milliseconds.
const COUNTS_FOR_MS: u64 = 24 * 3_600_000;

impl Node {
    /// The resources whose failed stop fences nobody: too many hosts were fenced for it, or it has failed on several at once.
    pub(super) fn failing_everywhere(&self) -> BTreeSet<&str> {
        let fenced = self.replica.fence_history.iter().filter_map(|entry| {
            let Some(FenceReason::FailedStop(resource)) = &entry.start.reason else { return None };
            let is_recent = self.now.wall_ms.saturating_sub(entry.start.wall_ms) < COUNTS_FOR_MS;
            (is_recent && entry.result.outcome.is_ok()).then_some(resource.as_str())
        });
        &repeated(fenced) | &repeated(self.failed_stops().into_iter().map(|(resource, _)| resource))
    }

    /// The resources whose stop has failed on a member or a connected node, each with the name of that.
    fn failed_stops(&self) -> BTreeSet<(&str, &str)> {
        let places = self.replica.places().filter(|place| *place.state == HostState::Member);
        let failed = places.flat_map(|place| {
            let is_stop = |history: &ResourceHistory| {
                history::told_failure(history).is_some_and(|failure| {
                    failure.task == "stop" && failure.op_status != STATUS_NOT_CONNECTED
                })
            };
            let resources = place.status.resources.iter().filter(move |(_, history)| is_stop(history));
            resources.filter_map(move |(name, _)| Some((name.split(':').next()?, place.name)))
        });
        failed.collect()
    }

    /// Sets `on-fail=block` for the stops of those resources.
    pub(super) fn block_failing_stops(&self, cib: &mut Cib) {
        for id in self.failing_everywhere() {
            let Some(resource) = cib.resource(id) else { continue };
            let timeout = format!("{}ms", resource.operation_timeout_ms("stop", 0));
            let (primitive, operations) = (resource.element().node(), resource.element().child("operations"));
            let stops = operations.into_iter().flat_map(|all| all.children_named("op"));
            let stops: Vec<_> =
                stops.filter(|op| op.attribute("name") == Some("stop")).map(|op| op.node()).collect();
            let (operations, document) = (operations.map(|all| all.node()), cib.document_mut());
            stops.iter().for_each(|stop| document.set_attribute(*stop, "on-fail", "block"));
            if stops.is_empty() {
                let operations =
                    operations.unwrap_or_else(|| document.append_element(primitive, "operations"));
                let stop = document.append_new(operations, "op").with("id", &format!("{id}-stop-blocks"));
                stop.with("name", "stop")
                    .with("interval", "0")
                    .with("timeout", &timeout)
                    .with("on-fail", "block");
            }
        }
    }

    /// The status lines for the resources that are blocked for this reason.
    pub(super) fn blocked_stop_warnings(&self) -> Vec<String> {
        let (blocked, failed) = (self.failing_everywhere(), self.failed_stops());
        let line = |id: &str| {
            let hosts: Vec<&str> =
                failed.iter().filter(|(name, _)| *name == id).map(|(_, host)| *host).collect();
            (!hosts.is_empty() && self.fencing_enabled()).then(|| format!(
                "{id} is blocked on {}: its stop has failed on several hosts, so no more are fenced for it. Fix the cause, \
                 stop it there yourself, then run `hafen crm resource cleanup {id}`",
                hosts.join(", ")
            ))
        };
        blocked.into_iter().filter_map(line).collect()
    }
}

/// The names that occur at least [`FAILURES_MAXIMUM`] times.
fn repeated<'a>(names: impl Iterator<Item = &'a str>) -> BTreeSet<&'a str> {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    names.for_each(|name| *counts.entry(name).or_default() += 1);
    counts.into_iter().filter(|(_, count)| *count >= FAILURES_MAXIMUM).map(|(name, _)| name).collect()
}
