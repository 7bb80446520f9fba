//! Routes for incidents, activity and availability, from the merged logs of the hosts.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, Query, State};
use axum::http::StatusCode;
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};
use hafen_operations::timeline::{
    ActivityEntry, ActivityKind, Availability, ChartMark, Incident, IncidentSummary, PlanReference, Presence,
    Stretch, Tone,
};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::access::User;
use crate::answers::{ApiError, RefusalCode};
use crate::server::Console;
use crate::timeline::{Cached, Coverage, with_timeline};

/// The number of entries in a reply by default, and its limit.
const ENTRIES_DEFAULT: usize = 50;
const ENTRIES_MAXIMUM: usize = 5_000;
/// Limits of a timeline's rows, of the stretches in each, and of its changes and plans. The newest are kept.
const LANES_MAXIMUM: usize = 40;
const STRETCHES_MAXIMUM: usize = 200;
const PLANS_MAXIMUM: usize = 100;

#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct IncidentList {
    /// Newest first.
    incidents: Vec<IncidentSummary>,
    coverage: Coverage,
}

#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct ActivityList {
    /// Newest first.
    entries: Vec<ActivityEntry>,
    /// The number of all entries that match.
    total: usize,
    coverage: Coverage,
}

/// The states of a host or resource over time.
#[derive(Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct TimelineLane {
    name: String,
    is_host: bool,
    stretches: Vec<Stretch>,
}

/// The hosts and resources whose state has changed in a period.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct TimelineView {
    from_ms: u64,
    to_ms: u64,
    /// Hosts first.
    lanes: Vec<TimelineLane>,
    /// The number of lanes that are left out. Those with failures go last.
    more: usize,
    /// The times at which users changed the configuration.
    changes: Vec<u64>,
    /// Newest first.
    plans: Vec<PlanReference>,
}

#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum KindFilter {
    Failures,
    Changes,
    Migrations,
    Tasks,
}

/// The parameters that select a part of the past.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Selection {
    /// Hosts and resources, with commas between.
    about: String,
    from: u64,
    to: Option<u64>,
    search: String,
    kind: Option<KindFilter>,
    minor: bool,
    limit: Option<usize>,
}

impl Selection {
    fn is_about(&self, name: &str) -> bool {
        self.about.is_empty() || self.about.split(',').any(|one| one == name)
    }

    fn includes(&self, at_ms: u64) -> bool {
        at_ms >= self.from && self.to.is_none_or(|to| at_ms <= to)
    }

    fn matches(&self, entry: &ActivityEntry) -> bool {
        let is_of_kind = self.kind.is_none_or(|kind| match kind {
            KindFilter::Failures => {
                entry.incident.is_some() || matches!(entry.tone, Tone::Bad | Tone::Warning)
            }
            KindFilter::Changes => entry.kind == ActivityKind::Change || entry.version.is_some(),
            KindFilter::Migrations => entry.kind == ActivityKind::Migration,
            KindFilter::Tasks => entry.task.is_some(),
        });
        let has_word = |word: &str| {
            let texts = [Some(&entry.text), entry.detail.as_ref(), entry.user.as_ref()].into_iter().flatten();
            let word = word.to_lowercase();
            texts.chain(&entry.names).any(|text| text.to_lowercase().contains(&word))
        };
        is_of_kind
            && (self.minor || !entry.is_minor)
            && self.includes(entry.at_ms)
            && (self.about.is_empty() || entry.names.iter().any(|name| self.is_about(name)))
            && self.search.split_whitespace().all(has_word)
    }

    /// Returns the lanes that change in the period, or are not well during it.
    fn lanes(&self, all: &BTreeMap<String, Vec<Stretch>>, is_host: bool, since_ms: u64) -> Vec<TimelineLane> {
        let lane = |(name, stretches): (&String, &Vec<Stretch>)| {
            let first = stretches.iter().rposition(|one| one.from_ms <= self.from).unwrap_or(0);
            let end = stretches.partition_point(|one| self.to.is_none_or(|to| one.from_ms <= to));
            let shown = stretches.get(first.max(end.saturating_sub(STRETCHES_MAXIMUM))..end)?;
            let is_news = |one: &Stretch| one.from_ms > self.from.max(since_ms) || is_failure(one);
            shown.iter().any(is_news).then(|| TimelineLane {
                name: name.clone(),
                is_host,
                stretches: shown.to_vec(),
            })
        };
        let has_run_there = |stretches: &[Stretch]| {
            stretches.iter().flat_map(|one| &one.hosts).any(|host| self.is_about(host))
        };
        let lanes = all.iter().filter_map(lane);
        lanes.filter(|lane| self.is_about(&lane.name) || has_run_there(&lane.stretches)).collect()
    }
}

