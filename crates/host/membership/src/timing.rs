//! Corosync's timings for a wanted time of detection, from what the links really do.
//!
//! A host is lost. Its neighbours miss the token for `token` milliseconds, then wait `consensus` for the others to agree, then
//! form the new ring. So
//!
//! ```text
//! detection = token + consensus + OVERHEAD_MS,  consensus = 1.2 * token  (Corosync's minimum for three hosts or more)
//! token     = (detection - OVERHEAD_MS) / 2.2
//! ```
//!
//! It is safe when the token cannot stay away that long although all hosts live: `needed` is what the slowest hop that was
//! measured costs for three rounds (two of them lost) over all hosts, and a pause in which a host's Corosync does not get
//! to run; `margin` is `token / needed`.

use std::fmt;

use hafen_peer::request::facts::LinkMeasure;
use hafen_system::HostError;
use hafen_system::corosync_conf::{CorosyncConf, TotemTransport};
use serde::{Deserialize, Serialize};

/// Default time to detect a lost host with one link (2.5 s).
const DETECTION_MS_DEFAULT: u64 = 2_500;
/// Limit of the detection time (one minute).
pub const DETECTION_MS_MAXIMUM: u64 = 60_000;
/// Time to form the new ring and synchronise Corosync's services, in milliseconds.
pub const OVERHEAD_MS: u64 = 300;
/// The longest scheduling pause of a host's Corosync that is allowed for, in milliseconds.
pub const PAUSE_MS: u64 = 300;
/// The assumed latency of a hop if there are no measurements, in milliseconds.
const HOP_MS_UNMEASURED: f64 = 5.0;
/// Token rotations that must fit into the token timeout. Two may be lost.
const ROUNDS: f64 = 3.0;
/// Range of token retransmits before the token counts as lost.
const RETRANSMITS: std::ops::RangeInclusive<u64> = 4..=10;
/// The shortest retransmit interval that Corosync accepts, in milliseconds.
const RETRANSMIT_MS_MINIMUM: f64 = 30.0;
/// The pings on the link through the lease disk. Each is a write, a busy disk delays them, and no other link waits to take over.
const DISK_PING_INTERVAL_MS: u64 = 250;
const DISK_PING_TIMEOUT_MS: u64 = 2_000;
/// The least ping timeout that is known to help against a flapping link.
const PING_TIMEOUT_MS_MINIMUM: u64 = 500;
/// The period after a link's loss in which knet lengthens its ping timeout. The formula that uses it fits the times in the tests.
const BACKOFF_MS: u64 = 10_000;
/// The time that the ring gets to form again on another link.
const RECOVERY_MS: u64 = 600;

/// Corosync's timings.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub struct Timing {
    /// The token timeout, after which a host starts forming a new ring, in milliseconds.
    pub token_ms: u64,
    /// The timeout for consensus on the new ring, in milliseconds.
    pub consensus_ms: u64,
    /// The number of token retransmits before the token counts as lost.
    pub retransmits: u64,
    /// The interval of knet's pings on a link, in milliseconds.
    pub ping_interval_ms: u64,
    /// Time without a reply after which a link is down, in milliseconds. It is well below the token timeout, so that another link
    /// takes over in time.
    pub ping_timeout_ms: u64,
    /// The time to detect a lost host, in milliseconds.
    pub detection_ms: u64,
    /// The longest time that the token may need while all hosts are up, in milliseconds.
    pub needed_ms: u64,
}

impl Timing {
    /// Returns the ratio of the token timeout to the time that the token may need.
    pub fn margin(&self) -> f64 {
        self.token_ms as f64 / self.needed_ms.max(1) as f64
    }

    /// Returns these timings with a ping timeout that lets the links of `conf` take over from one that flaps, if there is one.
    /// A fallback link exists only to prevent a split, so with one they become longer if they must.
    #[must_use]
    pub fn for_links_of(self, conf: &CorosyncConf) -> Self {
        let least_ms =
            if conf.fallback_links().is_empty() { 0 } else { link_switch_ms(PING_TIMEOUT_MS_MINIMUM) };
        let split_ms = least_ms.max(self.token_ms + self.consensus_ms);
        let consensus_ms = split_ms - self.token_ms;
        let mut shorter = (PING_TIMEOUT_MS_MINIMUM..=self.ping_timeout_ms).rev();
        let fitting =
            if has_several_links(conf) { shorter.find(|ms| link_switch_ms(*ms) <= split_ms) } else { None };
        Self {
            consensus_ms,
            detection_ms: self.detection_ms.max(least_ms + OVERHEAD_MS),
            ping_timeout_ms: fitting.unwrap_or(self.ping_timeout_ms),
            ..self
        }
    }
}

