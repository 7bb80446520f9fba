//! Tests hosts that stay in the cluster and lose their storage or their VMs' network.
//!
//! The disk of vm1 is on the lab's SAN, and that of vm2 is an ordinary file. Both are on the bridge br0, whose uplink is lan0. A
//! switch port that lacks a VLAN is one that has a carrier and passes no frames.

use std::thread::sleep;
use std::time::{Duration, Instant};

use hafen_api::EventKind;
use hafen_lab::heartbeat::History;
use hafen_lab::net::Link;
use hafen_lab::power::power_events;
use hafen_lab::san::{self, SanState};
use hafen_lab::{LabSpec, NetSpec};

use crate::alerts::receivers::Http;
use crate::fixture::{Fixture, until};
use crate::support::{events, hosts, wall_ms};

const HOSTS: [&str; 3] = ["host1", "host2", "host3"];
/// The host that no test powers off.
const WITNESS: &str = "host3";

#[derive(Clone, Copy, PartialEq)]
enum Guest {
    /// Linux, which writes heartbeats to its disk.
    Linux,
    /// No system, so that the VM takes no CPU time.
    Empty,
}

struct Cluster {
    fixture: Fixture,
    guest: Guest,
    vms: Vec<String>,
    alerts: Http,
}

impl Cluster {
    /// Starts three hosts, with these VMs on host1. Their second choice is host2. A fenced host stays off.
    fn start(guest: Guest, numbers: &[u32]) -> Option<Self> {
        let net = NetSpec { san: true, ..NetSpec::default() };
        let fixture = Fixture::bare_like(LabSpec { net: Some(net), ..hosts(3) })?;
        fixture.form_cluster();
        let vms = numbers.iter().map(|number| format!("vm{number}")).collect();
        let cluster = Self { fixture, guest, vms, alerts: Http::new() };
        let files: Vec<String> = numbers.iter().map(|number| cluster.define(*number)).collect();
        let disk = cluster.fixture.lab.layout().guest_disk("vm1");
        for host in HOSTS {
            cluster.alerts.serve(&cluster.fixture.lab, host);
            let mount = format!("mount --bind {} {}", san::DISK, disk.display());
            cluster.fixture.run(host, &format!("ip link set lan0 master br0 && {mount}"));
        }
        cluster.run("hafen crm configure property stonith-action=off");
        cluster.run("hafen alert add webhook http://127.0.0.1:8080/ --no-test");
        for (vm, file) in cluster.vms.iter().zip(files) {
            cluster.run(&format!(
                "hafen vm import {file} && hafen crm -F configure location {vm}-first {vm} 20: host1 && \
                 hafen crm -F configure location {vm}-second {vm} 10: host2 && hafen vm start {vm}"
            ));
        }
        cluster.vms.iter().for_each(|vm| cluster.works_on(vm, "host1", 1));
        Some(cluster)
    }

    fn define(&self, number: u32) -> String {
        self.fixture.define(number, |xml| {
            // The SAN's file has no owner to change.
            let xml = xml.replace(
                "<source file='DISK'/>",
                "<source file='DISK'><seclabel model='dac' relabel='no'/></source>",
            );
            let xml = xml.replace("type='raw'", "type='raw' error_policy='stop' rerror_policy='stop'");
            let is_kept = |line: &&str| {
                self.guest == Guest::Linux
                    || ["<kernel>", "<initrd>", "<cmdline>"].iter().all(|tag| !line.contains(tag))
            };
            xml.lines().filter(is_kept).collect::<Vec<_>>().join("\n")
        })
    }

    #[track_caller]
    fn run(&self, command: &str) -> String {
        self.fixture.run(WITNESS, command)
    }

    /// Waits until a command prints these words, however it wraps them. Returns its output.
    #[track_caller]
    fn shows(&self, command: &str, words: &str) -> String {
        let mut text = String::new();
        until(&format!("{command} prints '{words}'"), || {
            text = self.fixture.try_run(WITNESS, command).split_whitespace().collect::<Vec<_>>().join(" ");
            text.contains(words) || {
                sleep(Duration::from_millis(400));
                false
            }
        });
        text
    }

    #[track_caller]
    fn alerted(&self, words: &str) {
        until(&format!("an alert with '{words}'"), || {
            self.alerts.accepted().iter().any(|(_, message)| message.to_string().contains(words))
        });
    }

    fn has_qemu(&self, vm: &str, host: &str) -> bool {
        !self.fixture.processes(host, &[&format!("guest={vm},")]).is_empty()
    }

    fn history(&self, vm: &str) -> History {
        History::read(self.fixture.lab.layout(), vm).expect("read")
    }

