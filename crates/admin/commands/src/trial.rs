//! With `CIB_file` or `CIB_shadow`, Pacemaker's tools work on a file. The user then expects a trial, so `hafen` refuses commands
//! that would change the running cluster.

use std::path::PathBuf;

use crate::arguments::backup::{BackupCommand, ScheduleCommand, TargetCommand};
use crate::arguments::vm::affinity::AffinityCommand;
use crate::arguments::vm::health::HealthCommand;
use crate::arguments::vm::{LifecycleCommand, MoveCommand};
use crate::arguments::{
    AlertCommand, ApiTokenCommand, Command, ConfigCommand, FenceCommand, ImageCommand, SiteCommand,
    StorageCommand, SwitchOverCommand, TaskCommand, UserCommand, VmCommand,
};
use crate::exit::WrongInput;

const FILE_VARIABLE: &str = "CIB_file";
const SHADOW_VARIABLE: &str = "CIB_shadow";

fn path_in(variable: &str) -> Option<PathBuf> {
    std::env::var_os(variable).filter(|value| !value.is_empty()).map(PathBuf::from)
}

/// The file that `CIB_file` names.
pub(crate) fn file() -> Option<PathBuf> {
    path_in(FILE_VARIABLE)
}

fn only_reads(command: &VmCommand) -> bool {
    matches!(
        command,
        VmCommand::List { .. }
            | VmCommand::Affinity(AffinityCommand::Affinity { .. })
            | VmCommand::Lifecycle(
                LifecycleCommand::Show { .. }
                    | LifecycleCommand::Tag(crate::arguments::vm::lifecycle::TagCommand::List { .. })
                    | LifecycleCommand::Note { text: None, clear: false, .. }
            )
            | VmCommand::Move(MoveCommand::Hosts { .. })
            | VmCommand::Health(
                HealthCommand::Bridge { probe: None, .. }
                    | HealthCommand::Protect { on_storage_loss: None, on_network_loss: None, .. }
            )
            | VmCommand::Console { .. }
            | VmCommand::Screen { .. }
    )
}

/// Whether a command changes something that a CIB file represents: the configuration, or the state of resources and hosts.
fn changes_cluster(command: &Command) -> bool {
    match command {
        Command::Vm(VmCommand::Monitor(arguments)) => arguments.changes_anything(),
        Command::Vm(VmCommand::Devices(command)) => command.changes_anything(),
        Command::Vm(command) => !only_reads(command),
        Command::Config(ConfigCommand::Translate { file: named, dry_run, .. }) => {
            !dry_run && named.is_none() && file().is_none()
        }
        Command::Config(command) => {
            !matches!(command, ConfigCommand::Show { .. } | ConfigCommand::History { .. })
        }
        Command::Fence(command) => !matches!(command, FenceCommand::History { .. }),
        Command::Alert(command) => !matches!(command, AlertCommand::List { .. }),
        Command::ApiToken(command) => !matches!(command, ApiTokenCommand::List { .. }),
        Command::Image(command) => !matches!(command, ImageCommand::List { .. }),
        Command::Backup(command) => !matches!(
            command,
            BackupCommand::Status { .. }
                | BackupCommand::List { .. }
                | BackupCommand::Target(TargetCommand::List { .. })
                | BackupCommand::Schedule(ScheduleCommand::List { .. })
        ),
        Command::User(command) => !matches!(command, UserCommand::List { .. }),
        Command::Storage(command) => !matches!(command, StorageCommand::List { .. }),
        Command::Site(command) => matches!(command, SiteCommand::Apply { .. }),
        Command::Task(command) => matches!(command, TaskCommand::Cancel { .. } | TaskCommand::Resume { .. }),
        Command::Alarm(arguments) => arguments.command.is_some(),
        Command::Quorum(arguments) => arguments.command.is_some(),
        Command::Update(_) => true,
        Command::Selftest(arguments) => !arguments.last,
        Command::Balance { apply, .. } => *apply,
        Command::SwitchOver(command) => !matches!(command, SwitchOverCommand::Check),
        Command::Node(_) | Command::Shutdown { .. } | Command::Remove { .. } | Command::Leave { .. } => true,
        // These change only things outside the CIB.
        Command::Init(_)
        | Command::Join(_)
        | Command::Token { .. }
        | Command::Link { .. }
        | Command::Pki { .. }
        | Command::Files { .. }
        | Command::InstallApplets { .. }
        | Command::ManPages { .. }
        // These only read, or use the file.
        | Command::Shell { .. }
        | Command::Status { .. }
        | Command::Capacity { .. }
        | Command::Events { .. }
        | Command::Incident(_)
        | Command::Check(_)
        | Command::Budget(_)
        | Command::Explain(_)
        | Command::Completion { .. }
        // Labs, services and agents.
        | Command::Demo(_)
        | Command::Lab(_)
        | Command::Net(_)
        | Command::Console(_)
        | Command::Daemon { .. }
        | Command::RingCheck
        | Command::Remote { .. }
        | Command::Executor(_)
        | Command::Hypervisor
        | Command::Probes
        | Command::Ocf { .. } => false,
    }
}

/// Refuses a command that changes the cluster while `CIB_file` or `CIB_shadow` is set.
pub(crate) fn check(command: &Command) -> Result<(), WrongInput> {
    match [SHADOW_VARIABLE, FILE_VARIABLE].into_iter().find(|variable| path_in(variable).is_some()) {
        Some(variable) if changes_cluster(command) => Err(WrongInput(format!(
            "{variable} is set, but this command works only on the running cluster. Unset {variable}, or change the file with `hafen crm`"
        ))),
        _ => Ok(()),
    }
}
