//! Generates the OpenAPI description from the code.

use utoipa::OpenApi;

use crate::api::{
    checks, cluster, configuration, guests, history, hosts, places, proposals, screens, session, site,
    stories,
};

/// Log in by `/api/v1/log-in`; the session comes as a cookie.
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
        proposals::consider,
        proposals::next_failure,
        proposals::apply,
        history::history,
        history::difference,
        stories::events,
        stories::plan,
        configuration::configuration,
        configuration::complete,
        configuration::vocabulary,
        configuration::agent,
        guests::supplies,
        guests::definition,
        guests::disk,
        guests::consider,
        guests::apply,
        guests::job,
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
        checks::apply_fix
    )
)]
struct Document;

/// The document, as JSON. Each operation names its right in `x-right`.
#[must_use]
pub fn document() -> String {
    let mut document = Document::openapi();
    for (path, right, _) in crate::api::routes() {
        let item = document.paths.paths.entry(path.to_owned()).or_default();
        for operation in [&mut item.get, &mut item.post].into_iter().flatten() {
            operation
                .extensions
                .get_or_insert_default()
                .insert("x-right".to_owned(), serde_json::json!(right));
        }
    }
    document.to_pretty_json().unwrap_or_default() + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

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
