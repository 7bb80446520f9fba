//! Applies a resource's operation history on a node: marks where the resource is active, and applies `on-fail` and
//! `multiple-active`.

use super::history::{NodeHistory, OnFail};
use crate::ledger::Cause;
use crate::model::{Cluster, NodeIndex, Recovery, ResourceId, Role, Task, Variant};
use crate::score::{self, INFINITY};

impl<'a> Cluster<'a> {
    /// Updates the resource and the node after all operations of the history have been read.
    pub(super) fn settle_state(&mut self, history: &NodeHistory<'a>) {
        let (resource, node) = (history.resource, history.node);
        let role = self.rsc(resource).role;
        if role != Role::Unknown {
            self.mark_known(resource, node);
        }
        self.fence_where_active_but_lost(resource, node, role);
        let on_fail = if self.node(node).unclean { OnFail::Ignore } else { history.on_fail };
        self.apply_on_fail(resource, node, on_fail);
        if let Some(remote) = self.rsc(resource).connects.filter(|_| self.rsc(resource).failed) {
            // The connection has failed, so a possible reconnect must not defer fencing an unclean node.
            let remote = self.node_mut(remote);
            remote.unseen &= !remote.unclean;
        }
        if role.is_active() {
            self.add_running_after(resource, node, history.on_fail != OnFail::Ignore);
            let known = self.rsc_mut(resource);
            known.failed |= on_fail != OnFail::Ignore;
            known.stop_on_fail |= !matches!(on_fail, OnFail::Ignore | OnFail::Demote | OnFail::Block);
        } else if self.rsc(resource).history_id.contains(':') {
            // Old histories number their clone instances. An instance keeps such a name only if it is active.
            self.rsc_mut(resource).history_id = self.rsc(resource).id.clone();
        } else if let Some(stop) = self.action_on(resource, Task::Stop, node) {
            // The resource has stopped already.
            self.waive(stop);
        }
        let known = self.rsc_mut(resource);
        if known.role == Role::Stopped
            && known.migration_source == Some(node)
            && known.migration_target.is_some()
            && !known.running_on.is_empty()
        {
            // A stop at the source does not end a partial migration at its target.
            known.role = Role::Started;
        }
    }

    /// Records that the resource's state on the node is known. For an instance of an anonymous clone, that applies to the clone
    /// too.
    fn mark_known(&mut self, resource: ResourceId, node: NodeIndex) {
        let mut at = Some(resource);
        while let Some(id) = at {
            let known = self.rsc_mut(id);
            known.known_on.insert(node);
            at = known.parent.filter(|_| !known.unique);
        }
    }

    fn fence_where_active_but_lost(&mut self, resource: ResourceId, node: NodeIndex, role: Role) {
        let known = self.node(node);
        let watched = self.rsc(resource).managed && !self.rsc(resource).left_alone;
        if role <= Role::Stopped || known.online || known.maintenance || !watched {
            return;
        }
        let (is_guest, connection) = (known.guest, known.link.connection);
        let id = &self.rsc(resource).id;
        let mut reason = format!("{id} is thought to be active there");
        if is_guest {
            self.mark_failed(resource);
        } else if !self.properties.stonith {
            return;
        } else if connection.is_some_and(|connection| !self.rsc(connection).failed) {
            reason = format!(
                "{id} is active there (fencing will be revoked if remote connection can be re-established elsewhere)"
            );
            self.node_mut(node).unseen = true;
        }
        self.mark_unclean(node, &reason);
    }

    fn apply_on_fail(&mut self, resource: ResourceId, node: NodeIndex, on_fail: OnFail) {
        match on_fail {
            OnFail::Ignore => {}
            _ if self.rsc(resource).left_alone => {}
            OnFail::Demote => {
                self.rsc_mut(resource).failed = true;
                self.resource_action(resource, Task::Demote, Some(node), false);
            }
            OnFail::Fence => {
                let reason = format!("{} failed there", self.rsc(resource).id);
                self.mark_unclean(node, &reason);
            }
            OnFail::Standby => {
                self.node_mut(node).standby = true;
                self.node_mut(node).standby_on_fail = true;
            }
            OnFail::Block => {
                self.block(resource);
            }
            OnFail::Ban => self.ban(resource, node, Cause::FailedOperation),
            OnFail::Stop => self.set_next_role(resource, Role::Stopped),
            OnFail::Restart => {
                if self.rsc(resource).role.is_active() {
                    self.stop_failed(resource, resource, node);
                }
            }
            OnFail::RestartContainer => {
                self.mark_failed(resource);
                let known = self.rsc(resource);
                match (known.container, known.connects.filter(|_| known.bundle.is_some())) {
                    (Some(_), Some(inside)) => self.node_mut(inside).link.restarts = true,
                    (Some(container), None) => self.stop_failed(resource, container, node),
                    (None, _) if known.role.is_active() => self.stop_failed(resource, resource, node),
                    (None, _) => {}
                }
            }
            OnFail::ResetRemote => self.reset_remote_node(resource, node),
        }
    }

