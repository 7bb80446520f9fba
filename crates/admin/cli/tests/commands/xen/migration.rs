//! Migrations that complete, are refused or are interrupted.

use hafen_protocol::handover::VmCopyState;

use super::host::{Host, hosts};

const HELD: i32 = VmCopyState::Held as i32;
const LEFT: i32 = VmCopyState::Left as i32;
const ARRIVED: &str = "--p--- 0.0 web";
const INCOMING: &str = "--p--- 0.0 web--incoming";

/// Kills the agent in a phase of the migration.
fn broken(phase: &str, on_target: &str) -> [Host; 2] {
    let [a, b] = hosts();
    b.write(&format!("{phase}-waits"), "");
    let mut agent = a.gives("start", 0).command("migrate_to").spawn().expect("it runs");
    b.await_domains(on_target);
    agent.kill().and_then(|()| agent.wait()).expect("it ends");
    [a, b]
}

#[test]
fn only_migrate_from_resumes_the_guest() {
    let [a, b] = hosts();
    let a = a.with("CRM_meta_migrate_target", "far").with("node_ip_attribute", "fast");
    a.gives("start", 0).gives("migrate_to", 0).gives("monitor", 7).gives("stop", 0);
    assert_eq!(b.domains(), ARRIVED);
    b.gives("migrate_from", 0).gives("migrate_from", 0).gives("migrate_discard", 0).gives("monitor", 0);
}

#[test]
fn a_start_never_resumes_what_arrived() {
    let [a, b] = hosts();
    a.gives("start", 0).gives("migrate_to", 0);
    assert_eq!(b.gives("start", 0).domains(), "r----- 0.1 web");
    assert!(!b.read("calls").contains("unpause"));
}

#[test]
fn only_pv_guests_need_shadow_paging() {
    let [a, _] = hosts();
    a.write("info", "virt_caps : pv hvm hap\n");
    a.expect_stderr("validate-all", 0, "shadow paging").gives("start", 0);
    a.expect_stderr("migrate_to", 1, "on-fail=restart").gives("migrate_abort", 0);
    assert!(!a.read("calls").contains("migrate"));
    a.write("config.json", &a.read("config.json").replace("pv", "pvh"));
    a.gives("migrate_to", 0);
}

#[test]
fn the_target_is_checked_first() {
    for (file, text, reason) in [
        ("../b/locked", "", "'ssh b' as root fails, too: Permission denied"),
        ("../b/greets", "", "login scripts"),
        ("../b/info-fails", "", "b has no working xl"),
        ("../b/info", "free_memory : 100\nxen_commandline : dom0_mem=1G", "100 MiB free, and web needs 512"),
        ("../b/domains/1", "--p--- 0.0 web--incoming\n", "already has a domain web--incoming"),
        (
            "config.json",
            r#"[{"config": {"disks": [{"pdev_path": "/it's; $(true)"}]}}]"#,
            "disk /it's; $(true).",
        ),
        ("config.json", r#"[{"config": {"nics": [{"bridge": "absent0"}]}}]"#, "lacks the bridge absent0"),
    ] {
        let [a, _] = hosts();
        a.gives("start", 0).write(file, text);
        assert!(!a.expect_stderr("migrate_to", 1, reason).read("calls").contains("migrate"));
    }
    let [a, _] = hosts();
    for target in ["b; true", "-v"] {
        a.gives("start", 0).with("CRM_meta_migrate_target", target).expect_stderr(
            "migrate_to",
            1,
            "no host name",
        );
    }
}

#[test]
fn a_broken_transfer_leaves_the_guest_on_the_source() {
    let [a, b] = broken("transfer", INCOMING);
    a.gives("migrate_abort", 0).gives("migrate_release", 0);
    b.gives("migrate_inspect", 7).gives("migrate_from", 1).gives("migrate_discard", 7);
    b.remove("transfer-waits");
    a.gives("migrate_resume", 0).gives("migrate_to", 0);
}

#[test]
fn a_transfer_that_ends_without_its_agent_is_known_to_have_left() {
    let [a, b] = broken("transfer", INCOMING);
    b.remove("transfer-waits");
    a.await_domains("");
    a.gives("migrate_abort", LEFT);
    b.gives("migrate_inspect", HELD);
    a.gives("start", 0).remove("domains/7");
    a.gives("migrate_abort", 7);
}

#[test]
fn a_broken_handover_can_go_forward() {
    let [a, b] = broken("handover", ARRIVED);
    a.gives("migrate_abort", HELD).gives("monitor", 0).gives("migrate_to", 1);
    b.gives("migrate_inspect", HELD);
    a.gives("migrate_release", LEFT).gives("migrate_release", LEFT).gives("migrate_resume", LEFT);
    assert_eq!(a.domains(), "");
    b.gives("migrate_from", 0);
}

#[test]
fn a_broken_handover_can_go_back() {
    let [a, b] = broken("handover", ARRIVED);
    a.gives("migrate_abort", HELD);
    assert_eq!(b.gives("migrate_discard", 7).domains(), "");
    assert_eq!(a.gives("migrate_resume", 0).domains(), "-b---- 0.1 web");
    a.remove("domains/7");
    a.gives("migrate_abort", 7);
}

#[test]
fn a_stop_ends_a_transfer() {
    for host in broken("transfer", INCOMING) {
        assert_eq!(host.gives("stop", 0).domains(), "");
    }
}

#[test]
fn what_a_migration_by_hand_has_left_is_never_resumed() {
    let [a, _] = hosts();
    a.write("domains/1", "---ss- 4.2 web--migratedaway\n");
    a.expect_stderr("migrate_resume", 1, "outside the cluster");
}
