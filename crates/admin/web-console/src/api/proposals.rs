//! Routes that preview and apply proposed changes.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use hafen_cib::acl;
use hafen_operations::power::PowerAction;
use hafen_operations::tasks::TaskId;
use hafen_operations::{
    ChangePreview, Cluster, Failure, PROPOSALS_MAXIMUM, Proposal, ProposalError, StrandedResources,
};
use hafen_vm_config::{virtual_machine, virtual_machines};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::configuration::shown;
use crate::access::User;
use crate::answers::{ApiError, RefusalCode};
use crate::outcome::{Outcome, fingerprint};
use crate::server::Console;

/// Deadline for starting to apply changes. After it, the client is no longer waiting for the reply.
const APPLIED_WITHIN: Duration = Duration::from_secs(45);
/// Limit of attempts to apply changes when concurrent changes are committed first.
const ATTEMPTS: u32 = 20;
/// Time after which the diff algorithm settles for an approximate result.
const DIFF_TIMEOUT: Duration = Duration::from_secs(2);

/// Changes to preview or apply.
#[derive(Debug, Clone, Deserialize, ToSchema)]
#[schema(as = Proposed)]
pub(crate) struct ProposalsRequest {
    /// Each has `change` (`move`, `ban`, `clear`, `start`, `stop`, `restart`, `manage`, `unmanage`, `maintain`, `end-maintenance`, `clean-up`, `online`,
    /// `standby`, `maintenance`, `remove`, `translate`, `undo`) and what it is about (`resource`, `host`, `until`, `id`, `version`). `configure` has a `text` in the crm
    /// language, and the ids of the objects that it `replaces`.
    #[schema(value_type = Vec<Object>)]
    proposals: Vec<Proposal>,
    /// The version of the configuration that the changes are based on.
    #[serde(default)]
    since: Option<String>,
    /// The ids of objects with concurrent changes, which these changes override.
    #[serde(default)]
    settled: Vec<String>,
    /// The `seen` of the preview. It is needed to apply the changes.
    #[serde(default)]
    seen: Option<String>,
    /// The number of resources that will be stopped, as a confirmation. It is needed if there is more than one.
    #[serde(default)]
    stops: Option<usize>,
    /// Whether to apply the changes although the preview has `errors`.
    #[serde(default)]
    force: bool,
}

impl ProposalsRequest {
    pub(crate) fn is_empty(&self) -> bool {
        self.proposals.is_empty()
    }
}

/// The resources that could run nowhere after the loss of a host.
#[derive(Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct StrandedView {
    host: String,
    resources: Vec<String>,
}

/// The effects of the next host failure.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct NextFailure {
    now: Vec<StrandedView>,
    /// With the changes.
    then: Vec<StrandedView>,
}

impl NextFailure {
    pub(crate) fn of(change_preview: ChangePreview) -> Result<Self, Failure> {
        let view = |all: Vec<StrandedResources>| {
            all.into_iter().map(|one| StrandedView { host: one.host, resources: one.resources }).collect()
        };
        let after = (change_preview.before != change_preview.after).then(|| change_preview.lasting());
        let now = Cluster::of_draft(change_preview.before).stranded()?;
        let then = after.map_or_else(|| Ok(now.clone()), |after| Cluster::of_draft(after).stranded())?;
        Ok(Self { now: view(now), then: view(then) })
    }
}

/// The result of applying changes.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Applied)]
pub(crate) struct ApplyResponse {
    /// The resulting version of the configuration, for an undo. `null` if the configuration did not change.
    version: Option<String>,
    outcome: Outcome,
    /// Errors of the steps that accompany the change of the configuration.
    left: Option<String>,
    /// The IDs of the tasks that finish the moves and restarts, and that follow the starts and stops of VMs.
    tasks: Vec<String>,
}

pub(crate) fn change_preview(
    cluster: &mut Cluster,
    proposed: &ProposalsRequest,
) -> Result<ChangePreview, ApiError> {
    if proposed.proposals.len() > PROPOSALS_MAXIMUM {
        let text = format!("A batch has at most {PROPOSALS_MAXIMUM} changes. Apply some of them first");
        return Err(ApiError::new(StatusCode::UNPROCESSABLE_ENTITY, RefusalCode::TooMany, text));
    }
    cluster.preview_changes(&proposed.proposals, proposed.since.as_deref(), &proposed.settled).map_err(
        |obstacle| match obstacle {
            ProposalError::Proposal(place, failure) => {
                ApiError { proposal: Some(place), ..ApiError::from(failure) }
            }
            ProposalError::Failed(failure) => failure.into(),
            ProposalError::Conflict(disputed) => {
                let text = "Another change has modified the same objects";
                let refused = ApiError::new(StatusCode::CONFLICT, RefusalCode::Conflict, text);
                ApiError { conflicts: disputed.into_iter().map(Into::into).collect(), ..refused }
            }
        },
    )
}

