//! The level `configure`: commands that show, save, load and edit the draft configuration.

use std::io::{IsTerminal, Write};
use std::process::{Command, ExitCode, ExitStatus, Stdio};

use hafen_cib::{Cib, Document};
use hafen_crm_language::{Filter, Mode, RewriteError, Statement};
use hafen_terminal::guard;
use hafen_terminal::interrupt::{self, Activity};

use super::shell::{Outcome, Shell, report_mistakes};
use super::{saved, script};
use crate::{output, source};

/// The draft: the configuration as it was read (`base`), and with the uncommitted changes (`work`).
pub(super) struct WorkingCopy {
    pub(super) base: Cib,
    pub(super) work: Cib,
    /// Status section of the XML file that was loaded last, if it had one.
    pub(super) status: Option<Document>,
}

impl WorkingCopy {
    pub(super) fn new(cib: Cib) -> Self {
        Self { work: cib.clone(), base: cib, status: None }
    }

    pub(super) fn is_changed(&self) -> bool {
        configuration(&self.base) != configuration(&self.work)
    }
}

fn configuration(cib: &Cib) -> Option<String> {
    cib.configuration().map(hafen_cib::Element::to_xml_compact)
}

/// Strips a leading `xml` from the arguments, and returns whether there was one.
fn takes_xml(words: &[String]) -> (bool, &[String]) {
    match words.split_first() {
        Some((word, rest)) if word == "xml" => (true, rest),
        _ => (false, words),
    }
}

/// Output format of a configuration.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Form {
    Text,
    Xml,
    Json,
}

/// Strips a leading `xml` or `json` from the arguments, and returns the format.
fn takes_form(words: &[String]) -> (Form, &[String]) {
    match words.split_first() {
        Some((word, rest)) if word == "xml" => (Form::Xml, rest),
        Some((word, rest)) if word == "json" => (Form::Json, rest),
        _ => (Form::Text, words),
    }
}

/// The format and the objects that a command's arguments select.
struct Selection {
    form: Form,
    filter: Filter,
    /// One comment line for each object deleted in the draft. Empty unless `changed` is among the arguments.
    deleted: String,
}

fn chosen(shell: &mut Shell, words: &[String]) -> Result<Selection, ExitCode> {
    let (form, words) = takes_form(words);
    let draft = shell.draft()?;
    let mut wanted: Vec<String> = Vec::new();
    let mut deleted = String::new();
    for word in words {
        if word != "changed" {
            wanted.push(word.clone());
            continue;
        }
        let changes = hafen_crm_language::changes(&draft.base, &draft.work);
        for (word, id) in changes.deleted {
            deleted += &format!("# deleted: {word} {id}\n");
        }
        wanted.extend(changes.changed);
        if wanted.is_empty() {
            // A filter without terms would match everything. The empty ID matches no object.
            wanted.push(String::new());
        }
    }
    let filter = Filter::parse(wanted.iter().map(String::as_str)).map_err(|error| shell.failed(&error.0))?;
    Ok(Selection { form, filter, deleted })
}

/// Formats the objects that the arguments select.
fn text(shell: &mut Shell, words: &[String]) -> Result<String, ExitCode> {
    let chosen = chosen(shell, words)?;
    written(shell, &chosen)
}

fn written(shell: &mut Shell, chosen: &Selection) -> Result<String, ExitCode> {
    let cib = &shell.draft()?.work;
    Ok(match chosen.form {
        Form::Text => hafen_crm_language::show(cib, &chosen.filter),
        Form::Xml => hafen_crm_language::show_xml(cib, &chosen.filter),
        Form::Json => hafen_crm_language::show_json(cib, &chosen.filter),
    })
}

/// Fails if an argument names an object that does not exist.
fn all_exist(shell: &mut Shell, words: &[String]) -> Outcome {
    let (_, filter) = takes_form(words);
    let plain = |word: &&String| !word.contains(':') && !["changed", "and", "or"].contains(&word.as_str());
    let joined = filter.iter().any(|word| word == "and");
    for id in filter.iter().filter(plain) {
        // With `and`, an object may exist and still be filtered out, so test the whole filter.
        let alone = if joined { filter } else { std::slice::from_ref(id) };
        if text(shell, alone)?.trim().is_empty() {
            return shell.fail(&format!("object {id} does not exist"));
        }
    }
    Ok(())
}