    /// Waits until the only copy of a VM runs on a host. Asserts how often it was started, and that it never ran twice.
    #[track_caller]
    fn works_on(&self, vm: &str, host: &str, starts: usize) {
        until(&format!("{vm} runs on {host}"), || {
            let status = self.fixture.status(WITNESS);
            let runs = status
                .resources
                .iter()
                .any(|one| one.id == vm && one.state.as_str() == "running" && one.hosts == [host]);
            runs && status.waiting_for.is_none()
                && HOSTS.into_iter().filter(|host| self.has_qemu(vm, host)).eq([host])
        });
        assert_eq!(self.count("start", vm), starts, "starts of {vm}");
        if self.guest == Guest::Linux {
            let count = self.history(vm).count();
            until(&format!("{vm} beats"), || self.history(vm).count() > count + 3);
            let mut history = self.history(vm);
            assert_eq!(history.doubles(), Vec::<String>::new());
            history.beats.dedup_by(|one, other| one.boot == other.boot);
            assert_eq!(history.beats.len(), starts, "boots of {vm}");
        }
    }

    /// Returns how often an operation of a VM has ended.
    fn count(&self, operation: &str, vm: &str) -> usize {
        let all = events(&self.fixture.lab, WITNESS, 0);
        let results = all
            .iter()
            .filter(|event| event.kind == EventKind::Result && event.resource.as_deref() == Some(vm));
        results.filter(|event| event.operation.as_deref() == Some(operation)).count()
    }

    fn fenced(&self) -> Vec<String> {
        let all = power_events(self.fixture.lab.layout()).expect("a journal");
        all.into_iter().filter(|event| event.what == "off").map(|event| event.host).collect()
    }

    fn san(&self, host: Option<&str>, state: SanState) {
        self.fixture.lab.power().san(host, state).expect("switched");
    }

    fn cut_lan(&self, host: &str, other: Option<&str>) {
        self.fixture.lab.frame_switch().expect("a switch").cut(host, other, Some(Link::Lan0)).expect("cut");
    }

    fn heal_lan(&self) {
        self.fixture.lab.frame_switch().expect("a switch").heal(None).expect("healed");
    }

    /// Prints the time from `since_ms` to the last event of an operation.
    fn report(&self, what: &str, since_ms: u64, kind: EventKind, operation: &str) {
        let all = events(&self.fixture.lab, WITNESS, since_ms);
        let last =
            all.iter().rfind(|event| event.kind == kind && event.operation.as_deref() == Some(operation));
        println!("{what}: {} ms", last.expect("an event").wall_ms - since_ms);
    }
}

#[test]
fn vms_leave_a_host_without_their_vlan_and_one_without_their_storage() {
    let Some(cluster) = Cluster::start(Guest::Empty, &[1, 2]) else { return };
    let began_ms = wall_ms();
    cluster.cut_lan("host1", None);
    cluster.shows("hafen status", "host1 cannot reach other hosts on the bridge br0");
    cluster.vms.iter().for_each(|vm| cluster.works_on(vm, "host2", 1));
    cluster.report("a missing VLAN to the last migration's end", began_ms, EventKind::Result, "migrate_from");
    cluster.alerted("host1 cannot reach other hosts on the bridge br0");
    assert_eq!(cluster.fenced(), [""; 0]);

    cluster.run("hafen crm configure property storage-loss-timeout=10s && hafen vm protect vm1 --on-storage-loss wait");
    cluster.san(Some("host2"), SanState::Stalled);
    let status = cluster.shows("hafen status", "the VMs stay, because vm1 is set to wait");
    assert!(status.starts_with("1 VM is not working") && status.contains("vm1 no storage host2"), "{status}");
    cluster.alerted("on host2, there is no answer from the disk");
    assert_eq!((cluster.fenced().len(), cluster.has_qemu("vm2", "host2")), (0, true));
    cluster.run("hafen vm protect vm1 --on-storage-loss restart");
    // Without host2, host3 hears nobody either. That must not send the VMs back to host1, which they prefer.
    cluster.shows("hafen status", "host3 cannot reach other hosts on the bridge br0");
    cluster.works_on("vm1", "host3", 2);
    cluster.works_on("vm2", "host3", 1);
    assert_eq!(cluster.fenced(), ["host2"]);
}

