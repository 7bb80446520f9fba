//! The snapshots of a VM, and the move of a disk to another pool.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, Query, State};
use axum::response::Response;
use hafen_cib::Cib;
use hafen_operations::{SnapshotListing, snapshots_of};
use hafen_vm_config::virtual_machine;
use hafen_vm_definition::{SNAPSHOTS_MAXIMUM, SnapshotState, VmDefinition};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{ChangeQuery, ChangeResult, not_found, perform};
use crate::access::User;
use crate::answers::ApiError;
use crate::api::guests::VmChange;
use crate::server::Console;

/// The disks and the definition of a VM at one point in time, without its memory.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Snapshot)]
pub(crate) struct SnapshotView {
    name: String,
    description: String,
    created_ms: u64,
    /// `creating`, `complete`, `deleting` or `damaged`.
    state: &'static str,
    /// Whether the guest's file systems were frozen, or the VM was off.
    is_quiesced: bool,
}

#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct SnapshotList {
    /// Oldest first.
    snapshots: Vec<SnapshotView>,
    /// The number of snapshots that a VM can have.
    maximum: usize,
    /// Why the VM's definition allows no snapshot. Its pools are checked only by a request for one.
    unavailable: Option<String>,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct SnapshotOptions {
    description: Option<String>,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct DiskMove {
    /// The name of a pool, or the path of a folder that all hosts have.
    pool: String,
}

impl From<SnapshotListing> for SnapshotView {
    fn from(listed: SnapshotListing) -> Self {
        Self {
            name: listed.name,
            description: listed.description,
            created_ms: listed.created.saturating_mul(1000),
            state: listed.state.as_str(),
            is_quiesced: listed.quiesced,
        }
    }
}

fn list_of(cib: &Cib, vm: &str) -> Result<SnapshotList, ApiError> {
    virtual_machine(cib, vm).ok_or_else(|| not_found("VM", vm))?;
    let (snapshots, unavailable) = match VmDefinition::stored(cib, vm) {
        Some(Ok(defined)) => {
            (snapshots_of(cib, vm)?, defined.snapshot_disks().err().map(|why| why.to_string()))
        }
        _ => (Vec::new(), Some("snapshots need a VM whose definition the cluster keeps".to_owned())),
    };
    let snapshots = snapshots.into_iter().map(SnapshotView::from).collect();
    Ok(SnapshotList { snapshots, maximum: SNAPSHOTS_MAXIMUM, unavailable })
}

fn state_of(cib: &Cib, vm: &str, name: &str) -> Result<Option<SnapshotState>, ApiError> {
    Ok(snapshots_of(cib, vm)?
        .into_iter()
        .find(|snapshot| snapshot.name == name)
        .map(|snapshot| snapshot.state))
}

/// Lists a VM's snapshots.
#[utoipa::path(get, path = "/api/v2/vms/{name}/snapshots", operation_id = "list_snapshots", params(("name" = String, Path)),
    responses((status = 200, body = SnapshotList), (status = 404, body = ApiError)))]
pub(crate) async fn list(
    State(console): State<Arc<Console>>,
    user: User,
    Path(vm): Path<String>,
) -> Result<Json<SnapshotList>, ApiError> {
    console.work(&user, move |cluster| list_of(&cluster.cib(false)?, &vm)).await.map(Json)
}

/// Takes a snapshot, unless the VM has a complete one of this name.
#[utoipa::path(put, path = "/api/v2/vms/{name}/snapshots/{snapshot}", operation_id = "put_snapshot", request_body = SnapshotOptions,
    params(("name" = String, Path), ("snapshot" = String, Path), ("dry_run" = Option<bool>, Query), ("wait" = Option<u64>, Query)),
    responses((status = 200, body = ChangeResult), (status = 202, body = ChangeResult), (status = 404, body = ApiError), (status = 422, body = ApiError)))]
