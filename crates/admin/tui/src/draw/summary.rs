//! The top of the screen: the cluster's name, its activity, its problems, and the hosts by state.

use std::collections::BTreeMap;

use hafen_api::{HostReport, NodeState, TransitionReport};
use hafen_operations::{ClusterSnapshot, Condition, condition_of_host, host_state_label};
use ratatui::style::{Modifier, Style};

use super::LineWriter;
use crate::screen::Screen;
use crate::text;
use crate::theme;

/// Limit of the lines for one kind of node.
const HOST_LINES_MAXIMUM: usize = 3;
/// Width of a transition's progress bar.
const BAR_COLUMNS: u64 = 16;

pub(super) fn title(screen: &Screen, paper: &mut LineWriter<'_>) {
    let line = match &screen.snapshot {
        None => "Hafen".to_owned(),
        Some(snapshot) => {
            let status = &snapshot.status;
            let quorum = if status.quorate { "quorate" } else { "WITHOUT QUORUM" };
            let online = status.hosts.iter().filter(|host| host.state == NodeState::Online).count();
            let primitives = snapshot.resources.iter().filter(|resource| resource.is_primitive);
            let running = primitives.filter(|resource| !resource.hosts.is_empty()).count();
            format!(
                "{} | {quorum} | {online} of {} hosts online | coordinator {} | {running} running",
                status.cluster,
                status.hosts.len(),
                status.coordinator.as_deref().unwrap_or("NONE"),
            )
        }
    };
    paper.put(&line, Style::new().add_modifier(Modifier::REVERSED | Modifier::BOLD));
}

/// Draws the cluster's current activity.
pub(super) fn activity(screen: &Screen, paper: &mut LineWriter<'_>) {
    if let Some(why) = &screen.lost {
        let words = format!("! NO ANSWER from the cluster, retrying. The data below is old. {why}");
        for line in text::wrapped(&words, paper.columns(), 2).iter().take(2) {
            paper.put(line, theme::style(Condition::Wrong));
        }
        return;
    }
    let Some(snapshot) = &screen.snapshot else {
        return paper.put_sign(Condition::Busy, "Connecting to the cluster ...");
    };
    let status = &snapshot.status;
    match (&status.transition, &status.waiting_for) {
        (Some(transition), _) => {
            let who = status.coordinator.as_deref().unwrap_or("the coordinator");
            paper.put_sign(Condition::Busy, &of_transition(transition, who));
        }
        (None, Some(what)) => paper.put_sign(Condition::Busy, &format!("Waiting for {what}")),
        (None, None) => paper.put_sign(Condition::Good, "Idle: no actions pending"),
    }
}

fn of_transition(transition: &TransitionReport, who: &str) -> String {
    let TransitionReport { number, steps, done, failed, under_way, aborted } = transition;
    let mut words = match steps {
        Some(steps) => {
            let filled = done.saturating_mul(BAR_COLUMNS).checked_div(*steps).unwrap_or(0).min(BAR_COLUMNS);
            let bar: String = (0..BAR_COLUMNS).map(|at| if at < filled { '#' } else { '.' }).collect();
            format!("Transition {number} [{bar}] {done} of {steps} steps")
        }
        None => format!("{who} is running transition {number}"),
    };
    if *failed > 0 {
        words += &format!(", {failed} FAILED");
    }
    if let Some(cause) = aborted {
        words += &format!(", ABORTED ({cause})");
    }
    match under_way.as_slice() {
        [] => {}
        [one] => words += &format!(": {one}"),
        [first, rest @ ..] => words += &format!(": {first}, and {} more", rest.len()),
    }
    words
}

/// Draws the most severe problems, truncated to fit. The `f` key shows them in full.
pub(super) fn problems(screen: &Screen, paper: &mut LineWriter<'_>) {
    let all = &screen.problems;
    if all.is_empty() && screen.lost.is_some() {
        return;
    }
    if all.is_empty() {
        return paper.put_sign(Condition::Good, "No problems");
    }
    let room = usize::from(paper.area.height / 5).clamp(2, 7);
    let shown = if all.len() > room { room - 1 } else { all.len() };
    let mut spare = room.saturating_sub(all.len());
    let columns = paper.columns();
    for problem in all.iter().take(shown) {
        let mut lines =
            text::wrapped(&format!("{} {}", problem.condition.sign(), problem.text_with_fix()), columns, 4);
        let wanted = lines.len();
        let kept = wanted.min(1 + spare);
        spare -= kept.saturating_sub(1);
        if let (true, Some(last)) = (kept < wanted, lines.get_mut(kept - 1)) {
            let is_short = text::width(last) + 4 <= columns;
            *last = if is_short {
                format!("{last} ...")
            } else {
                text::fitted(&format!("{last}{}", " ".repeat(columns)), columns)
            };
        }
        for line in lines.iter().take(kept) {
            paper.put(line, theme::style(problem.condition));
        }
    }
    if all.len() > shown {
        let worst = all.get(shown).map_or(Condition::Plain, |problem| problem.condition);
        paper.put_sign(worst, &format!("and {} more (f shows all problems)", all.len() - shown));
    }
}

/// Draws the hosts, and below them the remote nodes and guest nodes.
pub(super) fn hosts(snapshot: &ClusterSnapshot, paper: &mut LineWriter<'_>) {
    by_state(snapshot.status.hosts.iter(), "", paper);
    by_state(snapshot.remotes().iter(), " remote", paper);
}

/// Draws the nodes of one kind grouped by state, worst first.
fn by_state<'p>(nodes: impl Iterator<Item = &'p HostReport>, kind: &str, paper: &mut LineWriter<'_>) {
    let mut states: BTreeMap<(std::cmp::Reverse<Condition>, String), Vec<&str>> = BTreeMap::new();
    for host in nodes {
        let state = (std::cmp::Reverse(condition_of_host(host)), host_state_label(host));
        states.entry(state).or_default().push(&host.name);
    }
    for ((look, state), names) in states.iter().take(HOST_LINES_MAXIMUM) {
        let mut line = format!("{} {:<11} {}{kind}:", look.0.sign(), state, names.len());
        for (at, name) in names.iter().enumerate() {
            let left = names.len() - at;
            let more = if left > 1 { format!(" and {left} more") } else { String::new() };
            if text::width(&line) + 1 + text::width(name) + text::width(&more) > paper.columns() {
                line += &format!(" and {left} more");
                break;
            }
            line += &format!(" {name}");
        }
        paper.put(&line, theme::style(look.0));
    }
}
