//! Prints the steps of a simulated transition.

use hafen_cib::Cib;
use hafen_scheduler::simulation::{self, SimulationEvent, SimulationSettings};
use hafen_scheduler::{Action, ActionKind, Plan};

use super::out::Out;

/// Simulates a plan in the CIB's status section, and prints each step. Returns whether the plan ran to its end or to an injected
/// failure.
pub(super) fn play(
    plan: &Plan,
    settings: &SimulationSettings<'_>,
    cib: &mut Cib,
    out: &mut Out,
    complain: &mut dyn FnMut(&str),
) -> bool {
    out.line(format_args!("Executing Cluster Transition:"));
    out.start("transition", &[]);
    let is_done = simulation::play(plan, settings, cib, &mut |event| print_event(event, out, complain));
    out.end();
    if !is_done {
        for message in ["Transition failed: terminated", "An invalid transition was produced"] {
            complain(message);
            out.remember_error(message);
        }
    }
    is_done
}

fn print_event(event: SimulationEvent<'_>, out: &mut Out, complain: &mut dyn FnMut(&str)) {
    match event {
        SimulationEvent::Step(action) => print_step(action, out),
        SimulationEvent::Operation { resource, task, host, interval_ms } => {
            print_operation(out, resource, task, host, interval_ms);
        }
        SimulationEvent::Failure { action, rc } => {
            out.line(format_args!("Pretending action {action} failed with rc={rc}"));
        }
        SimulationEvent::Attribute { state, name, value } => print_attribute(out, state, name, value),
        SimulationEvent::NoResult(text) => {
            let message = format!("Invalid failed operation '{text}' (result code must be integer)");
            complain(&message);
            out.remember_error(&message);
        }
        SimulationEvent::Unwritten(why) => complain(why),
    }
}

fn print_step(action: &Action, out: &mut Out) {
    let node = action.node.as_ref();
    match &action.kind {
        ActionKind::Pseudo { operation_key, .. } => {
            let named = node.map(|node| ("node", node.uname.as_str()));
            let on = node.map_or(String::new(), |node| format!(" on {}", node.uname));
            out.item(format_args!("Pseudo action:   {operation_key}{on}"));
            let attributes: Vec<_> = [("task", operation_key.as_str())].into_iter().chain(named).collect();
            out.element("pseudo_action", &attributes);
        }
        ActionKind::Cluster { task, resource, .. } => {
            let node = node.map_or("", |node| node.uname.as_str());
            let about = resource.as_ref().map(|resource| resource.id.as_str());
            let for_whom = about.map_or(String::new(), |about| format!(" for {about}"));
            out.item(format_args!("Cluster action:  {task}{for_whom} on {node}"));
            let attributes: Vec<_> = [("task", task.as_str()), ("node", node)]
                .into_iter()
                .chain(about.map(|about| ("id", about)))
                .collect();
            out.element("cluster_action", &attributes);
        }
        ActionKind::Fence { target, action } => {
            out.item(format_args!("Fencing {} ({})", target.uname, action.as_str()));
            out.element("fencing_action", &[("target", &target.uname), ("op", action.as_str())]);
        }
        ActionKind::Resource { .. } => {}
    }
}

fn print_operation(out: &mut Out, name: &str, task: &str, node: &str, interval_ms: u64) {
    if interval_ms == 0 {
        out.item(format_args!("Resource action: {name:<15} {task} on {node}"));
        out.element("rsc_action", &[("resource", name), ("op", task), ("node", node)]);
        return;
    }
    out.item(format_args!("Resource action: {name:<15} {task}={interval_ms} on {node}"));
    let interval = interval_ms.to_string();
    out.element("rsc_action", &[("resource", name), ("op", task), ("node", node), ("interval", &interval)]);
}

/// Prints that a node attribute was set. `state` is the ID of the `node_state` element.
pub(super) fn print_attribute(out: &mut Out, state: &str, name: &str, value: &str) {
    out.item(format_args!("Injecting attribute {name}={value} into /node_state '{state}'"));
    out.element(
        "inject_attr",
        &[("name", name), ("value", value), ("node_path", "/node_state"), ("cib_node", state)],
    );
}
