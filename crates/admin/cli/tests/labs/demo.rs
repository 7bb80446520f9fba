//! `hafen demo`, from a copy of the two programs outside the checkout.

use std::fs;
use std::io::{BufRead, BufReader};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};

use crate::support::{EXECUTABLE, LAB_PROGRAM, LabFolder, can_hold_a_lab};
use tempfile::TempDir;

fn copied_demo() -> (TempDir, Command) {
    let folder = tempfile::tempdir_in("/var/tmp").expect("a folder");
    fs::set_permissions(folder.path(), fs::Permissions::from_mode(0o755)).expect("open to all");
    let program = folder.path().join("hafen");
    fs::copy(EXECUTABLE, &program).expect("copied");
    fs::copy(LAB_PROGRAM, folder.path().join("hafen-lab")).expect("copied");
    let mut command = Command::new(program);
    command.arg("demo").current_dir(folder.path()).env_remove("HAFEN_GUEST").env_remove("HAFEN_GUEST_DIR");
    (folder, command)
}

#[test]
fn all_that_is_missing_is_listed_with_one_command() {
    let (folder, mut command) = copied_demo();
    // Any dynamically linked program can stand in for a busybox that is not static.
    for name in ["busybox", "ip", "mount", "gzip", "apt-get"] {
        std::os::unix::fs::symlink("/bin/true", folder.path().join(name)).expect("linked");
    }
    if rustix::process::geteuid().is_root() {
        command.uid(65_534).gid(65_534);
    }
    let output = command.env("PATH", folder.path()).output().expect("it runs");
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(69), "{stderr}");
    assert!(stderr.contains("root privileges") && stderr.contains("statically linked"), "{stderr}");
    assert!(stderr.ends_with("\n  apt install qemu-system-x86 busybox-static cpio xz-utils\n"), "{stderr}");
}

#[test]
fn beside_another_cluster_the_hints_address_the_demo() {
    if !can_hold_a_lab() || !hafen_test_support::require_file("/usr/sbin/corosync") {
        return;
    }
    let place = LabFolder::new();
    let (folder, mut command) = copied_demo();
    let other = folder.path().join("other-cluster.sock");
    command.args(["--vms", "0", "--hosts", "1", "--port", "0", "--lab"]).arg(place.layout().root());
    let mut demo = command.env("HAFEN_SOCKET", &other).stdout(Stdio::piped()).spawn().expect("it starts");
    let mut lines = BufReader::new(demo.stdout.take().expect("piped")).lines().map_while(Result::ok);
    lines.find(|line| line.contains("Recent events"));
    let hint = lines.find(|line| line.contains("events --follow")).unwrap_or_default();
    let words = hint.split_whitespace().skip(1).take_while(|word| *word != "--follow");
    let output = Command::new(EXECUTABLE).args(words).env("HAFEN_SOCKET", &other).output();
    hafen_sys::kill_process(demo.id(), hafen_sys::Signal::TERM).expect("the signal is sent");
    lines.for_each(drop);
    demo.wait().expect("it ends");
    let output = output.expect("it runs");
    assert!(output.status.success(), "{hint}: {output:?}");
}

#[test]
fn it_starts_without_a_warning_on_a_machine_that_lacks_the_packages_group() {
    if !can_hold_a_lab() || !hafen_test_support::require_file("/usr/sbin/corosync") {
        return;
    }
    let (place, etc) = (LabFolder::new(), tempfile::tempdir_in("/var/tmp").expect("a folder"));
    // Only the overlay in the new mount namespace loses the group.
    let script = r#"set -e; mkdir upper work; sed '/^haclient:/d' /etc/group >upper/group
        mount -t overlay overlay -o lowerdir=/etc,upperdir=upper,workdir=work /etc; exec "$@""#;
    let mut command = Command::new("unshare");
    command.args(["--mount", "sh", "-c", script, "sh", EXECUTABLE]).current_dir(etc.path());
    command.args(["demo", "--vms", "0", "--hosts", "1", "--port", "0", "--lab"]).arg(place.layout().root());
    let mut demo = command.stdout(Stdio::piped()).spawn().expect("it starts");
    let mut lines = BufReader::new(demo.stdout.take().expect("piped")).lines().map_while(Result::ok);
    let status: Vec<String> = lines.by_ref().take_while(|line| !line.contains("Recent events")).collect();
    hafen_sys::kill_process(demo.id(), hafen_sys::Signal::TERM).expect("the signal is sent");
    lines.for_each(drop);
    demo.wait().expect("it ends");
    let status = status.join("\n");
    assert!(status.contains("online") && !status.contains("WARNING"), "{status}");
}

#[test]
fn the_agent_of_a_real_cluster_ignores_a_guest_of_the_same_name() {
    if !can_hold_a_lab() {
        return;
    }
    let folder = tempfile::tempdir().expect("a folder");
    let monitor_beside_guest = |in_lab: bool| {
        let mark = format!("unix:{}/vm1/control.sock,server=on,wait=off", folder.path().display());
        let mut guest = Command::new("sh");
        guest.args(["-c", "read line", &mark]).stdin(Stdio::piped());
        let namespaces = hafen_sys::Namespaces { pid: in_lab, ..Default::default() };
        let mut guest = hafen_sys::spawn_in_new(guest, namespaces).expect("it starts");
        let mut agent = Command::new(EXECUTABLE);
        agent.args(["ocf", "qemu", "monitor"]).env("HAFEN_QEMU_STATE_DIR", folder.path());
        agent.envs([
            ("OCF_RESOURCE_INSTANCE", "vm1"),
            ("OCF_RESKEY_name", "vm1"),
            ("OCF_RESKEY_qmp_timeout", "1s"),
        ]);
        let status = agent.env("OCF_RESKEY_CRM_meta_timeout", "3000").status();
        guest.wait().expect("it ends with its input");
        status.expect("the agent runs").code()
    };
    let not_running = Some(7);
    assert_eq!(monitor_beside_guest(true), not_running);
    assert_ne!(monitor_beside_guest(false), not_running);
}

#[test]
fn full_demo_without_a_checkout() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (_folder, mut command) = copied_demo();
    command.args(["--scenario", "failover", "--lab"]).arg(place.layout().root());
    assert!(command.status().expect("it runs").success());
    let cache = fs::metadata("/var/cache/hafen/guest").expect("the guest is cached");
    assert_eq!((cache.uid(), cache.mode() & 0o022), (0, 0));
}
