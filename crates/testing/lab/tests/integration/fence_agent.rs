//! `fence_hafen_lab` against power switches that work, lie, refuse and hang.

use std::io::{BufRead, BufReader, Write};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::PathBuf;
use std::process::{Output, Stdio};
use std::sync::{Arc, Mutex};
use std::thread;

use hafen_lab::power::{PowerReply, Request};

/// Environment variable that makes the test binary run as the agent. Its value is the action, or `-` to read that from standard
/// input.
const CALL_VARIABLE: &str = "HAFEN_FENCE_TEST_CALL";

/// Not a test: the entry point when the test binary is started as the agent.
#[test]
fn agent_process() {
    if let Ok(action) = std::env::var(CALL_VARIABLE) {
        std::process::exit(hafen_lab::fence_agent::main(action.trim_start_matches('-')));
    }
}

/// The behaviour of a mock power switch.
#[derive(Clone, Copy, PartialEq)]
enum Behaviour {
    Works,
    /// Acknowledges every command and does nothing.
    Lies,
    /// Works, but never powers a host on.
    StaysOff,
    Refuses,
    Hangs,
    Babbles,
}

struct Switch {
    folder: tempfile::TempDir,
    is_on: Arc<Mutex<bool>>,
    requests: Arc<Mutex<Vec<String>>>,
}

impl Switch {
    /// A switch with one host, `host2`, which is on.
    fn start(manner: Behaviour) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let listener = UnixListener::bind(folder.path().join("power.sock")).expect("a socket");
        let is_on = Arc::new(Mutex::new(true));
        let requests = Arc::new(Mutex::new(Vec::new()));
        let switch = Self { folder, is_on: Arc::clone(&is_on), requests: Arc::clone(&requests) };
        thread::spawn(move || {
            let mut hung = Vec::new();
            for stream in listener.incoming().flatten() {
                match manner {
                    Behaviour::Hangs => hung.push(stream),
                    _ => serve(stream, manner, &is_on, &requests),
                }
            }
        });
        switch
    }

    fn socket(&self) -> PathBuf {
        self.folder.path().join("power.sock")
    }

    fn is_on(&self) -> bool {
        *self.is_on.lock().expect("no panic")
    }

    fn requests(&self) -> Vec<String> {
        self.requests.lock().expect("no panic").clone()
    }
}

fn serve(stream: UnixStream, manner: Behaviour, is_on: &Mutex<bool>, requests: &Mutex<Vec<String>>) {
    let mut lines = BufReader::new(stream);
    let mut line = String::new();
    while lines.read_line(&mut line).is_ok_and(|length| length > 0) {
        let request: Request = serde_json::from_str(&line).expect("a request");
        line.clear();
        requests.lock().expect("no panic").push(request.request.clone());
        let mut state = is_on.lock().expect("no panic");
        let answer = |result: &str| PowerReply { result: result.into(), ..PowerReply::default() };
        let answer = match (manner, request.request.as_str()) {
            (Behaviour::Babbles, _) => answer("perhaps"),
            (Behaviour::Refuses, _) => {
                PowerReply { detail: Some("the fuse has blown".into()), ..answer("error") }
            }
            (_, "list") => PowerReply { hosts: vec!["host1".into(), "host2".into()], ..answer("ok") },
            _ if request.host.as_deref() != Some("host2") => {
                PowerReply { detail: Some("no such host".into()), ..answer("error") }
            }
            (_, "status") => answer(if *state { "on" } else { "off" }),
            (Behaviour::Lies, _) => answer("ok"),
            (Behaviour::StaysOff, "on") => answer("ok"),
            (_, word) => {
                *state = word == "on";
                answer("ok")
            }
        };
        let text = serde_json::to_string(&answer).expect("JSON");
        if lines.get_mut().write_all(format!("{text}\n").as_bytes()).is_err() {
            return;
        }
    }
}

/// Runs the agent with `input` on standard input. Returns the exit status, standard output and standard error.
fn fence(input: &str) -> (i32, String, String) {
    let mut command = hafen_test_support::test_process(module_path!(), "agent_process");
    command.env(CALL_VARIABLE, "-");
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().expect("the agent starts");
    let mut stdin = child.stdin.take().expect("a pipe");
    stdin.write_all(input.as_bytes()).expect("the agent reads");
    drop(stdin);
    let Output { status, stdout, stderr } = child.wait_with_output().expect("the agent ends");
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    (status.code().unwrap_or(-1), text(&stdout), text(&stderr))
}

