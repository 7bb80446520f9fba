//! Generates the OpenAPI description from the code.

use axum::http::{Method, StatusCode};
use utoipa::OpenApi;
use utoipa::openapi::RefOr;
use utoipa::openapi::path::Operation;
use utoipa::openapi::security::{
    ApiKey, ApiKeyValue, Http, HttpAuthScheme, SecurityRequirement, SecurityScheme,
};

use crate::api::{
    Right, checks, cluster, configuration, guests, history, hosts, places, proposals, screens, session, site,
    stories, v2,
};

/// Send an API token as `Authorization: Bearer`, or log in by `/api/v1/log-in` for a session cookie.
#[derive(OpenApi)]
#[openapi(
    info(title = "Hafen console", version = "1"),
    paths(
        session::about,
        session::log_in,
        session::log_out,
        session::session,
        cluster::snapshot,
        cluster::live,
        cluster::openapi,
        crate::api::load::cluster_load,
        crate::api::load::host_load,
        crate::api::load::vm_load,
        places::together,
        places::explained,
        places::hosts,
        places::host,
        screens::console,
        hosts::acknowledge_alarms,
        hosts::evidence,
        hosts::ask_devices,
        hosts::confirm_off,
        hosts::fence,
        hosts::forget_fencings,
        crate::api::protection::protection,
        crate::api::host_details::show,
        crate::api::host_details::versions,
        crate::api::host_details::transfers,
        crate::api::host_maintenance::consider_evacuation,
        crate::api::host_maintenance::apply_evacuation,
        crate::api::host_maintenance::consider_update,
        crate::api::host_maintenance::apply_update,
        crate::api::host_maintenance::runs,
        crate::api::cluster_actions::join_token,
        crate::api::cluster_actions::balance,
        crate::api::cluster_actions::consider_shutdown,
        crate::api::cluster_actions::apply_shutdown,
        crate::api::problems::acknowledge,
        crate::api::problems::unacknowledge,
        proposals::consider,
        proposals::next_failure,
        proposals::apply,
        history::history,
        history::difference,
        stories::events,
        stories::plan,
        crate::api::incidents::list,
        crate::api::incidents::show,
        crate::api::incidents::report,
        crate::api::incidents::availability,
        crate::api::incidents::marks,
        crate::api::incidents::activity,
        crate::api::incidents::timeline,
        configuration::configuration,
        configuration::complete,
        configuration::vocabulary,
        configuration::agent,
        guests::choices::supplies,
        guests::choices::list,
        guests::definition::definition,
        guests::definition::disk,
        guests::foreign::files,
        guests::foreign::inspect,
        guests::consider,
        guests::apply,
        crate::api::vm_details::details,
        crate::api::vm_details::guest,
        crate::api::vm_details::disk_sizes,
        crate::api::vm_details::serial_log,
        crate::api::guest_health::screenshot,
        crate::api::jobs::job,
        site::site,
        site::file,
        site::plan,
        site::progress,
        site::apply,
        checks::findings,
        checks::capacity,
        checks::recoveries,
        checks::devices,
        checks::consider_fix,
        checks::apply_fix,
        crate::api::alerts::list,
        crate::api::alerts::deliveries,
        crate::api::alerts::preview,
        crate::api::alerts::try_out,
        crate::api::alerts::apply,
        crate::api::alerts::test,
        crate::api::users::list,
        crate::api::users::preview,
        crate::api::users::apply,
        crate::api::tokens::list,
        crate::api::tokens::preview,
        crate::api::tokens::create,
        crate::api::tokens::revoke,
        v2::health::health,
        v2::vms::list,
        v2::vms::show,
        v2::vm_changes::put,
        v2::vm_changes::delete,
        v2::vm_actions::power,
        v2::vm_actions::migrate,
        v2::devices::list,
        v2::devices::add_disk,
        v2::devices::put_disk,
        v2::devices::delete_disk,
        v2::devices::add_cd,
        v2::devices::put_cd,
        v2::devices::delete_cd,
        v2::devices::add_card,
        v2::devices::put_card,
        v2::devices::delete_card,
        v2::devices::put_tpm,
        v2::snapshots::list,
        v2::snapshots::put,
        v2::snapshots::delete,
        v2::snapshots::revert,
        v2::snapshots::move_disk,
        v2::backups::overview,
        v2::backups::status,
        v2::backups::list,
        v2::backups::run,
        v2::backups::verify,
        v2::backups::prune,
        v2::backups::recovery::restore_all,
        v2::backups::recovery::configuration,
        v2::backups::targets::list,
        v2::backups::targets::put,
        v2::backups::targets::delete,
        v2::backups::schedules::list,
        v2::backups::schedules::put,
        v2::backups::schedules::delete,
        v2::backups::restores::details,
        v2::backups::restores::restore,
        v2::backups::restores::test,
        v2::imports::import,
        v2::images::list,
        v2::images::show,
        v2::images::put,
        v2::images::delete,
        v2::uploads::put,
        v2::hosts::list,
        v2::hosts::show,
        v2::hosts::put,
        v2::hosts::drain,
        v2::inventory::pools,
        v2::inventory::pool,
        v2::inventory::events,
        v2::tasks::list,
        v2::tasks::show,
        v2::tasks::resume,
        v2::tasks::cancel
    )
)]
struct Document;

