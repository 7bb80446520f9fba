//! A resource whose stop fails everywhere must not have one host after the other fenced.

use std::collections::BTreeMap;

use hafen_cib::Cib;
use hafen_protocol::message::FenceReason;

use super::Node;
use crate::history;

/// After this many fencings for its failed stops, a resource is blocked instead.
const FENCINGS_MAXIMUM: usize = 2;
/// A fencing counts for this long (24 hours), in milliseconds.
const COUNTS_FOR_MS: u64 = 24 * 3_600_000;

impl Node {
    /// The resources whose next failed stop fences nobody.
    pub(super) fn fenced_too_often(&self) -> impl Iterator<Item = &str> {
        let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
        for entry in &self.replica.fence_history {
            let is_recent = self.now.wall_ms.saturating_sub(entry.start.wall_ms) < COUNTS_FOR_MS;
            if let Some(FenceReason::FailedStop(resource)) = &entry.start.reason
                && entry.result.outcome.is_ok()
                && is_recent
            {
                *counts.entry(resource).or_default() += 1;
            }
        }
        counts.into_iter().filter(|(_, count)| *count >= FENCINGS_MAXIMUM).map(|(resource, _)| resource)
    }

    /// Sets `on-fail=block` for the stops of those resources.
    pub(super) fn block_failing_stops(&self, cib: &mut Cib) {
        for id in self.fenced_too_often() {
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
        let line = |id: &str| {
            let place = self.replica.places().find(|place| {
                let mut instances =
                    place.status.resources.iter().filter(|(name, _)| name.split(':').next() == Some(id));
                instances
                    .any(|(_, one)| history::told_failure(one).is_some_and(|failure| failure.task == "stop"))
            })?;
            let host = place.name;
            Some(format!(
                "{id} is blocked on {host}: its stop failed, and {FENCINGS_MAXIMUM} hosts have already been fenced for that within a day. \
                 Fix the cause, stop it on {host} yourself, then run `hafen crm resource cleanup {id}`"
            ))
        };
        self.fenced_too_often().filter_map(line).collect()
    }
}
