//! `cibadmin`: reads the CIB and changes it, whole, by section, by element or by XPath.

mod access;
mod operations;
mod query;

use std::process::ExitCode;

use hafen_cib::xml::escaped_value;
use hafen_cib::{Cib, Document, FEATURE_SET, SCHEMA, Version};
use hafen_operations::{conforms, would_start_twice};
use hafen_terminal::guard;

use super::options::{CommandSpec, Operand, OptionSpec, ParsedArgs, flag, old, valued};
use super::output::{self, CibError, CrmExit, Failed, Printed};
use super::source::{Source, not_opened};
pub(super) use operations::as_pacemaker_applies;
use operations::{Change, Refusal, ReplacedPart, Target};
pub(super) use query::elements;

/// Option letter of `--score`.
const SCORE: char = super::options::SCORE;

/// Prefix of the error message when the CIB cannot be opened.
const INIT_FAILED: &str = "Init failed, could not perform requested operations";

const SPEC: CommandSpec = CommandSpec {
    name: "cibadmin",
    about: "Reads and changes the configuration and the status of the cluster",
    options: &[
        flag('Q', "query", "Print it"),
        flag('C', "create", "Add what is given by -X, -x or -p; an error if it exists"),
        flag('M', "modify", "Set what is given in the element that exists"),
        flag('R', "replace", "Put what is given in the place of the element that exists"),
        flag('D', "delete", "Delete the first element that matches"),
        flag('d', "delete-all", "Delete all elements that --xpath finds (with -f)"),
        flag('P', "patch", "Apply a patchset (see crm_diff)"),
        flag('E', "erase", "Delete everything (with -f)"),
        flag('B', "bump", "Raise the epoch"),
        flag('u', "upgrade", "Bring the configuration to the present schema (with -f)"),
        OptionSpec {
            letter: 'a',
            name: "empty",
            operand: Operand::Optional("SCHEMA"),
            help: "Print an empty CIB",
        },
        flag('5', "md5-sum", "Print the digest of a CIB on disk"),
        flag('6', "md5-sum-versioned", "Print the digest of a CIB on the wire"),
        valued('X', "xml-text", "XML", "What to change"),
        valued('x', "xml-file", "FILE", "The file with what to change"),
        flag('p', "xml-pipe", "Read from standard input what to change"),
        valued('o', "scope", "SECTION", "Only this section of the CIB"),
        valued('A', "xpath", "XPATH", "Only the elements that this finds"),
        flag('e', "node-path", "With -Q and --xpath: print where the elements are"),
        flag('n', "no-children", "With -Q: without the children"),
        flag('c', "allow-create", "With -M: add what is missing"),
        flag(SCORE, "score", "With -M: take NAME++ and NAME+=N as sums (as it is anyway)"),
        flag('f', "force", "Allow dangerous actions"),
        OptionSpec {
            letter: 'S',
            name: "show-access",
            operand: Operand::Optional("HOW"),
            help: "With -Q and -U: what that user may see; alone: nothing, all hosts hold the same CIB",
        },
        valued('U', "user", "USER", "With the rights of this user"),
        old('t', "timeout", Operand::Required("SECONDS")),
        old('s', "sync-call", Operand::None),
        old('l', "local", Operand::None),
        old('N', "node", Operand::Required("HOST")),
        old('!', "inhibit-policy-engine", Operand::None),
    ],
    examples: "Examples:\n  cibadmin -Q -o resources\n  cibadmin -D -X '<primitive id=\"old\"/>'",
};

/// Command options. The last one given wins.
const COMMANDS: [char; 13] = ['Q', 'C', 'M', 'R', 'D', 'd', 'P', 'E', 'B', 'u', 'a', '5', '6'];

pub(super) fn run(words: &[String]) -> ExitCode {
    // `cibadmin` prints only XML, so it has no output options.
    for word in words.iter().take_while(|word| *word != "--") {
        if word.starts_with("--output-as") || word.starts_with("--output-to") {
            eprintln!("{}: Unknown option {word}", SPEC.name);
            return ExitCode::from(CrmExit::Usage as u8);
        }
    }
    output::run(&SPEC, words, act)
}

