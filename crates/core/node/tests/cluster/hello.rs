//! Tests daemons that hang, or use an incompatible protocol, while a new view forms.

use hafen_bus_model::sequencer::{self, Span};
use hafen_node::membership::Phase;
use hafen_node::replica::HostState;
use hafen_protocol::HostId;

use crate::world::World;
use crate::{VMS, all_synchronised, running_on, settled};

fn state(world: &World, host: u32, of: u32) -> HostState {
    world.node(host).replica().hosts[&HostId(of)].state().clone()
}

/// Returns three hosts, where host3's daemon hangs while host2's daemon restarts.
fn hanging() -> World {
    let mut world = World::new(3, VMS);
    world.until("all run", |world| {
        settled(world, 1) && running_on(world, "vm1").len() == 1 && running_on(world, "vm2").len() == 1
    });
    world.ran.clear();
    world.hang(3);
    world.kill_daemon(HostId(2));
    world.pass(200);
    world.start_daemon(HostId(2));
    let goes_on = |world: &World, host| {
        let membership = world.node(host).membership();
        membership.phase == Phase::Synchronised && membership.silent.contains(&HostId(3))
    };
    world.until("the others go on", |world| goes_on(world, 1) && goes_on(world, 2));
    world
}

#[test]
fn the_others_go_on_without_a_daemon_that_hangs_and_take_it_back() {
    let mut world = hanging();
    assert_eq!(state(&world, 1, 3), HostState::DaemonLost);
    assert_eq!(state(&world, 2, 3), HostState::DaemonLost);
    let status = world.status(1);
    let host3 = status.hosts.iter().find(|host| host.name == "host3").expect("host3");
    assert_eq!(host3.state.as_str(), "daemon lost");
    assert_eq!(host3.reason, "its daemon hangs, and is restarted within a minute");
    assert!(status.protection.is_empty(), "nobody put it in maintenance: {:?}", status.protection);
    world.pass(2_000);
    world.resume(3);
    world.until("it ends", |world| world.exits.iter().any(|(host, _)| *host == 3));
    world.start_daemon(HostId(3));
    world.until("three", |world| all_synchronised(world, &[1, 2, 3]) && settled(world, 1));
    let moved: Vec<_> = world.ran.iter().filter(|(_, task, _)| task != "monitor").collect();
    assert!(moved.is_empty(), "{moved:?}\n{}", world.story());
    assert!(!world.events.iter().any(|event| event.kind.as_str() == "fence-start"), "{}", world.story());
}

#[test]
fn a_ring_that_forms_again_and_again_does_not_wait_for_it_each_time() {
    let mut world = World::new(3, VMS);
    world.until("all run", |world| settled(world, 1));
    world.hang(3);
    let goes_on = |world: &World| {
        let membership = world.node(1).membership();
        membership.phase == Phase::Synchronised && membership.silent.contains(&HostId(3))
    };
    let began = world.now_ms;
    while !goes_on(&world) {
        assert!(world.now_ms < began + 15_000, "{}", world.story());
        world.sequencer(sequencer::Input::Reform(HostId(1)));
        world.pass(4_000);
    }
    world.sequencer(sequencer::Input::Reform(HostId(1)));
    world.pass(3_000);
    assert!(goes_on(&world), "it has kept silent before: {}", world.story());
}

#[test]
fn the_host_of_a_daemon_that_goes_on_hanging_is_fenced() {
    let mut world = hanging();
    let began = world.now_ms;
    world.until("it is fenced", |world| {
        world.events.iter().any(|event| event.kind.as_str() == "fence-result")
    });
    assert!(
        world.now_ms >= began + 15_000,
        "it had daemon-restart-timeout to come back: {}",
        world.now_ms - began
    );
    world.until("the VMs run", |world| {
        settled(world, 1) && running_on(world, "vm1").len() == 1 && running_on(world, "vm2").len() == 1
    });
    assert!(!running_on(&world, "vm1").contains(&3) && !running_on(&world, "vm2").contains(&3));
    let cause = world
        .events
        .iter()
        .find(|event| event.kind.as_str() == "fence-start")
        .map(|event| event.cause.clone());
    assert!(cause.as_deref().is_some_and(|cause| cause.contains("hangs")), "{cause:?}");
}

