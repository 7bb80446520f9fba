//! Restarts a resource against a fake daemon. However the restart is interrupted, the target role that stopped the resource is
//! rolled back or reported.

use std::io::{BufRead, BufReader, Read, Write};
use std::os::unix::net::{UnixListener, UnixStream};
use std::process::{Child, ChildStdout, Command, Output, Stdio};
use std::sync::{Arc, Mutex};

use hafen_api::{Edit, Numbered, Reply, Request, ResourceReport, StatusReport};
use hafen_cib::{Cib, Patchset};
use rustix::process::{Pid, Signal, kill_process};

const CIB: &str = r#"<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="1" num_updates="0" admin_epoch="0"
 have-quorum="1" dc-uuid="1"><configuration><crm_config><cluster_property_set id="o"><nvpair id="o-s" name="stonith-enabled"
 value="false"/></cluster_property_set></crm_config><nodes><node id="1" uname="host1"/></nodes><resources><primitive id="r"
 class="ocf" provider="pacemaker" type="Dummy"/></resources><constraints/></configuration></cib>"#;

/// Behaviour of the simulated resource.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Agent {
    Obeys,
    NeverStops,
    FailsToStart,
}

/// A cluster of one host, with the resource `r`.
struct Cluster {
    folder: tempfile::TempDir,
    cib: Arc<Mutex<Cib>>,
}

fn is_stopped(cib: &Cib) -> bool {
    cib.root().to_xml().contains(r#"name="target-role" value="stopped""#)
}

/// The status that follows from the target role.
fn status(cib: &Cib, agent: Agent, was_stopped: bool) -> String {
    let operation = |id: &str, task: &str, rc: u8, call: u8| {
        format!(
            r#"<lrm_rsc_op id="{id}" operation_key="r_{task}_0" operation="{task}" call-id="{call}" rc-code="{rc}"
            op-status="0" interval="0" last-rc-change="1" transition-key="1:1:0:00000000-0000-0000-0000-000000000001"
            transition-magic="0:{rc};1:1:0:00000000-0000-0000-0000-000000000001"/>"#
        )
    };
    let operations = match agent {
        Agent::Obeys | Agent::FailsToStart if is_stopped(cib) => operation("r_last_0", "stop", 0, 4),
        Agent::FailsToStart if was_stopped => operation("r_last_failure_0", "start", 1, 5),
        _ => operation("r_last_0", "start", 0, 3),
    };
    format!(
        r#"<status><node_state id="1" uname="host1" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="1">
        <lrm_resources><lrm_resource id="r" class="ocf" provider="pacemaker" type="Dummy">{operations}</lrm_resource>
        </lrm_resources></lrm></node_state></status></cib>"#
    )
}

impl Cluster {
    fn start(agent: Agent) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let listener = UnixListener::bind(folder.path().join("sock")).expect("bound");
        let cib = Arc::new(Mutex::new(Cib::parse(CIB).expect("a CIB")));
        let (known, was_stopped) = (Arc::clone(&cib), Arc::new(Mutex::new(false)));
        // The thread ends with the test process.
        std::thread::spawn(move || {
            for stream in listener.incoming().map_while(Result::ok) {
                let (known, was_stopped) = (Arc::clone(&known), Arc::clone(&was_stopped));
                std::thread::spawn(move || serve(stream, agent, &known, &was_stopped));
            }
        });
        Self { folder, cib }
    }

    fn restart(&self) -> Child {
        self.spawn(&["crm", "resource", "restart", "r"])
    }

    fn spawn(&self, arguments: &[&str]) -> Child {
        Command::new(env!("CARGO_BIN_EXE_hafen"))
            .args(arguments)
            .env("HAFEN_SOCKET", self.folder.path().join("sock"))
            .env("XDG_CONFIG_HOME", self.folder.path())
            .env_remove("CIB_file")
            .env_remove("CIB_shadow")
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .expect("it starts")
    }

    fn is_stopped(&self) -> bool {
        is_stopped(&self.cib.lock().expect("no panic"))
    }
}

fn serve(stream: UnixStream, agent: Agent, cib: &Mutex<Cib>, was_stopped: &Mutex<bool>) {
    let mut out = stream.try_clone().expect("cloned");
    for line in BufReader::new(stream).lines().map_while(Result::ok) {
        let asked: Numbered<Request> = serde_json::from_str(&line).expect("a request");
        let (mut cib, mut was_stopped) =
            (cib.lock().expect("no panic"), was_stopped.lock().expect("no panic"));
        let body = match asked.body {
            Request::Cib { status: false } => Reply::Xml { xml: cib.root().to_xml() },
            Request::Cib { status: true } => {
                let status = status(&cib, agent, *was_stopped);
                Reply::Xml { xml: cib.root().to_xml().replace("</cib>", &status) }
            }
            Request::Change { edits, .. } => {
                for edit in edits {
                    let Edit::Patch { xml } = edit else { panic!("a patch") };
                    Patchset::from_xml(&xml).expect("a patchset").apply(&mut cib).expect("it fits");
                }
                *was_stopped |= is_stopped(&cib);
                Reply::Done { note: None }
            }
            Request::Status => Reply::Status(Box::new(StatusReport {
                coordinator: Some("host1".to_owned()),
                waiting_for: (agent == Agent::NeverStops).then(|| "the stop of r".to_owned()),
                resources: vec![ResourceReport {
                    id: "r".to_owned(),
                    reason: "start ended with 1 on host1: no such disk".to_owned(),
                    ..ResourceReport::default()
                }],
                ..StatusReport::default()
            })),
            other => panic!("nobody asks this here: {other:?}"),
        };
        let answer = serde_json::to_string(&Numbered { number: asked.number, body }).expect("JSON");
        // Ignore a client that has disconnected.
        let _ = out.write_all(format!("{answer}\n").as_bytes());
    }
}

