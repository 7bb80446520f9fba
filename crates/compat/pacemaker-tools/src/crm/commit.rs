//! Commits a draft: previews its effects first, and does not overwrite concurrent changes. Those are merged object by object,
//! and a conflict rejects the commit.

use std::process::ExitCode;

use hafen_analysis::{Preview, preview};
use hafen_cib::checks::wrong_values;
use hafen_cib::merge::{Conflict, ObjectChange};
use hafen_cib::{Cib, Document, Element, merge};
use hafen_operations::backups::removal_warnings;
use hafen_operations::{
    Danger, Failure, conforms, danger, merged, reconfigured, refuse_beyond_role, would_start_twice,
};
use hafen_terminal::guard::{LINES_MAXIMUM, TerminalConsent, lines};
use hafen_terminal::interrupt::Activity;
use hafen_terminal::{guard, interrupt};
use hafen_validation::Findings;

use super::cibstatus::simulate_cib;
use super::shell::{Mode, Outcome, Shell};
use crate::output;
use crate::output::{CrmExit, Failed};

pub(super) fn commit(shell: &mut Shell, words: &[String]) -> Outcome {
    let force = match words {
        [] => shell.settings.force,
        [word] if word == "force" || word == "--force" => true,
        _ => return shell.fail("`commit` takes `force` or nothing"),
    };
    let Some(draft) = shell.changed_draft() else {
        if shell.mode == Mode::Terminal {
            outln!("nothing is changed");
        }
        return Ok(());
    };
    let (base, mut work, status) = (draft.base.clone(), draft.work.clone(), draft.status.clone());
    hafen_vm_config::secrets::restore(&base, &mut work);
    let status = status.as_ref().map(Document::root);
    if !interrupt::during(Activity::Preparing, || check_and_confirm(shell, &base, &work, status, force))? {
        outln!("nothing is committed");
        return Err(ExitCode::FAILURE);
    }
    let _forced = guard::acting_on(None, force);
    let made = interrupt::during(Activity::Sending, || {
        shell.source()?.cluster("crm").commit(&base, &work).map_err(|failure| match failure {
            Failure::Conflicts(conflicts) => shell.report_failure(&conflict_error(&conflicts)),
            other => shell.report_failure(&other.into()),
        })
    });
    made?;
    shell.forget_draft();
    if let Some(exit) = interrupt::asked_to_leave() {
        eprintln!("crm: committed");
        return Err(exit);
    }
    if shell.settings.wait { shell.wait() } else { Ok(()) }
}

/// Validates the changes and shows their effects. Returns `false` if the user declines to commit them.
fn check_and_confirm(
    shell: &Shell,
    base: &Cib,
    work: &Cib,
    status: Option<Element<'_>>,
    force: bool,
) -> Result<bool, ExitCode> {
    let present = shell.read(false)?;
    let mut wanted = present.clone();
    if let Err(conflicts) = merged(base, work, &mut wanted) {
        return Err(shell.report_failure(&conflict_error(&conflicts)));
    }
    if shell.source()?.daemon().is_some() {
        refuse_beyond_role(&present, &wanted, &TerminalConsent::as_the_tools())
            .map_err(|failure| shell.report_failure(&failure.into()))?;
    }
    for (touch, object) in merge::touched(base, &present).into_iter().take(LINES_MAXIMUM) {
        outln!("note: meanwhile {} {} was {}", object.element, object.id, done(touch));
    }
    if !force {
        refuse_wrong_values(shell, &present, &wanted)?;
    }
    let mut found = Findings::of(&present, &wanted);
    found.errors.extend(fencings_after_maintenance(shell, &present, &wanted)?);
    found.lines().iter().for_each(|line| eprintln!("{line}"));
    // A cluster rejects a schema violation even with force.
    if conforms(&present) && !conforms(&wanted) {
        shell
            .fail("this does not follow the schema of the configuration, and `force` does not change that")?;
    }
    if found.all_errors().next().is_some() && !force {
        let how = if shell.mode == Mode::Once { "`hafen crm -F ...`" } else { "`commit force`" };
        shell.fail(&format!("this configuration has errors: {how} applies it anyway"))?;
    }

    refuse_second_starts(shell, &wanted, status)?;
    confirmed(shell, &wanted)
}

