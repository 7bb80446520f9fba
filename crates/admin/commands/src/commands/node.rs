//! `hafen node`.

use std::process::ExitCode;

use hafen_operations::HostMode;
use hafen_terminal::guard;

use super::editing::{cluster, manner, tell};
use crate::arguments::{Connection, NodeCommand};
use crate::target;

pub(super) fn run(command: NodeCommand, connection: &Connection) -> anyhow::Result<ExitCode> {
    let dry_run = matches!(command, NodeCommand::Standby { dry_run: true, .. });
    let (word, mode, node, assent) = match command {
        NodeCommand::Standby { node, assent, .. } => ("standby", HostMode::Standby, node, assent),
        NodeCommand::Online { node, assent } => ("online", HostMode::Online, node, assent),
        NodeCommand::Maintenance { node, assent } => ("maintenance", HostMode::Maintenance, node, assent),
        NodeCommand::Ready { node, assent } => ("ready", HostMode::Ready, node, assent),
    };
    let mut client = target::connect(connection)?;
    super::fence::known(&client.status()?, &node)?;
    let mut cluster = cluster(client, manner(assent.yes, &[]), &format!("node {word} {node}"));
    if dry_run {
        let ((), preview) = cluster.forecast(|draft| draft.set_host_mode(&[&node], mode))?;
        guard::lines(&preview).iter().for_each(|line| outln!("{line}"));
        outln!("Nothing was changed (--dry-run).");
        return Ok(ExitCode::SUCCESS);
    }
    cluster.set_host_mode(&[&node], mode)?;
    tell(&mut cluster);
    match mode {
        HostMode::Standby => {
            outln!(
                "{node} is in standby until `hafen node online {node}`. Its resources are leaving it: `hafen status` shows when it is empty"
            )
        }
        HostMode::Online => outln!("{node} may carry resources again"),
        HostMode::Maintenance => {
            outln!("{node} is in maintenance: what runs there is left alone until `hafen node ready {node}`")
        }
        HostMode::Ready => outln!("{node} is no longer in maintenance"),
    }
    Ok(ExitCode::SUCCESS)
}
