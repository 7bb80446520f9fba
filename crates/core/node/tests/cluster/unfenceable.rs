//! A host that cannot be fenced, or a node entry that is not a host, does not block the rest of the cluster.

use hafen_api::{Edit, Event, Request};
use hafen_protocol::HostId;

use crate::world::World;
use crate::{VMS, running_on, settled};

/// Returns a cluster of five hosts in which both VMs run.
fn five(cib: &str) -> World {
    let mut world = World::new(5, cib);
    world.until("both run", |world| {
        settled(world, 1) && running_on(world, "vm1").len() == 1 && running_on(world, "vm2").len() == 1
    });
    world
}

#[test]
fn a_host_that_cannot_be_fenced_keeps_no_other_from_it() {
    let cib = VMS.replace("host1 host2 host3", "host1 host2 host3 host4").replace(
        "<constraints/>",
        r#"<constraints><rsc_location id="l1" rsc="vm1" node="host3" score="100"/>
<rsc_location id="l2" rsc="vm2" node="host5" score="100"/></constraints>"#,
    );
    let mut world = five(&cib);
    world.power_off(HostId(5));
    world.pass(40_000);
    assert_eq!(running_on(&world, "vm2"), [0; 0], "no device is for host5: {}", world.story());
    let status = world.status(2);
    let host5 = status.hosts.iter().find(|host| host.name == "host5").expect("host5");
    assert!(host5.reason.contains("could not be fenced"), "{}", host5.reason);
    assert!(status.protection[0].what.contains("switch is for host1"), "{:?}", status.protection);
    assert!(status.protection[0].fix.contains("hafen fence confirm host5"), "{:?}", status.protection);
    assert_eq!(status.waiting_for.as_deref(), Some("host5 to be fenced, or known to be off"));
    let began = world.now_ms;
    world.power_off(HostId(3));
    let fenced = |event: &Event| event.kind.as_str() == "fence-result" && event.subject == "host3";
    world.until("the other one is fenced", |world| world.events.iter().any(fenced));
    assert!(world.now_ms < began + 10_000, "{} ms: {}", world.now_ms - began, world.story());
    // With requires=fencing, nothing starts until all lost hosts are known to be off. Then the VMs start at once.
    let began = world.now_ms;
    let (host, origin) = ("host5".to_string(), "operator".to_string());
    world.ask(1, Request::ConfirmOff { host, origin });
    world.until("all run again", |world| ["vm1", "vm2"].iter().all(|vm| running_on(world, vm).len() == 1));
    assert!(world.now_ms < began + 2_000, "{} ms: {}", world.now_ms - began, world.story());
}

#[test]
fn a_node_that_is_no_host_is_reported_and_not_fenced() {
    let mut world = five(&VMS.replace("host1 host2 host3", "host1 host2 host3 host4 host5"));
    let put = |id: &str| Edit::Put {
        section: "nodes".to_string(),
        xml: format!(r#"<node id="{id}" uname="{id}"/>"#),
    };
    let edits = vec![put("xen1"), put("xen2")];
    let change =
        Request::Change { edits, without_quorum: false, origin: "a text".to_string(), written: None };
    world.ask(1, change);
    world.pass(60_000);
    let fenced = |world: &World| world.events.iter().any(|event| event.kind.as_str().starts_with("fence"));
    assert!(!fenced(&world) && settled(&world, 1), "{}", world.story());
    let warnings = world.status(2).warnings;
    assert!(warnings.iter().any(|line| line.contains("hafen crm node delete xen2")), "{warnings:?}");
    let host = running_on(&world, "vm1")[0];
    world.power_off(HostId(host));
    world.until("it runs elsewhere", |world| running_on(world, "vm1").iter().any(|&other| other != host));
}

/// The removed hosts have the old majority, and would fence the host that continued without them.
#[test]
fn hosts_that_were_removed_begin_nothing_together() {
    let mut world = World::dark(3, VMS, |_| ());
    world.boot(HostId(1));
    world.power_off(HostId(1));
    for host in [2, 3] {
        world.boot(HostId(host));
    }
    for host in [2, 3] {
        world.input(HostId(host), hafen_node::Input::Removed(true));
    }
    world.pass(120_000);
    assert!(world.node(2).replica().hosts.len() > 1 && world.ran.is_empty(), "{}", world.story());
    assert!(!world.events.iter().any(|event| event.kind.as_str() == "fence-start"), "{}", world.story());
    for host in [2, 3] {
        world.input(HostId(host), hafen_node::Input::Removed(false));
    }
    world.until("they begin", |world| !world.ran.is_empty());
}

fn confirm_host5(world: &mut World) {
    world.ask(2, Request::ConfirmOff { host: "host5".to_owned(), origin: "a test".to_owned() });
}

#[test]
fn an_order_to_fence_is_dropped_if_a_confirmation_overtakes_it() {
    let mut world = five(&VMS.replace("host1 host2 host3", "host1 host2 host3 host4 host5"));
    world.fencing_fails = true;
    world.power_off(HostId(5));
    world.until("an attempt has failed", |world| {
        world.events.iter().any(|event| event.kind.as_str() == "fence-failed")
    });
    world.pass(300);
    // The coordinator orders the next attempt before it reads the confirmation.
    world.hang(1);
    world.ask(1, Request::Status);
    confirm_host5(&mut world);
    world.pass(5_000);
    world.events.clear();
    world.resume(1);
    world.until("it settles", |world| settled(world, 1));
    assert!(world.events.iter().all(|event| event.kind.as_str() != "fence-start"), "{}", world.story());
}

#[test]
fn a_fencing_that_waits_for_its_delay_is_called_off_by_a_confirmation() {
    let mut world = five(&VMS.replace("host1 host2 host3", "host1 host2 host3 host4 host5"));
    world.fencing_hangs = true;
    world.power_off(HostId(5));
    world.until("it has begun", |world| !world.node(1).replica().fencings.is_empty());
    let start = world.node(1).replica().fencings.values().next().cloned().expect("a fencing");
    assert!(!world.node(start.by.host.0).is_fencing_needless(&start));
    confirm_host5(&mut world);
    world.pass(1_000);
    assert!(world.node(start.by.host.0).is_fencing_needless(&start), "{}", world.story());
}
