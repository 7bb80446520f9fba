//! Builds the status report for clients.

use std::ops::Bound;

use hafen_analysis::{Gap, GapSeverity, protection};
use hafen_api::{
    Absence, Advice, FailedOperation, GapExtent, HostReport, LEFT_RUNNING, NodeState, ProofLevel,
    ProtectionGap, ResourceReport, ResourceState, StatusReport,
};
use hafen_cib::{Cib, Element};
use hafen_operation_name::OperationName;
use hafen_protocol::message::{HostStatus, PROTOCOL_VERSION, ResourceHistory, VmUsage};
use hafen_protocol::{CopyOnChange, HostId};
use hafen_scheduler::{left_alone, leftovers};
use hafen_vm_config::{VmAgent, is_stopped_by_guest, is_template};

use super::advice::AdviceList;
use crate::membership::Phase;
use crate::node::Node;
use crate::replica::copies::CopyReport;
use crate::replica::{HostRecord, HostState};
use crate::{fence_devices, history};

impl Node {
    /// The state of the cluster as this member sees it.
    pub fn report(&self) -> StatusReport {
        let mut advice_list = AdviceList::default();
        let brief = self.brief_report(&mut advice_list);
        // Every member can compute these gaps. Only the coordinator knows the other problems that a plan finds.
        let live = self.live_cib();
        let mut gaps = self.unfenced_hosts(&mut advice_list);
        gaps.extend(protection(&live, self.now.epoch_seconds()).into_iter().map(to_report));
        let warnings = self.warning_lines(&live, &gaps, &mut advice_list);
        StatusReport {
            stops_in_seconds: self.stops_in_seconds(),
            on_disk: self.storage.failure().is_none().then(|| self.storage.is_durable()),
            transition: self.transition_report(),
            remote_nodes: self.remote_reports(),
            fencings: self.fencing_lines(),
            failures: self.failure_lines(),
            leftovers: self.leftover_lines(),
            warnings,
            former_host_warnings: self.former_host_warnings(&mut AdviceList::default()),
            protection: gaps,
            alarms: self.open_alarms(),
            advice: advice_list.0,
            runs_tasks: self.task_link.version().is_some(),
            halted_tasks: self.task_link.halted().to_vec(),
            host_tasks: self.task_link.on_hosts().to_vec(),
            ..brief
        }
    }

    /// The states of hosts and resources, without the parts of the report that need the status as XML.
    pub(super) fn brief_report(&self, advice_list: &mut AdviceList) -> StatusReport {
        let waiting_for = self.waiting_for(advice_list);
        let hosts = self.replica.hosts.iter();
        let hosts = hosts.map(|(id, record)| self.host_report(*id, record)).collect();
        StatusReport {
            host: self.identity.uname.clone(),
            cluster: self.settings.cluster.clone(),
            coordinator: self.membership.coordinator.map(|member| self.replica.uname(member.host)),
            quorate: self.quorate(),
            bus_lost: self.link.outage().map(str::to_owned),
            waiting_for,
            version: self.replica.cib().version().to_string(),
            digest: self.replica.digest().to_string(),
            hosts,
            resources: self.resource_reports(),
            lease: self.lease_status(),
            failed_operations: self.failed_operations(),
            health: self.health_status(),
            ..StatusReport::default()
        }
    }

    /// Returns only the advice of the status report.
    pub fn advice(&self) -> Vec<Advice> {
        let mut advice_list = AdviceList::default();
        self.waiting_for(&mut advice_list);
        self.unfenced_hosts(&mut advice_list);
        self.member_warnings(&mut advice_list);
        advice_list.0
    }

    fn waiting_for(&self, advice_list: &mut AdviceList) -> Option<String> {
        if let Some(reason) = self.link.outage() {
            let doing = if self.link.is_alone() {
                "; meanwhile this host does what no-quorum-policy says"
            } else {
                ""
            };
            return Some(format!("the cluster's messaging: {reason}{doing}"));
        }
        let text = match self.membership.phase {
            Phase::Detached => "the cluster's messaging".to_string(),
            Phase::AwaitingHellos => {
                let missing = self.membership.missing();
                let names: Vec<String> =
                    missing.iter().map(|member| self.replica.uname(member.host)).collect();
                format!("the hello of {}", names.join(", "))
            }
            Phase::Copying => "the coordinator's copy of the cluster's state".to_string(),
            Phase::Synchronised if self.membership.coordinator.is_none() => {
                "a writable disk, without which no coordinator can be elected".to_string()
            }
            Phase::Synchronised if self.requests.is_settled() => return None,
            Phase::Synchronised if self.quorum.quorate() == Some(false) && !self.replica.startup_complete => {
                format!("quorum: {}", self.without_quorum(advice_list))
            }
            Phase::Synchronised if let Some(name) = self.awaited_host() => {
                format!("the daemon of {name} to report what runs there")
            }
            Phase::Synchronised if !self.fencer.held_back().is_empty() => {
                let held = self.fencer.held_back().iter();
                let reasons = held.map(|(&host, why)| {
                    let host = self.replica.uname(host);
                    format!("{why}. Start {host}. {}", self.way_out_without(&host, advice_list))
                });
                reasons.collect::<Vec<String>>().join("; ")
            }
            Phase::Synchronised => match (self.replica.fencings.values().next(), self.lost_host()) {
                (Some(start), _) => format!("fencing of {}", start.target_uname),
                (None, Some(name)) => format!("{name} to be fenced, or known to be off"),
                (None, None) => self.plan_wait(),
            },
        };
        Some(text)
    }

