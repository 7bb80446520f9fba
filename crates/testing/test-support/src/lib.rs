//! Test support: what tests need from the machine, and how they are skipped without it.
//!
//! Rust's test harness counts a test that returns early as passed. So a test that cannot run calls [`skip`], which
//! fails it under `CI=true`, and otherwise records it for the closing count of `./dev test`.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "support for tests of shells")]

pub mod qmp;

use std::fmt::Display;
use std::io::Write;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Environment variable with the path of the file that collects skips. Each line has the test binary, the test and the reason,
/// separated by tabs.
const SKIPS_VARIABLE: &str = "HAFEN_SKIPS";
const ORACLE_DEFAULT: &str = "/var/cache/hafen-oracle";

/// Records that the current test, or a part of it, cannot run on this machine.
///
/// # Panics
///
/// Under `CI=true`, where everything must run.
#[track_caller]
pub fn skip(reason: impl Display) {
    let reason = reason.to_string().replace(['\t', '\n'], " ");
    assert!(std::env::var("CI").as_deref() != Ok("true"), "no test may be skipped in CI: {reason}");
    eprintln!("skipped: {reason}");
    let Some(path) = std::env::var_os(SKIPS_VARIABLE) else { return };
    let binary = std::env::var("NEXTEST_BINARY_ID").unwrap_or_default();
    let line = format!("{binary}\t{}\t{reason}\n", std::thread::current().name().unwrap_or_default());
    let file = std::fs::OpenOptions::new().append(true).create(true).open(path);
    file.and_then(|mut file| file.write_all(line.as_bytes())).expect("the list of skips is writable");
}

/// Returns `condition`, and skips the test if it is false.
#[must_use]
#[track_caller]
pub fn require(condition: bool, otherwise: impl Display) -> bool {
    if !condition {
        skip(otherwise);
    }
    condition
}

/// Whether this process runs as root. Skips the test if not.
#[must_use]
#[track_caller]
pub fn require_root() -> bool {
    require(std::fs::metadata("/proc/self").is_ok_and(|own| own.uid() == 0), "it needs root")
}

/// Whether a program is on the `PATH`. Skips the test if not.
#[must_use]
#[track_caller]
pub fn require_program(name: &str) -> bool {
    let folders = std::env::var_os("PATH").unwrap_or_default();
    let is_installed = std::env::split_paths(&folders).any(|folder| folder.join(name).is_file());
    require(is_installed, format_args!("{name} is not installed: run ./dev setup"))
}

/// Whether a file or folder that `./dev setup` makes exists. Skips the test if not.
#[must_use]
#[track_caller]
pub fn require_file(path: impl AsRef<Path>) -> bool {
    let path = path.as_ref();
    require(path.exists(), format_args!("{} is missing: run ./dev setup", path.display()))
}

/// Returns the oracle's directory: a Debian chroot with Pacemaker's tools, made by `.ci/oracle`. `HAFEN_ORACLE` overrides it.
#[must_use]
pub fn oracle_folder() -> PathBuf {
    std::env::var_os("HAFEN_ORACLE").map_or_else(|| ORACLE_DEFAULT.into(), PathBuf::from)
}

/// Returns the oracle's directory, if it contains `file` and this process may chroot into it. Skips the test if not.
#[must_use]
#[track_caller]
pub fn require_oracle(file: &str) -> Option<PathBuf> {
    let folder = oracle_folder();
    (require_root() && require_file(folder.join(file))).then_some(folder)
}

/// The folder of Pacemaker's scheduler cases, which are not part of the project. Skips the test if it is missing.
#[must_use]
#[track_caller]
pub fn require_scheduler_cases() -> Option<PathBuf> {
    let beside = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../../shared/scheduler-cases");
    let folder = std::env::var_os("HAFEN_SCHEDULER_CASES").map_or(beside, PathBuf::from);
    let reason = "Pacemaker's scheduler cases are missing: name their folder in HAFEN_SCHEDULER_CASES";
    require(folder.join("cases.json").exists(), reason).then_some(folder)
}

/// A command that runs one test of this binary in a new process. `module` is the test's `module_path!()`.
///
/// # Panics
///
/// There is no such test. The harness would run nothing, and report success.
#[must_use]
#[track_caller]
pub fn test_process(module: &str, test: &str) -> Command {
    let name = module.split_once("::").map_or_else(|| test.to_owned(), |(_, path)| format!("{path}::{test}"));
    let command = || {
        let mut command = Command::new(std::env::current_exe().expect("the test binary"));
        command.args(["--exact", &name, "--nocapture"]);
        command
    };
    let listed = command().arg("--list").output().expect("the test binary starts");
    assert!(listed.stdout.starts_with(format!("{name}: test").as_bytes()), "there is no test {name}");
    command()
}

/// Runs a command under Valgrind, and returns its instruction count in millions. Unlike time, that does not depend on the load.
///
/// # Panics
///
/// The command fails.
pub fn instructions(work: &Command) -> f64 {
    let output = Command::new("valgrind")
        .args(["--tool=cachegrind", "--cache-sim=no", "--cachegrind-out-file=/dev/null"])
        .arg(work.get_program())
        .args(work.get_args())
        .envs(work.get_envs().filter_map(|(name, value)| Some((name, value?))))
        .output()
        .expect("valgrind runs");
    let log = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{log}{}", String::from_utf8_lossy(&output.stdout));
    let line = log.lines().find(|line| line.contains("I   refs:")).unwrap_or_else(|| panic!("{log}"));
    let digits: String = line.rsplit(':').next().unwrap_or("").chars().filter(char::is_ascii_digit).collect();
    digits.parse::<f64>().expect("a number") / 1e6
}

#[cfg(test)]
mod tests {
    use super::*;

    const CHILD_VARIABLE: &str = "HAFEN_TEST_SKIPPING_CHILD";

    /// Runs as the child of the tests below.
    #[test]
    fn skipping_child() {
        if std::env::var_os(CHILD_VARIABLE).is_some() {
            assert!(!require_program("no-such\tprogram"));
        }
    }

    fn child() -> Command {
        let mut command = test_process(module_path!(), "skipping_child");
        command.env(CHILD_VARIABLE, "").env("NEXTEST_BINARY_ID", "binary").env_remove(SKIPS_VARIABLE);
        command
    }

    #[test]
    fn a_skip_is_recorded_with_its_test_and_reason() {
        let list = std::env::temp_dir().join(format!("hafen-skips-{}", std::process::id()));
        let output = child().env_remove("CI").env(SKIPS_VARIABLE, &list).output().expect("it runs");
        let recorded = std::fs::read_to_string(&list).expect("a list");
        std::fs::remove_file(list).expect("removed");
        assert!(output.status.success(), "{output:?}");
        assert_eq!(
            recorded,
            "binary\ttests::skipping_child\tno-such program is not installed: run ./dev setup\n"
        );
    }

    #[test]
    fn a_skip_fails_in_ci() {
        let output = child().env("CI", "true").output().expect("it runs");
        assert!(!output.status.success());
        assert!(String::from_utf8_lossy(&output.stderr).contains("no test may be skipped in CI: no-such"));
    }

    #[test]
    #[should_panic(expected = "there is no test tests::misspelt")]
    fn a_process_for_an_unknown_test_is_refused() {
        let _ = test_process(module_path!(), "misspelt");
    }
}
