//! The arguments of `hafen incident`.

use clap::Subcommand;

#[derive(Debug, Subcommand)]
pub(crate) enum IncidentCommand {
    /// List the incidents, as far back as the hosts' logs reach
    List {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Print the report of an incident, in Markdown
    Show {
        /// ID of the incident (default: the last one)
        id: Option<String>,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
}
