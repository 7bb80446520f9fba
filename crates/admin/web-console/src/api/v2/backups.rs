//! Runs, lists and verifies backups, and reports their results.

pub(crate) mod recovery;
pub(crate) mod restores;
pub(crate) mod schedules;
pub(crate) mod targets;

use std::sync::Arc;
use std::time::Instant;

use axum::Json;
use axum::extract::{Path, Query, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use hafen_cib::Cib;
use hafen_operations::backups::{
    self, BackupChange, BackupSpec, BackupState, BackupTarget, CLUSTER, JobKind, PruneBackups, VerifyBackups,
};
use hafen_operations::hypervisor::{Consistency, ListedBackup};
use hafen_operations::tasks::{OnConflict, Procedure, Task};
use hafen_operations::{Cluster, Failure, administers};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use self::schedules::ScheduleView;
use self::targets::TargetView;
use super::tasks::{self, TaskView};
use super::{Begun, ChangeQuery, ChangeResult, change, check_task, not_found, unchanged};
use crate::access::User;
use crate::answers::ApiError;
use crate::api::review::account;
use crate::server::Console;

/// The last result and the next run of a job.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = BackupJob)]
pub(crate) struct JobView {
    /// `vm`, `cluster` for the configuration, `verify`, `test-restore` or `prune`.
    #[schema(value_type = String)]
    kind: JobKind,
    vm: Option<String>,
    target: String,
    schedules: Vec<String>,
    last_good_ms: Option<u64>,
    next_ms: Option<u64>,
    /// Whether the last success is older than its schedules allow.
    is_overdue: bool,
    /// The cause, if the last attempt has failed.
    failure: Option<String>,
    failed_ms: Option<u64>,
}

#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct BackupStatus {
    jobs: Vec<JobView>,
}

/// All that the console's pages show about backups without reading a repository.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct BackupOverview {
    /// Whether the user may change, list, run and restore backups.
    may_change: bool,
    targets: Vec<TargetView>,
    schedules: Vec<ScheduleView>,
    jobs: Vec<JobView>,
}

/// A complete backup.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Backup)]
pub(crate) struct BackupView {
    id: String,
    /// `null` for a backup of the cluster's configuration.
    vm: Option<String>,
    time_ms: u64,
    /// `stopped`, `frozen`, or `crash` for disks as after a power cut.
    #[schema(value_type = String)]
    consistency: Consistency,
    /// The size of its disks.
    bytes: u64,
    read_bytes: u64,
    /// How much the repository has grown.
    added_bytes: u64,
    /// Whether this cluster has made it.
    is_own: bool,
}

#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct BackupList {
    /// Newest first.
    backups: Vec<BackupView>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ListQuery {
    vm: Option<String>,
}

/// A request for backups of `vms`, those with `tags`, `all`, those of a `schedule`, or with `cluster` the configuration.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct BackupRun {
    vms: Option<Vec<String>>,
    tags: Option<Vec<String>>,
    all: Option<bool>,
    schedule: Option<String>,
    cluster: Option<bool>,
    /// Not needed with a schedule, or if there is only one.
    target: Option<String>,
    /// Read unchanged blocks too.
    full: Option<bool>,
    limit_bytes_per_second: Option<u64>,
}

/// The reply to a request for several backups or restores.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct BackupsResult {
    dry_run: bool,
    preview: Vec<String>,
    /// One for each. While one is open, the status is 202.
    tasks: Vec<TaskView>,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct VerifyOptions {
    /// Also download all data, and check its hashes.
    read_data: Option<bool>,
}

fn to_ms(seconds: u64) -> u64 {
    seconds.saturating_mul(1000)
}

fn now_s() -> u64 {
    crate::live::now_ms() / 1000
}

impl From<BackupState> for JobView {
    fn from(state: BackupState) -> Self {
        let (failed_ms, failure) =
            state.failure.map(|failure| (to_ms(failure.at_s), failure.message)).unzip();
        Self {
            kind: state.kind,
            vm: matches!(state.kind, JobKind::Vm | JobKind::TestRestore).then_some(state.name),
            target: state.target,
            schedules: state.schedules,
            last_good_ms: state.last_good_s.map(to_ms),
            next_ms: state.next_s.map(to_ms),
            is_overdue: state.is_overdue,
            failure,
            failed_ms,
        }
    }
}

impl BackupRun {
    fn spec(self) -> BackupSpec {
        BackupSpec {
            vms: self.vms.unwrap_or_default(),
            tags: self.tags.unwrap_or_default(),
            all: self.all == Some(true),
            schedule: self.schedule,
            cluster: self.cluster == Some(true),
            target: self.target,
            full: self.full == Some(true),
            limit_bytes_per_second: self.limit_bytes_per_second.filter(|limit| *limit > 0),
        }
    }
}

