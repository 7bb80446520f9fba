//! `hafen capacity` and `hafen balance`.

use std::process::ExitCode;

use hafen_analysis::capacity::{CPU, HostLoad, MEMORY};
use hafen_analysis::explain::names;
use hafen_operations::CapacityReport;
use serde_json::{Value, json};

use super::editing::{cluster, guard_settings};
use super::table::Column::{Left, Right};
use super::text::wrapped;
use crate::arguments::ConnectionOptions;
use crate::target;

pub(super) fn capacity(
    connection: &ConnectionOptions,
    hosts_lost: Option<usize>,
    json: bool,
) -> anyhow::Result<ExitCode> {
    let report =
        cluster(target::connect(connection)?, guard_settings(false, &[]), "capacity").capacity(hosts_lost)?;
    if json {
        outln!("{:#}", to_json(&report));
    } else {
        print_report(&report);
    }
    Ok(ExitCode::from(u8::from(!report.holds())))
}

fn to_json(report: &CapacityReport) -> Value {
    let hosts =
        report.hosts.iter().map(|one| json!({ "host": one.host, "total": one.total, "used": one.used }));
    let shortfalls = report.shortfalls.iter().map(|(one, advice)| {
        let overloaded = one.overloaded.iter().map(|(host, lacks)| json!({ "host": host, "lacks": lacks }));
        json!({ "lost": one.lost, "stranded": one.stranded, "overloaded": Value::from_iter(overloaded), "advice": Value::from_iter(advice.iter().map(|hint| hint.text.as_str())) })
    });
    json!({
        "holds": report.holds(),
        "hosts_lost": report.hosts_lost,
        "keeps_quorum": report.keeps_quorum(),
        "hosts": Value::from_iter(hosts),
        "shortfalls": Value::from_iter(shortfalls),
        "unsized": report.unsized_vms,
    })
}

fn share(host: &HostLoad, kind: &str) -> String {
    let total = host.total.get(kind).map_or("?".to_owned(), i64::to_string);
    format!("{} of {total}", host.used.get(kind).unwrap_or(&0))
}

fn tell_unsized(vms: &[String]) {
    if !vms.is_empty() {
        let fix = format!("Run `hafen vm import NAME`, or set the utilization {MEMORY} and {CPU}");
        out!("{}", wrapped("", &format!("The size of {} is not known. {fix}.", names(vms))));
    }
}

fn print_report(report: &CapacityReport) {
    outln!("{} {} {}", Left(16).pad("HOST"), Right(20).pad("MEMORY (MiB)"), Right(14).pad("VIRTUAL CPUS"));
    for host in &report.hosts {
        outln!(
            "{} {} {}",
            Left(16).pad(&host.host),
            Right(20).pad(share(host, MEMORY)),
            Right(14).pad(share(host, CPU))
        );
    }
    outln!();
    let loss = if report.hosts_lost == 1 {
        "any one host".to_owned()
    } else {
        format!("any {} hosts", report.hosts_lost)
    };
    if report.holds() {
        outln!("All virtual machines can run after the loss of {loss}.");
    }
    if !report.keeps_quorum() {
        outln!("After the loss of {loss}, the rest has no quorum and runs nothing. See `hafen quorum`.");
    } else if 2 * report.votes.0 == report.votes.1 && report.votes.1 > 2 {
        outln!("Only half of the hosts would be left. They have quorum only with a quorum device.");
    }
    for (shortfall, advice) in &report.shortfalls {
        out!("{}", wrapped("Problem: ", &format!("{shortfall}.")));
        advice.iter().for_each(|line| out!("{}", wrapped("  ", &format!("{line}."))));
    }
    tell_unsized(&report.unsized_vms);
}

pub(super) fn balance(
    connection: &ConnectionOptions,
    excluded: &[String],
    apply: bool,
    json: bool,
) -> anyhow::Result<ExitCode> {
    let mut cluster = cluster(target::connect(connection)?, guard_settings(false, &[]), "balance");
    let (balance, unsized_vms) = cluster.balance(excluded)?;
    if json {
        let moves = balance
            .moves
            .iter()
            .map(|one| json!({ "vm": one.resource, "from": one.from, "to": one.to, "reason": one.reason }));
        outln!(
            "{:#}",
            json!({ "moves": Value::from_iter(moves), "immovable": balance.immovable, "unsized": unsized_vms })
        );
        return Ok(ExitCode::SUCCESS);
    }
    for shift in &balance.moves {
        outln!("Move {} from {} to {}:\n  {}.", shift.resource, shift.from, shift.to, shift.reason);
        if apply {
            cluster.shift(shift)?;
        }
    }
    match (balance.moves.is_empty(), apply) {
        (true, _) => outln!("No live migration would make the hosts more even."),
        (false, true) => outln!("Done."),
        (false, false) if !excluded.is_empty() => {
            outln!("To make these moves, repeat the command with --apply.")
        }
        (false, false) => outln!("To make these moves, run `hafen balance --apply`."),
    }
    if !balance.immovable.is_empty() {
        let (vms, why) =
            (names(&Vec::from_iter(balance.immovable)), "cannot migrate live and alone, or would not stay");
        out!("{}", wrapped("", &format!("Not moved: {vms} {why}. See `hafen vm hosts NAME`.")));
    }
    tell_unsized(&unsized_vms);
    Ok(ExitCode::SUCCESS)
}
