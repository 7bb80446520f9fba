//! Generates the page of resource agents from their metadata.

use hafen_cib::metadata::{AgentAction, AgentMetadata, Parameter};
use hafen_resource_agents::{RESOURCE_AGENTS, metadata};

use super::{assert_current, code, code_list, sentence, table};

const INTRODUCTION: &str = "\
# Resource agents

An agent starts, stops and checks one kind of resource. These agents are part of Hafen. `hafen vm` and `hafen site` configure most of them for you.
To change a parameter, run `hafen crm resource param RESOURCE set NAME VALUE`. **That restarts the resource, unless the parameter is marked as reloadable.**

[libvirt guests](libvirt.md) and [Xen guests](xen.md) explain how the agents for VMs behave. For any other installed agent, run `hafen crm ra info AGENT`.

";

fn parameter_row(parameter: &Parameter) -> Vec<String> {
    let values = if parameter.options.is_empty() {
        parameter.content_type.clone()
    } else {
        code_list(&parameter.options)
    };
    let default = if parameter.required {
        "Required".to_owned()
    } else {
        code(parameter.default.as_deref().unwrap_or_default())
    };
    let description = if parameter.long_description.is_empty() {
        &parameter.short_description
    } else {
        &parameter.long_description
    };
    assert!(!description.is_empty(), "{} has no description", parameter.name);
    let reloadable = if parameter.reloadable { " Reloadable." } else { "" };
    vec![code(&parameter.name), values, default, sentence(description) + reloadable]
}

fn action_row(action: &AgentAction) -> Vec<String> {
    let seconds = |time_ms: Option<u64>| time_ms.map(|ms| format!("{} s", ms / 1000)).unwrap_or_default();
    let role = action.role.as_ref().map(|role| format!(" ({role})")).unwrap_or_default();
    vec![format!("`{}`{role}", action.name), seconds(action.timeout_ms), seconds(action.interval_ms)]
}

#[test]
fn the_page_of_agents_is_current() {
    let (mut index, mut sections) = (Vec::new(), String::new());
    for name in RESOURCE_AGENTS {
        let agent = AgentMetadata::parse(&metadata(name).expect("metadata")).expect("valid metadata");
        index.push(vec![format!("[`ocf:hafen:{name}`](#{name})"), sentence(&agent.short_description)]);
        let parameters: Vec<Vec<String>> = agent.parameters.iter().map(parameter_row).collect();
        let actions: Vec<Vec<String>> =
            agent.actions.iter().filter(|action| action.name != "meta-data").map(action_row).collect();
        sections += &format!("## {name}\n\n{}\n\n", sentence(&agent.long_description));
        sections += &table(&["Parameter", "Type", "Default", "Meaning"], &parameters);
        sections += &table(&["Action", "Suggested timeout", "Suggested interval"], &actions);
    }
    assert_current("agents.md", &format!("{INTRODUCTION}{}{sections}", table(&["Agent", "Purpose"], &index)));
}