pub(crate) async fn put(
    State(console): State<Arc<Console>>,
    user: User,
    Path((vm, name)): Path<(String, String)>,
    Query(query): Query<ChangeQuery>,
    Json(SnapshotOptions { description }): Json<SnapshotOptions>,
) -> Result<Response, ApiError> {
    let what = format!("take the snapshot {name} of {vm}");
    perform(&console, &user, what, query, move |cluster| {
        let exists = state_of(&cluster.cib(false)?, &vm, &name)? == Some(SnapshotState::Complete);
        Ok((!exists).then_some(VmChange::CreateSnapshot { vm, name, description }))
    })
    .await
}

/// Deletes a snapshot. The VM keeps its present data.
#[utoipa::path(delete, path = "/api/v2/vms/{name}/snapshots/{snapshot}", operation_id = "delete_snapshot",
    params(("name" = String, Path), ("snapshot" = String, Path), ("dry_run" = Option<bool>, Query), ("wait" = Option<u64>, Query)),
    responses((status = 200, body = ChangeResult), (status = 202, body = ChangeResult), (status = 404, body = ApiError), (status = 422, body = ApiError)))]
pub(crate) async fn delete(
    State(console): State<Arc<Console>>,
    user: User,
    Path((vm, name)): Path<(String, String)>,
    Query(query): Query<ChangeQuery>,
) -> Result<Response, ApiError> {
    let what = format!("delete the snapshot {name} of {vm}");
    perform(&console, &user, what, query, move |cluster| {
        state_of(&cluster.cib(false)?, &vm, &name)?.ok_or_else(|| not_found("snapshot", &name))?;
        Ok(Some(VmChange::DeleteSnapshot { vm, name }))
    })
    .await
}

/// Reverts a VM to a snapshot. Later writes and later snapshots are lost. A running VM is shut down and started again.
#[utoipa::path(post, path = "/api/v2/vms/{name}/snapshots/{snapshot}/revert", operation_id = "revert_snapshot",
    params(("name" = String, Path), ("snapshot" = String, Path), ("dry_run" = Option<bool>, Query), ("wait" = Option<u64>, Query)),
    responses((status = 200, body = ChangeResult), (status = 202, body = ChangeResult), (status = 404, body = ApiError), (status = 422, body = ApiError)))]
pub(crate) async fn revert(
    State(console): State<Arc<Console>>,
    user: User,
    Path((vm, name)): Path<(String, String)>,
    Query(query): Query<ChangeQuery>,
) -> Result<Response, ApiError> {
    let what = format!("revert {vm} to the snapshot {name}");
    perform(&console, &user, what, query, move |cluster| {
        state_of(&cluster.cib(false)?, &vm, &name)?.ok_or_else(|| not_found("snapshot", &name))?;
        Ok(Some(VmChange::RevertSnapshot { vm, name }))
    })
    .await
}

/// Moves a disk to another pool, also while the VM runs. The old disk is deleted afterwards.
#[utoipa::path(post, path = "/api/v2/vms/{name}/disks/{device}/move", operation_id = "move_disk", request_body = DiskMove,
    params(("name" = String, Path), ("device" = String, Path), ("dry_run" = Option<bool>, Query), ("wait" = Option<u64>, Query)),
    responses((status = 200, body = ChangeResult), (status = 202, body = ChangeResult), (status = 404, body = ApiError), (status = 422, body = ApiError)))]
pub(crate) async fn move_disk(
    State(console): State<Arc<Console>>,
    user: User,
    Path((vm, drive)): Path<(String, String)>,
    Query(query): Query<ChangeQuery>,
    Json(DiskMove { pool }): Json<DiskMove>,
) -> Result<Response, ApiError> {
    let what = format!("move the disk {drive} of {vm} to {pool}");
    perform(&console, &user, what, query, |_| Ok(Some(VmChange::MoveDisk { vm, drive, pool }))).await
}
