//! The tables and the JSON of `hafen backup`.

use hafen_cib::Cib;
use hafen_cib::text::printable;
use hafen_operations::backups::{self, BackupState, JobKind, format_interval, named_target};
use hafen_operations::hypervisor::Consistency;
use hafen_operations::tasks::{Task, TaskKind, TaskState};
use hafen_operations::{Cluster, names};
use hafen_vm_config::{format_mib, virtual_machines};
use serde_json::json;

use crate::commands::alarm::utc;
use crate::commands::table::fitted;

fn now_s() -> u64 {
    u64::try_from(jiff::Timestamp::now().as_second()).unwrap_or(0)
}

/// Formats how long ago a time in seconds since the Unix epoch was.
pub(in crate::commands) fn age(time_s: u64) -> String {
    match now_s().saturating_sub(time_s) {
        seconds @ ..7200 => format!("{} min ago", seconds / 60),
        seconds @ ..172_800 => format!("{} h ago", seconds / 3600),
        seconds => format!("{} d ago", seconds / 86_400),
    }
}

/// Prints a VM's last good backup on each target, beside its definition.
pub(in crate::commands) fn show(cluster: &mut Cluster, vm: &str) {
    let Some(cib) = cluster.cib(false).ok().filter(backups::is_configured) else { return };
    let Some(status) = cluster.running().ok().and_then(|client| client.brief_status().ok()) else { return };
    for state in backups::backup_states(&cib, &status, now_s())
        .iter()
        .filter(|one| one.kind == JobKind::Vm && one.name == vm)
    {
        eprintln!(
            "Last backup to {}: {}",
            state.target,
            state.last_good_s.map_or_else(|| "never".to_owned(), age)
        );
    }
}

fn moment(time_s: Option<u64>) -> String {
    time_s.map_or_else(|| "-".to_owned(), |time_s| utc(time_s.saturating_mul(1000)))
}

fn print_table<const N: usize>(head: [&str; N], rows: impl Iterator<Item = [String; N]>, if_empty: &str) {
    let rows: Vec<[String; N]> = std::iter::once(head.map(str::to_owned)).chain(rows).collect();
    if rows.len() == 1 {
        outln!("{if_empty}");
    } else {
        fitted(&rows).iter().for_each(|line| outln!("{}", printable(line)));
    }
}

fn print_json(value: &impl serde::Serialize) -> anyhow::Result<()> {
    outln!("{}", serde_json::to_string_pretty(value)?);
    Ok(())
}

pub(super) fn targets(cib: &Cib, as_json: bool) -> anyhow::Result<()> {
    let all = backups::targets(cib);
    if as_json {
        return print_json(&Vec::from_iter(all.iter().map(|one| {
            json!({
                "name": one.name,
                "repository": one.location(),
                "variables": Vec::from_iter(one.environment.keys()),
                "append_only": one.is_append_only,
                "parallel": one.parallel,
            })
        })));
    }
    let rows = all.iter().map(|one| {
        [
            one.name.clone(),
            one.location(),
            if one.is_append_only { "yes" } else { "no" }.to_owned(),
            one.parallel.to_string(),
        ]
    });
    print_table(
        ["NAME", "REPOSITORY", "APPEND-ONLY", "PARALLEL"],
        rows,
        "There are no targets. `hafen backup target add` adds one.",
    );
    Ok(())
}

pub(super) fn schedules(cib: &Cib, as_json: bool) -> anyhow::Result<()> {
    let all = backups::schedules(cib);
    if as_json {
        return print_json(&Vec::from_iter(all.iter().map(|one| {
            json!({
                "name": one.name,
                "target": one.target,
                "enabled": one.is_enabled,
                "vms": one.vms,
                "tags": one.tags,
                "all": one.all,
                "exclude": one.exclude,
                "selected": one.selected(cib),
                "at": one.times.to_string(),
                "time_zone": one.time_zone,
                "next_s": one.next_run(now_s()),
                "keep": one.keep.to_string(),
                "limit_bytes_per_second": one.limit_bytes_per_second,
                "verify_every_s": one.verify_every_s,
                "test_restore_every_s": one.test_restore_every_s,
            })
        })));
    }
    let every = |seconds: Option<u64>| seconds.map_or_else(|| "never".to_owned(), format_interval);
    let rows = all.iter().map(|one| {
        let times =
            if one.is_enabled { format!("{} ({})", one.times, one.time_zone) } else { "disabled".to_owned() };
        let limit = one.limit_bytes_per_second.map_or_else(|| "-".to_owned(), backups::format_rate);
        let (verify, test) = (every(one.verify_every_s), every(one.test_restore_every_s));
        [
            one.name.clone(),
            one.target.clone(),
            one.selection(),
            times,
            one.keep.to_string(),
            limit,
            verify,
            test,
        ]
    });
    let head = ["NAME", "TARGET", "VMS", "AT", "KEEP", "LIMIT", "VERIFY", "TEST"];
    print_table(head, rows, "There are no schedules. `hafen backup schedule add` adds one.");
    Ok(())
}

fn size(bytes: u64) -> String {
    format_mib(bytes.div_ceil(1 << 20))
}

