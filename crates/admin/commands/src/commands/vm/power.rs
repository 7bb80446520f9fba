//! The `hafen vm` commands that change the power state of VMs.

use hafen_api::tasks::{Task, TaskId, TaskState, Until};
use hafen_operations::power::PowerAction;
use hafen_operations::{Cluster, Failure, GUEST_FAILED, Problem, Switch, Urgency, health_problems, names};
use hafen_terminal::guard::{TerminalConsent, at_terminal};
use hafen_vm_config::{GuestShutdown, PauseReason};

use super::selected;
use crate::arguments::vm::power::{PowerCommand, PowerOptions, ShutdownReaction};
use crate::arguments::{ConnectionOptions, FollowOptions};
use crate::commands::editing::{confirm_or_decline, guard_settings, print_note};
use crate::commands::task::follow;

pub(super) fn run(command: PowerCommand, connection: &ConnectionOptions) -> anyhow::Result<()> {
    let (what, action, options, yes) = match command {
        PowerCommand::Start(options) => ("start", PowerAction::Start, options, false),
        PowerCommand::Stop { options, force: true, assume_yes, .. } => {
            ("stop --force", PowerAction::ForceOff, options, assume_yes.yes)
        }
        PowerCommand::Stop { options, until_boot, assume_yes, .. } => {
            return stop(&options, until_boot, assume_yes.yes, connection);
        }
        PowerCommand::Reboot(options) => ("reboot", PowerAction::Reboot, options, false),
        PowerCommand::Reset { options, assume_yes } => ("reset", PowerAction::Reset, options, assume_yes.yes),
        PowerCommand::Pause(options) => ("pause", PowerAction::Pause, options, false),
        PowerCommand::Resume(options) => ("resume", PowerAction::Resume, options, false),
        PowerCommand::OnShutdown { reaction, selection } => {
            let (mut cluster, vms) = selected(&selection, connection, "vm on-shutdown")?;
            return set_reaction(&mut cluster, &borrowed(&vms), reaction);
        }
    };
    let (cluster, vms) = selected(&options.selection, connection, &format!("vm {what}"))?;
    let vms = borrowed(&vms);
    let mut cluster = cluster.asking(TerminalConsent::with(guard_settings(yes, &vms)));
    if action == PowerAction::Start {
        cluster.switch(&vms, Switch::Start)?;
        await_switch(&mut cluster, &vms, action, &options.follow)?;
        return check_guests(&mut cluster, &vms);
    }
    if matches!(action, PowerAction::ForceOff | PowerAction::Reset) && at_terminal() && !yes {
        cluster.check_power(&vms, action)?;
        confirm_or_decline(false, &format!("Unsaved data in {} is lost. Go on?", names(&vms)))?;
    }
    let tasks = cluster.power(&vms, action)?;
    see_through(&mut cluster, &tasks, &options.follow)
}

/// Fails if a VM was active already with a failed guest that Hafen leaves as it is. A start does not change that.
fn check_guests(cluster: &mut Cluster, vms: &[&str]) -> anyhow::Result<()> {
    let Some(status) = cluster.running().ok().and_then(|client| client.brief_status().ok()) else {
        return Ok(());
    };
    let failed: Vec<String> = health_problems(&status, 0, None)
        .iter()
        .filter(|one| one.kind == GUEST_FAILED && one.urgency == Urgency::Human)
        .filter(|one| one.resource.as_deref().is_some_and(|vm| vms.contains(&vm)))
        .map(Problem::text_with_fix)
        .collect();
    anyhow::ensure!(failed.is_empty(), "a start does not restart a failed guest:\n  {}", failed.join("\n  "));
    Ok(())
}

fn borrowed(vms: &[String]) -> Vec<&str> {
    vms.iter().map(String::as_str).collect()
}

fn stop(
    options: &PowerOptions,
    until_boot: bool,
    yes: bool,
    connection: &ConnectionOptions,
) -> anyhow::Result<()> {
    let (cluster, vms) = selected(&options.selection, connection, "vm stop")?;
    let vms = borrowed(&vms);
    let mut cluster = cluster.asking(TerminalConsent::with(guard_settings(yes, &vms)));
    // The cluster never resumes a VM for its stop, since a pause may protect the disks from a second copy.
    let reports = cluster.running()?.brief_status().map(|status| status.resources).unwrap_or_default();
    let paused = reports.iter().filter(|one| one.paused.is_some() && vms.contains(&one.id.as_str()));
    let paused: Vec<_> = paused.map(|one| (one.id.as_str(), one.paused)).collect();
    for (vm, pause) in &paused {
        let after = if *pause == Some(PauseReason::DiskSwitch) {
            "the switch of its disk".to_owned()
        } else {
            format!("`hafen vm resume {vm}`")
        };
        eprintln!("warning: {vm} is paused, so it is powered off. After {after} it could shut down");
    }
    for report in reports.iter().filter(|one| vms.contains(&one.id.as_str())) {
        if let Some(target) = &report.migrates_to {
            eprintln!("note: {} is migrating to {target}, and stops when that has ended", report.id);
        }
    }
    confirm_or_decline(yes || paused.is_empty(), "Go on?")?;
    if until_boot {
        cluster.set_origin(format!("{} --until-boot", cluster.origin()));
        vms.iter().try_for_each(|vm| cluster.stop_until_boot(vm))?;
    } else {
        cluster.switch(&vms, Switch::Stop)?;
    }
    await_switch(&mut cluster, &vms, PowerAction::Stop, &options.follow)
}

/// Follows a start or stop that is configured. A script without --wait needs no task for that.
pub(super) fn await_switch(
    cluster: &mut Cluster,
    vms: &[&str],
    action: PowerAction,
    options: &FollowOptions,
) -> anyhow::Result<()> {
    print_note(cluster);
    if !options.wait && (options.detach || !at_terminal()) {
        return Ok(());
    }
    match cluster.submit_power(vms, action) {
        Ok(tasks) => see_through(cluster, &tasks, options),
        // The change itself is made, also in a cluster whose release has no tasks.
        Err(error @ (Failure::Daemon(_) | Failure::Unsupported { .. } | Failure::Task { .. }))
            if !options.wait =>
        {
            eprintln!("note: the change is made, but cannot be followed: {error}");
            Ok(())
        }
        Err(error) => Err(error.into()),
    }
}

fn see_through(cluster: &mut Cluster, tasks: &[Task], options: &FollowOptions) -> anyhow::Result<()> {
    let ids: Vec<TaskId> = tasks.iter().map(|task| task.id).collect();
    let succeeded = follow(cluster, &ids, options, Until::Ended)?
        .into_iter()
        .filter(|task| task.state == TaskState::Succeeded);
    succeeded.filter_map(|task| task.result).for_each(|result| outln!("{}", result.message));
    Ok(())
}

fn set_reaction(cluster: &mut Cluster, vms: &[&str], reaction: ShutdownReaction) -> anyhow::Result<()> {
    let (reaction, effect) = match reaction {
        ShutdownReaction::StayOff => (GuestShutdown::StayOff, "stays off"),
        ShutdownReaction::Restart => (GuestShutdown::Restart, "is started again"),
    };
    cluster.set_guest_shutdown(vms, reaction)?;
    print_note(cluster);
    vms.iter().for_each(|vm| outln!("{vm} {effect} when its guest shuts down."));
    Ok(())
}
