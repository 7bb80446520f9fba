//! Breaks a migration from host1 to host2 in various ways.

use hafen_lab::net::Link;
use hafen_sys::Signal;

use crate::stand::{Stand, until};

const AGENT: [&str; 2] = ["libvirt", "migrate_to"];
const LIBVIRTD: [&str; 1] = ["libvirtd"];

/// Starts a migration of vm1 to host2 that is too slow to finish.
fn in_transfer() -> Option<Stand> {
    let stand = Stand::with_guest("migration_speed=1")?;
    // Extend the keepalive, so that even under load the migration reaches the hand-over before the source gives up on the target.
    stand.run("host1", "sed -i 's/^keepalive_count.*/keepalive_count = 9/' /etc/libvirt/qemu.conf");
    stand.run("host1", "lab-service restart libvirtd && virsh list && rm -f /run/hafen/libvirt/restarted");
    stand.run("host1", "hafen vm migrate vm1 host2");
    until("memory is sent", || {
        stand.try_run("host1", "LC_ALL=C virsh domjobinfo vm1").contains("Memory processed")
    });
    Some(stand)
}

fn speed_up(stand: &Stand) {
    stand.run("host1", "virsh migrate-setspeed vm1 1000 && (virsh migrate-setmaxdowntime vm1 5000 || :)");
}

/// Stalls a migration in the hand-over: all memory has arrived, and the finish request waits for the target's hung libvirtd.
fn in_hand_over() -> Option<Stand> {
    let stand = in_transfer()?;
    stand.signal("host2", &LIBVIRTD, Signal::STOP);
    speed_up(&stand);
    let sent = "grep -c perform3_done /run/libvirt/qemu/vm1.xml";
    until("the source waits", || stand.try_run("host1", sent).starts_with("1\n"));
    assert_eq!(stand.state("host1"), "paused (migrating)");
    Some(stand)
}

/// Asserts that the VM keeps running on host1 without a reboot, and that the status reports the failure.
#[track_caller]
fn stays(stand: &Stand, fencings: usize) {
    until("the failure is shown", || {
        stand.status("host1").failures.concat().contains("The VM stays on host1")
    });
    stand.run("host1", "hafen vm migrate vm1 --clear");
    stand.runs_on("host1", 1);
    assert_eq!(stand.status("host1").fencings.len(), fencings);
}

fn answers(stand: &Stand, host: &str) {
    stand.run(host, "timeout 20 virsh list");
}

pub(crate) fn agent_killed_in_transfer() -> Option<()> {
    let stand = in_transfer()?;
    stand.signal("host1", &AGENT, Signal::KILL);
    stays(&stand, 0);
    // A cleanup ends the delay before the next attempt.
    stand.run("host1", "hafen crm resource cleanup vm1 && hafen vm migrate vm1 host2");
    assert_eq!(stand.status("host1").failures, Vec::<String>::new());
    until("memory is sent", || {
        stand.try_run("host1", "LC_ALL=C virsh domjobinfo vm1").contains("Memory processed")
    });
    speed_up(&stand);
    stand.runs_on("host2", 1);
    Some(())
}

/// In this case, libvirt on its own would run the VM twice.
pub(crate) fn target_libvirtd_hangs() -> Option<()> {
    let stand = in_hand_over()?;
    until("the source gives up", || stand.state("host1").starts_with("running"));
    stand.signal("host2", &LIBVIRTD, Signal::CONT);
    stays(&stand, 0);
    Some(())
}

pub(crate) fn target_libvirtd_hangs_for_ever() -> Option<()> {
    let stand = in_hand_over()?;
    stays(&stand, 0);
    answers(&stand, "host2");
    Some(())
}

pub(crate) fn network_cut_in_transfer() -> Option<()> {
    let stand = in_transfer()?;
    stand.lab.frame_switch().expect("a switch").cut("host2", None, Some(Link::Eth0)).expect("cut");
    stays(&stand, 0);
    Some(())
}

pub(crate) fn killed_in_transfer(host: &str, process: &str) -> Option<()> {
    let stand = in_transfer()?;
    stand.signal(host, &[process], Signal::KILL);
    stays(&stand, 0);
    answers(&stand, host);
    Some(())
}

pub(crate) fn target_power_in_transfer() -> Option<()> {
    let stand = in_transfer()?;
    stand.lab.power().off("host2").expect("off");
    stays(&stand, 1);
    Some(())
}

pub(crate) fn source_power_in_transfer() -> Option<()> {
    let stand = in_transfer()?;
    stand.lab.power().off("host1").expect("off");
    stand.runs_on("host2", 2);
    assert_eq!(stand.status("host2").fencings.len(), 1);
    Some(())
}

pub(crate) fn source_libvirtd_killed_in_hand_over(target_dies: bool) -> Option<()> {
    let stand = in_hand_over()?;
    // Suspend the agent, so that the cluster gets its result only after the target's copy is complete.
    stand.signal("host1", &AGENT, Signal::STOP);
    stand.signal("host1", &LIBVIRTD, Signal::STOP);
    stand.signal("host2", &LIBVIRTD, Signal::CONT);
    until("it is complete", || stand.state("host2") == "paused (user)");
    stand.signal("host1", &LIBVIRTD, Signal::KILL);
    if target_dies {
        stand.lab.power().off("host2").expect("off");
    }
    stand.signal("host1", &AGENT, Signal::CONT);
    match target_dies {
        true => stays(&stand, 1),
        false => stand.runs_on("host2", 1),
    }
    let events = stand.run("host1", "hafen events");
    let at = |words: &str| events.find(words).unwrap_or_else(|| panic!("no '{words}' in {events}"));
    match target_dies {
        true => assert!(at("host2 is fenced") < at("migrate_resume vm1")),
        false => assert!(at("it has left") < at("migrate_from vm1")),
    }
    Some(())
}

pub(crate) fn agent_killed_after_hand_over() -> Option<()> {
    let stand = in_transfer()?;
    stand.signal("host1", &AGENT, Signal::STOP);
    speed_up(&stand);
    until("it has left", || stand.state("host1").is_empty());
    assert_eq!(stand.state("host2"), "paused (user)");
    stand.signal("host1", &AGENT, Signal::KILL);
    stand.runs_on("host2", 1);
    Some(())
}
