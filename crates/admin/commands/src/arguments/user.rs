//! The command line of `hafen user`.

use clap::{Args, Subcommand, ValueEnum};

use super::AssumeYes;

#[derive(Debug, Subcommand)]
pub(crate) enum UserCommand {
    /// Give a role to a user or group of the hosts
    ///
    /// The first role turns access control on: members of haclient without a role then see only the hosts' states. Root always has all rights.
    /// A role replaces the user's earlier one. Named VMs and tags are added to those that the user has.
    #[command(
        after_help = "Examples:\n  hafen user add ann --role administrator\n  hafen user add bob --role operator --vm web1,web2\n  \
        hafen user add --group helpdesk --role viewer"
    )]
    Add {
        #[command(flatten)]
        grant: UserGrant,
        /// The role
        #[arg(long)]
        role: RoleName,
        #[command(flatten)]
        assume_yes: AssumeYes,
    },
    /// List users and groups with their roles
    List {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Take away the roles of a user or group, or only some VMs or tags. The account stays
    Remove(UserGrant),
}

#[derive(Debug, Args)]
pub(crate) struct UserGrant {
    /// Name of the user on the hosts
    pub(crate) name: String,
    /// The name is that of a group
    #[arg(long)]
    pub(crate) group: bool,
    /// For an operator: only these VMs or other resources
    #[arg(long, value_delimiter = ',')]
    pub(crate) vm: Vec<String>,
    /// For an operator: only the resources with these tags, also those that get one later
    #[arg(long, value_delimiter = ',')]
    pub(crate) tag: Vec<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum RoleName {
    /// Reads everything but secrets
    Viewer,
    /// Also starts, stops, restarts and moves VMs, and opens their consoles. Without --vm and --tag, also cleans up failures and drains hosts
    Operator,
    /// Does everything, which amounts to root on all hosts
    #[value(alias = "admin")]
    Administrator,
}
