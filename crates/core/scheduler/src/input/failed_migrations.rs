//! Failed migrations that left the VM on its source. They are shown as failures, but do not affect scheduling.

use hafen_cib::xml::Element;

use crate::model::{Cluster, NodeIndex, ResourceId};

/// Name of a child element of `node_state`. Its ID is the resource's, and it holds the `lrm_rsc_op` of the failed `migrate_to`.
pub const FAILED_MIGRATION: &str = "failed_migration";

impl<'a> Cluster<'a> {
    pub(super) fn unpack_failed_migrations(&mut self, node: NodeIndex, state: Element<'a>) {
        let operations = state.children_named(FAILED_MIGRATION).flat_map(Element::children);
        self.input.0.failed_operations.extend(operations.map(|operation| (node, operation)));
    }

    /// Returns the note about a resource's failed migration, for explanations.
    pub fn failed_migration_note(&self, resource: ResourceId) -> Option<String> {
        let id = &self.rsc(resource).id;
        let (_, operation) = self.failed_operations.iter().find(|(_, operation)| {
            operation
                .parent()
                .is_some_and(|parent| parent.name() == FAILED_MIGRATION && parent.id() == Some(id))
        })?;
        let (target, reason) = (operation.attribute("migrate_target")?, operation.attribute("exit-reason")?);
        let reason = if reason.is_empty() { String::new() } else { format!(" ({reason})") };
        Some(format!(
            "The last migration of {id} to {target} failed{reason}. `hafen status` says when it is tried again."
        ))
    }
}
