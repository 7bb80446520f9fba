//! Restores and test restores.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, Query, State};
use axum::response::Response;
use hafen_operations::backups::{any_host, named_target};
use hafen_operations::hypervisor::{ReadManifest, TPM_ITEM, UEFI_ITEM};
use hafen_operations::{Failure, RestoreSpec, Storage, TestRestore};
use hafen_vm_definition::VmDefinition;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{administered, submit, target_of};
use crate::access::User;
use crate::answers::ApiError;
use crate::api::guests::VmChange;
use crate::api::guests::options::{absolute, given};
use crate::api::v2::{ChangeQuery, ChangeResult, begin, change, invalid};
use crate::server::Console;

/// A restore of a VM. By default it is a new VM under the name in the backup, and stays off.
#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Restore {
    /// The VM's name in the backup.
    pub(crate) vm: String,
    /// Not needed if there is only one.
    pub(crate) target: Option<String>,
    /// The ID of the backup. By default the newest.
    pub(super) backup: Option<String>,
    /// Another name for the new VM. In place, the name that the VM has now.
    pub(super) name: Option<String>,
    /// Replace the VM. One that runs is shut down once its new disks are verified, and started again.
    pub(crate) in_place: Option<bool>,
    /// Delete the disks that a restore in place replaces.
    pub(super) delete_replaced: Option<bool>,
    /// The pool for all disks. By default each goes to the pool that it had.
    pub(super) pool: Option<String>,
    /// A shared folder for all disks.
    pub(super) folder: Option<String>,
    /// Do not reserve the space of the disks.
    pub(super) thin: Option<bool>,
    /// Other pools, by those in the backup.
    pub(super) pools: Option<BTreeMap<String, String>>,
    /// Other bridges, by those in the backup.
    pub(super) bridges: Option<BTreeMap<String, String>>,
    pub(super) start: Option<bool>,
    /// Keep the files and devices of the host that the backup's definition names.
    pub(super) trust_definition: Option<bool>,
    /// The name of the other cluster that has had the VM, typed to confirm that it is gone. The refusal names it.
    pub(super) gone_cluster: Option<String>,
}

/// A boot of a backup without a network. Its task fails unless the guest comes up.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct TestRestoreOptions {
    vm: String,
    target: Option<String>,
    /// The ID of the backup. By default the newest.
    backup: Option<String>,
    /// The pool for the temporary disks.
    pool: Option<String>,
    timeout_seconds: Option<u64>,
}

/// The disks and bridges that a restore of a backup needs.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct BackupDetails {
    disks: Vec<BackupDisk>,
    bridges: BTreeSet<String>,
}

#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct BackupDisk {
    name: String,
    bytes: u64,
}

impl Restore {
    /// The name of the VM that is created or replaced.
    pub(crate) fn subject(&self) -> &str {
        given(&self.name).unwrap_or(&self.vm)
    }

    pub(crate) fn spec(&self) -> Result<RestoreSpec, Failure> {
        let text = |field: &Option<String>| given(field).map(str::to_owned);
        Ok(RestoreSpec {
            vm: self.vm.clone(),
            target: text(&self.target),
            backup: text(&self.backup),
            name: text(&self.name),
            is_in_place: self.in_place == Some(true),
            deletes_replaced: self.delete_replaced == Some(true),
            storage: Storage {
                pool: text(&self.pool),
                folder: absolute(&self.folder)?,
                is_thin: self.thin == Some(true),
            },
            pools: self.pools.clone().into_iter().flatten().collect(),
            bridges: self.bridges.clone().into_iter().flatten().collect(),
            starts: self.start == Some(true),
            is_trusted: self.trust_definition == Some(true),
            refuses_copy: false,
            gone_cluster: text(&self.gone_cluster),
            requested_s: None,
        })
    }
}

