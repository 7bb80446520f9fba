//! Ticket constraints, which decide the resources that a site may run.

use crate::ledger::Cause;
use crate::model::{Cluster, LossPolicy, ResourceId, Role, Ticket, TicketConstraint, Variant};

impl<'a> Cluster<'a> {
    /// Applies the loss policy (stop, demote, freeze or fence) to active resources whose ticket is lost, and keeps resources
    /// without their ticket from starting.
    pub(crate) fn apply_tickets(&mut self) {
        for at in 0..self.ticket_constraints.len() {
            let constraint = self.ticket_constraints[at].clone();
            let ticket = self.tickets.get(&constraint.ticket).cloned().unwrap_or_default();
            if ticket.granted && !ticket.standby {
                continue;
            }
            for member in self.family(constraint.resource) {
                if self.rsc(member).variant == Variant::Primitive && !self.rsc(member).left_alone {
                    self.apply_missing_ticket(member, at, &constraint, &ticket);
                }
            }
        }
    }

    /// Handles a primitive that depends, directly or through a parent, on a ticket that is not granted or is in standby.
    /// Promotion is refused separately, in `require_tickets_for_promotion`.
    fn apply_missing_ticket(
        &mut self,
        resource: ResourceId,
        at: usize,
        constraint: &TicketConstraint,
        ticket: &Ticket,
    ) {
        let promoted = constraint.role == Some(Role::Promoted);
        if ticket.granted || self.rsc(resource).running_on.is_empty() {
            // The ticket is in standby, or the resource is inactive, so nothing was lost. A constraint on the promoted role
            // allows the other roles, unless its loss policy is `stop`.
            if !promoted || constraint.loss == LossPolicy::Stop {
                self.ban_everywhere(resource, Cause::Ticket(at));
            }
            return;
        }
        let concerned = constraint.role.is_none_or(|role| role == self.rsc(resource).role);
        match constraint.loss {
            LossPolicy::Stop => self.ban_everywhere(resource, Cause::Ticket(at)),
            LossPolicy::Demote if promoted => {}
            LossPolicy::Demote => self.ban_everywhere(resource, Cause::Ticket(at)),
            LossPolicy::Fence if concerned => {
                self.ban_everywhere(resource, Cause::Ticket(at));
                for node in self.rsc(resource).running_on.clone() {
                    self.mark_unclean(node, "deadman ticket was lost");
                }
            }
            LossPolicy::Freeze if concerned => self.block(resource),
            LossPolicy::Fence | LossPolicy::Freeze => {}
        }
    }
}
