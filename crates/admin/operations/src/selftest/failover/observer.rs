//! Gathers the facts for failing a host from a running cluster.

use hafen_analysis::budget::levels_for;
use hafen_api::tasks::TaskState;
use hafen_api::{FenceCheck, FenceOutcome, FenceRecord, ResourceReport, ResourceState, StatusReport};
use hafen_cib::Cib;
use hafen_cib::views::{FencingDevice, LEASE_DEVICE};
use hafen_procedures::selftest::failover::{
    Activity, Boot, Fencing, Job, Level, Observer, Power, Pulse, Setup,
};
use hafen_site_config::Site;

use super::{ReadBoot, watch_token};
use crate::Failure;
use crate::maintenance::{ClusterObserver, run_name};
use crate::self_fencing::{InspectWatchdogs, TIMEOUT_MAXIMUM_MS, is_card, refuse_second_reset};
use crate::selftest::calls::ReadWatch;
use crate::selftest::{AskFenceDevices, VM, has_test_vm};

/// The agents of resources that only give VMs their storage, or watch the network for them.
const BASE_AGENTS: [&str; 11] = [
    "dlm",
    "controld",
    "lvmlockd",
    "clvm",
    "o2cb",
    "pool",
    "replicas",
    "initiator",
    "Filesystem",
    "LVM-activate",
    "ping",
];
/// The fence agents that cut no power.
const POWERLESS_AGENTS: [&str; 3] = ["meatware", "null", "external/null"];

fn devices_of<'a>(cib: &'a Cib, host: &'a str) -> impl Iterator<Item = FencingDevice<'a>> {
    cib.fencing_devices().filter(move |one| one.is_enabled() && !one.is_watchdog() && one.may_target(host))
}

fn setup_of(cib: &Cib, host: &str, watchdog_ms: Option<u64>) -> Setup {
    let mut ways: Vec<(Level, Option<&str>)> = Vec::new();
    for level in levels_for(cib, host).iter().filter(|level| !level.iter().any(|one| one.is_watchdog())) {
        let is_powerless = level.iter().any(|one| POWERLESS_AGENTS.contains(&one.agent()));
        let ids = level.iter().map(|one| one.id().to_owned()).collect();
        ways.push((Level::Devices(ids), is_powerless.then_some("the device cuts no power")));
    }
    if cib.counts_on_watchdog() || cib.counts_on_lease() {
        let is_slow = watchdog_ms.is_some_and(|ms| ms > TIMEOUT_MAXIMUM_MS);
        ways.push((
            Level::Watchdog,
            is_slow.then_some("the timeout of the watchdog is too long for a drill"),
        ));
    }
    ways.extend(cib.counts_on_lease().then_some((Level::Lease, None)));
    let devices: Vec<FencingDevice<'_>> = devices_of(cib, host).collect();
    let stays_off = matches!(cib.property("stonith-action"), Some("off" | "poweroff")) && !devices.is_empty();
    let for_all = match () {
        () if !cib.property_boolean("stonith-enabled") => Some("fencing is switched off"),
        () if stays_off => Some("with stonith-action=off, the host would not come back"),
        () if devices.iter().any(|one| one.provides_unfencing()) => {
            Some("a device cuts the host off from its disks")
        }
        () => None,
    };
    let has_only_card = matches!(devices[..], [only] if is_card(only.agent()));
    let mut setup = Setup { has_only_card, watchdog_ms, ..Setup::default() };
    for (level, why) in ways {
        match for_all.or(why) {
            Some(why) => setup.untestable.push((level, why.to_owned())),
            None => setup.levels.push(level),
        }
    }
    setup
}

/// Describes the ways by which the test would fail a host. `is_busy` is whether other VMs or resources run.
pub(crate) fn preview(cib: &Cib, host: &str, is_busy: bool) -> String {
    let setup = setup_of(cib, host, None);
    let name = |level: &Level| match level {
        Level::Devices(ids) => ids.join(" with "),
        Level::Watchdog => "the watchdog".to_owned(),
        Level::Lease => "the lease".to_owned(),
    };
    match (&setup.levels[..], setup.untestable.first()) {
        ([], None) => "skipped, because nothing fences it".to_owned(),
        ([], Some((_, why))) => format!("skipped, because {why}"),
        _ if is_busy && !setup.has_only_card && devices_of(cib, host).next().is_some() => {
            "skipped, because its fence devices could hit a host with VMs".to_owned()
        }
        (levels, _) => {
            format!("failed by {}", levels.iter().map(name).collect::<Vec<_>>().join(", then by "))
        }
    }
}