/// Returns the disks and bridges of a backup. It reads the repository.
#[utoipa::path(get, path = "/api/v2/backup-targets/{name}/backups/{id}", operation_id = "get_backup",
    params(("name" = String, Path), ("id" = String, Path)),
    responses((status = 200, body = BackupDetails), (status = 404, body = ApiError), (status = 422, body = ApiError)))]
pub(crate) async fn details(
    State(console): State<Arc<Console>>,
    user: User,
    Path((name, backup)): Path<(String, String)>,
) -> Result<Json<BackupDetails>, ApiError> {
    let slot = console.repositories.slot(&name).await?;
    let found = console.work(&user, move |cluster| {
        let _slot = slot;
        let repository = target_of(&administered(cluster)?, &name)?.repository();
        let host = any_host(cluster)?;
        let manifest = cluster
            .call(&host, &ReadManifest { repository, backup })?
            .map_err(|error| invalid(error.message))?;
        let cards = VmDefinition::parse(&manifest.definition).map(|vm| vm.cards()).unwrap_or_default();
        let disks =
            manifest.items.into_iter().filter(|item| ![UEFI_ITEM, TPM_ITEM].contains(&item.name.as_str()));
        Ok(BackupDetails {
            disks: disks.map(|item| BackupDisk { name: item.name, bytes: item.bytes }).collect(),
            bridges: cards.into_iter().filter_map(|card| card.bridge).collect(),
        })
    });
    found.await.map(Json)
}

/// Restores a VM from a backup, as a new VM or in place.
#[utoipa::path(post, path = "/api/v2/restores", operation_id = "restore_vm", request_body = Restore,
    params(("dry_run" = Option<bool>, Query), ("restrict" = Option<bool>, Query), ("wait" = Option<u64>, Query)),
    responses((status = 200, body = ChangeResult), (status = 202, body = ChangeResult), (status = 404, body = ApiError), (status = 422, body = ApiError)))]
pub(crate) async fn restore(
    State(console): State<Arc<Console>>,
    user: User,
    Query(query): Query<ChangeQuery>,
    Json(body): Json<Restore>,
) -> Result<Response, ApiError> {
    let how = if body.in_place == Some(true) { "in place" } else { "as a new VM" };
    let what = (!query.dry_run).then(|| format!("restore {} {how}", body.subject()));
    let wanted = VmChange::Restore { restore: Box::new(body) };
    let (slot, own, name) = (wanted.slot(&console).await?, Arc::clone(&console), user.name.clone());
    change(&console, &user, what, query.wait, move |cluster| {
        let _slot = slot;
        cluster.must_administer()?;
        begin(cluster, &own, &name, &wanted, &query)
    })
    .await
}

/// Boots a backup without a network, and removes it again. Test restores run one after the other.
#[utoipa::path(post, path = "/api/v2/test-restores", operation_id = "test_restore", request_body = TestRestoreOptions,
    params(("dry_run" = Option<bool>, Query), ("wait" = Option<u64>, Query)),
    responses((status = 200, body = ChangeResult), (status = 202, body = ChangeResult), (status = 404, body = ApiError), (status = 422, body = ApiError)))]
pub(crate) async fn test(
    State(console): State<Arc<Console>>,
    user: User,
    Query(ChangeQuery { dry_run, wait, .. }): Query<ChangeQuery>,
    Json(TestRestoreOptions { vm, target, backup, pool, timeout_seconds }): Json<TestRestoreOptions>,
) -> Result<Response, ApiError> {
    let what = (!dry_run).then(|| format!("test a backup of {vm}"));
    change(&console, &user, what, wait, move |cluster| {
        let target = named_target(&administered(cluster)?, target.as_deref())?.name;
        let preview = [
            format!(
                "Restore a backup of {vm} from {target} to temporary disks, and boot it without a network."
            ),
            format!("Report whether the guest comes up, and remove the copy. {vm} is not touched."),
        ];
        submit(
            cluster,
            &TestRestore { vm, target: Some(target), backup, pool, timeout_seconds },
            &preview,
            dry_run,
        )
    })
    .await
}
