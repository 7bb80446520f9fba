//! Runs Debian 13's crmsh in a chroot, as the reference implementation.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// A folder inside the chroot, in which crmsh works on the CIB in `cib.xml`.
pub struct Oracle {
    root: PathBuf,
    folder: tempfile::TempDir,
}

impl Oracle {
    pub fn new(root: &Path) -> Oracle {
        let folder = tempfile::tempdir_in(root.join("tmp")).expect("a folder");
        Oracle { root: root.to_path_buf(), folder }
    }

    pub fn write(&self, name: &str, text: &str) {
        fs::write(self.folder.path().join(name), text).expect("written");
    }

    pub fn read(&self, name: &str) -> Option<String> {
        fs::read_to_string(self.folder.path().join(name)).ok()
    }

    /// Runs a shell command in the folder. Returns whether it succeeded, its stdout and its stderr.
    pub fn run(&self, command: &str, seconds: usize) -> (bool, String, String) {
        let inside = Path::new("/").join(self.folder.path().strip_prefix(&self.root).expect("inside"));
        let script = format!("cd {} && timeout {seconds} {command}", inside.display());
        let mut process = Command::new("chroot");
        process.arg(&self.root).args(["sh", "-c", &script]).env_clear();
        process.env("CIB_file", inside.join("cib.xml")).env("HOME", &inside).env("LC_ALL", "C.UTF-8");
        process.env("USER", "root").env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin");
        let output = process.output().expect("sh runs");
        let place = inside.display().to_string();
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).replace(&place, "FOLDER");
        (output.status.success(), text(&output.stdout), text(&output.stderr))
    }
}

/// Returns crmsh's error lines, without colour codes.
pub fn complaints(out: &str, err: &str) -> String {
    let errors: Vec<&str> = out.lines().chain(err.lines()).filter(|line| line.contains("ERROR")).collect();
    errors.join("\n").replace("\u{1b}[31m", "").replace("\u{1b}[0m", "")
}
