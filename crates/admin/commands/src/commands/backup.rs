//! `hafen backup`.

mod listings;
mod settings;

use std::process::ExitCode;

use hafen_cib::text::printable;
use hafen_operations::backups::{BackupSpec, PruneBackups, VerifyBackups, named_target};
use hafen_operations::tasks::{OnConflict, Task, TaskId, Until};
use hafen_operations::{Cluster, Failure};

pub(super) use self::listings::{age, show};
use super::editing::{self, confirm_data_loss, confirm_or_decline, guard_settings};
use super::task::follow;
use crate::arguments::ConnectionOptions;
use crate::arguments::backup::{BackupCommand, BackupRun, BackupTask, Confirmation};
use crate::target;

fn connect(connection: &ConnectionOptions, what: &str) -> anyhow::Result<Cluster> {
    Ok(editing::cluster(target::connect(connection)?, guard_settings(false, &[]), &format!("backup {what}")))
}

pub(super) fn run(command: BackupCommand, connection: &ConnectionOptions) -> anyhow::Result<ExitCode> {
    match command {
        BackupCommand::Target(command) => settings::target(command, &mut connect(connection, "target")?)?,
        BackupCommand::Schedule(command) => {
            settings::schedule(command, &mut connect(connection, "schedule")?)?
        }
        BackupCommand::Run(options) => back_up(options, &mut connect(connection, "run")?)?,
        BackupCommand::Restore(command) => super::vm::restore::run(command, connection)?,
        BackupCommand::Status { json } => listings::status(&mut connect(connection, "status")?, json)?,
        BackupCommand::List { vm, target, json } => {
            listings::backups(
                &mut connect(connection, "list")?,
                target.name.as_deref(),
                vm.as_deref(),
                json,
            )?;
        }
        BackupCommand::Verify { target, read_data, how } => {
            let mut cluster = connect(connection, "verify")?;
            let target = named_target(&cluster.cib(false)?, target.name.as_deref())?.name;
            let lines = [format!(
                "Verify the {} of {target}.",
                if read_data { "structure and all data" } else { "structure" }
            )];
            let verify = VerifyBackups { target, read_data };
            carry_out(&mut cluster, &lines, false, &how, |cluster| {
                Ok(vec![cluster.submit(&verify, OnConflict::Refuse)?])
            })?;
        }
        BackupCommand::Prune { target, how } => {
            prune(&mut connect(connection, "prune")?, target.name.as_deref(), &how)?
        }
    }
    Ok(ExitCode::SUCCESS)
}

fn back_up(options: BackupRun, cluster: &mut Cluster) -> anyhow::Result<()> {
    let BackupRun { vms, tags, all, schedule, cluster: has_cluster, target, full, limit, how } = options;
    let limit_bytes_per_second = limit.filter(|limit| *limit > 0);
    let spec = BackupSpec {
        vms,
        tags,
        all,
        schedule,
        cluster: has_cluster,
        target: target.name,
        full,
        limit_bytes_per_second,
    };
    let prepared = cluster.prepare_backups(&spec)?;
    carry_out(cluster, &prepared.lines, false, &how, |cluster| cluster.submit_backups(&prepared))
}

fn prune(cluster: &mut Cluster, target: Option<&str>, how: &BackupTask) -> anyhow::Result<()> {
    let target = named_target(&cluster.cib(false)?, target)?;
    let lines = cluster.preview_prune(&target)?;
    let prune = PruneBackups { target: target.name };
    carry_out(cluster, &lines, true, how, |cluster| Ok(vec![cluster.submit(&prune, OnConflict::Refuse)?]))
}

/// Returns whether to go on after a preview.
fn confirmed(confirmation: &Confirmation, asks: bool) -> Result<bool, Failure> {
    if confirmation.dry_run {
        outln!("Nothing was changed (--dry-run).");
        return Ok(false);
    }
    confirm_or_decline(confirmation.assume_yes.yes || !asks, "Go on?").map(|()| true)
}

/// Prints a preview, and submits and follows its tasks.
fn carry_out(
    cluster: &mut Cluster,
    lines: &[String],
    destroys_data: bool,
    how: &BackupTask,
    submit: impl FnOnce(&mut Cluster) -> Result<Vec<Task>, Failure>,
) -> anyhow::Result<()> {
    for line in lines.iter().map(|line| printable(line)) {
        if how.json {
            eprintln!("{line}");
        } else {
            outln!("{line}");
        }
    }
    if !confirmed(&how.confirmation, false)? {
        return Ok(());
    }
    if destroys_data {
        confirm_data_loss(how.confirmation.assume_yes.yes, "Go on?")?;
    }
    let ids: Vec<TaskId> = submit(cluster)?.iter().map(|task| task.id).collect();
    let followed = follow(cluster, &ids, &how.follow, Until::Ended);
    // Some backups may have succeeded although others have failed.
    let tasks: Vec<Task> = ids.iter().filter_map(|id| cluster.task(*id).ok()).collect();
    if how.json {
        outln!("{}", serde_json::to_string(&tasks)?);
    } else {
        let results = tasks.iter().filter(|task| task.state == hafen_operations::tasks::TaskState::Succeeded);
        results
            .filter_map(|task| task.result.as_ref())
            .for_each(|result| outln!("{}.", printable(&result.message)));
    }
    followed.map(drop)
}
