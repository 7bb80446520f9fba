//! Orders fencings, and applies their results.
//!
//! A lost host may still run its resources, so they must not start elsewhere until it is proven off. The coordinator multicasts
//! the order, one member runs the fence agents, and all members record the result. A proof counts only if it is strong enough,
//! and only for the run of the target's daemon that it ended. Otherwise a late result could release the resources of a host that
//! has rejoined.

use hafen_api::ProofLevel;
use hafen_protocol::message::{FenceReason, FenceResult, FenceStart, Message, RING_RETURNS_MS};
use hafen_protocol::{HostId, Incarnation};
use hafen_scheduler::FenceAction;

use super::fencing_report::{is_of_stop, words_of};
use crate::api::Output;
use crate::driver::ActionOutcome;
use crate::events;
use crate::fence_devices::{self, DeviceCheck, FencingChoice, FencingInputs};
use crate::node::Node;
use crate::node::log::Cause;
use crate::node::planning::planner::REPEAT_PAUSE_MAXIMUM_MS;
use crate::node::state::replicated::InOrder;
use crate::replica::{FenceEntry, HostState};

/// The age from which an order to fence a host at the start of the cluster is given again instead of carried out, in milliseconds.
const LATE_ORDER_MS: u64 = 1_000;
/// The difference between two hosts' clocks from which `hafen check` warns, in milliseconds.
const CLOCK_TOLERANCE_MS: u64 = 1_000;

impl FenceEntry {
    /// Whether this fencing proves that its target is off. An operator's confirmation (an entry without levels) counts whatever
    /// the minimum is. A device that waits for a human must meet the minimum.
    pub(super) fn suffices(&self, minimum: ProofLevel) -> bool {
        let proof = self.result.outcome.as_ref().ok();
        proof.is_some_and(|&proof| proof >= minimum || self.start.levels.is_empty())
    }
}

impl Node {
    /// Describes why a host is to be fenced, for the log.
    pub(super) fn fencing_cause(&self, target: HostId) -> String {
        match self.replica.hosts.get(&target).map(|record| record.state()) {
            Some(HostState::Unclean { cause }) => cause.clone(),
            Some(HostState::Unseen) => "start-up: it was not seen since the cluster started".to_string(),
            None if self
                .replica
                .remote_name(target)
                .is_some_and(|name| self.replica.connection_has_failed(name)) =>
            {
                "its connection is lost".to_owned()
            }
            _ if self.fences_own_partition() => {
                "its partition has no quorum, and no-quorum-policy fences it".to_owned()
            }
            _ => self.failure_that_fences(target).map_or_else(
                || "an operation on it failed in a way that requires fencing".to_string(),
                |failure| words_of(&failure),
            ),
        }
    }

    /// Chooses a member and devices for a fencing, and multicasts the order. `origin` is the operator that requested it, and
    /// `transition_key` the plan's action. Returns false if it cannot be ordered yet.
    pub(super) fn order_fencing(
        &mut self,
        target: HostId,
        action: &str,
        cause: String,
        (origin, transition_key): (Option<String>, Option<String>),
    ) -> bool {
        let Some((uname, incarnation, boot)) = self.replica.as_target(target) else { return false };
        if self.replica.fencings.values().any(|start| start.target == target) {
            return false;
        }
        if let Some(at_ms) = self.fencer.paused_until(target, self.now.monotonic_ms) {
            self.planner.hold_back_until(at_ms);
            return false;
        }
        let is_named =
            uname != target.to_string() || !boot.is_empty() || self.replica.configured.contains_key(&target);
        let choice = match is_named {
            true => self.choose_fencing(&uname, action),
            // Only the host's node ID is known, and a device may have an outlet with that number for another host.
            false => Err(format!("host {target} has not reported its name")),
        };
        let choice = choice.and_then(|choice| {
            self.may_end(target, &choice, origin.is_some() && action == "off")?;
            let view = self.membership.view.as_ref();
            let by = view.and_then(|view| view.member_ids().find(|member| member.host == choice.by));
            Ok((choice, by.ok_or_else(|| format!("no member is left that could fence {uname}"))?))
        });
        let (choice, by) = match choice {
            Ok(choice) => choice,
            Err(text) => {
                self.log(events::unfenceable(&uname, &text, &cause));
                self.fencer.cannot_fence(target, text);
                self.planner.hold_back_until(self.now.monotonic_ms + REPEAT_PAUSE_MAXIMUM_MS);
                return false;
            }
        };
        let id = self.fencer.next_id(self.me());
        let reason = self.fence_reason(target).filter(|_| origin.is_none() && choice.action != "on");
        // The last attempt may have failed because the network was down. If the network is back, the target may be about to
        // rejoin.
        let pause_ms = if reason == Some(FenceReason::Split) && self.fencer.has_failed(target) {
            RING_RETURNS_MS
        } else {
            0
        };
        self.multicast(&Message::FenceStart(Box::new(FenceStart {
            reason,
            id,
            target,
            target_uname: uname,
            target_incarnation: incarnation,
            target_boot: boot,
            action: choice.action,
            cause,
            by,
            levels: choice.levels,
            delay_ms: choice.delay_ms + pause_ms,
            origin,
            timeout_ms: choice.timeout_ms,
            wall_ms: self.now.wall_ms,
            transition_key,
            without_quorum: !self.quorate(),
        })))
    }

