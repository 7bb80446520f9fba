//! Maps an order to its effect on the ownership ledger. The ledger checks and records only what is classified here, so every task
//! that can bring up a copy needs an [`OperationKind`]. A recurring operation never counts as a check, so its result cannot clear a claim.

use hafen_operation_name::OperationName;
use hafen_ownership::{LedgerOperation, OperationKind};

use crate::handover::RecoveryStep;
use crate::message::Execute;

/// Prefix of the line on standard output in which a probe or start reports its VM's UUID, in lower case without dashes.
pub const IDENTITY_LINE: &str = "hafen-vm-uuid: ";

impl LedgerOperation for Execute {
    fn resource(&self) -> &str {
        &self.resource
    }

    fn id(&self) -> &str {
        &self.transition_key
    }

    fn act(&self) -> Option<OperationKind> {
        match (&self.task, RecoveryStep::of(&self.task)) {
            (OperationName::Start, _) => Some(OperationKind::Start),
            (OperationName::Promote, _) => Some(OperationKind::Promote),
            (OperationName::MigrateTo, _) => Some(OperationKind::Send),
            (OperationName::MigrateFrom, _) => Some(OperationKind::Receive),
            (_, Some(RecoveryStep::Resume)) => Some(OperationKind::Resume),
            (OperationName::Stop | OperationName::Demote | OperationName::Monitor, _) | (_, Some(_))
                if self.interval_ms == 0 =>
            {
                Some(OperationKind::Check)
            }
            _ => None,
        }
    }
}
