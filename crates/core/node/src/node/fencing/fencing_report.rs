//! The fencing part of the status: one line for each host, leaving out failures that are resolved.

use std::collections::BTreeSet;

use hafen_api::{Advice, FailedOperation, GapExtent, ProtectionGap, failed_devices};
use hafen_fix::Fix;
use hafen_operation_name::OperationName;
use hafen_protocol::HostId;
use hafen_scheduler::date::Fields;

use crate::node::Node;
use crate::node::clients::advice::AdviceList;
use crate::node::clients::report::because;
use crate::replica::{FenceEntry, HostRecord, HostState};

/// Limit of the hosts whose last fencing the status shows.
const HOSTS_SHOWN: usize = 5;

impl Node {
    /// Returns the hosts that must be fenced but cannot be.
    pub(crate) fn unfenced_hosts(&self, advice_list: &mut AdviceList) -> Vec<ProtectionGap> {
        let due = self.sites_to_fence();
        let lost = self.replica.hosts.iter();
        let lost = lost.filter(|(host, record)| {
            matches!(record.state(), HostState::Unclean { .. }) || due.contains(host)
        });
        let gap = |(&host, record): (&HostId, &HostRecord)| {
            let (name, trouble) = (&record.uname, self.fencing_trouble(host)?);
            let way_out = match self.membership.in_ring(host) {
                true => format!(
                    "Corosync still sees {name}, so it is on. Start hafen on it. {}",
                    advice_list.add(Advice::Restart { host: name.clone() })
                ),
                false => advice_list.add(Advice::ConfirmOff { host: name.clone() }),
            };
            Some(ProtectionGap {
                extent: GapExtent::Off,
                what: format!(
                    "{name} is lost, and {trouble}. Until it is known to be off, nothing of it is recovered and {}",
                    if self.lost_hosts_are_known() {
                        "nothing that depends on that is started"
                    } else {
                        "no resource is started on any host"
                    }
                ),
                fix: format!("Repair its fence device. {way_out}"),
                remedy: None,
                host: Some(name.clone()),
            })
        };
        let mut gaps: Vec<ProtectionGap> = lost.filter_map(gap).collect();
        gaps.extend(self.unfenced_remotes(advice_list));
        let here = self.replica.hosts.keys().filter(|host| !self.is_away(**host));
        gaps.extend(here.filter_map(|&host| {
            let why = self.fencer.why_unfenceable(host).cloned().or_else(|| {
                let by_plan = self.failed_attempts(host).first()?.start.transition_key.is_some();
                by_plan.then(|| self.attempts_in_words(host))?
            })?;
            // The failure may have been cleaned up since.
            let failure = self.failure_that_fences(host)?;
            let (host, resource) = (self.replica.uname(host), &failure.resource);
            let clean_up = Fix::CleanUp { resource: resource.clone() };
            Some(ProtectionGap {
                extent: GapExtent::Off,
                what: format!(
                    "{host} has to be fenced, since {}, and {why}. Until then nothing of it is recovered",
                    words_of(&failure)
                ),
                fix: format!(
                    "Stop {resource} on {host} yourself, then run {clean_up}. {}",
                    advice_list.add(Advice::Restart { host: host.clone() })
                ),
                remedy: Some(clean_up),
                host: None,
            })
        }));
        gaps
    }

    /// Returns the failed operation for which a present host is fenced: a failed stop if there is one, else the latest failure.
    pub(crate) fn failure_that_fences(&self, host: HostId) -> Option<FailedOperation> {
        let name = self.replica.uname(host);
        let its = self.failed_operations().into_iter().filter(|failure| failure.host == name);
        its.max_by_key(|failure| (is_of_stop(failure), failure.at))
    }

    /// Returns the failed attempts to fence a host since the last success, newest first.
    fn failed_attempts(&self, host: HostId) -> Vec<&FenceEntry> {
        // Attempts from before the host rejoined do not count.
        let run = self.replica.hosts.get(&host).and_then(|record| record.incarnation);
        let session = self.replica.remote_name(host).map(|name| self.replica.last_session(name));
        let is_its = |FenceEntry { start, .. }: &&FenceEntry| {
            start.target == host
                && start.target_incarnation == run
                && session.is_none_or(|session| session == start.target_boot)
        };
        let its = self.replica.fence_history.iter().rev().filter(is_its);
        its.take_while(|entry| !entry.suffices(self.proof_minimum())).collect()
    }

