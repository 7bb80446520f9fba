//! The forecast for each VM if its host fails.

use std::collections::BTreeMap;

use hafen_analysis::budget::{Budget, Recovery, RecoveryStepKind};
use hafen_analysis::capacity::MEMORY;
use hafen_analysis::{Blocker, ForecastOutcome, Gap, forecast, protection};
use hafen_cib::Cib;
use hafen_scheduler::{ResourceStatus, resource_statuses};
use hafen_vm_config::virtual_machines;

use crate::budgets::budgets_of;
use crate::cluster::now;
use crate::{Cluster, Failure, GetDetectionTimes, vm_sizes};

/// Limit of the causes in the reason why a VM cannot restart.
const CAUSES_MAXIMUM: usize = 3;

/// The outcome of one host's failure, and the memory that the host needs for the failures of others.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostFailover {
    pub host: String,
    /// The memory of the VMs that this host gets in the worst failure of another.
    pub reserved_mib: u64,
    pub vms: Vec<VmFailover>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VmFailover {
    pub name: String,
    /// The restart, or the reason why the VM is not protected.
    pub restart: Result<VmRestart, String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VmRestart {
    pub target: String,
    /// The time from the failure until the VM has started. `None` if the time to detect the failure is unknown.
    pub expected_ms: Option<u64>,
    /// Whether the fencing and the start were measured before. Otherwise the time includes their timeouts.
    pub is_measured: bool,
    /// The memory that the target would lack. The cluster starts VMs there anyway unless it places them by size.
    pub lacks_mib: u64,
}

impl Cluster {
    /// Plans the failure of each host that runs a VM. Takes one plan for each such host, and another if a VM would stay down.
    pub fn failovers(&mut self) -> Result<Vec<HostFailover>, Failure> {
        let status = self.running()?.status()?;
        let detection = self.read(&status.host, &GetDetectionTimes {}).map_err(|why| why.to_string());
        let (cib, fencings) = (self.cib(true)?, self.running()?.fence_history(None)?);
        let hosts: Vec<&str> = status.hosts.iter().map(|host| host.name.as_str()).collect();
        let budgets = |lost: &[&str]| budgets_of(&cib, lost, &detection, &fencings, &status);
        Ok(Planner::new(&cib, detection.is_ok()).all(&hosts, budgets))
    }
}

struct Planner<'c> {
    cib: &'c Cib,
    gaps: Vec<Gap>,
    /// The active VMs, each with its memory in MiB.
    vms: Vec<(ResourceStatus, u64)>,
    knows_detection: bool,
}

impl<'c> Planner<'c> {
    fn new(cib: &'c Cib, knows_detection: bool) -> Self {
        let sizes: BTreeMap<String, u64> = virtual_machines(cib)
            .iter()
            .map(|vm| (vm.id.clone(), vm_sizes(cib, vm).0.unwrap_or(0)))
            .collect();
        let active =
            resource_statuses(cib, now()).into_iter().filter(|one| one.is_primitive && !one.hosts.is_empty());
        let vms = active.filter_map(|one| sizes.get(&one.name).map(|mib| (one, *mib))).collect();
        Self { cib, gaps: protection(cib, now()), vms, knows_detection }
    }

    fn on<'a>(&'a self, host: &'a str) -> impl Iterator<Item = &'a (ResourceStatus, u64)> {
        self.vms.iter().filter(move |(vm, _)| vm.hosts.iter().any(|on| on == host))
    }

    fn all(&self, hosts: &[&str], budgets: impl FnOnce(&[&str]) -> Vec<Budget>) -> Vec<HostFailover> {
        let loaded: Vec<&str> = hosts.iter().copied().filter(|host| self.on(host).next().is_some()).collect();
        let mut reserved: BTreeMap<String, u64> = BTreeMap::new();
        let mut outcomes = BTreeMap::new();
        for budget in budgets(&loaded) {
            let (vms, arriving) = self.after_loss(&budget);
            for (target, mib) in arriving {
                let worst = reserved.entry(target).or_default();
                *worst = mib.max(*worst);
            }
            outcomes.insert(budget.host, vms);
        }
        let failover = |host: &&str| HostFailover {
            host: (*host).to_owned(),
            reserved_mib: reserved.get(*host).copied().unwrap_or(0),
            vms: outcomes.remove(*host).unwrap_or_default(),
        };
        hosts.iter().map(failover).collect()
    }

