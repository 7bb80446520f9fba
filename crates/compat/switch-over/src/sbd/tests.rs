//! Tests with a host below a temporary root, in which a shell script stands in for `sbd`. No real watchdog is involved.

use std::fs;
use std::os::unix::fs::symlink;
use std::process::{Child, Command};

use hafen_system::Paths;

use super::*;

const CIB: &str = r#"<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config>
    <cluster_property_set id="o"><nvpair id="w" name="have-watchdog" value="true"/>
    <nvpair id="t" name="stonith-watchdog-timeout" value="10s"/></cluster_property_set></crm_config>
    <nodes><node id="1" uname="a"/><node id="2" uname="b"/></nodes>
    <resources><clone id="pills"><primitive id="pill" class="stonith" type="fence_sbd"><instance_attributes id="i">
    <nvpair id="d" name="devices" value="/dev/x,/dev/y"/></instance_attributes></primitive></clone>
    <primitive id="card" class="stonith" type="fence_ipmilan"/></resources>
    <constraints><rsc_location id="l" rsc="pills" node="a" score="5"/></constraints>
    <fencing-topology><fencing-level id="f1" target="a" index="1" devices="card"/>
    <fencing-level id="f2" target="a" index="2" devices="pill"/></fencing-topology></configuration><status/></cib>"#;

fn cib(old: &str, new: &str) -> Cib {
    Cib::parse(&CIB.replace(old, new)).unwrap()
}

/// A host on which the stand-in holds `/dev/watchdog`.
struct Fixture {
    root: tempfile::TempDir,
    host: Host,
    child: Child,
}

impl Fixture {
    /// `state` is the watchdog's state after the stand-in has got SIGTERM.
    fn new(nowayout: &str, state: &str) -> Self {
        let root = tempfile::tempdir().unwrap();
        let paths = Paths::new(root.path());
        let write =
            |path: &str, text: &str| disk::write_whole(&paths.at(path), text.as_bytes(), 0o755).unwrap();
        let at = root.path().display();
        for (file, text) in [("state", "active"), ("nowayout", nowayout), ("identity", "i6300ESB timer")] {
            write(&format!("/sys/class/watchdog/watchdog0/{file}"), text);
        }
        write("/dev/watchdog", "");
        write("/manager", &format!("#!/bin/sh\necho \"$@\" >>{at}/orders\n"));
        write("/etc/hafen/service-command", &format!("{at}/manager"));
        let script = format!(
            "trap 'echo {state} >{at}/sys/class/watchdog/watchdog0/state; rm {at}/proc/$$/comm; exit' TERM; touch {at}/ready; \
             for _ in $(seq 1200); do sleep 0.05; done"
        );
        let child = Command::new("sh").args(["-c", &script]).spawn().unwrap();
        let process = format!("/proc/{}", child.id());
        write(&format!("{process}/comm"), "sbd\n");
        write(PID_FILE, &format!("      {}\n", child.id()));
        symlink("/usr/sbin/sbd", paths.at(format!("{process}/exe"))).unwrap();
        fs::create_dir(paths.at(format!("{process}/fd"))).unwrap();
        symlink("/dev/watchdog", paths.at(format!("{process}/fd/4"))).unwrap();
        let is_ready = |_| {
            thread::sleep(PAUSE);
            paths.at("/ready").exists()
        };
        assert!((0..1200).any(is_ready));
        Self { host: Host::this(paths).unwrap(), root, child }
    }

    fn orders(&self) -> String {
        inspect::text(self.root.path().join("orders"))
    }

    fn write(&self, path: &str, text: &str) {
        disk::write_whole(&self.host.paths.at(path), text.as_bytes(), 0o755).unwrap();
    }
}

