//! The routes of the HTTP API and the role that each needs. `openapi.json` describes the API.

pub(crate) mod alerts;
pub(crate) mod checks;
pub(crate) mod cluster;
pub(crate) mod cluster_actions;
pub(crate) mod configuration;
pub(crate) mod guest_health;
pub(crate) mod guests;
pub(crate) mod history;
pub(crate) mod host_details;
pub(crate) mod host_maintenance;
pub(crate) mod hosts;
pub(crate) mod incidents;
pub(crate) mod jobs;
pub(crate) mod load;
pub(crate) mod places;
pub(crate) mod problems;
pub(crate) mod proposals;
pub(crate) mod protection;
mod review;
pub(crate) mod screens;
pub(crate) mod session;
pub(crate) mod site;
pub(crate) mod stories;
pub(crate) mod tokens;
pub(crate) mod users;
pub(crate) mod v2;
pub(crate) mod vm_details;

use std::sync::Arc;

use axum::Router;
use axum::extract::DefaultBodyLimit;
use axum::middleware::{from_extractor_with_state, map_response};
use axum::routing::{MethodRouter, get, post};
use tower_http::compression::{CompressionLayer, CompressionLevel};

use crate::access::User;
use crate::server::Console;

/// Size limit of a log-in request, the only body that is buffered for a client without a session.
const LOG_IN_BYTES_MAXIMUM: usize = 8 << 10;

/// The role that a route needs. A viewer also gets the capacity and the site file, if no host has to be inspected for them. The
/// server checks only the session. The daemon checks the role, since each handler calls it with the user's rights.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Right {
    Public,
    /// Any logged-in user. The reply contains only what that user may read.
    Session,
    Viewer,
    /// The operator's role for the resource. Other changes need more.
    Operator,
    Administrator,
}

/// The routes under `/api/v1` with their rights.
pub(crate) fn routes() -> Vec<(&'static str, Right, MethodRouter<Arc<Console>>)> {
    use Right::{Administrator, Operator, Public, Session, Viewer};
    let mut all = vec![
        ("/api/v1/about", Public, get(session::about)),
        ("/api/v1/log-in", Public, post(session::log_in).layer(DefaultBodyLimit::max(LOG_IN_BYTES_MAXIMUM))),
        ("/api/v1/log-out", Public, post(session::log_out)),
        ("/api/v1/session", Session, get(session::session)),
        ("/api/v1/cluster", Session, get(cluster::snapshot)),
        ("/api/v1/cluster/live", Session, get(cluster::live)),
        ("/api/v1/load/cluster", Viewer, get(load::cluster_load)),
        ("/api/v1/hosts/{host}/load", Viewer, get(load::host_load)),
        ("/api/v1/resources/{id}/load", Viewer, get(load::vm_load)),
        ("/api/v1/places", Viewer, post(places::together)),
        ("/api/v1/resources/{id}", Viewer, get(places::explained)),
        ("/api/v1/resources/{id}/hosts", Viewer, get(places::hosts)),
        ("/api/v1/resources/{id}/hosts/{host}", Viewer, get(places::host)),
        ("/api/v1/resources/{id}/acknowledge", Administrator, post(hosts::acknowledge_alarms)),
        ("/api/v1/resources/{id}/console/{kind}", Operator, get(screens::console)),
        ("/api/v1/hosts/{host}", Session, get(hosts::evidence)),
        ("/api/v1/hosts/{host}/ask-devices", Viewer, post(hosts::ask_devices)),
        ("/api/v1/hosts/{host}/confirm-off", Administrator, post(hosts::confirm_off)),
        ("/api/v1/hosts/{host}/fence", Administrator, post(hosts::fence)),
        ("/api/v1/hosts/{host}/forget-fencings", Administrator, post(hosts::forget_fencings)),
        ("/api/v1/problems/{id}/acknowledge", Administrator, post(problems::acknowledge)),
        ("/api/v1/problems/{id}/unacknowledge", Administrator, post(problems::unacknowledge)),
        ("/api/v1/proposals/consider", Viewer, post(proposals::consider)),
        ("/api/v1/proposals/next-failure", Viewer, post(proposals::next_failure)),
        ("/api/v1/proposals/apply", Operator, post(proposals::apply)),
        ("/api/v1/history", Viewer, get(history::history)),
        ("/api/v1/history/{version}", Viewer, get(history::difference)),
        ("/api/v1/events", Viewer, get(stories::events)),
        ("/api/v1/hosts/{host}/plans/{number}", Viewer, get(stories::plan)),
        ("/api/v1/configuration", Viewer, post(configuration::configuration)),
        ("/api/v1/configuration/complete", Viewer, post(configuration::complete)),
        ("/api/v1/agents", Session, get(configuration::vocabulary)),
        ("/api/v1/agents/{name}", Session, get(configuration::agent)),
        ("/api/v1/supplies", Viewer, get(guests::choices::supplies)),
        ("/api/v1/resources/{id}/definition", Viewer, get(guests::definition::definition)),
        ("/api/v1/resources/{id}/details", Viewer, get(vm_details::details)),
        ("/api/v1/resources/{id}/guest", Viewer, get(vm_details::guest)),
        ("/api/v1/resources/{id}/serial-log", Viewer, get(vm_details::serial_log)),
        ("/api/v1/resources/{id}/screenshot", Viewer, get(guest_health::screenshot)),
        ("/api/v1/resources/{id}/disks", Viewer, get(vm_details::disk_sizes)),
        ("/api/v1/resources/{id}/disks/{disk}", Administrator, get(guests::definition::disk)),
        ("/api/v1/guests/consider", Administrator, post(guests::consider)),
        ("/api/v1/guests/apply", Administrator, post(guests::apply)),
        ("/api/v1/guests/inspect", Administrator, post(guests::foreign::inspect)),
        ("/api/v1/choices", Administrator, get(guests::choices::list)),
        ("/api/v1/jobs/{number}", Session, get(jobs::job)),
        ("/api/v1/backups", Viewer, get(v2::backups::overview)),
        ("/api/v1/site", Administrator, get(site::site)),
        ("/api/v1/site/file", Administrator, get(site::file)),
        ("/api/v1/site/plan", Administrator, post(site::plan)),
        ("/api/v1/site/apply", Administrator, get(site::progress).post(site::apply)),
        ("/api/v1/checks/findings", Administrator, get(checks::findings)),
        ("/api/v1/checks/capacity", Administrator, get(checks::capacity)),
        ("/api/v1/checks/recovery", Viewer, get(checks::recoveries)),
        ("/api/v1/checks/devices", Viewer, post(checks::devices)),
        ("/api/v1/checks/fixes/consider", Administrator, post(checks::consider_fix)),
        ("/api/v1/checks/fixes/apply", Administrator, post(checks::apply_fix)),
        ("/api/v1/openapi.json", Public, get(cluster::openapi)),
    ];
    all.extend(administration());
    all.extend(host_routes());
    all.extend(past());
    all
}

