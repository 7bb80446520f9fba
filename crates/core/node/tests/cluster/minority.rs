//! Hosts without quorum recover no more than `no-quorum-policy` allows, even if the scheduler's plan does more.

use hafen_api::{Edit, Request};
use hafen_bus_model::sequencer::Input;

use crate::parts::part;
use crate::world::World;
use crate::{running_on, settled};

/// Three hosts with these cluster properties, and a promotable clone whose instance on host1 is promoted.
fn cluster(properties: &[(&str, &str)]) -> World {
    let pair =
        |(name, value): &(&str, &str)| format!(r#"<nvpair id="{name}" name="{name}" value="{value}"/>"#);
    let properties: String = properties.iter().map(pair).collect();
    let cib = format!(
        r#"<cib validate-with="pacemaker-4.0" admin_epoch="0" epoch="1" num_updates="0"><configuration>
<crm_config><cluster_property_set id="options">{properties}</cluster_property_set></crm_config><nodes/>
<resources><clone id="dbs"><meta_attributes id="m"><nvpair id="p" name="promotable" value="true"/></meta_attributes>
<primitive id="db" class="ocf" provider="test" type="db"><operations><op id="a" name="monitor" interval="9s" role="Promoted"/>
<op id="b" name="monitor" interval="10s"/></operations></primitive></clone></resources><constraints/></configuration><status/></cib>"#
    );
    let mut world = World::new(3, &cib);
    world.until("it runs", |world| settled(world, 2) && running_on(world, "db").len() == 3);
    let score =
        Edit::NodeAttribute { node: "host1".into(), name: "master-db".into(), value: Some("10".into()) };
    world.ask(
        1,
        Request::Change { edits: vec![score], without_quorum: false, origin: "a test".into(), written: None },
    );
    world.until("it is promoted", |world| settled(world, 2) && on_host1(world).contains(&"promote"));
    world.pass(1_000);
    world
}

fn on_host1(world: &World) -> Vec<&str> {
    let ran = world.ran.iter().filter(|(host, task, of)| *host == 1 && of == "db" && task != "monitor");
    ran.map(|(_, task, _)| task.as_str()).collect()
}

/// Returns the actions that host1 runs when it is isolated and its promoted instance fails.
fn recovery_without_quorum(properties: &[(&str, &str)]) -> Vec<String> {
    let mut world = cluster(properties);
    world.fencing_hangs = true;
    world.sequencer(Input::Partition(vec![part(&[1]), part(&[2, 3])]));
    world.pass(500);
    world.ran.clear();
    world.monitor_finds(1, "db_monitor_9000", 1);
    world.pass(25_000);
    on_host1(&world).into_iter().map(str::to_owned).collect()
}

#[test]
fn with_the_policy_demote_a_failed_instance_is_not_promoted_again() {
    let properties = [("stonith-enabled", "false"), ("no-quorum-policy", "demote")];
    assert_eq!(recovery_without_quorum(&properties), ["demote", "stop", "start"]);
}

#[test]
fn with_the_policy_freeze_a_failed_instance_is_promoted_again() {
    let properties = [("stonith-enabled", "false"), ("no-quorum-policy", "freeze")];
    assert_eq!(recovery_without_quorum(&properties), ["demote", "stop", "start", "promote"]);
}

/// A host that runs nothing keeps feeding its watchdog, so it would still be up when the others' wait for the watchdog ends.
#[test]
fn nothing_starts_without_quorum_where_the_others_rely_on_the_watchdog() {
    for policy in ["demote", "freeze", "ignore"] {
        let properties = [("stonith-watchdog-timeout", "60s"), ("no-quorum-policy", policy)];
        let ran = recovery_without_quorum(&properties);
        assert!(ran.iter().all(|task| task == "demote" || task == "stop"), "{policy}: {ran:?}");
    }
}
