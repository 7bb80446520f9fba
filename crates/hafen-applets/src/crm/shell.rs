//! Where the shell is, what was changed and is not committed, and which command a line means.

use std::collections::BTreeMap;
use std::process::ExitCode;
use std::thread::JoinHandle;

use hafen_cib::Cib;
use hafen_crm::Diagnostic;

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
use crate::guard::{self, Manner};
use crate::output::Failed;
use crate::source::Source;

/// What became of a command; where it failed, that was told, and this is the exit status.
pub(super) type Outcome = Result<(), ExitCode>;

/// What comes after a line that succeeded.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Flow {
    /// The next line.
    Next,
    /// Nothing: the shell was left.
    Leave,
    /// Nothing: what was not committed is lost. Why was told, and this is the exit status.
    Fail(ExitCode),
}

/// Where commands come from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    /// Somebody types, and can be asked.
    Terminal,
    /// A file: what is wrong in it is left out, and the rest counts.
    Script,
    /// The words of a command line.
    Once,
}

/// What the command line asks for.
#[derive(Debug, Clone, Default)]
pub(super) struct Settings {
    pub(super) force: bool,
    pub(super) yes: bool,
    pub(super) wait: bool,
}

/// The configuration as somebody who types may name its objects; it is read while the first words are typed.
#[derive(Default)]
enum Seen {
    #[default]
    Nothing,
    Coming(JoinHandle<Option<Cib>>),
    There(Cib),
}

impl Seen {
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
    /// What the command line itself asked for.
    pub(super) asked: Settings,
    pub(super) preferences: Preferences,
    pub(super) mode: Mode,
    /// From the top to where the shell is.
    path: Vec<&'static Level>,
    draft: Option<WorkingCopy>,
    /// The configuration that completions are made from while a line is typed.
    seen: Seen,
    /// Statements that are read and not yet taken in, on the lines on which they stand.
    pub(super) pending: String,
    /// The lines of a file that were not applied, and whether a part of them was.
    pub(super) left_out: BTreeMap<usize, bool>,
    /// What the text is called in messages.
    pub(super) name: String,
    /// The line that is being read.
    line: usize,
    /// What the level `history` has read.
    pub(super) history: history::State,
    /// What the level `cibstatus` pretends.
    pub(super) status: cibstatus::State,
    /// How the tools behave that it calls.
    _manner: guard::Until,
}

impl Shell {
    pub(super) fn new(settings: Settings, mode: Mode) -> Self {
        let (asked, preferences) = (settings.clone(), Preferences::load());
        let mut settings = settings;
        preferences.apply(&mut settings);
        let manner =
            Manner { yes: settings.yes, is_forced: settings.force, tells_scripts: true, ..Manner::default() };
        Self {
            settings,
            asked,
            preferences,
            mode,
            path: vec![&ROOT],
            draft: None,
            seen: Seen::default(),
            pending: String::new(),
            left_out: BTreeMap::new(),
            name: "crm".to_owned(),
            line: 1,
            history: history::State::default(),
            status: cibstatus::State::default(),
            _manner: guard::behave(manner),
        }
    }

    /// Goes to a level of the present one.
    pub(super) fn enter(&mut self, level: &'static Level) {
        self.path.push(level);
    }

