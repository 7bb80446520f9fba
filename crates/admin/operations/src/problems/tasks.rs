//! Corrects the advice for states that a running task has caused. To follow the usual advice would disturb that task.

use hafen_api::StatusReport;
use hafen_api::tasks::{Subject, Task, TaskKind};

fn advice(task: &Task, what: &str) -> String {
    let Task { id, title, .. } = task;
    format!("The task \"{title}\" is running, and {what}. See `hafen task show {id}`")
}

/// Returns the advice for an offline host, if a task works on it.
pub(super) fn for_offline_host(status: &StatusReport, host: &str) -> Option<String> {
    let subjects = [Subject::AllHosts, Subject::Host(host.to_owned())];
    let task =
        status.host_tasks.iter().find(|task| subjects.iter().any(|one| task.subjects.contains(one)))?;
    Some(advice(task, "may have restarted it"))
}

/// Returns the advice for maintenance mode during a disruptive selftest.
pub(super) fn for_maintenance_mode(status: &StatusReport) -> Option<String> {
    let task = selftest(status).filter(|task| task.subjects.contains(&Subject::AllHosts))?;
    Some(advice(task, "uses that mode while it tries a fence device"))
}

pub(super) fn selftest(status: &StatusReport) -> Option<&Task> {
    status.host_tasks.iter().find(|task| task.kind == TaskKind::Selftest)
}

#[cfg(test)]
mod tests {
    use hafen_api::{GapExtent, HostReport, NodeState, ProtectionGap};
    use hafen_cib::Cib;
    use hafen_fix::Fix;

    use super::*;
    use crate::{ClusterSnapshot, problems};

    const CIB: &str = r#"<cib><configuration><resources><primitive id="hafen-selftest" class="ocf" provider="hafen" type="libvirt"/>
        </resources><constraints><rsc_location id="cli-prefer-hafen-selftest" rsc="hafen-selftest" node="a" score="INFINITY"/>
        </constraints></configuration></cib>"#;

    /// Returns the kind of each problem, with whether its advice names a task.
    fn advised(kind: TaskKind, subject: Subject) -> Vec<(&'static str, bool)> {
        let gap = ProtectionGap {
            extent: GapExtent::Off,
            what: "maintenance mode is on".into(),
            fix: "End it".into(),
            remedy: Some(Fix::set_property("maintenance-mode", "false")),
            host: None,
        };
        let status = StatusReport {
            quorate: true,
            coordinator: Some("a".into()),
            hosts: vec![HostReport { name: "b".into(), state: NodeState::Offline, ..HostReport::default() }],
            protection: vec![gap],
            host_tasks: vec![Task { kind, subjects: [subject].into(), ..Task::default() }],
            ..StatusReport::default()
        };
        let snapshot = ClusterSnapshot::of(status, &Cib::parse(CIB).expect("a CIB"), Vec::new(), 0);
        let mut all = problems(&snapshot, &|_| String::new());
        all.retain(|one| ["not-protected", "host", "move"].contains(&one.kind));
        all.iter()
            .map(|one| (one.kind, one.fix.contains("hafen task show") && one.remedy.is_none()))
            .collect()
    }

    #[test]
    fn only_what_a_task_can_have_caused_is_left_to_it() {
        let reboot = |host: &str| advised(TaskKind::RebootHost, Subject::Host(host.into()));
        assert_eq!(reboot("a"), [("not-protected", false), ("host", false), ("move", false)]);
        assert_eq!(reboot("b"), [("not-protected", false), ("host", true), ("move", false)]);
        assert_eq!(advised(TaskKind::Selftest, Subject::AllHosts), [("not-protected", true), ("host", true)]);
        assert_eq!(advised(TaskKind::Selftest, Subject::Site), [("not-protected", false), ("host", false)]);
    }
}
