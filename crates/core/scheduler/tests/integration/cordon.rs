//! Tests the placement of resources while the host `b` is cordoned.

use hafen_cib::Cib;
use hafen_scheduler::{ActionKind, CORDONED, schedule};

const VM: &str = "<primitive id='vm' class='ocf' provider='heartbeat' type='Dummy'><meta_attributes id='m'>\
                  <nvpair id='m1' name='allow-migrate' value='true'/></meta_attributes></primitive>";

fn location(resource: &str, host: &str, score: &str) -> String {
    format!("<rsc_location id='{resource}-{host}' rsc='{resource}' node='{host}' score='{score}'/>")
}

/// Returns the starts and arrivals. `vm` runs on the host `on`, if there is such a host. `obstacles` is published by each host.
fn arrivals(resources: &str, constraints: &str, on: &str, obstacles: &str) -> Vec<String> {
    let (mut nodes, mut states) = (String::new(), String::new());
    for host in ["a", "b", "c"] {
        let (is_cordoned, attribute) = (host == "b", hafen_scheduler::obstacles::MIGRATION_OBSTACLES);
        nodes += &format!(
            "<node id='{host}' uname='{host}'><instance_attributes id='{host}-i'>\
             <nvpair id='{host}-c' name='{CORDONED}' value='{is_cordoned}'/>\
             <nvpair id='{host}-o' name='{attribute}' value='{obstacles}'/></instance_attributes></node>"
        );
        let history = "<lrm_resource id='vm' class='ocf' provider='heartbeat' type='Dummy'>\
             <lrm_rsc_op id='vm_last_0' operation_key='vm_start_0' operation='start' call-id='9' rc-code='0' op-status='0' \
             interval='0' op-digest='f2317cad3d54cec5d7d7aa7d0bf35cf8' transition-key='1:1:0:u' \
             transition-magic='0:0;1:1:0:u'/></lrm_resource>";
        states += &format!(
            "<node_state id='{host}' uname='{host}' in_ccm='1' crmd='1' join='member' expected='member'><lrm id='{host}'>\
             <lrm_resources>{}</lrm_resources></lrm></node_state>",
            if host == on { history } else { "" }
        );
    }
    let xml = format!(
        "<cib have-quorum='1'><configuration><crm_config><cluster_property_set id='o'>\
         <nvpair id='s' name='stonith-enabled' value='false'/></cluster_property_set></crm_config><nodes>{nodes}</nodes>\
         <resources>{resources}</resources><constraints>{constraints}</constraints></configuration>\
         <status>{states}</status></cib>"
    );
    let plan = schedule(&Cib::parse(&xml).expect("a CIB"), 1_700_000_000);
    let actions = plan.actions.iter().filter(|action| matches!(action.kind, ActionKind::Resource { .. }));
    let mut arrivals: Vec<String> = actions
        .filter(|action| ["start", "migrate_from"].contains(&action.task().as_str()))
        .filter_map(|action| Some(format!("{} {}", action.task().as_str(), action.node.as_ref()?.uname)))
        .collect();
    arrivals.sort();
    arrivals
}

#[test]
fn a_preference_does_not_bring_a_resource_and_a_move_does() {
    assert_eq!(arrivals(VM, &location("vm", "b", "5000"), "", ""), ["start a"]);
    assert_eq!(arrivals(VM, &location("vm", "b", "5000"), "a", ""), [""; 0]);
    assert_eq!(arrivals(VM, &location("vm", "b", "INFINITY"), "a", ""), ["migrate_from b"]);
}

#[test]
fn a_resource_stays_and_clones_start() {
    assert_eq!(arrivals(VM, &location("vm", "b", "1"), "b", ""), [""; 0]);
    assert_eq!(
        arrivals(&format!("<clone id='all'>{VM}</clone>"), "", "", ""),
        ["start a", "start b", "start c"]
    );
}

#[test]
fn the_host_is_the_last_resort_against_a_stop_and_a_restart() {
    let leave = location("vm", "a", "-INFINITY");
    assert_eq!(arrivals(VM, &leave, "a", ""), ["migrate_from c"]);
    assert_eq!(
        arrivals(VM, &(leave.clone() + &location("vm", "c", "-INFINITY")), "a", ""),
        ["migrate_from b"]
    );
    assert_eq!(arrivals(VM, &leave, "a", "vm c another CPU"), ["migrate_from b"]);
}

#[test]
fn a_group_follows_a_member_that_can_run_only_there() {
    let group = format!(
        "<group id='g'>{VM}<primitive id='last' class='ocf' provider='heartbeat' type='Dummy'/></group>"
    );
    let bans = ["a", "c"].map(|host| location("last", host, "-INFINITY")).concat();
    assert_eq!(arrivals(&group, &bans, "", ""), ["start b", "start b"]);
}
