//! Tests the executor's watchdog handling against a socket that imitates a watchdog. No test opens the real watchdog device.

use std::io::{BufRead, BufReader, Write};
use std::os::unix::net::UnixListener;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use crate::common::{Host, TIMEOUT};
use hafen_agent_runner::OpStatus;
use hafen_executor::HostSettings;
use hafen_executor::client::{connect, inspect_watchdog};
use hafen_executor::watchdog::{TimeoutSpec, WatchdogConfig};
use hafen_executor::wire::{ExecutorEvent, ExecutorRequest};
use hafen_sys::Signal;

/// Behaviour of the fake watchdog.
#[derive(Clone, Copy, Default)]
pub(crate) struct Habits {
    /// Whether every request fails.
    refuses: bool,
    /// If set, the watchdog uses this timeout instead of the requested one.
    timeout_ms: Option<u64>,
    /// Whether the watchdog keeps running after a disarm request.
    nowayout: bool,
}

/// A fake watchdog that records its requests in order.
#[derive(Clone, Default)]
pub(crate) struct Switch(Arc<Mutex<Vec<String>>>);

impl Switch {
    /// Listens in the host's folder until the test ends.
    pub(crate) fn listen(host: &Host, habits: Habits) -> Self {
        Self::listen_at(&host.path().join("switch"), habits)
    }

    fn listen_at(socket: &std::path::Path, habits: Habits) -> Self {
        let switch = Self::default();
        let listener = UnixListener::bind(socket).expect("a socket");
        let asked = Arc::clone(&switch.0);
        std::thread::spawn(move || {
            for stream in listener.incoming() {
                let Ok(mut stream) = stream else { return };
                let mut line = String::new();
                if BufReader::new(&stream).read_line(&mut line).is_err() {
                    continue;
                }
                let request: serde_json::Value = serde_json::from_str(&line).expect("JSON");
                assert_eq!(request["host"], "host2");
                let word =
                    request["request"].as_str().expect("a word").trim_start_matches("watchdog-").to_owned();
                let timeout = request["timeout_ms"].as_u64().map(|ms| format!(" {ms}")).unwrap_or_default();
                let answer = match (habits, word.as_str()) {
                    (Habits { refuses: true, .. }, _) => {
                        serde_json::json!({"result": "error", "detail": "out of order"})
                    }
                    (Habits { nowayout: true, .. }, "disarm") => {
                        serde_json::json!({"result": "ok", "goes_on": true, "timeout_ms": 1_000})
                    }
                    (Habits { timeout_ms: Some(timeout_ms), .. }, "arm") => {
                        serde_json::json!({"result": "ok", "timeout_ms": timeout_ms})
                    }
                    _ => serde_json::json!({"result": "ok"}),
                };
                asked.lock().expect("no panic").push(word + &timeout);
                let _ = stream.write_all(format!("{answer}\n").as_bytes());
            }
        });
        switch
    }

    fn asked(&self) -> Vec<String> {
        self.0.lock().expect("no panic").clone()
    }

    pub(crate) fn count(&self, word: &str) -> usize {
        self.asked().iter().filter(|asked| *asked == word).count()
    }

