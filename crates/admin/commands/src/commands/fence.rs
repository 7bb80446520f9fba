//! `hafen fence`.

mod add;
mod change;
mod drill;
mod history;
mod parameters;
pub(super) mod self_fencing;

use std::collections::BTreeSet;
use std::process::ExitCode;
use std::time::Duration;

use hafen_api::{FenceCheck, FenceOutcome, FenceRecord, HostReport, NodeState, StatusReport};
use hafen_client::{Client, ClientError};
use hafen_operations::self_fencing::{LeaseRemoval, second_reset_warning};
use hafen_operations::{Cluster, Fence};

use super::editing::{cluster, guard_settings};
use super::text::{confirm, wrapped};
use crate::arguments::{ConnectionOptions, FenceCommand, HostConfirmation};
use crate::exit::WrongInput;
use crate::target;

/// Limit of the wait for the result of a fencing.
const FENCING_TIMEOUT: Duration = Duration::from_secs(300);

pub(super) fn run(command: FenceCommand, connection: &ConnectionOptions) -> anyhow::Result<ExitCode> {
    match command {
        FenceCommand::History { target, verbose, json } => {
            history::run(target, verbose, json, connection)?;
        }
        FenceCommand::Now { target, off, confirmation } => {
            return now(&target, off, &confirmation, connection);
        }
        FenceCommand::Confirm { target, confirmation } => confirm_off(&target, &confirmation, connection)?,
        FenceCommand::Drill { target: Some(host), real: true, by, json, confirmation } => {
            return drill::real(&host, by.as_deref(), json, &confirmation, connection);
        }
        FenceCommand::Drill { target, json, .. } => return drill::run(target.as_deref(), json, connection),
        FenceCommand::Add(options)
            if [self_fencing::DISK, self_fencing::WATCHDOG].contains(&options.agent.as_str()) =>
        {
            self_fencing::add(&options, connection)?;
        }
        FenceCommand::Add(options) => add::run(&options, connection)?,
        FenceCommand::Change(options) => change::change(&options, connection)?,
        FenceCommand::Remove { device, force, disk_is_gone } => {
            change::remove(&device, LeaseRemoval { force, is_disk_gone: disk_is_gone }, connection)?;
        }
        FenceCommand::Disarm { force } => self_fencing::disarm(force, connection)?,
        FenceCommand::Arm { assume_yes } => self_fencing::arm(assume_yes.yes, connection)?,
        FenceCommand::Forget { target, .. } => forget(target, connection)?,
    }
    Ok(ExitCode::SUCCESS)
}

/// Connects with a timeout that is long enough for a fencing.
pub(super) fn connect_for_fencing(connection: &ConnectionOptions) -> anyhow::Result<Client> {
    let seconds = u32::try_from(FENCING_TIMEOUT.as_secs()).unwrap_or(u32::MAX);
    let patient =
        ConnectionOptions { timeout_seconds: connection.timeout_seconds.max(seconds), ..connection.clone() };
    target::connect(&patient)
}

/// Fails unless the cluster has a host or remote node of this name.
pub(super) fn check_host(status: &StatusReport, host: &str) -> anyhow::Result<()> {
    if status.node_names().any(|known| known == host) {
        return Ok(());
    }
    let names: Vec<&str> = status.node_names().collect();
    Err(WrongInput(format!("there is no host '{host}': there are {}", names.join(", "))).into())
}

/// Returns a sentence that lists the resources running on a host.
pub(super) fn what_runs(status: &StatusReport, host: &str) -> String {
    let here = |hosts: &Vec<String>| hosts.iter().any(|name| name == host);
    let is_away = |known: &HostReport| {
        known.name == host && matches!(known.state, NodeState::Offline | NodeState::Unclean)
    };
    let running: Vec<&str> = status
        .resources
        .iter()
        .filter(|resource| here(&resource.hosts) && !resource.agent.starts_with("stonith:"))
        .map(|resource| resource.id.as_str())
        .collect();
    match running.as_slice() {
        [] if status.hosts.iter().any(is_away) => format!("This host does not know what runs on {host}."),
        [] => format!("Nothing runs on {host}."),
        some => format!("On {host} run {}.", some.join(", ")),
    }
}

/// Queries the fence devices for a host's power state, and returns the result as a sentence.
///
/// The normal request timeout applies, because a device that is busy fencing the host may reply only after it has given up.
///
/// # Errors
///
/// Fails if a device reports that the host is on. A manual confirmation that it is off must then not be accepted.
pub(super) fn read_power(connection: &ConnectionOptions, host: &str) -> anyhow::Result<String> {
    eprintln!("Asking the fence devices whether {host} has power ...");
    let checks = match target::connect(connection)?.fence_drill(Some(host)) {
        Err(ClientError::TimedOut { after, .. }) => {
            return Ok(format!(
                "No fence device reported within {} s whether {host} has power.",
                after.as_secs()
            ));
        }
        // If the query fails, the user's confirmation has to do.
        answered => answered.unwrap_or_default(),
    };
    if let Some(check) = FenceCheck::contradicting(host, &checks) {
        let device = &check.device;
        anyhow::bail!(WrongInput(format!(
            "{host} has power: the fence device {device} reads it. Nothing was changed. If this host sees no other one, repair \
             its network first, since the resources on {host} may be healthy. If {host} itself hangs, fence it from a host that has \
             quorum: `hafen fence now {host}`"
        )));
    }
    Ok(readings_of_off(host, &checks))
}

