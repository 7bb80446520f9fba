//! The command line of `hafen vm snapshot`.

use clap::{Args, Subcommand};

use super::PreviewOptions;
use super::devices::DeviceList;
use crate::arguments::{AssumeYes, FollowOptions};

#[derive(Debug, Subcommand)]
pub(crate) enum SnapshotCommand {
    /// Save the state of the disks, the hardware, the UEFI variables and the TPM
    ///
    /// The guest's file systems are frozen meanwhile if it runs the QEMU guest agent. Its memory is not saved.
    #[command(
        after_help = "Example:\n  hafen vm snapshot create web before-upgrade --description 'Debian 12'"
    )]
    Create {
        #[command(flatten)]
        snapshot: NamedSnapshot,
        /// One line about the snapshot
        #[arg(long, value_name = "TEXT")]
        description: Option<String>,
    },
    /// List the snapshots, the oldest first
    List(DeviceList),
    /// Go back to a snapshot. All that the VM has written since is lost, and so are later snapshots
    ///
    /// A running VM is shut down, and started again.
    Revert(NamedSnapshot),
    /// Delete a snapshot. The VM keeps its present data
    Delete(NamedSnapshot),
}

#[derive(Debug, Args)]
pub(crate) struct NamedSnapshot {
    /// Name of the VM
    pub(crate) vm: String,
    /// Name of the snapshot
    pub(crate) name: String,
    #[command(flatten)]
    pub(crate) how: LayerOptions,
}

#[derive(Debug, Args)]
pub(crate) struct LayerOptions {
    /// Only show what would be done
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    assume_yes: AssumeYes,
    #[command(flatten)]
    follow: FollowOptions,
}

impl From<LayerOptions> for PreviewOptions {
    fn from(LayerOptions { dry_run, assume_yes, follow }: LayerOptions) -> Self {
        Self { dry_run, restrict: false, assume_yes, follow }
    }
}
