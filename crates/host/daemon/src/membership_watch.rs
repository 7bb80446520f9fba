//! Checks whether this host is still a member of its cluster. A host that was off while hosts were added or removed has an old
//! corosync.conf, and would wait for a ring that never forms. So it asks the other hosts. A host that learns of its own removal
//! starts nothing, because removed hosts that return together may have a majority of the old list.
//!
//! A daemon whose host list is known to be out of date neither advises nor accepts `proceed-without`.
//!
//! Also starts the daemon's other background checks, and adds their findings to the status.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::{self, Thread};
use std::time::{Duration, Instant};

use hafen_api::{Advice, LinkReport, NodeState, Reply, ResourceState, StatusReport};
use hafen_check::{host_facts, warnings};
use hafen_membership::offer::{self, Outdated};
use hafen_membership::rejoin::{self, MembershipStatus};
use hafen_membership::renewal::corosync::SwitchWatch;
use hafen_membership::ring_check;
use hafen_membership::switch_over_state;
use hafen_system::corosync_links::{self, LinkState};
use hafen_system::{Host, HostError, Paths};

use crate::config::{BusConfig, DaemonConfig};
use crate::{clock, dangers};

/// Initial interval of the membership check. It is short because Corosync cannot join with an old corosync.conf.
const FIRST_INTERVAL: Duration = Duration::from_secs(1);
/// The interval doubles up to this limit.
const INTERVAL_MAXIMUM: Duration = Duration::from_secs(30);
/// Interval of the checks while something is wrong: this host is alone, outdated or kept out of the ring, or a link is down.
const ALONE_INTERVAL: Duration = Duration::from_secs(3);

/// Interval of the link checks while all links are up.
const LINKS_INTERVAL: Duration = Duration::from_secs(10);

/// Interval of the check for an interrupted switch of Corosync's key.
const KEY_INTERVAL: Duration = Duration::from_secs(2);

/// The latest findings of the background checks.
#[derive(Debug, Clone)]
pub(crate) struct MembershipWatch {
    membership: Arc<Mutex<MembershipStatus>>,
    links: Arc<Mutex<Links>>,
    looker: Option<Thread>,
    started: Instant,
}

/// The state of this host's Corosync links, and other local findings.
#[derive(Debug, Default)]
struct Links {
    /// Warnings about lost redundant links, the quorum device, and hosts that stay out of the ring because of the network.
    lost: Vec<String>,
    /// Warnings about other conditions on this host.
    surroundings: Vec<String>,
    /// Whether other hosts may still run Pacemaker.
    switching_over: bool,
    /// Whether `two_node` is set, or a quorum device votes for this host.
    half_has_quorum: bool,
    /// The links to each host, by node ID and link number.
    to: BTreeMap<u32, BTreeMap<u8, LinkReport>>,
}

impl Links {
    /// Records the current state of the links.
    fn see(&mut self, states: &[LinkState], now_ms: u64) {
        self.to.retain(|to, _| states.iter().any(|state| state.to == *to));
        for LinkState { link, to, connected } in states.iter().copied() {
            let known = self.to.entry(to).or_default().entry(link).or_default();
            let heard_ms = if connected { Some(now_ms) } else { known.heard_ms };
            *known = LinkReport { link, connected, heard_ms };
        }
    }
}

