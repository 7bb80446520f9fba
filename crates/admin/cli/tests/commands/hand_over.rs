//! The two programs: `hafen` contains nothing of the lab, and hands the lab's command lines over to `hafen-lab`.

use std::fs;
use std::path::Path;
use std::process::{Command, Output, Stdio};

const HAFEN: &str = env!("CARGO_BIN_EXE_hafen");
const LAB_PROGRAM: &str = env!("CARGO_BIN_EXE_hafen-lab");

/// Runs a program with an empty folder as its `PATH`, and with a lab and a socket that do not exist.
fn run(program: &Path, words: &[&str]) -> Output {
    let folder = tempfile::tempdir().expect("a folder");
    let mut command = Command::new(program);
    command.args(words).current_dir(folder.path()).env("PATH", folder.path());
    command
        .env("HAFEN_LAB", folder.path().join("lab"))
        .env("HAFEN_SOCKET", folder.path().join("daemon.sock"));
    command.stdin(Stdio::null()).output().expect("it runs")
}

/// Whether a program has a symbol of a crate. A mangled name gives each part with its length.
fn links(program: &str, name: &str) -> bool {
    let mut grep = Command::new("grep");
    grep.env("LC_ALL", "C").args(["--quiet", "--fixed-strings", &format!("{}{name}", name.len()), program]);
    grep.status().expect("grep runs").success()
}

#[test]
fn hafen_contains_no_code_of_the_lab() {
    assert!(links(HAFEN, "hafen_daemon"), "the program has its symbols");
    for name in ["hafen_lab", "hafen_hub", "hafen_bus_model"] {
        assert!(links(LAB_PROGRAM, name), "{name}");
        assert!(!links(HAFEN, name), "{name}");
    }
}

#[test]
fn the_second_program_answers_under_the_name_of_the_first() {
    for (words, wanted) in [
        (&["lab", "--help"][..], "Usage: hafen lab"),
        (&["help", "net", "up"], "--bare"),
        (&["demo", "--help"], "--scenario"),
        (&["--lab", "folder", "lab", "down"], "there is no lab in"),
        (&["completion", "bash"], "--recorders"),
        (&["ocf", "fence_hafen_lab", "metadata"], "<resource-agent"),
    ] {
        let output = run(Path::new(HAFEN), words);
        assert!(
            output.status.success() && String::from_utf8_lossy(&output.stdout).contains(wanted),
            "{words:?}: {output:?}"
        );
    }
    for (words, status) in [
        (&["lab"][..], 64),
        (&["net", "nonsense"], 64),
        (&["status", "--lab", "folder"], 69),
        (&["--lab", "folder", "crm_mon"], 69),
    ] {
        assert_eq!(run(Path::new(HAFEN), words).status.code(), Some(status), "{words:?}");
    }
}

#[test]
fn without_the_second_program_its_package_is_named() {
    let folder = tempfile::tempdir().expect("a folder");
    let alone = folder.path().join("hafen");
    // Another process makes the copy. A test that forks meanwhile would keep it open for writing, and it could not be run.
    assert!(Command::new("cp").arg(HAFEN).arg(&alone).status().expect("cp runs").success());
    if fs::exists("/usr/lib/hafen/hafen-lab").unwrap_or(false) {
        return hafen_test_support::skip("hafen-lab is installed");
    }
    for words in [
        &["lab", "status"][..],
        &["net", "--help"],
        &["demo"],
        &["--lab", "folder", "status"],
        &["vm", "create", "vm1", "--lab-guest"],
    ] {
        let output = run(&alone, words);
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(
            output.status.code() == Some(69) && stderr.contains("package hafen-lab"),
            "{words:?}: {output:?}"
        );
    }
    for words in [&["--help"][..], &["completion", "bash"]] {
        assert!(run(&alone, words).status.success(), "{words:?}");
    }
}
