//! `no_fencing_storm`: a host is fenced only for a recorded cause, and one cause leads to one successful fencing at most.
//!
//! Causes are recorded by the world as it sees them happen: a host or its daemon is lost from a member's view, a stop fails,
//! a migration to it ends well after it was fenced, an operator asks. For a member a cause expires after two minutes.
//! A cluster that starts and knows nothing of a host may
//! fence it too. A second fencing without a new cause counts when somebody in the asking member's view knew of the first
//! one's success; where nobody there did (the fencer was lost with the answer, or hangs and the others went on without it) it
//! is a new attempt, not a storm. Neither is it one where the asking member has not seen the host since its own daemon
//! started: what others know to be off may have come back in a part that is gone again. Nor where the first one began without
//! knowing any run of the host's daemon, and a merge has told of one since: nobody can know whether it began before the power was cut.
//! Nor where the host runs resources again, outside of that view: it has been back, and whoever lost it may have died before it was told.
//! The target of a migration whose result was not heard may be fenced once more: the VM may have arrived after the first fencing.

use std::collections::{BTreeMap, BTreeSet};

use hafen_protocol::HostId;

/// A request to the device, with what was known when it was made.
#[derive(Debug, Clone)]
pub struct Asked {
    /// The fencing's id.
    pub id: String,
    /// When, in simulated microseconds.
    pub us: u64,
    /// Fencings of the same host, in flight or successful, that somebody in the asking member's view knew of.
    pub known: BTreeSet<String>,
    /// The last cause for it, and when that was seen.
    pub cause: Option<(u64, String)>,
    /// Whether the target was a member of the asking member's view.
    pub present: bool,
    /// Whether the asking member has not seen the target since its daemon started.
    pub unseen: bool,
    /// Whether it names a run of the target's daemon.
    pub names_a_run: bool,
    /// Whether the target ran a resource that must not run twice.
    pub is_active: bool,
    /// The migrations to the target that the asking member knows of, by their transition keys.
    pub migrations: BTreeSet<String>,
}

/// Causes and successes, by host.
#[derive(Debug, Default)]
pub struct Causes {
    last: BTreeMap<HostId, (u64, String)>,
    successes: BTreeMap<HostId, Vec<Asked>>,
    /// When each of them ended, in simulated microseconds, by its id.
    ended: BTreeMap<String, u64>,
}

impl Causes {
    /// Something happened that a host may be fenced for.
    pub fn record(&mut self, host: HostId, now_us: u64, cause: impl Into<String>) {
        self.last.insert(host, (now_us, cause.into()));
    }

    /// The last cause for a host, and when it was seen.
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

    /// The device has fenced a host, and said so.
    pub fn succeeded(&mut self, host: HostId, asked: Asked, now_us: u64) {
        self.ended.insert(asked.id.clone(), now_us);
        self.successes.entry(host).or_default().push(asked);
    }
}

/// Looks at a request that the device carries out with success: what is wrong, if it had no cause of its own.
pub fn no_fencing_storm(causes: &Causes, host: HostId, asked: &Asked) -> Option<String> {
    let covers = |before: &Asked| !asked.unseen && (before.names_a_run || !asked.names_a_run);
    let known = |before: &&Asked| covers(before) && before.us <= asked.us && asked.known.contains(&before.id);
    let before = causes.successes.get(&host).and_then(|all| all.iter().rev().find(known));
    let is_over = |before: &Asked| causes.ended_us(&before.id).is_some_and(|us| us < asked.us);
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
