//! Renames a VM: its resource, its domain, and everything in the configuration that refers to it. Its files keep their names.

use std::collections::{BTreeMap, BTreeSet};

use hafen_analysis::Preview;
use hafen_cib::pattern::Pattern;
use hafen_cib::secrets::IN_FILE;
use hafen_cib::{Cib, Element, NodeId};
use hafen_vm_config::{DEFINITION, VmAgent, check_name, process_name, virtual_machine};
use serde::{Deserialize, Serialize};

use super::offline::{OfflineChange, OfflineState};
use super::{PreparedChange, all_stored, refuse, stored};
use crate::capacity::set_value;
use crate::switches::start_again;
use crate::tasks::{Flow, Procedure, Subject, Task, TaskContext, TaskKind};
use crate::{Cluster, Failure, Switch};

/// Renames a VM.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct RenameVm {
    pub old: String,
    pub new: String,
    /// Whether a running VM may be shut down, and started under its new name.
    pub may_restart: bool,
}

/// Returns the id of one of the VM's own objects under the VM's new name. Commands find constraints such as `cli-prefer-web` by
/// these ids.
fn renamed_id(id: &str, old: &str, new: &str) -> Option<String> {
    let prefixes =
        ["", "cli-prefer-", "cli-ban-", "cli-prefer-rule-", "cli-prefer-expr-", "cli-prefer-lifetime-end-"];
    prefixes.iter().find_map(|prefix| {
        let rest = id.strip_prefix(prefix)?.strip_prefix(old)?;
        (rest.is_empty() || rest.starts_with('-')).then(|| format!("{prefix}{new}{rest}"))
    })
}

/// Renames the objects whose ids are made from the VM's name, and the references to them and to the VM in ACLs' paths.
fn rename_parts(cib: &mut Cib, old: &str, new: &str) {
    let refers = |one: Element<'_>| {
        ["rsc", "with-rsc", "first", "then"].iter().any(|name| one.attribute(name) == Some(new))
            || one.name() == "resource_ref" && one.id() == Some(new)
    };
    let constraints = cib.constraints().into_iter().flat_map(Element::children);
    let constraints = constraints.filter(|one| refers(*one) || one.descendants().any(refers));
    let owners = constraints.chain(cib.resource(new).map(|one| one.element()));
    let parts = owners.flat_map(|one| std::iter::once(one).chain(one.descendants()));
    let ids =
        parts.filter(|one| one.name() != "resource_ref").filter_map(Element::id).filter(|id| *id != new);
    let mut names: BTreeMap<&str, String> =
        ids.filter_map(|id| Some((id, renamed_id(id, old, new)?))).collect();
    names.retain(|_, id| cib.document().by_id(id).is_none());
    let mut edits: Vec<(NodeId, &str, String)> = Vec::new();
    for element in cib.configuration().into_iter().flat_map(Element::descendants) {
        for attribute in ["id", "id-ref", "reference"] {
            let id = element.attribute(attribute).and_then(|id| names.get(id));
            edits.extend(id.map(|id| (element.node(), attribute, id.clone())));
        }
        if let Some(path) = element.attribute("xpath") {
            let all = names.iter().map(|(old, new)| (*old, new.as_str())).chain([(old, new)]);
            let path = all.fold(path.to_owned(), |path, (old, new)| {
                path.replace(&format!("'{old}'"), &format!("'{new}'"))
                    .replace(&format!("\"{old}\""), &format!("\"{new}\""))
            });
            edits.push((element.node(), "xpath", path));
        }
    }
    edits
        .into_iter()
        .for_each(|(node, attribute, value)| cib.document_mut().set_attribute(node, attribute, &value));
}

/// Refuses a rename that would change what applies to the VM.
fn check_rename(cib: &Cib, old: &str, new: &str) -> Result<(), Failure> {
    check_name(new).map_err(Failure::NoMachine)?;
    if cib.document().by_id(new).is_some() || all_stored(cib).any(|(id, vm)| id != old && vm.name == new) {
        return refuse(format!("'{new}' exists already. Choose another name"));
    }
    let parameters = cib.resource(old).map(|one| one.instance_attributes()).unwrap_or_default();
    if let Some((name, _)) = parameters.iter().find(|(_, value)| *value == IN_FILE) {
        return refuse(format!(
            "{old} has the secret {name}, which the hosts store under its name. Remove the secret first"
        ));
    }
    for constraint in cib.constraints().into_iter().flat_map(Element::children) {
        let pattern = constraint.attribute("rsc-pattern").and_then(|text| Pattern::parse(text).ok());
        if pattern.is_some_and(|pattern| pattern.find(old).is_some() != pattern.find(new).is_some()) {
            let id = constraint.id().unwrap_or_default();
            return refuse(format!(
                "the pattern of the constraint {id} matches only one of {old} and {new}. Change it first"
            ));
        }
    }
    Ok(())
}

