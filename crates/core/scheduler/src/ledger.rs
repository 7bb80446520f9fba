//! The ledger: each change of a score with its cause, in the order in which it was made. Replaying a resource's entries for a
//! node gives its score there.

use crate::model::{Cluster, NodeIndex, ResourceId};
use crate::score;

/// The kind of score.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Measure {
    /// The score that decides where a resource runs.
    Placement,
    /// The score that decides whether an instance of a promotable clone is promoted.
    Promotion,
}

/// A change of a score.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ScoreChange {
    /// An amount was added. `-INFINITY` overrides everything, and `INFINITY` any finite score.
    Add(i32),
    /// The score was replaced.
    Set(i32),
}

impl ScoreChange {
    /// The score after the change.
    #[must_use]
    pub fn apply(self, before: i32) -> i32 {
        match self {
            ScoreChange::Add(amount) => score::add(before, amount),
            ScoreChange::Set(value) => value,
        }
    }
}

/// Why a score changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ScoreReason {
    /// The node's own score, which applies to all resources.
    NodeScore,
    /// A location constraint, or a rule of one.
    Location,
    /// The resource runs on the node and has stickiness.
    Stickiness,
    /// The resource is unmanaged, and stays where it is active.
    Unmanaged,
    /// The node's health attributes.
    Health,
    /// The resource has reached `migration-threshold` on the node.
    FailureThreshold,
    /// A failed operation bans the resource, through `on-fail` or an error that a retry cannot fix.
    FailedOperation,
    /// The resource's stop failed on the node.
    FailedStop,
    /// The resource is locked to a node that was shut down cleanly.
    ShutdownLock,
    /// The running VM can reach this node without a restart, while migration obstacles rule out others.
    NoRestart,
    /// The node cannot read the VM's storage.
    StorageUnreadable,
    /// The VM avoids other nodes, whose network or storage fails.
    NotAvoided,
    /// The node is cordoned, and the resource has another place.
    Cordoned,
    /// `resource-discovery=exclusive` names other nodes.
    ExclusiveDiscovery,
    /// The resource was removed from the configuration.
    Orphan,
    /// The resource is active on several nodes, with `multiple-active=stop_only`.
    MultiplyActive,
    /// The resource depends on a ticket that was lost, was never granted, or is in standby.
    Ticket,
    /// The resource is to be stopped.
    Stopped,
    /// The resource is the dependent of a colocation whose primary is already assigned.
    ColocatedWith { primary: String },
    /// The preferences of a direct or indirect colocation dependent were merged in.
    DependentPreference {
        /// The resource whose score was scaled and added.
        of: String,
    },
    /// Merged preferences would have ruled out the node, so the score was set to 1.
    PreferencesCapped,
    /// The node lacks the capacity for the resource and those that must run with it.
    Capacity,
    /// For a clone instance: the node is unavailable, or the clone is banned from it.
    NodeClosed,
    /// For a clone instance: the node has reached its limit of instances.
    NodeFull,
    /// For a clone instance: all instances that may be active are already assigned.
    InstanceLimit,
    /// The promotion score from the agent or a node attribute.
    PromotionScore,
    /// To rank its instances for promotion, a clone adds each instance's promotion score to its own score for that instance's
    /// node.
    PromotionOrder,
    /// The resource is tied to a remote or guest node, or cannot run on one.
    RemoteNode,
}

/// One change of a score.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The ID of the resource or instance.
    pub resource: String,
    /// The node's name.
    pub node: String,
    pub measure: Measure,
    pub change: ScoreChange,
    /// The constraint's ID, or the name of the property or meta attribute; empty if there is none.
    pub source: String,
    /// The ID of the constraint's rule, if any.
    pub rule: Option<String>,
    pub reason: ScoreReason,
}

/// The assignment of a resource to a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Decision {
    /// The ID of the resource or instance.
    pub resource: String,
    /// The chosen node, or `None` if the resource could not be assigned.
    pub node: Option<String>,
    /// Number of ledger entries at that moment. Only these influenced the decision.
    pub entries: usize,
}

/// All changes of one run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Ledger {
    /// The changes, in order.
    pub entries: Vec<Entry>,
    /// The assignments, in order.
    pub decisions: Vec<Decision>,
}

