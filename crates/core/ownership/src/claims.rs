//! The claims of one site, and the rules by which they change.
//!
//! Anything may raise a claim. Only the result of an operation that was recorded here may clear one, and only if no migration
//! can have delivered a copy since that operation was ordered. A site runs the operations of one resource in turn and reports them
//! in that order. Without these rules a late "not running" would clear the claim of a copy that came after it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::admission::{Admitted, Permit};
use crate::{LedgerOperation, OperationKind};

/// The role that a claim is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// The resource runs, in any role.
    Started,
    /// The resource is promoted.
    Promoted,
}

/// Whether a site has a resource in a role. A later variant is a stronger claim.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Claim {
    /// Evidence shows that the site does not have it.
    Clear,
    /// The resource was not probed on the site.
    Unknown,
    /// A migration may have delivered a copy.
    Incoming,
    /// A probe or a stop failed.
    Possible,
    /// The resource was started or found on the site, and there is no evidence that it has stopped since.
    Held,
}

impl Claim {
    /// Whether there is a reason to assume a copy.
    #[must_use]
    pub fn is_raised(self) -> bool {
        self > Claim::Unknown
    }
}

/// The meaning of an operation's result.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Evidence {
    /// No copy is left: a stop succeeded, a probe found nothing, or a migration has left.
    Stopped,
    /// A demote succeeded.
    Demoted,
    /// A copy is there, in an unknown role.
    Present,
    /// A copy runs and is not promoted.
    Unpromoted,
    /// A copy runs and is promoted.
    Promoted,
    /// A probe or a stop failed, so anything may be there.
    Inconclusive,
    /// A probe found that the agent cannot work on this site. That proves nothing about a copy that was started earlier.
    NotInstalled,
}

/// An operation that was admitted and has not ended.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct InFlight {
    id: String,
    act: OperationKind,
    /// A migration may have delivered a copy after this operation ran.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_stale: bool,
}

/// The claims of one site, by resource. A resource without an entry is [`Claim::Unknown`].
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
pub struct Claims {
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    started: BTreeMap<String, Claim>,
    /// Has no entry for a resource whose `started` claim is clear.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    promoted: BTreeMap<String, Claim>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    in_flight: BTreeMap<String, Vec<InFlight>>,
    /// The UUID of the VM behind a resource.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    identities: BTreeMap<String, String>,
}

impl Claims {
    /// The claim for a resource in a role. An operation that may bring it up counts from its admission.
    #[must_use]
    pub fn claim(&self, resource: &str, role: Role) -> Claim {
        let raises = |act: OperationKind| match role {
            Role::Started => {
                matches!(act, OperationKind::Start | OperationKind::Receive | OperationKind::Promote)
            }
            Role::Promoted => act == OperationKind::Promote,
        };
        if self.acts(resource).any(raises) { Claim::Held } else { self.recorded(resource, role) }
    }

    /// Whether this site may be running a resource.
    #[must_use]
    pub fn may_run(&self, resource: &str) -> bool {
        self.claim(resource, Role::Started).is_raised()
    }

    /// The resources that this site may be running.
    pub fn raised(&self) -> impl Iterator<Item = &str> {
        let recorded = self.started.iter().filter(|(_, claim)| claim.is_raised()).map(|(name, _)| name);
        let only_in_flight =
            |name: &&String| !self.recorded(name, Role::Started).is_raised() && self.may_run(name);
        recorded.chain(self.in_flight.keys().filter(only_in_flight)).map(String::as_str)
    }

    /// Whether this site may be running anything.
    #[must_use]
    pub fn may_run_something(&self) -> bool {
        self.raised().next().is_some()
    }

    /// Whether an operation of a resource has not ended.
    #[must_use]
    pub fn is_busy(&self, resource: &str) -> bool {
        self.in_flight.contains_key(resource)
    }