fn rename(cib: &mut Cib, old: &str, new: &str) -> Result<(), Failure> {
    let agent = virtual_machine(cib, old).ok_or_else(|| Failure::NoSuchResource(old.to_owned()))?.agent;
    let definition = if agent == VmAgent::HafenQemu { None } else { Some(stored(cib, old)?) };
    check_rename(cib, old, new)?;
    hafen_crm_language::rename(cib, old, new).map_err(|error| Failure::Machine(error.to_string()))?;
    rename_parts(cib, old, new);
    crate::backups::rename_vm(cib, old, new);
    let node = cib.resource(new).ok_or_else(|| Failure::NoSuchResource(new.to_owned()))?.element().node();
    if let Some(definition) = &definition {
        set_value(
            cib,
            node,
            "meta_attributes",
            DEFINITION,
            definition.with_name(new).map_err(Failure::Machine)?.packed(),
        );
    }
    // An imported VM may still name the file that it came from, which has the old name.
    if let Some(parameter) = agent.file_parameter() {
        cib.remove_pair(node, "instance_attributes", parameter);
        if cib.resource(new).is_some_and(|one| one.instance_attribute(parameter).is_some()) {
            return refuse(format!(
                "{old} inherits the parameter {parameter}, and that file has the old name. Remove it first"
            ));
        }
    }
    if definition.is_some() || process_name(cib, cib.document().element(node)).as_deref() != Some(new) {
        set_value(cib, node, "instance_attributes", "name", new);
    }
    Ok(())
}

impl RenameVm {
    fn check_hosts(&self, survey: &PreparedChange) -> Result<(), Failure> {
        let own = stored(&survey.base, &self.old).unwrap_or_default().name;
        match survey.hosts.found().find(|(_, found)| found.name == self.new && found.name != own) {
            Some((host, _)) => refuse(format!("{host} has a guest named {}. Choose another name", self.new)),
            None => Ok(()),
        }
    }
}

impl OfflineChange for RenameVm {
    const DONE: &'static str = "renamed";
    const FREES_DEPENDENTS: bool = false;

    fn vm(&self) -> &str {
        &self.old
    }

    fn check(&self, cib: &Cib) -> Result<(), Failure> {
        let old = &self.old;
        rename(&mut cib.clone(), old, &self.new)?;
        if !self.may_restart && virtual_machine(cib, old).is_some_and(|vm| vm.should_run) {
            return refuse(format!(
                "{old} must be off to be renamed. Add --restart, or run `hafen vm stop {old}`"
            ));
        }
        Ok(())
    }

    fn inspect(
        &self,
        survey: PreparedChange,
        _: &mut OfflineState,
        cluster: &mut Cluster,
    ) -> Result<(), Failure> {
        // Under its new name, the cluster would not know that the VM may still run on a lost host.
        let status = cluster.running()?.brief_status()?;
        if status
            .resources
            .iter()
            .any(|one| one.id == self.old && one.state == hafen_api::ResourceState::Unknown)
        {
            return self.not_stopped();
        }
        self.check_hosts(&survey)
    }

    fn commit(&self, cib: &mut Cib) -> Result<(), Failure> {
        rename(cib, &self.old, &self.new)
    }

    fn finish(
        &self,
        cib: &Cib,
        state: &mut OfflineState,
        context: &mut TaskContext,
    ) -> Result<Flow, Failure> {
        let Self { old, new, .. } = self;
        virtual_machine(cib, new).ok_or_else(|| Failure::NoSuchResource(old.clone()))?;
        if state.steps.was_running() {
            start_again(context.cluster(), &[new])?;
        }
        Ok(Flow::Done(format!("{old} is now {new}")))
    }
}

impl Procedure for RenameVm {
    const KIND: TaskKind = TaskKind::RenameVm;
    type State = OfflineState;

