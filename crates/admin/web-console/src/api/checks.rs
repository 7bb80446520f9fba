//! Routes that check whether the cluster would survive the next failure: findings, capacity, recovery times and fence drills.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use hafen_analysis::budget::{Budget, RecoveryStepKind};
use hafen_analysis::capacity::{CPU, MEMORY};
use hafen_api::{FenceOutcome, ProofLevel};
use hafen_check::{CheckResult, Level, RunCheck};
use hafen_fix::{Fix, Hint};
use hafen_operations::selftest::measured::{self, Measurement};
use hafen_operations::tasks::OnConflict;
use hafen_operations::{
    ApplyFix, ApplyHostFix, Failure, GetDetectionTimes, HostFix, PlanHostFix, PrintedOutput, fencing_words,
    shortening,
};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::hosts::{DeviceAnswer, answer};
use super::jobs::Job;
use super::site::{here, on_own_host};
use crate::access::User;
use crate::answers::ApiError;
use crate::server::Console;

/// A finding of `hafen check`.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Finding {
    /// `ok`, `advice`, `warning` or `error`.
    #[schema(value_type = String)]
    level: Level,
    topic: &'static str,
    what: String,
    fix: String,
    /// The step of `fix`, as data: `do` names it, and the other fields are its arguments.
    #[schema(value_type = Option<Object>)]
    remedy: Option<Fix>,
}

impl Finding {
    pub(crate) fn of_site(is_error: bool, what: String, fix: String) -> Self {
        Self {
            level: if is_error { Level::Error } else { Level::Warning },
            topic: "site",
            what,
            fix,
            remedy: None,
        }
    }
}

/// Whether all VMs can still run after the loss of hosts.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct CapacityView {
    hosts_lost: usize,
    hosts: Vec<LoadView>,
    findings: Vec<Finding>,
    /// The smallest sets of lost hosts after which VMs do not run or do not fit.
    shortfalls: Vec<ShortfallView>,
}

/// The result of losing some hosts.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct ShortfallView {
    /// Empty if the shortfall exists with all present hosts.
    lost: Vec<String>,
    /// The resources that would not run.
    stranded: Vec<String>,
    /// The hosts that would be overcommitted.
    overloaded: Vec<String>,
}

/// The capacity of a host, and the part that is allocated to its VMs.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct LoadView {
    host: String,
    memory_mib: i64,
    total_memory_mib: Option<i64>,
    cpus: i64,
    total_cpus: Option<i64>,
}

/// The recovery after the loss of a host.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Recovery {
    host: String,
    /// The resource that recovers last. `null` if none restarts on another host.
    last: Option<String>,
    /// The other hosts would have no quorum.
    ends_quorum: bool,
    expected_ms: u64,
    worst_ms: u64,
    parts: Vec<PartOfRecovery>,
    /// Advice on how to shorten the largest part.
    advice: Option<String>,
    /// The step of `advice`, as data: `do` names it, and the other fields are its arguments.
    #[schema(value_type = Option<Object>)]
    remedy: Option<Fix>,
    /// Delays that are not included.
    gaps: Vec<String>,
    /// The host's last fencing by a device, including drills.
    fenced: Option<FencingSummary>,
    /// What `hafen selftest` has measured on this host, in sentences with dates. The last one names the limits of the test.
    #[schema(required = false)]
    measured: Vec<String>,
}

/// A phase of the recovery time.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct PartOfRecovery {
    /// `detection`, `fencing`, `start` or `other`.
    phase: &'static str,
    what: String,
    duration_ms: u64,
    /// Whether the time was measured. Otherwise it is a timeout.
    is_seen: bool,
    /// When `hafen selftest` measured it, in milliseconds since the Unix epoch.
    tested_at_ms: Option<u64>,
}

/// A fencing.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Fenced)]
pub(crate) struct FencingSummary {
    began_ms: u64,
    succeeded: bool,
    text: String,
}

/// The findings of `hafen check --no-fencing` on this host.
#[utoipa::path(get, path = "/api/v1/checks/findings", responses((status = 200, body = [Finding]), (status = 403, body = ApiError)))]
pub(crate) async fn findings(
    State(console): State<Arc<Console>>,
    user: User,
) -> Result<Json<Vec<Finding>>, ApiError> {
    let lines: Vec<CheckResult> = console.work(&user, |cluster| on_own_host(cluster, &RunCheck {})).await?;
    Ok(Json(
        lines
            .into_iter()
            .map(|one| Finding {
                level: one.level,
                topic: one.topic.name(),
                what: one.what,
                fix: one.hint,
                remedy: one.remedy,
            })
            .collect(),
    ))
}

