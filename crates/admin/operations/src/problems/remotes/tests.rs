use hafen_api::{GapExtent, ProtectionGap, ResourceReport, StatusReport};
use hafen_cib::Cib;

use super::*;

const DUMMY: &str = r#"class="ocf" provider="pacemaker" type="Dummy""#;
const REMOTE: &str = r#"class="ocf" provider="pacemaker" type="remote""#;

fn start(id: &str, agent: &str, rc: i32) -> String {
    format!(
        r#"<lrm_resource id="{id}" {agent}><lrm_rsc_op id="{id}_last_0" operation_key="{id}_start_0" operation="start"
        call-id="1" rc-code="{rc}" op-status="0" interval="0" transition-key="1:1:0:x"/></lrm_resource>"#
    )
}

/// The host `a`, and the node `far`, which alone may run `web`.
struct Scene {
    status: StatusReport,
    /// The connection resource, or the VM.
    resource: String,
    on_host: String,
    on_node: String,
    remote_state: &'static str,
}

impl Scene {
    fn new(state: &str, reason: &str) -> Self {
        let node = RemoteReport {
            name: "far".into(),
            state: state.into(),
            reason: reason.into(),
            ..RemoteReport::default()
        };
        let status = StatusReport {
            host: "a".into(),
            coordinator: Some("a".into()),
            quorate: true,
            hosts: vec![HostReport { name: "a".into(), state: "online".into(), ..HostReport::default() }],
            remote_nodes: vec![node],
            ..StatusReport::default()
        };
        let resource = format!(r#"<primitive id="far" {REMOTE}/>"#);
        Self { status, resource, on_host: String::new(), on_node: String::new(), remote_state: "true" }
    }

    fn connected(state: &str, reason: &str) -> Self {
        Self { on_host: start("far", REMOTE, 0), on_node: start("web", DUMMY, 0), ..Self::new(state, reason) }
    }

    fn failed(mut self, task: &str) -> Self {
        let failure = FailedOperation {
            resource: "far".into(),
            host: "a".into(),
            task: task.into(),
            rc: 1,
            ..FailedOperation::default()
        };
        self.status.failed_operations.push(failure);
        self
    }

    fn snapshot(&self) -> ClusterSnapshot {
        let Self { resource, on_host, on_node, remote_state, .. } = self;
        let xml = format!(
            r##"<cib validate-with="pacemaker-4.0" have-quorum="1" dc-uuid="1"><configuration><crm_config/>
            <nodes><node id="1" uname="a"/><node id="far" uname="far" type="remote"/></nodes>
            <resources><primitive id="power" class="stonith" type="fence_x"/>{resource}<primitive id="web" {DUMMY}/></resources>
            <constraints><rsc_location id="l" rsc="web" node="a" score="-INFINITY"/></constraints></configuration><status>
            <node_state id="1" uname="a" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="1">
            <lrm_resources>{}{on_host}</lrm_resources></lrm></node_state>
            <node_state id="far" uname="far" remote_node="true" in_ccm="{}" hafen_remote="{remote_state}"><lrm id="far">
            <lrm_resources>{on_node}</lrm_resources></lrm></node_state></status></cib>"##,
            start("power", r#"class="stonith" type="fence_x""#, 0),
            !on_node.is_empty(),
        );
        ClusterSnapshot::of(self.status.clone(), &Cib::parse(&xml).expect("a CIB"), Vec::new(), 1_700_000_000)
    }

    fn rows(&self) -> Vec<(Urgency, String)> {
        let all = crate::problems(&self.snapshot(), &|_| "then".to_owned());
        all.into_iter().map(|one| (one.urgency, one.text_with_fix())).collect()
    }
}

#[test]
fn a_resource_on_a_healthy_node_is_no_problem() {
    assert_eq!(Scene::connected("online", "").rows(), []);
    // An earlier attempt has failed.
    assert_eq!(Scene::connected("online", "").failed("start").rows(), []);
}

#[test]
fn a_lost_node_is_one_row_with_what_is_down() {
    let scene = Scene::connected("unclean", "it does not answer").failed("monitor");
    let text = "the remote node far is lost: it does not answer. Affected: web. If it stays so, check far and its network";
    assert_eq!(scene.rows(), [(Urgency::Recovering, text.to_owned())]);
}

#[test]
fn a_lost_node_that_cannot_be_fenced_waits_for_a_human() {
    let mut scene = Scene { remote_state: "doubted", ..Scene::new("unclean", "no host is connected to it") }
        .failed("start");
    let web = ResourceReport {
        id: "web".into(),
        state: "unknown".into(),
        hosts: vec!["far".into()],
        ..ResourceReport::default()
    };
    scene.status.resources.push(web);
    let (what, fix) = ("far is lost".to_owned(), "Fix its fence device".to_owned());
    scene.status.protection.push(ProtectionGap {
        extent: GapExtent::Off,
        what,
        fix,
        remedy: None,
        host: Some("far".into()),
    });
    let text = "the remote node far is lost: no host is connected to it. Affected: web. Fix its fence device";
    assert_eq!(scene.rows(), [(Urgency::Human, text.to_owned())]);
}

#[test]
fn an_offline_node_that_is_tried_again_is_one_calm_row() {
    let scene =
        Scene { on_host: start("far", REMOTE, 1), ..Scene::new("offline", "its connection is stopped") }
            .failed("start");
    let text = "the remote node far is offline: it does not answer, and is tried again. Affected: web. \
                Start it, or fix its network: it reconnects by itself";
    assert_eq!(scene.rows(), [(Urgency::Recovering, text.to_owned())]);
}

#[test]
fn a_guest_node_that_is_off_with_its_machine_names_the_machine() {
    let resource = format!(
        r#"<primitive id="vm" {DUMMY}><meta_attributes id="m"><nvpair id="n" name="remote-node" value="far"/>
        <nvpair id="r" name="target-role" value="Stopped"/></meta_attributes></primitive>"#
    );
    let mut scene = Scene { resource, ..Scene::new("offline", "its connection is stopped") };
    scene.status.remote_nodes[0].machine = Some("vm".into());
    let text = "the guest node far is offline: its VM vm is configured to be stopped. Affected: web. \
                `hafen crm resource start vm` starts it";
    assert_eq!(scene.rows(), [(Urgency::Stuck, text.to_owned())]);
}
