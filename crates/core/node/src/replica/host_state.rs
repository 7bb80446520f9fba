//! The state of a host, and the one table by which it changes.
//!
//! The state decides whether a host's resources may start elsewhere. So it is private: a record begins with a state, and then only
//! a [`HostEvent`] changes it, unless the whole record is replaced by another member's.

use hafen_api::ProofLevel;
use hafen_protocol::Incarnation;
use hafen_protocol::message::HostStatus;
use serde::{Deserialize, Serialize};

/// The state of a host, as the cluster sees it.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum HostState {
    /// Configured, and not seen since the cluster's start.
    Unseen,
    /// In the view, but not yet synchronised with the coordinator.
    Joining,
    /// In the view, and synchronised with the coordinator.
    Member,
    /// Its daemon is gone or hangs, but the host is in the ring or is expected to return to it.
    DaemonLost,
    /// The state of its resources is unknown.
    Unclean { cause: String },
    /// The host runs nothing: it left cleanly, or it is proven off.
    Down {
        /// The proof of fencing, or `None` if the host left cleanly.
        proof: Option<ProofLevel>,
    },
}

/// An event that changes a host's state.
#[derive(Debug, Clone)]
pub(crate) enum HostEvent {
    /// A new view has its daemon.
    DaemonInView,
    /// A new view has the host in its ring, but not its daemon.
    DaemonMissing,
    /// A new view lacks the host, which was in the previous ring.
    LeftRing,
    /// A new view lacks the host, like the previous one.
    StillOutOfRing,
    /// Its hello shows that it has the coordinator's state.
    HelloCurrent,
    /// Its hello shows that it needs a copy of the state.
    HelloBehind,
    /// It has installed that copy.
    CaughtUp,
    /// The others go on without its daemon, which does not answer.
    FellSilent,
    /// Its daemon has left, and resources may still run there.
    LeftWithResources,
    /// The coordinator has waited too long for its daemon, or for the result of an order.
    TimedOut { cause: String },
    /// It has left with nothing running (`None`), or is proven off.
    Off { proof: Option<ProofLevel> },
    /// A migration to it has reported its end.
    LateArrival,
    /// A migration to it has ended without a report.
    UnreportedArrival,
    /// No member of a new view knows that it is still off.
    WitnessLost,
}

impl HostState {
    /// Returns the state after an event, or `None` (a dot in the table) if the event does not apply.
    ///
    /// | Event | Unseen | Joining | Member | DaemonLost | Unclean | Down |
    /// |---|---|---|---|---|---|---|
    /// | `DaemonInView` | Joining | . | . | Joining | Joining | Joining |
    /// | `DaemonMissing` | DaemonLost | DaemonLost | DaemonLost | . | . | . |
    /// | `LeftRing` | . | Unclean | Unclean | Unclean | . | . |
    /// | `StillOutOfRing` | . | Unclean | Unclean | . | . | . |
    /// | `HelloCurrent` | Member | Member | Member | Member | Member | Member |
    /// | `HelloBehind` | Joining | Joining | Joining | Joining | Joining | Joining |
    /// | `CaughtUp` | . | Member | . | . | . | . |
    /// | `FellSilent` | DaemonLost | DaemonLost | DaemonLost | DaemonLost | DaemonLost | DaemonLost |
    /// | `LeftWithResources` | DaemonLost | DaemonLost | DaemonLost | DaemonLost | DaemonLost | DaemonLost |
    /// | `TimedOut` | . | Unclean | Unclean | Unclean | . | . |
    /// | `Off` | Down | Down | Down | Down | Down | Down |
    /// | `LateArrival` | . | . | . | . | . | DaemonLost |
    /// | `UnreportedArrival` | . | . | . | . | . | DaemonLost |
    /// | `WitnessLost` | . | . | . | . | . | Unseen |
    ///
    /// `UnreportedArrival` does not apply after an operator's confirmation, which says that the host is off and stays off.
    fn after(&self, event: HostEvent) -> Option<HostState> {
        use HostEvent as Event;
        use HostState::{DaemonLost, Down, Joining, Member, Unclean, Unseen};

        match (self, event) {
            (Unseen | DaemonLost | Unclean { .. } | Down { .. }, Event::DaemonInView) => Some(Joining),
            (Unseen | Joining | Member, Event::DaemonMissing) => Some(DaemonLost),
            (Joining | Member | DaemonLost, Event::LeftRing) | (Joining | Member, Event::StillOutOfRing) => {
                Some(Unclean { cause: "lost from the view".to_owned() })
            }
            (_, Event::HelloCurrent) | (Joining, Event::CaughtUp) => Some(Member),
            (_, Event::HelloBehind) => Some(Joining),
            (_, Event::FellSilent | Event::LeftWithResources) => Some(DaemonLost),
            (Joining | Member | DaemonLost, Event::TimedOut { cause }) => Some(Unclean { cause }),
            (_, Event::Off { proof }) => Some(Down { proof }),
            (Down { proof: Some(ProofLevel::Human) }, Event::UnreportedArrival) => None,
            (Down { .. }, Event::LateArrival | Event::UnreportedArrival) => Some(DaemonLost),
            (Down { .. }, Event::WitnessLost) => Some(Unseen),
            _ => None,
        }
    }
}

