//! Reads and aborts the transfer of a live migration from this host.
//!
//! An abort only breaks the transfer. It neither resumes nor destroys a copy: the agent reports the failure, and the cluster's
//! handover decides which copy continues.

use std::time::Duration;

use hafen_cib::Cib;
use hafen_hypervisor::libvirt::LibvirtDriver;
use hafen_hypervisor::libvirt::client::{Client, Domain, Job};
use hafen_hypervisor::libvirt::identity::DomainIdentity;
use hafen_hypervisor::qemu;
use hafen_hypervisor::qmp::{Qmp, QmpError};
use hafen_hypervisor::xen::notes::Notes;
use hafen_hypervisor::xen::transfer::Transfer;
use hafen_operations::migrations::{AbortTransfer, ListTransfers, ReadTransfer, TransferReport, migrations};
use hafen_sys::Deadline;
use hafen_vm_config::{VmAgent, WatchedVm};
use serde_json::Value;

/// Timeout of the hypervisor.
const TIMEOUT: Duration = Duration::from_secs(5);
/// Limit of the transfers in a list.
const LISTED_MAXIMUM: usize = 8;

/// Leaves out a plain QEMU. Its monitor socket takes one client at a time, so readers could keep its agent waiting.
pub(crate) fn list(_: ListTransfers) -> Result<Vec<(String, TransferReport)>, String> {
    let mut daemon = crate::host_requests::daemon()?;
    let host = daemon.brief_status().map_err(|error| error.to_string())?.host;
    let cib = daemon.cib(true).map_err(|error| error.to_string())?;
    let all = migrations(&Cib::parse(&cib).map_err(|error| error.to_string())?);
    let own = all.into_iter().filter(|one| one.source == host).filter_map(|one| one.vm);
    let own = own.filter(|vm| matches!(VmAgent::named(&vm.agent), Some(VmAgent::HafenLibvirt)));
    own.take(LISTED_MAXIMUM).map(|vm| Ok((vm.id.clone(), read(ReadTransfer { vm })?))).collect()
}

pub(crate) fn read(ReadTransfer { vm }: ReadTransfer) -> Result<TransferReport, String> {
    let abortable = TransferReport { can_abort: true, ..TransferReport::default() };
    match VmAgent::named(&vm.agent) {
        Some(VmAgent::HafenLibvirt) => {
            let Some((mut client, domain)) = kvm_domain(&vm)? else { return Ok(TransferReport::default()) };
            let job = migration_job(&mut client, &domain)?.unwrap_or_default();
            let Job { total_bytes, remaining_bytes, processed_bytes: sent_bytes, elapsed_ms } = job;
            Ok(TransferReport { total_bytes, remaining_bytes, sent_bytes, elapsed_ms, ..abortable })
        }
        Some(VmAgent::HafenXen) => Ok(abortable),
        Some(VmAgent::HafenQemu) => read_qemu(&vm).map_err(|error| error.to_string()),
        _ => Ok(TransferReport::default()),
    }
}

pub(crate) fn abort(AbortTransfer { vm }: AbortTransfer) -> Result<(), String> {
    match VmAgent::named(&vm.agent) {
        Some(VmAgent::HafenLibvirt) => {
            if let Some((mut client, domain)) = kvm_domain(&vm)?
                && migration_job(&mut client, &domain)?.is_some()
            {
                client.abort_job(&domain)?;
            }
            Ok(())
        }
        Some(VmAgent::HafenXen) => match Transfer::noted(&Notes::of(&vm.id)) {
            Some(transfer) if !transfer.cut(Deadline::after(TIMEOUT)) => {
                Err("xl migrate does not end".to_owned())
            }
            _ => Ok(()),
        },
        // The other agents have no handover, so the cluster would restart the VM.
        _ => Err(format!("{} cannot abort a migration", vm.agent)),
    }
}

/// Returns the VM's domain, if libvirt's QEMU driver runs it here. The Xen driver neither reports nor aborts a transfer.
fn kvm_domain(vm: &WatchedVm) -> Result<Option<(Client, Domain)>, String> {
    let Some(identity) = DomainIdentity::noted(&vm.id) else { return Ok(None) };
    let mut client = Client::open(LibvirtDriver::Qemu.uri(), Deadline::after(TIMEOUT))?;
    Ok(client.find(&identity)?.map(|domain| (client, domain)))
}

/// Returns the domain's job if it has the agent's mark. Any other job, such as a backup, is not the cluster's migration.
fn migration_job(client: &mut Client, domain: &Domain) -> Result<Option<Job>, String> {
    match client.metadata(domain)? {
        Some(_) => Ok(client.job(domain)?),
        None => Ok(None),
    }
}

fn read_qemu(vm: &WatchedVm) -> Result<TransferReport, QmpError> {
    let Some((instance, _)) = qemu::foreign::find(vm) else { return Ok(TransferReport::default()) };
    let deadline = Deadline::after(TIMEOUT);
    let state = Qmp::connect(&instance.monitor_socket(), deadline)?.execute(
        "query-migrate",
        Value::Null,
        deadline,
    )?;
    let bytes = |name: &str| state["ram"][name].as_u64().unwrap_or(0);
    Ok(TransferReport {
        total_bytes: bytes("total"),
        remaining_bytes: bytes("remaining"),
        sent_bytes: bytes("transferred"),
        elapsed_ms: state["total-time"].as_u64().unwrap_or(0),
        can_abort: false,
    })
}
