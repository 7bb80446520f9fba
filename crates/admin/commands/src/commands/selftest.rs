//! `hafen selftest`.

use std::path::Path;
use std::process::ExitCode;

use anyhow::Context;
use hafen_cib::text::printable;
use hafen_operations::selftest::{Network, Report, Selftest, Survey, VM};
use hafen_operations::tasks::{OnConflict, TaskId, TaskKind, Until};
use hafen_operations::{Cluster, names};

use super::editing::{cluster, confirm_or_decline, guard_settings};
use super::task::follow_with;
use super::text::{require_typed, wrapped};
use crate::arguments::{ConnectionOptions, FollowOptions, SelftestArguments};
use crate::exit::WrongInput;
use crate::target;

const DISRUPTIVE_WARNING: &str = "Each host is emptied and then really failed, once for each way of fencing. Its VMs migrate to \
    the other hosts first. A step that could endanger another VM is skipped. A wrong outlet restarts another empty host.";

pub(super) fn run(arguments: &SelftestArguments, connection: &ConnectionOptions) -> anyhow::Result<ExitCode> {
    let folder = arguments.report.as_deref().and_then(Path::parent);
    if let Some(folder) = folder.filter(|folder| !folder.as_os_str().is_empty() && !folder.is_dir()) {
        return Err(WrongInput(format!("there is no folder {} for the report", folder.display())).into());
    }
    let mut cluster = cluster(target::connect(connection)?, guard_settings(true, &[]), "selftest");
    if arguments.last {
        let last = cluster.tasks()?.into_iter().rfind(|task| task.kind == TaskKind::Selftest);
        let last =
            last.ok_or_else(|| WrongInput("no selftest is on record. Run `hafen selftest`".to_owned()))?;
        return show(&mut cluster, last.id, !last.state.is_ended(), arguments);
    }
    let networks =
        arguments.bridge.iter().map(|card| Network { bridge: card.bridge.clone(), vlan: card.vlan });
    let request = Selftest {
        is_disruptive: arguments.disruptive,
        networks: networks.collect(),
        folders: arguments.folder.clone(),
    };
    let survey = cluster.survey_selftest(&request)?;
    let text = preview(&survey);
    if arguments.dry_run {
        let warning = if arguments.disruptive { wrapped("", DISRUPTIVE_WARNING) } else { String::new() };
        outln!("{text}{warning}Nothing was changed (--dry-run).");
        let has_failed = survey.findings.all.iter().any(|one| one.has_failed());
        return Ok(if has_failed { ExitCode::FAILURE } else { ExitCode::SUCCESS });
    }
    eprint!("{text}");
    let name = cluster.running()?.brief_status()?.cluster;
    match &arguments.yes_cluster {
        Some(given) if *given == name => {}
        Some(given) => {
            return Err(WrongInput(format!(
                "--yes-cluster names {given}, but this is {name}. Nothing was done"
            ))
            .into());
        }
        None if arguments.disruptive => {
            require_typed("fail its hosts", DISRUPTIVE_WARNING, &name, &format!("--yes-cluster {name}"))?
        }
        None => confirm_or_decline(arguments.assume_yes.yes, "Test the cluster?")?,
    }
    let id = cluster.submit(&request, OnConflict::Refuse)?.id;
    eprintln!(
        "`hafen task cancel {id}` ends the test. If this command is interrupted, `hafen selftest --last` follows it again."
    );
    show(&mut cluster, id, true, arguments)
}

fn preview(Survey { plan, findings, pool_types, others, failures }: &Survey) -> String {
    let list = |head: &str, names: Vec<String>| {
        wrapped(
            &format!("  {head:<10}"),
            &printable(&if names.is_empty() { "none".to_owned() } else { names.join(", ") }),
        )
    };
    let known = Report { pools: pool_types.clone(), findings: findings.all.clone(), ..Report::default() };
    let purpose = format!(
        "The test starts and migrates the small VM {VM}, asks the fence devices, and removes the VM again."
    );
    let skips = format!(
        "Some steps are skipped, and the recovery is not measured, unless you stop {}. The test decides \
         at each host's turn, so a host that is shown as skipped is failed if nothing else runs by then.",
        names(others)
    );
    let failures =
        failures.iter().map(|(host, what)| wrapped("  ", &printable(&format!("{host} will be {what}."))));
    [
        wrapped("", &purpose),
        list("Hosts", plan.hosts.clone()),
        list("Pools", plan.pools.iter().map(|(name, _)| name.clone()).collect()),
        list("Networks", plan.networks.iter().map(|(network, _)| network.to_string()).collect()),
        list("Backup", plan.backup_target.iter().cloned().collect()),
        failures.collect(),
        rows(&known),
        if others.is_empty() { String::new() } else { wrapped("", &printable(&skips)) },
    ]
    .concat()
}

/// Formats the findings, with the failures last.
fn rows(report: &Report) -> String {
    let (failed, others): (Vec<_>, Vec<_>) = report.findings.iter().partition(|one| one.has_failed());
    let mut text = String::new();
    for finding in others.into_iter().chain(failed) {
        let [outcome, check, result] = report.row(finding);
        let line = if result.is_empty() { check } else { format!("{check}: {result}") };
        text += &wrapped(&format!("{outcome:<8}"), &printable(&line));
    }
    text
}

fn write(report: &Report, path: &Path) -> anyhow::Result<()> {
    let is_json = path.extension().is_some_and(|suffix| suffix == "json");
    let text =
        if is_json { serde_json::to_string_pretty(&report.publishable())? + "\n" } else { report.markdown() };
    std::fs::write(path, text).with_context(|| {
        format!(
            "cannot write {}. `hafen selftest --last --report FILE` writes the report again",
            path.display()
        )
    })
}

/// Waits for the end of a selftest, and prints its report. With `shows_log`, its progress goes to the standard error.
fn show(
    cluster: &mut Cluster,
    id: TaskId,
    shows_log: bool,
    arguments: &SelftestArguments,
) -> anyhow::Result<ExitCode> {
    let ended =
        follow_with(cluster, &[id], &FollowOptions { wait: true, detach: false }, Until::Ended, |line| {
            if shows_log {
                eprintln!("{}", printable(&line.text));
            }
        });
    let Some(report) = cluster.task(id).ok().and_then(|task| Report::of(&task)) else {
        ended?;
        anyhow::bail!("the selftest has left no report. See `hafen task show {id}`");
    };
    if arguments.json {
        outln!("{}", serde_json::to_string(&report)?);
    } else {
        let hardware = report
            .hardware
            .iter()
            .map(|group| wrapped("", &printable(&format!("{}: {}", group.hosts.join(", "), group.text()))));
        outln!("\n{}\n{}\n{}.", String::from_iter(hardware), rows(&report), report.summary());
        report.gaps().into_iter().for_each(|gap| out!("{}", wrapped("", gap)));
    }
    if let Some(path) = &arguments.report {
        write(&report, path)?;
        eprintln!("The report for publishing is in {}.", path.display());
    }
    if !report.is_complete {
        ended?;
    }
    Ok(if report.failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
