//! Tasks on a running cluster. The task is the restart of a resource whose start waits until the test opens a gate.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::time::Duration;

use hafen_api::EventKind;
use hafen_lab::Lab;
use hafen_operations::tasks::{FailureCause, OnConflict, Restart, Task, TaskId, TaskState, Until};
use hafen_operations::{Cluster, Failure};

use super::screen::Terminal;
use crate::support::{EXECUTABLE, LabFolder, can_hold_a_lab, events, hosts, shell, up, wall_ms};

const AGENT: &str = r#"#!/bin/sh
case $1 in
  start) while [ -e "$(dirname "$0")/closed" ]; do sleep 0.2; done; touch /run/gate.on ;;
  stop) rm -f /run/gate.on ;;
  monitor) [ -e /run/gate.on ] || exit 7 ;;
esac
"#;

fn cluster(lab: &Lab, host: &str) -> Cluster {
    Cluster::of_daemon(lab.client(host, Duration::from_secs(60)).expect("a daemon")).by("root: a test")
}

/// Runs `hafen` on a host. The last line is the exit status.
fn hafen(lab: &Lab, host: &str, line: &str) -> String {
    shell(lab, host, &format!("timeout 120 {EXECUTABLE} {line} 2>&1; echo \"[$?]\""))
}

fn until(lab: &Lab, host: &str, line: &str, wanted: &str) {
    let mut output = String::new();
    let has_come = (0..600).any(|attempt| {
        std::thread::sleep(Duration::from_millis(if attempt == 0 { 0 } else { 200 }));
        output = hafen(lab, host, line);
        output.contains(wanted)
    });
    assert!(has_come, "no {wanted:?} in:\n{output}\n{}", hafen(lab, host, "status"));
}

#[test]
fn a_task_outlives_its_client_its_daemon_and_its_host() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, hosts(3));
    let folder = lab.layout().bin().join("resource.d/test");
    fs::create_dir_all(&folder).expect("made");
    fs::write(folder.join("gate"), AGENT).expect("written");
    fs::set_permissions(folder.join("gate"), fs::Permissions::from_mode(0o755)).expect("set");
    let resource = r#"<resources><primitive id="d" class="ocf" provider="test" type="gate"><operations>
        <op id="d-start" name="start" interval="0" timeout="10min"/></operations></primitive></resources>
        <constraints><rsc_location id="home" rsc="d" node="host2" score="INFINITY"/></constraints>"#;
    until(
        &lab,
        "host1",
        &format!("cibadmin -M -c -o configuration -X '<configuration>{resource}</configuration>'"),
        "[0]",
    );
    // A host that is rebooted at once would continue the task itself.
    until(&lab, "host1", "crm_attribute -n stonith-action -v off", "[0]");
    until(&lab, "host1", "crm_resource --locate -r d", "running on: host2");
    a_task_is_no_change_of_the_configuration(&lab);

    fs::write(folder.join("closed"), "").expect("written");
    let id = cluster(&lab, "host1").submit(&Restart::of("d"), OnConflict::Refuse).expect("submitted").id;
    until(&lab, "host3", "task list", "running  Restart d (Starting d)");
    let refusal =
        cluster(&lab, "host2").submit(&Restart::of("d"), OnConflict::Refuse).expect_err("a conflict");
    assert!(matches!(refusal, Failure::Task { cause: FailureCause::Conflict, .. }), "{refusal:?}");
    assert!(
        refusal.to_string().contains(&format!("task {id} (Restart d, by root) is working on d")),
        "{refusal}"
    );
    ctrl_c_asks(&lab, id);

    let show = format!("task show {id}");
    assert_eq!(lab.kill_processes("host1", &["hafen", "daemon"]).expect("killed"), 1);
    until(&lab, "host3", &show, "host1 continues the task");
    lab.power().off("host1").expect("off");
    until(&lab, "host3", &format!("{show} | grep 'host[23] continues'"), "the daemon on host1 has ended");
    fs::remove_file(folder.join("closed")).expect("removed");
    assert_eq!(hafen(&lab, "host3", &format!("task wait {id}")), "Restarted d\n[0]");
    assert_eq!(
        shell(&lab, "host2", "ls /run/gate.on; stat -c %a /var/lib/hafen/tasks.json"),
        "/run/gate.on\n600"
    );

    // The file on host1 has the task as running.
    lab.boot("host1").expect("on");
    until(&lab, "host1", &show, "succeeded");
    for (line, status) in [
        (format!("task cancel {id}"), 65),
        ("task show 00000000".to_owned(), 65),
        ("task wait x".to_owned(), 64),
    ] {
        let output = hafen(&lab, "host1", &line);
        assert!(output.ends_with(&format!("[{status}]")), "{line}: {output}");
    }
}

/// Submits tasks that fail at their first step, as another user.
fn a_task_is_no_change_of_the_configuration(lab: &Lab) {
    let mut cluster = cluster(lab, "host1");
    let client = cluster.running().expect("a daemon");
    client.done(hafen_api::Request::Settled).expect("settled");
    let before = (client.status().expect("a status").version, client.changes().expect("a history"));
    client.act_as("nobody");
    let since_ms = wall_ms();
    let id = cluster.submit(&Restart::of("missing"), OnConflict::Refuse).expect("submitted").id;
    let task = cluster.wait_task(id, Until::Ended, |_| ()).expect("ended");
    println!("from the submission to the end of the undo: {} ms", wall_ms() - since_ms);
    assert_eq!(
        (task.state, task.user.as_str(), task.origin.as_str()),
        (TaskState::Failed, "nobody", "nobody: a test")
    );
    let waited = hafen(lab, "host2", &format!("task wait {id}"));
    assert!(waited.contains("missing") && waited.ends_with("[65]"), "{waited}");
    let listed: Vec<Task> =
        serde_json::from_str(&shell(lab, "host2", &format!("{EXECUTABLE} task list --json"))).expect("JSON");
    assert_eq!(
        listed.iter().map(|task| (task.id, task.state)).collect::<Vec<_>>(),
        [(id, TaskState::Failed)]
    );

    let client = cluster.running().expect("a daemon");
    assert_eq!((client.status().expect("a status").version, client.changes().expect("a history")), before);
    let all = ["host1", "host2", "host3"].map(|host| events(lab, host, since_ms));
    assert!(all[1].iter().any(|event| event.kind == EventKind::Task), "{all:?}");
    assert!(all.iter().flatten().all(|event| event.kind != EventKind::Plan), "{all:?}");
}

/// Follows the running task and a queued one at a terminal.
fn ctrl_c_asks(lab: &Lab, running: TaskId) {
    let queued = cluster(lab, "host2").submit(&Restart::of("d"), OnConflict::Queue).expect("submitted").id;
    for (id, progress, answer, end) in [
        (running, "Starting d", "d\n", "goes on. Follow it with"),
        (queued, "Waiting for another task: Restart d", "c\n", "Restart d: cancelled by root"),
    ] {
        let commands = format!("trap : INT; {EXECUTABLE} --host host2 task wait {id}; echo \"[$?]\"");
        let mut terminal = Terminal::new(&commands, lab.layout().root(), &[]);
        for (round, keys) in [(1, "\n"), (2, answer)] {
            terminal.until("the progress", |text, _| text.matches(progress).count() >= round);
            terminal.press("\u{3}");
            terminal.until("the question", |text, _| text.matches("keep waiting (Enter)?").count() == round);
            terminal.press(keys);
        }
        let status = if id == running { "[130]" } else { "[1]" };
        terminal.until("the end", |text, _| text.contains(end) && text.contains(status));
    }
}
