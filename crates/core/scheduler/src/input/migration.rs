//! Detects unfinished live migrations from the histories of the source and the target.
//!
//! A migration is three operations: `migrate_to` on the source, `migrate_from` on the target, and `stop` on the source. Without
//! the second it is partial, and without the third it is dangling. Either node may have newer operations.

use hafen_cib::xml::Element;

use super::history::NodeHistory;
use super::record::{Record, compare_age, rc, status, transition_of};
use crate::model::{Cluster, NodeIndex, ResourceId, Role};

/// Source and target of a migration. The index is `None` if no node has that name.
#[derive(Clone, Copy)]
struct Ends<'a> {
    source: &'a str,
    target: &'a str,
    source_node: Option<NodeIndex>,
    target_node: Option<NodeIndex>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum End {
    Source,
    Target,
}

/// Whether a `migrate_from` failed before this migration began. A node keeps failures until they are cleaned up. Pacemaker takes
/// such a failure for the end of this migration, and starts the resource a second time although it has just arrived.
fn is_an_earlier_failure(arrival: &Record<'_>, left: &Record<'_>) -> bool {
    let has_failed =
        arrival.status != status::PENDING && (arrival.status != status::DONE || arrival.rc != rc::OK);
    has_failed
        && match (transition_of(arrival.element), transition_of(left.element)) {
            // Prefer transition numbers, because the nodes' clocks may differ.
            (Some((then, one)), Some((now, other))) if one == other => then < now,
            _ => arrival.last_change >= 0 && arrival.last_change < left.last_change,
        }
}

impl<'a> Ends<'a> {
    fn node(&self, end: End) -> Option<NodeIndex> {
        match end {
            End::Source => self.source_node,
            End::Target => self.target_node,
        }
    }
}

impl<'a> Cluster<'a> {
    /// Handles a successful `migrate_to`. The target's history shows whether the resource arrived.
    pub(crate) fn unpack_migrated_away(&mut self, history: &mut NodeHistory<'a>, left: &Record<'a>) {
        let resource = history.resource;
        let Some(ends) = self.migration_ends(left) else { return };
        let source_went_on = self.acted_after(resource, ends.source_node, left, true);
        let arrival =
            self.find_operation(resource, ends.target_node, "migrate_from", Some(ends.source), None);
        let arrival = arrival.filter(|arrival| !is_an_earlier_failure(arrival, left));
        if arrival.is_some() && source_went_on {
            return;
        }
        let target_went_on = self.state_after(resource, &ends, End::Target, Some(left), arrival.as_ref());
        if source_went_on && target_went_on {
            return;
        }
        if arrival.is_some_and(|arrival| arrival.status == status::DONE && arrival.rc == rc::OK) {
            self.rsc_mut(resource).role = Role::Stopped;
            self.rsc_mut(resource).dangling_migrations.push(history.node);
            return;
        }
        self.rsc_mut(resource).role = Role::Started;
        let online = ends.target_node.filter(|target| self.node(*target).online);
        let active_there = online.filter(|_| !target_went_on);
        if arrival.is_some_and(|arrival| arrival.status != status::PENDING) {
            match active_there {
                Some(target) => self.add_running(resource, target),
                None => self.needs_recovery(resource),
            }
            return;
        }
        if online.is_some_and(|target| !self.is_known_on(resource, target)) {
            // The target has no result, most likely because of a cleanup. A probe will determine the state.
            return;
        }
        if let Some(target) = active_there {
            self.add_running(resource, target);
            if let Some(source) = ends.source_node.filter(|source| self.node(*source).online) {
                self.rsc_mut(resource).migration_target = Some(target);
                self.rsc_mut(resource).migration_source = Some(source);
            }
        } else if !source_went_on {
            self.needs_recovery(resource);
        }
    }

    /// Marks the resource as failed after an incomplete migration, so that it is recovered by a stop and not by a migration.
    fn needs_recovery(&mut self, resource: ResourceId) {
        let known = self.rsc_mut(resource);
        known.failed = true;
        known.stop_on_fail = true;
        known.allow_migrate = false;
    }

    /// Handles a failed `migrate_to`. The resource counts as active on the source, and may be active on the target too.
    pub(crate) fn unpack_failed_to_leave(&mut self, history: &mut NodeHistory<'a>, left: &Record<'a>) {
        let resource = history.resource;
        let Some(ends) = self.migration_ends(left) else { return };
        self.rsc_mut(resource).role = Role::Started;
        let arrival =
            self.find_operation(resource, ends.target_node, "migrate_from", Some(ends.source), Some(rc::OK));
        let known_there = ends.target_node.is_some_and(|target| self.is_known_on(resource, target));
        if known_there && !self.state_after(resource, &ends, End::Target, Some(left), arrival.as_ref()) {
            if let Some(target) = ends.target_node.filter(|target| self.node(*target).online) {
                self.add_running(resource, target);
            }
        } else if !self.acted_after(resource, ends.source_node, left, true) {
            self.rsc_mut(resource).dangling_migrations.push(history.node);
        }
    }

