//! This host's side of operations: its executor, its unsent results, its checkpoint and its watchdog.
//!
//! The daemon can crash while agents keep running. So an operation is written to the checkpoint before the executor gets it, and
//! a result is acknowledged only after it is recorded. Otherwise the next daemon could report a running resource as stopped, and
//! it would start a second time elsewhere.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use hafen_api::LEFT_RUNNING;
use hafen_ownership::Admitted;
use hafen_protocol::CopyOnChange;
use hafen_protocol::message::{Execute, FenceResult, HostStatus, Message, OperationResult};
use hafen_task::Task;
use serde::{Deserialize, Serialize};

use super::Node;
use super::recall::HostsOff;
use crate::api::{Identity, Output};
use crate::events;
use crate::history;
use crate::membership::Phase;
use crate::properties::watchdog_limit_ms;
use crate::replica::{HostRecord, HostState, Replica, site_of};

/// The executor's name for the resource, the task, and the interval in milliseconds.
type RecurringKey = (String, Task, u64);

/// The state that the daemon's next run in the same boot needs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checkpoint {
    /// The boot in which the checkpoint is valid.
    pub boot_id: String,
    /// This host's status, with its claims and operation history.
    pub status: HostStatus,
    /// The recurring operations that were set up.
    pub recurring: Vec<CopyOnChange<Execute>>,
    /// Whether the cluster had planned since its start.
    #[serde(default)]
    pub seasoned: bool,
    /// Whether this host may fence: since it booted, it has been in a quorate ring with another host, or an operator has
    /// confirmed that a host is off.
    #[serde(default)]
    pub seen_quorum: bool,
    /// Whether this host is being fenced by its own watchdog.
    #[serde(default)]
    pub doomed: bool,
    /// The other hosts that were off.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hosts_off: Option<HostsOff>,
}

impl Checkpoint {
    /// Serialises the checkpoint for storage.
    pub fn to_bytes(&self) -> Vec<u8> {
        // Serialization into memory fails only for maps without string keys; there are none.
        serde_json::to_vec(self).unwrap_or_default()
    }
}

/// The state of this member's own host.
#[derive(Debug, Default)]
pub(super) struct Local {
    /// Whether the executor is connected.
    connected: bool,
    /// Whether the executor has reported its operations since this daemon started.
    known: bool,
    /// Whether this member has sent its hello in this view.
    greeted: bool,
    /// Orders that wait for the executor.
    runs: VecDeque<Admitted<Execute>>,
    recurring: BTreeMap<RecurringKey, CopyOnChange<Execute>>,
    /// Results that the bus has not delivered yet, by sequence number.
    results: BTreeMap<u64, OperationResult>,
    results_said: BTreeSet<u64>,
    fence_results: BTreeMap<String, FenceResult>,
    fence_results_said: BTreeSet<String>,
    was_seasoned: bool,
    seen_quorum: bool,
    /// The last watchdog report to the executor.
    watchdog: Option<Output>,
    /// Whether this host is being fenced by its own watchdog, which is then never fed again.
    doomed: bool,
    /// Whether other hosts report that this one was removed while it was off.
    removed: bool,
    /// The previous daemon's record, until this one's first view.
    pub(super) hosts_off: Option<HostsOff>,
    leaving: bool,
    leaving_said: bool,
    changed: bool,
}

impl Local {
    /// Restores the checkpoint of an earlier run of the daemon, if it is from this boot.
    pub(super) fn recall(remembered: Option<&[u8]>, identity: &Identity, replica: &mut Replica) -> Local {
        let mut local = Local::default();
        let recalled = remembered.and_then(|bytes| serde_json::from_slice::<Checkpoint>(bytes).ok());
        if let Some(recalled) = recalled.filter(|recalled| recalled.boot_id == identity.boot_id) {
            // The stored host list may lack this host: it has just joined, or the store was lost. It still runs its resources.
            let unlisted = || HostRecord::new(&identity.uname, HostState::Unseen);
            let record = replica.hosts.entry(identity.host).or_insert_with(unlisted);
            record.status = recalled.status;
            crate::claims::derive_missing(&mut record.status);
            // The shutdown request was for the earlier run, not for this one.
            record.status.attributes.remove("shutdown");
            record.status.attributes.remove(LEFT_RUNNING);
            local.was_seasoned = recalled.seasoned;
            local.seen_quorum = recalled.seen_quorum;
            local.doomed = recalled.doomed;
            local.hosts_off = recalled.hosts_off;
            local.recurring =
                recalled.recurring.into_iter().map(|order| (recurring_key(&order), order)).collect();
        }
        local
    }

