//! The shell's state (current level, uncommitted draft) and its dispatch of lines to commands.

use std::collections::BTreeMap;
use std::process::ExitCode;
use std::thread::JoinHandle;

use hafen_cib::Cib;
use hafen_crm_language::Diagnostic;
use hafen_terminal::guard::{self, GuardSettings};

use super::cibstatus;
use super::commit;
use super::configure::WorkingCopy;
use super::history;
use super::instead;
use super::levels::{CIB, CONFIGURE, Level, NODE, RESOURCE, ROOT};
use super::preferences::Preferences;
use super::script;
use super::statements::quoted;
use crate::crm_resource::{self, actions};
use crate::output::Failed;
use crate::source::Source;

/// Result of a command. The error is an exit status, and its message has been printed already.
pub(super) type Outcome = Result<(), ExitCode>;

/// How the shell continues after a line.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Flow {
    /// Continue with the next line.
    Next,
    /// The user has quit the shell.
    Leave,
    /// Abort with this exit status, and lose uncommitted changes. The error has been printed.
    Fail(ExitCode),
}

/// Source of the commands.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    /// An interactive user, who can be asked for confirmation.
    Terminal,
    /// A file. Failing lines are skipped, and the rest is applied.
    Script,
    /// One command from the command line.
    Once,
}

/// Options from the command line.
#[derive(Debug, Clone, Default)]
pub(super) struct Settings {
    pub(super) force: bool,
    pub(super) yes: bool,
    pub(super) wait: bool,
}

/// The configuration for completion. A thread reads it while the user types the first words.
#[derive(Default)]
enum CompletionCib {
    #[default]
    Nothing,
    Coming(JoinHandle<Option<Cib>>),
    There(Cib),
}

impl CompletionCib {
    fn get(&mut self) -> Option<&Cib> {
        if let Self::Coming(_) = self
            && let Self::Coming(reading) = std::mem::take(self)
            && let Some(cib) = reading.join().ok().flatten()
        {
            *self = Self::There(cib);
        }
        match self {
            Self::There(cib) => Some(cib),
            _ => None,
        }
    }
}

pub(super) struct Shell {
    pub(super) settings: Settings,
    /// The settings from the command line alone, without the user's preferences.
    pub(super) asked: Settings,
    pub(super) preferences: Preferences,
    pub(super) mode: Mode,
    /// The levels from the top to the current one.
    path: Vec<&'static Level>,
    draft: Option<WorkingCopy>,
    /// The configuration for completion while a line is typed.
    seen: CompletionCib,
    /// Statements that are read but not yet applied to the draft, padded to keep their line numbers.
    pub(super) pending: String,
    /// Numbers of the script lines that were skipped, each with whether a part of it was applied.
    pub(super) left_out: BTreeMap<usize, bool>,
    /// Name of the input in messages.
    pub(super) name: String,
    /// Number of the current line.
    line: usize,
    /// State of the level `history`.
    pub(super) history: history::State,
    /// The simulated status of the level `cibstatus`.
    pub(super) status: cibstatus::State,
    /// Keeps the guard's settings in effect for the tools that the shell calls.
    _manner: guard::SettingsScope,
}

impl Shell {
    pub(super) fn new(settings: Settings, mode: Mode) -> Self {
        let (asked, preferences) = (settings.clone(), Preferences::load());
        let mut settings = settings;
        preferences.apply(&mut settings);
        let manner = GuardSettings {
            yes: settings.yes,
            is_forced: settings.force,
            warns_without_terminal: true,
            ..GuardSettings::default()
        };
        Self {
            settings,
            asked,
            preferences,
            mode,
            path: vec![&ROOT],
            draft: None,
            seen: CompletionCib::default(),
            pending: String::new(),
            left_out: BTreeMap::new(),
            name: "crm".to_owned(),
            line: 1,
            history: history::State::default(),
            status: cibstatus::State::default(),
            _manner: guard::install_settings(manner),
        }
    }

    /// Enters a sublevel of the current level.
    pub(super) fn enter(&mut self, level: &'static Level) {
        self.path.push(level);
    }

