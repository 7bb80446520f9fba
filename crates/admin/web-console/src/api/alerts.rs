//! Routes for alert targets, their tests and their deliveries.

mod settings;

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use hafen_alerts::AlertLedger;
use hafen_api::{Event, EventKind};
use hafen_cib::Cib;
use hafen_operations::alert_targets::{
    ConfiguredTarget, SendTestAlert, Target, configured, named_target, new_name,
};
use hafen_operations::{Cluster, Failure, administers};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use self::settings::AlertSettings;
use super::review::{Review, account, for_administrator, invalid};
use crate::access::User;
use crate::answers::{ApiError, RefusalCode};
use crate::outcome::fingerprint;
use crate::server::Console;

/// The alert targets, and the messages that wait for them.
#[derive(Serialize, ToSchema)]
pub(crate) struct AlertsView {
    /// Whether the user may change and test targets.
    may_change: bool,
    targets: Vec<AlertTargetView>,
    /// Oldest first.
    undelivered: Vec<UndeliveredAlert>,
}

/// An alert target, without its secrets.
#[derive(Serialize, ToSchema)]
pub(crate) struct AlertTargetView {
    name: String,
    enabled: bool,
    /// `null` if the target's configuration is invalid.
    settings: Option<AlertSettings>,
    destination: Option<String>,
    /// Identifies the settings. An edit must repeat it.
    revision: String,
    /// The number of messages that wait for the target.
    waiting: usize,
    /// When the target last accepted an alert. Test messages do not count.
    delivered_ms: Option<u64>,
    /// Why the configuration is invalid, or why the last delivery failed.
    error: Option<String>,
}

/// A message that not all targets have accepted yet.
#[derive(Serialize, ToSchema)]
pub(crate) struct UndeliveredAlert {
    at_ms: u64,
    subject: String,
    body: String,
    targets: Vec<String>,
}

/// The recent deliveries.
#[derive(Serialize, ToSchema)]
pub(crate) struct AlertDeliveries {
    /// Newest first.
    deliveries: Vec<AlertDelivery>,
    /// The hosts whose logs could not be read.
    unread: Vec<String>,
}

