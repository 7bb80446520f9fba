//! Regression tests for unusual sequences of events.

use std::collections::BTreeMap;

use hafen_api::{Edit, Event, ProofLevel, Reply, Request};
use hafen_bus_model::sequencer::{PerMille, Span};
use hafen_node::replica::{HostState, Replica};
use hafen_protocol::message::Lineage;
use hafen_protocol::{HostId, Incarnation, RingId, View};

use crate::world::World;
use crate::{EMPTY, VMS, all_synchronised, property, running_on, settled};

fn vms_run(world: &World) -> bool {
    settled(world, 1) && running_on(world, "vm1").len() == 1 && running_on(world, "vm2").len() == 1
}

#[test]
fn a_full_disk_does_not_make_an_older_state_win() {
    let mut world = World::new(3, EMPTY);
    world.until("a cluster", |world| all_synchronised(world, &[1, 2, 3]));
    world.pass(1_000);
    world.power_off(HostId(3));
    world.until("two", |world| all_synchronised(world, &[1, 2]));
    let request = world.ask(1, property("cluster-name", "acknowledged"));
    world.until("an answer", |world| world.replies.contains_key(&request));
    assert_eq!(world.replies[&request], Reply::Done { note: None });
    world.fill_disk(2, true);
    world.ask(1, property("migration-limit", "2"));
    world.pass(2_000);
    world.power_off(HostId(1));
    world.pass(2_000);
    world.boot(HostId(3));
    world.until("two", |world| all_synchronised(world, &[2, 3]));
    world.fill_disk(2, false);
    world.pass(10_000);
    world.boot(HostId(1));
    world.until("three", |world| all_synchronised(world, &[1, 2, 3]));
    world.pass(2_000);
    let xml = world.node(1).replica().cib().to_xml();
    assert!(xml.contains("acknowledged"), "{}", world.story());
}

#[test]
fn a_restarted_daemon_acknowledges_alone_only_if_its_disk_had_the_last_state() {
    for is_full in [false, true] {
        let mut world = World::with(2, VMS, |settings| settings.two_node = true);
        world.until("they run", vms_run);
        world.power_off(HostId(2));
        world.pass(30_000);
        let first = world.ask(1, property("cluster-name", "acknowledged"));
        world.until("an answer", |world| world.replies.contains_key(&first));
        world.boot(HostId(2));
        world.fill_disk(2, is_full);
        world.until("two", |world| all_synchronised(world, &[1, 2]));
        world.pass(5_000);
        world.power_off(HostId(1));
        world.pass(30_000);
        world.kill_daemon(HostId(2));
        world.fill_disk(2, false);
        world.start_daemon(HostId(2));
        world.pass(10_000);
        let second = world.ask(2, property("batch-limit", "7"));
        world.pass(10_000);
        assert_eq!(
            world.replies.get(&second) == Some(&Reply::Done { note: None }),
            !is_full,
            "{}",
            world.story()
        );
        world.boot(HostId(1));
        world.until("two", |world| all_synchronised(world, &[1, 2]));
        assert!(world.node(2).replica().cib().to_xml().contains("acknowledged"), "{}", world.story());
    }
}

#[test]
fn nothing_is_stopped_while_quorum_is_not_known_yet() {
    let mut world = World::with(3, VMS, |settings| {
        settings.quorum_first = PerMille(0);
        settings.quorum_delay = Span::exactly(1_000);
    });
    world.until("all run", vms_run);
    world.pass(3_000);
    world.ran.clear();
    let busy = |host: &u32| !world.active(*host).is_empty();
    let victim = (1..=3).rev().find(|host| !busy(host)).unwrap_or(3);
    world.power_off(HostId(victim));
    world.pass(30_000);
    let stops: Vec<_> = world.ran.iter().filter(|(_, task, _)| task == "stop").collect();
    assert!(stops.is_empty(), "{stops:?}\n{}", world.story());
}

#[test]
fn a_clean_up_does_not_forget_what_runs_on_a_host_without_its_daemon() {
    let mut world = World::new(3, VMS);
    world.until("all run", vms_run);
    world.pass(2_000);
    let host = running_on(&world, "vm1")[0];
    world.kill_daemon(HostId(host));
    world.pass(3_000);
    let other = if host == 1 { 2 } else { 1 };
    world.ask(other, Request::Cleanup { resource: "vm1".to_string(), host: None, failures: None });
    world.pass(5_000);
    assert_eq!(running_on(&world, "vm1"), [host], "{}", world.story());
}

