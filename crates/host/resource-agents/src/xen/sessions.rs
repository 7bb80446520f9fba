//! Moves a domain's processes out of login sessions.
//!
//! If `xl migrate` runs its receiver over ssh, the domain's device model and its `xl` watcher process begin in that login's
//! scope. systemd stops such scopes as soon as the host shuts down, and the VM would lose its devices before the drain reaches
//! it. So they are moved to the agent's cgroup, which also has the processes of the VMs that the agent started.

use std::fs;
use std::path::Path;

use hafen_hypervisor::xen::xl::Domain;

use super::vm::VmContext;

const CGROUPS: &str = "/sys/fs/cgroup";

/// A process's cgroup in the unified hierarchy.
fn cgroup_of(process: &str) -> Option<String> {
    let text = fs::read_to_string(format!("/proc/{process}/cgroup")).ok()?;
    text.lines().find_map(|line| line.strip_prefix("0::")).map(str::to_owned)
}

fn is_of_a_user(cgroup: &str) -> bool {
    cgroup.starts_with("/user.slice/")
}

fn is_device_model(pid: u32, domain: &Domain) -> bool {
    let line = fs::read_to_string(format!("/proc/{pid}/cmdline")).unwrap_or_default();
    line.split('\0').skip_while(|word| *word != "-xen-domid").nth(1) == Some(&domain.id.to_string())
}

pub(super) fn leave(vm: &VmContext<'_>, domain: &Domain) {
    let Some(own) = cgroup_of("self").filter(|own| !is_of_a_user(own)) else { return };
    let models =
        hafen_sys::process_ids().unwrap_or_default().into_iter().filter(|pid| is_device_model(*pid, domain));
    let watchers = vm.watchers().unwrap_or_default().into_iter().map(|watcher| watcher.process.pid);
    for pid in models.chain(watchers).map(|pid| pid.to_string()) {
        if cgroup_of(&pid).is_some_and(|cgroup| is_of_a_user(&cgroup))
            && let Err(error) =
                fs::write(Path::new(CGROUPS).join(own.trim_start_matches('/')).join("cgroup.procs"), &pid)
        {
            eprintln!(
                "WARNING: process {pid} of {} stays in a login session, and ends with it: {error}",
                vm.name
            );
        }
    }
}
