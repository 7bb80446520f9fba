//! Breaks a migration from host1 to host2 in various ways.

use std::time::Duration;

use hafen_lab::net::Link;
use hafen_operations::Cluster;
use hafen_operations::tasks::{Task, TaskKind};
use hafen_sys::Signal;

use crate::fixture::{Fixture, until};

const AGENT: [&str; 2] = ["libvirt", "migrate_to"];
const LIBVIRTD: [&str; 1] = ["libvirtd"];

fn in_transfer() -> Option<Fixture> {
    in_transfer_with("")
}

/// Starts a migration of vm1 to host2 that is too slow to finish.
pub(super) fn in_transfer_with(parameters: &str) -> Option<Fixture> {
    let fixture = Fixture::with_guest(&format!("migration_speed=1 {parameters}"))?;
    // Extend the keepalive, so that even under load the migration reaches the hand-over before the source gives up on the target.
    fixture.run("host1", "sed -i 's/^keepalive_count.*/keepalive_count = 9/' /etc/libvirt/qemu.conf");
    fixture.run("host1", "lab-service restart libvirtd");
    until("libvirtd answers", || fixture.try_run("host1", "virsh list").contains("exit 0"));
    fixture.run("host1", "rm -f /run/hafen/libvirt/restarted");
    fixture.run("host1", "hafen vm migrate vm1 host2");
    until("memory is sent", || {
        fixture.try_run("host1", "LC_ALL=C virsh domjobinfo vm1").contains("Memory processed")
    });
    Some(fixture)
}

pub(super) fn speed_up(fixture: &Fixture) {
    fixture.run("host1", "virsh migrate-setspeed vm1 1000 && (virsh migrate-setmaxdowntime vm1 5000 || :)");
}

/// Stalls a migration in the hand-over: all memory has arrived, and the finish request waits for the target's hung libvirtd.
fn in_hand_over() -> Option<Fixture> {
    let fixture = in_transfer()?;
    fixture.signal("host2", &LIBVIRTD, Signal::STOP);
    speed_up(&fixture);
    let sent = "grep -c perform3_done /run/libvirt/qemu/vm1.xml";
    until("the source waits", || fixture.try_run("host1", sent).starts_with("1\n"));
    assert_eq!(fixture.state("host1"), "paused (migrating)");
    Some(fixture)
}

/// Asserts that the VM keeps running on host1 without a reboot, and that the status reports the failure.
#[track_caller]
pub(super) fn stays(fixture: &Fixture, fencings: usize) {
    until("the failure is shown", || {
        fixture.status("host1").failures.concat().contains("The VM stays on host1")
    });
    fixture.refuses("host1", "hafen vm migrate vm1 host2 --clear", 64, &["takes no host"]);
    fixture.run("host1", "hafen vm migrate vm1 --clear");
    fixture.runs_on("host1", 1);
    assert_eq!(fixture.status("host1").fencings.len(), fencings);
}

fn answers(fixture: &Fixture, host: &str) {
    fixture.run(host, "timeout 20 virsh list");
}

pub(crate) fn agent_killed_in_transfer() -> Option<()> {
    let fixture = in_transfer()?;
    fixture.signal("host1", &AGENT, Signal::KILL);
    let failed = fixture.try_run("host2", &format!("hafen task wait {}", last_migration(&fixture).id));
    let is_explained =
        failed.contains("vm1 did not reach host2, and runs on host1. Its migrate_to on host1 failed");
    assert!(is_explained && failed.ends_with("exit 65"), "{failed}");
    stays(&fixture, 0);
    // A cleanup ends the delay before the next attempt.
    fixture.run("host1", "hafen crm resource cleanup vm1 && hafen vm migrate vm1 host2");
    assert_eq!(fixture.status("host1").failures, Vec::<String>::new());
    is_shown_and_cancelled(&fixture);
    // No delay follows a cancel.
    fixture.run("host1", "hafen vm migrate vm1 host2 --once");
    until("memory is sent", || {
        fixture.try_run("host1", "LC_ALL=C virsh domjobinfo vm1").contains("Memory processed")
    });
    speed_up(&fixture);
    fixture.run("host1", &format!("hafen task wait {}", last_migration(&fixture).id));
    assert!(!fixture.run("host1", "hafen crm configure show").contains("cli-prefer"));
    fixture.runs_on("host2", 1);
    moves_that_lead_nowhere_end(&fixture);
    assert_eq!(fixture.run("host1", "hafen vm restart vm1 --wait"), "Restarted vm1");
    fixture.runs_on("host2", 2);
    Some(())
}

fn tasks(fixture: &Fixture) -> Vec<Task> {
    let client = fixture.lab.client("host2", Duration::from_secs(60)).expect("a daemon");
    Cluster::of_daemon(client).tasks().expect("a list")
}

fn last_migration(fixture: &Fixture) -> Task {
    tasks(fixture).into_iter().rfind(|task| task.kind == TaskKind::Migrate).expect("a task")
}

