//! `hafen vm disk`, `hafen vm nic`, `hafen vm cd` and `hafen vm tpm`.

use hafen_operations::{
    CardListing, Cluster, DeviceSpec, DiskSpec, DriveListing, Pending, Storage, TpmChange,
};
use hafen_vm_config::format_mib;
use hafen_vm_definition::{CardChange, DriveChange, DriveKind};

use super::cluster_of;
use super::create::{absolute_disk, cd_source, storage};
use super::lifecycle::{absolute, change, change_with};
use crate::arguments::vm::devices::{
    CdCommand, DeviceCommand, DeviceList, DiskCommand, DiskImport, NicCommand, NicSet, TpmCommand,
};
use crate::arguments::{ConnectionOptions, PreviewOptions};
use crate::commands::editing::confirm_data_loss;
use crate::commands::table::fitted;

pub(super) fn run(command: DeviceCommand, connection: &ConnectionOptions) -> anyhow::Result<()> {
    match command {
        DeviceCommand::Disk(command) => disk(command, connection),
        DeviceCommand::Snapshot(command) => super::snapshot::run(command, connection),
        DeviceCommand::Nic(command) => nic(command, connection),
        DeviceCommand::Cd(command) => cd(command, connection),
        DeviceCommand::Tpm(command) => tpm(command, connection),
    }
}

fn tpm(command: TpmCommand, connection: &ConnectionOptions) -> anyhow::Result<()> {
    let (vm, verb, spec, how) = match command {
        TpmCommand::Add { vm, state, pool, folder, how } => {
            let storage = Storage { folder: folder.map(absolute).transpose()?, pool, is_thin: false };
            (vm, "tpm add", TpmChange::Add { storage, state: state.map(absolute).transpose()? }, how)
        }
        TpmCommand::Remove { vm, how } => (vm, "tpm remove", TpmChange::Remove, how),
    };
    change(&vm, verb, &how, connection, |cluster| cluster.prepare_tpm_change(&vm, &spec, how.restrict))
}

fn apply(
    vm: &str,
    verb: &str,
    spec: &DeviceSpec,
    how: &PreviewOptions,
    connection: &ConnectionOptions,
) -> anyhow::Result<()> {
    let prepare = |cluster: &mut Cluster| cluster.prepare_device_change(vm, spec, how.restrict);
    if matches!(spec, DeviceSpec::RemoveDrive { deletes: true, .. }) {
        change_with(vm, verb, how, connection, confirm_data_loss, prepare)
    } else {
        change(vm, verb, how, connection, prepare)
    }
}

fn disk(command: DiskCommand, connection: &ConnectionOptions) -> anyhow::Result<()> {
    let kind = DriveKind::Disk;
    match command {
        DiskCommand::List(options) => list_drives(&options, kind, connection),
        DiskCommand::Add { vm, disk, discard, how, storage: options } => {
            let disk = DiskSpec { discard, ..absolute_disk(&disk)? };
            apply(
                &vm,
                "disk add",
                &DeviceSpec::AddDisk { disk, storage: storage(&options)? },
                &how,
                connection,
            )
        }
        DiskCommand::Import(DiskImport {
            vm,
            file,
            source_format,
            format,
            size,
            bus,
            discard,
            how,
            storage: options,
        }) => {
            let disk = DiskSpec { mib: size, format, bus, discard, ..DiskSpec::default() };
            let (path, storage) = (absolute(file)?, storage(&options)?);
            change(&vm, "disk import", &how, connection, |cluster| {
                cluster.prepare_disk_import(
                    &vm,
                    (None, path.as_str(), source_format),
                    (disk, storage),
                    how.restrict,
                )
            })
        }
        DiskCommand::Set { vm, disk, size: Some(mib), how, .. } => {
            let disk = disk.map(|name| name.to_ascii_lowercase());
            change(&vm, "disk set", &how, connection, |cluster| {
                cluster.prepare_growth(&vm, disk.as_deref(), mib)
            })
        }
        DiskCommand::Set { vm, disk, bus, discard, boot_order, how, size: None } => {
            let change = DriveChange { bus, discard, boot_order, ..DriveChange::default() };
            apply(&vm, "disk set", &DeviceSpec::SetDrive { kind, drive: disk, change }, &how, connection)
        }
        DiskCommand::Move { vm, disk, pool, how } => {
            super::snapshot::move_disk(&vm, (disk, pool), how, connection)
        }
        DiskCommand::Remove { vm, disk, delete, how } => apply(
            &vm,
            "disk remove",
            &DeviceSpec::RemoveDrive { kind, drive: Some(disk), deletes: delete },
            &how,
            connection,
        ),
    }
}

