//! `hafen backup restore`, `test` and `restore-config`.

use std::fs::File;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use anyhow::Context;
use hafen_cib::text::printable;
use hafen_operations::tasks::{OnConflict, TaskId, TaskState, Until};
use hafen_operations::{
    Cluster, ConfigurationPart, Failure, MissingVms, PreparedChange, RestoreSpec, TestRestore,
};
use hafen_terminal::guard;

use super::create::storage;
use super::lifecycle::awaits_start;
use crate::arguments::restore::{BackupChoice, ConfigurationPartName, Restore, RestoreCommand};
use crate::arguments::{ConnectionOptions, FollowOptions, PreviewOptions};
use crate::commands::editing::{self, confirm_data_loss, confirm_or_decline, guard_settings};
use crate::commands::task::follow;
use crate::commands::text::require_typed;
use crate::target;

pub(crate) fn run(command: RestoreCommand, connection: &ConnectionOptions) -> anyhow::Result<()> {
    let connect = |what: &str| {
        anyhow::Ok(editing::cluster(target::connect(connection)?, guard_settings(false, &[]), what))
    };
    match command {
        RestoreCommand::Restore(options) => restore(&mut connect("backup restore")?, &options),
        RestoreCommand::Test {
            vm,
            source: BackupChoice { target, backup },
            pool,
            boot_timeout,
            follow,
            ..
        } => {
            let mut cluster = connect("backup test")?;
            let request = TestRestore { vm, target, backup, pool, timeout_seconds: boot_timeout };
            let task = cluster.submit(&request, OnConflict::Queue)?;
            finish(&mut cluster, task.id, &follow).map(drop)
        }
        RestoreCommand::RestoreConfig { source, only, output, .. } => {
            write_configuration(&mut connect("backup restore-config")?, &source, only, &output)
        }
    }
}

/// Follows a task to its end, and prints its result. Returns `false` if the user has detached from it.
fn finish(cluster: &mut Cluster, task: TaskId, options: &FollowOptions) -> anyhow::Result<bool> {
    let ended = follow(cluster, &[task], options, Until::Ended)?.pop().filter(|task| task.state.is_ended());
    let result = ended.and_then(|task| task.result);
    result.iter().for_each(|result| outln!("{}.", printable(&result.message)));
    Ok(result.is_some())
}

fn print_preview(change: &PreparedChange) {
    change.lines.iter().chain(&guard::lines(&change.preview)).for_each(|line| outln!("{}", printable(line)));
}

/// Asks whether to go on. If another cluster has had the VMs, the user must confirm that it is gone, also with `--yes`.
fn confirm(spec: &RestoreSpec, other_cluster: Option<&str>, how: &PreviewOptions) -> anyhow::Result<()> {
    if spec.is_in_place {
        confirm_data_loss(how.assume_yes.yes, "Go on?")?;
    }
    match other_cluster {
        Some(name) if spec.gone_cluster.is_none() => {
            let name = printable(name);
            let question =
                format!("If the cluster {name} still runs a VM that is restored here, that VM runs twice.");
            return require_typed(
                "confirm that it is gone",
                &question,
                &name,
                &format!("--gone-cluster {name}"),
            );
        }
        Some(name) => spec.must_confirm_gone(name)?,
        None => {}
    }
    Ok(confirm_or_decline(how.assume_yes.yes || spec.is_in_place, "Go on?")?)
}

fn restore_one(cluster: &mut Cluster, spec: &RestoreSpec, how: &PreviewOptions) -> anyhow::Result<()> {
    let (mut change, other_cluster) = cluster.prepare_unconfirmed_restore(spec, how.restrict)?;
    print_preview(&change);
    if how.dry_run {
        return Ok(());
    }
    confirm(spec, other_cluster.as_deref(), how)?;
    let next_steps = std::mem::take(&mut change.next_steps);
    let task = cluster.submit_prepared(change, awaits_start(&how.follow))?;
    if finish(cluster, task.id, &how.follow)? {
        next_steps.iter().for_each(|line| outln!("{line}"));
    }
    Ok(())
}