#[test]
fn the_daemon_of_a_drained_host_gets_longer_to_restart() {
    let mut world = World::new(3, VMS);
    world.until("all run", |world| settled(world, 1));
    let (node, name, value) = ("host3".into(), "standby".into(), Some("on".into()));
    crate::recovery::change(&mut world, hafen_api::Edit::NodeAttribute { node, name, value });
    world.pass(10_000);
    assert!(world.node(3).runs_nothing_for_certain(), "{}", world.story());
    let is_fenced = |world: &World| world.events.iter().any(|event| event.kind.as_str() == "fence-start");
    world.kill_daemon(HostId(3));
    world.pass(100_000);
    assert!(!is_fenced(&world), "{}", world.story());
    world.pass(30_000);
    assert!(is_fenced(&world), "{}", world.story());
}

#[test]
fn a_coordinator_that_hangs_is_succeeded_and_its_host_fenced() {
    let mut world = World::new(3, VMS);
    let both_run = |world: &World| running_on(world, "vm1").len() == 1 && running_on(world, "vm2").len() == 1;
    world.until("all run", |world| settled(world, 1) && both_run(world));
    assert!(world.node(1).is_coordinator());
    world.hang(1);
    world.until("another coordinates", |world| world.node(2).is_coordinator());
    assert_eq!((state(&world, 2, 1), state(&world, 3, 1)), (HostState::DaemonLost, HostState::DaemonLost));
    let request = world.ask(3, crate::property("cluster-name", "harbour"));
    world.until("an answer", |world| world.replies.contains_key(&request));
    assert_eq!(world.replies[&request], hafen_api::Reply::Done { note: None });
    world.until("it is fenced", |world| {
        world.events.iter().any(|event| event.kind.as_str() == "fence-result")
    });
    world.until("all run", |world| settled(world, 2) && both_run(world));
}

#[test]
fn members_that_are_idle_for_long_stay_members() {
    let mut world = World::new(3, VMS);
    world.until("all run", |world| settled(world, 1));
    world.pass(30 * 60_000);
    assert!(all_synchronised(&world, &[1, 2, 3]), "{}", world.story());
    assert!(world.exits.is_empty(), "{:?}", world.exits);
}

#[test]
fn a_change_made_without_the_silent_member_reaches_it_later() {
    let mut world = hanging();
    let request = world.ask(2, crate::property("cluster-name", "harbour"));
    world.until("an answer", |world| world.replies.contains_key(&request));
    world.resume(3);
    world.until("it ends", |world| world.exits.iter().any(|(host, _)| *host == 3));
    world.start_daemon(HostId(3));
    world.until("three", |world| all_synchronised(world, &[1, 2, 3]));
    assert!(world.node(3).replica().cib().to_xml().contains("harbour"));
    assert_eq!(world.node(3).replica().digest(), world.node(1).replica().digest());
}

#[test]
fn a_daemon_of_another_version_is_named_so_and_not_waited_for() {
    let mut world = World::new(3, VMS);
    world.until("three", |world| settled(world, 1));
    world.kill_daemon(HostId(3));
    world.pass(200);
    world.start_foreign_daemon(3, 0);
    let goes_on = |world: &World, host: u32| {
        let membership = world.node(host).membership();
        membership.phase == Phase::Synchronised && membership.silent.contains(&HostId(3))
    };
    let began = world.now_ms;
    world.until("the others go on", |world| goes_on(world, 1) && goes_on(world, 2));
    assert!(world.now_ms < began + 5_000, "at once: {} ms", world.now_ms - began);
    let status = world.status(2);
    let host3 = status.hosts.iter().find(|host| host.name == "host3").expect("host3");
    assert!(host3.reason.contains("speaks protocol 0"), "{host3:?}");
    world.pass(40_000);
    let fenced = world.events.iter().any(|event| event.kind.as_str() == "fence-start");
    assert!(!fenced, "only an operator can fix a version\n{}", world.story());
}

