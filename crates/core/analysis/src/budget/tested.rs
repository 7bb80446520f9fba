//! The times of `hafen selftest` in a budget. They replace limits in the expected time, and never shorten the worst case.

use std::collections::{BTreeMap, BTreeSet};

use hafen_scheduler::{Action, ActionKind};

use super::{RecoveryStep, RecoveryStepKind, setting_part};

/// The measurements that are valid for the present settings.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tested {
    /// By the name of the host that failed.
    pub failovers: BTreeMap<String, TestedFailover>,
    /// By the name of the host that started the test VM.
    pub starts: BTreeMap<String, TestedStart>,
    /// The IDs of the VMs. The test VM's start stands in for no other kind of resource.
    pub vms: BTreeSet<String>,
}

/// A host's failure, with the way of fencing that the cluster tries first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TestedFailover {
    /// In milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// From the failure until the fencing began.
    pub notice_ms: Option<u64>,
    pub fence_ms: u64,
    /// Whether `fence_ms` comes from a later fencing outside the test.
    pub is_repeated: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TestedStart {
    /// In milliseconds since the Unix epoch.
    pub at_ms: u64,
    pub duration_ms: u64,
}

fn measured(part: RecoveryStep, tested_at_ms: Option<u64>) -> RecoveryStep {
    RecoveryStep { seen: true, tested_at_ms, ..part }
}

impl TestedFailover {
    pub(super) fn detection(self) -> Option<RecoveryStep> {
        let part =
            setting_part(RecoveryStepKind::Detection, "detection", "token and consensus", self.notice_ms?);
        Some(measured(part, Some(self.at_ms)))
    }

    /// Gives the part for the fencing its measured duration.
    pub(super) fn fencing(self, part: RecoveryStep) -> RecoveryStep {
        measured(
            RecoveryStep { duration_ms: self.fence_ms, ..part },
            (!self.is_repeated).then_some(self.at_ms),
        )
    }
}

impl Tested {
    /// Returns the test VM's start on the target host, in place of the start of a VM that has none on record.
    pub(super) fn start(&self, action: &Action, part: RecoveryStep) -> RecoveryStep {
        let (ActionKind::Resource { resource, task, .. }, Some(node)) = (&action.kind, &action.node) else {
            return part;
        };
        let stands_in = !part.seen && task.as_str() == "start" && self.vms.contains(&resource.id);
        let Some(start) = self.starts.get(&node.uname).filter(|_| stands_in) else { return part };
        let what = format!("{}, as the test VM's", part.what);
        measured(RecoveryStep { what, duration_ms: start.duration_ms, ..part }, Some(start.at_ms))
    }
}