/// Restores the VMs whose preview succeeds, and then fails for the others.
fn restore_all(cluster: &mut Cluster, spec: &RestoreSpec, options: &Restore) -> anyhow::Result<()> {
    let how = &options.how;
    let MissingVms { mut specs, notes, other_cluster } =
        cluster.missing_vms(spec, options.cluster.as_deref())?;
    let mut failures = Vec::new();
    specs.retain_mut(|spec| {
        // The user confirms this below, before anything is submitted.
        spec.gone_cluster = spec.gone_cluster.take().or_else(|| other_cluster.clone());
        let result = cluster.prepare_restore(spec, how.restrict).inspect(print_preview);
        result.map_err(|error| failures.push(printable(&format!("{}: {error}", spec.vm)))).is_ok()
    });
    notes.iter().for_each(|line| outln!("{}", printable(line)));
    if !how.dry_run && !specs.is_empty() {
        failures.iter().for_each(|why| outln!("Left out: {why}"));
        confirm(spec, other_cluster.as_deref(), how)?;
        let ids: Vec<TaskId> =
            cluster.submit_restores(specs, how.restrict)?.iter().map(|task| task.id).collect();
        let followed = follow(cluster, &ids, &how.follow, Until::Ended);
        // Some restores may have succeeded although others have failed.
        let tasks = ids.iter().filter_map(|id| cluster.task(*id).ok());
        let results = tasks.filter(|task| task.state == TaskState::Succeeded).filter_map(|task| task.result);
        results.for_each(|result| outln!("{}.", printable(&result.message)));
        followed?;
    }
    if failures.is_empty() { Ok(()) } else { Err(Failure::Machine(failures.join("\nhafen: ")).into()) }
}

fn restore(cluster: &mut Cluster, options: &Restore) -> anyhow::Result<()> {
    let (how, source) = (&options.how, &options.source);
    let spec = RestoreSpec {
        vm: options.vm.clone().unwrap_or_default(),
        target: source.target.clone(),
        backup: source.backup.clone(),
        name: options.name.clone(),
        is_in_place: options.in_place,
        deletes_replaced: options.delete_replaced,
        storage: storage(&options.storage)?,
        pools: options.map_pool.clone(),
        bridges: options.map_bridge.clone(),
        starts: options.start,
        is_trusted: options.trust_definition,
        refuses_copy: false,
        gone_cluster: options.gone_cluster.clone(),
        requested_s: None,
    };
    if options.all {
        restore_all(cluster, &spec, options)?;
    } else {
        restore_one(cluster, &spec, how)?;
    }
    if how.dry_run {
        outln!("Nothing was changed (--dry-run).");
    }
    Ok(())
}

fn write_configuration(
    cluster: &mut Cluster,
    source: &BackupChoice,
    only: Option<ConfigurationPartName>,
    output: &Path,
) -> anyhow::Result<()> {
    let file = output.display();
    let (part, advice) = match only {
        None => (ConfigurationPart::All, "It has the old cluster's secrets, fence devices and disks. `--only rules` gives the part that a new cluster can load".to_owned()),
        Some(ConfigurationPartName::Site) => (ConfigurationPart::Site, "Change its hosts and devices to those of this cluster".to_owned()),
        Some(ConfigurationPartName::Rules) => (ConfigurationPart::Rules, format!("Load it with: hafen crm configure load update {file}")),
    };
    let (backup, text) =
        cluster.saved_configuration(source.target.as_deref(), source.backup.as_deref(), part)?;
    let created = File::options().write(true).create_new(true).mode(0o600).open(output);
    created
        .and_then(|mut new| new.write_all(text.as_bytes()))
        .with_context(|| format!("cannot write {file}"))?;
    outln!("Wrote {file} from {backup}. {advice}");
    Ok(())
}
