//! The steps that deleting and renaming a VM have in common: shutting it down, and starting it again if the task is undone.

use hafen_api::ResourceState;
use hafen_cib::{Cib, Document, Element};
use hafen_procedures::lifecycle::offline::{Cause, Effect, Facts, State, Undo};
use hafen_vm_config::virtual_machine;
use hafen_vm_definition::VmDefinition;
use serde::{Deserialize, Serialize};

use super::commit::POLL_INTERVAL;
use super::{PreparedChange, refuse};
use crate::hypervisor::DiskPath;
use crate::switches::{start_again, switch};
use crate::tasks::{Flow, Progress, TaskContext};
use crate::{Cluster, Failure, Switch};

/// The recorded state of a deletion or a rename.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct OfflineState {
    pub(super) steps: State,
    /// The constraints that the stop removes, as XML.
    constraints: Vec<String>,
    /// The host that removes files after the commit.
    pub(super) host: String,
    /// Those files, with their identities.
    pub(super) files: Vec<(DiskPath, Option<String>)>,
}

/// Returns the constraints that make other resources depend on a VM.
fn dependencies<'c>(cib: &'c Cib, vm: &str) -> Vec<Element<'c>> {
    let all = cib.constraints().into_iter().flat_map(Element::children);
    all.filter(|one| [one.attribute("first"), one.attribute("with-rsc")].contains(&Some(vm))).collect()
}

/// Stops a VM. With `frees_dependents`, the resources that depend on it keep running.
pub(super) fn stop(cib: &mut Cib, vm: &str, frees_dependents: bool) {
    if frees_dependents {
        let nodes: Vec<_> = dependencies(cib, vm).into_iter().map(Element::node).collect();
        nodes.into_iter().for_each(|node| cib.document_mut().remove(node));
    }
    switch(cib, vm, Switch::Stop);
}

/// A change that needs its VM to be off.
pub(super) trait OfflineChange {
    /// Completes "nothing was".
    const DONE: &'static str;
    /// Whether the VM's dependents keep running. Otherwise they would stop with it, and start again once it is deleted.
    const FREES_DEPENDENTS: bool;

    fn vm(&self) -> &str;

    /// Checks the request against the configuration, before the VM is stopped.
    fn check(&self, cib: &Cib) -> Result<(), Failure>;

    /// Records what the work after the commit needs. The VM is off.
    fn inspect(
        &self,
        survey: PreparedChange,
        state: &mut OfflineState,
        cluster: &mut Cluster,
    ) -> Result<(), Failure>;

    /// Changes the configuration, so that it no longer has the VM under its name.
    fn commit(&self, cib: &mut Cib) -> Result<(), Failure>;

    fn finish(&self, cib: &Cib, state: &mut OfflineState, context: &mut TaskContext)
    -> Result<Flow, Failure>;

    fn not_stopped<T>(&self) -> Result<T, Failure> {
        let vm = self.vm();
        refuse(format!("{vm} has not stopped, so nothing was {}. See `hafen explain {vm}`", Self::DONE))
    }

