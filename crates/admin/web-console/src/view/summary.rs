//! The cluster's fencing and storage, summed up for the overview.

use hafen_api::{FenceOutcome, ProofLevel};
use hafen_cib::Cib;
use hafen_operations::{ClusterSnapshot, is_fence_device, pool_spaces};
use hafen_site_config::{PoolKind, Site};
use serde::Serialize;
use utoipa::ToSchema;

use super::problems::failed_devices_of;

/// With fewer hosts, none has a majority after a loss, so a watchdog alone does not count as fencing.
const WATCHDOG_HOSTS_MINIMUM: usize = 3;

/// The state of fencing.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct FencingCoverage {
    is_enabled: bool,
    /// The number of hosts that have a watchdog, a lease, or an enabled fence device without a failure.
    covered: usize,
    /// The devices whose monitor, start or last use has failed.
    failed_devices: Vec<String>,
    /// When a device last fenced a host, in a drill or after a failure.
    last_fenced_ms: Option<u64>,
    /// The lease disk and its state, as a sentence.
    #[serde(skip_serializing_if = "Option::is_none")]
    lease: Option<String>,
}

/// A pool of the site file.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct PoolUsage {
    name: String,
    /// The sizes are `null` until the pool has been measured.
    size_mib: Option<u64>,
    free_mib: Option<u64>,
    /// The usage at which the pool counts as nearly full.
    warn_percent: u64,
    is_replicated: bool,
}

/// Returns `None` for a user who may not read the configuration.
pub(super) fn fencing(snapshot: &ClusterSnapshot, cib: &Cib) -> Option<FencingCoverage> {
    cib.configured_nodes().next()?;
    let hosts = &snapshot.status.hosts;
    let broken = snapshot.resources.iter().filter(|one| {
        is_fence_device(one)
            && (one.has_failed || one.hosts.is_empty() && snapshot.failures_of(one).next().is_some())
    });
    let mut failed: Vec<String> = broken.map(|one| one.name.clone()).collect();
    failed.extend(
        failed_devices_of(snapshot).into_iter().map(|one| one.device).filter(|id| cib.resource(id).is_some()),
    );
    failed.sort();
    failed.dedup();
    let working: Vec<_> = cib
        .fencing_devices()
        .filter(|one| one.is_enabled() && !failed.iter().any(|id| id == one.id()))
        .collect();
    let has_watchdog = cib.property_timeout_ms("stonith-watchdog-timeout") > 0
        && hosts.len() >= WATCHDOG_HOSTS_MINIMUM
        || cib.counts_on_lease();
    let covered =
        hosts.iter().filter(|host| has_watchdog || working.iter().any(|one| one.may_target(&host.name)));
    let last = snapshot.fencings.iter().rfind(|one| {
        one.outcome == FenceOutcome::Succeeded && one.proof != Some(ProofLevel::Human) && one.action != "on"
    });
    Some(FencingCoverage {
        is_enabled: cib.property_boolean("stonith-enabled"),
        covered: covered.count(),
        failed_devices: failed,
        last_fenced_ms: last.map(|one| one.ended_ms.unwrap_or(one.began_ms)),
        lease: hafen_operations::lease_summary(&snapshot.status),
    })
}

pub(super) fn pools(snapshot: &ClusterSnapshot, cib: &Cib) -> Vec<PoolUsage> {
    let (site, spaces) =
        (Site::stored(cib).ok().flatten().unwrap_or_default(), pool_spaces(&snapshot.status));
    let views = site.pools.iter().map(|(name, pool)| PoolUsage {
        name: name.clone(),
        size_mib: spaces.get(name).map(|space| space.size_mib),
        free_mib: spaces.get(name).map(|space| space.free_mib),
        warn_percent: pool.warn_percent,
        is_replicated: matches!(pool.kind, PoolKind::Drbd { .. }),
    });
    views.collect()
}
