//! Bundles: containers, their addresses, and the primitive inside.

use hafen_api::Edit;
use hafen_protocol::HostId;

use crate::joined::{REMOTE, change};
use crate::world::World;
use crate::{VMS, running_on, settled};

const PRIMITIVE: &str = r#"<primitive id="db" class="ocf" provider="test" type="vm">
    <operations><op id="db-m" name="monitor" interval="10s"/></operations></primitive>"#;

fn bundle(replicas: u32) -> String {
    format!(
        r#"<bundle id="box"><podman image="x" replicas="{replicas}"/><network ip-range-start="10.9.0.20"/>{PRIMITIVE}</bundle>"#
    )
}

fn with_replicas(replicas: u32) -> World {
    let mut world = World::new(3, &VMS.replace("</resources>", &format!("{}</resources>", bundle(replicas))));
    world.until("all replicas run", |world| {
        settled(world, 1) && world.agents.on_remotes.len() == replicas as usize
    });
    world.ran.clear();
    world
}

/// Returns the operations that ran on the bundle's parts, except monitors.
fn done(world: &World) -> Vec<String> {
    let of_bundle = world
        .ran
        .iter()
        .filter(|(_, task, name)| task != "monitor" && !name.starts_with("vm") && name != "switch");
    of_bundle.map(|(_, task, name)| format!("{task} {name}")).collect()
}

#[test]
fn a_replica_outlives_the_daemons_of_all_hosts() {
    let mut world = with_replicas(2);
    for host in (1..=3).map(HostId) {
        world.kill_daemon(host);
        world.pass(2_000);
        world.start_daemon(host);
        world.pass(10_000);
    }
    assert_eq!(done(&world), Vec::<String>::new(), "{}", world.story());
}

#[test]
fn a_replica_that_is_no_longer_configured_stops_from_the_inside_out() {
    let mut world = with_replicas(2);
    change(&mut world, vec![Edit::Put { section: "resources".into(), xml: bundle(1) }]);
    let of_second = |step: &String| step.ends_with("-1");
    let steps: Vec<String> = done(&world).into_iter().filter(of_second).collect();
    assert_eq!(steps, ["stop db@box-1", "stop box-1", "stop box-podman-1"], "{}", world.story());
    let status = world.status(1);
    assert_eq!(status.remote_nodes.len(), 1);
    assert!(!status.warnings.iter().any(|line| line.contains("box")), "{:?}", status.warnings);
    assert_eq!(running_on(&world, "box-ip-10.9.0.21"), Vec::<u32>::new());
}

#[test]
fn a_primitive_that_leaves_its_bundle_starts_on_a_host_only_when_the_container_has_ended() {
    let mut world = with_replicas(1);
    world.agents.remotes_are_silent = true;
    let delete = Edit::Delete { id: "box".into(), missing_ok: false };
    change(&mut world, vec![delete, Edit::Create { section: "resources".into(), xml: PRIMITIVE.into() }]);
    world.until("it runs on a host", |world| running_on(world, "db").len() == 1);
    let place = |step: &str| done(&world).iter().position(|one| one == step);
    assert!(
        place("stop box-podman-0").is_some() && place("stop box-podman-0") < place("start db"),
        "{}",
        world.story()
    );
    assert!(!world.story().contains("fences"), "{}", world.story());
}

#[test]
fn a_container_that_runs_twice_raises_the_alarm() {
    let mut world = with_replicas(1);
    let other = running_on(&world, "box-podman-0")[0] % 3 + 1;
    world.appears(other, "box-podman-0");
    world.ask(1, hafen_api::Request::Cleanup { resource: "box-podman-0".into(), host: None, failures: None });
    world.pass(30_000);
    assert_eq!(world.status(1).alarms.len(), 1, "{}", world.story());
    assert_eq!(running_on(&world, "box-podman-0").len(), 1);
}

#[test]
fn no_replica_is_promoted_while_a_container_may_run_on_a_remote_node_that_nobody_has_asked() {
    let score = |node: &str, score: u32| {
        format!(
            r#"<instance_attributes id="{node}-s"><nvpair id="{node}-d" name="master-db" value="{score}"/></instance_attributes>"#
        )
    };
    let nodes = format!(
        r#"<nodes><node id="2" uname="host2">{}</node><node id="remote-far" uname="far" type="remote">{}<instance_attributes id="far-i">
        <nvpair id="far-j" name="hafen-remote" value="00"/></instance_attributes></node></nodes>"#,
        score("host2", 10),
        score("far", 100)
    );
    let rest = format!(
        r#"{REMOTE}<bundle id="box"><meta_attributes id="box-m"><nvpair id="box-t" name="container-attribute-target" value="host"/>
        </meta_attributes><podman image="x" replicas="2" promoted-max="1"/><network control-port="3122"/>{PRIMITIVE}</bundle></resources>
        <constraints><rsc_location id="l1" rsc="far" node="host1" score="100"/><rsc_location id="l2" rsc="box" node="host2" score="200"/>
        <rsc_location id="l3" rsc="box" node="far" score="100"/></constraints>"#
    );
    let cib = VMS.replace("<nodes/>", &nodes).replace("</resources><constraints/>", &rest);
    let mut world = World::new(3, &cib);
    world.pass(30_000);
    let promoted = |world: &World| {
        done(world).into_iter().filter(|step| step.starts_with("promote")).collect::<Vec<_>>()
    };
    assert!(world.agents.on_remotes.contains("box-podman-1@far"), "{}", world.story());
    assert_eq!(promoted(&world), ["promote db@box-1"], "{}", world.story());
    // After this, no daemon knows the state of the remote node. Its connection cannot start until host1 is probed.
    (2..=3).for_each(|host| world.kill_daemon(HostId(host)));
    world.power_off(HostId(1));
    (2..=3).for_each(|host| world.start_daemon(HostId(host)));
    world.pass(1_000);
    world.events.clear();
    world.agents.takes_ms = Some(1_000);
    world.boot(HostId(1));
    world.pass(500);
    world.kill_daemon(HostId(1));
    world.agents.takes_ms = None;
    world.pass(10_000);
    assert_eq!(promoted(&world), ["promote db@box-1"], "{}", world.story());
}
