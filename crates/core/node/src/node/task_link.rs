//! Carries the messages about tasks for the shell, and reports which daemons have ended.
//!
//! The table of tasks is a state machine of its own (`hafen-tasks`). It needs only the total order, the members and the term. None
//! of its messages touches the replica, so they cause no plan.

use std::collections::{BTreeSet, VecDeque};

use hafen_api::Failure;
use hafen_api::tasks::{DaemonId, Round, Task};
use hafen_protocol::{HostId, MemberId, Message, Now};

use super::Node;
use crate::membership::Phase;
use crate::replica::HostState;

/// An input for the table of tasks, in the total order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TaskDelivery {
    Round(Round),
    Message { from: DaemonId, json: String },
}

/// A host that a task puts into standby, after a preview has shown what that interrupts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LiveDrain {
    pub host: String,
    /// The VMs that must migrate live, if the user has allowed the stop of others. With `None`, nothing may be interrupted.
    pub only: Option<BTreeSet<String>>,
}

#[derive(Debug, Default)]
pub(crate) struct TaskLink {
    /// The version of the shell's messages. `None` if it runs no tasks.
    version: Option<u32>,
    deliveries: VecDeque<TaskDelivery>,
    halted: Vec<Task>,
    on_hosts: Vec<Task>,
    drains: Vec<LiveDrain>,
}

fn daemon_id(member: MemberId) -> DaemonId {
    DaemonId { host: member.host.0, incarnation: member.incarnation.0 }
}

impl TaskLink {
    pub(crate) fn version(&self) -> Option<u32> {
        self.version
    }

    pub(crate) fn halted(&self) -> &[Task] {
        &self.halted
    }

    pub(crate) fn on_hosts(&self) -> &[Task] {
        &self.on_hosts
    }

    pub(crate) fn delivered(&mut self, from: MemberId, json: String) {
        if self.version.is_some() {
            self.deliveries.push_back(TaskDelivery::Message { from: daemon_id(from), json });
        }
    }
}

impl Node {
    /// Announces in later hellos that the shell runs tasks, and returns this daemon's ID for them. The shell must then drain
    /// [`Node::poll_task_delivery`].
    pub fn enable_tasks(&mut self, version: u32) -> DaemonId {
        self.task_link.version = Some(version);
        daemon_id(self.me())
    }

    pub fn poll_task_delivery(&mut self) -> Option<TaskDelivery> {
        self.task_link.deliveries.pop_front()
    }

    /// Sets the tasks that the status shows: those that have halted, and those that work on hosts.
    pub fn set_shown_tasks(&mut self, halted: Vec<Task>, on_hosts: Vec<Task>) {
        (self.task_link.halted, self.task_link.on_hosts) = (halted, on_hosts);
    }

    /// Returns the last value of `Input::LiveDrains`.
    pub fn live_drains(&self) -> &[LiveDrain] {
        &self.task_link.drains
    }

    pub(super) fn set_live_drains(&mut self, drains: Vec<LiveDrain>) {
        // The last plan may have left out a standby for an earlier drain.
        let earlier = std::mem::replace(&mut self.task_link.drains, drains);
        if !earlier.is_empty() && self.is_coordinator() {
            self.planner.plan_again("a drain has changed or ended");
        }
    }

    /// Multicasts a message about tasks. Returns false if there is no room, and the shell must retry. A message outside a round is
    /// dropped, since the next round begins from scratch.
    pub fn multicast_for_tasks(&mut self, now: Now, json: &str) -> bool {
        if self.membership.phase != Phase::Synchronised {
            return true;
        }
        self.now = now;
        let is_sent = self.multicast(&Message::GoWithout {
            members: BTreeSet::new(),
            tasks: Some(json.to_owned()),
            health: None,
        });
        self.flush_frames();
        is_sent
    }

    /// The coordinator's term, while the configuration can be changed in it.
    pub fn changeable_term(&self) -> Option<u64> {
        let is_open =
            self.membership.phase == Phase::Synchronised && self.membership.term_open && self.quorate();
        self.membership.term.filter(|_| is_open).map(|(term, _)| term)
    }

    /// Returns the refusal of a change, if this host knows that it has no quorum.
    pub fn quorum_refusal(&self) -> Option<Failure> {
        (self.quorum.quorate() == Some(false)).then(super::clients::changes::no_quorum)
    }

    /// Whether a daemon has certainly ended: its host has a later one, has left cleanly, is fenced, or was removed. Without
    /// fencing, a lost host counts as off, as it does for resources.
    pub fn has_ended(&self, daemon: DaemonId) -> bool {
        let (Some(view), host) = (&self.membership.view, HostId(daemon.host)) else { return false };
        if let Some(incarnation) = view.members.get(&host) {
            return incarnation.0 != daemon.incarnation;
        }
        match self.replica.hosts.get(&host).map(|record| record.state()) {
            None | Some(HostState::Down { .. }) => true,
            Some(HostState::Unclean { .. } | HostState::Unseen) => {
                self.replica.startup_complete && !self.replica.cib().property_boolean("stonith-enabled")
            }
            Some(HostState::Joining | HostState::Member | HostState::DaemonLost) => false,
        }
    }

    /// Reports the members that get the same messages from here on: at the start of a view, and after a member has hung.
    pub(crate) fn begin_task_round(&mut self) {
        let (Some(view), Some(_)) = (&self.membership.view, self.task_link.version) else { return };
        let silent = &self.membership.silent;
        let hellos = self.membership.hellos.iter();
        let members =
            hellos.filter(|(member, hello)| hello.tasks.is_some() && !silent.contains(&member.host));
        let round = Round {
            id: [view.ring.sequence, view.ring.representative.0.into(), view.sequence, silent.len() as u64],
            members: members.map(|(member, _)| daemon_id(*member)).collect(),
            majority: self.replica.configured.len() / 2 + 1,
        };
        self.task_link.deliveries.push_back(TaskDelivery::Round(round));
    }
}
