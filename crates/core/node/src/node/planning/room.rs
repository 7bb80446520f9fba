//! A start waits for the stops on its host only if it needs their memory. Pacemaker's rules make it wait in any case.

use std::collections::{BTreeMap, BTreeSet};

use hafen_operation_name::OperationName;
use hafen_scheduler::{ActionKind, Plan};

use crate::node::Node;

impl Node {
    /// Removes the waits for stops on each host that has capacity for its current resources plus all that the plan adds.
    pub(super) fn skip_waits_for_room(&self, plan: &mut Plan) {
        let roomy = plan.actions.iter().enumerate().filter_map(|(index, action)| {
            let ActionKind::Pseudo { operation_key, .. } = &action.kind else { return None };
            let host = operation_key.strip_prefix("load_stopped_").filter(|_| !action.inputs.is_empty())?;
            self.has_room(host, plan)?.then_some(index)
        });
        for index in roomy.collect::<Vec<_>>() {
            plan.actions[index].inputs.clear();
        }
    }

    /// Whether a host has capacity for its current resources plus those that the plan adds. `None` if an amount is unknown.
    fn has_room(&self, host: &str, plan: &Plan) -> Option<bool> {
        let cib = self.replica.cib();
        let claims = &self.replica.node_entry(self.replica.node_by_name(host)?)?.status.claims;
        let arriving = plan.actions.iter().filter_map(|action| match &action.kind {
            ActionKind::Resource {
                resource,
                task: OperationName::Start | OperationName::MigrateFrom,
                ..
            } => (action.node.as_ref()?.uname == host).then_some(resource.id.as_str()),
            _ => None,
        });
        let mut needs: BTreeMap<&str, i64> = BTreeMap::new();
        for instance in claims.raised().chain(arriving).collect::<BTreeSet<_>>() {
            for (name, amount) in cib.resource(instance.split(':').next()?)?.utilization() {
                let sum = needs.entry(name).or_default();
                *sum = sum.saturating_add(amount.parse().ok()?);
            }
        }
        let capacity = cib.configured_node(host)?.utilization();
        let has = |name: &str| capacity.get(name).and_then(|amount| amount.parse().ok()).unwrap_or(0);
        Some(needs.into_iter().all(|(name, need)| need <= has(name)))
    }
}
