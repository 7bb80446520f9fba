//! `hafen check`.

use std::process::ExitCode;

use hafen_check::{CheckResult, Level, Topic, collect, judge, worst};

use super::setup::this_host;
use super::table::Column::Left;
use super::text::wrapped;
use crate::arguments::CheckArguments;

pub(super) fn run(arguments: &CheckArguments) -> anyhow::Result<ExitCode> {
    // Require root. For any other user, everything that is checked would seem broken.
    let host = this_host()?;
    let mut progress = |text: &str| {
        if !arguments.json {
            eprintln!("{text}");
        }
    };
    let situation = collect(&host, !arguments.no_fencing, &mut progress);
    let mut lines = judge(&situation);
    let misread = situation.cib.iter().flat_map(hafen_validation::misread_values);
    let fix = "Correct it with `hafen crm configure edit`";
    lines.extend(misread.map(|what| CheckResult {
        topic: Topic::Protection,
        level: Level::Warning,
        what,
        hint: fix.to_owned(),
        remedy: None,
    }));
    lines.sort_by_key(|line| (line.topic, std::cmp::Reverse(line.level)));
    let worst = worst(&lines);
    if arguments.quiet {
        lines.retain(|line| line.level >= Level::Warning);
    }
    if arguments.json {
        outln!("{}", serde_json::to_string_pretty(&lines)?);
    } else {
        out!("{}", render(&lines));
        outln!("{}", summary(worst));
    }
    Ok(if worst == Level::Error { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}

fn summary(worst: Level) -> &'static str {
    match worst {
        Level::Ok | Level::Advice => "Everything that must work does.",
        Level::Warning => "The cluster works. The warnings name failures that it may not survive.",
        Level::Error => "There are errors. Fix them from the top, then check again.",
    }
}

fn render(lines: &[CheckResult]) -> String {
    let line = |line: &CheckResult| {
        let level = match line.level {
            Level::Ok => "ok",
            Level::Advice => "advice",
            Level::Warning => "warning",
            Level::Error => "ERROR",
        };
        let head = format!("{} {} ", Left(7).pad(level), Left(8).pad(line.topic.name()));
        let hint = match line.hint.as_str() {
            "" => String::new(),
            hint => wrapped(&" ".repeat(head.len()), &format!("-> {hint}")),
        };
        wrapped(&head, &line.what) + &hint
    };
    lines.iter().map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use hafen_check::Topic;

    #[test]
    fn each_line_shows_its_hint_within_80_columns() {
        let line = |level, hint: &str| CheckResult {
            topic: Topic::SinglePoint,
            level,
            what: "there is one link: its switch or a cable takes the cluster with it".into(),
            hint: hint.into(),
            remedy: None,
        };
        let text = render(&[line(Level::Warning, "Give all hosts a second network"), line(Level::Ok, "")]);
        assert!(text.contains("warning single   there is one link"), "{text}");
        assert!(text.contains("                 -> Give all hosts"), "{text}");
        assert_eq!(text.matches("->").count(), 1);
        assert!(text.lines().all(|line| line.chars().count() <= 80), "{text}");
    }
}
