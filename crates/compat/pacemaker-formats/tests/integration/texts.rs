//! The output of `crm_simulate`. Each case is a folder with a CIB, Pacemaker's output as text and XML, and the arguments if they
//! are not `-S`.

use std::path::Path;

use hafen_cib::Cib;
use hafen_pacemaker_formats::crm_simulate::{Arguments, run};

/// The time of the simulated operations. The CIBs have their own execution date.
const NOW: u64 = 1_700_000_000;

#[test]
fn every_text_is_pacemakers() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("texts");
    let mut names: Vec<_> =
        std::fs::read_dir(&folder).expect("texts").map(|entry| entry.expect("an entry").path()).collect();
    names.sort();
    assert!(names.len() >= 5, "the texts are there");
    for case in names {
        let source = std::fs::read_to_string(case.join("cib.xml")).expect("a CIB");
        let cib = Cib::parse(&source).expect("a CIB");
        for (file, format) in [("text", None), ("xml", Some("--output-as=xml"))] {
            let switches = std::fs::read_to_string(case.join("arguments")).unwrap_or("-S".to_owned());
            let words = ["-x", "cib.xml"].into_iter().chain(switches.split_whitespace()).chain(format);
            let arguments = Arguments::parse(words.map(str::to_owned)).expect("a command line");
            // In XML, Pacemaker 3.0.0 drops the output that follows injections, so there is nothing to compare with.
            if file == "xml" && switches.contains("-d ") {
                continue;
            }
            let expected = std::fs::read_to_string(case.join(file)).expect("an expectation");
            assert_eq!(run(&arguments, &cib, NOW).text, expected, "{} as {file}", case.display());
        }
    }
}
