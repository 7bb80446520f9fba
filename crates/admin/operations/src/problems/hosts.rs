//! Problems for lost hosts, with the progress of their fencing and the resources that wait for it, and for failed fencings.

use std::collections::BTreeSet;

use hafen_api::{FenceOutcome, FenceRecord, HostReport, LEFT_RUNNING, NodeState};
use hafen_fix::Fix;

use super::{OfferedAction, Problem, Urgency, names, tasks};
use crate::snapshot::condition_of_host;
use crate::{ClusterSnapshot, Condition};

pub(super) fn problems(snapshot: &ClusterSnapshot, moment: &dyn Fn(u64) -> String, all: &mut Vec<Problem>) {
    let status = &snapshot.status;
    all.extend(last_one(&status.hosts));
    all.extend(snapshot.cordoned.iter().map(|host| cordon_problem(host)));
    for host in &status.hosts {
        let condition = condition_of_host(host);
        match condition {
            // Without quorum, this host can neither know the other's state nor recover anything. The missing quorum is the
            // problem.
            Condition::Wrong
                if host.state == NodeState::Unclean
                    && !snapshot.sees_all()
                    && !is_seen_to(snapshot, host) => {}
            Condition::Wrong => all.push(lost(snapshot, host, moment)),
            Condition::Warn | Condition::Busy => {
                let is_joining = condition == Condition::Busy;
                let (urgency, kind) =
                    if is_joining { (Urgency::Recovering, "joining") } else { (Urgency::Risk, "host") };
                let cause = format!("{} is {}", host.name, host.state);
                let problem = Problem::new(urgency, condition, kind, cause, &host.reason);
                let is_away = host.state == NodeState::Offline && snapshot.sees_all();
                let fix = is_away.then(|| {
                    tasks::for_offline_host(status, &host.name)
                        .unwrap_or_else(|| "Start it, or fix its network: it joins by itself".to_owned())
                });
                all.push(Problem { host: Some(host.name.clone()), fix: fix.unwrap_or_default(), ..problem });
            }
            _ => {}
        }
    }
    // Only the newest fencing of each host counts. That of a lost host is in the host's row, and an ended one is irrelevant once
    // the host is back.
    let mut seen = BTreeSet::new();
    for record in snapshot.fencings.iter().rev() {
        if !seen.insert(&record.target) || record.outcome == FenceOutcome::Succeeded {
            continue;
        }
        let host = snapshot.nodes().find(|host| host.name == record.target);
        let is_listed = host.is_some_and(|host| condition_of_host(host) == Condition::Wrong);
        let is_back = host.is_some_and(|host| host.state != NodeState::Offline);
        if is_listed || is_back && record.outcome != FenceOutcome::Pending {
            continue;
        }
        let (condition, cause) = fencing_words(record);
        let is_pending = record.outcome == FenceOutcome::Pending;
        let urgency = if is_pending { Urgency::Recovering } else { Urgency::Leftover };
        let target = record.target.clone();
        all.push(Problem {
            details: fencing_details(record, moment),
            since_ms: Some(record.began_ms),
            act: (!is_pending).then(|| OfferedAction::ForgetFencings { host: target.clone() }),
            host: Some(target),
            ..Problem::new(urgency, condition, "fencing", cause, "")
        });
    }
}

/// Describes a cordoned host.
#[must_use]
pub fn cordon_problem(host: &str) -> Problem {
    let cause = format!("{host} is cordoned, and gets VMs only by a move or as the last resort");
    Problem {
        host: Some(host.to_owned()),
        fix: format!("When you trust it again, run `hafen node uncordon {host}`"),
        ..Problem::new(Urgency::Risk, Condition::Warn, "cordoned", cause, "")
    }
}

/// Whether a lost host is being fenced, or could not be fenced.
pub(super) fn is_seen_to(snapshot: &ClusterSnapshot, host: &HostReport) -> bool {
    let last = snapshot.fencings.iter().rev().find(|record| record.target == host.name);
    let is_tried = last.is_some_and(|record| record.outcome != FenceOutcome::Succeeded);
    let mut gaps = snapshot.status.protection.iter();
    is_tried || gaps.any(|gap| gap.host.as_ref() == Some(&host.name))
}

/// Returns a problem if only one host may run resources, because others are in standby.
fn last_one(hosts: &[HostReport]) -> Option<Problem> {
    let named = |state: NodeState| -> Vec<&str> {
        hosts.iter().filter(|host| host.state == state).map(|host| host.name.as_str()).collect()
    };
    let (standby, online) = (named(NodeState::Standby), named(NodeState::Online));
    let (Some(first), [last]) = (standby.first(), online.as_slice()) else { return None };
    let cause = format!("{last} is the only host that may run resources: if it fails, nothing runs");
    let why = format!("in standby: {}", names(&standby));
    let hint = Fix::EndStandby { host: (*first).to_owned() }
        .hint(|command| format!("{command} when its maintenance is over"));
    Some(Problem::new(Urgency::Risk, Condition::Warn, "last-host", cause, why).with_hint(hint))
}

