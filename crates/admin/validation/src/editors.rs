//! The crm shell's agent metadata and checks, for other editors of the configuration.

use std::collections::BTreeSet;

use hafen_agent_runner::{AgentClass, AgentName, Agents};
use hafen_cib::Cib;
use hafen_cib::checks::{Severity, check, wrong_values};
use hafen_cib::metadata::AgentMetadata;
use hafen_cib::views::Resource;

use super::findings::Findings;
use super::findings::vms::harm;
use crate::agents::{CLASSES, all, block_on};
use crate::{fence_metadata, own_agents};

/// Returns the agents that are installed on this host, and the built-in ones.
#[must_use]
pub fn agents() -> BTreeSet<String> {
    let installed = CLASSES.iter().flat_map(|(_, class)| all(*class)).map(|agent| agent.to_string());
    let own = hafen_resource_agents::RESOURCE_AGENTS.map(|kind| format!("ocf:hafen:{kind}"));
    installed.chain(own).chain(["stonith:meatware", "stonith:null"].map(str::to_owned)).collect()
}

/// Returns an agent's parsed metadata.
pub fn describe(agent: &AgentName) -> Result<AgentMetadata, String> {
    let text = match own_agents::is_own(agent) {
        true => own_agents::metadata(agent)?,
        false => {
            let asked = block_on(Agents::default().metadata(agent));
            asked.map_err(|_| format!("{agent} cannot be asked now"))?.map_err(|error| error.to_string())?
        }
    };
    let text =
        if agent.class == AgentClass::Stonith { fence_metadata::rewrite_like_fencer(&text) } else { text };
    AgentMetadata::parse(&text).map_err(|error| format!("the metadata of {agent} cannot be read: {error}"))
}

/// Returns the findings of `commit` for a change: the errors, which need force, and the warnings.
#[must_use]
pub fn findings(before: &Cib, after: &Cib) -> (Vec<String>, Vec<String>) {
    let (found, known) =
        (Findings::with_force_hint(before, after, "apply it despite this error"), wrong_values(before));
    let wrong = wrong_values(after).into_iter().filter(|value| !known.contains(value));
    let known = of_devices(before);
    let warnings =
        found.warnings.into_iter().chain(of_devices(after).into_iter().filter(|text| !known.contains(text)));
    // Harm to VMs is an error here. The crm shell only warns of it, since scripts may rely on that.
    let errors: Vec<String> =
        wrong.chain(found.schema_violations).chain(found.errors).chain(harm(before, after)).collect();
    let warnings: BTreeSet<String> =
        warnings.filter(|text| errors.iter().all(|error| !text.starts_with(error.as_str()))).collect();
    (errors, warnings.into_iter().collect())
}

/// Warnings about fence devices, such as one that may run on the host that it fences.
fn of_devices(cib: &Cib) -> Vec<String> {
    let is_device = |id: &str| {
        let mut above = std::iter::successors(cib.document().by_id(id), |one| one.parent());
        above.any(|one| one.attribute("class") == Some("stonith") || one.name() == "fencing-level")
    };
    let found = check(cib).into_iter().filter(|one| one.severity != Severity::Error && is_device(&one.id));
    // The metadata of these scripts mark no parameter as required.
    let is_bare = |one: &Resource<'_>| {
        one.agent_type().starts_with("external/")
            && one
                .element()
                .descendants()
                .all(|pair| pair.parent().is_none_or(|set| set.name() != "instance_attributes"))
    };
    let bare = cib
        .primitives()
        .filter(is_bare)
        .map(|one| format!("{} has no parameters, so it cannot reach its device", one.id()));
    found.map(|one| format!("{}; {}", one.problem, one.hint)).chain(bare).collect()
}
