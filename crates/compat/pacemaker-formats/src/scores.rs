//! The output of `crm_simulate -s` and `-U`: the assignment scores of resources, and their utilization.

use std::fmt::Write as _;

use hafen_cib::xml::escaped_value;
use hafen_scheduler::{ScoreRow, score};

/// The name of the Pacemaker function that is printed in utilization lines.
const USED_BY: &str = "pcmk__assign_resource";

/// Formats a row of scores as text.
#[must_use]
pub fn score_text(row: &ScoreRow) -> String {
    let (mut text, amounts) = match row {
        ScoreRow::Assignment { function, resource, node, score } => {
            let score = score::text(*score);
            return format!("{function}: {resource} allocation score on {node}: {score}");
        }
        ScoreRow::Promotion { resource, node, score } => {
            let place = node.as_ref().map_or_else(|| "(inactive)".to_owned(), |node| format!("on {node}"));
            return format!("{resource} promotion score {place}: {}", score::text(*score));
        }
        ScoreRow::Capacity { when, node, amounts } => (format!("{when}: {node} capacity:"), amounts),
        ScoreRow::Utilization { resource, node, amounts } => {
            (format!("{USED_BY}: {resource} utilization on {node}:"), amounts)
        }
    };
    for (name, amount) in amounts {
        let _ = write!(text, " {name}={amount}");
    }
    text
}

/// Formats a row of scores as an indented XML element.
pub(crate) fn score_xml(row: &ScoreRow) -> String {
    let (head, name, amounts): (_, _, &[_]) = match row {
        ScoreRow::Assignment { function, resource, node, score } => (
            format!(
                "<node_weight function=\"{function}\" node=\"{}\" score=\"{}\" id=\"{}\"",
                escaped_value(node),
                score::text(*score),
                escaped_value(resource)
            ),
            "node_weight",
            &[],
        ),
        ScoreRow::Promotion { resource, node, score } => {
            let place =
                node.as_ref().map_or_else(String::new, |node| format!(" node=\"{}\"", escaped_value(node)));
            (
                format!(
                    "<promotion_score id=\"{}\" score=\"{}\"{place}",
                    escaped_value(resource),
                    score::text(*score)
                ),
                "promotion_score",
                &[],
            )
        }
        ScoreRow::Capacity { when, node, amounts } => {
            (format!("<capacity node=\"{}\" comment=\"{when}\"", escaped_value(node)), "capacity", amounts)
        }
        ScoreRow::Utilization { resource, node, amounts } => (
            format!(
                "<utilization resource=\"{}\" node=\"{}\" function=\"{USED_BY}\"",
                escaped_value(resource),
                escaped_value(node)
            ),
            "utilization",
            amounts,
        ),
    };
    if amounts.is_empty() {
        return format!("{head}/>\n");
    }
    let mut text = format!("{head}>\n");
    for (name, amount) in amounts {
        let _ = writeln!(text, "  <{name}>{amount}</{name}>");
    }
    let _ = writeln!(text, "</{name}>");
    text
}