/// Returns the problem for a host that is gone and not known to be off, or whose daemon is gone.
pub(super) fn lost(snapshot: &ClusterSnapshot, host: &HostReport, moment: &dyn Fn(u64) -> String) -> Problem {
    let name = &host.name;
    let status = &snapshot.status;
    let gap = status.protection.iter().find(|gap| gap.host.as_ref() == Some(name));
    let record = snapshot.fencings.iter().rev().find(|record| record.target == *name);
    let record = record.filter(|record| record.outcome != FenceOutcome::Succeeded);
    let its = snapshot.fencings.iter().rev().filter(|record| record.target == *name);
    let first_try = its.take_while(|record| record.outcome != FenceOutcome::Succeeded).last();
    let mut why = host.reason.clone();
    if let Some(record) = record {
        let (_, words) = fencing_words(record);
        why = if why.is_empty() { words } else { format!("{why}; {words}") };
    }
    // A host that is cut off cannot know that another host's resources are down. Those of a host without a daemon keep running.
    let down =
        snapshot.lost_with(name).filter(|_| snapshot.sees_all() && host.state != NodeState::DaemonLost);
    let mut holds_up: Vec<String> = down.map(|resource| resource.id.clone()).collect();
    if gap.is_some() {
        let waits = snapshot.idle().filter(|(resource, _)| snapshot.failures_of(resource).next().is_none());
        holds_up.extend(waits.map(|(resource, _)| resource.id.clone()));
    }
    // A daemon that was stopped does not come back by itself.
    let waits = host.state == NodeState::DaemonLost && host.attributes.contains_key(LEFT_RUNNING);
    let special = record.and_then(|record| special_fix(snapshot, record));
    let urgency =
        if gap.is_some() || waits || special.is_some() { Urgency::Human } else { Urgency::Recovering };
    let cause = match host.state {
        NodeState::DaemonLost => format!("the daemon of {name} is lost"),
        _ => format!("{name} is lost"),
    };
    Problem {
        holds_up,
        since_ms: first_try.map(|record| record.began_ms),
        fix: special.or_else(|| gap.map(|gap| gap.fix.clone())).unwrap_or_default(),
        details: record.map(|record| fencing_details(record, moment)).unwrap_or_default(),
        host: Some(name.clone()),
        ..Problem::new(urgency, Condition::Wrong, "host-lost", cause, why)
    }
}

/// Returns the next step if no device is broken: an operator has to fence the host, or the device's proof is too weak.
fn special_fix(snapshot: &ClusterSnapshot, record: &FenceRecord) -> Option<String> {
    let target = &record.target;
    if record.outcome == FenceOutcome::TooWeak {
        return Some(format!(
            "Its fence device proves less than the property fencing-proof-minimum requires: add one that cuts the power. \
             Only if you have seen that {target} has no power: `hafen fence confirm {target}`"
        ));
    }
    let agents =
        snapshot.status.resources.iter().filter_map(|resource| resource.agent.strip_prefix("stonith:"));
    let by =
        record.by.as_ref().filter(|_| agents.collect::<BTreeSet<_>>() == BTreeSet::from(["meatware"]))?;
    Some(format!(
        "Cut the power of {target}. Only then run `hafen fence confirm {target}`, or on {by} `meatclient -c {target}`"
    ))
}

/// Describes a fencing in one line.
#[must_use]
pub fn fencing_words(record: &FenceRecord) -> (Condition, String) {
    let FenceRecord { target, action, .. } = record;
    let by = match &record.by {
        Some(host) => format!(", by {host}"),
        None if record.proof.is_some() => ", confirmed by an administrator".to_owned(),
        None => String::new(),
    };
    let error = record.error.as_ref().map_or_else(String::new, |error| format!(": {error}"));
    match record.outcome {
        FenceOutcome::Pending => {
            (Condition::Busy, format!("fencing of {target} ({action}) is in progress{by}"))
        }
        FenceOutcome::Succeeded => (Condition::Good, format!("fencing of {target} ({action}) succeeded{by}")),
        FenceOutcome::TooWeak => {
            let text = format!("fencing of {target} ({action}) did not prove that it is off{by}{error}");
            (Condition::Wrong, text)
        }
        FenceOutcome::Failed => {
            (Condition::Wrong, format!("fencing of {target} ({action}) failed{by}{error}"))
        }
        FenceOutcome::Unknown => {
            (Condition::Warn, format!("fencing of {target} ({action}): result unknown{by}{error}"))
        }
    }
}

/// Returns the reason and times of a fencing, and the devices' replies.
#[must_use]
pub fn fencing_details(record: &FenceRecord, moment: &dyn Fn(u64) -> String) -> Vec<String> {
    let mut details = vec![format!("reason: {}", record.cause)];
    details.extend(record.origin.as_ref().map(|origin| format!("requested by {origin}")));
    let ended = record.ended_ms.map_or_else(String::new, |at| format!(", ended {}", moment(at)));
    details.push(format!("started {}{ended}", moment(record.began_ms)));
    for tried in &record.tried {
        let word = if tried.succeeded { "succeeded" } else { "failed" };
        details.push(format!("device {} {word}: {}", tried.device, tried.answer));
    }
    details
}
