//! Finds failed fence devices in the fencing history.

use std::collections::BTreeMap;

use hafen_fix::{Fix, Hint};

use super::FenceTry;

/// A fence device that failed in the last fencing that needed it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FailedDevice {
    pub device: String,
    /// The problem, as a sentence without its full stop.
    pub what: String,
    /// A hint on how to fix the problem.
    pub hint: Hint,
}

/// Returns the devices whose last real attempt failed. Each item of `fencings` is a target and the attempts on it, oldest first.
/// A successful query proves nothing: a device may answer and still lack the permission to switch power.
pub fn failed_devices<'a>(fencings: impl Iterator<Item = (&'a str, &'a [FenceTry])>) -> Vec<FailedDevice> {
    let mut last = BTreeMap::new();
    for (target, tried) in fencings {
        let switched = |one: &&FenceTry| matches!(one.action.as_str(), "off" | "on" | "reboot");
        let reads = tried.iter().filter(|one| !switched(one) && !one.succeeded);
        // A failed query counts too, because the device then got no command to switch.
        for one in reads.chain(tried.iter().filter(switched)) {
            last.insert(one.device.as_str(), (target, one));
        }
    }
    let failed = last.into_iter().filter(|(_, (_, one))| !one.succeeded);
    failed.map(|(device, (target, one))| FailedDevice::of(device, target, one)).collect()
}

impl FailedDevice {
    fn of(device: &str, target: &str, failed: &FenceTry) -> Self {
        let answer = match failed.answer.lines().next_back() {
            None | Some("") => String::new(),
            Some(line) => format!(": {line}"),
        };
        Self {
            device: device.to_owned(),
            what: format!(
                "the fence device {device} failed when it was needed last ({} of {target}{answer}), and has fenced nothing since",
                failed.action
            ),
            hint: Fix::RealDrill { host: target.to_owned() }.hint(|drill| {
format!("Fix it, then test it with {drill}, or, once {target} is back, accept it with `hafen fence forget {target}`")
}),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tried(device: &str, action: &str, succeeded: bool) -> FenceTry {
        let (device, action) = (device.to_owned(), action.to_owned());
        FenceTry { device, level: 1, action, succeeded, answer: "x\nno power".to_owned(), took_ms: 1 }
    }

    #[test]
    fn a_device_that_failed_stays_a_finding_until_it_has_fenced() {
        let failed = vec![tried("f1", "off", false), tried("f2", "off", true)];
        let named = |fencings: &[&[FenceTry]]| -> Vec<String> {
            let found = failed_devices(fencings.iter().map(|tried| ("host2", *tried)));
            found.into_iter().map(|one| one.device).collect()
        };
        assert_eq!(named(&[&failed]), ["f1"]);
        assert_eq!(named(&[&failed, &[tried("f1", "status", true)]]), ["f1"], "to read is not to switch");
        assert_eq!(named(&[&failed, &[tried("f1", "reboot", true)]]), [""; 0]);
        assert_eq!(named(&[&[tried("f1", "off", true)], &[tried("f1", "status", false)]]), ["f1"]);
        let reported = failed_devices([("host2", failed.as_slice())].into_iter());
        assert!(reported[0].what.contains("(off of host2: no power)"), "{reported:?}");
    }
}
