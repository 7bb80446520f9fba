//! The agent `ocf:hafen:libvirt`.

mod boot_key;
mod daemon;
mod lifecycle;
mod migration;
mod naming;
mod nvram;
pub(crate) mod parameters;
mod preparation;
pub(crate) mod quick;
mod settle;
mod streams;
mod transfer;
mod vm;

use hafen_hypervisor::identify;
use hafen_hypervisor::libvirt::foreign;
use hafen_hypervisor::libvirt::identity::Definition;
use hafen_hypervisor::outcome::{AgentError, OcfCode};
use hafen_protocol::handover::RecoveryStep;

use crate::operation::OperationMeta;
use parameters::Parameters;
use vm::VmContext;

/// Runs an action with the parameters from the environment, and returns the exit status.
pub(crate) fn main(action: &str) -> i32 {
    match action {
        "meta-data" => print!("{}", parameters::metadata()),
        "usage" | "help" => {
            println!("usage: libvirt {{start|stop|monitor|migrate_to|migrate_from|validate-all|meta-data}}")
        }
        _ => {
            return crate::volumes::with_volumes(action, "config", act)
                .unwrap_or_else(|error| error.report());
        }
    }
    OcfCode::Success.exit_status()
}

fn act(action: &str) -> Result<i32, AgentError> {
    if action == "monitor" {
        hafen_hypervisor::backup::replace_lost_supervisors();
    }
    let variable = |name: &str| std::env::var(name).ok();
    let (parameters, verdict) = Parameters::from_variables(variable);
    let mut vm = VmContext::new(parameters, OperationMeta::from_variables(variable));
    // A start takes the domain from the definition that it starts.
    if !matches!(action, "start" | "reload-agent" | "validate-all")
        && let Err(error) = vm.identify()
    {
        return naming::unidentified(&vm.parameters, action, error).map(|()| OcfCode::Success.exit_status());
    }
    if let Some(step) = RecoveryStep::named(action) {
        return migration::step(&vm, step).map(|found| found as i32);
    }
    match action {
        "monitor" | "status" => {
            let is_probe = variable("OCF_RESKEY_CRM_meta_interval").is_none_or(|interval| interval == "0");
            if is_probe {
                identify::report(foreign::domain_id(vm.identity.name.clone(), vm.identity.uuid).uuid);
            }
            return lifecycle::monitor(&vm, is_probe).map(OcfCode::exit_status);
        }
        "start" => {
            Parameters::from_variables(crate::values::identifying).1?;
            verdict.unwrap_or_else(|error| eprintln!("WARNING: {error}"));
            lifecycle::start(&mut vm)?;
        }
        "stop" => lifecycle::stop(&mut vm)?,
        "migrate_to" => verdict.and_then(|()| migration::migrate_to(&vm))?,
        "migrate_from" => migration::migrate_from(&vm)?,
        // Nothing to reload: each action reads its parameters again. A failure here would restart the VM.
        "reload-agent" => {}
        "validate-all" if vm.parameters.config.as_os_str().is_empty() => verdict?,
        "validate-all" => verdict.and_then(|()| Definition::read(&vm.parameters.config).map(drop))?,
        _ => {
            return Err(AgentError::new(
                OcfCode::Unimplemented,
                format!("ocf:hafen:libvirt has no action '{action}'"),
            ));
        }
    }
    if matches!(action, "start" | "stop" | "migrate_from") {
        crate::absence::forget(&vm.parameters.resource);
    }
    Ok(OcfCode::Success.exit_status())
}