/// The routes for alerts, users and tokens.
fn administration() -> [(&'static str, Right, MethodRouter<Arc<Console>>); 13] {
    use Right::{Administrator, Viewer};
    [
        ("/api/v1/alerts", Viewer, get(alerts::list)),
        ("/api/v1/alerts/deliveries", Viewer, get(alerts::deliveries)),
        ("/api/v1/alerts/preview", Administrator, post(alerts::preview)),
        ("/api/v1/alerts/try", Administrator, post(alerts::try_out)),
        ("/api/v1/alerts/apply", Administrator, post(alerts::apply)),
        ("/api/v1/alert-targets/{name}/test/{host}", Administrator, post(alerts::test)),
        ("/api/v1/users", Viewer, get(users::list)),
        ("/api/v1/users/preview", Administrator, post(users::preview)),
        ("/api/v1/users/apply", Administrator, post(users::apply)),
        ("/api/v1/tokens", Viewer, get(tokens::list)),
        ("/api/v1/tokens/preview", Administrator, post(tokens::preview)),
        ("/api/v1/tokens/create", Administrator, post(tokens::create)),
        ("/api/v1/tokens/{name}/revoke", Administrator, post(tokens::revoke)),
    ]
}

/// The routes for the pages of hosts and updates.
fn host_routes() -> Vec<(&'static str, Right, MethodRouter<Arc<Console>>)> {
    use Right::{Administrator, Operator, Session, Viewer};
    vec![
        ("/api/v1/protection", Viewer, get(protection::protection)),
        ("/api/v1/hosts/{host}/details", Viewer, get(host_details::show)),
        ("/api/v1/hosts/{host}/files", Administrator, get(guests::foreign::files)),
        ("/api/v1/hosts/{host}/transfers", Viewer, get(host_details::transfers)),
        ("/api/v1/hosts/{host}/evacuation/consider", Operator, post(host_maintenance::consider_evacuation)),
        ("/api/v1/hosts/{host}/evacuation/apply", Operator, post(host_maintenance::apply_evacuation)),
        ("/api/v1/versions", Viewer, get(host_details::versions)),
        ("/api/v1/update/consider", Administrator, post(host_maintenance::consider_update)),
        ("/api/v1/update/apply", Administrator, post(host_maintenance::apply_update)),
        ("/api/v1/maintenance", Session, get(host_maintenance::runs)),
        ("/api/v1/join-tokens", Administrator, post(cluster_actions::join_token)),
        ("/api/v1/balance", Administrator, get(cluster_actions::balance)),
        (
            "/api/v1/shutdown",
            Administrator,
            get(cluster_actions::consider_shutdown).post(cluster_actions::apply_shutdown),
        ),
    ]
}

/// The routes for incidents, activity and availability.
fn past() -> [(&'static str, Right, MethodRouter<Arc<Console>>); 7] {
    use Right::Viewer;
    [
        ("/api/v1/incidents", Viewer, get(incidents::list)),
        ("/api/v1/incidents/{id}", Viewer, get(incidents::show)),
        ("/api/v1/incidents/{id}/report", Viewer, get(incidents::report)),
        ("/api/v1/resources/{id}/availability", Viewer, get(incidents::availability)),
        ("/api/v1/marks", Viewer, get(incidents::marks)),
        ("/api/v1/activity", Viewer, get(incidents::activity)),
        ("/api/v1/timeline", Viewer, get(incidents::timeline)),
    ]
}

pub(crate) fn router(console: &Arc<Console>) -> Router<Arc<Console>> {
    let session = || from_extractor_with_state::<User, _>(Arc::clone(console));
    let plain = v2::routes().into_iter().map(|(_, path, right, handler)| (path, right, handler));
    let router = routes().into_iter().chain(plain).fold(Router::new(), |router, (path, right, handler)| {
        router.route(path, if right == Right::Public { handler } else { handler.route_layer(session()) })
    });
    // Replies are compressed each time, and a list of many VMs would take longer to compress well than to build.
    router
        .layer(map_response(crate::answers::as_json))
        .layer(CompressionLayer::new().quality(CompressionLevel::Fastest))
}
