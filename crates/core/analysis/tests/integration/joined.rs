//! Remote nodes and guest nodes that have joined, in explanations, forecasts and the other what-if analyses.

use hafen_analysis::budget::{Timings, budget};
use hafen_analysis::capacity::Capacity;
use hafen_analysis::explain::explain;
use hafen_analysis::{ForecastOutcome, forecast, planned_on_return, preview, protection};
use hafen_cib::Cib;
use hafen_scheduler::cluster::SchedulerRun;
use hafen_scheduler::{Action, Options, Verb, schedule};

const NOW: u64 = 1_700_000_000;
const DUMMY: &str = r#"class="ocf" provider="pacemaker" type="Dummy""#;
const REMOTE: &str = r#"class="ocf" provider="pacemaker" type="remote""#;

fn set(kind: &str, id: &str, name: &str, value: &str) -> String {
    format!(
        r#"<{kind} id="{id}-{name}"><nvpair id="{id}-{name}-pair" name="{name}" value="{value}"/></{kind}>"#
    )
}

fn started(id: &str, agent: &str) -> String {
    format!(
        r#"<lrm_resource id="{id}" {agent}><lrm_rsc_op id="{id}_last_0" operation_key="{id}_start_0" operation="start"
        call-id="1" rc-code="0" op-status="0" interval="0" transition-key="1:1:0:x"/></lrm_resource>"#
    )
}

fn state(id: &str, name: &str, attributes: &str, histories: &str) -> String {
    format!(
        r#"<node_state id="{id}" uname="{name}" {attributes}><lrm id="{id}"><lrm_resources>{histories}</lrm_resources></lrm></node_state>"#
    )
}

/// Three hosts. `a` is connected to the remote node `far`, which runs `web`; `b` runs `vm`, which is the guest node `inner` and runs `app`.
#[derive(Clone)]
struct Cluster {
    /// State of the remote node: `online`, `offline` or `doubted` (unknown).
    far: &'static str,
    vm_runs: bool,
    fenced: &'static str,
    properties: String,
    constraints: &'static str,
}

impl Cluster {
    fn new() -> Self {
        Self { far: "online", vm_runs: true, fenced: "a b c far", properties: String::new(), constraints: "" }
    }

