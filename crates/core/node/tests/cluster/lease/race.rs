//! The fencing race of two hosts, of which one lacks the lease disk.

use hafen_api::lease::{DiskState, Timings};
use hafen_bus_model::sequencer::Input;
use hafen_cib::views::LeaseActivation;
use hafen_protocol::HostId;

use super::survival::report_disk;
use super::{activation, with_lease};
use crate::settled;
use crate::world::World;

/// Two hosts with a lease, whose fence device never answers. vm2 has a priority.
fn pair(delay_base: &str, priority_delay: &str) -> World {
    let base =
        format!(r#"<nvpair id="b" name="pcmk_delay_base" value="{delay_base}"/></instance_attributes>"#);
    let delay = format!(
        r#"<nvpair id="d" name="priority-fencing-delay" value="{priority_delay}"/></cluster_property_set>"#
    );
    let priority = r#"type="vm"><meta_attributes id="m"><nvpair id="p" name="priority" value="1"/></meta_attributes></primitive>"#;
    let cib = with_lease()
        .replace("</instance_attributes>", &base)
        .replace("</cluster_property_set>", &delay)
        .replace(r#"type="vm"/>"#, priority);
    let mut world = World::with(2, &cib, |settings| {
        (settings.two_node, settings.wait_for_all) = (true, true);
    });
    world.until("the lease starts", |world| settled(world, 1) && world.leases.len() == 2);
    [1, 2, 1, 2].into_iter().for_each(|host| report_disk(&mut world, host, DiskState::Working));
    assert!(matches!(activation(&world, 1), Some(LeaseActivation::Active(_))), "{}", world.story());
    world.fencing_hangs = true;
    world
}

/// Returns how long a host waits before it fences the other.
fn delay_ms(world: &mut World, host: u32) -> u64 {
    world.until("it fences", |world| !world.node(host).replica().fencings.is_empty());
    world.node(host).replica().fencings.values().next().expect("a fencing").delay_ms
}

/// Splits the cluster, and returns the delays of host1 and host2. The `unsent` reports do not reach the other host.
fn split(mut world: World, unsent: &[(u32, DiskState)]) -> [u64; 2] {
    for &(host, disk) in unsent {
        world.hang(host);
        report_disk(&mut world, host, disk);
    }
    world.sequencer(Input::Isolate(HostId(1)));
    unsent.iter().for_each(|&(host, _)| world.resume(host));
    [1, 2].map(|host| delay_ms(&mut world, host))
}

#[test]
fn a_host_without_the_disk_loses_the_race() {
    for (base, priority, head_start_ms) in
        [("host1:5s", "0", 5_000), ("host1:5s", "15s", 5_000), ("0", "15s", 5_000), ("host2:8s", "0", 8_000)]
    {
        for (loser, expected) in [(1, [head_start_ms, 0]), (2, [0, head_start_ms])] {
            let mut world = pair(base, priority);
            report_disk(&mut world, loser, DiskState::Stalled);
            assert_eq!(split(world, &[]), expected, "host{loser}, {base}, {priority}");
        }
    }
}

#[test]
fn a_host_without_the_disk_fences_a_dead_peer_in_time() {
    for survivor in [1, 2] {
        let mut world = pair("host1:5s", "30s");
        report_disk(&mut world, survivor, DiskState::Failed);
        world.power_off(HostId(3 - survivor));
        assert!(delay_ms(&mut world, survivor) * 2 < Timings::default().stall_survived_ms());
    }
}

#[test]
fn a_host_loses_the_race_although_the_other_has_missed_its_last_report() {
    for priority in ["0", "15s"] {
        let [first_ms, second_ms] = split(pair("host1:5s", priority), &[(1, DiskState::Failed)]);
        assert!(first_ms >= second_ms + 5_000, "the disk is lost: {first_ms}, {second_ms}");
        let mut world = pair("host1:5s", priority);
        report_disk(&mut world, 1, DiskState::Failed);
        let [first_ms, second_ms] = split(world, &[(1, DiskState::Working)]);
        assert!(first_ms >= second_ms + 5_000, "the disk is back: {first_ms}, {second_ms}");
    }
}

#[test]
fn the_configured_delays_decide_if_both_hosts_have_the_disk_or_neither() {
    for disk in [DiskState::Working, DiskState::Stalled] {
        let mut world = pair("host1:5s", "0");
        report_disk(&mut world, 1, DiskState::Stalled);
        (1..=2).for_each(|host| report_disk(&mut world, host, disk));
        assert_eq!(split(world, &[]), [0, 5_000], "{disk:?}");
    }
    let unsent = [(1, DiskState::Failed), (2, DiskState::Failed)];
    let [first_ms, second_ms] = split(pair("host1:5s", "0"), &unsent);
    assert_eq!(first_ms + 5_000, second_ms);
}
