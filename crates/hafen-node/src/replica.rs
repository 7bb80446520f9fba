//! The replicated state: what every synchronised member of a view has alike, changed only by ordered messages.

mod alarms;
mod arrivals;
mod configuration;
pub(crate) mod copies;
mod fence_records;
mod handovers;
mod merging;
mod ownership;
mod remotes;
#[cfg(test)]
pub(crate) mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use hafen_cib::Cib;
use hafen_protocol::message::{
    Alarm, Change, Execute, FenceResult, FenceStart, Hello, HostChange, HostStatus, Lineage, OperationResult,
    ProofLevel,
};
use hafen_protocol::remote::Closed;
use hafen_protocol::{HostId, Incarnation, MemberId, View};
use serde::{Deserialize, Serialize};

pub use arrivals::{Arrival, Arrivals};
pub use configuration::{Configuration, Follow};
pub(crate) use handovers::{Progress, found_by};
pub(crate) use ownership::{Refused, Waiver, site_of};
pub(crate) use remotes::Standing;

use crate::claims;
use crate::events::Loss;

/// Begins the error of a fencing whose end nobody will tell any more.
pub(crate) const OUTCOME_UNKNOWN: &str = "its outcome is unknown";

/// How a host stands, seen from the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum HostState {
    /// Configured, and not seen since the cluster's start.
    Unseen,
    /// In the view, and not yet at the coordinator's state.
    Joining,
    /// In the view, at the coordinator's state.
    Member,
    /// In the ring, but its daemon is gone.
    DaemonLost,
    /// Its resources are unaccounted for.
    Unclean {
        /// Why.
        cause: String,
    },
    /// It runs nothing: it left in good order, or it is proven off.
    Down {
        /// How that is known; `None`: it said so itself when it left.
        proof: Option<ProofLevel>,
    },
}

/// What is known about a host.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct HostRecord {
    /// Its name.
    pub uname: String,
    /// The last run of its daemon that was in a view.
    pub incarnation: Option<Incarnation>,
    /// The boot that it was last seen in.
    pub boot_id: String,
    /// The run of its daemon that told that boot: a newer one that was in a view and said nothing may be in another.
    #[serde(default)]
    pub booted_as: Option<Incarnation>,
    /// Whether it is a member, lost, off, ….
    #[serde(rename = "standing")]
    pub state: HostState,
    /// What runs and ran there.
    pub status: HostStatus,
    /// The sequence of the last ring in which this was heard: in two parts of a cluster, the higher one is newer.
    #[serde(default)]
    pub heard_in: u64,
    /// It was out of sight since it last told what it runs: others may have had it start anything.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub outdated: bool,
}

impl HostRecord {
    /// A host that nothing is known of but how it stands.
    pub fn new(uname: &str, state: HostState) -> HostRecord {
        HostRecord {
            uname: uname.to_owned(),
            incarnation: None,
            boot_id: String::new(),
            booted_as: None,
            state,
            status: HostStatus::default(),
            heard_in: 0,
            outdated: false,
        }
    }

    /// Whether its daemon is in the view.
    pub(crate) fn is_present(&self) -> bool {
        matches!(self.state, HostState::Joining | HostState::Member | HostState::DaemonLost)
    }
}

/// A fencing that ended.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct FenceEntry {
    /// What was ordered.
    pub start: FenceStart,
    /// How it ended.
    pub result: FenceResult,
}

/// The part of the state that neither the configuration nor the members' own words carry; it travels in a copy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shared {
    /// The configured hosts.
    #[serde(default)]
    pub configured: BTreeMap<HostId, String>,
    /// Hosts without a member in the view that has greeted.
    pub absent: BTreeMap<HostId, HostRecord>,
    /// Resources that may have arrived on hosts that speak for themselves.
    #[serde(default)]
    pub arriving: Arrivals,
    /// Fencings in flight.
    pub fencings: BTreeMap<String, FenceStart>,
    /// Fencings that ended, the oldest first.
    pub fence_history: Vec<FenceEntry>,
    /// Whether this cluster has planned since its start.
    pub seasoned: bool,
}

/// Why a change did not apply.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Refusal {
    /// It starts from another state; its origin may make it again.
    Stale,
    /// It started from this state and led to another one than its origin's: the replicas differ.
    Diverged(String),
}