#[test]
fn a_host_that_asked_to_leave_leaves_although_the_view_changed() {
    let no_fencing = r#"<crm_config><cluster_property_set id="o"><nvpair id="o1" name="stonith-enabled" value="false"/></cluster_property_set></crm_config>"#;
    let cib = EMPTY.replace("<crm_config/>", no_fencing);
    let mut world = World::with(3, &cib, |settings| {
        settings.order_delay = Span::exactly(100);
        settings.lose_in_flight = PerMille(1000);
    });
    world.until("a cluster", |world| all_synchronised(world, &[1, 2, 3]));
    world.pass(5_000);
    world.power_off(HostId(2));
    let request = world.ask(3, Request::Shutdown);
    world.until("an answer", |world| world.replies.contains_key(&request));
    assert_eq!(world.replies[&request], Reply::Done { note: None });
}

#[test]
fn a_daemon_that_was_killed_while_it_left_stays_when_it_is_started_again() {
    let mut world = World::new(3, VMS);
    world.until("all run", |world| settled(world, 1) && running_on(world, "vm1").len() == 1);
    let leaves = |world: &World| {
        let record = &world.node(1).replica().hosts[&HostId(3)];
        record.status.attributes.contains_key("shutdown")
    };
    world.ask(3, Request::Shutdown);
    world.until("it leaves", leaves);
    world.kill_daemon(HostId(3));
    world.pass(1_000);
    world.start_daemon(HostId(3));
    world.until("it is back", |world| all_synchronised(world, &[1, 2, 3]) && settled(world, 1));
    world.pass(30_000);
    assert!(all_synchronised(&world, &[1, 2, 3]) && !leaves(&world), "{}", world.story());
}

/// If a resource may be running on a host whose daemon is down, plans leave that resource alone on all hosts.
#[test]
fn a_host_does_not_leave_while_plans_leave_alone_what_it_runs() {
    let there = r#"<constraints><rsc_location id="l1" rsc="vm1" node="host2" score="100"/></constraints>"#;
    let mut world = World::new(3, &VMS.replace("<constraints/>", there));
    world.until("all run", |world| settled(world, 1) && running_on(world, "vm1") == [2]);
    world.agents.fail(3, "vm1", "monitor", 1);
    let managed = |value: &str| {
        let (resource, name) = ("vm1".to_string(), "is-managed".to_string());
        let edits = vec![Edit::ResourceMeta { resource, name, value: Some(value.to_string()) }];
        Request::Change { edits, without_quorum: false, origin: "a test".to_string(), written: None }
    };
    world.ask(1, managed("false"));
    world.pass(1_000);
    let (resource, host) = ("vm1".to_string(), Some("host3".to_string()));
    world.ask(1, Request::Cleanup { resource, host, failures: None });
    let is_reported = |event: &Event| {
        event.kind.as_str() == "result" && event.subject == "vm1" && event.text.contains("status 1")
    };
    world.until("nobody knows whether it runs on host3", |world| world.events.iter().any(is_reported));
    world.pass(1_000);
    world.kill_daemon(HostId(3));
    world.ask(1, managed("true"));
    world.pass(1_000);
    world.ask(2, Request::Shutdown);
    world.until("it leaves", |world| world.exits.iter().any(|(host, _)| *host == 2));
    assert!(!world.runs(2, "vm1"), "{}", world.story());
    world.until("it runs elsewhere", |world| running_on(world, "vm1") == [1]);
}

#[test]
fn the_wait_at_the_start_begins_with_quorum() {
    let mut world = World::new(3, VMS);
    world.until("a cluster", |world| all_synchronised(world, &[1, 2, 3]));
    world.pass(5_000);
    for host in 1..=3 {
        world.power_off(HostId(host));
    }
    world.pass(1_000);
    for (host, later_ms) in [(1, 25_000), (2, 2_000), (3, 30_000)] {
        world.boot(HostId(host));
        world.pass(later_ms);
    }
    let fenced = world.events.iter().filter(|event| event.kind.as_str() == "fence-start").count();
    assert_eq!(fenced, 0, "{}", world.story());
}

#[test]
fn a_member_of_a_view_is_not_taken_for_off_afterwards() {
    let cib = hafen_cib::Cib::parse(EMPTY).expect("a CIB");
    let hosts: BTreeMap<HostId, String> = (1..=3).map(|host| (HostId(host), format!("host{host}"))).collect();
    let mut replica = Replica::new(cib, Lineage::default(), &hosts);
    let view = |sequence: u64, hosts: &[u32]| View {
        ring: RingId { sequence, representative: HostId(1) },
        sequence: 1,
        hosts: hosts.iter().map(|&host| HostId(host)).collect(),
        members: hosts.iter().map(|&host| (HostId(host), Incarnation(sequence))).collect(),
    };
    replica.proven_off(HostId(3), None, ProofLevel::OffVerified);
    replica.enter_view(&view(1, &[1, 2, 3]));
    replica.enter_view(&view(2, &[1, 2]));
    assert!(matches!(replica.hosts[&HostId(3)].state(), HostState::Unclean { .. }));
}