/// host2 has lost the storage too, so vm1 must avoid its second choice.
fn is_rescued_from(state: SanState) {
    let Some(cluster) = Cluster::start(Guest::Linux, &[1]) else { return };
    cluster.run("hafen crm_resource -r vm1 --meta -d on-storage-loss");
    cluster.shows("hafen check --no-fencing", "hafen vm protect vm1 --on-storage-loss restart");
    cluster.run("hafen vm protect vm1 --on-storage-loss restart");
    let began_ms = wall_ms();
    ["host1", "host2"].into_iter().for_each(|host| cluster.san(Some(host), state));
    cluster.shows("hafen status", "vm1 no storage host1");
    until("vm1 has started elsewhere", || cluster.has_qemu("vm1", "host3"));
    let count = cluster.history("vm1").count();
    until("vm1 writes", || cluster.history("vm1").count() > count + 1);
    cluster.san(None, SanState::Working);
    cluster.works_on("vm1", "host3", 2);
    assert_eq!(cluster.fenced(), ["host1"]);
    cluster.report(&format!("{state:?} to the start's order"), began_ms, EventKind::Execute, "start");
    cluster.shows("hafen incident list", "host1 lost its storage");
}

#[test]
fn full_a_vm_whose_storage_is_silent_starts_elsewhere_and_no_old_write_lands() {
    is_rescued_from(SanState::Stalled);
}

#[test]
fn full_a_vm_whose_storage_is_gone_starts_elsewhere() {
    is_rescued_from(SanState::Failing);
}

/// `HAFEN_OUTAGE_SECONDS` shortens the ten minutes.
#[test]
fn full_a_fault_of_all_hosts_moves_stops_and_fences_nothing() {
    let Some(cluster) = Cluster::start(Guest::Linux, &[1, 2]) else { return };
    let seconds =
        std::env::var("HAFEN_OUTAGE_SECONDS").ok().and_then(|text| text.parse().ok()).unwrap_or(600);
    cluster.run("hafen vm protect vm1 vm2 --on-storage-loss restart && hafen vm bridge br0 10.77.9.1");
    cluster.run("hafen vm monitor vm1 vm2 --on-failure restart && hafen crm configure property storage-loss-timeout=10s");
    cluster.san(None, SanState::Stalled);
    HOSTS.into_iter().for_each(|host| cluster.cut_lan(host, Some("gateway")));
    // QEMU's main loop now waits for the disk, and answers nothing.
    let read = "virsh qemu-monitor-command vm1 --hmp 'qemu-io -d /machine/peripheral/virtio-disk0/virtio-backend \"read 0 4k\"'";
    cluster.fixture.run("host1", &format!("{read} >/dev/null 2>&1 &"));
    cluster.shows(
        "hafen status",
        "host1, host2, host3 cannot reach the gateway on the bridge br0: no other host",
    );
    cluster.shows("hafen status", "on host1, host2, host3, there is no answer from the disk");
    let began = Instant::now();
    let check = cluster.shows("hafen check --no-fencing", "exit");
    assert!(check.contains("there is no answer from the disk") && check.ends_with("exit 1"), "{check}");
    sleep(Duration::from_secs(seconds).saturating_sub(began.elapsed()));
    // The hosts get their storage back one after the other, the VM's own last.
    for host in HOSTS.into_iter().rev() {
        cluster.san(Some(host), SanState::Working);
        sleep(Duration::from_secs(3));
    }
    cluster.heal_lan();
    cluster.alerted("host1 no longer reports lost storage");
    sleep(Duration::from_secs(30));
    for vm in &cluster.vms {
        cluster.works_on(vm, "host1", 1);
        assert_eq!((cluster.count("migrate_to", vm), cluster.count("stop", vm)), (0, 0), "{vm}");
    }
    assert_eq!(cluster.fenced(), [""; 0]);
}

#[test]
fn full_a_lost_uplink_moves_a_vm_and_one_that_flaps_moves_it_once() {
    let Some(cluster) = Cluster::start(Guest::Linux, &[1]) else { return };
    let began_ms = wall_ms();
    cluster.fixture.run("host1", "ip link set lan0 down");
    cluster.shows("hafen status", "on host1, the uplink is down for the bridge br0");
    cluster.works_on("vm1", "host2", 1);
    cluster.report("a lost uplink to the migration's end", began_ms, EventKind::Result, "migrate_from");
    cluster.fixture.run("host1", "ip link set lan0 up");
    for state in ["down", "up"].repeat(12) {
        cluster.fixture.run("host2", &format!("ip link set lan0 {state}"));
        sleep(Duration::from_secs(5));
    }
    let moves = cluster.count("migrate_to", "vm1") - 1;
    cluster.works_on("vm1", if moves == 0 { "host2" } else { "host3" }, 1);
    assert!(moves <= 1, "{moves} moves");
    assert_eq!(cluster.fenced(), [""; 0]);
}
