//! Measures the failover time.

use std::fmt;
use std::time::Duration;

use hafen_api::{Event, EventKind};

use crate::scenario::world;
use crate::{Lab, LabError};

/// Timeout for the cluster to settle between two kills.
const SETTLE_LIMIT: Duration = Duration::from_secs(240);

/// Recovery times in milliseconds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecoveryTimes {
    milliseconds: Vec<u64>,
}

impl RecoveryTimes {
    /// Returns the median, or 0 if there are no measurements.
    pub fn median_ms(&self) -> u64 {
        let mut sorted = self.milliseconds.clone();
        sorted.sort_unstable();
        sorted.get(sorted.len() / 2).copied().unwrap_or(0)
    }
}

impl fmt::Display for RecoveryTimes {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let most = self.milliseconds.iter().max().copied().unwrap_or(0);
        let least = self.milliseconds.iter().min().copied().unwrap_or(0);
        let count = self.milliseconds.len();
        write!(formatter, "{count} kills: median {} ms, least {least} ms, most {most} ms", self.median_ms())
    }
}

/// Repeatedly powers off the host with the most VMs. Measures the time from the view without that host to the last start on
/// another host, minus the fence agent's run time.
pub fn failover(lab: &Lab, kills: u32, progress: &mut dyn FnMut(&str)) -> Result<RecoveryTimes, LabError> {
    let state = |what: String| LabError::State(format!("the cluster does not settle: {what}"));
    let mut milliseconds = Vec::new();
    for number in 1..=kills {
        let machines = world::settle(lab, SETTLE_LIMIT).map_err(state)?;
        let hosts = lab.spec().hosts.iter().map(|host| host.name.as_str());
        let load = |host: &str| machines.0.values().filter(|(place, _)| place == host).count();
        let victim = hosts.max_by_key(|host| load(host)).unwrap_or_default().to_owned();
        if load(&victim) == 0 {
            return Err(LabError::State("no virtual machine runs: start the lab with --vms 4".to_owned()));
        }
        let since = world::wall_ms();
        lab.power().off(&victim)?;
        world::settle(lab, SETTLE_LIMIT).map_err(state)?;
        let events = world::events_since(lab, since);
        let took = recovery_ms(&events, &victim).ok_or_else(|| {
            LabError::State(format!("the event log does not show the recovery after the loss of {victim}"))
        })?;
        progress(&format!("kill {number}: {victim} with {} virtual machines: {took} ms", load(&victim)));
        milliseconds.push(took);
    }
    Ok(RecoveryTimes { milliseconds })
}

/// Returns the time from the first view without `victim` to the last resulting start, minus the fencing time.
fn recovery_ms(events: &[Event], victim: &str) -> Option<u64> {
    let lost =
        events.iter().find(|event| event.kind == EventKind::HostLost && event.subject == victim)?.wall_ms;
    let fenced =
        events.iter().find(|event| event.kind == EventKind::FenceResult && event.subject == victim)?;
    let started =
        events.iter().find(|event| event.kind == EventKind::FenceStart && event.subject == victim)?.wall_ms;
    let settled = events
        .iter()
        .find(|event| event.kind == EventKind::Settled && event.wall_ms >= fenced.wall_ms)?
        .wall_ms;
    let starts = events.iter().filter(|event| {
        event.kind == EventKind::Execute
            && event.operation.as_deref() == Some("start")
            && (fenced.wall_ms..=settled).contains(&event.wall_ms)
    });
    let last = starts.map(|event| event.wall_ms).max()?;
    // The fence agent's own time.
    let agent = fenced.took_ms.unwrap_or(fenced.wall_ms - started);
    Some((last - lost).saturating_sub(agent))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn event(wall_ms: u64, kind: &str, subject: &str) -> Event {
        let operation = (kind == "execute").then(|| "start".to_owned());
        Event { wall_ms, kind: kind.into(), subject: subject.to_owned(), operation, ..Event::default() }
    }

    #[test]
    fn the_fence_agents_time_is_taken_off() {
        let events = [
            event(100, "host-lost", "host2"),
            event(101, "fence-start", "host2"),
            Event { took_ms: Some(500), ..event(601, "fence-result", "host2") },
            event(605, "execute", "vm1"),
            event(610, "execute", "vm2"),
            event(900, "settled", ""),
            event(950, "execute", "vm3"),
        ];
        assert_eq!(recovery_ms(&events, "host2"), Some(10));
        assert_eq!(recovery_ms(&events[..2], "host2"), None);
    }

    #[test]
    fn the_median_is_the_middle_one() {
        assert_eq!(RecoveryTimes { milliseconds: vec![30, 10, 20] }.median_ms(), 20);
        assert_eq!(RecoveryTimes { milliseconds: vec![] }.median_ms(), 0);
    }
}
