//! Derives a resource's state and its labels for display.

use crate::input::status::base_name;
use crate::model::{Cluster, ResourceId, Role, Variant};

impl Cluster<'_> {
    /// Whether a resource runs at all; with `all`, whether every part of it does.
    pub fn is_active(&self, resource: ResourceId, all: bool) -> bool {
        let known = self.rsc(resource);
        if known.variant == Variant::Primitive {
            return self.is_primitive_active(resource);
        }
        let mut some = false;
        for child in &known.children {
            let active = self.is_active(*child, all);
            if active && !all {
                return true;
            }
            if !active && all {
                return false;
            }
            some |= active;
        }
        some
    }

    fn is_primitive_active(&self, resource: ResourceId) -> bool {
        let known = self.rsc(resource);
        known.running_on.iter().any(|node| {
            let node = self.node(*node);
            // A resource on an unclean node counts as active, because it is not proven to have stopped.
            node.unclean || node.online || !known.managed
        })
    }

    /// Returns a resource's name. Instances of an anonymous clone share one.
    pub fn shared_name(&self, resource: ResourceId) -> String {
        let known = self.rsc(resource);
        let anonymous = self.clone_of(resource).is_some_and(|clone| !self.rsc(clone).unique);
        if anonymous { base_name(&known.id).to_owned() } else { known.id.clone() }
    }

    /// The role to show: instances that can be promoted are unpromoted rather than started.
    pub fn shown_role(&self, resource: ResourceId) -> Role {
        let role = self.rsc(resource).role;
        if role == Role::Started && self.is_promotable_part(resource) {
            Role::Unpromoted
        } else {
            role.max(Role::Stopped)
        }
    }

    /// Returns `target-role` as configured.
    pub fn wanted_role(&self, resource: ResourceId) -> Option<Role> {
        self.rsc(resource).meta.get("target-role").and_then(|text| Role::parse(text))
    }

    /// Returns the state name for a pending operation, such as "Starting".
    pub fn pending_state(&self, resource: ResourceId) -> Option<&'static str> {
        Some(match self.rsc(resource).pending_task.as_ref()?.0.as_str() {
            "start" | "migrate_from" => "Starting",
            "stop" => "Stopping",
            "migrate_to" => "Migrating",
            "promote" => "Promoting",
            "demote" => "Demoting",
            _ => return None,
        })
    }

    /// Returns "Monitoring" if a monitor is pending.
    pub fn pending_check(&self, resource: ResourceId) -> Option<&'static str> {
        (self.rsc(resource).pending_task.as_ref()?.0 == "monitor").then_some("Monitoring")
    }

    /// Returns the display name. Instances of anonymous clones are shown without their number.
    pub fn shown_name(&self, resource: ResourceId) -> &str {
        let known = self.rsc(resource);
        if known.unique || known.instance.is_none() { &known.id } else { base_name(&known.id) }
    }

    /// Returns the agent's full name, such as `ocf:heartbeat:IPaddr2`.
    pub fn agent_of(&self, resource: ResourceId) -> String {
        let known = self.rsc(resource);
        match &known.provider {
            Some(provider) => format!("{}:{provider}:{}", known.class, known.type_),
            None => format!("{}:{}", known.class, known.type_),
        }
    }

    /// Returns the state name for a pending operation, or else the role.
    pub(crate) fn state_word(&self, resource: ResourceId) -> &'static str {
        self.pending_state(resource).unwrap_or(self.shown_role(resource).name())
    }

    /// Returns the labels that do not depend on a node, such as "disabled" or "unmanaged". With `pending`, includes a pending
    /// monitor.
    pub fn own_marks(&self, resource: ResourceId, pending: bool) -> Vec<&'static str> {
        let known = self.rsc(resource);
        let mut marks: Vec<&str> = self.pending_check(resource).filter(|_| pending).into_iter().collect();
        match self.wanted_role(resource) {
            Some(Role::Stopped) => marks.push("disabled"),
            Some(Role::Unpromoted) if self.is_promotable_part(resource) => {
                marks.push("target-role:Unpromoted")
            }
            _ => {}
        }
        if known.blocked {
            marks.push("blocked");
        } else if known.maintenance {
            marks.push("maintenance");
        } else if !known.managed {
            marks.push("unmanaged");
        }
        if known.failure_ignored {
            marks.push("failure ignored");
        }
        marks
    }
}