    fn fence_reason(&self, target: HostId) -> Option<FenceReason> {
        match self.replica.hosts.get(&target).map(|record| record.state()) {
            Some(HostState::Unclean { .. }) if self.majority_is_here() => Some(FenceReason::Lost),
            Some(HostState::Unclean { .. }) => Some(FenceReason::Split),
            Some(HostState::Member) | None => {
                let failure = self.failure_that_fences(target).filter(is_of_stop)?;
                Some(FenceReason::FailedStop(failure.resource.split(':').next()?.to_owned()))
            }
            Some(_) => None,
        }
    }

    /// Whether the target of a plan's fencing has been confirmed off since the order. A reboot would switch it on.
    fn is_overtaken(&self, start: &FenceStart) -> bool {
        let is_planned = start.origin.is_none() && start.action != "on";
        let state = self.replica.hosts.get(&start.target).map(|record| record.state());
        is_planned && state == Some(&HostState::Down { proof: Some(ProofLevel::Human) })
    }

    /// Whether a fencing that has not begun is needless, because its lost target is confirmed off or has rejoined without a
    /// reboot. A rejoin does not count with a DLM, which waits for the fencing of every host that it has lost.
    #[must_use]
    pub fn is_fencing_needless(&self, start: &FenceStart) -> bool {
        let record = self.replica.hosts.get(&start.target);
        let is_back =
            record.is_some_and(|one| *one.state() == HostState::Member && one.boot_id == start.target_boot);
        let has_dlm =
            || self.replica.cib().primitives().any(|one| matches!(one.agent_type(), "dlm" | "controld"));
        let was_lost = matches!(start.reason, Some(FenceReason::Lost | FenceReason::Split));
        was_lost && is_back && !has_dlm()
            || self.is_overtaken(start)
            || is_back && self.has_storage_returned(start)
    }

    /// Whether the last plan needed a fencing that no device can perform.
    #[must_use]
    pub fn lacks_fence_device(&self) -> bool {
        self.fencer.lacks_device()
    }

    /// Orders the fencing for an action of a plan. Returns an error if it cannot be ordered yet.
    pub(crate) fn fence_by_plan(
        &mut self,
        target: HostId,
        action: FenceAction,
        transition_key: Option<String>,
    ) -> Result<(), String> {
        if let Some(why) = self.fencing_held_back(target, action.as_str()) {
            self.note_held_back(target, why.clone());
            return Err(why);
        }
        if let Some(name) = self.replica.remote_name(target).filter(|_| !self.may_hand_over()) {
            return Err(format!("without quorum {name} is not fenced"));
        }
        let cause = match action {
            FenceAction::On => "it must be unfenced before it runs resources".to_owned(),
            FenceAction::Off | FenceAction::Reboot => self.fencing_cause(target),
        };
        match self.order_fencing(target, action.as_str(), cause, (None, transition_key)) {
            true => Ok(()),
            false => Err(format!("{} cannot be fenced now", self.replica.uname(target))),
        }
    }