impl fmt::Display for Timing {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            formatter,
            "a lost host is noticed within {} ms (token {} ms, consensus {} ms); the token needs at most {} ms, so the \
             margin is {:.1}",
            self.detection_ms,
            self.token_ms,
            self.consensus_ms,
            self.needed_ms,
            self.margin()
        )
    }
}

/// Returns the one-way latency of the slowest hop, in milliseconds.
fn hop_ms(measures: &[LinkMeasure]) -> f64 {
    let worst = measures.iter().filter(|measure| measure.echoes > 0).map(LinkMeasure::hop_ms);
    worst
        .fold(None, |worst: Option<f64>, hop| Some(worst.unwrap_or(0.0).max(hop)))
        .unwrap_or(HOP_MS_UNMEASURED)
}

/// Returns the longest time that the token may need while all hosts are up, in milliseconds.
fn needed_ms(hosts: usize, hop_ms: f64) -> u64 {
    let rounds = ROUNDS * hosts.max(2) as f64 * hop_ms;
    let resent = *RETRANSMITS.start() as f64 * (2.0 * hop_ms + RETRANSMIT_MS_MINIMUM);
    (PAUSE_MS as f64 + rounds).max(resent).ceil() as u64
}

/// Returns the shortest detection time that is safe with these links, in milliseconds.
pub fn shortest_detection_ms(hosts: usize, measures: &[LinkMeasure]) -> u64 {
    (needed_ms(hosts, hop_ms(measures)) as f64 * 2.2).ceil() as u64 + OVERHEAD_MS
}

/// Computes the timings for a detection time.
///
/// # Errors
///
/// The time is too short for these links, or above the maximum.
pub fn propose(detection_ms: u64, hosts: usize, measures: &[LinkMeasure]) -> Result<Timing, HostError> {
    propose_at_least(shortest_detection_ms(hosts, measures), detection_ms, hosts, measures)
}

/// Computes the timings that replace those of `conf`. If they shorten neither the detection time nor the token timeout, they
/// are accepted even if the links need more. A refusal would leave the cluster with shorter ones.
///
/// # Errors
///
/// The time shortens one of the two and is too short for these links, or is above the maximum.
pub fn propose_instead_of(
    conf: &CorosyncConf,
    detection_ms: u64,
    measures: &[LinkMeasure],
) -> Result<Timing, HostError> {
    let hosts = conf.nodes().len();
    let with_same_token_ms = (timeouts_ms_of(conf).0 * 22).div_ceil(10) + OVERHEAD_MS;
    let current_ms = detection_ms_of(conf).max(with_same_token_ms);
    let least_ms = shortest_detection_ms(hosts, measures).min(current_ms);
    propose_at_least(least_ms, detection_ms, hosts, measures).map(|timing| timing.for_links_of(conf))
}

fn propose_at_least(
    least_ms: u64,
    detection_ms: u64,
    hosts: usize,
    measures: &[LinkMeasure],
) -> Result<Timing, HostError> {
    if detection_ms < least_ms || detection_ms > DETECTION_MS_MAXIMUM {
        let hint = match least_ms > DETECTION_MS_MAXIMUM {
            true => "Keep the current timings, and measure again when the hosts are less busy".to_owned(),
            false => format!("Give --detection a number between {least_ms} and {DETECTION_MS_MAXIMUM}"),
        };
        return Err(HostError::input(
            format!(
                "a lost host cannot be noticed within {detection_ms} ms: the slowest hop between the hosts takes {:.1} ms at \
                 worst, and a host may pause for {PAUSE_MS} ms",
                hop_ms(measures)
            ),
            hint,
        ));
    }
    let hop = hop_ms(measures);
    let token_ms = (detection_ms - OVERHEAD_MS) * 10 / 22;
    let resend = |times: u64| token_ms as f64 / (times as f64 + 0.2);
    let pause = 2.0 * hop + RETRANSMIT_MS_MINIMUM;
    let retransmits = RETRANSMITS.rev().find(|times| resend(*times) >= pause).unwrap_or(*RETRANSMITS.start());
    Ok(Timing {
        token_ms,
        consensus_ms: (token_ms * 12).div_ceil(10),
        retransmits,
        ping_interval_ms: (token_ms / 12).max(1),
        ping_timeout_ms: (token_ms / 2).max(1),
        detection_ms,
        needed_ms: needed_ms(hosts, hop),
    })
}

