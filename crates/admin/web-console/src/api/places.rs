//! Routes that explain the placement of a resource, and preview its moves to other hosts.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use hafen_operations::{Considered, PROPOSALS_MAXIMUM, Prospect, Way};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::access::User;
use crate::answers::{RefusalCode, Refused};
use crate::explanation::{Explained, explained_now};
use crate::outcome::{Kind, Line, Outcome};
use crate::server::Console;

/// A host, and whether a resource could go there.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Place {
    host: String,
    runs_here: bool,
    /// What keeps it from there; empty: nothing.
    obstacles: Vec<String>,
}

/// Resources that are to move together.
#[derive(Debug, Deserialize, ToSchema)]
pub(crate) struct Several {
    resources: Vec<String>,
}

/// A host, and which of several resources get there if all of them move there at once.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct SharedPlace {
    host: String,
    /// Those that run there.
    here: Vec<String>,
    /// Those that get there.
    fit: Vec<String>,
    /// Those that do not.
    stay: Vec<TurnedAway>,
}

/// A resource that does not get to a host with the others.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct TurnedAway {
    resource: String,
    /// Why, a sentence each.
    why: Vec<String>,
}

/// What the move of a resource to a host would lead to.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct ProspectView {
    /// `here`, `no`, `live`, `restart`, `start` or `after-fencing`.
    answer: &'static str,
    /// Why not.
    why: Vec<String>,
    /// The host that has to be known to be off before.
    waits_for: Option<String>,
    /// Why it would go back by itself if it is not held there.
    leaves: Vec<String>,
    /// What happens to others.
    others: Vec<Line>,
}

/// Why a resource runs where it runs, or why it does not run, and what would change that.
#[utoipa::path(get, path = "/api/v1/resources/{id}", params(("id" = String, Path)),
    responses((status = 200, body = Explained), (status = 404, body = Refused)))]
pub(crate) async fn explained(
    State(console): State<Arc<Console>>,
    user: User,
    Path(id): Path<String>,
) -> Result<Json<Explained>, Refused> {
    console.work(&user, move |cluster| explained_now(cluster, &id)).await.map(Json)
}

/// Whether a resource could go to each host: one quick answer for all.
#[utoipa::path(get, path = "/api/v1/resources/{id}/hosts", params(("id" = String, Path)),
    responses((status = 200, body = [Place]), (status = 404, body = Refused)))]
pub(crate) async fn hosts(
    State(console): State<Arc<Console>>,
    user: User,
    Path(id): Path<String>,
) -> Result<Json<Vec<Place>>, Refused> {
    let found = console.work(&user, move |cluster| Ok(cluster.destinations(&id)?)).await?;
    let places = found.into_iter().map(|found| Place {
        host: found.host,
        runs_here: found.runs_here,
        obstacles: found.obstacles,
    });
    Ok(Json(places.collect()))
}

/// Which of several resources get to a host if all of them move there at once, for each host. They are judged together: each might fit alone.
#[utoipa::path(post, path = "/api/v1/places", request_body = Several,
    responses((status = 200, body = [SharedPlace]), (status = 404, body = Refused), (status = 422, body = Refused)))]
pub(crate) async fn together(
    State(console): State<Arc<Console>>,
    user: User,
    Json(Several { resources }): Json<Several>,
) -> Result<Json<Vec<SharedPlace>>, Refused> {
    if resources.len() > PROPOSALS_MAXIMUM {
        let text = format!("{PROPOSALS_MAXIMUM} resources can be moved together at most");
        return Err(Refused::new(StatusCode::UNPROCESSABLE_ENTITY, RefusalCode::TooMany, text));
    }
    let found = console.work(&user, move |cluster| Ok(cluster.destinations_together(&resources)?)).await?;
    let places = found.into_iter().map(|found| SharedPlace {
        host: found.host,
        here: found.here,
        fit: found.fit,
        stay: found.stay.into_iter().map(|(resource, why)| TurnedAway { resource, why }).collect(),
    });
    Ok(Json(places.collect()))
}

/// What the move of a resource to a host would lead to.
#[utoipa::path(get, path = "/api/v1/resources/{id}/hosts/{host}", params(("id" = String, Path), ("host" = String, Path)),
    responses((status = 200, body = ProspectView), (status = 404, body = Refused)))]
pub(crate) async fn host(
    State(console): State<Arc<Console>>,
    user: User,
    Path((id, host)): Path<(String, String)>,
) -> Result<Json<ProspectView>, Refused> {
    let view = console.work(&user, move |cluster| Ok(view(&id, cluster.preview_move(&id, &host)?))).await?;
    Ok(Json(view))
}

fn view(id: &str, prospect: Prospect) -> ProspectView {
    let plain =
        |answer, why| ProspectView { answer, why, waits_for: None, leaves: Vec::new(), others: Vec::new() };
    let outcome = match prospect {
        Prospect::Here => return plain("here", Vec::new()),
        Prospect::No(why) => return plain("no", why),
        Prospect::Yes(outcome) => *outcome,
    };
    let (answer, waits_for) = match outcome.way {
        Way::Live => ("live", None),
        Way::Restart => ("restart", None),
        Way::Start => ("start", None),
        Way::AfterFencing(host) => ("after-fencing", Some(host)),
    };
    let considered = Considered { preview: outcome.preview, ..Considered::default() };
    let mut others = Outcome::of(&considered, &[]).lines;
    others.retain(|line| line.subject != id && line.kind != Kind::Warning);
    ProspectView { answer, why: Vec::new(), waits_for, leaves: outcome.leaves, others }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_has_its_reasons() {
        let no = view("vm1", Prospect::No(vec!["It needs 24 GiB, and 14 are left.".into()]));
        assert_eq!((no.answer, no.why.len()), ("no", 1));
    }
}
