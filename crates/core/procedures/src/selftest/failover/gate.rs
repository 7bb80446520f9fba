//! The conditions for failing a host. They are checked when an attempt is chosen, and again in the step that makes it.

use super::steps::Context;
use super::{Act, Level, Observer};
use crate::maintenance::{self, Goal, Presence, listed};
use crate::selftest::report::Cause;

pub(super) enum Gate {
    Open,
    Wait(String),
    Closed(Cause, String),
}

impl<O: Observer> Context<'_, O> {
    /// Whether an act could make a device switch that is not known to be the host's own, or needs other devices disabled.
    pub(super) fn needs_idle_cluster(&self, act: Act) -> bool {
        let state = &*self.state;
        let is_proven = state.devices.is_subset(&state.proven);
        match (act, state.setup.levels.first()) {
            (Act::PowerOff, _) => false,
            (Act::Reset, _) => true,
            (Act::Fence, Some(Level::Devices(ids))) => !is_proven || ids.len() < state.devices.len(),
            _ => !is_proven,
        }
    }

    pub(super) fn in_the_way(others: &[String]) -> String {
        format!("the test could hit {}", listed(others))
    }

    pub(super) fn gate(&mut self, act: Act, is_isolated: bool) -> Result<Gate, O::Error> {
        let host = self.job.host.as_str();
        let closed = |why: String| Ok(Gate::Closed(Cause::NotSafe, why));
        let absent =
            self.cluster.hosts.iter().find(|(_, one)| !matches!(one, Presence::Online | Presence::Standby));
        if let Some((name, _)) = absent {
            return Ok(Gate::Wait(format!("{name} is not online")));
        }
        let mut others = Vec::new();
        for name in self.cluster.hosts.keys() {
            match self.observer.host(name, 0) {
                Err(_) => return Ok(Gate::Wait(format!("{name} does not answer"))),
                Ok(facts) if facts.is_syncing || act == Act::Reset && !facts.sole_copies.is_empty() => {
                    return Ok(Gate::Wait(format!("the replicas of {name} are not in sync")));
                }
                Ok(facts) => others.extend(facts.other_vms),
            }
        }
        let reboot = maintenance::Job::of_host(Goal::Reboot, host, act == Act::Reset);
        let refusal = maintenance::schedule(&reboot, &mut *self.observer)?.refusal(|one| one.cause.clone());
        // These facts come last, because the others take seconds.
        let (cluster, activity) = (self.observer.cluster()?, self.observer.activity(self.job)?);
        others.extend(activity.others);
        if !others.is_empty() && (is_isolated || self.needs_idle_cluster(act)) {
            return Ok(Gate::Closed(Cause::OtherVms, Self::in_the_way(&others)));
        } else if activity.is_in_maintenance != is_isolated {
            return closed("maintenance mode is on, or was ended during the test".to_owned());
        } else if !activity.devices.is_subset(&self.state.devices) {
            return closed(format!("{host} has got a new fence device during the test"));
        }
        let waits =
            cluster.waiting_for.as_ref().map(|what| format!("the cluster is still waiting for {what}"));
        if let Some(why) = refusal.or(activity.hindrance).or(waits) {
            return Ok(Gate::Wait(why));
        }
        let is_empty = cluster.presence(host) == Presence::Standby && cluster.on(host).next().is_none();
        let has_vm = self.job.vm.as_ref().is_some_and(|vm| cluster.host_of(vm) == Some(host));
        match act {
            Act::Reset if !has_vm => closed(format!("the test VM has left {host}")),
            Act::Reset => Ok(Gate::Open),
            _ if !is_empty => closed(format!("{host} is no longer drained")),
            _ => Ok(Gate::Open),
        }
    }
}