    /// Handles a failed `migrate_from`. The resource counts as active on the target, and may still be active on the source.
    pub(crate) fn unpack_failed_to_arrive(&mut self, history: &mut NodeHistory<'a>, arrival: &Record<'a>) {
        let resource = history.resource;
        let Some(ends) = self.migration_ends(arrival) else { return };
        self.rsc_mut(resource).role = Role::Started;
        let left =
            self.find_operation(resource, ends.source_node, "migrate_to", Some(ends.target), Some(rc::OK));
        let known_there = ends.source_node.is_some_and(|source| self.is_known_on(resource, source));
        if known_there
            && !self.state_after(resource, &ends, End::Source, left.as_ref(), Some(arrival))
            && let Some(source) = ends.source_node.filter(|source| self.node(*source).online)
        {
            self.add_running(resource, source);
        }
    }

    /// Returns a record's source and target, or `None` if either attribute is missing.
    fn migration_ends(&self, record: &Record<'a>) -> Option<Ends<'a>> {
        let source = record.element.attribute("migrate_source")?;
        let target = record.element.attribute("migrate_target")?;
        Some(Ends {
            source,
            target,
            source_node: self.node_by_uname(source),
            target_node: self.node_by_uname(target),
        })
    }

    fn node_by_uname(&self, name: &str) -> Option<NodeIndex> {
        self.node_indices().find(|node| self.node(*node).uname.eq_ignore_ascii_case(name))
    }

    fn history_at(&self, resource: ResourceId, node: Option<NodeIndex>) -> Option<Element<'a>> {
        self.history_on(node?, &self.rsc(resource).id)
    }

    /// Whether a node's history has a completed operation of the resource.
    fn is_known_on(&self, resource: ResourceId, node: NodeIndex) -> bool {
        self.history_at(resource, Some(node)).is_some_and(|history| {
            history.children_named("lrm_rsc_op").any(|op| Record::read(op).rc != rc::UNKNOWN)
        })
    }

    /// Finds the only `task` on a node, optionally with a given migration peer. Returns `None` if several match (such as the last
    /// operation and the last failure), or if `result` is given and the operation did not end with it.
    fn find_operation(
        &self,
        resource: ResourceId,
        node: Option<NodeIndex>,
        task: &str,
        peer: Option<&str>,
        result: Option<i32>,
    ) -> Option<Record<'a>> {
        let peer_attribute = if task == "migrate_to" { "migrate_target" } else { "migrate_source" };
        let history = self.history_at(resource, node)?;
        let mut matching = history.children_named("lrm_rsc_op").filter(|op| {
            op.attribute("operation") == Some(task)
                && peer.is_none_or(|peer| op.attribute(peer_attribute) == Some(peer))
        });
        let found = matching.next().map(Record::read)?;
        if matching.next().is_some() {
            return None;
        }
        let as_asked = result.is_none_or(|result| found.rc == result && found.status == status::DONE);
        as_asked.then_some(found)
    }

    /// Whether a node started, stopped or migrated the resource after an operation.
    fn acted_after(
        &self,
        resource: ResourceId,
        node: Option<NodeIndex>,
        than: &Record<'a>,
        same_node: bool,
    ) -> bool {
        let Some(history) = self.history_at(resource, node) else { return false };
        history.children_named("lrm_rsc_op").any(|op| {
            let record = Record::read(op);
            op.node() != than.element.node()
                && matches!(record.task, "start" | "stop" | "migrate_to" | "migrate_from")
                && compare_age(&record, than, same_node).is_gt()
        })
    }

    /// Whether one end of a migration has newer history, so that the migration does not determine the resource's state there.
    fn state_after(
        &self,
        resource: ResourceId,
        ends: &Ends<'a>,
        end: End,
        left: Option<&Record<'a>>,
        arrival: Option<&Record<'a>>,
    ) -> bool {
        // Prefer the migration's operation on this node, because records of one node compare most reliably.
        let (own, other) = match end {
            End::Source => (left, arrival),
            End::Target => (arrival, left),
        };
        let Some(than) = own.or(other) else { return false };
        let same_node = own.is_some();
        let node = ends.node(end);
        self.acted_after(resource, node, than, same_node)
            || self
                .find_operation(resource, node, "monitor", None, Some(rc::NOT_RUNNING))
                .is_some_and(|monitor| compare_age(&monitor, than, same_node).is_gt())
    }
}
