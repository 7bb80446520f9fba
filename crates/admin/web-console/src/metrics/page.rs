//! Writes the metrics in Prometheus's text format. A figure that is not known has no line.

use std::fmt::Write as _;

use hafen_api::metrics::{DiskCounters, MetricsReport, Outcomes, Pressure};
use hafen_api::tasks::TaskState;
use hafen_api::{HostReport, NodeState, ResourceState, StatusReport};
use hafen_vm_config::PauseReason;

use super::catalog::{self as metric, Metric};

/// The states that always have a line, so that a rule sees the change from 0.
const TASK_STATES: [TaskState; 7] = [
    TaskState::Queued,
    TaskState::Running,
    TaskState::Halted,
    TaskState::Undoing,
    TaskState::Succeeded,
    TaskState::Failed,
    TaskState::Cancelled,
];

/// Returns the page. `status` is `None` if the daemon does not answer, and `report` also if the user may not read everything.
pub(super) fn text(status: Option<&StatusReport>, report: Option<&MetricsReport>) -> String {
    let mut page = Page(String::new());
    page.single(&metric::UP, flag(status.is_some()));
    let Some(status) = status else { return page.0 };
    page.cluster(status);
    page.hosts(status);
    page.resources(status);
    super::health::write(&mut page, status);
    super::lease::write(&mut page, status);
    super::backups::write(&mut page, status);
    if let Some(report) = report {
        page.events(status, report);
        page.plans(status, report);
        page.load(&status.host, report);
    }
    page.0
}

fn flag(value: bool) -> f64 {
    f64::from(u8::from(value))
}

fn pressure_seconds(pressure: Pressure) -> impl Iterator<Item = (&'static str, f64)> {
    let kinds = [("cpu", pressure.cpu_us), ("memory", pressure.memory_us), ("io", pressure.io_us)];
    kinds.into_iter().filter_map(|(kind, waited_us)| Some((kind, waited_us? as f64 / 1e6)))
}

