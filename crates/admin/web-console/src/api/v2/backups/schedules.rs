//! The schedules of backups.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, Query, State};
use axum::http::HeaderMap;
use axum::response::Response;
use hafen_cib::Cib;
use hafen_operations::backups::{BackupChange, BackupSchedule, named_target, schedules};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{administered, configure, now_s, to_ms};
use crate::access::User;
use crate::answers::ApiError;
use crate::api::v2::{ChangeQuery, ChangeResult, change, check_preconditions, etag, invalid, not_found};
use crate::server::Console;

/// A schedule. `BackupScheduleOptions` describes its settings.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = BackupSchedule)]
pub(crate) struct ScheduleView {
    name: String,
    /// The entity tag of the settings.
    etag: String,
    target: String,
    vms: Vec<String>,
    tags: Vec<String>,
    all: bool,
    exclude: Vec<String>,
    at: String,
    time_zone: String,
    keep: String,
    limit_bytes_per_second: Option<u64>,
    verify_every_seconds: Option<u64>,
    test_restore_every_seconds: Option<u64>,
    enabled: bool,
    /// The VMs that it selects at present.
    selected: Vec<String>,
    next_ms: Option<u64>,
}

#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct BackupScheduleList {
    schedules: Vec<ScheduleView>,
}

/// The settings of a schedule. One that is left out stays as it is, or gets its default. 0 removes a limit or an interval.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct BackupScheduleOptions {
    /// Not needed if there is only one.
    target: Option<String>,
    vms: Option<Vec<String>>,
    tags: Option<Vec<String>>,
    /// Select all VMs, also those that are created later.
    all: Option<bool>,
    exclude: Option<Vec<String>>,
    #[schema(examples("02:00", "sat,sun 02:00 14:00", "every 4h"))]
    at: Option<String>,
    #[schema(examples("UTC", "Europe/Berlin"))]
    time_zone: Option<String>,
    #[schema(examples("last=3,daily=7,weekly=4,monthly=6"))]
    keep: Option<String>,
    limit_bytes_per_second: Option<u64>,
    verify_every_seconds: Option<u64>,
    test_restore_every_seconds: Option<u64>,
    enabled: Option<bool>,
}

impl ScheduleView {
    /// Returns the settings with their entity tag.
    fn of(schedule: &BackupSchedule) -> Self {
        let view = Self {
            name: schedule.name.clone(),
            etag: String::new(),
            target: schedule.target.clone(),
            vms: schedule.vms.clone(),
            tags: schedule.tags.clone(),
            all: schedule.all,
            exclude: schedule.exclude.clone(),
            at: schedule.times.to_string(),
            time_zone: schedule.time_zone.clone(),
            keep: schedule.keep.to_string(),
            limit_bytes_per_second: schedule.limit_bytes_per_second,
            verify_every_seconds: schedule.verify_every_s,
            test_restore_every_seconds: schedule.test_restore_every_s,
            enabled: schedule.is_enabled,
            selected: Vec::new(),
            next_ms: None,
        };
        Self { etag: etag(&view), ..view }
    }
}

pub(super) fn views(cib: &Cib) -> Vec<ScheduleView> {
    let view = |schedule: &BackupSchedule| ScheduleView {
        selected: schedule.selected(cib),
        next_ms: schedule.next_run(now_s()).map(to_ms),
        ..ScheduleView::of(schedule)
    };
    schedules(cib).iter().map(view).collect()
}

fn find(cib: &Cib, name: &str) -> Option<BackupSchedule> {
    schedules(cib).into_iter().find(|schedule| schedule.name == name)
}

impl BackupScheduleOptions {
    fn applied_to(self, old: BackupSchedule) -> Result<BackupSchedule, String> {
        let or_none = |given: Option<u64>, old: Option<u64>| given.or(old).filter(|value| *value > 0);
        Ok(BackupSchedule {
            target: self.target.unwrap_or(old.target),
            vms: self.vms.unwrap_or(old.vms),
            tags: self.tags.unwrap_or(old.tags),
            all: self.all.unwrap_or(old.all),
            exclude: self.exclude.unwrap_or(old.exclude),
            times: self.at.map_or(Ok(old.times), |text| text.parse())?,
            time_zone: self.time_zone.unwrap_or(old.time_zone),
            keep: self.keep.map_or(Ok(old.keep), |text| text.parse())?,
            limit_bytes_per_second: or_none(self.limit_bytes_per_second, old.limit_bytes_per_second),
            verify_every_s: or_none(self.verify_every_seconds, old.verify_every_s),
            test_restore_every_s: or_none(self.test_restore_every_seconds, old.test_restore_every_s),
            is_enabled: self.enabled.unwrap_or(old.is_enabled),
            ..old
        })
    }
}

/// Lists the schedules.
#[utoipa::path(get, path = "/api/v2/backup-schedules", operation_id = "list_backup_schedules", responses((status = 200, body = BackupScheduleList)))]
pub(crate) async fn list(
    State(console): State<Arc<Console>>,
    user: User,
) -> Result<Json<BackupScheduleList>, ApiError> {
    console
        .work(&user, |cluster| {
            Ok(Json(BackupScheduleList { schedules: views(&cluster.unfiltered_configuration()?) }))
        })
        .await
}

/// Adds or changes a schedule.
#[utoipa::path(put, path = "/api/v2/backup-schedules/{name}", operation_id = "put_backup_schedule", request_body = BackupScheduleOptions,
    params(("name" = String, Path), ("dry_run" = Option<bool>, Query)),
    responses((status = 200, body = ChangeResult), (status = 412, body = ApiError), (status = 422, body = ApiError)))]
pub(crate) async fn put(
    State(console): State<Arc<Console>>,
    user: User,
    Path(name): Path<String>,
    Query(ChangeQuery { dry_run, .. }): Query<ChangeQuery>,
    headers: HeaderMap,
    Json(body): Json<BackupScheduleOptions>,
) -> Result<Response, ApiError> {
    let what = (!dry_run).then(|| format!("set the backup schedule {name}"));
    change(&console, &user, what, None, move |cluster| {
        let cib = administered(cluster)?;
        let old = find(&cib, &name);
        check_preconditions(&headers, old.as_ref().map(|old| ScheduleView::of(old).etag).as_deref())?;
        let wanted = match old {
            Some(old) => {
                let new = body.applied_to(old.clone()).map_err(invalid)?;
                (new != old).then_some(BackupChange::SetSchedule(new))
            }
            None => {
                let blank = BackupSchedule::new(&name, &named_target(&cib, body.target.as_deref())?.name);
                Some(BackupChange::AddSchedule(body.applied_to(blank).map_err(invalid)?))
            }
        };
        configure(cluster, wanted, dry_run)
    })
    .await
}

/// Removes a schedule. Its backups stay.
#[utoipa::path(delete, path = "/api/v2/backup-schedules/{name}", operation_id = "delete_backup_schedule",
    params(("name" = String, Path), ("dry_run" = Option<bool>, Query)),
    responses((status = 200, body = ChangeResult), (status = 404, body = ApiError)))]
pub(crate) async fn delete(
    State(console): State<Arc<Console>>,
    user: User,
    Path(name): Path<String>,
    Query(ChangeQuery { dry_run, .. }): Query<ChangeQuery>,
) -> Result<Response, ApiError> {
    let what = (!dry_run).then(|| format!("remove the backup schedule {name}"));
    change(&console, &user, what, None, move |cluster| {
        find(&administered(cluster)?, &name).ok_or_else(|| not_found("backup schedule", &name))?;
        configure(cluster, Some(BackupChange::RemoveSchedule(name)), dry_run)
    })
    .await
}
