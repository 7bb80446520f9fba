//! Routes for the cluster as a whole: adding a host, balancing, and the shutdown.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use hafen_operations::{Cluster, CreateJoinToken, Failure};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::host_maintenance::confirmed;
use super::hosts::typed;
use super::site::on_own_host;
use crate::access::User;
use crate::answers::ApiError;
use crate::outcome::fingerprint;
use crate::server::Console;

/// The lifetime of a join token, as with `hafen token`.
const JOIN_TOKEN_SECONDS: u64 = 3600;

/// The command that adds a host. It has no `Debug`, because it contains the token.
#[derive(Serialize, ToSchema)]
pub(crate) struct JoinToken {
    /// To be run as root on the new host.
    command: String,
    expires_ms: u64,
}

/// The live migrations that would even out the hosts.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct BalancePlan {
    moves: Vec<BalanceMove>,
    /// The VMs whose migration would help, but that cannot migrate live and alone, or would not stay.
    immovable: Vec<String>,
    /// The VMs that are left out, because their size is unknown.
    unsized_vms: Vec<String>,
}

#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct BalanceMove {
    vm: String,
    from: String,
    to: String,
    reason: String,
}

#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct ShutdownPreview {
    cluster: String,
    /// The hosts that are shut down.
    hosts: Vec<String>,
    /// The hosts that are not in the cluster now, and so are not shut down.
    absent: Vec<String>,
    /// The hosts that stay on, because they run resources that the cluster does not manage.
    staying: Vec<String>,
    seen: String,
}

#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(default)]
pub(crate) struct ShutdownRequest {
    /// The cluster's name, typed.
    typed: String,
    /// Whether the hosts power off. Otherwise they only stop Hafen.
    power_off: bool,
    /// The `seen` of the preview.
    seen: Option<String>,
}

/// Issues a token for one new host, as `hafen token` does on this host.
#[utoipa::path(post, path = "/api/v1/join-tokens", operation_id = "create_join_token",
    responses((status = 200, body = JoinToken), (status = 403, body = ApiError)))]
pub(crate) async fn join_token(
    State(console): State<Arc<Console>>,
    user: User,
) -> Result<Json<JoinToken>, ApiError> {
    let call = CreateJoinToken { lifetime_seconds: JOIN_TOKEN_SECONDS };
    let issued = console
        .audited(&user, "create a join token".to_owned(), move |cluster| on_own_host(cluster, &call))
        .await?;
    Ok(Json(JoinToken { command: issued.command, expires_ms: issued.expires.saturating_mul(1000) }))
}

/// Proposes live migrations, as `hafen balance` does. Nothing is changed.
#[utoipa::path(get, path = "/api/v1/balance", operation_id = "get_balance", responses((status = 200, body = BalancePlan), (status = 403, body = ApiError)))]
pub(crate) async fn balance(
    State(console): State<Arc<Console>>,
    user: User,
) -> Result<Json<BalancePlan>, ApiError> {
    let found = console.work(&user, |cluster| {
        cluster.check_administrator()?;
        Ok(cluster.balance(&[])?)
    });
    let (balance, unsized_vms) = found.await?;
    let moves = balance.moves.into_iter().map(|one| BalanceMove {
        vm: one.resource,
        from: one.from,
        to: one.to,
        reason: one.reason,
    });
    Ok(Json(BalancePlan {
        moves: moves.collect(),
        immovable: balance.immovable.into_iter().collect(),
        unsized_vms,
    }))
}

fn preview_shutdown(cluster: &mut Cluster) -> Result<ShutdownPreview, Failure> {
    let status = cluster.check_administrator()?;
    let staying: Vec<String> = cluster.unmanaged_by_host()?.into_iter().map(|(host, _)| host).collect();
    let names = |are_members: bool| -> Vec<String> {
        let hosts = status
            .hosts
            .iter()
            .filter(|host| host.is_member() == are_members && !staying.contains(&host.name));
        hosts.map(|host| host.name.clone()).collect()
    };
    let (hosts, absent) = (names(true), names(false));
    let seen = fingerprint(&(&hosts, &absent, &staying));
    Ok(ShutdownPreview { cluster: status.cluster, hosts, absent, staying, seen })
}

/// Previews the shutdown of the whole cluster.
#[utoipa::path(get, path = "/api/v1/shutdown", operation_id = "consider_shutdown",
    responses((status = 200, body = ShutdownPreview), (status = 403, body = ApiError)))]
pub(crate) async fn consider_shutdown(
    State(console): State<Arc<Console>>,
    user: User,
) -> Result<Json<ShutdownPreview>, ApiError> {
    console.work(&user, |cluster| Ok(preview_shutdown(cluster)?)).await.map(Json)
}

/// Stops all resources and makes all hosts leave, as `hafen shutdown --all` does. Everything starts again with the hosts.
#[utoipa::path(post, path = "/api/v1/shutdown", operation_id = "apply_shutdown", request_body = ShutdownRequest,
    responses((status = 204), (status = 409, body = ApiError), (status = 422, body = ApiError)))]
pub(crate) async fn apply_shutdown(
    State(console): State<Arc<Console>>,
    user: User,
    Json(request): Json<ShutdownRequest>,
) -> Result<StatusCode, ApiError> {
    let done = console.audited(&user, "shut the cluster down".to_owned(), move |cluster| {
        let preview = preview_shutdown(cluster)?;
        typed(&preview.cluster, &request.typed)?;
        confirmed(request.seen.as_deref(), &preview.seen, &[])?;
        Ok(cluster.shut_down_all(request.power_off, None)?)
    });
    done.await.map(|_| StatusCode::NO_CONTENT)
}
