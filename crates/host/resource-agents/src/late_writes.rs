//! Makes a VM's stop wait for a sign of life of its disk files.
//!
//! A process that is killed on NFS ends at once, and leaves its writes queued. The cluster holds such a VM only if its probes find
//! the storage silent before the stop has ended. So the stop reads each file once the VM is gone, and ends when all have answered
//! or the probes have had their time. Otherwise a VM that ends in the first seconds of a silence would start elsewhere.
//!
//! Block devices need no read: a process cannot end while it has I/O in flight on one.

use std::process::Command;
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use hafen_health::{SAMPLES_EVERY_MS, SILENT_AFTER_MS, STORAGE_PROBE_EVERY_MS};
use hafen_hypervisor::outcome::OcfCode;
use hafen_hypervisor::program;
use hafen_sys::Deadline;
use hafen_vm_definition::{PathRole, VmDefinition};

use crate::operation::OperationMeta;

/// The time in which the probes find a silence, and the cluster learns of it.
const DETECTION: Duration =
    Duration::from_millis(STORAGE_PROBE_EVERY_MS + SILENT_AFTER_MS + 3 * SAMPLES_EVERY_MS);

/// Runs an action of a VM's agent, and the reads after a stop. They never change its result. `disks` returns the disks that the VM
/// writes.
pub(crate) fn with_last_read(action: &str, agent: fn(&str) -> i32, disks: fn() -> Vec<String>) -> i32 {
    let deadline =
        Deadline::after(OperationMeta::from_variables(|name| std::env::var(name).ok()).own_limit());
    let status = agent(action);
    if action == "stop" && status == OcfCode::Success.exit_status() {
        let files = move || disks().into_iter().filter(|source| is_file(source)).collect();
        if !all_answer(files, deadline.at_most(DETECTION)) {
            eprintln!("WARNING: its disks do not answer, so writes may still be queued");
        }
    }
    status
}

/// Returns the disks of the definition that the cluster stores. The probes know no others.
pub(crate) fn stored_disks() -> Vec<String> {
    let stored = || {
        let resource = std::env::var("OCF_RESOURCE_INSTANCE").ok()?;
        VmDefinition::stored(&crate::cluster::configuration()?, &resource)?.ok()
    };
    // A merge writes the lower layers too.
    let disks = stored().map(|guest| [guest.snapshot_layers(), guest.disks].concat()).unwrap_or_default();
    disks.into_iter().filter(|disk| disk.role == PathRole::Disk).map(|disk| disk.source).collect()
}

/// Returns the disks of `ocf:hafen:qemu`.
pub(crate) fn qemu_disks() -> Vec<String> {
    let disks = std::env::var(format!("{}disk", crate::PARAMETER)).unwrap_or_default();
    disks.split_whitespace().map(str::to_owned).collect()
}

/// Whether a disk is a file. Only its name can tell, since its storage may hang.
fn is_file(source: &str) -> bool {
    source.starts_with('/') && !source.starts_with("/dev/")
}

/// Whether a read of each file returns in time. An error is an answer too.
fn all_answer(files: impl FnOnce() -> Vec<String> + Send + 'static, deadline: Deadline) -> bool {
    let (done, outcome) = mpsc::channel();
    // A child reads, because a thread that hangs on a disk would keep the agent from exiting.
    thread::spawn(move || {
        for file in files() {
            let mut read = Command::new("dd");
            read.arg(format!("if={file}")).args(["of=/dev/null", "iflag=direct", "bs=4096", "count=1"]);
            let _ = program::run(&mut read, deadline);
        }
        let _ = done.send(!deadline.has_passed());
    });
    outcome.recv_timeout(deadline.left()).unwrap_or(false)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_read_that_hangs_makes_a_stop_wait() {
        let folder = tempfile::tempdir().expect("a folder");
        let [disk, missing, pipe] =
            ["disk", "missing", "pipe"].map(|name| folder.path().join(name).display().to_string());
        std::fs::write(&disk, [0; 4096]).expect("a disk");
        assert!(Command::new("mkfifo").arg(&pipe).status().expect("it runs").success());
        assert!(all_answer(move || vec![disk, missing], Deadline::after(Duration::from_secs(300))));
        assert!(!all_answer(move || vec![pipe], Deadline::after(Duration::from_millis(200))));
        assert_eq!(["/nfs/a.img", "/dev/vg/a", "rbd://host/a"].map(is_file), [true, false, false]);
    }
}
