//! The interactive shell: line editing with history and completion.

use std::borrow::Cow;
use std::cell::RefCell;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use hafen_cib::Cib;
use hafen_crm_language::Candidate;
use hafen_terminal::interrupt::{self, Activity};
use hafen_validation::Installed;
use rustyline::completion::{Completer, Pair};
use rustyline::error::ReadlineError;
use rustyline::highlight::Highlighter;
use rustyline::hint::{Hint, Hinter};
use rustyline::history::FileHistory;
use rustyline::validate::{ValidationContext, ValidationResult, Validator};
use rustyline::{CompletionType, Config, Context, Editor, Helper};

use super::completion::{self, CompletionData, CursorPosition};
use super::script;
use super::shell::{Flow, Outcome, Shell};

const HISTORY_LINES_MAXIMUM: usize = 1000;
/// Limit of completion candidates up to which their descriptions are shown.
const EXPLAINED_MAXIMUM: usize = 30;
/// Line width of a candidate with its description.
const COLUMNS: usize = 79;

/// Reads and runs typed lines. An error does not end the shell.
pub(super) fn run(shell: &mut Shell) -> Outcome {
    let mut editor = editor(shell).map_err(|error| {
        eprintln!("crm: {error}");
        ExitCode::FAILURE
    })?;
    let file = history_file();
    if let Some(file) = &file {
        // The file does not exist on first use.
        let _ = editor.load_history(file);
    }
    loop {
        if let Some(typing) = editor.helper_mut() {
            typing.shell.get_mut().prefetch_cib();
        }
        let prompt = editor.helper().map_or_else(String::new, |typing| typing.shell.borrow().prompt());
        // A terminal without line editing delivers Ctrl-C as a signal. It must only discard the line there too.
        let read = interrupt::during(Activity::Editing, || editor.readline(&prompt));
        // Pasted text may contain several lines.
        let line = match read {
            Ok(line) => line,
            // Ctrl-C discards the line.
            Err(ReadlineError::Interrupted) => continue,
            Err(_) => String::from("quit"),
        };
        if !line.trim().is_empty() && !holds_secret(&line) {
            let added = editor.add_history_entry(line.as_str()).unwrap_or(false);
            if let Some(file) = file.as_ref().filter(|_| added) {
                // A failure to save the history must not interrupt the user's work.
                let _ = editor.append_history(file);
            }
        }
        let Some(typing) = editor.helper_mut() else { return Ok(()) };
        for (number, line) in script::lines(&line) {
            match typing.shell.get_mut().run_line(number, &line) {
                Ok(Flow::Next) => {}
                Ok(Flow::Leave) => return Ok(()),
                Ok(Flow::Fail(exit)) => return Err(exit),
                // Skip the rest of a paste: it may depend on the failed line.
                Err(_) => break,
            }
        }
    }
}

fn editor(shell: &mut Shell) -> rustyline::Result<Editor<EditorHelper<'_>, FileHistory>> {
    let config = Config::builder()
        .max_history_size(HISTORY_LINES_MAXIMUM)?
        .history_ignore_space(true)
        .completion_type(CompletionType::List)
        .completion_show_all_if_ambiguous(true)
        .build();
    let mut editor = Editor::with_config(config)?;
    editor.set_helper(Some(EditorHelper { shell: RefCell::new(shell), agents: Installed::scan() }));
    Ok(editor)
}

/// Returns the path of the history file, and creates its directory.
fn history_file() -> Option<PathBuf> {
    let set = |name: &str| std::env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
    let state = set("XDG_STATE_HOME").or_else(|| set("HOME").map(|home| home.join(".local/state")))?;
    let folder = state.join("hafen");
    make_private(&folder).ok()?;
    Some(folder.join("crm_history"))
}

fn make_private(folder: &Path) -> std::io::Result<()> {
    std::fs::DirBuilder::new().recursive(true).mode(0o700).create(folder)
}

/// Whether a line sets a password or another secret. Such lines stay out of the history.
fn holds_secret(line: &str) -> bool {
    let word = |word: &str| word.split_once('=').is_some_and(|(name, _)| hafen_cib::secrets::is_secret(name));
    let words: Vec<&str> = line.split_whitespace().collect();
    // `param ID set NAME VALUE` has no `=` between name and value.
    let set = words.iter().skip_while(|word| **word != "set").nth(1);
    words.iter().any(|one| word(one)) || set.is_some_and(|name| hafen_cib::secrets::is_secret(name))
}

