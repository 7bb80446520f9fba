//! Tests fallback links, `hafen link remove` and `hafen quorum device`.

use hafen_lab::heartbeat::History;
use hafen_lab::net::Link;
use hafen_lab::power::power_events;
use hafen_lab::san::{DISK, SanState};

use super::*;
use crate::alerts::receivers::Http;

const HOSTS: [&str; 2] = ["host1", "host2"];
const OVER_STORAGE: &str = "only a storage network connects them";
const OVER_DISK: &str = "only the lease disk connects them";

/// Repeats a command until its output has `part`, however it is wrapped.
#[track_caller]
fn until_prints(lab: &Lab, host: &str, command: &str, part: &str) {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        let text = output_of(lab, host, command);
        if text.split_whitespace().collect::<Vec<_>>().join(" ").contains(part) {
            return;
        }
        let state = || output_of(lab, host, "(hafen status; corosync-cfgtool -n; hafen events -n 40)");
        assert!(Instant::now() < deadline, "{host}: {command} never printed '{part}':\n{text}\n{}", state());
        std::thread::sleep(Duration::from_millis(250));
    }
}

fn until_connected(lab: &Lab, host: &str, links: usize) {
    until_prints(
        lab,
        host,
        "echo links=$(corosync-cfgtool -n | grep -c 'enabled connected').",
        &format!("links={links}."),
    );
}

fn cut(lab: &Lab, link: Link) {
    lab.frame_switch().expect("a switch").cut("host1", Some("host2"), Some(link)).expect("cut");
}

fn heal(lab: &Lab) {
    lab.frame_switch().expect("a switch").heal(None).expect("healed");
    for host in HOSTS {
        until_prints(
            lab,
            host,
            "echo in-use=$(hafen status --json | grep -c '#fallback-link').",
            "in-use=0.",
        );
    }
}

fn ring_id(lab: &Lab, host: &str) -> String {
    does(lab, host, "corosync-quorumtool -s | grep 'Ring ID'")
}

/// Two hosts with two recorders, link 0 on eth0, and a lease as their only fencing.
fn with_lease(place: &LabFolder, detection_ms: Option<u64>) -> (Lab, hafen_lab::Lease) {
    let net = NetSpec { recorders: 2, san: true, detection_ms, ..NetSpec::default() };
    let (lab, lease) = up(place, LabSpec { net: Some(net), ..hosts(2) });
    settled(&lab, 2);
    until_connected(&lab, "host1", 2);
    does(&lab, "host1", "hafen link remove 10.77.1.0/24");
    does(&lab, "host1", &format!("hafen fence add disk {DISK} && hafen fence remove fencing --force"));
    until_connected(&lab, "host2", 2);
    settled(&lab, 2);
    (lab, lease)
}

/// Returns the boot of each recorder, once both have written another heartbeat.
fn boots(lab: &Lab) -> [String; 2] {
    ["r1", "r2"].map(|name| {
        let history = || History::read(lab.layout(), name).expect("its heartbeats");
        let before = history().beats.len();
        until(&format!("{name} runs"), || history().beats.len() > before);
        history().boot().unwrap_or_default().to_owned()
    })
}

fn assert_nobody_was_reset(lab: &Lab) {
    let events = power_events(lab.layout()).expect("a journal");
    assert!(
        events.iter().all(|event| !["off", "watchdog-expired"].contains(&event.what.as_str())),
        "{events:?}"
    );
}

