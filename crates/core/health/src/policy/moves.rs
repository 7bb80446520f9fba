//! Finds the VMs that can leave their host without a stop of any resource.

use std::collections::{BTreeMap, BTreeSet};

use super::situation::{AvoidReason, Directive, Trials};

/// Limit of trial plans for one set of moves. Each drops the moves that would do harm.
pub(super) const ROUNDS_MAXIMUM: usize = 3;

/// The hosts that each VM must leave or keep off.
pub(super) type Moves = BTreeMap<String, BTreeSet<String>>;

pub(super) fn directives(moves: &Moves, reason: AvoidReason) -> impl Iterator<Item = Directive> {
    moves.iter().flat_map(move |(vm, hosts)| {
        hosts.iter().map(move |host| Directive::Avoid { vm: vm.clone(), host: host.clone(), reason })
    })
}

/// Returns those of the wanted moves that a plan carries out as live migrations. `given` are the directives that hold anyway.
pub(super) fn possible(
    mut wanted: Moves,
    reason: AvoidReason,
    given: &[Directive],
    trials: &mut dyn Trials,
) -> Moves {
    for _ in 0..ROUNDS_MAXIMUM {
        if wanted.is_empty() {
            break;
        }
        let all: Vec<Directive> = given.iter().cloned().chain(directives(&wanted, reason)).collect();
        let plan = trials.plan(&all);
        let mut harmed = plan.stops;
        if !harmed.is_empty() {
            harmed = &harmed - &trials.plan(given).stops;
        }
        let (tied, count) = (trials.tied_to(&harmed), wanted.len());
        wanted.retain(|vm, avoided| {
            !tied.contains(vm) && plan.migrations.get(vm).is_some_and(|target| !avoided.contains(target))
        });
        if harmed.is_empty() && wanted.len() == count {
            return wanted;
        }
    }
    Moves::new()
}
