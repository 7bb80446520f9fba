//! `crm_failcount`: shows and clears a resource's fail count on a host.

use std::process::ExitCode;

use hafen_api::FailuresOf;
use hafen_cib::values::{Score, parse_duration_ms};
use hafen_operations::Scope;
use regex_lite::Regex;

use super::crm_attribute::{self, AttributeSelector};
use super::options::{CommandSpec, Operand, OptionSpec, ParsedArgs, flag, old, valued};
use super::output::{self, CrmExit, Failed, Printed};
use super::source::Source;

const OPTIONS: &[OptionSpec] = &[
    flag('G', "query", "Show the count"),
    flag('D', "delete", "Forget the failures of the resource"),
    valued('r', "resource", "RESOURCE", "The resource"),
    valued('n', "operation", "OPERATION", "Only failures of this operation"),
    valued('I', "interval", "INTERVAL", "The operation's interval (with -n; default 0)"),
    valued('N', "node", "NODE", "The host; without it this one"),
    flag('q', "quiet", "Only the value"),
    old('Q', "quiet-old", Operand::None),
    old('U', "uname", Operand::Required("NODE")),
    old('v', "update", Operand::Required("VALUE")),
    old('i', "id", Operand::Required("ID")),
    old('l', "lifetime", Operand::Required("LIFETIME")),
    old('r', "resource-id", Operand::Required("RESOURCE")),
    old('v', "attr-value", Operand::Required("VALUE")),
    old('i', "attr-id", Operand::Required("ID")),
    old('G', "get-value", Operand::None),
    old('D', "delete-attr", Operand::None),
];

const SPEC: CommandSpec = CommandSpec {
    name: "crm_failcount",
    about: "Shows how often a resource has failed on a host, and forgets it",
    options: OPTIONS,
    examples: "Examples:\n  crm_failcount -G -r vm1 -N host1\n  crm_failcount -D -r vm1",
};

pub(super) const NAME: &str = SPEC.name;

pub(super) fn run(words: &[String]) -> ExitCode {
    output::run(&SPEC, words, act)
}

fn act(given: &ParsedArgs) -> Result<Printed, Failed> {
    let wrong = |text: &str| {
        out!("{}", SPEC.help());
        Err(Failed { notes: vec![format!("error: {text}")], ..Failed::silent(CrmExit::Usage) })
    };
    let delete = match (given.last(&['G', 'D', 'v']), given.value(&['v'])) {
        (Some('v'), Some("0")) | (Some('D'), _) => true,
        (Some('G'), _) => false,
        _ => return wrong("must specify a command"),
    };
    let Some(resource) = given.value(&['r']) else { return wrong("resource name required") };
    match delete {
        true => forget(given, resource),
        false => query(given, resource),
    }
}

/// Prints the fail count of one operation, or the sum over all.
fn query(given: &ParsedArgs, resource: &str) -> Result<Printed, Failed> {
    let operation = given.value(&['n']).map(|task| (task, interval_ms(given)));
    let count = count(resource, operation, given.value(&['N', 'U']), &mut opened()?)?;
    Ok(shown(resource, operation, count, given.has('q') || given.has('Q')))
}

fn interval_ms(given: &ParsedArgs) -> u64 {
    given.value(&['I']).and_then(parse_duration_ms).unwrap_or(0)
}

/// Opens the CIB source. Errors are reported under the name `crm_attribute`.
fn opened() -> Result<Source, Failed> {
    Source::open().map_err(Failed::of_crm_attribute)
}

/// Returns the name of an operation's fail count attribute. Without an operation, returns the prefix that all of them share.
pub(super) fn attribute(resource: &str, operation: Option<(&str, u64)>) -> String {
    let operation =
        operation.map_or_else(String::new, |(task, interval_ms)| format!("#{task}_{interval_ms}"));
    format!("fail-count-{resource}{operation}")
}

/// Returns a resource's fail count on a host, by default the local one.
pub(super) fn count(
    resource: &str,
    operation: Option<(&str, u64)>,
    host: Option<&str>,
    source: &mut Source,
) -> Result<Score, Failed> {
    let name = regex_lite::escape(&attribute(resource, operation));
    let rest = if operation.is_some() { "" } else { "#.+_[0-9]+" };
    let pattern = Regex::new(&format!("^{name}{rest}$"));
    let pattern = pattern.map_err(|error| Failed::new(CrmExit::Software, error.to_string()))?;
    let wanted = AttributeSelector {
        host,
        name: None,
        pattern: Some(pattern),
        ..AttributeSelector::new(Scope::Transient, "")
    };
    let found = crm_attribute::attributes(&wanted, source).map_err(Failed::of_crm_attribute)?;
    let counts = found.iter().filter_map(|count| Score::parse(&count.value));
    Ok(counts.fold(Score::new(0), |sum, count| sum + count))
}

/// Formats a fail count.
pub(super) fn shown(resource: &str, operation: Option<(&str, u64)>, count: Score, quiet: bool) -> Printed {
    let mut printed = Printed::default();
    let text = match quiet {
        true => count.to_string(),
        false => format!("scope=status  name={} value={count}", attribute(resource, operation)),
    };
    printed.add(&text, "");
    printed
}

fn forget(given: &ParsedArgs, resource: &str) -> Result<Printed, Failed> {
    let failures = match given.value(&['n']) {
        Some(task) => FailuresOf::Operation { task: task.into(), interval_ms: interval_ms(given) },
        None => FailuresOf::All,
    };
    reset(resource, given.value(&['N', 'U']), &failures, &mut Source::open()?)
}

/// Clears a resource's failures on one host, or on all for `None`.
pub(super) fn reset(
    resource: &str,
    host: Option<&str>,
    failures: &FailuresOf,
    source: &mut Source,
) -> Result<Printed, Failed> {
    if source.daemon().is_none() {
        return Err(Failed::new(CrmExit::Unimplemented, "failures are forgotten by a running cluster alone"));
    }
    let cleaned = source.cluster(SPEC.name).forget_history(resource, host, Some(failures));
    cleaned.map_err(|failure| output::failed_operation("controller", failure))?;
    let mut printed = Printed::default();
    printed.add(&format!("Cleaned up {resource} on {}", host.unwrap_or("all nodes")), "");
    Ok(printed)
}
