//! The command lines of `hafen site` and `hafen storage`.

use std::path::PathBuf;

use clap::{Args, Subcommand};

use super::{AssumeYes, FollowOptions};

#[derive(Debug, Subcommand)]
pub(crate) enum SiteCommand {
    /// Write a site file from what the hosts have today
    #[command(after_help = "Examples:\n  hafen site init\n  hafen site init - | less")]
    Init {
        /// File to write. It must not exist. - prints it
        #[arg(default_value = "site.toml")]
        file: PathBuf,
    },
    /// Show what an apply would change on each host, and what that interrupts
    #[command(after_help = "Example:\n  hafen site plan\n\nExit status 65: the site file cannot be applied.")]
    Plan(SiteChange),
    /// Change the hosts, one after the other, and store the site file in the cluster
    ///
    /// A host leaves the cluster before its network is touched. If it cannot rejoin within a minute, it restores its old
    /// network and the apply stops. It runs as a task, and goes on if this command is interrupted.
    #[command(after_help = "Examples:\n  hafen site apply\n  hafen site apply new.toml --erase vms")]
    Apply {
        #[command(flatten)]
        change: SiteChange,
        /// Drop what was written by hand into managed files. Copies are kept in /var/lib/hafen/replaced
        #[arg(long)]
        overwrite: bool,
        #[command(flatten)]
        assume_yes: AssumeYes,
        #[command(flatten)]
        follow: FollowOptions,
    },
    /// Compare the hosts with the stored site file, and check for lost links and paths
    #[command(after_help = "Exit status 1: a host differs from the site file.")]
    Check {
        /// Compare with this file instead
        file: Option<PathBuf>,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Print the stored site file
    Show {
        /// Print its changes instead, the newest first
        #[arg(long)]
        history: bool,
        /// Print the changes as JSON
        #[arg(long, requires = "history")]
        json: bool,
    },
    /// Apply the requested change to this host's network (started by systemd)
    #[command(hide = true)]
    Worker {
        /// Only restore the files of a change that a reset has interrupted
        #[arg(long)]
        boot: bool,
        /// Apply the site file that a task or the web console has sent
        #[arg(long, conflicts_with = "boot")]
        order: bool,
        /// Print the plan as JSON for the web console, which sends its order on standard input
        #[arg(long, conflicts_with_all = ["boot", "order"])]
        plan: bool,
        /// Apply the fix that a task has sent
        #[arg(long, conflicts_with_all = ["boot", "order", "plan"])]
        fix: bool,
    },
}

#[derive(Debug, Args)]
pub(crate) struct SiteChange {
    /// The site file. - reads standard input (default: ./site.toml, or else the stored one)
    pub(crate) file: Option<PathBuf>,
    /// Destroy what is on this LUN, or on the disks of a new replicated one. Repeatable
    #[arg(long, value_name = "LUN")]
    pub(crate) erase: Vec<String>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum StorageCommand {
    /// List the pools with their free space, and the VMs that use them
    List {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Let an lvm pool use the new space, after you have enlarged its LUN on the SAN
    #[command(after_help = "Example:\n  hafen storage grow san")]
    Grow {
        /// The pool
        pool: String,
    },
    /// Free the volumes of a VM that does not start with "LV locked by other host", and try the start again
    #[command(after_help = "Example:\n  hafen storage unlock web")]
    Unlock {
        /// The virtual machine
        vm: String,
    },
    /// Decide which host's copy of a replicated LUN or volume counts
    ///
    /// For a split brain, and for a host that is lost for good. What only the other host has written is lost. Run it on one of the two.
    #[command(after_help = "Example:\n  hafen storage resolve local.web-disk1 --keep host1")]
    Resolve {
        /// The LUN, or POOL.VOLUME, as `hafen status` names it
        name: String,
        /// The host whose data stay
        #[arg(long, value_name = "HOST")]
        keep: String,
        #[command(flatten)]
        assume_yes: AssumeYes,
    },
}
