//! `hafen status`, and the text form of a status.

use std::io::{IsTerminal, Write};
use std::process::ExitCode;
use std::time::Duration;

use hafen_api::{GapExtent, HostReport, ProtectionGap, RemoteReport, ResourceReport, StatusReport};
use hafen_operations::{Cluster, ClusterSnapshot, Overview, Problem, Urgency, problems};
use hafen_terminal::screen::{self, FailureText, ViewSettings};

use super::alarm::utc;
use super::table::Column::Left;
use super::table::widest;
use super::text::wrapped;
use crate::arguments::ConnectionOptions;
use crate::{exit, target};

/// Width at which lines are wrapped.
const COLUMNS: usize = 80;
/// Polling interval of `--watch` without the full screen.
const WATCH_INTERVAL: Duration = Duration::from_secs(1);
/// Refresh interval of the full screen when no event arrives.
const SCREEN_INTERVAL: Duration = Duration::from_secs(2);
/// Number of recent fencings that are shown.
const FENCINGS_SHOWN: usize = 5;

pub(super) fn run(
    connection: &ConnectionOptions,
    watch: bool,
    json: bool,
    failure_text: FailureText,
) -> anyhow::Result<ExitCode> {
    if watch && !json && screen::is_possible() {
        return on_screen(connection, failure_text);
    }
    let mut out = std::io::stdout().lock();
    let mut last = String::new();
    loop {
        let seen =
            target::connect(connection).and_then(|client| Ok(Cluster::of_daemon(client).snapshot()?.0));
        let shown = match seen {
            Ok(snapshot) if json => serde_json::to_string(&Overview::of(&snapshot, &utc))? + "\n",
            Ok(snapshot) => render(&snapshot),
            // While watching, the daemon may be unreachable for a moment.
            Err(error) if watch && !json => exit::error_text(&error) + "\n",
            Err(error) => return Err(error),
        };
        if shown != last {
            show(&mut out, &shown, watch && !json)?;
            last = shown;
        }
        if !watch {
            return Ok(ExitCode::SUCCESS);
        }
        std::thread::sleep(WATCH_INTERVAL);
    }
}

/// Runs the full-screen view. If no daemon is reachable at the start, it fails with the usual error.
fn on_screen(connection: &ConnectionOptions, failure_text: FailureText) -> anyhow::Result<ExitCode> {
    drop(target::connect(connection)?);
    let connection = connection.clone();
    let connect = move || target::connect(&connection).map_err(|error| exit::error_text(&error));
    screen::run(
        connect,
        failure_text,
        ViewSettings { with_idle: true, ..ViewSettings::default() },
        SCREEN_INTERVAL,
    )?;
    Ok(ExitCode::SUCCESS)
}

/// Writes a text. With `replace`, a terminal is cleared first.
pub fn show(out: &mut impl Write, text: &str, replace: bool) -> std::io::Result<()> {
    if replace && std::io::stdout().is_terminal() {
        write!(out, "\x1b[H\x1b[2J")?;
    }
    out.write_all(text.as_bytes())?;
    out.flush()
}

/// Formats the serious gaps in the cluster's protection, each with its hint. They are printed before anything else.
pub(super) fn unprotected(report: &StatusReport) -> String {
    let line = |gap: &ProtectionGap| {
        let head = if gap.extent == GapExtent::Off { "NOT PROTECTED: " } else { "WARNING: " };
        wrapped(head, &gap.what) + &wrapped("  -> ", &gap.fix)
    };
    report.protection.iter().filter(|gap| gap.extent > GapExtent::Part).map(line).collect()
}

/// Formats a problem, with its hint below.
fn problem_lines(problem: &Problem) -> String {
    let head = match problem.kind {
        "not-protected" => return wrapped("NOT PROTECTED: ", &problem.why) + &step(problem),
        _ => format!("{} ", problem.condition.sign()),
    };
    wrapped(&head, &problem.text()) + &step(problem)
}

fn step(problem: &Problem) -> String {
    if problem.fix.is_empty() { String::new() } else { wrapped("  -> ", &problem.fix) }
}

