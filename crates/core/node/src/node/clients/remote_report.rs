//! Reports remote nodes and guest nodes in the status.

use hafen_api::{Advice, GapExtent, NodeState, ProofLevel, ProtectionGap, RemoteReport};
use hafen_protocol::HostId;

use super::advice::AdviceList;
use crate::node::Node;
use crate::replica::{HostState, RemoteState};

impl Node {
    pub(super) fn remote_reports(&self) -> Vec<RemoteReport> {
        self.replica.managed_remotes().into_iter().map(|name| self.remote_report(name)).collect()
    }

    fn remote_report(&self, name: &str) -> RemoteReport {
        let permanent = self.node_attributes(name);
        let has =
            |name: &str| permanent.get(name).is_some_and(|value| hafen_scheduler::score::is_true(value));
        let vm = self.replica.vm_of(name);
        let mut host = None;
        let (state, reason) = match self.replica.remote_state(name) {
            RemoteState::Connected(_, record, _) => {
                host = Some(record.uname.clone());
                match () {
                    () if self.replica.connection_has_failed(name) => {
                        (NodeState::Unclean, "it does not answer".to_owned())
                    }
                    () if *record.state() != HostState::Member => {
                        (NodeState::Maintenance, format!("the daemon of {} is away", record.uname))
                    }
                    () if has("standby") => (NodeState::Standby, String::new()),
                    () if has("maintenance") => (NodeState::Maintenance, String::new()),
                    () => (NodeState::Online, String::new()),
                }
            }
            _ if self.is_state_unknown(name) => {
                (NodeState::Unclean, "no host is connected to it, and it may run resources".to_owned())
            }
            RemoteState::Empty(Some(ProofLevel::Human), _) => {
                (NodeState::Offline, "an operator has confirmed that it is off".to_owned())
            }
            RemoteState::Empty(Some(_), _) => {
                (NodeState::Offline, "it was fenced and has not come back".to_owned())
            }
            _ => (NodeState::Offline, "its connection is stopped".to_owned()),
        };
        RemoteReport { name: name.to_owned(), state, reason, host, machine: vm.map(str::to_owned) }
    }

    /// Returns the remote node on which a resource was last seen, if that node's current state is unknown.
    pub(super) fn last_seen_on_remote(&self, resource: &str) -> Option<&str> {
        self.replica.managed_remotes().into_iter().find(|name| {
            let RemoteState::Unknown(Some(last)) = self.replica.remote_state(name) else { return false };
            last.status.claims.may_run(resource) && self.is_state_unknown(name)
        })
    }

    /// The remote nodes that do not answer, and may run something.
    pub(super) fn lost_remotes(&self) -> Vec<&str> {
        let is_lost = |name: &&str| match self.replica.remote_state(name) {
            _ if self.replica.vm_of(name).is_some() => false,
            RemoteState::Empty(..) => false,
            RemoteState::Connected(..) | RemoteState::Unknown(_) => self.replica.connection_has_failed(name),
        };
        self.replica.managed_remotes().into_iter().filter(is_lost).collect()
    }

    /// Returns a protection gap for each remote node that is lost and cannot be fenced.
    pub(crate) fn unfenced_remotes(&self, advice_list: &mut AdviceList) -> Vec<ProtectionGap> {
        let gap = |name: &str| {
            let trouble = self.fencing_trouble(HostId::of_remote(name))?;
            let blocked =
                self.complete_claims_of_remote(name).map_or("no resource", |_| "nothing that it may run");
            let way_out = advice_list.add(Advice::ConfirmOff { host: name.to_owned() });
            Some(ProtectionGap {
                extent: GapExtent::Off,
                what: format!(
                    "the remote node {name} is lost, and {trouble}. Until it answers or is known to be off, {blocked} is started"
                ),
                fix: format!("Repair its network or its fence device. {way_out}"),
                remedy: None,
                host: Some(name.to_owned()),
            })
        };
        self.lost_remotes().into_iter().filter_map(gap).collect()
    }

    /// Returns a warning for each member whose release does not track the resources of remote nodes.
    pub(super) fn hosts_without_remotes(&self) -> Vec<String> {
        let older = self.membership.hellos.values().filter(|hello| hello.closed.is_none());
        let line = |uname: &String| {
            format!(
                "{uname} runs a release that does not manage remote nodes, and could start their resources again: update hafen on it"
            )
        };
        older
            .filter(|_| !self.replica.properties().remotes.is_empty())
            .map(|hello| line(&hello.uname))
            .collect()
    }
}
