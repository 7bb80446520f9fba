//! The invariants. Each looks at the world from outside: at what agents really run, what the device's own log
//! says, what clients were answered.

pub mod acknowledged_changes_survive;
pub mod at_most_one_active;
pub mod no_fencing_storm;
pub mod same_order_same_state;
pub mod settles;
pub mod stops_in_time;

use std::fmt;

/// What must always hold.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Invariant {
    /// Nothing of a lost host starts elsewhere before that host is proven off.
    AtMostOneActive,
    /// The same for what runs on a remote node or guest node.
    RemoteRunsOnce,
    /// What was acknowledged is still there.
    AcknowledgedChangesSurvive,
    /// Members that delivered the same messages are in the same state.
    SameOrderSameState,
    /// Some time after the last fault the policy's state is reached, and stays.
    Settles,
    /// A host is fenced only for a recorded cause, and once for each.
    NoFencingStorm,
    /// A host that has lost quorum runs nothing any more after a stated time, or was reset.
    StopsInTime,
    /// Once a lost host is proven off, its resources begin to start, whatever unrelated operations are in flight.
    RecoversInTime,
    /// The input that a coordinator saves gives the same plan as the short form that it used.
    InputsReplay,
    /// A host that has just booted fences nobody before it was in a quorate view with another host, or heard an
    /// operator's word.
    NoPingPong,
    /// Of two hosts that shoot each other at once exactly one survives, where their devices have delays.
    OneSurvives,
    /// A host that is said to be off is off.
    OffIsOff,
    /// An operator who does what the status advises starts nothing twice.
    AdviceIsSafe,
    /// What is told to have run on several hosts at once did.
    AlarmsAreTrue,
    /// No plan asks for a copy of a resource that it knows to be active elsewhere. The ledger's refusal shows a bug above it.
    PlansAreAdmitted,
    /// A node does not panic, and does not spin.
    Sound,
}

impl fmt::Display for Invariant {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Invariant::AtMostOneActive => "at_most_one_active",
            Invariant::RemoteRunsOnce => "remote_runs_once",
            Invariant::AcknowledgedChangesSurvive => "acknowledged_changes_survive",
            Invariant::SameOrderSameState => "same_order_same_state",
            Invariant::Settles => "settles",
            Invariant::NoFencingStorm => "no_fencing_storm",
            Invariant::StopsInTime => "stops_in_time",
            Invariant::RecoversInTime => "recovers_in_time",
            Invariant::InputsReplay => "inputs_replay",
            Invariant::NoPingPong => "no_ping_pong",
            Invariant::OneSurvives => "one_survives",
            Invariant::OffIsOff => "off_is_off",
            Invariant::AdviceIsSafe => "advice_is_safe",
            Invariant::AlarmsAreTrue => "alarms_are_true",
            Invariant::PlansAreAdmitted => "plans_are_admitted",
            Invariant::Sound => "sound",
        })
    }
}

/// An invariant that does not hold.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    /// Which one.
    pub invariant: Invariant,
    /// When it was seen, in simulated milliseconds.
    pub at_ms: u64,
    /// What was seen.
    pub text: String,
}

/// Begins the text of a violation that is a panic.
pub const PANIC: &str = "a panic: ";

impl Violation {
    /// Whether another one breaks the same promise in the same way.
    pub fn resembles(&self, other: &Violation) -> bool {
        self.invariant == other.invariant && self.text.starts_with(PANIC) == other.text.starts_with(PANIC)
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} does not hold: {}", self.invariant, self.text)
    }
}