    /// Returns an unclean host, if it blocks the start of resources.
    fn lost_host(&self) -> Option<&str> {
        let lost = |record: &&HostRecord| matches!(record.state(), HostState::Unclean { .. });
        let record = self.replica.hosts.values().find(lost);
        record.filter(|_| self.fencing_enabled() && self.quorate()).map(|record| record.uname.as_str())
    }

    fn host_report(&self, host: HostId, record: &HostRecord) -> HostReport {
        let permanent = self.node_attributes(&record.uname);
        let has = |name: &str| {
            let mut values = permanent.get(name).into_iter().chain(record.status.attributes.get(name));
            values.any(|value| hafen_cib::values::parse_boolean(value) == Some(true))
        };
        let hangs = self.membership.silent.contains(&host);
        let (state, reason) = match record.state() {
            HostState::Unseen => (NodeState::Offline, "not seen since the cluster started".to_string()),
            HostState::Joining => (NodeState::Joining, "it catches up with the coordinator".to_string()),
            HostState::Member if has("standby") => (NodeState::Standby, String::new()),
            HostState::Member if has("maintenance") => (NodeState::Maintenance, String::new()),
            HostState::Member => (NodeState::Online, String::new()),
            HostState::DaemonLost if hangs => {
                (NodeState::DaemonLost, "its daemon hangs, and is restarted within a minute".to_string())
            }
            HostState::DaemonLost if let Some(left) = record.status.attributes.get(LEFT_RUNNING) => (
                NodeState::DaemonLost,
                format!(
                    "its daemon was stopped while it ran {left}, which nothing monitors or recovers now: start hafen on it again"
                ),
            ),
            HostState::DaemonLost if self.membership.in_ring(host) => {
                (NodeState::DaemonLost, "its host is in the ring, its daemon is not".to_string())
            }
            HostState::DaemonLost => (
                NodeState::DaemonLost,
                "it may be on again with a VM that migrated to it, and its daemon is not here yet"
                    .to_string(),
            ),
            HostState::Unclean { cause } => {
                let hint = if hangs { ": restart hafen on it" } else { "" };
                let trouble = self.fencing_trouble(host).map_or("", |_| "; it could not be fenced");
                (NodeState::Unclean, format!("{cause}{hint}{trouble}"))
            }
            HostState::Down { proof: None } => (NodeState::Offline, "it left in good order".to_string()),
            HostState::Down { proof: Some(ProofLevel::None) } => {
                (NodeState::Offline, "its fence device reports it as off, without proof".to_string())
            }
            HostState::Down { proof: Some(ProofLevel::Human) } => {
                (NodeState::Offline, "an operator has confirmed that it is off".to_string())
            }
            HostState::Down { proof: Some(_) } => {
                (NodeState::Offline, "it was fenced and has not come back".to_string())
            }
        };
        let mut attributes = permanent;
        attributes.extend(record.status.attributes.clone());
        let defects = (self.membership.other_protocol(host), self.membership.failed_disks.get(&host));
        let reason = match defects {
            (Some(version), _) => format!(
                "its daemon speaks protocol {version}, this cluster {PROTOCOL_VERSION}: install the cluster's version of \
                 hafen on it"
            ),
            (None, Some(why)) => format!("its disk does not take writes: {why}"),
            (None, None) => reason,
        };
        let usage = self.usage_of(host);
        HostReport {
            name: record.uname.clone(),
            id: host.0,
            state,
            reason,
            absence: absence(record.state()).filter(|_| matches!(defects, (None, None))),
            attributes,
            up_seconds: usage.map(|usage| usage.up_seconds),
            cpu_percent: usage.map(|usage| usage.cpu_percent),
            memory_mib: usage.map(|usage| usage.memory_mib),
            available_mib: usage.map(|usage| usage.available_mib),
            links: Vec::new(),
            unprotected_vms: Vec::from_iter(CopyReport::of(record).unwrap_or_default().unprotected),
        }
    }