/// Returns an error for each VM that the changes give more memory than the largest host has.
fn too_large(cluster: &mut Cluster, ChangePreview { before, after, .. }: &ChangePreview) -> Vec<String> {
    let sizes = |cib| -> BTreeSet<(String, u64)> {
        virtual_machines(cib).into_iter().filter_map(|vm| Some((vm.id, vm.definition?.memory_mib))).collect()
    };
    let changed = &sizes(after) - &sizes(before);
    let status = (!changed.is_empty()).then(|| cluster.running().ok()?.status().ok()).flatten();
    let sizes =
        status.and_then(|status| status.hosts.iter().map(|host| host.memory_mib).collect::<Option<Vec<_>>>());
    let Some(largest) = sizes.into_iter().flatten().max() else { return Vec::new() };
    let over = changed.into_iter().filter(|(_, mib)| *mib > largest);
    over.map(|(vm, mib)| {
        format!("{vm} would have {mib} MiB of memory, and the largest host has {largest} MiB")
    })
    .collect()
}

/// Returns the diff of the configuration, if a proposal edits objects whose effect its words do not show.
fn diff(change_preview: &ChangePreview, proposals: &[Proposal]) -> Option<String> {
    use Proposal::{Configure, Remove, Translate, Undo};
    if !proposals.iter().any(|one| matches!(one, Configure { .. } | Remove { .. } | Translate | Undo { .. }))
    {
        return None;
    }
    let (before, after) = (shown(&change_preview.before, []), shown(change_preview.committed(), []));
    let diff = similar::TextDiff::configure().timeout(DIFF_TIMEOUT).diff_lines(&before, &after);
    Some(diff.unified_diff().context_radius(1).to_string()).filter(|text| !text.is_empty())
}

/// Submits tasks that follow the starts and stops of VMs to their outcome. The changes are applied already, and take effect
/// without these tasks, so a failure to submit one is only logged.
fn follow_power(
    cluster: &mut Cluster,
    change_preview: &ChangePreview,
    proposals: &[Proposal],
) -> Vec<TaskId> {
    let mut tasks = Vec::new();
    for action in [PowerAction::Start, PowerAction::Stop] {
        let named = proposals.iter().filter_map(|one| match (one, action) {
            (Proposal::Start { resource }, PowerAction::Start) => Some(resource.as_str()),
            (Proposal::Stop { resource }, PowerAction::Stop) => Some(resource.as_str()),
            _ => None,
        });
        let vms: Vec<&str> =
            named.filter(|name| virtual_machine(&change_preview.after, name).is_some()).collect();
        if vms.is_empty() || !cluster.runs_tasks().unwrap_or(false) {
            continue;
        }
        match cluster.submit_power(&vms, action) {
            Ok(submitted) => tasks.extend(submitted.into_iter().map(|task| task.id)),
            Err(failure) => {
                tracing::warn!("no task follows the start or stop of {}: {failure}", vms.join(", "))
            }
        }
    }
    tasks
}

/// Builds the preview for the user `name`, including checks of VM memory, fencing after maintenance mode, and ACLs.
fn outcome_for(
    cluster: &mut Cluster,
    name: &str,
    change_preview: &ChangePreview,
    proposed: &ProposalsRequest,
) -> Outcome {
    let mut outcome = Outcome::of(change_preview, &proposed.proposals);
    outcome.diff = diff(change_preview, &proposed.proposals);
    if let Some(diff) = &outcome.diff {
        // A confirmation covers only the lines that the user has seen being replaced.
        let replaced: Vec<&str> = diff.lines().filter(|line| line.starts_with('-')).collect();
        outcome.seen = fingerprint(&(&outcome.seen, replaced));
    }
    let mut errors = too_large(cluster, change_preview);
    errors.extend(hafen_operations::fencings_after_maintenance(
        &change_preview.before,
        &change_preview.after,
        || Some(change_preview.preview.clone()),
    ));
    if [&change_preview.before, &change_preview.after].iter().any(|cib| cib.property_boolean("enable-acl")) {
        let groups = hafen_sys::UserDatabase::default().groups_of(name);
        let user = acl::User { name: name.to_owned(), groups };
        outcome.denied = change_preview.denied_to(&user);
        if change_preview.locks_out(&user) {
            errors.push(format!("This would lock {name} out. Give yourself the role Administrator first"));
        }
    }
    if !errors.is_empty() {
        outcome.errors.extend(errors);
        outcome.seen = fingerprint(&(&outcome.seen, &outcome.errors));
    }
    outcome
}

/// Previews several changes together.
#[utoipa::path(post, path = "/api/v1/proposals/consider", request_body = ProposalsRequest,
    responses((status = 200, body = Outcome), (status = 409, body = ApiError), (status = 422, body = ApiError)))]
