//! The actions start, stop and monitor, and agents that are killed during an action.

use std::fs;
use std::process::{Command, Stdio};

use hafen_hypervisor::qemu::instance::StateFile;
use hafen_hypervisor::qmp::Qmp;
use hafen_sys::Deadline;
use hafen_sys::{Signal, kill_process};
use hafen_vm_config::PauseReason;
use serde_json::Value;

use super::bench::{Bench, TIMEOUT, guest, wait_for};

#[test]
fn a_guest_starts_counts_and_ends_by_its_power_button() {
    let Some(bench) = Bench::new("") else { return };
    bench.expect("a", "validate-all", 0);
    bench.expect("a", "monitor", 7);
    bench.expect("a", "stop", 0);
    let first = bench.boot("a");
    let process = bench.qemu("a").expect("QEMU runs");
    bench.expect("a", "monitor", 0);
    bench.expect("a", "start", 0);
    assert_eq!(bench.qemu("a"), Some(process), "a second start changes nothing");

    bench.expect("a", "stop", 0);
    assert!(!process.is_running());
    bench.expect("a", "monitor", 7);
    bench.expect("a", "stop", 0);
    let bye = format!("BYE name=vm1 boot={}", first.boot);
    assert!(bench.serial().contains(&bye), "the guest shut itself down");

    let before = bench.disk_record();
    let second = bench.boot("a");
    assert_ne!(second.boot, first.boot, "another start is another boot");
    assert_eq!(second.count, before.count + 1, "the count goes on from the disk");
}

#[test]
fn a_guest_that_ignores_its_power_button_is_ended_by_force() {
    let Some(mut bench) = Bench::new("hafen.ignore_button=1") else { return };
    bench.set("shutdown_timeout", "1s");
    let first = bench.boot("a");
    let process = bench.qemu("a").expect("QEMU runs");
    let output = bench.expect("a", "stop", 0);
    assert!(output.contains("by force"), "{output}");
    assert!(!process.is_running());
    assert!(!bench.serial().iter().any(|line| line.starts_with("BYE")), "{}", first.boot);
    bench.expect("a", "monitor", 7);
}

#[test]
fn a_lost_qemu_is_not_running_and_a_silent_one_is_an_error() {
    let Some(mut bench) = Bench::new("") else { return };
    bench.boot("a");
    bench.set("qmp_timeout", "500ms");
    let process = bench.qemu("a").expect("QEMU runs");
    kill_process(process.pid, Signal::STOP).expect("it can be stopped");
    // Connect more often than the listen backlog of QEMU's sockets allows.
    for _ in 0..4 {
        let output = bench.expect("a", "monitor", 1);
        assert!(output.contains("ocf-exit-reason:QEMU") && output.contains("does not answer"), "{output}");
    }
    kill_process(process.pid, Signal::CONT).expect("it can go on");
    bench.set("qmp_timeout", "60s");
    bench.expect("a", "monitor", 0);
    kill_process(process.pid, Signal::KILL).expect("it can be killed");
    wait_for("QEMU's end", || (!process.is_running()).then_some(()));
    bench.expect("a", "monitor", 7);
    bench.boot("a");
}

#[test]
fn a_silent_qemu_can_be_stopped() {
    let Some(bench) = Bench::new("") else { return };
    bench.expect("a", "start", 0);
    let process = bench.qemu("a").expect("QEMU runs");
    kill_process(process.pid, Signal::STOP).expect("it can be stopped");
    bench.expect("a", "stop", 0);
    assert!(!process.is_running());
    bench.expect("a", "monitor", 7);
}

#[test]
fn a_disk_in_use_elsewhere_prevents_a_second_start_until_it_is_free() {
    let Some(mut bench) = Bench::new("") else { return };
    let first = bench.boot("a");
    bench.set("CRM_meta_timeout", "7000");
    let output = bench.expect("b", "start", 1);
    assert!(output.contains("still locked"), "{output}");
    bench.set("CRM_meta_timeout", "120000");
    assert_eq!(bench.qemu("b"), None, "a failed start leaves nothing behind");
    bench.expect("b", "monitor", 7);
    bench.expect("a", "monitor", 0);
    let seen = bench.heartbeats().len();
    bench.next_heartbeat(seen);
    bench.assert_one_unbroken_boot(&first.boot);

    fs::remove_file(bench.path("b/vm1/qemu.log")).expect("the log");
    let agent = bench.agent("b", "start").stdout(Stdio::null()).spawn().expect("the agent starts");
    let agent = bench.adopt(agent);
    wait_for("a first try", || bench.instance("b").log_tail().contains("lock").then_some(()));
    bench.expect("a", "stop", 0);
    assert_eq!(bench.await_end(agent), Some(0));
    bench.expect("b", "monitor", 0);
}

#[test]
fn a_disk_with_a_newer_overlay_is_not_started_from() {
    let Some(bench) = Bench::new("").filter(|_| hafen_test_support::require_program("qemu-img")) else {
        return;
    };
    let mut overlay = Command::new("qemu-img");
    overlay
        .args(["create", "-q", "-f", "qcow2", "-F", "raw", "-b", "vm1.raw"])
        .arg(bench.path("night.qcow2"));
    assert!(overlay.status().expect("qemu-img starts").success());
    assert!(bench.expect("a", "start", 6).contains("has the newer overlay"));
    assert_eq!(bench.qemu("a"), None);
}

