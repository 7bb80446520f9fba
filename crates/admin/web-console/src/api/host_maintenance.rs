//! Routes that evacuate, reboot and update hosts. Each begins its task only with the digest of a current preview.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use hafen_analysis::{Consequence, Preview};
use hafen_api::StatusReport;
use hafen_operations::maintenance::{
    Drain, GetMaintenanceFacts, Goal, IfBlocked, Job, JobProgress, RebootHost, RebootPolicy, Schedule,
    Update, objection,
};
use hafen_operations::tasks::{OnConflict, Task, TaskKind, operates_hosts};
use hafen_operations::{Cluster, Failure, HostMode, names};
use hafen_scheduler::Verb;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::host_details::named;
use super::review::account;
use crate::access::User;
use crate::answers::{ApiError, RefusalCode};
use crate::outcome::fingerprint;
use crate::server::Console;

/// Limit of the ended tasks in a reply.
const ENDED_MAXIMUM: usize = 32;

#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(default)]
pub(crate) struct EvacuationRequest {
    /// Whether to reboot the empty host, and then move its VMs back.
    reboot: bool,
    /// The `seen` of the preview.
    seen: Option<String>,
}

#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct EvacuationPreview {
    /// The VMs that migrate live, each with its target.
    migrations: Vec<PlannedMigration>,
    /// The interruptions that the user accepts by starting.
    interruptions: Vec<String>,
    warnings: Vec<String>,
    /// The reasons why it cannot begin.
    refusals: Vec<String>,
    /// A digest of the interruptions and refusals.
    seen: String,
}

#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct PlannedMigration {
    vm: String,
    target: String,
}

/// The options of `hafen update`.
#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(default)]
pub(crate) struct UpdateRequest {
    /// Empty means all hosts.
    hosts: Vec<String>,
    /// For a host whose VMs cannot all migrate: `refuse`, `stop` or `skip`.
    #[schema(value_type = String)]
    if_blocked: IfBlocked,
    /// `if-needed`, `always` or `never`.
    #[schema(value_type = String)]
    reboot: RebootPolicy,
    /// How long one VM is watched on each updated host. The default is 60.
    watch_seconds: Option<u64>,
    /// Whether errors that the checks report before a host's turn are accepted.
    ignore_errors: bool,
    /// The `seen` of the preview.
    seen: Option<String>,
}

#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct UpdatePreview {
    /// The hosts in their order.
    hosts: Vec<String>,
    /// Sentences on the software that the hosts get. Empty if the update is refused.
    contents: Vec<String>,
    /// The interruptions, the hosts that are skipped, and protection that is missing meanwhile.
    warnings: Vec<String>,
    /// The reasons why it cannot begin.
    refusals: Vec<String>,
    seen: String,
}

#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct MaintenanceStarted {
    /// The task's ID.
    task: String,
}

/// How far an evacuation, a reboot or an update is.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct MaintenanceRun {
    /// The task's ID.
    task: String,
    /// The hosts of the request. Empty means all.
    hosts: Vec<String>,
    /// The host whose turn it is.
    current: Option<String>,
    waiting: Vec<String>,
    finished: Vec<String>,
    skipped: Vec<String>,
    /// The VMs that an evacuation or a reboot takes off its host.
    vms: Vec<String>,
}

/// Refuses to begin unless the user has seen this preview, and nothing speaks against it.
pub(super) fn confirmed(seen: Option<&str>, current: &str, refusals: &[String]) -> Result<(), ApiError> {
    if !refusals.is_empty() {
        return Err(ApiError::new(StatusCode::CONFLICT, RefusalCode::Conflict, refusals.join("\n")));
    }
    if seen == Some(current) { Ok(()) } else { Err(ApiError::preview_outdated()) }
}

fn refusals_in_form(schedule: &Schedule) -> Vec<String> {
    schedule.refusals.iter().map(|refusal| objection(refusal).in_form).collect()
}

fn live_migrations(preview: &Preview, status: &StatusReport) -> Vec<PlannedMigration> {
    let is_vm = |id: &str| status.resources.iter().any(|one| one.virtual_machine && one.id == id);
    let is_live = |one: &&Consequence| one.is(Verb::Migrate) && !one.is_blocked && is_vm(&one.subject);
    let live = preview.consequences.iter().filter(is_live);
    live.filter_map(|one| Some(PlannedMigration { vm: one.subject.clone(), target: one.to.clone()? }))
        .collect()
}

