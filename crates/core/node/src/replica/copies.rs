//! Foreign copies: resources that are active on a host where the cluster did not start them.
//!
//! A foreign copy must stay out of the operation history. There it would count as a second active instance, and the scheduler would
//! stop the rightful one too. Each host therefore publishes what it finds in a transient attribute, which no plan reads and which
//! older releases pass on unchanged. `node/local/copies.rs` writes it.

use std::collections::{BTreeMap, BTreeSet};

use hafen_cib::views::{Resource, ResourceKind};
use hafen_operation_name::OperationName;
use hafen_ownership::{Claim, Claims, Evidence, Role};
use hafen_protocol::HostId;
use hafen_protocol::message::{OperationRecord, ResourceHistory};
use hafen_vm_config::{PauseReason, VmAgent, agent_name};
use serde::{Deserialize, Serialize};

use super::ownership::configured_promoted_max;
use super::{HostRecord, Replica};
use crate::history;

/// The transient attribute with a host's [`CopyReport`] as JSON. Pacemaker's tools hide names that begin with `#`.
pub(crate) const COPIES_ATTRIBUTE: &str = "#copies";

/// The time from which a copy has been running, or has been promoted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct ActiveSince {
    /// In seconds since the Unix epoch.
    pub at: u64,
    /// False if the copy was only found at that time, and may have begun much earlier.
    pub is_exact: bool,
}

/// What a host reports about VMs apart from its operation history: foreign copies, and unprotected and paused VMs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct CopyReport {
    /// Its foreign copies, by resource.
    pub foreign: BTreeMap<String, ForeignCopy>,
    /// Its answers to the foreign copies of other hosts, by resource.
    pub confirmed: BTreeMap<String, Confirmation>,
    /// The times at which overlaps ended, in seconds since the Unix epoch, by resource. An entry is removed once it has been
    /// delivered.
    pub ended: BTreeMap<String, u64>,
    /// The names of its domains that belong to no resource.
    pub unprotected: BTreeSet<String>,
    /// The VMs that the cluster runs there, and that are paused.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub paused: BTreeMap<String, PauseReason>,
}

/// A copy that the cluster did not start. For a promotable clone, it is an instance that the cluster did not promote.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ForeignCopy {
    /// Distinguishes it from earlier and later copies on the host.
    pub instance: u64,
    /// False if it is paused.
    pub is_running: bool,
    pub since: ActiveSince,
    /// A number that other hosts echo if their own copy runs in a check that began after they received it.
    pub challenge: u64,
    /// The hosts that are proven to run it at the same time, including this one. Empty without such a proof.
    pub overlap: BTreeMap<String, ActiveSince>,
}

/// A host's statement that its own copy runs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Confirmation {
    /// The challenges that it answers, by the name of their host.
    pub challenges: BTreeMap<String, u64>,
    pub since: ActiveSince,
    /// Whether the hypervisor is migrating the copy.
    pub is_migrating: bool,
}

impl CopyReport {
    /// The report of a host, if it has published one.
    pub(crate) fn of(record: &HostRecord) -> Option<Self> {
        serde_json::from_str(record.status.attributes.get(COPIES_ATTRIBUTE)?).ok()
    }
}

/// The state of a resource on a host, according to the operation history.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ExpectedState {
    /// The resource may be active. For a promotable clone, it may be promoted.
    Active,
    /// The resource was found stopped, or not promoted.
    Inactive,
    /// An operation is pending or has failed. The scheduler deals with it.
    Undecided,
    /// The resource was never probed there.
    Unprobed,
}

impl Replica {
    /// The hosts on which a foreign copy of a resource runs, and that copy as claims for the ownership ledger.
    pub(super) fn foreign_claims(&self, resource: &str) -> (Vec<HostId>, Claims) {
        let runs = |report: &CopyReport| report.foreign.get(resource).is_some_and(|copy| copy.is_running);
        let hosts: Vec<HostId> =
            self.copy_reports().filter(|(_, report)| runs(report)).map(|(host, _)| host).collect();
        let mut claims = Claims::default();
        if !hosts.is_empty() {
            claims.observe(resource, Evidence::Promoted);
        }
        (hosts, claims)
    }

    /// The reports of all hosts that have published one.
    pub(crate) fn copy_reports(&self) -> impl Iterator<Item = (HostId, CopyReport)> {
        self.hosts.iter().filter_map(|(&host, record)| Some((host, CopyReport::of(record)?)))
    }

    /// Whether a foreign copy is known to run at the same time as another copy.
    pub(crate) fn has_foreign_overlap(&self, resource: &str) -> bool {
        self.copy_reports()
            .any(|(_, report)| report.foreign.get(resource).is_some_and(|copy| !copy.overlap.is_empty()))
    }

    /// Whether a resource is a VM outside of any clone. Listings find its copies, so it needs no repeated probes.
    pub(crate) fn is_listed(&self, resource: &str) -> bool {
        self.cib().resource(resource).is_some_and(|found| {
            VmAgent::named(&agent_name(self.cib(), found.element())).is_some()
                && ancestors(found).all(|outer| outer.kind() == ResourceKind::Group)
        })
    }