pub(super) fn show(shell: &mut Shell, words: &[String]) -> Outcome {
    let mut shown = words.to_vec();
    if std::io::stdout().is_terminal() {
        // Mask passwords on a terminal, where others may see them. A file or pipe gets text that can be loaded again.
        shown.push("obscure:passw*".to_owned());
    }
    let chosen = chosen(shell, &shown)?;
    let text = written(shell, &chosen)?;
    all_exist(shell, words)?;
    if chosen.form == Form::Text {
        shell.page_statements(&(text + &chosen.deleted))
    } else {
        shell.page(&text)
    }
    Ok(())
}

pub(super) fn save(shell: &mut Shell, words: &[String]) -> Outcome {
    let (form, rest) = takes_form(words);
    let Some((file, filter)) = rest.split_first() else {
        return shell.fail("`save` needs the name of a file");
    };
    let mut shown: Vec<String> = match form {
        Form::Text => Vec::new(),
        Form::Xml => vec!["xml".to_owned()],
        Form::Json => vec!["json".to_owned()],
    };
    shown.extend_from_slice(filter);
    let text = text(shell, &shown)?;
    if file == output::STANDARD_INPUT {
        out!("{text}");
        return Ok(());
    }
    let version = if form == Form::Text { saved::line(&shell.draft()?.base) } else { String::new() };
    source::replace(file.as_ref(), &(text + &version))
        .or_else(|error| shell.fail(&format!("{file}: {}", output::reason(&error))))
}

pub(super) fn load(shell: &mut Shell, words: &[String]) -> Outcome {
    let (xml, rest) = takes_xml(words);
    let (mode, file) = match rest {
        [mode, file] => (mode.as_str(), file),
        [file] => ("replace", file),
        _ => return shell.fail("`load` needs `replace`, `update` or `push`, and a file"),
    };
    let mode = match mode {
        "replace" => Mode::Replace,
        "update" => Mode::Update,
        "push" => Mode::Push,
        other => return shell.fail(&format!("`load` knows `replace`, `update` and `push`, not `{other}`")),
    };
    let read = if xml { output::input(file) } else { script::input(file) };
    let bytes = match read {
        Ok(bytes) => bytes,
        Err(error) => return shell.fail(&format!("{file}: {}", output::reason(&error))),
    };
    let text = script::text(file, bytes)?;
    if xml { take_xml(shell, file, &text, mode) } else { take_saved(shell, file, &text, mode) }
}

/// Loads a text. Without force, rejects one that was saved before the latest changes and would undo them.
fn take_saved(shell: &mut Shell, name: &str, text: &str, mode: Mode) -> Outcome {
    let (text, version) = saved::taken(text);
    let draft = shell.draft()?;
    let before = draft.work.clone();
    let older =
        version.filter(|_| mode != Mode::Update).and_then(|saved| guard::is_before(saved, &draft.base));
    take(shell, name, &text, mode)?;
    let Some(why) = older.filter(|_| !shell.settings.force) else { return Ok(()) };
    let draft = shell.draft()?;
    if configuration(&before) == configuration(&draft.work) {
        return Ok(());
    }
    draft.work = before;
    shell.fail(&format!("{name}: {why}. `hafen crm --force` loads it anyway"))
}

/// Parses statements. Prints a note if a comment belongs to no statement, because the configuration cannot store it.
fn statements(shell: &Shell, name: &str, text: &str) -> Result<Vec<Statement>, ExitCode> {
    if text.trim_start_matches('\u{feff}').trim_start().starts_with('<') {
        let text = format!("{name}: this is XML: `xml` before the rest of the words takes it");
        return Err(shell.failed(&text));
    }
    let statements =
        hafen_crm_language::parse(text).map_err(|mistakes| report_mistakes(&mistakes, name, text))?;
    if let Some(line) = hafen_crm_language::loose_comment(text).filter(|_| !statements.is_empty()) {
        eprintln!("{name}:{line}: note: this comment is not kept: no statement follows it");
    }
    Ok(statements)
}

fn take(shell: &mut Shell, name: &str, text: &str, mode: Mode) -> Outcome {
    let statements = statements(shell, name, text)?;
    if statements.is_empty() && mode != Mode::Update {
        return shell.fail(&format!("{name}: it is empty: `erase` deletes everything"));
    }
    let work = &mut shell.draft()?.work;
    hafen_crm_language::apply(work, &statements, mode)
        .map_err(|mistakes| report_mistakes(&mistakes, name, text))
}

