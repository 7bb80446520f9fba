//! Lists, awaits, cancels and resumes tasks.

use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::Json;
use axum::extract::{Path, Query, State};
use hafen_operations::backups;
use hafen_operations::images::of_subject;
use hafen_operations::tasks::{FailureCause, LogLevel, Progress, Subject, Task, TaskId, Until};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{invalid, not_found};
use crate::access::User;
use crate::answers::ApiError;
use crate::server::Console;

/// Limit of `wait`. It is below the timeout of a request.
const WAIT_SECONDS_MAXIMUM: u64 = 50;
/// The first pause between two polls of a task, and the longest. A wait holds no thread and no connection in between.
const POLL_PAUSES: [Duration; 2] = [Duration::from_millis(50), Duration::from_millis(500)];

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct WaitQuery {
    pub(super) wait: Option<u64>,
}

/// Work that takes longer than a moment. Times are in milliseconds since the Unix epoch.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Task)]
pub(crate) struct TaskView {
    id: String,
    kind: &'static str,
    title: String,
    user: String,
    /// The VMs and other resources that it works on.
    resources: Vec<String>,
    /// The images that it adds, removes or copies.
    images: Vec<String>,
    /// The hosts that it works on.
    hosts: Vec<String>,
    /// `queued`, `running`, `halted`, `undoing`, `succeeded`, `failed` or `cancelled`.
    state: &'static str,
    is_ended: bool,
    /// Whether a cancel would take effect at the current step. Otherwise it waits for a step that allows it.
    can_cancel: bool,
    is_cancel_requested: bool,
    /// The host that runs it, or ran it last.
    host: Option<String>,
    created_ms: u64,
    ended_ms: Option<u64>,
    progress: Option<TaskProgress>,
    /// The outcome, or the reason why it is halted or undoing.
    message: Option<String>,
    /// The class of its failure: `invalid`, `not-found`, `conflict`, `permission`, `unavailable` or `other`.
    #[schema(value_type = Option<String>)]
    cause: Option<FailureCause>,
    /// Empty in the list of tasks.
    log: Vec<TaskLogLine>,
}

#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct TaskProgress {
    step: String,
    /// The host that the step leads to or works on.
    target: Option<String>,
    done: Option<u64>,
    total: Option<u64>,
    /// Whether `done`, `total` and the rate count bytes.
    is_bytes: bool,
    rate_per_second: Option<u64>,
    seconds_left: Option<u64>,
}

#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct TaskLogLine {
    time_ms: u64,
    is_warning: bool,
    text: String,
}

#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct TaskList {
    /// Oldest first.
    tasks: Vec<TaskView>,
}

impl From<Progress> for TaskProgress {
    fn from(progress: Progress) -> Self {
        let Progress { step, target, done, total, is_bytes, rate_per_second, seconds_left } = progress;
        Self { step, target, done, total, is_bytes, rate_per_second, seconds_left }
    }
}

impl From<Task> for TaskView {
    fn from(task: Task) -> Self {
        let resource = |subject| match subject {
            Subject::Resource(name) | Subject::Shared(name) => Some(name),
            _ => None,
        };
        let host = |subject: &Subject| match subject {
            Subject::Host(name) => Some(name.clone()),
            _ => None,
        };
        let log = task.log.into_iter().map(|line| TaskLogLine {
            time_ms: line.wall_ms,
            is_warning: line.level == LogLevel::Warning,
            text: line.text,
        });
        let hosts = task.subjects.iter().filter_map(host).collect();
        let mut resources: Vec<String> = task.subjects.into_iter().filter_map(resource).collect();
        let images = resources.iter().filter_map(|name| of_subject(name)).map(str::to_owned).collect();
        resources.retain(|name| of_subject(name).is_none() && !backups::is_subject(name));
        Self {
            id: task.id.to_string(),
            kind: task.kind.as_str(),
            title: task.title,
            user: task.user,
            hosts,
            resources,
            images,
            state: task.state.as_str(),
            is_ended: task.state.is_ended(),
            can_cancel: task.can_cancel,
            is_cancel_requested: task.is_cancel_requested,
            host: task.host,
            created_ms: task.created_ms,
            ended_ms: task.ended_ms,
            progress: task.progress.map(Into::into),
            cause: task.result.as_ref().and_then(|result| result.cause),
            message: task.result.map(|result| result.message),
            log: log.collect(),
        }
    }
}

