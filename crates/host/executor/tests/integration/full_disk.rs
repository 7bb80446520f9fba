//! Tests the journal on a disk that fills up and later has room again.

use std::process::Command;

use crate::common::{Daemon, Host, short};
use hafen_executor::wire::ExecutorRequest;
use hafen_sys::{Namespaces, spawn_in_new};

/// Runs the test again in its own mount namespace, because it mounts. Returns whether this is that inner run.
fn inside(test: &str) -> bool {
    const VARIABLE: &str = "HAFEN_TEST_INSIDE_NAMESPACES";
    if std::env::var_os(VARIABLE).is_some() {
        return true;
    }
    if !hafen_test_support::require_root() {
        return false;
    }
    let mut command = hafen_test_support::test_process(module_path!(), test);
    command.env(VARIABLE, "1");
    let child = spawn_in_new(command, Namespaces { mount: true, ..Namespaces::default() });
    assert!(
        child.expect("a namespace").wait().expect("the test ends").success(),
        "the test failed in its namespace"
    );
    false
}

/// Runs a start with a large parameter, to fill the journal. Returns the result in short form.
async fn long_start(daemon: &mut Daemon, number: u32) -> String {
    let mut operation = daemon.operation(&format!("vm{number}"), "start", 0);
    operation.parameters.insert("blob".to_owned(), "x".repeat(20_000));
    daemon.send(ExecutorRequest::Execute(operation)).await;
    let result = daemon.result().await;
    daemon.acknowledge(result.sequence).await;
    let reason = result.end.exit_reason.clone().unwrap_or_default();
    assert_eq!(result.end.is_ok(), reason.is_empty(), "{result:?}");
    assert!(reason.is_empty() || reason.contains("journal cannot be written"), "{reason}");
    short(&result)
}

#[test]
fn a_full_disk_refuses_starts_only_and_is_overcome() {
    if !inside("a_full_disk_refuses_starts_only_and_is_overcome") {
        return;
    }
    let mut host = Host::new();
    let disk = host.path().join("journal");
    let script = "mount --make-rprivate / && mkdir \"$0\" && mount -t tmpfs -o size=600k tmpfs \"$0\"";
    assert!(Command::new("sh").args(["-c", script]).arg(&disk).status().expect("sh").success(), "{script}");
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    runtime.block_on(async {
        host.start();
        let mut daemon = host.connect().await;
        assert_eq!(long_start(&mut daemon, 0).await, "vm0 start 0 0");
        assert!(std::fs::write(disk.join("filler"), vec![0; 1_000_000]).is_err(), "the disk is full");
        assert_eq!(long_start(&mut daemon, 1).await, "vm1 start 0 0", "the reserve is used");
        let mut number = 2;
        while long_start(&mut daemon, number).await.ends_with("start 0 0") {
            number += 1;
            assert!(number < 100, "the disk does not get full");
        }
        let refused = format!("vm{number}");
        assert_eq!(host.count(&format!("{refused} start")), 0, "what is refused does not begin");
        let mut stop = daemon.operation("vm0", "stop", 0);
        stop.parameters.insert("blob".to_owned(), "x".repeat(40_000));
        daemon.send(ExecutorRequest::Execute(stop)).await;
        assert_eq!(short(&daemon.result().await), "vm0 stop 0 0");
        daemon.execute("vm1", "monitor", 20).await;
        assert_eq!(short(&daemon.result().await), "vm1 monitor 0 0");
        std::fs::remove_file(disk.join("filler")).expect("removed");
        assert_eq!(long_start(&mut daemon, 200).await, "vm200 start 0 0", "there is room again");
        host.kill();
        host.start();
        let mut daemon = host.connect().await;
        assert_eq!(daemon.welcome.journal_records_lost, 0);
        assert_eq!(
            short(&daemon.result().await),
            "vm0 stop 0 0",
            "what could not be written then is known now"
        );
        drop(daemon);
        host.kill();
    });
    drop(host);
}
