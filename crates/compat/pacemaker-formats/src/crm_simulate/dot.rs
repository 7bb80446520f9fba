//! Draws a plan for Graphviz, including actions that are not part of it.

use std::fmt::Write as _;

use hafen_scheduler::cluster::{ActionId, Cluster, Task, relation};

/// Relations that apply only if the two actions are on the same node.
const DEPENDS_ON_PLACE: u32 = relation::IF_ON_SAME_NODE_OR_TARGET | relation::IF_REQUIRED_ON_SAME_NODE;

/// Returns the transition graph in the DOT language. The plan must already be built. With `all`, optional actions are drawn too.
pub(super) fn to_dot(cluster: &Cluster<'_>, all: bool) -> String {
    let last = u32::try_from(cluster.actions.len()).unwrap_or(u32::MAX);
    let in_plan: Vec<bool> = (0..last).map(|at| cluster.is_wanted(ActionId(at))).collect();
    let mut text = String::from(" digraph \"g\" {\n");
    let mut drawn = vec![false; cluster.actions.len()];
    let mut names = vec![String::new(); cluster.actions.len()];
    for action in (0..last).rev().map(ActionId) {
        let at = action.0 as usize;
        names[at] = dot_name(cluster, action);
        let (style, color, font) = dot_style(cluster, action, in_plan[at]);
        // Always draw actions that are required but not runnable. Draw optional and unmanaged ones only on request.
        drawn[at] = color != "blue" && font != "purple";
        if all || drawn[at] {
            let name = &names[at];
            let _ = writeln!(text, "\"{name}\" [ style={style} color=\"{color}\" fontcolor=\"{font}\"]");
        }
    }
    for action in (0..last).rev().map(ActionId) {
        let then = action.0 as usize;
        let inputs = if in_plan[then] { cluster.inputs_as_related(action) } else { Vec::new() };
        for (first, flags) in cluster.relations_before(action) {
            let from = first.0 as usize;
            // Omit a load or same-node ordering that does not apply here.
            let moot = flags == 0 || in_plan[then] && flags & DEPENDS_ON_PLACE == flags;
            let style = match () {
                () if inputs.contains(&first) => "bold",
                () if moot => continue,
                () if all || drawn[from] && drawn[then] => "dashed",
                () => continue,
            };
            let _ = writeln!(text, "\"{}\" -> \"{}\" [ style = {style}]", names[from], names[then]);
        }
    }
    text.push_str("}\n");
    text
}

/// Returns the frame style, frame colour and font colour of an action.
fn dot_style(
    cluster: &Cluster<'_>,
    action: ActionId,
    in_plan: bool,
) -> (&'static str, &'static str, &'static str) {
    let known = cluster.act(action);
    let font = if known.pseudo { "orange" } else { "black" };
    if in_plan {
        ("bold", "green", font)
    } else if known.resource.is_some_and(|resource| !cluster.rsc(resource).managed) {
        ("dashed", "red", "purple")
    } else if known.optional {
        ("dashed", "blue", font)
    } else {
        ("dashed", "red", font)
    }
}

fn dot_name(cluster: &Cluster<'_>, action: ActionId) -> String {
    let known = cluster.act(action);
    let node = known.node.map(|node| cluster.node(node).uname.as_str());
    let name = match (known.task, node) {
        (Task::Fence, Some(node)) => {
            let kind = known.meta.get("stonith_action").map_or("reboot", String::as_str);
            format!("stonith '{kind}' {node}")
        }
        (Task::Shutdown, Some(node)) => format!("do_shutdown {node}"),
        (Task::Cancel, Some(node)) => format!("Cancel {} {node}", cluster.printed_key(action).0),
        (_, Some(node)) => format!("{} {node}", cluster.printed_key(action).0),
        (_, None) if known.pseudo => cluster.printed_key(action).0,
        (_, None) => format!("{} <none>", cluster.printed_key(action).0),
    };
    name.replace('"', "'")
}
