//! The replicated state of remote nodes and guest nodes.
//!
//! While a host is connected to a node, the node's status is part of that host's. A new session inherits only the resources that
//! were known to run, so everything else is probed again. Without a connection, the node is in `closed`. A node with no record
//! may run anything: taking it for empty could start its resources twice.

use std::collections::{BTreeMap, BTreeSet};

use hafen_api::ProofLevel;
use hafen_operation_name::OperationName;
use hafen_ownership::Evidence;
use hafen_protocol::message::{Execute, Hello, HostStatus, OperationResult};
use hafen_protocol::remote::{DisconnectedState, LEAVES_EMPTY, Link, RemoteStatus};
use hafen_protocol::{HostId, MemberId};

use super::{HostRecord, HostState, Replica};
use crate::history;

/// The state of a remote node.
#[derive(Debug, Clone, Copy)]
pub(crate) enum RemoteState<'a> {
    /// The node is connected to this host, which is not lost.
    Connected(HostId, &'a HostRecord, &'a RemoteStatus),
    /// The node runs nothing. Holds the proof of fencing, if any, and the wall clock time in milliseconds.
    Empty(Option<ProofLevel>, u64),
    /// The node may run anything. Holds its last known status, if any.
    Unknown(Option<&'a RemoteStatus>),
}

/// A host, or a remote node that a host is connected to.
#[derive(Debug)]
pub(crate) struct NodeEntry<'a, S> {
    pub(crate) id: HostId,
    pub(crate) name: &'a str,
    /// The host itself, or the one that is connected to the remote node.
    pub(crate) host: HostId,
    /// The state of that host.
    pub(crate) state: &'a HostState,
    pub(crate) status: S,
}