fn results(outcomes: Outcomes) -> [(&'static str, f64); 2] {
    [("succeeded", outcomes.succeeded as f64), ("failed", outcomes.failed as f64)]
}

pub(super) struct Page(String);

impl Page {
    /// Writes a family. Each row has the values of the metric's labels, and its number.
    pub(super) fn family<'v, const N: usize>(
        &mut self,
        metric: &Metric,
        rows: impl IntoIterator<Item = ([&'v str; N], f64)>,
    ) {
        debug_assert_eq!(metric.labels.len(), N, "the labels of {}", metric.name);
        let (name, text) = (metric.name, &mut self.0);
        let mut rows = rows.into_iter().peekable();
        if rows.peek().is_some() {
            let _ = writeln!(text, "# HELP {name} {}\n# TYPE {name} {}", metric.help, metric.kind());
        }
        for (values, number) in rows {
            text.push_str(name);
            for (at, (label, value)) in metric.labels.iter().zip(values).enumerate() {
                let value = value.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n");
                let _ = write!(text, "{}{label}=\"{value}\"", if at == 0 { '{' } else { ',' });
            }
            let _ = writeln!(text, "{} {number}", if N == 0 { "" } else { "}" });
        }
    }

    fn single(&mut self, metric: &Metric, number: f64) {
        self.family(metric, [([], number)]);
    }

    fn cluster(&mut self, status: &StatusReport) {
        self.single(&metric::QUORATE, flag(status.quorate));
        self.single(&metric::SETTLED, flag(status.waiting_for.is_none()));
        self.single(&metric::COORDINATOR, flag(status.coordinator.as_ref() == Some(&status.host)));
        self.single(&metric::FAILED_OPERATIONS, status.failed_operations.len() as f64);
        self.single(&metric::ALARMS, status.alarms.len() as f64);
        self.single(&metric::PROTECTION_GAPS, status.protection.len() as f64);
    }

    fn hosts(&mut self, status: &StatusReport) {
        let mut each = |metric: &Metric, number: fn(&HostReport) -> Option<f64>| {
            self.family(
                metric,
                status.hosts.iter().filter_map(|host| Some(([host.name.as_str()], number(host)?))),
            );
        };
        each(&metric::HOST_ONLINE, |host| Some(flag(host.state == NodeState::Online)));
        each(&metric::HOST_CPU, |host| Some(f64::from(host.cpu_percent?) / 100.0));
        each(&metric::HOST_AVAILABLE, |host| Some((host.available_mib? << 20) as f64));
        each(&metric::HOST_MEMORY, |host| Some((host.memory_mib? << 20) as f64));
        let states = status.hosts.iter().map(|host| ([host.name.as_str(), host.state.as_str()], 1.0));
        self.family(&metric::HOST_INFO, states);
    }

    fn resources(&mut self, status: &StatusReport) {
        let all: Vec<_> =
            status.resources.iter().map(|one| (one.id.as_str(), one.resource_state(), one)).collect();
        let copies = all.iter().map(|(id, state, one)| {
            ([*id], if *state == ResourceState::Unknown { 0.0 } else { one.hosts.len() as f64 })
        });
        self.family(&metric::RESOURCE_RUNNING, copies);
        self.family(&metric::RESOURCE_INFO, all.iter().map(|(id, state, _)| ([*id, state.as_str()], 1.0)));
        let vms = || all.iter().filter(|(_, _, one)| one.virtual_machine);
        let runs = |state: &ResourceState| matches!(state, ResourceState::Running | ResourceState::Migrating);
        self.family(&metric::VM_RUNNING, vms().map(|(id, state, _)| ([*id], flag(runs(state)))));
        let paused = vms().filter_map(|(id, _, vm)| {
            let reason = match vm.paused? {
                PauseReason::User => "user",
                PauseReason::IoError => "io-error",
                PauseReason::DiskSwitch => "disk-switch",
                PauseReason::Other => "other",
            };
            Some(([*id, reason], 1.0))
        });
        self.family(&metric::VM_PAUSED, paused);
        let mut places: Vec<[&str; 2]> = Vec::new();
        for (id, _, vm) in vms().filter(|(_, state, _)| *state != ResourceState::Unknown) {
            places.extend(vm.hosts.iter().map(|host| [*id, host.as_str()]));
        }
        // A host is listed once for each instance of a clone.
        places.dedup();
        self.family(&metric::VM_HOST, places.into_iter().map(|labels| (labels, 1.0)));
    }

    fn events(&mut self, status: &StatusReport, report: &MetricsReport) {
        // Every host has a line from the start. Prometheus sees no increase in a counter that first appears with 1.
        let fencings = status.node_names().flat_map(|host| {
            let outcomes = report.fencings.get(host).copied().unwrap_or_default();
            results(outcomes).map(|(result, count)| ([host, result], count))
        });
        self.family(&metric::FENCINGS, fencings);
        self.family(&metric::MIGRATIONS, results(report.migrations).map(|(result, count)| ([result], count)));
        let count = |state: &str| report.tasks.get(state).copied().unwrap_or(0) as f64;
        self.family(&metric::TASKS, TASK_STATES.map(|state| ([state.as_str()], count(state.as_str()))));
        let failures = report.task_failures_ms.iter();
        self.family(
            &metric::TASK_FAILURE,
            failures.map(|(kind, at_ms)| ([kind.as_str()], *at_ms as f64 / 1e3)),
        );
    }

    fn plans(&mut self, status: &StatusReport, report: &MetricsReport) {
        self.family(
            &metric::VM_SHOULD_RUN,
            report.should_run.iter().map(|(vm, wanted)| ([vm.as_str()], flag(*wanted))),
        );
        let Some(capacity) = &report.capacity else { return };
        let hosts = status.hosts.iter().map(|host| host.name.as_str());
        let verdicts = hosts.filter_map(|host| Some(([host], flag(*capacity.may_fail.get(host)?))));
        self.family(&metric::HOST_MAY_FAIL, verdicts);
        self.single(&metric::UNSIZED_VMS, capacity.unsized_vms as f64);
    }

    fn load(&mut self, host: &str, report: &MetricsReport) {
        let of_host = pressure_seconds(report.host_pressure).map(|(kind, seconds)| ([host, kind], seconds));
        self.family(&metric::HOST_PRESSURE, of_host);
        self.single(&metric::SAMPLED, flag(report.vms.is_some()));
        let vms = || report.vms.iter().flatten().map(|(vm, load)| (vm.as_str(), load));
        self.family(&metric::VM_CPU, vms().map(|(vm, load)| ([vm, host], load.cpu_ms as f64 / 1e3)));
        self.family(&metric::VM_MEMORY, vms().map(|(vm, load)| ([vm, host], load.memory_bytes as f64)));
        let mut disks = |metric: &Metric, number: fn(DiskCounters) -> Option<f64>| {
            let both =
                vms().flat_map(|(vm, load)| [(vm, "read", load.disk_reads), (vm, "write", load.disk_writes)]);
            self.family(
                metric,
                both.filter_map(|(vm, way, counters)| Some(([vm, host, way], number(counters)?))),
            );
        };
        disks(&metric::VM_DISK_BYTES, |counters| Some(counters.bytes? as f64));
        disks(&metric::VM_DISK_OPERATIONS, |counters| Some(counters.operations? as f64));
        disks(&metric::VM_DISK_TIME, |counters| Some(counters.time_us? as f64 / 1e6));
        let both = vms()
            .flat_map(|(vm, load)| [(vm, "receive", load.received_bytes), (vm, "transmit", load.sent_bytes)]);
        self.family(
            &metric::VM_NETWORK,
            both.filter_map(|(vm, way, bytes)| Some(([vm, host, way], bytes? as f64))),
        );
        let of_vms = vms().flat_map(|(vm, load)| {
            pressure_seconds(load.pressure).map(move |(kind, seconds)| ([vm, host, kind], seconds))
        });
        self.family(&metric::VM_PRESSURE, of_vms);
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;
    use std::process::{Command, Stdio};

    use hafen_api::ResourceReport;
    use hafen_api::metrics::{HostLossReport, VmLoad};

    use super::*;

    fn vm(id: &str, state: &str, paused: Option<PauseReason>) -> ResourceReport {
        let (id, state, hosts) = (id.into(), state.into(), vec!["host1".into()]);
        ResourceReport { id, state, hosts, virtual_machine: true, paused, ..ResourceReport::default() }
    }

    #[test]
    fn a_resource_on_a_lost_host_does_not_count_as_running() {
        let resources = ["running", "unknown", "migrating"].map(|state| vm(state, state, None));
        let text = text(Some(&StatusReport { resources: resources.into(), ..StatusReport::default() }), None);
        for line in ["running{resource=\"running\"} 1\n", "running{resource=\"unknown\"} 0\n"] {
            assert!(text.contains(line), "{text}");
        }
        for line in ["hafen_vm_running{vm=\"migrating\"} 1\n", "hafen_vm_running{vm=\"unknown\"} 0\n"] {
            assert!(text.contains(line), "{text}");
        }
        assert!(!text.contains("hafen_vm_host_info{vm=\"unknown\""), "{text}");
    }

    #[test]
    fn a_paused_vm_is_paused_in_the_metrics_and_in_the_view() {
        let xml = r#"<cib validate-with="pacemaker-4.0" admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config/><nodes/>
            <resources><primitive id="vm1" class="ocf" provider="hafen" type="qemu"/></resources><constraints/></configuration><status/></cib>"#;
        let cib = hafen_cib::Cib::parse(xml).expect("a CIB");
        for (paused, state) in [(None, "running"), (Some(PauseReason::User), "paused")] {
            let status =
                StatusReport { resources: vec![vm("vm1", "running", paused)], ..StatusReport::default() };
            let text = text(Some(&status), None);
            assert!(text.contains(&format!("info{{resource=\"vm1\",state=\"{state}\"}} 1\n")), "{text}");
            assert!(text.contains("hafen_resource_running{resource=\"vm1\"} 1\n"), "{text}");
            assert_eq!(text.contains("hafen_vm_running{vm=\"vm1\"} 0\n"), paused.is_some(), "{text}");
            let snapshot = hafen_operations::ClusterSnapshot::of(status, &cib, Vec::new(), 0);
            let view = crate::view::View::of(&snapshot, &cib, std::iter::empty(), &|_| String::new());
            assert_eq!(serde_json::to_value(view).expect("JSON")["machines"]["vm1"]["state"], state);
        }
    }

    #[test]
    fn figures_are_there_without_a_daemon_and_names_stay_text() {
        assert!(text(None, None).ends_with("hafen_up 0\n"));
        let host = HostReport { name: "a\"b\n".into(), state: "online".into(), ..HostReport::default() };
        let status = StatusReport { hosts: vec![host], ..StatusReport::default() };
        let text = text(Some(&status), None);
        assert!(text.contains("hafen_host_online{host=\"a\\\"b\\n\"} 1\n"), "{text}");
        assert!(text.contains("hafen_quorate 0\n"));
    }

    #[test]
    fn a_figure_that_was_not_measured_has_no_line() {
        let status = StatusReport { host: "host1".into(), ..StatusReport::default() };
        let failed = text(Some(&status), Some(&MetricsReport::default()));
        assert!(failed.contains("\nhafen_load_sampled 0\n") && !failed.contains("hafen_vm_"), "{failed}");
        let load = VmLoad { cpu_ms: 1500, sent_bytes: Some(0), ..VmLoad::default() };
        let report = MetricsReport { vms: Some([("vm1".into(), load)].into()), ..MetricsReport::default() };
        let text = text(Some(&status), Some(&report));
        let lines: Vec<&str> = text.lines().filter(|line| line.starts_with("hafen_vm_")).collect();
        let wanted = [
            r#"hafen_vm_cpu_seconds_total{vm="vm1",host="host1"} 1.5"#,
            r#"hafen_vm_memory_bytes{vm="vm1",host="host1"} 0"#,
            r#"hafen_vm_network_bytes_total{vm="vm1",host="host1",direction="transmit"} 0"#,
        ];
        assert_eq!(lines, wanted);
    }

    #[test]
    fn a_backup_has_the_times_of_its_last_success_and_failure() {
        let host = HostReport { name: "host1".into(), ..HostReport::default() };
        let mut status = StatusReport { hosts: vec![host], ..StatusReport::default() };
        crate::metrics::backups::tests::add_backup(&mut status);
        let text = text(Some(&status), None);
        let lines: Vec<&str> = text.lines().filter(|line| line.starts_with("hafen_backup_")).collect();
        let wanted = [
            r#"hafen_backup_last_success_timestamp_seconds{kind="vm",vm="web",target="nas"} 7"#,
            r#"hafen_backup_last_failure_timestamp_seconds{kind="vm",vm="web",target="nas"} 8"#,
            r#"hafen_backup_overdue{kind="vm",vm="web",target="nas"} 1"#,
        ];
        assert_eq!(lines, wanted);
    }

    #[test]
    fn a_page_with_all_figures_has_the_whole_catalog_and_passes_promtool() {
        let (some, name) = (Some(7), "a\\\"b".to_owned());
        let disks = DiskCounters { bytes: some, operations: some, time_us: some };
        let pressure = Pressure { cpu_us: some, memory_us: some, io_us: some };
        let load = VmLoad { disk_reads: disks, sent_bytes: some, pressure, ..VmLoad::default() };
        let host = HostReport {
            cpu_percent: Some(7),
            memory_mib: some,
            available_mib: some,
            ..HostReport::default()
        };
        let status = StatusReport {
            hosts: vec![HostReport { name: "host1".into(), ..host }],
            resources: vec![vm(&name, "running", Some(PauseReason::IoError))],
            ..StatusReport::default()
        };
        let mut status = status;
        crate::metrics::health::tests::add_faults(&mut status);
        crate::metrics::lease::tests::add_lease(&mut status);
        crate::metrics::backups::tests::add_backup(&mut status);
        let report = MetricsReport {
            should_run: [(name.clone(), true)].into(),
            task_failures_ms: [("migrate".into(), 7)].into(),
            capacity: Some(HostLossReport { may_fail: [("host1".into(), true)].into(), unsized_vms: 0 }),
            host_pressure: pressure,
            vms: Some([(name, load)].into()),
            ..MetricsReport::default()
        };
        let text = text(Some(&status), Some(&report));
        for metric in metric::METRICS.iter().flat_map(|group| group.1) {
            assert_eq!(text.matches(&format!("# TYPE {} ", metric.name)).count(), 1, "{}", metric.name);
        }
        if !hafen_test_support::require_program("promtool") {
            return;
        }
        let promtool = Command::new("promtool").args(["check", "metrics"]).stdin(Stdio::piped()).spawn();
        let mut promtool = promtool.expect("it starts");
        promtool.stdin.take().expect("a pipe").write_all(text.as_bytes()).expect("written");
        assert!(promtool.wait().expect("it ends").success(), "{text}");
    }
}