#[test]
fn a_guest_that_is_paused_by_a_user_or_for_space_is_not_a_failure() {
    let Some(mut bench) = Bench::new("") else { return };
    let pause = |bench: &Bench| bench.instance("a").note::<PauseReason>(StateFile::Pause);
    // A drive whose first write finds no space.
    let fault = "file.driver=blkdebug,file.inject-error.0.event=none,file.inject-error.0.iotype=write,file.inject-error.0.errno=28,\
                 file.inject-error.0.once=on";
    let disk = bench.path("vm1.raw");
    bench.set("disk", "");
    bench
        .set("extra", &format!("-drive if=virtio,format=raw,{fault},file.image.filename={}", disk.display()));
    bench.expect("a", "start", 0);
    let (status, output) =
        wait_for("the pause", || Some(bench.run("a", "monitor")).filter(|(status, _)| *status != 0));
    assert_eq!((status, pause(&bench)), (190, Some(PauseReason::IoError)), "{output}");
    bench.next_heartbeat(0);

    for (command, expected) in [("stop", Some(PauseReason::User)), ("cont", None)] {
        let deadline = Deadline::after(TIMEOUT);
        let qmp = Qmp::connect(&bench.instance("a").control_socket(), deadline);
        qmp.and_then(|mut qmp| qmp.execute(command, Value::Null, deadline)).expect("QEMU answers");
        bench.expect("a", "monitor", 0);
        assert_eq!(pause(&bench), expected);
    }
}

#[test]
fn failures_name_their_cause() {
    let Some(mut bench) = Bench::new("") else { return };
    bench.set("extra", "-no-such-option");
    let output = bench.expect("a", "start", 1);
    assert!(output.contains("no-such-option"), "QEMU's own words: {output}");
    bench.set("extra", "");
    bench.set("binary", "no-such-qemu");
    bench.expect("a", "start", 5);
    bench.set("binary", "qemu-system-x86_64");
    bench.set("disk", "/no/such/disk");
    let output = bench.expect("a", "start", 2);
    assert!(output.contains("/no/such/disk"), "{output}");
    bench.set("memory", "lots");
    let output = bench.expect("a", "validate-all", 6);
    assert!(output.contains("memory='lots'"), "{output}");
    bench.expect("a", "dance", 6);
    bench.set("memory", "96");
    bench.expect("a", "dance", 3);
    bench.expect("a", "meta-data", 0);
}

#[test]
fn a_start_that_is_killed_in_the_middle_is_taken_up() {
    let Some(mut bench) = Bench::new("") else { return };
    let record = bench.path("a").join("vm1/process");
    let agent = bench.agent("a", "start").stdout(Stdio::null()).spawn().expect("the agent starts");
    let agent = bench.adopt(agent);
    // The process writes this record itself, before it executes QEMU.
    let process = wait_for("a process", || {
        let text = fs::read_to_string(&record).ok()?;
        text.ends_with('\n').then(|| bench.qemu("a"))?
    });
    bench.kill(agent);
    bench.expect("a", "start", 0);
    assert_eq!(bench.qemu("a"), Some(process), "it is not started twice");
    fs::remove_file(&record).expect("the record");
    assert_eq!(bench.qemu("a"), Some(process), "without its record it is found by its command line");
    bench.expect("a", "monitor", 0);
    let first = bench.next_heartbeat(0);
    bench.expect("a", "stop", 0);
    bench.assert_one_unbroken_boot(&first.boot);
    assert!(!process.is_running());
}

#[test]
fn a_boot_shows_whether_an_acceleration_works() {
    let Some(guest) = guest() else { return };
    let kernel = guest.join("kernel");
    for kernel in [Some(kernel.as_path()), None] {
        let boots = hafen_resource_agents::accel::boots("qemu-system-x86_64", "tcg", kernel, TIMEOUT);
        assert!(boots.expect("QEMU starts"), "emulation always works: {kernel:?}");
    }
    let refused = hafen_resource_agents::accel::boots("qemu-system-x86_64", "nonsense", None, TIMEOUT);
    assert!(!refused.expect("QEMU starts"));
}

/// Validates the detector that the other tests for double runs rely on: two guests on one disk report a conflict.
#[test]
fn two_guests_on_one_disk_report_each_other() {
    let Some(mut bench) = Bench::new("") else { return };
    bench.expect("a", "start", 0);
    let parameters = "console=ttyS0 quiet panic=-1 hafen.name=intruder hafen.interval=0.1";
    let guest = guest().expect("QEMU is there");
    let drive = format!("file={},format=raw,if=virtio,file.locking=off", bench.path("vm1.raw").display());
    let mut command = Command::new("qemu-system-x86_64");
    command.args(["-accel", "tcg", "-m", "96", "-nodefaults", "-display", "none", "-append", parameters]);
    command.arg("-kernel").arg(guest.join("kernel")).arg("-initrd").arg(guest.join("initrd"));
    command.args(["-drive", &drive, "-serial", "null"]).stdin(Stdio::null());
    let intruder = command.spawn().expect("QEMU starts");
    bench.adopt(intruder);
    wait_for("a conflict", || bench.serial().iter().any(|line| line.starts_with("CONFLICT")).then_some(()));
}