/// Returns the report of `hafen capacity`.
#[utoipa::path(get, path = "/api/v1/checks/capacity", responses((status = 200, body = CapacityView)))]
pub(crate) async fn capacity(
    State(console): State<Arc<Console>>,
    user: User,
) -> Result<Json<CapacityView>, ApiError> {
    let report = console.work(&user, |cluster| Ok(cluster.capacity(None)?)).await?;
    let warning = |what, hint: Hint| Finding {
        level: Level::Warning,
        topic: "capacity",
        what,
        fix: hint.text,
        remedy: hint.remedy,
    };
    let joined = |advice: &[Hint]| Hint {
        text: Vec::from_iter(advice.iter().map(|hint| hint.text.as_str())).join(". "),
        remedy: advice.iter().find_map(|hint| hint.remedy.clone()),
    };
    let mut findings: Vec<Finding> =
        report.shortfalls.iter().map(|(one, advice)| warning(one.to_string(), joined(advice))).collect();
    findings.extend(report.unsized_vms.iter().map(|vm| {
        warning(
            format!("the size of {vm} is not known"),
            Fix::Import { vm: Some(vm.clone()) }.hint(|command| format!("Run {command}")),
        )
    }));
    if !report.keeps_quorum() {
        findings.push(warning(
            format!("after the loss of {} more, the remaining hosts would have no quorum", report.hosts_lost),
            Fix::ShowQuorum.hint(|command| format!("See {command}")),
        ));
    }
    let hosts = report.hosts.into_iter().map(|one| LoadView {
        memory_mib: one.used.get(MEMORY).copied().unwrap_or(0),
        total_memory_mib: one.total.get(MEMORY).copied(),
        cpus: one.used.get(CPU).copied().unwrap_or(0),
        total_cpus: one.total.get(CPU).copied(),
        host: one.host,
    });
    let shortfalls = report.shortfalls.into_iter().map(|(one, _)| ShortfallView {
        lost: one.lost,
        stranded: one.stranded,
        overloaded: one.overloaded.into_iter().map(|(host, _)| host).collect(),
    });
    let (hosts, shortfalls) = (hosts.collect(), shortfalls.collect());
    Ok(Json(CapacityView { hosts_lost: report.hosts_lost, hosts, findings, shortfalls }))
}

fn recovery(budget: Budget, fenced: Option<FencingSummary>, measurements: &[Measurement]) -> Recovery {
    let own = measurements.iter().filter(|one| one.host == budget.host);
    let mut sentences: Vec<String> = own.map(|one| format!("Selftest: {}.", one.text())).collect();
    if !sentences.is_empty() {
        sentences.push(measured::CAVEAT.to_owned());
    }
    let longest = budget.longest();
    let parts = longest.into_iter().flat_map(|one| &one.expected.parts).filter(|part| part.duration_ms > 0);
    let advice = longest.and_then(|one| one.expected.largest()).map(|part| (&part.what, shortening(part)));
    Recovery {
        last: longest.map(|one| one.resource.clone()),
        ends_quorum: budget.ends_quorum,
        expected_ms: longest.map_or(0, |one| one.expected.total_ms),
        worst_ms: longest.map_or(0, |one| one.worst.total_ms),
        parts: parts
            .map(|part| PartOfRecovery {
                phase: match part.kind {
                    RecoveryStepKind::Detection | RecoveryStepKind::Monitor => "detection",
                    RecoveryStepKind::FencingDelay | RecoveryStepKind::Fencing => "fencing",
                    RecoveryStepKind::Start => "start",
                    RecoveryStepKind::Stop | RecoveryStepKind::Other => "other",
                },
                what: part.what.clone(),
                duration_ms: part.duration_ms,
                is_seen: part.seen,
                tested_at_ms: part.tested_at_ms,
            })
            .collect(),
        advice: advice.as_ref().map(|(part, hint)| format!("The largest part is {part}: {hint}")),
        remedy: advice.and_then(|(_, hint)| hint.remedy),
        host: budget.host,
        gaps: budget.gaps,
        fenced,
        measured: sentences,
    }
}

