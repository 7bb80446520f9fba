//! The `hafen vm` commands for VMs whose definitions the cluster stores.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Context;
use hafen_operations::power::PowerAction;
use hafen_operations::tasks::{LogLevel, TaskId, Until};
use hafen_operations::{Cluster, Failure, Import, PreparedChange, RenameVm, Resize, backups, snapshots_of};
use hafen_terminal::guard::{self, ask_yes_no, at_terminal};
use hafen_vm_definition::{Hypervisor, VmDefinition};

use super::{cluster_of, create, labels};
use crate::arguments::vm::LifecycleCommand;
use crate::arguments::{ConnectionOptions, FollowOptions, PreviewOptions};
use crate::commands::alarm::utc;
use crate::commands::editing::{self, Confirm, confirm_or_decline, guard_settings};
use crate::commands::task::follow_with;
use crate::commands::text::difference;
use crate::exit::{WrongInput, error_text};
use crate::target;

pub(super) fn run(command: LifecycleCommand, connection: &ConnectionOptions) -> anyhow::Result<()> {
    match command {
        LifecycleCommand::Create(options) => create::create(&options, connection)?,
        LifecycleCommand::Import { guests, foreign, how, .. } => {
            super::import::run(&guests, &foreign, &how, connection)?
        }
        LifecycleCommand::Show { vm, history, json } => show(&vm, history, json, connection)?,
        LifecycleCommand::Edit { vm, file, how } => edit(&vm, file.as_deref(), &how, connection)?,
        LifecycleCommand::Resize { vm, disk: Some((name, mib)), how, .. } => {
            change(&vm, "resize", &how, connection, |cluster| {
                cluster.prepare_growth(&vm, name.as_deref(), mib)
            })?;
        }
        LifecycleCommand::Resize { vm, memory, max_memory, cpus, how, .. } => {
            let sizes = Resize { memory_mib: memory, max_memory_mib: max_memory, cpus };
            change(&vm, "resize", &how, connection, |cluster| {
                cluster.prepare_resize(&vm, sizes, how.restrict)
            })?;
        }
        LifecycleCommand::Accept { vm, how } => {
            change(&vm, "accept", &how, connection, |cluster| cluster.prepare_accept(&vm, how.restrict))?;
        }
        LifecycleCommand::Resolve { vm, keep, how } => resolve(&vm, &keep, &how, connection)?,
        LifecycleCommand::Clone(options) => create::clone(&options, connection)?,
        LifecycleCommand::Template { vm, undo, dry_run, assume_yes, follow } => {
            let how = PreviewOptions { dry_run, restrict: false, assume_yes, follow };
            change(&vm, "template", &how, connection, |cluster| cluster.prepare_template(&vm, !undo))?;
        }
        LifecycleCommand::Delete { vm, delete_disks, keep_disks, dry_run, assume_yes, follow } => {
            let with_disks = (delete_disks || keep_disks).then_some(delete_disks);
            delete(
                &vm,
                with_disks,
                &PreviewOptions { dry_run, restrict: false, assume_yes, follow },
                connection,
            )?;
        }
        LifecycleCommand::Rename { vm, name, restart, dry_run, assume_yes, follow } => {
            let may_restart = restart || dry_run || at_terminal() && !assume_yes.yes;
            let how = PreviewOptions { dry_run, restrict: false, assume_yes, follow };
            rename(&RenameVm { old: vm, new: name, may_restart }, &how, connection)?;
        }
        LifecycleCommand::Note { vm, text, clear } => {
            labels::note(&vm, text.or(clear.then(String::new)), connection)?
        }
        LifecycleCommand::Tag(command) => labels::tag(command, connection)?,
    }
    Ok(())
}

/// Follows a task to its end, and prints the daemon's note on its commit. Returns `false` if the user has detached from it.
pub(super) fn finish(cluster: &mut Cluster, task: TaskId, options: &FollowOptions) -> anyhow::Result<bool> {
    editing::print_note(cluster);
    let tasks = follow_with(cluster, &[task], options, Until::Ended, |line| {
        if line.level == LogLevel::Warning {
            eprintln!("warning: {}", hafen_cib::text::printable(&line.text));
        }
    })?;
    tasks.iter().filter_map(|task| task.output.as_ref()?.as_str()).for_each(|note| outln!("{note}"));
    Ok(tasks.iter().all(|task| task.state.is_ended()))
}

/// Whether a creation lasts until the VM runs. Otherwise it ends with the commit, so that a script's next command finds the VM free.
pub(super) fn awaits_start(options: &FollowOptions) -> bool {
    options.wait || options.detach || at_terminal()
}

