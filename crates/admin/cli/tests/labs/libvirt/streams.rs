//! Migrations over several connections. Only QEMU 9 or newer gets those, so they need `HAFEN_LIBVIRT=libvirt-backports`.

use hafen_lab::net::Link;

use super::broken::{in_transfer_with, speed_up, stays};
use crate::fixture::{Fixture, until};

/// Counts the connections to QEMU's first migration port.
fn connections(fixture: &Fixture) -> String {
    fixture.run("host2", "ss -Htn state established sport = :49152 | wc -l")
}

fn in_parallel_transfer() -> Option<Fixture> {
    let fixture = in_transfer_with("migration_streams=4")?;
    let major =
        fixture.run("host1", r"LC_ALL=C virsh version | sed -n 's/.*QEMU \([0-9]*\)\..*/\1/p' | tail -1");
    // The fifth is for control.
    let expected = if major.parse::<u32>().expect("a version") >= 9 { "5" } else { "1" };
    until("all are connected", || connections(&fixture) == expected);
    Some(fixture)
}

#[test]
fn full_a_migration_takes_one_connection_by_default() {
    let Some(fixture) = in_transfer_with("") else { return };
    assert_eq!(connections(&fixture), "1");
}

#[test]
fn full_a_parallel_migration_arrives() {
    let Some(fixture) = in_parallel_transfer() else { return };
    speed_up(&fixture);
    fixture.runs_on("host2", 1);
}

#[test]
fn full_a_guest_survives_a_network_cut_in_a_parallel_migration() {
    let Some(fixture) = in_parallel_transfer() else { return };
    fixture.lab.frame_switch().expect("a switch").cut("host2", None, Some(Link::Eth0)).expect("cut");
    stays(&fixture, 0);
}

#[test]
fn full_a_guest_survives_the_loss_of_the_target_of_a_parallel_migration() {
    let Some(fixture) = in_parallel_transfer() else { return };
    fixture.lab.power().off("host2").expect("off");
    stays(&fixture, 1);
}