    /// Returns the outcome for the VMs of a lost host, and the memory that arrives on each other host.
    fn after_loss(&self, budget: &Budget) -> (Vec<VmFailover>, BTreeMap<String, u64>) {
        let host = budget.host.as_str();
        let obstacle = self.obstacle(budget);
        let (mut vms, mut arriving, mut fates) = (Vec::new(), BTreeMap::<String, u64>::new(), None);
        for (vm, mib) in self.on(host) {
            let restart = match (&obstacle, budget.recoveries.iter().find(|one| one.resource == vm.id)) {
                _ if vm.is_unmanaged => Err(format!("HA is paused for {}", vm.id)),
                (Some(why), _) => Err(why.clone()),
                (None, Some(recovery)) => {
                    *arriving.entry(recovery.host.clone()).or_default() += mib;
                    Ok(self.restart(recovery))
                }
                (None, None) => {
                    let fates =
                        fates.get_or_insert_with(|| forecast(self.cib, now(), &[host.to_owned()]).resources);
                    let fate = fates.iter().find(|one| one.resource == vm.name && one.from == host);
                    Err(why_not(fate.map(|one| &one.fate), host))
                }
            };
            vms.push(VmFailover { name: vm.id.clone(), restart });
        }
        let lacks: BTreeMap<&String, u64> =
            arriving.iter().map(|(target, mib)| (target, self.lacks_mib(target, *mib))).collect();
        for restart in vms.iter_mut().filter_map(|vm| vm.restart.as_mut().ok()) {
            restart.lacks_mib = lacks.get(&restart.target).copied().unwrap_or(0);
        }
        (vms, arriving)
    }

    /// Returns the reason, if no VM of a lost host would be recovered safely.
    fn obstacle(&self, budget: &Budget) -> Option<String> {
        let host = &budget.host;
        if budget.ends_quorum {
            Some(format!("The other hosts would have no quorum without {host}"))
        } else if !self.cib.property_boolean("stonith-enabled") {
            Some("Fencing is disabled, so a restart could run the VM twice".to_owned())
        } else {
            let is_unfenced = self.gaps.iter().any(|gap| gap.prevents_fencing(host));
            is_unfenced.then(|| format!("No working fence device can fence {host}"))
        }
    }

    fn restart(&self, recovery: &Recovery) -> VmRestart {
        let is_limit = |kind| !matches!(kind, RecoveryStepKind::Detection | RecoveryStepKind::FencingDelay);
        VmRestart {
            target: recovery.host.clone(),
            expected_ms: self.knows_detection.then_some(recovery.expected.total_ms),
            is_measured: recovery.expected.parts.iter().all(|part| part.seen || !is_limit(part.kind)),
            lacks_mib: 0,
        }
    }

    fn lacks_mib(&self, host: &str, arriving_mib: u64) -> u64 {
        let capacity = || self.cib.configured_node(host)?.utilization().get(MEMORY)?.parse::<u64>().ok();
        let allocated: u64 = self.on(host).map(|(_, mib)| mib).sum();
        capacity().map_or(0, |capacity| (allocated + arriving_mib).saturating_sub(capacity))
    }
}

fn why_not(fate: Option<&ForecastOutcome>, lost: &str) -> String {
    match fate {
        Some(ForecastOutcome::Nowhere { reasons }) => {
            let others = reasons.iter().filter(|one| one.host.as_deref() != Some(lost));
            let causes: Vec<String> = others.take(CAUSES_MAXIMUM).map(cause).collect();
            if causes.is_empty() {
                return "No other host can run the VM".to_owned();
            }
            format!("No other host can run the VM ({})", causes.join("; "))
        }
        Some(ForecastOutcome::Waits { host, reason }) => {
            format!("The start on {host} would be blocked ({reason})")
        }
        Some(ForecastOutcome::GoesOnWithout { hosts }) => {
            format!("Only the instances on {} would keep running", crate::names(hosts))
        }
        Some(ForecastOutcome::Starts { .. }) | None => "The cluster plans no restart of the VM".to_owned(),
    }
}

