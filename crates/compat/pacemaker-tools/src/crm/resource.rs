//! The level `resource`, built on the code of Pacemaker's tools.

use std::ffi::OsString;
use std::process::ExitCode;

use hafen_api::FailuresOf;
use hafen_cib::values::parse_duration_ms;
use hafen_operations::{CleanupScope, Cluster, ResourceValue, RestartOptions, Scope, ValueKind};
use hafen_validation::{Findings, tags};

use super::shell::{Outcome, Shell, outcome_of};
use crate::crm_attribute::{self, AttributeAction, AttributeSelector as Attribute};
use crate::crm_failcount;
use crate::crm_resource::actions::{self, WAIT_MAXIMUM};
use crate::crm_resource::{self, ResourceSelection, moves, parameters, queries, restart};
use crate::output::{self, Failed, Printed};
use crate::source::Source;

/// Runs an action on one resource, or on all for `None`, with the behaviour of `crm_resource`.
fn crm_resource(resource: Option<&str>, act: impl FnOnce(&mut Source) -> Result<Printed, Failed>) -> Outcome {
    outcome_of(crm_resource::perform(resource, act))
}

/// Acts on a resource, or on each one of a tag. If the cluster cannot be read, `act` reports that.
fn each(id: &str, mut act: impl FnMut(&str) -> Outcome) -> Outcome {
    let Some(cib) = Source::open().ok().and_then(|mut source| source.cib(false).ok()) else { return act(id) };
    tags::resources(&cib, id).into_iter().try_for_each(act)
}

fn texts(words: &[String]) -> Vec<&str> {
    words.iter().map(String::as_str).collect()
}

pub(super) fn status(_shell: &mut Shell, words: &[String]) -> Outcome {
    if words.is_empty() {
        return crm_resource(None, |source| {
            let (wanted, cib) = ResourceSelection::open(None, None, source)?;
            Ok(queries::resources(&wanted, &cib))
        });
    }
    words.iter().try_for_each(|id| each(id, located))
}

fn located(id: &str) -> Outcome {
    crm_resource(Some(id), |source| {
        let (wanted, _) = ResourceSelection::open(Some(id), None, source)?;
        queries::locate(&wanted, false, false, source)
    })
}

fn restarted(resource: &str, host: Option<&str>) -> Outcome {
    let restart = RestartOptions { resource, host, limit: WAIT_MAXIMUM };
    crm_resource(Some(resource), |source| restart::restart(&restart, false, source))
}

pub(super) fn restart(shell: &mut Shell, words: &[String]) -> Outcome {
    match texts(words).as_slice() {
        [id] => each(id, |id| restarted(id, None)),
        [id, host] if shell.read(false)?.configured_node(host).is_some() => {
            each(id, |id| restarted(id, Some(host)))
        }
        [] => shell.fail("`restart` needs the id of a resource"),
        ids => {
            let cib = shell.read(false)?;
            let ids = tags::expand(&cib, ids.iter().copied());
            // Validate the whole list first, so that a wrong ID restarts nothing.
            if let Some(unknown) = ids.iter().find(|id| cib.resource(id).is_none()) {
                let text = format!("there is no resource or host {unknown}: nothing was restarted");
                return shell.fail(&text);
            }
            ids.iter().try_for_each(|id| restarted(id, None))
        }
    }
}

pub(super) fn clear(shell: &mut Shell, words: &[String]) -> Outcome {
    let cleared = |id: &str, host| crm_resource(Some(id), |source| moves::clear(id, host, false, source));
    match texts(words).as_slice() {
        [id] => cleared(id, None),
        [id, host] => cleared(id, Some(host)),
        _ => shell.fail("it is `clear ID [HOST]`"),
    }
}

pub(super) fn locate(shell: &mut Shell, words: &[String]) -> Outcome {
    if words.is_empty() {
        return shell.fail("`locate` needs the id of a resource");
    }
    words.iter().try_for_each(|id| each(id, located))
}

