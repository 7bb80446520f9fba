//! What pages and programs can ask. `openapi.json` describes it.

pub(crate) mod cluster;
pub(crate) mod history;
pub(crate) mod hosts;
pub(crate) mod places;
pub(crate) mod proposals;
pub(crate) mod screens;
pub(crate) mod session;

use std::sync::Arc;

use axum::Router;
use axum::extract::DefaultBodyLimit;
use axum::routing::{get, post};

use crate::server::Console;

/// The only body that is kept in memory for a client without a session.
const LOG_IN_BYTES_MAXIMUM: usize = 8 << 10;

/// All paths of the API.
pub(crate) fn router() -> Router<Arc<Console>> {
    Router::new()
        .route("/api/v1/about", get(session::about))
        .route("/api/v1/log-in", post(session::log_in).layer(DefaultBodyLimit::max(LOG_IN_BYTES_MAXIMUM)))
        .route("/api/v1/log-out", post(session::log_out))
        .route("/api/v1/session", get(session::session))
        .route("/api/v1/cluster", get(cluster::picture))
        .route("/api/v1/cluster/live", get(cluster::live))
        .route("/api/v1/places", post(places::together))
        .route("/api/v1/resources/{id}", get(places::explained))
        .route("/api/v1/resources/{id}/hosts", get(places::hosts))
        .route("/api/v1/resources/{id}/hosts/{host}", get(places::host))
        .route("/api/v1/resources/{id}/acknowledge", post(hosts::acknowledge_alarms))
        .route("/api/v1/resources/{id}/console/{kind}", get(screens::console))
        .route("/api/v1/hosts/{host}", get(hosts::evidence))
        .route("/api/v1/hosts/{host}/ask-devices", post(hosts::ask_devices))
        .route("/api/v1/hosts/{host}/confirm-off", post(hosts::confirm_off))
        .route("/api/v1/hosts/{host}/fence", post(hosts::fence))
        .route("/api/v1/hosts/{host}/forget-fencings", post(hosts::forget_fencings))
        .route("/api/v1/proposals/consider", post(proposals::consider))
        .route("/api/v1/proposals/next-failure", post(proposals::next_failure))
        .route("/api/v1/proposals/apply", post(proposals::apply))
        .route("/api/v1/history", get(history::history))
        .route("/api/v1/openapi.json", get(cluster::openapi))
        .layer(axum::middleware::map_response(crate::answers::as_json))
}
