//! Where resources could be moved to: of one an answer for all hosts, of several for one host, each from one plan.

use hafen_cib::Cib;

use super::{Unknown, unknown_host, unknown_resource};
use crate::date::Seconds;
use crate::model::ResourceId;
use crate::run::{self, Options};
use crate::score::INFINITY;

/// A host, and whether a resource could be moved there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Destination {
    /// The host.
    pub host: String,
    /// Whether all of the resource runs there now.
    pub runs_here: bool,
    /// What keeps it from there however much somebody wishes it there; empty: nothing.
    pub obstacles: Vec<String>,
}

/// Looks at all hosts, in the configuration's order. What earlier moves left should be taken out of the CIB before: a new one does that, too.
/// What a move leads to, `preview` and `settle` tell of one host.
///
/// # Errors
///
/// The CIB has no such resource.
pub fn destinations(cib: &Cib, now: u64, resource: &str) -> Result<Vec<Destination>, Unknown> {
    let seconds = Seconds::try_from(now).unwrap_or(Seconds::MAX);
    let mut cluster = run::unpack(cib, seconds, Options { explain: true, ..Options::default() });
    cluster.run_all();
    let parts: Vec<ResourceId> = cluster.parts_of(resource);
    if parts.is_empty() {
        return Err(unknown_resource(&cluster, resource));
    }
    let ledger = cluster.ledger();
    let mut found: Vec<Destination> = Vec::new();
    for (at, part) in parts.iter().enumerate() {
        for standing in cluster.standings(*part, &ledger) {
            let is_banned =
                standing.unavailable.is_some() || standing.score.is_some_and(|score| score <= -INFINITY);
            let obstacles = if is_banned { cluster.obstacles(*part, &standing, &ledger) } else { Vec::new() };
            let place = match found.iter_mut().find(|known| known.host == standing.host) {
                Some(place) => place,
                None => {
                    let host = standing.host.clone();
                    found.push(Destination { host, runs_here: at == 0, obstacles: Vec::new() });
                    let Some(place) = found.last_mut() else { continue };
                    place
                }
            };
            place.runs_here &= standing.runs_here;
            place.obstacles.extend(
                obstacles.into_iter().filter(|new| !place.obstacles.contains(new)).collect::<Vec<_>>(),
            );
        }
    }
    let position = |host: &str| cluster.nodes.iter().position(|node| node.uname == host);
    found.sort_by_key(|place| position(&place.host));
    Ok(found)
}

/// Of several resources that are to be on a host at once, why each does not get there, a sentence each; empty: it does. The CIB has what
/// wishes them there: which of them fit, the cluster decides as it would then.
///
/// # Errors
///
/// The CIB has no such resource, or no such host.
pub fn turned_away(
    cib: &Cib,
    now: u64,
    resources: &[String],
    host: &str,
) -> Result<Vec<Vec<String>>, Unknown> {
    let seconds = Seconds::try_from(now).unwrap_or(Seconds::MAX);
    let mut cluster = run::unpack(cib, seconds, Options { explain: true, ..Options::default() });
    let roles: Vec<_> = cluster.resource_ids().map(|id| cluster.shown_role(id)).collect();
    cluster.run_all();
    let node = cluster.node_by_name(host).ok_or_else(|| unknown_host(&cluster, host))?;
    let ledger = std::cell::LazyCell::new(|| cluster.ledger());
    let why = |part: ResourceId| {
        let known = cluster.rsc(part);
        if known.placing.assigned_to == Some(node) && known.placing.next_role.is_active() {
            return None;
        }
        let role = roles.get(part.0 as usize).copied().unwrap_or_default();
        let told = cluster.part(part, role, cluster.standings(part, &ledger), Some(node), &ledger);
        Some(told.because.last().cloned().unwrap_or(told.headline))
    };
    let all = resources.iter().map(|resource| match cluster.parts_of(resource) {
        parts if parts.is_empty() => Err(unknown_resource(&cluster, resource)),
        parts => Ok(parts.into_iter().filter_map(why).collect()),
    });
    all.collect()
}