    pub(super) fn level(&self) -> &'static Level {
        self.path.last().copied().unwrap_or(&ROOT)
    }

    pub(super) fn prompt(&self) -> String {
        let words: Vec<&str> = self.path.iter().skip(1).map(|level| level.word).collect();
        let mark = if self.draft.as_ref().is_some_and(WorkingCopy::is_changed) { "*" } else { "" };
        let copy = crate::source::shadow();
        format!("crm({}){}{mark}# ", copy.as_deref().unwrap_or("live"), words.join("/"))
    }

    /// Returns the draft. Reads the configuration on first use.
    pub(super) fn draft(&mut self) -> Result<&mut WorkingCopy, ExitCode> {
        if self.draft.is_none() {
            let cib = self.read(false)?;
            self.draft = Some(WorkingCopy::new(cib));
        }
        self.draft.as_mut().ok_or(ExitCode::FAILURE)
    }

    /// Starts reading the configuration in the background, for completion.
    pub(super) fn prefetch_cib(&mut self) {
        if self.draft.is_none() {
            let read = || Source::open().and_then(|mut source| source.cib(false)).ok();
            self.seen = CompletionCib::Coming(std::thread::spawn(read));
        }
    }

    /// Returns the configuration for completion: the draft, or else the current one if it could be read.
    pub(super) fn known(&mut self) -> Option<&Cib> {
        if let Some(draft) = &self.draft {
            return Some(&draft.work);
        }
        self.seen.get()
    }

    /// Returns the draft if it has uncommitted changes.
    pub(super) fn changed_draft(&self) -> Option<&WorkingCopy> {
        self.draft.as_ref().filter(|draft| draft.is_changed())
    }

    pub(super) fn forget_draft(&mut self) {
        self.draft = None;
    }

    pub(super) fn source(&self) -> Result<Source, ExitCode> {
        Source::open().map_err(|failed| self.report_failure(&failed))
    }

    /// Reads the current CIB, with its status section if `status` is set.
    pub(super) fn read(&self, status: bool) -> Result<Cib, ExitCode> {
        self.source()?.cib(status).map_err(|failed| self.report_failure(&failed))
    }

    /// Prints a failure and returns its exit status.
    pub(super) fn report_failure(&self, failed: &Failed) -> ExitCode {
        failed.complaints("crm").iter().for_each(|complaint| eprintln!("{complaint}"));
        ExitCode::from(failed.exit as u8)
    }

    /// Prints an error and fails. In a script, the message includes the file and line.
    pub(super) fn fail(&self, text: &str) -> Outcome {
        Err(self.failed(text))
    }

    /// Like `fail`, but returns the bare exit status, for callers with another result type.
    pub(super) fn failed(&self, text: &str) -> ExitCode {
        match self.mode {
            Mode::Script => eprintln!("{}:{}: error: {text}", self.name, self.line),
            _ => eprintln!("error: {text}"),
        }
        ExitCode::FAILURE
    }

    /// Whether a user can be asked for confirmation. That includes scripts and one-shot commands run at a terminal.
    pub(super) fn can_ask(&self) -> bool {
        self.mode == Mode::Terminal || guard::at_terminal()
    }

    /// Asks a yes/no question. The answer is yes with `--yes`, and otherwise no if there is no terminal.
    pub(super) fn ask(&self, question: &str) -> bool {
        if self.settings.yes {
            return true;
        }
        if self.mode != Mode::Terminal {
            return self.can_ask() && guard::ask_yes_no(question);
        }
        let answer = script::typed(&format!("{question} (y/n) "));
        matches!(answer.as_deref().map(str::trim), Some("y" | "Y" | "yes"))
    }

    /// Asks for confirmation, unless `--force` or `--yes` is given. `deed` describes the action in the error without a terminal.
    pub(super) fn agree(&self, question: &str, deed: &str) -> Outcome {
        match self.settings.force || self.ask(question) {
            true => Ok(()),
            false if self.can_ask() => self.fail("nothing was done"),
            false => self.fail(&format!("{deed}: confirm with --yes")),
        }
    }

    /// Runs the command given on the command line.
    pub(super) fn run_words(&mut self, words: &[String]) -> Outcome {
        match self.dispatch(&ROOT, words, None)? {
            Flow::Next => self.finish(),
            Flow::Leave => Ok(()),
            Flow::Fail(exit) => Err(exit),
        }
    }

    /// Runs a logical line, which starts at line `number` and may have continuation lines.
    pub(super) fn run_line(&mut self, number: usize, text: &str) -> Result<Flow, ExitCode> {
        self.line = number;
        self.seen = CompletionCib::default();
        let joined = text.replace("\\\n", " ");
        let first = joined.split_whitespace().next().unwrap_or("");
        if first.is_empty() || first.starts_with('#') {
            return Ok(Flow::Next);
        }
        let is_statement =
            std::ptr::eq(self.level(), &CONFIGURE) && hafen_crm_language::grammar::find(first).is_some();
        if is_statement {
            self.pending += &"\n".repeat(number.saturating_sub(1 + self.pending.matches('\n').count()));
            self.pending += text;
            self.pending.push('\n');
            if self.mode != Mode::Script {
                self.apply_pending()?;
            }
            return Ok(Flow::Next);
        }
        self.apply_pending()?;
        match shlex::split(&joined) {
            Some(words) => self.dispatch(self.level(), &words, Some(number)),
            None => self.fail("a quotation mark is open at the end of the line").map(|()| Flow::Next),
        }
    }

    /// Resolves the words to a command at `level`, and runs it.
    fn dispatch(
        &mut self,
        level: &'static Level,
        words: &[String],
        line: Option<usize>,
    ) -> Result<Flow, ExitCode> {
        let Some((word, rest)) = words.split_first() else { return Ok(Flow::Next) };
        let plain = word.as_str();
        let is_help = match rest {
            [only] => only == "--help" || only == "-h",
            // After a level's name comes a command, and the help is for that command.
            [.., last] => {
                last == "--help" && (level.command(plain).is_some() || level.level(plain).is_none())
            }
            [] => false,
        };
        if is_help {
            return self.help(level, &words[..1]).map(|()| Flow::Next);
        }
        if std::ptr::eq(level, &CONFIGURE) && hafen_crm_language::grammar::find(plain).is_some() {
            let text = words.iter().map(|word| quoted(word)).collect::<Vec<_>>().join(" ");
            let lines = "\n".repeat(line.unwrap_or(1).saturating_sub(1));
            return self.apply(&format!("{lines}{text}\n")).map(|()| Flow::Next);
        }
        if let Some(command) = level.command(plain) {
            if let Err(exit) = (command.act)(self, rest) {
                // What follows in a file is meant for the copy, and not for what is in use.
                let chooses =
                    std::ptr::eq(level, &CIB) && matches!(command.words, ["use" | "new" | "import", ..]);
                return if chooses && self.mode == Mode::Script { Ok(Flow::Fail(exit)) } else { Err(exit) };
            }
            // Only these levels trigger cluster actions directly. A commit does its own waiting.
            if self.settings.wait && [&RESOURCE, &NODE].iter().any(|acts| std::ptr::eq(level, *acts)) {
                self.wait()?;
            }
            return Ok(Flow::Next);
        }
        if let Some(next) = level.level(plain) {
            if rest.is_empty() {
                self.enter(next);
                return Ok(Flow::Next);
            }
            let flow = self.dispatch(next, rest, line)?;
            // A command prefixed with a level acts like entering and leaving that level.
            if flow == Flow::Next && std::ptr::eq(next, &CONFIGURE) {
                self.commit_or_discard()?;
            }
            return Ok(flow);
        }
        match plain {
            "quit" | "bye" | "exit" => {
                return match self.finish() {
                    Ok(()) => Ok(Flow::Leave),
                    // An interactive user stays in the shell and can fix the error.
                    Err(exit) if self.mode == Mode::Terminal => Err(exit),
                    Err(exit) => Ok(Flow::Fail(exit)),
                };
            }
            "cd" if rest.len() == 1 => self.go_to(&rest[0]),
            "help" | "?" | "h" => self.help(level, rest),
            "ls" => {
                outln!("{}", level.words().collect::<Vec<_>>().join("  "));
                Ok(())
            }
            "up" | "back" | "end" | ".." => self.up(),
            "cd" if rest.is_empty() => self.up(),
            "cd" => self.fail("`cd` takes one level"),
            _ => self.unknown(level, plain),
        }
        .map(|()| Flow::Next)
    }

    pub(super) fn unknown(&self, level: &Level, word: &str) -> Outcome {
        if let Some(advice) = instead::of(level.word, word) {
            return self.fail(&format!("`{word}` of crmsh is not part of this shell. Instead: {advice}"));
        }
        let statements = hafen_crm_language::grammar::WORDS.iter().map(|word| word.word);
        if level.word.is_empty() && statements.clone().any(|statement| statement == word) {
            return self.fail(&format!(
                "there is no command `{word}`: write `configure {word}`, or read a file with `configure load update FILE`"
            ));
        }
        let statements = statements.filter(|_| std::ptr::eq(level, &CONFIGURE));
        let near =
            hafen_crm_language::nearest(word, level.words().chain(statements).chain(["help", "up", "quit"]));
        let hint = near
            .map_or_else(|| "`help` lists the commands".to_owned(), |near| format!("did you mean `{near}`?"));
        let place =
            if level.word.is_empty() { String::new() } else { format!(" at the level {}", level.word) };
        self.fail(&format!("there is no command `{word}`{place}: {hint}"))
    }

    fn up(&mut self) -> Outcome {
        self.apply_pending()?;
        let is_left = if std::ptr::eq(self.level(), &CONFIGURE) { self.commit_or_discard() } else { Ok(()) };
        if is_left.is_err() {
            if self.mode != Mode::Script {
                return is_left;
            }
            // The script's next lines are meant for the level above, so leave this one despite the error.
            self.forget_draft();
        }
        if self.path.len() > 1 {
            self.path.pop();
        }
        is_left
    }

    /// Follows a level path such as `../resource` or `/configure`.
    fn go_to(&mut self, path: &str) -> Outcome {
        if path.starts_with('/') {
            while self.path.len() > 1 {
                self.up()?;
            }
        }
        for step in path.split('/').filter(|step| !matches!(*step, "" | ".")) {
            match self.level().level(step) {
                _ if step == ".." => self.up()?,
                Some(next) => self.enter(next),
                None => return self.unknown(self.level(), step),
            }
        }
        Ok(())
    }

    /// Commits pending changes. An interactive user is asked, and may discard them instead.
    fn commit_or_discard(&mut self) -> Outcome {
        if self.changed_draft().is_some() {
            if self.mode != Mode::Terminal || self.ask("Some changes are not committed. Commit them?") {
                return commit::commit(self, &[]);
            }
            outln!("discarded");
        }
        self.forget_draft();
        Ok(())
    }

    /// Ends the input: leaves all levels, and commits or discards pending changes.
    pub(super) fn finish(&mut self) -> Outcome {
        while self.path.len() > 1 {
            self.up()?;
        }
        self.apply_pending()?;
        self.commit_or_discard()
    }

    /// Waits until the cluster is idle.
    pub(super) fn wait(&self) -> Outcome {
        outcome_of(crm_resource::perform(None, |source| actions::wait(actions::WAIT_MAXIMUM, source)))
    }
}

