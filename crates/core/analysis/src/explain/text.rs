//! Formats an explanation as text, within 80 columns.

use hafen_scheduler::ScoreChange;
use hafen_scheduler::score;

use super::{Contribution, Counterfactual, Explanation, HostScore, PrimitiveExplanation};

/// The terminal width to which text is wrapped.
const COLUMNS: usize = 80;
/// Limit of hosts shown for each part. The rest are only counted.
const HOSTS_MAXIMUM: usize = 8;
/// With more parts than this, scores are shown only if a host was requested.
const PARTS_WITH_SCORES_MAXIMUM: usize = 6;

impl Explanation {
    /// Formats the whole explanation: the decision, the changes that would alter it, then the scores.
    #[must_use]
    pub fn to_text(&self) -> String {
        let mut text = String::new();
        for part in &self.parts {
            text += &wrapped("", &part.headline);
            for sentence in &part.because {
                text += &wrapped("  ", sentence);
            }
        }
        if self.parts_omitted > 0 {
            text += &wrapped("", &format!("There are {} more.", self.parts_omitted));
        }
        for note in &self.notes {
            text += &wrapped("", note);
        }
        for counterfactual in &self.counterfactuals {
            let Counterfactual { outcome, condition, side_effects, .. } = counterfactual;
            let besides = match side_effects.as_str() {
                "" => String::new(),
                effects => format!(" (and {effects})"),
            };
            text += &wrapped("  - ", &format!("{outcome} if {condition}{besides}."));
        }
        if !self.complete {
            text += &wrapped("  ", &format!("(The search ended after {} runs of the scheduler.)", self.runs));
        }
        text + &self.scores_to_text()
    }

    /// Formats only the scores, with a title for each part.
    #[must_use]
    pub fn scores_to_text(&self) -> String {
        match self.host.is_some() || self.parts.len() <= PARTS_WITH_SCORES_MAXIMUM {
            true => self.parts.iter().map(|part| self.scores(part)).collect(),
            false => String::new(),
        }
    }

    fn scores(&self, part: &PrimitiveExplanation) -> String {
        let mut text = format!("\nScores of {}:\n", part.resource);
        let asked = |host_score: &&HostScore| {
            self.host.as_ref().is_none_or(|host| host_score.host == *host || host_score.chosen)
        };
        let host_scores: Vec<&HostScore> = part.hosts.iter().filter(asked).collect();
        for host_score in host_scores.iter().take(HOSTS_MAXIMUM) {
            text += &row(host_score);
        }
        if host_scores.len() > HOSTS_MAXIMUM {
            text += &format!("  and {} more hosts\n", host_scores.len() - HOSTS_MAXIMUM);
        }
        text
    }
}

fn row(host_score: &HostScore) -> String {
    let score = host_score.score.map_or_else(|| "not allowed".to_owned(), score::text);
    let mut marks = Vec::new();
    if host_score.chosen {
        marks.push("chosen".to_owned());
    }
    if host_score.runs_here {
        marks.push("runs here".to_owned());
    }
    marks.extend(host_score.unavailable.map(str::to_owned));
    if let Some(promotion) = host_score.promotion {
        marks.push(format!("for promotion {}", score::text(promotion)));
    }
    let mut text = wrapped(&format!("  {:<20} {score:>11}  ", host_score.host), &marks.join("; "));
    text += &host_score.contributions.iter().map(line).collect::<String>();
    if !host_score.promotion_contributions.is_empty() {
        text += "      for promotion:\n";
        text += &host_score.promotion_contributions.iter().map(line).collect::<String>();
    }
    text
}

fn line(contribution: &Contribution) -> String {
    let change = match contribution.change {
        ScoreChange::Add(amount) if amount >= 0 => format!("+{}", score::text(amount)),
        ScoreChange::Add(amount) => score::text(amount),
        ScoreChange::Set(value) => format!("={}", score::text(value)),
    };
    wrapped(&format!("      {change:>10}  "), &contribution.reason)
}

/// Word-wraps `text` after `head`. Further lines are indented by the length of `head`.
fn wrapped(head: &str, text: &str) -> String {
    let margin = head.chars().count();
    let mut out = head.to_owned();
    let mut column = margin;
    for word in text.split_whitespace() {
        let length = word.chars().count();
        if column > margin && column + 1 + length > COLUMNS {
            out.push('\n');
            out.push_str(&" ".repeat(margin));
            column = margin;
        }
        if column > margin {
            out.push(' ');
            column += 1;
        }
        out.push_str(word);
        column += length;
    }
    format!("{}\n", out.trim_end())
}
