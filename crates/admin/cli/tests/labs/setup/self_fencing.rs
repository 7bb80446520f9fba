//! Tests the set-up of the lease and the watchdogs, their bad input, and their drills. The power switch is the hosts' watchdog.

use std::time::Duration;

use hafen_lab::san::DISK;
use hafen_lab::{Lab, LabSpec, NetSpec};

use super::{does, output_of, until};
use crate::support::{LabFolder, can_hold_a_lab, hosts, up};

const TIMINGS: &str = "lease=12s watchdog-timeout=3s";
/// The part of Pacemaker's configuration that shows SBD.
const WITH_SBD: &str = r#"<cib><configuration><nodes><node id="1" uname="host1"/><node id="2" uname="host2"/></nodes><resources>
    <primitive id="pill" class="stonith" type="external/sbd"/></resources></configuration></cib>"#;

fn with_san(count: u32) -> LabSpec {
    LabSpec { net: Some(NetSpec { san: true, recorders: 1, ..NetSpec::default() }), ..hosts(count) }
}

/// Runs a command on host1, and returns its output on one line.
fn printed(lab: &Lab, command: &str) -> String {
    output_of(lab, "host1", command).split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Runs a command on host1 that must print all `words`, and succeed or fail.
fn expect(lab: &Lab, succeeds: bool, command: &str, words: &[&str]) {
    let text = printed(lab, command);
    let is_right = text.ends_with("exit 0") == succeeds && words.iter().all(|word| text.contains(word));
    assert!(
        is_right,
        "{command}\nshould print {words:?}:\n{text}\n{}",
        output_of(lab, "host1", "{ hafen status; hafen events | tail -30; }")
    );
}

fn await_status(lab: &Lab, hosts: usize, words: &str) {
    until(&format!("the status has {hosts} hosts and '{words}'"), || {
        let status = printed(lab, "hafen status");
        status.matches(" online").count() + status.matches(" standby").count() >= hosts
            && status.contains(words)
    });
}

fn boot(lab: &Lab, host: &str) -> String {
    does(lab, host, "(test -e /run/first-boot && echo first || echo later)")
}

#[test]
fn a_lease_disk_is_refused_added_repaired_and_removed_while_resources_run() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, with_san(2));
    await_status(&lab, 2, "Nothing to do");
    ["host1", "host2"].iter().for_each(|host| drop(does(&lab, host, "touch /run/first-boot")));
    does(&lab, "host1", "hafen fence remove fencing --force");
    expect(&lab, false, "hafen fence add watchdog", &["fewer than three hosts"]);
    expect(&lab, true, "hafen budget", &["if a host loses power: its VMs wait until a person"]);

    // Each host has a /var/lib/hafen of its own.
    expect(&lab, false, "hafen fence add disk /var/lib/hafen/lease.img", &["did not arrive on host2"]);
    does(&lab, "host1", "test ! -e /var/lib/hafen/lease.img");
    expect(&lab, false, "hafen fence add disk /dev/mapper/none", &["missing on host1, host2"]);
    expect(&lab, false, &format!("hafen fence add disk {DISK} lease=5s"), &["must be from 12 to"]);
    let overwrite = format!("echo precious | dd of={DISK} bs=4096 conv=notrunc,sync,fsync status=none");
    does(&lab, "host1", &overwrite);
    expect(&lab, false, &format!("hafen fence add disk {DISK}"), &["holds data", "--erase"]);
    does(&lab, "host2", &format!("head -c 8 {DISK} | grep precious"));

    expect(
        &lab,
        true,
        &format!("hafen fence add disk {DISK} {TIMINGS} link=no --erase {DISK}"),
        &["is the lease disk"],
    );
    await_status(&lab, 2, "active, takeover after 16 s");
    until("the drill passes", || printed(&lab, "hafen fence drill").ends_with("exit 0"));
    expect(&lab, true, "hafen fence drill", &["watchdog at host2", "armed, 3 s", "lease at host2"]);
    let budget = printed(&lab, "hafen budget");
    assert_eq!(budget.matches("- if ").count(), 7, "{budget}");
    let check = printed(&lab, "hafen check");
    assert!(
        check.contains("after 16 s, fenced by the lease") && !check.contains("no device can fence"),
        "{check}"
    );
    expect(&lab, true, &format!("hafen fence add disk {DISK} link=no"), &["is the lease disk"]);
    expect(
        &lab,
        false,
        &format!("hafen vm create web --memory 32 --disk {DISK}"),
        &["holds the cluster's lease"],
    );
    expect(&lab, false, "hafen fence drill host2 --real --yes-host host2", &["hafen node standby host2"]);

    does(&lab, "host1", &overwrite);
    await_status(&lab, 2, "is not this cluster's lease disk");
    expect(
        &lab,
        true,
        &format!("hafen fence add disk {DISK} link=no --erase {DISK}"),
        &["is the lease disk"],
    );
    expect(&lab, false, "hafen fence remove disk", &["nothing else fences host1, host2"]);
    expect(&lab, true, "hafen fence remove disk --force", &["The lease is off"]);
    until("the disk is idle", || {
        printed(&lab, &format!("hafen fence add disk {DISK}")).contains("may only be switched off")
    });

    finish_with_sbd(&lab);
    assert!(["host1", "host2"].iter().all(|host| boot(&lab, host).contains("first")), "a host was reset");
    let events = printed(&lab, "hafen events");
    assert!(events.contains("stop fencing") && !events.contains("stop r1"), "{events}");
}

