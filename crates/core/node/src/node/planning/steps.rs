//! Executes a plan.
//!
//! Each action is broadcast in the total order, and so is its result, so all members know what is in flight. The state may have
//! changed since the plan was made, so each action is checked again before it is sent. Otherwise a host could be fenced twice, or
//! a resource started without quorum.

use std::collections::{BTreeMap, BTreeSet};

use hafen_operation_name::OperationName;
use hafen_protocol::HostId;
use hafen_protocol::message::Message;
use hafen_scheduler::{Action, ActionKind, FenceAction};

use crate::driver::{ActionOutcome, Command, Driver};
use crate::node::Node;
use crate::replica::{HostState, RemoteState};
use crate::{events, history};

impl Node {
    /// Sends the actions of the current plan that are ready, and ends the plan when it is finished.
    pub(super) fn step_driver(&mut self) {
        let Some(mut driver) = self.planner.take_driver() else { return };
        if !self.drive(&mut driver) {
            return self.planner.resume(driver);
        }
        let event = self.end_plan(&driver);
        self.planner.plan_ended(&driver, event, self.now.monotonic_ms);
        #[cfg(feature = "mutants")]
        if makes!(self, ForgetToPlanAgain) {
            self.planner.forget_to_plan();
        }
    }

    /// Lets earlier plans finish their migrations and notifications.
    pub(super) fn step_earlier_drivers(&mut self) {
        let mut earlier = self.planner.take_earlier();
        earlier.retain_mut(|driver| !self.drive(driver));
        self.planner.resume_earlier(earlier);
    }

    /// Retires the current plan, so that the next can be made. It only finishes what it has begun.
    pub(super) fn retire_driver(&mut self) {
        let Some(mut driver) = self.planner.take_driver() else { return };
        driver.retire(self.planner.cause().map_or("", |cause| &cause.text));
        self.end_plan(&driver);
        self.planner.keep_retired(driver);
    }

    /// Sends all actions that are ready. Returns whether the plan is finished, or aborted with nothing left that is worth waiting
    /// for.
    fn drive(&mut self, driver: &mut Driver) -> bool {
        driver.set_loads(self.loads());
        for key in driver.handle_timeout(self.now) {
            self.log(events::overdue(&key));
        }
        while let Some(command) = driver.poll_action(self.now) {
            if let Command::Execute(order) = &command
                && self.replica.is_under_way(order)
            {
                driver
                    .given_up(&order.transition_key, format!("{} is being stopped already", order.resource));
            } else if !self.fire(driver, command) {
                break;
            }
        }
        driver.is_finished()
            || driver.aborted().is_some() && driver.awaits_only(|action| self.need_not_end(action))
    }

    /// Logs the end of the current plan. Returns the event's number.
    fn end_plan(&mut self, driver: &Driver) -> u64 {
        let event = self.transition(driver.transition()).ended(driver.aborted(), driver.first_failure());
        let causes = self.planner.cause().map(|cause| cause.events.clone()).unwrap_or_default();
        self.log_plan_ended(event, causes)
    }

    /// Whether the next plan need not wait for an action. That applies to operations on a remote node that does not answer.
    /// Without quorum it also applies to fencings, and to the stop of such a node's connection.
    pub(super) fn need_not_end(&self, action: &Action) -> bool {
        match (&action.kind, &action.node) {
            (ActionKind::Fence { .. }, _) => !self.quorate(),
            (ActionKind::Resource { .. }, Some(node)) if action.router.is_some() => {
                self.replica.connection_has_failed(&node.uname)
            }
            (ActionKind::Resource { resource, task, .. }, _)
                if *task == OperationName::Stop && !self.quorate() =>
            {
                self.replica.properties().remotes.contains_key(&resource.id)
                    && self.replica.connection_has_failed(&resource.id)
            }
            _ => false,
        }
    }

