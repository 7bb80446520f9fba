//! Starts a VM from its current chain of layers.
//!
//! A task drops a layer after it has seen that the guest no longer writes it. If the VM started in between from the earlier chain,
//! that commit would lose its writes. So a start during a job first records itself in the definition, which makes the late commit
//! fail. If the commit came first, the start uses the new chain, although its order has the old one. A start from
//! a chain that is older than one that this host has seen is refused.

use std::sync::OnceLock;
use std::thread;
use std::time::Duration;

use hafen_hypervisor::outcome::{AgentError, OcfCode};
use hafen_operations::NewerDefinitions;
use hafen_sys::Deadline;
use hafen_system::Paths;
use hafen_vm_config::DEFINITION;
use hafen_vm_definition::VmDefinition;

use crate::cluster;

const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// How long a start waits for the daemon to record it, and for a job on another host to release the volumes.
const JOB_WAIT: Duration = Duration::from_secs(20);

/// The definition that this process starts the VM from.
static CHOSEN: OnceLock<VmDefinition> = OnceLock::new();

/// Returns the definition that the cluster has sent with a start, or its successor.
pub(crate) fn ordered() -> Option<Result<VmDefinition, String>> {
    let sent = || std::env::var(format!("{}CRM_meta_{DEFINITION}", crate::PARAMETER)).ok();
    CHOSEN.get().cloned().map(Ok).or_else(|| Some(VmDefinition::unpack(&sent()?)))
}

pub(crate) fn stored(resource: &str) -> Option<VmDefinition> {
    VmDefinition::stored(&cluster::configuration()?, resource)?.ok()
}

/// Runs a step of a start. During a job it is repeated for a while, because the job's task must first notice the start.
pub(crate) fn retry_during_job<T>(
    deadline: Deadline,
    step: impl Fn() -> Result<T, AgentError>,
) -> Result<T, AgentError> {
    let has_job = ordered().and_then(Result::ok).is_some_and(|vm| vm.chain.job.is_some());
    let deadline = deadline.at_most(JOB_WAIT.min(deadline.left() / 3));
    loop {
        match step() {
            Err(_) if has_job && !deadline.has_passed() => thread::sleep(RETRY_INTERVAL),
            outcome => return outcome,
        }
    }
}

/// Chooses the definition for a start, and records the start if the VM has a job. [`ordered`] then returns that definition.
pub(crate) fn begin_start(resource: &str, deadline: Deadline) -> Result<(), AgentError> {
    let Some(Ok(sent)) = ordered() else { return Ok(()) };
    let kept = NewerDefinitions::in_run_dir(&Paths::default().run_dir());
    let wait = deadline.at_most(JOB_WAIT.min(deadline.left() / 3));
    let mut chosen = latest(sent, wait, || stored(resource), |vm| kept.refusal(resource, vm))?;
    if chosen.chain.job.is_some() {
        let deadline = deadline.at_most(JOB_WAIT.min(deadline.left() / 3));
        chosen = loop {
            match note_start(resource) {
                Ok(noted) => break noted,
                Err(_) if !deadline.has_passed() => thread::sleep(RETRY_INTERVAL),
                Err(why) => {
                    let what = "a task is changing its disks, and the start cannot be recorded";
                    return Err(AgentError::generic(format!("{what}: {why}")));
                }
            }
        };
    }
    CHOSEN.get_or_init(|| chosen);
    Ok(())
}

/// Returns the later of the sent and the stored definition. While that is outdated, it waits for the daemon to store the newer one.
fn latest(
    sent: VmDefinition,
    deadline: Deadline,
    mut read_stored: impl FnMut() -> Option<VmDefinition>,
    refusal: impl Fn(&VmDefinition) -> Option<String>,
) -> Result<VmDefinition, AgentError> {
    let mut chosen = sent;
    loop {
        let generation = chosen.chain.generation;
        chosen = read_stored().filter(|now| now.chain.generation > generation).unwrap_or(chosen);
        match refusal(&chosen) {
            None => return Ok(chosen),
            // This code rules out all hosts. Another may not know the newer definition.
            Some(why) if deadline.has_passed() => return Err(AgentError::new(OcfCode::Configured, why)),
            Some(_) => thread::sleep(RETRY_INTERVAL),
        }
    }
}

fn note_start(resource: &str) -> Result<VmDefinition, String> {
    let daemon = cluster::daemon().ok_or("this host's daemon does not answer")?;
    let noted =
        daemon.by(format!("start of {resource}")).edit_chain(resource, VmDefinition::with_start_noted);
    noted.map_err(|failure| failure.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_start_from_an_outdated_chain_waits_for_the_newer_one_or_is_refused() {
        let vm = |generation| {
            let mut vm = VmDefinition::default();
            vm.chain.generation = generation;
            vm
        };
        let start = |sent, stored: &[u64], seconds| {
            let (mut stored, deadline) =
                (stored.iter().copied(), Deadline::after(Duration::from_secs(seconds)));
            let refusal = |vm: &VmDefinition| (vm.chain.generation < 5).then(|| "outdated".to_owned());
            let chosen = latest(vm(sent), deadline, || stored.next().map(vm), refusal);
            chosen.map(|vm| vm.chain.generation).map_err(|error| error.code)
        };
        assert_eq!(start(5, &[2], 0), Ok(5));
        assert_eq!(start(2, &[2, 5], 600), Ok(5));
        assert_eq!(start(2, &[2], 0), Err(OcfCode::Configured));
        assert_eq!(start(2, &[], 0), Err(OcfCode::Configured), "without a daemon");
    }
}
