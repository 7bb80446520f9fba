//! The command line of `hafen`.

mod alert;
mod api_token;
pub(crate) mod backup;
mod configuration;
mod console;
mod help;
mod image;
mod incident;
mod maintenance;
pub(crate) mod restore;
mod safety;
mod selftest;
mod setup;
mod site;
mod task;
mod user;
pub(crate) mod vm;

use std::ffi::OsString;
use std::path::PathBuf;
use std::sync::Arc;

use clap::{ArgGroup, Args, Parser, Subcommand};

use crate::target::Daemons;
use help::GroupedHelp;

pub(crate) use alert::{AlertCommand, AlertMail, AlertTarget};
pub(crate) use api_token::{ApiTokenCommand, NewApiToken, TokenRoleName};
pub(crate) use configuration::{AssumeYes, ConfigCommand, NodeCommand};
pub use console::ConsoleOptions;
pub(crate) use image::{ImageChange, ImageCommand, NewImage};
pub(crate) use incident::IncidentCommand;
pub(crate) use maintenance::{DrainOptions, HostDrain, RebootWhen, UpdateArguments};
pub(crate) use safety::{
    AlarmArguments, AlarmCommand, BudgetArguments, CheckArguments, ExplainArguments, FenceAdd, FenceChange,
    FenceCommand, HostConfirmation, QuorumArguments, QuorumCommand,
};
pub(crate) use selftest::SelftestArguments;
pub(crate) use setup::{
    FilesCommand, InitArguments, JoinArguments, LinkCommand, PkiCommand, QuorumDeviceCommand,
    SwitchOverCommand, TuneArguments,
};
pub(crate) use site::{SiteChange, SiteCommand, StorageCommand};
pub(crate) use task::{FollowOptions, TaskCommand};
pub(crate) use user::{RoleName, UserCommand, UserGrant};
pub(crate) use vm::{NewDisks, PreviewOptions, VmCommand, VmCreate, VmSetup};

/// The parsed command line.
#[derive(Debug, Parser)]
#[command(name = "hafen", version, after_help = crate::exit::TABLE, arg_required_else_help = true)]
#[command(about = "Keeps virtual machines running when the hosts under them fail", grouped_help())]
pub struct Arguments {
    #[command(subcommand)]
    pub(crate) command: Command,
    #[command(flatten)]
    pub connection: ConnectionOptions,
}

