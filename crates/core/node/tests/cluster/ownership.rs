//! The ownership ledger in a cluster: erased history, failed probes and absent daemons must not cause a second start.

use hafen_api::{Advice, Edit, Reply, Request};
use hafen_protocol::HostId;

use crate::world::World;
use crate::{VMS, property, running_on, settled};

const ON_HOST3: &str =
    r#"<constraints><rsc_location id="l" rsc="vm1" node="host3" score="100"/></constraints>"#;

fn vm1_on_host3(cib: &str) -> World {
    let mut world = World::new(3, &cib.replace("<constraints/>", ON_HOST3));
    world.until("vm1 runs", |world| settled(world, 1) && running_on(world, "vm1") == [3]);
    world
}

fn ask(world: &mut World, body: Request) {
    world.ask(1, body);
    world.pass(3_000);
}

fn edit(edit: Edit) -> Request {
    Request::Change { edits: vec![edit], without_quorum: false, origin: "a test".to_owned(), written: None }
}

fn refresh(resource: &str, host: Option<&str>) -> Request {
    Request::Cleanup { resource: resource.to_owned(), host: host.map(str::to_owned), failures: None }
}

fn stop_hafen(world: &mut World, host: u32) {
    world.ask(host, Request::Shutdown);
    world.until("the daemon ends", |world| world.exits.iter().any(|(exited, _)| *exited == host));
}

fn count(world: &World, task: &str, resource: &str) -> usize {
    world.ran.iter().filter(|(_, done, to)| done == task && to == resource).count()
}

fn assert_warns(world: &mut World, text: &str) {
    let warnings = world.status(2).warnings;
    assert!(warnings.iter().any(|line| line.contains(text)), "{warnings:?}\n{}", world.story());
}

#[test]
fn no_instance_is_promoted_while_the_promoted_one_is_refreshed_and_its_daemon_is_away() {
    let clone = r#"<clone id="dbs"><meta_attributes id="dbs-m"><nvpair id="dbs-p" name="promotable" value="true"/>
</meta_attributes><primitive id="db" class="ocf" provider="test" type="db"/></clone></resources>"#;
    let mut world = vm1_on_host3(&VMS.replace("</resources>", clone));
    for (node, score) in [("host3", "100"), ("host2", "10")] {
        let (node, name, value) = (node.to_owned(), "master-db".to_owned(), Some(score.to_owned()));
        ask(&mut world, edit(Edit::NodeAttribute { node, name, value }));
    }
    assert!(world.ran.contains(&(3, "promote".to_owned(), "db".to_owned())), "{}", world.story());
    world.agents.takes_ms = Some(8_000);
    ask(&mut world, refresh("db", Some("host3")));
    world.agents.takes_ms = None;
    world.kill_daemon(HostId(3));
    world.pass(10_000);
    assert_eq!(count(&world, "promote", "db"), 1, "{}", world.story());
    assert_warns(&mut world, "db may be promoted on host3. Start hafen on host3");
    world.start_daemon(HostId(3));
    world.until("it settles", |world| settled(world, 1));
    assert_eq!((count(&world, "promote", "db"), count(&world, "demote", "db")), (1, 0), "{}", world.story());
    assert!(world.status(2).failed_operations.is_empty(), "a refusal is no failure");
}

#[test]
fn a_host_that_leaves_after_a_failed_probe_keeps_the_resource() {
    let mut world = vm1_on_host3(VMS);
    ask(&mut world, property("maintenance-mode", "true"));
    world.agents.fail(3, "vm1", "monitor", 1);
    ask(&mut world, refresh("vm1", None));
    stop_hafen(&mut world, 3);
    ask(&mut world, property("maintenance-mode", "false"));
    world.pass(60_000);
    assert_eq!(running_on(&world, "vm1"), [3], "{}", world.story());
    let status = world.status(1);
    let vm1 = status.resources.iter().find(|resource| resource.id == "vm1").expect("vm1");
    assert!(vm1.state.as_str() == "unknown" && vm1.reason.contains("host3"), "{vm1:?}");
}