/// The line editor's helper for completion, hints and continuation lines.
struct EditorHelper<'s> {
    shell: RefCell<&'s mut Shell>,
    agents: Installed,
}

impl EditorHelper<'_> {
    /// Calls `act` with the current level and the data for completion.
    fn with<T>(&self, act: impl FnOnce(&'static super::levels::Level, CompletionData<'_>) -> T) -> T {
        let mut shell = self.shell.borrow_mut();
        let level = shell.level();
        match shell.known() {
            Some(cib) => act(level, CompletionData { cib, agents: &self.agents }),
            None => act(level, CompletionData { cib: &Cib::new(), agents: &self.agents }),
        }
    }
}

impl Completer for EditorHelper<'_> {
    type Candidate = Pair;

    fn complete(&self, line: &str, pos: usize, _: &Context<'_>) -> rustyline::Result<(usize, Vec<Pair>)> {
        let typed = line.get(..pos).unwrap_or("");
        let found = self.with(|level, known| completion::complete(level, typed, known));
        Ok((found.span.start, pairs(&found.candidates)))
    }
}

/// Builds the display text and the replacement of each candidate.
fn pairs(candidates: &[Candidate]) -> Vec<Pair> {
    let explains =
        candidates.len() <= EXPLAINED_MAXIMUM && candidates.iter().any(|one| !one.about.is_empty());
    let width = candidates.iter().map(|one| one.text.chars().count()).max().unwrap_or(0);
    let pair = |one: &Candidate| {
        let line = format!("{:<width$}  {}", one.text, one.about);
        let display = if explains { line.chars().take(COLUMNS).collect() } else { one.text.clone() };
        let goes_on = one.text.ends_with(['=', ':', '/']);
        let replacement = if goes_on { one.text.clone() } else { format!("{} ", one.text) };
        Pair { display, replacement }
    };
    candidates.iter().map(pair).collect()
}

/// A command's usage, shown as a dim hint.
struct Usage(String);

impl Hint for Usage {
    fn display(&self) -> &str {
        &self.0
    }

    fn completion(&self) -> Option<&str> {
        None
    }
}

impl Hinter for EditorHelper<'_> {
    type Hint = Usage;

    fn hint(&self, line: &str, pos: usize, _: &Context<'_>) -> Option<Usage> {
        if pos < line.len() || !line.ends_with(' ') {
            return None;
        }
        let level = self.shell.borrow().level();
        match completion::at(level, line).0 {
            CursorPosition::Command(_, command, words) if words.is_empty() => {
                Some(Usage(command.usage.to_owned()))
            }
            CursorPosition::Statement(from) => {
                // Prefetch the agent's metadata, so that it is ready for completion.
                let words: Vec<&str> = line.get(from..)?.split_whitespace().collect();
                if let ["primitive" | "rsc_template", _, agent] = words.as_slice() {
                    self.agents.ask(&hafen_crm_language::full_agent(agent));
                }
                None
            }
            _ => None,
        }
    }
}

impl Highlighter for EditorHelper<'_> {
    fn highlight_hint<'h>(&self, hint: &'h str) -> Cow<'h, str> {
        Cow::Owned(format!("\x1b[2m{hint}\x1b[0m"))
    }
}

impl Validator for EditorHelper<'_> {
    fn validate(&self, context: &mut ValidationContext<'_>) -> rustyline::Result<ValidationResult> {
        let goes_on = script::goes_on(context.input());
        Ok(if goes_on { ValidationResult::Incomplete } else { ValidationResult::Valid(None) })
    }
}

impl Helper for EditorHelper<'_> {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_with_secrets_are_not_remembered() {
        for line in [
            "primitive f stonith:fence_apc params passwd=geheim ip=1",
            "crm resource param f set password geheim",
        ] {
            assert!(holds_secret(line), "{line}");
        }
        for line in ["primitive d Dummy params fake=1", "resource move vm1 host2"] {
            assert!(!holds_secret(line), "{line}");
        }
    }

    #[test]
    fn few_candidates_are_explained_and_many_are_not() {
        let one = |text: &str| Candidate { text: text.to_owned(), about: "x".repeat(100) };
        let listed = pairs(&[one("a"), one("long=")]);
        assert_eq!(listed[0].display.chars().count(), COLUMNS);
        assert!(listed[0].display.starts_with("a      xxx"));
        assert_eq!((listed[0].replacement.as_str(), listed[1].replacement.as_str()), ("a ", "long="));
        let many: Vec<Candidate> = (0..100).map(|number| one(&format!("n{number}"))).collect();
        assert_eq!(pairs(&many)[7].display, "n7");
    }
}
