//! The project's own scheduler cases. Each is a folder with a CIB and the expected plan.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "tests read files")]

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use hafen_cib::Cib;
use hafen_scheduler::{Action, ActionKind, Options, Plan, lint, report, schedule};

/// The time of all cases, seconds since 1970.
const NOW: u64 = 1_700_000_000;

/// Identifies an action across plans: kind, operation, key, node.
type Identity<'a> = (&'static str, &'a str, String, &'a str);

fn identity(action: &Action) -> Identity<'_> {
    let kind = match &action.kind {
        ActionKind::Resource { .. } => "rsc_op",
        ActionKind::Pseudo { .. } => "pseudo_event",
        ActionKind::Cluster { .. } | ActionKind::Fence { .. } => "crm_event",
    };
    let place = action.node.as_ref().map_or("", |node| node.uname.as_str());
    (kind, action.task().as_str(), action.operation_key().into_owned(), place)
}

fn name(action: &Identity<'_>) -> String {
    let (kind, _, key, place) = action;
    let what = if *kind == "pseudo_event" { format!("({key})") } else { key.clone() };
    if place.is_empty() { what } else { format!("{what} on {place}") }
}

/// Formats a plan as text: each action, followed by the actions that it waits for.
fn describe(plan: &Plan) -> String {
    let by_id: BTreeMap<u32, &Action> =
        plan.actions.iter().chain(&plan.outside).map(|action| (action.id, action)).collect();
    let mut described: BTreeMap<Identity<'_>, (usize, BTreeSet<Identity<'_>>)> = BTreeMap::new();
    for action in &plan.actions {
        let (count, firsts) = described.entry(identity(action)).or_default();
        *count += 1;
        firsts.extend(action.inputs.iter().filter_map(|input| by_id.get(input)).map(|first| identity(first)));
    }
    let mut text = String::new();
    for (action, (count, firsts)) in &described {
        text += &format!("{}\n", name(action)).repeat(*count);
        text.extend(firsts.iter().map(|first| format!("    after {}\n", name(first))));
    }
    text
}

#[test]
fn every_case_leads_to_its_plan() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("cases");
    let mut names: Vec<_> =
        std::fs::read_dir(&folder).expect("cases").map(|entry| entry.expect("an entry").path()).collect();
    names.sort();
    assert!(names.len() >= 10, "the cases are there");
    for case in names {
        let source = std::fs::read_to_string(case.join("cib.xml")).expect("a CIB");
        let cib = Cib::parse(&source).expect("a CIB");
        let plan = schedule(&cib, NOW);
        assert_eq!(lint(&plan), Vec::new(), "{}", case.display());
        // `schedule` drops actions whose inputs never run, and plans with only pseudo-actions. Compare the full graph in those
        // cases.
        let whole = report(&cib, NOW, Options::default()).plan;
        let shown = if whole.outside.is_empty() && !plan.is_empty() { &plan } else { &whole };
        let got = describe(shown);
        let expected_file = case.join("expected");
        if std::env::var("HAFEN_UPDATE_CASES").is_ok() {
            std::fs::write(&expected_file, &got).expect("a file");
        }
        let expected = std::fs::read_to_string(&expected_file).expect("an expectation");
        assert_eq!(got, expected, "{}", case.display());
        assert_eq!(schedule(&cib, NOW), plan, "{}: the same input gives the same plan", case.display());
    }
}

/// In Pacemaker's graph, the stop waits for another stop that cannot run. A partition without quorum must stop its resources
/// anyway.
#[test]
fn without_quorum_a_stop_waits_for_nothing_that_never_comes() {
    let case = Path::new(env!("CARGO_MANIFEST_DIR")).join("cases/no-quorum-stop-does-not-wait/cib.xml");
    let source = std::fs::read_to_string(case).expect("a CIB");
    let plan = schedule(&Cib::parse(&source).expect("a CIB"), NOW);
    assert_eq!(lint(&plan), Vec::new());
    assert!(plan.actions.iter().any(|action| action.operation_key() == "A_stop_0"), "{plan:?}");
}