    pub(super) fn level(&self) -> &'static Level {
        self.path.last().copied().unwrap_or(&ROOT)
    }

    /// What is shown before a line is typed.
    pub(super) fn prompt(&self) -> String {
        let words: Vec<&str> = self.path.iter().skip(1).map(|level| level.word).collect();
        let mark = if self.draft.as_ref().is_some_and(WorkingCopy::is_changed) { "*" } else { "" };
        let copy = crate::source::shadow();
        format!("crm({}){}{mark}# ", copy.as_deref().unwrap_or("live"), words.join("/"))
    }

    /// The configuration as it is being changed.
    pub(super) fn draft(&mut self) -> Result<&mut WorkingCopy, ExitCode> {
        if self.draft.is_none() {
            let cib = self.read(false)?;
            self.draft = Some(WorkingCopy::new(cib));
        }
        self.draft.as_mut().ok_or(ExitCode::FAILURE)
    }

    /// Begins to read the configuration for somebody who is going to type.
    pub(super) fn look(&mut self) {
        if self.draft.is_none() {
            let read = || Source::open().and_then(|mut source| source.cib(false)).ok();
            self.seen = Seen::Coming(std::thread::spawn(read));
        }
    }

    /// The configuration that somebody who types means, if it can be read.
    pub(super) fn known(&mut self) -> Option<&Cib> {
        if let Some(draft) = &self.draft {
            return Some(&draft.work);
        }
        self.seen.get()
    }

    /// What is changed and not committed, if anything.
    pub(super) fn changed_draft(&self) -> Option<&WorkingCopy> {
        self.draft.as_ref().filter(|draft| draft.is_changed())
    }

    pub(super) fn forget_draft(&mut self) {
        self.draft = None;
    }

    pub(super) fn source(&self) -> Result<Source, ExitCode> {
        Source::open().map_err(|failed| self.report_failure(&failed))
    }

    /// The CIB as it is.
    pub(super) fn read(&self, status: bool) -> Result<Cib, ExitCode> {
        self.source()?.cib(status).map_err(|failed| self.report_failure(&failed))
    }

    /// Says why something failed.
    pub(super) fn report_failure(&self, failed: &Failed) -> ExitCode {
        failed.complaints("crm").iter().for_each(|complaint| eprintln!("{complaint}"));
        ExitCode::from(failed.exit as u8)
    }

    /// Says what is wrong, with its place in a script.
    pub(super) fn fail(&self, text: &str) -> Outcome {
        Err(self.failed(text))
    }

    /// The same, where something else than nothing was wanted.
    pub(super) fn failed(&self, text: &str) -> ExitCode {
        match self.mode {
            Mode::Script => eprintln!("{}:{}: error: {text}", self.name, self.line),
            _ => eprintln!("error: {text}"),
        }
        ExitCode::FAILURE
    }

    /// Whether somebody can be asked, also where a command line or a file says what to do.
    pub(super) fn can_ask(&self) -> bool {
        self.mode == Mode::Terminal || guard::at_terminal()
    }

    /// Asks. Where nobody can answer the answer is no, unless the command line has given it.
    pub(super) fn ask(&self, question: &str) -> bool {
        if self.settings.yes {
            return true;
        }
        if self.mode != Mode::Terminal {
            return self.can_ask() && guard::asked(question);
        }
        let answer = script::typed(&format!("{question} (y/n) "));
        matches!(answer.as_deref().map(str::trim), Some("y" | "Y" | "yes"))
    }

    /// Asks before `deed` is done; by force, or where the command line agrees, it is done at once.
    pub(super) fn agree(&self, question: &str, deed: &str) -> Outcome {
        match self.settings.force || self.ask(question) {
            true => Ok(()),
            false if self.can_ask() => self.fail("nothing was done"),
            false => self.fail(&format!("{deed}: say --yes")),
        }
    }

    /// Does what the words of a command line say.
    pub(super) fn run_words(&mut self, words: &[String]) -> Outcome {
        match self.dispatch(&ROOT, words, None)? {
            Flow::Next => self.finish(),
            Flow::Leave => Ok(()),
            Flow::Fail(exit) => Err(exit),
        }
    }

    /// Does what a line says, which begins with that number and may go on over several.
    pub(super) fn run_line(&mut self, number: usize, text: &str) -> Result<Flow, ExitCode> {
        self.line = number;
        self.seen = Seen::default();
        let joined = text.replace("\\\n", " ");
        let first = joined.split_whitespace().next().unwrap_or("");
        if first.is_empty() || first.starts_with('#') {
            return Ok(Flow::Next);
        }
        let is_statement =
            std::ptr::eq(self.level(), &CONFIGURE) && hafen_crm::grammar::find(first).is_some();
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

    /// Finds the command that words mean at a level, and does it.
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
            // Behind the name of a level comes a command, which is asked then.
            [.., last] => {
                last == "--help" && (level.command(plain).is_some() || level.level(plain).is_none())
            }
            [] => false,
        };
        if is_help {
            return self.help(level, &words[..1]).map(|()| Flow::Next);
        }
        if std::ptr::eq(level, &CONFIGURE) && hafen_crm::grammar::find(plain).is_some() {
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
            // Elsewhere nothing is set going: a commit waits itself.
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
            // One command of a level is as entering it, and leaving it again.
            if flow == Flow::Next && std::ptr::eq(next, &CONFIGURE) {
                self.commit_or_discard()?;
            }
            return Ok(flow);
        }
        match plain {
            "quit" | "bye" | "exit" => {
                return match self.finish() {
                    Ok(()) => Ok(Flow::Leave),
                    // Who types may mend it.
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
        let statements = hafen_crm::grammar::WORDS.iter().map(|word| word.word);
        if level.word.is_empty() && statements.clone().any(|statement| statement == word) {
            return self.fail(&format!(
                "there is no command `{word}`: write `configure {word}`, or read a file with `configure load update FILE`"
            ));
        }
        let statements = statements.filter(|_| std::ptr::eq(level, &CONFIGURE));
        let near = hafen_crm::nearest(word, level.words().chain(statements).chain(["help", "up", "quit"]));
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
            // The next lines of a file are for the level above.
            self.forget_draft();
        }
        if self.path.len() > 1 {
            self.path.pop();
        }
        is_left
    }

    /// Goes where a path such as `../resource` or `/configure` leads.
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

    /// What is not committed counts now, or is forgotten.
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

    /// No more is said.
    pub(super) fn finish(&mut self) -> Outcome {
        while self.path.len() > 1 {
            self.up()?;
        }
        self.apply_pending()?;
        self.commit_or_discard()
    }

    /// Waits until the cluster has nothing more to do.
    pub(super) fn wait(&self) -> Outcome {
        told(crm_resource::perform(None, |source| actions::wait(actions::WAIT_MAXIMUM, source)))
    }
}

/// Tells all mistakes of a text.
pub(super) fn report_mistakes(mistakes: &[Diagnostic], name: &str, text: &str) -> ExitCode {
    mistakes.iter().for_each(|mistake| eprint!("{}", mistake.render(name, text)));
    ExitCode::FAILURE
}

/// What became of something that one of Pacemaker's tools did, and told.
pub(super) fn told(exit: ExitCode) -> Outcome {
    match exit {
        ExitCode::SUCCESS => Ok(()),
        exit => Err(exit),
    }
}

/// Has one of Pacemaker's tools show something, with that command line.
pub(super) fn shown_by(tool: fn(&[String]) -> ExitCode, words: &[&str]) -> Outcome {
    told(tool(&words.iter().map(|word| (*word).to_owned()).collect::<Vec<_>>()))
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
