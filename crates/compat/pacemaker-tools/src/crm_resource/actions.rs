//! Commands that act on a running cluster: `--cleanup`, `--refresh`, `--fail` and `--wait`.

use std::thread;
use std::time::{Duration, Instant};

use hafen_api::FailuresOf;
use hafen_cib::Cib;
use hafen_cib::values::parse_duration_ms;
use hafen_client::{Client, ClientError, Waiting};
use hafen_operations::{CleanupScope, Failure};

use super::super::options::ParsedArgs;
use super::super::output::{self, CrmExit, Failed, Printed};
use super::super::source::Source;
use super::{ResourceSelection, SPEC};

/// Default timeout for waiting.
pub(crate) const WAIT_MAXIMUM: Duration = Duration::from_secs(3600);
/// Polling interval.
const LOOK_INTERVAL: Duration = Duration::from_millis(250);

pub(super) fn failed_request(error: &ClientError) -> Failed {
    output::failed_request("controller", error)
}

/// Returns Pacemaker's generic error for `exit`, preceded by `notes`.
pub(super) fn impossible(notes: Vec<String>, exit: CrmExit) -> Failed {
    Failed { notes, ..Failed::new(exit, format!("Error performing operation: {}", exit.message())) }
}

pub(super) fn connected(source: &mut Source) -> Result<&mut Client, Failed> {
    source.daemon().ok_or_else(|| Failure::NeedsCluster.into())
}

/// Clears failures or the whole operation history. The cluster then probes the affected resources again.
pub(crate) fn clean_up(
    resource: Option<&str>,
    what: &CleanupScope,
    quiet: bool,
    source: &mut Source,
) -> Result<Printed, Failed> {
    let (wanted, cib) = ResourceSelection::open(resource, what.host.as_deref(), source)?;
    let place = what.host.as_deref().unwrap_or("all nodes");
    let mut printed = Printed::default();
    let cleaned = source.cluster(SPEC.name).forget(resource, what);
    let (places, is_done) = match cleaned {
        Ok(places) => (places, true),
        Err(Failure::NeedsCluster) => (wanted.places(resource.is_some(), what), false),
        Err(failure) => return Err(output::failed_operation("controller", failure)),
    };
    if resource.is_some() {
        for (part, host) in places {
            printed.text += &match is_done {
                true => format!("Cleaned up {part} on {host}\n"),
                false => format!("Dry run: skipping clean-up of {part} on {host} due to CIB_file\n"),
            };
        }
        add_check(&mut printed, &wanted, &cib);
    } else if !is_done {
        printed.text = format!("Dry run: skipping clean-up of {place} due to CIB_file\n");
    } else if what.failures.is_some() {
        printed.text += &format!("Cleaned up all resources on {place}\n");
    }
    if is_done && quiet {
        printed.text.clear();
    }
    Ok(printed)
}

/// Returns what the options ask to clear.
pub(super) fn forgetting(command: char, given: &ParsedArgs) -> Result<CleanupScope, Failed> {
    let host = given.value(&['N', 'H']).map(str::to_owned);
    Ok(CleanupScope { host, failures: failures(command, given)?, alone: given.has('f') })
}

/// Returns the failures that the options select. `None` means the whole history.
fn failures(command: char, given: &ParsedArgs) -> Result<Option<FailuresOf>, Failed> {
    let interval_ms = match given.value(&['I']) {
        Some(text) => {
            parse_duration_ms(text).ok_or_else(|| Failed::usage(format!("'{text}' is no interval")))?
        }
        None => 0,
    };
    match (command, given.value(&['n'])) {
        ('C', Some(task)) => Ok(Some(FailuresOf::Operation { task: task.into(), interval_ms })),
        ('C', None) if given.has('I') => {
            Err(Failed::usage("-I needs the operation whose interval it is: -n"))
        }
        ('C', None) => Ok(Some(FailuresOf::All)),
        _ if given.has('n') || given.has('I') => {
            Err(Failed::usage("-n and -I go with -C alone: -R forgets all operations"))
        }
        _ => Ok(None),
    }
}

/// Appends the reasons why the resource may still not run.
fn add_check(printed: &mut Printed, wanted: &ResourceSelection, cib: &Cib) {
    let Ok(resource) = wanted.resource() else { return };
    let report = wanted.query(cib).check(&resource.id);
    printed.text += &report.text;
    printed.xml += &format!("  {}", report.xml);
}

/// Marks a resource as failed on a host.
pub(super) fn fail(
    given: &ParsedArgs,
    wanted: &ResourceSelection,
    source: &mut Source,
) -> Result<Printed, Failed> {
    connected(source)?;
    let name = given.value(&['r']).unwrap_or_default();
    let host = wanted.host.as_deref().unwrap_or_default();
    let failed = source.cluster(SPEC.name).mark_failed(name, host);
    failed.map(|()| Printed::default()).map_err(|failure| match failure {
        Failure::NoSuchResource(_) => {
            impossible(vec![format!("Resource {name} not found")], CrmExit::NoSuchObject)
        }
        Failure::NotPrimitive(_) => {
            let note = format!("We can only process primitive resources, not {name}");
            impossible(vec![note], CrmExit::Software)
        }
        other => output::failed_operation("controller", other),
    })
}

/// Returns the value of `--timeout`, or the default.
pub(super) fn limit(given: &ParsedArgs) -> Result<Duration, Failed> {
    match given.value(&['T']) {
        Some(text) => {
            let milliseconds = parse_duration_ms(text).filter(|milliseconds| *milliseconds > 0);
            let wrong = || Failed::usage(format!("'{text}' is no duration"));
            milliseconds.map(Duration::from_millis).ok_or_else(wrong)
        }
        None => Ok(WAIT_MAXIMUM),
    }
}

pub(super) fn timed_out() -> Failed {
    impossible(Vec::new(), CrmExit::Timeout)
}

/// Waits until the cluster is idle.
pub(crate) fn wait(limit: Duration, source: &mut Source) -> Result<Printed, Failed> {
    if let Some(client) = source.daemon() {
        until_settled(client, Instant::now() + limit)?;
        return Ok(Printed::default());
    }
    // A file never changes, so pending actions time out at once.
    let mut cib = source.cib(true)?;
    hafen_cib::upgrade::upgrade(&mut cib);
    if !hafen_scheduler::schedule(&cib, output::now()).actions.is_empty() {
        return Err(timed_out());
    }
    Ok(Printed::default())
}

fn until_settled(client: &mut Client, deadline: Instant) -> Result<(), Failed> {
    let waiting = Waiting::new("a coordinator");
    loop {
        match client.status() {
            Ok(status) if status.waiting_for.is_none() && status.coordinator.is_some() => return Ok(()),
            Ok(status) => waiting.is_for(status.waiting_for.unwrap_or_else(|| "a coordinator".to_owned())),
            Err(error) => return Err(failed_request(&error)),
        }
        if Instant::now() >= deadline {
            return Err(timed_out());
        }
        thread::sleep(LOOK_INTERVAL);
    }
}
