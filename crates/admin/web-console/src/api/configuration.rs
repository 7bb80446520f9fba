//! Routes for the configuration editors: objects as crm text, metadata of agents and options, and completion.

use std::sync::{Arc, LazyLock};

use axum::Json;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use hafen_agent_runner::{AgentClass, AgentName};
use hafen_api::health::{ON_NETWORK_LOSS, ON_STORAGE_LOSS};
use hafen_cib::Cib;
use hafen_cib::catalogue::{self, OptionMetadata};
use hafen_cib::metadata::Parameter;
use hafen_cib::options::{self, CLUSTER_OPTIONS, OWN_OPTIONS, OptionInfo, OptionType, RESOURCE_OPTIONS};
use hafen_cib::secrets::is_secret;
use hafen_crm_language::Filter;
use hafen_operations::hiding;
use hafen_validation::{Installed, editors};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::proposals::{ProposalsRequest, change_preview};
use crate::access::User;
use crate::answers::{ApiError, RefusalCode};
use crate::server::Console;

/// Hafen's own meta attributes that have no other form, as name and description.
const OWN_META: &[(&str, &str)] = &[
    (
        ON_STORAGE_LOSS,
        "For a VM whose storage fails only on its host: restart fences that host, and starts the VM on another. If this is not set, the VM waits",
    ),
    (
        ON_NETWORK_LOSS,
        "For a VM whose bridge fails on its host and works on another: whether it migrates live. If this is not set, it migrates",
    ),
];

/// Limit of completion candidates in a reply.
const CANDIDATES_MAXIMUM: usize = 50;

/// The configuration, with secrets as `******`. In an edited text, that keeps the stored value.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Configuration {
    version: String,
    /// In the crm language.
    text: String,
}

/// The metadata of an agent.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Agent {
    about: String,
    help: String,
    parameters: Vec<Field>,
    actions: Vec<ActionView>,
}

/// A parameter or an option.
#[derive(Debug, Default, Serialize, ToSchema)]
pub(crate) struct Field {
    name: String,
    /// `string`, `integer`, `boolean`, `time`, `select`, …
    kind: String,
    default: Option<String>,
    choices: Vec<String>,
    about: String,
    help: String,
    is_required: bool,
    is_secret: bool,
    is_deprecated: bool,
    /// The cluster sets it itself.
    is_internal: bool,
}

/// An operation of an agent, with its recommended timeout and interval.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct ActionView {
    name: String,
    role: Option<String>,
    timeout_ms: Option<u64>,
    interval_ms: Option<u64>,
}

/// The installed agents, and the options that belong to no agent.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Vocabulary {
    agents: Vec<String>,
    cluster: Vec<Field>,
    /// The meta attributes of a resource.
    resource: Vec<Field>,
}

/// A text up to the cursor.
#[derive(Debug, Deserialize, ToSchema)]
#[schema(as = Typed)]
pub(crate) struct CompletionRequest {
    text: String,
}

/// The completions at the cursor.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Completion {
    /// The end of the text, which a candidate replaces.
    begun: String,
    words: Vec<Candidate>,
}

/// A completion and its description.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Candidate {
    text: String,
    about: String,
}

/// Formats the objects with these ids in the crm language, with secrets masked. Without ids, formats all objects.
pub(crate) fn shown(cib: &Cib, ids: impl IntoIterator<Item = String>) -> String {
    hafen_crm_language::show(cib, &hiding(Filter::of_ids(ids), cib, is_secret))
}

/// Returns the configuration with these changes applied to a copy.
#[utoipa::path(post, path = "/api/v1/configuration", request_body = ProposalsRequest,
    responses((status = 200, body = Configuration), (status = 409, body = ApiError), (status = 422, body = ApiError)))]
pub(crate) async fn configuration(
    State(console): State<Arc<Console>>,
    user: User,
    Json(proposed): Json<ProposalsRequest>,
) -> Result<Json<Configuration>, ApiError> {
    let found = console.work(&user, move |cluster| {
        if proposed.is_empty() {
            let cib = cluster.cib(false)?;
            return Ok(Configuration { version: cib.version().to_string(), text: shown(&cib, []) });
        }
        let change_preview = change_preview(cluster, &proposed)?;
        Ok(Configuration {
            version: change_preview.before.version().to_string(),
            text: shown(&change_preview.after, []),
        })
    });
    found.await.map(Json)
}

