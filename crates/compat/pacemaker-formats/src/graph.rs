//! A plan as Pacemaker's transition graph.

use std::fmt::Write as _;

use hafen_cib::xml::{escaped_value, is_name, push_escaped_value};
use hafen_scheduler::{Action, ActionKind, Plan, ResourceRef};

/// Returns a plan as transition graph XML. `recheck_by` is `Plan::recheck_after` as an absolute time, or `None` to omit it.
#[must_use]
pub fn graph_xml(plan: &Plan, transition_id: u64, recheck_by: Option<u64>) -> String {
    let mut text = String::new();
    let parameters = &plan.parameters;
    let _ = write!(
        text,
        "<transition_graph cluster-delay=\"{}\" stonith-timeout=\"{}\" failed-stop-offset=\"{}\" \
             failed-start-offset=\"{}\" batch-limit=\"{}\" transition_id=\"{transition_id}\"",
        escaped_value(&parameters.cluster_delay),
        escaped_value(&parameters.stonith_timeout),
        parameters.failed_stop_offset,
        parameters.failed_start_offset,
        escaped_value(&parameters.batch_limit),
    );
    if let Some(limit) = &parameters.migration_limit {
        let _ = write!(text, " migration-limit=\"{}\"", escaped_value(limit));
    }
    if let Some(moment) = recheck_by {
        let _ = write!(text, " recheck-by=\"{moment}\"");
    }
    if plan.actions.is_empty() {
        text.push_str("/>\n");
        return text;
    }
    text.push_str(">\n");
    for (number, action) in plan.actions.iter().enumerate() {
        synapse(plan, &mut text, number, action);
    }
    text.push_str("</transition_graph>\n");
    text
}

fn outside(plan: &Plan, id: u32) -> Option<&Action> {
    // These actions have consecutive IDs.
    let at = id.checked_sub(plan.outside.first()?.id)?;
    plan.outside.get(usize::try_from(at).ok()?)
}

fn synapse(plan: &Plan, text: &mut String, number: usize, action: &Action) {
    let _ = write!(text, "  <synapse id=\"{number}\"");
    if action.priority > 0 {
        let _ = write!(text, " priority=\"{}\"", action.priority);
    }
    text.push_str(">\n    <action_set>\n      ");
    element(text, action, Some(plan));
    text.push_str("    </action_set>\n");
    if action.inputs.is_empty() {
        text.push_str("    <inputs/>\n");
    } else {
        text.push_str("    <inputs>\n");
        for input in &action.inputs {
            if let Some(input) = plan.action(*input).or_else(|| outside(plan, *input)) {
                text.push_str("      <trigger>\n        ");
                element(text, input, None);
                text.push_str("      </trigger>\n");
            }
        }
        text.push_str("    </inputs>\n");
    }
    text.push_str("  </synapse>\n");
}

/// Writes an action: in full if `plan` is given, and otherwise in the short form of an input.
fn element(text: &mut String, action: &Action, plan: Option<&Plan>) {
    let (tag, resource) = match &action.kind {
        ActionKind::Resource { resource, .. } => ("rsc_op", Some(resource)),
        ActionKind::Pseudo { .. } => ("pseudo_event", None),
        ActionKind::Cluster { resource, .. } => ("crm_event", resource.as_ref()),
        ActionKind::Fence { .. } => ("crm_event", None),
    };
    let _ = write!(text, "<{tag} id=\"{}\"", action.id);
    attribute(text, "operation", action.task().as_str());
    attribute(text, "operation_key", &action.operation_key());
    if let ActionKind::Resource { internal_operation_key: Some(key), .. } = &action.kind {
        attribute(text, "internal_operation_key", key);
    }
    if let Some(node) = &action.node {
        attribute(text, "on_node", &node.uname);
        attribute(text, "on_node_uuid", &node.id);
    }
    if let Some(router) = &action.router {
        attribute(text, "router_node", &router.uname);
    }
    let Some(plan) = plan else {
        text.push_str("/>\n");
        return;
    };
    text.push_str(">\n");
    if let Some(resource) = resource {
        primitive(text, resource);
    }
    text.push_str("        <attributes");
    for (name, value) in action.attributes.iter().filter(|(name, _)| can_be_named(name)) {
        attribute(text, name, value);
    }
    text.push_str(" crm_feature_set=\"3.20.0\"/>\n");
    if !action.downed.is_empty() {
        text.push_str("        <downed>\n");
        for node in &action.downed {
            text.push_str("          <node");
            attribute(text, "id", node);
            text.push_str("/>\n");
        }
        text.push_str("        </downed>\n");
    }
    if action.task().as_str() == "maintenance_nodes" {
        text.push_str("        <maintenance>\n");
        for (node, value) in &plan.maintenance {
            text.push_str("          <node");
            attribute(text, "id", node);
            attribute(text, "node_in_maintenance", if *value { "1" } else { "0" });
            text.push_str("/>\n");
        }
        text.push_str("        </maintenance>\n");
    }
    let _ = writeln!(text, "      </{tag}>");
}

/// Whether `name` is a valid XML attribute name. A parameter's name need not be one.
fn can_be_named(name: &str) -> bool {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-' | b'.');
    let begins = name.as_bytes().first().is_some_and(|first| first.is_ascii_alphabetic() || *first == b'_');
    begins && name.bytes().all(plain) || is_name(name)
}

fn primitive(text: &mut String, resource: &ResourceRef) {
    text.push_str("        <primitive");
    attribute(text, "id", &resource.id);
    if let Some(long_id) = &resource.long_id {
        attribute(text, "long-id", long_id);
    }
    attribute(text, "class", &resource.class);
    if let Some(provider) = &resource.provider {
        attribute(text, "provider", provider);
    }
    attribute(text, "type", &resource.type_);
    text.push_str("/>\n");
}

/// Writes an attribute, and the space before it.
fn attribute(text: &mut String, name: &str, value: &str) {
    text.push(' ');
    text.push_str(name);
    text.push_str("=\"");
    push_escaped_value(text, value);
    text.push('"');
}
