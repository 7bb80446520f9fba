//! Failover budgets: how long it takes until all resources of a lost host run again.

use hafen_analysis::budget::{
    Budget, RecoveryStep, RecoveryStepKind, Tested, TestedStart, Timings, budget, levels_for,
};
use hafen_api::{FenceOutcome, FenceRecord, ProofLevel, StatusReport, lease_timings};
use hafen_cib::Cib;
use hafen_fix::{Fix, Hint};
use hafen_scheduler::{ResourceStatus, resource_statuses};
use hafen_vm_config::virtual_machines;

use crate::cluster::now;
use crate::self_fencing::LeaseFacts;
use crate::selftest::measured::{self, Times};
use crate::{Cluster, DetectionTimes, Failure};

/// Limit of names in the list of resources that stay down.
const NAMES_MAXIMUM: usize = 10;

/// The entry in a budget's `gaps` if losing the host ends quorum.
const ENDS_QUORUM: &str = "the other hosts would have no quorum, so nothing would be recovered";

/// Whether fewer than half of the hosts would be left. With exactly half, Corosync's settings decide.
fn ends_quorum(cib: &Cib, lost: &str) -> bool {
    let hosts = || cib.host_names();
    let is_present = |host: &&str| cib.node_state(host).is_some_and(|state| state.is_member());
    let left = hosts().filter(is_present).filter(|host| *host != lost).count();
    left > 0
        && is_present(&lost)
        && 2 * left < hosts().count()
        && cib.property("no-quorum-policy") != Some("ignore")
}

impl Cluster {
    /// Returns the budget for the loss of each of these hosts. An error in `detection` explains why the detection time is
    /// unknown.
    pub fn budgets(
        &mut self,
        hosts: &[&str],
        detection: Result<DetectionTimes, String>,
    ) -> Result<Vec<Budget>, Failure> {
        let (cib, status) = (self.cib(true)?, self.running()?.brief_status()?);
        Ok(budgets_of(&cib, hosts, &detection, &self.running()?.fence_history(None)?, &status))
    }
}

/// Like [`Cluster::budgets`], for a CIB with its status, the recorded fencings and the daemon's report.
pub(crate) fn budgets_of(
    cib: &Cib,
    hosts: &[&str],
    detection: &Result<DetectionTimes, String>,
    fencings: &[FenceRecord],
    status: &StatusReport,
) -> Vec<Budget> {
    let mut timings = detection.as_ref().map_or_else(
        |_| Timings::default(),
        |&DetectionTimes { token_ms, consensus_ms, quorum_known_ms }| Timings {
            token_ms,
            consensus_ms,
            quorum_known_ms,
            ..Timings::default()
        },
    );
    timings.lease_ms =
        cib.counts_on_lease().then(|| LeaseFacts::reported(lease_timings(cib), status).slowest.takeover_ms());
    // A manually confirmed fencing does not show how long a device takes.
    let by_device = fencings
        .iter()
        .filter(|one| one.outcome == FenceOutcome::Succeeded && one.proof != Some(ProofLevel::Human));
    timings.fencing_seen_ms = by_device
        .filter(|one| began_with_first_level(cib, one))
        .filter_map(|one| Some((one.target.clone(), one.ended_ms?.saturating_sub(one.began_ms))))
        .collect();
    timings.start_seen_ms =
        status.resources.iter().filter_map(|one| Some((one.id.clone(), one.start_took_ms?))).collect();
    timings.tested = tested(cib, measured::detection_ms(detection), fencings, hosts);
    let mut budgets: Vec<Budget> =
        hosts.iter().filter_map(|host| budget(cib, now(), host, &timings)).collect();
    let resources = resource_statuses(cib, now());
    for budget in &mut budgets {
        let is_host = cib.configured_node(&budget.host).is_some_and(|node| node.node_type() != "remote");
        budget.gaps.extend(detection.clone().err().filter(|_| is_host));
        if is_host && ends_quorum(cib, &budget.host) {
            budget.ends_quorum = true;
            budget.recoveries.clear();
            budget.gaps.push(ENDS_QUORUM.to_owned());
        } else {
            budget.gaps.extend(stays_down(&resources, budget));
        }
    }
    budgets
}

/// Whether a fencing went the way that the next one would go. `hafen selftest` also tries the later levels alone.
fn began_with_first_level(cib: &Cib, fencing: &FenceRecord) -> bool {
    let levels = levels_for(cib, &fencing.target);
    let is_first = |id: &str| levels.first().into_iter().flatten().any(|device| device.id() == id);
    fencing.tried.iter().any(|attempt| is_first(&attempt.device))
}

