//! Checks whether all resources with a utilization can still run after the loss of hosts. The scheduler itself plans each case.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use hafen_cib::Cib;
use hafen_fix::{Fix, Hint};
use hafen_scheduler::Options;
use hafen_scheduler::Verb;
use hafen_scheduler::cluster::{NodeIndex, Placement, Role};
use hafen_scheduler::date::Seconds;
use hafen_scheduler::simulation::carried_out;

use crate::explain::names;
use crate::forecast::{Blocker, ForecastOutcome};
use crate::host_loss::remote::without_offline_remotes;
use crate::host_loss::{LossKind, without_host};
use crate::settle::PLANS_MAXIMUM;
use crate::view::ClusterView;

/// The utilization attribute for memory, in MiB. Pacemaker's agents use the same names.
pub const MEMORY: &str = "hv_memory";
/// The utilization attribute for virtual CPUs.
pub const CPU: &str = "cpu";
/// Limit of the sets of lost hosts that are simulated.
pub const CASES_MAXIMUM: usize = 5000;

/// Amounts by utilization attribute.
pub type Amounts = BTreeMap<String, i64>;

/// The capacity and usage of a host that may run resources.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostLoad {
    pub host: String,
    /// The host's capacity.
    pub total: Amounts,
    /// The total utilization of the resources assigned to the host.
    pub used: Amounts,
}

impl HostLoad {
    /// Returns the capacity that the host would lack with `more` added to its usage.
    fn lacks(&self, more: &Amounts) -> Amounts {
        let mut needs = self.used.clone();
        add(&mut needs, more, 1);
        add(&mut needs, &self.total, -1);
        needs.retain(|_, amount| *amount > 0);
        needs
    }
}

pub(crate) fn add(sum: &mut Amounts, more: &Amounts, factor: i64) {
    for (name, amount) in more {
        let entry = sum.entry(name.clone()).or_default();
        *entry = entry.saturating_add(amount.saturating_mul(factor));
    }
}

fn in_words(amounts: &Amounts) -> String {
    let words = amounts.iter().map(|(name, amount)| match name.as_str() {
        MEMORY => format!("{amount} MiB of memory"),
        CPU => format!("{amount} virtual CPU{}", if *amount == 1 { "" } else { "s" }),
        _ => format!("{amount} of {name}"),
    });
    names(&words.collect::<Vec<_>>())
}

/// The lack of capacity after some hosts are lost.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Shortfall {
    /// The lost hosts; empty if the shortfall exists with all present hosts.
    pub lost: Vec<String>,
    /// The resources that would not run.
    pub stranded: Vec<String>,
    /// The hosts that would be overcommitted, each with the excess.
    pub overloaded: Vec<(String, Amounts)>,
}

impl fmt::Display for Shortfall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.lost.len() {
            0 => write!(f, "even with all present hosts, ")?,
            _ => write!(f, "without {}, ", names(&self.lost))?,
        }
        let stranded =
            (!self.stranded.is_empty()).then(|| format!("{} would not run", names(&self.stranded)));
        let overloaded =
            self.overloaded.iter().map(|(host, lack)| format!("{host} would lack {}", in_words(lack)));
        f.write_str(&stranded.into_iter().chain(overloaded).collect::<Vec<_>>().join("; "))
    }
}

/// The utilization that results from a plan.
pub(crate) struct Planned<'c> {
    pub(crate) cluster: ClusterView<'c>,
    pub(crate) hosts: BTreeMap<NodeIndex, HostLoad>,
    /// The resources that should run but do not, with their utilization.
    stranded: BTreeMap<String, Amounts>,
}

