//! The command line of `hafen node` and `hafen config`.

use std::path::PathBuf;

use clap::{Args, Subcommand};

/// The option that skips a confirmation.
#[derive(Debug, Args)]
pub(crate) struct AssumeYes {
    /// Do not ask for confirmation
    #[arg(short, long)]
    pub(crate) yes: bool,
}

#[derive(Debug, Subcommand)]
pub(crate) enum NodeCommand {
    /// Migrate all VMs away from a host, and wait until it is empty
    ///
    /// Refuses if a VM would have to stop. The host stays in standby until `hafen node online`. If a migration fails, the command
    /// names what stays, and the host goes online again.
    Drain(super::HostDrain),
    /// Drain a host, reboot and check it, and migrate its VMs back
    ///
    /// Refuses if the other hosts would lose quorum, or the only good copy of a disk.
    Reboot(super::HostDrain),
    /// Move everything away from a host and keep it free
    ///
    /// Shows first what stops or moves. At a terminal, it asks for confirmation if running resources are interrupted.
    Standby {
        /// Name
        node: String,
        /// Only show what would stop or move
        #[arg(long)]
        dry_run: bool,
        #[command(flatten)]
        assume_yes: AssumeYes,
    },
    /// Let a host run resources again, after a drain or a standby
    Online {
        /// Name
        node: String,
        #[command(flatten)]
        assume_yes: AssumeYes,
    },
    /// Keep new VMs off a host, for example to try it after a repair. Its VMs stay
    ///
    /// A VM goes there only if you move it there, or if it would otherwise stop or restart. The host may be offline.
    Cordon {
        /// Name
        node: String,
        #[command(flatten)]
        assume_yes: AssumeYes,
    },
    /// End the cordon of a host
    Uncordon {
        /// Name
        node: String,
        #[command(flatten)]
        assume_yes: AssumeYes,
    },
    /// Put a host in maintenance: its resources are neither monitored nor recovered
    ///
    /// The host itself is still fenced when it is lost, as when its Corosync stops. Stopping `hafen` alone is safe. To update or stop
    /// Corosync, use `hafen node standby` first: that empties the host. Where the resources have to go on running there, set
    /// `hafen crm configure property maintenance-mode=true` for the whole cluster meanwhile: then no host is fenced, and nothing is
    /// recovered.
    Maintenance {
        /// Name
        node: String,
        #[command(flatten)]
        assume_yes: AssumeYes,
    },
    /// End the maintenance of a host
    Ready {
        /// Name
        node: String,
        #[command(flatten)]
        assume_yes: AssumeYes,
    },
}

#[derive(Debug, Subcommand)]
pub(crate) enum ConfigCommand {
    /// Print the configuration as CIB XML
    Show {
        /// Include the status section
        #[arg(long)]
        status: bool,
    },
    /// Replace the configuration with the one in a file
    ///
    /// Shows the effects first. At a terminal, it asks for confirmation if running resources are interrupted. A file that
    /// is older than the current configuration is refused.
    #[command(after_help = "Example:\n  hafen config show > cib.xml; vi cib.xml; hafen config load cib.xml")]
    Load {
        /// CIB or <configuration> element as XML. - reads standard input
        file: PathBuf,
        /// Load the file even if it is older than the current configuration. Newer changes are lost
        #[arg(long)]
        force: bool,
        #[command(flatten)]
        assume_yes: AssumeYes,
        /// Change it without quorum. Use this only if the other hosts are off
        #[arg(long)]
        without_quorum: bool,
    },
    /// List the last changes: when, by whom, and what they touched
    #[command(after_help = "Examples:\n  hafen config history\n  hafen config history --last 100 --json")]
    History {
        /// How many changes
        #[arg(long, value_name = "NUMBER", default_value_t = 20)]
        last: usize,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Undo a change. What was changed since stays
    ///
    /// Shows the effects first. At a terminal, it asks for confirmation if running resources are interrupted. Refused where the same
    /// objects were changed again since.
    #[command(after_help = "Examples:\n  hafen config undo\n  hafen config undo 0.42.0")]
    Undo {
        /// The version that the change led to, as `hafen config history` shows it (default: the last change by an
        /// administrator that is not undone yet)
        version: Option<String>,
        #[command(flatten)]
        assume_yes: AssumeYes,
    },
    /// Replace old names of agents, parameters and options with the current ones
    #[command(
        after_help = "Names whose behaviour has changed are not replaced. A note tells you what to change by hand.\n\n\
        Examples:\n  hafen config translate --dry-run\n  hafen config translate cib.xml"
    )]
    Translate {
        /// CIB file. - reads standard input and writes to standard output (default: CIB_file from the environment, then
        /// the configuration of the cluster)
        file: Option<PathBuf>,
        /// Only print the notes
        #[arg(long)]
        dry_run: bool,
        /// Change it without quorum. Use this only if the other hosts are off
        #[arg(long)]
        without_quorum: bool,
    },
}