fn is_failure(stretch: &Stretch) -> bool {
    matches!(stretch.state, Presence::Down | Presence::Unknown)
}

fn find(cached: &Cached, id: &str) -> Result<Incident, ApiError> {
    let gone = || {
        ApiError::new(StatusCode::NOT_FOUND, RefusalCode::NotFound, format!("The logs have no incident {id}"))
    };
    cached.timeline.incident(id).cloned().ok_or_else(gone)
}

/// Lists the incidents, as far back as the hosts' logs reach.
#[utoipa::path(get, path = "/api/v1/incidents", operation_id = "list_incidents", responses((status = 200, body = IncidentList)))]
pub(crate) async fn list(
    State(console): State<Arc<Console>>,
    user: User,
) -> Result<Json<IncidentList>, ApiError> {
    let found = with_timeline(&console, &user, |cached, _| {
        let incidents = cached.timeline.incidents.iter().map(|incident| incident.summary.clone()).collect();
        Ok(IncidentList { incidents, coverage: cached.coverage() })
    });
    found.await.map(Json)
}

/// Returns an incident. An ID from another host's console finds it too.
#[utoipa::path(get, path = "/api/v1/incidents/{id}", operation_id = "get_incident", params(("id" = String, Path)),
    responses((status = 200, body = Incident), (status = 404, body = ApiError)))]
pub(crate) async fn show(
    State(console): State<Arc<Console>>,
    user: User,
    Path(id): Path<String>,
) -> Result<Json<Incident>, ApiError> {
    with_timeline(&console, &user, move |cached, _| find(cached, &id)).await.map(Json)
}

/// Returns the report of an incident in Markdown.
#[utoipa::path(get, path = "/api/v1/incidents/{id}/report", operation_id = "get_incident_report", params(("id" = String, Path)),
    responses((status = 200, body = String, content_type = "text/markdown"), (status = 404, body = ApiError)))]
pub(crate) async fn report(
    State(console): State<Arc<Console>>,
    user: User,
    Path(id): Path<String>,
) -> Result<Response, ApiError> {
    let text = with_timeline(&console, &user, move |cached, _| {
        Ok(find(cached, &id)?.report(&cached.facts.status.cluster))
    });
    let headers = [(CONTENT_TYPE, "text/markdown; charset=utf-8"), (CONTENT_DISPOSITION, "attachment")];
    Ok((headers, text.await?).into_response())
}

/// Returns a VM's availability in the period that the logs cover, and its last failover.
#[utoipa::path(get, path = "/api/v1/resources/{id}/availability", operation_id = "get_availability", params(("id" = String, Path)),
    responses((status = 200, body = Availability)))]
pub(crate) async fn availability(
    State(console): State<Arc<Console>>,
    user: User,
    Path(id): Path<String>,
) -> Result<Json<Availability>, ApiError> {
    with_timeline(&console, &user, move |cached, _| Ok(cached.timeline.availability(&id))).await.map(Json)
}

/// Lists the migrations and failovers of a VM or host, or else of the cluster, oldest first.
#[utoipa::path(get, path = "/api/v1/marks", operation_id = "list_marks",
    params(("about" = Option<String>, Query), ("from" = Option<u64>, Query)), responses((status = 200, body = [ChartMark])))]
pub(crate) async fn marks(
    State(console): State<Arc<Console>>,
    user: User,
    Query(Selection { about, from, .. }): Query<Selection>,
) -> Result<Json<Vec<ChartMark>>, ApiError> {
    let about = Some(about).filter(|about| !about.is_empty());
    with_timeline(&console, &user, move |cached, _| Ok(cached.timeline.marks(about.as_deref(), from)))
        .await
        .map(Json)
}

/// Lists events, changes and tasks in words. `kind` is `failures`, `changes`, `migrations` or `tasks`. `minor` adds routine.
#[utoipa::path(get, path = "/api/v1/activity", operation_id = "list_activity",
    params(("about" = Option<String>, Query), ("from" = Option<u64>, Query), ("to" = Option<u64>, Query), ("search" = Option<String>, Query),
        ("kind" = Option<String>, Query), ("minor" = Option<bool>, Query), ("limit" = Option<usize>, Query)),
    responses((status = 200, body = ActivityList)))]
