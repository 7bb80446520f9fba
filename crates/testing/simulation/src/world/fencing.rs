//! Checks each fencing, from the node's order to the dispatcher's result.

use hafen_api::ProofLevel;
use hafen_cib::views::LEASE_DEVICE;
use hafen_node::replica::HostState;
use hafen_node::{Input, Output};
use hafen_protocol::message::{FenceResult, FenceStart};
use hafen_protocol::{HostId, MemberId};

use super::World;
use crate::configuration::fencing::Fencing;
use crate::configuration::uname;
use crate::host::{Daemon, Host};
use crate::invariants::Invariant;
use crate::invariants::no_fencing_storm::{FenceRequestRecord, no_fencing_storm};
use crate::mutant::Mutant;
use crate::situations::Situation;

/// Time after a failed stop within which a fencing counts as its consequence, in microseconds.
const STOP_TO_FENCE_US: u64 = 60_000_000;
/// Time for which a past cause justifies fencing a member, counted from the cause or from the member's entry into a view, in
/// microseconds.
const CAUSE_LASTS_US: u64 = 120_000_000;

/// A fencing that has no result yet.
#[derive(Debug)]
pub(super) struct InFlight {
    start: FenceStart,
    pub(super) by: MemberId,
    /// The facts at the time of the order.
    pub(super) asked: FenceRequestRecord,
    /// The target's boot number at that time, if it had power.
    boot: Option<u64>,
}

impl World {
    pub(super) fn fencings_in_flight(&self) -> impl Iterator<Item = &InFlight> {
        self.fencings.values()
    }

    /// Checks and begins a fencing that a node has ordered.
    pub(super) fn fence_ordered(&mut self, from: MemberId, mut start: FenceStart) {
        if self.mutant == Some(Mutant::OneOutletIsEnough) {
            start.levels.iter_mut().for_each(|level| level.truncate(1));
        }
        let ids: Vec<Vec<&str>> = start
            .levels
            .iter()
            .map(|level| level.iter().map(|device| device.id.as_str()).collect())
            .collect();
        let text = format!(
            "fences {}: {} after {} ms by {ids:?} [{}]",
            start.target_uname, start.id, start.delay_ms, start.cause
        );
        self.note(Some(from.host), text);
        self.narrate(format_args!("{} fences {}: {}", uname(from.host.0), start.target_uname, start.cause));
        self.check_fencing_in_outages(&start);
        if self.mutant == Some(Mutant::SkipTheProof) {
            let (id, outcome, wall_ms) = (start.id, Ok(ProofLevel::OffVerified), start.wall_ms);
            let result = FenceResult { id, outcome, device: None, tried: Vec::new(), took_ms: 0, wall_ms };
            return self.feed(from, Input::FenceEnded(Box::new(result)));
        }
        // The fencing's id begins with the number of the host that ordered it.
        let orders = start.id.split('-').next().and_then(|id| id.parse().ok()).map_or(from.host, HostId);
        // A power loss clears `may_fence`, so assume that a host without power was allowed to fence before.
        let may = |id| self.hosts.get(&id).is_none_or(|host: &Host| host.may_fence || !host.powered);
        if start.action != "on" && start.target != orders && !may(orders) && !may(from.host) {
            let text = format!("host{orders} fences host{} before it has seen its cluster", start.target);
            return self.violate(Invariant::NoPingPong, text);
        }
        if self.fencings_in_flight().next().is_some() {
            self.reach(Situation::TwoFencingsInFlight);
        }
        if self.failed_stops.remove(&start.target).is_some_and(|us| us + STOP_TO_FENCE_US > self.now_us) {
            self.reach(Situation::FencedForFailedStop);
        }
        if self.mutant == Some(Mutant::FenceTwice) {
            self.begin_fencing(from, format!("{}-again", start.id), start.clone());
        }
        self.begin_fencing(from, start.id.clone(), start);
    }

