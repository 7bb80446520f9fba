//! Fencing messages: the order to fence a host, and its result. A lost host may still run its resources, so they may start
//! elsewhere only after proof that it is off. The order names the run of the target's daemon, so that a late result is not taken
//! as proof about a host that has rejoined since.

use std::collections::BTreeMap;

use hafen_api::{FenceTry, ProofLevel};
use serde::{Deserialize, Serialize};

use crate::view::{HostId, Incarnation, MemberId};

/// An order to fence a host.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct FenceStart {
    /// A unique ID, made of the ordering member's incarnation and a counter.
    pub id: String,
    pub target: HostId,
    pub target_uname: String,
    /// The run of the target's daemon that this fencing applies to, if one was known. It does not prove a newer run off.
    pub target_incarnation: Option<Incarnation>,
    /// The target's last known boot ID. Empty if none was seen, or if the sender's release does not report it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub target_boot: String,
    /// `reboot`, `off` or `on`.
    pub action: String,
    /// The recorded cause.
    pub cause: String,
    /// The member that executes the fencing.
    pub by: MemberId,
    /// Topology levels: they are tried in order until one succeeds, and all devices of a level must succeed. Without a
    /// topology each device is a level of its own.
    pub levels: Vec<Vec<FenceDevice>>,
    /// How long the executing member waits before the first device, in milliseconds: `priority-fencing-delay`,
    /// `pcmk_delay_base` and the random part of `pcmk_delay_max`. Only before `off` and `reboot`.
    #[serde(default)]
    pub delay_ms: u64,
    /// The timeout of the whole attempt, not counting the delay.
    pub timeout_ms: u64,
    /// The operator who requested the fencing, or `None` if the cluster decided on it.
    #[serde(default)]
    pub origin: Option<String>,
    /// Time of the order, in milliseconds since the Unix epoch.
    pub wall_ms: u64,
    /// The key of the transition's action that this fencing carries out.
    pub transition_key: Option<String>,
    /// The kind of cause, if a decision depends on it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<FenceReason>,
    /// Whether the coordinator knew that it had no quorum.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub without_quorum: bool,
}

/// Why the cluster fences a host.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FenceReason {
    /// A majority has lost the host.
    Lost,
    /// A partition without a majority has lost the host. The network may be down for both, and the host may be fencing this
    /// partition too.
    Split,
    /// The stop of this resource failed on the host.
    FailedStop(String),
}

/// The time that Corosync gets to form its ring again after a network outage.
pub const RING_RETURNS_MS: u64 = 10_000;

/// A configured fence device.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct FenceDevice {
    /// The resource's id.
    pub id: String,
    /// The agent (`fence_ipmilan`).
    pub agent: String,
    /// The device's parameters, without `pcmk_*`.
    pub parameters: BTreeMap<String, String>,
    /// The name of the target at the device (`pcmk_host_map`, else the host's name).
    pub port: String,
    /// Settings for single actions (`off`, `status`, …). An action without an entry uses its own name, the fencing's timeout, and
    /// one attempt.
    #[serde(default)]
    pub actions: BTreeMap<String, FenceAction>,
    /// This device's minimum delay before `off` or `reboot`, counted from the end of `FenceStart::delay_ms`. A later level may
    /// have to wait longer than the first.
    #[serde(default)]
    pub delay_ms: u64,
    /// Limit of concurrent actions on this device (`pcmk_action_limit`). Below 1 there is no limit.
    #[serde(default = "one")]
    pub action_limit: i64,
}

fn one() -> i64 {
    1
}

/// A device's settings for one action (`pcmk_off_action`, `pcmk_off_timeout`, `pcmk_off_retries`).
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct FenceAction {
    /// The action name that is passed to the agent.
    pub name: String,
    /// `None` means the fencing's `timeout_ms`.
    pub timeout_ms: Option<u64>,
    /// The total number of attempts, at least 1.
    pub retries: u32,
}

/// The result of a fencing.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct FenceResult {
    /// The id of the [`FenceStart`].
    pub id: String,
    /// The level of proof, or the error.
    pub outcome: Result<ProofLevel, String>,
    /// The device that answered.
    pub device: Option<String>,
    /// Every device that was tried, in order, with its answer.
    #[serde(default)]
    pub tried: Vec<FenceTry>,
    pub took_ms: u64,
    /// End time, in milliseconds since the Unix epoch.
    pub wall_ms: u64,
}

/// Limit of bytes that are recorded of a device's answer.
pub const FENCE_ANSWER_BYTES_MAXIMUM: usize = 400;
