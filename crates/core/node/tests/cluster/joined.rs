//! Remote nodes and guest nodes that have joined.

use hafen_api::{Edit, Request};
use hafen_bus_model::sequencer::Input;
use hafen_protocol::HostId;

use crate::recovery::fencings;
use crate::world::World;
use crate::{VMS, property, running_on, settled};

pub(crate) const REMOTE: &str = r#"<primitive id="far" class="ocf" provider="pacemaker" type="remote">
    <operations><op id="far-m" name="monitor" interval="10s"/></operations></primitive>"#;
const GUEST: &str = r#"<primitive id="machine" class="ocf" provider="test" type="vm"><meta_attributes id="machine-m">
    <nvpair id="machine-r" name="remote-node" value="far"/></meta_attributes></primitive>"#;

/// Returns a cluster in which `vm1` runs on the node `far`. The fence device covers only the hosts.
pub(crate) fn with(connection: &str) -> World {
    let node = r#"<nodes><node id="remote-far" uname="far" type="remote"><instance_attributes id="far-i">
        <nvpair id="far-j" name="hafen-remote" value="00"/></instance_attributes></node></nodes>"#;
    let there = r#"</resources><constraints><rsc_location id="there" rsc="vm1" node="far" score="100"/>
        <rsc_location id="not-there" rsc="vm2" node="far" score="-INFINITY"/></constraints>"#;
    let cib =
        VMS.replace("<nodes/>", node).replace("</resources><constraints/>", &format!("{connection}{there}"));
    let mut world = World::new(3, &cib);
    world.until("vm1 runs there", |world| settled(world, 1) && world.agents.on_remotes.contains("vm1@far"));
    world.ran.clear();
    world
}

fn set_meta(world: &mut World, resource: &str, name: &str, value: &str) {
    let edit = Edit::ResourceMeta { resource: resource.into(), name: name.into(), value: Some(value.into()) };
    change(world, vec![edit]);
}

pub(crate) fn change(world: &mut World, edits: Vec<Edit>) {
    world.ask(1, Request::Change { edits, without_quorum: false, origin: "a test".into(), written: None });
    world.pass(5_000);
}

fn state(world: &mut World, at: u32) -> String {
    world.status(at).remote_nodes[0].state.to_string()
}

fn touched(world: &World, resource: &str) -> bool {
    world.ran.iter().any(|(_, task, name)| name.starts_with(resource) && task != "monitor")
}

fn restart_all_hosts(world: &mut World) {
    (1..=3).for_each(|host| world.power_off(HostId(host)));
    world.pass(10_000);
    (1..=3).for_each(|host| world.boot(HostId(host)));
    world.pass(60_000);
}

/// Makes the node stop responding, and lets its connection's monitor detect that.
pub(crate) fn lose_node(world: &mut World) {
    (1..=3).for_each(|host| world.agents.fail(host, "far", "start", 1));
    let holder = running_on(world, "far")[0];
    world.agents.fail(holder, "far", "monitor", 1);
    world.monitor_finds(holder, "far_monitor_10000", 1);
    world.pass(120_000);
}

#[test]
fn what_runs_on_a_remote_node_outlives_all_hosts_even_without_probes() {
    let mut world = with(REMOTE);
    world.ask(1, property("enable-startup-probes", "false"));
    world.pass(5_000);
    restart_all_hosts(&mut world);
    assert_eq!(state(&mut world, 1), "online");
    assert!(!touched(&world, "vm1"), "{:?}", world.ran);
}

#[test]
fn a_lost_node_that_no_device_fences_holds_its_resources_until_it_is_confirmed_off() {
    let mut world = with(REMOTE);
    let confirm = || Request::ConfirmOff { host: "far".into(), origin: "a test".into() };
    world.ask(1, confirm());
    world.pass(5_000);
    assert_eq!(state(&mut world, 1), "online", "it answers, so it is not off");
    // Watchdog fencing applies only to hosts: a remote node feeds no watchdog.
    world.ask(1, property("stonith-watchdog-timeout", "30s"));
    lose_node(&mut world);
    assert_eq!((state(&mut world, 1), running_on(&world, "vm1")), ("unclean".to_owned(), vec![]));
    let status = world.status(2);
    assert!(
        status.warnings.iter().any(|line| line.contains("hafen fence confirm far")),
        "{:?}",
        status.warnings
    );
    world.ask(2, confirm());
    world.until("vm1 runs on a host", |world| running_on(world, "vm1").len() == 1);
    assert_eq!(state(&mut world, 1), "offline");
}

