//! `hafen vm setup`.

use std::process::ExitCode;

use hafen_libvirt_setup::LibvirtSurvey;
use hafen_peer::request::vm::{Leases, LibvirtOptions, LibvirtOutcome};
use hafen_system::HostError;

use crate::arguments::VmSetup;
use crate::commands::setup::this_host;

pub(super) fn run(arguments: VmSetup) -> anyhow::Result<ExitCode> {
    let host = this_host()?;
    let otherwise = if arguments.no_leases { Leases::Off } else { Leases::Keep };
    let options = LibvirtOptions {
        leases: arguments.leases.map_or(otherwise, Leases::In),
        replace_tls: arguments.replace_tls,
    };
    let outcomes = hafen_libvirt_setup::set_up_all(&host, &options)?;
    let mut problems = Vec::new();
    for (name, outcome) in &outcomes {
        match outcome {
            Ok(outcome) => print_outcome(name, outcome),
            Err(error) => problems.push(format!("{name} is not set up: {error}")),
        }
    }
    let mut nodes = host.corosync_conf()?.nodes();
    nodes.retain(|node| matches!(outcomes.get(&node.name), Some(Ok(outcome)) if outcome.has_libvirt));
    let survey = LibvirtSurvey::take(&host, &nodes, None)?;
    problems.extend(survey.broken_channels());
    problems.extend(survey.unknown.into_values());
    if !problems.is_empty() {
        return Err(HostError::state(problems.join("\n"), "After the fix, run 'hafen vm setup' again").into());
    }
    if !nodes.is_empty() {
        outln!("The migration channel works.");
    }
    Ok(ExitCode::SUCCESS)
}

fn print_outcome(name: &str, outcome: &LibvirtOutcome) {
    let leases =
        outcome.leases.as_ref().map_or("no leases".to_owned(), |folder| format!("leases in {folder}"));
    if outcome.has_libvirt {
        outln!("{name}: set up, {leases}{}", if outcome.restarted { ", libvirtd restarted" } else { "" });
    } else if outcome.has_xendomains {
        outln!("{name}: xendomains is set up, libvirt is not installed");
    } else {
        outln!("{name}: libvirt is not installed");
    }
    for note in &outcome.notes {
        eprintln!("note: {name}: {note}");
    }
}
