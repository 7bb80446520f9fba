//! Tests with handwritten plans.

use std::collections::BTreeMap;
use std::sync::Arc;

use hafen_protocol::{Incarnation, Now};
use hafen_scheduler::{FenceAction, NodeRef, ResourceRef};

use super::*;
use crate::api::{Identity, Settings};

fn node() -> Node {
    let (host, uname) = (HostId(1), "host1".to_owned());
    let settings = Settings {
        cluster: "test".to_owned(),
        hosts: BTreeMap::from([(host, uname.clone())]),
        daemon_restart_timeout_ms: 20_000,
        startup_wait_ms: 20_000,
        initial_cib:
            r#"<cib validate-with="pacemaker-4.0" admin_epoch="0" epoch="1" num_updates="0"><configuration>
<crm_config/><nodes/><resources/><constraints/></configuration><status/></cib>"#
                .to_owned(),
        transition_uuid: "00000000-0000-0000-0000-000000000001".to_owned(),
    };
    let identity = Identity { host, uname, incarnation: Incarnation(1), boot_id: "boot".to_owned() };
    Node::new(identity, settings, &BTreeMap::new(), None, Now::default()).expect("a node")
}

fn action(id: u32, kind: ActionKind, inputs: &[u32]) -> Action {
    Action {
        id,
        kind,
        node: None,
        router: None,
        inputs: inputs.to_vec(),
        priority: 0,
        can_fail: false,
        downed: Vec::new(),
        attributes: BTreeMap::<String, String>::new().into(),
    }
}

fn operation(id: u32, task: &str, resource: &str, inputs: &[u32]) -> Action {
    let kind = ActionKind::Resource {
        resource: Arc::new(ResourceRef {
            id: resource.into(),
            long_id: None,
            class: "ocf".into(),
            provider: Some("hafen".into()),
            type_: "qemu".into(),
        }),
        task: task.into(),
        interval_ms: 0,
        timeout_ms: 20_000,
        operation_key: format!("{resource}_{task}_0"),
        internal_operation_key: None,
        expected_rc: 0,
    };
    action(id, kind, inputs)
}

#[test]
fn a_fencing_and_a_restart_get_their_stops_at_once_and_a_start_after_a_wait() {
    let target = Arc::new(NodeRef { id: "2".into(), uname: "host2".into() });
    let actions = vec![
        operation(1, "stop", "before-fencing", &[]),
        operation(2, "stop", "before-restart", &[]),
        operation(3, "stop", "before-start", &[]),
        operation(4, "stop", "alone", &[]),
        action(5, ActionKind::Fence { target, action: FenceAction::On }, &[1]),
        operation(6, "stop", "failed", &[]),
        operation(7, "start", "failed", &[2, 6]),
        operation(8, "start", "down", &[3]),
    ];
    let plan = Plan { actions, ..Plan::default() };
    let leaving: Vec<&Action> = plan.actions.iter().take(4).collect();
    let (urgent, awaited) = node().needed_by_others(&plan, &plan, &leaving);
    assert_eq!((urgent, awaited), (BTreeSet::from([1, 2, 5, 6, 7]), BTreeSet::from([3, 8])));
}
