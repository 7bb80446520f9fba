//! `hafen shutdown`.

use std::process::ExitCode;

use hafen_analysis::explain::names;
use hafen_operations::power::UnmanagedVm;
use hafen_terminal::guard::at_terminal;

use super::editing::{cluster, confirm_or_decline, guard_settings};
use crate::arguments::ConnectionOptions;
use crate::exit::{RecordedError, SOFTWARE, WrongInput};
use crate::target;

pub(super) fn all(
    connection: &ConnectionOptions,
    power_off: bool,
    within_ms: Option<u64>,
    yes: bool,
) -> anyhow::Result<ExitCode> {
    if !yes && !at_terminal() {
        return Err(WrongInput("this shuts down the whole cluster. Scripts give --yes".to_owned()).into());
    }
    let mut cluster = cluster(target::connect(connection)?, guard_settings(yes, &[]), "shutdown --all");
    let then = if power_off { "power off all hosts" } else { "stop Hafen on all hosts" };
    // A UPS may be running out, so a failure to warn must not prevent the shutdown.
    let unmanaged = cluster.unmanaged_by_host().unwrap_or_default();
    let vms = if within_ms.is_some() { cluster.unmanaged_vms(&unmanaged)? } else { Vec::new() };
    warn_of_unmanaged(&unmanaged, &vms);
    let shares = within_ms.map(|within_ms| cluster.divide_shutdown_ms(within_ms, &vms)).transpose()?;
    let (unmanaged_ms, rest_ms) = shares.unwrap_or_default();
    if !vms.is_empty() {
        let ids: Vec<String> = vms.iter().map(|vm| vm.id.clone()).collect();
        outln!(
            "Unmanaged VMs go first, and are powered off after {} s: {}.",
            unmanaged_ms / 1000,
            names(&ids)
        );
    }
    let limit_ms = rest_ms.map(|rest_ms| cluster.shutdown_limit_ms(rest_ms)).transpose()?;
    if let Some(limit_ms) = limit_ms {
        outln!("Each guest gets {} s to shut down, and is then powered off.", limit_ms / 1000);
    }
    confirm_or_decline(yes, &format!("Shut down all virtual machines and resources, and {then}?"))?;
    let left = cluster.shut_down_unmanaged(&vms, unmanaged_ms);
    for line in &left {
        eprintln!("warning: cannot shut down {line}");
    }
    let missed = cluster.shut_down_all(power_off, limit_ms)?;
    if !missed.is_empty() {
        eprintln!("warning: not in the cluster now, and not shut down: {}", names(&missed));
    }
    let everything = if unmanaged.is_empty() { "Everything" } else { "Everything else" };
    outln!("{everything} is shutting down. `hafen shutdown --cancel` takes that back.");
    cluster.await_shutdown()?;
    if !left.is_empty() {
        let text =
            format!("these VMs may still run. Shut them down on their hosts:\n  {}", left.join("\n  "));
        return Err(RecordedError(text, SOFTWARE).into());
    }
    outln!("{everything} has stopped, and this host has left the cluster. The others follow.");
    outln!("To start again, power the hosts on, or run `systemctl start hafen` on each.");
    Ok(ExitCode::SUCCESS)
}

/// Names the hosts that stay on, and what keeps running there. The command itself shuts down `vms`.
fn warn_of_unmanaged(unmanaged: &[(String, Vec<String>)], vms: &[UnmanagedVm]) {
    for (host, resources) in unmanaged {
        let kept: Vec<String> =
            resources.iter().filter(|id| vms.iter().all(|vm| vm.id != **id)).cloned().collect();
        if kept.is_empty() {
            eprintln!(
                "warning: {host} may stay on after its unmanaged VMs have stopped. Power it off yourself"
            );
        } else {
            eprintln!(
                "warning: {host} stays on and keeps running {}, which the cluster does not manage now. Stop that there yourself",
                names(&kept)
            );
        }
    }
}

pub(super) fn cancel(connection: &ConnectionOptions) -> anyhow::Result<ExitCode> {
    let missed = cluster(target::connect(connection)?, guard_settings(true, &[]), "shutdown --cancel")
        .cancel_shutdown()?;
    outln!("The cluster is not shutting down.");
    if !missed.is_empty() {
        outln!("Not in the cluster now: {}. Power on, or run `systemctl start hafen` there.", names(&missed));
    }
    Ok(ExitCode::SUCCESS)
}
