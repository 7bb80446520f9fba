//! `hafen shutdown`.

use std::process::ExitCode;

use hafen_analysis::explain::names;
use hafen_terminal::guard::at_terminal;

use super::editing::{cluster, confirm_or_decline, guard_settings};
use crate::arguments::ConnectionOptions;
use crate::exit::WrongInput;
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
    for (host, resources) in &unmanaged {
        eprintln!(
            "warning: {host} stays on and keeps running {}, which the cluster does not manage now. Stop that there yourself",
            names(resources)
        );
    }
    let limit_ms = within_ms.map(|within_ms| cluster.shutdown_limit_ms(within_ms)).transpose()?;
    if let Some(limit_ms) = limit_ms {
        outln!("Each guest gets {} s to shut down, and is then powered off.", limit_ms / 1000);
    }
    confirm_or_decline(yes, &format!("Shut down all virtual machines and resources, and {then}?"))?;
    let missed = cluster.shut_down_all(power_off, limit_ms)?;
    if !missed.is_empty() {
        eprintln!("warning: not in the cluster now, and not shut down: {}", names(&missed));
    }
    let everything = if unmanaged.is_empty() { "Everything" } else { "Everything else" };
    outln!("{everything} is shutting down. `hafen shutdown --cancel` takes that back.");
    cluster.await_shutdown()?;
    outln!("{everything} has stopped, and this host has left the cluster. The others follow.");
    outln!("To start again, power the hosts on, or run `systemctl start hafen` on each.");
    Ok(ExitCode::SUCCESS)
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
