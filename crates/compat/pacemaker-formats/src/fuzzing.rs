//! The body of the fuzz target for reading, planning and printing. The ordinary tests run it too.

use hafen_cib::{Cib, Document, schema, upgrade};
use hafen_scheduler::{PlanViolation, lint, schedule};

use crate::crm_simulate::{self, Arguments};

/// The current time, unless the CIB sets its own.
const NOW: u64 = 1_700_000_000;

/// Runs an input through all of `crm_simulate`. Panics unless these properties hold: every plan is well-formed, the output parses
/// again, the same input gives the same output, and the resulting CIB can be planned for.
pub fn run(input: &[u8]) {
    let Ok(document) = Document::parse_bytes(input) else { return };
    let Ok(mut cib) = Cib::from_document(document) else { return };
    check_plan(&cib);
    play(&cib, &["-S", "-s", "-U", "-A", "-c", "-a"]);
    // A CIB that violates its schema must not crash the scheduler either.
    let root = cib.root().node();
    cib.document_mut().set_attribute(root, "validate-with", "none");
    let host = cib.configured_nodes().next().map_or("host1", |node| node.uname()).to_owned();
    let failing = cib.primitives().next().map_or("vm1", |resource| resource.id()).to_owned();
    let injected = format!("{failing}_monitor_10000@{host}=7");
    let failed = format!("{failing}_start_0@{host}=1");
    play(
        &cib,
        &[
            "-S",
            "--output-as=xml",
            "-u",
            "new",
            "-f",
            &host,
            "-g",
            "T",
            "-w",
            "1",
            "-i",
            &injected,
            "-F",
            &failed,
        ],
    );
}

fn play(cib: &Cib, switches: &[&str]) {
    let arguments = Arguments::parse(switches.iter().map(|word| (*word).to_owned()))
        .unwrap_or_else(|error| panic!("{error}: {switches:?}"));
    let outcome = crm_simulate::run(&arguments, cib, NOW);
    let is_xml = arguments.output_as.is_some();
    for (what, text) in [
        ("graph", &outcome.graph),
        ("input", &outcome.input),
        ("output", &outcome.output),
        ("text", if is_xml { &outcome.text } else { &outcome.graph }),
    ] {
        if let Err(error) = Document::parse(text)
            && !text.is_empty()
        {
            panic!("{what}: {error}\n{text}\n{}", cib.to_xml());
        }
    }
    assert_eq!(crm_simulate::run(&arguments, cib, NOW), outcome, "two runs differ\n{}", cib.to_xml());
    if let Ok(after) = Cib::parse(&outcome.output) {
        check_plan(&after);
    }
}

/// Checks that the plan is well-formed, which its driver relies on. A start before its stop is tolerated in an invalid CIB, where
/// one ID may name several resources.
fn check_plan(cib: &Cib) {
    let mut problems = lint(&schedule(cib, NOW));
    problems.retain(|problem| !matches!(problem, PlanViolation::StartsBeforeStop(_)) || is_valid(cib));
    assert!(problems.is_empty(), "{problems:?}\n{}", cib.to_xml());
}

fn is_valid(cib: &Cib) -> bool {
    let mut cib = cib.clone();
    upgrade::upgrade(&mut cib);
    schema::validate(&cib).is_empty()
}
