//! The agent's operation for the current step of a fencing, and its timeout.

use hafen_executor_core::wire::FenceOperation;
use hafen_protocol::Now;

use super::{Fencing, FencingStage, agent};

impl Fencing {
    /// The action whose timeout and retries apply to the current step. In a reboot by a single device, `off` uses those of
    /// `reboot`.
    pub(super) fn action_name(&self) -> &'static str {
        let is_reboot = self.start.action == "reboot" && !self.is_shared_level();
        match self.step {
            FencingStage::Off | FencingStage::Reboot if is_reboot => "reboot",
            step => step.action(),
        }
    }

    /// The remaining time of the device's timeout. Status requests share the timeout of `off` or `reboot`.
    pub(super) fn left_ms(&self, now: Now) -> u64 {
        let is_reboot = self.start.action == "reboot" && !self.is_shared_level();
        let action_name = match self.step {
            FencingStage::Reach | FencingStage::Status if is_reboot => "reboot",
            FencingStage::Reach | FencingStage::Status => "off",
            _ => self.action_name(),
        };
        let action = self.device().and_then(|device| device.actions.get(action_name));
        let own_ms = action.and_then(|action| action.timeout_ms).unwrap_or(self.start.timeout_ms);
        own_ms.saturating_sub(now.monotonic_ms.saturating_sub(self.device_began_ms))
    }

    /// Builds the executor's operation for the current step. Returns `None` if there is no device or no time left.
    pub(super) fn operation(&self, now: Now) -> Option<FenceOperation> {
        let device = self.device()?;
        let timeout_ms = self.left_ms(now);
        let action = match self.step {
            FencingStage::Reboot => {
                device.actions.get("reboot").map_or("reboot", |action| action.name.as_str())
            }
            step => device.actions.get(step.action()).map_or(step.action(), |action| action.name.as_str()),
        };
        (timeout_ms > 0).then(|| {
            let facts = self.agents.get(&device.agent);
            let target = Some(self.start.target_uname.as_str());
            FenceOperation {
                action: action.to_owned(),
                ..agent::operation(device, facts, self.operation_id(), target, timeout_ms)
            }
        })
    }
}
