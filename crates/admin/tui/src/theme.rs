//! Text styles. A colour only repeats what the text states, and is never the only signal.

use hafen_operations::Condition;
use ratatui::style::{Color, Modifier, Style};

/// The style of a condition.
pub(crate) fn style(condition: Condition) -> Style {
    match condition {
        Condition::Plain => Style::new(),
        Condition::Idle => Style::new().add_modifier(Modifier::DIM),
        Condition::Good => Style::new().fg(Color::Green),
        Condition::Busy => Style::new().fg(Color::Cyan),
        Condition::Warn => Style::new().fg(Color::Yellow),
        Condition::Wrong => Style::new().fg(Color::Red).add_modifier(Modifier::BOLD),
    }
}
