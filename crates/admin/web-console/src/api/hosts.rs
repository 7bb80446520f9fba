//! Routes for hosts: details of a lost host, manual confirmation that it is off, and fencing.

use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use hafen_analysis::{ForecastOutcome, ResourceForecast, forecast};
use hafen_api::{
    Advice, FenceCheck, FenceOutcome, FenceRecord, LinkReport, NodeState, Reply, Request, StatusReport,
};
use hafen_cib::Cib;
use hafen_operations::{Cluster, DrillResult, Failure, Fence, fencing_words};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::access::User;
use crate::answers::{ApiError, RefusalCode};
use crate::live::now_ms;
use crate::server::Console;

/// Time that a request waits for the fencing record. The fencing continues after this timeout.
const FENCING_SHOWN_WITHIN: Duration = Duration::from_secs(2);

/// The evidence about a host's state.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Evidence {
    host: String,
    state: String,
    reason: String,
    /// The host's physical location, from its attribute `location`.
    location: Option<String>,
    links: Vec<LinkView>,
    /// The last fencings, the newest first.
    fencings: Vec<FencingView>,
    /// The confirmation that the cluster waits for: `confirm-off`, or `proceed-without` where it has to go on without the host's vote.
    asks: Option<&'static str>,
    /// The recovery of the host's resources once it is known to be off.
    fate: Vec<FateView>,
    /// The fence devices that can fence the host.
    devices: Vec<String>,
    /// The number of failed fencings on record since the last one that succeeded.
    failed_fencings: usize,
    /// Whether the cluster has failed to fence the lost host, and keeps trying.
    is_retrying: bool,
}

/// A link to a host.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct LinkView {
    link: u8,
    connected: bool,
    /// The last contact on this link. `null` if there was none since this daemon started.
    heard_ms: Option<u64>,
}

/// A fencing, or a manual confirmation.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct FencingView {
    text: String,
    began_ms: u64,
    /// `pending`, `succeeded`, `too-weak`, `failed` or `unknown`.
    #[schema(value_type = String)]
    outcome: FenceOutcome,
    /// The operator who confirmed that the host is off.
    confirmed_by: Option<String>,
    /// The replies of the fence devices.
    tried: Vec<String>,
}

/// The recovery of a resource.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct FateView {
    resource: String,
    /// The host on which the resource starts. `null` if there is none.
    host: Option<String>,
    /// The reason, if that is not possible.
    reasons: Vec<String>,
}

/// The reply of a fence device.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct DeviceAnswer {
    device: String,
    by: String,
    /// The host that the device was queried for.
    target: Option<String>,
    /// Some devices cannot be asked from this host.
    was_tried: bool,
    succeeded: bool,
    answer: String,
    took_ms: u64,
}

/// A manual confirmation that a host is off.
#[derive(Debug, Deserialize, ToSchema)]
#[schema(as = Word)]
pub(crate) struct ConfirmOffRequest {
    /// The host's name, typed.
    typed: String,
    /// How the user knows that the host is off. It is logged.
    #[serde(default)]
    how: String,
    /// The value of `asks` that the user saw. If the cluster now needs another confirmation, nothing is done.
    #[serde(default)]
    asks: Option<String>,
}

/// A request to fence a host.
#[derive(Debug, Deserialize, ToSchema)]
#[schema(as = FenceOrder)]
pub(crate) struct FenceHostRequest {
    /// The host's name, typed.
    typed: String,
    /// Whether the host stays off.
    #[serde(default)]
    off: bool,
    /// Whether this is a drill. The host is then fenced only if all devices respond.
    #[serde(default)]
    drill: bool,
}

/// The result, as a message.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Said)]
pub(crate) struct ResultMessage {
    text: String,
}

/// Returns the evidence about a host's state, and the recovery that follows once it is known to be off.
#[utoipa::path(get, path = "/api/v1/hosts/{host}", params(("host" = String, Path)),
    responses((status = 200, body = Evidence), (status = 404, body = ApiError)))]