/// Returns the crm shell's completions for a text.
#[utoipa::path(post, path = "/api/v1/configuration/complete", request_body = CompletionRequest, responses((status = 200, body = Completion)))]
pub(crate) async fn complete(
    State(console): State<Arc<Console>>,
    user: User,
    Json(CompletionRequest { text }): Json<CompletionRequest>,
) -> Result<Json<Completion>, ApiError> {
    let found = console.work(&user, move |cluster| {
        static INSTALLED: LazyLock<Installed> = LazyLock::new(Installed::scan);
        let found = hafen_crm_language::complete(&text, &cluster.cib(false)?, &*INSTALLED);
        let words = found
            .candidates
            .into_iter()
            .take(CANDIDATES_MAXIMUM)
            .map(|one| Candidate { text: one.text, about: one.about });
        Ok(Completion {
            begun: text.get(found.span.start..).unwrap_or_default().to_owned(),
            words: words.collect(),
        })
    });
    found.await.map(Json)
}

fn of_option(option: &OptionMetadata) -> Field {
    Field {
        name: option.name.to_owned(),
        kind: option.values.word().to_owned(),
        default: option.default.map(str::to_owned),
        choices: option.values.choices().iter().map(ToString::to_string).collect(),
        about: option.about.to_owned(),
        is_deprecated: option.deprecated,
        is_internal: option.generated,
        ..Field::default()
    }
}

fn of_own_option(table: &'static [OptionInfo], &(name, about): &(&str, &str)) -> Option<Field> {
    let option = options::find(table, name)?;
    let (kind, choices) = match option.values {
        OptionType::Select(choices) => ("select", choices),
        OptionType::Duration => ("duration", &[][..]),
        OptionType::Integer => ("integer", &[][..]),
        _ => ("string", &[][..]),
    };
    Some(Field {
        name: name.to_owned(),
        kind: kind.to_owned(),
        default: option.default.map(str::to_owned),
        choices: choices.iter().map(ToString::to_string).collect(),
        about: about.to_owned(),
        is_internal: name == hafen_site_config::PROPERTY,
        ..Field::default()
    })
}

fn of_parameter(parameter: Parameter) -> Field {
    let default = parameter.default.filter(|default| !default.is_empty());
    Field {
        is_required: parameter.required && default.is_none() && !parameter.deprecated,
        is_secret: is_secret(&parameter.name),
        is_deprecated: parameter.deprecated,
        is_internal: false,
        name: parameter.name,
        kind: parameter.content_type,
        default,
        choices: parameter.options,
        about: parameter.short_description,
        help: parameter.long_description,
    }
}

/// Lists the agents of this host, and the options of the cluster and of resources.
#[utoipa::path(get, path = "/api/v1/agents", responses((status = 200, body = Vocabulary)))]
pub(crate) async fn vocabulary(
    State(console): State<Arc<Console>>,
    user: User,
) -> Result<Json<Vocabulary>, ApiError> {
    let agents = console.block(&user, |_| Ok(editors::agents().into_iter().collect())).await?;
    let [cluster, resource] = [catalogue::CLUSTER, catalogue::PRIMITIVE].map(|all| all.iter().map(of_option));
    let cluster =
        cluster.chain(OWN_OPTIONS.iter().filter_map(|one| of_own_option(CLUSTER_OPTIONS, one))).collect();
    let resource =
        resource.chain(OWN_META.iter().filter_map(|one| of_own_option(RESOURCE_OPTIONS, one))).collect();
    Ok(Json(Vocabulary { agents, cluster, resource }))
}

/// Returns the metadata of an agent of this host. A fence agent also has the cluster's own parameters for devices.
#[utoipa::path(get, path = "/api/v1/agents/{name}", params(("name" = String, Path)),
    responses((status = 200, body = Agent), (status = 404, body = ApiError)))]
pub(crate) async fn agent(
    State(console): State<Arc<Console>>,
    user: User,
    Path(name): Path<String>,
) -> Result<Json<Agent>, ApiError> {
    let unknown = |why: String| ApiError::new(StatusCode::NOT_FOUND, RefusalCode::NotFound, why);
    let name = name.parse::<AgentName>().map_err(|error| unknown(error.to_string()))?;
    let of_devices = if name.class == AgentClass::Stonith { catalogue::FENCING } else { &[] };
    let metadata = console.block(&user, move |_| editors::describe(&name).map_err(unknown)).await?;
    let mut parameters: Vec<Field> = Vec::new();
    for field in metadata.parameters.into_iter().map(of_parameter).chain(of_devices.iter().map(of_option)) {
        // Some agents list a parameter twice.
        if parameters.iter().all(|known| known.name != field.name) {
            parameters.push(field);
        }
    }
    let actions = metadata.actions.into_iter().filter(|action| action.depth == 0);
    let actions = actions.map(|one| ActionView {
        name: one.name,
        role: one.role,
        timeout_ms: one.timeout_ms,
        interval_ms: one.interval_ms,
    });
    Ok(Json(Agent {
        about: metadata.short_description,
        help: metadata.long_description,
        parameters,
        actions: actions.collect(),
    }))
}
