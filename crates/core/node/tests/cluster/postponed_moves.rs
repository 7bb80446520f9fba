//! A VM that moves while an instance of its pool restarts elsewhere.

use hafen_api::{Edit, Request};
use hafen_protocol::HostId;

use crate::settled;
use crate::world::World;

/// Returns a cluster in which `db` prefers host2 and `web` prefers host1. Both need the clone of `pool`, which needs that of `locks`.
fn running() -> World {
    let clone = |name: &str| {
        format!(
            r#"<clone id="{name}-clone"><meta_attributes id="{name}-m"><nvpair id="{name}-i" name="interleave" value="true"/></meta_attributes>
            <primitive id="{name}" class="ocf" provider="test" type="fs">
            <operations><op id="{name}-monitor" name="monitor" interval="10s"/></operations></primitive></clone>"#
        )
    };
    let vm = |name: &str| {
        format!(
            r#"<primitive id="{name}" class="ocf" provider="hafen" type="libvirt">
            <meta_attributes id="{name}-m"><nvpair id="{name}-a" name="allow-migrate" value="true"/></meta_attributes></primitive>"#
        )
    };
    let needs = |then: &str, first: &str| {
        format!(
            r#"<rsc_order id="{then}-after" first="{first}" then="{then}"/>
            <rsc_colocation id="{then}-with" rsc="{then}" with-rsc="{first}" score="INFINITY"/>"#
        )
    };
    let resources = [clone("locks"), clone("pool"), vm("db"), vm("web")].concat();
    let links =
        [needs("pool-clone", "locks-clone"), needs("db", "pool-clone"), needs("web", "pool-clone")].concat();
    let cib = format!(
        r#"<cib validate-with="pacemaker-4.0" admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config>
        <cluster_property_set id="o"><nvpair id="o-s" name="stonith-enabled" value="false"/>
        <nvpair id="o-d" name="drain-timeout" value="30s"/><nvpair id="o-f" name="start-failure-is-fatal" value="false"/>
        </cluster_property_set></crm_config><nodes/><resources>{resources}</resources><constraints>{links}
        <rsc_location id="db-home" rsc="db" node="host2" score="50"/><rsc_location id="db-next" rsc="db" node="host1" score="20"/>
        <rsc_location id="web-home" rsc="web" node="host1" score="50"/></constraints></configuration><status/></cib>"#
    );
    let mut world = World::new(3, &cib);
    world.until("all run", |world| world.runs(2, "db") && world.runs(1, "web") && settled(world, 3));
    world.ran.clear();
    world
}

fn standby(host: u32, value: &str) -> Edit {
    Edit::NodeAttribute { node: format!("host{host}"), name: "standby".into(), value: Some(value.into()) }
}

fn change(world: &mut World, edits: Vec<Edit>) {
    world.ask(3, Request::Change { edits, without_quorum: false, origin: "test".to_owned(), written: None });
}

fn count(world: &World, task: &str, resource: &str) -> usize {
    world.ran.iter().filter(|(_, own_task, own)| own_task == task && own == resource).count()
}

#[track_caller]
fn assert_migrated(world: &World, vm: &str) {
    assert_eq!((count(world, "migrate_to", vm), count(world, "start", vm)), (1, 0), "{:?}", world.ran);
}

#[test]
fn a_fail_back_waits_for_the_recovery_of_the_pool() {
    let mut world = running();
    world.ask(2, Request::Shutdown);
    world.until("host2 has left", |world| !world.exits.is_empty() && settled(world, 3));
    world.power_off(HostId(2));
    world.ran.clear();
    world.agents.fail(2, "pool", "monitor", 1);
    world.boot(HostId(2));
    world.until("the pool is stopped", |world| count(world, "stop", "pool") == 1);
    world.agents.work(2, "pool", "monitor");
    world.until("db is back", |world| world.runs(2, "db") && settled(world, 3));
    assert_migrated(&world, "db");
}

#[test]
fn a_standby_waits_for_an_instance_that_starts_on_another_host() {
    let mut world = running();
    change(&mut world, vec![standby(3, "on")]);
    world.until("host3 is empty", |world| world.active(3).is_empty() && settled(world, 3));
    change(&mut world, vec![standby(1, "on"), standby(3, "off")]);
    world.until("host1 is empty", |world| world.active(1).is_empty() && settled(world, 3));
    assert_migrated(&world, "web");
}

#[test]
fn a_shutdown_waits_for_the_recovery_of_what_the_pool_needs() {
    let mut world = running();
    world.monitor_finds(3, "locks_monitor_10000", 1);
    world.ask(1, Request::Shutdown);
    world.until("host1 has left", |world| !world.exits.is_empty());
    assert_migrated(&world, "web");
    let on_host1 = world.ran.iter().filter(|(host, task, _)| *host == 1 && task == "stop");
    assert_eq!(on_host1.map(|(_, _, id)| id.as_str()).collect::<Vec<_>>(), ["web", "pool", "locks"]);
}

#[test]
fn a_vm_stops_before_its_own_failed_pool_while_the_others_wait() {
    let mut world = running();
    world.monitor_finds(2, "pool_monitor_10000", 1);
    change(&mut world, vec![standby(1, "on")]);
    world.until("host1 is empty", |world| world.active(1).is_empty() && settled(world, 3));
    assert_migrated(&world, "web");
    let on_host2 = world.ran.iter().filter(|(host, task, _)| *host == 2 && task == "stop");
    assert_eq!(on_host2.map(|(_, _, id)| id.as_str()).collect::<Vec<_>>(), ["db", "pool"]);
}

/// Adds a constraint, fails the pool of `db` and drains the host of `web`.
fn drained_beside_failure(constraint: &str) -> World {
    let mut world = running();
    change(&mut world, vec![Edit::Create { section: "constraints".into(), xml: constraint.into() }]);
    world.pass(1000);
    world.monitor_finds(2, "pool_monitor_10000", 1);
    change(&mut world, vec![standby(1, "on")]);
    world.until("host1 is empty", |world| world.active(1).is_empty() && settled(world, 3));
    world
}

#[test]
fn a_vm_waits_while_one_that_it_avoids_restarts() {
    let apart = r#"<rsc_colocation id="apart" rsc="web" with-rsc="db" score="-INFINITY"/>"#;
    assert_migrated(&drained_beside_failure(apart), "web");
}

#[test]
fn a_vm_stops_before_one_on_another_host_that_it_is_ordered_after() {
    let world = drained_beside_failure(r#"<rsc_order id="after" first="db" then="web"/>"#);
    let stops = world.ran.iter().filter(|(_, task, _)| task == "stop").map(|(_, _, id)| id.as_str());
    assert_eq!(stops.take(2).collect::<Vec<_>>(), ["web", "db"]);
}

#[test]
fn a_pool_that_never_recovers_delays_a_shutdown_only_until_the_drain_timeout() {
    let mut world = running();
    world.agents.fail(3, "pool", "start", 1);
    world.agents.slow.insert(("pool".into(), "start".into()), 500);
    world.monitor_finds(3, "pool_monitor_10000", 1);
    world.ask(1, Request::Shutdown);
    world.pass(20_000);
    assert!(world.runs(1, "web"), "{:?}", world.ran);
    world.pass(100_000);
    assert!(!world.exits.is_empty(), "{}", world.story());
}
