//! Sets up and tests the fencing that needs no outside device: the hosts' watchdogs, and the lease on a shared disk.

mod disarm;
mod disk;
mod drill;
mod facts;
mod lease;
mod outages;
mod timings;
mod waits;
mod watchdog;

use std::thread;
use std::time::{Duration, Instant};

use hafen_cib::Cib;
use hafen_client::Waiting;

use crate::{Cluster, Failure, names};

pub use disarm::Disarmed;
pub use disk::{
    AddDiskLink, DiscardLeaseDisk, DiskContent, DiskSurvey, FormatLeaseDisk, InspectLeaseDisk, RemoveDiskLink,
};
pub use drill::second_reset_warning;
pub(crate) use drill::{TIMEOUT_MAXIMUM_MS, refuse_second_reset};
pub use facts::LeaseFacts;
pub use lease::{LeaseOptions, LeaseRemoval, LeaseSetup, Weakness, softdog_sentence};
pub(crate) use outages::is_card;
pub use outages::{Outage, OutageKind, RingFacts, outages};
pub(crate) use timings::refuse_short_lease;
pub(crate) use waits::reboot_warning;
pub use watchdog::{
    ChosenWatchdog, InspectWatchdogs, LoadWatchdogDriver, SuspendFeeding, UseWatchdog, Watchdog,
    WatchdogOptions, WatchdogSetup, WatchdogSurvey,
};

const POLL_INTERVAL: Duration = Duration::from_millis(200);

fn refusal(text: impl Into<String>) -> Failure {
    Failure::Machine(text.into())
}

/// Returns the hosts that no enabled fence device targets.
#[must_use]
pub fn without_device(cib: &Cib) -> Vec<&str> {
    let devices = || cib.fencing_devices().filter(|device| device.is_enabled() && !device.is_watchdog());
    cib.host_names().filter(|host| !devices().any(|device| device.may_target(host))).collect()
}

impl Cluster {
    /// Returns the names of all hosts, this one first. Fails unless all take part, since each must be prepared.
    fn all_hosts(&mut self) -> Result<Vec<String>, Failure> {
        let status = self.running()?.status()?;
        let absent = status.hosts.iter().filter(|host| !host.is_member());
        let absent: Vec<&str> = absent.map(|host| host.name.as_str()).collect();
        if !absent.is_empty() {
            let absent = names(&absent);
            return Err(refusal(format!(
                "this needs all hosts, and this one has no contact with {absent}. Repair the network, or start Hafen there"
            )));
        }
        let mut hosts: Vec<String> = status.hosts.into_iter().map(|host| host.name).collect();
        hosts.sort_by_key(|name| *name != status.host);
        Ok(hosts)
    }

    /// Polls until `obstacle` returns none. Returns the last one after `limit`.
    fn await_none(
        &mut self,
        what: &str,
        limit: Duration,
        mut obstacle: impl FnMut(&mut Self) -> Result<Option<String>, Failure>,
    ) -> Option<String> {
        let (_waiting, end) = (Waiting::new(what), Instant::now() + limit);
        loop {
            let is_last = Instant::now() > end;
            let found = obstacle(self).unwrap_or_else(|failure| Some(failure.to_string()));
            if found.is_none() || is_last {
                return found;
            }
            thread::sleep(POLL_INTERVAL);
        }
    }
}
