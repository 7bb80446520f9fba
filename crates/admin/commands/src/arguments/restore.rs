//! The subcommands of `hafen backup` that restore.

use std::path::PathBuf;

use clap::{Args, Subcommand, ValueEnum};

use super::{AssumeYes, FollowOptions, NewDisks, PreviewOptions};

#[derive(Debug, Subcommand)]
pub(crate) enum RestoreCommand {
    /// Restore a VM from its newest backup, as a new VM or in place
    ///
    /// The disks are always written to new files or volumes, and verified. A new VM stays off unless you give --start. It gets its own
    /// UUID and MAC addresses if the original still exists.
    #[command(after_help = "Examples:\n  hafen backup restore web --as web-old\n  \
        hafen backup restore web --in-place --backup 4f2a91c0\n  \
        hafen backup restore --all --map-pool san=nas --map-bridge br0=lan")]
    Restore(Box<Restore>),
    /// Boot a backup without a network, report whether it comes up, and remove it again
    #[command(after_help = "Example:\n  hafen backup test web")]
    Test {
        /// The VM's name in the backup
        vm: String,
        #[command(flatten)]
        source: BackupChoice,
        /// Pool or shared folder for the temporary disks (default: that of the VM's disks)
        #[arg(long, value_name = "POOL")]
        pool: Option<String>,
        /// How long the guest has to come up (default: 5m, at most 1h)
        #[arg(long, value_name = "TIME", value_parser = boot_seconds)]
        boot_timeout: Option<u64>,
        #[command(flatten)]
        follow: FollowOptions,
        // It never asks. Scripts may give --yes to every subcommand that is not a listing.
        #[command(flatten)]
        _assume_yes: AssumeYes,
    },
    /// Write the cluster's configuration from a backup to a file. The cluster is not changed
    #[command(after_help = "Examples:\n  hafen backup restore-config --output old.xml\n  \
        hafen backup restore-config --only rules --output rules.crm")]
    RestoreConfig {
        #[command(flatten)]
        source: BackupChoice,
        /// Write only this part
        #[arg(long, value_name = "PART")]
        only: Option<ConfigurationPartName>,
        /// The file, which must not exist. Only its owner can read it
        #[arg(long, value_name = "FILE")]
        output: PathBuf,
        #[command(flatten)]
        _assume_yes: AssumeYes,
    },
}

#[derive(Debug, Clone, Copy, ValueEnum)]
pub(crate) enum ConfigurationPartName {
    /// The site file
    Site,
    /// The tags and constraints of the VMs that this cluster has, for `crm configure load update`
    Rules,
}

#[derive(Debug, Args)]
pub(crate) struct BackupChoice {
    /// The backup target (default: the only one)
    #[arg(long, value_name = "NAME")]
    pub(crate) target: Option<String>,
    /// The backup's id in `hafen backup list`, or its beginning (default: the newest)
    #[arg(long, value_name = "ID", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    pub(crate) backup: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct Restore {
    /// The VM's name in the backup
    #[arg(required_unless_present = "all")]
    pub(crate) vm: Option<String>,
    /// Restore each VM of the target that the cluster lacks
    #[arg(long, conflicts_with_all = ["vm", "backup", "name", "in_place"])]
    pub(crate) all: bool,
    /// With --all, whose VMs to restore, as in the column CLUSTER of `hafen backup list` (default: this if it has backups, or else the only other one)
    #[arg(long, value_name = "NAME", requires = "all", conflicts_with = "vm")]
    pub(crate) cluster: Option<String>,
    #[command(flatten)]
    pub(crate) source: BackupChoice,
    /// The name of the new VM. With --in-place, the name that the VM has now
    #[arg(long = "as", value_name = "NAME")]
    pub(crate) name: Option<String>,
    /// Replace the VM's disks and definition. It runs until the new disks are verified
    #[arg(long)]
    pub(crate) in_place: bool,
    /// Delete the disks that --in-place replaces
    #[arg(long, requires = "in_place")]
    pub(crate) delete_replaced: bool,
    /// Start the VM afterwards
    #[arg(long)]
    pub(crate) start: bool,
    /// Confirm that this other cluster, which has had the VM, is gone, instead of typing its name. --yes does not do that
    #[arg(long, value_name = "NAME", conflicts_with = "in_place")]
    pub(crate) gone_cluster: Option<String>,
    /// Restore the disks of a pool or folder to another one. Can be repeated
    #[arg(long, value_name = "OLD=NEW", value_parser = mapping)]
    pub(crate) map_pool: Vec<(String, String)>,
    /// Connect the network cards of a bridge to another one. Can be repeated
    #[arg(long, value_name = "OLD=NEW", value_parser = mapping)]
    pub(crate) map_bridge: Vec<(String, String)>,
    /// Keep the host's files and devices that the backup names, such as a kernel or a PCI card
    #[arg(long)]
    pub(crate) trust_definition: bool,
    #[command(flatten)]
    pub(crate) how: PreviewOptions,
    #[command(flatten)]
    pub(crate) storage: NewDisks,
}

fn mapping(text: &str) -> Result<(String, String), String> {
    let pair = text.split_once('=').filter(|(old, new)| !old.is_empty() && !new.is_empty());
    let (old, new) = pair.ok_or("write OLD=NEW")?;
    Ok((old.trim_end_matches('/').to_owned(), new.to_owned()))
}

fn boot_seconds(text: &str) -> Result<u64, String> {
    let seconds = hafen_cib::values::parse_duration_ms(text).map(|ms| ms / 1000);
    seconds
        .filter(|seconds| (1..=3600).contains(seconds))
        .ok_or_else(|| "give a time from 1s to 1h, such as 90s or 10m".to_owned())
}

#[cfg(test)]
mod tests {
    use clap::{Command, CommandFactory};

    use crate::arguments::Arguments;

    fn assert_accepts_yes(command: &Command) {
        let name = command.get_name();
        let has_yes = command.get_arguments().any(|argument| argument.get_short() == Some('y'));
        assert!(has_yes || command.has_subcommands() || matches!(name, "list" | "status"), "{name}");
        command.get_subcommands().for_each(assert_accepts_yes);
    }

    #[test]
    fn every_backup_command_but_the_listings_accepts_yes() {
        assert_accepts_yes(Arguments::command().find_subcommand("backup").expect("the command"));
    }
}