    fn begin_fencing(&mut self, by: MemberId, id: String, start: FenceStart) {
        let ordering = self.hosts.get(&by.host).and_then(|host| host.node()?.membership().coordinator);
        // The daemon's belief that it lacks quorum is not a cause by itself. The quorum model must agree.
        let lacks_quorum = |member: MemberId| {
            let node = self.hosts.get(&member.host).and_then(Host::node);
            let view = node.filter(|node| !node.quorate()).map(|node| node.membership().view.as_ref());
            view.is_some_and(|view| view.is_none_or(|view| !self.quorum_of(member, view.ring)))
        };
        if self.options.configuration.policy == "suicide"
            && ordering.into_iter().chain([by]).any(lacks_quorum)
        {
            self.causes.record(start.target, self.now_us, "no-quorum-policy fences its partition");
        }
        let view = self.hosts.get(&by.host).and_then(|host| host.node()?.membership().view.as_ref());
        if let Some(host) = self.hosts.get(&start.target).filter(|host| host.booted && host.daemon.is_none())
            && view.is_some_and(|view| view.hosts.contains(&host.id))
            && self.causes.last(host.id).is_some_and(|(us, _)| us < host.powered_us)
        {
            self.causes.record(
                host.id,
                host.powered_us,
                "it has booted again, and is in the ring without a daemon",
            );
        }
        let asked = self.asked_now(by, &start);
        let boot = self.hosts.get(&start.target).filter(|host| host.powered).map(|host| host.boot);
        self.pass_to_dispatcher(by, Output::Fence(Box::new(FenceStart { id: id.clone(), ..start.clone() })));
        self.fencings.entry((by, id)).or_insert(InFlight { start, by, asked, boot });
    }

    /// Checks the result of a fencing as the dispatcher reports it.
    pub(super) fn fencing_ended(&mut self, by: MemberId, result: &FenceResult) {
        let Some(fencer) = self.fencings.remove(&(by, result.id.clone())) else { return };
        let (start, target, fenced) = (&fencer.start, fencer.start.target, result.outcome.is_ok());
        let outcome =
            result.outcome.as_ref().map_or_else(|why| format!("failed: {why}"), |_| "done".to_owned());
        let text =
            format!("{} is notified: {} of {} {outcome}", uname(by.host.0), start.action, start.target_uname);
        self.note(None, &text);
        self.narrate(text);
        if result.tried.iter().any(|one| one.level > 1) {
            self.reach(Situation::FencedByLaterLevel);
        }
        if !fenced {
            return self.reach(Situation::FencingFailed);
        }
        let view = self.hosts.get(&by.host).and_then(|host| host.node()?.membership().view.as_ref());
        if view
            .and_then(|view| view.members.get(&target))
            .is_some_and(|run| Some(*run) != start.target_incarnation)
        {
            self.reach(Situation::FenceResultAfterTargetRejoined);
        }
        if start.action == "on" {
            return;
        }
        let boot = self.hosts.get(&target).filter(|host| host.powered).map(|host| host.boot);
        if boot.is_some() && boot == fencer.boot {
            self.check_reported_off(&fencer, result.device.as_deref() == Some(LEASE_DEVICE));
        }
        if self.still_counts(&fencer) && !self.remotes.contains_key(&target) {
            if let Some(text) = no_fencing_storm(&self.causes, target, &fencer.asked) {
                self.violate(Invariant::NoFencingStorm, text);
            }
            self.causes.succeeded(target, fencer.asked.clone(), self.now_us);
        }
    }

    /// Returns the latest cause for fencing a host. For a member it expires, unless a stop has failed, the daemon hangs, the
    /// executor is down, or the member has recently joined a view.
    fn current_cause(&self, target: HostId, is_present: bool) -> Option<(u64, String)> {
        let lasts = self.hosts.get(&target).is_some_and(|host| {
            host.stop_failed
                || host.hangs()
                || !host.executor.alive
                || host.joined_us + CAUSE_LASTS_US > self.now_us
        });
        self.causes.last(target).filter(|(us, _)| !is_present || lasts || us + CAUSE_LASTS_US > self.now_us)
    }

