//! `hafen vm`.

pub(super) mod adopt;
mod affinity;
mod consoles;
mod create;
mod devices;
mod health;
mod import;
mod labels;
mod lifecycle;
mod list;
mod monitor;
mod moves;
mod power;
pub(super) mod restore;
mod setup;
mod snapshot;

use std::process::ExitCode;

use hafen_api::Edit;
use hafen_cib::Cib;
use hafen_client::Client;
use hafen_operations::power::select_vms;
use hafen_operations::{Cluster, names};

use super::editing::{self, guard_settings};
use crate::arguments::vm::VmSelection;
use crate::arguments::{ConnectionOptions, VmCommand};
use crate::target;

pub(super) fn run(command: VmCommand, connection: &ConnectionOptions) -> anyhow::Result<ExitCode> {
    match command {
        VmCommand::Lifecycle(command) => lifecycle::run(command, connection)?,
        VmCommand::Console { vm } => consoles::serial(&vm, connection)?,
        VmCommand::Screen { vm, port } => consoles::screen(&vm, port.unwrap_or(0), connection)?,
        VmCommand::Setup(arguments) => return setup::run(arguments),
        VmCommand::Adopt { vm, drop_parameters } => {
            let mut cluster = cluster_of(&vm, connection, &format!("vm adopt {vm}"))?;
            adopt::run(&mut cluster, &vm, drop_parameters)?;
        }
        VmCommand::List { tags, json } => list::run(&tags, json, connection)?,
        VmCommand::Devices(command) => devices::run(command, connection)?,
        VmCommand::Power(command) => power::run(command, connection)?,
        VmCommand::Affinity(command) => affinity::run(command, connection)?,
        VmCommand::Health(command) => health::run(command, connection)?,
        VmCommand::Monitor(arguments) => monitor::run(arguments, connection)?,
        VmCommand::Move(command) => return moves::run(command, connection),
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
    select_vms(cib, &[vm.to_owned()], &[])?;
    Ok(())
}

/// Opens the cluster for a command on a VM. Fails if the VM does not exist.
fn cluster_of(vm: &str, connection: &ConnectionOptions, what: &str) -> anyhow::Result<Cluster> {
    let mut client = target::connect(connection)?;
    known(&configuration(&mut client)?, vm)?;
    Ok(editing::cluster(client, guard_settings(false, &[vm]), what))
}

/// Opens the cluster for a command on several VMs, and returns their names. Fails if one does not exist.
fn selected(
    selection: &VmSelection,
    connection: &ConnectionOptions,
    what: &str,
) -> anyhow::Result<(Cluster, Vec<String>)> {
    let mut client = target::connect(connection)?;
    let vms = select_vms(&configuration(&mut client)?, &selection.vms, &selection.tags)?;
    let named: Vec<&str> = vms.iter().map(String::as_str).collect();
    let what = format!("{what} {}", names(&vms));
    Ok((editing::cluster(client, guard_settings(false, &named), &what), vms))
}
