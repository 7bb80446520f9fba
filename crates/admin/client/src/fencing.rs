//! Requests for the fencing history and fence drills, and waiting for a fencing to end.

use std::collections::BTreeSet;
use std::thread;
use std::time::{Duration, Instant};

use hafen_api::{FenceCheck, FenceOutcome, FenceRecord, Reply, Request};

use crate::{Client, ClientError, Waiting};

/// Interval at which the fencing history is polled.
const LOOK_INTERVAL: Duration = Duration::from_millis(300);

impl Client {
    /// Returns the fencing history of one host or of all, oldest first.
    pub fn fence_history(&mut self, host: Option<&str>) -> Result<Vec<FenceRecord>, ClientError> {
        match self.request(Request::FenceHistory { host: host.map(str::to_owned) })? {
            Reply::FenceHistory { records, .. } => Ok(records),
            other => Err(self.unexpected(&other)),
        }
    }

    /// How long ago a host was last proven off, on the daemon's monotonic clock. It is zero while the host is still off.
    pub fn time_since_fencing(&mut self, host: &str) -> Result<Option<Duration>, ClientError> {
        match self.request(Request::FenceHistory { host: Some(host.to_owned()) })? {
            Reply::FenceHistory { fenced_ms_ago, .. } => Ok(fenced_ms_ago.map(Duration::from_millis)),
            other => Err(self.unexpected(&other)),
        }
    }

    /// Tests the fence devices without fencing, for one target or for all.
    pub fn fence_drill(&mut self, host: Option<&str>) -> Result<Vec<FenceCheck>, ClientError> {
        match self.request(Request::FenceDrill { host: host.map(str::to_owned), real: false })? {
            Reply::FenceDrill { checks } => Ok(checks),
            other => Err(self.unexpected(&other)),
        }
    }

    /// Waits until the host's latest fencing that is not in `known` has ended, and returns its record. `None` on a timeout.
    pub fn fencing_ended(
        &mut self,
        host: &str,
        known: &BTreeSet<String>,
        limit: Duration,
    ) -> Result<Option<FenceRecord>, ClientError> {
        let deadline = Instant::now() + limit;
        let _waiting = Waiting::new(format!("the end of the fencing of {host}"));
        loop {
            let records = self.fence_history(Some(host))?;
            match records.into_iter().rfind(|record| !known.contains(&record.id)) {
                Some(record) if record.outcome != FenceOutcome::Pending => return Ok(Some(record)),
                _ if Instant::now() >= deadline => return Ok(None),
                _ => thread::sleep(LOOK_INTERVAL),
            }
        }
    }
}