/// The value of `--bridge` may have the options that it has for a new card. The separate options win.
fn card_change(options: &NicSet) -> CardChange {
    let card = options.bridge.as_ref();
    CardChange {
        bridge: card.map(|card| card.bridge.clone()),
        vlan: options.vlan.map(|tag| tag.0).or(card.and_then(|card| card.vlan).map(Some)),
        model: options.model.or(card.and_then(|card| card.model)),
        mac: options.mac.clone().or_else(|| card?.mac.clone()),
        is_down: options.link.map(|is_up| !is_up).or(card.filter(|card| card.is_down).map(|_| true)),
    }
}

fn nic(command: NicCommand, connection: &ConnectionOptions) -> anyhow::Result<()> {
    match command {
        NicCommand::List(DeviceList { vm, json }) => {
            let cards = cluster_of(&vm, connection, "vm nic list")?.list_cards(&vm)?;
            let lines = if json { vec![serde_json::to_string(&cards)?] } else { card_table(&cards) };
            lines.iter().for_each(|line| outln!("{line}"));
            Ok(())
        }
        NicCommand::Add { vm, card, how } => {
            apply(&vm, "nic add", &DeviceSpec::AddCard(card), &how, connection)
        }
        NicCommand::Set(options) => {
            let spec = DeviceSpec::SetCard { card: options.card.clone(), change: card_change(&options) };
            apply(&options.vm, "nic set", &spec, &options.how, connection)
        }
        NicCommand::Remove { vm, card, how } => {
            apply(&vm, "nic remove", &DeviceSpec::RemoveCard { card }, &how, connection)
        }
    }
}

fn cd(command: CdCommand, connection: &ConnectionOptions) -> anyhow::Result<()> {
    let (kind, source) =
        (DriveKind::Cd, |medium: Option<String>| medium.as_deref().map(cd_source).transpose());
    match command {
        CdCommand::List(options) => list_drives(&options, kind, connection),
        CdCommand::Add { vm, medium, bus, how } => {
            apply(&vm, "cd add", &DeviceSpec::AddCd { medium: source(medium)?, bus }, &how, connection)
        }
        CdCommand::Set { vm, boot_order: boot_order @ Some(_), drive, how, .. } => {
            let change = DriveChange { boot_order, ..DriveChange::default() };
            apply(&vm, "cd set", &DeviceSpec::SetDrive { kind, drive, change }, &how, connection)
        }
        CdCommand::Set { vm, medium, drive, force, how, .. } => apply(
            &vm,
            "cd set",
            &DeviceSpec::SetMedium { drive, medium: source(medium)?, is_forced: force },
            &how,
            connection,
        ),
        CdCommand::Remove { vm, drive, how } => apply(
            &vm,
            "cd remove",
            &DeviceSpec::RemoveDrive { kind, drive, deletes: false },
            &how,
            connection,
        ),
    }
}

fn list_drives(options: &DeviceList, kind: DriveKind, connection: &ConnectionOptions) -> anyhow::Result<()> {
    let drives =
        cluster_of(&options.vm, connection, &format!("vm {kind} list"))?.list_drives(&options.vm, kind)?;
    let lines = match kind {
        _ if options.json => vec![serde_json::to_string(&drives)?],
        DriveKind::Disk => disk_table(&drives),
        DriveKind::Cd => cd_table(&drives),
    };
    lines.iter().for_each(|line| outln!("{line}"));
    Ok(())
}

