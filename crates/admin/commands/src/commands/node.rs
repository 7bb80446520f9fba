//! `hafen node`.

use std::process::ExitCode;

use hafen_operations::HostMode;
use hafen_terminal::guard;

use super::editing::{cluster, guard_settings, print_note};
use crate::arguments::{ConnectionOptions, NodeCommand};
use crate::target;

pub(super) fn run(command: NodeCommand, connection: &ConnectionOptions) -> anyhow::Result<ExitCode> {
    let dry_run = matches!(command, NodeCommand::Standby { dry_run: true, .. });
    let (word, mode, node, assume_yes) = match command {
        NodeCommand::Drain(arguments) => return super::maintenance::drain(&arguments, connection),
        NodeCommand::Reboot(arguments) => return super::maintenance::reboot(&arguments, connection),
        NodeCommand::Standby { node, assume_yes, .. } => ("standby", HostMode::Standby, node, assume_yes),
        NodeCommand::Online { node, assume_yes } => ("online", HostMode::Online, node, assume_yes),
        NodeCommand::Maintenance { node, assume_yes } => {
            ("maintenance", HostMode::Maintenance, node, assume_yes)
        }
        NodeCommand::Cordon { node, assume_yes } => ("cordon", HostMode::Cordon, node, assume_yes),
        NodeCommand::Uncordon { node, assume_yes } => ("uncordon", HostMode::Uncordon, node, assume_yes),
        NodeCommand::Ready { node, assume_yes } => ("ready", HostMode::Ready, node, assume_yes),
    };
    let mut client = target::connect(connection)?;
    super::fence::check_host(&client.status()?, &node)?;
    let mut cluster = cluster(client, guard_settings(assume_yes.yes, &[]), &format!("node {word} {node}"));
    if dry_run {
        let ((), preview) = cluster.forecast(|draft| draft.set_host_mode(&[&node], mode))?;
        guard::lines(&preview).iter().for_each(|line| outln!("{line}"));
        outln!("Nothing was changed (--dry-run).");
        return Ok(ExitCode::SUCCESS);
    }
    cluster.set_host_mode(&[&node], mode)?;
    print_note(&mut cluster);
    match mode {
        HostMode::Standby => {
            outln!(
                "{node} is in standby until `hafen node online {node}`. Its resources are leaving it: `hafen status` shows when it is empty"
            );
            outln!(
                "A VM that loses its last target meanwhile is stopped. Only `hafen node drain {node}` keeps it running"
            );
        }
        HostMode::Online => outln!("{node} may carry resources again"),
        HostMode::Maintenance => {
            outln!("{node} is in maintenance: what runs there is left alone until `hafen node ready {node}`")
        }
        HostMode::Cordon => outln!(
            "{node} is cordoned until `hafen node uncordon {node}`. A VM goes there only if you move it, or as the last resort"
        ),
        HostMode::Uncordon => outln!("{node} is no longer cordoned"),
        HostMode::Ready => outln!("{node} is no longer in maintenance"),
    }
    Ok(ExitCode::SUCCESS)
}