#[test]
fn a_fencing_that_went_with_its_daemon_is_tried_again() {
    let switch = r#"<rsc_location id="l1" rsc="switch" node="host3" score="INFINITY"/></constraints>"#;
    let cib = VMS.replace("<constraints/>", &format!("<constraints>{switch}"));
    let mut world = World::new(4, &cib);
    world.until("all run", |world| settled(world, 1));
    world.fencing_hangs = true;
    world.power_off(HostId(2));
    let flying = |world: &World| world.node(1).replica().fencings.values().map(|start| start.by.host).next();
    world.until("host2 is being fenced", |world| flying(world) == Some(HostId(3)));
    world.hang(3);
    world.until("another host fences it", |world| flying(world) == Some(HostId(1)));
}

#[test]
fn a_host_that_met_only_a_daemon_that_hangs_changes_nothing_alone() {
    let mut world = World::with(2, VMS, |settings| settings.two_node = true);
    world.until("two", |world| settled(world, 1));
    world.power_off(HostId(2));
    world.until("it is fenced", |world| {
        world.events.iter().any(|event| event.kind.as_str() == "fence-result")
    });
    let request = world.ask(1, crate::property("cluster-name", "harbour"));
    world.until("an answer", |world| world.replies.contains_key(&request));
    assert_eq!(world.replies[&request], hafen_api::Reply::Done { note: None });
    world.hang(1);
    world.events.clear();
    world.boot(HostId(2));
    world.until("the other is fenced", |world| {
        world.events.iter().any(|event| event.kind.as_str() == "fence-result")
    });
    world.until("one", |world| settled(world, 2));
    world.ask(2, crate::property("migration-limit", "2"));
    world.pass(20_000);
    let xml = world.node(2).replica().cib().to_xml();
    assert!(!xml.contains("migration-limit"), "it may hold an old state\n{}", world.story());
    let warnings = world.status(2).warnings;
    assert!(warnings.iter().any(|line| line.contains("proceed-without host1")), "{warnings:?}");
    world.boot(HostId(1));
    world.until("two", |world| all_synchronised(world, &[1, 2]));
    assert!(world.node(2).replica().cib().to_xml().contains("harbour"));
    world.until("it can be changed", |world| world.node(1).membership().term_open);
    assert!(!world.status(2).warnings.iter().any(|line| line.contains("proceed-without")));
}

#[test]
fn a_fencing_goes_on_when_its_member_was_apart_for_a_while() {
    let switch = r#"<rsc_location id="l1" rsc="switch" node="host3" score="INFINITY"/></constraints>"#;
    let cib = VMS.replace("<constraints/>", &format!("<constraints>{switch}"));
    let mut world = World::new(4, &cib);
    world.until("all run", |world| settled(world, 1));
    world.fencing_hangs = true;
    world.power_off(HostId(2));
    let flying = |world: &World| world.node(1).replica().fencings.values().map(|start| start.by.host).next();
    world.until("host2 is being fenced", |world| flying(world) == Some(HostId(3)));
    world.sequencer(sequencer::Input::Isolate(HostId(3)));
    world.until("it is apart", |world| flying(world).is_none());
    world.sequencer(sequencer::Input::HealAll);
    world.until("it is back", |world| all_synchronised(world, &[1, 3, 4]));
    world.pass(10_000);
    assert_eq!(flying(&world), Some(HostId(3)));
    let ordered =
        world.events.iter().filter(|event| event.kind.as_str() == "fence-start" && event.host == "host1");
    assert_eq!(ordered.count(), 1, "{}", world.story());
}

#[test]
fn what_a_host_without_its_daemon_may_run_is_not_started_by_a_cluster_that_never_met_it() {
    for hangs in [false, true] {
        let waits_long =
            r#"<nvpair id="o2" name="daemon-restart-timeout" value="100s"/></cluster_property_set>"#;
        let there = r#"<rsc_location id="l1" rsc="vm1" node="host3" score="100"/></constraints>"#;
        let cib = VMS.replace("</cluster_property_set>", waits_long);
        let cib = cib.replace("<constraints/>", &format!("<constraints>{there}"));
        let mut world = World::new(3, &cib);
        world.until("all run", |world| settled(world, 1) && running_on(world, "vm1") == [3]);
        if hangs {
            world.hang(3);
        } else {
            world.kill_daemon(HostId(3));
        }
        for host in [1, 2] {
            world.power_off(HostId(host));
        }
        world.pass(2_000);
        for host in [1, 2] {
            world.boot(HostId(host));
        }
        world.pass(60_000);
        assert_eq!(running_on(&world, "vm1"), [3], "{}", world.story());
    }
}

