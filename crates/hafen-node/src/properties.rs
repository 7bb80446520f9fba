//! Cluster properties that a node itself obeys.

use std::collections::{BTreeMap, BTreeSet};

use hafen_cib::Cib;
use hafen_cib::views::{Resource, ResourceKind};
use hafen_protocol::message::ProofLevel;
use hafen_scheduler::bundles::{self, Inside, Replica};
use hafen_scheduler::joined::{self, Connection};

use crate::driver::DriverSettings;

/// The properties that are looked at with every input, read once for each state of the configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Properties {
    /// `no-quorum-policy`.
    pub no_quorum_policy: Option<String>,
    /// See [`watchdog_device_timeout_ms`].
    pub watchdog_device_timeout_ms: u64,
    /// `stonith-watchdog-timeout`; a negative one counts for nobody.
    pub watchdog_timeout_ms: i64,
    /// `daemon-restart-timeout`, where it is configured.
    pub daemon_restart_timeout_ms: Option<u64>,
    /// Whether hosts are fenced.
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
    /// See [`patient_without_quorum`].
    pub patient_without_quorum: bool,
    /// The remote nodes that have joined and have a connection, and the nodes of bundles, by name.
    pub remotes: BTreeMap<String, Remote>,
    /// The replicas of bundles.
    pub replicas: Vec<Replica>,
}

/// A node without a cluster stack.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Remote {
    pub connection: Connection,
    /// The SHA-256 of its certificate. A bundle's node has none.
    pub certificate: String,
    /// Of a bundle's node: the one resource that it runs.
    pub primitive: Option<String>,
}

const RETRY_PAUSE_MINIMUM_MS: u64 = 1_000;

/// The managed resources outside of clones that have a `retry-pause` and are meant to run. An `on-fail` that keeps them down wins.
fn retry_pauses_ms(cib: &Cib) -> BTreeMap<String, u64> {
    let pause = |resource: Resource<'_>| {
        let pause_ms = hafen_scheduler::score::parse_milliseconds(resource.meta(hafen_vm::RETRY_PAUSE)?)?;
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
    /// Whether hosts go on without quorum as they do with it.
    pub(crate) fn ignores_quorum(&self) -> bool {
        self.no_quorum_policy.as_deref() == Some("ignore")
    }

    /// What a configuration says.
    pub(crate) fn of(cib: &Cib) -> Properties {
        let restart_timeout = cib.configured_property("daemon-restart-timeout");
        let replicas = bundles::replicas(cib);
        Properties {
            no_quorum_policy: cib.property("no-quorum-policy").map(str::to_owned),
            watchdog_device_timeout_ms: watchdog_device_timeout_ms(cib),
            watchdog_timeout_ms: cib.property_timeout_ms("stonith-watchdog-timeout"),
            daemon_restart_timeout_ms: restart_timeout
                .map(|_| cib.property_duration_ms("daemon-restart-timeout")),
            fencing_enabled: cib.property_boolean("stonith-enabled"),
            startup_fencing: cib.property_boolean("startup-fencing"),
            startup_probes: cib.property_boolean("enable-startup-probes"),
            confined: confined(cib),
            proof_minimum: proof_minimum(cib),
            retry_pauses_ms: retry_pauses_ms(cib),
            start_failure_is_fatal: cib.property_boolean("start-failure-is-fatal"),
            watchdog_to_note: watchdog_to_note(cib),
            patient_without_quorum: patient_without_quorum(cib),
            remotes: remotes(cib, &replicas),
            replicas,
        }
    }
}

/// The outermost resources whose `resource-discovery` a location constraint limits. `None`: a pattern, set or tag may mean any.
fn confined(cib: &Cib) -> Option<BTreeSet<String>> {
    let constraints = cib.constraints().into_iter().flat_map(|section| section.children());
    let limiting =
        constraints.filter(|one| one.attribute("resource-discovery").is_some_and(|mode| mode != "always"));
    let outermost = |id: &str| std::iter::successors(cib.resource(id), |inner| inner.parent()).last();
    limiting.map(|one| Some(outermost(one.attribute("rsc")?)?.id().to_owned())).collect()
}