    /// Chooses the devices that would fence a host, and the member that would run them.
    pub(super) fn choose_fencing(&self, uname: &str, action: &str) -> Result<FencingChoice, String> {
        let cib = self.fencing_cib();
        let synchronised = self.membership.synchronised.iter();
        let members = synchronised.map(|&host| (host, self.replica.uname(host))).collect();
        let ring = self.membership.view.as_ref().map(|view| &view.hosts);
        let others = |host: &&HostId| {
            self.replica.configured.contains_key(*host) && self.replica.uname(**host) != uname
        };
        let here = ring.map_or(0, |ring| ring.iter().filter(others).count());
        let disarmed = self.why_disarmed(uname);
        let lease = self.lease_level(uname);
        let situation = FencingInputs {
            cib: &cib,
            facts: &hafen_scheduler::fencing_facts(&cib, self.now.wall_ms / 1000),
            learned: self.fencer.learned(),
            coordinator: self.me().host,
            members: &members,
            hosts: self.replica.hosts.len(),
            has_watchdog: self.replica.node_by_name(uname) == self.replica.host_by_name(uname)
                && disarmed.is_none(),
            lease: lease.as_ref(),
            race: self.race_role(uname),
            majority: here * 2 > self.replica.configured.len(),
            random: fence_devices::random_of(&self.settings.transition_uuid, self.fencer.ordered()),
        };
        fence_devices::choose(&situation, uname, action).map_err(|why| match disarmed {
            Some(disarmed) => format!("{why}; {disarmed}"),
            None => why,
        })
    }

    /// Returns the harmless checks of fence devices for this host.
    pub fn fence_checks(&self) -> Vec<DeviceCheck> {
        let cib = self.fencing_cib();
        let facts = hafen_scheduler::fencing_facts(&cib, self.now.wall_ms / 1000);
        fence_devices::checks(&cib, &facts, &self.fence_targets(), &self.identity.uname)
    }

    /// Returns the parts of the configuration that [`Self::fence_checks`] depends on. Other changes are no reason to query the
    /// devices.
    pub fn fence_configuration(&self) -> Vec<String> {
        let cib = self.replica.cib();
        let devices = cib.primitives().filter(|one| one.is_fencing_device());
        let devices = devices.flat_map(|one| [Some(one.element()), one.template()]).flatten();
        let is_for_other = |id| {
            cib.resource(id).is_some_and(|one| {
                !one.element().descendants().any(|inner| inner.attribute("class") == Some("stonith"))
                    && !one.is_fencing_device()
            })
        };
        let constraints =
            cib.constraints().into_iter().flat_map(|section| section.children_named("rsc_location"));
        let locations = constraints.filter(|one| !one.attribute("rsc").is_some_and(is_for_other));
        devices.chain(locations).map(|one| one.to_xml_compact()).chain(self.fence_targets()).collect()
    }

    fn fence_targets(&self) -> Vec<String> {
        let remotes =
            self.replica.managed_remotes().into_iter().filter(|name| self.replica.vm_of(name).is_none());
        let hosts = self.replica.hosts.values().map(|record| record.uname.as_str());
        hosts.chain(remotes).map(str::to_owned).collect()
    }

    /// Checks that the chosen member may fence the target. A host that fences itself with a device stays off, with all its
    /// healthy resources, because the agent dies before it can restore power. That is allowed only if an operator asked for
    /// `off`, or without quorum, when stopping the host matters more.
    pub(super) fn may_end(
        &self,
        target: HostId,
        choice: &FencingChoice,
        wanted_off: bool,
    ) -> Result<(), String> {
        let by_watchdog =
            choice.levels.iter().flatten().any(|device| device.agent == fence_devices::WATCHDOG_AGENT);
        let stays_off = choice.by == target && choice.action != "on" && !by_watchdog;
        if !stays_off || wanted_off || !self.quorate() {
            return Ok(());
        }
        let name = self.replica.uname(target);
        Err(format!("only {name} itself could do it, and would stay off: restart it there with `reboot`"))
    }

    pub(crate) fn step_operator_fencings(&mut self) {
        let Some((host, action, origin)) = self.fencer.next_request(self.now.monotonic_ms) else { return };
        let cause = format!("{origin} asked for it");
        let choice = self.choose_fencing(&self.replica.uname(host), &action);
        let is_sent = match choice.and_then(|choice| self.may_end(host, &choice, action == "off")) {
            Ok(()) => self.order_fencing(host, &action, cause, (Some(origin), None)),
            Err(why) => self.fail_fencing(host, (action, origin), cause, why),
        };
        if is_sent {
            self.fencer.request_ordered(host);
        }
    }

