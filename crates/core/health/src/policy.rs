//! The policies for lost storage and failed bridges.
//!
//! Every member evaluates them on the same reports, so all show the same status. Only the coordinator acts on the result.

mod evidence;
mod moves;
mod network;
mod recovering;
mod shield;
mod situation;
mod storage;

use shield::Shield;
pub use situation::{
    AvoidReason, Decision, Directive, HostFacts, Presence, Situation, TrialPlan, Trials, VmFacts,
};

/// The policy, with what it remembers of earlier faults.
#[derive(Debug, Default)]
pub struct Policy {
    shield: Shield,
}

impl Policy {
    /// Whether nothing is left of earlier faults. If no report has trouble either, there is nothing to decide.
    pub fn is_idle(&self) -> bool {
        self.shield.is_empty()
    }

    /// Adds what other members must remember too to this host's report.
    pub fn share(&self, report: &mut crate::HealthReport) {
        report.queued_writes.clone_from(&self.shield.queued);
    }

    /// Returns what follows from the present state. The status has only the faults.
    pub fn decide(&mut self, situation: &Situation<'_>, trials: &mut dyn Trials) -> Decision {
        self.shield.update(situation);
        self.shield.note_ends(situation);
        let mut decision = Decision::default();
        self.shield.direct(situation, &mut decision);
        decision.directives.extend(storage::bans(situation));
        decision.directives.extend(moves::directives(&network::avoided(situation), AvoidReason::Network));
        storage::decide(situation, &self.shield, trials, &mut decision);
        network::decide(situation, trials, &mut decision);
        recovering::decide(situation, trials, &mut decision);
        // With an older release, plans must not depend on which host coordinates.
        if situation.must_stop || situation.members().any(|(_, facts)| !facts.has_probes) {
            return Decision { status: decision.status, ..Decision::default() };
        }
        decision.directives.sort();
        decision.directives.dedup();
        decision
    }
}
