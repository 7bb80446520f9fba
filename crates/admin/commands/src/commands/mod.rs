//! The implementations of the subcommands.

mod alarm;
mod alert;
mod api_token;
mod backup;
mod budget;
mod capacity;
mod check;
mod config;
mod editing;
pub(crate) mod events;
mod explain;
mod fence;
mod files;
mod image;
mod incident;
mod link;
mod maintenance;
mod manual;
mod node;
mod pki;
mod quorum;
mod secret;
mod selftest;
mod setup;
mod shutdown;
mod site;
pub(crate) mod status;
mod storage;
mod switch_over;
mod switch_over_sbd;
mod table;
pub(crate) mod task;
mod text;
mod token;
mod user;
mod vm;
mod vm_hosts;

use std::process::ExitCode;

use crate::arguments::{Arguments, Command};
use crate::{ProgramParts, hand_over, trial};

/// Runs a subcommand. `command_line` describes the calling program, for completions and man pages.
pub fn run(
    arguments: Arguments,
    services: &dyn ProgramParts,
    command_line: fn() -> clap::Command,
) -> anyhow::Result<ExitCode> {
    let connection = &arguments.connection;
    trial::check(&arguments.command)?;
    match arguments.command {
        Command::Init(options) => setup::init(options),
        Command::Join(options) => setup::join(options),
        Command::SwitchOver(command) => switch_over::run(command, connection),
        Command::Token { lifetime, remote } => setup::token(&lifetime, remote),
        Command::Leave { last, removed, assume_yes } => setup::leave(last, removed, assume_yes.yes),
        Command::Remove { targets, keep_keys } => setup::remove(&targets, keep_keys, connection),
        Command::Link { command, json } => link::run(command, json),
        Command::Pki { command } => pki::run(command),
        Command::Files { command, json } => files::run(command, json),
        Command::Shell { words } => Ok(services.shell(words)),
        Command::Status { watch, json } => status::run(connection, watch, json, services.failure_text()),
        Command::Vm(command) => vm::run(command, connection),
        Command::Node(command) => node::run(command, connection),
        Command::Update(arguments) => maintenance::update(arguments, connection),
        Command::Incident(command) => incident::run(command, connection),
        Command::Task(command) => task::run(command, connection),
        Command::Site(command) => site::run(command),
        Command::Storage(command) => storage::run(command, connection),
        Command::Capacity { hosts_lost, json } => capacity::capacity(connection, hosts_lost, json),
        Command::Balance { exclude, apply, json } => capacity::balance(connection, &exclude, apply, json),
        Command::Shutdown { cancel: true, .. } => shutdown::cancel(connection),
        Command::Shutdown { keep_on, within, assume_yes, .. } => {
            shutdown::all(connection, !keep_on, within, assume_yes.yes)
        }
        Command::Events { follow, after, last, verbose, json } => {
            let form = match (json, verbose) {
                (true, _) => events::EventFormat::Json,
                (false, true) => events::EventFormat::Whole,
                (false, false) => events::EventFormat::Short,
            };
            events::run(connection, follow, after, last, form)
        }
        Command::Config(command) => config::run(command, connection),
        Command::Alarm(arguments) => alarm::run(arguments, connection),
        Command::Alert(command) => alert::run(command, connection),
        Command::ApiToken(command) => api_token::run(command, connection),
        Command::Image(command) => image::run(command, connection),
        Command::Backup(command) => backup::run(command, connection),
        Command::User(command) => user::run(command, connection),
        Command::Fence(command) => fence::run(command, connection),
        Command::Quorum(arguments) => quorum::run(arguments, connection),
        Command::Check(arguments) => check::run(&arguments),
        Command::Selftest(arguments) => selftest::run(&arguments, connection),
        Command::Budget(arguments) => budget::run(&arguments, connection),
        Command::Explain(arguments) => explain::run(&arguments, connection),
        Command::Demo(_) | Command::Lab(_) | Command::Net(_) => Err(hand_over::not_installed()),
        Command::Console(options) => services.console(options, connection),
        Command::Daemon { config } => services.daemon(&config),
        Command::Remote { port, bundle } => services.remote(port, bundle),
        Command::RingCheck => setup::ring_check(),
        Command::Executor(options) => services.executor(options),
        Command::Hypervisor => services.hypervisor(),
        Command::Probes => services.probes(),
        Command::InstallApplets { folder, with_crm } => services.install_applets(&folder, with_crm),
        Command::Completion { shell } => manual::completion(shell, &command_line()),
        Command::ManPages { folder } => manual::man_pages(&folder, command_line()),
        Command::Ocf { name, action } => Ok(services.agent(&name, &action)),
    }
}