    /// Whether the executor has reported its operations.
    pub(super) fn knows_its_host(&self) -> bool {
        self.known
    }

    /// Whether an earlier run of the daemon in this boot was in a cluster that had planned.
    pub(super) fn was_seasoned(&self) -> bool {
        self.was_seasoned
    }

    /// Notes that this host was in a cluster that had planned. The flag is never cleared.
    pub(super) fn remember_season(&mut self, seasoned: bool) {
        self.was_seasoned |= seasoned;
    }

    pub(super) fn set_removed(&mut self, removed: bool) {
        self.removed = removed;
    }

    /// Whether this host was removed while it was off.
    pub(super) fn is_removed(&self) -> bool {
        self.removed
    }

    /// Allows this host to fence, after a quorate ring with another host or an operator's confirmation.
    pub(super) fn seen_quorum_with_others(&mut self) {
        self.changed |= !self.seen_quorum;
        self.seen_quorum = true;
    }

    /// Whether this host may fence others. One that has just booted may have been fenced itself. It must not fence back until it
    /// has seen its cluster, or an operator has confirmed that a host is off.
    pub(super) fn may_fence(&self) -> bool {
        self.seen_quorum
    }

    /// Notes that this host is being fenced by its own watchdog.
    pub(super) fn expect_reset(&mut self) {
        self.doomed = true;
        self.changed = true;
    }

    /// Whether to send the hello now. Returns true once in each view, after the executor has reported.
    pub(super) fn take_greeting(&mut self) -> bool {
        let now = self.known && !self.greeted;
        self.greeted |= now;
        now
    }

    /// Marks undelivered messages to be sent again, since they may be lost with the old view.
    pub(super) fn view_changed(&mut self) {
        self.greeted = false;
        self.results_said.clear();
        self.fence_results_said.clear();
        self.leaving_said = false;
    }

    /// Marks the checkpoint as changed, so that the next step writes it.
    pub(super) fn mark_dirty(&mut self) {
        self.changed = true;
    }

    /// Drops one of this host's results after the bus has delivered it back in the total order.
    pub(super) fn result_delivered(&mut self, sequence: u64) {
        self.results.remove(&sequence);
        self.results_said.remove(&sequence);
    }

    /// Drops one of this host's fencing results after the bus has delivered it.
    pub(super) fn fence_result_delivered(&mut self, id: &str) {
        self.fence_results.remove(id);
        self.fence_results_said.remove(id);
    }
}

impl Node {
    /// Reconciles the operations of an executor that has connected with those on record.
    pub(super) fn executor_connected(
        &mut self,
        accepted: &[Execute],
        results: Vec<OperationResult>,
        recovered: bool,
    ) {
        let first = !self.local.known;
        self.local.connected = true;
        self.local.known = true;
        self.log(events::executor_connected(accepted.len(), recovered));
        for result in results {
            self.operation_ended(result);
        }
        self.reconcile_pending(accepted, first);
        self.reconcile_recurring(accepted);
        while let Some(order) = self.local.runs.pop_front() {
            self.run_here(order);
        }
        self.greet_if_ready();
    }

    /// Handles recorded orders that the executor never got. A new daemon (`first`) withdraws them, since they never began. The
    /// daemon that issued them passes them on again.
    fn reconcile_pending(&mut self, accepted: &[Execute], first: bool) {
        let mine = self.me().host;
        let Some(record) = self.replica.hosts.get(&mine) else { return };
        let known: BTreeSet<&str> = accepted
            .iter()
            .map(|order| order.transition_key.as_str())
            .chain(self.local.results.values().map(|result| result.order.transition_key.as_str()))
            .chain(self.local.runs.iter().map(|order| order.transition_key.as_str()))
            .collect();
        let lost: Vec<Execute> = record
            .status
            .orders()
            .filter(|order| order.interval_ms == 0 && !known.contains(order.transition_key.as_str()))
            .filter(|order| !self.admission.holds(order))
            .cloned()
            .collect();
        if first && let Some(status) = self.replica.own_status(mine) {
            for order in accepted.iter().filter(|order| order.interval_ms == 0) {
                let history = status.of_order(order).and_then(|status| status.resources.get(&order.resource));
                if !history.is_some_and(|history| history.pending.contains_key(&order.operation_key)) {
                    history::assume(status, order);
                }
            }
            lost.iter().for_each(|order| history::withdraw(status, order));
        }
        for order in lost {
            if first {
                self.log(events::never_began(&order, &self.identity.uname));
            } else if let Some(site) = self.replica.place(site_of(&order))
                && let Some(order) = site.status.claims.readmit(order)
            {
                self.run_here(order);
            }
        }
        self.local.changed = true;
    }