pub(crate) async fn activity(
    State(console): State<Arc<Console>>,
    user: User,
    Query(selection): Query<Selection>,
) -> Result<Json<ActivityList>, ApiError> {
    let found = with_timeline(&console, &user, move |cached, cluster| {
        let (coverage, limit) =
            (cached.coverage(), selection.limit.unwrap_or(ENTRIES_DEFAULT).min(ENTRIES_MAXIMUM));
        let matching: Vec<&ActivityEntry> =
            cached.activity(cluster).iter().filter(|entry| selection.matches(entry)).collect();
        Ok(ActivityList {
            total: matching.len(),
            entries: matching.into_iter().take(limit).cloned().collect(),
            coverage,
        })
    });
    found.await.map(Json)
}

/// Returns where resources ran in a period, and which hosts were lost.
#[utoipa::path(get, path = "/api/v1/timeline", operation_id = "get_timeline",
    params(("about" = Option<String>, Query), ("from" = Option<u64>, Query), ("to" = Option<u64>, Query)),
    responses((status = 200, body = TimelineView)))]
pub(crate) async fn timeline(
    State(console): State<Arc<Console>>,
    user: User,
    Query(selection): Query<Selection>,
) -> Result<Json<TimelineView>, ApiError> {
    let found = with_timeline(&console, &user, move |cached, cluster| {
        let by_users = cached
            .activity(cluster)
            .iter()
            .filter(|entry| entry.version.is_some() && selection.matches(entry));
        let changes = by_users.map(|entry| entry.at_ms).take(STRETCHES_MAXIMUM).collect();
        let past = &cached.timeline;
        let mut lanes = selection.lanes(&past.hosts, true, past.since_ms);
        lanes.extend(selection.lanes(&past.resources, false, past.since_ms));
        lanes.sort_by_key(|lane| (!lane.is_host, !lane.stretches.iter().any(is_failure)));
        let more = lanes.len().saturating_sub(LANES_MAXIMUM);
        lanes.truncate(LANES_MAXIMUM);
        let plans = past.plans.iter().rev().filter(|plan| selection.includes(plan.at_ms));
        let now_ms = crate::live::now_ms();
        Ok(TimelineView {
            from_ms: selection.from.max(past.since_ms),
            to_ms: selection.to.unwrap_or(now_ms).min(now_ms),
            lanes,
            more,
            changes,
            plans: plans.take(PLANS_MAXIMUM).cloned().collect(),
        })
    });
    found.await.map(Json)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_search_needs_all_its_words_in_the_text_the_detail_or_the_user() {
        let entry = ActivityEntry {
            at_ms: 5,
            text: "web failed to start on host1".into(),
            detail: Some("The disk is missing".into()),
            tone: Tone::Bad,
            names: vec!["web".into(), "host1".into()],
            ..ActivityEntry::default()
        };
        let search = |search: &str| Selection { search: search.into(), ..Selection::default() };
        let about = |about: &str| Selection { about: about.into(), ..Selection::default() };
        let kind = |kind| Selection { kind: Some(kind), ..Selection::default() };
        let matching = [search("the WEB disk"), about("db,host1"), kind(KindFilter::Failures)];
        assert!(matching.iter().all(|selection| selection.matches(&entry)));
        let others =
            [search("web db"), about("host"), kind(KindFilter::Tasks), Selection { from: 6, ..search("") }];
        assert!(others.iter().all(|selection| !selection.matches(&entry)));
    }

    #[test]
    fn a_lane_is_shown_if_it_changes_in_the_period_or_is_down() {
        let stretch = |from_ms, state| Stretch { from_ms, state, hosts: vec!["host1".into()] };
        let all = BTreeMap::from([
            ("calm".to_owned(), vec![stretch(0, Presence::Running)]),
            ("down".to_owned(), vec![stretch(0, Presence::Running), stretch(5, Presence::Down)]),
            ("late".to_owned(), vec![stretch(30, Presence::Running)]),
            (
                "stops".to_owned(),
                vec![
                    stretch(0, Presence::Running),
                    stretch(15, Presence::Stopped),
                    stretch(30, Presence::Running),
                ],
            ),
        ]);
        let selection = Selection { about: "host1".into(), from: 10, to: Some(20), ..Selection::default() };
        let lanes = selection.lanes(&all, false, 0);
        let shown: Vec<(&str, usize)> =
            lanes.iter().map(|lane| (lane.name.as_str(), lane.stretches.len())).collect();
        assert_eq!(shown, [("down", 1), ("stops", 2)]);
    }
}