    /// Records an operator's fencing that no member can perform as failed, so that the waiting client gets the reason.
    fn fail_fencing(
        &mut self,
        target: HostId,
        (action, origin): (String, String),
        cause: String,
        why: String,
    ) -> bool {
        let Some((target_uname, target_incarnation, target_boot)) = self.replica.as_target(target) else {
            return true;
        };
        let me = self.me();
        let id = self.fencer.next_id(me);
        let wall_ms = self.now.wall_ms;
        let start = FenceStart {
            id: id.clone(),
            target,
            target_uname,
            target_incarnation,
            target_boot,
            action,
            cause,
            by: me,
            levels: Vec::new(),
            delay_ms: 0,
            origin: Some(origin),
            timeout_ms: 0,
            wall_ms,
            transition_key: None,
            reason: None,
            without_quorum: false,
        };
        if !self.multicast(&Message::FenceStart(Box::new(start))) {
            return false;
        }
        self.fencing_not_begun(id, why);
        true
    }

    /// Records a delivered fencing order. The chosen member passes it to its shell, unless it has no levels.
    pub(crate) fn fence_started(&mut self, in_order: InOrder, start: FenceStart) {
        self.fencer.fencing_delivered(start.target);
        // A release without the ledger would record the fencing, and all members must reach the same state.
        if self.is_overtaken(&start) && self.all_have_ledger() {
            self.release_after_fencing(&start, &ActionOutcome::Done);
            return;
        }
        if self.replica.fencings.values().any(|under_way| under_way.target == start.target) {
            if let Some(key) = &start.transition_key {
                let text = format!("{} is being fenced already", start.target_uname);
                self.planner.step_ended(key, ActionOutcome::Failed(text));
            }
            return;
        }
        let target = start.target_uname.clone();
        let by = self.replica.uname(start.by.host);
        self.log_fence_start(&start, &by);
        let by_watchdog =
            start.levels.iter().flatten().any(|device| device.agent == fence_devices::WATCHDOG_AGENT);
        if start.target == self.me().host && by_watchdog && start.action != "on" {
            self.local.expect_reset();
        }
        self.replica.change(in_order).fencings.insert(start.id.clone(), start.clone());
        if self.replica.hosts.contains_key(&start.target) {
            self.stopwatches.fencing_began(&start, self.now.monotonic_ms);
        }
        if start.by != self.me() || start.levels.is_empty() {
            return;
        }
        if self.is_stale_fence_request(&start) {
            let why = format!("{by} has lost quorum since it was ordered to fence {target}");
            return self.fencing_not_begun(start.id, why);
        }
        if self.is_late_startup_fencing(&start) {
            let why = format!("the daemon of {by} was held up, and {target} may have started meanwhile");
            return self.fencing_not_begun(start.id, why);
        }
        self.outputs.push_back(Output::Fence(Box::new(start)));
    }

    /// Whether an order to fence a host that was never seen arrives late. The view in which that host has joined may then be the
    /// next input. Only a first attempt is dropped, so that a member with a slow daemon or a wrong clock still fences.
    fn is_late_startup_fencing(&self, start: &FenceStart) -> bool {
        let is_unseen =
            self.replica.hosts.get(&start.target).is_some_and(|one| *one.state() == HostState::Unseen);
        let tolerance_ms = if self.is_coordinator() { 0 } else { CLOCK_TOLERANCE_MS };
        is_unseen
            && start.origin.is_none()
            && !self.fencer.has_failed(start.target)
            && self.now.wall_ms > start.wall_ms + LATE_ORDER_MS + tolerance_ms
    }

    /// Whether this host has lost quorum since it was ordered to fence another. A host that is cut off gets the order late. The
    /// others may have fenced the target already, and it may be starting again.
    fn is_stale_fence_request(&self, start: &FenceStart) -> bool {
        let ignores = self.replica.properties().ignores_quorum();
        if self.quorum.quorate() != Some(false) || ignores || start.origin.is_some() {
            return false;
        }
        // A host that is cut off still sees its old ring until the next one has formed. So only an order that was given without
        // quorum counts. An order that is dropped needlessly is given again.
        !start.without_quorum || !self.membership.in_ring(start.target)
    }

