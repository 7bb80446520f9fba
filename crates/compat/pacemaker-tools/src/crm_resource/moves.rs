//! `--move`, `--ban` and `--clear`, with the messages of Pacemaker's tool.

use hafen_operations::{Move, MoveOptions, clear_moves};
use jiff::{Span, Timestamp, tz::TimeZone};

use super::super::options::ParsedArgs;
use super::super::output::{self, CrmExit, Failed, Printed};
use super::super::source::Source;
use super::{PROMOTED, ResourceSelection, SPEC};

/// Returns the warning for a ban: it holds until it is removed.
fn warning(resource: &str, role: &str, host: &str) -> String {
    let what = if role == "Promoted" { "being promoted" } else { "running" };
    format!(
        "WARNING: Creating rsc_location constraint 'cli-ban-{resource}-on-{host}' with a score of -INFINITY for resource \
         {resource} on {host}.\n\tThis will prevent {resource} from {what} on {host} until the constraint is removed using \
         the clear option or by editing the CIB with an appropriate tool.\n\tThis will be the case even if {host} is the \
         last node in the cluster\n"
    )
}

/// Returns the end of a duration that starts now, in seconds since the Unix epoch.
pub(crate) fn end_of(text: &str) -> Result<i64, Failed> {
    let seconds = i64::try_from(output::now()).unwrap_or(i64::MAX);
    let moment = Timestamp::from_second(seconds).unwrap_or_default().to_zoned_datetime(TimeZone::UTC);
    let end = text.parse::<Span>().ok().and_then(|span| moment.checked_add(span).ok());
    let wrong = || {
        let notes = vec![format!(
            "Invalid duration specified: {text}\nPlease refer to https://en.wikipedia.org/wiki/ISO_8601#Durations for \
             examples of valid durations"
        )];
        Failed { notes, ..Failed::silent(CrmExit::Usage) }
    };
    Ok(end.ok_or_else(wrong)?.timestamp().as_second())
}

/// Plans the constraints of a move or ban, given the resource's current location.
fn planned(command: char, given: &ParsedArgs, wanted: &ResourceSelection) -> Result<Move, Failed> {
    let is_forced = given.has('f');
    let move_options = MoveOptions {
        promoted: given.has(PROMOTED) || given.has('\u{1a}'),
        until: given.value(&['u']).map(end_of).transpose()?,
        keeps: is_forced,
        bans_present: is_forced,
    };
    Ok(match (command, wanted.host.as_deref()) {
        ('M', Some(host)) => Move::to(wanted, host, &move_options)?,
        (_, host) => Move::away(wanted, host, &move_options)?,
    })
}

/// Returns the messages for a move or ban: its expiry and the ban warning.
pub(crate) fn move_text(planned: &Move) -> String {
    let end = planned.end.iter().map(|end| format!("Migration will take effect until: {end}\n"));
    let ban = planned.banned.iter().map(|host| warning(&planned.resource, planned.role, host));
    end.chain(ban).collect()
}

pub(super) fn make(
    command: char,
    given: &ParsedArgs,
    wanted: &ResourceSelection,
    source: &mut Source,
) -> Result<Printed, Failed> {
    let planned = planned(command, given, wanted)?;
    source.cluster(SPEC.name).make_move(&planned)?;
    let quiet = Move { banned: None, ..planned.clone() };
    Ok(Printed { text: move_text(if given.has('Q') { &quiet } else { &planned }), xml: String::new() })
}

/// Removes the constraints of moves and bans, for one host or all. With `expired`, removes only expired ones.
pub(crate) fn clear(
    resource: &str,
    host: Option<&str>,
    expired: bool,
    source: &mut Source,
) -> Result<Printed, Failed> {
    let (wanted, _) = ResourceSelection::open(Some(resource), host, source)?;
    let name = wanted.resource()?.name.clone();
    let over_at = expired.then(|| i64::try_from(output::now()).unwrap_or(i64::MAX));
    let ids = source.change(SPEC.name, |cib| Ok(clear_moves(cib, &name, host, over_at)))?;
    let text = ids.iter().map(|id| format!("Removing constraint: {id}\n")).collect();
    Ok(Printed { text, xml: String::new() })
}