/// Writes the timings into a configuration.
pub fn apply(timing: &Timing, conf: &mut CorosyncConf) {
    let links = conf.links();
    let knet = conf.transport() == Ok(TotemTransport::Knet);
    let totem = conf.top("totem");
    totem.set("token", timing.token_ms.to_string());
    // Corosync would add 650 ms for each host above two, and the detection time would grow with the cluster.
    totem.set("token_coefficient", "0");
    totem.set("consensus", timing.consensus_ms.to_string());
    totem.set("token_retransmits_before_loss_const", timing.retransmits.to_string());
    if !knet {
        return;
    }
    for link in links {
        set_pings(conf, link, timing.ping_interval_ms, timing.ping_timeout_ms);
    }
    apply_to_disk_link(conf);
}

fn has_several_links(conf: &CorosyncConf) -> bool {
    conf.transport() == Ok(TotemTransport::Knet) && conf.links().len() > 1
}

/// Returns how long the ring may be without a link if its link fails again just after it has come up.
fn link_switch_ms(ping_timeout_ms: u64) -> u64 {
    let timeout_ms = ping_timeout_ms.max(PING_TIMEOUT_MS_MINIMUM);
    let notice_ms = BACKOFF_MS - BACKOFF_MS * 1_000 / timeout_ms.saturating_add(1_000);
    (notice_ms + RECOVERY_MS).next_multiple_of(100)
}

/// Returns the default detection time for the links of a configuration, in milliseconds.
pub fn default_detection_ms(conf: &CorosyncConf) -> u64 {
    if has_several_links(conf) {
        link_switch_ms(PING_TIMEOUT_MS_MINIMUM) + OVERHEAD_MS
    } else {
        DETECTION_MS_DEFAULT
    }
}

/// Returns by how much the ring may split too early for another link to take over from one that flaps, in milliseconds.
pub fn missing_for_flapping_ms(conf: &CorosyncConf) -> u64 {
    let (token_ms, consensus_ms) = timeouts_ms_of(conf);
    let needed_ms = |link: u8| {
        let ping_timeout_ms = conf.link_option(link, "knet_ping_timeout").and_then(|text| text.parse().ok());
        link_switch_ms(ping_timeout_ms.unwrap_or(token_ms / 2))
    };
    let last = conf.disk_link().map(|disk| disk.link);
    let links = conf.links().into_iter().filter(|link| has_several_links(conf) && Some(*link) != last);
    links.map(needed_ms).max().unwrap_or(0).saturating_sub(token_ms.saturating_add(consensus_ms))
}

/// Lengthens the consensus timeout if the ring could split before another link takes over.
pub(crate) fn allow_for_flapping(conf: &mut CorosyncConf) {
    let more_ms = missing_for_flapping_ms(conf);
    if more_ms > 0 {
        let consensus_ms = timeouts_ms_of(conf).1 + more_ms;
        conf.top("totem").set("consensus", consensus_ms.to_string());
    }
}

/// Writes the timers of the link through the lease disk, if there is one.
pub(crate) fn apply_to_disk_link(conf: &mut CorosyncConf) {
    if let Some(disk) = conf.disk_link() {
        set_pings(conf, disk.link, DISK_PING_INTERVAL_MS, DISK_PING_TIMEOUT_MS);
    }
}

fn set_pings(conf: &mut CorosyncConf, link: u8, interval_ms: u64, timeout_ms: u64) {
    conf.set_link_option(link, "knet_ping_interval", &interval_ms.to_string());
    conf.set_link_option(link, "knet_ping_timeout", &timeout_ms.to_string());
    conf.set_link_option(link, "knet_pong_count", "2");
}

/// Returns the detection time of any corosync.conf, also one that Hafen did not write, in milliseconds. Missing options take
/// Corosync's defaults.
pub fn detection_ms_of(conf: &CorosyncConf) -> u64 {
    let (token_ms, consensus_ms) = timeouts_ms_of(conf);
    token_ms + consensus_ms + OVERHEAD_MS
}

