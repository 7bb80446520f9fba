//! Default values of a resource, before its configuration and history are read.

use std::collections::BTreeSet;

use hafen_cib::xml::Element;

use super::nvpairs::Values;
use crate::model::{Recovery, Requires, ResourceFacts, Role, Variant};
use crate::score;

/// Returns a stopped, managed resource with default settings.
pub(crate) fn blank(id: String, element: Element<'_>, variant: Variant) -> ResourceFacts<'_> {
    ResourceFacts {
        history_id: id.clone(),
        id,
        variant,
        element,
        template: None,
        parent: None,
        bundle: None,
        replicas: Vec::new(),
        implied: None,
        connects: None,
        reconnects_later: false,
        children: Vec::new(),
        container: None,
        fillers: Vec::new(),
        class: String::new(),
        provider: None,
        type_: String::new(),
        meta: Values::new(),
        clone: None,
        instance: None,
        ops: Vec::new(),
        unique: true,
        notify: false,
        managed: true,
        left_alone: false,
        guest_of: None,
        blocked: false,
        maintenance: false,
        orphan: false,
        orphan_filler: false,
        failed: false,
        failure_ignored: false,
        start_pending: false,
        stop_on_fail: false,
        allow_migrate: false,
        critical: true,
        stonith_device: false,
        fence_device_unfences: false,
        requires: Requires::default(),
        priority: 0,
        stickiness: 0,
        migration_threshold: score::INFINITY,
        failure_timeout_seconds: 0,
        recovery: Recovery::default(),
        role: Role::Stopped,
        running_on: Vec::new(),
        dangling_migrations: Vec::new(),
        migration_source: None,
        migration_target: None,
        pending_task: None,
        known_on: BTreeSet::new(),
        this_with: Vec::new(),
        with_this: Vec::new(),
        locations: Vec::new(),
        tickets: Vec::new(),
        utilization: Vec::new(),
        lock_node: None,
        lock_time: 0,
    }
}
