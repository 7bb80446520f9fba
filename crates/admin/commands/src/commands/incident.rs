//! `hafen incident`: lists the incidents, and prints their reports.

use std::collections::BTreeMap;
use std::process::ExitCode;
use std::time::{SystemTime, UNIX_EPOCH};

use hafen_cib::text::printable;
use hafen_operations::Cluster;
use hafen_operations::guest_health::{ReadScreenshot, SCREENSHOT_FOLDER, Screenshot};
use hafen_operations::timeline::{Facts, HostLog, Incident, IncidentSummary, Timeline, span};

use super::alarm::utc;
use super::table::fitted;
use crate::arguments::{ConnectionOptions, IncidentCommand};
use crate::exit::WrongInput;
use crate::target;

/// A screenshot is taken at most this long before a monitor reports the failure.
const SCREENSHOT_LEAD_MS: u64 = 300_000;

pub(super) fn run(command: IncidentCommand, connection: &ConnectionOptions) -> anyhow::Result<ExitCode> {
    let (timeline, facts) = read(connection)?;
    let summaries: Vec<&IncidentSummary> = timeline.incidents.iter().map(|one| &one.summary).collect();
    match command {
        IncidentCommand::List { json: true } => outln!("{}", serde_json::to_string_pretty(&summaries)?),
        IncidentCommand::List { .. } => {
            out!("{}", printable(&listing(&timeline.incidents, timeline.since_ms)))
        }
        IncidentCommand::Show { id, json } => {
            let found = id.as_ref().map_or(timeline.incidents.first(), |id| timeline.incident(id));
            let incident = found.ok_or_else(|| {
                let which = id.map_or_else(|| "no incident".to_owned(), |id| format!("no incident {id}"));
                WrongInput(format!("the logs have {which}. They reach back to {}", utc(timeline.since_ms)))
            })?;
            match json {
                true => outln!("{}", serde_json::to_string_pretty(incident)?),
                false => {
                    out!("{}", printable(&incident.report(&facts.status.cluster)));
                    out!("{}", printable(&screenshots(incident, &timeline, connection)));
                }
            }
        }
    }
    Ok(ExitCode::SUCCESS)
}

fn read(connection: &ConnectionOptions) -> anyhow::Result<(Timeline, Facts)> {
    let own = HostLog::of(target::connect(connection)?.events(None, false)?.collect::<Result<_, _>>()?);
    let mut cluster = Cluster::of_daemon(target::connect(connection)?);
    let mut facts = Facts::default();
    facts.update(&mut cluster, u64::try_from(SystemTime::now().duration_since(UNIX_EPOCH)?.as_millis())?)?;
    let hosts = facts.hosts_to_read(&own);
    let others = cluster.read_logs(&hosts)?;
    for host in hosts.iter().filter(|host| !others.contains_key(*host)) {
        eprintln!(
            "Warning: the log of {host} could not be read. Events that only {host} has seen are missing."
        );
    }
    let mut logs: BTreeMap<&str, &HostLog> = others.iter().map(|(host, log)| (host.as_str(), log)).collect();
    logs.insert(&facts.status.host, &own);
    let timeline = Timeline::of(&logs, &facts);
    Ok((timeline, facts))
}

/// Lists the screenshots that the hosts have kept of an incident's VMs. Only an administrator learns of them.
fn screenshots(incident: &Incident, timeline: &Timeline, connection: &ConnectionOptions) -> String {
    let summary = &incident.summary;
    let client = summary.hosts.is_empty().then(|| target::connect(connection).ok()).flatten();
    let Some(mut cluster) = client.map(Cluster::of_daemon) else { return String::new() };
    let mut lines = String::new();
    for vm in &summary.vms {
        let Some(host) = &vm.from else { continue };
        // An older screenshot belongs to the VM's previous incident.
        let others = timeline.incidents.iter().map(|one| &one.summary);
        let its = others.filter(|one| one.vms.iter().any(|other| other.name == vm.name));
        let previous_ms = its.filter_map(|one| one.ended_ms).filter(|ms| *ms < vm.noticed_ms).max();
        let from_ms = previous_ms.unwrap_or(0).max(vm.noticed_ms.saturating_sub(SCREENSHOT_LEAD_MS));
        let to_seconds = summary.ended_ms.unwrap_or(u64::MAX) / 1000;
        let call = ReadScreenshot { vm: vm.name.clone(), from_seconds: from_ms / 1000, to_seconds };
        if let Some(found) = cluster.screenshot(host, &call) {
            let file = Screenshot::file_name(&vm.name, found.taken_seconds);
            lines += &format!("- {}: `{SCREENSHOT_FOLDER}/{file}` on {host}\n", vm.name);
        }
    }
    if lines.is_empty() { lines } else { format!("\n## Screenshots\n\n{lines}") }
}

fn listing(incidents: &[Incident], since_ms: u64) -> String {
    if incidents.is_empty() {
        return format!("No incidents since {}.\n", utc(since_ms));
    }
    let mut rows = vec![["ID", "BEGAN", "DURATION", "INCIDENT"].map(str::to_owned)];
    for Incident { summary: one, is_truncated, .. } in incidents.iter().rev() {
        let duration = match one.ended_ms {
            None => "ongoing".to_owned(),
            Some(_) if *is_truncated => "unknown".to_owned(),
            Some(ended_ms) => span(ended_ms - one.began_ms),
        };
        rows.push([one.id.clone(), utc(one.began_ms), duration, format!("{}. {}", one.title, one.impact)]);
    }
    fitted(&rows).join("\n") + "\n"
}
