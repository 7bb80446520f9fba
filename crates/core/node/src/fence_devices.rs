//! Chooses the devices that fence a host, their order, and the member that runs them.
//!
//! A lost host's resources start elsewhere once its fencing succeeds, so a device that does not control the host would let them
//! run twice. A device is therefore left out if its configuration or its own report rules out the target. One member runs all
//! devices of a level, so a level whose devices are usable only on different hosts cannot be run.
//!
//! `device` is one configured device, `levels` the topology, `delay` the fencing delays, `learned` the devices' reports, `checks`
//! the harmless device checks, and `warn` the warnings for operators.

mod checks;
mod delay;
mod device;
mod learned;
mod levels;
#[cfg(test)]
mod tests;
mod warn;

use std::collections::BTreeMap;

use hafen_cib::Cib;
use hafen_cib::views::{LEASE_AGENT, LEASE_DEVICE};
use hafen_protocol::HostId;
use hafen_protocol::message::{FenceDevice, FenceResult, FenceStart};
use hafen_scheduler::FencingFacts;

pub use checks::{CheckKind, DeviceCheck, checks};
pub use delay::{RaceRole, random_of};
pub use learned::{DeviceKnowledge, DeviceReports};
pub use warn::warnings;

use device::Device;
use levels::Level;

/// Pacemaker's default of `stonith-max-attempts`. It also replaces values below 1.
const ATTEMPTS_MAXIMUM: u32 = 10;

/// The agent that represents a host's own watchdog. The host counts as fenced when `stonith-watchdog-timeout` has passed.
pub const WATCHDOG_AGENT: &str = hafen_cib::views::WATCHDOG_AGENT;

/// The lease on a shared disk, as a fencing level for one target.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeaseLevel {
    /// The other members that hold a lease. Only they can prove the target off.
    pub holders: Vec<String>,
    pub timeout_ms: u64,
}

/// Whether the lease has given the proof of a fencing.
pub(crate) fn is_by_lease(start: &FenceStart, result: &FenceResult) -> bool {
    let is_last = |level: &Vec<FenceDevice>| level.last().map(|device| &device.id) == result.device.as_ref();
    start.levels.iter().filter(|level| is_last(level)).flatten().any(|device| device.agent == LEASE_AGENT)
}

/// The inputs of [`choose`].
#[derive(Debug, Clone, Copy)]
pub struct FencingInputs<'a> {
    /// The configuration, with the status section if its attributes matter.
    pub cib: &'a Cib,
    /// The facts that the scheduler derives from the CIB.
    pub facts: &'a FencingFacts,
    /// The devices' reports about themselves.
    pub learned: &'a DeviceReports,
    /// The coordinator, which is preferred as the member that fences.
    pub coordinator: HostId,
    /// The members that may run fence agents, with their names. The target may be one of them.
    pub members: &'a BTreeMap<HostId, String>,
    /// Number of configured hosts.
    pub hosts: usize,
    /// Whether more than half of the configured hosts are present, not counting the target. Otherwise both partitions may have
    /// quorum (`two_node`, a quorum device), feed their watchdogs, and each treat the other as reset.
    pub majority: bool,
    /// Whether the target feeds a watchdog. A remote node does not, nor does a host that has disarmed it.
    pub has_watchdog: bool,
    /// The lease, or the reason why it cannot fence the target. `None` without a lease disk.
    pub lease: Option<&'a Result<LeaseLevel, String>>,
    /// The coordinator's role in a race of two hosts, if the lease disk decides it.
    pub race: Option<RaceRole>,
    /// Seed for the random part of the delays.
    pub random: u64,
}

/// The chosen way to fence a host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FencingChoice {
    /// The member that runs the fence agents.
    pub by: HostId,
    /// The levels to try, in order; all devices of a level must succeed.
    pub levels: Vec<Vec<FenceDevice>>,
    /// `reboot`, `off` or `on`.
    pub action: String,
    /// Delay before the first device runs, in milliseconds.
    pub delay_ms: u64,
    /// Timeout for all levels together, after the delay, in milliseconds.
    pub timeout_ms: u64,
}

