//! `crm_verify`: checks a configuration against its schema and for semantic errors.

use std::process::ExitCode;

use hafen_cib::Document;
use hafen_validation::verify::{Complaint, check_document};

use super::options::{CommandSpec, OUTPUT_AS, ParsedArgs, flag, valued};
use super::output::{self, CrmExit, Failed, Printed};
use super::source::{Source, not_opened};

const SPEC: CommandSpec = CommandSpec {
    name: "crm_verify",
    about: "Checks a configuration: its form, its schema, and what it asks for",
    options: &[
        flag('L', "live-check", "The cluster's"),
        valued('x', "xml-file", "FILE", "The one in a file"),
        flag('p', "xml-pipe", "The one on standard input"),
        valued('X', "xml-text", "XML", "This one"),
        valued('S', "save-xml", "FILE", "Save it there"),
        flag('q', "quiet", "Report the result only in the exit status"),
    ],
    examples: "-V prints each error. -VV also prints the other findings, each with its line and a hint.\n\n\
               Examples:\n  crm_verify -L -V\n  crm_verify -x cib.xml -VV",
};

/// Messages for a configuration that disables schema validation.
const UNCHECKED: &str = "Schema validation of configuration is disabled (support for validate-with set to \"none\" is \
                         deprecated and will be removed in a future release)";
const UNCHECKED_WARNING: &str = "warning: Support for validate-with='none' is deprecated and will be removed in a future \
                                 release without the possibility of upgrades (manually edit to use a supported schema)";

pub(super) fn run(words: &[String]) -> ExitCode {
    output::run(&SPEC, words, act)
}

fn failed(reason: &str) -> Failed {
    Failed::new(CrmExit::Configuration, format!("Verification failed: {reason}"))
}

fn act(given: &ParsedArgs) -> Result<Printed, Failed> {
    let document = document(given)?;
    if document.root().name() != "cib" {
        let text = format!("Input is not a CIB (outermost element is {} not cib)", document.root().name());
        let notes = vec![text, "Configuration invalid".to_owned()];
        return Err(Failed { notes, ..Failed::silent(CrmExit::Configuration) });
    }
    if let Some(file) = given.value(&['S']) {
        let text = document.root().to_xml() + "\n";
        super::source::replace(file.as_ref(), &text).map_err(|error| {
            Failed::new(CrmExit::CannotCreate, format!("{file}: {}", output::reason(&error)))
        })?;
    }
    let verbosity = given.options.iter().filter(|(letter, _)| *letter == 'V').count();
    let verbosity = if given.value(&[OUTPUT_AS]) == Some("xml") { verbosity.max(1) } else { verbosity };
    let report = check_document(document);
    if verbosity > 0 {
        report.lost.iter().for_each(|line| eprintln!("warning: {line}"));
        report.noticed.iter().for_each(|line| eprintln!("{line}"));
    }
    if !report.invalid {
        let found = if verbosity > 1 { report.found } else { Vec::new() };
        found.iter().for_each(|line| eprintln!("{line}"));
        return Ok(Printed::default());
    }
    let mut notes = report.schema;
    if report.unchecked {
        if verbosity > 0 {
            notes.extend([UNCHECKED_WARNING, UNCHECKED_WARNING].map(str::to_owned));
        }
        match given.value(&[OUTPUT_AS]) {
            Some("xml") => eprintln!("{UNCHECKED}"),
            _ => notes.push(UNCHECKED.to_owned()),
        }
    }
    if verbosity > 0 {
        notes.extend(report.complaints.iter().map(Complaint::line));
    }
    if verbosity > 1 {
        notes.extend(report.complaints.iter().filter_map(|complaint| complaint.hint.clone()));
        notes.extend(report.found);
    }
    let mere = !report.complaints.is_empty() && report.complaints.iter().all(|complaint| !complaint.is_error);
    let how = if mere && report.conforms { "warnings" } else { "errors" };
    match (given.has('q'), verbosity) {
        (true, _) => {}
        (_, 0) => notes.push(format!("Configuration invalid (with {how}) (-V may provide more detail)")),
        _ => {
            if how == "errors" {
                notes.push("error: CIB did not pass schema validation".to_owned());
            }
            notes.push(format!("Configuration invalid (with {how})"));
        }
    }
    Err(Failed { notes, ..Failed::silent(CrmExit::Configuration) })
}

fn document(given: &ParsedArgs) -> Result<Document, Failed> {
    let (place, text) = match given.last(&['L', 'x', 'p', 'X']) {
        None => return Err(Failed::new(CrmExit::Error, "No input specified")),
        Some('L') => return live(),
        Some('x') => {
            let file = given.value(&['x']).unwrap_or_default();
            (file, output::input(file))
        }
        Some('X') => ("the text of -X", Ok(given.value(&['X']).unwrap_or_default().as_bytes().to_vec())),
        Some(_) => ("standard input", output::input(output::STANDARD_INPUT)),
    };
    let unreadable =
        |why: String| Failed { notes: vec![format!("{place}: {why}")], ..failed("Unable to parse CIB XML") };
    let text = text.map_err(|error| unreadable(output::reason(&error)))?;
    Document::parse_bytes(&text).map_err(|error| unreadable(error.to_string()))
}

/// Reads the live CIB, or the file selected instead of it.
fn live() -> Result<Document, Failed> {
    let unverified = |failed: Failed| not_opened(failed, Some("Verification failed"));
    let mut source = Source::open().map_err(unverified)?;
    let cib = source.cib(true).map_err(unverified)?;
    Document::parse(&cib.to_xml()).map_err(|_| failed("Unable to parse CIB XML"))
}
