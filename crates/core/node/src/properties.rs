//! The cluster properties that the node itself applies, outside the scheduler.

use std::collections::{BTreeMap, BTreeSet};

use hafen_api::ProofLevel;
use hafen_cib::Cib;
use hafen_cib::views::{Resource, ResourceKind};
use hafen_protocol::handover;
use hafen_scheduler::bundles::{self, BundleReplica, ContainerContents};
use hafen_scheduler::joined::{self, Connection};

use crate::driver::DriverSettings;

/// The properties that are needed for every input, cached for each version of the configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Properties {
    /// `no-quorum-policy`.
    pub no_quorum_policy: Option<String>,
    /// See [`watchdog_device_timeout_ms`].
    pub watchdog_device_timeout_ms: u64,
    /// `stonith-watchdog-timeout`. With a negative value, no host is fenced by its watchdog.
    pub watchdog_timeout_ms: i64,
    /// Whether a lease disk is configured, and fencing is on.
    pub has_lease: bool,
    /// The settings with which the hosts take their leases.
    pub lease: Option<hafen_api::lease::Settings>,
    /// `daemon-restart-timeout`, if it is configured.
    pub daemon_restart_timeout_ms: Option<u64>,
    /// Whether a resource migrates with an agent that does not leave it paused on the target.
    pub arrivals_run_at_once: bool,
    /// `stonith-enabled`.
    pub fencing_enabled: bool,
    /// `startup-fencing`.
    pub startup_fencing: bool,
    /// `enable-startup-probes`.
    pub startup_probes: bool,
    /// See [`confined`].
    pub confined: Option<BTreeSet<String>>,
    /// See [`proof_minimum`].
    pub proof_minimum: ProofLevel,
    /// The `retry-pause` of each resource that is retried, in milliseconds.
    pub(crate) retry_pauses_ms: BTreeMap<String, u64>,
    /// `start-failure-is-fatal`.
    pub start_failure_is_fatal: bool,
    /// See [`watchdog_to_note`].
    pub watchdog_to_note: Option<bool>,
    /// See [`waits_long_without_quorum`].
    pub waits_long_without_quorum: bool,
    /// The remote nodes that have joined and have a connection, and the nodes of bundles, by name.
    pub remotes: BTreeMap<String, Remote>,
    /// The replicas of bundles.
    pub replicas: Vec<BundleReplica>,
}

/// A remote node or guest node, which has no cluster stack.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Remote {
    pub connection: Connection,
    /// The SHA-256 of its certificate. A bundle's node has none.
    pub certificate: String,
    /// The only resource that a bundle's node runs. `None` for other nodes.
    pub primitive: Option<String>,
}

const RETRY_PAUSE_MINIMUM_MS: u64 = 1_000;
/// The shortest time for which a report lets the watchdog be fed. With less, a healthy daemon could not keep up.
const WATCHDOG_RESTART_MINIMUM_MS: u64 = 1_000;

/// The managed resources outside of clones that have a `retry-pause` and are meant to run. An `on-fail` that keeps them down wins.
fn retry_pauses_ms(cib: &Cib) -> BTreeMap<String, u64> {
    let pause = |resource: Resource<'_>| {
        let pause_ms =
            hafen_scheduler::score::parse_milliseconds(resource.meta(hafen_vm_config::RETRY_PAUSE)?)?;
        let mut parents = std::iter::successors(resource.parent(), |one| one.parent());
        let mut operations = resource.operations().into_iter().filter(|one| one.name() != "stop");
        let is_retried = pause_ms > 0
            && parents.all(|parent| parent.kind() == ResourceKind::Group)
            && !resource.meta("target-role").is_some_and(|role| role.eq_ignore_ascii_case("Stopped"))
            && resource.meta_boolean("is-managed")
            && !resource.meta_boolean("maintenance")
            && !operations.any(|one| matches!(one.option("on-fail"), Some("stop" | "block" | "standby")));
        is_retried.then(|| (resource.id().to_owned(), pause_ms.max(RETRY_PAUSE_MINIMUM_MS)))
    };
    if cib.property_boolean("maintenance-mode") {
        BTreeMap::new()
    } else {
        cib.primitives().filter_map(pause).collect()
    }
}

impl Properties {
    /// Whether `no-quorum-policy` is `ignore`.
    pub(crate) fn ignores_quorum(&self) -> bool {
        self.no_quorum_policy.as_deref() == Some("ignore")
    }