/// Plays the last step of a switch-over from a cluster whose SBD had the disk. A copy of `sleep` stands in for `sbd`.
fn finish_with_sbd(lab: &Lab) {
    does(lab, "host1", "hafen crm_attribute -n maintenance-mode -v true");
    let device = format!(
        r#""><instance_attributes id="i"><nvpair id="d" name="sbd_device" value="{DISK}"/></instance_attributes></primitive>"#
    );
    let old = WITH_SBD.replace(r#"sbd"/>"#, &format!("sbd{device}"));
    does(
        lab,
        "host1",
        &format!("(echo '{old}' >/etc/hafen/pacemaker-cib.xml && touch /etc/hafen/switch-over-unfinished)"),
    );
    does(
        lab,
        "host2",
        "(cp /bin/sleep /usr/bin/sbd && { setsid /usr/bin/sbd 120 >/dev/null 2>&1 </dev/null & echo $! >/run/sbd.pid; })",
    );
    let (finish, header) =
        (format!("hafen switch-over finish --erase {DISK}"), format!("head -c 4096 {DISK} | cksum"));
    let before = printed(lab, &header);
    expect(lab, false, "hafen switch-over finish </dev/null", &["only if you type its name"]);
    expect(lab, false, "hafen switch-over finish --erase /dev/other", &["only if you type its name"]);
    expect(lab, false, &finish, &["sbd runs on host2"]);
    assert_eq!(printed(lab, &header), before);
    does(lab, "host2", "kill $(cat /run/sbd.pid)");
    expect(lab, true, &finish, &["is the lease disk", "Hafen manages the cluster now"]);
}

/// An armed watchdog resets its host after the detection time and 3 s.
const OUTAGE: Duration = Duration::from_secs(25);

#[test]
fn full_disarmed_hosts_keep_their_resources_while_all_links_are_down() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, with_san(3));
    let (all, switch) = (["host1", "host2", "host3"], lab.frame_switch().expect("a switch"));
    await_status(&lab, 3, "Nothing to do");
    does(&lab, "host1", "hafen fence add watchdog watchdog-timeout=3s");
    does(&lab, "host1", "hafen crm_attribute -n stonith-watchdog-timeout -v 77s");
    all.iter().for_each(|host| drop(does(&lab, host, "touch /run/first-boot")));

    expect(&lab, true, "hafen fence disarm", &["the watchdogs fence no host"]);
    assert!(printed(&lab, "hafen check").contains("hafen fence arm"));
    all.iter().for_each(|host| switch.cut(host, None, None).expect("cut"));
    std::thread::sleep(OUTAGE);
    expect(&lab, false, "hafen fence arm", &["this needs all hosts"]);
    switch.heal(None).expect("healed");
    until("the hosts are back", || printed(&lab, "hafen fence arm").ends_with("exit 0"));

    await_status(&lab, 3, "Nothing to do");
    expect(&lab, true, "hafen fence drill", &["watchdog at host3", "armed, 3 s"]);
    let shown = printed(&lab, "hafen crm configure show");
    assert!(
        shown.contains("stonith-watchdog-timeout=77s") && shown.contains("maintenance-mode=false"),
        "{shown}"
    );
    assert!(!shown.contains("disarmed"), "{shown}");
    assert!(all.iter().all(|host| boot(&lab, host).contains("first")), "a host was reset");
    assert!(!printed(&lab, "hafen events").contains("stop r1"));

    // The same outage resets an armed host, also in maintenance mode.
    does(&lab, "host1", "hafen crm_attribute -n maintenance-mode -v true");
    let inits = || all.map(|host| lab.power().init_of(host).ok());
    let before = inits();
    all.iter().for_each(|host| switch.cut(host, None, None).expect("cut"));
    std::thread::sleep(OUTAGE);
    assert_ne!(inits(), before);
}