/// Returns what `hafen selftest` has measured that bears on the loss of these hosts.
fn tested(cib: &Cib, detection_ms: u64, fencings: &[FenceRecord], hosts: &[&str]) -> Tested {
    let all = measured::read(cib, detection_ms);
    if all.is_empty() {
        return Tested::default();
    }
    let failovers = hosts.iter().filter_map(|host| {
        let host = cib.configured_node(host)?.uname();
        Some((host.to_owned(), measured::first_failover(cib, &all, fencings, host)?))
    });
    let starts = all.iter().filter_map(|one| match one.times {
        Times::Start { duration_ms } => {
            Some((one.host.clone(), TestedStart { at_ms: one.at_ms, duration_ms }))
        }
        _ => None,
    });
    let vms = virtual_machines(cib).iter().map(|vm| vm.id.clone()).collect();
    Tested { failovers: failovers.collect(), starts: starts.collect(), vms }
}

/// Returns a note on the resources that run only on the lost host and would start nowhere else.
fn stays_down(resources: &[ResourceStatus], budget: &Budget) -> Option<String> {
    let in_clone = |resource: &ResourceStatus| {
        let above = |one: &ResourceStatus| resources.get(one.parent?).cloned();
        std::iter::successors(above(resource), above).any(|parent| parent.is_clone)
    };
    let is_down = |resource: &&ResourceStatus| {
        resource.is_primitive
            && resource.hosts == [budget.host.as_str()]
            && !resource.agent.starts_with("stonith:")
            && !in_clone(resource)
            && !budget.recoveries.iter().any(|one| one.resource == resource.id)
    };
    let down: Vec<&str> = resources.iter().filter(is_down).map(|resource| resource.id.as_str()).collect();
    let (first, more) = down.split_at(down.len().min(NAMES_MAXIMUM));
    let more = if more.is_empty() { String::new() } else { format!(" and {} more", more.len()) };
    (!down.is_empty()).then(|| format!("nothing starts these again: {}{more}", first.join(", ")))
}

/// Returns advice on how to shorten a part of a budget.
#[must_use]
pub fn shortening(part: &RecoveryStep) -> Hint {
    let text = match part.kind {
        RecoveryStepKind::Detection => {
            return Fix::TuneQuorum
                .hint(|command| format!("{command} proposes shorter timings where the links allow them."));
        }
        RecoveryStepKind::Monitor => {
            format!("the {} may be shorter, if no network outage lasts that long.", part.setting)
        }
        RecoveryStepKind::FencingDelay => {
            format!("{} may be shorter, where it still exceeds the device's time.", part.setting)
        }
        RecoveryStepKind::Fencing if part.what == hafen_cib::views::LEASE_DEVICE => {
            "a management card answers sooner. A shorter lease-timeout survives only shorter stalls of the SAN.".to_owned()
        }
        RecoveryStepKind::Fencing if part.seen && part.setting == "stonith-watchdog-timeout" => {
            "a management card answers sooner than a watchdog.".to_owned()
        }
        RecoveryStepKind::Fencing if part.seen => {
            "a faster device, or a shorter power cycle, would help.".to_owned()
        }
        RecoveryStepKind::Fencing => {
            let drill = Fix::RealDrill { host: "HOST".to_owned() };
            return Hint::new(
                format!("it was never seen; {} allows so much. {drill} or `hafen selftest --disruptive` measures it.", part.setting),
                Fix::Drill,
            );
        }
        _ if part.seen => "the agent itself takes so long.".to_owned(),
        _ => format!("it was never seen; {} allows so much.", part.setting),
    };
    text.into()
}

#[cfg(test)]
mod tests {
    use hafen_analysis::budget::{Recovery, RecoveryPath};

    use super::*;

    #[test]
    fn the_second_loss_of_three_ends_quorum() {
        let cib = |third: bool| {
            let xml = format!(
                r#"<cib><configuration><nodes><node id="1" uname="a"/><node id="2" uname="b"/><node id="3" uname="c"/></nodes></configuration>
                <status><node_state id="1" uname="a" in_ccm="true"/><node_state id="2" uname="b" in_ccm="true"/>
                <node_state id="3" uname="c" in_ccm="{third}"/></status></cib>"#
            );
            Cib::parse(&xml).expect("a CIB")
        };
        assert_eq!(
            [ends_quorum(&cib(true), "b"), ends_quorum(&cib(false), "b"), ends_quorum(&cib(false), "c")],
            [false, true, false]
        );
    }

    #[test]
    fn what_stays_down_is_named() {
        let resource = |id: &str, hosts: &[&str], agent: &str| ResourceStatus {
            id: id.into(),
            is_primitive: true,
            hosts: hosts.iter().map(|host| (*host).to_owned()).collect(),
            agent: agent.into(),
            ..ResourceStatus::default()
        };
        let dummy = "ocf:pacemaker:Dummy";
        let all = [
            resource("d1", &["host2"], dummy),
            resource("d2", &["host1"], dummy),
            resource("power", &["host2"], "stonith:fence_x"),
        ];
        let mut budget = Budget { host: "host2".into(), ..Budget::default() };
        assert_eq!(stays_down(&all, &budget).as_deref(), Some("nothing starts these again: d1"));
        let (expected, worst) = (RecoveryPath::default(), RecoveryPath::default());
        budget.recoveries.push(Recovery { resource: "d1".into(), host: "host1".into(), expected, worst });
        assert_eq!(stays_down(&all, &budget), None);
    }
}
