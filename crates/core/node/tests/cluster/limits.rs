//! Tests that the number of concurrent operations stays within the limits set by cluster properties and host load.

use hafen_node::api::Input;
use hafen_protocol::HostId;
use hafen_protocol::message::{HostLoad, HostUsage, LoadLevel, VmUsage};

use crate::world::World;
use crate::{all_synchronised, property, running_on, settled};

/// Number of resources in each test cluster.
const RESOURCES: usize = 30;

/// Returns a cluster with the given properties and host loads, whose resources are all stopped.
fn cluster(properties: &[(&str, &str)], load_hundredths: &[(u32, u64)]) -> World {
    let pairs: String = properties
        .iter()
        .map(|(name, value)| format!(r#"<nvpair id="o-{name}" name="{name}" value="{value}"/>"#))
        .collect();
    let resources: String = (1..=RESOURCES)
        .map(|number| format!(r#"<primitive id="r{number}" class="ocf" provider="test" type="vm"/>"#))
        .collect();
    let cib = format!(
        r#"<cib validate-with="pacemaker-4.0" admin_epoch="0" epoch="1" num_updates="0"><configuration>
<crm_config><cluster_property_set id="options"><nvpair id="o1" name="stonith-enabled" value="false"/>
<nvpair id="o2" name="stop-all-resources" value="true"/>{pairs}</cluster_property_set></crm_config><nodes/>
<resources>{resources}</resources><constraints/></configuration><status/></cib>"#
    );
    let mut world = World::new(3, &cib);
    world.until("a cluster", |world| all_synchronised(world, &[1, 2, 3]) && settled(world, 1));
    for &(host, load_hundredths) in load_hundredths {
        // A new load level takes effect when it is measured twice. The very first measurement takes effect immediately.
        for _ in 0..2 {
            world.input(HostId(host), Input::Load { load_hundredths, cores: 2 });
        }
    }
    world.pass(1_000);
    world.agents.takes_ms = Some(100);
    world
}

/// Starts all resources. Returns the peak number of concurrent operations on each host, and in the whole cluster.
fn start_all(world: &mut World) -> ([usize; 3], usize) {
    world.agents.forget_most();
    world.ask(2, property("stop-all-resources", "false"));
    let all_run = |world: &World| {
        (1..=3).map(|host| world.active(host).len()).sum::<usize>() == RESOURCES && settled(world, 2)
    };
    world.until("all run", all_run);
    let most = |host: u32| world.agents.most.get(&host).copied().unwrap_or_default();
    ([most(1), most(2), most(3)], world.agents.most_at_all)
}

#[test]
fn a_host_does_no_more_at_once_than_node_action_limit() {
    let mut world = cluster(&[("node-action-limit", "3")], &[]);
    assert_eq!(start_all(&mut world), ([3, 3, 3], 9), "{}", world.story());
}

#[test]
fn a_host_does_two_things_for_each_of_its_cores() {
    let mut world = cluster(&[], &[(1, 10), (2, 10), (3, 10)]);
    assert_eq!(start_all(&mut world), ([4, 4, 4], 12), "{}", world.story());
}

#[test]
fn the_cluster_does_no_more_at_once_than_batch_limit() {
    let mut world = cluster(&[("batch-limit", "2")], &[(1, 10), (2, 10), (3, 10)]);
    assert_eq!(start_all(&mut world).1, 2, "{}", world.story());
}

#[test]
fn a_busy_host_is_given_less() {
    // With 2 cores and load-threshold=80%, the load is low above 1.92, medium above 2.56, and high above 3.2.
    let properties = [("node-action-limit", "8"), ("batch-limit", "-1")];
    let mut world = cluster(&properties, &[(1, 200), (2, 300), (3, 400)]);
    assert_eq!(start_all(&mut world).0, [4, 2, 1], "{}", world.story());
    // With a higher threshold, no host counts as busy.
    let mut world = cluster(
        &[("node-action-limit", "8"), ("batch-limit", "-1"), ("load-threshold", "500%")],
        &[(1, 200), (2, 300), (3, 400)],
    );
    assert_eq!(start_all(&mut world).0, [8, 8, 8], "{}", world.story());
}

#[test]
fn one_very_busy_host_slows_the_cluster_down() {
    let mut world = cluster(&[], &[(1, 10), (2, 10), (3, 400)]);
    assert_eq!(start_all(&mut world).1, 1, "{}", world.story());
}

#[test]
fn a_lasting_load_is_reported_and_known_to_the_next_coordinator() {
    let mut world = cluster(&[("batch-limit", "-1")], &[(1, 10), (2, 10), (3, 10)]);
    let level = |world: &World| world.node(2).loads()[&HostId(3)].level;
    world.input(HostId(3), Input::Load { load_hundredths: 900, cores: 2 });
    world.pass(1_000);
    assert_eq!(level(&world), LoadLevel::None, "a peak");
    world.input(HostId(3), Input::Load { load_hundredths: 900, cores: 2 });
    world.pass(1_000);
    assert_eq!(level(&world), LoadLevel::High);
    world.kill_daemon(HostId(1));
    world.until("another coordinator", |world| world.node(2).is_coordinator());
    world.start_daemon(HostId(1));
    world.until("a cluster", |world| all_synchronised(world, &[1, 2, 3]) && settled(world, 1));
    world.pass(1_000);
    let reported = world.node(1).loads()[&HostId(3)].clone();
    assert_eq!(
        reported,
        HostLoad { level: LoadLevel::High, cores: 2, usage: None },
        "a later member learns it too"
    );
    assert_eq!(start_all(&mut world).0[2], 1, "{}", world.story());
}

/// All hosts learn the usage that is measured on a host, both its own and that of its VMs.
#[test]
fn every_host_knows_what_the_others_use() {
    let cib = crate::VMS.replace(r#"provider="test" type="vm""#, r#"provider="hafen" type="qemu""#);
    let mut world = World::new(3, &cib);
    world.until("all run", |world| settled(world, 1) && running_on(world, "vm1").len() == 1);
    let host = running_on(&world, "vm1")[0];
    world.input(HostId(host), Input::Load { load_hundredths: 10, cores: 2 });
    let vm = VmUsage { up_seconds: 60, cpu_percent: 150, memory_mib: 512 };
    let machines = [("vm1".to_owned(), vm)].into();
    let usage =
        HostUsage { up_seconds: 99, cpu_percent: 80, memory_mib: 4096, available_mib: 1024, machines };
    world.input(HostId(host), Input::Usage(Box::new(usage)));
    world.pass(1_000);
    for asked in 1..=3 {
        let report = world.node(asked).report();
        let reported = report.hosts.iter().find(|one| one.id == host).expect("it is configured");
        assert_eq!(
            (reported.up_seconds, reported.cpu_percent, reported.available_mib),
            (Some(99), Some(80), Some(1024))
        );
        let vm1 = report.resources.iter().find(|one| one.id == "vm1").expect("it is configured");
        assert_eq!((vm1.cpu_percent, vm1.memory_mib), (Some(150), Some(512)), "by host{asked}");
    }
}