    /// Applies the result of a fencing. A sufficient proof releases the resources that the target ran.
    pub(crate) fn fence_result_delivered(&mut self, in_order: InOrder, result: &FenceResult, position: u64) {
        self.local.fence_result_delivered(&result.id);
        let Some(start) = self.replica.fencings.get(&result.id).cloned() else { return };
        let minimum = self.proof_minimum();
        let target = start.target_uname.clone();
        let record = self.replica.hosts.get(&start.target);
        let meant = self.fenced_incarnation(&start, result);
        let has_rejoined = record.is_some_and(|record| record.incarnation != meant);
        let was_migrating = !self.replica.migrations_from(start.target).is_empty();
        let claimed =
            record.iter().flat_map(|record| record.status.claims.raised()).map(str::to_owned).collect();
        let down = self.replica.change(in_order).fence_ended(result, minimum, meant);
        debug_assert!(
            down.is_none()
                || start.action != "on" && result.outcome.as_ref().is_ok_and(|proof| *proof >= minimum),
            "only a sufficient proof releases resources"
        );
        let is_remote = !self.replica.hosts.contains_key(&start.target);
        let is_proof = start.action != "on" && result.outcome.as_ref().is_ok_and(|proof| *proof >= minimum);
        self.stopwatches.fencing_ended(&start, is_proof);
        self.recheck_queued_writes_on(&target);
        self.local.mark_dirty();
        let doer_is_gone = self.membership.view.as_ref().is_none_or(|view| !view.contains(start.by));
        if start.by == self.me() || doer_is_gone && self.is_coordinator() {
            self.alert_fencing(&start, result);
        }
        let event = self.log_fence_result(&start, result);
        if down.is_some() {
            self.log.expect_recovery(claimed, event);
        }
        if has_rejoined {
            self.log_because(events::fenced_before(&target), vec![event]);
        }
        let enough = down.is_some() || start.action == "on" || has_rejoined;
        let maximum = fence_devices::attempts_maximum(self.replica.cib());
        self.fencer.attempt_ended(
            start.target,
            result.outcome.is_ok(),
            enough,
            maximum,
            self.now.monotonic_ms,
        );
        let outcome = match &result.outcome {
            Ok(_) if down.is_some() || start.action == "on" => ActionOutcome::Done,
            Ok(_) => ActionOutcome::Failed(format!("{target} is not proven off")),
            Err(error) => ActionOutcome::Failed(error.clone()),
        };
        let as_planned = self.release_after_fencing(&start, &outcome);
        self.requests.unsettled(position);
        // Plan again if a VM was migrating off the host: its target must be probed before it starts anywhere. For a remote node,
        // the rest of the plan belongs to a session that has ended.
        if !as_planned || (was_migrating || is_remote || !self.guests_kept_off().is_empty()) && down.is_some()
        {
            self.request_replan(position, Cause::of_event(format!("fencing of {target} ended"), event));
        }
        if down.is_some() && self.planner.is_plan_wanted() {
            self.planner.hurry();
        }
        // The lease does not reset a host that has none. Only a new run of its daemon makes it a member again.
        if down == Some(self.me().host) && fence_devices::is_by_lease(&start, result) {
            self.leave_for("the other hosts count this one as off, because it had no lease".to_owned());
        }
    }

    /// Returns the run (incarnation) of the target's daemon that the fencing ended: the one in the order, or a later one in the
    /// same boot. A human's confirmation applies only to the run in the order.
    fn fenced_incarnation(&self, start: &FenceStart, result: &FenceResult) -> Option<Incarnation> {
        let by_device = result.outcome.as_ref().is_ok_and(|proof| *proof > ProofLevel::Human);
        let boot = Some(&start.target_boot).filter(|boot| by_device && !boot.is_empty());
        let record = self.replica.hosts.get(&start.target);
        // The state may come from a member that has never seen the target's daemon. Then no later run is known either.
        if by_device && record.is_some_and(|record| record.incarnation.is_none()) {
            return None;
        }
        let in_its_boot = record
            .filter(|record| record.booted_as == record.incarnation && Some(&record.boot_id) == boot)
            .and_then(|record| record.incarnation);
        in_its_boot.or(start.target_incarnation)
    }

    /// Completes the plan's actions for a fencing that has ended. After a success, the starts that waited for it may begin at the
    /// next `step_driver`. Returns whether an action of a plan ended as planned.
    pub(crate) fn release_after_fencing(&mut self, start: &FenceStart, outcome: &ActionOutcome) -> bool {
        let joined = self.fencer.take_joined(start.target);
        let keys = start.transition_key.iter().chain(&joined);
        let planned: Vec<bool> = keys.map(|key| self.planner.step_ended(key, outcome.clone())).collect();
        planned.contains(&true)
    }
}