    pub(super) fn node_attributes(&self, uname: &str) -> std::collections::BTreeMap<String, String> {
        let Some(nodes) = self.replica.cib().nodes() else { return std::collections::BTreeMap::new() };
        nodes
            .children()
            .filter(|node| node.attribute("uname") == Some(uname))
            .flat_map(|node| node.children_named("instance_attributes"))
            .flat_map(|set| set.children_named("nvpair"))
            .filter_map(|pair| {
                Some((pair.attribute("name")?.to_string(), pair.attribute("value")?.to_string()))
            })
            .collect()
    }

    fn resource_reports(&self) -> Vec<ResourceReport> {
        let Some(resources) = self.replica.cib().resources() else { return Vec::new() };
        let primitives = resources.descendants().filter(|element| element.name() == "primitive");
        let (unseen, waits) = (self.unseen_hosts(), self.waits(0));
        let findings: Vec<_> =
            self.replica.copy_reports().filter(|(_, report)| !report.paused.is_empty()).collect();
        let configured = primitives.map(|primitive| {
            let agent = hafen_vm_config::agent_name(self.replica.cib(), primitive);
            let mut report = self.resource_report(primitive.id().unwrap_or_default(), agent, &unseen);
            let resource = self.replica.cib().resource(&report.id);
            report.template = resource.is_some_and(is_template);
            if report.state == ResourceState::Stopped && resource.is_some_and(is_stopped_by_guest) {
                "shut down from inside the guest".clone_into(&mut report.reason);
            }
            let used = self.usage_of_vm(primitive, &report.hosts);
            let (cpu_percent, memory_mib) =
                (used.map(|used| used.cpu_percent), used.map(|used| used.memory_mib));
            let is_wanted = || {
                let role = resource.and_then(|one| one.meta("target-role"));
                !role.is_some_and(|role| role.eq_ignore_ascii_case("Stopped"))
            };
            let is_idle = matches!(
                report.state,
                ResourceState::Stopped | ResourceState::Failed | ResourceState::Unknown
            );
            let waits_for = waits.get(report.id.as_str()).filter(|_| is_idle && is_wanted()).cloned();
            let here = findings.iter().filter(|(host, _)| report.hosts.contains(&self.replica.uname(*host)));
            let paused = here.filter_map(|(_, found)| found.paused.get(&report.id).copied()).next();
            let paused = paused.filter(|_| report.state == ResourceState::Running);
            let migrates_to = self.migration_target(&report);
            ResourceReport { cpu_percent, memory_mib, waits_for, paused, migrates_to, ..report }
        });
        let implied = self.replica.properties().replicas.iter().flat_map(|replica| {
            let address = replica.address.iter().map(|address| (address, "IPaddr2"));
            std::iter::once((&replica.container, replica.agent.as_str())).chain(address)
        });
        let implied =
            implied.map(|(id, agent)| self.resource_report(id, format!("ocf:heartbeat:{agent}"), &unseen));
        configured.chain(implied).collect()
    }

    fn migration_target(&self, report: &ResourceReport) -> Option<String> {
        if report.state != ResourceState::Migrating {
            return None;
        }
        let histories =
            self.replica.node_entries().filter_map(|entry| entry.status.resources.get(&report.id));
        let mut orders = histories.flat_map(|history| history.pending.values());
        let order = orders.find(|order| order.task == OperationName::MigrateTo)?;
        order.meta.get("migrate_target").cloned()
    }

    /// Returns the hosts that may run anything unknown to this one: those that it does not see while it has no quorum.
    fn unseen_hosts(&self) -> Vec<&str> {
        let is_unseen = |record: &&HostRecord| {
            matches!(record.state(), HostState::Unseen | HostState::Unclean { .. }) && !self.quorate()
        };
        self.replica.hosts.values().filter(is_unseen).map(|record| record.uname.as_str()).collect()
    }

    /// Whether a host is gone, and not known to be off.
    fn is_lost(&self, uname: &str) -> bool {
        let mut lost =
            self.replica.hosts.values().filter(|record| matches!(record.state(), HostState::Unclean { .. }));
        lost.any(|record| record.uname == uname)
    }

