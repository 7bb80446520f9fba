//! `hafen vm adopt`.

use std::path::Path;

use hafen_cib::Cib;
use hafen_libvirt_setup::{LibvirtSurvey, is_libvirt_definition};
use hafen_operations::{Cluster, Failure, Import, adoption};
use hafen_vm_config::{Adoption, VmAgent, virtual_machine};

use super::lifecycle::carry_out;
use crate::arguments::{AssumeYes, FollowOptions, PreviewOptions};
use crate::commands::setup::this_host;

pub(in crate::commands) fn run(cluster: &mut Cluster, vm: &str, drop_parameters: bool) -> anyhow::Result<()> {
    let cib = cluster.cib(false)?;
    let plan = adoption(&cib, vm)?;
    let (agent, dropped) = (plan.agent.as_str(), plan.dropped.join(", "));
    if plan.is_rewritten && !plan.is_under_way(&cib) {
        outln!("{vm} uses {agent} already.");
        return Ok(());
    }
    let refused = |why| Failure::NotAdopted { resource: vm.to_owned(), why };
    if !dropped.is_empty() && !drop_parameters {
        return Err(refused(format!(
            "{agent} has no equivalent of {dropped}. To go without, add --drop-parameters"
        ))
        .into());
    }
    let mut on_xen = Vec::new();
    // Check the hosts only before the agent changes. When an interrupted run is resumed, a host that was lost since must not keep
    // the VM in maintenance.
    if !plan.is_rewritten {
        let host = this_host()?;
        let survey = LibvirtSurvey::take(&host, &host.corosync_conf()?.nodes(), Some(&cib))?;
        if let Some(why) = obstacle(&survey, &cib, &plan) {
            return Err(refused(why).into());
        }
        on_xen.extend(survey.hosts.into_values().flat_map(|facts| facts.libvirt_xen));
    }
    cluster.adopt(vm, &on_xen)?;
    match plan.holder == vm {
        true => outln!("{vm} now uses {agent}."),
        false => {
            outln!("The template {} now uses {agent}, and with it {}.", plan.holder, plan.vms.join(", "))
        }
    }
    if !dropped.is_empty() {
        outln!("Removed: {dropped}");
    }
    if plan.agent == VmAgent::HafenLibvirt
        && cib.resource(vm).is_some_and(|one| !one.utilization().is_empty())
    {
        outln!("Its utilization is kept, but no longer follows the guest's size.");
    }
    let file = |id: &str| cib.resource(id)?.instance_attribute("config").map(Path::new);
    for id in plan.vms.iter().filter(|id| file(id).is_some_and(is_libvirt_definition)) {
        if let Err(error) = import(cluster, id) {
            eprintln!(
                "warning: {error}\nUntil `hafen vm import {id}` succeeds, `virsh start` can run {id} twice."
            );
        }
    }
    Ok(())
}

/// Imports a VM that starts from libvirt's own file. libvirt could delete that file, or start a second copy from it.
fn import(cluster: &mut Cluster, vm: &str) -> anyhow::Result<()> {
    let (assume_yes, follow) = (AssumeYes { yes: true }, FollowOptions { wait: true, detach: false });
    let change = cluster.prepare_import(&[Import::Named(vm.to_owned())], false)?;
    carry_out(cluster, change, &PreviewOptions { dry_run: false, restrict: false, assume_yes, follow })
}

/// Returns the reason why the new agent would not work on all hosts, if there is one.
fn obstacle(survey: &LibvirtSurvey, cib: &Cib, plan: &Adoption) -> Option<String> {
    let agent = plan.agent.as_str();
    if let Some(why) = survey.unknown.values().next() {
        return Some(format!("all hosts must have {agent}, and {why}"));
    }
    let mut hosts = survey.hosts.iter();
    if let Some((name, _)) = hosts.find(|(_, facts)| facts.agents.iter().all(|one| one != plan.agent_type()))
    {
        return Some(format!("{name} lacks {agent}. Install the current package hafen there"));
    }
    let needs_channel = |id: &String| {
        let transport = cib.resource(id).and_then(|one| one.instance_attribute("migration_transport"));
        virtual_machine(cib, id).is_some_and(|machine| machine.allow_migrate) && transport != Some("ssh")
    };
    let is_needed = plan.agent == VmAgent::HafenLibvirt && plan.vms.iter().any(needs_channel);
    survey
        .broken_channels()
        .first()
        .filter(|_| is_needed)
        .map(|why| format!("{why}. Run `hafen vm setup` first"))
}