    fn title(&self) -> String {
        format!("Rename {} to {}", self.old, self.new)
    }

    fn subjects(&self) -> BTreeSet<Subject> {
        [&self.old, &self.new].map(|name| Subject::Resource(name.clone())).into()
    }

    fn step(&self, state: &mut OfflineState, context: &mut TaskContext) -> Result<Flow, Failure> {
        self.advance(state, context)
    }

    fn undo(&self, state: &mut OfflineState, context: &mut TaskContext) -> Result<Flow, Failure> {
        self.take_back(state, context)
    }

    fn can_cancel(&self, state: &OfflineState) -> bool {
        state.steps.can_cancel()
    }
}

impl Cluster {
    /// Checks a rename. Returns the effects of shutting the VM down, or `None` if it is meant to be off already.
    pub fn preview_rename(&mut self, request: &RenameVm) -> Result<Option<Preview>, Failure> {
        let survey = self.prepare()?;
        request.check(&survey.base)?;
        request.check_hosts(&survey)?;
        if !virtual_machine(&survey.base, &request.old).is_some_and(|vm| vm.should_run) {
            return Ok(None);
        }
        Ok(Some(self.forecast(|draft| draft.switch(&[&request.old], Switch::Stop))?.1))
    }

    pub fn submit_rename(&mut self, request: &RenameVm) -> Result<Task, Failure> {
        let on_conflict = self.on_conflict(&[&request.old, &request.new])?;
        self.submit(request, on_conflict)
    }
}

#[cfg(test)]
mod tests {
    use hafen_vm_definition::VmDefinition;

    use super::*;
    use crate::rewriting::replace;

    const XML: &str = "<domain type='kvm'><name>web</name><uuid>5d2c0a3e-0000-4000-8000-000000000001</uuid>\
        <memory>65536</memory><os firmware='efi'><type>hvm</type></os><devices><tpm><backend type='emulator'/></tpm>\
        <interface type='bridge'><mac address='52:54:00:00:00:01'/><source bridge='br0'/></interface></devices></domain>";

    fn cib(name: &str, definition: &VmDefinition, more: &str) -> Cib {
        let text = format!(
            "primitive {name} ocf:hafen:libvirt params name={name} meta {DEFINITION}={}\nprimitive web-db ocf:hafen:qemu\n\
             location cli-prefer-{name} {name} inf: n1\nlocation {name}-unfit-n2 {name} -inf: n2\n\
             location web-db-unfit-n2 web-db -inf: n2\norder first Mandatory: web-db {name}\ntag prod {name}\n\
             role owner write ref:{name} deny xpath:\"//primitive[@id='{name}']/operations\"\n{more}",
            definition.packed()
        );
        let mut cib = Cib::new();
        replace(&mut cib, &[], &text).expect("valid");
        cib
    }

    #[test]
    fn everything_follows_the_name_and_the_identity_stays() {
        let before = VmDefinition::parse(XML).expect("valid");
        let mut own = cib("web", &before, "");
        rename(&mut own, "web", "shop").expect("renamed");
        let after = stored(&own, "shop").expect("stored");
        assert_eq!(after.name, "shop");
        assert_eq!((&after.uuid, &after.macs, &after.needs), (&before.uuid, &before.macs, &before.needs));
        assert_eq!(after.nvram.as_deref(), Some("/var/lib/libvirt/qemu/nvram/web_VARS.fd"));
        let lines = |cib: &Cib| {
            let text = hafen_crm_language::show(cib, &hafen_crm_language::Filter::default());
            text.lines().map(str::to_owned).collect::<BTreeSet<_>>()
        };
        assert_eq!(lines(&own), lines(&cib("shop", &after, "")));
        assert!(!own.to_xml().contains("web-meta"));
    }

    #[test]
    fn a_rename_that_is_not_safe_is_refused() {
        let definition = VmDefinition::parse(XML).expect("valid");
        for (new, more, words) in [
            ("web-db", "", "exists already"),
            ("prod", "", "exists already"),
            ("a/b", "", "a/b"),
            ("shop", "location away /^web/ -inf: n3", "constraint away"),
        ] {
            let why =
                rename(&mut cib("web", &definition, more), "web", new).expect_err("refused").to_string();
            assert!(why.contains(words), "{why}");
        }
    }
}
