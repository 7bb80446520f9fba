//! Schema upgrade of cluster options, resource and operation options, nodes, and ACLs.

use std::collections::{BTreeMap, BTreeSet};

use super::{OLD_PREFIX, Upgrader};
use crate::values::parse_boolean;
use crate::xml::{Element, NodeId};

/// Cluster options that were renamed before 3.0, mostly from underscores to hyphens.
const RENAMED_BEFORE_3: &[(&str, &str)] = &[
    ("no_quorum_policy", "no-quorum-policy"),
    ("symmetric_cluster", "symmetric-cluster"),
    ("stonith_enabled", "stonith-enabled"),
    ("stonith_action", "stonith-action"),
    ("transition_idle_timeout", "cluster-delay"),
    ("stop_orphan_resources", "stop-orphan-resources"),
    ("stop_orphan_actions", "stop-orphan-actions"),
    ("remove_after_stop", "remove-after-stop"),
    ("election_timeout", "election-timeout"),
    ("shutdown_escalation", "shutdown-escalation"),
    ("cluster_recheck_interval", "cluster-recheck-interval"),
    ("dc_deadtime", "dc-deadtime"),
    ("startup_fencing", "startup-fencing"),
];
/// Cluster options that became obsolete before 3.0, each with advice.
pub(crate) const DROPPED_PROPERTIES: &[(&str, &str)] = &[
    ("default-resource-failure-stickiness", FAILURES),
    ("default_resource_failure_stickiness", FAILURES),
    ("default-migration-threshold", THRESHOLD),
    ("default_migration_threshold", THRESHOLD),
    (VOTES, "Corosync counts the votes (quorum in corosync.conf): remove it"),
    ("notification-agent", "configure an alert instead, then remove it"),
    ("notification-recipient", "configure an alert's recipient instead, then remove it"),
];
const FAILURES: &str = "set `migration-threshold` in rsc_defaults to the number of failures that are to move a resource, then \
                        remove it";
const THRESHOLD: &str = "set `migration-threshold` in rsc_defaults if it is still wanted, then remove it";
/// The one dropped option that had no effect, and so is not reported as a loss.
const VOTES: &str = "expected-quorum-votes";
/// Cluster options that became defaults: the old name, whether it moves to `op_defaults` (else `rsc_defaults`), and the new name.
pub(crate) const MOVED_PROPERTIES: &[(&str, bool, &str)] = &[
    ("default-action-timeout", true, "timeout"),
    ("default_action_timeout", true, "timeout"),
    ("default-resource-stickiness", false, "resource-stickiness"),
    ("default_resource_stickiness", false, "resource-stickiness"),
    ("is-managed-default", false, "is-managed"),
    ("is_managed_default", false, "is-managed"),
];
/// Resource options that became obsolete before 3.0, each with advice.
const DROPPED_META_BEFORE_3: &[(&str, &str)] = &[
    ("isolation", BUNDLE),
    ("isolation-host", BUNDLE),
    ("isolation-instance", BUNDLE),
    ("isolation-wrapper", BUNDLE),
    ("resource-failure-stickiness", MIGRATION),
    ("resource_failure_stickiness", MIGRATION),
];
const BUNDLE: &str = "run the resource in a bundle";
const MIGRATION: &str = "set `migration-threshold` to the number of failures that are to move the resource";
/// The reason reported for a dropped option.
const UNKNOWN: &str = "there is no such option any more";

/// Cluster options that were renamed in 4.0.
const RENAMED: &[(&str, &str)] = &[
    ("crmd-finalization-timeout", "join-finalization-timeout"),
    ("crmd-integration-timeout", "join-integration-timeout"),
    ("crmd-transition-delay", "transition-delay"),
];

/// Returns the current name of a renamed cluster option.
#[must_use]
pub fn renamed_property(name: &str) -> Option<&'static str> {
    let mut all = RENAMED_BEFORE_3.iter().chain(RENAMED);
    all.find(|(old, _)| *old == name).map(|(_, today)| *today)
}

/// Returns the advice for a resource option that 3.0 dropped.
fn instead(name: &str) -> Option<&'static str> {
    DROPPED_META_BEFORE_3.iter().find(|(old, _)| *old == name).map(|(_, hint)| *hint)
}

fn is_property(element: Element<'_>) -> bool {
    element.name() == "nvpair" && parent_is(element, "cluster_property_set")
}