#[test]
fn an_agent_that_is_uninstalled_under_its_resource_does_not_set_it_free() {
    let mut world = vm1_on_host3(VMS);
    world.agents.fail(3, "vm1", "monitor", 5);
    ask(&mut world, refresh("vm1", None));
    world.pass(40_000);
    assert_eq!(running_on(&world, "vm1"), [3], "{}", world.story());
    assert_warns(&mut world, "vm1 may be running on host3. Check vm1 and its agent on host3");
    world.agents.work(3, "vm1", "monitor");
    world.dies(3, "vm1");
    world.pass(90_000);
    assert_eq!(running_on(&world, "vm1").len(), 1, "a later probe clears the claim: {}", world.story());
}

#[test]
fn a_host_leaves_cleanly_after_its_unmanaged_resource_has_ended() {
    let mut world = vm1_on_host3(VMS);
    let (resource, name, value) = ("vm1".to_owned(), "is-managed".to_owned(), Some("false".to_owned()));
    ask(&mut world, edit(Edit::ResourceMeta { resource, name, value }));
    world.monitor_finds(3, "vm1_monitor_10000", 7);
    stop_hafen(&mut world, 3);
    world.pass(1_000);
    assert_eq!(world.status(1).hosts[2].reason, "it left in good order", "{}", world.story());
}

