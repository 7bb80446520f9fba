//! The timeouts of a bundle's parts.

use hafen_cib::Cib;
use hafen_scheduler::{ActionKind, Options, Plan, report, schedule};

const NOW: u64 = 1_700_000_000;

fn cluster(defaults: &str) -> Cib {
    let xml = format!(
        "<cib validate-with='pacemaker-4.0' epoch='1' num_updates='0' admin_epoch='0' have-quorum='1'><configuration><crm_config>\
         <cluster_property_set id='o'><nvpair id='s' name='stonith-enabled' value='false'/></cluster_property_set></crm_config>\
         <nodes><node id='a' uname='a'/></nodes><resources><bundle id='web'><podman image='nginx'/>\
         <network ip-range-start='192.0.2.1'/></bundle></resources><constraints/>\
         <op_defaults><meta_attributes id='d'>{defaults}</meta_attributes></op_defaults></configuration><status>\
         <node_state id='a' uname='a' in_ccm='1' crmd='1' join='member' expected='member'/></status></cib>"
    );
    Cib::parse(&xml).expect("a CIB")
}

/// Returns the timeouts of the starts of the container and of its address.
fn start_seconds(plan: &Plan) -> [u64; 2] {
    ["web-podman-0", "web-ip-192.0.2.1"].map(|id| {
        let found = plan.actions.iter().find_map(|action| match &action.kind {
            ActionKind::Resource { resource, task, timeout_ms, .. }
                if resource.id == id && task.as_str() == "start" =>
            {
                Some(timeout_ms / 1000)
            }
            _ => None,
        });
        found.expect("a start")
    })
}

#[test]
fn the_start_of_a_container_has_time_to_pull_its_image() {
    assert_eq!(start_seconds(&schedule(&cluster(""), NOW)), [600, 20]);
    let for_podman = "<rule id='r' score='INFINITY'><rsc_expression id='e' type='podman'/></rule>";
    // `hafen init` sets 60 s.
    for (rule, timeout, expected) in
        [("", "60s", [600, 60]), ("", "1h", [3600; 2]), (for_podman, "90s", [90, 20])]
    {
        let configured = cluster(&format!("{rule}<nvpair id='t' name='timeout' value='{timeout}'/>"));
        assert_eq!(start_seconds(&schedule(&configured, NOW)), expected, "{timeout}");
    }
    let as_pacemaker = Options { remote_nodes: true, ..Options::default() };
    assert_eq!(start_seconds(&report(&cluster(""), NOW, as_pacemaker).plan), [20, 20]);
}
