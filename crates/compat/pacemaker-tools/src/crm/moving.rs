//! `resource move` and `resource ban`: create location constraints, and report how long they hold. With `--once`, a task removes
//! them on arrival, and the shell waits for it.

mod effect;

use std::process::ExitCode;
use std::time::{Duration, Instant};

use effect::{hosts_of, no_effect, not_moved};
use hafen_analysis::explain::Explanation;
use hafen_analysis::{MoveOutcome, MoveRequest, leaves, settle};
use hafen_cib::Cib;
use hafen_cib::values::parse_duration_ms;
use hafen_operations::Move;
use hafen_operations::tasks::{
    Migrate, MoveEnd, OnConflict, PlacedMove, Task, TaskId, TaskWatch, Until, outcome,
};
use hafen_scheduler::leftovers;
use hafen_terminal::interrupt::Interrupt;
use hafen_terminal::{guard, interrupt};
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use jiff::{Span, Timestamp};

use super::shell::{Outcome, Shell};
use crate::crm_resource::moves::{end_of, move_text};
use crate::output;
use crate::source::Source;

/// Client name in the change history.
const APPLET: &str = "crm_resource";
/// Default timeout of a move with `--once`.
const WAIT_MAXIMUM: Duration = Duration::from_secs(3600);
/// Limit of progress messages.
const WORDS_MAXIMUM: u32 = 40;

/// Parsed arguments of `move` or `ban`. Host and lifetime may come in either order: a lifetime is an ISO 8601 duration.
struct MoveArguments<'w> {
    id: &'w str,
    host: Option<&'w str>,
    lifetime: Option<String>,
    timeout: Option<Duration>,
    once: bool,
    force: bool,
}

fn parse_arguments(words: &[String], now: u64) -> Option<MoveArguments<'_>> {
    let (id, rest) = words.split_first()?;
    let mut arguments =
        MoveArguments { id, host: None, lifetime: None, timeout: None, once: false, force: false };
    let mut rest = rest.iter();
    while let Some(word) = rest.next() {
        match word.as_str() {
            "force" | "--force" => arguments.force = true,
            // Hafen's extensions to crmsh's syntax.
            "--once" => arguments.once = true,
            "--until" => arguments.lifetime = Some(until(rest.next()?, now)),
            "--timeout" => {
                let milliseconds = parse_duration_ms(rest.next()?).filter(|milliseconds| *milliseconds > 0);
                arguments.timeout = Some(Duration::from_millis(milliseconds?));
            }
            word if is_lifetime(word) && arguments.lifetime.is_none() => {
                arguments.lifetime = Some(word.to_owned())
            }
            word if arguments.host.is_none() && !word.starts_with('-') => arguments.host = Some(word),
            _ => return None,
        }
    }
    Some(arguments)
}

/// Whether a word is an ISO 8601 duration (`PT2H`, `P1D`).
fn is_lifetime(word: &str) -> bool {
    let rest = word.strip_prefix('P').unwrap_or("");
    rest.chars().any(|char| char.is_ascii_digit())
        && rest.chars().all(|char| char.is_ascii_digit() || "YMWDTHS".contains(char))
}

/// Converts the value of `--until` to the ISO 8601 duration that `crm_resource` takes. The value is a duration (`2h`, `1h30m`,
/// `P1D`) or a date, in UTC unless it has an offset. Anything else is returned unchanged, and rejected by that tool.
fn until(word: &str, now: u64) -> String {
    if let Ok(span) = word.parse::<Span>() {
        return span.to_string();
    }
    let date = || word.parse::<DateTime>().ok()?.to_zoned_datetime(TimeZone::UTC).ok();
    let end = word.parse::<Timestamp>().ok().or_else(|| date().map(|date| date.timestamp()));
    let now = i64::try_from(now).unwrap_or(i64::MAX);
    match end.map(|end| end.as_second().saturating_sub(now)) {
        Some(seconds) if seconds > 0 => format!("PT{seconds}S"),
        _ => word.to_owned(),
    }
}