#[test]
fn full_disarmed_hosts_with_a_lease_keep_their_resources_while_all_links_are_down() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, with_san(3));
    let (all, switch) = (["host1", "host2", "host3"], lab.frame_switch().expect("a switch"));
    await_status(&lab, 3, "Nothing to do");
    does(&lab, "host1", &format!("hafen fence add disk {DISK}"));
    all.iter().for_each(|host| drop(does(&lab, host, "touch /run/first-boot")));

    expect(&lab, true, "hafen fence disarm", &["loses both the lease disk and the other hosts"]);
    all.iter().for_each(|host| switch.cut(host, None, None).expect("cut"));
    // Twice the default time after which a lease lets another host start the resources.
    std::thread::sleep(Duration::from_secs(70));
    switch.heal(None).expect("healed");
    until("the hosts are back", || printed(&lab, "hafen fence arm").ends_with("exit 0"));

    await_status(&lab, 3, "Nothing to do");
    assert!(all.iter().all(|host| boot(&lab, host).contains("first")), "a host was reset");
    assert!(!printed(&lab, "hafen events").contains("stop r1"));
}

#[test]
fn full_the_drills_reset_an_empty_host_by_its_watchdog_and_by_the_lease() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, with_san(3));
    await_status(&lab, 3, "Nothing to do");
    expect(
        &lab,
        true,
        "hafen fence add watchdog watchdog-timeout=3s",
        &["host3: watchdog", "The watchdogs are armed"],
    );
    expect(&lab, true, "hafen fence drill", &["watchdog at host3", "armed, 3 s"]);
    does(&lab, "host1", "hafen node standby host3");
    let drill = |by: &str, words: &[&str]| {
        await_status(&lab, 3, "Nothing to do");
        does(&lab, "host3", "touch /run/first-boot");
        expect(&lab, true, &format!("hafen fence drill host3 --real --by {by} --yes-host host3"), words);
        await_status(&lab, 3, "Nothing to do");
        assert!(boot(&lab, "host3").contains("later"), "host3 was not reset by {by}");
    };
    drill("watchdog", &["went down when the feeding stopped"]);
    expect(&lab, true, "hafen fence remove watchdog", &["is off"]);

    let site = format!("[hosts]\nhost1 = 1\nhost2 = 2\nhost3 = 3\n[fencing]\ndisk = \"{DISK}\"\n");
    does(&lab, "host1", &format!("(printf '{site}' >/run/site.toml)"));
    expect(&lab, true, "hafen site plan /run/site.toml", &["the lease disk, and arm"]);
    expect(&lab, true, "hafen site apply /run/site.toml --yes", &["Done."]);
    expect(&lab, true, "hafen site plan /run/site.toml", &["nothing to change"]);
    drill("disk", &["lease"]);
}
