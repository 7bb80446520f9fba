//! Computes the next view from the hellos, and each member's transition to it. Two consecutive views could hide that a host was
//! away in between, or that members delivered different messages. In those cases the members that stayed together first get an
//! intermediate view without the others. Otherwise the node would assume that its peers share its state.

use std::collections::{BTreeMap, BTreeSet};

use hafen_protocol::{HostId, View};

use super::super::packet::{Hello, Install, Joined, Token};
use super::Address;

/// Builds the next view from the hellos. `None` if no member knows the ring.
pub(super) fn compose(token: Token, hellos: &BTreeMap<Address, Hello>) -> Option<Install> {
    let known = hellos.values().filter_map(|hello| hello.ring.as_ref());
    let ring = known.max_by_key(|ring| (ring.in_order, ring.id))?;
    // Corosync does not report a host that restarts before a ring has formed without it. Its new run ID reveals the restart.
    let returned = |runs: &BTreeMap<HostId, u64>| -> BTreeSet<HostId> {
        let began = hellos.values().filter_map(|hello| Some((hello.member.host, hello.run?)));
        began
            .filter(|(host, run)| runs.get(host).is_some_and(|known| known != run))
            .map(|(host, _)| host)
            .collect()
    };
    let mut members: BTreeMap<HostId, Joined> = BTreeMap::new();
    for (address, hello) in hellos {
        let later =
            members.get(&address.host).is_none_or(|other| other.incarnation < hello.member.incarnation);
        if later && ring.hosts.contains(&address.host) {
            let joined = Joined {
                incarnation: hello.member.incarnation,
                process: address.process,
                previous: hello.previous,
                gone: hello.gone.union(&returned(&hello.runs)).copied().collect(),
                run: hello.run,
            };
            members.insert(address.host, joined);
        }
    }
    let sequence = hellos.values().map(|hello| hello.sequence).max()?;
    Some(Install { token, ring: ring.id, hosts: ring.hosts.clone(), sequence, members })
}

/// A member's transition from its view to the next.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum ViewTransition {
    Direct,
    /// Via an intermediate view of the members that stayed together.
    Through(View),
    /// No view ID is free for an intermediate view, so the view is reported as lost.
    Broken,
}

pub(super) fn passage(
    me: HostId,
    before: &View,
    after: &View,
    members: &BTreeMap<HostId, Joined>,
) -> ViewTransition {
    let stay = members.get(&me).and_then(|own| own.previous);
    let together: BTreeMap<HostId, &Joined> = members
        .iter()
        .filter(|(_, joined)| joined.previous == stay)
        .map(|(&host, joined)| (host, joined))
        .collect();
    let mut gone: BTreeSet<HostId> =
        together.values().flat_map(|joined| joined.gone.iter().copied()).collect();
    gone.retain(|host| !together.contains_key(host));
    let both: BTreeSet<HostId> = before.hosts.intersection(&after.hosts).copied().collect();
    let apart = before.members.iter().any(|(host, incarnation)| {
        after.members.get(host) == Some(incarnation) && !together.contains_key(host)
    });
    if both.is_disjoint(&gone) && !apart {
        return ViewTransition::Direct;
    }
    let (mut ring, mut sequence) = (after.ring, after.sequence);
    // Other subgroups may get their own intermediate views at the same point. Each needs a distinct ID.
    ring.representative = together.keys().next().copied().unwrap_or(me);
    if before.ring == after.ring {
        sequence -= 1;
    } else {
        ring.sequence -= 1;
    }
    if (ring.sequence, sequence) <= (before.ring.sequence, before.sequence) {
        return ViewTransition::Broken;
    }
    let hosts = both.difference(&gone).copied().collect();
    let members = together.iter().map(|(&host, joined)| (host, joined.incarnation)).collect();
    ViewTransition::Through(View { ring, sequence, hosts, members })
}