pub(super) fn constraints(shell: &mut Shell, words: &[String]) -> Outcome {
    let [id] = words else { return shell.fail("`constraints` needs the id of a resource") };
    crm_resource(Some(id), |source| {
        let (wanted, cib) = ResourceSelection::open(Some(id), None, source)?;
        queries::constraints(&wanted, &cib, false, false)
    })
}

/// Clears the given failures, or the whole operation history if `failures` is `None`.
fn forget(resource: Option<&str>, host: Option<&str>, failures: Option<FailuresOf>) -> Outcome {
    let what = CleanupScope { host: host.map(str::to_owned), failures, alone: false };
    crm_resource(resource, |source| actions::clean_up(resource, &what, false, source))
}

fn forget_named(shell: &Shell, words: &[String], failures: Option<FailuresOf>) -> Outcome {
    match texts(words).as_slice() {
        [] => forget(None, None, failures),
        [id] => each(id, |id| forget(Some(id), None, failures.clone())),
        [id, host] => each(id, |id| forget(Some(id), Some(host), failures.clone())),
        _ => shell.fail("it takes a resource and a host"),
    }
}

pub(super) fn cleanup(shell: &mut Shell, words: &[String]) -> Outcome {
    forget_named(shell, words, Some(FailuresOf::All))
}

pub(super) fn refresh(shell: &mut Shell, words: &[String]) -> Outcome {
    forget_named(shell, words, None)
}

/// The legacy name of `refresh`. It takes a host and no resource.
pub(super) fn reprobe(shell: &mut Shell, words: &[String]) -> Outcome {
    match words {
        [] => forget(None, None, None),
        [host] => forget(None, Some(host), None),
        _ => shell.fail("it is `reprobe [HOST]`"),
    }
}

