//! `hafen budget`: estimates how long the recovery of a lost host's resources takes.

use std::process::ExitCode;

use hafen_analysis::budget::{Budget, Recovery, RecoveryPath, RecoveryStep};
use hafen_api::ProtectionGap;
use hafen_check::detection::{lease_facts, ring_facts};
use hafen_cib::Cib;
use hafen_operations::self_fencing::{Outage, outages};
use hafen_operations::selftest::measured::{self, Measurement};
use hafen_operations::{Cluster, shortening};
use hafen_system::{Host, Paths};
use serde_json::json;

use super::alarm::utc;
use super::fence::check_host;
use super::table::Column::Right;
use super::text::{span, wrapped};
use crate::arguments::{BudgetArguments, ConnectionOptions};
use crate::target;

pub(super) fn run(arguments: &BudgetArguments, connection: &ConnectionOptions) -> anyhow::Result<ExitCode> {
    let mut client = target::connect(connection)?;
    let status = client.status()?;
    if let Some(host) = &arguments.target {
        check_host(&status, host)?;
    }
    let hosts = status.hosts.iter().map(|host| host.name.as_str());
    let wanted: Vec<&str> = arguments.target.as_deref().map_or_else(|| hosts.collect(), |name| vec![name]);
    let detection = Host::this(Paths::default()).and_then(|host| hafen_check::detection::of(&host));
    let unknown = "there is no corosync.conf here: the time until a loss is noticed is not counted";
    let (cib, fencings) = (Cib::parse(&client.cib(false)?)?, client.fence_history(None)?);
    let failures = Host::this(Paths::default())
        .and_then(|host| {
            let ring = ring_facts(&host.corosync_conf()?);
            Ok(outages(&cib, ring, lease_facts(&host, &cib, &status), &fencings))
        })
        .unwrap_or_default();
    let mut measurements = measured::read(&cib, measured::detection_ms(&detection));
    measurements.retain(|one| wanted.iter().any(|host| host.eq_ignore_ascii_case(&one.host)));
    measurements.sort_by(|left, right| left.host.cmp(&right.host));
    let budgets = Cluster::of_daemon(client).budgets(&wanted, detection.map_err(|_| unknown.to_owned()))?;
    if arguments.json {
        outln!(
            "{}",
            serde_json::to_string_pretty(&to_json(&budgets, &status.protection, &failures, &measurements))?
        );
    } else {
        // Print gaps in the protection first: the estimates hold only for a protected cluster.
        out!("{}", super::status::unprotected(&status));
        out!("{}", budgets.iter().map(render).collect::<Vec<_>>().join("\n"));
        if arguments.target.is_none() && !failures.is_empty() {
            out!("\nWhat this cluster does:\n{}", failures.iter().map(render_outage).collect::<String>());
        }
        out!("{}", render_measurements(&measurements));
    }
    Ok(ExitCode::SUCCESS)
}

fn render_outage(outage: &Outage) -> String {
    let hint = if outage.hint.is_empty() { String::new() } else { wrapped("    -> ", &outage.hint) };
    wrapped("  - ", &outage.text()) + &hint
}

fn render_measurements(measurements: &[Measurement]) -> String {
    if measurements.is_empty() {
        return String::new();
    }
    let lines: String =
        measurements.iter().map(|one| wrapped(&format!("  {}: ", one.host), &one.text())).collect();
    format!("\nMeasured by `hafen selftest`:\n{lines}{}", wrapped("  ", measured::CAVEAT))
}

fn to_json(
    budgets: &[Budget],
    protection: &[ProtectionGap],
    failures: &[Outage],
    measurements: &[Measurement],
) -> serde_json::Value {
    let part = |part: &RecoveryStep| {
        json!({"what": part.what, "setting": part.setting, "duration_ms": part.duration_ms, "seen": part.seen,
               "tested_at_ms": part.tested_at_ms})
    };
    let path = |path: &RecoveryPath| {
        json!({"total_ms": path.total_ms, "parts": path.parts.iter().map(part).collect::<Vec<_>>(),
               "largest": path.largest().map(part)})
    };
    let recovery = |one: &Recovery| json!({"resource": one.resource, "host": one.host, "expected": path(&one.expected), "worst": path(&one.worst)});
    let one = |budget: &Budget| {
        let own: Vec<&Measurement> = measurements.iter().filter(|one| one.host == budget.host).collect();
        json!({"lost": budget.host, "recoveries": budget.recoveries.iter().map(recovery).collect::<Vec<_>>(),
               "gaps": budget.gaps, "protection": protection, "failures": failures, "measured": own})
    };
    budgets.iter().map(one).collect()
}

