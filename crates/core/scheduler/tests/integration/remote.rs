//! Remote nodes and guest nodes that have not joined: resources that may run there are unmanaged.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "tests read files")]

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use hafen_analysis::explain::explain;
use hafen_cib::{Cib, Element};
use hafen_scheduler::{ActionKind, Plan, bundles, left_alone, schedule, second_starts};

const NOW: u64 = 1_700_000_000;

fn case(name: &str) -> Cib {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("cases").join(name).join("cib.xml");
    Cib::parse(&std::fs::read_to_string(file).expect("a CIB")).expect("a CIB")
}

fn base(id: &str) -> &str {
    id.split_once(':').map_or(id, |(base, _)| base)
}

/// Returns the tasks in a plan by resource, including probes and monitors.
fn touched(plan: &Plan) -> BTreeMap<String, BTreeSet<String>> {
    let mut touched: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for action in &plan.actions {
        let resource = match &action.kind {
            ActionKind::Resource { resource, .. } => resource,
            ActionKind::Cluster { resource: Some(resource), .. } => resource,
            _ => continue,
        };
        touched.entry(base(&resource.id).to_owned()).or_default().insert(action.task().as_str().to_owned());
    }
    touched
}

/// Returns the names of remote nodes and guest nodes, from the configuration and the histories. Nodes of bundles are left out.
fn remote_names(cib: &Cib) -> BTreeSet<String> {
    let is_connection = |element: &Element<'_>| {
        element.attribute("type") == Some("remote") && element.attribute("provider") == Some("pacemaker")
    };
    let mut names = BTreeSet::new();
    let configured: BTreeSet<&str> =
        cib.primitives().filter_map(|resource| resource.element().id()).collect();
    for element in cib.root().descendants() {
        match element.name() {
            "primitive" if is_connection(&element) => names.extend(element.id()),
            "lrm_resource" if is_connection(&element) => {
                names.extend(element.id().filter(|id| !configured.contains(id)));
            }
            "nvpair" if element.attribute("name") == Some("remote-node") => {
                names.extend(element.attribute("value"));
            }
            _ => {}
        }
    }
    let managed = nodes_of_bundles(cib);
    names.into_iter().map(str::to_owned).filter(|name| !managed.contains(name)).collect()
}

/// Returns the nodes of bundles. They need not join, because they end with their containers.
fn nodes_of_bundles(cib: &Cib) -> BTreeSet<String> {
    let configured = bundles::replicas(cib).into_iter().filter_map(|replica| Some(replica.inside?.node));
    let former = cib.root().descendants().filter_map(|record| {
        let id = record.id()?;
        bundles::is_node_of(id, record.attribute("container")?).then(|| id.to_owned())
    });
    configured.chain(former).collect()
}

/// Returns the resources that may run on a remote node or guest node. Their newest operation there is neither a successful stop,
/// nor a probe that found them stopped or unable to run.
fn maybe_there(cib: &Cib) -> BTreeSet<String> {
    let (names, managed) = (remote_names(cib), nodes_of_bundles(cib));
    let mut found = BTreeSet::new();
    for state in cib.node_states() {
        let name = state.attribute("uname").or(state.id()).unwrap_or_default();
        if !names.contains(name) && state.attribute("remote_node") != Some("true") || managed.contains(name) {
            continue;
        }
        for record in state.descendants().filter(|element| element.name() == "lrm_resource") {
            let call = |operation: &Element<'_>| {
                let call: i64 =
                    operation.attribute("call-id").and_then(|call| call.parse().ok()).unwrap_or(-1);
                if call < 0 { i64::MAX } else { call }
            };
            let Some(last) = record.children_named("lrm_rsc_op").max_by_key(call) else { continue };
            let ended =
                |rc: &str| last.attribute("rc-code") == Some(rc) && last.attribute("op-status") != Some("-1");
            let gone = match (last.attribute("operation"), last.attribute("interval")) {
                (Some("stop"), _) => ended("0"),
                (Some("monitor"), Some("0")) => ended("7") || ended("5") || ended("2"),
                _ => false,
            };
            if !gone {
                found.extend(record.id().map(|id| base(id).to_owned()));
            }
        }
    }
    found
}

/// Returns a bundle's primitive that the plan starts or promotes outside its containers, if there is one.
fn started_outside(cib: &Cib, plan: &Plan) -> Option<String> {
    let insides: Vec<_> = bundles::replicas(cib).into_iter().filter_map(|replica| replica.inside).collect();
    plan.actions.iter().filter(|action| matches!(action.task().as_str(), "start" | "promote")).find_map(
        |action| {
            let ActionKind::Resource { resource, .. } = &action.kind else { return None };
            let own: Vec<_> =
                insides.iter().filter(|inside| inside.primitive == base(&resource.id)).collect();
            let is_inside =
                action.node.as_ref().is_some_and(|node| own.iter().any(|inside| inside.node == node.uname));
            (!own.is_empty() && !is_inside).then(|| resource.id.clone())
        },
    )
}

