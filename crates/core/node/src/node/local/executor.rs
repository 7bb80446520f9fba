//! This host's side of operations: its executor, its unsent results, its checkpoint and its watchdog.
//!
//! The daemon can crash while agents keep running. So an operation is written to the checkpoint before the executor gets it, and
//! a result is acknowledged only after it is recorded. Otherwise the next daemon could report a running resource as stopped, and
//! it would start a second time elsewhere.

use std::collections::BTreeSet;

use hafen_operation_name::OperationName;
use hafen_ownership::Admitted;
use hafen_protocol::message::{Execute, FenceResult, Message, OperationResult};

use crate::api::Output;
use crate::events;
use crate::history;
use crate::membership::Phase;
use crate::node::Node;
use crate::properties::{watchdog_limit_ms, watchdog_restart_ms};
use crate::replica::site_of;

impl Node {
    /// Reconciles the operations of an executor that has connected with those on record.
    pub(crate) fn executor_connected(
        &mut self,
        accepted: &[Execute],
        results: Vec<OperationResult>,
        recovered: bool,
    ) {
        let first = self.local.executor_connected();
        self.log(events::executor_connected(accepted.len(), recovered));
        for result in results {
            self.operation_ended(result);
        }
        self.reconcile_pending(accepted, first);
        self.local.reconcile_recurring(accepted, &mut self.outputs);
        for order in self.local.take_waiting() {
            self.run_here(order);
        }
        self.send_hello_if_ready();
    }

    /// Handles recorded orders that the executor never got. A new daemon (`first`) withdraws them, since they never began. The
    /// daemon that issued them passes them on again.
    fn reconcile_pending(&mut self, accepted: &[Execute], first: bool) {
        let mine = self.me().host;
        let Some(record) = self.replica.hosts.get(&mine) else { return };
        let known: BTreeSet<&str> = accepted
            .iter()
            .map(|order| order.transition_key.as_str())
            .chain(self.local.waiting_keys())
            .collect();
        let lost: Vec<Execute> = record
            .status
            .orders()
            .filter(|order| order.interval_ms == 0 && !known.contains(order.transition_key.as_str()))
            .filter(|order| !self.local.admission.holds(order))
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
            } else if let Some(site) = self.replica.node_entry(site_of(&order))
                && let Some(order) = site.status.claims.readmit(order)
            {
                self.run_here(order);
            }
        }
        self.local.mark_dirty();
    }

    /// Handles a broken connection to the executor. Its operations keep running.
    pub(crate) fn executor_lost(&mut self) {
        self.local.executor_lost();
        self.log(events::executor_lost());
    }

    /// Runs an order on this host. The checkpoint is written before the executor gets it.
    pub(super) fn run_here(&mut self, order: Admitted<Execute>) {
        let Some(order) = self.local.prepare(order, &mut self.outputs) else { return };
        self.remember();
        self.outputs.push_back(Output::Run(Box::new(order)));
    }

    /// Queues the result of a local operation for the bus.
    pub(crate) fn operation_ended(&mut self, mut result: OperationResult) {
        if result.order.is_of_connection() && result.order.task == OperationName::Stop {
            // Nothing of a connection is left on its host, even if the agent was killed.
            (result.rc, result.op_status) = (0, 0);
        }
        let through =
            self.replica.hosts.get(&self.me().host).map_or(0, |record| record.status.results_through);
        if result.sequence <= through {
            self.outputs.push_back(Output::AcknowledgeResults { through });
            return;
        }
        self.local.operation_ended(result);
    }

    /// Queues a failed result, with the reason, for a fencing that never began.
    pub(crate) fn fencing_not_begun(&mut self, id: String, why: String) {
        let (outcome, wall_ms) = (Err(why), self.now.wall_ms);
        self.local.fencing_ended(FenceResult {
            id,
            outcome,
            device: None,
            tried: Vec::new(),
            took_ms: 0,
            wall_ms,
        });
    }

    /// Handles the coordinator's permission to leave, which it gives once the host is drained.
    pub(crate) fn shutdown_ordered(&mut self, host: hafen_protocol::HostId) {
        if host == self.me().host {
            self.local.permit_leaving();
        }
    }

    /// Whether the ownership ledger has no claim for this host.
    pub(crate) fn runs_nothing(&self) -> bool {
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

    /// Whether this host could write to a VM's disks although it has no claim. Its watchdog and its lease must not spare it then.
    pub(crate) fn may_write_unclaimed(&self) -> bool {
        self.holds_queued_writes() || self.replica.may_get_running_vm(self.me().host)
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
        let is_joining = !self.local.has_reported_watchdog() && self.membership.view.is_none();
        let may_write = self.may_write_unclaimed();
        let is_empty = self.runs_nothing_for_certain() && !may_write;
        if is_joining && timeout_ms > 0 && !self.local.is_self_fencing() && !is_empty {
            return;
        }
        let policy = properties.no_quorum_policy.as_deref();
        let permits = timeout_ms == 0 && matches!(policy, Some("ignore" | "freeze"));
        let may_feed = self.quorate() || permits || self.runs_nothing() && !may_write;
        let limit_ms = watchdog_limit_ms(properties, self.daemon_restart_timeout_ms());
        let restart_ms = watchdog_restart_ms(properties, self.settings.daemon_restart_timeout_ms);
        let drained_ms = self.drained_feeding_ms();
        self.outputs
            .extend(self.local.report_watchdog(may_feed, timeout_ms, limit_ms, restart_ms, drained_ms));
    }

    /// Returns how long the watchdog is fed after this daemon's end, if that is longer because the host is drained.
    ///
    /// The host may go online, and its daemon end just before the executor learns of that. Nothing starts here then, since a
    /// start follows the report on the same connection. But a migration needs no executor, so it must leave its VM paused.
    #[must_use]
    pub fn drained_feeding_ms(&self) -> Option<u64> {
        let properties = self.replica.properties();
        if properties.watchdog_device_timeout_ms == 0
            || properties.arrivals_run_at_once
            || !self.local.knows_its_host()
            || self.holds_queued_writes()
        {
            return None;
        }
        self.drained_restart_ms(self.replica.hosts.get(&self.me().host)?)
    }

    /// Updates the watchdog report, sends pending messages, and writes the checkpoint if it has changed.
    pub(crate) fn step_local(&mut self) {
        self.step_watchdog();
        if self.membership.phase == Phase::Synchronised {
            for message in self.local.unsent_results() {
                if !self.multicast(&message) {
                    break;
                }
                self.local.sent(message);
            }
            if self.local.must_announce_leaving()
                && !self.must_renew_leases()
                && self.multicast(&Message::Leaving)
            {
                self.local.sent(Message::Leaving);
            }
        }
        if self.local.is_dirty() {
            self.remember();
        }
    }

    /// Emits the checkpoint for the daemon's next run.
    pub(crate) fn remember(&mut self) {
        let hosts_off = self.hosts_off();
        self.local.remember(&self.identity, &self.replica, hosts_off, &mut self.outputs);
    }
}
