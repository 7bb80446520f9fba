//! Gathers the facts for a drain, a reboot or an update from a running cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::time::UNIX_EPOCH;

use hafen_analysis::{Preview, preview};
use hafen_api::{HostReport, NodeState, ResourceReport, ResourceState};
use hafen_cib::Cib;
use hafen_cib::values::parse_boolean;
use hafen_procedures::maintenance::{
    ClusterFacts, FailedOperation, Finding, HostFacts, NoAnswer, Observer, Obstacle, Presence, ResourceFacts,
};
use hafen_scheduler::{ResourceStatus, Verb, resource_statuses};

use super::{GetMaintenanceFacts, ListErrors};
use crate::cluster::now;
use crate::migrations::operations;
use crate::tasks::Subject;
use crate::{Cluster, Failure, HostMode, Move, MovePreview, clear_moves, failure_words, is_fence_device};

/// The source of facts for one step.
pub(crate) struct ClusterObserver<'a> {
    pub(crate) cluster: &'a mut Cluster,
    pub(crate) task: String,
    /// The hosts' replies, since a check of all hosts needs each of them many times.
    hosts: BTreeMap<(String, u32), Result<HostFacts, NoAnswer>>,
}

/// Returns the name under which a host records a run of its update program, or an attempt to fail it.
pub(crate) fn run_name(task: &str, run: u32) -> String {
    format!("{task}-{run}")
}

impl<'a> ClusterObserver<'a> {
    pub(crate) fn new(cluster: &'a mut Cluster, task: String) -> Self {
        Self { cluster, task, hosts: BTreeMap::new() }
    }

    fn live_cib(&mut self) -> Result<Cib, Failure> {
        let mut cib = self.cluster.cib(true)?;
        hafen_cib::upgrade::upgrade(&mut cib);
        Ok(cib)
    }
}

fn no_answer(failure: Failure) -> NoAnswer {
    match failure {
        Failure::Unsupported { .. } => NoAnswer::Unsupported,
        other => NoAnswer::Failed(other.to_string()),
    }
}

fn presence(host: &HostReport) -> Presence {
    // A standby hides the maintenance in the state.
    let is_maintained =
        host.attributes.get("maintenance").and_then(|value| parse_boolean(value)) == Some(true);
    match host.state {
        _ if host.is_member() && is_maintained => Presence::Maintenance,
        NodeState::Online => Presence::Online,
        NodeState::Standby => Presence::Standby,
        NodeState::Maintenance => Presence::Maintenance,
        NodeState::Joining | NodeState::DaemonLost => Presence::Joining,
        NodeState::Offline => Presence::Offline,
        NodeState::Unclean | NodeState::Other(_) => Presence::Lost,
    }
}

fn resource(report: &ResourceReport) -> (String, ResourceFacts) {
    let state = report.resource_state();
    let facts = ResourceFacts {
        is_vm: report.virtual_machine,
        hosts: report.hosts.clone(),
        is_running: state == ResourceState::Running,
        is_changing: matches!(
            state,
            ResourceState::Starting | ResourceState::Stopping | ResourceState::Migrating
        ),
        reason: report.reason.clone(),
    };
    (report.id.clone(), facts)
}

