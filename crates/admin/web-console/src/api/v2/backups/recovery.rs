//! The routes that replace a lost cluster: the restore of all VMs, and the old configuration.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::Json;
use axum::extract::{Path, Query, State};
use axum::response::Response;
use hafen_cib::Cib;
use hafen_operations::{Cluster, ConfigurationPart, Failure, MissingVms, RestoreSpec, names};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::restores::Restore;
use super::{BackupsResult, administered, await_all, target_of};
use crate::access::User;
use crate::answers::ApiError;
use crate::api::configuration::shown;
use crate::api::v2::vm_changes::effects;
use crate::api::v2::{ChangeQuery, invalid, tasks};
use crate::server::Console;

/// A preview checks no further VM after this time, so that its request does not time out.
const PREVIEW_DURATION: Duration = Duration::from_secs(15);

/// The options of a restore of all VMs. `Restore` describes them.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct RestoreAll {
    /// Whose VMs to restore, as `hafen backup list` names it. Default: `this` if it has backups, or else the only other one.
    cluster: Option<String>,
    pool: Option<String>,
    folder: Option<String>,
    thin: Option<bool>,
    pools: Option<BTreeMap<String, String>>,
    bridges: Option<BTreeMap<String, String>>,
    start: Option<bool>,
    trust_definition: Option<bool>,
    gone_cluster: Option<String>,
}

#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Part {
    Site,
    Rules,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ConfigurationQuery {
    backup: Option<String>,
    only: Option<Part>,
}

/// A part of the cluster's configuration out of a backup.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct SavedConfiguration {
    /// Names the backup and its time.
    source: String,
    /// The site file, or else the crm language with masks for secrets.
    text: String,
}

impl RestoreAll {
    fn spec(self, target: &str) -> Result<RestoreSpec, Failure> {
        let Self { pool, folder, thin, pools, bridges, start, trust_definition, gone_cluster, cluster: _ } =
            self;
        let target = Some(target.to_owned());
        Restore {
            target,
            pool,
            folder,
            thin,
            pools,
            bridges,
            start,
            trust_definition,
            gone_cluster,
            ..Restore::default()
        }
        .spec()
    }
}

fn names_of(specs: &[RestoreSpec]) -> String {
    names(&Vec::from_iter(specs.iter().map(|spec| &spec.vm)))
}

/// Checks the restores one by one. Fails if none of them would succeed.
fn preview_all(
    cluster: &mut Cluster,
    specs: &[RestoreSpec],
    restrict: bool,
) -> Result<Vec<String>, ApiError> {
    let (began, mut checked) = (Instant::now(), 0);
    let (mut steps, mut failures) = (Vec::new(), Vec::new());
    for spec in specs.iter().take_while(|_| began.elapsed() < PREVIEW_DURATION) {
        checked += 1;
        let vm = &spec.vm;
        match cluster.prepare_restore(spec, restrict) {
            Ok(change) => {
                steps.extend(change.lines.iter().map(|line| line.trim().to_owned()));
                steps.extend(effects(&change.preview));
            }
            Err(Failure::Objected(objection)) => failures.push(format!("{vm}: {}", objection.in_form)),
            Err(failure) => failures.push(format!("{vm}: {failure}")),
        }
    }
    if let Some(first) = failures.first().filter(|_| failures.len() == specs.len()) {
        return Err(invalid(format!("no VM can be restored. {first}")));
    }
    let mut lines: Vec<String> =
        failures.iter().map(|why| format!("Warning: this fails for {why}")).collect();
    let rest = &specs[checked..];
    lines.extend((!rest.is_empty()).then(|| format!("Checked only at their turn: {}.", names_of(rest))));
    lines.extend(steps);
    Ok(lines)
}

/// Starts a task for each VM that has a backup in a target and that the cluster lacks. They run one after the other.
#[utoipa::path(post, path = "/api/v2/backup-targets/{name}/restore-all", operation_id = "restore_all", request_body = RestoreAll,
    params(("name" = String, Path), ("dry_run" = Option<bool>, Query), ("restrict" = Option<bool>, Query), ("wait" = Option<u64>, Query)),
    responses((status = 200, body = BackupsResult), (status = 202, body = BackupsResult), (status = 404, body = ApiError), (status = 422, body = ApiError)))]
pub(crate) async fn restore_all(
    State(console): State<Arc<Console>>,
    user: User,
    Path(name): Path<String>,
    Query(ChangeQuery { dry_run, restrict, wait }): Query<ChangeQuery>,
    Json(body): Json<RestoreAll>,
) -> Result<Response, ApiError> {
    let (deadline, who) = (tasks::deadline(Instant::now(), wait)?, user.clone());
    let slot = console.repositories.slot(&name).await?;
    let begun = console.work(&user, move |cluster| {
        let _slot = slot;
        target_of(&administered(cluster)?, &name)?;
        let source = body.cluster.clone();
        let MissingVms { specs, notes: mut lines, other_cluster } =
            cluster.missing_vms(&body.spec(&name)?, source.as_deref())?;
        if specs.is_empty() {
            return Ok((lines, Vec::new()));
        }
        lines.insert(0, format!("Restore {} from {name}, one after the other.", names_of(&specs)));
        if dry_run {
            lines.extend(preview_all(cluster, &specs, restrict)?);
            return Ok((lines, Vec::new()));
        }
        other_cluster.map_or(Ok(()), |other| specs[0].must_confirm_gone(&other))?;
        who.note(format_args!("begins: {}", lines.join(" ")));
        Ok((lines, cluster.submit_restores(specs, restrict)?))
    });
    await_all(&console, &user, begun.await?, dry_run, deadline).await
}

/// Returns the cluster's configuration out of a backup, or `only` its `site` file or its `rules`. Nothing is changed.
#[utoipa::path(get, path = "/api/v2/backup-targets/{name}/configuration", operation_id = "saved_configuration",
    params(("name" = String, Path), ("backup" = Option<String>, Query), ("only" = Option<String>, Query)),
    responses((status = 200, body = SavedConfiguration), (status = 404, body = ApiError), (status = 422, body = ApiError)))]
pub(crate) async fn configuration(
    State(console): State<Arc<Console>>,
    user: User,
    Path(name): Path<String>,
    Query(ConfigurationQuery { backup, only }): Query<ConfigurationQuery>,
) -> Result<Json<SavedConfiguration>, ApiError> {
    let slot = console.repositories.slot(&name).await?;
    let found = console.work(&user, move |cluster| {
        let _slot = slot;
        target_of(&administered(cluster)?, &name)?;
        let part = match only {
            None => ConfigurationPart::All,
            Some(Part::Site) => ConfigurationPart::Site,
            Some(Part::Rules) => ConfigurationPart::Rules,
        };
        let (source, mut text) = cluster.saved_configuration(Some(&name), backup.as_deref(), part)?;
        // No reply of the API has a secret, not even an administrator's.
        if part == ConfigurationPart::All {
            let saved = Cib::parse(&text).map_err(|error| Failure::Unreadable(error.to_string()))?;
            text = shown(&saved, Vec::new());
        }
        Ok(SavedConfiguration { source, text })
    });
    found.await.map(Json)
}
