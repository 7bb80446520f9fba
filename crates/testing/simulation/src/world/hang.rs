//! Daemons that hang like stopped processes: their inputs queue up while time passes, and are handled all at once when they
//! continue.

use hafen_node::api::Input;
use hafen_node::testing::Mistake;
use hafen_protocol::{Delivery, HostId, Incarnation, MemberId};

use super::{ScheduledEvent, World};
use crate::mutant::Mutant;
use crate::situations::Situation;

/// Time after which the executor kills a hung daemon.
const HANGS_MAXIMUM_MS: u64 = 60_000;
/// Delay until the next daemon starts.
const RESTARTS_MS: u64 = 1_000;

impl World {
    /// Makes a daemon hang for `for_ms`, or with `None` until it is killed.
    pub(super) fn hang_daemon(&mut self, id: HostId, for_ms: Option<u64>) {
        let Some(daemon) = self.hosts.get_mut(&id).and_then(|host| host.daemon.as_mut()) else { return };
        if std::mem::replace(&mut daemon.hangs, true) {
            return;
        }
        let incarnation = daemon.incarnation;
        self.note(Some(id), "daemon hangs");
        self.disturbed(id);
        let now_us = self.now_us;
        self.causes.record(id, now_us, "its daemon hung");
        if let Some(ms) = for_ms {
            self.after_ms(ms, ScheduledEvent::DaemonGoesOn(id, incarnation));
        }
        self.after_ms(HANGS_MAXIMUM_MS, ScheduledEvent::HungDaemonEnds(id, incarnation));
    }

    /// Lets the executor kill a hung daemon, which its supervisor then restarts.
    pub(super) fn hung_daemon_ends(&mut self, id: HostId, incarnation: Incarnation) {
        let Some(host) = self.hosts.get_mut(&id) else { return };
        let (boot, sees_it) = (host.boot, host.executor.alive);
        if !host.daemon_mut(incarnation).is_some_and(|daemon| daemon.hangs) {
            return;
        }
        // Under this mutant the daemon is not killed, or the endless wait that the mutant causes would end after a minute.
        if !sees_it || self.mutant == Some(Mutant::Node(Mistake::WaitForTheHanging)) {
            return self.after_ms(HANGS_MAXIMUM_MS, ScheduledEvent::HungDaemonEnds(id, incarnation));
        }
        self.narrate(format_args!("the executor of host{id} ends the daemon, which hangs"));
        self.daemon_dies(id);
        self.after_ms(RESTARTS_MS, ScheduledEvent::DaemonStarts(id, boot));
    }

    /// Lets a hung daemon continue.
    pub(super) fn daemon_goes_on(&mut self, id: HostId, incarnation: Incarnation) {
        let Some(daemon) = self.hosts.get_mut(&id).and_then(|host| host.daemon_mut(incarnation)) else {
            return;
        };
        if !std::mem::replace(&mut daemon.hangs, false) {
            return;
        }
        let waiting = std::mem::take(&mut daemon.waiting);
        let known: Vec<MemberId> =
            daemon.node.membership().view.iter().flat_map(|view| view.member_ids()).collect();
        daemon.wake_us = None;
        let text = format!("daemon goes on, {} inputs have waited", waiting.len());
        self.note(Some(id), text);
        self.disturbed(id);
        self.reach(Situation::DaemonHung);
        let member = MemberId { host: id, incarnation };
        // The daemon first requests the fencings that it had decided on before, and only then learns of members that came and
        // went during the hang.
        let mut earlier: Vec<MemberId> = Vec::new();
        for input in waiting {
            if let Input::Bus(Delivery::View(view)) = &input {
                for lost in earlier.iter().filter(|one| !view.contains(**one)) {
                    self.causes.record(lost.host, self.now_us + 1, format!("lost while host{id} hung"));
                }
                earlier = view.member_ids().filter(|one| !known.contains(one)).collect();
            }
            self.feed(member, input);
        }
        self.link_events(member);
        self.connect(id, incarnation);
        self.drain(member);
    }
}
