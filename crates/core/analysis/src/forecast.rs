//! Forecasts what would happen to each resource if some hosts were lost and fenced.

use std::collections::{BTreeMap, BTreeSet};

use hafen_cib::Cib;
use hafen_scheduler::cluster::{
    ActionId, NodeIndex, ResourceId, Role, Task, Variant, relation::UNRUNNABLE_FIRST_BLOCKS,
};
use hafen_scheduler::date::Seconds;
use hafen_scheduler::score::INFINITY;
use hafen_scheduler::{Entry, Options, ScoreChange, ScoreReason};

use crate::host_loss::remote::{guests_on, without_offline_remotes};
use crate::host_loss::{LossKind, without_host};
use crate::view::ClusterView;

/// Limit of causes listed for one resource on one host.
const CAUSES_MAXIMUM: usize = 3;

/// The predicted result of losing and fencing some hosts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Forecast {
    /// The lost hosts, spelled as in the CIB.
    pub lost_hosts: Vec<String>,
    /// The requested names that are not hosts of this cluster. They were ignored.
    pub unknown_hosts: Vec<String>,
    /// Whether the remaining hosts count as quorate. This is copied from the CIB, not recomputed.
    pub have_quorum: bool,
    /// The resources of the lost hosts, and those on other hosts that are affected, sorted by name.
    pub resources: Vec<ResourceForecast>,
}

/// The forecast for one resource. An anonymous clone has one for each host that loses an instance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResourceForecast {
    pub resource: String,
    pub class: String,
    pub agent_type: String,
    /// The resource's current host.
    pub from: String,
    /// Whether that host is lost, or is a guest node on a lost host.
    pub lost: bool,
    pub fate: ForecastOutcome,
}

/// The outcome for a resource whose host is lost, or that has to make room for another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ForecastOutcome {
    /// The resource starts on `host`.
    Starts { host: String },
    /// The resource is assigned to `host`, but its start is blocked.
    Waits { host: String, reason: String },
    /// The clone continues with its other instances, and this one is not replaced.
    GoesOnWithout {
        /// The hosts of the other instances.
        hosts: Vec<String>,
    },
    /// The resource cannot run on any host.
    Nowhere {
        /// The causes for each host. The host is `None` if a cause applies to all.
        reasons: Vec<Blocker>,
    },
}

/// A cause that keeps a resource from running on a host.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Blocker {
    /// The host; `None` for all hosts.
    pub host: Option<String>,
    /// The ID of the constraint, rule or property, if there is one.
    pub source: Option<String>,
    /// The cause, as text for the user.
    pub reason: String,
}

/// For each resource name in a forecast, its hosts and the resources that share the name.
type HostsByName = BTreeMap<String, (Vec<String>, Vec<ResourceId>)>;

/// Simulates the loss and fencing of hosts. `now` is in seconds since 1970.
///
/// The scheduler plans for a copy of the CIB in which those hosts are fenced. This function cannot know whether the remaining
/// hosts have quorum, so `have-quorum` is unchanged. A caller that knows must set it in the CIB first.
#[must_use]
pub fn forecast(cib: &Cib, now: u64, lost_hosts: &[String]) -> Forecast {
    let now = Seconds::try_from(now).unwrap_or(Seconds::MAX);
    let mut changed = without_offline_remotes(cib);
    let mut result = Forecast::default();
    for uname in lost_hosts {
        match without_host(&changed, uname, LossKind::Fenced) {
            Some(next) => {
                changed = next;
                let spelled = cib.configured_nodes().find(|node| node.uname().eq_ignore_ascii_case(uname));
                result.lost_hosts.extend(spelled.map(|node| node.uname().to_owned()));
            }
            None => result.unknown_hosts.push(uname.clone()),
        }
    }
    let before = ClusterView::unpack(cib, now, Options::default());
    let changed = hafen_scheduler::corrections::applied(&changed, now);
    let after = ClusterView::decide(&changed, now, Options { explain: true, ..Options::default() });
    result.have_quorum = after.properties.have_quorum;
    let (places_before, places_after) = (before.places_now(), after.places_planned());
    let guests: Vec<String> = result.lost_hosts.iter().flat_map(|host| guests_on(cib, host)).collect();
    for (name, (hosts, members)) in &places_before {
        let Some(&member) = members.first() else { continue };
        if before.rsc(member).connects.is_some() && result.lost_hosts.contains(name) {
            // Omit the obvious: a lost remote node has no connection.
            continue;
        }
        let empty = (Vec::new(), Vec::new());
        let (then, _) = places_after.get(name).unwrap_or(&empty);
        let mut fresh: Vec<&String> = then.iter().filter(|host| !hosts.contains(*host)).collect();
        fresh.reverse();
        for host in hosts {
            let lost = result.lost_hosts.contains(host) || guests.contains(host);
            if !lost && then.contains(host) {
                continue;
            }
            // A guest node returns when its VM or container is restarted.
            let place = if guests.contains(host) && then.contains(host) { Some(host) } else { fresh.pop() };
            let fate = after.fate(name, place, then);
            let known = before.rsc(member);
            result.resources.push(ResourceForecast {
                resource: name.clone(),
                class: known.class.clone(),
                agent_type: known.type_.clone(),
                from: host.clone(),
                lost,
                fate,
            });
        }
    }
    result
}

