//! The outcome and duration of each kind of failure in this cluster. `hafen check` and `hafen budget` show it.

use hafen_api::{FenceOutcome, FenceRecord, ProofLevel};
use hafen_cib::Cib;
use hafen_cib::views::FencingDevice;
use serde::Serialize;

use super::LeaseFacts;
use crate::selftest::measured::{self, Measurement};

/// Parts of the names of agents for management cards, which lose power with their hosts.
const CARDS: [&str; 9] = ["ipmi", "_ilo", "riloe", "drac", "_imm", "redfish", "_irmc", "_rsa", "_amt"];
/// Parts of the names of agents for power switches and storage, which answer while a host has no power.
const INDEPENDENT: [&str; 9] =
    ["apc", "pdu", "eaton", "raritan", "wti", "baytech", "netio", "_scsi", "_mpath"];
const ADD_DISK: &str = "With a SAN or NFS, `hafen fence add disk DEVICE` makes that automatic";
/// The advice for a lease that fails together with the cluster network.
pub(super) const SEPARATE_STORAGE: &str =
    "Reach the lease disk through a network of its own, on another switch";

/// A kind of failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum OutageKind {
    HostPower,
    ClusterNetwork,
    San,
    HostCables,
    NetworkAndSan,
    AllPower,
    KernelHang,
}

impl OutageKind {
    /// The failure, as the beginning of a sentence.
    #[must_use]
    pub fn condition(self) -> &'static str {
        match self {
            Self::HostPower => "if a host loses power",
            Self::ClusterNetwork => "if the whole cluster network fails",
            Self::San => "if all hosts lose the SAN",
            Self::HostCables => "if a host loses its network and its SAN",
            Self::NetworkAndSan => "if all hosts lose the network and the SAN",
            Self::AllPower => "if all hosts lose power and one returns",
            Self::KernelHang => "if a host's kernel hangs",
        }
    }
}

/// The cluster's reaction to a failure.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Outage {
    pub failure: OutageKind,
    /// The outcome, with its time.
    pub outcome: String,
    /// The time until VMs start again, or until they stop. `None` if nothing happens, or a person must act.
    pub after_ms: Option<u64>,
    /// Advice for a better outcome, if there is any.
    pub hint: String,
}

impl Outage {
    /// The failure and its outcome, as a sentence without a full stop.
    #[must_use]
    pub fn text(&self) -> String {
        format!("{}: {}", self.failure.condition(), self.outcome)
    }
}

/// The facts from corosync.conf.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RingFacts {
    /// The time until a loss is noticed.
    pub detection_ms: u64,
    /// Whether a link leads through the storage.
    pub has_fallback_link: bool,
    pub has_quorum_device: bool,
}

/// The way in which a lost host is proven off.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Proof {
    after_ms: u64,
    /// Whether that is a limit, because a device's timeout is part of it.
    is_limit: bool,
    by: String,
}

/// Which fence devices answer.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Answering {
    All,
    ExceptCards,
    /// Devices of an unknown kind fail too.
    OnlyIndependent,
}

/// Whether an agent is that of a management card.
pub(crate) fn is_card(agent: &str) -> bool {
    CARDS.iter().any(|part| agent.contains(part))
}

impl Answering {
    fn includes(self, device: &FencingDevice<'_>) -> bool {
        let is_among = |parts: &[&str]| parts.iter().any(|part| device.agent().contains(part));
        match self {
            Self::All => true,
            Self::ExceptCards => !is_among(&CARDS),
            Self::OnlyIndependent => !is_among(&CARDS) && is_among(&INDEPENDENT),
        }
    }
}

struct Judge<'a> {
    cib: &'a Cib,
    ring: RingFacts,
    lease: LeaseFacts,
    fencings: &'a [FenceRecord],
    measurements: Vec<Measurement>,
    hosts: usize,
}

fn seconds(ms: u64) -> u64 {
    ms.div_ceil(1000)
}

/// Returns the reaction to each kind of failure. Empty for one host, and without fencing, where no time means anything.
#[must_use]
pub fn outages(cib: &Cib, ring: RingFacts, lease: LeaseFacts, fencings: &[FenceRecord]) -> Vec<Outage> {
    let measurements = measured::read(cib, ring.detection_ms);
    let judge = Judge { cib, ring, lease, fencings, measurements, hosts: cib.host_names().count() };
    if judge.hosts < 2 || !cib.property_boolean("stonith-enabled") {
        return Vec::new();
    }
    let waits = "no host is reset. VMs wait for their disks, and go on";
    vec![
        judge.host_power(),
        judge.network(),
        outage(OutageKind::San, waits, None, ""),
        judge.lost(OutageKind::HostCables, Answering::All),
        judge.network_and_san(),
        judge.all_power(),
        judge.lost(OutageKind::KernelHang, Answering::All),
    ]
}

