//! Wrong clusters on purpose, to prove that the invariants catch what they are there for. Most are mistakes that were made
//! once.
//!
//! Where it is truly the same, the wrong thing is done at the boundary of a node, so that the node under test is the one
//! that ships; the other mistakes are the node's own (`hafen_node::testing::Mistake`), off unless a test turns one on.

use std::fmt;

use hafen_node::testing::Mistake;

/// A mistake that a cluster is given.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Mutant {
    /// A fencing counts as done although the device was not even asked.
    SkipTheProof,
    /// A sync is answered before anything is synced.
    AcknowledgeBeforeSync,
    /// One host is given two messages the wrong way round now and then.
    ApplyOutOfOrder,
    /// Each fencing is asked of the device twice.
    FenceTwice,
    /// A switch cuts the outlet of the host beside the one that is meant.
    WrongOutlet,
    /// A host with two power supplies counts as off when one of them is.
    OneOutletIsEnough,
    /// Resources start although their host's watchdog could not be armed.
    WatchdogIsNotArmed,
    /// Results that no daemon has taken are gone with the daemon.
    LoseResults,
    /// A resource's parameters are on record in another spelling than the configuration's.
    SpellParametersOtherwise,
    /// A result is held back while later ones of the same host go on.
    ResultOvertakes,
    /// A human's word that a host is off counts, whatever the fence devices read.
    BelieveHumans,
    /// A guest runs as soon as it has arrived, as without `VIR_MIGRATE_PAUSED`.
    ResumeOnArrival,
    /// All nodes make a mistake of their own.
    Node(Mistake),
}

/// All mutants, with the names that the command line takes.
pub const MUTANTS: [(&str, Mutant); 24] = [
    ("skip-the-proof", Mutant::SkipTheProof),
    ("acknowledge-before-sync", Mutant::AcknowledgeBeforeSync),
    ("apply-out-of-order", Mutant::ApplyOutOfOrder),
    ("forget-to-plan-again", Mutant::Node(Mistake::ForgetToPlanAgain)),
    ("fence-twice", Mutant::FenceTwice),
    ("wrong-outlet", Mutant::WrongOutlet),
    ("one-outlet-is-enough", Mutant::OneOutletIsEnough),
    ("spell-parameters-otherwise", Mutant::SpellParametersOtherwise),
    ("watchdog-is-not-armed", Mutant::WatchdogIsNotArmed),
    ("lose-results", Mutant::LoseResults),
    ("result-overtakes", Mutant::ResultOvertakes),
    ("believe-humans", Mutant::BelieveHumans),
    ("resume-on-arrival", Mutant::ResumeOnArrival),
    ("resume-too-early", Mutant::Node(Mistake::ResumeTooEarly)),
    ("trust-closed-connections", Mutant::Node(Mistake::TrustClosedConnections)),
    ("fence-after-boot", Mutant::Node(Mistake::FenceAfterBoot)),
    ("acknowledge-alone", Mutant::Node(Mistake::AcknowledgeAlone)),
    ("wait-for-the-hanging", Mutant::Node(Mistake::WaitForTheHanging)),
    ("count-copy-as-saved", Mutant::Node(Mistake::CountCopyAsSaved)),
    ("wait-for-all", Mutant::Node(Mistake::WaitForAll)),
    ("no-ledger", Mutant::Node(Mistake::NoLedger)),
    ("drop-edge", Mutant::Node(Mistake::DropEdge)),
    ("add-start", Mutant::Node(Mistake::AddStart)),
    ("erase-history", Mutant::Node(Mistake::EraseHistory)),
];

impl Mutant {
    /// Whether only double runs count under this mutant. Wrong plans may keep a cluster from settling, but nothing may run twice.
    pub fn tests_the_ledger(self) -> bool {
        matches!(
            self,
            Mutant::Node(Mistake::NoLedger | Mistake::DropEdge | Mistake::AddStart | Mistake::EraseHistory)
        )
    }
}

impl fmt::Display for Mutant {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = MUTANTS.iter().find(|(_, mutant)| mutant == self).map_or("", |(name, _)| name);
        formatter.write_str(name)
    }
}
