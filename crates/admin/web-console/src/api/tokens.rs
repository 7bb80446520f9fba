//! Routes that list, create and revoke API tokens.

use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use axum::Json;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use hafen_cib::Cib;
use hafen_cib::acl::tokens::{self, ApiToken, TokenRole, VmGrant};
use hafen_operations::api_tokens::{
    TokenUses, check_token, covered_vms, default_prefix, local_token_uses, secret_of,
};
use hafen_operations::{Cluster, administers, names};
use hafen_system::disk::{random, sha256_hex};
use hafen_vm_config::{format_until, parse_until};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::review::{Review, account, for_administrator, invalid};
use crate::access::User;
use crate::answers::{ApiError, RefusalCode};
use crate::server::Console;

/// The API tokens.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct TokensView {
    /// Whether the user may create and revoke tokens. A token never may.
    may_change: bool,
    /// Whether the last uses come from all hosts that answer. Otherwise they are those of this host.
    has_all_uses: bool,
    tokens: Vec<TokenView>,
}

/// An API token, without its secret.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct TokenView {
    name: String,
    role: TokenRoleName,
    /// For a creator: the beginning of the names of its VMs.
    prefix: Option<String>,
    pools: Vec<String>,
    bridges: Vec<String>,
    created_ms: u64,
    /// `null` means never.
    expires_ms: Option<u64>,
    expired: bool,
    /// A host forgets the uses when its daemon restarts.
    last_used_ms: Option<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum TokenRoleName {
    Viewer,
    Operator,
    Creator,
    Administrator,
}

/// The settings of a new token.
#[derive(Debug, Deserialize, ToSchema)]
pub(crate) struct TokenSpec {
    name: String,
    role: TokenRoleName,
    /// A duration such as `90d`, a date, or `never`.
    expires: String,
    /// For a creator. The default is the token's name and a dash.
    prefix: Option<String>,
    /// For a creator: the pools in which it may create disks.
    #[serde(default)]
    pools: Vec<String>,
    /// For a creator: the bridges that its VMs may use.
    #[serde(default)]
    bridges: Vec<String>,
}

#[derive(Debug, Deserialize, ToSchema)]
pub(crate) struct TokenRequest {
    token: TokenSpec,
    /// The `seen` of the preview. It is needed to create the token.
    seen: Option<String>,
}

/// The secret of a new token. It is not stored, and cannot be shown again.
#[derive(Serialize, ToSchema)]
pub(crate) struct TokenSecret {
    name: String,
    secret: String,
}

fn now() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs())
}

fn token_view(token: ApiToken, uses: &TokenUses) -> TokenView {
    let grant = token.role.grant().cloned();
    let (prefix, pools, bridges) = grant
        .map_or_else(Default::default, |VmGrant { prefix, pools, bridges }| {
            (Some(prefix), Vec::from_iter(pools), Vec::from_iter(bridges))
        });
    TokenView {
        role: match token.role {
            TokenRole::Viewer => TokenRoleName::Viewer,
            TokenRole::Operator => TokenRoleName::Operator,
            TokenRole::Creator(_) => TokenRoleName::Creator,
            TokenRole::Administrator => TokenRoleName::Administrator,
        },
        prefix,
        pools,
        bridges,
        created_ms: token.created.saturating_mul(1000),
        expires_ms: token.expires.map(|at| at.saturating_mul(1000)),
        expired: token.has_expired(now()),
        last_used_ms: uses.get(&token.digest).copied().flatten(),
        name: token.name,
    }
}

/// Returns the configuration if the user may create and revoke tokens. A token may not, because a new one could outlive it.
fn for_issuer(cluster: &mut Cluster, name: &str) -> Result<Cib, ApiError> {
    let user = account(name);
    if user.is_token() {
        return Err(ApiError::new(
            StatusCode::FORBIDDEN,
            RefusalCode::Permission,
            "An API token cannot create or revoke tokens",
        ));
    }
    for_administrator(cluster, &user, "create and revoke API tokens")
}

/// Builds the token without its digest.
fn token_of(spec: &TokenSpec) -> Result<ApiToken, ApiError> {
    let role = match spec.role {
        TokenRoleName::Creator if spec.pools.is_empty() => {
            return Err(invalid("A VM creator needs a pool for its disks"));
        }
        TokenRoleName::Creator => TokenRole::Creator(VmGrant {
            prefix: spec.prefix.clone().unwrap_or_else(|| default_prefix(&spec.name)),
            pools: spec.pools.iter().cloned().collect(),
            bridges: spec.bridges.iter().cloned().collect(),
        }),
        _ if spec.prefix.is_some() || !spec.pools.is_empty() || !spec.bridges.is_empty() => {
            return Err(invalid("Only a VM creator can be limited to a prefix, pools and bridges"));
        }
        TokenRoleName::Viewer => TokenRole::Viewer,
        TokenRoleName::Operator => TokenRole::Operator,
        TokenRoleName::Administrator => TokenRole::Administrator,
    };
    let created = now();
    let expires = (spec.expires != "never").then(|| parse_until(&spec.expires, created.cast_signed()));
    let expires = expires.transpose().map_err(|error| invalid(error.to_string()))?.map(i64::unsigned_abs);
    Ok(ApiToken { name: spec.name.clone(), digest: String::new(), role, created, expires })
}