/// Returns a failure in the wording of Pacemaker's CIB manager.
fn call_failed(exit: CrmExit, reason: &str) -> Failed {
    let cib_error = Some(Box::new(CibError::Call(reason.to_owned())));
    Failed { notes: vec![format!("Call failed: {reason}")], cib_error, ..Failed::silent(exit) }
}

fn act(given: &ParsedArgs) -> Result<Printed, Failed> {
    if let Some(word) = given.words.first() {
        return Err(Failed::usage(format!("non-option ARGV-elements: {word}")));
    }
    if let Some(seconds) = given.value(&['t'])
        && seconds.parse::<i32>().is_err()
    {
        return Err(Failed::usage(format!("Cannot parse integer value “{seconds}” for -t")));
    }
    let Some(command) = given.last(&COMMANDS) else {
        return match given.has('S') {
            // In Pacemaker, this option once pushed the CIB to all nodes. Here all hosts hold the same CIB already.
            true => Ok(Printed::default()),
            false => Err(Failed::usage("Must specify a command option")),
        };
    };
    if let Some(how) = given.value(&['S'])
        && !["auto", "color", "text", "namespace"].contains(&how)
    {
        return Err(Failed::usage(format!("Invalid value '{how}' for option '--show-access'")));
    }
    if matches!(command, 'd' | 'E' | 'u') && !given.has('f') {
        return Err(Failed::new(
            CrmExit::Unsafe,
            "The supplied command is considered dangerous. To prevent accidental destruction of the cluster, \
             the --force flag is required in order to proceed.",
        ));
    }
    match command {
        'a' => return Ok(empty(given)),
        '5' | '6' => return digest(given, command),
        _ => {}
    }
    if given.has('S') && given.value(&['U']).is_none() {
        return Err(Failed::usage("The supplied command requires -U user specified."));
    }
    let input = input(given)?;
    let mut source = Source::open().map_err(|failed| not_opened(failed, Some(INIT_FAILED)))?;
    // With -S, the whole CIB is read and annotated with the user's permissions, not filtered by them.
    if let Some(user) = given.value(&['U']).filter(|_| command != 'Q' || !given.has('S')) {
        source.act_as(user);
    }
    // Erasing always needs --force, so there the flag does not also confirm that resources may stop.
    let _acting = guard::acting_on(None, given.has('f') && !given.has('E'));
    let online = source.daemon().is_some();
    let outcome = match command {
        'Q' => query::query(given, &mut source),
        'u' => upgrade(&mut source),
        _ => change(given, command, input.as_ref(), &mut source),
    };
    let failed = match outcome {
        Ok(printed) => return Ok(printed),
        Err(failed) if failed.exit == CrmExit::NoPermission => {
            let mut refused = call_failed(CrmExit::NoPermission, "Permission denied");
            refused.notes.extend(failed.notes);
            refused
        }
        Err(failed) => failed,
    };
    Err(if online { called(failed, command) } else { failed })
}

/// Adds the name of the CIB operation to a failure, as Pacemaker does on a live cluster.
fn called(mut failed: Failed, command: char) -> Failed {
    let operation = match command {
        'Q' => "cib_query",
        'C' => "cib_create",
        'M' => "cib_modify",
        'R' => "cib_replace",
        'P' => "cib_apply_diff",
        'E' => "cib_erase",
        'B' => "cib_bump",
        'u' => "cib_upgrade",
        _ => "cib_delete",
    };
    if let (Some(CibError::Call(reason)), Some(note)) =
        (failed.cib_error.as_deref(), failed.notes.first_mut())
    {
        *note = format!("Call {operation} failed: {reason}");
    }
    failed
}