pub(crate) async fn consider(
    State(console): State<Arc<Console>>,
    user: User,
    Json(proposed): Json<ProposalsRequest>,
) -> Result<Json<Outcome>, ApiError> {
    let name = user.name.clone();
    let outcome = console.work(&user, move |cluster| {
        let change_preview = change_preview(cluster, &proposed)?;
        Ok(outcome_for(cluster, &name, &change_preview, &proposed))
    });
    outcome.await.map(Json)
}

/// Returns the effects of the next host failure, with and without the changes.
#[utoipa::path(post, path = "/api/v1/proposals/next-failure", request_body = ProposalsRequest,
    responses((status = 200, body = NextFailure), (status = 409, body = ApiError), (status = 422, body = ApiError)))]
pub(crate) async fn next_failure(
    State(console): State<Arc<Console>>,
    user: User,
    Json(proposed): Json<ProposalsRequest>,
) -> Result<Json<NextFailure>, ApiError> {
    console
        .work(&user, move |cluster| Ok(NextFailure::of(change_preview(cluster, &proposed)?)?))
        .await
        .map(Json)
}

/// Applies changes, all or none. Nothing is changed unless their preview still matches `seen`.
#[utoipa::path(post, path = "/api/v1/proposals/apply", request_body = ProposalsRequest,
    responses((status = 200, body = ApplyResponse), (status = 409, body = ApiError), (status = 422, body = ApiError)))]
pub(crate) async fn apply(
    State(console): State<Arc<Console>>,
    user: User,
    Json(proposed): Json<ProposalsRequest>,
) -> Result<Json<ApplyResponse>, ApiError> {
    let began = Instant::now();
    let who = user.clone();
    let applied = console.work(&user, move |cluster| {
        for _ in 0..ATTEMPTS {
            let change_preview = change_preview(cluster, &proposed)?;
            let outcome = agreed(&proposed, outcome_for(cluster, &who.name, &change_preview, &proposed))?;
            if began.elapsed() > APPLIED_WITHIN {
                let text = "The preview timed out, and nothing was changed. Try fewer changes at a time";
                return Err(ApiError::new(StatusCode::GATEWAY_TIMEOUT, RefusalCode::TooSlow, text));
            }
            let made = match cluster.apply_proposals(&proposed.proposals, &change_preview) {
                // Another change came first. Retry, and check that the outcome is still the confirmed one.
                Err(Failure::Outdated) => continue,
                made => made.map_err(|failure| match (ApiError::from(failure), outcome.denied.clone()) {
                    (refused, Some(message)) if refused.kind == RefusalCode::Permission => {
                        ApiError { message, ..refused }
                    }
                    (refused, _) => refused,
                })?,
            };
            // The change is applied. Log it, even if the browser has stopped waiting.
            let words: Vec<String> = proposed.proposals.iter().map(Proposal::words).collect();
            who.note(format_args!("applied: {}", words.join("; ")));
            let following = follow_power(cluster, &change_preview, &proposed.proposals);
            return Ok(ApplyResponse {
                version: made.version,
                outcome,
                left: failure_text(&made.left),
                tasks: made.tasks.iter().chain(&following).map(ToString::to_string).collect(),
            });
        }
        Err(Failure::Overtaken.into())
    });
    applied.await.map(Json)
}

/// Joins the failures into one line. `None` if there are none.
fn failure_text(failures: &[Failure]) -> Option<String> {
    let texts: Vec<String> = failures.iter().map(ToString::to_string).collect();
    (!texts.is_empty()).then(|| texts.join("; "))
}

/// Returns the outcome if the request confirms it: `seen` must match, errors need `force`, and stopping more than one resource
/// needs their number in `stops`.
fn agreed(proposed: &ProposalsRequest, outcome: Outcome) -> Result<Outcome, ApiError> {
    let refused = |kind, text: &str, outcome| {
        Err(ApiError { outcome: Some(Box::new(outcome)), ..ApiError::new(StatusCode::CONFLICT, kind, text) })
    };
    if proposed.seen.is_none() {
        return refused(
            RefusalCode::Outcome,
            "The field seen is missing. Repeat the request with the value from this preview",
            outcome,
        );
    }
    if proposed.seen.as_deref() != Some(&outcome.seen) {
        return Err(ApiError { outcome: Some(Box::new(outcome)), ..ApiError::preview_outdated() });
    }
    if !outcome.errors.is_empty() && !proposed.force {
        return refused(
            RefusalCode::Errors,
            "The configuration has errors. Correct them, or apply it with force",
            outcome,
        );
    }
    if outcome.stopped > 1 && proposed.stops != Some(outcome.stopped) {
        return refused(RefusalCode::Stops, "This stops more than one resource. Confirm how many", outcome);
    }
    Ok(outcome)
}
