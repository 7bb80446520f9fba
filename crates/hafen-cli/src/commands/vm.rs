//! `hafen vm`.

use std::process::ExitCode;
use std::time::{SystemTime, UNIX_EPOCH};

use hafen_cib::Cib;
use hafen_client::Client;
use hafen_lab::{Lab, Layout, guests};
use hafen_operations::{Cluster, Prospect, Switch, Wish};
use hafen_protocol::client::Edit;
use hafen_vm::{VmDefinition, parse_until, virtual_machine, virtual_machines};

use super::editing::{self, manner};
use super::prospects;
use crate::arguments::{Connection, VmCommand, VmCreate};
use crate::exit::WrongInput;
use crate::target;

pub(super) fn run(command: VmCommand, connection: &Connection) -> anyhow::Result<ExitCode> {
    match command {
        VmCommand::Create(options) => create(&options, connection)?,
        VmCommand::Setup(arguments) => return super::vm_setup::run(arguments),
        VmCommand::Adopt { vm, drop_parameters } => {
            let mut cluster = cluster_of(&vm, connection, &format!("vm adopt {vm}"))?;
            super::vm_adopt::run(&mut cluster, &vm, drop_parameters)?;
        }
        VmCommand::List => list(connection)?,
        VmCommand::Start { vm } => switch(&vm, Switch::Start, "start", connection)?,
        VmCommand::Stop { vm } => switch(&vm, Switch::Stop, "stop", connection)?,
        VmCommand::Hosts { vm, json } => {
            prospects::show(&mut cluster_of(&vm, connection, "vm hosts")?, &vm, json)?;
        }
        VmCommand::Migrate { vm, clear: true, .. } => clear(&vm, connection)?,
        VmCommand::Migrate { vm, to, until, .. } => {
            migrate(&vm, &to.unwrap_or_default(), until.as_deref(), connection)?;
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// A change that is about no resource in particular.
pub(super) fn change(client: Client, edits: Vec<Edit>, what: &str) -> anyhow::Result<()> {
    editing::change(client, edits, manner(false, &[]), what)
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

fn create(options: &VmCreate, connection: &Connection) -> anyhow::Result<()> {
    let definition = definition(options, connection)?;
    // What is wrong by itself is said before anybody is asked.
    definition.check().map_err(|error| WrongInput(error.to_string()))?;
    let what = format!("vm create {}", options.name);
    let mut cluster = editing::cluster(target::connect(connection)?, manner(false, &[&options.name]), &what);
    cluster.create_machine(&definition)?;
    editing::tell(&mut cluster);
    outln!("{} is part of the cluster; the cluster starts it: look with `hafen status`", options.name);
    Ok(())
}

fn definition(options: &VmCreate, connection: &Connection) -> anyhow::Result<VmDefinition> {
    if options.lab_guest {
        let layout = Layout::chosen(connection.lab.as_deref());
        let lab = Lab::open(&layout)?;
        if !layout.guest().join("kernel").exists() {
            let text = "this lab has no guest's kernel: start it with `hafen lab up --guest FOLDER`";
            return Err(WrongInput(text.to_owned()).into());
        }
        guests::create_disk(lab.layout(), &options.name)?;
        return Ok(guests::definition(&layout, &options.name, options.memory));
    }
    let text = |path: &std::path::PathBuf| path.display().to_string();
    let mut definition = VmDefinition::new(&options.name, u64::from(options.memory));
    definition.cpus = options.cpus;
    definition.disks = options.disks.iter().map(text).collect();
    definition.kernel = options.kernel.as_ref().map(text);
    definition.initrd = options.initrd.as_ref().map(text);
    definition.append = options.append.clone();
    definition.serial = options.serial.as_ref().map(text);
    definition.migrate_dir = options.migrate_dir.as_ref().map(text);
    Ok(definition)
}

fn list(connection: &Connection) -> anyhow::Result<()> {
    let mut client = target::connect(connection)?;
    let machines = virtual_machines(&configuration(&mut client)?);
    let status = client.status()?;
    outln!("{:<16} {:<10} {:<12} {:>8} {:>4}  LIVE MIGRATION", "NAME", "STATE", "HOST", "MEMORY", "CPUS");
    for machine in machines {
        let report = status.resources.iter().find(|one| one.id == machine.id);
        let state = report.map_or("unknown", |report| report.state.as_str());
        let hosts = report.map(|report| report.hosts.join(",")).unwrap_or_default();
        let (memory, cpus) = match &machine.definition {
            Some(one) => (format!("{} MiB", one.memory_mib), one.cpus.to_string()),
            None => ("-".to_owned(), "-".to_owned()),
        };
        let live = if machine.allow_migrate { "yes" } else { "no" };
        outln!("{:<16} {state:<10} {hosts:<12} {memory:>8} {cpus:>4}  {live}", machine.id);
    }
    Ok(())
}

/// The cluster, to do something to a virtual machine that is there.
fn cluster_of(vm: &str, connection: &Connection, what: &str) -> anyhow::Result<Cluster> {
    let mut client = target::connect(connection)?;
    known(&configuration(&mut client)?, vm)?;
    Ok(editing::cluster(client, manner(false, &[vm]), what))
}

fn switch(vm: &str, to: Switch, what: &str, connection: &Connection) -> anyhow::Result<()> {
    let mut cluster = cluster_of(vm, connection, &format!("vm {what} {vm}"))?;
    cluster.switch(&[vm], to)?;
    editing::tell(&mut cluster);
    Ok(())
}

fn migrate(vm: &str, to: &str, until: Option<&str>, connection: &Connection) -> anyhow::Result<()> {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
    let now = i64::try_from(now).unwrap_or(i64::MAX);
    let until = until.map(|text| parse_until(text, now)).transpose();
    let until = until.map_err(|error| WrongInput(format!("--until: {error}")))?;
    let mut cluster = cluster_of(vm, connection, &format!("vm migrate {vm} {to}"))?;
    let prospect = cluster.prospect(vm, to)?;
    let made = cluster.move_to(vm, to, &Wish { until, keeps: true, ..Wish::default() })?;
    editing::tell(&mut cluster);
    let end = made.end.unwrap_or_else(|| format!("`hafen vm migrate {vm} --clear`"));
    match prospect {
        Prospect::No(why) => {
            outln!("{vm} cannot go to {to} now: {}", why.join(" "));
            outln!("The move holds until {end}: {vm} goes there as soon as that is possible");
        }
        Prospect::Here | Prospect::Yes(_) => outln!("{vm} goes to {to} and stays there until {end}"),
    }
    Ok(())
}

fn clear(vm: &str, connection: &Connection) -> anyhow::Result<()> {
    let mut cluster = cluster_of(vm, connection, &format!("vm migrate {vm} --clear"))?;
    match cluster.clear(vm, None)?.as_slice() {
        [] => outln!("nothing is left over from moves of {vm}"),
        ids => outln!("removes {}", ids.join(", ")),
    }
    editing::tell(&mut cluster);
    Ok(())
}
