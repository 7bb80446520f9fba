//! Problems for the failed operations on record.

use std::collections::BTreeMap;

use hafen_api::{FailedOperation, OperationName};
use hafen_fix::Fix;
use hafen_scheduler::{execution_status, exit_status, readable};
use hafen_vm_config::PauseReason;

use super::{GUEST_FAILED, OfferedAction, Problem, ProblemSource, Urgency, names, remotes};
use crate::{ClusterSnapshot, Condition};

pub(super) fn problems(snapshot: &ClusterSnapshot, moment: &dyn Fn(u64) -> String, all: &mut Vec<Problem>) {
    let status = &snapshot.status;
    let is_own = |failure: &&FailedOperation| {
        !status.remote_nodes.iter().any(|node| remotes::is_part_of(node, failure))
    };
    // The monitor of a VM that is paused for lack of space also fails. The pause has its own row.
    let is_paused = |failure: &FailedOperation| {
        failure.interval_ms > 0
            && status
                .resources
                .iter()
                .any(|one| one.id == failure.resource && one.paused == Some(PauseReason::IoError))
    };
    let guests: Vec<Problem> = all.iter().filter(|problem| problem.kind == GUEST_FAILED).cloned().collect();
    for failures in alike(
        status
            .failed_operations
            .iter()
            .filter(is_own)
            .filter(|failure| !guests.iter().any(|guest| repeats(failure, guest)))
            .filter(|failure| !is_paused(failure) && !snapshot.is_superseded(failure)),
    ) {
        all.extend(of_failures(snapshot, &failures, moment));
    }
}

/// Whether a result is only the monitor's warning about a failed guest, which has its own row.
pub(super) fn repeats(failure: &FailedOperation, guest: &Problem) -> bool {
    const OCF_DEGRADED: i32 = 190;
    failure.rc == OCF_DEGRADED
        && guest.resource.as_ref() == Some(&failure.resource)
        && guest.host.as_ref() == Some(&failure.host)
}

/// Groups failures that differ only in their host, in order of first occurrence.
fn alike<'f>(failures: impl Iterator<Item = &'f FailedOperation>) -> Vec<Vec<&'f FailedOperation>> {
    fn kind(one: &FailedOperation) -> (&str, &OperationName, u64, i32, i32, &str) {
        (&one.resource, &one.task, one.interval_ms, one.rc, one.op_status, &one.reason)
    }
    let mut places = BTreeMap::new();
    let mut groups: Vec<Vec<&FailedOperation>> = Vec::new();
    for failure in failures {
        let place = *places.entry(kind(failure)).or_insert(groups.len());
        match groups.get_mut(place) {
            Some(group) => group.push(failure),
            None => groups.push(vec![failure]),
        }
    }
    groups
}

/// Returns the problem for one group of equal failures.
fn of_failures(
    snapshot: &ClusterSnapshot,
    failures: &[&FailedOperation],
    moment: &dyn Fn(u64) -> String,
) -> Option<Problem> {
    let first = failures.first()?;
    let mut its = snapshot.resources.iter().enumerate().filter(|(_, one)| one.history == first.resource);
    let known = its.next();
    // A failure counts as broken while it still affects the resource. Once that has recovered, it is only a leftover.
    let is_broken = known.into_iter().chain(its).any(|(at, one)| {
        let is_meant = |failure: &&FailedOperation| one.hosts.is_empty() || one.hosts.contains(&failure.host);
        snapshot.conditions.get(at) == Some(&Condition::Wrong) && failures.iter().any(is_meant)
    });
    let mut details = Vec::new();
    for failure in failures {
        let place = if failures.len() > 1 { format!("{}: ", failure.host) } else { String::new() };
        let when = moment(failure.at.saturating_mul(1000));
        let wrote = if failure.output.is_empty() { "; no output" } else { "; output:" };
        details.push(format!("{place}{when}, after {}{wrote}", readable(failure.took_ms)));
        details.extend(failure.output.lines().map(|line| format!("| {line}")));
    }
    let idle = snapshot.idle().map(|(resource, _)| resource).filter(|one| one.history == first.resource);
    let holds_up: Vec<String> = idle.map(|one| one.id.clone()).collect();
    let hosts: Vec<&str> = failures.iter().map(|failure| failure.host.as_str()).collect();
    let (urgency, condition) = match is_broken || first.task == OperationName::Stop || !holds_up.is_empty() {
        true => (Urgency::Stuck, Condition::Wrong),
        false => (Urgency::Leftover, Condition::Warn),
    };
    let (what, how) = words_on(first, &names(&hosts));
    let name = known.map(|(_, one)| one.name.clone());
    let cleans = name.as_ref().unwrap_or(&first.resource);
    let waits =
        snapshot.waits_for(cleans).map(|what| format!(". {cleans} waits for {what}")).unwrap_or_default();
    let how = how + &waits;
    let hint =
        Fix::CleanUp { resource: cleans.clone() }.hint(|command| format!("{command} once it is fixed"));
    Some(Problem {
        act: name.clone().map(|resource| OfferedAction::CleanUp { resource }),
        since_ms: failures.iter().map(|failure| failure.at.saturating_mul(1000)).min(),
        details,
        holds_up,
        resource: name,
        source: ProblemSource::Failures(failures.iter().copied().cloned().collect()),
        ..Problem::new(urgency, condition, "failure", format!("{what} failed"), how).with_hint(hint)
    })
}

/// Describes a failed operation in one line: the operation, its host, its result and the reason.
#[must_use]
pub fn failure_words(failure: &FailedOperation) -> String {
    let (what, how) = words_on(failure, &failure.host);
    format!("{what}: {how}")
}

fn words_on(failure: &FailedOperation, hosts: &str) -> (String, String) {
    let task = match (&failure.task, failure.interval_ms) {
        (OperationName::Monitor, 0) => "probe",
        (OperationName::ReportedFailure, _) => "external check",
        (task, _) => task.as_str(),
    };
    let how = match failure.op_status {
        0 => format!("{} ({})", exit_status(failure.rc), failure.rc),
        status => execution_status(status).to_owned(),
    };
    (format!("{task} of {} on {hosts}", failure.resource), with_reason(&how, &failure.reason))
}

/// Appends the reason to a result. A reason that begins with the result does not repeat it.
fn with_reason(result: &str, reason: &str) -> String {
    match reason.split_at_checked(result.len()) {
        Some((start, rest)) if start.eq_ignore_ascii_case(result) => format!("{result}{rest}"),
        _ if reason.is_empty() => result.to_owned(),
        _ => format!("{result}: {reason}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reason_does_not_repeat_the_result() {
        assert_eq!(with_reason("Timed out", "timed out after 700 ms"), "Timed out after 700 ms");
        assert_eq!(with_reason("Timed out", "nobody answered"), "Timed out: nobody answered");
        assert_eq!(with_reason("Timed out", ""), "Timed out");
    }
}