fn remotes(cib: &Cib, replicas: &[Replica]) -> BTreeMap<String, Remote> {
    let certificates = joined::certificates(cib);
    let mut connections = if certificates.is_empty() { BTreeMap::new() } else { joined::connections(cib) };
    let both = |(name, certificate): (String, String)| {
        connections
            .remove(&name)
            .map(|connection| (name, Remote { connection, certificate, primitive: None }))
    };
    let inside = |replica: &Replica| {
        let Inside { node, primitive } = replica.inside.clone()?;
        let connection = Connection { machine: Some(replica.container.clone()), ..Connection::default() };
        Some((node, Remote { connection, certificate: String::new(), primitive: Some(primitive) }))
    };
    certificates.into_iter().filter_map(both).chain(replicas.iter().filter_map(inside)).collect()
}

/// What a driver of plans obeys; its transition and name are the caller's.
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

/// How long the coordinator goes at most without planning again, in milliseconds: `cluster-recheck-interval`, or its
/// default where that is 0.
pub(crate) fn recheck_interval_ms(cib: &Cib) -> u64 {
    match cib.property_duration_ms("cluster-recheck-interval") {
        0 => 15 * 60 * 1000,
        interval_ms => interval_ms,
    }
}

/// From which load on a host is busy, in percent of a core (`load-threshold`); 0: never.
pub(crate) fn load_threshold_percent(cib: &Cib) -> u64 {
    cib.property("load-threshold").and_then(|value| value.trim_end_matches('%').parse().ok()).unwrap_or(0)
}

/// Which proof is enough to free what a fenced host ran.
fn proof_minimum(cib: &Cib) -> ProofLevel {
    match cib.property("fencing-proof-minimum") {
        Some("off-verified") => ProofLevel::OffVerified,
        Some("agent-reported") => ProofLevel::AgentReported,
        Some("human") => ProofLevel::Human,
        _ => ProofLevel::None,
    }
}

/// Whether a host that has lost quorum may take its time to stop what it runs: only a fence device, or a person, frees that for others.
/// A watchdog does not wait, and with `ignore` hosts without quorum recover what the others ran.
fn patient_without_quorum(cib: &Cib) -> bool {
    let ignores = cib.property("no-quorum-policy") == Some("ignore");
    cib.property_boolean("stonith-enabled") && watchdog_device_timeout_ms(cib) == 0 && !ignores
}

/// What `have-watchdog` must say, where it says something else: without it, and without a fence device, the scheduler
/// starts and stops nothing.
fn watchdog_to_note(cib: &Cib) -> Option<bool> {
    let counted_on = watchdog_device_timeout_ms(cib) > 0;
    (cib.property_boolean("have-watchdog") != counted_on).then_some(counted_on)
}

/// How long a host's watchdog waits after it was last fed, in milliseconds (`watchdog-timeout`); 0 where no watchdog is
/// counted on, because `stonith-watchdog-timeout` is 0.
fn watchdog_device_timeout_ms(cib: &Cib) -> u64 {
    match cib.property_timeout_ms("stonith-watchdog-timeout") {
        0 => 0,
        _ => cib.property_duration_ms("watchdog-timeout"),
    }
}

/// The longest timeout of a host's watchdog device that is short enough, in milliseconds: within `stonith-watchdog-timeout` a
/// daemon may be away for its time, and then the device counts down. The configured `watchdog-timeout` is taken as it is, as long
/// as it is shorter than that: `hafen check` tells where the sum does not fit.
pub(crate) fn watchdog_limit_ms(properties: &Properties, daemon_restart_timeout_ms: u64) -> u64 {
    let Ok(assumed_ms) = u64::try_from(properties.watchdog_timeout_ms) else { return u64::MAX };
    let latest_ms = assumed_ms.saturating_sub(1);
    let left_ms = latest_ms.saturating_sub(daemon_restart_timeout_ms);
    left_ms.max(properties.watchdog_device_timeout_ms).min(latest_ms)
}

#[cfg(test)]
mod tests {
    use super::*;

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
        // The device is to wait 5 s, and the daemon may be away for 20 s.
        for (timeout, limit_ms) in [("60s", 39_999), ("10s", 5_000), ("5s", 4_999), ("-1", u64::MAX)] {
            assert_eq!(watchdog_limit_ms(&Properties::of(&cib(timeout)), 20_000), limit_ms, "{timeout}");
        }
    }
}