/// Formats the status in 80 columns: first the urgent problems with their hints, then the state of hosts and resources.
pub fn render(snapshot: &ClusterSnapshot) -> String {
    let report = &snapshot.status;
    let mut text = match snapshot.machines() {
        (_, 0) if hafen_operations::impaired_vms(report).is_empty() => String::new(),
        _ => snapshot.headline().unwrap_or_default() + "\n",
    };
    let problems = problems(snapshot, &utc);
    if report.advice.contains(&hafen_api::Advice::Leave) {
        return problems.iter().map(problem_lines).collect();
    }
    let (now, later): (Vec<&Problem>, Vec<&Problem>) =
        problems.iter().partition(|problem| problem.urgency <= Urgency::Recovering);
    text.extend(now.into_iter().map(problem_lines));
    let mut lines = Vec::new();
    let quorum = if report.quorate { "quorate" } else { "WITHOUT QUORUM" };
    let coordinator = report.coordinator.as_deref().unwrap_or("none");
    let cluster = &report.cluster;
    lines.push(format!(
        "Cluster {cluster}, {quorum}, coordinator {coordinator}, configuration {}",
        report.version
    ));
    lines.push(match &report.waiting_for {
        None => format!("Nothing to do (reported by {})", report.host),
        Some(what) => format!("Waiting for {what}"),
    });
    lines.extend(hafen_operations::lease_summary(report));
    lines.extend(later.into_iter().map(|problem| format!("WARNING: {}", problem.text_with_fix())));
    lines.push(String::new());
    lines.push("Hosts".to_owned());
    let width = widest(report.hosts.iter().map(|host| &host.name)).clamp(8, 24);
    lines.extend(report.hosts.iter().map(|host| host_line(host, width)));
    lines.extend(remote_lines(&report.remote_nodes));
    let (machines, others): (Vec<_>, Vec<_>) = report.resources.iter().partition(|one| one.virtual_machine);
    let width = widest(report.resources.iter().map(|one| &one.id)).clamp(8, 24);
    for (title, resources) in [("Virtual machines", machines), ("Other resources", others)] {
        if !resources.is_empty() {
            lines.push(String::new());
            lines.push(title.to_owned());
            lines.extend(resources.iter().map(|resource| resource_line(snapshot, resource, width)));
        }
    }
    for (at, (name, space)) in hafen_operations::pool_spaces(report).iter().enumerate() {
        lines.extend([String::new(), "Pools".to_owned()].into_iter().filter(|_| at == 0));
        let [free, size] = [space.free_mib, space.size_mib].map(hafen_site_config::Space::words);
        lines.push(format!("  {}  {free} of {size} free", Left(width).pad(name)));
    }
    let fencings: Vec<String> = report.fencings.iter().rev().take(FENCINGS_SHOWN).rev().cloned().collect();
    if !fencings.is_empty() {
        lines.push(String::new());
        lines.push("Fencing".to_owned());
        lines.extend(fencings.iter().map(|item| format!("  {item}")));
    }
    text + &lines.iter().map(|line| fitted(line) + "\n").collect::<String>()
}

fn host_line(host: &HostReport, width: usize) -> String {
    let reason = if host.reason.is_empty() { String::new() } else { format!("  ({})", host.reason) };
    format!("  {}  {}{reason}", Left(width).pad(&host.name), host.state)
}

fn remote_lines(nodes: &[RemoteReport]) -> Vec<String> {
    if nodes.is_empty() {
        return Vec::new();
    }
    let width = widest(nodes.iter().map(|node| &node.name)).clamp(8, 24);
    let line = |node: &RemoteReport| {
        let guest = node.machine.as_ref().map(|machine| format!("guest in {machine}"));
        let host = node.host.as_ref().map(|host| format!("connected by {host}"));
        let facts: Vec<String> = [guest, host, Some(node.reason.clone())]
            .into_iter()
            .flatten()
            .filter(|fact| !fact.is_empty())
            .collect();
        format!("  {}  {}  ({})", Left(width).pad(&node.name), node.state, facts.join("; "))
    };
    [String::new(), "Remote nodes".to_owned()].into_iter().chain(nodes.iter().map(line)).collect()
}

fn resource_line(snapshot: &ClusterSnapshot, resource: &ResourceReport, width: usize) -> String {
    let state = resource.resource_state();
    let is_idle_template = resource.template && state == hafen_api::ResourceState::Stopped;
    let state = if is_idle_template { "template" } else { state.as_str() };
    let state = snapshot.impairment(&resource.id).map_or(state, |impairment| impairment.label());
    let mut line = format!("  {}  {}", Left(width).pad(&resource.id), Left(10).pad(state));
    if !resource.hosts.is_empty() {
        line += &format!(" {}", resource.hosts.join(", "));
    }
    let instances = snapshot.resources.iter().filter(|one| one.promoted && one.history == resource.id);
    let promoted: Vec<&str> = instances.flat_map(|one| &one.hosts).map(String::as_str).collect();
    if !promoted.is_empty() {
        line += &format!("  (promoted on {})", promoted.join(", "));
    }
    if let Some(time_s) = hafen_operations::backups::last_good_backup(&snapshot.backups, &resource.id) {
        line += &format!("  (backup {})", super::backup::age(time_s));
    }
    if !resource.reason.is_empty() {
        let when = if has_recovered(snapshot, resource) { "earlier: " } else { "" };
        line += &format!("  ({when}{})", resource.reason);
    }
    line.trim_end().to_owned()
}