/// Summarizes the power readings for a host that no device reports as on. One outlet that is off proves nothing if the host has a
/// second.
fn readings_of_off(host: &str, checks: &[FenceCheck]) -> String {
    let off: BTreeSet<&str> = checks
        .iter()
        .filter(|check| check.power_of(host) == Some(false))
        .map(|check| check.device.as_str())
        .collect();
    let silent = checks.iter().find(|check| !off.contains(check.device.as_str()));
    match (off.first(), silent) {
        (None, _) => format!("No fence device reports whether {host} has power."),
        (Some(device), None) => format!("The fence device {device} reads that {host} is off."),
        (Some(device), Some(silent)) => format!(
            "The fence device {device} reads off, but {} gives no answer: {host} may still have power from another outlet.",
            silent.device
        ),
    }
}

/// Returns the hosts and remote nodes that still have to be fenced.
fn unclean(client: &mut Client) -> anyhow::Result<BTreeSet<String>> {
    let status = client.status()?;
    let hosts = status.hosts.into_iter().map(|host| (host.name, host.state));
    let nodes = hosts.chain(status.remote_nodes.into_iter().map(|node| (node.name, node.state)));
    Ok(nodes.filter(|(_, state)| *state == NodeState::Unclean).map(|(name, _)| name).collect())
}

/// Opens the cluster for a fencing command, without a further confirmation prompt.
fn cluster_of(client: Client, what: &str) -> Cluster {
    cluster(client, guard_settings(true, &[]), what)
}

/// Prints how a fencing ended.
fn tell_end(cluster: &mut Cluster, host: &str, record: Option<FenceRecord>) -> anyhow::Result<ExitCode> {
    match record {
        Some(record) => {
            out!("{}", history::render(&record, &unclean(cluster.running()?)?));
            let done = record.outcome == FenceOutcome::Succeeded;
            Ok(if done { ExitCode::SUCCESS } else { ExitCode::FAILURE })
        }
        None => {
            let after = FENCING_TIMEOUT.as_secs();
            let text = format!(
                "{host} is not fenced after {after} s. Check the progress with `hafen fence history {host}`."
            );
            out!("{}", wrapped("", &text));
            Ok(ExitCode::FAILURE)
        }
    }
}

fn now(
    host: &str,
    off: bool,
    confirmation: &HostConfirmation,
    connection: &ConnectionOptions,
) -> anyhow::Result<ExitCode> {
    let mut client = connect_for_fencing(connection)?;
    let status = client.status()?;
    check_host(&status, host)?;
    let mut cluster = cluster_of(client, &format!("fence now {host}"));
    if let Some(note) = cluster.may_fence_now(host)? {
        eprint!("{}", wrapped("", &note));
    }
    let warning = second_reset_warning(&status, host);
    if let Some(warning) = &warning {
        eprint!("{}", wrapped("", &format!("Warning: {warning}. Its VMs would crash too.")));
    }
    let fate = if off { "switched off" } else { "switched off and on again" };
    let question =
        format!("{} {host} is {fate} at once, without stopping anything.", what_runs(&status, host));
    confirm(confirmation, host, &question, host)?;
    let how = if off { Fence::Off } else { Fence::Reboot };
    let record = match warning {
        Some(_) => cluster.fence_despite_warning(host, how, FENCING_TIMEOUT)?,
        None => cluster.fence(host, how, FENCING_TIMEOUT)?,
    };
    tell_end(&mut cluster, host, record)
}

fn confirm_off(
    host: &str,
    confirmation: &HostConfirmation,
    connection: &ConnectionOptions,
) -> anyhow::Result<()> {
    let mut client = connect_for_fencing(connection)?;
    let status = client.status()?;
    check_host(&status, host)?;
    let question = format!(
        "{} {} The cluster then starts that elsewhere. If {host} still has power, its VMs run twice, and destroy their disks.",
        read_power(connection, host)?,
        what_runs(&status, host)
    );
    confirm(confirmation, host, &question, host)?;
    let second = format!("Have you seen that {host} has no power, or pulled its plugs yourself?");
    confirm(confirmation, host, &second, &format!("{host} is off"))?;
    let mut cluster = cluster_of(client, &format!("fence confirm {host}"));
    let record = cluster.confirm_off(host)?;
    print_confirmation(&mut cluster, host, record)
}

/// Clears the fencing history of a host, or of all hosts for `None`.
fn forget(host: Option<String>, connection: &ConnectionOptions) -> anyhow::Result<()> {
    let mut client = target::connect(connection)?;
    if let Some(host) = &host {
        check_host(&client.status()?, host)?;
    }
    let host = host.unwrap_or_else(|| super::alarm::ALL.to_owned());
    cluster_of(client, &format!("fence forget {host}")).forget_fencings(&host)?;
    outln!("Forgotten.");
    Ok(())
}

/// Prints the history record of a manual confirmation that a host is off.
pub(super) fn print_confirmation(
    cluster: &mut Cluster,
    host: &str,
    record: Option<FenceRecord>,
) -> anyhow::Result<()> {
    match record {
        Some(record) => {
            out!("{}", history::render(&record, &unclean(cluster.running()?)?))
        }
        None => outln!("{host} counts as off by your word; what follows from it: `hafen status`."),
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_of_two_outlets_does_not_show_that_a_host_is_off() {
        let outlet = |device: &str, answer: &str| FenceCheck {
            device: device.to_owned(),
            target: Some("host1".to_owned()),
            by: "host2".to_owned(),
            action: "status".to_owned(),
            succeeded: answer == "off",
            answer: answer.to_owned(),
            took_ms: 5,
        };
        let text = |second| readings_of_off("host1", &[outlet("a", "off"), outlet("b", second)]);
        assert_eq!(text("off"), "The fence device a reads that host1 is off.");
        assert!(text("timed out").contains("b gives no answer: host1 may still have power"));
    }
}
