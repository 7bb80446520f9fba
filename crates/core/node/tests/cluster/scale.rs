//! Many hosts with many remote nodes. Each remote node runs a service that is probed only there.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "it prints how long decisions take")]

use std::time::{Duration, Instant};

use hafen_api::Request;
use hafen_protocol::HostId;

use crate::world::World;
use crate::{VMS, running_on, settled};

/// Runs `deed`, and raises `longest` to its duration if that is longer.
pub(crate) fn timed(longest: &mut Duration, deed: impl FnOnce()) {
    let began = Instant::now();
    deed();
    *longest = began.elapsed().max(*longest);
}

fn configuration(hosts: u32, remotes: usize) -> String {
    let each =
        |text: &str| (0..remotes).map(|number| text.replace('N', &number.to_string())).collect::<String>();
    let nodes = each(
        r#"<node id="remote-farN" uname="farN" type="remote"><instance_attributes id="farN-i">
        <nvpair id="farN-j" name="hafen-remote" value="00"/></instance_attributes></node>"#,
    );
    let resources = each(
        r#"<primitive id="farN" class="ocf" provider="pacemaker" type="remote"><operations><op id="farN-m" name="monitor" interval="10s"/></operations></primitive>
        <primitive id="webN" class="ocf" provider="test" type="vm"><operations><op id="webN-m" name="monitor" interval="10s"/></operations></primitive>"#,
    );
    let constraints = each(
        r#"<rsc_location id="webN-there" rsc="webN" node="farN" score="100" resource-discovery="exclusive"/>"#,
    );
    let all: Vec<String> = (1..=hosts).map(|host| format!("host{host}")).collect();
    VMS.replace("host1 host2 host3", &all.join(" "))
        .replace("<nodes/>", &format!("<nodes>{nodes}</nodes>"))
        .replace(
            "</resources><constraints/>",
            &format!("{resources}</resources><constraints>{constraints}</constraints>"),
        )
}

/// Waits until the cluster has settled. Prints the longest time that a node took for one input since the last call.
fn settles(world: &mut World, at: u32, what: &str, remotes: usize) {
    let (began_ms, began) = (world.now_ms, Instant::now());
    let serve =
        |world: &World| (0..remotes).all(|number| running_on(world, &format!("far{number}")).len() == 1);
    while !(settled(world, at) && serve(world)) {
        assert!(world.now_ms < began_ms + 1_800_000, "{what}: not settled within half an hour");
        world.pass(1_000);
    }
    let (seconds, longest) = ((world.now_ms - began_ms) / 1_000, std::mem::take(&mut world.longest_turn));
    println!(
        "{what}: settled after {seconds} simulated seconds; longest turn {longest:.2?}, all {:.0?}",
        began.elapsed()
    );
}

pub(crate) fn starts_and_loses_a_host(hosts: u32, remotes: usize) {
    let mut world = World::new(hosts, &configuration(hosts, remotes));
    settles(&mut world, 1, "cold start", remotes);
    assert!((0..remotes).all(|number| world.agents.on_remotes.contains(&format!("web{number}@far{number}"))));
    let lost = running_on(&world, "far0")[0];
    world.ran.clear();
    world.power_off(HostId(lost));
    settles(&mut world, lost % hosts + 1, "a host is lost", remotes);
    assert!(
        !world.ran.iter().any(|(_, task, name)| name.starts_with("web") && task != "monitor"),
        "no service is touched"
    );
}

#[test]
fn a_lost_host_hands_several_connections_on() {
    starts_and_loses_a_host(3, 9);
}

/// Part of `./dev bench scale`.
#[test]
fn full_figures_of_a_decision_for_a_thousand_vms() {
    let vm = r#"<primitive id="bigN" class="ocf" provider="hafen" type="libvirt"><instance_attributes id="bigN-i">
        <nvpair id="bigN-n" name="name" value="bigN"/></instance_attributes><meta_attributes id="bigN-m">
        <nvpair id="bigN-s" name="resource-stickiness" value="1"/></meta_attributes>
        <operations><op id="bigN-o" name="monitor" interval="10s"/></operations></primitive>"#;
    let vms: String = (0..1_000).map(|number| vm.replace('N', &number.to_string())).collect();
    let mut world = World::new(32, &configuration(32, 0).replace("</resources>", &(vms + "</resources>")));
    world.prefill(1_000);
    settles(&mut world, 1, "32 daemons start, with 1,000 VMs", 0);
    for request in [Request::BriefStatus, Request::Cib { status: false }, Request::Status] {
        let ask = |_| {
            let (began, number) = (Instant::now(), world.ask(1, request.clone()));
            assert!(world.replies.remove(&number).is_some());
            began.elapsed()
        };
        let mut times: Vec<Duration> = (0..9).map(ask).collect();
        times.sort();
        println!("the reply to {request:?}: median {:.0?}", times[4]);
    }
    let mut turns: Vec<Duration> = (0..9)
        .map(|number| {
            let vm = format!("big{number}");
            world.monitor_finds(running_on(&world, &vm)[0], &format!("{vm}_monitor_10000"), 7);
            world.until("it runs again", |world| settled(world, 1) && running_on(world, &vm).len() == 1);
            std::mem::take(&mut world.longest_turn)
        })
        .collect();
    turns.sort();
    println!(
        "the decision after a VM's crash: median {:.0?}, {:.0?} to {:.0?}",
        turns[4], turns[0], turns[8]
    );
    world.power_off(HostId(32));
    world.pass(10_000);
    settles(&mut world, 1, "a host is lost", 0);
    assert_eq!(running_on(&world, "big31").len(), 1);
}
