//! The command line of `hafen backup`.

use std::path::PathBuf;

use clap::{ArgGroup, Args, Subcommand};
use hafen_operations::backups::{Retention, Times, parse_interval, parse_rate};

use super::{AssumeYes, FollowOptions};

#[derive(Debug, Subcommand)]
pub(crate) enum BackupCommand {
    /// Manage the restic repositories that backups go to
    #[command(subcommand)]
    Target(TargetCommand),
    /// Manage which VMs are backed up, when, and how long their backups stay
    #[command(subcommand)]
    Schedule(ScheduleCommand),
    /// Back up VMs or the cluster's configuration now
    #[command(
        after_help = "Examples:\n  hafen backup run web db\n  hafen backup run --schedule nightly --detach"
    )]
    Run(BackupRun),
    /// Show each VM's last good backup, and what has failed
    Status {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// List the complete backups in a repository, the newest first
    List {
        /// Only those of this VM, which need not exist any more
        vm: Option<String>,
        #[command(flatten)]
        target: TargetName,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    #[command(flatten)]
    Restore(super::restore::RestoreCommand),
    /// Check a repository for damage. Backups to it wait meanwhile
    Verify {
        #[command(flatten)]
        target: TargetName,
        /// Read all data too, and not only the structure
        #[arg(long)]
        read_data: bool,
        #[command(flatten)]
        how: BackupTask,
    },
    /// Remove the backups that no schedule keeps. The cluster does this daily
    Prune {
        #[command(flatten)]
        target: TargetName,
        #[command(flatten)]
        how: BackupTask,
    },
}

#[derive(Debug, Args)]
pub(crate) struct TargetName {
    /// The backup target. By default the only one
    #[arg(long = "target", id = "backup_target", value_name = "NAME")]
    pub(crate) name: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct Confirmation {
    /// Only show what would be done
    #[arg(long)]
    pub(crate) dry_run: bool,
    #[command(flatten)]
    pub(crate) assume_yes: AssumeYes,
}

#[derive(Debug, Args)]
pub(crate) struct BackupTask {
    #[command(flatten)]
    pub(crate) confirmation: Confirmation,
    #[command(flatten)]
    pub(crate) follow: FollowOptions,
    /// Print the tasks as JSON
    #[arg(long, conflicts_with = "dry_run")]
    pub(crate) json: bool,
}

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("selection").required(true).multiple(true)))]
pub(crate) struct BackupRun {
    /// The VMs
    #[arg(value_name = "VM", group = "selection")]
    pub(crate) vms: Vec<String>,
    /// The VMs with this tag. May be repeated
    #[arg(long = "tag", value_name = "TAG", group = "selection")]
    pub(crate) tags: Vec<String>,
    /// All VMs, and the configuration
    #[arg(long, group = "selection")]
    pub(crate) all: bool,
    /// The VMs of this schedule
    #[arg(long, value_name = "NAME", group = "selection", conflicts_with_all = ["vms", "tags", "all"])]
    pub(crate) schedule: Option<String>,
    /// The cluster's configuration, with the site file
    #[arg(long, group = "selection")]
    pub(crate) cluster: bool,
    #[command(flatten)]
    pub(crate) target: TargetName,
    /// Read the unchanged blocks too
    #[arg(long)]
    pub(crate) full: bool,
    /// Send at most this much in a second, such as 500K, 50M or 100Mbit
    #[arg(long, value_name = "RATE", value_parser = parse_rate)]
    pub(crate) limit: Option<u64>,
    #[command(flatten)]
    pub(crate) how: BackupTask,
}

