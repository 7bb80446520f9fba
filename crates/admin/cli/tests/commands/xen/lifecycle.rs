//! Start, stop and monitor.

use std::fs::File;
use std::process::Command;

use hafen_cib::metadata::AgentMetadata;

use super::host::{BIN, hosts};

#[test]
fn the_metadata_offers_migration() {
    let metadata =
        AgentMetadata::parse(&hafen_resource_agents::metadata("xen").expect("known")).expect("sound");
    assert!(metadata.can_migrate() && metadata.action("migrate_resume").is_some());
}

#[test]
fn start_and_stop_can_be_repeated_and_leave_other_guests_alone() {
    let [a, _] = hosts();
    a.write("domains/1", "-b---- 3.0 web 2\n");
    a.gives("validate-all", 0).gives("monitor", 7).gives("start", 0).gives("start", 0).gives("monitor", 0);
    a.gives("stop", 0).gives("stop", 0).gives("monitor", 7);
    assert_eq!(
        ["create /", "shutdown -F", "destroy"].map(|call| a.read("calls").matches(call).count()),
        [1, 1, 0]
    );
    assert_eq!(a.domains(), "-b---- 3.0 web 2");
}

#[test]
fn files_are_read_as_people_save_them() {
    for (text, name) in [
        ("\u{feff}name=\"mail\"\r\nmemory=1\r\n", "mail"),
        ("# name = 'old'\n\tname\t= 'a#b' # it's new\nvifname='x'", "a#b"),
        ("name='first'; name = \"Büro $(id)\"; extra='a\\';name=b'", "Büro $(id)"),
        ("name='a'\nchannel = [\n 'name=b',\n]\n", "a"),
        ("memory = 1\n", "vm"),
    ] {
        let [a, _] = hosts();
        a.write("guest.cfg", text);
        assert_eq!(a.gives("start", 0).domains(), format!("r----- 0.1 {name}"));
        assert_eq!(a.gives("stop", 0).domains(), "");
    }
}

#[test]
fn a_stop_asks_again() {
    let [a, _] = hosts();
    a.gives("start", 0).write("booting", "");
    a.with("shutdown_timeout", "6").gives("stop", 0);
    assert_eq!(["shutdown", "destroy"].map(|call| a.read("calls").matches(call).count()), [2, 0]);
}

#[test]
fn a_stop_uses_force_in_the_end() {
    for (fault, time) in [("shutdown-idles", "300ms"), ("shutdown-hangs", "300ms"), ("nothing", "0")] {
        let [a, _] = hosts();
        a.gives("start", 0).write(fault, "");
        assert!(a.with("shutdown_timeout", time).gives("stop", 0).read("calls").contains("destroy 7"));
    }
}

#[test]
fn a_broken_xl_never_means_stopped() {
    for fault in ["list-fails", "list-hangs", "list-idles"] {
        let [a, _] = hosts();
        a.write(fault, "");
        a.hurried().expect_stderr("monitor", 1, "xl list").gives("stop", 1).gives("migrate_discard", 1);
    }
    let [a, _] = hosts();
    a.gives("start", 0).write("destroy-idles", "");
    a.hurried().with("shutdown_timeout", "0").gives("stop", 1);
}

#[test]
fn a_host_that_booted_without_xen_has_no_guests() {
    let [a, _] = hosts();
    a.write("list-fails", "");
    a.write("sys/bus/xen", "");
    a.remove("sys/hypervisor/properties/features");
    a.gives("monitor", 7).expect_stderr("start", 5, "does not run Xen").gives("stop", 0);
    a.write("sys/class/misc/xen!xenbus", "");
    a.gives("monitor", 1);
}

#[test]
fn each_state_of_a_domain_has_its_answer() {
    for (domain, monitor, inspect) in [
        ("--p--- 4.2 web", 0, 0),
        ("---ss- 4.2 web--migratedaway", 0, 1),
        ("---sc- 4.2 web", 1, 1),
        ("--p--- 0.0 web", 1, 200),
        ("--p--- 0.0 web--incoming", 7, 7),
    ] {
        let [a, _] = hosts();
        a.write("domains/1", &format!("{domain}\n"));
        a.gives("monitor", monitor).gives("migrate_inspect", inspect).gives("stop", 0);
        assert_eq!(a.domains(), "");
    }
    let [a, _] = hosts();
    a.write("domains/1", "--ps-d 4.2 (null)\n");
    a.gives("monitor", 7).write("domains/2", "-b---- 4.2 (null)\n");
    a.expect_stderr("monitor", 1, "lost its name");
}