impl Replica {
    /// Returns all hosts, each followed by the remote nodes that it is connected to.
    pub(crate) fn node_entries(&self) -> impl Iterator<Item = NodeEntry<'_, &HostStatus>> {
        self.hosts.iter().flat_map(|(&host, record)| {
            let (uname, state, status) = (&record.uname, record.state(), &record.status);
            let entry = move |id, name, status| NodeEntry { id, name, host, state, status };
            let remotes = status.remotes.iter();
            let remotes = remotes
                .map(move |(name, remote)| entry(HostId::of_remote(name), name.as_str(), &remote.status));
            std::iter::once(entry(host, uname.as_str(), status)).chain(remotes)
        })
    }

    /// Returns a host or connected remote node by its ID.
    pub(crate) fn node_entry(&self, id: HostId) -> Option<NodeEntry<'_, &HostStatus>> {
        self.node_entries().find(|entry| entry.id == id)
    }

    /// Like `entry`, with a mutable status.
    pub(crate) fn node_entry_mut(&mut self, id: HostId) -> Option<NodeEntry<'_, &mut HostStatus>> {
        let host = if self.hosts.contains_key(&id) { id } else { self.node_entry(id)?.host };
        let (uname, state, status) = self.hosts.get_mut(&host)?.parts_mut();
        if host == id {
            return Some(NodeEntry { id, name: uname, host, state, status });
        }
        let (name, remote) = status.remotes.iter_mut().find(|(name, _)| HostId::of_remote(name) == id)?;
        Some(NodeEntry { id, name, host, state, status: &mut remote.status })
    }

    /// The nodes that the cluster manages: those that have joined, those that a host is still connected to, and those in containers
    /// that may still run.
    pub(crate) fn managed_remotes(&self) -> BTreeSet<&str> {
        let connected = self.hosts.values().flat_map(|record| record.status.remotes.keys());
        let runs = |name: &&String| {
            self.last_container(name).is_some_and(|container| self.may_be_active_here(container))
        };
        let configured = &self.properties().remotes;
        let contained = self.closed.keys().filter(|name| !configured.contains_key(*name)).filter(runs);
        connected.chain(configured.keys()).chain(contained).map(String::as_str).collect()
    }

    /// Returns the container of the last session with a bundle's node. The bundle may be gone from the configuration.
    pub(crate) fn last_container(&self, name: &str) -> Option<&str> {
        self.last_link(name)?.container.as_deref()
    }

    fn last_link(&self, name: &str) -> Option<&Link> {
        match self.remote_state(name) {
            RemoteState::Connected(_, _, remote) | RemoteState::Unknown(Some(remote)) => Some(&remote.link),
            RemoteState::Empty(..) | RemoteState::Unknown(None) => None,
        }
    }

    /// Returns the VM or container resource of a guest node.
    pub(crate) fn vm_of(&self, name: &str) -> Option<&str> {
        match self.properties().remotes.get(name) {
            Some(remote) => remote.connection.vm.as_deref(),
            None => self.last_container(name),
        }
    }

    /// Returns the guest node that runs in a VM or container resource.
    pub(crate) fn guest_in(&self, vm: &str) -> Option<&str> {
        let mut remotes = self.properties().remotes.iter();
        remotes.find(|(_, remote)| remote.connection.vm.as_deref() == Some(vm)).map(|(name, _)| name.as_str())
    }

    /// Returns the name of a remote node, or `None` for a host or an unknown ID.
    pub(crate) fn remote_name(&self, id: HostId) -> Option<&str> {
        if self.hosts.contains_key(&id) {
            return None;
        }
        let mut names = self.managed_remotes().into_iter().chain(self.closed.keys().map(String::as_str));
        names.find(|name| HostId::of_remote(name) == id)
    }

    /// Returns the ID of a host or remote node.
    pub fn node_by_name(&self, name: &str) -> Option<HostId> {
        let remote = || Some(HostId::of_remote(name)).filter(|id| self.remote_name(*id) == Some(name));
        self.host_by_name(name).or_else(remote)
    }

    pub(crate) fn remote_state(&self, name: &str) -> RemoteState<'_> {
        let held = self
            .hosts
            .iter()
            .find_map(|(&host, record)| Some((host, record, record.status.remotes.get(name)?)));
        match (held, self.closed.get(name)) {
            // A lost host may have started something there that no other member knows of.
            (Some((_, record, remote)), _) if !record.is_present() => RemoteState::Unknown(Some(remote)),
            (Some((host, record, remote)), _) => RemoteState::Connected(host, record, remote),
            (None, Some(DisconnectedState::Empty { proof, wall_ms })) => RemoteState::Empty(*proof, *wall_ms),
            (None, Some(DisconnectedState::Lost(last))) => RemoteState::Unknown(Some(last)),
            (None, None) => RemoteState::Unknown(None),
        }
    }

    /// Whether a node has failed to answer in its current session. Also true if it is not connected.
    pub(crate) fn connection_has_failed(&self, name: &str) -> bool {
        let RemoteState::Connected(_, record, remote) = self.remote_state(name) else { return true };
        let records =
            || record.status.resources.get(name).into_iter().flat_map(|history| history.operations.values());
        let began = records()
            .find(|record| record.transition_key == remote.link.session)
            .map(|record| record.call_id);
        let failure =
            record.status.resources.get(name).and_then(|history| history::reported_failure(history));
        failure.is_some_and(|failure| Some(failure.call_id) > began)
            || remote.status.resources.values().any(|history| history::went_unanswered(history))
    }

    /// Whether an order is for a node that has failed to answer. No plan waits for it, because the node is fenced or reconnected.
    /// Without quorum this also applies to the stop of its connection, which is queued behind a hanging call and must not delay
    /// the stops on the hosts.
    pub(crate) fn is_in_vain(&self, order: &Execute, has_quorum: bool) -> bool {
        let connection = (!has_quorum && order.is_of_connection() && order.task == OperationName::Stop)
            .then_some(&order.resource);
        order.remote_node.as_ref().or(connection).is_some_and(|name| self.connection_has_failed(name))
    }

    /// Whether an order would stop a connection a second time. Plans without quorum do not wait for that stop, so each would
    /// queue another one. The last would be overdue when quorum returns, and its healthy host would be fenced.
    pub(crate) fn is_under_way(&self, order: &Execute) -> bool {
        let is_same =
            |other: &Execute| other.remote_node.is_none() && other.operation_key == order.operation_key;
        order.task == OperationName::Stop
            && order.is_of_connection()
            && self.hosts.get(&order.host).is_some_and(|record| record.status.orders().any(is_same))
    }

    /// Returns the last session of a node that may run something. It is empty if none is known.
    pub(crate) fn last_session(&self, name: &str) -> &str {
        self.last_link(name).map_or("", |link| &link.session)
    }

    /// Removes a node's status from all hosts and from `closed`, and returns it. A connected host for which `forgets` is true
    /// also loses the connection's history and claim, so that no connection counts as running without the node's status.
    fn take_remote(&mut self, name: &str, forgets: impl Fn(HostId) -> bool) -> Option<RemoteStatus> {
        let mut last = match self.closed.remove(name) {
            Some(DisconnectedState::Lost(last)) => Some(*last),
            _ => None,
        };
        for (&host, record) in &mut self.hosts {
            if let Some(remote) = record.status.remotes.remove(name) {
                last = Some(remote);
                if forgets(host) {
                    record.status.claims.observe(name, Evidence::Stopped);
                    history::forget(&mut record.status, name);
                }
            }
        }
        last
    }

    /// Updates a node's state after a result of its connection resource has been recorded.
    pub(crate) fn connection_ended(&mut self, host: HostId, result: &OperationResult) {
        let (order, name) = (&result.order, &result.order.resource);
        let Some(link) = Link::read(|name| order.meta.get(name).cloned()) else { return };
        match (&order.task, result.rc, result.op_status) {
            (task @ (OperationName::Start | OperationName::MigrateFrom), 0, 0) => {
                let last = self.take_remote(name, |other| other != host && *task == OperationName::Start);
                let status = last.map(|last| history::inherited(last.status)).unwrap_or_default();
                let remote =
                    RemoteStatus { link, unconfirmed: status.resources.keys().cloned().collect(), status };
                if let Some(record) = self.hosts.get_mut(&host) {
                    record.status.remotes.insert(name.clone(), remote);
                }
            }
            (OperationName::Stop, ..) | (OperationName::Monitor, history::RC_NOT_RUNNING, 0)
                if order.interval_ms == 0 && self.last_session(name) == link.session =>
            {
                let Some(last) = self.take_remote(name, |_| false) else { return };
                let is_empty =
                    order.meta.contains_key(LEAVES_EMPTY) && !last.status.claims.may_run_something();
                let closed = match is_empty {
                    true => DisconnectedState::Empty { proof: None, wall_ms: result.ended_wall_ms },
                    false => DisconnectedState::Lost(Box::new(last)),
                };
                self.closed.insert(name.clone(), closed);
            }
            _ => {}
        }
    }

    /// Marks the active resources of remote nodes as unconfirmed at the start of a view. Another partition may have used a node
    /// since a member made its record.
    pub(crate) fn doubt_remote_histories(&mut self) {
        let present = self
            .hosts
            .values_mut()
            .filter(|record| matches!(record.state(), HostState::Joining | HostState::Member));
        let mut doubted = Vec::new();
        for (name, remote) in present.flat_map(|record| &mut record.status.remotes) {
            let active = remote.status.resources.iter().filter(|(_, history)| history::is_active(history));
            remote.unconfirmed = active.map(|(id, _)| id.clone()).collect();
            doubted.extend(remote.unconfirmed.iter().map(|id| (HostId::of_remote(name), id.clone())));
        }
        self.forget_excess_copies(doubted);
    }

    /// Handles a result of `order`. It confirms the history of its own site, and may contradict the unconfirmed ones of remote
    /// nodes.
    pub(crate) fn doubt_unconfirmed_copies(&mut self, order: &Execute) {
        let mut doubted = Vec::new();
        for (name, remote) in self.hosts.values_mut().flat_map(|record| &mut record.status.remotes) {
            if order.remote_node.as_ref() == Some(name) {
                remote.unconfirmed.remove(&order.resource);
            }
            let touched =
                remote.unconfirmed.iter().filter(|id| order.resource == *name || order.resource == **id);
            doubted.extend(touched.map(|id| (HostId::of_remote(name), id.clone())));
        }
        self.forget_excess_copies(doubted);
    }

    /// Erases these histories on remote nodes if they show one copy too many, so that the resources are probed again. Trusting an
    /// outdated record would raise an alarm, and restart the healthy copy.
    fn forget_excess_copies(&mut self, doubted: Vec<(HostId, String)>) {
        for (site, resource) in doubted {
            let (running, allowed) = self.limited_copies(&resource, true);
            if running.len() > allowed
                && running.contains_key(&site)
                && self.probes_always()
                && let Some(entry) = self.node_entry_mut(site)
            {
                history::forget(entry.status, &resource);
            }
        }
    }

    /// Records that a node runs nothing, because it is or was off.
    pub(crate) fn remote_is_off(&mut self, name: &str, proof: Option<ProofLevel>, wall_ms: u64) {
        self.take_remote(name, |_| true);
        self.closed.insert(name.to_owned(), DisconnectedState::Empty { proof, wall_ms });
    }

    /// Whether a resource may be active anywhere but on hosts that are lost.
    pub(crate) fn may_be_active_here(&self, resource: &str) -> bool {
        self.node_entries()
            .filter(|entry| !matches!(entry.state, HostState::Unclean { .. }))
            .any(|entry| entry.status.claims.may_run(resource))
    }

    /// Moves a host's remote nodes to `closed` before its status is erased. They keep running without it.
    pub(crate) fn release_remotes(&mut self, host: HostId) {
        let Some(record) = self.hosts.get_mut(&host) else { return };
        // A pending connection may have succeeded and started something, so the node must not count as empty.
        for order in record
            .status
            .orders()
            .filter(|order| order.is_of_connection() && order.task == OperationName::Start)
        {
            self.closed.retain(|name, closed| {
                *name != order.resource || matches!(closed, DisconnectedState::Lost(_))
            });
        }
        let remotes = std::mem::take(&mut record.status.remotes).into_iter();
        self.closed.extend(remotes.map(|(name, last)| (name, DisconnectedState::Lost(Box::new(last)))));
    }

    /// Returns the disconnected nodes for this member's hello. Only a witness reports a node as empty, since another partition
    /// may have connected to it.
    pub(crate) fn closed_for_hello(&self, is_witness: bool) -> BTreeMap<String, DisconnectedState> {
        let is_reported = |name: &String, closed: &DisconnectedState| match closed {
            DisconnectedState::Empty { .. } => is_witness && self.properties().remotes.contains_key(name),
            DisconnectedState::Lost(_) => true,
        };
        let reported = self.closed.iter().filter(|(name, closed)| is_reported(name, closed));
        reported.map(|(name, closed)| (name.clone(), closed.clone())).collect()
    }

    /// Rebuilds `closed` from the hellos of the members that had quorum last. A node is empty only if all of them report it as
    /// empty.
    pub(crate) fn take_closed(&mut self, hellos: &BTreeMap<MemberId, Hello>) {
        let newest = hellos.values().map(|hello| hello.quorate_ring).max();
        let last = hellos.values().filter(|hello| Some(hello.quorate_ring) == newest);
        let reported: Vec<_> = last.filter_map(|hello| hello.closed.as_ref()).collect();
        let is_empty = |name: &String| {
            reported.iter().all(|one| matches!(one.get(name), Some(DisconnectedState::Empty { .. })))
        };
        let all = reported.iter().copied().flatten();
        let kept =
            all.filter(|(name, closed)| matches!(closed, DisconnectedState::Lost(_)) || is_empty(name));
        self.closed = kept.map(|(name, closed)| (name.clone(), closed.clone())).collect();
        // A member may have closed a connection without quorum. No other member then knows what the node was last seen to run.
        // Only the hellos may decide this: `closed` is not in a state copy, so every member must get the same result.
        let is_held = |name: &String| hellos.values().any(|hello| hello.status.remotes.contains_key(name));
        for (name, closed) in hellos.values().filter_map(|hello| hello.closed.as_ref()).flatten() {
            if matches!(closed, DisconnectedState::Lost(_)) && !is_held(name) {
                self.closed.entry(name.clone()).or_insert_with(|| closed.clone());
            }
        }
        for closed in self.closed.values_mut() {
            if let DisconnectedState::Lost(last) = closed {
                crate::claims::derive_missing(&mut last.status);
            }
        }
    }

    /// Resets each node with conflicting records from several partitions to an unknown state. It is then reconnected.
    pub(crate) fn doubt_disputed_remotes(&mut self) {
        let mut seen: BTreeSet<&String> = self.closed.keys().collect();
        let held = self.hosts.values().flat_map(|record| record.status.remotes.keys());
        let disputed: BTreeSet<String> = held.filter(|name| !seen.insert(name)).cloned().collect();
        for name in disputed {
            let mut last = self.take_remote(&name, |_| true).unwrap_or_default();
            last.status.resources.clear();
            last.status.claims.doubt_all();
            self.closed.insert(name, DisconnectedState::Lost(Box::new(last)));
        }
    }
}