#[test]
fn a_node_that_is_off_holds_nothing_up_and_is_found_when_it_is_back() {
    let mut world = with(REMOTE);
    lose_node(&mut world);
    world.agents.on_remotes.clear();
    world.ask(2, Request::ConfirmOff { host: "far".into(), origin: "a test".into() });
    world.pass(10_000);
    world.ran.clear();
    world.pass(300_000);
    let tries = world.ran.iter().filter(|(_, task, resource)| task == "start" && resource == "far").count();
    assert!((8..=11).contains(&tries), "one in 30 s: {tries}");
    (1..=3)
        .for_each(|host| ["start", "monitor"].iter().for_each(|task| world.agents.work(host, "far", task)));
    // A refresh resets the retry delay. Its probes on the node must wait for the connection.
    for resource in ["far", "vm1"] {
        world.ask(1, Request::Cleanup { resource: resource.into(), host: None, failures: None });
    }
    world.pass(40_000);
    assert!(world.agents.on_remotes.contains("vm1@far"), "{}", world.story());
    assert!(!world.story().contains("no host is connected"), "{}", world.story());
}

#[test]
fn a_stopped_connection_empties_its_node_which_is_not_fenced_when_a_host_dies() {
    let mut world = with(REMOTE);
    set_meta(&mut world, "far", "target-role", "Stopped");
    assert!(world.agents.on_remotes.is_empty());
    let lost = running_on(&world, "vm1")[0];
    world.power_off(HostId(lost));
    let survivor = lost % 3 + 1;
    world.until("vm1 runs again", |world| settled(world, survivor) && running_on(world, "vm1").len() == 1);
    assert_eq!(state(&mut world, survivor), "offline");
}

#[test]
fn a_node_whose_connection_stops_before_its_probes_does_not_count_as_empty() {
    let gate = r#"<primitive id="gate" class="ocf" provider="test" type="vm"><meta_attributes id="gate-m">
        <nvpair id="gate-r" name="target-role" value="Started"/></meta_attributes></primitive>"#;
    let mut world = with(&format!("{REMOTE}{gate}"));
    (1..=3).for_each(|host| world.power_off(HostId(host)));
    world.pass(10_000);
    world.agents.slow.insert(("far".into(), "start".into()), 5_000);
    world.ran.clear();
    (1..=3).for_each(|host| world.boot(HostId(host)));
    world.until("the connection starts", |world| touched(world, "far"));
    // The connection stays assigned to its host, but may not start. This makes the node's probes impossible, and stops the
    // connection.
    let xml = r#"<rsc_order id="after-gate" first="gate" then="far"/>"#.to_owned();
    let stop = Edit::ResourceMeta {
        resource: "gate".into(),
        name: "target-role".into(),
        value: Some("Stopped".into()),
    };
    change(&mut world, vec![stop, Edit::Create { section: "constraints".into(), xml }]);
    world.pass(60_000);
    assert!(
        running_on(&world, "far").is_empty() && world.agents.on_remotes.contains("vm1@far"),
        "{}",
        world.story()
    );
    assert!(running_on(&world, "vm1").is_empty(), "{}", world.story());
}

fn restarted_with_unmanaged_guest() -> World {
    let mut world = with(GUEST);
    set_meta(&mut world, "machine", "is-managed", "false");
    let holder = running_on(&world, "machine")[0];
    (1..=3).for_each(|host| world.power_off(HostId(host)));
    world.pass(10_000);
    (1..=3).for_each(|host| world.boot(HostId(host)));
    // A user has started the VM by hand, and vm1 inside it.
    world.appears(holder, "machine");
    world
}

#[test]
fn nothing_starts_that_may_run_in_a_guest_that_cannot_be_asked() {
    let mut world = restarted_with_unmanaged_guest();
    (1..=3).for_each(|host| world.agents.fail(host, "far", "start", 1));
    world.pass(120_000);
    assert_eq!((state(&mut world, 1), running_on(&world, "vm1")), ("unclean".to_owned(), vec![]));
    assert!(!touched(&world, "vm1") && !touched(&world, "machine"), "{:?}", world.ran);
}

#[test]
fn an_unmanaged_guest_is_probed_and_holds_nothing_up() {
    let mut world = restarted_with_unmanaged_guest();
    world.until("all is known", |world| settled(world, 1) && running_on(world, "vm2").len() == 1);
    set_meta(&mut world, "machine", "is-managed", "true");
    assert!(!touched(&world, "vm1") && !touched(&world, "machine"), "{:?}", world.ran);
}

#[test]
fn a_remote_node_that_cannot_be_fenced_blocks_only_what_it_may_run() {
    for (policy, starts) in [("stop", 1), ("ignore", 0)] {
        let mut world = with(REMOTE);
        world.ask(1, property("no-quorum-policy", policy));
        set_meta(&mut world, "vm2", "target-role", "Stopped");
        lose_node(&mut world);
        set_meta(&mut world, "vm2", "target-role", "Started");
        let copies = ["vm1", "vm2"].map(|vm| running_on(&world, vm).len());
        assert_eq!(copies, [0, starts], "{}", world.story());
    }
}

