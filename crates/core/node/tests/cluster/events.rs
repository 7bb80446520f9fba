//! Tests the structured fields of the event log.

use hafen_api::{Event, EventResult};
use hafen_protocol::HostId;

use crate::world::World;
use crate::{VMS, running_on, settled};

/// Returns `event` and its direct and indirect causes in a host's log, nearest first.
fn led_to<'a>(log: &[&'a Event], event: &'a Event) -> Vec<&'a Event> {
    let mut found = vec![event];
    let mut at = 0;
    while let Some(causes) = found.get(at).map(|event| &event.causes) {
        let more = log.iter().filter(|one| causes.contains(&one.number));
        let more: Vec<&Event> = more.filter(|one| !found.contains(one)).copied().collect();
        found.extend(more);
        at += 1;
    }
    found
}

#[test]
fn each_event_of_a_recovery_leads_back_to_the_loss_of_the_host() {
    let mut world = World::new(3, VMS);
    world.until("all run", |world| settled(world, 1) && !running_on(world, "vm1").is_empty());
    let host = running_on(&world, "vm1")[0];
    world.events.clear();
    world.power_off(HostId(host));
    let other = |world: &World| running_on(world, "vm1").iter().any(|&other| other != host);
    let coordinator = if host == 1 { 2 } else { 1 };
    world.until("it runs elsewhere", |world| other(world) && settled(world, coordinator));

    let name = format!("host{coordinator}");
    let log: Vec<&Event> = world.events.iter().filter(|event| event.host == name).collect();
    let find = |kind: &str, about: &str| {
        let its =
            |event: &&&Event| event.kind.as_str() == kind && (about.is_empty() || event.subject == about);
        log.iter().rev().find(its).copied().unwrap_or_else(|| panic!("no {kind}\n{}", world.story()))
    };
    let lost = format!("host{host}");
    let is_start =
        |event: &&&Event| event.kind.as_str() == "result" && event.operation.as_deref() == Some("start");
    let started = log.iter().rev().find(is_start).copied().expect("a machine started");
    assert_eq!((started.result, started.rc), (Some(EventResult::Ok), Some(0)));
    assert_ne!(started.about_host.as_deref(), Some(lost.as_str()));
    assert_eq!((started.transition, &started.planned_by), {
        let plan = find("plan", "");
        (plan.transition, &plan.planned_by)
    });
    for event in [find("fence-result", &lost), started, find("settled", "")] {
        let is_loss =
            |event: &&Event| event.kind.as_str() == "host-lost" && event.about_host.as_ref() == Some(&lost);
        assert!(led_to(&log, event).iter().any(is_loss), "{event:?}\n{}", world.story());
    }
}

#[test]
fn a_cluster_that_starts_loses_no_host() {
    let mut world = World::new(3, VMS);
    world.until("all run", |world| settled(world, 1));
    assert!(world.events.iter().all(|event| event.kind.as_str() != "host-lost"), "{}", world.story());
}
