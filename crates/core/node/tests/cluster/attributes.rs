//! Tests transient attributes, which behave as with attrd.

use hafen_api::{AttributeMode, AttributeReport, Edit, Reply, Request};
use hafen_protocol::HostId;

use crate::world::World;
use crate::{EMPTY, VMS, running_on, settled};

fn set(name: &str, value: Option<&str>, dampen_ms: Option<u64>) -> Request {
    let (name, value) = (name.to_string(), value.map(str::to_string));
    Request::SetAttribute { host: None, name, value, dampen_ms, mode: AttributeMode::Value }
}

fn query(world: &mut World, name: &str) -> Vec<AttributeReport> {
    let request = world.ask(3, Request::QueryAttribute { name: Some(name.to_string()), host: None });
    match world.replies.remove(&request) {
        Some(Reply::Attributes { attributes }) => attributes,
        other => panic!("{other:?}"),
    }
}

/// Returns the effective value of an attribute: the one in the host's status, as host2 sees it.
fn counts(world: &World, host: u32, name: &str) -> Option<String> {
    world.node(2).replica().hosts[&HostId(host)].status.attributes.get(name).cloned()
}

fn cluster() -> World {
    let mut world = World::new(3, EMPTY);
    world.until("a cluster", |world| settled(world, 1));
    world
}

#[test]
fn values_wait_for_each_other_and_count_at_once() {
    let mut world = cluster();
    world.ask(1, set("pingd", Some("1000"), Some(5_000)));
    world.pass(3_000);
    world.ask(3, set("pingd", Some("2000"), Some(5_000)));
    world.pass(1_000);
    assert_eq!((counts(&world, 1, "pingd"), counts(&world, 3, "pingd")), (None, None), "both wait");
    let reported: Vec<_> = query(&mut world, "pingd").into_iter().map(|one| (one.host, one.value)).collect();
    let expected = [("host1", "1000"), ("host3", "2000")];
    assert_eq!(reported, expected.map(|(host, value)| (host.to_string(), Some(value.to_string()))));
    world.until("they count", |world| counts(world, 1, "pingd").is_some());
    assert_eq!(counts(&world, 3, "pingd").as_deref(), Some("2000"), "at the same place of the order");
}

#[test]
fn a_value_that_changes_back_before_it_counts_changes_nothing() {
    let mut world = cluster();
    world.ask(1, set("pingd", Some("1000"), Some(1_000)));
    world.until("it counts", |world| counts(world, 1, "pingd").is_some());
    world.ask(1, set("pingd", Some("0"), None));
    world.pass(500);
    assert_eq!(counts(&world, 1, "pingd").as_deref(), Some("1000"), "the attribute's time holds on");
    world.ask(1, set("pingd", Some("1000"), None));
    world.pass(10_000);
    assert_eq!(counts(&world, 1, "pingd").as_deref(), Some("1000"));
}

#[test]
fn a_value_that_never_rests_counts_in_the_end() {
    let mut world = cluster();
    for round in 0..20 {
        world.ask(1, set("busy", Some(&round.to_string()), Some(1_000)));
        world.pass(500);
    }
    assert!(counts(&world, 1, "busy").is_some());
}

#[test]
fn without_a_time_a_value_counts_now() {
    let mut world = cluster();
    let request = world.ask(1, set("now", Some("1"), None));
    world.until("an answer", |world| world.replies.contains_key(&request));
    world.until("it counts", |world| counts(world, 1, "now").is_some());
    world.ask(1, set("now", Some("value++"), None));
    world.ask(1, set("now", Some("now+=5"), None));
    world.until("it is seven", |world| counts(world, 1, "now").as_deref() == Some("7"));
    world.ask(1, set("val", Some("value++"), None));
    world.until("a name that `value` begins with counts too", |world| {
        counts(world, 1, "val").as_deref() == Some("1")
    });
    world.ask(1, set("now", None, None));
    world.until("it is gone", |world| counts(world, 1, "now").is_none());
    assert!(query(&mut world, "now").is_empty());
}

#[test]
fn another_time_lets_a_waiting_value_count() {
    let mut world = cluster();
    world.ask(1, set("slow", Some("1"), Some(600_000)));
    world.pass(60_000);
    assert_eq!(counts(&world, 1, "slow"), None);
    let (name, mode) = ("slow".to_string(), AttributeMode::Dampening);
    world.ask(1, Request::SetAttribute { host: None, name, value: None, dampen_ms: Some(0), mode });
    world.until("it counts", |world| counts(world, 1, "slow").is_some());
}

#[test]
fn what_waits_survives_the_daemon_and_the_coordinator() {
    let mut world = cluster();
    world.ask(2, set("kept", Some("1"), Some(4_000)));
    world.pass(1_000);
    world.kill_daemon(HostId(2));
    world.pass(100);
    world.start_daemon(HostId(2));
    world.pass(1_000);
    world.kill_daemon(HostId(1));
    world.until("it counts", |world| counts(world, 2, "kept").is_some());
}

