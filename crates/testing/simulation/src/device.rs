//! Simulated fence devices, which the cluster's network faults do not affect: a power switch with an outlet for each power
//! supply, and a management board (BMC) in each host.
//!
//! Devices serve requests concurrently, and may fail, hang or reply late. They never lie: success means that the action happened
//! after the request began. A BMC shares its host's power, and does not work while that is cut.

use std::collections::BTreeMap;

use crate::rng::{Bounds, SeededRng, bounds};

/// Time from a request to its effect, in milliseconds.
pub const TAKES_MS: Bounds = bounds(200, 4_000);
/// Extra delay of a late reply, in milliseconds.
pub const LATE_BY_MS: Bounds = bounds(15_000, 100_000);

/// Factor by which a query is faster than switching the power.
const READS_PER_SWITCH: u64 = 8;

/// The metadata of all simulated fence agents.
pub const METADATA: &str = r#"<resource-agent name="fence_simulated"><parameters><parameter name="plug"><content type="string"/>
</parameter></parameters><actions><action name="on"/><action name="off"/><action name="reboot"/><action name="status"/>
<action name="list"/><action name="monitor"/></actions></resource-agent>"#;

/// The agent of a switch that cuts all of a host's power supplies at once.
pub const SWITCH: &str = "fence_simulated";
/// The agent of a switch that cuts one of two power supplies, chosen by its parameter `supply` (`a` or `b`).
pub const OUTLET: &str = "fence_simulated_outlet";
/// The agent of a host's BMC.
pub const BOARD: &str = "fence_simulated_board";

/// The part of a host's power that a device controls.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PowerScope {
    /// All power supplies of a host.
    Supplies,
    /// One power supply of a host.
    Supply(u8),
    /// The host itself, through its BMC.
    Board,
}

impl PowerScope {
    /// Returns the reach of a configured device, or `None` for an unknown agent.
    pub fn of(agent: &str, parameters: &BTreeMap<String, String>) -> Option<PowerScope> {
        match agent {
            SWITCH => Some(PowerScope::Supplies),
            OUTLET => {
                let second = parameters.get("supply").is_some_and(|supply| supply == "b");
                Some(PowerScope::Supply(u8::from(second)))
            }
            BOARD => Some(PowerScope::Board),
            _ => None,
        }
    }
}

/// Current fault rates of the devices, each in per mille of the requests.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct DeviceFaultRates {
    /// The device reports a failure. Half of the time the action happens anyway.
    pub fails: u64,
    /// The device does nothing, and the request times out.
    pub hangs: u64,
    /// The device acts, but replies much later.
    pub answers_late: u64,
    /// Whether only BMCs have these faults, and switches do not.
    pub boards_only: bool,
}

/// The course of a request. Times count from the request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FenceCourse {
    /// Delay until the action takes effect. `None` if it never does.
    pub holds_after_ms: Option<u64>,
    /// Delay until the reply or the timeout.
    pub answer_after_ms: u64,
    /// Whether the reply is a success.
    pub done: bool,
}

/// All fence devices of a cluster.
#[derive(Debug, Clone, Copy, Default)]
pub struct Devices {
    pub fault_rates: DeviceFaultRates,
    /// Fixed duration of switching the power. With `None` it is drawn for each request.
    pub takes_ms: Option<u64>,
}

impl Devices {
    /// Draws the course of a request whose timeout is `limit_ms`. `switches` is false for a query.
    pub fn draw(&self, reach: PowerScope, switches: bool, limit_ms: u64, rng: &mut SeededRng) -> FenceCourse {
        let drawn_ms = rng.within(TAKES_MS);
        let late_ms = rng.within(LATE_BY_MS);
        let half = rng.chance(500);
        let takes_ms = if switches { self.takes_ms.unwrap_or(drawn_ms) } else { drawn_ms / READS_PER_SWITCH };
        let mut course =
            FenceCourse { holds_after_ms: Some(takes_ms), answer_after_ms: takes_ms + 50, done: true };
        let fault_rates = self.fault_rates;
        if !fault_rates.boards_only || reach == PowerScope::Board {
            if rng.chance(fault_rates.hangs) {
                return FenceCourse { holds_after_ms: None, answer_after_ms: limit_ms, done: false };
            }
            if rng.chance(fault_rates.fails) {
                course.done = false;
                course.holds_after_ms = course.holds_after_ms.filter(|_| half);
            } else if rng.chance(fault_rates.answers_late) {
                course.answer_after_ms += late_ms;
            }
        }
        if course.answer_after_ms >= limit_ms {
            // The request times out before the reply.
            course.answer_after_ms = limit_ms;
            course.done = false;
        }
        course
    }
}