fn rename(request: &RenameVm, how: &PreviewOptions, connection: &ConnectionOptions) -> anyhow::Result<()> {
    let RenameVm { old, new, .. } = request;
    let mut cluster = cluster_of(old, connection, &format!("vm rename {old} {new}"))?;
    let shutdown = cluster.preview_rename(request)?;
    outln!("Rename {old} to {new}. Its files keep their names.");
    if let Some(effects) = &shutdown {
        outln!("It is shut down for that, and started again.");
        guard::lines(effects).iter().for_each(|line| outln!("{line}"));
    }
    if how.dry_run {
        outln!("Nothing was changed (--dry-run).");
        return Ok(());
    }
    confirm_or_decline(how.assume_yes.yes, "Go on?")?;
    let task = cluster.submit_rename(&RenameVm { may_restart: shutdown.is_some(), ..request.clone() })?;
    if finish(&mut cluster, task.id, &how.follow)? {
        if shutdown.is_some() {
            super::power::await_switch(&mut cluster, &[new], PowerAction::Start, &how.follow)?;
        }
        outln!("Done.");
    }
    Ok(())
}

/// Previews a change, and applies it unless the user declines. Parts that were refused are returned as an error after the rest is
/// done.
pub(super) fn carry_out(
    cluster: &mut Cluster,
    change: PreparedChange,
    how: &PreviewOptions,
) -> anyhow::Result<()> {
    carry_out_with(cluster, change, how, confirm_or_decline)
}

fn carry_out_with(
    cluster: &mut Cluster,
    mut change: PreparedChange,
    how: &PreviewOptions,
    confirm: Confirm,
) -> anyhow::Result<()> {
    let refused: Vec<String> = change.refused.drain(..).map(|why| why.text).collect();
    if change.is_empty() {
        if refused.is_empty() {
            outln!("There is nothing to change.");
        }
    } else {
        change.lines.iter().chain(&guard::lines(&change.preview)).for_each(|line| outln!("{line}"));
        if !refused.is_empty() {
            outln!("Left out: {}. The reasons follow at the end.", refused.len());
        }
        if how.dry_run {
            outln!("Nothing was changed (--dry-run).");
        } else {
            confirm(how.assume_yes.yes, "Go on?")?;
            let next_steps = std::mem::take(&mut change.next_steps);
            let task = cluster.submit_prepared(change, awaits_start(&how.follow))?;
            if finish(cluster, task.id, &how.follow)? {
                outln!("Done.");
                next_steps.iter().for_each(|line| outln!("{line}"));
            }
        }
    }
    if refused.is_empty() { Ok(()) } else { Err(WrongInput(refused.join("\nhafen: ")).into()) }
}

pub(super) fn change(
    vm: &str,
    verb: &str,
    how: &PreviewOptions,
    connection: &ConnectionOptions,
    prepare: impl FnOnce(&mut Cluster) -> Result<PreparedChange, Failure>,
) -> anyhow::Result<()> {
    change_with(vm, verb, how, connection, confirm_or_decline, prepare)
}

/// Like [`change`], with another way to ask for the confirmation.
pub(super) fn change_with(
    vm: &str,
    verb: &str,
    how: &PreviewOptions,
    connection: &ConnectionOptions,
    confirm: Confirm,
    prepare: impl FnOnce(&mut Cluster) -> Result<PreparedChange, Failure>,
) -> anyhow::Result<()> {
    let mut cluster = cluster_of(vm, connection, &format!("vm {verb} {vm}"))?;
    let change = prepare(&mut cluster)?;
    carry_out_with(&mut cluster, change, how, confirm)
}

pub(super) fn resolve(
    vm: &str,
    keep: &str,
    how: &PreviewOptions,
    connection: &ConnectionOptions,
) -> anyhow::Result<()> {
    if how.follow.detach {
        return Err(WrongInput(
            "this command tries the start again after its change, so it cannot detach".to_owned(),
        )
        .into());
    }
    let keep = if Path::new(keep).exists() { absolute(keep)? } else { keep.to_owned() };
    let mut cluster = cluster_of(vm, connection, &format!("vm resolve {vm}"))?;
    let change = cluster.prepare_resolve(vm, &keep, how.restrict)?;
    carry_out(&mut cluster, change, how)?;
    if !how.dry_run {
        cluster.retry_start(vm)?;
    }
    Ok(())
}

