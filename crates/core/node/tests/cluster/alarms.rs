//! Tests that a resource that ran on two hosts at once raises an alarm, which stays until a user acknowledges it.

use hafen_api::{FenceOutcome, Reply, Request, StatusReport};
use hafen_bus_model::sequencer::Input;
use hafen_protocol::message::{Message, OperatorRequest};
use hafen_protocol::{HostId, Transmission, Transport};

use crate::world::World;
use crate::{VMS, all_synchronised, running_on, settled};

fn confirm_off(host: u32) -> Request {
    Request::ConfirmOff { host: format!("host{host}"), origin: "alice".to_string() }
}

fn acknowledge(alarms_of: Option<&str>, fencings_of: Option<&str>) -> Request {
    Request::Acknowledge {
        alarms_of: alarms_of.map(str::to_string),
        fencings_of: fencings_of.map(str::to_string),
        origin: "alice".to_string(),
    }
}

/// Makes vm1 run twice: one of three hosts is cut off and keeps running it, and a user wrongly confirms that the host is off.
/// Then the network is repaired.
fn run_twice() -> World {
    let policy = r#"<nvpair id="policy" name="no-quorum-policy" value="freeze"/></cluster_property_set>"#;
    let machines = VMS.replacen("</cluster_property_set>", policy, 1);
    let mut world = World::new(3, &machines);
    world.until("all run", |world| settled(world, 1) && running_on(world, "vm1").len() == 1);
    world.fencing_fails = true;
    let cut = running_on(&world, "vm1")[0];
    world.sequencer(Input::Isolate(HostId(cut)));
    world.pass(10_000);
    let at = if cut == 1 { 2 } else { 1 };
    world.ask(at, confirm_off(cut));
    world.until("it runs twice", |world| running_on(world, "vm1").len() == 2);
    assert!(world.status(at).alarms.is_empty(), "nobody can know it yet");
    world.sequencer(Input::HealAll);
    world.until("three", |world| all_synchronised(world, &[1, 2, 3]));
    world.until("it runs once", |world| running_on(world, "vm1").len() == 1 && settled(world, 1));
    world
}

fn alarm(status: &StatusReport) -> &hafen_api::Alarm {
    let [alarm] = &status.alarms[..] else { panic!("{:?}", status.alarms) };
    alarm
}

#[test]
fn all_hosts_report_a_double_run_until_it_is_acknowledged() {
    let mut world = run_twice();
    let reported = world.status(1);
    let first = alarm(&reported).clone();
    assert_eq!((first.resource.as_str(), first.hosts.len()), ("vm1", 2));
    assert!(first.until >= Some(first.since), "{first:?}");
    assert!(
        world.events.iter().any(|event| event.kind.as_str() == "alarm" && event.subject == "vm1"),
        "{}",
        world.story()
    );
    for host in [2, 3] {
        assert_eq!(alarm(&world.status(host)), &first);
    }
    // The alarm survives a change of coordinator, and a power loss of all hosts.
    let coordinator = (1..=3).find(|&host| world.node(host).is_coordinator()).expect("one coordinates");
    world.kill_daemon(HostId(coordinator));
    world.pass(1_000);
    world.start_daemon(HostId(coordinator));
    world.until("three", |world| all_synchronised(world, &[1, 2, 3]));
    assert_eq!(alarm(&world.status(coordinator)), &first);
    (1..=3).for_each(|host| world.power_off(HostId(host)));
    world.pass(1_000);
    (1..=3).for_each(|host| world.boot(HostId(host)));
    world.until("three", |world| all_synchronised(world, &[1, 2, 3]));
    assert_eq!(alarm(&world.status(2)), &first);
    let wrong = world.ask(3, acknowledge(Some("vm2"), None));
    assert!(matches!(&world.replies[&wrong], Reply::Failed(failure) if failure.kind.as_str() == "not-found"));
    let request = world.ask(3, acknowledge(Some("vm1"), None));
    world.until("an answer", |world| world.replies.contains_key(&request));
    assert_eq!(world.replies[&request], Reply::Done { note: None });
    world.pass(1_000);
    (1..=3).for_each(|host| assert!(world.status(host).alarms.is_empty(), "host{host}"));
    // It stays acknowledged in the next view.
    world.kill_daemon(HostId(2));
    world.pass(1_000);
    world.start_daemon(HostId(2));
    world.until("three", |world| all_synchronised(world, &[1, 2, 3]));
    (1..=3).for_each(|host| assert!(world.status(host).alarms.is_empty(), "host{host}"));
}