/// The replicated state.
#[derive(Debug, Clone)]
pub struct Replica {
    configuration: Arc<Configuration>,
    follow: Follow,
    /// Under which coordinator the last change was made.
    pub lineage: Lineage,
    /// The configured hosts: majorities are counted over these.
    pub configured: BTreeMap<HostId, String>,
    /// All configured hosts, and others that are here.
    pub hosts: BTreeMap<HostId, HostRecord>,
    /// Fencings in flight.
    pub fencings: BTreeMap<String, FenceStart>,
    /// Fencings that ended, the oldest first.
    pub fence_history: Vec<FenceEntry>,
    /// Whether this cluster has planned since its start.
    pub seasoned: bool,
    /// What ran on several hosts at once, the oldest first.
    pub alarms: Vec<Alarm>,
    /// The remote nodes that no host is connected to, as far as anything is known of them. Greetings carry this.
    pub closed: BTreeMap<String, Closed>,
    /// What may run on several hosts at once, and is looked at again.
    possible_doubles: BTreeMap<String, alarms::PossibleDouble>,
    /// The resources on each host for which a result was due when the view began.
    untold: BTreeSet<(HostId, String)>,
    /// The sequence of the current ring.
    ring: u64,
    /// The hosts in it.
    in_ring: BTreeSet<HostId>,
}

/// Whether a fencing counts on its target's own watchdog, perhaps after other devices.
fn by_watchdog(start: &FenceStart) -> bool {
    start.levels.iter().flatten().any(|device| device.agent == crate::fence_devices::WATCHDOG_AGENT)
}

/// Whether a fencing only waits for its target's watchdog, and touches nothing.
fn only_by_watchdog(start: &FenceStart) -> bool {
    by_watchdog(start)
        && start.levels.iter().flatten().all(|device| device.agent == crate::fence_devices::WATCHDOG_AGENT)
}

impl Replica {
    /// Everything that must be equal on all members. A new field does not compile until it is listed here.
    #[cfg(feature = "mistakes")]
    pub fn comparable(&self) -> impl std::hash::Hash {
        let Replica {
            configuration: _,
            follow: _,
            lineage,
            configured,
            hosts,
            fencings,
            fence_history,
            seasoned,
            alarms,
            closed,
            possible_doubles,
            untold,
            ring,
            in_ring,
        } = self;
        let membership = (configured, hosts, seasoned, closed, ring, in_ring);
        (self.digest(), lineage, membership, fencings, fence_history, alarms, possible_doubles, untold)
    }

    /// The state of a daemon that starts: what its disk held, and no host seen.
    pub fn new(cib: Cib, lineage: Lineage, hosts: &BTreeMap<HostId, String>) -> Replica {
        let records = hosts.iter().map(|(&host, uname)| (host, HostRecord::new(uname, HostState::Unseen)));
        Replica {
            configuration: Configuration::of(cib),
            follow: Configuration::follow,
            lineage,
            configured: hosts.clone(),
            hosts: records.collect(),
            fencings: BTreeMap::new(),
            fence_history: Vec::new(),
            seasoned: false,
            alarms: Vec::new(),
            closed: BTreeMap::new(),
            possible_doubles: BTreeMap::new(),
            untold: BTreeSet::new(),
            ring: 0,
            in_ring: BTreeSet::new(),
        }
    }

    /// The name of a host or a remote node; its number where it is not known.
    pub fn uname(&self, host: HostId) -> String {
        let name =
            self.hosts.get(&host).map(|record| record.uname.as_str()).or_else(|| self.remote_name(host));
        name.map_or_else(|| host.to_string(), str::to_owned)
    }

    /// A host by its name.
    pub fn host_by_name(&self, uname: &str) -> Option<HostId> {
        self.hosts.iter().find(|(_, record)| record.uname == uname).map(|(&host, _)| host)
    }

    /// What a copy carries beside the configuration, where these hosts speak for themselves.
    pub fn shared(&self, present: &BTreeSet<HostId>) -> Shared {
        let absent = self.hosts.iter().filter(|(host, _)| !present.contains(host));
        Shared {
            configured: self.configured.clone(),
            arriving: self.arrivals(|host| present.contains(host)),
            absent: absent.map(|(&host, record)| (host, record.clone())).collect(),
            fencings: self.fencings.clone(),
            fence_history: self.fence_history.clone(),
            seasoned: self.seasoned,
        }
    }