fn require(operation: &mut Operation, right: Right) {
    operation.extensions.get_or_insert_default().insert("x-right".to_owned(), serde_json::json!(right));
    let schemes = ["token", "session"].map(|scheme| SecurityRequirement::new(scheme, [""; 0]));
    operation.security = (right != Right::Public).then(|| schemes.into());
}

/// OpenAPI 3.1 requires a description of each response, and utoipa leaves an empty one out.
fn describe_responses(operation: &mut Operation) {
    for (status, response) in &mut operation.responses.responses {
        if let RefOr::T(response) = response
            && response.description.is_empty()
        {
            let reason = status.parse().ok().and_then(|code: StatusCode| code.canonical_reason());
            reason.unwrap_or(status).clone_into(&mut response.description);
        }
    }
}

/// The document, as JSON. Each operation names its right in `x-right`.
#[must_use]
pub fn document() -> String {
    let mut document = Document::openapi();
    for (path, right, _) in crate::api::routes() {
        let item = document.paths.paths.entry(path.to_owned()).or_default();
        [&mut item.get, &mut item.post].into_iter().flatten().for_each(|operation| require(operation, right));
    }
    for (method, path, right, _) in v2::routes() {
        let item = document.paths.paths.entry(path.to_owned()).or_default();
        let operation = match method {
            Method::PUT => &mut item.put,
            Method::POST => &mut item.post,
            Method::DELETE => &mut item.delete,
            _ => &mut item.get,
        };
        operation.iter_mut().for_each(|operation| require(operation, right));
    }
    for item in document.paths.paths.values_mut() {
        [&mut item.get, &mut item.put, &mut item.post, &mut item.delete]
            .into_iter()
            .flatten()
            .for_each(describe_responses);
    }
    let components = document.components.get_or_insert_default();
    components.add_security_scheme("token", SecurityScheme::Http(Http::new(HttpAuthScheme::Bearer)));
    let cookie = ApiKey::Cookie(ApiKeyValue::new(crate::access::COOKIE_NAME));
    components.add_security_scheme("session", SecurityScheme::ApiKey(cookie));
    document.to_pretty_json().unwrap_or_default() + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_response_has_a_description() {
        let document: serde_json::Value = serde_json::from_str(&document()).expect("JSON");
        for (path, item) in document["paths"].as_object().expect("paths") {
            for (method, operation) in item.as_object().expect("operations") {
                for (status, response) in operation["responses"].as_object().expect("responses") {
                    assert!(response["description"].is_string(), "{method} {path}: {status}");
                }
            }
        }
    }

    /// `HAFEN_UPDATE=1` regenerates `openapi.json`.
    #[test]
    fn the_committed_description_is_that_of_the_code() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/openapi.json");
        if std::env::var_os("HAFEN_UPDATE").is_some() {
            std::fs::write(path, document()).expect("written");
        }
        let committed = std::fs::read_to_string(path).unwrap_or_default();
        assert!(
            committed == document(),
            "openapi.json does not match the code. Run with HAFEN_UPDATE=1 to regenerate it"
        );
    }
}