pub(crate) async fn evidence(
    State(console): State<Arc<Console>>,
    user: User,
    Path(host): Path<String>,
) -> Result<Json<Evidence>, ApiError> {
    console.work(&user, move |cluster| found(cluster, &host)).await.map(Json)
}

fn found(cluster: &mut Cluster, name: &str) -> Result<Evidence, ApiError> {
    let (snapshot, cib) = cluster.snapshot()?;
    let known = snapshot.nodes().find(|host| host.name == name);
    let host = known.ok_or_else(|| Failure::NoSuchHost(name.to_owned()))?;
    let asks = asks_for(&snapshot.status.advice, name);
    let fencings = snapshot.fencings.iter().rev().filter(|record| record.target == name).take(5);
    let mut lost = forecast(&cib, now_ms() / 1_000, &[name.to_owned()]).resources;
    lost.retain(|one| one.from == name);
    let devices = cib.fencing_devices().filter(|device| device.is_enabled() && device.may_target(name));
    Ok(Evidence {
        host: name.to_owned(),
        state: host.state.to_string(),
        reason: host.reason.clone(),
        location: host.attributes.get("location").cloned(),
        links: host.links.iter().map(link).collect(),
        fencings: fencings
            .map(|record| FencingView {
                text: fencing_words(record).1,
                began_ms: record.began_ms,
                outcome: record.outcome,
                confirmed_by: record
                    .origin
                    .clone()
                    .filter(|_| record.proof == Some(hafen_api::ProofLevel::Human)),
                tried: record.tried.iter().map(|one| format!("{}: {}", one.device, one.answer)).collect(),
            })
            .collect(),
        asks,
        fate: fates(lost),
        devices: devices.map(|device| device.id().to_owned()).collect(),
        failed_fencings: failed_fencings(&snapshot.fencings, name).count(),
        is_retrying: is_retrying(&snapshot.status, &cib, &snapshot.fencings, name),
    })
}

/// Returns a host's failed fencings since the last one that succeeded, newest first.
fn failed_fencings<'a>(all: &'a [FenceRecord], host: &'a str) -> impl Iterator<Item = &'a FenceRecord> {
    let own =
        all.iter().rev().filter(move |record| record.target == host && record.action != Fence::On.as_str());
    own.take_while(|record| record.outcome != FenceOutcome::Succeeded)
        .filter(|record| record.outcome != FenceOutcome::Pending)
}

/// Whether the cluster repeats a failed fencing by itself. No button does that, because the host may return at any moment.
fn is_retrying(status: &StatusReport, cib: &Cib, fencings: &[FenceRecord], host: &str) -> bool {
    let is_lost = status.hosts.iter().any(|one| one.name == host && one.state == NodeState::Unclean);
    let is_awaited = asks_for(&status.advice, host) == Some(CONFIRM_OFF);
    let may_fence = status.quorate
        && cib.property_boolean("stonith-enabled")
        && !cib.property_boolean("maintenance-mode");
    is_lost && is_awaited && may_fence && failed_fencings(fencings, host).next().is_some()
}

/// Converts a forecast for the API, without fence devices. Resources that cannot start anywhere come first.
pub(crate) fn fates(mut fates: Vec<ResourceForecast>) -> Vec<FateView> {
    fates.retain(|one| one.class != "stonith");
    fates.sort_by_key(|one| !matches!(one.fate, ForecastOutcome::Nowhere { .. }));
    fates
        .into_iter()
        .map(|one| {
            let (host, reasons) = match one.fate {
                ForecastOutcome::Starts { host } | ForecastOutcome::Waits { host, .. } => {
                    (Some(host), Vec::new())
                }
                ForecastOutcome::GoesOnWithout { hosts } => {
                    (None, vec![format!("Its other instances keep running on {}", hosts.join(", "))])
                }
                ForecastOutcome::Nowhere { reasons } => {
                    (None, reasons.iter().map(ToString::to_string).collect())
                }
            };
            FateView { resource: one.resource, host, reasons }
        })
        .collect()
}

const CONFIRM_OFF: &str = "confirm-off";
const PROCEED: &str = "proceed-without";

