//! The parameters that an agent receives.

use hafen_cib::Cib;
use hafen_scheduler::schedule;

/// Heartbeat's scripts get their arguments from numbered parameters. Without its `r0`, `drbddisk` acts on all DRBD resources.
#[test]
fn a_parameter_may_have_a_number_as_its_name() {
    let xml = "<cib validate-with='pacemaker-4.0' epoch='1' num_updates='0' admin_epoch='0' have-quorum='1'><configuration>\
         <crm_config><cluster_property_set id='o'><nvpair id='s' name='stonith-enabled' value='false'/>\
         </cluster_property_set></crm_config><nodes><node id='a' uname='a'/></nodes><resources>\
         <primitive id='disk' class='heartbeat' type='drbddisk'><instance_attributes id='i'>\
         <nvpair id='p' name='1' value='r0'/></instance_attributes></primitive></resources><constraints/></configuration>\
         <status><node_state id='a' uname='a' in_ccm='1' crmd='1' join='member' expected='member'/></status></cib>";
    let plan = schedule(&Cib::parse(xml).expect("a CIB"), 1_700_000_000);
    let given: Vec<_> =
        plan.actions.iter().map(|action| (action.task().as_str(), action.attributes.get("1"))).collect();
    assert!(given.contains(&("monitor", Some("r0"))) && given.contains(&("start", Some("r0"))), "{given:?}");
}