impl ClusterView<'_> {
    fn places_of(&self, hosts: impl Fn(ResourceId) -> Vec<NodeIndex>) -> HostsByName {
        let mut places = HostsByName::new();
        for resource in self.resource_ids() {
            if self.rsc(resource).variant != Variant::Primitive {
                continue;
            }
            let hosts = hosts(resource);
            if hosts.is_empty() {
                continue;
            }
            let place = places.entry(self.shared_name(resource)).or_default();
            place.0.extend(hosts.into_iter().map(|node| self.node(node).uname.clone()));
            place.1.push(resource);
        }
        for (hosts, _) in places.values_mut() {
            hosts.sort();
            hosts.dedup();
        }
        places
    }

    pub(crate) fn places_now(&self) -> HostsByName {
        self.places_of(|resource| self.rsc(resource).running_on.clone())
    }

    pub(crate) fn places_planned(&self) -> HostsByName {
        self.places_of(|resource| {
            let known = self.rsc(resource);
            known.placing.assigned_to.filter(|_| known.placing.next_role.is_active()).into_iter().collect()
        })
    }

    fn resources_named(&self, name: &str) -> Vec<ResourceId> {
        let is_single = |id: &ResourceId| {
            self.rsc(*id).variant == Variant::Primitive
                && !self.rsc(*id).orphan
                && self.clone_of(*id).is_none()
        };
        if let Some(single) = self.by_id.get(name).copied().filter(is_single) {
            return vec![single];
        }
        self.resource_ids()
            .filter(|resource| self.rsc(*resource).variant == Variant::Primitive)
            .filter(|resource| self.shared_name(*resource) == name)
            .collect()
    }

    pub(crate) fn fate(&self, name: &str, place: Option<&String>, others: &[String]) -> ForecastOutcome {
        let members = self.resources_named(name);
        let Some(host) = place else {
            if !others.is_empty() {
                return ForecastOutcome::GoesOnWithout { hosts: others.to_vec() };
            }
            let member = members.iter().copied().find(|member| !self.rsc(*member).orphan_filler);
            let reasons = member.or(members.first().copied()).map(|member| self.hindrances(member));
            return ForecastOutcome::Nowhere { reasons: reasons.unwrap_or_default() };
        };
        let start =
            members.iter().flat_map(|member| self.rsc(*member).actions.iter().copied()).find(|action| {
                let known = self.act(*action);
                known.task == Task::Start && known.node.is_some_and(|node| self.node(node).uname == *host)
            });
        match start.filter(|start| !self.act(*start).runnable) {
            None => ForecastOutcome::Starts { host: host.clone() },
            Some(start) => ForecastOutcome::Waits { host: host.clone(), reason: self.what_blocks(start) },
        }
    }

    fn what_blocks(&self, start: ActionId) -> String {
        if !self.properties.have_quorum {
            return "the remaining hosts have no quorum".to_owned();
        }
        let blocking = self
            .before(start)
            .iter()
            .find(|(first, flags)| flags & UNRUNNABLE_FIRST_BLOCKS != 0 && !self.act(*first).runnable);
        match blocking.map(|(first, _)| (*first, self.act(*first))) {
            Some((id, first)) => match first.resource {
                Some(resource) => {
                    format!("{} of {} is not possible", self.task_name(first.task), self.rsc(resource).id)
                }
                None => format!("{} is not possible", self.key_of(id)),
            },
            None => "its start is not possible there".to_owned(),
        }
    }

    /// Returns the causes that keep an unassigned resource off each host.
    fn hindrances(&self, resource: ResourceId) -> Vec<Blocker> {
        let everywhere = |source: &str, reason: &str| {
            vec![Blocker { host: None, source: Some(source.to_owned()), reason: reason.to_owned() }]
        };
        let own = |name: &str| Blocker { host: Some(name.to_owned()), source: None, reason: String::new() };
        if self.target_role(resource) == Some(Role::Stopped) {
            return everywhere("target-role", "it is configured to be stopped");
        }
        if self.properties.stop_all && !self.rsc(resource).stonith_device {
            return everywhere("stop-all-resources", "everything is configured to be stopped");
        }
        let mut reasons = Vec::new();
        for node in self.node_indices() {
            let known = self.node(node);
            if known.ping || known.left_alone {
                continue;
            }
            let weight = self.rsc(resource).placing.allowed[node.at()];
            if let Some(why) = self.unavailable(node) {
                reasons.push(Blocker { reason: why.to_owned(), ..own(&known.uname) });
            } else if !weight.present {
                let reason = "no location constraint allows it there".to_owned();
                reasons.push(Blocker { reason, ..own(&known.uname) });
            } else if weight.score < 0 {
                reasons.extend(self.what_bans(resource, node));
            }
        }
        if reasons.is_empty() {
            return everywhere("", "a resource that it depends on is not running");
        }
        reasons
    }

    pub(crate) fn unavailable(&self, node: NodeIndex) -> Option<&'static str> {
        let known = self.node(node);
        Some(match () {
            () if known.left_alone => "it is a remote or guest node that has not joined",
            () if known.remote => return self.remote_unavailable(node),
            () if known.unclean => "the state of the host is unknown, so it must be fenced first",
            () if !known.online => "the host is offline",
            () if known.shutdown => "the host is shutting down",
            () if known.lacks_daemon() => "the host's daemon is away",
            () if known.pending => "the host is still joining",
            () if known.standby => "the host is in standby",
            () if known.maintenance => "the host is in maintenance",
            () => return None,
        })
    }

    /// Returns the causes of the negative score that a resource, or one of its parents, has on a node.
    fn what_bans(&self, resource: ResourceId, node: NodeIndex) -> Vec<Blocker> {
        let host = &self.node(node).uname;
        let mut chain = BTreeSet::new();
        let mut at = Some(resource);
        while let Some(id) = at {
            chain.insert(self.rsc(id).id.as_str());
            at = self.rsc(id).parent;
        }
        let ledger = self.ledger();
        let contributions = ledger.entries.iter().filter_map(|entry| {
            let amount = match entry.change {
                ScoreChange::Add(amount) => amount,
                ScoreChange::Set(value) => value,
            };
            let counts = entry.node == *host && amount < 0 && chain.contains(entry.resource.as_str());
            counts.then_some((amount, entry))
        });
        let (bans, others): (Vec<_>, Vec<_>) = contributions.partition(|(amount, _)| *amount <= -INFINITY);
        let mut found: Vec<Blocker> = Vec::new();
        for (_, entry) in if bans.is_empty() { others } else { bans } {
            let hindrance = Blocker {
                host: Some(host.clone()),
                source: Some(entry.source.clone()).filter(|source| !source.is_empty()),
                reason: in_words(entry).to_owned(),
            };
            if !found.contains(&hindrance) && found.len() < CAUSES_MAXIMUM {
                found.push(hindrance);
            }
        }
        if found.is_empty() {
            found.push(Blocker {
                host: Some(host.clone()),
                source: None,
                reason: "its score is below zero there".to_owned(),
            });
        }
        found
    }
}