fn empty(given: &ParsedArgs) -> Printed {
    let schema = escaped_value(given.value(&['a']).unwrap_or(SCHEMA));
    let text = format!(
        "<cib crm_feature_set=\"{FEATURE_SET}\" validate-with=\"{schema}\" epoch=\"1\" num_updates=\"0\" \
         admin_epoch=\"0\">\n  <configuration>\n    <crm_config/>\n    <nodes/>\n    <resources/>\n    \
         <constraints/>\n  </configuration>\n  <status/>\n</cib>\n"
    );
    Printed { text, ..Printed::default() }
}

/// Parses the input XML from a file, an argument or standard input. `None` if no input option was given.
fn input(given: &ParsedArgs) -> Result<Option<Document>, Failed> {
    let unreadable =
        |place: &str| Failed::new(CrmExit::Configuration, format!("Couldn't parse input from {place}."));
    let (place, text) = match given.last(&['x', 'X', 'p']) {
        None => return Ok(None),
        Some('x') => {
            let file = given.value(&['x']).unwrap_or_default();
            (file, output::input(file).map_err(|_| unreadable(file))?)
        }
        Some('X') => ("input string", given.value(&['X']).unwrap_or_default().as_bytes().to_vec()),
        Some(_) => ("STDIN", output::input(output::STANDARD_INPUT).map_err(|_| unreadable("STDIN"))?),
    };
    Document::parse_bytes(&text).map(Some).map_err(|_| unreadable(place))
}

fn digest(given: &ParsedArgs, command: char) -> Result<Printed, Failed> {
    let input =
        input(given)?.ok_or_else(|| Failed::usage("Please supply XML to process with -X, -x, or -p"))?;
    let digest = match command {
        '5' => {
            // Debian's `cibadmin` prints this prefix to standard error.
            eprint!("Digest: ");
            input.digest_on_disk()
        }
        _ => input.digest_v3(),
    };
    Ok(Printed { text: format!("{digest}\n"), ..Printed::default() })
}

/// Upgrades the configuration to the newest schema, for the crm shell.
pub(super) fn upgrade_now() -> ExitCode {
    let _acting = guard::acting_on(None, true);
    output::run_and_print(SPEC.name, || {
        let mut source = Source::open().map_err(|failed| not_opened(failed, Some(INIT_FAILED)))?;
        upgrade(&mut source).map_err(|failed| called(failed, 'u'))
    })
}

fn upgrade(source: &mut Source) -> Result<Printed, Failed> {
    let file = source.daemon().is_none();
    let mut losses = Vec::new();
    let printed = source.change(SPEC.name, |cib| {
        let before = cib.clone();
        losses = hafen_cib::upgrade::losses(cib);
        if hafen_cib::upgrade::upgrade(cib) && file {
            // An upgrade raises `admin_epoch` and resets the other version numbers.
            let admin_epoch = cib.version().admin_epoch.saturating_add(1);
            cib.set_version(Version { admin_epoch, epoch: 1, num_updates: 1 });
            operations::count(&before, cib, ReplacedPart::Nothing);
        }
        Ok(Printed::default())
    })?;
    losses.iter().for_each(|loss| eprintln!("warning: {loss}"));
    Ok(printed)
}

fn change(
    given: &ParsedArgs,
    command: char,
    input: Option<&Document>,
    source: &mut Source,
) -> Result<Printed, Failed> {
    let scope = given.last(&['o', 'A']);
    let target = match scope {
        Some('o') => match (section(given)?, command) {
            (Some(name), _) => Target::Section(name),
            // An element added next to the sections would violate every schema.
            (None, 'C') => return Err(refused(&Refusal::Schema)),
            (None, _) => Target::Whole,
        },
        Some(_) => Target::XPath(given.value(&['A']).unwrap_or_default()),
        None => Target::Whole,
    };
    let change = Change { target, input, allow_create: given.has('c'), multiple: command == 'd' };
    carry_out(&change, command, SPEC.name, source)
}

