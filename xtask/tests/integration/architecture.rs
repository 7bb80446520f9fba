//! The direction of dependencies, and what pure crates must not reach.

use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;

use crate::common::{root, sources};

/// The folders under `crates/`, each with the layers that its crates may use.
const LAYERS: [(&str, &[&str]); 5] = [
    ("core", &["core"]),
    ("host", &["core", "host"]),
    ("admin", &["core", "host", "admin", "compat"]),
    ("compat", &["core", "host", "admin", "compat"]),
    ("testing", &["core", "host", "admin", "compat", "testing"]),
];
/// A host's services reach the cluster as any client does, so they may use these two crates of `admin`.
const CLIENT_LIBRARIES: [&str; 2] = ["hafen-client", "hafen-operations"];
const FRONT_ENDS: [&str; 3] = ["hafen-commands", "hafen-pacemaker-tools", "hafen-web-console"];
/// Builds both programs. A test of that crate checks that the file `hafen` has nothing of the lab.
const PROGRAMS: &str = "hafen-cli";

/// Runtimes, sockets, processes and system calls.
const IMPURE_LIBRARIES: [&str; 8] =
    ["tokio", "mio", "socket2", "rustix", "nix", "libc", "getrandom", "process-wrap"];

struct Metadata {
    /// Normal dependencies of each package: members by name, all others by name and version, since of one library there can be two.
    dependencies: BTreeMap<String, BTreeSet<String>>,
    members: BTreeSet<String>,
}