#[test]
fn a_host_without_quorum_stops_a_silent_guest_without_waiting_for_each_call() {
    let slow = r#"<primitive id="slow" class="ocf" provider="test" type="vm">
        <operations><op id="slow-s" name="stop" interval="0" timeout="10min"/></operations></primitive>"#;
    let mut world = with(&format!("{GUEST}{slow}"));
    let xml = r#"<rsc_location id="slow-there" rsc="slow" node="far" score="INFINITY"/>"#.to_owned();
    let vm1_leaves = Edit::Delete { id: "vm1".into(), missing_ok: false };
    let unplaced = Edit::Delete { id: "there".into(), missing_ok: false };
    change(&mut world, vec![Edit::Create { section: "constraints".into(), xml }, unplaced, vm1_leaves]);
    world.until("it runs there alone", |world| world.agents.on_remotes.iter().eq(["slow@far"]));
    let cut = running_on(&world, "machine")[0];
    world.agents.remotes_are_silent = true;
    world.fencing_hangs = true;
    world.sequencer(Input::Isolate(HostId(cut)));
    world.pass(60_000);
    assert!(!world.runs(cut, "machine"), "{}", world.story());
}

#[test]
fn without_quorum_no_stop_waits_for_the_connection_to_a_lost_node() {
    let mut world = with(REMOTE);
    let cut = running_on(&world, "far")[0];
    let constraints = [
        format!(r#"<rsc_location id="beside" rsc="vm2" node="host{cut}" score="INFINITY"/>"#),
        r#"<rsc_order id="after" first="vm2" then="far"/>"#.to_owned(),
    ];
    change(&mut world, constraints.map(|xml| Edit::Create { section: "constraints".into(), xml }).into());
    world.until("all have moved", |world| {
        settled(world, 1) && world.runs(cut, "vm2") && world.runs(cut, "far")
    });
    world.ran.clear();
    world.agents.remotes_are_silent = true;
    world.agents.slow.insert(("far".into(), "stop".into()), 60_000);
    (1..=3).filter(|host| *host != cut).for_each(|host| world.power_off(HostId(host)));
    world.pass(50_000);
    assert!(!world.runs(cut, "vm2"), "{}", world.story());
    for _ in 0..3 {
        world.sequencer(Input::Reform(HostId(cut)));
        world.pass(3_000);
    }
    let stops = world.ran.iter().filter(|(_, task, resource)| task == "stop" && resource == "far").count();
    assert_eq!(stops, 1, "each new plan has queued another one: {}", world.story());
}

#[test]
fn a_host_without_quorum_does_not_try_to_fence_a_remote_node() {
    let mut world = with(REMOTE);
    let cut = running_on(&world, "far")[0];
    let xml = r#"<primitive id="far-switch" class="stonith" type="fence_test"><instance_attributes id="far-switch-i">
        <nvpair id="far-switch-l" name="pcmk_host_list" value="far"/></instance_attributes></primitive>"#;
    change(&mut world, vec![Edit::Create { section: "resources".into(), xml: xml.to_owned() }]);
    world.agents.remotes_are_silent = true;
    (1..=3).filter(|host| *host != cut).for_each(|host| world.power_off(HostId(host)));
    world.pass(120_000);
    assert!(!world.story().contains("fences far"), "{}", world.story());
    assert!(world.story().contains("without quorum far is not fenced"), "{}", world.story());
}

#[test]
fn a_node_whose_connection_was_stopped_without_quorum_does_not_count_as_empty() {
    let mut world = with(REMOTE);
    let cut = running_on(&world, "far")[0];
    (1..=3).filter(|host| *host != cut).for_each(|host| world.power_off(HostId(host)));
    world.until("the connection stops", |world| running_on(world, "far").is_empty());
    world.pass(5_000);
    assert_eq!(state(&mut world, cut), "unclean");
}

#[test]
fn a_guest_node_whose_vm_has_failed_is_not_empty_before_the_stop_is_delivered() {
    let monitor =
        r#"<operations><op id="machine-o" name="monitor" interval="10s"/></operations></primitive>"#;
    let mut world = with(&GUEST.replace("</primitive>", monitor));
    let holder = running_on(&world, "machine")[0];
    let ran = |world: &World, task: &str, name: &str| {
        world.ran.iter().any(|(_, one, resource)| one == task && resource.starts_with(name))
    };
    world.agents.takes_ms = Some(3_000);
    world.agents.on_remotes.clear();
    world.monitor_finds(holder, "machine_monitor_10000", 7);
    world.until("the machine's stop begins", |world| ran(world, "stop", "machine"));
    world.kill_daemon(HostId(holder));
    world.pass(15_000);
    assert!(!ran(&world, "start", "vm1"), "{}", world.story());
    world.pass(120_000);
    assert!(ran(&world, "start", "vm1"), "{}", world.story());
}

#[test]
fn a_guest_node_is_not_empty_while_its_vm_is_probed_on_a_remote_node() {
    let monitor =
        r#"<operations><op id="machine-o" name="monitor" interval="10s"/></operations></primitive>"#;
    let mut world = with(&GUEST.replace("</primitive>", monitor));
    let node = r#"<node id="remote-other" uname="other" type="remote"><instance_attributes id="other-i">
        <nvpair id="other-j" name="hafen-remote" value="01"/></instance_attributes></node>"#;
    let other = [("nodes", node.to_owned()), ("resources", REMOTE.replace("far", "other"))];
    change(&mut world, other.map(|(section, xml)| Edit::Create { section: section.into(), xml }).into());
    set_meta(&mut world, "other", "target-role", "Stopped");
    // Arrange for a single plan to both recover the guest node and probe the remote node.
    set_meta(&mut world, "machine", "is-managed", "false");
    world.agents.on_remotes.clear();
    world.monitor_finds(running_on(&world, "machine")[0], "machine_monitor_10000", 1);
    world.pass(2_000);
    world.agents.slow.insert(("machine".into(), "monitor".into()), 15_000);
    let settings = [
        ("other", "target-role", "Started"),
        ("machine", "is-managed", "true"),
        ("machine", "target-role", "Stopped"),
    ];
    let edits = settings.map(|(resource, name, value)| Edit::ResourceMeta {
        resource: resource.into(),
        name: name.into(),
        value: Some(value.into()),
    });
    change(&mut world, edits.into());
    world.until("vm1 runs again", |world| {
        !running_on(world, "vm1").is_empty() || world.agents.on_remotes.contains("vm1@other")
    });
    assert!(!world.story().contains("is refused"), "{}", world.story());
}

#[test]
fn a_guest_whose_stop_fails_everywhere_stays_off_after_two_fencings() {
    let monitor =
        r#"<operations><op id="machine-o" name="monitor" interval="10s"/></operations></primitive>"#;
    let mut world = with(&GUEST.replace("</primitive>", monitor));
    let xml = r#"<rsc_location id="off-1" rsc="machine" node="host1" score="-INFINITY"/>"#.to_owned();
    change(&mut world, vec![Edit::Create { section: "constraints".into(), xml }]);
    (1..=3).for_each(|host| world.agents.fail(host, "machine", "stop", 1));
    for _ in 0..2 {
        let host = running_on(&world, "machine")[0];
        world.agents.on_remotes.clear();
        world.monitor_finds(host, "machine_monitor_10000", 1);
        world.pass(20_000);
        world.boot(HostId(host));
        world.pass(30_000);
    }
    let copies = ["machine", "vm1", "vm2"].map(|vm| running_on(&world, vm).len());
    assert_eq!((fencings(&world), copies), (2, [0, 1, 1]), "{}", world.story());
    let warnings = world.status(2).warnings;
    assert!(warnings.iter().any(|line| line.starts_with("machine stays off")), "{warnings:?}");
    world.ask(
        2,
        Request::Acknowledge { alarms_of: None, fencings_of: Some("*".into()), origin: "a test".into() },
    );
    world.until("it runs again", |world| running_on(world, "machine").len() == 1);
}

#[test]
fn a_remote_node_is_not_fenced_for_a_stop_that_fails_everywhere() {
    let mut world = with(REMOTE);
    for host in 1..=3 {
        for name in ["vm1", "vm1@far"] {
            ["monitor", "stop"].iter().for_each(|task| world.agents.fail(host, name, task, 1));
        }
    }
    world.ask(1, Request::Cleanup { resource: "vm1".to_owned(), host: None, failures: None });
    world.pass(60_000);
    assert_eq!(fencings(&world), 0, "{}", world.story());
    let warnings = world.status(2).warnings;
    assert!(
        warnings.iter().any(|line| line.starts_with("vm1 is blocked on") && line.contains("far")),
        "{warnings:?}"
    );
    assert_eq!(state(&mut world, 1), "online");
    let next = running_on(&world, "far")[0] % 3 + 1;
    crate::recovery::move_to(&mut world, "far", next);
    world.pass(60_000);
    assert_eq!((running_on(&world, "far"), fencings(&world)), (vec![next], 0), "{}", world.story());
    assert_eq!(state(&mut world, 1), "online");
}
