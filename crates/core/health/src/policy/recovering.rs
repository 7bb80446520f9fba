//! Keeps running VMs off a host whose storage has only just returned.
//!
//! A ban ends with the first good read, so a fail-back could take a healthy VM to storage that flaps. A longer ban would delay
//! recoveries and drains, so this is only a preference. It is given only to VMs that a trial plan moves, because it changes the
//! order of placement, and so could itself cause moves.
//!
//! A host that has left with a fault is the last choice for a start too. After a boot, storage may only seem to work.

use std::collections::BTreeSet;

use super::moves::{self, Moves, ROUNDS_MAXIMUM};
use super::situation::{AvoidReason, Decision, Directive, HostFacts, Situation, Trials};

/// Returns the recovering hosts for each VM that is at rest or down. On a host that VMs must leave for a fault, none waits.
fn candidates(situation: &Situation<'_>, given: &[Directive]) -> Moves {
    let mut left = BTreeSet::new();
    for directive in given {
        if let Directive::Avoid { vm, host, .. } = directive
            && situation.vms.get(vm).is_some_and(|facts| facts.is_on(host))
        {
            left.insert(host);
        }
    }
    let mut found = Moves::new();
    for (id, needs) in &situation.inventory.vms {
        let vm = situation.vms.get(id).filter(|vm| vm.should_run && vm.target.is_none());
        let Some(vm) = vm.filter(|vm| vm.host.as_ref().is_none_or(|home| !left.contains(home))) else {
            continue;
        };
        let is_recovering = |facts: &HostFacts| {
            needs.storage.iter().any(|name| {
                facts.left_without.contains(name)
                    || vm.host.is_some() && facts.storage(name).is_some_and(|one| one.is_recovering)
            })
        };
        for (host, _) in situation.members().filter(|(host, facts)| !vm.is_on(host) && is_recovering(facts)) {
            found.entry(id.clone()).or_default().insert(host.clone());
        }
    }
    found
}

/// Adds the preferences, unless a resource that is down needs the moves that they prevent.
pub(super) fn decide(situation: &Situation<'_>, trials: &mut dyn Trials, decision: &mut Decision) {
    let mut resting = candidates(situation, &decision.directives);
    if resting.is_empty() {
        return;
    }
    let given = decision.directives.len();
    let mut plan = trials.plan(&decision.directives);
    let recovered = &plan.starts - &plan.stops;
    // Another VM may take the place that one is kept from.
    for _ in 0..ROUNDS_MAXIMUM {
        let moving: Moves = resting
            .extract_if(.., |vm, _| {
                plan.migrations.contains_key(vm) || plan.stops.contains(vm) || plan.starts.contains(vm)
            })
            .collect();
        if moving.is_empty() {
            break;
        }
        decision.directives.extend(moves::directives(&moving, AvoidReason::Recovering));
        plan = trials.plan(&decision.directives);
    }
    if !recovered.is_subset(&plan.starts) {
        decision.directives.truncate(given);
    }
}