impl Ledger {
    /// The changes of a resource's score on a node, in order.
    pub fn of<'l>(
        &'l self,
        resource: &'l str,
        node: &'l str,
        measure: Measure,
    ) -> impl Iterator<Item = &'l Entry> + 'l {
        self.entries
            .iter()
            .filter(move |entry| entry.measure == measure && entry.resource == resource && entry.node == node)
    }

    /// The score that the entries add up to.
    #[must_use]
    pub fn score(&self, resource: &str, node: &str, measure: Measure) -> i32 {
        self.of(resource, node, measure).fold(0, |score, entry| entry.change.apply(score))
    }

    /// Returns the final assignment of a resource.
    #[must_use]
    pub fn decision(&self, resource: &str) -> Option<&Decision> {
        self.decisions.iter().rev().find(|decision| decision.resource == resource)
    }
}

/// Internal form of [`ScoreReason`]. It uses indices, so that recording is cheap and names are resolved only on request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    /// By index in `Cluster::locations`.
    Location(usize),
    NodeScore,
    Stickiness,
    Unmanaged,
    FailureThreshold,
    FailedOperation,
    FailedStop,
    ShutdownLock,
    NoRestart,
    StorageUnreadable,
    NotAvoided,
    Cordoned,
    ExclusiveDiscovery,
    Orphan,
    MultiplyActive,
    /// By index in `Cluster::ticket_constraints`.
    Ticket(usize),
    Stopped,
    /// By index in `Cluster::colocations`.
    Colocation(usize),
    DependentPreference {
        colocation: usize,
        of: ResourceId,
    },
    PreferencesCapped,
    Capacity,
    NodeClosed,
    NodeFull,
    InstanceLimit,
    PromotionScore,
    PromotionOrder,
    RemoteNode,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Note {
    resource: ResourceId,
    node: NodeIndex,
    measure: Measure,
    change: ScoreChange,
    cause: Cause,
}

/// The ledger while it is being written. Every change of a score goes through [`Journal::write`].
#[derive(Clone, Debug, Default)]
pub(crate) struct Journal {
    on: bool,
    notes: Vec<Note>,
    decisions: Vec<(ResourceId, Option<NodeIndex>, usize)>,
    /// Reported scores that differ from the replay of the notes before them.
    #[cfg(test)]
    pub(crate) contradictions: Vec<String>,
}

impl Journal {
    pub(crate) fn new(on: bool) -> Journal {
        Journal { on, ..Journal::default() }
    }

    #[cfg(test)]
    pub(crate) fn is_on(&self) -> bool {
        self.on
    }

    /// Changes a placement score and records the change. `owner` is `None` for a scratch table, whose changes are not recorded.
    #[inline]
    pub(crate) fn write(
        &mut self,
        score: &mut i32,
        owner: Option<ResourceId>,
        node: NodeIndex,
        change: ScoreChange,
        cause: Cause,
    ) {
        *score = change.apply(*score);
        if self.on {
            self.note(owner, node, Measure::Placement, change, cause);
        }
    }

    /// Changes an instance's promotion score and records the change.
    pub(crate) fn write_promotion(
        &mut self,
        score: &mut i32,
        owner: ResourceId,
        node: NodeIndex,
        change: ScoreChange,
        cause: Cause,
    ) {
        *score = change.apply(*score);
        if self.on {
            self.note(Some(owner), node, Measure::Promotion, change, cause);
        }
    }

    fn note(
        &mut self,
        owner: Option<ResourceId>,
        node: NodeIndex,
        measure: Measure,
        change: ScoreChange,
        cause: Cause,
    ) {
        if let Some(resource) = owner
            && change != ScoreChange::Add(0)
        {
            self.notes.push(Note { resource, node, measure, change, cause });
        }
    }

    pub(crate) fn decide(&mut self, resource: ResourceId, node: Option<NodeIndex>) {
        if self.on {
            self.decisions.push((resource, node, self.notes.len()));
        }
    }

    /// Returns a checkpoint for `revert`.
    pub(crate) fn mark(&self) -> (usize, usize) {
        (self.notes.len(), self.decisions.len())
    }

    /// Removes a resource's notes and decisions since a checkpoint, because its scores are rolled back.
    pub(crate) fn revert(&mut self, mark: (usize, usize), resource: ResourceId) {
        if !self.on {
            return;
        }
        let mut kept = Vec::with_capacity(self.decisions.len());
        let mut position = mark.0;
        let mut moved = vec![0; self.notes.len().saturating_sub(mark.0) + 1];
        for (at, target) in moved.iter_mut().enumerate() {
            *target = position;
            if self.notes.get(mark.0 + at).is_some_and(|note| note.resource != resource) {
                position += 1;
            }
        }
        for (at, &(decided, node, entries)) in self.decisions.iter().enumerate() {
            if at < mark.1 {
                kept.push((decided, node, entries));
            } else if decided != resource {
                let entries = entries.checked_sub(mark.0).and_then(|at| moved.get(at)).copied();
                kept.push((decided, node, entries.unwrap_or(mark.0)));
            }
        }
        self.decisions = kept;
        let tail = self.notes.split_off(mark.0.min(self.notes.len()));
        self.notes.extend(tail.into_iter().filter(|note| note.resource != resource));
    }