fn jobs_of(cluster: &mut Cluster, cib: &Cib) -> Result<Vec<JobView>, Failure> {
    let status = cluster.running()?.status()?;
    Ok(backups::backup_states(cib, &status, now_s()).into_iter().map(JobView::from).collect())
}

/// Returns the configuration with its secrets, if the user is an administrator.
fn administered(cluster: &mut Cluster) -> Result<Cib, Failure> {
    cluster.must_administer()?;
    cluster.cib(false)
}

fn target_of(cib: &Cib, name: &str) -> Result<BackupTarget, ApiError> {
    backups::targets(cib)
        .into_iter()
        .find(|target| target.name == name)
        .ok_or_else(|| not_found("backup target", name))
}

fn previewed(preview: &[String], dry_run: bool) -> ChangeResult {
    let preview = preview.iter().map(|line| line.trim().to_owned()).collect();
    ChangeResult { changed: true, dry_run, preview, ..ChangeResult::default() }
}

/// Previews a change of a target or a schedule, and makes it unless this is a dry run. `None` changes nothing.
fn configure(cluster: &mut Cluster, wanted: Option<BackupChange>, dry_run: bool) -> Result<Begun, ApiError> {
    let Some(wanted) = wanted else { return Ok(unchanged(dry_run)) };
    let prepared = cluster.prepare_backup_change(wanted)?;
    if !dry_run {
        cluster.apply_backup_change(&prepared)?;
    }
    Ok((previewed(&prepared.lines, dry_run), None))
}

/// Submits a task that plans itself, unless this is a dry run.
fn submit(
    cluster: &mut Cluster,
    procedure: &impl Procedure,
    preview: &[String],
    dry_run: bool,
) -> Result<Begun, ApiError> {
    let task = (!dry_run).then(|| cluster.submit(procedure, OnConflict::Queue)).transpose()?;
    Ok((previewed(preview, dry_run), task))
}

/// Returns the targets, schedules and jobs for the console's pages.
#[utoipa::path(get, path = "/api/v1/backups", operation_id = "backup_overview", responses((status = 200, body = BackupOverview), (status = 403, body = ApiError)))]
pub(crate) async fn overview(
    State(console): State<Arc<Console>>,
    user: User,
) -> Result<Json<BackupOverview>, ApiError> {
    let name = user.name.clone();
    let found = console.work(&user, move |cluster| {
        let cib = cluster.unfiltered_configuration()?;
        Ok(BackupOverview {
            may_change: administers(&cib, &account(&name)),
            targets: targets::views(&cib),
            schedules: schedules::views(&cib),
            jobs: jobs_of(cluster, &cib)?,
        })
    });
    found.await.map(Json)
}

/// Returns the last good backup of each VM, and the results of the other jobs. No repository is read.
#[utoipa::path(get, path = "/api/v2/backup-status", operation_id = "backup_status", responses((status = 200, body = BackupStatus)))]
pub(crate) async fn status(
    State(console): State<Arc<Console>>,
    user: User,
) -> Result<Json<BackupStatus>, ApiError> {
    let found = console.work(&user, |cluster| {
        let cib = cluster.unfiltered_configuration()?;
        Ok(BackupStatus { jobs: jobs_of(cluster, &cib)? })
    });
    found.await.map(Json)
}

/// Lists the complete backups in a target. It reads the repository, which can take half a minute.
#[utoipa::path(get, path = "/api/v2/backup-targets/{name}/backups", operation_id = "list_backups",
    params(("name" = String, Path), ("vm" = Option<String>, Query)),
    responses((status = 200, body = BackupList), (status = 404, body = ApiError), (status = 422, body = ApiError)))]
pub(crate) async fn list(
    State(console): State<Arc<Console>>,
    user: User,
    Path(name): Path<String>,
    Query(ListQuery { vm }): Query<ListQuery>,
) -> Result<Json<BackupList>, ApiError> {
    let slot = console.repositories.slot(&name).await?;
    let found = console.work(&user, move |cluster| {
        let _slot = slot;
        let target = target_of(&administered(cluster)?, &name)?;
        let mark = target.mark(&cluster.running()?.brief_status().map_err(Failure::from)?.cluster);
        let view = |listed: ListedBackup| BackupView {
            is_own: listed.owner == mark,
            id: listed.id,
            vm: Some(listed.name).filter(|name| name != CLUSTER),
            time_ms: to_ms(listed.time_s),
            consistency: listed.consistency,
            bytes: listed.bytes,
            read_bytes: listed.read_bytes,
            added_bytes: listed.added_bytes,
        };
        Ok(BackupList {
            backups: cluster.list_backups(&target, vm.as_deref())?.into_iter().map(view).collect(),
        })
    });
    found.await.map(Json)
}

