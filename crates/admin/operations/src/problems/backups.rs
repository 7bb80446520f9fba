//! Failed and overdue backups. All VMs of a target share a row, since they mostly share the cause.

use std::collections::BTreeMap;

use super::{Problem, Urgency, names};
use crate::Condition;
use crate::backups::{BackupState, JobKind};

/// The prefix of the kinds of these problems.
pub const BACKUP_PROBLEM: &str = "backup-";
const OVERDUE: &str = "backup-overdue";
/// Limit of the lines of details.
const DETAILS_MAXIMUM: usize = 20;

fn subject(state: &BackupState) -> &str {
    if state.kind == JobKind::Cluster { "the configuration" } else { &state.name }
}

/// Returns the problems, each with its target.
#[must_use]
pub fn backup_problems(states: &[BackupState], moment: &dyn Fn(u64) -> String) -> Vec<(String, Problem)> {
    let mut groups = BTreeMap::<(&'static str, &str), Vec<&BackupState>>::new();
    for state in states {
        let failed = match state.kind {
            JobKind::Vm | JobKind::Cluster => "backup-failed",
            JobKind::Verify => "backup-verify-failed",
            JobKind::TestRestore => "backup-test-failed",
            JobKind::Prune => "backup-prune-failed",
        };
        for kind in state.failure.iter().map(|_| failed).chain(state.is_overdue.then_some(OVERDUE)) {
            groups.entry((kind, &state.target)).or_default().push(state);
        }
    }
    let row = |((kind, target), all): ((&'static str, &str), Vec<&BackupState>)| {
        Some((target.to_owned(), problem(kind, &all, moment)?))
    };
    groups.into_iter().filter_map(row).collect()
}

fn problem(kind: &'static str, all: &[&BackupState], moment: &dyn Fn(u64) -> String) -> Option<Problem> {
    let newest = all.iter().max_by_key(|state| state.failure.as_ref().map(|failure| failure.at_s))?;
    let (target, what) = (&newest.target, names(&all.iter().map(|state| subject(state)).collect::<Vec<_>>()));
    let why = |state: &BackupState| match (&state.failure, state.last_good_s) {
        (Some(failure), _) if kind != OVERDUE => failure.message.trim_end_matches('.').to_owned(),
        (_, Some(good_s)) => format!("the last good one is from {}", moment(good_s.saturating_mul(1000))),
        (_, None) => "there is no good one".to_owned(),
    };
    let (cause, command) = match newest.kind {
        JobKind::Verify => (
            format!("The verification of the backups on {target} has failed"),
            "hafen backup verify".to_owned(),
        ),
        JobKind::Prune => {
            (format!("Old backups were not removed from {target}"), "hafen backup prune".to_owned())
        }
        JobKind::TestRestore => (
            format!("The test restore of {what} from {target} has failed"),
            format!("hafen backup test {}", newest.name),
        ),
        JobKind::Vm | JobKind::Cluster => (
            format!(
                "The backup of {what} to {target} {}",
                if kind == OVERDUE { "is overdue" } else { "has failed" }
            ),
            format!(
                "hafen backup run {}",
                if newest.kind == JobKind::Vm { &newest.name } else { "--cluster" }
            ),
        ),
    };
    let details = all.iter().filter(|_| all.len() > 1).take(DETAILS_MAXIMUM);
    Some(Problem {
        fix: format!("See `hafen backup status`. After a fix, run `{command} --target {target}`"),
        details: details.map(|state| format!("{}: {}", subject(state), why(state))).collect(),
        since_ms: newest
            .failure
            .as_ref()
            .filter(|_| kind != OVERDUE)
            .map(|failure| failure.at_s.saturating_mul(1000)),
        ..Problem::new(Urgency::Risk, Condition::Warn, kind, cause, why(newest))
    })
}
