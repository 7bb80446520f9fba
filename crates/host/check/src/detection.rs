//! The timeouts after which Corosync detects the loss of a host.

use hafen_api::{StatusReport, lease_timings};
use hafen_cib::Cib;
use hafen_operations::DetectionTimes;
use hafen_operations::self_fencing::{LeaseFacts, RingFacts};
use hafen_protocol::quorum::known_after_ms;
use hafen_site_apply::cabling;
use hafen_system::corosync_conf::CorosyncConf;
use hafen_system::{Host, HostError};

/// Returns the timeouts of the running Corosync, falling back to those in corosync.conf.
pub fn of(host: &Host) -> Result<DetectionTimes, HostError> {
    let conf = host.corosync_conf()?;
    let (token_ms, consensus_ms) = configured(&conf);
    let running = |key: &str| {
        let output = host.services.ask("corosync-cmapctl", &["-g", key]).ok()?;
        output.text.lines().find_map(|line| line.rsplit_once('=')?.1.trim().parse().ok())
    };
    Ok(DetectionTimes {
        token_ms: running("runtime.config.totem.token").unwrap_or(token_ms),
        consensus_ms: running("runtime.config.totem.consensus").unwrap_or(consensus_ms),
        quorum_known_ms: conf.quorum_device_sync_timeout_ms().map_or(0, known_after_ms),
    })
}

/// Returns what a configuration means for the reaction to failures.
#[must_use]
pub fn ring_facts(conf: &CorosyncConf) -> RingFacts {
    let (token_ms, consensus_ms) = configured(conf);
    RingFacts {
        detection_ms: token_ms.saturating_add(consensus_ms),
        has_fallback_link: !conf.fallback_links().is_empty(),
        has_quorum_device: conf.has_quorum_device(),
    }
}

/// Returns what the hosts' watchdogs and this host's routes mean for the reaction to failures.
#[must_use]
pub fn lease_facts(host: &Host, cib: &Cib, status: &StatusReport) -> LeaseFacts {
    let is_exposed = |path: &str| cabling::needs_cluster_network(host, &cabling::servers_of(path));
    LeaseFacts {
        needs_cluster_network: cib.lease_disk().is_some_and(is_exposed),
        ..LeaseFacts::reported(lease_timings(cib), status)
    }
}

/// Token and consensus timeouts of a configuration, in milliseconds, with Corosync's defaults.
fn configured(conf: &CorosyncConf) -> (u64, u64) {
    let number = |key: &str| conf.value("totem", key).and_then(|text| text.parse::<u64>().ok());
    let hosts = u64::try_from(conf.nodes().len()).unwrap_or(u64::MAX);
    let more = hosts.saturating_sub(2).saturating_mul(number("token_coefficient").unwrap_or(650));
    let token_ms = number("token").unwrap_or(3_000).saturating_add(more);
    (token_ms, number("consensus").unwrap_or(token_ms.saturating_mul(12) / 10))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn corosyncs_defaults_grow_with_the_hosts() {
        let node = |id: u32| format!("node {{\n name: h{id}\n nodeid: {id}\n ring0_addr: 10.0.0.{id}\n }}\n");
        let conf = |totem: &str| {
            format!("totem {{\n version: 2\n{totem}}}\nnodelist {{\n{}{}{}}}\n", node(1), node(2), node(3))
        };
        assert_eq!(configured(&conf("").parse().expect("sound")), (3_650, 4_380));
        let own = "token: 1000\ntoken_coefficient: 0\nconsensus: 1200\n";
        assert_eq!(configured(&conf(own).parse().expect("sound")), (1_000, 1_200));
    }
}
