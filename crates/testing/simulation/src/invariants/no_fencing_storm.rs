//! `no_fencing_storm`: a host is fenced only for a recorded cause, and one cause leads to at most one successful fencing.
//!
//! The simulation records causes as they happen. For example, a host or its daemon drops out of a member's view, a stop fails, or
//! a migration to the host succeeds after the host was fenced. For a host that is a member, a cause expires after two minutes. A
//! starting cluster may also fence a host that it knows nothing about.
//!
//! A second fencing without a new cause is a violation, except in these cases:
//!
//! - No member of the requester's view knew of the first fencing's success, because the fencer was lost with the result, or hangs
//!   and was dropped. The second fencing is then a retry.
//! - The requester has not seen the host since its own daemon started. A host that others know as off may have returned in a
//!   partition that is gone again.
//! - The first fencing named no incarnation of the host's daemon, and a merge has since revealed one. That incarnation may have
//!   started before or after the power was cut.
//! - The host runs resources again outside the requester's view. It has been back, and the member that lost it may have died
//!   before it learned of the loss.
//! - The host is the target of a migration whose result is unknown. It may be fenced once more, because the VM may have arrived
//!   after the first fencing.

use std::collections::{BTreeMap, BTreeSet};

use hafen_protocol::HostId;

/// A fencing request, with the facts at the time it was made.
#[derive(Debug, Clone)]
pub struct FenceRequestRecord {
    pub id: String,
    /// Time of the request, in simulated microseconds.
    pub us: u64,
    /// Ids of the host's other fencings, in flight or successful, that a member of the requester's view knew of.
    pub known: BTreeSet<String>,
    /// The latest cause for fencing the host, with its time in simulated microseconds.
    pub cause: Option<(u64, String)>,
    /// Whether the target was a member of the requester's view.
    pub present: bool,
    /// Whether the requester had not seen the target since its own daemon started.
    pub unseen: bool,
    /// Whether the request names an incarnation of the target's daemon.
    pub names_a_run: bool,
    /// Whether the target ran a resource that must not run twice.
    pub is_active: bool,
    /// Transition keys of the migrations to the target that the requester knows of.
    pub migrations: BTreeSet<String>,
}

/// The causes for fencing and the successful fencings, by host.
#[derive(Debug, Default)]
pub struct Causes {
    last: BTreeMap<HostId, (u64, String)>,
    successes: BTreeMap<HostId, Vec<FenceRequestRecord>>,
    /// End time of each successful fencing, by its id, in simulated microseconds.
    ended: BTreeMap<String, u64>,
}

impl Causes {
    /// Records a cause for which a host may be fenced.
    pub fn record(&mut self, host: HostId, now_us: u64, cause: impl Into<String>) {
        self.last.insert(host, (now_us, cause.into()));
    }

    /// Returns the latest cause for fencing a host, with its time.
    pub fn last(&self, host: HostId) -> Option<(u64, String)> {
        self.last.get(&host).cloned()
    }

    /// When a successful fencing ended.
    pub fn ended_us(&self, id: &str) -> Option<u64> {
        self.ended.get(id).copied()
    }

    /// When the last successful fencing of a host ended.
    pub fn last_success_us(&self, host: HostId) -> Option<u64> {
        self.ended_us(&self.successes.get(&host)?.last()?.id)
    }

    /// Records a successful fencing.
    pub fn succeeded(&mut self, host: HostId, asked: FenceRequestRecord, now_us: u64) {
        self.ended.insert(asked.id.clone(), now_us);
        self.successes.entry(host).or_default().push(asked);
    }
}

/// Checks a successful fencing. Returns a description if it had no cause of its own.
pub fn no_fencing_storm(causes: &Causes, host: HostId, asked: &FenceRequestRecord) -> Option<String> {
    let covers = |before: &FenceRequestRecord| !asked.unseen && (before.names_a_run || !asked.names_a_run);
    let known = |before: &&FenceRequestRecord| {
        covers(before) && before.us <= asked.us && asked.known.contains(&before.id)
    };
    let before = causes.successes.get(&host).and_then(|all| all.iter().rev().find(known));
    let is_over = |before: &FenceRequestRecord| causes.ended_us(&before.id).is_some_and(|us| us < asked.us);
    let earlier = || causes.successes.get(&host).into_iter().flatten().filter(known);
    let is_second = |key: &String| earlier().filter(|before| before.migrations.contains(key)).count() < 2;
    match (before, &asked.cause) {
        (Some(_), _) if !asked.present && asked.migrations.iter().any(is_second) => None,
        (Some(before), _) if is_over(before) && asked.is_active && !asked.present => None,
        (Some(before), Some((cause_us, cause))) if *cause_us <= before.us => Some(format!(
            "host{host} was fenced again ({} after {}) although nothing new had happened since: {cause}",
            asked.id, before.id
        )),
        (Some(before), None) => {
            Some(format!("host{host} was fenced again ({} after {}) without a cause", asked.id, before.id))
        }
        (None, None) if asked.present => {
            Some(format!("host{host} is a member, and was fenced without a cause ({})", asked.id))
        }
        _ => None,
    }
}