#[test]
fn many_updates_are_planned_for_together() {
    let rule = r#"<rsc_location id="away" rsc="vm1"><rule id="away-rule" score="-INFINITY"><expression
        id="away-rule-expression" attribute="away" operation="defined"/></rule></rsc_location></constraints>"#;
    let mut world = World::new(3, &VMS.replace("<constraints/>", &format!("<constraints>{rule}")));
    world.until("all run", |world| settled(world, 1) && !running_on(world, "vm1").is_empty());
    let host = running_on(&world, "vm1")[0];
    world.events.clear();
    for value in 0..20 {
        world.ask(host, set("away", (value % 2 == 1).then_some("1"), None));
        world.ask(host, set("other", Some(&value.to_string()), None));
        world.pass(2);
    }
    world.until("it moved", |world| settled(world, 1) && !running_on(world, "vm1").contains(&host));
    let plans = world.events.iter().filter(|event| event.kind.as_str() == "plan").count();
    assert_eq!(plans, 1, "{}", world.story());
}

#[test]
fn nonsense_is_refused() {
    let mut world = cluster();
    let request = world.ask(1, set("", Some("1"), None));
    let Reply::Failed(failure) = &world.replies[&request] else { panic!("{:?}", world.replies[&request]) };
    assert_eq!(failure.kind.as_str(), "invalid");
    let request = world.ask(1, Request::QueryAttribute { name: None, host: Some("nobody".to_string()) });
    let Reply::Failed(failure) = &world.replies[&request] else { panic!("{:?}", world.replies[&request]) };
    assert_eq!(failure.kind.as_str(), "not-found");
    let request = world.ask(2, Request::WhoAmI);
    let expected = Reply::Host { name: "host2".to_string(), id: 2, cluster: "test".to_string() };
    assert_eq!(world.replies[&request], expected);
}

#[test]
fn a_failure_that_a_new_definition_makes_void_is_forgotten_once() {
    let mut world = World::new(3, VMS);
    world.until("all run", |world| {
        settled(world, 1) && world.runs(1, "vm1") | world.runs(2, "vm1") | world.runs(3, "vm1")
    });
    // The new probe finds it running, which is recorded as an unexpected result.
    world.ask(1, Request::Cleanup { resource: "vm1".to_string(), host: None, failures: None });
    world.pass(2_000);
    world.until("settled", |world| settled(world, 1));
    let edits = vec![Edit::Put {
        section: "resources".to_string(),
        xml: r#"<primitive id="vm1" class="ocf" provider="test" type="vm"><instance_attributes id="vm1-i"><nvpair id="vm1-memory"
            name="memory" value="2048"/></instance_attributes><operations><op id="vm1-m" name="monitor" interval="10s"/></operations>
            </primitive>"#
            .to_string(),
    }];
    let change =
        Request::Change { edits, without_quorum: false, origin: "a test".to_string(), written: None };
    world.ask(1, change);
    world.pass(2_000);
    world.until("settled again", |world| settled(world, 1));
    world.events.clear();
    world.pass(120_000);
    assert!(!world.events.iter().any(|event| event.kind.as_str() == "plan"), "{}", world.story());
}

#[test]
fn the_attributes_of_a_host_are_limited() {
    let mut world = cluster();
    let mut is_taken = |body| {
        let request = world.ask(1, body);
        world.until("an answer", |world| world.replies.contains_key(&request));
        !matches!(world.replies[&request], Reply::Failed(_))
    };
    for (name, delay_ms) in [(&*"n".repeat(2_000), None), ("a\nb", None), ("slow", Some(u64::MAX))] {
        assert!(!is_taken(set(name, Some("1"), delay_ms)), "{name}");
    }
    let large = "v".repeat(60_000);
    let taken = (0..50).take_while(|number| is_taken(set(&format!("a{number}"), Some(&large), None))).count();
    assert_eq!(taken, 34);
    assert!(is_taken(set("a0", Some(&large), None)), "it replaces a value");
    assert!(is_taken(set("a0", None, None)) && is_taken(set("new", Some(&large), None)));
}

#[test]
fn the_status_reads_standby_and_maintenance_as_the_scheduler_does() {
    let mut world = cluster();
    let state = |world: &mut World, host: &str| {
        world.status(3).hosts.into_iter().find(|one| one.name == host).expect("a host").state.to_string()
    };
    for (host, name, value) in [("host1", "standby", "off"), ("host2", "maintenance", "1")] {
        let edit = Edit::NodeAttribute { node: host.into(), name: name.into(), value: Some(value.into()) };
        crate::recovery::change(&mut world, edit);
    }
    world.ask(1, set("standby", Some("Yes"), None));
    world.pass(5_000);
    assert_eq!([state(&mut world, "host1"), state(&mut world, "host2")], ["standby", "maintenance"]);
}