/// Returns the end of a wait of `seconds`.
pub(super) fn deadline(now: Instant, seconds: Option<u64>) -> Result<Instant, ApiError> {
    match seconds.unwrap_or(0) {
        seconds @ ..=WAIT_SECONDS_MAXIMUM => Ok(now + Duration::from_secs(seconds)),
        _ => Err(invalid(format!(
            "wait is at most {WAIT_SECONDS_MAXIMUM} seconds. Ask for the task again to wait longer"
        ))),
    }
}

/// Waits until a task has ended or is halted, and at most until the deadline. Returns it as it was last seen.
pub(super) async fn awaited(console: &Arc<Console>, user: &User, mut task: Task, deadline: Instant) -> Task {
    let (id, mut pause) = (task.id, POLL_PAUSES[0]);
    let wait = async {
        while !task.has_reached(Until::Ended) {
            tokio::time::sleep(pause).await;
            pause = POLL_PAUSES[1].min(pause * 2);
            // The task goes on while the daemon restarts.
            if let Ok(now) = console.work(user, move |cluster| Ok(cluster.task(id)?)).await {
                task = now;
            }
        }
    };
    let _ = tokio::time::timeout_at(deadline.into(), wait).await;
    task
}

fn task_id(text: &str) -> Result<TaskId, ApiError> {
    text.parse().map_err(|_| not_found("task", text))
}

/// Lists the open and the recent tasks of the cluster.
#[utoipa::path(get, path = "/api/v2/tasks", operation_id = "list_tasks", responses((status = 200, body = TaskList)))]
pub(crate) async fn list(
    State(console): State<Arc<Console>>,
    user: User,
) -> Result<Json<TaskList>, ApiError> {
    let all = console.work(&user, |cluster| Ok(cluster.tasks()?)).await?;
    Ok(Json(TaskList {
        tasks: all.into_iter().map(|task| Task { log: Vec::new(), ..task }.into()).collect(),
    }))
}

/// Returns a task, after up to `wait` seconds if it is still open.
#[utoipa::path(get, path = "/api/v2/tasks/{id}", operation_id = "get_task", params(("id" = String, Path), ("wait" = Option<u64>, Query)),
    responses((status = 200, body = TaskView), (status = 404, body = ApiError)))]
pub(crate) async fn show(
    State(console): State<Arc<Console>>,
    user: User,
    Path(id): Path<String>,
    Query(query): Query<WaitQuery>,
) -> Result<Json<TaskView>, ApiError> {
    let (id, deadline) = (task_id(&id)?, deadline(Instant::now(), query.wait)?);
    let task = console.work(&user, move |cluster| Ok(cluster.task(id)?)).await?;
    Ok(Json(awaited(&console, &user, task, deadline).await.into()))
}

/// Cancels a task, and waits up to `wait` seconds for it to take its steps back. That needs the right to submit the task.
#[utoipa::path(post, path = "/api/v2/tasks/{id}/cancel", operation_id = "cancel_task", params(("id" = String, Path), ("wait" = Option<u64>, Query)),
    responses((status = 200, body = TaskView), (status = 404, body = ApiError), (status = 409, body = ApiError)))]
pub(crate) async fn cancel(
    State(console): State<Arc<Console>>,
    user: User,
    Path(id): Path<String>,
    Query(query): Query<WaitQuery>,
) -> Result<Json<TaskView>, ApiError> {
    let (id, deadline) = (task_id(&id)?, deadline(Instant::now(), query.wait)?);
    let task = console.audited(&user, format!("cancel the task {id}"), move |cluster| {
        cluster.cancel_task(id)?;
        Ok(cluster.task(id)?)
    });
    let task = task.await?;
    Ok(Json(awaited(&console, &user, task, deadline).await.into()))
}

/// Resumes a halted task. That needs the right to submit the task.
#[utoipa::path(post, path = "/api/v2/tasks/{id}/resume", operation_id = "resume_task", params(("id" = String, Path)),
    responses((status = 200, body = TaskView), (status = 404, body = ApiError), (status = 422, body = ApiError)))]
pub(crate) async fn resume(
    State(console): State<Arc<Console>>,
    user: User,
    Path(id): Path<String>,
) -> Result<Json<TaskView>, ApiError> {
    let id = task_id(&id)?;
    let task = console.audited(&user, format!("resume the task {id}"), move |cluster| {
        cluster.resume_task(id)?;
        Ok(cluster.task(id)?)
    });
    Ok(Json(task.await?.into()))
}
