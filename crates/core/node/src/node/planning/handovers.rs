//! Recovers broken live migrations, and keeps plans from retrying them too soon.
//!
//! After a failed migration, either host may have a copy of the VM, and Pacemaker's rules would restart it. Instead, the
//! coordinator orders recovery steps outside of plans, until only one copy is left. A paused copy is resumed only after the other
//! host has answered or is proven off, and only with quorum (or `no-quorum-policy=ignore`). Otherwise the VM could run twice.
//!
//! The scheduler knows nothing of this. If a plan would retry the migration too soon, the node plans again with that resource
//! unmanaged, or restarts it where that is allowed. The agents only act and report, so the simulation checks the real decisions.

use std::collections::BTreeMap;

use hafen_api::FailedOperation;
use hafen_cib::Cib;
use hafen_operation_name::OperationName;
use hafen_protocol::HostId;
use hafen_protocol::handover::{BrokenMigration, RecoveryStep, VmCopyState, is_kept_by};
use hafen_protocol::message::{Execute, Message, OperationResult};
use hafen_scheduler::corrections::{Correction, CorrectionEffect};
use hafen_scheduler::{ActionKind, Plan, schedule};

use crate::events;
use crate::node::Node;
use crate::node::log::Cause;
use crate::node::state::replicated::InOrder;
use crate::replica::{HostState, Progress};

/// The pause before a recovery step without a usable result is ordered again, in milliseconds.
const STEP_PAUSE_MS: u64 = 10_000;
/// The pause before a failed migration to the same host is tried again, in milliseconds. It doubles with each failure.
const RETRY_PAUSE_MS: u64 = 60_000;
/// Upper limit of `RETRY_PAUSE_MS` after doubling.
const RETRY_PAUSE_MAXIMUM_MS: u64 = 300_000;
/// The first action number for orders outside of plans, so that their keys differ from those of plans.
const FIRST_STEP_NUMBER: u64 = 1_000_000_000;

/// The retry times of recovery steps without a usable result, by source and resource, on the monotonic clock.
#[derive(Debug, Default)]
pub(crate) struct Pauses(BTreeMap<(HostId, String), u64>);

impl Pauses {
    pub(crate) fn timeout(&self, now_ms: u64) -> Option<u64> {
        self.0.values().copied().filter(|at| *at > now_ms).min()
    }
}

fn retry_pause_ms(broken: &BrokenMigration) -> u64 {
    (RETRY_PAUSE_MS << broken.count.saturating_sub(1).min(8)).min(RETRY_PAUSE_MAXIMUM_MS)
}

fn target_name(broken: &BrokenMigration) -> &str {
    broken.failure.order.meta.get("migrate_target").map_or("", String::as_str)
}

/// Returns the host to which a plan migrates a resource.
pub(super) fn planned_target<'p>(plan: &'p Plan, wanted: &str) -> Option<&'p str> {
    let leaves = plan.actions.iter().find(|action| {
        matches!(&action.kind, ActionKind::Resource { resource, task, .. } if *task == OperationName::MigrateTo && resource.id == wanted)
    })?;
    leaves.migration_target()
}

impl Node {
    /// Applies a result that belongs to a broken migration. Returns false for any other result, which goes into the history.
    pub(crate) fn handover_result_delivered(
        &mut self,
        in_order: InOrder,
        position: u64,
        result: &OperationResult,
    ) -> bool {
        let hurries = makes!(self, ResumeTooEarly) && result.rc == VmCopyState::Held as i32;
        let wrong = hurries.then(|| OperationResult { rc: VmCopyState::Left as i32, ..result.clone() });
        let Some(progress) = self.replica.change(in_order).handover_result(wrong.as_ref().unwrap_or(result))
        else {
            return false;
        };
        let order = &result.order;
        self.local.mark_dirty();
        let event = self.log_result(result, &self.replica.uname(order.host));
        if order.task == OperationName::MigrateTo {
            self.replica.change(in_order).migration_ended(order);
            self.planner.operation_ended(result);
        }
        if progress != Progress::Open {
            self.log_because(events::migration_settled(order, progress == Progress::Moved), vec![event]);
        }
        if progress == Progress::Moved && order.host == self.me().host {
            self.local.forget(&order.resource, None, &mut self.outputs);
        }
        let text = format!("the migration of {} failed", order.resource);
        self.request_replan(position, Cause::of_event(text, event));
        true
    }

    /// Whether a host is a member, and has no one-time operation pending for a resource.
    fn is_ready_for(&self, host: HostId, resource: &str) -> bool {
        self.replica.hosts.get(&host).is_some_and(|record| {
            let mut pending = record
                .status
                .resources
                .get(resource)
                .into_iter()
                .flat_map(|history| history.pending.values());
            *record.state() == HostState::Member && pending.all(|order| order.interval_ms > 0)
        })
    }