#[test]
fn nothing_stops_without_the_cluster_network() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = with_lease(&place, Some(6_000));
    let http = Http::new();
    HOSTS.iter().for_each(|host| http.serve(&lab, host));
    let await_alert = |part: &str| {
        until(part, || {
            http.accepted()
                .iter()
                .any(|(_, message)| message["subject"].as_str().is_some_and(|text| text.contains(part)))
        });
    };
    does(&lab, "host1", "hafen alert add webhook http://127.0.0.1:8080/ --no-test");
    assert!(does(&lab, "host2", "hafen link add 10.77.1.0/24 --storage").contains("Link 6"));
    refuses(&lab, "host1", "hafen link remove 0", &["the last one", "hafen link add"]);
    let before = boots(&lab);

    cut(&lab, Link::Eth0);
    until_prints(&lab, "host2", "hafen status", OVER_STORAGE);
    await_alert(OVER_STORAGE);
    let resources = lab.client("host1", TIMEOUT).expect("a daemon").status().expect("a status").resources;
    let is_on_first = resources.iter().any(|one| one.id == "r1" && one.hosts == ["host1"]);
    let target = HOSTS[usize::from(is_on_first)];
    refuses(&lab, "host1", &format!("hafen crm resource move r1 {target}"), &["A move is refused"]);

    cut(&lab, Link::Eth1);
    until_prints(&lab, "host1", "hafen status", OVER_DISK);
    // Only what both hosts have stored is acknowledged, so this crosses the disk.
    does(&lab, "host2", "hafen crm configure property cluster-recheck-interval=7min");
    until_prints(&lab, "host1", "hafen crm configure show", "cluster-recheck-interval=7min");

    heal(&lab);
    await_alert("no longer depends on a fallback link");
    assert_eq!(boots(&lab), before);
    assert_nobody_was_reset(&lab);
}

#[test]
fn full_the_link_through_the_disk_outlasts_cuts_restarts_and_stalls() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = with_lease(&place, None);
    let before = boots(&lab);
    for _ in 0..3 {
        cut(&lab, Link::Eth0);
        until_prints(&lab, "host1", "hafen status", OVER_DISK);
        heal(&lab);
    }
    // A carrier that is killed while its disk hangs is replaced.
    lab.power().san(None, SanState::Stalled).expect("stalled");
    until_prints(&lab, "host1", "hafen status", "Check the lease disk");
    assert_eq!(lab.kill_processes("host1", &["link", "carry"]).expect("killed"), 1);
    lab.power().san(None, SanState::Working).expect("healed");
    until_connected(&lab, "host1", 2);

    cut(&lab, Link::Eth0);
    until_prints(&lab, "host1", "hafen status", OVER_DISK);
    println!("{}", does(&lab, "host1", "ping -c 20 -i 0.2 -q 169.254.54.2"));
    refuses(&lab, "host1", "hafen link remove 7", &["no working cluster network"]);
    refuses(&lab, "host1", "hafen node drain host2", &["cannot be drained", "cluster network"]);
    let site = "printf '[hosts]\\nhost1 = 1\\nhost2 = 2\\n' | hafen site apply - --yes";
    refuses(&lab, "host1", site, &["A site change is refused"]);
    does(&lab, "host2", "lab-service restart hafen");
    settled(&lab, 2);
    assert_eq!(boots(&lab), before);
    heal(&lab);
    assert_nobody_was_reset(&lab);

    // The link comes up at boot, before there is a cluster.
    cut(&lab, Link::Eth0);
    lab.power().off("host2").expect("off");
    until_prints(&lab, "host1", "hafen status", "host2 is lost");
    lab.power().on("host2").expect("on");
    until_prints(&lab, "host1", "hafen crm_mon -1", "Online: [ host1 host2 ]");
    heal(&lab);

    // A storage network on the cluster's card.
    assert!(!output_of(&lab, "host1", "hafen check --json").contains("one switch carries"));
    for id in 1..=2 {
        does(&lab, &format!("host{id}"), &format!("ip address add 10.77.5.{id}/24 dev eth0"));
    }
    does(&lab, "host1", "hafen link add 10.77.5.0/24 --storage");
    until_prints(
        &lab,
        "host1",
        "hafen check",
        "on host2, one switch carries both the cluster network and the storage (eth0)",
    );
    does(&lab, "host1", "hafen link remove 7");
    until_prints(&lab, "host2", "ip link show hafen-disk", "does not exist");
}

/// Founds a cluster of the first two hosts, with one link.
fn found_with_one_link(lab: &Lab) {
    let line = join_line(&does(lab, "host1", "hafen init --name web --bind 10.77.0.0/24"));
    does(lab, "host2", &line);
}

/// Cuts the first link four times, each time just after its return. Returns whether the ring has ever split.
fn splits_when_a_link_flaps(lab: &Lab) -> bool {
    settled(lab, 2);
    for _ in 0..4 {
        until_connected(lab, "host1", 2);
        cut(lab, Link::Eth0);
        until_connected(lab, "host1", 1);
        lab.frame_switch().expect("a switch").heal(None).expect("healed");
    }
    let events = does(lab, "host1", "hafen events -n 1000");
    // Shown only if the test fails.
    println!("{events}");
    events.contains("left the ring")
}