    pub(crate) fn of(cib: &Cib) -> Properties {
        let restart_timeout = cib.configured_property("daemon-restart-timeout");
        let replicas = bundles::replicas(cib);
        Properties {
            no_quorum_policy: cib.property("no-quorum-policy").map(str::to_owned),
            watchdog_device_timeout_ms: watchdog_device_timeout_ms(cib),
            watchdog_timeout_ms: cib.property_timeout_ms("stonith-watchdog-timeout"),
            has_lease: cib.has_lease(),
            lease: hafen_api::lease_settings(cib),
            daemon_restart_timeout_ms: restart_timeout
                .map(|_| cib.property_duration_ms("daemon-restart-timeout")),
            arrivals_run_at_once: cib.primitives().any(|one| {
                !handover::is_kept_by(Some(one.provider()), one.agent_type())
                    && one.meta_boolean("allow-migrate")
            }),
            fencing_enabled: cib.property_boolean("stonith-enabled"),
            startup_fencing: cib.property_boolean("startup-fencing"),
            startup_probes: cib.property_boolean("enable-startup-probes"),
            confined: confined(cib),
            proof_minimum: proof_minimum(cib),
            retry_pauses_ms: retry_pauses_ms(cib),
            start_failure_is_fatal: cib.property_boolean("start-failure-is-fatal"),
            watchdog_to_note: watchdog_to_note(cib),
            waits_long_without_quorum: waits_long_without_quorum(cib),
            remotes: remotes(cib, &replicas),
            replicas,
        }
    }
}

/// Returns the top-level resources whose `resource-discovery` a location constraint limits. `None` if such a constraint uses a
/// pattern, set or tag, which may match any resource.
fn confined(cib: &Cib) -> Option<BTreeSet<String>> {
    let constraints = cib.constraints().into_iter().flat_map(|section| section.children());
    let limiting =
        constraints.filter(|one| one.attribute("resource-discovery").is_some_and(|mode| mode != "always"));
    let outermost = |id: &str| std::iter::successors(cib.resource(id), |inner| inner.parent()).last();
    limiting.map(|one| Some(outermost(one.attribute("rsc")?)?.id().to_owned())).collect()
}

fn remotes(cib: &Cib, replicas: &[BundleReplica]) -> BTreeMap<String, Remote> {
    let certificates = joined::certificates(cib);
    let mut connections = if certificates.is_empty() { BTreeMap::new() } else { joined::connections(cib) };
    let both = |(name, certificate): (String, String)| {
        connections
            .remove(&name)
            .map(|connection| (name, Remote { connection, certificate, primitive: None }))
    };
    let inside = |replica: &BundleReplica| {
        let ContainerContents { node, primitive } = replica.inside.clone()?;
        let connection = Connection { vm: Some(replica.container.clone()), ..Connection::default() };
        Some((node, Remote { connection, certificate: String::new(), primitive: Some(primitive) }))
    };
    certificates.into_iter().filter_map(both).chain(replicas.iter().filter_map(inside)).collect()
}

/// Returns the configured limits of a plan's driver. The caller fills in the transition number and UUID.
pub(crate) fn driver_settings(cib: &Cib) -> DriverSettings {
    let number =
        |name: &str, default: i64| cib.property(name).and_then(|value| value.parse().ok()).unwrap_or(default);
    DriverSettings {
        cluster_delay_ms: cib.property_duration_ms("cluster-delay"),
        batch_limit: number("batch-limit", 0),
        node_action_limit: number("node-action-limit", 0),
        migration_limit: Some(number("migration-limit", -1)).filter(|limit| *limit > 0).unwrap_or(-1),
        ..DriverSettings::default()
    }
}

/// Returns `cluster-recheck-interval` in milliseconds, or its default if it is 0. This is the longest time between two plans.
pub(crate) fn recheck_interval_ms(cib: &Cib) -> u64 {
    match cib.property_duration_ms("cluster-recheck-interval") {
        0 => 15 * 60 * 1000,
        interval_ms => interval_ms,
    }
}

/// Returns the load from which a host counts as busy (`load-threshold`), in percent of a core. 0 disables this.
pub(crate) fn load_threshold_percent(cib: &Cib) -> u64 {
    cib.property("load-threshold").and_then(|value| value.trim_end_matches('%').parse().ok()).unwrap_or(0)
}

/// Returns the weakest proof of fencing that releases a host's resources (`fencing-proof-minimum`).
fn proof_minimum(cib: &Cib) -> ProofLevel {
    match cib.property("fencing-proof-minimum") {
        Some("off-verified") => ProofLevel::OffVerified,
        Some("agent-reported") => ProofLevel::AgentReported,
        Some("human") => ProofLevel::Human,
        _ => ProofLevel::None,
    }
}