fn preview_evacuation(
    cluster: &mut Cluster,
    user: &str,
    host: &str,
    reboots: bool,
) -> Result<EvacuationPreview, Failure> {
    let is_operators = !reboots && cluster.cib(false).is_ok_and(|cib| operates_hosts(&cib, &account(user)));
    let status = if is_operators { cluster.running()?.status()? } else { cluster.check_administrator()? };
    named(&status, host)?;
    let job = |allow_stop| Job::of_host(if reboots { Goal::Reboot } else { Goal::Drain }, host, allow_stop);
    let strict = cluster.schedule_maintenance(&job(false))?;
    let (mut warnings, mut interruptions, mut refusals) = (strict.warnings, Vec::new(), Vec::new());
    if !strict.refusals.is_empty() {
        let lenient = cluster.schedule_maintenance(&job(true))?;
        refusals = refusals_in_form(&lenient);
        interruptions.extend(lenient.warnings.into_iter().filter(|one| !warnings.contains(one)));
        // Permission to stop VMs also covers those outside of the cluster, and the host would then not be empty.
        let facts = cluster.call(host, &GetMaintenanceFacts { run: String::new() }).unwrap_or_default();
        if !facts.other_vms.is_empty() {
            let vms = names(&facts.other_vms);
            refusals.push(format!(
                "{host} runs {vms}, which the cluster does not manage. Shut that down, or import it"
            ));
        }
    }
    let ((), preview) = cluster.forecast(|draft| draft.set_host_mode(&[host], HostMode::Standby))?;
    warnings.extend(preview.gaps.iter().map(|gap| gap.what.clone()));
    let seen = fingerprint(&(host, reboots, &interruptions, &refusals));
    Ok(EvacuationPreview {
        migrations: live_migrations(&preview, &status),
        interruptions,
        warnings,
        refusals,
        seen,
    })
}

/// Previews the evacuation or the reboot of a host. Nothing is changed.
#[utoipa::path(post, path = "/api/v1/hosts/{host}/evacuation/consider", operation_id = "consider_evacuation", params(("host" = String, Path)),
    request_body = EvacuationRequest, responses((status = 200, body = EvacuationPreview), (status = 404, body = ApiError)))]
pub(crate) async fn consider_evacuation(
    State(console): State<Arc<Console>>,
    user: User,
    Path(host): Path<String>,
    Json(request): Json<EvacuationRequest>,
) -> Result<Json<EvacuationPreview>, ApiError> {
    let name = user.name.clone();
    console
        .work(&user, move |cluster| Ok(preview_evacuation(cluster, &name, &host, request.reboot)?))
        .await
        .map(Json)
}

/// Begins the evacuation or the reboot of a host.
#[utoipa::path(post, path = "/api/v1/hosts/{host}/evacuation/apply", operation_id = "apply_evacuation", params(("host" = String, Path)),
    request_body = EvacuationRequest, responses((status = 200, body = MaintenanceStarted), (status = 409, body = ApiError)))]
pub(crate) async fn apply_evacuation(
    State(console): State<Arc<Console>>,
    user: User,
    Path(host): Path<String>,
    Json(request): Json<EvacuationRequest>,
) -> Result<Json<MaintenanceStarted>, ApiError> {
    let what = format!("{} {host}", if request.reboot { "reboot" } else { "drain" });
    let name = user.name.clone();
    let task = console.audited(&user, what, move |cluster| {
        let preview = preview_evacuation(cluster, &name, &host, request.reboot)?;
        confirmed(request.seen.as_deref(), &preview.seen, &preview.refusals)?;
        let allow_stop = !preview.interruptions.is_empty();
        Ok(match request.reboot {
            true => cluster.submit(&RebootHost { host, allow_stop }, OnConflict::Refuse)?,
            false => cluster.submit(&Drain { host, allow_stop }, OnConflict::Refuse)?,
        })
    });
    Ok(Json(MaintenanceStarted { task: task.await?.id.to_string() }))
}