#[test]
fn a_guest_in_a_reboot_is_not_stopped() {
    for first in ["monitor", "stop"] {
        let [a, _] = hosts();
        let name = format!("reboots{}", std::process::id());
        let log = format!("log/xen/xl-{name}.log");
        a.write(&log, "");
        let mut command = Command::new(format!("{BIN}/xl"));
        command.args(["watch", &name]).env("XEN_HOST", a.path(""));
        let mut watcher =
            command.stdout(File::create(a.path(&log)).expect("a file")).spawn().expect("it runs");
        a.with("name", &name).with("CRM_meta_timeout", "8000").gives(first, 0).gives("stop", 0);
        assert!(watcher.try_wait().expect("a status").is_some());
        watcher.wait().expect("it has ended");
        assert_eq!(a.domains(), "");
    }
}

#[test]
fn a_guest_is_found_after_its_file_has_changed_or_gone() {
    let [a, _] = hosts();
    a.gives("start", 0).write("guest.cfg", "name='other'");
    a.gives("monitor", 0).remove("guest.cfg");
    a.gives("monitor", 0).gives("stop", 0).gives("monitor", 7).expect_stderr(
        "start",
        5,
        "cannot read xmfile",
    );
    assert_eq!(a.domains(), "");
}

#[test]
fn without_a_file_an_unexplained_domain_may_be_the_guest() {
    let [a, b] = hosts();
    b.remove("guest.cfg");
    b.write("domains/1", "-b---- 3.0 mail\n");
    b.write("run/hafen-xen/other.name", "mail");
    b.gives("stop", 0).gives("monitor", 7);
    a.remove("guest.cfg");
    a.write("domains/1", "-b---- 3.0 web\n");
    a.gives("stop", 6)
        .expect_stderr("monitor", 6, "may be the domain web")
        .gives("stop", 0)
        .gives("monitor", 6);
    a.with("name", "web").gives("monitor", 0);
}

#[test]
fn wrong_parameters_fail_a_start_but_no_stop() {
    for (name, value) in [
        ("xmfile", ""),
        ("name", "a\";kernel=\"b"),
        ("name", "Domain-0"),
        ("shutdown_timeout", "soon"),
        ("shutdown_acpi", "maybe"),
        ("reserved_Dom0_memory", "-1"),
    ] {
        let [a, _] = hosts();
        let wrong = a.with(name, value);
        // Only an invalid parameter that identifies the VM prevents the start.
        let status = if ["xmfile", "name"].contains(&name) { 6 } else { 0 };
        wrong
            .expect_stderr("start", status, name)
            .gives("validate-all", 6)
            .gives("stop", 0)
            .gives("monitor", 7);
        a.gives("start", 0);
        assert_eq!(wrong.gives("monitor", 0).gives("stop", 0).domains(), "");
    }
}

#[test]
fn a_monitor_script_that_cannot_be_started_fails_no_guest() {
    for script in ["/nowhere/check", "/etc/passwd"] {
        let [a, _] = hosts();
        a.with("monitor_scripts", script).gives("start", 0);
        a.with("monitor_scripts", script).expect_stderr("monitor", 190, script);
        a.with("monitor_scripts", &format!("{script} /bin/false")).expect_stderr("monitor", 1, "/bin/false");
    }
}

#[test]
fn the_optional_parameters_have_their_effect() {
    let [a, _] = hosts();
    a.write("domains/1", "-b---- 3.0 mail\n");
    let a = a.with("allow_mem_management", "1").with("shutdown_acpi", "yes");
    a.gives("start", 0).with("monitor_scripts", "/bin/true /bin/false").expect_stderr(
        "monitor",
        1,
        "/bin/false",
    );
    a.with("autoset_utilization_cpu", "true")
        .with("autoset_utilization_hv_memory", "true")
        .gives("monitor", 0);
    let cib = a.read("cib.xml");
    assert!(
        cib.contains(r#"name="cpu" value="2""#) && cib.contains(r#"name="hv_memory" value="512""#),
        "{cib}"
    );
    let calls = a.gives("stop", 0).read("calls");
    for call in ["mem-set 1 768m\ncreate", "trigger 7 power", "mem-set 1 1024m"] {
        assert!(calls.contains(call), "{call}: {calls}");
    }
}

#[test]
fn a_disk_with_a_newer_overlay_is_not_started_from() {
    if !hafen_test_support::require_program("qemu-img") {
        return;
    }
    let [a, _] = hosts();
    a.write("web.img", &"\0".repeat(512));
    a.write(
        "guest.cfg",
        &format!("name = 'web'\nmemory = 64\ndisk = ['{},raw,xvda,w']\n", a.path("web.img").display()),
    );
    let mut overlay = Command::new("qemu-img");
    overlay.args(["create", "-q", "-f", "qcow2", "-F", "raw", "-b", "web.img"]).arg(a.path("night.qcow2"));
    assert!(overlay.status().expect("qemu-img starts").success());
    assert_eq!(a.gives("start", 6).domains(), "");
    a.remove("night.qcow2");
    a.gives("start", 0);
}