fn cell(value: Option<impl ToString>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| hafen_cib::text::printable(&value.to_string()))
}

fn next_start(pending: Option<Pending>) -> String {
    cell(pending.map(|pending| match pending {
        Pending::Add => "added",
        Pending::Change => "changed",
        Pending::Remove => "removed",
    }))
}

fn table<const N: usize>(head: [&str; N], rows: impl Iterator<Item = [String; N]>) -> Vec<String> {
    fitted(&std::iter::once(head.map(str::to_owned)).chain(rows).collect::<Vec<_>>())
}

fn disk_table(disks: &[DriveListing]) -> Vec<String> {
    let row = |disk: &DriveListing| {
        [
            disk.name.clone(),
            cell(disk.size_mib.map(format_mib)),
            disk.format.clone(),
            disk.bus.clone(),
            if disk.discard { "on" } else { "off" }.to_owned(),
            cell(disk.boot_order),
            next_start(disk.pending),
            cell(disk.source.as_ref()),
        ]
    };
    table(["NAME", "SIZE", "FORMAT", "BUS", "DISCARD", "BOOT", "NEXT START", "SOURCE"], disks.iter().map(row))
}

fn cd_table(drives: &[DriveListing]) -> Vec<String> {
    let row = |drive: &DriveListing| {
        [
            drive.name.clone(),
            drive.bus.clone(),
            cell(drive.boot_order),
            next_start(drive.pending),
            cell(drive.source.as_ref()),
        ]
    };
    table(["NAME", "BUS", "BOOT", "NEXT START", "CD"], drives.iter().map(row))
}

fn card_table(cards: &[CardListing]) -> Vec<String> {
    let row = |card: &CardListing| {
        [
            cell(card.number),
            cell(card.mac.as_ref()),
            cell(card.bridge.as_ref()),
            cell(card.vlan),
            cell(card.model.as_ref()),
            if card.link_up { "up" } else { "down" }.to_owned(),
            next_start(card.pending),
        ]
    };
    table(["NUMBER", "MAC", "BRIDGE", "VLAN", "MODEL", "LINK", "NEXT START"], cards.iter().map(row))
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct CommandLine {
        #[command(subcommand)]
        command: DeviceCommand,
    }

    fn parsed(line: &str) -> Option<DeviceCommand> {
        CommandLine::try_parse_from(std::iter::once("vm").chain(line.split(' ')))
            .ok()
            .map(|line| line.command)
    }

    #[test]
    fn a_card_keeps_what_is_not_given() {
        let change = |options: &str| match parsed(&format!("nic set web 1 {options}")) {
            Some(DeviceCommand::Nic(NicCommand::Set(options))) => card_change(&options),
            other => panic!("{options}: {other:?}"),
        };
        let (bridge, unchanged) = (Some("br1".to_owned()), CardChange::default);
        assert_eq!(change("--bridge br1"), CardChange { bridge: bridge.clone(), ..unchanged() });
        assert_eq!(change("--bridge br1,vlan=7"), CardChange { bridge, vlan: Some(Some(7)), ..unchanged() });
        assert_eq!(
            change("--vlan None --link UP"),
            CardChange { vlan: Some(None), is_down: Some(false), ..unchanged() }
        );
    }

    #[test]
    fn a_change_needs_exactly_one_meaning() {
        for line in [
            "cd set web",
            "cd set web a.iso --eject",
            "disk set web vda",
            "disk set web --size 9G --bus sata",
            "disk set web --size +1G",
            "nic set web 1",
            "nic set web 1 --vlan 4095",
        ] {
            assert!(parsed(line).is_none(), "{line}");
        }
        assert!(parsed("cd set web --eject --force").is_some_and(|command| command.changes_anything()));
        assert!(parsed("disk list web --json").is_some_and(|command| !command.changes_anything()));
    }
}