impl MembershipWatch {
    /// Starts the checks, in threads that end with the process. Only a host with Corosync and certificates can query the others.
    pub(crate) fn start(config: &DaemonConfig) -> Self {
        let membership = Arc::new(Mutex::new(MembershipStatus::Member));
        let mut watch = Self { membership, links: Arc::default(), looker: None, started: Instant::now() };
        if matches!(config.bus, BusConfig::Corosync { plain_streams: false }) {
            let found = watch.clone();
            // If a thread cannot be started, only its check is missing.
            let thread = thread::Builder::new().name("place".to_owned()).spawn(move || found.run_checks());
            watch.looker = thread.ok().map(|thread| thread.thread().clone());
            let offering = watch.clone();
            let _ = thread::Builder::new().name("offer".to_owned()).spawn(move || offering.send_offers());
            let _ = thread::Builder::new().name("key".to_owned()).spawn(complete_key_switches);
            let follow = || hafen_libvirt_setup::follow(&Paths::default(), |text| tracing::warn!("{text}"));
            let _ = thread::Builder::new().name("libvirt".to_owned()).spawn(follow);
            let keep_off = || {
                hafen_libvirt_setup::keep_autostart_off(&Paths::default(), |text| tracing::warn!("{text}"))
            };
            let _ = thread::Builder::new().name("autostart".to_owned()).spawn(keep_off);
            let _ = thread::Builder::new()
                .name("leases".to_owned())
                .spawn(|| hafen_libvirt_setup::keep_lockspace(&Paths::default()));
            let _ = thread::Builder::new().name("fallback".to_owned()).spawn(crate::fallback_links::watch);
            let _ = thread::Builder::new().name("dangers".to_owned()).spawn(dangers::keep_published);
        }
        if matches!(config.bus, BusConfig::Corosync { .. }) {
            let links = Arc::clone(&watch.links);
            let _ = thread::Builder::new().name("links".to_owned()).spawn(move || check_links(&links));
        }
        watch
    }

    /// Triggers the next membership check at once.
    pub(crate) fn hurry(&self) {
        if let Some(looker) = &self.looker {
            looker.unpark();
        }
    }

    /// Offers this host's corosync.conf to the others, and triggers a membership check when a new offer arrives.
    fn send_offers(&self) {
        let (mut sender, mut handled) = (offer::Sender::default(), None);
        loop {
            // The membership check reports an unreadable configuration.
            let _ = Host::this(Paths::default()).and_then(|host| sender.send(&host));
            let pending = offer::pending(&Paths::default());
            if pending.is_some() && pending != handled {
                self.hurry();
            }
            handled = pending;
            thread::sleep(offer::INTERVAL);
        }
    }

    /// Returns the time by which every reachable host has offered its corosync.conf to this daemon. `None` if hosts send no
    /// offers.
    pub(crate) fn offers_due(&self) -> Option<tokio::time::Instant> {
        self.looker.as_ref().map(|_| (self.started + offer::ARRIVAL_TIMEOUT).into())
    }

    /// Returns the reason if the report's host list is known to be out of date. Such a list must not be used for
    /// `proceed-without`.
    pub(crate) fn outdated(&self, report: &StatusReport) -> Option<Outdated> {
        self.looker.as_ref()?;
        let membership = *self.membership.lock().unwrap_or_else(PoisonError::into_inner);
        offer::outdated(&Paths::default(), membership, report)
    }

    fn run_checks(&self) {
        let (mut pause, mut last_logged) = (FIRST_INTERVAL, describe(&Ok(MembershipStatus::Member)));
        loop {
            let found =
                Host::this(Paths::default()).and_then(|host| match rejoin::check_membership(&host)? {
                    MembershipStatus::Member | MembershipStatus::Missing | MembershipStatus::Alone
                        if ring_check::leave_unstable_ring(&host)? =>
                    {
                        Ok(MembershipStatus::KeptOut)
                    }
                    membership => Ok(membership),
                });
            let text = describe(&found);
            if text != last_logged {
                tracing::warn!("{text}");
                last_logged = text;
            }
            let membership = found.unwrap_or(MembershipStatus::Alone);
            let mut known = self.membership.lock().unwrap_or_else(PoisonError::into_inner);
            *known = after(*known, membership);
            drop(known);
            pause = match membership {
                MembershipStatus::CaughtUp => FIRST_INTERVAL,
                MembershipStatus::KeptOut | MembershipStatus::Alone | MembershipStatus::Outdated => {
                    ALONE_INTERVAL
                }
                _ => (pause * 2).min(INTERVAL_MAXIMUM),
            };
            let slept = Instant::now();
            thread::park_timeout(pause);
            if slept.elapsed() < pause {
                pause = FIRST_INTERVAL;
            }
        }
    }

