//! Keeps two VMs from running on one disk.
//!
//! An import or an edit refuses the disk of another VM, but a definition also follows `virsh attach-disk`. QEMU's locks on a block device do
//! not reach other hosts, so both VMs would start and write it. The cluster records a start on all hosts before its agent runs. Of two VMs
//! that start together, at least one therefore sees the other.

use std::path::Path;
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use hafen_api::{ResourceReport, ResourceState, StatusReport};
use hafen_cib::Cib;
use hafen_hypervisor::images::footprint;
use hafen_hypervisor::outcome::{AgentError, OcfCode};
use hafen_operations::is_unfit;
use hafen_sys::Deadline;
use hafen_vm_config::DEFINITION;
use hafen_vm_definition::{Disk, PathRole};

use crate::cluster;

/// Timeout for resolving the paths of other VMs. Their storage may hang, which must not keep this VM down.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(2);
/// The pause between two checks of a VM that is starting or stopping.
const INTERVAL: Duration = Duration::from_secs(1);

/// Refuses a start while another VM may write one of these disks.
pub(crate) fn refuse_disks_in_use(disks: &[Disk], deadline: Deadline) -> Result<(), AgentError> {
    let instance = std::env::var("OCF_RESOURCE_INSTANCE").unwrap_or_default();
    let vm = instance.split(':').next().unwrap_or_default();
    let Some(cib) = cluster::configuration() else { return Ok(()) };
    // Skip pairs in which neither VM has a stored definition: plain QEMU parameters cannot mark a disk as shareable.
    let is_stored = |id: &str| cib.resource(id).is_some_and(|one| one.meta(DEFINITION).is_some());
    let mut others = cluster::configured_disks(&cib);
    others.retain(|(other, _)| other != vm && (is_stored(vm) || is_stored(other)));
    let own = disks.iter().filter(|disk| disk.role == PathRole::Disk).cloned().collect();
    for (other, disk) in shared(own, others) {
        loop {
            match cluster::status().map_or(Verdict::Wait, |status| verdict(&cib, &status, vm, &other)) {
                Verdict::Start => break,
                Verdict::Wait if deadline.left() > 2 * INTERVAL => thread::sleep(INTERVAL),
                Verdict::Wait | Verdict::Refuse => {
                    let what = format!("{disk} is also a disk of {other}, which is not stopped");
                    let fix =
                        format!("Detach it or stop {other}, then run `hafen crm resource cleanup {vm}`");
                    return Err(AgentError::new(OcfCode::Configured, format!("{what}. {fix}")));
                }
            }
        }
    }
    Ok(())
}

/// Returns the VMs that write to one of the disks in `own`, each with that disk's source.
fn shared(own: Vec<Disk>, others: Vec<(String, Disk)>) -> Vec<(String, String)> {
    let find = |own: &[Disk], (vm, theirs): &(String, Disk), overlap: &dyn Fn(&str, &str) -> bool| {
        let is_shared =
            |disk: &&Disk| (disk.is_exclusive() || theirs.is_exclusive()) && disk.may_be(theirs, overlap);
        own.iter().find(is_shared).map(|disk| (vm.clone(), disk.source.clone()))
    };
    let mut found: Vec<_> = others.iter().filter_map(|other| find(&own, other, &|_, _| false)).collect();
    let (sender, resolved) = mpsc::channel();
    thread::spawn(move || {
        others.iter().filter_map(|other| find(&own, other, &overlap)).try_for_each(|one| sender.send(one))
    });
    let deadline = Deadline::after(RESOLVE_TIMEOUT);
    found.extend(std::iter::from_fn(|| resolved.recv_timeout(deadline.left()).ok()));
    found
}

/// Whether two disk sources overlap. Resolving libvirt's `POOL/VOLUME` runs virsh, so that is done only if both end in the same
/// name.
fn overlap(one: &str, other: &str) -> bool {
    let are_paths = one.starts_with('/') && other.starts_with('/');
    (are_paths || Path::new(one).file_name() == Path::new(other).file_name())
        && footprint(one, false).overlaps(&footprint(other, false))
}

#[derive(Debug, PartialEq, Eq)]
enum Verdict {
    Start,
    Wait,
    Refuse,
}

/// Whether `vm` may start, given that `other` names one of its disks. If both are starting, the first by name waits for the other's refusal.
fn verdict(cib: &Cib, status: &StatusReport, vm: &str, other: &str) -> Verdict {
    // If no host has the disks of both, one path can be a different local disk for each.
    let is_apart = |host: &str| is_unfit(cib, vm, host) || is_unfit(cib, other, host);
    let has_common_host = status.hosts.iter().any(|host| !is_apart(&host.name));
    let found = status.resources.iter().find(|one| one.id == other && has_common_host);
    let Some(ResourceReport { state, reason, .. }) = found else { return Verdict::Start };
    match state {
        ResourceState::Stopped | ResourceState::Failed => Verdict::Start,
        ResourceState::Stopping => Verdict::Wait,
        // A failed start counts as running until the stop that follows it.
        ResourceState::Running if !reason.is_empty() => Verdict::Wait,
        ResourceState::Starting if vm < other => Verdict::Wait,
        _ => Verdict::Refuse,
    }
}

#[cfg(test)]
mod tests {
    use hafen_api::HostReport;

    use super::*;

    fn verdict_of(vm: &str, state: &str, bans: &[(&str, &str)]) -> Verdict {
        let ban = |(vm, host): &(&str, &str)| {
            format!(r#"<rsc_location id="{vm}-unfit-{host}" rsc="{vm}" node="{host}" score="-INFINITY"/>"#)
        };
        let bans: String = bans.iter().map(ban).collect();
        let cib = Cib::parse(&format!(
            "<cib><configuration><constraints>{bans}</constraints></configuration></cib>"
        ));
        let status = StatusReport {
            hosts: ["host1", "host2"]
                .map(|name| HostReport { name: name.into(), ..HostReport::default() })
                .into(),
            resources: vec![ResourceReport {
                id: "b".into(),
                state: state.into(),
                ..ResourceReport::default()
            }],
            ..StatusReport::default()
        };
        verdict(&cib.expect("a CIB"), &status, vm, "b")
    }

    #[test]
    fn a_vm_starts_only_if_the_other_is_stopped_or_has_no_host_in_common() {
        for state in ["running", "migrating", "blocked", "unknown"] {
            assert_eq!(verdict_of("a", state, &[("a", "host1")]), Verdict::Refuse);
            assert_eq!(verdict_of("a", state, &[("a", "host1"), ("b", "host2")]), Verdict::Start);
        }
        assert_eq!(verdict_of("a", "stopped", &[]), Verdict::Start);
        assert_eq!(["a", "c"].map(|vm| verdict_of(vm, "starting", &[])), [Verdict::Wait, Verdict::Refuse]);
    }

    #[test]
    fn a_disk_may_be_shared_only_if_both_vms_mark_it() {
        let disk = |is_shareable| Disk { is_shareable, ..Disk::raw("vda", "/nowhere/disk") };
        let is_free = |own, theirs| shared(vec![disk(own)], vec![("b".into(), disk(theirs))]).is_empty();
        assert_eq!([is_free(true, true), is_free(true, false), is_free(false, true)], [true, false, false]);
    }
}
