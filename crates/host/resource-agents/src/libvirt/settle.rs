//! Prepares a domain's disks for a stop.

use std::time::Duration;

use hafen_hypervisor::libvirt::disks::recorded_domain;

use super::vm::VmContext;

/// How long a stop waits for the cluster to store a change of the disks.
const RECORD_WAIT: Duration = Duration::from_secs(3);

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