/// Returns what a wrong host could take down with it.
pub(crate) fn others(cib: &Cib, status: &StatusReport) -> Vec<String> {
    let has_san = Site::stored(cib).ok().flatten().is_some_and(|site| !site.san_hosts.is_empty());
    let is_spared = |one: &&ResourceReport| match one.virtual_machine {
        true => !(one.id == VM && has_test_vm(cib)),
        false => {
            let is_base = one.agent.rsplit(':').next().is_some_and(|agent| BASE_AGENTS.contains(&agent));
            !(is_base || one.agent.starts_with("stonith:") || has_san && one.id.starts_with("san-"))
        }
    };
    let active =
        status.resources.iter().filter(|one| !one.hosts.is_empty() || one.state == ResourceState::Starting);
    let unmanaged = status.hosts.iter().flat_map(|host| &host.unprotected_vms);
    active.filter(is_spared).map(|one| &one.id).chain(unmanaged).cloned().collect()
}

fn fencing(cib: &Cib, record: FenceRecord) -> Fencing {
    let last = record.tried.last().map(|one| one.level);
    let mut ids: Vec<String> =
        record.tried.iter().filter(|one| Some(one.level) == last).map(|one| one.device.clone()).collect();
    ids.dedup();
    let is_device = |id: &String| cib.fencing_devices().any(|one| one.id() == id && !one.is_watchdog());
    let level = match () {
        () if ids.iter().any(is_device) => Level::Devices(ids),
        () if ids == [LEASE_DEVICE] => Level::Lease,
        () => Level::Watchdog,
    };
    let failed =
        record.tried.iter().filter(|one| !one.succeeded).map(|one| format!("{}: {}", one.device, one.answer));
    Fencing {
        began_ms: record.began_ms,
        ended_ms: (record.outcome != FenceOutcome::Pending)
            .then(|| record.ended_ms.unwrap_or(record.began_ms)),
        level: (record.outcome == FenceOutcome::Succeeded && last.is_some()).then_some(level),
        errors: record.error.clone().unwrap_or_else(|| Vec::from_iter(failed).join("; ")),
        id: record.id,
    }
}

fn power(checks: &[FenceCheck], host: &str, device: &str) -> Power {
    let own = || checks.iter().filter(|one| one.device == device);
    match (own().find(|one| !one.succeeded), own().find_map(|one| one.power_of(host))) {
        (Some(failed), _) => Power::Error(failed.answer.clone()),
        (None, Some(true)) => Power::On,
        (None, Some(false)) => Power::Off,
        (None, None) => Power::Unknown,
    }
}

