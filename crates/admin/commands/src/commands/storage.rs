//! `hafen storage`.

use std::process::ExitCode;

use hafen_api::{NodeState, ResourceState};
use hafen_operations::{CleanupScope, Cluster, Failure};
use hafen_site_config::{PoolKind, Site, Space, pools};
use hafen_storage::{drbd, growth, space, volumes};
use hafen_system::HostError;
use hafen_vm_definition::VmDefinition;
use serde::Serialize;

use super::editing::confirm_or_decline;
use super::setup::this_host;
use super::table::fitted;
use crate::arguments::{ConnectionOptions, StorageCommand};
use crate::exit::WrongInput;
use crate::target;

#[derive(Serialize)]
struct Row<'a> {
    name: &'a str,
    r#type: &'a str,
    path: String,
    #[serde(flatten)]
    space: Option<Space>,
    vms: Vec<String>,
    warning: Option<String>,
}

pub(super) fn run(command: StorageCommand, connection: &ConnectionOptions) -> anyhow::Result<ExitCode> {
    match command {
        StorageCommand::List { json } => list(json, connection),
        StorageCommand::Grow { pool } => grow(&pool, connection).map(|()| ExitCode::SUCCESS),
        StorageCommand::Unlock { vm } => unlock(&vm, connection).map(|()| ExitCode::SUCCESS),
        StorageCommand::Resolve { name, keep, assume_yes } => {
            let name = name
                .trim_start_matches("/dev/hafen/")
                .trim_start_matches("/dev/mapper/")
                .replacen('/', ".", 1);
            confirm_or_decline(
                assume_yes.yes,
                &format!("Keep the copy of {name} on {keep}, and lose what only the other host has written?"),
            )?;
            outln!("{}", drbd::resolve(&this_host()?, &name, &keep)?);
            Ok(ExitCode::SUCCESS)
        }
    }
}

fn grow(name: &str, connection: &ConnectionOptions) -> anyhow::Result<()> {
    let cib = Cluster::of_daemon(target::connect(connection)?).cib(false)?;
    let site = Site::stored(&cib).map_err(WrongInput)?.unwrap_or_default();
    let unknown = || WrongInput(format!("there is no pool '{name}'. `hafen storage list` shows the pools"));
    let pool = site.pools.get(name).ok_or_else(unknown)?;
    let PoolKind::Lvm { lun, .. } = &pool.kind else {
        let kind = pool.word();
        return Err(
            WrongInput(format!("{name} is of type {kind}. Only an lvm pool grows by this command")).into()
        );
    };
    let host = this_host()?;
    let measure = || {
        let hint = "Run the command on a host that is online";
        space(pool).map_err(|why| HostError::state(format!("the pool {name} {why} on this host"), hint))
    };
    let before = measure()?;
    growth::grow(&host, lun)?;
    let after = measure()?;
    let [old, new, free] = [before.size_mib, after.size_mib, after.free_mib].map(Space::words);
    if after.size_mib == before.size_mib {
        outln!("{name} has all of the LUN {lun} already: {new}. Enlarge the LUN on the SAN to get more.");
    } else {
        outln!("{name} has grown from {old} to {new}, and has {free} free.");
    }
    Ok(())
}

fn unlock(vm: &str, connection: &ConnectionOptions) -> anyhow::Result<()> {
    let mut cluster = Cluster::of_daemon(target::connect(connection)?);
    let (cib, status) = (cluster.cib(false)?, cluster.running()?.status()?);
    let report = status
        .resources
        .iter()
        .find(|one| one.id == vm)
        .ok_or_else(|| Failure::NoSuchResource(vm.to_owned()))?;
    if !report.hosts.is_empty() || report.state == ResourceState::Starting {
        return Err(HostError::state(
            format!("{vm} may be active, and needs its volumes"),
            "See `hafen status`",
        )
        .into());
    }
    if let Some(lost) = status.hosts.iter().find(|host| host.state == NodeState::Unclean) {
        let what = format!("{} is lost, and keeps its locks until it is fenced", lost.name);
        return Err(HostError::state(what, "See `hafen status`").into());
    }
    let guest = VmDefinition::stored(&cib, vm).and_then(Result::ok);
    let disks: Vec<String> =
        guest.into_iter().flat_map(|guest| guest.all_disks()).map(|disk| disk.source).collect();
    let mut failures = volumes::unlock(&this_host()?, vm, &disks)?;
    failures.retain(|(name, _)| {
        status.hosts.iter().any(|host| host.name == *name && host.state != NodeState::Offline)
    });
    if let Some((name, error)) = failures.first() {
        let fix = format!("If its storage hangs, use `hafen fence now {name}`");
        return Err(HostError::state(format!("{name} keeps the volumes of {vm}: {error}"), fix).into());
    }
    cluster.forget(Some(vm), &CleanupScope::default())?;
    outln!("No host holds the volumes of {vm} any more, and its failures are forgotten.");
    Ok(())
}

fn list(json: bool, connection: &ConnectionOptions) -> anyhow::Result<ExitCode> {
    let mut cluster = Cluster::of_daemon(target::connect(connection)?);
    let (cib, reported) = (cluster.cib(false)?, hafen_operations::pool_spaces(&cluster.running()?.status()?));
    let (site, may_measure) =
        (Site::stored(&cib).map_err(WrongInput)?.unwrap_or_default(), this_host().is_ok());
    let rows = site.pools.iter().map(|(name, pool)| {
        // Fall back to the reported space: a host in standby has no active pools to measure.
        let space = may_measure.then(|| space(pool).ok()).flatten().or(reported.get(name).copied());
        let warning = space.and_then(|space| space.warning(name, pool)).map(|(what, _)| what);
        Row {
            name,
            r#type: pool.word(),
            path: pool.folder(),
            space,
            vms: pools::users(&cib, &pool.folder()),
            warning,
        }
    });
    let rows: Vec<Row<'_>> = rows.collect();
    if json {
        outln!("{}", serde_json::to_string_pretty(&rows)?);
    } else if rows.is_empty() {
        outln!("There are no pools. Add a section [pool.NAME] to the site file.");
    } else {
        print(&rows);
    }
    Ok(ExitCode::SUCCESS)
}

fn print(rows: &[Row<'_>]) {
    let cells = |row: &Row<'_>| {
        let sizes = row.space.map(|space| {
            [
                Space::words(space.size_mib),
                Space::words(space.free_mib),
                format!("{} %", space.used_percent()),
            ]
        });
        let [size, free, used] = sizes.unwrap_or_else(|| ["-"; 3].map(str::to_owned));
        [row.name.to_owned(), row.r#type.to_owned(), size, free, used, row.path.clone(), row.vms.join(", ")]
    };
    let heads = ["POOL", "TYPE", "SIZE", "FREE", "USED", "PATH", "VMS"].map(str::to_owned);
    let table: Vec<[String; 7]> = [heads].into_iter().chain(rows.iter().map(cells)).collect();
    fitted(&table).iter().for_each(|line| outln!("{line}"));
    rows.iter().filter_map(|row| row.warning.as_ref()).for_each(|what| outln!("WARNING: {what}."));
}
