//! Xen's migration over the peer port, with a fake `xl` and without ssh.

use super::*;

const FAKE_XL: &str = include_str!("../../commands/xen/bin/xl");
const FOLDER: &str = "/var/lib/fake-xen";
const RUNNING: &str = "-b---- 0.1 web";
const INCOMING: &str = "--p--- 0.0 web--incoming";

fn agent(action: &str, target: &str) -> String {
    format!(
        "OCF_RESOURCE_INSTANCE=vm OCF_RESKEY_xmfile={FOLDER}/guest.cfg OCF_RESKEY_CRM_meta_timeout=120000 \
         OCF_RESKEY_CRM_meta_migrate_target={target} hafen ocf xen {action}"
    )
}

fn install_xen(lab: &Lab, host: &str) {
    let xl = FAKE_XL.replace("$XEN_HOST", FOLDER);
    let script = format!(
        r#"set -e; mkdir -p {FOLDER}/domains; cd {FOLDER}
cat >/usr/sbin/xl <<'END'
{xl}
END
chmod +x /usr/sbin/xl
printf 'free_memory : 1024\nxen_commandline : dom0_mem=768M\n' >info
echo '[{{"config": {{"disks": [{{"pdev_path": "{FOLDER}/disk"}}]}}}}]' >config.json
echo 'name = "web"' >guest.cfg
seq 2000000 >memory"#
    );
    does(lab, host, &script);
}

fn domains(lab: &Lab, host: &str) -> String {
    shell(lab, host, &format!("cat {FOLDER}/domains/* 2>/dev/null; true"))
}

/// Begins a migration to host2, whose receiver waits before it reads the memory.
fn begin(lab: &Lab) {
    does(lab, "host2", &format!("touch {FOLDER}/transfer-waits"));
    let migrate = agent("migrate_to", "host2");
    shell(
        lab,
        "host1",
        &format!("rm -f /run/status; ({migrate}; echo $? >/run/status) >/run/log 2>&1 </dev/null &"),
    );
    until("the domain arrives", || domains(lab, "host2") == INCOMING);
}

/// Lets the receiver go on, and returns the agent's exit status.
fn finish(lab: &Lab) -> String {
    does(lab, "host2", &format!("rm {FOLDER}/transfer-waits"));
    let status = || shell(lab, "host1", "cat /run/status 2>/dev/null; true");
    until("the agent ends", || !status().is_empty());
    status()
}

#[test]
fn a_xen_guest_migrates_over_the_peer_port() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(2));
    set_up(&lab, 2);
    for host in ["host1", "host2"] {
        install_xen(&lab, host);
    }
    does(&lab, "host1", &format!("touch {FOLDER}/disk && echo '{RUNNING}' >{FOLDER}/domains/7"));
    refuses(&lab, "host1", &agent("migrate_to", "host2"), &["host2 lacks the disk"]);
    does(&lab, "host2", &format!("touch {FOLDER}/disk {FOLDER}/migrate-receive-fails"));
    refuses(
        &lab,
        "host1",
        &agent("migrate_to", "host2"),
        &["xl migrate to host2 failed: libxl: error: no migrate-receive"],
    );
    does(&lab, "host2", &format!("rm {FOLDER}/migrate-receive-fails"));

    // An abort leaves the guest on the source, and the receiver removes its copy.
    begin(&lab);
    does(&lab, "host1", &agent("migrate_abort", "host2"));
    assert_eq!((finish(&lab).as_str(), domains(&lab, "host1").as_str()), ("1", RUNNING));
    until("the copy is gone", || domains(&lab, "host2").is_empty());

    // The stream passes through neither daemon.
    begin(&lab);
    for host in ["host1", "host2"] {
        assert_eq!(lab.kill_processes(host, &["/usr/bin/hafen", "daemon"]).expect("killed"), 1);
        does(&lab, host, "lab-service start hafen");
        settled(&lab, 2);
    }
    assert_eq!(finish(&lab), "0", "{}", shell(&lab, "host1", "cat /run/log"));
    assert_eq!([domains(&lab, "host1"), domains(&lab, "host2")], ["", "--p--- 0.0 web"]);
    does(&lab, "host2", &agent("migrate_from", "host2"));
    assert_eq!(domains(&lab, "host2"), RUNNING);
    for host in ["host1", "host2"] {
        let carriers = "cat /proc/[0-9]*/cmdline 2>/dev/null | tr '\\0' ' ' | grep -c 'ocf xen[-]'; true";
        until("no process is left", || shell(&lab, host, carriers) == "0");
    }
}