    /// Takes over a coordinator's copy. Hosts of the view keep what they said of themselves.
    pub fn install(&mut self, cib: Cib, lineage: Lineage, shared: Shared) {
        self.configuration = Configuration::of(cib);
        self.lineage = lineage;
        // A host that was removed meanwhile, or has not joined yet, is known to neither.
        let known = |host: &HostId| shared.configured.contains_key(host) || shared.absent.contains_key(host);
        let has_greeted =
            |record: &HostRecord| matches!(record.state, HostState::Joining | HostState::Member);
        self.hosts.retain(|host, record| known(host) || has_greeted(record));
        self.configured = shared.configured;
        self.hosts.extend(shared.absent);
        self.hosts.values_mut().for_each(|record| claims::derive_missing(&mut record.status));
        self.carry_arrivals(shared.arriving);
        self.fencings = shared.fencings;
        self.fence_history = shared.fence_history;
        self.seasoned = shared.seasoned;
    }

    /// What a new view alone tells, before its members have spoken. Returns the hosts that are lost,
    /// and the fencings that nobody carries out any more.
    pub fn enter_view(&mut self, view: &View) -> Vec<(HostId, Loss)> {
        let mut told = Vec::new();
        self.ring = view.ring.sequence;
        let were_in_ring = std::mem::replace(&mut self.in_ring, view.hosts.clone());
        for (&host, record) in &mut self.hosts {
            record.outdated |= matches!(record.state, HostState::Unclean { .. } | HostState::Unseen);
            let running =
                matches!(record.state, HostState::Joining | HostState::Member | HostState::DaemonLost);
            if let Some(&incarnation) = view.members.get(&host) {
                // Whatever was known of it is over: should it be lost before it has greeted here, it may already have
                // been given something to run by those whom it did greet.
                if !matches!(record.state, HostState::Joining | HostState::Member) {
                    record.state = HostState::Joining;
                }
                record.incarnation = Some(incarnation);
                continue;
            }
            if !view.hosts.contains(&host) {
                // One that is on its way back to the ring has not left it.
                let awaited = record.state == HostState::DaemonLost && !were_in_ring.contains(&host);
                if running && !awaited {
                    let cause = "lost from the view".to_string();
                    told.push((host, Loss::LeftRing));
                    record.state = HostState::Unclean { cause };
                }
            } else if matches!(record.state, HostState::Joining | HostState::Member | HostState::Unseen) {
                // At the start of a cluster a daemon that is not there yet is no loss.
                if record.state != HostState::Unseen {
                    told.push((host, Loss::Daemon));
                }
                record.state = HostState::DaemonLost;
            }
        }
        let left = |replica: &Replica, start: &FenceStart| {
            format!("{} left while it did it", replica.uname(start.by.host))
        };
        told.extend(self.void_fencings(|start| !view.contains(start.by), left));
        // A watchdog ends only a host that stays away: one that is back may have been fed all the time.
        let back = |start: &FenceStart| view.members.contains_key(&start.target) && by_watchdog(start);
        told.extend(self.void_fencings(back, |_, start| {
            format!("{} came back before its watchdog's time had passed", start.target_uname)
        }));
        // And only one that has no quorum: in another part it may have it.
        let configured = self.configured.clone();
        let few = |start: &FenceStart| {
            let others =
                view.hosts.iter().filter(|host| **host != start.target && configured.contains_key(host));
            by_watchdog(start) && others.count() * 2 <= configured.len()
        };
        told.extend(self.void_fencings(few, |_, start| {
            format!(
                "{} may be fed by a majority elsewhere: its watchdog proves nothing here",
                start.target_uname
            )
        }));
        told
    }

    /// What the members of a view said of themselves. `synchronised` are at the coordinator's state already; one of
    /// them (`knows`) also has what the others know of each.
    pub fn greet(
        &mut self,
        hellos: &BTreeMap<MemberId, Hello>,
        synchronised: &BTreeSet<HostId>,
        knows: bool,
    ) {
        let arrivals = if knows { self.arrivals(|_| true) } else { Arrivals::new() };
        for (member, hello) in hellos {
            let state =
                if synchronised.contains(&member.host) { HostState::Member } else { HostState::Joining };
            let mut record = HostRecord {
                uname: hello.uname.clone(),
                incarnation: Some(member.incarnation),
                boot_id: hello.boot_id.clone(),
                booted_as: Some(member.incarnation),
                state,
                status: hello.status.clone(),
                heard_in: self.hosts.get(&member.host).map_or(0, |record| record.heard_in),
                outdated: false,
            };
            claims::derive_missing(&mut record.status);
            self.hosts.insert(member.host, record);
        }
        self.carry_arrivals(arrivals);
    }

