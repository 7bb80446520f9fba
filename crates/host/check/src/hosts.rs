//! Checks of the hosts: reachability, names, clocks, versions, corosync.conf, watchdogs.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use hafen_cib::checks::check_watchdog;
use hafen_fix::{Fix, Hint};
use hafen_membership::ring_check;
use hafen_peer::request::facts::HostFacts;
use hafen_protocol::quorum::known_after_ms;
use hafen_system::corosync_conf::CorosyncConf;

use crate::{CheckInput, CheckResults, HostResponse, Topic};

/// Clock skew that makes events hard to compare, in milliseconds.
pub(crate) const CLOCK_WARNING_MS: u64 = 1_000;
/// Clock skew that breaks certificates and date rules, in milliseconds.
pub(crate) const CLOCK_ERROR_MS: u64 = 60_000;
const TIME_SERVICE: &str = "Run a time service on all hosts: chrony or systemd-timesyncd";

pub(crate) fn judge(situation: &CheckInput, lines: &mut CheckResults) {
    cpus(situation, lines);
    answers(situation, lines);
    names(situation, lines);
    clocks(situation, lines);
    versions(situation, lines);
    if let Some(conf) = &situation.conf {
        files(situation, conf, lines);
    }
    certificates(situation, lines);
    watchdogs(situation, lines);
}

fn cpus(situation: &CheckInput, lines: &mut CheckResults) {
    for facts in situation.known().into_iter().filter(|facts| facts.check.has_real_time_on_one_cpu) {
        lines.warning(
            Topic::Hosts,
            format!(
                "{} has one CPU, on which Corosync's real-time priority can starve the network",
                facts.name
            ),
            "Give it a second CPU, or set `sched_rr: no` in the section `system` of corosync.conf",
        );
    }
}

fn certificates(situation: &CheckInput, lines: &mut CheckResults) {
    let behind: Vec<&str> = situation
        .known()
        .into_iter()
        .filter(|facts| facts.check.renewal_under_way)
        .map(|facts| facts.name.as_str())
        .collect();
    if !behind.is_empty() {
        lines.warning(
            Topic::Hosts,
            format!(
                "the certificates are not renewed yet on {}: the old key still admits hosts",
                behind.join(", ")
            ),
            Fix::RenewCertificates.hint(|command| format!("Complete it with {command}")),
        );
    } else if situation.known().iter().any(|facts| facts.check.key_renewal_under_way) {
        lines.warning(
            Topic::Hosts,
            "the certificates are renewed, but the renewal of Corosync's key is not complete",
            Fix::RenewCertificates.hint(|command| format!("Complete it with {command}")),
        );
    }
}

fn answers(situation: &CheckInput, lines: &mut CheckResults) {
    for (host, answer) in &situation.others {
        if let HostResponse::Silent { what, hint, .. } = answer {
            let what = if what.contains(host.as_str()) { what.clone() } else { format!("{host}: {what}") };
            lines.error(Topic::Hosts, format!("{what}; it is not checked"), hint);
        }
    }
    for facts in situation.known() {
        if let Some(reason) = &facts.check.kept_out {
            lines.error(Topic::Hosts, format!("{} {reason}", facts.name), ring_check::HINT);
        }
    }
    if situation.conf.is_some() {
        let count = situation.others.len() + 1;
        lines.ok_unless_reported(Topic::Hosts, counted(count, "host answers", "hosts answer"));
    }
}

/// Formats a count: `1 host answers`, `all 3 hosts answer`.
fn counted(count: usize, one: &str, many: &str) -> String {
    if count == 1 { format!("1 {one}") } else { format!("all {count} {many}") }
}

fn names(situation: &CheckInput, lines: &mut CheckResults) {
    let listed: BTreeMap<String, BTreeSet<String>> = situation
        .conf
        .iter()
        .flat_map(CorosyncConf::nodes)
        .map(|node| (node.name, node.addresses.into_values().collect()))
        .collect();
    for facts in situation.known() {
        for (name, addresses) in &facts.check.names {
            let at = &facts.name;
            if addresses.is_empty() {
                lines.warning(
                    Topic::Names,
                    format!("on {at}, the name {name} does not resolve"),
                    format!("Put {name} with its address into /etc/hosts of {at}, or into the DNS"),
                );
            } else if name == at && addresses.iter().all(IpAddr::is_loopback) {
                lines.warning(
                    Topic::Names,
                    format!("on {at}, its own name stands for {} only", addresses[0]),
                    format!("Give {name} its address of the network in /etc/hosts, not a loopback address"),
                );
            } else if let Some(own) = listed.get(name)
                && let Some(odd) = strange(name, addresses, own, situation)
            {
                lines.warning(
                    Topic::Names,
                    format!("on {at}, the name {name} stands for {odd}, which is no address of that host"),
                    format!("Correct {name} in /etc/hosts of {at}, or in the DNS"),
                );
            }
        }
    }
    let known = situation.known().len();
    lines.ok_unless_reported(
        Topic::Names,
        counted(known, "host resolves all names", "hosts resolve all names"),
    );
}

