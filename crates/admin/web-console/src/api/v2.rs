//! The plain resources under `/api/v2`, for programs: VMs, their devices and snapshots, backups, images, hosts, pools, tasks and events.
//! This module has their routes, and the parts that all changes share: preconditions, the result, and the wait for a task.

pub(crate) mod backups;
pub(crate) mod devices;
pub(crate) mod health;
pub(crate) mod hosts;
pub(crate) mod images;
pub(crate) mod imports;
pub(crate) mod inventory;
pub(crate) mod snapshots;
pub(crate) mod tasks;
pub(crate) mod uploads;
pub(crate) mod vm_actions;
pub(crate) mod vm_changes;
pub(crate) mod vms;

use std::sync::Arc;
use std::time::Instant;

use axum::Json;
use axum::http::header::{ETAG, IF_MATCH, IF_NONE_MATCH};
use axum::http::{HeaderMap, Method, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodRouter, delete, get, post, put};
use hafen_operations::Cluster;
use hafen_operations::tasks::{Task, TaskState};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use utoipa::ToSchema;

use self::backups::{recovery, restores, schedules, targets};
use self::tasks::TaskView;
use super::Right;
use super::guests::VmChange;
use super::guests::prepared::prepare;
use crate::access::User;
use crate::answers::{ApiError, RefusalCode};
use crate::server::Console;

type Route = (Method, &'static str, Right, MethodRouter<Arc<Console>>);

fn backup_routes() -> Vec<Route> {
    use Right::{Administrator, Viewer};
    vec![
        (Method::GET, "/api/v2/backup-targets", Viewer, get(targets::list)),
        (Method::PUT, "/api/v2/backup-targets/{name}", Administrator, put(targets::put)),
        (Method::DELETE, "/api/v2/backup-targets/{name}", Administrator, delete(targets::delete)),
        (Method::GET, "/api/v2/backup-targets/{name}/backups", Administrator, get(backups::list)),
        (Method::GET, "/api/v2/backup-targets/{name}/backups/{id}", Administrator, get(restores::details)),
        (Method::POST, "/api/v2/backup-targets/{name}/verify", Administrator, post(backups::verify)),
        (Method::POST, "/api/v2/backup-targets/{name}/prune", Administrator, post(backups::prune)),
        (
            Method::POST,
            "/api/v2/backup-targets/{name}/restore-all",
            Administrator,
            post(recovery::restore_all),
        ),
        (
            Method::GET,
            "/api/v2/backup-targets/{name}/configuration",
            Administrator,
            get(recovery::configuration),
        ),
        (Method::GET, "/api/v2/backup-schedules", Viewer, get(schedules::list)),
        (Method::PUT, "/api/v2/backup-schedules/{name}", Administrator, put(schedules::put)),
        (Method::DELETE, "/api/v2/backup-schedules/{name}", Administrator, delete(schedules::delete)),
        (Method::GET, "/api/v2/backup-status", Viewer, get(backups::status)),
        (Method::POST, "/api/v2/backups", Administrator, post(backups::run)),
        (Method::POST, "/api/v2/restores", Administrator, post(restores::restore)),
        (Method::POST, "/api/v2/test-restores", Administrator, post(restores::test)),
    ]
}

/// All routes with their rights. A creator's token also has the administrator's right, for `PUT` and `DELETE` of its VMs.
pub(crate) fn routes() -> Vec<Route> {
    use Right::{Administrator, Operator, Public, Session, Viewer};
    let mut all = vec![
        (Method::GET, "/healthz", Public, get(health::health)),
        (Method::GET, "/api/v2/vms", Viewer, get(vms::list)),
        (Method::GET, "/api/v2/vms/{name}", Viewer, get(vms::show)),
        (Method::PUT, "/api/v2/vms/{name}", Administrator, put(vm_changes::put)),
        (Method::DELETE, "/api/v2/vms/{name}", Administrator, delete(vm_changes::delete)),
        (Method::POST, "/api/v2/vms/{name}/power", Operator, post(vm_actions::power)),
        (Method::POST, "/api/v2/vms/{name}/migrate", Operator, post(vm_actions::migrate)),
        (Method::GET, "/api/v2/vms/{name}/devices", Viewer, get(devices::list)),
        (Method::POST, "/api/v2/vms/{name}/disks", Administrator, post(devices::add_disk)),
        (Method::PUT, "/api/v2/vms/{name}/disks/{device}", Administrator, put(devices::put_disk)),
        (Method::DELETE, "/api/v2/vms/{name}/disks/{device}", Administrator, delete(devices::delete_disk)),
        (Method::POST, "/api/v2/vms/{name}/cds", Administrator, post(devices::add_cd)),
        (Method::PUT, "/api/v2/vms/{name}/cds/{device}", Administrator, put(devices::put_cd)),
        (Method::DELETE, "/api/v2/vms/{name}/cds/{device}", Administrator, delete(devices::delete_cd)),
        (Method::POST, "/api/v2/vms/{name}/cards", Administrator, post(devices::add_card)),
        (Method::PUT, "/api/v2/vms/{name}/cards/{device}", Administrator, put(devices::put_card)),
        (Method::DELETE, "/api/v2/vms/{name}/cards/{device}", Administrator, delete(devices::delete_card)),
        (Method::PUT, "/api/v2/vms/{name}/tpm", Administrator, put(devices::put_tpm)),
        (Method::POST, "/api/v2/vms/{name}/disks/{device}/move", Administrator, post(snapshots::move_disk)),
        (Method::GET, "/api/v2/vms/{name}/snapshots", Viewer, get(snapshots::list)),
        (Method::PUT, "/api/v2/vms/{name}/snapshots/{snapshot}", Administrator, put(snapshots::put)),
        (Method::DELETE, "/api/v2/vms/{name}/snapshots/{snapshot}", Administrator, delete(snapshots::delete)),
        (
            Method::POST,
            "/api/v2/vms/{name}/snapshots/{snapshot}/revert",
            Administrator,
            post(snapshots::revert),
        ),
        (Method::POST, "/api/v2/imports", Administrator, post(imports::import)),
        (Method::GET, "/api/v2/images", Viewer, get(images::list)),
        (Method::GET, "/api/v2/images/{name}", Viewer, get(images::show)),
        (Method::PUT, "/api/v2/images/{name}", Administrator, put(images::put)),
        (Method::DELETE, "/api/v2/images/{name}", Administrator, delete(images::delete)),
        (Method::PUT, "/api/v2/uploads/{id}", Administrator, put(uploads::put)),
        (Method::GET, "/api/v2/hosts", Session, get(hosts::list)),
        (Method::GET, "/api/v2/hosts/{name}", Session, get(hosts::show)),
        (Method::PUT, "/api/v2/hosts/{name}", Operator, put(hosts::put)),
        (Method::POST, "/api/v2/hosts/{name}/drain", Operator, post(hosts::drain)),
        (Method::GET, "/api/v2/pools", Viewer, get(inventory::pools)),
        (Method::GET, "/api/v2/pools/{name}", Viewer, get(inventory::pool)),
        (Method::GET, "/api/v2/events", Viewer, get(inventory::events)),
        (Method::GET, "/api/v2/tasks", Session, get(tasks::list)),
        (Method::GET, "/api/v2/tasks/{id}", Session, get(tasks::show)),
        (Method::POST, "/api/v2/tasks/{id}/cancel", Operator, post(tasks::cancel)),
        (Method::POST, "/api/v2/tasks/{id}/resume", Operator, post(tasks::resume)),
    ];
    all.extend(backup_routes());
    all
}

/// A setting that a request changes.
#[derive(Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct FieldChange {
    field: String,
    /// `null` if there was none, or if it is unknown.
    before: Value,
    after: Value,
}

