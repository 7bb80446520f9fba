//! Shortens the scheduler's input. With 32 hosts, 31 of a VM's 32 histories are one probe that found nothing.
//!
//! Writing and reading those takes most of the planning time. For a resource that runs normally, the scheduler needs only their
//! IDs. They are restored in the saved input, so that any `crm_simulate` can read it. The simulation checks that both give the
//! same plan.

use std::collections::{BTreeMap, BTreeSet};

use hafen_cib::views::ResourceKind;
use hafen_cib::{Cib, Element};
use hafen_operation_name::OperationName;
use hafen_protocol::message::{HostStatus, ResourceHistory};
use hafen_protocol::{CopyOnChange, HostId};
use hafen_scheduler::PROBED_ABSENT;

use super::{operation, write_history};
use crate::history;
use crate::replica::{HostState, Replica};

type History = CopyOnChange<ResourceHistory>;

/// The histories that were left out of a scheduler input.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Absences(Vec<HostAbsences>);

#[derive(Debug, Clone, PartialEq)]
struct HostAbsences {
    uname: String,
    /// The IDs of the resources, separated by spaces.
    ids: String,
    histories: Vec<History>,
}

fn agent(history: &ResourceHistory) -> [&str; 3] {
    [&history.class, history.provider.as_deref().unwrap_or(""), &history.agent]
}

fn is_absent(history: &ResourceHistory) -> bool {
    history.pending.is_empty()
        && history.operations.len() == 1
        && history.operations.values().all(|one| {
            (one.rc, one.op_status, one.interval_ms) == (history::RC_NOT_RUNNING, history::STATUS_DONE, 0)
                && one.task == OperationName::Monitor
        })
}

/// The primitives outside of clones that run on a member with their configured agent, and have no fail count anywhere.
fn steady(replica: &Replica) -> BTreeMap<&str, [&str; 3]> {
    let mut found = BTreeMap::new();
    for record in replica.hosts.values().filter(|record| *record.state() == HostState::Member) {
        found.extend(record.status.claims.raised().filter_map(|id| {
            let (resource, history) = (replica.cib().resource(id)?, record.status.resources.get(id)?);
            let mut parents = std::iter::successors(resource.parent(), |one| one.parent());
            let is_steady = parents.all(|parent| parent.kind() == ResourceKind::Group)
                && agent(history) == [resource.class(), resource.provider(), resource.agent_type()]
                && history::runs_since(history).is_some()
                && history::reported_failure(history).is_none();
            is_steady.then(|| (id, agent(history)))
        }));
    }
    for status in replica.hosts.values().map(|record| &record.status) {
        let failed =
            status.attributes.keys().filter_map(|name| name.strip_prefix("fail-count-")?.split('#').next());
        for id in failed.chain(status.arriving.keys().map(String::as_str)) {
            found.remove(id);
        }
    }
    found
}

fn state_of<'c>(cib: &'c Cib, uname: &str) -> Option<Element<'c>> {
    cib.node_states().find(|state| state.attribute("uname") == Some(uname))
}

impl Absences {
    /// Splits off the histories that can be left out. Also returns the remaining status of each host that has any.
    pub(crate) fn take(replica: &Replica) -> (Absences, BTreeMap<HostId, HostStatus>) {
        let (steady, mut parts) = (steady(replica), Vec::new());
        // The scheduler judges a migration by the times of later probes at both ends.
        let mut ends: BTreeMap<String, BTreeSet<&String>> = BTreeMap::new();
        for record in replica.hosts.values() {
            // Both maps are sorted by ID, so one pass replaces a lookup for each history.
            let mut steady = steady.iter().peekable();
            let (absent, others): (Vec<_>, Vec<_>) =
                record.status.resources.iter().partition(|(id, history)| {
                    while steady.next_if(|(other, _)| **other < id.as_str()).is_some() {}
                    steady.next_if(|(other, _)| **other == id.as_str()).is_some_and(|(_, configured)| {
                        *record.state() == HostState::Member
                            && is_absent(history)
                            && *configured == agent(history)
                    })
                });
            parts.push((absent, others));
        }
        let on_remotes = replica
            .node_entries()
            .filter(|site| site.id != site.host)
            .flat_map(|site| &site.status.resources);
        for (id, history) in parts.iter().flat_map(|(_, others)| others).copied().chain(on_remotes) {
            let migrations = history.operations.values().filter_map(|one| one.migration.clone());
            for host in migrations.flat_map(<[String; 2]>::from) {
                ends.entry(host).or_default().insert(id);
            }
        }
        let (mut absences, mut written) = (Absences::default(), BTreeMap::new());
        for ((host, record), (mut absent, mut others)) in replica.hosts.iter().zip(parts) {
            if let Some(migrated) = ends.get(&record.uname) {
                others.extend(absent.extract_if(.., |(id, _)| migrated.contains(id)));
            }
            if absent.is_empty() {
                continue;
            }
            let status = HostStatus {
                resources: others.into_iter().map(|(id, history)| (id.clone(), history.clone())).collect(),
                attributes: record.status.attributes.clone(),
                arriving: record.status.arriving.clone(),
                broken_migrations: record.status.broken_migrations.clone(),
                ..HostStatus::default()
            };
            written.insert(*host, status);
            let (ids, histories): (Vec<&str>, _) =
                absent.into_iter().map(|(id, history)| (id.as_str(), history.clone())).unzip();
            absences.0.push(HostAbsences { uname: record.uname.clone(), ids: ids.join(" "), histories });
        }
        (absences, written)
    }

    /// Writes the IDs of the omitted histories into the status section.
    pub(crate) fn list(&self, cib: &mut Cib) {
        for host in &self.0 {
            if let Some(state) = state_of(cib, &host.uname).map(Element::node) {
                cib.document_mut().set_attribute(state, PROBED_ABSENT, &host.ids);
            }
        }
    }

    /// Replaces those IDs with the full histories.
    #[must_use]
    pub fn restore(&self, mut cib: Cib) -> Cib {
        let shape = operation::shape(cib.document_mut());
        for host in &self.0 {
            let found = state_of(&cib, &host.uname)
                .and_then(|state| Some([state, state.child("lrm")?.child("lrm_resources")?]));
            let Some([state, resources]) = found.map(|both| both.map(Element::node)) else { continue };
            cib.document_mut().remove_attribute(state, PROBED_ABSENT);
            for (id, history) in host.ids.split(' ').zip(&host.histories) {
                write_history(cib.document_mut(), &shape, resources, id, history, &host.uname, false);
            }
        }
        cib
    }
}