    /// Collects the facts about a fencing request, including the earlier fencings of the same host that the requester's view
    /// knows of.
    fn asked_now(&self, from: MemberId, start: &FenceStart) -> FenceRequestRecord {
        let asking = self.hosts.get(&from.host).and_then(|host| host.daemon.as_ref());
        let view = asking.and_then(|daemon| daemon.view.clone());
        // A member that the others have dropped as hung has not shared what it knows.
        let present = asking.map(|daemon| daemon.node.membership().present()).unwrap_or_default();
        let members = view.iter().flat_map(|view| view.member_ids());
        let nodes = members.filter(|member| present.contains(&member.host)).filter_map(|member| {
            let daemon = self.hosts.get(&member.host)?.daemon.as_ref()?;
            // The requester's view may be out of date. It cannot know what a member has begun since it was separated.
            let is_separated = daemon.view.as_ref().is_some_and(|view| !view.contains(from));
            (daemon.incarnation == member.incarnation && !is_separated).then_some(daemon)
        });
        let known = nodes.flat_map(|daemon| {
            let replica = daemon.node.replica();
            let succeeded = replica.fence_history.iter().filter(|entry| entry.result.outcome.is_ok());
            // A fencing that a daemon knows only from disk does not count if the daemon has not heard from the host since,
            // because the host may have been back. A record of the fenced incarnation itself, from a member that never got the
            // proof, predates the fencing.
            let was_heard = |earlier: &FenceStart| {
                replica.hosts.get(&start.target).is_some_and(|record| {
                    let is_from_before = record.incarnation == earlier.target_incarnation
                        && !matches!(record.state(), HostState::Down { .. });
                    !record.boot_id.is_empty() && !is_from_before
                })
            };
            let is_seen = |start: &&FenceStart| {
                let times = self.causes.ended_us(&start.id).zip(daemon.proofs_us.get(&start.target_uname));
                was_heard(start) || times.is_some_and(|(ended_us, proof_us)| *proof_us >= ended_us)
            };
            let ended = succeeded.map(|entry| &entry.start).filter(is_seen);
            // A member may learn late that the fencer is gone with the result, or has abandoned the fencing.
            let is_done_still = |start: &&FenceStart| {
                let doer = self.hosts.get(&start.by.host).and_then(Host::node);
                let goes_on = doer.is_some_and(|node| node.replica().fencings.contains_key(&start.id));
                present.contains(&start.by.host) && goes_on
            };
            let under_way = replica.fencings.values().filter(is_done_still);
            let all = under_way.chain(ended);
            all.filter(|one| one.target == start.target).map(|one| one.id.clone()).collect::<Vec<_>>()
        });
        let exclusive = &self.options.configuration.exclusive;
        let is_present = view.as_ref().is_some_and(|view| view.members.contains_key(&start.target));
        let target = asking.and_then(|daemon| daemon.node.replica().hosts.get(&start.target));
        let arriving = target.into_iter().flat_map(|record| record.status.arriving.values());
        FenceRequestRecord {
            id: start.id.clone(),
            us: self.now_us,
            known: known.collect(),
            cause: self.current_cause(start.target, is_present),
            present: is_present,
            names_a_run: start.target_incarnation.is_some(),
            is_active: self.agents.active_on(start.target).any(|(name, _)| exclusive.contains(name)),
            unseen: target.is_some_and(|record| *record.state() == HostState::Unseen),
            migrations: arriving.map(|order| order.transition_key.clone()).collect(),
        }
    }

    /// Whether a fencing's result still matters. Watchdog fencing only waits, so its end means nothing if the host has returned
    /// meanwhile or the waiting partition is gone.
    fn still_counts(&self, fencer: &InFlight) -> bool {
        let daemon = self.hosts.get(&fencer.by.host).and_then(|host| host.daemon.as_ref());
        let waits = |daemon: &Daemon| daemon.node.replica().fencings.contains_key(&fencer.start.id);
        self.options.configuration.how != Fencing::Watchdogs || daemon.is_some_and(waits)
    }

    fn is_fence_device(&self, resource: &str) -> bool {
        let mut nodes = self.hosts.values().filter_map(Host::node);
        nodes.any(|node| node.replica().cib().fencing_devices().any(|device| device.id() == resource))
    }

    /// Reports a violation for a host that counts as fenced, but has had power throughout. With watchdog fencing, a host is
    /// exempt if it runs nothing or has returned: its watchdog does not fire then, and after a return the result is not used.
    /// The lease spares a host that has none and runs nothing but fence devices. Those need no lease: a start only tests them.
    fn check_reported_off(&mut self, fencer: &InFlight, by_lease: bool) {
        let (target, by) = (fencer.start.target, fencer.by);
        let mut running: Vec<String> = Vec::new();
        if by_lease || self.options.configuration.how == Fencing::Watchdogs {
            let daemon = self.hosts.get(&by.host).and_then(|host| host.daemon.as_ref());
            let view = daemon.and_then(|daemon| daemon.view.as_ref());
            let back =
                view.is_some_and(|view| view.members.contains_key(&target)) || !self.still_counts(fencer);
            let open = self.agents.active_on(target).filter(|(_, instance)| !instance.hidden);
            let names = open.map(|(name, _)| name).filter(|name| !(by_lease && self.is_fence_device(name)));
            running.extend(names.map(str::to_owned));
            if back && !by_lease || running.is_empty() {
                return;
            }
        }
        let runs = if running.is_empty() { "nothing".to_owned() } else { running.join(", ") };
        let text = format!("host{target} is reported as off and is not; it runs {runs}");
        self.violate(Invariant::OffIsOff, text);
    }
}
