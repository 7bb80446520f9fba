//! Tests `hafen site` on hosts in namespaces, with Corosync and ifupdown. Bonds, VLANs, resets and storage need a separate
//! kernel: see `machines/scenarios/site-*`.

use hafen_lab::power::power_events;
use hafen_lab::{Lab, LabSpec, Lease, NetSpec};

use crate::support::{LabFolder, can_hold_a_lab, hosts, shell, up};

const OWN_FILE: &str = "/etc/network/interfaces.d/hafen";

struct Fixture {
    lab: Lab,
    _lease: Lease,
    _place: LabFolder,
}

impl Fixture {
    /// Creates two hosts with fencing, and stores their site file. /root/new.toml adds a bridge on the first link.
    fn new() -> Option<Self> {
        if !can_hold_a_lab() {
            return None;
        }
        if !hafen_test_support::require_file("/etc/network/if-pre-up.d/bridge") {
            return None;
        }
        let place = LabFolder::new();
        let (lab, lease) =
            up(&place, LabSpec { net: Some(NetSpec { bare: true, ..NetSpec::default() }), ..hosts(2) });
        let fixture = Self { lab, _lease: lease, _place: place };
        for n in 1..=2 {
            let text = format!(
                "auto eth0 eth1 lan0\niface eth0 inet static\n address 10.77.0.{n}/24\niface eth1 inet static\n address 10.77.1.{n}/24\n\
                 iface lan0 inet static\n address 10.77.9.10{n}/24\n gateway 10.77.9.1\n"
            );
            fixture.run(&format!("host{n}"), &format!("echo '{text}' >/etc/network/interfaces"), 0);
        }
        fixture.lab.form_cluster("", "").expect("a cluster");
        fixture.expect_output(
            "host1",
            "hafen site init && cat site.toml",
            0,
            &["[card.lan0]\naddress = \"10.77.9.{n+100}/24\""],
        );
        let taken_over = fixture.run("host1", "hafen site apply --yes", 0);
        assert!(!taken_over.contains("write"), "{taken_over}");
        fixture.run("host1", r#"sed 's/^.card.eth0./[bridge.br0]\nports = "eth0"/' site.toml >new.toml"#, 0);
        Some(fixture)
    }

    /// Runs a command in /root, asserts its exit status, and returns its output.
    #[track_caller]
    fn run(&self, host: &str, command: &str, status: i32) -> String {
        let text = shell(&self.lab, host, &format!("cd /root; ({command}) 2>&1; echo \"exit $?\""));
        assert!(text.ends_with(&format!("exit {status}")), "{host}: {command}: {text}");
        text
    }

    #[track_caller]
    fn expect_output(&self, host: &str, command: &str, status: i32, parts: &[&str]) {
        let words = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
        let text = self.run(host, command, status);
        parts.iter().for_each(|part| {
            assert!(words(&text).contains(&words(part)), "{command} does not say {part:?}: {text}")
        });
    }

    /// Repeats a command until it succeeds.
    #[track_caller]
    fn until(&self, host: &str, command: &str) {
        self.run(
            host,
            &format!("for _ in $(seq 600); do ({command}) >/dev/null 2>&1 && exit; sleep 0.1; done; exit 1"),
            0,
        );
    }

    fn nobody_was_fenced(&self) {
        let events = power_events(self.lab.layout()).expect("a journal");
        assert!(events.iter().all(|event| event.what != "off"), "{events:?}");
        self.expect_output("host1", "hafen crm_mon -1", 0, &["Online: [ host1 host2 ]"]);
    }
}

#[test]
fn a_bridge_is_planned_rolled_back_and_applied() {
    let Some(fixture) = Fixture::new() else { return };
    fixture.expect_output(
        "host1",
        "hafen site plan new.toml",
        0,
        &["+    bridge_ports eth0", "+#hafen# iface eth0 inet static", "host2 leaves the cluster first"],
    );
    fixture.expect_output(
        "host1",
        "sed s/eth0/eth9/ new.toml | hafen site apply - --yes",
        65,
        &["host1, host2: there is no card eth9", "Nothing was changed"],
    );

    // The new network fails to come up, so the change is rolled back on the first host that applies it.
    let failing = r#"sed 's/^ports = .*/&\nifupdown = "up hafen ring-check 2>refusal; false"/; s,>refusal,>/run/refusal,' new.toml | hafen site apply - --yes"#;
    fixture.expect_output("host1", failing, 75, &["host2 has its old network again: ifup --force br0"]);
    // Meanwhile, Corosync could not have been started by hand.
    fixture.expect_output("host2", "cat /run/refusal", 0, &["this host is changing its network"]);
    fixture.run(
        "host2",
        &format!("test ! -e {OWN_FILE} && ! grep hafen /etc/network/interfaces && hafen site check"),
        0,
    );

    // The apply is killed while host2 is out of the cluster.
    fixture.run("host1", "hafen site apply new.toml --yes >/dev/null 2>&1 & echo $! >apply.pid", 0);
    fixture.until(
        "host1",
        "test $(find /run/hafen/site-leavers -newer apply.pid -type f) && kill -9 $(cat apply.pid)",
    );
    fixture.expect_output("host1", "hafen site apply new.toml --yes", 0, &["host1: network", "Done"]);
    fixture.expect_output("host1", "hafen site apply new.toml --yes", 0, &["There is nothing to change"]);
    fixture.expect_output(
        "host2",
        "ip -br address show br0 && hafen site check && hafen site show --history",
        0,
        &["10.77.0.2/24", "+[bridge.br0]"],
    );

    fixture.expect_output(
        "host2",
        &format!("sed -i /^auto.br0/d {OWN_FILE} && hafen check --no-fencing"),
        1,
        &["host2: br0 does not come up at boot"],
    );
    fixture.expect_output(
        "host2",
        "hafen site apply new.toml --yes || hafen site show >site.toml && hafen site apply --yes",
        65,
        &["+auto br0", "--overwrite"],
    );
    fixture.run("host2", "hafen site apply --yes --overwrite && hafen site check", 0);

    fixture.run("host2", "ip link set lan0 down", 0);
    fixture.until(
        "host1",
        "hafen status | grep 'on host2, lan0 is not in use' && hafen events | grep 'lan0 is not in use'",
    );
    fixture.nobody_was_fenced();
}

#[test]
fn full_a_network_that_carries_nothing_is_taken_back_by_the_timer() {
    let Some(fixture) = Fixture::new() else { return };
    // Swap the addresses of two networks. host1 still responds, because Linux answers on any interface. The gateway does not.
    let swapped = "sed 's/card.eth0/card.other/; s/card.lan0/card.eth0/; s/card.other/card.lan0/' site.toml | hafen site apply - --yes";
    fixture.expect_output("host1", swapped, 75, &["host2 has its old network again: after 60 s with the new network, the gateway 10.77.9.1 does not answer"]);
    fixture.run("host1", "hafen site check", 0);
    fixture.nobody_was_fenced();
}

#[test]
fn full_a_host_does_not_leave_before_another_can_take_its_resources() {
    let Some(fixture) = Fixture::new() else { return };
    // Like `pingd`, this attribute is lost when a host leaves.
    let ready = |host: &str| format!("hafen attrd_updater -N {host} -n ready -U 1");
    let resource = "hafen crm configure primitive web ocf:pacemaker:Dummy && hafen crm configure location needs web rule -inf: not_defined ready";
    fixture.run(
        "host1",
        &format!("{} && {} && {resource} && hafen crm_resource --wait", ready("host1"), ready("host2")),
        0,
    );
    fixture.expect_output(
        "host1",
        "hafen site apply new.toml --yes",
        75,
        &["host1 was not changed: no other host can take web now"],
    );
    fixture.expect_output("host1", "hafen crm_resource -r web -W", 0, &["running on: host1"]);
    fixture.expect_output(
        "host1",
        &format!("{} && hafen site apply new.toml --yes && hafen crm_resource -r web -W", ready("host2")),
        0,
        &["running on: host2"],
    );
    fixture.nobody_was_fenced();
}
