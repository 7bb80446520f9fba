//! Handles an operator's confirmations that a host is off, and that the cluster may proceed without it. Also reports the fencing
//! history.
//!
//! A confirmation counts as a proof of fencing, so a wrong or outdated one could start a VM twice. It therefore applies only to
//! the incarnation of the host's daemon that was known when it was given, and is refused for a host that is visibly up.

use hafen_api::{ErrorCode, FenceOutcome, FenceRecord, ProofLevel, Reply};
use hafen_protocol::message::{FenceResult, FenceStart, OperatorRequest};
use hafen_protocol::{HostId, Incarnation, MemberId, Transmission};

use crate::api::Output;
use crate::driver::ActionOutcome;
use crate::events;
use crate::node::Node;
use crate::node::clients::requests::ClusterRequest;
use crate::node::log::Cause;
use crate::node::state::replicated::InOrder;
use crate::released_texts;
use crate::replica::FenceEntry;

/// Upper bound of the terms that an absent host can have gone through alone.
const ABSENT_TERMS_MAXIMUM: u64 = 1_000_000;

/// Why `proceed-without` is refused for a minority that only watchdogs fence, and what helps instead.
const WATCHDOG_NEEDS_HALF: &str = "fewer than half of the hosts cannot go on while watchdogs are the only fencing, because \
     the others could come back unseen, take these hosts for reset, and start their resources again";
const WATCHDOG_WAY_OUT: &str = "Start one of the missing hosts";

/// An operator's confirmation that a host is off.
#[derive(Debug)]
pub(crate) struct OffConfirmation {
    /// The user or program that gave it.
    pub(crate) origin: String,
    /// The time of the confirmation, in milliseconds since the Unix epoch.
    pub(crate) wall_ms: u64,
    /// The incarnation of the host's daemon that was known then, or 0 if none was. `None` if an older release sent the
    /// confirmation.
    pub(crate) run: Option<Incarnation>,
}

impl Node {
    /// Returns the reason why this member must not fence a host on its own initiative, or `None` if it may.
    pub(super) fn fencing_held_back(&self, target: HostId, action: &str) -> Option<String> {
        if target == self.me().host || action == "on" {
            return None;
        }
        let name = self.replica.uname(target);
        if self.link.is_alone() {
            return Some(format!("without the cluster's messaging {name} is not fenced"));
        }
        if self.local.may_fence() || makes!(self, FenceAfterBoot) {
            return None;
        }
        let me = &self.identity.uname;
        Some(format!(
            "{me} has booted and has not seen the cluster with quorum since, so it does not fence {name}"
        ))
    }

    /// Records that a fencing is held back, and logs it once. The status keeps reporting it.
    pub(crate) fn note_held_back(&mut self, target: HostId, why: String) {
        let name = self.replica.uname(target);
        if self.fencer.hold_back(target, why.clone()) {
            self.log(events::fence_held(&name, &why));
        }
    }

    /// Whether a host's daemon is present, or a remote node's connection has not failed.
    fn answers(&self, host: HostId) -> bool {
        self.membership.present().contains(&host)
            || self.replica.remote_name(host).is_some_and(|name| !self.replica.connection_has_failed(name))
    }

