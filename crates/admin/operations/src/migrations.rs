//! Live migrations in progress: finds them in the status, and reads or aborts their transfers on the source.

use std::time::Duration;

use hafen_api::tasks::Progress;
use hafen_cib::{Cib, Element};
use hafen_vm_config::{VmAgent, WatchedVm, agent_name};
use serde::{Deserialize, Serialize};

use crate::{Cluster, Failure};

/// Timeout of the calls. A migration is followed without them if its source is slow.
const CALL_TIMEOUT: Duration = Duration::from_secs(8);

hafen_rpc::calls! {
    /// Reads the state of a VM's transfer from this host.
    "migration.read" => ReadTransfer { vm: WatchedVm } -> TransferReport, timeout = CALL_TIMEOUT;
    /// Aborts a VM's transfer from this host. Does nothing if there is none.
    "migration.abort" => AbortTransfer { vm: WatchedVm } -> (), timeout = CALL_TIMEOUT;
    /// Reads the transfers of libvirt's VMs from this host, each with its resource.
    "migration.list" => ListTransfers {} -> Vec<(String, TransferReport)>;
}

impl crate::ReadCall for ListTransfers {}

/// The state of a transfer on its source.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TransferReport {
    /// The size of the VM's memory. 0 if the hypervisor reports no figures.
    pub total_bytes: u64,
    /// Includes the memory that the guest has changed since it was sent.
    pub remaining_bytes: u64,
    pub sent_bytes: u64,
    pub elapsed_ms: u64,
    /// Whether the hypervisor can abort it, and the cluster then recovers without a restart.
    pub can_abort: bool,
}

/// A live migration whose memory is being sent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Migration {
    pub resource: String,
    pub source: String,
    pub target: String,
    /// `None` if the resource is no VM of Hafen's agents, or has several instances, or runs on a remote node.
    pub vm: Option<WatchedVm>,
}

/// Returns the operation records of all nodes, each with its node's state and its resource's name.
pub(crate) fn operations(cib: &Cib) -> impl Iterator<Item = (Element<'_>, &str, Element<'_>)> {
    cib.node_states().flat_map(|state| {
        let lists = state.children_named("lrm").flat_map(Element::children);
        lists.flat_map(Element::children).flat_map(move |history| {
            history.children().map(move |operation| (state, history.id().unwrap_or_default(), operation))
        })
    })
}

pub(crate) fn is_pending(operation: Element<'_>) -> bool {
    operation.attribute("op-status") == Some("-1")
}

fn is_transfer(operation: Element<'_>) -> bool {
    is_pending(operation) && operation.attribute("operation") == Some("migrate_to")
}

/// Returns the migrations in progress. The CIB must include the status.
#[must_use]
pub fn migrations(cib: &Cib) -> Vec<Migration> {
    let pending = operations(cib).filter(|(.., operation)| is_transfer(*operation));
    let found = pending.filter_map(|(state, resource, operation)| {
        Some(Migration {
            resource: resource.to_owned(),
            source: state.attribute("uname")?.to_owned(),
            target: operation.attribute("migrate_target")?.to_owned(),
            vm: own_vm(cib, resource).filter(|_| state.attribute("remote_node") != Some("true")),
        })
    });
    found.collect()
}

/// Removes the records of the migrations in progress, for which the scheduler would count each VM as running twice.
pub(crate) fn remove_transfers(cib: &mut Cib) {
    let pending = operations(cib).filter(|(.., operation)| is_transfer(*operation));
    for node in pending.map(|(.., operation)| operation.node()).collect::<Vec<_>>() {
        cib.document_mut().remove(node);
    }
}

fn own_vm(cib: &Cib, id: &str) -> Option<WatchedVm> {
    let resource = cib.resource(id)?;
    let agent = VmAgent::named(&agent_name(cib, resource.element()))?;
    let mut parents = std::iter::successors(resource.element().parent(), |parent| parent.parent());
    let has_instances = parents.any(|parent| matches!(parent.name(), "clone" | "master" | "bundle"));
    let is_own = matches!(agent, VmAgent::HafenQemu | VmAgent::HafenLibvirt | VmAgent::HafenXen);
    let parameter = |name| resource.instance_attribute(name).map(|value| value.trim().to_owned());
    (is_own && !has_instances).then(|| WatchedVm {
        id: id.to_owned(),
        agent: agent.as_str().to_owned(),
        name: parameter("name"),
        file: None,
        stored: None,
        state_dir: parameter("state_dir"),
    })
}

/// Asks the source for the state of a transfer. The report is empty if it does not answer.
pub(crate) fn read_transfer(cluster: &mut Cluster, migration: &Migration) -> TransferReport {
    let vm = migration.vm.clone();
    vm.and_then(|vm| cluster.call(&migration.source, &ReadTransfer { vm }).ok()).unwrap_or_default()
}

/// Returns the progress of a migration. `None` if its hypervisor reports no figures, or its source does not answer.
pub fn transfer_progress(cluster: &mut Cluster, migration: &Migration) -> Option<Progress> {
    let report = Some(read_transfer(cluster, migration)).filter(|report| report.total_bytes > 0)?;
    Some(report.progress(migration))
}

/// Aborts a transfer, and is safe to repeat. The cluster records a failed migration, and tries again if it still wants the move.
///
/// # Errors
/// The agent cannot recover from an abort, or the hypervisor refuses, as libvirt does in the last phase.
pub fn abort_transfer(cluster: &mut Cluster, migration: &Migration) -> Result<(), Failure> {
    let refusal = || Failure::Machine(format!("the migration of {} cannot be aborted", migration.resource));
    cluster.call(&migration.source, &AbortTransfer { vm: migration.vm.clone().ok_or_else(refusal)? })
}

impl TransferReport {
    /// The rate is the average of the whole transfer. The time left is an estimate, because the guest keeps changing its memory.
    pub(crate) fn progress(&self, migration: &Migration) -> Progress {
        let step = format!("Migrating {}", migration.resource);
        let plain = Progress { step, target: Some(migration.target.clone()), ..Progress::default() };
        if self.total_bytes == 0 {
            return plain;
        }
        let rate = self.sent_bytes.saturating_mul(1000).checked_div(self.elapsed_ms).filter(|rate| *rate > 0);
        Progress {
            done: Some(self.total_bytes.saturating_sub(self.remaining_bytes)),
            total: Some(self.total_bytes),
            is_bytes: true,
            rate_per_second: rate,
            seconds_left: rate.map(|rate| self.remaining_bytes.div_ceil(rate)),
            ..plain
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_progress_counts_changed_memory_as_not_done() {
        let migration =
            Migration { resource: "web".into(), source: "a".into(), target: "b".into(), vm: None };
        let report = TransferReport {
            total_bytes: 900,
            remaining_bytes: 300,
            sent_bytes: 1000,
            elapsed_ms: 10_000,
            can_abort: true,
        };
        let Progress { done, total, rate_per_second, seconds_left, target, .. } = report.progress(&migration);
        assert_eq!([done, total, rate_per_second, seconds_left], [600, 900, 100, 3].map(Some));
        assert_eq!(target.as_deref(), Some("b"));
        let begun = TransferReport { total_bytes: 900, remaining_bytes: 900, ..TransferReport::default() };
        assert_eq!(
            (begun.progress(&migration).done, begun.progress(&migration).seconds_left),
            (Some(0), None)
        );
        assert_eq!(TransferReport::default().progress(&migration).total, None);
    }
}