impl Drop for Fixture {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

#[test]
fn hafen_gets_neither_the_device_nor_the_timeout_of_sbd() {
    let mut cib = cib("", "");
    assert_eq!(obstacles_in(&cib), Vec::<String>::new());
    remove_from(&mut cib);
    assert!(!is_used(&cib) && cib.configured_property("stonith-watchdog-timeout").is_none());
    assert!(!cib.to_xml().contains("pill"), "{}", cib.to_xml());
    assert_eq!(cib.fencing_levels().flat_map(|level| level.devices()).collect::<Vec<_>>(), ["card"]);
}

#[test]
fn fencing_that_would_get_weaker_is_an_obstacle() {
    assert!(obstacles_in(&cib("devices=\"pill\"", "devices=\"card,pill\"")).concat().contains("level f2"));
    let diskless = CIB.replace("fence_sbd", "fence_watchdog").replace("fence_ipmilan", "fence_watchdog");
    assert!(obstacles_in(&Cib::parse(&diskless).unwrap()).concat().contains("only fencing of two hosts"));
    let three = diskless.replace("</nodes>", r#"<node id="3" uname="c"/></nodes>"#);
    assert_eq!(obstacles_in(&Cib::parse(&three).unwrap()), Vec::<String>::new());
}

#[test]
fn sbd_is_disabled_and_ends_cleanly_and_the_way_back_needs_it_again() {
    let mut fixture = Fixture::new("0", "inactive");
    stop(&fixture.host).unwrap();
    assert!(fixture.child.wait().unwrap().success(), "it was killed");
    assert_eq!(fixture.orders(), "disable sbd");
    stop(&fixture.host).unwrap();

    fixture.write(SETTINGS[0], "#SBD_DEVICE=/dev/old\nSBD_DEVICE=\"/dev/a; /dev/b\"\n");
    fixture.write("/usr/sbin/sbd", "#!/bin/sh\n[ $2 = /dev/b ]\n");
    let refusal = must_be_able_to_start(&fixture.host).unwrap_err().to_string();
    assert!(refusal.contains("sbd -d /dev/a create"), "{refusal}");
    assert!(start_again(&fixture.host).unwrap_err().to_string().contains("stay in maintenance"));
    assert!(was_stopped(&fixture.host));
    fixture.write(&format!("/proc/{}/comm", fixture.child.id()), "sbd\n");
    start_again(&fixture.host).unwrap();
    assert!(!was_stopped(&fixture.host) && fixture.orders().ends_with("enable sbd\nstart pacemaker"));
}

#[test]
fn sbd_is_disabled_also_if_it_has_ended_already() {
    let fixture = Fixture::new("0", "inactive");
    fs::remove_file(fixture.host.paths.at(format!("/proc/{}/comm", fixture.child.id()))).unwrap();
    stop(&fixture.host).unwrap();
    assert!(fixture.orders().is_empty() && !was_stopped(&fixture.host));
    let link = fixture.host.paths.at(ENABLED);
    fs::create_dir_all(link.parent().unwrap()).unwrap();
    symlink("/lib/systemd/system/sbd.service", link).unwrap();
    stop(&fixture.host).unwrap();
    assert!(fixture.orders() == "disable sbd" && was_stopped(&fixture.host));
}

#[test]
fn sbd_keeps_running_if_its_end_would_reset_the_host() {
    let fixture = Fixture::new("1", "active");
    assert!(obstacles_here(&fixture.host, &cib("", "")).concat().contains("nowayout=0"));
    assert!(stop(&fixture.host).unwrap_err().to_string().contains("would reset"));
    assert!(runs(&fixture.host) && fixture.orders().is_empty());

    let fixture = Fixture::new("0", "active");
    fixture.write(PID_FILE, "0\n");
    assert!(stop(&fixture.host).unwrap_err().to_string().contains("does not name it"));
    fixture.write(PID_FILE, &fixture.child.id().to_string());
    assert!(stop(&fixture.host).is_err());
    assert_eq!(fixture.orders(), "disable sbd\nenable sbd\nstart pacemaker");
}

#[test]
fn the_disks_and_the_hosts_of_other_clusters_are_found() {
    let (fixture, cib) = (Fixture::new("0", "inactive"), cib("", ""));
    assert_eq!(disks(&fixture.host, &cib), ["/dev/x", "/dev/y"]);
    fixture.write(SETTINGS[0], "SBD_DEVICE=/dev/a\nSBD_DEVICES=/dev/c\n");
    assert_eq!(disks(&fixture.host, &cib), ["/dev/a"]);
    fixture.write("/usr/sbin/sbd", "#!/bin/sh\nprintf '0\\tA.example.org\\tclear\\n1\\tdb1\\tclear\\n'\n");
    assert_eq!(other_users(&fixture.host, "/dev/a", &cib), ["db1"]);
}

#[test]
fn the_last_sbd_of_two_needs_its_disk() {
    let fixture = Fixture::new("0", "inactive");
    let found = |two_node: u8, cib: &Cib| {
        let conf: CorosyncConf = format!("quorum {{\ntwo_node: {two_node}\n}}\n").parse().unwrap();
        obstacle_of_two(&fixture.host, cib, &conf).unwrap_or_default()
    };
    let (with_disks, only_cards) = (cib("", ""), cib("fence_sbd", "fence_apc"));
    assert!(found(1, &only_cards).contains("can reset the other"));
    assert_eq!(found(0, &only_cards), "");
    fixture.write("/usr/sbin/sbd", "#!/bin/sh\n[ $2 = /dev/x ]\n");
    assert!(found(1, &with_disks).contains("cannot read /dev/y"));
    fixture.write("/usr/sbin/sbd", "#!/bin/sh\n");
    assert_eq!(found(1, &with_disks), "");
}