fn render(budget: &Budget) -> String {
    let mut text = format!("If {} is lost:\n", budget.host);
    match budget.longest() {
        None => text += "  nothing starts elsewhere\n",
        Some(slowest) => {
            text += &wrapped(
                "  ",
                &format!(
                    "the last of {} to run again is {}, on {}, after {} (at worst {}):",
                    budget.recoveries.len(),
                    slowest.resource,
                    slowest.host,
                    span(slowest.expected.total_ms),
                    span(slowest.worst.total_ms)
                ),
            );
            let parts = slowest.expected.parts.iter().filter(|part| part.duration_ms > 0);
            text += &parts.map(render_part).collect::<String>();
            if let Some(largest) = slowest.expected.largest() {
                let advice = format!("The largest part is {}: {}", largest.what, shortening(largest));
                text += &wrapped("  ", &advice);
            }
        }
    }
    for gap in &budget.gaps {
        text += &wrapped("  not counted: ", gap);
    }
    text
}

fn render_part(part: &RecoveryStep) -> String {
    let how = match part.tested_at_ms {
        Some(at_ms) => format!("selftest of {}", utc(at_ms)),
        None if part.seen => "seen".to_owned(),
        None => "allowed".to_owned(),
    };
    wrapped(
        &format!("    {}  ", Right(12).pad(span(part.duration_ms))),
        &format!("{} ({how}; {})", part.what, part.setting),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use hafen_analysis::budget::RecoveryStepKind;

    #[test]
    fn measurements_are_listed_with_their_date_and_their_limit() {
        assert_eq!(render_measurements(&[]), "");
        let times = measured::Times::Migration { pause_ms: 40, duration_ms: 1_250 };
        let all = [Measurement { host: "host2".into(), at_ms: 86_400_000, times }];
        let text = render_measurements(&all).split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(
            text.contains("host2: the test VM migrated here in 1.2 s, with a pause of 40 ms (1970-01-02"),
            "{text}"
        );
        assert!(text.ends_with(measured::CAVEAT), "{text}");
        let budgets = ["host1", "host2"].map(|host| Budget { host: host.into(), ..Budget::default() });
        let found = to_json(&budgets, &[], &[], &all);
        let own = json!([{"host": "host2", "at_ms": 86_400_000, "kind": "migration", "pause_ms": 40, "duration_ms": 1250}]);
        assert_eq!((&found[0]["measured"], &found[1]["measured"]), (&json!([]), &own));
    }

    #[test]
    fn the_largest_part_is_named_with_what_shortens_it() {
        let part = |kind, what: &str, duration_ms, seen| RecoveryStep {
            kind,
            what: what.into(),
            setting: format!("setting of {what}"),
            duration_ms,
            seen,
            tested_at_ms: (kind == RecoveryStepKind::Detection).then_some(86_400_000),
        };
        let path = RecoveryPath {
            total_ms: 63_000,
            parts: vec![
                part(RecoveryStepKind::Detection, "token", 1_000, false),
                part(RecoveryStepKind::Fencing, "ipmi2", 60_000, false),
                part(RecoveryStepKind::Start, "start of vm1", 2_000, true),
            ],
        };
        let budget = Budget {
            host: "host2".into(),
            recoveries: vec![Recovery {
                resource: "vm1".into(),
                host: "host1".into(),
                expected: path.clone(),
                worst: path,
            }],
            gaps: vec!["the cluster has no quorum now".into()],
            ends_quorum: false,
        };
        let text = render(&budget);
        for wanted in [
            "If host2 is lost:",
            "vm1, on host1, after 1 min 3 s",
            "2.0 s  start of vm1 (seen; setting of start of vm1)",
            "token (selftest of 1970-01-02",
            "The largest part is ipmi2: it was never seen",
            "not counted: the cluster has no quorum now",
        ] {
            assert!(text.contains(wanted), "{wanted} in\n{text}");
        }
        assert!(text.lines().all(|line| line.chars().count() <= 80), "{text}");
        assert!(
            render(&Budget { host: "host3".into(), ..Budget::default() })
                .contains("nothing starts elsewhere")
        );
    }
}