    /// Whether the other hosts report that this host was removed.
    pub(crate) fn is_removed(&self) -> bool {
        *self.membership.lock().unwrap_or_else(PoisonError::into_inner) == MembershipStatus::Removed
    }

    /// Whether this host would keep its quorum with exactly half of the hosts.
    pub(crate) fn half_has_quorum(&self) -> bool {
        self.links.lock().unwrap_or_else(PoisonError::into_inner).half_has_quorum
    }

    /// Adds the findings to a status reply. Other replies pass unchanged.
    pub(crate) fn complete(&self, reply: Reply) -> Reply {
        match reply {
            Reply::Status(mut report) => {
                let links = self.links.lock().unwrap_or_else(PoisonError::into_inner);
                if links.switching_over {
                    in_switch_over(&mut report);
                }
                report.warnings.extend(links.surroundings.iter().chain(&links.lost).cloned());
                report.warnings.extend(dangers::warnings(&report));
                for host in &mut report.hosts {
                    host.links = links
                        .to
                        .get(&host.id)
                        .into_iter()
                        .flat_map(|links| links.values().cloned())
                        .collect();
                }
                drop(links);
                let membership = *self.membership.lock().unwrap_or_else(PoisonError::into_inner);
                let outdated = self.outdated(&report);
                if outdated.is_some() {
                    report.advice.retain(|advice| !matches!(advice, Advice::ProceedWithout { .. }));
                }
                Reply::Status(Box::new(match (ring_check::reason(&Paths::default()), outdated) {
                    (Some(reason), _) => staying_out(*report, &reason),
                    (None, Some(Outdated::Removed)) => with_membership(*report, MembershipStatus::Removed),
                    (None, Some(outdated)) => with_outdated_list(*report, &outdated),
                    (None, None) => with_membership(*report, membership),
                }))
            }
            other => other,
        }
    }
}

/// Completes the switch to a new Corosync key if the command that began it was killed.
fn complete_key_switches() {
    let mut watch = SwitchWatch::default();
    loop {
        thread::sleep(KEY_INTERVAL);
        let Ok(host) = Host::this(Paths::default()) else { continue };
        match watch.poll(&host, Instant::now()) {
            Ok(false) => {}
            Ok(true) => tracing::warn!(
                "Corosync now uses the key of an interrupted renewal. Run 'hafen pki renew' to complete the renewal"
            ),
            Err(error) => tracing::warn!("Corosync cannot switch to its new key yet, because {error}"),
        }
    }
}

fn half_has_quorum(host: &Host) -> bool {
    host.corosync_conf().is_ok_and(|conf| match conf.has_quorum_device() {
        true => host.services.quorum_device_votes() == Some(true),
        false => conf.value("quorum", "two_node") == Some("1"),
    })
}

fn check_links(links: &Mutex<Links>) {
    loop {
        let host = Host::this(Paths::default());
        let states = host.as_ref().map(corosync_links::links).unwrap_or_default();
        let surroundings = host.as_ref().map(warnings::warnings).unwrap_or_default();
        let switching_over = host.as_ref().is_ok_and(switch_over_state::is_unfinished);
        let lacks_vote = host.as_ref().is_ok_and(host_facts::lacks_device_vote);
        let half_has_quorum = host.as_ref().is_ok_and(half_has_quorum);
        let mut lost = host
            .map(|host| [hafen_check::lost_links(&host, &states), ring_check::outsiders(&host)].concat())
            .unwrap_or_default();
        lost.extend(
            lacks_vote.then(|| format!("{}. {}", host_facts::NO_DEVICE_VOTE.0, host_facts::NO_DEVICE_VOTE.1)),
        );
        let pause = if lost.is_empty() { LINKS_INTERVAL } else { ALONE_INTERVAL };
        let mut known = links.lock().unwrap_or_else(PoisonError::into_inner);
        known.see(&states, clock::now().wall_ms);
        known.half_has_quorum = half_has_quorum;
        (known.lost, known.surroundings, known.switching_over) = (lost, surroundings, switching_over);
        drop(known);
        thread::sleep(pause);
    }
}