/// Makes a path absolute. Symbolic links are not resolved, because only their names are the same on all hosts.
pub(super) fn absolute(path: impl AsRef<Path>) -> anyhow::Result<String> {
    let path = std::path::absolute(path).map_err(|error| WrongInput(error.to_string()))?;
    let path: PathBuf = path.components().collect();
    Ok(path.into_os_string().into_string().map_err(|path| WrongInput(format!("{path:?} is not UTF-8")))?)
}

fn read(file: &str) -> anyhow::Result<VmDefinition> {
    let guest = match file {
        "-" => VmDefinition::read(io::stdin()),
        _ => VmDefinition::read(File::open(file).with_context(|| file.to_owned())?),
    };
    Ok(guest.map_err(|why| WrongInput(format!("{file}: {why}")))?)
}

/// Imports the VMs that `words` names, by domain name or file. Imports all if `words` is empty.
pub(super) fn import(
    words: &[String],
    how: &PreviewOptions,
    connection: &ConnectionOptions,
) -> anyhow::Result<()> {
    // A disk or folder here may have the VM's name, so a bare name never counts as a file.
    let is_file = |word: &str| {
        word == "-"
            || word.contains('/')
            || word.contains('.') && Path::new(word).is_file()
            || word.ends_with(".xml")
    };
    let one = |word: &String| match is_file(word) {
        true => read(word).map(|guest| Import::Given(Box::new(guest))),
        false => Ok(Import::Named(word.clone())),
    };
    let mut wanted: Vec<Import> = words.iter().map(one).collect::<Result<_, _>>()?;
    wanted.extend(words.is_empty().then_some(Import::All));
    let mut cluster = editing::cluster(target::connect(connection)?, guard_settings(false, &[]), "vm import");
    let mut change = cluster.prepare_import(&wanted, how.restrict)?;
    let imported = change.names();
    let local =
        words.iter().find(|word| !is_file(word) && Path::new(word).exists() && !imported.contains(word));
    if let (Some(word), Some(why)) = (local, change.refused.last_mut()) {
        let noun = if Path::new(word).is_dir() { "folder" } else { "file" };
        why.text = format!("{}. To import the {noun} {word}, write ./{word}", why.text.trim_end_matches('.'));
    }
    if words.is_empty() && change.is_empty() {
        eprintln!(
            "note: --all leaves out the guests that are resources already. Name those that start from a file."
        );
    }
    carry_out(&mut cluster, change, how)
}

pub(super) fn show(
    vm: &str,
    history: bool,
    json: bool,
    connection: &ConnectionOptions,
) -> anyhow::Result<()> {
    let mut cluster = cluster_of(vm, connection, "vm show")?;
    if !history {
        let printed = cluster.definition(vm).map(|definition| out!("{}", definition.text));
        labels::show(&cluster.cib(false)?, vm);
        labels::show_guest(&mut cluster, vm);
        crate::commands::backup::show(&mut cluster, vm);
        return Ok(printed?);
    }
    let changes = cluster.definition_history(vm)?;
    if json {
        outln!("{}", crate::commands::text::changes_as_json(&changes));
        return Ok(());
    }
    for (record, before, after) in changes {
        let what = if before.is_empty() { "(added)\n".to_owned() } else { difference(&before, &after) };
        outln!("{} {} {}\n{what}", utc(record.wall_ms), record.version, record.origin);
    }
    Ok(())
}

fn run_editor(file: &Path) -> anyhow::Result<()> {
    let named = ["VISUAL", "EDITOR"]
        .into_iter()
        .filter_map(|name| std::env::var(name).ok())
        .find(|one| !one.trim().is_empty());
    if named.is_none() && !at_terminal() {
        return Err(WrongInput("editing needs a terminal. Scripts give --file".to_owned()).into());
    }
    let editor = named.unwrap_or_else(|| "$(command -v editor || echo vi)".to_owned());
    let status = Command::new("sh").arg("-c").arg(format!("{editor} \"$0\"")).arg(file).status()?;
    if status.success() {
        Ok(())
    } else {
        Err(WrongInput(format!("the editor ended with {status}: nothing is changed")).into())
    }
}