/// Without fencing, another host takes over the resources of a host whose daemon is lost.
#[test]
fn what_ended_while_its_daemon_was_away_did_not_run_twice_and_nothing_is_stopped_for_it() {
    let sticky = r#"<constraints/><rsc_defaults><meta_attributes id="d"><nvpair id="d1" name="resource-stickiness" value="1"/>
</meta_attributes></rsc_defaults>"#;
    let machines = VMS.replace(r#"value="true""#, r#"value="false""#).replace("<constraints/>", sticky);
    for ended in [true, false] {
        let mut world = World::new(3, &machines);
        world.until("all run", |world| settled(world, 1) && running_on(world, "vm2").len() == 1);
        let first = running_on(&world, "vm2")[0];
        world.kill_daemon(HostId(first));
        if ended {
            world.dies(first, "vm2");
        }
        let other = |world: &World| running_on(world, "vm2").into_iter().find(|&host| host != first);
        world.until("another host runs it", |world| other(world).is_some());
        let second = other(&world).expect("it runs");
        world.pass(1_000);
        world.ran.clear();
        let back = world.now().wall_ms / 1000;
        world.start_daemon(HostId(first));
        world.until("three", |world| all_synchronised(world, &[1, 2, 3]) && settled(world, second));
        let stopped = world.ran.iter().any(|(_, task, resource)| task == "stop" && resource == "vm2");
        let reported = world.status(second).alarms;
        assert_eq!(
            (stopped, reported.len()),
            (!ended, usize::from(!ended)),
            "{reported:?}\n{}",
            world.story()
        );
        assert_eq!(running_on(&world, "vm2").len(), 1, "{}", world.story());
        assert!(reported.iter().all(|alarm| alarm.hosts.len() == 2 && alarm.since < back), "{reported:?}");
    }
}

/// Like the previous test, but the daemon misses the end of the start, and reports it after its restart.
#[test]
fn a_start_that_is_reported_late_is_probed_before_it_raises_an_alarm() {
    let machines = VMS.replace(r#"value="true""#, r#"value="false""#);
    for ended in [true, false] {
        let mut world = World::new(3, &machines);
        let starter = |world: &World| {
            let start = world.ran.iter().find(|(_, task, resource)| task == "start" && resource == "vm2");
            start.map(|(host, ..)| *host)
        };
        world.agents.takes_ms = Some(1_000);
        world.until("a start is under way", |world| starter(world).is_some());
        let first = starter(&world).expect("a host");
        world.kill_daemon(HostId(first));
        world.until("the start ends", |world| running_on(world, "vm2") == [first]);
        if ended {
            world.dies(first, "vm2");
        }
        let other = |world: &World| running_on(world, "vm2").into_iter().find(|&host| host != first);
        world.until("another host runs it", |world| other(world).is_some());
        let second = other(&world).expect("it runs");
        world.pass(5_000);
        world.start_daemon(HostId(first));
        world.until("three", |world| all_synchronised(world, &[1, 2, 3]));
        world.pass(20_000);
        let reported = world.status(second).alarms;
        let alarmed = reported.iter().any(|alarm| alarm.resource == "vm2");
        assert_eq!(alarmed, !ended, "{reported:?}\n{}", world.story());
        assert_eq!(running_on(&world, "vm2").len(), 1, "{}", world.story());
    }
}

#[test]
fn a_failed_fencing_is_no_trouble_any_more_when_the_host_is_back() {
    let mut world = World::new(3, VMS);
    world.until("all run", |world| settled(world, 1));
    world.fencing_fails = true;
    world.power_off(HostId(3));
    world.pass(30_000);
    let fencings = world.status(1).fencings;
    assert!(
        fencings.len() == 1 && fencings[0].contains(" times, last at 20"),
        "one line, with its time: {fencings:?}"
    );
    world.boot(HostId(3));
    world.until("three", |world| all_synchronised(world, &[1, 2, 3]));
    assert_eq!(world.status(1).fencings, Vec::<String>::new());
    // The warning about the device stays, because the device may fail again.
    let is_reported = |world: &mut World| {
        world.status(2).warnings.iter().any(|line| line.contains("the fence device switch failed"))
    };
    assert!(is_reported(&mut world));
    (1..=3).for_each(|host| world.power_off(HostId(host)));
    world.pass(1_000);
    (1..=3).for_each(|host| world.boot(HostId(host)));
    world.until("three", |world| all_synchronised(world, &[1, 2, 3]) && settled(world, 1));
    assert!(is_reported(&mut world), "also after all hosts were off");
    let request = world.ask(2, acknowledge(None, Some("host3")));
    world.until("an answer", |world| world.replies.contains_key(&request));
    let request = world.ask(1, Request::FenceHistory { host: None });
    assert_eq!(world.replies[&request], Reply::FenceHistory { records: Vec::new(), fenced_ms_ago: None });
    assert!(!is_reported(&mut world), "somebody has seen to it");
}

#[test]
fn a_fencing_that_nobody_can_do_ends_with_the_reason() {
    let (start, end) = (VMS.find("<primitive id=\"switch\"").expect("there"), "</primitive>");
    let length = VMS[start..].find(end).expect("its end") + end.len();
    let without = VMS.replace(&VMS[start..start + length], "");
    let mut world = World::new(2, &without);
    world.until("a cluster", |world| settled(world, 1));
    let (host, action, origin) = ("host2".to_string(), "reboot".to_string(), "bob".to_string());
    world.ask(1, Request::Fence { host, action, origin });
    world.pass(2_000);
    let request = world.ask(2, Request::FenceHistory { host: None });
    let Reply::FenceHistory { records, .. } = &world.replies[&request] else { panic!("no history") };
    let [record] = &records[..] else { panic!("{records:?}\n{}", world.story()) };
    assert_eq!((record.outcome, record.origin.as_deref()), (FenceOutcome::Failed, Some("bob")));
    assert!(
        record.error.as_ref().is_some_and(|error| error.contains("no device can fence host2")),
        "{record:?}"
    );
}

#[test]
fn hosts_of_the_previous_release_understand_the_messages() {
    // An older release reads only the fields that it knows, and its own messages lack the others.
    let old = r#"{"Operator":{"Replan":{"cause":"alice"}}}"#;
    let read: Message = serde_json::from_str(old).expect("read");
    let Message::Operator(OperatorRequest::Replan { acknowledged: None, .. }) = &read else {
        panic!("{read:?}")
    };
    assert_eq!(serde_json::to_string(&read).expect("text"), old, "no new field is sent without need");
    let old = r#"{"Operator":{"ConfirmOff":{"host":2,"origin":"alice","wall_ms":1}}}"#;
    let read: Message = serde_json::from_str(old).expect("read");
    assert!(matches!(read, Message::Operator(OperatorRequest::ConfirmOff { run: None, .. })), "{read:?}");
}

/// Sends a message from `host`, as if it had been queued for a while.
fn say(world: &mut World, host: u32, message: &Message) {
    let node = world.node(host);
    let (from, view) = (node.me(), node.membership().view.as_ref().expect("a view").id());
    let mut transport = Transport::new(from);
    transport.send(message, view).expect("room");
    while let Some(frame) = transport.poll_frame() {
        world.sequencer(Input::Transmit { from, transmission: Transmission::Multicast(frame) });
    }
    world.pass(1_000);
}

#[test]
fn a_confirmation_does_not_count_for_a_host_that_has_rejoined_since() {
    let mut world = World::new(3, VMS);
    world.until("all run", |world| settled(world, 1));
    let run = |world: &World| world.node(1).replica().hosts[&HostId(3)].incarnation;
    let state = |world: &mut World| world.status(1).hosts[2].state.to_string();
    let word = |run| {
        let (host, origin) = (HostId(3), "alice".to_string());
        Message::Operator(OperatorRequest::ConfirmOff { host, origin, wall_ms: 1, run })
    };
    world.fencing_fails = true;
    let early = word(run(&world));
    world.power_off(HostId(3));
    world.pass(5_000);
    world.boot(HostId(3));
    world.until("three", |world| all_synchronised(world, &[1, 2, 3]));
    world.power_off(HostId(3));
    world.pass(5_000);
    say(&mut world, 2, &early);
    assert_eq!(state(&mut world), "unclean", "{}", world.story());
    let now = word(run(&world));
    say(&mut world, 2, &now);
    assert_eq!(state(&mut world), "offline", "{}", world.story());
}