fn cause(blocker: &Blocker) -> String {
    blocker
        .host
        .as_ref()
        .map_or_else(|| blocker.reason.clone(), |host| format!("on {host}, {}", blocker.reason))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::DetectionTimes;

    /// Plans for the hosts `a`, `b` and `c`, of which `members` are up. All resources run on `a`.
    fn failovers(text: &str, members: &[&str]) -> Vec<HostFailover> {
        let mut cib = Cib::new();
        let text = format!("node 1: a\nnode 2: b utilization hv_memory=1024\nnode 3: c\n{text}");
        crate::rewriting::replace(&mut cib, &[], &text).expect("it fits");
        let state = |(id, name): (u8, &str)| {
            let (operation, rc) = if name == "a" { ("start", 0) } else { ("monitor", 7) };
            let key = format!("1:1:{rc}:00000000-0000-0000-0000-000000000001");
            let history = cib.primitives().map(|one| {
                let (id, agent) = (one.id(), one.element());
                let [class, kind] = ["class", "type"].map(|name| agent.attribute(name).unwrap_or_default());
                let provider = if class == "ocf" { r#"provider="hafen""# } else { "" };
                format!(
                    r#"<lrm_resource id="{id}" class="{class}" {provider} type="{kind}"><lrm_rsc_op id="{id}_last_0" exec-time="2000"
                    operation_key="{id}_{operation}_0" operation="{operation}" call-id="2" rc-code="{rc}" op-status="0" interval="0"
                    transition-key="{key}" transition-magic="0:{rc};{key}"/></lrm_resource>"#
                )
            });
            match members.contains(&name) {
                true => format!(
                    r#"<node_state id="{id}" uname="{name}" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="{id}">
                    <lrm_resources>{}</lrm_resources></lrm></node_state>"#,
                    history.collect::<String>()
                ),
                false => format!(
                    r#"<node_state id="{id}" uname="{name}" in_ccm="false" crmd="offline" join="down" expected="down"/>"#
                ),
            }
        };
        let xml = format!(
            r#"<cib validate-with="pacemaker-4.0" admin_epoch="0" epoch="1" num_updates="0" have-quorum="1" dc-uuid="2">{}<status>{}</status></cib>"#,
            cib.configuration().expect("a configuration").to_xml(),
            [(1, "a"), (2, "b"), (3, "c")].map(state).concat()
        );
        let cib = Cib::parse(&xml).expect("a CIB");
        let detection = Ok(DetectionTimes { token_ms: 3_000, consensus_ms: 4_000, quorum_known_ms: 0 });
        Planner::new(&cib, true).all(&["a", "b", "c"], |lost| {
            budgets_of(&cib, lost, &detection, &[], &hafen_api::StatusReport::default())
        })
    }

    const VMS: &str = "primitive web ocf:hafen:libvirt utilization hv_memory=1536
primitive tied ocf:hafen:libvirt utilization hv_memory=256
primitive paused ocf:hafen:libvirt meta is-managed=false
location web-not-c web -inf: c
location tied-not-b tied -inf: b
location tied-not-c tied -inf: c
";

    fn outcome(all: &[HostFailover], name: &str) -> Result<VmRestart, String> {
        all[0].vms.iter().find(|vm| vm.name == name).expect("a VM of a").restart.clone()
    }

    #[test]
    fn each_vm_has_its_target_and_time_or_its_reason() {
        let text = format!(
            "{VMS}primitive power stonith:fence_dummy\nproperty stonith-timeout=20s placement-strategy=default"
        );
        let all = failovers(&text, &["a", "b", "c"]);
        let web = VmRestart {
            target: "b".to_owned(),
            expected_ms: Some(29_000),
            is_measured: false,
            lacks_mib: 512,
        };
        assert_eq!(outcome(&all, "web"), Ok(web));
        assert!(
            outcome(&all, "tied").is_err_and(|why| why.contains("on b, a location constraint")),
            "{all:?}"
        );
        assert_eq!(outcome(&all, "paused"), Err("HA is paused for paused".to_owned()));
        assert_eq!(
            all.iter().map(|host| (host.reserved_mib, host.vms.len())).collect::<Vec<_>>(),
            [(0, 3), (1536, 0), (0, 0)]
        );
    }

    #[test]
    fn no_vm_is_protected_without_quorum_or_fencing() {
        for (text, members, wanted) in [
            ("primitive power stonith:fence_dummy", &["a", "b"][..], "no quorum"),
            ("primitive power stonith:fence_dummy params pcmk_host_list=b", &["a", "b", "c"], "can fence a"),
            ("property stonith-enabled=false", &["a", "b", "c"], "Fencing is disabled"),
        ] {
            let all = failovers(&format!("{VMS}{text}"), members);
            assert!(outcome(&all, "web").is_err_and(|why| why.contains(wanted)), "{text}: {all:?}");
            assert!(all.iter().all(|host| host.reserved_mib == 0));
        }
    }
}
