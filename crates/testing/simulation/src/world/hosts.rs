//! Adds hosts to a running cluster, removes them, and distributes the changed node lists.

use std::collections::{BTreeMap, BTreeSet};

use hafen_api::Request;
use hafen_node::Input;
use hafen_protocol::{Delivery, HostId, MemberId};

use super::{ScheduledEvent, World, requests};
use crate::configuration::fencing::Fencing;
use crate::configuration::uname;
use crate::host::Host;
use crate::rng::{Bounds, bounds};
use crate::situations::Situation;

/// How long a reload of the node list takes to reach a host, in milliseconds.
const RELOAD_MS: Bounds = bounds(0, 2_000);
/// Probability that a host that was off boots with an outdated node list, in per mille.
const OLD_LIST: u64 = 300;
/// Delay until such a host gets the current list.
const OLD_LIST_MS: Bounds = bounds(2_000, 60_000);
/// Time that a host has to leave when it is removed.
const LEAVES_WITHIN_MS: u64 = 180_000;
/// No cluster shrinks below this.
const HOSTS_MINIMUM: usize = 2;

impl World {
    fn nodes(&self) -> BTreeSet<HostId> {
        self.hosts.keys().copied().collect()
    }

    /// Adds a new host, as `hafen join` does.
    pub(super) fn host_joins(&mut self) {
        let next = self.joined + self.options.hosts + 1;
        if next > self.options.hosts_at_most() {
            return;
        }
        self.joined += 1;
        let id = HostId(next);
        let ahead_ms = self.rng.within(bounds(0, 1_500));
        self.hosts.insert(id, Host::new(id, uname(next), ahead_ms));
        self.note(Some(id), "is to join");
        self.narrate(format_args!("host{id} is to join the cluster"));
        self.reach(Situation::HostJoined);
        self.lists_change();
        self.after_ms(500, ScheduledEvent::PowerOn(id));
    }

    /// Whether `hafen leave` refuses on a host, because the hosts that remain in its ring would not be a majority.
    fn too_few_stay(&self, victim: HostId) -> bool {
        let ring = self.quorum.ring(victim);
        let all = self.hosts.len();
        let stay = self.hosts.keys().filter(|&&id| id != victim && self.quorum.ring(id) == ring).count();
        self.quorum.is_quorate(victim) && !self.quorum.has_device() && stay + 1 < all && stay * 2 <= all
    }

    /// Begins to remove a host permanently, as `hafen leave` does.
    pub(super) fn host_is_removed(&mut self, victim: HostId) {
        let three = self.options.configuration.how == Fencing::Watchdogs;
        if self.hosts.len() <= HOSTS_MINIMUM + usize::from(three)
            || self.hosts.values().any(|host| host.leaves_for_good)
            || self.too_few_stay(victim)
        {
            return;
        }
        let Some(host) = self.hosts.get_mut(&victim).filter(|host| host.powered) else { return };
        let Some(member) = host.member() else { return };
        host.leaves_for_good = true;
        self.note(Some(victim), "is to leave for good");
        self.narrate(format_args!("host{victim} is to leave the cluster for good"));
        self.feed(member, Input::Client { request: requests::LEAVE_FOR_GOOD, body: Request::Shutdown });
        self.after_ms(LEAVES_WITHIN_MS, ScheduledEvent::RemovalEnds(victim));
    }

    /// Cancels the removal of a host that has not left in time.
    pub(super) fn removal_ends(&mut self, id: HostId) {
        if let Some(host) = self.hosts.get_mut(&id) {
            host.leaves_for_good = false;
        }
    }

    /// Removes a host that has left permanently, and sends the others a node list without it.
    pub(super) fn host_is_gone(&mut self, id: HostId) {
        self.power_off(id, "it is taken away");
        self.hosts.remove(&id);
        self.quorum.forget(id);
        self.clients.host_removed(&uname(id.0));
        self.reach(Situation::HostRemoved);
        self.lists_change();
    }

    /// Schedules a reload of the node list on every host whose Corosync runs.
    fn lists_change(&mut self) {
        let running: Vec<HostId> =
            self.hosts.values().filter(|host| host.corosync).map(|host| host.id).collect();
        for id in running {
            let ms = self.rng.within(RELOAD_MS);
            self.after_ms(ms, ScheduledEvent::ListReloads(id));
        }
    }

    /// Loads the current node list on a host.
    pub(super) fn list_reloads(&mut self, id: HostId) {
        let nodes = self.nodes();
        if !self.hosts.contains_key(&id) || self.quorum.nodes(id) == nodes {
            return;
        }
        self.quorum.reload(id, &nodes);
        self.quorum_moves();
        let attached = |daemon: &&crate::host::Daemon| daemon.attached;
        let daemon = self.hosts.get(&id).and_then(|host| host.daemon.as_ref()).filter(attached);
        if let Some(incarnation) = daemon.map(|daemon| daemon.incarnation) {
            self.send_node_list(MemberId { host: id, incarnation });
        }
    }

    /// Gives a booting host the current node list, or sometimes leaves it with its old one for a while.
    pub(super) fn list_at_boot(&mut self, id: HostId) {
        let old = self.quorum.nodes(id);
        let nodes = self.nodes();
        if old == nodes {
            return;
        }
        if old.is_empty() || !self.rng.chance(OLD_LIST) {
            return self.quorum.reload(id, &nodes);
        }
        self.reach(Situation::OldNodeList);
        let ms = self.rng.within(OLD_LIST_MS);
        self.after_ms(ms, ScheduledEvent::ListReloads(id));
    }

    /// Sends a daemon the node list of its host.
    pub(super) fn send_node_list(&mut self, to: MemberId) {
        let nodes = self.quorum.nodes(to.host);
        let hosts: BTreeMap<HostId, String> = nodes.into_iter().map(|id| (id, uname(id.0))).collect();
        self.feed(to, Input::Bus(Delivery::Hosts(hosts)));
    }
}