fn ask(switch: &Switch, action: &str, more: &str) -> (i32, String, String) {
    let socket = switch.socket();
    fence(&format!("# a comment\n\naction={action}\nplug=host2\nswitch={}\n{more}", socket.display()))
}

#[test]
fn a_switch_that_works_is_read_back() {
    let switch = Switch::start(Behaviour::Works);
    let (status, output, _) = ask(&switch, "status", "");
    assert_eq!((status, output.contains("Status: ON")), (0, true));
    assert_eq!(ask(&switch, "off", "").0, 0);
    assert!(!switch.is_on());
    assert_eq!(switch.requests(), ["status", "off", "status"]);
    let (status, output, _) = ask(&switch, "status", "");
    assert_eq!((status, output.contains("Status: OFF")), (2, true));
    assert_eq!(ask(&switch, "on", "").0, 0);
    assert!(switch.is_on());
    assert_eq!(ask(&switch, "monitor", "").0, 0);
    let (status, output, _) = ask(&switch, "list", "");
    assert_eq!((status, output.contains("host1,\nhost2,\n")), (0, true));
}

#[test]
fn a_reboot_is_off_read_back_and_on() {
    let switch = Switch::start(Behaviour::Works);
    assert_eq!(ask(&switch, "reboot", "").0, 0);
    assert_eq!(switch.requests(), ["off", "status", "on", "status"]);
    assert!(switch.is_on());
}

#[test]
fn a_host_that_stays_off_has_been_fenced() {
    let switch = Switch::start(Behaviour::StaysOff);
    let (status, _, stderr) = ask(&switch, "reboot", "power_timeout=300ms\n");
    assert_eq!(status, 0, "{stderr}");
    assert!(stderr.contains("does not come on again"), "{stderr}");
    assert_eq!(ask(&switch, "on", "power_timeout=300ms\n").0, 1);
}

#[test]
fn what_the_switch_only_claims_is_a_failure() {
    for manner in [Behaviour::Lies, Behaviour::Refuses, Behaviour::Hangs, Behaviour::Babbles] {
        let switch = Switch::start(manner);
        for action in ["off", "reboot"] {
            let (status, _, stderr) = ask(&switch, action, "power_timeout=300ms\n");
            assert_eq!(status, 1, "{stderr}");
            assert!(stderr.contains("host2"), "{stderr}");
            assert!(switch.is_on());
        }
    }
    let switch = Switch::start(Behaviour::Hangs);
    for action in ["status", "monitor", "list"] {
        assert_eq!(ask(&switch, action, "power_timeout=300ms\n").0, 1, "{action}");
    }
}

#[test]
fn errors_are_reported_with_their_cause() {
    let switch = Switch::start(Behaviour::Refuses);
    let (_, _, stderr) = ask(&switch, "off", "");
    assert!(stderr.contains("the fuse has blown"), "{stderr}");
    let (status, _, stderr) = fence("action=off\nplug=host2\nswitch=/nonexistent/power.sock\n");
    assert_eq!(status, 1);
    assert!(stderr.contains("/nonexistent/power.sock"), "{stderr}");
    let (status, _, stderr) = fence("action=off\n");
    assert_eq!(status, 1);
    assert!(stderr.contains("plug=HOST"), "{stderr}");
    let switch = Switch::start(Behaviour::Works);
    let socket = switch.socket();
    let (status, _, stderr) = fence(&format!("action=off\nport=host9\nswitch={}\n", socket.display()));
    assert_eq!((status, stderr.contains("no such host")), (1, true), "{stderr}");
    assert_eq!(ask(&switch, "explode", "").0, 1);
}

#[test]
fn the_metadata_names_all_actions() {
    let (status, output, _) = fence("action=metadata\n");
    assert_eq!(status, 0);
    // Skip the test harness's own output.
    let begin = output.find("<?xml").expect("XML");
    let metadata = hafen_cib::metadata::AgentMetadata::parse(&output[begin..]).expect("sound metadata");
    for action in ["on", "off", "reboot", "status", "monitor", "list", "metadata"] {
        assert!(metadata.action(action).is_some(), "{action}");
    }
    for parameter in ["action", "plug", "switch", "power_timeout"] {
        assert!(metadata.parameter(parameter).is_some(), "{parameter}");
    }
}