/// Returns the recovery times of `hafen budget`, with the last fencing of each host.
#[utoipa::path(get, path = "/api/v1/checks/recovery", responses((status = 200, body = [Recovery])))]
pub(crate) async fn recoveries(
    State(console): State<Arc<Console>>,
    user: User,
) -> Result<Json<Vec<Recovery>>, ApiError> {
    let found = console.work(&user, |cluster| {
        let (snapshot, _) = cluster.snapshot()?;
        let detection = cluster
            .read(&snapshot.status.host, &GetDetectionTimes {})
            .map_err(|why| format!("the time to detect a host failure ({why})"));
        let hosts: Vec<&str> = snapshot.status.hosts.iter().map(|host| host.name.as_str()).collect();
        let fenced = |host: &str| {
            let mut records = snapshot
                .fencings
                .iter()
                .rev()
                .filter(|one| one.ended_ms.is_some() && one.proof != Some(ProofLevel::Human));
            let last = records.find(|one| one.target == host && one.action != "on")?;
            Some(FencingSummary {
                began_ms: last.began_ms,
                succeeded: last.outcome == FenceOutcome::Succeeded,
                text: fencing_words(last).1,
            })
        };
        let measurements = measured::read(&cluster.cib(false)?, measured::detection_ms(&detection));
        let budgets = cluster.budgets(&hosts, detection)?.into_iter();
        Ok(budgets
            .map(|budget| (fenced(&budget.host), budget))
            .map(|(fenced, budget)| recovery(budget, fenced, &measurements))
            .collect())
    });
    found.await.map(Json)
}

/// Checks that each fence device responds, as `hafen fence drill` does. No host is powered off.
#[utoipa::path(post, path = "/api/v1/checks/devices", responses((status = 200, body = [DeviceAnswer])))]
pub(crate) async fn devices(
    State(console): State<Arc<Console>>,
    user: User,
) -> Result<Json<Vec<DeviceAnswer>>, ApiError> {
    let checks = console
        .work(&user, |cluster| {
            let devices = cluster.running()?.fence_drill(None).map_err(Failure::from)?;
            Ok([devices, cluster.check_self_fencing(None)?].concat())
        })
        .await?;
    Ok(Json(checks.into_iter().map(answer).collect()))
}

/// A fix that changes the hosts.
#[derive(Debug, Deserialize, ToSchema)]
#[schema(as = Fixing)]
pub(crate) struct FixRequest {
    /// It has `fix` (`set-up-migration`, `replace-tls`, `adopt`, `renew-certificates`, `push-files`, `tune`, `add-link`, `cancel-shutdown`), and `about`
    /// for the VM or the network.
    #[schema(value_type = Object)]
    #[serde(rename = "mend")]
    host_fix: HostFix,
}

/// The plan of a fix.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct FixPlan {
    text: String,
    /// The equivalent command.
    command: String,
}

/// Previews a fix that changes the hosts. Nothing is changed.
#[utoipa::path(post, path = "/api/v1/checks/fixes/consider", request_body = FixRequest, responses((status = 200, body = FixPlan), (status = 403, body = ApiError)))]
pub(crate) async fn consider_fix(
    State(console): State<Arc<Console>>,
    user: User,
    Json(FixRequest { host_fix }): Json<FixRequest>,
) -> Result<Json<FixPlan>, ApiError> {
    let command = ApplyFix::command(&host_fix);
    let PrintedOutput { text, .. } =
        console.work(&user, |cluster| Ok(here(cluster, &PlanHostFix { fix: host_fix })?)).await?;
    Ok(Json(FixPlan { text, command }))
}

/// Starts a fix that changes the hosts. The job's notes have its output.
#[utoipa::path(post, path = "/api/v1/checks/fixes/apply", request_body = FixRequest, responses((status = 200, body = Job), (status = 403, body = ApiError)))]
pub(crate) async fn apply_fix(
    State(console): State<Arc<Console>>,
    user: User,
    Json(FixRequest { host_fix }): Json<FixRequest>,
) -> Result<Json<Job>, ApiError> {
    let who = user.clone();
    let begun = console.work(&user, move |cluster| {
        // This preview serves as a permission check, so that an unauthorized user is refused before a job starts.
        here(cluster, &PlanHostFix { fix: HostFix::SetUpMigration })?;
        who.note(format_args!("runs {}", ApplyFix::command(&host_fix)));
        let status = cluster.running()?.status().map_err(Failure::from)?;
        if status.runs_tasks && status.quorate {
            return Ok(cluster
                .submit(&ApplyFix { host: status.host, fix: host_fix }, OnConflict::Queue)?
                .into());
        }
        let PrintedOutput { text, succeeded } = here(cluster, &ApplyHostFix { fix: host_fix })?;
        Ok(Job::ended(succeeded, text))
    });
    begun.await.map(Json)
}
