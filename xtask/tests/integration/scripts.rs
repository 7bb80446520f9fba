//! The scripts behind `./dev`.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use crate::common::root;

/// Runs bash in the project's root, with `$0` naming a folder. Returns the exit status, and the output with single blanks.
fn bash(folder: &Path, script: &str) -> (i32, String) {
    let mut command = Command::new("bash");
    command.args(["-c", &format!("exec 2>&1; set -euo pipefail; {script}")]).arg(folder);
    let output = command.current_dir(root()).env_remove("HAFEN_STEPS").output().expect("bash runs");
    let text = String::from_utf8_lossy(&output.stdout);
    let lines = text.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ") + "\n");
    (output.status.code().unwrap_or(-1), lines.collect())
}

/// Three parts that append their names to the file `ran`. The second fails in its middle while the file `broken` exists.
fn run_parts(folder: &Path, arguments: &str) -> (i32, String, String) {
    let script = r#". .ci/parts
        work() { echo -n "$1 " >>"$0/ran"; [ $1 != b ] || [ ! -e "$0/broken" ]; [ ! -e "$0/kill-$1" ] || kill $$; true; }
        for name in a b c; do part $name "part $name" work $name; done
        : >"$0/ran"; run_parts "$0/results""#;
    let (status, output) = bash(folder, &format!("{script} {arguments}"));
    let rows = output.lines().skip_while(|line| !line.starts_with("PART ")).skip(1);
    let results: Vec<&str> = rows.filter_map(|row| row.split(" 0:").next()?.split(" part ").next()).collect();
    (status, fs::read_to_string(folder.join("ran")).expect("a list"), results.join(", "))
}

#[test]
fn a_long_run_goes_on_after_a_failure_and_resumes() {
    let folder = tempfile::tempdir().expect("a folder");
    let check = |arguments: &str, status: i32, ran: &str, table: &str| {
        assert_eq!(run_parts(folder.path(), arguments), (status, ran.into(), table.into()), "{arguments}");
    };
    check("--list", 0, "", "a not run, b not run, c not run");
    check("c", 0, "c ", "a not run, b not run, c passed");
    fs::write(folder.path().join("broken"), "").expect("written");
    check("--fresh", 1, "a b c ", "a passed, b failed, c passed");
    check("a", 0, "a ", "a passed, b failed, c passed");
    fs::remove_file(folder.path().join("broken")).expect("removed");
    check("", 0, "b ", "a passed, b passed, c passed");
    check("", 0, "", "a passed, b passed, c passed");
    check("a nothing", 2, "", "");
}

#[test]
fn an_interrupted_run_prints_its_table() {
    let folder = tempfile::tempdir().expect("a folder");
    fs::write(folder.path().join("kill-b"), "").expect("written");
    assert_eq!(run_parts(folder.path(), ""), (143, "a b ".into(), "a passed, b not run, c not run".into()));
}

#[test]
fn skipped_tests_are_not_counted_as_passed() {
    let folder = tempfile::tempdir().expect("a folder");
    let report = r#"<testsuites name="nextest-run" tests="4">
        <testcase name="m::passes" classname="x::y" time="0.1"/>
        <testcase name="m::skips" classname="x::y" time="0.1">
        </testcase>
        <testcase name="m::skips" classname="x" time="0.1"/>
        <testcase name="m::fails" classname="x::y" time="0.1">
            <failure type="test failure">a panic</failure>
        </testcase>"#;
    fs::write(folder.path().join("report"), report).expect("written");
    let skips = "x::y\tm::skips\tit needs root\nx::y\tm::skips\tit needs root\nx::y\tm::fails\ta part\n";
    fs::write(folder.path().join("skips"), skips).expect("written");
    let (_, output) = bash(folder.path(), r#". .ci/nextest; count_tests "$0/report" "$0/skips""#);
    assert_eq!(
        output,
        "skipped: x::y m::skips: it needs root\nfailed: x::y m::fails\n2 passed, 1 failed, 1 skipped\n"
    );
}

/// Runs a command while `program` is a script with this body.
fn with_program(program: &str, body: &str, command: &str) -> (i32, String) {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join(program);
    fs::write(&path, format!("#!/bin/sh\n{body}\n")).expect("written");
    fs::set_permissions(path, PermissionsExt::from_mode(0o755)).expect("executable");
    bash(folder.path(), &format!("PATH=$0:$PATH; {command}"))
}

#[test]
fn an_old_or_missing_node_is_named() {
    let with_node = |body: &str| with_program("node", body, ". .ci/setup; need_node");
    for (body, named) in [("echo v9.11.2", "has v9.11.2:"), ("exit 127", "has none:")] {
        let (status, output) = with_node(body);
        assert!(status == 1 && output.contains(named), "{output}");
    }
    assert_eq!(with_node("echo v100.0.0"), (0, String::new()));
}

#[test]
fn an_old_compiler_is_named_before_anything_is_built() {
    let with_version = |version: &str, command: &str| {
        with_program("rustc", &format!("echo 'rustc {version} (0 2025-01-01)'"), command)
    };
    let wanted = env!("CARGO_PKG_RUST_VERSION");
    let refusal = format!(
        "./dev: Hafen needs Rust {wanted} or newer, and this is 1.9.0: run 'rustup update', then this again\n"
    );
    assert_eq!(with_version("1.9.0", "./dev demo"), (1, refusal));
    for version in [&format!("{wanted}.0"), "1.1000.0-nightly"] {
        assert_eq!(with_version(version, ". .ci/setup; need_rust"), (0, String::new()), "{version}");
    }
}

#[test]
fn a_check_runs_what_the_changed_files_can_affect() {
    let folder = tempfile::tempdir().expect("a folder");
    let selected = |file: &str| {
        let print = r#"echo "storms=$has_storms pages=$has_pages scripts=$has_scripts $filter""#;
        bash(folder.path(), &format!(". .ci/check; select_checks <<<'{file}'; {print}")).1
    };
    let cases: [(&str, &[&str], &str); 7] = [
        ("crates/core/node/src/node.rs", &["storms=true", "rdeps(hafen-node)", "^net::"], "console"),
        ("crates/core/cib/src/lib.rs", &["storms=true", "rdeps(hafen-cib)"], "pages=true"),
        (
            "crates/admin/web-console/src/lib.rs",
            &["storms=false", "rdeps(hafen-web-console)", "^console::"],
            "net::",
        ),
        ("crates/core/node/tests/cluster/loss.rs", &["storms=false", "package(hafen-node)"], "rdeps"),
        ("crates/admin/cli/tests/labs/setup/remote.rs", &["^setup::"], "rdeps"),
        ("ui/src/main.ts", &["pages=true", "^console::"], "storms=true"),
        ("machines/lab/a file.py", &["scripts=true"], "rdeps"),
    ];
    for (file, wanted, unwanted) in cases {
        let text = selected(file);
        assert!(wanted.iter().all(|part| text.contains(part)) && !text.contains(unwanted), "{file}: {text}");
    }
}

#[test]
fn help_starts_nothing() {
    let folder = tempfile::tempdir().expect("a folder");
    for command in ["check", "test", "full"] {
        let (status, text) = bash(folder.path(), &format!("./dev {command} --help"));
        assert!(status == 0 && text.starts_with(&format!("./dev {command} [")), "{text}");
        assert!(text.lines().count() <= 2, "{text}");
    }
}