impl UpdateRequest {
    fn update(&self) -> Update {
        Update {
            hosts: self.hosts.clone(),
            if_blocked: self.if_blocked,
            reboot: self.reboot,
            watch_seconds: self.watch_seconds.unwrap_or(Update::default().watch_seconds),
            ignore_errors: self.ignore_errors,
        }
    }
}

fn preview_update(cluster: &mut Cluster, update: &Update) -> Result<UpdatePreview, Failure> {
    cluster.check_administrator()?;
    let mut schedule = cluster.schedule_maintenance(&update.job())?;
    schedule.warnings.extend(schedule.skipped.iter().map(|(host, why)| format!("{why}. {host} is skipped")));
    // Permission to stop VMs also covers those outside of the cluster, which the schedule does not name.
    for host in schedule.hosts.iter().filter(|_| update.if_blocked == IfBlocked::Stop) {
        let facts = cluster.call(host, &GetMaintenanceFacts { run: String::new() }).unwrap_or_default();
        if !facts.other_vms.is_empty() {
            let vms = names(&facts.other_vms);
            schedule.warnings.push(format!(
                "{host} runs {vms}, which the cluster does not manage. The update may kill that, and does not restart it"
            ));
        }
    }
    let refusals = refusals_in_form(&schedule);
    let seen = fingerprint(&(update, &schedule.warnings, &refusals));
    Ok(UpdatePreview {
        hosts: schedule.hosts,
        contents: Vec::new(),
        warnings: schedule.warnings,
        refusals,
        seen,
    })
}

/// Previews a rolling update, as `hafen update --dry-run` does.
#[utoipa::path(post, path = "/api/v1/update/consider", operation_id = "consider_update", request_body = UpdateRequest,
    responses((status = 200, body = UpdatePreview), (status = 403, body = ApiError)))]
pub(crate) async fn consider_update(
    State(console): State<Arc<Console>>,
    user: User,
    Json(request): Json<UpdateRequest>,
) -> Result<Json<UpdatePreview>, ApiError> {
    let preview = console.work(&user, move |cluster| {
        let mut preview = preview_update(cluster, &request.update())?;
        if preview.refusals.is_empty() {
            preview.contents = cluster.update_contents(&preview.hosts);
        }
        Ok(preview)
    });
    preview.await.map(Json)
}

/// Begins a rolling update.
#[utoipa::path(post, path = "/api/v1/update/apply", operation_id = "apply_update", request_body = UpdateRequest,
    responses((status = 200, body = MaintenanceStarted), (status = 409, body = ApiError)))]
pub(crate) async fn apply_update(
    State(console): State<Arc<Console>>,
    user: User,
    Json(request): Json<UpdateRequest>,
) -> Result<Json<MaintenanceStarted>, ApiError> {
    let task = console.audited(&user, "update the hosts".to_owned(), move |cluster| {
        let update = request.update();
        let preview = preview_update(cluster, &update)?;
        confirmed(request.seen.as_deref(), &preview.seen, &preview.refusals)?;
        Ok(cluster.submit(&update, OnConflict::Refuse)?)
    });
    Ok(Json(MaintenanceStarted { task: task.await?.id.to_string() }))
}

fn run(task: Task) -> Option<MaintenanceRun> {
    let JobProgress { hosts, current, waiting, finished, skipped, vms } =
        serde_json::from_value(task.output?).ok()?;
    Some(MaintenanceRun { task: task.id.to_string(), hosts, current, waiting, finished, skipped, vms })
}

/// Returns the progress of the open and the recent evacuations, reboots and updates, newest first.
#[utoipa::path(get, path = "/api/v1/maintenance", operation_id = "list_maintenance", responses((status = 200, body = [MaintenanceRun])))]
pub(crate) async fn runs(
    State(console): State<Arc<Console>>,
    user: User,
) -> Result<Json<Vec<MaintenanceRun>>, ApiError> {
    let mut all = console.work(&user, |cluster| Ok(cluster.tasks()?)).await?;
    all.retain(|task| matches!(task.kind, TaskKind::Drain | TaskKind::RebootHost | TaskKind::Update));
    let recent = all
        .into_iter()
        .rev()
        .enumerate()
        .filter(|(age, task)| *age < ENDED_MAXIMUM || !task.state.is_ended());
    Ok(Json(recent.filter_map(|(_, task)| run(task)).collect()))
}
