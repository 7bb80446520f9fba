//! Location constraints that select resources by a pattern.

use hafen_cib::Cib;
use hafen_scheduler::schedule;

/// The host on which `vm-db` starts. Only `b` has attributes, and `a` wins a tie.
fn host_under(pattern: &str, score: &str, expression: &str) -> Option<String> {
    let state = |id| {
        format!("<node_state id='{id}' uname='{id}' in_ccm='1' crmd='1' join='member' expected='member'/>")
    };
    let xml = format!(
        "<cib validate-with='pacemaker-4.0' epoch='1' num_updates='0' admin_epoch='0' have-quorum='1'><configuration>\
         <crm_config><cluster_property_set id='o'><nvpair id='s' name='stonith-enabled' value='false'/></cluster_property_set></crm_config>\
         <nodes><node id='a' uname='a'/><node id='b' uname='b'><instance_attributes id='i'><nvpair id='p' name='has-db' value='5'/>\
         <nvpair id='q' name='50%-vm-db' value='5'/></instance_attributes></node></nodes>\
         <resources><primitive id='vm-db' class='ocf' provider='pacemaker' type='Dummy'/></resources>\
         <constraints><rsc_location id='l' rsc-pattern='{pattern}'><rule id='r' {score}><expression id='e' {expression}/></rule></rsc_location>\
         </constraints></configuration><status>{}{}</status></cib>",
        state("a"),
        state("b")
    );
    let plan = schedule(&Cib::parse(&xml).expect("a CIB"), 1_700_000_000);
    let start = plan.actions.iter().find(|action| action.task().as_str() == "start")?;
    start.attributes.get("CRM_meta_on_node").map(str::to_owned)
}

#[test]
fn a_rule_gets_the_submatches_of_its_pattern() {
    let (ban, lacks) = ("score='-INFINITY'", "attribute='has-%1' operation='not_defined'");
    assert_eq!(host_under("^vm-(.*)", ban, lacks).as_deref(), Some("b"));
    assert_eq!(host_under("!^x(.*)", ban, lacks), None, "a negated pattern has no submatches");
    for (name, host) in [("has-%1", "b"), ("%5has-%1", "b"), ("50%-%0", "b"), ("has-%0", "a")] {
        let found = host_under(
            "^vm-(.*)",
            &format!("score-attribute='{name}'"),
            "attribute='#uname' operation='defined'",
        );
        assert_eq!(found.as_deref(), Some(host), "{name}");
    }
}