/// Cancels the slow migration of vm1 to host2, once its task shows figures.
fn is_shown_and_cancelled(fixture: &Fixture) {
    until("the task shows the transfer", || {
        last_migration(fixture).progress.is_some_and(|shown| {
            let has_figures = shown.is_bytes && shown.done < shown.total && shown.rate_per_second.is_some();
            has_figures && shown.seconds_left.is_some() && shown.target.as_deref() == Some("host2")
        })
    });
    assert!(fixture.status("host2").resources.iter().any(|one| one.migrates_to.as_deref() == Some("host2")));
    fixture.run("host2", &format!("hafen task cancel {} --wait", last_migration(fixture).id));
    let status = fixture.status("host2");
    assert!(status.failures.is_empty() && status.leftovers.is_empty(), "{status:?}");
    fixture.runs_on("host1", 1);
    let cib = fixture.run("host1", "hafen cibadmin -Q");
    assert!(!cib.contains("fail-count") && !cib.contains("failed_migration"), "{cib}");
}

/// Moves vm1 to a host in standby, as a script may, and leaves that host in standby.
fn moves_that_lead_nowhere_end(fixture: &Fixture) {
    fixture.run("host2", "hafen node standby host1");
    let held = fixture.run("host2", "hafen vm migrate vm1 host2 --until 1h && hafen vm migrate vm1 host1");
    assert!(held.ends_with("vm1 goes there as soon as that is possible"), "{held}");
    let failed = fixture.try_run("host2", "hafen vm migrate vm1 host1 --wait");
    assert!(failed.contains("vm1 did not reach host1") && failed.ends_with("exit 65"), "{failed}");
    assert!(fixture.try_run("host2", "hafen vm migrate vm1 host1 --once").ends_with("exit 65"));
    let cleared =
        fixture.run("host2", "hafen vm migrate vm1 host1 >/dev/null && hafen vm migrate vm1 --clear");
    assert_eq!(cleared, "removes cli-prefer-vm1");
    until("all tasks have ended", || tasks(fixture).iter().all(|task| task.state.is_ended()));
}

/// In this case, libvirt on its own would run the VM twice.
pub(crate) fn target_libvirtd_hangs() -> Option<()> {
    let fixture = in_hand_over()?;
    until("the source gives up", || fixture.state("host1").starts_with("running"));
    fixture.signal("host2", &LIBVIRTD, Signal::CONT);
    stays(&fixture, 0);
    Some(())
}

pub(crate) fn target_libvirtd_hangs_for_ever() -> Option<()> {
    let fixture = in_hand_over()?;
    stays(&fixture, 0);
    answers(&fixture, "host2");
    Some(())
}

pub(crate) fn network_cut_in_transfer() -> Option<()> {
    let fixture = in_transfer()?;
    fixture.lab.frame_switch().expect("a switch").cut("host2", None, Some(Link::Eth0)).expect("cut");
    stays(&fixture, 0);
    Some(())
}

pub(crate) fn killed_in_transfer(host: &str, process: &str) -> Option<()> {
    let fixture = in_transfer()?;
    fixture.signal(host, &[process], Signal::KILL);
    stays(&fixture, 0);
    answers(&fixture, host);
    Some(())
}

pub(crate) fn target_power_in_transfer() -> Option<()> {
    let fixture = in_transfer()?;
    fixture.lab.power().off("host2").expect("off");
    stays(&fixture, 1);
    Some(())
}

pub(crate) fn source_power_in_transfer() -> Option<()> {
    let fixture = in_transfer()?;
    fixture.lab.power().off("host1").expect("off");
    fixture.runs_on("host2", 2);
    assert_eq!(fixture.status("host2").fencings.len(), 1);
    Some(())
}

pub(crate) fn source_libvirtd_killed_in_hand_over(target_dies: bool) -> Option<()> {
    let fixture = in_hand_over()?;
    // Suspend the agent, so that the cluster gets its result only after the target's copy is complete.
    fixture.signal("host1", &AGENT, Signal::STOP);
    fixture.signal("host1", &LIBVIRTD, Signal::STOP);
    fixture.signal("host2", &LIBVIRTD, Signal::CONT);
    until("it is complete", || fixture.state("host2") == "paused (user)");
    fixture.signal("host1", &LIBVIRTD, Signal::KILL);
    if target_dies {
        fixture.lab.power().off("host2").expect("off");
    }
    fixture.signal("host1", &AGENT, Signal::CONT);
    match target_dies {
        true => stays(&fixture, 1),
        false => fixture.runs_on("host2", 1),
    }
    let events = fixture.run("host1", "hafen events");
    let at = |words: &str| events.find(words).unwrap_or_else(|| panic!("no '{words}' in {events}"));
    match target_dies {
        true => assert!(at("host2 is fenced") < at("migrate_resume vm1")),
        false => assert!(at("it has left") < at("migrate_from vm1")),
    }
    Some(())
}

pub(crate) fn agent_killed_after_hand_over() -> Option<()> {
    let fixture = in_transfer()?;
    fixture.signal("host1", &AGENT, Signal::STOP);
    speed_up(&fixture);
    until("it has left", || fixture.state("host1").is_empty());
    assert_eq!(fixture.state("host2"), "paused (user)");
    fixture.signal("host1", &AGENT, Signal::KILL);
    fixture.runs_on("host2", 1);
    Some(())
}
