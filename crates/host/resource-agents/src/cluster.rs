//! Queries that the VM agents send to the daemon before a start or a migration. If no daemon answers, the agents continue without
//! that information, except for the comparison of CPUs.

use std::path::{Path, PathBuf};
use std::thread;
use std::time::Duration;

use hafen_api::StatusReport;
use hafen_cib::Cib;
use hafen_client::{Client, SHORT_REPLY_TIMEOUT, SOCKET_PATH};
use hafen_hypervisor::files::real;
use hafen_hypervisor::outcome::{AgentError, OcfCode};
use hafen_hypervisor::overlays;
use hafen_operations::hypervisor::{ForeignImage, ImageFormat, Overlay};
use hafen_operations::{Cluster, Failure};
use hafen_site_config::Site;
use hafen_sys::Deadline;
use hafen_vm_config::virtual_machines;
use hafen_vm_definition::{Disk, PathRole, Tpm, VmDefinition};

/// How long a comparison of CPUs is tried again. It outlasts a restart of either daemon.
const CPU_WAIT: Duration = Duration::from_secs(10);
const CPU_RETRY_INTERVAL: Duration = Duration::from_millis(500);

pub(crate) fn daemon() -> Option<Cluster> {
    Client::connect(SOCKET_PATH.as_ref(), SHORT_REPLY_TIMEOUT).ok().map(Cluster::of_daemon)
}

pub(crate) fn configuration() -> Option<Cib> {
    daemon()?.cib(false).ok()
}

/// Returns a host's address in the site file's migration network.
pub(crate) fn migration_address(host: &str) -> Option<std::net::IpAddr> {
    Site::stored(&configuration()?).ok()??.migration_addresses.remove(host)
}

pub(crate) fn status() -> Option<StatusReport> {
    daemon()?.client()?.status().ok()
}

/// Whether this host is shutting down. A VM that does not migrate is then stopped.
pub(crate) fn is_draining() -> bool {
    status().is_some_and(|status| {
        status.hosts.iter().any(|host| host.name == status.host && host.attributes.contains_key("shutdown"))
    })
}

/// Whether a bridge of VMs fails on this host.
pub(crate) fn has_failed_bridge() -> bool {
    status().is_some_and(|status| {
        status.health.bridge_faults.iter().any(|fault| fault.host == status.host && fault.state.is_fault())
    })
}

/// Has the cluster keep a VM off whose guest has shut down. Returns false if its setting says otherwise, or nothing was stored.
pub(crate) fn keep_off(resource: &str) -> bool {
    let origin = format!("shutdown inside the guest {resource}");
    daemon().is_some_and(|cluster| {
        let kept = cluster.by(origin).keep_off_after_shutdown(resource);
        kept.inspect_err(|error| eprintln!("WARNING: cannot keep {resource} off: {error}")).unwrap_or(false)
    })
}

/// Repeats a comparison of CPUs until the deadline, and refuses the migration if it gets no answer.
///
/// Returns `None` if the migration goes on unchecked: the target's release cannot answer, or a refusal would stop the VM.
fn await_comparison<T>(
    target: &str,
    deadline: Deadline,
    mut compare: impl FnMut() -> Result<T, Failure>,
    would_stop: impl FnOnce() -> bool,
) -> Result<Option<T>, AgentError> {
    let failure = loop {
        match compare() {
            Ok(answer) => return Ok(Some(answer)),
            Err(Failure::Unsupported { .. }) => return Ok(None),
            Err(failure) if deadline.has_passed() => break failure,
            Err(_) => thread::sleep(CPU_RETRY_INTERVAL),
        }
    };
    let what = format!("this host's CPU cannot be compared with that of {target} ({failure})");
    if would_stop() {
        eprintln!("WARNING: {what}. The VM migrates all the same, because this host shuts down");
        return Ok(None);
    }
    Err(AgentError::generic(format!("{what}. Run `hafen check`, and try again")))
}