impl FieldChange {
    /// Returns `None` unless a value is wanted that differs from the present one.
    fn of<T: Serialize + PartialEq>(field: &str, before: Option<T>, wanted: Option<T>) -> Option<Self> {
        let after = wanted.filter(|wanted| before.as_ref() != Some(wanted))?;
        Some(Self {
            field: field.to_owned(),
            before: serde_json::json!(before),
            after: serde_json::json!(after),
        })
    }
}

/// The reply to a request that changes something.
#[derive(Debug, Default, Serialize, ToSchema)]
pub(crate) struct ChangeResult {
    /// Whether the request changes anything, or would without `dry_run`.
    changed: bool,
    dry_run: bool,
    diff: Vec<FieldChange>,
    /// The planned steps and their effects, as sentences.
    preview: Vec<String>,
    /// Whether the running VM gets a part of the change only at its next start.
    needs_restart: bool,
    /// The task that does the work. While it is open, the status is 202.
    task: Option<TaskView>,
}

/// The result of the blocking part of a change.
type Begun = (ChangeResult, Option<Task>);

fn begun(task: Option<Task>) -> Begun {
    (ChangeResult { changed: true, ..ChangeResult::default() }, task)
}

fn unchanged(dry_run: bool) -> Begun {
    (ChangeResult { dry_run, ..ChangeResult::default() }, None)
}

/// Fails if the task has failed, was cancelled or is halted.
fn check_task(task: &Task) -> Result<(), ApiError> {
    hafen_operations::tasks::outcome(task).map(drop).map_err(|failure| ApiError {
        task: Some(Box::new(task.clone().into())),
        ..ApiError::new(StatusCode::UNPROCESSABLE_ENTITY, RefusalCode::TaskFailed, failure.to_string())
    })
}

