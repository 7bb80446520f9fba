//! Compares Debian's crmsh and our `crm` on commands from guides and tutorials. The exit status and the resulting CIB must match.
//!
//! `tutorials/lines` holds the commands as one long session. An indented line below a command gives the reason why ours differs.
//! Debian's results are stored in `tutorials/recorded`, so that crmsh need not run each time. `HAFEN_RECORD=tutorials` records
//! them again. Our shell starts each command from the CIB that Debian's left after the previous one, in the same chroot with the
//! same agents.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use hafen_cib::{Cib, Element, Patchset};

const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/commands/tutorials");
/// Timeout of each command, in seconds.
const LIMIT: &str = "60";
/// Attributes that the comparison ignores: the CIB's version and last writer, and end times computed from the current time.
const NOT_COMPARED: [&str; 9] = [
    "end",
    "epoch",
    "num_updates",
    "admin_epoch",
    "crm_feature_set",
    "cib-last-written",
    "update-client",
    "update-origin",
    "update-user",
];

/// A command, and the reason why our result differs, if it does.
struct Line {
    command: String,
    differs: Option<String>,
}

fn lines() -> Vec<Line> {
    let text = fs::read_to_string(format!("{FOLDER}/lines")).expect("the lines");
    let mut lines: Vec<Line> = Vec::new();
    for line in text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        match line.strip_prefix("    ") {
            Some(cause) => lines.last_mut().expect("a line first").differs = Some(cause.to_owned()),
            None => lines.push(Line { command: line.to_owned(), differs: None }),
        }
    }
    lines
}

/// A folder in the oracle's root, and our shell there.
struct Stage {
    root: PathBuf,
    folder: tempfile::TempDir,
}

impl Stage {
    /// Skips the test if there is no oracle.
    fn new() -> Option<Self> {
        let root = hafen_test_support::require_oracle("usr/sbin/crm")?;
        let folder = tempfile::Builder::new().prefix("hafen-tutorials-").tempdir_in(root.join("tmp"));
        let stage = Self { root, folder: folder.expect("a folder") };
        fs::copy(env!("CARGO_BIN_EXE_hafen"), stage.folder.path().join("hafen")).expect("a copy");
        fs::create_dir(stage.folder.path().join("tools")).expect("a folder");
        symlink("../hafen", stage.folder.path().join("tools/crm")).expect("a link");
        Some(stage)
    }

    /// Runs a command on a CIB with our shell or Debian's. Returns the exit status, the resulting CIB and the output.
    fn run(&self, command: &str, cib: &str, is_ours: bool) -> (i32, String, String) {
        let folder = self.folder.path().join("session");
        fs::create_dir_all(&folder).expect("a folder");
        fs::write(folder.join("cib.xml"), cib).expect("written");
        let inside = |path: &Path| Path::new("/").join(path.strip_prefix(&self.root).expect("in the root"));
        let here = inside(&folder).display().to_string();
        let tools =
            if is_ours { format!("{}/tools:", inside(self.folder.path()).display()) } else { String::new() };
        let mut process = Command::new("chroot");
        process.arg(&self.root).args(["timeout", LIMIT, "sh", "-c", &format!("cd {here} && {command}")]);
        process.env_clear().env("PATH", format!("{tools}/usr/sbin:/usr/bin:/sbin:/bin"));
        process.env("TZ", "UTC").env("LC_ALL", "C.UTF-8").env("USER", "root").env("HOME", &here);
        process.env("CIB_file", format!("{here}/cib.xml")).env("CIB_shadow_dir", &here).env("EDITOR", "true");
        let output = process.stdin(Stdio::null()).output().expect("chroot runs");
        let result =
            [output.stdout, output.stderr].map(|bytes| String::from_utf8_lossy(&bytes).into_owned()).concat();
        let after = fs::read_to_string(folder.join("cib.xml")).expect("a CIB");
        (output.status.code().unwrap_or(-1), after, result)
    }
}

