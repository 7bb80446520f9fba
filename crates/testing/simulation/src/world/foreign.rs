//! Simulates the daemons' search for copies that the cluster did not start. The simulation starts no such copy, so the search
//! must find and pause nothing.

use hafen_node::Input;
use hafen_node::api::{CopyCommand, CopyResult};
use hafen_protocol::MemberId;
use hafen_vm_config::{DomainListing, VmCopy};

use super::{ScheduledEvent, World};
use crate::agents::{RC_NOT_RUNNING, RC_OK, RC_PROMOTED, promoted};
use crate::fault::FaultKind;
use crate::invariants::Invariant;
use crate::rng::{Bounds, bounds};

/// How long a check takes until it has read the state, and again until its result arrives, in milliseconds.
const CHECK_MS: Bounds = bounds(1, 1_500);

impl World {
    pub(super) fn copy_check_begins(&mut self, from: MemberId, command: CopyCommand) {
        let ms = self.agent_rng.within(CHECK_MS);
        self.after_ms(ms, ScheduledEvent::CopyCheckReads(from, command));
    }

    /// Executes a check against what really runs.
    pub(super) fn copy_check_reads(&mut self, from: MemberId, command: CopyCommand) {
        let result = match command {
            CopyCommand::List(skip) => {
                let running = self.agents.active_on(from.host).filter(|(name, _)| !skip.contains(*name));
                let copy = |since_ms| VmCopy { instance: since_ms, is_running: true, ..VmCopy::default() };
                let copies = running.map(|(name, one)| (name.to_owned(), copy(one.since_ms))).collect();
                CopyResult::Listed(Some(DomainListing { copies, ..DomainListing::default() }))
            }
            CopyCommand::Probe(order) => {
                let is = |name: &str| self.agents.is_active(from.host, name);
                let running = if is(&promoted(&order.resource)) { RC_PROMOTED } else { RC_OK };
                CopyResult::Probed(Some(if is(&order.resource) { running } else { RC_NOT_RUNNING }))
            }
            CopyCommand::Pause(resource, _) => {
                let may_lie = self.options.faults.iter().any(|fault| fault.kind == FaultKind::LyingAgents);
                if !may_lie && !self.ran_twice.contains(&resource) {
                    self.violate(
                        Invariant::AlarmsAreTrue,
                        format!("the only copy of {resource} is paused on host{}", from.host),
                    );
                }
                CopyResult::Paused(resource, Err("not simulated".to_owned()))
            }
            CopyCommand::CancelProbe => return,
        };
        let ms = self.agent_rng.within(CHECK_MS);
        self.after_ms(ms, ScheduledEvent::CopyCheckEnds(from, result));
    }

    pub(super) fn copy_check_ends(&mut self, to: MemberId, result: CopyResult) {
        self.feed(to, Input::Copies(result));
    }
}