/// Compares this host's CPU with the target's. Returns `None` if the agent runs without Hafen's daemon.
fn compare_cpus<T>(
    target: &str,
    compare: impl Fn(&mut Cluster) -> Result<T, Failure>,
) -> Result<Option<T>, AgentError> {
    if !Path::new(SOCKET_PATH).exists() {
        return Ok(None);
    }
    let attempt = || match daemon() {
        Some(mut cluster) => compare(&mut cluster),
        None => Err(Failure::Silent("this host's daemon does not answer".to_owned())),
    };
    await_comparison(target, Deadline::after(CPU_WAIT), attempt, is_draining)
}

/// Refuses to migrate a VM that uses the host's CPU model to a host that lacks some of its features. The hypervisor would allow
/// it, and the guest would crash when it uses one.
pub(crate) fn refuse_lesser_cpu(target: &str) -> Result<(), AgentError> {
    match compare_cpus(target, |cluster| cluster.cpu_features_lacking_on(target))? {
        Some(lacking) if !lacking.is_empty() => Err(AgentError::generic(format!(
            "the VM uses this host's CPU, and that of {target} lacks {}",
            lacking.join(", ")
        ))),
        _ => Ok(()),
    }
}

/// Refuses to migrate a VM between Intel and AMD. Its guest has adapted to the vendor when it booted, and can crash on the other.
pub(crate) fn refuse_other_vendor(target: &str) -> Result<(), AgentError> {
    match compare_cpus(target, |cluster| cluster.other_cpu_vendor_on(target))?.flatten() {
        Some([own, theirs]) => Err(AgentError::generic(format!(
            "this host's CPU is from {own}, and that of {target} from {theirs}"
        ))),
        None => Ok(()),
    }
}

/// Returns the disks that the cluster's VMs write to, each with its VM's resource id.
pub(crate) fn configured_disks(cib: &Cib) -> Vec<(String, Disk)> {
    let mut all = Vec::new();
    for vm in virtual_machines(cib) {
        let stored = VmDefinition::stored(cib, &vm.id).and_then(Result::ok).into_iter().flat_map(|guest| {
            let layers = guest.snapshot_layers();
            guest.disks.into_iter().chain(layers)
        });
        let format =
            cib.resource(&vm.id).and_then(|one| one.instance_attribute("disk_format")).unwrap_or("raw");
        let plain = vm
            .definition
            .iter()
            .flat_map(|plain| &plain.disks)
            .map(|file| Disk { format: format.to_owned(), ..Disk::raw("", file) });
        let written = stored.chain(plain).filter(|disk| disk.role == PathRole::Disk);
        all.extend(written.map(|disk| (vm.id.clone(), disk)));
    }
    all
}

/// Returns the entries of [`configured_disks`], each with the resolved path of its file.
fn written_disks() -> Vec<(String, Disk, PathBuf)> {
    let all = configured_disks(&configuration().unwrap_or_default()).into_iter();
    all.filter_map(|(vm, disk)| real(&disk.source).ok().map(|file| (vm, disk, file))).collect()
}

/// Refuses a start if a disk's backing file is a disk of another VM, and was modified later than the disk.
fn refuse_changed_bases(resource: &str, disks: &[Disk]) -> Result<(), AgentError> {
    let changed: Vec<_> = disks
        .iter()
        .flat_map(|disk| overlays::newer_bases(disk).into_iter().map(|base| (&disk.source, base)))
        .collect();
    let written = if changed.is_empty() { Vec::new() } else { written_disks() };
    for (disk, base) in changed {
        if let Some((other, ..)) = written.iter().find(|(vm, _, file)| vm != resource && *file == base) {
            let base = base.display();
            let what = format!(
                "{disk} is probably damaged: its backing file {base} is a disk of {other}, and has changed since"
            );
            return Err(AgentError::new(
                OcfCode::Configured,
                format!("{what}. Restore that file. If its content is the same, run `touch {disk}`"),
            ));
        }
    }
    Ok(())
}

