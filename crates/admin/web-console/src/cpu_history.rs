//! CPU usage of the VMs in the last hour, with one sample per minute. All users share it.
//!
//! It feeds the events `hour` and `minute` of the live stream, which are released API. The pages use `api/load.rs` instead.

use std::collections::BTreeMap;

use serde_json::{Map, Value};

/// Number of samples per VM.
const VALUES: usize = 60;
/// Limit of tracked VMs. Their samples take 60 kB, plus the names.
const MACHINES_MAXIMUM: usize = 1_000;
const UNKNOWN: u8 = u8::MAX;

/// CPU percentages by VM, with the current minute last.
#[derive(Default)]
pub(crate) struct CpuHistory {
    machines: BTreeMap<Box<str>, [u8; VALUES]>,
}

fn json(percent: u8) -> Value {
    if percent == UNKNOWN { Value::Null } else { percent.into() }
}

impl CpuHistory {
    /// Advances by one minute. `machines` has the existing VMs with their CPU percentages, or is `None` if the status was
    /// unavailable.
    pub(crate) fn pass<'m>(&mut self, machines: Option<impl Iterator<Item = (&'m str, Option<u32>)>>) {
        for values in self.machines.values_mut() {
            values.rotate_left(1);
            values[VALUES - 1] = UNKNOWN;
        }
        let Some(machines) = machines else { return };
        let mut before = std::mem::take(&mut self.machines);
        for (name, percent) in machines.take(MACHINES_MAXIMUM) {
            let mut values = before.remove(name).unwrap_or([UNKNOWN; VALUES]);
            let percent = percent.and_then(|percent| u8::try_from(percent.min(100)).ok());
            values[VALUES - 1] = percent.unwrap_or(UNKNOWN);
            self.machines.insert(name.into(), values);
        }
    }

    /// Whether there are VMs, but no sample for any of them yet.
    pub(crate) fn is_blank(&self) -> bool {
        !self.machines.is_empty() && self.machines.values().flatten().all(|percent| *percent == UNKNOWN)
    }

    /// Returns all samples of the named VMs.
    pub(crate) fn all<'n>(&self, names: impl Iterator<Item = &'n String>) -> Map<String, Value> {
        let known = |values: &[u8; VALUES]| {
            let values = values.iter().skip_while(|percent| **percent == UNKNOWN);
            values.copied().map(json).collect::<Value>()
        };
        names.filter_map(|name| Some((name.clone(), known(self.machines.get(name.as_str())?)))).collect()
    }

    /// Returns the latest sample of the named VMs.
    pub(crate) fn last<'n>(&self, names: impl Iterator<Item = &'n String>) -> Map<String, Value> {
        let last = |name: &String| Some(json(*self.machines.get(name.as_str())?.last()?));
        names.filter_map(|name| Some((name.clone(), last(name)?))).collect()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_hour_is_kept_of_what_is_there() {
        let names = ["vm1", "vm2", "vm3"].map(str::to_owned);
        let mut hour = CpuHistory::default();
        let pass = |hour: &mut CpuHistory, now: &[(&str, Option<u32>)]| hour.pass(Some(now.iter().copied()));
        assert!(!hour.is_blank());
        pass(&mut hour, &[("vm2", None)]);
        assert!(hour.is_blank());
        pass(&mut hour, &[("vm1", Some(3)), ("vm2", None)]);
        assert!(!hour.is_blank());
        hour.pass(None::<std::iter::Empty<_>>);
        pass(&mut hour, &[("vm1", Some(250)), ("vm3", Some(7))]);
        let all = Value::Object(hour.all(names.iter()));
        assert_eq!(all, json!({ "vm1": [3, null, 100], "vm3": [7] }), "what is gone is forgotten");
        assert_eq!(Value::Object(hour.last(names[..1].iter())), json!({ "vm1": 100 }));
        for _ in 0..70 {
            pass(&mut hour, &[("vm1", Some(1))]);
        }
        assert_eq!(hour.all(names.iter())["vm1"].as_array().map(Vec::len), Some(VALUES));
    }

    #[test]
    fn its_memory_has_a_bound() {
        let names: Vec<String> = (0..3_000).map(|number| format!("machine{number}")).collect();
        let mut hour = CpuHistory::default();
        hour.pass(Some(names.iter().map(|name| (name.as_str(), Some(5)))));
        let bytes: usize =
            hour.machines.keys().map(|name| name.len() + size_of::<(Box<str>, [u8; VALUES])>()).sum();
        assert!(hour.machines.len() == MACHINES_MAXIMUM && bytes < 100_000, "{bytes} bytes");
    }
}