/// Merges a new finding into the known state. `Removed` persists while no host confirms the membership, because the host that
/// reported the removal may be off by now.
fn after(known: MembershipStatus, found: MembershipStatus) -> MembershipStatus {
    match (known, found) {
        (MembershipStatus::Removed, MembershipStatus::Alone | MembershipStatus::Missing) => {
            MembershipStatus::Removed
        }
        _ => found,
    }
}

fn describe(found: &Result<MembershipStatus, HostError>) -> String {
    match found {
        Ok(MembershipStatus::Member) => "this host is in the ring of its cluster".to_owned(),
        Ok(MembershipStatus::Alone) => "Corosync sees no other host".to_owned(),
        Ok(MembershipStatus::Missing) => "Corosync does not see all hosts".to_owned(),
        Ok(MembershipStatus::Removed) => rejoin::REMOVED.to_owned(),
        Ok(MembershipStatus::KeptOut) => {
            format!("this host {}", ring_check::reason(&Paths::default()).unwrap_or_default())
        }
        Ok(MembershipStatus::Outdated) => format!("{}. {}", Outdated::File.cause(), Outdated::File.hint()),
        Ok(MembershipStatus::CaughtUp) => {
            "corosync.conf was changed while this host was off: it has the new one now".to_owned()
        }
        Err(error) => {
            format!("cannot ask the other hosts whether this host is still a member: {error}")
        }
    }
}

/// Warning on a removed host that still runs resources, although the others went on without it.
const APART: &str = "Hosts that this one does not see went on without it: resources may run TWICE";

fn with_membership(mut report: StatusReport, membership: MembershipStatus) -> StatusReport {
    if membership != MembershipStatus::Removed {
        return report;
    }
    if report.resources.iter().any(|resource| !resource.hosts.is_empty()) {
        // There are two clusters, and the operator has to decide which one stays.
        report.warnings.insert(0, format!("{APART}. {}", rejoin::REMOVED));
    } else {
        // The node's own advice waits for hosts that will never return.
        report.waiting_for = Some("`hafen leave` on this host".to_owned());
        report.warnings = vec![rejoin::REMOVED.to_owned()];
        report.advice = vec![Advice::Leave];
    }
    report
}

/// Replaces the node's advice on quorum, which is based on an outdated host list.
fn with_outdated_list(mut report: StatusReport, outdated: &Outdated) -> StatusReport {
    let advised: Vec<String> =
        report.hosts.iter().map(|host| Advice::ProceedWithout { host: host.name.clone() }.text()).collect();
    let advises = |text: &String| advised.iter().any(|advice| text.contains(advice));
    report.warnings.retain(|warning| !advises(warning));
    report.warnings.insert(0, format!("{}. {}", outdated.cause(), outdated.hint()));
    if report.waiting_for.as_ref().is_some_and(advises) {
        report.waiting_for = Some("the current list of hosts".to_owned());
    }
    report
}

/// Corrects the status during a switch-over. The node does not know that hosts without a daemon still run Pacemaker.
fn in_switch_over(report: &mut StatusReport) {
    for host in report.hosts.iter_mut().filter(|host| host.state == NodeState::DaemonLost) {
        host.reason = "it is not switched over from Pacemaker yet".to_owned();
    }
    if report.hosts.iter().any(|host| !host.is_member()) {
        for resource in
            report.resources.iter_mut().filter(|resource| resource.state == ResourceState::Stopped)
        {
            (resource.state, resource.reason) =
                (ResourceState::Unknown, "not all hosts have reported".to_owned());
        }
    }
    // Ending maintenance mode by hand would get those hosts fenced.
    for gap in report.protection.iter_mut().filter(|gap| gap.is_maintenance_mode()) {
        gap.remedy = None;
        let warning = report.warnings.iter_mut().find(|warning| **warning == gap.to_string());
        gap.fix = "Switch all hosts over from Pacemaker, then run `hafen switch-over finish`".to_owned();
        if let Some(warning) = warning {
            *warning = gap.to_string();
        }
    }
}