    /// Handles a remote connection that failed on `member`: fences the remote node if fencing is enabled, and stops the
    /// connection.
    fn reset_remote_node(&mut self, connection: ResourceId, member: NodeIndex) {
        self.mark_failed(connection);
        let node = self.rsc(connection).connects.filter(|node| !self.node(*node).link.was_fenced);
        if let Some(node) = node.filter(|_| self.properties.stonith) {
            self.mark_unclean(node, "remote connection is unrecoverable");
        }
        if self.rsc(connection).role.is_active() {
            self.resource_action(connection, Task::Stop, Some(member), false);
        }
        if self.rsc(connection).reconnects_later {
            self.set_next_role(connection, Role::Stopped);
        }
    }

    /// Marks `resource` as failed and schedules a stop of `stopped`, which is the resource or its container.
    fn stop_failed(&mut self, resource: ResourceId, stopped: ResourceId, node: NodeIndex) {
        self.mark_failed(resource);
        self.resource_action(stopped, Task::Stop, Some(node), false);
    }

    /// Records that a resource is active on a node.
    pub(crate) fn add_running(&mut self, resource: ResourceId, node: NodeIndex) {
        self.add_running_after(resource, node, false);
    }

    /// Like `add_running`. If `failed`, the resource's priority is not added to the node's priority.
    fn add_running_after(&mut self, resource: ResourceId, node: NodeIndex, failed: bool) {
        let mut at = Some(resource);
        while let Some(id) = at {
            if self.rsc(id).running_on.contains(&node) {
                return;
            }
            self.rsc_mut(id).running_on.push(node);
            let primitive = self.rsc(id).variant == Variant::Primitive;
            if primitive {
                self.count_running(id, node, failed);
            }
            if !self.rsc(id).managed {
                self.prefer(id, node, INFINITY, Cause::Unmanaged);
                if self.node(node).online {
                    self.mark_parents_running(id, node);
                }
                return;
            }
            if primitive && self.rsc(id).running_on.len() > 1 {
                self.multiply_active(id);
            }
            at = self.rsc(id).parent.or(self.rsc(id).bundle);
        }
    }

    fn count_running(&mut self, resource: ResourceId, node: NodeIndex, failed: bool) {
        let known = self.rsc(resource);
        let (priority, promoted) = (known.priority, known.role == Role::Promoted);
        if priority != 0 && !failed {
            let worth = priority.saturating_add(i32::from(promoted));
            self.node_mut(node).priority = score::add(self.node(node).priority, worth);
            if let Some(host) = self.host_of(node, true) {
                self.node_mut(host).priority = score::add(self.node(host).priority, worth);
            }
        }
        self.node_mut(node).running.push(resource);
        if self.node(node).maintenance {
            self.rsc_mut(resource).managed = false;
            self.rsc_mut(resource).maintenance = true;
        }
    }

    fn mark_parents_running(&mut self, resource: ResourceId, node: NodeIndex) {
        let mut at = self.rsc(resource).parent.or(self.rsc(resource).bundle);
        while let Some(parent) = at {
            if !self.rsc(parent).running_on.contains(&node) {
                self.rsc_mut(parent).running_on.push(node);
            }
            at = self.rsc(parent).parent.or(self.rsc(parent).bundle);
        }
    }

    fn multiply_active(&mut self, resource: ResourceId) {
        match self.rsc(resource).recovery {
            Recovery::StopStart | Recovery::StopUnexpected => {}
            Recovery::StopOnly => {
                for node in self.node_indices() {
                    self.ban(resource, node, Cause::MultiplyActive);
                }
            }
            Recovery::Block => {
                self.block(resource);
                let group =
                    self.rsc(resource).parent.filter(|parent| self.rsc(*parent).variant == Variant::Group);
                if let Some(group) = group
                    && self.rsc(group).recovery == Recovery::Block
                {
                    for member in self.rsc(group).children.clone() {
                        self.block(member);
                    }
                }
                let bundle = self.rsc(resource).bundle;
                if let Some(bundle) = bundle.filter(|bundle| self.rsc(*bundle).recovery == Recovery::Block) {
                    for replica in self.rsc(bundle).replicas.clone() {
                        let parts = [replica.ip, Some(replica.container), replica.connection];
                        parts.into_iter().flatten().for_each(|part| self.block(part));
                    }
                }
            }
        }
    }
}