/// Returns the kind of manual confirmation that the cluster is waiting for about this host, if any.
fn asks_for(advice: &[Advice], name: &str) -> Option<&'static str> {
    advice.iter().find_map(|advice| match advice {
        Advice::ConfirmOff { host } if host == name => Some(CONFIRM_OFF),
        Advice::ProceedWithout { host } if host == name => Some(PROCEED),
        _ => None,
    })
}

fn link(report: &LinkReport) -> LinkView {
    LinkView { link: report.link, connected: report.connected, heard_ms: report.heard_ms }
}

/// Queries a host's power state from its fence devices. Changes nothing.
#[utoipa::path(post, path = "/api/v1/hosts/{host}/ask-devices", params(("host" = String, Path)),
    responses((status = 200, body = [DeviceAnswer])))]
pub(crate) async fn ask_devices(
    State(console): State<Arc<Console>>,
    user: User,
    Path(host): Path<String>,
) -> Result<Json<Vec<DeviceAnswer>>, ApiError> {
    let asked = console.work(&user, move |cluster| {
        let request = Request::FenceDrill { host: Some(host), real: false };
        match cluster.running()?.request(request).map_err(Failure::from)? {
            Reply::FenceDrill { checks } => Ok(checks),
            _ => Ok(Vec::new()),
        }
    });
    Ok(Json(asked.await?.into_iter().map(answer).collect()))
}

pub(crate) fn answer(check: FenceCheck) -> DeviceAnswer {
    let was_tried = check.was_tried();
    let FenceCheck { device, by, target, succeeded, answer, took_ms, .. } = check;
    DeviceAnswer { device, by, target, was_tried, succeeded, answer, took_ms }
}

/// Refuses the request unless the user typed the name of the target. Guards fencing, manual fence confirmation and VM deletion.
pub(crate) fn typed(host: &str, typed: &str) -> Result<(), ApiError> {
    match typed == host {
        true => Ok(()),
        false => {
            let text = format!("To act on {host}, type its name");
            Err(ApiError::new(StatusCode::UNPROCESSABLE_ENTITY, RefusalCode::Typed, text))
        }
    }
}

/// Confirms that a host is off. If the cluster waits for that host's vote, it continues without it.
#[utoipa::path(post, path = "/api/v1/hosts/{host}/confirm-off", params(("host" = String, Path)), request_body = ConfirmOffRequest,
    responses((status = 200, body = ResultMessage), (status = 422, body = ApiError)))]
pub(crate) async fn confirm_off(
    State(console): State<Arc<Console>>,
    user: User,
    Path(host): Path<String>,
    Json(word): Json<ConfirmOffRequest>,
) -> Result<Json<ResultMessage>, ApiError> {
    typed(&host, &word.typed)?;
    let what = format!("confirm that {host} is off ({})", word.how);
    let message = console.audited(&user, what, move |cluster| {
        let advice = cluster.running()?.status().map_err(Failure::from)?.advice;
        let asks = asks_for(&advice, &host);
        if asks != word.asks.as_deref() {
            let text = "The cluster now needs a different confirmation. Review the host again";
            return Err(ApiError::new(StatusCode::CONFLICT, RefusalCode::Changed, text));
        }
        let record = if asks == Some(PROCEED) {
            cluster.proceed_without(&host)?
        } else {
            let text = "The cluster has not recorded the confirmation. Review the host again";
            let ignored = || ApiError::new(StatusCode::CONFLICT, RefusalCode::Changed, text);
            Some(cluster.confirm_off(&host)?.ok_or_else(ignored)?)
        };
        Ok(record
            .map_or_else(|| format!("The cluster goes on without {host}"), |record| fencing_words(&record).1))
    });
    Ok(Json(ResultMessage { text: message.await? }))
}

/// Cuts a host's power by its fence devices.
#[utoipa::path(post, path = "/api/v1/hosts/{host}/fence", params(("host" = String, Path)), request_body = FenceHostRequest,
    responses((status = 200, body = ResultMessage), (status = 422, body = ApiError)))]