/// Runs on all of Pacemaker's cases that have such nodes.
#[test]
fn no_plan_touches_what_may_run_on_a_remote_node() {
    let Some(folder) = hafen_test_support::require_scheduler_cases() else { return };
    let mut entries: Vec<_> = std::fs::read_dir(folder.join("xml"))
        .expect("cases")
        .map(|entry| entry.expect("an entry").path())
        .collect();
    entries.sort();
    let (mut wrong, mut inspected) = (Vec::new(), 0);
    for entry in entries {
        let cib = Cib::parse(&std::fs::read_to_string(&entry).expect("a CIB")).expect("a CIB");
        let mut held = maybe_there(&cib);
        held.extend(remote_names(&cib));
        inspected += usize::from(!held.is_empty() || !nodes_of_bundles(&cib).is_empty());
        let plan = schedule(&cib, NOW);
        wrong.extend(
            started_outside(&cib, &plan).map(|id| format!("{}: {id} leaves its bundle", entry.display())),
        );
        let touched = touched(&plan);
        let bad: Vec<_> = touched.into_iter().filter(|(resource, _)| held.contains(resource)).collect();
        if !bad.is_empty() {
            wrong.push(format!("{}: {bad:?}", entry.file_stem().expect("a name").to_string_lossy()));
        }
    }
    assert!(inspected > 50, "there are such cases: {inspected}");
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn each_object_that_is_left_alone_is_reported() {
    for (name, ids) in
        [("remote-node", vec!["far", "web"]), ("guest-node", vec!["guest1", "web"]), ("bundle", vec![])]
    {
        let lines = left_alone(&case(name), NOW);
        let reported: Vec<&str> =
            lines.iter().filter_map(|line| line.split_once(" is left alone")).map(|two| two.0).collect();
        assert_eq!(
            reported.into_iter().collect::<BTreeSet<_>>(),
            ids.into_iter().collect(),
            "{name}: {lines:?}"
        );
    }
    assert_eq!(left_alone(&case("clone-everywhere"), NOW), Vec::<String>::new());
}

/// Returns the error for a file with a resource that a running cluster would start a second time.
fn refused(cib: &Cib) -> Option<String> {
    let status = cib.status().expect("a status section");
    second_starts(cib, status, NOW).map(|found| format!("{}. {}.", found.message, found.hint))
}

#[test]
fn what_runs_on_a_remote_node_is_not_taken_in_to_start_on_a_host_as_well() {
    let text = case("remote-node").to_xml();
    let free = text.replace("rsc=\"web\" node=\"far\"", "rsc=\"web\" node=\"berlin\"");
    let parse = |text: &str| Cib::parse(text).expect("a CIB");
    assert_eq!(
        refused(&parse(&free)).expect("a refusal"),
        "web may run on the remote node far, says the file's status section. That node has not joined, and Hafen \
         would start web on a host as well. Set is-managed=false for web first, or stop web there and save \
         the file again."
    );
    // The location constraint is enough to make web unmanaged, without any history.
    assert_eq!(refused(&parse(&text)), None);
    let meta = |name: &str, value: &str| {
        let pair = format!("<nvpair id=\"web-m\" name=\"{name}\" value=\"{value}\"/>");
        let attributes = format!("<meta_attributes id=\"web-meta\">{pair}</meta_attributes>");
        let open = "<primitive id=\"web\" class=\"ocf\" provider=\"pacemaker\" type=\"Dummy\"";
        let changed = free.replace(&format!("{open}/>"), &format!("{open}>{attributes}</primitive>"));
        assert_ne!(changed, free, "the resource is there");
        parse(&changed)
    };
    assert_eq!(refused(&meta("is-managed", "false")), None);
    assert!(refused(&meta("is-managed", "true")).is_some());
    let maintenance =
        free.replace("name=\"stonith-enabled\" value=\"false\"", "name=\"maintenance-mode\" value=\"true\"");
    assert!(refused(&parse(&maintenance)).is_some(), "maintenance ends for all at once");
    let stopped =
        free.replace("web_start_0", "web_stop_0").replace("operation=\"start\"", "operation=\"stop\"");
    assert_eq!(refused(&parse(&stopped)), None);
}

/// Loading a file discards its status section. Unless the file is refused, no plan may then start a resource that the status
/// showed on a remote node.
#[test]
fn every_second_start_is_refused() {
    let Some(folder) = hafen_test_support::require_scheduler_cases() else { return };
    let mut wrong = Vec::new();
    let mut refusals = 0;
    for entry in std::fs::read_dir(folder.join("xml")).expect("cases") {
        let entry = entry.expect("an entry").path();
        let cib = Cib::parse(&std::fs::read_to_string(&entry).expect("a CIB")).expect("a CIB");
        let held = maybe_there(&cib);
        let Some(status) = cib.status().filter(|_| !held.is_empty()) else { continue };
        if second_starts(&cib, status, NOW).is_some() {
            refusals += 1;
            continue;
        }
        // Keep the nodes' states, but remove their histories.
        let mut fresh = cib.clone();
        let histories: Vec<_> =
            fresh.node_states().flat_map(|state| state.children_named("lrm")).map(Element::node).collect();
        histories.into_iter().for_each(|history| fresh.document_mut().remove(history));
        let starts = |action: &hafen_scheduler::Action| action.task().as_str() == "start";
        for action in schedule(&fresh, NOW).actions.iter().filter(|action| starts(action)) {
            if let ActionKind::Resource { resource, .. } = &action.kind
                && held.contains(base(&resource.id))
            {
                wrong.push(format!("{}: {}", entry.display(), resource.id));
            }
        }
    }
    assert!(refusals > 10, "there are such cases: {refusals}");
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn an_explanation_names_the_remote_node_and_no_way_to_a_second_start() {
    for (name, resource, text) in [
        (
            "remote-node",
            "far",
            "far is left alone: the node has not joined. Run `hafen token --remote`, and type its line on the node.",
        ),
        ("remote-node", "web", "web is left alone: it may run on the remote node far."),
        ("guest-node", "web", "web is left alone: it may run on the guest node guest1."),
    ] {
        for host in [None, Some("berlin")] {
            let reported = explain(&case(name), NOW, resource, host).expect("an answer");
            assert_eq!(reported.parts[0].headline, text, "{name}");
            assert!(
                reported.parts[0].because.is_empty() && reported.counterfactuals.is_empty(),
                "{reported:?}"
            );
            assert!(reported.complete);
        }
    }
}
