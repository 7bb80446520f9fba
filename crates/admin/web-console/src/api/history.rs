//! Routes for the history of configuration changes.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use hafen_cib::Cib;
use hafen_operations::{ChangedObject, PastChange};
use hafen_site_config::Site;
use hafen_vm_config::virtual_machines;
use hafen_vm_definition::VmDefinition;
use serde::Serialize;
use utoipa::ToSchema;

use super::configuration::shown;
use crate::access::User;
use crate::answers::ApiError;
use crate::server::Console;

/// Limit of changes in a reply.
const CHANGES_MAXIMUM: usize = 50;
/// Time after which the diff algorithm settles for an approximate result.
const DIFF_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(2);

/// An applied change.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct ChangeView {
    /// The resulting version of the configuration.
    version: String,
    /// The user and the tool that made the change.
    origin: String,
    wall_ms: u64,
    /// The affected objects: `new primitive vm1`, `changed primitive vm1 (memory)`.
    objects: Vec<String>,
    /// The version of the change that undid it.
    undone_by: Option<String>,
}

/// The last changes of the configuration, the newest first.
#[utoipa::path(get, path = "/api/v1/history", responses((status = 200, body = [ChangeView])))]
pub(crate) async fn history(
    State(console): State<Arc<Console>>,
    user: User,
) -> Result<Json<Vec<ChangeView>>, ApiError> {
    let (past, hosts) = console
        .work(&user, |cluster| {
            let cib = cluster.cib(false)?;
            let nodes = cib.configured_nodes().map(|node| node.element());
            let named =
                nodes.filter_map(|node| Some((node.id()?.to_owned(), node.attribute("uname")?.to_owned())));
            Ok((cluster.history(CHANGES_MAXIMUM)?, named.collect::<BTreeMap<_, _>>()))
        })
        .await?;
    Ok(Json(past.into_iter().map(|past| view(past, &hosts)).collect()))
}

/// The diff of a change.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Difference {
    /// A unified diff of the configuration in the crm language, of the site file, and of the VMs' definitions.
    diff: String,
}

/// The configuration before and after the change that led to a version.
#[utoipa::path(get, path = "/api/v1/history/{version}", params(("version" = String, Path)),
    responses((status = 200, body = Difference), (status = 422, body = ApiError)))]
pub(crate) async fn difference(
    State(console): State<Arc<Console>>,
    user: User,
    Path(version): Path<String>,
) -> Result<Json<Difference>, ApiError> {
    let found = console.work(&user, move |cluster| {
        let (before, after) = cluster.around(&version)?;
        let text = |cib: &Cib| {
            let guests =
                virtual_machines(cib).into_iter().filter_map(|vm| VmDefinition::stored(cib, &vm.id)?.ok());
            let site = Site::stored(cib).ok().flatten().unwrap_or_default().text;
            shown(cib, []) + &site + &guests.map(|guest| guest.text + "\n").collect::<String>()
        };
        let (before, after) = (text(&before), text(&after));
        let diff = similar::TextDiff::configure().timeout(DIFF_TIMEOUT).diff_lines(&before, &after);
        Ok(Difference { diff: diff.unified_diff().context_radius(2).to_string() })
    });
    found.await.map(Json)
}

/// Converts a recorded change for the API. `hosts` maps node ids to host names.
fn view(past: PastChange, hosts: &BTreeMap<String, String>) -> ChangeView {
    ChangeView {
        version: past.record.version,
        origin: past.record.origin,
        wall_ms: past.record.wall_ms,
        objects: past.objects.unwrap_or_default().into_iter().map(|one| words(one, hosts)).collect(),
        undone_by: past.undone_by,
    }
}

fn words(mut one: ChangedObject, hosts: &BTreeMap<String, String>) -> String {
    if let Some(host) = hosts.get(&one.object.id).filter(|_| one.object.element == "node") {
        one.object.id.clone_from(host);
    }
    one.words()
}