#[test]
fn full_a_link_that_flaps_does_not_split_the_ring() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(2));
    found_with_one_link(&lab);
    assert!(does(&lab, "host1", "hafen link add 10.77.1.0/24").contains("within 4300 ms"));
    assert!(!splits_when_a_link_flaps(&lab));
    // Adding a link and tuning arrive at different timeouts.
    does(&lab, "host1", "hafen quorum tune --detection 4300 --apply");
    assert!(!splits_when_a_link_flaps(&lab));

    assert!(!output_of(&lab, "host1", "hafen check").contains("flaps"));
    does(&lab, "host1", "hafen quorum tune --detection 4000 --apply");
    until_prints(&lab, "host1", "hafen check", "hafen quorum tune --detection 4300 --apply");
    does(&lab, "host1", "hafen quorum tune --detection 2500 --apply");
    assert!(splits_when_a_link_flaps(&lab), "the warning has a reason");
}

#[test]
fn full_a_cluster_moves_to_other_addresses_while_it_runs() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(3));
    found_with_one_link(&lab);
    settled(&lab, 2);
    let ring = ring_id(&lab, "host1");
    refuses(&lab, "host1", "hafen link remove 0", &["the last one"]);
    refuses(&lab, "host1", "hafen link remove 10.88.0.0/24", &["does not name one link", "0 (10.77.0.1)"]);
    refuses(&lab, "host1", "hafen link add --disk", &["no lease disk"]);
    cut(&lab, Link::Eth1);
    refuses(&lab, "host1", "hafen link add 10.77.1.0/24 --storage", &["did not connect", "UDP port 5411"]);
    assert!(does(&lab, "host1", "hafen link add 10.77.1.0/24").contains("Link 1"));
    refuses(&lab, "host1", "hafen link remove 0", &["no working cluster network"]);
    heal(&lab);
    HOSTS.iter().for_each(|host| until_connected(&lab, host, 2));
    does(&lab, "host2", "hafen link remove 10.77.0.0/24");
    assert!(does(&lab, "host2", "hafen link remove 0").contains("no link 0"));
    HOSTS.iter().for_each(|host| drop(does(&lab, host, "ip address flush eth0")));
    does(&lab, "host1", "hafen crm configure property cluster-recheck-interval=7min && hafen files");
    assert_eq!(ring_id(&lab, "host2"), ring, "the ring never broke");
    lab.power().off("host2").expect("off");
    lab.power().on("host2").expect("on");
    settled(&lab, 2);

    // A host can join before it has the storage network.
    for id in 1..=2 {
        does(&lab, &format!("host{id}"), &format!("ip address add 10.77.5.{id}/24 dev lan0"));
    }
    does(&lab, "host1", "hafen link add 10.77.5.0/24 --storage");
    let line = invited(&lab, "host1");
    does(&lab, "host3", &format!("hafen join 10.77.1.1 --token {}", token(&line)));
    settled(&lab, 3);
    let conf = shell(&lab, "host3", "cat /etc/corosync/corosync.conf");
    assert!(
        conf.contains("ring1_addr: 10.77.1.3") && !conf.contains("ring0") && !conf.contains("ring6"),
        "{conf}"
    );
}

#[test]
fn full_the_site_file_makes_a_storage_network_a_link() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(2));
    found_with_one_link(&lab);
    settled(&lab, 2);
    for host in HOSTS {
        // Stand-ins for NFS, on the host's own /usr.
        let agents = "findmnt -t overlay /usr && cd /usr/lib/ocf/resource.d";
        does(
            &lab,
            host,
            &format!(
                "{agents} && cp --remove-destination heartbeat/Dummy heartbeat/Filesystem && touch /usr/sbin/mount.nfs"
            ),
        );
    }
    let site = "[hosts]\nhost1 = 1\nhost2 = 2\n[pool.vms]\ntype = \"directory\"\npath = \"/var/lib/vms\"\nnfs = \"10.77.1.9:/vms\"";
    does(
        &lab,
        "host1",
        &format!("echo '{site}' >/root/site.toml && hafen crm_attribute -n stonith-enabled -v false"),
    );
    let (plan, step) =
        ("hafen site plan /root/site.toml", "The storage network 10.77.1.0/24 becomes a fallback link");
    until_prints(&lab, "host1", plan, step);
    cut(&lab, Link::Eth1);
    until_prints(&lab, "host1", plan, "it does not connect the hosts");
    heal(&lab);
    until_prints(&lab, "host1", plan, step);
    let applied = does(&lab, "host1", "hafen site apply /root/site.toml --yes");
    let conf = shell(&lab, "host2", "cat /etc/corosync/corosync.conf");
    assert!(conf.contains("ring6_addr: 10.77.1.2") && conf.contains("link6: storage"), "{applied}\n{conf}");
    until_prints(&lab, "host1", plan, "There is nothing to change");
}

