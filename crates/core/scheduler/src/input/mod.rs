//! The scheduler's first phase: reads the CIB's configuration and status into the model.

pub(crate) mod blank;
pub(crate) mod bundle;
pub(crate) mod colocations;
mod consequences;
pub(crate) mod constraints;
pub(crate) mod failed_migrations;
pub(crate) mod failures;
mod find;
pub(crate) mod history;
pub(crate) mod left_alone;
mod meta;
pub(crate) mod migration;
mod nodes;
pub(crate) mod nvpairs;
mod operations;
pub(crate) mod properties;
pub(crate) mod record;
mod remote;
mod resources;
mod revisions;
pub(crate) mod rules;
pub(crate) mod status;

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use hafen_cib::Cib;

use crate::actions::{self, Catalogue};
use crate::assign;
use crate::build::FlagChanges;
use crate::date::Seconds;
use crate::model::{Cluster, Input, NodeFacts, NodeIndex, Requires, ResourceFacts, ResourceId};
use crate::order::Relations;
use crate::run::Options;
use left_alone::RemoteHistory;
pub(crate) use remote::is_connection;
use rules::NextChange;

/// Wrapper for this phase's results. Any module can read them, but only this one can write them.
#[derive(Clone, Debug, Default)]
pub(crate) struct PhaseOutput<T>(T);

impl<T> std::ops::Deref for PhaseOutput<T> {
    type Target = T;

    #[inline]
    fn deref(&self) -> &T {
        &self.0
    }
}

impl<'a> Cluster<'a> {
    fn node_mut(&mut self, node: NodeIndex) -> &mut NodeFacts {
        &mut self.nodes[node.at()].facts.0
    }

    fn nodes_mut(&mut self) -> impl Iterator<Item = &mut NodeFacts> {
        self.nodes.iter_mut().map(|node| &mut node.facts.0)
    }

    fn rsc_mut(&mut self, resource: ResourceId) -> &mut ResourceFacts<'a> {
        &mut self.resources[resource.0 as usize].facts.0
    }
}

/// Reads the CIB, except for its constraints.
pub(crate) fn unpack(cib: &Cib, now: Seconds, options: Options) -> Cluster<'_> {
    let mut cluster = Cluster {
        input: PhaseOutput(unread(cib, now, options)),
        assignment: assign::begin(options),
        nodes: Vec::new(),
        resources: Vec::new(),
        actions: actions::PhaseOutput::default(),
        catalogue: Catalogue::default(),
        relations: Relations::default(),
        warnings: Vec::new(),
        seen: FlagChanges::default(),
    };
    cluster.find_unfencing();
    cluster.unpack_nodes();
    cluster.unpack_tickets();
    cluster.unpack_resources();
    // A resource with `requires=unfencing` enables unfencing too.
    cluster.input.0.unfencing |=
        cluster.resources.iter().any(|resource| resource.requires == Requires::Unfencing);
    cluster.unpack_node_states();
    cluster.input.0.properties.stop_all |= cluster.shuts_down();
    cluster.fence_without_quorum();
    cluster.unpack_history();
    cluster.unpack_health();
    cluster
}

/// Returns an input that has only the cluster options filled in.
fn unread(cib: &Cib, now: Seconds, options: Options) -> Input<'_> {
    let document = cib.document();
    let mut next_change = NextChange::default();
    let properties = properties::unpack(document.root(), now, &mut next_change);
    Input {
        document,
        now,
        next_change,
        properties,
        decides_remote: options.remote_nodes,
        leaves_alone: !options.remote_nodes,
        remote_history: RemoteHistory::default(),
        left_alone: Vec::new(),
        top: Vec::new(),
        by_id: BTreeMap::new(),
        locations: Vec::new(),
        colocations: Vec::new(),
        ticket_constraints: Vec::new(),
        tickets: BTreeMap::new(),
        tags: BTreeMap::new(),
        histories: OnceCell::new(),
        failed_probes: BTreeMap::new(),
        failed_operations: Vec::new(),
        unfencing: false,
        have_stonith_devices: false,
        hold_still: false,
        active_recurring: BTreeSet::new(),
        sanitized: options.sanitized,
    }
}
