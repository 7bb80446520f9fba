//! Lists the agents installed on this host, and prints their metadata.

use std::collections::BTreeSet;
use std::path::Path;

use hafen_agent_runner::{AgentClass, AgentName, Agents};
use hafen_cib::xml::escaped_value;
use hafen_validation::agents::{CLASSES, all};
use hafen_validation::{fence_metadata, own_agents};

use super::super::output::{self, CrmExit, Failed, Printed};

/// Directory that exists if systemd is running.
const RUNNING_SYSTEMD: &str = "/run/systemd/system";

fn list(name: &str, found: &[String]) -> Printed {
    let items: String =
        found.iter().map(|found| format!("  <item>{}</item>\n", escaped_value(found))).collect();
    let mut printed = Printed::default();
    printed
        .add(&found.join("\n"), &format!("<list name=\"{name}\" count=\"{}\">\n{items}</list>", found.len()));
    printed
}

fn error(text: String, exit: CrmExit) -> Failed {
    let what = if exit == CrmExit::Error { "Error occurred" } else { "No such object" };
    Failed { notes: vec![text], ..Failed::new(exit, format!("Error performing operation: {what}")) }
}

/// Lists the agent standards available on this host. The class `heartbeat` is left out, as in Pacemaker.
pub(super) fn standards() -> Printed {
    let is_here = |class| match class {
        AgentClass::Systemd => Path::new(RUNNING_SYSTEMD).exists(),
        AgentClass::Heartbeat => false,
        _ => true,
    };
    let here = CLASSES.iter().filter(|(_, class)| is_here(*class)).map(|(name, _)| (*name).to_owned());
    list("standards", &here.collect::<Vec<_>>())
}

pub(super) fn providers() -> Printed {
    let providers: BTreeSet<String> =
        all(AgentClass::Ocf).into_iter().filter_map(|agent| agent.provider).collect();
    list("OCF providers", &providers.into_iter().collect::<Vec<_>>())
}

pub(super) fn alternatives(kind: &str) -> Result<Printed, Failed> {
    let found = all(AgentClass::Ocf).into_iter().filter(|agent| agent.kind == kind);
    let found: Vec<String> = found.filter_map(|agent| agent.provider).collect();
    if found.is_empty() {
        return Err(error(format!("No OCF providers found for {kind}"), CrmExit::NoSuchObject));
    }
    Ok(list("OCF providers", &found))
}

pub(super) fn agents(of: &str) -> Result<Printed, Failed> {
    let (standard, provider) = match of.split_once(':') {
        Some((standard, provider)) => (standard, Some(provider)),
        None => (of, None),
    };
    let class = CLASSES.iter().find(|(name, _)| *name == standard).map(|(_, class)| *class);
    let found = class.map(all).unwrap_or_default();
    let found = found.into_iter().filter(|agent| provider.is_none() || agent.provider.as_deref() == provider);
    // An agent name is listed once for each provider that has it.
    let kinds: BTreeSet<(Option<String>, String)> = found.map(|agent| (agent.provider, agent.kind)).collect();
    if kinds.is_empty() {
        let provider = provider.map_or_else(String::new, |provider| format!(" and provider '{provider}'"));
        return Err(error(format!("No agents found for standard '{standard}'{provider}"), CrmExit::Error));
    }
    Ok(list("agents", &kinds.into_iter().map(|(_, kind)| kind).collect::<Vec<_>>()))
}

pub(super) fn metadata(name: &str) -> Result<Printed, Failed> {
    let failed = |text: String| {
        Failed::new(CrmExit::NoSuchObject, format!("{text}\nError performing operation: No such object"))
    };
    let agent = name.parse::<AgentName>();
    let agent = agent.map_err(|_| failed(format!("'{name}' is not a valid agent specification")))?;
    let found = match own_agents::is_own(&agent) {
        true => own_agents::metadata(&agent).ok(),
        false => output::waited(Agents::default().metadata(&agent))?.ok(),
    };
    let unknown = || failed(format!("Metadata query for {name} failed: No such device or address"));
    let xml = found.ok_or_else(unknown)?;
    let xml =
        if agent.class == AgentClass::Stonith { fence_metadata::rewrite_like_fencer(&xml) } else { xml };
    Ok(Printed {
        text: format!("{}\n", xml.trim_end()),
        xml: format!("  <metadata><![CDATA[{xml}]]></metadata>\n"),
    })
}