/// Whether a host that has lost quorum may delay its stops, because only a fence device or an operator releases its resources. A
/// watchdog does not wait, and with `ignore`, hosts without quorum recover the resources of the others.
fn waits_long_without_quorum(cib: &Cib) -> bool {
    let ignores = cib.property("no-quorum-policy") == Some("ignore");
    cib.property_boolean("stonith-enabled") && watchdog_device_timeout_ms(cib) == 0 && !ignores
}

/// Returns the value that `have-watchdog` needs, or `None` if it is correct. Without that property and without a fence device,
/// the scheduler starts and stops nothing.
fn watchdog_to_note(cib: &Cib) -> Option<bool> {
    let counted_on = watchdog_device_timeout_ms(cib) > 0 || cib.has_lease();
    (cib.property_boolean("have-watchdog") != counted_on).then_some(counted_on)
}

/// Returns the timeout of a host's watchdog device (`watchdog-timeout`), in milliseconds. It is 0 if watchdog fencing is off,
/// because `stonith-watchdog-timeout` is 0.
fn watchdog_device_timeout_ms(cib: &Cib) -> u64 {
    match cib.property_timeout_ms("stonith-watchdog-timeout") {
        0 => 0,
        _ => cib.property_duration_ms("watchdog-timeout"),
    }
}

/// Returns the longest safe timeout of a host's watchdog device, in milliseconds. It must fit into `stonith-watchdog-timeout`
/// together with `daemon-restart-timeout`, since the device counts down only after that. The configured `watchdog-timeout` is
/// always accepted if it is shorter than `stonith-watchdog-timeout`, and `hafen check` reports a sum that does not fit.
pub(crate) fn watchdog_limit_ms(properties: &Properties, daemon_restart_timeout_ms: u64) -> u64 {
    let Ok(assumed_ms) = u64::try_from(properties.watchdog_timeout_ms) else { return u64::MAX };
    let latest_ms = assumed_ms.saturating_sub(1);
    let left_ms = latest_ms.saturating_sub(daemon_restart_timeout_ms);
    left_ms.max(properties.watchdog_device_timeout_ms).min(latest_ms)
}

/// Returns how long a host's watchdog is fed without a report, in milliseconds: the property `daemon-restart-timeout`, or else the
/// daemon's setting. A property that does not fit into `stonith-watchdog-timeout` can only shorten the time.
pub(crate) fn watchdog_restart_ms(properties: &Properties, setting_ms: u64) -> u64 {
    let wanted_ms = properties.daemon_restart_timeout_ms.unwrap_or(setting_ms);
    let reset_ms = wanted_ms.saturating_add(properties.watchdog_device_timeout_ms);
    let is_late =
        u64::try_from(properties.watchdog_timeout_ms).is_ok_and(|assumed_ms| reset_ms >= assumed_ms);
    let restart_ms = if is_late { wanted_ms.min(setting_ms) } else { wanted_ms };
    restart_ms.max(WATCHDOG_RESTART_MINIMUM_MS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_watchdog_is_fed_for_the_restart_timeout_if_the_others_wait_that_long() {
        let fed_ms = |restart: &str, wait: &str| {
            let xml =
                "<cib><configuration><crm_config/><nodes/><resources/><constraints/></configuration></cib>";
            let mut cib = Cib::parse(xml).expect("a CIB");
            cib.set_property("daemon-restart-timeout", restart);
            cib.set_property("stonith-watchdog-timeout", wait);
            watchdog_restart_ms(&Properties::of(&cib), 20_000)
        };
        assert_eq!([fed_ms("3s", "10s"), fed_ms("60s", "90s")], [3_000, 60_000]);
        assert_eq!([fed_ms("60s", "65s"), fed_ms("0s", "10s")], [20_000, 1_000]);
    }

    #[test]
    fn a_watchdog_device_has_to_reset_before_the_others_take_the_host_for_reset() {
        let cib = |timeout: &str| {
            let pair = format!("<nvpair id=\"a\" name=\"stonith-watchdog-timeout\" value=\"{timeout}\"/>");
            let options = format!(
                "<crm_config><cluster_property_set id=\"o\">{pair}</cluster_property_set></crm_config>"
            );
            let xml = format!(
                "<cib><configuration>{options}<nodes/><resources/><constraints/></configuration></cib>"
            );
            Cib::parse(&xml).expect("a CIB")
        };
        // The device's timeout is 5 s, and the daemon may be away for 20 s.
        for (timeout, limit_ms) in [("60s", 39_999), ("10s", 5_000), ("5s", 4_999), ("-1", u64::MAX)] {
            assert_eq!(watchdog_limit_ms(&Properties::of(&cib(timeout)), 20_000), limit_ms, "{timeout}");
        }
    }
}
