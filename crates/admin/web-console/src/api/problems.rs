//! Routes that acknowledge warnings.

use std::sync::Arc;

use axum::extract::{Path, State};
use axum::http::StatusCode;
use hafen_operations::acknowledgements::{Acknowledgement, KEY_BYTES_MAXIMUM};

use crate::access::User;
use crate::answers::{ApiError, RefusalCode};
use crate::live::now_ms;
use crate::server::Console;

async fn set(
    console: &Arc<Console>,
    user: &User,
    key: String,
    acknowledgement: Option<Acknowledgement>,
) -> Result<StatusCode, ApiError> {
    if key.len() > KEY_BYTES_MAXIMUM || !key.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
        let text = "That is not the key of a problem";
        return Err(ApiError::new(StatusCode::UNPROCESSABLE_ENTITY, RefusalCode::Invalid, text));
    }
    let verb = if acknowledgement.is_some() { "acknowledge" } else { "unacknowledge" };
    let what = format!("{verb} the problem {key}");
    console
        .audited(user, what, move |cluster| Ok(cluster.set_acknowledgement(&key, acknowledgement)?))
        .await?;
    console.live().invalidate();
    Ok(StatusCode::NO_CONTENT)
}

/// Acknowledges a warning for all users, until it occurs again. `id` is the problem's `key`.
#[utoipa::path(post, path = "/api/v1/problems/{id}/acknowledge", operation_id = "acknowledge_problem", params(("id" = String, Path)),
    responses((status = 204), (status = 403, body = ApiError)))]
pub(crate) async fn acknowledge(
    State(console): State<Arc<Console>>,
    user: User,
    Path(key): Path<String>,
) -> Result<StatusCode, ApiError> {
    set(&console, &user, key, Some(Acknowledgement { user: user.name.clone(), at_ms: now_ms() })).await
}

/// Withdraws the acknowledgement of a warning.
#[utoipa::path(post, path = "/api/v1/problems/{id}/unacknowledge", operation_id = "unacknowledge_problem", params(("id" = String, Path)),
    responses((status = 204), (status = 403, body = ApiError)))]
pub(crate) async fn unacknowledge(
    State(console): State<Arc<Console>>,
    user: User,
    Path(key): Path<String>,
) -> Result<StatusCode, ApiError> {
    set(&console, &user, key, None).await
}