/// Refuses a start from a disk that may be older than the guest's last writes.
pub(crate) fn refuse_stale_disks(
    resource: &str,
    vm: &VmDefinition,
    is_stored: bool,
) -> Result<(), AgentError> {
    let refuse = |what: String| {
        let fix = match is_stored {
            true => format!("Choose one with `hafen vm resolve {resource} --keep FILE`"),
            false => "Name the right one in the VM's file or resource, and move the other away".to_owned(),
        };
        Err(AgentError::new(OcfCode::Configured, format!("{what}. {fix}")))
    };
    if let Some(job) = vm.disk_log.jobs.first() {
        return refuse(format!(
            "{} was being moved from {} to {} when the VM ended, so either may be outdated. {}",
            job.target,
            job.from,
            job.to,
            job.advice()
        ));
    }
    refuse_changed_bases(resource, &vm.disks)?;
    let mut found = overlays::newer(vm);
    let written = if found.is_empty() { Vec::new() } else { written_disks() };
    let owner =
        |overlay: &Overlay| written.iter().find(|(.., file)| file.as_os_str() == overlay.file.as_str());
    // A guest can write a header to its raw disk that names any file as its backing file.
    found.retain(|overlay| owner(overlay).is_none_or(|(_, disk, _)| disk.format != "raw"));
    if let Some((base, other)) = found.iter().find_map(|overlay| Some((&overlay.base, &owner(overlay)?.0))) {
        let what = format!(
            "{base} is a backing file of {other}, which this start would damage. Start a copy from `hafen vm clone`"
        );
        return Err(AgentError::new(OcfCode::Configured, what));
    }
    found.first().map_or(Ok(()), |overlay| {
        refuse(format!("the disk {} has the newer overlay {}", overlay.base, overlay.file))
    })
}

/// Returns another host that has this file.
fn other_host_with(path: &str) -> Option<String> {
    let (status, mut cluster) = (status()?, daemon()?);
    let others = status.hosts.iter().filter(|host| host.name != status.host && host.is_member());
    others.map(|host| host.name.clone()).find(|host| {
        let mut file =
            ForeignImage { format: Some(ImageFormat::Raw), ..ForeignImage::file(path, Some(host)) };
        matches!(cluster.try_inspect_image(&mut file), Ok(Ok(_)))
    })
}

/// Refuses a start for which libvirt would make a new TPM, although another host has the VM's. The cluster then tries the next host.
///
/// The bans for a TPM's state need a running VM, so one that was adopted while it was off has none.
pub(crate) fn refuse_missing_tpm(vm: &VmDefinition) -> Result<(), AgentError> {
    let Tpm::Emulated(path) = vm.tpm() else { return Ok(()) };
    if Path::new(&path).exists() {
        return Ok(());
    }
    other_host_with(&path).map_or(Ok(()), |host| {
        Err(AgentError::generic(format!(
            "the state of its TPM, {path}, is on {host} and not here. Start the VM there, or move that folder to shared storage"
        )))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cpus_that_cannot_be_compared_refuse_a_migration_unless_that_stops_the_vm() {
        let silent = || Err::<u8, _>(Failure::Silent("no answer".to_owned()));
        let older = || Err::<u8, _>(Failure::Unsupported { host: "b".to_owned(), method: "needs" });
        let now = Deadline::after(Duration::ZERO);
        assert!(await_comparison("b", now, silent, || false).is_err());
        assert!(matches!(await_comparison("b", now, silent, || true), Ok(None)));
        assert!(matches!(await_comparison("b", now, older, || false), Ok(None)));

        let mut answers = [silent(), Ok(7)].into_iter();
        let late = || answers.next().expect("two attempts at most");
        assert!(matches!(await_comparison("b", Deadline::after(CPU_WAIT), late, || true), Ok(Some(7))));
    }
}
