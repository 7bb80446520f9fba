//! Why a resource runs where it runs, or why it does not run, and what would change that.

mod candidates;
mod destinations;
mod edit;
mod nearest;
mod remote;
mod standing;
mod text;
mod variations;
mod verdict;
pub(crate) mod words;

use hafen_cib::Cib;

use crate::corrections::{self, Correction, Effect};
use crate::date::Seconds;
use crate::input::status::base_name;
use crate::ledger::Change;
use crate::model::{Cluster, ResourceId, Variant};
use crate::run::{self, Options};

pub use destinations::{Destination, destinations, turned_away};
pub use edit::Edit;
pub(crate) use edit::cleanup;
pub use variations::{Counterfactual, RUNS_MAXIMUM};
pub use words::names;

/// How the id of the constraint begins that DRBD's `crm-fence-peer` sets against an outdated copy.
const DRBD_FENCE: &str = "drbd-fence-by-handler";

/// How many primitives (members, instances) one explanation tells about.
pub const PARTS_MAXIMUM: usize = 64;

/// Why a resource is where it is.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Explanation {
    /// What was asked about.
    pub resource: String,
    /// The host that was asked about, as the CIB spells it.
    pub host: Option<String>,
    /// What holds for the whole cluster and matters here.
    pub notes: Vec<String>,
    /// The resource itself, the members of the group, the instances of the clone.
    pub parts: Vec<Part>,
    /// How many further parts there are (more than [`PARTS_MAXIMUM`]).
    pub parts_omitted: usize,
    /// What would change the decision; each was tried out.
    pub counterfactuals: Vec<Counterfactual>,
    /// How often the scheduler was run to find that.
    pub runs: usize,
    /// Whether everything that came to mind was tried, within [`RUNS_MAXIMUM`].
    pub complete: bool,
}

/// Why one primitive is where it is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Part {
    /// Its id, with the instance's number where it is one.
    pub resource: String,
    /// Where it runs now.
    pub running_on: Vec<String>,
    /// Its role now.
    pub role: &'static str,
    /// Where it is to run.
    pub planned_on: Option<String>,
    /// The role that it is to have.
    pub planned_role: &'static str,
    /// The answer in one sentence.
    pub headline: String,
    /// What else there is to say, a sentence each.
    pub because: Vec<String>,
    /// Host by host, the best first.
    pub hosts: Vec<Standing>,
}

impl Part {
    fn add_corrections(&mut self, corrections: &[Correction]) {
        for correction in corrections.iter().filter(|one| one.resource == base_name(&self.resource)) {
            let matters = match (correction.effect, &self.planned_on) {
                (Effect::Wait, Some(host)) => {
                    !self.running_on.contains(host) && correction.delays(&correction.resource, host)
                }
                (Effect::Wait, None) => self.running_on.is_empty(),
                (Effect::Uncertain, _) => {
                    self.headline = correction.sentence() + ".";
                    self.because.clear();
                    false
                }
                _ => true,
            };
            self.because.extend(matters.then(|| correction.sentence() + "."));
        }
    }
}

/// How a primitive stands on a host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Standing {
    /// The host.
    pub host: String,
    /// Whether it runs there now.
    pub runs_here: bool,
    /// Whether it is to run there.
    pub chosen: bool,
    /// Why the host can run nothing now, if so.
    pub unavailable: Option<&'static str>,
    /// Its score there; `None`: in an opt-in cluster nothing allows it there.
    pub score: Option<i32>,
    /// What the score is made of, in order.
    pub contributions: Vec<Contribution>,
    /// How much it should be promoted there, for an instance of a promotable clone.
    pub promotion: Option<i32>,
    /// What that is made of, in order.
    pub promotion_contributions: Vec<Contribution>,
}

/// One step of a score.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Contribution {
    /// What happened to the score.
    pub change: Change,
    /// The score after it.
    pub after: i32,
    /// The id of the constraint, or the name of the property or attribute; empty where there is none.
    pub source: String,
    /// The rule of the constraint, where it has one.
    pub rule: Option<String>,
    /// Why, in words.
    pub reason: String,
}

/// What was asked about does not exist.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Unknown {
    /// No resource of that name.
    Resource {
        /// What was asked for.
        name: String,
        /// The existing name most like it.
        nearest: Option<String>,
    },
    /// No host of that name.
    Host {
        /// What was asked for.
        name: String,
        /// The existing name most like it.
        nearest: Option<String>,
    },
}

