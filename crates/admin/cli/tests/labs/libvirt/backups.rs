//! Tests the commands of `hafen backup`, and its schedules.

use serde_json::Value;

use super::backup_faults::POOL;
use super::writer::Writer;
use crate::fixture::until;

fn last_good(writer: &Writer, kind: &str) -> Option<u64> {
    let states: Vec<Value> = serde_json::from_str(&writer.hafen("backup status --json")).expect("a list");
    states.iter().find(|state| state["kind"] == kind)?["last_good_s"].as_u64()
}

#[test]
fn a_vm_is_backed_up_and_restored_by_commands() {
    let Some(writer) = Writer::start("--disk 20M").inspect(Writer::add_fixed_data) else { return };
    let add = |rest: &str| format!("echo secret | hafen backup target add vault {rest} --password-file -");
    writer.refuses("host1", &add("/no-such-mount"), 65, &["root file system", "--no-mount-check"]);
    writer.refuses("host1", &add("/no-such-mount/repository --no-mount-check"), 65, &["does not exist"]);
    writer.add_target();
    assert!(!writer.hafen("backup target list --json").contains("lab-backup-password"));

    let full = writer.back_up();
    let incremental = writer.back_up();
    assert!(incremental.read_bytes < full.read_bytes, "{incremental:?} after {full:?}");
    let block = writer.frozen_at();
    assert_eq!(writer.check_new_backups()[0], block);
    writer.expect_output("host2", "hafen status", "(backup ");
    writer.expect_output("host2", "hafen vm list", "min ago");

    writer.goes_back(block..=block, || drop(writer.hafen("backup restore vm1 --in-place --yes")));
    writer.check();
}

#[test]
fn full_a_schedule_limits_its_backups_and_tests_them() {
    let Some(writer) = Writer::start("--disk 20M") else { return };
    writer.add_target();
    writer.hafen("backup schedule add often --all --at 'every 20s' --limit 50M --test-restore-every 10s");
    until("restic has the schedule's limit", || {
        writer.hosts().any(|host| !writer.processes(host, &["restic", "--limit-upload=51200"]).is_empty())
    });
    until("a test restore has come up", || last_good(&writer, "test-restore").is_some());
    writer.check();
    assert_eq!(writer.boots(), 1);
}

#[test]
fn full_a_schedule_outlasts_a_failover_and_keeps_only_its_own_backups() {
    let Some(writer) = Writer::start("--disk 20M") else { return };
    writer.add_target();
    let foreign = writer.back_up();
    // The same repository, as another cluster would add it.
    writer.hafen("backup target remove vault");
    writer.add_target();
    writer.hafen("backup schedule add often --all --at 'every 20s' --keep last=1");
    until("the schedule has run", || last_good(&writer, "cluster").is_some() && writer.backups().len() > 1);

    writer.fail_over();
    let before = writer.backups()[0].time_s;
    until("the schedule has run again", || last_good(&writer, "vm") > Some(before));
    writer.hafen("backup schedule set often --at 'every 366d'");
    until("no backup is under way", || {
        let tasks: Vec<Value> = serde_json::from_str(&writer.hafen("task list --json")).expect("a list");
        tasks.iter().all(|task| !task["ended_ms"].is_null())
    });
    let (all, good) = (writer.backups(), last_good(&writer, "vm"));
    assert!(all.len() > 2 && all.windows(2).all(|pair| pair[0].time_s > pair[1].time_s), "{all:?}");

    writer.hafen("backup prune --yes");
    assert_eq!(writer.backups(), [all[0].clone(), foreign]);
    writer.check_new_backups();
    writer.hafen("backup verify --read-data");

    writer.reboot(&["host1", "host2"]);
    writer.await_hosts();
    until("the record is back", || last_good(&writer, "vm") == good);
    writer.shell(&format!("mv {0}/repository {0}/away", writer.pool(POOL)));
    assert!(writer.try_run("host1", "hafen check").contains("has no repository on"));
}