fn parent_is(element: Element<'_>, name: &str) -> bool {
    element.parent().is_some_and(|parent| parent.name() == name)
}

/// Whether an element is an option of an operation, rather than of a resource.
fn is_of_operation(element: Element<'_>) -> bool {
    let around = element.parent().and_then(Element::parent);
    around.is_some_and(|around| matches!(around.name(), "op" | "op_defaults"))
}

impl Upgrader<'_> {
    /// Applies the option changes of schema 3.0.
    pub(super) fn old_options(&mut self) {
        let mut renamed = BTreeSet::new();
        for pair in self.find(is_property) {
            let name = self.value(pair, "name");
            if let Some((_, hint)) = DROPPED_PROPERTIES.iter().find(|(old, _)| *old == name) {
                if name != VOTES {
                    self.lose(pair, UNKNOWN, hint);
                }
                self.remove(pair);
            } else if let Some((_, new)) = RENAMED_BEFORE_3.iter().find(|(old, _)| *old == name) {
                self.set(pair, "name", new);
                renamed.insert(pair);
            }
        }
        self.drop_repeated_properties(&renamed);
        self.properties_to_defaults();
        let dropped = self.find(|element| {
            element.name() == "nvpair"
                && parent_is(element, "meta_attributes")
                && element.attribute("name").is_some_and(|name| instead(name).is_some())
        });
        for pair in &dropped {
            self.lose(*pair, UNKNOWN, instead(&self.value(*pair, "name")).unwrap_or_default());
        }
        self.remove_all(&dropped);
    }

    /// Keeps only the first of the properties that have the same name in one set, which renaming can cause.
    fn drop_repeated_properties(&mut self, renamed: &BTreeSet<NodeId>) {
        let mut seen = BTreeMap::new();
        for pair in self.find(is_property) {
            let name = self.value(pair, "name");
            let set = self.element(pair).parent().map(|set| set.node().0);
            if name.is_empty() {
                continue;
            }
            let first = *seen.entry((set, name)).or_insert(pair);
            if first != pair {
                // If both had the same name before, the second never applied, so dropping it is no loss.
                if renamed.contains(&first) != renamed.contains(&pair) {
                    self.lose_other_value(first, pair);
                }
                self.remove(pair);
            }
        }
    }

    /// Records the loss of the second of two nvpairs for the same option, if their values differ.
    fn lose_other_value(&mut self, first: NodeId, second: NodeId) {
        if self.value(first, "value") != self.value(second, "value") {
            let why = format!("`{}` sets the same option, and comes first", self.value(first, "id"));
            self.lose(second, &why, "remove the one that is not wanted");
        }
    }

    fn properties_to_defaults(&mut self) {
        let mut taken: Vec<(&str, NodeId)> = Vec::new();
        for pair in self.find(is_property) {
            let name = self.value(pair, "name");
            let Some((_, operations, new)) = MOVED_PROPERTIES.iter().find(|(old, ..)| *old == name) else {
                continue;
            };
            if let Some((_, first)) = taken.iter().find(|(name, _)| name == new) {
                self.lose_other_value(*first, pair);
                self.remove(pair);
                continue;
            }
            let (id, value) = (self.value(pair, "id"), self.value(pair, "value"));
            self.remove(pair);
            let (section, set_id) = if *operations {
                ("op_defaults", format!("{OLD_PREFIX}-op-defaults"))
            } else {
                ("rsc_defaults", format!("{OLD_PREFIX}-rsc-defaults"))
            };
            let set = self.default_set(section, &set_id);
            let first = self.add(set, "nvpair", &[("id", &id), ("name", new), ("value", &value)]);
            taken.push((new, first));
        }
    }

    fn default_set(&mut self, section: &str, id: &str) -> NodeId {
        let section = self.cib.section_or_new(section);
        let known = self.element(section).children().find(|set| set.id() == Some(id)).map(Element::node);
        known.unwrap_or_else(|| self.add(section, "meta_attributes", &[("id", id)]))
    }

    /// Renames the node type `normal` to `member`.
    pub(super) fn old_nodes(&mut self) {
        for node in
            self.find(|element| element.name() == "node" && element.attribute("type") == Some("normal"))
        {
            self.set(node, "type", "member");
        }
    }

    /// Applies the option changes of schema 4.0.
    pub(super) fn options(&mut self) {
        for pair in self.find(is_property) {
            let name = self.value(pair, "name");
            if name == "remove-after-stop" {
                if parse_boolean(&self.value(pair, "value")) == Some(true) {
                    self.lose(
                        pair,
                        UNKNOWN,
                        "run `hafen crm_resource --refresh` after a resource has stopped",
                    );
                }
                self.remove(pair);
            } else if name == "stonith-action" && self.value(pair, "value") == "poweroff" {
                self.set(pair, "value", "off");
            } else if let Some((_, new)) = RENAMED.iter().find(|(old, _)| *old == name) {
                self.set(pair, "name", new);
            }
        }
        let dropped = self.find(|element| {
            if element.name() != "nvpair" || !parent_is(element, "meta_attributes") {
                return false;
            }
            match element.attribute("name") {
                Some("restart-type") => !is_of_operation(element),
                Some("can_fail" | "role_after_failure") => is_of_operation(element),
                _ => false,
            }
        });
        for pair in &dropped {
            // The dropped operation options were only for the cluster's internal use, so they are not reported.
            if self.value(*pair, "name") == "restart-type" && self.value(*pair, "value") == "restart" {
                self.lose(*pair, UNKNOWN, "give the order constraint `kind=Mandatory`");
            }
        }
        self.remove_all(&dropped);
    }

    /// Removes nvpairs without a value, which have no effect, and the references to them.
    pub(super) fn pairs_without_value(&mut self) {
        let empty = self.find(|element| {
            let attribute = |name| element.attribute(name).is_some();
            let sets = ["instance_attributes", "meta_attributes", "utilization", "cluster_property_set"];
            // An nvpair with any other attribute violates its schema.
            let bare = attribute("id") && attribute("name") && element.attributes().count() == 2;
            element.name() == "nvpair" && bare && sets.iter().any(|set| parent_is(element, set))
        });
        let ids: BTreeSet<String> = empty.iter().map(|pair| self.value(*pair, "id")).collect();
        let references = self.find(|element| {
            element.name() == "nvpair" && element.attribute("id-ref").is_some_and(|id| ids.contains(id))
        });
        self.remove_all(&references);
        self.remove_all(&empty);
    }

    /// Converts nodes of type `ping` to members, and bans all resources from them.
    pub(super) fn ping_nodes(&mut self) {
        for node in self.find(|element| element.name() == "node" && element.attribute("type") == Some("ping"))
        {
            self.set(node, "type", "member");
            let name = self.value(node, "uname");
            let constraints = self.cib.section_or_new("constraints");
            let id = format!("{}ping-node-ban-{name}", super::PREFIX);
            let everything = [
                ("id", id.as_str()),
                ("rsc-pattern", ".*"),
                ("node", &name),
                ("score", "-INFINITY"),
                ("resource-discovery", "never"),
            ];
            self.add(constraints, "rsc_location", &everything);
        }
    }

    /// Converts the ACL syntax of schemas before 2.0. A user's inline permissions move into a new role.
    pub(super) fn access_control(&mut self) {
        for user in self.find(|element| element.name() == "acl_user") {
            let target = self.rename(user, "acl_target");
            let id = self.value(target, "id");
            for reference in self.children(target, &["role_ref"]) {
                self.rename(reference, "role");
            }
            let rights = self.children(target, &["read", "write", "deny"]);
            if rights.is_empty() {
                continue;
            }
            let name = format!("auto-{id}");
            self.add(target, "role", &[("id", &name)]);
            let element = self.element(target);
            let position = element.position() + 1;
            let Some(section) = element.parent().map(Element::node) else { continue };
            let role = self.insert(section, position, "acl_role", &[("id", &name)]);
            for right in rights {
                self.cib.document_mut().move_to(right, role, usize::MAX);
            }
        }
        for role in self.find(|element| element.name() == "acl_role") {
            for right in self.children(role, &["read", "write", "deny"]) {
                self.permission(right);
            }
        }
    }

    fn permission(&mut self, right: NodeId) {
        let kind = self.element(right).name().to_owned();
        let permission = self.rename(right, "acl_permission");
        self.set(permission, "kind", &kind);
        for (old, new) in [("ref", "reference"), ("tag", "object-type")] {
            if let Some(value) = self.element(permission).attribute(old).map(str::to_owned) {
                self.unset(permission, old);
                self.set(permission, new, &value);
            }
        }
    }

    pub(super) fn children(&self, parent: NodeId, names: &[&str]) -> Vec<NodeId> {
        let children = self.element(parent).children();
        children.filter(|child| names.contains(&child.name())).map(Element::node).collect()
    }
}