    /// Returns the host that may run a resource because a migration to it has failed, and was not recovered.
    fn failed_migration_target(&self, id: &str) -> Option<&str> {
        let histories = self.replica.node_entries().filter_map(|entry| entry.status.resources.get(id));
        let mut targets = histories.filter_map(|history| history::failed_departure(history));
        targets.find(|target| {
            self.replica.node_entries().any(|entry| entry.name == *target && entry.status.claims.may_run(id))
        })
    }

    fn resource_report(&self, id: &str, agent: String, unseen: &[&str]) -> ResourceReport {
        let id = id.to_owned();
        let virtual_machine = VmAgent::named(&agent).is_some();
        let mut hosts = Vec::new();
        let mut doing = None;
        let mut failed = None;
        let mut blocked = false;
        for entry in self
            .replica
            .node_entries()
            .filter(|entry| entry.id == entry.host || !self.is_state_unknown(entry.name))
        {
            for history in histories_of(entry.status, &id) {
                // Nobody knows how an operation on a lost host has ended.
                let may_have_started =
                    || history.pending.values().any(|order| order.task != OperationName::Monitor);
                if history::is_active(history) || may_have_started() && self.is_lost(entry.name) {
                    hosts.push(entry.name.to_owned());
                }
                if let Some(order) = history.pending.values().next().filter(|_| !self.is_lost(entry.name)) {
                    doing = Some(&order.task);
                }
                if let Some(record) = history::reported_failure(history) {
                    blocked |= record.task == OperationName::Stop
                        && (!self.fencing_enabled() || self.failing_everywhere().contains(id.as_str()));
                    let why = because(&record.exit_reason);
                    let text = format!("{} ended with {} on {}{why}", record.task, record.rc, record.on_node);
                    // Prefer a failed action to a failed probe, such as one whose agent is not installed.
                    let is_probe = record.task == OperationName::Monitor && record.interval_ms == 0;
                    failed = failed.max(Some((!is_probe, record.last_rc_change, text)));
                }
            }
        }
        let is_unsettled = self
            .replica
            .broken_migrations()
            .any(|(_, broken)| broken.next.is_some() && broken.failure.order.resource == id);
        let lost_node = self.last_seen_on_remote(&id).filter(|_| hosts.is_empty());
        hosts.extend(lost_node.map(str::to_owned));
        let claimed = if hosts.is_empty() { self.unconfirmed_sites(&id) } else { Vec::new() };
        let target = self.failed_migration_target(&id);
        let state = match doing {
            Some(OperationName::Start) => ResourceState::Starting,
            Some(OperationName::Stop) => ResourceState::Stopping,
            Some(task) if task.belongs_to_migration() => ResourceState::Migrating,
            _ if is_unsettled => ResourceState::Migrating,
            // The state after a failed stop is unknown, and fencing may not be used to resolve it.
            _ if blocked => ResourceState::Blocked,
            _ if lost_node.is_some() || target.is_some() => ResourceState::Unknown,
            _ if !unseen.is_empty() && hosts.iter().all(|host| unseen.contains(&host.as_str())) => {
                ResourceState::Unknown
            }
            _ if !hosts.is_empty() && hosts.iter().all(|host| self.is_lost(host)) => ResourceState::Unknown,
            _ if !hosts.is_empty() => ResourceState::Running,
            _ if !claimed.is_empty() => ResourceState::Unknown,
            _ if failed.is_some() => ResourceState::Failed,
            _ => ResourceState::Stopped,
        };
        let reason = match state {
            ResourceState::Unknown if target.is_some() => {
                format!("its migration to {} has failed, so it may run there", target.unwrap_or_default())
            }
            ResourceState::Unknown if !claimed.is_empty() => {
                format!("it may run on {}, where no probe has shown that it is stopped", claimed.join(", "))
            }
            ResourceState::Unknown if hosts.is_empty() => {
                format!("it may run on {}, not seen from here", unseen.join(", "))
            }
            ResourceState::Unknown if self.quorate() => {
                format!("last seen on {}, which is lost", hosts.join(", "))
            }
            ResourceState::Unknown => "last seen there".to_owned(),
            _ => failed.map(|(_, _, text)| text).unwrap_or_default(),
        };
        ResourceReport { id, agent, virtual_machine, state, hosts, reason, ..ResourceReport::default() }
    }

    fn usage_of_vm(&self, primitive: Element<'_>, hosts: &[String]) -> Option<&VmUsage> {
        let name = hafen_vm_config::process_name(self.replica.cib(), primitive)?;
        let mut records = self.replica.hosts.iter().filter(|(_, record)| hosts.contains(&record.uname));
        records.find_map(|(&host, _)| self.usage_of(host)?.machines.get(&name))
    }

