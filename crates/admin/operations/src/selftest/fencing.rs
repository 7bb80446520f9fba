//! Asks the means of fencing about a host, without switching anything.

use std::collections::BTreeSet;
use std::time::Duration;

use hafen_api::FenceCheck;
use hafen_cib::Cib;
use hafen_cib::views::LEASE_DEVICE;
use hafen_procedures::selftest::report::{Cause, Check, Finding, Outcome, Way};

use crate::{Cluster, Failure};

hafen_rpc::calls! {
    /// Has this host ask the fence devices of another one. A host does not use its own management card.
    "selftest.ask-fence-devices" => AskFenceDevices { host: String } -> Vec<FenceCheck>, timeout = Duration::from_secs(120);
}

/// Judges the answers of one device. Returns `None` if it does not serve the host.
fn judge_device(cib: &Cib, id: &str, host: &str, answers: &[&FenceCheck]) -> Option<Finding> {
    let finding = |outcome, detail: &str| {
        Some(Finding::new(Check::Fencing(Way::Device(id.to_owned())), host, outcome).with_detail(detail))
    };
    if let Some(failed) = answers.iter().find(|one| !one.succeeded) {
        // The monitor comes first, and proves the address and the login.
        let cause = if failed.action == "monitor" { Cause::DeviceRefuses } else { Cause::UnknownOutlet };
        return finding(Outcome::Failed(cause), &failed.answer);
    }
    if let Some(idle) = answers.iter().find(|one| !one.was_tried()) {
        return finding(Outcome::Skipped(Cause::NotSupported), &format!("on {}, {}", idle.by, idle.answer));
    }
    if answers.iter().any(|one| one.power_of(host) == Some(false)) {
        return finding(Outcome::Failed(Cause::ReportedOff), "");
    }
    // A fence agent without a list of hosts is asked for the status of those that it has found.
    let finds_its_hosts = cib
        .fencing_devices()
        .any(|one| one.id() == id && one.listed_targets().is_none() && one.agent().starts_with("fence_"));
    finding(Outcome::Passed, "")
        .filter(|_| !finds_its_hosts || answers.iter().any(|one| one.target.is_some()))
}

fn judge(cib: &Cib, host: &str, of_devices: &[FenceCheck], of_host: &[FenceCheck]) -> Vec<Finding> {
    let ids: BTreeSet<&str> = of_devices.iter().map(|one| one.device.as_str()).collect();
    let answers = |id: &str| Vec::from_iter(of_devices.iter().filter(|one| one.device == id));
    let mut all: Vec<Finding> =
        ids.into_iter().filter_map(|id| judge_device(cib, id, host, &answers(id))).collect();
    for one in of_host {
        let check = Check::Fencing(if one.device == LEASE_DEVICE { Way::Lease } else { Way::Watchdog });
        all.push(match (one.was_tried(), one.succeeded) {
            (true, true) => Finding::new(check, host, Outcome::Passed),
            (true, false) => {
                Finding::new(check, host, Outcome::Failed(Cause::NotArmed)).with_detail(&one.answer)
            }
            (false, _) => {
                Finding::new(check, host, Outcome::Skipped(Cause::NotSupported)).with_detail(&one.answer)
            }
        });
    }
    if all.is_empty() {
        all.push(Finding::new(Check::Host, host, Outcome::Failed(Cause::NotCovered)));
    }
    all
}

/// Asks from the next host that can do that, as a real fencing would.
pub(super) fn ask(cluster: &mut Cluster, host: &str) -> Result<Vec<Finding>, Failure> {
    let hosts = cluster.running()?.brief_status()?.hosts;
    let skipped = |cause| {
        Ok(vec![Finding::new(Check::Fencing(Way::Device(String::new())), host, Outcome::Skipped(cause))])
    };
    let Some(at) = hosts.iter().position(|one| one.name == host && one.is_member()) else {
        return skipped(Cause::HostUnavailable);
    };
    let mut others = hosts[at + 1..].iter().chain(&hosts[..at]).filter(|one| one.is_member());
    let Some(asker) = others.find(|one| cluster.host_offers::<AskFenceDevices>(&one.name).unwrap_or(false))
    else {
        return skipped(if hosts.len() == 1 { Cause::SingleHost } else { Cause::OlderRelease });
    };
    let of_devices = cluster.call(&asker.name, &AskFenceDevices { host: host.to_owned() })?;
    let of_host = cluster.check_self_fencing(Some(host))?;
    Ok(judge(&cluster.cib(false)?, host, &of_devices, &of_host))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outcomes(parameters: &str, answers: &[(&str, bool, &str)]) -> Vec<Outcome> {
        let mut cib = Cib::new();
        let text = format!("node h1\nprimitive pdu stonith:fence_apc params ip=pdu {parameters}");
        crate::rewriting::replace(&mut cib, &[], &text).expect("it fits");
        let check = |(action, succeeded, answer): &(&str, bool, &str)| FenceCheck {
            device: "pdu".to_owned(),
            target: (*action == "status").then(|| "h1".to_owned()),
            by: "h2".to_owned(),
            action: (*action).to_owned(),
            succeeded: *succeeded,
            answer: (*answer).to_owned(),
            took_ms: 1,
        };
        judge(&cib, "h1", &Vec::from_iter(answers.iter().map(check)), &[])
            .iter()
            .map(|one| one.outcome)
            .collect()
    }

    #[test]
    fn a_wrong_password_and_an_unknown_outlet_have_different_causes() {
        let (map, monitor) = ("pcmk_host_map=h1:1", ("monitor", true, "answers"));
        assert_eq!(outcomes(map, &[monitor, ("status", true, "on")]), [Outcome::Passed]);
        assert_eq!(outcomes(map, &[("monitor", false, "no login")]), [Outcome::Failed(Cause::DeviceRefuses)]);
        assert_eq!(
            outcomes(map, &[monitor, ("status", false, "no plug")]),
            [Outcome::Failed(Cause::UnknownOutlet)]
        );
        assert_eq!(outcomes(map, &[monitor, ("status", true, "off")]), [Outcome::Failed(Cause::ReportedOff)]);
        assert_eq!(outcomes("", &[monitor]), [Outcome::Failed(Cause::NotCovered)]);
    }
}