    /// Returns the score that the notes add up to.
    #[cfg(test)]
    pub(crate) fn replay(&self, resource: ResourceId, node: NodeIndex, measure: Measure) -> i32 {
        let mine = |note: &&Note| note.resource == resource && note.node == node && note.measure == measure;
        self.notes.iter().filter(mine).fold(0, |score, note| note.change.apply(score))
    }
}

impl Cluster<'_> {
    /// The journal with names instead of indices.
    pub fn ledger(&self) -> Ledger {
        let name = |resource: ResourceId| self.rsc(resource).id.clone();
        let entry = |note: &Note| {
            let (source, rule, reason) = self.named_cause(note.cause);
            Entry {
                resource: name(note.resource),
                node: self.node(note.node).uname.clone(),
                measure: note.measure,
                change: note.change,
                source,
                rule,
                reason,
            }
        };
        let decisions = self.assignment.journal.decisions.iter().map(|(resource, node, entries)| Decision {
            resource: name(*resource),
            node: node.map(|node| self.node(node).uname.clone()),
            entries: *entries,
        });
        Ledger {
            entries: self.assignment.journal.notes.iter().map(entry).collect(),
            decisions: decisions.collect(),
        }
    }

    fn named_cause(&self, cause: Cause) -> (String, Option<String>, ScoreReason) {
        let (source, reason) = match cause {
            Cause::Location(at) => {
                let location = &self.locations[at];
                let reason = if location.health { ScoreReason::Health } else { ScoreReason::Location };
                return (location.id.clone(), location.rule.clone(), reason);
            }
            Cause::Colocation(at) => {
                let colocation = &self.colocations[at];
                let primary = self.rsc(colocation.primary).id.clone();
                return (colocation.id.clone(), None, ScoreReason::ColocatedWith { primary });
            }
            Cause::DependentPreference { colocation, of } => {
                let reason = ScoreReason::DependentPreference { of: self.rsc(of).id.clone() };
                return (self.colocations[colocation].id.clone(), None, reason);
            }
            Cause::Ticket(at) => return (self.ticket_constraints[at].id.clone(), None, ScoreReason::Ticket),
            Cause::Stickiness => ("resource-stickiness", ScoreReason::Stickiness),
            Cause::NodeScore => ("score", ScoreReason::NodeScore),
            Cause::Unmanaged => ("is-managed", ScoreReason::Unmanaged),
            Cause::FailureThreshold => ("migration-threshold", ScoreReason::FailureThreshold),
            Cause::FailedOperation => ("", ScoreReason::FailedOperation),
            Cause::FailedStop => ("", ScoreReason::FailedStop),
            Cause::ShutdownLock => ("shutdown-lock", ScoreReason::ShutdownLock),
            Cause::NoRestart => ("", ScoreReason::NoRestart),
            Cause::StorageUnreadable => ("", ScoreReason::StorageUnreadable),
            Cause::Cordoned => ("", ScoreReason::Cordoned),
            Cause::NotAvoided => ("", ScoreReason::NotAvoided),
            Cause::ExclusiveDiscovery => ("resource-discovery", ScoreReason::ExclusiveDiscovery),
            Cause::Orphan => ("stop-orphan-resources", ScoreReason::Orphan),
            Cause::MultiplyActive => ("multiple-active", ScoreReason::MultiplyActive),
            Cause::Stopped => ("target-role", ScoreReason::Stopped),
            Cause::PreferencesCapped => ("", ScoreReason::PreferencesCapped),
            Cause::Capacity => ("utilization", ScoreReason::Capacity),
            Cause::NodeClosed => ("", ScoreReason::NodeClosed),
            Cause::NodeFull => ("clone-node-max", ScoreReason::NodeFull),
            Cause::InstanceLimit => ("clone-max", ScoreReason::InstanceLimit),
            Cause::PromotionScore => ("", ScoreReason::PromotionScore),
            Cause::PromotionOrder => ("", ScoreReason::PromotionOrder),
            Cause::RemoteNode => ("", ScoreReason::RemoteNode),
        };
        (source.to_owned(), None, reason)
    }
}

#[cfg(test)]
mod tests;