impl Observer for ClusterObserver<'_> {
    type Error = Failure;

    fn now_ms(&self) -> u64 {
        UNIX_EPOCH.elapsed().map_or(0, |time| u64::try_from(time.as_millis()).unwrap_or(u64::MAX))
    }

    fn cluster(&mut self) -> Result<ClusterFacts, Failure> {
        // The tasks come first, so that the status is not older than the end of a migration.
        let open = self.cluster.tasks()?.into_iter().filter(|task| !task.state.is_ended());
        let busy = open.flat_map(|task| task.subjects).filter_map(|subject| match subject {
            Subject::Resource(id) => Some(id),
            _ => None,
        });
        let busy = busy.collect();
        let status = self.cluster.running()?.status()?;
        let failures = status.failed_operations.iter().map(|failure| FailedOperation {
            resource: failure.resource.clone(),
            host: failure.host.clone(),
            at: failure.at,
            text: failure_words(failure),
        });
        Ok(ClusterFacts {
            is_quorate: status.quorate && status.bus_lost.is_none(),
            hosts: status.hosts.iter().map(|host| (host.name.clone(), presence(host))).collect(),
            resources: status.resources.iter().map(resource).collect(),
            failures: failures.collect(),
            coordinator: status.coordinator,
            waiting_for: status.waiting_for,
            busy,
        })
    }

    fn host(&mut self, host: &str, run: u32) -> Result<HostFacts, NoAnswer> {
        let call = GetMaintenanceFacts { run: run_name(&self.task, run) };
        let known = self.hosts.entry((host.to_owned(), run));
        known.or_insert_with(|| self.cluster.call(host, &call).map_err(no_answer)).clone()
    }

    fn check(&mut self, host: &str) -> Result<Vec<Finding>, NoAnswer> {
        self.cluster.call(host, &ListErrors {}).map_err(no_answer)
    }

    fn obstacles(&mut self, host: &str) -> Result<Vec<Obstacle>, Failure> {
        let before = self.live_cib()?;
        if let Some(found) = crate::fallback_links::in_use_in(&before) {
            return Ok(vec![Obstacle { resource: String::new(), can_stop: false, text: found.text() }]);
        }
        let mut draft = Cluster::of_draft(before.clone());
        draft.set_host_mode(&[host], HostMode::Standby)?;
        Ok(obstacles(&before, &preview(&before, &draft.cib(true)?, now()), host))
    }

    fn started(&mut self) -> Result<BTreeSet<(String, String)>, Failure> {
        let cib = self.cluster.cib(true)?;
        // A stop replaces the record of the start, and an arriving migration writes none.
        let starts = operations(&cib).filter(|(.., one)| {
            one.attribute("operation") == Some("start") && one.attribute("rc-code") == Some("0")
        });
        let pairs = starts.filter_map(|(state, resource, _)| {
            Some((resource.to_owned(), state.attribute("uname")?.to_owned()))
        });
        Ok(pairs.collect())
    }

    fn live_moves(&mut self, wanted: &[(String, String)]) -> Result<Vec<(String, String)>, Failure> {
        let before = self.live_cib()?;
        let (mut draft, mut accepted) = (Cluster::of_draft(before.clone()), Vec::new());
        let mut together = before.clone();
        for (vm, host) in wanted {
            // A move would replace the constraints of an administrator's own move or ban.
            if !clear_moves(&mut before.clone(), vm, None, None).is_empty() {
                continue;
            }
            let Ok(MovePreview::Yes(effects)) = draft.preview_move(vm, host) else { continue };
            let mut with = together.clone();
            let preferred = Some(host.clone());
            Move { resource: vm.clone(), role: "Started", end: None, preferred, banned: None }.put(&mut with);
            let moves: Vec<_> = accepted.iter().cloned().chain([(vm.clone(), host.clone())]).collect();
            if effects.leaves.is_empty() && are_live(&before, &preview(&before, &with, now()), &moves) {
                (accepted, together) = (moves, with);
            }
        }
        Ok(accepted)
    }
}

/// Whether a preview migrates each VM to its target, and interrupts nothing but fence devices.
fn are_live(cib: &Cib, preview: &Preview, moves: &[(String, String)]) -> bool {
    let migrations = || preview.consequences.iter().filter(|one| one.is(Verb::Migrate) && !one.is_blocked);
    let migrates = |(vm, host): &(String, String)| {
        migrations().any(|one| one.subject == *vm && one.to.as_ref() == Some(host))
    };
    // A fence device has no stickiness by default, so it moves to whichever host has the fewest resources.
    let is_device = |id: &str| cib.resource(id).is_some_and(|one| one.is_fencing_device());
    let is_harmless = preview.consequences.iter().all(|one| !one.interrupts || is_device(&one.subject));
    moves.iter().all(migrates) && is_harmless && preview.leaves_nowhere().next().is_none()
}