/// Starts a task for each backup. With `wait`, the reply is an error once all have ended and one has failed.
#[utoipa::path(post, path = "/api/v2/backups", operation_id = "run_backups", request_body = BackupRun,
    params(("dry_run" = Option<bool>, Query), ("wait" = Option<u64>, Query)),
    responses((status = 200, body = BackupsResult), (status = 202, body = BackupsResult), (status = 404, body = ApiError), (status = 422, body = ApiError)))]
pub(crate) async fn run(
    State(console): State<Arc<Console>>,
    user: User,
    Query(ChangeQuery { dry_run, wait, .. }): Query<ChangeQuery>,
    Json(body): Json<BackupRun>,
) -> Result<Response, ApiError> {
    let (deadline, who) = (tasks::deadline(Instant::now(), wait)?, user.clone());
    let begun = console.work(&user, move |cluster| {
        cluster.must_administer()?;
        let prepared = cluster.prepare_backups(&body.spec())?;
        if dry_run {
            return Ok((prepared.lines, Vec::new()));
        }
        who.note(format_args!("begins: {}", prepared.lines.join(" ")));
        let begun = cluster.submit_backups(&prepared)?;
        Ok((prepared.lines, begun))
    });
    await_all(&console, &user, begun.await?, dry_run, deadline).await
}

/// Waits for the tasks of a request, and replies with them and its preview.
async fn await_all(
    console: &Arc<Console>,
    user: &User,
    (preview, begun): (Vec<String>, Vec<Task>),
    dry_run: bool,
    deadline: Instant,
) -> Result<Response, ApiError> {
    let mut all = Vec::new();
    for task in begun {
        all.push(tasks::awaited(console, user, task, deadline).await);
    }
    let is_open = all.iter().any(|task| !task.state.is_ended());
    if !is_open {
        all.iter().try_for_each(check_task)?;
    }
    let status = if is_open { StatusCode::ACCEPTED } else { StatusCode::OK };
    let result = BackupsResult { dry_run, preview, tasks: all.into_iter().map(TaskView::from).collect() };
    Ok((status, Json(result)).into_response())
}

/// Checks a target's repository, and that each backup has its data.
#[utoipa::path(post, path = "/api/v2/backup-targets/{name}/verify", operation_id = "verify_backups", request_body = VerifyOptions,
    params(("name" = String, Path), ("dry_run" = Option<bool>, Query), ("wait" = Option<u64>, Query)),
    responses((status = 200, body = ChangeResult), (status = 202, body = ChangeResult), (status = 404, body = ApiError), (status = 422, body = ApiError)))]
pub(crate) async fn verify(
    State(console): State<Arc<Console>>,
    user: User,
    Path(name): Path<String>,
    Query(ChangeQuery { dry_run, wait, .. }): Query<ChangeQuery>,
    Json(body): Json<VerifyOptions>,
) -> Result<Response, ApiError> {
    let what = (!dry_run).then(|| format!("verify the backups in {name}"));
    change(&console, &user, what, wait, move |cluster| {
        target_of(&administered(cluster)?, &name)?;
        let read_data = body.read_data == Some(true);
        let mut preview = vec![format!("Check the repository of {name}, and that each backup has its data.")];
        preview.extend(read_data.then(|| "Download all data, and check its hashes.".to_owned()));
        submit(cluster, &VerifyBackups { target: name, read_data }, &preview, dry_run)
    })
    .await
}

/// Removes the backups that no schedule keeps, and frees their space. The cluster does this daily.
#[utoipa::path(post, path = "/api/v2/backup-targets/{name}/prune", operation_id = "prune_backups",
    params(("name" = String, Path), ("dry_run" = Option<bool>, Query), ("wait" = Option<u64>, Query)),
    responses((status = 200, body = ChangeResult), (status = 202, body = ChangeResult), (status = 404, body = ApiError), (status = 422, body = ApiError)))]
pub(crate) async fn prune(
    State(console): State<Arc<Console>>,
    user: User,
    Path(name): Path<String>,
    Query(ChangeQuery { dry_run, wait, .. }): Query<ChangeQuery>,
) -> Result<Response, ApiError> {
    let what = (!dry_run).then(|| format!("remove old backups from {name}"));
    let slot = console.repositories.slot(&name).await?;
    change(&console, &user, what, wait, move |cluster| {
        let _slot = slot;
        let target = target_of(&administered(cluster)?, &name)?;
        let preview = cluster.preview_prune(&target)?;
        submit(cluster, &PruneBackups { target: name }, &preview, dry_run)
    })
    .await
}