/// Returns an error text for each host that would be fenced because the change ends maintenance mode.
fn fencings_after_maintenance(shell: &Shell, present: &Cib, wanted: &Cib) -> Result<Vec<String>, ExitCode> {
    if !present.property_boolean("maintenance-mode") || shell.source()?.daemon().is_none() {
        return Ok(Vec::new());
    }
    let mut failure = None;
    let preview = || preview_of(shell, wanted).map_err(|exit| failure = Some(exit)).ok();
    let fencings = hafen_operations::fencings_after_maintenance(present, wanted, preview);
    failure.map_or(Ok(fencings.into_iter().map(|text| text + ". Bring it back first").collect()), Err)
}

/// Rejects new invalid option values, which the cluster would treat as unset.
fn refuse_wrong_values(shell: &Shell, present: &Cib, wanted: &Cib) -> Outcome {
    let known = wrong_values(present);
    let mut wrong = wrong_values(wanted);
    wrong.retain(|value| !known.contains(value));
    let Some((last, others)) = wrong.split_last() else { return Ok(()) };
    others.iter().for_each(|value| eprintln!("error: {value}"));
    shell.fail(&format!("{last}. Nothing was changed."))
}

/// Rejects a configuration that would make a live cluster start a resource twice, judging by the status section that came with
/// it.
pub(super) fn refuse_second_starts(shell: &Shell, wanted: &Cib, status: Option<Element<'_>>) -> Outcome {
    let Some(status) = status else { return Ok(()) };
    if shell.source()?.daemon().is_none() {
        return Ok(());
    }
    would_start_twice(wanted, status, output::now()).map_or(Ok(()), |reason| shell.fail(&reason))
}

/// Builds the error for objects that both the user and a concurrent change modified.
fn conflict_error(conflicts: &[Conflict]) -> Failed {
    let objects = conflicts.iter().take(LINES_MAXIMUM);
    let notes = objects.map(|one| {
        format!("error: {} {} was changed meanwhile, by somebody else and by you", one.element, one.id)
    });
    let text = "nothing is committed: `show changed` shows your changes, `refresh` discards them";
    Failed { notes: notes.collect(), ..Failed::new(CrmExit::Old, text) }
}

fn done(touch: ObjectChange) -> &'static str {
    match touch {
        ObjectChange::Created => "created",
        ObjectChange::Changed => "changed",
        ObjectChange::Deleted => "deleted",
    }
}

/// Previews a configuration, and returns whether to commit it. If the change is dangerous, an interactive user is asked, and a
/// script gets the preview on standard error.
pub(super) fn confirmed(shell: &Shell, wanted: &Cib) -> Result<bool, ExitCode> {
    let mut preview = preview_of(shell, wanted)?;
    let removed = removal_warnings(&shell.read(false)?, wanted);
    let stops_backups = (!removed.is_empty()).then_some(Danger::StopsBackups);
    let danger = danger(&preview, &[]).or(stops_backups);
    preview.warnings.extend(removed);
    match shell.mode {
        Mode::Terminal => lines(&preview).iter().for_each(|line| outln!("{line}")),
        Mode::Script | Mode::Once if danger.is_some() => {
            lines(&preview).iter().for_each(|line| eprintln!("{line}"));
        }
        Mode::Script | Mode::Once => {}
    }
    Ok(danger.is_none_or(|danger| !shell.can_ask() || shell.ask(&format!("{} Commit it?", danger.as_str()))))
}

/// Previews a configuration against the current status.
fn preview_of(shell: &Shell, wanted: &Cib) -> Result<Preview, ExitCode> {
    let before = shell.read(true)?;
    Ok(preview(&before, &reconfigured(&before, wanted), output::now()))
}

/// Prints a short preview of a commit. With arguments, prints the scheduler's full plan.
pub(super) fn simulate(shell: &mut Shell, words: &[String]) -> Outcome {
    let draft = shell.draft()?;
    let (base, work) = (draft.base.clone(), draft.work.clone());
    let mut wanted = shell.read(false)?;
    merged(&base, &work, &mut wanted)
        .map_err(|conflicts| shell.report_failure(&conflict_error(&conflicts)))?;
    // A status simulated in the level `cibstatus` applies here too.
    let before = match shell.status.cib() {
        Some(status) => status,
        None => shell.read(true)?,
    };
    let after = reconfigured(&before, &wanted);
    if words.iter().any(|word| word != "nograph") {
        return simulate_cib(shell, &after, words);
    }
    let preview = preview(&before, &after, output::now());
    if preview.is_empty() {
        outln!("This change has no effect on what runs.");
    }
    lines(&preview).iter().for_each(|line| outln!("{line}"));
    Ok(())
}
