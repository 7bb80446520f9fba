//! Routes for the event log and for past transitions. Events are grouped by their root cause into "stories".

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, Query, State};
use axum::http::StatusCode;
use hafen_analysis::forecast;
use hafen_api::{Event, EventKind, EventResult};
use hafen_cib::Cib;
use hafen_operations::{Cluster, Failure, GetTransitionInput, HarmfulChange, ListEvents};
use hafen_scheduler::{ActionKind, Plan, schedule};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::configuration::shown;
use super::hosts::{FateView, fates};
use crate::access::User;
use crate::answers::{ApiError, RefusalCode};
use crate::past::{PastView, is_shown};
use crate::server::Console;

/// Limit of the steps of a plan that are returned for drawing.
const STEPS_MAXIMUM: usize = 200;
/// Tolerance for matching a saved scheduler input to its event. The input records the second in which it was planned, and the
/// event may be logged in the next.
const SAME_PLAN_SECONDS: u64 = 2;

#[derive(Debug, Deserialize)]
pub(crate) struct HostQuery {
    host: Option<String>,
}

/// A host's event log, the oldest first.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Log {
    host: String,
    events: Vec<LogEntry>,
}

/// An event with its first cause.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Happening)]
pub(crate) struct LogEntry {
    #[serde(flatten)]
    view: PastView,
    /// The number of its first cause, or its own if it has none.
    story: u64,
    operation: Option<String>,
    has_failed: bool,
    transition: Option<u64>,
}

#[derive(Debug, Deserialize)]
pub(crate) struct ReplayQuery {
    at: u64,
    lost: Option<String>,
}

/// A transition, planned again from its saved input.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct PastPlan {
    /// Without monitors and notifications.
    steps: Vec<PlanStep>,
    /// How many more steps there are.
    more: usize,
    /// The configuration then, in the crm language.
    configuration: String,
    /// The recovery of the resources if the host `lost` had failed then.
    fate: Vec<FateView>,
    /// Whether more than half of the hosts would have been left.
    keeps_majority: bool,
    /// The recent changes without which more resources would have run.
    #[serde(rename = "regrets")]
    harmful_changes: Vec<HarmfulChangeView>,
}

/// A change that made a failure worse.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = RegretView)]
pub(crate) struct HarmfulChangeView {
    version: String,
    origin: String,
    /// The resources that stayed down because of the change.
    resources: Vec<String>,
}

/// A step of a plan.
#[derive(Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct PlanStep {
    id: u32,
    /// `fence`, or the operation.
    task: String,
    subject: String,
    host: Option<String>,
    /// The steps that it waits for.
    after: BTreeSet<u32>,
}

/// Whether `host` is the local host. Each host keeps its own event log and scheduler inputs. Reading those of another host
/// requires write permission for all resources.
fn is_own(cluster: &mut Cluster, host: &str) -> Result<bool, Failure> {
    let status = cluster.running()?.status()?;
    match status.host == host || status.hosts.iter().any(|known| known.name == host) {
        true => Ok(status.host == host),
        false => Err(Failure::NoSuchHost(host.to_owned())),
    }
}

fn happenings(events: &[Event]) -> Vec<LogEntry> {
    let mut stories: BTreeMap<u64, u64> = BTreeMap::new();
    let (mut entries, mut losses) = (Vec::new(), BTreeSet::new());
    let mut unplanned = None;
    for event in events {
        // Of several causes, the loss of a host matters most, and then the last one.
        let causes = event.causes.iter().filter_map(|cause| stories.get(cause)).copied();
        let mut story = causes.max_by_key(|story| losses.contains(story)).unwrap_or(event.number);
        match event.kind {
            EventKind::HostLost => {
                losses.insert(story);
                unplanned = Some(story);
            }
            // The first plan of a new coordinator names only its oldest causes, so attribute it to the host loss that has no plan
            // yet.
            EventKind::Plan => story = unplanned.take().unwrap_or(story),
            EventKind::Settled => unplanned = None,
            _ => {}
        }
        // A membership change explains nothing by itself, so it is never a root cause.
        if event.kind != EventKind::View {
            stories.insert(event.number, story);
        }
        if is_shown(event) || event.kind == EventKind::Plan {
            let has_failed = event.result == Some(EventResult::Failed);
            entries.push(LogEntry {
                view: event.into(),
                story,
                operation: event.operation.clone(),
                has_failed,
                transition: event.transition,
            });
        }
    }
    entries
}

/// The last 4,096 events of a host, without routine. By default that is the coordinator, which also has the plans.
#[utoipa::path(get, path = "/api/v1/events", params(("host" = Option<String>, Query)),
    responses((status = 200, body = Log), (status = 403, body = ApiError)))]
pub(crate) async fn events(
    State(console): State<Arc<Console>>,
    user: User,
    Query(whose): Query<HostQuery>,
) -> Result<Json<Log>, ApiError> {
    let (own, name) = (Arc::clone(&console), user.name.clone());
    let found = console.work(&user, move |cluster| {
        let status = cluster.running()?.status().map_err(Failure::from)?;
        if let Some(host) = whose.host.clone().or(status.coordinator)
            && !is_own(cluster, &host)?
        {
            match cluster.call(&host, &ListEvents {}) {
                Err(_) if whose.host.is_none() => {}
                events => return Ok(Log { host, events: happenings(&events?) }),
            }
        }
        let events = own
            .connect(&name, crate::server::ANSWER_TIMEOUT)
            .and_then(|client| client.events(None, false)?.collect::<Result<Vec<_>, _>>());
        Ok(Log { host: status.host, events: happenings(&events.map_err(Failure::from)?) })
    });
    found.await.map(Json)
}