pub(super) fn edit(
    vm: &str,
    file: Option<&str>,
    how: &PreviewOptions,
    connection: &ConnectionOptions,
) -> anyhow::Result<()> {
    let old = cluster_of(vm, connection, "vm edit")?.definition(vm)?;
    let apply = |new: VmDefinition| {
        out!("{}", difference(&old.text, &new.text));
        change(vm, "edit", how, connection, |cluster| cluster.prepare_edit(vm, &old, new, how.restrict))
    };
    if let Some(file) = file {
        return apply(read(file)?);
    }
    let suffix = if old.hypervisor == Hypervisor::Xl { ".cfg" } else { ".xml" };
    let mut draft = tempfile::Builder::new().prefix(&format!("{vm}-")).suffix(suffix).tempfile()?;
    draft.write_all(old.text.as_bytes())?;
    let path = draft.path().display().to_string();
    loop {
        run_editor(draft.path())?;
        let Err(error) = read(&path).and_then(apply) else { return Ok(()) };
        let is_final = matches!(error.downcast_ref(), Some(Failure::Declined | Failure::Outdated));
        if is_final || !at_terminal() || !ask_yes_no(&format!("{}\nEdit again?", error_text(&error))) {
            if fs::read_to_string(&path).is_ok_and(|text| text != old.text) && draft.keep().is_ok() {
                eprintln!("Your text is kept in {path}.");
            }
            return Err(error);
        }
    }
}

/// Describes what the deletion of a VM does to its snapshots and backups.
fn deletion_notes(vm: &str, snapshots: &[String], has_backup_target: bool) -> Vec<String> {
    let lost = (!snapshots.is_empty()).then(|| {
        let names = hafen_cib::text::printable(&snapshots.join(", "));
        format!("Warning: {vm} loses its snapshots, even if its files are kept: {names}.")
    });
    let kept = has_backup_target.then(|| format!("Any backups of {vm} stay on their targets."));
    lost.into_iter().chain(kept).collect()
}

/// Deletes a VM. `with_disks` is set by `--delete-disks` or `--keep-disks`. With `None`, the user is asked if possible, and
/// otherwise the disks are kept.
pub(super) fn delete(
    vm: &str,
    with_disks: Option<bool>,
    how: &PreviewOptions,
    connection: &ConnectionOptions,
) -> anyhow::Result<()> {
    let (yes, dry_run) = (how.assume_yes.yes, how.dry_run);
    let mut cluster = cluster_of(vm, connection, &format!("vm delete {vm}"))?;
    let files = if with_disks == Some(false) { Vec::new() } else { cluster.deletable_files(vm)? };
    if with_disks == Some(true) && files.is_empty() {
        eprintln!(
            "note: {vm} has no file to delete. Devices, CD images, what other VMs use, and the disks of a VM whose definition \
             the cluster does not store, such as a plain QEMU VM, are never deleted."
        );
    }
    let listed = |paths: &[String]| -> String { paths.iter().map(|path| format!("\n  {path}")).collect() };
    // This is only a note, so a failure does not prevent the deletion.
    let former =
        if with_disks == Some(false) { Vec::new() } else { cluster.former_files(vm).unwrap_or_default() };
    if !former.is_empty() {
        outln!(
            "{vm} had these files earlier, and no VM uses them now. They stay until you delete them:{}",
            listed(&former)
        );
    }
    let cib = cluster.cib(false)?;
    // A VM without a stored definition has no snapshots.
    let snapshots =
        Vec::from_iter(snapshots_of(&cib, vm).unwrap_or_default().into_iter().map(|one| one.name));
    deletion_notes(vm, &snapshots, backups::is_configured(&cib)).iter().for_each(|line| outln!("{line}"));
    let list = listed(&files);
    if dry_run {
        outln!("Shut {vm} down and delete it.");
        if !files.is_empty() {
            outln!("Only {vm} uses these files, which --delete-disks deletes too:{list}");
        }
        outln!("Nothing was changed (--dry-run).");
        return Ok(());
    }
    let question = format!("Only {vm} uses these files:{list}\nDelete them too? That cannot be undone.");
    let deletes =
        !files.is_empty() && with_disks.unwrap_or_else(|| !yes && at_terminal() && ask_yes_no(&question));
    let what = if deletes {
        format!("Shut {vm} down, and delete it with these files?{list}\n")
    } else {
        format!("Shut {vm} down and delete it?")
    };
    confirm_or_decline(yes, &what)?;
    let task = cluster.submit_deletion(vm, if deletes { &files } else { &[] })?;
    if !finish(&mut cluster, task.id, &how.follow)? {
        return Ok(());
    }
    match (files.is_empty(), deletes) {
        (true, _) => outln!("{vm} is deleted. Its disks are kept."),
        (false, true) => outln!("{vm} is deleted, and so are:{list}"),
        (false, false) => outln!("{vm} is deleted. These files are kept:{list}"),
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_deletion_names_the_lost_snapshots_and_the_kept_backups() {
        assert!(deletion_notes("web", &[], false).is_empty());
        let notes = deletion_notes("web", &["a".to_owned(), "b".to_owned()], true);
        assert!(notes[0].ends_with(": a, b.") && notes[1].contains("backups of web stay"), "{notes:?}");
    }
}
