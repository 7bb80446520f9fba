//! Routes that explain the placement of a resource, and preview its moves to other hosts.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use hafen_operations::{ChangePreview, MoveMethod, MovePreview, PROPOSALS_MAXIMUM};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::access::User;
use crate::answers::{ApiError, RefusalCode};
use crate::explanation::{ExplanationView, explained_now};
use crate::outcome::{Kind, Line, Outcome};
use crate::server::Console;

/// A host, and whether it is eligible for a resource.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Place)]
pub(crate) struct DestinationView {
    host: String,
    runs_here: bool,
    /// The reasons why the resource cannot run there. Empty if it can.
    obstacles: Vec<String>,
}

/// Resources to migrate together.
#[derive(Debug, Deserialize, ToSchema)]
#[schema(as = Several)]
pub(crate) struct BatchMoveRequest {
    resources: Vec<String>,
}

/// A host, and which of several resources would arrive if all migrated there at once.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = SharedPlace)]
pub(crate) struct BatchDestinationView {
    host: String,
    /// The resources that already run there.
    here: Vec<String>,
    /// The resources that would arrive.
    fit: Vec<String>,
    /// The resources that would not arrive.
    stay: Vec<RejectedResource>,
}

/// A resource that would not arrive on a host with the others.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = TurnedAway)]
pub(crate) struct RejectedResource {
    resource: String,
    /// The reasons, as sentences.
    why: Vec<String>,
}

/// The preview of moving a resource to a host.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = ProspectView)]
pub(crate) struct MovePreviewView {
    /// `here`, `no`, `live`, `restart`, `start` or `after-fencing`.
    answer: &'static str,
    /// The reason, if that is not possible.
    why: Vec<String>,
    /// The host that must be confirmed off first.
    waits_for: Option<String>,
    /// Why the resource would move back unless it is pinned there.
    leaves: Vec<String>,
    /// The effects on other resources.
    others: Vec<Line>,
}

/// Explains a resource's placement, and what would change it.
#[utoipa::path(get, path = "/api/v1/resources/{id}", params(("id" = String, Path)),
    responses((status = 200, body = ExplanationView), (status = 404, body = ApiError)))]
pub(crate) async fn explained(
    State(console): State<Arc<Console>>,
    user: User,
    Path(id): Path<String>,
) -> Result<Json<ExplanationView>, ApiError> {
    console.work(&user, move |cluster| explained_now(cluster, &id)).await.map(Json)
}

/// Returns for each host whether it is eligible for a resource.
#[utoipa::path(get, path = "/api/v1/resources/{id}/hosts", params(("id" = String, Path)),
    responses((status = 200, body = [DestinationView]), (status = 404, body = ApiError)))]
pub(crate) async fn hosts(
    State(console): State<Arc<Console>>,
    user: User,
    Path(id): Path<String>,
) -> Result<Json<Vec<DestinationView>>, ApiError> {
    let found = console.work(&user, move |cluster| Ok(cluster.destinations(&id)?)).await?;
    let places = found.into_iter().map(|found| DestinationView {
        host: found.host,
        runs_here: found.runs_here,
        obstacles: found.obstacles,
    });
    Ok(Json(places.collect()))
}

/// Returns for each host which of several resources would arrive if all migrated there at once. Each of them might fit alone.
#[utoipa::path(post, path = "/api/v1/places", request_body = BatchMoveRequest,
    responses((status = 200, body = [BatchDestinationView]), (status = 404, body = ApiError), (status = 422, body = ApiError)))]
pub(crate) async fn together(
    State(console): State<Arc<Console>>,
    user: User,
    Json(BatchMoveRequest { resources }): Json<BatchMoveRequest>,
) -> Result<Json<Vec<BatchDestinationView>>, ApiError> {
    if resources.len() > PROPOSALS_MAXIMUM {
        let text = format!("At most {PROPOSALS_MAXIMUM} resources can be migrated together");
        return Err(ApiError::new(StatusCode::UNPROCESSABLE_ENTITY, RefusalCode::TooMany, text));
    }
    let found = console.work(&user, move |cluster| Ok(cluster.destinations_together(&resources)?)).await?;
    let places = found.into_iter().map(|found| BatchDestinationView {
        host: found.host,
        here: found.here,
        fit: found.fit,
        stay: found.stay.into_iter().map(|(resource, why)| RejectedResource { resource, why }).collect(),
    });
    Ok(Json(places.collect()))
}

/// The preview of moving a resource to a host.
#[utoipa::path(get, path = "/api/v1/resources/{id}/hosts/{host}", params(("id" = String, Path), ("host" = String, Path)),
    responses((status = 200, body = MovePreviewView), (status = 404, body = ApiError)))]
pub(crate) async fn host(
    State(console): State<Arc<Console>>,
    user: User,
    Path((id, host)): Path<(String, String)>,
) -> Result<Json<MovePreviewView>, ApiError> {
    let view = console.work(&user, move |cluster| Ok(view(&id, cluster.preview_move(&id, &host)?))).await?;
    Ok(Json(view))
}

fn view(id: &str, move_preview: MovePreview) -> MovePreviewView {
    let plain = |answer, why| MovePreviewView {
        answer,
        why,
        waits_for: None,
        leaves: Vec::new(),
        others: Vec::new(),
    };
    let outcome = match move_preview {
        MovePreview::Here => return plain("here", Vec::new()),
        MovePreview::No(why) => return plain("no", why),
        MovePreview::Yes(outcome) => *outcome,
    };
    let (answer, waits_for) = match outcome.way {
        MoveMethod::Live => ("live", None),
        MoveMethod::Restart => ("restart", None),
        MoveMethod::Start => ("start", None),
        MoveMethod::AfterFencing(host) => ("after-fencing", Some(host)),
    };
    let change_preview = ChangePreview { preview: outcome.preview, ..ChangePreview::default() };
    let mut others = Outcome::of(&change_preview, &[]).lines;
    others.retain(|line| line.subject != id && line.kind != Kind::Warning);
    MovePreviewView { answer, why: Vec::new(), waits_for, leaves: outcome.leaves, others }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_has_its_reasons() {
        let no = view("vm1", MovePreview::No(vec!["It needs 24 GiB, and 14 are left.".into()]));
        assert_eq!((no.answer, no.why.len()), ("no", 1));
    }
}