/// Runs a change, logs it unless it is a dry run, and waits up to `wait` seconds for its task. `what` is an infinitive.
async fn change(
    console: &Arc<Console>,
    user: &User,
    what: Option<String>,
    wait: Option<u64>,
    act: impl FnOnce(&mut Cluster) -> Result<Begun, ApiError> + Send + 'static,
) -> Result<Response, ApiError> {
    let deadline = tasks::deadline(Instant::now(), wait)?;
    let (result, task) = match what {
        Some(what) => console.audited(user, what, act).await?,
        None => console.work(user, act).await?,
    };
    let Some(task) = task else { return Ok(Json(result).into_response()) };
    let task = tasks::awaited(console, user, task, deadline).await;
    check_task(&task)?;
    let status = if task.state == TaskState::Succeeded { StatusCode::OK } else { StatusCode::ACCEPTED };
    Ok((status, Json(ChangeResult { task: Some(task.into()), ..result })).into_response())
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct ChangeQuery {
    dry_run: bool,
    /// Keep the VM off the hosts that lack something it needs.
    restrict: bool,
    wait: Option<u64>,
}

/// Previews a change of a VM or an image, and submits it for `user` unless this is a dry run.
fn begin(
    cluster: &mut Cluster,
    console: &Console,
    user: &str,
    wanted: &VmChange,
    query: &ChangeQuery,
) -> Result<Begun, ApiError> {
    let ready = prepare(cluster, wanted, query.restrict)?;
    let mut result = ChangeResult { dry_run: query.dry_run, ..ChangeResult::default() };
    result.preview = ready.steps().iter().map(|line| line.trim().to_owned()).collect();
    result.changed = !result.preview.is_empty();
    if let Some(prepared) = ready.change().filter(|_| result.changed) {
        result.preview.extend(vm_changes::effects(&prepared.preview));
        result.needs_restart = prepared.waits_for_start;
    }
    let task = (result.changed && !query.dry_run).then(|| ready.submit(cluster, &console.uploads, user));
    Ok((result, task.transpose()?))
}

/// Like [`change`], for an administrator's change of a VM or an image. `choose` returns `None` if there is nothing to do.
async fn perform(
    console: &Arc<Console>,
    user: &User,
    what: String,
    query: ChangeQuery,
    choose: impl FnOnce(&mut Cluster) -> Result<Option<VmChange>, ApiError> + Send + 'static,
) -> Result<Response, ApiError> {
    let (own, name) = (Arc::clone(console), user.name.clone());
    change(console, user, (!query.dry_run).then_some(what), query.wait, move |cluster| {
        cluster.must_administer()?;
        match choose(cluster)? {
            Some(wanted) => begin(cluster, &own, &name, &wanted, &query),
            None => Ok(unchanged(query.dry_run)),
        }
    })
    .await
}

fn not_found(kind: &str, name: &str) -> ApiError {
    ApiError::new(StatusCode::NOT_FOUND, RefusalCode::NotFound, format!("there is no {kind} '{name}'"))
}

fn invalid(message: impl Into<String>) -> ApiError {
    ApiError::new(StatusCode::UNPROCESSABLE_ENTITY, RefusalCode::Invalid, message)
}

/// Returns the entity tag of a resource's settings, with its quotes.
pub(super) fn etag(settings: &impl Serialize) -> String {
    format!("\"{}\"", crate::outcome::fingerprint(settings))
}

fn with_etag(etag: &str, resource: &impl Serialize) -> Response {
    ([(ETAG, etag)], Json(resource)).into_response()
}

/// Checks `If-Match` and `If-None-Match` against a resource's entity tag, which is `None` if the resource does not exist. Returns
/// whether the request has either header.
fn check_preconditions(headers: &HeaderMap, etag: Option<&str>) -> Result<bool, ApiError> {
    let matches = |name| {
        let values = headers.get_all(name).iter().map(|value| String::from_utf8_lossy(value.as_bytes()));
        let list = values.collect::<Vec<_>>().join(",");
        // A proxy that compresses replies marks their tags as weak.
        let is_same = |given: &str, etag: &str| {
            given == "*" || given.trim_start_matches("W/").trim_matches('"') == etag.trim_matches('"')
        };
        etag.is_some_and(|etag| list.split(',').any(|given| is_same(given.trim(), etag)))
    };
    let text = if headers.contains_key(IF_MATCH) && !matches(IF_MATCH) {
        "If-Match does not name the present settings. Read them again"
    } else if matches(IF_NONE_MATCH) {
        "If-None-Match names the resource, which exists"
    } else {
        return Ok(headers.contains_key(IF_MATCH) || headers.contains_key(IF_NONE_MATCH));
    };
    Err(ApiError::new(StatusCode::PRECONDITION_FAILED, RefusalCode::Precondition, text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn preconditions_follow_http() {
        let holds = |name, value: &str, etag| {
            check_preconditions(&HeaderMap::from_iter([(name, value.parse().expect("a value"))]), etag)
                .is_ok()
        };
        let present = Some("\"ab\"");
        assert!(
            ["\"ab\"", "ab", "W/\"ab\"", "\"x\", \"ab\"", "*"]
                .iter()
                .all(|given| holds(IF_MATCH, given, present))
        );
        assert!(
            !holds(IF_MATCH, "\"x\"", present)
                && !holds(IF_MATCH, "", present)
                && !holds(IF_MATCH, "*", None)
        );
        assert!(holds(IF_NONE_MATCH, "*", None) && !holds(IF_NONE_MATCH, "*", present));
        assert!(matches!(check_preconditions(&HeaderMap::new(), present), Ok(false)));
    }
}
