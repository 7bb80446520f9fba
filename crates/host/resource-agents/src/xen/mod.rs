//! The agent `ocf:hafen:xen`, which runs a VM with Xen's `xl`. Its migration keeps the contract of [`hafen_protocol::handover`].

mod config;
mod lifecycle;
pub(crate) mod metadata;
mod migration;
mod naming;
pub(crate) mod parameters;
mod sessions;
mod sizing;
pub(crate) mod stream;
mod target;
mod vm;

use hafen_hypervisor::files::definition;
use hafen_hypervisor::identify;
use hafen_hypervisor::outcome::{AgentError, OcfCode};
use hafen_hypervisor::xen::notes::{Note, Notes};
use hafen_hypervisor::xen::xl::Xl;
use hafen_protocol::handover::RecoveryStep;
use hafen_sys::Deadline;

use crate::operation::{OperationMeta, stored_definition};
use parameters::Parameters;
use vm::VmContext;

/// Runs an action with the parameters from the environment, and returns the exit status.
pub(crate) fn main(action: &str) -> i32 {
    match action {
        "meta-data" => print!("{}", metadata::to_xml()),
        "usage" | "help" => {
            println!("usage: xen {{start|stop|monitor|migrate_to|migrate_from|validate-all|meta-data}}");
        }
        _ => {
            return crate::volumes::with_volumes(action, "xmfile", act)
                .unwrap_or_else(|error| error.report());
        }
    }
    OcfCode::Success.exit_status()
}

fn act(action: &str) -> Result<i32, AgentError> {
    let variable = |name: &str| std::env::var(name).ok();
    let operation = OperationMeta::from_variables(variable);
    let xl = Xl { deadline: Deadline::after(operation.own_limit()) };
    // Only actions that begin something refuse invalid parameters. A stop that did would get the host fenced.
    let (parameters, validity) = Parameters::from_variables(variable);
    let notes = Notes::of(&parameters.resource);
    let vm = || {
        let name = naming::find(&parameters, &notes, xl, action)?;
        Ok::<_, AgentError>(VmContext { name, parameters: &parameters, notes: &notes, xl })
    };
    if let Some(step) = RecoveryStep::named(action) {
        return migration::settle(&vm()?, step).map(|found| found as i32);
    }
    let has_no_file = parameters.xmfile.as_os_str().is_empty();
    match action {
        "monitor" | "status" => {
            let is_probe = variable("OCF_RESKEY_CRM_meta_interval").is_none_or(|interval| interval == "0");
            let found = lifecycle::monitor(&vm()?, is_probe)?;
            if is_probe {
                identify::report(definition(&parameters.xmfile).and_then(|vm| vm.uuid));
            }
            return Ok(found.exit_status());
        }
        "start" => {
            validity.unwrap_or_else(|error| eprintln!("WARNING: {error}"));
            let (_, validity) = Parameters::from_variables(crate::values::identifying);
            let config =
                validity.and_then(|()| lifecycle::validate(&parameters, stored_definition(has_no_file)?, xl));
            let config = config.inspect_err(|_| notes.try_write(Note::Nameless, ""))?;
            lifecycle::start(&vm()?, &config, stored_definition(false)?)?;
        }
        "stop" => lifecycle::stop(&vm()?, &operation)?,
        "migrate_to" => validity.and_then(|()| migration::migrate_to(&vm()?, &operation))?,
        "migrate_from" => migration::migrate_from(&vm()?)?,
        // Nothing to reload: each action reads its parameters again. A failure here would restart the VM.
        "reload-agent" => {}
        "validate-all" if has_no_file => validity?,
        "validate-all" => {
            validity?;
            if lifecycle::validate(&parameters, None, xl)?.settings.is_pv() && !xl.info()?.can_migrate_pv() {
                eprintln!("WARNING: {}", migration::NO_SHADOW_PAGING);
            }
        }
        _ => {
            return Err(AgentError::new(
                OcfCode::Unimplemented,
                format!("ocf:hafen:xen has no action '{action}'"),
            ));
        }
    }
    if matches!(action, "start" | "stop" | "migrate_from") {
        crate::absence::forget(&parameters.resource);
        // A stop must not fail for this.
        let _ = notes.remove(Note::Running);
    }
    Ok(OcfCode::Success.exit_status())
}