fn take_xml(shell: &mut Shell, name: &str, text: &str, mode: Mode) -> Outcome {
    let document = match Document::parse(text) {
        Ok(document) => document,
        Err(error) => return shell.fail(&format!("{name}: {error}")),
    };
    let root = document.root();
    let configuration = if root.name() == "cib" { root.child("configuration") } else { Some(root) };
    let Some(configuration) = configuration.filter(|element| element.name() == "configuration") else {
        return shell
            .fail(&format!("{name}: begins with <{}>: a <cib> or a <configuration> is wanted", root.name()));
    };
    let is_forced = shell.settings.force;
    if mode != Mode::Update
        && !is_forced
        && let Some(why) = guard::is_older(root, &shell.draft()?.base)
    {
        return shell.fail(&format!("{name}: {why}. `hafen crm --force` loads it anyway"));
    }
    shell.draft()?.status = root.child("status").and_then(|status| Document::parse(&status.to_xml()).ok());
    if mode == Mode::Replace {
        shell.draft()?.work.replace_configuration(configuration);
        return Ok(());
    }
    let mut given = Cib::new();
    given.replace_configuration(configuration);
    let statements = hafen_crm_language::show(&given, &Filter::default());
    take(shell, name, &statements, mode)
}

pub(super) fn edit(shell: &mut Shell, words: &[String]) -> Outcome {
    let chosen = chosen(shell, words)?;
    if chosen.form == Form::Json {
        return shell.fail("JSON is for programs: `edit` takes text or XML");
    }
    all_exist(shell, words)?;
    let xml = chosen.form == Form::Xml;
    let before = written(shell, &chosen)?;
    let file = match tempfile(&before, if xml { "xml" } else { "crm" }) {
        Ok(file) => file,
        Err(error) => return shell.fail(&format!("no file to edit: {}", output::reason(&error))),
    };
    let editor = shell.preferences.editor();
    if needs_terminal(&editor) && !(std::io::stdin().is_terminal() && std::io::stdout().is_terminal()) {
        return shell.fail("`edit` needs a terminal: `filter` edits with a program, `load` takes a file");
    }
    let mut command = Command::new("sh");
    command.arg("-c").arg(format!("{editor} \"$0\"")).arg(file.path());
    let status = interrupt::during(Activity::Editing, || command.status());
    match status {
        Ok(status) if status.success() => {}
        Ok(status) => return shell.fail(&format!("{editor} ended with {status}: nothing is changed")),
        Err(error) => {
            return shell.fail(&format!("{editor}: {}: nothing is changed", output::reason(&error)));
        }
    }
    let bytes = std::fs::read(file.path()).map_err(|error| {
        eprintln!("crm: {}: {}", file.path().display(), output::reason(&error));
        ExitCode::FAILURE
    })?;
    let after = script::text("the edited text", bytes)?;
    if after == before {
        return Ok(());
    }
    let outcome = replace(shell, "the edited text", &after, &chosen, false);
    if outcome.is_err()
        && let Ok((_, path)) = file.keep()
    {
        // Keep the file, so that the user need not type the changes again.
        eprintln!("crm: what you wrote is kept in {}", path.display());
    }
    outcome
}

/// Whether the editor is a known interactive one. Any other program is assumed to need no terminal.
fn needs_terminal(editor: &str) -> bool {
    const SCREENS: [&str; 16] = [
        "vi",
        "vim",
        "vim.basic",
        "vim.tiny",
        "nvim",
        "view",
        "nano",
        "pico",
        "emacs",
        "emacsclient",
        "joe",
        "mcedit",
        "micro",
        "hx",
        "editor",
        "sensible-editor",
    ];
    let program = editor.split_whitespace().next().and_then(|program| program.rsplit('/').next());
    program.is_some_and(|program| SCREENS.contains(&program))
}

/// Replaces the selected objects with a text. Objects missing from the text are deleted.
fn replace(shell: &mut Shell, name: &str, text: &str, chosen: &Selection, keeps_comments: bool) -> Outcome {
    let whole = chosen.filter.is_everything();
    let text = match chosen.form {
        Form::Xml if whole => return take_xml(shell, name, text, Mode::Replace),
        Form::Xml => in_words(shell, name, text)?,
        _ => text.to_owned(),
    };
    let statements = statements(shell, name, &text)?;
    if statements.is_empty() && whole {
        return shell.fail(&format!("{name}: it is empty: `erase` deletes everything"));
    }
    let work = &mut shell.draft()?.work;
    match hafen_crm_language::rewrite(work, &chosen.filter, &statements, keeps_comments) {
        Ok(done) => {
            done.renamed.iter().for_each(|(old, new)| outln!("note: {old} is now called {new}"));
            done.gone
                .iter()
                .for_each(|id| outln!("note: {id} depends on what is deleted, and is deleted too"));
            Ok(())
        }
        Err(RewriteError::Text(mistakes)) => Err(report_mistakes(&mistakes, name, &text)),
        Err(RewriteError::Change(error)) => shell.fail(&format!("{name}: {error}")),
    }
}