/// Chooses the levels for a target and the member that runs them. `action` is `reboot`, `off` or `on`, or `lease` for a reboot
/// by the lease alone.
///
/// A member may use a device unless a location constraint bans the device from it. The member that can run the earliest level
/// wins. Ties go to one that is not the target (but see `prefers_target`), then to one that can go on to the lease, then to
/// one where the device is started, then to the coordinator, then to the lowest node ID.
///
/// # Errors
///
/// No member can fence the target. The message gives the reason for each device.
pub fn choose(
    situation: &FencingInputs<'_>,
    target_uname: &str,
    action: &str,
) -> Result<FencingChoice, String> {
    let levels = levels::for_target(situation, target_uname, action)?;
    let action = match situation.cib.property("stonith-action") {
        Some("off") if action == "reboot" => "off",
        _ if action == LEASE_DEVICE => "reboot",
        _ => action,
    };
    let mut best: Option<(Preference, HostId, Vec<Level<'_>>)> = None;
    for (&host, uname) in situation.members {
        let usable: Vec<Level<'_>> =
            levels.iter().filter(|level| may_run(situation, level, uname)).cloned().collect();
        let Some(first) = usable.first() else { continue };
        let preference = Preference {
            first_level: first.index,
            is_wrong_side: prefers_target(situation, first, action)
                != uname.eq_ignore_ascii_case(target_uname),
            lacks_lease: !usable
                .iter()
                .flat_map(|level| &level.devices)
                .any(|one| matches!(one, Device::Lease(_))),
            is_not_started: !first.devices.iter().any(|one| situation.facts.is_started(one.id(), uname)),
            is_not_coordinator: host != situation.coordinator,
            host,
        };
        if best.as_ref().is_none_or(|(known, ..)| preference < *known) {
            best = Some((preference, host, usable));
        }
    }
    match best {
        Some((_, by, usable)) => Ok(choice(situation, by, &usable, target_uname, action)),
        None => Err(nobody(situation, &levels, target_uname)),
    }
}

/// Returns the cluster property `stonith-max-attempts`: the number of consecutive failures after which fencing a target is not
/// retried at once.
#[must_use]
pub fn attempts_maximum(cib: &Cib) -> u32 {
    let configured = u32::try_from(cib.property_score("stonith-max-attempts").value()).unwrap_or(0);
    if configured > 0 { configured } else { ATTEMPTS_MAXIMUM }
}

/// A member's rank for running a fencing. Fields compare in order, and the lower value wins.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Preference {
    first_level: u32,
    is_wrong_side: bool,
    lacks_lease: bool,
    is_not_started: bool,
    is_not_coordinator: bool,
    host: HostId,
}

/// Whether the target should run the level itself. Some devices can unfence a host only from that host.
fn prefers_target(situation: &FencingInputs<'_>, level: &Level<'_>, action: &str) -> bool {
    action == "on" && level.devices.iter().any(|device| situation.learned.is_on_target(device.id()))
}

/// Whether a member may run all devices of a level. The watchdog is allowed for every member.
fn may_run(situation: &FencingInputs<'_>, level: &Level<'_>, uname: &str) -> bool {
    level.devices.iter().all(|device| match device {
        Device::Lease(lease) => lease.holders.iter().any(|holder| holder == uname),
        _ => device.is_watchdog() || situation.facts.may_use(device.id(), uname),
    })
}

fn nobody(situation: &FencingInputs<'_>, levels: &[Level<'_>], target: &str) -> String {
    let members: Vec<&str> = situation.members.values().map(String::as_str).collect();
    let ids: Vec<String> = levels.iter().map(Level::ids).collect();
    if members.is_empty() {
        return format!("no device can fence {target}: there is no member that could run one");
    }
    let (ids, members) = (ids.join(", "), members.join(", "));
    format!("no device can fence {target}: location constraints keep {ids} off {members}")
}

fn choice(
    situation: &FencingInputs<'_>,
    by: HostId,
    usable: &[Level<'_>],
    target: &str,
    action: &str,
) -> FencingChoice {
    let delays = delay::delays(situation, usable, target, action);
    let mut timeout_ms: u64 = 0;
    let mut levels = Vec::new();
    for (level, delays_ms) in usable.iter().zip(&delays.of_devices_ms) {
        let word = level.action_name(action);
        let mut devices = Vec::new();
        for (device, delay_ms) in level.devices.iter().zip(delays_ms) {
            let own_ms = device.timeout_ms(situation.cib, word);
            timeout_ms = timeout_ms.saturating_add(own_ms).saturating_add(*delay_ms);
            devices.push(FenceDevice { delay_ms: *delay_ms, ..device.for_target(situation.cib, target) });
        }
        levels.push(devices);
    }
    // Add 20% for overhead, as Pacemaker does.
    let timeout_ms = timeout_ms.saturating_mul(6) / 5;
    FencingChoice { by, levels, action: action.to_owned(), delay_ms: delays.first_ms, timeout_ms }
}