impl<'c> Planned<'c> {
    pub(crate) fn of(cib: &'c Cib, now: u64, explain: bool) -> Self {
        let now = Seconds::try_from(now).unwrap_or(Seconds::MAX);
        let mut cluster = ClusterView::unpack(cib, now, Options { explain, ..Options::default() });
        let mut hosts = BTreeMap::new();
        let may_count =
            |node: &NodeIndex| cluster.node(*node).available() || cluster.node(*node).link.is_managed;
        for node in cluster.node_indices().filter(may_count) {
            let known = cluster.node(node);
            let total = known.usage.utilization.iter().cloned().collect();
            hosts.insert(node, HostLoad { host: known.uname.clone(), total, used: Amounts::new() });
        }
        cluster.run.run_all();
        // Only the plan shows whether a remote node keeps its connection, and whether a guest node keeps running.
        hosts.retain(|node, _| !cluster.node(*node).remote || cluster.node(*node).available());
        // A bundle node can run only its bundle's primitive.
        hosts.retain(|node, _| !cluster.node(*node).bundled);
        let down = cluster.consequences().into_iter().filter(|one| one.is_blocked || one.is(Verb::Stop));
        let down: BTreeSet<String> = down.map(|one| one.subject).collect();
        let mut stranded = BTreeMap::new();
        for resource in cluster.resource_ids() {
            let known = cluster.rsc(resource);
            let needs: Amounts = known.utilization.iter().cloned().collect();
            let place = known
                .placing
                .assigned_to
                .filter(|_| known.placing.next_role.is_active() && !down.contains(&known.id));
            let is_wanted =
                cluster.target_role(resource) != Some(Role::Stopped) && cluster.clone_of(resource).is_none();
            match place.map(|node| hosts.get_mut(&node)) {
                Some(Some(host)) => add(&mut host.used, &needs, 1),
                None if is_wanted && !needs.is_empty() => drop(stranded.insert(known.id.clone(), needs)),
                _ => {}
            }
        }
        Self { cluster, hosts, stranded }
    }

    fn shortfall(&self, lost: &[String]) -> Option<Shortfall> {
        let lacks = self.hosts.values().map(|host| (host.host.clone(), host.lacks(&Amounts::new())));
        let overloaded: Vec<_> = lacks.filter(|(_, lack)| !lack.is_empty()).collect();
        let stranded: Vec<_> = self.stranded.keys().cloned().collect();
        (stranded.len() + overloaded.len() > 0).then(|| Shortfall {
            lost: lost.to_vec(),
            stranded,
            overloaded,
        })
    }
}

/// A cluster in the state after its pending plans are executed.
pub struct Capacity {
    cib: Cib,
    now: u64,
    /// The hosts that may run resources.
    pub hosts: Vec<HostLoad>,
    /// The names of the guest nodes. They are lost only together with the host that runs them.
    guests: BTreeSet<String>,
}

impl Capacity {
    /// Simulates the pending plans of a CIB, which must include the status section. `now` is in seconds since 1970.
    #[must_use]
    pub fn of(cib: &Cib, now: u64) -> Self {
        let cib = carried_out(&without_offline_remotes(cib), now, PLANS_MAXIMUM);
        let Planned { cluster, hosts, .. } = Planned::of(&cib, now, false);
        let guests = cluster.nodes.iter().filter(|node| node.guest).map(|node| node.uname.clone()).collect();
        drop(cluster);
        Self { cib, now, hosts: hosts.into_values().collect(), guests }
    }

    /// Returns all sets of up to `hosts_lost` hosts, smallest first, or `None` if there are more than [`CASES_MAXIMUM`].
    #[must_use]
    pub fn cases(&self, hosts_lost: usize) -> Option<Vec<Vec<String>>> {
        let mut cases = vec![Vec::new()];
        for host in self.hosts.iter().filter(|host| !self.guests.contains(&host.host)) {
            let open = cases.iter().filter(|case| case.len() < hosts_lost);
            let more: Vec<Vec<String>> =
                open.map(|case| [case, std::slice::from_ref(&host.host)].concat()).collect();
            cases.extend(more);
            if cases.len() > CASES_MAXIMUM {
                return None;
            }
        }
        cases.sort_by_key(Vec::len);
        Some(cases)
    }

    fn without(&self, lost: &[String]) -> Cib {
        lost.iter()
            .fold(self.cib.clone(), |cib, host| without_host(&cib, host, LossKind::Fenced).unwrap_or(cib))
    }

    /// Returns the shortfall after losing these hosts, or `None` if everything still fits.
    #[must_use]
    pub fn shortfall(&self, lost: &[String]) -> Option<Shortfall> {
        Planned::of(&self.without(lost), self.now, false).shortfall(lost)
    }

