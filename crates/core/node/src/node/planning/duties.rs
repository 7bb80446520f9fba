//! The coordinator's work besides plans and fencings. Each duty keeps its private state in its own module.

use super::handovers::Pauses;
use super::overdue::Deadlines;
use super::startup::StartupWait;
use crate::node::membership::hosts::Hosts;
use crate::node::membership::leaving::Departures;
use crate::node::state::alarms::DoubleProbes;
use crate::node::state::attributes::Dampings;
use crate::node::state::term::TermProposal;

/// The coordinator's sent messages and running timers. A new coordinator begins with the default.
#[derive(Debug, Default)]
pub(crate) struct Duties {
    pub(crate) term: TermProposal,
    pub(crate) hosts: Hosts,
    pub(crate) departures: Departures,
    pub(crate) dampings: Dampings,
    pub(crate) doubles: DoubleProbes,
    pub(super) handovers: Pauses,
    pub(super) deadlines: Deadlines,
    pub(super) startup: StartupWait,
}

impl Duties {
    /// Discards the work of the old view. The timeouts for hosts are kept: `resume_waiting` decides whether they continue.
    pub(crate) fn view_changed(&mut self) {
        let Duties { deadlines, startup, .. } = std::mem::take(self);
        (self.deadlines, self.startup) = (deadlines.for_next_view(), startup.for_next_view());
    }
}