fn cargo(arguments: &[&str]) -> String {
    let cargo = std::env::var("CARGO").unwrap_or_else(|_| "cargo".to_string());
    let output = Command::new(cargo).args(arguments).current_dir(root()).output().expect("cargo runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).expect("cargo prints UTF-8")
}

fn metadata() -> Metadata {
    let text = cargo(&["tree", "--workspace", "--edges", "normal", "--prefix", "depth", "--format", " {p}"]);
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

/// Returns the folder of each crate, such as `crates/core/node`, with its layer.
fn folders() -> BTreeMap<String, (String, &'static str)> {
    let mut found = BTreeMap::new();
    for (layer, _) in LAYERS {
        for entry in std::fs::read_dir(root().join("crates").join(layer)).expect("a layer").flatten() {
            let name = entry.file_name().into_string().expect("UTF-8");
            found.insert(format!("hafen-{name}"), (format!("crates/{layer}/{name}"), layer));
        }
    }
    found
}

#[test]
fn crates_use_only_the_layers_that_theirs_may() {
    let (metadata, folders) = (metadata(), folders());
    let layer = |name: &str| folders.get(name).unwrap_or_else(|| panic!("{name} has no folder in a layer")).1;
    for member in metadata.members.iter().filter(|name| name.starts_with("hafen-")) {
        let own = layer(member);
        let (_, allowed) = LAYERS.iter().find(|(name, _)| *name == own).expect("a layer");
        let used = metadata.dependencies.get(member).into_iter().flatten();
        for dependency in used.filter(|name| name.starts_with("hafen-")) {
            let is_exception = own == "host" && CLIENT_LIBRARIES.contains(&dependency.as_str())
                || member == PROGRAMS && dependency == "hafen-lab";
            assert!(
                allowed.contains(&layer(dependency)) || is_exception,
                "{member} must not use {dependency}"
            );
        }
    }
}

#[test]
fn no_front_end_uses_another() {
    let (metadata, folders) = (metadata(), folders());
    for (name, _) in folders.iter().filter(|(name, (_, layer))| *name != PROGRAMS && *layer != "testing") {
        let reached = reachable(&metadata, name);
        for front_end in FRONT_ENDS {
            assert!(metadata.members.contains(front_end));
            assert!(!reached.contains(front_end), "{name} reaches the front end {front_end}");
        }
    }
}

/// Cargo unifies the features of everything that it builds at once, and the simulation turns these on.
#[test]
fn a_plain_build_has_no_mutants_and_no_test_doubles() {
    let features = cargo(&["tree", "--edges", "normal", "--prefix", "none", "--format", "{p} {f}"]);
    assert!(features.contains("hafen-node "));
    for line in features.lines().filter(|line| line.starts_with("hafen-")) {
        let enabled = line.split_once(')').map_or("", |(_, enabled)| enabled);
        assert!(!enabled.contains("mutants") && !enabled.contains("test-doubles"), "{line}");
    }
}

#[test]
fn the_programs_and_the_tests_share_one_build_of_each_library() {
    let libraries = |edges| {
        cargo(&["tree", "--workspace", "--edges", edges, "--prefix", "none", "--format", "{p} {f}"])
            .replace(" (*)", "")
    };
    // Macros and build scripts have their own builds of a library. Those can hide a difference, so the second round leaves them out.
    for (programs, tests) in
        [("no-dev", "normal,build,dev"), ("normal,no-proc-macro", "normal,dev,no-proc-macro")]
    {
        let (programs, tests) = (libraries(programs), libraries(tests));
        let shared: BTreeSet<&str> = tests.lines().collect();
        for library in programs.lines() {
            assert!(
                shared.contains(library),
                "the tests add features to {library}: turn them on in xtask/Cargo.toml"
            );
        }
    }
}

#[test]
fn the_map_names_every_crate_and_only_files_that_exist() {
    let map = std::fs::read_to_string(root().join("ARCHITECTURE.md")).expect("the map");
    for name in folders().keys().filter_map(|name| name.strip_prefix("hafen-")) {
        assert!(map.contains(&format!("`{name}`")), "ARCHITECTURE.md lacks the crate `{name}`");
    }
    let is_path = |text: &&str| LAYERS.iter().any(|(layer, _)| text.starts_with(&format!("{layer}/")));
    let paths: Vec<&str> = map.split('`').filter(is_path).collect();
    assert!(paths.len() > 20);
    for path in paths {
        assert!(root().join("crates").join(path).exists(), "ARCHITECTURE.md names {path}");
    }
}

/// The layers would allow these. Each would make an edit rebuild crates that have nothing to do with it.
#[test]
fn an_edit_rebuilds_no_unrelated_crate() {
    let metadata = metadata();
    for (name, unrelated) in [
        ("hafen-operations", "hafen-node"),
        ("hafen-pacemaker-tools", "hafen-node"),
        ("hafen-web-console", "hafen-node"),
        ("hafen-cli", "hafen-test-support"),
    ] {
        assert!(metadata.members.contains(name) && metadata.members.contains(unrelated));
        assert!(!reachable(&metadata, name).contains(unrelated), "{name} reaches {unrelated}");
    }
}

#[test]
fn pure_crates_reach_no_runtime_socket_or_process() {
    let metadata = metadata();
    let folders = folders();
    let core = folders.iter().filter(|(_, (_, layer))| *layer == "core").map(|(name, _)| name.as_str());
    for name in core.chain(["hafen-pacemaker-formats"]) {
        assert!(metadata.members.contains(name), "{name} is not in the workspace");
        let reached = reachable(&metadata, name);
        for library in IMPURE_LIBRARIES {
            let is_it = |one: &String| one.split(' ').next() == Some(library);
            assert!(!reached.iter().any(is_it), "{name} reaches {library}");
        }
    }
}

/// Refuses words in the sources of crates, or of folders in them.
fn lack(names: &[&str], words: &[&str], why: &str) {
    let (known, sources) = (folders(), sources());
    let mut meant = Vec::new();
    for name in names {
        let (name, module) = name
            .split_once('/')
            .map_or((*name, String::new()), |(name, module)| (name, format!("{module}/")));
        let folder = format!("{}/src/{module}", known[name].0);
        let before = meant.len();
        meant.extend(sources.iter().filter(|(path, _)| path.starts_with(&folder)));
        assert!(meant.len() > before, "{folder} has no sources");
    }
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
        &[
            "hafen-pacemaker-tools",
            "hafen-cli",
            "hafen-commands",
            "hafen-terminal",
            "hafen-web-console",
            "hafen-tui",
            "hafen-validation",
        ],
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
    let processes = [
        "hafen-agent-runner",
        "hafen-alerts",
        "hafen-bus",
        "hafen-web-console",
        "hafen-daemon",
        "hafen-executor",
    ];
    lack(&processes, &["println!("], "say it with tracing: the journal then knows how urgent it is");
}