fn in_words(entry: &Entry) -> &'static str {
    match &entry.reason {
        ScoreReason::FailureThreshold | ScoreReason::FailedOperation => "it failed there too often",
        ScoreReason::FailedStop => "its stop failed there",
        ScoreReason::Ticket => "its ticket is missing",
        ScoreReason::Health => "the host is not healthy",
        ScoreReason::StorageUnreadable => "the host cannot read its storage, or has no lease",
        ScoreReason::NotAvoided => "other hosts have trouble with their network or storage",
        ScoreReason::Cordoned => "the host is cordoned",
        ScoreReason::NoRestart => "it can run there without a restart",
        ScoreReason::ShutdownLock => "it is reserved for the host that was shut down (shutdown-lock)",
        ScoreReason::Capacity => "not enough capacity left",
        ScoreReason::Location => "a location constraint keeps it off",
        ScoreReason::ColocatedWith { .. } | ScoreReason::DependentPreference { .. }
            if entry.source == "#group-members" =>
        {
            "another member of its group cannot run there"
        }
        ScoreReason::ColocatedWith { .. } | ScoreReason::DependentPreference { .. } => {
            "a colocation constraint keeps it off"
        }
        ScoreReason::ExclusiveDiscovery => "resource-discovery restricts it to other hosts",
        ScoreReason::MultiplyActive => "it is active on several hosts",
        ScoreReason::Orphan => "it is no longer configured",
        ScoreReason::Stopped => "it is configured to be stopped",
        ScoreReason::NodeClosed | ScoreReason::NodeFull | ScoreReason::InstanceLimit => {
            "no further instance may run there"
        }
        ScoreReason::RemoteNode => "it is bound to a remote or guest node, or cannot run on one",
        ScoreReason::NodeScore
        | ScoreReason::Stickiness
        | ScoreReason::Unmanaged
        | ScoreReason::PreferencesCapped
        | ScoreReason::PromotionScore
        | ScoreReason::PromotionOrder => "its score is below zero there",
    }
}

#[cfg(test)]
pub(crate) mod tests;