/// Converts a CIB in XML to crm statements.
fn in_words(shell: &Shell, name: &str, text: &str) -> Result<String, ExitCode> {
    match Cib::parse(text) {
        Ok(given) => Ok(hafen_crm_language::show(&given, &Filter::default())),
        Err(error) => Err(shell.failed(&format!("{name}: {error}"))),
    }
}

/// Pipes the selected objects through a program, one line per object, and replaces them with its output.
pub(super) fn filter(shell: &mut Shell, words: &[String]) -> Outcome {
    let Some((program, words)) = words.split_first() else {
        return shell.fail("`filter` needs a program, such as \"sed 's/10s/20s/'\"");
    };
    let chosen = chosen(shell, words)?;
    if chosen.form == Form::Json {
        return shell.fail("`filter` takes text or XML");
    }
    all_exist(shell, words)?;
    let mut before = written(shell, &chosen)?;
    if chosen.form == Form::Text {
        before = one_line_each(&before);
    }
    let after = match interrupt::during(Activity::Editing, || filtered(program, &before)) {
        Ok((status, after)) if status.success() => after,
        Ok((status, _)) => return shell.fail(&format!("{program}: {status}: nothing is changed")),
        Err(error) => {
            return shell.fail(&format!("{program}: {}: nothing is changed", output::reason(&error)));
        }
    };
    let after = script::text("the filtered text", after)?;
    if after == before { Ok(()) } else { replace(shell, "the filtered text", &after, &chosen, true) }
}

/// Puts each statement on a single line, and drops comments.
fn one_line_each(text: &str) -> String {
    let mut lines = String::new();
    for (_, line) in script::lines(text).iter().filter(|(_, line)| !line.starts_with('#')) {
        let parts = line.lines().map(|part| part.trim_end_matches('\\').trim());
        lines += &(parts.collect::<Vec<_>>().join(" ") + "\n");
    }
    lines
}

/// Pipes a text through a shell command. A thread feeds the input, because the command may write before it has read everything.
fn filtered(program: &str, text: &str) -> std::io::Result<(ExitStatus, Vec<u8>)> {
    let mut command = Command::new("sh");
    let mut child = command.arg("-c").arg(program).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
    let input = child.stdin.take();
    std::thread::scope(|scope| {
        // Write errors are ignored: the program may close its input early.
        scope.spawn(move || input.map(|mut input| input.write_all(text.as_bytes())));
        let output = child.wait_with_output()?;
        Ok((output.status, output.stdout))
    })
}

pub(super) fn tempfile(content: &str, ending: &str) -> std::io::Result<tempfile::NamedTempFile> {
    let mut file = tempfile::Builder::new().prefix("crm-").suffix(&format!(".{ending}")).tempfile()?;
    file.write_all(content.as_bytes())?;
    Ok(file)
}

pub(super) fn verify(shell: &mut Shell, _words: &[String]) -> Outcome {
    let mistakes = hafen_validation::verify::errors(&shell.draft()?.work).lines();
    mistakes.iter().for_each(|mistake| eprintln!("{mistake}"));
    if mistakes.is_empty() { Ok(()) } else { Err(ExitCode::FAILURE) }
}

pub(super) fn refresh(shell: &mut Shell, _words: &[String]) -> Outcome {
    if shell.changed_draft().is_some()
        && !shell.settings.force
        && !shell.ask("Discard the changes that are not committed?")
    {
        return shell.fail("some changes are not committed: `commit` applies them, --force discards them");
    }
    shell.forget_draft();
    Ok(())
}

pub(super) fn erase(shell: &mut Shell, words: &[String]) -> Outcome {
    let nodes = match words {
        [] => false,
        [word] if word == "nodes" => true,
        _ => return shell.fail("`erase` takes `nodes` or nothing"),
    };
    shell.agree("Delete the whole configuration?", "`erase` deletes everything")?;
    let draft = shell.draft()?;
    let kept = if nodes { None } else { draft.work.nodes().map(hafen_cib::Element::to_xml) };
    let kept = kept.unwrap_or_else(|| "<nodes/>".to_owned());
    let empty = format!("<configuration><crm_config/>{kept}<resources/><constraints/></configuration>");
    match Document::parse(&empty) {
        Ok(document) => draft.work.replace_configuration(document.root()),
        Err(error) => return shell.fail(&error.to_string()),
    }
    Ok(())
}
