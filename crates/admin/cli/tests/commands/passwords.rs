//! Passwords must not leak: only the owner can read files that hold a CIB, and no password has to be on a command line.

use std::fs::{self, Permissions};
use std::io::{Read, Write};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;
use std::process::{Command, Stdio};

use crate::daemon::{CIB, FakeDaemon};
use hafen_api::{Edit, Request};

const HAFEN: &str = env!("CARGO_BIN_EXE_hafen");

fn mode(path: &Path) -> u32 {
    fs::metadata(path).unwrap_or_else(|error| panic!("{}: {error}", path.display())).permissions().mode()
        & 0o777
}

/// Returns a CIB that names its schema, as a CIB file must.
fn cib() -> String {
    CIB.replacen("<cib ", "<cib validate-with=\"pacemaker-3.9\" ", 1)
}

/// Runs a tool in a folder, where `cib.xml` is the CIB.
fn run(folder: &Path, line: &str) {
    let output = Command::new(HAFEN)
        .args(line.split(' '))
        .current_dir(folder)
        .env("CIB_file", "cib.xml")
        .env("CIB_shadow_dir", folder)
        .env_remove("CIB_shadow")
        .env("HOME", folder)
        .output()
        .expect("hafen runs");
    // `crm_verify` finds problems in this CIB, but still writes its file.
    let done = output.status.success() || line.starts_with("crm_verify");
    assert!(done, "{line}: {}", String::from_utf8_lossy(&output.stderr));
}

#[test]
fn what_holds_a_cib_is_for_its_owner_alone() {
    let folder = tempfile::tempdir().expect("a folder");
    let at = |name: &str| folder.path().join(name);
    fs::write(at("cib.xml"), cib()).expect("written");
    for (line, file) in [
        ("crm_shadow -b -e new", "shadow.new"),
        ("crm configure save saved", "saved"),
        ("crm_verify -x cib.xml -S verified", "verified"),
        ("crm_simulate -x cib.xml -S -O after", "after"),
        ("crm_simulate -x cib.xml -S -G graph", "graph"),
        ("crm_simulate -x cib.xml -S -D dot", "dot"),
        ("crm_attribute -n no-quorum-policy -G --output-to=printed", "printed"),
    ] {
        run(folder.path(), line);
        assert_eq!(mode(&at(file)), 0o600, "{line}");
        // If the user has made the file readable for others, rewriting it keeps that mode.
        fs::set_permissions(at(file), Permissions::from_mode(0o640)).expect("set");
        run(folder.path(), &line.replace("-b -e", "-b -f -e"));
        assert_eq!(mode(&at(file)), 0o640, "{line}");
    }
}

#[test]
fn a_changed_cib_file_stays_as_it_was() {
    let folder = tempfile::tempdir().expect("a folder");
    let at = |name: &str| folder.path().join(name);
    fs::write(at("real.xml"), cib()).expect("written");
    fs::set_permissions(at("real.xml"), Permissions::from_mode(0o640)).expect("set");
    symlink("real.xml", at("cib.xml")).expect("a link");
    run(folder.path(), "crm_attribute -n cluster-delay -v 31s");
    assert!(fs::symlink_metadata(at("cib.xml")).expect("it is there").is_symlink());
    assert!(fs::read_to_string(at("real.xml")).expect("read").contains("31s"));
    assert_eq!(mode(&at("real.xml")), 0o640);
}

/// Returns the values of the parameter `password` in the edits sent to the daemon.
fn passwords(daemon: &FakeDaemon) -> Vec<String> {
    let edits = daemon.changes().into_iter().flat_map(|request| match request {
        Request::Change { edits, .. } => edits,
        other => panic!("{other:?}"),
    });
    let value = |edit: Edit| match edit {
        Edit::Create { xml, .. } => {
            Some(xml.split_once("name=\"password\" value=\"")?.1.split_once('"')?.0.to_owned())
        }
        other => panic!("{other:?}"),
    };
    edits.filter_map(value).collect()
}

#[test]
fn a_fence_devices_password_is_on_no_command_line() {
    let daemon = FakeDaemon::start();
    let file = daemon.folder().join("password");
    fs::write(&file, "aus, der=Datei\\\n").expect("written");
    let from_file = format!("--from-file=password={}", file.display());
    let add = ["fence", "add", "meatware", "--force", "--id", "f", "hostlist=host2"];
    for (last, input, wanted) in [
        ("password", "@ge,heim\\\nrest", "@ge,heim\\"),
        (from_file.as_str(), "", "aus, der=Datei\\"),
        ("--from-file=password=-", "-x\n", "-x"),
        // A value on the command line is taken literally.
        ("password=@/etc/hostname", "", "@/etc/hostname"),
    ] {
        let mut command = Command::new(HAFEN);
        command.args(add).arg(last).env("HAFEN_SOCKET", daemon.socket());
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn()
            .expect("hafen runs");
        // The command may exit without reading its input.
        let _ = child.stdin.take().expect("piped").write_all(input.as_bytes());
        let output = child.wait_with_output().expect("it ends");
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{last}: {stderr}");
        assert_eq!(passwords(&daemon), [wanted], "{last}");
        assert_eq!(
            stderr.contains("could read the command line"),
            last.starts_with("password="),
            "{last}: {stderr}"
        );
    }
}

#[test]
fn a_password_is_typed_without_being_shown() {
    let daemon = FakeDaemon::start();
    let line = format!("exec {HAFEN} fence add meatware --force --id f hostlist=host2 password");
    let mut terminal = Command::new("script")
        .args(["-qfec", &line, "/dev/null"])
        .env("HAFEN_SOCKET", daemon.socket())
        .env("TERM", "xterm")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("util-linux has `script`");
    let (mut keys, mut screen) =
        (terminal.stdin.take().expect("piped"), terminal.stdout.take().expect("piped"));
    let mut shown = Vec::new();
    while !shown.ends_with(b"password: ") {
        let mut byte = [0];
        screen.read_exact(&mut byte).unwrap_or_else(|_| panic!("{}", String::from_utf8_lossy(&shown)));
        shown.push(byte[0]);
    }
    keys.write_all(b"Gehx\x7feim\r").expect("typed");
    screen.read_to_end(&mut shown).expect("it ends");
    let shown = String::from_utf8_lossy(&shown).into_owned();
    assert!(terminal.wait().expect("it ends").success(), "{shown}");
    assert!(shown.contains("part of the cluster") && !shown.contains("Geh"), "{shown}");
    assert_eq!(passwords(&daemon), ["Geheim"]);
}