fn parsed(xml: &str) -> Cib {
    Cib::parse(xml).unwrap_or_else(|error| panic!("{error}: {xml}"))
}

/// Appends a normalised form of the element: one line per element, with sorted attributes. IDs inside a host's elements are
/// omitted, because Debian's shell builds them from the node ID that it assumes without a cluster.
fn append_normalized(element: Element<'_>, depth: usize, text: &mut String) {
    let of_host =
        |element: Element<'_>| matches!(element.name(), "node" | "node_state" | "transient_attributes");
    let mut above = std::iter::successors(element.parent(), |element| element.parent());
    let is_kept_for_host = above.any(of_host);
    let is_compared = |name: &str| !(NOT_COMPARED.contains(&name) || is_kept_for_host && name == "id");
    let attributes: BTreeMap<&str, &str> =
        element.attributes().filter(|(name, _)| is_compared(name)).collect();
    let _ = writeln!(text, "{:depth$}{} {attributes:?}", "", element.name());
    element.children().for_each(|child| append_normalized(child, depth + 1, text));
}

fn what(cib: &str) -> String {
    let mut text = String::new();
    append_normalized(parsed(cib).root(), 0, &mut text);
    text
}

/// Records Debian's results, one line `STATUS PATCHSET` per command. The patchset leads from the previous CIB to the new one, and
/// is omitted if nothing changed.
fn record(stage: &Stage, lines: &[Line], mut cib: String) {
    let mut recorded = String::new();
    for Line { command, .. } in lines {
        let (status, after, _) = stage.run(command, &cib, false);
        let patchset = Patchset::diff(&parsed(&cib), &parsed(&after));
        let patchset =
            if patchset.changes().next().is_some() { patchset.to_xml_compact() } else { String::new() };
        let _ = writeln!(recorded, "{status} {patchset}");
        cib = after;
    }
    fs::write(format!("{FOLDER}/recorded"), recorded).expect("written");
}

#[test]
fn lines_of_tutorials_do_the_same() {
    let Some(stage) = Stage::new() else { return };
    let lines = lines();
    let mut cib = fs::read_to_string(format!("{FOLDER}/cluster.xml")).expect("a cluster");
    if std::env::var("HAFEN_RECORD").is_ok_and(|name| name == "tutorials") {
        return record(&stage, &lines, cib);
    }
    let recorded = fs::read_to_string(format!("{FOLDER}/recorded")).expect("what Debian's did");
    assert_eq!(recorded.lines().count(), lines.len(), "HAFEN_RECORD=tutorials records it again");
    let (mut differences, mut agreeing) = (String::new(), 0);
    for (Line { command, differs }, theirs) in lines.iter().zip(recorded.lines()) {
        let (status, patchset) = theirs.split_once(' ').expect("a status and a patchset");
        let mut wanted = parsed(&cib);
        if !patchset.is_empty() {
            Patchset::from_xml(patchset).and_then(|patchset| patchset.apply(&mut wanted)).expect(command);
        }
        let wanted = wanted.to_xml();
        let (our_status, ours, messages) = stage.run(command, &cib, true);
        let (before, after) = (what(&wanted), what(&ours));
        let is_same = status == our_status.to_string() && before == after;
        agreeing += usize::from(is_same);
        match differs {
            None if !is_same => {
                let changes = similar::TextDiff::from_lines(&before, &after);
                let changes = changes.unified_diff().context_radius(1).to_string();
                let _ = writeln!(
                    differences,
                    "$ {command}\nexit status {status}, ours {our_status}\n{changes}{messages}"
                );
            }
            Some(_) if is_same => {
                let _ = writeln!(differences, "$ {command}\nis marked as differing, and does not");
            }
            _ => {}
        }
        cib = wanted;
    }
    println!("{agreeing} of {} lines agree", lines.len());
    assert!(differences.is_empty(), "{differences}");
}