/// The cluster's record of a host.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct HostRecord {
    pub uname: String,
    /// The last incarnation of its daemon that was in a view.
    pub incarnation: Option<Incarnation>,
    /// The ID of the boot in which it was last seen.
    pub boot_id: String,
    /// The incarnation that reported `boot_id`. A newer one that was in a view without a hello may belong to another boot.
    #[serde(default)]
    pub booted_as: Option<Incarnation>,
    #[serde(rename = "standing")]
    state: HostState,
    /// Its operation history, claims and transient attributes.
    pub status: HostStatus,
    /// The sequence number of the last ring in which this record was current. When partitions merge, the higher one is newer.
    #[serde(default)]
    pub heard_in: u64,
    /// Whether the host was out of sight since its last report. Another partition may then have started anything on it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub outdated: bool,
}

impl HostRecord {
    /// Creates a record with only a name and a state.
    pub fn new(uname: &str, state: HostState) -> HostRecord {
        HostRecord {
            uname: uname.to_owned(),
            incarnation: None,
            boot_id: String::new(),
            booted_as: None,
            state,
            status: HostStatus::default(),
            heard_in: 0,
            outdated: false,
        }
    }

    pub fn state(&self) -> &HostState {
        &self.state
    }

    /// Changes the state as the table of [`HostState::after`] says. Returns whether the event applies to the current state.
    pub(crate) fn apply(&mut self, event: HostEvent) -> bool {
        let Some(next) = self.state.after(event) else { return false };
        self.state = next;
        true
    }

    /// Replaces the record with that of a member that saw the host later. The name stays, and so does the state of a host whose
    /// daemon is `silent` in this view.
    pub(super) fn adopt(&mut self, seen: HostRecord, silent: bool) {
        let state = if silent { self.state.clone() } else { seen.state.clone() };
        *self = HostRecord { uname: self.uname.clone(), state, ..seen };
    }

    /// Returns the name and the state, with the status to be changed.
    pub(super) fn parts_mut(&mut self) -> (&str, &HostState, &mut HostStatus) {
        (&self.uname, &self.state, &mut self.status)
    }

    #[cfg(test)]
    pub(crate) fn set_state(&mut self, state: HostState) {
        self.state = state;
    }

    /// Whether the host is a member, is joining, or has lost only its daemon.
    pub(crate) fn is_present(&self) -> bool {
        matches!(self.state, HostState::Joining | HostState::Member | HostState::DaemonLost)
    }
}

#[cfg(test)]
mod tests {
    use super::HostEvent::*;
    use super::HostState::*;
    use super::*;

    fn name(value: &impl std::fmt::Debug) -> String {
        format!("{value:?}").split(' ').next().expect("a name").to_owned()
    }

    #[test]
    fn the_documented_table_is_the_real_one() {
        let (cause, proof) = (String::new(), Some(ProofLevel::OffVerified));
        let states = [Unseen, Joining, Member, DaemonLost, Unclean { cause: cause.clone() }, Down { proof }];
        let events = [
            DaemonInView,
            DaemonMissing,
            LeftRing,
            StillOutOfRing,
            HelloCurrent,
            HelloBehind,
            CaughtUp,
            FellSilent,
            LeftWithResources,
            TimedOut { cause },
            Off { proof },
            LateArrival,
            UnreportedArrival,
            WitnessLost,
        ];
        let row = |event: &HostEvent| {
            let cell =
                |state: &HostState| state.after(event.clone()).map_or(".".to_owned(), |next| name(&next));
            format!("/// | `{}` | {} |", name(event), states.each_ref().map(cell).join(" | "))
        };
        let lines = include_str!("host_state.rs").lines().map(str::trim);
        let documented: Vec<&str> = lines.filter(|line| line.starts_with("/// | `")).collect();
        assert_eq!(documented, events.each_ref().map(row));
    }

    #[test]
    fn only_a_reported_arrival_outweighs_an_operator() {
        let confirmed = Down { proof: Some(ProofLevel::Human) };
        assert_eq!(confirmed.after(UnreportedArrival), None);
        assert_eq!(confirmed.after(LateArrival), Some(DaemonLost));
    }
}