fn steps(plan: &Plan) -> Vec<PlanStep> {
    let inputs: BTreeMap<u32, &[u32]> =
        plan.actions.iter().map(|action| (action.id, &action.inputs[..])).collect();
    let steps = plan.actions.iter().filter_map(|action| {
        let (task, subject, host) = match &action.kind {
            ActionKind::Fence { target, .. } => ("fence", &target.uname, None),
            ActionKind::Resource { task, .. }
                if ["monitor", "notify", "cancel", "delete"].contains(&task.as_str()) =>
            {
                return None;
            }
            ActionKind::Resource { resource, task, .. } => {
                (task.as_str(), &resource.id, action.node.as_ref().map(|node| node.uname.clone()))
            }
            _ => return None,
        };
        Some(PlanStep {
            id: action.id,
            task: task.to_owned(),
            subject: subject.clone(),
            host,
            after: BTreeSet::new(),
        })
    });
    let mut steps: Vec<PlanStep> = steps.collect();
    let drawn: BTreeSet<u32> = steps.iter().map(|step| step.id).collect();
    for step in steps.iter_mut().take(STEPS_MAXIMUM) {
        let (mut open, mut seen) = (vec![step.id], BTreeSet::new());
        while let Some(id) = open.pop() {
            for &input in
                inputs.get(&id).copied().unwrap_or_default().iter().filter(|input| seen.insert(**input))
            {
                if drawn.contains(&input) {
                    step.after.insert(input);
                } else {
                    open.push(input);
                }
            }
        }
    }
    steps
}

/// A transition that a host planned at the time `at` (milliseconds). Each host keeps the last 100.
#[utoipa::path(get, path = "/api/v1/hosts/{host}/plans/{number}",
    params(("host" = String, Path), ("number" = u64, Path), ("at" = u64, Query), ("lost" = Option<String>, Query)),
    responses((status = 200, body = PastPlan), (status = 404, body = ApiError)))]
pub(crate) async fn plan(
    State(console): State<Arc<Console>>,
    user: User,
    Path((host, number)): Path<(String, u64)>,
    Query(then): Query<ReplayQuery>,
) -> Result<Json<PastPlan>, ApiError> {
    let found = console.work(&user, move |cluster| {
        let xml: String = match is_own(cluster, &host)? {
            true => cluster.running()?.transition_input(number).map_err(Failure::from)?,
            false => cluster.call(&host, &GetTransitionInput { number })?,
        };
        let cib = Cib::parse(&xml).map_err(|error| Failure::Unreadable(error.to_string()))?;
        // Transition numbers restart with the daemon, so a later plan may have the same number. Compare the time too.
        let date = cib.root().attribute("execution-date").and_then(|date| date.parse::<u64>().ok());
        let gone = || {
            ApiError::new(
                StatusCode::NOT_FOUND,
                RefusalCode::NotFound,
                format!("{host} no longer has that plan"),
            )
        };
        let date = date.filter(|date| date.abs_diff(then.at / 1000) <= SAME_PLAN_SECONDS).ok_or_else(gone)?;
        let mut steps = steps(&schedule(&cib, date));
        let more = steps.len().saturating_sub(STEPS_MAXIMUM);
        steps.truncate(STEPS_MAXIMUM);
        let is_left = |state: &hafen_cib::Element<'_>| {
            !matches!(state.attribute("in_ccm"), None | Some("false" | "0"))
                && state.attribute("uname") != then.lost.as_deref()
        };
        let keeps_majority = 2 * cib.node_states().filter(is_left).count() > cib.configured_nodes().count();
        let fate = then.lost.map(|lost| fates(forecast(&cib, date, &[lost]).resources)).unwrap_or_default();
        let harmful_changes = cluster.harmful_changes(&cib, date).unwrap_or_default().into_iter();
        let harmful_changes = harmful_changes.map(|HarmfulChange { version, origin, resources }| {
            HarmfulChangeView { version, origin, resources }
        });
        Ok(PastPlan {
            steps,
            more,
            configuration: shown(&cib, []),
            fate,
            keeps_majority,
            harmful_changes: harmful_changes.collect(),
        })
    });
    found.await.map(Json)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stories(all: &[(&str, &[u64])]) -> Vec<u64> {
        let event = |(&(kind, causes), number): (&(&str, &[u64]), u64)| Event {
            number,
            kind: kind.into(),
            causes: causes.to_vec(),
            ..Event::default()
        };
        let events: Vec<Event> = all.iter().zip(1..).map(event).collect();
        happenings(&events).iter().map(|one| one.story).collect()
    }

    #[test]
    fn what_follows_a_lost_host_is_one_story() {
        let found = stories(&[
            ("view", &[]),
            ("host-lost", &[1]),
            ("plan", &[1, 2]),
            ("change", &[]),
            ("execute", &[3]),
            ("result", &[5]),
            ("plan", &[6, 4]),
        ]);
        assert_eq!(found, [2, 2, 4, 2, 2]);
    }

    #[test]
    fn the_plan_of_a_new_coordinator_follows_from_the_loss_of_the_old_one() {
        let found = stories(&[
            ("change", &[]),
            ("view", &[]),
            ("host-lost", &[2]),
            ("plan", &[1]),
            ("execute", &[4]),
            ("result", &[5]),
        ]);
        assert_eq!(found, [1, 3, 3, 3]);
        let found = stories(&[("host-lost", &[]), ("settled", &[]), ("change", &[]), ("plan", &[3])]);
        assert_eq!(found, [1, 3, 3], "another coordinator has dealt with that loss");
    }
}
