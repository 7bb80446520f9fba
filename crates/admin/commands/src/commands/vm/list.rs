//! `hafen vm list`.

use std::io::IsTerminal;

use hafen_api::ResourceState;
use hafen_operations::power::{VmListing, list_vms};

use super::configuration;
use crate::arguments::ConnectionOptions;
use crate::commands::alarm::utc;
use crate::commands::table::Column::{Left, Right};
use crate::target;

const HEAD: [&str; 11] =
    ["NAME", "STATE", "HOST", "MEMORY", "CPUS", "LIVE MIGRATION", "SINCE", "USES", "CPU", "TAGS", "BACKUP"];

pub(super) fn run(tags: &[String], json: bool, connection: &ConnectionOptions) -> anyhow::Result<()> {
    let mut client = target::connect(connection)?;
    let (cib, status) = (configuration(&mut client)?, client.brief_status()?);
    let mut vms = list_vms(&cib, &status);
    vms.retain(|vm| tags.is_empty() || tags.iter().any(|tag| vm.tags.contains(tag)));
    if json {
        outln!("{}", serde_json::to_string(&vms)?);
    } else {
        out!("{}", table(&vms, std::io::stdout().is_terminal()));
    }
    Ok(())
}

/// Formats the table. Scripts read its columns by position, so the tags and the last backup come last, and only if a VM has any.
fn table(vms: &[VmListing], at_terminal: bool) -> String {
    let has_backups = vms.iter().any(|vm| vm.last_backup_ms.is_some());
    let has_tags = vms.iter().any(|vm| !vm.tags.is_empty());
    let line = |[name, state, host, memory, cpus, live, since, used, load, tags, backup]: [String; 11]| {
        format!(
            "{} {} {} {} {}  {}  {} {} {}{}\n",
            Left(16).pad(name),
            Left(10).pad(state),
            Left(12).pad(host),
            Right(10).pad(memory),
            Right(4).pad(cpus),
            Left(14).pad(live),
            Left(23).pad(since),
            Right(10).pad(used),
            Right(5).pad(load),
            match (has_tags, has_backups) {
                (_, true) => format!("  {}  {backup}", Left(16).pad(tags)),
                (true, false) => format!("  {tags}"),
                (false, false) => String::new(),
            }
        )
    };
    let rows = std::iter::once(HEAD.map(str::to_owned)).chain(vms.iter().map(|vm| cells(vm, at_terminal)));
    let shut_down = vms.iter().filter(|vm| at_terminal && vm.stopped_by_guest);
    rows.map(line)
        .chain(shut_down.map(|vm| format!("{} was shut down from inside the guest.\n", vm.name)))
        .collect()
}

fn cells(vm: &VmListing, at_terminal: bool) -> [String; 11] {
    let or_dash = |known: Option<String>| known.unwrap_or_else(|| "-".to_owned());
    let mib = |mib: Option<u64>| or_dash(mib.map(|mib| format!("{mib} MiB")));
    let target = vm.migrates_to.iter().filter(|_| at_terminal).map(|host| format!(" > {host}"));
    let state =
        if vm.template && vm.state == ResourceState::Stopped { "template" } else { vm.state.as_str() };
    [
        vm.name.clone(),
        vm.impairment.map_or(state, |impairment| impairment.label()).to_owned(),
        std::iter::once(vm.hosts.join(",")).chain(target).collect(),
        mib(vm.memory_mib),
        or_dash(vm.cpus.map(|cpus| cpus.to_string())),
        if vm.live_migration { "yes" } else { "no" }.to_owned(),
        or_dash(vm.since_ms.map(utc)),
        mib(vm.used_memory_mib),
        or_dash(vm.cpu_percent.map(|percent| format!("{percent}%"))),
        or_dash((!vm.tags.is_empty()).then(|| Vec::from_iter(vm.tags.iter().map(String::as_str)).join(","))),
        or_dash(vm.last_backup_ms.map(|time_ms| crate::commands::backup::age(time_ms / 1000))),
    ]
}
