//! The direction of dependencies, and what pure crates must not reach.

use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;

use crate::common::sources;

/// A crate may depend only on crates before it.
const ORDER: [&str; 30] = [
    "hafen-test-support",
    "hafen-cib",
    "hafen-scheduler",
    "hafen-pacemaker-formats",
    "hafen-differential",
    "hafen-vm-config",
    "hafen-vm-definition",
    "hafen-crm-language",
    "hafen-site-config",
    "hafen-ownership",
    "hafen-protocol",
    "hafen-node",
    "hafen-executor-core",
    "hafen-dispatch",
    "hafen-simulation",
    "hafen-sys",
    "hafen-client",
    "hafen-operations",
    "hafen-setup",
    "hafen-agent-runner",
    "hafen-executor",
    "hafen-bus",
    "hafen-daemon",
    "hafen-lab",
    "hafen-tui",
    "hafen-resource-agents",
    "hafen-validation",
    "hafen-pacemaker-tools",
    "hafen-web-console",
    "hafen-cli",
];

const PURE: [&str; 12] = [
    "hafen-cib",
    "hafen-scheduler",
    "hafen-pacemaker-formats",
    "hafen-vm-config",
    "hafen-vm-definition",
    "hafen-crm-language",
    "hafen-site-config",
    "hafen-ownership",
    "hafen-protocol",
    "hafen-node",
    "hafen-executor-core",
    "hafen-dispatch",
];

/// Runtimes, sockets, processes and system calls.
const IMPURE_LIBRARIES: [&str; 8] =
    ["tokio", "mio", "socket2", "rustix", "nix", "libc", "getrandom", "process-wrap"];

struct Metadata {
    /// Normal dependencies of each package: members by name, all others by name and version, since of one library there can be two.
    dependencies: BTreeMap<String, BTreeSet<String>>,
    members: BTreeSet<String>,
}

fn metadata() -> Metadata {
    let root = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
    let cargo = std::env::var("CARGO").unwrap_or_else(|_| "cargo".to_string());
    let output = Command::new(cargo)
        .args([
            "tree",
            "--workspace",
            "--edges",
            "normal",
            "--prefix",
            "depth",
            "--format",
            " {p}",
            "--no-dedupe",
        ])
        .current_dir(root)
        .output()
        .expect("cargo runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let text = String::from_utf8(output.stdout).expect("cargo prints UTF-8");
    let mut dependencies: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    let mut members = BTreeSet::new();
    let mut path: Vec<String> = Vec::new();
    for line in text.lines().filter(|line| !line.is_empty()) {
        let mut words = line.split_whitespace();
        let depth: usize = words.next().and_then(|word| word.parse().ok()).expect("a depth");
        let mut name = words.next().expect("a package").to_string();
        if depth == 0 {
            members.insert(name.clone());
        } else if !name.starts_with("hafen-") {
            name = format!("{name} {}", words.next().expect("a version"));
        }
        path.truncate(depth);
        if let Some(parent) = path.last() {
            dependencies.entry(parent.clone()).or_default().insert(name.clone());
        }
        path.push(name);
    }
    Metadata { dependencies, members }
}

fn reachable(metadata: &Metadata, from: &str) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    let mut open = vec![from.to_string()];
    while let Some(name) = open.pop() {
        for next in metadata.dependencies.get(&name).into_iter().flatten() {
            if found.insert(next.clone()) {
                open.push(next.clone());
            }
        }
    }
    found
}

#[test]
fn crates_depend_only_on_crates_above_them() {
    let metadata = metadata();
    let place = |name: &str| ORDER.iter().position(|known| *known == name);
    for member in metadata.members.iter().filter(|name| name.starts_with("hafen-")) {
        let own = place(member).unwrap_or_else(|| panic!("{member} has no place in the order"));
        for dependency in metadata.dependencies.get(member).into_iter().flatten() {
            if let Some(other) = place(dependency) {
                assert!(other < own, "{member} must not depend on {dependency}");
            }
        }
    }
}

/// The order above would allow these. Each would make an edit rebuild crates that have nothing to do with it.
#[test]
fn an_edit_rebuilds_no_unrelated_crate() {
    let metadata = metadata();
    for (name, unrelated) in [
        ("hafen-operations", "hafen-node"),
        ("hafen-pacemaker-tools", "hafen-node"),
        ("hafen-pacemaker-tools", "hafen-lab"),
        ("hafen-web-console", "hafen-node"),
        ("hafen-web-console", "hafen-pacemaker-tools"),
        ("hafen-cli", "hafen-test-support"),
    ] {
        assert!(metadata.members.contains(name) && metadata.members.contains(unrelated));
        assert!(!reachable(&metadata, name).contains(unrelated), "{name} reaches {unrelated}");
    }
}

#[test]
fn pure_crates_reach_no_runtime_socket_or_process() {
    let metadata = metadata();
    for name in PURE {
        assert!(metadata.members.contains(name), "{name} is not in the workspace");
        let reached = reachable(&metadata, name);
        for library in IMPURE_LIBRARIES {
            let is_it = |one: &String| one.split(' ').next() == Some(library);
            assert!(!reached.iter().any(is_it), "{name} reaches {library}");
        }
    }
}

/// Refuses words in the sources of crates, or of folders in them.
fn lack(folders: &[&str], words: &[&str], why: &str) {
    let folder = |name: &&str| match name.split_once('/') {
        Some((name, folder)) => format!("crates/{name}/src/{folder}/"),
        None => format!("crates/{name}/src/"),
    };
    let folders: Vec<String> = folders.iter().map(folder).collect();
    let is_meant = |path: &str| folders.iter().any(|folder| path.starts_with(folder.as_str()));
    let meant: Vec<_> = sources().into_iter().filter(|(path, _)| is_meant(path)).collect();
    assert!(!meant.is_empty(), "{folders:?} have no sources");
    for (path, text) in meant {
        for word in words {
            assert!(!text.contains(word), "{path}: `{word}`: {why}");
        }
    }
}

#[test]
fn operations_neither_print_nor_keep_a_state() {
    let words =
        ["print!(", "println!(", "out!(", "outln!(", "env::args", "Mutex<", "OnceLock<", "thread_local!"];
    lack(&["hafen-operations"], &words, "operations are for every front end, a server too");
}

#[test]
fn front_ends_change_a_cluster_by_operations_only() {
    let kinds =
        "Change Cleanup Fail Shutdown Fence ConfirmOff ProceedWithout Acknowledge SetAttribute".split(' ');
    let requests: Vec<String> =
        kinds.flat_map(|kind| [" {", ")"].map(|end| format!("Request::{kind}{end}"))).collect();
    let words: Vec<&str> =
        requests.iter().map(String::as_str).chain(["client.change(", "client().change("]).collect();
    lack(
        &["hafen-pacemaker-tools", "hafen-cli", "hafen-web-console", "hafen-tui", "hafen-validation"],
        &words,
        "this belongs into hafen-operations",
    );
}

#[test]
fn the_crm_shell_changes_nothing_by_command_lines_of_tools() {
    let tools = ["cibadmin", "crm_attribute", "crm_failcount", "crm_node", "crm_resource", "stonith_admin"];
    let words = tools.map(|tool| format!("{tool}::run"));
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    lack(&["hafen-pacemaker-tools/crm"], &words, "call what the tool itself calls");
}

#[test]
fn processes_of_a_host_have_one_way_to_log() {
    let processes =
        ["hafen-agent-runner", "hafen-bus", "hafen-web-console", "hafen-daemon", "hafen-executor"];
    lack(&processes, &["println!("], "say it with tracing: the journal then knows how urgent it is");
}