#[test]
fn an_outdated_record_of_a_stopped_host_starts_and_stops_nothing() {
    let mut world = vm1_on_host3(&VMS.replace(r#"id="vm2""#, r#"id="idle""#));
    let role = |role: &str| {
        let (resource, name, value) = ("idle".to_owned(), "target-role".to_owned(), Some(role.to_owned()));
        edit(Edit::ResourceMeta { resource, name, value })
    };
    ask(&mut world, role("Stopped"));
    ask(&mut world, property("maintenance-mode", "true"));
    stop_hafen(&mut world, 3);
    // Host1 is disconnected while the resource is started by hand on host3. Afterwards only host1's stale record of host3 is
    // left.
    world.lose_bus(1, "it was left out");
    world.appears(3, "idle");
    world.kill_daemon(HostId(2));
    world.restore_bus(1);
    world.pass(3_000);
    world.start_daemon(HostId(2));
    world.pass(5_000);
    ask(&mut world, role("Started"));
    world.fencing_fails = true;
    ask(&mut world, property("maintenance-mode", "false"));
    world.pass(60_000);
    assert!(!world.status(1).protection.iter().any(|gap| gap.what.contains("maintenance")));
    assert_eq!(running_on(&world, "idle"), [3], "{}", world.story());
}

#[test]
fn a_start_waits_until_all_members_have_acknowledged_it() {
    let mut world = vm1_on_host3(VMS);
    world.hang(2);
    world.monitor_finds(3, "vm1_monitor_10000", 7);
    world.pass(5_000);
    assert_eq!((count(&world, "stop", "vm1"), running_on(&world, "vm1")), (1, vec![]), "{}", world.story());
    world.resume(2);
    world.pass(100);
    assert_eq!(running_on(&world, "vm1"), [3], "{}", world.story());
}

#[test]
fn two_resources_for_one_vm_start_once() {
    let domain = "<domain type='kvm'><name>web</name><uuid>7b1f0c1e-0000-4000-8000-000000000001</uuid>\
                  <memory unit='MiB'>64</memory></domain>";
    let (name, packed) = (hafen_vm_config::DEFINITION, hafen_vm_config::pack(domain));
    let resource = |id: &str, host: u32| {
        format!(
            r#"<primitive id="{id}" class="ocf" provider="hafen" type="libvirt"><meta_attributes id="{id}-m">
<nvpair id="{id}-d" name="{name}" value="{packed}"/></meta_attributes></primitive>
|<rsc_location id="{id}-l" rsc="{id}" node="host{host}" score="100"/>"#
        )
    };
    let mut cib = VMS.replace("<constraints/>", "<constraints></constraints>");
    for both in [resource("web", 1), resource("double", 2)] {
        let (primitive, location) = both.split_once('|').expect("two parts");
        cib = cib.replace("</resources>", &format!("{primitive}</resources>"));
        cib = cib.replace("</constraints>", &format!("{location}</constraints>"));
    }
    let mut world = World::new(3, &cib);
    world.pass(10_000);
    assert_eq!(count(&world, "start", "web") + count(&world, "start", "double"), 1, "{}", world.story());
    assert_warns(&mut world, "the same VM may be running on host");
}

#[test]
fn a_confirmation_is_refused_and_not_advised_for_a_host_in_the_ring() {
    let mut world = vm1_on_host3(VMS);
    world.fencing_fails = true;
    world.kill_daemon(HostId(3));
    world.pass(40_000);
    assert_eq!(world.status(1).advice, [Advice::Restart { host: "host3".to_owned() }]);
    let request = world.ask(1, Request::ConfirmOff { host: "host3".to_owned(), origin: "a test".to_owned() });
    world.pass(5_000);
    assert!(matches!(&world.replies[&request], Reply::Failed(failure) if failure.kind.as_str() == "present"));
    assert_eq!(running_on(&world, "vm1"), [3], "{}", world.story());
}

#[test]
fn a_minority_with_only_watchdogs_does_not_proceed_without_the_majority() {
    let mut world = World::new(3, crate::EMPTY);
    world.until("a cluster", |world| settled(world, 1));
    ask(&mut world, property("stonith-watchdog-timeout", "30s"));
    (2..=3).for_each(|host| world.power_off(HostId(host)));
    world.pass(10_000);
    assert!(!world.status(1).advice.iter().any(|advice| matches!(advice, Advice::ProceedWithout { .. })));
    let request =
        world.ask(1, Request::ProceedWithout { host: "host2".to_owned(), origin: "a test".to_owned() });
    assert!(
        matches!(&world.replies[&request], Reply::Failed(failure) if failure.message.contains("watchdog"))
    );
}

/// Stops Hafen on host2, where vm1 was started by hand, while the cluster still waits for host3.
fn stopped_before_the_first_plan(cib: &str, fencing_fails: bool) -> World {
    let mut world = World::dark(3, cib, |_| ());
    world.fencing_fails = fencing_fails;
    (1..=2).for_each(|host| world.boot(HostId(host)));
    world.appears(2, "vm1");
    world.agents.slow.insert(("vm1".to_owned(), "monitor".to_owned()), 2_000);
    world.pass(5_000);
    world.ask(2, Request::Shutdown);
    world.pass(1_000);
    world.boot(HostId(3));
    world.pass(90_000);
    assert_eq!(world.status(1).hosts[1].reason, "it left in good order", "{}", world.story());
    world
}

#[test]
fn a_host_that_stops_hafen_at_once_is_probed_before_it_counts_as_off() {
    let world = stopped_before_the_first_plan(VMS, false);
    assert!(matches!(running_on(&world, "vm1")[..], [1 | 3]), "{}", world.story());
}

#[test]
fn a_host_is_probed_and_leaves_while_unfencing_fails() {
    let meta = r#"<meta_attributes id="switch-m"><nvpair id="switch-p" name="provides" value="unfencing"/></meta_attributes>"#;
    let cib = VMS.replace(r#"type="fence_test">"#, &format!(r#"type="fence_test">{meta}"#));
    let world = stopped_before_the_first_plan(&cib, true);
    assert_eq!((count(&world, "stop", "vm1"), running_on(&world, "vm1")), (1, vec![]), "{}", world.story());
    assert!(world.story().contains("fences host3 (on) (it must be unfenced"), "{}", world.story());
}

#[test]
fn a_host_that_stops_hafen_before_the_cluster_starts_does_not_count_as_off() {
    let mut world = World::dark(5, VMS, |_| ());
    world.fencing_fails = true;
    (1..=2).for_each(|host| world.boot(HostId(host)));
    world.pass(5_000);
    world.appears(2, "vm1");
    stop_hafen(&mut world, 2);
    world.pass(5_000);
    (3..=5).for_each(|host| world.boot(HostId(host)));
    world.pass(120_000);
    assert_eq!(running_on(&world, "vm1"), [2], "{}", world.story());
}