    /// Applies an operator's confirmation that a host is off. Returns `false` if the host is up, or the confirmation is outdated.
    pub(crate) fn confirmed_as_off(
        &mut self,
        in_order: InOrder,
        from: MemberId,
        host: HostId,
        confirmation: &OffConfirmation,
        position: u64,
    ) -> bool {
        let (origin, wall_ms) = (confirmation.origin.as_str(), confirmation.wall_ms);
        let name = self.replica.uname(host);
        let meant = self.replica.hosts.get(&host).and_then(|record| record.incarnation);
        // A confirmation may stay queued through many views. Meanwhile the host may have rejoined and been lost again.
        if confirmation.run.is_some_and(|run| run != meant.unwrap_or(Incarnation(0))) {
            self.log(events::confirmation_too_old(&name, origin));
            return false;
        }
        // A release without the ledger accepts the confirmation for a host in the ring, and all members must agree.
        if self.answers(host) || self.membership.in_ring(host) && self.all_have_ledger() {
            return false;
        } else if self.replica.remote_name(host).is_some() {
            self.replica.change(in_order).remote_is_off(&name, Some(ProofLevel::Human), wall_ms);
            self.local.mark_dirty();
            self.fencer.release(host);
        } else if self.replica.change(in_order).proven_off(host, meant, ProofLevel::Human) {
            self.local.seen_quorum_with_others();
            self.down_evidence.confirm_off(host);
            self.fencer.release_all();
        } else {
            return false;
        }
        for start in self.replica.change(in_order).end_fencings_of(host) {
            self.release_after_fencing(&start, &ActionOutcome::Done);
        }
        let event = events::confirmed_as_off(&name, origin);
        let text = event.text.clone();
        let event = self.log(event);
        let id = format!("human-{}-{}-{position}", from.host, from.incarnation.0);
        let start = FenceStart {
            id: id.clone(),
            target: host,
            target_uname: name.clone(),
            target_incarnation: meant,
            target_boot: String::new(),
            action: "off".to_string(),
            cause: text,
            by: from,
            levels: Vec::new(),
            delay_ms: 0,
            timeout_ms: 0,
            origin: Some(origin.to_string()),
            wall_ms,
            transition_key: None,
            reason: None,
            without_quorum: false,
        };
        let outcome = Ok(ProofLevel::Human);
        let result = FenceResult { id, outcome, device: None, tried: Vec::new(), took_ms: 0, wall_ms };
        self.replica.change(in_order).keep_fencing(FenceEntry { start, result });
        self.request_replan(
            position,
            Cause::of_event(format!("an operator has confirmed that {name} is off"), event),
        );
        self.planner.hurry();
        self.local.mark_dirty();
        true
    }

    /// Applies `proceed-without`: an operator confirms that a host is off and stays off, so quorum need not wait for it.
    pub(crate) fn proceed_without_delivered(
        &mut self,
        in_order: InOrder,
        from: MemberId,
        host: HostId,
        confirmation: &OffConfirmation,
        position: u64,
    ) {
        let in_ring = self.membership.in_ring(host);
        let name = self.replica.uname(host);
        if in_ring || !self.confirmed_as_off(in_order, from, host, confirmation, position) {
            self.log(events::cannot_go_without(&name, &confirmation.origin));
            return;
        }
        // Changes that the host accepted alone while the others were off are given up. The next term here must outrank any that
        // it can have.
        self.quorum.meet_majority();
        let term = self.storage.promised_term() + ABSENT_TERMS_MAXIMUM;
        self.storage.promise(term, position, self.replica.cib());
        self.duties.term.raise();
        // Corosync gets the whole set, and stops expecting the votes of these hosts.
        self.quorum.give_up([host]);
        self.outputs.push_back(Output::Bus(Transmission::ProceedWithout(self.quorum.given_up().clone())));
    }

    /// Whether going on without a host would leave out a majority that relies on this host's watchdog. With quorum by an operator's
    /// confirmation this host keeps feeding it, so the majority's wait would prove nothing.
    pub(crate) fn would_outlive_watchdog(&self, host: HostId) -> bool {
        let (properties, configured) = (self.replica.properties(), &self.replica.configured);
        let has_device =
            self.replica.cib().fencing_devices().any(|device| device.is_enabled() && !device.is_watchdog());
        let left_out =
            configured.keys().filter(|other| **other == host || !self.membership.in_ring(**other)).count();
        properties.fencing_enabled
            && properties.watchdog_device_timeout_ms > 0
            && !has_device
            && left_out * 2 > configured.len()
    }

    /// Handles a client's `proceed-without` request. It is refused for a host that is in the ring.
    pub(crate) fn ask_to_proceed(&mut self, request: u64, name: &str, origin: String) {
        let Some(host) = self.replica.host_by_name(name) else { return self.refuse_host(request, name) };
        let here = self.membership.in_ring(host);
        if here || host == self.me().host {
            let text = format!("{name} is here: it is in the cluster's ring");
            return self.refuse(
                request,
                ErrorCode::Present,
                text,
                "stop it, or fence it with `hafen fence now`",
            );
        }
        if self.would_outlive_watchdog(host) {
            return self.refuse(
                request,
                ErrorCode::Invalid,
                WATCHDOG_NEEDS_HALF.to_owned(),
                WATCHDOG_WAY_OUT,
            );
        }
        let wall_ms = self.now.wall_ms;
        let run = self.known_run(host);
        self.broadcast_request(
            request,
            ClusterRequest::Operator(OperatorRequest::ProceedWithout { host, origin, wall_ms, run }),
        );
    }