    fn status(&self) -> String {
        let member = r#"in_ccm="true" crmd="online" join="member" expected="member""#;
        let remote =
            |up: bool, how: &str| format!(r#"remote_node="true" in_ccm="{up}" hafen_remote="{how}""#);
        let when = |is: bool, text: String| if is { text } else { String::new() };
        let up = self.far == "online";
        let how = if self.far == "doubted" { "doubted" } else { "true" };
        [
            state("1", "a", member, &when(up, started("far", REMOTE))),
            state("2", "b", member, &when(self.vm_runs, started("vm", DUMMY) + &started("inner", REMOTE))),
            state("3", "c", member, &started("power", r#"class="stonith" type="fence_x""#)),
            state("far", "far", &remote(up, how), &when(up, started("web", DUMMY))),
            state(
                "inner",
                "inner",
                &remote(self.vm_runs, "true"),
                &when(self.vm_runs, started("app", DUMMY)),
            ),
        ]
        .concat()
    }

    fn cib(&self) -> Cib {
        let cpu = |id: &str, amount: &str| set("utilization", id, "cpu", amount);
        let node = |(id, name, kind): (&str, &str, &str)| {
            format!(r#"<node id="{id}" uname="{name}" type="{kind}">{}</node>"#, cpu(&format!("n{id}"), "4"))
        };
        let hosts = [("1", "a", "member"), ("2", "b", "member"), ("3", "c", "member")];
        let nodes = hosts.map(node).concat()
            + &[("far", "far", "remote"), ("remote-inner", "inner", "remote")].map(node).concat();
        let only = |id: &str, on: &str| {
            format!(
                r##"<rsc_location id="{id}-only" rsc="{id}"><rule id="{id}-rule" score="-INFINITY">
                <expression id="{id}-e" attribute="#uname" operation="ne" value="{on}"/></rule></rsc_location>"##
            )
        };
        let role =
            set("meta_attributes", "vm", "target-role", if self.vm_runs { "Started" } else { "Stopped" });
        let xml = format!(
            r#"<cib validate-with="pacemaker-4.0" have-quorum="1" dc-uuid="3"><configuration><crm_config>{}</crm_config>
            <nodes>{nodes}</nodes><resources><primitive id="power" class="stonith" type="fence_x">{}</primitive>
            <primitive id="far" {REMOTE}/><primitive id="vm" {DUMMY}>{}{role}</primitive>
            <primitive id="web" {DUMMY}>{}</primitive><primitive id="app" {DUMMY}>{}</primitive></resources>
            <constraints>{}{}{}</constraints><rsc_defaults>{}</rsc_defaults></configuration><status>{}</status></cib>"#,
            self.properties,
            set("instance_attributes", "power", "pcmk_host_list", self.fenced),
            set("meta_attributes", "vm", "remote-node", "inner"),
            cpu("web", "1"),
            cpu("app", "1"),
            only("web", "far"),
            only("app", "inner"),
            self.constraints,
            set("meta_attributes", "all", "resource-stickiness", "100"),
            self.status(),
        );
        Cib::parse(&xml).expect("a CIB")
    }

    /// Returns a resource's explanation as one line.
    fn explained(&self, resource: &str) -> String {
        let text = explain(&self.cib(), NOW, resource, None).expect("an answer").to_text();
        text.split_whitespace().collect::<Vec<_>>().join(" ")
    }

    /// Returns the forecast for `resource` if the node `lost` fails, or `None` if it is not affected.
    fn fate(&self, lost: &str, resource: &str) -> Option<ForecastOutcome> {
        let all = forecast(&self.cib(), NOW, &[lost.to_owned()]).resources;
        all.into_iter().find(|one| one.resource == resource).map(|one| one.fate)
    }

    fn gaps(&self) -> Vec<String> {
        protection(&self.cib(), NOW).iter().map(ToString::to_string).collect()
    }
}

const VM_ONLY_ON_B: &str = r#"<rsc_location id="not-a" rsc="vm" node="a" score="-INFINITY"/>
    <rsc_location id="not-c" rsc="vm" node="c" score="-INFINITY"/>"#;

#[track_caller]
fn has(text: &str, part: &str) {
    assert!(text.contains(part), "no {part:?} in {text}");
}

#[test]
fn explain_shows_the_effect_of_losing_a_remote_node() {
    let text = Cluster::new().explained("web");
    has(&text, "web runs on far");
    has(&text, "if far were lost and fenced");
}

#[test]
fn explain_reports_an_offline_or_unknown_remote_node() {
    let offline = Cluster { far: "offline", ..Cluster::new() };
    has(&offline.explained("web"), "The remote node far is offline. Nothing starts there until it answers.");
    let doubted = Cluster { far: "doubted", ..Cluster::new() };
    has(&doubted.explained("web"), "Nobody knows what runs on the remote node far.");
}

#[test]
fn explain_reports_that_the_vm_of_a_guest_node_is_not_running() {
    let text = Cluster { vm_runs: false, ..Cluster::new() }.explained("app");
    has(&text, "On inner: the guest node is offline, because its VM is not running.");
    has(&text, "if inner were online");
}

#[test]
fn what_runs_on_a_guest_node_goes_down_with_its_host() {
    assert_eq!(Cluster::new().fate("b", "app"), Some(ForecastOutcome::Starts { host: "inner".into() }));
    let tied = Cluster { constraints: VM_ONLY_ON_B, ..Cluster::new() };
    assert!(
        matches!(tied.fate("b", "app"), Some(ForecastOutcome::Nowhere { .. })),
        "{:?}",
        tied.fate("b", "app")
    );
    assert_eq!(Cluster::new().fate("a", "app"), None);
}

#[test]
fn what_runs_on_a_remote_node_outlives_the_host_that_is_connected_to_it() {
    assert_eq!(Cluster::new().fate("a", "web"), None);
    assert!(matches!(Cluster::new().fate("a", "far"), Some(ForecastOutcome::Starts { .. })));
}

#[test]
fn a_lost_remote_node_takes_nothing_back() {
    let Some(ForecastOutcome::Nowhere { reasons }) = Cluster::new().fate("far", "web") else {
        panic!("web has a place")
    };
    let reasons: Vec<String> = reasons.iter().map(ToString::to_string).collect();
    has(&reasons.join("; "), "far: the remote node is offline");
    assert_eq!(Cluster::new().fate("far", "far"), None);
}

#[test]
fn capacity_loses_a_guest_node_with_its_host_and_counts_on_no_offline_node() {
    let shortfalls = |cluster: Cluster| -> Vec<String> {
        let capacity = Capacity::of(&cluster.cib(), NOW);
        let cases = capacity.cases(1).expect("few cases");
        cases.iter().filter_map(|lost| Some(capacity.shortfall(lost)?.to_string())).collect()
    };
    assert_eq!(shortfalls(Cluster::new()), ["without far, web would not run"]);
    assert_eq!(
        shortfalls(Cluster { constraints: VM_ONLY_ON_B, ..Cluster::new() }),
        ["without b, app would not run", "without far, web would not run"]
    );
    assert_eq!(
        shortfalls(Cluster { far: "offline", ..Cluster::new() })[0],
        "even with all present hosts, web would not run"
    );
}

#[test]
fn a_budget_has_what_runs_on_guest_nodes_and_nothing_of_offline_nodes() {
    let cib = Cluster { far: "offline", ..Cluster::new() }.cib();
    let found = budget(&cib, NOW, "b", &Timings::default()).expect("a host");
    let recovered: Vec<&str> = found.recoveries.iter().map(|one| one.resource.as_str()).collect();
    assert_eq!(recovered, ["app", "inner", "vm"]);
}

#[test]
fn a_budget_for_a_node_begins_with_its_fencing_or_the_stop_of_its_vm() {
    let steps = |node: &str, resource: &str| {
        // Here web may also run on a host. The other node is offline, or each start would wait for a probe there.
        let far = if node == "far" { "online" } else { "offline" };
        let text = Cluster { far, vm_runs: node == "inner", ..Cluster::new() }.cib().to_xml();
        let cib =
            Cib::parse(&text.replace(r#"operation="ne" value="far""#, r#"operation="eq" value="inner""#));
        let found = budget(&cib.expect("a CIB"), NOW, node, &Timings::default()).expect("a node");
        let recovery = found.recoveries.iter().find(|one| one.resource == resource).expect("a recovery");
        let parts = recovery
            .worst
            .parts
            .iter()
            .filter(|part| !part.what.starts_with("monitor") || part.duration_ms == 60_000);
        (parts.map(|part| part.what.clone()).collect::<Vec<_>>(), found.gaps)
    };
    let (far, gaps) = steps("far", "web");
    assert_eq!(far, ["power", "start of web"]);
    assert!(gaps[0].contains("has no monitor"), "{gaps:?}");
    assert_eq!(
        steps("inner", "app").0,
        ["monitor of inner", "stop of vm", "start of vm", "start of inner", "start of app"]
    );
}

#[test]
fn a_preview_lists_what_stops_with_the_vm_of_a_guest_node() {
    let before = Cluster::new().cib();
    let stopped = before.to_xml().replace(r#"value="Started""#, r#"value="Stopped""#);
    let previewed = preview(&before, &Cib::parse(&stopped).expect("a CIB"), NOW);
    assert!(
        previewed.consequences.iter().any(|one| one.is(Verb::Stop) && one.subject == "app"),
        "{previewed:?}"
    );
    assert!(previewed.idle.iter().all(|idle| idle.resource != "inner"), "{previewed:?}");
    let why = explain(&Cib::parse(&stopped).expect("a CIB"), NOW, "app", None).expect("an answer");
    has(&why.parts[0].because.concat(), "The start of app on inner waits for the start of vm.");
    assert!(!previewed.is_last_host && previewed.gaps.is_empty(), "{previewed:?}");
}

#[test]
fn a_remote_node_needs_a_fence_device_and_a_guest_node_does_not() {
    assert_eq!(Cluster::new().gaps(), [""; 0]);
    let bare = Cluster { fenced: "a b c", ..Cluster::new() };
    assert_eq!(
        bare.gaps(),
        ["no device can fence the remote node far: if it is lost, what it ran stays down. \
          Add a device with `hafen fence add AGENT --target far name=value...`"]
    );
    let with =
        |name, value| Cluster { properties: set("cluster_property_set", "o", name, value), ..bare.clone() };
    has(&with("stonith-watchdog-timeout", "20s").gaps().concat(), "far, and watchdogs do not count for it");
    assert!(!with("stonith-enabled", "false").gaps().concat().contains("far"));
}

#[test]
fn it_is_known_what_waits_for_a_node() {
    let cib = Cluster { far: "offline", vm_runs: false, ..Cluster::new() }.cib();
    let found = planned_on_return(&cib, NOW, &["far", "inner"]);
    assert_eq!(found, [("app".into(), "inner".into()), ("web".into(), "far".into())].into());
}

#[test]
fn a_guest_that_cannot_be_stopped_holds_up_no_other_connection_or_device() {
    let on_b = r#"<node id="2" uname="b" type="member">"#;
    let start = r#"operation_key="vm_start_0" operation="start" call-id="1" rc-code="#;
    let xml = Cluster::new().cib().to_xml();
    assert!(xml.contains(on_b) && xml.contains(start), "{xml}");
    let xml = xml
        .replace(on_b, &format!("{on_b}{}", set("instance_attributes", "b", "maintenance", "true")))
        .replace(&format!(r#"{start}"0""#), &format!(r#"{start}"1""#));
    let plan = schedule(&Cib::parse(&xml).expect("a CIB"), NOW);
    // The histories have no digest, so these resources are restarted.
    let keys: Vec<_> = plan.actions.iter().map(Action::operation_key).collect();
    for start in ["far_start_0", "web_start_0", "power_start_0"] {
        assert!(keys.contains(&start.into()), "{keys:?}");
    }
}

/// The cluster with one transient attribute on a node.
fn with_transient(node: &str, name: &str, value: &str) -> Cib {
    let mut cib = Cluster::new().cib();
    let state =
        cib.node_states().find(|state| state.attribute("uname") == Some(node)).expect("a node").node();
    let document = cib.document_mut();
    let transient = document.append_new(state, "transient_attributes").with("id", "transient").node();
    let set = document.append_new(transient, "instance_attributes").with("id", "transient-set").node();
    let _ = document
        .append_new(set, "nvpair")
        .with("id", "transient-pair")
        .with("name", name)
        .with("value", value);
    cib
}

#[test]
fn a_remote_node_cannot_replace_its_built_in_attributes() {
    for (name, claimed, expected) in
        [("#kind", "cluster", "remote"), ("#uname", "a", "far"), ("#id", "1", "far"), ("rack", "7", "7")]
    {
        let cib = with_transient("far", name, claimed);
        let run = SchedulerRun::of(&cib, NOW, Options::default());
        let cluster = run.cluster();
        let far = cluster.node_indices().map(|at| cluster.node(at)).find(|node| node.uname == "far");
        assert_eq!(far.expect("a node").attributes.get(name).map(String::as_str), Some(expected), "{name}");
    }
}

#[test]
fn only_a_host_can_declare_that_the_cluster_shuts_down() {
    let shuts_down = |node: &str| {
        let gaps = protection(&with_transient(node, hafen_scheduler::SHUTDOWN_ALL, "1"), NOW);
        gaps.iter().any(|gap| gap.what.contains("the whole cluster is shutting down"))
    };
    assert_eq!(["a", "far", "inner"].map(shuts_down), [true, false, false]);
}