impl MoveArguments<'_> {
    /// Plans the constraints for the request, given the resource's current location.
    fn planned(&self, shell: &Shell, is_ban: bool) -> Result<Move, ExitCode> {
        let is_forced = self.force || shell.settings.force;
        let until = self.lifetime.as_deref().map(end_of).transpose();
        let until = until.map_err(|failed| shell.report_failure(&failed))?;
        let move_options = hafen_operations::MoveOptions {
            promoted: false,
            until,
            keeps: is_forced,
            bans_present: is_forced,
        };
        let mut source = shell.source()?;
        let cluster = source.cluster(APPLET);
        let planned = match self.host.filter(|_| !is_ban) {
            Some(host) => cluster.planned_move(self.id, host, &move_options),
            None => cluster.planned_ban(self.id, self.host, &move_options),
        };
        planned.map_err(|failure| shell.report_failure(&failure.into()))
    }

    /// Creates the planned constraints.
    fn make(&self, shell: &Shell, planned: &Move) -> Outcome {
        let _acting = guard::acting_on([self.id], self.force || shell.settings.force);
        let made = shell.source()?.cluster(APPLET).make_move(planned);
        made.map_err(|failure| shell.report_failure(&failure.into()))?;
        out!("{}", move_text(planned));
        Ok(())
    }
}

/// Reads the current CIB with its status, upgraded to the newest schema.
fn present(shell: &Shell) -> Result<Cib, ExitCode> {
    let mut cib = shell.read(true)?;
    hafen_cib::upgrade::upgrade(&mut cib);
    Ok(cib)
}

pub(super) fn move_(shell: &mut Shell, words: &[String]) -> Outcome {
    let Some(arguments) = parse_arguments(words, output::now()) else {
        return shell
            .fail("it is `move ID [HOST] [LIFETIME] [--until TIME] [--once [--timeout TIME]] [force]`");
    };
    match (arguments.once, arguments.timeout) {
        (true, _) => once(shell, &arguments),
        (false, Some(_)) => shell.fail("`--timeout` is valid only with `--once`"),
        (false, None) => constrain(shell, &arguments, false),
    }
}

pub(super) fn ban(shell: &mut Shell, words: &[String]) -> Outcome {
    let arguments = parse_arguments(words, output::now())
        .filter(|arguments| !arguments.once && arguments.timeout.is_none());
    let Some(arguments) = arguments else {
        return shell.fail("it is `ban ID [HOST] [LIFETIME] [--until TIME]`");
    };
    constrain(shell, &arguments, true)
}

/// Creates the constraints, and prints them with their lifetime and the command that removes them.
fn constrain(shell: &Shell, arguments: &MoveArguments<'_>, is_ban: bool) -> Outcome {
    let planned = arguments.planned(shell, is_ban)?;
    let no_effect = planned.moving().and_then(|moving| {
        let mut with = present(shell).ok()?;
        planned.put(&mut with);
        no_effect(shell, &with, &moving)
    });
    arguments.make(shell, &planned)?;
    let ids = planned.ids();
    let cib = present(shell)?;
    outln!("{}", if ids.len() == 1 { "This created a constraint:" } else { "This created constraints:" });
    out!("{}", in_crm(&cib, &ids));
    let until = leftovers(&cib).into_iter().find(|one| ids.contains(&one.id)).and_then(|one| one.until);
    let (it, them) = if ids.len() == 1 { ("It holds", "it") } else { ("They hold", "them") };
    let clear = format!("`hafen crm resource clear {}`", planned.resource);
    match until {
        Some(until) => outln!("{it} until {until}; {clear} removes {them} at any time."),
        None => outln!("{it} until you remove {them}: {clear}"),
    }
    if let Some(why) = no_effect {
        outln!("The move has no effect now: {why}");
    }
    Ok(())
}

/// Formats constraints as indented crm statements.
fn in_crm(cib: &Cib, ids: &[String]) -> String {
    let filter = hafen_crm_language::Filter::parse(ids.iter().map(String::as_str));
    let text = filter.map(|filter| hafen_crm_language::show(cib, &filter)).unwrap_or_default();
    text.lines().map(|line| format!("  {line}\n")).collect()
}

/// Moves a resource with a temporary constraint, removed on arrival. Refuses if the resource would not arrive or not stay.
fn once(shell: &Shell, arguments: &MoveArguments<'_>) -> Outcome {
    let Some(host) = arguments.host else { return shell.fail("`--once` needs the host to move to") };
    let planned = arguments.planned(shell, false)?;
    let Some(moving) = planned.moving() else { return shell.fail("`--once` needs the host to move to") };
    let cib = present(shell)?;
    let mut with = cib.clone();
    planned.put(&mut with);
    let settling = settle(&with, output::now(), &moving);
    let id = &moving.resource;
    match settling {
        Err(unknown) => return shell.fail(&unknown.to_string()),
        Ok(MoveOutcome::Stays(_)) => {}
        Ok(MoveOutcome::NeverThere(why)) => {
            let text =
                format!("{}: it would not get to {host}, whatever prefers it there", not_moved(&cib, id));
            return refused(shell, &text, &why.to_text());
        }
        Ok(MoveOutcome::Leaves(why)) => {
            let text = format!(
                "{}: it would {} at once. To keep it on {host} for two hours: `hafen crm resource move {id} {host} --until 2h`",
                not_moved(&cib, id),
                turns_back(&why, &hosts_of(&cib, id), host)
            );
            return refused(shell, &text, &why.scores_to_text());
        }
    }
    let mut source = shell.source()?;
    if source.daemon().is_none() {
        return shell.fail(
            "nothing is changed: `--once` waits until the resource has moved, and behind a file there is no cluster that \
             moves it",
        );
    }
    let limit = arguments.timeout.unwrap_or(WAIT_MAXIMUM);
    OneTimeMove { shell, moving, source, deadline: Instant::now() + limit }.run(arguments, &planned, &cib)
}