#[test]
fn a_host_whose_copy_never_comes_goes_on_without_the_coordinator_that_hangs() {
    let mut world = World::with(2, VMS, |settings| {
        settings.two_node = true;
        settings.stream_delay = Span::exactly(100_000);
    });
    let both_run = |world: &World| running_on(world, "vm1").len() == 1 && running_on(world, "vm2").len() == 1;
    world.until("all run", |world| settled(world, 1) && both_run(world));
    world.power_off(HostId(2));
    world.until("all run", |world| settled(world, 1) && both_run(world));
    world.boot(HostId(2));
    world.until("it waits for its copy", |world| world.node(2).membership().phase == Phase::Copying);
    world.hang(1);
    world.pass(61_000);
    assert!(world.exits.iter().any(|(host, _)| *host == 2), "{}", world.story());
    world.start_daemon(HostId(2));
    world.until("the other is fenced", |world| {
        world.events.iter().any(|event| event.kind.as_str() == "fence-start")
    });
    world.until("all run", |world| settled(world, 2) && running_on(world, "vm1") == [2]);
}

#[test]
fn a_new_member_that_hangs_keeps_no_part_without_quorum_from_stopping() {
    let member = |id: &str| format!(r#"<primitive id="{id}" class="ocf" provider="test" type="vm"/>"#);
    let group = format!(r#"<group id="g">{}{}</group></resources>"#, member("g1"), member("g2"));
    let there = r#"<constraints><rsc_location id="l1" rsc="g" node="host1" score="100"/></constraints>"#;
    let cib = VMS.replace("</resources>", &group).replace("<constraints/>", there);
    let mut world = World::new(4, &cib);
    world.until("all run", |world| settled(world, 1) && running_on(world, "g2") == [1]);
    let part = |hosts: [u32; 2]| hosts.map(HostId).into();
    world.sequencer(sequencer::Input::Partition(vec![part([1, 4]), part([2, 3])]));
    world.power_off(HostId(4));
    world.boot(HostId(4));
    world.until("host4 joins", |world| all_synchronised(world, &[1, 4]));
    world.hang(4);
    // When the grace period for lost quorum ends, host4 has not yet been marked as silent.
    world.pass(20_000);
    assert!(world.node(1).membership().silent.is_empty());
    assert!(!world.runs(1, "g1") && !world.runs(1, "g2"), "{}", world.story());
}

#[test]
fn nobody_waits_for_the_orders_of_a_hung_daemon() {
    let there = |id: &str, host: u32| {
        format!(r#"<rsc_location id="l-{id}" rsc="{id}" node="host{host}" score="100"/>"#)
    };
    let likes = format!("<constraints>{}{}</constraints>", there("vm1", 3), there("vm2", 2));
    let monitor =
        r#"type="vm"><operations><op id="vm2-m" name="monitor" interval="10s"/></operations></primitive>"#;
    let cib = VMS.replace("<constraints/>", &likes).replace(r#"type="vm"/>"#, monitor);
    let mut world = World::new(3, &cib);
    let both_run = |world: &World| running_on(world, "vm1") == [3] && running_on(world, "vm2") == [2];
    world.until("all run", |world| settled(world, 1) && both_run(world));
    world.monitor_finds(3, "vm1_monitor_10000", 7);
    world.hang(3);
    let is_silent = |world: &World| world.node(1).membership().silent.contains(&HostId(3));
    world.until("the others go on", is_silent);
    world.ran.clear();
    world.monitor_finds(2, "vm2_monitor_10000", 7);
    world.pass(5_000);
    assert!(world.ran.contains(&(2, "start".to_owned(), "vm2".to_owned())), "{}", world.story());
}