    fn failure_lines(&self) -> Vec<String> {
        let line = |FailedOperation { task, resource, host, rc, reason, .. }| {
            format!("{task} of {resource} on {host} ended with {rc}{}", because(&reason))
        };
        self.failed_operations().into_iter().map(line).collect()
    }

    fn leftover_lines(&self) -> Vec<String> {
        let now = i64::try_from(self.now.epoch_seconds()).unwrap_or(i64::MAX);
        leftovers(self.replica.cib()).iter().map(|one| one.text(now)).collect()
    }

    fn warning_lines(&self, live: &Cib, gaps: &[ProtectionGap], advice_list: &mut AdviceList) -> Vec<String> {
        let mut lines: Vec<String> = gaps.iter().map(ProtectionGap::to_string).collect();
        lines.extend(self.member_warnings(advice_list));
        for line in self.planner.warnings() {
            if !lines.contains(line) {
                lines.push(line.clone());
            }
        }
        lines.extend(fence_devices::warnings(self.replica.cib()));
        lines.extend(self.failed_devices());
        lines.extend(self.refusal_lines());
        lines.extend(self.blocked_stop_warnings());
        lines.extend(self.copy_warnings());
        lines.extend(self.delay_warnings());
        if has_remote_nodes(self.replica.cib()) || !self.replica.closed.is_empty() {
            lines.extend(left_alone(live, self.now.epoch_seconds()));
        }
        lines.extend(self.fencer.learned().failures.iter().cloned());
        lines
    }

    /// Returns the warnings about quorum, disks, hosts and their releases.
    fn member_warnings(&self, advice_list: &mut AdviceList) -> Vec<String> {
        let mut lines = Vec::new();
        if self.membership.phase == Phase::Synchronised
            && self.quorum.quorate() == Some(false)
            && self.replica.startup_complete
            && self.link.outage().is_none()
        {
            let timeout_note = self.timeout_without_quorum();
            lines.push(format!("no quorum: {}{timeout_note}", self.without_quorum(advice_list)));
        }
        for (host, reason) in &self.membership.failed_disks {
            lines.push(format!("the disk of {} does not take writes: {reason}", self.replica.uname(*host)));
        }
        lines.extend(self.majority_warning(advice_list));
        lines.extend(self.doubted_host_warning(advice_list));
        lines.extend(self.host_warnings(advice_list));
        lines.extend(self.queued_write_warnings(advice_list));
        lines.extend(self.refusing_hosts());
        lines.extend(self.hosts_without_remotes());
        lines.extend(self.non_member_nodes().iter().map(|(_, name)| {
            format!("{name} is in the configuration, but is no host of this cluster: `hafen crm node delete {name}`")
        }));
        lines
    }
}

/// Returns a host's histories of a resource, and of its instances if it is a clone.
fn histories_of<'a>(
    status: &'a HostStatus,
    id: &'a str,
) -> impl Iterator<Item = &'a CopyOnChange<ResourceHistory>> {
    let later = status.resources.range::<str, _>((Bound::Included(id), Bound::Unbounded));
    let suffixed = later.map_while(move |(name, history)| Some((name.strip_prefix(id)?, history)));
    suffixed.filter(|(rest, _)| rest.is_empty() || rest.starts_with(':')).map(|(_, history)| history)
}

/// Formats a reason as the suffix of a message. It is empty if the reason is.
pub(crate) fn because(reason: &str) -> String {
    if reason.is_empty() { String::new() } else { format!(": {reason}") }
}

fn absence(state: &HostState) -> Option<Absence> {
    match state {
        HostState::Unseen => Some(Absence::Unseen),
        HostState::Down { proof: None } => Some(Absence::ShutDown),
        _ => None,
    }
}

/// Converts a protection gap to the type for clients.
fn to_report(gap: Gap) -> ProtectionGap {
    let extent = match gap.extent {
        GapSeverity::Part => GapExtent::Part,
        GapSeverity::Weak => GapExtent::Weak,
        GapSeverity::Off => GapExtent::Off,
    };
    ProtectionGap { extent, what: gap.what, fix: gap.fix, remedy: gap.remedy, host: None }
}

/// Whether remote nodes or guest nodes are configured.
fn has_remote_nodes(cib: &Cib) -> bool {
    let mut elements = cib.resources().into_iter().flat_map(Element::descendants);
    elements.any(|element| match element.name() {
        "primitive" | "template" => {
            element.attribute("type") == Some("remote") && element.attribute("provider") == Some("pacemaker")
        }
        "nvpair" => element.attribute("name") == Some("remote-node"),
        _ => false,
    })
}