    /// Returns the recovery step that can be ordered, and its host. Recovery waits for an unresponsive host until it is proven
    /// off.
    fn step_due(&self, source: HostId, broken: &BrokenMigration) -> Option<(RecoveryStep, HostId)> {
        let order = &broken.failure.order;
        let state = |host: HostId| self.replica.hosts.get(&host).map(|record| record.state());
        let target = self.replica.target_of(order);
        let target = target.filter(|&host| !matches!(state(host), Some(HostState::Down { .. })));
        let (step, host) = match (broken.next?, target) {
            (RecoveryStep::Release, None) if broken.ran_on_target => (RecoveryStep::Release, source),
            (_, None) => (RecoveryStep::Resume, source),
            (step, Some(target)) if step.is_on_target() => (step, target),
            (step, Some(_)) => (step, source),
        };
        let is_ready = |host| self.is_ready_for(host, &order.resource);
        // Keep the source's copy if the target has been lost since it answered, unless the VM has already run on the target.
        let needs_target = step == RecoveryStep::Release && !broken.ran_on_target;
        (is_ready(source) && is_ready(host) && (!needs_target || target.is_some_and(is_ready)))
            .then_some((step, host))
    }

    /// Orders the next step of each broken migration. The steps do not wait for plans, because the VM may be paused meanwhile.
    pub(super) fn step_handovers(&mut self) {
        // Without quorum, the stops come first.
        if self.membership.undelivered_commands > 0 || !self.may_hand_over() {
            return;
        }
        let now_ms = self.now.monotonic_ms;
        let before = std::mem::take(&mut self.duties.handovers.0);
        let broken = self.replica.broken_migrations();
        let due: Vec<_> = broken
            .filter_map(|(source, broken)| Some((source, self.step_due(source, broken)?, broken.clone())))
            .collect();
        for (source, (step, host), broken) in due {
            let order = broken.failure.order;
            let key = (source, order.resource.clone());
            let due_ms = before.get(&key).copied().unwrap_or(now_ms + STEP_PAUSE_MS);
            if broken.trouble.is_some() && now_ms < due_ms {
                self.duties.handovers.0.insert(key, due_ms);
                continue;
            }
            self.order_step(host, &step.task(), order);
        }
        // Finish completed transfers here. The next plan may come late, or want the VM elsewhere, and would then restart it.
        let current = self.planner.driver().filter(|driver| driver.aborted().is_none());
        if current.is_some() && !self.planner.overlaps() && !self.planner.is_plan_wanted() {
            return;
        }
        let mut waiting = self.replica.handed_over();
        waiting.retain(|(_, order)| {
            current.is_none_or(|driver| !driver.has_open(&OperationName::MigrateFrom, &order.resource))
        });
        for (target, order) in waiting {
            if [order.host, target].iter().all(|&host| self.is_ready_for(host, &order.resource)) {
                self.order_step(target, &OperationName::MigrateFrom, order);
            }
        }
    }

    /// Finishes a migration that arrived outside of any plan, with the stop on its source. Otherwise a plan would move the VM by
    /// a restart.
    pub(crate) fn end_unplanned_migration(&mut self, result: &OperationResult) {
        let order = &result.order;
        let has_arrived = order.task == OperationName::MigrateFrom && (result.rc, result.op_status) == (0, 0);
        if has_arrived
            && is_kept_by(order.provider.as_deref(), &order.agent)
            && self.is_coordinator()
            && let Some(source) =
                order.meta.get("migrate_source").and_then(|name| self.replica.host_by_name(name))
            && self.is_ready_for(source, &order.resource)
        {
            self.order_step(source, &OperationName::Stop, Execute { meta: BTreeMap::new(), ..order.clone() });
        }
    }

    /// Orders an action outside of any plan, with the parameters of a migration.
    fn order_step(&mut self, host: HostId, task: &OperationName, migration: Execute) {
        let mut order = Execute { host, task: task.clone(), ..migration };
        order.meta.retain(|name, _| name.starts_with("migrate_"));
        // No plan paces these orders, so a refused one would be sent again at once.
        if self.check_before_sending(&order).is_none() {
            self.order_outside_plan(order, task, 0);
        }
    }

    /// Orders an action that belongs to no plan, with the host and the parameters of `like`.
    pub(crate) fn order_outside_plan(&mut self, like: Execute, task: &OperationName, expected_rc: i32) {
        let mut order = Execute {
            task: task.clone(),
            timeout_ms: u64::from(RecoveryStep::TIMEOUT_SECONDS) * 1000,
            operation_key: format!("{}_{task}_0", like.resource),
            transition_key: self.key_outside_plan(expected_rc),
            ordered_at: self.now.epoch_seconds(),
            ..like
        };
        order.meta.insert("timeout".to_owned(), order.timeout_ms.to_string());
        self.multicast(&Message::Execute(Box::new(order)));
    }

