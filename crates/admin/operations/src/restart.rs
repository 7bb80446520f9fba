//! Restarts a resource and its dependents: stops the resource, waits until all have stopped, and removes what stopped it.
//!
//! The stop is an [`expiring`] ban wherever possible, because that restart completes even if its client dies. Only
//! `crm_resource --restart` and `crm resource restart` use the [`attended`] one, which sets the target role:
//!
//! - Like Pacemaker's tool, they print the target role that they set and restore, and scripts read that.
//! - They wait as long as their caller allows. A ban that expires during a slow stop would leave the resource unrestarted.

mod attended;
pub(crate) mod expiring;

use hafen_scheduler::ResourceStatus;

pub use attended::{
    Restart, RestartError, RestartErrorCause, RestartObserver, RestartProgress, RollbackOutcome, StopSetting,
};

use crate::{Failure, ResourceLookup};

/// Returns the resource that a restart stops. An instance cannot be stopped alone, so for a clone's member this is the clone.
fn subject(named: &ResourceLookup) -> Result<&ResourceStatus, Failure> {
    named.within_clone().map_or_else(|| named.resource(), Ok)
}

/// Whether a resource or a part of it runs anywhere.
fn is_active(all: &[ResourceStatus], id: &str) -> bool {
    let mut left: Vec<usize> = all.iter().position(|found| found.id == id).into_iter().collect();
    while let Some(found) = left.pop().and_then(|at| all.get(at)) {
        if !found.hosts.is_empty() {
            return true;
        }
        left.extend(&found.children);
    }
    false
}