/// Returns the token and consensus timeouts of a configuration, in milliseconds.
pub fn timeouts_ms_of(conf: &CorosyncConf) -> (u64, u64) {
    let number =
        |key: &str| conf.value("totem", key).and_then(|text| text.parse::<u32>().ok()).map(u64::from);
    let hosts = conf.nodes().len() as u64;
    let more = hosts.saturating_sub(2) * number("token_coefficient").unwrap_or(650);
    let token = number("token").unwrap_or(3_000) + more;
    (token, number("consensus").unwrap_or(token * 12 / 10))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn measure(median_us: u64, longest_us: u64) -> LinkMeasure {
        LinkMeasure {
            from: "host1".into(),
            to: "host2".into(),
            link: 0,
            echoes: 50,
            shortest_us: median_us / 2,
            median_us,
            longest_us,
            failure: None,
        }
    }

    #[test]
    fn the_default_is_safe_on_a_lan_of_any_size() {
        for hosts in [1, 2, 3, 8, 32] {
            let timing = propose(DETECTION_MS_DEFAULT, hosts, &[measure(200, 600)]).unwrap();
            assert!(timing.margin() > 2.0, "{hosts} hosts: {timing}");
            assert!(timing.consensus_ms * 10 >= timing.token_ms * 12, "{timing}");
            let sum = timing.token_ms + timing.consensus_ms + OVERHEAD_MS;
            assert!(sum <= DETECTION_MS_DEFAULT, "{timing}");
        }
    }

    #[test]
    fn slow_links_need_more_time_and_the_amount_is_reported() {
        let slow = [measure(100_000, 200_000)];
        let error = propose(2_500, 3, &slow).unwrap_err().to_string();
        let shortest = shortest_detection_ms(3, &slow);
        assert!(error.contains(&shortest.to_string()), "{error}");
        let timing = propose(shortest, 3, &slow).unwrap();
        assert!(timing.margin() >= 0.99, "{timing}");
        assert!(propose(DETECTION_MS_MAXIMUM + 1, 2, &[]).is_err());
        assert!(propose(0, 2, &[]).is_err());
    }

    /// Hosts with one link, and with these timeouts.
    fn cluster(hosts: u32, token_ms: u64, consensus_ms: u64) -> CorosyncConf {
        let node = |id| format!(" node {{\n name: host{id}\n nodeid: {id}\n ring0_addr: x{id}\n }}\n");
        let nodes: String = (1..=hosts).map(node).collect();
        let totem = format!("token: {token_ms}\n token_coefficient: 0\n consensus: {consensus_ms}");
        format!("totem {{\n {totem}\n}}\nnodelist {{\n{nodes}}}\n").parse().unwrap()
    }

    #[test]
    fn a_longer_time_is_accepted_however_slow_the_links_are() {
        let slow = [measure(90_000, 800_000)];
        assert!(shortest_detection_ms(3, &slow) > 10_000);
        assert!(shortest_detection_ms(32, &slow) > DETECTION_MS_MAXIMUM);
        for hosts in [3, 32] {
            // The rounding of the timeouts repeats every 11 ms.
            for wanted_ms in (8_000..8_022).chain([10_000, DETECTION_MS_MAXIMUM]) {
                let mut conf = cluster(hosts, 3_500, 4_200);
                let timing = propose_instead_of(&conf, wanted_ms, &slow).unwrap();
                assert!(timing.token_ms >= 3_500 && timing.consensus_ms >= 4_200, "{timing}");
                apply(&timing, &mut conf);
                assert_eq!(propose_instead_of(&conf, wanted_ms, &slow).unwrap(), timing, "a second time");
            }
        }
    }

    #[test]
    fn a_shorter_time_or_token_timeout_must_fit_the_links() {
        let slow = [measure(90_000, 800_000)];
        for (conf, wanted_ms, hint) in [
            (cluster(3, 3_500, 4_200), 7_999, "between 8000 and 60000"),
            (cluster(2, 4_000, 200), 6_000, "between 9100 and 60000"),
            (cluster(3, 1_000, 9_000), 9_000, "between 10300 and 60000"),
            (cluster(32, 40_000, 48_000), DETECTION_MS_MAXIMUM, "Keep the current timings"),
        ] {
            let error = propose_instead_of(&conf, wanted_ms, &slow).unwrap_err().to_string();
            assert!(error.contains(hint), "{error}");
        }
        assert!(propose_instead_of(&cluster(3, 3_500, 4_200), 2_500, &[measure(200, 600)]).is_ok());
    }

    #[test]
    fn jitter_costs_retransmissions_before_it_costs_safety() {
        let jittery = propose(2_500, 3, &[measure(20_000, 60_000)]).unwrap();
        let quiet = propose(2_500, 3, &[measure(200, 400)]).unwrap();
        assert!(jittery.retransmits < quiet.retransmits);
        assert!(jittery.margin() < quiet.margin() && jittery.margin() > 1.0);
    }

    #[test]
    fn a_link_goes_down_before_the_token_is_lost() {
        let timing = propose(DETECTION_MS_DEFAULT, 3, &[]).unwrap();
        assert!(timing.ping_timeout_ms + 2 * timing.ping_interval_ms < timing.token_ms);
    }

    /// One host with the links 0 to `last`.
    fn with_links(last: u8) -> CorosyncConf {
        let links: Vec<String> = (0..=last).map(|link| format!(" ring{link}_addr: x{link}\n")).collect();
        format!("nodelist {{\n node {{\n name: a\n nodeid: 1\n{} }}\n}}\n", links.concat()).parse().unwrap()
    }

    #[test]
    fn a_flapping_link_is_noticed_no_later_than_expected() {
        // The longest times that Corosync 3.1 took, by the ping timeout.
        for (timeout_ms, seen_ms) in
            [(500, 3_200), (1_000, 5_000), (1_295, 5_200), (1_750, 6_000), (2_659, 6_000)]
        {
            assert!(link_switch_ms(timeout_ms) >= seen_ms + RECOVERY_MS, "{timeout_ms}");
        }
    }

    #[test]
    fn several_links_outlast_a_flapping_one_from_their_default_on() {
        assert_eq!([0, 1].map(|last| default_detection_ms(&with_links(last))), [2_500, 4_300]);
        assert_eq!(missing_for_flapping_ms(&with_links(1)), 0, "Corosync's defaults");
        for (last, wanted_ms) in
            (0..=1).flat_map(|last| (1_500..15_000).step_by(50).map(move |ms| (last, ms)))
        {
            let mut conf = with_links(last);
            apply(&propose(wanted_ms, 2, &[]).unwrap().for_links_of(&conf), &mut conf);
            assert!(detection_ms_of(&conf) <= wanted_ms + 1);
            assert_eq!(missing_for_flapping_ms(&conf) == 0, last == 0 || wanted_ms >= 4_300, "{wanted_ms}");
        }
    }

    #[test]
    fn a_second_link_gets_time_to_take_over() {
        for (wanted_ms, expected_ms) in [(2_500, 4_300), (4_700, 5_900), (11_300, 11_300)] {
            let mut conf = with_links(0);
            apply(&propose(wanted_ms, 2, &[]).unwrap(), &mut conf);
            conf.add_link(1, None, &[("a".to_owned(), "y".to_owned())].into());
            allow_for_flapping(&mut conf);
            assert_eq!((detection_ms_of(&conf), missing_for_flapping_ms(&conf)), (expected_ms, 0));
        }
    }

    #[test]
    fn a_fallback_link_gets_time_to_take_over_whatever_is_asked() {
        for wanted_ms in (1_500..15_000).step_by(50) {
            let mut conf = with_links(0);
            let kind = hafen_system::corosync_conf::FallbackKind::Storage;
            conf.add_link(6, Some(kind), &[("a".to_owned(), "y".to_owned())].into());
            let timing = propose(wanted_ms, 2, &[]).unwrap().for_links_of(&conf);
            apply(&timing, &mut conf);
            assert_eq!((timing.detection_ms, missing_for_flapping_ms(&conf)), (wanted_ms.max(4_300), 0));
            assert!(detection_ms_of(&conf).abs_diff(timing.detection_ms) <= 3, "{timing}");
        }
    }

    #[test]
    fn it_is_written_for_every_link_once() {
        let mut conf = with_links(1);
        let timing = propose(DETECTION_MS_DEFAULT, 3, &[]).unwrap();
        apply(&timing, &mut conf);
        apply(&timing, &mut conf);
        let text = conf.to_string();
        assert_eq!(text.matches("knet_ping_timeout").count(), 2, "{text}");
        assert!(detection_ms_of(&conf) <= DETECTION_MS_DEFAULT);
        let plain: CorosyncConf = "nodelist {\n node {\n }\n node {\n }\n node {\n }\n}\n".parse().unwrap();
        assert_eq!(detection_ms_of(&plain), 3650 + 4380 + OVERHEAD_MS, "Corosync's defaults");
    }
}
