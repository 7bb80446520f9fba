//! `hafen alert`: manages the targets that are notified of failures.

use std::io;
use std::process::ExitCode;

use hafen_alerts::{AlertLedger, AlertMessage};
use hafen_api::StatusReport;
use hafen_operations::alert_targets::{
    AlertTransport, ConfiguredTarget, Mail, Smtp, Target, Tls, Webhook, configured, named_target, new_name,
};
use hafen_operations::{Cluster, Failure};
use serde_json::json;

use super::alarm::utc;
use super::{editing, secret};
use crate::arguments::{AlertCommand, AlertMail, AlertTarget, ConnectionOptions};
use crate::exit::WrongInput;
use crate::target;

const NO_TARGETS: &str = "Add one with `hafen alert add mail ADDRESS`.";

pub(super) fn run(command: AlertCommand, connection: &ConnectionOptions) -> anyhow::Result<ExitCode> {
    match command {
        AlertCommand::Add { target, name, no_test } => {
            return add(transport(target)?, name, no_test, connection);
        }
        AlertCommand::Test { name, all_hosts } => return test(name.as_deref(), all_hosts, connection),
        AlertCommand::List { json } => list(json, connection)?,
        AlertCommand::Remove { name } => {
            change(&format!("remove {name}"), connection, |cluster| cluster.remove_alert_target(&name))?;
            outln!("Removed the alert target {name}.");
        }
    }
    Ok(ExitCode::SUCCESS)
}

fn open(connection: &ConnectionOptions) -> anyhow::Result<Cluster> {
    Ok(Cluster::of_daemon(target::connect(connection)?))
}

fn change(
    what: &str,
    connection: &ConnectionOptions,
    act: impl FnOnce(&mut Cluster) -> Result<(), Failure>,
) -> anyhow::Result<()> {
    let mut cluster = open(connection)?.by(target::origin(&format!("alert {what}")));
    act(&mut cluster)?;
    editing::print_note(&mut cluster);
    Ok(())
}

fn asked(name: &str) -> anyhow::Result<String> {
    let value = secret::entered(name)?;
    if value.is_empty() {
        return Err(WrongInput(format!("no {name} was given: type it, or write it to standard input")).into());
    }
    Ok(value)
}

fn transport(given: AlertTarget) -> anyhow::Result<AlertTransport> {
    let transport = match given {
        AlertTarget::Command { path } => AlertTransport::Command(path),
        AlertTarget::Webhook { url, mut headers, ca_file } => {
            let url = if url == "-" { asked("URL")? } else { url };
            for header in headers.iter_mut().filter(|header| !header.contains(':')) {
                *header = format!("{header}: {}", asked(header)?);
            }
            AlertTransport::Webhook(Webhook { url, headers, ca_file })
        }
        AlertTarget::Mail(AlertMail { to, from, sendmail, smtp, tls, user, ca_file }) => {
            let settings = |server: String| -> anyhow::Result<Smtp> {
                let tls = Tls::named(tls.as_deref(), &server).map_err(WrongInput)?;
                let login =
                    user.map(|user| asked("password").map(|password| (user, password))).transpose()?;
                Ok(Smtp { server, tls, login, ca_file })
            };
            AlertTransport::Mail(Mail { to, from, sendmail, smtp: smtp.map(settings).transpose()? })
        }
    };
    transport.check().map_err(WrongInput)?;
    Ok(transport)
}

fn add(
    transport: AlertTransport,
    name: Option<String>,
    no_test: bool,
    connection: &ConnectionOptions,
) -> anyhow::Result<ExitCode> {
    let mut cluster = open(connection)?;
    let (cib, kind) = (cluster.cib(false)?, transport.kind());
    let mut known = configured(&cib).into_iter().filter_map(|one| one.target.ok());
    if let Some(same) =
        known.find(|one| one.transport == transport && name.as_ref().is_none_or(|name| *name == one.name))
    {
        outln!("The alert target {} already has these settings.", same.name);
        return Ok(ExitCode::SUCCESS);
    }
    let name = new_name(&cib, name, kind)?;
    let target = Target::new(&name, transport).map_err(WrongInput)?;
    if !no_test && !send_test(&target, &cluster.running()?.status()?)? {
        eprintln!("The target was not added. To add it anyway, use --no-test.");
        return Ok(ExitCode::FAILURE);
    }
    change(&format!("add {kind}"), connection, |cluster| cluster.add_alert_target(&target))?;
    outln!("Added the alert target {name}. Any host may have to send: run `hafen alert test` on each.");
    Ok(ExitCode::SUCCESS)
}

