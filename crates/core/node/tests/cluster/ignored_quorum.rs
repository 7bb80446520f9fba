//! Tests `no-quorum-policy=ignore`, under which a minority acts too. With fencing, still no resource runs twice.

use hafen_api::Request;
use hafen_bus_model::sequencer::Input;
use hafen_protocol::HostId;

use crate::parts::part;
use crate::world::World;
use crate::{VMS, settled};

/// vm1 prefers the host with the highest number.
fn running(hosts: u32) -> World {
    let policy = r#"<nvpair id="policy" name="no-quorum-policy" value="ignore"/></cluster_property_set>"#;
    let prefer =
        |host| format!(r#"<rsc_location id="l{host}" rsc="vm1" node="host{host}" score="{host}00"/>"#);
    let constraints = format!("<constraints>{}</constraints>", (1..=4).map(prefer).collect::<String>());
    let cib = VMS.replace("</cluster_property_set>", policy).replace("<constraints/>", &constraints);
    let mut world = World::dark(hosts, &cib, |_| ());
    (1..=hosts).for_each(|host| world.boot(HostId(host)));
    world.until("vm1 runs", |world| settled(world, 1) && world.running_on("vm1") == [hosts]);
    world
}

fn never_runs_twice(world: &mut World) {
    for _ in 0..240 {
        world.pass(500);
        assert!(world.running_on("vm1").len() <= 1, "{}", world.story());
    }
}

#[test]
fn a_host_that_joined_while_the_others_were_off_may_run_anything() {
    let mut world = running(2);
    world.fencing_fails = true;
    (1..=2).for_each(|host| world.power_off(HostId(host)));
    world.list_hosts(&[1, 2, 3]);
    world.boot(HostId(3));
    (1..=2).for_each(|host| world.sequencer(Input::Cut(HostId(host), HostId(3))));
    world.pass(5_000);
    world.appears(3, "vm1");
    (1..=2).for_each(|host| world.boot(HostId(host)));
    never_runs_twice(&mut world);
    world.fencing_fails = false;
    world.until("host3 is fenced", |world| world.running_on("vm1") == [2]);
}

/// host1 believes that host2 is off. host2 believes that host3 is off, but host3 has booted into host1's partition.
#[test]
fn a_host_that_missed_a_quorum_is_no_witness_that_others_are_still_off() {
    let mut world = running(3);
    (2..=3).for_each(|host| world.power_off(HostId(host)));
    world.until("host1 goes on alone", |world| world.running_on("vm1") == [1]);

    world.fencing_fails = true;
    world.sequencer(Input::Partition(vec![part(&[1]), part(&[2, 3])]));
    (2..=3).for_each(|host| world.boot(HostId(host)));
    world.pass(60_000);
    world.ask(3, Request::Shutdown);
    world.until("host3 has left", |world| world.exits.iter().any(|(host, _)| *host == 3));
    world.power_off(HostId(3));
    world.pass(5_000);

    world.sequencer(Input::Partition(vec![part(&[1, 3]), part(&[2])]));
    world.boot(HostId(3));
    world.pass(60_000);
    world.power_off(HostId(1));
    world.ask(2, Request::ConfirmOff { host: "host1".into(), origin: "a test".into() });
    never_runs_twice(&mut world);
    assert_eq!(world.running_on("vm1"), [2], "{}", world.story());
}
