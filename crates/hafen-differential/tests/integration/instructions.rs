//! test: how many instructions planning takes, counted by Valgrind: unlike time, that is the same on a busy machine.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use hafen_differential::book::{State, cib};

/// Millions of instructions of each state, in the build that tests use: what gets slower there has become slower.
const COUNTS: &str = "tests/integration/instructions.txt";
/// How far a count may go beyond the one that was written down.
const MORE: f64 = 1.05;
/// The same under another compiler than the recorded one, which optimises differently.
const MORE_WITH_OTHER_COMPILER: f64 = 1.2;
/// What twice the machines may take: what grows with their square takes four times.
const TWICE: f64 = 2.6;
/// Set to anything, it has the counts written down anew.
const RENEW: &str = "HAFEN_RENEW";

/// Files of one test, removed when it is over.
struct Folder(PathBuf);

impl Drop for Folder {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

/// The compiler, on which the counts depend.
fn compiler() -> String {
    let output = Command::new("rustc").arg("--version").output().expect("rustc runs");
    String::from_utf8_lossy(&output.stdout).trim().to_owned()
}

/// Millions of instructions from a CIB in a file to its written graph.
fn count(hosts: usize, machines: usize, state: State) -> f64 {
    let name = format!("hafen-instructions-{}-{machines}-{}", std::process::id(), state.name());
    let folder = Folder(std::env::temp_dir().join(name));
    fs::create_dir_all(&folder.0).expect("a folder");
    let path = |name: &str| folder.0.join(name).to_string_lossy().into_owned();
    fs::write(path("cib.xml"), cib(hosts, machines, state)).expect("a file");
    let out = format!("--cachegrind-out-file={}", path("counts"));
    let output = Command::new("valgrind")
        .args(["--tool=cachegrind", "--cache-sim=no", &out])
        .args([env!("CARGO_BIN_EXE_hafen-bench"), "crm_simulate", "-x", &path("cib.xml")])
        .args(["-Q", "-G", &path("graph.xml")])
        .output()
        .expect("valgrind runs");
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{said}");
    assert!(fs::metadata(path("graph.xml")).is_ok_and(|graph| graph.len() > 0), "{said}");
    let line = said.lines().find(|line| line.contains("I   refs:")).unwrap_or_else(|| panic!("{said}"));
    let digits: String = line.rsplit(':').next().unwrap_or("").chars().filter(char::is_ascii_digit).collect();
    digits.parse::<f64>().expect("a number") / 1e6
}

/// A line for each count that exceeds its recorded one by more than is allowed.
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
    if !hafen_testing::require_program("valgrind") {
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
        "planning for 16 hosts and 200 machines has become slower:\n{worse}where that is worth it, write the counts \
         down anew: ./dev bench instructions"
    );
}

#[test]
fn planning_does_not_grow_with_the_square_of_the_machines() {
    if !hafen_testing::require_program("valgrind") {
        return;
    }
    // The two in which most is done; the others take the same ways.
    for state in [State::Stopped, State::Changed] {
        let [once, twice] = [100, 200].map(|machines| count(16, machines, state));
        let times = twice / once;
        println!("{}: twice the machines take {times:.2} times the instructions", state.name());
        assert!(times < TWICE, "{}: twice the machines take {times:.2} times the instructions", state.name());
    }
}