    /// Executes one command. Returns `false`, and aborts the plan, if the bus is congested.
    fn fire(&mut self, driver: &mut Driver, command: Command) -> bool {
        if self.is_left_alone(&command) {
            // Do not cancel or erase anything on a host that cannot answer. The next plan tries again.
            driver.completed(command.transition_key(), ActionOutcome::Done);
            return true;
        }
        if let Command::Fence { target, action, transition_key, .. } = &command
            && self.is_proven_down(*target)
            && *action != FenceAction::On
        {
            // Another host's record still refers to this host, such as one half of a migration. Nothing runs there, and another
            // fencing would only disturb its next boot.
            driver.completed(transition_key, ActionOutcome::Done);
            return true;
        }
        if let Some(text) = self.forbidden_without_quorum(&command).or_else(|| self.awaits_lease(&command)) {
            if let Command::Execute(order) = &command {
                driver.completed(&order.transition_key, ActionOutcome::Failed(text));
            }
            return true;
        }
        let is_sent = match command {
            Command::Execute(order)
                if let Some(why) = self
                    .would_strand(&order, driver.plan())
                    .or_else(|| self.doubted_host_forbids(&order)) =>
            {
                driver.given_up(&order.transition_key, why);
                true
            }
            Command::Execute(order)
                if order.task == OperationName::MigrateTo && self.drain_left_ms(order.host) == Some(0) =>
            {
                driver.completed(
                    &order.transition_key,
                    ActionOutcome::Failed("drain-timeout has passed".to_owned()),
                );
                true
            }
            Command::Execute(mut order) => {
                self.complete_for_vm(&mut order, driver.plan());
                self.add_waiver(&mut order, driver.plan());
                match self.complete_for_remote(&mut order, driver.plan()) {
                    Ok(())
                        if !self.all_have_ledger()
                            && let Some(why) = self.check_before_sending(&order) =>
                    {
                        driver.given_up(&order.transition_key, why);
                        true
                    }
                    Ok(()) => self.multicast(&Message::Execute(order)),
                    Err(why) => {
                        driver.completed(&order.transition_key, ActionOutcome::Failed(why));
                        // The plan takes the connection for started. Erase its history, or the next plan would do the same.
                        let host = order.host;
                        order.remote_node.is_none_or(|resource| {
                            self.multicast(&Message::Forget {
                                host,
                                resource,
                                operation: None,
                                transition_key: None,
                            })
                        })
                    }
                }
            }
            Command::Fence { target, action, transition_key, .. }
                if action != FenceAction::On && self.is_being_fenced(target) =>
            {
                self.fencer.join(target, transition_key);
                true
            }
            Command::Fence { target, action, transition_key, .. } => {
                // A host that cannot be fenced must not block unrelated actions.
                if let Err(why) = self.fence_by_plan(target, action, Some(transition_key.clone())) {
                    // The next attempt does not wait for the end of this plan.
                    if !driver.is_only(&transition_key) && self.planner.is_paused(self.now.monotonic_ms) {
                        self.planner.step_failed(why.as_str().into());
                    }
                    driver.given_up(&transition_key, why);
                }
                true
            }
            Command::ClearFailcount { host, resource, transition_key } => {
                self.clear_fail_count(host, &resource, Some(transition_key))
            }
            Command::Forget { host, resource, operation, transition_key } => {
                let transition_key = Some(transition_key);
                self.multicast(&Message::Forget { host, resource, operation, transition_key })
            }
            Command::Shutdown { host, transition_key } => {
                let (is_sent, outcome) = match self.cannot_leave(host) {
                    Some(text) => (true, ActionOutcome::Failed(text)),
                    None => (self.multicast(&Message::Shutdown { host }), ActionOutcome::Done),
                };
                driver.completed(&transition_key, outcome);
                is_sent
            }
        };
        if !is_sent {
            driver.abort("the bus has no room");
        }
        is_sent
    }

    pub(super) fn is_being_fenced(&self, host: HostId) -> bool {
        self.replica.fencings.values().any(|start| start.target == host && start.action != "on")
    }

    /// Whether a host is out of the cluster, and proven to run nothing.
    fn is_proven_down(&self, host: HostId) -> bool {
        self.replica.hosts.get(&host).is_some_and(|record| matches!(record.state(), HostState::Down { .. }))
            || self
                .replica
                .remote_name(host)
                .is_some_and(|name| matches!(self.replica.remote_state(name), RemoteState::Empty(..)))
    }

    /// Whether a command must be skipped: it would cancel or erase operations on a host that is joining or has no daemon, or
    /// change the status of a remote node that has none.
    fn is_left_alone(&self, command: &Command) -> bool {
        let state = |host: &HostId| self.replica.node_entry(*host).map(|entry| entry.state);
        match command {
            Command::Forget { host, .. } => {
                state(host).is_none_or(|state| matches!(state, HostState::DaemonLost | HostState::Joining))
            }
            Command::ClearFailcount { host, .. } => state(host).is_none(),
            _ => false,
        }
    }

    pub(crate) fn clear_fail_count(
        &mut self,
        host: HostId,
        resource: &str,
        transition_key: Option<String>,
    ) -> bool {
        let Some(record) = self.replica.node_entry(host) else { return true };
        let prefixes = [format!("fail-count-{resource}#"), format!("last-failure-{resource}#")];
        let its = |name: &&String| prefixes.iter().any(|prefix| name.starts_with(prefix.as_str()));
        let mut names: BTreeSet<String> = record.status.attributes.keys().filter(its).cloned().collect();
        // Also name the fail count of a failure that was not counted, such as a probe's, so that the failure is cleared with it.
        let failure =
            record.status.resources.get(resource).and_then(|history| history::last_failure(history));
        names.extend(
            failure.map(|failure| format!("fail-count-{resource}#{}_{}", failure.task, failure.interval_ms)),
        );
        let values: BTreeMap<String, Option<String>> = names.into_iter().map(|name| (name, None)).collect();
        self.multicast(&Message::Attributes { host, values, transition_key })
    }
}