/// A delivery, or the first of a series of failed attempts.
#[derive(Serialize, ToSchema)]
pub(crate) struct AlertDelivery {
    at_ms: u64,
    /// The host that sent the message.
    host: String,
    target: String,
    result: DeliveryResult,
    text: String,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum DeliveryResult {
    Sent,
    Failed,
    Dropped,
}

/// A change of one target.
#[derive(Deserialize, ToSchema)]
#[serde(tag = "do", rename_all = "kebab-case")]
pub(crate) enum AlertChange {
    /// Without a name, the target is named after its kind.
    Add {
        name: Option<String>,
        settings: AlertSettings,
    },
    Edit {
        name: String,
        revision: String,
        settings: AlertSettings,
    },
    Enable {
        name: String,
        enabled: bool,
    },
    Remove {
        name: String,
    },
}

#[derive(Deserialize, ToSchema)]
pub(crate) struct AlertRequest {
    alert: AlertChange,
    /// The `seen` of the preview. Only the preview itself does not need it.
    seen: Option<String>,
}

/// The result of a test message.
#[derive(Serialize, ToSchema)]
pub(crate) struct AlertTest {
    host: String,
    /// `null` if the target has accepted the message.
    error: Option<String>,
}

/// A change that was checked against the configuration.
enum Step {
    Add(Target),
    Edit { old: Box<Target>, new: Target },
    Enable(String, bool),
    Remove(String),
}

fn settings_of(target: &ConfiguredTarget) -> Option<AlertSettings> {
    target.target.as_ref().ok().map(|target| AlertSettings::of(&target.transport))
}

fn destination_of(target: &ConfiguredTarget) -> Option<String> {
    target.target.as_ref().ok().map(|target| target.transport.destination())
}

fn revision_of(target: &ConfiguredTarget) -> String {
    fingerprint(&(settings_of(target), destination_of(target)))
}

fn valid(target: ConfiguredTarget) -> Result<Target, ApiError> {
    target.target.map_err(|why| invalid(format!("The alert target {} is invalid: {why}", target.name)))
}

fn step(cib: &Cib, change: AlertChange) -> Result<Step, ApiError> {
    Ok(match change {
        AlertChange::Add { name, settings } => {
            let transport = settings.transport(None).map_err(invalid)?;
            Step::Add(Target::new(&new_name(cib, name, transport.kind())?, transport).map_err(invalid)?)
        }
        AlertChange::Edit { name, revision, settings } => {
            let found = named_target(cib, &name)?;
            if revision != revision_of(&found) {
                let text =
                    format!("{name} was changed after you opened this form. Cancel, and edit it again");
                return Err(ApiError::new(StatusCode::CONFLICT, RefusalCode::Changed, text));
            }
            let old = Box::new(valid(found)?);
            let new =
                settings.transport(Some(&old.transport)).and_then(|transport| Target::new(&name, transport));
            Step::Edit { old, new: new.map_err(invalid)? }
        }
        AlertChange::Enable { name, enabled } => Step::Enable(named_target(cib, &name)?.name, enabled),
        AlertChange::Remove { name } => Step::Remove(named_target(cib, &name)?.name),
    })
}

fn effects(cib: &Cib, ledger: &AlertLedger, step: &Step) -> Vec<String> {
    let (name, first) = match step {
        Step::Add(new) | Step::Edit { new, .. } => {
            return vec![format!("{} will send alerts to {}.", new.name, new.transport.destination())];
        }
        Step::Enable(name, true) => return vec![format!("{name} will get new alerts again.")],
        Step::Enable(name, false) => (name, format!("{name} will get no alerts until you enable it again.")),
        Step::Remove(name) => (name, format!("{name} will be removed.")),
    };
    let mut lines = vec![first];
    let waiting = ledger.waiting(name);
    lines.extend((waiting > 0).then(|| format!("Undelivered messages that will be dropped: {waiting}.")));
    if configured(cib).iter().all(|one| one.name == *name || !one.enabled) {
        lines.push("No other target is enabled, so none will be notified of a failure.".to_owned());
    }
    lines
}

fn reviewed(cluster: &mut Cluster, user: &str, change: AlertChange) -> Result<(Step, Review), ApiError> {
    let cib = for_administrator(cluster, &account(user), "change alert targets")?;
    let ledger = AlertLedger::of_cluster(&cluster.running()?.status().map_err(Failure::from)?);
    let step = step(&cib, change)?;
    let review = Review::of(effects(&cib, &ledger, &step));
    Ok((step, review))
}

/// Has a host send a test message. A host that cannot be reached counts as a failed test.
fn send_test(cluster: &mut Cluster, host: String, target: Target) -> AlertTest {
    let error =
        cluster.call(&host, &SendTestAlert { target }).unwrap_or_else(|failure| Some(failure.to_string()));
    AlertTest { host, error }
}

/// Lists the alert targets and the undelivered messages.
#[utoipa::path(get, path = "/api/v1/alerts", operation_id = "list_alerts", responses((status = 200, body = AlertsView), (status = 403, body = ApiError)))]
pub(crate) async fn list(
    State(console): State<Arc<Console>>,
    user: User,
) -> Result<Json<AlertsView>, ApiError> {
    let name = user.name.clone();
    let found = console.work(&user, move |cluster| {
        let cib = cluster.unfiltered_configuration()?;
        let ledger = AlertLedger::of_cluster(&cluster.running()?.status().map_err(Failure::from)?);
        let target = |one: &ConfiguredTarget| AlertTargetView {
            name: one.name.clone(),
            enabled: one.enabled,
            settings: settings_of(one),
            destination: destination_of(one),
            revision: revision_of(one),
            waiting: ledger.waiting(&one.name),
            delivered_ms: ledger.delivered_ms.get(&one.name).copied(),
            error: one.target.as_ref().err().or(ledger.errors.get(&one.name)).cloned(),
        };
        let targets = configured(&cib).iter().map(target).collect();
        let undelivered = ledger.undelivered().map(|(message, targets)| UndeliveredAlert {
            at_ms: message.time_ms,
            subject: message.subject.clone(),
            body: message.body.clone(),
            targets: targets.iter().cloned().collect(),
        });
        let undelivered = undelivered.collect();
        Ok(AlertsView { may_change: administers(&cib, &account(&name)), targets, undelivered })
    });
    found.await.map(Json)
}

/// Lists the recent deliveries from the event logs of all hosts.
#[utoipa::path(get, path = "/api/v1/alerts/deliveries", operation_id = "list_alert_deliveries",
    responses((status = 200, body = AlertDeliveries), (status = 403, body = ApiError)))]
