//! Runs Debian 13's crmsh, pcs and exporter against a Hafen cluster, which they must take for Pacemaker. Their commands and the
//! expected output are in `clients/`.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use hafen_lab::{Lab, LabSpec, NetSpec};

use crate::support::{EXECUTABLE, LabFolder, can_hold_a_lab, hosts, up};

/// Timeout for all commands of a client, in seconds.
const TIMEOUT_S: u32 = 400;
/// Marker printed before each command's output and before its exit status.
const MARK: &str = "@@@@";

/// A command with its expected exit status and output.
#[derive(Debug)]
struct ExpectedCommand {
    command: String,
    status: i32,
    printed: Vec<String>,
    not_printed: Vec<String>,
}

fn steps(text: &str) -> Vec<ExpectedCommand> {
    let mut steps: Vec<ExpectedCommand> = Vec::new();
    for line in text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let (sign, rest) = line.split_once(' ').expect("a sign and a text");
        if sign == "$" {
            let command = rest.to_owned();
            steps.push(ExpectedCommand { command, status: 0, printed: Vec::new(), not_printed: Vec::new() });
            continue;
        }
        let step = steps.last_mut().expect("a command first");
        match sign {
            "=" => step.printed.push(rest.to_owned()),
            "!" => step.not_printed.push(rest.to_owned()),
            "?" => step.status = rest.parse().expect("an exit status"),
            _ => panic!("what is this: {line}"),
        }
    }
    assert!(steps.len() > 1);
    steps
}

/// Script that waits until the lab's initial resources are running.
const READY: &str = "for try in $(seq 200); do crm_mon -1 | grep -q 'r2.*Started' && break; sleep 0.2; done >/dev/null 2>&1\n\
                     crm_resource --wait\n";

/// Returns one shell script with all commands, which prints `MARK` before each output and each exit status.
fn script(steps: &[ExpectedCommand]) -> String {
    let each =
        |step: &ExpectedCommand| format!("echo '{MARK}'\n{{ {}\n}} 2>&1\necho \"{MARK}$?\"\n", step.command);
    READY.to_owned() + &steps.iter().map(each).collect::<String>()
}

fn run(lab: &Lab, files: &Path, root: &Path, script: &str) -> String {
    let script_file = files.join("script");
    fs::write(&script_file, script).expect("the script");
    let mut command = Command::new("env");
    command
        .args(["-i", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root", "TERM=dumb", "LANG=C.UTF-8"])
        .args(["timeout", &TIMEOUT_S.to_string(), "unshare", "--mount"])
        .args([files.join("enter").as_path(), root, &files.join("hafen")])
        .args(["bash", "-c", script])
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let child = lab.spawn_in("host1", command).expect("the client starts");
    let output = child.wait_with_output().expect("the client ends");
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{}: {stderr}", output.status);
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// Runs a client's commands against two hosts with two resources, and reports every unexpected result.
fn client(name: &str) {
    let Some(root) = hafen_test_support::require_oracle("usr/sbin/pcs").filter(|_| can_hold_a_lab()) else {
        return;
    };
    let place = LabFolder::new();
    let spec = LabSpec { net: Some(NetSpec { recorders: 2, ..NetSpec::default() }), ..hosts(2) };
    let (lab, _lease) = up(&place, spec);
    let files = place.layout().root().join("clients");
    fs::create_dir(&files).expect("a folder");
    let sources = Path::new(env!("CARGO_MANIFEST_DIR")).join("clients");
    for file in ["enter", "foreign", "systemctl"] {
        fs::copy(sources.join(file), files.join(file)).expect("a copy");
    }
    fs::copy(EXECUTABLE, files.join("hafen")).expect("a copy");
    fs::copy(crate::support::LAB_PROGRAM, files.join("hafen-lab")).expect("a copy");
    let steps = steps(&fs::read_to_string(sources.join(name)).expect("the client's commands"));
    let last = "wc -l < /run/client/replaced; cat /run/foreign 2>/dev/null";
    let output = run(&lab, &files, &root, &(script(&steps) + &format!("echo '{MARK}'\n{last}; true\n")));
    let mut parts = output.split(MARK).skip(1);
    let mut wrong = Vec::new();
    for step in &steps {
        let printed = parts.next().unwrap_or_default();
        let status = parts.next().unwrap_or_default().trim();
        let missing = step.printed.iter().filter(|text| !printed.contains(text.as_str()));
        let present = step.not_printed.iter().filter(|text| printed.contains(text.as_str()));
        if status != step.status.to_string() || missing.count() + present.count() > 0 {
            wrong.push(format!("{step:#?}\nended with {status} and printed:\n{printed}"));
        }
    }
    assert!(wrong.is_empty(), "{} of {} went wrong:\n{}", wrong.len(), steps.len(), wrong.join("\n"));
    let called = parts.next().unwrap_or_default().trim();
    let (replaced, foreign) = called.split_once('\n').unwrap_or((called, ""));
    assert!(replaced.parse::<u32>().is_ok_and(|count| count > 20), "programs replaced: {replaced}");
    assert_eq!(foreign, "", "programs of Pacemaker's own were called");
}

#[test]
fn full_crmsh_finds_a_pacemaker() {
    client("crmsh");
}

#[test]
fn full_pcs_finds_a_pacemaker() {
    client("pcs");
}

#[test]
fn the_exporter_finds_a_pacemaker() {
    client("exporter");
}
