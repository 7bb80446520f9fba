//! Checks of fencing: devices are configured for every host, may run where they are needed, and respond.

use std::collections::{BTreeMap, BTreeSet};

use hafen_api::FenceCheck;
use hafen_cib::Cib;
use hafen_cib::checks::{self, Severity};
use hafen_cib::views::FencingDevice;
use hafen_fix::{Fix, Hint};
use hafen_system::corosync_conf::CorosyncConf;

use crate::{CheckInput, CheckResults, DaemonView, Level, Topic};

/// Fence agents whose success does not prove that the host is off.
const NO_PROOF: [&str; 4] = ["ssh", "external/ssh", "null", "external/null"];

pub(crate) fn judge(situation: &CheckInput, lines: &mut CheckResults) {
    let Some(cib) = &situation.cib else {
        if situation.conf.is_some() {
            lines.advice(
                Topic::Fencing,
                "not checked: the daemon gave no configuration",
                "Fix the problems with the cluster and its daemon first",
            );
        }
        return;
    };
    if !cib.property_boolean("stonith-enabled") {
        return;
    }
    let devices: Vec<FencingDevice<'_>> =
        cib.fencing_devices().filter(|device| device.is_enabled() && !device.is_watchdog()).collect();
    // Only full cluster members are checked here, not remote nodes.
    let hosts: Vec<String> = cib.host_names().map(str::to_owned).collect();
    for device in &devices {
        let fault = device.fixed_outlet().and_then(|outlet| outlet.fault(device.id()));
        if let Some((problem, hint)) = fault {
            lines.error(Topic::Fencing, problem, hint);
        }
    }
    covered(cib, &devices, &hosts, lines);
    let has_quorum_device = situation.conf.as_ref().is_some_and(CorosyncConf::has_quorum_device);
    rules(cib, &devices, has_quorum_device, lines);
    for (host, reason) in situation.daemon.iter().flat_map(|daemon| &daemon.unclean) {
        lines.error(
            Topic::Fencing,
            format!("{host} is lost, and not known to be off: what ran there starts nowhere else ({reason})"),
            Fix::ShowFencings { host: host.clone() }
                .hint(|command| format!("Fix its fence device; {command} shows what was tried")),
        );
    }
    let failed = situation.daemon.iter().flat_map(|daemon| &daemon.failed_devices);
    for failed in failed.filter(|failed| devices.iter().any(|device| device.id() == failed.device)) {
        lines.error(Topic::Fencing, &failed.what, failed.hint.clone());
    }
    let mut tried = String::new();
    match &situation.daemon {
        Some(DaemonView { drill: Some(Ok(answers)), .. }) => {
            drill(answers, &devices, lines);
            let asked = answers.iter().filter(|answer| answer.was_tried()).map(|answer| &answer.device);
            tried = format!(" ({} tried here)", asked.collect::<BTreeSet<_>>().len());
        }
        Some(DaemonView { drill: Some(Err(why)), .. }) => {
            lines.error(
                Topic::Fencing,
                format!("the devices could not be asked: {why}"),
                Fix::Drill.hint(|command| format!("Try {command}")),
            );
        }
        _ => {}
    }
    // Hosts without a device are reported under `Topic::Protection`. Do not call fencing fine after an error there.
    if lines.0.iter().all(|line| line.topic != Topic::Protection || line.level < Level::Error) {
        let text = format!("devices: {}{tried}, hosts: {}", devices.len(), hosts.len());
        lines.ok_unless_reported(Topic::Fencing, text);
    }
}