    /// Returns the reason why a lost host is not fenced yet.
    pub(crate) fn fencing_trouble(&self, host: HostId) -> Option<String> {
        self.attempts_in_words(host).or_else(|| self.unfenceable(&self.replica.uname(host)))
    }

    fn attempts_in_words(&self, host: HostId) -> Option<String> {
        let failed = self.failed_attempts(host);
        let last = failed.first()?;
        let why = match &last.result.outcome {
            Ok(_) => "what its device proves is less than fencing-proof-minimum asks for".to_string(),
            Err(error) => error.clone(),
        };
        let times = if failed.len() == 1 { "once".to_string() } else { format!("{} times", failed.len()) };
        Some(format!("fencing it failed {times} ({why})"))
    }

    /// Returns the reason why no member can fence a host that must be fenced.
    fn unfenceable(&self, uname: &str) -> Option<String> {
        let has_to_be = self.fencing_enabled() && self.quorate() && self.replica.fencings.is_empty();
        has_to_be.then(|| self.choose_fencing(uname, "off").err())?
    }

    /// Returns the status lines for running fencings, then for each host's last one. Failures are left out once the host is back
    /// or removed.
    pub(crate) fn fencing_lines(&self) -> Vec<String> {
        let under_way = self.replica.fencings.values().map(|start| {
            let (action, target, by) =
                (&start.action, &start.target_uname, self.replica.uname(start.by.host));
            format!(
                "{action} of {target} is under way since {}, by {by}: {}",
                utc(start.wall_ms),
                start.cause
            )
        });
        let mut seen_targets = BTreeSet::new();
        let ended =
            self.replica.fence_history.iter().rev().filter(|entry| seen_targets.insert(entry.start.target));
        let lines = ended.filter_map(|entry| self.fencing_line(entry)).take(HOSTS_SHOWN);
        under_way.chain(lines).collect()
    }

    fn fencing_line(&self, last: &FenceEntry) -> Option<String> {
        let (start, at) = (&last.start, utc(last.result.wall_ms));
        let (action, target, cause) = (&start.action, &start.target_uname, &start.cause);
        let Err(error) = &last.result.outcome else {
            return Some(format!("{action} of {target} succeeded at {at} ({cause})"));
        };
        if !self.is_away(start.target) {
            return None;
        }
        let its = self.replica.fence_history.iter().rev().filter(|entry| entry.start.target == start.target);
        let when = match its.take_while(|entry| entry.result.outcome.is_err()).count() {
            1 => format!("at {at}"),
            times => format!("{times} times, last at {at}"),
        };
        Some(format!("{action} of {target} failed {when}: {error} ({cause})"))
    }

    /// Returns a line for each device whose last fencing failed, even if nothing waits for that fencing any more.
    pub(crate) fn failed_devices(&self) -> Vec<String> {
        let ended = self.replica.fence_history.iter();
        let ended = ended.map(|entry| (entry.start.target_uname.as_str(), entry.result.tried.as_slice()));
        let failed = failed_devices(ended).into_iter();
        let failed = failed.filter(|one| self.replica.cib().resource(&one.device).is_some());
        failed.map(|one| format!("{}. {}", one.what, one.hint)).collect()
    }

    /// Whether a configured host has no daemon in the cluster, or a remote node's state is unknown.
    fn is_away(&self, host: HostId) -> bool {
        let record = self.replica.hosts.get(&host);
        record.is_some_and(|record| !matches!(record.state(), HostState::Member | HostState::Joining))
            || self.replica.remote_name(host).is_some_and(|name| self.is_state_unknown(name))
    }
}

pub(super) fn is_of_stop(failure: &FailedOperation) -> bool {
    failure.task == OperationName::Stop
}

/// Describes a failed operation as the reason for a fencing.
pub(super) fn words_of(failure: &FailedOperation) -> String {
    let FailedOperation { task, resource, reason, .. } = failure;
    format!("{task} of {resource} failed on it{}", because(reason))
}

/// Formats milliseconds since the Unix epoch as a UTC date and time.
fn utc(wall_ms: u64) -> String {
    let Fields { year, month, monthday, hour, minute, second, .. } =
        Fields::of(i64::try_from(wall_ms / 1000).unwrap_or(i64::MAX));
    format!("{year}-{month:02}-{monthday:02} {hour:02}:{minute:02}:{second:02} UTC")
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_time_is_shown_with_its_zone() {
        assert_eq!(super::utc(1_795_365_898_042), "2026-11-22 16:44:58 UTC");
    }
}
