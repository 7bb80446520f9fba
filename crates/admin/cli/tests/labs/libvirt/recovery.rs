//! Benchmarks for `./dev bench recovery`: the stages from the loss of a host to the restart of its VMs.

use std::fs;
use std::time::Instant;

use hafen_api::Event;
use hafen_lab::power::power_events;
use hafen_lab::{Lab, LabSpec, NetSpec};

use crate::fixture::{Fixture, until};
use crate::support::{LabFolder, can_hold_a_lab, events, hosts, shell, up, wall_ms};

/// A VM without an operating system. It ignores the power button.
const EMPTY: &str =
    "<domain type='qemu'><name>NAME</name><memory unit='MiB'>16</memory><os><type>hvm</type></os></domain>";

const ALL_ONLINE: &str = "Online: [ host1 host2 host3 ]";

fn print_stages(title: &str, began_ms: u64, stages: &[(&str, u64)]) {
    println!("{title}");
    let mut previous_ms = began_ms;
    for (name, at_ms) in stages {
        println!(
            "  {name:<34} {:>6} ms, {:>6} ms in all",
            at_ms.saturating_sub(previous_ms),
            at_ms - began_ms
        );
        previous_ms = *at_ms;
    }
}

/// Kills host3, and prints the stages until its VMs run again.
fn kill_host3(fixture: &Fixture, title: &str, vms: &[u32]) {
    let killed_ms = wall_ms();
    fixture.lab.power().off("host3").expect("off");
    // Sleep first, because polling would slow the daemons down.
    std::thread::sleep(std::time::Duration::from_secs(8));
    let times = |kind: &str| -> Vec<u64> {
        let is_start = |event: &Event| {
            event.operation.as_deref() == Some("start")
                && vms.iter().any(|vm| event.subject == format!("vm{vm}"))
        };
        let all = ["host1", "host2"].into_iter().flat_map(|host| events(&fixture.lab, host, killed_ms));
        let wanted = all.filter(|event| match kind {
            "execute" | "result" => {
                event.kind.as_str() == kind
                    && is_start(event)
                    && event.about_host.as_ref() == Some(&event.host)
            }
            _ => event.kind.as_str() == kind,
        });
        let mut times: Vec<u64> = wanted.map(|event| event.wall_ms).collect();
        times.sort_unstable();
        times
    };
    until("all VMs run", || times("result").len() == vms.len());
    let stages = [
        ("detection", times("host-lost")[0]),
        ("planning, until the fencing begins", times("fence-start")[0]),
        ("fence agent, until the proof", times("fence-result")[0]),
        ("dispatch of the first start", times("execute")[0]),
        ("agent and hypervisor, first VM", times("result")[0]),
        ("last VM", times("result")[vms.len() - 1]),
    ];
    print_stages(title, killed_ms, &stages);
}

#[test]
fn full_figures_of_libvirt_vms() {
    let Some(fixture) = Fixture::cluster(3) else { return };
    fixture.run("host1", "hafen crm -F configure property stonith-action=off load-threshold=0%");
    let add_on_host3 = |number: u32| {
        fixture.add(number, &fixture.define(number, |_| EMPTY.to_owned()), "force_stop=true");
        let location = format!("hafen crm -F configure location lost{number} vm{number} 1000: host3");
        fixture.run("host1", &format!("{location} && hafen crm_resource --wait"));
    };
    // At its first start of a VM, libvirt spends seconds on probing QEMU.
    let file = fixture.define(9, |_| EMPTY.to_owned());
    for host in ["host1", "host2"] {
        fixture.run(host, &format!("virsh create {file} && virsh destroy vm9"));
    }
    add_on_host3(3);
    kill_host3(&fixture, "Hafen, one libvirt VM", &[3]);
    let timed = |command: &str| {
        let began = Instant::now();
        fixture.run("host1", command);
        began.elapsed()
    };
    let own = timed(&format!("virsh create {file}")).saturating_sub(timed("virsh uri"));
    println!("  libvirt alone takes {} ms for the same start", own.as_millis());
    fixture.run("host1", "virsh destroy vm9");

    fixture.reboot(&["host3"]);
    (4..=6).for_each(add_on_host3);
    fixture.add(1, &fixture.define(1, |xml| xml), "migration_speed=1");
    fixture.add(2, &fixture.define(2, |_| EMPTY.to_owned()), "");
    fixture.runs_on("host1", 1);
    fixture.run("host1", "hafen crm -F resource move vm1 host2 && hafen crm -F resource stop vm2");
    let is_busy = || {
        let resources = fixture.status("host1").resources;
        ["migrating", "stopping"].iter().all(|state| resources.iter().any(|one| one.state.as_str() == *state))
    };
    until("a migration and a stop are under way", is_busy);
    kill_host3(&fixture, "Hafen, four libvirt VMs, during a migration and a stop", &[3, 4, 5, 6]);
    assert!(is_busy(), "the recovery has waited for the migration or the stop");
}

