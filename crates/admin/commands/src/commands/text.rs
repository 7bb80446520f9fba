//! Text formatting for the terminal, and typed confirmations.

use std::io::{BufRead, Write};

use hafen_api::ChangeRecord;

use super::table::width;
use crate::arguments::HostConfirmation;
use crate::exit::WrongInput;

/// Width at which text is wrapped.
const COLUMNS: usize = 80;

/// Formats the changes of a stored text as JSON. Each has its record, and the text before and after it.
pub(super) fn changes_as_json(changes: &[(ChangeRecord, String, String)]) -> serde_json::Value {
    let change = |(record, before, after): &(ChangeRecord, String, String)| {
        let ChangeRecord { wall_ms, version, origin, .. } = record;
        serde_json::json!({ "wall_ms": wall_ms, "version": version, "origin": origin, "before": before, "after": after })
    };
    changes.iter().map(change).collect()
}

/// Wraps `text` at word boundaries after `head`. Continuation lines are indented by the length of `head`.
pub(super) fn wrapped(head: &str, text: &str) -> String {
    let margin = width(head);
    let mut lines = vec![head.to_owned()];
    let mut column = margin;
    for word in text.split_whitespace() {
        let length = width(word);
        if column > margin && column + 1 + length > COLUMNS {
            lines.push(" ".repeat(margin));
            column = margin;
        }
        if let Some(line) = lines.last_mut() {
            if column > margin {
                line.push(' ');
                column += 1;
            }
            line.push_str(word);
        }
        column += length;
    }
    lines.iter().map(|line| format!("{}\n", line.trim_end())).collect()
}

/// Formats milliseconds as a readable duration.
pub(super) fn span(ms: u64) -> String {
    match ms {
        0..=999 => format!("{ms} ms"),
        1_000..=59_999 => format!("{}.{} s", ms / 1000, ms % 1000 / 100),
        _ => format!("{} min {} s", ms / 60_000, ms % 60_000 / 1000),
    }
}

/// Calls [`confirm_to`] with the action "go on".
pub(super) fn confirm(
    confirmation: &HostConfirmation,
    host: &str,
    question: &str,
    wanted: &str,
) -> anyhow::Result<()> {
    confirm_to("go on", confirmation, host, question, wanted)
}

/// Prints `question` and requires the user to type `wanted`. `deed` names the action in the prompt. With `--yes-host` there is no
/// prompt: it must name `host`, or the command is refused.
pub(super) fn confirm_to(
    deed: &str,
    confirmation: &HostConfirmation,
    host: &str,
    question: &str,
    wanted: &str,
) -> anyhow::Result<()> {
    if let Some(named) = &confirmation.yes_host {
        if named == host {
            return Ok(());
        }
        return Err(WrongInput(format!(
            "--yes-host names {named}, and it is about {host}: nothing was done"
        ))
        .into());
    }
    require_typed(deed, question, wanted, &format!("--yes-host {host}"))
}

/// Prints `question` and requires the user to type `wanted`. `option` is what a script gives instead.
pub(super) fn require_typed(deed: &str, question: &str, wanted: &str, option: &str) -> anyhow::Result<()> {
    eprint!("{}", wrapped("", question));
    eprint!("Type \"{wanted}\" to {deed}: ");
    std::io::stderr().flush()?;
    let mut typed = String::new();
    std::io::stdin().lock().read_line(&mut typed)?;
    if typed.trim() == wanted {
        return Ok(());
    }
    if !typed.ends_with('\n') {
        eprintln!();
    }
    let hint = format!("nothing was done: \"{wanted}\" was not typed. Scripts give {option}");
    Err(WrongInput(hint).into())
}

/// Returns a unified diff.
pub(super) fn difference(before: &str, after: &str) -> String {
    similar::TextDiff::from_lines(before, after).unified_diff().context_radius(2).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_are_broken_between_words() {
        let text = wrapped("  error  ", &"seven letters ".repeat(20));
        assert!(text.lines().count() > 2);
        assert!(text.lines().all(|line| line.chars().count() <= COLUMNS && line.len() > 9), "{text}");
        assert!(
            text.lines().skip(1).all(|line| line.starts_with("         s") || line.starts_with("         l"))
        );
        assert_eq!(wrapped("a ", ""), "a\n");
    }

    #[test]
    fn spans_are_for_people() {
        let spans: Vec<String> = [5, 1_250, 61_000].map(span).to_vec();
        assert_eq!(spans, ["5 ms", "1.2 s", "1 min 1 s"]);
    }

    #[test]
    fn a_confirmation_for_another_host_is_refused() {
        let confirmation = |host: &str| HostConfirmation { yes_host: Some(host.to_owned()) };
        assert!(confirm(&confirmation("host2"), "host2", "", "host2").is_ok());
        assert!(confirm(&confirmation("host1"), "host2", "", "host2").is_err());
    }
}
