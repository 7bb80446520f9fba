//! Fencing delays. After a split, hosts may try to fence each other, and without a delay both could go down. Different delays let
//! one of them fence first.

use super::FencingInputs;
use super::device::Device;
use super::levels::Level;

/// The least time by which a host without the lease disk fences later than the other.
const HEAD_START_MINIMUM_MS: u64 = 5_000;

/// A host's role in a race of two, of which one lacks the lease disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RaceRole {
    /// The target lacks the disk. No delay applies.
    Winner,
    /// The target knows that this host lacks the disk, and so does not wait. Only its head start applies.
    Loser,
    /// The target may wait as configured. This host waits longer by an amount that is the same on both, so the configured delays
    /// still decide if both have this role.
    UnconfirmedLoser,
}

/// The delays of a fencing, in milliseconds.
pub(super) struct Delays {
    /// The delay before the first device.
    pub(super) first_ms: u64,
    /// For each level, the additional delay of each device.
    pub(super) of_devices_ms: Vec<Vec<u64>>,
}

/// Returns the configured delays, or those of the role in a race.
pub(super) fn delays(
    situation: &FencingInputs<'_>,
    levels: &[Level<'_>],
    target: &str,
    action: &str,
) -> Delays {
    let configured = configured_delays(situation, levels, target, action);
    let Some(role) = situation.race.filter(|_| action != "on") else { return configured };
    let own_name = situation.members.get(&situation.coordinator).map_or("", String::as_str);
    let (own_base_ms, own_most_ms) = longest_delay_ms(situation, own_name);
    let (base_ms, most_ms) = longest_delay_ms(situation, target);
    // The configured difference covers the time that a device needs to switch.
    let head_start_ms = own_base_ms.abs_diff(base_ms).max(HEAD_START_MINIMUM_MS);
    let only = |first_ms: u64| Delays {
        first_ms,
        of_devices_ms: levels.iter().map(|level| vec![0; level.devices.len()]).collect(),
    };
    match role {
        RaceRole::Winner => only(0),
        RaceRole::Loser => only(head_start_ms),
        RaceRole::UnconfirmedLoser => {
            let priority_ms = situation.cib.property_duration_ms("priority-fencing-delay");
            let extra_ms = own_most_ms.max(most_ms).saturating_add(priority_ms).saturating_add(head_start_ms);
            Delays { first_ms: configured.first_ms.saturating_add(extra_ms), ..configured }
        }
    }
}

/// Returns the longest `pcmk_delay_base` and the longest whole delay of the devices that may fence a host.
fn longest_delay_ms(situation: &FencingInputs<'_>, uname: &str) -> (u64, u64) {
    situation
        .cib
        .fencing_devices()
        .filter(|device| device.is_enabled() && !device.is_watchdog() && device.may_target(uname))
        .map(|device| device.delay_ms(uname))
        .fold((0, 0), |longest, (base_ms, most_ms)| (base_ms.max(longest.0), most_ms.max(longest.1)))
}

/// Combines `priority-fencing-delay`, `pcmk_delay_base` and the random part of `pcmk_delay_max`. The action `on` has no delay.
fn configured_delays(
    situation: &FencingInputs<'_>,
    levels: &[Level<'_>],
    target: &str,
    action: &str,
) -> Delays {
    let mut random = situation.random;
    let mut own_ms = |device: &Device<'_>| {
        random = random_of("", random);
        device_delay_ms(device, target, action, random)
    };
    let of_devices_ms: Vec<Vec<u64>> =
        levels.iter().map(|level| level.devices.iter().map(&mut own_ms).collect()).collect();
    let first_ms = of_devices_ms.first().and_then(|level| level.iter().max()).copied().unwrap_or(0);
    let later = |delays: &Vec<u64>| delays.iter().map(|delay_ms| delay_ms.saturating_sub(first_ms)).collect();
    Delays {
        of_devices_ms: of_devices_ms.iter().map(later).collect(),
        first_ms: first_ms.saturating_add(if action == "on" {
            0
        } else {
            priority_delay_ms(situation, target)
        }),
    }
}

fn device_delay_ms(device: &Device<'_>, target: &str, action: &str, random: u64) -> u64 {
    match device.configured() {
        Some(configured) if action != "on" && !configured.is_watchdog() => {
            let (base_ms, most_ms) = configured.delay_ms(target);
            let span_ms = most_ms - base_ms;
            if span_ms == 0 { base_ms } else { base_ms + random % span_ms }
        }
        _ => 0,
    }
}

/// Returns the `priority-fencing-delay` for a target. A partition without a majority delays fencing the hosts with the highest
/// priority. There is no delay if all hosts have the same priority.
fn priority_delay_ms(situation: &FencingInputs<'_>, target: &str) -> u64 {
    let configured_ms = situation.cib.property_duration_ms("priority-fencing-delay");
    let others = situation.members.values().filter(|uname| !uname.eq_ignore_ascii_case(target)).count();
    if configured_ms == 0 || others * 2 > situation.hosts {
        return 0;
    }
    let priorities = &situation.facts.priorities;
    let worth =
        priorities.iter().find(|(uname, _)| uname.eq_ignore_ascii_case(target)).map(|(_, worth)| *worth);
    let (least, most) = (priorities.values().min().copied(), priorities.values().max().copied());
    if worth.is_some() && worth == most && least != most { configured_ms } else { 0 }
}

/// Derives an evenly distributed pseudo-random value from a seed and a number, for code that has no source of randomness. Each
/// number gives a different value.
#[must_use]
pub fn random_of(seed: &str, number: u64) -> u64 {
    let mixed = seed.bytes().fold(number ^ 0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3)
    });
    // The finaliser of SplitMix64.
    let mixed = mixed.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}
