//! Tests failing migrations of `ocf:hafen:libvirt`.

use hafen_api::{Edit, Request};
use hafen_protocol::HostId;
use hafen_protocol::handover::VmCopyState;

use crate::world::World;
use crate::{VMS, running_on, settled};

const UNKNOWN: i32 = 1;
const HELD: i32 = VmCopyState::Held as i32;
const LEFT: i32 = VmCopyState::Left as i32;
const ROLLED_BACK: &str = "1 to, 1 abort, 2 discard, 1 resume";

fn change(world: &mut World, edit: Edit) {
    world.ask(
        3,
        Request::Change { edits: vec![edit], without_quorum: false, origin: "a test".into(), written: None },
    );
}

fn prefer(world: &mut World, host: &str, score: &str) {
    let xml = format!(r#"<rsc_location id="move" rsc="vm1" node="{host}" score="{score}"/>"#);
    change(world, Edit::Put { section: "constraints".into(), xml });
}

/// Starts a migration of vm1 from host1 to host2 that fails. `answers` sets the exit codes of the steps, as (host, step, code).
fn broken(operation: &str, answers: &[(u32, &str, i32)]) -> World {
    let agent = format!(
        r#"provider="hafen" type="libvirt"><meta_attributes id="m"><nvpair id="m1" name="allow-migrate" value="true"/>
        <nvpair id="m2" name="is-managed" value="true"/></meta_attributes><operations>{operation}"#
    );
    let likes = r#"<constraints><rsc_location id="first" rsc="vm1" node="host1" score="100"/></constraints>"#;
    let cib =
        VMS.replace(r#"provider="test" type="vm"><operations>"#, &agent).replace("<constraints/>", likes);
    let mut world = World::new(3, &cib);
    world.until("all run", |world| settled(world, 1) && running_on(world, "vm1") == [1]);
    for (host, step, rc) in [(1, "to", 1), (2, "discard", VmCopyState::Absent as i32)].iter().chain(answers) {
        world.agents.fail(*host, "vm1", &format!("migrate_{step}"), *rc);
    }
    world.ran.clear();
    prefer(&mut world, "host2", "INFINITY");
    world
}

/// Lets `seconds` pass, and returns the operations on vm1 since the last call, except monitors.
fn done_after(world: &mut World, seconds: u64) -> String {
    world.pass(seconds * 1000);
    let its = world.ran.drain(..).filter(|(_, task, resource)| resource == "vm1" && task != "monitor");
    its.map(|(host, task, _)| format!("{host} {}", task.trim_start_matches("migrate_")))
        .collect::<Vec<_>>()
        .join(", ")
}

#[test]
fn the_guest_stays_is_monitored_and_is_tried_again_after_growing_pauses() {
    let mut world = broken("", &[]);
    assert_eq!(done_after(&mut world, 50), ROLLED_BACK);
    assert!(settled(&world, 3) && world.status(3).failures[0].contains("stays on host1"));
    assert_eq!(world.agents.watched(1, "vm1"), [10_000]);
    let why = hafen_analysis::explain::explain(&world.node(3).live_cib(), 0, "vm1", None).expect("known");
    assert!(why.to_text().contains("migration of vm1 to host2 failed"));
    assert_eq!(done_after(&mut world, 120), ROLLED_BACK);
    world.agents.work(1, "vm1", "migrate_to");
    assert_eq!(done_after(&mut world, 30), "1 to, 2 from, 1 stop");
    assert_eq!(world.status(3).failures, Vec::<String>::new());
}

#[test]
fn a_guest_that_a_mistyped_file_hid_is_found_after_the_correction() {
    let guest = |file: &str| Edit::Put {
        section: "resources".into(),
        xml: format!(
            r#"<primitive id="web" class="ocf" provider="hafen" type="libvirt">
            <instance_attributes id="w"><nvpair id="w1" name="config" value="{file}"/></instance_attributes>
            <meta_attributes id="wm"><nvpair id="w2" name="resource-stickiness" value="9"/></meta_attributes></primitive>"#
        ),
    };
    for hidden_on in 1..=3 {
        let mut world = World::new(3, VMS);
        world.until("all run", |world| settled(world, 1));
        (1..=3).for_each(|host| world.agents.fail(host, "web", "start", 5));
        change(&mut world, guest("/wbe.xml"));
        world.pass(5000);
        (1..=3).for_each(|host| world.agents.work(host, "web", "start"));
        world.appears(hidden_on, "web");
        world.ran.clear();
        change(&mut world, guest("/web.xml"));
        world.pass(5000);
        assert!(world.ran.iter().all(|(_, task, _)| task == "monitor"), "{:?}", world.ran);
        assert!(settled(&world, 1) && running_on(&world, "web") == [hidden_on]);
    }
}

#[test]
fn another_target_and_a_failure_of_the_guest_do_not_wait() {
    let mut world = broken("", &[]);
    done_after(&mut world, 5);
    world.agents.work(1, "vm1", "migrate_to");
    prefer(&mut world, "host3", "INFINITY");
    assert_eq!(done_after(&mut world, 5), "1 to, 3 from, 1 stop");

    let mut world = broken("", &[]);
    done_after(&mut world, 5);
    world.monitor_finds(1, "vm1_monitor_10000", 7);
    assert_eq!(done_after(&mut world, 5), "1 stop, 2 start");
}

#[test]
fn it_is_stopped_and_started_only_where_that_is_allowed() {
    let mut world = broken(r#"<op id="to" name="migrate_to" interval="0" on-fail="restart"/>"#, &[]);
    assert_eq!(done_after(&mut world, 5), format!("{ROLLED_BACK}, 1 stop, 2 start"));

    let mut world = broken("", &[]);
    change(
        &mut world,
        Edit::NodeAttribute { node: "host1".into(), name: "standby".into(), value: Some("on".into()) },
    );
    assert_eq!(done_after(&mut world, 50), ROLLED_BACK);
    assert_eq!(world.agents.watched(1, "vm1"), [10_000]);
}

#[test]
fn a_drain_tries_once_more_before_it_shuts_the_guest_down() {
    let mut world = broken("", &[]);
    done_after(&mut world, 5);
    world.ask(1, Request::Shutdown);
    assert_eq!(done_after(&mut world, 10), format!("{ROLLED_BACK}, 1 stop, 2 start"));
}

#[test]
fn a_complete_copy_is_resumed_after_the_source_has_destroyed_its_own() {
    let mut world = broken("", &[(1, "abort", HELD), (2, "inspect", HELD), (1, "release", UNKNOWN)]);
    assert_eq!(done_after(&mut world, 15), "1 to, 1 abort, 2 inspect, 1 release, 1 release");
    // The hand-over record survives a restart of the source's daemon, which is also the coordinator. A new location constraint
    // does not restart the VM.
    world.kill_daemon(HostId(1));
    world.start_daemon(HostId(1));
    world.pass(2000);
    prefer(&mut world, "host3", "INFINITY");
    world.agents.fail(1, "vm1", "migrate_release", LEFT);
    let done = done_after(&mut world, 15);
    assert!(done.starts_with("1 release, 2 from, ") && !done.contains("start"), "{done}");
    assert_eq!(running_on(&world, "vm1"), [3]);
}

#[test]
fn a_copy_that_arrives_after_it_was_looked_for_is_destroyed_too() {
    let mut world =
        broken("", &[(1, "abort", UNKNOWN), (2, "inspect", VmCopyState::Absent as i32), (1, "resume", LEFT)]);
    assert_eq!(
        done_after(&mut world, 15),
        "1 to, 1 abort, 2 inspect, 2 discard, 1 resume, 2 discard, 1 resume"
    );
}

#[test]
fn a_host_without_quorum_stops_its_part_of_a_group_that_was_migrating() {
    let member = |id| format!(r#"<primitive id="{id}" class="ocf" provider="hafen" type="libvirt"/>"#);
    let meta =
        r#"<meta_attributes id="m"><nvpair id="m1" name="allow-migrate" value="true"/></meta_attributes>"#;
    let group =
        format!(r#"<group id="both">{meta}{}{}</group></resources>"#, member("first"), member("second"));
    let mut world = World::new(3, &VMS.replace("</resources>", &group));
    world.until("all run", |world| settled(world, 1) && running_on(world, "second").len() == 1);
    let target = running_on(&world, "first")[0] % 3 + 1;
    (world.agents.takes_ms, world.fencing_fails) = (Some(2000), true);
    let xml = format!(r#"<rsc_location id="move" rsc="both" node="host{target}" score="INFINITY"/>"#);
    change(&mut world, Edit::Put { section: "constraints".into(), xml });
    world.until("the first has arrived", |world| running_on(world, "first") == [target]);
    world.sequencer(hafen_bus_model::sequencer::Input::Isolate(HostId(target)));
    world.pass(60_000);
    assert!(!world.runs(target, "first"), "{}", world.story());
}

#[test]
fn no_answer_from_the_target_resumes_nothing_until_it_is_fenced() {
    let mut world = broken("", &[(1, "abort", HELD), (2, "inspect", UNKNOWN), (2, "discard", UNKNOWN)]);
    assert_eq!(done_after(&mut world, 15), "1 to, 1 abort, 2 inspect, 2 discard, 2 discard");
    world.fencing_fails = true;
    world.power_off(HostId(2));
    assert_eq!(done_after(&mut world, 60), "");
    assert!(world.status(3).failures[0].contains("may be paused"));
    world.fencing_fails = false;
    assert_eq!(done_after(&mut world, 60), "1 resume");
}

#[test]
fn the_target_s_copy_is_never_resumed_without_a_report_of_the_source() {
    let mut world = broken("", &[(1, "abort", UNKNOWN), (2, "inspect", HELD), (1, "release", UNKNOWN)]);
    done_after(&mut world, 5);
    world.power_off(HostId(1));
    assert_eq!(done_after(&mut world, 60), "2 start");
}

#[test]
fn what_may_have_arrived_and_was_deleted_since_is_stopped() {
    let mut world = broken("", &[]);
    world.agents.takes_ms = Some(10_000);
    world.pass(1000);
    for id in ["move", "first", "vm1"] {
        change(&mut world, Edit::Delete { id: id.into(), missing_ok: true });
    }
    world.pass(1000);
    world.power_off(HostId(1));
    assert!(done_after(&mut world, 90).ends_with("2 stop"), "{}", world.story());
}

/// The failure of an earlier `migrate_from` is still in the history.
#[test]
fn what_a_target_without_a_daemon_may_have_resumed_starts_nowhere_else() {
    for seconds in 1..12 {
        let mut world = broken("", &[(1, "to", 0), (2, "from", 1)]);
        world.agents.takes_ms = Some(3000);
        done_after(&mut world, 4);
        prefer(&mut world, "host1", "INFINITY");
        done_after(&mut world, 30);
        world.agents.work(2, "vm1", "migrate_from");
        prefer(&mut world, "host2", "INFINITY");
        done_after(&mut world, seconds);
        world.kill_daemon(HostId(2));
        let done = done_after(&mut world, 15);
        assert!(!done.contains("start"), "after {seconds} s: {done}\n{}", world.story());
    }
}

#[test]
fn a_paused_copy_is_destroyed_where_the_guest_was_started_on_the_target_meanwhile() {
    let answers = [(1, "abort", HELD), (2, "inspect", UNKNOWN), (2, "discard", VmCopyState::Running as i32)];
    let mut world = broken("", &[&answers[..], &[(1, "release", LEFT)]].concat());
    let done = done_after(&mut world, 15);
    assert!(done.starts_with("1 to, 1 abort, 2 inspect, 2 discard, 1 release"), "{done}");

    // If the VM really runs on both hosts, the steps are repeated only once.
    let mut world = broken("", &[(2, "discard", VmCopyState::Running as i32)]);
    assert_eq!(done_after(&mut world, 15), "1 to, 1 abort, 2 discard, 1 release, 2 discard");
}

#[test]
fn an_outdated_copy_is_not_resumed_when_the_target_dies_before_its_release() {
    let mut world = broken(
        "",
        &[(1, "abort", HELD), (2, "inspect", VmCopyState::Running as i32), (1, "release", UNKNOWN)],
    );
    assert!(done_after(&mut world, 5).starts_with("1 to, 1 abort, 2 inspect, 1 release"));
    world.power_off(HostId(2));
    world.agents.fail(1, "vm1", "migrate_release", LEFT);
    let done = done_after(&mut world, 60);
    assert!(done.starts_with("1 release") && !done.contains("resume"), "{done}");
    assert_eq!(running_on(&world, "vm1").len(), 1, "{done}");
}