    /// Restarts the recurring operations that the executor has lost, and cancels those that are not on record.
    fn reconcile_recurring(&mut self, accepted: &[Execute]) {
        let held: BTreeSet<RecurringKey> =
            accepted.iter().filter(|order| order.interval_ms > 0).map(recurring_key).collect();
        let missing: Vec<Execute> = self
            .local
            .recurring
            .iter()
            .filter(|(key, _)| !held.contains(*key))
            .map(|(_, order)| Execute::clone(order))
            .collect();
        for order in missing.into_iter().filter_map(Admitted::without_claim) {
            self.outputs.push_back(Output::Run(Box::new(order)));
        }
        for (resource, task, interval_ms) in held {
            if !self.local.recurring.contains_key(&(resource.clone(), task.clone(), interval_ms)) {
                self.outputs.push_back(Output::Cancel { resource, task, interval_ms });
            }
        }
    }

    /// Handles a broken connection to the executor. Its operations keep running.
    pub(super) fn executor_lost(&mut self) {
        self.local.connected = false;
        self.log(events::executor_lost());
    }

    /// Runs an order on this host. The checkpoint is written before the executor gets it.
    pub(super) fn run_here(&mut self, order: Admitted<Execute>) {
        if !self.local.connected {
            self.local.runs.push_back(order);
            return;
        }
        if matches!(order.task, Task::Stop | Task::Demote | Task::Promote | Task::MigrateTo) {
            self.cancel_recurring(&order.executor_name());
        }
        if order.interval_ms > 0 {
            self.local.recurring.insert(recurring_key(&order), Execute::clone(&order).into());
        }
        self.remember();
        self.outputs.push_back(Output::Run(Box::new(order)));
    }

    /// Cancels the recurring operations that a `Forget` removed from the history: one, or all of the resource.
    pub(super) fn forget_here(&mut self, resource: &str, operation: Option<&(Task, u64)>) {
        match operation {
            Some((task, interval_ms)) => {
                let key = (resource.to_string(), task.clone(), *interval_ms);
                self.local.recurring.remove(&key);
                let (resource, task, interval_ms) = key;
                self.outputs.push_back(Output::Cancel { resource, task, interval_ms });
            }
            None => self.cancel_recurring(resource),
        }
        self.local.changed = true;
    }

    fn cancel_recurring(&mut self, resource: &str) {
        let keys: Vec<RecurringKey> =
            self.local.recurring.keys().filter(|key| key.0 == resource).cloned().collect();
        for key in keys {
            self.local.recurring.remove(&key);
            let (resource, task, interval_ms) = key;
            self.outputs.push_back(Output::Cancel { resource, task, interval_ms });
        }
    }

    /// Cancels the recurring operations of ended sessions with remote nodes.
    fn cancel_ended_sessions(&mut self) {
        let Some(record) = self.replica.hosts.get(&self.me().host) else { return };
        let is_over = |order: &Execute| {
            let remote = record.status.remotes.get(order.place.as_ref().unwrap_or(&order.resource));
            order.session().is_some_and(|session| remote.is_none_or(|remote| remote.link.session != session))
        };
        self.local.recurring.retain(|key, order| {
            let ends = is_over(order);
            self.outputs.extend(
                ends.then(|| key.clone()).map(|(resource, task, interval_ms)| Output::Cancel {
                    resource,
                    task,
                    interval_ms,
                }),
            );
            !ends
        });
    }

    /// Queues the result of a local operation for the bus.
    pub(super) fn operation_ended(&mut self, mut result: OperationResult) {
        if result.order.is_of_connection() && result.order.task == Task::Stop {
            // Nothing of a connection is left on its host, even if the agent was killed.
            (result.rc, result.op_status) = (0, 0);
        }
        let through =
            self.replica.hosts.get(&self.me().host).map_or(0, |record| record.status.results_through);
        if result.sequence <= through {
            self.outputs.push_back(Output::AcknowledgeResults { through });
            return;
        }
        self.local.results.insert(result.sequence, result);
    }

    /// Queues the result of a fencing that this member ran.
    pub(super) fn fence_ended_here(&mut self, result: FenceResult) {
        self.local.fence_results.insert(result.id.clone(), result);
    }

    /// Queues a failed result, with the reason, for a fencing that never began.
    pub(super) fn fencing_not_begun(&mut self, id: String, why: String) {
        let (outcome, wall_ms) = (Err(why), self.now.wall_ms);
        self.fence_ended_here(FenceResult {
            id,
            outcome,
            device: None,
            tried: Vec::new(),
            took_ms: 0,
            wall_ms,
        });
    }