fn outage(failure: OutageKind, outcome: impl Into<String>, after_ms: Option<u64>, hint: &str) -> Outage {
    Outage { failure, outcome: outcome.into(), after_ms, hint: hint.to_owned() }
}

impl Proof {
    fn words(&self) -> String {
        format!(
            "{} {} s, fenced by {}",
            if self.is_limit { "within" } else { "after" },
            seconds(self.after_ms),
            self.by
        )
    }
}

impl Judge<'_> {
    /// The duration of the last fencing that this device did alone.
    fn seen_ms(&self, device: &str) -> Option<u64> {
        let is_its = |one: &&FenceRecord| {
            one.outcome == FenceOutcome::Succeeded
                && one.proof != Some(ProofLevel::Human)
                && matches!(&one.tried[..], [only] if only.device == device)
        };
        self.fencings.iter().rfind(is_its).and_then(|one| Some(one.ended_ms?.saturating_sub(one.began_ms)))
    }

    /// Follows a host's fencing levels. `None` if none of them works without a person.
    fn proof_of(&self, host: &str, answering: Answering) -> Option<Proof> {
        let (cib, mut after_ms, mut is_limit) = (self.cib, self.ring.detection_ms, false);
        // A measured failover counts only until a level fails.
        let mut tested_ms = measured::first_failover(cib, &self.measurements, self.fencings, host)
            .map(|tested| tested.notice_ms.unwrap_or(after_ms) + tested.fence_ms);
        for level in hafen_analysis::budget::levels_for(cib, host) {
            let fails = |device: &FencingDevice<'_>| {
                device.agent().contains("meatware") || !answering.includes(device)
            };
            if level.iter().any(|device| device.is_watchdog()) {
                break;
            }
            let works = !level.iter().any(fails);
            for device in &level {
                let seen_ms = self.seen_ms(device.id()).filter(|_| works);
                is_limit |= seen_ms.is_none();
                after_ms += seen_ms
                    .unwrap_or_else(|| device.delay_ms(host).1 + device.action_timeout_ms(cib, "reboot"));
            }
            if works {
                let by = level.iter().map(|device| device.id()).collect::<Vec<_>>().join(" and ");
                is_limit &= tested_ms.is_none();
                return Some(Proof { after_ms: tested_ms.unwrap_or(after_ms), is_limit, by });
            }
            tested_ms = None;
        }
        if cib.counts_on_watchdog() {
            after_ms += cib.property_timeout_ms("stonith-watchdog-timeout").unsigned_abs();
            return Some(Proof {
                after_ms: tested_ms.unwrap_or(after_ms),
                is_limit,
                by: "its watchdog".to_owned(),
            });
        }
        // The lease runs out while the devices are tried.
        let after_ms = tested_ms.unwrap_or(after_ms.max(self.lease.slowest.takeover_ms()));
        cib.counts_on_lease().then(|| Proof { after_ms, is_limit, by: "the lease".to_owned() })
    }

    /// The slowest proof of any host.
    fn proof(&self, answering: Answering) -> Option<Proof> {
        self.cib
            .host_names()
            .map(|host| self.proof_of(host, answering))
            .collect::<Option<Vec<_>>>()?
            .into_iter()
            .max()
    }

    fn lost(&self, failure: OutageKind, answering: Answering) -> Outage {
        match self.proof(answering) {
            Some(proof) => outage(
                failure,
                format!("its VMs start elsewhere {}", proof.words()),
                Some(proof.after_ms),
                "",
            ),
            None if self.proof(Answering::All).is_some() => outage(
                failure,
                "its card is dead too, so its VMs wait until a person confirms that it is off",
                None,
                ADD_DISK,
            ),
            None => outage(failure, "its VMs wait until a person confirms that it is off", None, ADD_DISK),
        }
    }

    /// The outcome of a lost power supply. If it depends on a device of an unknown kind, it names that condition.
    fn host_power(&self) -> Outage {
        let likely = self.lost(OutageKind::HostPower, Answering::ExceptCards);
        let certain = self.proof(Answering::OnlyIndependent);
        if certain == self.proof(Answering::ExceptCards) {
            return likely;
        }
        let (otherwise, hint) = match certain {
            Some(proof) => (proof.words(), ""),
            None => ("they wait until a person confirms that it is off".to_owned(), ADD_DISK),
        };
        let outcome = format!("{}, if its fence device still answers. Otherwise {otherwise}", likely.outcome);
        Outage { outcome, hint: hint.to_owned(), ..likely }
    }

    /// The outcome when no host reaches another.
    fn split(&self, failure: OutageKind, hint: &str) -> Outage {
        let policy = self.cib.property("no-quorum-policy").unwrap_or("stop");
        let outcome = match self.proof(Answering::All) {
            _ if self.cib.counts_on_watchdog() => {
                "no host has quorum, so all that run VMs are reset".to_owned()
            }
            _ if self.hosts > 2 && policy == "freeze" => {
                "no host has quorum. VMs keep running, and none is recovered".to_owned()
            }
            _ if self.hosts > 2 && policy != "ignore" => {
                "no host has quorum, so all VMs stop until the network is back".to_owned()
            }
            _ if self.ring.has_quorum_device => {
                "a host that still reaches the quorum device takes over. Otherwise all VMs stop".to_owned()
            }
            Some(proof) => {
                let outcome = format!("one host takes the other's VMs over {}", proof.words());
                return outage(failure, outcome, Some(proof.after_ms), hint);
            }
            None => {
                "VMs keep running, and nothing starts until the network is back or a person acts".to_owned()
            }
        };
        outage(failure, outcome, None, hint)
    }

    fn network(&self) -> Outage {
        if self.lease.needs_cluster_network && self.cib.counts_on_lease() {
            let (failure, hint) = (OutageKind::ClusterNetwork, SEPARATE_STORAGE.to_owned());
            return Outage { failure, hint, ..self.network_and_san() };
        }
        if self.ring.has_fallback_link {
            let outcome = "no VM stops and no host is reset, because a link leads through the storage";
            return outage(OutageKind::ClusterNetwork, outcome, None, "");
        }
        let hint = match self.hosts == 2 && self.cib.has_lease() {
            true => "With `hafen link add --disk`, nothing stops",
            false => {
                "With storage networks in the site file, `hafen site apply` makes them links, and nothing stops"
            }
        };
        self.split(OutageKind::ClusterNetwork, hint)
    }

    fn network_and_san(&self) -> Outage {
        if !self.cib.counts_on_lease() {
            return self.split(OutageKind::NetworkAndSan, "");
        }
        let after_ms = self.lease.weakest.stall_survived_ms();
        let outcome = format!(
            "all are reset if it lasts over {} s. Their VMs start again when the cables are back",
            after_ms / 1000
        );
        outage(OutageKind::NetworkAndSan, outcome, Some(after_ms), "")
    }

    fn all_power(&self) -> Outage {
        let failure = OutageKind::AllPower;
        match self.proof(Answering::ExceptCards).filter(|_| self.hosts == 2) {
            Some(proof) if self.cib.counts_on_lease() => {
                let silent_ms = self.lease.slowest.takeover_ms();
                // It waits for the lease, then for late hosts, then for the devices, while the lease has run out already.
                let devices_ms =
                    if proof.is_limit || proof.after_ms != silent_ms { proof.after_ms } else { 0 };
                let after_ms = silent_ms + self.cib.property_duration_ms("dc-deadtime") + devices_ms;
                let outcome = format!(
                    "it starts the VMs by itself within {} s of its start, unless the other went on alone or has a newer configuration",
                    seconds(after_ms)
                );
                outage(failure, outcome, Some(after_ms), "")
            }
            _ if self.hosts == 2 && self.ring.has_quorum_device => outage(
                failure,
                "it needs the quorum device's vote, and a person who confirms that the other is off",
                None,
                ADD_DISK,
            ),
            _ if self.hosts == 2 => outage(
                failure,
                "VMs wait for the other host, or for `hafen quorum proceed-without HOST`",
                None,
                ADD_DISK,
            ),
            _ => outage(failure, "VMs wait until most hosts are back", None, ""),
        }
    }
}

