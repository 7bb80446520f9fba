//! Live migrations that are incomplete when the plan is made.

use hafen_cib::Cib;
use hafen_scheduler::{Action, ActionKind, schedule};

const NOW: u64 = 1_700_000_900;

/// Returns the planned actions after `vm1`'s `migrate_to` from `b` to `a` succeeded. `before` is the history on `a`, and `key`
/// the migration's transition key without the action number.
fn plan_after(before: &str, key: &str) -> Vec<String> {
    let nodes: String = ["a", "b"].map(|name| format!("<node id='{name}' uname='{name}'/>")).concat();
    let state = |name: &str, history: &str| {
        format!(
            "<node_state id='{name}' uname='{name}' in_ccm='1' crmd='1' join='member' expected='member'><lrm id='{name}'>\
             <lrm_resources><lrm_resource id='vm1' class='ocf' provider='heartbeat' type='Dummy'>{history}\
             </lrm_resource></lrm_resources></lrm></node_state>"
        )
    };
    let sent = format!(
        "<lrm_rsc_op id='vm1_last_0' operation_key='vm1_migrate_to_0' operation='migrate_to' call-id='9' rc-code='0' \
         op-status='0' interval='0' last-rc-change='1700000800' transition-key='20:{key}' transition-magic='0:0;20:{key}' \
         migrate_source='b' migrate_target='a' on_node='b'/>"
    );
    let xml = format!(
        "<cib crm_feature_set='3.20.1' validate-with='pacemaker-4.0' epoch='1' num_updates='0' admin_epoch='0' have-quorum='1'>\
         <configuration><crm_config><cluster_property_set id='o'><nvpair id='s' name='stonith-enabled' value='false'/>\
         </cluster_property_set></crm_config><nodes>{nodes}</nodes><resources>\
         <primitive id='vm1' class='ocf' provider='heartbeat' type='Dummy'><meta_attributes id='m'>\
         <nvpair id='m1' name='allow-migrate' value='true'/></meta_attributes></primitive></resources><constraints/>\
         </configuration><status>{}{}</status></cib>",
        state("a", before),
        state("b", &sent)
    );
    let plan = schedule(&Cib::parse(&xml).expect("a CIB"), NOW);
    let resources = plan.actions.iter().filter(|action| matches!(action.kind, ActionKind::Resource { .. }));
    let place = |action: &Action| action.node.as_ref().map_or(String::new(), |node| node.uname.clone());
    let actions = resources.map(|action| format!("{} on {}", action.task().as_str(), place(action)));
    let mut actions: Vec<String> = actions.filter(|action| !action.starts_with("monitor")).collect();
    actions.sort();
    actions
}

/// An earlier migration to `a` failed there, and was cleaned up by a stop.
fn failed_before(time: u64, key: &str) -> String {
    format!(
        "<lrm_rsc_op id='vm1_last_failure_0' operation_key='vm1_migrate_from_0' operation='migrate_from' call-id='4' rc-code='1' \
         op-status='0' interval='0' last-rc-change='{time}' transition-key='14:{key}' transition-magic='0:1;14:{key}' \
         migrate_source='b' migrate_target='a' on_node='a'/>\
         <lrm_rsc_op id='vm1_last_0' operation_key='vm1_stop_0' operation='stop' call-id='5' rc-code='0' op-status='0' \
         interval='0' last-rc-change='{time}' transition-key='15:{key}' transition-magic='0:0;15:{key}' on_node='a'/>"
    )
}

#[test]
fn a_failure_of_an_earlier_migration_does_not_affect_this_one() {
    let here = "7:0:00000001-0000-4000-8000-000000000005";
    // The earlier migration was planned by the same coordinator, or by another one.
    for key in ["3:0:00000001-0000-4000-8000-000000000005", "90:0:00000002-0000-4000-8000-000000000001"] {
        let actions = plan_after(&failed_before(1_700_000_100, key), here);
        assert_eq!(actions, ["start on b", "stop on a", "stop on b"], "it runs there: {key}");
    }
    // The failure belongs to this migration and was followed by a stop. This also holds if the clock of `a` is behind.
    for time in [1_700_000_850, 1_700_000_100] {
        let actions = plan_after(&failed_before(time, here), here);
        assert_eq!(actions, ["start on b", "stop on b"], "it runs nowhere: {time}");
    }
}

#[test]
fn a_vm_gets_its_agents_timeouts_unless_it_has_its_own() {
    let start_ms = |agent: &str, operations: &str| {
        let xml = format!(
            "<cib validate-with='pacemaker-4.0' epoch='1' num_updates='0' admin_epoch='0' have-quorum='1'><configuration><crm_config>\
             <cluster_property_set id='o'><nvpair id='s' name='stonith-enabled' value='false'/></cluster_property_set></crm_config>\
             <nodes><node id='a' uname='a'/></nodes><resources><primitive id='vm' class='ocf' provider='hafen' type='{agent}'>\
             <operations>{operations}</operations></primitive></resources><constraints/><op_defaults><meta_attributes id='d'>\
             <nvpair id='t' name='timeout' value='60s'/></meta_attributes></op_defaults></configuration><status>\
             <node_state id='a' uname='a' in_ccm='1' crmd='1' join='member' expected='member'/></status></cib>"
        );
        let cib = Cib::parse(&xml).expect("a CIB");
        let planned = schedule(&cib, NOW).actions.into_iter().find_map(|action| match action.kind {
            ActionKind::Resource { task, timeout_ms, .. } if task.as_str() == "start" => Some(timeout_ms),
            _ => None,
        });
        assert_eq!(planned, cib.resource("vm").map(|vm| vm.operation_timeout_ms("start", 0)));
        planned.expect("a start")
    };
    let own = "<op id='op' name='start' interval='0' timeout='30s'/>";
    assert_eq!(
        [start_ms("libvirt", ""), start_ms("libvirt", own), start_ms("ping", "")],
        [180_000, 30_000, 60_000]
    );
    // The agent ends a migration that makes no progress.
    assert_eq!(hafen_cib::views::vm_timeout_ms("hafen", "libvirt", "migrate_to"), 24 * 3_600_000);
}