/// Has every other host send a test message, and prints the results. Returns whether all were delivered.
fn test_from_others(target: &Target, status: &StatusReport) -> anyhow::Result<bool> {
    let (name, now_ms) = (&target.name, u64::try_from(jiff::Timestamp::now().as_millisecond()).unwrap_or(0));
    let others = status.hosts.iter().filter(|one| one.name != status.host);
    let messages =
        others.map(|one| (one.name.clone(), AlertMessage::test(&status.cluster, &one.name, now_ms, name)));
    let outcomes =
        hafen_peer_service::alerts::deliver_from(&super::setup::this_host()?, name, messages.collect());
    for (host, outcome) in &outcomes {
        match outcome {
            Ok(()) => outln!("{host} has sent a test message to {name}."),
            Err(error) => eprintln!("hafen: {host} cannot send a test message to {name}: {error}"),
        }
    }
    Ok(outcomes.values().all(Result::is_ok))
}

fn send_test(target: &Target, status: &StatusReport) -> anyhow::Result<bool> {
    if !rustix::process::geteuid().is_root() {
        let text = "only root can send a test message as the user who sends real ones: use sudo";
        return Err(io::Error::new(io::ErrorKind::PermissionDenied, text).into());
    }
    let (name, destination) = (&target.name, target.transport.destination());
    let now_ms = u64::try_from(jiff::Timestamp::now().as_millisecond()).unwrap_or(0);
    let result =
        hafen_alerts::deliver(target, &AlertMessage::test(&status.cluster, &status.host, now_ms, name));
    match &result {
        Ok(()) => outln!("Sent a test message to {name} ({destination})."),
        Err(error) => eprintln!("hafen: cannot send a test message to {name} ({destination}): {error}"),
    }
    Ok(result.is_ok())
}

fn test(name: Option<&str>, all_hosts: bool, connection: &ConnectionOptions) -> anyhow::Result<ExitCode> {
    let mut cluster = open(connection)?;
    let (cib, status) = (cluster.cib(false)?, cluster.running()?.status()?);
    let chosen = match name {
        Some(name) => vec![named_target(&cib, name)?],
        None => configured(&cib).into_iter().filter(|one| one.enabled).collect(),
    };
    if chosen.is_empty() {
        return Err(WrongInput(format!("there is no enabled alert target. {NO_TARGETS}")).into());
    }
    let mut works = true;
    for one in chosen {
        works &= match &one.target {
            Ok(target) if all_hosts => send_test(target, &status)? & test_from_others(target, &status)?,
            Ok(target) => send_test(target, &status)?,
            Err(error) => {
                eprintln!("hafen: the alert target {} is invalid: {error}", one.name);
                false
            }
        };
    }
    Ok(if works { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn list(as_json: bool, connection: &ConnectionOptions) -> anyhow::Result<()> {
    let mut cluster = open(connection)?;
    let (all, ledger) =
        (configured(&cluster.cib(false)?), AlertLedger::of_cluster(&cluster.running()?.status()?));
    let (mut rows, mut text) = (Vec::new(), String::new());
    for ConfiguredTarget { name, enabled, target } in &all {
        let transport = target.as_ref().ok().map(|target| &target.transport);
        let (kind, destination) =
            (transport.map(AlertTransport::kind), transport.map(AlertTransport::destination));
        let error = target.as_ref().err().or(ledger.errors.get(name));
        let (waiting, delivered_ms) = (ledger.waiting(name), ledger.delivered_ms.get(name));
        rows.push(json!({
            "name": name, "type": kind, "destination": destination, "enabled": enabled,
            "waiting": waiting, "delivered_ms": delivered_ms, "error": error,
        }));
        text += &format!("{name} ({}) {}\n", kind.unwrap_or("invalid"), destination.unwrap_or_default());
        text.extend((!enabled).then_some("  Disabled\n"));
        text.extend(delivered_ms.map(|ms| format!("  Last alert delivered: {}\n", utc(*ms))));
        text.extend((waiting > 0).then(|| format!("  Messages waiting: {waiting}\n")));
        text.extend(error.map(|error| format!("  ERROR: {error}\n")));
    }
    if as_json {
        outln!("{}", serde_json::to_string_pretty(&rows)?);
    } else if all.is_empty() {
        outln!("There is no alert target. {NO_TARGETS}");
    } else {
        out!("{text}");
    }
    Ok(())
}