fn effects(cib: &Cib, token: &ApiToken) -> Vec<String> {
    let name = &token.name;
    let mut lines = vec![match &token.role {
        TokenRole::Viewer => format!("{name} can read everything except secrets."),
        TokenRole::Operator => {
            format!("{name} can start, stop and migrate all VMs, and put hosts in standby.")
        }
        TokenRole::Creator(grant) => {
            format!("{name} can create, change and delete VMs whose names begin with {}.", grant.prefix)
        }
        TokenRole::Administrator => format!("{name} has root's power on all hosts."),
    }];
    let covered = covered_vms(cib, &token.role);
    lines.extend(
        (!covered.is_empty())
            .then(|| format!("That includes {}, which it can stop and delete.", names(&covered))),
    );
    // Only the day is named, so that the preview stays the same until it is confirmed.
    let day = |at: u64| Some(format_until(at.cast_signed())?.get(.."YYYY-MM-DD".len())?.to_owned());
    lines.push(match token.expires.and_then(day) {
        Some(day) => format!("{name} expires on {day} (UTC)."),
        None => format!("{name} never expires."),
    });
    lines
}

fn reviewed(cluster: &mut Cluster, user: &str, spec: &TokenSpec) -> Result<(ApiToken, Review), ApiError> {
    let (cib, token) = (for_issuer(cluster, user)?, token_of(spec)?);
    check_token(&cib, &token)?;
    if tokens::records(&cib).iter().any(|(name, _)| *name == token.name) {
        return Err(invalid(format!("The API token {} already exists. Choose another name", token.name)));
    }
    let review = Review::of(effects(&cib, &token));
    Ok((token, review))
}

/// Lists the API tokens with their expiry and last use.
#[utoipa::path(get, path = "/api/v1/tokens", operation_id = "list_tokens", responses((status = 200, body = TokensView), (status = 403, body = ApiError)))]
pub(crate) async fn list(
    State(console): State<Arc<Console>>,
    user: User,
) -> Result<Json<TokensView>, ApiError> {
    let name = user.name.clone();
    let found = console.work(&user, move |cluster| {
        let (cib, user) = (cluster.unfiltered_configuration()?, account(&name));
        let (is_administrator, mut all) =
            (administers(&cib, &user), Vec::from_iter(tokens::all(cib.document())));
        all.sort_by(|one, other| one.name.cmp(&other.name));
        let uses = match (all.is_empty(), is_administrator) {
            (true, _) => TokenUses::new(),
            (false, true) => cluster.token_uses()?,
            (false, false) => local_token_uses(cluster.running()?)?,
        };
        let tokens = all.into_iter().map(|token| token_view(token, &uses)).collect();
        Ok(TokensView {
            may_change: is_administrator && !user.is_token(),
            has_all_uses: is_administrator,
            tokens,
        })
    });
    found.await.map(Json)
}

/// Checks the settings of a new token, and describes its rights.
#[utoipa::path(post, path = "/api/v1/tokens/preview", operation_id = "preview_token", request_body = TokenRequest,
    responses((status = 200, body = Review), (status = 403, body = ApiError), (status = 422, body = ApiError)))]
pub(crate) async fn preview(
    State(console): State<Arc<Console>>,
    user: User,
    Json(request): Json<TokenRequest>,
) -> Result<Json<Review>, ApiError> {
    let name = user.name.clone();
    console.work(&user, move |cluster| Ok(Json(reviewed(cluster, &name, &request.token)?.1))).await
}

/// Creates a previewed token, and returns its secret. It needs a user's session, since a token cannot create another.
#[utoipa::path(post, path = "/api/v1/tokens/create", operation_id = "create_token", request_body = TokenRequest,
    responses((status = 200, body = TokenSecret), (status = 403, body = ApiError), (status = 409, body = ApiError), (status = 422, body = ApiError)))]
pub(crate) async fn create(
    State(console): State<Arc<Console>>,
    user: User,
    Json(request): Json<TokenRequest>,
) -> Result<Json<TokenSecret>, ApiError> {
    let who = user.clone();
    let created = console.work(&user, move |cluster| {
        let (mut token, review) = reviewed(cluster, &who.name, &request.token)?;
        review.confirmed_by(request.seen.as_deref())?;
        let bytes = random().map_err(|error| {
            ApiError::new(StatusCode::SERVICE_UNAVAILABLE, RefusalCode::Random, error.to_string())
        })?;
        let secret = secret_of(&bytes);
        token.digest = sha256_hex(secret.as_bytes());
        cluster.add_token(&token)?;
        who.note(format_args!("created the API token {} as {}", token.name, token.role.name()));
        Ok(TokenSecret { name: token.name, secret })
    });
    created.await.map(Json)
}

/// Revokes a token for good. It needs a user's session.
#[utoipa::path(post, path = "/api/v1/tokens/{name}/revoke", operation_id = "revoke_token", params(("name" = String, Path)),
    responses((status = 204), (status = 403, body = ApiError), (status = 404, body = ApiError)))]
pub(crate) async fn revoke(
    State(console): State<Arc<Console>>,
    user: User,
    Path(name): Path<String>,
) -> Result<StatusCode, ApiError> {
    let who = user.name.clone();
    let revoked = console.audited(&user, format!("revoke the API token {name}"), move |cluster| {
        if tokens::records(&for_issuer(cluster, &who)?).iter().all(|(known, _)| *known != name) {
            return Err(ApiError::new(
                StatusCode::NOT_FOUND,
                RefusalCode::NotFound,
                format!("There is no API token {name}"),
            ));
        }
        cluster.revoke_token(&name)?;
        Ok(StatusCode::NO_CONTENT)
    });
    revoked.await
}