/// The options that select a daemon and limit the wait for it.
#[derive(Debug, Clone, Args)]
pub struct ConnectionOptions {
    /// Lab only: the lab host to query (default: the daemon of this host, then any lab host)
    #[arg(long, global = true, value_name = "HOST")]
    pub host: Option<String>,
    /// Lab only: directory of the lab (default: HAFEN_LAB, then /var/tmp/hafen-lab)
    #[arg(long, global = true, value_name = "FOLDER")]
    pub lab: Option<PathBuf>,
    /// Timeout for an answer, in seconds
    #[arg(long = "timeout", global = true, value_name = "SECONDS", default_value_t = 30, value_parser = clap::value_parser!(u32).range(1..=86_400))]
    pub timeout_seconds: u32,
    /// The daemons that the program uses instead of this host's.
    #[arg(skip)]
    pub daemons: Option<Arc<dyn Daemons>>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    Init(InitArguments),
    Join(JoinArguments),
    /// Take over a running Pacemaker cluster. No resource is stopped
    ///
    /// Install the package hafen on all hosts. Run `begin` on one host, the lines that it prints on the others, then `finish`.
    /// In between, the cluster is in maintenance mode: resources keep running, but nothing is recovered.
    #[command(subcommand)]
    SwitchOver(SwitchOverCommand),
    /// Create a token and print the command that adds another host
    Token {
        /// Lifetime of the token: 30m, 2h, 1d (at most a week)
        #[arg(long, value_name = "TIME", default_value = "1h")]
        lifetime: String,
        /// For a remote node or guest node. The token admits no host
        #[arg(long)]
        remote: bool,
    },
    /// Remove this host from its cluster. Its resources move away first
    ///
    /// At a terminal, shows the effects and asks for confirmation.
    Leave {
        /// Leave although this is the last host. This ends the cluster
        #[arg(long)]
        last: bool,
        /// Clean up this host only, without contacting the others. Use this if they have removed it already
        #[arg(long, conflicts_with = "last")]
        removed: bool,
        #[command(flatten)]
        assume_yes: AssumeYes,
    },
    /// Remove hosts or remote nodes from the cluster that are permanently off
    #[command(after_help = "Examples:\n  hafen remove host3\n  hafen remove host3 host4\n\n\
        A host that still runs leaves by itself: type `hafen leave` there.")]
    Remove {
        /// Names of the hosts
        #[arg(value_name = "HOST", required = true)]
        targets: Vec<String>,
        /// Do not renew the keys that the hosts knew. `hafen pki renew` does that later
        #[arg(long)]
        keep_keys: bool,
    },
    /// Manage the networks between the hosts
    Link {
        #[command(subcommand)]
        command: Option<LinkCommand>,
        /// Print the list as JSON
        #[arg(long)]
        json: bool,
    },
    /// Manage the certificates of the hosts
    Pki {
        #[command(subcommand)]
        command: PkiCommand,
    },
    /// Compare and synchronize configuration files between the hosts
    ///
    /// Covers the keys, corosync.conf, /etc/xen/vm/* and files that you added. Exit status 1: there are differences.
    Files {
        #[command(subcommand)]
        command: Option<FilesCommand>,
        /// Print the list as JSON
        #[arg(long)]
        json: bool,
    },
    /// Run the crm shell, compatible with crmsh (see `hafen shell help`)
    #[command(
        disable_help_flag = true,
        after_help = "Examples:\n  hafen shell\n  hafen shell configure show\n  hafen shell < cluster.crm"
    )]
    Shell {
        /// Command to run. Without one, the shell reads commands from the terminal or standard input
        #[arg(trailing_var_arg = true, allow_hyphen_values = true, value_name = "WORD")]
        words: Vec<OsString>,
    },
    /// Show the status of hosts, virtual machines and resources, and all problems
    #[command(after_help = "Examples:\n  hafen status\n  hafen status --watch\n  hafen status --json")]
    Status {
        /// Keep the status up to date until Ctrl-C. On a terminal this is an interactive screen
        #[arg(long)]
        watch: bool,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// List past failures, and report what the cluster did and which VMs were down
    #[command(subcommand)]
    Incident(IncidentCommand),
    /// Manage virtual machines
    #[command(subcommand)]
    Vm(VmCommand),
    /// Manage hosts
    #[command(subcommand)]
    Node(NodeCommand),
    /// Update the hosts one after the other, while the VMs keep running
    ///
    /// Each host is drained, runs its own update program, reboots if needed, and is checked. The program is /etc/hafen/update, or
    /// else apt. The update halts at the first problem. At the end, the VMs migrate back.
    #[command(after_help = "Examples:\n  hafen update --dry-run\n  hafen update\n  hafen update --resume")]
    Update(UpdateArguments),
    /// List, follow and cancel work in progress, such as migrations
    #[command(subcommand)]
    Task(TaskCommand),
    /// Set up the networks and the shared storage of all hosts from one file
    #[command(subcommand)]
    Site(SiteCommand),
    /// Show the pools that hold the disks of virtual machines, and resolve a split brain
    #[command(subcommand)]
    Storage(StorageCommand),
    /// Keep ISOs and disk images in the pools
    #[command(subcommand)]
    Image(ImageCommand),
    /// Back up and restore virtual machines
    #[command(subcommand)]
    Backup(backup::BackupCommand),
    /// Check that all virtual machines can still run when hosts fail
    #[command(
        after_help = "Plans the loss of every set of hosts, with all constraints. Nothing is changed.\n\n\
        Examples:\n  hafen capacity\n  hafen capacity --hosts-lost 2 --json\n\nExit status 1: some would not run."
    )]
    Capacity {
        /// How many hosts fail at once (default: the property capacity-hosts-lost, or 1)
        #[arg(long, value_name = "NUMBER")]
        hosts_lost: Option<usize>,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Propose live migrations that even out the allocated memory and CPUs of the hosts
    #[command(after_help = "Examples:\n  hafen balance\n  hafen balance --apply --exclude db")]
    Balance {
        /// Leave this VM where it is. Can be repeated
        #[arg(long, value_name = "VM")]
        exclude: Vec<String>,
        /// Make the moves, one after the other. They leave no constraints
        #[arg(long)]
        apply: bool,
        /// Print JSON
        #[arg(long, conflicts_with = "apply")]
        json: bool,
    },
    /// Shut down all virtual machines, then power off all hosts
    ///
    /// Nothing moves, and no host is fenced. Everything starts again when the hosts do. To shut down one host, use
    /// `systemctl poweroff` there.
    #[command(group = ArgGroup::new("what").required(true))]
    Shutdown {
        /// All hosts of the cluster
        #[arg(long, group = "what")]
        all: bool,
        /// Leave the hosts on. `systemctl start hafen` on each starts the cluster again
        #[arg(long, conflicts_with = "cancel")]
        keep_on: bool,
        /// Have all VMs off within this time, such as 5m, even in maintenance mode. Those that are too slow are powered off
        #[arg(long, value_name = "TIME", conflicts_with = "cancel", value_parser = duration_ms)]
        within: Option<u64>,
        /// Cancel a shutdown while VMs are still stopping
        #[arg(long, group = "what")]
        cancel: bool,
        #[command(flatten)]
        assume_yes: AssumeYes,
    },
    /// Show the event log: what happened, and why
    #[command(
        after_help = "Examples:\n  hafen events\n  hafen events --follow\n  hafen events --after 120 --json"
    )]
    Events {
        /// Wait for new events, until Ctrl-C
        #[arg(long, short)]
        follow: bool,
        /// Only events after this number (see --verbose)
        #[arg(long, value_name = "NUMBER")]
        after: Option<u64>,
        /// Only this number of the latest events
        #[arg(long, short = 'n', value_name = "COUNT")]
        last: Option<usize>,
        /// Also show the number, kind and cause of each event
        #[arg(long, short)]
        verbose: bool,
        /// Print one JSON object per line
        #[arg(long)]
        json: bool,
    },
    /// Show, load or translate the cluster configuration
    #[command(subcommand)]
    Config(ConfigCommand),
    /// Show resources that ran on two hosts at once, and acknowledge the alarms
    #[command(
        after_help = "Examples:\n  hafen alarm\n  hafen alarm ack vm1\n\nExit status 1: there are alarms."
    )]
    Alarm(AlarmArguments),
    /// Get notified of failures by mail, webhook or command
    #[command(subcommand)]
    Alert(AlertCommand),
    /// Give users roles: viewer, operator or administrator
    #[command(subcommand)]
    User(UserCommand),
    /// Create, list and revoke tokens for the API
    #[command(subcommand)]
    ApiToken(ApiTokenCommand),
    /// Fence a host, confirm that it is off, manage fence devices, and disarm fencing for work on the network
    #[command(subcommand)]
    Fence(FenceCommand),
    /// Show the present and required votes, and the missing hosts
    #[command(
        after_help = "Examples:\n  hafen quorum\n  hafen quorum --json\n  hafen quorum proceed-without host3\n\n\
        Exit status 1: there is no quorum."
    )]
    Quorum(QuorumArguments),
    /// Check names, clocks, ports, fencing, quorum and single points of failure
    #[command(
        after_help = "Also works before a cluster exists, and while hosts are down. Each problem comes with its solution.\n\n\
        Examples:\n  hafen check\n  hafen check --quiet\n  hafen check --json\n\nExit status 1: there are errors."
    )]
    Check(CheckArguments),
    /// Prove the cluster with a small VM of its own
    ///
    /// The VM starts on each host and from each pool, migrates around, answers over each bridge and VLAN, and gets a snapshot and a
    /// backup. Each fence device is asked about its hosts. The VM is removed afterwards, also after a cancel.
    #[command(
        after_help = "Examples:\n  hafen selftest\n  hafen selftest --disruptive --report report.md\n  \
        hafen selftest --last\n\nExit status 1: a check has failed."
    )]
    Selftest(SelftestArguments),
    /// Estimate the recovery time after a host failure, and show the slowest steps
    #[command(after_help = "Examples:\n  hafen budget\n  hafen budget host2 --json")]
    Budget(BudgetArguments),
    /// Explain why a resource runs on its host, or why it does not run
    #[command(after_help = "Each condition in the answer was tested on a copy of the configuration.\n\n\
        Examples:\n  hafen explain vm1\n  hafen explain vm1 --host host3\n  hafen explain vm1 --at 17\n  \
        hafen explain vm1 --file cib.xml --json")]
    Explain(ExplainArguments),
    /// Run a demo cluster with virtual machines on this machine, until Ctrl-C
    ///
    /// Lists what is missing, and installs nothing. Without --guest, builds the guest and unpacks libvirt once, in /var/cache/hafen.
    Demo(LabArguments),
    /// Run a test cluster on this machine
    Lab(LabArguments),
    /// Run test hosts with Corosync on this machine, on a network with simulated faults
    Net(LabArguments),
    /// Run the web console (started by systemd)
    Console(ConsoleOptions),
    /// Run the cluster daemon (started by systemd or by a lab)
    #[command(hide = true)]
    Daemon {
        /// Configuration file (JSON)
        #[arg(long, value_name = "FILE", default_value = "/etc/hafen/daemon.json")]
        config: PathBuf,
    },
    /// Check that Corosync may start on this host (run before it, by systemd or a lab)
    ///
    /// Fails while this host cannot reach a host that is in the cluster and others can: it would only disturb them. The daemon starts
    /// Corosync as soon as the network works.
    #[command(hide = true)]
    RingCheck,
    /// Run the daemon of a remote node or guest node (started by systemd)
    ///
    /// After SIGTERM it ends when the cluster has stopped what runs here. After SIGHUP it ends at once, and resources keep running.
    #[command(hide = true)]
    Remote {
        /// The TCP port that hosts connect to
        #[arg(long, default_value_t = hafen_protocol::remote::PORT_DEFAULT)]
        port: u16,
        /// Serve the container of a bundle that this runs in
        #[arg(long, conflicts_with = "port")]
        bundle: bool,
    },
    /// Run the process that executes agents (started by the daemon)
    #[command(hide = true)]
    Executor(ExecutorOptions),
    /// Serve requests for this host's hypervisor (started by the daemon)
    #[command(hide = true)]
    Hypervisor,
    /// Probe this host's storage and bridges (started by the daemon)
    #[command(hide = true)]
    Probes,
    /// Install links to hafen under the names of Pacemaker's tools (crm_mon, cibadmin, …)
    ///
    /// Each tool also runs as `hafen TOOL`.
    #[command(after_help = "Example:\n  hafen install-applets /usr/local/sbin")]
    InstallApplets {
        /// Target directory. It is created if it does not exist
        #[arg(value_name = "DIR")]
        folder: PathBuf,
        /// Also install the link crm if another crm (from crmsh) is in the PATH
        #[arg(long)]
        with_crm: bool,
    },
    /// Print the completion script for a shell
    #[command(after_help = "Example:\n  source <(hafen completion bash)")]
    Completion {
        /// The shell
        shell: clap_complete::Shell,
    },
    /// Write the man pages to a directory
    #[command(hide = true)]
    ManPages {
        folder: PathBuf,
    },
    /// Run one of the agents that are part of hafen
    #[command(
        hide = true,
        after_help = "Examples:\n  hafen ocf qemu meta-data\n  hafen ocf fence_hafen_lab metadata"
    )]
    Ocf {
        /// Name of the agent
        name: String,
        /// Action
        action: String,
    },
}