pub(super) fn backups(
    cluster: &mut Cluster,
    target: Option<&str>,
    vm: Option<&str>,
    as_json: bool,
) -> anyhow::Result<()> {
    let target = named_target(&cluster.cib(false)?, target)?;
    let all = cluster.list_backups(&target, vm)?;
    if as_json {
        return print_json(&all);
    }
    let mark = target.mark(&cluster.running()?.brief_status()?.cluster);
    let rows = all.into_iter().map(|one| {
        let state = match one.consistency {
            _ if one.name == backups::CLUSTER => "-",
            Consistency::Stopped => "stopped",
            Consistency::Frozen => "frozen",
            Consistency::Crash => "not frozen",
        };
        let owner = if one.owner == mark { backups::THIS_CLUSTER.to_owned() } else { one.owner };
        [
            one.id,
            one.name,
            moment(Some(one.time_s)),
            state.to_owned(),
            size(one.bytes),
            size(one.read_bytes),
            size(one.added_bytes),
            owner,
        ]
    });
    print_table(
        ["ID", "VM", "TIME", "GUEST", "SIZE", "READ", "ADDED", "CLUSTER"],
        rows,
        "There are no backups.",
    );
    Ok(())
}

/// Returns a line for each backup job that is under way, and one for those that wait their turn.
fn open_tasks(tasks: &[Task]) -> Vec<String> {
    let kinds = [TaskKind::Backup, TaskKind::VerifyBackups, TaskKind::PruneBackups, TaskKind::TestRestore];
    let open = tasks.iter().filter(|task| kinds.contains(&task.kind) && !task.state.is_ended());
    let (queued, begun): (Vec<&Task>, Vec<&Task>) = open.partition(|task| task.state == TaskState::Queued);
    let line = |task: &Task| {
        let state = if task.state == TaskState::Halted { "Halted" } else { "Running" };
        format!("{state}: {} (task {})", task.title, task.id)
    };
    let waiting = (!queued.is_empty()).then(|| format!("Queued: {}. See `hafen task list`", queued.len()));
    begun.into_iter().map(line).chain(waiting).collect()
}

/// Returns an entry without a target for each VM that has none in `states`, so that a script sees the unprotected VMs too.
fn unlisted(vms: &[String], states: &[BackupState]) -> Vec<BackupState> {
    let is_listed = |vm: &str| states.iter().any(|state| state.kind == JobKind::Vm && state.name == vm);
    let entry = |vm: &String| BackupState {
        kind: JobKind::Vm,
        name: vm.clone(),
        target: String::new(),
        schedules: Vec::new(),
        last_good_s: None,
        next_s: None,
        is_overdue: false,
        failure: None,
    };
    vms.iter().filter(|vm| !is_listed(vm)).map(entry).collect()
}

/// Returns the lines that name the VMs in no schedule: those with a good backup, and those without.
fn unscheduled(vms: &[String], states: &[BackupState]) -> Vec<String> {
    let is_scheduled = |vm: &str| states.iter().any(|state| state.name == vm && !state.schedules.is_empty());
    let (with, without): (Vec<&String>, Vec<&String>) = vms
        .iter()
        .filter(|vm| !is_scheduled(vm))
        .partition(|vm| backups::last_good_backup(states, vm).is_some());
    [("with an earlier backup", with), ("and without a recorded backup", without)]
        .into_iter()
        .filter(|(_, group)| !group.is_empty())
        .map(|(label, group)| format!("In no schedule, {label}: {}", names(&group)))
        .collect()
}

pub(super) fn status(cluster: &mut Cluster, as_json: bool) -> anyhow::Result<()> {
    let cib = cluster.cib(false)?;
    let states = backups::backup_states(&cib, &cluster.running()?.brief_status()?, now_s());
    let vms: Vec<String> = virtual_machines(&cib).into_iter().map(|vm| vm.id).collect();
    if as_json {
        let others = unlisted(&vms, &states);
        return print_json(&[states, others].concat());
    }
    let row = |state: &BackupState| {
        let job = match state.kind {
            JobKind::Vm => state.name.clone(),
            JobKind::Cluster => "(configuration)".to_owned(),
            JobKind::TestRestore => format!("(test restore of {})", state.name),
            JobKind::Verify | JobKind::Prune => format!("({})", state.kind.as_str()),
        };
        let failure = state.failure.as_ref().map(|failure| format!("failed: {}", failure.message));
        let problems: Vec<String> =
            state.is_overdue.then(|| "overdue".to_owned()).into_iter().chain(failure).collect();
        [
            job,
            state.target.clone(),
            state.last_good_s.map_or_else(|| "never".to_owned(), age),
            moment(state.next_s),
            problems.join(", "),
        ]
    };
    print_table(
        ["VM", "TARGET", "LAST GOOD", "NEXT", "PROBLEM"],
        states.iter().map(row),
        "No backup is scheduled or recorded. `hafen backup list` shows what a target holds.",
    );
    open_tasks(&cluster.tasks().unwrap_or_default()).iter().for_each(|line| outln!("{}", printable(line)));
    unscheduled(&vms, &states).iter().for_each(|line| outln!("{line}"));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_status_names_each_vm_without_a_backup() {
        let vms = ["web", "mail", "db"].map(str::to_owned);
        let mut states = unlisted(&vms[..2], &[]);
        states[0].schedules.push("nightly".to_owned());
        states[1].last_good_s = Some(7);
        let others = json!(unlisted(&vms, &states));
        let db = json!({
            "kind": "vm", "name": "db", "target": "", "schedules": [],
            "last_good_s": null, "next_s": null, "is_overdue": false, "failure": null,
        });
        assert_eq!(others, json!([db]));
        assert_eq!(
            unscheduled(&vms, &states),
            [
                "In no schedule, with an earlier backup: mail",
                "In no schedule, and without a recorded backup: db"
            ]
        );
        assert!(unscheduled(&vms[..1], &states).is_empty());
    }
}
