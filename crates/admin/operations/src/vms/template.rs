//! Makes a stopped VM a template, and a template an ordinary VM.

use hafen_cib::Cib;
use hafen_vm_config::{is_template, set_template, started_template, template_hint, virtual_machine};
use hafen_vm_definition::VmDefinition;

use super::{PreparedChange, refuse, stored};
use crate::tasks::{Subject, Task, TaskKind};
use crate::{Cluster, Failure, Switch, switch};

pub(crate) fn template_cannot_start(vm: &str) -> Failure {
    Failure::Machine(format!("{vm} is a template, so it cannot run. {}", template_hint(vm)))
}

/// Refuses a change that configures a template to run. A coordinator with the previous release would accept it.
pub(crate) fn refuse_template_start(before: &Cib, after: &Cib) -> Result<(), Failure> {
    started_template(before, after).map_or(Ok(()), |vm| Err(template_cannot_start(vm)))
}

/// Refuses a change of a template that a task copies. The copy would fail.
pub(crate) fn refuse_during_clones(tasks: &[Task], vm: &str) -> Result<(), Failure> {
    let subject = Subject::Shared(vm.to_owned());
    let mut open = tasks.iter().filter(|task| !task.state.is_ended() && !task.is_committed);
    match open.find(|task| {
        matches!(task.kind, TaskKind::CloneVm | TaskKind::ApplyVm) && task.subjects.contains(&subject)
    }) {
        Some(task) => {
            refuse(format!("{vm} is being cloned. Wait for that with `hafen task wait {}`", task.id))
        }
        None => Ok(()),
    }
}

impl Cluster {
    /// Refuses a VM that runs or should run, or whose newest disk is not known. `purpose` completes "must be off".
    pub(super) fn must_be_off(
        &mut self,
        change: &PreparedChange,
        vm: &str,
        definition: &VmDefinition,
        purpose: &str,
    ) -> Result<(), Failure> {
        let is_active =
            self.running()?.status()?.resources.iter().any(|one| one.id == vm && !one.hosts.is_empty());
        if is_active
            || virtual_machine(&change.base, vm).is_some_and(|vm| vm.should_run)
            || change.hosts.running(&definition.name)?.is_some()
        {
            return refuse(format!("{vm} must be off {purpose}. Run `hafen vm stop {vm}`, and wait for it"));
        }
        definition.chain.must_not_hold("")?;
        if !definition.disk_log.jobs.is_empty() {
            return refuse(format!(
                "a disk of {vm} may be outdated. Choose the right file with `hafen vm resolve`"
            ));
        }
        Ok(())
    }

    /// Prepares to make a stopped VM a template. Without `is_wanted`, a template becomes an ordinary VM, which stays off.
    pub fn prepare_template(&mut self, vm: &str, is_wanted: bool) -> Result<PreparedChange, Failure> {
        let mut change = self.prepare()?;
        let definition = stored(&change.base, vm)?;
        let resource = change.base.resource(vm).ok_or_else(|| Failure::NoSuchResource(vm.to_owned()))?;
        if is_template(resource) == is_wanted {
            return Ok(change);
        }
        if is_wanted {
            if let Some(parent) = resource.parent() {
                return refuse(format!(
                    "{vm} is part of {}, whose start would start it. Take it out of that",
                    parent.id()
                ));
            }
            self.must_be_off(&change, vm, &definition, "to become a template")?;
            change.title = Some(format!("Make {vm} a template"));
            change.lines.push(format!("Make {vm} a template. It can then be cloned, and not started."));
        } else {
            change.title = Some(format!("Make {vm} an ordinary VM"));
            change
                .lines
                .push(format!("Make the template {vm} an ordinary VM. It stays off until you start it."));
        }
        // This also ends a stop that was to last only until the next boot.
        switch(&mut change.work, vm, Switch::Stop);
        set_template(&mut change.work, vm, is_wanted);
        change.guests.push((vm.to_owned(), definition));
        let change = self.foresee(change)?;
        match change.preview.consequences.iter().find(|one| one.interrupts) {
            Some(harm) => {
                refuse(format!("that would interrupt a resource: {harm}. Remove its constraints on {vm}"))
            }
            None => Ok(change),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_template_is_left_alone_only_while_its_disks_are_copied() {
        let subjects = [Subject::Resource("web".to_owned()), Subject::Shared("base".to_owned())].into();
        let copying = Task { kind: TaskKind::CloneVm, subjects, ..Task::default() };
        let starting = Task { is_committed: true, ..copying.clone() };
        let is_refused = |task: &Task, vm| refuse_during_clones(std::slice::from_ref(task), vm).is_err();
        assert!(
            is_refused(&copying, "base") && !is_refused(&copying, "other") && !is_refused(&starting, "base")
        );
    }
}
