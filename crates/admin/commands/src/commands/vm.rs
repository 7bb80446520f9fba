//! `hafen vm`.

pub(super) mod adopt;
mod consoles;
mod lifecycle;
mod setup;

use std::process::ExitCode;
use std::time::{SystemTime, UNIX_EPOCH};

use hafen_api::{Edit, ResourceState};
use hafen_cib::Cib;
use hafen_client::Client;
use hafen_operations::{Cluster, MoveMethod, MoveOptions, MovePreview, Resize, Switch};
use hafen_terminal::guard::TerminalConsent;
use hafen_vm_config::{parse_until, virtual_machine, virtual_machines};
use hafen_vm_definition::VmDefinition;

use super::alarm::utc;
use super::editing::{self, guard_settings};
use super::table::Column::{Left, Right};
use super::vm_hosts;
use crate::arguments::{ConnectionOptions, VmCommand};
use crate::exit::WrongInput;
use crate::target;

pub(super) fn run(command: VmCommand, connection: &ConnectionOptions) -> anyhow::Result<ExitCode> {
    match command {
        VmCommand::Create(options) => lifecycle::create(&options, connection)?,
        VmCommand::Import { guests, how, .. } => lifecycle::import(&guests, &how, connection)?,
        VmCommand::Show { vm, history } => lifecycle::show(&vm, history, connection)?,
        VmCommand::Edit { vm, file, how } => lifecycle::edit(&vm, file.as_deref(), &how, connection)?,
        VmCommand::Resize { vm, disk: Some((name, mib)), how, .. } => {
            lifecycle::change(&vm, "resize", &how, connection, |cluster| {
                cluster.prepare_growth(&vm, name.as_deref(), mib)
            })?;
        }
        VmCommand::Resize { vm, memory, max_memory, cpus, how, .. } => {
            let sizes = Resize { memory_mib: memory, max_memory_mib: max_memory, cpus };
            lifecycle::change(&vm, "resize", &how, connection, |cluster| {
                cluster.prepare_resize(&vm, sizes, how.restrict)
            })?;
        }
        VmCommand::Accept { vm, how } => {
            lifecycle::change(&vm, "accept", &how, connection, |cluster| {
                cluster.prepare_accept(&vm, how.restrict)
            })?;
        }
        VmCommand::Resolve { vm, keep, how } => lifecycle::resolve(&vm, &keep, &how, connection)?,
        VmCommand::Clone { vm, name, storage, how } => {
            lifecycle::clone(&vm, &name, &storage, &how, connection)?
        }
        VmCommand::Delete { vm, delete_disks, keep_disks, dry_run, assume_yes } => {
            lifecycle::delete(
                &vm,
                (delete_disks || keep_disks).then_some(delete_disks),
                assume_yes.yes,
                dry_run,
                connection,
            )?;
        }
        VmCommand::Console { vm } => consoles::serial(&vm, connection)?,
        VmCommand::Screen { vm, port } => consoles::screen(&vm, port.unwrap_or(0), connection)?,
        VmCommand::Setup(arguments) => return setup::run(arguments),
        VmCommand::Adopt { vm, drop_parameters } => {
            let mut cluster = cluster_of(&vm, connection, &format!("vm adopt {vm}"))?;
            adopt::run(&mut cluster, &vm, drop_parameters)?;
        }
        VmCommand::List => list(connection)?,
        VmCommand::Start { vm } => switch(&vm, Switch::Start, "start", connection)?,
        VmCommand::Stop { vm, until_boot: true } => {
            cluster_of(&vm, connection, &format!("vm stop {vm} --until-boot"))?.stop_until_boot(&vm)?;
        }
        VmCommand::Stop { vm, .. } => switch(&vm, Switch::Stop, "stop", connection)?,
        VmCommand::Hosts { vm, json } => {
            vm_hosts::show(&mut cluster_of(&vm, connection, "vm hosts")?, &vm, json)?;
        }
        VmCommand::Migrate { vm, clear: true, .. } => clear(&vm, connection)?,
        VmCommand::Migrate { vm, to, until, assume_yes, .. } => {
            migrate(&vm, &to.unwrap_or_default(), until.as_deref(), assume_yes.yes, connection)?;
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// Applies edits for a command that names no particular resource.
pub(super) fn change(client: Client, edits: Vec<Edit>, what: &str) -> anyhow::Result<()> {
    editing::change(client, edits, guard_settings(false, &[]), what)
}

fn configuration(client: &mut Client) -> anyhow::Result<Cib> {
    let xml = client.cib(false)?;
    Cib::parse(&xml).map_err(|error| anyhow::anyhow!("the daemon's configuration cannot be read: {error}"))
}

fn known(cib: &Cib, vm: &str) -> anyhow::Result<()> {
    if virtual_machine(cib, vm).is_some() {
        return Ok(());
    }
    let names: Vec<String> = virtual_machines(cib).into_iter().map(|one| one.id).collect();
    let names = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
    Err(WrongInput(format!("there is no virtual machine '{vm}': there are {names}")).into())
}

fn list(connection: &ConnectionOptions) -> anyhow::Result<()> {
    let mut client = target::connect(connection)?;
    let (cib, status) = (configuration(&mut client)?, client.status()?);
    let row = |[name, state, host, memory, cpus, live, since, used, load]: [&str; 9]| {
        outln!(
            "{} {} {} {} {}  {}  {} {} {}",
            Left(16).pad(name),
            Left(10).pad(state),
            Left(12).pad(host),
            Right(10).pad(memory),
            Right(4).pad(cpus),
            Left(14).pad(live),
            Left(23).pad(since),
            Right(10).pad(used),
            Right(5).pad(load)
        );
    };
    row(["NAME", "STATE", "HOST", "MEMORY", "CPUS", "LIVE MIGRATION", "SINCE", "USES", "CPU"]);
    for vm in virtual_machines(&cib) {
        let report = status.resources.iter().find(|one| one.id == vm.id);
        let state = report.map_or(ResourceState::Unknown, |report| report.resource_state());
        let hosts = report.map(|report| report.hosts.join(",")).unwrap_or_default();
        let stored = VmDefinition::stored(&cib, &vm.id)
            .and_then(Result::ok)
            .map(|one| (one.sizes.memory_mib, one.sizes.cpus));
        let sizes = stored.or(vm.definition.map(|one| (one.memory_mib, one.cpus.into())));
        let [memory, cpus, since, used, load] = [
            sizes.map(|(mib, _)| format!("{mib} MiB")),
            sizes.map(|(_, cpus)| cpus.to_string()),
            report.and_then(|one| one.since_ms).map(utc),
            report.and_then(|one| one.memory_mib).map(|mib| format!("{mib} MiB")),
            report.and_then(|one| one.cpu_percent).map(|percent| format!("{percent}%")),
        ]
        .map(|known| known.unwrap_or_else(|| "-".to_owned()));
        let live = if vm.allow_migrate { "yes" } else { "no" };
        row([&vm.id, state.as_str(), &hosts, &memory, &cpus, live, &since, &used, &load]);
    }
    Ok(())
}

/// Opens the cluster for a command on a VM. Fails if the VM does not exist.
fn cluster_of(vm: &str, connection: &ConnectionOptions, what: &str) -> anyhow::Result<Cluster> {
    let mut client = target::connect(connection)?;
    known(&configuration(&mut client)?, vm)?;
    Ok(editing::cluster(client, guard_settings(false, &[vm]), what))
}

fn switch(vm: &str, to: Switch, what: &str, connection: &ConnectionOptions) -> anyhow::Result<()> {
    let mut cluster = cluster_of(vm, connection, &format!("vm {what} {vm}"))?;
    cluster.switch(&[vm], to)?;
    editing::print_note(&mut cluster);
    Ok(())
}

fn migrate(
    vm: &str,
    to: &str,
    until: Option<&str>,
    yes: bool,
    connection: &ConnectionOptions,
) -> anyhow::Result<()> {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
    let now = i64::try_from(now).unwrap_or(i64::MAX);
    let until = until.map(|text| parse_until(text, now)).transpose();
    let until = until.map_err(|error| WrongInput(format!("--until: {error}")))?;
    let cluster = cluster_of(vm, connection, &format!("vm migrate {vm} {to}"))?;
    let mut cluster = cluster.asking(TerminalConsent::with(guard_settings(yes, &[vm])));
    let move_preview = cluster.preview_move(vm, to)?;
    if matches!(&move_preview, MovePreview::Yes(outcome) if outcome.way == MoveMethod::Restart) {
        cluster.check_move(vm, to)?;
        eprintln!("warning: {vm} cannot migrate live. It is shut down, and started on {to}");
        editing::confirm_or_decline(yes, "Go on?")?;
    }
    let made = cluster.move_to(vm, to, &MoveOptions { until, keeps: true, ..MoveOptions::default() })?;
    editing::print_note(&mut cluster);
    let end = made.end.unwrap_or_else(|| format!("`hafen vm migrate {vm} --clear`"));
    match move_preview {
        MovePreview::No(why) => {
            outln!("{vm} cannot go to {to} now: {}", why.join(" "));
            outln!("The move holds until {end}: {vm} goes there as soon as that is possible");
        }
        MovePreview::Here | MovePreview::Yes(_) => outln!("{vm} goes to {to} and stays there until {end}"),
    }
    Ok(())
}

fn clear(vm: &str, connection: &ConnectionOptions) -> anyhow::Result<()> {
    let mut cluster = cluster_of(vm, connection, &format!("vm migrate {vm} --clear"))?;
    match cluster.clear(vm, None)?.as_slice() {
        [] => outln!("nothing is left over from moves of {vm}"),
        ids => outln!("removes {}", ids.join(", ")),
    }
    editing::print_note(&mut cluster);
    Ok(())
}
