//! Switches a running VM to Hafen's own agent.
//!
//! The scheduler restarts a resource whose history names another agent. So the VM and its dependents go into maintenance, the
//! agent is changed, the history is cleared, and the new agent probes the VM. Maintenance ends only if that probe finds it.
//! Progress is recorded in the configuration, so a second run completes an interrupted one.

use std::collections::BTreeSet;
use std::thread;
use std::time::{Duration, Instant};

use hafen_api::StatusReport;
use hafen_cib::Cib;
use hafen_client::Waiting;
use hafen_vm_config::{Adoption, virtual_machine};

use crate::{CleanupScope, Cluster, Failure, Switch};

/// How long the cluster may take to settle after a step.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(180);
const LOOK_INTERVAL: Duration = Duration::from_millis(100);

fn refused(vm: &str, why: impl ToString) -> Failure {
    Failure::NotAdopted { resource: vm.to_owned(), why: why.to_string() }
}

/// Plans the adoption of a VM.
pub fn adoption(cib: &Cib, vm: &str) -> Result<Adoption, Failure> {
    Adoption::of(cib, vm).map_err(|error| refused(vm, error))
}

fn runs(status: &StatusReport, id: &str) -> bool {
    status.resources.iter().any(|one| one.id == id && !one.hosts.is_empty())
}

impl Cluster {
    /// Switches a VM to Hafen's agent while it runs. Parameters without an equivalent are removed. `on_xen` lists the VMs that
    /// use libvirt's Xen driver. The caller makes sure that all hosts have the agent.
    pub fn adopt(&mut self, vm: &str, on_xen: &[String]) -> Result<(), Failure> {
        let cib = self.cib(false)?;
        let plan = adoption(&cib, vm)?;
        if !plan.is_under_way(&cib) {
            if plan.is_rewritten {
                return Ok(());
            }
            self.hold_for(vm, &plan)?;
        }
        self.complete_adoption(vm, &plan, on_xen).map_err(|failure| {
            let why = match failure {
                Failure::NotAdopted { why, .. } => why,
                other => other.to_string(),
            };
            refused(vm, format!("{why}. It stays in maintenance, with what depends on it, until `hafen vm adopt {vm}` succeeds"))
        })
    }

    fn hold_for(&mut self, vm: &str, plan: &Adoption) -> Result<(), Failure> {
        let status = self.settled(vm)?;
        // The VMs will briefly appear stopped. Put everything that would react to that into maintenance too.
        let machines: Vec<&str> = plan.vms.iter().map(String::as_str).collect();
        let (_, preview) = self.forecast(|draft| draft.switch(&machines, Switch::Stop))?;
        let affected = preview.consequences.iter().filter_map(|one| one.subject.split(':').next());
        let held: BTreeSet<&str> = affected.chain(machines.iter().copied()).collect();
        self.change_unasked(|cib| {
            held.iter().for_each(|id| plan.hold(cib, id, machines.contains(id) && runs(&status, id)));
            Ok(())
        })
    }

    fn complete_adoption(&mut self, vm: &str, plan: &Adoption, on_xen: &[String]) -> Result<(), Failure> {
        self.settled(vm)?;
        self.change_without_harm(vm, |cib| {
            adoption(cib, vm)?.rewrite(cib, on_xen);
            Ok(())
        })?;
        self.settled(vm)?;
        for machine in &plan.vms {
            self.forget(Some(machine), &CleanupScope { alone: true, ..CleanupScope::default() })?;
        }
        let (status, cib) = (self.settled(vm)?, self.cib(false)?);
        for id in &plan.vms {
            let should_run = virtual_machine(&cib, id).is_some_and(|machine| machine.should_run);
            if should_run && Adoption::was_running(&cib, id) && !runs(&status, id) {
                let why = format!(
                    "{id} was running, and {} does not find it. Correct its parameters. If it has stopped meanwhile, run `hafen vm stop {id}`",
                    plan.agent.as_str()
                );
                return Err(refused(vm, why));
            }
        }
        self.change_without_harm(vm, |cib| {
            plan.release(cib);
            Ok(())
        })
    }

    /// Makes a change, unless it would interrupt something that should run.
    fn change_without_harm(
        &mut self,
        vm: &str,
        act: impl Fn(&mut Cib) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let ((), preview) = self.forecast(|draft| draft.change_unasked(&act))?;
        let cib = self.cib(false)?;
        // If the user has stopped a VM meanwhile, the resulting interruptions are intended.
        let is_stopped = |id: &String| {
            Adoption::was_running(&cib, id)
                && virtual_machine(&cib, id).is_some_and(|machine| !machine.should_run)
        };
        let is_wanted = adoption(&cib, vm)?.vms.iter().any(is_stopped);
        match preview.consequences.iter().find(|one| one.interrupts && !one.is_blocked && !is_wanted) {
            Some(harm) => {
                Err(refused(vm, format!("the cluster would then do this: {harm}. See `hafen status`")))
            }
            None => self.change_unasked(act),
        }
    }

    fn settled(&mut self, vm: &str) -> Result<StatusReport, Failure> {
        let end = Instant::now() + SETTLE_TIMEOUT;
        let _waiting = Waiting::new("the cluster to settle");
        loop {
            let status = self.running()?.status()?;
            if !status.quorate {
                return Err(refused(vm, "this host has no quorum"));
            }
            if status.waiting_for.is_none() && status.coordinator.is_some() {
                return Ok(status);
            }
            if Instant::now() >= end {
                let what = status.waiting_for.unwrap_or_else(|| "a coordinator".to_owned());
                return Err(refused(vm, format!("the cluster still waits for {what}")));
            }
            thread::sleep(LOOK_INTERVAL);
        }
    }
}
