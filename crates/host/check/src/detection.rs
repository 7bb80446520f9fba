//! The timeouts after which Corosync detects the loss of a host.

use hafen_api::{StatusReport, lease_timings};
use hafen_cib::Cib;
use hafen_membership::timing::timeouts_ms_of;
use hafen_operations::DetectionTimes;
use hafen_operations::self_fencing::{LeaseFacts, RingFacts};
use hafen_protocol::quorum::known_after_ms;
use hafen_site_apply::cabling;
use hafen_system::corosync_conf::CorosyncConf;
use hafen_system::{Host, HostError};

/// Returns the timeouts of the running Corosync, falling back to those in corosync.conf.
pub fn of(host: &Host) -> Result<DetectionTimes, HostError> {
    let conf = host.corosync_conf()?;
    let (token_ms, consensus_ms) = timeouts_ms_of(&conf);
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
    let (token_ms, consensus_ms) = timeouts_ms_of(conf);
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
