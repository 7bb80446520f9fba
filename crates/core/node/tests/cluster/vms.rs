//! Order and pace of VM operations: after a power cut, in a drain, and when all hosts shut down.

use hafen_api::{AttributeMode, Edit, Request, ResourceState};
use hafen_node::api::{CopyResult, Input};
use hafen_protocol::HostId;
use hafen_scheduler::SHUTDOWN_ALL;
use hafen_vm_config::{DomainListing, PauseReason};

use crate::world::World;
use crate::{property, recovery, running_on, settled};

const NAMES: [&str; 4] = ["low", "plain", "high", "needed"];

/// Returns a cluster with four VMs that prefer host1. `high` starts after `needed`, which has the lowest priority.
fn cluster(properties: &[(&str, &str)]) -> World {
    let pairs = |owner: &str, pairs: &[(&str, &str)]| -> String {
        let pair = |(name, value): &(&str, &str)| {
            format!(r#"<nvpair id="{owner}-{name}" name="{name}" value="{value}"/>"#)
        };
        pairs.iter().map(pair).collect()
    };
    let (mut resources, mut constraints) = (String::new(), String::new());
    for (name, priority) in NAMES.into_iter().zip(["-5", "0", "10", "-9"]) {
        let migrates = if name == "low" { "false" } else { "true" };
        let meta =
            pairs(name, &[("priority", priority), ("allow-migrate", migrates), ("resource-stickiness", "1")]);
        resources += &format!(
            r#"<primitive id="{name}" class="ocf" provider="hafen" type="libvirt"><meta_attributes id="{name}-m">{meta}</meta_attributes>
            <operations><op id="{name}-to" name="migrate_to" interval="0" timeout="600s"/></operations></primitive>"#
        );
        constraints += &format!(r#"<rsc_location id="{name}-home" rsc="{name}" node="host1" score="50"/>"#);
    }
    let properties = pairs("o", &[properties, &[("stonith-enabled", "false")]].concat());
    let cib = format!(
        r#"<cib validate-with="pacemaker-4.0" admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config>
        <cluster_property_set id="o">{properties}</cluster_property_set></crm_config><nodes/><resources>{resources}</resources>
        <constraints>{constraints}<rsc_order id="order" first="needed" then="high" kind="Optional"/></constraints>
        </configuration><status/></cib>"#
    );
    World::new(3, &cib)
}

fn all_run(world: &World) -> bool {
    NAMES.iter().all(|name| running_on(world, name).len() == 1)
}

fn running(properties: &[(&str, &str)]) -> World {
    let mut world = cluster(properties);
    world.until("all run", |world| all_run(world) && settled(world, 2));
    world.ran.clear();
    world
}

fn done(world: &World, wanted: &str) -> Vec<String> {
    world.ran.iter().filter(|(_, task, _)| task == wanted).map(|(_, _, resource)| resource.clone()).collect()
}

fn drained(world: &World) -> Vec<&str> {
    world
        .events
        .iter()
        .filter(|one| one.kind.as_str() == "drain" && one.host == "host1")
        .map(|one| one.text.as_str())
        .collect()
}

#[test]
fn vms_start_by_priority_and_dependencies_and_no_more_at_once_than_the_limit() {
    let mut world = cluster(&[("vm-start-limit", "2"), ("vm-boot-time", "30s")]);
    world.until("the first ones", |world| done(world, "start").len() == 2);
    world.pass(25_000);
    assert_eq!(done(&world, "start"), ["needed", "high"]);
    world.until("all run", all_run);
    assert_eq!(done(&world, "start"), ["needed", "high", "plain", "low"]);
}

#[test]
fn a_drain_migrates_first_and_within_the_limit_then_stops_the_rest_and_says_why() {
    let mut world = running(&[("migration-limit", "1")]);
    world.agents.takes_ms = Some(2000);
    world.ask(1, Request::Shutdown);
    world.pass(1500);
    assert_eq!((done(&world, "migrate_to").len(), done(&world, "stop").len()), (1, 0));
    world.until("host1 has left", |world| !world.exits.is_empty() && all_run(world));
    let last_migration = world.ran.iter().rposition(|(_, task, _)| task == "migrate_to");
    let stop = world.ran.iter().position(|(_, task, resource)| task == "stop" && resource == "low");
    assert!(last_migration < stop && done(&world, "migrate_to").len() == 3, "{:?}", world.ran);
    assert_eq!(drained(&world), ["low cannot leave host1 live and is shut down: allow-migrate is not set"]);
}

#[test]
fn after_the_drain_timeout_the_rest_is_shut_down() {
    let mut world = running(&[("migration-limit", "1"), ("drain-timeout", "10s")]);
    world.agents.takes_ms = Some(12_000);
    world.ask(1, Request::Shutdown);
    world.pass(120_000);
    assert!(!world.exits.is_empty() && all_run(&world), "{}", world.story());
    assert_eq!((done(&world, "migrate_to").len(), done(&world, "start").len()), (1, 3));
    assert_eq!(drained(&world).iter().filter(|text| text.ends_with("drain-timeout has passed")).count(), 2);
}

#[test]
fn all_hosts_shut_down_in_reverse_order_and_all_starts_again_at_power_on() {
    let mut world = running(&[]);
    world.agents.takes_ms = Some(1000);
    for host in 1..=3 {
        let (name, value) = (SHUTDOWN_ALL.to_owned(), Some("poweroff".to_owned()));
        world.ask(
            host,
            Request::SetAttribute {
                host: None,
                name,
                value,
                dampen_ms: None,
                mode: AttributeMode::default(),
            },
        );
    }
    world.pass(1500);
    assert_eq!(world.node(2).shutdown_due(), None, "host1 still needs its vote");
    world.until("it is due", |world| (1..=3).all(|host| world.node(host).shutdown_due() == Some("poweroff")));
    assert_eq!(done(&world, "stop"), ["high", "needed", "low", "plain"]);
    (1..=3).for_each(|host| _ = world.ask(host, Request::Shutdown));
    world.until("all have left", |world| world.exits.len() == 3);
    assert!(world.ran.iter().all(|(_, task, _)| task == "stop"), "{:?}", world.ran);
    (1..=3).for_each(|host| world.power_off(HostId(host)));
    (1..=3).for_each(|host| world.boot(HostId(host)));
    world.until("all run", all_run);
}

#[test]
fn a_step_of_the_clock_does_not_end_a_drain() {
    let mut world = running(&[("migration-limit", "1")]);
    world.agents.takes_ms = Some(3_000);
    world.ask(1, Request::Shutdown);
    world.pass(1_000);
    world.epoch_ms += 3_600_000;
    world.until("host1 has left", |world| !world.exits.is_empty());
    assert_eq!(done(&world, "migrate_to").len(), 3, "{}", world.story());
}

#[test]
fn by_default_a_host_migrates_two_vms_at_a_time() {
    for (properties, at_once) in [(&[][..], 2), (&[("migration-limit", "-1")], 3)] {
        let mut world = running(&[properties, &[("node-action-limit", "8")]].concat());
        let edits = vec![Edit::Delete { id: "order".to_owned(), missing_ok: false }];
        world.ask(
            1,
            Request::Change { edits, without_quorum: false, origin: "test".to_owned(), written: None },
        );
        world.pass(3000);
        world.agents.takes_ms = Some(5000);
        world.ask(1, Request::Shutdown);
        world.pass(3000);
        assert_eq!(done(&world, "migrate_to").len(), at_once, "{}", world.story());
    }
}

#[test]
fn a_vm_does_not_arrive_before_one_that_it_must_avoid_has_left() {
    let mut world = running(&[]);
    let change = |world: &mut World, constraints: &[String]| {
        let edits = constraints
            .iter()
            .map(|xml| Edit::Create { section: "constraints".to_owned(), xml: xml.clone() })
            .collect();
        world.ask(
            1,
            Request::Change { edits, without_quorum: false, origin: "test".to_owned(), written: None },
        );
    };
    let place = |vm: &str, host: &str, score: u32| {
        format!(r#"<rsc_location id="{vm}-{host}" rsc="{vm}" node="{host}" score="{score}"/>"#)
    };
    let apart = r#"<rsc_colocation id="apart" rsc="plain" with-rsc="high" score="-INFINITY"/>"#.to_owned();
    change(&mut world, &[place("plain", "host2", 100), apart]);
    world.until("they are apart", |world| done(world, "migrate_from") == ["plain"] && settled(world, 2));
    world.ran.clear();
    world.agents.takes_ms = Some(5000);
    change(&mut world, &[place("plain", "host3", 9000), place("high", "host2", 9000)]);
    world.pass(3000);
    assert_eq!(done(&world, "migrate_to"), ["plain"], "{}", world.story());
    world.until("both have moved", |world| done(world, "migrate_from") == ["plain", "high"]);
}

#[test]
fn every_host_shows_a_paused_vm_as_paused() {
    let mut world = running(&[]);
    world.input(HostId(1), Input::Copies(CopyResult::Ready));
    for pause in [Some(PauseReason::User), None] {
        world.pass(6000);
        let paused = pause.map(|pause| ("plain".to_owned(), pause)).into_iter().collect();
        world.input(
            HostId(1),
            Input::Copies(CopyResult::Listed(Some(DomainListing { paused, ..DomainListing::default() }))),
        );
        world.pass(1000);
        let shown: Vec<_> =
            world.status(2).resources.into_iter().map(|one| (one.state, one.paused)).collect();
        assert_eq!(shown, [None, pause, None, None].map(|pause| (hafen_api::ResourceState::Running, pause)));
    }
}

#[test]
fn a_vm_is_unknown_until_its_failed_migration_is_recovered() {
    let mut world = recovery::cluster("");
    world.agents.slow.insert(("a".to_owned(), "migrate_to".to_owned()), 5_000);
    world.agents.fail(1, "a", "migrate_to", 1);
    recovery::move_to(&mut world, "a", 2);
    world.until("the migration begins", |world| done(world, "migrate_to") == ["a"]);
    world.ask(1, property("maintenance-mode", "true"));
    world.pass(60_000);
    let report = |world: &mut World| world.status(1).resources.into_iter().find(|one| one.id == "a").unwrap();
    assert_eq!(report(&mut world).state, ResourceState::Unknown, "{}", world.story());
    assert_eq!(report(&mut world).reason, "its migration to host2 has failed, so it may run there");

    world.ask(1, property("maintenance-mode", "false"));
    world.pass(60_000);
    assert_eq!(report(&mut world).state, ResourceState::Running, "{}", world.story());
    assert_eq!(running_on(&world, "a"), [2]);
}
