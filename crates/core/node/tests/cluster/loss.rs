//! Hosts that lose their quorum, or their bus.

use hafen_api::{Edit, Event, Request};
use hafen_bus_model::sequencer::Input;
use hafen_node::history::is_active;
use hafen_node::replica::HostState;
use hafen_protocol::HostId;

use crate::world::World;
use crate::{VMS, all_synchronised, property, running_on, settled};

fn with_options(options: &str) -> String {
    VMS.replace("</cluster_property_set>", &format!("{options}</cluster_property_set>"))
}

fn option(name: &str, value: &str) -> String {
    format!(r#"<nvpair id="o-{name}" name="{name}" value="{value}"/>"#)
}

/// Returns a cluster in which both VMs run and fencing fails, and the host that runs vm1.
fn running(cib: &str) -> (World, u32) {
    let mut world = World::new(3, cib);
    world.until("all run", |world| {
        settled(world, 1) && running_on(world, "vm1").len() == 1 && running_on(world, "vm2").len() == 1
    });
    let host = running_on(&world, "vm1")[0];
    world.fencing_fails = true;
    world.ran.clear();
    (world, host)
}

fn stopped(world: &World, host: u32) -> bool {
    world.ran.contains(&(host, "stop".to_string(), "vm1".to_string()))
}

/// A VM may take minutes to stop. Fencing must not wait for that, because storage locks and the host's status wait for proof that
/// the lost host is off.
#[test]
fn a_lost_host_is_fenced_while_something_takes_long_elsewhere() {
    // The VMs run on different hosts. Lose either the coordinator or another host.
    let apart = VMS.replace(
        "<constraints/>",
        r#"<constraints><rsc_location id="l1" rsc="vm1" node="host2" score="100"/>
<rsc_location id="l2" rsc="vm2" node="host3" score="100"/></constraints>"#,
    );
    for lost in [1, 3] {
        let mut world = World::new(3, &apart);
        world.until("all run", |world| {
            settled(world, 1) && running_on(world, "vm1") == [2] && running_on(world, "vm2") == [3]
        });
        world.agents.takes_ms = Some(40_000);
        let (name, value) = ("target-role".to_string(), Some("Stopped".to_string()));
        let edits = vec![Edit::ResourceMeta { resource: "vm1".to_string(), name, value }];
        let change =
            Request::Change { edits, without_quorum: false, origin: "a test".to_string(), written: None };
        world.ask(2, change);
        world.until("it is being stopped", |world| stopped(world, 2));
        world.agents.takes_ms = None;
        let began = world.now_ms;
        // The retry also happens while the stop is still running.
        world.fencing_fails = lost == 3;
        world.power_off(HostId(lost));
        let name = format!("host{lost}");
        let failed = |event: &Event| event.kind.as_str() == "fence-failed" && event.subject == name;
        if world.fencing_fails {
            world.until("an attempt fails", |world| world.events.iter().any(failed));
            world.fencing_fails = false;
        }
        let fenced = |event: &Event| event.kind.as_str() == "fence-result" && event.subject == name;
        world.until("it is fenced", |world| world.events.iter().any(fenced));
        assert!(world.now_ms < began + 10_000, "{} ms\n{}", world.now_ms - began, world.story());
        assert!(world.runs(2, "vm1"), "it still stops");
        world.until("all is done", |world| settled(world, 2) && !world.runs(2, "vm1"));
        let attempts =
            world.events.iter().filter(|event| event.kind.as_str() == "fence-start" && event.host == "host2");
        assert_eq!(attempts.count(), if lost == 3 { 2 } else { 1 }, "{}", world.story());
    }
}

/// If the other hosts can take over only after using a fence device, a host without quorum can wait longer for the network to
/// return.
#[test]
fn a_host_without_quorum_stops_what_it_runs_within_seconds() {
    let watched = option("no-quorum-policy", "stop") + &option("stonith-watchdog-timeout", "10s");
    for (options, is_fenced, seconds) in [
        (option("no-quorum-policy", "stop"), true, 15..18),
        (option("no-quorum-policy", "demote"), true, 15..18),
        (option("no-quorum-policy", "stop"), false, 2..5),
        (watched, true, 2..5),
    ] {
        let machines = with_options(&options);
        let machines = if is_fenced { machines } else { machines.replace("true", "false") };
        let (mut world, host) = running(&machines);
        let began = world.now_ms;
        world.sequencer(Input::Isolate(HostId(host)));
        world.until("it is stopped", |world| stopped(world, host) && !world.runs(host, "vm1"));
        let took_ms = world.now_ms - began;
        assert!(seconds.contains(&(took_ms / 1_000)), "{options}, fenced: {is_fenced}: {took_ms} ms");
    }
}

#[test]
fn the_status_announces_a_stop_for_lack_of_quorum_only_if_it_follows() {
    for is_in_maintenance in [false, true] {
        let (mut world, host) = running(VMS);
        world.ask(host, property("maintenance-mode", &is_in_maintenance.to_string()));
        world.pass(5_000);
        world.sequencer(Input::Isolate(HostId(host)));
        world.until("quorum is lost", |world| !world.node(host).report().quorate);
        let is_announced = world.status(host).stops_in_seconds.is_some();
        world.pass(60_000);
        assert_eq!([is_announced, stopped(&world, host)], [!is_in_maintenance; 2], "{}", world.story());
    }
}

#[test]
fn a_short_outage_of_the_network_stops_and_fences_nothing() {
    let (mut world, host) = running(VMS);
    world.events.clear();
    world.sequencer(Input::Partition(Vec::new()));
    world.pass(8_000);
    // One port comes up later.
    world.sequencer(Input::Partition(vec![(1..=3).filter(|one| *one != host).map(HostId).collect()]));
    world.pass(3_000);
    world.sequencer(Input::HealAll);
    world.until("three", |world| all_synchronised(world, &[1, 2, 3]));
    world.pass(20_000);
    let touched = |event: &&Event| event.kind.as_str() == "fence-start" || event.kind.as_str() == "execute";
    assert_eq!(world.events.iter().filter(touched).count(), 0, "{}", world.story());
    assert!(world.runs(host, "vm1"));
}

/// The other hosts start the resource elsewhere as soon as this host counts as off.
#[test]
fn what_was_just_starting_is_stopped_where_the_bus_is_lost() {
    let mut world = World::new(3, &VMS.replace("true", "false"));
    world.agents.takes_ms = Some(1_000);
    let starting = |world: &World| {
        world.ran.iter().find(|(_, task, name)| task == "start" && name == "vm1").map(|(host, _, _)| *host)
    };
    world.until("it starts", |world| starting(world).is_some());
    let host = starting(&world).expect("it starts");
    world.lose_bus(host, "corosync has died");
    world.pass(15_000);
    assert!(!world.active(host).contains("vm1") && stopped(&world, host), "{}", world.story());
}

#[test]
fn a_host_without_quorum_keeps_what_it_runs_where_the_policy_says_so() {
    for policy in ["freeze", "ignore"] {
        let (mut world, host) = running(&with_options(&option("no-quorum-policy", policy)));
        world.sequencer(Input::Isolate(HostId(host)));
        world.pass(60_000);
        assert!(!stopped(&world, host) && world.active(host).contains("vm1"), "{policy}\n{}", world.story());
    }
}

#[test]
fn a_part_without_quorum_fences_itself_where_the_policy_says_so() {
    for policy in ["fence", "suicide"] {
        let (mut world, host) = running(&with_options(&option("no-quorum-policy", policy)));
        let name = format!("host{host}");
        world.sequencer(Input::Isolate(HostId(host)));
        let fences_itself = |world: &World| {
            let mut events = world.events.iter();
            events.any(|event| {
                event.host == name && event.kind.as_str() == "fence-start" && event.subject == name
            })
        };
        world.until("it fences itself", fences_itself);
    }
}

/// Corosync may report a new ring as without quorum before it has counted the votes.
#[test]
fn hosts_that_restore_quorum_are_not_fenced_for_the_lack_of_it() {
    // Alone, no host can fence itself.
    let each = |xml: &str| ["host1", "host2", "host3"].map(|host| xml.replace("HOST", host)).concat();
    let cards = each(
        r#"<primitive id="HOST-card" class="stonith" type="fence_test"><instance_attributes id="HOST-i">
           <nvpair id="HOST-l" name="pcmk_host_list" value="HOST"/></instance_attributes></primitive>"#,
    );
    let bans = each(r#"<rsc_location id="HOST-ban" rsc="HOST-card" node="HOST" score="-INFINITY"/>"#);
    let cib =
        with_options(&option("no-quorum-policy", "suicide")).replace("host1 host2 host3", "other").replace(
            "</resources><constraints/>",
            &format!("{cards}</resources><constraints>{bans}</constraints>"),
        );
    for (count_ms, is_fenced) in [(1_500, false), (5_000, true)] {
        let (mut world, _) = running(&cib);
        world.sequencer(Input::Partition(Vec::new()));
        world.pass(60_000);
        world.counts_votes = false;
        world.sequencer(Input::HealAll);
        world.until("three", |world| all_synchronised(world, &[1, 2, 3]));
        world.pass(count_ms);
        world.count_votes();
        world.pass(10_000);
        let was_fenced = world.events.iter().any(|event| event.kind.as_str() == "fence-start");
        assert_eq!(was_fenced, is_fenced, "after {count_ms} ms\n{}", world.story());
    }
}

#[test]
fn a_host_whose_bus_dies_says_so_by_name_and_stops_what_it_runs() {
    let (mut world, host) = running(VMS);
    let began = world.now_ms;
    world.lose_bus(host, "corosync on this host has died");
    let status = world.status(host);
    assert_eq!(status.bus_lost.as_deref(), Some("corosync on this host has died"));
    assert!(status.waiting_for.expect("a reason").contains("corosync on this host has died"));
    world.until("it is stopped", |world| stopped(world, host));
    assert!(world.now_ms < began + 5_000, "{} ms", world.now_ms - began);
    world.until("nothing runs", |world| world.active(host).is_empty());
    assert!(!world.status(host).quorate);
    world.restore_bus(host);
    world.until("three", |world| all_synchronised(world, &[1, 2, 3]));
    assert_eq!(world.status(host).bus_lost, None);
}

#[test]
fn a_host_whose_bus_dies_keeps_what_it_runs_and_begins_nothing_where_the_policy_says_so() {
    for policy in ["freeze", "ignore"] {
        let (mut world, host) = running(&with_options(&option("no-quorum-policy", policy)));
        world.events.clear();
        world.lose_bus(host, "corosync on this host was stopped");
        world.pass(60_000);
        assert!(world.active(host).contains("vm1"), "{policy}\n{}", world.story());
        let name = format!("host{host}");
        let fences =
            |kind: &str| world.events.iter().any(|event| event.host == name && event.kind.as_str() == kind);
        assert!(!fences("fence-start"), "{policy}: a host without its bus shoots nobody\n{}", world.story());
        let begun = world.ran.iter().filter(|(on, task, _)| *on == host && task == "start").count();
        assert_eq!(begun, 0, "{policy}\n{}", world.story());
    }
}

#[test]
fn a_daemon_that_was_left_out_of_a_view_waits_as_for_the_network() {
    for is_back in [true, false] {
        let (mut world, host) = running(VMS);
        world.fencing_fails = true;
        let ring = world.node(host).membership().view.as_ref().expect("a view").ring;
        world.lose_bus(host, "the other members went on without this one");
        let quorum = hafen_protocol::Delivery::Quorum { ring, quorate: true };
        world.input(HostId(host), hafen_node::Input::Bus(quorum));
        world.pass(8_000);
        assert!(!stopped(&world, host), "{}", world.story());
        if is_back {
            world.restore_bus(host);
        }
        world.pass(20_000);
        assert_eq!(stopped(&world, host), !is_back, "{}", world.story());
    }
}

#[test]
fn a_bus_that_is_back_at_once_stops_nothing() {
    let (mut world, host) = running(VMS);
    world.fencing_fails = true;
    world.lose_bus(host, "corosync on this host has died");
    world.pass(1_000);
    world.restore_bus(host);
    world.until("three", |world| all_synchronised(world, &[1, 2, 3]));
    world.pass(20_000);
    assert!(!stopped(&world, host), "{}", world.story());
}

#[test]
fn the_watchdog_is_fed_while_there_is_quorum_or_nothing_runs() {
    let watchdog = option("stonith-watchdog-timeout", "60s") + &option("watchdog-timeout", "7s");
    let (mut world, host) = running(&with_options(&watchdog));
    assert_eq!(world.watchdogs[&host], (true, 7_000));
    world.sequencer(Input::Isolate(HostId(host)));
    world.until("it is not fed", |world| world.watchdogs[&host] == (false, 7_000));
    assert!(
        world.active(host).contains("vm1"),
        "it ends before its machines have, if they do not stop in time"
    );
    world.until("it is fed again", |world| world.watchdogs[&host] == (true, 7_000));
    assert!(world.active(host).is_empty());
}

#[test]
fn a_restarted_daemon_neither_extends_nor_ends_the_feeding_before_its_first_view() {
    let watchdog = option("stonith-watchdog-timeout", "60s") + &option("watchdog-timeout", "7s");
    for is_isolated in [false, true] {
        let (mut world, host) = running(&with_options(&watchdog));
        world.kill_daemon(HostId(host));
        if is_isolated {
            world.sequencer(Input::Isolate(HostId(host)));
        }
        world.watchdogs.remove(&host);
        let member = world.start_daemon_without_bus(HostId(host));
        world.pass(9_000);
        assert_eq!(world.watchdogs.get(&host), None);
        world.sequencer(Input::ProcessJoin(member));
        world.until("it decides", |world| world.watchdogs.get(&host) == Some(&(!is_isolated, 7_000)));
        assert!(world.active(host).contains("vm1"));
    }
}

#[test]
fn a_host_does_not_count_as_empty_while_a_start_is_under_way() {
    let mut world = World::new(3, VMS);
    let is_starting = |world: &World, host: u32| {
        let record = world.node(host).replica().hosts.get(&HostId(host));
        let is_starting = |status: &hafen_protocol::message::HostStatus| {
            status.resources.iter().any(|(name, history)| status.claims.may_run(name) && !is_active(history))
        };
        record.is_some_and(|record| is_starting(&record.status))
    };
    world.until("a start is under way", |world| (1..=3).any(|host| is_starting(world, host)));
    for host in (1..=3).filter(|host| is_starting(&world, *host)) {
        assert!(!world.node(host).runs_nothing_for_certain());
    }
}

#[test]
fn no_policy_feeds_a_watchdog_that_others_count_on() {
    let watchdog = option("stonith-watchdog-timeout", "60s") + &option("no-quorum-policy", "freeze");
    let (mut world, host) = running(&with_options(&watchdog));
    world.lose_bus(host, "corosync on this host has died");
    world.pass(60_000);
    assert!(!world.watchdogs[&host].0, "{}", world.story());
    let (mut world, host) = running(&with_options(&option("no-quorum-policy", "freeze")));
    world.lose_bus(host, "corosync on this host has died");
    world.pass(60_000);
    assert_eq!(world.watchdogs[&host], (true, 0), "nobody counts on it");
}

#[test]
fn a_host_that_starts_nothing_says_why_to_all() {
    let (mut world, _) = running(VMS);
    let reported = |world: &mut World| {
        let warnings = world.status(1).warnings;
        warnings.into_iter().filter(|line| line.contains("starts nothing")).collect::<Vec<_>>()
    };
    assert!(reported(&mut world).is_empty());
    let refused = Some("its watchdog is too slow".to_owned());
    world.input(HostId(3), hafen_node::Input::Starts { refused });
    world.pass(1_000);
    assert_eq!(reported(&mut world), ["host3 starts nothing: its watchdog is too slow"]);
    assert!(world.story().contains("nothing is started on this host"));
    world.input(HostId(3), hafen_node::Input::Starts { refused: None });
    world.pass(1_000);
    assert!(reported(&mut world).is_empty());
}

#[test]
fn a_fencing_that_hangs_does_not_keep_a_part_without_quorum_from_stopping() {
    let (mut world, host) = running(VMS);
    let victim = if host == 3 { 2 } else { 3 };
    world.fencing_hangs = true;
    world.power_off(HostId(victim));
    let flies = |world: &World| !world.node(host).replica().fencings.is_empty();
    world.until("the lost host is being fenced", flies);
    world.sequencer(Input::Isolate(HostId(6 - host - victim)));
    world.until("it is stopped", |world| stopped(world, host) && !world.runs(host, "vm1"));
}

#[test]
fn a_part_without_quorum_stops_what_it_runs_although_its_disk_is_full() {
    let (mut world, host) = running(VMS);
    world.fill_disk(host, true);
    world.ask(host, property("cluster-name", "full"));
    world.pass(1_000);
    world.sequencer(Input::Isolate(HostId(host)));
    world.until("it is stopped", |world| stopped(world, host) && !world.runs(host, "vm1"));
}

#[test]
fn vms_run_where_only_watchdogs_fence() {
    let device = VMS.find("<primitive id=\"switch\"").expect("a device");
    let vm = VMS.find("<primitive id=\"vm1\"").expect("a machine");
    let options = option("stonith-watchdog-timeout", "60s");
    let cib = [&VMS[..device], &VMS[vm..]].concat();
    let cib = cib.replace("</cluster_property_set>", &format!("{options}</cluster_property_set>"));
    let mut world = World::new(3, &cib);
    world
        .until("all run", |world| running_on(world, "vm1").len() == 1 && running_on(world, "vm2").len() == 1);
    let noted = |world: &World| world.node(2).replica().cib().property_boolean("have-watchdog");
    assert!(noted(&world));
    world.ask(1, property("stonith-watchdog-timeout", "0"));
    world.until("it is noted", |world| !noted(world));
}

/// Starts a migration of vm1. Returns the cluster, the source and the target.
fn migrating(takes_ms: u64) -> (World, u32, u32) {
    let cib = VMS.replace(
        r#"type="vm"><operations>"#,
        r#"type="vm"><meta_attributes id="vm1-meta"><nvpair id="vm1-move" name="allow-migrate" value="true"/></meta_attributes><operations>"#,
    );
    let (mut world, source) = running(&cib);
    world.fencing_fails = false;
    let target = source % 3 + 1;
    world.agents.takes_ms = Some(takes_ms);
    let xml = format!(r#"<rsc_location id="there" rsc="vm1" node="host{target}" score="INFINITY"/>"#);
    let edits = vec![Edit::Put { section: "constraints".to_string(), xml }];
    let change =
        Request::Change { edits, without_quorum: false, origin: "a test".to_string(), written: None };
    world.ask(source, change);
    let departs = (source, "migrate_to".to_string(), "vm1".to_string());
    world.until("it departs", |world| world.ran.contains(&departs));
    (world, source, target)
}

/// `crm resource clear` during a migration must not stop the VM.
#[test]
fn a_vm_that_migrates_while_the_configuration_changes_is_not_interrupted() {
    let (mut world, source, target) = migrating(15_000);
    let edits = vec![Edit::Delete { id: "there".to_string(), missing_ok: false }];
    let change =
        Request::Change { edits, without_quorum: false, origin: "a test".to_string(), written: None };
    world.ask(source, change);
    world.ran.clear();
    world.until("it has arrived", |world| running_on(world, "vm1") == [target]);
    world.pass(60_000);
    assert_eq!(running_on(&world, "vm1"), [target]);
    let tasks: Vec<&str> =
        world.ran.iter().filter(|(_, _, of)| of == "vm1").map(|(_, task, _)| task.as_str()).collect();
    assert!(!tasks.contains(&"start"), "{tasks:?} {}", world.story());
}

/// The target was off, and is on again when the VM arrives there, but its daemon has not rejoined yet.
#[test]
fn what_migrates_to_a_host_that_was_off_meanwhile_starts_nowhere_else_before_that_host_is_asked() {
    let (mut world, source, target) = migrating(15_000);
    world.power_off(HostId(target));
    world.pass(1_000);
    world.ask(source, Request::ConfirmOff { host: format!("host{target}"), origin: "alice".to_string() });
    world.events.clear();
    let ended = |event: &Event| event.kind.as_str() == "result" && event.text.starts_with("migrate_to");
    world.until("it has migrated", |world| world.events.iter().any(ended));
    world.agents.takes_ms = None;
    world.ran.clear();
    world.pass(5_000);
    let starts = |world: &World| world.ran.iter().any(|(_, task, of)| task == "start" && of == "vm1");
    assert!(!starts(&world), "{}", world.story());
    assert_eq!(
        *world.node(source).replica().hosts[&HostId(target)].state(),
        HostState::DaemonLost,
        "{}",
        world.story()
    );
    world.boot(HostId(target));
    world.until("it runs again", |world| running_on(world, "vm1").len() == 1);
}

/// The migration is half done, and only the target can determine whether the VM has arrived.
#[test]
fn a_host_leaves_only_when_it_was_asked_for_what_may_have_arrived_there() {
    let (mut world, source, target) = migrating(10_000);
    world.kill_daemon(HostId(source));
    world.agents.takes_ms = None;
    world.ran.clear();
    world.events.clear();
    world.ask(target, Request::Shutdown);
    let name = format!("host{target}");
    world.until("it leaves", |world| {
        world.events.iter().any(|event| event.kind.as_str() == "left" && event.subject == name)
    });
    let is_asked = |(host, task, resource): &(u32, String, String)| {
        *host == target && resource == "vm1" && matches!(task.as_str(), "monitor" | "stop")
    };
    assert!(world.ran.iter().any(is_asked), "{}", world.story());
}

/// Both other hosts were off meanwhile, so only the hung daemon knows what runs on its host.
#[test]
fn what_a_hanging_daemon_alone_knows_starts_nowhere_else() {
    let (mut world, host) = running(VMS);
    world.fencing_fails = false;
    let others: Vec<u32> = (1..=3).filter(|&other| other != host).collect();
    for &other in &others {
        world.power_off(HostId(other));
    }
    world.hang(host);
    for &other in &others {
        world.boot(HostId(other));
    }
    world.until("it runs elsewhere", |world| others.iter().any(|&other| world.runs(other, "vm1")));
    let name = format!("host{host}");
    let fenced = |event: &Event| event.kind.as_str() == "fence-result" && event.subject == name;
    assert!(world.events.iter().any(fenced) && world.active(host).is_empty(), "{}", world.story());
}

/// A host's own plan fences that host only after all others.
#[test]
fn a_partition_that_cannot_fence_its_host_without_a_daemon_stops_its_resources() {
    let cib = with_options(&option("no-quorum-policy", "suicide")).replace("host1 host2 host3", "host1");
    let there = r#"<constraints><rsc_location id="there" rsc="vm1" node="host1" score="100"/></constraints>"#;
    let mut world = World::new(5, &cib.replace("<constraints/>", there));
    world.until("vm1 runs", |world| settled(world, 1) && world.runs(1, "vm1"));
    world.kill_daemon(HostId(5));
    (2..=4).for_each(|host| world.power_off(HostId(host)));
    world.pass(18_000);
    assert!(!world.runs(1, "vm1"), "{}", world.story());
}