    /// Handles a client's confirmation that a host or remote node is off. It is refused if the target answers or is in the ring.
    pub(crate) fn ask_to_confirm(&mut self, request: u64, name: &str, origin: String) {
        let Some(host) = self.replica.node_by_name(name) else { return self.refuse_host(request, name) };
        if self.answers(host) {
            let is_remote = self.replica.remote_name(host).is_some();
            let why =
                if is_remote { "a host is connected to it" } else { "its daemon is a member of the cluster" };
            let text = format!("{name} is not off: {why}");
            return self.refuse(
                request,
                ErrorCode::Present,
                text,
                "stop it, or fence it with `hafen fence now`",
            );
        }
        if self.membership.in_ring(host) {
            let text = format!("{name} is not off: Corosync still sees it");
            return self.refuse(
                request,
                ErrorCode::Present,
                text,
                "start hafen on it, or cut its power and try again",
            );
        }
        let wall_ms = self.now.wall_ms;
        let run = self.known_run(host);
        self.broadcast_request(
            request,
            ClusterRequest::Operator(OperatorRequest::ConfirmOff { host, origin, wall_ms, run }),
        );
    }

    /// Returns the last known incarnation of a host's daemon, or 0 if none is known.
    fn known_run(&self, host: HostId) -> Option<Incarnation> {
        let record = self.replica.hosts.get(&host);
        Some(record.and_then(|record| record.incarnation).unwrap_or(Incarnation(0)))
    }

    /// Replies with the finished and pending fencings of one host, or of all.
    pub(crate) fn answer_fence_history(&mut self, request: u64, host: Option<&str>) {
        let known = |name: &str| {
            let fenced = self.replica.fence_history.iter().any(|entry| entry.start.target_uname == name);
            fenced || self.replica.node_by_name(name).is_some()
        };
        if let Some(name) = host.filter(|name| !known(name)) {
            return self.refuse_host(request, name);
        }
        let wanted = |start: &FenceStart| host.is_none_or(|name| name == start.target_uname);
        let ended = self.replica.fence_history.iter().filter(|entry| wanted(&entry.start));
        let mut records: Vec<FenceRecord> =
            ended.map(|entry| self.fence_record(&entry.start, Some(&entry.result))).collect();
        let under_way = self.replica.fencings.values().filter(|start| wanted(start));
        records.extend(under_way.map(|start| self.fence_record(start, None)));
        let fenced_ms_ago = host.and_then(|name| self.fenced_ms_ago(self.replica.host_by_name(name)?));
        self.reply(request, Reply::FenceHistory { records, fenced_ms_ago });
    }

    fn fence_record(&self, start: &FenceStart, result: Option<&FenceResult>) -> FenceRecord {
        let proof = result.and_then(|result| result.outcome.as_ref().ok().copied());
        let error = result.and_then(|result| result.outcome.as_ref().err().cloned());
        let outcome = match (result.is_some(), proof) {
            (false, _) => FenceOutcome::Pending,
            (true, None) if error.as_deref().is_some_and(released_texts::is_void_fencing) => {
                FenceOutcome::Unknown
            }
            (true, None) => FenceOutcome::Failed,
            (true, Some(proof)) if proof < self.proof_minimum() && !start.levels.is_empty() => {
                FenceOutcome::TooWeak
            }
            (true, Some(_)) => FenceOutcome::Succeeded,
        };
        FenceRecord {
            id: start.id.clone(),
            target: start.target_uname.clone(),
            action: start.action.clone(),
            origin: start.origin.clone(),
            cause: start.cause.clone(),
            by: (!start.levels.is_empty()).then(|| self.replica.uname(start.by.host)),
            tried: result.map(|result| result.tried.clone()).unwrap_or_default(),
            proof,
            began_ms: start.wall_ms,
            ended_ms: result.map(|result| result.wall_ms),
            outcome,
            error,
        }
    }
}