pub(crate) async fn fence(
    State(console): State<Arc<Console>>,
    user: User,
    Path(host): Path<String>,
    Json(order): Json<FenceHostRequest>,
) -> Result<Json<ResultMessage>, ApiError> {
    typed(&host, &order.typed)?;
    let how = if order.off && !order.drill { Fence::Off } else { Fence::Reboot };
    let what = format!("fence {host} ({})", how.as_str());
    let message = console.audited(&user, what, move |cluster| {
        let record = match order.drill.then(|| cluster.drill(&host, FENCING_SHOWN_WITHIN)).transpose()? {
            None => cluster.fence(&host, how, FENCING_SHOWN_WITHIN)?,
            Some(DrillResult::Fenced(record)) => record,
            Some(DrillResult::Refused(checks)) => {
                let answers: String =
                    checks.iter().map(|one| format!(" {}: {}.", one.device, one.answer)).collect();
                return Err(ApiError::new(
                    StatusCode::UNPROCESSABLE_ENTITY,
                    RefusalCode::Invalid,
                    format!("Nothing was switched.{answers}"),
                ));
            }
        };
        Ok(record.map_or_else(|| format!("{host} is being fenced"), |record| fencing_words(&record).1))
    });
    Ok(Json(ResultMessage { text: message.await? }))
}

/// Removes the finished fencings of a host from the list of problems.
#[utoipa::path(post, path = "/api/v1/hosts/{host}/forget-fencings", params(("host" = String, Path)),
    responses((status = 204)))]
pub(crate) async fn forget_fencings(
    State(console): State<Arc<Console>>,
    user: User,
    Path(host): Path<String>,
) -> Result<StatusCode, ApiError> {
    let what = format!("delete the fencing history of {host}");
    console.audited(&user, what, move |cluster| Ok(cluster.forget_fencings(&host)?)).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Acknowledges that a resource ran on several hosts at once.
#[utoipa::path(post, path = "/api/v1/resources/{id}/acknowledge", params(("id" = String, Path)),
    responses((status = 204)))]
pub(crate) async fn acknowledge_alarms(
    State(console): State<Arc<Console>>,
    user: User,
    Path(id): Path<String>,
) -> Result<StatusCode, ApiError> {
    let what = format!("acknowledge the alarms of {id}");
    console.audited(&user, what, move |cluster| Ok(cluster.acknowledge_alarms(&id)?)).await?;
    Ok(StatusCode::NO_CONTENT)
}

#[cfg(test)]
mod tests {
    use hafen_api::HostReport;

    use super::*;

    #[test]
    fn only_a_failed_fencing_that_the_cluster_still_needs_is_retried() {
        let record = |outcome| FenceRecord {
            id: String::new(),
            target: "host3".to_owned(),
            action: "off".to_owned(),
            origin: None,
            cause: String::new(),
            by: None,
            tried: Vec::new(),
            proof: None,
            began_ms: 0,
            ended_ms: None,
            outcome,
            error: None,
        };
        let status = |state, quorate| StatusReport {
            hosts: vec![HostReport { name: "host3".to_owned(), state, ..HostReport::default() }],
            advice: vec![Advice::ConfirmOff { host: "host3".to_owned() }],
            quorate,
            ..StatusReport::default()
        };
        let (lost, mut cib) = (status(NodeState::Unclean, true), Cib::new());
        let failed = [FenceOutcome::Failed, FenceOutcome::Pending].map(record);
        let fenced = [FenceOutcome::Failed, FenceOutcome::Succeeded].map(record);
        assert!(is_retrying(&lost, &cib, &failed, "host3"));
        assert!(!is_retrying(&lost, &cib, &fenced, "host3"));
        let unasked = StatusReport { advice: Vec::new(), ..lost.clone() };
        for other in [status(NodeState::Online, true), status(NodeState::Unclean, false), unasked] {
            assert!(!is_retrying(&other, &cib, &failed, "host3"), "{other:?}");
        }
        cib.set_property("maintenance-mode", "true");
        assert!(!is_retrying(&lost, &cib, &failed, "host3"));
    }
}