    /// Handles the coordinator's permission to leave, which it gives once the host is drained.
    pub(super) fn shutdown_ordered(&mut self, host: hafen_protocol::HostId) {
        if host == self.me().host {
            self.local.leaving = true;
        }
    }

    /// Whether the ownership ledger has no claim for this host.
    pub(super) fn runs_nothing(&self) -> bool {
        !self
            .replica
            .hosts
            .get(&self.me().host)
            .is_some_and(|record| record.status.claims.may_run_something())
    }

    /// Whether the executor has reported its operations, and the ownership ledger has no claim for this host.
    #[must_use]
    pub fn runs_nothing_for_certain(&self) -> bool {
        self.local.knows_its_host() && self.runs_nothing()
    }

    /// Reports whether the watchdog may be fed: with quorum, if nothing runs here, or if `no-quorum-policy` allows going on. It
    /// is never fed again once this host is being fenced by it. If the others rely on watchdogs, the policy does not count,
    /// because they treat a lost host's resources as stopped after `stonith-watchdog-timeout`.
    ///
    /// A restarted daemon that may run something reports nothing before its first view. The executor then feeds for the rest of
    /// `daemon-restart-timeout`, as if no daemon had come. "Do not feed" would cut that time short and reset a healthy host.
    /// "Feed" would extend it past the others' wait.
    fn step_watchdog(&mut self) {
        let properties = self.replica.properties();
        let timeout_ms = properties.watchdog_device_timeout_ms;
        let is_joining = self.local.watchdog.is_none() && self.membership.view.is_none();
        if is_joining && timeout_ms > 0 && !self.local.doomed && !self.runs_nothing_for_certain() {
            return;
        }
        let policy = properties.no_quorum_policy.as_deref();
        let permits = timeout_ms == 0 && matches!(policy, Some("ignore" | "freeze"));
        let feed = !self.local.doomed && (self.quorate() || permits || self.runs_nothing());
        let limit_ms = watchdog_limit_ms(properties, self.daemon_restart_timeout_ms());
        let told = Output::Watchdog { feed, timeout_ms, limit_ms };
        if self.local.watchdog.as_ref() != Some(&told) {
            self.local.watchdog = Some(told.clone());
            self.outputs.push_back(told);
        }
    }

    /// Updates the watchdog report, sends pending messages, and writes the checkpoint if it has changed.
    pub(super) fn step_local(&mut self) {
        self.step_watchdog();
        if self.membership.phase == Phase::Synchronised {
            self.say_results();
            if self.local.leaving && !self.local.leaving_said {
                self.local.leaving_said = self.multicast(&Message::Leaving);
            }
        }
        if self.local.changed {
            self.remember();
        }
    }

    fn say_results(&mut self) {
        let unsaid: Vec<OperationResult> = self
            .local
            .results
            .iter()
            .filter(|(sequence, _)| !self.local.results_said.contains(*sequence))
            .map(|(_, result)| result.clone())
            .collect();
        for result in unsaid {
            let sequence = result.sequence;
            if !self.multicast(&Message::Result(Box::new(result))) {
                return;
            }
            self.local.results_said.insert(sequence);
        }
        let unsaid: Vec<FenceResult> = self
            .local
            .fence_results
            .iter()
            .filter(|(id, _)| !self.local.fence_results_said.contains(*id))
            .map(|(_, result)| result.clone())
            .collect();
        for result in unsaid {
            let id = result.id.clone();
            if !self.multicast(&Message::FenceResult(Box::new(result))) {
                return;
            }
            self.local.fence_results_said.insert(id);
        }
    }

    /// Emits the checkpoint for the daemon's next run.
    pub(super) fn remember(&mut self) {
        self.local.changed = false;
        self.cancel_ended_sessions();
        let Some(record) = self.replica.hosts.get(&self.me().host) else { return };
        let remembered = Checkpoint {
            boot_id: self.identity.boot_id.clone(),
            status: record.status.clone(),
            recurring: self.local.recurring.values().cloned().collect(),
            seasoned: self.replica.seasoned || self.local.was_seasoned,
            seen_quorum: self.local.seen_quorum,
            doomed: self.local.doomed,
            hosts_off: self.local.hosts_off.clone().or_else(|| self.hosts_off()),
        };
        self.outputs.push_back(Output::Remember(Box::new(remembered)));
    }
}

fn recurring_key(order: &Execute) -> RecurringKey {
    (order.executor_name(), order.task.clone(), order.interval_ms)
}
