//! The queues of actions whose inputs are complete.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use hafen_protocol::HostId;
use hafen_scheduler::Action;

use super::waiting::limited_host;

/// One queue for each host, so that a busy host's actions can be skipped, and one for actions that no limit applies to. Each is
/// sorted by priority, then by ID. At equal priority, recovery comes before the stops and migrations of drains and moves.
#[derive(Debug, Clone, Default)]
pub(super) struct Ready(BTreeMap<Option<HostId>, BTreeSet<(Rank, u32)>>);

type Rank = (Reverse<i32>, bool);

fn rank(action: &Action) -> Rank {
    (Reverse(action.priority), super::limits::is_departure(action.task()))
}

impl Ready {
    pub(super) fn add(&mut self, action: &Action) {
        self.0.entry(limited_host(action)).or_default().insert((rank(action), action.id));
    }

    pub(super) fn remove(&mut self, action: &Action) {
        if let Some(queue) = self.0.get_mut(&limited_host(action)) {
            queue.remove(&(rank(action), action.id));
        }
    }

    pub(super) fn ids(&self) -> impl Iterator<Item = &u32> {
        self.0.values().flatten().map(|(_, id)| id)
    }

    /// Returns the first action that may begin, skipping hosts without a free slot.
    pub(super) fn first(
        &self,
        has_room: impl Fn(HostId) -> bool,
        may_begin: impl Fn(u32) -> bool,
    ) -> Option<u32> {
        let open = self.0.iter().filter(|(host, queue)| !queue.is_empty() && host.is_none_or(&has_room));
        open.filter_map(|(_, queue)| queue.iter().find(|(_, id)| may_begin(*id))).min().map(|(_, id)| *id)
    }
}
