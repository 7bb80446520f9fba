//! Finds the hosts that match a fault's aim.

use hafen_node::membership::Phase;
use hafen_protocol::HostId;

use super::World;
use crate::fault::FaultTrigger;
use crate::host::Host;

impl World {
    /// Returns the hosts that currently match an aim.
    pub(super) fn targets(&self, trigger: FaultTrigger) -> Vec<HostId> {
        let fits = |host: &&Host| host.powered && self.fits(host, trigger);
        self.hosts.values().filter(fits).map(|host| host.id).collect()
    }

    /// Whether any host currently matches an aim.
    pub(super) fn is_anyone(&self, trigger: FaultTrigger) -> bool {
        self.hosts.values().any(|host| host.powered && self.fits(host, trigger))
    }

    fn fits(&self, host: &Host, trigger: FaultTrigger) -> bool {
        let membership = host.node().map(|node| node.membership());
        let phase = membership.map(|membership| membership.phase);
        let coordinates = host.node().is_some_and(|node| node.is_coordinator());
        match trigger {
            FaultTrigger::Anyone => true,
            FaultTrigger::Coordinator => coordinates,
            FaultTrigger::JoiningHost => phase == Some(Phase::AwaitingHellos),
            FaultTrigger::ReceiverOfCopy => phase == Some(Phase::Copying),
            FaultTrigger::FencingCoordinator => coordinates && self.fencings_in_flight().next().is_some(),
            FaultTrigger::Fencer => {
                self.fencings_in_flight().any(|request| Some(request.by) == host.member())
            }
            FaultTrigger::MigrationSource => self.migrates(host.id) && host.daemon.is_some(),
            FaultTrigger::ElectedOfNewTerm => {
                let opening = membership.is_some_and(|one| one.term.is_some() && !one.term_open);
                coordinates && opening
            }
            FaultTrigger::BusyHost => host.executor.running().any(|order| order.interval_ms == 0),
            FaultTrigger::ChangingHost => {
                self.clients.pending().any(|(member, _)| Some(member) == host.member())
            }
            FaultTrigger::WritingHost => {
                host.daemon.as_ref().is_some_and(|daemon| !daemon.effects.is_empty())
            }
        }
    }

    /// Whether a migration is under way on a host.
    pub(super) fn migrates(&self, id: HostId) -> bool {
        self.hosts
            .get(&id)
            .is_some_and(|host| host.executor.running().any(|order| order.task.belongs_to_migration()))
    }
}
