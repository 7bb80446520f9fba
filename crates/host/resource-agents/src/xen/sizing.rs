//! Implements `allow_mem_management` and `autoset_utilization_*`. Failures are only warnings, since the VM runs without them.

use hafen_hypervisor::outcome::AgentError;
use hafen_hypervisor::program::tool;
use hafen_hypervisor::xen::state::CopyState;
use hafen_hypervisor::xen::xl::{Domain, Xl};

use super::vm::VmContext;

/// Minimum memory for a VM. Ballooning it further is likely to crash the guest.
const SHARE_MINIMUM_MIB: u64 = 128;

/// Gives the host's VMs equal shares of its memory, and leaves `spare` shares free.
pub(super) fn share_memory(vm: &VmContext<'_>, spare: u64) {
    let xl = vm.xl.within(vm.xl.deadline.left() / 3);
    if vm.parameters.manages_memory
        && let Err(error) = balloon(xl, vm.parameters.reserved_mib, spare)
    {
        eprintln!("WARNING: allow_mem_management: {error}");
    }
}

fn balloon(xl: Xl, reserved_mib: u64, spare: u64) -> Result<(), AgentError> {
    let mut domains = xl.guests()?;
    domains.retain(|domain| CopyState::of(domain) == CopyState::Running);
    let total_mib: u64 = xl.info()?.value("total_memory").parse().unwrap_or_default();
    let share_mib = total_mib.saturating_sub(reserved_mib) / (domains.len() as u64 + spare).max(1);
    if share_mib < SHARE_MINIMUM_MIB {
        return Err(AgentError::generic(format!("{share_mib} MiB for each guest is too little")));
    }
    let resize = |domain: &Domain| {
        let most_mib =
            xl.config(domain)?["b_info"]["max_memkb"].as_u64().map_or(domain.memory_mib, |kib| kib / 1024);
        xl.on(domain, "mem-set", &[&format!("{}m", share_mib.min(most_mib))])
    };
    for error in domains.iter().filter_map(|domain| resize(domain).err()) {
        eprintln!("WARNING: allow_mem_management: {error}");
    }
    Ok(())
}

pub(super) fn set_utilization(vm: &VmContext<'_>, domain: &Domain) {
    let parameters = vm.parameters;
    let call = |words: &[&str]| {
        let common = ["crm_resource", "--utilization", "--resource", &parameters.resource];
        tool(&[&common, words].concat(), vm.xl.deadline)
    };
    for (is_wanted, name, value) in
        [(parameters.sets_cpu, "cpu", domain.cpus), (parameters.sets_memory, "hv_memory", domain.memory_mib)]
    {
        let value = value.to_string();
        if is_wanted
            && call(&["--get-parameter", name]).as_ref() != Ok(&value)
            && let Err(why) = call(&["--set-parameter", name, "--parameter-value", &value])
        {
            eprintln!("WARNING: cannot set the utilization {name}: {why}");
        }
    }
}