// The program `hafen-lab` parses these words, and prints their help.
#[derive(Debug, Args)]
#[command(disable_help_flag = true)]
pub(crate) struct LabArguments {
    /// Arguments for the program hafen-lab, from the package of that name
    #[arg(trailing_var_arg = true, allow_hyphen_values = true, value_name = "WORD")]
    words: Vec<OsString>,
}

#[derive(Debug, Args)]
pub struct ExecutorOptions {
    /// Socket on which the executor listens for the daemon
    #[arg(long, value_name = "PATH")]
    pub socket: PathBuf,
    /// Journal file, preferably on a file system that is cleared at boot
    #[arg(long, value_name = "PATH")]
    pub journal: PathBuf,
    /// Search OCF agents (PROVIDER/NAME) in this folder first. Repeatable
    #[arg(long, value_name = "FOLDER")]
    pub agents: Vec<PathBuf>,
    /// Search fence agents in this folder first. Repeatable
    #[arg(long, value_name = "FOLDER")]
    pub fence_agents: Vec<PathBuf>,
    /// Folder to create for links to the tools that agents call. It comes first in their PATH (default: tools, beside the socket)
    #[arg(long, value_name = "FOLDER")]
    pub tools: Option<PathBuf>,
    /// The kernel's watchdog device
    #[arg(long, value_name = "PATH", conflicts_with = "watchdog_socket")]
    pub watchdog_device: Option<PathBuf>,
    /// Socket of a power switch that acts as the watchdog
    #[arg(long, value_name = "PATH", requires = "watchdog_host")]
    pub watchdog_socket: Option<PathBuf>,
    /// This host's name at that switch
    #[arg(long, value_name = "NAME")]
    pub watchdog_host: Option<String>,
    /// How long the watchdog is fed while the daemon is silent, in milliseconds
    #[arg(long, value_name = "MS", default_value_t = 20_000)]
    pub daemon_restart_timeout: u64,
    /// Report readiness, wait for this executor to end, and take over from it
    #[arg(long, value_name = "PID")]
    pub replace: Option<u32>,
}

fn duration_ms(text: &str) -> Result<u64, String> {
    hafen_cib::values::parse_duration_ms(text).ok_or_else(|| "give a time such as 90s or 5m".to_owned())
}
