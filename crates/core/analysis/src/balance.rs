//! Proposes live migrations that even out the hosts' memory and CPU usage.

use std::collections::BTreeSet;

use hafen_cib::Cib;
use hafen_scheduler::Verb;
use hafen_scheduler::simulation::carried_out;

use crate::capacity::{Amounts, CPU, HostLoad, MEMORY, Planned, add};
use crate::settle::PLANS_MAXIMUM;

/// Limit of moves in one proposal.
pub const MOVES_MAXIMUM: usize = 20;
/// Limit of moves that are simulated.
const TRIES_MAXIMUM: usize = 100;
/// Two hosts count as balanced if their usage differs by fewer percentage points than this.
const TOLERANCE_PERCENT: i64 = 10;
const KINDS: [(&str, &str); 2] = [(MEMORY, "memory"), (CPU, "CPUs")];

/// A proposed move of a resource between two hosts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProposedMove {
    pub resource: String,
    pub from: String,
    pub to: String,
    /// Description of how the move changes the usage of both hosts.
    pub reason: String,
}

/// A proposal for balancing the hosts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Balance {
    /// The moves, in execution order.
    pub moves: Vec<ProposedMove>,
    /// Resources whose move would help, but that cannot migrate live without other changes, or would not stay on the target.
    pub immovable: BTreeSet<String>,
}

/// Returns the used share of a host's memory or CPUs, in millionths.
fn share(host: &HostLoad, kind: &str) -> i64 {
    let amount = |amounts: &Amounts| amounts.get(kind).copied().unwrap_or(0);
    amount(&host.used)
        .saturating_mul(1_000_000)
        .checked_div(amount(&host.total))
        .unwrap_or(0)
        .clamp(0, 1 << 28)
}

/// Returns how much a move improves the balance of two hosts, with a description. Returns `None` if it does not help or does not
/// fit.
fn gain(from: &HostLoad, to: &HostLoad, needs: &Amounts) -> Option<(i64, String)> {
    let percent = |host, kind| (share(host, kind) + 5000) / 10_000;
    let (kind, word) = KINDS.into_iter().max_by_key(|(kind, _)| share(from, kind) - share(to, kind))?;
    if percent(from, kind) - percent(to, kind) < TOLERANCE_PERCENT {
        return None;
    }
    let (mut emptier, mut fuller) = (from.clone(), to.clone());
    add(&mut emptier.used, needs, -1);
    add(&mut fuller.used, needs, 1);
    let spread = |one, other| {
        KINDS.iter().map(|(kind, _)| (share(one, kind) - share(other, kind)).pow(2)).sum::<i64>()
    };
    let gain = spread(from, to) - spread(&emptier, &fuller);
    let fits = needs.keys().all(|kind| fuller.used.get(kind) <= fuller.total.get(kind));
    let [a, b, c, d] = [from, &emptier, to, &fuller].map(|host| percent(host, kind));
    (gain > 0 && fits).then(|| {
        (
            gain,
            format!("{} goes from {a} % of its {word} to {b} %, {} from {c} % to {d} %", from.host, to.host),
        )
    })
}

/// Returns all moves that help, best first. Each comes with its negated gain, and with whether the resource may migrate to that
/// host.
fn candidates(cib: &Cib, now: u64) -> Vec<(i64, bool, ProposedMove)> {
    let Planned { cluster, hosts, .. } = Planned::of(cib, now, false);
    let mut found = Vec::new();
    for known in cluster.resource_ids().filter(|id| cluster.clone_of(*id).is_none()).map(|id| cluster.rsc(id))
    {
        let Some(from) = known.running_on.first().and_then(|node| hosts.get(node)) else { continue };
        let needs = known.utilization.iter().cloned().collect();
        for (node, to) in &hosts {
            let Some((gain, reason)) = gain(from, to, &needs) else { continue };
            let may = known.allow_migrate && known.managed && known.placing.allowed[node.at()].score >= 0;
            found.push((
                -gain,
                may,
                ProposedMove {
                    resource: known.id.clone(),
                    from: from.host.clone(),
                    to: to.host.clone(),
                    reason,
                },
            ));
        }
    }
    found.sort_by_key(|(loss, ..)| *loss);
    found
}

/// Returns the CIB after a move, or `None` if the move causes other actions or needs a constraint to last.
fn moved(cib: &Cib, now: u64, shift: &ProposedMove) -> Option<Cib> {
    const ID: &str = "balance-trial";
    let mut with = cib.clone();
    let section = with.section_or_new("constraints");
    let location = with.document_mut().append_new(section, "rsc_location").with("id", ID);
    location.with("rsc", &shift.resource).with("node", &shift.to).with("score", "INFINITY");
    let effects = |cib: &Cib| {
        let mut all = Planned::of(cib, now, false).cluster.consequences();
        all.retain(|one| {
            !one.is_blocked && cib.resource(&one.subject).is_none_or(|one| !one.is_fencing_device())
        });
        all
    };
    if !matches!(&effects(&with)[..], [only] if only.is(Verb::Migrate) && only.subject == shift.resource) {
        return None;
    }
    let mut after = carried_out(&with, now, PLANS_MAXIMUM);
    after.delete_id(ID);
    effects(&after).is_empty().then_some(after)
}

/// Proposes moves, at most one for each resource. `allowed` can veto each move that the scheduler would make.
pub fn balance(cib: &Cib, now: u64, mut allowed: impl FnMut(&ProposedMove) -> bool) -> Balance {
    let (mut cib, mut balance) = (carried_out(cib, now, PLANS_MAXIMUM), Balance::default());
    let mut tried = BTreeSet::new();
    while balance.moves.len() < MOVES_MAXIMUM {
        let next = candidates(&cib, now).into_iter().find_map(|(_, may, shift)| {
            if balance.moves.iter().any(|made| made.resource == shift.resource)
                || tried.len() == TRIES_MAXIMUM
            {
                return None;
            }
            balance.immovable.insert(shift.resource.clone());
            let is_new = may && tried.insert((shift.resource.clone(), shift.to.clone()));
            let after = is_new.then(|| moved(&cib, now, &shift)).flatten().filter(|_| allowed(&shift))?;
            Some((shift, after))
        });
        let Some((shift, after)) = next else { break };
        balance.immovable.remove(&shift.resource);
        balance.moves.push(shift);
        cib = after;
    }
    balance
}