/// Rewrites the status of a host that stays out of the ring because of the network. Advice on quorum would be misleading.
fn staying_out(mut report: StatusReport, reason: &str) -> StatusReport {
    report.waiting_for = Some("the network between this host and the others".to_owned());
    // The bus would advise starting Corosync.
    report.bus_lost = report.bus_lost.map(|_| "it keeps Corosync from starting for now".to_owned());
    report.warnings = vec![format!(
        "this host {reason}. Repair the network between them: this host then joins by itself, and starts nothing until then"
    )];
    report
}

#[cfg(test)]
mod tests {
    use hafen_api::{HostReport, ResourceReport};

    use super::*;

    /// Otherwise removed hosts with the old majority would start resources as soon as the remaining host is lost.
    #[test]
    fn that_a_host_was_removed_is_known_until_another_host_counts_it() {
        for found in [MembershipStatus::Alone, MembershipStatus::Missing] {
            assert_eq!(after(MembershipStatus::Removed, found), MembershipStatus::Removed);
            assert_eq!(after(MembershipStatus::Member, found), found);
        }
        assert_eq!(after(MembershipStatus::Removed, MembershipStatus::Member), MembershipStatus::Member);
    }

    #[test]
    fn a_host_that_stays_out_reports_the_reason_and_nothing_of_quorum() {
        let report =
            StatusReport { warnings: vec!["proceed-without host1".into()], ..StatusReport::default() };
        let completed = staying_out(report, "stays out of the cluster: it cannot reach host1, and host3 can");
        assert!(
            matches!(&completed.warnings[..], [one] if one.starts_with("this host stays out") && !one.contains("proceed"))
        );
    }

    #[test]
    fn an_outdated_host_list_is_reported_instead_of_advice_on_quorum() {
        let advice = Advice::ProceedWithout { host: "host2".into() }.text();
        let report = StatusReport {
            hosts: vec![HostReport { name: "host2".into(), ..HostReport::default() }],
            waiting_for: Some(format!("quorum: {advice}")),
            warnings: vec![format!("Start host2. {advice}"), "no fencing".into()],
            ..StatusReport::default()
        };
        let report = with_outdated_list(report, &Outdated::Joins(vec!["host3".into()]));
        assert!(!format!("{report:?}").contains("proceed-without"), "{report:?}");
        assert!(report.warnings[0].contains("host3") && report.warnings[1] == "no fencing", "{report:?}");
    }

    #[test]
    fn a_removed_host_reports_only_its_removal() {
        let report = StatusReport {
            waiting_for: Some("quorum: it waits for host1".into()),
            warnings: vec!["no fencing".into()],
            ..StatusReport::default()
        };
        assert_eq!(with_membership(report.clone(), MembershipStatus::Alone), report);
        let completed = with_membership(report.clone(), MembershipStatus::Removed);
        assert_eq!(completed.warnings, [rejoin::REMOVED]);
        assert_eq!(completed.advice, [Advice::Leave]);
        assert!(!completed.waiting_for.unwrap_or_default().contains("quorum"));
        let running = ResourceReport { hosts: vec!["host2".into()], ..ResourceReport::default() };
        let completed =
            with_membership(StatusReport { resources: vec![running], ..report }, MembershipStatus::Removed);
        assert!(
            completed.warnings.len() == 2 && completed.warnings[0].contains("TWICE"),
            "{:?}",
            completed.warnings
        );
    }
}
