//! `hafen vm snapshot` and `hafen vm disk move`.

use hafen_cib::text::printable;
use hafen_operations::{Cluster, LayerSpec, SnapshotListing, snapshots_of};

use super::cluster_of;
use super::lifecycle::{absolute, change, change_with};
use crate::arguments::ConnectionOptions;
use crate::arguments::vm::devices::DeviceList;
use crate::arguments::vm::snapshot::{LayerOptions, NamedSnapshot, SnapshotCommand};
use crate::commands::alarm::utc;
use crate::commands::editing::confirm_data_loss;
use crate::commands::table::fitted;

pub(super) fn run(command: SnapshotCommand, connection: &ConnectionOptions) -> anyhow::Result<()> {
    let (vm, verb, spec, how) = match command {
        SnapshotCommand::List(options) => return list(&options, connection),
        SnapshotCommand::Create { snapshot: NamedSnapshot { vm, name, how }, description } => {
            let description = description.unwrap_or_default();
            (vm, "snapshot create", LayerSpec::CreateSnapshot { name, description }, how)
        }
        SnapshotCommand::Revert(NamedSnapshot { vm, name, how }) => {
            (vm, "snapshot revert", LayerSpec::RevertSnapshot { name }, how)
        }
        SnapshotCommand::Delete(NamedSnapshot { vm, name, how }) => {
            (vm, "snapshot delete", LayerSpec::DeleteSnapshot { name }, how)
        }
    };
    let prepare = |cluster: &mut Cluster| cluster.prepare_layer_change(&vm, &spec);
    if matches!(spec, LayerSpec::CreateSnapshot { .. }) {
        change(&vm, verb, &how.into(), connection, prepare)
    } else {
        change_with(&vm, verb, &how.into(), connection, confirm_data_loss, prepare)
    }
}

pub(super) fn move_disk(
    vm: &str,
    (disk, pool): (String, String),
    how: LayerOptions,
    connection: &ConnectionOptions,
) -> anyhow::Result<()> {
    let spec = LayerSpec::MoveDisk { disk, pool: if pool.contains('/') { absolute(pool)? } else { pool } };
    change(vm, "disk move", &how.into(), connection, |cluster| cluster.prepare_layer_change(vm, &spec))
}

fn list(DeviceList { vm, json }: &DeviceList, connection: &ConnectionOptions) -> anyhow::Result<()> {
    let snapshots = snapshots_of(&cluster_of(vm, connection, "vm snapshot list")?.cib(false)?, vm)?;
    let row = |one: &SnapshotListing| {
        [
            printable(&one.name),
            utc(one.created.saturating_mul(1000)),
            one.state.as_str().to_owned(),
            if one.quiesced { "yes" } else { "no" }.to_owned(),
            printable(&one.disks.join(",")),
            printable(&one.description),
        ]
    };
    let head = ["NAME", "CREATED", "STATE", "QUIESCED", "DISKS", "DESCRIPTION"].map(str::to_owned);
    let lines = match &snapshots[..] {
        all if *json => vec![serde_json::to_string(all)?],
        [] => vec![format!("{vm} has no snapshots.")],
        all => fitted(&Vec::from_iter(std::iter::once(head).chain(all.iter().map(row)))),
    };
    lines.iter().for_each(|line| outln!("{line}"));
    Ok(())
}
