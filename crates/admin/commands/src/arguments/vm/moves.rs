//! The subcommands of `hafen vm` that move and restart VMs.

use clap::{Args, Subcommand};

use super::VmSelection;
use crate::arguments::{AssumeYes, FollowOptions};

#[derive(Debug, Subcommand)]
pub(crate) enum MoveCommand {
    /// Show to which hosts a virtual machine can move, and what would follow
    ///
    /// Nothing is changed.
    #[command(after_help = "Example:\n  hafen vm hosts vm1")]
    Hosts {
        /// Name
        vm: String,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Migrate virtual machines to another host, live if their agent supports that
    ///
    /// Adds the constraint cli-prefer-VM, like `crm_resource --move`. It keeps the VM on that host until you remove
    /// it with --clear, or until the time given with --until. With --once, it is removed on arrival.
    ///
    /// A task follows the migration. `hafen task cancel` aborts it, and the VM stays where it is.
    #[command(
        after_help = "Examples:\n  hafen vm migrate vm1 host2\n  hafen vm migrate vm1 host2 --until 2h\n  \
        hafen vm migrate vm1 host2 --until '2030-01-31 06:00'\n  hafen vm migrate vm1 vm2 host2 --once --wait\n  \
        hafen vm migrate --tag web host2 --once\n  hafen vm migrate vm1 --clear"
    )]
    #[command(visible_alias = "move")]
    Migrate(MigrateOptions),
    /// Shut virtual machines down and start them again, with what depends on them
    ///
    /// A changed definition takes effect. If you stop a VM during its restart, it stays stopped.
    #[command(after_help = "Examples:\n  hafen vm restart vm1\n  hafen vm restart --tag web --wait")]
    Restart {
        #[command(flatten)]
        selection: VmSelection,
        #[command(flatten)]
        assume_yes: AssumeYes,
        #[command(flatten)]
        following: FollowOptions,
    },
}

#[derive(Debug, Args)]
pub(crate) struct MigrateOptions {
    /// The VMs, then the target host. One VM needs none if only one host can take it. --clear takes no host
    #[arg(value_name = "NAME", required_unless_present = "tags")]
    pub(crate) names: Vec<String>,
    /// All VMs with this tag. Repeatable
    #[arg(long = "tag", value_name = "TAG")]
    pub(crate) tags: Vec<String>,
    /// Keep it there until a date (UTC) or for a time (30m, 2h, 1d). Then the cluster chooses the host again
    #[arg(long, value_name = "DATE")]
    pub(crate) until: Option<String>,
    /// Leave no constraint. Refused if the VM would not arrive, or would move back
    #[arg(long, conflicts_with = "until")]
    pub(crate) once: bool,
    /// Remove the constraint of an earlier migration
    #[arg(long, conflicts_with_all = ["until", "once", "wait", "detach"])]
    pub(crate) clear: bool,
    #[command(flatten)]
    pub(crate) assume_yes: AssumeYes,
    #[command(flatten)]
    pub(crate) following: FollowOptions,
}