    /// Waits until the request `word` has been received more than `before` times.
    pub(crate) async fn until(&self, word: &str, before: usize) {
        let deadline = Instant::now() + TIMEOUT;
        while self.count(word) <= before {
            assert!(Instant::now() < deadline, "not asked for {word}: {:?}", self.asked());
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    /// Waits until the watchdog has not been fed for a while.
    pub(crate) async fn until_hungry(&self) {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let before = self.count("feed");
            tokio::time::sleep(Duration::from_millis(1_200)).await;
            if self.count("feed") == before {
                return;
            }
            assert!(Instant::now() < deadline, "it is fed for ever: {:?}", self.asked());
        }
    }
}

fn report(allow_watchdog: bool, timeout_ms: Option<u64>) -> ExecutorRequest {
    ExecutorRequest::Report {
        allow_watchdog,
        watchdog_timeout_ms: timeout_ms,
        watchdog_limit_ms: None,
        lifetime: None,
        knows_lease: false,
        lease: None,
    }
}

#[tokio::test]
async fn it_is_armed_before_the_first_start_and_fed_while_the_daemon_allows_it() {
    let mut host = Host::new();
    let switch = Switch::listen(&host, Habits::default());
    host.start();
    let mut daemon = host.connect().await;
    daemon.send(report(true, None)).await;
    daemon.send(report(true, Some(1_000))).await;
    daemon.execute("r", "start", 0).await;
    let result = daemon.result().await;
    assert_eq!(switch.asked().first().map(String::as_str), Some("arm 1000"), "before the start has ended");
    assert_eq!(result.end.rc.0, 0);
    switch.until("feed", 0).await;
    daemon.send(report(false, Some(1_000))).await;
    switch.until_hungry().await;
    assert_eq!(switch.count("disarm"), 0, "it is left to expire");
    daemon.send(report(true, Some(1_000))).await;
    let fed = switch.count("feed");
    switch.until("feed", fed).await;
    daemon.send(report(true, Some(0))).await;
    switch.until("disarm", 0).await;
}

#[tokio::test]
async fn without_a_report_of_the_daemon_it_is_not_fed_for_long() {
    let mut host = Host::new();
    let switch = Switch::listen(&host, Habits::default());
    host.start();
    let mut daemon = host.connect().await;
    daemon.send(report(true, Some(1_000))).await;
    switch.until("feed", 0).await;
    drop(daemon);
    switch.until_hungry().await;
    assert_eq!((switch.count("disarm"), switch.count("arm 1000")), (0, 1));
}

#[tokio::test]
async fn an_executor_that_is_killed_leaves_it_armed_and_the_next_one_goes_on() {
    let mut host = Host::new();
    let switch = Switch::listen(&host, Habits::default());
    host.start();
    let mut daemon = host.connect().await;
    daemon.send(report(true, Some(1_000))).await;
    switch.until("feed", 0).await;
    host.kill();
    let fed = switch.count("feed");
    host.start();
    let mut daemon = host.connect().await;
    assert_eq!(
        (switch.count("arm 1000"), switch.count("disarm")),
        (2, 0),
        "it is opened again before the daemon speaks"
    );
    daemon.send(report(true, None)).await;
    switch.until("feed", fed).await;
}

#[tokio::test]
async fn where_it_cannot_be_armed_nothing_starts_and_everything_else_goes_on() {
    let mut host = Host::new();
    let switch = Switch::listen(&host, Habits { refuses: true, ..Habits::default() });
    host.start();
    let mut daemon = host.connect().await;
    daemon.send(report(true, Some(1_000))).await;
    daemon.execute("r", "start", 0).await;
    let refused = daemon.result().await;
    assert_eq!((refused.end.op_status, host.count("r start")), (OpStatus::ErrorHard, 0), "{refused:?}");
    let reason = refused.end.exit_reason.expect("a reason");
    assert!(reason.contains("the watchdog is not armed") && reason.ends_with("out of order"), "{reason}");
    assert_eq!(switch.asked().first().map(String::as_str), Some("arm 1000"));
    daemon.execute("r", "stop", 0).await;
    assert_eq!(daemon.result().await.end.rc.0, 0);
    daemon.send(report(true, Some(0))).await;
    daemon.execute("r", "start", 0).await;
    assert_eq!(daemon.result().await.end.rc.0, 0, "nobody counts on it any more");
}

#[tokio::test]
async fn one_that_resets_too_late_is_fed_and_nothing_starts_until_the_others_wait_longer() {
    let mut host = Host::new();
    let switch = Switch::listen(&host, Habits { timeout_ms: Some(30_000), ..Habits::default() });
    host.start();
    let mut daemon = host.connect().await;
    let report = |limit_ms| ExecutorRequest::Report {
        allow_watchdog: true,
        watchdog_timeout_ms: Some(5_000),
        watchdog_limit_ms: Some(limit_ms),
        lifetime: None,
        knows_lease: false,
        lease: None,
    };
    daemon.send(report(9_000)).await;
    let ExecutorEvent::Starts { refused: Some(reason) } = daemon.event().await else {
        panic!("nothing is refused")
    };
    assert!(reason.contains("only 30 s"), "{reason}");
    daemon.execute("r", "start", 0).await;
    assert_eq!(daemon.result().await.end.exit_reason, Some(reason));
    switch.until("feed", 1).await;
    daemon.send(report(39_000)).await;
    loop {
        if let ExecutorEvent::Starts { refused } = daemon.event().await {
            assert_eq!(refused, None);
            break;
        }
    }
    daemon.execute("r", "start", 0).await;
    assert_eq!(daemon.result().await.end.rc.0, 0);
}

#[tokio::test]
async fn one_that_cannot_be_disarmed_is_fed_after_the_daemon_has_left_and_by_every_next_executor() {
    let mut host = Host::new();
    let switch = Switch::listen(&host, Habits { nowayout: true, ..Habits::default() });
    host.start();
    let mut daemon = host.connect().await;
    daemon.send(report(true, Some(1_000))).await;
    switch.until("feed", 0).await;
    daemon.send(report(true, Some(0))).await;
    switch.until("disarm", 0).await;
    drop(daemon);
    let fed = switch.count("feed");
    // Wait longer than a daemon's report stays valid.
    switch.until("feed", fed + 12).await;
    let executor = host.executor.as_ref().expect("it runs").id();
    hafen_sys::kill_process(executor, Signal::TERM).expect("it can be signalled");
    let fed = switch.count("feed");
    switch.until("feed", fed + 3).await;
    // The executor exits as soon as a daemon connects, which can then start its successor.
    let (_, mut events, _) = connect(&host.path().join("socket")).await.expect("it still listens");
    while events.receive().await.is_ok() {}
    host.executor.take().expect("it runs").wait().expect("it ends");
    for _ in 0..2 {
        host.start();
        let fed = switch.count("feed");
        switch.until("feed", fed + 3).await;
        host.kill();
    }
    assert_eq!(switch.count("disarm"), 1);
}

#[tokio::test]
async fn a_watchdog_is_chosen_and_tried_while_the_executor_runs() {
    let mut host = Host::new();
    let (socket, config, path) =
        (host.path().join("socket"), host.path().join("daemon.json"), host.path().join("other"));
    let first = Switch::listen(&host, Habits::default());
    let chosen = Switch::listen_at(&path, Habits { timeout_ms: Some(2_000), ..Habits::default() });
    let settings = HostSettings {
        host: "host2".to_owned(),
        daemon_config: Some(config.clone()),
        ..HostSettings::default()
    };
    settings.write(&HostSettings::path(&socket)).expect("written");
    host.start();
    let mut daemon = host.connect().await;
    daemon.send(report(true, Some(0))).await;
    daemon.execute("r", "stop", 0).await;
    daemon.result().await;

    std::fs::write(&config, serde_json::json!({"watchdog": {"socket": path}}).to_string()).expect("written");
    let spec = Some(TimeoutSpec { timeout_ms: 1_000, limit_ms: 3_000 });
    let tried = inspect_watchdog(&socket, spec).expect("a state");
    assert_eq!(tried.watchdog, Some(WatchdogConfig::Socket(path, "host2".to_owned())));
    assert_eq!((tried.armed, tried.timeout_ms, tried.failure), (false, Some(2_000), None));
    chosen.until("disarm", 0).await;

    daemon.send(report(true, Some(2_000))).await;
    chosen.until("arm 2000", 0).await;
    std::fs::write(&config, "{}").expect("written");
    assert!(inspect_watchdog(&socket, spec).expect("a state").armed, "one that runs is not tried");
    daemon.send(report(true, Some(3_000))).await;
    chosen.until("arm 3000", 0).await;
    assert_eq!((chosen.count("disarm"), first.asked()), (1, Vec::new()), "one that runs stays in use");
}

#[tokio::test]
async fn it_is_fed_while_the_loop_of_the_executor_is_blocked() {
    let mut host = Host::new();
    let switch = Switch::listen(&host, Habits::default());
    host.start();
    let mut daemon = host.connect().await;
    daemon.send(report(true, Some(500))).await;
    daemon.execute("blocks", "monitor", 1_000).await;
    crate::common::until(|| host.path().join("blocked").exists(), "the loop to block").await;
    switch.until("feed", switch.count("feed") + 1).await;
}