/// Reads the child's output until it contains `words`, and returns the pipe for the rest.
fn until(child: &mut Child, words: &str) -> ChildStdout {
    let mut out = child.stdout.take().expect("piped");
    let (mut printed, mut byte) = (Vec::new(), [0]);
    while !String::from_utf8_lossy(&printed).contains(words) {
        assert_eq!(
            out.read(&mut byte).expect("read"),
            1,
            "never {words}: {}",
            String::from_utf8_lossy(&printed)
        );
        printed.push(byte[0]);
    }
    out
}

fn end(child: Child) -> (Output, String) {
    let output = child.wait_with_output().expect("it ends");
    let errors = String::from_utf8_lossy(&output.stderr).into_owned();
    (output, errors)
}

#[test]
fn a_restart_that_is_ended_in_the_middle_leaves_the_resource_as_it_was() {
    for signal in [Signal::INT, Signal::TERM, Signal::HUP] {
        let cluster = Cluster::start(Agent::NeverStops);
        let mut child = cluster.restart();
        let out = until(&mut child, " * r\n");
        assert!(cluster.is_stopped());
        // After a hangup, nothing reads the output.
        let out = if signal == Signal::HUP {
            drop(out);
            None
        } else {
            Some(out)
        };
        kill_process(Pid::from_child(&child), signal).expect("it is there");
        let (output, errors) = end(child);
        assert!(!cluster.is_stopped(), "{signal:?}: {errors}");
        assert_eq!(output.status.code(), Some(130), "{errors}");
        assert!(errors.contains("interrupted"), "{errors}");
        drop(out);
    }
}

#[test]
fn a_failed_rollback_names_the_command_that_completes_it() {
    let cluster = Cluster::start(Agent::NeverStops);
    let mut child = cluster.restart();
    let _out = until(&mut child, " * r\n");
    // The daemon is gone for good, and the user interrupts the wait for it.
    std::fs::remove_file(cluster.folder.path().join("sock")).expect("there");
    let errors = child.stderr.take().expect("piped");
    let stderr = std::thread::spawn(move || std::io::read_to_string(errors).expect("text"));
    while child.try_wait().expect("a child").is_none() {
        kill_process(Pid::from_child(&child), Signal::INT).expect("it is there");
        // So often that a signal also arrives between the end of the wait and the message.
        std::thread::sleep(std::time::Duration::from_micros(100));
    }
    let stderr = stderr.join().expect("no panic");
    let hint = "To fix this, run `hafen crm_resource --resource r --meta --delete-parameter target-role`";
    assert!(stderr.contains("r is left with the target role `stopped`") && stderr.contains(hint), "{stderr}");
    assert!(!child.wait().expect("ended").success());
}

#[test]
fn a_start_that_fails_is_a_failure_with_its_reason() {
    let (output, errors) = end(Cluster::start(Agent::FailsToStart).restart());
    assert!(!output.status.success());
    assert!(
        errors.contains("Could not complete restart of r") && errors.contains("no such disk"),
        "{errors}"
    );
    let (output, errors) = end(Cluster::start(Agent::Obeys).restart());
    assert!(output.status.success(), "{errors}");
}

#[test]
fn a_restart_is_refused_on_a_host_where_the_resource_does_not_run() {
    let cluster = Cluster::start(Agent::Obeys);
    let two_hosts =
        Cib::parse(&CIB.replace("</nodes>", r#"<node id="2" uname="host2"/></nodes>"#)).expect("a CIB");
    let before = two_hosts.root().to_xml();
    *cluster.cib.lock().expect("no panic") = two_hosts;
    let (output, errors) =
        end(cluster.spawn(&["crm_resource", "--restart", "--resource", "r", "--node", "host2"]));
    assert_eq!(output.status.code(), Some(105), "{errors}");
    assert!(errors.contains("r is not running on host2 and so cannot be restarted"), "{errors}");
    assert_eq!(cluster.cib.lock().expect("no panic").root().to_xml(), before);

    let cluster = Cluster::start(Agent::Obeys);
    let (output, errors) =
        end(cluster.spawn(&["crm_resource", "--restart", "--resource", "r", "--node", "host1"]));
    assert!(output.status.success(), "{errors}");
}
