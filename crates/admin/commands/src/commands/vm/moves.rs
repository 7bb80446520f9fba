//! The `hafen vm` commands that move and restart VMs.

use std::process::ExitCode;
use std::time::{SystemTime, UNIX_EPOCH};

use clap::error::ErrorKind;
use hafen_operations::power::select_vms;
use hafen_operations::tasks::{Hold, Migrate, OnConflict, PlacedMove, Restart, Task, TaskState, Until};
use hafen_operations::{Cluster, Failure, Move, MoveMethod, MoveOptions, MovePreview};
use hafen_terminal::guard::{TerminalConsent, at_terminal};
use hafen_vm_config::{parse_until, virtual_machine};

use super::{cluster_of, configuration, selected};
use crate::arguments::vm::{MigrateOptions, MoveCommand};
use crate::arguments::{ConnectionOptions, FollowOptions};
use crate::commands::editing::{self, guard_settings};
use crate::commands::task::follow;
use crate::commands::vm_hosts;
use crate::exit::{self, WrongInput};
use crate::target;

pub(super) fn run(command: MoveCommand, connection: &ConnectionOptions) -> anyhow::Result<ExitCode> {
    match command {
        MoveCommand::Hosts { vm, json } => {
            vm_hosts::show(&mut cluster_of(&vm, connection, "vm hosts")?, &vm, json)?;
        }
        MoveCommand::Migrate(options) if options.clear => {
            if ends_with_host(&options.names, connection)? {
                let text = "--clear takes no host. See `hafen vm migrate --help`\n";
                return Ok(exit::usage(&clap::Error::raw(ErrorKind::ArgumentConflict, text)));
            }
            clear(&options, connection)?;
        }
        MoveCommand::Migrate(options) => match options.names.split_last() {
            Some((to, vms)) if !vms.is_empty() || !options.tags.is_empty() => {
                migrate(vms, to, &options, connection)?
            }
            _ => {
                let found = options.names.first().and_then(|vm| Some((vm, possible_hosts(vm, connection)?)));
                let hosts = match found {
                    Some((vm, hosts)) if hosts.len() == 1 => {
                        eprintln!("{} is the only host that can take {vm}", hosts[0]);
                        migrate(&options.names, &hosts[0], &options, connection)?;
                        return Ok(ExitCode::SUCCESS);
                    }
                    Some((vm, hosts)) if hosts.is_empty() => {
                        format!("No other host can take {vm} now, and `hafen vm hosts {vm}` shows why. ")
                    }
                    Some((vm, hosts)) => format!("{vm} can move to {}. ", hosts.join(" or ")),
                    None => String::new(),
                };
                let text = format!("the target host is missing. {hosts}See `hafen vm migrate --help`\n");
                return Ok(exit::usage(&clap::Error::raw(ErrorKind::MissingRequiredArgument, text)));
            }
        },
        MoveCommand::Restart { selection, assume_yes, following } => {
            let (cluster, vms) = selected(&selection, connection, "vm restart")?;
            let mut cluster = asking(cluster, &vms, assume_yes.yes);
            cluster.check_restarts(&vms)?;
            let task = cluster.submit(&Restart::all(vms), OnConflict::Refuse)?;
            follow_and_print(&mut cluster, &task, &following)?;
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// Returns the hosts that a VM can move to, or `None` if the cluster cannot tell.
fn possible_hosts(vm: &str, connection: &ConnectionOptions) -> Option<Vec<String>> {
    let all = cluster_of(vm, connection, "vm migrate").ok()?.destinations(vm).ok()?;
    let possible = all.into_iter().filter(|one| !one.runs_here && one.obstacles.is_empty());
    Some(possible.map(|one| one.host).collect())
}

/// Whether the last of several names is not that of a VM, as in `hafen vm migrate VM HOST --clear`.
fn ends_with_host(names: &[String], connection: &ConnectionOptions) -> anyhow::Result<bool> {
    let [_, .., last] = names else { return Ok(false) };
    Ok(virtual_machine(&configuration(&mut target::connect(connection)?)?, last).is_none())
}

fn asking(cluster: Cluster, vms: &[String], yes: bool) -> Cluster {
    let named: Vec<&str> = vms.iter().map(String::as_str).collect();
    cluster.asking(TerminalConsent::with(guard_settings(yes, &named)))
}

/// Opens the cluster, and returns the VMs that are named or have one of the tags. `last` ends the command in the history.
fn open(
    names: &[String],
    last: &str,
    options: &MigrateOptions,
    connection: &ConnectionOptions,
) -> anyhow::Result<(Cluster, Vec<String>)> {
    let mut client = target::connect(connection)?;
    let cib = configuration(&mut client)?;
    let vms = select_vms(&cib, names, &options.tags)?;
    let words: Vec<String> =
        names.iter().cloned().chain(options.tags.iter().map(|tag| format!("--tag {tag}"))).collect();
    let what = format!("vm migrate {} {last}", hafen_operations::names(&words).replace(", ", " "));
    let cluster = editing::cluster(client, guard_settings(false, &[]), &what);
    Ok((asking(cluster, &vms, options.assume_yes.yes), vms))
}

fn follow_and_print(cluster: &mut Cluster, task: &Task, following: &FollowOptions) -> anyhow::Result<()> {
    for task in follow(cluster, &[task.id], following, Until::Committed)? {
        if let (TaskState::Succeeded, Some(result)) = (task.state, task.result) {
            outln!("{}", result.message);
        }
    }
    Ok(())
}

fn migrate(
    names: &[String],
    to: &str,
    options: &MigrateOptions,
    connection: &ConnectionOptions,
) -> anyhow::Result<()> {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
    let now = i64::try_from(now).unwrap_or(i64::MAX);
    let until = options.until.as_deref().map(|text| parse_until(text, now)).transpose();
    let until = until.map_err(|error| WrongInput(format!("--until: {error}")))?;
    let (mut cluster, vms) = open(names, to, options, connection)?;
    let (mut moves, mut restarts) = (Vec::new(), false);
    for vm in &vms {
        let preview = cluster.preview_move(vm, to)?;
        let planned =
            cluster.planned_move(vm, to, &MoveOptions { until, keeps: true, ..MoveOptions::default() })?;
        cluster.check_move(vm, to)?;
        if options.once {
            must_last(vm, to, &preview)?;
        }
        if method_of(&preview) == Some(&MoveMethod::Restart) {
            eprintln!("warning: {vm} cannot migrate live. It is shut down, and started on {to}");
            restarts = true;
        }
        moves.push((planned, preview));
    }
    if restarts {
        editing::confirm_or_decline(options.assume_yes.yes, "Go on?")?;
    }
    if !options.once {
        return move_and_hold(&mut cluster, moves, to, &options.following);
    }
    cluster.confirm(|cib| {
        moves.iter().for_each(|(planned, _)| planned.put(cib));
        Ok(())
    })?;
    let request = Migrate::all(vms.iter().map(|vm| (vm.clone(), to.to_owned())).collect(), Hold::Once);
    let task = cluster.submit(&request, OnConflict::Refuse)?;
    vms.iter().for_each(|vm| outln!("{vm} goes to {to}, and is not held there"));
    follow_and_print(&mut cluster, &task, &options.following)
}

fn method_of(preview: &MovePreview) -> Option<&MoveMethod> {
    match preview {
        MovePreview::Yes(effects) => Some(&effects.way),
        MovePreview::Here | MovePreview::No(_) => None,
    }
}

/// Refuses a one-time move of a VM that would not arrive, or would leave again.
fn must_last(vm: &str, to: &str, preview: &MovePreview) -> Result<(), Failure> {
    let (resource, host) = (vm.to_owned(), to.to_owned());
    match preview {
        MovePreview::No(why) => Err(Failure::WouldNotArrive { resource, host, why: why.join(" ") }),
        MovePreview::Yes(effects) if !effects.leaves.is_empty() => {
            Err(Failure::WouldLeave { resource, host, why: effects.leaves.join(" ") })
        }
        MovePreview::Here | MovePreview::Yes(_) => Ok(()),
    }
}

/// Places the constraints at once, also while another task holds a VM. The task then only follows the moves.
fn move_and_hold(
    cluster: &mut Cluster,
    moves: Vec<(Move, MovePreview)>,
    to: &str,
    following: &FollowOptions,
) -> anyhow::Result<()> {
    let before = cluster.cib(true)?;
    cluster.change(|cib| {
        moves.iter().for_each(|(planned, _)| planned.put(cib));
        Ok::<_, Failure>(())
    })?;
    editing::print_note(cluster);
    for (Move { resource: vm, end, .. }, preview) in &moves {
        let end = end.clone().unwrap_or_else(|| format!("`hafen vm migrate {vm} --clear`"));
        if let MovePreview::No(why) = preview {
            outln!("{vm} cannot go to {to} now: {}", why.join(" "));
            outln!("The move holds until {end}: {vm} goes there as soon as that is possible");
        } else {
            outln!("{vm} goes to {to} and stays there until {end}");
        }
    }
    let has_progress = at_terminal() && moves.iter().any(|(_, preview)| method_of(preview).is_some());
    let placed = moves.into_iter().map(|(planned, preview)| PlacedMove {
        planned,
        is_once: false,
        is_live: method_of(&preview) == Some(&MoveMethod::Live),
    });
    let request = Migrate::placed(&before, placed.collect());
    // A daemon without tasks would leave the waiting to this process.
    if !following.wait && !cluster.runs_tasks().unwrap_or(false) {
        return Ok(());
    }
    match cluster.submit(&request, OnConflict::Queue) {
        Ok(task) if following.wait || following.detach || has_progress => {
            follow_and_print(cluster, &task, following)
        }
        Ok(_) => Ok(()),
        Err(failure) if following.wait => {
            Err(anyhow::Error::new(failure).context("the move is in effect, but cannot be followed"))
        }
        Err(failure) => {
            eprintln!("warning: the move is in effect, but no task follows it: {failure}");
            Ok(())
        }
    }
}

fn clear(options: &MigrateOptions, connection: &ConnectionOptions) -> anyhow::Result<()> {
    let (mut cluster, vms) = open(&options.names, "--clear", options, connection)?;
    let cleared = cluster.change(|cib| {
        Ok::<Vec<_>, Failure>(
            vms.iter().map(|vm| hafen_operations::clear_moves(cib, vm, None, None)).collect(),
        )
    })?;
    for (vm, ids) in vms.iter().zip(cleared) {
        match ids.as_slice() {
            [] => outln!("nothing is left over from moves of {vm}"),
            ids => outln!("removes {}", ids.join(", ")),
        }
    }
    editing::print_note(&mut cluster);
    Ok(())
}
