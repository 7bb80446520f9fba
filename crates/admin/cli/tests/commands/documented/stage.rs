//! A folder in the oracle's chroot where Debian's tools and ours run in turn, with the same path, agents and users.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use super::documents::TOOLS;

/// Timeout of a command, in seconds. Debian's tool tries to reach a cluster for 18 seconds before it fences.
const LIMIT: &str = "40";
/// Host of the example cluster on which all commands run.
const HOST: &str = "sles-1";
/// Script that sets the host name and enters the oracle's chroot.
const ENTER: &str = "echo \"$0\" > /proc/sys/kernel/hostname; exec chroot \"$@\"";

/// Contents of a folder's files, by relative path.
pub(crate) type Files = BTreeMap<String, Vec<u8>>;

/// Exit status and output of a command, and the files that it left.
#[derive(Debug)]
pub(crate) struct Outcome {
    pub(crate) status: Option<i32>,
    pub(crate) out: String,
    pub(crate) err: String,
    pub(crate) files: Files,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum Tools {
    Debians,
    Ours,
}

/// Our tools, installed in the oracle's chroot until this is dropped.
pub(crate) struct Stage {
    root: PathBuf,
    folder: tempfile::TempDir,
}

impl Stage {
    pub(crate) fn new(root: &Path) -> Self {
        let folder = tempfile::Builder::new().prefix("hafen-documented-").tempdir_in(root.join("tmp"));
        let stage = Self { root: root.to_owned(), folder: folder.expect("a folder") };
        let program = stage.folder.path().join("hafen");
        fs::copy(env!("CARGO_BIN_EXE_hafen"), &program).expect("a copy");
        fs::create_dir(stage.folder.path().join("tools")).expect("a folder");
        for tool in TOOLS {
            symlink("../hafen", stage.folder.path().join("tools").join(tool)).expect("a link");
        }
        stage
    }

    /// Runs a command with `sh` in a fresh folder `name` that holds these files.
    pub(crate) fn run(&self, name: &str, files: &Files, tools: Tools, command: &str) -> Outcome {
        let folder = self.folder.path().join(name);
        if folder.exists() {
            fs::remove_dir_all(&folder).expect("removed");
        }
        write(&folder, files);
        let inside = |path: &Path| Path::new("/").join(path.strip_prefix(&self.root).expect("in the root"));
        let here = inside(&folder).display().to_string();
        let path = match tools {
            Tools::Debians => String::new(),
            Tools::Ours => format!("{}/tools:", inside(self.folder.path()).display()),
        };
        let mut process = Command::new("unshare");
        process.args(["--uts", "--net", "--pid", "--fork"]);
        process.arg(format!("--mount-proc={}", self.root.join("proc").display()));
        process.args(["sh", "-c", ENTER, HOST]).arg(&self.root);
        process.args(["timeout", LIMIT, "sh", "-c", &format!("cd {here} && {command}")]);
        process.env_clear().env("PATH", format!("{path}/usr/sbin:/usr/bin:/sbin:/bin"));
        process.env("TZ", "UTC").env("LC_ALL", "C.UTF-8").env("USER", "root").env("HOME", &here);
        process.env("CIB_file", format!("{here}/cib.xml")).env("CIB_shadow_dir", &here).env("EDITOR", "true");
        let output = process.stdin(Stdio::null()).output().expect("unshare runs");
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        Outcome {
            status: output.status.code(),
            out: text(&output.stdout),
            err: text(&output.stderr),
            files: read(&folder, ""),
        }
    }
}

fn write(folder: &Path, files: &Files) {
    fs::create_dir(folder).expect("a folder");
    for (name, content) in files {
        let path = folder.join(name);
        fs::create_dir_all(path.parent().expect("in the folder")).expect("a folder");
        fs::write(path, content).expect("written");
    }
}

fn read(folder: &Path, before: &str) -> Files {
    let mut files = Files::new();
    for entry in fs::read_dir(folder).expect("a folder").flatten() {
        let name = format!("{before}{}", entry.file_name().to_string_lossy());
        if entry.path().is_dir() {
            files.append(&mut read(&entry.path(), &format!("{name}/")));
        } else {
            files.insert(name, fs::read(entry.path()).unwrap_or_default());
        }
    }
    files
}
