//! Full-screen views: help, explanations, host selection, and the preview of an action.

use hafen_operations::{Condition, OfferedAction, condition_of_host, host_state_label};
use ratatui::style::{Modifier, Style};

use super::{LineWriter, first};
use crate::screen::Screen;
use crate::text;
use crate::theme;

const HELP: [&str; 22] = [
    "up, down, j, k      select (also PgUp, PgDn, Home, End)",
    "Enter, space        collapse or expand the selected row",
    "/                   filter by name, state or host",
    "n                   group the resources by node",
    "i                   show or hide resources that are stopped on purpose",
    "f, Tab              next list: problems, fencing history, events, resources",
    "w                   go to the next resource with a problem",
    "e                   explain why the selected resource runs where it does",
    "m                   move it to another host; the effects are shown first",
    "c                   clean up failures; acknowledge an alarm or a fencing",
    "Esc                 back",
    "Ctrl-L              refresh now",
    "q                   quit",
    "",
    "Signs at the start of a line:",
    "  !  error: needs attention now",
    "  *  warning: needs attention soon",
    "  ~  in progress",
    "  >  selected",
    "  +  collapsed; -  expanded",
    "",
    "A move adds a constraint. To remove it: `hafen crm resource clear ID`",
];

fn bar(paper: &mut LineWriter<'_>, title: &str) {
    paper.put(title, Style::new().add_modifier(Modifier::REVERSED | Modifier::BOLD));
}

/// Draws styled lines, starting at the scroll position.
fn scrolled(screen: &Screen, paper: &mut LineWriter<'_>, lines: &[(String, Condition)], keys: &str) {
    let page = paper.free().saturating_sub(1).max(1);
    let top = screen.top.get().min(lines.len().saturating_sub(page));
    screen.top.set(top);
    screen.page.set(page);
    let last = (top + page).min(lines.len());
    let place = if lines.len() > page {
        format!("{keys}  up, down: lines {}-{last} of {}", top + 1, lines.len())
    } else {
        keys.to_owned()
    };
    paper.put_last(&place, Style::new().add_modifier(Modifier::REVERSED));
    for (line, look) in lines.iter().skip(top).take(page) {
        paper.put(line, theme::style(*look));
    }
}

fn plain(lines: &[impl AsRef<str>], columns: usize) -> Vec<(String, Condition)> {
    let wrapped = lines.iter().flat_map(|line| text::wrapped(line.as_ref(), columns, 4));
    wrapped.map(|line| (line, Condition::Plain)).collect()
}

pub(super) fn help(screen: &Screen, paper: &mut LineWriter<'_>) {
    bar(paper, "Keys");
    let lines = plain(&HELP, paper.columns());
    scrolled(screen, paper, &lines, "q back");
}

pub(super) fn text(screen: &Screen, paper: &mut LineWriter<'_>, title: &str, lines: &[String]) {
    bar(paper, title);
    let lines = plain(lines, paper.columns());
    scrolled(screen, paper, &lines, "q back");
}

/// Draws the list of target hosts for a move.
pub(super) fn hosts(
    screen: &Screen,
    paper: &mut LineWriter<'_>,
    resource: &str,
    hosts: &[String],
    at: usize,
) {
    bar(paper, &format!("Move {resource} to which host?"));
    let page = paper.free().saturating_sub(1);
    let top = first(screen, at, hosts.len(), page);
    paper.put_last("Enter select  Esc back", Style::new().add_modifier(Modifier::REVERSED));
    for (place, name) in hosts.iter().enumerate().skip(top).take(page) {
        let host =
            screen.snapshot.as_ref().and_then(|snapshot| snapshot.nodes().find(|host| host.name == *name));
        let look = host.map_or(Condition::Warn, condition_of_host);
        let state = host.map_or_else(|| "gone".to_owned(), host_state_label);
        let reason = host.map_or("", |host| host.reason.as_str());
        let mark = if place == at { ">" } else { " " };
        let line = format!("{mark}{} {name:<16} {state:<12} {reason}", look.sign());
        let style = theme::style(look);
        paper.put(&line, if place == at { style.add_modifier(Modifier::REVERSED) } else { style });
    }
}

/// Draws the preview of an action, and asks for confirmation.
pub(super) fn confirm(screen: &Screen, paper: &mut LineWriter<'_>, act: &OfferedAction, lines: &[String]) {
    bar(paper, &format!("{}?", act.words()));
    let columns = paper.columns();
    let mut shown = Vec::new();
    for line in lines {
        // A `!` marks a step that interrupts a running resource.
        let look = if line.trim_start().starts_with('!') { Condition::Wrong } else { Condition::Plain };
        shown.extend(text::wrapped(line, columns, 6).into_iter().map(|line| (line, look)));
    }
    scrolled(screen, paper, &shown, "y yes  n no");
}