/// Returns what speaks against the previewed standby of a host. A resource that is not a VM may restart on another host.
fn obstacles(cib: &Cib, preview: &Preview, host: &str) -> Vec<Obstacle> {
    let all = resource_statuses(cib, now());
    let vms: BTreeSet<String> = hafen_vm_config::virtual_machines(cib).into_iter().map(|vm| vm.id).collect();
    let here = || all.iter().filter(|one| one.is_primitive && one.hosts.iter().any(|on| on == host));
    // An instance of a clone, or a fence device that may not run on the host that it fences, is expected to stop.
    let is_spare = |one: &ResourceStatus| {
        let mut parents = std::iter::successors(Some(one), |one| all.get(one.parent?));
        is_fence_device(one)
            || parents.any(|parent| parent.is_clone && parent.hosts.iter().any(|on| on != host))
    };
    let mut found = BTreeMap::new();
    for one in preview.consequences.iter().filter(|one| one.interrupts && vms.contains(&one.subject)) {
        let text = match (one.is(Verb::Move), one.specific_reason()) {
            (true, None) => format!("{} cannot migrate live, and would be restarted", one.subject),
            (true, Some(reason)) => format!("{} would be restarted, due to {reason}", one.subject),
            (false, _) => format!("{} would be interrupted ({one})", one.subject),
        };
        found.insert(&one.subject, Obstacle { resource: one.subject.clone(), can_stop: true, text });
    }
    for idle in preview.leaves_nowhere() {
        let is_it = |one: &&ResourceStatus| one.id == idle.resource || one.name == idle.resource;
        if vms.contains(&idle.resource) || !all.iter().find(is_it).is_some_and(is_spare) {
            found.insert(
                &idle.resource,
                Obstacle { resource: idle.resource.clone(), can_stop: true, text: idle.to_string() },
            );
        }
    }
    for one in here().filter(|one| one.is_unmanaged) {
        let text = format!("{} stays, because it is unmanaged, blocked or in maintenance", one.id);
        found.insert(&one.id, Obstacle { resource: one.id.clone(), can_stop: false, text });
    }
    found.into_values().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a cluster of the hosts `a` and `b`. The resources of the crm text run on `a`, and are known to be stopped on `b`.
    fn cluster(text: &str) -> Cluster {
        let mut cib = Cib::new();
        let text = format!(
            "node 1: a\nnode 2: b\nproperty stonith-enabled=false\nrsc_defaults resource-stickiness=100\n{text}"
        );
        let parsed = hafen_crm_language::parse(&text).expect("a text");
        hafen_crm_language::apply(&mut cib, &parsed, hafen_crm_language::Mode::Update).expect("it fits");
        let state = |id: u8, name: &str, operation: &str, rc: u8| {
            let key = format!("1:1:{rc}:00000000-0000-0000-0000-000000000001");
            let history = cib.primitives().map(|one| {
                let (id, agent) = (one.id(), one.element());
                let [class, kind] = ["class", "type"].map(|name| agent.attribute(name).unwrap_or_default());
                let provider = agent.attribute("provider").map(|name| format!(r#"provider="{name}""#)).unwrap_or_default();
                format!(
                    r#"<lrm_resource id="{id}" class="{class}" {provider} type="{kind}"><lrm_rsc_op id="{id}_last_0"
                    operation_key="{id}_{operation}_0" operation="{operation}" call-id="2" rc-code="{rc}" op-status="0" interval="0"
                    transition-key="{key}" transition-magic="0:{rc};{key}"/></lrm_resource>"#
                )
            });
            format!(
                r#"<node_state id="{id}" uname="{name}" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="{id}">
                <lrm_resources>{}</lrm_resources></lrm></node_state>"#,
                history.collect::<Vec<_>>().concat()
            )
        };
        let xml = format!(
            r#"<cib validate-with="pacemaker-4.0" admin_epoch="0" epoch="1" num_updates="0" have-quorum="1" dc-uuid="1">{}<status>{}{}</status></cib>"#,
            cib.configuration().expect("a configuration").to_xml(),
            state(1, "a", "start", 0),
            state(2, "b", "monitor", 7)
        );
        Cluster::of_draft(Cib::parse(&xml).expect("a CIB"))
    }

    const RESOURCES: &str = "primitive live ocf:hafen:qemu meta allow-migrate=true
primitive cold ocf:hafen:qemu
primitive tied ocf:hafen:qemu meta allow-migrate=true
primitive pinned ocf:hafen:qemu meta allow-migrate=true
primitive alone ocf:hafen:qemu meta is-managed=false
primitive address ocf:heartbeat:Dummy
primitive power stonith:fence_dummy
location tied-not-b tied -inf: b
location power-not-b power -inf: b
location cli-prefer-pinned pinned inf: a";

    #[test]
    fn only_what_a_drain_would_harm_or_leave_behind_is_an_obstacle() {
        let mut cluster = cluster(RESOURCES);
        let mut observer = ClusterObserver::new(&mut cluster, String::new());
        let found = observer.obstacles("a").expect("a preview");
        let wanted = [
            ("alone stays", false),
            ("cold cannot migrate live", true),
            ("tied would not run on any host", true),
        ];
        assert_eq!(found.len(), wanted.len(), "{found:?}");
        for (one, (words, can_stop)) in found.iter().zip(wanted) {
            assert!(one.text.starts_with(words) && one.can_stop == can_stop, "{one:?}");
            assert_eq!(words.split(' ').next(), Some(one.resource.as_str()));
        }
        let started = observer.started().expect("a history");
        assert_eq!(
            ["a", "b"].map(|host| started.contains(&("live".to_owned(), host.to_owned()))),
            [true, false]
        );
        assert_eq!(observer.obstacles("b").expect("a preview"), []);
    }

    #[test]
    fn a_vm_is_moved_back_only_live_and_not_against_a_constraint() {
        let wanted = ["cold", "live", "pinned", "tied", "gone"].map(|vm| (vm.to_owned(), "b".to_owned()));
        let moves = ClusterObserver::new(&mut cluster(RESOURCES), String::new()).live_moves(&wanted);
        assert_eq!(moves.expect("a preview"), [wanted[1].clone()]);
    }
}
