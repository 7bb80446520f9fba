//! Tests safeguards against easy mistakes: the cluster refuses a harmful change, or has another host take over a task.

use super::*;

#[test]
fn changes_that_would_cost_a_host_or_a_vm_are_refused() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(3));
    set_up(&lab, 3);
    settled(&lab, 3);
    let run = |command: &str| does(&lab, "host1", command);
    let refused = |command: &str, words: &str| {
        let text = output_of(&lab, "host1", command);
        assert!(text.contains(words) && !text.ends_with("exit 0"), "{command}: {text}");
    };
    run(&format!("hafen fence add fence_hafen_lab switch={}", lab.layout().power_socket().display()));

    // Only host2 has this program.
    run("hafen alert add command /run/page --no-test --name page");
    does(&lab, "host2", r"printf '#!/bin/sh\n' >/run/page && chmod 755 /run/page");
    refused("hafen alert test page --all-hosts", "host2 has sent a test message");
    refused("hafen alert test page --all-hosts", "host3 cannot send");
    run("hafen alert remove page");

    run("hafen crm configure primitive a ocf:hafen:libvirt params name=web meta target-role=Stopped");
    refused(
        "hafen crm configure primitive b ocf:hafen:libvirt params name=web meta target-role=Stopped",
        "can run twice",
    );
    run("hafen crm_resource --wait && hafen storage unlock a && hafen crm configure delete a");

    let large = |bytes: usize| {
        format!(
            "hafen crm -w configure primitive large ocf:pacemaker:Dummy params fake=$(printf %0{bytes}d 1) op monitor interval=10s"
        )
    };
    refused(&large(40_000), "of large are larger than 28 KiB");
    run(&large(28_600));
    assert!(run("hafen crm_resource --locate -r large").contains("is running on"));
    run("hafen crm -w resource stop large && hafen crm configure delete large");

    run("hafen crm -F configure property maintenance-mode=true");
    run("touch /etc/hafen/switch-over-unfinished");
    does(&lab, "host3", "lab-service stop hafen");
    until("host1 misses that daemon", || {
        let status = lab.client("host1", TIMEOUT).expect("a daemon").status().expect("a status");
        status.hosts.iter().any(|host| host.name == "host3" && host.state.as_str() != "online")
    });
    refused("hafen crm_attribute -n maintenance-mode -D", "host3 does not run Hafen yet");
    run("rm /etc/hafen/switch-over-unfinished");
    does(&lab, "host3", "lab-service start hafen");
    until("host3 is back", || run("hafen crm_mon -1").contains("host1 host2 host3"));
    lab.power().off("host3").expect("off");
    until("host3 is lost", || output_of(&lab, "host1", "hafen crm_mon -1").contains("UNCLEAN"));
    for words in ["configure property maintenance-mode=false", "maintenance off", "cluster maintenance off"] {
        refused(&format!("hafen crm {words}"), "would fence host3");
    }
    run(
        "hafen config show >/run/ended.xml && CIB_file=/run/ended.xml hafen crm_attribute -n maintenance-mode -D",
    );
    for line in [
        "crm_attribute -n maintenance-mode -D",
        "crm_attribute -n maintenance-mode -v no",
        "cibadmin -D -A \"//nvpair[@name='maintenance-mode']\"",
        "cibadmin -R -x /run/ended.xml",
        "config load --yes /run/ended.xml",
        "config undo --yes",
    ] {
        refused(&format!("hafen {line}"), "would fence host3");
    }
    refused("hafen check", "would fence host3");
    run("hafen crm_attribute -t op_defaults -n timeout -v 2.5m");
    refused("hafen check", "2.5m");

    // The coordinator cannot reach the receiver of the alert about that fencing.
    let coordinator = lab
        .client("host1", Duration::from_secs(60))
        .expect("a daemon")
        .status()
        .expect("a status")
        .coordinator;
    let http = crate::alerts::receivers::Http::new();
    http.serve(&lab, if coordinator.as_deref() == Some("host1") { "host2" } else { "host1" });
    run("hafen alert add webhook http://127.0.0.1:8080/ --no-test && hafen crm -F maintenance off");
    until("the other host delivers", || {
        http.accepted().iter().any(|(_, message)| message["sender"].as_str() == coordinator.as_deref())
    });
}

#[test]
fn a_second_link_is_refused_while_the_dlm_runs() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(1));
    let run = |command: &str| does(&lab, "host1", command);
    // A stand-in for the DLM, on the host's own /usr.
    run(
        "findmnt -t overlay /usr && cd /usr/lib/ocf/resource.d/pacemaker && cp --remove-destination Dummy controld",
    );
    run("hafen init --name web --bind 10.77.0.0/24");
    run(
        "hafen crm_attribute -n stonith-enabled -v false && hafen crm -w configure primitive dlm ocf:pacemaker:controld",
    );
    refuses(&lab, "host1", "hafen link add 10.77.1.0/24", &["the DLM runs over TCP"]);
    run("hafen crm -w resource stop dlm && hafen link add 10.77.1.0/24");
}
