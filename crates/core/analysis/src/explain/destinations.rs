//! Finds where resources could be moved: one resource to each host, or several resources to one host. Each answer needs only one
//! plan.

use hafen_cib::Cib;
use hafen_scheduler::Options;
use hafen_scheduler::cluster::ResourceId;
use hafen_scheduler::date::Seconds;
use hafen_scheduler::score::INFINITY;
use hafen_scheduler::{Entry, Measure, ScoreChange, ScoreReason};

use super::{UnknownName, unknown_host, unknown_resource};
use crate::view::ClusterView;

/// A host, and whether a resource could be moved there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Destination {
    pub host: String,
    /// Whether all parts of the resource run on the host.
    pub runs_here: bool,
    /// The causes that keep the resource off the host regardless of any preference; empty if it may move there.
    pub obstacles: Vec<String>,
    /// Whether a colocation is among the obstacles. It ends if the other resource moves too.
    pub is_barred_by_colocation: bool,
}

/// Checks every host as a destination for a resource, in configuration order. Remove the constraints of earlier moves from the
/// CIB first, as a new move does. Use `preview` and `settle` for the consequences of a move to one host.
///
/// # Errors
///
/// The CIB has no such resource.
pub fn destinations(cib: &Cib, now: u64, resource: &str) -> Result<Vec<Destination>, UnknownName> {
    let seconds = Seconds::try_from(now).unwrap_or(Seconds::MAX);
    let mut cluster = ClusterView::unpack(cib, seconds, Options { explain: true, ..Options::default() });
    cluster.run.run_all();
    let parts: Vec<ResourceId> = cluster.parts_of(resource);
    if parts.is_empty() {
        return Err(unknown_resource(&cluster, resource));
    }
    let ledger = cluster.ledger();
    let mut found: Vec<Destination> = Vec::new();
    for (at, part) in parts.iter().enumerate() {
        for host_score in cluster.host_scores(*part, &ledger) {
            let is_banned =
                host_score.unavailable.is_some() || host_score.score.is_some_and(|score| score <= -INFINITY);
            let obstacles =
                if is_banned { cluster.obstacles(*part, &host_score, &ledger) } else { Vec::new() };
            let place = match found.iter_mut().find(|known| known.host == host_score.host) {
                Some(place) => place,
                None => {
                    let host = host_score.host.clone();
                    found.push(Destination {
                        host,
                        runs_here: at == 0,
                        obstacles: Vec::new(),
                        is_barred_by_colocation: false,
                    });
                    let Some(place) = found.last_mut() else { continue };
                    place
                }
            };
            place.runs_here &= host_score.runs_here;
            let mut entries = ledger.of(&cluster.rsc(*part).id, &host_score.host, Measure::Placement);
            place.is_barred_by_colocation |=
                is_banned && host_score.unavailable.is_none() && entries.any(is_colocation_ban);
            place.obstacles.extend(
                obstacles.into_iter().filter(|new| !place.obstacles.contains(new)).collect::<Vec<_>>(),
            );
        }
    }
    let position = |host: &str| cluster.nodes.iter().position(|node| node.uname == host);
    found.sort_by_key(|place| position(&place.host));
    Ok(found)
}

fn is_colocation_ban(entry: &Entry) -> bool {
    let (ScoreChange::Add(amount) | ScoreChange::Set(amount)) = entry.change;
    amount <= -INFINITY
        && matches!(entry.reason, ScoreReason::ColocatedWith { .. } | ScoreReason::DependentPreference { .. })
        && entry.source != "#group-members"
}

/// Returns, for each of several resources that should move to a host together, the sentences that explain why it does not. An
/// empty list means that it gets there. The CIB must already contain the move constraints, so that the scheduler decides which
/// resources fit.
///
/// # Errors
///
/// The CIB has no such resource, or no such host.
pub fn turned_away(
    cib: &Cib,
    now: u64,
    resources: &[String],
    host: &str,
) -> Result<Vec<Vec<String>>, UnknownName> {
    let seconds = Seconds::try_from(now).unwrap_or(Seconds::MAX);
    let mut cluster = ClusterView::unpack(cib, seconds, Options { explain: true, ..Options::default() });
    let roles: Vec<_> = cluster.resource_ids().map(|id| cluster.shown_role(id)).collect();
    cluster.run.run_all();
    let node = cluster.node_by_name(host).ok_or_else(|| unknown_host(&cluster, host))?;
    let ledger = std::cell::LazyCell::new(|| cluster.ledger());
    let why = |part: ResourceId| {
        let known = cluster.rsc(part);
        if known.placing.assigned_to == Some(node) && known.placing.next_role.is_active() {
            return None;
        }
        let role = roles.get(part.at()).copied().unwrap_or_default();
        let explanation = cluster.part(part, role, cluster.host_scores(part, &ledger), Some(node), &ledger);
        Some(explanation.because.last().cloned().unwrap_or(explanation.headline))
    };
    let all = resources.iter().map(|resource| match cluster.parts_of(resource) {
        parts if parts.is_empty() => Err(unknown_resource(&cluster, resource)),
        parts => Ok(parts.into_iter().filter_map(why).collect()),
    });
    all.collect()
}
