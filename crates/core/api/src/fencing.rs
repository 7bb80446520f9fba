//! Records of fencings and of fence drills.

use serde::{Deserialize, Serialize};

/// A fencing on record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FenceRecord {
    /// Unique in the cluster.
    pub id: String,
    /// The name of the host to be fenced.
    pub target: String,
    /// `reboot`, `off` or `on`.
    pub action: String,
    /// The operator who requested the fencing, or `None` if the cluster decided on it.
    pub origin: Option<String>,
    pub cause: String,
    /// The name of the host that executes the fencing, or `None` for an operator's confirmation.
    pub by: Option<String>,
    /// The devices that were tried, with their answers.
    pub tried: Vec<FenceTry>,
    /// The level of proof, if the fencing succeeded.
    pub proof: Option<ProofLevel>,
    /// Start time, in milliseconds since the Unix epoch.
    pub began_ms: u64,
    /// End time, in milliseconds since the Unix epoch. `None` while the fencing is in progress.
    pub ended_ms: Option<u64>,
    pub outcome: FenceOutcome,
    /// The error, if the fencing failed.
    pub error: Option<String>,
}

/// The state of a fencing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FenceOutcome {
    /// The fencing is in progress.
    Pending,
    /// The fencing succeeded with sufficient proof.
    Succeeded,
    /// The device succeeded, but its proof is weaker than `fencing-proof-minimum` requires.
    TooWeak,
    /// All devices failed.
    Failed,
    /// The executing member left before it reported a result. Also an outcome from a later release.
    #[serde(other)]
    Unknown,
}

/// The strength of the evidence that a host is off. A later variant is stronger.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ProofLevel {
    /// Nothing is proven (`ssh`, `null`).
    None,
    /// An operator has confirmed it.
    Human,
    /// The fence agent reported success.
    AgentReported,
    /// The device's status was read back, and showed the host as off.
    OffVerified,
}

/// A device that was tried in a fencing, and its answer.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct FenceTry {
    pub device: String,
    /// The topology level, from 1.
    pub level: u32,
    /// The action (`off`, `status`, …).
    pub action: String,
    pub succeeded: bool,
    /// The device's answer, which may be cut short.
    pub answer: String,
    pub took_ms: u64,
}

/// The result of checking a fence device.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FenceCheck {
    pub device: String,
    /// The name of the host that the device would fence, or `None` for a check of the device itself.
    pub target: Option<String>,
    /// The name of the host that ran the check.
    pub by: String,
    /// The action: `monitor`, `list`, `status`, or `reboot` in a real drill. It is `none` if the device was not tried.
    pub action: String,
    /// Whether the device answered as expected. Also true if it was not tried.
    pub succeeded: bool,
    /// The device's answer, or the reason why it was not tried.
    pub answer: String,
    pub took_ms: u64,
}

impl FenceCheck {
    /// The action of a device that was not tried.
    pub const NOT_TRIED: &str = "none";

    pub fn was_tried(&self) -> bool {
        self.action != Self::NOT_TRIED
    }

    /// Whether `host` has power, or `None` if this check did not read its power status.
    pub fn power_of(&self, host: &str) -> Option<bool> {
        let about = self.target.as_ref().is_some_and(|target| target.eq_ignore_ascii_case(host));
        match self.answer.as_str() {
            "on" if about && self.succeeded && self.action == "status" => Some(true),
            "off" if about && self.succeeded && self.action == "status" => Some(false),
            _ => None,
        }
    }

    /// Returns a check that contradicts an operator's confirmation that `host` is off: a device reports that it has power.
    #[must_use]
    pub fn contradicting<'a>(host: &str, checks: &'a [FenceCheck]) -> Option<&'a FenceCheck> {
        checks.iter().find(|check| check.power_of(host) == Some(true))
    }
}