/// Returns one of `addresses` that does not belong to the host `name`. Returns `None` if all do, or if that host's facts are
/// missing.
fn strange(
    name: &str,
    addresses: &[IpAddr],
    listed: &BTreeSet<String>,
    situation: &CheckInput,
) -> Option<IpAddr> {
    let facts = situation.known().into_iter().find(|facts| facts.name == name)?;
    addresses.iter().copied().find(|address| {
        let is_own = facts.addresses.iter().any(|own| own.address == *address);
        !address.is_loopback() && !is_own && !listed.contains(&address.to_string())
    })
}

fn clocks(situation: &CheckInput, lines: &mut CheckResults) {
    let mut compared = 0;
    for (host, answer) in &situation.others {
        let HostResponse::Facts { ahead_ms, took_ms, .. } = answer else { continue };
        compared += 1;
        let off_ms = ahead_ms.unsigned_abs().saturating_sub(*took_ms);
        let way = if *ahead_ms > 0 { "ahead of" } else { "behind" };
        let what = format!("the clock of {host} is {} {way} that of {}", span(off_ms), situation.own);
        if off_ms >= CLOCK_ERROR_MS {
            lines.error(Topic::Clocks, what, TIME_SERVICE);
        } else if off_ms >= CLOCK_WARNING_MS {
            lines.warning(Topic::Clocks, what, TIME_SERVICE);
        }
    }
    if compared > 0 {
        lines.ok_unless_reported(Topic::Clocks, format!("the clocks of {} hosts agree", compared + 1));
    }
}

pub(crate) fn span(ms: u64) -> String {
    match ms {
        0..=9_999 => format!("{}.{} s", ms / 1000, ms % 1000 / 100),
        10_000..=599_999 => format!("{} s", ms / 1000),
        _ => format!("{} minutes", ms / 60_000),
    }
}

fn versions(situation: &CheckInput, lines: &mut CheckResults) {
    let known = situation.known();
    let mut differs = |program: &str, version: &dyn Fn(&HostFacts) -> Option<String>| {
        let mut hosts: BTreeMap<String, Vec<&str>> = BTreeMap::new();
        for facts in &known {
            if let Some(version) = version(facts).filter(|version| !version.is_empty()) {
                hosts.entry(version).or_default().push(&facts.name);
            }
        }
        if hosts.len() > 1 {
            let each: Vec<String> =
                hosts.iter().map(|(version, hosts)| format!("{version} on {}", hosts.join(", "))).collect();
            let what = format!("several versions of {program}: {}", each.join("; "));
            lines.warning(Topic::Versions, what, "Bring all hosts to the same version, one after the other");
        }
        hosts.into_keys().next()
    };
    let hafen = differs("hafen", &|facts| Some(facts.version.clone()));
    let corosync = differs("corosync", &|facts| facts.check.corosync.clone());
    let corosync_there = corosync.is_some();
    if !corosync_there {
        lines.warning(
            Topic::Versions,
            "Corosync is not installed here",
            "Install it: `apt install corosync`; hosts find each other by it",
        );
    }
    let all = [("hafen", hafen), ("corosync", corosync)];
    let all: Vec<String> =
        all.into_iter().filter_map(|(name, version)| Some(format!("{name} {}", version?))).collect();
    lines.ok_unless_reported(Topic::Versions, all.join(", "));
}

fn files(situation: &CheckInput, conf: &CorosyncConf, lines: &mut CheckResults) {
    let own = &situation.facts.check.corosync_conf;
    for answer in situation.others.values() {
        let HostResponse::Facts { facts, .. } = answer else { continue };
        if facts.check.corosync_conf.is_none() {
            lines.error(
                Topic::Configuration,
                format!("{} has no corosync.conf", facts.name),
                Fix::PushFiles.hint(|command| format!("Bring it there with {command}")),
            );
        } else if facts.check.corosync_conf != *own {
            lines.error(
                Topic::Configuration,
                format!("corosync.conf of {} differs from that of {}", facts.name, situation.own),
                Fix::PushFiles.hint(|command| {
                    format!("`hafen files diff` shows the difference, {command} makes all hosts alike")
                }),
            );
        }
    }
    let version = conf.config_version();
    for facts in situation.known() {
        let Some(running) = facts.check.running_config_version else { continue };
        let is_same = facts.check.corosync_conf == *own;
        if is_same && running != version && version > 0 {
            lines.warning(
                Topic::Configuration,
                format!(
                    "Corosync on {} runs version {running} of its file, which is at {version}",
                    facts.name
                ),
                format!("Run `corosync-cfgtool -R` on {}", facts.name),
            );
        }
    }
    let known = situation.known().len();
    lines.ok_unless_reported(
        Topic::Configuration,
        counted(known, "host has a sound corosync.conf", "hosts have the same corosync.conf"),
    );
}

