//! Prepares a domain's disks for a stop or a migration.

use std::path::Path;
use std::time::Duration;

use hafen_hypervisor::libvirt::client::{Client, Domain};
use hafen_hypervisor::libvirt::disks::recorded_domain;
use hafen_hypervisor::libvirt::qemu;
use hafen_hypervisor::outcome::AgentError;
use hafen_vm_definition::{ChainJobKind, Disk, VmDefinition};

use super::vm::VmContext;

/// How long a stop waits for the cluster to store a change of the disks.
const RECORD_WAIT: Duration = Duration::from_secs(3);

/// Cancels the block jobs of a snapshot's deletion or a disk's move, which would hold up a drain. The definition's chain has all
/// writes without them, and their task goes on after the migration.
pub(super) fn cancel_chain_job(vm: &VmContext, client: &mut Client, domain: &Domain, disks: &[Disk]) {
    if crate::chain::stored(&vm.parameters.resource).is_some_and(|stored| stored.chain.job.is_some()) {
        for disk in disks.iter().filter(|disk| disk.is_exclusive()) {
            // libvirt refuses this for a disk that has no job.
            let _ = client.until(vm.soon()).abort_block_job(domain, &disk.target);
        }
        settle_disks(vm);
    }
}

/// Refuses a migration while QEMU has an overlay that libvirt has forgotten. The target would open the layer below it.
pub(super) fn must_know_overlays(vm: &VmContext, running: &VmDefinition) -> Result<(), AgentError> {
    let is_in_snapshot = |stored: &VmDefinition| {
        stored.chain.job.as_ref().is_some_and(|job| matches!(job.kind, ChainJobKind::Create { .. }))
    };
    let Some(stored) = crate::chain::stored(&vm.parameters.resource).filter(is_in_snapshot) else {
        return Ok(());
    };
    let mut unknown = stored.disks.iter().filter(|disk| disk.is_exclusive() && !running.uses(&disk.source));
    match unknown.find(|disk| qemu::has_open(&vm.identity, Path::new(&disk.source))) {
        Some(disk) => Err(AgentError::generic(format!(
            "QEMU has opened {}, but libvirt has not recorded that. Stop the VM, and start it again",
            disk.source
        ))),
        None => Ok(()),
    }
}

/// Cancels a domain's block jobs before a stop, and waits until the cluster has stored its disks. The next start is refused otherwise.
pub(super) fn settle_disks(vm: &VmContext) {
    let Some(running) =
        recorded_domain(&vm.identity).filter(|running| running.has_unrecorded_disks().is_some())
    else {
        return;
    };
    for job in running.running_jobs() {
        let cancelled = vm.connect(vm.soon()).and_then(|mut client| match client.find(&vm.identity)? {
            Some(domain) => client.abort_block_job(&domain, &job.target),
            None => Ok(()),
        });
        if let Err(error) = cancelled {
            eprintln!("WARNING: cannot cancel the block job of {}: {error}", job.target);
        }
    }
    let is_stored =
        || recorded_domain(&vm.identity).is_none_or(|running| running.has_unrecorded_disks() != Some(true));
    vm.deadline.at_most(RECORD_WAIT).poll(|| is_stored().then_some(()));
}
