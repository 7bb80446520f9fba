//! Translates cluster-glue's fence plugins into agents that can be run.

use std::collections::BTreeMap;

use hafen_cib::old_names::exchanged;

use crate::fence::FenceInvocation;

/// cluster-glue's plugins in C, which only its own library can load, each with the agent of fence-agents for the same device.
const PLUGINS_IN_C: &[(&str, Option<&str>)] = &[
    ("apcmaster", Some("fence_apc")),
    ("apcsmart", None),
    ("baytech", None),
    ("bladehpi", Some("fence_bladecenter")),
    ("cyclades", None),
    ("drac3", Some("fence_drac")),
    ("ibmhmc", Some("fence_lpar")),
    ("ipmilan", Some("fence_ipmilan")),
    ("nw_rpc100s", None),
    ("rcd_serial", Some("fence_rcd_serial")),
    ("rps10", None),
    ("suicide", None),
    ("wti_mpc", Some("fence_wti")),
    ("wti_nps", Some("fence_wti")),
];

/// Returns a hint on how to replace a plugin in [`PLUGINS_IN_C`]. `None` for other agents.
pub(crate) fn replacement(kind: &str) -> Option<String> {
    let (_, replacement) = PLUGINS_IN_C.iter().find(|(name, _)| *name == kind)?;
    let advice = match replacement {
        Some(agent) => format!("use stonith:{agent}, with its own parameters"),
        None => "there is no agent for its device".to_owned(),
    };
    Some(format!("stonith:{kind} is a plugin of cluster-glue that only its own library can load: {advice}"))
}

/// Translates a deprecated agent name with the table of `hafen config translate`. Returns the current agent, its parameters, and
/// a note for the user. `None` if the table lacks the name.
pub fn translated(
    kind: &str,
    parameters: &BTreeMap<String, String>,
) -> Option<(String, BTreeMap<String, String>, String)> {
    let (today, renamed) = exchanged(&format!("stonith:{kind}"))?;
    let rename = |(name, value): (&String, &String)| {
        let entry = renamed.iter().find(|entry| entry.old == name);
        let changed = entry.and_then(|entry| Some((entry.today.to_owned(), (entry.value)(value)?)));
        changed.unwrap_or_else(|| (name.clone(), value.clone()))
    };
    let parameters = parameters.iter().map(rename).collect();
    let note = format!("stonith:{kind} is run as {today}: `hafen config translate` configures that one");
    Some((today.strip_prefix("stonith:")?.to_owned(), parameters, note))
}

impl FenceInvocation {
    /// Returns the invocation with the current agent and parameter names, and a note for the user if it was translated.
    pub(crate) fn of_today(&self) -> (Self, Option<String>) {
        match translated(&self.agent, &self.parameters) {
            Some((agent, parameters, note)) => (Self { agent, parameters, ..self.clone() }, Some(note)),
            None => (self.clone(), None),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::FenceFamily;

    #[test]
    fn old_names_are_translated_with_a_note() {
        let old = [("ipaddr", "10.0.0.9"), ("port", "161"), ("community", "private")];
        let old = old.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        let (agent, parameters, note) = translated("apcmastersnmp", &old).expect("an old name");
        assert_eq!(agent, "fence_apc_snmp");
        assert_eq!(parameters["ip"], "10.0.0.9");
        assert_eq!(parameters["udpport"], "161");
        assert!(!parameters.contains_key("port") && note.contains("fence_apc_snmp"));
        assert!(translated("fence_ipmilan", &BTreeMap::new()).is_none());
    }

    #[test]
    fn families_are_recognized_by_name() {
        assert_eq!(FenceFamily::of("external/ssh"), FenceFamily::External);
        assert_eq!(FenceFamily::of("fence_ipmilan"), FenceFamily::FenceAgents);
        assert!(!FenceFamily::of("external/rackpdu").reads_back());
        assert!(replacement("ipmilan").expect("known").contains("fence_ipmilan"));
    }
}
