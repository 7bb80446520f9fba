//! Live migration instead of a stop and a start.

use std::collections::BTreeSet;

use crate::model::{Cluster, NodeIndex, ResourceId, Task};
use crate::order::relation::{FIRST_ELSE_THEN, ORDERED, UNMIGRATABLE_THEN_BLOCKS};

impl<'a> Cluster<'a> {
    /// Whether the resource can move to its assigned node by live migration.
    pub(crate) fn may_migrate(&self, resource: ResourceId, current: Option<NodeIndex>) -> bool {
        let known = self.rsc(resource);
        // Only cluster hosts can recover from a failed migration, so managed remote nodes are excluded.
        let clean = |node: Option<NodeIndex>| {
            node.is_some_and(|node| !self.node(node).unclean && !self.node(node).link.is_managed)
        };
        known.allow_migrate
            && known.managed
            && !known.failed
            && !known.start_pending
            && clean(current)
            && clean(known.placing.assigned_to)
            && !known
                .placing
                .assigned_to
                .is_some_and(|target| self.is_obstructed(&self.migration_obstacles(resource), target))
    }

    /// Returns the resources whose migration was created, and has become unrunnable.
    pub(crate) fn lost_migrations(&self) -> BTreeSet<String> {
        let lost = self.actions.iter().filter(|action| action.task == Task::MigrateTo && !action.runnable);
        lost.filter_map(|action| Some(self.shared_name(action.resource?))).collect()
    }

    /// Creates the actions of a migration. They become required if the underlying stop and start are, and unrunnable if those are
    /// not migratable.
    pub(super) fn create_migration(&mut self, resource: ResourceId, current: Option<NodeIndex>) {
        let (Some(source), Some(target)) = (current, self.rsc(resource).placing.assigned_to) else { return };
        let start = self.resource_action(resource, Task::Start, Some(target), true);
        let stop = self.resource_action(resource, Task::Stop, Some(source), true);
        let names = [("migrate_source", source), ("migrate_target", target)]
            .map(|(name, node)| (name.to_owned(), self.node(node).uname.clone()));
        let under_way = self.rsc(resource).migration_target.is_some();
        let requires = self.act(start).requires;
        if !under_way {
            let leave = self.resource_action(resource, Task::MigrateTo, Some(source), true);
            let is_connection = self.rsc(resource).is_connection();
            self.make_migratable(leave);
            let leave = self.act_mut(leave);
            leave.requires = requires;
            leave.meta.extend(names.clone());
            // Record the pending operation, so that the target is still known if the source is lost meanwhile.
            if !is_connection {
                leave.meta.insert("record_pending".into(), "true".into());
            }
        }
        let arrive = self.resource_action(resource, Task::MigrateFrom, Some(target), true);
        self.make_migratable(arrive);
        let arrive = self.act_mut(arrive);
        arrive.meta.extend(names);
        if under_way {
            arrive.requires = requires;
        }
        self.make_migratable(start);
        self.make_migratable(stop);
        self.make_pseudo(start);
        let begins = if under_way { Task::MigrateFrom } else { Task::MigrateTo };
        self.order_tasks((resource, Task::Monitor), (resource, begins), ORDERED);
        let gate = ORDERED | UNMIGRATABLE_THEN_BLOCKS;
        if !under_way {
            self.order_tasks((resource, Task::MigrateTo), (resource, Task::MigrateFrom), gate);
        }
        self.order_tasks((resource, Task::MigrateFrom), (resource, Task::Stop), gate);
        self.order_tasks((resource, Task::MigrateFrom), (resource, Task::Start), gate | FIRST_ELSE_THEN);
    }
}
