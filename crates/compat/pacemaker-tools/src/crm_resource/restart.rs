//! `crm_resource --restart`: restarts a resource and its dependents, with the messages of Pacemaker's tool.

use std::io::Write;
use std::time::Duration;

use hafen_client::{Client, ClientError, Waiting};
use hafen_operations::{Attendant, Cause, ResourceValue, Restart, Restored, Step, Stop, Unfinished, ValueOf};
use hafen_terminal::guard::{self, GuardSettings};
use hafen_terminal::interrupt::{self, Interrupt};

use super::super::output::{self, CrmExit, Failed, Printed};
use super::super::source::Source;
use super::actions::{impossible, timed_out};
use super::{SPEC, parameters};

/// Observer of a restart: prints its progress, and lets the user cancel it with Ctrl-C.
struct Caller<'a> {
    resource: &'a str,
    /// Whether to suppress the progress messages.
    quiet: bool,
    printed: Printed,
    /// From the first change on, a signal ends the wait, and the change is rolled back.
    interrupt: Interrupt,
    waiting: Waiting,
    /// Disables the guard's confirmations during the rollback.
    silence: Option<guard::SettingsScope>,
}

impl Caller<'_> {
    /// Prints progress at once, because the restart takes time. If the output is closed, the restart continues.
    fn tell(&mut self, printed: Printed) {
        if !self.quiet {
            let mut stdout = std::io::stdout().lock();
            let _ = stdout.write_all(printed.text.as_bytes()).and_then(|()| stdout.flush());
        }
        self.printed.xml += &printed.xml;
    }

    fn announce(&mut self, what: &str, resources: &[String]) {
        let list: String = resources.iter().map(|name| format!(" * {name}\n")).collect();
        let text = format!("Waiting for {} resources to {what}:\n{list}", resources.len());
        self.tell(Printed { text, xml: String::new() });
    }
}

impl Attendant for Caller<'_> {
    fn connect(&mut self) -> Result<Client, ClientError> {
        output::connect()
    }

    fn hears(&mut self, step: &Step<'_>) {
        let value = ResourceValue::new(self.resource, ValueOf::Meta, "target-role");
        match step {
            Step::Role(change, Some(role)) => self.tell(parameters::told_of_set(&value, change, role)),
            Step::Role(change, None) => self.tell(parameters::told_of_deletion(&value, change)),
            Step::Stopping(resources) => self.announce("stop", resources),
            Step::Starting(resources) => self.announce("start again", resources),
            Step::WaitingFor(what) => self.waiting.is_for(*what),
        }
    }

    fn pause(&mut self, time: Duration) -> bool {
        self.interrupt.pause(time)
    }

    fn puts_right(&mut self) {
        // A second signal also ends the rollback.
        self.interrupt.forget();
        self.silence = Some(guard::install_settings(GuardSettings { yes: true, ..GuardSettings::default() }));
    }
}

/// Restarts a resource. Unless `quiet` is set, prints each step as it happens.
pub(crate) fn restart(restart: &Restart<'_>, quiet: bool, source: &mut Source) -> Result<Printed, Failed> {
    interrupt::listen();
    let mut caller = Caller {
        resource: restart.resource,
        quiet,
        printed: Printed::default(),
        interrupt: Interrupt::new(),
        waiting: Waiting::new("the host's daemon"),
        silence: None,
    };
    let restarted = source.cluster(SPEC.name).restart(restart, &mut caller);
    restarted.map_err(|unfinished| failed(restart, *unfinished))?;
    Ok(caller.printed)
}

fn failed(restart: &Restart<'_>, unfinished: Unfinished) -> Failed {
    let name = restart.resource;
    let cause = unfinished.cause.map(|cause| said(restart, cause));
    let (stop, why) = match (unfinished.restored, cause) {
        (Restored::Left(stop, why), cause) => {
            let why = output::failed_operation("controller", why);
            let mut notes = cause.map_or_else(Vec::new, |cause| cause.complaints(SPEC.name));
            notes.extend(why.complaints(SPEC.name));
            (stop, Failed { notes, ..Failed::silent(why.exit) })
        }
        (Restored::TakenBack, Some(mut cause)) => {
            cause.notes.push(format!("What stopped {name} is taken back: it starts again"));
            return cause;
        }
        (_, cause) => return cause.unwrap_or_else(|| Failed::silent(CrmExit::Error)),
    };
    let (left, hint) = left(&stop, name);
    let text = format!("{left}, and does not start again by itself: `{hint}` sets it right");
    Failed { text: Some(text), ..why }
}

/// Describes a stop that could not be rolled back, and returns the command that undoes it.
fn left(stop: &Stop, resource: &str) -> (String, String) {
    let command = format!("hafen crm_resource --resource {resource}");
    match stop {
        Stop::Role(name, before) => {
            let hint = match before.get(name) {
                Some(value) => format!("--meta --set-parameter target-role --parameter-value {value}"),
                None => "--meta --delete-parameter target-role".to_owned(),
            };
            (format!("{name} is left with the target role `stopped`"), format!("{command} {hint}"))
        }
        Stop::Ban(host) => {
            (format!("{resource} is left banned from {host}"), format!("{command} --clear --node {host}"))
        }
    }
}

fn said(restart: &Restart<'_>, cause: Cause) -> Failed {
    let name = restart.resource;
    match cause {
        Cause::NotActive => {
            let place = restart.host.map_or_else(|| "anywhere".to_owned(), |host| format!("on {host}"));
            let note = format!("{name} is not running {place} and so cannot be restarted");
            impossible(vec![note], CrmExit::NoSuchObject)
        }
        Cause::Unmanaged => {
            impossible(vec!["Unmanaged resources cannot be restarted.".to_owned()], CrmExit::NotNow)
        }
        Cause::Failed(failure) => failure.into(),
        Cause::TimedOut => timed_out(),
        Cause::Remaining(count, reasons) => {
            let text = format!("Could not complete restart of {name}, {count} resources remaining");
            let reasons = reasons.into_iter().map(|(id, reason)| format!(" * {id}: {reason}"));
            impossible(std::iter::once(text).chain(reasons).collect(), CrmExit::Timeout)
        }
        Cause::Ended => {
            Failed::new(CrmExit::Interrupted, format!("interrupted: this waits no longer for {name}"))
        }
    }
}
