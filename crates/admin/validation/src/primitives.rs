//! Looks up a primitive's agent, and the agent's actions for its operations.

use hafen_cib::metadata::{AgentAction, AgentMetadata};
use hafen_cib::{Cib, Element};

/// Returns the agent of a primitive or template. A primitive that uses a template has the template's agent.
pub fn agent_of(cib: &Cib, id: &str) -> Result<String, String> {
    let found = primitive(cib, id).ok_or_else(|| match cib.document().by_id(id) {
        Some(_) => format!("{id} is not a primitive"),
        None => format!("object {id} does not exist"),
    })?;
    let of = match found.attribute("template") {
        Some(template) => cib.document().all_by_id(template).into_iter().find(|one| one.name() == "template"),
        None => Some(found),
    };
    let of = of.ok_or_else(|| format!("the template of {id} does not exist"))?;
    let parts = ["class", "provider", "type"].into_iter().filter_map(|name| of.attribute(name));
    Ok(parts.collect::<Vec<_>>().join(":"))
}

/// Finds a primitive or template by ID.
pub fn primitive<'c>(cib: &'c Cib, id: &str) -> Option<Element<'c>> {
    let found = cib.document().all_by_id(id).into_iter();
    found.into_iter().find(|one| matches!(one.name(), "primitive" | "template"))
}

/// Finds the agent's action for an operation. Among several of that name, it prefers a matching depth and role.
pub fn action_of<'m>(operation: Element<'_>, metadata: &'m AgentMetadata) -> Option<&'m AgentAction> {
    let name = operation.attribute("name")?;
    let depth = operation
        .descendants()
        .find(|pair| pair.attribute("name") == Some("OCF_CHECK_LEVEL"))
        .and_then(|pair| pair.attribute("value"))
        .and_then(|depth| depth.parse().ok())
        .unwrap_or(0);
    let actions = || metadata.actions.iter().filter(|action| action.name == name);
    let role = operation.attribute("role").map(str::to_owned);
    actions()
        .find(|action| action.depth == depth && action.role == role)
        .or_else(|| actions().find(|action| action.depth == depth))
        .or_else(|| actions().next())
}

/// Formats a duration in the crm syntax.
pub fn time(milliseconds: u64) -> String {
    if milliseconds.is_multiple_of(1000) {
        format!("{}s", milliseconds / 1000)
    } else {
        format!("{milliseconds}ms")
    }
}