impl Observer for ClusterObserver<'_> {
    fn setup(&mut self, host: &str) -> Result<Setup, Failure> {
        let survey = self.cluster.call(host, &InspectWatchdogs {}).ok().filter(|survey| survey.is_armed);
        Ok(setup_of(&self.cluster.cib(false)?, host, survey.and_then(|survey| survey.timeout_ms)))
    }

    fn activity(&mut self, job: &Job) -> Result<Activity, Failure> {
        let is_at_work = |state: TaskState| !state.is_ended() && state != TaskState::Halted;
        let task = self
            .cluster
            .tasks()?
            .into_iter()
            .find(|one| is_at_work(one.state) && one.id.to_string() != self.task);
        let (cib, status) = (self.cluster.cib(false)?, self.cluster.running()?.status()?);
        let second_reset = refuse_second_reset(&status, &job.host).err().map(|failure| failure.to_string());
        Ok(Activity {
            others: others(&cib, &status),
            devices: devices_of(&cib, &job.host).map(|one| one.id().to_owned()).collect(),
            is_in_maintenance: cib.property_boolean("maintenance-mode"),
            hindrance: second_reset.or(task.map(|one| format!("task {} has not ended", one.id))),
        })
    }

    fn boot(&mut self, host: &str, attempt: u32) -> Option<Boot> {
        self.cluster.call(host, &ReadBoot { attempt: run_name(&self.task, attempt) }).ok()
    }

    fn power(&mut self, from: &str, host: &str, device: &str) -> Power {
        let checks = self.cluster.call(from, &AskFenceDevices { host: host.to_owned() });
        power(&checks.unwrap_or_default(), host, device)
    }

    fn fencings(&mut self, host: &str) -> Result<Vec<Fencing>, Failure> {
        let (cib, records) = (self.cluster.cib(false)?, self.cluster.running()?.fence_history(Some(host))?);
        Ok(records.into_iter().filter(|one| one.action != "on").map(|one| fencing(&cib, one)).collect())
    }

    fn pulse(&mut self, from: &str) -> Option<Pulse> {
        let watch = self.cluster.call(from, &ReadWatch { token: watch_token(&self.task) }).ok()??;
        let (first, last) = (watch.first?, watch.last?);
        Some(match last.boots == first.boots {
            true => Pulse::Answered,
            false => {
                let failed_ms_ago = watch.longest_gap_ms + last.uptime_ms + watch.silent_ms;
                Pulse::Recovered { gap_ms: watch.longest_gap_ms, failed_ms_ago }
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use hafen_api::{FenceTry, HostReport};

    use super::*;

    const DEVICES: &str = "node 1: h1\nnode 2: h2\nnode 3: h3
primitive card stonith:fence_ipmilan params pcmk_host_list=h2
primitive a stonith:fence_apc params pcmk_host_map=\"h1:1;h2:2\"
primitive b stonith:fence_apc params pcmk_host_map=\"h1:1;h2:2\"
primitive person stonith:meatware params hostlist=h1
primitive card3 stonith:fence_redfish params pcmk_host_list=h3
fencing_topology h2: card a,b";

    fn cib(text: &str) -> Cib {
        let mut cib = Cib::new();
        let parsed = hafen_crm_language::parse(text).expect("a text");
        hafen_crm_language::apply(&mut cib, &parsed, hafen_crm_language::Mode::Update).expect("it fits");
        cib
    }

    fn devices(ids: &[&str]) -> Level {
        Level::Devices(ids.iter().map(|id| (*id).to_owned()).collect())
    }

    #[test]
    fn each_level_is_a_way_unless_the_host_would_not_come_back() {
        let mut cib = cib(DEVICES);
        let [h1, h2, h3] = ["h1", "h2", "h3"].map(|host| setup_of(&cib, host, None));
        assert_eq!(h2.levels, [devices(&["card"]), devices(&["a", "b"])]);
        assert_eq!((h1.levels.len(), &h1.untestable[0].0), (2, &devices(&["person"])));
        assert_eq!([h1.has_only_card, h2.has_only_card, h3.has_only_card], [false, false, true]);
        cib.set_property("stonith-watchdog-timeout", "40s");
        assert_eq!(setup_of(&cib, "h3", Some(5_000)).levels, [devices(&["card3"]), Level::Watchdog]);
        assert_eq!(setup_of(&cib, "h3", Some(60_000)).levels, [devices(&["card3"])]);
        cib.set_property("stonith-action", "off");
        let setup = setup_of(&cib, "h3", Some(5_000));
        assert_eq!((setup.levels.len(), setup.untestable.len()), (0, 2));
    }

    #[test]
    fn the_preview_says_what_becomes_of_each_host() {
        let cib = cib(DEVICES);
        assert_eq!(preview(&cib, "h2", false), "failed by card, then by a with b");
        assert_eq!(preview(&cib, "h2", true), "skipped, because its fence devices could hit a host with VMs");
        assert_eq!(preview(&cib, "h3", true), "failed by card3");
        assert_eq!(preview(&cib, "h4", false), "skipped, because nothing fences it");
    }

    #[test]
    fn all_but_storage_and_fence_devices_is_spared() {
        let resource = |(id, agent): (&str, &str)| ResourceReport {
            id: id.to_owned(),
            agent: agent.to_owned(),
            virtual_machine: agent.ends_with("libvirt"),
            hosts: Vec::from_iter((id != "off").then(|| "h1".to_owned())),
            ..ResourceReport::default()
        };
        let all = [
            ("web", "ocf:hafen:libvirt"),
            ("off", "ocf:hafen:libvirt"),
            // Without the mark, a VM of this name is a user's.
            (VM, "ocf:hafen:libvirt"),
            ("san-address", "ocf:heartbeat:IPaddr2"),
            ("dlm", "ocf:hafen:dlm"),
            ("card", "stonith:fence_ipmilan"),
        ];
        let status = StatusReport {
            resources: all.map(resource).into(),
            hosts: vec![HostReport { unprotected_vms: vec!["by-hand".to_owned()], ..HostReport::default() }],
            ..StatusReport::default()
        };
        assert_eq!(others(&Cib::new(), &status), ["web", VM, "san-address", "by-hand"]);
    }

    #[test]
    fn a_fencing_counts_for_the_level_that_has_ended_it() {
        let level = |tried: &[(&str, u32)], outcome| {
            let attempt = |&(device, level): &(&str, u32)| FenceTry {
                device: device.to_owned(),
                level,
                action: "off".to_owned(),
                succeeded: true,
                answer: String::new(),
                took_ms: 1,
            };
            let record = FenceRecord {
                id: "1".to_owned(),
                target: "h2".to_owned(),
                action: "reboot".to_owned(),
                origin: None,
                cause: String::new(),
                by: None,
                tried: tried.iter().map(attempt).collect(),
                proof: None,
                began_ms: 1,
                ended_ms: Some(2),
                outcome,
                error: None,
            };
            fencing(&cib(DEVICES), record).level
        };
        let done = FenceOutcome::Succeeded;
        assert_eq!(level(&[("card", 1), ("a", 2), ("a", 2), ("b", 2)], done), Some(devices(&["a", "b"])));
        assert_eq!(level(&[("card", 1), (LEASE_DEVICE, 2)], done), Some(Level::Lease));
        assert_eq!(level(&[("watchdog", 1)], done), Some(Level::Watchdog));
        assert_eq!([level(&[], done), level(&[("card", 1)], FenceOutcome::Failed)], [None, None]);
    }
}
