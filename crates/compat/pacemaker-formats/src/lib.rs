//! Pure. Formats what `crm_mon`, `crm_simulate` and `crm_resource` print about a cluster. The scheduler makes the decisions, and
//! this crate only presents them.

pub mod command_line;
pub mod crm_simulate;
#[doc(hidden)]
pub mod fuzzing;
mod graph;
mod leftovers;
mod scores;
mod status;
mod transition;
mod xml;

pub use graph::graph_xml;
pub use leftovers::leftovers_section;
pub use scores::score_text;
pub use status::{AgentCall, MonitorView, QueryOutput, ResourceQuery, Sections};

/// The output format.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Format {
    #[default]
    Text,
    Xml,
}