    fn advance(&self, state: &mut OfflineState, context: &mut TaskContext) -> Result<Flow, Failure> {
        let (vm, mut steps) = (self.vm(), state.steps.clone());
        let (cib, facts) = observe(vm, context)?;
        match steps.next(facts) {
            Effect::Note => {
                self.check(&cib)?;
                let removed = dependencies(&cib, vm).into_iter().filter(|_| Self::FREES_DEPENDENTS);
                state.constraints = removed.map(Element::to_xml_compact).collect();
            }
            Effect::Stop => context.cluster().change_unasked(|cib| {
                stop(cib, vm, Self::FREES_DEPENDENTS);
                Ok::<_, Failure>(())
            })?,
            Effect::Wait => {
                state.steps = steps;
                context.progress(Progress { step: format!("Shutting {vm} down"), ..Progress::default() });
                return Ok(Flow::Wait(POLL_INTERVAL));
            }
            Effect::Inspect => {
                let survey = context.cluster().prepare()?;
                let name =
                    VmDefinition::stored(&survey.base, vm).and_then(Result::ok).unwrap_or_default().name;
                if survey.hosts.running(&name)?.is_some() {
                    return self.not_stopped();
                }
                self.inspect(survey, state, context.cluster())?;
            }
            Effect::Commit => {
                context.cluster().change_unasked(|cib| match virtual_machine(cib, vm) {
                    Some(found) if found.should_run => Err(Failure::Outdated),
                    Some(_) => self.commit(cib),
                    None => Ok(()),
                })?;
            }
            Effect::Finish => {
                state.steps = steps;
                context.mark_committed();
                return self.finish(&cib, state, context);
            }
            Effect::Fail(Cause::Gone) => return Err(Failure::NoSuchResource(vm.to_owned())),
            Effect::Fail(Cause::Started) => {
                return refuse(format!("{vm} was started meanwhile, so nothing was {}", Self::DONE));
            }
            Effect::Fail(Cause::NotStopped) => return self.not_stopped(),
        }
        state.steps = steps;
        Ok(Flow::Continue)
    }

    fn take_back(&self, state: &mut OfflineState, context: &mut TaskContext) -> Result<Flow, Failure> {
        let (vm, mut steps) = (self.vm(), state.steps.clone());
        let (cib, facts) = observe(vm, context)?;
        let flow = match steps.next_undo(facts) {
            Undo::Start => start_again(context.cluster(), &[vm]).map(|()| Flow::Continue)?,
            Undo::Wait if !state.constraints.is_empty() => {
                context.progress(Progress { step: format!("Starting {vm} again"), ..Progress::default() });
                Flow::Wait(POLL_INTERVAL)
            }
            Undo::Wait | Undo::Restore => {
                restore(&cib, &state.constraints, context)?;
                Flow::Done(format!("{vm} is started again"))
            }
            Undo::Nothing => Flow::Done(String::new()),
        };
        state.steps = steps;
        Ok(flow)
    }
}

pub(super) fn observe(vm: &str, context: &mut TaskContext) -> Result<(Cib, Facts), Failure> {
    // Read the status last, so that it is at least as new as the configuration.
    let cib = context.cluster().cib(false)?;
    let status = context.cluster().running()?.brief_status()?;
    let found = virtual_machine(&cib, vm);
    let is_active = |one: &hafen_api::ResourceReport| {
        one.id == vm && (!one.hosts.is_empty() || one.state == ResourceState::Starting)
    };
    let facts = Facts {
        exists: found.is_some(),
        should_run: found.is_some_and(|one| one.should_run),
        is_settled: status.quorate && status.waiting_for.is_none(),
        is_off: !status.resources.iter().any(is_active),
        now_ms: context.now_ms(),
    };
    Ok((cib, facts))
}

/// Adds constraints again, unless that would interrupt a resource. Warns about those that stay missing.
fn restore(base: &Cib, constraints: &[String], context: &mut TaskContext) -> Result<(), Failure> {
    let is_missing =
        |cib: &Cib, one: &Document| one.root().id().is_some_and(|id| cib.document().by_id(id).is_none());
    let parsed = constraints.iter().filter_map(|xml| Document::parse(xml).ok());
    let missing: Vec<Document> = parsed.filter(|one| is_missing(base, one)).collect();
    if missing.is_empty() {
        return Ok(());
    }
    let mut work = base.clone();
    let section = work.section_or_new("constraints");
    for one in &missing {
        work.document_mut().append_copy(section, one.root());
    }
    match context.cluster().commit_if_harmless(base, &work) {
        Err(failure) if failure.is_transient() => return Err(failure),
        // Another failure shows in the warnings.
        _ => {}
    }
    let now = context.cluster().cib(false)?;
    for one in missing.iter().filter(|one| is_missing(&now, one)) {
        let xml = one.root().to_xml_compact();
        context.warn(format!(
            "this constraint is not restored, because it is invalid now or would interrupt a resource: {xml}"
        ));
    }
    Ok(())
}
