//! Upgrades a site that the previous release has set up: a VM, a site file, an alert target and a remote node.

use std::fs;

use serde_json::Value;

use super::{join_line, previous_program, runs};
use crate::fixture::{Fixture, until};

const HOSTS: [&str; 2] = ["host1", "host2"];
const REMOTE: &str = "host3";

fn set_up(fixture: &Fixture) {
    let (layout, run) = (fixture.lab.layout(), |command: &str| fixture.run("host1", command));
    let shared = layout.shared().display().to_string();
    for (host, n) in HOSTS.into_iter().zip(1..) {
        let cards = format!(
            "auto eth0 eth1\niface eth0 inet static\n address 10.77.0.{n}/24\niface eth1 inet static\n address 10.77.1.{n}/24\n"
        );
        fixture.run(host, &format!("echo '{cards}' >/etc/network/interfaces"));
    }
    fixture.run("host2", &join_line(&run("hafen init --bind 10.77.0.0/24 --link 10.77.1.0/24")));
    run(&format!("hafen fence add fence_hafen_lab switch={} --force", layout.power_socket().display()));
    let site = format!(
        "[hosts]\nhost1 = 1\nhost2 = 2\n[card.eth0]\naddress = \"10.77.0.{{n}}/24\"\n[card.eth1]\naddress = \"10.77.1.{{n}}/24\"\n\
         [pool.vms]\ntype = \"directory\"\npath = \"{shared}\"\n"
    );
    run(&format!("echo '{site}' >/run/site.toml && hafen site apply /run/site.toml --yes"));
    run(&format!(
        "cd {shared} && printf '#!/bin/sh\\necho \"$HAFEN_ALERT_SUBJECT\" >>{shared}/alerts\\n' >page && chmod 755 page \
         && install -m 666 /dev/null alerts && hafen alert add command {shared}/page --name page"
    ));
    run(&format!("hafen vm import {} --yes", fixture.define(1, |xml| xml)));
    run("hafen crm resource param vm1 set assume_shared_storage true");
    run("hafen crm -F configure location on-hosts vm1 rule -inf: '#kind' ne cluster");
    run(
        "hafen crm -F configure location first vm1 1: host1 && hafen crm resource meta vm1 set resource-stickiness 100",
    );
    run("hafen vm start vm1");
    fixture.runs_on("host1", 1);
    fixture.run(REMOTE, &join_line(&run("hafen token --remote")));
    run(&format!(
        "hafen crm -F configure primitive r ocf:lab:recorder params log={shared}/r.log op monitor interval=2s meta target-role=Stopped \
         && hafen crm -F configure location there r rule -inf: '#uname' ne {REMOTE} && hafen crm resource start r \
         && hafen node online {REMOTE}"
    ));
}

/// Returns the stored site file, alert target and resources, as a host's commands show them.
fn stored(fixture: &Fixture, host: &str) -> [String; 3] {
    let targets: Value = serde_json::from_str(&fixture.run(host, "hafen alert list --json")).expect("JSON");
    let target = ["name", "type", "destination", "enabled"].map(|field| targets[0][field].to_string());
    let domain = "hafen vm show vm1 2>/dev/null | grep -E '<(name|uuid|memory|source|mac)'";
    [fixture.run(host, "hafen site show"), target.join(" "), fixture.run(host, domain)]
}

/// Waits until the remote node is connected, and asserts that its resource has started only once and still runs.
fn remote_node_works(fixture: &Fixture, at: &str) {
    let last_beat = || runs(&fixture.lab).into_values().map(|run| run.1).max();
    let before = last_beat();
    until("the remote node is online, and its resource beats", || {
        fixture.try_run(at, "hafen crm_mon -1").contains(&format!("RemoteOnline: [ {REMOTE} ]"))
            && last_beat() > before
    });
    assert_eq!(Vec::from_iter(runs(&fixture.lab).into_values().map(|run| run.2)), [REMOTE]);
}

/// Has each host show what is stored, send an alert, and take the VM from the other.
fn all_works(fixture: &Fixture, expected: &[String; 3]) {
    for host in HOSTS.into_iter().rev() {
        remote_node_works(fixture, host);
        assert_eq!(stored(fixture, host), *expected, "{host}");
        fixture.run(host, "hafen alert test page");
        fixture.run(host, &format!("hafen vm migrate vm1 {host}"));
        fixture.runs_on(host, 1);
        fixture.run(host, "hafen vm migrate vm1 --clear");
    }
}

#[test]
fn full_a_site_with_a_vm_alerts_and_a_remote_node_is_upgraded() {
    let Some((previous, fixture)) = previous_program().and_then(|one| Some((one, Fixture::bare(3)?))) else {
        return;
    };
    let layout = fixture.lab.layout();
    let (program, old) = (layout.executable().display().to_string(), layout.shared().join("previous"));
    fs::copy(previous, &old).expect("copied");
    fixture
        .hosts()
        .for_each(|host| drop(fixture.run(host, &format!("mount --bind {} {program}", old.display()))));
    set_up(&fixture);
    let expected = stored(&fixture, "host1");
    assert!(
        expected[0].contains("[pool.vms]") && expected[1].contains("page") && expected[2].contains("vm1")
    );
    all_works(&fixture, &expected);

    // host1 has the VM when its turn comes.
    for (host, service) in [("host2", "hafen"), (REMOTE, "hafen-remote"), ("host1", "hafen")] {
        fixture.run(host, &format!("umount --lazy {program} && lab-service restart {service}"));
        for host in HOSTS {
            until("the cluster has settled", || {
                fixture
                    .try_run(host, "hafen crm_resource --wait && hafen crm_mon -1")
                    .contains("Online: [ host1 host2 ]")
            });
        }
        fixture.runs_on("host1", 1);
        all_works(&fixture, &expected);
        // The previous release's check takes the remote node for a host that the site file lacks.
        fixture.run("host2", "hafen site check");
    }
    let power = hafen_lab::power::power_events(layout).expect("a journal");
    assert!(power.iter().all(|event| event.what != "off"), "{power:?}");

    // The host opens its store again after a power cut, and the earlier release's target gets the alert.
    fixture.lab.power().off("host1").expect("off");
    fixture.runs_on("host2", 2);
    until("the loss is reported", || {
        fs::read_to_string(layout.shared().join("alerts")).is_ok_and(|text| text.contains("was fenced"))
    });
    until("host1 is back", || {
        fixture.try_run("host2", "hafen crm_mon -1").contains("Online: [ host1 host2 ]")
    });
    assert_eq!(stored(&fixture, "host1"), expected);
    remote_node_works(&fixture, "host1");
}