/// Replaces the cluster's CIB with `copy`: entirely if `all` is set, otherwise only the configuration.
pub(super) fn replace(
    source: &mut Source,
    applet: &str,
    copy: &Document,
    all: bool,
) -> Result<Printed, Failed> {
    let target = if all { Target::Whole } else { Target::Section("configuration") };
    let change = Change { target, input: Some(copy), allow_create: false, multiple: false };
    carry_out(&change, 'R', applet, source)
}

fn carry_out(
    change: &Change<'_>,
    command: char,
    applet: &str,
    source: &mut Source,
) -> Result<Printed, Failed> {
    let file = source.daemon().is_none();
    let mut failed = String::new();
    let outcome = source.change(applet, |cib| {
        let before = cib.clone();
        let renewed = change.make(command, cib).map_err(|refusal| {
            failed = refusal.answer();
            refused(&refusal)
        })?;
        // The input may have been saved by a user who sees secrets masked.
        hafen_vm_config::secrets::restore(&before, cib);
        if cib.version() < before.version() {
            return Err(refused(&Refusal::Older));
        }
        let changed = renewed != ReplacedPart::Nothing || cib.root().to_xml() != before.root().to_xml();
        // A user's filtered view of the live CIB may lack referenced objects. If it was invalid before, the daemon validates.
        let whole = |cib: &Cib| file || conforms(cib);
        if changed && !conforms(cib) && whole(&before) {
            return Err(refused(&Refusal::Schema));
        }
        if file {
            operations::count(&before, cib, renewed);
            return Ok(());
        }
        // The input can be a whole CIB even if only one section is applied. Check its status section in either case.
        let status = change.input.map(Document::root).filter(|root| root.name() == "cib");
        let status = status.and_then(|root| root.child("status")).filter(|_| changed);
        match status.and_then(|status| would_start_twice(cib, status, output::now())) {
            Some(reason) => Err(call_failed(CrmExit::DataError, &reason)),
            None => Ok(()),
        }
    });
    let printed = Printed { text: failed, ..Printed::default() };
    outcome.map(|()| Printed::default()).map_err(|failed| Failed { printed, ..failed })
}

fn refused(refusal: &Refusal) -> Failed {
    let (exit, reason) = match refusal {
        Refusal::Exists(_) => (CrmExit::Exists, "File exists"),
        Refusal::NoSection(_) | Refusal::Invalid => (CrmExit::Software, "Invalid argument"),
        Refusal::Missing => (CrmExit::NoSuchObject, "No such device or address"),
        Refusal::Older => (CrmExit::Old, "Update was older than existing configuration"),
        Refusal::Schema => (CrmExit::Configuration, "Update does not conform to the configured schema"),
        Refusal::Patch => (CrmExit::Error, "Application of update diff failed"),
        Refusal::Newer => (CrmExit::Error, "Application of update diff failed, requesting full refresh"),
        Refusal::XPath(error) => {
            let mut failed = call_failed(CrmExit::NoSuchObject, "No such device or address");
            failed.text = Some(error.clone());
            return failed;
        }
    };
    call_failed(exit, reason)
}

/// Returns the section named by `--scope`. `None` means the whole CIB; an unknown name prints a warning and gives `None`.
fn section(given: &ParsedArgs) -> Result<Option<&str>, Failed> {
    const SECTIONS: [&str; 12] = [
        "configuration",
        "nodes",
        "resources",
        "constraints",
        "crm_config",
        "rsc_defaults",
        "op_defaults",
        "acls",
        "fencing-topology",
        "tags",
        "alerts",
        "status",
    ];
    let Some(name) = given.value(&['o']) else { return Ok(None) };
    if SECTIONS.contains(&name) {
        return Ok(Some(name));
    }
    eprintln!("Invalid value '{name}' for '--scope'. Operation will apply to the entire CIB.");
    Ok(None)
}

fn find_section<'a>(cib: &'a Cib, name: &str) -> Option<hafen_cib::Element<'a>> {
    match name {
        "status" => cib.status(),
        "configuration" => cib.configuration(),
        _ => cib.section(name),
    }
}
