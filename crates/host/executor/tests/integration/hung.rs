//! Tests that the executor kills a hung daemon, and leaves a live one alone.

use std::os::unix::process::ExitStatusExt;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use crate::common::{HANGS_VARIABLE, Host, TIMEOUT};
use hafen_executor::client::connect;
use hafen_executor::wire::ExecutorRequest;

/// Environment variable with the socket that the daemon's process connects to.
const SOCKET_VARIABLE: &str = "HAFEN_TEST_DAEMON_OF";
/// Environment variable that, if set, makes the daemon keep sending reports.
const LIVES_VARIABLE: &str = "HAFEN_TEST_DAEMON_LIVES";

/// Entry point of a daemon that either reports for 1.5 s, or reports once and hangs.
#[tokio::test]
async fn daemon_process() {
    let Some(socket) = std::env::var_os(SOCKET_VARIABLE).map(PathBuf::from) else { return };
    let (mut sender, _receiver, _) = loop {
        match connect(&socket).await {
            Ok(connection) => break connection,
            Err(_) => tokio::time::sleep(Duration::from_millis(10)).await,
        }
    };
    let report = ExecutorRequest::Report {
        allow_watchdog: false,
        watchdog_timeout_ms: Some(0),
        watchdog_limit_ms: None,
        lifetime: None,
        knows_lease: false,
        lease: None,
    };
    for _ in 0..30 {
        sender.send(&report).await.expect("the executor listens");
        if std::env::var_os(LIVES_VARIABLE).is_none() {
            tokio::time::sleep(TIMEOUT).await;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

#[test]
fn a_silent_daemon_is_killed() {
    for lives in [true, false] {
        let mut host = Host::new();
        host.start_with(HANGS_VARIABLE);
        let mut command = hafen_test_support::test_process(module_path!(), "daemon_process");
        command.stdout(Stdio::null());
        command.env(SOCKET_VARIABLE, host.path().join("socket"));
        if lives {
            command.env(LIVES_VARIABLE, "");
        }
        let ended = command.status().expect("it runs");
        assert_eq!(ended.signal(), (!lives).then_some(9), "lives: {lives}: {ended}");
    }
}
