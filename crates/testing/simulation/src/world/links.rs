//! Faults around Corosync: one-way links, a Corosync that dies while its daemon runs, and an unreachable quorum device.

use hafen_bus_model::sequencer::Input as NetworkInput;
use hafen_protocol::HostId;

use super::{ScheduledEvent, World};
use crate::fault::FaultKind;
use crate::rng::{Bounds, SeededRng, bounds};
use crate::situations::Situation;

/// Interval at which a ring re-forms while it receives packets from a host that cannot join it.
const REFORM_MS: Bounds = bounds(800, 6_000);

impl World {
    /// Makes a host's link one-way. The host is isolated, and the ring on the receiving side keeps re-forming.
    pub(super) fn make_link_one_way(&mut self, index: usize, victim: HostId) {
        for daemon in self.hosts.values_mut().filter_map(|host| host.daemon.as_mut()) {
            daemon.parted();
        }
        self.network(NetworkInput::Isolate(victim));
        let ms = self.rng.within(REFORM_MS);
        self.after_ms(ms, ScheduledEvent::RingReforms(index));
    }

    /// Re-forms that ring, and repeats this while the fault lasts.
    pub(super) fn ring_reforms(&mut self, index: usize) {
        let Some(&Some(victim)) = self.active.get(&index) else { return };
        let alone = self.fault(index).kind == FaultKind::Mute;
        let mut up = self.hosts.values().filter(|host| host.corosync && (host.id == victim) == alone);
        if let Some(host) = up.next().map(|host| host.id) {
            self.reach(Situation::RingReformed);
            self.network(NetworkInput::Reform(host));
        }
        let ms = self.rng.within(REFORM_MS);
        self.after_ms(ms, ScheduledEvent::RingReforms(index));
    }

    /// Starts a host's Corosync, unless it is running.
    pub(super) fn corosync_starts(&mut self, id: HostId, boot: u64) {
        let Some(host) = self.hosts.get_mut(&id).filter(|host| host.powered && host.boot == boot) else {
            return;
        };
        if std::mem::replace(&mut host.corosync, true) {
            return;
        }
        self.note(Some(id), "corosync starts");
        self.quorum.started(id);
        self.network(NetworkInput::HostUp(id));
    }

    /// Ends a host's Corosync, which has died alone or with the host.
    pub(super) fn corosync_ends(&mut self, id: HostId) {
        let Some(host) = self.hosts.get_mut(&id) else { return };
        if !std::mem::replace(&mut host.corosync, false) {
            return;
        }
        self.quorum.ended(id);
        self.network(NetworkInput::HostDown(id));
        self.quorum_moves();
    }

    /// Kills a host's Corosync. Its daemon loses the bus, and reconnects when it can.
    pub(super) fn kill_corosync(&mut self, id: HostId, boot: u64, back_after_ms: u64) {
        if !self.hosts.get(&id).is_some_and(|host| host.corosync) {
            return;
        }
        self.note(Some(id), "corosync is gone");
        self.corosync_ends(id);
        self.after_ms(back_after_ms, ScheduledEvent::CorosyncStarts(id, boot));
        let attached = |daemon: &&crate::host::Daemon| daemon.attached;
        let daemon = self.hosts.get(&id).and_then(|host| host.daemon.as_ref()).filter(attached);
        if daemon.is_some()
            && let Some(member) = self.hosts.get(&id).and_then(|host| host.member())
        {
            self.reach(Situation::CorosyncDied);
            self.lose_bus(member, "corosync on this host has died");
        }
    }

    /// Makes the server of the quorum device unreachable, for one host or for all.
    pub(super) fn lose_device_server(&mut self, victim: HostId, rng: &mut SeededRng) {
        let all = rng.chance(500);
        let ids: Vec<HostId> = self.hosts.keys().copied().filter(|&id| all || id == victim).collect();
        for id in ids {
            self.quorum.set_reaches_device(id, false);
        }
        self.quorum_moves();
    }

    /// Makes the server of the quorum device reachable for all hosts.
    pub(super) fn find_device_server(&mut self) {
        if !self.quorum.has_device() {
            return;
        }
        let ids: Vec<HostId> = self.hosts.keys().copied().collect();
        for id in ids {
            self.quorum.set_reaches_device(id, true);
        }
        self.quorum_moves();
    }
}