    /// Returns the causes of the shortfall after losing these hosts, and remedies. A change is suggested only if it ends the
    /// shortfall on a copy of the CIB.
    #[must_use]
    pub fn advice(&self, lost: &[String]) -> Vec<Hint> {
        let cib = self.without(lost);
        let is_fine = |cib: &Cib| Planned::of(cib, self.now, false).shortfall(lost).is_none();
        let planned = Planned::of(&cib, self.now, true);
        let overloaded = planned.shortfall(lost).map(|found| found.overloaded).unwrap_or_default();
        if planned.cluster.properties.placement == Placement::Default && !overloaded.is_empty() {
            let mut balanced = cib.clone();
            balanced.set_property("placement-strategy", "balanced");
            if is_fine(&balanced) {
                return vec![Fix::set_property("placement-strategy", "balanced").hint(|command| {
                    format!("The cluster ignores sizes when it places VMs. Change that with {command}")
                })];
            }
        }
        let enlarge = |host: &str, lack: &Amounts| {
            Hint::from(format!("It would help to add {} to {host}", in_words(lack)))
        };
        let Some(first) = planned.stranded.keys().next() else {
            return overloaded.iter().map(|(host, lack)| enlarge(host, lack)).collect();
        };
        let mut needs = Amounts::new();
        planned.stranded.values().for_each(|more| add(&mut needs, more, 1));
        let mut lacks: Vec<_> = planned.hosts.values().map(|host| (host, host.lacks(&needs))).collect();
        lacks.sort_by_key(|(_, lack)| (lack.len(), lack.values().copied().max()));
        let helps =
            lacks.iter().find(|(host, lack)| !lack.is_empty() && is_fine(&enlarged(&cib, host, lack)));
        match (helps, planned.cluster.fate(first, None, &[])) {
            (Some((host, lack)), _) => vec![enlarge(&host.host, lack)],
            (None, ForecastOutcome::Nowhere { reasons }) => {
                let others =
                    reasons.iter().filter(|one| one.host.as_ref().is_none_or(|host| !lost.contains(host)));
                others.map(|blocker| blocked_by(&cib, first, blocker)).collect()
            }
            (None, _) => Vec::new(),
        }
    }
}

/// Describes what keeps a resource off a host. If that is a constraint, the step is to edit it.
fn blocked_by(cib: &Cib, resource: &str, blocker: &Blocker) -> Hint {
    let is_constraint = |id: &String| {
        cib.constraints().is_some_and(|all| all.children().any(|one| one.id() == Some(id.as_str())))
    };
    let remedy = blocker.source.clone().filter(is_constraint).map(|id| Fix::Edit { id });
    Hint { text: format!("{resource}: {blocker}"), remedy }
}

fn enlarged(cib: &Cib, host: &HostLoad, more: &Amounts) -> Cib {
    let (mut larger, mut total) = (cib.clone(), host.total.clone());
    add(&mut total, more, 1);
    if let Some(node) = cib.configured_node(&host.host) {
        for (name, amount) in total {
            larger.set_pair(node.element().node(), "utilization", "enlarged", &name, &amount.to_string());
        }
    }
    larger
}

/// Returns the parts of the configuration that demand or limit capacity. Standby and moves are excluded, because maintenance must
/// always be possible.
fn demands(cib: &Cib) -> BTreeSet<String> {
    let wanted = cib
        .primitives()
        .filter(|one| one.meta("target-role").is_none_or(|role| !role.eq_ignore_ascii_case("Stopped")));
    let resources = wanted
        .flat_map(|one| one.utilization().into_iter().map(move |pair| format!("{} {pair:?}", one.id())));
    let hosts = cib.configured_nodes().flat_map(|node| node.element().children_named("utilization"));
    let constraints = cib.constraints().into_iter().flat_map(|all| all.children());
    let lasting = constraints.filter(|one| one.id().is_none_or(|id| !id.starts_with("cli-")));
    resources.chain(hosts.chain(lasting).map(|one| one.to_xml_compact())).collect()
}

/// Returns the number of lost hosts that the cluster must tolerate.
#[must_use]
pub fn hosts_lost(cib: &Cib) -> usize {
    cib.property("capacity-hosts-lost").and_then(|count| count.parse().ok()).unwrap_or(1)
}

/// Whether a change must be checked under `capacity-policy`.
#[must_use]
pub fn concerns(before: &Cib, after: &Cib) -> bool {
    matches!(after.property("capacity-policy"), Some("warn" | "refuse"))
        && !demands(after).is_subset(&demands(before))
}

/// Returns the first shortfall that a change causes or makes worse. Both CIBs must include the status section.
#[must_use]
pub fn broken_by(before: &Cib, after: &Cib, now: u64) -> Option<Shortfall> {
    if !concerns(before, after) {
        return None;
    }
    let (changed, mut present) = (Capacity::of(after, now), None);
    let harm = |one: &Shortfall| {
        let lacks = one.overloaded.iter().flat_map(|(_, lack)| lack.values().copied());
        (one.stranded.len(), lacks.fold(0, i64::saturating_add))
    };
    let cases =
        (0..=hosts_lost(after).min(changed.hosts.len())).rev().find_map(|count| changed.cases(count))?;
    cases.iter().filter_map(|lost| changed.shortfall(lost)).find(|then| {
        let present = present.get_or_insert_with(|| Capacity::of(before, now));
        present.shortfall(&then.lost).is_none_or(|known| harm(then) > harm(&known))
    })
}
