//! The pages in Chromium. These tests start a lab and its consoles; the steps are in `ui/tests`.

use std::collections::BTreeSet;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use hafen_lab::heartbeat::History;
use hafen_lab::{Lab, LabSpec};

use super::{Console, PASSWORD, large, settled};
use crate::fixture::Fixture;
use crate::support::{EXECUTABLE, LabFolder, can_hold_a_lab, guest, hosts, shell, up};

/// Whether the browser tests' dependencies are installed. Skips the test if not.
pub(super) fn has_browser() -> bool {
    hafen_test_support::require_file(ui().join("node_modules"))
}

pub(super) fn ui() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../ui")
}

/// Runs a file of browser tests against the console. `more` is an extra environment variable.
fn browse(tests: &str, console: &Console, more: (&str, &Path)) {
    let mut node = Command::new("node");
    node.args(["--test-reporter=spec", tests]).current_dir(ui()).env("HAFEN", EXECUTABLE).env(more.0, more.1);
    node.env("CONSOLE_URL", format!("http://{}", console.address)).env("CONSOLE_PASSWORD", PASSWORD);
    node.env("CONSOLE_PID", console.process.id().to_string());
    assert!(node.status().expect("node").success(), "{tests}");
}

/// Also checks that a VM dragged to another host migrates live, without a reboot.
#[test]
fn full_pages_in_a_browser() {
    if !can_hold_a_lab() || !has_browser() {
        return;
    }
    let Some(guest) = guest() else { return };
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, LabSpec { vms: 3, guest_dir: Some(guest), ..hosts(3) });
    let history = |vm: u32| History::read(lab.layout(), &format!("vm{vm}")).expect("read");
    let boots = || {
        assert!(history(1).conflicts.is_empty(), "{:?}", history(1).conflicts);
        history(1).beats.into_iter().map(|beat| beat.boot).collect::<BTreeSet<_>>().len()
    };
    wait_for_guests(&lab);
    let console = Console::start(&lab, "host1");
    let lab_folder = ("HAFEN_LAB", lab.layout().root());
    browse("tests/moving.test.mjs", &console, lab_folder);
    browse("tests/console.test.mjs", &console, lab_folder);
    assert_eq!(boots(), 1, "it moved live: the same boot");
    let is_tidy = (0..40).any(|_| {
        std::thread::sleep(Duration::from_millis(250));
        !shell(&lab, "host1", &format!("{EXECUTABLE} config show")).contains("cli-prefer")
    });
    assert!(is_tidy, "a move leaves no constraint");
    browse("tests/trouble.test.mjs", &console, lab_folder);
}

#[test]
fn full_a_large_cluster_is_small_to_send_and_to_draw() {
    with_a_large_cluster("tests/large.test.mjs");
}

pub(crate) fn with_a_large_cluster(tests: &str) {
    if !has_browser() {
        return;
    }
    let folder = tempfile::tempdir().expect("a folder");
    let socket = large::listen(folder.path());
    let console = Console::of(&folder.path().join("accounts"), |command| command.env("HAFEN_SOCKET", socket));
    browse(tests, &console, ("TRIGGER", &folder.path().join("trigger")));
}

#[test]
fn markup_stays_text() {
    if !can_hold_a_lab() || !has_browser() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, hosts(2));
    let folder = lab.layout().bin().join("resource.d/test");
    std::fs::create_dir_all(&folder).expect("a folder");
    std::fs::write(folder.join("markup"), include_str!("markup-agent")).expect("written");
    std::fs::set_permissions(folder.join("markup"), PermissionsExt::from_mode(0o755)).expect("executable");
    settled(&lab);
    browse("tests/markup.test.mjs", &Console::start(&lab, "host1"), ("HAFEN_LAB", lab.layout().root()));
}

#[test]
fn full_groups_clones_and_maintenance() {
    with_hosts(3, "tests/resources.test.mjs");
}

#[test]
fn full_the_book_in_forms() {
    with_hosts(3, "tests/configuration.test.mjs");
}

pub(crate) fn with_hosts(count: u32, tests: &str) {
    if !can_hold_a_lab() || !has_browser() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, hosts(count));
    settled(&lab);
    browse(tests, &Console::start(&lab, "host1"), ("HAFEN_LAB", lab.layout().root()));
}

/// Runs tests against two hosts with Corosync, libvirt and ifupdown. Only host1's libvirt knows the VM vm1.
pub(crate) fn with_real_hosts(tests: &str) {
    let Some(fixture) = has_browser().then(|| Fixture::cluster(2)).flatten() else { return };
    for n in 1..=2 {
        let text = format!(
            "auto eth0 eth1\niface eth0 inet static\n address 10.77.0.{n}/24\niface eth1 inet static\n address 10.77.1.{n}/24"
        );
        fixture.run(&format!("host{n}"), &format!("echo '{text}' >/etc/network/interfaces"));
    }
    let pool = fixture.lab.layout().shared().join("pool");
    fixture.run(
        "host1",
        &format!("mkdir -m 777 {} && virsh define {}", pool.display(), fixture.define(1, |xml| xml)),
    );
    browse(tests, &Console::start(&fixture.lab, "host1"), ("HAFEN_LAB", fixture.lab.layout().root()));
}

/// Runs tests against three hosts with three VMs. When host1's console is cut off, it offers that of host2.
pub(crate) fn with_guests(tests: &str) {
    if !can_hold_a_lab() || !has_browser() {
        return;
    }
    let Some(guest) = guest() else { return };
    let place = LabFolder::new();
    // The long timeout keeps a host from being fenced while a test keeps its daemon down.
    let spec = LabSpec { vms: 3, guest_dir: Some(guest), daemon_restart_timeout_ms: 600_000, ..hosts(3) };
    let (lab, _lease) = up(&place, spec);
    wait_for_guests(&lab);
    let root = lab.layout().root();
    let other = Console::start(&lab, "host2");
    let console = Console::of(&root.join("accounts"), |command| {
        // Use another host name, so that the browser keeps the two cookies apart.
        let other = format!("host2=http://localhost:{}/", other.address.port());
        command.args(["--other", &other, "--host", "host1", "--lab"]).arg(root)
    });
    browse(tests, &console, ("HAFEN_LAB", root));
}

fn wait_for_guests(lab: &Lab) {
    let beats = |vm| History::read(lab.layout(), &format!("vm{vm}")).expect("read").beats;
    super::eventually("the machines run", || (1..=3).all(|vm| !beats(vm).is_empty()));
}