/// Makes host3 a server with corosync-qnetd, on which host1 can log in with ssh.
fn start_server(lab: &Lab) {
    let key = does(
        lab,
        "host1",
        "(findmnt -t overlay /root && rm -rf /root/.ssh && ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519 \
        && echo 'StrictHostKeyChecking accept-new' >/root/.ssh/config && cat /root/.ssh/id_ed25519.pub)",
    );
    let key = key.lines().find(|line| line.starts_with("ssh-ed25519")).expect("a public key");
    let script = format!(
        "echo '{key}' >/run/keys; mkdir -p /run/sshd /etc/corosync/qnetd; ssh-keygen -q -t ed25519 -N '' -f /run/hostkey
         /usr/sbin/sshd -f /dev/null -h /run/hostkey -o AuthorizedKeysFile=/run/keys -o StrictModes=no -o PidFile=none -E /run/sshd.log
         corosync-qnetd-certutil -i >/dev/null 2>&1; corosync-qnetd -s req </dev/null >/dev/null 2>&1"
    );
    lab.run("host3", &script).expect("the server starts");
}

#[test]
fn full_a_quorum_device_comes_and_goes_while_the_cluster_runs() {
    if !can_hold_a_lab() || !hafen_test_support::require_file("/usr/sbin/sshd") {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(4));
    set_up(&lab, 2);
    let (ring, add) = (ring_id(&lab, "host1"), "hafen quorum device add 10.77.0.3");
    refuses(&lab, "host1", add, &["does not reach TCP port 5403", "apt install corosync-qnetd"]);
    refuses(&lab, "host1", "hafen quorum device add 10.77.0.1", &["is the host host1"]);
    start_server(&lab);
    until_prints(&lab, "host3", "corosync-qnetd-tool -s", "exit 0");
    refuses(&lab, "host1", &format!("{add} --login nobody"), &["cannot be signed", "ssh nobody@10.77.0.3"]);
    assert!(two_node(&lab, "host2"), "a refusal changes nothing");
    for _ in 0..2 {
        does(&lab, "host1", add);
        until_prints(&lab, "host2", "hafen quorum", "3 of 3 votes are here");
        until_prints(
            &lab,
            "host3",
            "corosync-qnetd-tool -lv",
            "TLS active: Yes (client certificate verified)",
        );
        does(&lab, "host2", add);
        refuses(&lab, "host2", "hafen quorum device add 10.77.1.3", &["a quorum device already"]);
        refuses(&lab, "host2", "hafen quorum device remove 10.77.1.3", &["is on 10.77.0.3"]);
        does(&lab, "host2", "hafen quorum device remove 10.77.0.3");
        for host in HOSTS {
            assert!(two_node(&lab, host));
            refuses(&lab, host, "lab-service status corosync-qdevice", &["stopped"]);
        }
    }
    assert_eq!(ring_id(&lab, "host2"), ring, "the ring never broke");

    does(&lab, "host1", add);
    lab.power().off("host1").expect("off");
    until_prints(&lab, "host2", "hafen quorum", "yes (2 of 3 votes are here");
    refuses(&lab, "host2", "hafen quorum device remove", &["host1 is not in Corosync's ring"]);
    lab.power().on("host1").expect("on");
    until_prints(&lab, "host1", "hafen quorum", "3 of 3 votes are here");
    settled(&lab, 2);
    // A host that joins gets the certificate.
    does(&lab, "host4", &invited(&lab, "host1"));
    until_prints(&lab, "host4", "hafen quorum", "4 of 4 votes are here");
    lab.power().off("host3").expect("off");
    does(&lab, "host1", "hafen quorum device remove");
    until_prints(&lab, "host2", "hafen quorum", "yes (3 of 3 votes are here");
}