/// Returns the time, in milliseconds, at which the recorder `name` last logged `word` on a host whose name begins with `host`.
fn logged_ms(lab: &Lab, name: &str, word: &str, host: &str) -> Option<u64> {
    let log = fs::read_to_string(lab.layout().shared().join(name)).ok()?;
    let line = log.lines().rfind(|line| line.starts_with(&format!("{word} host={host}")))?;
    Some(line.split(' ').find_map(|field| field.strip_prefix("at="))?.parse::<u64>().ok()? / 1000)
}

/// Measures the recovery from a host failure from outside, under Hafen or Pacemaker. `pacemaker` is a root folder with Pacemaker
/// installed, or `None` for Hafen.
fn recover_recorders(pacemaker: Option<&str>, is_busy: bool) {
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, LabSpec { net: Some(NetSpec::default()), ..hosts(3) });
    let (layout, lost) = (lab.layout(), ["a", "b", "c", "d"]);
    let (manager, prefix) = if pacemaker.is_some() {
        ("Pacemaker", "chroot /run/pacemaker-root/merged")
    } else {
        ("Hafen", "hafen")
    };
    let tool = |command: &str| shell(&lab, "host1", &format!("{prefix} {command} 2>&1"));
    until("Hafen runs", || shell(&lab, "host1", "hafen crm_mon -1").contains(ALL_ONLINE));
    for (root, host) in pacemaker.iter().flat_map(|root| ["host1", "host2", "host3"].map(|host| (root, host)))
    {
        let arguments =
            format!("set -- {root} {} {}", layout.root().display(), layout.executable().display());
        assert_eq!(
            shell(&lab, host, &format!("exec 2>&1; {arguments}\n{}", include_str!("pacemaker.sh"))),
            "started"
        );
    }
    until("three hosts are online", || tool("crm_mon -1").contains(ALL_ONLINE));
    let recorder = |name: &str, host: &str| {
        format!(
            "primitive {name} ocf:lab:recorder params log={} stop_delay=30 op monitor interval=10s op stop timeout=60s\n\
             location {name}-at {name} 1000: {host}\n",
            layout.shared().join(name).display()
        )
    };
    let text = format!(
        "property stonith-action=off load-threshold=0%\n\
         primitive fencing stonith:fence_hafen_lab params switch={} pcmk_host_list=host1,host2,host3\n{}{}",
        layout.power_socket().display(),
        lost.map(|name| recorder(name, "host3")).concat(),
        recorder("slow", "host2")
    );
    let file = layout.shared().join("configuration");
    fs::write(&file, text).expect("written");
    let loaded = tool(&format!("crm -F configure load update {}", file.display()));
    until(&format!("all run after: {loaded}"), || {
        lost.iter().all(|name| logged_ms(&lab, name, "started", "host3").is_some())
    });
    tool("crm_resource --wait");
    if is_busy {
        tool("crm -F resource stop slow");
        until("the stop begins", || logged_ms(&lab, "slow", "stop", "host2").is_some());
    }
    let killed_ms = wall_ms();
    lab.power().off("host3").expect("off");
    let starts = || lost.map(|name| logged_ms(&lab, name, "start", "host").unwrap_or(0));
    until("all start again", || starts().iter().all(|at_ms| *at_ms > killed_ms));
    let asked = power_events(layout).expect("read").into_iter().rfind(|event| event.what == "off-asked");
    let stages = [
        ("until the device is switched", asked.expect("a fencing").wall_ms),
        ("first start", starts().into_iter().min().unwrap_or(0)),
        ("last start", starts().into_iter().max().unwrap_or(0)),
    ];
    let during = if is_busy { ", during a stop of 30 s" } else { "" };
    print_stages(&format!("{manager}, four resources{during}"), killed_ms, &stages);
}

#[test]
fn full_figures_beside_pacemaker() {
    let root = std::env::var("HAFEN_ORACLE").unwrap_or_else(|_| "/var/cache/hafen-oracle".to_owned());
    for is_busy in [false, true].into_iter().filter(|_| can_hold_a_lab()) {
        recover_recorders(None, is_busy);
        if hafen_test_support::require_file(std::path::Path::new(&root).join("usr/sbin/pacemakerd")) {
            recover_recorders(Some(&root), is_busy);
        }
    }
}