#[derive(Debug, Subcommand)]
pub(crate) enum TargetCommand {
    /// Add a repository, and create it if it does not exist
    ///
    /// Without a password file, the password is asked for.
    #[command(after_help = "Examples:\n  hafen backup target add nas /mnt/nas/hafen\n  \
        hafen backup target add s3 s3:https://s3.example.org/hafen --env-file /root/s3.env --password-file /root/password")]
    Add {
        /// Name of the target
        name: String,
        /// A folder that all hosts share, or an address that begins with sftp:, s3: or rest:
        repository: String,
        /// Generate a password, and write it to this new file. Move the file out of the cluster
        #[arg(long, value_name = "FILE", conflicts_with = "password_file")]
        new_password_file: Option<PathBuf>,
        #[command(flatten)]
        options: TargetOptions,
    },
    /// Change a target's settings
    Set {
        /// Name of the target
        name: String,
        /// The new address of its repository
        #[arg(long)]
        repository: Option<String>,
        #[command(flatten)]
        options: TargetOptions,
    },
    /// List the targets
    List {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Forget a target. Its backups stay in the repository
    Remove {
        /// Name of the target
        name: String,
        #[command(flatten)]
        confirmation: Confirmation,
    },
}

#[derive(Debug, Args)]
pub(crate) struct TargetOptions {
    /// A file with the repository's password, or - for standard input
    #[arg(long, value_name = "FILE")]
    pub(crate) password_file: Option<String>,
    /// A file with lines NAME=VALUE for restic, such as AWS_ACCESS_KEY_ID
    #[arg(long, value_name = "FILE")]
    pub(crate) env_file: Option<String>,
    /// The hosts may not delete there, so the cluster removes no backups
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub(crate) append_only: Option<bool>,
    /// Accept a folder that is on the root file system, or is not shared
    #[arg(long)]
    pub(crate) no_mount_check: bool,
    /// How many scheduled backups it takes at once. By default 2
    #[arg(long, value_name = "N")]
    pub(crate) parallel: Option<u32>,
    #[command(flatten)]
    pub(crate) confirmation: Confirmation,
}

#[derive(Debug, Subcommand)]
pub(crate) enum ScheduleCommand {
    /// Add a schedule. It backs up the cluster's configuration too
    #[command(after_help = "Examples:\n  hafen backup schedule add nightly --all\n  \
        hafen backup schedule add db --tag db --at 'every 4h' --keep last=6,daily=14 --limit 100M")]
    Add(ScheduleOptions),
    /// Change a schedule. Any of --vm, --tag and --all replaces the whole selection
    Set(ScheduleOptions),
    /// List the schedules
    List {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Remove a schedule. Its backups stay
    Remove {
        /// Name of the schedule
        name: String,
        #[command(flatten)]
        confirmation: Confirmation,
    },
}

#[derive(Debug, Args)]
pub(crate) struct ScheduleOptions {
    /// Name of the schedule
    pub(crate) name: String,
    #[command(flatten)]
    pub(crate) target: TargetName,
    /// A VM to back up. May be repeated
    #[arg(long = "vm", value_name = "VM", value_delimiter = ',')]
    pub(crate) vms: Vec<String>,
    /// Back up the VMs that have this tag at the time. May be repeated
    #[arg(long = "tag", value_name = "TAG", value_delimiter = ',')]
    pub(crate) tags: Vec<String>,
    /// Back up all VMs, also later ones
    #[arg(long, conflicts_with_all = ["vms", "tags"])]
    pub(crate) all: bool,
    /// A VM to leave out. May be repeated
    #[arg(long, value_name = "VM", value_delimiter = ',')]
    pub(crate) exclude: Vec<String>,
    /// Such as 02:00, which is the default, 'mon-fri 12:00 22:00' or 'every 4h'
    #[arg(long, value_name = "TIMES")]
    pub(crate) at: Option<Times>,
    /// The zone of those times, such as Europe/Berlin. By default this host's
    #[arg(long, value_name = "ZONE")]
    pub(crate) time_zone: Option<String>,
    /// How many backups of each VM stay: last, hourly, daily, weekly, monthly, yearly. By default last=3,daily=7,weekly=4,monthly=6
    #[arg(long, value_name = "COUNTS")]
    pub(crate) keep: Option<Retention>,
    /// Each backup sends at most this much in a second, such as 500K, 50M or 100Mbit. 0 removes the limit
    #[arg(long, value_name = "RATE", value_parser = parse_rate)]
    pub(crate) limit: Option<u64>,
    /// How often the repository's structure is checked, or never. By default 7d
    #[arg(long, value_name = "INTERVAL", value_parser = interval)]
    pub(crate) verify_every: Option<u64>,
    /// How often each VM's newest backup is restored and booted without a network. By default never
    #[arg(long, value_name = "INTERVAL", value_parser = interval)]
    pub(crate) test_restore_every: Option<u64>,
    /// Make and remove no backups until --enable
    #[arg(long)]
    pub(crate) disable: bool,
    /// Undo --disable
    #[arg(long, conflicts_with = "disable")]
    pub(crate) enable: bool,
    #[command(flatten)]
    pub(crate) confirmation: Confirmation,
}

/// Parses an interval into seconds. `never` is 0.
fn interval(text: &str) -> Result<u64, String> {
    if text == "never" { Ok(0) } else { parse_interval(text) }
}