/// Parses `ID {set | show | delete} NAME [VALUE]`, and calls `act` with the ID and the change.
pub(super) fn value_of(
    shell: &Shell,
    words: &[String],
    act: impl Fn(&str, Change<'_>) -> Result<(), ExitCode>,
) -> Outcome {
    match texts(words).as_slice() {
        [id, "set", name, value] => act(id, Change::Set(name, value)),
        [id, "set", pair] if pair.contains('=') => {
            let (name, value) = pair.split_once('=').unwrap_or_default();
            act(id, Change::Set(name, value))
        }
        [id, "show", name] => act(id, Change::Show(name)),
        [id, "delete", name] => act(id, Change::Delete(name)),
        _ => shell.fail("it is `ID {set NAME VALUE | show NAME | delete NAME}`"),
    }
}

/// Operation on a named value.
#[derive(Clone, Copy, Debug)]
pub(super) enum Change<'w> {
    Set(&'w str, &'w str),
    Show(&'w str),
    Delete(&'w str),
}

fn value(shell: &Shell, words: &[String], of: ValueKind) -> Outcome {
    value_of(shell, words, |id, change| {
        // The user may not know that changing a parameter restarts the resource, so the guard does not treat it as intended.
        let named = (of == ValueKind::Meta || matches!(change, Change::Show(_))).then_some(id);
        crm_resource(named, |source| match change {
            Change::Set(name, value) if of == ValueKind::Parameter && is_of_container(id, name, source)? => {
                Err(Failed::usage(format!(
                    "{name} is no parameter of the bundle: use `configure set {id}.{name} {value}`"
                )))
            }
            Change::Set(name, value) => {
                let wanted = ResourceValue::new(id, of, name);
                if of == ValueKind::Parameter && !shell.settings.force {
                    refuse_wrong_parameter(&wanted, value, source.cib(false)?)?;
                }
                parameters::set(&wanted, value, source)
            }
            Change::Delete(name) => parameters::delete(&ResourceValue::new(id, of, name), source),
            Change::Show(name) => parameters::show(&ResourceValue::new(id, of, name), source),
        })
    })
}

/// Rejects a parameter that is invalid for one of Hafen's own agents. Other agents may read more than their metadata lists.
fn refuse_wrong_parameter(
    wanted: &ResourceValue<'_>,
    value: &str,
    before: hafen_cib::Cib,
) -> Result<(), Failed> {
    let mut draft = Cluster::of_draft(before.clone());
    let is_own = before.resource(wanted.resource).is_some_and(|one| one.provider() == "hafen");
    if !is_own || draft.set_value(wanted, value).is_err() {
        return Ok(());
    }
    let found = draft.cib(false).map(|after| Findings::of(&before, &after)).unwrap_or_default();
    found.all_errors().next().map_or(Ok(()), |error| Err(Failed::usage(error.clone())))
}

/// Whether `id` is a bundle and `name` is an attribute of its container.
fn is_of_container(id: &str, name: &str, source: &mut Source) -> Result<bool, Failed> {
    let is_bundle = |cib: hafen_cib::Cib| cib.document().by_id(id).is_some_and(|one| one.name() == "bundle");
    Ok(hafen_crm_language::grammar::CONTAINER_ATTRIBUTES.contains(&name) && is_bundle(source.cib(false)?))
}

pub(super) fn param(shell: &mut Shell, words: &[String]) -> Outcome {
    value(shell, words, ValueKind::Parameter)
}

pub(super) fn meta(shell: &mut Shell, words: &[String]) -> Outcome {
    value(shell, words, ValueKind::Meta)
}

pub(super) fn utilization(shell: &mut Shell, words: &[String]) -> Outcome {
    value(shell, words, ValueKind::Utilization)
}

pub(super) fn failcount(shell: &mut Shell, words: &[String]) -> Outcome {
    let set = |id: &str, host: &str, value: &str, (operation, interval): (&str, &str)| {
        let Some(interval_ms) = parse_duration_ms(interval) else {
            return shell.fail(&format!("`{interval}` is no interval: write 10s"));
        };
        let name = crm_failcount::attribute(id, Some((operation, interval_ms)));
        outcome_of(crm_attribute::perform_and_print(
            &Attribute::of(Scope::Transient, host, &name),
            AttributeAction::Set(value),
        ))
    };
    let crm_failcount = |act: &dyn Fn(&mut Source) -> Result<Printed, Failed>| {
        outcome_of(output::run_and_print(crm_failcount::NAME, || act(&mut Source::open()?)))
    };
    let forget = |id: &str, host: &str| {
        crm_failcount(&|source| crm_failcount::reset(id, Some(host), &FailuresOf::All, source))
    };
    match texts(words).as_slice() {
        [id, "set", host, value, operation] => return set(id, host, value, (operation, "0")),
        [id, "set", host, value, operation, interval] => return set(id, host, value, (operation, interval)),
        _ => {}
    }
    value_of(shell, words, |id, change| match change {
        Change::Set(host, "0") | Change::Delete(host) => forget(id, host),
        Change::Set(host, value) => {
            // Only per-operation fail counts are read, and they are summed. Clear them all, then set one.
            forget(id, host)?;
            set(id, host, value, ("monitor", "0"))
        }
        Change::Show(host) => crm_failcount(&|source| {
            let count = crm_failcount::count(id, None, Some(host), source)?;
            Ok(crm_failcount::shown(id, None, count, false))
        }),
    })
}

pub(super) fn operations(shell: &mut Shell, words: &[String]) -> Outcome {
    let (resource, host) = match texts(words).as_slice() {
        [] => (None, None),
        [id] => (Some(*id), None),
        [id, host] => (Some(*id), Some(*host)),
        _ => return shell.fail("it is `operations [ID] [HOST]`"),
    };
    crm_resource(resource, |source| {
        let (wanted, cib) = ResourceSelection::open(None, host, source)?;
        Ok(queries::operations(resource, &wanted, &cib, true))
    })
}

pub(super) fn scores(shell: &mut Shell, words: &[String]) -> Outcome {
    if !words.is_empty() {
        return shell.fail("`scores` takes nothing");
    }
    // Query the live cluster, unless a CIB file is selected.
    let file = crate::source::file();
    let named = file.iter().flat_map(|file| [OsString::from("-x"), file.clone().into_os_string()]);
    let live = file.is_none().then(|| OsString::from("-L"));
    let words = ["crm_simulate", "-s"].map(OsString::from).into_iter().chain(named).chain(live);
    match crate::crm_simulate::run(words.collect()) {
        ExitCode::SUCCESS => Ok(()),
        exit => Err(exit),
    }
}