pub(crate) async fn deliveries(
    State(console): State<Arc<Console>>,
    user: User,
) -> Result<Json<AlertDeliveries>, ApiError> {
    let found = console.work(&user, |cluster| {
        cluster.check_reader()?;
        Ok(cluster.alert_deliveries()?)
    });
    let (events, unread) = found.await?;
    let delivery = |event: Event| AlertDelivery {
        at_ms: event.wall_ms,
        host: event.host,
        target: event.subject,
        result: match event.kind {
            EventKind::AlertSent => DeliveryResult::Sent,
            EventKind::AlertDropped => DeliveryResult::Dropped,
            _ => DeliveryResult::Failed,
        },
        text: event.text,
    };
    Ok(Json(AlertDeliveries { deliveries: events.into_iter().map(delivery).collect(), unread }))
}

/// Checks a change of an alert target, and describes its effects.
#[utoipa::path(post, path = "/api/v1/alerts/preview", operation_id = "preview_alert_change", request_body = AlertRequest,
    responses((status = 200, body = Review), (status = 409, body = ApiError), (status = 422, body = ApiError)))]
pub(crate) async fn preview(
    State(console): State<Arc<Console>>,
    user: User,
    Json(request): Json<AlertRequest>,
) -> Result<Json<Review>, ApiError> {
    let name = user.name.clone();
    console.work(&user, move |cluster| Ok(Json(reviewed(cluster, &name, request.alert)?.1))).await
}

/// Sends a test message from this host with the settings of a previewed `add` or `edit`. Stores nothing.
#[utoipa::path(post, path = "/api/v1/alerts/try", operation_id = "try_alert_change", request_body = AlertRequest,
    responses((status = 200, body = AlertTest), (status = 409, body = ApiError), (status = 422, body = ApiError)))]
pub(crate) async fn try_out(
    State(console): State<Arc<Console>>,
    user: User,
    Json(AlertRequest { alert, seen }): Json<AlertRequest>,
) -> Result<Json<AlertTest>, ApiError> {
    let who = user.clone();
    let tested = console.work(&user, move |cluster| {
        let (step, review) = reviewed(cluster, &who.name, alert)?;
        review.confirmed_by(seen.as_deref())?;
        let (Step::Add(target) | Step::Edit { new: target, .. }) = step else {
            return Err(invalid("Only new settings can be tried"));
        };
        who.note(format_args!("sends a test alert to {}", target.transport.destination()));
        let host = cluster.running()?.status().map_err(Failure::from)?.host;
        Ok(send_test(cluster, host, target))
    });
    tested.await.map(Json)
}

/// Makes a previewed change of an alert target.
#[utoipa::path(post, path = "/api/v1/alerts/apply", operation_id = "apply_alert_change", request_body = AlertRequest,
    responses((status = 204), (status = 409, body = ApiError), (status = 422, body = ApiError)))]
pub(crate) async fn apply(
    State(console): State<Arc<Console>>,
    user: User,
    Json(AlertRequest { alert, seen }): Json<AlertRequest>,
) -> Result<StatusCode, ApiError> {
    let who = user.clone();
    let applied = console.work(&user, move |cluster| {
        let (step, review) = reviewed(cluster, &who.name, alert)?;
        review.confirmed_by(seen.as_deref())?;
        let (verb, name) = match &step {
            Step::Add(target) => cluster.add_alert_target(target).map(|()| ("added", &target.name)),
            Step::Edit { old, new } => cluster.replace_alert_target(old, new).map(|()| ("edited", &new.name)),
            Step::Enable(name, true) => cluster.enable_alert_target(name, true).map(|()| ("enabled", name)),
            Step::Enable(name, false) => {
                cluster.enable_alert_target(name, false).map(|()| ("disabled", name))
            }
            Step::Remove(name) => cluster.remove_alert_target(name).map(|()| ("removed", name)),
        }?;
        who.note(format_args!("{verb} the alert target {name}"));
        Ok(StatusCode::NO_CONTENT)
    });
    applied.await
}

/// Has a host send a test message to a target.
#[utoipa::path(post, path = "/api/v1/alert-targets/{name}/test/{host}", operation_id = "test_alert_target",
    params(("name" = String, Path), ("host" = String, Path)), responses((status = 200, body = AlertTest), (status = 422, body = ApiError)))]
pub(crate) async fn test(
    State(console): State<Arc<Console>>,
    user: User,
    Path((name, host)): Path<(String, String)>,
) -> Result<Json<AlertTest>, ApiError> {
    let who = user.clone();
    let tested = console.work(&user, move |cluster| {
        let cib = for_administrator(cluster, &account(&who.name), "send test alerts")?;
        let target = valid(named_target(&cib, &name)?)?;
        who.note(format_args!("sends a test alert to {name} from {host}"));
        Ok(send_test(cluster, host, target))
    });
    tested.await.map(Json)
}
