//! Mistakes that a node can be given, to see that the simulation catches them or that the ledger makes them harmless. Only a
//! build with the feature `mistakes` has them.

use crate::Node;

/// A mistake.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Mistake {
    /// What a plan leaves undone, or what aborts it, is not planned for afterwards.
    ForgetToPlanAgain,
    /// A host that has just booted fences others before it has seen its cluster.
    FenceAfterBoot,
    /// A change is acknowledged when the coordinator alone has it on its disk.
    AcknowledgeAlone,
    /// Members wait for a daemon that hangs for as long as it hangs.
    WaitForTheHanging,
    /// What follows a copy is taken for saved when the copy arrives.
    CountCopyAsSaved,
    /// After a broken migration the target's copy is resumed before the source's is destroyed.
    ResumeTooEarly,
    /// A remote node counts as empty when its connection has stopped.
    TrustClosedConnections,
    /// While any operation is in flight, plans only fence.
    WaitForAll,
    /// Every order is admitted, and the history says what a leaving host runs.
    NoLedger,
    /// Each plan loses a random edge.
    DropEdge,
    /// Each plan gains a start or a promote on a random host.
    AddStart,
    /// Now and then the history of a random resource on a random host is erased.
    EraseHistory,
}

impl Node {
    /// Gives this node a mistake.
    #[cfg(feature = "mistakes")]
    pub fn give(&mut self, mistake: Mistake) {
        self.mistake = Some(mistake);
    }

    /// Whether this node makes that mistake.
    pub(crate) fn makes(&self, mistake: Mistake) -> bool {
        cfg!(feature = "mistakes") && self.mistake == Some(mistake)
    }
}
