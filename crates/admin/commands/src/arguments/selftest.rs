//! The arguments of `hafen selftest`.

use std::path::PathBuf;

use clap::Args;
use hafen_vm_definition::Card;

use super::AssumeYes;

#[derive(Debug, Args)]
pub(crate) struct SelftestArguments {
    /// Also empty one host after the other, and really fail it by each way of fencing. You must type the cluster's name
    #[arg(long)]
    pub(crate) disruptive: bool,
    /// Confirm --disruptive in a script, with the cluster's name
    #[arg(long, value_name = "NAME", requires = "disruptive")]
    pub(crate) yes_cluster: Option<String>,
    /// Also test this bridge, or a VLAN on it as in br0,vlan=10. Can be repeated
    #[arg(long, value_name = "BRIDGE")]
    pub(crate) bridge: Vec<Card>,
    /// Also test this shared folder. Can be repeated
    #[arg(long, value_name = "PATH")]
    pub(crate) folder: Vec<String>,
    /// Write a report without names and addresses: JSON if FILE ends in .json, and else Markdown
    #[arg(long, value_name = "FILE", conflicts_with = "dry_run")]
    pub(crate) report: Option<PathBuf>,
    /// Print the result as JSON, with names
    #[arg(long, conflicts_with = "dry_run")]
    pub(crate) json: bool,
    /// Show the result of the last test, or follow one that is running
    #[arg(long, conflicts_with_all = ["disruptive", "bridge", "folder", "dry_run"])]
    pub(crate) last: bool,
    /// Only show what would be tested
    #[arg(long)]
    pub(crate) dry_run: bool,
    #[command(flatten)]
    pub(crate) assume_yes: AssumeYes,
}
