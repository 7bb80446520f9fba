//! Corrupts plans and history, to test that the ownership ledger makes this harmless. Only built with the feature `mutants`.

use hafen_operation_name::OperationName;
use hafen_scheduler::{ActionKind, Plan};

use crate::fence_devices::random_of;
use crate::node::Node;
use crate::node::state::replicated::InOrder;

/// On average, one in this many messages erases a history.
const ERASE_EVERY: u64 = 40;

fn pick(random: u64, count: usize) -> Option<usize> {
    usize::try_from(random.checked_rem(u64::try_from(count).ok()?)?).ok()
}

impl Node {
    /// Drops an edge of a plan, or adds a start or promote to it.
    pub(super) fn sabotage_plan(&self, plan: &mut Plan) -> Option<()> {
        let random =
            |stream: u64| random_of(&self.settings.transition_uuid, self.planner.transition() * 4 + stream);
        if makes!(self, DropEdge) {
            let mut waiting: Vec<_> =
                plan.actions.iter_mut().filter(|action| !action.inputs.is_empty()).collect();
            let chosen = pick(random(0), waiting.len())?;
            let inputs = &mut waiting[chosen].inputs;
            inputs.remove(pick(random(1), inputs.len())?);
        } else if makes!(self, AddStart) {
            let on_hosts = plan.actions.iter().filter(|action| action.router.is_none());
            let operations: Vec<_> =
                on_hosts.filter(|action| matches!(action.kind, ActionKind::Resource { .. })).collect();
            let mut added = operations[pick(random(0), operations.len())?].clone();
            added.node.clone_from(&operations[pick(random(1), operations.len())?].node);
            (added.id, added.inputs) = (plan.actions.last()?.id + 1, Vec::new());
            let ActionKind::Resource { resource, task, interval_ms, .. } = &mut added.kind else {
                return None;
            };
            let is_cloned = !self.replica.runs_once(&resource.id);
            (*task, *interval_ms) = (
                if is_cloned && random(2) % 2 == 0 { OperationName::Promote } else { OperationName::Start },
                0,
            );
            plan.actions.push(added);
        }
        Some(())
    }

    /// Erases a random history, the same one on all members.
    pub(crate) fn sabotage_history(&mut self, in_order: InOrder, position: u64) -> Option<()> {
        let random = |stream: &str| random_of(stream, position);
        if !makes!(self, EraseHistory) || random("when") % ERASE_EVERY != 0 {
            return None;
        }
        let hosts = &mut self.replica.change(in_order).hosts;
        let chosen = pick(random("host"), hosts.len())?;
        let histories = &mut hosts.values_mut().nth(chosen)?.status.resources;
        let resource = histories.keys().nth(pick(random("resource"), histories.len())?)?.clone();
        histories.remove(&resource);
        self.request_replan(position, "a history is erased");
        Some(())
    }
}