    /// Whether a migration may have delivered a copy after this operation ran.
    #[must_use]
    pub fn is_stale(&self, operation: &impl LedgerOperation) -> bool {
        self.position(operation).is_some_and(|at| self.in_flight[operation.resource()][at].is_stale)
    }

    /// Whether no claim, operation or UUID is recorded.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Claims::default()
    }

    /// The UUID of the VM behind a resource.
    #[must_use]
    pub fn identity(&self, resource: &str) -> Option<&str> {
        self.identities.get(resource).map(String::as_str)
    }

    /// Records the UUID of the VM behind a resource.
    pub fn identify(&mut self, resource: &str, uuid: String) {
        self.identities.insert(resource.to_owned(), uuid);
    }

    /// Records the claim of a permitted operation, which may then run.
    pub fn grant<T: LedgerOperation>(&mut self, permit: Permit<T>) -> Admitted<T> {
        self.assume(&permit.0);
        debug_assert!(
            permit.0.act().is_none() || self.position(&permit.0).is_some(),
            "a claim counts from the order"
        );
        Admitted(permit.0)
    }

    /// Admits an already granted operation again, for an executor that has lost it. Returns `None` if the operation needs a claim
    /// and is not in flight.
    pub fn readmit<T: LedgerOperation>(&self, operation: T) -> Option<Admitted<T>> {
        if self.position(&operation).is_some() {
            return Some(Admitted(operation));
        }
        Admitted::without_claim(operation)
    }

    /// Records an operation that may be running although this ledger has not granted it.
    pub fn assume(&mut self, operation: &impl LedgerOperation) {
        let Some(act) = operation.act().filter(|_| self.position(operation).is_none()) else { return };
        let entry = InFlight { id: operation.id().to_owned(), act, is_stale: false };
        self.in_flight.entry(operation.resource().to_owned()).or_default().push(entry);
    }

    /// Withdraws an operation whose agent never ran.
    pub fn withdraw(&mut self, operation: &impl LedgerOperation) {
        self.take(operation);
    }

    /// Records the end of an operation. A failed start or promote keeps its claim, since it may have left anything behind.
    pub fn finish(&mut self, operation: &impl LedgerOperation, evidence: Option<Evidence>) {
        let (resource, entry) = (operation.resource(), self.take(operation));
        if let Some(entry) = &entry {
            self.keep_claim(resource, entry.act);
        }
        let must_stay = cfg!(debug_assertions)
            && self.may_run(resource)
            && (evidence.is_none() || entry.as_ref().is_none_or(|entry| entry.is_stale));
        match evidence {
            Some(evidence) if entry.is_some_and(|entry| !entry.is_stale) => self.observe(resource, evidence),
            Some(evidence) => self.raise_by(resource, evidence),
            None => {}
        }
        debug_assert!(!must_stay || self.may_run(resource), "only current evidence clears a claim");
    }

    /// Applies evidence that is known to be current.
    pub fn observe(&mut self, resource: &str, evidence: Evidence) {
        self.raise_by(resource, evidence);
        let started = self.recorded(resource, Role::Started);
        match evidence {
            Evidence::NotInstalled if started == Claim::Held => {}
            Evidence::Stopped | Evidence::NotInstalled => {
                self.started.insert(resource.to_owned(), Claim::Clear);
                self.promoted.remove(resource);
            }
            Evidence::Demoted | Evidence::Unpromoted if started != Claim::Clear => {
                self.promoted.insert(resource.to_owned(), Claim::Clear);
            }
            _ => {}
        }
    }

    /// Records that a migration may deliver a copy here. Results of operations that were ordered earlier then cannot clear the
    /// claim.
    pub fn expect(&mut self, resource: &str) {
        self.raise(resource, Role::Started, Claim::Incoming);
        for entry in self.in_flight.get_mut(resource).into_iter().flatten() {
            entry.is_stale = true;
        }
        debug_assert!(self.may_run(resource), "the target of a migration may have the copy");
    }

    /// Forgets the evidence that a resource is absent or unpromoted, as for a refresh. Raised claims stay.
    pub fn doubt(&mut self, resource: &str) {
        for claims in [&mut self.started, &mut self.promoted] {
            if claims.get(resource) == Some(&Claim::Clear) {
                claims.remove(resource);
            }
        }
    }

    /// Like [`Claims::doubt`], for all resources. Operations in flight will report no result, so they count as having taken
    /// effect.
    pub fn doubt_all(&mut self) {
        for (resource, entries) in std::mem::take(&mut self.in_flight) {
            entries.into_iter().for_each(|entry| self.keep_claim(&resource, entry.act));
        }
        self.started.retain(|_, claim| claim.is_raised());
        self.promoted.retain(|_, claim| claim.is_raised());
    }

    /// Drops the resources that the cluster does not know. If one is configured again, its claim is unknown, not clear.
    pub fn retain(&mut self, is_known: impl Fn(&str) -> bool) {
        self.started.retain(|resource, _| is_known(resource));
        self.promoted.retain(|resource, _| is_known(resource));
        self.identities.retain(|resource, _| is_known(resource));
    }

    /// Returns the resources on this site whose VM has this UUID.
    pub(crate) fn names_of<'a>(&'a self, uuid: &'a str) -> impl Iterator<Item = &'a str> {
        self.identities.iter().filter(move |(_, known)| *known == uuid).map(|(name, _)| name.as_str())
    }

    pub(crate) fn acts(&self, resource: &str) -> impl Iterator<Item = OperationKind> {
        self.in_flight.get(resource).into_iter().flatten().map(|entry| entry.act)
    }

    fn recorded(&self, resource: &str, role: Role) -> Claim {
        let started = self.started.get(resource).copied().unwrap_or(Claim::Unknown);
        match role {
            Role::Promoted if started != Claim::Clear => {
                self.promoted.get(resource).copied().unwrap_or(Claim::Unknown)
            }
            _ => started,
        }
    }

    fn raise(&mut self, resource: &str, role: Role, claim: Claim) {
        debug_assert!(claim.is_raised());
        debug_assert!(role == Role::Started || self.may_run(resource), "a promoted copy is a copy");
        if self.recorded(resource, role) >= claim {
            return;
        }
        if self.recorded(resource, Role::Started) == Claim::Clear {
            // A copy that begins here is not promoted.
            self.promoted.insert(resource.to_owned(), Claim::Clear);
        }
        let claims = if role == Role::Started { &mut self.started } else { &mut self.promoted };
        claims.insert(resource.to_owned(), claim);
    }

    fn keep_claim(&mut self, resource: &str, act: OperationKind) {
        match act {
            OperationKind::Start | OperationKind::Receive => self.raise_by(resource, Evidence::Present),
            OperationKind::Promote => self.raise_by(resource, Evidence::Promoted),
            OperationKind::Send | OperationKind::Resume | OperationKind::Check => {}
        }
    }

    fn raise_by(&mut self, resource: &str, evidence: Evidence) {
        let (claim, for_promoted) = match evidence {
            Evidence::Present | Evidence::Unpromoted => (Claim::Held, false),
            Evidence::Promoted => (Claim::Held, true),
            Evidence::Inconclusive => (Claim::Possible, true),
            Evidence::Stopped | Evidence::Demoted | Evidence::NotInstalled => return,
        };
        self.raise(resource, Role::Started, claim);
        if for_promoted {
            self.raise(resource, Role::Promoted, claim);
        }
    }

    fn position(&self, operation: &impl LedgerOperation) -> Option<usize> {
        self.in_flight.get(operation.resource())?.iter().position(|entry| entry.id == operation.id())
    }

    fn take(&mut self, operation: &impl LedgerOperation) -> Option<InFlight> {
        let position = self.position(operation)?;
        let entries = self.in_flight.get_mut(operation.resource())?;
        let entry = entries.remove(position);
        if entries.is_empty() {
            self.in_flight.remove(operation.resource());
        }
        Some(entry)
    }
}
