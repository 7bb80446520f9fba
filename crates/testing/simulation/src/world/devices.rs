//! Simulates the runs of fence agents, and their effect on the hosts' power.

use hafen_executor_core::engine::Input;
use hafen_executor_core::wire::{End, FenceOperation};
use hafen_executor_core::{OcfExitCode, OpStatus};
use hafen_protocol::HostId;

use super::{ScheduledEvent, World};
use crate::configuration::uname;
use crate::device::PowerScope;
use crate::invariants::Invariant;
use crate::mutant::Mutant;
use crate::options::OPERATOR_MS;
use crate::situations::Situation;

/// The exit status of `status` for a host that is off.
const RC_OFF: OcfExitCode = OcfExitCode(2);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Action {
    Off,
    On,
    Status,
    List,
    Monitor,
}

/// A request to a device.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Request {
    /// The host that runs the agent, its boot number, and the executor's run number.
    run: (HostId, u64, u64),
    reach: PowerScope,
    target: HostId,
    action: Action,
    /// The op-status if the agent fails. `None` if it succeeds.
    failure: Option<OpStatus>,
}

impl World {
    /// All hosts and remote nodes that a device has an outlet for.
    fn outlets(&self) -> impl Iterator<Item = HostId> {
        (1..=self.options.hosts_at_most()).map(HostId).chain(self.remotes.keys().copied())
    }

    /// Begins a run of a fence agent for an executor.
    pub(super) fn fence_agent_begins(&mut self, id: HostId, run: u64, operation: &FenceOperation) {
        let action = match operation.action.as_str() {
            "off" => Action::Off,
            "on" => Action::On,
            "status" => Action::Status,
            "list" => Action::List,
            "monitor" => Action::Monitor,
            other => return self.violate(Invariant::Sound, format!("a fence agent is asked to {other}")),
        };
        let Some(reach) = PowerScope::of(&operation.agent, &operation.parameters) else {
            return self
                .violate(Invariant::Sound, format!("{} is no device of this world", operation.device));
        };
        let named = operation.target.as_ref().or(operation.parameters.get("pcmk_host_list"));
        let target =
            named.and_then(|name| self.outlets().find(|one| uname(one.0) == *name)).unwrap_or(HostId(0));
        let target = if self.mutant == Some(Mutant::WrongOutlet) { self.beside(target) } else { target };
        let switches = matches!(action, Action::Off | Action::On);
        let mut course = self.devices.draw(reach, switches, operation.timeout_ms, &mut self.device_rng);
        if reach == PowerScope::Board && !self.hosts.get(&target).is_some_and(|host| host.supplied()) {
            // A BMC has no power when its host has none.
            (course.holds_after_ms, course.done) = (None, false);
            self.reach(Situation::BoardWithoutPower);
        }
        let timed_out = course.answer_after_ms >= operation.timeout_ms;
        let failure = (!course.done).then_some(if timed_out { OpStatus::Timeout } else { OpStatus::Done });
        let boot = self.hosts.get(&id).map_or(0, |host| host.boot);
        let request = Request { run: (id, boot, run), reach, target, action, failure };
        if let Some(ms) = course.holds_after_ms.filter(|_| switches) {
            self.after_ms(ms, ScheduledEvent::DeviceHolds(request.clone()));
        }
        self.after_ms(course.answer_after_ms, ScheduledEvent::DeviceAnswers(request));
    }

    /// Returns the power state that a device reads for a host or remote node. `None` if the device cannot read it.
    pub(super) fn has_power(&self, reach: PowerScope, target: HostId) -> Option<bool> {
        let Some(host) = self.hosts.get(&target) else {
            return Some(self.remotes.get(&target).is_some_and(super::remote::Remote::has_power));
        };
        match reach {
            PowerScope::Supplies => Some(host.supplied()),
            PowerScope::Supply(supply) => Some(!host.cut && !host.supplies_off.contains(&supply)),
            PowerScope::Board => host.supplied().then_some(host.powered),
        }
    }

    /// Ends a fence agent's run with the device's reply.
    pub(super) fn device_answers(&mut self, request: &Request) {
        let (id, boot, run) = request.run;
        if self.with_executor(id, boot).is_none() {
            return;
        }
        let rc = match (request.failure, request.action) {
            (Some(_), _) => OcfExitCode::ERROR,
            (None, Action::Status) => match self.has_power(request.reach, request.target) {
                Some(true) => OcfExitCode::OK,
                Some(false) => RC_OFF,
                None => OcfExitCode::ERROR,
            },
            (None, _) => OcfExitCode::OK,
        };
        let mut end = End::bare(rc, request.failure.unwrap_or(OpStatus::Done), None, self.executor_now(id));
        if request.action == Action::List {
            end.stdout = self.outlets().map(|one| uname(one.0) + "\n").collect();
        }
        self.executor_takes(id, Input::Ended(run, end));
    }

    /// Returns the next host by number, wrapping around to the first.
    fn beside(&self, host: HostId) -> HostId {
        let next = self.hosts.keys().find(|&&other| other > host).or_else(|| self.hosts.keys().next());
        next.copied().unwrap_or(host)
    }

    /// Applies a request to switch the power.
    pub(super) fn device_holds(&mut self, request: &Request) {
        let on = request.action == Action::On;
        let Some(host) = self.hosts.get_mut(&request.target) else {
            return self.switch_remote(request.target, on);
        };
        match (request.reach, on) {
            (PowerScope::Supplies, false) => host.supplies_off = host.supplies.clone(),
            (PowerScope::Supplies, true) => host.supplies_off.clear(),
            (PowerScope::Supply(supply), false) => {
                host.supplies_off.insert(supply);
            }
            (PowerScope::Supply(supply), true) => {
                host.supplies_off.remove(&supply);
            }
            (PowerScope::Board, false) => {
                self.fenced_off(request.target);
                return;
            }
            (PowerScope::Board, true) => {}
        }
        if on {
            self.power_on(request.target);
        } else if self.hosts.get(&request.target).is_some_and(|host| !host.supplied()) {
            self.fenced_off(request.target);
        }
    }

    fn fenced_off(&mut self, target: HostId) {
        if self.power_off(target, "fenced") {
            self.shot.push((target, self.now_ms()));
            // An operator eventually powers the host on again, even if the fencer never does.
            let ms = self.rng.within(OPERATOR_MS) + 60_000;
            self.after_ms(ms, ScheduledEvent::PowerOn(target));
        }
    }
}