/// Advises a second, independent device for hosts that have only one, and warns of devices that prove nothing.
fn covered(cib: &Cib, devices: &[FencingDevice<'_>], hosts: &[String], lines: &mut CheckResults) {
    let mut alone: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for host in hosts {
        let own: Vec<&FencingDevice<'_>> = devices.iter().filter(|device| device.may_target(host)).collect();
        if let ([one], false) = (own.as_slice(), cib.counts_on_watchdog() || cib.counts_on_lease()) {
            alone.entry(one.agent()).or_default().push(host);
        }
    }
    for (agent, hosts) in alone {
        lines.advice(
            Topic::SinglePoint,
            format!(
                "only one device ({agent}) fences {}: without it, what was there stays down",
                hosts.join(", ")
            ),
            Hint::new(
                "Add a second device of another kind as level 2, such as a switched power outlet or a lease disk",
                Fix::AddFenceDevice { target: None },
            ),
        );
    }
    let weak: BTreeSet<&str> = devices
        .iter()
        .filter(|device| NO_PROOF.contains(&device.agent()))
        .map(|device| device.id())
        .collect();
    for id in weak {
        lines.warning(
            Topic::Fencing,
            format!("the device {id} proves nothing: a host that hangs is taken for dead while it is not"),
            Hint::new(
                "Use a device that cuts the power, such as IPMI or a switched outlet",
                Fix::AddFenceDevice { target: None },
            ),
        );
    }
}

/// Reports the findings of the configuration checks that concern fence devices.
fn rules(cib: &Cib, devices: &[FencingDevice<'_>], has_quorum_device: bool, lines: &mut CheckResults) {
    let (race, watchdog) = (checks::check_fence_race(cib), checks::check_watchdog(cib, 0));
    for finding in checks::check(cib) {
        let about = |device: &FencingDevice<'_>| {
            finding.id == device.id() || finding.device.as_deref() == Some(device.id())
        };
        let lacks_delay = race.as_ref() == Some(&finding);
        // With a quorum device, the watchdog needs a longer timeout (see `hosts::watchdogs`), and two hosts do not fence each
        // other.
        let applies = !has_quorum_device && (watchdog.as_ref() == Some(&finding) || lacks_delay);
        let is_reported = lines.0.iter().any(|line| line.what == finding.problem);
        if is_reported || !devices.iter().any(about) && !applies {
            continue;
        }
        let fix = delay_advice(cib, devices)
            .filter(|_| lacks_delay)
            .unwrap_or(Hint { text: finding.hint, remedy: finding.remedy });
        match finding.severity {
            Severity::Error => lines.error(Topic::Fencing, &finding.problem, fix),
            _ => lines.warning(Topic::Fencing, &finding.problem, fix),
        }
    }
}

/// Returns a hint that lets the first of two hosts win a fence race. The delay names that host, since one device may fence both.
fn delay_advice(cib: &Cib, devices: &[FencingDevice<'_>]) -> Option<Hint> {
    let first = cib.host_names().next()?;
    let own = devices.iter().filter(|device| device.may_target(first));
    let id = own.min_by_key(|device| device.delay_ms(first))?.id();
    Some(
        Fix::Edit { id: id.to_owned() }
            .hint(|command| format!("Let {first} win: set pcmk_delay_base={first}:5s with {command}")),
    )
}

fn drill(answers: &[FenceCheck], devices: &[FencingDevice<'_>], lines: &mut CheckResults) {
    for answer in answers.iter().filter(|answer| !answer.succeeded) {
        let target = answer.target.as_ref().map(|target| format!(" of {target}")).unwrap_or_default();
        let reply = if answer.answer.is_empty() { "no answer".to_owned() } else { answer.answer.clone() };
        lines.error(
            Topic::Fencing,
            format!("{} at {}: {}{target} failed: {reply}", answer.device, answer.by, answer.action),
            Hint::new(
                format!("Fix the device {}, then test it with {}", answer.device, Fix::Drill),
                Fix::Edit { id: answer.device.clone() },
            ),
        );
    }
    for answer in answers.iter().filter(|answer| !answer.was_tried()) {
        lines.advice(
            Topic::Fencing,
            format!("{} was not tried here: {}", answer.device, answer.answer),
            Fix::Drill.hint(|command| format!("Ask another host: {command} there")),
        );
    }
    let asked: BTreeSet<&str> = answers.iter().map(|answer| answer.device.as_str()).collect();
    for device in devices.iter().filter(|device| !asked.contains(device.id())) {
        lines.warning(
            Topic::Fencing,
            format!("nobody asked the device {}", device.id()),
            Fix::ShowConfiguration
                .hint(|command| format!("Check where it may run with {command}, and which hosts are online")),
        );
    }
}