    /// Returns a new transition key for an order that belongs to no plan.
    pub(super) fn key_outside_plan(&mut self, expected_rc: i32) -> String {
        let number = FIRST_STEP_NUMBER + self.planner.next_step_number();
        format!("{number}:{}:{expected_rc}:{}", self.planner.transition(), self.settings.transition_uuid)
    }

    /// Whether a paused copy may be resumed. Without quorum, the VM may be running in another partition.
    pub(crate) fn may_hand_over(&self) -> bool {
        self.quorate() || self.replica.properties().ignores_quorum()
    }

    /// Returns the time until a failed migration may be retried, in milliseconds.
    fn retry_in_ms(&self, broken: &BrokenMigration) -> u64 {
        let age_ms = self.migration_failure_age_ms(broken);
        // A drain tries once before it shuts the VM down.
        if self.drain_age_ms(broken.failure.order.host).is_some_and(|drain_ms| drain_ms <= age_ms) {
            return 0;
        }
        retry_pause_ms(broken).saturating_sub(age_ms)
    }

    /// Returns a correction for each failed migration that waits for its retry.
    pub(super) fn paused_migrations(&self) -> impl Iterator<Item = Correction> {
        let paused = self.replica.broken_migrations().filter(|(_, broken)| self.retry_in_ms(broken) > 0);
        paused.map(|(_, broken)| {
            let (vm, target) = (&broken.failure.order.resource, target_name(broken));
            let text = format!("waits for the next try of its failed migration to {target}");
            Correction { host: Some(target.to_owned()), ..Correction::new(vm, CorrectionEffect::Wait, text) }
        })
    }

    /// Runs the scheduler. If the plan would repeat a migration that has just failed, changes the input and runs it again. The
    /// resource then stays, or is moved by a restart where that is allowed. Any other reason to stop it still applies.
    pub(crate) fn run_scheduler(&self, cib: &mut Cib, now: u64) -> Plan {
        let mut plan = schedule(cib, now);
        let mut waiting: Vec<_> = self.replica.broken_migrations().collect();
        let mut retry_seconds = None;
        loop {
            let (held, others): (Vec<_>, Vec<_>) = waiting.into_iter().partition(|(_, broken)| {
                planned_target(&plan, &broken.failure.order.resource).is_some_and(|target| {
                    broken.next.is_some() || target == target_name(broken) && self.retry_in_ms(broken) > 0
                })
            });
            if held.is_empty() {
                plan.recheck_after = plan.recheck_after.into_iter().chain(retry_seconds).min();
                return plan;
            }
            for (source, broken) in held {
                let order = &broken.failure.order;
                let record = self.replica.hosts.get(&source);
                let leaves = record.is_some_and(|record| record.status.attributes.contains_key("shutdown"));
                let is_allowed = order.meta.get("on_fail").is_some_and(|on_fail| on_fail == "restart");
                let is_stuck = broken.next.is_none() || broken.trouble.is_some();
                let restarts = (leaves || is_allowed) && is_stuck;
                if restarts { CorrectionEffect::NoMigration } else { CorrectionEffect::Unmanaged }
                    .apply(cib, &order.resource);
                let seconds = broken.next.is_none().then(|| self.retry_in_ms(broken).div_ceil(1000));
                retry_seconds = seconds.into_iter().chain(retry_seconds).min();
            }
            plan = schedule(cib, now);
            waiting = others;
        }
    }

    /// The broken migrations as failed operations, each with what happens next.
    pub(crate) fn failed_migrations(&self) -> impl Iterator<Item = FailedOperation> {
        self.replica.broken_migrations().map(|(source, broken)| {
            let (failure, host, target) = (&broken.failure, self.replica.uname(source), target_name(broken));
            let next = match (broken.next, &broken.trouble) {
                (None, _) => format!(
                    "The VM stays on {host}. A move to {target} that is still wanted is tried again after {} min",
                    retry_pause_ms(broken) / 60_000
                ),
                (Some(step), Some(trouble)) => {
                    format!("The VM may be paused: {} fails and is repeated ({trouble})", step.action())
                }
                (Some(_), None) => format!("The VM may be paused until {host} and {target} have answered or are fenced"),
            };
            let reason = failure.exit_reason.trim_end_matches('.');
            FailedOperation {
                resource: failure.order.resource.clone(),
                host,
                task: failure.order.task.clone(),
                interval_ms: 0,
                rc: failure.rc,
                op_status: failure.op_status,
                reason: if reason.is_empty() { next } else { format!("{reason}. {next}") },
                output: failure.output.clone(),
                at: failure.ended_wall_ms / 1000,
                took_ms: failure.ended_wall_ms.saturating_sub(failure.started_wall_ms),
            }
        })
    }
}