impl std::fmt::Display for Unknown {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (kind, name, nearest) = match self {
            Unknown::Resource { name, nearest } => ("resource", name, nearest),
            Unknown::Host { name, nearest } => ("host", name, nearest),
        };
        write!(formatter, "there is no {kind} {name}")?;
        match nearest {
            Some(nearest) => write!(formatter, "; did you mean {nearest}?"),
            None => Ok(()),
        }
    }
}

impl std::error::Error for Unknown {}

/// Explains the decision about a resource, and where a host is given, why that one or why not. `now` is in seconds since 1970.
///
/// # Errors
///
/// The CIB has no such resource, or no such host.
pub fn explain(cib: &Cib, now: u64, resource: &str, host: Option<&str>) -> Result<Explanation, Unknown> {
    let seconds = Seconds::try_from(now).unwrap_or(Seconds::MAX);
    let (corrections, cib) = (corrections::read(cib), &*corrections::applied(cib, seconds));
    let options = Options { explain: true, ..Options::default() };
    let (cluster, (roles, unconnected)) = run::decide_with(cib, seconds, options, |cluster| {
        // Planning changes the roles.
        let roles: Vec<_> = cluster.resource_ids().map(|id| cluster.shown_role(id)).collect();
        (roles, cluster.unconnected_remotes())
    });
    let parts = cluster.parts_of(resource);
    if parts.is_empty() {
        return Err(unknown_resource(&cluster, resource));
    }
    let asked_host = match host {
        Some(name) => match cluster.node_by_name(name) {
            Some(node) => Some(node),
            None => return Err(unknown_host(&cluster, name)),
        },
        None => None,
    };
    let ledger = cluster.ledger();
    let shown = &parts[..parts.len().min(PARTS_MAXIMUM)];
    let mut explanation = Explanation {
        resource: resource.to_owned(),
        host: asked_host.map(|node| cluster.node(node).uname.clone()),
        notes: cluster.notes(),
        parts_omitted: parts.len() - shown.len(),
        ..Explanation::default()
    };
    explanation.notes.extend(unconnected.iter().filter_map(|node| cluster.unconnected_note(*node, shown)));
    for &part in shown {
        explanation.notes.extend(cluster.failed_migration_note(part));
        let hosts = cluster.standings(part, &ledger);
        let role = roles.get(part.0 as usize).copied().unwrap_or_default();
        let mut part = cluster.part(part, role, hosts, asked_host, &ledger);
        part.add_corrections(&corrections);
        explanation.parts.push(part);
    }
    if parts.iter().any(|part| cluster.rsc(*part).left_alone) {
        // Whatever would have it start on a host may start it a second time.
        explanation.complete = true;
        return Ok(explanation);
    }
    let found = variations::search(cib, seconds, &cluster, shown, asked_host, &ledger);
    explanation.counterfactuals = found.counterfactuals;
    explanation.runs = found.runs;
    explanation.complete = found.complete;
    Ok(explanation)
}

fn unknown_resource(cluster: &Cluster<'_>, name: &str) -> Unknown {
    let known = cluster.resources.iter().flat_map(|known| [base_name(&known.id), known.id.as_str()]);
    Unknown::Resource { name: name.to_owned(), nearest: nearest::nearest(name, known) }
}

fn unknown_host(cluster: &Cluster<'_>, name: &str) -> Unknown {
    let nearest = nearest::nearest(name, cluster.nodes.iter().map(|node| node.uname.as_str()));
    Unknown::Host { name: name.to_owned(), nearest }
}

impl Cluster<'_> {
    /// The primitives that a name stands for: itself, the members, the instances.
    pub(crate) fn parts_of(&self, name: &str) -> Vec<ResourceId> {
        let exact: Vec<ResourceId> = self.resource_ids().filter(|id| self.rsc(*id).id == name).collect();
        let alike = || self.resource_ids().filter(|id| base_name(&self.rsc(*id).id) == name).collect();
        let roots: Vec<ResourceId> = if exact.is_empty() { alike() } else { exact };
        let mut parts = Vec::new();
        for root in roots {
            for member in self.family(root) {
                let known = self.rsc(member);
                let idle = known.orphan_filler && known.running_on.is_empty();
                if known.variant == Variant::Primitive && !idle && !parts.contains(&member) {
                    parts.push(member);
                }
            }
        }
        parts
    }
}