    /// Applies a change of the configuration, or refuses it; a refused change leaves the state untouched.
    pub fn apply_change(&mut self, change: &Change) -> Result<(), Refusal> {
        if change.base_digest != self.digest() {
            return Err(Refusal::Stale);
        }
        if let Some(xml) = &change.patchset {
            let next = (self.follow)(&self.configuration, xml);
            let next = next.map_err(|error| Refusal::Diverged(error.to_string()))?;
            if next.digest() != change.result_digest {
                let (here, there) = (next.digest(), &change.result_digest);
                let text = format!("the change leads to {here} here, to {there} at its origin");
                return Err(Refusal::Diverged(text));
            }
            self.configuration = next;
            self.drop_abandoned_claims();
        }
        if let Some(change) = &change.hosts {
            self.change_hosts(change);
        }
        self.lineage = change.lineage;
        Ok(())
    }

    /// A host joins: it has run nothing here, or is here and says so itself. Or it is removed, with its status.
    fn change_hosts(&mut self, change: &HostChange) {
        change.apply(&mut self.configured);
        match change {
            HostChange::Join { host, uname } => match self.hosts.get_mut(host) {
                // One that was never heard goes by its number so far.
                Some(record) if record.is_present() && !record.boot_id.is_empty() => {}
                Some(record) => record.uname.clone_from(uname),
                None => {
                    let record = HostRecord::new(uname, HostState::Down { proof: None });
                    self.hosts.insert(*host, HostRecord { heard_in: self.ring, ..record });
                }
            },
            HostChange::Remove { host } => {
                if self.hosts.get(host).is_some_and(|record| !record.is_present()) {
                    self.hosts.remove(host);
                }
            }
        }
    }

    /// The engine of the bus told a daemon that knew of no host which ones are configured.
    pub fn begin_with(&mut self, hosts: &BTreeMap<HostId, String>, cib: Cib) {
        self.configuration = Configuration::of(cib);
        self.configured.clone_from(hosts);
        for (&host, uname) in hosts {
            self.hosts.entry(host).or_insert_with(|| HostRecord::new(uname, HostState::Unseen));
        }
    }

    /// Members of the view that have not greeted: their hosts are in the ring, and nobody knows what their daemons do.
    /// Returns the fencings that nobody carries out any more.
    pub fn go_without(&mut self, silent: &BTreeSet<HostId>) -> Vec<(HostId, Loss)> {
        for &host in silent {
            let uname = self.configured.get(&host).cloned().unwrap_or_else(|| host.to_string());
            let record =
                self.hosts.entry(host).or_insert_with(|| HostRecord::new(&uname, HostState::DaemonLost));
            record.state = HostState::DaemonLost;
        }
        self.void_fencings(
            |start| silent.contains(&start.by.host),
            |replica, start| format!("{} left while it did it", replica.uname(start.by.host)),
        )
    }

    /// Whether a result is new: results are numbered by their host's executor and count once.
    pub fn is_new_result(&self, host: HostId, result: &OperationResult) -> bool {
        self.hosts.get(&host).is_some_and(|record| result.sequence > record.status.results_through)
    }

    /// Records that a host is off. A newer run of its daemon than the one that is meant is not touched, whether it is here
    /// or lost again: it may run what was started since.
    pub fn proven_off(&mut self, target: HostId, meant: Option<Incarnation>, proof: ProofLevel) -> bool {
        let migrations = self.migrations_from(target);
        if self.hosts.get(&target).is_some_and(|record| record.incarnation == meant) {
            self.release_remotes(target);
        }
        let Some(record) = self.hosts.get_mut(&target).filter(|record| record.incarnation == meant) else {
            return false;
        };
        record.heard_in = self.ring;
        record.outdated = false;
        self.mark_down(target, Some(proof));
        self.end_unreported_migrations();
        migrations.iter().for_each(|order| self.migration_ended(order));
        true
    }

    /// Operations that were ordered on hosts whose answers can still come, and have not ended.
    pub fn awaited_orders(&self, has_quorum: bool) -> impl Iterator<Item = &Execute> {
        let answering = |record: &&HostRecord| matches!(record.state, HostState::Member | HostState::Joining);
        let orders = self.hosts.values().filter(answering).flat_map(|record| record.status.orders());
        orders.filter(move |order| order.interval_ms == 0 && !self.is_in_vain(order, has_quorum))
    }
}