/// Prints all diagnostics of a text.
pub(super) fn report_mistakes(mistakes: &[Diagnostic], name: &str, text: &str) -> ExitCode {
    mistakes.iter().for_each(|mistake| eprint!("{}", mistake.render(name, text)));
    ExitCode::FAILURE
}

/// Converts the exit status of a tool, which has printed its own messages, to an `Outcome`.
pub(super) fn outcome_of(exit: ExitCode) -> Outcome {
    match exit {
        ExitCode::SUCCESS => Ok(()),
        exit => Err(exit),
    }
}

/// Runs one of Pacemaker's tools with these arguments.
pub(super) fn shown_by(tool: fn(&[String]) -> ExitCode, words: &[&str]) -> Outcome {
    outcome_of(tool(&words.iter().map(|word| (*word).to_owned()).collect::<Vec<_>>()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_are_found_by_what_they_begin_with() {
        assert_eq!(ROOT.level("conf").map(|level| level.word), Some("configure"));
        assert!(ROOT.command("stat").is_some() && ROOT.command("conf").is_none());
        assert!(CONFIGURE.command("re").is_none(), "rename or refresh");
        assert!(CONFIGURE.command("ren").is_some());
        let of = |word: &str| CONFIGURE.command(word).and_then(|command| command.words.first().copied());
        assert_eq!(of("sho"), Some("show"), "not show-property, which is another word for get-property");
        assert_eq!(of("show-p"), Some("get-property"));
        assert_eq!((of("up"), of("upg")), (None, Some("upgrade")), "`up` leaves the level");
    }
}
