//! The backup targets. Their secrets can be written, and are never returned.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, Query, State};
use axum::http::HeaderMap;
use axum::response::Response;
use hafen_cib::Cib;
use hafen_operations::backups::{BackupChange, BackupTarget, targets};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{administered, configure, target_of};
use crate::access::User;
use crate::answers::ApiError;
use crate::api::v2::{ChangeQuery, ChangeResult, change, check_preconditions, etag, invalid};
use crate::server::Console;

/// A restic repository that takes backups.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = BackupTarget)]
pub(crate) struct TargetView {
    name: String,
    /// The entity tag of the other fields.
    etag: String,
    /// Its folder or address, without a password.
    repository: String,
    /// The names of the variables that restic gets.
    variables: Vec<String>,
    append_only: bool,
    mount_check: bool,
    parallel: u32,
}

#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct BackupTargetList {
    targets: Vec<TargetView>,
}

/// The settings of a target. One that is left out stays as it is. A new target needs `repository` and `password`.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct BackupTargetOptions {
    /// The path of a folder, or restic's `sftp:`, `s3:` or `rest:` address.
    repository: Option<String>,
    /// Encrypts a new repository, or opens an existing one. Keep a copy outside the cluster.
    password: Option<String>,
    /// Variables for restic, such as `AWS_SECRET_ACCESS_KEY`. Others stay, and an empty value removes one.
    environment: Option<BTreeMap<String, String>>,
    /// Hafen removes no backups from the target.
    append_only: Option<bool>,
    /// Refuse a folder while no file system is mounted for it.
    mount_check: Option<bool>,
    /// The number of backups that run at once.
    parallel: Option<u32>,
}

impl TargetView {
    fn of(target: &BackupTarget) -> Self {
        let view = Self {
            name: target.name.clone(),
            etag: String::new(),
            repository: target.location(),
            variables: target.environment.keys().cloned().collect(),
            append_only: target.is_append_only,
            mount_check: target.needs_mount,
            parallel: target.parallel,
        };
        Self { etag: etag(&view), ..view }
    }
}

pub(super) fn views(cib: &Cib) -> Vec<TargetView> {
    targets(cib).iter().map(TargetView::of).collect()
}

impl BackupTargetOptions {
    /// Returns `None` if the target has these settings.
    fn change(self, name: &str, old: Option<BackupTarget>) -> Result<Option<BackupChange>, ApiError> {
        let mut new = match (&old, &self.repository, &self.password) {
            (Some(old), ..) => old.clone(),
            (None, Some(repository), Some(password)) => BackupTarget::new(name, repository, password),
            _ => return Err(invalid("a new backup target needs a repository and a password")),
        };
        // The address that a list has shown may lack a password, which the stored one must keep.
        let shown = new.location();
        new.repository = self.repository.filter(|given| *given != shown).unwrap_or(new.repository);
        new.is_password_saved |= self.password.is_some();
        new.password = self.password.unwrap_or(new.password);
        new.environment.extend(self.environment.unwrap_or_default());
        new.environment.retain(|_, value| !value.is_empty());
        new.is_append_only = self.append_only.unwrap_or(new.is_append_only);
        new.needs_mount = self.mount_check.unwrap_or(new.needs_mount);
        new.parallel = self.parallel.unwrap_or(new.parallel);
        Ok(match old {
            None => Some(BackupChange::AddTarget(new)),
            Some(old) => (old != new).then_some(BackupChange::SetTarget(new)),
        })
    }
}

/// Lists the backup targets.
#[utoipa::path(get, path = "/api/v2/backup-targets", operation_id = "list_backup_targets", responses((status = 200, body = BackupTargetList)))]
pub(crate) async fn list(
    State(console): State<Arc<Console>>,
    user: User,
) -> Result<Json<BackupTargetList>, ApiError> {
    console
        .work(&user, |cluster| {
            Ok(Json(BackupTargetList { targets: views(&cluster.unfiltered_configuration()?) }))
        })
        .await
}

/// Adds or changes a target. Its repository is opened first, or created.
#[utoipa::path(put, path = "/api/v2/backup-targets/{name}", operation_id = "put_backup_target", request_body = BackupTargetOptions,
    params(("name" = String, Path), ("dry_run" = Option<bool>, Query)),
    responses((status = 200, body = ChangeResult), (status = 412, body = ApiError), (status = 422, body = ApiError)))]
pub(crate) async fn put(
    State(console): State<Arc<Console>>,
    user: User,
    Path(name): Path<String>,
    Query(ChangeQuery { dry_run, .. }): Query<ChangeQuery>,
    headers: HeaderMap,
    Json(body): Json<BackupTargetOptions>,
) -> Result<Response, ApiError> {
    let what = (!dry_run).then(|| format!("set the backup target {name}"));
    let slot = console.repositories.slot(&name).await?;
    change(&console, &user, what, None, move |cluster| {
        let _slot = slot;
        let old = target_of(&administered(cluster)?, &name).ok();
        check_preconditions(&headers, old.as_ref().map(|old| TargetView::of(old).etag).as_deref())?;
        configure(cluster, body.change(&name, old)?, dry_run)
    })
    .await
}

/// Removes a target that no schedule uses. Its repository stays.
#[utoipa::path(delete, path = "/api/v2/backup-targets/{name}", operation_id = "delete_backup_target",
    params(("name" = String, Path), ("dry_run" = Option<bool>, Query)),
    responses((status = 200, body = ChangeResult), (status = 404, body = ApiError), (status = 422, body = ApiError)))]
pub(crate) async fn delete(
    State(console): State<Arc<Console>>,
    user: User,
    Path(name): Path<String>,
    Query(ChangeQuery { dry_run, .. }): Query<ChangeQuery>,
) -> Result<Response, ApiError> {
    let what = (!dry_run).then(|| format!("remove the backup target {name}"));
    change(&console, &user, what, None, move |cluster| {
        target_of(&administered(cluster)?, &name)?;
        configure(cluster, Some(BackupChange::RemoveTarget(name)), dry_run)
    })
    .await
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_change_keeps_the_secrets_that_it_leaves_out() {
        let mut old = BackupTarget::new("nas", "rest:https://ann:rowan@nas.invalid/", "rowan");
        old.environment = ["AWS_ACCESS_KEY_ID", "AWS_SESSION_TOKEN"]
            .map(|name| (name.to_owned(), "rowan".to_owned()))
            .into();
        let shown = json!(TargetView::of(&old));
        assert!(!shown.to_string().contains("rowan"), "{shown}");
        let change = |body| {
            let options: BackupTargetOptions = serde_json::from_value(body).expect("options");
            options.change("nas", Some(old.clone())).expect("valid")
        };
        assert!(change(json!({ "repository": shown["repository"], "append_only": false })).is_none());
        let Some(BackupChange::SetTarget(new)) =
            change(json!({ "environment": { "AWS_SESSION_TOKEN": "" } }))
        else {
            panic!("no change");
        };
        assert!(new.password == old.password && new.repository == old.repository);
        assert_eq!(Vec::from_iter(new.environment.keys()), ["AWS_ACCESS_KEY_ID"]);
    }
}
