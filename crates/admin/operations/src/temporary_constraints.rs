//! Temporary constraints of one-time moves and restarts. They are removed when the resource has arrived or stopped.

use hafen_analysis::leaves;
use hafen_analysis::{MoveOutcome, MoveRequest, settle};
use hafen_cib::Cib;

use crate::cluster::now;
use crate::move_preview::reasons;
use crate::moves::remove;
use crate::restart::expiring::Halt;
use crate::{Cluster, Failure};

/// Limit of moves that are checked when they are proposed, since each takes at least one plan. The others are checked when they
/// have ended.
const JUDGED_MAXIMUM: usize = 8;

/// The goal of temporary constraints. They are removed when it is reached.
#[derive(Debug, Clone)]
pub(crate) enum Goal {
    /// A resource is on a host.
    Arrival(MoveRequest),
    /// A resource has stopped for a restart.
    Standstill(Halt),
}

impl Goal {
    /// The restart. `None` for a move.
    pub(crate) fn halt(&self) -> Option<&Halt> {
        match self {
            Self::Arrival(_) => None,
            Self::Standstill(halt) => Some(halt),
        }
    }

    fn moving(&self) -> Option<&MoveRequest> {
        match self {
            Self::Arrival(moving) => Some(moving),
            Self::Standstill(_) => None,
        }
    }

    fn constraints(&self) -> &[String] {
        match self {
            Self::Arrival(moving) => &moving.constraints,
            Self::Standstill(halt) => std::slice::from_ref(&halt.constraint),
        }
    }
}

/// A move or a restart whose constraints are temporary.
#[derive(Debug, Clone)]
pub struct TemporaryConstraint {
    aim: Goal,
    /// The XML of its constraints as they were added. If a user changes one later, they are not removed.
    placed: Vec<String>,
}

impl Cluster {
    /// Removes the constraints of moves whose resources have arrived, and those of restarts once everything has stopped. Entries
    /// that remain in `passing` are still in progress.
    pub fn remove_when_done(&mut self, passing: &mut Vec<TemporaryConstraint>) -> Result<(), Failure> {
        let mut cib = self.cib(true)?;
        hafen_cib::upgrade::upgrade(&mut cib);
        // Drop entries whose constraints a user has removed or changed.
        passing.retain(|one| one.is_placed(&cib));
        if passing.is_empty() {
            return Ok(());
        }
        let is_quiet = self.running()?.status()?.waiting_for.is_none();
        let all = hafen_scheduler::resource_statuses(&cib, now());
        let is_reached = |one: &TemporaryConstraint| match &one.aim {
            // Do not wait for the cluster to settle: a stopped resource must start again.
            Goal::Standstill(halt) => halt.has_stopped(&all) || halt.is_over(now()),
            Goal::Arrival(MoveRequest { resource, host, .. }) => {
                is_quiet && all.iter().any(|found| found.name == *resource && found.hosts == [host.as_str()])
            }
        };
        let (reached, left): (Vec<_>, Vec<_>) = std::mem::take(passing).into_iter().partition(is_reached);
        *passing = left;
        // After other changes, the resource might not stay. Then the constraint is kept, and the status lists it.
        let together = constraints_of(reached.iter().map(|one| &one.aim));
        let stays = |one: &TemporaryConstraint| {
            one.aim.moving().is_none_or(|moving| {
                let without_all = MoveRequest { constraints: together.clone(), ..moving.clone() };
                matches!(leaves(&cib, now(), &without_all), Ok(None))
            })
        };
        let reached: Vec<TemporaryConstraint> = reached.into_iter().filter(stays).collect();
        if reached.is_empty() {
            return Ok(());
        }
        let removed = self.change_unasked(|cib| {
            for one in &reached {
                one.remove_from(cib);
            }
            Ok(())
        });
        // The next call retries.
        removed.inspect_err(|_: &Failure| passing.extend(reached))
    }
}

fn constraints_of<'a>(all: impl Iterator<Item = &'a Goal>) -> Vec<String> {
    all.flat_map(|aim| aim.constraints().iter().cloned()).collect()
}

/// Returns the current XML of these constraints.
fn as_they_stand(cib: &Cib, ids: &[String]) -> Vec<String> {
    let found = ids.iter().filter_map(|id| cib.document().by_id(id));
    found.map(hafen_cib::Element::to_xml_compact).collect()
}

impl TemporaryConstraint {
    /// Tracks a move whose constraints are already in `cib`.
    #[must_use]
    pub fn new(moving: MoveRequest, cib: &Cib) -> Self {
        Self::of(Goal::Arrival(moving), cib)
    }

    fn of(aim: Goal, cib: &Cib) -> Self {
        Self { placed: as_they_stand(cib, aim.constraints()), aim }
    }

    /// Whether this is a restart. That is urgent, because the resource is down until the constraint is removed.
    #[must_use]
    pub fn is_restart(&self) -> bool {
        self.aim.halt().is_some()
    }

    /// The restart. `None` for a move.
    pub(crate) fn halt(&self) -> Option<&Halt> {
        self.aim.halt()
    }

    /// Whether its constraints are still present and unchanged.
    fn is_placed(&self, cib: &Cib) -> bool {
        as_they_stand(cib, self.aim.constraints()) == self.placed
    }

    /// Removes its constraints. If one of them was changed meanwhile, removes none and returns `false`.
    pub fn remove_from(&self, cib: &mut Cib) -> bool {
        let present = as_they_stand(cib, self.aim.constraints());
        let is_own = present.iter().all(|one| self.placed.contains(one));
        if is_own {
            remove(cib, self.aim.constraints());
        }
        is_own
    }

    /// Tracks the aims, whose constraints are in `after`. Each aim comes with the index of its proposal. Refuses the first move
    /// that would not last once all these constraints are removed together.
    pub(crate) fn all(after: &Cib, aims: Vec<(usize, Goal)>) -> Result<Vec<Self>, (usize, Failure)> {
        let together = constraints_of(aims.iter().map(|(_, aim)| aim));
        let moves = aims.iter().filter_map(|(place, aim)| Some((*place, aim.moving()?)));
        for (place, moving) in moves.take(JUDGED_MAXIMUM) {
            let without_all = MoveRequest { constraints: together.clone(), ..moving.clone() };
            stays(after, &without_all).map_err(|failure| (place, failure))?;
        }
        Ok(aims.into_iter().map(|(_, aim)| Self::of(aim, after)).collect())
    }
}

fn stays(after: &Cib, moving: &MoveRequest) -> Result<(), Failure> {
    let (resource, host) = (moving.resource.clone(), moving.host.clone());
    match settle(after, now(), moving) {
        Err(_) => Err(Failure::NoSuchResource(resource)),
        Ok(MoveOutcome::Stays(_)) => Ok(()),
        Ok(MoveOutcome::Leaves(why)) => {
            Err(Failure::WouldLeave { resource, host, why: reasons(&why).join(" ") })
        }
        Ok(MoveOutcome::NeverThere(why)) => {
            Err(Failure::WouldNotArrive { resource, host, why: reasons(&why).join(" ") })
        }
    }
}
