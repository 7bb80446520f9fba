//! test: the cost of planning in instructions, counted by Valgrind. Unlike time, the count does not depend on system load.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use hafen_differential::book::{State, cib};

/// File with the recorded count of each state, in millions of instructions. The counts are for the test build, whose regressions
/// are real ones too.
const COUNTS: &str = "tests/integration/instructions.txt";
/// Factor by which a count may exceed the recorded one.
const MORE: f64 = 1.05;
/// Replaces [`MORE`] if the compiler differs from the recorded one, because it optimises differently.
const MORE_WITH_OTHER_COMPILER: f64 = 1.2;
/// Largest allowed cost factor for twice the VMs. Quadratic growth would give 4.
const TWICE: f64 = 2.6;
/// Environment variable that, if set, makes the test record the counts again.
const RENEW: &str = "HAFEN_RENEW";

/// A temporary folder that is removed on drop.
struct Folder(PathBuf);

impl Drop for Folder {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

/// Returns the compiler version, on which the counts depend.
fn compiler() -> String {
    let output = Command::new("rustc").arg("--version").output().expect("rustc runs");
    String::from_utf8_lossy(&output.stdout).trim().to_owned()
}

/// Returns the cost of reading a CIB file, planning and writing the graph, in millions of instructions.
fn count(hosts: usize, vms: usize, state: State) -> f64 {
    let name = format!("hafen-instructions-{}-{vms}-{}", std::process::id(), state.name());
    let folder = Folder(std::env::temp_dir().join(name));
    fs::create_dir_all(&folder.0).expect("a folder");
    let path = |name: &str| folder.0.join(name).to_string_lossy().into_owned();
    fs::write(path("cib.xml"), cib(hosts, vms, state)).expect("a file");
    let out = format!("--cachegrind-out-file={}", path("counts"));
    let output = Command::new("valgrind")
        .args(["--tool=cachegrind", "--cache-sim=no", &out])
        .args([env!("CARGO_BIN_EXE_hafen-bench"), "crm_simulate", "-x", &path("cib.xml")])
        .args(["-Q", "-G", &path("graph.xml")])
        .output()
        .expect("valgrind runs");
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{stderr}");
    assert!(fs::metadata(path("graph.xml")).is_ok_and(|graph| graph.len() > 0), "{stderr}");
    let line = stderr.lines().find(|line| line.contains("I   refs:")).unwrap_or_else(|| panic!("{stderr}"));
    let digits: String = line.rsplit(':').next().unwrap_or("").chars().filter(char::is_ascii_digit).collect();
    digits.parse::<f64>().expect("a number") / 1e6
}

/// Returns one line for each count that exceeds its recorded value by more than the allowed factor.
fn over_budget(recorded: &str, compiler: &str, counts: &[(State, f64)]) -> String {
    let mut lines = recorded.lines();
    let allowed = if lines.next() == Some(compiler) { MORE } else { MORE_WITH_OTHER_COMPILER };
    let known: BTreeMap<&str, f64> = lines
        .filter_map(|line| line.split_once(' '))
        .map(|(name, count)| (name, count.parse().expect("a count")))
        .collect();
    let mut worse = String::new();
    for (state, count) in counts {
        let before = known[state.name()];
        let line = format!("{}: {count:.1} million instructions, {before:.1} before\n", state.name());
        print!("{line}");
        if *count > before * allowed {
            worse += &line;
        }
    }
    worse
}

#[test]
fn the_budget_holds_under_every_compiler() {
    let passes = |compiler, count| {
        over_budget("rustc 1\nstopped 100\n", compiler, &[(State::Stopped, count)]).is_empty()
    };
    assert!(passes("rustc 1", 104.0) && !passes("rustc 1", 106.0));
    assert!(passes("rustc 2", 119.0) && !passes("rustc 2", 121.0));
}

#[test]
fn planning_takes_no_more_instructions_than_it_did() {
    if !hafen_test_support::require_program("valgrind") {
        return;
    }
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join(COUNTS);
    let counts: Vec<(State, f64)> =
        State::ALL.into_iter().map(|state| (state, count(16, 200, state))).collect();
    let compiler = compiler();
    if std::env::var_os(RENEW).is_some() {
        let mut text = format!("{compiler}\n");
        for (state, count) in &counts {
            let _ = writeln!(text, "{} {count:.1}", state.name());
        }
        fs::write(file, text).expect("a file");
        return;
    }
    let text = fs::read_to_string(&file).expect("the counts that were written down");
    let worse = over_budget(&text, &compiler, &counts);
    assert!(
        worse.is_empty(),
        "planning for 16 hosts and 200 VMs has become slower:\n{worse}where that is worth it, record the counts \
         again: ./dev bench instructions"
    );
}

#[test]
fn planning_does_not_grow_with_the_square_of_the_vms() {
    if !hafen_test_support::require_program("valgrind") {
        return;
    }
    // These two states cause the most work. The others use the same code paths.
    for state in [State::Stopped, State::Changed] {
        let [once, twice] = [100, 200].map(|vms| count(16, vms, state));
        let times = twice / once;
        println!("{}: twice the VMs take {times:.2} times the instructions", state.name());
        assert!(times < TWICE, "{}: twice the VMs take {times:.2} times the instructions", state.name());
    }
}