/// Whether a VM runs again after the failures on record.
fn has_recovered(snapshot: &ClusterSnapshot, vm: &ResourceReport) -> bool {
    // With this result, the monitor warns of a fault that may still last.
    const OCF_DEGRADED: i32 = 190;
    let mut failures =
        snapshot.status.failed_operations.iter().filter(|one| one.resource == vm.id).peekable();
    vm.virtual_machine
        && vm.state == hafen_api::ResourceState::Running
        && vm.paused.is_none()
        && failures.peek().is_some()
        && failures.all(|one| one.rc != OCF_DEGRADED)
        && !snapshot.resources.iter().any(|one| one.history == vm.id && one.has_failed)
}

/// Wraps a line at word boundaries, and indents the continuation lines.
fn fitted(line: &str) -> String {
    let indent = line.len() - line.trim_start().len();
    let mut fitted = String::new();
    let mut column = 0;
    for (index, word) in line.split(' ').enumerate() {
        let length = word.chars().count();
        if index > 0 && column + 1 + length > COLUMNS && !word.is_empty() {
            let margin = " ".repeat(indent + 4);
            fitted = fitted.trim_end().to_owned() + "\n" + &margin;
            column = margin.len();
        } else if index > 0 {
            fitted.push(' ');
            column += 1;
        }
        fitted += word;
        column += length;
    }
    fitted
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report() -> StatusReport {
        let host = |name: &str, state: &str| HostReport {
            name: name.into(),
            state: state.into(),
            ..HostReport::default()
        };
        let machine = ResourceReport {
            id: "vm1".into(),
            agent: "ocf:hafen:qemu".into(),
            virtual_machine: true,
            state: "running".into(),
            hosts: vec!["host1".into()],
            ..ResourceReport::default()
        };
        StatusReport {
            bus_lost: None,
            host: "host1".into(),
            cluster: "lab".into(),
            coordinator: Some("host1".into()),
            quorate: true,
            version: "0.7.0".into(),
            hosts: vec![host("host1", "online"), host("host2", "unclean")],
            resources: vec![machine],
            ..StatusReport::default()
        }
    }

    fn snapshot(report: StatusReport) -> ClusterSnapshot {
        let operation = r#"<lrm_rsc_op id="vm1_last_0" operation="start" call-id="1" rc-code="0" op-status="0" interval="0" transition-key="1:1:0:0a0a0a0a-0000-4000-8000-000000000000"/>"#;
        let xml = format!(
            r#"<cib validate-with="pacemaker-4.0" admin_epoch="0" epoch="1" num_updates="0" have-quorum="1"><configuration>
            <crm_config/><nodes><node id="1" uname="host1"/><node id="2" uname="host2"/></nodes>
            <resources><primitive id="vm1" class="ocf" provider="hafen" type="qemu"/></resources><constraints/></configuration>
            <status><node_state id="1" uname="host1" in_ccm="true" crmd="online" join="member" expected="member">
            <lrm id="1"><lrm_resources><lrm_resource id="vm1" class="ocf" provider="hafen" type="qemu">{operation}</lrm_resource>
            </lrm_resources></lrm></node_state></status></cib>"#
        );
        ClusterSnapshot::of(report, &hafen_cib::Cib::parse(&xml).expect("a CIB"), Vec::new(), 1)
    }

    #[test]
    fn the_text_names_what_matters_within_80_columns() {
        let reason = "a very long reason ".repeat(8);
        let mut report = report();
        report.hosts[1].reason.clone_from(&reason);
        let text = render(&snapshot(report));
        for wanted in [
            "quorate",
            "coordinator host1",
            "host2     unclean",
            "vm1       running    host1",
            "Nothing to do",
        ] {
            assert!(text.contains(wanted), "{wanted} in\n{text}");
        }
        assert!(text.starts_with("! host2 is lost: a very long"), "{text}");
        assert!(text.lines().all(|line| line.chars().count() <= COLUMNS), "{text}");
        let words: Vec<&str> = text.split_whitespace().collect();
        assert_eq!(words.join(" ").matches("a very long reason").count(), 16, "nothing is cut off: {text}");
    }

    #[test]
    fn what_is_down_and_what_is_not_protected_comes_first() {
        let gap = |extent, what: &str| ProtectionGap {
            extent,
            what: what.into(),
            fix: "fix it".into(),
            remedy: None,
            host: None,
        };
        let protection = vec![
            gap(GapExtent::Off, "maintenance mode is on"),
            gap(GapExtent::Weak, "no-quorum-policy is ignore"),
            gap(GapExtent::Part, "vm1 is not managed"),
        ];
        let warnings =
            protection.iter().map(ProtectionGap::to_string).chain(["a full disk".into()]).collect();
        let mut report = StatusReport { protection, warnings, ..report() };
        report.hosts.swap(0, 1);
        report.hosts[0].name = "host1".into();
        report.hosts.truncate(1);
        let text = render(&snapshot(report));
        let head = "The VM is on a lost host, and may still run\nNOT PROTECTED: maintenance mode is on\n  -> fix it\n! host1 is lost. Affected: vm1\nCluster ";
        assert!(text.starts_with(head), "{text}");
        for wanted in ["maintenance mode is on", "vm1 is not managed. fix it", "WARNING: a full disk"] {
            assert_eq!(text.matches(wanted).count(), 1, "{wanted}: {text}");
        }
    }

    #[test]
    fn the_promoted_instance_is_named() {
        let mut snapshot = snapshot(report());
        assert!(!render(&snapshot).contains("promoted"));
        snapshot.resources[0].promoted = true;
        assert!(render(&snapshot).contains("host1  (promoted on host1)"), "{}", render(&snapshot));
    }

    #[test]
    fn a_cordon_is_named_with_its_end() {
        let cib = r#"<cib><configuration><nodes><node id="2" uname="host2"><instance_attributes id="i">
            <nvpair id="c" name="hafen-cordoned" value="true"/></instance_attributes></node></nodes></configuration></cib>"#;
        let text = render(&ClusterSnapshot::of(
            report(),
            &hafen_cib::Cib::parse(cib).expect("a CIB"),
            Vec::new(),
            0,
        ));
        assert!(text.contains("host2 is cordoned") && text.contains("uncordon host2"), "{text}");
    }

    #[test]
    fn lost_quorum_is_shouted() {
        let report = StatusReport { quorate: false, waiting_for: Some("host3".into()), ..report() };
        let text = render(&snapshot(report));
        assert!(text.contains("WITHOUT QUORUM") && text.contains("Waiting for host3"), "{text}");
    }

    /// An isolated host does not know the state of the others. Its status begins with the fate of its own resources.
    #[test]
    fn a_host_without_quorum_speaks_for_itself_alone() {
        let mut report = StatusReport { quorate: false, stops_in_seconds: Some(11), ..report() };
        report.hosts.swap(0, 1);
        report.hosts[0].name = "host1".into();
        report.hosts[1].name = "host2".into();
        report.host = "host2".into();
        let text = render(&snapshot(report));
        let words: Vec<&str> = text.split_whitespace().collect();
        let head = "The state of the VMs on other hosts is unknown ! host2 has no quorum: it does not see host1; what \
                    runs there is unknown; what runs on host2 is stopped in 11 s";
        assert!(words.join(" ").starts_with(head), "{text}");
        assert!(!text.contains("is lost"), "{text}");
    }

    #[test]
    fn the_last_host_that_may_run_anything_is_named() {
        let mut report = report();
        report.hosts[1].state = "standby".into();
        let text = render(&snapshot(report));
        let words: Vec<&str> = text.split_whitespace().collect();
        for wanted in ["host1 is the only host that may run resources", "`hafen node online host2`"] {
            assert!(words.join(" ").contains(wanted), "{text}");
        }
    }

    #[test]
    fn programs_get_the_problems_too() {
        let json = serde_json::to_value(Overview::of(&snapshot(report()), &utc)).expect("JSON");
        assert_eq!(json["host"], "host1");
        assert_eq!(json["headline"], "The VM is running");
        assert_eq!(json["problems"][0]["kind"], "host-lost");
        assert_eq!(json["problems"][0]["urgency"], "mending");
    }

    #[test]
    fn a_failure_is_marked_as_past_once_the_vm_runs_again() {
        for (rc, is_past) in [(1, true), (190, false)] {
            let mut status = report();
            status.resources[0].reason = "it has crashed".into();
            let failure = hafen_api::FailedOperation { resource: "vm1".into(), rc, ..Default::default() };
            status.failed_operations.push(failure);
            let seen = snapshot(status);
            let line = resource_line(&seen, &seen.status.resources[0], 8);
            assert_eq!(line.ends_with("(earlier: it has crashed)"), is_past, "{line}");
        }
    }
}
