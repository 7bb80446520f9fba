//! Remote nodes and guest nodes that have not joined: their resources never run on a host.

use std::collections::BTreeSet;

use hafen_api::{Edit, Reply, Request};
use hafen_protocol::HostId;

use crate::world::World;
use crate::{VMS, property, running_on, settled};

/// Returns a CIB taken over from Pacemaker: `web` and the bundle `shop` run on the remote node, and `mail` inside the VM `vm3`.
fn with_remote_nodes() -> String {
    let resources = r#"<primitive id="far" class="ocf" provider="pacemaker" type="remote"/>
        <primitive id="web" class="ocf" provider="test" type="vm"/>
        <group id="beside"><primitive id="beside-web" class="ocf" provider="test" type="vm"/></group>
        <bundle id="shop"><podman image="x"/><network ip-range-start="10.9.0.20"/>
        <primitive id="till" class="ocf" provider="test" type="vm"/></bundle>
        <primitive id="mail" class="ocf" provider="test" type="vm"/>
        <primitive id="vm3" class="ocf" provider="test" type="vm"><meta_attributes id="vm3-m">
        <nvpair id="vm3-m-r" name="remote-node" value="inner"/></meta_attributes></primitive></resources>"#;
    let constraints = r#"<constraints><rsc_location id="l1" rsc="web" node="far" score="INFINITY"/>
        <rsc_colocation id="c1" rsc="beside" with-rsc="web" score="INFINITY"/>
        <rsc_location id="l4" rsc="shop" node="far" score="100"/>
        <rsc_location id="l2" rsc="mail" node="inner" score="100"/>
        <rsc_location id="l3" rsc="vm1" node="far" score="-INFINITY"/></constraints>"#;
    VMS.replace("</resources>", resources).replace("<constraints/>", constraints)
}

#[test]
fn what_belongs_to_a_remote_node_is_never_run_on_a_host() {
    let mut world = World::new(3, &with_remote_nodes());
    let machines = ["vm1", "vm2", "vm3"];
    let all_run = |world: &World| machines.iter().all(|vm| running_on(world, vm).len() == 1);
    world.until("all machines run", |world| settled(world, 1) && all_run(world));
    // The VM of a guest node is recovered like any other VM.
    let lost = running_on(&world, "vm3")[0];
    let survivor = if lost == 1 { 2 } else { 1 };
    world.power_off(HostId(lost));
    world.until("they run again", |world| settled(world, survivor) && all_run(world));
    let touched: BTreeSet<&str> = world.ran.iter().map(|(_, _, resource)| resource.as_str()).collect();
    assert_eq!(touched, BTreeSet::from(["switch", "vm1", "vm2", "vm3"]), "{}", world.story());
    let warnings = world.status(survivor).warnings;
    for left in ["far", "web", "beside", "shop", "mail", "inner"] {
        let reported =
            warnings.iter().filter(|line| line.starts_with(&format!("{left} is left alone"))).count();
        assert_eq!(reported, 1, "{left}: {warnings:?}");
    }
}

/// The history and the comparison with the configuration must compute the same digest for every parameter value.
#[test]
fn no_parameter_restarts_what_was_started_with_it() {
    let values = [
        "",
        " ",
        "a&#9;b",
        "a&#10;b",
        "a&#13;b",
        "a&#13;&#10;",
        "&#127;",
        "&quot;a&quot;",
        "a'b",
        "a&amp;b",
        "a&lt;b&gt;",
        "a\\b",
        "äö€",
        "😀",
        "a&#x85;b",
        "a&amp;#10;b",
    ];
    let resource = |(number, value): (usize, &&str)| {
        format!(
            r#"<primitive id="r{number}" class="ocf" provider="test" type="vm"><instance_attributes id="r{number}-i">
            <nvpair id="r{number}-p" name="p" value="{value}"/></instance_attributes>
            <operations><op id="r{number}-m" name="monitor" interval="10s"/></operations></primitive>"#
        )
    };
    let resources: String = values.iter().enumerate().map(resource).collect();
    let mut world = World::new(3, &VMS.replace("</resources>", &(resources + "</resources>")));
    let names: Vec<String> = (0..values.len()).map(|number| format!("r{number}")).collect();
    let all_run = |world: &World| names.iter().all(|name| running_on(world, name).len() == 1);
    world.until("all run", |world| settled(world, 1) && all_run(world));
    world.ran.clear();
    // Any change triggers a new plan.
    world.ask(1, property("cluster-name", "harbour"));
    world.pass(60_000);
    let changed: Vec<_> = world.ran.iter().filter(|(_, task, _)| task != "monitor").collect();
    assert!(changed.is_empty(), "{changed:?}");
    assert!(settled(&world, 1), "{}", world.story());
}

/// Loads a CIB from another cluster, whose status shows `vm1` running on a remote node.
#[test]
fn a_running_cluster_does_not_take_in_what_it_would_start_a_second_time() {
    let mut world = World::new(3, VMS);
    world.until("settled", |world| settled(world, 1));
    let status = r#"<status><node_state remote_node="true" id="far" uname="far" in_ccm="true"><lrm id="far"><lrm_resources>
        <lrm_resource id="vm1" class="ocf" provider="test" type="vm"><lrm_rsc_op id="vm1_last_0" operation_key="vm1_start_0"
        operation="start" call-id="5" rc-code="0" op-status="0" interval="0"/></lrm_resource></lrm_resources></lrm>
        </node_state></status>"#;
    let own = world.node(1).replica().cib().clone();
    let configuration = own.configuration().expect("a configuration").to_xml();
    let load = |status: &str| Request::Change {
        edits: vec![Edit::ReplaceAll { xml: format!("<cib>{configuration}{status}</cib>") }],
        without_quorum: false,
        origin: String::new(),
        written: None,
    };
    let mut answer = |body| {
        let request = world.ask(2, body);
        world.until("an answer", |world| world.replies.contains_key(&request));
        world.replies.remove(&request).expect("an answer")
    };
    let Reply::Failed(failure) = answer(load(status)) else { panic!("it was taken in") };
    assert!(failure.message.starts_with("vm1 may run on the remote node far, says"), "{failure:?}");
    assert_eq!(answer(load("<status/>")), Reply::Done { note: None });
}

/// Every host reports the warning exactly once, not only the coordinator.
#[test]
fn every_host_says_that_there_is_no_fence_device() {
    let start = VMS.find("<primitive id=\"switch\"").expect("the device");
    let end = start + VMS[start..].find("<primitive id=\"vm1\"").expect("a machine");
    let mut world = World::new(3, &VMS.replace(&VMS[start..end], ""));
    world.until("settled", |world| settled(world, 1));
    for host in 1..=3 {
        let warnings = world.status(host).warnings;
        let reported = warnings.iter().filter(|line| line.contains("there is no fence device")).count();
        assert_eq!(reported, 1, "host {host}: {warnings:?}");
    }
}