/// Fails with `text`, and prints the scores that explain the refusal.
fn refused(shell: &Shell, text: &str, why: &str) -> Outcome {
    let outcome = shell.fail(text);
    eprint!("{why}");
    outcome
}

/// Describes what the resource would do on the target once the move's constraint is removed.
fn turns_back(why: &Explanation, from: &[String], host: &str) -> String {
    let places: Vec<&String> = why.parts.iter().filter_map(|part| part.planned_on.as_ref()).collect();
    match places.iter().find(|place| place.as_str() != host) {
        Some(place) if from.contains(place) => "go back there".to_owned(),
        Some(place) => format!("move on from {host} to {place}"),
        None => format!("not stay on {host}"),
    }
}

/// The reason why the wait for a move has ended before its task.
enum Abandoned {
    TooLong,
    /// The user pressed Ctrl-C.
    Interrupted,
    /// The daemon is unreachable. Holds the error text.
    Alone(String),
}

/// A move with `--once` in progress.
struct OneTimeMove<'s> {
    shell: &'s Shell,
    moving: MoveRequest,
    source: Source,
    deadline: Instant,
}

impl OneTimeMove<'_> {
    /// Places the constraints, and follows the task that removes them. `before` is the CIB without them.
    fn run(&mut self, arguments: &MoveArguments<'_>, planned: &Move, before: &Cib) -> Outcome {
        // Catch Ctrl-C from here on, so that a constraint is never left behind without a message.
        let interrupt = Interrupt::new();
        arguments.make(self.shell, planned)?;
        let MoveRequest { resource: id, host, .. } = self.moving.clone();
        outln!("{} is placed for the move alone; {id} moves to {host} ...", self.names());
        let request = Migrate::placed(
            before,
            vec![PlacedMove { planned: planned.clone(), is_once: true, is_live: false }],
        );
        let left = format!("{} stays: `hafen crm resource clear {id}` removes it", self.names());
        let (cluster, deadline) = (self.source.cluster(APPLET), self.deadline);
        let submitted = match cluster.runs_tasks() {
            Ok(false) => {
                cluster.run_here(&request, |_| interrupt.pause(Duration::ZERO) || Instant::now() >= deadline)
            }
            _ => cluster.submit(&request, OnConflict::Queue),
        };
        let task = match submitted {
            Ok(task) => task.id,
            Err(failure) => return self.shell.fail(&format!("{failure}; {left}")),
        };
        let left = format!("{left}. Otherwise task {task} removes it when the move has ended");
        match self.wait(task, &interrupt) {
            Ok(task) => self.report(&task),
            Err(Abandoned::TooLong) => {
                self.shell.fail(&format!("{id} does not run on {host} yet, and this waits no longer; {left}"))
            }
            Err(Abandoned::Alone(why)) => self.shell.fail(&format!("{why}; {left}")),
            Err(Abandoned::Interrupted) => {
                let _ = self.shell.fail(&format!("interrupted: {id} goes on moving to {host}; {left}"));
                Err(ExitCode::from(interrupt::EXIT))
            }
        }
    }

    fn names(&self) -> String {
        self.moving.constraints.join(" and ")
    }

    /// Waits for the end of the task, and prints what the cluster waits for.
    fn wait(&mut self, id: TaskId, interrupt: &Interrupt) -> Result<Task, Abandoned> {
        let (cluster, mut watch) = (self.source.cluster(APPLET), TaskWatch::new(id));
        let (mut words, mut last_message) = (0, None);
        loop {
            let task =
                cluster.watch_task(&mut watch).map_err(|failure| Abandoned::Alone(failure.to_string()))?;
            if let Some(task) = task.filter(|task| task.has_reached(Until::Ended)) {
                return Ok(task);
            }
            let awaited = cluster.client().and_then(|client| client.status().ok()?.waiting_for);
            if let Some(what) =
                awaited.filter(|what| last_message.as_ref() != Some(what) && words < WORDS_MAXIMUM)
            {
                outln!("  {what}");
                (words, last_message) = (words + 1, Some(what));
            }
            if interrupt.pause(Duration::ZERO) {
                return Err(Abandoned::Interrupted);
            }
            if Instant::now() >= self.deadline {
                return Err(Abandoned::TooLong);
            }
        }
    }

    /// Reports how the task has ended.
    fn report(&self, task: &Task) -> Outcome {
        let (MoveRequest { resource: id, host, .. }, names) = (&self.moving, self.names());
        let cib = present(self.shell)?;
        let is_gone = self.moving.constraints.iter().all(|id| cib.document().by_id(id).is_none());
        let hosts = hosts_of(&cib, id);
        let place = if hosts.is_empty() {
            "runs nowhere".to_owned()
        } else {
            format!("runs on {}", hosts.join(", "))
        };
        let place = format!(
            ", it {place} (`hafen crm status` and `hafen crm history resource {id}` show what happened)"
        );
        let clear = format!("`hafen crm resource clear {id}`");
        self.shell.fail(&match Migrate::end_of(task) {
            Some(MoveEnd::Arrived) if is_gone => {
                outln!("{id} runs on {host}; {names} is removed.");
                return Ok(());
            }
            Some(MoveEnd::Arrived) => {
                format!("{id} runs on {host}; somebody else has changed {names} meanwhile, so it stays: {clear} removes it")
            }
            Some(MoveEnd::Kept) => {
                let text = format!(
                    "{id} runs on {host}, but would not stay there after other changes. The constraint {names} is kept: remove it \
                     with {clear}"
                );
                let why = leaves(&cib, output::now(), &self.moving).ok().flatten();
                return refused(self.shell, &text, &why.map(|why| why.to_text()).unwrap_or_default());
            }
            Some(MoveEnd::LeftAgain) => {
                format!("{names} is removed, and {id} left {host} again{place}: `hafen explain {id}` says why")
            }
            Some(MoveEnd::Elsewhere | MoveEnd::Replaced | MoveEnd::Stalled) => {
                let gone = if is_gone { "is removed" } else { "was changed by somebody else, and stays" };
                format!("{id} did not come to run on {host}{place}; {names} {gone}")
            }
            _ => outcome(task).err().map(|failure| failure.to_string()).unwrap_or_default(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 2026-11-22 16:44:58 UTC
    const NOW: u64 = 1_795_365_898;

    fn words(text: &str) -> Vec<String> {
        text.split(' ').map(str::to_owned).collect()
    }

    #[test]
    fn a_host_and_a_lifetime_are_distinguished() {
        for (text, host, lifetime) in [
            ("vm1", None, None),
            ("vm1 host2", Some("host2"), None),
            ("vm1 host2 PT2H", Some("host2"), Some("PT2H")),
            ("vm1 PT5M", None, Some("PT5M")),
            ("vm1 Peter", Some("Peter"), None),
            ("vm1 host2 --until 90m", Some("host2"), Some("PT90M")),
            ("vm1 --until 1h30m host2", Some("host2"), Some("PT1H30M")),
            ("vm1 host2 --until 2d", Some("host2"), Some("P2D")),
            ("vm1 host2 --until 2026-11-22T17:44:58", Some("host2"), Some("PT3600S")),
            ("vm1 host2 --until 2026-11-22T19:44:58+02:00", Some("host2"), Some("PT3600S")),
            ("vm1 host2 --until yesterday", Some("host2"), Some("yesterday")),
        ] {
            let words = words(text);
            let arguments = parse_arguments(&words, NOW).expect(text);
            assert_eq!((arguments.host, arguments.lifetime.as_deref()), (host, lifetime), "{text}");
            assert!(!arguments.once && !arguments.force);
        }
        for text in
            ["vm1 a b", "vm1 a --until", "vm1 a --onces", "vm1 a --once --timeout", "vm1 a --timeout soon"]
        {
            assert!(parse_arguments(&words(text), NOW).is_none(), "{text}");
        }
    }

    #[test]
    fn once_may_have_a_timeout() {
        let words = words("vm1 --once host2 --timeout 5m force");
        let arguments = parse_arguments(&words, NOW).expect("all of it is known");
        assert!(arguments.once && arguments.force);
        assert_eq!((arguments.host, arguments.timeout), (Some("host2"), Some(Duration::from_secs(300))));
    }
}
