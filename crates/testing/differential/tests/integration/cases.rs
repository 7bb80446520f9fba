//! Tests that cases with remote nodes, guest nodes and bundles give the same graph as `crm_simulate` on a file. Each case is a
//! folder with a CIB and the oracle's graph. `--cib FILE --shrink 0 --cases FOLDER` writes one.

use std::fs;
use std::path::Path;

use hafen_differential::ours;

#[test]
fn every_case_leads_to_the_oracles_graph() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("cases");
    let mut cases: Vec<_> =
        fs::read_dir(&folder).expect("cases").map(|entry| entry.expect("an entry").path()).collect();
    cases.sort();
    assert!(!cases.is_empty(), "the cases are there");
    for case in cases {
        let read = |name: &str| fs::read_to_string(case.join(name)).expect("a file");
        let answer = ours::ask(&read("cib.xml")).expect("an answer");
        assert_eq!(answer.graph.describe(), read("expected"), "{}", case.display());
    }
}