    /// How many instances may be promoted, if the resource is in an anonymous promotable clone.
    pub(crate) fn promoted_max(&self, resource: &str) -> Option<usize> {
        let clone =
            ancestors(self.cib().resource(resource)?).find(|outer| outer.kind() == ResourceKind::Clone)?;
        let is_promotable = clone.element().name() == "master" || clone.meta_boolean("promotable");
        if !is_promotable || clone.meta_boolean("globally-unique") {
            return None;
        }
        Some(configured_promoted_max(clone).max(1))
    }

    /// Returns the state of a resource on a host, according to the operation history.
    pub(crate) fn expected(&self, host: HostId, resource: &str) -> ExpectedState {
        let Some(status) = self.hosts.get(&host).map(|record| &record.status) else {
            return ExpectedState::Undecided;
        };
        if status.arriving.contains_key(resource) || status.broken_migrations.contains_key(resource) {
            return ExpectedState::Active;
        }
        let Some(history) = status.resources.get(resource) else { return ExpectedState::Unprobed };
        let is_pending = history.pending.values().any(|order| order.interval_ms == 0);
        if !status.claims.may_run(resource) {
            let is_stopped = !is_pending && status.claims.claim(resource, Role::Started) == Claim::Clear;
            return if is_stopped { ExpectedState::Inactive } else { ExpectedState::Undecided };
        }
        if self.promoted_max(resource).is_none() || promoted_since(history).is_some() {
            return ExpectedState::Active;
        }
        // A recurring monitor reports a promotion by itself.
        let is_monitored = history.operations.values().any(|record| record.interval_ms > 0);
        if is_pending || is_monitored || history::reported_failure(history).is_some() {
            ExpectedState::Active
        } else {
            ExpectedState::Inactive
        }
    }

    /// Since when the cluster's own copy on a host has been running, or promoted, while no operation is pending.
    pub(crate) fn active_since(&self, host: HostId, resource: &str) -> Option<ActiveSince> {
        let history = self.hosts.get(&host)?.status.resources.get(resource)?;
        if self.promoted_max(resource).is_some() { promoted_since(history) } else { running_since(history) }
    }

    /// Whether the cluster is migrating a resource, or is still recovering from a failed migration.
    pub(crate) fn is_migrating(&self, resource: &str) -> bool {
        self.hosts.values().any(|record| {
            record.status.arriving.contains_key(resource)
                || record.status.broken_migrations.get(resource).is_some_and(|broken| broken.next.is_some())
        })
    }

    /// Whether a host is the target of a failed migration whose recovery is not finished.
    pub(crate) fn is_recovering_to(&self, host: HostId, resource: &str) -> bool {
        self.broken_migrations().any(|(_, broken)| {
            let order = &broken.failure.order;
            broken.next.is_some() && order.resource == resource && self.target_of(order) == Some(host)
        })
    }

    /// Whether an operation on a resource is pending on a host. Recurring ones do not count.
    pub(crate) fn has_pending_operation(&self, host: HostId, resource: &str) -> bool {
        let history = self.hosts.get(&host).and_then(|record| record.status.resources.get(resource));
        history.is_some_and(|history| history.pending.values().any(|order| order.interval_ms == 0))
    }
}

fn ancestors(resource: Resource<'_>) -> impl Iterator<Item = Resource<'_>> {
    std::iter::successors(resource.parent(), |inner| inner.parent())
}

/// Since when a resource runs. The time is exact if the cluster started it or migrated it there.
pub(super) fn running_since(history: &ResourceHistory) -> Option<ActiveSince> {
    let at = history::runs_since(history)?;
    let began = |record: &OperationRecord| {
        matches!(record.task, OperationName::Start | OperationName::MigrateFrom)
            && record.last_rc_change == at
    };
    Some(ActiveSince { at, is_exact: history.operations.values().any(began) })
}

/// Since when an instance is promoted, while no operation is pending. The time is exact if the cluster promoted it.
pub(crate) fn promoted_since(history: &ResourceHistory) -> Option<ActiveSince> {
    if history.pending.values().any(|order| order.interval_ms == 0) {
        return None;
    }
    let mut records: Vec<&OperationRecord> = history.operations.values().collect();
    records.sort_by_key(|record| (record.call_id, record.last_rc_change));
    records.into_iter().fold(None, |since, record| {
        let from_now = |is_exact| Some(ActiveSince { at: record.last_rc_change, is_exact });
        match (&record.task, record.op_status, record.rc) {
            (OperationName::Promote, 0, 0) => from_now(true),
            (OperationName::Monitor, 0, rc) if is_promoted(rc) => since.or(from_now(false)),
            _ => None,
        }
    })
}

/// Whether a monitor's exit status means "promoted", degraded or not.
pub(crate) fn is_promoted(rc: i32) -> bool {
    matches!(rc, history::RC_PROMOTED | history::RC_DEGRADED_PROMOTED)
}