#[cfg(test)]
mod tests {
    use hafen_api::lease::Timings;
    use hafen_cib::views::LeaseActivation;

    use super::*;

    const RING: RingFacts =
        RingFacts { detection_ms: 3_000, has_fallback_link: false, has_quorum_device: false };

    fn cluster(hosts: u32, agents: &[&str], has_lease: bool) -> Cib {
        let nodes: String = (1..=hosts).map(|id| format!(r#"<node id="{id}" uname="h{id}"/>"#)).collect();
        let device =
            |agent: &&str| format!(r#"<primitive id="{agent}" class="stonith" type="fence_{agent}"/>"#);
        let devices: String = agents.iter().map(device).collect();
        let xml = format!(
            "<cib><configuration><crm_config/><nodes>{nodes}</nodes><resources>{devices}</resources></configuration></cib>"
        );
        let mut cib = Cib::parse(&xml).expect("a CIB");
        if has_lease {
            cib.set_property("lease-disk", "/dev/l");
            cib.set_property("lease-secret", "01");
            cib.set_lease_activation(Some(LeaseActivation::Active(1)));
        }
        cib
    }

    fn plain(cib: &Cib, ring: RingFacts) -> Vec<Outage> {
        outages(cib, ring, LeaseFacts::default(), &[])
    }

    fn times(cib: &Cib, ring: RingFacts) -> Vec<Option<u64>> {
        plain(cib, ring).iter().map(|one| one.after_ms.map(seconds)).collect()
    }

    #[test]
    fn a_measured_failover_counts_only_where_its_device_answers() {
        let mut cib = cluster(2, &["ipmilan"], true);
        let allowed = times(&cib, RING);
        let way = measured::Way::Devices(vec!["ipmilan".into()]);
        let failover =
            measured::Times::Failover { way, notice_ms: Some(4_000), fence_ms: 5_000, answer_ms: None };
        let both =
            ["h1", "h2"].map(|host| Measurement { host: host.into(), at_ms: 1, times: failover.clone() });
        measured::add(&mut cib, RING.detection_ms, &both);
        let all = plain(&cib, RING);
        assert_eq!(all[6].outcome, "its VMs start elsewhere after 9 s, fenced by ipmilan");
        assert_eq!(times(&cib, RING)[0], allowed[0], "without power, the card does not answer");
    }

    #[test]
    fn two_hosts_with_a_lease_need_nobody() {
        let (cib, ring) = (cluster(2, &[], true), RingFacts { has_fallback_link: true, ..RING });
        assert_eq!(times(&cib, ring), [Some(34), None, None, Some(34), Some(23), Some(54), Some(34)]);
        let all = plain(&cib, ring);
        assert!(all.iter().all(|one| one.hint.is_empty()), "{all:#?}");
        assert_eq!(
            all[0].text(),
            "if a host loses power: its VMs start elsewhere after 34 s, fenced by the lease"
        );
        assert!(all[1].outcome.starts_with("no VM stops"));
        let split = &plain(&cib, RING)[1];
        assert!(
            split.outcome.starts_with("one host takes") && split.hint.contains("link add --disk"),
            "{split:?}"
        );
    }

    #[test]
    fn a_link_through_the_disk_does_not_help_if_the_cluster_network_leads_to_the_disk() {
        let (cib, ring) = (cluster(2, &[], true), RingFacts { has_fallback_link: true, ..RING });
        let all =
            outages(&cib, ring, LeaseFacts { needs_cluster_network: true, ..LeaseFacts::default() }, &[]);
        assert_eq!((all[1].failure, all[1].hint.as_str()), (OutageKind::ClusterNetwork, SEPARATE_STORAGE));
        assert!(all[1].outcome.starts_with("all are reset"), "{all:#?}");
    }

    #[test]
    fn the_times_are_those_of_the_slowest_watchdog() {
        let lease = LeaseFacts::with_watchdogs(Timings::default(), [5_000, 60_000].into_iter());
        let all = outages(&cluster(2, &[], true), RING, lease, &[]);
        assert!(all[0].after_ms > Some(120_000), "{all:#?}");
    }

    #[test]
    fn a_card_does_not_help_against_a_lost_power_supply() {
        let all = plain(&cluster(2, &["ipmilan"], false), RING);
        assert!(all[0].outcome.contains("its card is dead too") && all[0].hint == ADD_DISK, "{all:#?}");
        assert!(
            all[6].outcome.ends_with("within 63 s, fenced by ipmilan")
                && all[5].outcome.contains("proceed-without")
        );
        assert_eq!(times(&cluster(2, &["ipmilan"], true), RING)[0], Some(63));
        assert_eq!(times(&cluster(2, &["ipmilan", "apc_snmp"], false), RING)[0], Some(123));
        assert_eq!(times(&cluster(2, &["meatware"], false), RING), [None; 7]);
    }

    #[test]
    fn watchdogs_count_from_three_hosts() {
        let with_watchdog = |hosts| {
            let mut cib = cluster(hosts, &[], false);
            cib.set_property("stonith-watchdog-timeout", "34s");
            plain(&cib, RING)
        };
        assert_eq!((with_watchdog(3)[0].after_ms, with_watchdog(2)[0].after_ms), (Some(37_000), None));
        assert!(with_watchdog(3)[1].outcome.contains("are reset") && with_watchdog(1).is_empty());
    }

    #[test]
    fn a_device_of_an_unknown_kind_may_lose_power_with_its_host() {
        let power = |agent, has_lease| plain(&cluster(2, &[agent], has_lease), RING).remove(0);
        let alone = power("x", false);
        assert!(alone.outcome.contains("still answers. Otherwise they wait") && alone.hint == ADD_DISK);
        let backed = power("x", true);
        assert!(backed.outcome.ends_with("fenced by the lease") && backed.hint.is_empty(), "{backed:?}");
        assert!(power("apc_snmp", false).outcome.ends_with("fenced by apc_snmp"));
        for card in ["ipmilan", "redfish", "ilo5", "idrac"] {
            assert_eq!(power(card, false).after_ms, None, "{card}");
        }
    }
}
