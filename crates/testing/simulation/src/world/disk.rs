//! Simulated disks. They execute storage effects one at a time, and are sometimes slow, full or failing.

use hafen_node::Input;
use hafen_node::api::{StorageEffect, StorageError};
use hafen_protocol::{HostId, Incarnation, MemberId};

use super::{ScheduledEvent, World};
use crate::host::DiskCondition;
use crate::mutant::Mutant;
use crate::options::{DISK_US, SLOW_DISK_US};
use crate::situations::Situation;

impl World {
    /// Queues a daemon's storage effect.
    pub(super) fn effect_begins(&mut self, from: MemberId, token: u64, effect: StorageEffect) {
        let Some(host) = self.hosts.get_mut(&from.host) else { return };
        let condition = host.condition;
        let Some(daemon) = host.daemon_mut(from.incarnation) else { return };
        daemon.effects.push_back((token, effect));
        let coordinates = daemon.node.is_coordinator();
        if daemon.effects.len() == 1 {
            self.effect_takes_its_time(from.host, from.incarnation);
        }
        if condition == DiskCondition::Full && coordinates {
            self.reach(Situation::DiskFullOnCoordinator);
        }
    }

    fn effect_takes_its_time(&mut self, id: HostId, incarnation: Incarnation) {
        let slow = self.hosts.get(&id).is_some_and(|host| host.condition == DiskCondition::Slow);
        let us = self.disk_rng.within(if slow { SLOW_DISK_US } else { DISK_US });
        self.after_us(us, ScheduledEvent::EffectEnds(id, incarnation));
    }

    /// Completes or fails the first effect in a daemon's queue. A failure cancels the rest of the queue.
    pub(super) fn effect_ends(&mut self, id: HostId, incarnation: Incarnation) {
        let lies = self.mutant == Some(Mutant::AcknowledgeBeforeSync);
        let Some(host) = self.hosts.get_mut(&id) else { return };
        let Some(daemon) = host.daemon.as_mut().filter(|daemon| daemon.incarnation == incarnation) else {
            return;
        };
        let Some((token, effect)) = daemon.effects.pop_front() else { return };
        let writes = matches!(effect, StorageEffect::Write { .. } | StorageEffect::Append { .. });
        let syncs = matches!(effect, StorageEffect::Sync { .. } | StorageEffect::SyncDirectory);
        let rng = &mut self.disk_rng;
        let result = match host.condition {
            DiskCondition::Full if writes => Err(StorageError::Full),
            DiskCondition::Failing => Err(StorageError::Failed("input/output error".to_owned())),
            _ if syncs && lies => Ok(()),
            _ => host.disk.apply(&effect),
        };
        if result.is_err() {
            host.disk.apply_partly(&effect, &mut || rng.number());
        }
        let failed = result.is_err();
        let cancelled: Vec<u64> =
            if failed { daemon.effects.drain(..).map(|(token, _)| token).collect() } else { Vec::new() };
        if !daemon.effects.is_empty() {
            self.effect_takes_its_time(id, incarnation);
        }
        if let Err(error) = &result {
            self.note(Some(id), format_args!("disk: {error:?}"));
        }
        let to = MemberId { host: id, incarnation };
        self.feed(to, Input::Storage { token, result });
        for token in cancelled {
            self.feed(to, Input::Storage { token, result: Err(StorageError::Cancelled) });
        }
    }

    /// Drops the queue of a daemon that dies. The effect in progress may still be applied.
    pub(super) fn disk_interrupted(&mut self, id: HostId) {
        let done = self.disk_rng.chance(500);
        let Some(host) = self.hosts.get_mut(&id) else { return };
        let healthy = matches!(host.condition, DiskCondition::Healthy | DiskCondition::Slow);
        let Some(daemon) = host.daemon.as_mut() else { return };
        if let Some((_, effect)) = daemon.effects.pop_front()
            && done
            && healthy
        {
            // Ignore errors such as a missing file: no daemon is left to receive them.
            let _ = host.disk.apply(&effect);
        }
        daemon.effects.clear();
    }

    /// Simulates a power loss on a host's disk, which may lose or tear unsynced writes.
    pub(super) fn disk_loses_power(&mut self, id: HostId) {
        let rng = &mut self.disk_rng;
        let Some(host) = self.hosts.get_mut(&id) else { return };
        let before = host.disk.files();
        host.disk.crash(&mut || rng.number());
        if host.disk.files() != before {
            self.reach(Situation::TornFilesOnRecovery);
        }
    }
}
