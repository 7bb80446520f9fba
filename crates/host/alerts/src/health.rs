//! Alerts for lost storage, lost networks, failed guests and failed backups. They wait for no recovery, because the VMs are affected already.

use hafen_operations::{
    BACKUP_PROBLEM, ClusterSnapshot, GUEST_FAILED, NETWORK_LOST, Problem, STORAGE_LOST, Urgency,
    backup_problems, health_problems,
};

use crate::{Alert, AlertSeverity, AlertStatus};

/// Whether a cause is one of these.
pub(crate) fn is_key(key: &str) -> bool {
    key.starts_with(BACKUP_PROBLEM)
        || key
            .split_once('/')
            .is_some_and(|(kind, _)| [STORAGE_LOST, NETWORK_LOST, GUEST_FAILED].contains(&kind))
}

/// Returns the present faults, each with its key. That names the VM for a guest, the target for a backup, and the host otherwise.
pub(crate) fn causes(snapshot: &ClusterSnapshot) -> Vec<(String, Problem)> {
    let status = &snapshot.status;
    let all =
        status.hosts.iter().flat_map(|host| health_problems(status, snapshot.seen_at, Some(&host.name)));
    let keyed = |problem: Problem| {
        let name = problem.resource.as_ref().or(problem.host.as_ref())?;
        Some((format!("{}/{name}", problem.kind), problem))
    };
    let backups = backup_problems(&snapshot.backups, &crate::message::utc).into_iter();
    let backups = backups.map(|(target, problem)| (format!("{}/{target}", problem.kind), problem));
    all.filter(|problem| problem.urgency != Urgency::Leftover).filter_map(keyed).chain(backups).collect()
}

pub(crate) fn describe(snapshot: &ClusterSnapshot, causes: &[(String, Problem)], key: &str) -> Alert {
    let mut problems: Vec<&Problem> =
        causes.iter().filter(|(own, _)| own == key).map(|(_, problem)| problem).collect();
    problems.sort_by_key(|problem| problem.urgency);
    let Some(worst) = problems.first() else {
        let (kind, name) = key.split_once('/').unwrap_or_default();
        let is_member = snapshot.status.hosts.iter().any(|host| host.name == name && host.is_member());
        let summary = match kind {
            GUEST_FAILED => format!("the guest of {name} is no longer failing"),
            _ if kind.starts_with(BACKUP_PROBLEM) => {
                format!("the problem with the backups on {name} is over ({kind})")
            }
            _ if !is_member => format!("{name} is away, so its probes have ended"),
            STORAGE_LOST => format!("{name} no longer reports lost storage"),
            _ => format!("{name} no longer reports a lost network"),
        };
        return Alert { status: AlertStatus::Resolved, summary, ..Alert::default() };
    };
    let mut details: Vec<String> = problems.iter().map(|problem| problem.text()).collect();
    details.extend(worst.details.iter().cloned());
    details.extend((!worst.fix.is_empty()).then(|| format!("Next step: {}", worst.fix)));
    let severity =
        if worst.urgency < Urgency::Risk { AlertSeverity::Critical } else { AlertSeverity::Warning };
    Alert { severity, summary: worst.cause.clone(), details, ..Alert::default() }
}