/// Reports a watchdog whose timeout is longer than the other hosts wait. Nothing starts on its host.
fn too_slow(situation: &CheckInput, at: &str, path: &str, timeout_s: Option<u64>, lines: &mut CheckResults) {
    let (Some(cib), Some(timeout_s)) = (&situation.cib, timeout_s) else { return };
    let assumed_ms = u64::try_from(cib.property_timeout_ms("stonith-watchdog-timeout")).unwrap_or(u64::MAX);
    let needed_ms = cib.property_duration_ms("daemon-restart-timeout").saturating_add(timeout_s * 1000);
    let is_as_wanted = timeout_s * 1000 <= cib.property_duration_ms("watchdog-timeout");
    if assumed_ms > needed_ms || is_as_wanted && assumed_ms > timeout_s * 1000 {
        return;
    }
    let needed_s = needed_ms.div_ceil(1000);
    let example = Fix::set_property("stonith-watchdog-timeout", &format!("{}s", needed_s + 1));
    let text = format!(
        "Its driver takes no shorter time: set stonith-watchdog-timeout to more than {needed_s} s, as with {example}"
    );
    lines.error(
        Topic::Watchdog,
        format!("{at} starts nothing: {path} resets it only {timeout_s} s after it was last fed"),
        Hint::new(text, Fix::EditProperties),
    );
}

fn watchdogs(situation: &CheckInput, lines: &mut CheckResults) {
    let timeout_ms =
        situation.cib.as_ref().map_or(0, |cib| cib.property_timeout_ms("stonith-watchdog-timeout"));
    let has_lease = situation.cib.as_ref().is_some_and(hafen_cib::Cib::has_lease);
    let mut unused: Vec<&str> = Vec::new();
    let mut none: Vec<&str> = Vec::new();
    let mut unarmed: Vec<&str> = Vec::new();
    let mut endless: Vec<&str> = Vec::new();
    for facts in situation.known() {
        let (at, watchdog) = (&facts.name, &facts.check.watchdog);
        if watchdog.nowayout {
            endless.push(at);
        }
        match &watchdog.configured {
            Some(path) if !watchdog.present => lines.error(
                Topic::Watchdog,
                format!("{at} is to hold the watchdog {path}, which is not there"),
                format!("Load its driver on {at} (softdog, if there is no other), or correct /etc/hafen/daemon.json"),
            ),
            None if timeout_ms != 0 => lines.error(
                Topic::Watchdog,
                format!("stonith-watchdog-timeout is set, and {at} holds no watchdog: nothing resets it"),
                "Run `hafen fence add watchdog`, or `hafen fence remove watchdog`",
            ),
            // The lease reports its own watchdogs.
            _ if has_lease && timeout_ms == 0 => {}
            None if watchdog.available.is_some() => unused.push(at),
            None => none.push(at),
            Some(_) if timeout_ms == 0 => unarmed.push(at),
            Some(path) => too_slow(situation, at, path, watchdog.timeout_s, lines),
        }
    }
    const WHY: &str = "`hafen fence add disk DEVICE` or `hafen fence add watchdog` sets one up";
    let cases = [
        (unused, "a watchdog that is not used", WHY.into()),
        (none, "no watchdog: a host that hangs is ended by a fence device or not at all", WHY.into()),
        (unarmed, "a watchdog that is not armed", Hint::from(WHY)),
        (
            endless,
            "a watchdog that cannot be disarmed once it runs (nowayout)",
            "After hafen has stopped, its executor feeds it until the host is off: do not kill that process, or load the driver with \
             nowayout=0".into(),
        ),
    ];
    for (hosts, what, hint) in cases.into_iter().filter(|(hosts, _, _)| !hosts.is_empty()) {
        lines.advice(Topic::Watchdog, format!("on {}: {what}", hosts.join(", ")), hint);
    }
    let device_ms = situation.conf.as_ref().and_then(CorosyncConf::quorum_device_sync_timeout_ms);
    if let (Some(cib), Some(sync_timeout_ms)) = (&situation.cib, device_ms)
        && let Some(finding) = check_watchdog(cib, known_after_ms(sync_timeout_ms))
    {
        lines.error(Topic::Watchdog, finding.problem, finding.hint);
    }
    if timeout_ms != 0 {
        lines.ok_unless_reported(
            Topic::Watchdog,
            format!("armed before the first start, {} s", timeout_ms / 1000),
        );
    }
}
